// SPDX-License-Identifier: Apache-2.0
// Drives one group shard with a manual clock and an in-memory log. The group is "g"; topic "t" has 6
// partitions.
#ifndef KRAFT_TESTS_UNIT_GROUP_FIXTURE_H
#define KRAFT_TESTS_UNIT_GROUP_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/config/values.h"
#include "core/group/group.h"
#include "tests/unit/core/metadata/history.h"

#define GROUP SLICE_LIT("g")
#define PARTITIONS 6
#define ALL 0x3FU // sets of partitions are bit masks
#define SESSION_MS 45000
#define REBALANCE_MS 20000
#define HELD (-2) // result of a call that has no answer yet
#define GROUP_TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

struct fixture {
    struct history metadata; // its arena also holds all answers
    struct config_values config;
    struct shard *shard;
    struct shard_twin *replayed; // has every record, and must equal `shard` after each step
    bool unchecked;              // skips that comparison, which is slow
    struct image *image;         // the shard's
    struct strbuf log;           // batches written so far
    struct request_context ctx;
    struct kp_unknown_tags topic_tags; // of the requests that write offsets
};

// A client of either protocol. The verbs update it from the answers, as a real client would.
struct client {
    struct slice id;
    const char *instance;     // NULL: dynamic
    const char *protocols[3]; // classic; default "range"
    const char *type;         // classic; default "consumer"
    const char *regex;        // consumer protocol; default: topic "t" by name
    int32_t epoch;            // or generation
    unsigned owned;
    int64_t producer;        // if not 0, it commits inside the transaction of this producer
    struct shard_call *call; // its last join or sync
    bool syncing;            // which of the two
    struct kp_join_group_response *joined;
    struct kp_sync_group_response *synced;
};

int fixture_setup(void **state);
int fixture_teardown(void **state);
int16_t settle(struct fixture *f, int16_t result); // ends a step: logs and checks its records
void configure(struct fixture *f, const char *key, const char *value); // restarts the shard
void advance(struct fixture *f, int64_t ms);
void reload(struct fixture *f, bool compact); // a new coordinator takes over
void publish(struct fixture *f);              // shows f->metadata to the shard
void add_topic(struct fixture *f, const char *name, uint64_t id, int32_t partitions);
// Makes the topic "t" a copy, and has further offsets come from a mirror that means the topic of this id.
void act_as_mirror(struct fixture *f, uint64_t meant, bool promoted);
struct shard_call *new_call(struct fixture *f, int16_t version);

int16_t join(struct fixture *f, struct client *c);       // repeats after MEMBER_ID_REQUIRED
int16_t sync_group(struct fixture *f, struct client *c); // a leader deals out the partitions in turn
int16_t outcome(struct fixture *f, struct client *c);    // of its join or sync
int16_t heartbeat(struct fixture *f, const struct client *c);
int16_t leave(struct fixture *f, const struct client *c);
void form_group(struct fixture *f, struct client *leader, struct client *follower); // generation 2
int16_t beat(struct fixture *f, struct client *c); // a full ConsumerGroupHeartbeat

int16_t commit(struct fixture *f, const struct client *c, const char *topic, partition_id partition,
               log_offset offset); // `c` NULL: no member
log_offset committed(struct fixture *f, const char *topic, partition_id partition);
const char *rebalance_causes(struct fixture *f); // "COUNT: NEWEST; OLDER; ..."
const char *listed_as(struct fixture *f);        // "TYPE STATE", or "absent"

#endif
