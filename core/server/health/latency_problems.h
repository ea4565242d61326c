// SPDX-License-Identifier: Apache-2.0
// Lists the slow and the demoted brokers, as the active controller sees them.
#ifndef KRAFT_SERVER_HEALTH_LATENCY_PROBLEMS_H
#define KRAFT_SERVER_HEALTH_LATENCY_PROBLEMS_H

#include "core/controller/controller.h"
#include "core/health/problems.h"

void problems_of_latency(struct problems *list, struct controller *c);

#endif
