// SPDX-License-Identifier: Apache-2.0
// What the mirrors of two clusters have last seen of each other (core/metadata/copied.h).
#ifndef KRAFT_TOOLS_ADMIN_MIRROR_SEEN_H
#define KRAFT_TOOLS_ADMIN_MIRROR_SEEN_H

#include "core/metadata/copied.h"
#include "tools/kraft-admin/mirror/mirror.h"

struct seen_row {
    struct copied_row row;
    bool theirs; // the source has written it
};
struct seen_rows {
    struct seen_row *items; // sorted, in the arena of this cluster
    size_t count;
};

// The rows of topics, groups and ACLs by which the source's mirror will decide: the newer of both clusters'.
// False: a cluster has not told its rows, which are then missing. It prints nothing.
bool mirror_seen_read(struct admin *here, struct slice here_id, struct admin *source, struct slice source_id,
                      struct seen_rows *out);
const struct seen_row *mirror_seen_topic(const struct seen_rows *all, struct slice name); // NULL: none

#endif
