// SPDX-License-Identifier: Apache-2.0
// How full each disk is after a plan, and whether its copies fit (core/base/disk_room.h).
#ifndef KRAFT_TOOLS_KRAFT_ADMIN_MOVES_DISK_FORECAST_H
#define KRAFT_TOOLS_KRAFT_ADMIN_MOVES_DISK_FORECAST_H

#include "tools/kraft-admin/session/inventory.h"

struct forecast_disk {
    struct slice path; // of its first log directory
    bool takes_replicas;
    int32_t fill_percent;
    int64_t capacity, used, used_after;
    int64_t journals; // the bytes of those that the first replica brings along
    int64_t room;     // for further copies. A replica that leaves makes none, since it may be the last to go
};

// The file systems of one broker; none if it has not told their sizes.
struct disk_forecast {
    const struct inventory *inventory;
    const struct inventory_broker *broker;
    struct forecast_disk *disks;
    int32_t count;
    struct forecast_disk **of_dir; // by log directory; NULL for one without a size
    int64_t placed;                // bytes of the copies that have fitted
    bool is_overfull;              // one has not
};

// Counts the running reassignments as done.
void disk_forecast_init(struct disk_forecast *f, const struct inventory *inv,
                        const struct inventory_broker *b, struct arena *arena);
// Puts a copy on the disk with the most room.
void disk_forecast_add(struct disk_forecast *f, int64_t size);
// Takes away the replicas that the broker loses. `targets` has the future replicas of each partition of the
// inventory.
void disk_forecast_release(struct disk_forecast *f, const struct broker_list *targets);

json_t *disk_forecast_json(const struct disk_forecast *f);
const char *disk_forecast_text(const struct disk_forecast *f,
                               struct arena *arena); // "61 % -> 75 %" for each disk

#endif
