// SPDX-License-Identifier: Apache-2.0
// The named bounds. meson.build says which of them run in CI.
#include "tests/unit/core/search/bound.h"

struct bound bound;

const struct bound bounds[] = {
    {"one-record", "one record and no storage fault", .brokers = 3, .records = 1, .deposed_leaders = 3},
    {"two-records", "two records and no storage fault", .brokers = 3, .records = 2, .deposed_leaders = 3},
    {"pipeline", "two records, and a follower with several fetches in flight", .brokers = 3, .records = 2,
     .deposed_leaders = 1, .pipelined = true, .steps = 14},
    {"power-cut", "one record and one power cut", .brokers = 3, .records = 1, .deposed_leaders = 1,
     .power_cuts = 1},
    {"two-records-cut", "two records and one power cut", .brokers = 3, .records = 2, .deposed_leaders = 1,
     .power_cuts = 1, .steps = 18},
    {"power-cuts", "one record and three power cuts", .brokers = 3, .records = 1, .deposed_leaders = 3,
     .power_cuts = 3},
    {"lost-log", "one record and one lost log", .brokers = 3, .records = 1, .deposed_leaders = 3,
     .lost_logs = 1, .stale_answers = true},
    {"min-isr", "one record and any changes of min.insync.replicas", .brokers = 3, .records = 1,
     .deposed_leaders = 3, .min_isr_changes = UNLIMITED},
    {"synced", "one synced record and any power cuts", .brokers = 3, .records = 1, .deposed_leaders = 1,
     .power_cuts = UNLIMITED, .synced = true, .steps = 16},
    {"synced-without-elr", "the same in a cluster without the ELR", .brokers = 3, .records = 1,
     .deposed_leaders = 3, .power_cuts = UNLIMITED, .synced = true, .without_elr = true},
    {"undone-truncation", "two records and a power cut that can undo a truncation", .brokers = 3,
     .records = 2, .power_cuts = 1, .late_flushes = true, .steps = 17},
    {"move", "one record and one move among four brokers", .brokers = 4, .records = 1, .deposed_leaders = 1,
     .moves = 1, .steps = 10},
    {"planned", "one record with acks=1, and only planned changes of leader", .brokers = 3, .records = 1,
     .deposed_leaders = 1, .planned = true},
    {"planned-without-elr", "the same in a cluster without the ELR", .brokers = 3, .records = 1,
     .deposed_leaders = 1, .planned = true, .without_elr = true},
    {"planned-two-records", "two records with acks=1, and only planned changes of leader", .brokers = 3,
     .records = 2, .deposed_leaders = 1, .planned = true, .steps = 15},
    {"planned-move", "one record with acks=1, and planned changes that include one move", .brokers = 4,
     .records = 1, .deposed_leaders = 1, .moves = 1, .planned = true, .steps = 11},
};
const size_t bounds_count = sizeof bounds / sizeof *bounds;
