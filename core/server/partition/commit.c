// SPDX-License-Identifier: Apache-2.0
// The steps of a commit: written, replicated, flushed, done.
#include "core/server/partition/commit.h"

#include "core/server/partition/broker.h"

static struct node_loop *loop_of(const struct commit *c)
{
    return c->waiter.home->loop->requests.loop;
}

// A producer that has to retry gets the new leader as a hint.
static void note_new_leader(struct commit_part *part)
{
    struct partition *p = part->partition;
    mutex_lock(&p->lock);
    part->entry.leader = p->state.leader;
    part->entry.epoch = p->state.epoch;
    mutex_unlock(&p->lock);
}

static void start_wait(struct commit *c, struct commit_part *part,
                       bool (*await)(struct partition *p, struct partition_ack *ack))
{
    part->ack = (struct partition_ack){.waiter = &c->waiter,
                                       .partition = part->partition,
                                       .last_offset = part->entry.last_offset,
                                       .epoch = part->entry.epoch};
    if (await(part->partition, &part->ack)) {
        c->waiting++;
    } else {
        part->ack.partition = NULL;
        part->error = part->ack.error;
    }
}

static void end_wait(struct commit *c, struct commit_part *part)
{
    part->error = part->ack.error == PARTITION_ACK_PENDING ? KE_REQUEST_TIMED_OUT : part->ack.error;
    part->ack.partition = NULL;
    c->waiting--;
}

static bool needs_flush(const struct commit_part *part)
{
    return part->entry.flush_due && part->error == KE_NONE;
}

// Starts the next step if the current one is complete, or finishes.
static void advance(struct commit *c)
{
    if (c->waiting == 0 && c->flush_pending) {
        c->flush_pending = false;
        for (struct commit_part *part = c->first; part != NULL; part = part->next) {
            if (needs_flush(part)) {
                start_wait(c, part, partition_await_flush);
            }
        }
    }
    if (c->waiting > 0) {
        if (!node_timer_running(&c->timer)) {
            node_timer_start(loop_of(c), &c->timer, c->timeout_ms > 0 ? (uint64_t)c->timeout_ms : 0);
        }
        return;
    }
    node_timer_stop(loop_of(c), &c->timer);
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
    for (struct commit_part *part = c->first; part != NULL; part = part->next) {
        if (part->ack.partition != NULL) {
            partition_forget_ack(part->partition, &part->ack);
            end_wait(c, part);
        }
        if (c->flush_pending && needs_flush(part)) {
            part->error = KE_REQUEST_TIMED_OUT; // replicated, but not known to be on disk
        }
    }
    c->flush_pending = false;
    advance(c);
}

static void timeout_cb(struct node_timer *t)
{
    give_up(LIST_ENTRY(t, struct commit, timer));
}

static void wake_cb(struct waiter *w)
{
    struct commit *c = LIST_ENTRY(w, struct commit, waiter);
    for (struct commit_part *part = c->first; part != NULL; part = part->next) {
        if (part->ack.partition != NULL && partition_ack_is_done(part->partition, &part->ack)) {
            end_wait(c, part);
        }
    }
    advance(c);
}

static void written_cb(struct append_op *op)
{
    struct commit *c = LIST_ENTRY(op, struct commit, op);
    for (struct commit_part *part = c->first; part != NULL; part = part->next) {
        chunk_unref(part->entry.rewritten);
        part->entry.rewritten = NULL;
        part->error = part->entry.error;
        c->flush_pending |= c->acks != 0 && needs_flush(part);
        if (c->acks == -1 && part->error == KE_NONE && !part->entry.acked) {
            start_wait(c, part, partition_await_ack);
        }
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

void commit_init(struct commit *c, struct data_plane *plane, int16_t acks, int32_t timeout_ms,
                 commit_cb *done)
{
    *c = (struct commit){.done = done,
                         .op.appended = written_cb,
                         .waiter = {.home = plane, .wake = wake_cb},
                         .timer.fire = timeout_cb,
                         .timeout_ms = timeout_ms,
                         .acks = acks};
}

void commit_add(struct commit *c, struct commit_part *part, struct partition *p)
{
    part->entry.acks = c->acks;
    part->partition = partition_ref(p);
    part->ack.partition = NULL;
    part->next = NULL;
    *(c->last != NULL ? &c->last->next : &c->first) = part;
    c->last = part;
    data_plane_append(c->waiter.home, p, &part->entry);
}

void commit_submit(struct commit *c)
{
    data_plane_add_op(c->waiter.home, &c->op);
}

void commit_cancel(struct commit *c)
{
    c->canceled = true;
    if (c->written) {
        give_up(c);
    }
}
