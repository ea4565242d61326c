// SPDX-License-Identifier: Apache-2.0
// The limits of the raft room, each with its reason.
#ifndef KRAFT_RAFT_LIMITS_H
#define KRAFT_RAFT_LIMITS_H

#include "raft/quorum.h"

#define RAFT_APPEND_BYTES_MAX                                                                                \
    (1024 * 1024) // entries of one AppendEntries message: a heartbeat waits for at most this
#define RAFT_APPEND_ENTRIES_MAX 4096 // entries of one message; more than the library ever sends at once
#define RAFT_INFLIGHT_ENTRIES 1024   // entries sent to a peer without an answer
#define RAFT_PEER_QUEUE_BYTES_MAX                                                                            \
    (16u << 20) // bytes queued to one peer; what comes on top is dropped (the library repeats)
#define RAFT_DIAL_TIMEOUT_MS 2000    // resolve and connect
#define RAFT_TURN_AWAY_MS 3000       // outlasts the pause after which a refused controller registers again
#define RAFT_HELLO_TIMEOUT_MS 5000   // a connection that has not shaken hands by then is closed
#define RAFT_SNAPSHOT_RETRY_MS 10000 // pause after a snapshot that could not be written
#define RAFT_SNAPSHOT_LOOK_MS 10000  // a snapshot that many fetch at once is looked at this often
#define RAFT_DIAL_RETRY_MS_MIN 20    // pause before the second dial
#define RAFT_DIAL_RETRY_MS_MAX 1000  // pauses double up to here
#define RAFT_DIAL_REFUSED_MS 15000 // pause after a refused hand-shake: somebody has to change a setting first
#define RAFT_STRANGERS_MAX 64      // peers that are no members and have gone, until they are forgotten
#define RAFT_HELLO_BYTES_MAX 2048  // longest hand-shake frame
#define RAFT_WHY_BYTES_MAX 512     // longest reason in a refusal
#define RAFT_SNAPSHOT_CHUNK_BYTES_MAX (1u << 20) // largest chunk of a snapshot that is served at once
#define RAFT_SNAPSHOT_CHUNK_BYTES_MIN 4096       // smallest chunk that is worth a round trip
#define RAFT_CATCH_UP_ROUND_MS (10u * 60 * 1000) // a new voter may need this long for one snapshot
#define RAFT_PROMOTEE_AWAY_MS 10000    // without a connection, until a new voter is not waited for any longer
#define RAFT_REMOVAL_WAIT_MS 3000      // for the voters that a removal leaves to store one entry
#define RAFT_TRAILING_BYTES (2u << 20) // entries before a snapshot kept in memory for peers that lag a little
#define RAFT_TRAILING_ENTRIES_MAX 4096 // the same, in entries
#define RAFT_GROUP_PIECES_MAX 512      // pieces of one write of the log thread
#define RAFT_RESERVE_STEP_BYTES (4u << 20) // space reserved ahead of the log end
#define RAFT_RESERVE_LEFT_BYTES (1u << 20) // of it, below which more is reserved
#define RAFT_INDEX_INTERVAL_BYTES                                                                            \
    4096 // one sparse index entry per this many bytes, as Kafka's index.interval.bytes
#define RAFT_READ_BYTES_MIN                                                                                  \
    (2 * RAFT_INDEX_INTERVAL_BYTES)    // holds a usual batch behind an entry of the index
#define RAFT_READ_BYTES_MAX (1u << 20) // read and checked at once for an observer: a heartbeat waits for it
#define RAFT_ROLL_AT_SNAPSHOT_BYTES                                                                          \
    (1u << 20) // an active segment above this is rolled when a snapshot was made, so that it can be pruned
#define RAFT_TAKE_OVER_RETRY_MS 5    // pause between attempts to stand at once
#define RAFT_TAKE_OVER_RANK_MS 50    // head start of each rank before the next one
#define RAFT_TAKE_OVER_AGAIN_MS 300  // per rank, until a split vote is repeated
#define RAFT_VOTE_MS_SLOW 100        // from here on, a candidate prepares for its victory
#define RAFT_VOTE_MS_MAX 2500        // that an election allows for storing a vote
#define RAFT_TAKE_OVER_TRIES 20      // attempts before the election timeout is left to do it
#define RAFT_SILENCE_POLLS 10        // of the owner per `silence_ms`, while the leader sends nothing
#define RAFT_SILENCE_POLLS_MAX 100   // in all; by then the election timeout has taken over
#define RAFT_SILENCE_MUTE 3          // times `silence_ms` without answers, after which a leader sends again
#define RAFT_SILENCE_ROUNDS 2        // early candidacies after a leader fell silent
#define RAFT_SUCCESSOR_TICKS 3       // within which a successor must have answered the leader
#define RAFT_TRANSFER_REMIND_TICKS 5 // half of a transfer's time
#define RAFT_HOLD_BACK_ELECTIONS 3   // election timeouts in which a better voter can win
#define RAFT_HAND_OVER_PAUSE_MS_MIN 2000  // between hand-overs for one fault, since each stops proposals
#define RAFT_HAND_OVER_PAUSE_MS_MAX 60000 // the pauses double up to here
#define RAFT_CUT_OFF_MS 50        // for a leader that closed its connection to be heard again, or a successor
#define RAFT_CUT_OFF_ELECTIONS 3  // election timeouts for a first leader to be heard
#define RAFT_CLOCK_STEP_TICKS 3   // a longer gap in this member's own running counts as that long
#define RAFT_UPGRADE_WAIT_MS 5000 // for the first dynamic snapshot, before an upgrade is answered without it
#define RAFT_NO_QUORUM_MS 5000    // without a majority, until the first warning: voters seldom start together
#define RAFT_NO_QUORUM_AGAIN_MS 30000 // between further warnings
#define RAFT_INTRODUCTION_TICKS 2     // after a start, for the voters that are up to connect
#define RAFT_OBJECTION_ELECTIONS 4    // election timeouts for the voter with the longest log to stand twice
#define RAFT_FALL_BACK_TICKS 3        // of answers below a peer's match index, until the leader believes them
#define RAFT_SALVAGE_ROUNDS 6         // loads at one start: each may find another kind of damage
#define RAFT_TERM_MAX (INT32_MAX / 2) // a term is a leader epoch; nobody has counted further
#define RAFT_OFFSET_MAX (1LL << 61)   // far above any log; its position is still a valid index
#define RAFT_REPLACED_LOGS_MAX 10000  // kept by recoveries in one directory
#define RAFT_KAFKA_RESPONSE_BYTES_MAX (1u << 20) // of a Kafka voter, on the wire and decoded
#define RAFT_OUTBID_TERMS 8 // above a Kafka voter's epoch, which may go on rising during the election
#define RAFT_OUTBID_PAUSE_MS_MAX 30000         // pauses between such elections double up to here
#define RAFT_MARK_SYNC_MS 1000                 // the mark is synced this often
#define RAFT_SNAPSHOT_BATCH_BYTES (512u << 10) // a batch of a checkpoint is ended past this

_Static_assert(RAFT_APPEND_BYTES_MAX + QUORUM_BATCH_BYTES_MAX <
                   QUORUM_FRAME_BYTES_MAX + RAFT_APPEND_BYTES_MAX,
               "the largest batch fits into a frame");

#endif
