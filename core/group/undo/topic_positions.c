// SPDX-License-Identifier: Apache-2.0
// Hands the groups' positions in a topic to the topic's event, and gives them to the topic that an undo
// creates.
//
// The offsets of a deleted topic are *awaited* until the image shows them in the event. They stay in the
// shard's log for that long, where the next coordinator would find them, but no client sees them.
//
// A transaction can commit after the event, with offsets that it has sent before. Its output then stands, so
// a group that went back to its earlier position would do that work twice. The shard therefore hands in its
// positions only when such transactions have ended, and the controller refuses the undo until then. If
// something cannot wait for that, the event says that positions were not kept.
//
// The positions are written in the step that first sees the new topic, so before any request can name it.
// Those of share groups take longer (share_positions.c).
#include "core/base/mem.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/removal.h"
#include "core/group/offsets.h"
#include "core/metadata/release.h"
#include "core/metadata/topic_name.h"

#define DEFER_MS 1000         // longest that a commit waits for awaited offsets to go
#define ASKED_TOPICS_MAX 1000 // unknown ones, in one question to the controller
#define TOPIC_IDS_FROM 10     // version of OffsetFetch

// The position that a group gets if an open transaction commits.
struct pending_position {
    int64_t producer_id;
    struct position position;
    struct pending_position *next;
};

// An event of a topic in which this shard has positions, or whose undo it has answered.
struct topic_event {
    log_offset id;
    struct uuid topic;
    struct arena arena;               // of the next two
    struct positions unstored;        // until the image shows them
    struct pending_position *pending; // those are not handed in while there are any
    bool has_given_up;                // they were handed in all the same
    struct uuid restored;             // the new topic that has got them; zero none
    struct uuid confirmed;            // the last one for which that has been reported
    struct topic_event *next;         // while collecting: of the same name
};

static struct offset_history *history_of(struct shard *s)
{
    return &group_shard_of(s)->history;
}

static struct topic_event *create(const struct event *e)
{
    struct topic_event *t = mem_alloc(sizeof *t);
    *t = (struct topic_event){.id = e->id, .topic = e->topic_id, .unstored.arena = &t->arena};
    arena_init(&t->arena);
    return t;
}

static void destroy(struct topic_event *t)
{
    arena_fini(&t->arena);
    mem_free(t);
}

// ---- handing in

// Old records have no topic id.
static bool is_in(const struct image *image, struct slice name, const struct committed_offset *o,
                  struct uuid topic)
{
    if (!uuid_is_zero(o->topic_id))
        return uuid_equal(o->topic_id, topic);
    const struct image_topic *now = image_topic_named(image, name);
    return !now || uuid_equal(topic_id(now), topic);
}

static void collect_group(const struct group *g, const struct hmap *by_name)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));) {
        const struct topic_offsets *stored = slot->value;
        for (struct topic_event *t = hmap_get(by_name, stored->name); t; t = t->next) {
            struct slice group = arena_dup_slice(&t->arena, g->id);
            for (const struct committed_offset *o = stored->items; o < stored->items + stored->count; o++)
                if (is_in(g->shard->image, stored->name, o, t->topic))
                    positions_add(&t->unstored,
                                  offset_history_position(group, t->topic, o->partition, o, &t->arena));
        }
    }
}

// A transaction's offset counts only if no later one has been committed (offsets.h).
static void collect_pending(const struct pending_offsets *of, const struct hmap *by_name)
{
    const struct group *g = of->group;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&of->topics, &at));) {
        const struct topic_offsets *sent = slot->value, *stored = hmap_get(&g->offsets, sent->name);
        for (struct topic_event *t = hmap_get(by_name, sent->name); t; t = t->next) {
            struct slice group = arena_dup_slice(&t->arena, g->id);
            for (const struct committed_offset *o = sent->items; o < sent->items + sent->count; o++) {
                const struct committed_offset *rival = offsets_find(stored, o->partition);
                if (!is_in(g->shard->image, sent->name, o, t->topic) || (rival && rival->order > o->order))
                    continue;
                struct pending_position *p = arena_alloc(&t->arena, sizeof *p);
                *p = (struct pending_position){
                    of->producer_id, offset_history_position(group, t->topic, o->partition, o, &t->arena),
                    t->pending};
                t->pending = p;
            }
        }
    }
}

static void hand_in(struct shard *s, struct topic_event *t, bool is_whole)
{
    struct slice *texts = NULL;
    int32_t count = 0;
    is_whole &= positions_encode(&t->unstored, POSITIONS_REPORT_BYTES_MAX, &texts, &count);
    struct slice head = slice_str(arena_printf(&s->scratch, "%d %s", s->partition, is_whole ? "" : "lost"));
    history_report_send(s, history_report_create(t->id, REPORT_POSITIONS, head, texts, count));
}

static void stop_waiting(struct shard *s, struct topic_event *t)
{
    history_of(s)->undecided -= t->pending != NULL;
    t->pending = NULL;
}

// Hands in the positions although a transaction may yet change them.
static void give_up_waiting(struct shard *s, struct topic_event *t)
{
    if (!t->pending)
        return;
    stop_waiting(s, t);
    t->has_given_up = true;
    hand_in(s, t, false);
}

// After a removal the groups move on, so their positions were lost with a coordinator that has waited.
static void begin(struct shard *s, const struct event *e, struct topic_event *t)
{
    bool has_waited = positions_are_pending(s->image, e->id, s->partition);
    history_of(s)->undecided += t->pending != NULL;
    if (has_waited && e->type == EVENT_RECORDS_REMOVED) {
        stop_waiting(s, t);
        hand_in(s, t, false);
    } else if (t->pending) {
        struct slice head = slice_str(arena_printf(&s->scratch, "%d", s->partition));
        history_report_send(s, history_report_create(t->id, REPORT_PENDING, head, NULL, 0));
    } else {
        hand_in(s, t, true);
    }
    hmap_put_u64(&history_of(s)->topics, (uint64_t)t->id, t);
    if (e->type == EVENT_TOPIC_DELETED && !cluster_runs_kafka(s->image))
        hmap_put_uuid(&history_of(s)->awaited, t->topic, t);
}

static bool is_over(const struct event *e)
{
    return e->state != EVENT_KEPT && e->state != EVENT_UNDOING;
}

static bool lacks_positions(const struct shard *s, const struct event *e)
{
    return e->type != EVENT_OFFSETS_CHANGED && !is_over(e) &&
           !positions_are_stored(s->image, e->id, s->partition) &&
           !positions_are_restored_by(s->image, e->id, s->partition);
}

void topic_positions_collect(struct shard *s, const struct event *events, int32_t count)
{
    const struct hmap *groups = &group_shard_of(s)->groups;
    if (count == 0 || hmap_count(groups) == 0)
        return;
    struct topic_event **found = arena_zalloc(&s->scratch, (size_t)count * sizeof(struct topic_event *));
    struct hmap by_name;
    hmap_init_for_peers(&by_name, HMAP_SLICE);
    for (int32_t i = 0; i < count; i++) {
        if (lacks_positions(s, &events[i])) {
            found[i] = create(&events[i]);
            found[i]->next = hmap_put(&by_name, events[i].subject, found[i]);
        }
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; hmap_count(&by_name) > 0 && (slot = hmap_next(groups, &at));) {
        const struct group *g = slot->value;
        collect_group(g, &by_name);
        LIST_FOR_EACH(it, &g->pending)
        {
            collect_pending(LIST_ENTRY(it, struct pending_offsets, of_group), &by_name);
        }
    }
    hmap_fini(&by_name);
    for (int32_t i = 0; i < count; i++) {
        if (found[i] && (found[i]->unstored.count > 0 || found[i]->pending))
            begin(s, &events[i], found[i]);
        else if (found[i])
            destroy(found[i]);
    }
}

static void set_position(struct positions *list, struct position p)
{
    for (struct position *at = list->items; at && at < list->items + list->count; at++) {
        if (at->partition == p.partition && slice_equal(at->group, p.group)) {
            *at = p;
            return;
        }
    }
    positions_add(list, p);
}

static void decide(struct shard *s, struct topic_event *t, int64_t producer_id, bool commit)
{
    for (struct pending_position **link = &t->pending, *p; (p = *link) != NULL;) {
        if (p->producer_id != producer_id) {
            link = &p->next;
            continue;
        }
        if (commit)
            set_position(&t->unstored, p->position);
        *link = p->next;
    }
    if (t->pending)
        return;
    history_of(s)->undecided--;
    hand_in(s, t, true);
}

void topic_positions_end_transaction(struct shard *s, int64_t producer_id, bool commit)
{
    struct offset_history *h = history_of(s);
    size_t at = 0;
    for (const struct hmap_slot *slot; h->undecided > 0 && (slot = hmap_next(&h->topics, &at));) {
        struct topic_event *t = slot->value;
        if (t->pending)
            decide(s, t, producer_id, commit);
    }
}

// Drops the shard's own copy. True: the offsets were awaited.
static bool let_go(struct shard *s, struct topic_event *t)
{
    struct offset_history *h = history_of(s);
    stop_waiting(s, t);
    arena_fini(&t->arena);
    arena_init(&t->arena);
    t->unstored = (struct positions){.arena = &t->arena};
    if (hmap_get_uuid(&h->awaited, t->topic) != t)
        return false;
    hmap_remove_uuid(&h->awaited, t->topic);
    shard_resume(s, &h->awaited, KE_NONE);
    return true;
}

static void wait_is_over(struct shard *s, struct shard_timer *timer)
{
    shard_resume(s, &history_of(s)->awaited, KE_COORDINATOR_LOAD_IN_PROGRESS);
}

// The open transaction may be the caller's own, so a commit cannot wait for its end.
int16_t topic_positions_defer(struct shard *s, struct shard_call *call, bool can_wait)
{
    struct offset_history *h = history_of(s);
    size_t at = 0;
    for (const struct hmap_slot *slot; h->undecided > 0 && (slot = hmap_next(&h->awaited, &at));)
        give_up_waiting(s, slot->value);
    if (!can_wait)
        return KE_COORDINATOR_LOAD_IN_PROGRESS;
    if (!shard_timer_running(&h->wait))
        shard_timer_start(s, &h->wait, DEFER_MS, wait_is_over);
    shard_defer(s, call, &h->awaited);
    return KE_NONE;
}

// ---- the undo

// The first offset, wherever a group has a position in the event's topic now (removal_has_later_parts).
static void add_first_offsets(struct shard *s, const struct event *e, const struct image_topic *to,
                              struct positions *list)
{
    struct uuid topic = event_last_topic_id(s->image, e, &s->scratch);
    const struct image_topic *present = image_topic(s->image, topic);
    struct slice name = present ? topic_name(present) : e->subject;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&group_shard_of(s)->groups, &at));) {
        const struct group *g = slot->value;
        const struct topic_offsets *stored = hmap_get(&g->offsets, name);
        for (int32_t i = 0; stored && i < stored->count; i++) {
            const struct committed_offset *o = &stored->items[i];
            if (is_in(s->image, name, o, topic) && topic_partition(to, o->partition))
                positions_add(list, (struct position){.group = g->id,
                                                      .topic = e->topic_id,
                                                      .partition = o->partition,
                                                      .exists = true,
                                                      .metadata = SLICE_LIT("")});
        }
    }
}

// Of a group's positions in a partition, the first in the list counts.
// An offset that the new topic has is from an earlier coordinator's undo, or a commit after that.
static void restore(struct shard *s, const struct event *e, struct topic_event *t,
                    const struct image_topic *to)
{
    struct positions list = {.arena = &s->scratch};
    if (e->type == EVENT_RECORDS_REMOVED)
        former_offsets_before_removal(s, e, &list);
    for (int32_t i = 0; i < t->unstored.count; i++)
        positions_add(&list, t->unstored.items[i]);
    if (t->unstored.count == 0)
        positions_read(&list, s->image, t->id, s->partition);
    if (removal_has_later_parts(s->image, e))
        add_first_offsets(s, e, to, &list);
    for (struct position *p = list.items; p && p < list.items + list.count; p++) {
        if (e->type == EVENT_RECORDS_REMOVED) { // the new topic has only a part of the offsets
            p->offset = rebuilt_offer_position(s->image, e->id, p->partition, p->offset);
            p->epoch = -1;
        }
        const struct group *g = group_find(s, p->group);
        const struct committed_offset *o =
            g ? offsets_find(hmap_get(&g->offsets, topic_name(to)), p->partition) : NULL;
        if (!(g && g->share) && (!o || offsets_are_orphans(g, topic_name(to))))
            offset_history_put_back(group_find_or_add(s, p->group), to, p);
    }
    t->restored = topic_id(to);
}

void topic_positions_confirm(struct shard *s, log_offset id)
{
    struct topic_event *t = hmap_get_u64(&history_of(s)->topics, (uint64_t)id);
    if (!t || uuid_equal(t->confirmed, t->restored))
        return;
    // Reports overtake each other, and the undo must not end before the event says what was not kept.
    if (t->has_given_up && !positions_are_stored(s->image, id, s->partition))
        return;
    char topic[UUID_TEXT_BYTES];
    t->confirmed = t->restored;
    uuid_format(t->restored, topic);
    struct slice head = slice_str(arena_printf(&s->scratch, "%d %s", s->partition, topic));
    history_report_send(s, history_report_create(id, REPORT_RESTORED, head, NULL, 0));
}

const struct image_topic *topic_positions_new_topic(const struct image *image, const struct event *e)
{
    return e->state == EVENT_UNDOING ? image_topic(image, event_new_topic(image, e->id)) : NULL;
}

bool topic_positions_follow(struct shard *s, log_offset id, const struct event *e)
{
    struct hmap *topics = &history_of(s)->topics;
    struct topic_event *t = hmap_get_u64(topics, (uint64_t)id);
    if (!e || is_over(e) ||
        (e->state == EVENT_UNDOING && positions_are_restored_by(s->image, id, s->partition))) {
        bool was_awaited = t && let_go(s, t);
        if (t)
            destroy(hmap_remove_u64(topics, (uint64_t)id));
        return was_awaited;
    }
    const struct image_topic *to = topic_positions_new_topic(s->image, e);
    bool has_share_groups = share_positions_follow(s, e);
    bool is_stored = positions_are_stored(s->image, id, s->partition);
    bool is_owed = !t && positions_are_pending(s->image, id, s->partition);
    if (!t && !to && !is_stored && !is_owed)
        return false;
    if (!t)
        hmap_put_u64(topics, (uint64_t)id, t = create(e));
    if (is_owed) // an earlier coordinator has waited for a transaction that has left no position
        hand_in(s, t, e->type == EVENT_TOPIC_DELETED);
    if (to)
        give_up_waiting(s, t);
    if (to && !uuid_equal(t->restored, topic_id(to)))
        restore(s, e, t, to);
    if (to && !has_share_groups)
        topic_positions_confirm(s, id);
    return (to || is_stored) && let_go(s, t);
}

bool topic_positions_are_held(const struct group *g)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&history_of(g->shard)->topics, &at));) {
        const struct topic_event *t = slot->value;
        const struct image_topic *to =
            uuid_is_zero(t->restored) ? NULL : image_topic(g->shard->image, t->restored);
        if (to && hmap_get(&g->offsets, topic_name(to)))
            return true;
    }
    return false;
}

void topic_positions_fini(struct offset_history *h)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&h->topics, &at));)
        destroy(slot->value);
    hmap_fini(&h->topics);
    hmap_fini(&h->awaited);
}

// ---- an image that lags

static bool has_positions(struct shard *s, struct slice group)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&history_of(s)->topics, &at));) {
        const struct topic_event *t = slot->value;
        for (int32_t i = 0; i < t->unstored.count; i++)
            if (slice_compare(t->unstored.items[i].group, group) == 0)
                return true;
        if (positions_have_group(s->image, t->id, s->partition, group, &s->scratch))
            return true;
    }
    return false;
}

const struct kp_report_history_request *group_doubt_of_fetch(struct shard *s, struct shard_call *call,
                                                             const offset_query *in)
{
    if (hmap_count(&history_of(s)->topics) == 0 || call->version >= TOPIC_IDS_FROM)
        return NULL; // an unknown id gets an error that clients retry
    int32_t unknown = 0;
    for (int32_t i = 0; i < in->topics_count; i++)
        unknown += !image_topic_named(s->image, in->topics[i].name);
    if (unknown == 0 || in->group_id.len > POSITION_GROUP_BYTES_MAX || !has_positions(s, in->group_id))
        return NULL;
    if (cluster_runs_kafka(s->image))
        return NULL; // no undo can begin, and a controller of Kafka would never answer
    struct kp_report_history_request *q = arena_alloc(call->arena, sizeof *q);
    kp_report_history_request_init(q);
    q->type = slice_str(event_type_name(EVENT_OFFSETS_CHANGED));
    unknown = unknown < ASKED_TOPICS_MAX ? unknown : ASKED_TOPICS_MAX;
    q->details = ARENA_ARRAY(call->arena, q->details, unknown);
    for (int32_t i = 0; i < in->topics_count && q->details_count < unknown; i++) {
        if (in->topics[i].name.len > TOPIC_NAME_BYTES_MAX || image_topic_named(s->image, in->topics[i].name))
            continue;
        q->details[q->details_count].key = SLICE_LIT(REPORT_ABSENT);
        q->details[q->details_count++].value = in->topics[i].name;
    }
    return q->details_count > 0 ? q : NULL;
}
