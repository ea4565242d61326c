// SPDX-License-Identifier: Apache-2.0
// The executor from inside: a run, the nodes as it keeps them, and what it tells its parent.
#ifndef KRAFT_SIM_RUNNER_H
#define KRAFT_SIM_RUNNER_H

#include "core/health/problems.h"
#include "storage/vfs_watch.h"
#include "tests/sim/check/check.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/load/load.h"
#include "tests/sim/plan/plan_random.h"

#define RUN_NODES_MAX 64               // the plan's and restored ones
#define RUN_VOTERS_MAX 32              // controllers, and disks of before
#define RUN_TRACE_LINES 256            // that are kept for the report of a failure
#define RUN_TRACE_BYTES 480            // of a line
#define RUN_REASON_BYTES 2048          // of a failure's reason
#define RUN_DUE_US 20000000            // a client's timeout, a broker's session and an election
#define RUN_HEALTH_PATIENCE_US 5000000 // of kraft-admin health
#define RUN_MARK_STEPS 16              // steps from one mark to the next
#define RUN_MARKS 65536                // that are kept: of the first million steps

// Where a run tells what it is at, so that its parent knows it whatever happens to the process: memory that
// both see.
struct run_report {
    uint64_t steps, virtual_us; // so far
    bool failed, done;          // sim_fail was called; the run came to its end
    char checker[64];           // that failed
    char reason[RUN_REASON_BYTES];
    struct sim_result result;                     // when done
    bool keep_lines;                              // set by the parent: the last lines of the trace are wanted
    uint64_t lines;                               // of the trace so far
    char line[RUN_TRACE_LINES][RUN_TRACE_BYTES];  // line i of the trace is in i % RUN_TRACE_LINES
    uint64_t stories;                             // lines that are no event of the world
    char story[RUN_TRACE_LINES][RUN_TRACE_BYTES]; // the last of these
    uint64_t skipped[PLAN_KINDS_COUNT];           // events that did not fit
    uint32_t marks[RUN_MARKS];                    // hash of the trace at every RUN_MARK_STEPS-th step
    // Set by the parent: what the first run of the plan told, which this one must repeat; NULL: this is it.
    const struct run_report *same_as;
};

// The last examination by a broker's problem watch.
struct run_examination {
    uint64_t life;      // of the node
    mono_us begun_us;   // 0: there was none
    bool under_way;     // `found` is still that of the one before
    struct arena arena; // of `found`
    struct problems found;
    void *watch; // with its callback
    void (*examined)(void *watch, struct problems *list);
};

// A node as the executor sees it.
struct run_node {
    struct run_examination examination;
    struct vfs_watch_ages hung;     // of the calls that wait for its stuck disk
    mono_us faulty_us;              // when it last had a fault
    mono_us pause_ends_us;          // of its last pause that was more than a stall
    bool displaced;                 // it was unregistered, or a copy of it has run
    uint64_t died_ms;               // when its registered process ended; 0: it runs
    bool has_stopped;               // it was asked to, at some time
    bool down_to_end;               // it shall stay down until the end of the faults
    bool forgotten;                 // it stays down until health tells the operator to start it
    bool held;                      // it stays down for a recovery of the quorum, or a restore
    uint64_t restart;               // number of the restart that is due; an older one does nothing
    uint64_t call_down_ms;          // how long it stays down when it dies at a call
    uint64_t start_calls;           // its next start loses power at this disk call; 0: it does not
    uint64_t power_cut_in;          // the life in which it is to lose power at a disk call; 0: none
    bool disturbed;                 // a fault of this life may keep it from proving that its logs are whole
    bool was_disturbed;             // the same of an earlier life, since it last served
    bool has_failed;                // a log directory has, since its last clean stop
    bool journal_hit;               // a fault has changed its journal
    bool replay_met_fault;          // its last incomplete replay of a journal has met a damaged or rotten log
    bool journal_unreported;        // it has a damaged journal, and has not said so
    uint64_t stop_down_ms;          // how long after an orderly stop
    int64_t jumped_ms;              // sum of its clock jumps
    bool lost;                      // PLAN_BREAK: its disk was hit and is not whole again
    bool wiped;                     // PLAN_BREAK: other voters refuse it, since nobody told them of its disk
    bool told_of_new_disk;          // its last start had --disk-replaced
    bool rots;                      // wrong bytes are read now
    bool rotten;                    // rot may have stayed on its disk
    bool rotted;                    // one of its disks did, which may come back
    bool old;                       // its disk is an older one, or was wiped: others may refuse it
    bool saved_alone;               // it was the only voter when its disk was saved
    uint64_t saved_voters;          // who the voters were then; 0: not known
    uint64_t faults[5];             // faults of the disk that are under way, by enum run_disk_fault
    bool served;                    // it came to serve in this life
    uint64_t failed_at_start;       // calls that failed by rule before this life
    unsigned bad_starts;            // in a row that were refused on a rotten disk
    bool replace;                   // its disk is damaged for good: it gets a new one when that is safe
    bool joins;                     // it was a voter of a dynamic quorum and is to be one again
    const struct plan_event *leave; // by which it is to leave the cluster; NULL: none, or it has left
    const struct plan_event *new_disk; // lost its disk by this event; the next one is still to come
    uint64_t asked_ms;                 // when the operator was last asked to change the voters for it
    uint64_t offline_ms;               // since when a directory of the running broker is offline; 0: none is
    unsigned offline_starts;           // restarts for that, after the faults
    uint64_t unregistered_ms;          // since when its registration is missing; 0: it is there
    uint64_t undo[PLAN_KINDS_COUNT];   // number of the last fault of a kind: an older one's end does nothing
    uint64_t port_undo[4];             // the same of a closed port, by enum plan_port
    uint64_t link_undo[PLAN_NODES_MAX]
                      [PLAN_LINK_DELAY - PLAN_CUT + 1]; // the same of a link to one other node
};
enum run_disk_fault {
    RUN_WRITES_FAIL,
    RUN_SYNCS_FAIL,
    RUN_FULL,
    RUN_FEW_FILES,
    RUN_READS_ROT,
};

// PLAN_BREAK: the voters by the newest that is known.
struct run_voters {
    uint64_t term;               // of who named them
    uint64_t index;              // of that configuration
    uint64_t id[RUN_VOTERS_MAX]; // of each in the quorum
    unsigned count;              // of them
};

struct run_service {
    mono_us looked_us;  // the last tick
    uint64_t faulty;    // nodes then, as bits by index
    mono_us quorum_us;  // since when a majority of the voters has had no fault
    mono_us renewed_us; // when a change of controller has last renewed the session of a replaced process
    bool is_repaired;   // the operator is through with what the faults have left
};

struct run_slow {
    uint64_t struck;         // nodes that have had a fault, as bits by index
    mono_us struck_us;       // when the last one was added, or the operator last changed a demotion
    bool has_paused;         // a fault was over for a while
    uint64_t relapse_ms;     // when the first late write after that was made; 0: none was
    int64_t demanded_ms;     // of all partitions together, before the faults and the producers ended
    uint64_t due, prompt;    // writes that were made while service was due, and those of them that got it
    broker_id still_demoted; // the end of whose maintenance has failed; 0 none
};

struct run_mild {
    bool has_begun;      // the first fault has come
    mono_us answered_us; // when health last had no node to wait for
};

struct ledger_partition;
struct run_clone;
struct run_copies;
struct run_damage;
struct run_later;
struct run_pauses;
struct run_recovery;
struct run {
    struct sim sim;                       // first member
    struct run_node nodes[RUN_NODES_MAX]; // by index
    struct plan_random random;            // what the executor draws
    struct run *standby;                  // of site 0 in a mirror plan: site 1; else NULL
    struct run_report *report;            // may be NULL
    struct run_later *laters;             // all that were made, for freeing
    struct run_damage *damages;           // files that events have chosen
    struct run_copies *copies;            // NULL unless the plan has PLAN_COPY
    struct run_clone *clone;              // NULL before the first
    struct run_pauses *pauses;            // NULL unless the plan has pause_ms
    struct run_recovery *recovery;        // the last one of the quorum; NULL none
    struct sim_node *wrong_clock;         // whose clock is days ahead; NULL: nobody's
    struct sim_node *bad_clock; // the only node whose clock may be wrong in this run; NULL: not chosen yet
    int64_t wrong_clock_ms;     // by how much
    uint64_t begin_ms;          // time of the world when the plan begins: disks are formatted
    bool over;                  // callbacks that are still due do nothing

    struct run_service service;
    struct run_slow slow;
    struct run_mild mild;
    char cut_logs[4096];            // " log=NAME " of those whose end a recovery has cut off
    char gone_logs[4096];           // the same of those that a broker found empty or missing
    char recopied_logs[4096];       // and of those that a follower gave up because its leader began earlier
    struct sim_node *victim;        // see promises.c; NULL: none yet
    struct sim_node *leaving;       // see growth.c; NULL: none does now
    uint64_t growth_asked_ms;       // when its operator last sent a request
    bool faults_over;               // everything was healed
    uint64_t last_us, same_time;    // hang: events at one time
    uint64_t leaderless_ms;         // since when the operator waits before unclean elections
    uint64_t distracted_ms;         // until then the operator does not look at health
    mono_us healed_us;              // when that was
    mono_us health_us;              // when health was last asked on behalf of a waiting client
    bool stops_all;                 // it then listed a cause that may hold up any client
    bool stops_coordinators;        // or one of an internal or the transactional topic
    uint64_t stopped_nodes;         // or causes on these brokers, as bits by id
    char stopped[RUN_REASON_BYTES]; // and these partitions, each after ", "
    uint64_t advised_ms;            // when the operator last changed a mirror on health's advice
    struct run_voters voters;       // PLAN_BREAK
    bool promises_lost;             // PLAN_BREAK: no majority of the voters has all that was promised
    unsigned reports;               // PLAN_BREAK: by members that were hit, since all were whole
};
static inline struct run *run_of(struct sim *s)
{
    return (struct run *)s;
}

// The run comes to its end before its time: what was lost is lost, and was reported. Never returns.
void run_end_as_reported(struct run *r, const char *checker, const char *reason) __attribute__((noreturn));
// The same as sim_run, with a report.
void run_plan(const struct plan *p, FILE *trace, struct run_report *report);

uint64_t run_now_ms(const struct run *r); // since the plan began
// Calls `fn` in `ms`, outside of events, unless the run is over.
void run_after(struct run *r, uint64_t ms, void (*fn)(struct run *r, void *data, uint64_t number), void *data,
               uint64_t number);
struct run_node *run_node_of(struct run *r, const struct sim_node *n);

// events.c: executes an event of the plan, or skips it with a line; run_heal ends every fault there is.
void run_event(struct run *r, const struct plan_event *e);
void run_heal_disk(struct run *r, struct sim_node *n); // every fault of its disk
void run_set_port(struct run *r, const struct plan_event *e, struct sim_node *n,
                  bool closed);                                    // PLAN_CLOSE_PORT
void run_event_prepare(struct run *r, const struct plan_event *e); // before the run
void run_heal(struct run *r);
// life.c: what follows from notes of nodes: restarts, and deaths that nobody ordered.
void run_life_note(struct run *r, const struct sim_note *n);
void run_restart_after(struct run *r, struct sim_node *n, uint64_t ms);
void run_start_all(struct run *r); // everything that is down and wanted
// repair.c: disks that are lost, by turns, and the operator's work after it.
bool run_voters_whole(struct run *r, const struct sim_node *but, const char **why_not);
void run_disk_lost(struct run *r, struct sim_node *n); // was a voter: it has to become one again
void run_repair_tick(struct run *r);                   // now and then
void run_copies_go(struct run *r);                     // nodes with a copy of another one's disk end for good
const char *run_repair_open(struct run *r);            // what is still to be done; NULL: nothing
// health.c: what `kraft-admin health` would print. Asking changes nothing in the world.
void run_health(struct run *r, struct problems *list);
void run_health_hurry(struct run *r);                   // the brokers examine themselves now
bool run_health_is_newer(struct run *r, mono_us since); // all of them have done so since then
void run_health_free(struct run *r);
// truth.c: holds that to what happens.
struct ledger_partition;
void run_truth_waiting(struct run *r, const struct sim_note *n); // NOTE_WAITING
void run_truth_note(struct run *r, const struct sim_note *n);    // any other
bool run_truth_is_due(struct run *r, const struct finding *f);   // the run has given it a lasting cause
const char *run_truth_remains(struct run *r); // a problem that a well cluster must not have; NULL: none
void run_truth_see_losses(struct run *r);     // before any is confirmed
void run_truth_check_losses(struct run *r);   // after the last read
bool run_truth_can_prove(struct run *r,
                         const struct ledger_partition *p); // no crash may raise an alarm for it
const char *run_outage_open(struct run *r); // a synced partition that should have a leader by now; NULL: none
// Follows the replays that `kraft-admin losses` would print for the partition, without sending a record.
void run_replays_check(struct run *r, const struct ledger_partition *p);
mono_us run_client_timeout_us(const struct run *r, int client); // of its library's requests; 0: it has none
bool run_has_lost_its_only_disk(struct run *r, struct slice topic, partition_id partition);
// service.c: when the faults let a partition serve, and that it then does.
uint64_t run_faulty_nodes(struct run *r); // faulty_nodes.c: as bits by index
void run_service_tick(struct run *r);
void run_service_note(struct run *r, const struct sim_note *n);
void run_service_waiting(struct run *r, const struct sim_note *n); // NOTE_WAITING
// Whether a client that is late would be in time if its last wait at a blocked broker did not count.
bool run_was_blocked(struct run *r, const struct sim_note *n, mono_us due);
// slow.c: what a plan with latency_ms demands besides.
bool run_slow_is_in_grace(struct run *r); // the cluster still has time to notice a node's first fault
bool run_slow_is_due(struct run *r, const struct ledger_partition *p); // `p` may be NULL
void run_slow_tick(struct run *r);                                     // after run_service_tick
void run_slow_note(struct run *r, const struct sim_note *n);
void run_slow_check_latency(struct run *r); // a write that is under way counts as late
void run_set_capacity(struct run *r, const struct plan_event *e, struct sim_node *n,
                      bool begins); // capacity.c
// mild.c: what a plan with mild_ms demands.
void run_mild_note(struct run *r, const struct sim_note *n);
void run_mild_tick(struct run *r);
// second_failure.c: what is served after a kill beside a demoted broker.
void run_second_failure_note(struct run *r, const struct sim_note *n);
// promises.c: whether the plan allows this event on that node now.
bool run_promises_allow(struct run *r, const struct plan_event *e, struct sim_node *n);
// growth.c: PLAN_JOIN and PLAN_LEAVE.
void run_growth_prepare(struct run *r); // before the nodes start
void run_growth_event(struct run *r, const struct plan_event *e, struct sim_node *n);
void run_growth_tick(struct run *r);
const char *run_growth_open(struct run *r); // a broker or a partition that is not through; NULL: none
// mistakes.c: PLAN_MISTAKE, and what of it is not undone yet; NULL: nothing.
void run_mistake(struct run *r, const struct plan_event *e, struct sim_node *n);
const char *run_mistake_open(struct run *r);
// advice.c: the operator runs health and follows each next step.
enum run_advice {
    RUN_ADVICE_BUT_FOR_MIRRORS, // their own operator is still at work, or their copies are still to be
                                // checked
    RUN_ALL_ADVICE,
};
void run_follow_advice(struct run *r, enum run_advice which);
void run_enlarge_full_disks(struct run *r);
void run_start_forgotten(struct run *r, struct sim_node *n);           // if the operator has left it stopped
void run_follow_mirror_advice(struct run *r, const struct finding *f); // mirror_advice.c
// damage.c: single files that are damaged.
void run_damage_prepare(struct run *r, const struct plan_event *e); // before the run
void run_damage(struct run *r, const struct plan_event *e,
                struct sim_node *n); // now, or before n's next start
void run_damage_before_start(struct run *r, struct sim_node *n);
void run_damage_journal(struct run *r, const struct plan_event *e, struct sim_node *n); // it is down
bool run_damage_needs_disk(struct run *r, const struct sim_node *n); // another node's repair may need it
const char *run_damage_open(struct run *r);                          // what is not repaired; NULL: nothing
void run_damage_tick(struct run *r);                                 // now and then
// Whether the line names a log of its node that still has a damaged batch.
bool run_damage_explains_possible_loss(struct run *r, const struct sim_note *line);
bool run_damage_has_taken_epochs(struct run *r, const struct sim_node *n, const struct ledger_partition *p);
// Whether a block of another log has come to look right, because the log's checksums were damaged later.
bool run_damage_passes_for_valid(struct run *r);
// Healed ones count too.
bool run_damage_has_hit_batches(const struct run *r, const struct sim_node *n,
                                const struct ledger_partition *p);
// Whether damage may have made the log that the line names look like a restored copy.
bool run_damage_explains_adoption(struct run *r, const struct sim_note *line);
void run_damage_free(struct run *r);
void run_damage_voter(struct run *r, const struct plan_event *e, struct sim_node *n); // voter_damage.c
// copy.c: backups of one partition, which are put back.
void run_copies_begin(struct run *r); // before the clients are made
void run_copy(struct run *r, const struct plan_event *e);
void run_copies_check_replicas(struct run *r);                                        // after the last read
bool run_copies_have_replaced(const struct run *r, const struct ledger_partition *p); // its files, ever
bool run_restore_is_open(const struct run *r);
void run_copies_note(struct run *r, const struct sim_note *n);
void run_copies_accept(struct run *r); // the last restore, which holds back uploads until then
void run_copies_free(struct run *r);
// clone.c: second machines under a node's id.
const char *run_clone(struct run *r, const struct plan_event *e,
                      struct sim_node *holder);                  // why not; NULL: done
bool run_clone_note(struct run *r, const struct sim_note *note); // true: it is the clone's and nobody else's
void run_clone_keep_old_machine(struct run *r, struct sim_node *n); // before its disk is wiped
void run_clone_old_disk_returns(struct run *r, struct sim_node *n); // before it gets an older disk
// Whether a clone or a later disk may have replaced this node, which stopped for `why`. If so, the operator
// lets it start again.
bool run_clone_explains(struct run *r, struct sim_node *n, const char *why);
void run_clone_end(struct run *r);
void run_clone_free(struct run *r);
// pauses.c: the faults of a plan with pause_ms. The first returns when they are over.
void run_pauses(struct run *r);
void run_pauses_note(struct run *r, const struct sim_note *n);
bool run_pauses_strike(const struct run *r); // they last now, and the operator keeps out of it
void run_pauses_free(struct run *r);
// hung_disk.c: the watchdogs of this run see stuck disks from now on; NULL: none do.
void run_show_hung_disks(struct run *r);
// large_zones.c: the controllers of this run treat failed brokers as its plan says.
void run_size_zones(const struct run *r);
// recovery.c: a new quorum is founded.
void run_recover(struct run *r, const struct plan_event *e);
void run_recovery_note(struct run *r, const struct sim_note *n);
bool run_recovery_is_open(const struct run *r);
// The voters that rejoin are empty, so no majority can do without the founder until it has led. Else NULL.
const struct sim_node *run_recovery_only_holder(struct run *r);
void run_recovery_free(struct run *r);
// mirror.c: the operator of both clusters, and the network between them. `r` is site 0, except for the fault.
void run_mirror_begin(struct run *r);
void run_mirror_link(struct run *r, const struct plan_event *e);
const char *run_mirror_open(struct run *r); // a step that is not through, or a copy that lags; NULL: none
void run_mirror_free(struct run *r);
// loss.c: PLAN_BREAK: what the quorum has lost.
void run_loss_note(struct run *r, const struct sim_note *n); // of every note
void run_loss_tick(struct run *r);                           // now and then: what was lost may be whole again
bool run_loss_explains(struct run *r, const char *checker, const char *reason); // why it fails now
void run_loss_check_records(struct run *r);                                     // in place of the last read
// Would a majority of the voters' disks, as they are now, bring back all that was promised?
bool run_promises_kept(struct run *r);

#endif
