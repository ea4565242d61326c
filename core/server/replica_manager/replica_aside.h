// SPDX-License-Identifier: Apache-2.0
// Measures what is set aside in each log directory (storage/aside/log_aside.h) and keeps it within its bound.
//
// A review lists every partition directory, so it runs only when something may have changed, and at most once
// per second. It evicts files while the directory holds more than kraft.log.cutoff.max.bytes or is full.
// The bound spares the records of a partition that has an unconfirmed loss (core/controller/loss/losses.h).
#ifndef KRAFT_SERVER_REPLICA_ASIDE_H
#define KRAFT_SERVER_REPLICA_ASIDE_H

#include "storage/aside/cutoff.h"

struct aside_item;
struct image;
struct log_dir;
struct replica_manager;

#define REPLICA_ASIDE_REVIEW_MS 1000

struct replica_aside *replica_aside_create(unsigned dirs_count);
void replica_aside_destroy(struct replica_aside *a);

// Any thread.
void replica_aside_follow(struct replica_manager *m,
                          const struct image *image);                   // each image, before its limit
void replica_aside_set_limit(struct replica_manager *m, int64_t bytes); // -1: a share of the file system
void replica_aside_changed(struct replica_manager *m);                  // asks for a review
bool replica_aside_review_due(struct replica_manager *m);
// As of the last review of that directory.
int64_t replica_aside_bytes(const struct replica_manager *m, unsigned dir, enum aside_reason reason);
int64_t replica_aside_dropped_bytes(const struct replica_manager *m); // since the start

// These block.
uint64_t replica_aside_limit(const struct replica_manager *m, unsigned dir); // of an online directory
void replica_aside_review(struct replica_manager *m);
// From when on a review deletes this item (replica_uncommitted.h); -1: it does not expire.
time_ms replica_aside_expiry(struct replica_manager *m, struct log_dir *dir, const struct aside_item *item);

#endif
