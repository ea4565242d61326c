// SPDX-License-Identifier: Apache-2.0
// A consumer's membership in a group, for kraft-admin consume --group.
//
// It uses the classic protocol with the range assignor, which needs no feature level and is among the
// defaults of the Java client and librdkafka. Functions return ADMIN_OK, or an exit status after printing
// why.
#ifndef KRAFT_TOOLS_ADMIN_GROUP_MEMBER_H
#define KRAFT_TOOLS_ADMIN_GROUP_MEMBER_H

#include "tools/kraft-admin/session/group_client.h"

struct group_member {
    struct group_client client;
    json_t *subscribed;    // array of topic names; borrowed
    json_t *id;            // member id; an empty string before the first join
    json_int_t generation; // that it has joined
    json_t *topics;        // as the group's leader: a table with a row for each subscribed topic; else NULL
    size_t partitions;     // that those topics had when they were assigned
    bool rebalancing;      // it must commit and join again
};

int member_open(struct group_member *m, struct admin *a, json_t *subscribed); // close it in any case
void member_close(struct group_member *m);                                    // leaves the group
// Waits for the rebalance, and gives the table of assigned partitions with the "new_offset" to start at and
// the "new_epoch" to validate it with. `place` (OFFSET_EARLIEST or OFFSET_LATEST) applies where no usable
// offset is committed; the other rows have "resumed".
int member_join(struct group_member *m, int64_t place, bool read_committed, json_t **assigned);
// Commits "new_offset" and "new_epoch". If the group has moved on, it warns and sets `rebalancing`.
int member_commit(struct group_member *m, json_t *table);
int member_heartbeat(struct group_member *m); // may set `rebalancing`

#endif
