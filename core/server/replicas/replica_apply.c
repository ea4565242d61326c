// SPDX-License-Identifier: Apache-2.0
// What a new image means for this broker's partitions: deletions, then leaders, then followers, then
// configuration.
#include <stdio.h>
#include "core/base/assert.h"
#include "core/base/broker_list.h"
#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/metadata/cluster_defaults.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/mirror/producer_range.h"
#include "core/metadata/tier_heads.h"
#include "core/metadata/topic_name.h"
#include "core/recovery/generation.h"
#include "core/server/replicas/partition_cache.h"
#include "core/server/partition/partition_give_up.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/partition/partition_usage.h"
#include "core/server/replicas/replica_aside.h"
#include "core/server/replicas/replica_applying.h"
#include "core/server/replicas/replica_internal.h"
#include "core/server/replicas/undo/replica_kept.h"
#include "core/server/replicas/undo/replica_removed.h"
#include "core/server/replicas/topic_needs.h"
#include "storage/aside/log_aside.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/dir/log_synced.h"

#define NEEDS_NAMED_MAX 10 // warnings for one image

void replica_manager_observe(struct replica_manager *m, struct replica_observer *o)
{
    o->next = m->observers;
    m->observers = o;
}

void replica_notify(struct replica_manager *m, const struct role_change *change)
{
    for (struct replica_observer *o = m->observers; o != NULL; o = o->next) {
        if (o->role_changed != NULL) {
            o->role_changed(o, change);
        }
    }
}

static void notify_role(struct replica_manager *m, struct partition *p, const struct delta_partition *d,
                        enum replica_role role)
{
    struct role_change change = {.partition = p,
                                 .topic = topic_name(d->topic),
                                 .role = role,
                                 .leader = role == REPLICA_NONE ? -1 : d->after->leader,
                                 .epoch = role == REPLICA_NONE ? d->before->epoch : d->after->epoch};
    replica_notify(m, &change);
}

static void remove_from_table(struct replica_manager *m, struct partition *p)
{
    mutex_lock(&m->lock);
    struct topic_replicas *t = hmap_get_uuid(&m->topics, p->topic_id);
    t->slots[p->index] = NULL;
    if (--t->used == 0) {
        (void)hmap_remove_uuid(&m->topics, p->topic_id);
        mem_free(t->slots);
        mem_free(t);
    }
    mutex_unlock(&m->lock);
    partition_cache_note_removal(m, p);
    partition_unref(p);
}

// Marks a replica as deleted. Checkpoints know a log only by its name, so its high watermark is cleared on
// disk before the log goes. Otherwise a later topic of that name would look lost after a crash.
static void mark_deleted(struct applying *a, const struct delta_partition *d)
{
    struct uuid id = topic_id(d->topic);
    struct partition *p = replica_manager_find(a->m, &id, d->index);
    if (p == NULL) {
        return;
    }
    step_begin(a, p->dir);
    mutex_lock(&p->lock);
    p->deleted = true;
    p->moved = d->after != NULL;
    partition_report_deleted_locked(p);
    if (p->log != NULL && plog_high_watermark(p->log) > 0) {
        plog_set_high_watermark(p->log, 0);
        a->cleared = true;
    }
    mutex_unlock(&p->lock);
    (void)step_end(a);
    partition_unref(p);
}

// Stores the cleared high watermarks. A failure does not stop the deletion, which may free a full disk.
static void checkpoint_watermarks(struct applying *a)
{
    for (unsigned i = 0; i < a->m->dirs_count && a->cleared && !a->abandoned; i++) {
        if (replica_manager_dir_is_online(a->m, i)) {
            step_begin(a, a->m->dirs[i].dir);
            (void)log_dir_checkpoint_hw(a->m->dirs[i].dir, NULL);
            (void)step_end(a);
        }
    }
}

// Deletes a replica's log, or keeps it for an undo. With `keep`, which is the line to log, the log is only
// set aside.
static void delete_log(struct applying *a, struct partition *p, const struct delta_partition *d,
                       const char *keep)
{
    struct replica_manager *m = a->m;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    m->env->keep_removed(p, p->state.log_start);
    if (d->after == NULL && p->state.role == REPLICA_LEADER) {
        replica_removed_end_ranges_locked(p, p->state.log_start);
    }
    struct partition_log *log = p->log;
    p->log = NULL;
    int64_t delay_ms = p->rules->log->file_delete_delay_ms;
    partition_end_waits_locked(p, partition_check_locked(p, -1, WORK_USE), &a->wl);
    bool may_be_kept = log != NULL && d->after == NULL && keep == NULL && partition_is_settled(p);
    log_offset watermark = p->state.high_watermark, lost_end = p->loss.unrefilled ? p->loss.former_end : 0;
    lost_end = p->lost_end > lost_end ? p->lost_end : lost_end;
    mutex_unlock(&p->lock);
    if (log != NULL) {
        (void)atomic_fetch_sub(&replica_dir_of(m->env, plog_dir(log))->partitions, 1);
    }
    if (log != NULL && !(may_be_kept && replica_keep_log(a, p->topic_id, log, watermark, lost_end))) {
        char hex[33], topic[250];
        replica_random_hex(m, hex);
        if (d->after != NULL && p->mirror != NULL && log_aside_has_tail(log)) {
            keep = "log has moved away but has the tail of a failback, kept aside as stray";
            memcpy(hex, STRAY_KEPT_PREFIX, sizeof STRAY_KEPT_PREFIX - 1);
        }
        (void)snprintf(topic, sizeof topic, SLICE_FMT, SLICE_ARG(topic_name(d->topic)));
        struct log_dir *dir = plog_dir(log);
        int64_t bytes = (int64_t)plog_size(log);
        struct errmsg why = {""};
        if ((keep ? plog_set_stray(log, hex, &why) : plog_delete_unsynced(log, hex, &why)) != 0) {
            log_error(m->env->log, "log", "log could not be deleted", "reason=%s", why.text);
        }
        if (keep) {
            log_warn(m->env->log, "log", keep, "log=%s-%d dir=%s", topic, d->index, log_dir_path(dir));
            replica_aside_changed(m);
        } else {
            replica_doom_directory(m, dir, topic, d->index, hex, delay_ms, bytes);
        }
    }
    mutex_unlock(&p->io_lock);
}

// What a recovery of the quorum has dropped, nobody has asked to delete. A replica that was replaced while
// this broker was cut off may still be needed; if it is not, the autopilot deletes it later.
static const char *why_keep(const struct applying *a, const struct delta_partition *d)
{
    if (generation_of(a->delta->from) != generation_of(a->image)) {
        return "log is not in the recovered metadata, kept aside as stray";
    }
    if (d->after == NULL || autopilot_mode(a->image) == AUTOPILOT_ADVISE) {
        return NULL;
    }
    // A fenced broker may be reading old metadata, which does not tell how the partition is now.
    const struct image_broker *self = image_broker(a->image, a->m->env->settings->id);
    bool away = self != NULL && self->fenced && !broker_list_has(PARTITION_LIST(d->before, adding), self->id);
    bool unseen =
        broker_list_missing(PARTITION_LIST(d->after, replicas), PARTITION_LIST(d->before, replicas)) > 0;
    bool at_risk = d->after->isr_count < d->after->replicas_count - d->after->adding_count ||
                   d->after->unclean_epoch > d->before->epoch;
    return away || (unseen && at_risk) ? "log was replaced while this broker was down, kept aside as stray"
                                       : NULL;
}

static void remove_replica(struct applying *a, const struct delta_partition *d, const char *keep)
{
    struct uuid id = topic_id(d->topic);
    struct partition *p = replica_manager_find(a->m, &id, d->index);
    if (p == NULL) {
        return;
    }
    a->removed = true;
    step_begin(a, p->dir);
    delete_log(a, p, d, keep);
    if (step_end(a)) {
        remove_from_table(a->m, p);
        notify_role(a->m, p, d, REPLICA_NONE);
    }
    partition_unref(p);
}

static void remove_partition(struct applying *a, const struct delta_partition *d)
{
    remove_replica(a, d, why_keep(a, d));
}

// The autopilot renews a replica of a failed directory by assigning it to a working one. The replica leaves
// the table here, and is then created like any new one.
static void abandon_failed(struct applying *a, const struct delta_partition *d)
{
    struct replica_manager *m = a->m;
    broker_id self = m->env->settings->id;
    struct uuid id = topic_id(d->topic), wanted = partition_directory_of(d->after, self);
    if (d->before == NULL || uuid_is_reserved(wanted) || partition_in_isr(d->after, self) ||
        uuid_equal(wanted, partition_directory_of(d->before, self))) {
        return;
    }
    unsigned dir = replica_find_dir(m, wanted);
    struct partition *p = replica_manager_find(m, &id, d->index);
    struct log_dir *old = p != NULL ? p->dir : NULL;
    if (p != NULL && (old == NULL || log_dir_is_offline(old)) && dir < m->dirs_count &&
        replica_manager_dir_is_online(m, dir)) {
        mark_deleted(a, d);
        remove_replica(a, d, "log is in a failed directory, and is made anew in another");
    }
    partition_unref(p);
}

static void sync_removals(struct applying *a)
{
    for (unsigned i = 0; i < a->m->dirs_count && a->removed && !a->abandoned; i++) {
        if (replica_manager_dir_is_online(a->m, i)) {
            step_begin(a, a->m->dirs[i].dir);
            (void)log_dir_sync_retired(a->m->dirs[i].dir, NULL); // a failure takes the directory offline
            (void)step_end(a);
        }
    }
}

// Without its recovery point, a crash would cost a pass over the whole log.
static void checkpoint_taken_logs(struct applying *a)
{
    for (unsigned i = 0; i < a->m->dirs_count && a->took_logs && !a->abandoned; i++) {
        if (replica_manager_dir_is_online(a->m, i)) {
            step_begin(a, a->m->dirs[i].dir);
            (void)log_dir_checkpoint(a->m->dirs[i].dir, NULL);
            (void)step_end(a);
        }
    }
}

static void warn_of_unmet_need(struct applying *a, const struct image_topic *topic)
{
    const char *need = a->needs_named < NEEDS_NAMED_MAX ? topic_unmet_need(a->m->env, a->image, topic) : NULL;
    if (need == NULL) {
        return;
    }
    a->needs_named++;
    log_warn(a->m->env->log, "log", "a topic needs something that this broker cannot do",
             "topic=" SLICE_FMT " reason=%s", SLICE_ARG(topic_name(topic)), need);
}

static struct topic_rules *rules_for(struct applying *a, const struct image_topic *topic)
{
    if (a->topic != topic) {
        topic_rules_unref(a->rules);
        a->topic = topic;
        a->rules = topic_rules_make(a->image, a->m->env->settings, topic_name(topic));
        warn_of_unmet_need(a, topic);
        if (a->rules->log->flush_ms != INT64_MAX) {
            atomic_store(&a->m->timed_flush, true);
        }
    }
    return a->rules;
}

// Tells a leader the eligibility and broker epochs of its followers.
static void set_brokers(void *data, struct partition *p)
{
    struct applying *a = data;
    if (a->abandoned) {
        return;
    }
    step_begin(a, p->dir);
    partition_set_brokers(p, a->image, node_wall(a->m->env->node), &a->wl);
    (void)step_end(a);
}

// Reports the directory of a replica that was removed and added again between two images. That replica keeps
// its log, but the controller forgets where it is.
static void report_if_unassigned(struct broker_env *env, struct partition *p, const struct delta_partition *d)
{
    struct log_dir *dir = p->dir;
    if (dir != NULL && env->ops != NULL && env->ops->assign_replica_dir != NULL &&
        uuid_equal(partition_directory_of(d->after, env->settings->id), UUID_DIR_UNASSIGNED)) {
        struct uuid id = log_dir_id(dir);
        env->ops->assign_replica_dir(env->broker, &p->topic_id, p->index, &id);
    }
}

// Raises min.insync.replicas before the assignment of the same image changes. Otherwise the leader could
// commit records that an eligible leader replica lacks.
static void raise_min_isr(struct applying *a, const struct delta_partition *d)
{
    struct uuid id = topic_id(d->topic);
    struct partition *p = replica_manager_find(a->m, &id, d->index);
    if (p != NULL && rules_for(a, d->topic)->min_isr > p->rules->min_isr) { // only this thread sets the rules
        step_begin(a, p->dir);
        partition_set_rules(p, a->rules, node_wall(a->m->env->node), &a->wl);
        (void)step_end(a);
    }
    partition_unref(p);
}

static bool is_copying(const struct image_partition *p, broker_id self)
{
    return broker_list_has(PARTITION_LIST(p, adding), self) && !broker_list_has(PARTITION_LIST(p, isr), self);
}

static leader_epoch whole_since(const struct image_partition *p)
{
    return p->unclean_epoch > p->vouched_after ? p->unclean_epoch : p->vouched_after;
}

static void follow(struct applying *a, const struct delta_partition *d)
{
    struct replica_manager *m = a->m;
    struct uuid id = topic_id(d->topic);
    struct partition *p = replica_manager_find(m, &id, d->index);
    if (p != NULL) {
        report_if_unassigned(m->env, p, d);
    }
    bool is_new = p == NULL;
    p = is_new ? replica_create(a, d, rules_for(a, d->topic)) : p;
    if (p == NULL) {
        return;
    }
    if (d->after->adding_count > 0) {
        partition_usage_note_move(p);
    }
    struct partition_assignment to = {.leader = d->after->leader,
                                      .epoch = d->after->epoch,
                                      .partition_epoch = d->after->partition_epoch,
                                      .recovering = d->after->recovery == RECOVERY_RECOVERING,
                                      .elr = partition_elr(d->after),
                                      .elr_count = d->after->elr_count,
                                      .whole_since = whole_since(d->after),
                                      .copying = is_copying(d->after, m->env->settings->id),
                                      .replicas = partition_replicas(d->after),
                                      .replicas_count = d->after->replicas_count,
                                      .uncounted = min_isr_uncounted_of(a->image, d->after),
                                      .isr = partition_isr(d->after),
                                      .isr_count = d->after->isr_count};
    step_begin(a, p->dir);
    enum partition_change change = partition_apply(p, &to, node_wall(m->env->node), &a->wl);
    if (is_new) {
        partition_set_given_up(p, a->image);
    }
    if (step_end(a) && to.leader == m->env->settings->id && (to.replicas_count > 1 || to.recovering)) {
        set_brokers(a, p);
    }
    if (!a->abandoned && (change == PARTITION_CHANGE_LEADER || change == PARTITION_CHANGE_FOLLOWER)) {
        notify_role(m, p, d, change == PARTITION_CHANGE_LEADER ? REPLICA_LEADER : REPLICA_FOLLOWER);
    }
    partition_unref(p);
}

// Creates the replica anew, unless it has gone or got a log meanwhile.
static void retake_log(struct applying *a, const struct untaken_log *u)
{
    const struct image_partition *assigned = image_partition(a->image, u->topic_id, u->index);
    if (assigned == NULL || !partition_has_replica(assigned, a->m->env->settings->id)) {
        return;
    }
    struct partition *p = replica_manager_find(a->m, &u->topic_id, u->index);
    bool has_log = p != NULL && p->dir != NULL;
    partition_unref(p);
    if (has_log) {
        return;
    }
    struct delta_partition d = {image_topic(a->image, u->topic_id), u->index, assigned, assigned};
    mark_deleted(a, &d);
    remove_replica(a, &d, NULL);
    if (!a->abandoned) {
        follow(a, &d);
    }
}

// One that fails again joins the end of the list.
static void retake_logs(struct applying *a)
{
    struct replica_manager *m = a->m;
    if (a->abandoned || !m->seen_image || list_is_empty(&m->untaken) ||
        node_clock(m->env->node) < atomic_load(&m->retake_at)) {
        return;
    }
    const struct list_node *last = list_last(&m->untaken);
    for (bool was_last = false; !was_last;) {
        struct untaken_log *u = LIST_ENTRY(list_first(&m->untaken), struct untaken_log, link);
        was_last = &u->link == last;
        retake_log(a, u);
        if (a->abandoned) {
            return;
        }
        (void)list_pop(&m->untaken);
        mem_free(u);
    }
    if (list_is_empty(&m->untaken)) {
        atomic_store(&m->retake_at, 0);
    }
}

bool replica_manager_has_untaken(const struct replica_manager *m)
{
    return atomic_load(&m->retake_at) != 0;
}

static void set_topic_rules(struct applying *a, const struct image_topic *topic)
{
    struct uuid id = topic_id(topic);
    for (int32_t i = 0; i < topic_partition_count(topic) && !a->abandoned; i++) {
        struct partition *p = replica_manager_find(a->m, &id, i);
        if (p != NULL) {
            step_begin(a, p->dir);
            partition_set_rules(p, rules_for(a, topic), node_wall(a->m->env->node), &a->wl);
            (void)step_end(a);
            partition_unref(p);
        }
    }
}

static bool changes_own_sync(const struct applying *a, const struct delta_config *c)
{
    return c->type == CONFIG_RESOURCE_TOPIC &&
           topic_has_own_sync(a->image, c->name) !=
               (a->delta->from != NULL && topic_has_own_sync(a->delta->from, c->name));
}

static bool changes_stored_defaults(const struct applying *a)
{
    const struct image *from = a->delta->from;
    const struct image_broker *before = from ? image_broker(from, a->m->env->settings->id) : NULL;
    const struct image_broker *after = image_broker(a->image, a->m->env->settings->id);
    if (from == NULL || after == NULL || (a->delta->configs_count == 0 && before == after)) {
        return false;
    }
    bool changes = before == NULL || cluster_defaults_bind(before) != cluster_defaults_bind(after);
    for (const struct topic_default *d = topic_defaults; !changes && d < topic_defaults + TOPIC_DEFAULTS;
         d++) {
        changes = !default_line_equal(broker_applied_default(from, before, d),
                                      broker_applied_default(a->image, after, d));
    }
    return changes;
}

static void apply_configs(struct applying *a)
{
    bool all = changes_stored_defaults(a), syncs_changed = false;
    for (int64_t i = 0; i < a->delta->configs_count; i++) {
        const struct delta_config *c = &a->delta->configs[i];
        struct private_section s;
        bool of_mirror = mirror_section_parse(c->type, c->name, &s);
        syncs_changed |= changes_own_sync(a, c);
        if (c->type == CONFIG_RESOURCE_BROKER || (of_mirror && s.kind != PRIVATE_MIRRORED)) {
            all = true; // the default of every topic may have changed
        } else if (of_mirror && s.index < 0 && image_topic(a->image, s.topic) != NULL) {
            set_topic_rules(a, image_topic(a->image, s.topic));
        } else if (c->type == CONFIG_RESOURCE_TOPIC && !all) {
            const struct image_topic *t = image_topic_named(a->image, c->name);
            if (t != NULL) {
                set_topic_rules(a, t);
            }
        }
    }
    const struct image_topic *transactions = image_topic_named(a->image, SLICE_LIT(TOPIC_TRANSACTION_STATE));
    if (all) {
        for (const struct image_topic *t = image_topic_next(a->image, NULL); t != NULL;
             t = image_topic_next(a->image, t)) {
            set_topic_rules(a, t);
        }
    } else if (syncs_changed && transactions != NULL) {
        set_topic_rules(a, transactions);
    }
}

static void set_head(struct applying *a, struct partition *p)
{
    struct remote_head head;
    if (tier_head_of(a->image, p->topic_id, p->index, &head) == 0) {
        partition_set_head(p, &head, &a->wl);
    }
}

static void set_mirror(struct applying *a, struct partition *p)
{
    replica_set_mirror(a->image, p);
}

static void set_given_up(struct applying *a, struct partition *p)
{
    partition_set_given_up(p, a->image);
}

static void set_restores(struct applying *a, struct partition *p)
{
    partition_set_restores(p, a->image);
}

// Calls `set` for each replica whose section of this kind has changed, or whose topic's section has.
static void apply_private(struct applying *a, enum private_kind kind,
                          void (*set)(struct applying *a, struct partition *p))
{
    for (int64_t i = 0; i < a->delta->configs_count; i++) {
        const struct delta_config *c = &a->delta->configs[i];
        struct private_section s;
        const struct image_topic *t =
            private_section_parse(kind, c->type, c->name, &s) ? image_topic(a->image, s.topic) : NULL;
        if (t == NULL) {
            continue;
        }
        if (kind == PRIVATE_RESTORE) {
            set_topic_rules(a, t); // a held copy pauses the cleanup of its whole topic
        }
        partition_id count = topic_partition_count(t),
                     end = s.index >= 0 && s.index < count ? s.index + 1 : count;
        for (partition_id index = s.index < 0 ? 0 : s.index; index < end && !a->abandoned; index++) {
            struct partition *p = replica_manager_find(a->m, &s.topic, index);
            if (p != NULL) {
                step_begin(a, p->dir);
                set(a, p);
                (void)step_end(a);
                partition_unref(p);
            }
        }
    }
}

// Every replica has claimed its loss. What is left concerns logs that are no longer this broker's.
static void settle_losses(struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (replica_manager_dir_is_online(m, i)) {
            log_synced_drop_unknown(m->dirs[i].dir);
            log_dir_settle_losses(m->dirs[i].dir);
            (void)log_dir_save_losses(m->dirs[i].dir, NULL); // else the next checkpoint does
        }
    }
}

static void apply_role(struct applying *a, enum delta_role role,
                       void (*apply)(struct applying *a, const struct delta_partition *d))
{
    for (int64_t i = 0; i < a->delta->partitions_count && !a->abandoned; i++) {
        if (delta_partition_role(&a->delta->partitions[i], a->m->env->settings->id) == role) {
            apply(a, &a->delta->partitions[i]);
        }
    }
}

bool replica_manager_apply(struct replica_manager *m, const struct image *image,
                           const struct image_delta *delta, struct stall_guard *guard)
{
    // The first image claims the stored logs, which cannot be done twice. The broker is still fenced then.
    struct applying a = {.m = m, .image = image, .delta = delta, .guard = m->seen_image ? guard : NULL};
    replica_aside_follow(m, image);
    atomic_store(&m->env->has_own_ids, image_next_producer_id(image) >= PRODUCER_SHARED_END);
    if (!m->seen_image || delta->configs_count > 0 || delta->features_changed) {
        replica_read_settings(m, image);
    }
    replica_kept_applying(m, image);
    replica_removed_applying(m->env, image, delta);
    replica_find_deletions(&a);
    if (!m->seen_image && hmap_count(&a.deletions) > 0) {
        replica_keep_stored(&a);
    } else if (hmap_count(&a.deletions) > 0) {
        replica_keep_skipped(&a);
    }
    apply_role(&a, DELTA_ROLE_REMOVED, mark_deleted);
    checkpoint_watermarks(&a);
    apply_role(&a, DELTA_ROLE_REMOVED, remove_partition);
    apply_role(&a, DELTA_ROLE_FOLLOWER, abandon_failed);
    sync_removals(&a);
    if (delta->configs_count > 0) {
        apply_role(&a, DELTA_ROLE_LEADER, raise_min_isr);
    }
    // The private state comes before the roles. A new leader must know the last commit of its predecessor,
    // and its part in a mirror. So must a replica know of a hold or a divergence.
    apply_private(&a, PRIVATE_TIER, set_head);
    apply_private(&a, PRIVATE_MIRRORED, set_mirror);
    apply_private(&a, PRIVATE_GIVEN_UP, set_given_up); // a former log's ranges go before a copy replaces it
    apply_private(&a, PRIVATE_RESTORE, set_restores);
    apply_role(&a, DELTA_ROLE_LEADER, follow);
    apply_role(&a, DELTA_ROLE_FOLLOWER, follow);
    retake_logs(&a);
    apply_configs(&a);
    if (delta->brokers_count > 0) {
        replica_manager_each(m, set_brokers, &a);
    }
    checkpoint_taken_logs(&a);
    hmap_fini(&a.deletions);
    hmap_fini(&a.undone);
    topic_rules_unref(a.rules);
    wake_list_send(&a.wl);
    if (a.abandoned) {
        return false;
    }
    if (!m->seen_image) {
        m->seen_image = true;
        replica_retire_strays(m);
        settle_losses(m);
    }
    replica_kept_applied(m, delta);
    replica_removed_applied(m->env, delta);
    for (struct replica_observer *o = m->observers; o != NULL; o = o->next) {
        if (o->applied != NULL) {
            o->applied(o, image, delta);
        }
    }
    return true;
}
