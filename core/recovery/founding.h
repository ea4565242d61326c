// SPDX-License-Identifier: Apache-2.0
// The metadata that a new generation of the quorum starts from: which copy is the best, and what changes.
//
// Offsets, terms and producer ids jump past anything that the lost controllers can have handed out. Because
// of the gap in the offsets, every broker replaces its copy with the first snapshot of the new generation;
// none appends to its old log.
#ifndef KRAFT_RECOVERY_FOUNDING_H
#define KRAFT_RECOVERY_FOUNDING_H

#include "core/recovery/metadata_copy.h"

#define FOUNDING_TERM_JUMP 1000000            // weeks of failed elections, and room for 2,000 recoveries
#define FOUNDING_OFFSET_JUMP 1000000000LL     // fifteen years of an idle cluster's no-ops
#define FOUNDING_PRODUCER_IDS_PER_TERM 100000 // so that restoring one backup twice repeats no id
#define FOUNDING_EPOCH_JUMP 100000            // of leader and partition epochs

struct founding {
    const struct metadata_copy *const *copies; // all that were compared, `source` among them
    size_t count;                              // of them
    const struct metadata_copy *source;        // whose metadata is used
    leader_epoch generation;                   // from founding_generation
    bool brokers_missing;                      // a broker may have acted on records that `source` lacks
    bool restore;                              // `source` is old: see restore.h
    struct strbuf *notes;                      // takes a line for each thing that is changed or given up
};

// The copy that reaches furthest, the first among equals; NULL if none has any metadata.
const struct metadata_copy *founding_best(const struct metadata_copy *const *copies, size_t count);

// Whether `other` is a broker's copy that has something which `source` lacks, although it does not reach
// further: the two may be different histories. `why` names one difference.
bool founding_conflicts(const struct metadata_copy *source, const struct metadata_copy *other,
                        struct errmsg *why);

// The term in which to found the next generation. ERR_RANGE: the terms are used up.
int founding_generation(const struct metadata_copy *const *copies, size_t count, leader_epoch *out,
                        struct errmsg *msg);

// Whether a node may have known newer configs than the source has. Retention and compaction then wait for the
// operator, because they would delete by the old ones.
bool founding_pauses_cleanup(const struct founding *f);

// The first image of the generation; the caller owns it. ERR_RANGE: a counter is used up. ERR_INVALID.
int founding_image(const struct founding *f, struct image **out, struct errmsg *msg);

#endif
