// SPDX-License-Identifier: Apache-2.0
// The configs of both clusters as a mirror has last seen them, in the value of a row of copied.h.
#ifndef KRAFT_METADATA_MIRROR_SEEN_CONFIGS_H
#define KRAFT_METADATA_MIRROR_SEEN_CONFIGS_H

#include "core/base/strbuf.h"

enum seen_kind {
    SEEN_NONE,      // it has no value that would be copied
    SEEN_INHERITED, // from the brokers
    SEEN_OWN,
    SEEN_OVERRIDE, // a setting of the mirror decides
};
struct seen_value {
    enum seen_kind kind;
    struct slice text; // null for SEEN_NONE
    bool unsent;       // it was set while its cluster was the source, and the other one has never copied it
};
struct seen_config {
    struct seen_value source, local;
};

// The configs of one topic or group are stored as one text. `swapped`: the other cluster has written it.
void sync_seen_add(struct strbuf *text, struct slice name, struct seen_config seen);
bool sync_seen_next(struct slice *text, bool swapped, struct slice *name, struct seen_config *out);
struct seen_config sync_seen_find(struct slice text, bool swapped, struct slice name); // both none if absent

#endif
