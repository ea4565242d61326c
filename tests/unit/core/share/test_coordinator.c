// SPDX-License-Identifier: Apache-2.0
// The share coordinator's state machine, driven by hand. After each step, what is left of its log must replay
// to its state.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/metadata/delta.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/share_snapshot_key.h"
#include "core/protocol/gen/share_snapshot_value.h"
#include "core/share/state_key.h"
#include "core/share/state_merge.h"
#include "core/share/state_shard.h"
#include "tests/sim/check/shard_model.h"
#include "tests/unit/core/metadata/history.h"
#include "tests/unit/test_group.h"

#define PARTITIONS 2
#define PRUNE_MS 300000
#define OFFSETS 48 // of the random tests
#define SHARE_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

struct fixture {
    struct history metadata; // topics 1 and 2
    struct shard *shard;
    struct shard_twin *replayed;
    struct strbuf log;             // batches from the one with `log_start` on
    log_offset log_start, log_end; // offsets
    log_offset loaded_end;
    int snapshots, updates; // records written so far
    struct share_key key;   // of the next operations
};

static void feed_twin(struct fixture *f, struct slice batches)
{
    for (struct batch_iter b = batch_iter_of(batches); batch_iter_next(&b);)
        assert_int_equal(shard_twin_replay(f->replayed, b.batch, NULL), 0);
}

static void append_journal(struct fixture *f)
{
    struct slice written = journal_batches(&f->shard->journal);
    assert_false(f->shard->journal.failed);
    for (struct batch_iter b = batch_iter_of(written); batch_iter_next(&b);) {
        batch_set_base_offset((uint8_t *)(uintptr_t)b.batch, f->log_end);
        f->log_end += batch_count(b.batch);
        struct record_iter it;
        record_iter_init(&it, b.batch, NULL, NULL);
        for (struct record r; record_iter_next(&it, &r, NULL) == 0;)
            ++*(journal_record_type(&r, NULL) == kp_share_snapshot_key_type.key ? &f->snapshots
                                                                                : &f->updates);
        record_iter_fini(&it);
    }
    strbuf_add_slice(&f->log, written);
    feed_twin(f, written);
    journal_consume(&f->shard->journal, written.len);
}

static void trim_log(struct fixture *f)
{
    f->log_start = f->loaded_end + (log_offset)f->shard->obsolete.position - SHARD_POSITION_LOADED;
    f->shard->obsolete.position = 0;
    size_t dropped = 0;
    for (struct batch_iter b = batch_iter_of(strbuf_slice(&f->log)); batch_iter_next(&b);)
        dropped += batch_last_offset(b.batch) < f->log_start ? b.size : 0;
    f->log.len -= dropped;
    memmove(f->log.data, f->log.data + dropped, f->log.len);
    shard_twin_free(f->replayed);
    f->replayed = shard_twin_create(&share_model);
    feed_twin(f, strbuf_slice(&f->log));
}

static void end_step(struct fixture *f)
{
    shard_end_step(f->shard);
    append_journal(f);
    if (f->shard->obsolete.position != 0)
        trim_log(f);
    struct errmsg why;
    if (shard_twin_check(f->replayed, f->shard, &why) != 0)
        fail_msg("%s", why.text);
}

static void advance(struct fixture *f, int64_t ms)
{
    f->shard->now += ms;
    f->shard->wall += ms;
    while (shard_fire_timer(f->shard))
        continue;
    end_step(f);
}

static void reload(struct fixture *f)
{
    struct shard *s = share_shard_type.create();
    for (struct batch_iter b = batch_iter_of(strbuf_slice(&f->log)); batch_iter_next(&b);) {
        struct record_iter it;
        record_iter_init(&it, b.batch, NULL, NULL);
        for (struct record r; record_iter_next(&it, &r, NULL) == 0; shard_end_step(s))
            assert_int_equal(share_shard_type.replay(s, &r, NULL), 0);
        record_iter_fini(&it);
    }
    s->image = f->metadata.img;
    s->wall = f->shard->wall;
    share_shard_type.destroy(f->shard);
    f->shard = s;
    f->loaded_end = f->log_end;
    share_shard_type.activate(s);
    advance(f, 0);
}

static int setup(void **state)
{
    struct fixture *f = *state = mem_zalloc(sizeof *f);
    history_init(&f->metadata, 1);
    for (uint64_t topic = 1; topic <= 2; topic++) {
        assert_int_equal(history_topic(&f->metadata, topic == 1 ? "one" : "two", topic), 0);
        for (partition_id p = 0; p < PARTITIONS; p++)
            assert_int_equal(history_partition(&f->metadata, topic, p, (int32_t[]){1}, 1), 0);
    }
    f->key = (struct share_key){SLICE_LIT("g"), uuid_number(1), 0};
    f->shard = share_shard_type.create();
    f->shard->wall = 1700000000000;
    f->replayed = shard_twin_create(&share_model);
    reload(f);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    share_shard_type.destroy(f->shard);
    shard_twin_free(f->replayed);
    history_fini(&f->metadata);
    strbuf_fini(&f->log);
    mem_free(f);
    return 0;
}

// ---- verbs

static int16_t run_unchecked(struct fixture *f, enum share_state_op op, struct share_state *state)
{
    int16_t error =
        share_state_run(f->shard, &(struct shard_call){.arena = &f->metadata.arena}, op, &f->key, state);
    shard_end_step(f->shard);
    return error;
}

static int16_t run(struct fixture *f, enum share_state_op op, struct share_state *state)
{
    log_offset end = f->log_end;
    int16_t error = run_unchecked(f, op, state);
    end_step(f);
    assert_true(error == KE_NONE || f->log_end == end);
    return error;
}

static int16_t initialize(struct fixture *f, int32_t state_epoch, log_offset start)
{
    return run(f, SHARE_STATE_INITIALIZE, &(struct share_state){.state_epoch = state_epoch, .start = start});
}

static int16_t write_start(struct fixture *f, int32_t state_epoch, leader_epoch leader, log_offset start,
                           int32_t complete)
{
    return run(f, SHARE_STATE_WRITE, &(struct share_state){state_epoch, leader, start, complete, 0, NULL});
}

static int16_t write_batch(struct fixture *f, struct share_batch batch)
{
    return run(f, SHARE_STATE_WRITE, &(struct share_state){.batches = &batch, .batches_count = 1});
}

static struct share_state ask(struct fixture *f, enum share_state_op op, leader_epoch leader)
{
    struct share_state state = {.leader_epoch = leader};
    assert_int_equal(run(f, op, &state), KE_NONE);
    return state;
}

static log_offset start_of(struct fixture *f)
{
    return ask(f, SHARE_STATE_SUMMARIZE, 0).start;
}

static void delete_topic(struct fixture *f, uint64_t topic, bool noticed)
{
    const struct image *before = image_ref(f->metadata.img);
    history_record(&f->metadata, METADATA_REMOVE_TOPIC, 0)->remove_topic.topic_id = uuid_number(topic);
    assert_int_equal(history_apply(&f->metadata), 0);
    struct image_delta delta;
    image_diff(before, f->metadata.img, &f->metadata.arena, &delta);
    f->shard->image = f->metadata.img;
    if (noticed)
        share_shard_type.image_changed(f->shard, &delta);
    image_unref(before);
}

// ---- operations

static void only_initialized_partitions_of_known_topics_have_state(void **state)
{
    struct fixture *f = *state;
    struct share_state none = ask(f, SHARE_STATE_SUMMARIZE, 0);
    assert_true(none.start == -1 && none.complete == -1 && none.state_epoch == 0 && none.leader_epoch == 0);
    assert_int_equal(run(f, SHARE_STATE_READ, &none), KE_INVALID_REQUEST);
    assert_int_equal(write_start(f, 0, 0, 5, 0), KE_INVALID_REQUEST);
    (void)ask(f, SHARE_STATE_DELETE, 0);
    assert_int_equal(initialize(f, -1, 0), KE_INVALID_REQUEST);
    assert_int_equal(initialize(f, 0, -2), KE_INVALID_REQUEST);
    f->key.partition = PARTITIONS;
    assert_int_equal(initialize(f, 0, 0), KE_UNKNOWN_TOPIC_OR_PARTITION);
    f->key.partition = -1;
    assert_int_equal(initialize(f, 0, 0), KE_INVALID_REQUEST);
    f->key = (struct share_key){slice_of(arena_zalloc(&f->metadata.arena, 32768), 32768), uuid_number(1), 0};
    assert_int_equal(initialize(f, 0, 0), KE_INVALID_REQUEST);
    assert_int_equal(f->log_end, 0);
}

static void a_read_fences_older_leaders_across_failovers_and_resets(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 1, -1), KE_NONE);
    assert_int_equal(ask(f, SHARE_STATE_READ, 4).start, -1);
    (void)ask(f, SHARE_STATE_READ, 4);
    assert_int_equal(f->log_end, 2);
    assert_int_equal(initialize(f, 2, 7), KE_NONE);
    advance(f, PRUNE_MS);
    reload(f);
    assert_int_equal(write_start(f, 2, 3, 9, 0), KE_FENCED_LEADER_EPOCH);
    assert_int_equal(run(f, SHARE_STATE_READ, &(struct share_state){.leader_epoch = 3}),
                     KE_FENCED_LEADER_EPOCH);
    assert_int_equal(write_start(f, 1, 4, 9, 0), KE_FENCED_STATE_EPOCH);
    assert_int_equal(initialize(f, 1, 0), KE_FENCED_STATE_EPOCH);
    assert_int_equal(write_start(f, 2, -1, 9, 0), KE_INVALID_REQUEST);
    assert_int_equal(write_start(f, 2, 4, 9, 0), KE_NONE);
}

static void requests_that_arrive_late_undo_nothing(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 0, -1), KE_NONE);
    assert_int_equal(write_start(f, 0, 0, 10, 3), KE_NONE);
    assert_int_equal(write_batch(f, (struct share_batch){12, 14, SHARE_ACKNOWLEDGED, 2}), KE_NONE);
    assert_int_equal(write_batch(f, (struct share_batch){5, 14, SHARE_AVAILABLE, 1}), KE_NONE);
    assert_int_equal(write_start(f, 0, 0, 10, 1), KE_NONE);
    assert_int_equal(write_start(f, 0, 0, -1, -1), KE_NONE);
    assert_int_equal(initialize(f, 0, -1), KE_NONE);
    struct share_state now = ask(f, SHARE_STATE_READ, 0);
    assert_true(now.start == 10 && now.complete == 3 && now.batches_count == 2);
    assert_true(now.batches[0].first == 10 && now.batches[1].first == 12 &&
                now.batches[1].state == SHARE_ACKNOWLEDGED);

    assert_int_equal(initialize(f, 0, 2), KE_NONE);
    now = ask(f, SHARE_STATE_READ, 0);
    assert_true(now.start == 2 && now.complete == 0 && now.batches_count == 0);
}

static void a_late_copy_of_a_reset_undoes_nothing(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 3, 0), KE_NONE);
    assert_int_equal(write_start(f, 3, 0, 10, 0), KE_NONE);
    advance(f, PRUNE_MS);
    assert_int_equal(initialize(f, 3, 0), KE_NONE);
    assert_int_equal(start_of(f), 10);
    assert_int_equal(initialize(f, 4, 0), KE_NONE);
    assert_int_equal(start_of(f), 0);
}

static void a_write_for_a_deleted_group_does_not_reach_its_successor(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 9, 0), KE_NONE);
    (void)ask(f, SHARE_STATE_DELETE, 0);
    assert_int_equal(initialize(f, 2, 0), KE_NONE);
    assert_int_equal(write_start(f, 9, 0, 500, 0), KE_FENCED_STATE_EPOCH);
    assert_int_equal(start_of(f), 0);
}

static void malformed_batches_are_refused(void **state)
{
    struct fixture *f = *state;
    static const struct share_batch bad[] = {
        {5, 4, 0, 1}, {-1, 4, 0, 1}, {0, INT64_MAX, 0, 1}, {0, 4, 5, 1}, {0, 4, -1, 1}};
    assert_int_equal(initialize(f, 0, 0), KE_NONE);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(write_batch(f, bad[i]), KE_INVALID_REQUEST);
}

static void kafkas_reset_with_leader_epoch_0_keeps_the_fence(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 0, 0), KE_NONE);
    (void)ask(f, SHARE_STATE_READ, 6);
    struct kp_share_snapshot_key key = {.group_id = f->key.group, .topic_id = f->key.topic_id};
    struct kp_share_snapshot_value reset = {.snapshot_epoch = 1, .state_epoch = 1, .start_offset = 3};
    journal_add(&f->shard->journal, 0,
                &(struct journal_record){&kp_share_snapshot_key_type, &kp_share_snapshot_value_type, &key,
                                         &reset, 0});
    append_journal(f);
    reload(f);
    assert_int_equal(write_start(f, 1, 5, 9, 0), KE_FENCED_LEADER_EPOCH);
    assert_int_equal(start_of(f), 3);
}

static void a_full_budget_refuses_growth_but_not_progress(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 0, 0), KE_NONE);
    assert_int_equal(write_batch(f, (struct share_batch){2, 2, SHARE_ACKNOWLEDGED, 1}), KE_NONE);
    f->shard->budget = &(struct budget_share){.limit = 1000, .used = 1000};
    assert_int_equal(write_batch(f, (struct share_batch){4, 4, SHARE_ACKNOWLEDGED, 1}),
                     KE_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(write_start(f, 0, 0, 5, 0), KE_NONE);
    f->key.partition = 1;
    assert_int_equal(initialize(f, 0, 0), KE_COORDINATOR_NOT_AVAILABLE);
}

// ---- the log

static void a_snapshot_follows_500_updates(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 0, 0), KE_NONE);
    for (log_offset start = 1; start <= 501; start++) {
        if (start == 300)
            reload(f);
        assert_int_equal(f->snapshots, 1);
        assert_int_equal(write_start(f, 0, 0, start, 0), KE_NONE);
    }
    assert_true(f->snapshots == 2 && f->updates == 500);
}

static void pruning_keeps_idle_partitions_and_then_rests(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 0, 77), KE_NONE);
    f->key.partition = 1;
    assert_int_equal(initialize(f, 0, 0), KE_NONE);
    assert_true(shard_next_due(f->shard) == INT64_MAX);
    for (log_offset start = 1; start <= 8; start++)
        assert_int_equal(write_start(f, 0, 0, start, 0), KE_NONE);
    advance(f, PRUNE_MS - 1);
    assert_int_equal(f->log_start, 0);
    advance(f, 1);
    assert_true(f->log_start == 10 && f->log_end == 12 && shard_next_due(f->shard) == INT64_MAX);
    reload(f);
    assert_true(f->log_end == 12 && shard_next_due(f->shard) == INT64_MAX);
    f->key.partition = 0;
    assert_int_equal(start_of(f), 77);
}

static void a_busy_log_is_pruned_before_the_interval_ends(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 0, 0), KE_NONE);
    for (log_offset start = 1; f->shard->obsolete.position == 0; start++) {
        assert_true(start < 200010);
        assert_int_equal(run_unchecked(f, SHARE_STATE_WRITE, &(struct share_state){.start = start}), KE_NONE);
        (void)shard_fire_timer(f->shard);
        journal_consume(&f->shard->journal, start % 1000 == 0 ? journal_batches(&f->shard->journal).len : 0);
    }
    assert_true(f->shard->obsolete.position > 200000);
}

// Share partitions come and go between the slices of a pass, and none may be left without a newer snapshot.
static void a_long_pass_survives_changes_between_its_slices(void **state)
{
    struct fixture *f = *state;
    for (uint64_t i = 0; i < 3000; i++) {
        f->key.group = history_text(&f->metadata, "g", i % 1000);
        assert_int_equal(
            run_unchecked(f, SHARE_STATE_INITIALIZE, &(struct share_state){.start = (log_offset)i}), KE_NONE);
    }
    assert_true(f->shard->bytes < 256LL * 1000);
    advance(f, PRUNE_MS);
    for (uint64_t slice = 0; f->log_start == 0; slice++) {
        assert_true(slice < 5);
        f->key.group = history_text(&f->metadata, "g", 300 * slice);
        (void)ask(f, SHARE_STATE_DELETE, 0);
        f->key.group = history_text(&f->metadata, "new", slice);
        assert_int_equal(initialize(f, 0, 0), KE_NONE);
        f->key.group = SLICE_LIT("g999");
        assert_int_equal(write_start(f, 0, 0, 5000 + (log_offset)slice, 0), KE_NONE);
        advance(f, 1);
    }
    assert_int_equal(f->log_start, 3000);
}

static void the_state_of_a_deleted_topic_goes_at_once_or_after_the_next_load(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 0, 1), KE_NONE);
    int64_t one = f->shard->bytes;
    f->key.topic_id = uuid_number(2);
    assert_int_equal(initialize(f, 0, 2), KE_NONE);
    delete_topic(f, 1, true);
    advance(f, 0);
    assert_true(f->shard->bytes == one && start_of(f) == 2);
    delete_topic(f, 2, false);
    reload(f);
    assert_int_equal(f->shard->bytes, 0);
    advance(f, PRUNE_MS);
    assert_int_equal(f->log_start, f->log_end);
}

// ---- random writes against a plain array

static int rank_of(const struct share_batch *b)
{
    return 1 + 8 * b->count + b->state;
}

static void paint(int ranks[OFFSETS], const struct share_batch *batches, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        for (log_offset o = batches[i].first; o <= batches[i].last; o++)
            ranks[o] = rank_of(&batches[i]) > ranks[o] ? rank_of(&batches[i]) : ranks[o];
}

static void write_randomly(struct fixture *f, int ranks[OFFSETS], log_offset *start)
{
    struct history *h = &f->metadata;
    struct share_batch batches[6];
    struct share_state in = {.start = *start + (log_offset)history_random(h, 6) - 2,
                             .batches = batches,
                             .batches_count = (int32_t)history_random(h, 7)};
    for (int32_t i = 0; i < in.batches_count; i++) {
        uint64_t first = history_random(h, OFFSETS);
        uint64_t longest = history_random(h, 4) == 0 || first > OFFSETS - 3 ? OFFSETS - first : 3;
        batches[i] = (struct share_batch){(log_offset)first, (log_offset)(first + history_random(h, longest)),
                                          (int8_t)history_random(h, 5), (int16_t)history_random(h, 3)};
    }
    paint(ranks, batches, in.batches_count);
    *start = in.start > *start ? in.start : *start;
    memset(ranks, 0, (size_t)*start * sizeof *ranks);
    assert_int_equal(run(f, SHARE_STATE_WRITE, &in), KE_NONE);
}

static void overlapping_writes_in_any_order_give_the_highest_count_and_state(void **state)
{
    struct fixture *f = *state;
    for (int round = 0; round < 300; round++) {
        int expected[OFFSETS] = {0};
        log_offset start = 0;
        (void)ask(f, SHARE_STATE_DELETE, 0);
        assert_int_equal(initialize(f, 0, 0), KE_NONE);
        for (int i = 0; i < 8; i++) {
            write_randomly(f, expected, &start);
            struct share_state now = ask(f, SHARE_STATE_READ, 0);
            int stored[OFFSETS] = {0};
            paint(stored, now.batches, now.batches_count);
            assert_int_equal(now.start, start);
            assert_memory_equal(stored, expected, sizeof stored);
            for (const struct share_batch *b = now.batches; b && b + 1 < now.batches + now.batches_count; b++)
                assert_true(b->last + 1 < b[1].first || rank_of(b) != rank_of(&b[1]));
        }
        if (round % 7 == 0)
            reload(f);
        advance(f, PRUNE_MS / 4);
    }
}

// ---- keys

static void a_key_is_split_from_the_right_and_hashed_as_text(void **state)
{
    static const char *const bad[] = {"",
                                      "g",
                                      "g:0",
                                      ":BwAAAAAAAAAAAAAAAAAAAQ:0",
                                      "g:BwAAAAAAAAAAAAAAAAAAAQ:",
                                      "g:BwAAAAAAAAAAAAAAAAAAAQ:-1",
                                      "g:BwAAAAAAAAAAAAAAAAAAAQ:2147483648",
                                      "g:topic:0"};
    struct share_key key;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_false(share_key_parse(slice_str(bad[i]), &key));
    char text[400];
    for (int width = 1; width < 350; width++) {
        (void)snprintf(text, sizeof text, "a:\xc3\xa9%*d:BwAAAAAAAAAAAAAAAAAAAQ:2147483647", width, 1);
        assert_true(share_key_parse(slice_str(text), &key));
        assert_true(key.group.len == (size_t)width + 4 && uuid_equal(key.topic_id, uuid_number(1)));
        assert_int_equal(share_key_partition(&key, 1000003),
                         hash_coordinator_partition(slice_str(text), 1000003));
    }
}

// ---- mirrors

enum origin { ONLY_COPIED, FAILED_BACK };

// Gives partition 0 of topic 1 this role and its next leader epoch.
static void switch_to(struct fixture *f, enum origin origin, const struct mirrored_partition *role)
{
    const struct mirrored_topic topic = {.mirror = SLICE_LIT("dr"),
                                         .adopted = origin == FAILED_BACK ? PARTITIONS : 0};
    struct record_list records;
    record_list_init(&records, &f->metadata.arena);
    mirrored_topic_write(&records, uuid_number(1), &topic);
    mirrored_partition_write(&records, f->metadata.img, uuid_number(1), &topic, 0, role);
    for (size_t i = 0; i < records.count; i++) {
        f->metadata.r = records.items[i];
        assert_int_equal(history_apply(&f->metadata), 0);
    }
    history_change(&f->metadata, 1, 0)->leader = 1;
    assert_int_equal(history_apply(&f->metadata), 0);
    f->shard->image = f->metadata.img;
}

static void a_drill_after_a_failback_leaves_the_start_of_the_real_work(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 0, 0), KE_NONE);
    assert_int_equal(write_start(f, 0, 0, 30, 0), KE_NONE);
    struct mirrored_partition role = mirrored_partition_new(MIRROR_MODE_NONE);
    const struct mirrored_partition source = mirrored_partition_new(MIRROR_MODE_COPY);
    mirrored_partition_follow(&role, &source.history, 1, 40);
    role.cut_done = true;
    switch_to(f, FAILED_BACK, &role);
    mirrored_partition_promote(&role, 2, true);
    mirrored_partition_fork_at(&role, 50, 0);
    switch_to(f, FAILED_BACK, &role);
    assert_int_equal(ask(f, SHARE_STATE_READ, 2).start, 30);
    assert_int_equal(write_start(f, 0, 2, 80, 0), KE_NONE);

    // The partition's leader hears of the discard first.
    assert_int_equal(run(f, SHARE_STATE_READ, &(struct share_state){.leader_epoch = 3}),
                     KE_COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(ask(f, SHARE_STATE_SUMMARIZE, 0).leader_epoch, 2);
    mirrored_partition_discard(&role, 3);
    switch_to(f, FAILED_BACK, &role);
    reload(f);
    struct share_state told = ask(f, SHARE_STATE_SUMMARIZE, 0); // which the mirror writes back
    assert_true(told.start == 30 && told.leader_epoch == 3);
    assert_int_equal(ask(f, SHARE_STATE_READ, 3).start, 30); // as a worker that outlasts the drill does
}

static void real_work_outdates_a_copied_start_although_no_worker_joins_the_drill(void **state)
{
    struct fixture *f = *state;
    struct mirrored_partition role = mirrored_partition_new(MIRROR_MODE_COPY);
    const struct mirrored_partition source = role;
    switch_to(f, ONLY_COPIED, &role);
    assert_int_equal(initialize(f, 0, 10), KE_NONE);
    mirrored_partition_promote(&role, 2, false);
    mirrored_partition_fork_at(&role, 40, 0);
    switch_to(f, ONLY_COPIED, &role);
    assert_int_equal(ask(f, SHARE_STATE_READ, 2).start, 10);
    assert_int_equal(write_start(f, 0, 2, 30, 0), KE_NONE);
    reload(f);
    mirrored_partition_follow(&role, &source.history, 3, 40);
    role.cut_done = true;
    switch_to(f, FAILED_BACK, &role);
    mirrored_partition_promote(&role, 4, true);
    mirrored_partition_fork_at(&role, 50, 0);
    switch_to(f, FAILED_BACK, &role);
    mirrored_partition_discard(&role, 5);
    switch_to(f, FAILED_BACK, &role);
    assert_int_equal(ask(f, SHARE_STATE_SUMMARIZE, 0).start, 30);
}

static void a_discard_leaves_a_state_without_a_copied_start_to_the_mirror(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(initialize(f, 0, 30), KE_NONE); // stored as 0.6.0 stores a copied start
    struct mirrored_partition role = mirrored_partition_new(MIRROR_MODE_COPY);
    switch_to(f, ONLY_COPIED, &role);
    mirrored_partition_promote(&role, 2, true);
    mirrored_partition_fork_at(&role, 50, 0);
    switch_to(f, ONLY_COPIED, &role);
    assert_int_equal(ask(f, SHARE_STATE_READ, 2).start, 30);
    assert_int_equal(write_start(f, 0, 2, 40, 0), KE_NONE);
    mirrored_partition_discard(&role, 3);
    switch_to(f, ONLY_COPIED, &role);
    struct share_state told = ask(f, SHARE_STATE_SUMMARIZE, 0);
    assert_int_equal(told.start, 40);
    assert_int_equal(told.leader_epoch, 3);
}

TEST_GROUP("coordinator")
{
    const struct CMUnitTest tests[] = {
        SHARE_TEST(only_initialized_partitions_of_known_topics_have_state),
        SHARE_TEST(a_read_fences_older_leaders_across_failovers_and_resets),
        SHARE_TEST(requests_that_arrive_late_undo_nothing),
        SHARE_TEST(a_late_copy_of_a_reset_undoes_nothing),
        SHARE_TEST(a_write_for_a_deleted_group_does_not_reach_its_successor),
        SHARE_TEST(malformed_batches_are_refused),
        SHARE_TEST(kafkas_reset_with_leader_epoch_0_keeps_the_fence),
        SHARE_TEST(a_full_budget_refuses_growth_but_not_progress),
        SHARE_TEST(a_snapshot_follows_500_updates),
        SHARE_TEST(pruning_keeps_idle_partitions_and_then_rests),
        SHARE_TEST(a_busy_log_is_pruned_before_the_interval_ends),
        SHARE_TEST(a_long_pass_survives_changes_between_its_slices),
        SHARE_TEST(the_state_of_a_deleted_topic_goes_at_once_or_after_the_next_load),
        SHARE_TEST(overlapping_writes_in_any_order_give_the_highest_count_and_state),
        SHARE_TEST(a_drill_after_a_failback_leaves_the_start_of_the_real_work),
        SHARE_TEST(real_work_outdates_a_copied_start_although_no_worker_joins_the_drill),
        SHARE_TEST(a_discard_leaves_a_state_without_a_copied_start_to_the_mirror),
        cmocka_unit_test(a_key_is_split_from_the_right_and_hashed_as_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
