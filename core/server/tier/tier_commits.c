// SPDX-License-Identifier: Apache-2.0
// Sends the tasks' proposals to the controller, many in one request, and one request at a time.
#include "core/server/tier/tier_priv.h"

#include "core/controller/tier/tier_store.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/commit_remote_heads_request.h"
#include "core/protocol/gen/commit_remote_heads_response.h"
#include "core/server/broker/tier/store_identity.h"

#define COMMIT_TIMEOUT_MS 15000 // then the tasks report an error, and send the same proposals again

static int encode(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    struct tier *t = LIST_ENTRY(r, struct tier, request);
    struct kp_commit_remote_heads_request q;
    kp_commit_remote_heads_request_init(&q);
    q.broker_id = t->broker->settings.id;
    q.broker_epoch = atomic_load(&t->broker->epoch);
    q.store_id = (int64_t)store_identity_found(t->broker->store_identity);
    size_t count = 0;
    LIST_FOR_EACH(it, &t->sent)
    {
        count++;
    }
    q.commits = arena_alloc(arena, count * sizeof *q.commits);
    LIST_FOR_EACH(it, &t->sent)
    {
        const struct tier_task *task = LIST_ENTRY(it, struct tier_task, link);
        q.commits[q.commits_count++] = (struct kp_commit_remote_heads_request_commit){
            .topic_id = task->key.topic,
            .partition_index = task->key.index,
            .leader_epoch = task->proposal.epoch,
            .previous_sequence = task->head.id.sequence,
            .previous_nonce = (int64_t)task->head.id.nonce,
            .head = remote_head_format(&task->proposal.head, arena_alloc(arena, REMOTE_HEAD_TEXT_BYTES)),
            .release = task->key.deletion};
    }
    return kp_commit_remote_heads_request_encode(&q, out, version);
}

// The outcome is not known. Whoever leads next removes the objects if they were not committed.
static void take_silence(struct tier_task *task, const char *why)
{
    struct errmsg msg;
    (void)err_set(&msg, 0, "the controller has not taken the commit: %s", why);
    tier__failed(task, &task->work, msg.text);
    if (!task->leads) {
        task->state = TIER_WORKING;
        tier_objects_clear(&task->proposal.fresh);
        tier__forget_head(task);
    }
}

static void take_result(struct tier_task *task, const struct kp_commit_remote_heads_response_result *result)
{
    task->state = TIER_WORKING;
    if (result->error_code == KE_NONE) {
        tier__committed(task);
        return;
    }
    if (!result->unchanged && result->error_code != KE_UNKNOWN_TOPIC_ID)
        tier_objects_clear(&task->proposal.fresh); // an earlier copy of the request may have applied
    tier__forget_head(task);
    // A new epoch or head is no fault: the image that has it wakes the task.
    if (result->error_code == KE_INVALID_REQUEST)
        tier__failed(task, &task->work, "the controller has refused the commit as invalid");
    task->wake_at = tier_after(task->tier, task->tier->backoff_ms);
}

static void send_waiting(struct tier *t);

static enum channel_verdict answer(struct channel_request *r, int err, const void *response,
                                   struct slice body)
{
    struct tier *t = LIST_ENTRY(r, struct tier, request);
    if (scheduler_is_stopped(&t->scheduler))
        return CHANNEL_DONE;
    const struct kp_commit_remote_heads_response *a = response;
    if (a && a->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    struct arena arena;
    arena_init(&arena);
    const char *why = !a ? err_text(err ? err : ERR_MALFORMED)
                      : a->error_message.len > 0
                          ? arena_printf(&arena, SLICE_FMT, SLICE_ARG(a->error_message))
                          : kafka_error_name(a->error_code);
    struct list answered;
    list_init(&answered);
    list_splice_tail(&answered, &t->sent);
    for (int32_t i = 0; !list_is_empty(&answered); i++) {
        struct tier_task *task = LIST_ENTRY(list_pop(&answered), struct tier_task, link);
        if (a && a->error_code == KE_NONE && i < a->results_count)
            take_result(task, &a->results[i]);
        else
            take_silence(task, why);
        task_resume(&task->scheduled, tier__settle(task));
    }
    arena_fini(&arena);
    send_waiting(t);
    return CHANNEL_DONE;
}

// The controller decides once per partition and request, so releases and commits never travel together.
static void send_waiting(struct tier *t)
{
    if (!list_is_empty(&t->sent) || list_is_empty(&t->waiting))
        return;
    int32_t deletion = LIST_ENTRY(list_first(&t->waiting), struct tier_task, link)->key.deletion, count = 0;
    LIST_FOR_EACH_SAFE(it, &t->waiting)
    {
        if (LIST_ENTRY(it, struct tier_task, link)->key.deletion != deletion)
            continue;
        list_remove(it);
        list_add_tail(&t->sent, it);
        if (++count == TIER_COMMITS_MAX)
            break;
    }
    t->request = (struct channel_request){.api = KP_API_COMMIT_REMOTE_HEADS,
                                          .timeout_ms = COMMIT_TIMEOUT_MS,
                                          .encode = encode,
                                          .answer = answer};
    controller_channel_send(t->channel, &t->request);
}

void tier__commit(struct tier_task *task)
{
    list_add_tail(&task->tier->waiting, &task->link);
    send_waiting(task->tier);
}
