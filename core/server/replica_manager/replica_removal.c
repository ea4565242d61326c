// SPDX-License-Identifier: Apache-2.0
// Removes the files of deleted segments and partitions once their delay is over, or their disk is full.
#include "core/base/mem.h"
#include "core/server/replica_manager/copy_room.h"
#include "core/server/replica_manager/replica_internal.h"

#define REMOVAL_AGAIN_MS 10000 // after one that failed
#define REMOVAL_THREADS_MAX 32 // freeing blocks mostly waits for the disk
#define REMOVALS_PER_THREAD 64 // fewer are not worth a thread

static void put_back(struct replica_manager *m, struct pending_deletion *d)
{
    mutex_lock(&m->lock);
    d->next = m->pending_deletions;
    m->pending_deletions = d;
    mutex_unlock(&m->lock);
}

static void defer_deletion(struct replica_manager *m, struct pending_deletion *d, int64_t delay_ms)
{
    d->due = node_clock(m->env->node) + (mono_us)(delay_ms > 0 ? delay_ms : 0) * 1000;
    put_back(m, d);
}

struct pending_deletion *replica_defer_deletion_begin_locked(struct partition *p,
                                                             const struct plog_pending_deletion *files)
{
    MUST_HOLD(&p->io_lock);
    MUST_HOLD(&p->lock);
    struct pending_deletion *d = mem_zalloc(sizeof *d);
    d->files = *files;
    d->segments = (struct pending_segments){.owner = {p->topic_id, p->index, p->dir, p->state.log_start},
                                            .files = &d->files};
    if (!p->rules->tier.enabled && replica_removed_undo_ms(p->env) > 0) {
        d->grace_ms = REMOVED_GRACE_MS;
        d->rest_ms = files->delay_ms - REMOVED_GRACE_MS;
    }
    replica_removed_watch(p->env, &d->segments);
    return d;
}

void replica_defer_deletion_finish(struct replica_manager *m, struct pending_deletion *d)
{
    (void)replica_removed_keep(m->env, &d->segments);
    d->grace_end = node_clock(m->env->node) + ((mono_us)d->grace_ms * 1000);
    defer_deletion(m, d, d->grace_ms > 0 ? d->grace_ms : d->files.delay_ms);
}

void replica_defer_deletion_directory(struct replica_manager *m, struct log_dir *dir, const char *topic,
                                      partition_id partition, const char uuid_text[33], int64_t delay_ms,
                                      int64_t bytes)
{
    struct pending_deletion *d = mem_zalloc(sizeof *d);
    d->dir = dir;
    d->bytes = bytes;
    replica_dir_of(m->env, dir)->releasing += bytes;
    d->topic = mem_strdup(topic);
    d->partition = partition;
    memcpy(d->uuid_text, uuid_text, sizeof d->uuid_text);
    defer_deletion(m, d, delay_ms);
}

// False: it has to be tried again.
static bool remove_pending(struct replica_manager *m, struct pending_deletion *d)
{
    if (d->dir == NULL) {
        replica_removed_unwatch(m->env, &d->segments);
        plog_pending_deletion_remove(&d->files);
        return true;
    }
    int err = log_dir_remove_deleted(d->dir, d->topic, d->partition, d->uuid_text, NULL);
    return err == 0 || err == ERR_NOTFOUND || log_dir_is_offline(d->dir);
}

void replica_pending_deletion_free(struct pending_deletion *d)
{
    mem_free(d->topic);
    mem_free(d);
}

struct removal {
    struct replica_manager *manager;
    struct pending_deletion *due; // under the manager's lock
};

// An event may have arrived since. If the replica has left, the path may be another log's by now. False: try
// again.
static bool keep_for_undo(struct replica_manager *m, struct pending_deletion *d)
{
    const struct segments_owner *owner = &d->segments.owner;
    struct partition *p = replica_manager_find(m, &owner->topic, owner->index);
    bool is_done = p == NULL || p->dir != owner->dir || replica_removed_keep(m->env, &d->segments);
    partition_unref(p);
    return is_done;
}

// True: the segments have yet to wait.
static bool review_segments(struct replica_manager *m, struct pending_deletion *d)
{
    const struct segments_owner *owner = &d->segments.owner;
    if (!keep_for_undo(m, d) && d->rest_ms <= 0)
        d->rest_ms = REMOVED_GRACE_MS;
    return d->rest_ms > 0 && owner->dir != NULL && !log_dir_is_full(owner->dir);
}

static void remove_cb(void *data, unsigned thread)
{
    struct removal *r = data;
    for (;;) {
        mutex_lock(&r->manager->lock);
        struct pending_deletion *d = r->due;
        r->due = d != NULL ? d->next : NULL;
        mutex_unlock(&r->manager->lock);
        if (d == NULL) {
            return;
        }
        if (d->dir == NULL && review_segments(r->manager, d)) {
            int64_t rest_ms = d->rest_ms;
            d->rest_ms = 0;
            defer_deletion(r->manager, d, rest_ms);
        } else if (remove_pending(r->manager, d)) {
            if (d->dir != NULL) {
                replica_dir_of(r->manager->env, d->dir)->releasing -= d->bytes;
            }
            replica_pending_deletion_free(d);
        } else {
            d->has_failed = true;
            defer_deletion(r->manager, d, REMOVAL_AGAIN_MS);
        }
    }
}

static bool lies_in(const struct pending_deletion *d, const struct log_dir *dir)
{
    if (d->dir != NULL) {
        return d->dir == dir;
    }
    size_t len = strlen(log_dir_path(dir));
    return strncmp(d->files.dir_path, log_dir_path(dir), len) == 0 && d->files.dir_path[len] == '/';
}

static bool is_on_full_disk(struct replica_manager *m, const struct pending_deletion *d)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        const struct log_dir *dir = m->dirs[i].dir;
        if (dir != NULL && log_dir_is_full(dir) && lies_in(d, dir)) {
            return true;
        }
    }
    return false;
}

static bool holds_up_a_move(struct replica_manager *m, const struct pending_deletion *d)
{
    return d->dir != NULL && copy_room_is_lacking(m->env, replica_dir_of(m->env, d->dir));
}

// Segments that an undo may yet claim keep their time.
static bool holds_up_a_restore(struct replica_manager *m, const struct pending_deletion *d)
{
    for (unsigned i = 0; d->grace_ms == 0 && i < m->dirs_count; i++) {
        if (copy_room_holds_up_restore(m->env, &m->dirs[i]) && lies_in(d, m->dirs[i].dir)) {
            return true;
        }
    }
    return false;
}

static bool is_in_the_way(struct replica_manager *m, const struct pending_deletion *d)
{
    return is_on_full_disk(m, d) || holds_up_a_move(m, d) || holds_up_a_restore(m, d);
}

// Segments can leave a log before the broker hears of their trim. A start removes all such files, so a crash
// would leave nothing to undo. So they are kept as soon as the event is there, not when their grace ends.
static bool may_have_late_event(struct replica_manager *m, const struct pending_deletion *d, mono_us now)
{
    return now < d->grace_end && replica_removed_has_news(m->env, &d->segments);
}

static void keep_for_late_events(struct replica_manager *m, struct pending_deletion *list)
{
    while (list != NULL) {
        struct pending_deletion *d = list;
        list = d->next;
        (void)keep_for_undo(m, d); // the end of the grace tries again
        put_back(m, d);
    }
}

void replica_removal_run(struct replica_manager *m)
{
    mono_us now = node_clock(m->env->node);
    struct removal r = {.manager = m};
    struct pending_deletion *with_news = NULL;
    unsigned count = 0;
    mutex_lock(&m->lock);
    for (struct pending_deletion **at = &m->pending_deletions; *at != NULL;) {
        struct pending_deletion *d = *at;
        bool is_due = d->due <= now || (!d->has_failed && is_in_the_way(m, d));
        if (!is_due && !may_have_late_event(m, d, now)) {
            at = &d->next;
            continue;
        }
        struct pending_deletion **list = is_due ? &r.due : &with_news;
        *at = d->next;
        d->next = *list;
        *list = d;
        count += is_due;
    }
    mutex_unlock(&m->lock);
    keep_for_late_events(m, with_news);
    unsigned threads = 1 + count / REMOVALS_PER_THREAD;
    node_run_parallel(m->env->node, "remove", threads < REMOVAL_THREADS_MAX ? threads : REMOVAL_THREADS_MAX,
                      remove_cb, &r);
}

bool replica_removal_due(struct replica_manager *m)
{
    mutex_lock(&m->lock);
    bool any = m->pending_deletions != NULL;
    mutex_unlock(&m->lock);
    return any;
}
