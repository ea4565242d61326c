// SPDX-License-Identifier: Apache-2.0
// Logs what retention deletes, and remembers the topics whose records have expired on arrival. Any thread.
#ifndef KRAFT_SERVER_RETENTION_REPORT_H
#define KRAFT_SERVER_RETENTION_REPORT_H

#include "storage/log/log_retain.h"

struct partition;
struct replica_manager;

#define EXPIRED_TOPICS_MAX 16 // that a broker remembers; the log names all

// A topic from which retention.ms has deleted records that were older than that when they were written.
struct expired_topic {
    struct uuid id;
    int64_t age_ms;  // that the newest of them had then
    mono_us deleted; // when that last happened
};

struct retention_report *retention_report_create(void);
void retention_report_destroy(struct retention_report *r);

// These segments are leaving the log. With the partition's lock held.
void retention_report_locked(struct replica_manager *m, const struct partition *p,
                             const struct plog_expired expired[RETENTION_RULES]);
// Returns how many such topics there were in the last hour.
unsigned retention_report_expired(struct replica_manager *m, struct expired_topic out[EXPIRED_TOPICS_MAX]);

#endif
