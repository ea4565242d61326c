// SPDX-License-Identifier: Apache-2.0
// Drives compaction passes as the cleaner does.
#include "tests/unit/storage/compaction_fixture.h"

#include "core/base/lock_rank.h"

void owner_init(struct log_owner *o, struct partition_log *log)
{
    *o = (struct log_owner){.log = log, .map_bytes = 1 << 16};
    mutex_init(&o->io_lock, LOCK_PARTITION_IO);
    mutex_init(&o->lock, LOCK_PARTITION);
}

bool owner_begin(struct log_owner *o, time_ms now, log_offset high_watermark)
{
    struct compaction_options options = {.io_lock = &o->io_lock,
                                         .lock = &o->lock,
                                         .log = &o->log,
                                         .map_bytes = o->map_bytes,
                                         .map_load_factor = 0.9,
                                         .buffer_bytes = 512,
                                         .retry_ms = 1000};
    mutex_lock(&o->lock);
    if (compaction_is_due(o->log, now, high_watermark, &o->plan)) {
        o->plan.keep_expired = o->keep_expired;
        o->pass = compaction_begin(&o->plan, &options);
    }
    mutex_unlock(&o->lock);
    return o->pass != NULL;
}

int owner_step(struct log_owner *o)
{
    struct compaction_step step;
    int rc = compaction_step(o->pass, 1, &step, &o->why);
    plog_pending_deletion_remove(&step.replaced);
    if (rc != ERR_AGAIN) {
        o->stats = compaction_end(o->pass, o->plan.now);
        o->pass = NULL;
    }
    return rc;
}

int owner_finish(struct log_owner *o)
{
    int rc = ERR_AGAIN;
    while (rc == ERR_AGAIN)
        rc = owner_step(o);
    return rc;
}
