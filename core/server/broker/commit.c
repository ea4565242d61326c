// SPDX-License-Identifier: Apache-2.0
// The steps of a commit: written, replicated, flushed, done.
#include "core/server/broker/commit.h"

#include "core/server/broker/broker.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_query.h"

#define LINGER_MS 20           // for a heartbeat and a commit of the controllers
#define HOLD_TERM_MS 50        // without leases, when only a hand-over holds acks=1
#define HOLD_TERMS_MIN 20      // Kafka ignores the timeout of acks=1, so a short one must not end a hold
#define FILES_WAIT_MS_MIN 5000 // nor the wait for a disk that is merely busy

static struct node_loop *loop_of(const struct commit *c)
{
    return c->waiter.home->loop;
}

// A producer that has to retry gets the new leader as a hint.
static void note_new_leader(struct commit_part *part)
{
    struct partition_snapshot s = partition_snapshot(part->partition);
    part->entry.leader = s.leader;
    part->entry.epoch = s.epoch;
}

static uint32_t lease_term_ms(const struct commit *c)
{
    struct ack_lease_times times = data_plane_of(&c->waiter)->loop->broker->settings.ack_lease;
    return times.period_ms > 0 ? ack_lease_term_ms(times) : HOLD_TERM_MS;
}

static void lease_cb(struct node_timer *t)
{
    struct commit *c = LIST_ENTRY(t, struct commit, lease_timer);
    struct wake_list wl = {.count = 0};
    for (struct commit_part *part = c->first; part != NULL; part = part->next) {
        if (part->wait.active && part->wait.hold) {
            partition_review_held(part->partition, data_plane_wall(data_plane_of(&c->waiter)), &wl);
        }
    }
    wake_list_send(&wl);
    node_timer_start(loop_of(c), t, lease_term_ms(c));
}

static void start_lease_timer(struct commit *c)
{
    int32_t hold_ms = (int32_t)(HOLD_TERMS_MIN * lease_term_ms(c) & INT32_MAX);
    c->timeout_ms = c->timeout_ms > hold_ms ? c->timeout_ms : hold_ms;
    c->lease_timer.fire = lease_cb;
    node_timer_start(loop_of(c), &c->lease_timer, lease_term_ms(c));
}

static void start_wait(struct commit *c, struct commit_part *part)
{
    part->wait = (struct commit_wait){.ack = {.waiter = &c->waiter,
                                              .partition = part->partition,
                                              .last_offset = part->entry.last_offset,
                                              .epoch = part->entry.epoch},
                                      .replicate = c->acks == -1 && !part->entry.acked,
                                      .hold = c->acks == 1 && !part->entry.acked,
                                      .flush = c->acks != 0 && part->entry.flush_due};
    if (c->acks == 0 && part->entry.flush_due)
        partition_want_flush(part->partition);
    commit_wait_start(&part->wait);
    if (part->wait.active) {
        c->waiting++;
        if (part->wait.hold) {
            start_lease_timer(c);
        }
    } else {
        part->error = part->wait.ack.error;
    }
}

// Polls or cancels the parts that wait, and takes the results of those that end.
static void step_waits(struct commit *c, void (*step)(struct commit_wait *w))
{
    for (struct commit_part *part = c->first; part != NULL; part = part->next) {
        if (!part->wait.active) {
            continue;
        }
        step(&part->wait);
        if (!part->wait.active) {
            part->error = part->wait.ack.error;
            c->waiting--;
        }
    }
}

// Finishes unless a part still waits.
static void advance(struct commit *c)
{
    if (commit_will_wait(c)) {
        if (!node_timer_running(&c->timer)) {
            node_timer_start(loop_of(c), &c->timer, c->timeout_ms > 0 ? (uint64_t)c->timeout_ms : 0);
        }
        return;
    }
    node_timer_stop(loop_of(c), &c->timer);
    if (c->lease_timer.fire != NULL) {
        node_timer_stop(loop_of(c), &c->lease_timer);
    }
    if (atomic_load_explicit(&c->waiter.pushed, memory_order_acquire)) {
        return; // the plane still holds the waiter; wake_cb finishes
    }
    for (struct commit_part *part = c->first; part != NULL; part = part->next) {
        if (part->error == KE_NOT_LEADER_OR_FOLLOWER) {
            note_new_leader(part);
        }
        partition_unref(part->partition);
        part->partition = NULL;
    }
    c->done(c);
}

static void give_up(struct commit *c)
{
    c->lingers = false;
    step_waits(c, commit_wait_cancel);
    advance(c);
}

static void timeout_cb(struct node_timer *t)
{
    give_up(LIST_ENTRY(t, struct commit, timer));
}

static void wake_cb(struct waiter *w)
{
    struct commit *c = LIST_ENTRY(w, struct commit, waiter);
    step_waits(c, commit_wait_poll);
    advance(c);
}

static void written_cb(struct append_op *op)
{
    struct commit *c = LIST_ENTRY(op, struct commit, op);
    bool leader_moves = false;
    for (struct commit_part *part = c->first; part != NULL; part = part->next) {
        chunk_unref(part->entry.rewritten);
        part->entry.rewritten = NULL;
        part->error = part->entry.error;
        if (part->error == KE_NONE) {
            start_wait(c, part);
        } else if (part->error == KE_KAFKA_STORAGE_ERROR) {
            leader_moves |= partition_snapshot(part->partition).replicated;
        }
    }
    if (leader_moves && c->waiting == 0 && c->acks != 0) {
        c->lingers = true;
        c->timeout_ms = LINGER_MS;
    }
    if (c->appended != NULL) {
        c->appended(c);
    }
    c->written = true;
    if (c->canceled) {
        give_up(c);
    } else {
        advance(c);
    }
}

// A batch with acks=0 has no deadline, because nobody would send it again.
static void deferred_cb(struct append_op *op)
{
    struct commit *c = LIST_ENTRY(op, struct commit, op);
    mono_us wait_us = (mono_us)(c->timeout_ms > FILES_WAIT_MS_MIN ? c->timeout_ms : FILES_WAIT_MS_MIN) * 1000;
    for (struct commit_part *part = c->first; part != NULL; part = part->next) {
        part->entry.deadline = c->acks == 0 ? UINT64_MAX : node_now(loop_of(c)) + wait_us;
    }
    if (c->deferred != NULL) {
        c->deferred(c);
    }
}

void commit_init(struct commit *c, struct data_plane *plane, int16_t acks, int32_t timeout_ms,
                 commit_cb *done)
{
    *c = (struct commit){.done = done,
                         .op = {.appended = written_cb, .deferred = deferred_cb},
                         .waiter = {.home = &plane->woken, .wake = wake_cb},
                         .timer.fire = timeout_cb,
                         .timeout_ms = timeout_ms,
                         .acks = acks};
}

void commit_add(struct commit *c, struct commit_part *part, struct partition *p)
{
    part->entry.acks = c->acks;
    part->entry.op = &c->op;
    part->entry.deferred = false;
    part->partition = partition_ref(p);
    part->wait.active = false;
    part->next = NULL;
    *(c->last != NULL ? &c->last->next : &c->first) = part;
    c->last = part;
    data_plane_append(data_plane_of(&c->waiter), p, &part->entry);
}

void commit_submit(struct commit *c)
{
    data_plane_add_op(data_plane_of(&c->waiter), &c->op);
}

void commit_cancel(struct commit *c)
{
    c->canceled = true;
    if (c->written) {
        give_up(c);
    }
}
