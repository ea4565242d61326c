// SPDX-License-Identifier: Apache-2.0
// /api/v1/positions: where a topic's partitions start and end now, and their offsets at a time.
//
// All leaders are asked at once, each for one kind of offset after the other. A leader that fails costs only
// its own partitions.
#include "core/base/mem.h"
#include "core/console/reading.h"
#include "core/monitor/reply.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/list_offsets_response.h"

#define PARTITION_BYTES 2048 // for its requests, responses and JSON

// In this order, so that the offsets of a growing partition do not cross.
enum question { ASK_START, ASK_TIME, ASK_STABLE, ASK_END, QUESTIONS };

struct position {
    broker_id leader;
    log_offset offsets[QUESTIONS];
    const char *error;
};

struct positions {
    struct reading base;
    time_ms time;       // -1: not asked
    partition_id first; // of `rows`
    int32_t count;      // of `rows`
    struct position *rows;
    unsigned outstanding; // leaders
};

struct leader {
    struct broker_request call;
    struct positions *positions;
    enum question question;
    struct kp_list_offsets_request_list_offsets_partition *partitions;
    int32_t count;
};

static json_t *row_json(const struct positions *p, int32_t i)
{
    static const char *const names[QUESTIONS] = {"start_offset", "offset", "stable_offset", "end_offset"};
    const struct position *row = &p->rows[i];
    json_t *out = json_pack("{s:i, s:o, s:s?}", "partition", p->first + i, "leader",
                            reply_number(row->leader), "error", row->error);
    for (int q = 0; q < QUESTIONS; q++) {
        log_offset offset = q == ASK_TIME && row->offsets[q] < 0 ? row->offsets[ASK_END] : row->offsets[q];
        if (q != ASK_TIME || p->time >= 0)
            json_object_set_new(out, names[q], reply_number(row->error ? UNKNOWN : offset));
    }
    return out;
}

static void count_done(struct positions *p)
{
    if (--p->outstanding > 0)
        return;
    json_t *rows = json_array();
    for (int32_t i = 0; i < p->count; i++)
        json_array_append_new(rows, row_json(p, i));
    reply_json(
        p->base.call, 200,
        json_pack("{s:i, s:o}", "partition_count", topic_partition_count(p->base.topic), "partitions", rows));
    reading_end(&p->base);
}

static void fail(struct leader *l, int err)
{
    struct positions *p = l->positions;
    const char *error = reading_explain(&p->base, l->call.broker, err, KE_NONE);
    for (int32_t i = 0; i < l->count; i++)
        p->rows[l->partitions[i].partition_index - p->first].error = error;
    count_done(p);
}

static void ask(struct leader *l)
{
    struct positions *p = l->positions;
    l->question += l->question == ASK_TIME && p->time < 0;
    const time_ms times[QUESTIONS] = {TIME_EARLIEST, p->time, TIME_LATEST, TIME_LATEST};
    for (int32_t i = 0; i < l->count; i++)
        l->partitions[i].timestamp = times[l->question];
    reading_prepare_offsets(&p->base, &l->call, l->question == ASK_STABLE, l->partitions, l->count);
    int err = broker_client_send(&p->base.monitor->brokers, &l->call);
    if (err != 0)
        fail(l, err);
}

static int take_offsets(struct leader *l, int16_t version, struct slice body)
{
    struct positions *p = l->positions;
    struct kp_list_offsets_response response;
    struct kp_reader reader;
    kp_reader_init(&reader, body, &p->base.arena, NULL);
    reader.elements_left = (size_t)l->count + 1;
    if (kp_list_offsets_response_decode(&response, &reader, version) != 0 || response.topics_count != 1 ||
        response.topics->partitions_count != l->count)
        return ERR_MALFORMED;
    for (int32_t i = 0; i < l->count; i++) {
        const struct kp_list_offsets_response_list_offsets_partition_response *a =
            &response.topics->partitions[i];
        if (a->partition_index < p->first || a->partition_index - p->first >= p->count)
            return ERR_MALFORMED;
        struct position *row = &p->rows[a->partition_index - p->first];
        row->offsets[l->question] = a->offset;
        if (a->error_code != KE_NONE && !row->error)
            row->error = reading_explain(&p->base, l->call.broker, 0, a->error_code);
    }
    return 0;
}

static void answered_cb(struct broker_request *call, const struct broker_response *answer)
{
    struct leader *l = LIST_ENTRY(call, struct leader, call);
    int err = answer->err ? answer->err : take_offsets(l, call->version, answer->body);
    if (err != 0)
        fail(l, err);
    else if (++l->question == QUESTIONS)
        count_done(l->positions);
    else
        ask(l);
}

static void ask_leader(struct positions *p, broker_id id)
{
    struct leader l = {.call = {.broker = id, .done = answered_cb}, .positions = p};
    size_t count = 0;
    for (int32_t i = 0; i < p->count; i++)
        count += p->rows[i].leader == id;
    if (count == 0)
        return;
    l.partitions = arena_alloc(&p->base.arena, count * sizeof *l.partitions);
    for (int32_t i = 0; i < p->count; i++)
        if (p->rows[i].leader == id)
            l.partitions[l.count++] = (struct kp_list_offsets_request_list_offsets_partition){
                .partition_index = p->first + i, .current_leader_epoch = -1};
    p->outstanding++;
    ask(arena_dup(&p->base.arena, &l, sizeof l));
}

static void run(struct reading *r)
{
    struct positions *p = LIST_ENTRY(r, struct positions, base);
    p->first = r->partition < 0 ? 0 : r->partition;
    p->count = r->partition < 0 ? topic_partition_count(r->topic) : 1;
    if (!memory_claim_add(&r->memory, (int64_t)p->count * PARTITION_BYTES)) {
        reading_refuse_memory(r);
        return;
    }
    p->rows = arena_zalloc(&r->arena, (size_t)p->count * sizeof *p->rows);
    for (int32_t i = 0; i < p->count; i++) {
        const struct image_partition *known = topic_partition(r->topic, p->first + i);
        p->rows[i].leader = known && image_broker(r->image, known->leader) ? known->leader : LEADER_NONE;
        if (p->rows[i].leader == LEADER_NONE)
            p->rows[i].error = reading_explain(r, LEADER_NONE, 0, KE_NONE);
    }
    p->outstanding = 1;
    for (const struct image_broker *b = NULL; (b = image_broker_next(r->image, b));)
        ask_leader(p, b->id);
    count_done(p);
}

void positions_serve(struct monitor *m, struct http_call *call)
{
    struct positions p = {.time = -1};
    if (!reading_check(&p.base, m, call) || !reply_read_number(call, "time", INT64_MAX, &p.time))
        return;
    p.base.run = run;
    reading_submit(mem_dup(&p, sizeof p));
}
