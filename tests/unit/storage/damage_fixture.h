// SPDX-License-Identifier: Apache-2.0
// A log to damage, and the batches with which another replica can patch it.
#ifndef KRAFT_TESTS_STORAGE_DAMAGE_FIXTURE_H
#define KRAFT_TESTS_STORAGE_DAMAGE_FIXTURE_H

#include "storage/repair/log_patch.h"
#include "tests/unit/storage/compaction_fixture.h"
#include "tests/unit/storage/fixture.h"

#define BATCHES 40
#define RECORDS 2 // of a batch
#define PER_SEGMENT 8
#define END (BATCHES * RECORDS)

enum restart { RUNNING, STOPPED, KILLED, RESTARTS };

// A log of five segments, and the batches that another replica has.
struct replica {
    struct store store;
    struct log_owner locks;
    struct plog_owner owner;
    struct slice source;
    size_t batch_bytes;
};

void replica_init(struct replica *r, const struct batch_spec *specs, bool flushed);
// One producer. Batch 17 aborts the transaction of the batches 14 to 16, and the last one commits the others.
void init_with_abort(struct replica *r, bool flushed);
void replica_fini(struct replica *r);
void go_down(struct replica *r, enum restart how);
void come_up(struct replica *r, enum restart how);
const char *segment_path(log_offset base, const char *suffix);
void flip(struct replica *r, int batch, size_t byte, uint8_t mask);
void remove_segment(struct replica *r, log_offset base);
// Checks the whole log in steps of this size and returns the digest.
uint64_t check_all(struct replica *r, uint64_t step_bytes);
struct plog_damage only_damage(struct replica *r);
// At most `batches` of the source's batches from the one that holds `offset` on.
struct slice fetch(const struct replica *r, log_offset offset, int batches);
int try_patch(struct replica *r, log_offset offset, int fetches);
void patch_all(struct replica *r);
void assert_whole(struct replica *r);
int read_at(struct replica *r, log_offset offset, log_offset *next);
// The number of aborted transactions with records in [from, to); -1 if the log refuses to tell.
int aborted_in(struct replica *r, log_offset from, log_offset to);

#endif
