// SPDX-License-Identifier: Apache-2.0
// Warns about the most common container mistake: advertising only localhost to clients on other hosts.
#ifndef KRAFT_SERVER_LOOPBACK_WARNING_H
#define KRAFT_SERVER_LOOPBACK_WARNING_H

#include "core/server/request/request.h"

// Called for each Metadata request. Logs at most one line in the broker's lifetime.
void loopback_warning_check(const struct request *rq);

#endif
