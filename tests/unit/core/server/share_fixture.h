// SPDX-License-Identifier: Apache-2.0
// Share group members at the broker of broker_fixture.h, with the test playing the share coordinator.
//
// The program is linked with share_state_send and dead_letters_write wrapped, so that both end here.
#ifndef KRAFT_TESTS_SHARE_FIXTURE_H
#define KRAFT_TESTS_SHARE_FIXTURE_H

#include "core/protocol/gen/share_fetch_request.h"
#include "core/protocol/gen/share_fetch_response.h"
#include "core/server/share/share_figures.h"
#include "core/share/state.h"
#include "core/share/window.h"
#include "tests/unit/core/server/broker_fixture.h"

#define SHARE_GROUP "orders:eu"
#define SHARE_TOPIC_ID ((struct uuid){{[3] = 60}}) // "queue", led by this broker; broker 2 is outside the ISR
#define SHARE_PARTITIONS 3
#define SHARE_STORED_BATCHES_MAX 64

typedef struct kp_share_fetch_response_partition_data share_fetched;

struct fake_coordinator {
    struct share_state states[SHARE_PARTITIONS]; // a write replaces the batches
    struct share_batch batches[SHARE_PARTITIONS][SHARE_STORED_BATCHES_MAX];
    int16_t error;        // of every call
    bool holds;           // calls wait for share_release_calls
    int reads, writes;    // that have arrived
    int16_t letter_error; // of every attempt to write dead letters
    char letters[256];    // written so far, as "0-4x1 7-7x5!" where ! is the delivery limit
};

struct member {
    struct client *client;
    struct kp_share_fetch_request request; // settings for the next fetch
    struct kp_share_fetch_request_fetch_topic topic;
    struct kp_share_fetch_request_fetch_partition partitions[SHARE_PARTITIONS];
    struct kp_share_fetch_response *response; // the last one
    char id[8];
};

extern struct fixture f;
extern struct fake_coordinator coordinator;

// cmocka's setup and teardown. Every partition starts at offset 0.
int share_start(void **unused);
int share_stop(void **unused);
void share_open_store(void); // sets f.store, which the broker uses after a restart
// A clean restart, whose image has these records too; `more` may be NULL.
void share_restart(void (*more)(struct record_list *l));
void share_release_calls(void);
void share_set(int8_t resource_type, const char *name, const char *key, const char *value); // NULL deletes
void share_set_group(const char *key, const char *value);
void share_elect(broker_id leader); // of partition 0
struct partition *share_replica(partition_id index);
struct share_figures share_figures(void);

void share_append(partition_id index, int32_t records);
void share_append_batch(partition_id index, struct slice batch);
// Partition 0. Offsets are left out before the next batch, as after compaction.
void share_append_after_gap(int32_t gap, int32_t records);
void share_append_transactional(int64_t producer_id, int32_t sequence, int32_t records);
void share_end_transaction(int64_t producer_id, bool commit);
void share_trim(log_offset log_start);

// Connects as member number 0 to 3 with the first `partitions`. Its first fetch opens the session.
struct member *member_connect(unsigned number, int32_t partitions);
void member_disconnect(struct member *m);
// Acknowledges a range of partition 0 with the member's next request. `types` has a letter for each offset,
// or one for all: gap, accept, release, reject (x), renew (n).
void member_add_ack(struct member *m, log_offset first, log_offset last, const char *types);
void member_send_fetch(struct member *m, int32_t wait_ms);
// The acquired ranges as "0-9x1 10-12x2", with "1:" before those of partition 1; or the name of an error.
const char *member_receive(struct member *m);
const char *member_fetch(struct member *m); // sends and receives, waiting up to 500 ms
void member_send_acks(struct member *m);
int16_t member_receive_acks(struct member *m); // the error of the request or of partition 0
int16_t member_ack(struct member *m, log_offset first, log_offset last, const char *types);

#endif
