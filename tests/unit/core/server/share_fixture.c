// SPDX-License-Identifier: Apache-2.0
// Share group members and a stand-in for the share coordinator.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "core/protocol/gen/share_acknowledge_request.h"
#include "core/protocol/gen/share_acknowledge_response.h"
#include "core/record/batch.h"
#include "core/record/builder.h"
#include "core/record/marker.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/share/dead_letters.h"
#include "core/server/share/share_leader.h"
#include "core/server/share/state_client.h"
#include "storage/store/directory_store.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/core/server/share_fixture.h"

#define VERSION 2
#define HELD_CALLS_MAX 8
#define ACKS_MAX 4
#define SETTLE_MS 20

struct fixture f;
struct fake_coordinator coordinator;
static struct member members[4];
static struct share_state_call *held[HELD_CALLS_MAX];
static int held_count;
static struct vfs_faulty *bucket; // behind f.store

static void on_broker(void (*fn)(void *data), void *data)
{
    assert_true(world_call(world_host_node(f.host), fn, data));
    world_run(f.world, SETTLE_MS);
}

static void add_text(char *text, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
static void add_text(char *text, size_t size, const char *format, ...)
{
    size_t len = strlen(text);
    va_list args;
    if (len > 0 && len + 1 < size)
        text[len++] = ' ';
    va_start(args, format);
    (void)vsnprintf(text + len, size - len, format, args);
    va_end(args);
}

// ---- the coordinator

struct later {
    struct node_task task;
    struct share_state_call *call;
    struct dead_letter_write *letters;
};

static void answer(struct share_state_call *call)
{
    struct share_state *stored = &coordinator.states[call->key.partition];
    assert_true(slice_equal_str(call->key.group, SHARE_GROUP));
    call->error = coordinator.error;
    if (call->error == KE_NONE && call->state.leader_epoch < stored->leader_epoch)
        call->error = KE_FENCED_LEADER_EPOCH;
    if (call->error == KE_NONE && call->op == SHARE_STATE_WRITE &&
        call->state.state_epoch < stored->state_epoch)
        call->error = KE_FENCED_STATE_EPOCH;
    if (call->error == KE_NONE && call->op == SHARE_STATE_READ) {
        stored->leader_epoch = call->state.leader_epoch;
        stored->batches = coordinator.batches[call->key.partition];
        call->state = *stored;
    } else if (call->error == KE_NONE) {
        assert_in_range(call->state.batches_count, 0, SHARE_STORED_BATCHES_MAX);
        *stored = call->state;
        for (int32_t i = 0; i < stored->batches_count; i++)
            coordinator.batches[call->key.partition][i] = stored->batches[i];
    }
    call->done(call);
}

// One range per attempt.
static void write_letters(struct dead_letter_write *w)
{
    const struct dead_letter_range *r = w->ranges;
    w->error = coordinator.letter_error;
    w->written_last = r->last;
    if (w->error == KE_NONE)
        add_text(coordinator.letters, sizeof coordinator.letters, "%lld-%lldx%d%s", (long long)r->first,
                 (long long)r->last, r->count, r->exhausted ? "!" : "");
    w->done(w);
}

static void run_later(struct node_task *t)
{
    struct later later = *(struct later *)t;
    mem_free(t);
    if (later.call)
        answer(later.call);
    else
        write_letters(later.letters);
}

static void post(struct later later)
{
    later.task.run = run_later;
    node_loop_post(f.broker.loops[0].requests.loop, mem_dup(&later, sizeof later));
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
void __wrap_share_state_send(struct broker_loop *loop, struct share_state_call *call);
void __wrap_share_state_send(struct broker_loop *loop, struct share_state_call *call)
{
    coordinator.reads += call->op == SHARE_STATE_READ;
    coordinator.writes += call->op == SHARE_STATE_WRITE;
    assert_true(held_count < HELD_CALLS_MAX);
    if (coordinator.holds)
        held[held_count++] = call;
    else
        post((struct later){.call = call});
}

void __wrap_dead_letters_write(struct broker_loop *loop, struct dead_letter_write *w);
void __wrap_dead_letters_write(struct broker_loop *loop, struct dead_letter_write *w)
{
    post((struct later){.letters = w});
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static void release_calls(void *unused)
{
    for (int i = 0; i < held_count; i++)
        post((struct later){.call = held[i]});
    held_count = 0;
}

void share_release_calls(void)
{
    on_broker(release_calls, NULL);
}

// ---- the broker

static void add_queue(struct record_list *l)
{
    static int32_t replicas[] = {1, 2};
    struct kp_feature_level_record *feature =
        &record_list_add(l, METADATA_FEATURE_LEVEL, 0)->body.feature_level;
    feature->name = SLICE_LIT(FEATURE_SHARE_VERSION);
    feature->feature_level = SHARE_VERSION_DEAD_LETTERS;
    struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
    t->name = SLICE_LIT("queue");
    t->topic_id = SHARE_TOPIC_ID;
    for (int32_t i = 0; i < SHARE_PARTITIONS; i++) {
        struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 0)->body.partition;
        p->topic_id = SHARE_TOPIC_ID;
        p->partition_id = i;
        p->replicas = p->isr = replicas;
        p->replicas_count = 2;
        p->isr_count = 1;
        p->leader = 1;
        p->leader_epoch = p->partition_epoch = 0;
    }
}

static void create_leader(void *unused)
{
    share_leader_create(&f.broker);
}

int share_start(void **unused)
{
    coordinator = (struct fake_coordinator){0};
    held_count = 0;
    fixture_start(&f, 27);
    fixture_change(&f, add_queue);
    on_broker(create_leader, NULL);
    return 0;
}

static void stop_leader(void *unused)
{
    share_leader_stop(&f.broker);
}

// Nothing may be left once the members have gone.
int share_stop(void **unused)
{
    for (unsigned i = 0; i < 4; i++)
        if (f.clients[i].conn)
            member_disconnect(&(struct member){.client = &f.clients[i]});
    coordinator.holds = false;
    share_release_calls();
    on_broker(stop_leader, NULL);
    assert_int_equal(f.broker.share_leader->sessions_count, 0);
    assert_true(list_is_empty(&f.broker.share_leader->loops[0].partitions));
    assert_true(!f.broker.share_leader->budget || f.broker.share_leader->budget->used == 0);
    fixture_stop_broker(&f);
    if (f.store) {
        store_close(f.store);
        vfs_faulty_free(bucket);
    }
    fixture_stop(&f);
    return 0;
}

void share_open_store(void)
{
    bucket = vfs_faulty_new(1);
    f.store = directory_store_open(vfs_faulty_fs(bucket), "/bucket", 1, 1);
}

static void (*more_records)(struct record_list *l);

static void add_queue_and_more(struct record_list *l)
{
    add_queue(l);
    if (more_records)
        more_records(l);
}

void share_restart(void (*more)(struct record_list *l))
{
    more_records = more;
    f.more_topics = add_queue_and_more;
    fixture_restart(&f, true);
    on_broker(create_leader, NULL);
}

static struct kp_config_record setting;

static void add_setting(struct record_list *l)
{
    record_list_add(l, METADATA_CONFIG, 0)->body.config = setting;
}

void share_set(int8_t resource_type, const char *name, const char *key, const char *value)
{
    setting = (struct kp_config_record){.resource_type = resource_type,
                                        .resource_name = slice_str(name),
                                        .name = slice_str(key),
                                        .value = slice_str(value)};
    fixture_change(&f, add_setting);
}

void share_set_group(const char *key, const char *value)
{
    share_set(CONFIG_RESOURCE_GROUP, SHARE_GROUP, key, value);
}

static broker_id elected;

static void add_election(struct record_list *l)
{
    struct kp_partition_change_record *p =
        &record_list_add(l, METADATA_PARTITION_CHANGE, 0)->body.partition_change;
    p->topic_id = SHARE_TOPIC_ID;
    p->partition_id = 0;
    p->leader = elected;
    p->isr = &elected;
    p->isr_count = 1;
}

void share_elect(broker_id leader)
{
    elected = leader;
    fixture_change(&f, add_election);
}

struct partition *share_replica(partition_id index)
{
    return replica_table_get(&f.broker.replicas->topics, SHARE_TOPIC_ID, index);
}

static void collect(void *out)
{
    struct arena *arena = mem_alloc(sizeof *arena); // of the node, whose memory the test does not free
    arena_init(arena);
    *(struct share_figures *)out = share_figures_collect(&f.broker, arena);
}

struct share_figures share_figures(void)
{
    struct share_figures out;
    on_broker(collect, &out);
    return out;
}

// ---- the log

struct appending {
    partition_id index;
    int32_t gap;
    struct append_entry entry;
};

static void append(void *data)
{
    struct appending *a = data;
    struct partition *p = share_replica(a->index);
    struct wake_list wl = {.count = 0};
    p->state.log_end += a->gap;
    assert_int_equal(partition_append(p, &(struct append_entry *){&a->entry}, world_host_wall(f.host), &wl),
                     0);
    assert_int_equal(a->entry.error, KE_NONE);
    wake_list_send(&wl);
}

static struct append_entry entry_of(struct slice batch)
{
    return (struct append_entry){
        .batch = arena_dup(&f.arena, batch.data, batch.len), .size = batch.len, .admitted = true, .acks = 1};
}

void share_append_batch(partition_id index, struct slice batch)
{
    on_broker(append, &(struct appending){.index = index, .entry = entry_of(batch)});
}

void share_append(partition_id index, int32_t records)
{
    share_append_batch(index, fixture_batch(&f, records, -1, -1));
}

void share_append_after_gap(int32_t gap, int32_t records)
{
    on_broker(append, &(struct appending){.gap = gap, .entry = entry_of(fixture_batch(&f, records, -1, -1))});
}

static struct builder_options options_of(int64_t producer_id)
{
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    options.producer_id = producer_id;
    options.producer_epoch = 0;
    options.transactional = true;
    return options;
}

void share_append_transactional(int64_t producer_id, int32_t sequence, int32_t records)
{
    struct builder_options options = options_of(producer_id);
    struct builder b;
    struct slice batch;
    options.base_sequence = sequence;
    builder_init(&b, &options);
    for (int32_t i = 0; i < records; i++)
        builder_append(&b, 1000, SLICE_NULL, SLICE_LIT("v"), NULL, 0);
    assert_int_equal(builder_finish(&b, &batch, NULL), 0);
    share_append_batch(0, batch);
    builder_fini(&b);
}

void share_end_transaction(int64_t producer_id, bool commit)
{
    struct builder_options options = options_of(producer_id);
    struct builder b;
    struct slice batch;
    builder_init(&b, &options);
    assert_int_equal(builder_marker(&b, &options, commit, 0, 1000, &batch), 0);
    struct appending a = {.entry = entry_of(batch)};
    a.entry.marker = &(struct txn_marker){.producer_id = producer_id, .commit = commit};
    a.entry.arrival = INT64_MAX;
    on_broker(append, &a);
    builder_fini(&b);
}

static void trim(void *offset)
{
    struct wake_list wl = {.count = 0};
    log_offset target;
    log_offset low;
    assert_int_equal(partition_delete_records(share_replica(0), *(log_offset *)offset, &target, &low, &wl),
                     KE_NONE);
    wake_list_send(&wl);
}

void share_trim(log_offset log_start)
{
    on_broker(trim, &log_start);
}

// ---- members

struct member *member_connect(unsigned number, int32_t partitions)
{
    struct member *m = &members[number];
    *m = (struct member){.client = fixture_connect(&f, number), .id = {'m', (char)('0' + number)}};
    m->topic = (struct kp_share_fetch_request_fetch_topic){
        .topic_id = SHARE_TOPIC_ID, .partitions = m->partitions, .partitions_count = partitions};
    for (int32_t i = 0; i < partitions; i++)
        m->partitions[i].partition_index = i;
    m->request = (struct kp_share_fetch_request){.group_id = SLICE_LIT(SHARE_GROUP),
                                                 .member_id = slice_str(m->id),
                                                 .min_bytes = 1,
                                                 .max_bytes = INT32_MAX,
                                                 .max_records = 500,
                                                 .batch_size = 500,
                                                 .topics = &m->topic,
                                                 .topics_count = 1};
    return m;
}

static void close_connection(void *client)
{
    node_conn_close(((struct client *)client)->conn, false);
}

void member_disconnect(struct member *m)
{
    assert_true(world_call(world_host_node(f.client_host), close_connection, m->client));
    world_run(f.world, SETTLE_MS);
}

void member_add_ack(struct member *m, log_offset first, log_offset last, const char *types)
{
    static const char letters[] = "garxn?";
    struct kp_share_fetch_request_fetch_partition *p = m->partitions;
    int8_t *numbers = arena_alloc(&f.arena, strlen(types) + 1);
    for (size_t i = 0; types[i]; i++)
        numbers[i] = (int8_t)(strchr(letters, types[i]) - letters);
    if (p->acknowledgement_batches_count == 0)
        p->acknowledgement_batches = arena_alloc(&f.arena, ACKS_MAX * sizeof *p->acknowledgement_batches);
    p->acknowledgement_batches[p->acknowledgement_batches_count++] =
        (struct kp_share_fetch_request_acknowledgement_batch){.first_offset = first,
                                                              .last_offset = last,
                                                              .acknowledge_types = numbers,
                                                              .acknowledge_types_count =
                                                                  (int32_t)strlen(types)};
}

static void send(struct member *m, int16_t api, const void *request)
{
    client_send(m->client, api, VERSION, request);
    m->request.share_session_epoch++;
    m->partitions[0].acknowledgement_batches_count = 0;
    world_run(f.world, SETTLE_MS);
}

void member_send_fetch(struct member *m, int32_t wait_ms)
{
    m->request.max_wait_ms = wait_ms;
    send(m, KP_API_SHARE_FETCH, &m->request);
}

// The response has exactly the batches that the acquired ranges touch, in order.
static void check_records(const share_fetched *p)
{
    int64_t wanted = 0;
    int64_t found = 0;
    log_offset next = 0;
    for (int32_t i = 0; i < p->acquired_records_count; i++)
        wanted += p->acquired_records[i].last_offset - p->acquired_records[i].first_offset + 1;
    for (struct batch_iter it = batch_iter_of(p->records.bytes); batch_iter_next(&it);) {
        int64_t before = found;
        assert_true(batch_base_offset(it.batch) >= next);
        next = batch_next_offset(it.batch);
        for (log_offset o = batch_base_offset(it.batch); o < next; o++)
            for (int32_t i = 0; i < p->acquired_records_count; i++)
                found += o >= p->acquired_records[i].first_offset && o <= p->acquired_records[i].last_offset;
        assert_true(found > before);
    }
    assert_int_equal(found, wanted);
}

const char *member_receive(struct member *m)
{
    static char text[512];
    struct kp_share_fetch_response *r = m->response = client_receive(m->client, KP_API_SHARE_FETCH, VERSION);
    text[0] = '\0';
    if (r->error_code != KE_NONE)
        return kafka_error_name(r->error_code);
    assert_in_range(r->responses_count, 0, 1);
    for (int32_t i = 0; r->responses_count > 0 && i < r->responses->partitions_count; i++) {
        const share_fetched *p = &r->responses->partitions[i];
        check_records(p);
        if (p->acknowledge_error_code != KE_NONE)
            add_text(text, sizeof text, "ack:%s", kafka_error_name(p->acknowledge_error_code));
        if (p->error_code != KE_NONE)
            add_text(text, sizeof text, "%s", kafka_error_name(p->error_code));
        if (p->partition_index > 0 && p->acquired_records_count > 0)
            add_text(text, sizeof text, "%d:", p->partition_index);
        for (int32_t k = 0; k < p->acquired_records_count; k++)
            add_text(text, sizeof text, "%lld-%lldx%d", (long long)p->acquired_records[k].first_offset,
                     (long long)p->acquired_records[k].last_offset, p->acquired_records[k].delivery_count);
    }
    return text;
}

const char *member_fetch(struct member *m)
{
    member_send_fetch(m, 500);
    return member_receive(m);
}

void member_send_acks(struct member *m)
{
    struct kp_share_acknowledge_request_acknowledgement_batch batches[ACKS_MAX];
    struct kp_share_acknowledge_request_acknowledge_partition p = {
        .acknowledgement_batches = batches,
        .acknowledgement_batches_count = m->partitions[0].acknowledgement_batches_count};
    for (int32_t i = 0; i < p.acknowledgement_batches_count; i++) {
        const struct kp_share_fetch_request_acknowledgement_batch *b =
            &m->partitions[0].acknowledgement_batches[i];
        batches[i] = (struct kp_share_acknowledge_request_acknowledgement_batch){
            .first_offset = b->first_offset,
            .last_offset = b->last_offset,
            .acknowledge_types = b->acknowledge_types,
            .acknowledge_types_count = b->acknowledge_types_count};
    }
    struct kp_share_acknowledge_request_acknowledge_topic t = {
        .topic_id = m->topic.topic_id, .partitions = &p, .partitions_count = 1};
    struct kp_share_acknowledge_request in = {.group_id = m->request.group_id,
                                              .member_id = m->request.member_id,
                                              .share_session_epoch = m->request.share_session_epoch,
                                              .is_renew_ack = m->request.is_renew_ack,
                                              .topics = &t,
                                              .topics_count = 1};
    send(m, KP_API_SHARE_ACKNOWLEDGE, &in);
}

int16_t member_receive_acks(struct member *m)
{
    const struct kp_share_acknowledge_response *r =
        client_receive(m->client, KP_API_SHARE_ACKNOWLEDGE, VERSION);
    return (int16_t)(r->error_code != KE_NONE ? r->error_code : r->responses->partitions->error_code);
}

int16_t member_ack(struct member *m, log_offset first, log_offset last, const char *types)
{
    member_add_ack(m, first, last, types);
    member_send_acks(m);
    return member_receive_acks(m);
}
