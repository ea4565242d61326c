// SPDX-License-Identifier: Apache-2.0
// The delivery window against a plain array of offsets, under random operations.
//
// A second array stands for the share coordinator. Writes fail with and without being stored, and new leaders
// load what is there.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/protocol/gen/errors.h"
#include "core/share/window.h"
#include "tests/unit/test_group.h"

#define OFFSETS 240
#define MEMBERS 3
#define SEEDS 300
#define STEPS 500
#define NOTHING (-1)

struct cell {
    int state, count, span;
    int next; // NOTHING unless a change is pending
    bool sent, by_member;
    window_holder holder;
    mono_us deadline;
};

struct offset_facts {
    log_offset batch_first, batch_last;
    bool empty;     // its batch is aborted or compacted away
    bool confirmed; // a member was told that its acceptance is stored
    int stored_state, stored_count;
};

struct model {
    struct window w;
    struct window_rules rules;
    struct cell cells[OFFSETS + 1];
    struct offset_facts facts[OFFSETS];
    log_offset start, end, log_start, stored_start;
    struct window_write write;
    bool writing;
    mono_us now;
    uint64_t dice;
};

static int roll(struct model *m, int sides)
{
    return (int)(hash_u64(++m->dice) % (uint64_t)sides);
}

static bool is_finished(int state)
{
    return state == SHARE_ACKNOWLEDGED || state == SHARE_ARCHIVED;
}

static bool rests_in(const struct cell *c, int state)
{
    return c->state == state && c->next == NOTHING;
}

static void pend(struct cell *c, int next, bool by_member)
{
    c->next = next;
    c->by_member = by_member;
}

static int after_reject(const struct model *m)
{
    return m->rules.dead_letters ? SHARE_ARCHIVING : SHARE_ARCHIVED;
}

static int after_release(const struct model *m, const struct cell *c)
{
    int limit = m->rules.delivery_limit;
    return limit > 0 && c->count >= limit ? after_reject(m) : SHARE_AVAILABLE;
}

static bool is_offered(const struct cell *c)
{
    return rests_in(c, SHARE_AVAILABLE) && c->deadline == 0;
}

static mono_us delay_end(const struct model *m, const struct cell *c)
{
    static const mono_us delays_ms[] = {100, 200, 400, 800, 1600, 3200, 6400, 12800, 25600, 30000};
    if (m->rules.delivery_limit > 0 || c->count < 2)
        return 0;
    return m->now + delays_ms[c->count < 11 ? c->count - 2 : 9] * 1000;
}

static void advance(struct model *m)
{
    while (m->start < m->end && is_finished(m->cells[m->start].state))
        m->start++;
}

static void archive(struct model *m, log_offset first, log_offset last, bool acquired_too)
{
    for (log_offset o = first > m->start ? first : m->start; o <= last; o++) {
        struct cell *c = &m->cells[o];
        if (rests_in(c, SHARE_AVAILABLE) || (acquired_too && rests_in(c, SHARE_ACQUIRED)))
            pend(c, SHARE_ARCHIVED, false);
        m->end = o + 1 > m->end ? o + 1 : m->end;
    }
}

// ---- fetching

struct fetch {
    window_holder holder;
    int wanted, taken, cap;
    bool exact, stopped;
    log_offset previous;
    bool got[OFFSETS];
};

static int throttle_of(const struct model *m, const struct cell *c)
{
    int limit = m->rules.delivery_limit;
    int from = limit == 0 ? 3 : limit <= 4 ? 2 : (limit + 1) / 2;
    if (c->count < from)
        return 0;
    int share = c->span / (1 << (c->count - from + 1));
    return (limit > 0 && c->count >= limit - 1) || share == 0 ? 1 : share;
}

static bool may_join(const struct model *m, const struct fetch *f, log_offset o)
{
    if (f->cap > 0)
        return o == f->previous + 1 && m->cells[o].count + 1 == m->cells[f->previous].count;
    return f->taken == 0 || throttle_of(m, &m->cells[o]) == 0;
}

static void acquire_batch(struct model *m, struct fetch *f, log_offset first, log_offset last)
{
    bool grown = false;
    f->stopped |= f->taken >= f->wanted;
    for (log_offset o = first > m->start ? first : m->start; o <= last && !f->stopped; o++) {
        struct cell *c = &m->cells[o];
        if (!is_offered(c))
            continue;
        bool full = o == m->end && (f->exact || !grown) && m->end - m->start >= m->rules.locks_max;
        f->stopped = full || !may_join(m, f, o);
        if (f->stopped)
            return;
        f->cap = f->taken == 0 ? throttle_of(m, c) : f->cap;
        c->span = c->count == 0 && f->exact ? (int)(last - first + 1) : c->count == 0 ? 0 : c->span;
        c->count++;
        c->state = SHARE_ACQUIRED;
        c->holder = f->holder;
        c->deadline = m->now + (mono_us)m->rules.lock_ms * 1000;
        grown |= o == m->end;
        m->end += o == m->end;
        f->got[o] = true;
        f->previous = o;
        f->taken++;
        f->stopped = f->taken == f->cap || (f->exact && f->taken == f->wanted);
    }
}

static void check_ranges(struct model *m, const struct fetch *f, const struct window_claim *claim)
{
    int listed = 0;
    for (int32_t i = 0; i < claim->ranges_count; i++) {
        const struct window_range *r = &claim->ranges[i];
        assert_true(i == 0 || r->first > r[-1].last);
        for (log_offset o = r->first; o <= r->last; o++, listed++) {
            struct cell *c = &m->cells[o];
            assert_true(f->got[o]);
            assert_false(m->facts[o].confirmed);
            assert_int_equal(r->count, c->count);
            if (c->count == 1 && c->span < r->last - r->first + 1)
                c->span = (int)(r->last - r->first + 1);
        }
    }
    assert_int_equal(listed, f->taken);
}

static void fetch(struct model *m)
{
    struct arena arena;
    arena_init(&arena);
    struct fetch f = {
        .holder = (window_holder)roll(m, MEMBERS) + 1, .wanted = 1 + roll(m, 20), .exact = roll(m, 2)};
    struct window_claim claim = {.rules = &m->rules,
                                 .arena = &arena,
                                 .holder = f.holder,
                                 .now = m->now,
                                 .records_left = f.wanted,
                                 .range_records = 1 + roll(m, 20),
                                 .exact = f.exact};
    for (log_offset o = window_next(&m->w, 0, &m->rules); o < OFFSETS;) {
        const struct offset_facts *b = &m->facts[o];
        if (!b->empty)
            acquire_batch(m, &f, b->batch_first, b->batch_last);
        if (claim.done)
            break; // the array has had one more batch, and must not have taken anything from it
        if (b->empty) {
            archive(m, o, b->batch_last, false);
            window_skip(&m->w, o, b->batch_last);
        } else {
            (void)window_acquire(&m->w, &claim, b->batch_first, b->batch_last);
        }
        o = window_next(&m->w, b->batch_last + 1, &m->rules);
    }
    window_claim_end(&m->w, &claim);
    check_ranges(m, &f, &claim);
    arena_fini(&arena);
}

// ---- giving back

static int16_t expected_error(const struct model *m, window_holder holder, const struct window_ack *a,
                              log_offset floor)
{
    if (a->last < floor)
        return KE_NONE;
    if (m->start < m->end && a->last >= m->end)
        return KE_INVALID_REQUEST;
    for (log_offset o = a->first > floor ? a->first : floor; o <= a->last; o++)
        if (!rests_in(&m->cells[o], SHARE_ACQUIRED) || m->cells[o].holder != holder)
            return KE_INVALID_RECORD_STATE;
    return KE_NONE;
}

static void apply(struct model *m, const struct window_ack *a, log_offset floor)
{
    for (log_offset o = a->first > floor ? a->first : floor; o <= a->last; o++) {
        struct cell *c = &m->cells[o];
        int type = (uint8_t)a->types[a->types_count == 1 ? 0 : o - a->first];
        int next[] = {SHARE_ARCHIVED, SHARE_ACKNOWLEDGED, after_release(m, c), after_reject(m)};
        if (type == WINDOW_ACK_RENEW)
            c->deadline = m->now + (mono_us)m->rules.lock_ms * 1000;
        else
            pend(c, next[type], true);
    }
}

// Mostly offsets that the member holds.
static struct window_ack pick_range(struct model *m, window_holder holder, log_offset from, int8_t *types)
{
    bool careless = roll(m, 8) == 0;
    struct window_ack a = {.first = from, .types = types};
    while (!careless && a.first < m->end &&
           (!rests_in(&m->cells[a.first], SHARE_ACQUIRED) || m->cells[a.first].holder != holder))
        a.first++;
    a.last = a.first;
    for (int more = roll(m, 12); more > 0 && a.last + 1 < OFFSETS; more--)
        a.last += careless ||
                  (rests_in(&m->cells[a.last + 1], SHARE_ACQUIRED) && m->cells[a.last + 1].holder == holder);
    a.types_count = roll(m, 2) ? 1 : (int32_t)(a.last - a.first + 1);
    for (int32_t i = 0; i < a.types_count; i++)
        types[i] = (int8_t)(roll(m, 2) ? WINDOW_ACK_RELEASE : roll(m, 2) ? WINDOW_ACK_ACCEPT : roll(m, 5));
    return a;
}

static void acknowledge(struct model *m)
{
    window_holder holder = (window_holder)roll(m, MEMBERS) + 1;
    log_offset floor = m->log_start > m->start ? m->log_start : m->start;
    struct window_ack acks[2];
    int8_t types[2][16];
    int32_t count = 0;
    int16_t error = KE_NONE;
    for (log_offset from = m->start > 2 ? m->start - 2 : 0; count == 0 || (count < 2 && roll(m, 2));
         count++) {
        if (from >= OFFSETS)
            break;
        acks[count] = pick_range(m, holder, from, types[count]);
        if (error == KE_NONE)
            error = expected_error(m, holder, &acks[count], floor);
        from = acks[count].last + 1 + roll(m, 3);
    }
    assert_int_equal(window_check_acks(acks, count, true).error, KE_NONE);
    assert_int_equal(window_acknowledge(&m->w, holder, acks, count, &m->rules, m->now).error, error);
    for (int32_t i = 0; i < count && error == KE_NONE; i++)
        apply(m, &acks[i], floor);
}

static void end_session(struct model *m)
{
    window_holder holder = (window_holder)roll(m, MEMBERS) + 1;
    for (log_offset o = m->start; o < m->end; o++)
        if (m->cells[o].state == SHARE_ACQUIRED && m->cells[o].holder == holder) {
            m->cells[o].deadline = 0;
            if (m->cells[o].next == NOTHING)
                pend(&m->cells[o], after_release(m, &m->cells[o]), false);
        }
    (void)window_abandon(&m->w, holder, &m->rules);
}

static void pass_time(struct model *m)
{
    mono_us earliest = WINDOW_NO_DEADLINE;
    m->now += (mono_us)roll(m, 400) * 1000;
    for (struct cell *c = &m->cells[m->start]; c < &m->cells[m->end]; c++) {
        if (rests_in(c, SHARE_ACQUIRED) && c->deadline <= m->now)
            pend(c, after_release(m, c), false);
        if (rests_in(c, SHARE_AVAILABLE) && c->deadline <= m->now)
            c->deadline = 0;
        bool waits = rests_in(c, SHARE_ACQUIRED) || (rests_in(c, SHARE_AVAILABLE) && !is_offered(c));
        if (waits && c->deadline < earliest)
            earliest = c->deadline;
    }
    assert_int_equal(window_expire(&m->w, &m->rules, m->now), earliest);
}

static void trim(struct model *m)
{
    m->log_start += m->log_start < OFFSETS - 30 ? roll(m, 30) : 0;
    archive(m, m->start, m->log_start - 1, true);
    window_trim(&m->w, m->log_start);
}

static void write_letters(struct model *m)
{
    log_offset first = m->start;
    while (first < m->end && !rests_in(&m->cells[first], SHARE_ARCHIVING))
        first++;
    const struct window_run *r = window_next_letters(&m->w, 0);
    assert_int_equal(r ? r->first : m->end, first);
    if (!r)
        return;
    for (log_offset o = r->first; o <= r->last; o++)
        pend(&m->cells[o], SHARE_ARCHIVED, false);
    window_letters_done(&m->w, r->first, r->last, true);
}

// ---- storing

// As a coordinator combines batches: the higher count wins, then the higher state.
static void store(struct model *m)
{
    for (log_offset o = m->stored_start; o < m->write.start; o++)
        m->facts[o].stored_state = m->facts[o].stored_count = 0;
    m->stored_start = m->write.start; // it may go back, as with Apache Kafka
    for (int32_t i = 0; i < m->write.batches_count; i++) {
        const struct share_batch *b = &m->write.batches[i];
        assert_true(b->first >= m->write.start && b->state != SHARE_ACQUIRED);
        for (struct offset_facts *f = &m->facts[b->first]; f <= &m->facts[b->last]; f++)
            if (b->count > f->stored_count || (b->count == f->stored_count && b->state > f->stored_state)) {
                f->stored_state = (uint8_t)b->state;
                f->stored_count = b->count;
            }
    }
}

static void begin_write(struct model *m)
{
    log_offset start = m->start;
    int32_t complete = 0;
    for (log_offset o = m->start; o < m->end; o++) {
        struct cell *c = &m->cells[o];
        c->sent = c->next != NOTHING;
        assert_true(m->w.unwritten || !c->sent);
        bool finished = is_finished(c->sent ? c->next : c->state);
        complete += finished && o > start;
        start += finished && o == start;
    }
    m->write = window_write_begin(&m->w);
    m->writing = true;
    assert_int_equal(m->write.start, start);
    assert_int_equal(m->write.complete, complete);
}

static void end_write(struct model *m)
{
    bool succeeded = roll(m, 5) > 0;
    if (succeeded || roll(m, 2))
        store(m);
    for (log_offset o = m->start; o < m->end; o++) {
        struct cell *c = &m->cells[o];
        m->facts[o].confirmed |= c->sent && succeeded && c->next == SHARE_ACKNOWLEDGED;
        if (c->sent && succeeded)
            c->deadline = c->next == SHARE_AVAILABLE ? delay_end(m, c) : 0;
        c->state = c->sent && succeeded ? c->next : c->state;
        c->next = c->sent && (succeeded || c->by_member) ? NOTHING : c->next;
        c->sent = false;
    }
    advance(m);
    window_write_end(&m->w, succeeded, &m->rules, m->now);
    mem_free(m->write.batches);
    m->writing = false;
}

static void change_leader(struct model *m)
{
    struct share_batch batches[OFFSETS];
    int32_t count = 0;
    if (m->writing)
        end_write(m);
    m->start = m->end = m->stored_start;
    m->log_start = 0;
    for (log_offset o = 0; o <= OFFSETS; o++)
        m->cells[o] = (struct cell){.next = NOTHING};
    for (log_offset o = m->start; o < OFFSETS; o++) {
        struct share_batch b = {.first = o,
                                .last = o,
                                .state = (int8_t)m->facts[o].stored_state,
                                .count = (int16_t)m->facts[o].stored_count};
        struct share_batch *last = count > 0 ? &batches[count - 1] : NULL;
        if (last && last->last + 1 == o && last->state == b.state && last->count == b.count)
            last->last = o;
        else if (b.state != SHARE_AVAILABLE || b.count > 0)
            batches[count++] = b;
    }
    for (const struct share_batch *b = batches; b < batches + count; b++)
        for (log_offset o = b->first; o <= b->last; m->end = ++o)
            m->cells[o] = (struct cell){.state = (uint8_t)b->state,
                                        .count = b->count,
                                        .span = (int)(b->last - b->first + 1),
                                        .next = NOTHING};
    advance(m);
    window_load(&m->w, m->stored_start, batches, count, &m->rules);
}

// ---- running

static void compare(const struct model *m)
{
    assert_int_equal(m->w.start, m->start);
    assert_int_equal(m->w.end, m->end);
    log_offset o = m->start;
    log_offset available = WINDOW_NO_OFFSET;
    for (uint32_t i = 0; i < m->w.runs_count; i++) {
        const struct window_run *r = &m->w.runs[i];
        assert_true(r->first == o && r->last >= r->first);
        for (; o <= r->last; o++) {
            const struct cell *c = &m->cells[o];
            bool same = r->state == c->state && r->count == c->count &&
                        (r->change ? r->next : NOTHING) == c->next && r->deadline == c->deadline &&
                        (c->state != SHARE_ACQUIRED || r->holder == c->holder);
            if (!same)
                fail_msg("offset %lld differs at roll %llu", (long long)o, (unsigned long long)m->dice);
            available = is_offered(c) && o < available ? o : available;
        }
    }
    assert_int_equal(o, m->end);
    if (available == WINDOW_NO_OFFSET && m->end - m->start < m->rules.locks_max)
        available = m->end;
    assert_int_equal(window_next(&m->w, 0, &m->rules), available);
}

static void change_rules(struct model *m)
{
    m->rules = (struct window_rules){.locks_max = 5 + roll(m, 60),
                                     .lock_ms = 1000,
                                     .delivery_limit = roll(m, 3) ? 2 + roll(m, 7) : 0,
                                     .renewable = true,
                                     .dead_letters = roll(m, 2)};
}

static void fill_log(struct model *m)
{
    for (log_offset first = 0, last; first < OFFSETS; first = last + 1) {
        last = first + roll(m, roll(m, 2) ? 3 : 25);
        last = last < OFFSETS ? last : OFFSETS - 1;
        bool empty = roll(m, 8) == 0;
        for (log_offset o = first; o <= last; o++)
            m->facts[o] = (struct offset_facts){.batch_first = first, .batch_last = last, .empty = empty};
    }
}

static void compact_a_batch(struct model *m)
{
    const struct offset_facts b = m->facts[roll(m, OFFSETS)];
    for (log_offset o = b.batch_first; o <= b.batch_last; o++)
        m->facts[o].empty = true;
}

static void write_state(struct model *m)
{
    (m->writing ? end_write : begin_write)(m);
}

static void step(struct model *m)
{
    static void (*const often[])(struct model *) = {fetch,       fetch,        acknowledge, acknowledge,
                                                    acknowledge, write_state,  write_state, write_state,
                                                    pass_time,   write_letters};
    static void (*const seldom[])(struct model *) = {end_session,   end_session,  trim,
                                                     change_leader, change_rules, compact_a_batch};
    (roll(m, 15) > 0 ? often[roll(m, 10)] : seldom[roll(m, 6)])(m);
    compare(m);
}

static void the_window_agrees_with_an_array_of_offsets(void **state)
{
    struct share_counters seen = {0};
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct model m = {.dice = seed << 32, .now = 1, .w.counters = seen};
        fill_log(&m);
        change_rules(&m);
        m.stored_start = roll(&m, 10); // perhaps inside a batch
        change_leader(&m);
        for (int i = 0; i < STEPS; i++)
            step(&m);
        change_leader(&m);
        for (log_offset o = m.start; o < OFFSETS; o++)
            assert_true(!m.facts[o].confirmed || is_finished(m.cells[o].state) ||
                        m.cells[o].state == SHARE_ARCHIVING);
        seen = m.w.counters;
        window_fini(&m.w);
    }
    // The operations have reached every ending.
    assert_true(seen.accepted > SEEDS && seen.rejected > SEEDS && seen.expired > SEEDS);
    assert_true(seen.renewed > SEEDS && seen.exhausted > SEEDS && seen.dead_lettered > SEEDS);
}

TEST_GROUP("window_model")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_window_agrees_with_an_array_of_offsets)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
