// SPDX-License-Identifier: Apache-2.0
// Which retention rules a replica applies, and by what time (core/replica_rules/retention_clock.h). Any
// thread.
#ifndef KRAFT_SERVER_REPLICA_RETENTION_H
#define KRAFT_SERVER_REPLICA_RETENTION_H

#include "core/replica_rules/retention_clock.h"

struct partition;
struct plog_pending_deletion;
struct replica_manager;
struct wake_list;

struct replica_retention *replica_retention_create(struct replica_manager *m);
void replica_retention_destroy(struct replica_retention *r);

// These read and write the trusted time in the log directories, and block. Call the first once they are open.
#define RETENTION_STORE_TIME_EVERY_MS 600000
void replica_retention_load_time(struct replica_manager *m);
void replica_retention_store_time(struct replica_manager *m);
// By how much the node's clock is ahead of the time that it trusts.
int64_t replica_retention_distrust_ms(struct replica_manager *m);

// Another node's wall clock has just shown `wall`.
void replica_retention_witness(struct replica_manager *m, node_id id, time_ms wall);
// How far this node's clock is ahead of the latest clock of any other node; 0 if they agree or none is known.
int64_t replica_retention_clock_lead_ms(struct replica_manager *m);

// The time from which a leader counts retention.ms back. With the partition's lock held.
time_ms replica_retention_time_locked(struct replica_manager *m, const struct partition *p);
time_ms replica_retention_time(struct replica_manager *m, bool has_peers,
                               int64_t retention_ms); // of no replica

// retention.ms has stopped at a segment of time `newest`. Warns if that is in the future. With the same lock.
void replica_retention_note_kept_locked(struct replica_manager *m, const struct partition *p, time_ms newest);

// One step of retention, with the errors of log_retain.h; moves the partition's log start. With both of the
// partition's locks held; `lock` is released for the disk.
int replica_retention_step_locked(struct replica_manager *m, struct partition *p,
                                  struct plog_pending_deletion *out, struct wake_list *wl);

#endif
