// SPDX-License-Identifier: Apache-2.0
// A replica's part in giving up ranges (core/controller/loss/given_up.h). The repairer makes the gaps.
#ifndef KRAFT_SERVER_PARTITION_GIVE_UP_H
#define KRAFT_SERVER_PARTITION_GIVE_UP_H

#include "core/record/given_up_range.h"
#include "core/server/partition/partition.h"

struct arena;
struct image;
struct kp_describe_damage_request;
struct kp_describe_damage_response;

// Takes the partition's ranges from the image, and wakes the repairer if there are any.
void partition_set_given_up(struct partition *p, const struct image *image);
// Copies the range that overlaps the offsets [from, to) and reaches furthest. False: there is none.
bool partition_find_given_up(struct partition *p, log_offset from, log_offset to, struct given_up_range *out);
// Makes the records that the log still has in those ranges count as damaged. Blocks.
void partition_mark_given_up_damaged(struct partition *p);

// DescribeDamage. `out` is initialized. Blocks.
void partition_describe_damage(struct partition *p, const struct kp_describe_damage_request *in,
                               struct kp_describe_damage_response *out, struct arena *arena);

#endif
