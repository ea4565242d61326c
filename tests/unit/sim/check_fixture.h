// SPDX-License-Identifier: Apache-2.0
// One checker alone: nodes that are made up, notes that a test sends, and sim_fail caught.
#ifndef KRAFT_TESTS_CHECK_FIXTURE_H
#define KRAFT_TESTS_CHECK_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
#include "raft/quorum_impl.h"
#include "tests/sim/check/checkers.h"

#define FIXTURE_NODES 4

struct check_fixture {
    struct sim sim;                           // the run
    struct plan plan;                         // empty
    struct sim_node node[FIXTURE_NODES];      // ids 1 ..; up, of both roles
    struct quorum *quorum[FIXTURE_NODES];     // zeroed
    struct mlog log[FIXTURE_NODES];           // of them
    unsigned active;                          // index of the active controller
    const struct image *image[FIXTURE_NODES]; // what sim_node_image answers; one reference each
    const struct sim_checker *table[2];       // the one checker
    jmp_buf escape;                           // of sim_fail
    bool armed;                               // a failure is expected
    char failed[64];                          // checker that called sim_fail; empty: none
    char reason[512];                         // its words
};

void check_fixture_init(struct check_fixture *f, const struct sim_checker *checker);
void check_fixture_fini(struct check_fixture *f);
void check_event(struct check_fixture *f, unsigned node); // an event ran on the node
void check_note(struct check_fixture *f, const struct sim_note *n);
// Writes a file of a node's disk; durable: synced, with its name.
void check_write(struct check_fixture *f, unsigned node, const char *path, struct slice bytes, bool durable);

// A batch as clients write it: numbers first .. first + count - 1 of a client in a partition. malloc'd.
struct slice check_batch(int client, int32_t partition, uint64_t first, uint32_t count, log_offset base,
                         leader_epoch epoch);
// What clients of topic "t" (id {1}), partition 0, see: sent, answered at an offset, read.
void check_sent(struct check_fixture *f, int client, uint64_t first, uint32_t count);
void check_acked(struct check_fixture *f, int client, uint64_t first, uint32_t count, log_offset at,
                 bool flushed);
void check_read(struct check_fixture *f, int reader, int client, uint64_t first, uint32_t count,
                log_offset at, leader_epoch epoch);
void check_down(struct check_fixture *f, unsigned node, enum sim_cause cause);
void check_end(struct check_fixture *f);
// Puts a metadata batch of these records into the committed log.
struct metadata_record;
void check_commit(struct check_fixture *f, leader_epoch epoch, const struct metadata_record *records,
                  unsigned count);
#define CHECK_TOPIC ((struct uuid){{1}})
void check_commit_topic(struct check_fixture *f); // topic "t" of one partition on node 0 (broker 1)
void check_commit_named_topic(struct check_fixture *f, const char *name);

// The statement makes the run fail by this name.
#define assert_caught_as(f, name, statement)                                                                 \
    do {                                                                                                     \
        (f)->armed = true;                                                                                   \
        (f)->failed[0] = 0;                                                                                  \
        if (setjmp((f)->escape) == 0) {                                                                      \
            statement;                                                                                       \
        }                                                                                                    \
        (f)->armed = false;                                                                                  \
        assert_string_equal((f)->failed, name);                                                              \
    } while (0)
// The same by the name of the checker.
#define assert_caught(f, statement) assert_caught_as(f, (f)->table[0]->name, statement)

#endif
