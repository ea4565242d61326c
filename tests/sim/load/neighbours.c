// SPDX-License-Identifier: Apache-2.0
// A busy and a quiet application that take a transactional id and a group for each task, and
// the-busy-one-pays.
//
// A task ends a transaction under its id, commits an offset in its group, and then repeats the commit of an
// earlier task, as a restored job does. When the clients stop, all the quiet tasks are looked at once more.
#include <stdio.h>
#include <stdlib.h>
#include "core/protocol/gen/add_offsets_to_txn_request.h"
#include "core/protocol/gen/add_offsets_to_txn_response.h"
#include "core/protocol/gen/end_txn_request.h"
#include "core/protocol/gen/end_txn_response.h"
#include "core/protocol/gen/init_producer_id_request.h"
#include "core/protocol/gen/init_producer_id_response.h"
#include "core/protocol/gen/offset_commit_request.h"
#include "core/protocol/gen/offset_commit_response.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/load/txn_client.h"

#define CHECKER "the-busy-one-pays"
#define NAME_DIGITS 700 // so that few names outweigh the requests that a coordinator holds
#define TASKS_MIN 120   // fill the shares, even if the faults have left no time for that
#define TASKS_MAX 200
#define QUIET_TASKS                                                                                          \
    6 // the first ones, and so the oldest; more than any pattern may keep by their number alone

enum step { BEGIN, INIT, ADD, END, COMMIT_OFFSET, REPEAT, LAST_REPEAT, LAST_FETCH, DONE };
enum outcome { UNCERTAIN, COMMITTED, ABORTED };

struct task {
    uint64_t begun_ms;
    int64_t producer_id;
    int16_t epoch;
    enum outcome outcome;
    struct uuid topic; // in which its group has an offset; zero: none
};

struct neighbours {
    struct txn_client link; // has the name of the task `at`
    struct sim *sim;
    enum step step;
    unsigned at, count;
    struct task tasks[TASKS_MAX];
};

static void turn_to(struct neighbours *n, unsigned task, enum step step)
{
    (void)snprintf(n->link.id, sizeof n->link.id, "%s-%0*u", task < QUIET_TASKS ? "quiet" : "busy",
                   NAME_DIGITS, task);
    n->link.coordinator[TO_TXN_COORDINATOR] = -1;
    n->link.in_doubt = false;
    n->at = task;
    n->step = step;
}

static bool commits(const struct neighbours *n)
{
    return n->at % 5 != 4;
}

static bool is_excused(struct neighbours *n, const char *topic, enum excuse excuse)
{
    return sim_ledger_topic_loss_during(sim_checks_ledger(n->sim->checks), topic, n->tasks[n->at].begun_ms,
                                        UINT64_MAX) &&
           sim_excused(n->sim, excuse);
}

// Any error but a passing one gives the task up.
static bool advances(struct neighbours *n, int error)
{
    bool is_untagged = n->step == INIT && n->at >= QUIET_TASKS && n->sim->plan->transaction_version == 0;
    if ((error == KE_POLICY_VIOLATION || error == KE_INVALID_COMMIT_OFFSET_SIZE) &&
        !(is_untagged && sim_excused(n->sim, EXCUSE_UNTAGGED_IDS)))
        sim_fail(n->sim, CHECKER, "task %u was refused with %s", n->at, kafka_error_name(error));
    if (error == KE_NONE)
        n->step++;
    else if (!txn_client_retries(&n->link, error))
        n->step = BEGIN;
    return error == KE_NONE;
}

static void on_init(void *state, const void *answer)
{
    struct neighbours *n = state;
    const struct kp_init_producer_id_response *a = answer;
    n->tasks[n->at].producer_id = a->producer_id;
    n->tasks[n->at].epoch = a->producer_epoch;
    (void)advances(n, a->error_code);
}

static void on_added(void *state, const void *answer)
{
    (void)advances(state, ((const struct kp_add_offsets_to_txn_response *)answer)->error_code);
}

// A request without an answer may still arrive, and fence the producer or open another transaction.
static void on_ended(void *state, const void *answer)
{
    struct neighbours *n = state;
    if (advances(n, ((const struct kp_end_txn_response *)answer)->error_code) && !n->link.in_doubt)
        n->tasks[n->at].outcome = commits(n) ? COMMITTED : ABORTED;
}

static void on_offset_committed(void *state, const void *answer)
{
    struct neighbours *n = state;
    const struct topics_topic *topic = txn_client_topic(&n->link);
    if (!advances(n, ((const struct kp_offset_commit_response *)answer)->topics->partitions->error_code))
        return;
    n->tasks[n->at].topic = topic ? topic->id : UUID_ZERO;
    turn_to(n, (unsigned)client_between(n->link.client, 0, n->at), REPEAT);
}

static void end_repeat(struct neighbours *n)
{
    n->step = n->step == REPEAT ? BEGIN : LAST_FETCH;
}

static void on_repeated(void *state, const void *answer)
{
    struct neighbours *n = state;
    int error = ((const struct kp_end_txn_response *)answer)->error_code;
    if (txn_client_retries(&n->link, error))
        return;
    int known = n->tasks[n->at].outcome == COMMITTED ? KE_NONE : KE_INVALID_TXN_STATE;
    if (error == KE_PRODUCER_FENCED && (n->at >= QUIET_TASKS || (n->sim->plan->transaction_version == 0 &&
                                                                 sim_excused(n->sim, EXCUSE_UNTAGGED_IDS))))
        sim_trace(n->sim, n->link.client->wire.client_id, "the id of task %u is forgotten", n->at);
    else if (error != known && !is_excused(n, SIM_TXN_STATE_TOPIC, EXCUSE_TORN_TRANSACTION))
        sim_fail(n->sim, CHECKER, "a later commit of task %u got %s instead of %s", n->at,
                 kafka_error_name(error), kafka_error_name(known));
    end_repeat(n);
}

static void on_fetched(void *state, const void *answer)
{
    struct neighbours *n = state;
    const struct kp_offset_fetch_response *a = answer;
    const struct topics_topic *topic = txn_client_topic(&n->link);
    if (txn_client_retries(&n->link, a->error_code))
        return;
    bool has_offset = a->error_code == KE_NONE && a->topics->partitions->committed_offset == n->at;
    if (!has_offset && topic && uuid_equal(topic->id, n->tasks[n->at].topic) &&
        !is_excused(n, SIM_OFFSETS_TOPIC, EXCUSE_GROUP_FORGETS))
        sim_fail(n->sim, CHECKER, "the group of task %u has lost its offset", n->at);
    turn_to(n, n->at + 1, n->at + 1 < QUIET_TASKS ? LAST_REPEAT : DONE);
}

static void commit_offset(struct neighbours *n)
{
    struct kp_offset_commit_request_offset_commit_request_partition p = {
        .committed_offset = n->at, .committed_leader_epoch = -1, .committed_metadata = SLICE_LIT("")};
    struct kp_offset_commit_request_offset_commit_request_topic t = {
        .name = SLICE_LIT(PLAN_TXN_TOPIC_NAME), .partitions = &p, .partitions_count = 1};
    struct kp_offset_commit_request q = {.group_id = slice_str(n->link.id),
                                         .member_id = SLICE_LIT(""),
                                         .generation_id_or_member_epoch = -1,
                                         .topics = &t,
                                         .topics_count = 1,
                                         .retention_time_ms = -1};
    txn_client_ask(&n->link, TO_GROUP_COORDINATOR, KP_API_OFFSET_COMMIT, 8, &q, on_offset_committed);
}

static void fetch_offset(struct neighbours *n)
{
    struct kp_offset_fetch_request_offset_fetch_request_topic t = {.name = SLICE_LIT(PLAN_TXN_TOPIC_NAME),
                                                                   .partition_indexes = &(int32_t){0},
                                                                   .partition_indexes_count = 1};
    struct kp_offset_fetch_request q = {.group_id = slice_str(n->link.id), .topics = &t, .topics_count = 1};
    txn_client_ask(&n->link, TO_GROUP_COORDINATOR, KP_API_OFFSET_FETCH, 7, &q, on_fetched);
}

static void end_transaction(struct neighbours *n, bool commit, txn_answered answered)
{
    struct kp_end_txn_request q = {.transactional_id = slice_str(n->link.id),
                                   .producer_id = n->tasks[n->at].producer_id,
                                   .producer_epoch = n->tasks[n->at].epoch,
                                   .committed = commit};
    txn_client_ask(&n->link, TO_TXN_COORDINATOR, KP_API_END_TXN, 3, &q, answered);
}

static void begin(struct neighbours *n)
{
    if (n->link.client->stopped && !txn_client_topic(&n->link)) { // the faults have prevented its creation
        n->step = DONE;
    } else if (n->link.client->stopped && n->count >= TASKS_MIN) {
        turn_to(n, 0, LAST_REPEAT);
    } else if (n->count < TASKS_MAX && txn_client_topic(&n->link)) {
        n->tasks[n->count].begun_ms = client_now_ms(n->link.client);
        turn_to(n, n->count++, INIT);
    }
}

static void take_step(struct neighbours *n)
{
    const struct task *t = &n->tasks[n->at];
    struct slice name = slice_str(n->link.id);
    switch (n->step) {
    case BEGIN:
        begin(n);
        break;
    case INIT:
        txn_client_ask(&n->link, TO_TXN_COORDINATOR, KP_API_INIT_PRODUCER_ID, 3,
                       &(struct kp_init_producer_id_request){.transactional_id = name,
                                                             .transaction_timeout_ms = SIM_TXN_TIMEOUT_MS,
                                                             .producer_id = -1,
                                                             .producer_epoch = -1},
                       on_init);
        break;
    case ADD:
        txn_client_ask(&n->link, TO_TXN_COORDINATOR, KP_API_ADD_OFFSETS_TO_TXN, 3,
                       &(struct kp_add_offsets_to_txn_request){.transactional_id = name,
                                                               .producer_id = t->producer_id,
                                                               .producer_epoch = t->epoch,
                                                               .group_id = name},
                       on_added);
        break;
    case END:
        end_transaction(n, commits(n), on_ended);
        break;
    case COMMIT_OFFSET:
        commit_offset(n);
        break;
    case REPEAT:
    case LAST_REPEAT:
        if (t->outcome == UNCERTAIN)
            end_repeat(n);
        else
            end_transaction(n, true, on_repeated);
        break;
    case LAST_FETCH:
        fetch_offset(n);
        break;
    case DONE:
        break;
    }
}

static uint64_t tick(struct client *c)
{
    struct neighbours *n = c->state;
    if (!n->link.answered)
        take_step(n);
    return client_pause(c);
}

static bool idle(const struct client *c)
{
    return ((const struct neighbours *)c->state)->step == DONE;
}

static void *make(struct client *c)
{
    struct neighbours *n = calloc(1, sizeof *n);
    MUST(n != NULL);
    n->sim = c->load->sim;
    txn_client_init(&n->link, c);
    return n;
}

static void drop(struct client *c)
{
    free(c->state);
}

const struct client_type neighbours_type = {.name = "pair of applications with short-lived names",
                                            .make = make,
                                            .tick = tick,
                                            .idle = idle,
                                            .drop = drop};
