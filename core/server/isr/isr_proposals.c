// SPDX-License-Identifier: Apache-2.0
// Batches ISR proposals into AlterPartition requests, one request at a time.
//
// An accepted proposal takes effect with the next image. Otherwise:
//  - no response, or an error that leaves the outcome open: the same proposal is sent again;
//  - the leader's epochs are behind the controller's: an image that ends the proposal is on its way;
//  - refused: the leader returns to the committed ISR.
// This loop also sends heartbeats, so it never takes a partition's lock; the pool does.
#include "core/server/isr/isr_proposals.h"

#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/protocol/gen/alter_partition_request.h"
#include "core/protocol/gen/alter_partition_response.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/liveness/failure_detector.h"
#include "core/server/link/partition_key.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_manager.h"

#define GATHER_MS 1                 // one fetch may let thousands of replicas join
#define RETRY_MS 100                // after any failure or refusal
#define REQUEST_PARTITIONS_MAX 2000 // keeps the controller's batch of records small
#define UNANSWERED_US 1000000   // after which reports of intact logs are dropped; they are repeated anyway
#define LOG_LINES_PER_SECOND 20 // a restarted broker changes every ISR

typedef struct kp_alter_partition_request_partition_data partition_request;
typedef struct kp_alter_partition_response_partition_data partition_response;

struct proposal {
    struct list_node link;          // in `waiting` or `sent`
    struct node_task arrival;       // to the loop
    struct node_job refusal;        // to the pool
    struct isr_proposals *owner;    // whose
    struct partition_key key;       // which partition
    leader_epoch epoch;             // when it was made
    int32_t partition_epoch;        // when it was made
    bool expands;                   // else it shrinks
    bool hands_over;                // its one member is to lead
    bool disqualifies;              // see hand_over_disqualifies
    bool repeated;                  // it was sent before
    int32_t count;                  // of members; 0: it only reports that the log is intact
    int32_t removed_count;          // of followers that leave
    enum isr_removal_reason reason; // why they do
    struct isr_member members[];    // the new ISR, then the followers that leave
};

struct isr_proposals {
    struct broker *broker;              // whose
    struct node_loop *loop;             // of the channel
    struct controller_channel *channel; // to the active controller
    struct list waiting, sent;          // struct proposal
    struct hmap sent_by_key;            // the entries of `sent`
    struct channel_request request;     // carries `sent`
    mono_us sent_at;                    // of that request
    struct node_timer send_timer;       // gathers, and pauses after a failure
    struct node_timer review_timer;     // starts review_job
    struct node_job review_job;         // looks for lagging followers
    struct log_limit log_limit;         // of the lines about changes
    bool reviewing;                     // review_job is under way
    bool review_again;                  // a verdict has changed meanwhile
    bool stopped;                       // nothing is sent or reviewed any more
};

// ---- the request ----------------------------------------------------------------------------------------

static void fill_partition(partition_request *out, const struct proposal *p, int16_t version,
                           struct arena *arena)
{
    kp_alter_partition_request_partition_data_init(out);
    out->partition_index = p->key.index;
    out->leader_epoch = p->epoch;
    out->partition_epoch = p->partition_epoch;
    out->leader_recovery_state = RECOVERY_RECOVERED; // a leader that serves has recovered (KIP-704)
    struct kp_proposal_flags flags = {.repeated = p->repeated,
                                      .hand_over = p->hands_over,
                                      .intact = p->count == 0,
                                      .disqualifies = p->disqualifies};
    kp_tag_add_proposal_flags(&out->unknown_tags, flags, arena);
    out->new_isr = arena_alloc(arena, (size_t)p->count * sizeof *out->new_isr);
    out->new_isr_with_epochs = arena_alloc(arena, (size_t)p->count * sizeof *out->new_isr_with_epochs);
    for (const struct isr_member *m = p->members; m < p->members + p->count; m++) {
        if (version < 3)
            out->new_isr[out->new_isr_count++] = m->id;
        else
            out->new_isr_with_epochs[out->new_isr_with_epochs_count++] =
                (struct kp_alter_partition_request_broker_state){.broker_id = m->id,
                                                                 .broker_epoch = m->epoch};
    }
}

static int encode(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    struct isr_proposals *q = LIST_ENTRY(r, struct isr_proposals, request);
    struct kp_alter_partition_request request;
    kp_alter_partition_request_init(&request);
    request.broker_id = q->broker->settings.id;
    request.broker_epoch = atomic_load(&q->broker->epoch);
    request.topics = arena_zalloc(arena, hmap_count(&q->sent_by_key) * sizeof *request.topics);
    partition_request *next = arena_alloc(arena, hmap_count(&q->sent_by_key) * sizeof *next);
    struct kp_alter_partition_request_topic_data *topic = NULL;
    LIST_FOR_EACH(node, &q->sent)
    {
        struct proposal *p = LIST_ENTRY(node, struct proposal, link);
        if (!topic || !uuid_equal(topic->topic_id, p->key.topic_id)) {
            topic = &request.topics[request.topics_count++];
            topic->topic_id = p->key.topic_id;
            topic->partitions = next;
        }
        topic->partitions_count++;
        fill_partition(next++, p, version, arena);
        p->repeated = true;
    }
    return kp_alter_partition_request_encode(&request, out, version);
}

static void send_cb(struct node_timer *t)
{
    struct isr_proposals *q = LIST_ENTRY(t, struct isr_proposals, send_timer);
    while (hmap_count(&q->sent_by_key) < REQUEST_PARTITIONS_MAX && !list_is_empty(&q->waiting)) {
        struct proposal *p = LIST_ENTRY(list_pop(&q->waiting), struct proposal, link);
        if (p->count == 0 && hmap_get(&q->sent_by_key, partition_key_bytes(&p->key))) {
            mem_free(p);
            continue;
        }
        struct proposal *outdated = hmap_put(&q->sent_by_key, partition_key_bytes(&p->key), p);
        list_add_tail(&q->sent, &p->link);
        if (outdated) {
            list_remove(&outdated->link);
            mem_free(outdated);
        }
    }
    q->sent_at = node_now(q->loop);
    if (!list_is_empty(&q->sent))
        controller_channel_send(q->channel, &q->request);
}

// ---- the response ---------------------------------------------------------------------------------------

static void refuse_work(struct node_job *j)
{
    struct proposal *refused = LIST_ENTRY(j, struct proposal, refusal);
    struct broker *b = refused->owner->broker;
    struct wake_list wl = {.count = 0};
    struct partition *p = replica_manager_find(b->replicas, &refused->key.topic_id, refused->key.index);
    if (p)
        partition_isr_refused(p, refused->partition_epoch, node_wall(b->node), &wl);
    wake_list_send(&wl);
    partition_unref(p);
    mem_free(refused);
}

static void print_ids(struct strbuf *out, const struct isr_member *members, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        strbuf_printf(out, "%s%d", i ? "," : "", members[i].id);
}

static const char *describe_change(const struct proposal *p, struct strbuf *fields)
{
    static const char *const shrinks[ISR_REMOVAL_COUNT] = {
        [ISR_REMOVAL_LAG] = "shrank the ISR: a follower exceeded replica.lag.time.max.ms",
        [ISR_REMOVAL_SILENT] = "shrank the ISR: writes waited for a silent follower",
        [ISR_REMOVAL_DEMOTED] = "shrank the ISR: a follower is demoted",
        [ISR_REMOVAL_DISK_FULL] = "shrank the ISR: a follower's disk is full"};
    strbuf_add_str(fields, "isr=");
    print_ids(fields, p->members, p->count);
    if (p->expands)
        return "expanded the ISR";
    strbuf_add_str(fields, " removed=");
    print_ids(fields, p->members + p->count, p->removed_count);
    strbuf_printf(fields, " reason=%s", isr_removal_reason_name(p->reason));
    return shrinks[p->reason];
}

static void log_change(struct isr_proposals *q, const struct proposal *p)
{
    uint32_t suppressed = 0;
    if (!log_limit_allow(&q->log_limit, node_now(q->loop), 1000000, LOG_LINES_PER_SECOND, &suppressed))
        return;
    const struct image *image = broker_image(q->broker);
    const struct image_topic *topic = image_topic(image, p->key.topic_id);
    struct strbuf fields;
    strbuf_init(&fields);
    const char *message = describe_change(p, &fields);
    if (topic)
        log_write(q->broker->log, p->expands ? LOG_LEVEL_INFO : LOG_LEVEL_WARN, "replica", message,
                  "log=" SLICE_FMT "-%d %s suppressed=%u", SLICE_ARG(topic_name(topic)), p->key.index,
                  fields.data, suppressed);
    strbuf_fini(&fields);
    image_unref(image);
}

// A proposal that must be sent again stays in `sent`.
static enum isr_outcome settle(struct isr_proposals *q, struct uuid topic_id, const partition_response *r)
{
    struct partition_key key = {topic_id, r->partition_index};
    struct proposal *p = hmap_get(&q->sent_by_key, partition_key_bytes(&key));
    enum isr_outcome outcome = p ? partition_state_outcome(r->error_code) : ISR_OUTCOME_UNKNOWN;
    if (outcome == ISR_OUTCOME_UNKNOWN)
        return outcome;
    (void)hmap_remove(&q->sent_by_key, partition_key_bytes(&key));
    list_remove(&p->link);
    if (r->error_code == KE_NONE && (p->expands || p->removed_count > 0))
        log_change(q, p);
    if (outcome == ISR_OUTCOME_REFUSED && p->count > 0)
        node_pool_run(q->broker->pool_failover, &p->refusal);
    else
        mem_free(p);
    return outcome;
}

// Returns the error that decides how to go on.
static int16_t settle_all(struct isr_proposals *q, const struct kp_alter_partition_response *response)
{
    int16_t error = response->error_code;
    for (int32_t t = 0; t < response->topics_count && response->error_code == KE_NONE; t++) {
        for (int32_t i = 0; i < response->topics[t].partitions_count; i++) {
            const partition_response *r = &response->topics[t].partitions[i];
            if (settle(q, response->topics[t].topic_id, r) != ISR_OUTCOME_IN_METADATA &&
                error != KE_NOT_CONTROLLER)
                error = r->error_code;
        }
    }
    return error;
}

static enum channel_verdict answer(struct channel_request *r, int err, const void *response,
                                   struct slice body)
{
    struct isr_proposals *q = LIST_ENTRY(r, struct isr_proposals, request);
    static const struct kp_alter_partition_response malformed = {.error_code = KE_UNKNOWN_SERVER_ERROR};
    int error = err == 0 ? settle_all(q, response ? response : &malformed) : KE_UNKNOWN_SERVER_ERROR;
    if (error == KE_NOT_CONTROLLER && !list_is_empty(&q->sent))
        return CHANNEL_ELSEWHERE;
    bool failed = error != KE_NONE || !list_is_empty(&q->sent);
    hmap_clear(&q->sent_by_key);
    list_splice_tail(&q->sent, &q->waiting); // the unsettled ones go first
    list_splice_tail(&q->waiting, &q->sent);
    node_timer_start(q->loop, &q->send_timer, failed ? RETRY_MS : 0);
    return CHANNEL_DONE;
}

// ---- new proposals --------------------------------------------------------------------------------------

static void arrive_cb(struct node_task *t)
{
    struct proposal *p = LIST_ENTRY(t, struct proposal, arrival);
    struct isr_proposals *q = p->owner;
    if (p->count == 0 && !list_is_empty(&q->sent) && node_now(q->loop) > q->sent_at + UNANSWERED_US) {
        mem_free(p);
        return;
    }
    for (int32_t i = 0; i < p->removed_count && p->reason == ISR_REMOVAL_SILENT; i++)
        failure_detector_removed(q->broker->detector, p->members[p->count + i].id);
    list_add_tail(&q->waiting, &p->link);
    if (!q->stopped && list_is_empty(&q->sent) && !node_timer_running(&q->send_timer))
        node_timer_start(q->loop, &q->send_timer, GATHER_MS);
}

static void copy_reason(struct proposal *p, const struct partition_state *s)
{
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++) {
        if (o->removal_reason != ISR_REMOVAL_NONE && partition_state_in_isr(s, o->id)) {
            p->members[p->count + p->removed_count++] = (struct isr_member){o->id, o->epoch};
            p->reason = o->removal_reason;
        }
    }
}

static struct proposal *proposal_new(struct isr_proposals *q, const struct partition *p)
{
    const struct partition_state *s = &p->state;
    struct proposal *copy = mem_alloc(sizeof *copy + (size_t)(s->isr_count + 1) * sizeof *copy->members);
    *copy = (struct proposal){.arrival.run = arrive_cb,
                              .refusal.work = refuse_work,
                              .owner = q,
                              .key = {p->topic_id, p->index},
                              .epoch = s->epoch,
                              .partition_epoch = s->partition_epoch};
    return copy;
}

void isr_proposals_report_intact(struct isr_proposals *q, struct partition *p)
{
    node_loop_post(q->loop, &proposal_new(q, p)->arrival);
}

void isr_proposals_add(struct isr_proposals *q, struct partition *p)
{
    const struct partition_state *s = &p->state;
    struct proposal *copy = proposal_new(q, p);
    copy->expands = s->isr_change == ISR_EXPANDING;
    copy->count = partition_state_proposed_isr(s, atomic_load(&q->broker->epoch), copy->members);
    copy->hands_over = copy->count == 1 && copy->members[0].id != s->self;
    copy->disqualifies = hand_over_disqualifies(s);
    copy_reason(copy, s);
    node_loop_post(q->loop, &copy->arrival);
}

static void review_partition(void *data, struct partition *p)
{
    struct isr_proposals *q = data;
    struct wake_list wl = {.count = 0};
    partition_review_isr(p, node_wall(q->broker->node), &wl);
    wake_list_send(&wl);
}

static void review_work(struct node_job *j)
{
    struct isr_proposals *q = LIST_ENTRY(j, struct isr_proposals, review_job);
    replica_manager_each(q->broker->replicas, review_partition, q);
}

static void schedule_review(struct node_job *j)
{
    struct isr_proposals *q = LIST_ENTRY(j, struct isr_proposals, review_job);
    int32_t every_ms = q->review_again ? 0 : q->broker->settings.replica_lag_time_ms_max / 4;
    q->reviewing = q->review_again = false;
    if (!q->stopped)
        node_timer_start(q->loop, &q->review_timer, (uint64_t)(every_ms > 1 ? every_ms : 1));
}

static void review_cb(struct node_timer *t)
{
    struct isr_proposals *q = LIST_ENTRY(t, struct isr_proposals, review_timer);
    q->reviewing = true;
    node_pool_run(q->broker->pool_failover, &q->review_job);
}

void isr_proposals_review(struct isr_proposals *q)
{
    if (q->reviewing)
        q->review_again = true;
    else if (!q->stopped)
        node_timer_start(q->loop, &q->review_timer, 0);
}

// ---- life -----------------------------------------------------------------------------------------------

struct isr_proposals *isr_proposals_start(struct broker *b, struct node_loop *loop,
                                          struct controller_channel *channel)
{
    struct isr_proposals *q = mem_alloc(sizeof *q);
    *q = (struct isr_proposals){.broker = b,
                                .loop = loop,
                                .channel = channel,
                                .request = {.api = KP_API_ALTER_PARTITION,
                                            .version_min = KP_ALTER_PARTITION_REQUEST_MIN_VERSION,
                                            .version_max = KP_ALTER_PARTITION_REQUEST_MAX_VERSION,
                                            .encode = encode,
                                            .answer = answer},
                                .send_timer.fire = send_cb,
                                .review_timer.fire = review_cb,
                                .review_job = {.work = review_work, .done = schedule_review, .loop = loop}};
    list_init(&q->waiting);
    list_init(&q->sent);
    hmap_init(&q->sent_by_key, HMAP_SLICE);
    schedule_review(&q->review_job);
    return q;
}

void isr_proposals_stop(struct isr_proposals *q)
{
    q->stopped = true;
    controller_channel_cancel(q->channel, &q->request);
    node_timer_stop(q->loop, &q->send_timer);
    node_timer_stop(q->loop, &q->review_timer);
}

void isr_proposals_free(struct isr_proposals *q)
{
    if (!q)
        return;
    list_splice_tail(&q->waiting, &q->sent);
    LIST_FOR_EACH_SAFE(node, &q->waiting)
    {
        mem_free(LIST_ENTRY(node, struct proposal, link));
    }
    hmap_fini(&q->sent_by_key);
    mem_free(q);
}
