// SPDX-License-Identifier: Apache-2.0
// PLAN_BREAK: what the quorum may have lost, which broken promises that explains, and who has told of it.
//
// A committed batch is on the disks of a majority of the voters, and whoever wants to lead needs the votes of
// a majority: one of them has the batch, and refuses who lacks it. This holds as long as a majority of the
// disks has the newest committed batch. A disk that forgets under the id of its voter may end that:
//
//     wiped        of a static quorum, where nobody said that it was on purpose. In a dynamic one the
//                  new disk is another voter: nothing is forgotten, but nobody leads when a majority left
//     older        the same, in any quorum
//     wrong bytes  when a start reads them: what is damaged behind the mark is taken for a torn write
//
// So after each of these the disks are looked at. A vote is forgotten as well: it counts until something was
// committed in the newest term, since then no member that has it votes for another candidate of that term.
#include "raft/quorum_impl.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/runner/runner.h"

// ---- disks ----------------------------------------------------------------------------------------------
static void metadata_dir(char out[300])
{
    (void)snprintf(out, 300, "%s/__cluster_metadata-0", format_dir_path(0));
}

// The files that a start needs have no bytes that nobody wrote, and it will stay so.
static bool reads_well(struct run *r, const struct sim_node *n)
{
    const struct vfs_faulty *disk = world_host_disk(n->host);
    char dir[300];
    metadata_dir(dir);
    for (unsigned i = 0; i < n->dirs_count; i++)
        if (disk_dir_is_rotten(disk, format_dir_path(i)))
            return false;
    return !run_node_of(r, n)->rots && !run_node_of(r, n)->replace && !disk_dir_is_rotten(disk, dir);
}

static const struct reference_batch *last_committed(struct run *r)
{
    const struct sim_reference *ref = sim_checks_reference(r->sim.checks);
    size_t count = sim_reference_count(ref);
    return count ? sim_reference_batch(ref, count - 1) : NULL;
}

// Does its disk hold the newest committed batch, and so all before it? False while nothing is committed.
static bool has_all(struct run *r, const struct sim_node *n)
{
    const struct reference_batch *last = last_committed(r);
    struct disk_log_cursor from = {0};
    char dir[300];
    metadata_dir(dir);
    return last && reads_well(r, n) &&
           disk_log_holds(world_host_disk(n->host), dir, last->base, slice_of(last->bytes, last->size),
                          &from);
}

// ---- voters ---------------------------------------------------------------------------------------------
// The newest term that a running controller knows; 0: none runs.
static raft_term newest_term(struct run *r)
{
    raft_term newest = 0;
    for (unsigned i = 0; i < plan_nodes(r->sim.plan); i++) {
        const struct quorum *q = sim_node_quorum(sim_cluster_node(r->sim.cluster, i));
        if (q && q->raft_live && q->raft.current_term > newest)
            newest = q->raft.current_term;
    }
    return newest;
}

static const struct sim_node *node_of(struct run *r, raft_id id)
{
    for (unsigned i = 0; i < plan_nodes(r->sim.plan); i++) {
        const struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        if ((n->roles & SIM_CONTROLLER) && quorum_raft_id(n->id, n->dirs[0], r->sim.plan->dynamic) == id)
            return n;
    }
    return NULL; // its disk is gone
}

static void take_voters(struct run_voters *v, const struct quorum *q, raft_index index)
{
    *v = (struct run_voters){.term = q->raft.current_term, .index = index};
    for (unsigned i = 0; i < q->raft.configuration.n && v->count < RUN_VOTERS_MAX; i++)
        if (q->raft.configuration.servers[i].role == RAFT_VOTER)
            v->id[v->count++] = q->raft.configuration.servers[i].id;
}

// Who the voters are the leader knows, and without one whoever has the newest configuration. A member that
// was removed may not have heard of it. What was known counts on when those who knew it are down.
static void look_at_voters(struct run *r)
{
    for (unsigned i = 0; i < plan_nodes(r->sim.plan); i++) {
        const struct quorum *q = sim_node_quorum(sim_cluster_node(r->sim.cluster, i));
        if (!q || !q->raft_live || q->raft.configuration.n == 0 || q->raft.current_term < r->voters.term)
            continue;
        raft_index pending = q->raft.configuration_uncommitted_index;
        raft_index index = pending ? pending : q->raft.configuration_committed_index;
        if (q->active || index > r->voters.index)
            take_voters(&r->voters, q, index);
    }
}

// Are those for whom `fn` is true a majority of the voters?
static bool majority(struct run *r, bool (*fn)(struct run *r, const struct sim_node *n))
{
    unsigned have = 0;
    look_at_voters(r);
    for (unsigned i = 0; i < r->voters.count; i++) {
        const struct sim_node *n = node_of(r, r->voters.id[i]);
        have += n && fn(r, n);
    }
    return have > r->voters.count / 2;
}

static bool was_not_hit(struct run *r, const struct sim_node *n)
{
    return !run_node_of(r, n)->lost;
}

bool run_promises_kept(struct run *r)
{
    const struct reference_batch *last = last_committed(r);
    return last && (raft_term)last->epoch == newest_term(r) && majority(r, has_all);
}

// ---- what is told ---------------------------------------------------------------------------------------
static bool has_any(const char *text, const char *const *words)
{
    for (; *words; words++)
        if (strstr(text, *words))
            return true;
    return false;
}

// Does it speak of damage to the metadata, of a lost or of an empty log? Only who was hit can know of that,
// an observer that meets controllers which have less than it, and whoever meets a wrong id.
static bool tells_of_loss(struct run *r, const struct sim_note *n)
{
    static const char *const lines[] = {"the metadata log is empty",
                                        "truncated a torn write at the end of the metadata log",
                                        "removed a segment after a torn write",
                                        "a snapshot is damaged",
                                        "metadata on disk is damaged",
                                        NULL};
    static const char *const met[] = {"the quorum lost committed records",
                                      "the controllers belong to another cluster",
                                      "has a different directory id than in the voter set", NULL};
    static const char *const ends[] = {"Replace a controller",     "This is the only voter",
                                       "has forgotten its vote",   "meta.properties",
                                       "If it is damaged instead", NULL};
    if (!n->node || !n->text)
        return false;
    if ((n->kind == NOTE_NODE_DOWN || n->kind == NOTE_LOG) && has_any(n->text, met))
        return true;
    if (!(n->node->roles & SIM_CONTROLLER) || !run_node_of(r, n->node)->lost)
        return false;
    if (n->kind == NOTE_LOG)
        return strncmp(n->text, "raft: ", 6) == 0 && has_any(n->text, lines);
    return (n->kind == NOTE_NODE_UP || n->kind == NOTE_NODE_DOWN) && has_any(n->text, ends);
}

// ---- what happens ---------------------------------------------------------------------------------------
void run_loss_note(struct run *r, const struct sim_note *n)
{
    if (r->sim.plan->mode != PLAN_BREAK || !r->sim.checks)
        return;
    r->reports += tells_of_loss(r, n);
    if (!n->node || !(n->node->roles & SIM_CONTROLLER) || n->node->index >= plan_nodes(r->sim.plan))
        return;
    bool starts = n->kind == NOTE_NODE_UP && n->error == 0;
    if (n->kind == NOTE_DISK_CHANGED)
        run_node_of(r, n->node)->lost = true;
    else if (!starts || reads_well(r, n->node))
        return;
    bool forgets = starts || n->cause == CAUSE_RESTORED || (n->cause == CAUSE_WIPED && !r->sim.plan->dynamic);
    if (forgets && !run_promises_kept(r))
        r->promises_lost = true;
}

void run_loss_tick(struct run *r)
{
    if (r->sim.plan->mode != PLAN_BREAK)
        return;
    bool whole = true;
    look_at_voters(r);
    if (r->promises_lost)
        r->promises_lost = !run_promises_kept(r);
    for (unsigned i = 0; i < plan_nodes(r->sim.plan); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        struct run_node *x = run_node_of(r, n);
        const struct quorum *q = sim_node_quorum(n); // its vote may be lost although its log is whole
        x->lost = x->lost && !(has_all(r, n) && q && !q->state.lost);
        whole = whole && !x->lost;
    }
    if (whole && !r->promises_lost && majority(r, was_not_hit))
        r->reports = 0;
}

// Nobody can read the records any more, so they are looked for on the disks.
void run_loss_check_records(struct run *r)
{
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    const struct image *image = sim_reference_image(sim_checks_reference(r->sim.checks));
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        const struct image_partition *ip = image_partition(image, p->topic_id, p->partition);
        if (!ip)
            continue;
        const struct sim_node *n = sim_cluster_node(r->sim.cluster, (unsigned)partition_replicas(ip)[0] - 1);
        char dir[300];
        bool is_there = disk_log_dir(n, p, dir, sizeof dir);
        for (log_offset at = sim_ledger_first_lacking(l, p, n); is_there && (size_t)at < p->count; at++)
            if ((p->slots[at].flags & SLOT_ACKED) && at >= p->deleted_to && at < p->rots_from &&
                !sim_excused(&r->sim, sim_ledger_excuse(p, at, &p->slots[at])))
                sim_fail(&r->sim, "acked-is-durable",
                         "%s-%d offset %lld was acknowledged, and is not on its disk", p->topic, p->partition,
                         (long long)at);
        sim_ledger_count_records(l, p,
                                 is_there && !ledger_has_rotted(p) ? EXCUSE_NONE : EXCUSE_QUORUM_FORGOT);
    }
}

bool run_loss_explains(struct run *r, const char *checker, const char *reason)
{
    // What cannot hold when a majority has forgotten what it promised.
    static const char *const promises[] = {"image-equality",
                                           "one-leader-per-term",
                                           "voters-are-committed",
                                           "metadata-acked-is-durable",
                                           "broker-epoch-fences",
                                           "metadata-is-told-as-committed",
                                           NULL};
    // And when nobody can lead.
    static const char *const service[] = {"liveness", "no-unexplained-stop", NULL};
    if (r->sim.plan->mode != PLAN_BREAK)
        return false;
    if (has_any(checker, service))
        return r->promises_lost || !majority(r, was_not_hit);
    bool two_histories = strcmp(checker, "committed-prefix") == 0 && strstr(reason, "of the metadata log");
    return r->promises_lost && (two_histories || has_any(checker, promises));
}
