// SPDX-License-Identifier: Apache-2.0
// What the standby controllers have reported about themselves with ReportProblems. On the controller loop.
#ifndef KRAFT_SERVER_STANDBY_REPORTS_H
#define KRAFT_SERVER_STANDBY_REPORTS_H

#include "core/health/problems.h"

#define STANDBY_REPORTS_MAX 32 // the oldest one makes room
#define STANDBY_REPORT_BYTES_MAX 65536
#define STANDBY_REPORT_LIFE_MS 15000 // a controller repeats its report well within this time

// Zero at first.
struct standby_reports {
    struct standby_report {
        node_id node;
        mono_us received;
        uint8_t *bytes; // NULL: the place is unused
        size_t size;
    } of[STANDBY_REPORTS_MAX];
};

void standby_reports_put(struct standby_reports *r, node_id node, struct slice report, mono_us now);
// Adds the findings of the recent ones, leaving out that of `self`.
void standby_reports_list(const struct standby_reports *r, node_id self, mono_us now, struct problems *list);
void standby_reports_fini(struct standby_reports *r);

#endif
