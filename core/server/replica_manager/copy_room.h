// SPDX-License-Identifier: Apache-2.0
// The rule of room (core/base/disk_room.h) on the broker that receives a move's copy. Any thread.
#ifndef KRAFT_SERVER_REPLICA_MANAGER_COPY_ROOM_H
#define KRAFT_SERVER_REPLICA_MANAGER_COPY_ROOM_H

#include "core/server/partition/broker_env.h"

int32_t copy_room_percent(const struct replica_dir *d); // to which copies may fill the disk
// Whether a copy may write these bytes now. If not, it asks again later, and the directory counts as lacking
// room.
bool copy_room_admits(struct broker_env *env, struct log_dir *dir, size_t bytes);
bool copy_room_is_lacking(const struct broker_env *env, const struct replica_dir *d);
// The restore of a backup has its own limit. While that holds it up, the directory frees what it can.
void copy_room_note_restore(const struct broker_env *env, struct replica_dir *d);
bool copy_room_holds_up_restore(const struct broker_env *env, const struct replica_dir *d);

#endif
