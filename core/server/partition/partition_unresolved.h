// SPDX-License-Identifier: Apache-2.0
// The open transactions of a leader that may have ended already, because a log has lost something.
//
// A marker ends whatever its producer has open. If the marker of one transaction is lost, that of the next
// would decide both. So an open transaction is *unresolved* if the leader has inherited it, if its
// coordinator may have lost records since, or if its producer comes with a higher epoch. The leader then
// takes no batch or marker of that producer, and has the resolver ask the coordinators (txn_resolver.h).
//
//   due --listed--> asked --ongoing, or no coordinator can be asked--> cleared --higher epoch--> due
//                   asked --decided--> ending --the coordinator's marker--> ended
//                   asked --the resolver's marker--> ended;   asked or ending --a failure--> due
//
// Any thread. The functions for the resolver never wait for the partition's lock.
#ifndef KRAFT_SERVER_PARTITION_UNRESOLVED_H
#define KRAFT_SERVER_PARTITION_UNRESOLVED_H

#include "core/server/partition/partition.h"
#include "core/txn/span.h"

struct image;

struct unresolved_txn {
    struct uuid topic_id;
    leader_epoch leader_epoch; // of the partition
    uint32_t generation;       // of its unresolved transactions
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t coordinator_epoch; // one that its marker may have
    log_offset first_offset;
    struct log_position last_batch;
    bool is_superseded; // its producer has come with a higher epoch
};

// Makes all transactions unresolved that are open now. Call it when the role changes and after a load.
void partition_inherit_txns_locked(struct partition *p);
void partition_inherit_txns(struct partition *p); // takes the lock
void partition_forget_unresolved(struct partition *p);

// ---- appends

// Whether a transactional batch of this producer may be appended. If not, the client should try again.
bool partition_admits_txn_batch_locked(struct partition *p, int64_t producer_id, int16_t producer_epoch);
// A coordinator repeats a marker if its connection breaks. The first copy may then still wait for the disk,
// while the second copy ends the transaction and the producer begins its next one. Without a new producer
// epoch, the first copy would end that one too. So a marker ends no transaction that began after it arrived.
// This is all that a leader can do about a marker that names no attempt (partition_attempts.h).
log_offset partition_marker_arrival(const struct partition *p); // takes no lock
bool partition_marker_is_overtaken_locked(struct partition *p, int64_t producer_id, log_offset arrival);
void partition_publish_end_locked(struct partition *p); // after the leader's log has grown
// Like partition_admits_txn_batch_locked, for a marker that is about to get `offset`. Tells `span` if so.
// `resolves` is NULL, or the only transaction that the marker may end. A presumed abort that ends a
// transaction is reported as a loss.
bool partition_admits_marker_locked(struct partition *p, const struct txn_marker *marker,
                                    const struct unresolved_txn *resolves, log_offset offset,
                                    struct txn_span *span);

// For a coordinator that writes the partition: these take the lock, check the producer too, and return an
// enum kafka_error.
int16_t partition_admit_txn_batch(struct partition *p, int64_t producer_id, int16_t producer_epoch,
                                  producer_guard guard);
int16_t partition_admit_marker(struct partition *p, const struct txn_marker *marker,
                               const struct marker_attempt *attempt, const struct unresolved_txn *resolves,
                               struct txn_span *span);

// ---- the resolver

// Answers broker_ops.resolve_txns: moves up to `room` transactions from due to asked, and adds them to
// out[*count]. `image` must have the leader's epoch. False: more may be due, so call it again later.
bool partition_list_unresolved(struct partition *p, const struct image *image, struct unresolved_txn *out,
                               int32_t room, int32_t *count);

enum unresolved_news {
    NEWS_NONE,
    NEWS_UNASKED, // its coordinator may be too old to be asked, so it goes on while the question stays open
    NEWS_ONGOING,
    NEWS_ENDING, // its marker may pass, while the question stays open
    NEWS_FAILED, // it has to be asked about again, unless it has ended
};
// True: the question is closed, by the news or because the transaction or the leadership has changed.
bool partition_update_unresolved(struct partition *p, const struct unresolved_txn *txn,
                                 enum unresolved_news news);

#endif
