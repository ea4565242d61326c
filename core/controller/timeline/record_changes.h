// SPDX-License-Identifier: Apache-2.0
// Derives the timeline's changes from an operation's records, so that no decider has to report them.
#ifndef KRAFT_CONTROLLER_RECORD_CHANGES_H
#define KRAFT_CONTROLLER_RECORD_CHANGES_H

#include "core/controller/controller.h"
#include "core/controller/timeline/timeline.h"

enum change_cause {
    CAUSE_OTHER,
    CAUSE_CONFIG_REQUEST, // only then are throttles listed: a move plan changes them at every step
    CAUSE_FIRST_USE,      // of topics that are created automatically
};

// The records lead from `before` to c->image. The draft points into both images and the records.
void record_changes(struct controller *c, const struct image *before, const struct record_list *records,
                    enum change_cause cause, struct timeline_draft *draft);

#endif
