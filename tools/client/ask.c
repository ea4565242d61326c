// SPDX-License-Identifier: Apache-2.0
// Asks in rounds, until every item is settled or the patience ends.
//
// A round looks up the nodes that are not known, sends each node its items, and judges the outcomes:
//  - an answer, or a refusal that lasts, settles the item;
//  - after a lost connection, or an answer such as NOT_COORDINATOR, the next round looks the item up again;
//  - a node that has used up a timeout is asked again only by those who insist;
//  - groups that a coordinator refuses, as it does if the response grows too large, go in smaller requests.
#include "tools/client/ask.h"

#include <stdlib.h>
#include <time.h>

#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/find_coordinator_request.h"
#include "core/protocol/gen/find_coordinator_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "tools/client/calls.h"

#define FIND_COORDINATOR_VERSION 4 // several keys
#define LOOKUP_NAMES_MAX 2000      // in one request
#define PAUSE_MS 100               // between two rounds
#define BRIEF_MS 2000              // a dead leader is replaced within about a second
#define BRIEF_REST_MS 30000 // after retries in vain, so that a command's many questions do not each wait

struct asking {
    struct kclient *client;
    const struct kclient_question *question, *next_question; // of this round and the next
    enum kclient_patience patience;
    struct kclient_limits limits;
    struct kclient_item **open; // those that are not settled
    size_t count;
    int32_t items_max;            // in one request
    struct hmap silent;           // the nodes that have used up a timeout
    struct arena arena;           // of a round
    struct errmsg lost;           // about the last request that failed
    struct errmsg no_coordinator; // why a group has none, if a broker has said so
};

bool kclient_failure_lasts(int err)
{
    return err == ERR_UNSUPPORTED || err == ERR_INVALID || err == ERR_TOO_LARGE || err == ERR_LOGIN ||
           err == ERR_CANCELED;
}

static bool may_pass(const struct asking *s, int16_t error)
{
    switch (error) {
    case KE_NOT_LEADER_OR_FOLLOWER:
    case KE_LEADER_NOT_AVAILABLE:
    case KE_OFFSET_NOT_AVAILABLE:
    case KE_UNKNOWN_TOPIC_OR_PARTITION: // a new leader may not know it yet
    case KE_NOT_COORDINATOR:
    case KE_COORDINATOR_NOT_AVAILABLE:
    case KE_COORDINATOR_LOAD_IN_PROGRESS:
    case KE_CONCURRENT_TRANSACTIONS:
        return true;
    default:
        return s->patience == KCLIENT_INSIST && kafka_error_is_retriable(error);
    }
}

static void judge_answer(const struct asking *s, struct kclient_item *item)
{
    bool is_offline = item->node < 0 && s->question->route == KCLIENT_TO_LEADER;
    item->err = may_pass(s, item->error) ? ERR_AGAIN : 0;
    item->state =
        item->err == 0 || (is_offline && s->patience != KCLIENT_INSIST) ? KCLIENT_SETTLED : KCLIENT_OPEN;
}

static void fail_item(struct kclient_item *item, int err)
{
    item->err = err;
    item->error = err == ERR_UNSUPPORTED ? KE_UNSUPPORTED_VERSION : KE_NETWORK_EXCEPTION;
    item->state = kclient_failure_lasts(err) ? KCLIENT_SETTLED : KCLIENT_OPEN;
}

// ---- parts

static int compare_key(const struct kclient_item *item, struct slice name, partition_id partition)
{
    int order = slice_compare(item->name, name);
    return order ? order : (item->partition > partition) - (item->partition < partition);
}

static int by_request(const void *left, const void *right)
{
    const struct kclient_item *a = *(struct kclient_item *const *)left;
    const struct kclient_item *b = *(struct kclient_item *const *)right;
    if (a->node != b->node)
        return a->node < b->node ? -1 : 1;
    if (a->node >= 0 && a->wave != b->wave)
        return a->wave < b->wave ? -1 : 1;
    return compare_key(a, b->name, b->partition);
}

static void sort_items(struct asking *s)
{
    qsort((void *)s->open, s->count, sizeof(struct kclient_item *), by_request);
}

static struct kclient_part part_at(struct asking *s, size_t at)
{
    return (struct kclient_part){s->open + at, 0, s->question->context, &s->arena};
}

static void extend_part(struct kclient_part *part)
{
    struct kclient_item *item = part->items[part->count++];
    item->state = KCLIENT_SENT;
    item->error = KE_UNKNOWN_SERVER_ERROR; // if the response leaves it out
}

struct kclient_item *kclient_answered(const struct kclient_part *part, struct slice name,
                                      partition_id partition, int16_t error)
{
    int32_t low = 0;
    for (int32_t high = part->count; low < high;) {
        int32_t middle = low + ((high - low) / 2);
        int order = compare_key(part->items[middle], name, partition);
        if (order < 0 || (order == 0 && part->items[middle]->state == KCLIENT_ANSWERED))
            low = middle + 1;
        else
            high = middle;
    }
    if (low == part->count || compare_key(part->items[low], name, partition) != 0)
        return NULL;
    part->items[low]->state = KCLIENT_ANSWERED;
    part->items[low]->error = error;
    return part->items[low];
}

// ---- finding the nodes

static int call_any(struct asking *s, int api_key, int version, const void *request, void *response)
{
    struct kclient_conn *conn = NULL;
    int rc = kclient_any_within(s->client, s->limits, &conn, &s->lost);
    return rc ? rc
              : kclient_call_within(conn, s->limits, api_key, version, request, response, &s->arena,
                                    &s->lost);
}

// `error` says why, if there is no node.
static void place(const struct kclient_part *part, struct slice name, partition_id partition, node_id node,
                  int16_t error)
{
    for (struct kclient_item *item; (item = kclient_answered(part, name, partition, error));)
        item->node = node < 0 ? -1 : node;
}

static int find_leaders(struct asking *s, const struct kclient_part *part, const struct slice *names,
                        int32_t count)
{
    struct kp_metadata_request q = {.topics = arena_zalloc(&s->arena, (size_t)count * sizeof *q.topics),
                                    .topics_count = count};
    struct kp_metadata_response r;
    for (int32_t i = 0; i < count; i++)
        q.topics[i].name = names[i];
    for (int32_t i = 0; i < part->count; i++)
        part->items[i]->error = KE_UNKNOWN_TOPIC_OR_PARTITION;
    int rc = call_any(s, KP_API_METADATA, -1, &q, &r);
    for (int32_t i = 0; rc == 0 && i < r.topics_count; i++)
        for (int32_t k = 0; k < r.topics[i].partitions_count; k++)
            place(part, r.topics[i].name, r.topics[i].partitions[k].partition_index,
                  r.topics[i].partitions[k].leader_id, KE_LEADER_NOT_AVAILABLE);
    return rc;
}

static void place_group(struct asking *s, const struct kclient_part *part, struct slice name, node_id node,
                        int16_t error, struct slice message)
{
    if (error == KE_NONE)
        place(part, name, 0, node, KE_COORDINATOR_NOT_AVAILABLE);
    else
        place(part, name, 0, -1, error);
    if (error == KE_COORDINATOR_NOT_AVAILABLE && message.len > 0)
        (void)err_set(&s->no_coordinator, ERR_AGAIN, SLICE_FMT, SLICE_ARG(message));
}

static int find_coordinators(struct asking *s, const struct kclient_part *part, struct slice *names,
                             int32_t count)
{
    const struct kp_find_coordinator_request q = {
        .key_type = s->question->route == KCLIENT_TO_TXN_COORDINATOR ? 1 : 0,
        .coordinator_keys = names,
        .coordinator_keys_count = count};
    struct kp_find_coordinator_response r;
    int rc = call_any(s, KP_API_FIND_COORDINATOR, FIND_COORDINATOR_VERSION, &q, &r);
    for (int32_t i = 0; rc == 0 && i < r.coordinators_count; i++) {
        const struct kp_find_coordinator_response_coordinator *found = &r.coordinators[i];
        place_group(s, part, found->key, found->node_id, found->error_code, found->error_message);
    }
    if (rc != ERR_UNSUPPORTED)
        return rc;
    for (int32_t i = 0; i < count; i++) { // Kafka before 3.0 takes one key
        const struct kp_find_coordinator_request one = {.key = names[i], .key_type = q.key_type};
        if ((rc = call_any(s, KP_API_FIND_COORDINATOR, FIND_COORDINATOR_VERSION - 1, &one, &r)) != 0)
            break;
        place_group(s, part, names[i], r.node_id, r.error_code, r.error_message);
    }
    return rc;
}

static void look_up(struct asking *s)
{
    struct slice *names = arena_alloc(&s->arena, LOOKUP_NAMES_MAX * sizeof *names);
    int rc = 0;
    sort_items(s);
    for (size_t at = 0; at < s->count && s->open[at]->node == KCLIENT_LOOK_UP;) {
        struct kclient_part part = part_at(s, at);
        int32_t count = 0;
        for (; at < s->count && s->open[at]->node == KCLIENT_LOOK_UP && count < LOOKUP_NAMES_MAX; at++) {
            if (count == 0 || !slice_equal(names[count - 1], s->open[at]->name))
                names[count++] = s->open[at]->name;
            extend_part(&part);
        }
        if (rc == 0)
            rc = s->question->route == KCLIENT_TO_LEADER ? find_leaders(s, &part, names, count)
                                                         : find_coordinators(s, &part, names, count);
        for (int32_t i = 0; i < part.count; i++) {
            if (rc != 0)
                fail_item(part.items[i], rc);
            else if (part.items[i]->node == KCLIENT_LOOK_UP)
                part.items[i]->node = -1;
        }
    }
}

// ---- a round

// Returns how many items it has dealt with.
static size_t add_request(struct asking *s, size_t at, struct kclient_calls *calls)
{
    struct kclient_item *first = s->open[at];
    if (first->node == -1)
        judge_answer(s, first);
    if (first->node < 0)
        return 1;
    if (hmap_get_u64(&s->silent, (uint64_t)first->node)) {
        fail_item(first, ERR_TIMEOUT);
        first->state = KCLIENT_SETTLED;
        return 1;
    }
    struct kclient_part part = part_at(s, at);
    for (; at < s->count && s->open[at]->node == first->node && s->open[at]->wave == first->wave &&
           part.count < s->items_max;
         at++) {
        s->open[at]->attempts++;
        extend_part(&part);
    }
    struct kclient_node_call *call =
        kclient_calls_add(calls, first->node, s->question->api_key, s->question->build(&part));
    call->version = s->question->version;
    call->extra_wait_ms = s->question->extra_wait_ms;
    call->data = arena_dup(&s->arena, &part, sizeof part);
    return (size_t)part.count;
}

static void take_outcome(struct asking *s, const struct kclient_node_call *call)
{
    const struct kclient_part *part = call->data;
    if (call->err == ERR_UNSUPPORTED && s->question->older) {
        s->next_question = s->question->older;
        return;
    }
    if (call->response)
        s->question->take(part, call->response);
    if (call->err != 0)
        (void)err_set(&s->lost, call->err, "%s", call->failure);
    if (call->err == ERR_TIMEOUT && s->patience != KCLIENT_INSIST)
        (void)hmap_put_u64(&s->silent, (uint64_t)call->node, s);
    bool may_split = s->question->route != KCLIENT_TO_LEADER && part->count > 1;
    for (int32_t i = 0; i < part->count; i++) {
        if (call->err != 0)
            fail_item(part->items[i], call->err);
        else if (!may_split || part->items[i]->error != KE_INVALID_REQUEST)
            judge_answer(s, part->items[i]);
        else if (s->items_max > part->count / 2)
            s->items_max = part->count / 2;
    }
}

static void run_round(struct asking *s)
{
    struct kclient_calls calls = {.arena = &s->arena, .limits = s->limits, .overlaps = s->question->overlaps};
    look_up(s);
    sort_items(s);
    for (size_t at = 0; at < s->count;)
        at += add_request(s, at, &calls);
    for (const struct kclient_node_call *call = kclient_calls_run(s->client, &calls); call; call = call->next)
        take_outcome(s, call);
    size_t left = 0;
    for (size_t i = 0; i < s->count; i++)
        if (s->open[i]->state != KCLIENT_SETTLED)
            s->open[left++] = s->open[i];
    s->count = left;
    arena_reset(&s->arena);
}

static int explain(const struct asking *s, const struct kclient_item *items, size_t count, struct errmsg *err)
{
    const struct kclient_item *worst = NULL;
    for (const struct kclient_item *item = items; item < items + count; item++)
        if (item->err != 0 && (!worst || (worst->err == ERR_AGAIN && item->err != ERR_AGAIN)))
            worst = item;
    if (!worst)
        return 0;
    if (worst->err != ERR_AGAIN)
        return err_set(err, worst->err, "%s", s->lost.text);
    const char *name = kafka_error_name(worst->error);
    if (s->question->route != KCLIENT_TO_LEADER)
        return err_set(err, ERR_AGAIN, "%s: %s", name,
                       worst->node < 0 && s->no_coordinator.text[0] ? s->no_coordinator.text
                                                                    : kafka_error_text(worst->error));
    if (worst->node < 0)
        return err_set(err, ERR_AGAIN, SLICE_FMT "-%d has no leader", SLICE_ARG(worst->name),
                       worst->partition);
    return err_set(err, ERR_AGAIN, SLICE_FMT "-%d: %s", SLICE_ARG(worst->name), worst->partition, name);
}

// The time counts from the first failure, which may itself have taken a timeout.
static bool may_retry(struct kclient *c, struct kclient_retries retries, int64_t *since_ms)
{
    int64_t now = kclient_now_ms();
    bool brief = retries.patience == KCLIENT_BRIEF;
    if (*since_ms == 0)
        *since_ms = now;
    if (brief && c->gave_up_ms != 0 && now - c->gave_up_ms < BRIEF_REST_MS)
        return false;
    if (now - *since_ms > kclient_timeout_ms(&c->opts, retries.limits) ||
        (brief && now - *since_ms > BRIEF_MS) ||
        (retries.limits.deadline_ms != 0 && now >= retries.limits.deadline_ms) ||
        (retries.are_futile && retries.are_futile(retries.context, *since_ms))) {
        c->gave_up_ms = now;
        return false;
    }
    return true;
}

int kclient_ask(struct kclient *c, const struct kclient_question *question, struct kclient_item *items,
                size_t count, struct kclient_retries retries, struct errmsg *err)
{
    struct asking s = {.client = c,
                       .question = question,
                       .next_question = question,
                       .patience = retries.patience,
                       .limits = retries.limits,
                       .count = count,
                       .items_max = question->items_max};
    s.open = (struct kclient_item **)mem_calloc(count + 1, sizeof(struct kclient_item *));
    hmap_init(&s.silent, HMAP_U64);
    for (size_t i = 0; i < count; i++) {
        s.open[i] = &items[i];
        items[i].error = KE_LEADER_NOT_AVAILABLE;
    }
    int rc = 0;
    for (int64_t since_ms = 0; s.count > 0;) {
        int32_t items_max = s.items_max;
        run_round(&s);
        if (s.next_question != s.question) {
            s.question = s.next_question;
            s.items_max = s.question->items_max;
            continue;
        }
        if (s.items_max < items_max)
            continue;
        rc = explain(&s, items, count, err);
        if (s.count == 0 || !may_retry(c, retries, &since_ms))
            break;
        (void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_MS * 1000000L}, NULL);
        (void)kclient_refresh_addresses(c, s.limits, NULL); // a broker may be back at another one
        for (size_t i = 0; i < s.count; i++)
            s.open[i]->node = KCLIENT_LOOK_UP;
    }
    hmap_fini(&s.silent);
    arena_fini(&s.arena);
    mem_free((void *)s.open);
    return rc;
}
