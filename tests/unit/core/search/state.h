// SPDX-License-Identifier: Apache-2.0
// One state of the search: what the controller and each broker know of the partition, and what has happened.
//
// A state consists of single bytes, and a field that has no meaning is zero. So equal states have equal
// bytes. Brokers have the ids from 0 up. Records are numbered from 0 in the order in which they were
// appended.
#ifndef KRAFT_TEST_SEARCH_STATE_H
#define KRAFT_TEST_SEARCH_STATE_H

#include <stdint.h>

#include "core/base/types.h"
#include "tests/unit/core/search/bound.h"

#define BROKERS_MAX 4
#define RECORDS_MAX 2
#define IN_FLIGHT_MAX 2 // fetches of a pipeline, and its responses
#define NOBODY (-1)
#define END_UNKNOWN UINT8_MAX // the former end of a log that is lost altogether

#define FOR_EACH_BROKER(id) for (broker_id id = 0; id < bound.brokers; id++)

typedef uint8_t broker_set; // one bit for each id

struct log_copy {
    uint8_t end;
    uint8_t records[RECORDS_MAX];
};

enum answer_source { ANSWER_NONE, ANSWER_OF_EARLIER_PROCESS, ANSWER_OF_THIS_PROCESS };

// What a replica says about its log when the controller compares logs.
struct answer {
    uint8_t source; // enum answer_source
    struct log_copy log;
    uint8_t high_watermark;
    uint8_t former_end;
};

// What the controller knows of one replica.
struct replica_notes {
    uint8_t mark;       // enum log_mark
    uint8_t former_end; // of a marked log
    struct answer answer;
};

// The image, and the active controller's survey of the logs.
struct metadata {
    int8_t leader;
    int8_t last_leader; // the last known ELR
    broker_set replicas, adding, removing, isr, elr;
    broker_set fenced;      // or shutting down
    broker_set starting;    // fenced ones that have not been unfenced yet; only without the ELR
    broker_set unconfirmed; // see log_mark_unconfirmed
    bool recovering;
    bool uncompared; // see log_mark_uncompared
    bool has_survey;
    int8_t min_isr;    // or MIN_ISR_BY_FACTOR
    uint8_t uncounted; // replicas that do not count towards it
    struct replica_notes notes[BROKERS_MAX];

    // Only in planned bounds. In the others a leader may hand over to anybody, and unasked.
    broker_set successor; // that the leader is asked to hand over to
    bool took_over;       // the leader has not heard yet of the hand-over to it
};

struct fetch {
    struct log_copy log; // of the follower when it was sent
    bool reads_on;
    bool is_outdated; // the follower has started anew since
};

struct response {
    uint8_t from, to, high_watermark;
    bool diverges;
    bool is_outdated; // as was the newest fetch that the leader had taken in
};

// The connection of a distant follower. Its messages are in the order in which they were sent.
struct pipeline {
    broker_set follower;
    struct fetch fetches[IN_FLIGHT_MAX];
    struct response responses[IN_FLIGHT_MAX];
    uint8_t fetches_count, responses_count;
    bool has_position;   // the leader has taken in a fetch
    struct fetch newest; // of those
    int8_t cursor;       // the leader's struct fetch_cursor
    int8_t sent_end;     // the follower's struct follower_cursor
};

// A leader's struct partition_state.
struct leadership {
    bool leads;
    bool is_current; // it has the controller's partition epoch
    bool recovering;
    int8_t min_isr;
    uint8_t uncounted;
    uint8_t epoch_start;
    broker_set replicas, isr;
    broker_set proposed;  // the ISR of the proposal under way; empty if there is none
    broker_set restarted; // those that the proposal adds under the broker epoch of an earlier process
    uint8_t follower_ends[BROKERS_MAX]; // 0 also if unknown
    struct pipeline pipeline;           // only in pipelined bounds

    // Only in planned bounds.
    broker_set elr, fenced, successor; // as in the metadata that it has applied
    uint8_t early_end;                 // of the records that it has acknowledged
    bool disqualifies;                 // a flag of the proposal
};

// How far a broker is with an orderly stop.
enum phase { PHASE_RUNNING, PHASE_HANDING_OVER, PHASE_READY_TO_STOP };

struct replica {
    struct log_copy log;
    uint8_t high_watermark;
    uint8_t epoch;               // the newest leader epoch that it knows of
    uint8_t synced_end;          // of a synced topic: a power cut keeps the records below
    bool must_report_loss;       // it has found its log too short, and the controller does not know yet
    uint8_t former_end;          // where the log ended before that loss
    struct log_copy untruncated; // the log before a truncation that is not flushed yet
    broker_set followed;         // in planned bounds, the last other leader that it has known
    uint8_t phase;               // enum phase
    struct leadership leadership;
};

// What no node knows. The bound and the properties need it.
struct history_of_partition {
    struct log_copy committed; // the records that any leader has had below its high watermark
    uint8_t acknowledged;      // the records for which acks=1 was answered, with one bit for each
    uint8_t records, min_isr_changes, moves, power_cuts, lost_logs;
    bool loss_is_listed; // a certain or possible loss was stored since the last whole leader began
    bool has_led_alone;  // the ISR has been one broker with no ELR beside it, and has not grown since
};

struct state {
    struct metadata metadata;
    struct replica replicas[BROKERS_MAX];
    uint8_t epoch;                      // the controller's leader epoch
    uint8_t record_epochs[RECORDS_MAX]; // in which each record was appended
    struct history_of_partition history;
};
_Static_assert(_Alignof(struct state) == 1, "a state has no padding");

// The empty replicas are in sync, and their leader has not heard of its election yet.
struct state state_initial(void);

// Whether the broker leads in the controller's epoch.
static inline bool state_serves(const struct state *s, broker_id id)
{
    return s->replicas[id].leadership.leads && s->replicas[id].epoch == s->epoch;
}

static inline bool state_is_deposed(const struct state *s, broker_id id)
{
    return s->replicas[id].leadership.leads && s->replicas[id].epoch != s->epoch;
}

// ---- sets of brokers --------------------------------------------------------------------------------------
static inline broker_set set_of(broker_id id)
{
    return id == NOBODY ? 0 : (broker_set)(1u << id);
}

static inline broker_set set_of_all(void)
{
    return (broker_set)((1u << bound.brokers) - 1);
}

static inline bool set_has(broker_set set, broker_id id)
{
    return (set >> id & 1) != 0;
}

static inline broker_set set_minus(broker_set set, broker_set others)
{
    return (broker_set)(set & ~others);
}

static inline int set_count(broker_set set)
{
    return (set & 1) + (set >> 1 & 1) + (set >> 2 & 1) + (set >> 3 & 1);
}

// The member of a set of one, or NOBODY.
static inline broker_id set_only(broker_set set)
{
    return set == 0 ? NOBODY : __builtin_ctz(set);
}

broker_set set_of_list(const broker_id *ids, int32_t count);
// Writes the members to `ids` in ascending order, going round from `first`, and returns their number.
int32_t set_to_list(broker_set set, broker_id first, broker_id ids[BROKERS_MAX]);
const char *set_name(broker_set set); // such as "{0, 2}"

// ---- logs -------------------------------------------------------------------------------------------------
struct log_copy log_copy_prefix(struct log_copy log, int end); // all of it if it is shorter
int log_copy_common_end(struct log_copy a, struct log_copy b); // below which both have the same records

static inline bool log_copy_begins_with(struct log_copy log, struct log_copy prefix)
{
    return log_copy_common_end(log, prefix) == prefix.end;
}

unsigned log_copy_records(struct log_copy log); // with one bit for each
const char *log_copy_name(struct log_copy log); // such as "[a b]"

#endif
