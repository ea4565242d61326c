// SPDX-License-Identifier: Apache-2.0
// Keeps the producers of unresolved transactions waiting, and tracks the questions about those.
#include "core/server/partition/partition_unresolved.h"

#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_attempts.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/request/error_map.h"

// In STAGE_MARKING the resolver's marker is admitted, but may still wait for a file or fail. A coordinator's
// marker may be that of the next transaction, so it must not pass meanwhile.
enum stage { STAGE_DUE, STAGE_ASKED, STAGE_ENDING, STAGE_MARKING, STAGE_CLEARED };

// Of a producer's open transaction. An inherited one without an entry is due. The entries stay until the role
// changes.
struct standing {
    log_offset first_offset;
    enum stage stage;
    bool is_superseded;
    bool is_reported; // as an unknown outcome
};

// ---- standings

static struct standing *find_standing(const struct partition *p, int64_t producer_id, log_offset first_offset)
{
    const struct hmap *all = p->unresolved.standings;
    struct standing *s = all ? hmap_get_u64(all, (uint64_t)producer_id) : NULL;
    return s && s->first_offset == first_offset ? s : NULL;
}

static enum stage stage_of(const struct partition *p, const struct producer_entry *e)
{
    if (e->txn_first_offset < 0)
        return STAGE_CLEARED;
    const struct standing *s = find_standing(p, e->producer_id, e->txn_first_offset);
    if (s)
        return s->stage;
    return e->txn_first_offset < p->unresolved.inherited_below ? STAGE_DUE : STAGE_CLEARED;
}

static struct standing *obtain_standing(struct partition *p, const struct producer_entry *e)
{
    struct standing *s = find_standing(p, e->producer_id, e->txn_first_offset);
    if (s)
        return s;
    if (!p->unresolved.standings) {
        p->unresolved.standings = mem_alloc(sizeof(struct hmap));
        hmap_init_for_peers(p->unresolved.standings, HMAP_U64);
    }
    s = mem_alloc(sizeof *s);
    *s = (struct standing){.first_offset = e->txn_first_offset};
    mem_free(hmap_put_u64(p->unresolved.standings, (uint64_t)e->producer_id, s));
    return s;
}

void partition_forget_unresolved(struct partition *p)
{
    struct hmap *all = p->unresolved.standings;
    if (!all)
        return;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(all, &at));)
        mem_free(slot->value);
    hmap_fini(all);
    mem_free(all);
    p->unresolved.standings = NULL;
}

static bool has_resolver(const struct partition *p)
{
    return p->env != NULL && p->env->ops != NULL && p->env->ops->resolve_txns != NULL;
}

static void call_resolver(struct partition *p)
{
    if (!p->unresolved.is_queued)
        p->env->ops->resolve_txns(p->env->broker, p);
    p->unresolved.is_queued = true;
}

// The producers of a leader whose log is loaded; else NULL.
static const struct producer_states *producers_of(struct partition *p)
{
    bool leads = !p->deleted && p->log != NULL && p->state.role == REPLICA_LEADER;
    return leads && plog_is_loaded(p->log) ? plog_producers(p->log) : NULL;
}

void partition_inherit_txns_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    partition_forget_unresolved(p);
    p->unresolved.generation++;
    p->unresolved.inherited_below = p->state.log_end;
    partition_publish_end_locked(p);
    const struct producer_states *producers =
        has_resolver(p) && p->state.log_end > 0 ? producers_of(p) : NULL;
    if (producers && producer_states_first_open(producers) >= 0)
        call_resolver(p);
}

void partition_inherit_txns(struct partition *p)
{
    mutex_lock(&p->lock);
    partition_inherit_txns_locked(p);
    mutex_unlock(&p->lock);
}

// ---- appends

static const struct producer_entry *find_open(struct partition *p, int64_t producer_id)
{
    const struct producer_states *producers = producers_of(p);
    const struct producer_entry *e = producers ? producer_states_find(producers, producer_id) : NULL;
    return e && e->txn_first_offset >= 0 ? e : NULL;
}

static log_offset last_offset_of(const struct producer_entry *e)
{
    log_offset last = e->batches_count > 0 ? e->batches[e->batches_count - 1].last_offset : -1;
    return last > e->txn_first_offset ? last : e->txn_first_offset;
}

static struct log_position position_of(struct partition *p, log_offset offset)
{
    return (struct log_position){offset >= p->state.log_start ? plog_epoch_of(p->log, offset) : -1, offset};
}

// Whether the log still has just what was asked about.
static bool is_unchanged(struct partition *p, const struct unresolved_txn *txn)
{
    const struct producer_entry *e = find_open(p, txn->producer_id);
    return e && uuid_equal(p->topic_id, txn->topic_id) && p->unresolved.generation == txn->generation &&
           e->txn_first_offset == txn->first_offset && last_offset_of(e) == txn->last_batch.offset;
}

// A damaged range may hide the marker, so nothing is asked until it is repaired or given up.
static bool can_resolve(const struct partition *p)
{
    return has_resolver(p) && !plog_damage_hides_producers(p->log);
}

static bool must_wait(struct partition *p, const struct producer_entry *e)
{
    enum stage stage = stage_of(p, e);
    if (stage == STAGE_CLEARED || !can_resolve(p))
        return false;
    if (stage == STAGE_DUE)
        call_resolver(p);
    return true;
}

bool partition_admits_txn_batch_locked(struct partition *p, int64_t producer_id, int16_t producer_epoch)
{
    MUST_HOLD(&p->lock);
    const struct producer_entry *e = find_open(p, producer_id);
    if (e && producer_epoch > e->producer_epoch && can_resolve(p)) {
        struct standing *s = obtain_standing(p, e);
        if (!s->is_superseded)
            *s = (struct standing){e->txn_first_offset, STAGE_DUE, .is_superseded = true};
    }
    return !e || !must_wait(p, e);
}

void partition_publish_end_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    atomic_store_explicit(&p->unresolved.led_end, p->state.log_end, memory_order_release);
}

log_offset partition_marker_arrival(const struct partition *p)
{
    return atomic_load_explicit(&p->unresolved.led_end, memory_order_acquire);
}

bool partition_marker_is_overtaken_locked(struct partition *p, int64_t producer_id, log_offset arrival)
{
    MUST_HOLD(&p->lock);
    const struct producer_entry *e = find_open(p, producer_id);
    if (!e || e->txn_first_offset < arrival)
        return false;
    partition_publish_end_locked(p); // a repeated marker must pass, however the log has come by its end
    return true;
}

// A marker that needs a new file is checked several times.
static void report_lost_outcome(struct partition *p, const struct producer_entry *e)
{
    struct standing *s = find_standing(p, e->producer_id, e->txn_first_offset);
    if (s && s->is_reported)
        return;
    if (s)
        s->is_reported = true;
    log_warn(p->env->log, "txn", "aborting a transaction whose outcome no coordinator knows",
             "log=%s-%d producer_id=%lld first_offset=%lld", plog_topic(p->log), p->index,
             (long long)e->producer_id, (long long)e->txn_first_offset);
    partition_report_removal_locked(p, REPORT_UNKNOWN_OUTCOME, e->txn_first_offset, last_offset_of(e) + 1);
}

bool partition_admits_marker_locked(struct partition *p, const struct txn_marker *marker,
                                    const struct unresolved_txn *resolves, log_offset offset,
                                    struct txn_span *span)
{
    MUST_HOLD(&p->lock);
    const struct producer_entry *e = find_open(p, marker->producer_id);
    if (resolves ? !is_unchanged(p, resolves) : e && stage_of(p, e) != STAGE_ENDING && must_wait(p, e))
        return false;
    if (marker->is_presumed && e)
        report_lost_outcome(p, e);
    if (resolves)
        obtain_standing(p, e)->stage = STAGE_MARKING;
    if (span)
        *span = (struct txn_span){
            p->topic_id, position_of(p, e ? e->txn_first_offset : -1), {p->state.epoch, offset}};
    return true;
}

// Takes the lock. NULL: *error tells why the partition cannot be written.
static const struct producer_states *lock_for_write(struct partition *p, int16_t *error)
{
    mutex_lock(&p->lock);
    bool serves = partition_may_locked(p, WORK_LEAD) && partition_load_locked(p) == KE_NONE;
    *error = KE_NOT_COORDINATOR;
    return serves ? plog_producers(p->log) : NULL;
}

int16_t partition_admit_txn_batch(struct partition *p, int64_t producer_id, int16_t producer_epoch,
                                  producer_guard guard)
{
    int16_t error;
    const struct producer_states *producers = lock_for_write(p, &error);
    if (producers)
        error = (int16_t)error_map_producer(
            producer_states_check_guard(producers, producer_id, producer_epoch, guard));
    if (error == KE_NONE && !partition_admits_txn_batch_locked(p, producer_id, producer_epoch))
        error = KE_NOT_ENOUGH_REPLICAS;
    mutex_unlock(&p->lock);
    return error;
}

int16_t partition_admit_marker(struct partition *p, const struct txn_marker *marker,
                               const struct marker_attempt *attempt, const struct unresolved_txn *resolves,
                               struct txn_span *span)
{
    int16_t error;
    const struct producer_states *producers = lock_for_write(p, &error);
    if (producers)
        error = (int16_t)error_map_producer(producer_states_check_marker(producers, marker));
    if (error == KE_NONE)
        error = partition_admit_attempt_locked(p, marker, attempt);
    if (error == KE_NONE && !partition_admits_marker_locked(p, marker, resolves, p->state.log_end, span))
        error = KE_NOT_ENOUGH_REPLICAS;
    mutex_unlock(&p->lock);
    return error;
}

// ---- the resolver

// The resolver goes by its image, which may be older than the election.
static bool is_current_in(const struct partition *p, const struct image *image)
{
    const struct image_partition *listed = image_partition(image, p->topic_id, p->index);
    return listed && listed->epoch == p->state.epoch;
}

// A promotion and a restore end the transactions that they find, and come first.
static bool is_ready_to_ask(struct partition *p, const struct image *image)
{
    return is_current_in(p, image) && partition_may_locked(p, WORK_MARK) && can_resolve(p) &&
           !partition_state_under_min_isr(&p->state) && partition_restored_txn_locked(p) == NULL;
}

static struct unresolved_txn begin_question(struct partition *p, const struct producer_entry *e)
{
    struct standing *s = obtain_standing(p, e);
    s->stage = STAGE_ASKED;
    return (struct unresolved_txn){.topic_id = p->topic_id,
                                   .leader_epoch = p->state.epoch,
                                   .generation = p->unresolved.generation,
                                   .producer_id = e->producer_id,
                                   .producer_epoch = e->producer_epoch,
                                   .coordinator_epoch = e->coordinator_epoch > 0 ? e->coordinator_epoch : 0,
                                   .first_offset = e->txn_first_offset,
                                   .last_batch = position_of(p, last_offset_of(e)),
                                   .is_superseded = s->is_superseded};
}

// The transactions of a mirror's copy are those of another cluster's coordinators. The remote tier knows the
// outcome of one that it has.
static bool list_locked(struct partition *p, const struct image *image, struct unresolved_txn *out,
                        int32_t room, int32_t *count)
{
    MUST_HOLD(&p->lock);
    const struct producer_states *producers = partition_needs_load(p) ? NULL : producers_of(p);
    if (!producers || producer_states_first_open(producers) < 0 ||
        restriction_holds(partition_restrictions_locked(p), RESTRICTION_MIRROR_COPY))
        return true;
    if (!is_ready_to_ask(p, image))
        return false;
    bool has_all = true;
    for (unsigned i = 0; i < producer_states_count(producers); i++) {
        const struct producer_entry *e = producer_states_at(producers, i);
        if (stage_of(p, e) != STAGE_DUE)
            continue;
        if (*count == room || (p->tier && partition_has_lost_marker_locked(p, e)))
            has_all = false;
        else
            out[(*count)++] = begin_question(p, e);
    }
    return has_all;
}

bool partition_list_unresolved(struct partition *p, const struct image *image, struct unresolved_txn *out,
                               int32_t room, int32_t *count)
{
    const struct log_dir *dir = partition_log_dir(p);
    if (!mutex_try_lock(&p->lock))
        return !dir || log_dir_is_offline(dir); // a thread that is stuck there holds the lock for good
    p->unresolved.is_queued = !list_locked(p, image, out, room, count);
    bool has_all = !p->unresolved.is_queued;
    mutex_unlock(&p->lock);
    return has_all;
}

static bool update_locked(struct partition *p, const struct unresolved_txn *txn, enum unresolved_news news)
{
    MUST_HOLD(&p->lock);
    if (p->unresolved.generation != txn->generation)
        return true;
    struct standing *s = find_standing(p, txn->producer_id, txn->first_offset);
    if (news == NEWS_FAILED || !is_unchanged(p, txn)) {
        if (s && s->stage != STAGE_CLEARED)
            s->stage = STAGE_DUE;
        call_resolver(p);
        return true;
    }
    if (!s || s->is_superseded != txn->is_superseded)
        return true; // a later question has taken its place
    if (news == NEWS_ENDING)
        s->stage = STAGE_ENDING;
    else if (news != NEWS_NONE)
        *s = (struct standing){txn->first_offset, STAGE_CLEARED, .is_superseded = false};
    return news == NEWS_ONGOING;
}

bool partition_update_unresolved(struct partition *p, const struct unresolved_txn *txn,
                                 enum unresolved_news news)
{
    const struct log_dir *dir = partition_log_dir(p);
    if (!mutex_try_lock(&p->lock))
        return !dir || log_dir_is_offline(dir);
    bool is_closed = update_locked(p, txn, news);
    mutex_unlock(&p->lock);
    return is_closed;
}
