// SPDX-License-Identifier: Apache-2.0
// The controller's account of the room that copies may still take (core/base/disk_room.h).
//
// A load report opens a broker's account with what its disks have, less the rest of the running copies. Each
// copy that starts until the next report is charged to it. A broker without a report has room, since it
// enforces the rule itself.
#ifndef KRAFT_CONTROLLER_MOVES_MOVE_ROOM_H
#define KRAFT_CONTROLLER_MOVES_MOVE_ROOM_H

#include "core/controller/broker_load.h"
#include "core/protocol/gen/report_load_response.h"

// Also adds a transfer to `out` for each running copy that fits only on another disk of the broker.
void move_room_open(struct controller *c, broker_id id, struct broker_load *load, int32_t fill_percent,
                    struct kp_report_load_response *out);

// The bytes of the largest in-sync replica that was reported; 0 if none was.
int64_t move_room_size(const struct controller *c, struct uuid topic, partition_id index);
// Why a new copy does not fit, to follow "broker N"; NULL if it does.
const char *move_room_obstacle(struct controller *c, broker_id id, int64_t size);
// The same for a running copy, whose disk was at its limit in the last report.
const char *move_room_stoppage(struct controller *c, broker_id id, struct uuid topic, partition_id index);
// The directory that move_room_charge would charge. Zero if the broker may as well choose one itself.
struct uuid move_room_directory(const struct controller *c, broker_id id, int64_t size);
// Returns the figure that it has lowered, for a caller that may take the charge back; NULL if there is none.
int64_t *move_room_charge(struct controller *c, broker_id id, int64_t size);

#endif
