// SPDX-License-Identifier: Apache-2.0
// Joins the brokers' DescribeMirrors responses and sums up their partitions, for the console and the tools.
#ifndef KRAFT_PROTOCOL_MIRROR_REPORT_H
#define KRAFT_PROTOCOL_MIRROR_REPORT_H

#include "core/protocol/gen/describe_mirrors_response.h"

#define MIRROR_LATE_MS 60000 // a longer lag is a warning, as in the alert KraftMirrorLagging
// Begins the reason of a partition whose topic cannot be copied any further.
#define MIRROR_RECREATED "the source's topic was created again"
// Ends a line of what is not copied.
#define MIRROR_SOURCE_DRILLS ", until the source has discarded its drill"

typedef struct kp_describe_mirrors_response mirrors_report;
typedef struct kp_describe_mirrors_response_mirror mirror_report;
typedef struct kp_describe_mirrors_response_topic mirror_topic_report;
typedef struct kp_describe_mirrors_response_partition mirror_partition_report;

// Whether a report's lists of the topics that are writable twice or nowhere can be relied on.
enum writers_check {
    WRITERS_CHECKED,
    WRITERS_PENDING,    // no round has ended since the mirror changed, or a finding awaits its confirmation
    WRITERS_UNANSWERED, // the source did not tell the last round enough
};

mirror_report *mirror_report_find(const mirrors_report *r, struct slice name);        // NULL: none
struct slice mirror_report_setting(const mirror_report *m, const char *name);         // null if it is not set
bool mirror_report_is_promoted(const mirror_report *m, const mirror_topic_report *t); // also for a drill
bool mirror_report_is_drill(const mirror_topic_report *t);
bool mirror_report_is_switching(const mirror_report *m); // its switch is open
// A mirror that has only copies and drills needs no such check, and counts as checked.
enum writers_check mirror_report_writers_check(const mirror_report *m);
// Takes from the response of `broker` what only it knows. `into` then borrows from `from`.
void mirror_report_merge(mirrors_report *into, int32_t broker, const mirrors_report *from);

// Start with zeros.
struct mirror_sum {
    int64_t partitions;
    int64_t copying, retrying, stopped, waiting, promoted; // of them
    int64_t late;                                          // retrying or copying, beyond MIRROR_LATE_MS
    int64_t unmeasured;                                    // not promoted, and of unknown lag in records
    int64_t lag_records, lag_ms; // the sum and the largest, where they are known and not promoted
    int64_t copied_bytes, skipped_records;
};

void mirror_sum_add(struct mirror_sum *sum, const mirror_partition_report *p);
struct mirror_sum mirror_sum_of_topic(const mirror_topic_report *t);
struct mirror_sum mirror_sum_of(const mirror_report *m);

#endif
