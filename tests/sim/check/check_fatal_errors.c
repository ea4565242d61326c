// SPDX-License-Identifier: Apache-2.0
// no-fatal-error: a client that did nothing wrong gets no error that Java or librdkafka takes as fatal.
//
// An error is fatal if the library makes the client unusable, or throws from poll() or a commit what an
// application cannot be expected to catch. One that only fails a record or calls for an abort is not.
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/mirror.h"

#define NAME "no-fatal-error"
#define CODES_MAX 16
#define JAVA "Java"
#define LIBRDKAFKA "librdkafka"

#define FENCED KE_PRODUCER_FENCED, KE_INVALID_PRODUCER_EPOCH
#define DENIED KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, KE_CLUSTER_AUTHORIZATION_FAILED
#define MOVED KE_NOT_COORDINATOR, KE_COORDINATOR_NOT_AVAILABLE
#define MOVED_OR_LOADING MOVED, KE_COORDINATOR_LOAD_IN_PROGRESS
#define REJOIN KE_UNKNOWN_MEMBER_ID, KE_FENCED_MEMBER_EPOCH
#define REFETCH                                                                                              \
    KE_NOT_LEADER_OR_FOLLOWER, KE_REPLICA_NOT_AVAILABLE, KE_KAFKA_STORAGE_ERROR, KE_FENCED_LEADER_EPOCH,     \
        KE_UNKNOWN_LEADER_EPOCH, KE_OFFSET_NOT_AVAILABLE, KE_UNKNOWN_TOPIC_OR_PARTITION,                     \
        KE_UNKNOWN_TOPIC_ID, KE_INCONSISTENT_TOPIC_ID, KE_UNKNOWN_SERVER_ERROR

enum fatal_codes {
    THESE,
    THESE_IN_TRANSACTIONS,
    ALL_BUT,
    ALL_BUT_RETRIABLE_AND,
};

struct rule {
    int16_t api;
    const char *library;
    enum fatal_codes fatal;
    int16_t codes[CODES_MAX];
};

// Java has the most rules, because librdkafka reports most unexpected codes and carries on. It also has one
// wherever librdkafka ends a consumer.
static const struct rule rules[] = {
    {KP_API_FIND_COORDINATOR, JAVA, ALL_BUT_RETRIABLE_AND, {0}},

    // producers
    {KP_API_INIT_PRODUCER_ID, JAVA, ALL_BUT_RETRIABLE_AND, {DENIED, KE_TRANSACTION_ABORTABLE}},
    {KP_API_INIT_PRODUCER_ID, LIBRDKAFKA, THESE, {DENIED, FENCED, KE_INVALID_TRANSACTION_TIMEOUT}},
    {KP_API_PRODUCE,
     JAVA,
     THESE,
     {DENIED, KE_PRODUCER_FENCED, KE_INVALID_PRODUCER_ID_MAPPING, KE_UNSUPPORTED_VERSION}},
    {KP_API_PRODUCE, LIBRDKAFKA, THESE, {KE_OUT_OF_ORDER_SEQUENCE_NUMBER, KE_UNKNOWN_PRODUCER_ID}},
    {KP_API_PRODUCE, LIBRDKAFKA, THESE_IN_TRANSACTIONS, {KE_INVALID_PRODUCER_EPOCH}},
    {KP_API_ADD_PARTITIONS_TO_TXN,
     JAVA,
     THESE,
     {FENCED, KE_INVALID_TXN_STATE, KE_INVALID_PRODUCER_ID_MAPPING}},
    {KP_API_ADD_PARTITIONS_TO_TXN, LIBRDKAFKA, THESE, {DENIED, FENCED, KE_INVALID_TXN_STATE}},
    {KP_API_ADD_OFFSETS_TO_TXN,
     JAVA,
     ALL_BUT_RETRIABLE_AND,
     {KE_UNKNOWN_PRODUCER_ID, KE_GROUP_AUTHORIZATION_FAILED, KE_TRANSACTION_ABORTABLE}},
    {KP_API_TXN_OFFSET_COMMIT,
     JAVA,
     ALL_BUT_RETRIABLE_AND,
     {KE_GROUP_AUTHORIZATION_FAILED, KE_FENCED_INSTANCE_ID, KE_TRANSACTION_ABORTABLE, KE_UNKNOWN_MEMBER_ID,
      KE_ILLEGAL_GENERATION, KE_GROUP_ID_NOT_FOUND, KE_STALE_MEMBER_EPOCH}},
    {KP_API_END_TXN, JAVA, ALL_BUT_RETRIABLE_AND, {KE_UNKNOWN_PRODUCER_ID, KE_TRANSACTION_ABORTABLE}},

    // consumers: the errors of a partition
    {KP_API_FETCH, JAVA, ALL_BUT, {REFETCH, KE_OFFSET_OUT_OF_RANGE}},
    {KP_API_SHARE_FETCH, JAVA, ALL_BUT, {REFETCH}},

    // group members
    {KP_API_JOIN_GROUP,
     JAVA,
     ALL_BUT,
     {MOVED_OR_LOADING, KE_UNKNOWN_MEMBER_ID, KE_MEMBER_ID_REQUIRED, KE_REBALANCE_IN_PROGRESS}},
    {KP_API_SYNC_GROUP,
     JAVA,
     ALL_BUT,
     {MOVED, KE_UNKNOWN_MEMBER_ID, KE_ILLEGAL_GENERATION, KE_REBALANCE_IN_PROGRESS}},
    {KP_API_HEARTBEAT, JAVA, THESE, {KE_FENCED_INSTANCE_ID, KE_GROUP_AUTHORIZATION_FAILED}},
    {KP_API_CONSUMER_GROUP_HEARTBEAT, JAVA, ALL_BUT, {MOVED_OR_LOADING, REJOIN}},
    {KP_API_STREAMS_GROUP_HEARTBEAT, JAVA, ALL_BUT, {MOVED_OR_LOADING, REJOIN}},
    {KP_API_SHARE_GROUP_HEARTBEAT, JAVA, ALL_BUT, {MOVED_OR_LOADING, REJOIN}},
    {KP_API_OFFSET_COMMIT,
     JAVA,
     ALL_BUT,
     {MOVED_OR_LOADING, KE_REQUEST_TIMED_OUT, KE_UNKNOWN_TOPIC_OR_PARTITION, KE_UNKNOWN_MEMBER_ID,
      KE_ILLEGAL_GENERATION, KE_REBALANCE_IN_PROGRESS, KE_STALE_MEMBER_EPOCH}},
    {KP_API_OFFSET_FETCH, JAVA, ALL_BUT_RETRIABLE_AND, {KE_UNKNOWN_MEMBER_ID, KE_STALE_MEMBER_EPOCH}},
};

static bool is_fatal(const struct rule *rule, const struct sim_note *n)
{
    bool listed = false;
    for (int i = 0; i < CODES_MAX; i++)
        listed |= rule->codes[i] == n->error;
    switch (rule->fatal) {
    case THESE:
        return listed;
    case THESE_IN_TRANSACTIONS:
        return listed && n->refusal->transactional;
    case ALL_BUT:
        return !listed;
    case ALL_BUT_RETRIABLE_AND:
        return !listed && !kafka_error_is_retriable(n->error);
    }
    return false;
}

// ---- excuses

static bool may_have_lost_records(struct sim *s, const struct sim_note *n)
{
    const struct ledger_partition *p =
        sim_ledger_find(sim_checks_ledger(s->checks), n->topic_id, n->partition);
    if (!p)
        return false;
    return plan_is_replicated(s->plan) ? p->loss_epoch > 0 : p->machine_ms > 0 || p->disk_ms > 0;
}

// A failback or a discard takes a producer's batches out of the log, and its sequences with them.
static bool was_cut_by_a_mirror(const struct sim *s)
{
    return s->mirror && s->mirror->cuts[s->site] > 0;
}

static bool may_have_damaged_records(const struct plan *p)
{
    return plan_has_event(p, PLAN_DAMAGE) || plan_has_event(p, PLAN_READ_ROT) ||
           plan_has_event(p, PLAN_WRITE_ERROR) || plan_has_event(p, PLAN_SYNC_ERROR);
}

static bool is_excused(struct sim *s, const struct sim_note *n)
{
    bool state_lost = n->refusal->transactional && s->transactions_damaged;
    switch (n->error) {
    case KE_PRODUCER_FENCED:
    case KE_INVALID_PRODUCER_EPOCH:
        return n->refusal->fenced || state_lost;
    case KE_INVALID_PRODUCER_ID_MAPPING:
        return n->refusal->replaced || state_lost;
    case KE_INVALID_TXN_STATE:
        return state_lost;
    case KE_OUT_OF_ORDER_SEQUENCE_NUMBER:
        return state_lost || may_have_lost_records(s, n) || was_cut_by_a_mirror(s);
    case KE_CORRUPT_MESSAGE:
        return may_have_damaged_records(s->plan);
    default:
        return false;
    }
}

static void *make(struct sim *s)
{
    return s;
}

static void note(void *state, const struct sim_note *n)
{
    if (n->kind != NOTE_REFUSED || is_excused(state, n))
        return;
    for (const struct rule *r = rules; r < rules + sizeof rules / sizeof *rules; r++)
        if (r->api == n->refusal->api && is_fatal(r, n))
            sim_fail(state, NAME, "%s of client %d got %s, which is fatal in %s", kp_api_find(r->api)->name,
                     n->client, kafka_error_name(n->error), r->library);
}

const struct sim_checker check_fatal_errors = {
    .name = NAME,
    .what = "a client that did nothing wrong gets no error that Java or librdkafka takes as fatal",
    .make = make,
    .note = note,
};
