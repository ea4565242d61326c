// SPDX-License-Identifier: Apache-2.0
// Facts of idempotent and transactional producers' state.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/base/budget.h"
#include "core/base/mem.h"
#include "storage/format/producer_state.h"
#include "tests/unit/test_group.h"

static struct producer_batch batch(int64_t id, int16_t epoch, int32_t sequence, int count, log_offset base)
{
    return (struct producer_batch){.producer_id = id,
                                   .producer_epoch = epoch,
                                   .base_sequence = sequence,
                                   .last_sequence = (int32_t)(((int64_t)sequence + count - 1) & INT32_MAX),
                                   .base_offset = base,
                                   .last_offset = base + count - 1,
                                   .max_timestamp = 1000 + base};
}

static struct producer_duplicate dup;

static enum producer_verdict check(struct producer_states *p, struct producer_batch b)
{
    return producer_states_check(p, &b, &dup);
}

static void put(struct producer_states *p, struct producer_batch b)
{
    producer_states_append(p, &b);
}

static bool marker(struct producer_states *p, int64_t id, int16_t epoch, bool commit, log_offset at,
                   log_offset *first)
{
    struct producer_batch b = batch(id, epoch, -1, 1, at);
    b.base_sequence = b.last_sequence = -1;
    b.control = true;
    return producer_states_marker(p, &b, commit, 5, first);
}

static void an_unknown_producer_may_begin_anywhere(void **state)
{
    struct producer_states *p = producer_states_new();
    assert_int_equal(check(p, batch(1, 0, 0, 3, 0)), PRODUCER_OK);
    assert_int_equal(check(p, batch(1, 0, 4711, 3, 0)), PRODUCER_OK);
    producer_states_free(p);
}

static void the_next_sequence_follows_the_last(void **state)
{
    struct producer_states *p = producer_states_new();
    put(p, batch(1, 0, 0, 3, 0));
    assert_int_equal(check(p, batch(1, 0, 3, 2, 3)), PRODUCER_OK);
    assert_int_equal(check(p, batch(1, 0, 4, 2, 3)), PRODUCER_OUT_OF_ORDER);
    assert_int_equal(check(p, batch(1, 0, 2, 2, 3)), PRODUCER_OUT_OF_ORDER);
    producer_states_free(p);
}

static void each_of_the_last_five_batches_is_a_duplicate_with_its_own_offset(void **state)
{
    struct producer_states *p = producer_states_new();
    for (int i = 0; i < 7; i++)
        put(p, batch(1, 0, i * 2, 2, 100 + i * 2));
    for (int i = 2; i < 7; i++) {
        assert_int_equal(check(p, batch(1, 0, i * 2, 2, 999)), PRODUCER_DUPLICATE);
        assert_int_equal(dup.base_offset, 100 + i * 2);
        assert_int_equal(dup.last_offset, 101 + i * 2);
        assert_int_equal(dup.timestamp, 1100 + i * 2);
    }
    assert_int_equal(check(p, batch(1, 0, 2, 2, 999)),
                     PRODUCER_OUT_OF_ORDER); // older than what is remembered
    assert_int_equal(check(p, batch(1, 0, 12, 1, 999)), PRODUCER_OUT_OF_ORDER); // same begin, another end
    producer_states_free(p);
}

static void sequences_wrap_from_the_largest_int_to_0(void **state)
{
    struct producer_states *p = producer_states_new();
    put(p, batch(1, 0, INT32_MAX - 1, 2, 0)); // ends at INT32_MAX
    assert_int_equal(check(p, batch(1, 0, 0, 1, 2)), PRODUCER_OK);
    put(p, batch(1, 0, 0, 1, 2));
    struct producer_states *q = producer_states_new();
    put(q, batch(1, 0, INT32_MAX - 1, 4, 0)); // wraps inside: ends at 1
    assert_int_equal(check(q, batch(1, 0, INT32_MAX - 1, 4, 9)), PRODUCER_DUPLICATE);
    assert_int_equal(check(q, batch(1, 0, 2, 1, 4)), PRODUCER_OK);
    producer_states_free(p);
    producer_states_free(q);
}

static void a_new_epoch_begins_at_0_and_an_old_one_is_fenced(void **state)
{
    struct producer_states *p = producer_states_new();
    put(p, batch(1, 3, 0, 3, 0));
    assert_int_equal(check(p, batch(1, 4, 1, 1, 3)), PRODUCER_OUT_OF_ORDER);
    assert_int_equal(check(p, batch(1, 4, 0, 1, 3)), PRODUCER_OK);
    assert_int_equal(check(p, batch(1, 2, 3, 1, 3)), PRODUCER_FENCED);
    put(p, batch(1, 4, 0, 1, 3));
    assert_int_equal(check(p, batch(1, 4, 0, 1, 9)), PRODUCER_DUPLICATE);
    assert_int_equal(check(p, batch(1, 3, 0, 3, 9)), PRODUCER_FENCED); // duplicates of the old epoch as well
    producer_states_free(p);
}

// Kafka takes -1, of a producer without an epoch, and nothing below.
static void a_first_epoch_below_none_is_refused(void **state)
{
    struct producer_states *p = producer_states_new();
    assert_int_equal(check(p, batch(1, -1, 0, 1, 0)), PRODUCER_OK);
    assert_int_equal(check(p, batch(1, -2, 0, 1, 0)), PRODUCER_FENCED);
    producer_states_free(p);
}

static void silent_producers_expire_but_not_inside_a_transaction(void **state)
{
    struct producer_states *p = producer_states_new();
    put(p, batch(1, 0, 0, 1, 0));
    struct producer_batch t = batch(2, 0, 0, 1, 1);
    t.transactional = true;
    put(p, t);
    assert_int_equal(producer_states_expire(p, 1000, 1000), 0);
    put(p, batch(3, 0, 0, 1, 500));
    assert_int_equal(producer_states_expire(p, 1500, 1000), 0);
    assert_int_equal(producer_states_expire(p, 2000, 1000), 1);
    assert_null(producer_states_find(p, 1));
    assert_non_null(producer_states_find(p, 2));
    assert_non_null(producer_states_find(p, 3));
    log_offset first;
    assert_true(marker(p, 2, 0, true, 600, &first)); // a marker keeps it alive
    assert_int_equal(producer_states_expire(p, 2500, 1000), 1);
    assert_non_null(producer_states_find(p, 2));
    producer_states_free(p);
}

static void old_and_future_timestamps_do_not_change_when_a_producer_expires(void **state)
{
    struct producer_states *p = producer_states_new();
    put(p, batch(1, 0, 0, 1, 0));
    put(p, batch(2, 0, 0, 1, 1000000));
    assert_int_equal(producer_states_expire(p, 3000, 1000), 0);
    assert_int_equal(producer_states_expire(p, 3999, 1000), 0);
    assert_int_equal(producer_states_expire(p, 4000, 1000), 2);
    producer_states_free(p);
}

static void a_stored_silence_does_not_count_for_a_producer_that_has_written_since(void **state)
{
    struct producer_states *p = producer_states_new(), *q = producer_states_new();
    uint8_t *silences, *snapshot;
    size_t silences_len, snapshot_len;
    put(p, batch(1, 0, 0, 1, 0));
    put(p, batch(2, 0, 0, 1, 1));
    assert_int_equal(producer_states_expire(p, 3000, 1000), 0);
    producer_batches_encode(p, &silences, &silences_len);
    put(p, batch(2, 0, 1, 1, 2));
    producer_states_encode(p, &snapshot, &snapshot_len);
    assert_int_equal(producer_states_decode(q, slice_of(snapshot, snapshot_len), NULL), 0);
    assert_true(producer_batches_merge(q, slice_of(silences, silences_len)));
    assert_int_equal(producer_states_expire(q, 4000, 1000), 1);
    assert_non_null(producer_states_find(q, 2));
    mem_free(silences);
    mem_free(snapshot);
    producer_states_free(p);
    producer_states_free(q);
}

static bool offer(struct producer_states *p, int64_t id, int16_t epoch, int32_t sequence)
{
    struct producer_batch b = batch(id, epoch, sequence, 1, 0);
    return producer_states_offer_first(p, &b, 1000);
}

static void a_first_batch_is_taken_once_the_sequences_stop_rising(void **state)
{
    struct producer_states *p = producer_states_new();
    assert_true(offer(p, 1, 0, 0));
    assert_false(offer(p, 2, 0, 41));
    assert_false(offer(p, 2, 0, 42));
    assert_true(offer(p, 2, 0, 40));
    assert_false(offer(p, 2, 1, 1));
    (void)producer_states_expire(p, 2000, 1); // however often the sweeps come
    assert_true(offer(p, 2, 1, 1));
    producer_states_free(p);
}

static void the_oldest_open_transaction_is_unstable_until_its_marker_is_below_the_high_watermark(void **state)
{
    struct producer_states *p = producer_states_new();
    struct producer_batch a = batch(1, 0, 0, 2, 10), b = batch(2, 0, 0, 2, 20);
    a.transactional = b.transactional = true;
    put(p, a);
    put(p, b);
    assert_int_equal(producer_states_first_open(p), 10);
    log_offset first;
    assert_int_equal(producer_states_stable_after(p, 1, 30), 20);
    assert_true(marker(p, 1, 0, true, 30, &first));
    assert_int_equal(first, 10);
    assert_int_equal(producer_states_first_open(p), 20);
    assert_int_equal(producer_states_first_unstable(p, 30), 10); // the marker itself is not below 30
    assert_int_equal(producer_states_first_unstable(p, 31), 20);
    assert_int_equal(producer_states_stable_after(p, 2, 40), 41);
    assert_true(marker(p, 2, 0, false, 40, &first));
    assert_int_equal(producer_states_first_unstable(p, 41), -1);
    assert_false(marker(p, 2, 0, false, 41, &first)); // none open: a marker without data is legal
    producer_states_free(p);
}

static void a_marker_with_a_higher_epoch_forgets_the_sequences(void **state)
{
    struct producer_states *p = producer_states_new();
    struct producer_batch a = batch(1, 0, 0, 2, 10);
    a.transactional = true;
    put(p, a);
    log_offset first;
    assert_true(marker(p, 1, 1, true, 12, &first));
    const struct producer_entry *e = producer_states_find(p, 1);
    assert_int_equal(e->producer_epoch, 1);
    assert_int_equal(e->batches_count, 0);
    assert_int_equal(e->coordinator_epoch, 5);
    assert_int_equal(check(p, batch(1, 1, 0, 1, 13)), PRODUCER_OK);
    assert_int_equal(check(p, batch(1, 1, 2, 1, 13)), PRODUCER_OUT_OF_ORDER);
    producer_states_free(p);
}

static void a_snapshot_keeps_the_last_batch_and_the_open_transaction(void **state)
{
    struct producer_states *p = producer_states_new(), *q = producer_states_new();
    put(p, batch(1, 3, 0, 3, 0));
    put(p, batch(1, 3, 3, 3, 3));
    struct producer_batch t = batch(9, 1, 7, 2, 6);
    t.transactional = true;
    put(p, t);
    uint8_t *bytes;
    size_t len;
    producer_states_encode(p, &bytes, &len);
    assert_int_equal(len, 10 + 2 * 46);
    assert_int_equal(bytes[0] << 8 | bytes[1], 1);
    assert_int_equal(producer_states_decode(q, slice_of(bytes, len), NULL), 0);
    assert_int_equal(producer_states_count(q), 2);
    assert_int_equal(check(q, batch(1, 3, 3, 3, 0)), PRODUCER_DUPLICATE);
    assert_int_equal(dup.base_offset, 3);
    assert_int_equal(check(q, batch(1, 3, 0, 3, 0)), PRODUCER_OUT_OF_ORDER); // only one batch is kept
    assert_int_equal(check(q, batch(1, 3, 6, 1, 0)), PRODUCER_OK);
    assert_int_equal(producer_states_first_open(q), 6);
    for (size_t i = 0; i < len; i++) { // every flipped byte is noticed
        bytes[i] ^= 0x10;
        assert_int_equal(producer_states_decode(q, slice_of(bytes, len), NULL), ERR_CORRUPT);
        assert_int_equal(producer_states_count(q), 0);
        bytes[i] ^= 0x10;
    }
    for (size_t n = 0; n < len; n++) // and every cut
        assert_int_equal(producer_states_decode(q, slice_of(bytes, n), NULL), ERR_CORRUPT);
    mem_free(bytes);
    producer_states_free(p);
    producer_states_free(q);
}

static void a_marker_voids_the_verification_of_its_own_transaction_only(void **state)
{
    for (int bumps = 0; bumps < 2; bumps++) {
        struct producer_states *p = producer_states_new();
        struct producer_batch b = {.producer_id = 1, .producer_epoch = 4, .transactional = true};
        producer_guard early, late;
        log_offset first;
        assert_int_equal(producer_states_admit(p, &b, PRODUCER_GUARD_NONE, &dup), PRODUCER_UNVERIFIED);
        assert_int_equal(producer_states_guard(p, &b, bumps, 0, &early), PRODUCER_OK);
        (void)producer_states_marker(p, &b, false, 0, &first);
        assert_int_equal(producer_states_guard(p, &b, bumps, 0, &late), PRODUCER_OK);
        assert_int_equal(producer_states_admit(p, &b, early, &dup),
                         bumps ? PRODUCER_OK : PRODUCER_UNVERIFIED);
        assert_int_equal(producer_states_admit(p, &b, late, &dup), PRODUCER_OK);
        producer_states_free(p);
    }
}

static void a_batch_cannot_overtake_one_whose_verification_failed(void **state)
{
    struct producer_states *p = producer_states_new();
    struct producer_batch b = {.producer_id = 1, .base_sequence = 5, .transactional = true};
    producer_guard guard;
    assert_int_equal(producer_states_guard(p, &b, false, 0, &guard), PRODUCER_OK);
    b.base_sequence = 6;
    assert_int_equal(producer_states_guard(p, &b, false, 0, &guard), PRODUCER_OK);
    assert_int_equal(producer_states_admit(p, &b, guard, NULL), PRODUCER_OUT_OF_ORDER);
    producer_states_free(p);
}

static void late_markers_and_those_of_former_coordinators_are_refused(void **state)
{
    struct producer_states *p = producer_states_new();
    struct producer_batch b = {.producer_id = 1, .producer_epoch = 4, .transactional = true};
    struct txn_marker m = {
        .producer_id = 1, .producer_epoch = 4, .bumps_epoch = true, .coordinator_epoch = 7};
    log_offset first;
    (void)producer_states_marker(p, &b, true, 7, &first);
    assert_int_equal(producer_states_check_marker(p, &m), PRODUCER_OK);
    producer_states_append(p, &b);
    assert_int_equal(producer_states_check_marker(p, &m), PRODUCER_FENCED);
    m.producer_epoch++;
    assert_int_equal(producer_states_check_marker(p, &m), PRODUCER_OK);
    m.coordinator_epoch--;
    assert_int_equal(producer_states_check_marker(p, &m), PRODUCER_OLD_MARKER);
    producer_states_free(p);
}

static struct producer_states *with_budget(struct budget_share *share, int64_t used)
{
    *share = (struct budget_share){.used = used, .limit = 1 << 20};
    struct producer_states *p = producer_states_new();
    producer_states_set_budget(p, share);
    return p;
}

static enum producer_verdict admit_plain(struct producer_states *p, struct producer_batch b)
{
    return producer_states_admit(p, &b, PRODUCER_GUARD_NONE, &dup);
}

static void a_flood_is_refused_and_displaces_no_producer(void **state)
{
    struct budget_share share;
    struct producer_states *p = with_budget(&share, 0);
    struct producer_states *other = producer_states_new();
    producer_states_set_budget(other, &share);
    put(p, batch(0, 0, 0, 1, 0));
    for (int i = 1; i < 5000; i++) {
        struct producer_batch b = batch(i, 0, 0, 1, i);
        b.max_timestamp += 3600000; // would make everybody else look idle
        if (admit_plain(p, b) == PRODUCER_OK)
            put(p, b);
    }
    assert_in_range(share.used, share.limit / 2, share.limit * 4 / 5);
    assert_int_equal(admit_plain(p, batch(0, 0, 0, 1, 0)), PRODUCER_DUPLICATE);
    for (int i = 0; i < 500; i++) {
        assert_int_equal(admit_plain(other, batch(i, 0, 0, 1, i)), PRODUCER_OK);
        put(other, batch(i, 0, 0, 1, i));
    }
    producer_states_free(p);
    producer_states_free(other);
    assert_int_equal(share.used, 0);
}

static void a_flood_of_first_batches_is_bounded_and_stops_nobody(void **state)
{
    struct budget_share share;
    struct producer_states *p = with_budget(&share, 1 << 19);
    for (int i = 0; i < 20000; i++)
        (void)offer(p, i, 0, 7);
    assert_true(share.used <= share.limit);
    for (int i = 0; i < 20000; i++)
        assert_true(offer(p, i, 0, 7));
    (void)producer_states_expire(p, 3600000, 86400000);
    assert_int_equal(share.used, 1 << 19);
    producer_states_free(p);
}

static void a_shortage_forgets_only_silent_producers(void **state)
{
    struct budget_share share;
    struct producer_states *p = with_budget(&share, 1 << 20);
    const time_ms now = 36000000; // all records are ten hours old
    struct producer_batch open = batch(0, 0, 0, 1, 0);
    open.transactional = true;
    put(p, open);
    for (int i = 1; i < 100; i++)
        put(p, batch(i, 0, 0, 1, i));
    producer_states_restore(p, 100, 0, &(struct producer_batch_meta){0}, -1, -1);
    producer_states_restore(p, 101, 0, &(struct producer_batch_meta){0}, -1, -1);
    producer_states_note_silence(p, 100, now - 600000);
    assert_int_equal(producer_states_expire(p, now, 86400000), 1);
    assert_null(producer_states_find(p, 100));
    assert_false(producer_states_make_room(p, now + 590000));
    put(p, batch(1, 0, 1, 1, 100));
    assert_true(producer_states_make_room(p, now + 600000));
    assert_int_equal(producer_states_count(p), 2);
    assert_int_equal(admit_plain(p, batch(1, 0, 1, 1, 101)), PRODUCER_DUPLICATE);
    assert_int_equal(producer_states_first_open(p), 0);
    producer_states_free(p);
}

static void replay_replaces_old_producers_at_twice_the_share(void **state)
{
    struct budget_share share;
    struct producer_states *p = with_budget(&share, 0);
    struct producer_batch open = batch(0, 0, 0, 1, 0);
    open.transactional = true;
    put(p, open);
    for (int i = 2; i < 50000; i++) {
        assert_true(i <= 500 || producer_states_find(p, 1));
        put(p, i % 500 == 0 ? batch(1, 0, i / 500, 1, i) : batch(i, 0, 0, 1, i));
    }
    assert_in_range(share.used, 2 * share.limit, 2 * share.limit + 1024);
    assert_int_equal(producer_states_first_open(p), 0);
    producer_states_free(p);
    assert_int_equal(share.used, 0);
}

static void without_memory_only_a_leader_refuses_and_only_new_producers(void **state)
{
    struct budget_share share;
    struct producer_states *p = with_budget(&share, 1 << 20);
    int count = 0;
    for (; admit_plain(p, batch(count, 0, 0, 1, count)) == PRODUCER_OK; count++)
        put(p, batch(count, 0, 0, 1, count));
    assert_int_equal(count, 32);
    assert_int_equal(admit_plain(p, batch(count, 0, 0, 1, count)), PRODUCER_NO_ROOM);
    assert_int_equal(admit_plain(p, batch(0, 0, 1, 1, count)), PRODUCER_OK);
    assert_int_equal(admit_plain(p, batch(0, 0, 0, 1, count)), PRODUCER_DUPLICATE);
    put(p, batch(count, 0, 0, 1, count)); // as a follower
    assert_int_equal(producer_states_count(p), count + 1);
    assert_int_equal(admit_plain(p, batch(99, 0, 0, 1, 700000)), PRODUCER_NO_ROOM); // whatever its timestamp
    producer_states_free(p);
}

static void write_transaction(struct producer_states *p, int64_t id, int32_t sequence, log_offset at)
{
    struct producer_batch b = batch(id, 0, sequence, 1, at);
    b.transactional = true;
    producer_guard guard;
    assert_int_equal(producer_states_guard(p, &b, false, 0, &guard), PRODUCER_OK);
    assert_int_equal(producer_states_admit(p, &b, guard, &dup), PRODUCER_OK);
    put(p, b);
}

static void producers_of_one_transaction_give_way_oldest_first(void **state)
{
    struct budget_share share;
    struct producer_states *p = with_budget(&share, 0);
    log_offset first;
    put(p, batch(0, 0, 0, 1, 0));
    write_transaction(p, 1, 0, 1);
    for (int i = 0; i < 2; i++) {
        write_transaction(p, 2, i, 2 + 2 * i);
        assert_true(marker(p, 2, 0, true, 3 + 2 * i, &first));
    }
    for (log_offset i = 3; i < 10000; i++) {
        write_transaction(p, i, 0, 2 * i);
        assert_true(marker(p, i, 0, true, 2 * i + 1, &first));
    }
    assert_in_range(share.used, share.limit / 2 - 1024, share.limit / 2 + 1024);
    assert_true(producer_states_find(p, 0) && producer_states_find(p, 2) && producer_states_find(p, 9000));
    assert_null(producer_states_find(p, 3));
    assert_int_equal(producer_states_first_open(p), 1);
    producer_states_free(p);
}

static void verifications_that_never_end_are_bounded(void **state)
{
    struct budget_share share;
    struct producer_states *p = with_budget(&share, 0);
    for (int i = 0; i < 50000; i++) {
        struct producer_batch b = batch(i, 0, 0, 1, 0);
        producer_guard guard;
        assert_int_equal(producer_states_guard(p, &b, true, 0, &guard), PRODUCER_OK);
        assert_int_equal(producer_states_check_guard(p, i, 0, guard), PRODUCER_OK);
        assert_in_range(share.used, 1, share.limit);
    }
    producer_states_free(p);
    assert_int_equal(share.used, 0);
}

TEST_GROUP("producer_state")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unknown_producer_may_begin_anywhere),
        cmocka_unit_test(the_next_sequence_follows_the_last),
        cmocka_unit_test(each_of_the_last_five_batches_is_a_duplicate_with_its_own_offset),
        cmocka_unit_test(sequences_wrap_from_the_largest_int_to_0),
        cmocka_unit_test(a_new_epoch_begins_at_0_and_an_old_one_is_fenced),
        cmocka_unit_test(a_first_epoch_below_none_is_refused),
        cmocka_unit_test(silent_producers_expire_but_not_inside_a_transaction),
        cmocka_unit_test(old_and_future_timestamps_do_not_change_when_a_producer_expires),
        cmocka_unit_test(a_stored_silence_does_not_count_for_a_producer_that_has_written_since),
        cmocka_unit_test(a_first_batch_is_taken_once_the_sequences_stop_rising),
        cmocka_unit_test(a_flood_of_first_batches_is_bounded_and_stops_nobody),
        cmocka_unit_test(
            the_oldest_open_transaction_is_unstable_until_its_marker_is_below_the_high_watermark),
        cmocka_unit_test(a_marker_with_a_higher_epoch_forgets_the_sequences),
        cmocka_unit_test(a_snapshot_keeps_the_last_batch_and_the_open_transaction),
        cmocka_unit_test(a_marker_voids_the_verification_of_its_own_transaction_only),
        cmocka_unit_test(a_batch_cannot_overtake_one_whose_verification_failed),
        cmocka_unit_test(late_markers_and_those_of_former_coordinators_are_refused),
        cmocka_unit_test(a_flood_is_refused_and_displaces_no_producer),
        cmocka_unit_test(a_shortage_forgets_only_silent_producers),
        cmocka_unit_test(replay_replaces_old_producers_at_twice_the_share),
        cmocka_unit_test(without_memory_only_a_leader_refuses_and_only_new_producers),
        cmocka_unit_test(verifications_that_never_end_are_bounded),
        cmocka_unit_test(producers_of_one_transaction_give_way_oldest_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
