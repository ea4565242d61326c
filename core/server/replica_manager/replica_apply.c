// SPDX-License-Identifier: Apache-2.0
// What a new image means for this broker's partitions: deletions, then leaders, then followers, then
// configuration.
#include "core/base/assert.h"
#include "core/base/broker_list.h"
#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/controller/moves/plan_store.h"
#include "core/metadata/cluster_defaults.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/producer_range.h"
#include "core/metadata/tier_heads.h"
#include "core/metadata/topic_name.h"
#include "core/server/partition/partition_give_up.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/partition/partition_throttle.h"
#include "core/server/partition/partition_unresolved.h"
#include "core/server/partition/partition_usage.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_applying.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/undo/replica_kept.h"
#include "core/server/replica_manager/undo/replica_removed.h"
#include "core/server/replica_manager/topic_needs.h"
#include "core/txn/doubt.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/dir/log_synced.h"

#define NEEDS_NAMED_MAX 10 // warnings for one image
#define RETRY_US 1000000   // for a postponed replica, unless names have become free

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

void replica_notify_role(struct replica_manager *m, struct partition *p, const struct delta_partition *d,
                         enum replica_role role)
{
    struct role_change change = {.partition = p,
                                 .topic = topic_name(d->topic),
                                 .role = role,
                                 .leader = role == REPLICA_NONE ? -1 : d->after->leader,
                                 .epoch = role == REPLICA_NONE ? d->before->epoch : d->after->epoch};
    replica_notify(m, &change);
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

// A log without a durability flag on the disk leaves a possible loss after a power cut, even if it is empty.
// The periodic sync would come too late for a cut right after a topic's creation.
static void sync_new_flags(struct applying *a)
{
    for (unsigned i = 0; i < a->m->dirs_count && a->has_new_flags && !a->abandoned; i++) {
        if (replica_manager_dir_is_online(a->m, i) && log_synced_is_due(a->m->dirs[i].dir)) {
            step_begin(a, a->m->dirs[i].dir);
            (void)log_synced_sync(a->m->dirs[i].dir, NULL); // a failure takes the directory offline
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
    // Only this thread sets the rules.
    if (p != NULL && min_isr_exceeds(rules_for(a, d->topic)->min_isr, p->rules->min_isr)) {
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
    return p->unclean_epoch > p->clean_after ? p->unclean_epoch : p->clean_after;
}

void replica_postpone(struct replica_manager *m, const struct delta_partition *d)
{
    struct postponed_replica *u = mem_alloc(sizeof *u);
    *u = (struct postponed_replica){
        .topic_id = topic_id(d->topic), .index = d->index, .is_new = m->seen_image && d->before == NULL};
    list_add_tail(&m->postponed, &u->link);
    atomic_store(&m->retry_at, node_clock(m->env->node) + RETRY_US);
}

// A start cannot tell whether the last process has passed on a kept log, and queues that work again under the
// log's name. A replica that waited for it would not claim its own log, which would become a stray at the end
// of the first image. So a replica whose log is in place waits for nothing.
static bool must_wait_for_log(const struct applying *a, const struct delta_partition *d)
{
    return (replica_is_retiring(a->m, topic_name(d->topic), d->index) || replica_awaits_kept_log(a, d)) &&
           !replica_is_stored(a->m, d);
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
    if (is_new && must_wait_for_log(a, d)) {
        replica_postpone(m, d);
        return;
    }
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
                                      .unclean_epoch = d->after->unclean_epoch,
                                      .whole_since = whole_since(d->after),
                                      .copying = is_copying(d->after, m->env->settings->id),
                                      .replicas = partition_replicas(d->after),
                                      .replicas_count = d->after->replicas_count,
                                      .uncounted = min_isr_uncounted_of(a->image, d->after),
                                      .isr = partition_isr(d->after),
                                      .isr_count = d->after->isr_count};
    step_begin(a, p->dir);
    partition_set_reassignment(p, a->image);
    enum partition_change change = partition_apply(p, &to, node_wall(m->env->node), &a->wl);
    if (is_new) {
        partition_set_given_up(p, a->image);
    }
    if (step_end(a) && to.leader == m->env->settings->id && (to.replicas_count > 1 || to.recovering)) {
        set_brokers(a, p);
    }
    if (!a->abandoned && (change == PARTITION_CHANGE_LEADER || change == PARTITION_CHANGE_FOLLOWER)) {
        replica_notify_role(m, p, d, change == PARTITION_CHANGE_LEADER ? REPLICA_LEADER : REPLICA_FOLLOWER);
    }
    partition_unref(p);
}

// Creates the replica anew, unless it has gone or got a log meanwhile.
static void create_postponed(struct applying *a, const struct postponed_replica *u)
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
    replica_dismiss(a, &d, NULL);
    d.before = u->is_new ? NULL : assigned;
    if (!a->abandoned) {
        follow(a, &d);
    }
}

// One that fails again joins the end of the list.
static void retry_postponed(struct applying *a)
{
    struct replica_manager *m = a->m;
    if (a->abandoned || !m->seen_image || !replica_manager_retry_is_due(m)) {
        return;
    }
    atomic_store(&m->has_freed_names, false);
    const struct list_node *last = list_last(&m->postponed);
    LIST_FOR_EACH(it, &m->postponed)
    {
        create_postponed(a, LIST_ENTRY(it, struct postponed_replica, link));
        a->retried++;
        if (a->abandoned || it == last) {
            break;
        }
    }
}

static void add_retried_to_delta(struct applying *a)
{
    struct replica_manager *m = a->m;
    struct strbuf created = {0};
    for (size_t i = 0; i < a->retried; i++) {
        struct postponed_replica *u = LIST_ENTRY(list_pop(&m->postponed), struct postponed_replica, link);
        struct partition *p = replica_manager_find(m, &u->topic_id, u->index);
        struct delta_partition d = {image_topic(a->image, u->topic_id), u->index, NULL,
                                    image_partition(a->image, u->topic_id, u->index)};
        if (p != NULL && d.after != NULL) {
            strbuf_add(&created, &d, sizeof d);
        }
        partition_unref(p);
        mem_free(u);
    }
    image_delta_add(a->delta, (const void *)created.data, created.len / sizeof(struct delta_partition));
    strbuf_fini(&created);
    if (list_is_empty(&m->postponed)) {
        atomic_store(&m->retry_at, 0);
    }
}

bool replica_manager_has_postponed(const struct replica_manager *m)
{
    return atomic_load(&m->retry_at) != 0;
}

bool replica_manager_retry_is_due(const struct replica_manager *m)
{
    mono_us at = atomic_load(&m->retry_at);
    return at != 0 && (atomic_load(&m->has_freed_names) || node_clock(m->env->node) >= at);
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

static bool is_new(const struct applying *a, const struct image_topic *t)
{
    return a->delta->from != NULL && image_topic(a->delta->from, topic_id(t)) == NULL;
}

static void apply_configs(struct applying *a)
{
    bool all = changes_stored_defaults(a), syncs_changed = false;
    for (int64_t i = 0; i < a->delta->configs_count; i++) {
        const struct delta_config *c = &a->delta->configs[i];
        struct private_section s;
        bool of_mirror = mirror_section_parse(c->type, c->name, &s);
        syncs_changed |= changes_own_sync(a, c);
        if (topic_rules_inherit_change(a->delta, c, a->m->env->settings->id) ||
            (of_mirror && s.kind != PRIVATE_MIRRORED)) {
            all = true; // the default of every topic may have changed
        } else if ((of_mirror || private_section_parse(PRIVATE_HELD, c->type, c->name, &s)) && s.index < 0 &&
                   image_topic(a->image, s.topic) != NULL) {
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
    } else if (transactions != NULL && (syncs_changed || is_new(a, transactions))) {
        const struct image_topic *offsets = image_topic_named(a->image, SLICE_LIT(TOPIC_CONSUMER_OFFSETS));
        set_topic_rules(a, transactions);
        if (offsets != NULL) {
            set_topic_rules(a, offsets);
        }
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

static void set_reassignments(struct applying *a, const struct image *planned)
{
    struct arena arena;
    arena_init(&arena);
    struct plan_moves moves = plan_read_running(planned, &arena);
    for (int32_t i = 0; i < moves.count && !a->abandoned; i++) {
        struct partition *p = replica_manager_find(a->m, &moves.items[i].topic, moves.items[i].index);
        if (p != NULL) {
            step_begin(a, p->dir);
            partition_set_reassignment(p, a->image);
            (void)step_end(a);
            partition_unref(p);
        }
    }
    arena_fini(&arena);
}

// A move can get or lose its throttle while its partition stays as it is.
static void apply_plan(struct applying *a)
{
    const struct image *from = a->delta->from;
    if (from != NULL &&
        (private_state_section(from, PRIVATE_PLAN) != private_state_section(a->image, PRIVATE_PLAN) ||
         private_state_section(from, PRIVATE_PLAN_RUNNING) !=
             private_state_section(a->image, PRIVATE_PLAN_RUNNING))) {
        set_reassignments(a, from);
        set_reassignments(a, a->image);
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

void replica_apply_role(struct applying *a, enum delta_role role,
                        void (*apply)(struct applying *a, const struct delta_partition *d))
{
    for (int64_t i = 0; i < a->delta->partitions_count && !a->abandoned; i++) {
        if (delta_partition_role(&a->delta->partitions[i], a->m->env->settings->id) == role) {
            apply(a, &a->delta->partitions[i]);
        }
    }
}

// ---- the steps --------------------------------------------------------------------------------------------

static void read_image(struct applying *a)
{
    struct replica_manager *m = a->m;
    replica_aside_follow(m, a->image);
    atomic_store(&m->env->has_own_ids, image_next_producer_id(a->image) >= PRODUCER_SHARED_END);
    if (!m->seen_image || a->delta->configs_count > 0 || a->delta->features_changed) {
        replica_read_settings(m, a->image);
    }
    replica_kept_applying(m, a->image);
    replica_removed_applying(m->env, a->image, a->delta);
    replica_find_deletions(a);
}

// A new leader must know the last commit of its predecessor, and its part in a mirror. So must a replica know
// of a hold or a divergence.
static void prepare_roles(struct applying *a)
{
    if (a->delta->configs_count > 0) {
        replica_apply_role(a, DELTA_ROLE_LEADER, raise_min_isr);
    }
    apply_private(a, PRIVATE_TIER, set_head);
    apply_private(a, PRIVATE_MIRRORED, set_mirror);
    apply_private(a, PRIVATE_GIVEN_UP, set_given_up); // a former log's ranges go before a copy replaces it
    apply_private(a, PRIVATE_RESTORE, set_restores);
}

static void take_roles(struct applying *a)
{
    replica_apply_role(a, DELTA_ROLE_LEADER, follow);
    replica_apply_role(a, DELTA_ROLE_FOLLOWER, follow);
    retry_postponed(a);
    checkpoint_taken_logs(a);
    sync_new_flags(a);
}

static void apply_brokers(struct applying *a)
{
    const struct image *from = a->delta->from;
    if (a->delta->brokers_count > 0 ||
        (from != NULL &&
         private_state_section(from, PRIVATE_DEMOTED) != private_state_section(a->image, PRIVATE_DEMOTED))) {
        replica_manager_each(a->m, set_brokers, a);
    }
}

static void inherit_txns(void *data, struct partition *p)
{
    struct applying *a = data;
    if (a->abandoned) {
        return;
    }
    step_begin(a, p->dir);
    partition_inherit_txns(p);
    (void)step_end(a);
}

// A coordinator that has lost records may have forgotten open transactions, and would never end them.
static void apply_coordinator_losses(struct applying *a)
{
    if (a->m->seen_image && txn_delta_stores_loss(a->delta))
        replica_manager_each(a->m, inherit_txns, a);
}

static bool finish(struct applying *a)
{
    struct replica_manager *m = a->m;
    hmap_fini(&a->deletions);
    hmap_fini(&a->undone);
    topic_rules_unref(a->rules);
    wake_list_send(&a->wl);
    if (a->abandoned) {
        return false;
    }
    if (!m->seen_image) {
        m->seen_image = true;
        replica_retire_strays(m);
        settle_losses(m);
    }
    add_retried_to_delta(a);
    replica_kept_applied(m, a->delta);
    replica_removed_applied(m->env, a->delta);
    for (struct replica_observer *o = m->observers; o != NULL; o = o->next) {
        if (o->applied != NULL) {
            o->applied(o, a->image, a->delta);
        }
    }
    return true;
}

bool replica_manager_apply(struct replica_manager *m, const struct image *image, struct image_delta *delta,
                           struct stall_guard *guard)
{
    // The first image claims the stored logs, which cannot be done twice. The broker is still fenced then.
    struct applying a = {.m = m, .image = image, .delta = delta, .guard = m->seen_image ? guard : NULL};
    read_image(&a);
    replica_dismiss_all(&a);
    prepare_roles(&a);
    take_roles(&a);
    apply_configs(&a);
    apply_plan(&a);
    apply_brokers(&a);
    apply_coordinator_losses(&a);
    return finish(&a);
}
