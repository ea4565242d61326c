// SPDX-License-Identifier: Apache-2.0
// One task does it all, a step at a time, and sends at most one report after a step.
//
// What is due follows from the image, so a report that fails is simply found again. Only the progress of an
// undo is kept here: the broker goes through the partitions once for each attempt, first those that it leads,
// after it has reported what has expired. Once it has to copy a rebuilt log, it
// skips the partitions for which another broker has offered a whole one.
#include "core/server/upkeep/undo/removal_work.h"

#include "core/base/mem.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/server/broker/broker.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/replica_retirement.h"
#include "core/server/replica_manager/undo/premature_expiry.h"
#include "core/server/replica_manager/undo/replica_kept.h"
#include "core/server/replica_manager/undo/replica_removed.h"
#include "core/server/scheduler/scheduler.h"
#include "storage/log/log_prepare.h"
#include "storage/undo/rebuilt_log.h"
#include "storage/log/log_visit.h"

#define AGAIN_MS 250
#define SEGMENTS_WAIT_US ((REMOVED_GRACE_MS + 2000) * 1000ULL) // for those on their way into a kept log
#define TRANSACTION_WAIT_US 10000000
#define TRIES_MAX 5 // for a rebuilt log whose files keep moving

// This broker's part in one attempt of an undo.
struct rebuild {
    log_offset event, attempt; // -1: none
    mono_us began;
    enum rebuild_method method;
    bool has_told_expiry;
    int32_t turn; // a partition that it leads, or UNDO_PARTITIONS_MAX plus any partition
    unsigned tries;
    struct rebuilt_log *rebuilt;    // that is being built; NULL none
    enum rebuild_obstacle reason;   // why that may turn out short
    enum rebuild_obstacle obstacle; // for the answer
    bool has_offer;                 // which the controller has yet to take
    partition_id offered;
    struct rebuilt_offsets offer;
};

struct removal_work {
    struct task_class class;
    struct task task;
    struct replica_manager *manager;
    log_offset reported; // the last event whose ranges this round has reported; -1 none
    struct rebuild rebuild;
    struct hmap built;  // the partitions that have had their turn in it
    struct arena arena; // of the report
    struct kp_report_history_request report;
};

// ---- reports ----------------------------------------------------------------------------------------------
static void begin_report(struct removal_work *w, const struct event *e, int32_t room)
{
    arena_reset(&w->arena);
    w->report = (struct kp_report_history_request){
        .id = e->id,
        .type = slice_str(event_type_name(e->type)),
        .topic_id = e->topic_id,
        .subject = SLICE_LIT(""),
        .principal = SLICE_LIT(""),
        .details = arena_zalloc(&w->arena, ((size_t)room + 1) * sizeof *w->report.details)};
}

static void add_detail(struct removal_work *w, const char *key, const char *value)
{
    w->report.details[w->report.details_count].key = slice_str(key);
    w->report.details[w->report.details_count++].value = slice_str(value);
}

static void send_cb(void *data, int16_t error)
{
    struct removal_work *w = data;
    bool awaits_image = slice_equal_str(w->report.details[0].key, REMOVAL_ANSWERED) ||
                        slice_equal_str(w->report.details[0].key, REMOVAL_EXPIRED);
    if (error == KE_NONE && slice_equal_str(w->report.details[0].key, REMOVAL_REBUILT))
        w->rebuild.has_offer = false;
    arena_fini(&w->arena);
    arena_init(&w->arena);
    task_resume(&w->task, error != KE_NONE || awaits_image ? task_later(AGAIN_MS) : task_next(TASK_AGAIN));
}

static void send_report(struct task *t)
{
    struct removal_work *w = LIST_ENTRY(t, struct removal_work, task);
    const struct broker_env *env = w->manager->env;
    if (env->ops != NULL && env->ops->report_history != NULL)
        env->ops->report_history(env->broker, env->scheduler->loop, &w->report, w, send_cb);
    else
        task_resume(t, task_next(TASK_DONE));
}

// ---- ranges -----------------------------------------------------------------------------------------------
static bool leads(const struct removal_work *w, const struct image *image, struct uuid topic,
                  partition_id index)
{
    const struct image_partition *p = image_partition(image, topic, index);
    return p != NULL && p->leader == w->manager->env->settings->id;
}

// With a reference; NULL unless it is in a directory that works.
static struct partition *find_replica(const struct removal_work *w, struct uuid topic, partition_id index)
{
    struct partition *p = replica_manager_find(w->manager, &topic, index);
    const struct log_dir *dir = p != NULL ? p->dir : NULL;
    if (dir != NULL && !log_dir_is_offline(dir))
        return p;
    partition_unref(p);
    return NULL;
}

// -1 if it is not known. The I/O lock waits for a retention step that has begun under the former rules.
static log_offset log_start_of(const struct removal_work *w, struct uuid topic, partition_id index)
{
    struct partition *p = find_replica(w, topic, index);
    if (p == NULL)
        return -1;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    log_offset start = p->state.role == REPLICA_LEADER ? p->state.log_start : -1;
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    partition_unref(p);
    return start;
}

// By the applied image. A newer one may have ended a retention that the replicas still obey.
static bool is_in_force(const struct removals *all, const struct event *e)
{
    for (int32_t i = all->count - 1; i >= 0 && all->events[i].id >= e->id; i--) {
        struct removals one = {all->image, &all->events[i], 1};
        if (uuid_equal(one.events->topic_id, e->topic_id) && removals_in_force(&one) != NULL)
            return one.events->id == e->id;
    }
    return false;
}

// A trim's range stays open until something else moves the log start, or its undo begins. It also ends with
// its round, because the failback's cut can lower the log start.
static bool prepare_ranges(struct removal_work *w, const struct removals *all, const struct event *e)
{
    const struct image *image = all->image;
    bool is_trim = removal_is_trim(image, e), opens = !is_trim && is_in_force(all, e);
    bool may_stay_open = is_trim && e->state == EVENT_KEPT && removal_is_of_present_round(image, e);
    int32_t count = removal_partition_count(image, e);
    begin_report(w, e, count < REMOVAL_DETAILS_MAX ? count : REMOVAL_DETAILS_MAX);
    for (partition_id i = 0; i < count && w->report.details_count < REMOVAL_DETAILS_MAX; i++) {
        log_offset offset = opens ? -1 : replica_removed_range_end(w->manager->env, e->id, i);
        if (offset < 0 && (may_stay_open || !leads(w, image, e->topic_id, i)))
            continue;
        struct removed_ranges ranges = removal_of_partition(image, e->id, i).ranges;
        if (removed_ranges_are_open(&ranges) == opens)
            continue;
        offset = offset < 0 ? log_start_of(w, e->topic_id, i) : offset;
        if (offset >= 0)
            add_detail(w, opens ? REMOVAL_OPEN : REMOVAL_CLOSE,
                       arena_printf(&w->arena, "%d %lld", i, (long long)offset));
    }
    return w->report.details_count > 0;
}

// ---- rebuilt logs -----------------------------------------------------------------------------------------
// Where one partition's removed records are on this broker.
struct sources {
    struct segment_files files;
    struct log_dir *dir; // for the rebuilt log; NULL none
    bool is_replica;
    bool is_keeping;           // segments are on their way from the log into a kept one
    bool has_open_transaction; // that may have begun in the ranges
    bool is_incomplete;        // a directory cannot be read
};

static void find_live(const struct removal_work *w, const struct kept_log_name *name, log_offset to,
                      struct sources *out)
{
    struct partition *p = find_replica(w, name->topic_id, name->partition);
    if (p == NULL)
        return;
    out->is_replica = true;
    out->is_incomplete |= partition_load(p) != KE_NONE;
    char folder[LAYOUT_PATH_BYTES];
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    bool is_usable = p->log != NULL && plog_is_loaded(p->log) && partition_is_settled(p), is_sparse = false;
    log_offset committed = p->state.high_watermark;
    if (is_usable) {
        if (p->state.log_end <= to &&
            !p->deleted) // all of the active segment is removed, and can then be linked
            (void)plog_roll_unlocking(p->log, node_wall(p->env->node), &p->lock, NULL);
        log_offset unstable = plog_first_unstable(p->log, committed);
        out->has_open_transaction = unstable >= 0 && (unstable < to || unstable == p->state.log_start);
        out->dir = out->dir != NULL ? out->dir : plog_dir(p->log);
        is_sparse = plog_may_be_compacted(p->log);
        plog_path(p->log, folder, sizeof folder);
    }
    mutex_unlock(&p->lock);
    if (is_usable)
        out->is_incomplete |=
            segment_files_of_log(w->manager->env->vfs, folder, committed, is_sparse, &out->files) != 0;
    out->is_keeping = replica_removed_is_keeping(p);
    mutex_unlock(&p->io_lock);
    partition_unref(p);
}

// An event that came late may have left a segment to another. The new topic takes the first kept log of this
// name, so the rebuilt log belongs there.
static void find_kept(const struct removal_work *w, const struct kept_log_name *name, struct sources *out)
{
    struct replica_manager *m = w->manager;
    struct removals of_topic = replica_removals_of(m->env, name->topic_id);
    struct log_dir *any = NULL, *own = NULL;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        struct log_dir *dir = replica_manager_dir_is_online(m, i) ? m->dirs[i].dir : NULL;
        struct kept_log_name other = *name;
        out->is_incomplete |= dir == NULL;
        for (int32_t k = 0; dir != NULL && k < of_topic.count; k++) {
            other.event = of_topic.events[k].id;
            if (removal_round(of_topic.image, other.event) == removal_round(of_topic.image, name->event))
                out->is_incomplete |= segment_files_kept(dir, &other, &out->files) != 0;
        }
        any = any != NULL ? any : dir;
        own = own == NULL && dir != NULL && kept_log_exists(dir, name) ? dir : own;
    }
    out->dir = out->dir != NULL ? out->dir : any;
    out->dir = own != NULL ? own : out->dir;
    replica_removals_fini(&of_topic);
}

// False: it is worth waiting. The live segments are listed first, so none slips between the two lists.
static bool begin_rebuilt_log(struct removal_work *w, const struct image *image, const struct event *e,
                              partition_id index, const struct removed_ranges *ranges)
{
    struct rebuild *s = &w->rebuild;
    char topic[KEPT_TOPIC_BYTES];
    struct kept_log_name name = replica_kept_name(e, index, topic);
    if (replica_is_retiring(w->manager, e->subject, index))
        return false;
    struct sources found = {0};
    find_live(w, &name, removed_ranges_end(ranges), &found);
    segment_files_drop_from_epoch(w->manager->env->vfs, &found.files, removal_cut_epoch(image, e->id, index));
    find_kept(w, &name, &found);
    mono_us waited = node_clock(w->manager->env->node) - s->began;
    bool lacks = segment_files_first_lack(&found.files, ranges) != RANGE_OPEN;
    bool waits = found.is_keeping || (lacks && found.is_replica && waited < SEGMENTS_WAIT_US) ||
                 (!lacks && found.has_open_transaction && waited < TRANSACTION_WAIT_US);
    s->reason = found.has_open_transaction ? OBSTACLE_TRANSACTION : OBSTACLE_NONE;
    s->reason = found.is_incomplete ? OBSTACLE_DISK : s->reason;
    if (!waits && found.dir != NULL) {
        if (kept_log_exists(found.dir, &name)) // it may have the rebuilt log of an earlier attempt
            (void)kept_log_strip(found.dir, &name);
        s->rebuilt = rebuilt_log_create(found.dir, &name, &found.files, ranges, s->method);
    }
    segment_files_fini(&found.files);
    return !waits;
}

static void drop_rebuilt_log(struct rebuild *s)
{
    rebuilt_log_destroy(s->rebuilt);
    s->rebuilt = NULL;
}

static void end_turn(struct rebuild *s)
{
    drop_rebuilt_log(s);
    s->tries = 0;
    s->turn++;
}

// Removed records may still lie in a segment of the live log, unsynced. If a power cut took that segment
// after the offer, the next attempt would replace the rebuilt log, their last copy, with one that lacks them.
// So the live log is on the disk before the broker offers what it has built from it. Kept segments are
// synced when they are kept.
static int sync_live_log(const struct removal_work *w, struct uuid topic, partition_id index)
{
    struct partition *p = find_replica(w, topic, index);
    struct log_dir *dir = p != NULL && !replica_flush_to_end(p) ? partition_log_dir(p) : NULL;
    partition_unref(p);
    // Unlike a flush, this needs no room for side files.
    return dir != NULL && !log_dir_is_offline(dir) ? log_dir_sync_all(dir, NULL) : 0;
}

static struct task_next rebuild_log(struct removal_work *w, const struct image *image, const struct event *e,
                                    partition_id index, const struct removed_ranges *ranges)
{
    struct replica_manager *m = w->manager;
    struct rebuild *s = &w->rebuild;
    struct errmsg why = {""};
    if (s->rebuilt == NULL && !begin_rebuilt_log(w, image, e, index, ranges))
        return task_later(AGAIN_MS);
    int err = s->rebuilt != NULL ? rebuilt_log_step(s->rebuilt, replica_kept_process(m),
                                                    node_wall(m->env->node), &s->offer, &why)
                                 : ERR_OFFLINE;
    if (err == ERR_AGAIN)
        return task_next(TASK_AGAIN);
    if ((err == ERR_NOTFOUND || err == ERR_BUSY) && ++s->tries < TRIES_MAX) {
        drop_rebuilt_log(s);
        return task_later(AGAIN_MS);
    }
    if (err == 0 && s->offer.first < s->offer.reach)
        err = sync_live_log(w, e->topic_id, index);
    s->has_offer = err == 0 && s->offer.first < s->offer.reach;
    s->offered = index;
    if (err != 0) {
        log_warn(m->env->log, "log", "removed records could not be copied for an undo",
                 "log=" SLICE_FMT "-%d entry=%lld reason=%s", SLICE_ARG(e->subject), index, (long long)e->id,
                 why.text[0] != '\0' ? why.text : err_text(err));
        s->obstacle = err == ERR_NOSPACE ? OBSTACLE_ROOM : OBSTACLE_DISK;
    } else if (s->reason != OBSTACLE_NONE &&
               !rebuilt_offer_is_whole(
                   &(struct rebuilt_offer){.first = s->offer.first, .reach = s->offer.reach}, ranges)) {
        s->obstacle = s->reason;
    }
    (void)hmap_put_u64(&w->built, (uint64_t)index, w);
    end_turn(s);
    return task_next(TASK_AGAIN);
}

// The controller takes the expired offsets off the ranges, and begins another attempt.
static bool prepare_expiry(struct removal_work *w, const struct image *image, const struct event *e)
{
    struct replica_manager *m = w->manager;
    int32_t count = removal_partition_count(image, e);
    begin_report(w, e, count < REMOVAL_DETAILS_MAX ? count : REMOVAL_DETAILS_MAX);
    for (partition_id i = 0; i < count && w->report.details_count < REMOVAL_DETAILS_MAX; i++) {
        char topic[KEPT_TOPIC_BYTES];
        struct kept_log_name name = replica_kept_name(e, i, topic);
        struct removed_ranges ranges = removal_of_partition(image, e->id, i).ranges;
        struct segment_files files = {0};
        for (unsigned dir = 0; ranges.count > 0 && dir < m->dirs_count; dir++)
            if (replica_manager_dir_is_online(m, dir))
                (void)segment_files_kept(m->dirs[dir].dir, &name, &files);
        if (files.expired > removed_ranges_next(&ranges, 0) && files.expired < RANGE_OPEN)
            add_detail(w, REMOVAL_EXPIRED, arena_printf(&w->arena, "%d %lld", i, (long long)files.expired));
        segment_files_fini(&files);
    }
    return w->report.details_count > 0;
}

static struct task_next go_on_rebuilding(struct removal_work *w, const struct image *image,
                                         const struct event *e)
{
    struct rebuild *s = &w->rebuild;
    int32_t count = removal_partition_count(image, e);
    if (s->method == REBUILD_LINKING && !s->has_told_expiry && prepare_expiry(w, image, e))
        return task_next(TASK_WAIT);
    s->has_told_expiry = true;
    if (s->has_offer) {
        begin_report(w, e, 1);
        const struct rebuilt_offsets *o = &s->offer;
        struct rebuilt_offer offer = {.first = o->first,
                                      .reach = o->reach,
                                      .end = o->end,
                                      .last_epoch = o->epoch,
                                      .digest = o->digest,
                                      .runs = o->runs};
        add_detail(w, REMOVAL_REBUILT,
                   arena_printf(&w->arena, "%d %lld %s", s->offered, (long long)s->attempt,
                                rebuilt_offer_format(&offer, &w->arena)));
        return task_next(TASK_WAIT);
    }
    for (; s->turn < 2 * UNDO_PARTITIONS_MAX; end_turn(s)) {
        partition_id index = s->turn % UNDO_PARTITIONS_MAX;
        bool is_own_turn = s->turn < UNDO_PARTITIONS_MAX;
        if (index >= count || (is_own_turn && !leads(w, image, e->topic_id, index)))
            continue;
        struct removed_ranges ranges = removal_of_partition(image, e->id, index).ranges;
        struct rebuilt_offer best;
        if (removed_ranges_are_open(&ranges))
            return task_later(AGAIN_MS);
        if (ranges.count > 0 && hmap_get_u64(&w->built, (uint64_t)index) == NULL &&
            !(s->method != REBUILD_LINKING && rebuilt_offer_find(image, e->id, index, s->attempt, &best) &&
              rebuilt_offer_is_whole(&best, &ranges)))
            return rebuild_log(w, image, e, index, &ranges);
    }
    begin_report(w, e, 1);
    add_detail(w, REMOVAL_ANSWERED, arena_printf(&w->arena, "%lld %d", (long long)s->attempt, s->obstacle));
    return task_next(TASK_WAIT);
}

// The undo that is under way here, or else the oldest that waits for this broker; NULL none.
static const struct event *find_undo(struct removal_work *w, const struct removals *all)
{
    struct rebuild *s = &w->rebuild;
    const struct event *oldest = NULL;
    for (int32_t i = all->count - 1; i >= 0; i--) {
        const struct event *e = &all->events[i];
        log_offset attempt = removal_attempt(all->image, e);
        enum rebuild_obstacle ignored;
        if (attempt < 0 ||
            removal_answer_find(all->image, e->id, w->manager->env->settings->id, attempt, &ignored))
            continue;
        if (e->id == s->event && attempt == s->attempt)
            return e;
        oldest = e;
    }
    drop_rebuilt_log(s);
    hmap_fini(&w->built);
    hmap_init(&w->built, HMAP_U64);
    *s = (struct rebuild){.event = oldest != NULL ? oldest->id : -1,
                          .attempt = oldest != NULL ? removal_attempt(all->image, oldest) : -1,
                          .began = node_clock(w->manager->env->node)};
    return oldest;
}

// ---- the task ---------------------------------------------------------------------------------------------
static struct task_next next_work(struct removal_work *w, const struct removals *all)
{
    for (int32_t i = 0; i < all->count; i++) {
        if (all->events[i].id > w->reported && prepare_ranges(w, all, &all->events[i])) {
            w->reported = all->events[i].id;
            return task_next(TASK_WAIT);
        }
    }
    bool has_reported = w->reported >= 0;
    w->reported = -1;
    arena_reset(&w->arena);
    if (premature_expiry_take(w->manager->premature_expiries, &w->report, &w->arena))
        return task_next(TASK_WAIT);
    const struct event *e = find_undo(w, all);
    if (e != NULL)
        return go_on_rebuilding(w, all->image, e);
    return has_reported ? task_later(AGAIN_MS) : task_next(TASK_DONE);
}

static struct task_next step(struct task *t)
{
    struct removal_work *w = LIST_ENTRY(t, struct removal_work, task);
    if (replica_removed_copy(w->manager->env))
        return task_next(TASK_AGAIN);
    struct removals all = replica_removals_applied(w->manager->env);
    struct task_next next = all.image != NULL ? next_work(w, &all) : task_next(TASK_DONE);
    replica_removals_fini(&all);
    return next;
}

struct removal_work *removal_work_create(struct broker *b)
{
    struct removal_work *w = mem_alloc(sizeof *w);
    *w = (struct removal_work){.manager = b->replicas, .reported = -1, .rebuild.event = -1};
    arena_init(&w->arena);
    hmap_init(&w->built, HMAP_U64);
    task_class_init(&w->class, b->env.scheduler,
                    (struct task_class){.step = step, .wait = send_report, .pool = b->pool_long});
    replica_removed_set_task(&b->env, &w->class, &w->task);
    return w;
}

void removal_work_destroy(struct removal_work *w)
{
    replica_removed_set_task(w->manager->env, NULL, NULL);
    drop_rebuilt_log(&w->rebuild);
    hmap_fini(&w->built);
    arena_fini(&w->arena);
    mem_free(w);
}
