// SPDX-License-Identifier: Apache-2.0
// A mirrored partition as 0.3.0 and 0.4.0 have stored it, without a mode or a history.
#ifndef KRAFT_METADATA_MIRROR_MIRROR_OLD_ROWS_H
#define KRAFT_METADATA_MIRROR_MIRROR_OLD_ROWS_H

#include "core/metadata/mirror/mirrors.h"

struct kp_commit_mirror_request_cut;
struct kp_describe_mirrors_response;
struct kp_describe_mirrors_response_partition;

// Changes *p from what it is without any row.
void mirror_old_rows_read(const struct image *image, struct private_section section,
                          const struct mirrored_topic *t, struct mirrored_partition *p);
// Both return a stamp, which changes with the rows.
int64_t mirror_old_rows_write(struct record_list *records, const struct image *image,
                              struct private_section section, int32_t round,
                              const struct mirrored_partition *p);
int64_t mirror_old_rows_stamp(const struct image *image, struct private_section section);
// The topic's round after a fence for this source topic.
int32_t mirror_old_rows_next_round(const struct mirrored_topic *t, struct uuid source_id);

// False for a site that runs 0.3.0 or 0.4.0. The next function needs it to be true.
bool mirror_reports_have_histories(const struct kp_describe_mirrors_response *in);
struct mirror_history mirror_history_reported(const struct kp_describe_mirrors_response_partition *in);
struct mirror_history mirror_history_of_cut(const struct kp_commit_mirror_request_cut *in);
// Fills in the history, and the offsets of its last fork, which kraft-admin shows.
void mirror_history_report(const struct mirrored_partition *p, struct arena *arena,
                           struct kp_describe_mirrors_response_partition *out);

#endif
