// SPDX-License-Identifier: Apache-2.0
// The defaults that kraft-format stores in a new cluster, so that an upgraded cluster does not get them.
//
// Only one key has such a default.
#ifndef KRAFT_METADATA_FORMATTED_DEFAULTS_H
#define KRAFT_METADATA_FORMATTED_DEFAULTS_H

#include "core/metadata/private_state.h"

#define UNDO_TIME_KEY "kraft.undo.ms"
#define UNDO_MS_FORMATTED (24LL * 3600 * 1000)

// Appends the bootstrap records that give a new cluster these defaults.
void formatted_defaults_store(struct record_list *records);
// How long an undo is possible; 0: never. `configured` is the node's value of UNDO_TIME_KEY, null if unset.
int64_t cluster_undo_ms(const struct image *image, struct slice configured);

#endif
