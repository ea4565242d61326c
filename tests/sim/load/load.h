// SPDX-License-Identifier: Apache-2.0
// The clients of a run: producers, consumers, the operator and ghosts, over connections of the world.
//
// Each client of the plan is a host "client<i>" with one loop; it asks as real clients do (metadata, then the
// leader; retries with back-off; new connections after resets; unknown outcomes where a connection is lost
// with a request under way). Everything that it sees goes to the checkers as notes. Operations of the
// operator come from the plan's events (sim_load_operate), more from PLAN_ADMIN clients.
//
// Records. A value begins with text "c<client> p<partition> n<number> " and is filled up; `number` counts the
// records of a client in a partition of a topic id from 0, so that every record is recognised wherever it is
// read. A plain producer never sends a number again after an unknown outcome; an idempotent one repeats the
// same batch (same sequence) until it has an answer, as librdkafka does.
//
// Ghosts ask with what was right once, or never: broker epochs of dead incarnations (BrokerHeartbeat,
// controlled shutdown, AlterPartition, AssignReplicasToDirs, AllocateProducerIds), old leader and partition
// epochs, leader epochs that never were, old producer epochs, deleted records and topic ids, fetch sessions
// out of turn, other cluster ids, and note whether they were obeyed.
#ifndef KRAFT_SIM_LOAD_H
#define KRAFT_SIM_LOAD_H

#include "tests/sim/sim.h"

struct sim_load *sim_load_new(struct sim *s);
void sim_load_free(struct sim_load *l);
void sim_load_start(struct sim_load *l); // clients begin
void sim_load_stop(struct sim_load *l);  // producers and operator end; requests under way get their answers
void sim_load_operate(struct sim_load *l, const struct plan_event *e); // an operator's event
void sim_load_elect_unclean(struct sim_load *l, const char *topic, int32_t partition);
// Each of these does nothing while the same is under way.
// Without a topic it is a config of that broker, or of all (-1). Without a value it is removed.
void sim_load_configure(struct sim_load *l, const char *topic, int32_t broker, const char *key,
                        const char *value);
void sim_load_alter_autopilot(struct sim_load *l, int action);
void sim_load_confirm_losses(struct sim_load *l, const char *topic, log_offset up_to_id);
void sim_load_confirm_restores(struct sim_load *l, const char *topic, log_offset up_to_id);
void sim_load_delete_records(struct sim_load *l, const char *topic, struct uuid id,
                             log_offset before); // partition 0
void sim_load_demote(struct sim_load *l, int32_t broker, bool ends);
void sim_load_retry_log_dirs(struct sim_load *l, int32_t broker);
void sim_load_delete_topic(struct sim_load *l, const char *topic);
// These send an AlterMirror for the site's newest mirror, unless one is under way.
void sim_load_alter_mirror(struct sim_load *l, int action, bool failback);
void sim_load_exclude_from_mirror(struct sim_load *l, struct slice mirror, const char *pattern);
bool sim_load_awaits_undo(const struct sim_load *l);    // of the topic that was deleted by mistake
bool sim_load_awaits_removed(const struct sim_load *l); // records that were trimmed or expired by mistake
bool sim_load_retires_broker(const struct sim_load *l); // a drain or an unregistration has no outcome yet
bool sim_load_removes_voter(
    const struct sim_load *l); // a request to remove one has left, and it may still be carried out
struct world_host *sim_load_operator_host(const struct sim_load *l);
bool sim_load_is_idle(const struct sim_load *l); // after stop: nothing is under way
// At the end of a run, when all is well: reads every partition of every topic that the image has from its
// start to its end with fresh consumers (NOTE_READ with client -1, then done) and asks who the voters are
// (NOTE_VOTERS) and where the controllers (NOTE_ADDRESSES).
void sim_load_final_read(struct sim_load *l);
bool sim_load_final_read_done(const struct sim_load *l);
const char *sim_load_waiting_for(struct sim_load *l); // what is not done yet, for liveness' message

#endif
