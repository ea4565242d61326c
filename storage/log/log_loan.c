// SPDX-License-Identifier: Apache-2.0
// Lends an idle log to one thread, which works on a private clone while the others see the idle original.
#include "storage/log/log_loan.h"

#include "core/base/assert.h"
#include "core/base/lock_rank.h"
#include "storage/log/log_impl.h"

// The fields that a load can change and that nobody else writes while the log is idle.
static void copy_contents(struct partition_log *to, const struct partition_log *from)
{
    plog__store(&to->start, plog__load(&from->start));
    plog__store(&to->end, plog__load(&from->end));
    plog__store(&to->recovery, plog__load(&from->recovery));
    plog__store(&to->clean_offset, plog__load(&from->clean_offset));
    plog__store(&to->first_base, plog__load(&from->first_base));
    to->expected = from->expected;
    to->adoption = from->adoption;
    to->shm_crc = from->shm_crc;
    to->keeps_old_crc = from->keeps_old_crc;
    to->on_disk = from->on_disk;
    to->size = from->size;
    to->loaded = from->loaded;
    to->damaged = from->damaged;
    to->metadata = from->metadata;
}

struct partition_log *plog__lend(struct partition_log *log, struct mutex *lock, struct log_loan *loan)
{
    MUST(!log->loaded && !log->loan);
    *loan = (struct log_loan){.clone = {.magic = log->magic,
                                        .partition = log->partition,
                                        .topic = log->topic,
                                        .topic_id = log->topic_id,
                                        .dir = log->dir,
                                        .config = log_config_ref(log->config),
                                        .watermark = plog__load(&log->watermark),
                                        .recovery_on_disk = plog__load(&log->recovery_on_disk),
                                        .epoch_due = -1,
                                        .future = log->future,
                                        .no_producers = log->no_producers},
                              .lock = lock};
    copy_contents(&loan->clone, log);
    loan->watermark = plog__load(&log->watermark);
    mutex_init(&loan->in_use, LOCK_LOG_LOAN);
    mutex_lock(&loan->in_use);
    log->loan = loan;
    if (lock)
        mutex_unlock(lock);
    return &loan->clone;
}

void plog__recall(struct partition_log *log)
{
    struct log_loan *loan = log->loan;
    if (!loan)
        return;
    mutex_lock(&loan->in_use); // waits for the borrower
    mutex_unlock(&loan->in_use);
    log->loan = NULL;
    loan->idle = (struct plog_idle){.epoch_due = log->epoch_due, .changed = log->changed};
    const struct partition_log *clone = &loan->clone;
    // A checkpoint may have been written from the original since the clone asked for one.
    bool moved = plog__load(&clone->start) != plog__load(&log->start) ||
                 plog__load(&clone->recovery) != plog__load(&log->recovery) ||
                 plog__load(&clone->clean_offset) != plog__load(&log->clean_offset);
    copy_contents(log, clone);
    log->changed |= clone->changed;
    if (plog__load(&clone->watermark) != loan->watermark)
        plog_set_high_watermark(log, plog__load(&clone->watermark));
    if (moved)
        log_dir__touch(log->dir, false);
    if (log->loaded)
        plog__begin_epoch_due(log);
}

bool plog__give_back(struct partition_log *log, struct log_loan *loan)
{
    mutex_unlock(&loan->in_use);
    if (loan->lock)
        mutex_lock(loan->lock);
    bool undisturbed = log->loan == loan && log->config == loan->clone.config;
    plog__recall(log);
    mutex_fini(&loan->in_use);
    log_config_unref(loan->clone.config);
    return undisturbed;
}

void plog__rest(struct partition_log *log, struct plog_idle idle)
{
    struct log_expected next = plog__expected(log);
    if (idle.epoch_due >= 0) // an epoch without records
        next.last_epoch = log->expected.last_epoch;
    log->epoch_due = idle.epoch_due;
    log->changed = idle.changed || (log->expected.list_crc != next.list_crc && log->changed);
    log->expected = next;
    plog__unload(log);
}

int plog_load_unlocking(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    if (log->loaded || !log->on_disk)
        return plog_load(log, msg);
    struct log_loan loan;
    int rc = plog_load(plog__lend(log, lock, &loan), msg);
    (void)plog__give_back(log, &loan);
    return log->loaded ? 0 : rc; // a thread that waited may have tried again
}
