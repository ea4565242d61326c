// SPDX-License-Identifier: Apache-2.0
// The table of this broker's partitions, its opening and its closing.
#include "core/server/replica_manager/replica_manager.h"

#include "core/base/assert.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/server/replica_manager/replica_retirement.h"
#include "core/server/tier/cache/remote_cache.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/undo/replica_kept.h"
#include "core/server/replica_manager/undo/replica_removed.h"
#include "core/server/replica_manager/replica_retention.h"
#include "core/server/replica_manager/retention_report.h"
#include "core/server/replica_manager/unacknowledged_tails.h"
#include "core/server/partition/traffic.h"
#include "core/server/replica_manager/undo/premature_expiry.h"

#define OPEN_FILES_MAX 8192  // descriptors kept open without being in use, where nothing is said
#define CLOSED_PER_THREAD 64 // fewer logs are not worth a thread
#define MANY_LOGS 1000       // a stop with fewer takes well under a second

static void start_writers(struct replica_manager *m)
{
    for (struct replica_dir *d = m->dirs; d < m->dirs + m->dirs_count; d++) {
        if (d->dir != NULL) {
            d->flusher = flusher_create(m, d->dir);
            d->group_sync = group_sync_create(m, d->dir, d->flusher);
            d->write_behind = write_behind_create(m->env, d->dir);
        }
    }
}

static struct log_dir *usable_dir_cb(void *data, unsigned index)
{
    const struct replica_manager *m = data;
    bool usable = replica_manager_dir_is_online(m, index) && !replica_manager_dir_is_cordoned(m, index);
    return usable ? m->dirs[index].dir : NULL;
}

static void wake_reader_cb(struct partition *p, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    partition_wake_watches_locked(p, 0, true, wl);
    mutex_unlock(&p->lock);
    partition_unref(p);
}

static struct remote_cache *create_remote_cache(struct replica_manager *m)
{
    return remote_cache_create(&(struct remote_cache_opts){.node = m->env->node,
                                                           .log = m->env->log,
                                                           .store = m->env->store,
                                                           .config = m->env->settings->config,
                                                           .open_files_max = m->env->settings->open_files_max,
                                                           .dirs_count = m->env->settings->log_dirs_count,
                                                           .data = m,
                                                           .usable_dir = usable_dir_cb,
                                                           .hold = partition_ref,
                                                           .wake = wake_reader_cb});
}

int replica_manager_open(struct broker_env *env, struct replica_manager **out, struct errmsg *msg)
{
    struct replica_manager *m = mem_zalloc(sizeof *m);
    m->env = env;
    env->want_flush = group_sync_want;
    m->env->traffic = traffic_create(env->loops_count);
    log_tails_init(&m->env->tails, env->loops_count, env->tails_budget);
    m->aside = replica_aside_create(env->settings->log_dirs_count);
    m->kept = replica_kept_create(m);
    replica_removed_open(m);
    m->retention = replica_retention_create(m);
    m->retention_report = retention_report_create();
    m->premature_expiries = premature_expiries_create();
    m->files =
        file_cache_new(env->settings->open_files_max > 0 ? env->settings->open_files_max : OPEN_FILES_MAX);
    file_cache_borrow_from(m->files, env->settings->file_lender);
    mutex_init(&m->lock, LOCK_REPLICAS);
    hmap_init(&m->topics, HMAP_UUID);
    hmap_init(&m->stored, HMAP_SLICE);
    list_init(&m->postponed);
    for (unsigned i = 0; i < THROTTLE_KINDS; i++) {
        throttle_init(&m->env->throttles[i]);
    }
    replica_retirements_init(m);
    replica_placements_init(m);
    env->remote = create_remote_cache(m);
    int err = replica_dirs_open(m, msg);
    if (err != 0) {
        (void)replica_manager_close(m, LOG_DIR_SAME_EPOCH, NULL);
        return err;
    }
    replica_retention_load_time(m);
    m->unacknowledged = unacknowledged_tails_take(m);
    start_writers(m);
    m->opened = true;
    *out = m;
    return 0;
}

struct partition *replica_table_get(const struct hmap *topics, struct uuid topic_id, partition_id index)
{
    const struct topic_replicas *t = hmap_get_uuid(topics, topic_id);
    return t != NULL && index >= 0 && index < t->slots_count ? t->slots[index] : NULL;
}

struct partition *replica_table_put(struct hmap *topics, struct partition *p)
{
    struct topic_replicas *t = hmap_get_uuid(topics, p->topic_id);
    if (t == NULL) {
        t = mem_zalloc(sizeof *t);
        t->id = p->topic_id;
        (void)hmap_put_uuid(topics, t->id, t);
    }
    if (p->index >= t->slots_count) {
        int32_t want = p->index + 1 + t->slots_count / 4;
        t->slots = mem_realloc(t->slots, (size_t)want * sizeof *t->slots);
        memset(t->slots + t->slots_count, 0, (size_t)(want - t->slots_count) * sizeof *t->slots);
        t->slots_count = want;
    }
    struct partition *old = t->slots[p->index];
    t->slots[p->index] = p;
    t->used += old == NULL;
    return old;
}

struct partition *replica_manager_find(struct replica_manager *m, const struct uuid *topic_id,
                                       partition_id index)
{
    mutex_lock(&m->lock);
    struct partition *p = replica_table_get(&m->topics, *topic_id, index);
    if (p != NULL) {
        (void)partition_ref(p);
    }
    mutex_unlock(&m->lock);
    return p;
}

void replica_manager_each(struct replica_manager *m, void (*each)(void *data, struct partition *p),
                          void *data)
{
    mutex_lock(&m->lock);
    size_t count = 0;
    size_t at = 0;
    const struct hmap_slot *slot;
    while ((slot = hmap_next(&m->topics, &at)) != NULL) {
        count += (size_t)((struct topic_replicas *)slot->value)->used;
    }
    struct partition **all = mem_alloc(count * sizeof *all);
    size_t n = 0;
    at = 0;
    while ((slot = hmap_next(&m->topics, &at)) != NULL) {
        struct topic_replicas *t = slot->value;
        for (int32_t i = 0; i < t->slots_count; i++) {
            if (t->slots[i] != NULL) {
                all[n++] = partition_ref(t->slots[i]);
            }
        }
    }
    mutex_unlock(&m->lock);
    MUST(n == count);
    for (size_t i = 0; i < n; i++) {
        each(data, all[i]);
        partition_unref(all[i]);
    }
    mem_free(all);
}

unsigned replica_manager_dirs(const struct replica_manager *m)
{
    return m->dirs_count;
}

struct log_dir *replica_manager_dir(const struct replica_manager *m, unsigned index)
{
    return m->dirs[index].dir;
}

void replica_manager_set_stored_end(struct replica_manager *m, log_offset end)
{
    atomic_store(&m->stored_end, end);
}

bool replica_manager_lacks_descriptors(const struct replica_manager *m)
{
    return file_cache_is_starved(m->files);
}

bool replica_manager_dir_is_online(const struct replica_manager *m, unsigned index)
{
    return m->dirs[index].dir != NULL && !log_dir_is_offline(m->dirs[index].dir);
}

uint64_t replica_manager_dir_backlog(const struct replica_manager *m, unsigned index)
{
    return m->dirs[index].write_behind != NULL ? write_behind_backlog(m->dirs[index].write_behind) : 0;
}

// The logs that a stop closes. Each writes several files, so threads share them.
struct closing {
    struct checkpoint_writer unacknowledged;
    struct partition_log **logs;
    size_t count, cap;
    atomic_size_t next;
    atomic_int first_error;
    struct errmsg *msg; // of the first error; may be NULL
};

static void add_log(struct closing *c, struct partition_log *log)
{
    if (c->count == c->cap) {
        c->cap = c->cap > 0 ? 2 * c->cap : CLOSED_PER_THREAD;
        c->logs = mem_realloc(c->logs, c->cap * sizeof *c->logs);
    }
    c->logs[c->count++] = log;
}

static void close_partition(struct closing *c, struct partition *p)
{
    struct wake_list wl = {.count = 0};
    mutex_lock(&p->lock);
    struct partition_log *log = p->log;
    partition_end_waits_locked(p, KE_NOT_LEADER_OR_FOLLOWER, &wl);
    unacknowledged_tails_add_locked(&c->unacknowledged, p);
    p->log = NULL;
    p->deleted = true;
    mutex_unlock(&p->lock);
    if (log != NULL) {
        add_log(c, log);
    }
    partition_unref(p);
}

static void close_logs_cb(void *data, unsigned thread)
{
    struct closing *c = data;
    for (size_t i; (i = atomic_fetch_add(&c->next, 1)) < c->count;) {
        struct errmsg why = {""};
        int err = (c->count >= MANY_LOGS ? plog_close_one_of_many : plog_close)(c->logs[i], &why), none = 0;
        if (err != 0 && atomic_compare_exchange_strong(&c->first_error, &none, err)) {
            (void)err_set(c->msg, err, "%s", why.text);
        }
    }
}

static int close_logs(struct replica_manager *m, struct closing *c)
{
    size_t threads = (size_t)m->env->recovery_threads * m->dirs_count, useful = c->count / CLOSED_PER_THREAD;
    threads = threads < useful ? threads : useful;
    node_run_parallel(NULL, "close", threads > 1 ? (unsigned)threads : 1, close_logs_cb, c);
    mem_free(c->logs);
    return c->first_error;
}

// An event may have arrived after its segments were deleted. The next start removes every *.deleted file, so
// a rolling restart would leave no copy for the undo. The segments therefore get their last look now.
static void keep_removed_segments(struct replica_manager *m)
{
    for (struct pending_deletion *d = m->pending_deletions; d != NULL; d = d->next) {
        const struct segments_owner *owner = &d->segments.owner;
        struct partition *p = d->dir == NULL ? replica_manager_find(m, &owner->topic, owner->index) : NULL;
        if (p != NULL && p->dir == owner->dir) {
            (void)replica_removed_keep(m->env, &d->segments);
        }
        partition_unref(p);
    }
}

int replica_manager_close(struct replica_manager *m, broker_epoch epoch, struct errmsg *msg)
{
    keep_removed_segments(m);
    replica_retirements_fini(m);
    replica_placements_fini(m);
    remote_cache_destroy(m->env->remote);
    for (unsigned i = 0; i < m->dirs_count; i++) {
        group_sync_destroy(m->dirs[i].group_sync);
        flusher_destroy(m->dirs[i].flusher);
        write_behind_destroy(m->dirs[i].write_behind);
    }
    struct closing closing = {.msg = msg};
    checkpoint_begin(&closing.unacknowledged);
    size_t at = 0;
    const struct hmap_slot *slot;
    while ((slot = hmap_next(&m->topics, &at)) != NULL) {
        struct topic_replicas *t = slot->value;
        for (int32_t i = 0; i < t->slots_count; i++) {
            if (t->slots[i] != NULL) {
                close_partition(&closing, t->slots[i]);
            }
        }
        mem_free(t->slots);
        mem_free(t);
    }
    at = 0;
    while ((slot = hmap_next(&m->stored, &at)) != NULL) {
        for (struct stored_log *s = slot->value, *next; s != NULL; s = next) {
            next = s->twin;
            add_log(&closing, s->log);
            mem_free(s->name);
            mem_free(s);
        }
    }
    partitions_forget_tails(&m->env->tails);
    while (m->stranded != NULL) {
        struct stranded *s = m->stranded;
        m->stranded = s->next;
        close_partition(&closing, s->partition);
        mem_free(s);
    }
    unacknowledged_tails_store(m, &closing.unacknowledged);
    unacknowledged_tails_free(m->unacknowledged);
    int first_error = close_logs(m, &closing);
    while (m->pending_deletions != NULL) { // what is left is removed at the next start
        struct pending_deletion *d = m->pending_deletions;
        m->pending_deletions = d->next;
        replica_removed_unwatch(m->env, &d->segments);
        plog_pending_deletion_fini(&d->files);
        replica_pending_deletion_free(d);
    }
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (m->dirs[i].dir != NULL) {
            int err = log_dir_close(m->dirs[i].dir, epoch, first_error == 0 ? msg : NULL);
            m->dirs[i].dir = NULL;
            first_error = first_error == 0 ? err : first_error;
        }
    }
    mem_free(m->dirs);
    hmap_fini(&m->topics);
    hmap_fini(&m->stored);
    for (struct list_node *n; (n = list_pop(&m->postponed)) != NULL;) {
        mem_free(LIST_ENTRY(n, struct postponed_replica, link));
    }
    mutex_fini(&m->lock);
    for (unsigned i = 0; i < THROTTLE_KINDS; i++) {
        throttle_fini(&m->env->throttles[i]);
    }
    replica_retention_destroy(m->retention);
    retention_report_destroy(m->retention_report);
    premature_expiries_destroy(m->premature_expiries);
    replica_removed_close(m);
    replica_kept_destroy(m->kept);
    replica_aside_destroy(m->aside);
    traffic_free(m->env->traffic);
    mem_free(m->removed);
    file_cache_free(m->files);
    mem_free(m);
    return first_error;
}
