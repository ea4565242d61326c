// SPDX-License-Identifier: Apache-2.0
// Fetches from one broker of a source as a consumer of uncommitted records, in a session (KIP-227).
//
// A fetch names offsets, so only one can be in flight for a partition. To fill a long link, responses grow
// with the round trip, and the partitions are spread over more connections.
#include "core/server/mirror/mirror_priv.h"

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/kraft_tags.h"

#define VERSION_MIN 10     // Kafka 2.1: leader epochs and zstd
#define VERSION_BY_NAME 12 // the last without topic ids
#define WAIT_MS 500
#define SHORT_WAIT_MS 10 // while a partition is about to return: a consumer's long poll cannot be interrupted
#define SILENCE_MS 2500
#define BYTES_FIRST (1 << 20)
#define BYTES_NEAR (4 << 20)
#define BYTES_MAX (48 << 20) // below Kafka's default of fetch.max.bytes
#define BYTES_PER_US 512
#define QUICK_US 1000000 // responses grow while they take less, and shrink if they take twice as long
#define FAR_US 5000
#define FAR_LANES 4
#define WAITING_BYTES_MAX (64U << 20) // of records that wait for new files
#define DISK_PAUSE_MS 2

static struct node_loop *loop_of(const struct source_fetcher *f)
{
    return f->source->service->loop;
}

static struct copy *member(struct list_node *n)
{
    return LIST_ENTRY(n, struct copy, member);
}

// Nobody knows any more whether an idle partition is whole.
static void set_overdue(struct source_fetcher *f, bool overdue)
{
    f->overdue = overdue;
    LIST_FOR_EACH(node, &f->members)
    {
        struct copy *c = member(node);
        if (c->state != COPY_FETCHING || !mirror_is_caught_up(&c->at))
            continue;
        c->at.whole_at = f->answered > c->at.whole_at ? f->answered : c->at.whole_at;
        copy__note(c, overdue ? MIRROR_PHASE_RETRYING : MIRROR_PHASE_COPYING,
                   overdue ? "the source is slow to answer" : NULL);
    }
}

static void advance(struct source_fetcher *f)
{
    if (broker_request_is_active(&f->fetch) || node_timer_running(&f->pause) || f->fetching == 0)
        return;
    int32_t pause_ms = f->source->service->waiting_bytes > WAITING_BYTES_MAX
                           ? DISK_PAUSE_MS
                           : throttle_ask(&f->source->throttle, node_now(loop_of(f))).wait_ms;
    if (pause_ms > 0 && !f->held_back && mirror__now(f->source->service) - f->answered > SILENCE_MS) {
        f->held_back = true;
        set_overdue(f, f->overdue);
    }
    if (pause_ms > 0) {
        node_timer_start(loop_of(f), &f->pause, (uint64_t)pause_ms);
        return;
    }
    f->fetch.version_max = f->without_id > 0 ? VERSION_BY_NAME : KP_FETCH_REQUEST_MAX_VERSION;
    cluster_client_send(f->source->client, &f->fetch);
}

static void pause_cb(struct node_timer *t)
{
    advance(LIST_ENTRY(t, struct source_fetcher, pause));
}

static void silence_cb(struct node_timer *t)
{
    set_overdue(LIST_ENTRY(t, struct source_fetcher, silence), true);
}

// ---- the request

static void add_partition(struct kp_fetch_request *q, struct kp_fetch_request_fetch_partition *p,
                          const struct copy *c)
{
    if (q->topics_count == 0 || !slice_equal_str(q->topics[q->topics_count - 1].topic, c->topic))
        q->topics[q->topics_count++] = (struct kp_fetch_request_fetch_topic){
            .topic = slice_str(c->topic), .topic_id = c->source_key.topic_id, .partitions = p};
    q->topics[q->topics_count - 1].partitions_count++;
    kp_fetch_request_fetch_partition_init(p);
    p->partition = c->key.index;
    p->current_leader_epoch = c->at.source_epoch;
    p->fetch_offset = mirror_fetch_offset(&c->at);
    p->last_fetched_epoch = c->at.last_epoch;
    p->partition_max_bytes = BYTES_MAX;
}

static void forget_partition(struct kp_fetch_request *q, struct copy *c)
{
    q->forgotten_topics_data[q->forgotten_topics_data_count++] =
        (struct kp_fetch_request_forgotten_topic){.topic = slice_str(c->topic),
                                                  .topic_id = c->source_key.topic_id,
                                                  .partitions = &c->key.index,
                                                  .partitions_count = 1};
}

static void build(struct broker_request *call, void *request, struct arena *arena)
{
    struct source_fetcher *f = LIST_ENTRY(call, struct source_fetcher, fetch);
    struct kp_fetch_request *q = request;
    f->session_epoch = f->session_broken ? 0 : f->session_epoch;
    f->session_broken = false;
    for (struct list_node *n = f->members.head.next; f->session_epoch == 0 && n != &f->members.head;
         n = n->next) {
        member(n)->in_session = false;
        if (!list_is_linked(&member(n)->change)) // those that were served last time come last
            list_add_head(&f->changed, &member(n)->change);
    }
    size_t room = 1;
    LIST_FOR_EACH(node, &f->changed)
    {
        room++;
    }
    struct kp_fetch_request_fetch_partition *partitions = arena_alloc(arena, room * sizeof *partitions);
    q->topics = arena_alloc(arena, room * sizeof *q->topics);
    q->forgotten_topics_data = arena_alloc(arena, room * sizeof *q->forgotten_topics_data);
    q->max_wait_ms = f->briefly_away > 0 ? SHORT_WAIT_MS : WAIT_MS;
    for (struct list_node *n; (n = list_pop(&f->changed)) != NULL;) {
        struct copy *c = LIST_ENTRY(n, struct copy, change);
        if (c->state == COPY_FETCHING)
            add_partition(q, partitions++, c);
        else if (c->in_session)
            forget_partition(q, c);
        if (c->state == COPY_FETCHING && !c->in_session)
            q->max_wait_ms = SHORT_WAIT_MS; // its status waits for the answer
        c->in_session = c->state == COPY_FETCHING;
    }
    f->sent = node_now(loop_of(f));
    int32_t granted = throttle_ask(&f->source->throttle, f->sent).bytes;
    q->min_bytes = 1;
    q->max_bytes = granted < f->bytes_max ? granted + 1 : f->bytes_max;
    q->session_id = f->session_id;
    q->session_epoch = f->session_epoch;
    kp_tag_add_flag(&q->unknown_tags, KP_TAG_MIRROR, arena);
    node_timer_start(loop_of(f), &f->silence, SILENCE_MS);
}

// ---- the response

static int64_t age_ms(const struct source_fetcher *f)
{
    return (int64_t)(node_now(loop_of(f)) - f->sent) / 1000;
}

static void read_partition(struct source_fetcher *f,
                           const struct kp_fetch_response_fetchable_topic_response *t,
                           const struct kp_fetch_response_partition_data *p)
{
    struct partition_key key = {t->topic_id, p->partition_index};
    struct copy *c = f->fetch.version > VERSION_BY_NAME
                         ? hmap_get(&f->source->copies, partition_key_bytes(&key))
                         : mirror__find_named(f->source->service, t->topic, p->partition_index);
    if (!c || c->fetcher != f || c->state != COPY_FETCHING || list_is_linked(&c->change))
        return;
    struct mirror_response r = {.error = p->error_code,
                                .diverging = p->diverging_epoch.epoch >= 0,
                                .diverging_end = p->diverging_epoch.end_offset,
                                .high_watermark = p->high_watermark,
                                .log_start = p->log_start_offset,
                                .records = p->records.bytes,
                                .purged_below = -1,
                                .age_ms = age_ms(f)};
    struct kp_purged purged = kp_tag_get_purged(&p->unknown_tags);
    if (purged.has_retention) {
        r.purged_below = purged.below;
        r.purge_count = purged.count;
        r.delete_retention_ms = purged.delete_retention_ms;
        (void)kp_tag_get_wall_clock(&p->unknown_tags, &r.source_now);
    }
    copy__take_records(c, &r);
}

static void resize(struct source_fetcher *f, size_t bytes)
{
    struct mirror_source *s = f->source;
    mono_us took = node_now(loop_of(f)) - f->sent + 1;
    s->round_trip = took < s->round_trip ? took : s->round_trip;
    uint64_t most = s->round_trip * BYTES_PER_US, next = (uint64_t)f->bytes_max;
    most = most < BYTES_NEAR ? BYTES_NEAR : most < BYTES_MAX ? most : BYTES_MAX;
    if (took > 2 * QUICK_US && next > BYTES_FIRST)
        next /= 2;
    else if (took < QUICK_US && bytes >= next / 4)
        next *= 4;
    f->bytes_max = (int32_t)(next < most ? next : most);
}

static void fail(struct source_fetcher *f, const char *reason)
{
    f->session_epoch = 0;
    f->bytes_max = BYTES_FIRST;
    f->overdue = false;
    LIST_FOR_EACH_SAFE(node, &f->members)
    {
        if (member(node)->state == COPY_FETCHING)
            copy__retry(member(node), reason);
        else // it may be another process that answers next
            member(node)->recheck = true;
    }
}

static void done(struct broker_request *call, const struct broker_response *response)
{
    struct source_fetcher *f = LIST_ENTRY(call, struct source_fetcher, fetch);
    const struct kp_fetch_response *r = response->message;
    struct errmsg buffer;
    node_timer_stop(loop_of(f), &f->silence);
    if (!r || r->error_code != KE_NONE) {
        f->session_id = r ? 0 : f->session_id;
        fail(f, r ? kafka_error_name(r->error_code) : cluster_client_explain(call, response, &buffer));
        return;
    }
    f->session_id = r->session_id;
    f->session_epoch = r->session_id == 0 ? 0 : f->session_epoch % INT32_MAX + 1;
    size_t bytes = 0;
    for (int32_t t = 0; t < r->responses_count; t++)
        for (int32_t i = 0; i < r->responses[t].partitions_count; i++)
            bytes += r->responses[t].partitions[i].records.bytes.len;
    throttle_charge(&f->source->throttle, (int64_t)bytes);
    resize(f, bytes);
    bool was_held_back = f->held_back;
    f->held_back = false;
    for (int32_t t = 0; t < r->responses_count; t++)
        for (int32_t i = 0; i < r->responses[t].partitions_count; i++)
            read_partition(f, &r->responses[t], &r->responses[t].partitions[i]);
    f->answered = mirror__now(f->source->service) - age_ms(f);
    if (f->overdue || was_held_back)
        set_overdue(f, false);
    advance(f);
}

// ---- members

struct source_fetcher *source_fetcher__obtain(struct mirror_source *s, broker_id leader, uint8_t lane)
{
    LIST_FOR_EACH(node, &s->fetchers)
    {
        struct source_fetcher *f = LIST_ENTRY(node, struct source_fetcher, link);
        if (f->fetch.broker == leader && f->fetch.lane == lane)
            return f;
    }
    struct source_fetcher *f = mem_alloc(sizeof *f);
    *f = (struct source_fetcher){.source = s,
                                 .fetch = {.api = KP_API_FETCH,
                                           .version_min = VERSION_MIN,
                                           .broker = leader,
                                           .lane = lane,
                                           .wait_ms = WAIT_MS,
                                           .build = build,
                                           .done = done},
                                 .bytes_max = BYTES_FIRST,
                                 .pause.fire = pause_cb,
                                 .silence.fire = silence_cb};
    list_init(&f->members);
    list_init(&f->changed);
    list_init(&f->asking);
    list_init(&f->asked);
    list_add_tail(&s->fetchers, &f->link);
    return f;
}

void source_fetcher__join(struct mirror_source *s, broker_id leader, struct copy *c)
{
    uint64_t spread = hash_bytes_seeded(c->topic, strlen(c->topic), 0) + (uint64_t)c->key.index;
    struct source_fetcher *f = c->fetcher = source_fetcher__obtain(
        s, leader, (uint8_t)(1 + (s->round_trip > FAR_US ? hash_u64(spread) % FAR_LANES : 0)));
    list_add_tail(&f->members, &c->member);
    c->recheck = false;
    if (uuid_is_zero(c->source_key.topic_id) && f->without_id++ == 0) { // the version changes
        broker_request_cancel(&f->fetch);
        f->session_broken = true;
    }
}

// A session can forget a partition only by its name, which may be gone by the next request.
void source_fetcher__leave(struct copy *c)
{
    struct source_fetcher *f = c->fetcher;
    f->without_id -= uuid_is_zero(c->source_key.topic_id);
    f->session_broken |= c->in_session || uuid_is_zero(c->source_key.topic_id);
    list_remove(&c->member);
    list_remove(&c->change);
    c->in_session = false;
    c->fetcher = NULL;
}

void source_fetcher__changed(struct copy *c)
{
    list_remove(&c->change);
    list_add_tail(&c->fetcher->changed, &c->change);
    advance(c->fetcher);
}

void source_fetcher__free(struct source_fetcher *f)
{
    MUST(list_is_empty(&f->members));
    node_timer_stop(loop_of(f), &f->pause);
    node_timer_stop(loop_of(f), &f->silence);
    broker_request_cancel(&f->fetch);
    broker_request_cancel(&f->offsets);
    list_remove(&f->link);
    mem_free(f);
}
