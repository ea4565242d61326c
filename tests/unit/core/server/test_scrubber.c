// SPDX-License-Identifier: Apache-2.0
// The scrubber and VerifyReplicas on one broker, in virtual time.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/verify_replicas_request.h"
#include "core/protocol/gen/verify_replicas_response.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/upkeep/scrubber.h"
#include "core/server/upkeep/upkeep.h"
#include "tests/sim/log/log_calls.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define BATCHES 40
#define RECORDS 100         // in a batch
#define FIRST_PASS_MS 35000 // it has begun by then

typedef struct kp_verify_replicas_response_result result;

static const struct uuid topic_t = {{[3] = 1}}, topic_wide = {{[3] = 6}};
static struct fixture f;
static const char *rate, *interval; // broker settings; NULL: the default
static int64_t log_bytes;           // of t-0

static void add_config(struct record_list *l, int8_t type, const char *name, const char *key,
                       const char *value)
{
    struct kp_config_record *c = &record_list_add(l, METADATA_CONFIG, 0)->body.config;
    c->resource_type = type;
    c->resource_name = slice_str(name);
    c->name = slice_str(key);
    c->value = slice_str(value);
}

static void add_settings(struct record_list *l)
{
    add_config(l, 2, "t", "internal.segment.bytes", "4096");
    add_config(l, 2, "t", "retention.ms", "-1");
    add_config(l, 2, "wide", "retention.ms", "-1");
    add_config(l, 4, "1", "kraft.log.scrub.bytes.per.second", rate);
    add_config(l, 4, "1", "kraft.log.scrub.interval.ms", interval);
}

static void set_rate(const char *value)
{
    rate = value;
    fixture_change(&f, add_settings);
}

static struct client *start(const char *first_rate)
{
    fixture_start(&f, 1);
    f.more_topics = add_settings;
    interval = NULL;
    set_rate(first_rate);
    struct client *c = fixture_connect(&f, 0);
    log_offset base;
    log_bytes = 0;
    for (int i = 0; i < BATCHES; i++) {
        struct slice batch = fixture_batch(&f, RECORDS, -1, -1);
        log_bytes += (int64_t)batch.len;
        assert_int_equal(client_produce(c, "t", 0, -1, batch, &base), KE_NONE);
    }
    return c;
}

static struct scrubber_stats stats(void)
{
    return scrubber_stats(f.broker.upkeep->scrubber);
}

// The table keeps it alive.
static struct partition *replica(struct uuid topic, partition_id index)
{
    struct partition *p = replica_manager_find(f.broker.replicas, &topic, index);
    partition_unref(p);
    return p;
}

static const char *segment_path(log_offset base)
{
    return arena_printf(&f.arena, "/data/t-0/%020lld.log", (long long)base);
}

static int64_t closed_bytes(void)
{
    const char *active = segment_path(plog_active_base(replica(topic_t, 0)->log));
    int64_t bytes = log_bytes - (int64_t)vfs_faulty_peek(world_host_disk(f.host), active, false).len;
    assert_in_range(bytes, log_bytes / 2, log_bytes - 1);
    return bytes;
}

static void flip_a_bit(log_offset segment)
{
    assert_int_equal(vfs_faulty_corrupt(world_host_disk(f.host), segment_path(segment), 100, 1), 0);
}

static void it_reads_the_closed_segments_once_per_interval(void **state)
{
    (void)start(NULL);
    world_run(f.world, FIRST_PASS_MS);
    assert_int_equal(stats().passes, 1);
    assert_int_equal(stats().bytes, closed_bytes());
    world_run(f.world, 600000);
    assert_int_equal(stats().passes, 1);

    time_ms completed = stats().completed;
    fixture_restart(&f, false);
    world_run(f.world, FIRST_PASS_MS);
    assert_int_equal(stats().bytes, 0);
    assert_int_equal(stats().completed, completed);
    interval = "600000";
    set_rate(NULL);
    world_run(f.world, 2000);
    assert_int_equal(stats().passes, 1);
    fixture_stop(&f);
}

static void it_reads_the_active_segment_up_to_its_sync_point(void **state)
{
    (void)start(NULL);
    f.sync_point_ms = 6000;
    fixture_restart(&f, false);
    struct slice batch = fixture_batch(&f, RECORDS, -1, -1);
    assert_int_equal(client_produce(fixture_connect(&f, 0), "t", 0, -1, batch, NULL), KE_NONE);
    flip_a_bit(plog_active_base(replica(topic_t, 0)->log));
    world_run(f.world, FIRST_PASS_MS);
    assert_int_equal(damage_stats(&f.broker.env).found, 1);
    f.sync_point_ms = 0;
    fixture_stop(&f);
}

static void it_reports_damage_and_goes_on_behind_it(void **state)
{
    struct client *c = start(NULL);
    flip_a_bit(0);
    world_run(f.world, FIRST_PASS_MS);
    assert_int_equal(damage_stats(&f.broker.env).found, 1);
    assert_int_equal(damage_stats(&f.broker.env).damaged_replicas, 1);
    assert_int_equal(stats().passes, 1);
    assert_true(stats().bytes >= closed_bytes() - log_bytes / BATCHES);
    assert_int_equal(client_fetch_of(c, "t", 0, 0)->error_code, KE_CORRUPT_MESSAGE);
    fixture_stop(&f);
}

static void the_rate_holds_and_can_change_during_a_pass(void **state)
{
    (void)start("0");
    world_run(f.world, 2 * FIRST_PASS_MS);
    assert_int_equal(stats().bytes, 0);
    set_rate("1000");
    world_run(f.world, 20000);
    assert_in_range(stats().bytes, 18000, 20000 + 4 * log_bytes / BATCHES);
    assert_true(stats().progress > 0.2 && stats().progress < 0.8);
    set_rate("0");
    int64_t paused_at = stats().bytes;
    world_run(f.world, 20000);
    assert_int_equal(stats().bytes, paused_at);
    set_rate(NULL);
    world_run(f.world, 2000);
    assert_true(stats().bytes >= closed_bytes()); // a step inside a segment reads some batches again
    assert_int_equal(stats().passes, 1);
    fixture_stop(&f);
}

static void it_resumes_after_a_stop_and_after_a_crash(void **state)
{
    for (int clean = 0; clean < 2; clean++) {
        (void)start("500");
        world_run(f.world, FIRST_PASS_MS + 35000);
        assert_int_equal(stats().passes, 0);
        log_offset bases[BATCHES];
        unsigned count = plog_segment_bases(replica(topic_t, 0)->log, bases, BATCHES);
        flip_a_bit(0);                // behind the scrubber
        flip_a_bit(bases[count - 3]); // ahead of it
        rate = NULL;
        fixture_restart(&f, clean);
        world_run(f.world, FIRST_PASS_MS);
        assert_int_equal(stats().passes, 1);
        struct plog_damage found;
        assert_int_equal(plog_damage_list(replica(topic_t, 0)->log, &found, 1), 1);
        assert_int_equal(found.from, bases[count - 3]);
        fixture_stop(&f);
    }
}

static void a_damaged_checkpoint_starts_a_new_pass(void **state)
{
    (void)start(NULL);
    world_run(f.world, FIRST_PASS_MS);
    assert_int_equal(vfs_faulty_corrupt(world_host_disk(f.host), "/data/.kraft-scrub", 3, 0x40), 0);
    fixture_restart(&f, false);
    world_run(f.world, FIRST_PASS_MS);
    assert_int_equal(stats().bytes, log_bytes); // the start has synced the active segment too
    fixture_stop(&f);
}

static void idle_logs_are_checked_and_stay_unloaded(void **state)
{
    struct client *c = start(NULL);
    struct slice batch = fixture_batch(&f, 1, -1, -1);
    log_offset base;
    for (partition_id i = 0; i < 12; i++)
        assert_int_equal(client_produce(c, "wide", i, -1, batch, &base), KE_NONE);
    fixture_restart(&f, true);
    flip_a_bit(0);
    unsigned files = vfs_faulty_open_files(world_host_disk(f.host));
    world_run(f.world, FIRST_PASS_MS);
    assert_int_equal(stats().passes, 1);
    assert_true(plog_is_damaged(replica(topic_t, 0)->log));
    assert_false(partition_needs_load(replica(topic_t, 0)));
    assert_true(stats().bytes >= log_bytes - log_bytes / BATCHES + 12 * (int64_t)batch.len);
    for (partition_id i = 0; i < 12; i++)
        assert_false(plog_is_loaded(replica(topic_wide, i)->log));
    assert_true(vfs_faulty_open_files(world_host_disk(f.host)) <=
                files + plog_segments(replica(topic_t, 0)->log));
    c = fixture_connect(&f, 1);
    assert_int_equal(client_produce(c, "wide", 3, -1, batch, &base), KE_NONE);
    assert_int_equal(base, 1);
    fixture_stop(&f);
}

// Leaves the scrubber inside t-0, which it has loaded.
static void start_visit(void)
{
    (void)start("100000");
    fixture_restart(&f, true);
    while (stats().bytes == 0)
        world_run(f.world, 100);
    assert_true(plog_is_loaded(replica(topic_t, 0)->log));
}

static void a_log_that_is_written_during_its_check_stays_loaded(void **state)
{
    start_visit();
    log_offset base;
    assert_int_equal(client_produce(fixture_connect(&f, 1), "t", 0, -1, fixture_batch(&f, 1, 7, 0), &base),
                     KE_NONE);
    assert_int_equal(stats().passes, 0);
    world_run(f.world, 10000);
    assert_int_equal(stats().passes, 1);
    assert_true(plog_is_loaded(replica(topic_t, 0)->log));
    fixture_stop(&f);
}

static void an_epoch_that_begins_during_a_check_is_kept(void **state)
{
    start_visit();
    fixture_change(&f, fixture_lead_t_again);
    world_run(f.world, 10000);
    assert_int_equal(stats().passes, 1);
    assert_int_equal(client_fetch_of(fixture_connect(&f, 1), "t", 0, 0)->error_code, KE_NONE);
    assert_int_equal(plog_last_epoch(replica(topic_t, 0)->log), replica(topic_t, 0)->state.epoch);
    fixture_stop(&f);
}

static void remove_t(struct record_list *l)
{
    record_list_add(l, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = topic_t;
}

static void a_topic_may_be_deleted_during_its_check(void **state)
{
    start_visit();
    fixture_change(&f, remove_t);
    world_run(f.world, 10000);
    assert_int_equal(stats().passes, 1);
    assert_int_equal(stats().errors, 0);
    fixture_stop(&f);
}

static void a_replica_that_cannot_be_opened_is_counted_and_skipped(void **state)
{
    start_visit();
    vfs_faulty_fail(world_host_disk(f.host), VFS_CALL_OPEN, 1, ERR_BUSY, true, false);
    world_run(f.world, 10000);
    assert_int_equal(stats().passes, 1);
    assert_int_equal(stats().errors, 1);
    vfs_faulty_heal(world_host_disk(f.host));
    fixture_stop(&f);
}

// ---- VerifyReplicas -------------------------------------------------------------------------------------

static struct kp_verify_replicas_response *verify_many(struct client *c, int32_t count, log_offset from,
                                                       log_offset to, int32_t max_bytes)
{
    struct kp_verify_replicas_request q = {.max_bytes = max_bytes,
                                           .ranges = arena_alloc(&f.arena, (size_t)count * sizeof *q.ranges)};
    while (q.ranges_count < count)
        q.ranges[q.ranges_count++] = (struct kp_verify_replicas_request_range){
            .topic_id = topic_t, .start_offset = from, .end_offset = to};
    return client_call(c, KP_API_VERIFY_REPLICAS, 0, &q);
}

static result verify(struct client *c, log_offset from, log_offset to, int32_t max_bytes)
{
    struct kp_verify_replicas_response *r = verify_many(c, 1, from, to, max_bytes);
    assert_int_equal(r->results_count, 1);
    assert_int_equal(r->results[0].error_code, KE_NONE);
    return r->results[0];
}

static void the_digest_does_not_depend_on_the_steps(void **state)
{
    struct client *c = start("0");
    log_offset end = (log_offset)BATCHES * RECORDS;
    result whole = verify(c, 0, end, INT32_MAX), step = {0};
    assert_int_equal(whole.bytes, log_bytes);
    assert_false(whole.incomplete);
    uint64_t sum = 0;
    for (int i = 0; i < BATCHES; i++) {
        step = verify(c, step.next_offset, end, 1);
        sum += (uint64_t)step.digest;
    }
    assert_int_equal(step.next_offset, end);
    assert_int_equal(sum, whole.digest);
    assert_int_not_equal(verify(c, RECORDS, end, INT32_MAX).digest, whole.digest);
    assert_true(verify(c, 0, end + 1, INT32_MAX).incomplete);
    fixture_stop(&f);
}

static void a_request_does_bounded_work(void **state)
{
    struct client *c = start("0");
    assert_int_equal(verify_many(c, 1001, 0, 1, 1)->error_code, KE_INVALID_REQUEST);
    assert_int_equal(verify_many(c, 1, 0, 1, -1)->error_code, KE_INVALID_REQUEST);
    assert_int_equal(verify_many(c, 1000, INT64_MIN, INT64_MAX, (int32_t)log_bytes + 1000)->results_count, 2);
    flip_a_bit(0);
    assert_int_equal(verify(c, 0, INT64_MAX, 0).damage_count, 0); // describing reads nothing
    assert_int_equal(verify(c, 0, INT64_MAX, INT32_MAX).damage_count, 1);
    result known = verify(c, 0, 0, 0);
    assert_int_equal(known.damage_count, 1);
    assert_int_equal(known.damage[0].end_offset, 3 * RECORDS); // the first extent
    fixture_stop(&f);
}

static void do_nothing(struct node_job *job) {}

static void fill_the_queue(void *data)
{
    struct node_job *jobs = data;
    for (int i = 0; i < SCRUBBER_REQUESTS_MAX; i++) {
        jobs[i] = (struct node_job){.work = do_nothing};
        assert_true(scrubber_submit(f.broker.upkeep->scrubber, &jobs[i]));
    }
}

static void requests_beyond_the_limit_are_refused(void **state)
{
    struct client *c = start("0");
    struct node_job jobs[SCRUBBER_REQUESTS_MAX];
    (void)world_call(world_host_node(f.host), fill_the_queue, jobs);
    assert_int_equal(verify_many(c, 1, 0, 1, 1)->error_code, KE_THROTTLING_QUOTA_EXCEEDED);
    scrubber_release(f.broker.upkeep->scrubber);
    for (int i = 0; i < 2; i++)
        assert_int_equal(verify(c, 0, 1, 1).next_offset, RECORDS);
    fixture_stop(&f);
}

TEST_GROUP("scrubber")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_reads_the_closed_segments_once_per_interval),
        cmocka_unit_test(it_reads_the_active_segment_up_to_its_sync_point),
        cmocka_unit_test(it_reports_damage_and_goes_on_behind_it),
        cmocka_unit_test(the_rate_holds_and_can_change_during_a_pass),
        cmocka_unit_test(it_resumes_after_a_stop_and_after_a_crash),
        cmocka_unit_test(a_damaged_checkpoint_starts_a_new_pass),
        cmocka_unit_test(idle_logs_are_checked_and_stay_unloaded),
        cmocka_unit_test(a_log_that_is_written_during_its_check_stays_loaded),
        cmocka_unit_test(an_epoch_that_begins_during_a_check_is_kept),
        cmocka_unit_test(a_topic_may_be_deleted_during_its_check),
        cmocka_unit_test(a_replica_that_cannot_be_opened_is_counted_and_skipped),
        cmocka_unit_test(the_digest_does_not_depend_on_the_steps),
        cmocka_unit_test(a_request_does_bounded_work),
        cmocka_unit_test(requests_beyond_the_limit_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
