// SPDX-License-Identifier: Apache-2.0
// Verifies a range that plog_read has located, and gives its bytes. Records no damage: plog_check does that.
#ifndef KRAFT_STORAGE_LOG_VERIFY_H
#define KRAFT_STORAGE_LOG_VERIFY_H

#include "storage/log/log_damage.h"

struct plog_verify;

// For a range with len > 0 that plog_read has just found for `offset`, under the same hold of the owner's
// lock. `lack` is as in plog_read, and may be NULL.
int plog_verify_begin(struct partition_log *log, const struct plog_range *range, log_offset offset,
                      struct plog_lack *lack, struct plog_verify **out, struct errmsg *msg);
// Reads the extents that the range touches, and copies the range to `buf` unless that is NULL. ERR_CORRUPT:
// one is damaged or unreadable, or the range is not the batches from `offset` on. Call it once. No lock;
// slow.
int plog_verify_run(struct plog_verify *v, void *buf);
void plog_verify_free(struct plog_verify *v); // no lock; `v` may be NULL

// plog_read that returns verified bytes, by mem_alloc, or SLICE_NULL if there is nothing to read. Releases
// `lock`, the owner's, while it reads them; it may be NULL. Slow.
int plog_read_verified(struct partition_log *log, const struct plog_read_args *args, struct mutex *lock,
                       struct slice *out, struct errmsg *msg);

#endif
