// SPDX-License-Identifier: Apache-2.0
// broker-epoch-fences: an old incarnation is never obeyed.
//
// Requests of ghosts are refused. In the committed log: the epochs of a broker rise and are offsets of its
// registrations, a broker is unfenced only for an incarnation that lived and unregistered only when fenced, a
// fenced or unregistered broker is never made a leader, epochs of partitions rise with every change. A
// machine whose id went to another registers again only if the operator has reclaimed the id.
#include <stdlib.h>
#include "core/base/arena.h"
#include "core/base/assert.h"
#include "core/controller/departures.h"
#include "core/metadata/delta.h"
#include "core/metadata/replay.h"
#include "core/protocol/metadata_record.h"
#include "core/record/batch.h"
#include "raft/quorum_impl.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/format.h"

#define NAME "broker-epoch-fences"
#define MACHINES_MAX 64 // of one id; later ones are not checked
#define SLACK_MS 30000  // commits that are slow

struct incarnation {
    struct uuid id; // of a life
    unsigned node;  // whose
    uint64_t life;  // which
};
// The machines that a broker id has had, each by its first log directory.
struct machines {
    struct uuid former[MACHINES_MAX];
    unsigned former_count;
    struct uuid present[MACHINES_MAX]; // all directories that the last machine has registered
    int32_t present_count;
    unsigned reclaims; // of the node, that have been used
};
struct fences {
    struct machines machines[SIM_NODES_MAX];
    struct sim *sim;
    size_t seen;                        // committed batches that were looked at
    broker_epoch newest[SIM_NODES_MAX]; // of each broker, by its node's index
    struct incarnation *lives;          // in order of appearance
    size_t lives_count, lives_cap;
    uint64_t noted[SIM_NODES_MAX];     // life of the node that is in `lives`
    struct arena arena;                // of deltas
    unsigned active_node;              // the active controller that was seen last
    uint64_t active_life, active_term; // its life and term
    uint64_t active_since_ms;          // since when
    uint64_t next_look_ms;             // for silent brokers
};

static void *make(struct sim *s)
{
    struct fences *f = calloc(1, sizeof *f);
    MUST(f != NULL);
    f->sim = s;
    arena_init(&f->arena);
    return f;
}

static void drop(void *state)
{
    struct fences *f = state;
    free(f->lives);
    arena_fini(&f->arena);
    free(f);
}

static void look_for_silent(struct fences *f, struct sim_node *n);

static void after_event(void *state, struct sim_node *n)
{
    struct fences *f = state;
    look_for_silent(f, n);
    if (f->noted[n->index] == n->life || !n->server->lifecycle)
        return;
    f->noted[n->index] = n->life;
    if (f->lives_count == f->lives_cap) {
        f->lives_cap = f->lives_cap ? f->lives_cap * 2 : 64;
        f->lives = realloc(f->lives, f->lives_cap * sizeof *f->lives);
        MUST(f->lives != NULL);
    }
    f->lives[f->lives_count++] = (struct incarnation){
        .id = broker_lifecycle_incarnation(n->server->lifecycle), .node = n->index, .life = n->life};
}

static const struct incarnation *life_of(const struct fences *f, struct uuid id)
{
    for (size_t i = f->lives_count; i-- > 0;)
        if (uuid_equal(f->lives[i].id, id))
            return &f->lives[i];
    return NULL;
}

// ---- what was committed ---------------------------------------------------------------------------------
// A directory is one broker's: a copy of a disk under another id is refused.
static void check_directories(struct fences *f, const struct reference_batch *b,
                              const struct image_broker *is)
{
    for (const struct image_broker *o = image_broker_next(b->after, NULL); o;
         o = image_broker_next(b->after, o))
        for (int32_t i = 0; o != is && i < is->log_dirs_count; i++)
            for (int32_t k = 0; k < o->log_dirs_count; k++)
                if (uuid_equal(is->log_dirs[i], o->log_dirs[k]))
                    sim_fail(f->sim, NAME, "at offset %lld brokers %d and %d have one log directory",
                             (long long)b->last, is->id, o->id);
}

static bool has_directory(const struct image_broker *b, struct uuid dir)
{
    for (int32_t i = 0; i < b->log_dirs_count; i++)
        if (uuid_equal(b->log_dirs[i], dir))
            return true;
    return false;
}

static void add_present(struct machines *m, struct uuid dir)
{
    for (int32_t i = 0; i < m->present_count; i++)
        if (uuid_equal(m->present[i], dir))
            return;
    if (m->present_count < MACHINES_MAX)
        m->present[m->present_count++] = dir;
}

static void check_machine(struct fences *f, const struct image_broker *is)
{
    struct machines *m = &f->machines[is->id - 1];
    bool changed = m->present_count > 0;
    for (int32_t i = 0; i < m->present_count; i++)
        changed = changed && !has_directory(is, m->present[i]);
    bool returns = false;
    for (unsigned i = 0; changed && i < m->former_count; i++)
        returns = returns || has_directory(is, m->former[i]);
    if (returns && m->reclaims++ >= sim_cluster_node(f->sim->cluster, (unsigned)(is->id - 1))->reclaims)
        sim_fail(f->sim, NAME, "offset %lld gives the id of broker %d back to a machine that was replaced",
                 (long long)is->epoch, is->id);
    if (changed && m->former_count < MACHINES_MAX)
        m->former[m->former_count++] = m->present[0];
    if (changed)
        m->present_count = 0;
    for (int32_t i = 0; i < is->log_dirs_count; i++)
        add_present(m, is->log_dirs[i]);
}

// Who is unfenced has replayed its own registration.
static void check_caught_up(struct fences *f, const struct image_broker *is)
{
    struct sim_node *n = sim_cluster_node(f->sim->cluster, (unsigned)(is->id - 1));
    if (!n || !n->server || n->stopped || !n->server->lifecycle ||
        !uuid_equal(broker_lifecycle_incarnation(n->server->lifecycle), is->incarnation))
        return;
    log_offset has = n->server->published ? image_offset(n->server->published) : -1;
    if (has < is->epoch)
        sim_fail(f->sim, NAME,
                 "broker %d is unfenced, but has replayed up to %lld and was registered at %lld", is->id,
                 (long long)has, (long long)is->epoch);
}

// Who is unregistered is fenced by then. One batch may hold both, the fence first: its records are replayed
// one by one.
static void check_taken_out(struct fences *f, const struct image *before, const struct reference_batch *b,
                            broker_id id)
{
    struct image_builder *at = image_builder_create(before);
    struct record_iter it;
    struct record rec;
    log_offset wrong = -1;
    record_iter_init(&it, b->bytes, NULL, NULL);
    while (record_iter_next(&it, &rec, NULL) == 0) {
        struct metadata_record m;
        MUST(metadata_record_decode(&m, rec.value, &f->arena, NULL) == 0);
        const struct image_broker *is = image_broker(image_builder_peek(at), id);
        if (m.type == METADATA_UNREGISTER_BROKER && m.body.unregister_broker.broker_id == id && !is->fenced)
            wrong = rec.offset;
        MUST(image_replay(at, &m, rec.offset, b->epoch, NULL) == 0);
    }
    record_iter_fini(&it);
    image_builder_drop(at);
    if (wrong >= 0)
        sim_fail(f->sim, NAME, "offset %lld takes broker %d out, which is alive", (long long)wrong, id);
}

static void check_broker(struct fences *f, const struct image *before, const struct reference_batch *b,
                         const struct delta_broker *d)
{
    const struct image_broker *was = d->before, *is = d->after;
    if (was && !was->fenced && (!is || was->epoch != is->epoch))
        check_taken_out(f, before, b, was->id);
    if (!is)
        return;
    unsigned at = (unsigned)(is->id - 1);
    bool registered = !was || was->epoch != is->epoch;
    if (is->id < 1 || at >= SIM_NODES_MAX)
        sim_fail(f->sim, NAME, "a broker %d was registered that nobody started", is->id);
    if (registered && is->epoch <= f->newest[at])
        sim_fail(f->sim, NAME, "broker %d was given epoch %lld after epoch %lld", is->id,
                 (long long)is->epoch, (long long)f->newest[at]);
    if (registered && (is->epoch < b->base || is->epoch > b->last))
        sim_fail(f->sim, NAME, "broker %d was given epoch %lld by a record between %lld and %lld", is->id,
                 (long long)is->epoch, (long long)b->base, (long long)b->last);
    if (!registered && !uuid_equal(was->incarnation, is->incarnation))
        sim_fail(f->sim, NAME, "the incarnation of broker %d changed within epoch %lld", is->id,
                 (long long)is->epoch);
    f->newest[at] = is->epoch;
    const struct incarnation *life = life_of(f, is->incarnation);
    if (!is->fenced && (!was || was->fenced || registered) && (!life || life->node != at))
        sim_fail(f->sim, NAME, "broker %d was unfenced for an incarnation that never lived on it", is->id);
    // A process that registers again, since a deposed controller did not know it, goes on serving.
    bool goes_on = was && !was->fenced && uuid_equal(was->incarnation, is->incarnation);
    if (!is->fenced && !goes_on)
        check_caught_up(f, is);
    if (registered) {
        check_directories(f, b, is);
        check_machine(f, is);
    }
}

// In a large zone, a broker is fenced first and keeps what it led until a later batch.
static bool may_depart(const struct fences *f, const struct image *image, const struct image_broker *b)
{
    return f->sim->plan->large_zones && broker_is_departing(image, b) &&
           departure_may_follow_fence(image, (enum fence_reason)b->fence_reason);
}

static void check_partition(struct fences *f, const struct image *before, const struct reference_batch *b,
                            const struct delta_partition *d)
{
    const struct image_partition *was = d->before, *is = d->after;
    char topic[64];
    (void)snprintf(topic, sizeof topic, SLICE_FMT, SLICE_ARG(topic_name(d->topic)));
    if (!is)
        return;
    const struct image_broker *leader = is->leader >= 0 ? image_broker(b->after, is->leader) : NULL;
    bool departs = may_depart(f, b->after, leader) && ((was && was->leader == is->leader) ||
                                                       image_broker_active(image_broker(before, is->leader)));
    if (is->leader >= 0 &&
        (!leader || (leader->fenced && !departs) || !partition_has_replica(is, is->leader)))
        sim_fail(f->sim, NAME, "offset %lld makes broker %d the leader of %s-%d, which is %s",
                 (long long)b->last, is->leader, topic, d->index,
                 !leader          ? "not registered"
                 : leader->fenced ? "fenced"
                                  : "no replica");
    if (was && (is->epoch < was->epoch || is->partition_epoch <= was->partition_epoch ||
                (is->leader != was->leader && is->epoch == was->epoch)))
        sim_fail(
            f->sim, NAME,
            "offset %lld takes %s-%d from leader %d, epoch %d, version %d to leader %d, epoch %d, version %d",
            (long long)b->last, topic, d->index, was->leader, was->epoch, was->partition_epoch, is->leader,
            is->epoch, is->partition_epoch);
}

// A broker that is fenced or gone leads nothing.
static void check_leads_nothing(struct fences *f, const struct reference_batch *b, broker_id id)
{
    const struct image_broker *is = image_broker(b->after, id);
    if ((!is || is->fenced) && !may_depart(f, b->after, is) &&
        image_set_count(b->after, IMAGE_SET_LEADER, id) > 0)
        sim_fail(f->sim, NAME, "at offset %lld broker %d is %s and leads %lld partitions", (long long)b->last,
                 id, is ? "fenced" : "not registered",
                 (long long)image_set_count(b->after, IMAGE_SET_LEADER, id));
}

static void check_batch(struct fences *f, const struct image *before, const struct reference_batch *b)
{
    struct image_delta d;
    image_diff(before, b->after, &f->arena, &d);
    for (int64_t i = 0; i < d.brokers_count; i++) {
        check_broker(f, before, b, &d.brokers[i]);
        check_leads_nothing(f, b, d.brokers[i].id);
    }
    for (int64_t i = 0; i < d.partitions_count; i++)
        check_partition(f, before, b, &d.partitions[i]);
    arena_reset(&f->arena);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct fences *f = state;
    struct sim_reference *r = sim_checks_reference(f->sim->checks);
    for (; f->seen < sim_reference_count(r); f->seen++) {
        const struct reference_batch *b = sim_reference_batch(r, f->seen);
        if (f->seen > 0 && !image_in_transaction(b->after))
            check_batch(f, sim_reference_batch(r, f->seen - 1)->after, b);
    }
}

// A broker that has been down for long is fenced, where a controller has been active all that time.
static void check_silent(struct fences *f, struct sim_node *active)
{
    uint64_t now = world_now(f->sim->world) / 1000;
    uint64_t session = f->sim->plan->session_ms ? f->sim->plan->session_ms : 9000;
    const struct image *img = sim_node_image(active);
    if (now - f->active_since_ms < 2 * session + SLACK_MS || !img)
        return;
    for (unsigned i = 0; i < sim_cluster_count(f->sim->cluster); i++) {
        struct sim_node *n = sim_cluster_node(f->sim->cluster, i);
        const struct image_broker *b = image_broker(img, n->id);
        if (n->server || n->booted || n->life == 0 || !b || now - n->down_since_ms <= 2 * session + SLACK_MS)
            continue;
        if (!b->fenced || image_set_count(img, IMAGE_SET_LEADER, n->id) > 0)
            sim_fail(f->sim, NAME, "broker %d has been down for %llu ms and %s", n->id,
                     (unsigned long long)(now - n->down_since_ms),
                     b->fenced ? "still leads" : "is not fenced");
    }
}

static void look_for_silent(struct fences *f, struct sim_node *n)
{
    const struct quorum *q = sim_node_quorum(n);
    if (!q || !q->active)
        return;
    if (f->active_node != n->index || f->active_life != n->life || f->active_term != q->raft.current_term) {
        f->active_node = n->index;
        f->active_life = n->life;
        f->active_term = q->raft.current_term;
        f->active_since_ms = world_now(f->sim->world) / 1000;
    }
    if (f->sim->calm && world_now(f->sim->world) / 1000 >= f->next_look_ms) {
        f->next_look_ms = world_now(f->sim->world) / 1000 + 1000;
        check_silent(f, n);
    }
}

static void note(void *state, const struct sim_note *n)
{
    struct fences *f = state;
    if (n->kind == NOTE_GHOST && n->obeyed)
        sim_fail(f->sim, NAME, "node %d obeyed a ghost: %s (%lld)", n->node ? n->node->id : -1,
                 n->text ? n->text : "", (long long)n->offset);
}

const struct sim_checker check_broker_epochs = {
    .name = NAME,
    .what = "an old incarnation is never obeyed, and no fenced broker leads",
    .make = make,
    .note = note,
    .changed = changed,
    .after_event = after_event,
    .drop = drop,
};
