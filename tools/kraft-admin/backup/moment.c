// SPDX-License-Identifier: Apache-2.0
// Reads where all partitions start and end, and the offsets of all groups, while no transaction commits.
//
// 1. Every transaction coordinator puts off new commits, and finishes those that it has begun.
// 2. The starts are read, then the groups, then the ends.
//    So a group without transactions skips no record either.
// 3. The coordinators release the commits, and confirm that they have held them throughout.
//
// If a step fails, it all begins again. After --timeout it reads without a hold, and the snapshot says so.
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/hold_commits_request.h"
#include "core/protocol/gen/hold_commits_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/hold_state.h"
#include "tools/kraft-admin/backup/create.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/topics/topics.h"

#define DRAIN_PAUSE_MS 2
#define REST_FACTOR 3 // attempts that keep failing hold commits for at most a quarter of the time

// Its functions return 0 or an ERR_ code with a->err.
struct attempt {
    struct admin *a;
    const json_t *names;
    struct moment *m;
    struct fan_out brokers;
    struct position_answers groups;
    int64_t hold_id; // 0 without a hold
};

// ---- the hold

// *least is the state of the coordinator that is furthest behind. ERR_LOGIN: the user may not ask.
static int ask_coordinators(struct attempt *t, bool releases, int *least)
{
    struct kp_hold_commits_request q = {.hold_id = t->hold_id, .releases = releases};
    void **responses;
    int32_t count = 0;
    int err = fan_out_call(&t->brokers, KP_API_HOLD_COMMITS, 0, fan_out_repeat(&t->brokers, &q), &responses);
    for (size_t i = 0; err == 0 && i < t->brokers.count; i++) {
        const struct kp_hold_commits_response *r = responses[i];
        count = r->states_count > count ? r->states_count : count;
        if (r->error_code != KE_NONE)
            err =
                err_set(&t->a->err, r->error_code == KE_CLUSTER_AUTHORIZATION_FAILED ? ERR_LOGIN : ERR_AGAIN,
                        "%s", kafka_error_name(r->error_code));
    }
    *least = HOLD_STILL;
    for (int32_t index = 0; err == 0 && index < count; index++) {
        int holders = 0;
        for (size_t i = 0; i < t->brokers.count; i++) {
            const struct kp_hold_commits_response *r = responses[i];
            if (index >= r->states_count || r->states[index] == HOLD_NONE)
                continue;
            holders++;
            *least = r->states[index] == HOLD_STILL ? *least : HOLD_DRAINING;
        }
        if (holders != 1)
            err = err_set(&t->a->err, ERR_AGAIN,
                          "the coordinator of " TOPIC_TRANSACTION_STATE
                          "-%d did not hold its commits while the offsets were read",
                          index);
    }
    return err;
}

static int hold(struct attempt *t)
{
    for (size_t i = 0; i < t->brokers.count; i++) {
        if (kclient_version(t->a->client->brokers[i].conn, KP_API_HOLD_COMMITS, -1) < 0) {
            backup_note(t->m->left_out,
                        MAY_BE_TORN ", since a broker runs Apache Kafka or Kraft before 0.6.0");
            return 0;
        }
    }
    while (t->hold_id == 0)
        backup_random(&t->hold_id, sizeof t->hold_id);
    int err, state;
    for (int64_t began_ms = kclient_now_ms();
         (err = ask_coordinators(t, false, &state)) == 0 && state != HOLD_STILL; sleep_ms(DRAIN_PAUSE_MS))
        if (kclient_now_ms() - began_ms > HOLD_MS_MAX * 3 / 4)
            return err_set(&t->a->err, ERR_AGAIN,
                           "a commit cannot write its markers; see 'kraft-admin health'");
    if (err != ERR_LOGIN)
        return err;
    backup_note(t->m->left_out, MAY_BE_TORN ", since this user lacks cluster-action on the cluster");
    t->hold_id = 0;
    return 0;
}

// The first error stands.
static int release(struct attempt *t, int err)
{
    struct errmsg why = t->a->err;
    int state, released = t->hold_id != 0 ? ask_coordinators(t, true, &state) : 0;
    return err != 0 ? err_set(&t->a->err, err, "%s", why.text) : released;
}

// ---- topics

static int compare_topics(const void *a, const void *b)
{
    return strcmp(((const struct live_topic *)a)->name, ((const struct live_topic *)b)->name);
}

static int add_topic(struct attempt *t, const struct kp_metadata_response_metadata_response_topic *found)
{
    struct moment *m = t->m;
    const char *name = arena_printf(&t->a->arena, SLICE_FMT, SLICE_ARG(found->name));
    if (topic_name_is_internal(found->name) || topic_name_check(found->name) ||
        json_object_get(m->positions, name))
        return 0;
    if (found->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION && t->names) {
        backup_note(m->failed, "%s " NOT_BACKED_UP ", since it was deleted", name);
        return 0;
    }
    json_object_set_new(m->positions, name, json_object());
    struct live_topic *topic = &m->topics[m->topics_count++];
    topic->name = json_object_iter_key(json_object_iter_at(m->positions, name));
    return live_topic_take(topic, found, &t->a->err);
}

static int read_topics(struct attempt *t)
{
    struct admin *a = t->a;
    size_t count = json_array_size(t->names);
    struct kp_metadata_request q = {.topics = arena_zalloc(&a->arena, (count + 1) * sizeof *q.topics),
                                    .topics_count = t->names ? (int32_t)count : -1};
    struct kp_metadata_response r;
    for (size_t i = 0; i < count; i++)
        q.topics[i].name = slice_str(names_at(t->names, i));
    int err = admin_call_node(a, a->client->brokers[0].id, KP_API_METADATA, -1, &q, &r);
    if (err != 0)
        return err;
    t->m->topics = mem_calloc((size_t)r.topics_count + 1, sizeof *t->m->topics);
    for (int32_t i = 0; err == 0 && i < r.topics_count; i++)
        err = add_topic(t, &r.topics[i]);
    qsort(t->m->topics, t->m->topics_count, sizeof *t->m->topics, compare_topics);
    return err;
}

// ---- offsets

static void *ask_leader(const struct attempt *t, broker_id leader, int64_t timestamp)
{
    struct arena *arena = &t->a->arena;
    const struct live_topic *end = t->m->topics + t->m->topics_count;
    size_t count = 0;
    for (const struct live_topic *topic = t->m->topics; topic < end; topic++)
        for (int32_t i = 0; i < topic->partitions_count; i++)
            count += topic->partitions[i].leader == leader;
    if (count == 0)
        return NULL;
    struct kp_list_offsets_request q = {.replica_id = -1,
                                        .timeout_ms = t->a->timeout_ms,
                                        .topics = arena_zalloc(arena, count * sizeof *q.topics)};
    struct kp_list_offsets_request_list_offsets_partition *next = arena_alloc(arena, count * sizeof *next);
    for (const struct live_topic *topic = t->m->topics; topic < end; topic++) {
        struct kp_list_offsets_request_list_offsets_topic led = {.name = slice_str(topic->name),
                                                                 .partitions = next};
        for (int32_t i = 0; i < topic->partitions_count; i++)
            if (topic->partitions[i].leader == leader)
                next[led.partitions_count++] = (struct kp_list_offsets_request_list_offsets_partition){
                    .partition_index = i,
                    .current_leader_epoch = topic->partitions[i].epoch,
                    .timestamp = timestamp};
        next += led.partitions_count;
        if (led.partitions_count > 0)
            q.topics[q.topics_count++] = led;
    }
    return arena_dup(arena, &q, sizeof q);
}

static void take_offsets(const struct attempt *t,
                         const struct kp_list_offsets_response_list_offsets_topic_response *r,
                         int64_t timestamp)
{
    struct live_topic key = {.name = arena_printf(&t->a->arena, SLICE_FMT, SLICE_ARG(r->name))};
    struct live_topic *topic = bsearch(&key, t->m->topics, t->m->topics_count, sizeof key, compare_topics);
    for (int32_t i = 0; topic && i < r->partitions_count; i++) {
        partition_id index = r->partitions[i].partition_index;
        if (r->partitions[i].error_code != KE_NONE || index < 0 || index >= topic->partitions_count)
            continue;
        struct live_partition *p = &topic->partitions[index];
        *(timestamp == OFFSET_EARLIEST ? &p->start : &p->end) = r->partitions[i].offset;
    }
}

// A partition that does not tell its offset fails alone, or leads to another moment once it has been read.
static int read_offsets(const struct attempt *t, int64_t timestamp)
{
    void **requests = fan_out_repeat(&t->brokers, NULL), **responses;
    for (size_t i = 0; i < t->brokers.count; i++)
        requests[i] = ask_leader(t, t->a->client->brokers[i].id, timestamp);
    int err = fan_out_call(&t->brokers, KP_API_LIST_OFFSETS, -1, requests, &responses);
    for (size_t i = 0; err == 0 && i < t->brokers.count; i++) {
        const struct kp_list_offsets_response *r = responses[i];
        for (int32_t k = 0; r && k < r->topics_count; k++)
            take_offsets(t, &r->topics[k], timestamp);
    }
    return err;
}

// ---- groups

// No broker lists the groups of a partition without a leader.
static int check_group_leaders(struct attempt *t,
                               const struct kp_metadata_response_metadata_response_topic *found)
{
    for (int32_t i = 0; i < found->partitions_count; i++) {
        size_t k = 0;
        while (k < t->brokers.count && t->a->client->brokers[k].id != found->partitions[i].leader_id)
            k++;
        if (k == t->brokers.count)
            return err_set(&t->a->err, ERR_AGAIN,
                           "the list of groups may be incomplete: " TOPIC_CONSUMER_OFFSETS
                           "-%d has no leader",
                           found->partitions[i].partition_index);
    }
    return 0;
}

static bool have_same_leaders(const struct kp_metadata_response *a, const struct kp_metadata_response *b)
{
    int32_t count = a->topics_count == 1 ? a->topics[0].partitions_count : 0, same = 0;
    if (count != (b->topics_count == 1 ? b->topics[0].partitions_count : 0))
        return false;
    for (int32_t i = 0; i < count; i++) {
        for (int32_t k = 0; k < count; k++) { // Apache Kafka does not sort them
            const struct kp_metadata_response_metadata_response_partition *x = &a->topics[0].partitions[i],
                                                                          *y = &b->topics[0].partitions[k];
            same += x->partition_index == y->partition_index && x->leader_id == y->leader_id &&
                    x->leader_epoch == y->leader_epoch;
        }
    }
    return same == count;
}

// While a coordinator moves, no broker may list its groups, and none reports an error. Apache Kafka does
// not say what its lists cover, so the leaders must have stayed the same meanwhile.
static int read_groups(struct attempt *t)
{
    struct kp_metadata_request q = {.topics = arena_zalloc(&t->a->arena, sizeof *q.topics),
                                    .topics_count = 1};
    q.topics[0].name = SLICE_LIT(TOPIC_CONSUMER_OFFSETS);
    void **requests = fan_out_repeat(&t->brokers, &q), **before, **after;
    int err = fan_out_call(&t->brokers, KP_API_METADATA, -1, requests, &before);
    err = err != 0 ? err : positions_fetch(&t->brokers, &t->groups);
    err = err != 0 ? err : fan_out_call(&t->brokers, KP_API_METADATA, -1, requests, &after);
    if (err != 0)
        return err;
    const struct kp_metadata_response *first = before[0];
    for (size_t i = 0; i < t->brokers.count; i++)
        if (!have_same_leaders(first, before[i]) || !have_same_leaders(first, after[i]))
            return err_set(&t->a->err, ERR_AGAIN,
                           "the list of groups may be incomplete: a coordinator is moving");
    return first->topics_count == 1 ? check_group_leaders(t, first->topics) : 0;
}

// ---- attempts

static int attempt(struct admin *a, const json_t *names, struct moment *m, bool holds)
{
    struct attempt t = {.a = a, .names = names, .m = m};
    arena_reset(&a->arena);
    moment_fini(m);
    *m = (struct moment){.positions = json_object(), .left_out = json_object(), .failed = json_object()};
    int err = fan_out_open(&t.brokers, a);
    m->began_ms = kclient_now_ms();
    err = err != 0 || !holds ? err : hold(&t);
    m->taken = group_wall_ms();
    err = err != 0 ? err : read_topics(&t);
    err = err != 0 ? err : read_offsets(&t, OFFSET_EARLIEST);
    err = err != 0 ? err : read_groups(&t);
    err = err != 0 ? err : read_offsets(&t, OFFSET_LATEST);
    err = release(&t, err);
    int64_t held_ms = t.hold_id != 0 ? kclient_now_ms() - m->began_ms : 0;
    m->held_ms = held_ms < HOLD_MS_MAX ? (int)held_ms : HOLD_MS_MAX;
    if (err == 0)
        positions_take(&t.brokers, &t.groups, m->positions, m->left_out, m->failed);
    else
        moment_rest(m);
    return err;
}

void moment_rest(const struct moment *m)
{
    sleep_ms(REST_FACTOR * m->held_ms);
}

int moment_take(struct admin *a, const json_t *names, struct moment *m)
{
    int64_t since_ms = 0;
    int err;
    do
        err = attempt(a, names, m, true);
    while (backup_may_pass(err) && admin_retry(a, &since_ms));
    struct errmsg why = a->err;
    if (backup_may_pass(err) && (err = attempt(a, names, m, false)) == 0)
        backup_note(m->failed, MAY_BE_TORN ": %s", why.text);
    return err == 0 ? ADMIN_OK : admin_failed(a, err);
}

void moment_fini(struct moment *m)
{
    for (size_t i = 0; i < m->topics_count; i++)
        live_topic_fini(&m->topics[i]);
    mem_free(m->topics);
    json_decref(m->positions);
    json_decref(m->left_out);
    json_decref(m->failed);
}
