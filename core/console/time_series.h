// SPDX-License-Identifier: Apache-2.0
// The last ten minutes of each broker's and topic's traffic and each group's lag.
//
// Rounds of the survey fall into slots of about five seconds. A series is made for its first figure above
// zero and dropped when it has none left, so idle topics and groups take no memory. With all kinds at their
// limits, a broker's own history has about 3 MB.
//
// Each broker records only what it leads and coordinates. A console that opens joins those histories into one
// of all brokers, and continues it from its own rounds.
#ifndef KRAFT_CONSOLE_TIME_SERIES_H
#define KRAFT_CONSOLE_TIME_SERIES_H

#include "core/base/arena.h"
#include "core/base/hmap.h"
#include "core/metadata/image.h"

#define HISTORY_SLOTS 124
#define HISTORY_SERIES_MAX 1000  // of each kind, in a broker's own history
#define HISTORY_JOINED_MAX 20000 // and in that of all
#define HISTORY_OF_ALL (-1)
#define FIGURES_MAX 6
#define RECORDS_FIGURE 2  // the only one with decimals
#define RECORDS_SCALE 100 // by which a fold multiplies it

struct kp_describe_broker_stats_response;
struct round;
struct traffic_point;

enum series_kind { OF_BROKER, OF_TOPIC, OF_TOPIC_LAG, OF_GROUP, OF_GROUP_IN_TOPIC, SERIES_KINDS };

// A slot has the mean of each rate, and the maximum of the other figures, which follow them.
extern const struct series_shape {
    unsigned rates, figures;
    const char *names[FIGURES_MAX];
} series_kinds[SERIES_KINDS];

// The topic's id, the hash of the group's name, or a mix of both.
struct uuid series_key_of(const struct image_topic *topic, struct slice group);
struct uuid series_key_of_broker(broker_id id);

struct history {
    broker_id of;                      // or HISTORY_OF_ALL
    struct hmap series[SERIES_KINDS];  // key -> struct series
    uint64_t full_until[SERIES_KINDS]; // before this slot, a missing series does not mean zero
    struct {
        time_ms time;        // of its last round
        mono_us recorded;    // the same
        bool partial;        // an unfenced broker has not reported
    } slots[HISTORY_SLOTS];  // a ring
    uint64_t count;          // slots ever begun
    mono_us began, recorded; // the newest slot, and its last round
};

void history_init(struct history *h, broker_id of);
void history_fini(struct history *h);
void history_record(struct history *h, const struct round *previous, const struct round *latest, mono_us now);
// Sets the time series of `out`, at most `limit` of each kind. Their slots count back from `now`, so clocks
// need not agree.
void history_export(const struct history *h, mono_us now, int32_t limit, struct arena *arena,
                    struct kp_describe_broker_stats_response *out);
// Fills an empty history from the time series in the round's reports.
void history_join(struct history *h, const struct round *r, mono_us now);
// The sum of the brokers' rates in a slot, and the highest of their latencies.
void history_total(const struct history *h, uint64_t slot, struct traffic_point *out);
struct series_fold {
    int64_t figures[FIGURES_MAX];
    bool is_part; // of a share group's lag
};
// The slots from `from` to before `to` as one. They must still be in the ring.
struct series_fold history_fold(const struct history *h, enum series_kind kind, struct uuid key,
                                uint64_t from, uint64_t to);
// A group's lag in a few points, oldest first; UNKNOWN where it is not known. `topic` may be NULL for all.
const int64_t *history_trend(const struct history *h, struct slice group, const struct image_topic *topic,
                             struct arena *arena, size_t *count);

#endif
