// SPDX-License-Identifier: Apache-2.0
// Finds the transaction that a leader asks about, among the past ones and the present one of its producer.
#include "core/txn/resolve.h"

#include "core/metadata/image.h"
#include "core/txn/state.h"

typedef struct kp_resolve_transactions_request_transaction question;

// Whether the transaction that is open or ending can be the one in question. The decision raises the epoch in
// transaction version 2, and so does any abort that fences the producer.
static bool is_present(const struct txn *t, const question *q)
{
    if (t->producer_id != q->producer_id || !txn_set_has(&t->partitions, q->topic, q->partition_index))
        return false;
    bool has_bumped = txn_is_ending(t) && t->bumps_epoch;
    if (t->epoch == q->producer_epoch + 1)
        return has_bumped || t->state == TXN_PREPARE_ABORT;
    return t->epoch == q->producer_epoch && !has_bumped;
}

// In transaction version 2 an epoch has one transaction, so the last commit needs no run.
static bool is_last_commit(const struct txn *t, const question *q)
{
    return t->state == TXN_COMPLETE_COMMIT && t->bumps_epoch && t->producer_id == q->producer_id &&
           t->epoch == q->producer_epoch + 1;
}

// CompleteCommit in the batch's own epoch proves nothing. The batch may belong to an earlier transaction that
// was aborted, or to a later one that the coordinator's log has lost. So only a run tells a past outcome.
static enum txn_verdict judge(const struct txn *t, const question *q)
{
    struct log_position batch = {q->batch_epoch, q->batch_offset};
    const struct txn_run *run =
        batch.epoch >= 0 ? txn_outcomes_find(&t->outcomes, q->topic_id, q->partition_index, batch) : NULL;
    if (run && !position_is_before(batch, run->span.from))
        return run->commit ? VERDICT_COMMIT : VERDICT_ABORT;
    if (is_last_commit(t, q))
        return VERDICT_COMMIT;
    if (run || !is_present(t, q))
        return VERDICT_UNKNOWN;
    return t->state == TXN_ONGOING ? VERDICT_ONGOING : VERDICT_ENDING;
}

// Fills `owners` with the transactional ids of the producers in question.
static void find_owners(struct shard *s, const struct kp_resolve_transactions_request *in,
                        struct hmap *owners)
{
    struct hmap asked;
    hmap_init_for_peers(&asked, HMAP_U64);
    for (int32_t i = 0; i < in->transactions_count; i++)
        if (in->transactions[i].producer_id >= 0)
            hmap_put_u64(&asked, (uint64_t)in->transactions[i].producer_id, s);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&txn_shard_of(s)->txns, &at));) {
        struct txn *t = slot->value;
        if (hmap_get_u64(&asked, (uint64_t)t->producer_id))
            hmap_put_u64(owners, (uint64_t)t->producer_id, t);
        if (t->previous_id != t->producer_id && hmap_get_u64(&asked, (uint64_t)t->previous_id))
            hmap_put_u64(owners, (uint64_t)t->previous_id, t);
    }
    hmap_fini(&asked);
}

// A coordinator that was deposed without knowing it would call an ended transaction ongoing, and a new one
// unknown. So an answer that the leader acts on waits until a new record is committed.
void txn_resolve(struct shard *s, struct shard_call *call, const struct kp_resolve_transactions_request *in,
                 int8_t *verdicts)
{
    struct hmap owners;
    hmap_init_for_peers(&owners, HMAP_U64);
    find_owners(s, in, &owners);
    bool confirms = in->confirms;
    for (int32_t i = 0; i < in->transactions_count; i++) {
        const question *q = &in->transactions[i];
        const struct txn *t = hmap_get_u64(&owners, (uint64_t)q->producer_id);
        const struct image_partition *p =
            q->partition_index >= 0 ? image_partition(s->image, q->topic_id, q->partition_index) : NULL;
        bool is_deposed = p && p->epoch > q->leader_epoch;
        enum txn_verdict verdict = t ? judge(t, q) : VERDICT_NONE;
        verdicts[i] = (int8_t)(is_deposed ? VERDICT_DEPOSED : verdict);
        confirms |= t && !is_deposed;
    }
    hmap_fini(&owners);
    if (confirms)
        txn_await_new_record(s, call);
}
