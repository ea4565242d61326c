// SPDX-License-Identifier: Apache-2.0
// Sends a standby controller's own problems to the active one, with ReportProblems. On the controller loop.
#ifndef KRAFT_SERVER_STANDBY_REPORTER_H
#define KRAFT_SERVER_STANDBY_REPORTER_H

#include "core/server/active/controller_node.h"
#include "core/server/controller_client/controller_channel.h"

// Embed it, zeroed but for the first two fields.
struct standby_reporter {
    struct controller_node *controller;
    struct controller_channel *channel; // closing it ends a report that is under way
    struct channel_request request;
    bool in_flight;
    bool has_told; // the last report had problems
};

// Reports if there are problems, and once more when they have gone. A report that fails is not repeated.
void standby_reporter_send(struct standby_reporter *r);

#endif
