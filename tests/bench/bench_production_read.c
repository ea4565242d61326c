// SPDX-License-Identifier: Apache-2.0
// A member of a consumer group in the production load, with the protocol of KIP-848, fetch sessions and the
// defaults of Java's consumer.
#include <unistd.h>

#include "core/base/mem.h"
#include "core/protocol/gen/consumer_group_heartbeat_request.h"
#include "core/protocol/gen/consumer_group_heartbeat_response.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/find_coordinator_request.h"
#include "core/protocol/gen/find_coordinator_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/gen/offset_commit_request.h"
#include "core/protocol/gen/offset_commit_response.h"
#include "core/record/builder.h"
#include "tests/bench/bench_production.h"

#define RETRY_US 200000
#define TRIES_MAX 600
#define LEAVE_EPOCH (-1)

// ---- the group ----

static void find_coordinator(struct member *m, struct arena *arena)
{
    struct kclient_conn *conn = production_dial(m->load, 0);
    struct slice key = slice_str(m->group);
    struct kp_find_coordinator_response r;
    for (int tries = 0;; tries++) {
        production_call(
            conn, KP_API_FIND_COORDINATOR,
            &(struct kp_find_coordinator_request){.coordinator_keys = &key, .coordinator_keys_count = 1}, &r,
            arena);
        if (r.coordinators[0].error_code == KE_NONE || tries == TRIES_MAX)
            break;
        usleep(RETRY_US);
    }
    kclient_hangup(conn);
    production_check(r.coordinators[0].error_code, "FindCoordinator");
    m->coordinator = production_dial(m->load, r.coordinators[0].node_id - 1);
}

// Returns the error code. With `settles`, it reports what the member owns, and takes a new assignment.
static int heartbeat(struct member *m, bool settles, struct arena *arena)
{
    struct slice topic = slice_str(m->load->topic);
    struct kp_consumer_group_heartbeat_request_topic_partitions owned = {
        .topic_id = m->load->topic_id, .partitions = m->owned, .partitions_count = m->owned_count};
    struct kp_consumer_group_heartbeat_request q;
    struct kp_consumer_group_heartbeat_response r;
    kp_consumer_group_heartbeat_request_init(&q);
    q.group_id = slice_str(m->group);
    q.member_id = slice_str(m->id);
    q.member_epoch = m->epoch;
    if (settles) {
        q.rebalance_timeout_ms = m->load->options.timeout_ms;
        q.subscribed_topic_names = &topic;
        q.subscribed_topic_names_count = 1;
        q.topic_partitions = &owned;
        q.topic_partitions_count = m->owned_count > 0;
    }
    production_call(m->coordinator, KP_API_CONSUMER_GROUP_HEARTBEAT, &q, &r, arena);
    if (r.error_code)
        return r.error_code;
    m->epoch = r.member_epoch;
    if (settles && r.assignment) {
        m->owned_count =
            r.assignment->topic_partitions_count > 0 ? r.assignment->topic_partitions[0].partitions_count : 0;
        if (m->owned_count > 0)
            memcpy(m->owned, r.assignment->topic_partitions[0].partitions,
                   (size_t)m->owned_count * sizeof *m->owned);
    }
    return KE_NONE;
}

void production_join(struct member group[MEMBERS])
{
    struct arena arena;
    arena_init(&arena);
    int32_t partitions = group->load->partitions;
    for (struct member *m = group; m < group + MEMBERS; m++) {
        m->owned = mem_calloc((size_t)partitions, sizeof *m->owned);
        find_coordinator(m, &arena);
    }
    for (int tries = 0, settled = 0; settled < 2 * MEMBERS; tries++) { // the second round confirms the first
        struct member *m = &group[tries % MEMBERS];
        int error = heartbeat(m, true, &arena);
        if (tries == TRIES_MAX * MEMBERS || (error && !kafka_error_is_retriable(error)))
            errx(1, "%s does not settle: %s", m->group, kafka_error_name(error));
        settled = !error && m->owned_count == partitions / MEMBERS ? settled + 1 : 0;
        usleep(settled ? 0 : RETRY_US / MEMBERS);
    }
    arena_fini(&arena);
}

void production_commit(struct member *m)
{
    struct arena arena;
    arena_init(&arena);
    production_check(heartbeat(m, false, &arena), "ConsumerGroupHeartbeat");
    struct kp_offset_commit_request_offset_commit_request_topic topic = {
        .name = slice_str(m->load->topic), .topic_id = m->load->topic_id, .partitions_count = m->owned_count};
    topic.partitions = arena_alloc(&arena, (size_t)m->owned_count * sizeof *topic.partitions);
    for (int32_t i = 0; i < m->owned_count; i++)
        topic.partitions[i] = (struct kp_offset_commit_request_offset_commit_request_partition){
            .partition_index = m->owned[i],
            .committed_offset = m->positions[m->owned[i]],
            .committed_leader_epoch = -1,
            .committed_metadata = SLICE_LIT("")};
    const struct kp_offset_commit_request q = {.group_id = slice_str(m->group),
                                               .generation_id_or_member_epoch = m->epoch,
                                               .member_id = slice_str(m->id),
                                               .retention_time_ms = -1,
                                               .topics = &topic,
                                               .topics_count = 1};
    struct kp_offset_commit_response r;
    production_call(m->coordinator, KP_API_OFFSET_COMMIT, &q, &r, &arena);
    for (int32_t i = 0; i < r.topics[0].partitions_count; i++)
        production_check(r.topics[0].partitions[i].error_code, "OffsetCommit");
    arena_fini(&arena);
}

void production_leave(struct member *m)
{
    struct arena arena;
    arena_init(&arena);
    m->epoch = LEAVE_EPOCH;
    production_check(heartbeat(m, false, &arena), "ConsumerGroupHeartbeat");
    arena_fini(&arena);
}

// ---- the records ----

void production_seek(struct reader *r)
{
    struct member *m = r->member;
    struct arena arena;
    arena_init(&arena);
    r->conn = production_dial(m->load, r->broker);
    struct kp_list_offsets_request_list_offsets_topic topic = {.name = slice_str(m->load->topic)};
    topic.partitions = arena_alloc(&arena, (size_t)m->owned_count * sizeof *topic.partitions);
    for (int32_t i = 0; i < m->owned_count; i++)
        if (m->load->leaders[m->owned[i]] == r->broker)
            topic.partitions[topic.partitions_count++] =
                (struct kp_list_offsets_request_list_offsets_partition){
                    .partition_index = m->owned[i], .current_leader_epoch = -1, .timestamp = -1};
    struct kp_list_offsets_response ends;
    production_call(
        r->conn, KP_API_LIST_OFFSETS,
        &(struct kp_list_offsets_request){
            .replica_id = -1, .topics = &topic, .topics_count = 1, .timeout_ms = m->load->options.timeout_ms},
        &ends, &arena);
    for (int32_t i = 0; i < topic.partitions_count; i++) {
        production_check(ends.topics[0].partitions[i].error_code, "ListOffsets");
        m->positions[ends.topics[0].partitions[i].partition_index] = ends.topics[0].partitions[i].offset;
    }
    arena_fini(&arena);
}

static void add_row(struct kp_fetch_request_fetch_topic *topic, const struct member *m, int32_t index)
{
    struct kp_fetch_request_fetch_partition *row = &topic->partitions[topic->partitions_count++];
    kp_fetch_request_fetch_partition_init(row);
    row->partition = index;
    row->fetch_offset = m->positions[index];
    row->partition_max_bytes = 1 << 20;
}

static void read_batches(struct reader *r, int32_t index, struct slice bytes, struct codec_cache *cache)
{
    _Atomic int64_t *position = &r->member->positions[index];
    int64_t now = kclient_now_ns(), due_ns;
    for (struct batch_iter it = batch_iter_of(bytes); batch_iter_next(&it);) {
        struct record_iter records;
        struct record record;
        if (batch_check_crc(it.batch, NULL) != 0)
            errx(1, "partition %d has a batch with a wrong checksum", index);
        record_iter_init(&records, it.batch, cache, NULL);
        while (record_iter_next(&records, &record, NULL) == 0) {
            if (record.offset != (*position)++ || record.value.len < sizeof due_ns)
                errx(1, "partition %d has a wrong record at offset %lld", index, (long long)record.offset);
            memcpy(&due_ns, record.value.data, sizeof due_ns);
            hist_add(&r->latency, (uint64_t)(now - due_ns) / 1000);
            r->records++;
        }
        record_iter_fini(&records);
    }
}

void *production_read(void *reader)
{
    struct reader *r = reader;
    const struct member *m = r->member;
    struct codec_cache *cache = codec_cache_create();
    struct arena arena;
    arena_init(&arena);
    struct kp_fetch_request_fetch_topic topic = {.topic = slice_str(m->load->topic),
                                                 .topic_id = m->load->topic_id};
    topic.partitions = mem_calloc((size_t)m->owned_count, sizeof *topic.partitions);
    for (int32_t i = 0; i < m->owned_count; i++)
        if (m->load->leaders[m->owned[i]] == r->broker)
            add_row(&topic, m, m->owned[i]);
    struct kp_fetch_request q;
    kp_fetch_request_init(&q);
    q.max_wait_ms = 500;
    q.min_bytes = 1;
    q.max_bytes = 50 << 20;
    q.topics = &topic;
    for (q.session_epoch = 0; !m->load->stopping && (q.session_id || topic.partitions_count);
         q.session_epoch++) {
        struct kp_fetch_response response;
        q.topics_count = topic.partitions_count > 0;
        arena_reset(&arena);
        production_call(r->conn, KP_API_FETCH, &q, &response, &arena);
        production_check(response.error_code, "Fetch");
        if ((q.session_id = response.session_id) == 0)
            errx(1, "broker %d gives no fetch session", r->broker + 1);
        topic.partitions_count = 0;
        for (int32_t i = 0; response.responses_count > 0 && i < response.responses[0].partitions_count; i++) {
            const struct kp_fetch_response_partition_data *p = &response.responses[0].partitions[i];
            production_check(p->error_code, "Fetch");
            read_batches(r, p->partition_index, p->records.bytes, cache);
            if (p->records.bytes.len > 0)
                add_row(&topic, m, p->partition_index);
        }
    }
    mem_free(topic.partitions);
    arena_fini(&arena);
    codec_cache_destroy(cache);
    return NULL;
}
