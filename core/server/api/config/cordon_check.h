// SPDX-License-Identifier: Apache-2.0
// Checks a change of cordoned.log.dirs on the node that a client sent it to.
#ifndef KRAFT_SERVER_CORDON_CHECK_H
#define KRAFT_SERVER_CORDON_CHECK_H

#include "core/server/api/config/config_resource.h"

// Returns an enum kafka_error, and sets `message` with an error.
int16_t cordon_check(const struct request *rq, const altered_resource *r, struct slice *message);

#endif
