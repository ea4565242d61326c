// SPDX-License-Identifier: Apache-2.0
// Fetches the topics' partitions and delivers their records.
//
// Every leader has one fetch in flight; answers are taken in turn. No change to a topic may make the consumer
// miss records silently: fetches name the topic's id and the last leader epoch, and metadata shows new
// partitions.
#include "tools/kraft-admin/records/consumer.h"

#include "core/base/mem.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/record/builder.h"
#include "tools/kraft-admin/topics/topics.h"

#define FETCH_BY_NAME 12 // the last version that names topics
#define FETCH_BY_ID 13
#define REFRESH_MS 1000           // between two looks for new partitions
#define FETCH_BYTES (32 << 20)    // of one fetch
#define PARTITION_BYTES (4 << 20) // of one partition in a fetch
#define LEADERS_MAX 256           // brokers that are asked in one round

static bool is_finished(const struct source_partition *s)
{
    return s->next >= s->stop;
}

// ---- transactions: with read_committed, records of aborted transactions are skipped

static void forget_aborted(struct source_partition *s, int64_t producer)
{
    for (int i = 0; i < s->aborted_count; i++)
        if (s->aborted[i] == producer) {
            s->aborted[i] = s->aborted[--s->aborted_count];
            return;
        }
}

static bool is_aborted(const struct source_partition *s, int64_t producer)
{
    for (int i = 0; i < s->aborted_count; i++)
        if (s->aborted[i] == producer)
            return true;
    return false;
}

// Takes over the transactions of an answer that begin at the offsets from `first` to `last`.
static void note_aborted(struct source_partition *s, const struct kp_fetch_response_partition_data *p,
                         int64_t first, int64_t last)
{
    for (int32_t i = 0; i < p->aborted_transactions_count; i++) {
        const struct kp_fetch_response_aborted_transaction *t = &p->aborted_transactions[i];
        if (t->first_offset > last || t->first_offset < first || is_aborted(s, t->producer_id))
            continue;
        s->aborted = mem_realloc(s->aborted, (size_t)(s->aborted_count + 1) * sizeof(*s->aborted));
        s->aborted[s->aborted_count++] = t->producer_id;
    }
}

// ---- records of an answer

static int take_batch(struct consumer *c, struct source_partition *s, const uint8_t *batch)
{
    struct record_iter it;
    struct record r;
    bool control = batch_is_control(batch);
    bool skip =
        control || (c->committed && batch_is_transactional(batch) && is_aborted(s, batch_producer_id(batch)));
    int rc = 0;
    if (!skip || control) {
        c->append_time = batch_is_append_time(batch);
        record_iter_init(&it, batch, c->cache, NULL);
        while (c->left > 0 && (rc = record_iter_next(&it, &r, &c->a->err)) == 0) {
            if (control && control_type_of(r.key) == CONTROL_ABORT)
                forget_aborted(s, batch_producer_id(batch));
            if (!skip && r.offset >= s->next && r.offset < s->stop &&
                (c->not_before == 0 || r.timestamp >= c->not_before)) {
                rc = c->select ? c->select(c, s, &r) : 0;
                if (rc == ERR_NOTFOUND) {
                    c->last_ms = kclient_now_ms();
                    continue;
                }
                if (rc != 0)
                    break;
                c->deliver(c, s, &r);
                c->left--;
                s->next = r.offset + 1;
            }
        }
        record_iter_fini(&it);
    }
    if (rc && rc != ERR_NOTFOUND) {
        err_prefix(&c->a->err, "%s-%d, offset %lld", s->topic->name, s->index,
                   (long long)batch_base_offset(batch));
        return admin_failed(c->a, rc);
    }
    if (c->left > 0 && batch_next_offset(batch) > s->next)
        s->next = batch_next_offset(batch);
    return ADMIN_OK;
}

static int take_records(struct consumer *c, struct source_partition *s,
                        const struct kp_fetch_response_partition_data *p)
{
    int64_t before = c->left;
    s->aborted_count = 0; // every answer lists its own; in a restored topic, a marker may be missing
    if (c->committed)     // those that are under way where the answer begins
        note_aborted(s, p, 0, s->next - 1);
    for (struct batch_iter it = batch_iter_of(p->records.bytes);
         c->left > 0 && !is_finished(s) && batch_iter_next(&it);) {
        if (batch_last_offset(it.batch) < s->next)
            continue;
        if (c->committed)
            note_aborted(s, p, s->next, batch_last_offset(it.batch));
        int rc = batch_check_crc(it.batch, &c->a->err);
        int status = rc ? admin_failed(c->a, rc) : take_batch(c, s, it.batch);
        if (status)
            return status;
        if (c->note_batch)
            c->note_batch(c, it.batch);
        if (batch_leader_epoch(it.batch) > s->epoch) // Kafka can leave logs whose epochs fall
            s->epoch = batch_leader_epoch(it.batch);
    }
    if (c->left < before)
        c->last_ms = kclient_now_ms();
    s->stable = p->last_stable_offset;
    s->end = p->high_watermark;
    s->at_end = s->next >= (c->committed ? s->stable : s->end);
    return ADMIN_OK;
}

static struct source_partition *find_source(struct consumer *c, const struct source_topic *topic,
                                            int32_t index)
{
    for (int32_t i = 0; i < c->sources_count; i++)
        if (c->sources[i].topic == topic && c->sources[i].index == index)
            return &c->sources[i];
    return NULL;
}

static int refuse_partition(struct consumer *c, const struct source_partition *s, int error,
                            struct slice message)
{
    const char *subject =
        arena_printf(&c->a->arena, "%s-%d at offset %lld", s->topic->name, s->index, (long long)s->next);
    return admin_refusal(c->a, slice_str(subject), error, message);
}

// An error of one partition: ADMIN_OK where it may pass by asking again.
static int partition_error(struct consumer *c, struct source_partition *s, int error)
{
    if (error == KE_OFFSET_OUT_OF_RANGE) {
        // A leader also answers so if it does not know the epoch, as in a restored segment. So the offset is
        // tried once more without it. The range can be asked for once no fetch is in flight.
        s->out_of_range = s->epoch < 0;
        s->epoch = -1;
        s->revised = true;
        s->at_end = false;
        return ADMIN_OK;
    }
    if (kafka_error_is_retriable(error) && error != KE_CORRUPT_MESSAGE) {
        s->leader = -1;
        return ADMIN_OK;
    }
    return refuse_partition(c, s, error, SLICE_NULL);
}

// The newest epoch that the leader shares with the consumer is `epoch`, which ends at `end`. Whatever the
// leader has from there on was written later.
static int rewind_source(struct consumer *c, struct source_partition *s, leader_epoch epoch, int64_t end)
{
    bool truncated = end < s->next;
    if (truncated) {
        (void)admin_refused(c->a,
                            "warning: %s-%d has lost the records from offset %lld on; going back there from "
                            "offset %lld",
                            s->topic->name, s->index, (long long)end, (long long)s->next);
        s->next = end;
    }
    s->epoch = truncated || epoch < s->epoch ? epoch : -1; // the same question must not be asked for ever
    s->committed = -1;
    s->revised = true;
    s->at_end = false;
    return ADMIN_OK;
}

static int take_partition(struct consumer *c, struct source_partition *s,
                          const struct kp_fetch_response_partition_data *p)
{
    s->revised = false;
    s->error = p->error_code;
    if (p->error_code == KE_POLICY_VIOLATION && c->asks_purges) { // a topic in a drill serves no mirror
        c->asks_purges = false;
        c->purged_below = INT64_MAX;
        return ADMIN_OK;
    }
    if (p->error_code)
        return partition_error(c, s, p->error_code);
    if (p->diverging_epoch.end_offset >= 0)
        return rewind_source(c, s, p->diverging_epoch.epoch, p->diverging_epoch.end_offset);
    return take_records(c, s, p);
}

static int take_answer(struct consumer *c, const struct kp_fetch_response *r, int version)
{
    if (r->error_code)
        return admin_refusal(c->a, slice_str(c->topics->name), r->error_code, SLICE_NULL);
    for (int32_t t = 0; t < r->responses_count; t++) {
        const struct source_topic *topic = c->topics;
        while (topic < c->topics + c->topics_count &&
               !(version >= FETCH_BY_ID ? uuid_equal(r->responses[t].topic_id, topic->id)
                                        : slice_equal_str(r->responses[t].topic, topic->name)))
            topic++;
        for (int32_t i = 0; i < r->responses[t].partitions_count; i++) {
            const struct kp_fetch_response_partition_data *p = &r->responses[t].partitions[i];
            log_offset purged = c->asks_purges ? kp_tag_get_purged(&p->unknown_tags).below : -1;
            c->purged_below = purged > c->purged_below ? purged : c->purged_below;
            struct source_partition *s = find_source(c, topic, p->partition_index);
            int status = s ? take_partition(c, s, p) : ADMIN_OK;
            if (status)
                return status;
        }
    }
    return ADMIN_OK;
}

// ---- asking

// Adds the topic's partitions at this leader to the request. Returns whether all are at their end.
static bool add_topic(struct consumer *c, const struct source_topic *from, int32_t leader,
                      struct kp_fetch_request *q, struct kp_fetch_request_fetch_partition **rows)
{
    struct kp_fetch_request_fetch_topic *topic = &q->topics[q->topics_count];
    bool ended = true;
    kp_fetch_request_fetch_topic_init(topic);
    topic->topic = slice_str(from->name);
    topic->topic_id = from->id;
    topic->partitions = *rows;
    for (const struct source_partition *s = c->sources; s < c->sources + c->sources_count; s++) {
        if (s->topic != from || s->leader != leader || is_finished(s))
            continue;
        struct kp_fetch_request_fetch_partition *row = &topic->partitions[topic->partitions_count++];
        kp_fetch_request_fetch_partition_init(row);
        row->partition = s->index;
        row->fetch_offset = s->next;
        row->last_fetched_epoch = s->epoch;
        row->partition_max_bytes = PARTITION_BYTES;
        ended &= s->at_end;
    }
    *rows += topic->partitions_count;
    q->topics_count += topic->partitions_count > 0;
    return ended;
}

static int send_fetch(struct consumer *c, int32_t leader, int *version)
{
    struct kp_fetch_request q;
    struct kclient_conn *conn;
    struct kp_fetch_request_fetch_partition *rows =
        arena_alloc(&c->a->arena, (size_t)c->sources_count * sizeof(*rows));
    bool ended = true, has_ids = true;
    kp_fetch_request_init(&q);
    q.min_bytes = 1;
    q.max_bytes = FETCH_BYTES;
    if (c->asks_purges)
        kp_tag_add_flag(&q.unknown_tags, KP_TAG_MIRROR, &c->a->arena);
    q.isolation_level = c->committed ? 1 : 0;
    q.topics = arena_alloc(&c->a->arena, c->topics_count * sizeof *q.topics);
    for (const struct source_topic *topic = c->topics; topic < c->topics + c->topics_count; topic++) {
        ended &= add_topic(c, topic, leader, &q, &rows);
        has_ids &= !uuid_is_zero(topic->id);
    }
    q.max_wait_ms = c->exit_eof || !ended ? 0 : CONSUMER_FETCH_WAIT_MS;
    int rc = kclient_node(c->a->client, leader, &conn, &c->a->err);
    if (rc)
        return rc;
    *version = kclient_version(conn, KP_API_FETCH, has_ids ? FETCH_BY_ID : FETCH_BY_NAME);
    if (*version < 0)
        return err_set(&c->a->err, ERR_UNSUPPORTED,
                       "broker %d and this tool have no version of Fetch in common", leader);
    return kclient_send(conn, KP_API_FETCH, *version, &q, &c->a->err);
}

// One round: a fetch to each leader, then all answers. A broker that is lost loses its partitions.
static int fetch_round(struct consumer *c)
{
    struct {
        int32_t leader;
        int version;
        int rc;
    } calls[LEADERS_MAX];
    int count = 0;
    for (int32_t i = 0; i < c->sources_count && count < LEADERS_MAX; i++) {
        bool known = c->sources[i].leader < 0 || is_finished(&c->sources[i]);
        for (int k = 0; k < count; k++)
            known |= calls[k].leader == c->sources[i].leader;
        if (!known)
            calls[count++].leader = c->sources[i].leader;
    }
    for (int k = 0; k < count; k++)
        calls[k].rc = send_fetch(c, calls[k].leader, &calls[k].version);
    for (int k = 0; k < count; k++) {
        struct kp_fetch_response r;
        struct kclient_conn *conn;
        int rc = calls[k].rc;
        if (rc == ERR_UNSUPPORTED || rc == ERR_LOGIN)
            return admin_failed(c->a, rc);
        if (rc == 0)
            rc = kclient_node(c->a->client, calls[k].leader, &conn, &c->a->err);
        if (rc == 0)
            rc = kclient_receive(conn, KP_API_FETCH, calls[k].version, &r, &c->a->arena, &c->a->err);
        if (rc == 0) {
            int status = take_answer(c, &r, calls[k].version);
            if (status)
                return status;
            continue;
        }
        for (int32_t i = 0; i < c->sources_count; i++)
            if (c->sources[i].leader == calls[k].leader)
                c->sources[i].leader = -1;
    }
    return ADMIN_OK;
}

static bool is_idle(const struct consumer *c)
{
    return c->idle_ms >= 0 && kclient_now_ms() - c->last_ms >= c->idle_ms;
}

bool consumer_only_follows(const struct consumer *c)
{
    return !c->exit_eof && c->idle_ms < 0 && !args_flag(&c->a->args, "timeout");
}

static int explain_wait(struct consumer *c)
{
    for (const struct source_partition *s = c->sources; s < c->sources + c->sources_count; s++) {
        if (s->error == KE_OFFSET_NOT_AVAILABLE)
            return err_set(&c->a->err, ERR_AGAIN, "%s-%d at offset %lld: %s", s->topic->name, s->index,
                           (long long)s->next, END_NOT_AVAILABLE);
        if (s->error == KE_KAFKA_STORAGE_ERROR)
            return err_set(
                &c->a->err, ERR_AGAIN,
                "%s-%d at offset %lld: KAFKA_STORAGE_ERROR: the leader cannot read its disk or the "
                "object store; its log has the reason",
                s->topic->name, s->index, (long long)s->next);
    }
    const struct source_partition *lost = c->sources;
    while (lost + 1 < c->sources + c->sources_count && lost->leader >= 0)
        lost++;
    return err_set(&c->a->err, ERR_AGAIN, "%s: some partitions have no leader", lost->topic->name);
}

int consumer_look_up(struct consumer *c, struct source_topic *topic, struct kp_metadata_response *m)
{
    int rc = admin_find_leaders(c->a, topic->name, m);
    if (rc == 0 && topic->partitions == 0)
        *topic = (struct source_topic){topic->name, m->topics[0].topic_id, m->topics[0].partitions_count};
    if (rc == 0 && !uuid_is_zero(topic->id) && !uuid_equal(topic->id, m->topics[0].topic_id))
        return err_set(&c->a->err, ERR_INVALID,
                       "%s was deleted and created again; --from-beginning reads the new topic", topic->name);
    return rc;
}

// Everything in a partition that appears now is new.
static void add_new_partitions(struct consumer *c, struct source_topic *topic, int32_t count)
{
    if (!c->grows || count <= topic->partitions)
        return;
    c->sources = mem_realloc(c->sources, ((size_t)c->sources_count + (size_t)(count - topic->partitions)) *
                                             sizeof *c->sources);
    while (topic->partitions < count)
        c->sources[c->sources_count++] = (struct source_partition){
            .topic = topic, .index = topic->partitions++, .leader = -1, .stop = INT64_MAX, .epoch = -1};
    c->last_ms = kclient_now_ms();
}

static bool is_final(int rc)
{
    return rc == ERR_NOTFOUND || rc == ERR_INVALID || rc == ERR_LOGIN;
}

// Looks up every topic, for new partitions and for the leaders that are lost. Stops at a final error.
static int refresh(struct consumer *c)
{
    int failure = 0;
    for (struct source_topic *topic = c->topics; topic < c->topics + c->topics_count && !is_final(failure);
         topic++) {
        struct kp_metadata_response m;
        int rc = consumer_look_up(c, topic, &m);
        failure = rc ? rc : failure;
        if (rc == 0)
            add_new_partitions(c, topic, m.topics[0].partitions_count);
        for (int32_t i = 0; rc == 0 && i < m.topics[0].partitions_count; i++) {
            struct source_partition *s = find_source(c, topic, m.topics[0].partitions[i].partition_index);
            if (s && s->leader < 0)
                s->leader = m.topics[0].partitions[i].leader_id;
        }
    }
    return failure;
}

int consumer_check_topics(struct consumer *c)
{
    int rc = refresh(c);
    return is_final(rc) ? admin_failed(c->a, rc) : ADMIN_OK;
}

// Waits and looks up the leaders again. A consumer that only follows the topic never gives up.
static int find_leaders(struct consumer *c, int64_t *lost_since)
{
    bool in_time = admin_retry(c->a, lost_since);
    int rc = refresh(c);
    if (in_time && !is_final(rc))
        return ADMIN_OK;
    if (rc == 0)
        rc = explain_wait(c);
    if (is_final(rc) || !consumer_only_follows(c))
        return admin_failed(c->a, rc);
    fprintf(stderr, "kraft-admin consume: still retrying: %s\n", c->a->err.text);
    *lost_since = 0;
    return ADMIN_OK;
}

static bool at_end(const struct consumer *c)
{
    for (int32_t i = 0; i < c->sources_count; i++)
        if (!c->sources[i].at_end && !is_finished(&c->sources[i]))
            return false;
    return true;
}

static int report_range(struct consumer *c, const struct source_partition *s)
{
    struct admin *a = c->a;
    struct kp_metadata_response m;
    struct partition_offset *start, *end;
    const char *message = NULL;
    if (admin_find_leaders(a, s->topic->name, &m) == 0) {
        (void)offsets_try(a, &m.topics[0], OFFSET_EARLIEST, false, &start);
        (void)offsets_try(a, &m.topics[0], OFFSET_LATEST, false, &end);
        for (int32_t i = 0; i < m.topics[0].partitions_count; i++)
            if (start[i].partition == s->index && !start[i].error && !end[i].error)
                message = arena_printf(&a->arena, "the valid offsets are %lld to %lld, where the log ends",
                                       (long long)start[i].offset, (long long)end[i].offset);
    }
    return refuse_partition(c, s, KE_OFFSET_OUT_OF_RANGE, slice_str(message));
}

int consumer_run(struct consumer *c)
{
    int64_t lost_since = 0; // since when a partition has no leader
    int64_t refreshed_ms = c->last_ms = kclient_now_ms();
    while (c->left > 0 && !c->paused && !(c->interrupted && *c->interrupted)) {
        int status = fetch_round(c);
        arena_reset(&c->a->arena);
        if (status || (status = admin_flush(c->a)))
            return status;
        bool lost = false, revised = false;
        for (const struct source_partition *s = c->sources; s < c->sources + c->sources_count; s++) {
            if (s->out_of_range)
                return report_range(c, s);
            lost |= s->leader < 0 && !is_finished(s);
            revised |= s->revised && !is_finished(s);
        }
        if (c->grows && !lost && c->left > 0 && kclient_now_ms() - refreshed_ms >= REFRESH_MS) {
            if ((status = consumer_check_topics(c)))
                return status;
            refreshed_ms = kclient_now_ms();
        }
        if (!revised && ((c->exit_eof && at_end(c)) || (!lost && is_idle(c))))
            break;
        if (c->after_round && c->left > 0 && (status = c->after_round(c)))
            return status;
        if (!lost)
            lost_since = 0;
        else if ((status = find_leaders(c, &lost_since)))
            return status;
    }
    return ADMIN_OK;
}

void consumer_drop_sources(struct consumer *c)
{
    for (int32_t i = 0; i < c->sources_count; i++)
        mem_free(c->sources[i].aborted);
    mem_free(c->sources);
    c->sources = NULL;
    c->sources_count = 0;
}
