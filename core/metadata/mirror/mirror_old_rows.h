// SPDX-License-Identifier: Apache-2.0
// A mirrored partition as 0.3.0 and 0.4.0 store and report it, without a mode or a history.
#ifndef KRAFT_METADATA_MIRROR_MIRROR_OLD_ROWS_H
#define KRAFT_METADATA_MIRROR_MIRROR_OLD_ROWS_H

#include "core/metadata/mirror/mirrors.h"

struct kp_commit_mirror_request_cut;
struct kp_describe_mirrors_response_partition;

// Changes *p from what it is without any row.
void mirror_old_rows_read(const struct image *image, struct private_section section,
                          const struct mirrored_topic *t, struct mirrored_partition *p);
// Both return a stamp of the rows, which changes whenever one of those releases writes them.
int64_t mirror_old_rows_write(struct record_list *records, const struct image *image,
                              struct private_section section, int32_t round,
                              const struct mirrored_partition *p);
int64_t mirror_old_rows_stamp(const struct image *image, struct private_section section);
// The topic's round after a fence for this source topic.
int32_t mirror_old_rows_next_round(const struct mirrored_topic *t, struct uuid source_id);

// The history in a report or a cut from any release.
struct mirror_history mirror_history_reported(const struct kp_describe_mirrors_response_partition *in);
struct mirror_history mirror_history_of_cut(const struct kp_commit_mirror_request_cut *in);
// Fills in the history, and what those releases read instead.
void mirror_history_report(const struct mirrored_partition *p, struct arena *arena,
                           struct kp_describe_mirrors_response_partition *out);

#endif
