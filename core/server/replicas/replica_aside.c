// SPDX-License-Identifier: Apache-2.0
// Reviews what is set aside: sums it up, and evicts what exceeds the bound or fills the disk.
#include "core/server/replicas/replica_aside.h"

#include "core/base/mem.h"
#include "core/server/remote/remote_cache.h"
#include "core/server/replicas/replica_internal.h"
#include "storage/log/log_aside.h"

#define DISK_SHARE 10                      // the default bound is this fraction of the file system
#define UNKNOWN_DISK_LIMIT (10ULL << 30)   // or this, if its size is not known
#define ROOM_WHEN_FULL_BYTES (16ULL << 20) // freed beyond the minimum, so that appends can go on

struct replica_aside {
    _Atomic int64_t limit;                  // kraft.log.cutoff.max.bytes
    _Atomic int64_t bytes[][ASIDE_REASONS]; // for each log directory
};

// The first review is asked for with the first image, which also sets the limit.
struct replica_aside *replica_aside_create(unsigned dirs_count)
{
    struct replica_aside *a = mem_zalloc(sizeof *a + dirs_count * sizeof a->bytes[0]);
    atomic_init(&a->limit, INT64_MAX);
    return a;
}

void replica_aside_destroy(struct replica_aside *a)
{
    mem_free(a);
}

void replica_aside_set_limit(struct replica_manager *m, int64_t bytes)
{
    if (atomic_exchange(&m->aside->limit, bytes) != bytes)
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
    if (!replica_manager_dir_is_online(m, dir) || !log_dir_is_full(m->dirs[dir].dir))
        return false;
    for (enum aside_reason reason = 0; aside_reason_is_evictable(reason); reason++)
        if (replica_aside_bytes(m, dir, reason) > 0)
            return true;
    return false;
}

bool replica_aside_review_due(struct replica_manager *m)
{
    bool due = atomic_load(&m->env->aside_changed);
    for (unsigned i = 0; i < m->dirs_count && !due; i++)
        due = can_make_room(m, i);
    return due;
}

uint64_t replica_aside_limit(const struct replica_manager *m, unsigned dir)
{
    int64_t limit = atomic_load(&m->aside->limit);
    uint64_t available, total;
    if (limit >= 0)
        return (uint64_t)limit;
    return log_dir_space(m->dirs[dir].dir, &available, &total) == 0 && total > 0 ? total / DISK_SHARE
                                                                                 : UNKNOWN_DISK_LIMIT;
}

// A directory counts as full for a few seconds more, so the file system is asked how full it still is.
static uint64_t shortage_of(struct log_dir *dir)
{
    return log_dir_is_full(dir) ? log_aside_shortage(dir, ROOM_WHEN_FULL_BYTES) : 0;
}

// Strays do not count: one of them would leave no room for anything else.
static void evict(struct replica_manager *m, unsigned index, struct aside_list *list)
{
    struct log_dir *dir = m->dirs[index].dir;
    uint64_t held = 0, limit = replica_aside_limit(m, index), shortage = shortage_of(dir);
    for (size_t i = 0; i < list->count; i++)
        held += list->items[i].reason == ASIDE_STRAY ? 0 : list->items[i].bytes;
    uint64_t excess = held > limit ? held - limit : 0;
    m->env->aside_dropped +=
        (int64_t)log_aside_evict(dir, list, excess > shortage ? excess : shortage, ASIDE_COMMITTED);
    for (const struct aside_item *item = list->items; item < list->items + list->count; item++)
        if (item->removed)
            log_write(m->env->log, item->reason == ASIDE_COMMITTED ? LOG_LEVEL_ERROR : LOG_LEVEL_WARN, "log",
                      "deleted a cutoff file to free space", "dir=%s name=%s bytes=%llu cause=%s",
                      log_dir_path(dir), item->name, (unsigned long long)item->bytes,
                      shortage > excess ? "the disk is full" : "kraft.log.cutoff.max.bytes");
}

static void review_dir(struct replica_manager *m, unsigned index)
{
    struct aside_list list;
    if (log_aside_list(m->dirs[index].dir, &list, NULL) == 0) {
        int64_t bytes[ASIDE_REASONS] = {0};
        if (list.count > 0)
            evict(m, index, &list);
        for (size_t i = 0; i < list.count; i++)
            bytes[list.items[i].reason] += list.items[i].removed ? 0 : (int64_t)list.items[i].bytes;
        for (int reason = 0; reason < ASIDE_REASONS; reason++)
            atomic_store(&m->aside->bytes[index][reason], bytes[reason]);
    }
    aside_list_fini(&list);
}

void replica_aside_review(struct replica_manager *m)
{
    remote_cache_review(m->env->remote); // copies go before records that may have no other
    bool changed = atomic_exchange(&m->env->aside_changed, false);
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (changed ? replica_manager_dir_is_online(m, i)
                    : can_make_room(m, i) && shortage_of(m->dirs[i].dir) > 0)
            review_dir(m, i);
}
