// SPDX-License-Identifier: Apache-2.0
// The actions that reset and delete a group.
//
// A reset finds the coordinator, reads the group's offsets, asks the leaders where the logs start and end and
// for the offsets at a time, then for the epochs at the new offsets, and commits. A dry run stops before the
// commit. group_reset_decide has the rules.
#include <stdlib.h>

#include "core/impact/group_reset.h"
#include "core/impact/undo/undo_outlook.h"
#include "core/console/action.h"
#include "core/console/reading.h"
#include "core/monitor/reply.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/audit.h"
#include "core/security/authorize.h"

#define PARTITIONS_MAX 10000 // of one reset
#define REMARKS_MAX 20       // about its topics

#define TARGETS (RESET_SHIFT + 1) // that the console offers
static const char *const target_names[TARGETS] = {"earliest", "latest", "time", "offset", "shift"};

enum bound { AT_START, AT_END, AT_TIME, BOUNDS };

struct move {
    const struct image_topic *topic;
    partition_id index;
    log_offset committed, bounds[BOUNDS], to;            // UNKNOWN: none
    json_int_t committed_epoch, end_epoch, record_epoch; // leader epochs; UNKNOWN: none
};

struct reset {
    enum reset_target target;
    json_int_t at;                   // the time, the offset or the shift
    const struct image_topic *topic; // NULL: all that the group has offsets in
    int share;
    const char **repartitions; // topics that the group writes itself, if it is a streams group
    size_t repartitions_count;
    const char *remarks[REMARKS_MAX];
    size_t remarks_count;
    broker_id coordinator;
    struct move *moves; // by topic and partition
    size_t count;
    enum bound asked;
};

static void find_coordinator(struct action *a, action_step *next)
{
    action_send_json(a, ANY_BROKER, KP_API_FIND_COORDINATOR, 3, json_pack("{s:s}", "key", a->subject));
    action_then(a, next);
}

static broker_id coordinator_found(const struct action *a)
{
    return (broker_id)json_number_of(json_array_get(a->responses, 0), "nodeId");
}

static void send_deletion(struct action *a)
{
    action_send_json(a, coordinator_found(a), KP_API_DELETE_GROUPS, 2,
                     json_pack("{s:[s]}", "groupsNames", a->subject));
    action_then(a, action_succeed);
}

static void request_offsets(struct action *a, broker_id coordinator, bool share)
{
    json_t *request = json_pack("{s:[{s:s, s:n}]}", "groups", "groupId", a->subject, "topics");
    if (share)
        action_send_json(a, coordinator, KP_API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, request);
    else
        action_send_json(a, coordinator, KP_API_OFFSET_FETCH, 8, request);
}

static void show_deletion(struct action *a)
{
    struct impact_change change = {
        IMPACT_DELETE_GROUP, slice_str(a->subject),
        .undo = {.ms = a->undo.ms, .share = json_is_true(json_object_get(a->input, "share"))}};
    const json_t *group = json_item(json_array_get(a->responses, 0), "groups", 0);
    for (size_t i = 0; json_item(group, "topics", i); i++)
        change.amount +=
            (int64_t)json_array_size(json_object_get(json_item(group, "topics", i), "partitions"));
    action_show_impact(a, &change);
}

static void preview_deletion(struct action *a)
{
    request_offsets(a, coordinator_found(a), json_is_true(json_object_get(a->input, "share")));
    action_then(a, show_deletion);
}

static void begin_preview(struct action *a)
{
    find_coordinator(a, preview_deletion);
}

void action_delete_group(struct action *a)
{
    int share = 0;
    if (!action_read(a, "{s?b}", "share", &share))
        return;
    if (!a->dry_run)
        find_coordinator(a, send_deletion);
    else if (action_check_right(a, ACL_DELETE, ACL_GROUP, slice_str(a->subject)))
        action_read_undo(a, "", begin_preview);
}

// ---- the steps of a reset, from the last to the first

static int compare_moves(const void *left, const void *right)
{
    const struct move *a = left, *b = right;
    int by_name = slice_compare(topic_name(a->topic), topic_name(b->topic));
    return by_name != 0 ? by_name : (a->index > b->index) - (a->index < b->index);
}

static const struct image_topic *topic_of(const struct action *a, const json_t *topic, const char *key)
{
    return image_topic_named(a->image, slice_str(json_string_value(json_object_get(topic, key))));
}

// NULL: the reset does not cover the partition of this element of a response.
static struct move *find_move(const struct reset *r, const struct image_topic *t, const json_t *partition)
{
    struct move key = {.topic = t, .index = (partition_id)json_number_of(partition, "partitionIndex")};
    return t ? bsearch(&key, r->moves, r->count, sizeof key, compare_moves) : NULL;
}

// Appends a partition to the list of topics of a request.
static void add_partition(json_t *topics, const char *key, const struct move *m, json_t *partition)
{
    json_t *name = reply_string(topic_name(m->topic));
    if (!json_equal(name, json_object_get(json_array_get(topics, json_array_size(topics) - 1), key)))
        json_array_append_new(topics, json_pack("{s:O, s:[]}", key, name, "partitions"));
    json_decref(name);
    json_object_set_new(partition, "partitionIndex", json_integer(m->index));
    json_array_append_new(json_object_get(json_array_get(topics, json_array_size(topics) - 1), "partitions"),
                          partition);
}

static void report_moves(struct action *a)
{
    const struct reset *r = a->state;
    json_t *rows = json_array();
    for (const struct move *m = r->moves; m < r->moves + r->count; m++)
        json_array_append_new(
            rows, json_pack("{s:o, s:i, s:o, s:I, s:I, s:I}", "topic", reply_string(topic_name(m->topic)),
                            "partition", m->index, "committed", reply_number(m->committed), "new_offset",
                            (json_int_t)m->to, "start_offset", (json_int_t)m->bounds[AT_START], "end_offset",
                            (json_int_t)m->bounds[AT_END]));
    json_t *warnings = r->remarks_count > 0 ? json_array() : NULL;
    for (size_t i = 0; i < r->remarks_count; i++)
        json_array_append_new(warnings, json_sprintf("%s.", r->remarks[i]));
    json_t *result = json_pack("{s:o, s:o*}", "rows", rows, "warnings", warnings);
    int64_t replaced = 0;
    for (const struct move *m = r->moves; m < r->moves + r->count; m++)
        replaced += m->committed >= 0 && m->committed != m->to;
    a->undo.share = r->share;
    if (a->dry_run)
        json_object_update_new(result, undo_outlook_of_reset(a->undo, replaced));
    action_finish(a, result);
}

static bool is_repartition(const struct reset *r, const struct image_topic *t)
{
    for (size_t i = 0; i < r->repartitions_count; i++)
        if (slice_equal_str(topic_name(t), r->repartitions[i]))
            return true;
    return false;
}

static struct reset_decision decide(const struct action *a, const struct move *m)
{
    const struct reset *r = a->state;
    const struct reset_order order = {a->subject, r->target, r->at, r->topic != NULL};
    const struct reset_facts facts = {.topic = topic_name(m->topic),
                                      .is_repartition = is_repartition(r, m->topic),
                                      .committed = m->committed,
                                      .start = m->bounds[AT_START],
                                      .end = m->bounds[AT_END],
                                      .at_time = m->bounds[AT_TIME],
                                      .committed_epoch = m->committed_epoch,
                                      .end_epoch = m->end_epoch,
                                      .record_epoch = m->record_epoch};
    return group_reset_decide(&order, &facts);
}

static void commit(struct action *a)
{
    struct reset *r = a->state;
    json_t *topics = json_array();
    for (struct move *m = r->moves; m < r->moves + r->count; m++) {
        const struct reset_decision d = decide(a, m);
        m->to = d.offset;
        if (r->share)
            add_partition(topics, "topicName", m, json_pack("{s:I}", "startOffset", (json_int_t)m->to));
        else
            add_partition(topics, "name", m,
                          json_pack("{s:I, s:I}", "committedOffset", (json_int_t)m->to,
                                    "committedLeaderEpoch", (json_int_t)d.epoch));
    }
    if (!a->dry_run)
        action_send_json(a, r->coordinator,
                         r->share ? KP_API_ALTER_SHARE_GROUP_OFFSETS : KP_API_OFFSET_COMMIT, r->share ? 0 : 8,
                         json_pack("{s:s, s:O}", "groupId", a->subject, "topics", topics));
    json_decref(topics);
    if (a->dry_run)
        action_read_undo(a, "", report_moves);
    else
        action_then(a, report_moves);
}

static void take_epochs(struct action *a)
{
    const json_t *response, *topic, *p;
    for (size_t n = 0; (response = json_array_get(a->responses, n)); n++)
        for (size_t i = 0; (topic = json_item(response, "topics", i)); i++)
            for (size_t k = 0; (p = json_item(topic, "partitions", k)); k++) {
                struct move *m = find_move(a->state, topic_of(a, topic, "name"), p);
                if (m && json_number_of(p, "offset") >= decide(a, m).search_from)
                    m->record_epoch = json_number_of(p, "leaderEpoch");
            }
    a->ignores_failures = false;
    a->failure.status = 0;
    commit(a);
}

// Asks the leader for the first record from each `search_from` on.
static void search_epochs(struct action *a, broker_id leader)
{
    const struct reset *r = a->state;
    size_t count = 0;
    for (const struct move *m = r->moves; m < r->moves + r->count; m++)
        count += topic_partition(m->topic, m->index)->leader == leader;
    struct kp_list_offsets_request *q = arena_zalloc(&a->arena, sizeof *q);
    struct kp_list_offsets_request_list_offsets_topic *t = NULL;
    struct kp_list_offsets_request_list_offsets_partition *p =
        arena_zalloc(&a->arena, (count + 1) * sizeof *p);
    q->replica_id = -1;
    q->topics = arena_zalloc(&a->arena, (count + 1) * sizeof *t);
    for (const struct move *m = r->moves; m < r->moves + r->count; m++) {
        const struct reset_decision d = decide(a, m);
        if (topic_partition(m->topic, m->index)->leader != leader || d.offset == m->bounds[AT_END])
            continue;
        if (!t || !slice_equal(t->name, topic_name(m->topic))) {
            t = &q->topics[q->topics_count++];
            t->name = topic_name(m->topic);
            t->partitions = p;
        }
        t->partitions_count++;
        p->partition_index = m->index;
        p->current_leader_epoch = -1;
        kp_tag_add_search_from_offset(&p->unknown_tags, d.search_from, &a->arena);
        p++;
    }
    if (t)
        action_send(a, leader, KP_API_LIST_OFFSETS, 7, q);
}

static void ask_for_epochs(struct action *a)
{
    const struct reset *r = a->state;
    for (const struct image_broker *b = NULL;
         !r->share && !a->dry_run && (b = image_broker_next(a->image, b));)
        search_epochs(a, b->id);
    a->ignores_failures = true; // an offset can do without an epoch
    action_then(a, take_epochs);
}

static void ask_leaders(struct action *a);

static void take_bounds(struct action *a)
{
    struct reset *r = a->state;
    const json_t *response, *topic, *p;
    for (size_t n = 0; (response = json_array_get(a->responses, n)); n++)
        for (size_t i = 0; (topic = json_item(response, "topics", i)); i++)
            for (size_t k = 0; (p = json_item(topic, "partitions", k)); k++) {
                struct move *m = find_move(r, topic_of(a, topic, "name"), p);
                if (m)
                    m->bounds[r->asked] = json_number_of(p, "offset");
                if (m && r->asked == AT_END)
                    m->end_epoch = json_number_of(p, "leaderEpoch");
            }
    for (const struct move *m = r->moves; r->asked != AT_TIME && m < r->moves + r->count; m++)
        if (m->bounds[r->asked] < 0) {
            action_refuse(a, 503, "unavailable", "A leader has not told its offsets. Nothing was changed.");
            return;
        }
    if (++r->asked < (r->target == RESET_TIME ? BOUNDS : AT_TIME))
        ask_leaders(a);
    else
        ask_for_epochs(a);
}

static void ask_leaders(struct action *a)
{
    const struct reset *r = a->state;
    const json_int_t times[BOUNDS] = {TIME_EARLIEST, TIME_LATEST, r->at};
    for (const struct image_broker *b = NULL; (b = image_broker_next(a->image, b));) {
        json_t *topics = json_array();
        for (const struct move *m = r->moves; m < r->moves + r->count; m++)
            if (topic_partition(m->topic, m->index)->leader == b->id)
                add_partition(topics, "name", m, json_pack("{s:I}", "timestamp", times[r->asked]));
        if (json_array_size(topics) > 0)
            action_send_json(a, b->id, KP_API_LIST_OFFSETS, 7,
                             json_pack("{s:i, s:O}", "replicaId", -1, "topics", topics));
        json_decref(topics);
    }
    action_then(a, take_bounds);
}

// The coordinator would store the offsets of the topics that the viewer may read and refuse the others. So
// the rights are checked here too, and the preview already tells. False: refused.
static bool check_move(struct action *a, const struct move *m, bool first_of_topic)
{
    struct slice topic = topic_name(m->topic);
    if (first_of_topic && !authorize(&a->viewer, ACL_READ, ACL_TOPIC, topic))
        action_refuse(a, 403, "denied", "User:%s does not have the right Read on the topic " SLICE_FMT ".",
                      AUDIT_TEXT(a->viewer.principal_name), SLICE_ARG(topic));
    else if (decide(a, m).verdict == RESET_LACKS_COMMIT)
        action_refuse(a, 409, "no_offset",
                      "The group has no offset to shift in partition %d of " SLICE_FMT ".", m->index,
                      SLICE_ARG(topic));
    else
        return action_check_leader(a, m->topic, m->index);
    return false;
}

static void take_commit(const struct reset *r, struct move *m, const json_t *partition)
{
    m->committed = json_number_of(partition, r->share ? "startOffset" : "committedOffset");
    m->committed_epoch = r->share ? UNKNOWN : json_number_of(partition, "committedLeaderEpoch");
}

static void add_remark(struct reset *r, const char *remark)
{
    if (remark && r->remarks_count < REMARKS_MAX)
        r->remarks[r->remarks_count++] = remark;
    else if (remark)
        r->remarks[REMARKS_MAX - 1] =
            "More topics have such warnings; 'kraft-admin groups reset-offsets' lists them all";
}

// Also notes what the user must be told of the topic.
static bool covers_topic(struct action *a, struct reset *r, const struct image_topic *t)
{
    enum reset_verdict verdict = decide(a, &(struct move){.topic = t}).verdict;
    add_remark(r, group_reset_remark(verdict, topic_name(t), &a->arena));
    return verdict != RESET_LEAVES_OUT;
}

// `commits` is the topic's element in the coordinator's response, or NULL.
static void list_topic(struct action *a, struct reset *r, const struct image_topic *t, const json_t *commits)
{
    partition_id count = topic_partition_count(t);
    const json_t **commit_of =
        (const json_t **)arena_zalloc(&a->arena, ((size_t)count + 1) * sizeof *commit_of);
    const json_t *p;
    for (size_t i = 0; (p = json_item(commits, "partitions", i)); i++) {
        json_int_t index = json_number_of(p, "partitionIndex");
        if (index >= 0 && index < count)
            commit_of[index] = p;
    }
    partition_id *left_out = arena_alloc(&a->arena, ((size_t)count + 1) * sizeof *left_out);
    size_t left_out_count = 0;
    for (partition_id i = 0; i < count; i++) {
        struct move m = {t, i, UNKNOWN, {UNKNOWN, UNKNOWN, UNKNOWN}, UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN};
        if (commit_of[i])
            take_commit(r, &m, commit_of[i]);
        if (decide(a, &m).verdict == RESET_STAYS_UNCOMMITTED)
            left_out[left_out_count++] = i;
        else if (r->count++ < PARTITIONS_MAX)
            r->moves[r->count - 1] = m;
    }
    if (left_out_count > 0)
        add_remark(r, group_reset_name_left_out(topic_name(t), left_out, left_out_count, &a->arena));
}

static void list_moves(struct action *a, struct reset *r)
{
    const json_t *group = json_item(json_array_get(a->responses, 0), "groups", 0), *topic, *named = NULL;
    for (size_t i = 0; r->count <= PARTITIONS_MAX && (topic = json_item(group, "topics", i)); i++) {
        const struct image_topic *t = topic_of(a, topic, r->share ? "topicName" : "name");
        if (t && t == r->topic)
            named = topic;
        else if (t && !r->topic && covers_topic(a, r, t))
            list_topic(a, r, t, topic);
    }
    if (r->topic)
        list_topic(a, r, r->topic, named);
}

static void take_offsets(struct action *a)
{
    struct reset *r = a->state;
    r->moves = arena_alloc(&a->arena, PARTITIONS_MAX * sizeof *r->moves);
    list_moves(a, r);
    if (r->count == 0) {
        action_refuse(a, 409, "no_offset", "The group has no offsets. Choose a topic.");
        return;
    }
    if (r->count > PARTITIONS_MAX) {
        action_refuse(a, 409, "too_large", "These are more than %d partitions. Use kraft-admin.",
                      PARTITIONS_MAX);
        return;
    }
    qsort(r->moves, r->count, sizeof *r->moves, compare_moves);
    for (const struct move *m = r->moves; m < r->moves + r->count; m++)
        if (!check_move(a, m, m == r->moves || m[-1].topic != m->topic))
            return;
    ask_leaders(a);
}

static void ask_for_offsets(struct action *a)
{
    const struct reset *r = a->state;
    request_offsets(a, r->coordinator, r->share);
    action_then(a, take_offsets);
}

// Groups of other types are answered with an error and without a topology.
static void take_topology(struct action *a)
{
    struct reset *r = a->state;
    const json_t *group = json_item(json_array_get(a->responses, 0), "groups", 0), *part, *topic;
    json_int_t error = json_number_of(group, "errorCode");
    if (a->failure.status != 0 && error != KE_GROUP_ID_NOT_FOUND && error != KE_UNSUPPORTED_VERSION) {
        action_refuse(a, a->failure.status, a->failure.code, "%s", a->failure.message);
        return;
    }
    a->failure.status = 0;
    a->ignores_failures = false;
    r->repartitions = arena_alloc(&a->arena, PARTITIONS_MAX * sizeof *r->repartitions);
    for (size_t i = 0; (part = json_item(json_object_get(group, "topology"), "subtopologies", i)); i++)
        for (size_t k = 0; r->repartitions_count < PARTITIONS_MAX &&
                           (topic = json_item(part, "repartitionSourceTopics", k));
             k++)
            r->repartitions[r->repartitions_count++] =
                arena_printf(&a->arena, "%s", json_string_value(json_object_get(topic, "name")));
    ask_for_offsets(a);
}

static void ask_for_topology(struct action *a)
{
    struct reset *r = a->state;
    r->coordinator = coordinator_found(a);
    if (r->topic || r->share) {
        ask_for_offsets(a);
        return;
    }
    a->ignores_failures = true;
    action_send_json(a, r->coordinator, KP_API_STREAMS_GROUP_DESCRIBE, 0,
                     json_pack("{s:[s]}", "groupIds", a->subject));
    action_then(a, take_topology);
}

void action_reset_group(struct action *a)
{
    struct reset *r = a->state = arena_zalloc(&a->arena, sizeof *r);
    const char *target = NULL, *topic = NULL;
    if (!action_read(a, "{s:s, s?I, s?s, s?b}", "to", &target, "at", &r->at, "topic", &topic, "share",
                     &r->share))
        return;
    while (r->target < TARGETS && strcmp(target, target_names[r->target]) != 0)
        r->target++;
    bool has_number = json_object_get(a->input, "at") != NULL;
    if (r->target == TARGETS || has_number != (r->target >= RESET_TIME) ||
        (r->at < 0 && r->target != RESET_SHIFT)) {
        action_refuse(
            a, 400, "malformed",
            "The field to must be earliest or latest, or time, offset or shift with a number in the field "
            "at. Only a shift can be negative.");
        return;
    }
    if (!authorize(&a->viewer, ACL_READ, ACL_GROUP, slice_str(a->subject))) {
        action_refuse(a, 403, "denied", "User:%s does not have the right Read on this group.",
                      AUDIT_TEXT(a->viewer.principal_name));
        return;
    }
    const struct image_topic *only = topic ? action_find_topic(a, topic) : NULL;
    if (topic && !only)
        return;
    r->topic = only;
    find_coordinator(a, ask_for_topology);
}
