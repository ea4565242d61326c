// SPDX-License-Identifier: Apache-2.0
// Reads the indexes and verifies the bytes that a fetch lacks, on a pool and without the partition's lock.
#include "core/base/chunk.h"
#include "core/base/mem.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "storage/repair/log_patch.h"
#include "storage/repair/log_read_ahead.h"
#include "storage/tier/cached_chunk.h"

#define STEPS_MAX 64 // of one job, each an index or the bytes; the next job goes on from there

// Returns ERR_AGAIN if `lack` or else the bytes are missing.
static int find_missing(struct partition *p, const struct plog_read_args *args, bool committed)
{
    struct plog_aborted *aborted = NULL;
    struct plog_range range = {0};
    unsigned count;
    mutex_lock(&p->lock);
    bool usable = partition_may_locked(p, WORK_USE) && plog_is_loaded(p->log);
    int err = usable ? plog_read(p->log, args, &range, NULL) : ERR_OFFLINE;
    if (err == 0 && committed && range.len > 0)
        err = plog_cached_aborted_in(p->log, args->offset, range.next_offset, args->lack, &aborted, &count,
                                     NULL);
    mutex_unlock(&p->lock);
    plog_range_release(&range);
    mem_free(aborted);
    return err;
}

// Damage is recorded and reported at once, and the second reading stops in front of it.
static void verify(struct partition *p, const struct plog_read_args *args, struct plog_verified *out)
{
    struct plog_owner owner = partition_log_owner(p);
    int err = plog_read_ahead(&owner, args, out);
    if (err == ERR_CORRUPT) {
        struct plog_check_args check = {.from = out->to, .bound = INT64_MAX, .max_bytes = 1};
        struct plog_check_result result;
        (void)partition_verify(p, &check, &result, NULL);
        err = plog_read_ahead(&owner, args, out);
    }
    out->error = err == ERR_AGAIN ? 0 : err;
}

void partition_read_ahead(struct partition *p, size_t max_bytes, bool committed, time_ms now,
                          const struct partition_read *cold, struct plog_verified *out)
{
    if (cold->remains) {
        plog_verified_release(out);
        out->remains = chunk_alloc(cold->range.len);
        out->end = cold->range.len;
        plog_remains_copy(&cold->range, out->remains->data);
        return;
    }
    if (cold->from_store) {
        cached_chunk_verify(&cold->range, (struct chunk_crcs){cold->crc_before, cold->crc_after}, now, out);
        return;
    }
    struct plog_owner owner = partition_log_owner(p);
    struct plog_lack lack = cold->lack;
    struct plog_read_args args = {.offset = cold->cold_offset,
                                  .bound = cold->bound,
                                  .max_bytes = max_bytes,
                                  .min_one = true,
                                  .nowait = true,
                                  .lack = &lack,
                                  .verified = out,
                                  .now = now};
    bool has_bytes = false;
    for (int step = 0; step < STEPS_MAX; step++) {
        if (lack.kind != PLOG_LACKS_NOTHING && !plog_load_index(&owner, lack))
            return;
        if (lack.kind == PLOG_LACKS_NOTHING) {
            if (has_bytes)
                return;
            verify(p, &args, out);
            has_bytes = true;
        }
        lack.kind = PLOG_LACKS_NOTHING;
        if ((has_bytes && !committed) || find_missing(p, &args, committed) != ERR_AGAIN)
            return;
    }
}

void partition_preload_index(struct partition *p, log_offset offset)
{
    struct plog_owner owner = partition_log_owner(p);
    plog_preload_index(&owner, offset);
}
