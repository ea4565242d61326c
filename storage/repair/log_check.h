// SPDX-License-Identifier: Apache-2.0
// Verifies a part of a log against its checksums, offsets and leader epochs, and records the damage it finds.
#ifndef KRAFT_STORAGE_LOG_CHECK_H
#define KRAFT_STORAGE_LOG_CHECK_H

#include "storage/log/log_damage.h"

struct plog_check_args {
    log_offset from;    // begin with the batch that holds or follows this offset, or at the log start
    log_offset bound;   // check no batch that begins at or above this offset
    uint64_t max_bytes; // stop after the batch that reaches this many bytes from `from` on
    bool spare_cache;   // leave nothing in the page cache that was not there before
};

struct plog_check_result {
    log_offset next;           // where to go on; at least min(bound, log end) once everything is checked
    uint64_t bytes;            // read
    uint64_t digest;           // sum of a hash of each good batch, so the digests of steps can be added
    bool damaged;              // the step ended at `damage`, and `next` is behind it
    bool discovered;           // that damage was not known before
    struct plog_damage damage; // valid if `damaged`
};

// Checks one step, within one segment, and reads without the owner's locks. Slow. The log must be loaded.
//   ERR_CANCELED  the log is gone or not loaded
//   ERR_AGAIN     it was truncated, compacted or patched meanwhile; call again
//   other         a file cannot be opened, or the log directory is offline
int plog_check(const struct plog_owner *owner, const struct plog_check_args *args,
               struct plog_check_result *out, struct errmsg *msg);

#endif
