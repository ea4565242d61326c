// SPDX-License-Identifier: Apache-2.0
// The table of transactional ids: their records, loading, expiry and the supply of producer ids.
#include "core/txn/state.h"

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/metadata/delta.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/image.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/transaction_log_key.h"
#include "core/protocol/kraft_tags.h"
#include "core/txn/doubt.h"

#define EXPIRY_GRACE_MS 3600000 // as long as Kafka waits between two looks for expired ids
#define ABANDONED_MS 3600000    // without a use, after which the producer of a reused id has probably ended
#define REUSED_EPOCH 2          // one producer with one transaction stays below it

struct txn *txn_find(struct shard *s, struct shard_call *call, struct slice id)
{
    struct txn *t = hmap_get(&txn_shard_of(s)->txns, id);
    uint64_t position = t ? t->position : s->journal.position;
    if (position > call->position)
        call->position = position;
    return t;
}

struct txn *txn_create(struct shard *s, struct slice id)
{
    struct txn *t = mem_alloc(sizeof *t + id.len);
    *t = (struct txn){.leftover.first_used_at = s->wall,
                      .next_id = TXN_NONE,
                      .position = SHARD_POSITION_LOADED,
                      .epoch = TXN_NONE,
                      .last_epoch = TXN_NONE,
                      .id_len = (uint32_t)id.len};
    memcpy(t->id, id.data, id.len);
    hmap_put(&txn_shard_of(s)->txns, txn_id(t), t);
    return t;
}

static void account(struct shard *s, struct txn *t)
{
    t->outcome_bytes = (uint32_t)txn_outcomes_bytes(&t->outcomes);
    size_t bytes = TXN_BYTES + t->id_len + t->outcome_bytes;
    for (int32_t i = 0; i < t->partitions.count; i++) {
        const txn_topic *topic = &t->partitions.topics[i];
        bytes +=
            TXN_TOPIC_BYTES + topic->topic.len + (size_t)topic->partition_ids_count * TXN_PARTITION_BYTES;
    }
    s->bytes += (int64_t)bytes - t->bytes;
    t->bytes = (uint32_t)bytes;
}

bool txn_may_grow(struct shard *s, const struct txn *t, size_t bytes)
{
    return t ? shard_may_grow(s, (int64_t)txn_present_bytes(t), (int64_t)bytes)
             : shard_may_grow(s, 0, TXN_BYTES + (int64_t)bytes);
}

static void txn_free(struct shard *s, struct txn *t)
{
    s->bytes -= t->bytes;
    shard_timer_stop(s, &t->timer);
    leftover_remove(s, &t->leftover);
    hmap_remove(&txn_shard_of(s)->txns, txn_id(t));
    txn_set_clear(&t->partitions);
    txn_outcomes_clear(&t->outcomes);
    mem_free(t);
}

int16_t txn_level(const struct shard *s)
{
    return image_feature_level(s->image, SLICE_LIT("transaction.version"));
}

bool txn_partition_exists(const struct shard *s, const struct txn_partition *p)
{
    const struct image_topic *t = image_topic_named(s->image, p->topic);
    return t && p->index >= 0 && p->index < topic_partition_count(t);
}

// ---- changes

// Returns the record's position.
static uint64_t write_record(struct shard *s, struct slice id, const struct kp_transaction_log_value *value)
{
    struct kp_transaction_log_key key = {.transactional_id = id};
    int16_t version = txn_level(s) >= TXN_LEVEL_TAGS ? 1 : 0;
    journal_add(&s->journal, s->wall,
                &(struct journal_record){&kp_transaction_log_key_type, &kp_transaction_log_value_type, &key,
                                         value, version});
    return s->journal.position;
}

// No producer can have the empty id, so its record speaks of the shard. It is Dead once the shard has
// forgotten an id early, and else a tombstone. Earlier releases take both for a deletion.
static uint64_t write_shard_record(struct shard *s)
{
    struct kp_transaction_log_value dead = {.producer_id = TXN_NONE,
                                            .producer_epoch = TXN_NONE,
                                            .transaction_status = TXN_DEAD,
                                            .transaction_last_update_timestamp_ms = s->wall,
                                            .transaction_start_timestamp_ms = TXN_NONE,
                                            .previous_producer_id = TXN_NONE,
                                            .next_producer_id = TXN_NONE,
                                            .next_producer_epoch = TXN_NONE};
    return write_record(s, SLICE_LIT(""), txn_shard_of(s)->has_forgotten ? &dead : NULL);
}

void txn_confirm(struct shard *s, struct shard_call *call)
{
    call->position = write_shard_record(s);
}

void txn_await_new_record(struct shard *s, struct shard_call *call)
{
    if (journal_is_empty(&s->journal))
        txn_confirm(s, call);
    call->position = s->journal.position;
}

static void expire(struct shard *s, struct shard_timer *timer)
{
    struct txn *t = LIST_ENTRY(timer, struct txn, timer);
    (void)write_record(s, txn_id(t), NULL);
    txn_free(s, t);
}

// `since` may come from another broker's clock, so the result is kept within the period.
static int64_t remaining_ms(const struct shard *s, time_ms since, int64_t period_ms)
{
    if (since >= s->wall)
        return period_ms;
    return since <= s->wall - period_ms ? 0 : period_ms - (s->wall - since);
}

// An expiry ends the producer. So a new coordinator, whose clock may be ahead, first lets it show itself.
static int64_t ms_until_expiry(struct shard *s, const struct txn *t)
{
    int64_t period_ms = txn_shard_of(s)->expiration_ms;
    int64_t least_ms = period_ms < EXPIRY_GRACE_MS ? period_ms : EXPIRY_GRACE_MS;
    int64_t ms = remaining_ms(s, t->updated_at, period_ms);
    return ms > least_ms ? ms : least_ms;
}

// Nothing shows whether a producer still runs, so a reused id has to be idle for a while.
static int64_t ms_until_abandoned(const struct shard *s, const struct txn *t)
{
    bool is_brief = leftover_kind_of(&t->leftover, t->updated_at) == LEFTOVER_BRIEF;
    return is_brief ? remaining_ms(s, t->updated_at, ABANDONED_MS) : 0;
}

static void schedule(struct shard *s, struct txn *t);

static void abandon(struct shard *s, struct shard_timer *timer)
{
    struct txn *t = LIST_ENTRY(timer, struct txn, timer);
    leftover_changed(s, &t->leftover);
    schedule(s, t);
}

static struct leftover_verdict judge_leftover(struct shard *s, struct leftover *l)
{
    const struct txn *t = LIST_ENTRY(l, struct txn, leftover);
    bool is_idle = t->state != TXN_ONGOING && !txn_is_ending(t) && ms_until_abandoned(s, t) == 0;
    return (struct leftover_verdict){is_idle ? leftover_kind_of(l, t->updated_at) : LEFTOVER_NONE, txn_id(t),
                                     t->bytes, t->updated_at};
}

static void forget_leftover(struct shard *s, struct leftover *l)
{
    if (!txn_shard_of(s)->has_forgotten) {
        txn_shard_of(s)->has_forgotten = true;
        (void)write_shard_record(s);
    }
    expire(s, &LIST_ENTRY(l, struct txn, leftover)->timer);
}

static bool is_complete(enum txn_state state)
{
    return state == TXN_COMPLETE_COMMIT || state == TXN_COMPLETE_ABORT;
}

// Call it with the new epoch, before the state changes.
static void note_use(struct shard *s, struct txn *t, enum txn_state next)
{
    t->leftover.reused |= t->epoch >= REUSED_EPOCH || (is_complete(t->state) && next <= TXN_ONGOING);
    leftover_changed(s, &t->leftover);
}

static void schedule(struct shard *s, struct txn *t)
{
    if (txn_is_ending(t))
        txn_start_markers(s, t);
    else if (t->state == TXN_ONGOING)
        shard_timer_start(s, &t->timer, remaining_ms(s, t->started_at, t->timeout_ms), txn_time_out);
    else if (ms_until_abandoned(s, t) > 0 && txn_shard_of(s)->expiration_ms > 2 * ABANDONED_MS)
        shard_timer_start(s, &t->timer, ms_until_abandoned(s, t), abandon);
    else
        shard_timer_start(s, &t->timer, ms_until_expiry(s, t), expire);
}

static bool may_enter(const struct txn *t, enum txn_state state)
{
    switch (state) {
    case TXN_EMPTY:
        return t->state != TXN_ONGOING && !txn_is_ending(t);
    case TXN_ONGOING:
        return !txn_is_ending(t);
    case TXN_PREPARE_ABORT: // also after a decision, for the partitions that are past it
        return true;
    case TXN_PREPARE_COMMIT:
        return t->state == TXN_ONGOING;
    case TXN_COMPLETE_COMMIT:
        return t->state == TXN_PREPARE_COMMIT;
    case TXN_COMPLETE_ABORT:
        return t->state == TXN_PREPARE_ABORT;
    default:
        return false;
    }
}

// Ids, epochs and times are loaded as they were stored, so nothing is asserted about them.
static void check_invariants(const struct txn *t)
{
    if (txn_is_ending(t))
        return;
    MUST(!t->defers);
    if (t->state != TXN_ONGOING)
        MUST(t->partitions.count == 0);
}

// Past outcomes are dropped where their memory would keep a producer out.
static void store_outcomes(struct shard *s, struct txn *t, struct kp_transaction_log_value *value)
{
    size_t bytes = txn_outcomes_bytes(&t->outcomes);
    t->outcomes.has_gap |= bytes > t->outcome_bytes && !budget_has_room(s->budget, (int64_t)bytes);
    txn_outcomes_store(&t->outcomes, txn_level(s) >= TXN_LEVEL_TAGS ? &value->unknown_tags : NULL,
                       &s->scratch);
}

// Of a transaction that is not complete. A fence raises the epoch of any producer, so an abort does not show
// whether the transaction was one of version 1.
static bool may_share_epoch_with_earlier_ones(const struct txn *t, enum txn_state state)
{
    return state == TXN_PREPARE_ABORT ||
           ((state == TXN_ONGOING || state == TXN_PREPARE_COMMIT) && !t->bumps_epoch);
}

void txn_enter(struct shard *s, struct txn *t, enum txn_state state, int64_t producer_id)
{
    MUST(may_enter(t, state));
    bool continues = state == TXN_ONGOING && t->state == TXN_ONGOING;
    note_use(s, t, state);
    t->state = (uint8_t)state;
    if (state != TXN_PREPARE_ABORT)
        t->certainty = TXN_CERTAIN;
    if (state == TXN_ONGOING)
        t->last_epoch = TXN_NONE; // the producer has shown that it knows its epoch
    bool may_use_old_id = t->epoch == 0 && t->last_epoch == TXN_EPOCH_LAST;
    if (producer_id != t->producer_id || !may_use_old_id)
        t->previous_id = t->producer_id;
    t->producer_id = producer_id;
    t->updated_at = s->wall;
    struct kp_transaction_log_value value = {
        .producer_id = t->producer_id,
        .producer_epoch = t->epoch,
        .transaction_timeout_ms = t->timeout_ms,
        .transaction_status = (int8_t)state,
        .transaction_partitions = t->partitions.topics,
        .transaction_partitions_count = state == TXN_EMPTY ? -1 : t->partitions.count,
        .transaction_last_update_timestamp_ms = t->updated_at,
        .transaction_start_timestamp_ms = t->started_at,
        .previous_producer_id = t->previous_id,
        .next_producer_id = t->next_id,
        .client_transaction_version = t->bumps_epoch ? TXN_LEVEL_BUMPS : 0,
        .next_producer_epoch = TXN_NONE,
    };
    if (is_complete(state))
        store_outcomes(s, t, &value);
    if (may_share_epoch_with_earlier_ones(t, state) && txn_level(s) >= TXN_LEVEL_TAGS)
        txn_outcomes_repeat(&t->outcomes, &t->partitions, s->image, &value.unknown_tags, &s->scratch);
    if (txn_level(s) >= TXN_LEVEL_TAGS)
        kp_tag_add_user(&value.unknown_tags, t->leftover.user, &s->scratch);
    bool is_spent = leftover_kind_of(&t->leftover, t->updated_at) == LEFTOVER_SPENT;
    if ((!is_spent || is_complete(state)) && txn_level(s) >= TXN_LEVEL_TAGS)
        kp_tag_add_first_use(&value.unknown_tags, t->leftover.first_used_at, t->leftover.reused, &s->scratch);
    if (state == TXN_EMPTY && t->last_epoch != TXN_NONE && txn_level(s) >= TXN_LEVEL_TAGS)
        kp_tag_add_flag(&value.unknown_tags, KP_TAG_SAME_PRODUCER, &s->scratch);
    if (t->certainty == TXN_PRESUMED_ABORT && txn_level(s) >= TXN_LEVEL_TAGS)
        kp_tag_add_flag(&value.unknown_tags, KP_TAG_PRESUMED_ABORT, &s->scratch);
    t->position = write_record(s, txn_id(t), &value);
    account(s, t);
    if (!continues)
        schedule(s, t);
    check_invariants(t);
}

// ---- producer ids

static void id_allocated(struct shard *s, struct shard_action *action)
{
    struct txn_action *a = LIST_ENTRY(action, struct txn_action, base);
    if (s) {
        struct txn_shard *ts = txn_shard_of(s);
        ts->allocating = false;
        ts->spare_id = a->allocated_id;
        shard_resume(s, &ts->spare_id, ts->spare_id == TXN_NONE ? KE_COORDINATOR_LOAD_IN_PROGRESS : KE_NONE);
    }
    arena_fini(&a->arena);
    mem_free(a);
}

int64_t txn_take_id(struct shard *s, struct shard_call *call)
{
    struct txn_shard *ts = txn_shard_of(s);
    int64_t id = ts->spare_id;
    ts->spare_id = TXN_NONE;
    if (id != TXN_NONE)
        return id;
    if (!ts->allocating) {
        struct txn_action *a = mem_alloc(sizeof *a);
        *a = (struct txn_action){.base.finish = id_allocated, .kind = TXN_ALLOCATE_ID};
        arena_init(&a->arena);
        shard_act(s, &a->base);
        ts->allocating = true;
    }
    if (call)
        shard_defer(s, call, &ts->spare_id);
    return TXN_NONE;
}

// ---- loading

// Records without the tag have only their epoch and their order to show that an id is reused. After
// compaction, a complete transaction may be the last of thousands in one epoch.
static void restore_use(struct shard *s, struct txn *t, const struct kp_transaction_log_value *value)
{
    struct leftover *l = &t->leftover;
    enum txn_state state = (enum txn_state)value->transaction_status;
    note_use(s, t, state);
    leftover_set_user(s, l, kp_tag_get_user(&value->unknown_tags));
    if (kp_tag_get_first_use(&value->unknown_tags, &l->first_used_at, &l->reused))
        return;
    l->first_used_at = l->reused ? 0 : t->updated_at;
    l->reused |= is_complete(state);
}

static void restore(struct shard *s, struct txn *t, const struct kp_transaction_log_value *value)
{
    t->producer_id = value->producer_id;
    t->previous_id = value->previous_producer_id;
    t->next_id = value->next_producer_id;
    t->started_at = value->transaction_start_timestamp_ms;
    t->updated_at = value->transaction_last_update_timestamp_ms;
    t->timeout_ms = value->transaction_timeout_ms;
    t->epoch = value->producer_epoch;
    restore_use(s, t, value);
    t->state = (uint8_t)value->transaction_status;
    bool is_presumed =
        t->state == TXN_PREPARE_ABORT && kp_tag_has(&value->unknown_tags, KP_TAG_PRESUMED_ABORT);
    t->certainty = is_presumed ? TXN_PRESUMED_ABORT : TXN_CERTAIN;
    t->bumps_epoch = value->client_transaction_version >= TXN_LEVEL_BUMPS;
    if (is_complete(t->state) || kp_tag_has(&value->unknown_tags, KP_TAG_TXN_RUNS))
        txn_outcomes_load(&t->outcomes, &value->unknown_tags);
    t->last_epoch = TXN_NONE;
    if ((t->bumps_epoch && t->state >= TXN_PREPARE_COMMIT) ||
        kp_tag_has(&value->unknown_tags, KP_TAG_SAME_PRODUCER))
        t->last_epoch = (int16_t)(t->epoch > 0 ? t->epoch - 1 : TXN_EPOCH_LAST);
    txn_set_clear(&t->partitions);
    for (int32_t i = 0;
         (t->state == TXN_ONGOING || txn_is_ending(t)) && i < value->transaction_partitions_count; i++) {
        const txn_topic *topic = &value->transaction_partitions[i];
        for (int32_t j = 0; j < topic->partition_ids_count; j++)
            txn_set_add(&t->partitions, topic->topic, topic->partition_ids[j]);
    }
}

static int replay(struct shard *s, const struct record *record, struct errmsg *msg)
{
    int type = journal_record_type(record, msg);
    if (type != kp_transaction_log_key_type.key)
        return type < 0 ? ERR_CORRUPT : 0;
    struct journal_record r = {.key_type = &kp_transaction_log_key_type,
                               .value_type = &kp_transaction_log_value_type};
    if (!journal_decode(record, &s->scratch, &r, msg))
        return ERR_CORRUPT;
    const struct kp_transaction_log_key *key = r.key;
    const struct kp_transaction_log_value *value = r.value;
    if (value && (value->transaction_status < 0 || value->transaction_status > TXN_DEAD))
        return err_set(msg, ERR_CORRUPT, "unknown transaction state %d", value->transaction_status);
    if (key->transactional_id.len == 0)
        txn_shard_of(s)->has_forgotten |= value != NULL; // earlier releases always write a tombstone
    struct txn *t = hmap_get(&txn_shard_of(s)->txns, key->transactional_id);
    if (value && value->transaction_status != TXN_DEAD)
        restore(s, t ? t : txn_create(s, key->transactional_id), value);
    else if (t)
        txn_free(s, t);
    return 0;
}

static void each_txn(struct shard *s, void (*visit)(struct shard *s, struct txn *t))
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&txn_shard_of(s)->txns, &at));)
        visit(s, slot->value);
}

// A new coordinator has no image `before`, and takes any copy with a cut for one that it has missed.
static bool is_discarded(const struct image *before, const struct image *image, struct uuid topic,
                         partition_id index)
{
    struct mirrored_partition now = mirrored_partition_in(image, topic, index);
    if (!before)
        return now.mode == MIRROR_MODE_COPY && now.cut_epoch >= 0;
    struct mirrored_partition then = mirrored_partition_in(before, topic, index);
    return then.mode == MIRROR_MODE_PROMOTED && now.cut_epoch > then.cut_epoch;
}

static bool has_discarded_partition(const struct shard *s, const struct txn *t, const struct image *before)
{
    for (int32_t i = 0; i < t->partitions.count; i++) {
        const txn_topic *written = &t->partitions.topics[i];
        const struct image_topic *topic = image_topic_named(s->image, written->topic);
        for (int32_t k = 0; topic && k < written->partition_ids_count; k++)
            if (is_discarded(before, s->image, topic_id(topic), written->partition_ids[k]))
                return true;
    }
    return false;
}

// A mirror's discard cuts records off without waiting for their transactions, so those must not commit.
static void abort_discarded(struct shard *s, const struct image *before)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&txn_shard_of(s)->txns, &at));) {
        struct txn *t = slot->value;
        if (t->state == TXN_ONGOING && has_discarded_partition(s, t, before)) {
            txn_abort_discarded(s, &t->timer);
            shard_end_step(s);
        }
    }
}

static void image_changed(struct shard *s, const struct image_delta *delta)
{
    if (txn_delta_stores_loss(delta))
        each_txn(s, txn_review_doubt);
    if (mirror_delta_changes_roles(delta))
        abort_discarded(s, delta->from);
}

static void activate(struct shard *s)
{
    struct txn_shard *ts = txn_shard_of(s);
    struct config_chain chain = {.file = s->config};
    ts->timeout_ms_max = config_resolve_long(&chain, CONFIG_KIND_BROKER, "transaction.max.timeout.ms");
    ts->expiration_ms = config_resolve_long(&chain, CONFIG_KIND_BROKER, "transactional.id.expiration.ms");
    ts->defer_ms =
        config_resolve_long(&chain, CONFIG_KIND_BROKER, "add.partitions.to.txn.retry.backoff.max.ms");
    each_txn(s, account);
    each_txn(s, txn_review_doubt);
    each_txn(s, schedule);
    abort_discarded(s, NULL);
}

static struct shard *create(void)
{
    struct txn_shard *ts = mem_zalloc(sizeof *ts);
    shard_init(&ts->shard);
    hmap_init_for_peers(&ts->txns, HMAP_SLICE);
    ts->spare_id = TXN_NONE;
    return &ts->shard;
}

static void destroy(struct shard *s)
{
    struct txn_shard *ts = txn_shard_of(s);
    each_txn(s, txn_free);
    hmap_fini(&ts->txns);
    shard_fini(s);
    mem_free(ts);
}

const struct shard_type txn_shard_type = {
    .name = "txn",
    .topic = TOPIC_TRANSACTION_STATE,
    .use = BUDGET_TRANSACTIONS,
    .create = create,
    .destroy = destroy,
    .replay = replay,
    .activate = activate,
    .image_changed = image_changed,
    .judge_leftover = judge_leftover,
    .forget_leftover = forget_leftover,
};
