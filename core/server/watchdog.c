// SPDX-License-Identifier: Apache-2.0
// The watchdog's tick, and the tasks by which it acts on the other loops.
#include "core/server/watchdog.h"

#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/metadata/demotion.h"
#include "core/metadata/min_isr.h"
#include "core/server/broker/dir_probe.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/server_priv.h"
#include "storage/dir/log_dir.h"

#define CHECKED_FILE "meta.properties" // every directory has one
#define GIVE_UP_TIMEOUTS 10            // then the autopilot may replace a hung directory's replicas
// Before the restart that opens it again, a directory must work for some parts of the timeout.
#define PARTS_PER_TIMEOUT 6
#define RETURN_PARTS 2
#define RETURN_TURNS 24 // each broker adds another number of parts, since their disks may return together
#define RISKY_RETURN_PARTS                                                                                   \
    24 // added while partitions are short of replicas, which may be for this very reason
// A late tick has the processor sampled more often for a while. Neither period divides a scheduler's.
#define LATE_TICK_MS 10
#define SAMPLE_MS 23
#define SAMPLED_TICKS 10
#define STOP_COUNTED_MS 250 // commits wait no longer for a follower that stands still: it leaves the ISRs
#define TICK_JITTER 14      // ticks are in turn longer and shorter by this part

#define VERDICT_MS 1500 // for the controller to commit a demotion

// A task for another loop, of which at most one is on its way.
struct watchdog_task {
    struct node_task task;     // its `run` clears `posted`
    struct watchdog *watchdog; // whose
    struct node_loop *loop;    // NULL: the node does not have that role
    atomic_bool posted;        // it has not run yet
};

struct watched_loop {
    struct watchdog_task probe; // does nothing
    const char *name;           // for the log
    uint32_t age;               // ticks that the probe has waited
    bool started;               // a probe has returned; until then the loop may be loading the metadata log
};

struct watched_dir {
    struct node_job check;     // vfs_watch_check
    struct watchdog *watchdog; // whose
    bool checking;             // the job is with the pool
    bool works;                // by the last check since it was given up
    _Atomic enum { DIR_IN_USE, DIR_GIVEN_UP, DIR_RETURNED } state;
    uint32_t ticks;          // for which it has been STALL_HUNG, or has worked since it was given up
    uint32_t blocking_ticks; // for which the next image has waited for it
    uint32_t last_ms;        // the longest call of the tick before
};

struct stall {
    enum stall_level level; // the worst one found
    const char *kind;       // "dir" or "loop"
    const char *name;       // which
    bool blocks_requests;   // as in stall_facts
    unsigned hung_dirs;     // that the node can do without
};

struct watchdog {
    struct server *server;             // whose
    struct stall_limits limits;        // from its configuration
    struct vfs_watch *disks;           // in front of its file system
    const char **paths;                // log.dirs, then the metadata directory unless it is one of them
    struct watched_dir *dirs;          // one for each path
    struct vfs_watch_ages *ages;       // the same, as of this tick
    unsigned dirs_count;               // of the three
    unsigned log_dirs_count;           // 0 without the broker role
    unsigned metadata_dir;             // index
    struct watched_loop *loops;        // data loops, broker loop, controller loop
    unsigned loops_count;              // of them
    struct node_loop *loop;            // its own, which never touches a disk
    struct node_pool *pool;            // a thread for each directory that needs a check
    struct node_timer timer;           // the next tick
    struct node_task start, stop;      // on `loop`
    struct watchdog_task tell_broker;  // the step, the hang or a directory's state has changed
    struct watchdog_task take_verdict; // on `loop`: the controller has demoted the stalled node
    struct stall found;                // by the last tick
    _Atomic enum stall_level level;    // of the node
    _Atomic enum stall_step step;
    _Atomic enum kp_demotion demotion;
    uint64_t stalled_ms; // for which it has had a level

    struct node_timer sampler; // of the processor, between ticks
    mono_us tick_due, sample_due;
    uint32_t ticks, sampled_until; // count of ticks
    int32_t late_ms[2];            // of the timers, in this tick and the one before
    int32_t stopped_ms[2];         // the sum of the slow ones among them
    mono_us stopped_until;         // one stop makes both timers late, and counts once
    // For the latency report.
    _Atomic int32_t processor_ms, stopped_percent, disk_ms, stalls;
    _Atomic int32_t slow_dir; // index; -1 none
    _Atomic enum latency_hang hang;
};

// ---- on the other loops -----------------------------------------------------------------------------------
static void post_task(struct watchdog_task *own)
{
    if (own->loop && !atomic_exchange(&own->posted, true))
        node_loop_post(own->loop, &own->task);
}

static struct watchdog *take_task(struct node_task *t)
{
    struct watchdog_task *own = LIST_ENTRY(t, struct watchdog_task, task);
    atomic_store(&own->posted, false);
    return own->watchdog;
}

static void probe_task(struct node_task *t)
{
    (void)take_task(t);
}

static void tell_broker_task(struct node_task *t)
{
    struct watchdog *w = take_task(t);
    struct server *s = w->server;
    if (!s->lifecycle)
        return;
    bool returned = false, hangs = atomic_load(&w->hang) != LATENCY_HANG_NONE;
    for (unsigned i = 0; i < w->log_dirs_count; i++) {
        returned |= atomic_load(&w->dirs[i].state) == DIR_RETURNED;
        if (atomic_load(&w->dirs[i].state) == DIR_GIVEN_UP) {
            hangs = true;
            image_applier_abandon(s->applier, replica_manager_dir(s->broker.replicas, i));
        }
    }
    broker_lifecycle_want_fence(s->lifecycle, atomic_load(&w->step) == STALL_ASKS_FENCE);
    broker_lifecycle_hurry(s->lifecycle);
    if (returned && !hangs && !s->leaving) // a start would wait for any disk that still hangs
        (void)s->broker.env.ops->restart(&s->broker);
}

static void check_work(struct node_job *j)
{
    struct watched_dir *d = LIST_ENTRY(j, struct watched_dir, check);
    struct watchdog *w = d->watchdog;
    const struct broker *b = &w->server->broker;
    unsigned index = (unsigned)(d - w->dirs);
    struct errmsg why;
    vfs_watch_check(w->disks, index, CHECKED_FILE);
    d->works = atomic_load(&d->state) != DIR_IN_USE && dir_probe(b, index, &why) == 0;
    for (unsigned i = 0; d->works && i < w->log_dirs_count; i++)
        if (atomic_load(&w->dirs[i].state) == DIR_IN_USE && !replica_manager_dir_is_online(b->replicas, i))
            d->works = dir_probe(b, i, &why) != ERR_INVALID;
}

// ---- a tick -----------------------------------------------------------------------------------------------
static void check_done(struct node_job *j)
{
    LIST_ENTRY(j, struct watched_dir, check)->checking = false;
}

static bool is_online(const struct watchdog *w, unsigned dir)
{
    return dir < w->log_dirs_count && atomic_load(&w->dirs[dir].state) == DIR_IN_USE &&
           replica_manager_dir_is_online(w->server->broker.replicas, dir);
}

static bool can_do_without(const struct watchdog *w, unsigned dir)
{
    for (unsigned i = 0; i < w->log_dirs_count && dir != w->metadata_dir; i++)
        if (i != dir && is_online(w, i) && stall_of_dir(&w->limits, &w->ages[i]) == STALL_NONE)
            return true;
    return false;
}

static void note(struct stall *worst, enum stall_level level, const char *kind, const char *name)
{
    if (level > worst->level)
        *worst = (struct stall){level, kind, name, worst->blocks_requests, worst->hung_dirs};
}

static void check(struct watchdog *w, struct watched_dir *d)
{
    if (!d->checking) {
        d->checking = true;
        node_pool_run(w->pool, &d->check);
    }
}

// Giving it up would not free a blocked loop, and where most brokers hang, its replicas may be the last ones.
static void review_spare_dir(struct watchdog *w, unsigned i, enum stall_level level, struct stall *worst)
{
    struct watched_dir *d = &w->dirs[i];
    bool blocks_metadata = d->blocking_ticks > 0;
    worst->hung_dirs++;
    if (blocks_metadata)
        note(worst, STALL_SUSPECTED, "dir", w->paths[i]);
    if (level != STALL_HUNG || worst->blocks_requests || atomic_load(&w->demotion) == KP_DEMOTION_NO)
        return;
    if (blocks_metadata || atomic_load(&w->demotion) == KP_DEMOTION_OFF ||
        d->ticks / (GIVE_UP_TIMEOUTS - 1) >= w->limits.hung) {
        d->ticks = 0;
        atomic_store(&d->state, DIR_GIVEN_UP);
        post_task(&w->tell_broker);
    }
}

static void review_dir(struct watchdog *w, unsigned i, struct stall *worst)
{
    struct watched_dir *d = &w->dirs[i];
    if (stall_wants_check(&w->ages[i]))
        check(w, d);
    enum stall_level level = stall_of_dir(&w->limits, &w->ages[i]);
    const struct broker *b = &w->server->broker;
    bool blocks = is_online(w, i) && atomic_load(&b->blocking_dir) == replica_manager_dir(b->replicas, i);
    d->blocking_ticks = blocks ? d->blocking_ticks + 1 : 0;
    if (d->blocking_ticks >= w->limits.hung && can_do_without(w, i))
        level = STALL_HUNG;
    // The controller can demote the disk as slow before it has a level here. The replicas that it led then
    // become followers, which must not write to it.
    if (is_online(w, i))
        atomic_store(&b->env.dirs[i].is_hung, level != STALL_NONE || stall_has_late_check(&w->ages[i]));
    d->ticks = level == STALL_HUNG ? d->ticks + 1 : 0;
    if (level != STALL_NONE && can_do_without(w, i))
        review_spare_dir(w, i, level, worst);
    else
        note(worst, level, "dir", w->paths[i]);
    if (i == w->metadata_dir)
        reach_note_disk(w->server->reach,
                        level != STALL_NONE || stall_has_late_call(&w->limits, &w->ages[i]));
}

static bool has_stopped_writes(const struct watchdog *w, const struct image *image, unsigned dir)
{
    const struct server *s = w->server;
    for (struct image_walk at = {0}; image_walk_next(image, IMAGE_SET_REPLICA, s->config->id, &at);) {
        int32_t configured = min_isr_configured(image, at.topic, s->config->min_insync_replicas);
        if (uuid_equal(partition_directory_of(at.partition, s->config->id), s->log_dir_ids[dir]) &&
            (at.partition->leader < 0 ||
             at.partition->isr_count < min_isr_effective_of(image, at.partition, configured)))
            return true;
    }
    return false;
}

// A restart pauses the partitions that have no replica to spare, so it waits for them to get one. But that
// may take minutes, and is the greater harm if a partition in the directory takes no writes meanwhile.
static uint32_t return_ticks(const struct watchdog *w, unsigned dir)
{
    const struct image *image = broker_image(&w->server->broker);
    broker_id self = w->server->config->id;
    uint64_t turn = 0;
    bool risky = false;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        turn += b->id < self;
    for (struct image_walk at = {0}; !risky && image_walk_next(image, IMAGE_SET_ISR, self, &at);)
        risky = at.partition->isr_count < at.partition->replicas_count;
    bool is_urgent = has_stopped_writes(w, image, dir);
    image_unref(image);
    uint64_t parts = RETURN_PARTS + (turn % RETURN_TURNS) + (risky && !is_urgent ? RISKY_RETURN_PARTS : 0);
    return (uint32_t)(parts * w->limits.hung / PARTS_PER_TIMEOUT / (is_urgent ? 2 : 1));
}

static void await_dir(struct watchdog *w, unsigned i)
{
    struct watched_dir *d = &w->dirs[i];
    if (stall_wants_check(&w->ages[i]) || (!d->checking && !d->works))
        d->ticks = 0;
    else
        d->ticks++;
    if (d->ticks > 0 && !d->checking && d->ticks > return_ticks(w, i)) {
        log_info(w->server->log, "watchdog", "an offline log directory works again", "dir=%s", w->paths[i]);
        atomic_store(&d->state, DIR_RETURNED);
        post_task(&w->tell_broker);
    } else {
        check(w, d);
    }
}

// `late_dir`: a directory that the loop may be waiting for, or NULL.
static void review_loop(struct watchdog *w, struct watched_loop *l, const char *late_dir, struct stall *worst)
{
    bool waiting = atomic_exchange(&l->probe.posted, true);
    l->started |= !waiting;
    l->age = waiting && l->started ? l->age + 1 : 0;
    if (waiting)
        node_loop_wake(l->probe.loop);
    else // a loop with traffic takes it without a wake-up of its own
        node_loop_queue(l->probe.loop, &l->probe.task);
    enum stall_level level = stall_of_loop(&w->limits, l->age, late_dir != NULL);
    worst->blocks_requests |= level != STALL_NONE && l->probe.loop != w->server->controller_loop;
    note(worst, level, late_dir ? "dir" : "loop", late_dir ? late_dir : l->name);
}

static int32_t smallest_shared_isr(struct server *s)
{
    const struct image *image = s->broker_ready ? broker_image(&s->broker) : NULL;
    int32_t smallest = 0;
    for (struct image_walk at = {0}; image && image_walk_next(image, IMAGE_SET_ISR, s->config->id, &at);) {
        // An eligible replica can take over from the last member, once that is fenced.
        int32_t size =
            at.partition->isr_count == 1 && at.partition->elr_count > 0 ? 2 : at.partition->isr_count;
        if (size > 1 && (smallest == 0 || size < smallest))
            smallest = size;
    }
    // Its clients must leave even after it has left every ISR.
    if (image && smallest == 0 &&
        image_set_count(image, IMAGE_SET_REPLICA, s->config->id) >
            image_set_count(image, IMAGE_SET_ISR, s->config->id) &&
        broker_is_demoted(image, s->config->id))
        smallest = INT32_MAX;
    image_unref(image);
    return smallest;
}

// No step is taken back while the stall lasts.
static void conclude(struct watchdog *w)
{
    static const char *const lines[] = {
        [STALL_WAITS] = "a disk or loop does not respond",
        [STALL_TURNS_AWAY] = "a disk or loop does not respond, turning clients away until it does",
        [STALL_ASKS_FENCE] = "a disk or loop does not respond, asking to be fenced until it does"};
    struct server *s = w->server;
    const struct stall *found = &w->found;
    bool stalled = found->level != STALL_NONE;
    enum stall_step taken = atomic_load(&w->step), step = STALL_WAITS;
    if (stalled) {
        step = stall_step_of(&(struct stall_facts){found->level, found->blocks_requests,
                                                   atomic_load(&w->demotion), smallest_shared_isr(s),
                                                   w->stalled_ms <= VERDICT_MS});
        step = step > taken ? step : taken;
    }
    enum stall_level before = atomic_exchange(&w->level, found->level);
    if (found->level > before || step > taken)
        log_error(s->log, "watchdog", lines[step], "%s=%s for_at_least_ms=%llu", found->kind, found->name,
                  (unsigned long long)(found->level == STALL_HUNG ? w->limits.hung : w->limits.quick) *
                      w->limits.tick_ms);
    else if (!stalled && before != STALL_NONE)
        log_info(s->log, "watchdog", "the disks and loops respond again", "node=%d", s->config->id);
    enum latency_hang hang = found->hung_dirs > 0 ? LATENCY_HANG_DIR : LATENCY_HANG_NONE;
    if (stalled || found->hung_dirs > 1)
        hang = LATENCY_HANG_NODE;
    atomic_store(&w->step, step);
    // Only a heartbeat's response brings the verdict.
    if (atomic_exchange(&w->hang, hang) != hang || step != taken || (stalled && step == STALL_WAITS))
        post_task(&w->tell_broker);
    if (stalled && before == STALL_NONE)
        (void)atomic_fetch_add(&w->stalls, 1);
    // The broker's metadata may be stuck behind the disk and still name it as leader, which would keep
    // clients here.
    if (taken == STALL_WAITS && step != STALL_WAITS)
        admission_shut_down_all(s->broker_quotas.admission);
}

// The verdict answers a heartbeat that a tick has sent. If it waited for the next tick, clients would stay
// that much longer with a broker whose partitions already have new leaders.
static void take_verdict_task(struct node_task *t)
{
    struct watchdog *w = take_task(t);
    if (node_timer_running(&w->timer)) // it has not been stopped
        conclude(w);
}

// ---- delays -----------------------------------------------------------------------------------------------
static void measure_disks(struct watchdog *w)
{
    uint32_t longest = 0, second = 0;
    unsigned slowest = 0;
    for (unsigned i = 0; i < w->dirs_count; i++) {
        uint32_t now_ms =
            i == w->metadata_dir || is_online(w, i) ? stall_longest_call_ms(&w->limits, &w->ages[i]) : 0;
        uint32_t ms = now_ms > w->dirs[i].last_ms ? now_ms : w->dirs[i].last_ms;
        w->dirs[i].last_ms = now_ms;
        if (ms > longest) {
            second = longest;
            longest = ms;
            slowest = i;
        } else if (ms > second) {
            second = ms;
        }
    }
    bool stands_out = w->log_dirs_count > 1 && slowest != w->metadata_dir && longest / SLOW_FACTOR > second;
    atomic_store(&w->disk_ms, (int32_t)longest);
    atomic_store(&w->slow_dir, stands_out ? (int32_t)slowest : -1);
}

// This thread does almost nothing, so it is late only if the process lacks the processor.
static void note_lateness(struct watchdog *w, mono_us due)
{
    mono_us now = node_clock(w->server->node), late_ms = now > due ? (now - due) / 1000 : 0;
    if (late_ms > (mono_us)w->late_ms[0])
        w->late_ms[0] = late_ms < INT32_MAX ? (int32_t)late_ms : INT32_MAX;
    if (late_ms >= SLOW_FLOOR_MS && due >= w->stopped_until) {
        w->stopped_ms[0] += late_ms < STOP_COUNTED_MS ? (int32_t)late_ms : STOP_COUNTED_MS;
        w->stopped_until = now;
    }
    if (late_ms >= LATE_TICK_MS && w->log_dirs_count > 0)
        w->sampled_until = w->ticks + SAMPLED_TICKS;
    if (w->ticks < w->sampled_until && !node_timer_running(&w->sampler)) {
        w->sample_due = now + ((mono_us)SAMPLE_MS * 1000);
        node_timer_start(w->loop, &w->sampler, SAMPLE_MS);
    }
}

static void sample_cb(struct node_timer *t)
{
    struct watchdog *w = LIST_ENTRY(t, struct watchdog, sampler);
    note_lateness(w, w->sample_due);
}

static void measure_processor(struct watchdog *w)
{
    note_lateness(w, w->tick_due);
    atomic_store(&w->processor_ms, w->late_ms[0] > w->late_ms[1] ? w->late_ms[0] : w->late_ms[1]);
    w->late_ms[1] = w->late_ms[0];
    w->late_ms[0] = 0;
    int32_t percent = 100 * (w->stopped_ms[0] + w->stopped_ms[1]) / (2 * (int32_t)w->limits.tick_ms);
    atomic_store(&w->stopped_percent, percent < 100 ? percent : 100);
    w->stopped_ms[1] = w->stopped_ms[0];
    w->stopped_ms[0] = 0;
}

static void await_tick(struct watchdog *w)
{
    uint32_t jitter = w->limits.tick_ms / TICK_JITTER;
    uint32_t ms = ++w->ticks % 2 ? w->limits.tick_ms + jitter : w->limits.tick_ms - jitter;
    w->tick_due = node_clock(w->server->node) + ((mono_us)ms * 1000);
    node_timer_start(w->loop, &w->timer, ms);
}

static void tick_cb(struct node_timer *t)
{
    struct watchdog *w = LIST_ENTRY(t, struct watchdog, timer);
    struct stall worst = {.level = STALL_NONE};
    const char *late_dir = NULL;
    vfs_watch_tick(w->disks, w->ages);
    measure_processor(w);
    measure_disks(w);
    for (unsigned i = 0; i < w->dirs_count; i++)
        if (stall_has_late_call(&w->limits, &w->ages[i]))
            late_dir = w->paths[i];
    for (unsigned i = 0; i < w->loops_count; i++)
        review_loop(w, &w->loops[i], late_dir, &worst);
    for (unsigned i = 0; i < w->dirs_count; i++) {
        if (i == w->metadata_dir || is_online(w, i))
            review_dir(w, i, &worst);
        else if (atomic_load(&w->dirs[i].state) == DIR_GIVEN_UP)
            await_dir(w, i);
    }
    w->found = worst;
    w->stalled_ms = worst.level != STALL_NONE ? w->stalled_ms + w->limits.tick_ms : 0;
    conclude(w);
    await_tick(w);
}

// ---- life -------------------------------------------------------------------------------------------------
static void start_task(struct node_task *t)
{
    struct watchdog *w = LIST_ENTRY(t, struct watchdog, start);
    for (unsigned i = 0; i < w->loops_count; i++)
        post_task(&w->loops[i].probe);
    await_tick(w);
}

static void stop_task(struct node_task *t)
{
    struct watchdog *w = LIST_ENTRY(t, struct watchdog, stop);
    node_timer_stop(w->loop, &w->timer);
    node_timer_stop(w->loop, &w->sampler);
}

static uint64_t read_clock(void *node)
{
    return node_clock(node);
}

struct watchdog *watchdog_create(struct server *s)
{
    const struct server_config *c = s->config;
    struct watchdog *w = mem_zalloc(sizeof *w);
    w->server = s;
    w->limits = stall_limits_of(c->dir_stall_ms, c->quick_fencing_ms);
    w->metadata_dir = w->log_dirs_count = c->is_broker ? c->log_dirs_count : 0;
    w->paths = mem_calloc(w->log_dirs_count + 1, sizeof *w->paths);
    for (unsigned i = 0; i < w->log_dirs_count; i++) {
        w->paths[i] = c->log_dirs[i];
        if (strcmp(c->log_dirs[i], c->metadata_log_dir) == 0)
            w->metadata_dir = i;
    }
    w->paths[w->metadata_dir] = c->metadata_log_dir;
    w->dirs_count = w->log_dirs_count + (w->metadata_dir == w->log_dirs_count);
    w->dirs = mem_calloc(w->dirs_count, sizeof *w->dirs);
    w->ages = mem_calloc(w->dirs_count, sizeof *w->ages);
    w->disks = vfs_watch_create(s->opts.fs, w->paths, w->dirs_count);
    vfs_watch_set_clock(w->disks, read_clock, s->node);
    atomic_store(&w->slow_dir, -1);
    return w;
}

struct vfs *watchdog_fs(struct watchdog *w)
{
    return vfs_watch_fs(w->disks);
}

static void watch_loop(struct watchdog *w, struct node_loop *loop, const char *name)
{
    if (loop)
        w->loops[w->loops_count++] = (struct watched_loop){
            .probe = {.task.run = probe_task, .watchdog = w, .loop = loop}, .name = name};
}

void watchdog_start(struct watchdog *w)
{
    struct server *s = w->server;
    w->loop = node_loop_create(s->node, "watchdog");
    w->pool = pool_create_sized(s->node, POOL_DISK_CHECK, w->dirs_count);
    for (unsigned i = 0; i < w->dirs_count; i++)
        w->dirs[i] = (struct watched_dir){.check = {.work = check_work, .done = check_done, .loop = w->loop},
                                          .watchdog = w};
    w->loops = mem_calloc(s->data_loops_count + 2, sizeof *w->loops);
    for (unsigned i = 0; i < s->data_loops_count; i++)
        watch_loop(w, s->data_loops[i], "data");
    watch_loop(w, s->broker_loop, "broker");
    watch_loop(w, s->controller_loop, "controller");
    w->tell_broker =
        (struct watchdog_task){.task.run = tell_broker_task, .watchdog = w, .loop = s->broker_loop};
    w->take_verdict = (struct watchdog_task){.task.run = take_verdict_task, .watchdog = w, .loop = w->loop};
    w->timer.fire = tick_cb;
    w->sampler.fire = sample_cb;
    w->start.run = start_task;
    w->stop.run = stop_task;
    node_loop_post(w->loop, &w->start);
}

void watchdog_stop(struct watchdog *w)
{
    if (w->loop)
        node_loop_post(w->loop, &w->stop);
}

void watchdog_end_timing(struct watchdog *w)
{
    vfs_watch_set_clock(w->disks, NULL, NULL);
}

void watchdog_free(struct watchdog *w)
{
    vfs_watch_release(w->disks);
    mem_free(w->loops);
    mem_free(w->ages);
    mem_free(w->dirs);
    mem_free(w->paths);
    mem_free(w);
}

enum stall_level watchdog_level(const struct watchdog *w)
{
    return atomic_load(&w->level);
}

bool watchdog_turns_away(const struct watchdog *w)
{
    return atomic_load(&w->step) != STALL_WAITS;
}

void watchdog_report(const struct watchdog *w, struct kp_pace_report *report)
{
    int32_t slow_dir = atomic_load(&w->slow_dir);
    report->stalls = atomic_load(&w->stalls);
    report->hang = (int8_t)atomic_load(&w->hang);
    report->processor_ms = atomic_load(&w->processor_ms);
    report->stopped_percent = atomic_load(&w->stopped_percent);
    report->disk_ms = atomic_load(&w->disk_ms);
    if (slow_dir >= 0)
        report->slow_dir = w->server->log_dir_ids[slow_dir];
}

void watchdog_note_demotion(struct watchdog *w, enum kp_demotion demotion)
{
    enum kp_demotion before = atomic_exchange(&w->demotion, demotion);
    if (demotion == KP_DEMOTION_YES && before != demotion && watchdog_level(w) != STALL_NONE)
        post_task(&w->take_verdict);
}
