// SPDX-License-Identifier: Apache-2.0
// Mirrors in the console: one table of the mirrors, and one of their partitions.
#ifndef KRAFT_CONSOLE_VIEW_MIRRORS_H
#define KRAFT_CONSOLE_VIEW_MIRRORS_H

#include "core/console/table.h"

extern const struct table_type table_mirrors, table_mirrored, table_uncopied;

#endif
