// SPDX-License-Identifier: Apache-2.0
// Two sites with real logs take the steps of switches in any order, and each cut must be where the logs part.
//
// The histories alone must name that offset until a fault has made one of them untrue. The comparison of
// batches, which starts from them, must always find it.
//
// `test_replica mirror_history COUNT` runs so many seeds, from KRAFT_SEED on.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/base/hash.h"
#include "core/metadata/mirror/mirror_old_rows.h"
#include "core/protocol/gen/describe_mirrors_response.h"
#include "core/protocol/gen/errors.h"
#include "core/replica_rules/mirror/log_comparison.h"
#include "tests/unit/test_group.h"

#define STEPS 60       // of one seed
#define RECORDS_MAX 64 // of a log; markers may follow

struct site {
    struct mirrored_partition stored;   // in its metadata
    struct mirrored_partition unfenced; // what lifting the fence brings back
    leader_epoch epoch;
    uint16_t records[RECORDS_MAX + STEPS]; // each is a batch with this timestamp; no two are alike
    log_offset end;
    bool is_cut_due;
    log_offset fork;              // that its leader has written; -1 none
    bool follows_cut;             // that leader has seen records that were copied after the cut
    log_offset cut;               // that its round has found, and has yet to commit; -1 none
    struct mirror_history source; // that came with `cut`
};

struct model {
    uint64_t seed, random;
    struct site sites[2], backups[2];
    uint16_t written;
    bool is_compacted;
    bool has_faults; // the seed may restore a site, or discard a promotion that the other site follows
    bool is_exact;   // no fault has made a history untrue yet
};

static uint64_t first_seed, seeds = 5000;
static struct {
    uint64_t all, lowered, raised;
} cuts;
static struct arena arena;

static unsigned below(struct model *m, unsigned limit)
{
    m->random = m->random * 6364136223846793005U + 1442695040888963407U;
    return (unsigned)(m->random >> 33) % limit;
}

static log_offset first_difference(const struct site *a, const struct site *b)
{
    log_offset at = 0;
    while (at < a->end && at < b->end && a->records[at] == b->records[at])
        at++;
    return at;
}

static bool is_promoted_for_good(const struct site *s)
{
    return s->stored.fork_offset >= 0 && s->stored.fork_kind != FORK_OF_DRILL;
}

// Whether a site has taken over the last promotion of the other one, or is about to.
static bool has_followed(const struct site *s, const struct site *other)
{
    struct history_entry last = mirror_history_last(&s->stored.history);
    return s->cut >= 0 || mirror_history_continues(&s->stored.history, &other->stored.history) ||
           (last.site == SITE_PEER && last.epoch == mirror_history_last(&other->stored.history).epoch);
}

// ---- what leaders do

static void write_records(struct model *m, struct site *s)
{
    for (unsigned left = 1 + below(m, 3); left > 0 && s->end < RECORDS_MAX; left--)
        s->records[s->end++] = ++m->written;
}

static void make_cut(const struct model *m, struct site *s)
{
    bool empties = m->is_compacted && s->stored.cut_kind != CUT_OF_DRILL;
    if (s->is_cut_due && s->end > s->stored.cut_offset)
        s->end = empties ? 0 : s->stored.cut_offset;
    s->is_cut_due = false;
}

static void copy_records(struct model *m, struct site *s, const struct site *source)
{
    bool is_served = !source->is_cut_due && source->stored.fork_kind != FORK_OF_DRILL;
    if (!is_served || first_difference(s, source) < s->end)
        return;
    for (unsigned left = 1 + below(m, 6); left > 0 && s->end < source->end; left--, s->end++)
        s->records[s->end] = source->records[s->end];
}

static void write_fork(struct model *m, struct site *s)
{
    bool keeps_tail =
        m->is_compacted && s->stored.cut_kind == CUT_OF_TAIL && s->stored.fork_kind == FORK_OF_COPY;
    if (!keeps_tail)
        make_cut(m, s);
    s->follows_cut = !s->is_cut_due && s->end > s->stored.cut_offset;
    s->is_cut_due = false;
    s->fork = s->end;
    if (s->end > 0 && s->stored.fork_kind != FORK_OF_ORIGINAL)
        s->records[s->end++] = ++m->written;
}

static void lead(struct model *m, struct site *s, const struct site *other)
{
    enum mirror_mode mode = s->stored.mode;
    if (mode == MIRROR_MODE_COPY && s->is_cut_due)
        make_cut(m, s);
    else if (mode == MIRROR_MODE_COPY)
        copy_records(m, s, other);
    else if (mode == MIRROR_MODE_PROMOTED && s->fork < 0)
        write_fork(m, s);
    else if (mode != MIRROR_MODE_WAITING)
        write_records(m, s);
}

static void report(struct site *s)
{
    struct mirrored_partition *p = &s->stored;
    if (p->mode == MIRROR_MODE_COPY) {
        p->cut_done = p->cut_epoch >= 0 && !s->is_cut_due;
    } else if (p->mode == MIRROR_MODE_PROMOTED && s->fork >= 0) {
        p->cut_done |= p->cut_epoch >= 0 && s->follows_cut;
        mirrored_partition_fork_at(p, s->fork, s->fork > 0 ? s->records[s->fork - 1] : 0);
    }
}

// ---- a failback

static struct mirror_history reported(const struct site *s)
{
    struct kp_describe_mirrors_response_partition p;
    kp_describe_mirrors_response_partition_init(&p);
    mirror_history_report(&s->stored, &arena, &p);
    return mirror_history_reported(&p);
}

static struct slice batch_at(const struct site *s, log_offset offset)
{
    uint8_t *b = arena_zalloc(&arena, BATCH_HEADER_BYTES);
    batch_set_base_offset(b, offset);
    batch_set_length(b, BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES);
    batch_set_magic(b, BATCH_MAGIC);
    batch_set_max_timestamp(b, s->records[offset]);
    batch_set_count(b, 1);
    batch_seal(b);
    return slice_of(b, BATCH_HEADER_BYTES);
}

static void answer(struct log_comparison *c, const struct site *s)
{
    struct kp_fetch_request q = {0};
    log_comparison_build(c, &q, &arena);
    const struct kp_fetch_request_fetch_partition *in = q.topics->partitions;
    struct kp_fetch_response_partition_data out = {.high_watermark = s->end, .diverging_epoch.epoch = -1};
    if (in->fetch_offset < s->end)
        out.records.bytes = batch_at(s, in->fetch_offset);
    else if (in->fetch_offset > s->end && in->last_fetched_epoch == 0)
        out.diverging_epoch.epoch = 0;
    else if (in->fetch_offset > s->end)
        out.error_code = KE_OFFSET_OUT_OF_RANGE;
    struct kp_fetch_response_fetchable_topic_response topic = {.partitions = &out, .partitions_count = 1};
    log_comparison_take(c, &(struct kp_fetch_response){.responses = &topic, .responses_count = 1});
}

static void find_cut(struct model *m, struct site *s, const struct site *other)
{
    s->source = reported(other);
    struct log_search search = {.copied = copied_range_of(&s->stored.history, &s->source, -1), .end = s->end};
    struct log_comparison *c = log_comparison_new(&search, 1, &arena);
    while (log_comparison_next(c))
        answer(c, c->side == OLD_SOURCE ? s : other);
    assert_null(search.failure);
    s->cut = search.cut;
    log_offset named = search.copied.end, difference = first_difference(s, other);
    log_offset kept = s->cut < s->end ? s->cut : s->end; // a restored log can end below its cut
    if (kept != difference || (m->is_exact && named != difference))
        fail_msg("seed %llu: the histories name %lld and the cut is %lld, but the logs part at %lld",
                 (unsigned long long)m->seed, (long long)named, (long long)s->cut, (long long)difference);
    cuts.all++;
    cuts.lowered += s->cut < named;
    cuts.raised += s->cut > named;
}

static void fail_back(struct model *m, struct site *s, const struct site *other)
{
    if (s->stored.mode == MIRROR_MODE_NONE || is_promoted_for_good(s)) {
        if (!is_promoted_for_good(other) && below(m, 8) > 0)
            return;
        s->unfenced = s->stored;
        mirrored_partition_fence(&s->stored);
    } else if (s->cut >= 0) {
        // Two sites that follow each other at once give up both their promotions.
        m->is_exact &= other->cut < 0;
        mirrored_partition_follow(&s->stored, &s->source, ++s->epoch, s->cut);
        s->is_cut_due = true;
        s->cut = -1;
    } else if (s->stored.mode == MIRROR_MODE_WAITING && is_promoted_for_good(other)) {
        find_cut(m, s, other);
    }
}

// ---- what operators do

static void promote(struct model *m, struct site *s, bool for_drill)
{
    const struct mirrored_partition *p = &s->stored;
    bool may_have_tail = p->cut_epoch >= 0 && !p->cut_done && p->cut_kind != CUT_OF_DRILL;
    if (p->mode != MIRROR_MODE_COPY && p->mode != MIRROR_MODE_WAITING)
        return;
    if (for_drill && (p->mode == MIRROR_MODE_WAITING || may_have_tail))
        return;
    mirrored_partition_promote(&s->stored, ++s->epoch, for_drill);
    s->fork = s->cut = -1;
}

static void take_back(struct model *m, struct site *s, const struct site *other)
{
    if (s->stored.mode == MIRROR_MODE_WAITING) {
        s->stored = s->unfenced;
        s->cut = -1;
    } else if (s->stored.fork_offset >= 0 && s->stored.fork_kind != FORK_OF_ORIGINAL) {
        bool is_followed = s->stored.fork_kind == FORK_OF_COPY && has_followed(other, s);
        if (is_followed && !m->has_faults)
            return;
        m->is_exact &= !is_followed;
        mirrored_partition_discard(&s->stored, ++s->epoch);
        s->is_cut_due = true;
    }
}

static void recopy(struct site *s)
{
    if (s->stored.mode != MIRROR_MODE_COPY)
        return;
    mirrored_partition_recopy(&s->stored, ++s->epoch);
    s->is_cut_due = true;
}

// A site goes back to its backup, with its epochs. Or only its log loses its end.
static void restore(struct model *m, struct site *s, struct site *backup)
{
    unsigned kind = below(m, 4);
    if (kind < 2) {
        *backup = *s;
        backup->cut = -1;
        return;
    }
    m->is_exact = false;
    if (kind == 2)
        *s = *backup;
    else if (s->stored.mode == MIRROR_MODE_NONE)
        s->end = below(m, (unsigned)s->end + 1);
}

static void interrupt(struct model *m, struct site *s, const struct site *other, struct site *backup)
{
    unsigned kind = below(m, 10);
    if (kind < 3)
        promote(m, s, kind == 0);
    else if (kind < 6)
        take_back(m, s, other);
    else if (kind == 6)
        recopy(s);
    else if (m->has_faults)
        restore(m, s, backup);
}

static void step(struct model *m)
{
    unsigned at = below(m, 2);
    struct site *s = &m->sites[at];
    const struct site *other = &m->sites[1 - at];
    if (below(m, 4) > 0)
        lead(m, s, other);
    if (below(m, 2) == 0)
        report(s);
    if (below(m, 2) == 0)
        fail_back(m, s, other);
    if (s->stored.mode == MIRROR_MODE_COPY && below(m, 4) == 0)
        promote(m, s, false);
    if (below(m, 5) == 0)
        interrupt(m, s, other, &m->backups[at]);
}

static void run_seeds(uint64_t count)
{
    memset(&cuts, 0, sizeof cuts);
    for (uint64_t seed = first_seed; seed < first_seed + count; seed++) {
        struct model m = {.seed = seed,
                          .random = hash_u64(seed),
                          .is_compacted = seed % 2 == 0,
                          .has_faults = seed % 3 == 0,
                          .is_exact = true};
        for (int i = 0; i < 2; i++) {
            enum mirror_mode mode = i == 0 ? MIRROR_MODE_NONE : MIRROR_MODE_COPY;
            m.backups[i] = m.sites[i] =
                (struct site){.stored = mirrored_partition_new(mode), .fork = -1, .cut = -1};
        }
        for (int i = 0; i < STEPS; i++)
            step(&m);
        arena_reset(&arena);
    }
    print_message("%llu exact cuts, of which the batches lowered %llu and raised %llu\n",
                  (unsigned long long)cuts.all, (unsigned long long)cuts.lowered,
                  (unsigned long long)cuts.raised);
    assert_true(count < 1000 || (cuts.all > count && cuts.lowered > 0));
}

static void the_cut_is_where_the_logs_part(void **state)
{
    run_seeds(seeds);
}

static void a_full_history_drops_its_oldest_entry_and_survives_its_text(void **state)
{
    struct mirror_history h = mirror_history_created_by(SITE_HERE), read;
    for (int i = 1; i <= MIRROR_HISTORY_MAX; i++)
        mirror_history_append(
            &h, (struct history_entry){(enum mirror_site)(i % 2), i, 10 * (log_offset)i, 100 + i, 200 + i});
    struct slice text = mirror_history_text(&h, &arena);
    assert_true(mirror_history_take(&text, &read));
    assert_int_equal(read.count, MIRROR_HISTORY_MAX);
    for (int i = 1; i <= MIRROR_HISTORY_MAX; i++) {
        struct history_entry e = read.entries[i - 1];
        assert_true((int)e.site == i % 2 && e.epoch == i && e.fork == 100 + i && e.newest == 200 + i &&
                    e.offset == 10 * (log_offset)i);
    }
}

static void a_text_that_is_no_history_is_refused(void **state)
{
    static const char *const texts[] = {"",
                                        "0",
                                        "2 here 0 0 0 0",
                                        "1 there 0 0 0 0",
                                        "1 here -2 0 0 0",
                                        "1 here 0 -2 0 0",
                                        "1 here 0 0 -2 0",
                                        "1 here 0 0 0",
                                        "1 here 4294967296 0 0 0",
                                        "9 here 0 0 0 0 here 0 0 0 0 here 0 0 0 0 here 0 0 0 0 "
                                        "here 0 0 0 0 here 0 0 0 0 here 0 0 0 0 here 0 0 0 0 here 0 0 0 0"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct slice text = slice_str(texts[i]);
        assert_false(mirror_history_take(&text, &(struct mirror_history){0}));
    }
}

TEST_GROUP("mirror_history")
{
    const char *seed = getenv("KRAFT_SEED");
    first_seed = seed ? strtoull(seed, NULL, 10) : 1;
    if (argc > 1)
        seeds = strtoull(argv[1], NULL, 10);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_cut_is_where_the_logs_part),
        cmocka_unit_test(a_full_history_drops_its_oldest_entry_and_survives_its_text),
        cmocka_unit_test(a_text_that_is_no_history_is_refused),
    };
    arena_init(&arena);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_fini(&arena);
    return failed;
}
