// SPDX-License-Identifier: Apache-2.0
// How a broker repairs a damaged replica, or copies it anew.
#include "core/base/mem.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/record/given_up_range.h"
#include "tests/unit/core/server/damaged_broker.h"

// Gives the same answer to every fetch of the attempt, which must end after a few.
static enum repair_command_kind keep_answering(struct repair_response r)
{
    struct repair_command c = answer(r);
    for (int left = 10; c.kind == REPAIR_FETCH; left--) {
        assert_true(left > 0);
        c = answer(r);
    }
    return c.kind;
}

static void a_leader_hands_over_once_and_patches_every_range(void **state)
{
    damage(1);
    damage(4);
    struct repair_command c = begin_attempt();
    assert_true(c.kind == REPAIR_FETCH && c.source == OTHER && c.offset == 1 && c.max_bytes == 1);
    assert_int_equal(answer(batches(1, 2)).offset, 4);
    assert_int_equal(answer(batches(4, 5)).kind, REPAIR_DONE);
    assert_int_equal(proposals, 1);
    assert_int_equal(partition()->state.pending_isr[0], OTHER);
    assert_true(slice_equal(fetch(CONSUMER, 0)->records.bytes, good));
    assert_int_equal(stats().repairs, 2);
    assert_int_equal(stats().bytes_copied, 2 * batch_bytes);
    assert_int_equal(stats().damaged_replicas, 0);
}

static void a_leader_does_not_hand_over_to_a_damaged_replica_but_patches_from_it(void **state)
{
    damage(1);
    (void)begin_attempt();
    struct repair_response r = batches(1, 2);
    r.state.damaged = true;
    assert_int_equal(answer(r).kind, REPAIR_DONE);
    assert_int_equal(proposals, 0);
}

static void a_source_is_asked_for_the_epoch_behind_the_range_and_then_for_the_ranges_own(void **state)
{
    fixture_change(&f, compact); // there, a divergence alone calls for a whole copy
    fixture_change(&f, lead_again);
    produce();
    fixture_change(&f, follow);
    damage(BATCHES - 1);
    struct repair_response diverged = {.diverged = true, .high_watermark = BATCHES};
    struct repair_command c = begin_attempt();
    for (leader_epoch epoch = 1; epoch >= 0; epoch--, c = answer(diverged))
        assert_true(c.offset == BATCHES - 1 && c.last_epoch == epoch);
    assert_true(c.kind == REPAIR_FETCH && c.offset == 0); // the survey
    (void)begin_attempt();
    assert_int_equal(answer(batches(BATCHES - 1, BATCHES)).kind, REPAIR_DONE);
    damage(BATCHES - 1);
    (void)begin_attempt();
    (void)answer(diverged);
    assert_int_equal(answer(batches(BATCHES - 1, BATCHES)).kind, REPAIR_DONE);
}

static void a_source_that_lacks_only_the_epoch_behind_the_range_causes_no_whole_copy(void **state)
{
    fixture_change(&f, compact);
    fixture_change(&f, lead_again);
    produce();
    fixture_change(&f, follow);
    damage(BATCHES - 1);
    (void)begin_attempt();
    (void)answer((struct repair_response){.diverged = true});
    struct repair_response catching_up = {.high_watermark = 1};
    assert_int_equal(answer(catching_up).offset, BATCHES - 1); // the survey would begin at 0
    assert_int_equal(answer(catching_up).kind, REPAIR_WAIT);
}

// The range is offsets 5 and 6, of epochs 0 and 1. The source's offset 6 is of a history that has diverged.
static void a_source_that_lacks_the_last_epoch_gives_only_the_earlier_batches_in_both_passes(void **state)
{
    fixture_change(&f, follow);
    (void)copy_batch(BATCHES, 1);
    flip(BATCHES, IN_RECORDS, 0);
    damage(BATCHES - 1);
    uint8_t *two = arena_dup(&f.arena, good.data, 2 * batch_bytes);
    memcpy(two, batches(BATCHES - 1, BATCHES).records.data, batch_bytes);
    batch_set_base_offset(two + batch_bytes, BATCHES);
    struct repair_response r = {.high_watermark = BATCHES + 1, .records = slice_of(two, 2 * batch_bytes)};
    assert_int_equal(begin_attempt().last_epoch, 1);
    assert_int_equal(answer((struct repair_response){.error = KE_OFFSET_OUT_OF_RANGE}).last_epoch, 0);
    assert_int_equal(answer(r).offset, BATCHES);
    r.records = slice_of(two + batch_bytes, batch_bytes);
    struct repair_command c = answer(r);
    assert_true(c.unverified && c.offset == BATCHES - 1 && c.last_epoch == 0);
    r.records = slice_of(two, 2 * batch_bytes);
    assert_int_equal(keep_answering(r), REPAIR_WAIT);
    struct plog_damage rest;
    assert_true(WITH_LOCK(partition(), partition_next_damage_locked(partition(), 0, &rest)));
    assert_true(rest.from == BATCHES && rest.to == BATCHES + 1);
}

// Behind the gap all sources are asked again, but not one whose batches have been refused.
static void a_source_that_could_revive_records_behind_a_given_up_range_is_asked_once(void **state)
{
    fixture_change(&f, compact);
    flip(2, IN_RECORDS, 0);
    damage(1);
    struct given_up_range range = {.from = 1, .to = 2};
    partition()->damage.given_up = &range;
    partition()->damage.given_up_count = 1;
    struct repair_response r = batches(3, 4);
    r.state.purged_below = 4;
    assert_int_equal(begin_attempt().offset, 2);
    assert_int_equal(keep_answering(r), REPAIR_WAIT);
    partition()->damage.given_up = NULL;
    partition()->damage.given_up_count = 0;
}

// A repeated attempt reads the range again. The patch must not take the new part for a compaction gap.
static void a_range_that_grows_before_its_patch_begins_is_fetched_from_its_new_start(void **state)
{
    fixture_change(&f, compact);
    damage(2);
    flip(1, IN_RECORDS, 0);
    history.failures = 1;
    struct repair_command c = begin_attempt();
    while (c.kind == REPAIR_FETCH)
        c = answer(batches(c.offset, c.offset + 1));
    assert_int_equal(c.kind, REPAIR_DONE);
    assert_true(slice_equal(fetch(CONSUMER, 0)->records.bytes, good));
}

static void a_log_with_gaps_is_patched_although_its_topic_is_no_longer_compacted(void **state)
{
    fixture_change(&f, follow);
    struct repair_response original = copy_batch(BATCHES + 1, 1);
    damage(BATCHES);
    assert_int_equal(begin_attempt().offset, BATCHES);
    assert_int_equal(answer(original).kind, REPAIR_DONE);
}

static void a_log_that_has_purged_takes_the_bytes_that_it_had(void **state)
{
    fixture_change(&f, compact);
    fixture_change(&f, follow);
    struct repair_response original = copy_batch(BATCHES + 1, 1);
    original.state.purged_below = BATCHES + 2;
    damage(BATCHES);
    (void)begin_attempt();
    assert_int_equal(answer(original).kind, REPAIR_DONE);
}

static void a_source_that_is_damaged_in_the_range_is_asked_for_its_remains(void **state)
{
    damage(1);
    assert_false(begin_attempt().unverified);
    struct repair_command c = answer((struct repair_response){
        .error = KE_KAFKA_STORAGE_ERROR, .high_watermark = -1, .state.damaged = true});
    assert_true(c.kind == REPAIR_FETCH && c.unverified && c.offset == 1);
    assert_int_equal(answer(batches(0, 3)).kind, REPAIR_DONE);
    assert_true(slice_equal(fetch(CONSUMER, 0)->records.bytes, good));
}

static void a_source_that_is_restarting_is_an_error_only_after_half_a_minute(void **state)
{
    damage(1);
    (void)begin_attempt();
    (void)repair_attempt_step(attempt, NULL);
    world_run(f.world, 10000);
    (void)begin_attempt();
    (void)keep_answering((struct repair_response){.error = KE_NOT_LEADER_OR_FOLLOWER, .high_watermark = -1});
    world_run(f.world, 10000);
    (void)begin_attempt();
    (void)keep_answering((struct repair_response){.high_watermark = 1});
    assert_true(waits == 1 && errors == 0);
    world_run(f.world, 10000);
    (void)begin_attempt();
    (void)repair_attempt_step(attempt, NULL);
    assert_true(waits == 1 && errors == 1 && expects_copy);
}

static void a_source_without_a_good_copy_is_an_error_at_once(void **state)
{
    const struct repair_response lacking[] = {
        {.error = KE_KAFKA_STORAGE_ERROR, .high_watermark = -1, .state.damaged = true},
        {.error = KE_CORRUPT_MESSAGE, .high_watermark = -1},
        {.error = KE_TOPIC_AUTHORIZATION_FAILED, .high_watermark = -1},
        {.error = KE_OFFSET_OUT_OF_RANGE, .high_watermark = -1, .state.first_stored = 2},
        {.diverged = true, .high_watermark = BATCHES},
        {.high_watermark = BATCHES}};
    fixture_change(&f, follow);
    damage(1);
    for (unsigned i = 0; i < sizeof lacking / sizeof *lacking; i++) {
        history = (struct repair_history){0};
        (void)begin_attempt();
        assert_int_equal(keep_answering(lacking[i]), REPAIR_WAIT);
        assert_true(waits == 0 && errors == i + 1 && !expects_copy);
    }
}

static void an_attempt_that_patches_something_is_repeated_soon(void **state)
{
    damage(1);
    damage(4);
    history.failures = 9;
    (void)begin_attempt();
    (void)answer(batches(1, 2));
    assert_int_equal(keep_answering(batches(0, 0)), REPAIR_WAIT);
    assert_int_equal(history.failures, 1);
}

static void readers_get_corrupt_message_once_an_attempt_has_failed(void **state)
{
    damage(1);
    (void)begin_attempt();
    assert_int_equal(repair_attempt_step(attempt, NULL).kind, REPAIR_WAIT);
    assert_int_equal(proposals, 0);
    assert_int_equal(stats().unrepairable, 1);
    assert_int_equal(fetch(CONSUMER, 1)->error_code, KE_CORRUPT_MESSAGE);
    produce();
    (void)begin_attempt();
    assert_int_equal(answer(batches(1, 2)).kind, REPAIR_DONE);
    assert_int_equal(stats().unrepairable, 0);
}

static void a_retry_waits_for_the_repair_of_the_batch_that_it_may_repeat(void **state)
{
    struct slice first = fixture_batch(&f, 1, 7, 0);
    assert_int_equal(client_produce(client, TOPIC, 0, 1, first, NULL), KE_NONE);
    produce();
    damage(BATCHES);
    f.more_topics = add_topic;
    fixture_restart(&f, false);
    client = fixture_connect(&f, 0);
    assert_int_equal(client_produce(client, TOPIC, 0, 1, fixture_batch(&f, 1, 7, 0), NULL),
                     KE_KAFKA_STORAGE_ERROR);
    produce();
}

static void an_attempt_ends_when_its_topic_is_deleted(void **state)
{
    damage(1);
    struct partition *p = partition_ref(partition());
    (void)begin_attempt();
    fixture_change(&f, remove_topic);
    assert_int_equal(answer(batches(1, 2)).kind, REPAIR_DONE);
    assert_int_equal(stats().repairs, 0);
    assert_int_equal(stats().damaged_replicas, 0);
    partition_unref(p);
}

static void a_leader_hands_over_damage_that_stays_uncommitted(void **state)
{
    produce();
    damage(BATCHES);
    assert_int_equal(begin_attempt().kind, REPAIR_WAIT);
    assert_int_equal(begin_attempt().kind, REPAIR_WAIT);
    assert_int_equal(begin_attempt().kind, REPAIR_FETCH);
    assert_int_equal(answer(batches(0, 0)).kind, REPAIR_WAIT);
    assert_int_equal(proposals, 1);
}

// Nothing shows that a source which lacks the range's last epoch has the same uncommitted records.
static void a_leader_mends_uncommitted_records_only_from_a_source_with_their_last_epoch(void **state)
{
    produce();
    struct repair_response remains = {.high_watermark = BATCHES,
                                      .records = fetch_tagged(CONSUMER, BATCHES, true)->records.bytes};
    fixture_change(&f, lead_again);
    produce();
    flip(BATCHES + 1, IN_RECORDS, 0);
    damage(BATCHES);
    history.failures = 3;
    assert_int_equal(begin_attempt().last_epoch, 1);
    struct repair_command c = answer((struct repair_response){.diverged = true, .state.damaged = true});
    assert_true(c.kind == REPAIR_FETCH && c.last_epoch == 0);
    c = answer(remains);
    assert_true(c.kind == REPAIR_FETCH && c.unverified && c.last_epoch == 0);
    assert_int_equal(answer(remains).kind, REPAIR_WAIT);
    assert_int_equal(stats().repairs, 0);
}

static int16_t delete_records(log_offset before)
{
    struct kp_delete_records_request_delete_records_partition p = {.offset = before};
    struct kp_delete_records_request_delete_records_topic t = {
        .name = SLICE_LIT(TOPIC), .partitions = &p, .partitions_count = 1};
    struct kp_delete_records_request in = {.topics = &t, .topics_count = 1, .timeout_ms = 10};
    struct kp_delete_records_response *out = client_call(client, KP_API_DELETE_RECORDS, 2, &in);
    return out->topics[0].partitions[0].error_code;
}

static void offsets_below_the_log_start_do_not_count_as_damaged(void **state)
{
    damage(1);
    damage(2);
    damage(4);
    assert_int_equal(WITH_LOCK(partition(), partition_damaged_offsets_locked(partition())), 3);
    (void)delete_records(2);
    assert_int_equal(WITH_LOCK(partition(), partition_damaged_offsets_locked(partition())), 2);
}

static void a_lost_range_above_the_high_watermark_can_be_given_up(void **state)
{
    produce();
    produce();
    damage(BATCHES);
    assert_int_equal(delete_records(BATCHES + 1), KE_OFFSET_OUT_OF_RANGE);
    for (int left = 10; stats().unrepairable == 0; left--) {
        assert_true(left > 0);
        if (begin_attempt().kind == REPAIR_FETCH)
            (void)repair_attempt_step(attempt, NULL);
    }
    assert_int_equal(delete_records(BATCHES + 2), KE_OFFSET_OUT_OF_RANGE);
    (void)delete_records(BATCHES + 1); // times out, because the follower does not fetch
    assert_int_equal(partition()->state.log_start, BATCHES + 1);
    assert_false(plog_is_damaged(partition()->log));
}

// Its predecessor may have committed the range, and this log may have the only good copy of later records.
static void a_follower_does_not_cut_an_older_epoch_on_the_word_of_a_new_leader(void **state)
{
    produce();
    fixture_change(&f, follow);
    damage(BATCHES);
    history.failures = 2;
    assert_int_equal(begin_attempt().kind, REPAIR_FETCH);
    assert_int_equal(answer(batches(0, 0)).kind, REPAIR_WAIT);
}

static void a_follower_cuts_damage_that_its_leader_has_not_committed(void **state)
{
    fixture_change(&f, follow);
    uint8_t *batch = arena_dup(&f.arena, good.data, batch_bytes);
    batch_set_base_offset(batch, BATCHES);
    batch_set_leader_epoch(batch, 1);
    struct follower_position at = {.epoch = 1, .log_end = BATCHES};
    struct follower_action append = {
        .step = FOLLOWER_APPEND, .records = slice_of(batch, batch_bytes), .high_watermark = BATCHES};
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_follow(partition(), &at, &append, 0, &wl, NULL), FOLLOW_READY);
    wake_list_send(&wl);
    damage(BATCHES);
    history.failures = 2;
    (void)begin_attempt();
    struct repair_command c = answer(batches(0, 0));
    assert_true(c.kind == REPAIR_CUT && c.cut.step == FOLLOWER_TRUNCATE && c.cut.offset == BATCHES);
}

// The leader has compacted the damaged batch away, and may have removed a tombstone with it.
static void begin_survey(void)
{
    fixture_change(&f, compact);
    fixture_change(&f, follow);
    damage(1);
    (void)begin_attempt();
    struct repair_response r = batches(2, 3);
    r.state.purged_below = 2;
    assert_int_equal(answer(r).kind, REPAIR_FETCH);
    assert_int_equal(answer(batches(0, 1)).offset, 0);
    assert_int_equal(answer(batches(0, 3)).offset, 3);
}

static void a_compacted_log_starts_over_after_reading_the_leaders_whole_log(void **state)
{
    begin_survey();
    struct repair_command c = answer(batches(3, BATCHES));
    assert_true(c.kind == REPAIR_CUT && c.cut.full_resync != NULL && c.cut.offset == 0);
}

static void a_compacted_log_is_kept_if_the_leaders_is_damaged_too(void **state)
{
    begin_survey();
    struct repair_response r = batches(3, BATCHES);
    uint8_t *bytes = arena_dup(&f.arena, r.records.data, r.records.len);
    bytes[IN_RECORDS] ^= 1;
    r.records.data = bytes;
    assert_int_equal(answer(r).kind, REPAIR_WAIT);
    assert_int_equal(fetch(CONSUMER, 2)->records.bytes.len, 4 * batch_bytes);
}

// The follower has one committed batch of epoch 1, and its leader knows only epoch 0, up to `leader_end`.
static bool truncation_is_reported(leader_epoch whole_since, log_offset leader_end)
{
    (void)copy_batch(BATCHES, 1);
    partition()->whole_since = whole_since;
    struct follower_position at = {.epoch = 1, .log_end = BATCHES + 1, .last_epoch = 1};
    struct follower_action cut = {.step = FOLLOWER_TRUNCATE, .epoch = 0, .offset = leader_end};
    struct wake_list wl = {.count = 0};
    unsigned before = lost_truncations;
    (void)partition_follow_blocking(partition(), &at, &cut, 0, &wl, NULL);
    wake_list_send(&wl);
    assert_int_equal(at.log_end, BATCHES);
    return lost_truncations > before;
}

static void an_epoch_that_compaction_has_emptied_is_no_loss(void **state)
{
    fixture_change(&f, follow);
    assert_true(truncation_is_reported(0, BATCHES + 5));
    fixture_change(&f, compact);
    assert_false(truncation_is_reported(0, BATCHES + 5));
    assert_true(truncation_is_reported(1, BATCHES + 5));
    assert_true(truncation_is_reported(0, BATCHES));
}

static void leave_unsent(struct broker *b, struct partition *p) {}

// The follower reports a loss ahead of a cut of its uncommitted last batch. `epoch` is the leader's diverging
// one.
static log_offset former_end_after_a_cut(leader_epoch epoch)
{
    struct partition *p = partition();
    (void)copy_batch(BATCHES, 1);
    mutex_lock(&p->lock);
    p->state.high_watermark = BATCHES;
    partition_report_loss_locked(p, log_loss_shortened(BATCHES + 1));
    mutex_unlock(&p->lock);
    struct follower_position at = {.epoch = 1, .log_end = BATCHES + 1, .last_epoch = 1};
    struct follower_action cut = {.step = FOLLOWER_TRUNCATE, .epoch = epoch, .offset = BATCHES};
    struct wake_list wl = {.count = 0};
    (void)partition_follow_blocking(p, &at, &cut, 0, &wl, NULL);
    wake_list_send(&wl);
    assert_int_equal(at.log_end, BATCHES);
    return p->loss.last.former_end;
}

static void only_records_that_the_leader_refutes_leave_a_reported_loss(void **state)
{
    f.ops.report_log = leave_unsent;
    fixture_change(&f, follow);
    assert_int_equal(former_end_after_a_cut(0), BATCHES);
    assert_int_equal(former_end_after_a_cut(-1), BATCHES + 1); // as a repair cuts a damaged tail
}

static void a_follower_appends_a_response_across_a_roll(void **state)
{
    fixture_change(&f, follow);
    uint8_t *two = arena_dup(&f.arena, good.data, 2 * batch_bytes), *second = two + batch_bytes;
    batch_set_base_offset(two, BATCHES);
    batch_set_base_offset(second, BATCHES + 1);
    batch_set_max_timestamp(second, batch_max_timestamp(second) + 30 * 24 * 3600000LL);
    batch_seal(second);
    struct follower_position at = {.epoch = 1, .log_end = BATCHES};
    struct follower_action append = {.step = FOLLOWER_APPEND, .records = slice_of(two, 2 * batch_bytes)};
    struct wake_list wl = {.count = 0};
    (void)partition_follow_blocking(partition(), &at, &append, 0, &wl, NULL);
    wake_list_send(&wl);
    assert_int_equal(plog_active_base(partition()->log), BATCHES + 1);
    assert_int_equal(at.log_end, BATCHES + 2);
}

static void a_new_replica_syncs_a_first_response_that_restarts_its_log(void **state)
{
    fixture_change(&f, follow);
    partition()->copying = true;
    struct follower_position at = {.epoch = 1, .log_end = BATCHES};
    struct follower_action restart = {.step = FOLLOWER_RESTART, .records = good, .high_watermark = BATCHES};
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_follow_blocking(partition(), &at, &restart, 0, &wl, NULL), FOLLOW_UNFLUSHED);
    wake_list_send(&wl);
}

// Its own log is intact, and may be the leader's only source.
static void a_follower_that_cannot_go_on_starts_over_only_once_the_leaders_log_is_intact(void **state)
{
    fixture_change(&f, follow);
    struct follower_action request = follower_full_resync(0, "purged");
    partition_request_full_resync(partition(), 1, &request);
    assert_int_equal(begin_attempt().offset, 0);
    assert_int_equal(answer(batches(0, 1)).kind, REPAIR_FETCH);
    assert_int_equal(answer((struct repair_response){.error = KE_KAFKA_STORAGE_ERROR}).kind, REPAIR_WAIT);

    (void)begin_attempt();
    struct repair_response longer = batches(0, BATCHES);
    longer.high_watermark = 100;
    assert_int_equal(answer(longer).kind, REPAIR_FETCH);
    struct repair_command c = answer(longer);
    assert_true(c.kind == REPAIR_CUT && c.cut.step == FOLLOWER_RESTART &&
                c.cut.full_resync == request.full_resync);

    (void)begin_attempt();
    assert_int_equal(answer((struct repair_response){.error = KE_TOPIC_AUTHORIZATION_FAILED}).kind,
                     REPAIR_CUT);
}

static void a_failed_survey_resumes_where_it_stopped_under_the_same_leader(void **state)
{
    struct follower_action request = follower_full_resync(0, "purged");
    for (leader_epoch epoch = 1; epoch <= 2; epoch++) {
        fixture_change(&f, follow);
        partition_request_full_resync(partition(), epoch, &request);
        for (log_offset next = 0; next < 4; next += 2) {
            (void)begin_attempt();
            assert_int_equal(answer(batches(0, 1)).offset, next);
            assert_int_equal(answer(batches(next, next + 2)).offset, next + 2);
            assert_int_equal(answer((struct repair_response){.error = KE_REQUEST_TIMED_OUT}).kind,
                             REPAIR_WAIT);
        }
    }
}

static void a_new_replica_skips_the_survey_only_while_the_leader_has_another_copy(void **state)
{
    struct follower_action request = follower_full_resync(0, "purged");
    fixture_change(&f, follow);
    partition()->copying = true;
    partition_request_full_resync(partition(), 1, &request);
    for (int32_t in_sync = 1; in_sync <= 2; in_sync++) {
        partition()->state.isr_count = in_sync;
        (void)begin_attempt();
        assert_int_equal(answer(batches(0, 1)).kind, in_sync == 1 ? REPAIR_FETCH : REPAIR_CUT);
    }
}

static void a_repair_fetch_is_told_whether_the_log_has_more(void **state)
{
    for (log_offset offset = BATCHES - 1; offset <= BATCHES; offset++) {
        const fetched *r = fetch_tagged(CONSUMER, offset, true);
        assert_int_equal(repair_source_state_read(&r->unknown_tags).rest,
                         offset < BATCHES ? REPAIR_REST_POSSIBLE : REPAIR_REST_NONE);
    }
}

static void the_replica_id_and_the_tags_decide_what_a_reader_is_told(void **state)
{
    static const struct {
        broker_id replica;
        bool repair, mirror;             // tags of the request
        size_t batches;                  // in the response
        size_t state_bytes, purge_bytes; // of its tags
    } readers[] = {
        {CONSUMER, false, false, 1, 0, 0},                                  // consumer
        {CONSUMER, false, true, 1, 0, 20},                                  // mirror
        {CONSUMER, true, false, 2, 18, 0},                                  // repair
        {CONSUMER, true, true, 2, 18, 20}, {OTHER, false, false, 2, 0, 12}, // follower
        {OTHER, false, true, 2, 0, 20},    {OTHER, true, false, 2, 0, 12},  {OTHER, true, true, 2, 0, 20},
    };
    produce(); // above the high watermark
    fixture_change(&f, compact);
    for (size_t i = 0; i < sizeof readers / sizeof *readers; i++) {
        struct kp_unknown_tags tags = {0};
        if (readers[i].mirror)
            kp_tag_add_flag(&tags, KP_TAG_MIRROR, &f.arena);
        if (readers[i].repair)
            kp_tag_add(&tags, KP_TAG_REPAIR, SLICE_LIT("\1"), &f.arena);
        const fetched *r = fetch_with(readers[i].replica, BATCHES - 1, tags);
        assert_int_equal(r->records.bytes.len, readers[i].batches * batch_bytes);
        assert_int_equal(kp_tag_get(&r->unknown_tags, KP_TAG_REPAIR_SOURCE).len, readers[i].state_bytes);
        assert_int_equal(kp_tag_get(&r->unknown_tags, KP_TAG_PURGED).len, readers[i].purge_bytes);
    }
}

static void an_append_or_a_new_epoch_withdraws_the_request_to_start_over(void **state)
{
    fixture_change(&f, follow);
    struct follower_action request = follower_full_resync(0, "purged");
    partition_request_full_resync(partition(), 1, &request);
    (void)copy_batch(BATCHES, 1);
    assert_int_equal(begin_attempt().kind, REPAIR_DONE);
    partition_request_full_resync(partition(), 1, &request);
    fixture_change(&f, follow);
    assert_int_equal(begin_attempt().kind, REPAIR_DONE);
}

TEST_GROUP("broker_repair")
{
    const struct CMUnitTest tests[] = {
        DAMAGE_TEST(a_leader_hands_over_once_and_patches_every_range),
        DAMAGE_TEST(a_leader_does_not_hand_over_to_a_damaged_replica_but_patches_from_it),
        DAMAGE_TEST(a_source_is_asked_for_the_epoch_behind_the_range_and_then_for_the_ranges_own),
        DAMAGE_TEST(a_source_that_lacks_only_the_epoch_behind_the_range_causes_no_whole_copy),
        DAMAGE_TEST(a_source_that_lacks_the_last_epoch_gives_only_the_earlier_batches_in_both_passes),
        DAMAGE_TEST(a_source_that_could_revive_records_behind_a_given_up_range_is_asked_once),
        DAMAGE_TEST(a_range_that_grows_before_its_patch_begins_is_fetched_from_its_new_start),
        DAMAGE_TEST(a_log_with_gaps_is_patched_although_its_topic_is_no_longer_compacted),
        DAMAGE_TEST(a_log_that_has_purged_takes_the_bytes_that_it_had),
        DAMAGE_TEST(a_source_that_is_damaged_in_the_range_is_asked_for_its_remains),
        DAMAGE_TEST(a_source_that_is_restarting_is_an_error_only_after_half_a_minute),
        DAMAGE_TEST(a_source_without_a_good_copy_is_an_error_at_once),
        DAMAGE_TEST(an_attempt_that_patches_something_is_repeated_soon),
        DAMAGE_TEST(readers_get_corrupt_message_once_an_attempt_has_failed),
        DAMAGE_TEST(a_retry_waits_for_the_repair_of_the_batch_that_it_may_repeat),
        DAMAGE_TEST(an_attempt_ends_when_its_topic_is_deleted),
        DAMAGE_TEST(a_leader_hands_over_damage_that_stays_uncommitted),
        DAMAGE_TEST(a_leader_mends_uncommitted_records_only_from_a_source_with_their_last_epoch),
        DAMAGE_TEST(offsets_below_the_log_start_do_not_count_as_damaged),
        DAMAGE_TEST(a_lost_range_above_the_high_watermark_can_be_given_up),
        DAMAGE_TEST(a_follower_does_not_cut_an_older_epoch_on_the_word_of_a_new_leader),
        DAMAGE_TEST(a_follower_cuts_damage_that_its_leader_has_not_committed),
        DAMAGE_TEST(a_compacted_log_starts_over_after_reading_the_leaders_whole_log),
        DAMAGE_TEST(a_compacted_log_is_kept_if_the_leaders_is_damaged_too),
        DAMAGE_TEST(an_epoch_that_compaction_has_emptied_is_no_loss),
        DAMAGE_TEST(only_records_that_the_leader_refutes_leave_a_reported_loss),
        DAMAGE_TEST(a_follower_appends_a_response_across_a_roll),
        DAMAGE_TEST(a_new_replica_syncs_a_first_response_that_restarts_its_log),
        DAMAGE_TEST(a_follower_that_cannot_go_on_starts_over_only_once_the_leaders_log_is_intact),
        DAMAGE_TEST(a_failed_survey_resumes_where_it_stopped_under_the_same_leader),
        DAMAGE_TEST(a_new_replica_skips_the_survey_only_while_the_leader_has_another_copy),
        DAMAGE_TEST(a_repair_fetch_is_told_whether_the_log_has_more),
        DAMAGE_TEST(the_replica_id_and_the_tags_decide_what_a_reader_is_told),
        DAMAGE_TEST(an_append_or_a_new_epoch_withdraws_the_request_to_start_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
