// SPDX-License-Identifier: Apache-2.0
// A leader's step, and the life of a proposal.
//
// A step ends at its first proposal. In order: turn the tier off, claim it, publish the head copy,
// delete what is due, cut for a failback, apply retention, upload.
#include "core/server/tier/tier_priv.h"

#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "core/metadata/release.h"
#include "core/recovery/generation.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/replica_manager/replica_manager.h"

#define DELAY_MS_MAX (10LL * 366 * 86400000) // any longer one means never
#define WARNINGS_PERIOD_US 60000000
#define WARNINGS_PER_PERIOD 10 // an outage fails every partition alike

mono_us tier_after(const struct tier *t, int64_t delay_ms)
{
    return tier_now(t) + (mono_us)(delay_ms < DELAY_MS_MAX ? delay_ms : DELAY_MS_MAX) * 1000;
}

// ---- errors ---------------------------------------------------------------------------------------------
static void log_about(struct tier_task *task, enum log_level level, const char *message, const char *reason)
{
    const struct image *image = broker_image(task->tier->broker);
    const struct image_topic *topic = image_topic(image, task->key.topic);
    char id[UUID_TEXT_BYTES];
    uuid_format(task->key.topic, id);
    struct slice name = topic ? topic_name(topic) : SLICE_LIT("-");
    log_write(task->tier->broker->log, level, "tier", message,
              "topic=" SLICE_FMT " topic_id=%s partition=%d%s%s", SLICE_ARG(name), id, task->key.index,
              reason ? " reason=" : "", reason ? reason : "");
    image_unref(image);
}

void tier__log(struct tier_step *step, enum log_level level, const char *message)
{
    log_about(step->task, level, message, NULL);
}

static void set_error(struct tier *t, struct tier_retry *retry, const char *error)
{
    char *copy = error ? mem_strdup(error) : NULL, *old = retry->error;
    mono_us now = tier_now(t);
    mutex_lock(&t->lock);
    retry->error = copy;
    retry->error_at = now;
    mutex_unlock(&t->lock);
    mem_free(old);
}

bool tier__may_warn(struct tier *t)
{
    return log_limit_allow(&t->warnings, tier_now(t), WARNINGS_PERIOD_US, WARNINGS_PER_PERIOD, NULL);
}

void tier__failed(struct tier_task *task, struct tier_retry *retry, const char *error)
{
    struct tier *t = task->tier;
    bool deleting = retry == &task->cleanup || task->key.deletion;
    int64_t pause = (int64_t)backoff_ms(t->backoff_ms, t->backoff_ms_max, ++retry->failures);
    retry->at =
        tier_after(t, pause - (int64_t)(node_random_u64(t->broker->node) % (uint64_t)(pause / 4 + 1)));
    atomic_fetch_add(deleting ? &t->delete_errors : &t->copy_errors, 1);
    set_error(t, retry, error);
    if (tier__may_warn(t))
        log_about(task, LOG_LEVEL_WARN,
                  deleting ? "unused remote objects cannot be deleted; trying again"
                           : "the remote tier cannot be updated; records stay on the local disk",
                  error);
}

void tier__succeeded(struct tier_task *task, struct tier_retry *retry)
{
    if (retry->error)
        set_error(task->tier, retry, NULL);
    retry->failures = 0;
    retry->at = 0;
}

// ---- proposals ------------------------------------------------------------------------------------------
void tier__forget_head(struct tier_task *task)
{
    task->head = (struct remote_head){0};
    task->claim = TIER_UNCLAIMED;
    task->oldest.objects = 0;
    task->hold_lasts_at = 0;
    tier__set_loss(task, (struct tier_loss){0});
    tier_objects_clear(&task->garbage);
}

struct remote_id tier__next_id(const struct tier_step *step)
{
    return (struct remote_id){step->task->head.id.sequence + 1, node_random_u64(step->tier->broker->node)};
}

struct remote_head tier__next_head(const struct tier_step *step)
{
    struct remote_head next = step->task->head;
    next.id = tier__next_id(step);
    next.generation = generation_of(step->image);
    return next;
}

void tier__propose(struct tier_step *step, const struct remote_head *head)
{
    struct tier_proposal *proposal = &step->task->proposal;
    step->task->state = TIER_COMMITTING;
    proposal->epoch = step->view.epoch;
    proposal->head = *head;
    step->task->work.at = 0;
}

void tier__drop(struct tier_step *step, const struct remote_ref *ref, enum remote_kind kind)
{
    if (remote_place_equal(&ref->place, &step->place))
        tier_objects_add(&step->task->proposal.dropped, ref->id, kind, 0);
}

static int put_list(struct tier_step *step, const struct remote_manifest *m, enum remote_kind kind,
                    struct remote_ref *out)
{
    char key[REMOTE_KEY_BYTES];
    struct strbuf bytes;
    strbuf_init(&bytes);
    *out = (struct remote_ref){step->place, tier__next_id(step)};
    remote_manifest_encode(m, kind, out->id, &bytes);
    tier_objects_add(&step->task->proposal.fresh, out->id, kind, 0);
    int rc = store_put_bytes(step->store, remote_key(out, step->task->key.index, kind, key),
                             strbuf_slice(&bytes), &step->call, &step->msg);
    strbuf_fini(&bytes);
    return rc;
}

static int spill_page(struct tier_step *step, struct remote_manifest *m)
{
    if (m->pages_count == REMOTE_PAGES_MAX)
        return err_set(&step->msg, ERR_TOO_LARGE,
                       "the partition has too many remote segments: lower its retention");
    struct remote_manifest page = {.segments = m->segments, .segments_count = REMOTE_PAGE_ENTRIES};
    struct remote_entry summary = remote_manifest_summary(&page);
    int rc = put_list(step, &page, REMOTE_PAGE, &summary.ref);
    m->pages = mem_realloc(m->pages, (m->pages_count + 1) * sizeof *m->pages);
    m->pages[m->pages_count++] = summary;
    m->segments_count -= REMOTE_PAGE_ENTRIES;
    memmove(m->segments, m->segments + REMOTE_PAGE_ENTRIES, m->segments_count * sizeof *m->segments);
    return rc;
}

int tier__propose_manifest(struct tier_step *step, struct remote_head *head, struct remote_manifest *m)
{
    struct remote_entry sum = remote_manifest_summary(m);
    if (head->objects > 0)
        tier__drop(step, &head->manifest, REMOTE_MANIFEST);
    head->bytes = sum.bytes;
    head->objects = sum.objects;
    head->manifest = (struct remote_ref){0};
    int rc = 0;
    if (sum.objects == 0) {
        head->end = head->start;
        head->last_epoch = -1;
    } else {
        head->end = sum.end;
        while (rc == 0 && m->segments_count > REMOTE_PAGE_ENTRIES)
            rc = spill_page(step, m);
        rc = rc ? rc : put_list(step, m, REMOTE_MANIFEST, &head->manifest);
    }
    // Last, so that another history has the least time to take the new objects for its own orphans.
    rc = rc ? rc : tier__check_branch(step, NULL);
    if (rc == 0)
        tier__propose(step, head);
    return rc;
}

void tier__committed(struct tier_task *task)
{
    struct tier *t = task->tier;
    struct tier_proposal *proposal = &task->proposal;
    tier__succeeded(task, &task->work);
    if (task->key.deletion) { // the image without the deleted head wakes it
        task->wake_at = tier_after(t, t->interval_ms);
        task->work.at = tier_after(t, TIER_TICK_MS);
        return;
    }
    mono_us due = tier_after(t, task->delete_delay_ms);
    bool same_branch = proposal->head.branch == task->head.branch;
    if (!same_branch) {
        tier__set_loss(task, (struct tier_loss){0});
        tier_objects_clear(&task->garbage);
    } else if (task->garbage.count < 2 * TIER_GARBAGE_MAX) { // else a sweep finds them
        tier_objects_add(&task->garbage, task->head.id, REMOTE_HEAD_COPY, due);
        for (uint32_t i = 0; i < proposal->dropped.count; i++)
            tier_objects_add(&task->garbage, proposal->dropped.list[i].id, proposal->dropped.list[i].kind,
                             due);
    }
    if (task->claim == TIER_UNCLAIMED || !same_branch) {
        task->claim_sequence = proposal->head.id.sequence;
        task->topic_hash = 0;
        tier__sweep_soon(task);
    }
    if (proposal->copied_segments == 0)
        task->oldest.objects = 0;
    atomic_fetch_add(&t->copied_bytes, (uint64_t)proposal->copied_bytes);
    atomic_fetch_add(&t->copied_segments, (uint64_t)proposal->copied_segments);
    tier_objects_clear(&proposal->fresh);
    task->head = proposal->head;
    bool checked = same_branch && (task->claim == TIER_COMMITTED || task->claim == TIER_PUBLISHED);
    task->claim = checked ? TIER_COMMITTED : TIER_CLAIMED;
    task->wake_at = 0;
}

// ---- the step -------------------------------------------------------------------------------------------
struct tier_view tier__view_locked(const struct tier *t, struct partition *p, log_offset remote_end)
{
    MUST_HOLD(&p->lock);
    struct tier_view v = {.backlog = {.first_end = -1, .due_since = PLOG_NOT_DUE, .active_since = -1}};
    // A resync needs the tier's step to take over the head.
    restriction_set set = partition_restrictions_locked(p);
    v.tier_resyncing = restriction_holds(set, RESTRICTION_TIER_RESYNC);
    set &= ~restriction_if(RESTRICTION_TIER_RESYNC, true);
    v.leads = restriction_against(set, WORK_LEAD) == NULL &&
              partition_start_to_reclaim_locked(p) < 0; // its local start is about to fall
    if (!v.leads)
        return v;
    const struct log_config *log = p->rules->log;
    v.epoch = p->state.epoch;
    bool unsettled = restriction_against(set, WORK_CLEAN) != NULL;
    v.config = p->rules->tier;
    v.config.frozen = v.config.frozen || (v.config.enabled && unsettled);
    v.retention_ms = log->cleanup_delete && !unsettled ? log->retention_ms : -1;
    v.retention_is_default = log->retention_is_default;
    v.retention_bytes = log->cleanup_delete && !unsettled ? log->retention_bytes : -1;
    v.delete_delay_ms = log->file_delete_delay_ms;
    v.compacted = log->cleanup_compact;
    v.log_start = p->state.log_start;
    v.local_start = partition_local_start_locked(p);
    v.log_end = p->state.log_end;
    v.kept_from = v.tier_resyncing ? remote_end : v.local_start;
    v.upload_from = remote_end > v.local_start ? remote_end : v.local_start;
    if (p->tier != NULL)
        v.cut = p->tier->cut;
    v.cuts = v.cut.epoch > 0 && v.cut.epoch == v.epoch && restriction_holds(set, RESTRICTION_CUT_DUE) &&
             !v.tier_resyncing && remote_end > v.cut.begin;
    if (v.tier_resyncing || !v.config.enabled || v.config.frozen || !plog_is_loaded(p->log))
        return v;
    time_ms now = node_wall(t->broker->node);
    struct plog_copy_lag lag = {v.config.copy_lag_ms, v.config.copy_lag_bytes};
    v.backlog = plog_backlog_of(p->log, v.upload_from, lag, now);
    bool awaits_epochs =
        p->tier && partition_lacks_epochs_locked(p) && !p->tier->sought_epochs; // a footer needs them
    v.uploadable = v.backlog.due_since != PLOG_NOT_DUE && !awaits_epochs &&
                   v.backlog.first_end <= plog_last_stable(p->log, p->state.high_watermark);
    int64_t age = now - v.backlog.active_since;
    v.roll_due = t->upload_interval_ms >= 0 && v.backlog.active_since >= 0 && v.backlog.segments == 0 &&
                 age >= t->upload_interval_ms && (lag.bytes == 0 || (lag.ms >= 0 && age >= lag.ms));
    return v;
}

static void look(struct tier_step *step)
{
    mutex_lock(&step->p->lock);
    step->view = tier__view_locked(step->tier, step->p, step->task->head.end);
    mutex_unlock(&step->p->lock);
}

static bool is_awaited_by_mirror(struct partition *p)
{
    mutex_lock(&p->lock);
    bool is_awaited = p->mirror != NULL && p->log != NULL && partition_mirror_awaits_tier_locked(p);
    mutex_unlock(&p->lock);
    return is_awaited;
}

// The image may lag behind this task's own commits.
static int follow_head(struct tier_step *step)
{
    struct tier_task *task = step->task;
    struct remote_head head;
    if (tier_head_of(step->image, task->key.topic, task->key.index, &head) == ERR_UNSUPPORTED)
        return err_set(&step->msg, ERR_UNSUPPORTED,
                       "a later release has written the partition's head: upgrade");
    if (task->claim == TIER_UNCLAIMED || head.id.sequence > task->head.id.sequence ||
        task->head.generation < generation_of(step->image)) {
        tier__forget_head(task);
        task->head = head;
    }
    step->has_claim = head.id.sequence >= task->claim_sequence;
    step->place.branch = task->proposal.branch = task->head.branch;
    return 0;
}

void tier__propose_off(struct tier_step *step)
{
    struct remote_head next = tier__next_head(step);
    log_offset start = step->view.kept_from > next.start ? step->view.kept_from : next.start;
    tier__propose(
        step,
        &(struct remote_head){
            .id = next.id, .generation = next.generation, .last_epoch = -1, .start = start, .end = start});
}

// Whether a partition that is not tiered may have been, in metadata that a recovery or a restore has lost. A
// log that has all its oldest records may still lack uploaded ones, if its broker was away when tiering
// began. Looking costs a request for each partition, so such a log does that only while the cleanup is
// paused.
static bool may_have_lost_head(const struct tier_step *step)
{
    leader_epoch generation = generation_of(step->image);
    const struct remote_head *head = &step->task->head;
    return generation > head->generation && !step->view.config.delete_on_disable && !step->view.compacted &&
           (step->view.local_start > 0 || (head->id.sequence == 0 && tier__is_cleanup_paused(step)));
}

// Deletes the objects that are due. A failure has its own retries, and does not end the step.
static int clean(struct tier_step *step)
{
    struct tier_task *task = step->task;
    int rc = 0;
    if (tier_now(step->tier) >= task->cleanup.at) {
        rc = tier__clean(step);
        if (rc == 0)
            tier__succeeded(task, &task->cleanup);
        else if (rc != ERR_CANCELED && task->state != TIER_COMMITTING)
            tier__failed(task, &task->cleanup, step->msg.text);
    }
    mono_us next = task->garbage.count > 0 ? task->garbage.list[0].due : task->sweep_at;
    next = next > task->held_until ? next : task->held_until;
    next = next < task->sweep_at ? next : task->sweep_at;
    next = next > task->cleanup.at ? next : task->cleanup.at;
    task->wake_at = next < task->wake_at ? next : task->wake_at;
    return rc == ERR_CANCELED ? rc : 0;
}

static int serve(struct tier_step *step)
{
    struct tier_task *task = step->task;
    if (task->claim == TIER_UNCLAIMED || remote_head_is_off(&task->head))
        return tier__claim(step);
    int rc = tier__publish(step);
    if (rc || !step->has_claim) // a claim may adopt a head that moves the log's start or end
        return rc;
    if (step->view.tier_resyncing) { // which needs the manifest, and another history may have deleted that
        struct remote_manifest m;
        task->wake_at = tier_after(step->tier, TIER_TICK_MS);
        rc = tier__load_manifest(step, &m);
        remote_manifest_fini(&m);
        return rc;
    }
    rc = clean(step);
    if (rc == 0 && task->state != TIER_COMMITTING)
        rc = tier__cut(step);
    if (rc == 0 && task->state != TIER_COMMITTING)
        rc = tier__expire(step);
    if (rc == 0 && task->state != TIER_COMMITTING)
        rc = tier__upload(step);
    return rc;
}

static int lead(struct tier_step *step)
{
    struct tier_task *task = step->task;
    int rc = follow_head(step);
    if (rc)
        return rc;
    look(step);
    if (!step->view.leads) { // its log is damaged or offline
        task->wake_at = tier_after(step->tier, TIER_TICK_MS);
        return 0;
    }
    task->delete_delay_ms = step->view.delete_delay_ms;
    bool is_off = remote_head_is_off(&task->head);
    if (is_off && !step->view.config.enabled && !may_have_lost_head(step)) {
        if (is_awaited_by_mirror(step->p)) // its start lies beyond the fork
            return tier__cut(step);
        task->state = TIER_FINISHED;
        return 0;
    }
    if (cluster_require_kraft(step->image, "use Kraft's tiered storage", &step->msg) != 0)
        return ERR_UNSUPPORTED;
    if (!is_off && step->view.config.delete_on_disable) {
        tier__log(step, LOG_LEVEL_INFO, "tiering was turned off; deleting the remote records");
        tier__propose_off(step);
        return 0;
    }
    if (step->view.config.enabled || !is_off) {
        int16_t error = partition_load(step->p);
        if (error != KE_NONE)
            return err_set(&step->msg, ERR_IO, "the log cannot be loaded: %s", kafka_error_name(error));
        look(step);
    }
    return step->view.leads ? serve(step) : 0;
}

// A broker that has led the partition through the recovery is hardly stale, so an outage of the store does
// not stop it. Any other leader goes on waiting (partition_awaits_claim_locked).
static void end_wait_for_claim(struct tier_step *step)
{
    struct partition *p = step->p;
    if (p == NULL || step->task->claim_sequence == 0)
        return;
    mutex_lock(&p->lock);
    if (p->tier != NULL)
        p->tier->failed_generation = generation_of(step->image);
    mutex_unlock(&p->lock);
}

static bool leads_in_image(const struct tier_step *step)
{
    const struct image_partition *p =
        image_partition(step->image, step->task->key.topic, step->task->key.index);
    return p && p->leader == step->tier->broker->settings.id;
}

static int run(struct tier_step *step)
{
    struct tier_task *task = step->task;
    if (task->key.deletion)
        return tier__delete(step);
    if (leads_in_image(step))
        step->p = replica_manager_find(step->tier->broker->replicas, &task->key.topic, task->key.index);
    return step->p ? lead(step) : 0;
}

void tier__step(struct tier_task *task)
{
    MUST(task->state != TIER_COMMITTING);
    struct tier *t = task->tier;
    struct tier_step step = {.task = task,
                             .tier = t,
                             .store = t->broker->store,
                             .call = {.canceled = &task->canceled},
                             .image = broker_image(t->broker),
                             .place = {.topic = task->key.topic}};
    memcpy(step.place.cluster, t->cluster, sizeof t->cluster);
    task->state = task->key.deletion || leads_in_image(&step) ? TIER_WORKING : TIER_FINISHED;
    task->wake_at = tier_after(t, t->interval_ms);
    if (task->state == TIER_FINISHED) {
        tier__discard_fresh(&step);
        tier__forget_head(task);
        tier__succeeded(task, &task->work);
        tier__succeeded(task, &task->cleanup);
    } else if (tier_now(t) >= task->work.at) {
        tier__discard_fresh(&step);
        tier_objects_clear(&task->proposal.dropped);
        task->proposal.copied_bytes = task->proposal.copied_segments = 0;
        int rc = run(&step);
        if (rc == ERR_CANCELED) {
            task->work.at = tier_after(t, t->backoff_ms);
        } else if (rc && task->state != TIER_COMMITTING) {
            tier__failed(task, &task->work, step.msg.text);
            tier__sweep_soon(task); // a put that failed may still land
            end_wait_for_claim(&step);
        } else if (task->state != TIER_COMMITTING) {
            tier__succeeded(task, &task->work);
        }
    } else {
        task->wake_at = 0;
    }
    if (task->wake_at < task->work.at || task->work.failures > 0)
        task->wake_at = task->work.at;
    partition_unref(step.p);
    image_unref(step.image);
}
