// SPDX-License-Identifier: Apache-2.0
// Moves a mirrored partition between its states, and runs its work on the disk. mirror_priv.h has the
// diagram.
#include "core/server/mirror/mirror_priv.h"

#include "core/base/backoff.h"
#include "core/base/disk_room.h"
#include "core/base/mem.h"
#include "core/metadata/mirror/copied.h"
#include "core/server/partition/partition_query.h"
#include "core/server/upkeep/tier/tier_resyncer.h"
#include "core/server/upkeep/upkeep.h"
#include "storage/dir/log_dir.h"

#define RETRY_MS_FIRST 20
#define RETRY_MS_MAX 1000
#define QUIET_FAILURES 6 // about a second: ordinary during a failover
#define HELD_MS 100
#define HELD_BRIEFLY_MS 2
#define UNCONFIRMED_BYTES_MAX (32U << 20) // the copy runs at most twice this far ahead of its followers
#define ROOM_US 100000                    // between two looks at the free space
#define LOG_PERIOD_US 30000000
#define LOG_LINES 5

// It may outlive its copy. The partition checks the epoch, so an abandoned task does no harm.
struct copy_task {
    struct node_job job;
    struct copy *owner;          // NULL once abandoned
    struct partition *partition; // one reference
    struct node *node;
    leader_epoch epoch;
    log_offset log_end;
    struct written_fork fork;
    struct mirror_position at; // after the task
    struct mirror_move move;   // its records are in `records`
    int err;
    struct errmsg why;
    uint8_t records[]; // a copy, since the response is gone after the turn
};

static void disown(struct copy *c)
{
    c->service->waiting_bytes -= c->task->move.records.len;
    c->task->owner = NULL;
    c->task = NULL;
}

// `brief`: a long poll should not begin without it.
static void enter(struct copy *c, enum copy_state state, bool brief)
{
    struct source_fetcher *f = c->fetcher;
    node_timer_stop(c->service->loop, &c->timer);
    list_remove(&c->wait);
    if (c->state == COPY_ASKING)
        list_remove(&c->question.link);
    if (c->task)
        disown(c);
    if (f) {
        // A session does not mention a partition while nothing happens to it.
        if (c->state == COPY_FETCHING && mirror_is_caught_up(&c->at) && f->answered > c->at.whole_at)
            c->at.whole_at = f->answered;
        f->fetching += (size_t)(state == COPY_FETCHING) - (c->state == COPY_FETCHING);
        f->briefly_away += (size_t)brief - c->brief;
    }
    c->brief = f && brief;
    c->state = state;
    if (f && (state == COPY_IDLE || state == COPY_OPENING || state == COPY_LOCATING || state == COPY_DELAYED))
        source_fetcher__leave(c);
    else if (f)
        source_fetcher__changed(c);
}

void copy__note(struct copy *c, enum mirror_phase phase, const char *reason)
{
    bool is_current = !c->fetcher || !c->fetcher->held_back; // else the source may have grown unnoticed
    struct mirror_progress progress = {.phase = phase,
                                       .source_end = c->at.source_end,
                                       .source_start = c->at.source_start,
                                       .whole_at = c->at.whole_at > 0 ? c->at.whole_at : c->at.began,
                                       .is_whole = phase == MIRROR_PHASE_COPYING && is_current &&
                                                   mirror_is_caught_up(&c->at)};
    for (size_t i = 0; reason && reason[i] && i < MIRROR_REASON_BYTES_MAX; i++) // it may quote the source
        progress.reason[i] = (char)(reason[i] >= ' ' && reason[i] <= '~' ? reason[i] : '?');
    partition_mirror_note(c->partition, c->epoch, &progress);
}

void copy__idle(struct copy *c, enum mirror_phase phase)
{
    enter(c, COPY_IDLE, false);
    if (phase != MIRROR_PHASE_UNKNOWN)
        copy__note(c, phase, phase == MIRROR_PHASE_STOPPED ? c->stop : NULL);
}

void copy__stop(struct copy *c, const char *reason)
{
    log_error(c->service->broker->log, "mirror", "stopped copying a partition",
              "mirror=%s log=%s-%d reason=\"%s\"", c->source->name, c->topic, c->key.index, reason);
    mem_free(c->stop);
    c->stop = slice_dup_str(slice_of(reason, strnlen(reason, MIRROR_REASON_BYTES_MAX)));
    c->owes = true;
    copy__idle(c, MIRROR_PHASE_STOPPED);
    mirror__report_soon(c->service);
}

static void locate(struct copy *c)
{
    enter(c, COPY_LOCATING, false);
    source__locate(c->source, c);
}

static void timer_cb(struct node_timer *t)
{
    struct copy *c = LIST_ENTRY(t, struct copy, timer);
    if (c->state == COPY_HELD)
        copy__proceed(c);
    else if (c->opened)
        locate(c);
    else
        copy__open(c);
}

static void start_timer(struct copy *c, uint64_t ms)
{
    c->timer.fire = timer_cb;
    node_timer_start(c->service->loop, &c->timer, ms);
}

void copy__retry(struct copy *c, const char *reason)
{
    struct mirror_service *s = c->service;
    enter(c, COPY_DELAYED, false);
    start_timer(c, backoff_ms(RETRY_MS_FIRST, RETRY_MS_MAX, ++c->failures));
    copy__note(c, MIRROR_PHASE_RETRYING, reason);
    if (c->failures > QUIET_FAILURES &&
        log_limit_allow(&s->warnings, node_now(s->loop), LOG_PERIOD_US, LOG_LINES, NULL))
        log_warn(s->broker->log, "mirror", "cannot copy or promote a partition, retrying",
                 "log=%s-%d reason=\"%s\"", c->topic, c->key.index, reason);
}

static void fail_locally(struct copy *c, const char *reason)
{
    c->opened = false;
    copy__retry(c, reason);
}

// ---- what holds a copy

// NULL if the replica has no working directory.
static struct disk_room *room_of(struct copy *c)
{
    struct mirror_service *s = c->service;
    struct log_dir *dir = partition_log_dir(c->partition);
    if (!dir || log_dir_is_offline(dir))
        return NULL;
    struct disk_room *room = &s->rooms[replica_dir_of(&s->broker->env, dir) - s->broker->env.dirs];
    if (room->measured == 0 || node_now(s->loop) - room->measured >= ROOM_US) {
        uint64_t free_bytes, total;
        room->measured = node_now(s->loop);
        room->bytes = INT64_MAX;
        if (log_dir_room(dir, &free_bytes, &total) == 0)
            room->bytes = (int64_t)(free_bytes & INT64_MAX) - (int64_t)s->waiting_bytes -
                          disk_left_by_copies(total, false);
    }
    return room;
}

// The copy is to go on at the source's start. A range that is not stored yet is added to this one.
static void count_skip(struct copy *c)
{
    log_offset from = c->at.log_end > c->skipped_end ? c->at.log_end : c->skipped_end, end = c->at.from;
    if (end <= from || end <= copied_skips_of(c->service->image, c->key.topic_id, c->key.index).end)
        return;
    log_warn(c->service->broker->log, "mirror", "skipping records that the source has deleted",
             "mirror=%s log=%s-%d from=%lld to=%lld", c->source->name, c->topic, c->key.index,
             (long long)c->at.log_end, (long long)end);
    c->skipped_from = from - (c->skipped_end - c->skipped_from);
    c->skipped_end = end;
    c->owes = true;
    mirror__report_soon(c->service);
}

// Once the log has restarted, no later leader could tell that it has skipped. Only the beginning of the range
// is waited for, since the source's start may rise faster than the controller answers.
static bool awaits_count(const struct copy *c)
{
    const struct image *image = c->service->image;
    return c->at.skips && c->skipped_end > c->at.log_end &&
           copied_skips_of(image, c->key.topic_id, c->key.index).end <= c->at.log_end;
}

static void hold(struct copy *c, const char *reason)
{
    enter(c, COPY_HELD, !reason);
    start_timer(c, reason ? HELD_MS : HELD_BRIEFLY_MS);
    copy__note(c, reason ? MIRROR_PHASE_RETRYING : MIRROR_PHASE_COPYING, reason);
}

void copy__proceed(struct copy *c)
{
    const struct disk_room *room = room_of(c);
    if (!room) {
        fail_locally(c, err_text(ERR_OFFLINE));
        return;
    }
    struct partition_snapshot log = partition_snapshot(c->partition);
    if (c->unconfirmed_bytes >= UNCONFIRMED_BYTES_MAX && log.high_watermark >= c->unconfirmed) {
        c->unconfirmed = log.log_end;
        c->unconfirmed_bytes = 0;
    }
    c->at.empty = log.log_start == log.log_end;
    if (log.error != KE_NONE || log.log_end != c->at.log_end) {
        fail_locally(c, "the local log has changed");
    } else if (c->recheck) {
        copy__retry(c, "the connection to the source has failed");
    } else if (log.under_min_isr) {
        hold(c, "fewer replicas are in sync here than min.insync.replicas");
    } else if (awaits_count(c)) {
        hold(c, "the controller has yet to count the records that the source has deleted");
    } else if (room->bytes <= 0) {
        c->service->broker->env.dirs[room - c->service->rooms].copy_lacks_room = true;
        hold(c, "the disk is nearly full; add space, or tier the topic with a lower local.retention.bytes");
    } else if (c->unconfirmed_bytes >= UNCONFIRMED_BYTES_MAX ||
               write_behind_congestion(c->partition, true) > 0) {
        hold(c, NULL);
    } else {
        enter(c, COPY_FETCHING, false);
        if (c->at.checked)
            copy__note(c, MIRROR_PHASE_COPYING, NULL);
    }
}

void copy__follow_start(struct copy *c)
{
    if (c->start > 0 && room_of(c) && partition_mirror_follow_start(c->partition, c->epoch, c->start))
        c->start = 0;
}

// ---- on the disk

static void open_work(struct node_job *j)
{
    struct copy_task *t = LIST_ENTRY(j, struct copy_task, job);
    t->err = partition_mirror_open(t->partition, t->epoch, &t->at, node_wall(t->node), &t->why);
}

static void remote_last_work(struct node_job *j)
{
    struct copy_task *t = LIST_ENTRY(j, struct copy_task, job);
    t->err = partition_mirror_read_remote_last(t->partition, &t->at, node_wall(t->node), &t->why);
}

static void fork_work(struct node_job *j)
{
    struct copy_task *t = LIST_ENTRY(j, struct copy_task, job);
    t->err = partition_mirror_fork(t->partition, t->epoch, &t->fork, node_wall(t->node), &t->why);
}

static void append_work(struct node_job *j)
{
    struct copy_task *t = LIST_ENTRY(j, struct copy_task, job);
    if (t->move.restart >= 0 && !partition_mirror_follow_start(t->partition, t->epoch, t->log_end))
        t->err =
            err_set(&t->why, ERR_AGAIN, "the replicas here must catch up before deleted records are skipped");
    else
        t->err = partition_mirror_append(t->partition, t->epoch, t->log_end, &t->move, node_wall(t->node),
                                         &t->why);
}

static void appended(struct copy *c, const struct mirror_position *after)
{
    c->at = *after;
    copy__follow_start(c);
    copy__proceed(c);
}

static struct copy_task *task_new(struct copy *c, void (*work)(struct node_job *j), size_t records_bytes);

static bool may_have_remote_last(const struct copy *c, const struct mirror_position *at)
{
    return c->service->broker->store != NULL && !c->stop && !at->empty && !at->has_last;
}

static void finish_task(struct copy *c, const struct copy_task *t)
{
    if (t->err == ERR_STATE && t->job.work == open_work) {
        copy__stop(c, t->why.text);
    } else if (t->err != 0) {
        fail_locally(c, t->why.text[0] ? t->why.text : err_text(t->err));
    } else if (t->job.work == append_work) {
        appended(c, &t->at);
    } else if (t->job.work == open_work && may_have_remote_last(c, &t->at)) {
        c->at = t->at;
        node_pool_run(tier_resyncer_pool(c->service->broker->upkeep->resyncer),
                      &task_new(c, remote_last_work, 0)->job);
    } else {
        c->at = t->at;
        c->fork = t->fork;
        c->opened = c->owes = true;
        mirror__report_soon(c->service);
        if (c->stop)
            copy__idle(c, MIRROR_PHASE_STOPPED);
        else if (c->source)
            locate(c);
        else
            copy__idle(c, MIRROR_PHASE_PROMOTED);
    }
}

static void task_done(struct node_job *j)
{
    struct copy_task *t = LIST_ENTRY(j, struct copy_task, job);
    struct copy *c = t->owner;
    if (c) {
        disown(c);
        finish_task(c, t);
    }
    partition_unref(t->partition);
    mem_free(t);
}

static struct copy_task *task_new(struct copy *c, void (*work)(struct node_job *j), size_t records_bytes)
{
    struct copy_task *t = c->task = mem_alloc(sizeof *t + records_bytes);
    *t = (struct copy_task){.job = {.work = work, .done = task_done, .loop = c->service->loop},
                            .owner = c,
                            .partition = partition_ref(c->partition),
                            .node = c->service->broker->node,
                            .epoch = c->epoch,
                            .log_end = c->at.log_end,
                            .fork.offset = -1,
                            .at = c->at};
    return t;
}

void copy__open(struct copy *c)
{
    enter(c, COPY_OPENING, false);
    c->opened = false;
    c->at.last_epoch = -1;
    c->at.lacked_epoch = 0;
    c->at.skips = false;
    c->at.keeps = c->source && c->source->keep;
    c->unconfirmed = 0;
    node_pool_run(c->service->broker->pool_failover, &task_new(c, c->source ? open_work : fork_work, 0)->job);
}

static void append_on_pool(struct copy *c, const struct mirror_move *move,
                           const struct mirror_position *after)
{
    enter(c, COPY_ON_DISK, true);
    struct copy_task *t = task_new(c, append_work, move->records.len);
    t->at = *after;
    t->move = *move;
    t->move.records.data = t->records;
    if (move->records.len > 0)
        memcpy(t->records, move->records.data, move->records.len);
    c->service->waiting_bytes += move->records.len;
    node_pool_run(partition_files_pool(c->partition), &t->job);
}

// ---- the source's answers

void copy__take_step(struct copy *c, enum mirror_step step, const struct errmsg *why)
{
    if (step == MIRROR_STEP_FETCH) {
        copy__proceed(c);
    } else if (step == MIRROR_STEP_RETRY) {
        copy__retry(c, why->text);
    } else if (step == MIRROR_STEP_STOP) {
        copy__stop(c, why->text);
    } else {
        enter(c, COPY_ASKING, true);
        source__ask(c->fetcher, c, step, c->at.source_epoch);
    }
}

static void append(struct copy *c, const struct mirror_move *move, time_ms now)
{
    struct errmsg why;
    why.text[0] = '\0';
    struct mirror_position after = c->at;
    mirror_appended(&after, move, now);
    if (after.copied > c->at.copied) { // the next tick reports it, with those of other partitions
        c->at.copied = after.copied;
        c->owes = true;
    }
    if (c->at.skips && !after.skips)
        count_skip(c);
    if (awaits_count(c)) {
        c->fetcher->session_broken = true; // a session does not repeat an answer without records
        copy__proceed(c);
        return;
    }
    c->unconfirmed_bytes += move->records.len;
    int err = move->restart >= 0 ? ERR_AGAIN : 0;
    if (err == 0 && move->records.len > 0)
        err = partition_mirror_try_append(c->partition, c->epoch, c->at.log_end, move->records, now, &why);
    if (err == ERR_AGAIN) {
        append_on_pool(c, move, &after);
    } else if (err != 0) {
        fail_locally(c, why.text);
    } else {
        appended(c, &after);
    }
}

void copy__take_records(struct copy *c, struct mirror_response *r)
{
    struct disk_room *room = room_of(c);
    if (!room || (room->bytes <= 0 && r->records.len > 0)) {
        copy__proceed(c);
        return;
    }
    size_t first;
    if (r->records.len > (uint64_t)room->bytes && batch_parse(r->records, &first, NULL) == 0)
        r->records.len = first > (uint64_t)room->bytes ? first : (size_t)room->bytes;
    if (mirror_is_caught_up(&c->at) && c->fetcher->answered > c->at.whole_at)
        c->at.whole_at = c->fetcher->answered;
    log_offset log_start;
    struct topic_rules *rules = partition_rules(c->partition, &log_start);
    c->at.delete_retention_ms = rules->log->delete_retention_ms;
    topic_rules_unref(rules);
    struct errmsg why;
    why.text[0] = '\0';
    time_ms now = mirror__now(c->service);
    struct mirror_move move = mirror_on_fetch(&c->at, r, now, &why);
    if (move.step != MIRROR_STEP_APPEND) {
        copy__take_step(c, move.step, &why);
        return;
    }
    c->failures = 0;
    c->bounds.known = false;
    room->bytes -= (int64_t)move.records.len;
    log_offset start = c->at.fresh ? c->at.from : 0;
    if (!c->source->keep)
        start = r->log_start;
    if (c->at.checked && start > log_start && start <= r->high_watermark)
        c->start = start;
    append(c, &move, now);
}
