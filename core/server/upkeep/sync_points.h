// SPDX-License-Identifier: Apache-2.0
// Gives every written log a sync point (storage/log/log_sync_point.h) once in
// kraft.log.sync.point.interval.ms.
#ifndef KRAFT_SERVER_SYNC_POINTS_H
#define KRAFT_SERVER_SYNC_POINTS_H

struct replica_manager;

// Starts a task for each log directory, which ends with the scheduler. On the scheduler's loop.
void sync_points_start(struct replica_manager *m);

#endif
