// SPDX-License-Identifier: Apache-2.0
// Unregisters controllers that have left the cluster, and would keep the upgrade gate closed.
#ifndef KRAFT_SERVER_RETIRED_CONTROLLERS_H
#define KRAFT_SERVER_RETIRED_CONTROLLERS_H

#include "core/server/active/controller_node.h"

// Appends the records for the controllers of older releases that neither vote nor follow the quorum. One that
// returns registers again.
void retired_controllers_forget(struct controller_node *cn, struct controller *c,
                                struct record_list *records);

#endif
