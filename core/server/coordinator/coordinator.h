// SPDX-License-Identifier: Apache-2.0
// Runs a coordinator's state machine (core/shard) for each partition of its topic that this broker leads.
//
// A shard lives on one data loop. A request is split by shard, handled on those loops, and answered on its
// own loop once everything that the answer reflects is committed.
#ifndef KRAFT_SERVER_COORDINATOR_H
#define KRAFT_SERVER_COORDINATOR_H

#include "core/config/pools.h"
#include "core/protocol/gen/errors.h"
#include "core/server/broker/broker.h"
#include "core/shard/shard.h"

struct coordinator;

// Starts a shard's action on its loop; `epoch` is the shard's leader epoch. coordinator_action_done must
// follow on the same loop, but not inside this call.
typedef void coordinator_perform(struct broker_loop *loop, struct shard_action *action, leader_epoch epoch);
void coordinator_action_done(struct shard_action *action);

// After broker_init. `commit_timeout_key` names the setting that limits how long an answer waits for
// replication. `perform` is NULL if the state machine has no actions.
struct coordinator *coordinator_create(struct broker *b, const struct shard_type *type, enum pool_kind pool,
                                       const char *commit_timeout_key, coordinator_perform *perform);
void coordinator_stop(struct coordinator *c); // resigns all shards; any thread, once
void coordinator_free(
    struct coordinator *c); // after the loops have ended and before broker_fini; NULL is allowed

void coordinator_run_job(struct coordinator *c, struct node_job *job); // on the coordinator's own thread

// Partitions of the coordinator's topic as the request sees them; 0 if it does not exist yet.
int32_t coordinator_partitions(const struct coordinator *c, const struct request *rq);

struct node_loop *coordinator_loop_of(const struct coordinator *c, partition_id index);
// On that loop: the shard, for reading. It may have uncommitted changes. NULL if it is not loaded here.
struct shard *coordinator_peek(struct coordinator *c, partition_id index);

// One key of a request, such as a group.
struct coordinator_item {
    partition_id partition; // of the coordinator's topic
    int16_t error;          // in: if set, the item is skipped. Out: its result
    const char *message;    // explains `error`; may be NULL
    int32_t next;           // private: the next item of the same shard
};

struct coordinator_item coordinator_item_for(const struct coordinator *c, const struct request *rq,
                                             struct slice key);

struct coordinator_op {
    // A writing op is refused while the log cannot be written, and waits for all earlier writes of its shard.
    // Any other op waits only for the call->position that `run` sets.
    bool writes;
    bool skips_loading; // a shard that is loading fails at once, and does not hold up the answers of the
                        // others
    // Optional, for a step that writes on behalf of a producer: refuses it by returning an error. It sees the
    // shard's partition with all earlier steps appended.
    int16_t (*admit)(struct partition *p, void *state);
    // A step for one item, on the shard's loop; `state` is rq->state. Items of different shards may run at
    // the same time. Only an op with a single item may hold the call; any writing op may defer it.
    int16_t (*run)(struct shard *s, struct shard_call *call, void *state, int32_t item);
    // Answers the request, on its loop. Besides the errors of `run`, an item can have NOT_COORDINATOR,
    // COORDINATOR_LOAD_IN_PROGRESS or COORDINATOR_NOT_AVAILABLE, even after `run` has filled in an answer.
    void (*reply)(struct request *rq, const struct coordinator_item *items);
};

static inline bool coordinator_is_unavailable(int16_t error)
{
    return error == KE_NOT_COORDINATOR || error == KE_COORDINATOR_LOAD_IN_PROGRESS ||
           error == KE_COORDINATOR_NOT_AVAILABLE;
}

// `items` must be in the request's arena. May reply before it returns.
void coordinator_submit(struct coordinator *c, struct request *rq, const struct coordinator_op *op,
                        struct coordinator_item *items, int32_t count);

// Runs one step for the broker itself, without a request or a principal. `done` takes the place of op->reply
// and is called on `loop`, never inside this call.
void coordinator_call(struct coordinator *c, struct node_loop *loop, partition_id partition,
                      const struct coordinator_op *op, void *state, void (*done)(void *state, int16_t error));

int64_t coordinator_timeouts(const struct coordinator *c); // transactions that it has timed out; any thread
struct pattern_table *coordinator_pattern_table(const struct coordinator *c); // both may be NULL

#endif
