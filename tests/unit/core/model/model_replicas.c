// SPDX-License-Identifier: Apache-2.0
// A partition on three to five brokers that fail, with producers and a consumer, against a list of what is
// committed.
//
// What was below a leader's high watermark once is in the log of all who may lead, at its offset; that mark
// never goes back while one leads; an acknowledged record is below it; no fetch waits while there is
// something to tell it. Readers who ask where the log ends, or an epoch, are told what the records say. When
// nothing fails any more, all replicas come to have the same.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/record/builder.h"
#include "tests/unit/core/locked.h"
#include "tests/unit/core/model/replicas.h"

#define STEPS 1500
#define ROUNDS 50  // in which all come to have the same
#define SENT_MAX 8 // appends that were not answered yet

struct sent {
    struct replica *at;       // where; NULL: this place is free
    bool asked;               // partition_await_ack was called, or need not be
    uint32_t sum;             // of the batch
    struct waiter waiter;     // of the ack
    struct partition_ack ack; // tells when it is answered
};
// A consumer that has read all, and then waits.
struct reader {
    enum { READER_AWAY, READER_READ, READER_WAITS } state;
    struct partition_read_args asks; // what it has read, and wants
    struct waiter waiter;            // of the watch
    struct watch_set set;            // of the watch
    struct partition_watch watch;    // wakes it
};
struct leader {
    leader_epoch epoch; // that it leads; -1 none
    log_offset mark;    // its high watermark then
};
struct told {
    leader_epoch epoch; // of the leader that told it
    log_offset end;     // where the log ends
};
struct trial {
    struct replicas r;
    uint64_t calm;                       // steps from one trouble to the next, about
    uint64_t leaders;                    // of ten troubles, how many come to the leader
    uint64_t shy;                        // how long a broker stays fenced
    uint32_t sums[REPLICAS_RECORDS_MAX]; // what is committed: the checksum of each record's batch
    log_offset committed;                // how many records
    unsigned looked;                     // images whose ISR was looked at since that grew
    struct leader leads[REPLICAS_MAX];   // what each broker leads
    struct told told;                    // the highest end that a reader could be told
    struct reader readers[REPLICAS_MAX]; // one at each broker
    struct sent sent[SENT_MAX];
    uint64_t values; // produced so far
};

static struct lm_run *run;      // the seed of this process
static struct wake_queue queue; // whoever is woken needs one

static uint64_t pick(uint64_t below)
{
    return lm_random(run, below);
}

// ---- what must hold -------------------------------------------------------------------------------------
static bool has_committed(const struct trial *t, const struct replica *n, log_offset below)
{
    static uint32_t sums[REPLICAS_RECORDS_MAX];
    below = below < t->committed ? below : t->committed;
    return replica_sums(n, sums) >= below && memcmp(sums, t->sums, (size_t)below * sizeof *sums) == 0;
}

// Who asks for the end is never sent back by a later leader (KIP-207).
static void look_at_end(struct trial *t, const struct replica *n)
{
    struct told is = {n->p->state.epoch, n->p->state.high_watermark};
    if (!partition_state_knows_end(&n->p->state))
        return;
    LM_CHECK(run, "the-end-is-never-earlier", is.end >= t->told.end || is.epoch < t->told.epoch,
             "broker %d in epoch %d tells that the log ends at %lld; in epoch %d it was %lld", n->id,
             is.epoch, (long long)is.end, t->told.epoch, (long long)t->told.end);
    if (is.end > t->told.end)
        t->told = is;
}

// An epoch ends behind its last record; one that has not begun has no end (KIP-101, 320).
static void look_at_epochs(const struct replica *n)
{
    static uint32_t sums[REPLICAS_RECORDS_MAX];
    static leader_epoch epochs[REPLICAS_RECORDS_MAX];
    log_offset end = replica_read(n, sums, epochs), behind = 0;
    for (leader_epoch epoch = 0; epoch < n->p->state.epoch + 3; epoch++) {
        leader_epoch found;
        log_offset told;
        bool known = WITH_LOCK(n->p, partition_end_of_epoch_locked(n->p, epoch, &found, &told));
        while (behind < end && epochs[behind] <= epoch)
            behind++;
        LM_CHECK(run, "epochs-end-behind-their-records",
                 known == (epoch <= n->p->state.epoch) && (!known || told == behind),
                 "broker %d leads epoch %d and tells that epoch %d %s %lld; its records end at %lld", n->id,
                 n->p->state.epoch, epoch, known ? "ends at" : "is unknown:", known ? (long long)told : -1,
                 (long long)behind);
    }
}

static void look_at_leader(struct trial *t, const struct replica *n)
{
    struct leader *was = &t->leads[n->id - 1], is = {n->p->state.epoch, n->p->state.high_watermark};
    LM_CHECK(run, "the-high-watermark-stays", was->epoch != is.epoch || was->mark <= is.mark,
             "broker %d leads epoch %d and goes back from %lld to %lld", n->id, is.epoch,
             (long long)was->mark, (long long)is.mark);
    if (was->epoch == is.epoch && was->mark == is.mark)
        return;
    if (was->epoch != is.epoch)
        look_at_epochs(n);
    *was = is;
    look_at_end(t, n);
    LM_CHECK(run, "one-record-at-an-offset", has_committed(t, n, is.mark),
             "broker %d leads epoch %d and shows other records than those before", n->id, is.epoch);
    if (is.mark > t->committed) {
        (void)replica_sums(n, t->sums);
        t->committed = is.mark;
        t->looked = 0;
    }
}

static void look_at_isr(struct trial *t)
{
    const struct image_partition *p = replicas_newest(&t->r);
    for (int32_t i = 0; i < p->isr_count + p->elr_count && t->looked < t->r.images_count; i++) {
        broker_id id = i < p->isr_count ? partition_isr(p)[i] : partition_elr(p)[i - p->isr_count];
        LM_CHECK(run, "the-isr-has-what-is-committed", has_committed(t, &t->r.all[id - 1], t->committed),
                 "broker %d is in the ISR, or in the ELR, and has not all of the %lld records", id,
                 (long long)t->committed);
    }
    t->looked = t->r.images_count;
}

static void look_at_sent(struct trial *t, struct sent *s)
{
    log_offset at = s->ack.last_offset;
    if (!s->at || !s->asked || s->ack.error == PARTITION_ACK_PENDING)
        return;
    lm_note(run, "the append of %lld in epoch %d at broker %d is answered: %d", (long long)at, s->ack.epoch,
            s->at->id, s->ack.error);
    LM_CHECK(run, "the-acknowledged-is-committed",
             s->ack.error != KE_NONE || (at < t->committed && t->sums[at] == s->sum), "offset %lld is %s",
             (long long)at, at < t->committed ? "another record's" : "not committed");
    s->at = NULL;
}

static void look_at_reader(struct trial *t, const struct replica *n)
{
    struct reader *c = &t->readers[n->id - 1];
    if (c->state != READER_WAITS)
        return;
    bool woken = atomic_load(&c->waiter.pushed);
    struct partition_read read;
    partition_read(n->p, &c->asks, t->r.now, &read, &t->r.woken);
    plog_range_release(&read.range);
    LM_CHECK(run, "no-fetch-waits-in-vain",
             woken || (read.error == KE_NONE && !read.cold && read.range.len == 0),
             "a fetch at broker %d waits, but it is to be told of error %d and %zu bytes", n->id, read.error,
             read.range.len);
    if (woken || pick(20) == 0) {
        partition_watch_remove(n->p, &c->watch);
        c->state = READER_AWAY;
    }
}

static void look(struct trial *t)
{
    for (unsigned i = 0; i < t->r.count; i++)
        if (replica_leads(&t->r.all[i]))
            look_at_leader(t, &t->r.all[i]);
        else
            t->leads[i].epoch = -1;
    look_at_isr(t);
    for (unsigned i = 0; i < SENT_MAX; i++)
        look_at_sent(t, &t->sent[i]);
    for (unsigned i = 0; i < t->r.count; i++)
        look_at_reader(t, &t->r.all[i]);
}

// ---- clients --------------------------------------------------------------------------------------------
static struct slice draw_batch(struct trial *t)
{
    struct builder b;
    struct slice bytes;
    t->values++;
    builder_init(&b, &BUILDER_OPTIONS_DEFAULT);
    for (uint64_t i = pick(3) + 1; i > 0; i--)
        builder_append(&b, t->r.now, SLICE_NULL, slice_of(&t->values, sizeof t->values), NULL, 0);
    assert_int_equal(builder_finish(&b, &bytes, NULL), 0);
    bytes = arena_dup_slice(&t->r.k.arena, bytes);
    builder_fini(&b);
    return bytes;
}

static void produce(struct trial *t, struct replica *n)
{
    struct sent *s = t->sent;
    while (s < t->sent + SENT_MAX && s->at)
        s++;
    if (s == t->sent + SENT_MAX)
        return;
    struct slice bytes = draw_batch(t);
    struct append_entry e = {
        .acks = pick(2) ? -1 : 1, .batch = (uint8_t *)(uintptr_t)bytes.data, .size = bytes.len};
    (void)partition_append(n->p, &(struct append_entry *){&e}, t->r.now, &t->r.woken);
    lm_note(run, "an append at broker %d: error %d, offset %lld, epoch %d", n->id, e.error,
            (long long)e.last_offset, e.epoch);
    if (e.error != KE_NONE || e.acks != -1)
        return;
    *s = (struct sent){.at = n, .asked = e.acked, .sum = batch_crc(e.batch), .waiter = {.home = &queue}};
    s->ack = (struct partition_ack){
        .waiter = &s->waiter, .partition = n->p, .last_offset = e.last_offset, .epoch = e.epoch};
}

static void await(struct sent *s)
{
    if (!s->at || s->asked)
        return;
    s->asked = true;
    (void)partition_await_ack(s->at->p, &s->ack);
}

static void consume(struct trial *t, const struct replica *n)
{
    struct reader *c = &t->readers[n->id - 1];
    struct partition_read read;
    if (c->state == READER_READ) {
        c->state = watch_set_park(&c->set, &c->waiter, 1) ? READER_WAITS : READER_AWAY;
        if (c->state == READER_AWAY)
            partition_watch_remove(n->p, &c->watch);
    } else if (c->state == READER_AWAY) {
        c->asks = (struct partition_read_args){.offset = n->p->state.high_watermark,
                                               .current_epoch = pick(2) ? n->p->state.epoch : -1,
                                               .last_epoch = -1,
                                               .max_bytes = 1000,
                                               .reader = READER_CONSUMER};
        watch_set_init(&c->set);
        c->waiter = (struct waiter){.home = &queue};
        c->watch = (struct partition_watch){.set = &c->set};
        struct partition_read_args watching = c->asks;
        watching.watch = &c->watch;
        watching.wakes_on = WATCH_HIGH_WATERMARK;
        partition_read(n->p, &watching, t->r.now, &read, &t->r.woken);
        c->state = read.error == KE_NONE ? READER_READ : READER_AWAY;
    }
}

// ---- a seed ---------------------------------------------------------------------------------------------
static void dies(struct trial *t, struct replica *n)
{
    for (struct sent *s = t->sent; s < t->sent + SENT_MAX; s++) {
        if (s->at == n && s->asked)
            partition_forget_ack(n->p, &s->ack);
        s->at = s->at == n ? NULL : s->at;
    }
    if (t->readers[n->id - 1].state != READER_AWAY)
        partition_watch_remove(n->p, &t->readers[n->id - 1].watch);
    t->readers[n->id - 1].state = READER_AWAY;
    t->leads[n->id - 1].epoch = -1;
    replica_end(&t->r, n);
}

static void goes_wrong(struct trial *t, struct replica *n)
{
    uint64_t what = pick(5);
    struct replica *leader = replicas_leader(&t->r);
    if (leader && pick(10) < t->leaders)
        n = leader;
    else if (leader == n)
        return;
    if (what == 0)
        t->r.now += REPLICAS_LAG_MS;
    else if (what < 3 || !n->p)
        replica_fence(&t->r, n);
    else
        dies(t, n);
}

static void goes_on(struct trial *t, struct replica *n)
{
    struct replica *leader = replicas_leader(&t->r);
    unsigned newer = t->r.images_count - 1 - n->heard;
    uint64_t what = pick(100);
    if (what < 45) {
        replicas_deliver(&t->r);
    } else if (!n->p) {
        if (what < 65)
            replica_start(&t->r, n);
    } else if (what < 67) {
        replica_fetch(&t->r, n);
    } else if (what < 74) {
        produce(t, leader && pick(5) ? leader : n); // most clients know it
    } else if (what < 78) {
        await(&t->sent[pick(SENT_MAX)]);
    } else if (what < 80) {
        consume(t, n);
    } else if (what < 89) {
        if (newer > 0)
            replica_hear(&t->r, n, n->heard + 1 + (unsigned)pick(newer));
    } else if (what < 99) {
        if (replicas_newest(&t->r)->leader < 0 || pick(t->shy) == 0)
            replica_beat(&t->r, n);
    } else {
        replica_review_isr(&t->r, n);
    }
}

// Nothing fails any more, but that `mute` does not fetch.
static void all_goes_well(struct trial *t, const struct replica *mute)
{
    for (int round = 0; round < ROUNDS; round++) {
        for (unsigned i = 0; i < t->r.count; i++) {
            struct replica *n = &t->r.all[i];
            if (!n->p)
                replica_start(&t->r, n);
            if (n->heard + 1 < t->r.images_count)
                replica_hear(&t->r, n, t->r.images_count - 1);
            replica_beat(&t->r, n);
            replica_review_isr(&t->r, n);
            n->waits = false;
            if (n != mute)
                replica_fetch(&t->r, n);
        }
        replicas_deliver_all(&t->r);
        for (unsigned i = 0; i < SENT_MAX; i++)
            await(&t->sent[i]);
        t->r.now += 100;
        look(t);
    }
}

static void come_together(struct trial *t)
{
    lm_note(run, "all goes well from here on");
    t->r.bytes = 1 << 20;
    all_goes_well(t, NULL);
    struct replica *leader = replicas_leader(&t->r);
    LM_CHECK(run, "all-come-together", leader && replicas_newest(&t->r)->isr_count == (int32_t)t->r.count,
             "%s, and %d are in the ISR", leader ? "there is a leader" : "nobody leads",
             replicas_newest(&t->r)->isr_count);
    for (unsigned i = 0; i < t->r.count; i++)
        LM_CHECK(run, "all-come-together",
                 t->r.all[i].p->state.high_watermark == plog_end_offset(leader->log) &&
                     has_committed(t, &t->r.all[i], t->committed),
                 "broker %d has a high watermark of %lld", t->r.all[i].id,
                 (long long)t->r.all[i].p->state.high_watermark);
    // One starts again, and beats, but does not fetch.
    struct replica *mute = &t->r.all[leader->id % (broker_id)t->r.count];
    dies(t, mute);
    produce(t, leader);
    all_goes_well(t, mute);
    LM_CHECK(run, "the-high-watermark-waits-for-no-stranger",
             leader->p->state.high_watermark == plog_end_offset(leader->log),
             "it stays at %lld of %lld since broker %d has started again",
             (long long)leader->p->state.high_watermark, (long long)plog_end_offset(leader->log), mute->id);
}

static void life(void **state)
{
    (void)state;
    struct trial *t = calloc(1, sizeof *t);
    assert_non_null(t);
    t->calm = 10 + pick(150);
    t->leaders = pick(2) ? 5 + pick(6) : 0;
    t->shy = 1 + pick(20);
    t->r.elr = pick(2);
    t->r.slow = 10 + pick(200);
    t->r.bytes = 1 + pick(1500);
    unsigned count = 3 + (unsigned)pick(3);
    replicas_start(&t->r, run, count, 1 + (int32_t)pick(count - 1));
    for (int i = 0; i < STEPS; i++) {
        run->told->step++;
        t->r.now += (time_ms)pick(200);
        (pick(t->calm) ? goes_on : goes_wrong)(t, &t->r.all[pick(t->r.count)]);
        look(t);
    }
    come_together(t);
    for (unsigned i = 0; i < t->r.count; i++)
        dies(t, &t->r.all[i]);
    replicas_stop(&t->r);
    free(t);
}

static void run_replicas(struct lm_run *r)
{
    run = r;
    lm_run_caught(r, life);
}

const struct lm_model model_replicas = {"replicas", run_replicas};
