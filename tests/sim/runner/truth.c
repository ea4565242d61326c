// SPDX-License-Identifier: Apache-2.0
// Holds `health` to the truth.
//
//     health-names-a-cause   no client is stuck for STUCK_US while nothing that stops it is listed.
//                            A listed cause excuses nothing: see service.c
//     loss-is-listed         a record that is gone is listed afterwards, and none is listed without a fault.
//                            Crashes that lost nothing list only possible losses, which need no person
//     health-clears          once all is well, the next steps remove every problem that can be removed
//     crash-is-no-loss       the death of a process alone leaves no possible loss in its logs
#include <stdlib.h>
#include "core/controller/loss/losses.h"
#include "core/controller/restart_risk.h"
#include "core/server/broker/broker.h"
#include "core/server/health/node_problems.h"
#include "storage/aside/cutoff.h"
#include "storage/log/log_damage.h"
#include "storage/dir/log_synced.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/check/transactions.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/copies.h"
#include "tests/sim/runner/runner.h"
#include "tests/sim/share.h"
#include "tests/sim/world/world_priv.h"

#define STUCK_US 20000000 // a client's timeout, the grace time of an outage, and one period of a watch
#define ASK_US 250000     // between two looks at health while a client waits
#define LIST_BYTES 1024
#define FIRST_PROMISE_MS (2 * LOG_SYNCED_EVERY_MS) // for a broker to hear of a new log, and to sync its note

// A broker that is down or a replica that lags stops nobody by itself.
static bool stops_clients(const struct finding *f)
{
    switch (f->type - problem_types) {
    case PROBLEM_RECORDS_LOST: // these are about the past, or about the next restart
    case PROBLEM_RESTORE_SET_ASIDE:
    case PROBLEM_RESTORE_UNCONFIRMED:
    case PROBLEM_KEY_STORE_REFUSED:
    case PROBLEM_NODE_LOGIN_LOST:
    case PROBLEM_VOTER_NOT_SUPER_USER:
    case PROBLEM_QUORUM_SHRUNK:
    case PROBLEM_CLONED_CONTROLLER:
    case PROBLEM_DEMOTED_BROKER_BEHIND:
        return false;
    case PROBLEM_BROKER_UNREACHABLE:
    case PROBLEM_BROKEN_LINK:
    case PROBLEM_TOO_FEW_BROKERS:
        return true;
    default:
        return f->type->severity == SEVERITY_CRITICAL;
    }
}

static void note_stateless_shares(struct run *r, const struct finding *f)
{
    for (int32_t i = 0; i < PLAN_TXN_PARTITIONS; i++) {
        const struct ledger_partition *p = sim_transactions_partition(&r->sim, i);
        if (!p || !sim_ledger_is_named(p, f->detail))
            continue;
        r->sim.stateless_shares |= 1U << i;
        if (!sim_share_state_is_lost(&r->sim, i))
            sim_fail(&r->sim, "share-group-delivers", "%s has no state, and no fault has cost a record of it",
                     f->detail);
    }
}

static bool has_active_broker(struct run *r)
{
    const struct image *image = sim_committed(&r->sim);
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        if (image_broker_active(b))
            return true;
    return false;
}

// A problem that names all its partitions stops only their clients, and one of a broker only those of its
// partitions. Groups and transactions depend on any broker and on the internal topics.
static void look_for_causes(struct run *r)
{
    struct node *was = world_enter_none(r->sim.world);
    struct arena arena;
    arena_init(&arena);
    struct problems list = {.arena = &arena};
    run_health(r, &list);
    const char *stopped = "";
    r->stops_all = r->stops_coordinators = false;
    r->stopped_nodes = 0;
    for (const struct finding *f = list.first; f; f = f->next) {
        const struct sim_node *node = f->subject.node > 0 ? sim_broker(&r->sim, f->subject.node) : NULL;
        // A broker whose disk hangs may still take requests, and answer none.
        bool hangs = f->type == &problem_types[PROBLEM_SLOW_BROKER] && node && node->host->stuck;
        r->stops_all |= f->type == &problem_types[PROBLEM_BROKER_DOWN] && !has_active_broker(r);
        if (!stops_clients(f) && !hangs)
            continue;
        bool names_all = f->subject.topic.len > 0 && f->count <= PROBLEM_DETAILS_MAX;
        if (!names_all && node && node->roles == SIM_BROKER)
            r->stopped_nodes |= 1ULL << f->subject.node;
        else
            r->stops_all |= !names_all;
        if (f->type == &problem_types[PROBLEM_SHARE_STATE_MISSING])
            note_stateless_shares(r, f);
        r->stops_coordinators |= f->type == &problem_types[PROBLEM_MIRROR_WRITABLE_NOWHERE] &&
                                 strstr(f->detail, PLAN_TXN_TOPIC_NAME);
        stopped = arena_printf(&arena, "%s, %s", stopped, f->detail);
    }
    r->stops_coordinators |=
        r->stopped_nodes || strstr(stopped, ", __") || strstr(stopped, ", " PLAN_TXN_TOPIC_NAME "-");
    r->stops_all |= strlen(stopped) >= sizeof r->stopped;
    (void)snprintf(r->stopped, sizeof r->stopped, "%s", stopped);
    arena_fini(&arena);
    world_leave(r->sim.world, was);
}

static bool depends_on_a_problem(struct run *r, const struct sim_note *n)
{
    bool needs_coordinator = !n->topic || strcmp(n->topic, PLAN_TXN_TOPIC_NAME) == 0;
    if (r->stops_all || needs_coordinator)
        return r->stops_all || r->stops_coordinators;
    const struct image_topic *t = image_topic_named(sim_committed(&r->sim), slice_str(n->topic));
    const struct image_partition *p = t ? topic_partition(t, n->partition) : NULL;
    for (int32_t i = 0; p && i < p->replicas_count; i++)
        if (r->stopped_nodes >> partition_replicas(p)[i] & 1)
            return true;
    return !p && r->stopped_nodes;
}

static bool is_stopped(const struct run *r, const char *topic, int32_t partition)
{
    char name[64];
    int len = snprintf(name, sizeof name, ", %s-%d", topic, partition);
    for (const char *at = r->stopped; (at = strstr(at, name)); at++)
        if (strchr(" ,:", at[len])) // or the end
            return true;
    return false;
}

// Writes the findings that `counts` selects, or all. Returns whether there is one.
static bool listed(struct run *r, bool (*counts)(struct run *r, const struct finding *f),
                   char out[LIST_BYTES])
{
    struct node *was = world_enter_none(r->sim.world);
    struct arena arena;
    arena_init(&arena);
    struct problems list = {.arena = &arena};
    run_health(r, &list);
    size_t len = 0;
    out[0] = '\0';
    for (const struct finding *f = list.first; f && len < LIST_BYTES; f = f->next)
        if (!counts || counts(r, f))
            len += (size_t)snprintf(out + len, LIST_BYTES - len, "%s%s (%s)", len ? "; " : "", f->type->code,
                                    finding_message(f, &arena));
    arena_fini(&arena);
    world_leave(r->sim.world, was);
    return len > 0;
}

// A copy refuses its writers, also while the operator still waits for the other partitions of a failback.
static bool needs_a_copy(struct run *r, const struct sim_note *n)
{
    if (!r->sim.mirror || !r->sim.mirror->failing_back || strcmp(n->text, "end a transaction") != 0)
        return false;
    struct mirror_pair p;
    for (partition_id i = 0; mirror_pair_named(&r->sim, PLAN_TXN_TOPIC_NAME, i, &p); i++)
        if (p.state.mode == MIRROR_MODE_COPY)
            return true;
    return false;
}

mono_us run_client_timeout_us(const struct run *r, int client)
{
    const struct plan *p = r->sim.plan;
    bool has_library = client >= 0 && (uint32_t)client < p->clients_count && p->clients[client].library;
    return has_library ? plan_request_timeout_ms(p->clients[client].library) * 1000ULL : 0;
}

static void look_at_leader(struct run *r, const struct sim_note *n)
{
    const struct image_topic *t =
        n->topic ? image_topic_named(sim_committed(&r->sim), slice_str(n->topic)) : NULL;
    const struct ledger_partition *p =
        t ? sim_ledger_find(sim_checks_ledger(r->sim.checks), topic_id(t), n->partition) : NULL;
    const struct partition *leader = p ? sim_leader_of(&r->sim, p) : NULL;
    if (!leader)
        return;
    struct effort *e = n->effort;
    mono_us now = world_now(r->sim.world);
    if (e->leads_since_us == 0 || e->leader != leader->state.self)
        e->leads_since_us = now;
    e->leader = leader->state.self;
    bool has_restarted = node_clock(leader->env->node) - leader->env->broker->started < OUTAGE_GRACE_US;
    if (now - e->leads_since_us >= OUTAGE_GRACE_US && !has_restarted)
        e->long_term_us = now;
    if (leader->outages.remote.last != 0)
        e->failed_read_us = now;
}

// A leader reports failing reads once they have lasted for OUTAGE_GRACE_US, and each leader counts from zero.
static bool terms_were_too_short(struct run *r, const struct effort *e)
{
    return e->failed_read_us > e->named_us && e->long_term_us <= e->named_us &&
           sim_excused(&r->sim, EXCUSE_CHANGING_LEADERS);
}

void run_truth_waiting(struct run *r, const struct sim_note *n)
{
    mono_us now = world_now(r->sim.world);
    char text[LIST_BYTES];
    if (now <= n->effort->named_us + SIM_STALL_US)
        return;
    if (now >= r->health_us + ASK_US) {
        r->health_us = now;
        look_for_causes(r);
    }
    if ((n->topic && is_stopped(r, n->topic, n->partition)) || needs_a_copy(r, n) ||
        depends_on_a_problem(r, n))
        n->effort->named_us = now;
    look_at_leader(r, n);
    mono_us due = n->effort->named_us + run_client_timeout_us(r, n->client) + STUCK_US;
    if (now < due || run_was_blocked(r, n, due))
        return;
    if (terms_were_too_short(r, n->effort)) {
        n->effort->named_us = now;
        return;
    }
    char partition[48] = "";
    if (n->topic)
        (void)snprintf(partition, sizeof partition, " %s-%d", n->topic, n->partition);
    sim_fail(&r->sim, "health-names-a-cause", "client %d has tried for %llu ms to %s%s, and health lists %s",
             n->client, (unsigned long long)(now - n->effort->named_us) / 1000, n->text, partition,
             listed(r, NULL, text) ? text : "nothing");
}

// A broker cannot prove that its logs are whole after a power cut or a failed call on its disk, or to a
// controller that has unregistered it or given its id to a clone.
static bool disturbs(const struct sim_note *n)
{
    if (n->kind != NOTE_FAULT)
        return n->kind == NOTE_DISK_CHANGED || (n->kind == NOTE_NODE_DOWN && n->cause == CAUSE_MACHINE);
    enum plan_kind k = n->event->kind;
    return k == PLAN_WRITE_ERROR || k == PLAN_SYNC_ERROR || k == PLAN_DAMAGE || k == PLAN_DISK_FULL ||
           k == PLAN_FEW_FILES || k == PLAN_UNREGISTER || k == PLAN_CLONE;
}

static bool may_suspect_loss(struct run *r, const struct sim_node *n)
{
    const struct run_node *x = run_node_of(r, n);
    return x->disturbed || x->was_disturbed || x->has_failed;
}

static void note_possible_losses(struct run *r, const struct sim_node *n)
{
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    const struct image *image = sim_committed(&r->sim);
    for (const struct image_topic *t = image_topic_next(image, NULL); t; t = image_topic_next(image, t)) {
        for (partition_id i = 0; i < topic_partition_count(t); i++) {
            if (!partition_has_replica(topic_partition(t, i), n->id))
                continue;
            struct ledger_partition *p = sim_ledger_add(l, t, i);
            p->possible_loss_at = image_offset(image) + 1;
        }
    }
}

static bool died_too_soon(struct run *r, const struct sim_node *n, const struct ledger_partition *p)
{
    uint64_t died_ms = run_node_of(r, n)->died_ms;
    return died_ms > 0 && died_ms < p->made_ms + FIRST_PROMISE_MS;
}

// Partitions may be given to a broker until the controller learns of its death. If it is to lead them, the
// followers get no answer, and so no durability flag either.
static void note_too_new(struct run *r, const struct sim_node *n)
{
    for (struct image_walk w = {0}; image_walk_next(sim_committed(&r->sim), IMAGE_SET_REPLICA, n->id, &w);) {
        struct ledger_partition *p = sim_ledger_add(sim_checks_ledger(r->sim.checks), w.topic, w.index);
        const struct sim_node *leader =
            w.partition->leader >= 0 ? sim_broker(&r->sim, w.partition->leader) : NULL;
        p->was_too_new |=
            died_too_soon(r, n, p) || (leader && !leader->running && died_too_soon(r, leader, p));
    }
}

static void note_node(struct run *r, const struct sim_note *n)
{
    struct run_node *x = run_node_of(r, n->node);
    // As on Linux, a failed write-back may be reported to a later process.
    bool is_late_error = n->kind == NOTE_LOG && strstr(n->text, "input/output error") &&
                         vfs_faulty_failed(world_host_disk(n->node->host)) > 0;
    x->disturbed |= disturbs(n) || is_late_error;
    x->has_failed |= x->disturbed && n->kind == NOTE_LOG && strstr(n->text, "log directory is offline");
    if (n->kind == NOTE_NODE_DOWN && x->died_ms == 0)
        x->died_ms = world_now(r->sim.world) / 1000;
    bool registers = n->kind == NOTE_LOG && strstr(n->text, "lifecycle: registered");
    if (registers || n->kind == NOTE_NODE_DOWN)
        note_too_new(r, n->node);
    if (n->kind == NOTE_LOG && strstr(n->text, "lifecycle: unfenced"))
        x->died_ms = 0;
    if (n->kind == NOTE_NODE_DOWN) {
        x->has_failed &= n->cause != CAUSE_ORDERLY || x->disturbed;
        x->was_disturbed = x->disturbed || (x->was_disturbed && !x->served);
        x->disturbed = x->rots;
        for (size_t i = 0; i < sizeof x->faults / sizeof *x->faults; i++)
            x->disturbed |= x->faults[i] != 0;
    }
    if (may_suspect_loss(r, n->node) && (n->kind != NOTE_LOG || n->error <= LOG_LEVEL_WARN))
        note_possible_losses(r, n->node);
}

// A confirmation covers only what was listed when it was sent, and an election may have come in between.
static bool has_later_loss(struct run *r, const struct ledger_partition *p, log_offset confirmed)
{
    struct arena arena;
    arena_init(&arena);
    int32_t count = 0;
    const struct record_loss *losses = losses_list(sim_committed(&r->sim), &arena, &count);
    bool found = false;
    for (const struct record_loss *loss = losses; loss < losses + count; loss++)
        found |= uuid_equal(loss->topic_id, p->topic_id) && loss->partition == p->partition &&
                 loss->id > confirmed;
    arena_fini(&arena);
    return found;
}

static void note_confirmed(struct run *r, const struct sim_admin *a)
{
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        struct ledger_partition *p = sim_ledger_at(l, i);
        if (strcmp(p->topic, a->topic) == 0 && p->replicas.leader >= 0 && p->possible_loss_at <= a->offset &&
            !has_later_loss(r, p, a->offset)) {
            p->was_leaderless = false;
            p->possible_loss_at = 0;
        }
    }
}

// A follower that has emptied its log takes that for a loss until it has copied it again.
static bool is_starting_over(struct run *r, const struct sim_note *n)
{
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++)
        if ((sim_ledger_at(l, i)->starting_over >> n->node->id & 1) &&
            sim_ledger_is_named(sim_ledger_at(l, i), n->text))
            return true;
    return false;
}

static bool may_have_damaged_journal(struct run *r, const struct sim_node *n)
{
    return run_node_of(r, n)->journal_hit || run_node_of(r, n)->rotted;
}

static void see_recovery_file(void *found, const char *name)
{
    struct cutoff_name cutoff;
    if (cutoff_name_parse(name, &cutoff) && cutoff.reason == ASIDE_RECOVERY)
        *(bool *)found = true;
}

static bool has_recovery_file(const struct sim_node *n, const struct ledger_partition *p)
{
    char dir[300];
    bool found = false;
    if (disk_log_dir(n, p, dir, sizeof dir))
        vfs_faulty_peek_names(world_host_disk(n->host), dir, false, see_recovery_file, &found);
    return found;
}

// Only damage to a log, a wrong read or older files in its place explain why it ends in front of its entries
// in the journal. The replay has just put those into a cutoff file.
static bool explains_incomplete_replay(struct run *r, const struct sim_node *n)
{
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        if (!has_recovery_file(n, p))
            continue;
        if (run_damage_has_hit_batches(r, n, p) || run_damage_has_taken_epochs(r, n, p) ||
            run_copies_have_replaced(r, p) ||
            (ledger_has_rotted(p) && sim_excused(&r->sim, EXCUSE_ONLY_DISK_ROTS)))
            return true;
    }
    return false;
}

static void add_log_name(char *names, size_t size, const char *line)
{
    const char *name = strstr(line, " log=");
    size_t len = strlen(names);
    if (name)
        (void)snprintf(names + len, size - len, "%.*s ", (int)strcspn(name + 1, " \n") + 1, name);
}

static void note_logged(struct run *r, const struct sim_note *n)
{
    bool tells_possible_loss =
        strstr(n->text, "the last stop may have lost records") ||
        (strstr(n->text, "log is shorter than it was") && !is_starting_over(r, n) &&
         !strstr(n->text, "log=" PLAN_UNDO_TOPIC_NAME "-")); // a kept log may be short since long ago
    if (strstr(n->text, "log: truncated"))
        add_log_name(r->cut_logs, sizeof r->cut_logs, n->text);
    if (strstr(n->text, "log: log is missing") ||
        (strstr(n->text, "the only replica has lost records") && strstr(n->text, " former_end=-1")))
        add_log_name(r->gone_logs, sizeof r->gone_logs, n->text);
    if (strstr(n->text, "it lacks the leader's oldest records"))
        add_log_name(r->recopied_logs, sizeof r->recopied_logs, n->text);
    if (strstr(n->text, "set aside records of the journal"))
        run_node_of(r, n->node)->replay_met_fault = explains_incomplete_replay(r, n->node);
    if (strstr(n->text, "the journal cannot be read whole")) {
        if (!may_have_damaged_journal(r, n->node))
            sim_fail(&r->sim, "crash-is-no-loss", "no file was damaged, and n%u says: %s", n->node->index,
                     n->text);
        run_node_of(r, n->node)->journal_unreported = false;
    }
    bool restored = r->sim.counts[PLAN_COPY] > 0 && (strstr(n->text, "topic=" PLAN_COPY_TOPIC_NAME " ") ||
                                                     strstr(n->text, PLAN_COPY_TOPIC_NAME "-0"));
    if (r->sim.mirror && !restored && strstr(n->text, "adopted a log that was copied in")) {
        r->sim.mirror->adopted_ms = world_now(r->sim.world) / 1000;
        if (!run_damage_explains_adoption(r, n))
            sim_fail(&r->sim, "crash-is-no-loss", "nothing was restored, and n%u says: %s", n->node->index,
                     n->text);
    }
    run_node_of(r, n->node)->disturbed |=
        (restored && strstr(n->text, "differs from what the last process wrote")) ||
        (r->sim.counts[PLAN_COPY] > 0 && strstr(n->text, "a log is missing, or differs")) ||
        (strstr(n->text, "has found a damaged log") && r->sim.copies &&
         r->sim.copies->may_pass_for_own); // the gaps of an undeclared copy
    if (tells_possible_loss &&
        run_damage_explains_possible_loss(r, n)) // the damage may be of an earlier life
        run_node_of(r, n->node)->disturbed = true;
    if (tells_possible_loss && !restored &&
        !(may_suspect_loss(r, n->node) && sim_excused(&r->sim, EXCUSE_FALSE_ALARM)))
        sim_fail(&r->sim, "crash-is-no-loss", "only processes have died, and n%u says: %s", n->node->index,
                 n->text);
}

void run_truth_note(struct run *r, const struct sim_note *n)
{
    struct node *was = world_enter_none(r->sim.world);
    if (n->kind == NOTE_LOG)
        note_logged(r, n);
    if (n->node && n->client < 0 && r->sim.checks && (n->node->roles & SIM_BROKER))
        note_node(r, n);
    if (n->kind == NOTE_ADMIN_ANSWER && n->admin->kind == ADMIN_CONFIRM_LOSSES && n->error == 0)
        note_confirmed(r, n->admin);
    world_leave(r->sim.world, was);
}

bool run_truth_can_prove(struct run *r, const struct ledger_partition *p)
{
    return r->sim.plan->proves && !p->was_too_new && sim_topic_syncs(&r->sim, p->topic);
}

// Whether only processes and machines have failed, so that nothing but a lost record is evidence of a loss.
static bool has_only_crashed(struct run *r)
{
    static const enum plan_kind kinds[] = {PLAN_READ_ROT, PLAN_WIPE, PLAN_RESTORE_OLD, PLAN_DAMAGE,
                                           PLAN_CLONE,    PLAN_COPY, PLAN_RECOVER,     PLAN_UNREGISTER};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (r->sim.counts[kinds[i]] > 0)
            return false;
    return true;
}

static bool has_loss(const struct image *image, const struct ledger_partition *p)
{
    struct arena arena;
    arena_init(&arena);
    int32_t count = 0;
    const struct record_loss *losses = losses_list(image, &arena, &count);
    bool found = false;
    for (int32_t i = 0; i < count; i++)
        found |= uuid_equal(losses[i].topic_id, p->topic_id) && losses[i].partition == p->partition;
    arena_fini(&arena);
    return found;
}

// Its kept logs were short then, and a holder that returns later may add to that loss.
static bool was_listed_during_its_undo(struct run *r, const struct ledger_partition *p)
{
    const struct sim_reference *reference = sim_checks_reference(r->sim.checks);
    for (size_t i = 0; sim_topic_is_undone(p->topic) && i < sim_reference_count(reference); i++) {
        const struct image *image = sim_reference_batch(reference, i)->after;
        if (replica_set_awaits_kept_logs(image, p->topic_id) && has_loss(image, p))
            return true;
    }
    return false;
}

// Whether a certain loss is listed for a transaction coordinator's log.
static bool lists_txn_state_as_lost(const struct image *image)
{
    const struct image_topic *t = image_topic_named(image, SLICE_LIT(SIM_TXN_STATE_TOPIC));
    struct arena arena;
    arena_init(&arena);
    int32_t count = 0;
    const struct record_loss *losses = losses_list(image, &arena, &count);
    bool found = false;
    for (int32_t i = 0; t && i < count; i++)
        found |= uuid_equal(losses[i].topic_id, topic_id(t)) &&
                 !loss_is_only_possible(losses[i].cause, losses[i].to);
    arena_fini(&arena);
    return found;
}

// A coordinator goes by such a listing, and cannot know that its log has in fact lost nothing. The listing is
// judged like any other, and may have been confirmed since.
static bool was_txn_state_listed_as_lost(struct run *r)
{
    const struct sim_reference *reference = sim_checks_reference(r->sim.checks);
    for (size_t i = 0; i < sim_reference_count(reference); i++)
        if (lists_txn_state_as_lost(sim_reference_batch(reference, i)->after))
            return true;
    return false;
}

// A broker of a cluster that syncs proves that a power cut took nothing, unless recovery has cut the log.
static bool may_be_listed(struct run *r, const struct ledger_partition *p, const struct record_loss *loss)
{
    char name[64];
    (void)snprintf(name, sizeof name, " log=%s-%d ", p->topic, p->partition);
    if (sim_ledger_lost_from(p, 0) != INT64_MAX || was_listed_during_its_undo(r, p) ||
        (sim_topic_is_restored(p->topic) && r->sim.counts[PLAN_COPY] > 0))
        return true;
    // The ledger has none of that topic's records. Replicas that return later list what they must cut off.
    bool is_of_election =
        slice_equal_str(loss->cause, LOSS_UNCLEAN_ELECTION) || slice_equal_str(loss->cause, LOSS_TRUNCATED);
    if (sim_topic_is_restored(p->topic) && r->sim.plan->mistakes && r->sim.counts[PLAN_ELECT] > 0 &&
        is_of_election && sim_excused(&r->sim, EXCUSE_UNCLEAN_ASKED))
        return true;
    if (slice_equal_str(loss->cause, LOSS_UNKNOWN_OUTCOME)) // the partition itself has lost nothing
        return sim_ledger_topic_loss_during(sim_checks_ledger(r->sim.checks), SIM_TXN_STATE_TOPIC, 0,
                                            UINT64_MAX) ||
               (was_txn_state_listed_as_lost(r) && sim_excused(&r->sim, EXCUSE_FALSE_ALARM));
    bool was_cut = strstr(r->cut_logs, name) != NULL; // its intact batches show where it has ended
    // The last leader's log is empty below its checkpoint, so a replica that was out of sync has taken over.
    bool was_gone = slice_equal_str(loss->cause, LOSS_LOG_LOST) && strstr(r->gone_logs, name);
    bool has_evidence = slice_equal_str(loss->cause, LOSS_UNCLEAN_ELECTION) || !has_only_crashed(r) ||
                        ((was_cut || was_gone) && !run_truth_can_prove(r, p));
    if (!loss_is_only_possible(loss->cause, loss->to) && !has_evidence)
        return false;
    // A promise that takes the place of a clean mark may be that of a snapshot.
    bool lacks_mark =
        !plan_is_replicated(r->sim.plan) && run_node_of(r, sim_broker(&r->sim, loss->broker))->has_stopped;
    bool could_prove = run_truth_can_prove(r, p) && !was_cut && !lacks_mark;
    bool had_other_leader = plan_is_replicated(r->sim.plan) && !p->was_leaderless && p->damaged_ms == 0 &&
                            !sim_topic_is_restored(p->topic);
    bool may_have_lost = p->possible_loss_at > 0 || p->was_too_new || r->recovery;
    return may_have_lost && !could_prove && !had_other_leader && sim_excused(&r->sim, EXCUSE_FALSE_ALARM);
}

static int64_t count_losses_in_health(struct run *r, struct arena *arena)
{
    struct problems list = {.arena = arena};
    problems_of_controller(&list, sim_cluster_active(r->sim.cluster)->server->controller);
    for (const struct finding *f = list.first; f; f = f->next)
        if (f->type == &problem_types[PROBLEM_RECORDS_LOST])
            return f->count;
    return 0;
}

// Health names only the first partitions; its next step lists them all.
void run_truth_see_losses(struct run *r)
{
    const struct image *image = sim_node_image(sim_cluster_active(r->sim.cluster));
    struct arena arena;
    arena_init(&arena);
    int32_t count = 0;
    const struct record_loss *losses = losses_list(image, &arena, &count);
    int64_t partitions = 0;
    const struct record_loss *counted = NULL;
    for (int32_t i = 0; i < count; i++) {
        struct ledger_partition *p = sim_ledger_add(
            sim_checks_ledger(r->sim.checks), image_topic(image, losses[i].topic_id), losses[i].partition);
        bool is_only_possible = loss_is_only_possible(losses[i].cause, losses[i].to);
        bool is_counted = counted && uuid_equal(counted->topic_id, losses[i].topic_id) &&
                          counted->partition == losses[i].partition;
        partitions += !is_only_possible && !is_counted;
        counted = is_only_possible ? counted : &losses[i];
        run_replays_check(r, p);
        p->listed_ms = world_now(r->sim.world) / 1000;
        if (!may_be_listed(r, p, &losses[i]))
            sim_fail(&r->sim, "loss-is-listed",
                     "%s-%d is listed for " SLICE_FMT ", but no fault has cost a record", p->topic,
                     p->partition, SLICE_ARG(losses[i].cause));
    }
    if (count_losses_in_health(r, &arena) != partitions)
        sim_fail(&r->sim, "loss-is-listed", "%lld partitions have losses, and health counts %lld",
                 (long long)partitions, (long long)count_losses_in_health(r, &arena));
    arena_fini(&arena);
}

void run_truth_check_losses(struct run *r)
{
    struct sim_ledger *ledger = sim_checks_ledger(r->sim.checks);
    const struct image *image = sim_node_image(sim_cluster_active(r->sim.cluster));
    run_truth_see_losses(r);
    for (size_t i = 0; i < sim_ledger_count(ledger); i++) {
        const struct ledger_partition *p = sim_ledger_at(ledger, i);
        const struct image_partition *now = image_partition(image, p->topic_id, p->partition);
        // One without a leader is listed as offline, a damaged one as unreadable, and its records may yet
        // return.
        const struct partition *leader = now ? sim_leader_of(&r->sim, p) : NULL;
        if (!now || now->leader == LEADER_NONE || (leader && plog_is_damaged(leader->log)))
            continue;
        if (p->lost_ms > p->listed_ms ||
            (p->untraceable_ms > p->listed_ms && !sim_excused(&r->sim, EXCUSE_UNLISTED_LOSS)))
            sim_fail(&r->sim, "loss-is-listed",
                     "%s-%d has lost records, and health has not listed it since they were written", p->topic,
                     p->partition);
    }
}

// Nothing repairs the only copy of a partition.
bool run_has_lost_its_only_disk(struct run *r, struct slice topic, partition_id partition)
{
    const struct image_topic *t = image_topic_named(sim_committed(&r->sim), topic);
    const struct image_partition *p = t ? topic_partition(t, partition) : NULL;
    if (!p || plan_is_replicated(r->sim.plan))
        return false;
    const struct run_node *x = run_node_of(r, sim_broker(&r->sim, partition_replicas(p)[0]));
    return x->old || x->rotted || partition_replicas(p)[0] > (broker_id)plan_nodes(r->sim.plan);
}

bool run_truth_is_due(struct run *r, const struct finding *f)
{
    switch (f->type - problem_types) {
    case PROBLEM_RECORDS_LOST:
    case PROBLEM_RESTORE_SET_ASIDE:
    case PROBLEM_RESTORE_UNCONFIRMED:
    case PROBLEM_LOG_DIR_LOW: // advice.c looks for the causes of these two
    case PROBLEM_JOURNAL_NOT_REPLAYED:
    case PROBLEM_MIRROR_STOPPED: // mirror_advice.c compares these two with both sites
    case PROBLEM_MIRROR_SYNC:
        return true;
    case PROBLEM_AUTOPILOT_PAUSED: // by cancelling its plan
        return plan_has_event(r->sim.plan, PLAN_REBALANCE);
    case PROBLEM_CLEANUP_PAUSED: // a promoted topic keeps the pause of its source
        return r->recovery != NULL ||
               (f->subject.topic.len > 0 && r->sim.peer && run_of(r->sim.peer)->recovery);
    case PROBLEM_CLOCK_AHEAD:
        return r->sim.counts[PLAN_CLOCK_JUMP] > 0;
    default:
        return false;
    }
}

// It has stayed writable after a promotion.
static bool old_source_is_ahead(struct run *r)
{
    for (struct mirror_pair p = {.sim = &r->sim}; mirror_pair_next(&p);) {
        const struct partition *source = p.source ? sim_leader_of(r->sim.peer, p.source) : NULL;
        if (source && p.state.fork_offset >= 0 && source->state.log_end > p.state.fork_offset)
            return mirror_pair_may_be_writable_twice(&p);
    }
    return false;
}

static bool is_writable_twice(struct run *r)
{
    for (struct mirror_pair p = {.sim = &r->sim}; mirror_pair_next(&p);)
        if (mirror_pair_is_writable_twice(&p))
            return mirror_pair_may_be_writable_twice(&p);
    return false;
}

static bool has_stopped_copy(struct run *r)
{
    for (struct mirror_pair p = {.sim = &r->sim}; mirror_pair_next(&p);)
        if (mirror_pair_has_stopped(&p) && sim_topic_is_reserved(p.copy->topic))
            return sim_excused(&r->sim, EXCUSE_COPY_STOPPED);
    return false;
}

// A topic with one replica refuses writes while that one is down. With more, it must do so for none.
static void check_advised_replicas(struct run *r, const struct problem_subject *s)
{
    const struct image_topic *t = image_topic_named(sim_committed(&r->sim), s->topic);
    const struct partition *leader =
        t ? sim_leader_of(&r->sim, sim_ledger_add(sim_checks_ledger(r->sim.checks), t, s->partition)) : NULL;
    if (leader && restart_risk_of(s->replicas, s->replicas, leader->rules->min_isr, 0) != RISK_NONE)
        sim_fail(&r->sim, "advice-does-no-harm",
                 SLICE_FMT " shall get %d replicas, and has min.insync.replicas=%d", SLICE_ARG(s->topic),
                 s->replicas, leader->rules->min_isr);
}

static bool has_own_min_isr(struct run *r, struct slice topic)
{
    struct slice value = image_config_value(sim_node_image(sim_cluster_active(r->sim.cluster)),
                                            CONFIG_RESOURCE_TOPIC, topic, SLICE_LIT("min.insync.replicas"));
    return !slice_is_null(value) && !slice_equal_str(value, "1");
}

static bool holds_untagged_ids(struct run *r)
{
    return r->sim.plan->forgets && r->sim.plan->transaction_version == 0 &&
           sim_excused(&r->sim, EXCUSE_UNTAGGED_IDS);
}

// The others are true, and the simulated operator cannot take their next steps.
static bool must_go(struct run *r, const struct finding *f)
{
    switch (f->type - problem_types) {
    case PROBLEM_SINGLE_REPLICA:
        check_advised_replicas(r, &f->subject);
        return r->sim.plan->grows;
    case PROBLEM_DEFAULTS_DIFFER:
        return !r->sim.plan->uneven;
    case PROBLEM_FORGOTTEN_EARLY: // it ends after an hour
        return !r->sim.plan->forgets ||
               ((strstr(f->detail, "quiet") || !strstr(f->detail, "busy-*")) && !holds_untagged_ids(r));
    case PROBLEM_MEMORY_LOW:
    case PROBLEM_MEMORY_FULL:
        return !strstr(f->detail, "transactions") || !holds_untagged_ids(r);
    case PROBLEM_NO_SPARE_REPLICA:
        return (r->sim.plan->min_isr < 2 || r->sim.plan->grows) && !has_own_min_isr(r, f->subject.topic);
    case PROBLEM_ELR_OFF:
        return r->sim.plan->elr || (r->sim.plan->min_isr < 2 && !has_own_min_isr(r, f->subject.topic));
    case PROBLEM_RACK_LOSS:
        return r->sim.plan->lone_broker == 0;
    case PROBLEM_TWO_VOTERS:
        return !r->sim.plan->dynamic;
    case PROBLEM_UNCLEAN_SHUTDOWN: // it ends after a day
        return false;
    case PROBLEM_OFFLINE_PARTITIONS:
    case PROBLEM_UNREADABLE_RECORDS:
        return !run_has_lost_its_only_disk(r, f->subject.topic, f->subject.partition);
    case PROBLEM_MIRROR_SOURCE_AHEAD:
        return !old_source_is_ahead(r);
    case PROBLEM_MIRROR_WRITABLE_TWICE:
        return !is_writable_twice(r);
    case PROBLEM_TRANSACTION_HANGING:
    case PROBLEM_TRANSACTION_BLOCKING:
        return !has_stopped_copy(r);
    case PROBLEM_JOURNAL_DAMAGED: // it takes a restart
        return !may_have_damaged_journal(r, sim_broker(&r->sim, f->subject.node));
    case PROBLEM_SHARE_STATE_MISSING:
        return !sim_share_state_is_lost(&r->sim, f->subject.partition);
    default:
        return true;
    }
}

const char *run_truth_remains(struct run *r)
{
    static char text[LIST_BYTES];
    return listed(r, must_go, text) ? text : NULL;
}
