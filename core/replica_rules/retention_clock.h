// SPDX-License-Identifier: Apache-2.0
// The time by which a leader expires records, and a coordinator offsets.
//
// Followers adopt their leader's log start, so one clock that is days ahead would empty every replica. The
// retention time is therefore the node's wall clock only as far as the clock of another node, a witness, has
// come too. A reading of a witness is carried forward on the monotonic clock. Without any witness, the wall
// clock counts once it has run without a jump for a while.
//
// A lone node never has a witness, and cannot tell a wrong clock from a long stop. During that while, it goes
// on from the last time that it has trusted, also across a restart. What the new time then expires is kept
// for an undo.
//
// Pure: the owner locks it and passes both clocks in.
#ifndef KRAFT_REPLICA_RETENTION_CLOCK_H
#define KRAFT_REPLICA_RETENTION_CLOCK_H

#include "core/base/types.h"

#define RETENTION_WITNESSES_MAX 8               // the most recently heard; one that agrees is enough
#define RETENTION_CLOCK_TOLERANCE_MS 60000      // clocks that differ by less agree
#define RETENTION_WITNESS_AGE_MS_MAX 86400000LL // so that a slow clock does not outlive its node for ever
#define RETENTION_WITNESS_RECENT_MS 30000       // a clock may have been set right since an older reading
#define RETENTION_JUMP_MS_MIN 3600000           // a smaller one deletes too little too early to keep it
#define RETENTION_JUMP_REMEMBERED_MS 86400000
#define RETENTION_WITNESS_CONTROLLER (-1) // whichever controller is active
#define RETENTION_TIME_NONE 0             // before every record, so that none expires

struct clock_reading {
    time_ms wall;      // of some node
    int64_t steady_ms; // this node's monotonic clock at that moment
};

// One that no witness has confirmed, but that has lasted.
struct clock_jump {
    time_ms to;       // the wall clock just after it; 0: there is none
    time_ms unjumped; // what the time would be without it
};

struct retention_clock {
    struct {
        node_id id;                   // whose clock
        struct clock_reading reading; // the last one
    } witnesses[RETENTION_WITNESSES_MAX];
    unsigned count;               // of witnesses
    struct clock_reading last;    // of this node's wall clock
    int64_t jumped_at_ms;         // monotonic time of the start, or of the last jump that was seen
    struct clock_reading trusted; // the last time that needed no wait, or has had it
    struct {
        time_ms to;                // as in struct clock_jump
        struct clock_reading from; // when it came to be trusted
    } jump;
};

void retention_clock_init(struct retention_clock *c, struct clock_reading own);
// Goes on from a time that retention_clock_trusted has returned before the restart.
void retention_clock_resume(struct retention_clock *c, time_ms stored);
// Replaces what is known of that node's clock. An impossible time is ignored.
void retention_clock_witness(struct retention_clock *c, node_id id, struct clock_reading theirs);
// At most own.wall. RETENTION_TIME_NONE: there is no witness, and the clock has started or jumped within the
// last `wait_ms`.
time_ms retention_clock_now(struct retention_clock *c, struct clock_reading own, int64_t wait_ms);
// The same, but in place of RETENTION_TIME_NONE the last such time, carried forward. Always pass the same
// wait.
time_ms retention_clock_trusted(struct retention_clock *c, struct clock_reading own, int64_t wait_ms);
struct clock_jump retention_clock_jump(const struct retention_clock *c, int64_t steady_ms); // a recent one
// How far the own clock is ahead of every witness. 0 if one agrees, or if none has been heard recently.
int64_t retention_clock_lead_ms(struct retention_clock *c, struct clock_reading own);

#endif
