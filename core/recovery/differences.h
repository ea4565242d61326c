// SPDX-License-Identifier: Apache-2.0
// Tells the operator which changes of a newer copy of the metadata a recovery gives up.
#ifndef KRAFT_RECOVERY_DIFFERENCES_H
#define KRAFT_RECOVERY_DIFFERENCES_H

#include "core/recovery/metadata_copy.h"

// Adds a line for each topic of `kept` that `newer` has deleted, and for each config of a topic or broker
// that differs. The values of brokers' configs are left out unless they are about logs, because some are
// secrets.
void differences_note(const struct image *kept, const struct metadata_copy *newer, struct strbuf *notes);

#endif
