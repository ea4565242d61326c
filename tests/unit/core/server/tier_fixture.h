// SPDX-License-Identifier: Apache-2.0
// Simulated nodes that share a bucket in memory, with one tiered partition, t-0: verbs for the tests.
#ifndef KRAFT_TESTS_TIER_FIXTURE_H
#define KRAFT_TESTS_TIER_FIXTURE_H

#include "core/server/tier/tier_figures.h"
#include "storage/store/store_impl.h"
#include "storage/tier/footer.h"
#include "tests/unit/core/server/node_fixture.h"

#define BUCKET_OBJECTS_MAX 4096
#define TIER_VALUE_BYTES 400 // of a record
#define TIER_PER_SEGMENT 2   // records
#define TIER_DELAY_MS 5000   // before anything is deleted
#define TIER_LEASE_MS 2000   // kraft.remote.log.presence.interval.ms
#define TIER_SETTLE_MS 60000 // enough for uploads, sweeps and deletions

struct bucket {
    struct object_store store; // first, so that pointers convert
    struct bucket_object {
        char key[REMOTE_KEY_BYTES];
        struct slice bytes; // malloc'd
    } objects[BUCKET_OBJECTS_MAX];
    unsigned count;
    unsigned calls;                      // so far, without the next and those about the identity
    unsigned lease_calls;                // about leases
    unsigned failing_call;               // the call of this number fails; 0 none
    bool failure_lands;                  // but takes effect
    bool down;                           // every call fails
    bool refuses_deletes;                // those fail
    void (*on_put)(const char *key);     // after it, inside the node; may be NULL
    void (*on_removal)(const char *key); // before it, inside the node; may be NULL
};
extern struct bucket bucket;
extern struct nodes nodes;

void bucket_put(const char *key, struct slice bytes);
void bucket_lose(const char *part); // removes the objects whose keys contain this
bool bucket_is_empty(void);         // apart from its identity
bool bucket_has(const char *key);
unsigned bucket_count(const char *part); // of keys that contain this

// One combined node (`brokers` 0), or a controller and brokers. `configs` of the topic: "key=value
// key=value".
void tier_start(unsigned brokers, const char *properties, const char *configs);
int tier_teardown(void **state);
int16_t tier_configure(const char *configs);
void tier_configure_brokers(const char *configs);
void tier_delete_topic(void);
void tier_delete_topic_at(struct sim_node *broker);
void tier_delete_records(log_offset below);
void tier_produce(unsigned records);
void tier_produce_keys(const char *keys); // a record for each character
void tier_produce_idempotent(int64_t producer, int32_t sequence);
void tier_produce_in_transaction(int64_t producer, int32_t sequence);
void tier_end_transaction(int64_t producer, bool commit);
void tier_run(uint64_t ms);

struct sim_node *tier_leader(void); // waits for one
struct remote_head tier_head(void); // as committed; zero without one
struct remote_place tier_place(void);
log_offset tier_log_start(void);
log_offset tier_local_start(void);
struct tier_figures tier_figures(void);

// All segments of the head, read and checked: they follow each other, and hold every offset once.
const struct remote_entry *tier_segments(void);
struct remote_footer tier_footer(const struct remote_entry *segment);
// The same, and the bucket holds nothing but the head's objects, its head copy, the topic object, its
// identity and leases.
void tier_check_exact(void);

#endif
