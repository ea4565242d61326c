// SPDX-License-Identifier: Apache-2.0
// Sends each leader one OffsetForLeaderEpoch with the last epochs of its partitions' strays.
#include "core/server/controller_client/stray_comparison.h"

#include <stdlib.h>

#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/offset_for_leader_epoch_request.h"
#include "core/protocol/gen/offset_for_leader_epoch_response.h"

#define TIMEOUT_MS 2000               // of each step; the next load report waits meanwhile
#define RESPONSE_BYTES_MAX (1u << 20) // for a thousand topics with the longest names
#define VERSION_MIN 3                 // has the replica id, so that only a leader answers
#define VERSION_MAX 4

struct leader_call {
    struct broker_request request;
    struct stray_comparison *owner;
    struct stray_question *questions;
    int32_t count;
};

static bool locate(struct broker_client *client, broker_id id, uint32_t *cursor, struct broker_address *out)
{
    const struct image *image = broker_image(client->opts.data);
    bool found = image && broker_client_find_listener(client, image_broker(image, id), cursor, out);
    image_unref(image);
    return found;
}

// Each question is a topic of its own, and the answers come in the same order.
static void build(struct broker_request *request, void *message, struct arena *arena)
{
    const struct leader_call *call = LIST_ENTRY(request, struct leader_call, request);
    struct kp_offset_for_leader_epoch_request *out = message;
    out->replica_id = call->owner->broker->settings.id;
    out->topics = arena_zalloc(arena, (size_t)call->count * sizeof *out->topics);
    out->topics_count = call->count;
    for (int32_t i = 0; i < call->count; i++) {
        const struct stray_question *q = &call->questions[i];
        struct kp_offset_for_leader_epoch_request_offset_for_leader_partition asked = {
            .partition = q->partition,
            .current_leader_epoch = q->current_epoch,
            .leader_epoch = q->last_epoch};
        out->topics[i].topic = q->topic;
        out->topics[i].partitions = arena_dup(arena, &asked, sizeof asked);
        out->topics[i].partitions_count = 1;
    }
}

static bool holds(const struct kp_offset_for_leader_epoch_response_offset_for_leader_topic_result *answer,
                  const struct stray_question *q)
{
    if (!slice_equal(answer->topic, q->topic) || answer->partitions_count != 1)
        return false;
    const struct kp_offset_for_leader_epoch_response_epoch_end_offset *p = answer->partitions;
    return p->error_code == KE_NONE && p->partition == q->partition && p->leader_epoch == q->last_epoch &&
           p->end_offset >= q->end;
}

static void answered(struct broker_request *request, const struct broker_response *response)
{
    const struct leader_call *call = LIST_ENTRY(request, struct leader_call, request);
    const struct kp_offset_for_leader_epoch_response *in = response->message;
    for (int32_t i = 0; in && in->topics_count == call->count && i < call->count; i++)
        call->questions[i].held = holds(&in->topics[i], &call->questions[i]);
    struct stray_comparison *c = call->owner;
    if (--c->waiting == 0) {
        broker_client_close(&c->client);
        c->done(c);
    }
}

static int by_leader(const void *left, const void *right)
{
    const struct stray_question *a = left;
    const struct stray_question *b = right;
    if (a->leader != b->leader)
        return (a->leader > b->leader) - (a->leader < b->leader);
    return (a->stray > b->stray) - (a->stray < b->stray);
}

void stray_comparison_start(struct stray_comparison *c, struct stray_question *questions, int32_t count,
                            struct arena *arena)
{
    qsort(questions, (size_t)count, sizeof *questions, by_leader);
    for (int32_t at = 0; at < count;) {
        struct leader_call *call = arena_alloc(arena, sizeof *call);
        *call = (struct leader_call){.request = {.api = KP_API_OFFSET_FOR_LEADER_EPOCH,
                                                 .version_min = VERSION_MIN,
                                                 .version_max = VERSION_MAX,
                                                 .broker = questions[at].leader,
                                                 .build = build,
                                                 .done = answered},
                                     .owner = c,
                                     .questions = &questions[at]};
        for (; at < count && questions[at].leader == call->request.broker; at++)
            call->count++;
        c->waiting++;
        (void)broker_client_send(&c->client, &call->request); // the client is never stopped
    }
}

void stray_comparison_init(struct stray_comparison *c, struct broker *b, struct node_loop *loop)
{
    c->broker = b;
    broker_client_init(&c->client, &(struct broker_client_opts){.loop = loop,
                                                                .client_id = "kraft-strays",
                                                                .security = b->peer_security,
                                                                .connect_timeout_ms = TIMEOUT_MS,
                                                                .handshake_timeout_ms = TIMEOUT_MS,
                                                                .response_timeout_ms = TIMEOUT_MS,
                                                                .frame_bytes_max = RESPONSE_BYTES_MAX,
                                                                .decoded_bytes_max = RESPONSE_BYTES_MAX,
                                                                .locate = locate,
                                                                .data = b});
}

void stray_comparison_close(struct stray_comparison *c)
{
    broker_client_close(&c->client);
}
