// SPDX-License-Identifier: Apache-2.0
// Asks a source who leads its partitions, and where they start and end.
#include "core/server/mirror/mirror_priv.h"

#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/protocol/mirror_report.h"

#define SOURCE_METADATA_MIN 7     // the version with leader epochs
#define SOURCE_LIST_OFFSETS_MIN 4 // and the one that checks them
#define SOURCE_LATEST (-1)        // timestamps of ListOffsets
#define SOURCE_EARLIEST (-2)
#define STALE_ANSWERS_MAX 10 // then the source's epochs have really gone back

static struct copy *waiting(struct list_node *n)
{
    return LIST_ENTRY(n, struct copy, wait);
}

static void retry_all(struct list *copies, const char *reason)
{
    while (!list_is_empty(copies))
        copy__retry(waiting(list_first(copies)), reason);
}

// ---- Metadata

static bool is_recreated(const struct copy *c, struct uuid listed)
{
    return !uuid_is_zero(c->source_key.topic_id) && !uuid_is_zero(listed) &&
           !uuid_equal(listed, c->source_key.topic_id);
}

static void build_metadata(struct broker_request *call, void *request, struct arena *arena)
{
    struct mirror_source *s = LIST_ENTRY(call, struct mirror_source, metadata);
    struct kp_metadata_request *out = request;
    struct hmap named;
    hmap_init(&named, HMAP_SLICE);
    out->allow_auto_topic_creation = false;
    out->topics = arena_zalloc(arena, (hmap_count(&s->service->copies) + 1) * sizeof *out->topics);
    out->topics_count = 0;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->service->copies, &at)) != NULL;) {
        struct copy *c = slot->value;
        bool is_wanted = c->source == s && (s->refreshes || c->state == COPY_LOCATING);
        if (is_wanted && !hmap_put(&named, slice_str(c->topic), c))
            out->topics[out->topics_count++].name = slice_str(c->topic);
    }
    hmap_fini(&named);
    list_splice_tail(&s->located, &s->locating);
    s->refreshes = false;
    s->metadata_sent = node_now(s->service->loop);
}

// An epoch that goes back is stale metadata, unless the source cannot tell that the topic was created again.
static void place(struct mirror_source *s, struct copy *c,
                  const struct kp_metadata_response_metadata_response_partition *p)
{
    bool stale = !uuid_is_zero(c->source_key.topic_id) && p->leader_epoch < c->at.source_epoch &&
                 c->failures < STALE_ANSWERS_MAX;
    if (c->state != COPY_LOCATING) { // a deposed leader may go on answering
        if (c->state == COPY_FETCHING && p->leader_epoch > c->at.source_epoch)
            copy__retry(c, "the source has a new leader");
    } else if (p->leader_id < 0 || stale) {
        copy__retry(c, "the source's partition has no leader");
    } else {
        mirror_on_leader(&c->at, p->leader_epoch);
        source_fetcher__join(s, p->leader_id, c);
        copy__proceed(c);
    }
}

static bool needs_informant(const struct copy *c)
{
    return (c->at.shorter_since != 0 || c->other_ids > 0) && c->informant != CLUSTER_ANY_BROKER;
}

// A deposed leader that is cut off from its cluster goes on naming itself. So while a leader ends below its
// copy, or a topic has another id, the brokers are asked in turn. Each copy keeps its own turn: the requests
// of other copies would use up a common one, and this copy might hear the same outdated broker every time.
static broker_id choose_informant(struct mirror_source *s)
{
    LIST_FOR_EACH(node, &s->locating)
    {
        if (needs_informant(waiting(node)))
            return waiting(node)->informant;
    }
    // Copies that retry in step join the request of the first of them, and would never get their turn.
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->service->copies, &at)) != NULL;) {
        const struct copy *c = slot->value;
        if (c->source == s && c->state == COPY_DELAYED && needs_informant(c))
            return c->informant;
    }
    return CLUSTER_ANY_BROKER;
}

// Returns whether the answer is that of the copy's informant. The next broker then takes its place.
static bool end_turn(struct copy *c, broker_id asked, const struct kp_metadata_response *r)
{
    bool has_informant = c->informant != CLUSTER_ANY_BROKER;
    if (has_informant && c->informant != asked)
        return false;
    broker_id next =
        r->brokers_count > 0 ? r->brokers[c->informants_tried++ % (uint32_t)r->brokers_count].node_id : -1;
    c->informant = next >= 0 ? next : CLUSTER_ANY_BROKER;
    return has_informant;
}

// A broker of the source may be behind. So a missing topic stops nothing, and another topic of that name does
// so only once all brokers have had two turns to name the right one.
static void read_topic(struct mirror_source *s, broker_id asked, const struct kp_metadata_response *r,
                       const struct kp_metadata_response_metadata_response_topic *t)
{
    const struct image_topic *own =
        slice_is_null(t->name) ? NULL : image_topic_named(s->service->image, t->name);
    for (partition_id i = 0; own && i < topic_partition_count(own); i++) {
        struct copy *c = mirror__find(s->service, topic_id(own), i);
        if (!c || c->source != s)
            continue;
        bool is_in_doubt = c->state == COPY_FETCHING && is_recreated(c, t->topic_id);
        if (c->state != COPY_LOCATING && !is_in_doubt)
            continue;
        bool counts = end_turn(c, asked, r) || c->other_ids == 0;
        if (t->error_code != KE_NONE)
            copy__retry(c, t->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION ? "the source has no such topic"
                                                                          : kafka_error_name(t->error_code));
        else if (!is_recreated(c, t->topic_id))
            c->other_ids = 0;
        else if (!counts || c->other_ids++ < 2 * (int64_t)r->brokers_count)
            copy__retry(c, MIRROR_RECREATED ", unless one of its brokers is behind");
        else
            copy__stop(c, MIRROR_RECREATED MIRROR_ADVICE_ANEW);
    }
    for (int32_t i = 0; own && i < t->partitions_count; i++) {
        const struct kp_metadata_response_metadata_response_partition *p = &t->partitions[i];
        struct copy *c = mirror__find(s->service, topic_id(own), p->partition_index);
        if (!c || c->source != s)
            continue;
        place(s, c, p);
        if (t->error_code == KE_NONE && p->leader_id >= 0)
            bounds__poll(c, p->leader_id, p->leader_epoch, is_recreated(c, t->topic_id));
    }
}

static void metadata_done(struct broker_request *call, const struct broker_response *response)
{
    struct mirror_source *s = LIST_ENTRY(call, struct mirror_source, metadata);
    const struct kp_metadata_response *r = response->message;
    struct errmsg buffer;
    if (!r) {
        list_splice_tail(&s->located, &s->locating);
        LIST_FOR_EACH(node, &s->located)
        {
            waiting(node)->other_ids = 0; // the broker that knows better may be this one
            waiting(node)->informant = CLUSTER_ANY_BROKER;
        }
        retry_all(&s->located, cluster_client_explain(call, response, &buffer));
        return;
    }
    mono_us took = node_now(s->service->loop) - s->metadata_sent + 1;
    if (s->round_trip == 0 || took < s->round_trip)
        s->round_trip = took;
    broker_id asked = call->broker; // a copy may send the next request meanwhile
    for (int32_t i = 0; i < r->topics_count; i++)
        read_topic(s, asked, r, &r->topics[i]);
    retry_all(&s->located, "the source has no such partition");
    if (!list_is_empty(&s->locating) && !broker_request_is_active(call)) {
        call->broker = choose_informant(s);
        cluster_client_send(s->client, call);
    }
}

void source__locate(struct mirror_source *s, struct copy *c)
{
    if (c)
        list_add_tail(&s->locating, &c->wait);
    else
        s->refreshes = true;
    if (broker_request_is_active(&s->metadata))
        return;
    s->metadata = (struct broker_request){.api = KP_API_METADATA,
                                          .version_min = SOURCE_METADATA_MIN,
                                          .version_max = KP_METADATA_REQUEST_MAX_VERSION,
                                          .broker = c ? choose_informant(s) : CLUSTER_ANY_BROKER,
                                          .build = build_metadata,
                                          .done = metadata_done};
    cluster_client_send(s->client, &s->metadata);
}

// ---- ListOffsets

static struct copy *questioner(struct list_node *n)
{
    return LIST_ENTRY(n, struct copy, question.link);
}

static void build_offsets(struct broker_request *call, void *request, struct arena *arena)
{
    struct source_fetcher *f = LIST_ENTRY(call, struct source_fetcher, offsets);
    struct kp_list_offsets_request *q = request;
    q->replica_id = -1;
    q->topics = arena_alloc(arena, (hmap_count(&f->source->service->copies) + 1) * sizeof *q->topics);
    list_splice_tail(&f->asked, &f->asking);
    LIST_FOR_EACH(node, &f->asked)
    {
        struct copy *c = questioner(node);
        struct kp_list_offsets_request_list_offsets_partition p = {
            .partition_index = c->key.index,
            .current_leader_epoch = c->question.epoch,
            .timestamp = c->question.asks == MIRROR_STEP_ASK_END ? SOURCE_LATEST : SOURCE_EARLIEST};
        q->topics[q->topics_count++] = (struct kp_list_offsets_request_list_offsets_topic){
            .name = slice_str(c->topic), .partitions = arena_dup(arena, &p, sizeof p), .partitions_count = 1};
        c->question.sent_by = f;
    }
}

static void take_offset(struct source_fetcher *f, struct slice topic,
                        const struct kp_list_offsets_response_list_offsets_partition_response *p)
{
    struct copy *c = mirror__find_named(f->source->service, topic, p->partition_index);
    if (!c || !list_is_linked(&c->question.link) || c->question.sent_by != f)
        return;
    list_remove(&c->question.link);
    if (c->state == COPY_ASKING) {
        struct errmsg why = {""};
        time_ms now = mirror__now(c->service);
        copy__take_step(c, mirror_on_offset(&c->at, c->question.asks, p->error_code, p->offset, now, &why),
                        &why);
    } else if (p->error_code == KE_NONE) {
        bounds__take(f, c, p->offset);
    }
}

static void offsets_done(struct broker_request *call, const struct broker_response *response)
{
    struct source_fetcher *f = LIST_ENTRY(call, struct source_fetcher, offsets);
    const struct kp_list_offsets_response *r = response->message;
    struct errmsg buffer;
    struct list unanswered; // an answer can lead to the next request
    list_init(&unanswered);
    list_splice_tail(&unanswered, &f->asked);
    if (!r)
        list_splice_tail(&unanswered, &f->asking);
    for (int32_t t = 0; r && t < r->topics_count; t++)
        for (int32_t i = 0; i < r->topics[t].partitions_count; i++)
            take_offset(f, r->topics[t].name, &r->topics[t].partitions[i]);
    const char *reason =
        r ? "the ListOffsets response omits the partition" : cluster_client_explain(call, response, &buffer);
    for (struct list_node *n; (n = list_pop(&unanswered)) != NULL;)
        if (questioner(n)->state == COPY_ASKING)
            copy__retry(questioner(n), reason);
    if (!list_is_empty(&f->asking) && !broker_request_is_active(call))
        cluster_client_send(f->source->client, call);
}

void source__ask(struct source_fetcher *f, struct copy *c, enum mirror_step asks, leader_epoch epoch)
{
    list_remove(&c->question.link);
    c->question = (struct source_question){.asks = asks, .epoch = epoch};
    list_add_tail(&f->asking, &c->question.link);
    if (broker_request_is_active(&f->offsets))
        return;
    f->offsets = (struct broker_request){.api = KP_API_LIST_OFFSETS,
                                         .version_min = SOURCE_LIST_OFFSETS_MIN,
                                         .version_max = KP_LIST_OFFSETS_REQUEST_MAX_VERSION,
                                         .broker = f->fetch.broker,
                                         .build = build_offsets,
                                         .done = offsets_done};
    cluster_client_send(f->source->client, &f->offsets);
}
