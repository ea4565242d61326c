// SPDX-License-Identifier: Apache-2.0
// Writes dead letters for the records that a share group has given up on (KIP-1191).
#ifndef KRAFT_SERVER_SHARE_DEAD_LETTERS_H
#define KRAFT_SERVER_SHARE_DEAD_LETTERS_H

#include "core/share/state.h"

struct broker;
struct broker_loop;

struct dead_letter_range {
    log_offset first, last; // inclusive
    int16_t count;          // deliveries
    bool exhausted;         // reached the delivery limit; otherwise a member rejected them
};

// One attempt for a share partition that this broker leads. The struct, its group name and its ranges stay
// valid and unchanged until `done`.
struct dead_letter_write {
    struct share_key key;
    const struct dead_letter_range *ranges; // ascending; at least one
    int32_t ranges_count;
    // Called exactly once, in bounded time, on the caller's loop and never inside dead_letters_write, also
    // when the broker stops. It may free the write or start it again.
    void (*done)(struct dead_letter_write *w);
    // Out, on success: the offsets of `ranges` up to this one have their letter. An attempt writes one batch,
    // so start another for the rest.
    log_offset written_last;
    // Out: enum kafka_error. Keep the records and try again after dead_letters_backoff_ms; the cause is
    // logged.
    int16_t error;
    const char *reason; // out: explains `error` to an operator; static
};

// On the data loop `loop`.
void dead_letters_write(struct broker_loop *loop, struct dead_letter_write *w);
uint32_t dead_letters_backoff_ms(uint32_t failures); // after this many failures in a row

// Of the whole broker, since it started. Any thread.
struct dead_letter_figures {
    int64_t written;  // letters
    int64_t uncopied; // of them, those that should have had the record's key and value and do not
    int64_t attempts, failures;
};
struct dead_letter_figures dead_letters_figures(const struct broker *b);

#endif
