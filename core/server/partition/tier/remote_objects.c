// SPDX-License-Identifier: Apache-2.0
// Checks a remote segment, and exports the local segments that hold its offsets.
#include "core/server/partition/tier/remote_objects.h"

#include "core/base/mem.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "storage/log/log_prepare.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/tier/segment_upload.h"

#define EXPORTS_MAX 64 // local segments for one object; replicas roll at different offsets

struct exports {
    struct plog_export list[EXPORTS_MAX];
    unsigned count;
};

// Releases the partition's lock for the disk. The footer lists the aborted transactions, so a replica that
// lags must first have their markers.
static int open_exports_locked(struct partition *p, const struct remote_head *head,
                               const struct remote_entry *segment, struct exports *x, struct errmsg *msg)
{
    MUST_HOLD(&p->lock);
    if (p->deleted || p->log == NULL || !plog_is_loaded(p->log) || p->tier->head.branch != head->branch ||
        p->tier->head.start >= segment->end || partition_fit_locked(p, &p->tier->head) != REMOTE_FITS ||
        plog_last_stable(p->log, p->state.high_watermark) < segment->end)
        return err_set(msg, ERR_AGAIN, "this replica is not ready");
    if (segment->end == head->end && partition_lacks_epochs_locked(p))
        return err_set(msg, ERR_RANGE, "this replica lacks the older leader epochs");
    int err = 0;
    if (plog_active_base(p->log) < segment->end)
        err = plog_roll_unlocking(p->log, node_wall(p->env->node), &p->lock, msg);
    for (log_offset from = segment->base; err == 0 && from < segment->end; from = x->list[x->count++].end) {
        if (x->count == EXPORTS_MAX)
            return err_set(msg, ERR_RANGE, "this replica has them in too many segments");
        err = plog_export_open(p->log, from, &p->lock, &x->list[x->count], msg);
    }
    partition_note_damage_locked(p);
    return err;
}

static int find_object(const struct partition *p, const struct remote_entry *segment,
                       const struct store_call *call, struct errmsg *msg)
{
    struct remote_footer footer;
    int err = remote_footer_load(p->env->store, segment, p->index, &footer, call, msg);
    remote_footer_fini(&footer);
    return err;
}

static int upload_again(struct partition *p, const struct remote_head *head,
                        const struct remote_entry *segment, const struct store_call *call, struct errmsg *msg)
{
    struct broker_env *env = p->env;
    struct exports *x = mem_zalloc(sizeof *x);
    (void)partition_load(p); // the next step notices a failure
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    int err = open_exports_locked(p, head, segment, x, msg);
    char *topic = err == 0 ? mem_strdup(plog_topic(p->log)) : NULL;
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    if (err == 0)
        err = remote_segment_restore(env->store, x->list, x->count, p->index, segment,
                                     segment->end == head->end, call, msg);
    if (err == ERR_CORRUPT)
        partition_suspect(p, segment->base, segment->end);
    if (err == 0)
        err = find_object(p, segment, call, msg);
    if (err == 0)
        log_warn(env->log, "tier", "the store had lost a segment; uploaded it again",
                 "log=%s-%d first_offset=%lld last_offset=%lld", topic, p->index, (long long)segment->base,
                 (long long)segment->end - 1);
    for (unsigned i = 0; i < x->count; i++)
        plog_export_close(&x->list[i]);
    mem_free(x);
    mem_free(topic);
    return err;
}

int remote_object_ensure(struct partition *p, const struct remote_head *head,
                         const struct remote_entry *segment, const struct store_call *call,
                         struct errmsg *msg)
{
    int err = find_object(p, segment, call, msg);
    if (err != ERR_NOTFOUND && err != ERR_CORRUPT)
        return err;
    struct errmsg why = {""};
    err = upload_again(p, head, segment, call, &why);
    if (err == 0)
        return 0;
    return err_set(msg, err == ERR_CANCELED ? err : ERR_NOTFOUND,
                   "the store has lost offsets %lld to %lld, and they cannot be uploaded again: %s",
                   (long long)segment->base, (long long)segment->end - 1, why.text);
}
