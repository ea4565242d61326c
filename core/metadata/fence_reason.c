// SPDX-License-Identifier: Apache-2.0
// Names and encoding of the reasons for fencing.
#include "core/metadata/fence_reason.h"

#include "core/protocol/kraft_tags.h"

const char *fence_reason_name(enum fence_reason reason)
{
    static const char *const names[FENCE_REASON_COUNT] = {
        [FENCE_NONE] = "none",
        [FENCE_SESSION_EXPIRED] = "session_expired",
        [FENCE_PROCESS_GONE] = "process_gone",
        [FENCE_SILENT] = "silent",
        [FENCE_REQUESTED] = "requested",
        [FENCE_SHUTDOWN] = "shutdown",
        [FENCE_RESTARTED] = "restarted",
    };
    return names[reason];
}

// KP_TAG_FENCE_REASON. A value of another length counts as absent.
//   0  uint8  enum fence_reason; FENCE_NONE is not written

enum fence_reason fence_reason_read(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_FENCE_REASON);
    return value.len == 1 && value.data[0] < FENCE_REASON_COUNT ? (enum fence_reason)value.data[0]
                                                                : FENCE_NONE;
}

void fence_reason_write(enum fence_reason reason, struct kp_unknown_tags *tags, struct arena *arena)
{
    uint8_t value = (uint8_t)reason;
    if (reason != FENCE_NONE)
        kp_tag_add(tags, KP_TAG_FENCE_REASON, slice_of(&value, 1), arena);
}
