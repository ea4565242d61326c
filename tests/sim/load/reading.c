// SPDX-License-Identifier: Apache-2.0
// Fetch and ListOffsets requests, what is in a session, and what comes back.
#include "tests/sim/load/reading.h"

#include <stdlib.h>
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/record/batch.h"

#define ANSWER_MS 10000
#define BACKOFF_MS_MIN 50
#define BACKOFF_MS_MAX 500

void reading_init(struct reading *r, struct client *c)
{
    memset(r, 0, sizeof *r);
    r->client = c;
    r->reset_policy = -2;
    r->version = (int16_t)client_between(c, 13, 17);
    r->isolation = (int8_t)client_between(c, 0, 1);
    r->wait_ms = (uint32_t)client_between(c, 20, 500);
    r->bytes = (uint32_t)client_between(c, 4096, 1u << 20);
    r->partition_bytes = (uint32_t)client_between(c, 512, 1u << 18);
    for (unsigned i = 0; i < WIRE_NODES_MAX; i++)
        r->sessions[i] = (struct session){.reading = r, .node = i};
}

void reading_fini(struct reading *r)
{
    while (r->first) {
        struct position *p = r->first;
        r->first = p->next;
        free(p);
    }
}

struct position *reading_find(struct reading *r, struct uuid topic_id, int32_t partition)
{
    for (struct position *p = r->first; p; p = p->next)
        if (p->partition == partition && uuid_equal(p->topic_id, topic_id))
            return p;
    return NULL;
}

struct position *reading_add(struct reading *r, const char *topic, struct uuid topic_id, int32_t partition,
                             int64_t from)
{
    struct position *p = calloc(1, sizeof *p), **at = &r->first;
    MUST(p != NULL);
    while (*at)
        at = &(*at)->next;
    p->reading = r;
    memcpy(p->topic, topic, strnlen(topic, sizeof p->topic - 1));
    p->topic_id = topic_id;
    p->partition = partition;
    p->offset = p->until = p->high_watermark = -1;
    p->reset_to = from;
    p->session_node = -1;
    *at = p;
    return p;
}

static void leave_session(struct position *p)
{
    // The session forgets it with the next request: a new one is the simplest way for what is rare.
    if (p->session_node >= 0)
        p->reading->sessions[p->session_node].id = p->reading->sessions[p->session_node].epoch = 0;
    p->session_node = -1;
}

void reading_remove(struct reading *r, struct position *p)
{
    struct position **at = &r->first;
    while (*at != p)
        at = &(*at)->next;
    leave_session(p);
    *at = p->next;
    free(p);
}

static void retry_later(struct position *p)
{
    struct client *c = p->reading->client;
    p->retry_ms = client_now_ms(c) + client_between(c, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
    topics_refresh_soon(&c->topics);
}

static void note_error(struct position *p, int error)
{
    struct sim_note n = {.kind = NOTE_READ_ERROR,
                         .topic = p->topic,
                         .topic_id = p->topic_id,
                         .partition = p->partition,
                         .producer_id = -1,
                         .offset = p->offset,
                         .error = error};
    if (error == KE_OFFSET_OUT_OF_RANGE && p->offset == p->sent_offset)
        n.asked_us = p->reading->sessions[p->sent_node].asked_us;
    client_note(p->reading->client, &n);
}

// ---- ListOffsets ----------------------------------------------------------------------------------------
static void took_offset(struct position *p, log_offset offset)
{
    if (!p->asked_end) {
        p->offset = offset;
        p->rewound = false;
        return;
    }
    p->until = offset;
    p->wants_end = false;
}

static void on_offsets(void *data, enum wire_outcome outcome, const void *answer)
{
    struct position *p = data;
    const struct kp_list_offsets_response *m = answer;
    p->asking = false;
    if (outcome == WIRE_ANSWERED && m->topics_count == 1 && m->topics[0].partitions_count == 1 &&
        m->topics[0].partitions[0].error_code == KE_NONE) {
        took_offset(p, m->topics[0].partitions[0].offset);
        return;
    }
    if (outcome == WIRE_ANSWERED && m->topics_count == 1 && m->topics[0].partitions_count == 1) {
        int error = m->topics[0].partitions[0].error_code;
        p->corrupt += error == KE_CORRUPT_MESSAGE || error == KE_KAFKA_STORAGE_ERROR;
        note_error(p, error);
    }
    retry_later(p);
}

static void ask_offset(struct position *p, unsigned node, leader_epoch epoch)
{
    struct client *c = p->reading->client;
    struct kp_list_offsets_request m;
    struct kp_list_offsets_request_list_offsets_topic t;
    struct kp_list_offsets_request_list_offsets_partition part;
    kp_list_offsets_request_init(&m);
    kp_list_offsets_request_list_offsets_topic_init(&t);
    kp_list_offsets_request_list_offsets_partition_init(&part);
    part.partition_index = p->partition;
    part.current_leader_epoch = epoch;
    p->asked_end = p->offset >= 0;
    part.timestamp = p->asked_end ? -1 : p->reset_to;
    t.name = slice_str(p->topic);
    t.partitions = &part;
    t.partitions_count = 1;
    m.replica_id = -1;
    m.isolation_level = p->reading->isolation;
    m.topics = &t;
    m.topics_count = 1;
    p->asking = true;
    struct wire_request q = {.node = node,
                             .api = KP_API_LIST_OFFSETS,
                             .version = 8,
                             .body = &m,
                             .timeout_ms = ANSWER_MS,
                             .done = on_offsets,
                             .data = p};
    wire_send(&c->wire, &q);
}

// ---- answers of Fetch -----------------------------------------------------------------------------------
static void read_batch(struct position *p, const uint8_t *batch, size_t size, log_offset expected,
                       const struct kp_fetch_response_partition_data *d)
{
    struct sim_note n = {.kind = NOTE_READ,
                         .topic = p->topic,
                         .topic_id = p->topic_id,
                         .partition = p->partition,
                         .producer_id = batch_producer_id(batch),
                         .producer_epoch = batch_producer_epoch(batch),
                         .sequence = batch_base_sequence(batch),
                         .count = (uint32_t)batch_count(batch),
                         .offset = batch_base_offset(batch),
                         .asked_epoch = p->sent_epoch,
                         .asked_us = p->reading->sessions[p->sent_node].asked_us,
                         .expected_offset = expected,
                         .high_watermark = d->high_watermark,
                         .log_start = d->log_start_offset,
                         .bytes = slice_of(batch, size)};
    p->reading->batches++;
    p->corrupt = 0;
    p->effort = (struct effort){0};
    if (batch_next_offset(batch) > p->offset && !p->rewound)
        p->offset = batch_next_offset(batch);
    client_note(p->reading->client, &n);
}

// Base offset and leader epoch are not under the checksum. Where the disk has rotted, what they say is
// believed only if it fits; elsewhere it is for the checkers to judge.
static bool is_plausible(const struct position *p, const uint8_t *batch,
                         const struct kp_fetch_response_partition_data *d)
{
    leader_epoch epoch = -1;
    int leader = topics_leader(&p->reading->client->topics, p->topic_id, p->partition, &epoch);
    struct sim_node *n =
        leader < 0 ? NULL : sim_cluster_node(p->reading->client->load->sim->cluster, (unsigned)leader);
    if (!n || vfs_faulty_rotten(world_host_disk(n->host)) == 0)
        return true;
    return batch_base_offset(batch) <= p->offset && batch_last_offset(batch) >= p->offset &&
           batch_next_offset(batch) <= d->high_watermark && batch_leader_epoch(batch) <= epoch;
}

static void read_records(struct position *p, const struct kp_fetch_response_partition_data *d)
{
    struct batch_iter it = batch_iter_of(d->records.bytes);
    log_offset before = p->offset, expected = p->sent_offset;
    while (batch_iter_next(&it)) {
        if (it.size < BATCH_HEADER_BYTES || batch_check_crc(it.batch, NULL) != 0 ||
            !is_plausible(p, it.batch, d)) {
            it.err = ERR_CORRUPT;
            break;
        }
        read_batch(p, it.batch, it.size, expected, d);
        expected = batch_next_offset(it.batch);
    }
    // A first batch that does not end where the answer does has a rotten length.
    bool whole = it.err == 0 || (it.err == ERR_AGAIN && (p->offset > before || p->rewound));
    if (!whole) {
        p->corrupt++;
        note_error(p, KE_CORRUPT_MESSAGE);
        retry_later(p);
    }
}

static void note_end(struct position *p)
{
    struct sim_note n = {.kind = NOTE_READ_END,
                         .topic = p->topic,
                         .topic_id = p->topic_id,
                         .partition = p->partition,
                         .producer_id = -1,
                         .asked_epoch = p->sent_epoch,
                         .asked_us = p->reading->sessions[p->sent_node].asked_us,
                         .high_watermark = p->high_watermark};
    client_note(p->reading->client, &n);
}

static void fetched(struct position *p, const struct kp_fetch_response_partition_data *d)
{
    if (d->error_code == KE_NONE) {
        p->high_watermark = d->high_watermark;
        note_end(p);
        if (d->records.bytes.data)
            read_records(p, d);
        return;
    }
    note_error(p, d->error_code);
    client_note_partition_error(p->reading->client, d->error_code, p->topic_id, p->partition);
    p->corrupt += d->error_code == KE_CORRUPT_MESSAGE || d->error_code == KE_KAFKA_STORAGE_ERROR;
    if (d->error_code == KE_OFFSET_OUT_OF_RANGE) {
        p->offset = -1;
        p->reset_to = p->reading->reset_policy;
        return;
    }
    retry_later(p);
}

static void begin_anew(struct session *s)
{
    s->id = s->epoch = 0;
    for (struct position *p = s->reading->first; p; p = p->next)
        if (p->session_node == (int)s->node)
            p->session_node = -1;
}

static void failed(struct session *s)
{
    struct client *c = s->reading->client;
    begin_anew(s);
    s->next_ms = client_now_ms(c) + client_between(c, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
    topics_refresh_soon(&c->topics);
}

static void on_fetched(void *data, enum wire_outcome outcome, const void *answer)
{
    struct session *s = data;
    struct reading *r = s->reading;
    const struct kp_fetch_response *m = answer;
    s->under_way = false;
    if (outcome != WIRE_ANSWERED || m->error_code != KE_NONE) {
        failed(s);
        return;
    }
    if (s->epoch == 0)
        s->id = m->session_id;
    if (s->id != 0)
        s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;
    else
        begin_anew(s); // the broker has no room for a session
    for (int32_t i = 0; i < m->responses_count; i++) {
        for (int32_t k = 0; k < m->responses[i].partitions_count; k++) {
            const struct kp_fetch_response_partition_data *d = &m->responses[i].partitions[k];
            struct position *p = reading_find(r, m->responses[i].topic_id, d->partition_index);
            // The partition may have moved on to another leader's session meanwhile.
            if (p && p->offset >= 0 && p->sent_node == s->node)
                fetched(p, d);
        }
    }
    for (struct position *p = r->first; p; p = p->next)
        if (p->sent_node == s->node && p->offset >= 0 && p->offset >= p->high_watermark &&
            p->retry_ms * 1000 <= s->asked_us)
            p->effort = (struct effort){0};
    reading_step(r);
}

// ---- making a Fetch -------------------------------------------------------------------------------------
static bool is_at_end(const struct position *p)
{
    return p->until >= 0 && p->offset >= p->until;
}

// Is it to be fetched from this node now?
static bool wants(struct position *p, unsigned node, leader_epoch *epoch)
{
    struct client *c = p->reading->client;
    return p->offset >= 0 && !p->wants_end && !is_at_end(p) && client_now_ms(c) >= p->retry_ms &&
           topics_leader(&c->topics, p->topic_id, p->partition, epoch) == (int)node;
}

struct making {
    struct kp_fetch_request m;
    struct kp_fetch_request_fetch_topic *topics;
    struct kp_fetch_request_fetch_partition *partitions;
    struct kp_fetch_request_forgotten_topic *forgotten;
    int32_t *forgotten_partitions;
};

static void list(struct making *x, struct position *p, leader_epoch epoch)
{
    struct kp_fetch_request_fetch_topic *t = &x->topics[x->m.topics_count];
    struct kp_fetch_request_fetch_partition *f = &x->partitions[x->m.topics_count++];
    kp_fetch_request_fetch_topic_init(t);
    kp_fetch_request_fetch_partition_init(f);
    f->partition = p->partition;
    f->current_leader_epoch = epoch;
    f->fetch_offset = p->offset;
    f->partition_max_bytes = (int32_t)p->reading->partition_bytes;
    t->topic_id = p->topic_id;
    t->partitions = f;
    t->partitions_count = 1;
    p->sent_offset = p->offset;
    p->rewound = false;
    p->sent_epoch = epoch;
}

static void forget(struct making *x, struct position *p)
{
    struct kp_fetch_request_forgotten_topic *t = &x->forgotten[x->m.forgotten_topics_data_count];
    kp_fetch_request_forgotten_topic_init(t);
    x->forgotten_partitions[x->m.forgotten_topics_data_count++] = p->partition;
    t->topic_id = p->topic_id;
    t->partitions = &x->forgotten_partitions[x->m.forgotten_topics_data_count - 1];
    t->partitions_count = 1;
    p->session_node = -1;
}

static void fill(struct making *x, struct session *s)
{
    for (struct position *p = s->reading->first; p; p = p->next) {
        leader_epoch epoch = -1;
        bool in = p->session_node == (int)s->node;
        if (wants(p, s->node, &epoch)) {
            if (!in)
                leave_session(p);
            if (!in || p->sent_offset != p->offset || p->sent_epoch != epoch)
                list(x, p, epoch);
            p->session_node = (int)s->node;
            p->sent_node = s->node;
        } else if (in) {
            forget(x, p);
        }
    }
}

static void fetch(struct session *s, size_t count)
{
    struct reading *r = s->reading;
    struct making x = {.topics = calloc(count, sizeof *x.topics),
                       .partitions = calloc(count, sizeof *x.partitions),
                       .forgotten = calloc(count, sizeof *x.forgotten),
                       .forgotten_partitions = calloc(count, sizeof *x.forgotten_partitions)};
    MUST(x.topics && x.partitions && x.forgotten && x.forgotten_partitions);
    kp_fetch_request_init(&x.m);
    x.m.replica_id = -1;
    x.m.max_wait_ms = (int32_t)r->wait_ms;
    x.m.min_bytes = 1;
    x.m.max_bytes = (int32_t)r->bytes;
    x.m.isolation_level = r->isolation;
    x.m.session_id = s->id;
    x.m.session_epoch = s->epoch;
    x.m.topics = x.topics;
    x.m.forgotten_topics_data = x.forgotten;
    x.m.rack_id = slice_str("");
    if (s->epoch == 0)
        begin_anew(s);
    fill(&x, s);
    s->under_way = true;
    s->asked_us = world_now(r->client->load->sim->world);
    struct wire_request q = {.node = s->node,
                             .api = KP_API_FETCH,
                             .version = r->version,
                             .body = &x.m,
                             .timeout_ms = ANSWER_MS,
                             .wait_ms = r->wait_ms,
                             .done = on_fetched,
                             .data = s};
    wire_send(&r->client->wire, &q);
    free(x.topics);
    free(x.partitions);
    free(x.forgotten);
    free(x.forgotten_partitions);
}

void reading_step(struct reading *r)
{
    struct client *c = r->client;
    uint64_t now = client_now_ms(c);
    bool from[WIRE_NODES_MAX] = {false};
    size_t count = 0;
    for (struct position *p = r->first; p; p = p->next) {
        leader_epoch epoch = -1;
        int leader = topics_leader(&c->topics, p->topic_id, p->partition, &epoch);
        count++;
        if (leader < 0 || now < p->retry_ms || p->asking)
            continue;
        if (p->offset < 0 || p->wants_end) {
            ask_offset(p, (unsigned)leader, epoch);
        } else if (!is_at_end(p)) {
            from[leader] = true;
        }
    }
    for (unsigned i = 0; i < WIRE_NODES_MAX; i++)
        if (from[i] && !r->sessions[i].under_way && now >= r->sessions[i].next_ms)
            fetch(&r->sessions[i], count);
}
