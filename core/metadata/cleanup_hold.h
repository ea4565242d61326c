// SPDX-License-Identifier: Apache-2.0
// Pauses the retention and compaction of single topics, until the operator resumes the cluster's cleanup.
//
// A topic from a backup has old records, which its retention would delete before anybody has seen them. The
// pause of the whole cluster would prevent that too, but the other topics would then fill the disks.
//
// The cluster has at most one hold, named by the metadata offset at which it began. A topic is held while it
// names that hold. So one record releases any number of topics.
//
// A mirror's copy is held while its source's cleanup rests. Otherwise a switch would start the retention, and
// the old source would follow those deletions. A resume passes over copies, drills and unfinished restores:
// they stay held whichever hold they name, and join the cluster's hold when they become ordinary topics.
#ifndef KRAFT_METADATA_CLEANUP_HOLD_H
#define KRAFT_METADATA_CLEANUP_HOLD_H

#include "core/metadata/image.h"
#include "core/metadata/record_list.h"

bool cleanup_hold_covers(const struct image *image, struct uuid topic);
bool cleanup_hold_awaits_resume(const struct image *image, struct uuid topic); // a resume would release it
bool cleanup_hold_any_awaits_resume(const struct image *image);
// Appends at most two records. The topic may be one that the same batch creates.
void cleanup_hold_add(struct record_list *records, const struct image *image, struct uuid topic);
void cleanup_hold_remove(struct record_list *records, const struct image *image, struct uuid topic);
void cleanup_hold_lift(struct record_list *records, const struct image *image);

#endif
