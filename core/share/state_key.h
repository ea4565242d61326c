// SPDX-License-Identifier: Apache-2.0
// The text GROUP:TOPIC_ID:PARTITION, by which a share partition's coordinator is found.
#ifndef KRAFT_SHARE_STATE_KEY_H
#define KRAFT_SHARE_STATE_KEY_H

#include "core/share/state.h"

// The group may contain colons, and is borrowed from `text`. False if the text is malformed.
bool share_key_parse(struct slice text, struct share_key *out);
// The partition of __share_group_state that stores it. `partitions` is above 0.
partition_id share_key_partition(const struct share_key *key, int32_t partitions);

#endif
