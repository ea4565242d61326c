// SPDX-License-Identifier: Apache-2.0
// elections-are-safe: a replica that may lack committed records leads only where no better one is known, or
// where the operator asked for an unclean election. Where the controller has to compare logs, the longest
// must win. The ledger learns from here what an election may lose.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/metadata/fence_reason.h"
#include "core/metadata/replay.h"
#include "core/protocol/metadata_record.h"
#include "core/record/batch.h"
#include "storage/log/log_damage.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/replica.h"

#define NAME "elections-are-safe"
#define PATH_BYTES 160
#define FORWARD_MS 30000          // for which a broker goes on with a request whose client has gone
#define RECOVERY_WAIT_US 30000000 // kraft.election.recovery.wait.ms

struct elections {
    struct sim *sim;
    size_t seen;               // committed batches that were looked at
    const struct image *after; // the batch that is being followed

    broker_epoch diskless[REPLICA_SET_IDS]; // the registration whose disk was replaced; 0: none
};

static void *make(struct sim *s)
{
    struct elections *e = calloc(1, sizeof *e);
    MUST(e != NULL);
    e->sim = s;
    return e;
}

static bool is_asked_for(struct elections *e, const struct ledger_partition *p)
{
    return (p->unclean_asks > 0 || world_now(e->sim->world) / 1000 < p->unclean_until_ms) &&
           sim_excused(e->sim, EXCUSE_UNCLEAN_ASKED);
}

// The broker's replica, if it runs, has read its log, and has not yet acted on the election.
static const struct partition *replica_at_rest(struct elections *e, const struct ledger_partition *p,
                                               const struct image_partition *elected, broker_id id)
{
    const struct partition *r = sim_node_replica(sim_broker(e->sim, id), p->topic_id, p->partition);
    return r && r->state.epoch == elected->epoch - 1 && plog_is_loaded(r->log) ? r : NULL;
}

// Another file's block can make a log longer than it ever was.
static bool has_its_end(struct elections *e, const struct ledger_partition *p, const struct partition *r)
{
    const struct sim_node *n = sim_broker(e->sim, r->state.self);
    struct disk_log_cursor cursor = {0};
    char dir[PATH_BYTES];
    return plog_is_damaged(r->log) || !disk_log_dir(n, p, dir, sizeof dir) ||
           !slice_is_null(
               disk_log_search(world_host_disk(n->host), dir, plog_end_offset(r->log) - 1, &cursor));
}

// Looks at the logs themselves. Until the wait is over, every replica must have been heard.
static void check_comparison(struct elections *e, const struct image *img, const struct ledger_partition *p,
                             const struct image_partition *elected)
{
    const struct partition *leader = replica_at_rest(e, p, elected, elected->leader);
    if (!leader || world_now(e->sim->world) >= p->replicas.leaderless_at + RECOVERY_WAIT_US)
        return;
    for (unsigned i = 0; i < elected->replicas_count; i++) {
        const struct partition *other = replica_at_rest(e, p, elected, partition_replicas(elected)[i]);
        // Nobody waits for a broker that the operator has unregistered.
        if (other && image_broker(img, other->state.self) &&
            plog_last_epoch(other->log) == plog_last_epoch(leader->log) &&
            plog_end_offset(other->log) > plog_end_offset(leader->log) && has_its_end(e, p, other) &&
            !is_asked_for(e, p))
            sim_fail(e->sim, NAME,
                     "%s-%d: broker %d leads in epoch %d with a log that ends at %lld, but that of "
                     "broker %d ends at %lld",
                     p->topic, p->partition, elected->leader, elected->epoch,
                     (long long)plog_end_offset(leader->log), other->state.self,
                     (long long)plog_end_offset(other->log));
    }
}

// Whether the broker's disk shows that this damage has taken no committed batch.
static bool has_survived(struct elections *e, const struct ledger_partition *p, broker_id id,
                         enum replica_damage damage)
{
    struct sim_ledger *ledger = sim_checks_ledger(e->sim->checks);
    const struct sim_node *n = sim_broker(e->sim, id);
    if (damage >= DAMAGE_OLD_DISK)
        return sim_ledger_first_lacking(ledger, p, n) >= p->committed;
    return p->replicas.of[id].kept_to >= p->committed || sim_ledger_has_kept_end(ledger, p, n);
}

// Once the last batches of a log have rotted, its disk no longer shows that a power cut has left them.
static void look_before_rot(struct elections *e, const struct sim_node *n)
{
    struct sim_ledger *ledger = sim_checks_ledger(e->sim->checks);
    for (size_t i = 0; i < sim_ledger_count(ledger); i++) {
        struct ledger_partition *p = sim_ledger_at(ledger, i);
        if (p->replicas.of[n->id].damage != DAMAGE_NONE && sim_ledger_has_kept_end(ledger, p, n))
            p->replicas.of[n->id].kept_to = p->committed;
    }
}

// Whether the last leader has lost its place by a fault, and not by a stop, an election or a move. A broker
// is fenced after it has left its partitions, so the end of the batch tells that.
static bool has_failed(const struct elections *e, broker_id leader, const struct image_partition *now)
{
    const struct image_broker *b = image_broker(e->after, leader);
    if (!b || b->fenced)
        return !b || b->fence_reason != FENCE_SHUTDOWN;
    bool is_ousted =
        now->leader < 0 || (partition_has_replica(now, leader) && !partition_in_isr(now, leader));
    return is_ousted && !b->in_controlled_shutdown;
}

static void follow(struct elections *e, const struct image *img, struct uuid topic, partition_id index)
{
    struct sim_ledger *ledger = sim_checks_ledger(e->sim->checks);
    struct ledger_partition *p = sim_ledger_add(ledger, image_topic(img, topic), index);
    const struct image_partition *now = image_partition(img, topic, index);
    if (sim_topic_is_restored(p->topic)) // any of its logs may be exchanged; see copies.h
        return;
    // Until such a broker registers again, it may be given more replicas on the disk that is gone.
    for (unsigned i = 0; i < now->replicas_count; i++) {
        const struct image_broker *b = image_broker(img, partition_replicas(now)[i]);
        if (b && b->epoch == e->diskless[b->id])
            replica_set_damage(&p->replicas, img, b->id, DAMAGE_OLD_DISK);
    }
    bool lost_a_disk = replica_set_lost_a_disk(&p->replicas),
         untraceable = replica_set_has_old_disk(&p->replicas);
    bool was_led = p->replicas.leader >= 0;
    if (was_led)
        p->replicas.leaderless_at = world_now(e->sim->world);
    if (now->leader != p->replicas.leader)
        p->replicas.led_since = world_now(e->sim->world);
    if (p->replicas.leader > 0 && has_failed(e, p->replicas.leader, now))
        p->unplanned_epoch = now->epoch;
    uint32_t old_isr = p->replicas.isr;
    struct election_verdict v = replica_set_update(&p->replicas, img, now);
    if (replica_set_awaits_kept_logs(img, topic))
        v = (struct election_verdict){DAMAGE_NONE, NULL, false};
    // A replica that syncs may prove that it is whole, and a log that continues such a one may lead in its
    // place.
    bool is_whole = v.loss != DAMAGE_NONE && sim_topic_may_sync(e->sim, p->topic) &&
                    has_survived(e, p, now->leader, v.loss);
    if (v.unsafe && is_whole && (v.loss == DAMAGE_UNFLUSHED || (!was_led && !is_asked_for(e, p)))) {
        if (v.loss != DAMAGE_UNFLUSHED)
            p->compared_ms = world_now(e->sim->world) / 1000;
        v = (struct election_verdict){DAMAGE_NONE, NULL, false};
    }
    p->starting_over &= ~(p->replicas.isr & ~old_isr);
    p->isr_shrank_offline =
        now->leader < 0 && (p->isr_shrank_offline || (!was_led && (old_isr & ~p->replicas.isr)));
    sim_trace(e->sim, "partition", "%s-%d leader %d epoch %d/%d isr %#x elr %#x of %u%s", p->topic, index,
              now->leader, now->epoch, now->partition_epoch, p->replicas.isr, p->replicas.elr,
              now->replicas_count, v.loss ? ", may lose records" : "");
    if (v.unsafe && !((e->sim->plan->mistakes || lost_a_disk) && is_asked_for(e, p)))
        sim_fail(e->sim, NAME, "%s-%d: broker %d leads in epoch %d but %s", p->topic, index, now->leader,
                 now->epoch, v.unsafe);
    if (!was_led && now->leader >= 0 && (v.by_logs || (v.loss == DAMAGE_UNFLUSHED && !is_whole)))
        check_comparison(e, img, p, now);
    if (v.by_logs || v.loss != DAMAGE_NONE)
        p->unplanned_epoch = now->epoch;
    if (v.by_logs)
        p->compared_ms = world_now(e->sim->world) / 1000;
    p->was_leaderless |= now->leader < 0 || v.by_logs || v.loss != DAMAGE_NONE || now->replicas_count == 1;
    if (v.loss != DAMAGE_NONE)
        p->possible_loss_at = image_offset(img) - 1;
    sim_ledger_elected(ledger, p, now->epoch, v.loss, untraceable);
    // One that has kept its promise never left the ISR, so no return to it ends its damage.
    for (unsigned i = 0; i < now->isr_count && sim_topic_may_sync(e->sim, p->topic); i++) {
        broker_id id = partition_isr(now)[i];
        if (p->replicas.of[id].damage != DAMAGE_NONE &&
            sim_ledger_has_kept_end(ledger, p, sim_broker(e->sim, id)))
            replica_set_found_whole(&p->replicas, img, id);
    }
}

static void follow_all(struct elections *e, const struct image *img)
{
    for (const struct image_topic *t = image_topic_next(img, NULL); t; t = image_topic_next(img, t))
        for (partition_id i = 0; i < topic_partition_count(t); i++)
            follow(e, img, topic_id(t), i);
}

// One batch may change a partition several times, so its records are replayed one by one.
static void follow_batch(struct elections *e, const struct image *before, const struct reference_batch *b)
{
    struct image_builder *at = image_builder_create(before);
    struct arena arena;
    struct record_iter it;
    struct record rec;
    e->after = b->after;
    arena_init(&arena);
    record_iter_init(&it, b->bytes, NULL, NULL);
    while (record_iter_next(&it, &rec, NULL) == 0) {
        struct metadata_record m;
        int err = metadata_record_decode(&m, rec.value, &arena, NULL);
        if (err == 0)
            err = image_replay(at, &m, rec.offset, b->epoch, NULL);
        MUST(err == 0);
        if (m.type == METADATA_CLEAR_ELR)
            follow_all(e, image_builder_peek(at));
        if (m.type == METADATA_PARTITION)
            follow(e, image_builder_peek(at), m.body.partition.topic_id, m.body.partition.partition_id);
        if (m.type == METADATA_PARTITION_CHANGE)
            follow(e, image_builder_peek(at), m.body.partition_change.topic_id,
                   m.body.partition_change.partition_id);
    }
    record_iter_fini(&it);
    arena_fini(&arena);
    image_builder_drop(at);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct elections *e = state;
    struct sim_reference *r = sim_checks_reference(e->sim->checks);
    for (; plan_is_replicated(e->sim->plan) && e->seen < sim_reference_count(r); e->seen++) {
        const struct reference_batch *b = sim_reference_batch(r, e->seen);
        if (e->seen > 0 && !batch_is_control(b->bytes))
            follow_batch(e, sim_reference_batch(r, e->seen - 1)->after, b);
    }
}

static void note_unclean(struct elections *e, const struct sim_note *n)
{
    struct sim_ledger *ledger = sim_checks_ledger(e->sim->checks);
    for (size_t i = 0; i < sim_ledger_count(ledger); i++) {
        struct ledger_partition *p = sim_ledger_at(ledger, i);
        if (n->topic && (strcmp(n->topic, p->topic) != 0 || n->partition != p->partition))
            continue;
        if (n->kind == NOTE_ADMIN_SENT)
            p->unclean_asks++;
        else if (p->unclean_asks > 0)
            p->unclean_asks--;
        if (n->error == -1)
            p->unclean_until_ms = world_now(e->sim->world) / 1000 + FORWARD_MS;
    }
}

static void note(void *state, const struct sim_note *n)
{
    struct elections *e = state;
    if ((n->kind == NOTE_ADMIN_SENT || n->kind == NOTE_ADMIN_ANSWER) && n->admin->kind == ADMIN_ELECT_UNCLEAN)
        note_unclean(e, n);
    if (n->kind == NOTE_FAULT && n->node && n->event && n->event->kind == PLAN_DAMAGE)
        look_before_rot(e, n->node);
    if (n->kind != NOTE_DISK_CHANGED)
        return;
    const struct image_broker *b =
        image_broker(sim_reference_image(sim_checks_reference(e->sim->checks)), n->node->id);
    if (b)
        e->diskless[b->id] = b->epoch;
}

const struct sim_checker check_elections = {
    .name = NAME,
    .what = "a replica that may lack committed records leads only where no better one is known",
    .make = make,
    .note = note,
    .changed = changed,
    .drop = free,
};
