// SPDX-License-Identifier: Apache-2.0
// Collects one batch per partition and sends them to all leaders at once.
//
// At most one request per leader is in flight, which keeps each partition in order. After a retriable error
// the same batch goes to the current leader. A batch that is refused for its size or for one of its records
// is sent again in smaller parts. A permanent failure ends that partition, but the others finish, so every
// line before the reported one is stored. In a transaction, it ends them all.
#include "tools/kraft-admin/records/producer.h"

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/base/unit_text.h"
#include "core/config/check.h"
#include "core/protocol/gen/init_producer_id_request.h"
#include "core/protocol/gen/init_producer_id_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "tools/kraft-admin/topics/configs.h"

#define PRODUCE_VERSION_MAX 12                // the last version that names topics
#define LEADERS_MAX 64                        // contacted in one round
#define GATHERED_BYTES_MAX ((size_t)16 << 20) // in all lanes, unless batch_bytes is more; bounds a request
#define SQUEEZE_ZSTD_LEVEL 19                 // higher ones need a larger window in every reader

struct origin {
    int64_t line;     // of the input
    enum codec codec; // for a batch that begins with this record
};

struct lane {
    struct builder gathered; // all records of this flush
    struct builder part;     // some of them, after a split
    struct slice whole;      // `gathered` as a finished batch
    struct slice batch;      // what to send next: `whole`, the finished `part`, or null
    struct origin *origins;  // of each gathered record
    size_t origins_room;     // capacity of `origins`
    int32_t done;            // gathered records that are acknowledged
    int32_t leader;          // -1 if unknown
    int32_t sequence;        // of the first unacknowledged record
    int16_t error;           // of the last attempt
    bool enlisted;           // the transaction has this partition
};

struct header_list {
    struct record_header *items; // owned
    int32_t room;                // capacity of `items`
};

static void set_leaders(struct producer *p, const struct kp_metadata_response *m)
{
    for (int32_t i = 0; i < p->lanes_count; i++)
        p->lanes[i].leader = -1;
    for (int32_t i = 0; i < m->topics[0].partitions_count; i++) {
        int32_t index = m->topics[0].partitions[i].partition_index;
        if (index >= 0 && index < p->lanes_count)
            p->lanes[index].leader = m->topics[0].partitions[i].leader_id;
    }
}

// ---- batches

static void lane_clear(struct producer *p, struct lane *l)
{
    if (l->gathered.cap > GATHERED_BYTES_MAX / (size_t)p->lanes_count) { // too much to keep in every lane
        builder_fini(&l->gathered);
        builder_fini(&l->part);
        builder_init(&l->gathered, &p->opts);
        builder_init(&l->part, &p->opts);
        mem_free(l->origins);
        l->origins = NULL;
        l->origins_room = 0;
    }
    builder_reset(&l->gathered, &p->opts);
    l->batch = l->whole = SLICE_NULL;
    l->done = 0;
}

static const char *position_name(const struct producer *p)
{
    return p->position_name ? p->position_name : "line";
}

static void lane_fail(struct producer *p, struct lane *l, const char *what, struct slice why)
{
    p->status = admin_refused(p->a, "%s %lld: %s-%d: %s: " SLICE_FMT, position_name(p),
                              (long long)l->origins[l->done].line, p->topic, (int)(l - p->lanes), what,
                              SLICE_ARG(why));
    lane_clear(p, l);
}

static void seal(struct producer *p, struct lane *l, struct builder *b)
{
    b->opts.codec = l->origins[l->done].codec;
    b->opts.base_sequence = p->idempotent ? l->sequence : -1;
    if (builder_finish(b, &l->batch, &p->a->err))
        lane_fail(p, l, "cannot build a batch", slice_str(p->a->err.text));
}

static size_t bytes_of(const struct producer_record *r)
{
    return builder_record_bound(r->key, r->value, r->headers, r->headers_count);
}

static bool has_room(const struct producer *p, const struct builder *b, const struct producer_record *r)
{
    return b->count == 0 || builder_size(b) + bytes_of(r) <= p->batch_bytes;
}

static void append(struct builder *b, const struct producer_record *r)
{
    builder_append(b, r->timestamp, r->key, r->value, r->headers, r->headers_count);
}

// The headers are valid until the next call with the same `list`.
static struct producer_record unpack(const struct record *r, struct header_list *list)
{
    struct slice rest = r->headers;
    if (r->headers_count > list->room) {
        list->room = r->headers_count;
        list->items = mem_realloc(list->items, (size_t)list->room * sizeof *list->items);
    }
    for (int32_t i = 0; i < r->headers_count; i++)
        (void)record_header_next(&rest, &list->items[i]);
    return (struct producer_record){r->timestamp, r->key, r->value, list->items, r->headers_count, -1};
}

static void build_next_part(struct producer *p, struct lane *l, int level)
{
    struct record_iter it;
    struct record r;
    struct codec_cache *cache = codec_cache_create();
    builder_reset(&l->part, &p->opts);
    l->part.opts.level = level;
    record_iter_init(&it, l->whole.data, cache, NULL);
    struct header_list headers = {0};
    while (record_iter_next(&it, &r, &p->a->err) == 0) {
        struct producer_record next = unpack(&r, &headers);
        if (!has_room(p, &l->part, &next))
            break;
        if (r.offset >= l->done)
            append(&l->part, &next);
    }
    mem_free(headers.items);
    record_iter_fini(&it);
    codec_cache_destroy(cache);
    if (l->part.count == 0)
        lane_fail(p, l, "cannot split a batch", slice_str(p->a->err.text));
    else
        seal(p, l, &l->part);
}

static const struct builder *in_flight(const struct lane *l)
{
    return l->batch.data == l->whole.data ? &l->gathered : &l->part;
}

static void acknowledge(struct producer *p, struct lane *l)
{
    int32_t count = in_flight(l)->count;
    p->records += count;
    p->bytes += (int64_t)l->batch.len;
    l->sequence = (int32_t)(((int64_t)l->sequence + count) & INT32_MAX);
    l->done += count;
    if (l->done < l->gathered.count)
        build_next_part(p, l, p->opts.level);
    else
        lane_clear(p, l);
}

static int squeeze_level(enum codec codec)
{
    switch (codec) {
    case CODEC_GZIP:
        return CODEC_GZIP_LEVEL_MAX;
    case CODEC_LZ4:
        return CODEC_LZ4_LEVEL_MAX;
    case CODEC_ZSTD:
        return SQUEEZE_ZSTD_LEVEL;
    default:
        return CODEC_LEVEL_DEFAULT;
    }
}

static void take_result(struct producer *p, struct lane *l, int16_t error, struct slice message)
{
    const struct builder_options *sent = &in_flight(l)->opts;
    bool too_large = error == KE_MESSAGE_TOO_LARGE || error == KE_RECORD_LIST_TOO_LARGE;
    bool splittable = too_large || error == KE_INVALID_RECORD;
    l->error = KE_NONE;
    if (error == KE_NONE || error == KE_DUPLICATE_SEQUENCE_NUMBER) {
        acknowledge(p, l);
    } else if (splittable && in_flight(l)->count > 1) {
        p->batch_bytes = builder_size(in_flight(l)) / 2;
        build_next_part(p, l, p->opts.level);
    } else if (p->squeezes && too_large && sent->level != squeeze_level(sent->codec)) {
        build_next_part(p, l, squeeze_level(sent->codec));
    } else if (kafka_error_is_retriable(error)) {
        l->error = error;
    } else {
        lane_fail(p, l, kafka_error_name(error), message.len ? message : slice_str(kafka_error_text(error)));
    }
}

// ---- sending

// Sends the batches that `leader` is to get. 0: sent (or nothing to send); else the connection's error.
static int send_to(struct producer *p, int32_t leader, int *version)
{
    struct kp_produce_request q;
    struct kp_produce_request_topic_produce_data topic;
    struct kclient_conn *conn;
    struct kp_produce_request_partition_produce_data *rows =
        arena_alloc(&p->a->arena, (size_t)p->lanes_count * sizeof(*rows));
    kp_produce_request_init(&q);
    kp_produce_request_topic_produce_data_init(&topic);
    if (p->transaction)
        q.transactional_id = slice_str(p->transaction->client.id);
    q.acks = p->acks;
    q.timeout_ms = p->a->client->opts.timeout_ms;
    topic.name = slice_str(p->topic);
    topic.partition_data = rows;
    for (int32_t i = 0; i < p->lanes_count; i++)
        if (p->lanes[i].leader == leader && p->lanes[i].batch.data) {
            struct kp_produce_request_partition_produce_data *row = &rows[topic.partition_data_count++];
            kp_produce_request_partition_produce_data_init(row);
            row->index = i;
            row->records.bytes = p->lanes[i].batch;
        }
    q.topic_data = &topic;
    q.topic_data_count = 1;
    int rc = kclient_node(p->a->client, leader, &conn, &p->a->err);
    if (rc)
        return rc;
    *version = kclient_version(conn, KP_API_PRODUCE,
                               p->transaction ? TRANSACTION_PRODUCE_VERSION : PRODUCE_VERSION_MAX);
    if (*version < 0)
        return err_set(&p->a->err, ERR_UNSUPPORTED,
                       "broker %d and this tool have no version of Produce in common", leader);
    return kclient_send(conn, KP_API_PRODUCE, *version, &q, &p->a->err);
}

// Returns 0 or the connection's error.
static int receive_from(struct producer *p, int32_t leader, int version)
{
    struct kp_produce_response r;
    struct kclient_conn *conn;
    if (p->acks == 0) {
        for (int32_t i = 0; i < p->lanes_count; i++)
            if (p->lanes[i].leader == leader && p->lanes[i].batch.data)
                take_result(p, &p->lanes[i], KE_NONE, SLICE_NULL);
        return 0;
    }
    int rc = kclient_node(p->a->client, leader, &conn, &p->a->err);
    if (rc || (rc = kclient_receive(conn, KP_API_PRODUCE, version, &r, &p->a->arena, &p->a->err)) != 0)
        return rc;
    for (int32_t i = 0; r.responses_count == 1 && i < r.responses[0].partition_responses_count; i++) {
        const struct kp_produce_response_partition_produce_response *row =
            &r.responses[0].partition_responses[i];
        // The batch's message only counts the records that were refused.
        bool explained =
            row->record_errors_count > 0 && row->record_errors[0].batch_index_error_message.len > 0;
        struct slice message =
            explained ? row->record_errors[0].batch_index_error_message : row->error_message;
        if (row->index >= 0 && row->index < p->lanes_count && p->lanes[row->index].batch.data)
            take_result(p, &p->lanes[row->index], row->error_code, message);
    }
    return 0;
}

// A broker closes the connection without a response if a request is too long. If its limit shows that this
// has happened, the largest batch is treated as refused for its size.
static void check_request_limit(struct producer *p, int32_t leader)
{
    struct admin *a = p->a;
    struct lane *largest = NULL;
    int64_t bytes = 0, limit;
    for (struct lane *l = p->lanes; l < p->lanes + p->lanes_count; l++) {
        if (l->leader != leader || !l->batch.data)
            continue;
        bytes += (int64_t)l->batch.len;
        largest = !largest || l->batch.len > largest->batch.len ? l : largest;
    }
    struct errmsg lost = a->err;
    struct slice text;
    struct admin_result result =
        configs_value(a, ADMIN_OPTIONAL, CONFIG_RESOURCE_BROKER, arena_printf(&a->arena, "%d", leader),
                      "socket.request.max.bytes", &text);
    a->err = lost;
    if (largest && !result.failed && config_read_long(text, &limit) && bytes > limit)
        take_result(
            p, largest, KE_MESSAGE_TOO_LARGE,
            slice_str(arena_printf(
                &a->arena, "a request of %lld bytes exceeds socket.request.max.bytes=%lld of broker %d",
                (long long)bytes, (long long)limit, leader)));
}

static void send_round(struct producer *p)
{
    struct {
        int32_t leader;
        int version;
        int rc;
    } calls[LEADERS_MAX];
    int count = 0;
    for (int32_t i = 0; i < p->lanes_count; i++) {
        struct lane *l = &p->lanes[i];
        bool skip = l->leader < 0 || !l->batch.data || count == LEADERS_MAX;
        l->error = l->leader < 0 ? KE_LEADER_NOT_AVAILABLE : KE_NETWORK_EXCEPTION; // until a response arrives
        for (int k = 0; k < count; k++)
            skip |= calls[k].leader == l->leader;
        if (!skip)
            calls[count++].leader = l->leader;
    }
    for (int k = 0; k < count; k++)
        calls[k].rc = send_to(p, calls[k].leader, &calls[k].version);
    for (int k = 0; k < count; k++)
        if (calls[k].rc == 0)
            calls[k].rc = receive_from(p, calls[k].leader, calls[k].version);
    for (int k = 0; k < count; k++)
        if (calls[k].rc == ERR_RESET)
            check_request_limit(p, calls[k].leader);
    arena_reset(&p->a->arena);
}

// The lane with the earliest unacknowledged line, or NULL.
static struct lane *oldest_pending(const struct producer *p)
{
    struct lane *oldest = NULL;
    for (struct lane *l = p->lanes; l < p->lanes + p->lanes_count; l++)
        if (l->batch.data && (!oldest || l->origins[l->done].line < oldest->origins[oldest->done].line))
            oldest = l;
    return oldest;
}

// Waits and looks up the leaders again. Returns false after reporting that the lane has failed for good.
static bool prepare_retry(struct producer *p, struct lane *l, int64_t *failing_since)
{
    struct kp_metadata_response m;
    bool in_time = admin_retry(p->a, failing_since);
    int rc = admin_find_leaders(p->a, p->topic, &m);
    if (rc == 0)
        set_leaders(p, &m);
    if (in_time && rc != ERR_NOTFOUND)
        return true;
    if (rc) {
        err_prefix(&p->a->err, "%s %lld", position_name(p), (long long)l->origins[l->done].line);
        p->status = admin_failed(p->a, rc);
    } else {
        lane_fail(p, l, "not accepted in time",
                  slice_str(l->error == KE_NETWORK_EXCEPTION ? p->a->err.text : kafka_error_name(l->error)));
    }
    return false;
}

// Adds the partitions of the next round to the transaction. False if that can no longer commit.
static bool enlist_lanes(struct producer *p)
{
    for (int32_t i = 0; p->status == ADMIN_OK && i < p->lanes_count; i++)
        if (p->lanes[i].batch.data && !p->lanes[i].enlisted) {
            p->status = producer_transaction_add(p->transaction, p->topic, i);
            p->lanes[i].enlisted = true;
        }
    return p->status == ADMIN_OK;
}

int producer_flush(struct producer *p)
{
    int64_t failing_since = 0;
    if (p->status)
        return p->status;
    p->gathered_bytes = 0;
    for (struct lane *l = p->lanes; l < p->lanes + p->lanes_count; l++) {
        if (l->gathered.count > 0)
            seal(p, l, &l->gathered);
        l->whole = l->batch;
        l->error = KE_NONE;
    }
    for (struct lane *l; (l = oldest_pending(p)); send_round(p)) {
        if (p->transaction && !enlist_lanes(p))
            break;
        if (l->error == KE_NONE)
            failing_since = 0;
        else if (!prepare_retry(p, l, &failing_since))
            break;
    }
    return p->status;
}

// ---- collecting

static int32_t choose_lane(struct producer *p, const struct producer_record *r)
{
    if (p->only >= 0 || r->partition >= 0)
        return p->only >= 0 ? p->only : r->partition;
    if (!slice_is_null(r->key))
        return hash_murmur2_partition(r->key, p->lanes_count);
    for (int32_t i = 0; i < p->lanes_count && p->lanes[p->turn].leader < 0; i++) // prefer one with a leader
        p->turn = (p->turn + 1) % p->lanes_count;
    return p->turn;
}

// Stores the records before a bad one, and then reports it.
static int refuse_record(struct producer *p, const struct producer_record *r, int64_t position)
{
    if (producer_flush(p))
        return p->status;
    if (bytes_of(r) > RECORD_BYTES_MAX)
        return admin_refused(p->a, "%s %lld: the record is larger than %u bytes", position_name(p),
                             (long long)position, RECORD_BYTES_MAX);
    return admin_refused(p->a, "%s %lld: %s has no partition %d; --repartition places records by their keys",
                         position_name(p), (long long)position, p->topic, r->partition);
}

int producer_add(struct producer *p, const struct producer_record *r, int64_t position)
{
    int32_t lane = choose_lane(p, r);
    if (lane >= p->lanes_count || bytes_of(r) > RECORD_BYTES_MAX)
        return refuse_record(p, r, position);
    if (p->only_counts) {
        p->records++;
        return ADMIN_OK;
    }
    struct lane *l = &p->lanes[lane];
    size_t limit = p->batch_bytes > GATHERED_BYTES_MAX ? p->batch_bytes : GATHERED_BYTES_MAX;
    if (!has_room(p, &l->gathered, r) || p->gathered_bytes + bytes_of(r) > limit) {
        if (producer_flush(p))
            return p->status;
        p->turn = (p->turn + 1) % p->lanes_count;
        l = &p->lanes[choose_lane(p, r)];
    }
    if ((size_t)l->gathered.count == l->origins_room) {
        l->origins_room = 2 * l->origins_room + 16;
        l->origins = mem_realloc(l->origins, l->origins_room * sizeof *l->origins);
    }
    l->origins[l->gathered.count] = (struct origin){position, p->opts.codec};
    p->gathered_bytes += bytes_of(r);
    append(&l->gathered, r);
    return ADMIN_OK;
}

int producer_add_record(struct producer *p, const struct record *r, int64_t position)
{
    struct header_list headers = {0};
    struct producer_record copy = unpack(r, &headers);
    int status = producer_add(p, &copy, position);
    mem_free(headers.items);
    return status;
}

// A broker gets its producer ids from the controllers.
static int refuse_without_id(struct producer *p, int error)
{
    int status = admin_refusal(p->a, SLICE_LIT("producer id"), error, SLICE_NULL);
    if (strcmp(p->a->verb, "produce") == 0 && !args_flag(&p->a->args, "idempotent"))
        (void)admin_refused(p->a, "nothing was sent; see 'kraft-admin health'. The client property "
                                  "enable.idempotence=false needs no id, but can store a record twice");
    return status;
}

static int take_producer_id(struct producer *p)
{
    if (p->transaction) {
        p->opts.transactional = true;
        p->opts.producer_id = p->transaction->producer_id;
        p->opts.producer_epoch = p->transaction->producer_epoch;
        return ADMIN_OK;
    }
    struct kp_init_producer_id_request q;
    struct kp_init_producer_id_response r;
    kp_init_producer_id_request_init(&q);
    q.transactional_id = SLICE_NULL;
    int64_t failing_since = 0;
    int rc;
    do
        rc = admin_call(p->a, KP_API_INIT_PRODUCER_ID, &q, &r);
    while ((rc ? rc != ERR_UNSUPPORTED : kafka_error_is_retriable(r.error_code)) &&
           admin_retry(p->a, &failing_since));
    if (rc)
        return admin_failed(p->a, rc);
    // This error names the cluster, but the right to write to any topic would have been enough.
    if (r.error_code == KE_CLUSTER_AUTHORIZATION_FAILED)
        return admin_refusal(p->a, slice_str(p->topic), KE_TOPIC_AUTHORIZATION_FAILED, SLICE_NULL);
    if (r.error_code)
        return refuse_without_id(p, r.error_code);
    p->opts.producer_id = r.producer_id;
    p->opts.producer_epoch = r.producer_epoch;
    return ADMIN_OK;
}

// Waits until the topic exists, or until it is clear that it will not.
static int create_topic(struct producer *p)
{
    struct kp_metadata_request_metadata_request_topic topic = {.name = slice_str(p->topic)};
    struct kp_metadata_request q = {.topics = &topic, .topics_count = 1, .allow_auto_topic_creation = true};
    struct kp_metadata_response m;
    int64_t since = 0;
    int rc, error;
    do {
        rc = admin_call(p->a, KP_API_METADATA, &q, &m);
        error = rc == 0 && m.topics_count == 1 ? m.topics[0].error_code : KE_NONE;
    } while (error && kafka_error_is_retriable(error) && admin_retry(p->a, &since));
    if (error == KE_UNKNOWN_TOPIC_OR_PARTITION)
        return admin_refusal(p->a, topic.name, error,
                             SLICE_LIT("it was not created; is auto.create.topics.enable false?"));
    return rc      ? admin_failed(p->a, rc)
           : error ? admin_refusal(p->a, topic.name, error, SLICE_NULL)
                   : ADMIN_OK;
}

static int find_topic(struct producer *p, struct kp_metadata_response *m)
{
    int status = admin_report(p->a, admin_metadata(p->a, ADMIN_NEEDED, p->topic, m));
    if (status != ADMIN_OK && m->topics_count == 1 &&
        m->topics[0].error_code == KE_UNKNOWN_TOPIC_OR_PARTITION && strcmp(p->a->verb, "produce") == 0)
        (void)admin_refused(
            p->a, "to write to a new topic, add --auto-create or run 'kraft-admin topics create' first");
    return status;
}

int producer_open(struct producer *p)
{
    struct kp_metadata_response m = {0};
    int status = p->auto_create && !p->only_counts ? create_topic(p) : ADMIN_OK;
    status = status ? status : find_topic(p, &m);
    if (status == ADMIN_OK && p->idempotent && !p->only_counts)
        status = take_producer_id(p);
    if (status)
        return status;
    int32_t count = m.topics[0].partitions_count;
    if (p->only >= count || count <= 0)
        return admin_refused(p->a, "%s has %s", p->topic, units_count(count, "partition").text);
    int rc = kclient_refresh(p->a->client, &p->a->err); // learns other brokers in case this one goes away
    if (rc)
        return admin_failed(p->a, rc);
    p->lanes_count = count;
    p->lanes = mem_calloc((size_t)count, sizeof *p->lanes);
    for (int32_t i = 0; i < count; i++) {
        builder_init(&p->lanes[i].gathered, &p->opts);
        builder_init(&p->lanes[i].part, &p->opts);
    }
    set_leaders(p, &m);
    return ADMIN_OK;
}

void producer_close(struct producer *p)
{
    for (int32_t i = 0; i < p->lanes_count; i++) {
        builder_fini(&p->lanes[i].gathered);
        builder_fini(&p->lanes[i].part);
        mem_free(p->lanes[i].origins);
    }
    mem_free(p->lanes);
}
