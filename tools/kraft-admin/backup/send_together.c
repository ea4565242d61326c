// SPDX-License-Identifier: Apache-2.0
// Gathers the files that have arrived, and sends a request for each partition.
#include "tools/kraft-admin/backup/send_together.h"

#include "core/record/batch.h"
#include "tools/client/calls.h"
#include "core/protocol/gen/restore_batches_response.h"
#include "tools/kraft-admin/text/units.h"

#define QUEUE_BYTES (8 << 20)
#define ROUNDS_MAX 20 // a leader may not know a new topic yet
#define PAUSE_MS 50

static const struct series_partition *stored_of(const struct queued_partition *p)
{
    return &p->job->run.series->partitions[p->index];
}

// False: the file must be sent in the ordinary way, which also knows what to do about damage.
static bool gather(struct queued_partition *p, const struct series_file *file)
{
    const struct restore_run *run = &p->job->run;
    uint8_t *bytes;
    size_t len, before = p->batches.len;
    if (before + file->bytes > RESTORE_REQUEST_BYTES ||
        !read_ahead_seek(run->reads, run->series, p->index, file) ||
        read_ahead_wait(run->reads, &bytes, &len, &run->a->err) != 0)
        return false;
    struct batch_iter it = batch_iter_of(slice_of(bytes, len));
    struct slice wanted = it.rest;
    log_offset end = -1;
    while (batch_iter_next(&it))
        if ((end = batch_next_offset(it.batch)) <= stored_of(p)->start)
            wanted = it.rest;
    if (it.rest.len > 0 || wanted.len == 0 || end != file->end)
        return false;
    strbuf_add(&p->batches, wanted.data, wanted.len);
    if (run->is_snapshot)
        old_producers_rename((uint8_t *)p->batches.data + before, wanted.len);
    return true;
}

bool send_together_add(struct send_queue *q, struct restore_job *job, partition_id index)
{
    struct queued_partition *p = &q->at[q->count++];
    *p = (struct queued_partition){.job = job, .index = index, .state = QUEUED_DUE};
    const struct series_partition *stored = stored_of(p);
    p->is_whole = q->goal != RESTORE_SENT || !job->resumes;
    for (size_t i = 0; q->goal == RESTORE_SENT && p->is_whole && i < stored->files_count; i++)
        p->is_whole = gather(p, &stored->files[i]);
    p->is_whole = p->is_whole && !restore_may_have_aborts(&job->run, index);
    if (p->batches.len == 0 && (q->goal == RESTORE_SENT || !p->is_whole))
        p->state = p->is_whole ? QUEUED_REACHED : QUEUED_LEFT;
    q->bytes += p->batches.len;
    return q->count < SEND_TOGETHER_MAX && q->bytes < QUEUE_BYTES && (p->is_whole || q->goal != RESTORE_SENT);
}

static void add_call(const struct send_queue *q, struct queued_partition *p, struct kclient_calls *calls)
{
    const struct restore_run *run = &p->job->run;
    bool is_new = q->goal == RESTORE_SENT || (q->goal == RESTORE_STARTED && stored_of(p)->files_count == 0);
    struct kp_restore_batches_request request =
        restore_request_of(run, p->index, q->goal, is_new ? 0 : stored_of(p)->end);
    request.batches.bytes = p->batches.len > 0 ? strbuf_slice(&p->batches) : SLICE_LIT("");
    struct kclient_node_call *call =
        kclient_calls_add(calls, run->topic.partitions[p->index].leader, KP_API_RESTORE_BATCHES,
                          arena_dup(calls->arena, &request, sizeof request));
    call->data = p;
}

// The start can rise only once the log is committed, so it may take a second request.
static void take_response(const struct send_queue *q, struct queued_partition *p,
                          const struct kp_restore_batches_response *r)
{
    int error = r ? r->error_code : KE_NETWORK_EXCEPTION;
    if (error == KE_UNKNOWN_TOPIC_ID || error == KE_NOT_LEADER_OR_FOLLOWER)
        return;
    if (error != KE_NONE || !p->is_whole || r->log_end < stored_of(p)->end)
        p->state = QUEUED_LEFT;
    else if (q->goal == RESTORE_SENT || r->log_start >= stored_of(p)->start)
        p->state = QUEUED_REACHED;
}

void send_together_run(struct send_queue *q)
{
    for (int round = 0; round < ROUNDS_MAX; round++) {
        arena_reset(&q->a->arena);
        struct kclient_calls calls = {.arena = &q->a->arena, .overlaps = true};
        for (struct queued_partition *p = q->at; p < q->at + q->count; p++)
            if (p->state == QUEUED_DUE)
                add_call(q, p, &calls);
        if (!calls.first)
            break;
        if (round > 1)
            sleep_ms(PAUSE_MS);
        for (const struct kclient_node_call *call = kclient_calls_run(q->a->client, &calls); call;
             call = call->next)
            take_response(q, call->data, call->response);
    }
    for (struct queued_partition *p = q->at; p < q->at + q->count; p++) {
        p->state = p->state == QUEUED_DUE ? QUEUED_LEFT : p->state;
        strbuf_fini(&p->batches);
    }
    q->bytes = 0;
}
