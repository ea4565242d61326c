// SPDX-License-Identifier: Apache-2.0
// A day of a broker's own history, at a point a minute.
//
// Once a minute, the slots of that minute are folded into tracks. A series is dropped after a day without a
// figure above zero. No node holds the days of others: a console asks for those that a page shows
// (day_query.h).
#ifndef KRAFT_CONSOLE_DAY_SERIES_H
#define KRAFT_CONSOLE_DAY_SERIES_H

#include "core/console/day_track.h"
#include "core/console/time_series.h"

#define DAY_KINDS OF_GROUP_IN_TOPIC // those before it; no page plots that one
#define DAYS_ASKED_MAX 32           // in one request

struct kp_describe_broker_stats_request;

struct day {
    struct hmap series[DAY_KINDS]; // key -> struct day_series
    struct day_track coverage;     // a bit for each kind that lacks series; unknown without a round
    mono_us began;                 // the open minute; 0 before the first
    uint64_t first_slot;           // of the history, in that minute
};

void day_init(struct day *d);
void day_fini(struct day *d);
void day_record(struct day *d, const struct history *h, mono_us now); // after each history_record
// Sets the tracks that `in` asks for. They end with the open minute. A broker's zero key stands for this one.
void day_export(const struct day *d, const struct history *h,
                const struct kp_describe_broker_stats_request *in, struct arena *arena,
                struct kp_describe_broker_stats_response *out);

#endif
