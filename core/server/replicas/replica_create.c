// SPDX-License-Identifier: Apache-2.0
// Gives a replica that is new to this process its log: one found at the start, a kept one or an empty one.
#include <stdio.h>
#include "core/base/assert.h"
#include "core/base/broker_list.h"
#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/controller/loss/restores.h"
#include "core/metadata/tier_heads.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/replicas/replica_applying.h"
#include "core/server/replicas/replica_aside.h"
#include "core/server/replicas/replica_internal.h"
#include "core/server/replicas/undo/replica_removed.h"
#include "storage/format/known_dirs.h"
#include "storage/journal/journal_replay.h"
#include "storage/undo/kept_log.h"
#include "storage/aside/log_aside.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/dir/log_synced.h"
#include "storage/log/log_tiered.h"
#include "storage/dir/shm_checkpoint.h"

void replica_random_hex(struct replica_manager *m, char out[33])
{
    static const char digits[] = "0123456789abcdef";
    uint8_t bytes[16];
    node_random(m->env->node, bytes, sizeof bytes);
    for (unsigned i = 0; i < sizeof bytes; i++) {
        out[2 * i] = digits[bytes[i] >> 4];
        out[2 * i + 1] = digits[bytes[i] & 15];
    }
    out[32] = 0;
}

unsigned replica_find_dir(const struct replica_manager *m, struct uuid id)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (uuid_equal(m->dirs[i].id, id)) {
            return i;
        }
    }
    return m->dirs_count;
}

// Finds a directory that was unreadable at the start, and so is offline and without a known id. A replica
// that the image has in no other directory may be there, and must not begin anew elsewhere.
static unsigned find_unread_dir(const struct replica_manager *m)
{
    unsigned i = replica_find_dir(m, UUID_ZERO);
    return i < m->dirs_count && replica_manager_dir_is_online(m, i) ? m->dirs_count : i;
}

static unsigned find_offline_dir(const struct replica_manager *m)
{
    unsigned i = 0;
    while (i < m->dirs_count && replica_manager_dir_is_online(m, i)) {
        i++;
    }
    return i;
}

// Copies that begin together share the disks by their room.
static int64_t room_for_next_copy(const struct replica_dir *d)
{
    int64_t room = d->room;
    return room > 0 ? room / (d->arrivals + 1) : room;
}

static bool is_better_dir(const struct replica_dir *a, const struct replica_dir *b, bool by_room)
{
    int64_t own = room_for_next_copy(a), other = room_for_next_copy(b);
    if (a->cordoned != b->cordoned) {
        return b->cordoned;
    }
    return own != other && (by_room || (own < 0) != (other < 0)) ? own > other
                                                                 : a->partitions < b->partitions;
}

// The image's directory where it names one of ours, else the one that AlterReplicaLogDirs asked for, else the
// one with the fewest partitions. A crowded or cordoned one is the last resort. A move's copy goes `by_room`,
// and the directory that the controller has chosen for it yields to a request or a cordon.
static unsigned choose_dir(struct replica_manager *m, const struct delta_partition *d, struct uuid wanted,
                           bool by_room)
{
    unsigned best = uuid_is_reserved(wanted) ? m->dirs_count : replica_find_dir(m, wanted);
    if (best == m->dirs_count && !uuid_is_reserved(wanted)) {
        best = find_unread_dir(m);
    } else if (best == m->dirs_count && !m->seen_image) {
        // The replica may have been written before this start without the controller learning where.
        best = find_offline_dir(m);
    }
    if (best < m->dirs_count && !(by_room && m->seen_image)) {
        return best;
    }
    int asked = replica_take_preferred_dir(m, topic_name(d->topic), d->index);
    if (asked >= 0 && replica_manager_dir_is_online(m, (unsigned)asked) && !m->dirs[asked].cordoned) {
        return (unsigned)asked;
    }
    if (best < m->dirs_count && !(m->dirs[best].cordoned && replica_manager_dir_is_online(m, best))) {
        return best;
    }
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (replica_manager_dir_is_online(m, i) &&
            (best == m->dirs_count || is_better_dir(&m->dirs[i], &m->dirs[best], by_room))) {
            best = i;
        }
    }
    if (by_room && best < m->dirs_count) {
        (void)atomic_fetch_add(&m->dirs[best].arrivals, 1);
    }
    return best;
}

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

static bool accepts_older_metadata(const struct replica_manager *m)
{
    return config_resolve_bool(&(struct config_chain){.file = m->env->settings->config}, CONFIG_KIND_BROKER,
                               "kraft.metadata.accept.older");
}

// Puts a log that nobody claims aside.
static void keep_aside(struct replica_manager *m, struct stored_log *s)
{
    char hex[33];
    replica_removed_keep_stored(m->env, s->log);
    replica_random_hex(m, hex);
    if (plog_adoption(s->log).kind == PLOG_COPIED_IN || accepts_older_metadata(m)) {
        memcpy(hex, STRAY_KEPT_PREFIX, sizeof STRAY_KEPT_PREFIX - 1);
    }
    (void)atomic_fetch_sub(&m->dirs[s->dir].partitions, 1);
    (void)plog_set_stray(s->log, hex, NULL);
    replica_aside_changed(m);
    mem_free(s->name);
    mem_free(s);
}

// Moves the log in the directory that the image names to the front of the logs of one name.
static struct stored_log *wanted_first(struct replica_manager *m, struct stored_log *list, struct uuid wanted)
{
    for (struct stored_log **at = &list; *at != NULL; at = &(*at)->twin) {
        struct stored_log *s = *at;
        if (uuid_equal(m->dirs[s->dir].id, wanted)) {
            *at = s->twin;
            s->twin = list;
            return s;
        }
    }
    return list;
}

static bool is_of_topic(struct replica_manager *m, struct stored_log *s, struct uuid topic)
{
    struct errmsg why = {""};
    // What a crash left without partition.metadata was never flushed, and may be of a topic that is no more.
    bool copied = plog_adoption(s->log).kind == PLOG_COPIED_IN;
    bool unknown = uuid_is_zero(plog_topic_id(s->log)) && plog_end_offset(s->log) > 0 && !copied;
    if (unknown)
        (void)err_set(&why, ERR_NOTFOUND, "partition.metadata is missing, so its topic is not known");
    if (!unknown && plog_set_topic_id(s->log, topic, &why) == 0) {
        if (!copied && plog_adoption(s->log).kind == PLOG_COPIED_IN) {
            plog_adoption_save(s->log);
            partition_log_adoption(m->env->log, s->log);
        }
        return true;
    }
    log_write(m->env->log, copied ? LOG_LEVEL_ERROR : LOG_LEVEL_WARN, "log",
              "log belongs to an older topic of this name and was set aside",
              "log=%s reason=%s. " RESTORE_ADVICE, s->name, why.text);
    return false;
}

// The log of this name that was on disk at the start. One of an older topic of the same name is put aside,
// and so is a second one in another directory than `wanted`.
static struct partition_log *claim_stored(struct replica_manager *m, const struct delta_partition *d,
                                          const char *name, struct uuid wanted, struct topic_rules *rules)
{
    char key[300];
    (void)snprintf(key, sizeof key, "%s-%d", name, d->index);
    struct stored_log *first = wanted_first(m, hmap_remove(&m->stored, slice_str(key)), wanted);
    struct partition_log *log = NULL;
    for (struct stored_log *s = first, *next; s != NULL; s = next) {
        next = s->twin;
        if (log != NULL) {
            log_warn(m->env->log, "log", "log also exists in another directory; this copy was set aside",
                     "log=%s dir=%s", key, log_dir_path(m->dirs[s->dir].dir));
            keep_aside(m, s);
        } else if (is_of_topic(m, s, topic_id(d->topic))) {
            log = s->log;
            plog_set_config(log, rules->log);
            mem_free(s->name);
            mem_free(s);
        } else {
            keep_aside(m, s);
        }
    }
    return log;
}

// Whether a power failure may have taken the topic id of a log that was never flushed. The durability flags
// tell the controller at the registration whether an acknowledged record may be lost.
static bool is_left_by_power_failure(const struct stored_log *s)
{
    return plog_high_watermark(s->log) <= 0 && shm_checkpoint_intact_epoch(plog_dir(s->log)) < 0;
}

// Whether this start has found an empty directory in place of a former one.
static bool has_lost_a_disk(const struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        struct log_dir *dir = m->dirs[i].dir;
        if (replica_manager_dir_is_online(m, i) && log_dir_is_blank(dir) &&
            known_dirs_is_new_disk(log_dir_fs(dir), log_dir_path(dir))) {
            return true;
        }
    }
    return false;
}

// At startup: what the replica's log has lost (log_dir_losses.h). A
// replaced directory that the image names does not count here. *cut_end becomes that of the stored log.
static struct log_loss loss_at_start(struct replica_manager *m, const struct delta_partition *d,
                                     const char *name, struct uuid wanted, log_offset *cut_end)
{
    // A new broker may be given replicas before it has seen any metadata, and its directories are blank.
    bool was_never_in_sync =
        d->after->partition_epoch == 0 && !partition_in_isr(d->after, m->env->settings->id);
    if (m->seen_image || was_never_in_sync) {
        return log_loss_none();
    }
    char key[300];
    (void)snprintf(key, sizeof key, "%s-%d", name, d->index);
    unsigned dir = uuid_is_reserved(wanted) ? m->dirs_count : replica_find_dir(m, wanted);
    const struct stored_log *own = NULL;
    bool unidentified = false, recreated = false;
    for (const struct stored_log *s = hmap_get(&m->stored, slice_str(key)); s != NULL; s = s->twin) {
        bool anonymous = uuid_is_zero(plog_topic_id(s->log));
        if (anonymous && plog_adoption(s->log).kind != PLOG_COPIED_IN) { // about to be set aside
            unidentified = unidentified || (plog_end_offset(s->log) > 0 && !is_left_by_power_failure(s));
        } else if (!anonymous && !uuid_equal(plog_topic_id(s->log), topic_id(d->topic))) {
            recreated = true; // the checkpoints describe an older topic of this name
        } else if (own == NULL || s->dir == dir) {
            own = s;
        }
    }
    *cut_end = own != NULL ? journal_replay_missed_end(own->log) : 0;
    if (own != NULL && plog_end_offset(own->log) > 0) {
        return log_dir_loss(m->dirs[own->dir].dir, name, d->index);
    }
    // The controller never learned where this log was. It deals with such replicas unless they are alone.
    if (own == NULL && uuid_is_reserved(wanted) && d->after->replicas_count == 1 && has_lost_a_disk(m)) {
        return log_loss_whole();
    }
    if (recreated || dir == m->dirs_count || !replica_manager_dir_is_online(m, dir)) {
        return log_loss_none();
    }
    return unidentified || log_dir_is_blank(m->dirs[dir].dir)
               ? log_loss_whole()
               : log_dir_loss(m->dirs[dir].dir, name, d->index);
}

static void report_loss(struct replica_manager *m, struct partition *p, struct log_loss loss)
{
    if (loss.kind == LOG_LOSS_WHOLE) {
        log_warn(m->env->log, "log", "log is missing and will be copied from the leader", "log=%s-%d",
                 plog_topic(p->log), p->index);
    } else if (p->state.log_end >= loss.former_end) {
        log_warn(m->env->log, "log", "log was about to be copied again, and counts as out of sync",
                 "log=%s-%d", plog_topic(p->log), p->index);
    } else {
        log_warn(m->env->log, "log", "log is shorter than it was and will be copied from the leader",
                 "log=%s-%d end_offset=%lld former_end=%lld", plog_topic(p->log), p->index,
                 (long long)p->state.log_end, (long long)loss.former_end);
    }
    partition_report_loss_locked(p, loss);
}

static void report_only_loss(struct replica_manager *m, struct partition *p, struct log_loss loss)
{
    log_error(m->env->log, "log", "the only replica has lost records, and will give out their offsets again",
              "log=%s-%d end_offset=%lld former_end=%lld", plog_topic(p->log), p->index,
              (long long)p->state.log_end, loss.kind == LOG_LOSS_WHOLE ? -1 : (long long)loss.former_end);
    partition_report_only_loss_locked(p, loss);
}

// Reports what a replica's log has lost before this start, as loss_at_start has found it. With the lock.
static void report_at_start(struct replica_manager *m, struct partition *p, bool alone, struct log_loss loss,
                            log_offset cut_end)
{
    const struct partition_log *log = p->log;
    log_offset from = 0, end = 0;
    if (!m->seen_image) {
        partition_resume_removals_locked(p);
    }
    if (alone && journal_replay_missed(log, &from, &end) && from < plog_end_offset(log)) {
        log_error(m->env->log, "log", "the only replica has lost records that its journal could not put back",
                  "log=%s-%d from=%lld to=%lld", plog_topic(log), p->index, (long long)from, (long long)end);
        partition_report_removal_locked(p, REPORT_MISSING, from,
                                        end); // other records have taken their offsets
    } else if (alone && loss.kind == LOG_LOSS_NONE && cut_end > 0 && log_synced_has_valid_flag(log)) {
        partition_report_removal_locked(p, REPORT_DOUBT, plog_end_offset(log), REMOVAL_END_UNKNOWN);
    } else if (alone && (loss.kind != LOG_LOSS_NONE || cut_end > 0)) {
        report_only_loss(m, p, log_loss_merge(loss, log_loss_shortened(cut_end)));
    } else if (loss.kind != LOG_LOSS_NONE) {
        report_loss(m, p, loss);
    }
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

void replica_set_mirror(const struct image *image, struct partition *p)
{
    struct mirrored_topic origin;
    if (mirrored_topic_of(image, p->topic_id, &origin) ||
        p->mirror != NULL) { // only this thread sets the field
        struct mirrored_partition role = mirrored_partition_in(image, p->topic_id, p->index);
        partition_set_mirror(p, &role);
    }
}

struct partition *replica_create(struct applying *a, const struct delta_partition *d,
                                 struct topic_rules *rules)
{
    struct replica_manager *m = a->m;
    struct uuid id = topic_id(d->topic);
    struct uuid wanted = partition_directory_of(d->after, m->env->settings->id);
    char *name = slice_dup_str(topic_name(d->topic));
    bool withheld = is_withheld(m, name, d->index);
    bool alone = d->after->replicas_count == 1;
    log_offset cut_end = 0;
    struct log_loss loss = withheld ? log_loss_none() : loss_at_start(m, d, name, wanted, &cut_end);
    struct partition_log *log = claim_stored(m, d, name, wanted, rules);
    unsigned dir = log == NULL ? m->dirs_count : replica_find_dir(m, log_dir_id(plog_dir(log)));
    bool is_holder = !withheld && replica_holds_kept_log(a, d);
    if (is_holder && log == NULL) {
        struct taken_log taken = replica_take_log(a, d, name, rules);
        log = taken.log;
        dir = taken.dir;
        loss = taken.loss;
    } else if (is_holder && loss.kind == LOG_LOSS_NONE) { // the last process has taken it
        loss = log_dir_loss(plog_dir(log), name, d->index);
    }
    bool starts_empty = dir == m->dirs_count;
    bool by_room = broker_list_has(PARTITION_LIST(d->after, adding), m->env->settings->id);
    dir = starts_empty ? choose_dir(m, d, wanted, by_room) : dir;
    if (starts_empty && !withheld) {
        step_begin(a, dir < m->dirs_count ? m->dirs[dir].dir : NULL);
        log = new_log(m, dir, d, name, rules);
        if (!step_end(a) && log != NULL) {
            plog_drop(log);
            log = NULL;
        }
        if (log != NULL && !uuid_is_reserved(wanted) && replica_find_dir(m, wanted) == m->dirs_count) {
            char text[UUID_TEXT_BYTES];
            uuid_format(wanted, text);
            log_error(m->env->log, "log",
                      "the replica's log directory is missing; it starts empty, and its records are lost "
                      "unless another replica has them",
                      "log=%s-%d directory.id=%s", name, d->index, text);
            loss = alone ? log_loss_whole()
                         : log_loss_none(); // of others, the directory assignment tells the controller
        }
    }
    mem_free(name);
    if (a->abandoned) {
        return NULL;
    }
    // The controller moves leadership away from a replica that it knows to be in an offline directory.
    bool placed = log != NULL || (!withheld && dir < m->dirs_count && !uuid_is_zero(m->dirs[dir].id) &&
                                  !replica_manager_dir_is_online(m, dir));
    if (placed && !uuid_equal(m->dirs[dir].id, wanted) && m->env->ops != NULL &&
        m->env->ops->assign_replica_dir != NULL) {
        m->env->ops->assign_replica_dir(m->env->broker, &id, d->index, &m->dirs[dir].id);
    }
    if (log != NULL && rules->log->flush_messages == 1) // so that the first write need not wait for it
        committer_ask(replica_dir_of(m->env, plog_dir(log))->committer, COMMITTER_CREATE);
    struct partition *p = partition_new(m->env, id, d->index, m->env->settings->id, log, rules);
    struct remote_head head;
    mutex_lock(&p->lock);
    partition_tier_open(p, tier_head_of(a->image, id, d->index, &head) == 0 ? &head : NULL);
    partition_loss_init_locked(p, loss, cut_end);
    partition_note_epochs_locked(p, !m->seen_image && accepts_older_metadata(m), alone);
    partition_note_adoption_locked(p);
    mutex_unlock(&p->lock);
    replica_set_mirror(a->image, p);
    partition_set_restores(p, a->image);
    mutex_lock(&m->lock);
    struct partition *old = replica_table_put(&m->topics, partition_ref(p));
    MUST(old == NULL);
    mutex_unlock(&m->lock);
    mutex_lock(&p->lock);
    if (p->log != NULL && is_holder && alone &&
        kept_log_classify_loss(loss, plog_end_offset(p->log)).kind == LOG_LOSS_POSSIBLE) {
        partition_report_removal_locked(p, REPORT_DOUBT, plog_end_offset(p->log), REMOVAL_END_UNKNOWN);
    } else if (p->log != NULL) {
        report_at_start(m, p, alone, loss, cut_end);
    }
    mutex_unlock(&p->lock);
    return p;
}

void replica_retire_strays(struct replica_manager *m)
{
    size_t at = 0;
    const struct hmap_slot *slot;
    while ((slot = hmap_next(&m->stored, &at)) != NULL) {
        for (struct stored_log *s = slot->value, *next; s != NULL; s = next) {
            next = s->twin;
            log_warn(m->env->log, "log", "log is not in the cluster's metadata and was set aside as stray",
                     "log=%s dir=%s", s->name, log_dir_path(m->dirs[s->dir].dir));
            keep_aside(m, s);
        }
    }
    hmap_clear(&m->stored);
}
