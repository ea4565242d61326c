// SPDX-License-Identifier: Apache-2.0
// Writes one transaction's marker to partitions that this broker leads, and waits until it is committed.
#ifndef KRAFT_SERVER_TXN_MARKERS_H
#define KRAFT_SERVER_TXN_MARKERS_H

#include "core/server/broker/broker.h"
#include "core/server/broker/commit.h"
#include "core/txn/txn.h"

// The caller zeroes it and sets the first four fields.
struct marker_write {
    struct txn_marker marker;
    struct txn_partitions partitions;      // each gets its error and its span
    void (*done)(struct marker_write *w);  // on the same loop, never inside marker_write_start
    const struct unresolved_txn *resolves; // the only transaction that it may end; NULL: any

    struct list_node link; // in the loop's `writes`
    struct broker_loop *loop;
    struct marker_part *parts; // one per partition
    struct commit commit;
    struct node_job load; // of logs that have not been used since the start
    int32_t outstanding;  // the commit, and the partitions of __consumer_offsets
};

#define MARKER_PART_BYTES 512 // most that a partition takes from the arena

void marker_write_start(struct marker_write *w, struct broker_loop *loop, struct arena *arena);

#endif
