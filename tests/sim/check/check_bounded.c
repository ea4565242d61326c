// SPDX-License-Identifier: Apache-2.0
// descriptors-and-memory-bounded: what a node holds stays under a bound that follows from the plan.
//
// Memory: a base for the process and its loops, the metadata (images share what did not change, but several
// are alive at a time), and for each client's connection what may be under way on it. Files: those of the
// metadata log, one for each segment of each partition and each cached remote chunk, and a few for jobs.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/metadata/image.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/reference.h"

#define NAME "descriptors-and-memory-bounded"
#define BASE_BYTES (48u << 20)      // a node at rest has loops, caches and a file cache
#define PEER_BYTES (6u << 20)       // what is under way to or from another machine
#define PARTITION_BYTES (64u << 10) // of a partition: state, producer states, indexes, in every image
#define BASE_FILES 64u              // metadata log, locks, what jobs hold
#define PARTITION_FILES 8u          // of a partition

struct bounds {
    struct sim *sim;
    struct most {
        uint64_t life;  // of the node
        uint64_t bytes; // highest that was seen in it
        unsigned files; // the same
    } most[SIM_NODES_MAX];
};

static void *make(struct sim *s)
{
    struct bounds *b = calloc(1, sizeof *b);
    MUST(b != NULL);
    b->sim = s;
    return b;
}

static uint64_t partitions(const struct bounds *b)
{
    const struct image *img = sim_reference_image(sim_checks_reference(b->sim->checks));
    return (uint64_t)image_partition_count(img);
}

static void check_memory(struct bounds *b, struct sim_node *n, uint64_t bytes)
{
    uint64_t peers = sim_cluster_count(b->sim->cluster) + b->sim->plan->clients_count + 2u;
    uint64_t bound = BASE_BYTES + peers * PEER_BYTES + partitions(b) * PARTITION_BYTES;
    if (bytes > bound)
        sim_fail(b->sim, NAME, "node %d holds %llu bytes of memory; %llu are bound to be enough", n->id,
                 (unsigned long long)bytes, (unsigned long long)bound);
}

static void check_files(struct bounds *b, struct sim_node *n, unsigned files)
{
    uint64_t bound = BASE_FILES + partitions(b) * PARTITION_FILES + sim_node_segments(n);
    if (files > bound)
        sim_fail(b->sim, NAME, "node %d holds %u open files; %llu are bound to be enough", n->id, files,
                 (unsigned long long)bound);
}

// Looks closer only where a node holds more than the most that was found right in this life.
static void after_event(void *state, struct sim_node *n)
{
    struct bounds *b = state;
    struct most *most = &b->most[n->index];
    uint64_t bytes = world_host_memory(n->host);
    unsigned files = world_open_files(n->host);
    if (most->life != n->life)
        *most = (struct most){.life = n->life};
    if (bytes > most->bytes) {
        check_memory(b, n, bytes);
        most->bytes = bytes;
    }
    if (files > most->files) {
        check_files(b, n, files);
        most->files = files;
    }
}

// All is calm: what was needed for a while is given back.
static void at_end(void *state)
{
    struct bounds *b = state;
    for (unsigned i = 0; i < sim_cluster_count(b->sim->cluster); i++) {
        struct sim_node *n = sim_cluster_node(b->sim->cluster, i);
        if (!n->server || n->stopped)
            continue;
        check_memory(b, n, world_host_memory(n->host));
        check_files(b, n, world_open_files(n->host));
    }
}

const struct sim_checker check_bounded = {
    .name = NAME,
    .what = "memory and open files of a node stay under a bound that follows from the plan",
    .make = make,
    .after_event = after_event,
    .at_end = at_end,
    .drop = free,
};
