// SPDX-License-Identifier: Apache-2.0
// What producers ask of the coordinator: which are fenced, which are retries, and which change the state.
#include "core/base/hash.h"
#include "core/config/resolve.h"
#include "core/metadata/image.h"
#include "core/metadata/topic_name.h"
#include "core/txn/state.h"

#define SMALL_TXN_BYTES 1024 // a few topics

// The previous transaction is still ending. Waiting for it here spares the producer a backoff.
static int16_t busy(struct shard *s, struct shard_call *call, const struct txn *t)
{
    if (t->defers)
        shard_defer(s, call, t);
    return KE_CONCURRENT_TRANSACTIONS;
}

static bool is_current(const struct txn *t, const struct txn_producer *p)
{
    return p->id == t->producer_id && p->epoch == t->epoch && p->epoch <= TXN_EPOCH_LAST;
}

// The producer has not learned the epoch that followed its own, and nobody else was given that one.
static bool missed_bump(const struct txn *t, const struct txn_producer *p)
{
    return t->last_epoch != TXN_NONE && p->epoch == t->last_epoch &&
           p->id == (t->epoch == 0 ? t->previous_id : t->producer_id);
}

// Clients take these errors as final, so a coordinator that was deposed without knowing it must not send one.
static int16_t refuse(struct shard *s, struct shard_call *call, int16_t error)
{
    txn_await_new_record(s, call);
    return error;
}

// A timeout in the last epoch replaces the producer id. That must look like any other timeout.
static int16_t refuse_producer(struct shard *s, struct shard_call *call, const struct txn *t,
                               const struct txn_producer *p)
{
    bool is_known = t && (p->id == t->producer_id || missed_bump(t, p));
    return refuse(s, call, is_known ? KE_PRODUCER_FENCED : KE_INVALID_PRODUCER_ID_MAPPING);
}

static bool can_store(const struct shard *s, const struct txn_producer *p)
{
    return !p->bumps_epoch || txn_level(s) >= TXN_LEVEL_TAGS;
}

static int16_t grant(const struct txn *t, struct txn_producer *p)
{
    bool changes_id = t->next_id != TXN_NONE;
    p->id = changes_id ? t->next_id : t->producer_id;
    p->epoch = (int16_t)(changes_id ? 0 : t->epoch);
    return KE_NONE;
}

// ---- InitProducerId

// Whether the producer may take over a known id now. Aborts the open transaction if that is in the way.
static int16_t make_way(struct shard *s, struct shard_call *call, struct txn *t, const struct txn_producer *p)
{
    if (txn_is_ending(t))
        return busy(s, call, t);
    if (p->id != TXN_NONE && !is_current(t, p) && !missed_bump(t, p))
        return refuse(s, call, KE_PRODUCER_FENCED);
    if (t->state != TXN_ONGOING)
        return KE_NONE;
    (void)txn_fence(s, call, t);
    return KE_CONCURRENT_TRANSACTIONS;
}

int16_t txn_init_producer(struct shard *s, struct shard_call *call, struct txn_producer *producer,
                          int32_t timeout_ms)
{
    if (timeout_ms <= 0 || timeout_ms > txn_shard_of(s)->timeout_ms_max)
        return KE_INVALID_TRANSACTION_TIMEOUT;
    struct txn *t = txn_find(s, call, producer->transactional_id);
    int16_t error = (int16_t)(t ? make_way(s, call, t, producer) : KE_NONE);
    if (error != KE_NONE)
        return error;
    if (!t && !txn_may_grow(s, NULL, producer->transactional_id.len))
        return KE_POLICY_VIOLATION;
    bool retry = t && producer->id != TXN_NONE && !is_current(t, producer);
    bool needs_id = !t || (!retry && t->epoch >= TXN_EPOCH_LAST);
    int64_t id = needs_id ? txn_take_id(s, call) : t->producer_id;
    if (id == TXN_NONE)
        return KE_COORDINATOR_LOAD_IN_PROGRESS;
    if (!t) {
        t = txn_create(s, producer->transactional_id);
        t->producer_id = id;
    }
    if (!retry) {
        t->last_epoch = (int16_t)(producer->id == TXN_NONE ? TXN_NONE : t->epoch);
        t->epoch = (int16_t)(needs_id ? 0 : t->epoch + 1);
    }
    t->timeout_ms = timeout_ms;
    t->started_at = TXN_NONE;
    leftover_set_user(s, &t->leftover, leftover_calling_user(s));
    txn_enter(s, t, TXN_EMPTY, id);
    return grant(t, producer);
}

// ---- AddPartitionsToTxn and AddOffsetsToTxn

// A partition that the coordinator has not heard of yet would be taken for deleted and get no marker.
static bool all_exist(const struct shard *s, struct txn_partitions partitions)
{
    for (int32_t i = 0; i < partitions.count; i++)
        if (!txn_partition_exists(s, &partitions.items[i]))
            return false;
    return true;
}

static bool has_all(const struct txn *t, struct txn_partitions partitions)
{
    for (int32_t i = 0; i < partitions.count; i++)
        if (!txn_set_has(&t->partitions, partitions.items[i].topic, partitions.items[i].index))
            return false;
    return true;
}

// A small transaction of a known id is never refused.
static size_t growth(const struct txn *t, struct txn_partitions partitions)
{
    size_t bytes = 0;
    for (int32_t i = 0; i < partitions.count; i++) {
        struct slice topic = partitions.items[i].topic;
        bool same_topic = i > 0 && slice_equal(topic, partitions.items[i - 1].topic);
        bytes += TXN_PARTITION_BYTES + (same_topic ? 0 : TXN_TOPIC_BYTES + topic.len);
    }
    return txn_present_bytes(t) - t->id_len + bytes <= SMALL_TXN_BYTES ? 0 : bytes;
}

static int16_t add(struct shard *s, struct shard_call *call, const struct txn_producer *p,
                   struct txn_partitions partitions)
{
    struct txn *t = txn_find(s, call, p->transactional_id);
    if (t && txn_is_ending(t) && (p->id == t->producer_id || p->id == t->next_id))
        return busy(s, call, t);
    if (!t || !is_current(t, p))
        return refuse_producer(s, call, t, p);
    // A power cut can take an abort from both the coordinator's log and the partition's. Before transaction
    // version 2 the producer's next transaction looks like more of the same one, and its commit would expose
    // the aborted records. So such a transaction can still end, but it is aborted if it is to grow.
    if (!p->bumps_epoch && t->certainty != TXN_CERTAIN) {
        if (txn_fence(s, call, t))
            log_warn(s->log, "txn", "transaction is aborted, because its coordinator may have lost its end",
                     "transactional_id=" SLICE_FMT " producer=%lld", SLICE_ARG(txn_id(t)),
                     (long long)t->producer_id);
        return KE_CONCURRENT_TRANSACTIONS;
    }
    if (t->state == TXN_ONGOING && has_all(t, partitions))
        return KE_NONE;
    if (!can_store(s, p))
        return KE_UNSUPPORTED_VERSION;
    if (!txn_may_grow(s, t, growth(t, partitions)))
        return KE_POLICY_VIOLATION;
    for (int32_t i = 0; i < partitions.count; i++)
        txn_set_add(&t->partitions, partitions.items[i].topic, partitions.items[i].index);
    if (t->state != TXN_ONGOING)
        t->started_at = s->wall;
    t->bumps_epoch = p->bumps_epoch;
    txn_enter(s, t, TXN_ONGOING, t->producer_id);
    return KE_NONE;
}

int16_t txn_add_partitions(struct shard *s, struct shard_call *call, const struct txn_producer *producer,
                           struct txn_partitions partitions)
{
    if (!all_exist(s, partitions))
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    return add(s, call, producer, partitions);
}

// Clients look up the group's coordinator afterwards, so the offsets topic need not exist yet.
int16_t txn_add_group(struct shard *s, struct shard_call *call, const struct txn_producer *producer,
                      struct slice group_id)
{
    struct txn_partition p = {.topic = SLICE_LIT(TOPIC_CONSUMER_OFFSETS)};
    const struct image_topic *t = image_topic_named(s->image, p.topic);
    int32_t count = t ? topic_partition_count(t) : 0;
    if (count == 0)
        count = (int32_t)config_resolve_long(&(struct config_chain){.file = s->config}, CONFIG_KIND_BROKER,
                                             "offsets.topic.num.partitions");
    p.index = hash_coordinator_partition(group_id, count);
    return add(s, call, producer, (struct txn_partitions){&p, 1});
}

int16_t txn_verify_partitions(struct shard *s, struct shard_call *call, const struct txn_producer *producer,
                              struct txn_partitions partitions)
{
    if (!all_exist(s, partitions))
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    const struct txn *t = txn_find(s, call, producer->transactional_id);
    if (!t || !is_current(t, producer))
        return refuse_producer(s, call, t, producer);
    if (txn_is_ending(t))
        return KE_CONCURRENT_TRANSACTIONS;
    for (int32_t i = 0; i < partitions.count; i++)
        if (!txn_set_has(&t->partitions, partitions.items[i].topic, partitions.items[i].index))
            partitions.items[i].error = refuse(s, call, KE_TRANSACTION_ABORTABLE);
    return KE_NONE;
}

// ---- EndTxn

static bool repeats_end(const struct txn *t, const struct txn_producer *p)
{
    if (t->state != TXN_COMPLETE_COMMIT && t->state != TXN_COMPLETE_ABORT)
        return false;
    return p->bumps_epoch ? missed_bump(t, p) : is_current(t, p);
}

static int16_t end_again(struct shard *s, struct shard_call *call, const struct txn *t,
                         struct txn_producer *p, bool commit)
{
    if (commit == (t->state == TXN_COMPLETE_COMMIT))
        return grant(t, p);
    // The coordinator's own abort raises the epoch just as the producer's would have.
    bool is_late_commit = commit && p->bumps_epoch;
    return refuse(s, call, is_late_commit ? KE_PRODUCER_FENCED : KE_INVALID_TXN_STATE);
}

// Release 0.5.0 forgot ids without a note, and its tombstone lets compaction remove one. It always kept the
// newest ids, so a coordinator that has loaded any cannot rule that out.
static bool may_have_forgotten(struct shard *s)
{
    return txn_shard_of(s)->has_forgotten || s->loaded_bytes > 0;
}

int16_t txn_end(struct shard *s, struct shard_call *call, struct txn_producer *producer, bool commit)
{
    struct txn *t = txn_find(s, call, producer->transactional_id);
    if (t && repeats_end(t, producer))
        return end_again(s, call, t, producer, commit);
    if (t && txn_is_ending(t) && (producer->bumps_epoch || is_current(t, producer)))
        return busy(s, call, t);
    // A restored job repeats its last commit, whose outcome may have been forgotten. Flink goes on if it is
    // fenced, but restarts for ever if its id is unknown.
    if (!t || !is_current(t, producer))
        return commit && may_have_forgotten(s) ? refuse(s, call, KE_PRODUCER_FENCED)
                                               : refuse_producer(s, call, t, producer);
    // In version 2 a producer cannot know whether a failed Produce opened a transaction, so it may abort
    // none.
    if (t->state != TXN_ONGOING && (commit || !producer->bumps_epoch))
        return refuse(s, call, KE_INVALID_TXN_STATE);
    if (!can_store(s, producer))
        return KE_UNSUPPORTED_VERSION;
    if (commit && txn_defer_commit(s, call))
        return KE_CONCURRENT_TRANSACTIONS;
    if (!txn_decide(s, call, t, commit, producer->bumps_epoch))
        return KE_COORDINATOR_LOAD_IN_PROGRESS;
    return grant(t, producer);
}
