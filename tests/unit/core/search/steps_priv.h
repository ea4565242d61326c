// SPDX-License-Identifier: Apache-2.0
// What the files of the steps share.
#ifndef KRAFT_TEST_SEARCH_STEPS_PRIV_H
#define KRAFT_TEST_SEARCH_STEPS_PRIV_H

#include "tests/unit/core/search/request.h"
#include "tests/unit/core/search/steps.h"

struct taker {
    step_fn *take;
    void *data;
};

// A step to `next`, unless that has more deposed leaders than the bound allows.
void steps__offer(const struct taker *t, const struct state *next, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
// One step for each decision that the controller can make on the request.
void steps__ask(const struct taker *t, const struct state *s, struct request r, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
// Counts one more event of a kind. False if the bound allows none.
bool steps__spend(uint8_t *count, int limit);

// The steps of one broker: in each kind of bound, where faults happen, and where every change is planned.
void steps__lead(const struct taker *t, const struct state *s, broker_id id);
void steps__fail(const struct taker *t, const struct state *s, broker_id id);
void steps__act_as_planned(const struct taker *t, const struct state *s, broker_id id);

// Only in pipelined bounds, except the last.
void steps__begin_pipeline(const struct taker *t, struct state s, broker_id id, broker_id leader);
void steps__run_pipeline(const struct taker *t, const struct state *s, broker_id leader);
void steps__end_pipelines_of(struct state *s, broker_id follower);

// Whether a record is or can still be acknowledged without being committed. A planned bound ends where none
// is, since the other bounds cover committed records.
bool steps__acks_are_at_stake(const struct state *s);

#endif
