// SPDX-License-Identifier: Apache-2.0
// Stops reading a producer's connection while a partition that it wrote to is congested (write_behind.h).
#ifndef KRAFT_SERVER_PRODUCE_HOLD_H
#define KRAFT_SERVER_PRODUCE_HOLD_H

#include "core/server/partition/partition.h"
#include "core/server/request/request.h"

// After the request's batch was appended to `p`. The connection must not be gone. Its responses still leave.
void produce_hold_if_congested(struct request *rq, struct partition *p);

#endif
