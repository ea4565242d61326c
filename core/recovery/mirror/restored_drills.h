// SPDX-License-Identifier: Apache-2.0
// Makes forced promotions of the drills that a backup of the metadata was taken in.
//
// The drill may have ended since the backup, and the site may have become the primary. The logs then have
// acknowledged records beyond the drill's fork, and nothing tells them from a test's. A discard would drop
// them, and no mirror could copy them. Whatever takes back a forced promotion sets them aside instead.
#ifndef KRAFT_RECOVERY_RESTORED_DRILLS_H
#define KRAFT_RECOVERY_RESTORED_DRILLS_H

#include "core/base/strbuf.h"
#include "core/metadata/image.h"
#include "core/metadata/record_list.h"

// Appends the records for one topic of the backup, and a line of the plan, if the topic is in a drill.
void restored_drills_promote(const struct image *backup, const struct image_topic *t,
                             struct record_list *records, struct strbuf *notes);

#endif
