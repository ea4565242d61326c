// SPDX-License-Identifier: Apache-2.0
// Compares what the topics of a restore will keep on the brokers' disks with the room that is there.
//
// The controller places the replicas later, and a manifest does not tell the age of each record. So a topic
// claims only what it certainly needs, and a restore is refused only if no placement could hold it.
#ifndef KRAFT_TOOLS_ADMIN_RESTORE_ROOM_H
#define KRAFT_TOOLS_ADMIN_RESTORE_ROOM_H

#include "tools/kraft-admin/backup/backup.h"

struct restore_room;

// Asks the brokers. If one does not tell, it warns, and everything counts as fitting.
struct restore_room *restore_room_measure(struct admin *a);
int32_t restore_room_brokers(const struct restore_room *room); // that run; 0 if not known
void restore_room_free(struct restore_room *room);             // NULL is allowed

// Adds a topic that is to be filled under `name`, which is borrowed. `configs` has all that will apply to it.
void restore_room_claim(struct restore_room *room, const struct series *s, const char *name,
                        const json_t *configs, int16_t replication_factor);
// For a topic that was restored before, and whose local segments give way if it is tiered.
void restore_room_note_finished(struct restore_room *room, const char *name, const json_t *configs);
void restore_room_withdraw(struct restore_room *room); // the last claim
// Returns ADMIN_OK if the claims may fit, or else an exit code after saying what to do.
int restore_room_check(const struct restore_room *room);

#endif
