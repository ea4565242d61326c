// SPDX-License-Identifier: Apache-2.0
// Follows the removals in the image, and chooses the segments that they need.
#include "core/server/replica_manager/undo/replica_removed.h"

#include "core/base/hash.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/controller/undo/kept_topic.h"
#include "core/metadata/formatted_defaults.h"
#include "core/metadata/release.h"
#include "core/server/partition/image_configs.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/undo/replica_kept.h"
#include "core/server/scheduler/scheduler.h"
#include "storage/undo/kept_segments.h"
#include "storage/log/log_visit.h"

#define COPIES_MAX 256      // each holds a descriptor
#define WATCHED_BUCKETS 256 // by partition: thousands may be trimmed and deleted at once

struct known_removal {
    log_offset id;
    struct uuid topic;
};

struct range_end {
    log_offset event, offset;
    partition_id index;
};

struct waiting_copy {
    struct list_node link;
    struct log_dir *dir;
    log_offset event;
    struct uuid topic;
    partition_id index;
    struct segment_file segment; // without its path
    struct vfs_file *file;       // one reference
    struct removed_ranges ranges;
    bool to_the_end;
};

struct replica_removed {
    struct replica_manager *manager;
    struct task_class *class; // NULL: nobody is woken
    struct task *task;
    _Atomic int64_t undo_ms;
    bool had_removals;           // before the image that is being applied; belongs to that thread
    struct mutex lock;           // guards the rest
    const struct image *image;   // that is being applied, or was last; NULL before the first
    bool is_applying;            // the former
    bool was_asked;              // meanwhile, for the applied one
    uint64_t version;            // rises from 1 when a removal changes
    struct known_removal *known; // oldest first
    size_t known_count;
    struct hmap range_ends;               // key_of() -> struct range_end
    struct list watched[WATCHED_BUCKETS]; // of struct pending_segments, newest first
    struct list copies;
    unsigned copies_count;
};

static void wake(const struct replica_removed *r)
{
    if (r->class != NULL)
        task_wake(r->class, r->task);
}

void replica_removed_wake(const struct broker_env *env)
{
    wake(env->removed_records);
}

// ---- the history ------------------------------------------------------------------------------------------
static uint64_t key_of(log_offset event, partition_id index)
{
    return ((uint64_t)event * UNDO_PARTITIONS_MAX) + (uint64_t)index;
}

// Where the removal is in the list, or belongs.
static size_t place_of(const struct replica_removed *r, log_offset id)
{
    size_t low = 0, high = r->known_count;
    while (low < high) {
        size_t middle = low + ((high - low) / 2);
        if (r->known[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_known(const struct replica_removed *r, log_offset id)
{
    size_t at = place_of(r, id);
    return at < r->known_count && r->known[at].id == id;
}

// Brings the list up to r->image for one event. False: it is no removal, and was none.
static bool follow_event_locked(struct replica_removed *r, log_offset id)
{
    MUST_HOLD(&r->lock);
    struct event e;
    bool was_known = is_known(r, id), keeps = event_find(r->image, id, &e) && removal_keeps(r->image, &e);
    size_t at = place_of(r, id);
    if (was_known)
        memmove(r->known + at, r->known + at + 1, (--r->known_count - at) * sizeof *r->known);
    if (keeps) {
        r->known = mem_realloc(r->known, (r->known_count + 1) * sizeof *r->known);
        memmove(r->known + at + 1, r->known + at, (r->known_count++ - at) * sizeof *r->known);
        r->known[at] = (struct known_removal){id, e.topic_id};
    }
    return was_known || keeps;
}

static void forget_range_ends(struct replica_removed *r)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&r->range_ends, &at)) != NULL;) {
        const struct range_end *end = slot->value;
        struct removed_ranges ranges = {0};
        if (r->image != NULL && is_known(r, end->event))
            ranges = removal_of_partition(r->image, end->event, end->index).ranges;
        if (!removed_ranges_are_open(&ranges) || ranges.items[ranges.count - 1].from > end->offset)
            mem_free(hmap_remove_u64(&r->range_ends, slot->key.u64));
    }
}

void replica_removed_applying(const struct broker_env *env, const struct image *image,
                              const struct image_delta *delta)
{
    struct replica_removed *r = env->removed_records;
    struct config_chain chain =
        image_configs(image, env->settings->config, env->settings->id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    int64_t undo_ms = cluster_undo_ms(image, config_resolve_text(&chain, CONFIG_KIND_BROKER, UNDO_TIME_KEY));
    atomic_store(&r->undo_ms, undo_ms > 0 && !cluster_runs_kafka(image) ? undo_ms : 0);
    r->had_removals = r->known_count > 0;
    mutex_lock(&r->lock);
    const struct image *before = r->image;
    r->image = image_ref(image);
    r->is_applying = true;
    bool has_changed = false;
    for (int64_t i = 0; i < delta->configs_count; i++) {
        log_offset id;
        if (event_of_resource(delta->configs[i].type, delta->configs[i].name, &id))
            has_changed |= follow_event_locked(r, id);
    }
    if (has_changed) {
        r->version++;
        forget_range_ends(r);
    }
    mutex_unlock(&r->lock);
    image_unref(before);
}

void replica_removed_applied(const struct broker_env *env, const struct image_delta *delta)
{
    struct replica_removed *r = env->removed_records;
    mutex_lock(&r->lock);
    bool is_due = r->was_asked || ((r->had_removals || r->known_count > 0) &&
                                   (delta->configs_count > 0 || delta->partitions_count > 0));
    r->is_applying = r->was_asked = false;
    mutex_unlock(&r->lock);
    if (is_due)
        wake(r);
}

int64_t replica_removed_undo_ms(const struct broker_env *env)
{
    return atomic_load(&env->removed_records->undo_ms);
}

// `topic` NULL: of all, and only from an image that has been applied.
static struct removals find_removals(struct replica_removed *r, const struct uuid *topic)
{
    struct removals found = {0};
    mutex_lock(&r->lock);
    r->was_asked |= topic == NULL && r->is_applying;
    if (r->image != NULL && (topic != NULL || !r->is_applying))
        found.image = image_ref(r->image);
    for (size_t i = 0; found.image != NULL && i < r->known_count; i++) {
        if (topic != NULL && !uuid_equal(r->known[i].topic, *topic))
            continue;
        if (found.events == NULL)
            found.events = mem_calloc(r->known_count - i, sizeof *found.events);
        found.events[found.count++].id = r->known[i].id;
    }
    mutex_unlock(&r->lock);
    for (int32_t i = 0; i < found.count; i++)
        (void)event_find(found.image, found.events[i].id, &found.events[i]);
    return found;
}

struct removals replica_removals_of(const struct broker_env *env, struct uuid topic)
{
    return find_removals(env->removed_records, &topic);
}

struct removals replica_removals_applied(const struct broker_env *env)
{
    return find_removals(env->removed_records, NULL);
}

void replica_removals_fini(struct removals *r)
{
    image_unref(r->image);
    mem_free(r->events);
    *r = (struct removals){0};
}

// ---- a leader's ranges ------------------------------------------------------------------------------------
static bool is_open(const struct removals *all, const struct event *e, partition_id index)
{
    struct removed_ranges ranges = removal_of_partition(all->image, e->id, index).ranges;
    return removed_ranges_are_open(&ranges);
}

// A controller of Kafka would never store the range. A replica may also become able to report it without a
// new image, so the task is woken here too.
bool replica_removed_awaits_range_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (replica_removed_undo_ms(p->env) == 0)
        return false;
    struct removals all = replica_removals_of(p->env, p->topic_id);
    const struct event *in_force = removals_in_force(&all);
    bool awaits =
        in_force != NULL && !is_open(&all, in_force, p->index) && !log_dir_is_full(plog_dir(p->log));
    replica_removals_fini(&all);
    if (awaits)
        wake(p->env->removed_records);
    return awaits;
}

// A lowered retention may still be at work when the image has ended it. So its ranges end only once that
// image is applied (removal_work.c).
void replica_removed_end_ranges_locked(const struct partition *p, log_offset log_start)
{
    MUST_HOLD(&p->lock);
    struct replica_removed *r = p->env->removed_records;
    struct removals all = replica_removals_of(p->env, p->topic_id);
    for (int32_t i = 0; i < all.count; i++) {
        const struct event *e = &all.events[i];
        if ((!p->deleted && !removal_is_trim(all.image, e)) || !is_open(&all, e, p->index))
            continue;
        struct range_end end = {e->id, log_start, p->index};
        mutex_lock(&r->lock);
        if (hmap_get_u64(&r->range_ends, key_of(e->id, p->index)) == NULL)
            (void)hmap_put_u64(&r->range_ends, key_of(e->id, p->index), mem_dup(&end, sizeof end));
        mutex_unlock(&r->lock);
        wake(r);
    }
    replica_removals_fini(&all);
}

log_offset replica_removed_range_end(const struct broker_env *env, log_offset event, partition_id index)
{
    struct replica_removed *r = env->removed_records;
    mutex_lock(&r->lock);
    const struct range_end *end = hmap_get_u64(&r->range_ends, key_of(event, index));
    log_offset offset = end != NULL ? end->offset : -1;
    mutex_unlock(&r->lock);
    return offset;
}

// ---- segments ---------------------------------------------------------------------------------------------
static void report_failure(const struct broker_env *env, const struct kept_log_name *name, int err)
{
    if (err != 0 && err != ERR_NOTFOUND)
        log_warn(env->log, "log", "removed records could not be kept for an undo",
                 "log=%s-%d entry=%lld reason=%s", name->topic, name->partition, (long long)name->event,
                 err_text(err));
}

static int queue_copy(const struct broker_env *env, struct waiting_copy copy)
{
    struct replica_removed *r = env->removed_records;
    int err = env->vfs->ops->open(env->vfs, copy.segment.path, VFS_READ | VFS_BACKGROUND, &copy.file, NULL);
    if (err != 0)
        return err;
    copy.segment.path = NULL;
    mutex_lock(&r->lock);
    bool has_room = r->copies_count < COPIES_MAX;
    if (has_room) {
        list_add_tail(&r->copies, &((struct waiting_copy *)mem_dup(&copy, sizeof copy))->link);
        r->copies_count++;
    }
    mutex_unlock(&r->lock);
    if (!has_room)
        vfs_file_unref(copy.file);
    wake(r);
    return has_room ? 0 : ERR_BUSY;
}

// Whether the segment has removed records, or the marker of a transaction with some. Completes `copy`.
static bool is_needed(const struct broker_env *env, struct waiting_copy *copy)
{
    const struct segment_file *s = &copy->segment;
    if (removed_ranges_next(&copy->ranges, 0) >= s->end)
        return false;
    copy->to_the_end = segment_file_continues_transaction(env->vfs, s, removed_ranges_end(&copy->ranges));
    return copy->to_the_end || removed_ranges_next(&copy->ranges, s->base) < s->end;
}

// The newest event that needs a segment that is pending deletion gets the file itself, so it comes last.
// False: try again.
static bool keep_segment(const struct broker_env *env, const struct removals *all,
                         const struct segments_owner *owner, const struct segment_file *s)
{
    struct waiting_copy *copies = mem_calloc((size_t)all->count, sizeof *copies);
    int32_t last = -1;
    for (int32_t i = 0; i < all->count; i++) {
        struct removed_ranges ranges =
            removal_of_partition(all->image, all->events[i].id, owner->index).ranges;
        if (removed_ranges_are_open(&ranges))
            ranges = removed_ranges_within(&ranges, 0, owner->log_start);
        copies[i] = (struct waiting_copy){.dir = owner->dir,
                                          .event = all->events[i].id,
                                          .topic = owner->topic,
                                          .index = owner->index,
                                          .segment = *s,
                                          .ranges = ranges};
        if (is_needed(env, &copies[i]) &&
            !segment_file_is_from_epoch(env->vfs, s,
                                        removal_cut_epoch(all->image, copies[i].event, owner->index)))
            last = i;
        else
            copies[i].dir = NULL;
    }
    int err = 0;
    for (int32_t i = 0; i <= last && (err != ERR_BUSY || s->is_live); i++) {
        if (copies[i].dir == NULL)
            continue;
        char topic[KEPT_TOPIC_BYTES];
        struct kept_log_name name = replica_kept_name(&all->events[i], owner->index, topic);
        bool moves = i == last && !s->is_live;
        err = (moves ? kept_segment_move : kept_segment_link)(owner->dir, &name, s, &copies[i].ranges);
        if (err == ERR_UNSUPPORTED)
            err = queue_copy(env, copies[i]);
        report_failure(env, &name, err);
    }
    mem_free(copies);
    return err != ERR_BUSY;
}

static void keep_live_segments(const struct broker_env *env, const struct removals *all,
                               const struct segments_owner *owner, struct partition_log *log,
                               log_offset committed)
{
    struct segment_files files = {0};
    char folder[LAYOUT_PATH_BYTES];
    plog_path(log, folder, sizeof folder);
    if (all->count > 0)
        (void)segment_files_of_log(env->vfs, folder, committed, plog_may_be_compacted(log), &files);
    for (size_t i = 0; i < files.count; i++)
        (void)keep_segment(env, all, owner, &files.items[i]);
    segment_files_fini(&files);
}

// broker_env.keep_for_undo. A restored copy may be of another history.
static void keep_log_locked(struct partition *p, log_offset log_start)
{
    MUST_HOLD(&p->lock);
    if (p->log == NULL || log_dir_is_offline(plog_dir(p->log)) || !partition_is_settled(p))
        return;
    struct removals all = replica_removals_of(p->env, p->topic_id);
    struct segments_owner owner = {p->topic_id, p->index, plog_dir(p->log), log_start};
    keep_live_segments(p->env, &all, &owner, p->log, p->state.high_watermark);
    replica_removals_fini(&all);
}

// Only a load tells whether an idle log was copied in, or has gaps. What lies below the log start was
// committed, also if a crash has left an older high watermark.
void replica_removed_keep_stored(const struct broker_env *env, struct partition_log *log)
{
    struct removals all = replica_removals_of(env, plog_topic_id(log));
    if (all.count > 0)
        (void)plog_load(log, NULL); // a rebuild verifies every batch
    struct segments_owner owner = {plog_topic_id(log), plog_partition(log), plog_dir(log),
                                   plog_start_offset(log)};
    log_offset watermark = plog_high_watermark(log);
    if (!log_dir_is_offline(owner.dir) && plog_adoption(log).kind != PLOG_COPIED_IN)
        keep_live_segments(env, &all, &owner, log, watermark > owner.log_start ? watermark : owner.log_start);
    replica_removals_fini(&all);
}

// ---- segments pending deletion ----------------------------------------------------------------------------
static struct list *bucket_of(struct replica_removed *r, struct uuid topic, partition_id index)
{
    return &r->watched[hash_pair(&topic, sizeof topic, (uint64_t)index) % WATCHED_BUCKETS];
}

void replica_removed_watch(const struct broker_env *env, struct pending_segments *pending)
{
    struct replica_removed *r = env->removed_records;
    mutex_lock(&r->lock);
    list_add_head(bucket_of(r, pending->owner.topic, pending->owner.index), &pending->link);
    mutex_unlock(&r->lock);
}

void replica_removed_unwatch(const struct broker_env *env, struct pending_segments *pending)
{
    struct replica_removed *r = env->removed_records;
    mutex_lock(&r->lock);
    list_remove(&pending->link);
    mutex_unlock(&r->lock);
}

static bool can_keep(const struct log_dir *dir)
{
    return dir != NULL && !log_dir_is_offline(dir) && !log_dir_is_full(dir);
}

static bool keep_pending(const struct broker_env *env, const struct pending_segments *pending)
{
    struct removals all = replica_removals_of(env, pending->owner.topic);
    struct segment_files files = {0};
    bool is_done = true;
    if (all.count > 0)
        segment_files_pending(pending->files, &files);
    replica_kept_hold_expiry(env->removed_records->manager, true);
    for (size_t i = 0; i < files.count; i++)
        is_done &= keep_segment(env, &all, &pending->owner, &files.items[i]);
    replica_kept_hold_expiry(env->removed_records->manager, false);
    segment_files_fini(&files);
    replica_removals_fini(&all);
    return is_done;
}

bool replica_removed_keep(const struct broker_env *env, struct pending_segments *pending)
{
    struct replica_removed *r = env->removed_records;
    mutex_lock(&r->lock);
    uint64_t version = r->version;
    bool is_news = pending->seen != version;
    pending->seen = is_news ? 0 : version;
    mutex_unlock(&r->lock);
    if (is_news && can_keep(pending->owner.dir) && !keep_pending(env, pending))
        return false;
    mutex_lock(&r->lock);
    pending->seen = version;
    mutex_unlock(&r->lock);
    return true;
}

bool replica_removed_has_news(const struct broker_env *env, const struct pending_segments *pending)
{
    struct replica_removed *r = env->removed_records;
    mutex_lock(&r->lock);
    bool has_news = pending->seen != r->version;
    mutex_unlock(&r->lock);
    return has_news;
}

static bool is_of_replica(const struct pending_segments *pending, const struct partition *p)
{
    const struct segments_owner *owner = &pending->owner;
    return owner->index == p->index && owner->dir == p->dir && uuid_equal(owner->topic, p->topic_id);
}

bool replica_removed_is_keeping(const struct partition *p)
{
    struct replica_removed *r = p->env->removed_records;
    struct list *bucket = bucket_of(r, p->topic_id, p->index);
    bool found = false;
    mutex_lock(&r->lock);
    LIST_FOR_EACH(it, bucket)
    {
        const struct pending_segments *pending = LIST_ENTRY(it, struct pending_segments, link);
        found |= pending->seen == 0 && is_of_replica(pending, p);
    }
    mutex_unlock(&r->lock);
    return found;
}

// Those that an event may still need. Compaction reuses names, so the newest come first.
static void list_pending(const struct partition *p, struct segment_files *out)
{
    struct replica_removed *r = p->env->removed_records;
    struct list *bucket = bucket_of(r, p->topic_id, p->index);
    mutex_lock(&r->lock);
    LIST_FOR_EACH(it, bucket)
    {
        const struct pending_segments *pending = LIST_ENTRY(it, struct pending_segments, link);
        if (pending->seen != r->version && is_of_replica(pending, p))
            segment_files_pending(pending->files, out);
    }
    mutex_unlock(&r->lock);
}

// Another thread may be moving the same files. The slower one finds them gone.
void replica_removed_hand_over(struct partition *p)
{
    MUST_HOLD(&p->io_lock);
    mutex_lock(&p->lock);
    struct segments_owner owner = {p->topic_id, p->index, p->dir, p->state.log_start};
    mutex_unlock(&p->lock);
    struct removals all = replica_removals_of(p->env, p->topic_id);
    struct segment_files files = {0};
    if (all.count > 0 && can_keep(owner.dir))
        list_pending(p, &files);
    for (size_t i = 0; i < files.count; i++)
        (void)keep_segment(p->env, &all, &owner, &files.items[i]);
    segment_files_fini(&files);
    replica_removals_fini(&all);
}

// ---- links and copies -------------------------------------------------------------------------------------
static void share_with(const struct broker_env *env, struct log_dir *dir, const struct segment_files *offered,
                       const struct kept_log_name *name, const struct removed_ranges *ranges)
{
    for (const struct segment_file *s = offered->items; s < offered->items + offered->count; s++) {
        struct removed_ranges part = removed_ranges_within(ranges, s->base, s->end);
        struct segment_files own = {0};
        if (part.count > 0 && segment_files_kept(dir, name, &own) == 0 && s->end > own.expired &&
            segment_files_first_lack(&own, &part) != RANGE_OPEN) {
            int err = kept_segment_link(dir, name, s, ranges);
            report_failure(env, name, err == ERR_UNSUPPORTED ? 0 : err);
        }
        segment_files_fini(&own);
    }
}

void replica_removed_share(const struct broker_env *env, struct log_dir *dir,
                           const struct kept_log_name *from)
{
    struct removals all = replica_removals_of(env, from->topic_id);
    struct segment_files files = {0};
    struct kept_log_name name = *from;
    for (int32_t i = 0; i < all.count; i++) {
        name.event = all.events[i].id;
        if (name.event == from->event || removal_is_evicted(all.image, name.event, env->settings->id) ||
            removal_round(all.image, name.event) != removal_round(all.image, from->event) ||
            !uuid_is_zero(event_new_topic(all.image, name.event)))
            continue;
        if (files.count == 0 && (segment_files_kept(dir, from, &files) != 0 || files.count == 0))
            break;
        struct removed_ranges ranges = removal_of_partition(all.image, name.event, name.partition).ranges;
        share_with(env, dir, &files, &name, &ranges);
    }
    segment_files_fini(&files);
    replica_removals_fini(&all);
}

static struct waiting_copy *take_copy(struct replica_removed *r)
{
    mutex_lock(&r->lock);
    struct list_node *first = list_first(&r->copies);
    if (first != NULL) {
        list_remove(first);
        r->copies_count--;
    }
    mutex_unlock(&r->lock);
    return first != NULL ? LIST_ENTRY(first, struct waiting_copy, link) : NULL;
}

static void free_copy(struct waiting_copy *copy)
{
    vfs_file_unref(copy->file);
    mem_free(copy);
}

bool replica_removed_copy(const struct broker_env *env)
{
    struct waiting_copy *c = take_copy(env->removed_records);
    if (c == NULL)
        return false;
    struct removals all = replica_removals_of(env, c->topic);
    for (int32_t i = 0; i < all.count; i++) {
        if (all.events[i].id != c->event || log_dir_is_offline(c->dir))
            continue;
        char topic[KEPT_TOPIC_BYTES];
        struct kept_log_name name = replica_kept_name(&all.events[i], c->index, topic);
        report_failure(env, &name,
                       kept_segment_copy(c->dir, &name, &c->segment, c->file, &c->ranges, c->to_the_end));
    }
    replica_removals_fini(&all);
    free_copy(c);
    return true;
}

// ---- life -------------------------------------------------------------------------------------------------
void replica_removed_open(struct replica_manager *m)
{
    struct replica_removed *r = mem_zalloc(sizeof *r);
    r->manager = m;
    r->version = 1;
    mutex_init(&r->lock, LOCK_LEAF);
    hmap_init(&r->range_ends, HMAP_U64);
    for (size_t i = 0; i < WATCHED_BUCKETS; i++)
        list_init(&r->watched[i]);
    list_init(&r->copies);
    m->env->removed_records = r;
    m->env->keep_for_undo = keep_log_locked;
}

void replica_removed_set_task(const struct broker_env *env, struct task_class *class, struct task *task)
{
    env->removed_records->class = class;
    env->removed_records->task = task;
}

void replica_removed_close(struct replica_manager *m)
{
    struct replica_removed *r = m->env->removed_records;
    for (struct waiting_copy *c; (c = take_copy(r)) != NULL;)
        free_copy(c);
    image_unref(r->image);
    r->image = NULL;
    forget_range_ends(r);
    hmap_fini(&r->range_ends);
    mem_free(r->known);
    mutex_fini(&r->lock);
    mem_free(r);
    m->env->removed_records = NULL;
    m->env->keep_for_undo = NULL;
}
