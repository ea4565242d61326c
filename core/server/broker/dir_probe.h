// SPDX-License-Identifier: Apache-2.0
// Tests whether an offline log directory could be opened again.
#ifndef KRAFT_SERVER_BROKER_DIR_PROBE_H
#define KRAFT_SERVER_BROKER_DIR_PROBE_H

#include "core/server/broker/broker.h"

// Blocks on the disk. ERR_INVALID: a start would refuse or format the directory.
int dir_probe(const struct broker *b, unsigned index, struct errmsg *why);

#endif
