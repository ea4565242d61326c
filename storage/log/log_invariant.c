// SPDX-License-Identifier: Apache-2.0
// What holds for a loaded log after each change of its segments.
//
// These rules relate what the log keeps in memory, and no file or batch can break them: a load sorts the
// segments, adds up their sizes, fits the checkpoints to what it finds, and rebuilds an epoch file that is
// out of order.
#include "core/base/assert.h"
#include "storage/log/log_impl.h"

// A check visits about this many segments and epochs on average, however long the log is.
#define VISITS_PER_CHECK 64

static void check_offsets(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    log_offset start = plog__load(&log->start);
    log_offset end = plog__load(&log->end);
    MUST(start <= end);
    MUST(plog__load(&log->recovery) <= end);
    MUST(l->count > 0 || start == end);
    MUST(l->count == 0 || l->was_cut || !l->segments[l->count - 1]->cut_unsynced);
    MUST(l->count == 0 || l->segments[0]->base <= start);
    MUST(l->count == 0 || l->segments[l->count - 1]->base <= end);
}

static void check_segments(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    uint64_t sum = 0;
    for (unsigned i = 0; i < l->count; i++) {
        MUST(i == 0 || l->segments[i - 1]->base < l->segments[i]->base);
        sum += l->segments[i]->size;
    }
    MUST(log->size == sum);
}

static void check_epochs(const struct epoch_cache *epochs)
{
    for (unsigned i = 1; i < epochs->count; i++) {
        MUST(epochs->list[i - 1].epoch < epochs->list[i].epoch);
        MUST(epochs->list[i - 1].start < epochs->list[i].start);
    }
}

void plog__check_invariant(struct partition_log *log)
{
    if (log_dir__has_failed(log->dir)) // a failed write may have left a change half done
        return;
    check_offsets(log);
    // A long log is walked at its load and then only now and then. A wrong size or order stays until then.
    struct log_loaded *l = log->loaded;
    if (l->checks_since_walk > 0 && l->checks_since_walk <= (l->count + l->epochs.count) / VISITS_PER_CHECK) {
        l->checks_since_walk++;
        return;
    }
    l->checks_since_walk = 1;
    check_segments(log);
    check_epochs(&l->epochs);
}
