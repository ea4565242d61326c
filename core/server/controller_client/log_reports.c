// SPDX-License-Identifier: Apache-2.0
// ReportLogs on the broker: one round at a time, each a job on the pool and then a request.
//
// The broker calls, because it can always reach the controller. It does so while a replica has a report
// (partition_report.h) or no leader. The job acts on the previous response: it advances the reports, and
// loads and describes the logs that are wanted. Failures:
//  - the partition has changed since the report was read: the next round sends it again, if it still holds;
//  - another controller becomes active: it wants the logs again;
//  - a directory is slow or hangs: the job is abandoned, and rounds skip that directory until it returns;
//  - the controller does not serve ReportLogs: losses go as directory assignments, and no log is compared.
#include "core/server/controller_client/log_reports.h"

#include "core/base/backoff.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/controller/log_survey.h"
#include "core/metadata/image.h"
#include "core/metadata/metadata_version.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/report_logs_request.h"
#include "core/protocol/gen/report_logs_response.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/controller_client/dir_assignments.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/scheduler/stall_guard.h"
#include "storage/dir/log_dir_losses.h"

#define PAUSE_MS_MIN 10    // after a round without progress; it doubles
#define PAUSE_MS_MAX 500   // a requested election waits about this long for its answers
#define LOADING_MS_MAX 200 // of one job, so that slow logs hold up neither the pool nor a loss
#define WATCHDOG_TICK_MS 200
#define STEP_TICKS_MAX 5 // after which the other directories no longer wait for a step
#define REQUEST_TIMEOUT_MS 10000

typedef struct kp_report_logs_request_log log_description;
typedef struct kp_report_logs_response_wanted wanted_log;

// An entry is SENT if the request has it, and ENDED if its replica has nothing more to report.
enum stage { HELD, SENT, ENDED };

// A replica whose report is in the rounds.
struct entry {
    struct list_node link; // in `waiting` or `round`
    struct node_task hop;  // to the broker loop
    struct log_reports *owner;
    struct partition *partition; // one reference
    struct log_report report;    // as it was last read; the response sets its state
    enum stage stage;            // in this round
    bool unheard;                // the entry is not in `due_count`
};

// One run of the job. A step on a log directory uses nothing of `owner` that changes, since it may be
// abandoned.
struct gathering {
    struct node_job job; // on the failover pool
    struct log_reports *owner;
    struct stall_guard guard; // where it is now
    struct list_node link;    // in `abandoned`
    struct log_dir *stalled;  // where it was abandoned
    unsigned skipped_count;   // of the directories in which earlier runs are stuck
    struct log_dir *skipped[];
};

struct log_reports {
    struct broker *broker;
    struct node_loop *loop;             // broker loop
    struct controller_channel *ch;      // to the active controller
    const struct dir_assignments *dirs; // for controllers of Kafka
    struct list waiting;                // entries without a place in `round`
    atomic_int due_count;               // entries that keep a starting broker fenced
    struct node_timer timer;            // starts the next round
    uint32_t rounds;                    // since the last progress or wake-up
    bool busy;                          // the job or the request is under way
    bool woken;                         // something changed meanwhile
    bool stopped;                       // no more rounds
    struct node_timer watchdog;         // ticks while the job runs
    struct list abandoned;              // at most one gathering for each directory
    struct gathering *running;          // NULL none; it owns the fields below
    struct channel_request request;     // carries `out`
    struct list round;                  // at most LOG_SURVEY_BATCH_MAX entries
    struct arena arena;                 // of `out`
    struct kp_report_logs_request out;  // has the sent entries of `round`, each array in their order
    wanted_log *wanted;                 // of the last response
    int32_t wanted_count;
};

// ---- the job --------------------------------------------------------------------------------------------
// NULL for a partition on a failed disk, where a stuck thread may hold its lock.
static struct log_dir *online_dir(const struct partition *p)
{
    struct log_dir *dir = p ? partition_log_dir(p) : NULL;
    return dir && !log_dir_is_offline(dir) ? dir : NULL;
}

// False: the directory is skipped.
static bool begin_step(struct gathering *g, struct log_dir *dir)
{
    for (unsigned i = 0; i < g->skipped_count; i++)
        if (g->skipped[i] == dir)
            return false;
    stall_guard_enter(&g->guard, dir);
    return true;
}

// 0 while the first image is being applied.
static int published_version(struct broker *b)
{
    const struct image *image = broker_image(b);
    int version = image ? image_metadata_version(image) : 0;
    image_unref(image);
    return version;
}

static void add_to_request(struct kp_report_logs_request *out, const struct log_report *report)
{
    const struct kp_report_logs_request_adoption *f = &report->facts;
    log_offset to = f->end_offset == REMOVAL_END_UNKNOWN ? -1 : f->end_offset;
    if (report_array_of(report->cause) == IN_LOSSES)
        out->losses[out->losses_count++] =
            (struct kp_report_logs_request_loss){.topic_id = f->topic_id,
                                                 .partition_index = f->partition_index,
                                                 .partition_epoch = f->partition_epoch,
                                                 .former_end = f->former_end};
    else if (report_array_of(report->cause) == IN_ADOPTIONS)
        out->adoptions[out->adoptions_count++] = *f;
    else
        out->removals[out->removals_count++] = (struct kp_report_logs_request_removal){
            .topic_id = f->topic_id,
            .partition_index = f->partition_index,
            .truncated = report->cause == REPORT_TRUNCATED,
            .unknown_outcome = report->cause == REPORT_UNKNOWN_OUTCOME,
            .from_offset = f->start_offset,
            .to_offset = report->cause == REPORT_POSSIBLE_LOSS ? f->start_offset : to};
}

// Like the other gather functions, returns false if the job was abandoned.
static bool gather_report(struct gathering *g, struct entry *e)
{
    struct log_reports *r = g->owner;
    struct log_dir *dir = online_dir(e->partition);
    e->stage = dir ? HELD : ENDED; // a failed directory keeps its reports for the next start
    struct log_report next = e->report;
    struct partition *p = partition_ref(e->partition);
    if (!dir || !begin_step(g, dir)) {
        partition_unref(p);
        return true;
    }
    int version = next.state == REPORT_UNHEARD ? published_version(r->broker) : 0;
    bool goes_on = partition_report_advance(p, &next, version, dir_assignments_reporting_loss(r->dirs));
    partition_unref(p);
    if (!stall_guard_leave(&g->guard))
        return false;
    e->report = next;
    e->stage = goes_on ? HELD : ENDED;
    if (next.state != REPORT_NONE) {
        e->stage = SENT;
        add_to_request(&r->out, &next);
    }
    return true;
}

static bool gather_reports(struct gathering *g)
{
    struct log_reports *r = g->owner;
    r->out.losses = arena_alloc(&r->arena, LOG_SURVEY_BATCH_MAX * sizeof *r->out.losses);
    r->out.removals = arena_alloc(&r->arena, LOG_SURVEY_BATCH_MAX * sizeof *r->out.removals);
    r->out.adoptions = arena_alloc(&r->arena, LOG_SURVEY_BATCH_MAX * sizeof *r->out.adoptions);
    LIST_FOR_EACH(node, &r->round)
    {
        if (!gather_report(g, LIST_ENTRY(node, struct entry, link)))
            return false;
    }
    struct replica_manager *m = r->broker->replicas;
    for (unsigned i = 0; i < replica_manager_dirs(m); i++) {
        if (!replica_manager_dir_is_online(m, i) || !begin_step(g, replica_manager_dir(m, i)))
            continue;
        (void)log_dir_save_losses(replica_manager_dir(m, i), NULL); // else the next checkpoint does
        if (!stall_guard_leave(&g->guard))
            return false;
    }
    return true;
}

static bool gather_log(struct gathering *g, wanted_log w)
{
    struct log_reports *r = g->owner;
    struct partition *p = replica_manager_find(r->broker->replicas, &w.topic_id, w.partition_index);
    struct log_dir *dir = online_dir(p);
    if (!dir || !begin_step(g, dir)) {
        partition_unref(p);
        return true;
    }
    struct kp_report_logs_request_epoch epochs[LOG_SURVEY_EPOCHS_MAX] = {0};
    log_description out = {.topic_id = w.topic_id,
                           .partition_index = w.partition_index,
                           .leader_epoch = w.leader_epoch,
                           .epochs = epochs};
    if (partition_needs_load(p))
        (void)partition_load(p); // the partition keeps the error
    bool answers = partition_loss_survey(p, &out);
    partition_unref(p);
    if (!stall_guard_leave(&g->guard))
        return false;
    if (answers) {
        out.epochs = arena_dup(&r->arena, epochs, sizeof epochs);
        r->out.logs[r->out.logs_count++] = out;
    }
    return true;
}

static void gather(struct node_job *job)
{
    struct gathering *g = LIST_ENTRY(job, struct gathering, job);
    struct log_reports *r = g->owner;
    arena_reset(&r->arena);
    kp_report_logs_request_init(&r->out);
    if (!list_is_empty(&r->round) && !gather_reports(g))
        return;
    r->out.logs = arena_alloc(&r->arena, (size_t)r->wanted_count * sizeof *r->out.logs + 1);
    mono_us until = node_clock(r->broker->node) + (mono_us)LOADING_MS_MAX * 1000;
    for (int32_t i = 0; i < r->wanted_count && (i == 0 || node_clock(r->broker->node) < until); i++)
        if (!gather_log(g, r->wanted[i]))
            return;
    r->wanted_count = 0;
}

// ---- the request ----------------------------------------------------------------------------------------
static void end_round(struct log_reports *r, bool progress)
{
    r->busy = false;
    if (progress || r->woken)
        r->rounds = 0;
    r->woken = false;
    r->rounds++;
    node_timer_start(r->loop, &r->timer, progress ? 0 : backoff_ms(PAUSE_MS_MIN, PAUSE_MS_MAX, r->rounds));
}

static int encode(struct channel_request *request, int16_t version, struct arena *arena, struct rope *out)
{
    struct log_reports *r = LIST_ENTRY(request, struct log_reports, request);
    r->out.broker_id = r->broker->settings.id;
    r->out.broker_epoch = atomic_load(&r->broker->epoch);
    return kp_report_logs_request_encode(&r->out, out, version);
}

// `in` NULL: the controller does not serve the API. True: it has taken a report.
static bool note_outcomes(struct log_reports *r, const struct kp_report_logs_response *in)
{
    bool progress = false;
    int32_t losses = 0, adoptions = 0;
    LIST_FOR_EACH(node, &r->round)
    {
        struct entry *e = LIST_ENTRY(node, struct entry, link);
        enum report_state *state = &e->report.state;
        enum report_array array = report_array_of(e->report.cause);
        if (e->stage != SENT)
            continue;
        if (in && array == IN_LOSSES)
            *state = losses < in->loss_errors_count && in->loss_errors[losses++] == KE_NONE ? REPORT_TAKEN
                                                                                            : REPORT_DUE;
        else if (in && array == IN_REMOVALS)
            *state = REPORT_TAKEN;
        else if (in && adoptions < in->adoption_errors_count)
            *state = in->adoption_errors[adoptions++] == KE_NONE ? REPORT_TAKEN : REPORT_DUE;
        else
            *state = REPORT_UNHEARD;
        progress = progress || *state == REPORT_TAKEN;
    }
    return progress;
}

static bool take_response(struct log_reports *r, const struct kp_report_logs_response *in)
{
    r->wanted_count = in->wanted_count < LOG_SURVEY_BATCH_MAX ? in->wanted_count : LOG_SURVEY_BATCH_MAX;
    r->wanted = mem_realloc(r->wanted, ((size_t)r->wanted_count + 1) * sizeof *r->wanted);
    for (int32_t i = 0; i < r->wanted_count; i++)
        r->wanted[i] = (wanted_log){.topic_id = in->wanted[i].topic_id,
                                    .partition_index = in->wanted[i].partition_index,
                                    .leader_epoch = in->wanted[i].leader_epoch};
    return note_outcomes(r, in) || r->out.logs_count > 0;
}

static enum channel_verdict answer(struct channel_request *request, int err, const void *response,
                                   struct slice body)
{
    struct log_reports *r = LIST_ENTRY(request, struct log_reports, request);
    if (err == ERR_CANCELED || r->stopped)
        return CHANNEL_DONE;
    const struct kp_report_logs_response *in = response;
    if (in && in->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    bool progress = in && in->error_code == KE_NONE ? take_response(r, in)
                                                    : err == ERR_UNSUPPORTED && note_outcomes(r, NULL);
    end_round(r, progress);
    return CHANNEL_DONE;
}

static void send_request(struct log_reports *r)
{
    r->request = (struct channel_request){
        .api = KP_API_REPORT_LOGS, .timeout_ms = REQUEST_TIMEOUT_MS, .encode = encode, .answer = answer};
    controller_channel_send(r->ch, &r->request);
}

// ---- rounds ---------------------------------------------------------------------------------------------
static void end_gathering(struct log_reports *r)
{
    r->running = NULL;
    node_timer_stop(r->loop, &r->watchdog);
    LIST_FOR_EACH_SAFE(node, &r->round)
    {
        struct entry *e = LIST_ENTRY(node, struct entry, link);
        bool unheard =
            e->stage == ENDED || (e->stage == SENT ? e->report.state == REPORT_UNHEARD : e->unheard);
        (void)atomic_fetch_add(&r->due_count, (int)e->unheard - (int)unheard);
        e->unheard = unheard;
        if (e->stage == ENDED) {
            list_remove(node);
            partition_unref(e->partition);
            mem_free(e);
            r->woken = true;
        }
    }
    if (!r->stopped)
        send_request(r);
}

static void gather_cb(struct node_job *job)
{
    struct gathering *g = LIST_ENTRY(job, struct gathering, job);
    if (g->stalled)
        log_reports_wake(g->owner);
    else
        end_gathering(g->owner);
    list_remove(&g->link);
    mutex_fini(&g->guard.lock);
    mem_free(g);
}

static void watchdog_cb(struct node_timer *timer)
{
    struct log_reports *r = LIST_ENTRY(timer, struct log_reports, watchdog);
    r->running->stalled = stall_guard_tick(&r->running->guard, STEP_TICKS_MAX);
    if (!r->running->stalled) {
        node_timer_start(r->loop, &r->watchdog, WATCHDOG_TICK_MS);
        return;
    }
    list_add_tail(&r->abandoned, &r->running->link);
    end_gathering(r); // with what it has so far, or a slow disk would never get an answer out
}

static void start_gathering(struct log_reports *r)
{
    unsigned dirs = replica_manager_dirs(r->broker->replicas);
    struct gathering *g = mem_alloc(sizeof *g + dirs * sizeof(struct log_dir *));
    *g = (struct gathering){.job = {.work = gather, .done = gather_cb, .loop = r->loop}, .owner = r};
    mutex_init(&g->guard.lock, LOCK_STALL_GUARD);
    LIST_FOR_EACH(node, &r->abandoned)
    {
        g->skipped[g->skipped_count++] = LIST_ENTRY(node, struct gathering, link)->stalled;
    }
    LIST_FOR_EACH(node, &r->round)
    {
        LIST_ENTRY(node, struct entry, link)->stage = HELD;
    }
    r->running = g;
    node_timer_start(r->loop, &r->watchdog, WATCHDOG_TICK_MS);
    node_pool_run(r->broker->pool_failover, &g->job);
}

static bool has_leaderless_replica(struct broker *b)
{
    const struct image *image = broker_image(b);
    bool found = false;
    for (struct image_walk w = {0};
         image && !found && image_walk_next(image, IMAGE_SET_LEADER, LEADER_NONE, &w);)
        found = w.partition->replicas_count > 1 && partition_has_replica(w.partition, b->settings.id);
    image_unref(image);
    return found;
}

static void start_round(struct node_timer *timer)
{
    struct log_reports *r = LIST_ENTRY(timer, struct log_reports, timer);
    unsigned count = 0;
    LIST_FOR_EACH_SAFE(node, &r->round)
    {
        if (LIST_ENTRY(node, struct entry, link)->unheard) { // it must not keep the others waiting
            list_remove(node);
            list_add_tail(&r->waiting, node);
        } else {
            count++;
        }
    }
    for (; count < LOG_SURVEY_BATCH_MAX && !list_is_empty(&r->waiting); count++)
        list_add_tail(&r->round, list_pop(&r->waiting));
    if (count > 0 || r->wanted_count > 0) {
        r->busy = true;
        start_gathering(r);
    } else if (has_leaderless_replica(r->broker)) {
        r->busy = true;
        arena_reset(&r->arena);
        kp_report_logs_request_init(&r->out);
        send_request(r);
    }
}

void log_reports_wake(struct log_reports *r)
{
    if (r->stopped)
        return;
    r->woken = r->busy;
    if (!r->busy) {
        r->rounds = 0;
        node_timer_start(r->loop, &r->timer, 0);
    }
}

static void arrive(struct node_task *task)
{
    struct entry *e = LIST_ENTRY(task, struct entry, hop);
    list_add_tail(&e->owner->waiting, &e->link);
    log_reports_wake(e->owner);
}

void log_reports_add(struct log_reports *r, struct partition *p)
{
    struct entry *e = mem_alloc(sizeof *e);
    *e = (struct entry){.hop.run = arrive, .owner = r, .partition = partition_ref(p)};
    (void)atomic_fetch_add(&r->due_count, 1);
    node_loop_post(r->loop, &e->hop);
}

bool log_reports_are_due(const struct log_reports *r)
{
    return atomic_load(&r->due_count) > 0;
}

struct log_reports *log_reports_start(struct broker *b, struct node_loop *loop, struct controller_channel *ch,
                                      const struct dir_assignments *dirs)
{
    struct log_reports *r = mem_zalloc(sizeof *r);
    r->broker = b;
    r->loop = loop;
    r->ch = ch;
    r->dirs = dirs;
    r->timer.fire = start_round;
    r->watchdog.fire = watchdog_cb;
    list_init(&r->abandoned);
    list_init(&r->waiting);
    list_init(&r->round);
    arena_init(&r->arena);
    return r;
}

void log_reports_stop(struct log_reports *r)
{
    r->stopped = true;
    node_timer_stop(r->loop, &r->timer);
    node_timer_stop(r->loop, &r->watchdog);
}

void log_reports_free(struct log_reports *r)
{
    if (!r)
        return;
    list_splice_tail(&r->waiting, &r->round);
    for (struct list_node *node; (node = list_pop(&r->waiting)) != NULL;) {
        struct entry *e = LIST_ENTRY(node, struct entry, link);
        partition_unref(e->partition);
        mem_free(e);
    }
    arena_fini(&r->arena);
    mem_free(r->wanted);
    mem_free(r);
}
