// SPDX-License-Identifier: Apache-2.0
// The head of a partition's remote tier: the small record that says which objects of the store count.
//
// The same line of text stands in the metadata log, in the request that commits it, and in the store's
// marker.
#ifndef KRAFT_PROTOCOL_REMOTE_HEAD_H
#define KRAFT_PROTOCOL_REMOTE_HEAD_H

#include "core/base/types.h"
#include "core/base/uuid.h"

#define REMOTE_CLUSTER_BYTES 24              // a cluster's name in keys, with its NUL
#define REMOTE_HEAD_TEXT_BYTES 384           // a head as text, with its NUL
#define REMOTE_NUMBER_MAX ((int64_t)1 << 62) // of offsets, sizes and sequences, so that sums cannot overflow

// A directory of one partition's objects. Only one history of the metadata writes to it and deletes from it.
struct remote_place {
    char cluster[REMOTE_CLUSTER_BYTES]; // see remote_cluster_name; padded with NULs
    struct uuid topic;                  // topic id
    uint64_t branch;                    // random, never 0
};

// Names a head, or an object that was written for the commit of that sequence.
struct remote_id {
    int64_t sequence; // from 1; 0 = none
    uint64_t nonce;   // random
};

struct remote_ref {
    struct remote_place
        place;           // may be of another branch, topic or cluster than the head: it is borrowed then
    struct remote_id id; // sequence 0: no object
};

// The records [start, end) are in the store. With no objects, start == end and there is no manifest.
struct remote_head {
    struct remote_id id;        // the sequence rises with every commit
    uint64_t branch;            // where this cluster writes; 0: tiering was turned off, and the tier deleted
    uint64_t parent;            // the branch that it left because another history uses it too; 0 none
    leader_epoch generation;    // of the metadata at the commit (core/recovery/generation.h)
    leader_epoch last_epoch;    // of the batch that ends at `end`; -1 without objects
    log_offset start;           // no replica's log start stays below it; may lie inside the first object
    log_offset end;             // next offset to upload
    int64_t bytes;              // of the batches in all objects
    int64_t objects;            // that hold batches
    struct remote_ref manifest; // lists them
};

static inline bool remote_id_equal(struct remote_id a, struct remote_id b)
{
    return a.sequence == b.sequence && a.nonce == b.nonce;
}
static inline bool remote_place_equal(const struct remote_place *a, const struct remote_place *b)
{
    return a->branch == b->branch && uuid_equal(a->topic, b->topic) && strcmp(a->cluster, b->cluster) == 0;
}
static inline bool remote_head_is_off(const struct remote_head *h)
{
    return h->branch == 0;
}

// The cluster id itself if it is a short, valid name in a key, and otherwise a hash of it.
void remote_cluster_name(const char *cluster_id, char out[REMOTE_CLUSTER_BYTES]);
bool remote_cluster_name_is_valid(struct slice name);
// Reads exactly 16 lower-case hex digits.
bool remote_hex_parse(struct slice text, uint64_t *out);

// Returns the text, which lies in `out`.
struct slice remote_head_format(const struct remote_head *h, char out[REMOTE_HEAD_TEXT_BYTES]);
// False if the text is not a consistent head of a known version.
bool remote_head_parse(struct slice text, struct remote_head *out);

#endif
