// SPDX-License-Identifier: Apache-2.0
// One step of a replica's check, with the loading around it.
#include "core/server/upkeep/replica_check.h"

#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/upkeep/file_watch.h"

// Errors: ERR_NOTFOUND, ERR_OFFLINE, or those of a load.
static int load(struct replica_check *c, struct errmsg *msg)
{
    struct partition *p = c->partition;
    int err = 0;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (p->deleted) {
        err = ERR_NOTFOUND;
    } else if (p->log == NULL) {
        err = err_set(msg, ERR_OFFLINE, "its log directory is offline");
    } else if (!plog_is_loaded(p->log)) {
        c->cost += REPLICA_CHECK_LOAD_BYTES;
        err = plog_visit_begin(p->log, &p->lock, &c->visit, msg);
        // Whatever is wrong with the log is handled as at any other load.
        if (err != 0 || plog_is_damaged(p->log) || plog_start_offset(p->log) != c->visit.start ||
            partition_is_outdated_locked(p)) {
            if (err != ERR_OFFLINE)
                (void)partition_load_locked(p);
            err = plog_is_loaded(p->log) ? 0 : err;
        }
    }
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return err;
}

int16_t replica_check_step(struct replica_check *c, struct plog_check_args args,
                           struct plog_check_result *out, struct errmsg *msg)
{
    args.spare_cache = true;
    // A check reads by name, and would take a deleted file for damage even while it is open.
    if (!c->reviewed && file_watch_review(c->partition, msg) != PLOG_FILES_PRESENT)
        return KE_KAFKA_STORAGE_ERROR;
    c->reviewed = true;
    int err = load(c, msg);
    if (err == ERR_NOTFOUND)
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    if (err == 0)
        err = partition_verify(c->partition, &args, out, msg);
    if (err == ERR_AGAIN || err == ERR_CANCELED) { // the next step finds out whether the log is gone
        *out = (struct plog_check_result){.next = args.from};
        c->cost += args.max_bytes;
        return KE_NONE;
    }
    if (err != 0)
        return KE_KAFKA_STORAGE_ERROR;
    c->cost += out->bytes;
    return KE_NONE;
}

void replica_check_end(struct replica_check *c)
{
    struct partition *p = c->partition;
    if (c->visit.log != NULL) {
        mutex_lock(&p->io_lock);
        mutex_lock(&p->lock);
        if (p->log != NULL && partition_needs_load(p) && !plog_visit_end(p->log, &c->visit) &&
            plog_is_loaded(p->log))
            (void)partition_load_locked(p);
        mutex_unlock(&p->lock);
        mutex_unlock(&p->io_lock);
    }
    partition_unref(p);
    *c = (struct replica_check){.cost = c->cost};
}
