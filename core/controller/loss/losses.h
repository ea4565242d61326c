// SPDX-License-Identifier: Apache-2.0
// The partitions that have lost committed records, until an operator confirms that. A crash that proves
// nothing is stored in the same way, but is only a possible loss, which ends by itself.
//
// A partition has at most one loss of each cause; a later one takes in the earlier. Losses are private state
// (private_state.h), so nodes of every release keep them in their snapshots. Those of a deleted topic are
// obsolete at once, and are swept later.
#ifndef KRAFT_CONTROLLER_LOSSES_H
#define KRAFT_CONTROLLER_LOSSES_H

#include "core/metadata/private_state.h"

// The causes. They are stored and sent as these words, so a node also lists those of a later release.
#define LOSS_UNCLEAN_ELECTION "unclean_election" // `broker` leads, although another replica may have more
#define LOSS_UNCLEAN_SHUTDOWN "unclean_shutdown" // no copy is known to have what `broker` had not flushed
#define LOSS_LOG_LOST "log_lost"                 // the last whole copy, on `broker`, is gone or shorter
#define LOSS_TRUNCATED "truncated"               // `broker` has cut committed records that its leader lacks
#define LOSS_UNKNOWN_OUTCOME "unknown_outcome"   // `broker` has aborted what may have been committed
#define LOSS_GIVEN_UP "given_up" // an operator has given up damaged records; `broker` led then

struct record_loss {
    struct uuid topic_id;
    partition_id partition;
    struct slice cause;
    log_offset id;    // metadata offset of its record, so a later loss has a higher one
    time_ms time;     // when the controller learned of it
    broker_id broker; // see the causes
    log_offset from;  // the first offset that may be lost; -1 not known
    log_offset to;    // the offset after the last one that is known to be lost; -1 not known
};

#define POSSIBLE_LOSS_MS (24LL * 3600 * 1000) // after which a possible loss ends

static inline bool loss_is_only_possible(struct slice cause, log_offset to)
{
    return slice_equal_str(cause, LOSS_UNCLEAN_SHUTDOWN) && to < 0;
}

// Appends the record of a loss.
void loss_store(struct record_list *records, const struct image *image, struct record_loss loss);
// Appends the record that deletes it.
void loss_delete(struct record_list *records, const struct record_loss *loss);
// False: the partition has no loss of this cause. *out points into the image.
bool loss_find(const struct image *image, struct uuid topic, partition_id index, struct slice cause,
               struct record_loss *out);
// Whether the record stores or deletes a loss. Of a deleted one, *out has only the partition and the cause.
bool loss_of_record(const struct kp_config_record *r, struct record_loss *out);

// The losses of the partitions that exist, by topic name, partition and id. They point into the image.
struct record_loss *losses_list(const struct image *image, struct arena *arena, int32_t *count);
// Whether a stored loss was only possible, and has ended.
bool loss_has_lapsed(struct private_section s, struct image_config_entry e, time_ms now);

#endif
