// SPDX-License-Identifier: Apache-2.0
// Hands the share groups' positions in a topic to the topic's event, and gives them to the topic that an undo
// creates.
//
// A share group's positions are with the share coordinators, so neither way is a single step:
//
// 1. The shard reads the start offsets of its groups' partitions, and reports them. Until the image shows
//    them, the groups and the share coordinators keep what they have of a deleted topic.
// 2. Once there is a new topic too, each group initializes its partitions there with those offsets. No member
//    can initialize them before.
// 3. When all are initialized, the shard reports that its positions are restored.
//
// Each review takes the step that the image and the groups call for. So the next coordinator simply goes on,
// and whatever has failed is tried again.
#include "core/base/mem.h"
#include "core/controller/loss/losses.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/removal.h"
#include "core/group/share/share_group.h"

#define REVIEW_MS 100 // while an event waits for a step

enum hand_in { HAND_IN_DUE, HAND_IN_READING, HAND_IN_REPORTED };

// An event for which the shard may have a step to take.
struct share_event {
    log_offset id;
    enum hand_in hand_in;
};

// Step 1. It belongs to its actions, since the shard may go before them.
struct reading {
    log_offset event;
    struct arena arena;
    struct positions found;
    int32_t outstanding;
    enum { READ_ALL, READ_LACKS_STATE, READ_FAILED } outcome; // the worst so far
};

struct group_reading {
    struct share_group_action action;
    struct reading *whole;
    log_offset event; // of the topic that it reads
};

static struct offset_history *history_of(struct shard *s)
{
    return &group_shard_of(s)->history;
}

static struct positions stored_positions(struct shard *s, log_offset id)
{
    struct positions list = {.arena = &s->scratch};
    positions_read(&list, s->image, id, positions_of_share_groups(s->partition));
    return list;
}

// A partition whose kept log is lost starts empty. Its new records must not count as finished.
static log_offset start_in(const struct image *image, const struct event *e, struct uuid to,
                           const struct position *p)
{
    struct record_loss loss;
    if (p->offset < 0)
        return p->offset;
    if (e->type == EVENT_RECORDS_REMOVED)
        return rebuilt_offer_position(image, e->id, p->partition, p->offset);
    if (!loss_find(image, to, p->partition, SLICE_LIT(LOSS_LOG_LOST), &loss) || loss.from >= p->offset)
        return p->offset;
    return loss.from > 0 ? loss.from : 0;
}

// ---- handing in

// Gives a position in the topic of an earlier event the place that the undos since would have given it.
static void carry_over(const struct image *image, struct event at, struct position *p)
{
    struct uuid to = at.topic_id, last = to;
    for (; !uuid_equal(p->topic, to) && positions_find_earlier(image, at.id, &at); to = at.topic_id)
        p->offset = start_in(image, &at, to, p);
    p->topic = last;
}

static void hand_in(struct shard *s, const struct reading *r)
{
    struct share_event *waiting = hmap_get_u64(&history_of(s)->share_events, (uint64_t)r->event);
    if (!waiting)
        return;
    waiting->hand_in = r->outcome == READ_FAILED ? HAND_IN_DUE : HAND_IN_REPORTED;
    if (r->outcome == READ_FAILED)
        return;
    struct event e;
    if (!event_find(s->image, r->event, &e))
        return;
    for (int32_t i = 0; i < r->found.count; i++)
        carry_over(s->image, e, &r->found.items[i]);
    struct slice *texts = NULL;
    int32_t count = 0;
    bool is_whole =
        positions_encode(&r->found, POSITIONS_REPORT_BYTES_MAX, &texts, &count) && r->outcome == READ_ALL;
    struct slice head = slice_str(arena_printf(&s->scratch, "%d %s", s->partition, is_whole ? "" : "lost"));
    history_report_send(s, history_report_create(r->event, REPORT_SHARE_POSITIONS, head, texts, count));
}

// After POSITIONS_HOLD_MS, a leader moves a start past the removed records. One that is read so late does not
// tell whether the group had finished them, and the group had better repeat work than skip it. Half of that
// time is a margin for the nodes' clocks.
static log_offset start_before_removal(const struct shard *s, log_offset id, partition_id index,
                                       log_offset start)
{
    if (s->wall - POSITIONS_HOLD_MS / 2 < positions_held_since(s->image, id))
        return start;
    struct partition_removal removal = removal_of_partition(s->image, id, index);
    const struct removed_range *first = removal.ranges.items;
    if (removal.ranges.count == 0 || start <= first->from)
        return start;
    bool is_one_trim = removal.trims == 1 && first->to != RANGE_OPEN;
    return is_one_trim && start < first->to ? start : first->from;
}

// Where the state is gone, the group starts at the beginning, for the same reason.
static void take_starts(const struct shard *s, const struct group_reading *one)
{
    const struct share_group_action *a = &one->action;
    struct reading *r = one->whole;
    struct slice group = arena_dup_slice(&r->arena, a->group_id);
    for (int32_t i = 0; i < a->partitions.count; i++) {
        bool is_gone = a->errors[i] == KE_UNKNOWN_TOPIC_OR_PARTITION;
        if (is_gone && r->outcome == READ_ALL)
            r->outcome = READ_LACKS_STATE;
        else if (!is_gone && a->errors[i] != KE_NONE)
            r->outcome = READ_FAILED;
        log_offset start = start_before_removal(s, one->event, a->partitions.items[i].index, a->starts[i]);
        positions_add(&r->found, (struct position){.group = group,
                                                   .topic = a->partitions.items[i].topic,
                                                   .partition = a->partitions.items[i].index,
                                                   .exists = true,
                                                   .epoch = -1,
                                                   .offset = is_gone ? 0 : start});
    }
}

static void finish_reading(struct shard *s, struct shard_action *base)
{
    struct group_reading *one = LIST_ENTRY(base, struct group_reading, action.base);
    struct reading *r = one->whole;
    if (s)
        take_starts(s, one);
    else
        r->outcome = READ_FAILED;
    share_group_action_fini(&one->action);
    mem_free(one);
    if (--r->outstanding > 0)
        return;
    if (s)
        hand_in(s, r);
    arena_fini(&r->arena);
    mem_free(r);
}

static void read_group(struct reading *r, const struct share_group *c, const struct event *e)
{
    struct partition_set partitions = {0};
    for (int32_t i = 0; i < c->initialized.count; i++)
        if (uuid_equal(c->initialized.items[i].topic, e->topic_id))
            partition_set_add(&partitions, c->initialized.items[i]);
    struct group_reading *one = mem_alloc(sizeof *one);
    share_group_action_init(&one->action, c, SHARE_STATE_SUMMARIZE, partitions);
    one->action.base.finish = finish_reading;
    one->whole = r;
    one->event = e->id;
    r->outstanding++;
    shard_act(c->group->shard, &one->action.base);
}

static bool has_state_in(const struct group *g, struct uuid topic)
{
    return g && g->share && share_group_has_topic(&g->share->initialized, topic);
}

// Reads the topic of `at` for the groups that have no state in the topic of `e`, which is the same or newer.
static void read_groups(struct shard *s, struct reading *r, const struct event *e, const struct event *at)
{
    size_t next = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&group_shard_of(s)->groups, &next));) {
        const struct group *g = slot->value;
        if (has_state_in(g, at->topic_id) && (at->id == e->id || !has_state_in(g, e->topic_id)))
            read_group(r, g->share, at);
    }
}

// A topic can be deleted again before its undo has given the groups their positions. Those would be lost, so
// they come from the event of that undo, or from the topic before it if the event does not have them yet.
static void add_earlier_positions(struct shard *s, struct reading *r, const struct event *e)
{
    struct event at = *e;
    while (positions_find_earlier(s->image, at.id, &at) &&
           !positions_are_restored_by(s->image, at.id, s->partition)) {
        if (!positions_are_stored(s->image, at.id, positions_of_share_groups(s->partition))) {
            read_groups(s, r, e, &at);
            continue;
        }
        struct positions stored = {.arena = &r->arena};
        positions_read(&stored, s->image, at.id, positions_of_share_groups(s->partition));
        for (int32_t i = 0; i < stored.count; i++)
            if (!has_state_in(group_find(s, stored.items[i].group), e->topic_id))
                positions_add(&r->found, stored.items[i]);
        return;
    }
}

// The step stays due if no share group of the shard has positions.
static void begin_reading(struct shard *s, const struct event *e, struct share_event *waiting)
{
    struct reading *r = mem_alloc(sizeof *r);
    *r = (struct reading){.event = e->id, .found.arena = &r->arena};
    arena_init(&r->arena);
    read_groups(s, r, e, e);
    add_earlier_positions(s, r, e);
    if (r->outstanding > 0) {
        waiting->hand_in = HAND_IN_READING;
        return;
    }
    if (r->found.count > 0)
        hand_in(s, r);
    arena_fini(&r->arena);
    mem_free(r);
}

// ---- the undo

// The positions of one group are adjacent. A group of another kind may have taken its id.
static bool restore_group(struct shard *s, const struct image_topic *to, const struct position *first,
                          const struct position *end)
{
    struct group *g = group_find(s, first->group);
    if (g && (!g->share || share_group_has_topic(&g->share->deleting, topic_id(to))))
        return true;
    struct partition_set wanted = {0};
    for (const struct position *p = first; p < end; p++)
        if (topic_partition(to, p->partition) &&
            !(g && partition_set_find(&g->share->initialized, topic_id(to), p->partition)))
            partition_set_add(&wanted,
                              (struct assigned_partition){.topic = topic_id(to), .index = p->partition});
    bool is_restored = wanted.count == 0;
    partition_set_sort(&wanted);
    if (!is_restored)
        share_group_add_partitions(g ? g->share : share_group_create(group_find_or_add(s, first->group)),
                                   &wanted);
    partition_set_free(&wanted);
    journal_boundary(&s->journal);
    return is_restored;
}

// Each partition in which a group has state now, whether or not the event knows it (removal_has_later_parts).
static void add_present_partitions(struct shard *s, const struct event *e, struct positions *list)
{
    struct uuid topic = event_last_topic_id(s->image, e, &s->scratch);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&group_shard_of(s)->groups, &at));) {
        const struct group *g = slot->value;
        for (int32_t i = 0; g->share && i < g->share->initialized.count; i++) {
            const struct assigned_partition *p = &g->share->initialized.items[i];
            if (uuid_equal(p->topic, topic))
                positions_add(list, (struct position){.group = g->id, .partition = p->index});
        }
    }
}

static bool restore_all(struct shard *s, const struct image_topic *to, struct positions list)
{
    bool is_restored = true;
    for (int32_t first = 0, end = 0; first < list.count; first = end) {
        while (end < list.count && slice_equal(list.items[end].group, list.items[first].group))
            end++;
        is_restored &= restore_group(s, to, list.items + first, list.items + end);
    }
    return is_restored;
}

static bool restore(struct shard *s, const struct event *e, const struct image_topic *to)
{
    struct positions present = {.arena = &s->scratch};
    if (removal_has_later_parts(s->image, e))
        add_present_partitions(s, e, &present);
    return restore_all(s, to, stored_positions(s, e->id)) && restore_all(s, to, present);
}

bool share_positions_are_coming(const struct share_group *c, struct uuid topic)
{
    struct shard *s = c->group->shard;
    struct event e;
    if (!positions_find_undo(s->image, topic, &e) ||
        !positions_await_share_groups(s->image, &e, s->partition))
        return false;
    struct event earlier;
    return share_group_has_topic(&c->initialized, e.topic_id) ||
           (positions_find_earlier(s->image, e.id, &earlier) &&
            hmap_get_u64(&history_of(s)->share_events, (uint64_t)e.id));
}

void share_positions_set_starts(struct shard *s, struct share_group_action *a)
{
    for (int32_t i = 0; i < a->partitions.count; i++) {
        struct uuid to = a->partitions.items[i].topic;
        struct event e;
        if ((i > 0 && uuid_equal(to, a->partitions.items[i - 1].topic)) ||
            !positions_find_undo(s->image, to, &e))
            continue;
        bool starts_first =
            removal_has_later_parts(s->image, &e) &&
            has_state_in(group_find(s, a->group_id), event_last_topic_id(s->image, &e, &s->scratch));
        for (int32_t k = i;
             starts_first && k < a->partitions.count && uuid_equal(a->partitions.items[k].topic, to); k++)
            a->starts[k] = rebuilt_offer_position(s->image, e.id, a->partitions.items[k].index, 0);
        struct positions list = stored_positions(s, e.id);
        for (const struct position *p = list.items; p && p < list.items + list.count; p++) {
            const struct assigned_partition *found =
                slice_equal(p->group, a->group_id) ? partition_set_find(&a->partitions, to, p->partition)
                                                   : NULL;
            if (found && (p->offset >= 0 || !starts_first))
                a->starts[found - a->partitions.items] = start_in(s->image, &e, to, p);
        }
    }
}

// ---- reviews

// Returns whether the event still waits for a step.
static bool go_on(struct shard *s, struct share_event *waiting)
{
    struct event e;
    if (!event_find(s->image, waiting->id, &e) || positions_are_restored_by(s->image, e.id, s->partition))
        return false;
    bool is_possible = positions_have_share_groups(s->image, e.id) && share_groups_enabled(s->image, NULL);
    if (is_possible && positions_await_share_groups(s->image, &e, s->partition)) {
        if (waiting->hand_in == HAND_IN_DUE)
            begin_reading(s, &e, waiting);
        if (waiting->hand_in != HAND_IN_DUE)
            return true;
    }
    const struct image_topic *to = topic_positions_new_topic(s->image, &e);
    if (to && is_possible && !restore(s, &e, to))
        return true;
    if (to)
        topic_positions_confirm(s, e.id);
    return false;
}

static void forget_deleted_topics(struct shard *s)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&group_shard_of(s)->groups, &at));) {
        const struct group *g = slot->value;
        if (g->share)
            share_group_forget_deleted_topics(g->share);
        journal_boundary(&s->journal);
    }
}

static void review(struct shard *s, struct shard_timer *timer)
{
    struct hmap *events = &history_of(s)->share_events;
    log_offset *settled = ARENA_ARRAY(&s->scratch, settled, hmap_count(events));
    size_t count = 0, at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(events, &at));) {
        struct share_event *waiting = slot->value;
        if (!go_on(s, waiting))
            settled[count++] = waiting->id;
    }
    for (size_t i = 0; i < count; i++)
        mem_free(hmap_remove_u64(events, (uint64_t)settled[i]));
    if (count > 0)
        forget_deleted_topics(s);
    if (hmap_count(events) > 0)
        shard_timer_start(s, timer, REVIEW_MS, review);
}

bool share_positions_follow(struct shard *s, const struct event *e)
{
    struct offset_history *h = history_of(s);
    if (!positions_have_share_groups(s->image, e->id))
        return false;
    if (!hmap_get_u64(&h->share_events, (uint64_t)e->id)) {
        struct share_event first_seen = {.id = e->id};
        hmap_put_u64(&h->share_events, (uint64_t)e->id, mem_dup(&first_seen, sizeof first_seen));
    }
    shard_timer_start(s, &h->share_review, 0, review);
    return true;
}

bool share_positions_are_awaited(struct shard *s, struct uuid topic)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&history_of(s)->share_events, &at));) {
        struct event e;
        if (event_find(s->image, ((const struct share_event *)slot->value)->id, &e) &&
            positions_may_be_in(s->image, &e, topic))
            return true;
    }
    return false;
}

void share_positions_fini(struct offset_history *h)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&h->share_events, &at));)
        mem_free(slot->value);
    hmap_fini(&h->share_events);
}
