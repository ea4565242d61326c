// SPDX-License-Identifier: Apache-2.0
// The backups that have succeeded, as the cluster remembers them, and the schedules that have stopped.
//
// Each location has an entry in the private state for its whole snapshots, and one for its partial ones:
//
//   whole LOCATION = ID TOOK-MS FIRST NEWEST GAP...
//
// ID is the offset of the newest report's record, and TOOK-MS how long that run took. FIRST and NEWEST are
// the moments of snapshots, which unlike the ends of runs keep a timer's rhythm. Each GAP leads to the moment
// before. Those three are in seconds, by the controller's clock.
#ifndef KRAFT_CONTROLLER_BACKUP_LOG_H
#define KRAFT_CONTROLLER_BACKUP_LOG_H

#include "core/metadata/image.h"
#include "core/metadata/record_list.h"

#define BACKUP_LOCATION_BYTES_MAX 1024

struct last_backup {
    struct slice location; // empty if the cluster knows no whole backup
    time_ms taken;
    int64_t age_ms;
};

struct stopped_schedule {
    log_offset id;         // of its entry in the history. Another backup changes it
    struct slice location; // "s3://a and then /b" if the last one was used only once
    time_ms overdue_at;
    const char *evidence; // "every 1 h, the last 5.2 h ago"
};

// It is empty while a node is registered that would not have passed a report on. The texts are in the arena.
struct backup_state {
    struct last_backup last;
    struct stopped_schedule *stopped;
    int32_t stopped_count;
};

struct backup_state backup_state_of(const struct image *image, time_ms now, struct arena *arena);

struct backup_report {
    struct slice location;
    bool is_whole;
    int64_t took_ms;
    log_offset id; // that the next record gets
};

void backup_log_add(struct record_list *records, const struct image *image, struct backup_report report,
                    time_ms now);
// Forgets all backups of a stopped schedule but the last.
void backup_log_end_schedule(struct record_list *records, const struct image *image, log_offset id,
                             time_ms now);

#endif
