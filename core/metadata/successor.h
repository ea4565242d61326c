// SPDX-License-Identifier: Apache-2.0
// The replica that a partition's leader is asked to hand over to, as a tagged field of its records.
//
// The controller names it in place of a planned election, and the leader proposes the change when that
// replica has all that was acknowledged (core/replica_rules/hand_over.h). A change of leader ends the
// request.
#ifndef KRAFT_METADATA_SUCCESSOR_H
#define KRAFT_METADATA_SUCCESSOR_H

#include "core/base/bytes.h"
#include "core/base/types.h"
#include "core/protocol/kraft_tags.h"

// KP_TAG_SUCCESSOR. A value of another length counts as absent, which leaves the successor as it is.
//   0  int32  broker id, big-endian; -1: none

static inline broker_id successor_of(const struct kp_unknown_tags *tags, broker_id otherwise)
{
    struct slice value = kp_tag_get(tags, KP_TAG_SUCCESSOR);
    return value.len == sizeof(broker_id) ? (broker_id)bytes_load_be32(value.data) : otherwise;
}

// Call it before the other tags of the record are added.
static inline void successor_add(struct kp_unknown_tags *tags, broker_id id, struct arena *arena)
{
    uint8_t value[sizeof id];
    bytes_store_be32(value, (uint32_t)id);
    kp_tag_add(tags, KP_TAG_SUCCESSOR, slice_of(value, sizeof value), arena);
}

#endif
