// SPDX-License-Identifier: Apache-2.0
// While an image is applied: keeps the logs of deleted topics, and gives kept logs to the topic of an undo.
#include <stdio.h>
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/topic_deleted.h"
#include "core/server/replica_manager/replica_applying.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/undo/replica_kept.h"
#include "core/server/replica_manager/undo/replica_removed.h"
#include "storage/format/partition_metadata.h"
#include "storage/journal/journal_replay.h"
#include "storage/undo/kept_log.h"
#include "storage/dir/log_dir_losses.h"

// ---- keeping ----------------------------------------------------------------------------------------------
void replica_find_deletions(struct applying *a)
{
    hmap_init(&a->deletions, HMAP_UUID);
    for (int64_t i = 0; i < a->delta->configs_count; i++) {
        const struct delta_config *c = &a->delta->configs[i];
        struct event e;
        if (c->before == NULL && event_of_resource(c->type, c->name, &e.id) &&
            event_find(a->image, e.id, &e) && e.type == EVENT_TOPIC_DELETED)
            (void)hmap_put_uuid(&a->deletions, e.topic_id, (void *)(uintptr_t)(e.id + 1));
    }
    hmap_init(&a->undone, HMAP_UUID);
}

// Such a topic had records from the beginning, in kept logs of `undone` that this broker may not have taken.
static bool came_from_undo(struct applying *a, const struct event *deletion, struct event *undone)
{
    bool is_listed = hmap_count(&a->undone) > 0;
    for (struct private_walk w = {0}; !is_listed && private_state_next(a->image, PRIVATE_EVENT, &w);) {
        log_offset id;
        if (event_of_resource(w.at.config->type, w.at.config->name, &id))
            (void)hmap_put_uuid(&a->undone, event_new_topic(a->image, id), (void *)(uintptr_t)(id + 1));
    }
    uintptr_t found = (uintptr_t)hmap_get_uuid(&a->undone, deletion->topic_id);
    return found != 0 && event_find(a->image, (log_offset)found - 1, undone);
}

// The event of that undo may have ended while this broker was away. A log that the broker never opened would
// then pass for an empty one, and the next undo would give out its offsets again without listing a loss. So
// the deletion says itself that its topic began with records, and such a log stays missing.
static bool began_with_records(const struct applying *a, const struct event *deletion)
{
    return !slice_is_null(event_detail(a->image, deletion->id, DELETED_ORIGIN_KEY));
}

static bool find_deletion(const struct applying *a, struct uuid topic, struct event *out)
{
    uintptr_t found = (uintptr_t)hmap_get_uuid(&a->deletions, topic);
    return found != 0 && event_find(a->image, (log_offset)found - 1, out);
}

// The controller has named the holders as of their registrations at the deletion, and has not learned of a
// crash since. So unless the directory provably has all that this registration wrote, a loss is possible.
static struct log_loss loss_to_keep(const struct log_dir *dir, broker_epoch epoch, log_offset end,
                                    struct log_loss known)
{
    return known.kind != LOG_LOSS_NONE || kept_log_dir_has_writes_of(dir, epoch) ? known
                                                                                 : log_loss_possible(end);
}

struct keeping replica_keeping_of(const struct applying *a, struct uuid topic, partition_id index)
{
    broker_id self = a->m->env->settings->id;
    struct event e;
    struct keeper keeper;
    if (find_deletion(a, topic, &e) && event_covers(a->image, &e, index, self) &&
        keeper_find(a->image, e.id, self, &keeper))
        return (struct keeping){e.id, keeper.epoch};
    return (struct keeping){.event = -1};
}

bool replica_keep_log(struct replica_manager *m, struct keeping keeping, struct partition_log *log,
                      log_offset watermark, struct log_loss loss)
{
    if (loss.kind == LOG_LOSS_WHOLE || keeping.event < 0)
        return false;
    char text[KEPT_TOPIC_BYTES];
    (void)snprintf(text, sizeof text, "%s", plog_topic(log));
    struct kept_log_name name = {keeping.event, plog_topic_id(log), text, plog_partition(log)};
    if (kept_log_exists(plog_dir(log), &name)) // the journal has replayed a part of it after a crash
        return false;
    loss = loss_to_keep(plog_dir(log), keeping.epoch, plog_end_offset(log), loss);
    struct errmsg why = {""};
    if (kept_log_retire(log, &name, watermark, loss, replica_kept_process(m), &why) != 0)
        log_warn(m->env->log, "log", "log could not be kept for an undo", "log=%s-%d reason=%s", text,
                 name.partition, why.text);
    return true;
}

// ---- topics that were deleted while the broker was away ---------------------------------------------------
static bool is_stored(const struct replica_manager *m, const struct kept_log_name *name)
{
    char key[KEPT_TOPIC_BYTES + 16];
    (void)snprintf(key, sizeof key, "%s-%d", name->topic, name->partition);
    return hmap_get(&m->stored, slice_str(key)) != NULL;
}

static bool has_lost(const struct replica_manager *m, const struct kept_log_name *name)
{
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (!replica_manager_dir_is_online(m, i) || log_dir_is_blank(m->dirs[i].dir) ||
            log_dir_loss(m->dirs[i].dir, name->topic, name->partition).kind != LOG_LOSS_NONE)
            return true;
    return false;
}

static bool is_kept(const struct replica_manager *m, const struct kept_log_name *name)
{
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (replica_manager_dir_is_online(m, i) && kept_log_exists(m->dirs[i].dir, name))
            return true;
    return false;
}

// A log that was never written has no directory, and neither has one that was evicted. So a missing log
// counts as empty only if no process can have applied the deletion. `has_logs`: logs of the topic are still
// in place.
static void keep_empty_logs(struct applying *a, const struct event *e, bool has_logs, struct arena *arena)
{
    struct replica_manager *m = a->m;
    struct log_dir *dir = m->dirs[0].dir;
    struct keeper keeper;
    if (e->state == EVENT_GONE || !keeper_find(a->image, e->id, m->env->settings->id, &keeper) ||
        dir == NULL || replica_kept_has_evicted(m) || came_from_undo(a, e, &(struct event){0}))
        return;
    bool is_unseen = keeper.was_stopped || replica_kept_is_new_event(m, keeper.epoch, e->id);
    if (!has_logs &&
        (began_with_records(a, e) || !is_unseen || !kept_log_dir_has_writes_of(dir, keeper.epoch)))
        return;
    char text[KEPT_TOPIC_BYTES];
    int32_t count = 0;
    const struct kept_partition *kept = kept_partitions_read(a->image, e->id, arena, &count);
    struct kept_log_name name = replica_kept_name(e, 0, text);
    for (; name.partition < count; name.partition++)
        if (is_kept(m, &name))
            return;
    struct kept_log_offsets empty = {.loss = loss_to_keep(dir, keeper.epoch, 0, log_loss_none())};
    for (name.partition = 0; name.partition < count; name.partition++)
        if (broker_list_has(kept[name.partition].holders, m->env->settings->id) && !is_stored(m, &name) &&
            !has_lost(m, &name))
            (void)kept_log_describe(dir, &name, &empty, NULL);
}

// The event proves that the topic was deleted, so a log that it does not cover need not become a stray.
static void retire_stored(struct applying *a, struct stored_log *s)
{
    struct replica_manager *m = a->m;
    struct log_dir *dir = m->dirs[s->dir].dir;
    char topic[KEPT_TOPIC_BYTES], hex[33];
    (void)snprintf(topic, sizeof topic, "%s", plog_topic(s->log));
    partition_id index = plog_partition(s->log);
    struct log_loss loss = log_dir_loss(dir, topic, index);
    loss = log_loss_merge(loss, log_loss_shortened(journal_replay_missed_end(s->log)));
    log_dir_clear_loss(dir, topic, index);
    replica_removed_keep_stored(m->env, s->log);
    (void)atomic_fetch_sub(&m->dirs[s->dir].partitions, 1);
    if (!replica_keep_log(m, replica_keeping_of(a, plog_topic_id(s->log), index), s->log,
                          plog_high_watermark(s->log), loss)) {
        int64_t bytes = (int64_t)plog_size(s->log);
        replica_random_hex(m, hex);
        (void)plog_delete_unsynced(s->log, hex, NULL); // a failure takes the directory offline
        replica_defer_deletion_directory(m, dir, topic, index, hex, 0, bytes);
    }
    mem_free(s->name);
    mem_free(s);
}

// A copy is an operator's, and of two logs with one name nothing tells which counts. Those become strays.
static bool is_of_deleted_topic(const struct applying *a, const struct stored_log *s)
{
    if (s->twin != NULL || !replica_manager_dir_is_online(a->m, s->dir) ||
        plog_adoption(s->log).kind == PLOG_COPIED_IN ||
        hmap_get_uuid(&a->deletions, plog_topic_id(s->log)) == NULL)
        return false;
    char path[LAYOUT_PATH_BYTES];
    struct uuid found; // an idle log has only the manifest's
    plog_path(s->log, path, sizeof path);
    return partition_metadata_read(a->m->env->vfs, path, &found, NULL) == 0 &&
           uuid_equal(found, plog_topic_id(s->log));
}

static void keep_stored(struct applying *a)
{
    struct replica_manager *m = a->m;
    struct arena arena;
    struct hmap topics; // that have such logs
    arena_init(&arena);
    hmap_init(&topics, HMAP_UUID);
    struct stored_log **found =
        arena_alloc(&arena, (hmap_count(&m->stored) + 1) * sizeof(struct stored_log *));
    size_t count = 0, at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&m->stored, &at)) != NULL;) {
        struct stored_log *s = slot->value;
        if (is_of_deleted_topic(a, s)) {
            found[count++] = s;
            (void)hmap_put_uuid(&topics, plog_topic_id(s->log), s);
        }
    }
    int32_t events_count = 0;
    const struct event *events = events_list(a->image, &arena, &events_count);
    for (const struct event *e = events; e < events + events_count; e++)
        if (e->type == EVENT_TOPIC_DELETED)
            keep_empty_logs(a, e, hmap_get_uuid(&topics, e->topic_id) != NULL, &arena);
    for (size_t i = 0; i < count; i++) {
        (void)hmap_remove(&m->stored, slice_str(found[i]->name));
        retire_stored(a, found[i]);
    }
    for (unsigned i = 0; i < m->dirs_count && count > 0; i++) { // as in replica_retirement.h
        if (!replica_manager_dir_is_online(m, i))
            continue;
        (void)log_dir_checkpoint_hw(m->dirs[i].dir, NULL);
        (void)log_dir_sync_retired(m->dirs[i].dir, NULL);
    }
    hmap_fini(&topics);
    arena_fini(&arena);
}

// An untaken log may be in any directory, or still on its way there. `undone` may be NULL.
static void keep_uncreated(struct applying *a, const struct event *e, partition_id index,
                           const struct event *undone)
{
    struct replica_manager *m = a->m;
    char text[KEPT_TOPIC_BYTES];
    struct retirement r = {.topic_id = e->topic_id,
                           .topic = e->subject,
                           .index = index,
                           .keeping = replica_keeping_of(a, e->topic_id, index)};
    if (r.keeping.event < 0 ||
        (undone && !kept_partition_is_held_by(a->image, undone->id, index, m->env->settings->id)))
        return;
    if (undone)
        r.untaken = replica_kept_name(undone, index, text);
    for (unsigned dir = 0; dir < m->dirs_count; dir++) {
        if (!replica_manager_dir_is_online(m, dir))
            continue;
        replica_retire_later(m, m->dirs[dir].dir, &r);
        if (!undone)
            break;
    }
}

// The first image does not tell which topics an earlier process has seen, so it describes no log as empty.
static void keep_skipped(struct applying *a, const struct event *e)
{
    const struct image_topic *seen = a->m->seen_image ? image_topic(a->delta->from, e->topic_id) : NULL;
    struct event undone;
    bool had_records = !seen && came_from_undo(a, e, &undone);
    if (!seen && !had_records && (!a->m->seen_image || began_with_records(a, e)))
        return;
    struct arena arena;
    int32_t count = 0;
    arena_init(&arena);
    (void)kept_partitions_read(a->image, e->id, &arena, &count);
    arena_fini(&arena);
    char text[KEPT_TOPIC_BYTES];
    struct kept_log_name name = replica_kept_name(e, seen ? topic_partition_count(seen) : 0, text);
    for (; name.partition < count; name.partition++)
        if (a->m->seen_image || !is_kept(a->m, &name))
            keep_uncreated(a, e, name.partition, had_records ? &undone : NULL);
}

static int by_id(const void *a, const void *b)
{
    log_offset x = *(const log_offset *)a, y = *(const log_offset *)b;
    return (x > y) - (x < y);
}

// One image can bring a topic's deletion, its undo, and the deletion of the topic that came back, any number
// of times. A log that is passed on before it has been kept for the earlier deletion is not there yet, and
// would stay behind. So the deletions go in their order, after those of the replicas that this broker had.
void replica_keep_unseen(struct applying *a)
{
    if (a->abandoned || hmap_count(&a->deletions) == 0)
        return;
    if (!a->m->seen_image)
        keep_stored(a);
    log_offset *ids = mem_calloc(hmap_count(&a->deletions), sizeof *ids);
    size_t count = 0, at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&a->deletions, &at)) != NULL;)
        ids[count++] = (log_offset)(uintptr_t)slot->value - 1;
    qsort(ids, count, sizeof *ids, by_id);
    for (size_t i = 0; i < count; i++) {
        struct event e;
        if (event_find(a->image, ids[i], &e))
            keep_skipped(a, &e);
    }
    mem_free(ids);
}

// A replica is also missing from the table when an image is applied again, after a directory has stalled.
void replica_keep_postponed(struct applying *a, const struct delta_partition *d)
{
    struct event e, undone;
    if (!find_deletion(a, topic_id(d->topic), &e))
        return;
    LIST_FOR_EACH(it, &a->m->postponed)
    {
        const struct postponed_replica *u = LIST_ENTRY(it, struct postponed_replica, link);
        if (u->index == d->index && uuid_equal(u->topic_id, e.topic_id)) {
            if (came_from_undo(a, &e, &undone))
                keep_uncreated(a, &e, d->index, &undone);
            else if (!began_with_records(a, &e))
                keep_uncreated(a, &e, d->index, NULL);
            return;
        }
    }
}

void replica_keep_untaken(struct applying *a, const struct delta_partition *d)
{
    struct event e, undone;
    if (find_deletion(a, topic_id(d->topic), &e) && came_from_undo(a, &e, &undone))
        keep_uncreated(a, &e, d->index, &undone);
}

// ---- taking -----------------------------------------------------------------------------------------------
static bool find_undo(const struct applying *a, const struct delta_partition *d, struct event *out)
{
    struct topic_origin origin;
    return topic_origin_find(a->image, topic_id(d->topic), &origin) &&
           event_find(a->image, origin.event, out) &&
           uuid_equal(event_new_topic(a->image, out->id), topic_id(d->topic)) &&
           kept_partition_is_held_by(a->image, out->id, d->index, a->m->env->settings->id);
}

bool replica_holds_kept_log(const struct applying *a, const struct delta_partition *d)
{
    struct event e;
    return find_undo(a, d, &e);
}

bool replica_awaits_kept_log(const struct applying *a, const struct delta_partition *d)
{
    struct event e;
    return find_undo(a, d, &e) && replica_is_retiring(a->m, e.subject, d->index);
}

struct taken_log replica_take_log(struct applying *a, const struct delta_partition *d, const char *topic,
                                  struct topic_rules *rules)
{
    struct replica_manager *m = a->m;
    struct taken_log taken = {.dir = m->dirs_count, .loss = log_loss_whole()};
    struct event e;
    if (!find_undo(a, d, &e))
        return taken;
    char text[KEPT_TOPIC_BYTES];
    struct kept_log_name name = replica_kept_name(&e, d->index, text);
    struct plog_open_args args = {.topic = topic,
                                  .partition = d->index,
                                  .topic_id = topic_id(d->topic),
                                  .config = rules->log,
                                  .intact_below = -1};
    broker_id self = m->env->settings->id;
    bool is_needed = partition_in_isr(d->after, self) || broker_list_has(PARTITION_LIST(d->after, elr), self);
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (!replica_manager_dir_is_online(m, i)) { // the replica waits for a directory that may have it
            taken.dir = is_needed ? i : taken.dir;
            continue;
        }
        struct errmsg why = {""};
        uint64_t process = replica_kept_process(m);
        step_begin(a, m->dirs[i].dir);
        // The new log drops the kept segments. A later trim may need some that no review has linked yet.
        if (e.type == EVENT_RECORDS_REMOVED)
            replica_removed_share(m->env, m->dirs[i].dir, &name);
        int err = kept_log_take(m->dirs[i].dir, &name, &args, process, &taken.log, &taken.loss, &why);
        bool is_still_kept =
            err != 0 && replica_manager_dir_is_online(m, i) && kept_log_exists(m->dirs[i].dir, &name);
        if (!step_end(a) && err == 0)
            plog_drop(taken.log);
        if (a->abandoned)
            return (struct taken_log){.dir = i};
        if (err == ERR_NOTFOUND)
            continue;
        if (is_still_kept) // descriptors or space may be short only for a moment
            replica_postpone(m, d);
        if (err != 0)
            log_error(m->env->log, "log", "kept log cannot be opened yet", "log=%s-%d reason=%s", topic,
                      d->index, why.text);
        else
            (void)atomic_fetch_add(&m->dirs[i].partitions, 1);
        a->took_logs = true;
        taken.dir = i;
        break;
    }
    return taken;
}
