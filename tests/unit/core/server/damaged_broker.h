// SPDX-License-Identifier: Apache-2.0
// A broker with a replica to damage, for tests that play its readers and the other replicas.
#ifndef KRAFT_TESTS_DAMAGED_BROKER_H
#define KRAFT_TESTS_DAMAGED_BROKER_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_follow.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/fetcher/repair_attempt.h"
#include "tests/unit/core/locked.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define TOPIC "copied" // replicas 1 and 2
#define TOPIC_ID ((struct uuid){{[3] = 50}})
#define OTHER 2
#define CONSUMER (-1)
#define BATCHES 6 // of one record each
#define IN_RECORDS (BATCH_HEADER_BYTES + 2)

typedef struct kp_fetch_response_partition_data fetched;

static struct fixture f;
static struct client *client;
static struct slice good; // the log before the damage
static size_t batch_bytes;
static struct repair_history history;
static struct repair_attempt *attempt;
static unsigned proposals;
static unsigned waits, errors;    // lines of the repairer
static unsigned lost_truncations; // lines of the follower
static bool expects_copy;         // its last error says that another replica may have one

static inline void configure(struct record_list *l, const char *name, const char *value)
{
    struct kp_config_record *c = &record_list_add(l, METADATA_CONFIG, 0)->body.config;
    c->resource_type = CONFIG_RESOURCE_TOPIC;
    c->resource_name = SLICE_LIT(TOPIC);
    c->name = slice_str(name);
    c->value = slice_str(value);
}

static inline void add_topic(struct record_list *l)
{
    static int32_t replicas[] = {1, OTHER};
    struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
    t->name = SLICE_LIT(TOPIC);
    t->topic_id = TOPIC_ID;
    struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 0)->body.partition;
    p->topic_id = TOPIC_ID;
    p->partition_id = 0;
    p->replicas = p->isr = replicas;
    p->replicas_count = p->isr_count = 2;
    p->leader = 1;
    p->leader_epoch = p->partition_epoch = 0;
    configure(l, "index.interval.bytes", "0"); // each batch is an extent
}

static inline void elect(struct record_list *l, broker_id leader)
{
    struct kp_partition_change_record *p =
        &record_list_add(l, METADATA_PARTITION_CHANGE, 0)->body.partition_change;
    p->topic_id = TOPIC_ID;
    p->partition_id = 0;
    p->leader = leader;
}

static inline void lead_again(struct record_list *l)
{
    elect(l, 1);
}

static inline void follow(struct record_list *l)
{
    elect(l, OTHER);
}

static inline void compact(struct record_list *l)
{
    configure(l, "cleanup.policy", "compact");
}

static inline void shrink_segments(struct record_list *l)
{
    configure(l, "internal.segment.bytes", "100"); // the second batch fills one
}

static inline void remove_topic(struct record_list *l)
{
    record_list_add(l, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = TOPIC_ID;
}

static inline struct partition *partition(void)
{
    return replica_table_get(&f.broker.replicas->topics, TOPIC_ID, 0);
}

static inline fetched *fetch_with(broker_id replica, log_offset offset, struct kp_unknown_tags tags)
{
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_fetch_partition_init(&p);
    p.fetch_offset = offset;
    p.partition_max_bytes = 1 << 20;
    struct kp_fetch_request_fetch_topic t = {.topic_id = TOPIC_ID, .partitions = &p, .partitions_count = 1};
    struct kp_fetch_request in;
    kp_fetch_request_init(&in);
    in.replica_state.replica_id = replica;
    in.max_wait_ms = 100;
    in.min_bytes = 1;
    in.topics = &t;
    in.topics_count = 1;
    in.unknown_tags = tags;
    struct kp_fetch_response *out = client_call(client, KP_API_FETCH, 17, &in);
    return out->responses[0].partitions;
}

static inline fetched *fetch_tagged(broker_id replica, log_offset offset, bool repair)
{
    struct kp_unknown_tags tags = {0};
    if (repair)
        kp_tag_add(&tags, KP_TAG_REPAIR, SLICE_LIT("\1"), &f.arena);
    return fetch_with(replica, offset, tags);
}

static inline fetched *fetch(broker_id replica, log_offset offset)
{
    return fetch_tagged(replica, offset, false);
}

static inline void produce(void)
{
    assert_int_equal(client_produce(client, TOPIC, 0, 1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
}

static inline void segment_path(log_offset segment, char path[600])
{
    char dir[512];
    plog_path(partition()->log, dir, sizeof dir);
    (void)snprintf(path, 600, "%s/%020lld.log", dir, (long long)segment);
}

static inline void flip_in(log_offset segment, uint64_t pos, unsigned bit)
{
    char path[600];
    segment_path(segment, path);
    assert_int_equal(vfs_faulty_corrupt(world_host_disk(f.host), path, pos, (uint8_t)(1U << bit)), 0);
}

static inline void flip(log_offset offset, size_t byte, unsigned bit)
{
    flip_in(0, (uint64_t)offset * batch_bytes + byte, bit);
}

static inline void damage(log_offset offset)
{
    flip(offset, IN_RECORDS, 0);
    partition_suspect(partition(), offset, offset + 1);
    world_run(f.world, 2000);
    assert_true(plog_is_damaged(partition()->log));
}

static inline struct damage_stats stats(void)
{
    return damage_stats(&f.broker.env);
}

static inline struct repair_command begin_attempt(void)
{
    if (attempt != NULL)
        repair_attempt_free(attempt);
    attempt = repair_attempt_new(partition(), &history);
    return repair_attempt_step(attempt, NULL);
}

// What an intact replica answers.
static inline struct repair_response batches(log_offset from, log_offset to)
{
    return (struct repair_response){
        .high_watermark = BATCHES,
        .records = slice_of(good.data + (size_t)from * batch_bytes, (size_t)(to - from) * batch_bytes)};
}

struct step {
    struct repair_response response;
    struct repair_command command;
};

static inline void take_step(void *data)
{
    struct step *s = data;
    s->command = repair_attempt_step(attempt, &s->response);
}

static inline struct repair_command answer(struct repair_response response)
{
    struct step s = {.response = response};
    (void)world_call_bare(world_host_node(f.host), take_step, &s);
    return s.command;
}

static inline void count_proposal(struct broker *b, struct partition *p)
{
    proposals++;
}

static inline void note_line(struct log_sink *sink, const struct log_line *line)
{
    lost_truncations += strstr(line->message, "truncated committed records") != NULL;
    waits += strstr(line->message, "waiting for another replica") != NULL;
    errors += strstr(line->message, "cannot repair the log") != NULL;
    if (strstr(line->message, "cannot repair the log") != NULL)
        expects_copy = strstr(line->message, "delete nothing") != NULL;
}

// Appends a committed batch as the follower in epoch 1. Returns what an intact replica answers for it.
static inline struct repair_response copy_batch(log_offset base, leader_epoch epoch)
{
    uint8_t *batch = arena_dup(&f.arena, good.data, batch_bytes);
    batch_set_base_offset(batch, base);
    batch_set_leader_epoch(batch, epoch);
    struct follower_position at = {.epoch = 1, .log_end = partition()->state.log_end};
    struct follower_action append = {
        .step = FOLLOWER_APPEND, .records = slice_of(batch, batch_bytes), .high_watermark = base + 1};
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_follow_blocking(partition(), &at, &append, 0, &wl, NULL), FOLLOW_READY);
    wake_list_send(&wl);
    return (struct repair_response){.high_watermark = base + 1, .records = append.records};
}

static inline int setup(void **state)
{
    static struct log_sink sink = {.write = note_line, .level = LOG_LEVEL_INFO};
    fixture_start_with(&f, 1, 2);
    f.broker.log = f.broker.env.log = &sink;
    f.ops.propose_isr = count_proposal;
    fixture_change(&f, add_topic);
    client = fixture_connect(&f, 0);
    for (int i = 0; i < BATCHES; i++)
        produce();
    (void)fetch(OTHER, BATCHES);
    good = fetch(CONSUMER, 0)->records.bytes;
    batch_bytes = good.len / BATCHES;
    history = (struct repair_history){0};
    proposals = waits = errors = 0;
    return 0;
}

static inline int teardown(void **state)
{
    if (attempt != NULL)
        repair_attempt_free(attempt);
    attempt = NULL;
    fixture_stop(&f);
    return 0;
}

#define DAMAGE_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

#endif
