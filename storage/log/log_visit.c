// SPDX-License-Identifier: Apache-2.0
// Temporary loading of idle logs.
#include "storage/log/log_visit.h"

#include "storage/log/log_damage.h"
#include "storage/log/log_impl.h"

int plog_visit_begin(struct partition_log *log, struct mutex *lock, struct plog_visit *visit,
                     struct errmsg *msg)
{
    *visit = (struct plog_visit){.start = plog_start_offset(log), .end = plog_end_offset(log)};
    struct log_loan loan;
    int rc = plog__need(plog__lend(log, lock, &loan), msg);
    if (!plog__give_back(log, &loan) || rc)
        return log->loaded ? 0 : rc;
    visit->log = log;
    visit->idle = loan.idle;
    visit->last_epoch = epoch_cache_last(&log->loaded->epochs);
    visit->generation = log->loaded->generation;
    return 0;
}

static bool is_unchanged(const struct partition_log *log, const struct plog_visit *visit)
{
    const struct log_loaded *l = log->loaded;
    return plog_start_offset(log) == visit->start && plog_end_offset(log) == visit->end &&
           l->generation == visit->generation && epoch_cache_last(&l->epochs) == visit->last_epoch &&
           l->names_changed == l->names_synced && !l->compaction && !plog_is_damaged(log);
}

bool plog_visit_end(struct partition_log *log, const struct plog_visit *visit)
{
    if (log != visit->log || !log->loaded || !is_unchanged(log, visit))
        return false;
    plog__rest(log, visit->idle);
    return true;
}

bool plog_may_be_compacted(const struct partition_log *log)
{
    return log->config->cleanup_compact || plog__load(&log->clean_offset) > 0 ||
           (log->loaded && log->loaded->gap_limit >= 0);
}
