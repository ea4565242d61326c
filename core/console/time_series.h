// SPDX-License-Identifier: Apache-2.0
// The last ten minutes of each broker's and topic's traffic and each group's lag.
//
// Rounds of the survey fall into slots of about five seconds. A series is made for its first figure above
// zero and dropped when it has none left, so idle topics and groups take no memory. With all kinds at their
// limits, the history has about 4 MB.
#ifndef KRAFT_CONSOLE_TIME_SERIES_H
#define KRAFT_CONSOLE_TIME_SERIES_H

#include "core/base/arena.h"
#include "core/base/hmap.h"
#include "core/metadata/image.h"

#define HISTORY_SLOTS 124
#define HISTORY_SERIES_MAX 1000 // of each kind

struct round;

enum series_kind { OF_BROKER, OF_TOPIC, OF_TOPIC_LAG, OF_GROUP, OF_GROUP_IN_TOPIC, SERIES_KINDS };

struct history {
    struct hmap series[SERIES_KINDS];  // key -> struct series
    uint64_t full_until[SERIES_KINDS]; // before this slot, a missing series does not mean zero
    struct {
        time_ms time;        // of its last round
        bool partial;        // an unfenced broker has not reported
    } slots[HISTORY_SLOTS];  // a ring
    uint64_t count;          // slots ever begun
    mono_us began, recorded; // the newest slot, and its last round
};

void history_init(struct history *h);
void history_fini(struct history *h);
void history_record(struct history *h, const struct round *previous, const struct round *latest, mono_us now);
// A group's lag in a few points, oldest first; UNKNOWN where it is not known. `topic` may be NULL for all.
const int64_t *history_trend(const struct history *h, struct slice group, const struct image_topic *topic,
                             struct arena *arena, size_t *count);

#endif
