// SPDX-License-Identifier: Apache-2.0
// What ShareFetch delivers and ShareAcknowledge changes, over all kinds of logs and failures of the
// coordinator.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/base/bytes.h"
#include "core/controller/tier/tier_store.h"
#include "core/metadata/private_state.h"
#include "core/protocol/gen/errors.h"
#include "core/record/builder.h"
#include "core/server/partition/partition_priv.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/core/server/remote_log_builder.h"
#include "tests/unit/core/server/share_fixture.h"
#include "tests/unit/test_group.h"

#define LOCK_MS 30000
#define DEAD_LETTER_TOPIC "errors.deadletterqueue.topic.name"

static struct slice batch_at(time_ms timestamp, size_t value_bytes)
{
    struct builder b;
    struct slice batch;
    builder_init(&b, &BUILDER_OPTIONS_DEFAULT);
    builder_append(&b, timestamp, SLICE_NULL, slice_of(arena_zalloc(&f.arena, value_bytes), value_bytes),
                   NULL, 0);
    assert_int_equal(builder_finish(&b, &batch, NULL), 0);
    batch = arena_dup_slice(&f.arena, batch);
    builder_fini(&b);
    return batch;
}

static void append_at(time_ms timestamp, size_t value_bytes)
{
    share_append_batch(0, batch_at(timestamp, value_bytes));
}

static struct member *member_holding(int32_t records)
{
    struct member *m = member_connect(0, 1);
    share_append(0, records);
    assert_true(member_fetch(m)[0] == '0');
    return m;
}

static void the_two_acquire_modes(void **unused)
{
    struct member *m = member_connect(0, 1);
    for (int i = 0; i < 4; i++)
        share_append(0, 10);
    m->request.max_records = 3;
    assert_string_equal(member_fetch(m), "0-9x1");
    m->request.share_acquire_mode = 1;
    assert_string_equal(member_fetch(m), "10-12x1");
    m->request.max_records = 9;
    assert_string_equal(member_fetch(m), "13-21x1");
    m->request.share_acquire_mode = 0;
    m->request.batch_size = 5;
    assert_string_equal(member_fetch(m), "22-29x1 30-39x1");
    assert_int_equal(coordinator.writes, 0);
}

static void only_released_records_come_again(void **unused)
{
    struct member *m = member_holding(6);
    share_append(0, 2);
    member_add_ack(m, 0, 5, "arrxgr");
    assert_string_equal(member_fetch(m), "1-2x2 5-5x2 6-7x1");
    assert_int_equal(coordinator.states[0].start, 1);
    assert_int_equal(coordinator.states[0].complete, 2);
    struct share_figures figures = share_figures();
    assert_int_equal(figures.partitions->lag, 5);
    assert_int_equal(figures.partitions->acquired, 5);
    assert_int_equal(figures.partitions->oldest_offset, 1);
    assert_true(slice_equal_str(figures.partitions->oldest_member, "m0"));
    assert_int_equal(figures.counters.redelivered, 3);
}

static void a_bad_acknowledgement_changes_nothing(void **unused)
{
    static const struct {
        log_offset first, last;
        const char *types;
        int16_t error;
    } bad[] = {{7, 5, "a", KE_INVALID_REQUEST},         {0, 0, "a", KE_INVALID_REQUEST},
               {5, 7, "aa", KE_INVALID_REQUEST},        {5, 7, "", KE_INVALID_REQUEST},
               {5, 7, "?", KE_INVALID_REQUEST},         {5, 7, "n", KE_INVALID_REQUEST},
               {5, 20, "a", KE_INVALID_REQUEST},        {5, INT64_MAX, "a", KE_INVALID_REQUEST},
               {INT64_MIN, 5, "a", KE_INVALID_REQUEST}, {4, 5, "a", KE_INVALID_RECORD_STATE},
               {5, 10, "a", KE_INVALID_RECORD_STATE}};
    struct member *m = member_holding(10);
    share_append(0, 10);
    assert_string_equal(member_fetch(member_connect(1, 1)), "10-19x1");
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        member_add_ack(m, 0, 4, "r");
        assert_int_equal(member_ack(m, bad[i].first, bad[i].last, bad[i].types), bad[i].error);
    }
    assert_int_equal(coordinator.writes, 0);
    assert_int_equal(member_ack(m, 1, 9, "a"), KE_NONE);
    assert_int_equal(member_ack(m, 1, 9, "a"), KE_INVALID_RECORD_STATE);
    assert_int_equal(member_ack(m, 0, 0, "a"), KE_NONE);
    assert_int_equal(member_ack(m, 0, 9, "r"), KE_NONE); // below the start offset
    assert_string_equal(member_fetch(m), "");
}

static void a_lock_expires_unless_it_is_renewed(void **unused)
{
    struct member *m = member_holding(4);
    struct member *other = member_connect(1, 1);
    world_run(f.world, LOCK_MS / 2);
    m->request.is_renew_ack = true;
    assert_int_equal(member_ack(m, 0, 1, "n"), KE_NONE);
    member_send_fetch(other, LOCK_MS);
    assert_string_equal(member_receive(other), "2-3x2");
    assert_int_equal(member_ack(m, 2, 3, "a"), KE_INVALID_RECORD_STATE);
    share_set_group("share.renew.acknowledge.enable", "false");
    assert_int_equal(member_ack(m, 0, 1, "n"), KE_INVALID_RECORD_STATE);
    member_send_fetch(other, LOCK_MS);
    assert_string_equal(member_receive(other), "0-1x2");
    assert_string_equal(member_fetch(m), "INVALID_REQUEST"); // it renews and asks for records
}

static void failing_records_come_in_smaller_parts_and_end_as_dead_letters(void **unused)
{
    static const struct {
        log_offset first, last;
        const char *fetched;
    } deliveries[] = {{0, 3, "0-3x1"}, {0, 3, "0-3x2"}, {0, 3, "0-3x3"}, {0, 1, "0-1x4"}, {0, 0, "0-0x5"},
                      {1, 1, "1-1x5"}, {2, 3, "2-3x4"}, {2, 2, "2-2x5"}, {3, 3, "3-3x5"}};
    struct member *m = member_connect(0, 1);
    share_set_group(DEAD_LETTER_TOPIC, "dlq.queue");
    share_append(0, 4);
    for (size_t i = 0; i < sizeof deliveries / sizeof *deliveries; i++) {
        assert_string_equal(member_fetch(m), deliveries[i].fetched);
        member_add_ack(m, deliveries[i].first, deliveries[i].last, "r");
    }
    assert_string_equal(member_fetch(m), "");
    assert_string_equal(coordinator.letters, "0-0x5! 1-1x5! 2-2x5! 3-3x5!");
    assert_int_equal(coordinator.states[0].start, 4);
}

// Fetches until records come, and returns how long that took.
static uint64_t ms_until_fetched(struct member *m)
{
    mono_us from = world_now(f.world);
    member_send_fetch(m, 2 * LOCK_MS);
    while (!client_has_reply(m->client))
        world_run(f.world, 10);
    return (world_now(f.world) - from) / 1000;
}

static void without_a_limit_a_record_comes_again_after_a_growing_delay(void **unused)
{
    static const uint64_t delays_ms[] = {0, 100, 200, 400, 800, 1600, 3200, 6400, 12800, 25600, 30000, 30000};
    struct member *m = member_holding(1);
    for (int failures = 1; failures <= 12; failures++) {
        uint64_t delay_ms = delays_ms[failures - 1];
        member_add_ack(m, 0, 0, "r");
        assert_in_range(ms_until_fetched(m), delay_ms, delay_ms + 90);
        assert_string_equal(member_receive(m), arena_printf(&f.arena, "0-0x%d", failures + 1));
        assert_int_equal(coordinator.writes, failures);
        assert_int_equal(share_figures().partitions->stuck_offset, failures < WINDOW_STUCK_FAILURES ? -1 : 0);
    }
    assert_int_equal(member_ack(m, 0, 0, "x"), KE_NONE);
    assert_int_equal(coordinator.states[0].start, 1);
    assert_int_equal(share_figures().partitions->stuck_offset, -1);
}

// A member that holds the first of `records`, which have failed `count` times under an earlier leader.
static struct member *member_holding_failed(int32_t records, int16_t count)
{
    coordinator.batches[0][0] = (struct share_batch){0, records - 1, SHARE_AVAILABLE, count};
    coordinator.states[0].batches_count = 1;
    return member_holding(records);
}

static void expired_locks_and_closed_sessions_discard_nothing(void **unused)
{
    struct member *m = member_holding_failed(1, 5);
    struct member *other = member_connect(1, 1);
    assert_in_range(ms_until_fetched(other), LOCK_MS + 1500, LOCK_MS + 1700);
    assert_string_equal(member_receive(other), "0-0x7");
    member_disconnect(other);
    assert_in_range(ms_until_fetched(m), 3100, 3300);
    assert_string_equal(member_receive(m), "0-0x8");
}

static void a_delayed_record_lets_its_neighbours_and_new_records_pass(void **unused)
{
    struct member *m = member_holding_failed(2, 20);
    member_add_ack(m, 0, 0, "r");
    assert_string_equal(member_fetch(m), "1-1x21");
    share_append(0, 3);
    member_add_ack(m, 1, 1, "a");
    assert_string_equal(member_fetch(m), "2-4x1");
    assert_int_equal(coordinator.states[0].start, 0);
}

static void a_fetch_that_wants_more_bytes_wakes_when_a_delay_ends(void **unused)
{
    struct member *m = member_holding_failed(1, 5);
    assert_int_equal(member_ack(m, 0, 0, "r"), KE_NONE);
    m->request.min_bytes = 2;
    assert_in_range(ms_until_fetched(m), 1500, 1700);
    assert_string_equal(member_receive(m), "0-0x7");
}

static void the_delivery_count_stops_before_it_overflows(void **unused)
{
    struct member *m = member_holding_failed(1, WINDOW_COUNT_MAX);
    member_add_ack(m, 0, 0, "r");
    assert_in_range(ms_until_fetched(m), WINDOW_DELAY_MS_MAX, WINDOW_DELAY_MS_MAX + 90);
    assert_string_equal(member_receive(m), "0-0x32000");
    assert_int_equal(coordinator.batches[0][0].count, WINDOW_COUNT_MAX);
}

static void a_limit_or_a_dead_letter_topic_passes_a_stuck_record(void **unused)
{
    struct member *m = member_holding_failed(2, 20);
    share_set_group("share.delivery.count.limit", "10");
    member_add_ack(m, 0, 0, "r");
    assert_string_equal(member_fetch(m), "1-1x21");
    assert_int_equal(coordinator.states[0].start, 1);
    share_set_group("share.delivery.count.limit", NULL);
    share_set_group(DEAD_LETTER_TOPIC, "dlq.queue");
    member_add_ack(m, 1, 1, "r");
    assert_string_equal(member_fetch(m), "");
    assert_string_equal(coordinator.letters, "1-1x21!");
}

static void a_rejected_record_is_kept_until_its_dead_letter_is_written(void **unused)
{
    share_set_group(DEAD_LETTER_TOPIC, "dlq.queue");
    coordinator.letter_error = KE_UNKNOWN_TOPIC_OR_PARTITION;
    struct member *m = member_holding(4);
    assert_int_equal(member_ack(m, 0, 3, "xxax"), KE_NONE);
    member_disconnect(m);
    share_trim(4);
    world_run(f.world, 120000);
    assert_int_equal(coordinator.states[0].start, 0);
    assert_int_equal(coordinator.batches[0][0].state, SHARE_ARCHIVING);
    assert_int_equal(share_figures().partitions->archiving, 3);
    assert_int_equal(share_figures().partitions->dead_letter_error, KE_UNKNOWN_TOPIC_OR_PARTITION);
    coordinator.letter_error = KE_NONE;
    world_run(f.world, 120000);
    assert_string_equal(coordinator.letters, "0-1x1 3-3x1");
    assert_int_equal(coordinator.states[0].start, 4);
    assert_int_equal(share_figures().partitions_count, 0);
    assert_int_equal(share_figures().counters.dead_lettered, 3);
}

static void removing_the_dead_letter_topic_frees_stuck_records(void **unused)
{
    share_set_group(DEAD_LETTER_TOPIC, "dlq.queue");
    coordinator.letter_error = KE_UNKNOWN_TOPIC_OR_PARTITION;
    assert_int_equal(member_ack(member_holding(4), 0, 3, "x"), KE_NONE);
    share_set_group(DEAD_LETTER_TOPIC, NULL);
    world_run(f.world, 60000);
    assert_int_equal(coordinator.states[0].start, 4);
}

static void stuck_dead_letters_go_with_their_group(void **unused)
{
    share_set_group(DEAD_LETTER_TOPIC, "dlq.queue");
    coordinator.letter_error = KE_UNKNOWN_TOPIC_OR_PARTITION;
    struct member *m = member_holding(4);
    assert_int_equal(member_ack(m, 0, 3, "x"), KE_NONE);
    member_disconnect(m);
    coordinator.error = KE_INVALID_REQUEST; // it has no state any more
    world_run(f.world, 10000);
    assert_int_equal(share_figures().partitions_count, 0);
}

static void acknowledgements_share_a_write_and_are_answered_after_it(void **unused)
{
    struct member *members[3];
    for (unsigned i = 0; i < 3; i++) {
        share_append(0, 1);
        members[i] = member_connect(i, 1);
        assert_int_equal(member_fetch(members[i])[0], '0' + i);
    }
    coordinator.holds = true;
    for (unsigned i = 0; i < 3; i++) {
        member_add_ack(members[i], i, i, "a");
        member_send_acks(members[i]);
        assert_false(client_has_reply(members[i]->client));
    }
    share_release_calls();
    assert_int_equal(member_receive_acks(members[0]), KE_NONE);
    assert_false(client_has_reply(members[1]->client));
    share_release_calls();
    assert_int_equal(member_receive_acks(members[1]), KE_NONE);
    assert_int_equal(member_receive_acks(members[2]), KE_NONE);
    assert_int_equal(coordinator.writes, 2);
    assert_int_equal(coordinator.states[0].start, 3);
}

static void a_failed_write_rolls_its_acknowledgements_back(void **unused)
{
    struct member *m = member_holding(4);
    coordinator.error = KE_COORDINATOR_NOT_AVAILABLE;
    member_add_ack(m, 0, 3, "aarr");
    assert_string_equal(member_fetch(m), "ack:COORDINATOR_NOT_AVAILABLE");
    assert_int_equal(member_ack(m, 0, 1, "a"), KE_COORDINATOR_NOT_AVAILABLE);
    coordinator.error = KE_NONE;
    assert_int_equal(member_ack(m, 0, 3, "rrra"), KE_NONE);
    assert_string_equal(member_fetch(m), "0-2x2");
}

// KAFKA-18494, KAFKA-19954: gaps in the stored state, and a start offset inside a batch.
static void a_new_leader_delivers_the_gaps_of_the_stored_state(void **unused)
{
    static const struct share_batch stored[] = {{5, 7, SHARE_ACKNOWLEDGED, 1},
                                                {10, 11, SHARE_AVAILABLE, 2},
                                                {12, 12, SHARE_ARCHIVING, 5},
                                                {15, 16, SHARE_ARCHIVED, 1}};
    memcpy(coordinator.batches[0], stored, sizeof stored);
    coordinator.states[0] = (struct share_state){.start = 3, .batches_count = 4};
    share_set_group(DEAD_LETTER_TOPIC, "dlq.queue");
    share_append(0, 10);
    share_append(0, 10);
    assert_string_equal(member_fetch(member_connect(0, 1)), "3-4x1 8-9x1 10-11x3 13-14x1 17-19x1");
    assert_string_equal(coordinator.letters, "12-12x5!");
}

// KAFKA-17351: released records that compaction has removed must not hold the start offset.
static void offsets_that_compaction_removed_are_archived(void **unused)
{
    coordinator.batches[0][0] = (struct share_batch){2, 4, SHARE_AVAILABLE, 1};
    coordinator.states[0].batches_count = 1;
    share_append(0, 2);
    share_append_after_gap(1000000, 2);
    struct member *m = member_connect(0, 1);
    assert_string_equal(member_fetch(m), "0-1x1");
    member_add_ack(m, 0, 1, "a");
    assert_string_equal(member_fetch(m), "1000002-1000003x1");
    assert_int_equal(coordinator.states[0].start, 1000002);
}

static void a_trim_takes_the_start_offset_along(void **unused)
{
    share_set_group("share.partition.max.record.locks", "100");
    struct member *m = member_holding(100);
    struct member *other = member_connect(1, 1);
    share_append(0, 100);
    member_send_fetch(other, LOCK_MS / 2);
    share_trim(150);
    assert_string_equal(member_receive(other), "150-199x1");
    assert_int_equal(member_ack(m, 0, 99, "r"), KE_NONE);
    assert_string_equal(member_fetch(m), "");
    assert_int_equal(coordinator.states[0].start, 150);
}

static void aborted_records_are_archived_by_default(void **unused)
{
    struct member *m = member_connect(0, 1);
    share_append_transactional(7, 0, 3); // 0-2, aborted
    share_append_transactional(8, 0, 2); // 3-4
    share_end_transaction(8, true);      // 5
    assert_string_equal(member_fetch(m), "");
    share_end_transaction(7, false);                     // 6
    share_append_transactional(7, 3, 2);                 // 7-8
    share_end_transaction(7, true);                      // 9
    share_append_transactional(7, 5, 2);                 // 10-11, aborted
    share_end_transaction(7, false);                     // 12
    share_append_transactional(8, 2, 1);                 // open
    assert_string_equal(member_fetch(m), "3-4x1 7-8x1"); // and no marker
    member_add_ack(m, 3, 4, "a");
    assert_int_equal(member_ack(m, 7, 8, "a"), KE_NONE);
    assert_int_equal(coordinator.states[0].start, 13);
}

static void read_uncommitted_delivers_an_open_transaction(void **unused)
{
    share_set_group("share.isolation.level", "read_uncommitted");
    share_append_transactional(7, 0, 3);
    assert_string_equal(member_fetch(member_connect(0, 1)), "0-2x1");
}

static void a_waiting_fetch_follows_a_change_to_read_committed(void **unused)
{
    share_set_group("share.isolation.level", "read_uncommitted");
    struct member *m = member_connect(0, 1);
    member_send_fetch(m, LOCK_MS);
    share_set_group("share.isolation.level", "read_committed");
    share_append_transactional(7, 0, 3); // 0-2, aborted
    share_append_transactional(8, 0, 2); // 3-4
    share_end_transaction(7, false);     // 5
    assert_false(client_has_reply(m->client));
    share_end_transaction(8, true);
    assert_string_equal(member_receive(m), "3-4x1");
}

// KAFKA-19227, KAFKA-19808: the window ends inside a batch, and the acknowledgement comes with the fetch.
static void the_lock_limit_holds_until_the_oldest_record_is_finished(void **unused)
{
    share_set_group("share.partition.max.record.locks", "100");
    struct member *m = member_connect(0, 1);
    m->request.share_acquire_mode = 1;
    share_append(0, 250);
    assert_string_equal(member_fetch(m), "0-99x1");
    member_add_ack(m, 1, 99, "a");
    assert_string_equal(member_fetch(m), "");
    member_add_ack(m, 0, 0, "r");
    assert_string_equal(member_fetch(m), "0-0x2");
    member_add_ack(m, 0, 0, "a");
    m->request.share_acquire_mode = 0;
    member_send_fetch(m, LOCK_MS);
    assert_true(client_has_reply(m->client));
    assert_string_equal(member_receive(m), "100-249x1");
}

// KAFKA-18936, KAFKA-19823.
static void a_fetch_gets_one_batch_however_few_bytes_it_allows(void **unused)
{
    struct member *m = member_connect(0, SHARE_PARTITIONS);
    assert_string_equal(member_fetch(m), "");
    for (int i = 0; i < 2 * SHARE_PARTITIONS; i++)
        share_append(i / 2, 5);
    m->request.max_bytes = 2;
    assert_string_equal(member_fetch(m), "0-4x1");
    assert_string_equal(member_fetch(m), "1: 0-4x1");
    assert_string_equal(member_fetch(m), "2: 0-4x1");
    m->request.max_bytes = INT32_MAX;
    assert_string_equal(member_fetch(m), "5-9x1 1: 5-9x1 2: 5-9x1");
}

static void large_and_small_batches_are_read_ahead_and_delivered_whole(void **unused)
{
    struct member *m = member_connect(0, 1);
    for (int i = 0; i < 300; i++)
        append_at(1000, i % 100 < 10 ? 40000 : 700);
    vfs_faulty_set_cached(world_host_disk(f.host), false);
    m->request.max_records = 150;
    int64_t next = 0;
    while (next < 300) {
        assert_string_not_equal(member_fetch(m), "");
        const share_fetched *p = m->response->responses->partitions;
        assert_int_equal(p->acquired_records->first_offset, next);
        next = p->acquired_records->last_offset + 1;
    }
    member_add_ack(m, 5, 5, "r");
    member_add_ack(m, 250, 251, "r");
    vfs_faulty_set_cached(world_host_disk(f.host), true);
    assert_string_equal(member_fetch(m), "5-5x2 250-251x2");
}

// A leader that took over before anything was stored would start at the end again, and skip records.
static void the_latest_offset_is_stored_before_the_first_delivery(void **unused)
{
    struct member *m = member_connect(0, 1);
    coordinator.states[0].start = SHARE_UNSET;
    coordinator.holds = true;
    share_append(0, 5);
    member_send_fetch(m, LOCK_MS);
    share_release_calls();
    share_append(0, 5);
    coordinator.error = KE_COORDINATOR_NOT_AVAILABLE;
    coordinator.holds = false;
    share_release_calls();
    world_run(f.world, 1000);
    assert_false(client_has_reply(m->client));
    coordinator.error = KE_NONE;
    assert_string_equal(member_receive(m), "5-9x1");
    assert_int_equal(coordinator.states[0].start, 5);
}

static void a_reset_is_noticed_when_a_member_joins(void **unused)
{
    static const struct {
        const char *reset, *fetched;
    } cases[] = {{"earliest", "1-3x1"}, {"by_duration:PT90M", "2-3x1"}, {"by_duration:PT1S", ""}};
    for (int hours = 3; hours >= 0; hours--)
        append_at(world_host_wall(f.host) - hours * 3600000LL - 60000, 1);
    share_trim(1);
    struct member *m = member_connect(0, 1);
    assert_string_equal(member_fetch(m), "1-3x1");
    for (unsigned i = 0; i < 3; i++) {
        share_set_group("share.auto.offset.reset", cases[i].reset);
        coordinator.states[0] = (struct share_state){.state_epoch = (int32_t)i + 1, .start = SHARE_UNSET};
        assert_string_equal(member_fetch(member_connect(i + 1, 1)), cases[i].fetched);
    }
    assert_int_equal(coordinator.states[0].start, 4);
}

static void a_reset_fences_the_acknowledgements_of_an_old_member(void **unused)
{
    struct member *m = member_holding(10);
    coordinator.states[0] = (struct share_state){.state_epoch = 1, .start = 7};
    member_add_ack(m, 0, 9, "a");
    assert_string_equal(member_fetch(m), "ack:NOT_LEADER_OR_FOLLOWER 7-9x1");
}

static void a_log_that_was_stopped_cleanly_is_loaded_first(void **unused)
{
    share_append(0, 3);
    share_restart(NULL);
    assert_true(partition_needs_load(share_replica(0)));
    assert_string_equal(member_fetch(member_connect(0, 1)), "0-2x1");
}

static void set_base_offset(uint64_t position, log_offset offset)
{
    const char *path = "/data/queue-0/00000000000000000000.log";
    uint8_t base[8];
    bytes_store_be64(base, (uint64_t)offset);
    assert_int_equal(
        vfs_faulty_overwrite(world_host_disk(f.host), path, position, slice_of(base, sizeof base)), 0);
    vfs_faulty_evict_block(world_host_disk(f.host), path, position);
}

static void a_damaged_base_offset_is_not_taken_for_a_gap(void **unused)
{
    for (int i = 0; i < 4; i++)
        share_append(0, 2);
    set_base_offset(fixture_batch(&f, 2, -1, -1).len, 4);
    assert_string_equal(member_fetch(member_connect(0, 1)), "KAFKA_STORAGE_ERROR");
    assert_int_equal(coordinator.writes, 0);
}

// The batch fills a read, so no neighbour contradicts it.
static void a_raised_base_offset_of_a_large_batch_archives_nothing(void **unused)
{
    append_at(1000, 100000);
    share_append(0, 100);
    set_base_offset(0, 64);
    assert_string_equal(member_fetch(member_connect(0, 1)), "KAFKA_STORAGE_ERROR");
    assert_int_equal(coordinator.writes, 0);
}

// The search for the start offset passes over the batch, and finds the next one.
static void a_lowered_base_offset_archives_nothing(void **unused)
{
    for (int i = 0; i < 4; i++)
        share_append(0, 2);
    coordinator.states[0].start = 5;
    set_base_offset(2 * fixture_batch(&f, 2, -1, -1).len, 0);
    assert_string_equal(member_fetch(member_connect(0, 1)), "KAFKA_STORAGE_ERROR");
    assert_int_equal(coordinator.writes, 0);
}

static struct remote_head remote_head;

static void add_tiering(struct record_list *l)
{
    config_record_add(l, CONFIG_RESOURCE_TOPIC, SLICE_LIT("queue"), SLICE_LIT("remote.storage.enable"),
                      SLICE_LIT("true"));
    config_record_add(l, CONFIG_RESOURCE_TOPIC, SLICE_LIT("queue"), SLICE_LIT("retention.ms"),
                      SLICE_LIT("-1"));
    tier_head_set(l, SHARE_TOPIC_ID, 0, &remote_head);
}

// Offsets that are being downloaded look like the end of the log, and must not be skipped.
static void records_in_the_object_store_are_found_by_time_and_delivered(void **unused)
{
    static struct remote_log_builder remote;
    share_open_store();
    remote = (struct remote_log_builder){.store = f.store,
                                         .place = {.cluster = "c", .topic = SHARE_TOPIC_ID, .branch = 1}};
    for (int hours = 8; hours > 0; hours--) {
        remote_log_add(&remote, batch_at(world_host_wall(f.host) - hours * 3600000LL, 100));
        (hours % 3 == 1 ? remote_log_end_segment : remote_log_end_chunk)(&remote);
    }
    remote_head = remote_log_finish(&remote);
    share_restart(add_tiering);
    world_run(f.world, 2000);
    share_append(0, 1);
    share_set_group("share.auto.offset.reset", "by_duration:PT390M");
    coordinator.states[0].start = SHARE_UNSET;
    struct member *m = member_connect(0, 1);
    for (log_offset next = 2; next < 9;) {
        assert_string_not_equal(member_fetch(m), "");
        const share_fetched *p = m->response->responses->partitions;
        assert_int_equal(p->acquired_records_count, 1);
        assert_int_equal(p->acquired_records->first_offset, next);
        next = p->acquired_records->last_offset + 1;
    }
    member_add_ack(m, 2, 8, "araaaar");
    assert_string_equal(member_fetch(m), "3-3x2 8-8x2");
}

static void an_empty_log_stays_idle_while_members_wait(void **unused)
{
    share_restart(NULL);
    assert_false(plog_is_loaded(share_replica(0)->log));
    assert_string_equal(member_fetch(member_connect(0, 1)), "");
    assert_false(plog_is_loaded(share_replica(0)->log));
}

#define SHARE_TEST(name) cmocka_unit_test_setup_teardown(name, share_start, share_stop)

TEST_GROUP("share_delivery")
{
    const struct CMUnitTest tests[] = {
        SHARE_TEST(the_two_acquire_modes),
        SHARE_TEST(only_released_records_come_again),
        SHARE_TEST(a_bad_acknowledgement_changes_nothing),
        SHARE_TEST(a_lock_expires_unless_it_is_renewed),
        SHARE_TEST(failing_records_come_in_smaller_parts_and_end_as_dead_letters),
        SHARE_TEST(without_a_limit_a_record_comes_again_after_a_growing_delay),
        SHARE_TEST(expired_locks_and_closed_sessions_discard_nothing),
        SHARE_TEST(a_delayed_record_lets_its_neighbours_and_new_records_pass),
        SHARE_TEST(a_fetch_that_wants_more_bytes_wakes_when_a_delay_ends),
        SHARE_TEST(the_delivery_count_stops_before_it_overflows),
        SHARE_TEST(a_limit_or_a_dead_letter_topic_passes_a_stuck_record),
        SHARE_TEST(a_rejected_record_is_kept_until_its_dead_letter_is_written),
        SHARE_TEST(removing_the_dead_letter_topic_frees_stuck_records),
        SHARE_TEST(stuck_dead_letters_go_with_their_group),
        SHARE_TEST(acknowledgements_share_a_write_and_are_answered_after_it),
        SHARE_TEST(a_failed_write_rolls_its_acknowledgements_back),
        SHARE_TEST(a_new_leader_delivers_the_gaps_of_the_stored_state),
        SHARE_TEST(offsets_that_compaction_removed_are_archived),
        SHARE_TEST(a_trim_takes_the_start_offset_along),
        SHARE_TEST(aborted_records_are_archived_by_default),
        SHARE_TEST(read_uncommitted_delivers_an_open_transaction),
        SHARE_TEST(a_waiting_fetch_follows_a_change_to_read_committed),
        SHARE_TEST(the_lock_limit_holds_until_the_oldest_record_is_finished),
        SHARE_TEST(a_fetch_gets_one_batch_however_few_bytes_it_allows),
        SHARE_TEST(large_and_small_batches_are_read_ahead_and_delivered_whole),
        SHARE_TEST(the_latest_offset_is_stored_before_the_first_delivery),
        SHARE_TEST(a_reset_is_noticed_when_a_member_joins),
        SHARE_TEST(a_reset_fences_the_acknowledgements_of_an_old_member),
        SHARE_TEST(a_log_that_was_stopped_cleanly_is_loaded_first),
        SHARE_TEST(an_empty_log_stays_idle_while_members_wait),
        SHARE_TEST(a_damaged_base_offset_is_not_taken_for_a_gap),
        SHARE_TEST(a_raised_base_offset_of_a_large_batch_archives_nothing),
        SHARE_TEST(a_lowered_base_offset_archives_nothing),
        SHARE_TEST(records_in_the_object_store_are_found_by_time_and_delivered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
