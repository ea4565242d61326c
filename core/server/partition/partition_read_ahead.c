// SPDX-License-Identifier: Apache-2.0
// Reads the indexes and bytes that a fetch found missing, on a pool and without the partition's lock.
#include "core/base/mem.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"

#define STEPS_MAX 64 // of one job, each an index or the bytes; the next job goes on from there

// Returns ERR_AGAIN with `lack` or `range` set to what is missing.
static int find_missing(struct partition *p, const struct plog_read_args *args, bool committed,
                        struct plog_range *range)
{
    struct plog_aborted *aborted = NULL;
    unsigned count;
    mutex_lock(&p->lock);
    bool usable = partition_check_locked(p, -1, false) == KE_NONE && plog_is_loaded(p->log);
    int err = usable ? plog_read(p->log, args, range, NULL) : ERR_OFFLINE;
    if (err == 0 && committed && range->len > 0)
        err = plog_cached_aborted_in(p->log, args->offset, range->next_offset, args->lack, &aborted, &count,
                                     NULL);
    mutex_unlock(&p->lock);
    mem_free(aborted);
    return err;
}

void partition_read_ahead(struct partition *p, log_offset offset, size_t max_bytes, bool committed,
                          const struct partition_read *cold)
{
    (void)plog_range_readahead(&cold->range);
    if (cold->range.file && !committed)
        return;
    struct plog_owner owner = partition_log_owner(p);
    struct plog_lack lack = cold->lack;
    struct plog_read_args args = {.offset = offset,
                                  .bound = cold->bound,
                                  .max_bytes = max_bytes,
                                  .min_one = true,
                                  .nowait = !cold->range.file,
                                  .lack = &lack};
    for (int step = 0, err = ERR_AGAIN; err == ERR_AGAIN && step < STEPS_MAX; step++) {
        if (lack.kind != PLOG_LACKS_NOTHING && !plog_load_index(&owner, lack))
            return;
        struct plog_range range = {0};
        lack.kind = PLOG_LACKS_NOTHING;
        err = find_missing(p, &args, committed, &range);
        if (err == ERR_AGAIN && lack.kind == PLOG_LACKS_NOTHING) {
            (void)plog_range_readahead(&range);
            args.nowait = false; // some file systems never report pages as cached
        }
        plog_range_release(&range);
    }
}

void partition_preload_index(struct partition *p, log_offset offset)
{
    struct plog_owner owner = partition_log_owner(p);
    plog_preload_index(&owner, offset);
}
