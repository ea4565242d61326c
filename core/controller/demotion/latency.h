// SPDX-License-Identifier: Apache-2.0
// What the active controller remembers of how quickly a broker replicates. It is part of the broker's
// session, and starts as zeros.
#ifndef KRAFT_CONTROLLER_DEMOTION_LATENCY_H
#define KRAFT_CONTROLLER_DEMOTION_LATENCY_H

#include "core/metadata/demotion.h"
#include "core/protocol/gen/pace_report.h"

// The replicas of a broker are judged in two parts. One is empty unless a single log directory is demoted.
enum latency_part { LATENCY_SERVING, LATENCY_DEMOTED, LATENCY_PARTS };

#define SHARE_SECONDS 12 // over which the share of time is taken that decides on the second step

struct latency_track {
    int32_t score;               // whether the slowness lasts: rises in a slow second, and falls in others
    int32_t calm_s;              // since the last slow one
    uint8_t held[SHARE_SECONDS]; // percent of each recent second in which commits waited for it; newest first
    int32_t light_s;             // since the last slow one that ended a considerable share
    int32_t blame[SLOW_RESOURCES]; // recent slow seconds that point to each resource
    struct slowness cause;
    mono_us began; // the first slow second that the score still counts
};

// What a broker lacks in the partitions whose ISR it is not in, by the reports of all leaders.
struct broker_backlog {
    int64_t bytes;
    int64_t most_bytes;  // that it has lacked, with those of moves, since it last lacked none
    int64_t copy_rate;   // bytes per second
    int64_t catch_up_ms; // at that rate; while it copies nothing, as long as the backlog has lasted
    int64_t stop_ms;     // the part of that for which writes would stop if another broker died
    int32_t limit_ms;    // the leaders' replica.lag.time.max.ms
    int32_t seconds;     // for which it has had any
    int32_t caught_up_s; // for which it has lacked next to nothing, up to a few
    bool is_whole;       // every leader knows and tells its part
    bool grows;          // it has long copied less than is written
    bool loads_it;       // it is catching up, and that is a good part of what it copies
};

// Why a broker that has long been an outlier is, or is not, to be demoted.
enum latency_verdict {
    LATENCY_WELL,
    LATENCY_OUTLIER,
    LATENCY_MOST_ARE_SLOW,
    LATENCY_LOAD_IS_HEAVY, // another leader was just as slow under this load
};

struct broker_latency {
    struct kp_pace_report report; // the last one, without its rows
    struct kp_pace_report_replica rows[LATENCY_REPLICAS_MAX];
    struct kp_pace_report_backlog backlog_rows[LATENCY_REPLICAS_MAX];
    struct broker_backlog backlog; // its own
    mono_us reported;              // 0 never
    struct latency_track tracks[LATENCY_PARTS];
    enum latency_verdict verdict; // on the serving part
    int32_t lapses;               // weight of the recent times that it came back from a silence or a hang
    mono_us lapsed;               // the last of them
    mono_us stalled;              // the last of them that was a hang; 0 none
    int64_t slow_under;           // its hot partition when it was last an outlier; 0 none
    int64_t leaders;              // partitions that it led a second ago
    mono_us handed_over;          // when its demotion last moved a leader; 0 never
    mono_us overloaded;           // when its slowness was last seen to move with the leaders; 0 never
    int32_t setbacks;             // probations of this demotion that have failed
    int32_t well_s;               // for which it has led its present hot partition well
    int32_t late_s, stuck_s;      // for which its commits have been late, or very late
    enum demotion_state state;    // of its mark
    bool was_on_probation;        // just before that state
    int32_t state_s;              // for which it has reported in that state
};

// kraft.demotion.mode, as far as all nodes can follow it.
enum demotion_mode { DEMOTION_MODE_ADVISE, DEMOTION_MODE_LEADERS, DEMOTION_MODE_DEMOTE };

struct cluster_latency {
    mono_us due; // of the next observation; 0: at once
    enum demotion_mode mode;
    int32_t late_s; // for which the commits of most leaders have been late
};

#endif
