// SPDX-License-Identifier: Apache-2.0
// The tagged fields that say who owns a group's offset in a mirrored topic. kraft_tags.h has the conventions.
#ifndef KRAFT_PROTOCOL_COPIED_OFFSET_H
#define KRAFT_PROTOCOL_COPIED_OFFSET_H

#include "core/protocol/kraft_tags.h"

struct offset_origin {
    log_offset copied; // the source's offset when a mirror last wrote this one; -1 none
    bool on_copy;      // a client has committed it since, while the topic was a read-only copy
};
#define OFFSET_ORIGIN_NONE ((struct offset_origin){.copied = -1})

// Per partition of an OffsetCommitValue, of a mirror's OffsetCommit, and of the response for a group that
// OffsetFetch names with KP_TAG_MIRROR. The writer leaves OFFSET_ORIGIN_NONE out, and the reader returns it.
#define KP_TAG_OFFSET_ORIGIN 10031
void kp_tag_add_offset_origin(struct kp_unknown_tags *tags, struct offset_origin origin, struct arena *arena);
struct offset_origin kp_tag_get_offset_origin(const struct kp_unknown_tags *tags);

// Per partition of that OffsetFetch response: milliseconds since the commit. The reader's default is 0.
// A tool asks for it with the same tag as a flag of the group, or before version 8 of the request. In that
// place, the response has the age of the last commit of a consumer that is no member, if there is one.
#define KP_TAG_COMMIT_AGE 10032
void kp_tag_add_commit_age(struct kp_unknown_tags *tags, int64_t ms, struct arena *arena);
int64_t kp_tag_get_commit_age(const struct kp_unknown_tags *tags);

// Per partition of a mirror's OffsetCommit: it gets UNSTABLE_OFFSET_COMMIT unless this offset is stored, or
// none for -1. The reader returns false for any other commit.
#define KP_TAG_REPLACED_OFFSET 10033
void kp_tag_add_replaced_offset(struct kp_unknown_tags *tags, log_offset offset, struct arena *arena);
bool kp_tag_get_replaced_offset(const struct kp_unknown_tags *tags, log_offset *offset);

// Per topic of a mirror's OffsetCommit or AlterShareGroupOffsets: the 16 bytes of the id of the copy that it
// means. The reader returns false for any other request.
#define KP_TAG_COPY_ID 10035
void kp_tag_add_copy_id(struct kp_unknown_tags *tags, struct uuid id, struct arena *arena);
bool kp_tag_get_copy_id(const struct kp_unknown_tags *tags, struct uuid *id);

// Per partition of an OffsetCommitValue that was committed in a drill; core/group/mirror/drill_offsets.c has
// the layout.
#define KP_TAG_BEFORE_DRILL 10034

// ShareSnapshotValue: the start offset that the share partition was last given while its topic was a copy.
#define KP_TAG_COPIED_START 10038
void kp_tag_add_copied_start(struct kp_unknown_tags *tags, log_offset offset, struct arena *arena);
bool kp_tag_get_copied_start(const struct kp_unknown_tags *tags, log_offset *offset);

#endif
