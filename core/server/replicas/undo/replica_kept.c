// SPDX-License-Identifier: Apache-2.0
// Removes, evicts and syncs kept logs, and sends the reports of a keeper.
#include "core/server/replicas/undo/replica_kept.h"

#include <stdio.h>

#include "core/base/hmap.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/removal.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/server/replicas/replica_internal.h"
#include "core/server/scheduler/scheduler.h"

#define REVIEW_US 60000000      // an operator may have removed directories
#define REVIEW_AGAIN_US 1000000 // while the controller has not taken a report, or a removal fails
#define STILL_FULL_US 6000000   // twice as long as a directory stays full after its last failed write

// An event of which this broker lacks logs or has taken them, or a removal whose segments it has evicted.
struct resignation {
    log_offset id;
    enum event_type type;
    struct uuid topic_id;
    char *value; // of KEPT_REPORT_KEY
};

struct replica_kept {
    struct replica_manager *manager;
    struct mutex lock;           // guards the next four
    const struct image *latest;  // the image that is being applied, or was last; NULL before the first
    const struct image *applied; // the last one that was applied in full
    struct resignation *due;     // the reports to send
    size_t due_count;
    atomic_bool changed;           // since the last review began
    atomic_bool has_logs;          // as of that review
    atomic_bool has_evicted;       // since the start
    _Atomic mono_us next;          // when a review is due in any case; 0 never
    _Atomic log_offset stored_end; // see replica_kept_set_stored_end
    _Atomic uint64_t process;      // 0 until it is needed
    mono_us *full_since;           // of each log directory, for needs_room; only reviews use it
    struct kept_freed *freed;      // the same
    struct hmap evicted;           // ids of the events whose eviction may need a report; only reviews use it
    bool sending;                  // this and the rest belong to the scheduler's loop
    char *sent_value;              // that `detail` points to
    struct kp_report_history_request report;
    struct kp_report_history_request_detail detail;
};

// One pass over all log directories.
struct review {
    struct replica_manager *m;
    const struct image
        *applied;            // from before the listing, so all its kept logs are listed; NULL at the start
    struct kept_logs *lists; // for each log directory
    bool is_complete;        // all of them were listed
    struct arena arena;
};

struct replica_kept *replica_kept_create(struct replica_manager *m)
{
    struct replica_kept *k = mem_zalloc(sizeof *k);
    k->manager = m;
    k->full_since = mem_calloc(m->env->settings->log_dirs_count, sizeof *k->full_since);
    k->freed = mem_calloc(m->env->settings->log_dirs_count, sizeof *k->freed);
    hmap_init(&k->evicted, HMAP_U64);
    mutex_init(&k->lock, LOCK_LEAF);
    return k;
}

static void free_resignations(struct resignation *all, size_t count)
{
    for (size_t i = 0; i < count; i++)
        mem_free(all[i].value);
    mem_free(all);
}

void replica_kept_destroy(struct replica_kept *k)
{
    image_unref(k->latest);
    image_unref(k->applied);
    free_resignations(k->due, k->due_count);
    mem_free(k->sent_value);
    mem_free(k->freed);
    mem_free(k->full_since);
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

void replica_kept_applied(struct replica_manager *m, const struct image_delta *delta)
{
    struct replica_kept *k = m->kept;
    bool changed = k->applied == NULL; // only this thread sets it
    for (int64_t i = 0; i < delta->configs_count && !changed; i++) {
        struct event e;
        changed = event_of_resource(delta->configs[i].type, delta->configs[i].name, &e.id) &&
                  (!event_find(delta->to, e.id, &e) || e.type != EVENT_OFFSETS_CHANGED);
    }
    set_image(k, &k->applied, delta->to);
    if (changed)
        replica_kept_changed(m);
}

struct kept_log_name replica_kept_name(const struct event *e, partition_id index,
                                       char topic[KEPT_TOPIC_BYTES])
{
    (void)snprintf(topic, KEPT_TOPIC_BYTES, SLICE_FMT, SLICE_ARG(e->subject));
    return (struct kept_log_name){e->id, e->topic_id, topic, index};
}

void replica_kept_changed(struct replica_manager *m)
{
    atomic_store(&m->kept->changed, true);
}

bool replica_kept_has_evicted(struct replica_manager *m)
{
    return atomic_load(&m->kept->has_evicted);
}

void replica_kept_set_stored_end(struct replica_manager *m, log_offset end)
{
    atomic_store(&m->kept->stored_end, end);
}

bool replica_kept_is_new_event(struct replica_manager *m, broker_epoch epoch, log_offset event)
{
    log_offset end = atomic_load(&m->kept->stored_end);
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

// ---- reports ----------------------------------------------------------------------------------------------
static void send_next(struct replica_kept *k);

// What has failed, the next review finds again.
static void send_cb(void *data, int16_t error)
{
    struct replica_kept *k = data;
    k->sending = false;
    if (error == KE_NONE)
        send_next(k);
}

static void send_next(struct replica_kept *k)
{
    const struct broker_env *env = k->manager->env;
    if (k->sending || env->ops == NULL || env->ops->report_history == NULL)
        return;
    mutex_lock(&k->lock);
    k->sending = k->due_count > 0;
    struct resignation next = k->sending ? k->due[--k->due_count] : (struct resignation){0};
    mutex_unlock(&k->lock);
    if (!k->sending)
        return;
    mem_free(k->sent_value);
    k->sent_value = next.value;
    k->detail =
        (struct kp_report_history_request_detail){.key = KEPT_REPORT_KEY, .value = slice_str(next.value)};
    k->report = (struct kp_report_history_request){.id = next.id,
                                                   .type = slice_str(event_type_name(next.type)),
                                                   .topic_id = next.topic_id,
                                                   .subject = SLICE_LIT(""),
                                                   .principal = SLICE_LIT(""),
                                                   .details = &k->detail,
                                                   .details_count = 1};
    env->ops->report_history(env->broker, env->scheduler->loop, &k->report, k, send_cb);
}

// The marks of KEPT_REPORT_KEY; NULL if no log is known to be missing. An offline directory may have it.
static const char *find_missing(struct review *r, const struct event *e, const struct kept_partition *kept,
                                int32_t count)
{
    char *marks = arena_zalloc(&r->arena, (size_t)count + 1);
    for (partition_id i = 0; i < count; i++)
        marks[i] =
            broker_list_has(kept[i].holders, r->m->env->settings->id) ? KEPT_MISSING : KEPT_NOT_MISSING;
    for (const struct kept_logs *list = r->lists; list < r->lists + r->m->dirs_count; list++)
        for (size_t i = 0; i < list->count; i++) {
            const struct kept_log *log = &list->items[i];
            if (log->name && kept_log_is_of(log, e->id, e->topic_id) && log->partition < count)
                marks[log->partition] = KEPT_NOT_MISSING;
        }
    return r->is_complete && strchr(marks, KEPT_MISSING) ? marks : NULL;
}

// Whether the replica has taken its kept log, and the controller knows what that lacks.
static bool is_settled(struct replica_manager *m, struct uuid topic, partition_id index)
{
    struct partition *p = replica_manager_find(m, &topic, index);
    if (p == NULL)
        return true;
    struct log_dir *dir = p->dir;
    bool settled = dir != NULL && !log_dir_is_offline(dir) && partition_lock_soon(p);
    if (settled) {
        settled = !partition_must_report(p, REPORT_LOSS) && !partition_must_report(p, REPORT_MISSING) &&
                  !partition_must_report(p, REPORT_DOUBT);
        mutex_unlock(&p->lock);
    }
    partition_unref(p);
    return settled;
}

// Keeps the evictions of removals that the image does not show yet.
static void forget_evictions(struct review *r)
{
    struct hmap *evicted = &r->m->kept->evicted;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(evicted, &at)) != NULL;) {
        struct event e;
        if (!event_find(r->applied, (log_offset)slot->key.u64, &e) || !removal_keeps(r->applied, &e) ||
            removal_is_evicted(r->applied, e.id, r->m->env->settings->id))
            (void)hmap_remove_u64(evicted, slot->key.u64);
    }
}

// Returns whether the controller waits for a report, now or later.
static bool queue_reports(struct review *r)
{
    struct replica_kept *k = r->m->kept;
    broker_id self = r->m->env->settings->id;
    int32_t events_count = 0;
    const struct event *events = events_list(r->applied, &r->arena, &events_count);
    struct resignation *due = mem_calloc((size_t)events_count + 1, sizeof *due);
    size_t due_count = 0;
    bool waits = false;
    forget_evictions(r);
    for (const struct event *e = events; e < events + events_count; e++) {
        struct keeper keeper;
        if (e->state == EVENT_KEPT && hmap_get_u64(&k->evicted, (uint64_t)e->id)) {
            due[due_count++] =
                (struct resignation){e->id, e->type, e->topic_id, mem_strdup(event_state_name(e->state))};
            waits = true;
            continue;
        }
        if (e->state == EVENT_GONE || !keeper_find(r->applied, e->id, self, &keeper))
            continue;
        int32_t count = 0;
        const struct kept_partition *kept = kept_partitions_read(r->applied, e->id, &r->arena, &count);
        struct uuid topic = event_new_topic(r->applied, e->id);
        const char *marks = e->state == EVENT_KEPT ? find_missing(r, e, kept, count) : "";
        bool resigns = marks != NULL;
        waits |= resigns;
        for (partition_id i = 0; e->state != EVENT_KEPT && resigns && i < count; i++)
            resigns = !broker_list_has(kept[i].holders, self) || is_settled(r->m, topic, i);
        if (resigns)
            due[due_count++] = (struct resignation){
                e->id, e->type, e->topic_id,
                mem_strdup(arena_printf(&r->arena, "%s %s", event_state_name(e->state), marks))};
    }
    mutex_lock(&k->lock);
    struct resignation *before = k->due;
    size_t before_count = k->due_count;
    k->due = due;
    k->due_count = due_count;
    mutex_unlock(&k->lock);
    free_resignations(before, before_count);
    return waits;
}

// ---- the review -------------------------------------------------------------------------------------------
static void begin_review(struct review *r, struct replica_manager *m)
{
    *r = (struct review){.m = m,
                         .applied = get_image(m->kept, &m->kept->applied),
                         .lists = mem_calloc(m->dirs_count, sizeof *r->lists),
                         .is_complete = true};
    arena_init(&r->arena);
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (!replica_manager_dir_is_online(m, i) || kept_logs_list(m->dirs[i].dir, &r->lists[i]) != 0)
            r->is_complete = false;
}

static void end_review(struct review *r)
{
    for (unsigned i = 0; i < r->m->dirs_count; i++)
        kept_logs_fini(&r->lists[i]);
    mem_free(r->lists);
    arena_fini(&r->arena);
    image_unref(r->applied);
}

// The image is from after the listing, so it has the event of each log that is new.
static void remove_uncovered(struct review *r)
{
    const struct image *image = get_image(r->m->kept, &r->m->kept->latest);
    for (unsigned dir = 0; dir < r->m->dirs_count; dir++) {
        struct kept_logs *list = &r->lists[dir];
        for (size_t i = 0; i < list->count; i++) {
            struct kept_log *log = &list->items[i];
            struct event e;
            if (!event_find(image, log->event, &e) || !kept_log_is_of(log, e.id, e.topic_id) ||
                !event_covers(image, &e, log->partition, r->m->env->settings->id))
                kept_log_discard(r->m->dirs[dir].dir, list, log);
        }
        kept_logs_remove_discarded(r->m->dirs[dir].dir, list);
    }
    image_unref(image);
}

// A log is not evicted while its deletion is being applied, or when it is about to be taken.
static bool may_evict(const struct review *r, const struct kept_log *log)
{
    struct event e;
    return log->name && (!r->applied || (event_find(r->applied, log->event, &e) && e.state != EVENT_UNDOING));
}

// Under a quota or without inodes, writes go on failing although the file system shows free space.
static bool needs_room(struct replica_manager *m, unsigned dir)
{
    mono_us *since = &m->kept->full_since[dir], now = node_clock(m->env->node);
    if (!log_dir_is_full(m->dirs[dir].dir))
        *since = 0;
    else if (*since == 0)
        *since = now;
    return kept_logs_still_crowd(m->dirs[dir].dir, &m->kept->freed[dir], now) ||
           (*since != 0 && now - *since >= STILL_FULL_US);
}

static void forget_full(struct replica_manager *m)
{
    memset(m->kept->full_since, 0, m->dirs_count * sizeof *m->kept->full_since);
}

// Evicts the logs of the oldest event on a crowded disk. False: there is none.
static bool evict_oldest(struct review *r)
{
    struct replica_manager *m = r->m;
    log_offset event = INT64_MAX;
    unsigned dir = m->dirs_count;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        const struct kept_logs *list = &r->lists[i];
        size_t first = 0;
        while (first < list->count && !may_evict(r, &list->items[first]))
            first++;
        if (first < list->count && list->items[first].event < event && needs_room(m, i)) {
            event = list->items[first].event;
            dir = i;
        }
    }
    if (dir == m->dirs_count)
        return false;
    atomic_store(&m->kept->has_evicted, true);
    hmap_put_u64(&m->kept->evicted, (uint64_t)event, m);
    forget_full(m);
    struct kept_logs *list = &r->lists[dir];
    uint64_t bytes = 0;
    bool all_went = true;
    for (struct kept_log *log = list->items; log < list->items + list->count; log++) {
        if (log->event != event || !log->name)
            continue;
        kept_log_discard(m->dirs[dir].dir, list, log);
        bytes += log->name ? 0 : log->bytes;
        all_went &= !log->name;
    }
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (replica_manager_dir_is_online(m, i) && log_dir_shares_disk(m->dirs[i].dir, m->dirs[dir].dir))
            kept_freed_add(m->dirs[i].dir, &m->kept->freed[i], bytes, node_clock(m->env->node));
    kept_logs_remove_discarded(m->dirs[dir].dir, list);
    if (all_went)
        log_warn(m->env->log, "log", "deleted records that were kept for an undo, to free space",
                 "dir=%s entry=%lld bytes=%llu", log_dir_path(m->dirs[dir].dir), (long long)event,
                 (unsigned long long)bytes);
    return all_went;
}

// Gives each directory the size of all kept logs on its file system. Returns whether any log is kept.
static bool count_bytes(struct review *r)
{
    struct replica_manager *m = r->m;
    bool any = false;
    for (unsigned dir = 0; dir < m->dirs_count; dir++) {
        uint64_t bytes = 0;
        for (unsigned other = 0; m->dirs[dir].dir != NULL && other < m->dirs_count; other++) {
            const struct kept_logs *list = &r->lists[other];
            for (size_t i = 0; i < list->count && log_dir_shares_disk(m->dirs[dir].dir, m->dirs[other].dir);
                 i++) {
                bytes += list->items[i].name ? list->items[i].bytes : 0;
                any |= list->items[i].name != NULL;
            }
        }
        if (m->dirs[dir].dir != NULL)
            kept_logs_set_bytes(m->dirs[dir].dir, bytes);
    }
    return any;
}

// Returns whether any log is still kept.
static bool make_room(struct review *r)
{
    while (evict_oldest(r))
        continue;
    bool has_logs = count_bytes(r);
    atomic_store(&r->m->kept->has_logs, has_logs);
    return has_logs;
}

void replica_kept_open(struct replica_manager *m)
{
    struct review r;
    begin_review(&r, m);
    (void)make_room(&r);
    end_review(&r);
    forget_full(m); // no directory gets room again before the start is over
}

static bool is_time(struct replica_manager *m)
{
    mono_us next = atomic_load(&m->kept->next);
    return atomic_load(&m->kept->changed) || (next != 0 && node_clock(m->env->node) >= next);
}

static bool has_crowded_dir(struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (replica_manager_dir_is_online(m, i) && kept_logs_bytes(m->dirs[i].dir) > 0 && needs_room(m, i))
            return true;
    return false;
}

bool replica_kept_review_due(struct replica_manager *m)
{
    send_next(m->kept);
    return is_time(m) || atomic_load(&m->kept->has_logs);
}

void replica_kept_review(struct replica_manager *m)
{
    struct replica_kept *k = m->kept;
    if (!is_time(m) && !has_crowded_dir(m))
        return;
    atomic_store(&k->changed, false);
    struct review r;
    begin_review(&r, m);
    if (r.applied)
        remove_uncovered(&r);
    bool has_logs = make_room(&r);
    bool again = r.applied && queue_reports(&r);
    for (unsigned i = 0; i < m->dirs_count; i++) {
        const struct kept_logs *list = &r.lists[i];
        int err =
            has_logs && list->count > 0 ? kept_logs_sync(m->dirs[i].dir, list, atomic_load(&k->process)) : 0;
        if (err != 0 && err != ERR_BUSY)
            log_warn(m->env->log, "log", "records that were kept for an undo could not be synced",
                     "dir=%s reason=%s", log_dir_path(m->dirs[i].dir), err_text(err));
        again |= list->has_discarded || err != 0;
    }
    mono_us pause = again ? REVIEW_AGAIN_US : REVIEW_US;
    atomic_store(&k->next, again || has_logs || !r.is_complete ? node_clock(m->env->node) + pause : 0);
    end_review(&r);
}
