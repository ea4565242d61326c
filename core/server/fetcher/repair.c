// SPDX-License-Identifier: Apache-2.0
// Schedules repair attempts and carries their fetches.
//
// Everything runs on the first data loop, except the steps of an attempt, which run on a pool:
//
//   queued --free slot--> step --FETCH--> dialing, fetching --response or failure--> step
//   step --WAIT or CUT--> paused --timer or new damage--> queued          step --DONE--> freed
//
// A repair fetch is a consumer's fetch: any replica answers it, of any release, with committed records only,
// and the leader does not take it for the follower's position. KP_TAG_REPAIR asks a Kraft broker to authorize
// it as a follower's and to describe its log.
#include "core/server/fetcher/repair.h"

#include <stdio.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/config/server_config.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/link/broker_client.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/fetcher/repair_attempt.h"
#include "core/server/fetcher/replica_fetchers.h"
#include "core/server/scheduler/scheduler.h"

#define FETCH_VERSION_MIN 13 // topic ids
#define FETCH_WAIT_MS 500    // lets the source verify a range before it sends it
#define CONNECT_TIMEOUT_MS 5000
#define RESPONSE_TIMEOUT_MS 15000
#define HEADERS_BYTES_MAX (1U << 20) // of a response without its batches

// An attempt that is under way.
struct running {
    struct list_node link;           // in the repairer's `attempts`
    struct repair *repair;           // whose
    struct repair_attempt *attempt;  // its state
    struct repair_command command;   // of the last step
    struct broker_client client;     // has at most one connection
    struct broker_request fetch;     // to the last source
    bool answered;                   // `response` is for the next step
    struct repair_response response; // its records are in `records`
    uint8_t *records;                // a copy, since the frame is gone after the turn
};

// A damaged replica.
struct repair {
    struct repairer *owner;        // whose
    struct partition *partition;   // one reference
    struct task task;              // has a slot during an attempt
    struct node_task arrival;      // brings it to the loop
    struct repair_history history; // belongs to the attempt while there is one
    struct running *running;       // NULL none
    bool again;                    // damage was found during the attempt
};

struct repairer {
    struct damage_listener listener;   // of the replica manager
    struct broker *broker;             // whose
    struct replica_fetchers *fetchers; // cut logs
    char client_id[32];                // for request headers
    struct scheduler scheduler; // on the first data loop; stops with the fetchers, before the manager's
    struct task_class class;
    struct list attempts; // struct running
};

// ---- fetching -------------------------------------------------------------------------------------------

static void build_fetch(struct broker_request *fetch, void *message, struct arena *arena)
{
    const struct running *run = LIST_ENTRY(fetch, struct running, fetch);
    const struct repair_command *c = &run->command;
    struct kp_fetch_request_fetch_partition *partition = arena_alloc(arena, sizeof *partition);
    kp_fetch_request_fetch_partition_init(partition);
    partition->partition = run->repair->partition->index;
    partition->current_leader_epoch = c->epoch;
    partition->fetch_offset = c->offset;
    partition->last_fetched_epoch = c->last_epoch;
    partition->partition_max_bytes = c->max_bytes;
    struct kp_fetch_request_fetch_topic topic = {
        .topic_id = run->repair->partition->topic_id, .partitions = partition, .partitions_count = 1};
    struct kp_fetch_request *request = message;
    request->max_wait_ms = FETCH_WAIT_MS;
    request->min_bytes = 1;
    request->max_bytes = c->max_bytes;
    request->topics = arena_dup(arena, &topic, sizeof topic);
    request->topics_count = 1;
    kp_tag_add_repair(&request->unknown_tags, c->unverified ? KP_REPAIR_UNVERIFIED : KP_REPAIR_VERIFIED,
                      arena);
}

static void keep_response(struct running *run, const struct kp_fetch_response *in)
{
    struct repair_response *out = &run->response;
    *out = (struct repair_response){
        .error = in->error_code, .high_watermark = -1, .log_start = -1, .state = REPAIR_SOURCE_UNKNOWN};
    run->answered = true;
    if (in->error_code != KE_NONE || in->responses_count != 1 || in->responses[0].partitions_count != 1)
        return;
    const struct kp_fetch_response_partition_data *p = in->responses[0].partitions;
    out->error = p->error_code;
    out->diverged = p->diverging_epoch.epoch >= 0;
    out->diverging_epoch = p->diverging_epoch.epoch;
    out->diverging_end = p->diverging_epoch.end_offset;
    out->high_watermark = p->high_watermark;
    out->log_start = p->log_start_offset;
    out->state = repair_source_state_read(&p->unknown_tags);
    if (p->records.bytes.len > 0) {
        run->records = mem_alloc(p->records.bytes.len);
        memcpy(run->records, p->records.bytes.data, p->records.bytes.len);
        out->records = slice_of(run->records, p->records.bytes.len);
    }
}

static void fetch_cb(struct broker_request *fetch, const struct broker_response *response)
{
    struct running *run = LIST_ENTRY(fetch, struct running, fetch);
    if (response->err == 0)
        keep_response(run, response->message);
    task_resume(&run->repair->task, task_next(TASK_AGAIN));
}

static bool locate(struct broker_client *c, broker_id source, uint32_t *cursor, struct broker_address *out)
{
    const struct broker *b = c->opts.data;
    const struct image_broker *peer = image_broker(b->loops[0].image, source);
    return peer != NULL && !peer->fenced && broker_client_find_listener(c, peer, NULL, out);
}

static void fetch(struct task *t)
{
    struct running *run = LIST_ENTRY(t, struct repair, task)->running;
    if (run->fetch.broker != run->command.source)
        broker_client_close(&run->client);
    run->fetch.broker = run->command.source;
    (void)broker_client_send(&run->client, &run->fetch); // the client is never stopped
}

// ---- attempts -------------------------------------------------------------------------------------------

static void running_free(struct running *run)
{
    run->repair->running = NULL;
    list_remove(&run->link);
    repair_attempt_free(run->attempt);
    mem_free(run->records);
    mem_free(run);
}

static void repair_free(struct task *t)
{
    struct repair *repair = LIST_ENTRY(t, struct repair, task);
    if (repair->running != NULL) // at shutdown
        running_free(repair->running);
    if (repair->partition->damage.repair == repair)
        repair->partition->damage.repair = NULL;
    partition_unref(repair->partition);
    mem_free(repair);
}

static struct task_next end_attempt(struct running *run)
{
    struct repair *repair = run->repair;
    struct repair_command c = run->command;
    broker_client_close(&run->client);
    running_free(run);
    if (c.kind == REPAIR_CUT) {
        replica_fetchers_cut(repair->owner->fetchers, repair->partition, c.source, c.epoch, &c.cut);
        return task_later(repair_backoff_ms(1)); // new damage waits for the cut too
    }
    if (repair->again)
        return task_later(0);
    return c.kind == REPAIR_DONE ? task_next(TASK_DONE)
                                 : task_later(repair_backoff_ms(repair->history.failures));
}

static struct task_next step(struct task *t)
{
    struct running *run = LIST_ENTRY(t, struct repair, task)->running;
    run->command = repair_attempt_step(run->attempt, run->answered ? &run->response : NULL);
    return task_next(TASK_WAIT);
}

static struct task_next finish(struct task *t, struct task_next next)
{
    struct running *run = LIST_ENTRY(t, struct repair, task)->running;
    run->answered = false;
    mem_free(run->records);
    run->records = NULL;
    return run->command.kind == REPAIR_FETCH ? next : end_attempt(run);
}

static void begin_attempt(struct repair *repair)
{
    struct repairer *r = repair->owner;
    struct running *run = mem_alloc(sizeof *run);
    *run = (struct running){.repair = repair,
                            .attempt = repair_attempt_new(repair->partition, &repair->history),
                            .fetch = {.api = KP_API_FETCH,
                                      .version_min = FETCH_VERSION_MIN,
                                      .version_max = KP_FETCH_REQUEST_MAX_VERSION,
                                      .build = build_fetch,
                                      .done = fetch_cb}};
    uint64_t frame_bytes =
        (uint64_t)r->broker->config->request_bytes_max + REPAIR_FETCH_BYTES_MAX + HEADERS_BYTES_MAX;
    struct broker_client_opts opts = {.loop = r->scheduler.loop,
                                      .security = r->broker->peer_security,
                                      .client_id = r->client_id,
                                      .connect_timeout_ms = CONNECT_TIMEOUT_MS,
                                      .handshake_timeout_ms = CONNECT_TIMEOUT_MS,
                                      .response_timeout_ms = RESPONSE_TIMEOUT_MS,
                                      .decoded_bytes_max = HEADERS_BYTES_MAX,
                                      .frame_bytes_max =
                                          frame_bytes < INT32_MAX ? (uint32_t)frame_bytes : INT32_MAX,
                                      .locate = locate,
                                      .data = r->broker};
    broker_client_init(&run->client, &opts);
    repair->running = run;
    repair->again = false;
    list_add_tail(&r->attempts, &run->link);
}

static struct task_next prepare(struct task *t)
{
    struct repair *repair = LIST_ENTRY(t, struct repair, task);
    if (repair->running == NULL)
        begin_attempt(repair);
    return task_next(TASK_AGAIN);
}

// ---- new damage -----------------------------------------------------------------------------------------

static void arrive_cb(struct node_task *task)
{
    struct repair *fresh = LIST_ENTRY(task, struct repair, arrival);
    struct repairer *r = fresh->owner;
    struct repair *repair = fresh->partition->damage.repair;
    if (repair != NULL)
        repair_free(&fresh->task);
    else
        repair = fresh->partition->damage.repair = fresh;
    if (repair->running != NULL)
        repair->again = true;
    else
        task_wake(&r->class, &repair->task);
}

static void found_cb(struct damage_listener *listener, struct partition *p)
{
    struct repairer *r = LIST_ENTRY(listener, struct repairer, listener);
    struct repair *repair = mem_alloc(sizeof *repair);
    *repair = (struct repair){.owner = r, .partition = partition_ref(p), .arrival.run = arrive_cb};
    node_loop_post(r->scheduler.loop, &repair->arrival);
}

// ---- life -----------------------------------------------------------------------------------------------

struct repairer *repairer_create(struct broker *b, struct replica_fetchers *fetchers)
{
    struct repairer *r = mem_alloc(sizeof *r);
    *r = (struct repairer){.listener.found = found_cb, .broker = b, .fetchers = fetchers};
    (void)snprintf(r->client_id, sizeof r->client_id, "broker-%d-repair", b->settings.id);
    scheduler_init(&r->scheduler, b->loops[0].requests.loop);
    task_class_init(&r->class, &r->scheduler,
                    (struct task_class){.prepare = prepare,
                                        .step = step,
                                        .finish = finish,
                                        .wait = fetch,
                                        .release = repair_free,
                                        .pool = pool_create(b->node, POOL_REPAIR),
                                        .slots = pool_specs[POOL_REPAIR].threads});
    list_init(&r->attempts);
    b->env.damage.listener = &r->listener; // before the first image
    return r;
}

void repairer_stop(struct repairer *r)
{
    scheduler_stop(&r->scheduler);
    LIST_FOR_EACH(node, &r->attempts)
    {
        broker_client_close(&LIST_ENTRY(node, struct running, link)->client);
    }
}

void repairer_free(struct repairer *r)
{
    scheduler_fini(&r->scheduler);
    mem_free(r);
}
