// SPDX-License-Identifier: Apache-2.0
// The timeline's records for an operation. They share its batch, so both are committed or neither is.
#ifndef KRAFT_SERVER_CHANGE_TIMELINE_H
#define KRAFT_SERVER_CHANGE_TIMELINE_H

#include "core/server/active/controller_node_priv.h"

// The operation's `records` end the batch, and have led from `before` to the latest image.
struct record_list change_timeline_records(const struct controller_op *op,
                                           const struct controller_batch *batch, const struct image *before,
                                           const struct record_list *records);

#endif
