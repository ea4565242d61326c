// SPDX-License-Identifier: Apache-2.0
// Decides how a follower keeps several fetches in flight, and when its leader answers them. Pure.
//
// With one fetch in flight, a record that just misses a response waits a round trip for the next fetch and
// another for its acknowledgement, and each round trip carries at most replica.fetch.max.bytes. So a distant
// follower leaves several fetches waiting at the leader, which answers the oldest when it has new records:
//
//   leader    [0,5) sent   [5,7) sent   [7,9) sent   hears 5      hears 7      hears 9
//   follower                 has 5        has 7        has 9
//
// - Every fetch reports the follower's position, and the leader takes that in at once. Only that position
//   counts for the high watermark, the ISR and the check for divergence.
// - The leader reads at a *cursor*, where its last response for the partition ended. It keeps the cursor only
//   while the follower asks it to *read on*, and while its own log is not cut.
// - A response names the offset that it answers. The follower acts on it only if its log ends there. After
//   anything but a whole append it asks for a new start, and ignores what the leader sent before it heard so.
// - The *depth* is the number of fetches that may wait. It follows the round trip, and is one for a near
//   or idle follower, which then fetches as in Kafka. The leader spreads its answers, so that a burst of
//   appends does not use up the fetches and leave none for the rest of the round trip.
// - A near follower that syncs has a depth of two (synced_writes.h). It keeps one fetch waiting, and the
//   other place is for the fetch that reports a sync, so that the leader need not answer one to make room.
// - The *window* limits the bytes that are on their way. It shrinks when they queue up on a narrow link.
#ifndef KRAFT_REPLICA_FETCH_PIPELINE_H
#define KRAFT_REPLICA_FETCH_PIPELINE_H

#include "core/base/types.h"
#include "core/protocol/kraft_tags.h"

#define PIPELINE_DEPTH_MAX 32                // a record then waits a thirtieth of a round trip at most
#define PIPELINE_WINDOW_BYTES_MAX (16 << 20) // 500 MB/s at 30 ms, and what any connection may hold

struct partition_state;

// ---- the follower ----

// Of one connection. All zeros at first.
struct pipeline_follower {
    mono_us round_trip;   // without the time for which the leader held the fetch; 0 not known
    unsigned samples;     // of the round trip; saturates
    int64_t window_bytes; // beyond the least window
    int64_t read_bytes;   // `sent_bytes` of the last response
    mono_us busy_until;   // it has lately had records
    bool is_supported;    // by the leader
    struct {
        mono_us began;      // with its first sample
        mono_us least;      // of its samples
        unsigned samples;   // number of them
        bool had_idle_link; // one of them waited behind no records
    } period;               // after which the round trip may rise
};

// How long the response took, without the time for which the leader held the fetch.
mono_us pipeline_transit_us(const struct kp_pipeline_response *r, mono_us now);
// A response has brought `bytes` of records, of which the follower had to drop `dropped_bytes`.
void pipeline_follower_answered(struct pipeline_follower *p, const struct kp_pipeline_response *r,
                                size_t bytes, size_t dropped_bytes, mono_us now);
// What the link calls for, and the follower's syncs if it `syncs`. The caller sets the serial, and may lower
// the depth and the window.
struct kp_pipeline_request pipeline_follower_request(const struct pipeline_follower *p, bool syncs,
                                                     mono_us now);
// How many fetches a follower keeps in flight when it has nothing to report.
unsigned pipeline_waiting_fetches(const struct kp_pipeline_request *r);
// Whether the leader must hear at once what the follower has read since its last fetch, for the window's
// sake.
bool pipeline_follower_must_report(const struct pipeline_follower *p, const struct kp_pipeline_request *last);

// What a follower knows of the leader's cursor for one partition.
struct follower_cursor {
    log_offset sent_end;   // where the leader reads on; -1: the next fetch has it start anew
    uint64_t first_serial; // of the fetch that last did so
};

// No response that is on its way can be used. `next_serial` is that of the next fetch.
static inline void follower_cursor_reset(struct follower_cursor *c, uint64_t next_serial)
{
    *c = (struct follower_cursor){-1, next_serial};
}

// Whether the follower has appended all that the leader has sent it so far, and nothing else.
static inline bool follower_cursor_is_at(const struct follower_cursor *c, log_offset log_end)
{
    return c->sent_end == log_end;
}

// Whether a response with this serial was made before the leader started anew, and must be ignored.
static inline bool follower_cursor_is_newer(const struct follower_cursor *c, uint64_t serial)
{
    return serial < c->first_serial;
}

// A fetch of a pipeline names the partition. Returns whether it asks the leader to read on.
bool follower_cursor_ask(struct follower_cursor *c, log_offset log_end, uint64_t serial);
// Returns whether the follower acts on an answer. Unless the cursor is at its log end afterwards, it resets
// it.
bool follower_cursor_take(struct follower_cursor *c, struct kp_span span, log_offset log_end, bool is_error);

// ---- the leader ----

// Of one fetch session. All zeros at first.
struct pipeline_leader {
    struct kp_pipeline_request newest; // that it has taken in; a depth of 0: the follower sends none
    mono_us arrived;                   // when that came
    int64_t sent_bytes;                // of records, counted on from the follower's `read_bytes`
    mono_us spread_until;              // when the answers so far would end at one for each interval
};

// Takes in a fetch. The values are the peer's, so they are bounded here.
void pipeline_leader_take(struct pipeline_leader *p, struct kp_pipeline_request r, mono_us arrived);
static inline bool pipeline_leader_is_on(const struct pipeline_leader *p)
{
    return p->newest.depth > 1;
}
// Whether records must wait until the follower has read some. One response may always be on its way.
bool pipeline_leader_window_is_full(const struct pipeline_leader *p, bool is_short_of_memory);
// How long records should wait so that the answers are spread; 0 not.
mono_us pipeline_leader_delay_us(const struct pipeline_leader *p, mono_us now);
// Counts an answer with `bytes` of records, and returns what it tells the follower.
struct kp_pipeline_response pipeline_leader_answer(struct pipeline_leader *p, size_t bytes, mono_us now);

// Where a leader reads for one partition of a session.
struct fetch_cursor {
    log_offset offset; // -1: at the follower's position
    uint32_t cuts;     // of the leader's log when it was read
    bool has_reported; // a read has counted the position that a fetch last named
};

#define FETCH_CURSOR_NONE ((struct fetch_cursor){.offset = -1})

// Puts the cursor where the next read begins, for a follower that has reported `position`.
void fetch_cursor_seek(struct fetch_cursor *c, const struct partition_state *s, log_offset position);
// Whether a read counts the `position` of follower `id`. Call it after the seek.
bool fetch_cursor_report(struct fetch_cursor *c, const struct partition_state *s, broker_id id,
                         log_offset position);

#endif
