// SPDX-License-Identifier: Apache-2.0
// Sends the batches of one partition of a series to its leader.
//
// Each attempt asks where the leader's log ends and goes on from there. That one rule covers an interrupted
// restore, a lost response and a new leader.
#include "core/protocol/gen/restore_batches_request.h"
#include "core/protocol/gen/restore_batches_response.h"
#include "core/record/builder.h"
#include "tools/kraft-admin/backup/restore.h"
#include "tools/kraft-admin/text/units.h"

#define IN_FLIGHT_MAX 2
#define GATHERED_FILE_BYTES (64 << 10) // files below this size share a request
#define ROOM_PAUSE_MS 500              // before another attempt at a full disk, which may read files again
#define UPLOAD_WAIT_MS_MAX 900000      // beyond --timeout: a commit of 32 large segments may take that long
#define WAIT_MS_MAX 5000               // of a leader for its followers

// One attempt. Its functions return 0 or an ERR_ code with a->err, and ERR_INVALID if no other can succeed.
struct sender {
    struct restore_run *run;
    struct admin *a;
    partition_id index;
    enum restore_goal goal;
    const struct series_partition *stored;
    struct kclient_conn *conn;
    unsigned in_flight;
    log_offset sent;                             // where the log ends once the requests in flight are done
    struct kp_restore_batches_response response; // the last one
    struct strbuf gathered;                      // whole small files that are yet to be sent
};

struct kp_restore_batches_request restore_request_of(const struct restore_run *run, partition_id index,
                                                     enum restore_goal goal, log_offset log_end)
{
    return (struct kp_restore_batches_request){
        .topic_id = run->topic.id,
        .partition_index = index,
        .log_end = log_end,
        .log_start = run->series->partitions[index].start,
        .timeout_ms = run->a->timeout_ms / 2 < WAIT_MS_MAX ? run->a->timeout_ms / 2 : WAIT_MS_MAX,
        .defers_start = goal == RESTORE_STARTED};
}

static int send_request(struct sender *s, struct slice batches)
{
    struct rope borrowed; // saves a copy
    rope_init(&borrowed);
    rope_add_static(&borrowed, batches);
    struct kp_restore_batches_request q = restore_request_of(s->run, s->index, s->goal, s->sent);
    q.batches.rope = &borrowed;
    int err = kclient_send(s->conn, KP_API_RESTORE_BATCHES, 0, &q, &s->a->err);
    rope_clear(&borrowed);
    s->in_flight += err == 0;
    return err;
}

static int receive(struct sender *s, struct errmsg *why)
{
    struct kp_restore_batches_response *r = &s->response;
    arena_reset(&s->a->arena);
    s->in_flight--;
    int err = kclient_receive(s->conn, KP_API_RESTORE_BATCHES, 0, r, &s->a->arena, why);
    if (err != 0 || r->error_code == KE_NONE)
        return err;
    struct slice text =
        r->error_message.len > 0 ? r->error_message : slice_str(kafka_error_text(r->error_code));
    if (r->error_code == KE_OFFSET_OUT_OF_RANGE)
        err = ERR_RANGE;
    else if (r->error_code == KE_KAFKA_STORAGE_ERROR)
        err = ERR_NOSPACE;
    else
        err = kafka_error_is_retriable(r->error_code) ? ERR_AGAIN : ERR_INVALID;
    return err_set(why, err, "%s: " SLICE_FMT, kafka_error_name(r->error_code), SLICE_ARG(text));
}

static int receive_until(struct sender *s, unsigned in_flight)
{
    int err = 0;
    while (err == 0 && s->in_flight > in_flight)
        err = receive(s, &s->a->err);
    return err;
}

static int call(struct sender *s)
{
    int err = send_request(s, SLICE_LIT(""));
    return err != 0 ? err : receive_until(s, 0);
}

bool restore_may_have_aborts(const struct restore_run *run, partition_id index)
{
    return run->is_snapshot && (run->series->partitions[index].open_count > 0 || run->lacks_records);
}

static int find_log_end(struct sender *s)
{
    s->sent = -1;
    int err = call(s);
    if (err != ERR_RANGE)
        return err != 0 ? err
                        : err_set(&s->a->err, ERR_INVALID, "the leader does not tell where its log ends");
    s->sent = s->response.log_end;
    if (s->sent < 0 || (s->sent > s->stored->end && !restore_may_have_aborts(s->run, s->index)))
        return err_set(
            &s->a->err, ERR_INVALID,
            "its log ends at offset %lld, beyond this backup. Delete the topic, and restore it anew",
            (long long)s->sent);
    return 0;
}

// ---- files

static int send_file(struct sender *s, struct slice bytes)
{
    struct batch_iter it = batch_iter_of(bytes);
    log_offset from = s->sent > s->stored->start ? s->sent : s->stored->start;
    int err = 0;
    while (err == 0 && it.rest.len > 0) {
        struct slice batches = slice_of(it.rest.data, 0);
        log_offset end = s->sent;
        while (batches.len < RESTORE_REQUEST_BYTES && batch_iter_next(&it)) {
            if (batches.len == 0 && batch_next_offset(it.batch) <= from) {
                batches.data = it.rest.data;
            } else {
                batches.len += it.size;
                end = batch_next_offset(it.batch);
            }
        }
        if (batches.len == 0)
            return err_set(&s->a->err, ERR_CORRUPT,
                           "a file of the backup does not have the batches of its manifest");
        err = receive_until(s, kclient_is_login_due(s->conn) ? 0 : IN_FLIGHT_MAX - 1);
        err = err != 0 ? err : send_request(s, batches);
        s->sent = end;
    }
    return err;
}

// Aborts the open transactions. If a file is `lost`, the markers take its last offsets: it may have had an
// abort, and the producer's next commit must not take those records in. If it has too few offsets, the next
// file is lost with it.
static int send_aborts(struct sender *s, const struct series_file *lost)
{
    struct strbuf markers = {0};
    int err = receive_until(s, 0);
    err = err != 0 ? err : old_producers_abort(s->run, s->conn, s->index, &markers);
    if (lost && markers.len == 0)
        old_producers_add_filler(s->run, &markers);
    int64_t count = (int64_t)(markers.len / MARKER_BYTES);
    log_offset first = lost && lost->end - count > s->sent ? lost->end - count : s->sent;
    if (err == 0 && lost && first + count > lost->end && lost->end < s->stored->end) {
        s->run->damaged = lost + 1;
        err = err_set(&s->a->err, ERR_INVALID,
                      "their place is needed to abort the transactions in front of a damaged file");
    }
    for (int64_t i = 0; i < count; i++)
        batch_set_base_offset((uint8_t *)markers.data + i * MARKER_BYTES, first + i);
    if (err == 0 && count > 0)
        err = send_file(s, slice_of(markers.data, (size_t)count * MARKER_BYTES));
    strbuf_fini(&markers);
    return err != 0 ? err : receive_until(s, 0);
}

static int send_gathered(struct sender *s)
{
    int err = s->gathered.len > 0 ? send_file(s, strbuf_slice(&s->gathered)) : 0;
    strbuf_clear(&s->gathered);
    return err;
}

// Only a file that send_file takes whole may be gathered, so that a flaw is charged to the file that has it.
static bool may_gather(const struct sender *s, const struct series_file *file, struct slice bytes)
{
    struct batch_iter it = batch_iter_of(bytes);
    if (bytes.len >= GATHERED_FILE_BYTES || file->base < s->sent || file->base < s->stored->start)
        return false;
    while (batch_iter_next(&it))
        if (batch_base_offset(it.batch) < file->base)
            return false;
    return it.rest.len == 0;
}

static int send_or_gather(struct sender *s, const struct series_file *file, struct slice bytes)
{
    if (may_gather(s, file, bytes)) {
        strbuf_add(&s->gathered, bytes.data, bytes.len);
        return s->gathered.len + GATHERED_FILE_BYTES < RESTORE_REQUEST_BYTES ? 0 : send_gathered(s);
    }
    int err = send_gathered(s);
    return err != 0 ? err : send_file(s, bytes);
}

// What was gathered goes out before any wait for the store, and before a failure ends the attempt.
static int take_file(struct sender *s, const struct series_file *file)
{
    struct restore_run *run = s->run;
    if (file->end <= s->sent) // the log has it, or it lies in a gap
        return 0;
    uint8_t *bytes;
    size_t len;
    int err =
        file != run->gap && read_ahead_seek(run->reads, run->series, s->index, file) ? 0 : send_gathered(s);
    if (err != 0)
        return err;
    if (file == run->gap)
        return send_aborts(s, run->damaged);
    err = read_ahead_wait(run->reads, &bytes, &len, &s->a->err);
    if (err == 0 && run->is_snapshot)
        old_producers_rename(bytes, len);
    if (err == 0)
        err = send_or_gather(s, file, slice_of(bytes, len));
    else
        err = location_is_damage(err) ? ERR_CORRUPT : ERR_INVALID;
    if (err != ERR_CORRUPT)
        return err;
    run->gap = run->damaged = file;
    return ERR_INVALID;
}

static void show_progress(const struct sender *s, size_t files_sent)
{
    struct restore_run *run = s->run;
    struct progress_counts counts = run->counts;
    if (!run->progress.terminal)
        return;
    for (size_t i = 0; i < files_sent; i++)
        counts.bytes += s->stored->files[i].bytes;
    progress_sample(&run->progress, counts.bytes);
    progress_draw(&run->progress, counts);
}

static int send_files(struct sender *s)
{
    const struct series_partition *p = s->stored;
    size_t at = 0;
    while (at < p->files_count && p->files[at].end <= s->sent)
        at++;
    int err = 0;
    for (; err == 0 && at < p->files_count; at++) {
        err = take_file(s, &p->files[at]);
        show_progress(s, at + 1);
    }
    err = err != 0 ? err : send_gathered(s);
    strbuf_fini(&s->gathered);
    return err != 0 ? err : receive_until(s, 0);
}

// ---- attempts

// The start can rise only once the log is committed, so it may take a second request.
static int settle(struct sender *s)
{
    int err = call(s);
    s->sent = s->response.log_end;
    if (err == 0 && s->response.log_start < s->stored->start)
        err = call(s);
    if (err == 0 && (s->response.log_start < s->stored->start || s->response.log_end < s->stored->end))
        return err_set(&s->a->err, ERR_AGAIN, "its log does not have the offsets of the backup");
    return err;
}

// *reached rises to the end that the log had before the attempt.
static int attempt(struct restore_run *run, partition_id index, enum restore_goal goal, log_offset *reached)
{
    struct admin *a = run->a;
    struct sender s = {
        .run = run, .a = a, .index = index, .goal = goal, .stored = &run->series->partitions[index]};
    broker_id leader = run->topic.partitions[index].leader;
    if (leader < 0)
        return err_set(&a->err, ERR_AGAIN, "it has no leader");
    int err = kclient_node(a->client, leader, &s.conn, &a->err);
    err = err != 0 ? err : find_log_end(&s);
    if (err == 0 && s.sent > *reached)
        *reached = s.sent;
    err = err != 0 ? err : send_files(&s);
    if (err == 0 && restore_may_have_aborts(run, index))
        err = send_aborts(&s, NULL);
    if (err == 0 && goal != RESTORE_SENT)
        err = settle(&s);
    struct errmsg unused;
    while (s.in_flight > 0) // the connection serves other requests next
        (void)receive(&s, &unused);
    return err;
}

// A tiered topic may be larger than the disk. The restore then goes at the pace of the uploads, and one of
// those can take longer than --timeout.
static bool waits_for_uploads(struct admin *a, int64_t *since_ms, int64_t *waiting_since_ms)
{
    *waiting_since_ms = *waiting_since_ms ? *waiting_since_ms : kclient_now_ms();
    if (kclient_now_ms() - *waiting_since_ms > UPLOAD_WAIT_MS_MAX || !restore_tier_is_uploading(a))
        return false;
    *since_ms = 0;
    return true;
}

int restore_send_partition(struct restore_run *run, partition_id index, enum restore_goal goal)
{
    struct admin *a = run->a;
    const struct series_file *known = run->damaged;
    int64_t since_ms = 0, waiting_since_ms = 0;
    for (log_offset reached = 0, before = 0; run->series->partitions[index].end > 0; before = reached) {
        int err = attempt(run, index, goal, &reached);
        if (err == 0)
            break;
        if (reached > before)
            since_ms = waiting_since_ms = 0;
        if (!backup_may_pass(err) ||
            !(admin_retry(a, &since_ms) ||
              (err == ERR_NOSPACE && waits_for_uploads(a, &since_ms, &waiting_since_ms)))) {
            progress_clear(&run->progress);
            if (run->is_snapshot && run->damaged != known)
                return RESTORE_DAMAGED;
            return admin_refused(a, "%s-%d: %s", run->topic.name, index, a->err.text);
        }
        if (err == ERR_NOSPACE)
            sleep_ms(ROOM_PAUSE_MS);
        (void)live_topic_find(a, &run->topic);
    }
    return ADMIN_OK;
}

bool restore_has_ended_at(struct restore_run *run, partition_id index)
{
    struct sender s = {.run = run, .a = run->a, .index = index, .stored = &run->series->partitions[index]};
    return kclient_node(s.a->client, run->topic.partitions[index].leader, &s.conn, &s.a->err) == 0 &&
           find_log_end(&s) == ERR_INVALID && s.response.error_code == KE_POLICY_VIOLATION;
}
