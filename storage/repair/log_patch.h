// SPDX-License-Identifier: Apache-2.0
// Replaces a damaged range of a log with the batches that another replica holds for it.
//
// A crash leaves the range damaged or repaired. Appends and reads go on meanwhile. All calls are slow and
// take the owner's locks themselves; one patch per log at a time.
//
// The caller decides whether the source may be trusted: both replicas must have the same history. If
// either has removed a tombstone or marker from it, the patch must restore the bytes that were there, or
// replace the beginning of the log.
#ifndef KRAFT_STORAGE_LOG_PATCH_H
#define KRAFT_STORAGE_LOG_PATCH_H

#include "storage/log/log_damage.h"

struct plog_patch;

// Begins to patch the damaged range that holds `offset`. A range that spans several segments takes one patch
// for each. `owner` is copied.
//   ERR_NOTFOUND  that offset is not damaged
//   ERR_BUSY      a compaction pass has not ended yet; try again
//   ERR_CANCELED  the log is gone
int plog_patch_begin(const struct plog_owner *owner, log_offset offset, time_ms now, struct plog_patch **out,
                     struct errmsg *msg);
// The offset to fetch next; -1 once the patch is complete. No lock.
log_offset plog_patch_next(const struct plog_patch *patch);
// The offset behind the part of the range that the patch covers so far. No lock.
log_offset plog_patch_end(const struct plog_patch *patch);
// Whether the batches so far can be the bytes that were damaged. Once the patch is complete, they are. No
// lock.
bool plog_patch_may_restore(const struct plog_patch *patch);
// Adds the source's response to a fetch at plog_patch_next. Batches behind the range and a partial last batch
// are ignored.
//   ERR_MALFORMED  a batch fails its checksum or does not fit this log's offsets or leader epochs. The
//                  batches before it are kept, so the caller can go on with another source
//   ERR_AGAIN      there is no whole batch in `batches`
//   other          the patch cannot be written, for example ERR_NOSPACE; abort it
int plog_patch_add(struct plog_patch *patch, struct slice batches, struct errmsg *msg);
// For a complete patch whose source has purged below this offset (log_purge.h). The commit takes that over.
void plog_patch_inherit_purge(struct plog_patch *patch, log_offset below);
// The partition has had no higher leader epoch. Only that shows a flipped one where the history is lost.
void plog_patch_limit_epochs(struct plog_patch *patch, leader_epoch highest);
// Instead of plog_patch_add, where the source is damaged in the range too. Keeps this log's good batches, and
// replaces bad ones with their copies among `batches` that end at or below `committed`. It stops at the first
// one without a copy.
void plog_patch_mend(struct plog_patch *patch, struct slice batches, log_offset committed);
// Completes the patch of a compacted log with the range's own last batches, if those are good. Mending cannot
// do that where the source has compacted a bad batch away. After an error, abort the patch.
int plog_patch_keep_rest(struct plog_patch *patch, struct errmsg *msg);
// Writes the patch and frees it. It may be incomplete if it was mended, or if it adds to a segment's end.
//   ERR_AGAIN     it has nothing that can be used; `msg` is not set
//   ERR_CANCELED  the log was truncated, trimmed or removed meanwhile, or has more damage
// A patch can change the producer state and so the last stable offset.
int plog_patch_commit(struct plog_patch *patch, struct errmsg *msg);
void plog_patch_abort(struct plog_patch *patch); // frees it and removes its files

// The source's side of mending: the bytes of the damaged range that holds `offset`, unverified and only the
// first few MiB. False: there are none. Under the owner's lock.
bool plog_remains_find(struct partition_log *log, log_offset offset, struct plog_range *out);
// Copies them, with zeros for what is unreadable. Slow; no lock.
void plog_remains_copy(const struct plog_range *remains, uint8_t *buf);

#endif
