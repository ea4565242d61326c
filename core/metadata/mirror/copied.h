// SPDX-License-Identifier: Apache-2.0
// What mirrors have last seen of other clusters, so that they can tell who has changed something since.
//
// A row is private state in the section copied/KIND/NAME, under the key "CLUSTER" or "CLUSTER PART". It
// outlives its mirror, because the other cluster reads it after a reversal. A topic's rows go with the topic.
// The files core/server/mirror/mirror_sync_*.c give the values their meaning.
#ifndef KRAFT_METADATA_MIRROR_COPIED_H
#define KRAFT_METADATA_MIRROR_COPIED_H

#include "core/metadata/image.h"

struct arena;
struct record_list;

#define COPIED_TEXT_BYTES_MAX 30000 // of a name, part or value

enum copied_kind { COPIED_TOPIC, COPIED_GROUP, COPIED_ACL, COPIED_KINDS };

struct copied_row {
    enum copied_kind kind;
    struct slice name;
    struct slice part; // a share group that reads the topic; else empty
    int64_t version;   // above those that either cluster had for this row before
    struct slice value;
};

// Visits the rows about a cluster, whose slices point into the image. Costs all configs.
void copied_each(const struct image *image, struct slice cluster,
                 void (*visit)(const struct copied_row *row, void *data), void *data);
// The version that the image has of this row; 0 if none.
int64_t copied_version(const struct image *image, struct slice cluster, const struct copied_row *row,
                       struct arena *arena);
// A stored row of the same version stays: it may have come with a change that this one's round has not seen.
// A share group's comes with none, and the later one tells what was written last.
bool copied_replaces(const struct copied_row *row, int64_t stored_version);
// Adds the record if it replaces the image's row. A null value deletes the row.
void copied_write(struct record_list *records, const struct image *image, struct slice cluster,
                  const struct copied_row *row);
// Whether the source of a mirror has revoked the ACL of this name during a drill, which its row then says.
#define COPIED_REVOKED "revoked"
bool copied_acl_is_revoked(const struct image *image, struct slice name);

// ---- the era of a copy, which rises whenever a failback or a discard makes the topic a copy again

int64_t copied_era(const struct image *image, struct uuid topic); // 0 before the first time
// It goes by the cuts of the first partition. This says that the one of this epoch begins no era.
void copied_era_keep(struct record_list *records, const struct image *image, struct uuid topic,
                     leader_epoch cut_epoch);

// ---- what the source had deleted before a partition could copy it: the key "skipped" of its section

struct copied_skips {
    int64_t offsets; // in all ranges
    log_offset end;  // of the last range; 0 none
};
struct copied_skips copied_skips_of(const struct image *image, struct uuid topic, partition_id index);
// With the range [from, end). What is counted already does not count again.
struct copied_skips copied_skips_with(struct copied_skips known, log_offset from, log_offset end);
void copied_skips_write(struct record_list *records, struct uuid topic, partition_id index,
                        struct copied_skips skips);

#endif
