// SPDX-License-Identifier: Apache-2.0
// Has the share coordinator initialize and delete the state of a group's partitions.
//
// The intent is stored first, as `initializing` or `deleting`. An action then calls the share coordinator,
// and its result is stored. Failures:
// - The action fails: it is repeated after a growing pause.
// - The group coordinator moves: the next one finds the intent and repeats the action.
// - A call to initialize arrives late, when members already use the partition: each attempt has a higher
//   state epoch than the one before, so the late call is fenced. A call to delete has no epoch.
// - This coordinator was replaced without knowing it: every action follows a record, which it cannot commit.
#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "core/group/footprint.h"
#include "core/group/share/share_group.h"

#define RETRY_MS_MIN 100
#define RETRY_MS_MAX 6400
#define FAILURES_BEFORE_WARNING 3
#define START_BY_POLICY (-1)

static int32_t first_of_topic(const struct partition_set *set, struct uuid topic)
{
    int32_t low = 0;
    for (int32_t high = set->count; low < high;) {
        int32_t middle = low + (high - low) / 2;
        if (memcmp(set->items[middle].topic.b, topic.b, sizeof topic.b) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool share_group_has_topic(const struct partition_set *set, struct uuid topic)
{
    int32_t i = first_of_topic(set, topic);
    return i < set->count && uuid_equal(set->items[i].topic, topic);
}

static void add_all(struct partition_set *set, const struct partition_set *more)
{
    for (int32_t i = 0; i < more->count; i++)
        partition_set_add(set, more->items[i]);
    partition_set_sort(set);
}

enum match { SAME_PARTITION, SAME_TOPIC };

// Returns whether the set changed.
static bool remove_all(struct partition_set *set, const struct partition_set *others, enum match match)
{
    int32_t before = set->count;
    set->count = 0;
    for (int32_t i = 0; i < before; i++) {
        struct assigned_partition p = set->items[i];
        if (match == SAME_TOPIC ? !share_group_has_topic(others, p.topic)
                                : !partition_set_find(others, p.topic, p.index))
            set->items[set->count++] = p;
    }
    bool changed = set->count < before;
    if (set->count == 0)
        partition_set_free(set);
    return changed;
}

// ---- starting actions

static void finish(struct shard *s, struct shard_action *base);

void share_group_action_init(struct share_group_action *a, const struct share_group *c,
                             enum share_state_op op, struct partition_set partitions)
{
    MUST(partitions.count > 0);
    *a = (struct share_group_action){.partitions = partitions, .op = op, .state_epoch = c->epoch};
    arena_init(&a->arena);
    a->group_id = arena_dup_slice(&a->arena, c->group->id);
    a->starts = ARENA_ARRAY(&a->arena, a->starts, partitions.count);
    a->errors = ARENA_ARRAY(&a->arena, a->errors, partitions.count);
}

void share_group_action_fini(struct share_group_action *a)
{
    partition_set_free(&a->partitions);
    arena_fini(&a->arena);
}

static struct share_group_action *start(struct share_group *c, struct partition_set partitions,
                                        enum share_state_op op)
{
    MUST(!c->action);
    struct share_group_action *a = mem_alloc(sizeof *a);
    share_group_action_init(a, c, op, partitions);
    a->base.finish = finish;
    c->action = a;
    shard_timer_stop(c->group->shard, &c->retry);
    share_group_write_state(c);
    shard_act(c->group->shard, &a->base);
    return a;
}

static void join_wait_over(struct shard *s, struct shard_timer *t)
{
    shard_resume(s, LIST_ENTRY(t, struct share_group, join_wait), KE_NONE);
}

// A partition that was added to a topic of the group starts at 0, so that its first records are not skipped.
// So does a topic that has appeared, unless the group has chosen where to start.
static bool starts_at_zero(const struct share_group *c, struct uuid topic)
{
    return share_group_has_topic(&c->initialized, topic) ||
           (share_group_has_topic(&c->appeared, topic) &&
            share_group_settings(c).offset_reset == SHARE_RESET_UNSET);
}

static void start_initializing(struct share_group *c)
{
    struct share_group_action *a = start(c, partition_set_copy(&c->initializing), SHARE_STATE_INITIALIZE);
    for (int32_t i = 0; i < a->partitions.count; i++)
        a->starts[i] = starts_at_zero(c, a->partitions.items[i].topic) ? 0 : START_BY_POLICY;
    share_positions_set_starts(c->group->shard, a);
    if (c->failures == 0)
        shard_timer_start(c->group->shard, &c->join_wait, SHARE_GROUP_JOIN_WAIT_MS, join_wait_over);
}

static struct share_group_action *start_deleting(struct share_group *c)
{
    struct partition_set all = {0};
    for (int32_t i = 0; i < c->deleting.count; i++) {
        struct uuid topic = c->deleting.items[i].topic;
        const struct image_topic *t = image_topic(c->group->shard->image, topic);
        for (partition_id p = 0; p == 0 || (t && p < topic_partition_count(t)); p++)
            partition_set_add(&all, (struct assigned_partition){.topic = topic, .index = p});
    }
    return start(c, all, SHARE_STATE_DELETE);
}

int64_t share_group_retry_ms(const struct share_group *c)
{
    return (int64_t)backoff_ms(RETRY_MS_MIN, RETRY_MS_MAX, c->failures + 1);
}

static void retry_due(struct shard *s, struct shard_timer *t);

static void start_next(struct share_group *c)
{
    struct shard *s = c->group->shard;
    if (c->deleting.count == 0 && c->initializing.count == 0) {
        c->failures = 0;
    } else if (!share_groups_enabled(s->image, NULL)) {
        shard_timer_start(s, &c->retry, RETRY_MS_MAX, retry_due);
    } else if (c->deleting.count > 0) {
        (void)start_deleting(c);
    } else {
        share_group_raise_epoch(c, 1);
        start_initializing(c);
    }
}

static void retry_due(struct shard *s, struct shard_timer *t)
{
    start_next(LIST_ENTRY(t, struct share_group, retry));
}

static void add_initializing(struct share_group *c, const struct partition_set *partitions)
{
    add_all(&c->initializing, partitions);
    if (c->action || shard_timer_running(&c->retry))
        share_group_write_state(c);
    else
        start_initializing(c);
}

bool share_group_initialize(struct share_group *c, struct subscribed_topics topics)
{
    struct partition_set missing = {0};
    bool complete = true;
    for (int32_t i = 0; i < topics.count; i++) {
        struct uuid topic = topic_id(topics.items[i]);
        if (share_group_has_topic(&c->deleting, topic) || share_positions_are_coming(c, topic)) {
            complete = false;
            continue;
        }
        for (partition_id p = 0; p < topic_partition_count(topics.items[i]); p++)
            if (!partition_set_find(&c->initialized, topic, p) &&
                !partition_set_find(&c->initializing, topic, p))
                partition_set_add(&missing, (struct assigned_partition){.topic = topic, .index = p});
    }
    if (!group_may_grow(c->group->shard, c->group, c->group->id,
                        (int64_t)missing.count * FOOTPRINT_SHARE_PARTITION_BYTES)) {
        complete = false;
    } else if (missing.count > 0) {
        add_initializing(c, &missing);
    }
    partition_set_free(&missing);
    return complete;
}

void share_group_add_partitions(struct share_group *c, const struct partition_set *partitions)
{
    if (partition_set_count_common(partitions, &c->initializing) == partitions->count)
        return;
    share_group_raise_epoch(c, 1);
    add_initializing(c, partitions);
}

// The new state epoch also fences the leaders that still have the old state in memory.
struct share_group_action *share_group_reset(struct share_group *c, struct partition_set *partitions)
{
    add_all(&c->initializing, partitions);
    (void)remove_all(&c->initializing, &c->initialized, SAME_PARTITION);
    share_group_raise_epoch(c, 1);
    struct share_group_action *a = start(c, *partitions, SHARE_STATE_INITIALIZE);
    *partitions = (struct partition_set){0};
    return a;
}

struct share_group_action *share_group_delete_topics(struct share_group *c,
                                                     const struct partition_set *topics)
{
    add_all(&c->deleting, topics);
    (void)remove_all(&c->initializing, topics, SAME_TOPIC);
    (void)remove_all(&c->initialized, topics, SAME_TOPIC);
    (void)remove_all(&c->appeared, topics, SAME_TOPIC);
    return start_deleting(c);
}

// Kafka lists a partition as initializing while its offset is being reset. Its state must not be replaced.
void share_group_resume_state(struct share_group *c)
{
    bool changed = remove_all(&c->initializing, &c->initialized, SAME_PARTITION);
    changed |= remove_all(&c->deleting, &c->initialized, SAME_TOPIC);
    changed |= remove_all(&c->initializing, &c->deleting, SAME_TOPIC);
    if (changed)
        share_group_write_state(c);
    start_next(c);
}

// Returns whether the set changed.
static bool remove_deleted_topics(struct share_group *c, struct partition_set *set)
{
    struct shard *s = c->group->shard;
    struct partition_set gone = {0};
    for (int32_t i = 0; i < set->count; i++) {
        const struct assigned_partition *p = &set->items[i];
        if ((i == 0 || !uuid_equal(p->topic, p[-1].topic)) && !image_topic(s->image, p->topic) &&
            !(set == &c->initialized && share_positions_are_awaited(s, p->topic)))
            partition_set_add(&gone, *p);
    }
    bool changed = gone.count > 0 && remove_all(set, &gone, SAME_TOPIC);
    partition_set_free(&gone);
    return changed;
}

// The share coordinator drops the state of a deleted topic by itself.
void share_group_forget_deleted_topics(struct share_group *c)
{
    bool changed = remove_deleted_topics(c, &c->initializing);
    changed |= remove_deleted_topics(c, &c->initialized);
    changed |= remove_deleted_topics(c, &c->deleting);
    changed |= remove_deleted_topics(c, &c->appeared);
    if (changed)
        share_group_write_state(c);
}

// ---- results

// Returns one of the errors, if there are any. A topic succeeds or fails as a whole: if some of its first
// partitions counted as initialized, the others would be taken for added ones. A reset is the exception,
// because its caller is told the result of each partition.
static int16_t store_results(struct share_group *c, const struct share_group_action *a)
{
    bool deletes = a->op == SHARE_STATE_DELETE;
    enum match unit = a->answer && !deletes ? SAME_PARTITION : SAME_TOPIC;
    struct partition_set done = partition_set_copy(&a->partitions);
    struct partition_set failed = {0};
    int16_t error = KE_NONE;
    for (int32_t i = 0; i < a->partitions.count; i++) {
        const struct assigned_partition *p = &a->partitions.items[i];
        bool gone = !image_topic(c->group->shard->image, p->topic);
        if (gone || a->errors[i] != KE_NONE)
            partition_set_add(&failed, *p);
        if (!gone && a->errors[i] != KE_NONE && error != KE_FENCED_STATE_EPOCH)
            error = a->errors[i];
    }
    (void)remove_all(&done, &failed, unit);
    if (deletes ? remove_all(&c->deleting, &done, SAME_TOPIC)
                : remove_all(&c->initializing, &done, SAME_PARTITION)) {
        if (!deletes)
            add_all(&c->initialized, &done);
        (void)remove_all(&c->appeared, &done, SAME_TOPIC);
        c->topics_version = -1;
        share_group_write_state(c);
    }
    partition_set_free(&done);
    partition_set_free(&failed);
    return error;
}

static void note_failure(struct share_group *c, const struct share_group_action *a, int16_t error)
{
    struct shard *s = c->group->shard;
    if (error == KE_FENCED_STATE_EPOCH && c->epoch < INT32_MAX / 4)
        share_group_raise_epoch(c, c->epoch); // state that an earlier group of this name left behind
    shard_timer_start(s, &c->retry, share_group_retry_ms(c), retry_due);
    if (++c->failures >= FAILURES_BEFORE_WARNING)
        log_warn(s->log, "group",
                 a->op == SHARE_STATE_DELETE ? "cannot delete the state of a share group, retrying"
                                             : "cannot initialize the state of a share group, retrying",
                 "group=" SLICE_FMT " error=%s topic=__share_group_state", SLICE_ARG(a->group_id),
                 kafka_error_name(error));
}

// The request is gone if the shard has stalled meanwhile.
static void answer_caller(struct shard *s, const struct share_group_action *a)
{
    LIST_FOR_EACH(it, &s->held)
    {
        struct shard_call *call = LIST_ENTRY(it, struct shard_call, link);
        if (call->awaits == a) {
            a->answer(s, a, call);
            return;
        }
    }
}

static void conclude(struct share_group *c, const struct share_group_action *a)
{
    struct shard *s = c->group->shard;
    c->action = NULL;
    shard_timer_stop(s, &c->join_wait);
    int16_t error = store_results(c, a);
    if (error != KE_NONE) {
        note_failure(c, a, error);
    } else {
        c->failures = 0;
        start_next(c);
    }
    answer_caller(s, a);
    shard_resume(s, c, KE_NONE);
}

static void finish(struct shard *s, struct shard_action *base)
{
    struct share_group_action *a = LIST_ENTRY(base, struct share_group_action, base);
    if (s) // a group is not deleted while it has an action
        conclude(group_find(s, a->group_id)->share, a);
    share_group_action_fini(a);
    mem_free(a);
}
