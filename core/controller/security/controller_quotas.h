// SPDX-License-Identifier: Apache-2.0
// Decides AlterClientQuotas.
#ifndef KRAFT_CONTROLLER_SECURITY_CONTROLLER_QUOTAS_H
#define KRAFT_CONTROLLER_SECURITY_CONTROLLER_QUOTAS_H

#include "core/controller/controller.h"
#include "core/protocol/gen/alter_client_quotas_request.h"
#include "core/protocol/gen/alter_client_quotas_response.h"
#include "core/protocol/gen/errors.h"

// Each entry is applied whole or not at all.
void controller_alter_quotas(struct controller *c, const struct kp_alter_client_quotas_request *in,
                             struct kp_alter_client_quotas_response *out, struct record_list *records);
// Fills a response in which every entry of the request has `error`.
void controller_quota_results(const struct kp_alter_client_quotas_request *in, enum kafka_error error,
                              struct arena *arena, struct kp_alter_client_quotas_response *out);

#endif
