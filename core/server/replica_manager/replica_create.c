// SPDX-License-Identifier: Apache-2.0
// Gives a replica that is new to this process its log: one found at the start, a kept one or an empty one.
#include <stdio.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/controller/undo/kept_topic.h"
#include "core/metadata/tier_heads.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/replica_manager/replica_applying.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/unacknowledged_tails.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/dir/log_synced.h"
#include "storage/log/log_tiered.h"

// A replica that is being created.
struct creation {
    struct applying *a;
    const struct delta_partition *d;
    struct topic_rules *rules;
    char *name;         // of its topic
    struct uuid wanted; // the log directory that the image names; reserved if it names none

    struct partition_log *log; // NULL: the replica is offline
    unsigned dir;              // where the log is or waits; dirs_count: nowhere
    bool is_withheld;
    struct start_loss lost;
};

static bool is_alone(const struct creation *c)
{
    return c->d->after->replicas_count == 1;
}

// ---- the log ----
static struct partition_log *new_log(struct replica_manager *m, unsigned dir, const struct delta_partition *d,
                                     const char *name, struct topic_rules *rules)
{
    if (dir >= m->dirs_count || !replica_manager_dir_is_online(m, dir)) {
        return NULL;
    }
    struct plog_open_args args = {.topic = name,
                                  .partition = d->index,
                                  .topic_id = topic_id(d->topic),
                                  .config = rules->log,
                                  .intact_below = -1};
    struct partition_log *log = NULL;
    struct errmsg why = {""};
    if (plog_open(m->dirs[dir].dir, &args, &log, &why) != 0) {
        log_error(m->env->log, "log", "log cannot be opened", "topic=%s partition=%d reason=%s", name,
                  d->index, why.text);
        return NULL;
    }
    (void)atomic_fetch_add(&m->dirs[dir].partitions, 1);
    return log;
}

// Whether a directory withholds the replica (log_tiered.h), which then must not start empty in another.
static bool is_withheld(const struct replica_manager *m, const char *topic, partition_id index)
{
    char key[300];
    (void)snprintf(key, sizeof key, "%s-%d", topic, index);
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (m->dirs[i].dir != NULL && log_tiered_is_withheld(m->dirs[i].dir, key)) {
            return true;
        }
    }
    return false;
}

// An undo has created the topic from the logs that the brokers kept when it was deleted.
static void take_kept_log(struct creation *c)
{
    c->lost.is_of_kept_log = true;
    if (c->log == NULL) {
        struct taken_log taken = replica_take_log(c->a, c->d, c->name, c->rules);
        c->log = taken.log;
        c->dir = taken.dir;
        c->lost.loss = taken.loss;
    } else if (c->lost.loss.kind == LOG_LOSS_NONE) { // the last process has taken it
        c->lost.loss = log_dir_loss(plog_dir(c->log), c->name, c->d->index);
    }
}

static void begin_empty_log(struct creation *c)
{
    struct replica_manager *m = c->a->m;
    step_begin(c->a, c->dir < m->dirs_count ? m->dirs[c->dir].dir : NULL);
    c->log = new_log(m, c->dir, c->d, c->name, c->rules);
    if (!step_end(c->a) && c->log != NULL) {
        plog_drop(c->log);
        c->log = NULL;
    }
    if (c->log == NULL || uuid_is_reserved(c->wanted) || replica_find_dir(m, c->wanted) < m->dirs_count) {
        return;
    }
    char text[UUID_TEXT_BYTES];
    uuid_format(c->wanted, text);
    log_error(m->env->log, "log",
              "the replica's log directory is missing; it starts empty, and its records are lost "
              "unless another replica has them",
              "log=%s-%d directory.id=%s", c->name, c->d->index, text);
    // Where there are other replicas, the new directory's assignment tells the controller of the loss.
    c->lost.loss = is_alone(c) ? log_loss_whole() : log_loss_none();
}

// The loss is judged first, because the claim sets aside some of the logs that are its evidence.
static void find_log(struct creation *c)
{
    struct replica_manager *m = c->a->m;
    c->is_withheld = is_withheld(m, c->name, c->d->index);
    if (!c->is_withheld) {
        c->lost = replica_find_start_loss(m, c->d, c->name, c->wanted);
    }
    c->log = replica_claim_stored(m, c->d, c->name, c->wanted, c->rules);
    c->dir = c->log == NULL ? m->dirs_count : replica_find_dir(m, log_dir_id(plog_dir(c->log)));
    if (!c->is_withheld && replica_holds_kept_log(c->a, c->d)) {
        take_kept_log(c);
    }
    if (c->dir < m->dirs_count) {
        return;
    }
    c->dir = replica_choose_dir(m, c->d, c->wanted);
    if (!c->is_withheld) {
        begin_empty_log(c);
    }
}

// ---- the partition ----
// An offline directory is told too, because the controller then moves the leadership away from this replica.
static void tell_directory(const struct creation *c)
{
    struct replica_manager *m = c->a->m;
    struct uuid topic = topic_id(c->d->topic);
    bool is_placed =
        c->log != NULL || (!c->is_withheld && c->dir < m->dirs_count && !uuid_is_zero(m->dirs[c->dir].id) &&
                           !replica_manager_dir_is_online(m, c->dir));
    if (is_placed && !uuid_equal(m->dirs[c->dir].id, c->wanted) && m->env->ops != NULL &&
        m->env->ops->assign_replica_dir != NULL) {
        m->env->ops->assign_replica_dir(m->env->broker, &topic, c->d->index, &m->dirs[c->dir].id);
    }
}

// A kept log comes back in the directory that kept it, even if that has been drained since and is about to be
// removed. So it moves on. After a restart that holds for as long as the history has the undo. Returns
// whether the replica has arrived in a cordoned directory; one that a start merely finds there has not.
static bool leave_cordoned_dir(const struct creation *c)
{
    struct replica_manager *m = c->a->m;
    struct uuid topic = topic_id(c->d->topic);
    struct topic_origin origin;
    struct event undo;
    if (c->log == NULL || !m->dirs[c->dir].cordoned) {
        return false;
    }
    bool is_undone =
        topic_origin_find(c->a->image, topic, &origin) && event_find(c->a->image, origin.event, &undo);
    unsigned target = is_undone ? replica_choose_move_dir(m) : m->dirs_count;
    if (target < m->dirs_count) {
        replica_plan_move(m, topic, c->d->index, target);
    } else if (is_undone || m->seen_image) {
        log_warn(m->env->log, "log", "a replica begins in a cordoned log directory", "log=%s-%d dir=%s",
                 c->name, c->d->index, replica_manager_dir_path(m, c->dir));
    }
    return is_undone || m->seen_image;
}

void replica_set_mirror(const struct image *image, struct partition *p)
{
    struct mirrored_topic origin;
    // Only this thread sets p->mirror.
    if (mirrored_topic_of(image, p->topic_id, &origin) || p->mirror != NULL) {
        struct mirrored_partition role = mirrored_partition_in(image, p->topic_id, p->index);
        partition_set_mirror(p, &role);
    }
}

// Whether the partition was created while this process ran, so that no crash can have taken its records.
static bool is_new(const struct creation *c)
{
    const struct replica_manager *m = c->a->m;
    return m->seen_image && c->d->before == NULL && partition_in_isr(c->d->after, m->env->settings->id) &&
           !c->lost.is_of_kept_log && c->lost.loss.kind == LOG_LOSS_NONE && plog_end_offset(c->log) == 0;
}

static struct partition *open_partition(const struct creation *c)
{
    struct replica_manager *m = c->a->m;
    const struct image *image = c->a->image;
    struct uuid topic = topic_id(c->d->topic);
    if (c->log != NULL && c->rules->log->flush_messages == 1) // so that the first write need not wait for it
        group_sync_ask(replica_dir_of(m->env, plog_dir(c->log))->group_sync, GROUP_SYNC_CREATE);
    struct partition *p = partition_new(m->env, topic, c->d->index, m->env->settings->id, c->log, c->rules);
    struct remote_head head;
    mutex_lock(&p->lock);
    partition_tier_open(p, tier_head_of(image, topic, c->d->index, &head) == 0 ? &head : NULL);
    partition_loss_init_locked(p, c->lost.loss, c->lost.cut_end);
    partition_note_epochs_locked(p, !m->seen_image && replica_accepts_older_metadata(m), is_alone(c));
    partition_note_adoption_locked(p);
    if (c->log != NULL && c->rules->log->flush_messages == 1 && is_new(c)) {
        log_synced_follows(c->log);
        c->a->has_new_flags = true;
    }
    mutex_unlock(&p->lock);
    replica_set_mirror(image, p);
    partition_set_restores(p, image);
    return p;
}

// Kafka's rule is short: a replica takes the log that the start has found under its name and topic id, and
// otherwise begins with an empty one. But the controller may still count this replica as in sync. If its disk
// was wiped or its log cut meanwhile, it could be elected with too few records, and the other replicas would
// truncate theirs to match. So the replica first compares its log with what its directory remembers, and
// reports a loss before it takes any role (partition_loss.h).
//
// There are two exceptions to the empty log:
//  - After an undo, the replica takes the log that its broker has kept of the deleted topic.
//  - Where the records may be in a directory that is offline or withholds them, the replica gets no log and
//    stays offline. An empty one would pass for the real one.
struct partition *replica_create(struct applying *a, const struct delta_partition *d,
                                 struct topic_rules *rules)
{
    struct replica_manager *m = a->m;
    struct creation c = {.a = a,
                         .d = d,
                         .rules = rules,
                         .name = slice_dup_str(topic_name(d->topic)),
                         .wanted = partition_directory_of(d->after, m->env->settings->id)};
    find_log(&c);
    bool is_misplaced = !a->abandoned && leave_cordoned_dir(&c);
    mem_free(c.name);
    if (a->abandoned) {
        return NULL;
    }
    tell_directory(&c);
    struct partition *p = open_partition(&c);
    p->cordoned_at_start = is_misplaced ? m->dirs[c.dir].dir : NULL;
    mutex_lock(&m->lock);
    struct partition *old = replica_table_put(&m->topics, partition_ref(p));
    MUST(old == NULL);
    mutex_unlock(&m->lock);
    mutex_lock(&p->lock);
    unacknowledged_tails_restore_locked(m->unacknowledged, p);
    if (p->log != NULL) {
        replica_report_start_loss_locked(m, p, is_alone(&c), c.lost);
    }
    mutex_unlock(&p->lock);
    return p;
}
