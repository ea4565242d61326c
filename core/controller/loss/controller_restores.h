// SPDX-License-Identifier: Apache-2.0
// Lists the stored restores (restores.h) for an operator, and takes them off the list.
#ifndef KRAFT_CONTROLLER_CONTROLLER_RESTORES_H
#define KRAFT_CONTROLLER_CONTROLLER_RESTORES_H

#include "core/controller/controller.h"

struct kp_confirm_restores_request;
struct kp_confirm_restores_response;
struct kp_describe_restores_request;
struct kp_describe_restores_response;

void controller_describe_restores(struct controller *c, const struct kp_describe_restores_request *in,
                                  struct kp_describe_restores_response *out);
// Entries of replicas that have diverged stay: they end when the replica has set its log aside.
void controller_confirm_restores(struct controller *c, const struct kp_confirm_restores_request *in,
                                 struct kp_confirm_restores_response *out, struct record_list *records);

#endif
