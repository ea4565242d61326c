// SPDX-License-Identifier: Apache-2.0
// The tagged field with which a mirror changes a config or an ACL. kraft_tags.h has the conventions.
#ifndef KRAFT_PROTOCOL_COPIED_CHANGE_H
#define KRAFT_PROTOCOL_COPIED_CHANGE_H

#include "core/protocol/kraft_tags.h"

// Who asks for the change, and the row (core/metadata/mirror/copied.h) that says that it is a copy.
struct copied_change {
    struct slice mirror;
    int64_t mirror_version;
    int8_t kind;
    int64_t version; // 0: the row is too long to be stored
    struct slice name;
    struct slice value; // null: the row is deleted
};

// Per topic of CommitMirror, per resource of IncrementalAlterConfigs, and per item of CreateAcls and
// DeleteAcls. The reader returns false if the tag is absent. A malformed one names no mirror.
#define KP_TAG_COPIED_CHANGE 10036
void kp_tag_add_copied_change(struct kp_unknown_tags *tags, const struct copied_change *change,
                              struct arena *arena);
bool kp_tag_get_copied_change(const struct kp_unknown_tags *tags, struct copied_change *out);

#endif
