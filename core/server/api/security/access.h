// SPDX-License-Identifier: Apache-2.0
// Enforces the access column of api_list.h before a handler runs.
#ifndef KRAFT_SERVER_ACCESS_H
#define KRAFT_SERVER_ACCESS_H

#include "core/server/request/request.h"

#define NO_AUTHORIZER SLICE_LIT("No Authorizer is configured.") // the message of SECURITY_DISABLED

// request_listener.guard of a node with an authorizer. Gives the request its own context, with the ACLs of
// this moment, and returns either `handler` or a handler that refuses the request.
request_handler *access_guard(struct request *rq, request_handler *handler);
// authorizer_attach for a caller on a controller listener, who may be a node.
void access_attach_on_controller(struct authorizer *authorizer, struct controller_node *node,
                                 const struct image *acls, struct request_context *ctx);

#endif
