// SPDX-License-Identifier: Apache-2.0
// no-fatal-error: a client that did nothing wrong gets no error that Java or librdkafka takes as fatal.
//
// An error is fatal if the library makes the client unusable, or throws from poll() or a commit what an
// application cannot be expected to catch. One that only fails a record or calls for an abort is not.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/transactions.h"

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

struct refusals {
    struct sim *sim;
    struct hmap written_ms; // by writer_key: when a client sent its last acknowledged batch, plus one
};

static uint64_t writer_key(const struct ledger_partition *p, int client)
{
    return hash_u64(uuid_hash(p->topic_id) + ((uint64_t)p->partition << 8) + (uint64_t)client);
}

static const struct ledger_partition *partition_of(struct sim *s, const struct sim_note *n)
{
    if (n->kind == NOTE_TXN)
        return sim_transactions_partition(s, n->txn->partition);
    return sim_ledger_find(sim_checks_ledger(s->checks), n->topic_id, n->partition);
}

// A failback or a discard also takes a producer's batches out of the log, and its sequences with them.
static bool has_lost_last_batch(const struct refusals *x, const struct ledger_partition *p, int client)
{
    uintptr_t written_ms = (uintptr_t)hmap_get_u64(&x->written_ms, writer_key(p, client));
    for (const struct ledger_loss *loss = p->losses; loss; loss = loss->next)
        if (loss->until_ms + 1 >= written_ms && (loss->from < loss->to || loss->why == EXCUSE_NONE))
            return true;
    return false;
}

static bool is_torn(struct sim *s, const struct sim_refusal *r)
{
    const struct sim_transactions *all = sim_checks_transactions(s->checks);
    const struct transaction *t = sim_transaction_of(all, &(struct sim_txn){.number = r->transaction});
    return t && sim_transaction_is_torn(all, t) && sim_excused(s, EXCUSE_TORN_TRANSACTION);
}

static bool is_damaged(struct sim *s, const struct ledger_partition *p)
{
    return ledger_has_rotted(p) ||
           (p->damaged_ms > 0 && world_now(s->world) / 1000 <= p->damaged_ms + LEDGER_DOUBT_MS);
}

static bool is_right_or_excused(const struct refusals *x, const struct sim_note *n)
{
    struct sim *s = x->sim;
    const struct ledger_partition *p = partition_of(s, n);
    switch (n->error) {
    case KE_PRODUCER_FENCED:
    case KE_INVALID_PRODUCER_EPOCH:
        return n->refusal->fenced || (n->refusal->fenced_early && sim_excused(s, EXCUSE_FENCED_EARLY)) ||
               is_torn(s, n->refusal);
    case KE_INVALID_PRODUCER_ID_MAPPING:
        return n->refusal->replaced || is_torn(s, n->refusal);
    case KE_INVALID_TXN_STATE:
        return is_torn(s, n->refusal);
    case KE_OUT_OF_ORDER_SEQUENCE_NUMBER:
        return (p && has_lost_last_batch(x, p, n->client) && sim_excused(s, EXCUSE_SEQUENCE_LOST)) ||
               is_torn(s, n->refusal);
    case KE_CORRUPT_MESSAGE:
        return p && is_damaged(s, p) && sim_excused(s, EXCUSE_DAMAGE_IS_READ);
    default:
        return false;
    }
}

static void *make(struct sim *s)
{
    struct refusals *x = malloc(sizeof *x);
    MUST(x != NULL);
    x->sim = s;
    hmap_init(&x->written_ms, HMAP_U64);
    return x;
}

static void drop(void *state)
{
    hmap_fini(&((struct refusals *)state)->written_ms);
    free(state);
}

static void note_written(struct refusals *x, const struct sim_note *n, mono_us asked_us)
{
    const struct ledger_partition *p = partition_of(x->sim, n);
    if (p)
        (void)hmap_put_u64(&x->written_ms, writer_key(p, n->client),
                           (void *)(uintptr_t)(asked_us / 1000 + 1));
}

static void note(void *state, const struct sim_note *n)
{
    struct refusals *x = state;
    if (n->kind == NOTE_PRODUCE_ANSWER && n->error == 0)
        note_written(x, n, n->asked_us);
    if (n->kind == NOTE_TXN && n->txn->kind == TXN_WRITTEN)
        note_written(x, n, n->txn->asked_us);
    if (n->kind != NOTE_REFUSED)
        return;
    for (const struct rule *r = rules; r < rules + sizeof rules / sizeof *rules; r++)
        if (r->api == n->refusal->api && is_fatal(r, n) && !is_right_or_excused(x, n))
            sim_fail(x->sim, NAME, "%s of client %d got %s, which is fatal in %s", kp_api_find(r->api)->name,
                     n->client, kafka_error_name(n->error), r->library);
}

const struct sim_checker check_fatal_errors = {
    .name = NAME,
    .what = "a client that did nothing wrong gets no error that Java or librdkafka takes as fatal",
    .make = make,
    .note = note,
    .drop = drop,
};
