// SPDX-License-Identifier: Apache-2.0
// A group's lag and outlook. kraft-admin, the console and the metrics fetch the facts, and show the answer.
//
// Figures that are unknown are negative. Rates are offsets per hour.
#ifndef KRAFT_BASE_CONSUMER_LAG_H
#define KRAFT_BASE_CONSUMER_LAG_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/slice.h"

#define STANDSTILL_MS 30000 // a record that has waited for less is never held against a group
// Kafka's default max.poll.interval.ms. A longer commit interval needs evidence.
#define LONG_COMMIT_INTERVAL_MS 300000

enum lag_position {
    LAG_MEASURED,
    LAG_AT_MARKERS,  // measured, and only transaction markers are left
    LAG_UNANSWERED,  // there is a commit, but its leader is silent or it is beyond the log's end
    LAG_UNCOMMITTED, // there is no commit, and there may be records
    LAG_UNUSED,      // there is neither a commit nor a record
    LAG_ABANDONED,   // nobody reads the topic for this group any more
};

// A group in one partition. A share group settles each record by itself, so it has 0 for both commit times.
struct partition_lag {
    struct slice topic;
    enum lag_position position;
    int64_t lag, lag_ms;
    int64_t waited_ms; // the first unread record has waited at least so long, by its leader's clock
    int64_t read_per_hour, written_per_hour;
    int64_t commit_age_ms, commit_interval_ms;
};

// How a group does in a partition, from best to worst.
enum lag_pace {
    PACE_DONE,    // it has nothing to read
    PACE_CURRENT, // its commit interval explains the lag
    PACE_UNCLEAR, // it may be behind, but the figures do not prove it
    PACE_BEHIND,  // its last commit has left a backlog
    PACE_STALLED, // records have waited for several commit intervals, and it has not advanced
};

// Starts as zeros. Only the functions below read it.
struct lag_sum {
    struct lag_part {
        int64_t partitions, lag, read_per_hour, written_per_hour;
    } measured, lagging; // the second are those from PACE_UNCLEAR on
    int64_t unanswered, uncommitted, abandoned;
    int64_t lag_ms; // the largest among `timed` partitions
    int64_t timed;
    enum lag_pace worst;
    struct {
        int64_t fastest_per_hour;
        int64_t fresh_per_hour;          // of those whose next commit is not due
        int64_t newest_ms, oldest_ms;    // ages of commits
        int64_t shortest_ms, longest_ms; // commit intervals; the second also covers the commits' ages
    } turns;                             // of the lagging partitions
    int64_t moving;                      // partitions in which the group advances and keeps up
    int64_t busy;                        // lagging partitions that it may be working off
    bool has_gaps; // a topic has partitions with a commit, and others with records and without one
    int64_t gaps_written_per_hour; // to the latter
    struct {
        struct slice name;
        int64_t committed, uncommitted;
        int64_t written_per_hour; // to those without a commit, unless it is in `gaps_written_per_hour`
    } topic;                      // that was added last
};

// From OUTLOOK_NOT_GAINING on, they ask for action.
enum outlook {
    OUTLOOK_UNKNOWN,
    OUTLOOK_CAUGHT_UP,
    OUTLOOK_KEEPING_UP,
    OUTLOOK_CATCHING_UP,
    OUTLOOK_NOT_GAINING,
    OUTLOOK_FALLING_BEHIND,
    OUTLOOK_NOT_READING,
};

// The figures cover the partitions whose lag is measured.
struct consumer_lag {
    int64_t lag, lag_ms;
    bool partial;                               // the true lag may be larger
    int64_t unanswered, uncommitted, abandoned; // partitions
    int64_t read_per_hour, written_per_hour;
    enum outlook outlook;
    int64_t catch_up_ms; // -1: never at these rates, or unknown
};

// The time lag, from the age of the first unread record's timestamp and from its `waited_ms`.
int64_t consumer_lag_time(int64_t age_ms, int64_t waited_ms);

// The partitions of a topic must follow each other. The sum borrows the topic's name.
void consumer_lag_add(struct lag_sum *sum, const struct partition_lag *p);
struct consumer_lag consumer_lag_judge(const struct lag_sum *sum);
const char *outlook_name(enum outlook outlook); // NULL if it is unknown

// Whether the group has long been at one record while it keeps up elsewhere. `sum` has all its partitions. A
// commit before the log's start is another fault.
bool consumer_lag_is_stuck(const struct lag_sum *sum, const struct partition_lag *p, int64_t expired);

#endif
