// SPDX-License-Identifier: Apache-2.0
// Uploads a leader's closed segments, from exactly the remote end on, and proposes the head that has them.
#include "core/server/tier/tier_priv.h"

#include "core/base/mem.h"
#include "core/server/partition/partition_damage.h"
#include "storage/log/log_prepare.h"
#include "storage/tier/segment_upload.h"

#define SEGMENTS_PER_COMMIT 32         // small segments share the requests of a commit
#define BYTES_PER_COMMIT (256LL << 20) // no further segment joins beyond this, so the disk is freed steadily

static int roll(struct tier_step *step)
{
    struct partition *p = step->p;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    int rc = partition_check_locked(p, step->view.epoch, WORK_LEAD) == KE_NONE
                 ? plog_roll_unlocking(p->log, node_wall(step->tier->broker->node), &p->lock, &step->msg)
                 : 0;
    step->view = tier__view_locked(step->tier, p, step->task->head.end);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return rc;
}

// Each upload reserves its time under the broker's byte rate, so partitions upload in the order of
// asking. False: this one's time has not come.
static bool may_copy(struct tier_step *step, int64_t bytes)
{
    struct tier *t = step->tier;
    struct tier_task *task = step->task;
    mono_us now = tier_now(t);
    mutex_lock(&t->lock);
    if (task->copy_at == 0 || task->copy_rate != t->copy_rate) {
        task->copy_rate = t->copy_rate;
        // Steps begin at ticks, so the time since the last one is not forfeited.
        mono_us tick = (mono_us)TIER_TICK_MS * 1000, earliest = now > tick ? now - tick : 1;
        task->copy_at = t->copy_free_at > earliest ? t->copy_free_at : earliest;
        t->copy_free_at = task->copy_at + (mono_us)(bytes * 1000000 / t->copy_rate);
    }
    mutex_unlock(&t->lock);
    if (task->copy_at > now)
        task->wake_at = task->copy_at;
    return task->copy_at <= now;
}

// ERR_AGAIN: no segment is due.
static int export_next(struct tier_step *step, log_offset remote_end, struct plog_export *x)
{
    struct partition *p = step->p;
    int rc = ERR_AGAIN;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    struct tier_view v = tier__view_locked(step->tier, p, remote_end);
    if (v.uploadable && v.epoch == step->view.epoch && may_copy(step, v.backlog.first_bytes)) {
        rc = plog_export_open(p->log, v.upload_from, &p->lock, x, &step->msg);
        rc = rc == ERR_AGAIN ? ERR_IO : rc;
        partition_note_damage_locked(p);
    }
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return rc;
}

// Adds the segment to `m` and to `next`. *due: there was one.
static int upload_one(struct tier_step *step, struct remote_head *next, struct remote_manifest *m, bool *due)
{
    struct tier_task *task = step->task;
    struct tier_proposal *proposal = &task->proposal;
    struct plog_export x = {0};
    int rc = export_next(step, next->end, &x);
    *due = rc != ERR_AGAIN;
    if (!*due)
        return 0;
    task->copy_at = 0;
    struct remote_entry entry = {.ref = {step->place, tier__next_id(step)},
                                 .uploaded = node_wall(step->tier->broker->node)};
    struct store_call paced = {.canceled = &task->canceled,
                               .bytes_per_second =
                                   task->copy_rate == INT64_MAX ? 0 : (uint64_t)task->copy_rate};
    if (rc == 0)
        rc = remote_segment_upload(step->store, &x, task->key.index, &entry, &paced, &step->msg);
    if (rc == ERR_CORRUPT)
        partition_suspect(step->p, x.from, x.end);
    if (rc == 0) {
        if (m->segments_count == 0)
            next->start = entry.base;
        else if (entry.base > next->end && step->view.log_start < entry.base)
            tier__log(step, LOG_LEVEL_WARN,
                      "records were lost before their upload; the remote tier has a gap");
        m->segments = mem_realloc(m->segments, (m->segments_count + 1) * sizeof *m->segments);
        m->segments[m->segments_count++] = entry;
        next->end = entry.end;
        next->last_epoch = x.reader.next == x.end ? x.reader.epoch : epoch_cache_last(&x.epochs);
        tier_objects_add(&proposal->fresh, entry.ref.id, REMOTE_SEGMENT, 0);
        proposal->copied_bytes += entry.bytes;
        proposal->copied_segments++;
    }
    plog_export_close(&x);
    return rc;
}

int tier__upload(struct tier_step *step)
{
    const struct tier_proposal *proposal = &step->task->proposal;
    int rc = step->view.roll_due ? roll(step) : 0;
    if (rc || !step->view.uploadable || !may_copy(step, step->view.backlog.first_bytes))
        return rc;
    struct remote_head next = tier__next_head(step);
    struct remote_manifest m;
    rc = tier__load_manifest(step, &m);
    for (bool due = true; rc == 0 && due && proposal->copied_segments < SEGMENTS_PER_COMMIT &&
                          proposal->copied_bytes < BYTES_PER_COMMIT;)
        rc = upload_one(step, &next, &m, &due);
    if (proposal->copied_segments > 0) { // those before a failure count; the next step meets it again
        if (rc)
            tier__sweep_soon(step->task);
        rc = tier__propose_manifest(step, &next, &m);
    }
    remote_manifest_fini(&m);
    return rc;
}
