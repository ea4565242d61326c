// SPDX-License-Identifier: Apache-2.0
// Finds out which events and kept logs have changed, and reviews those.
#include "core/server/replica_manager/undo/replica_kept.h"

#include <stdio.h>

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/removal.h"
#include "core/metadata/release.h"
#include "core/server/replica_manager/replica_retirement.h"
#include "core/server/replica_manager/undo/kept_review.h"
#include "core/server/replica_manager/undo/replica_removed.h"

// An operator may have removed directories. The more there are, the rarer is the scan for that.
#define SCAN_US_MIN 5000000
#define SCAN_US_PER_NAME 20000
#define AGAIN_US 1000000 // while the controller has not taken a report, or a removal fails
// New logs are synced together, once no more follow or the first has waited as long as the kernel would.
#define SYNC_QUIET_US 2000000
#define SYNC_DELAY_US_MAX 30000000

struct replica_kept *replica_kept_create(struct replica_manager *m)
{
    struct replica_kept *k = mem_zalloc(sizeof *k);
    k->manager = m;
    k->dirs = mem_calloc(m->env->settings->log_dirs_count, sizeof *k->dirs);
    hmap_init(&k->changed_events, HMAP_U64);
    hmap_init(&k->open_events, HMAP_U64);
    hmap_init(&k->evicted, HMAP_U64);
    mutex_init(&k->lock, LOCK_LEAF);
    return k;
}

void replica_kept_destroy(struct replica_kept *k)
{
    for (unsigned i = 0; i < k->manager->dirs_count; i++)
        kept_logs_fini(&k->dirs[i].logs);
    image_unref(k->latest);
    image_unref(k->applied);
    kept_reports_free(&k->due);
    strbuf_fini(&k->sizes);
    for (unsigned i = 0; i < KEPT_SENDINGS_MAX; i++)
        mem_free(k->sendings[i].value);
    mem_free(k->dirs);
    hmap_fini(&k->changed_events);
    hmap_fini(&k->open_events);
    hmap_fini(&k->evicted);
    mutex_fini(&k->lock);
    mem_free(k);
}

static void set_image(struct replica_kept *k, const struct image **field, const struct image *image)
{
    mutex_lock(&k->lock);
    const struct image *before = *field;
    *field = image_ref(image);
    mutex_unlock(&k->lock);
    image_unref(before);
}

// With a reference; may be NULL.
static const struct image *get_image(struct replica_kept *k, const struct image *const *field)
{
    mutex_lock(&k->lock);
    const struct image *image = *field ? image_ref(*field) : NULL;
    mutex_unlock(&k->lock);
    return image;
}

void replica_kept_applying(struct replica_manager *m, const struct image *image)
{
    set_image(m->kept, &m->kept->latest, image);
}

// EVENT_TYPES: there is none.
static enum event_type type_in(const struct image *image, log_offset id)
{
    struct event e;
    return image != NULL && event_find(image, id, &e) ? e.type : EVENT_TYPES;
}

void replica_kept_applied(struct replica_manager *m, const struct image_delta *delta)
{
    struct replica_kept *k = m->kept;
    mutex_lock(&k->lock);
    const struct image *before = k->applied;
    k->applied = image_ref(delta->to);
    for (int64_t i = 0; i < delta->configs_count; i++) {
        log_offset id;
        if (!event_of_resource(delta->configs[i].type, delta->configs[i].name, &id))
            continue;
        enum event_type type = type_in(delta->to, id);
        k->deletions += (type == EVENT_TOPIC_DELETED) - (type_in(before, id) == EVENT_TOPIC_DELETED);
        if (type != EVENT_OFFSETS_CHANGED)
            (void)hmap_put_u64(&k->changed_events, (uint64_t)id, k);
    }
    if (before == NULL || hmap_count(&k->changed_events) > 0)
        atomic_store(&k->changed, true);
    mutex_unlock(&k->lock);
    image_unref(before);
}

struct kept_log_name replica_kept_name(const struct event *e, partition_id index,
                                       char topic[KEPT_TOPIC_BYTES])
{
    (void)snprintf(topic, KEPT_TOPIC_BYTES, SLICE_FMT, SLICE_ARG(e->subject));
    return (struct kept_log_name){e->id, e->topic_id, topic, index};
}

void replica_kept_expiry_due(struct replica_manager *m)
{
    atomic_store(&m->kept->expiry_due, true);
}

void replica_kept_hold_expiry(struct replica_manager *m, bool holds)
{
    (void)atomic_fetch_add(&m->kept->expiry_holds, holds ? 1 : -1);
}

bool replica_kept_has_evicted(struct replica_manager *m)
{
    return atomic_load(&m->kept->has_evicted);
}

bool replica_kept_is_new_event(struct replica_manager *m, broker_epoch epoch, log_offset event)
{
    log_offset end = atomic_load(&m->stored_end);
    return epoch >= 0 && epoch < end && end <= event;
}

uint64_t replica_kept_process(struct replica_manager *m)
{
    uint64_t none = 0;
    if (atomic_load(&m->kept->process) == 0)
        (void)atomic_compare_exchange_strong(&m->kept->process, &none,
                                             (node_random_u64(m->env->node) >> 1) | 1);
    return atomic_load(&m->kept->process);
}

// ---- sizes ------------------------------------------------------------------------------------------------

struct kept_size *replica_kept_sizes(struct replica_manager *m, size_t *count, log_offset *up_to)
{
    struct replica_kept *k = m->kept;
    mutex_lock(&k->lock);
    struct kept_size *sizes = mem_dup(strbuf_text(&k->sizes), k->sizes.len + 1);
    *count = k->sizes.len / sizeof *sizes;
    *up_to = k->sizes_up_to;
    mutex_unlock(&k->lock);
    return sizes;
}

static void publish_sizes(struct review *r)
{
    struct strbuf sizes = {0};
    for (const struct kept_dir *d = r->k->dirs; d < r->k->dirs + r->m->dirs_count; d++) {
        for (size_t i = 0; i < d->logs.count; i++) {
            const struct kept_log *log = &d->logs.items[i];
            struct kept_size size = {log->event, log->partition, (unsigned)(d - r->k->dirs), log->bytes};
            strbuf_add(&sizes, &size, sizeof size);
        }
    }
    atomic_store(&r->k->has_logs, sizes.len > 0);
    mutex_lock(&r->k->lock);
    struct strbuf before = r->k->sizes;
    r->k->sizes = sizes;
    log_offset applied = r->applied && r->is_complete ? image_offset(r->applied) : -1;
    r->k->sizes_up_to = applied < r->retired ? applied : r->retired;
    mutex_unlock(&r->k->lock);
    strbuf_fini(&before);
}

void kept_review_refresh(struct review *r)
{
    struct replica_manager *m = r->m;
    for (unsigned dir = 0; dir < m->dirs_count; dir++) {
        struct kept_dir *d = &r->k->dirs[dir];
        bool is_online = replica_manager_dir_is_online(m, dir);
        if (is_online && d->is_listed && !kept_logs_have_changed(m->dirs[dir].dir) &&
            d->logs.discarded.len == 0)
            continue;
        if (!is_online)
            kept_logs_fini(&d->logs);
        d->is_listed = is_online && (d->is_listed || kept_logs_scan(m->dirs[dir].dir, &d->logs) == 0);
        d->is_listed &= is_online && kept_logs_refresh(m->dirs[dir].dir, &d->logs) == 0;
        r->is_complete &= d->is_listed;
        d->bytes = 0;
        for (size_t i = 0; i < d->logs.count; i++) {
            struct kept_log *log = &d->logs.items[i];
            d->bytes += log->bytes;
            if (log->has_changed)
                (void)hmap_put_u64(&r->k->open_events, (uint64_t)log->event, m);
            if (log->has_changed && !log->is_synced)
                r->k->last_unsynced = node_clock(m->env->node);
        }
    }
    for (unsigned dir = 0; dir < m->dirs_count; dir++) {
        if (m->dirs[dir].dir == NULL)
            continue;
        uint64_t on_disk = 0;
        for (unsigned i = 0; i < m->dirs_count; i++)
            if (r->k->dirs[i].bytes > 0 && log_dir_shares_disk(m->dirs[dir].dir, m->dirs[i].dir))
                on_disk += r->k->dirs[i].bytes;
        kept_logs_set_bytes(m->dirs[dir].dir, r->k->dirs[dir].bytes, on_disk);
    }
}

// ---- the review -------------------------------------------------------------------------------------------

static void open_all_events(struct review *r)
{
    int32_t count = 0;
    const struct event *events = events_list(r->applied, &r->arena, &count);
    for (int32_t i = 0; i < count; i++)
        (void)hmap_put_u64(&r->k->open_events, (uint64_t)events[i].id, r->k);
    size_t names = (size_t)count;
    for (unsigned dir = 0; dir < r->m->dirs_count; dir++) {
        r->k->dirs[dir].is_listed = false;
        names += r->k->dirs[dir].logs.count + (size_t)r->m->dirs[dir].partitions;
    }
    r->k->next_scan = node_clock(r->m->env->node) + SCAN_US_MIN + (names * SCAN_US_PER_NAME);
}

// The image is from before the refresh, so the lists have all that was kept for it, up to r->retired.
static void begin_review(struct review *r, struct replica_manager *m)
{
    struct replica_kept *k = m->kept;
    *r = (struct review){.m = m, .k = k, .is_complete = true};
    arena_init(&r->arena);
    mutex_lock(&k->lock);
    atomic_store(&k->changed, false);
    r->applied = k->applied ? image_ref(k->applied) : NULL;
    r->tells_worth = k->deletions > DELETIONS_MAX / 2;
    struct hmap changed = k->changed_events;
    hmap_init(&k->changed_events, HMAP_U64);
    mutex_unlock(&k->lock);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&changed, &at)) != NULL;)
        (void)hmap_put_u64(&k->open_events, slot->key.u64, k);
    hmap_fini(&changed);
    r->can_report = r->applied && !cluster_runs_kafka(r->applied);
    r->tells_worth &= r->can_report;
    r->retired = replica_retired_up_to(m);
    if (r->applied && (node_clock(m->env->node) >= k->next_scan || (r->tells_worth && !k->told_worth)))
        open_all_events(r);
    k->told_worth = r->tells_worth;
    kept_review_refresh(r);
}

static void end_review(struct review *r)
{
    publish_sizes(r);
    mutex_lock(&r->k->lock);
    struct strbuf before = r->k->due;
    r->k->due = r->due;
    mutex_unlock(&r->k->lock);
    kept_reports_free(&before);
    arena_fini(&r->arena);
    image_unref(r->applied);
}

// `latest` is from after the refresh, so it has the event of each log that is new.
static void review_logs(struct review *r, const struct image *latest, log_offset id, bool all_expire)
{
    struct event e;
    bool exists = event_find(latest, id, &e);
    for (unsigned dir = 0; dir < r->m->dirs_count; dir++) {
        struct log_dir *d = r->m->dirs[dir].dir;
        struct kept_span logs = kept_logs_of(&r->k->dirs[dir].logs, id);
        for (struct kept_log *log = logs.first; log != logs.end; log++) {
            bool has_changed = log->has_changed;
            log->has_changed = false;
            char topic[KEPT_TOPIC_BYTES];
            struct kept_log_name name = {0};
            if (exists && e.type == EVENT_RECORDS_REMOVED) {
                name = replica_kept_name(&e, log->partition, topic);
                replica_removed_share(r->m->env, d, &name);
            }
            if (!exists || !kept_log_is_of(log, id, e.topic_id) ||
                !event_covers(latest, &e, log->partition, r->m->env->settings->id)) {
                log->has_changed = !kept_log_discard(d, log);
            } else if (e.type == EVENT_RECORDS_REMOVED && e.state == EVENT_KEPT) {
                if (log->has_log) // the rebuilt log of an undo that has failed
                    (void)kept_log_strip(d, &name);
                if (r->can_report && (has_changed || all_expire))
                    kept_expiry_run(r, &e, dir, log);
            }
        }
    }
}

static void review_open_events(struct review *r)
{
    struct replica_kept *k = r->k;
    const struct image *latest = get_image(k, &k->latest);
    bool all_expire = atomic_exchange(&k->expiry_due, false);
    for (const struct kept_dir *d = k->dirs; all_expire && d < k->dirs + r->m->dirs_count; d++)
        for (size_t i = 0; i < d->logs.count; i++)
            if (!d->logs.items[i].has_log && d->logs.items[i].bytes > 0)
                (void)hmap_put_u64(&k->open_events, (uint64_t)d->logs.items[i].event, k);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&k->open_events, &at)) != NULL;)
        review_logs(r, latest, (log_offset)slot->key.u64, all_expire);
    image_unref(latest);
    kept_review_refresh(r);
}

static bool has_changed_logs(const struct review *r, log_offset id)
{
    for (unsigned dir = 0; dir < r->m->dirs_count; dir++) {
        struct kept_span logs = kept_logs_of(&r->k->dirs[dir].logs, id);
        for (const struct kept_log *log = logs.first; log != logs.end; log++)
            if (log->has_changed)
                return true;
    }
    return false;
}

// An event stays open while the controller waits for a report, or its logs have changed during the review.
static void report_open_events(struct review *r)
{
    struct hmap open = r->k->open_events;
    hmap_init(&r->k->open_events, HMAP_U64);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&open, &at)) != NULL;) {
        struct event e;
        bool exists = event_find(r->applied, (log_offset)slot->key.u64, &e);
        if (!exists)
            (void)hmap_remove_u64(&r->k->evicted, slot->key.u64);
        if ((exists && kept_reports_add(r, &e)) || has_changed_logs(r, (log_offset)slot->key.u64))
            (void)hmap_put_u64(&r->k->open_events, slot->key.u64, r->k);
        arena_reset(&r->arena);
    }
    hmap_fini(&open);
}

static void sync_new_logs(struct review *r)
{
    struct replica_kept *k = r->k;
    mono_us now = node_clock(r->m->env->node);
    k->first_unsynced = k->first_unsynced != 0 ? k->first_unsynced : k->last_unsynced;
    if (k->last_unsynced == 0 ||
        (now < k->last_unsynced + SYNC_QUIET_US && now < k->first_unsynced + SYNC_DELAY_US_MAX))
        return;
    k->first_unsynced = k->last_unsynced = 0;
    for (unsigned i = 0; i < r->m->dirs_count; i++) {
        int err = kept_logs_sync(r->m->dirs[i].dir, &k->dirs[i].logs, atomic_load(&k->process));
        if (err != 0 && err != ERR_BUSY)
            log_warn(r->m->env->log, "log", "records that were kept for an undo could not be synced",
                     "dir=%s reason=%s", log_dir_path(r->m->dirs[i].dir), err_text(err));
        k->last_unsynced = err != 0 ? now : k->last_unsynced;
    }
}

void replica_kept_open(struct replica_manager *m)
{
    struct review r;
    begin_review(&r, m);
    kept_eviction_run(&r);
    end_review(&r);
}

static bool is_time(struct replica_manager *m)
{
    mono_us next = atomic_load(&m->kept->next);
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (replica_manager_dir_is_online(m, i) && kept_logs_have_changed(m->dirs[i].dir))
            return true;
    return atomic_load(&m->kept->changed) ||
           (atomic_load(&m->kept->expiry_due) && atomic_load(&m->kept->has_logs)) ||
           (next != 0 && node_clock(m->env->node) >= next);
}

bool replica_kept_review_due(struct replica_manager *m)
{
    kept_reports_send(m->kept);
    return is_time(m) || atomic_load(&m->kept->has_logs);
}

// 0: only a change calls for one.
static mono_us time_of_next(const struct review *r)
{
    const struct replica_kept *k = r->k;
    bool is_soon = hmap_count(&k->open_events) > 0 || k->last_unsynced != 0 || r->retired != INT64_MAX,
         is_idle = true;
    for (const struct kept_dir *d = k->dirs; d < k->dirs + r->m->dirs_count; d++) {
        is_soon |= d->logs.discarded.len > 0;
        is_idle &= d->is_listed && d->logs.count == 0;
    }
    if (is_soon)
        return node_clock(r->m->env->node) + AGAIN_US;
    return is_idle ? 0 : k->next_scan;
}

void replica_kept_review(struct replica_manager *m)
{
    if (!is_time(m) && !kept_eviction_is_due(m))
        return;
    struct review r;
    begin_review(&r, m);
    if (r.applied)
        review_open_events(&r);
    kept_eviction_run(&r);
    if (r.applied)
        report_open_events(&r);
    sync_new_logs(&r);
    atomic_store(&m->kept->next, time_of_next(&r));
    end_review(&r);
}
