// SPDX-License-Identifier: Apache-2.0
// Stores the events again that have happened since a backup of the metadata, as the kept logs show them.
//
// A broker erases the kept logs that no event covers. After a restore, those would be the records of every
// deletion, trim and lowered retention since the backup. A kept log's name has its event's id, so the restore
// stores an event under that id, and the brokers go on keeping the log.
//
//  - An event with kept segments was a removal. It becomes a trim, since the backup has the former retention.
//  - A trim that the backup has gets the ranges of the kept segments that have joined it since.
//  - Any other event was a deletion. The brokers that have a partition's kept log are its holders.
//  - The groups' positions were only in the lost metadata, and the event says so.
#ifndef KRAFT_RECOVERY_UNDO_RESTORED_EVENTS_H
#define KRAFT_RECOVERY_UNDO_RESTORED_EVENTS_H

#include "core/base/hmap.h"
#include "core/recovery/founding.h"

// Appends records for an image that has no topics yet. `deleted` gets the ids of the backup's topics that
// must stay deleted.
void restored_events_store(const struct founding *f, struct record_list *records, struct hmap *deleted);

#endif
