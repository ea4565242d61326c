// SPDX-License-Identifier: Apache-2.0
// Finds the topics of a mirror that both clusters take writes to, or neither.
//
// After a planned promotion the source counts as writable only once it has taken a write, since its producers
// were seen to have stopped, and nothing shows whether ACLs keep them away. That does not hold for a source
// to which an earlier switch has moved the clients.
#include "core/server/mirror/mirror_sync_priv.h"

#define TWICE_US 900000    // outlasts one answer from a broker that is behind
#define NOWHERE_US 5000000 // outlasts the time between the two halves of a switch's end
#define AHEAD_MAX (INT64_MAX / 2)

static void replace(struct sync_task *t, struct sync_alarm *alarm, struct sync_texts found, mono_us patience)
{
    if (alarm->topics.count == 0)
        *alarm = (struct sync_alarm){.since = t->round.started};
    alarm->sounds |= t->round.started - alarm->since >= patience;
    sync_texts_clear(&alarm->topics);
    alarm->topics = found;
}

// ---- topics that the sites do not share

// A matching topic that the source takes writes to, and of which this cluster has no copy.
static bool is_unshared(const struct sync_task *t, const struct sync_topic *topic)
{
    const struct mirrored_topic *origin = &topic->local.origin;
    if (topic->source.partitions == 0 || topic->source.mirrors || topic->source.from_here ||
        !sync__matches(t->topics, topic->name) || sync__matches(t->exclude, topic->name))
        return false;
    if (!topic->local.mirrored)
        return true;
    return origin->promoted && origin->promotion != PROMOTION_DRILL && !uuid_is_zero(origin->source_id) &&
           !uuid_equal(origin->source_id, topic->source.id);
}

void sync__note_unshared(struct sync_task *t)
{
    for (size_t i = 0; i < t->round.topics_count; i++) {
        const struct sync_topic *topic = t->round.topics[i];
        if ((t->state == MIRROR_PROMOTED || topic->local.promoted) && is_unshared(t, topic))
            sync__note(t, "topic " SLICE_FMT ": %s", SLICE_ARG(topic->name),
                       topic->local.partitions > 0 ? "the old source has another topic of that name; save "
                                                     "its records and delete it there, or exclude it"
                                                   : "only the old source has it; delete it there, or "
                                                     "exclude it and copy it with another mirror");
    }
}

// Before any switch, the clients of one cluster have no reason to write to the other's topic.
static bool has_namesake(const struct sync_task *t, const struct sync_topic *topic)
{
    const struct sync_round *r = &t->round;
    return (r->sw.id >= 0 || t->state == MIRROR_PROMOTED) && r->peer.answered &&
           topic->local.partitions > 0 && is_unshared(t, topic);
}

// ---- twice

// Whether the source still has the topic as its own, or copies it from a third cluster. A source without
// topic ids cannot tell that it is another.
static bool is_original_writable(const struct sync_topic *topic)
{
    return topic->local.promoted && topic->source.partitions > 0 &&
           (!topic->source.mirrors || topic->source.relays) &&
           (uuid_is_zero(topic->local.source_id) || !sync_topic_is_recreated(topic));
}

// Where the source's own records begin; -1 unknown.
static log_offset fork_at_source(const struct sync_round *r, const struct sync_topic *topic, int32_t index)
{
    if (!is_original_writable(topic)) // a namesake
        return 0;
    if (topic->partitions[index].source_fork >= 0)
        return topic->partitions[index].source_fork;
    struct mirrored_partition own =
        mirrored_partition_of(r->image, topic->local.id, &topic->local.origin, index);
    return own.mode == MIRROR_MODE_NONE && own.fork_kind != FORK_OF_ORIGINAL ? 0 : own.fork_offset;
}

static int64_t add_ahead(int64_t sum, int64_t more)
{
    return more < AHEAD_MAX - sum ? sum + more : AHEAD_MAX;
}

// Clears *complete if an end is unknown.
static int64_t count_ahead(const struct sync_round *r, const struct sync_topic *topic, bool *complete)
{
    int64_t ahead = 0;
    for (int32_t i = 0; i < topic->watched && i < topic->source.partitions; i++) {
        log_offset fork = fork_at_source(r, topic, i);
        log_offset end = topic->partitions[i].source_end;
        *complete &= end >= 0;
        if (fork >= 0 && end > fork)
            ahead = add_ahead(ahead, end - fork);
    }
    return ahead;
}

struct sighting {
    bool twice;
    bool complete; // the source has told all that this needs
    int64_t ahead;
};

static struct sighting look_at(const struct sync_task *t, const struct sync_topic *topic)
{
    const struct sync_round *r = &t->round;
    const struct mirrored_topic *origin = &topic->local.origin;
    if (topic->local.promoted && (r->peer.silent || topic->source.error != KE_NONE))
        return (struct sighting){.complete = false};
    struct sighting seen = {.twice = has_namesake(t, topic), .complete = true};
    if (!(seen.twice || is_original_writable(topic)) || !topic->local.mirrored ||
        origin->promotion == PROMOTION_DRILL)
        return seen;
    seen.ahead = count_ahead(r, topic, &seen.complete);
    bool may_have_clients = (origin->promotion == PROMOTION_FORCED || origin->adopted > 0) &&
                            r->peer.answered && !topic->source.relays;
    // A source whose own mirror has promoted the topic has been made writable on purpose.
    seen.twice |= seen.ahead > 0 || topic->source.from_here || may_have_clients;
    return seen;
}

// Returns whether all sightings are complete.
static bool find_twice(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    struct sync_texts found = {0};
    int64_t all = 0;
    bool complete = true;
    for (size_t i = 0; i < r->topics_count; i++) {
        struct sighting seen = look_at(t, r->topics[i]);
        if (seen.twice)
            sync_texts_add(&found, r->topics[i]->name);
        all = add_ahead(all, seen.ahead);
        complete &= seen.complete;
    }
    if (complete || all > t->source_ahead)
        t->source_ahead = all;
    // What the first look finds may have been known to the broker that ran the rounds before.
    if (complete || found.count >= t->twice.topics.count)
        replace(t, &t->twice, found, t->has_seen_source ? TWICE_US : 0);
    else
        sync_texts_clear(&found);
    t->has_seen_source |= complete;
    t->round.failed |= !complete; // whoever waits for a complete round must not miss records there
    return complete;
}

// The logs of these topics do not part at the local fork, where a discard would cut.
static void find_promoted_later(struct sync_task *t)
{
    sync_texts_clear(&t->promoted_later);
    for (size_t i = 0; i < t->round.topics_count; i++)
        if (t->round.topics[i]->source.promoted_later)
            sync_texts_add(&t->promoted_later, t->round.topics[i]->name);
}

// ---- the stored findings, which outlast this broker if the source falls silent

// A busy source must not cost a metadata record in every round, so the count waits until it has doubled.
static bool is_news(struct sighting seen, int64_t stored)
{
    if (!seen.twice)
        return seen.complete && stored >= 0;
    if (seen.ahead > stored)
        return seen.ahead / 2 >= stored;
    return seen.complete && seen.ahead < stored;
}

// The next round finds in its image whether they were stored.
static void take_stored(struct sync_task *t, void *data, const void *response, int16_t version) {}

void sync__store_writers(struct sync_task *t)
{
    static const struct sync_api api = {.key = KP_API_COMMIT_MIRROR, .take = take_stored};
    struct sync_round *r = &t->round;
    if (r->local)
        return;
    struct kp_commit_mirror_request q = {.findings = SYNC_ARRAY(&r->arena, q.findings, r->topics_count + 1)};
    for (size_t i = 0; i < r->topics_count; i++) {
        const struct sync_topic *topic = r->topics[i];
        struct sighting seen = look_at(t, topic);
        if (topic->local.promoted && is_news(seen, mirrored_topic_source_ahead(r->image, topic->local.id)))
            q.findings[q.findings_count++] = (struct kp_commit_mirror_request_finding){
                .topic_id = topic->local.id,
                .fork_epoch = mirrored_partition_in(r->image, topic->local.id, 0).fork_epoch,
                .source_ahead = seen.twice ? seen.ahead : -1};
    }
    if (q.findings_count > 0)
        sync__forward(t, &api, &q, NULL);
}

void sync__recall_writers(struct sync_task *t, const struct image *image)
{
    struct mirrored_topic origin;
    bool is_blank = t->twice.topics.count == 0 && !t->has_seen_source;
    t->source_ahead = 0;
    for (const struct image_topic *local = NULL;
         (local = mirrored_topic_next(image, slice_str(t->name), local, &origin));) {
        int64_t ahead = origin.promoted ? mirrored_topic_source_ahead(image, topic_id(local)) : -1;
        if (ahead < 0)
            continue;
        t->source_ahead = add_ahead(t->source_ahead, ahead);
        if (is_blank) {
            sync_texts_add(&t->twice.topics, topic_name(local));
            t->twice.sounds = true;
        }
    }
}

// ---- nowhere

static bool is_writable_nowhere(const struct sync_round *r, const struct sync_topic *topic)
{
    if (!topic->local.ours)
        return false;
    if (!r->aborted && topic->source.from_here)
        return topic->source.mirrors;
    // The source does not answer, or has lost its copy.
    bool was_taken = r->aborted && r->sw.kind == SWITCH_GIVE && r->sw.phase == SWITCH_DONE;
    return !was_taken && topic->local.fenced;
}

static void find_nowhere(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    const struct mirror_switch *s = &r->sw;
    bool reverses = s->id >= 0 && s->kind >= SWITCH_TAKE && mirror_switch_is_open(s);
    bool overdue = reverses && mirror_switch_left_ms(s, node_wall(t->home->broker->node)) == 0;
    bool goes_on = reverses && !overdue && !r->aborted;
    struct sync_texts found = {0};
    for (size_t i = 0; i < r->topics_count; i++)
        if (!(goes_on && mirror_switch_covers(s, r->topics[i]->name)) && is_writable_nowhere(r, r->topics[i]))
            sync_texts_add(&found, r->topics[i]->name);
    replace(t, &t->nowhere, found, overdue && s->phase == SWITCH_RELEASED ? 0 : NOWHERE_US);
}

static bool is_unconfirmed(const struct sync_alarm *alarm)
{
    return alarm->topics.count > 0 && !alarm->sounds;
}

// A source that has stopped answering may still take writes, so that finding stays.
void sync__judge_writers(struct sync_task *t)
{
    bool answered = !t->round.aborted && find_twice(t);
    if (t->round.peer.answered) {
        find_promoted_later(t);
        t->uncut_topics = t->round.peer.uncut_topics;
        if (!mirror_switch_is_open(&t->round.sw))
            t->uncut_after = t->round.sw.id;
    }
    if (t->state != MIRROR_PAUSED)
        find_nowhere(t);
    if (!answered)
        t->writers_check = WRITERS_UNANSWERED;
    else if (is_unconfirmed(&t->twice) || is_unconfirmed(&t->nowhere))
        t->writers_check = WRITERS_PENDING;
    else
        t->writers_check = WRITERS_CHECKED;
}

void sync__describe_writers(const struct sync_task *t, mirror_report *out, struct arena *arena)
{
    if (t->version == out->version && slice_equal_str(out->state, mirror_state_name(t->state)))
        out->writers_check = (int8_t)t->writers_check;
    if (t->twice.sounds)
        out->writable_twice_count = sync_texts_list(&t->twice.topics, arena, &out->writable_twice);
    if (t->nowhere.sounds)
        out->writable_nowhere_count = sync_texts_list(&t->nowhere.topics, arena, &out->writable_nowhere);
    out->uncut_topics = t->uncut_topics > 0 || t->uncut_after == out->switch_id ? t->uncut_topics : -1;
    out->promoted_later_count = sync_texts_list(&t->promoted_later, arena, &out->promoted_later);
}

void sync__forget_writers(struct sync_task *t)
{
    sync_texts_clear(&t->twice.topics);
    t->has_seen_source = false;
    sync_texts_clear(&t->promoted_later);
    sync_texts_clear(&t->nowhere.topics);
}
