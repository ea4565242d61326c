// SPDX-License-Identifier: Apache-2.0
// The cut of a mirrored log: what a failback, a discard or a recopy sets aside before mirroring goes on.
#include "core/base/mem.h"
#include "core/replica_rules/mirror/mirror_rules.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/mirror/partition_mirror_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "storage/aside/log_aside.h"
#include "storage/aside/log_cutoff.h"
#include "storage/log/log_visit.h"
#include "storage/repair/log_verify.h"
#include "storage/tier/segment_download.h"

// Whether the log ends in older epochs beyond the cut, or starts beyond a cut that was never made. A record
// of a later epoch shows that it was made, wherever gaps or the log start let that epoch begin.
bool partition_mirror__is_cut_due(const struct partition *p)
{
    const struct mirrored_partition *role = &p->mirror->role;
    log_offset end = p->state.log_end;
    if (role->cut_epoch < 0 || end <= role->cut_offset ||
        partition_mirror__start_of_epoch(p, role->cut_epoch) < end)
        return false;
    return end > p->state.log_start || !role->cut_done;
}

static const struct {
    enum aside_reason reason; // the writes of a drill are the first to go when space is short
    const char *event;
} cut_kinds[] = {[CUT_OF_TAIL] = {ASIDE_TAIL, "cut the log for a failback"},
                 [CUT_OF_DRILL] = {ASIDE_REPLACED, "cut the writes of a drill off the log"},
                 [CUT_OF_RECOPY] = {ASIDE_RECOPIED, "emptied the log to copy it anew"}};

static void name_cut(const struct mirrored_partition *role, struct plog_cutoff *cutoff)
{
    cutoff->reason = cut_kinds[role->cut_kind].reason;
    cutoff->fork = role->cut_offset;
}

struct mirror_cut partition_mirror_cut_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct mirrored_partition *role = &p->mirror->role;
    return (struct mirror_cut){.is_due = partition_mirror__is_cut_due(p),
                               .ends_drill = role->cut_kind == CUT_OF_DRILL,
                               .offset = role->cut_offset};
}

void partition_mirror_name_cutoff_locked(const struct partition *p, struct plog_cutoff *cutoff)
{
    MUST_HOLD(&p->lock);
    name_cut(&p->mirror->role, cutoff);
}

bool partition_mirror_precedes_cut_locked(const struct partition *p, log_offset offset)
{
    MUST_HOLD(&p->lock);
    const struct mirrored_partition *role = &p->mirror->role;
    return role->cut_epoch >= 0 && offset <= role->cut_offset &&
           partition_mirror__start_of_epoch(p, role->cut_epoch) == p->state.log_end;
}

bool partition_mirror_is_cut_between_locked(const struct partition *p, leader_epoch older, leader_epoch newer)
{
    MUST_HOLD(&p->lock);
    leader_epoch cut = p->mirror->role.cut_epoch;
    return cut >= 0 && older < cut && cut <= newer;
}

bool partition_mirror_head_precedes_cut_locked(const struct partition *p, const struct remote_head *head)
{
    MUST_HOLD(&p->lock);
    const struct mirrored_partition *role = &p->mirror->role;
    return head->objects > 0 ? head->last_epoch < role->cut_epoch : !role->cut_done;
}

static bool may_cut_tier(const struct partition *p)
{
    const struct mirrored_partition *role = &p->mirror->role;
    return role->mode == MIRROR_MODE_COPY && role->cut_kind == CUT_OF_TAIL && p->env != NULL &&
           p->env->store != NULL;
}

bool partition_mirror_awaits_tier_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct remote_head *head = partition_head_locked(p);
    return head != NULL && may_cut_tier(p) && head->end > p->mirror->role.cut_offset &&
           partition_mirror_head_precedes_cut_locked(p, head) &&
           (!plog_is_loaded(p->log) || partition_mirror__is_cut_due(p));
}

// The store wins over every replica, so it would bring back a tail that only the log has lost. Even a head
// without objects would raise the log start. The tier is therefore cut first, by its own task.
static int await_tier_locked(struct mirror_op *op, struct errmsg *why)
{
    MUST_HOLD(&op->p->lock);
    struct partition *p = op->p;
    const struct remote_head *head = partition_head_locked(p);
    log_offset fork = p->mirror->role.cut_offset, begin = fork;
    if (head == NULL || !partition_mirror_head_precedes_cut_locked(p, head))
        return 0;
    if (partition_fit_locked(p, head) == REMOTE_CUT_OFF) {
        partition_tier_review_locked(p, &op->wl);
        return err_set(why, ERR_AGAIN, "the log must restart at the new end of its tier");
    }
    if (!may_cut_tier(p) && head->end > fork)
        return err_set(why, ERR_STATE,
                       "records from offset %lld on, which the source lacks, were uploaded; save them, and "
                       "delete the topic here to copy it anew",
                       (long long)fork);
    int err = may_cut_tier(p) && head->objects > 0 ? plog_find_tail_start(p->log, fork, &begin, why) : 0;
    if (err != 0 || head->end <= begin)
        return err;
    struct tier_cut *cut = &p->tier->cut;
    time_ms asked = cut->epoch >= p->mirror->role.cut_epoch ? cut->asked : op->now;
    *cut = (struct tier_cut){.epoch = op->epoch, .fork = fork, .begin = begin, .asked = asked};
    return err_set(why, ERR_AGAIN,
                   "the records beyond the fork must leave the tier first; if this lasts, see 'kraft-admin "
                   "tier status'");
}

// Finds a compacted log whose emptying a crash has interrupted, by the cutoff files of its tail. Such a log
// can end at the cut and still lack what compaction removed for the sake of that tail.
static int find_half_emptied(struct partition *p, struct errmsg *why)
{
    const struct mirrored_partition *role = &p->mirror->role;
    if (role->mode != MIRROR_MODE_COPY || role->cut_epoch < 0 || role->cut_kind == CUT_OF_DRILL ||
        !p->rules->log->cleanup_compact || p->state.log_start == p->state.log_end ||
        partition_mirror__start_of_epoch(p, role->cut_epoch) < p->state.log_end)
        return ERR_NOTFOUND;
    int err = log_aside_find_tail(p->log, role->cut_offset);
    return err == 0 || err == ERR_NOTFOUND
               ? err
               : err_set(why, ERR_IO, "the local log's directory cannot be listed");
}

int partition_mirror__read_before_locked(struct partition *p, log_offset end, struct slice *batch,
                                         struct errmsg *why)
{
    MUST_HOLD(&p->lock);
    *batch = SLICE_NULL;
    struct plog_read_args args = {.offset = end - 1, .bound = p->state.log_end, .min_one = true};
    int err =
        partition_local_start_locked(p) < end ? plog_read_verified(p->log, &args, &p->lock, batch, why) : 0;
    if ((err == ERR_CORRUPT || err == ERR_IO) && p->log != NULL)
        partition_suspect_locked(p, end - 1, end);
    return err;
}

// Whether a repair is still possible, which includes a limited wait for an absent source.
bool partition_mirror__may_be_repaired_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return partition_expects_repair_locked(p) || p->damage.state == REPAIR_PARTIAL ||
           p->damage.state == REPAIR_AWAITS_SOURCE;
}

// Delays a cut behind damage until the repair. The cut would take the damaged range too, on all replicas.
static int await_repair_locked(struct mirror_op *op, const struct mirrored_partition *role,
                               struct errmsg *why)
{
    MUST_HOLD(&op->p->lock);
    struct partition *p = op->p;
    struct slice last;
    bool is_readable = partition_mirror__read_before_locked(p, role->cut_offset, &last, why) == 0;
    mem_free((void *)(uintptr_t)last.data);
    int err = partition_mirror__recheck(op, why);
    if (err != 0 || is_readable)
        return err;
    struct plog_damage d;
    bool is_known = partition_next_damage_locked(p, role->cut_offset - 1, &d) &&
                    (d.from < role->cut_offset || plog_may_be_compacted(p->log));
    if (is_known && !partition_mirror__may_be_repaired_locked(p))
        return 0;
    return err_set(why, ERR_AGAIN, "the records in front of the cut must be repaired first");
}

// Compaction may have removed records below the cut for the sake of those above it, so such a log is copied
// anew. During a drill there was none.
int partition_mirror__cut_locked(struct mirror_op *op, struct errmsg *why)
{
    MUST_HOLD(&op->p->lock);
    struct partition *p = op->p;
    int err = partition_mirror__is_cut_due(p) ? 0 : find_half_emptied(p, why);
    if (err != 0)
        return err == ERR_NOTFOUND ? 0 : err;
    const struct mirrored_partition role = p->mirror->role;
    log_offset old_end = partition_mirror__start_of_epoch(p, role.cut_epoch);
    err = await_tier_locked(op, why);
    if (err != 0)
        return err;
    bool whole = (p->rules->log->cleanup_compact && role.cut_kind != CUT_OF_DRILL) ||
                 role.cut_offset < p->state.log_start;
    err = whole ? 0 : await_repair_locked(op, &role, why);
    if (err != 0)
        return err;
    op->cut = (struct partition_cut){.cutoff = {.now = op->now,
                                                .offset = whole ? 0 : role.cut_offset,
                                                .restart = whole,
                                                .needs_room = role.cut_kind != CUT_OF_DRILL},
                                     .saves_cutoff = true,
                                     .recheck = partition_mirror__recheck,
                                     .data = op};
    name_cut(&role, &op->cut.cutoff);
    err = partition_cut_locked(p, &op->cut, &op->wl, why);
    if (err == 0 && p->env != NULL)
        log_warn(p->env->log, "mirror", cut_kinds[role.cut_kind].event,
                 "log=%s-%d fork=%lld old_end=%lld new_end=%lld", plog_topic(p->log), p->index,
                 (long long)role.cut_offset, (long long)old_end, (long long)p->state.log_end);
    return err == ERR_STATE ? ERR_AGAIN : err;
}

static int read_last_locked(struct partition *p, struct mirror_position *at, time_ms now, struct errmsg *why)
{
    MUST_HOLD(&p->lock);
    at->log_end = at->from = p->state.log_end;
    at->empty = p->state.log_start == at->log_end;
    at->fresh = at->unwritten = at->log_end == 0;
    at->cut = p->mirror->role.cut_offset;
    struct slice last;
    int err = partition_mirror__read_before_locked(p, at->log_end, &last, why);
    mirror_position_set_last(at, last.len > 0 ? last.data : NULL, now);
    mem_free((void *)(uintptr_t)last.data);
    return err == 0 ? 0 : err_set(why, ERR_IO, "the last local batch cannot be read");
}

// Without it, the copy would go on behind records that the source has lost and written anew.
int partition_mirror_read_remote_last(struct partition *p, struct mirror_position *at, time_ms now,
                                      struct errmsg *why)
{
    mutex_lock(&p->lock);
    const struct remote_head head = p->tier != NULL ? p->tier->head : (struct remote_head){0};
    mutex_unlock(&p->lock);
    if (head.objects == 0 || head.end != at->log_end)
        return 0;
    struct remote_manifest m;
    struct slice last = SLICE_NULL;
    int err = remote_manifest_load(p->env->store, &head, p->index, &m, NULL, why);
    if (err == 0 && m.segments_count > 0)
        err =
            remote_segment_last_batch(p->env->store, &m.segments[m.segments_count - 1], p->index, &last, why);
    mirror_position_set_last(at, last.len > 0 ? last.data : NULL, now);
    mem_free((void *)(uintptr_t)last.data);
    remote_manifest_fini(&m);
    if (err != 0)
        err_prefix(why, "the copy's last batch cannot be read from its tier");
    return err;
}

int partition_mirror_open(struct partition *p, leader_epoch epoch, struct mirror_position *at, time_ms now,
                          struct errmsg *why)
{
    struct mirror_op op = {.p = p, .epoch = epoch, .mode = MIRROR_MODE_COPY, .now = now};
    int err = partition_mirror__begin(&op, why);
    err = err ? err : partition_mirror__cut_locked(&op, why);
    return partition_mirror__end(&op, err ? err : read_last_locked(p, at, now, why));
}
