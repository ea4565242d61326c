// SPDX-License-Identifier: Apache-2.0
// A fetcher's ListOffsets requests: after OFFSET_OUT_OF_RANGE, and to check a log start that comes from disk.
#include "core/server/fetcher/fetcher.h"

#include "core/metadata/image.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"

#define VERSION_MIN 4 // checks the leader epoch
#define TIMESTAMP_LATEST (-1)
#define TIMESTAMP_EARLIEST (-2)

// A search by time may wait for the object store, and holds up all fetches of the connection. So the wait is
// short. The leader's download goes on meanwhile, so a store that works answers one of the next tries.
#define STORE_WAIT_MS 200
#define STORE_TRIES 6

// A request asks one kind of question, and the earlier steps come first.
static enum followed_state asking(const struct fetcher *f)
{
    if (fetcher__has(f, FOLLOWED_ASKING_END))
        return FOLLOWED_ASKING_END;
    return fetcher__has(f, FOLLOWED_ASKING_START) ? FOLLOWED_ASKING_START : FOLLOWED_ASKING_UNEXPIRED;
}

static enum follower_step step_of(enum followed_state state)
{
    if (state == FOLLOWED_ASKING_END)
        return FOLLOWER_ASK_END;
    return state == FOLLOWED_ASKING_START ? FOLLOWER_ASK_START : FOLLOWER_ASK_UNEXPIRED;
}

static time_ms timestamp_of(const struct followed *e)
{
    if (e->state != FOLLOWED_ASKING_UNEXPIRED)
        return e->state == FOLLOWED_ASKING_END ? TIMESTAMP_LATEST : TIMESTAMP_EARLIEST;
    time_ms now = node_wall(e->fetcher->broker->node);
    return now > e->at.retention_ms ? now - e->at.retention_ms : 0;
}

static void add_partition(struct fetcher *f, struct kp_list_offsets_request *request, struct followed *e)
{
    e->asked = true;
    const struct image_topic *known = image_topic(f->home->image, e->key.topic_id);
    if (!known)
        return;
    struct kp_list_offsets_request_list_offsets_partition p = {
        .partition_index = e->key.index, .current_leader_epoch = e->at.epoch, .timestamp = timestamp_of(e)};
    request->topics[request->topics_count++] = (struct kp_list_offsets_request_list_offsets_topic){
        .name = topic_name(known), .partitions = arena_dup(&f->arena, &p, sizeof p), .partitions_count = 1};
}

void fetcher__send_list_offsets(struct fetcher *f)
{
    int16_t version =
        peer_line_version(&f->line, KP_API_LIST_OFFSETS, VERSION_MIN, KP_LIST_OFFSETS_REQUEST_MAX_VERSION);
    if (version < 0) {
        fetcher__back_off(f, "it does not serve ListOffsets with leader epochs");
        return;
    }
    struct kp_list_offsets_request request;
    kp_list_offsets_request_init(&request);
    request.replica_id = f->broker->settings.id;
    request.timeout_ms = STORE_WAIT_MS;
    request.topics = arena_alloc(&f->arena, f->count * sizeof *request.topics);
    f->pending.asking = asking(f);
    f->pending.plan.depth = 1;
    LIST_FOR_EACH(node, &f->in_state[f->pending.asking])
    {
        add_partition(f, &request, LIST_ENTRY(node, struct followed, link));
    }
    struct rope body;
    rope_init(&body);
    int err = kp_list_offsets_request_encode(&request, &body, version);
    MUST(err == 0);
    fetcher__send(f, KP_API_LIST_OFFSETS, version, &body);
}

static void read_topic(struct fetcher *f,
                       const struct kp_list_offsets_response_list_offsets_topic_response *topic)
{
    const struct image_topic *known = image_topic_named(f->home->image, topic->name);
    enum follower_step asked = step_of(f->pending.asking);
    for (int32_t i = 0; known && i < topic->partitions_count; i++) {
        const struct kp_list_offsets_response_list_offsets_partition_response *p = &topic->partitions[i];
        struct followed *e = fetcher__find(f, topic_id(known), p->partition_index);
        if (!e || !e->asked || e->state != f->pending.asking)
            continue;
        if (p->error_code == KE_REQUEST_TIMED_OUT && e->failures + 1 < STORE_TRIES) {
            followed__retry(e, "the leader waits for the object store");
            continue;
        }
        struct errmsg why = {""};
        struct follower_action action = follower_on_offset(&e->at, asked, p->error_code, p->offset, &why);
        followed__act(e, &action, &why);
    }
}

int fetcher__read_list_offsets(struct fetcher *f, struct kp_reader *body)
{
    struct kp_list_offsets_response response;
    kp_list_offsets_response_init(&response);
    if (kp_list_offsets_response_decode(&response, body, f->pending.version) != 0)
        return ERR_MALFORMED;
    for (int32_t t = 0; t < response.topics_count; t++)
        read_topic(f, &response.topics[t]);
    LIST_FOR_EACH_SAFE(node, &f->in_state[f->pending.asking])
    {
        struct followed *e = LIST_ENTRY(node, struct followed, link);
        if (e->asked)
            followed__retry(e, "the ListOffsets response omits it");
    }
    return 0;
}
