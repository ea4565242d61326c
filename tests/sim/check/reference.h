// SPDX-License-Identifier: Apache-2.0
// The committed metadata log as the world's observer has it: every batch that any controller applied, in
// order, and the images that replaying them gives.
//
// It is gathered from the logs of all nodes as they advance: the first node that has applied a batch gives
// it, every other one must hold the same bytes there, also on its disk after a restart (committed-prefix).
// The images are made by the production replay from the beginning, never from a snapshot.
#ifndef KRAFT_SIM_REFERENCE_H
#define KRAFT_SIM_REFERENCE_H

#include "core/metadata/image.h"
#include "core/metadata/snapshot.h"
#include "tests/sim/cluster/cluster.h"

struct reference_batch {
    log_offset base, last;     // offsets
    leader_epoch epoch;        // of it
    uint64_t index;            // Raft index of its entry; 0: not known
    uint8_t *bytes;            // whole batch
    size_t size;               // of it
    node_id by;                // who showed it first
    mono_us since_us;          // and when
    const struct image *after; // image of everything up to it; one reference
    struct image_hash hash;    // of that, where `hashed`
    bool hashed;
    bool founds; // stands for a recovery of the quorum; `last` is beyond its bytes
};

struct sim_reference;
struct sim_reference *sim_reference_new(struct sim *s);
void sim_reference_free(struct sim_reference *r);
// The node changed (enum sim_changed): takes and compares what it has applied since.
void sim_reference_look(struct sim_reference *r, struct sim_node *n, unsigned what);

size_t sim_reference_count(const struct sim_reference *r); // batches
const struct reference_batch *sim_reference_batch(const struct sim_reference *r, size_t i);
// The batch that ends at this offset; NULL: none does.
const struct reference_batch *sim_reference_ends_at(const struct sim_reference *r, log_offset last);
log_offset sim_reference_end(const struct sim_reference *r);       // offset after the last batch
log_offset sim_reference_committed(const struct sim_reference *r); // highest offset that a controller applied
const struct image *sim_reference_image(const struct sim_reference *r); // newest; borrowed, never NULL
struct image_hash sim_reference_hash(struct sim_reference *r, const struct reference_batch *b);
// No checksum covers the leader epoch of a batch: whether this broker may have read a wrong one from its own
// rotting disk. It is told so when it asks a controller for more, and stops.
bool sim_reference_epoch_may_be_wrong(const struct sim_node *n);
// A quorum was founded with this image. `batch` is a control batch at the end that stands for the step.
void sim_reference_found(struct sim_reference *r, struct slice batch, const struct image *image);
// For tests: as if a controller had applied this batch.
void sim_reference_add(struct sim_reference *r, struct slice batch);

#endif
