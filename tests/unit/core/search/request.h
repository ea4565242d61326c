// SPDX-License-Identifier: Apache-2.0
// What the controller is asked in a step, and the real operation that decides on it.
#ifndef KRAFT_TEST_SEARCH_REQUEST_H
#define KRAFT_TEST_SEARCH_REQUEST_H

#include "tests/unit/core/search/state.h"

struct controller;
struct record_list;

enum request_kind {
    REQUEST_REGISTER, // with `stop`
    REQUEST_UNFENCE,
    REQUEST_SHUT_DOWN,
    REQUEST_EXPIRE_SESSION,
    REQUEST_TICK,
    REQUEST_LAST_TICK,    // at which all waits are over
    REQUEST_DESCRIBE_LOG, // with `answer`
    REQUEST_REPORT_LOSS,  // with `answer.former_end`
    REQUEST_REPORT_INTACT,
    REQUEST_ALTER_ISR, // with the four fields from `brokers` on; without the sender, it is a hand-over
    REQUEST_ELECT_PREFERRED,
    REQUEST_SET_MIN_ISR, // with `min_isr`
    REQUEST_MOVE,        // with `brokers`
    REQUEST_CANCEL_MOVE,
};

// How a broker's last process ended, as far as the next one can tell.
enum stop_kind {
    STOP_LOSSLESS, // an orderly stop or a kill
    STOP_POWER_CUT,
    STOP_POWER_CUT_SYNCED, // the log's durability flag is set
};

// Single bytes, like a state.
struct request {
    uint8_t kind; // enum request_kind
    int8_t broker;
    uint8_t stop; // enum stop_kind
    struct answer answer;
    broker_set brokers;
    broker_set restarted;
    bool repeated;
    bool disqualifies;
    int8_t min_isr;                     // MIN_ISR_BY_FACTOR: the topic's value is deleted
    uint8_t record_epochs[RECORDS_MAX]; // set by decisions_of
};

static inline struct request request_of(enum request_kind kind, broker_id id)
{
    return (struct request){.kind = (uint8_t)kind, .broker = (int8_t)id};
}

// Appends the controller's records, and returns the error that it gives for the partition. A move lists its
// target from `first` on.
int16_t request_run(struct controller *c, const struct request *r, broker_id first,
                    struct record_list *records);

#endif
