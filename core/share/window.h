// SPDX-License-Identifier: Apache-2.0
// The delivery window of a share partition: which member holds which records, and which are finished.
//
// A pure decider. The window is a sorted array of runs that cover [start, end) without gaps.
//
//   AVAILABLE --acquire--> ACQUIRED --accept--> ACKNOWLEDGED
//   ACQUIRED --release, expiry--> AVAILABLE, or as a reject at the delivery limit
//   ACQUIRED --reject--> ARCHIVING --dead letter written--> ARCHIVED     (ARCHIVED at once without a topic)
//   AVAILABLE --aborted, compacted, trimmed--> ARCHIVED
//
// Without a delivery limit, a record that is available again may have to wait out a *delay*, which grows with
// its delivery count. Only the count is stored, so a window that is loaded offers such a record at once.
//
// Acquiring and renewing take effect at once and are not stored. Every other change is pending until a state
// write has stored it, and nobody can acquire or acknowledge those records meanwhile. If the write fails, a
// member's acknowledgement is rolled back; the broker's own changes go into the next write.
#ifndef KRAFT_SHARE_WINDOW_H
#define KRAFT_SHARE_WINDOW_H

#include "core/base/arena.h"
#include "core/base/types.h"
#include "core/share/counters.h"
#include "core/share/state_batch.h"

#define WINDOW_NO_OFFSET INT64_MAX
#define WINDOW_NO_DEADLINE UINT64_MAX
#define WINDOW_DELAY_MS_MIN 100   // after a record's second failed delivery; it doubles with each further one
#define WINDOW_DELAY_MS_MAX 30000 // also bounds the rate of state writes for a record that always fails
// The count stops here. It is an int16 on the wire, and a leader of Kafka must be able to raise it.
#define WINDOW_COUNT_MAX 32000
// A record that has failed this often is *stuck*. Its delays add up to 51 s, more than a short outage.
#define WINDOW_STUCK_FAILURES 11

// The acknowledge types of the protocol.
enum window_ack_type {
    WINDOW_ACK_GAP,
    WINDOW_ACK_ACCEPT,
    WINDOW_ACK_RELEASE,
    WINDOW_ACK_REJECT,
    WINDOW_ACK_RENEW
};

typedef uint64_t window_holder; // stands for a member

// The group's settings. They may differ from one call to the next.
struct window_rules {
    int32_t locks_max;      // offsets from the start offset on that may be in use
    int32_t lock_ms;        // how long a member holds a record
    int32_t delivery_limit; // deliveries of one record; 0: there is no limit
    bool renewable;         // locks may be renewed
    bool dead_letters;      // the group has a dead-letter topic
};

struct window_run {
    log_offset first, last; // inclusive
    mono_us deadline;       // ACQUIRED: when the lock expires. AVAILABLE: when the delay ends; 0 none
    window_holder holder;   // ACQUIRED: who holds it
    int32_t span;   // records that were first delivered together; throttled deliveries are parts of it
    int16_t count;  // deliveries so far
    uint8_t state;  // enum share_delivery_state
    uint8_t change; // enum window_change; why it is pending, or 0
    uint8_t next;   // pending: the state after the write
    bool sent;      // pending: the write in flight has it
    bool exhausted; // on its way to ARCHIVED because of the delivery limit
};

struct window {
    log_offset start;               // everything below it is finished
    log_offset end;                 // nothing from here on has been touched
    log_offset log_start;           // as of the last window_trim
    struct window_run *runs;        // NULL while the window is empty
    uint32_t runs_count, runs_cap;  // used, room
    bool unwritten;                 // a write is due
    bool restate;                   // a write has failed, so the next one repeats the whole window
    struct share_counters counters; // since window_init
};

// Replaces the window's contents by stored state; keeps the counters. `w` is zeroed before the first call.
// Gaps between the batches become available, and whatever cannot be right is ignored.
void window_load(struct window *w, log_offset start, const struct share_batch *batches, int32_t count,
                 const struct window_rules *rules);
void window_fini(struct window *w);

// ---- acquiring (window_acquire.c)

// Consecutive offsets that a member has acquired.
struct window_range {
    log_offset first, last;
    int16_t count; // deliveries, this one included
};

// One fetch from one window. Fill the first part, call window_acquire and window_skip for batches in
// ascending order until `done`, and then window_claim_end.
struct window_claim {
    const struct window_rules *rules;
    struct arena *arena; // for `ranges`
    window_holder holder;
    mono_us now;
    int64_t records_left;  // that the member still wants; below 0 if a batch was larger
    int32_t range_records; // a range that has this many ends with its batch
    bool exact;            // never exceed records_left or the lock limit, even within a batch

    bool done;                   // nothing more can be acquired
    struct window_range *ranges; // ascending
    int32_t ranges_count, ranges_cap;
    int64_t throttle_left; // above 0: records that a throttled delivery may still take
};

// The first offset from `from` on that can be acquired if the log has it, or WINDOW_NO_OFFSET.
log_offset window_next(const struct window *w, log_offset from, const struct window_rules *rules);
// Acquires what it can of a batch, and returns whether that was anything. `first` is at most w->end.
bool window_acquire(struct window *w, struct window_claim *c, log_offset first, log_offset last);
void window_claim_end(struct window *w, const struct window_claim *c);
// Archives the available offsets of a range that has no records to deliver. `first` is at most w->end.
void window_skip(struct window *w, log_offset first, log_offset last);
// Archives what lies below the log start, except for records that wait for their dead letter.
void window_trim(struct window *w, log_offset log_start);

// ---- giving back (window_acknowledge.c)

struct window_ack {
    log_offset first, last;
    const int8_t *types; // enum window_ack_type: one for all offsets, or one for each
    int32_t types_count;
};

struct window_verdict {
    int16_t error;       // enum kafka_error; the window is unchanged if it is set
    bool pending;        // the outcome is that of the next write
    const char *message; // explains `error`; static
};

// Checks the form of a partition's acknowledgements. `renewing`: the request says that it renews locks.
struct window_verdict window_check_acks(const struct window_ack *acks, int32_t count, bool renewing);
// Applies acknowledgements that have passed window_check_acks: all of them or none.
struct window_verdict window_acknowledge(struct window *w, window_holder holder,
                                         const struct window_ack *acks, int32_t count,
                                         const struct window_rules *rules, mono_us now);
// Releases a member's records when its session ends. Returns whether that made anything pending.
bool window_abandon(struct window *w, window_holder holder, const struct window_rules *rules);
// Releases the records whose lock has expired, ends the delays that are over, and returns the next deadline.
mono_us window_expire(struct window *w, const struct window_rules *rules, mono_us now);

// ---- storing (window_store.c)

struct window_write {
    log_offset start;            // once this write is stored
    int32_t complete;            // finished offsets from there on
    struct share_batch *batches; // ascending; NULL if there are none, else the caller frees it with mem_free
    int32_t batches_count;
};

// Takes all pending changes into one write. window_write_end must follow before the next one.
struct window_write window_write_begin(struct window *w);
// The delays of the records that the write has made available begin `now`.
void window_write_end(struct window *w, bool stored, const struct window_rules *rules, mono_us now);

// The first run from `from` on whose dead letters are due, or NULL. Valid until the window changes.
const struct window_run *window_next_letters(const struct window *w, log_offset from);
// Archives records of such runs. `written` is false if the group no longer has a dead-letter topic.
void window_letters_done(struct window *w, log_offset first, log_offset last, bool written);

// ---- looking (window.c)

struct window_summary {
    int64_t acquired, archiving, finished; // offsets of the window in these states
    const struct window_run *oldest;       // the first acquired run, or NULL; valid until the window changes
    const struct window_run *stuck;        // the first run that is stuck, likewise
};
struct window_summary window_summarize(const struct window *w);
bool window_is_held_by(const struct window *w, window_holder holder);
// Whether the stored state says all that the window does.
bool window_is_settled(const struct window *w);

#endif
