// SPDX-License-Identifier: Apache-2.0
// The log directories that a broker id had in earlier registrations, which tell its machines apart.
//
// A registration is of the present machine if it has one of the registered directories, or an absent one.
// Any other begins a new machine and supersedes all of those. The private section former.dirs has the state
// of each directory, "absent" or "superseded", and the metadata offset since which it has had that state.
// A directory that has left a registration also has the broker epoch of that registration.
#ifndef KRAFT_CONTROLLER_FORMER_DIRS_H
#define KRAFT_CONTROLLER_FORMER_DIRS_H

#include "core/metadata/image.h"
#include "core/metadata/record_list.h"

#define FORMER_DIRS_MAX 1024      // in the cluster; absent ones make room first, then the oldest
#define FORMER_DIRS_OF_ONE_MAX 64 // that count of a registration; log.dirs has no more
#define FORMER_DIRS_RECORDS_MAX (FORMER_DIRS_MAX + 4 * FORMER_DIRS_OF_ONE_MAX) // appended by one call

// Whether these are the directories of a machine that another has replaced.
bool former_dirs_are_superseded(const struct image *img, broker_id id, const struct uuid *dirs,
                                int32_t count);
// The last registration that can have written to the directory: `previous`, unless it was absent from that.
broker_epoch former_dirs_last_epoch(const struct image *img, broker_id id, struct uuid dir,
                                    broker_epoch previous);
// Appends the records that go with a registration of these directories. None stands for an unregistration.
// `registered`: its record holds them. Before metadata.version 3.7 it does not, and they are stored as
// absent.
void former_dirs_update(const struct image *img, broker_id id, const struct uuid *dirs, int32_t count,
                        bool registered, struct record_list *records);

#endif
