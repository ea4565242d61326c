// SPDX-License-Identifier: Apache-2.0
// How many replicas the partitions of a plan that grows must have (check_growth.c).
#ifndef KRAFT_SIM_GROWTH_H
#define KRAFT_SIM_GROWTH_H

#include "core/metadata/image.h"
#include "tests/sim/sim.h"

// Names a partition that lacks a replica on each registered broker, up to three, or has more. NULL: there is
// none. The text lasts until the next call.
const char *growth_lacking(struct sim *s);
// Whether the partition has three replicas or more, and keeps them however its move ends.
bool growth_is_full(const struct image_partition *p);

#endif
