// SPDX-License-Identifier: Apache-2.0
// What the active controller remembers of a broker's pace. It is part of the broker's session, and starts as
// zeros.
#ifndef KRAFT_CONTROLLER_DEMOTION_PACE_H
#define KRAFT_CONTROLLER_DEMOTION_PACE_H

#include "core/metadata/demotion.h"
#include "core/protocol/gen/pace_report.h"

// The replicas of a broker are judged in two parts. One is empty unless a single log directory is demoted.
enum pace_part { PACE_SERVING, PACE_DEMOTED, PACE_PARTS };

struct pace_track {
    int32_t score;                 // rises in a slow second, and falls in others
    int32_t calm_s;                // since the last slow one
    int32_t blame[SLOW_RESOURCES]; // recent slow seconds that point to each resource
    struct slowness cause;
    mono_us began; // the first slow second that the score still counts
};

// Why a broker that has long been an outlier is, or is not, to be demoted.
enum pace_verdict {
    PACE_WELL,
    PACE_OUTLIER,
    PACE_MOST_ARE_SLOW,
    PACE_LOAD_IS_HEAVY, // another leader was just as slow under this load
};

struct pace {
    struct kp_pace_report report; // the last one, without its rows
    struct kp_pace_report_replica rows[PACE_REPLICAS_MAX];
    mono_us reported; // 0 never
    struct pace_track tracks[PACE_PARTS];
    enum pace_verdict verdict; // on the serving part
    int32_t lapses;            // weight of the recent times that it came back from a silence or a hang
    mono_us lapsed;            // the last of them
    int64_t slow_under;        // its hot partition when it was last an outlier; 0 none
    int64_t leaders;           // partitions that it led a second ago
    mono_us handed_over;       // when its demotion last moved a leader; 0 never
    mono_us overloaded;        // when its slowness was last seen to move with the leaders; 0 never
    int32_t setbacks;          // probations of this demotion that have failed
    int32_t well_s;            // for which it has led its present hot partition well
    int32_t late_s, stuck_s;   // for which its commits have been late, or very late
    enum demotion_state state; // of its mark
    int32_t state_s;           // for which it has reported in that state
};

struct cluster_pace {
    mono_us due;    // of the next observation; 0: at once
    bool acts;      // demotion does not only advise
    int32_t late_s; // for which the commits of most leaders have been late
};

#endif
