// SPDX-License-Identifier: Apache-2.0
// Checks a change of cordoned.log.dirs on the broker, since only the broker knows its log.dirs.
#ifndef KRAFT_SERVER_CORDON_CHECK_H
#define KRAFT_SERVER_CORDON_CHECK_H

#include "core/server/api/config_resource.h"

// Returns an enum kafka_error, and sets `message` if the change cordons a path that `b` does not have.
int16_t cordon_check(const struct broker *b, const altered_resource *r, struct slice *message);

#endif
