// SPDX-License-Identifier: Apache-2.0
// /api/v1/records and /api/v1/record: one page of a partition's records, or the bytes of one key or value.
//
// The leader is asked for committed batches, because only that response lists the aborted transactions. The
// pool then makes the page. Three cases need another request first:
//  - the offset counts from the end: ListOffsets finds the end;
//  - the offset is out of range: ListOffsets finds the start, and the page begins there;
//  - all records are wanted, and the offset is behind an open transaction: the fetch is repeated uncommitted.
// A fetch is also repeated while the leader downloads the records from the object store.
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/metadata/tier_heads.h"
#include "core/console/reading.h"
#include "core/monitor/reply.h"
#include "core/console/schemas.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/list_offsets_response.h"

#define PAGE_RECORDS 50
#define PAGE_RECORDS_MAX 500
#define PREVIEW_BYTES 2048
#define PREVIEW_BYTES_MAX (256 << 10)
#define FETCH_BYTES (256 << 10)
#define SEARCH_FETCH_BYTES (2 << 20)
#define DOWNLOAD_FETCHES_MAX 20      // each waits for remote.fetch.max.wait.ms
#define RESPONSE_ELEMENTS_MAX 100000 // mostly aborted transactions

struct browsing {
    struct reading base;
    struct record_query query;
    struct broker_request call;
    bool asked_start; // the offset was out of range
    bool undecided;   // the fetch is read_uncommitted
    int download_fetches;
    struct kp_fetch_response_partition_data *fetched;
    struct node_job job;
    struct record_page page;
};

static void fetch(struct browsing *b);

static void fail(struct browsing *b, int err, int16_t code)
{
    reply_error(b->base.call, 503, "unavailable", "%s", reading_explain(&b->base, b->call.broker, err, code));
    reading_end(&b->base);
}

static void submit(struct browsing *b)
{
    int err = broker_client_send(&b->base.monitor->brokers, &b->call);
    if (err != 0)
        fail(b, err, KE_NONE);
}

// ---- finding the offset

static void offset_cb(struct broker_request *call, const struct broker_response *answer)
{
    struct browsing *b = LIST_ENTRY(call, struct browsing, call);
    struct kp_list_offsets_response response;
    struct kp_reader reader;
    if (answer->err != 0) {
        fail(b, answer->err, KE_NONE);
        return;
    }
    kp_reader_init(&reader, answer->body, &b->base.arena, NULL);
    reader.elements_left = RESPONSE_ELEMENTS_MAX;
    if (kp_list_offsets_response_decode(&response, &reader, call->version) != 0 ||
        response.topics_count != 1 || response.topics->partitions_count != 1) {
        fail(b, ERR_MALFORMED, KE_NONE);
        return;
    }
    log_offset found = response.topics->partitions->offset, *offset = &b->query.offset;
    if (response.topics->partitions->error_code != KE_NONE || found < 0) {
        fail(b, 0, response.topics->partitions->error_code);
    } else if (b->asked_start && *offset >= found) {
        reply_error(b->base.call, 404, "not_found", "Offset %lld is beyond the end of the partition.",
                    (long long)*offset);
        reading_end(&b->base);
    } else {
        *offset = b->asked_start ? found : found + *offset > 0 ? found + *offset : 0;
        fetch(b);
    }
}

static void ask_offset(struct browsing *b, time_ms time)
{
    struct kp_list_offsets_request_list_offsets_partition partition = {
        .partition_index = b->base.partition, .current_leader_epoch = -1, .timestamp = time};
    reading_prepare_offsets(&b->base, &b->call, !b->query.all,
                            arena_dup(&b->base.arena, &partition, sizeof partition), 1);
    b->asked_start = time == TIME_EARLIEST;
    b->call.done = offset_cb;
    submit(b);
}

// ---- making the page

static json_t *sentence_json(const struct errmsg *sentence)
{
    return sentence->text[0] ? reply_string(slice_str(sentence->text)) : json_null();
}

static json_t *conditions_json(const struct field_filter *filter)
{
    json_t *list = json_array();
    struct condition_report r;
    for (size_t i = 0; filter && field_filter_report(filter, i, &r); i++)
        json_array_append_new(list, json_pack("{s:o, s:I, s:o, s:b, s:o}", "text", reply_string(r.text),
                                              "uncompared", (json_int_t)r.uncompared, "uncompared_note",
                                              sentence_json(&r.obstacle), "found", r.found, "missing_note",
                                              sentence_json(&r.missing)));
    return list;
}

static json_t *page_json(const struct browsing *b)
{
    const struct record_page *p = &b->page;
    const struct {
        const char *name;
        int64_t value;
    } numbers[] = {{"partition", b->base.partition},
                   {"next_offset", p->next},
                   {"start_offset", b->fetched->log_start_offset},
                   {"stable_offset", b->fetched->last_stable_offset},
                   {"end_offset", b->fetched->high_watermark},
                   {"scanned", p->scanned},
                   {"scanned_bytes", p->scanned_bytes},
                   {"first_timestamp", p->first_time},
                   {"last_timestamp", p->last_time},
                   {"aborted_left_out", p->aborted},
                   {"markers_left_out", p->markers},
                   {"undecoded_left_out", p->undecoded},
                   {"uncompared", p->uncompared}};
    json_t *out = json_object();
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        json_object_set_new(out, numbers[i].name, reply_number(numbers[i].value));
    json_object_set(out, "undecoded_note", p->undecoded_note ? p->undecoded_note : json_null());
    json_object_set_new(out, "conditions", conditions_json(b->query.filter));
    json_object_set_new(out, "schemas_pending", json_boolean(p->schemas_pending));
    json_object_set(out, "records", p->records);
    return out;
}

static void page_work(struct node_job *job)
{
    struct browsing *b = LIST_ENTRY(job, struct browsing, job);
    record_page_make(&b->page, &b->query, b->fetched, b->undecided, &b->base.memory);
}

static void page_cb(struct node_job *job)
{
    struct browsing *b = LIST_ENTRY(job, struct browsing, job);
    struct http_call *call = b->base.call;
    json_t *records = b->page.records, *note = b->page.undecoded_note;
    bool raw = b->query.raw != PART_NONE;
    schemas_load_wanted(b->base.monitor->schemas, job->loop);
    if (b->page.out_of_memory && (raw || b->page.next == b->query.offset)) {
        json_decref(records);
        reading_refuse_memory(&b->base);
        return;
    }
    if (!raw) {
        reply_json(call, 200, page_json(b));
    } else if (b->page.raw_found) {
        call->body = b->page.raw;
        call->content_type = "application/octet-stream";
        call->status = 200;
        call->reply(call);
    } else {
        reply_error(call, 404, "not_found",
                    "There is no readable record at this offset, or this part of it is null.");
    }
    json_decref(records);
    json_decref(note);
    reading_end(&b->base);
}

// ---- fetching

static bool awaits_download(const struct browsing *b)
{
    struct remote_head head;
    return b->fetched->records.bytes.len == 0 && b->query.offset < b->fetched->last_stable_offset &&
           tier_head_of(b->base.image, topic_id(b->base.topic), b->base.partition, &head) == 0 &&
           b->query.offset < head.end;
}

static void take_fetched(struct browsing *b, int32_t throttle_ms)
{
    const struct kp_fetch_response_partition_data *p = b->fetched;
    if (p->error_code == KE_OFFSET_OUT_OF_RANGE && !b->asked_start) {
        ask_offset(b, TIME_EARLIEST);
    } else if (p->error_code != KE_NONE) {
        fail(b, 0, p->error_code);
    } else if (throttle_ms > 0 && p->records.bytes.len == 0) {
        fail(b, 0, KE_THROTTLING_QUOTA_EXCEEDED);
    } else if (awaits_download(b) && ++b->download_fetches < DOWNLOAD_FETCHES_MAX) {
        fetch(b);
    } else if (awaits_download(b)) {
        reply_error(b->base.call, 503, "unavailable",
                    "The records are still being downloaded from the object store. Try again.");
        reading_end(&b->base);
    } else if (b->query.all && !b->undecided && b->query.offset >= p->last_stable_offset &&
               b->query.offset < p->high_watermark) {
        b->undecided = true;
        fetch(b);
    } else {
        b->job = (struct node_job){.work = page_work, .done = page_cb, .loop = b->base.monitor->loop};
        node_pool_run(b->base.monitor->pool, &b->job);
    }
}

static void fetched_cb(struct broker_request *call, const struct broker_response *answer)
{
    struct browsing *b = LIST_ENTRY(call, struct browsing, call);
    struct kp_fetch_response response;
    struct kp_reader reader;
    if (answer->err != 0) {
        fail(b, answer->err, KE_NONE);
        return;
    }
    if (!memory_claim_add(&b->base.memory, (int64_t)answer->body.len)) {
        reading_refuse_memory(&b->base);
        return;
    }
    kp_reader_init(&reader, arena_dup_slice(&b->base.arena, answer->body), &b->base.arena, NULL);
    reader.elements_left = RESPONSE_ELEMENTS_MAX;
    if (kp_fetch_response_decode(&response, &reader, call->version) != 0) {
        fail(b, ERR_MALFORMED, KE_NONE);
    } else if (response.responses_count == 1 && response.responses->partitions_count == 1) {
        b->fetched = response.responses->partitions;
        take_fetched(b, response.throttle_time_ms);
    } else if (response.throttle_time_ms > 0) {
        fail(b, 0, KE_THROTTLING_QUOTA_EXCEEDED);
    } else {
        fail(b, response.error_code == KE_NONE ? ERR_MALFORMED : 0, response.error_code);
    }
}

static void fetch(struct browsing *b)
{
    struct arena *arena = &b->base.arena;
    struct kp_fetch_request *request = arena_alloc(arena, sizeof *request);
    kp_fetch_request_init(request);
    request->max_bytes = b->query.search.len > 0 || b->query.filter ? SEARCH_FETCH_BYTES : FETCH_BYTES;
    request->isolation_level = !b->undecided;
    request->topics = arena_zalloc(arena, sizeof *request->topics);
    request->topics_count = 1;
    struct kp_fetch_request_fetch_partition *partition = arena_alloc(arena, sizeof *partition);
    kp_fetch_request_fetch_partition_init(partition);
    partition->partition = b->base.partition;
    partition->fetch_offset = b->query.offset;
    partition->partition_max_bytes = request->max_bytes;
    *request->topics = (struct kp_fetch_request_fetch_topic){
        .topic = topic_name(b->base.topic), .partitions = partition, .partitions_count = 1};
    b->call.api = KP_API_FETCH;
    b->call.message = request;
    b->call.version_min = 10; // the first with zstd
    b->call.version_max = 12; // the last with topic names, which the viewer's rights are for
    b->call.done = fetched_cb;
    submit(b);
}

static void run(struct reading *r)
{
    struct browsing *b = LIST_ENTRY(r, struct browsing, base);
    b->call.broker = topic_partition(r->topic, r->partition)->leader;
    if (b->query.offset < 0)
        ask_offset(b, TIME_LATEST);
    else
        fetch(b);
}

// ---- the routes

// False: the call was refused and answered.
static bool begin(struct browsing *b, struct monitor *m, struct http_call *call)
{
    *b = (struct browsing){.query = {.end = INT64_MAX, .limit = PAGE_RECORDS, .preview = PREVIEW_BYTES}};
    if (!reading_check(&b->base, m, call))
        return false;
    b->base.run = run;
    if (b->base.partition < 0)
        reply_text(call, 400, "partition is missing.\n");
    return b->base.partition >= 0;
}

// Submits the reading, or answers the call.
static void submit_with_decoding(struct browsing *b, struct http_call *call)
{
    struct record_query *q = &b->query;
    struct slice filter = config_trim(slice_str(http_parameter(call, "filter", "")));
    struct errmsg msg;
    time_ms now = node_wall(b->base.monitor->opts.node);
    q->topic = topic_name(b->base.topic);
    q->partition = b->base.partition;
    q->registry = schemas_registry(b->base.monitor->schemas);
    if (!data_format_parse(http_parameter(call, "key_format", "auto"), &q->formats[DECODER_KEY]) ||
        !data_format_parse(http_parameter(call, "value_format", "auto"), &q->formats[DECODER_VALUE])) {
        reply_text(call, 400, "key_format and value_format take " FORMAT_CHOICES ".\n");
    } else if (filter.len > 0 && !(q->filter = field_filter_parse(filter, now, &b->base.arena, &msg))) {
        reply_error(call, 400, "bad_filter", "The filter is wrong %s.", msg.text);
        arena_fini(&b->base.arena);
    } else {
        reading_submit(mem_dup(b, sizeof *b));
    }
}

void records_serve(struct monitor *m, struct http_call *call)
{
    struct browsing b;
    struct record_query *q = &b.query;
    if (!begin(&b, m, call) || !reply_read_number(call, "end", INT64_MAX, &q->end) ||
        !reply_read_number(call, "limit", PAGE_RECORDS_MAX, &q->limit) ||
        !reply_read_number(call, "preview", PREVIEW_BYTES_MAX, &q->preview))
        return;
    const char *show = http_parameter(call, "show", "committed");
    q->all = strcmp(show, "all") == 0;
    q->search = slice_str(http_parameter(call, "search", ""));
    if (!config_read_long(slice_str(http_parameter(call, "offset", "0")), &q->offset))
        reply_text(call, 400, "offset must be a number; a negative one counts from the end.\n");
    else if (!q->all && strcmp(show, "committed") != 0)
        reply_text(call, 400, "show must be committed or all.\n");
    else if (q->search.len > RECORD_SEARCH_BYTES_MAX)
        reply_error(call, 400, "malformed", "A search can have at most %d bytes.", RECORD_SEARCH_BYTES_MAX);
    else
        submit_with_decoding(&b, call);
}

void record_serve(struct monitor *m, struct http_call *call)
{
    struct browsing b;
    log_offset offset = -1;
    if (!begin(&b, m, call) || !reply_read_number(call, "offset", INT64_MAX - 1, &offset))
        return;
    const char *part = http_parameter(call, "part", "value");
    b.query = (struct record_query){.offset = offset, .end = offset + 1, .limit = 1, .all = true};
    b.query.raw = strcmp(part, "key") == 0 ? PART_KEY : strcmp(part, "value") == 0 ? PART_VALUE : PART_NONE;
    if (offset < 0 || b.query.raw == PART_NONE)
        reply_text(call, 400, "Give an offset, and key or value as the part.\n");
    else
        reading_submit(mem_dup(&b, sizeof b));
}
