// SPDX-License-Identifier: Apache-2.0
// Heartbeat sessions of the registered brokers, as the active controller sees them.
//
// Not replicated: a controller that becomes active starts an empty table, in which every broker counts as
// heard of at that moment. Belongs to the controller loop.
#ifndef KRAFT_CONTROLLER_SESSIONS_H
#define KRAFT_CONTROLLER_SESSIONS_H

#include "core/base/hmap.h"
#include "core/base/types.h"
#include "core/base/uuid.h"
#include "core/controller/demotion/latency.h"
#include "core/controller/forced_removal.h"
#include "core/controller/log_survey.h"
#include "core/controller/liveness_check.h"

#define SESSION_MISSED_MAX 1024  // silent brokers that one heartbeat can name
#define SESSION_FULL_DIRS_MAX 64 // log.dirs has no more

struct controller_session {
    broker_id id;               // whose
    broker_epoch epoch;         // registration that it belongs to
    mono_us heard;              // time of the last valid heartbeat (or of the table's start)
    log_offset metadata_offset; // what the broker has replayed, from its heartbeats; -1 not heard yet
    mono_us heartbeat;          // when the last one came; unlike `heard`, an extension does not move it
    mono_us unfenced;           // when it was last unfenced (or the table's start)
    mono_us disconnected;       // when its last heartbeat connection closed; 0 never
    mono_us answered;           // when it last described a log for an election; 0 never
    struct uuid contender;      // incarnation that was last refused this id
    mono_us contested;          // when it first asked
    bool contacted;             // it sends heartbeats to this controller
    bool rebalancing;           // a balance run for it was cut short by the batch limit
    bool gone; // its process is known to be dead: no session, however recent the last heartbeat
    log_offset
        shutdown_offset; // offset that all active brokers must have replayed before it may stop; -1 none
    mono_us stop_asked;  // when it first asked this controller to let it stop; 0 never
    log_offset took_over_offset;      // of the last hand-over to it
    mono_us took_over;                // when that was decided; 0 never
    struct last_removal last_removal; // from an ISR, by this controller
    struct broker_latency latency;

    enum node_liveness liveness;                  // at the last liveness check
    bool may_be_paused;                           // it is missing, but see liveness_check_may_be_paused
    broker_id missed[SESSION_MISSED_MAX];         // brokers that its last heartbeat named as silent, sorted
    uint32_t missed_count;                        // of them
    struct uuid full_dirs[SESSION_FULL_DIRS_MAX]; // in its last heartbeat
    uint32_t full_dirs_count;                     // of them
    mono_us outranked_since;                      // since when `has_successor` has held; 0 it does not

    // Of the last election_penalty_survey.
    uint32_t broken_links; // that begin or end at it
    bool blamed;           // for one of them, so its partitions were visited
    bool has_successor;    // a partition that it leads has a replica with a lower penalty
};
struct controller_sessions {
    struct hmap by_id;    // broker id -> struct controller_session
    mono_us started;      // when this controller became active
    bool repair;          // elections may be left over: the next tick looks for them
    struct hmap removals; // see forced_removals_note
    struct hmap loads;    // broker id -> struct broker_load, with one reference
    struct cluster_latency latency;
    struct log_surveys surveys; // of leaderless partitions
    uint64_t penalties_digest;  // of what the last election_penalty_survey read
};

void controller_sessions_init(struct controller_sessions *s, mono_us now);
void controller_sessions_fini(struct controller_sessions *s);
// Forgets all and starts at zero idle time: on becoming active.
void controller_sessions_reset(struct controller_sessions *s, mono_us now);
// The session of a broker's registration; made, as heard of when the table started, where there is none or it
// is an older one's.
struct controller_session *controller_session_of(struct controller_sessions *s, broker_id id,
                                                 broker_epoch epoch);
// Whether the broker has been heard of within the timeout and is not known to be gone.
bool controller_session_valid(struct controller_sessions *s, broker_id id, broker_epoch epoch, mono_us now,
                              uint32_t timeout_ms);
// A heartbeat has come, whenever it will be decided on: the session lasts. Nothing happens where there is
// none of this registration.
void controller_session_touch(struct controller_sessions *s, broker_id id, broker_epoch epoch, mono_us now);
// This controller did not run for `pause` and could hear nobody, so that time counts against no session.
void controller_sessions_extend(struct controller_sessions *s, mono_us pause, mono_us now);
void controller_session_forget(struct controller_sessions *s, broker_id id);

#endif
