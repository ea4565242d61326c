// SPDX-License-Identifier: Apache-2.0
// Advice on a variable that sets no key. values.h declares the reader of the environment.
#ifndef KRAFT_CONFIG_VARIABLES_H
#define KRAFT_CONFIG_VARIABLES_H

#include "core/config/values.h"

// The name of the variable that was probably meant by the entry's; NULL if there is none.
const char *variable_nearest(const struct config_entry *e, struct arena *arena);

#endif
