// SPDX-License-Identifier: Apache-2.0
// Adds the new batches of one partition to a series.
//
// It asks what a mirror asks, and core/replica_rules/mirror/mirror_rules.h judges the answers: whether the
// leader still has the last batch of the series, and whether compaction has purged a tombstone that the
// series lacks.
#include "core/base/mem.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/record/crc32c.h"
#include "core/replica_rules/mirror/mirror_rules.h"
#include "tools/kraft-admin/backup/create.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/topics/topics.h"

#define FETCH_BY_NAME 12 // the last version that names topics
#define FETCH_BYTES (4 << 20)
#define FETCH_WAIT_MS 500 // for records that the leader must download

struct fetcher {
    struct topic_backup *run;
    struct admin *a;
    partition_id index;
    struct live_partition *live;
    struct series_partition *stored;
    log_offset goal; // the end to reach; -1 not known
    struct mirror_position at;
    struct series_file file; // that is being filled; it has no bytes if there is none
    int status;              // not ADMIN_OK once the backup cannot go on
};

// ---- files

static void put_file(struct fetcher *f)
{
    if (f->file.bytes > 0 && backup_put_file(f->run, f->index, f->file) != 0)
        f->status = admin_refused(f->a, "%s: %s", f->run->name, f->a->err.text);
    f->file.bytes = 0;
}

static void note_transaction(struct series_partition *p, const uint8_t *batch)
{
    size_t at = 0;
    while (at < p->open_count && p->open[at] != batch_producer_id(batch))
        at++;
    if (at < p->open_count && batch_is_control(batch)) {
        p->open[at] = p->open[--p->open_count];
    } else if (at == p->open_count && !batch_is_control(batch)) {
        p->open = mem_realloc(p->open, (p->open_count + 1) * sizeof *p->open);
        p->open[p->open_count++] = batch_producer_id(batch);
    }
}

static void store_batch(struct fetcher *f, const uint8_t *batch, size_t size)
{
    struct series_partition *p = f->stored;
    if (f->file.bytes + size > TRANSFER_BYTES)
        put_file(f);
    if (f->status != ADMIN_OK)
        return;
    struct transfer *t = &f->run->b->transfers[f->run->b->filling];
    if (f->file.bytes == 0)
        f->file = (struct series_file){.base = batch_base_offset(batch), .run = f->run->id};
    transfer_reserve(t, f->file.bytes + size);
    memcpy(t->data + f->file.bytes, batch, size);
    f->file.crc = crc32c_extend(f->file.crc, batch, size);
    f->file.bytes += (uint32_t)size;
    p->next = p->end = f->file.end = batch_next_offset(batch);
    memcpy(p->last, batch, sizeof p->last);
    int32_t records = batch_is_control(batch) ? 0 : batch_count(batch);
    if (records > 0 && batch_max_timestamp(batch) >= 0 &&
        (p->oldest < 0 || batch_max_timestamp(batch) < p->oldest))
        p->oldest = batch_max_timestamp(batch);
    if (series_is_of_transaction(batch)) {
        note_transaction(p, batch);
        p->transactions_end = p->end;
    }
    f->file.records += records;
    p->records += records;
    log_offset untrimmed = f->at.fresh ? p->end - f->at.from : records; // the log may start inside a batch
    f->run->records += untrimmed < records ? untrimmed : records;
    f->run->bytes += (int64_t)size;
}

// ---- the leader's records

static bool has_batches(const struct fetcher *f)
{
    return f->stored->files_count > 0 || f->file.bytes > 0;
}

// Cuts the batches beyond the goal off. If compaction has thinned the others, the records that replace the
// missing ones may lie anywhere below the high watermark, so that becomes the goal.
static void cut_at_goal(struct fetcher *f, struct mirror_move *move, log_offset high_watermark)
{
    log_offset next = move->restart >= 0 ? move->restart : f->at.log_end;
    struct batch_iter it = batch_iter_of(move->records);
    move->records.len = 0;
    while (next < f->goal && batch_iter_next(&it)) {
        if (f->run->compacted && (batch_base_offset(it.batch) > next || batch_is_rewritten(it.batch)) &&
            high_watermark > f->goal)
            f->goal = high_watermark;
        move->records.len += it.size;
        next = batch_next_offset(it.batch);
    }
}

// The log starts beyond what the series has.
static void take_start(struct fetcher *f)
{
    struct series_partition *p = f->stored;
    if (f->at.from > p->next && (f->run->series->is_stored || has_batches(f)))
        json_array_append_new(f->run->missed,
                              json_pack("{s:i, s:I, s:I}", "partition", f->index, "from", (json_int_t)p->next,
                                        "to", (json_int_t)f->at.from - 1));
    if (f->at.from > p->next && f->at.from > f->live->start)
        f->run->state = TOPIC_OVERTAKEN;
    if (!has_batches(f))
        p->start = p->end = f->at.from;
    p->next = f->at.from;
}

static enum mirror_step take_records(struct fetcher *f, struct mirror_move *move, log_offset high_watermark)
{
    struct series_partition *p = f->stored;
    if (f->goal < 0)
        f->goal = high_watermark;
    cut_at_goal(f, move, high_watermark);
    if (move->records.len > 0 && has_batches(f) && batch_base_offset(move->records.data) < p->end) {
        (void)err_set(&f->a->err, ERR_STATE, "the source has other batches at offset %lld",
                      (long long)p->end - 1);
        return MIRROR_STEP_STOP;
    }
    if (f->at.fresh && (move->records.len > 0 || move->restart >= 0 || high_watermark == f->at.from))
        take_start(f);
    for (struct batch_iter it = batch_iter_of(move->records); f->status == ADMIN_OK && batch_iter_next(&it);)
        store_batch(f, it.batch, it.size);
    mirror_appended(&f->at, move, group_wall_ms());
    return MIRROR_STEP_APPEND;
}

// ---- requests

static const char *subject_of(const struct fetcher *f)
{
    return arena_printf(&f->a->arena, "%s-%d", f->run->name, f->index);
}

static enum mirror_step on_failure(struct fetcher *f, int err)
{
    if (!backup_may_pass(err))
        f->status = admin_failed(f->a, err);
    return MIRROR_STEP_RETRY;
}

static int send_fetch(struct fetcher *f, struct kp_fetch_response *out)
{
    const struct live_topic *t = f->run->live;
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_fetch_partition_init(&p);
    p.partition = f->index;
    p.current_leader_epoch = f->live->epoch;
    p.fetch_offset = mirror_fetch_offset(&f->at);
    p.last_fetched_epoch = f->at.last_epoch;
    p.partition_max_bytes = FETCH_BYTES;
    struct kp_fetch_request_fetch_topic topic = {
        .topic = slice_str(t->name), .topic_id = t->id, .partitions = &p, .partitions_count = 1};
    struct kp_fetch_request q;
    kp_fetch_request_init(&q);
    q.min_bytes = 1;
    q.max_bytes = FETCH_BYTES;
    q.max_wait_ms = p.fetch_offset < f->goal ? FETCH_WAIT_MS : 0;
    q.topics = &topic;
    q.topics_count = 1;
    kp_tag_add_flag(&q.unknown_tags, KP_TAG_MIRROR, &f->a->arena);
    struct kclient_conn *conn;
    int err = kclient_node(f->a->client, f->live->leader, &conn, &f->a->err);
    if (err != 0)
        return err;
    int version = kclient_version(conn, KP_API_FETCH, uuid_is_zero(t->id) ? FETCH_BY_NAME : FETCH_BY_ID);
    err = kclient_call(conn, KP_API_FETCH, version, &q, out, &f->a->arena, &f->a->err);
    if (err == 0 && (out->responses_count != 1 || out->responses[0].partitions_count != 1))
        return err_set(&f->a->err, ERR_AGAIN, "the response lacks the partition: %s",
                       kafka_error_name(out->error_code));
    return err;
}

struct mirror_response backup_response_of(const struct kp_fetch_response_partition_data *in, int64_t asked_ms)
{
    struct kp_purged purged = kp_tag_get_purged(&in->unknown_tags);
    struct mirror_response r = {.error = in->error_code,
                                .diverging = in->diverging_epoch.epoch >= 0,
                                .diverging_end = in->diverging_epoch.end_offset,
                                .high_watermark = in->high_watermark,
                                .log_start = in->log_start_offset,
                                .records = in->records.bytes,
                                .purged_below = purged.has_retention ? purged.below : -1,
                                .purge_count = purged.count,
                                .delete_retention_ms = purged.delete_retention_ms,
                                .age_ms = kclient_now_ms() - asked_ms};
    (void)kp_tag_get_wall_clock(&in->unknown_tags, &r.source_now);
    return r;
}

static enum mirror_step take_response(struct fetcher *f, const struct mirror_response *r)
{
    struct mirror_move move = mirror_on_fetch(&f->at, r, group_wall_ms(), &f->a->err);
    return move.step == MIRROR_STEP_APPEND ? take_records(f, &move, r->high_watermark) : move.step;
}

static enum mirror_step fetch(struct fetcher *f)
{
    struct mirror_response r;
    if (prefetch_answer(f->run, f->index, mirror_fetch_offset(&f->at), &r))
        return take_response(f, &r);
    struct kp_fetch_response response;
    int64_t sent_ms = kclient_now_ms();
    int err = send_fetch(f, &response);
    if (err != 0)
        return on_failure(f, err);
    const struct kp_fetch_response_partition_data *p = &response.responses[0].partitions[0];
    if (p->error_code != KE_NONE && p->error_code != KE_OFFSET_OUT_OF_RANGE &&
        !kafka_error_is_retriable(p->error_code)) {
        bool drills = p->error_code == KE_POLICY_VIOLATION;
        f->status =
            backup_refusal(f->a, subject_of(f), p->error_code,
                           drills ? SLICE_LIT("A topic is not backed up during a drill.") : SLICE_NULL);
        return MIRROR_STEP_RETRY;
    }
    if (p->error_code == KE_OFFSET_NOT_AVAILABLE) {
        (void)err_set(&f->a->err, ERR_AGAIN, "%s", END_NOT_AVAILABLE);
        return MIRROR_STEP_RETRY;
    }
    r = backup_response_of(p, sent_ms);
    return take_response(f, &r);
}

static int list_offset(struct fetcher *f, int64_t timestamp, int16_t *error, log_offset *offset)
{
    struct kp_list_offsets_request_list_offsets_partition p = {
        .partition_index = f->index, .current_leader_epoch = f->live->epoch, .timestamp = timestamp};
    struct kp_list_offsets_request_list_offsets_topic topic = {
        .name = slice_str(f->run->name), .partitions = &p, .partitions_count = 1};
    struct kp_list_offsets_request q = {
        .replica_id = -1, .timeout_ms = f->a->timeout_ms, .topics = &topic, .topics_count = 1};
    struct kp_list_offsets_response r;
    int err = admin_call_node(f->a, f->live->leader, KP_API_LIST_OFFSETS, -1, &q, &r);
    if (err != 0)
        return err;
    if (r.topics_count != 1 || r.topics[0].partitions_count != 1)
        return err_set(&f->a->err, ERR_AGAIN, "the response lacks the partition");
    *error = r.topics[0].partitions[0].error_code;
    *offset = r.topics[0].partitions[0].offset;
    return 0;
}

static enum mirror_step ask(struct fetcher *f, enum mirror_step asked)
{
    int16_t error = KE_NONE;
    log_offset offset = -1;
    int err = 0;
    if (asked == MIRROR_STEP_ASK_START && prefetch_knows_start(f->run, f->index, mirror_fetch_offset(&f->at)))
        offset = f->live->start;
    else
        err =
            list_offset(f, asked == MIRROR_STEP_ASK_START ? OFFSET_EARLIEST : OFFSET_LATEST, &error, &offset);
    return err != 0 ? on_failure(f, err)
                    : mirror_on_offset(&f->at, asked, error, offset, group_wall_ms(), &f->a->err);
}

// A new leader's high watermark lags for a moment, but ListOffsets does not answer meanwhile.
static void review_goal(struct fetcher *f)
{
    int16_t error = KE_NONE;
    log_offset end = -1;
    if (list_offset(f, OFFSET_LATEST, &error, &end) == 0 && error == KE_NONE && end >= 0 && end < f->goal)
        f->goal = end;
}

// ---- the loop

static enum mirror_step exchange(struct fetcher *f)
{
    if (f->live->leader < 0) {
        (void)err_set(&f->a->err, ERR_AGAIN, "it has no leader");
        return MIRROR_STEP_RETRY;
    }
    f->at.empty = !f->at.has_last;
    // A gap must not hide a tombstone, or the end of a transaction.
    f->at.keeps = has_batches(f) && (f->run->compacted || f->stored->open_count > 0);
    enum mirror_step step = fetch(f);
    while (step == MIRROR_STEP_ASK_START || step == MIRROR_STEP_ASK_END)
        step = ask(f, step);
    if (step == MIRROR_STEP_APPEND && mirror_is_caught_up(&f->at) && f->at.log_end < f->goal)
        review_goal(f);
    return step;
}

// The advice of the rules, which follows a semicolon, is for mirrors.
static void name_partition(struct fetcher *f)
{
    f->a->err.text[strcspn(f->a->err.text, ";")] = '\0';
    err_prefix(&f->a->err, "%s", subject_of(f));
}

static void find_leader(struct fetcher *f, int64_t *since_ms)
{
    prefetch_forget(f->run, f->index);
    if (!admin_retry(f->a, since_ms)) {
        name_partition(f);
        f->status = admin_refused(f->a, "%s", f->a->err.text);
        return;
    }
    int err = live_topic_find(f->a, f->run->live);
    if (err == ERR_NOTFOUND || err == ERR_STATE || (err != 0 && !backup_may_pass(err)))
        f->status = admin_failed(f->a, err);
    mirror_on_leader(&f->at, f->live->epoch);
}

static struct mirror_position position_of(const struct topic_backup *run, const struct series_partition *p)
{
    struct mirror_position at = {.log_end = p->files_count > 0 ? p->next : 0,
                                 .cut = -1,
                                 .fresh = p->files_count == 0,
                                 .from = p->next,
                                 .last_epoch = -1,
                                 .copied = -1,
                                 .source_epoch = -1,
                                 .source_end = -1,
                                 .whole_at = run->series->taken,
                                 .delete_retention_ms =
                                     run->compacted ? run->delete_retention_ms : INT64_MAX};
    if (p->files_count > 0 && p->next == p->end) {
        mirror_position_set_last(&at, p->last, group_wall_ms());
        at.last_epoch = batch_leader_epoch(p->last);
    }
    return at;
}

int backup_fetch_partition(struct topic_backup *run, partition_id index)
{
    struct fetcher f = {.run = run,
                        .a = run->b->a,
                        .index = index,
                        .live = &run->live->partitions[index],
                        .goal = run->live->partitions[index].end,
                        .stored = &run->series->partitions[index],
                        .at = position_of(run, &run->series->partitions[index])};
    mirror_on_leader(&f.at, f.live->epoch);
    int64_t since_ms = 0;
    for (unsigned stalls = 0; f.status == ADMIN_OK;) {
        log_offset before = f.at.log_end;
        arena_reset(&f.a->arena);
        enum mirror_step step = exchange(&f);
        if (step == MIRROR_STEP_STOP) {
            name_partition(&f);
            return BACKUP_BROKEN;
        }
        if (f.status != ADMIN_OK || (step == MIRROR_STEP_APPEND && f.at.checked && f.at.log_end >= f.goal))
            break;
        if (f.at.log_end > before) {
            since_ms = stalls = 0;
        } else if (step == MIRROR_STEP_RETRY) {
            stalls = 0; // its log is checked again, which must not replace the reason for a failure
            find_leader(&f, &since_ms);
        } else if (++stalls > 2 &&
                   !admin_retry(f.a, &since_ms)) { // the rules ask twice for a batch after a gap
            return admin_refused(f.a, "%s: the leader sends no records from offset %lld on", subject_of(&f),
                                 (long long)mirror_fetch_offset(&f.at));
        }
    }
    if (f.status == ADMIN_OK)
        put_file(&f);
    if (f.stored->next != f.live->end || f.live->start < 0)
        run->state = TOPIC_OVERTAKEN;
    return f.status;
}
