// SPDX-License-Identifier: Apache-2.0
// Reviews what is set aside: sums it up, drops what the logs have got back or what has expired, and evicts
// what exceeds the bound or fills the disk.
#include "core/server/replica_manager/replica_aside.h"

#include <stdio.h>

#include "core/base/backoff.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/cutoff_limit.h"
#include "core/controller/loss/losses.h"
#include "core/controller/loss/restores.h"
#include "core/server/tier/cache/remote_cache.h"
#include "core/server/replica_manager/replica_held.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/replica_uncommitted.h"
#include "core/server/replica_manager/undo/replica_removed.h"
#include "storage/journal/journal_replay.h"
#include "storage/layout.h"
#include "storage/aside/log_aside.h"

#define ROOM_WHEN_FULL_BYTES (16ULL << 20) // freed beyond the minimum, so that appends can go on

#define COMPARE_MS_MAX 3600000 // between two reviews for a log that may yet get a file's records back

#define UNCOMMITTED_KEPT_MS (24LL * 3600 * 1000) // where kraft.undo.ms is 0, as in an upgraded cluster

struct replica_aside {
    struct mutex lock;                      // for `image`
    const struct image *image;              // the latest, with a reference; NULL before the first
    atomic_bool sparing;                    // a review has kept files for a loss
    _Atomic mono_us compare_at;             // of the next of those reviews; 0 none
    uint32_t comparisons;                   // since the last change
    _Atomic int64_t limit;                  // kraft.log.cutoff.max.bytes
    _Atomic int64_t bytes[][ASIDE_REASONS]; // for each log directory
};

// The first review is asked for with the first image, which also sets the limit.
struct replica_aside *replica_aside_create(unsigned dirs_count)
{
    struct replica_aside *a = mem_zalloc(sizeof *a + dirs_count * sizeof a->bytes[0]);
    mutex_init(&a->lock, LOCK_LEAF);
    atomic_init(&a->limit, INT64_MAX);
    return a;
}

void replica_aside_destroy(struct replica_aside *a)
{
    image_unref(a->image);
    mutex_fini(&a->lock);
    mem_free(a);
}

void replica_aside_follow(struct replica_manager *m, const struct image *image)
{
    mutex_lock(&m->aside->lock);
    const struct image *before = m->aside->image;
    m->aside->image = image_ref(image);
    mutex_unlock(&m->aside->lock);
    image_unref(before);
}

void replica_aside_set_limit(struct replica_manager *m, int64_t bytes)
{
    bool spared = atomic_exchange(&m->aside->sparing, false); // a confirmation is a change of configs too
    if (atomic_exchange(&m->aside->limit, bytes) != bytes || spared)
        replica_aside_changed(m);
}

void replica_aside_changed(struct replica_manager *m)
{
    atomic_store(&m->env->aside_changed, true);
}

int64_t replica_aside_bytes(const struct replica_manager *m, unsigned dir, enum aside_reason reason)
{
    return atomic_load(&m->aside->bytes[dir][reason]);
}

int64_t replica_aside_dropped_bytes(const struct replica_manager *m)
{
    return atomic_load(&m->env->aside_dropped);
}

static bool can_make_room(const struct replica_manager *m, unsigned dir)
{
    if (!replica_manager_dir_is_online(m, dir))
        return false;
    if (!log_dir_is_full(m->dirs[dir].dir))
        return m->dirs[dir].copy_lacks_room && replica_aside_bytes(m, dir, ASIDE_REPLACED) > 0;
    for (enum aside_reason reason = 0; aside_reason_is_evictable(reason); reason++)
        if (replica_aside_bytes(m, dir, reason) > 0)
            return true;
    return false;
}

static bool is_time_to_compare(const struct replica_manager *m)
{
    mono_us at = atomic_load(&m->aside->compare_at);
    return at != 0 && node_clock(m->env->node) >= at;
}

bool replica_aside_review_due(struct replica_manager *m)
{
    bool due = atomic_load(&m->env->aside_changed) || is_time_to_compare(m);
    for (unsigned i = 0; i < m->dirs_count && !due; i++)
        due = can_make_room(m, i);
    return due;
}

uint64_t replica_aside_limit(const struct replica_manager *m, unsigned dir)
{
    int64_t limit = atomic_load(&m->aside->limit);
    uint64_t available, total;
    bool sized = limit < 0 && log_dir_room(m->dirs[dir].dir, &available, &total) == 0;
    return (uint64_t)cutoff_limit_bytes(limit, sized ? (int64_t)total : 0);
}

// A directory counts as full for a few seconds more, so the file system is asked how full it still is.
static uint64_t shortage_of(struct log_dir *dir)
{
    return log_dir_is_full(dir) ? log_aside_shortage(dir, ROOM_WHEN_FULL_BYTES) : 0;
}

// With a reference; NULL before the first.
static const struct image *latest_image(struct replica_aside *a)
{
    mutex_lock(&a->lock);
    const struct image *image = a->image ? image_ref(a->image) : NULL;
    mutex_unlock(&a->lock);
    return image;
}

static void add_partition(struct hmap *partitions, struct arena *arena, const struct image *image,
                          struct uuid topic, partition_id index)
{
    struct slice name = topic_name(image_topic(image, topic));
    (void)hmap_put(partitions, slice_str(arena_printf(arena, SLICE_FMT "-%d", SLICE_ARG(name), index)),
                   arena);
}

// Marks the files that may be the only copy of a loss or a restore which nobody has confirmed.
static void spare_losses(struct replica_aside *a, struct aside_list *list)
{
    const struct image *image = latest_image(a);
    struct arena arena;
    struct hmap partitions; // "TOPIC-N" of each
    arena_init(&arena);
    hmap_init_for_peers(&partitions, HMAP_SLICE);
    int32_t count = 0;
    struct record_loss *losses = image ? losses_list(image, &arena, &count) : NULL;
    for (int32_t i = 0; i < count; i++)
        add_partition(&partitions, &arena, image, losses[i].topic_id, losses[i].partition);
    const struct restore *restores = image ? restores_list(image, &arena, &count) : NULL;
    for (int32_t i = 0; i < count; i++)
        add_partition(&partitions, &arena, image, restores[i].topic_id, restores[i].partition);
    for (struct aside_item *item = list->items; item < list->items + list->count; item++) {
        item->spared = (item->reason == ASIDE_UNCONFIRMED || item->reason == ASIDE_COMMITTED) &&
                       hmap_get(&partitions, slice_of(item->name, strcspn(item->name, "/")));
        if (item->spared)
            atomic_store(&a->sparing, true);
    }
    hmap_fini(&partitions);
    arena_fini(&arena);
    image_unref(image);
}

// Returns the bytes freed. Only a full disk takes the files of a loss, and it takes them last.
static uint64_t free_bytes(struct replica_aside *a, struct log_dir *dir, struct aside_list *list,
                           uint64_t excess, uint64_t shortage)
{
    if (excess == 0 && shortage == 0)
        return 0;
    spare_losses(a, list);
    uint64_t freed = log_aside_evict(dir, list, excess > shortage ? excess : shortage, ASIDE_COMMITTED);
    if (freed >= shortage)
        return freed;
    for (size_t i = 0; i < list->count; i++)
        list->items[i].spared = false;
    return freed + log_aside_evict(dir, list, shortage - freed, ASIDE_COMMITTED);
}

// Strays, tails and a mirror's old copies do not count against the limit: one of them would leave no room for
// anything else.
static void evict(struct replica_manager *m, unsigned index, struct aside_list *list, bool copy_waits)
{
    struct log_dir *dir = m->dirs[index].dir;
    uint64_t for_copy = copy_waits ? log_aside_evict(dir, list, UINT64_MAX, ASIDE_REPLACED) : 0;
    m->env->aside_dropped += (int64_t)for_copy;
    uint64_t held = 0, limit = replica_aside_limit(m, index), shortage = shortage_of(dir);
    for (size_t i = 0; i < list->count; i++)
        held += list->items[i].reason >= ASIDE_TAIL || list->items[i].removed ? 0 : list->items[i].bytes;
    uint64_t excess = held > limit ? held - limit : 0;
    m->env->aside_dropped += (int64_t)free_bytes(m->aside, dir, list, excess, shortage);
    for (const struct aside_item *item = list->items; item < list->items + list->count; item++)
        if (item->removed)
            log_write(m->env->log, item->reason == ASIDE_COMMITTED ? LOG_LEVEL_ERROR : LOG_LEVEL_WARN, "log",
                      "deleted a cutoff file to free space", "dir=%s name=%s bytes=%llu cause=%s",
                      log_dir_path(dir), item->name, (unsigned long long)item->bytes,
                      shortage + for_copy > excess ? "the disk is full" : CUTOFF_LIMIT_KEY);
}

// With a reference; NULL if this broker has no such replica.
static struct partition *partition_of(struct replica_manager *m, const struct aside_item *cutoff)
{
    char folder[LAYOUT_PATH_BYTES], name[250];
    partition_id index = 0;
    enum log_dir_kind kind;
    (void)snprintf(folder, sizeof folder, "%.*s", (int)strcspn(cutoff->name, "/"), cutoff->name);
    const struct image *image = latest_image(m->aside);
    const struct image_topic *t = image && log_dir_parse_name(folder, name, &index, &kind)
                                      ? image_topic_named(image, slice_str(name))
                                      : NULL;
    struct uuid id = t ? topic_id(t) : UUID_ZERO;
    image_unref(image);
    return replica_manager_find(m, &id, index);
}

// Returns whether a later comparison may find more.
static bool drop_held(struct replica_manager *m, struct log_dir *dir, struct aside_list *list)
{
    bool again = false;
    for (struct aside_item *item = list->items; item < list->items + list->count; item++) {
        bool was_cut = item->reason == ASIDE_RECOVERY || item->reason == ASIDE_UNCONFIRMED ||
                       item->reason == ASIDE_COMMITTED;
        struct partition *p = was_cut && !item->removed ? partition_of(m, item) : NULL;
        enum held held = p ? replica_holds(p, dir, item) : HELD_NOT;
        partition_unref(p);
        again |= held == HELD_NOT_YET;
        if (held == HELD_WHOLE && log_aside_remove(dir, item, NULL) == 0)
            log_info(m->env->log, "log", "deleted a cutoff file whose records are in the log again",
                     "dir=%s name=%s", log_dir_path(dir), item->name);
    }
    return again;
}

time_ms replica_aside_expiry(struct replica_manager *m, struct log_dir *dir, const struct aside_item *item)
{
    struct partition *p = item->reason == ASIDE_UNCONFIRMED && !item->removed ? partition_of(m, item) : NULL;
    if (!p)
        return -1;
    const struct image *image = latest_image(m->aside);
    bool expires = replica_never_acknowledged(p, image, dir, item);
    image_unref(image);
    partition_unref(p);
    int64_t undo_ms = replica_removed_undo_ms(m->env);
    time_ms until;
    if (!expires || __builtin_add_overflow(item->time, undo_ms > 0 ? undo_ms : UNCOMMITTED_KEPT_MS, &until))
        return -1;
    return until;
}

static void drop_expired(struct replica_manager *m, struct log_dir *dir, struct aside_list *list)
{
    time_ms now = node_wall(m->env->node);
    for (struct aside_item *item = list->items; item < list->items + list->count; item++) {
        time_ms until = replica_aside_expiry(m, dir, item);
        if (until >= 0 && until <= now && log_aside_remove(dir, item, NULL) == 0)
            log_info(m->env->log, "log", "deleted a cutoff file whose writes were never acknowledged",
                     "dir=%s name=%s bytes=%llu", log_dir_path(dir), item->name,
                     (unsigned long long)item->bytes);
    }
}

// Returns whether to compare again.
static bool review_dir(struct replica_manager *m, unsigned index, bool compares)
{
    struct aside_list list;
    bool again = false;
    if (log_aside_list(m->dirs[index].dir, &list, NULL) == 0) {
        int64_t bytes[ASIDE_REASONS] = {0};
        bool copy_waits = atomic_exchange(&m->dirs[index].copy_lacks_room, false);
        if (list.count > 0)
            evict(m, index, &list, copy_waits);
        if (list.count > 0 && compares) {
            again = drop_held(m, m->dirs[index].dir, &list);
            drop_expired(m, m->dirs[index].dir, &list);
        }
        for (size_t i = 0; i < list.count; i++)
            bytes[list.items[i].reason] += list.items[i].removed ? 0 : (int64_t)list.items[i].bytes;
        for (int reason = 0; reason < ASIDE_REASONS; reason++)
            atomic_store(&m->aside->bytes[index][reason], bytes[reason]);
        if (bytes[ASIDE_RECOVERY] == 0)
            journal_replay_forget_incomplete(m->dirs[index].dir);
    }
    aside_list_fini(&list);
    return again;
}

void replica_aside_review(struct replica_manager *m)
{
    remote_cache_review(m->env->remote); // copies go before records that may have no other
    struct replica_aside *a = m->aside;
    bool changed = atomic_exchange(&m->env->aside_changed, false);
    bool compares = changed || is_time_to_compare(m);
    bool again = false;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        bool is_short =
            can_make_room(m, i) && (m->dirs[i].copy_lacks_room || shortage_of(m->dirs[i].dir) > 0);
        if (is_short || (compares && replica_manager_dir_is_online(m, i)))
            again |= review_dir(m, i, compares);
    }
    if (!compares)
        return;
    a->comparisons = changed ? 1 : a->comparisons + 1;
    mono_us pause = 1000ULL * backoff_ms(REPLICA_ASIDE_REVIEW_MS, COMPARE_MS_MAX, a->comparisons);
    atomic_store(&a->compare_at, again ? node_clock(m->env->node) + pause : 0);
}
