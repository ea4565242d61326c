// SPDX-License-Identifier: Apache-2.0
// Adds share group clients and a model of the share coordinator to the group fixture.
//
// Topic "t" has id 1 and topic "u" id 2. A set of partitions has those of "t" in its low byte, and those of
// "u" in the next one.
#ifndef KRAFT_TESTS_UNIT_GROUP_SHARE_FIXTURE_H
#define KRAFT_TESTS_UNIT_GROUP_SHARE_FIXTURE_H

#include "core/group/share/share_requests.h"
#include "tests/unit/core/group/fixture.h"

#define SHARE_TEST(name) cmocka_unit_test_setup_teardown(name, share_setup, share_teardown)
#define SHARE_PARTITIONS 16
#define OF_U(mask) ((mask) << 8)

struct share_fixture {
    struct fixture *f;
    struct stored_state {
        bool exists;
        int32_t epoch;
        log_offset start;
    } stored[SHARE_PARTITIONS]; // by the share coordinator
    unsigned unreachable;       // partitions whose coordinator does not answer
};

// A request that may be held.
struct exchange {
    struct shard_call call;
    int16_t (*run)(struct shard *s, struct exchange *x);
    const void *in;
    void *out;
};

struct worker {
    const char *id;
    const char *topics; // one letter each; default "t"
    int32_t epoch;
    unsigned owned;
    int32_t interval_ms;   // of its last answer
    struct exchange *last; // heartbeat
};

int share_setup(void **state);
int share_teardown(void **state);

int16_t result_of(const struct exchange *x);                                // or HELD
struct share_group_action *take_action(struct share_fixture *sf);           // NULL: none
void perform(struct share_fixture *sf, const struct share_group_action *a); // applies it and sets its errors
void finish_action(struct share_fixture *sf, struct share_group_action *a);
void serve(struct share_fixture *sf); // all three, until there is no action

// It states its subscription only when it joins, unless `full`.
int16_t share_beat(struct share_fixture *sf, struct worker *w, bool full);
int16_t share_outcome(struct worker *w);
void share_join(struct share_fixture *sf, struct worker *w); // serves the actions that it waits for
void share_leave(struct share_fixture *sf, struct worker *w);

struct exchange *alter_offset(struct share_fixture *sf, const char *topic, partition_id partition,
                              log_offset start);
struct exchange *delete_offsets(struct share_fixture *sf, const char *topic);
struct exchange *delete_group(struct share_fixture *sf);
int16_t altered(const struct exchange *x); // the error of the request, or else of its partition
int16_t deleted(const struct exchange *x); // likewise, of its topic
unsigned stored_partitions(const struct share_fixture *sf);

#endif
