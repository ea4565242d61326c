// SPDX-License-Identifier: Apache-2.0
// /api/v1/day: a day of the time series of the cluster, or of one broker, topic or group.
//
// A call waits for the next round of the survey, which asks every broker for just those tracks.
#ifndef KRAFT_CONSOLE_DAY_QUERY_H
#define KRAFT_CONSOLE_DAY_QUERY_H

#include "core/monitor/monitor_priv.h"

route_handler day_serve;
void day_queries_ask(struct monitor *m, struct round *r);          // sets the `days` of a round that begins
void day_queries_answer(struct monitor *m, const struct round *r); // once it has ended
void day_queries_cancel(struct monitor *m);

#endif
