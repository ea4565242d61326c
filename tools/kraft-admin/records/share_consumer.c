// SPDX-License-Identifier: Apache-2.0
// Works through a topic as a member of a share group.
//
// The leaders take turns: acquire records from one, print and flush them, acknowledge them. So the member
// holds no record while it waits for another broker, and never acquires more than it may still print.
#include "tools/kraft-admin/records/share_consumer.h"

#include <errno.h>
#include <poll.h>
#include <sys/random.h>

#include "core/base/mem.h"
#include "core/protocol/gen/share_acknowledge_request.h"
#include "core/protocol/gen/share_acknowledge_response.h"
#include "core/protocol/gen/share_fetch_request.h"
#include "core/protocol/gen/share_fetch_response.h"
#include "tools/kraft-admin/groups/groups.h"

#define FETCH_RECORDS 500 // the Java consumer's default
#define FETCH_BYTES (32 << 20)
#define ROUND_WAIT_MS 250 // for all leaders together, after a round without records
#define LEADER_WAIT_MS_MIN 10
#define RECORD_LIMIT_VERSION 2 // of ShareFetch; older ones acquire whole batches
#define ACQUIRE_RECORD_LIMIT 1

enum ack_type { ACK_GAP, ACK_ACCEPT, ACK_RELEASE };

typedef struct kp_share_fetch_response_partition_data fetched_partition;
typedef struct kp_share_acknowledge_request_acknowledge_partition acked_partition;
typedef struct kp_share_acknowledge_request_acknowledgement_batch ack_range;

struct session {
    node_id leader;
    int32_t epoch; // of the next request; 0 opens the session
};

struct share_consumer {
    struct consumer *c;        // its sources are the assigned partitions
    struct group_client group; // the coordinator
    char member_id[UUID_TEXT_BYTES];
    json_int_t member_epoch;
    int64_t heartbeat_due_ms;
    struct uuid topic_id;     // as assigned
    struct session *sessions; // one for each leader of a source
    int32_t sessions_count;
    bool stale;            // the leaders must be looked up
    int64_t failing_since; // for group_retry
};

// ---- membership

static void take_assignment(struct share_consumer *s, const json_t *assignment)
{
    struct consumer *c = s->c;
    const json_t *topic = field_at(assignment, "topicPartitions", 0), *p;
    consumer_drop_sources(c);
    c->sources = mem_calloc(json_array_size(json_object_get(topic, "partitions")) + 1, sizeof *c->sources);
    (void)uuid_parse(slice_str(field_text(topic, "topicId")), &s->topic_id);
    for (size_t i = 0; (p = field_at(topic, "partitions", i)); i++)
        c->sources[c->sources_count++] = (struct source_partition){
            .topic = c->topics, .index = (int32_t)json_integer_value(p), .leader = -1};
    s->stale = true;
}

static json_t *heartbeat_request(const struct share_consumer *s, json_int_t epoch)
{
    return json_pack("{s:s, s:s, s:I, s:o}", "groupId", s->group.id, "memberId", s->member_id, "memberEpoch",
                     epoch, "subscribedTopicNames",
                     epoch == 0 ? json_pack("[s]", s->c->topics->name) : json_null());
}

static int heartbeat(struct share_consumer *s)
{
    struct group_client *g = &s->group;
    json_t *r;
    int status = admin_report(g->a, group_call_if_served(g, KP_API_SHARE_GROUP_HEARTBEAT,
                                                         SHARE_GROUP_HEARTBEAT_VERSION,
                                                         heartbeat_request(s, s->member_epoch), &r));
    if (status || !r)
        return status
                   ? status
                   : admin_refused(g->a, "broker %d does not serve share groups; upgrade it", g->coordinator);
    int error = group_error(r);
    if (s->member_epoch > 0 && (error == KE_UNKNOWN_MEMBER_ID || error == KE_FENCED_MEMBER_EPOCH ||
                                error == KE_GROUP_ID_NOT_FOUND)) {
        s->member_epoch = 0;
        return ADMIN_OK;
    }
    if (error)
        return admin_report(g->a, group_check(g, r));
    s->member_epoch = field_number(r, "memberEpoch");
    s->heartbeat_due_ms = kclient_now_ms() + field_number(r, "heartbeatIntervalMs");
    if (json_is_object(json_object_get(r, "assignment")))
        take_assignment(s, json_object_get(r, "assignment"));
    return ADMIN_OK;
}

static void leave(struct share_consumer *s)
{
    json_t *r;
    if (s->member_epoch > 0 && s->group.coordinator >= 0) // if this fails, the session times out
        (void)group_call_node(&s->group, s->group.coordinator, KP_API_SHARE_GROUP_HEARTBEAT,
                              SHARE_GROUP_HEARTBEAT_VERSION, heartbeat_request(s, SHARE_EPOCH_LEAVE), &r);
}

// ---- leaders

static void add_session(struct share_consumer *s, node_id leader)
{
    for (int32_t i = 0; i < s->sessions_count; i++)
        if (s->sessions[i].leader == leader)
            return;
    s->sessions[s->sessions_count++] = (struct session){.leader = leader};
}

// Starts over with every leader, which costs nothing because no record is held between two turns.
static int find_leaders(struct share_consumer *s)
{
    struct consumer *c = s->c;
    struct kp_metadata_response m;
    int rc = admin_find_leaders(c->a, c->topics->name, &m);
    s->sessions = mem_realloc(s->sessions, (size_t)(c->sources_count + 1) * sizeof *s->sessions);
    s->sessions_count = 0;
    s->stale = false;
    for (struct source_partition *p = c->sources; p < c->sources + c->sources_count; p++) {
        p->leader = -1;
        for (int32_t i = 0; rc == 0 && i < m.topics[0].partitions_count; i++)
            if (m.topics[0].partitions[i].partition_index == p->index)
                p->leader = m.topics[0].partitions[i].leader_id;
        if (p->leader >= 0)
            add_session(s, p->leader);
        else if (rc == 0)
            (void)err_set(&c->a->err, ERR_AGAIN, "%s-%d has no leader", c->topics->name, p->index);
        s->stale |= p->leader < 0;
    }
    return rc == ERR_NOTFOUND ? admin_failed(c->a, rc) : ADMIN_OK;
}

// ADMIN_OK if the error may pass with a new session, at this leader or another.
static int handle_error(struct share_consumer *s, int error, struct slice message)
{
    struct consumer *c = s->c;
    if (!kafka_error_is_retriable(error) || error == KE_CORRUPT_MESSAGE)
        return admin_refusal(c->a, slice_str(c->topics->name), error, message);
    (void)err_set(&c->a->err, ERR_AGAIN, "%s: %s", c->topics->name, kafka_error_name(error));
    s->stale = true;
    return ADMIN_OK;
}

static void advance(struct session *session)
{
    session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
}

// ---- records

// Walks the acquired ranges of a partition and builds their acknowledgements.
struct walk {
    const fetched_partition *from;
    acked_partition *to;
    struct arena *arena;
    int32_t capacity; // of to->acknowledgement_batches
    int32_t range;    // the first acquired one that is not done
    int64_t next;     // offsets below it are done
};

static void add_ack(struct walk *w, int64_t first, int64_t last, enum ack_type type)
{
    static int8_t types[] = {ACK_GAP, ACK_ACCEPT, ACK_RELEASE};
    ack_range *all = w->to->acknowledgement_batches;
    int32_t count = w->to->acknowledgement_batches_count;
    if (count > 0 && all[count - 1].acknowledge_types == &types[type] &&
        all[count - 1].last_offset + 1 == first) {
        all[count - 1].last_offset = last;
        return;
    }
    if (count == w->capacity) {
        w->capacity = 2 * count + 8;
        w->to->acknowledgement_batches = arena_alloc(w->arena, (size_t)w->capacity * sizeof *all);
        if (count > 0)
            memcpy(w->to->acknowledgement_batches, all, (size_t)count * sizeof *all);
    }
    w->to->acknowledgement_batches[w->to->acknowledgement_batches_count++] =
        (ack_range){.first_offset = first,
                    .last_offset = last,
                    .acknowledge_types = &types[type],
                    .acknowledge_types_count = 1};
}

// Acknowledges the acquired offsets below `end` that are not done yet. Returns whether there were any.
static bool settle(struct walk *w, int64_t end, enum ack_type type)
{
    bool any = false;
    for (; w->range < w->from->acquired_records_count; w->range++) {
        const struct kp_share_fetch_response_acquired_records *r = &w->from->acquired_records[w->range];
        int64_t first = r->first_offset > w->next ? r->first_offset : w->next;
        int64_t last = r->last_offset < end ? r->last_offset : end - 1;
        if (first <= last) {
            add_ack(w, first, last, type);
            w->next = last + 1;
            any = true;
        }
        if (r->last_offset >= end)
            break;
    }
    return any;
}

// The offsets below this one must be settled.
static bool is_acquired(const struct walk *w, int64_t offset)
{
    return w->range < w->from->acquired_records_count && offset >= w->next &&
           offset >= w->from->acquired_records[w->range].first_offset;
}

static int take_batch(struct consumer *c, struct walk *w, const uint8_t *batch)
{
    const struct source_partition source = {.topic = c->topics, .index = w->from->partition_index};
    struct record_iter it;
    struct record r;
    int rc = batch_check_crc(batch, &c->a->err);
    if (rc == 0 && !batch_is_control(batch)) {
        c->append_time = batch_is_append_time(batch);
        record_iter_init(&it, batch, c->cache, NULL);
        while (c->left > 0 && (rc = record_iter_next(&it, &r, &c->a->err)) == 0) {
            (void)settle(w, r.offset, ACK_GAP);
            if (!is_acquired(w, r.offset))
                continue;
            if (c->select && (rc = c->select(c, &source, &r)) != 0) // there is no filter, so it has failed
                break;
            (void)settle(w, r.offset + 1, ACK_ACCEPT);
            c->deliver(c, &source, &r);
            c->left--;
        }
        record_iter_fini(&it);
    }
    if (rc && rc != ERR_NOTFOUND) {
        err_prefix(&c->a->err, "%s-%d, offset %lld", c->topics->name, source.index,
                   (long long)batch_base_offset(batch));
        return admin_failed(c->a, rc);
    }
    if (c->left > 0)
        (void)settle(w, batch_next_offset(batch), ACK_GAP);
    return ADMIN_OK;
}

static int take_records(struct consumer *c, const fetched_partition *from, acked_partition *to)
{
    struct walk w = {.from = from, .to = to, .arena = &c->a->arena};
    int status = ADMIN_OK;
    to->partition_index = from->partition_index;
    for (struct batch_iter it = batch_iter_of(from->records.bytes);
         status == ADMIN_OK && c->left > 0 && batch_iter_next(&it);)
        status = take_batch(c, &w, it.batch);
    (void)settle(&w, INT64_MAX, ACK_RELEASE);
    return status;
}

// ---- one turn with a leader

static int fetch(struct share_consumer *s, struct session *session, int32_t wait_ms,
                 struct kp_share_fetch_response *r)
{
    struct consumer *c = s->c;
    struct kclient_conn *conn;
    int rc = kclient_node(c->a->client, session->leader, &conn, &c->a->err);
    if (rc)
        return rc;
    struct kp_share_fetch_request_fetch_topic topic = {.topic_id = s->topic_id};
    topic.partitions = arena_alloc(&c->a->arena, (size_t)c->sources_count * sizeof *topic.partitions);
    for (int32_t i = 0; i < c->sources_count; i++)
        if (c->sources[i].leader == session->leader)
            topic.partitions[topic.partitions_count++] =
                (struct kp_share_fetch_request_fetch_partition){.partition_index = c->sources[i].index};
    int32_t records = c->left < FETCH_RECORDS ? (int32_t)c->left : FETCH_RECORDS;
    bool exact = kclient_version(conn, KP_API_SHARE_FETCH, -1) >= RECORD_LIMIT_VERSION;
    struct kp_share_fetch_request q = {.group_id = slice_str(s->group.id),
                                       .member_id = slice_str(s->member_id),
                                       .share_session_epoch = session->epoch,
                                       .max_wait_ms = wait_ms,
                                       .min_bytes = 1,
                                       .max_bytes = FETCH_BYTES,
                                       .max_records = records,
                                       .batch_size = records,
                                       .share_acquire_mode = exact ? ACQUIRE_RECORD_LIMIT : 0,
                                       .topics = &topic,
                                       .topics_count = session->epoch == 0};
    advance(session);
    return kclient_call(conn, KP_API_SHARE_FETCH, -1, &q, r, &c->a->arena, &c->a->err);
}

static int first_error(const struct kp_share_acknowledge_response *r)
{
    int error = r->error_code;
    for (int32_t t = 0; t < r->responses_count; t++)
        for (int32_t i = 0; !error && i < r->responses[t].partitions_count; i++)
            error = r->responses[t].partitions[i].error_code;
    return error;
}

// A failure loses nothing: the group delivers the records again.
static void acknowledge(struct share_consumer *s, struct session *session, acked_partition *acks,
                        int32_t count)
{
    struct admin *a = s->c->a;
    struct kp_share_acknowledge_request_acknowledge_topic topic = {
        .topic_id = s->topic_id, .partitions = acks, .partitions_count = count};
    struct kp_share_acknowledge_request q = {.group_id = slice_str(s->group.id),
                                             .member_id = slice_str(s->member_id),
                                             .share_session_epoch = session->epoch,
                                             .topics = &topic,
                                             .topics_count = 1};
    struct kp_share_acknowledge_response r;
    advance(session);
    int rc = admin_call_node(a, session->leader, KP_API_SHARE_ACKNOWLEDGE, -1, &q, &r);
    if (rc == 0 && first_error(&r) == KE_INVALID_RECORD_STATE)
        rc = err_set(&a->err, ERR_AGAIN, "their locks expired while the output was blocked");
    else if (rc == 0 && first_error(&r))
        rc = err_set(&a->err, ERR_AGAIN, "%s", kafka_error_name(first_error(&r)));
    if (rc)
        (void)admin_refused(a, "some records were printed but may be delivered again: %s", a->err.text);
    s->stale |= rc != 0;
}

// If the output fails, nothing is acknowledged, and the records are released when the connection closes.
static int take_turn(struct share_consumer *s, struct session *session, int32_t wait_ms, bool *acquired)
{
    struct consumer *c = s->c;
    struct kp_share_fetch_response r;
    int rc = fetch(s, session, wait_ms, &r), status = ADMIN_OK;
    s->stale |= rc != 0;
    if (rc)
        return rc == ERR_UNSUPPORTED ? admin_failed(c->a, rc) : ADMIN_OK;
    if (r.error_code || r.responses_count == 0)
        return r.error_code ? handle_error(s, r.error_code, r.error_message) : ADMIN_OK;
    const fetched_partition *p = r.responses[0].partitions, *end = p + r.responses[0].partitions_count;
    acked_partition *acks = arena_zalloc(&c->a->arena, (size_t)(end - p + 1) * sizeof *acks);
    int32_t count = 0;
    for (; status == ADMIN_OK && p < end; p++) {
        if (p->error_code)
            status = handle_error(s, p->error_code, p->error_message);
        else if (p->acquired_records_count > 0)
            status = take_records(c, p, &acks[count++]);
    }
    if (count == 0)
        return status;
    *acquired = true;
    int flushed = admin_flush(c->a);
    if (flushed == ADMIN_OK)
        acknowledge(s, session, acks, count);
    c->last_ms = kclient_now_ms();
    return status ? status : flushed;
}

// ---- rounds

static bool goes_on(const struct consumer *c)
{
    return c->left > 0 && !*c->interrupted;
}

static int run_round(struct share_consumer *s, bool wait, bool *acquired)
{
    int status = kclient_now_ms() >= s->heartbeat_due_ms ? heartbeat(s) : ADMIN_OK;
    if (status || (s->stale && (status = find_leaders(s))))
        return status;
    if (s->sessions_count == 0 && wait && !s->stale)
        (void)poll(NULL, 0, ROUND_WAIT_MS);
    for (int32_t i = 0; status == ADMIN_OK && i < s->sessions_count && goes_on(s->c); i++)
        status = take_turn(s, &s->sessions[i],
                           wait ? LEADER_WAIT_MS_MIN + ROUND_WAIT_MS / s->sessions_count : 0, acquired);
    return status;
}

// Whether the group has finished every record of the topic, including those that other members hold.
static int is_drained(struct share_consumer *s, bool *drained)
{
    json_t *offsets, *partitions, *topic = group_hold(&s->group, json_object());
    (void)group_row(topic, s->c->topics->name, 0);
    int status = share_group_offsets(&s->group, &offsets);
    if (status || (status = admin_report(s->group.a, group_partitions(&s->group, topic, &partitions))))
        return status;
    *drained = true;
    for (void *it = json_object_iter(partitions); it; it = json_object_iter_next(partitions, it))
        *drained &= field_number(json_object_get(offsets, json_object_iter_key(it)), "lag") == 0;
    return ADMIN_OK;
}

static int run(struct share_consumer *s)
{
    struct consumer *c = s->c;
    int status = ADMIN_OK;
    c->last_ms = kclient_now_ms();
    for (bool acquired = true, done = false; status == ADMIN_OK && !done && goes_on(c);) {
        bool wait = !acquired;
        acquired = false;
        group_release(&s->group);
        if ((status = run_round(s, wait, &acquired)) || acquired || !s->stale)
            s->failing_since = 0;
        else if (!group_retry(&s->group, &s->failing_since))
            status = admin_failed(c->a, ERR_AGAIN);
        if (status || acquired || s->stale)
            continue;
        done = c->idle_ms >= 0 && kclient_now_ms() - c->last_ms >= c->idle_ms;
        if (!done && c->exit_eof)
            status = is_drained(s, &done);
    }
    return status;
}

static int draw_member_id(struct share_consumer *s)
{
    uint8_t bytes[sizeof(struct uuid)];
    struct uuid id;
    do
        if (getrandom(bytes, sizeof bytes, 0) != (ssize_t)sizeof bytes)
            return admin_refused(s->c->a, "cannot make a member id: %s", strerror(errno));
    while (!uuid_from_random(bytes, &id));
    uuid_format(id, s->member_id);
    return ADMIN_OK;
}

int share_consumer_run(struct consumer *c)
{
    struct share_consumer s = {.c = c};
    int status = admin_report(c->a, group_open(&s.group, c->a));
    s.group.id = args_value(&c->a->args, "share-group");
    if (status == ADMIN_OK)
        status = draw_member_id(&s);
    s.group.retry_until = consumer_only_follows(c) ? c->interrupted : NULL;
    if (status == ADMIN_OK)
        status = run(&s);
    leave(&s);
    group_close(&s.group);
    mem_free(s.sessions);
    return status;
}
