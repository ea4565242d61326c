// SPDX-License-Identifier: Apache-2.0
// The checkers of tiered plans: local-data-goes-after-commit, no-consumer-skips and remote-tier-is-whole.
//
// No fault and no election excuses anything here: the metadata loses nothing, and lost objects come back.
#include <stdlib.h>

#include "core/base/assert.h"
#include "core/metadata/tier_heads.h"
#include "core/record/batch.h"
#include "core/server/partition/tier/partition_tier.h"
#include "storage/log/tier/log_prefix.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/records.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/check/remote_log.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/copies.h"

#define AFTER_COMMIT "local-data-goes-after-commit"
#define NO_SKIPS "no-consumer-skips"

static void *make_plain(struct sim *s)
{
    return s;
}

static const struct image *committed_image(struct sim *s)
{
    return sim_reference_image(sim_checks_reference(s->checks));
}

// ---- local-data-goes-after-commit -----------------------------------------------------------------------
// Whether the store had the records below `start` until a failback took them off the tier.
static bool was_cut_off(struct sim *s, const struct partition *p, log_offset start)
{
    const struct ledger_partition *l = sim_ledger_find(sim_checks_ledger(s->checks), p->topic_id, p->index);
    return l && start <= l->cut_remote_end &&
           (!plog_is_loaded(p->log) || plog_epoch_of(p->log, start - 1) < l->tier_cut_epoch);
}

// Only an adoption removes the prefix that the files have brought along.
static bool has_prefix_of_copy(struct sim *s, const struct partition *p)
{
    return sim_topic_is_restored(plog_topic(p->log)) && s->copies->may_pass_for_own &&
           sim_excused(s, EXCUSE_UNDECLARED_COPY);
}

static void check_local_start(struct sim *s, const struct sim_node *n, const struct partition *p)
{
    if (!p || !p->tier || !p->log || p->deleted || !plog_has_prefix(p->log))
        return;
    log_offset start = plog_start_offset(p->log);
    struct remote_head head;
    if (start <= p->state.log_start || start <= p->tier->head.end ||
        !image_topic(committed_image(s), p->topic_id))
        return;
    (void)tier_head_of(committed_image(s), p->topic_id, p->index, &head);
    if (start > head.end && !was_cut_off(s, p, start) && !has_prefix_of_copy(s, p))
        sim_fail(s, AFTER_COMMIT,
                 "broker %d has left %s-%d to the store up to %lld, but its remote end is %lld", n->id,
                 plog_topic(p->log), p->index, (long long)start, (long long)head.end);
}

static void look_at_starts(void *state, struct sim_node *n)
{
    struct sim *s = state;
    if (!s->store || n->stopped || !n->server->broker_ready || !n->server->broker.replicas)
        return;
    size_t at = 0;
    for (const struct hmap_slot *slot;
         (slot = hmap_next(&n->server->broker.replicas->topics, &at)) != NULL;) {
        const struct topic_replicas *t = slot->value;
        for (int32_t i = 0; i < t->slots_count; i++)
            check_local_start(s, n, t->slots[i]);
    }
}

const struct sim_checker check_local_data_goes_after_commit = {
    .name = AFTER_COMMIT,
    .what = "no replica gives up local records above the committed remote end",
    .make = make_plain,
    .after_event = look_at_starts,
};

// ---- no-consumer-skips ----------------------------------------------------------------------------------
// The committed remote end of a partition from some time on.
struct remote_end {
    struct uuid topic;
    partition_id partition;
    log_offset end;
    mono_us since;
};

struct skips {
    struct sim *sim;
    struct remote_end *ends; // in the order of time
    size_t count;
    size_t batches_seen;                 // of the reference log
    log_offset trimmed[PLAN_TOPICS_MAX]; // by topic number: the highest offset that any DeleteRecords named
};

static void *make_skips(struct sim *s)
{
    struct skips *k = calloc(1, sizeof *k);
    MUST(k != NULL);
    k->sim = s;
    return k;
}

static log_offset remote_end_at(const struct skips *k, struct uuid topic, partition_id partition,
                                mono_us when)
{
    for (size_t i = k->count; i-- > 0;) {
        const struct remote_end *e = &k->ends[i];
        if (e->since <= when && e->partition == partition && uuid_equal(e->topic, topic))
            return e->end;
    }
    return 0;
}

// Only a failback may lower it. tail-is-kept looks for the records that this takes, and copies-are-equal for
// those below the fork.
static void note_fallen_end(struct sim *s, struct ledger_partition *p, log_offset from, log_offset to)
{
    struct mirror_pair pair;
    if (!s->mirror || !mirror_pair_named(s, p->topic, p->partition, &pair) || pair.state.cut_epoch < 0 ||
        pair.state.cut_kind != CUT_OF_TAIL || pair.state.cut_done || to > pair.state.cut_offset)
        sim_fail(s, REMOTE_LOG_CHECKER, "the remote end of %s-%d fell from %lld to %lld", p->topic,
                 p->partition, (long long)from, (long long)to);
    p->cut_remote_end = from > p->cut_remote_end ? from : p->cut_remote_end;
    p->tier_cut_epoch = pair.state.cut_epoch;
}

static void note_remote_ends(void *state, struct sim_node *n, unsigned what)
{
    struct skips *k = state;
    size_t batches = sim_reference_count(sim_checks_reference(k->sim->checks));
    if (!k->sim->store || batches == k->batches_seen)
        return;
    k->batches_seen = batches;
    struct sim_ledger *ledger = sim_checks_ledger(k->sim->checks);
    mono_us now = world_now(k->sim->world);
    for (size_t i = 0; i < sim_ledger_count(ledger); i++) {
        struct ledger_partition *p = sim_ledger_at(ledger, i);
        struct remote_head head;
        if (tier_head_of(committed_image(k->sim), p->topic_id, p->partition, &head) != 0)
            continue;
        log_offset before = remote_end_at(k, p->topic_id, p->partition, now);
        if (head.end < before)
            note_fallen_end(k->sim, p, before, head.end);
        if (head.end == before)
            continue;
        k->ends = realloc(k->ends, (k->count + 1) * sizeof *k->ends);
        MUST(k->ends != NULL);
        k->ends[k->count++] = (struct remote_end){p->topic_id, p->partition, head.end, now};
    }
}

static unsigned number_of(const char *topic)
{
    return (unsigned)strtoul(topic + 1, NULL, 10);
}

static void check_refusal(const struct skips *k, const struct sim_note *n)
{
    unsigned number = number_of(n->topic);
    if (n->offset < remote_end_at(k, n->topic_id, n->partition, n->asked_us) &&
        (number >= PLAN_TOPICS_MAX || n->offset >= k->trimmed[number]))
        sim_fail(k->sim, NO_SKIPS,
                 "%s-%d: client %d was told that offset %lld is out of range, but it is tiered", n->topic,
                 n->partition, n->client, (long long)n->offset);
}

// Also those of the other site, whose log start a mirror follows.
static void note_trims(void *state, const struct sim_note *n)
{
    struct skips *k = state;
    if (n->kind != NOTE_LOG || !strstr(n->text, "audit: records deleted"))
        return;
    unsigned number = number_of(strstr(n->text, " topic=") + strlen(" topic="));
    log_offset before = strtoll(strstr(n->text, " before=") + strlen(" before="), NULL, 10);
    if (number < PLAN_TOPICS_MAX && before > k->trimmed[number])
        k->trimmed[number] = before;
}

static void note_reads(void *state, const struct sim_note *n)
{
    struct skips *k = state;
    if (!k->sim->store)
        return;
    note_trims(k, n);
    if (n->kind == NOTE_READ_ERROR && n->error == KE_OFFSET_OUT_OF_RANGE && n->asked_us > 0) {
        check_refusal(k, n);
    } else if (n->kind == NOTE_READ && n->asked_us > 0 && n->offset > n->expected_offset) {
        sim_fail(k->sim, NO_SKIPS, "%s-%d: client %d got offset %lld in place of %lld", n->topic,
                 n->partition, n->client, (long long)n->offset, (long long)n->expected_offset);
    }
}

static void drop_skips(void *state)
{
    struct skips *k = state;
    free(k->ends);
    free(k);
}

const struct sim_checker check_no_consumer_skips = {
    .name = NO_SKIPS,
    .what = "a consumer of a tiered topic gets no gap, and no OFFSET_OUT_OF_RANGE for a tiered record",
    .make = make_skips,
    .note = note_reads,
    .peer_note = note_trims,
    .changed = note_remote_ends,
    .drop = drop_skips,
};

// ---- remote-tier-is-whole -------------------------------------------------------------------------------
static void check_epoch(struct sim *s, const struct ledger_partition *p, const uint8_t *batch)
{
    const struct image_partition *ip = image_partition(committed_image(s), p->topic_id, p->partition);
    const struct partition *leader = sim_node_replica(sim_broker(s, ip->leader), p->topic_id, p->partition);
    log_offset offset = batch_last_offset(batch);
    if (!leader || !plog_is_loaded(leader->log) || offset < leader->state.log_start ||
        plog_epoch_of(leader->log, offset) == batch_leader_epoch(batch))
        return;
    sim_fail(s, REMOTE_LOG_CHECKER, "%s-%d: offset %lld has epoch %d in the store and %d at leader %d",
             p->topic, p->partition, (long long)offset, batch_leader_epoch(batch),
             plog_epoch_of(leader->log, offset), ip->leader);
}

static void check_tier(struct sim *s, const struct ledger_partition *p)
{
    struct remote_log log;
    remote_log_open(&log, s, p->topic_id, p->partition);
    // Its files may begin anywhere and have gaps. files-are-served looks for each of their batches.
    bool is_restored = sim_topic_is_restored(p->topic);
    if (log.head.start > p->deleted_to && !is_restored)
        sim_fail(s, REMOTE_LOG_CHECKER, "%s-%d: the tier starts at %lld, but nothing above %lld was deleted",
                 p->topic, p->partition, (long long)log.head.start, (long long)p->deleted_to);
    for (log_offset at = log.head.start; at < log.head.end;) {
        struct slice batch = remote_log_find(&log, at);
        if (slice_is_null(batch) && is_restored) {
            at++;
            continue;
        }
        if (slice_is_null(batch))
            sim_fail(s, REMOTE_LOG_CHECKER, "%s-%d: the store lacks offset %lld of %lld to %lld", p->topic,
                     p->partition, (long long)at, (long long)log.head.start, (long long)log.head.end);
        check_epoch(s, p, batch.data);
        at = batch_next_offset(batch.data);
    }
    remote_log_close(&log);
}

static void check_tiers(void *state)
{
    struct sim *s = state;
    struct sim_ledger *ledger = sim_checks_ledger(s->checks);
    for (size_t i = 0; s->store && i < sim_ledger_count(ledger); i++) {
        const struct ledger_partition *p = sim_ledger_at(ledger, i);
        const struct image_partition *ip = image_partition(committed_image(s), p->topic_id, p->partition);
        if (ip && ip->leader >= 0)
            check_tier(s, p);
    }
}

const struct sim_checker check_remote_tier_is_whole = {
    .name = REMOTE_LOG_CHECKER,
    .what = "the store has every offset that a committed head names, and the leader knows its epoch",
    .make = make_plain,
    .at_end = check_tiers,
};
