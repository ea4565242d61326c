// SPDX-License-Identifier: Apache-2.0
// What DescribeConfigs and the AlterConfigs APIs share: authorization and the broker logger resource.
#ifndef KRAFT_SERVER_CONFIG_RESOURCE_H
#define KRAFT_SERVER_CONFIG_RESOURCE_H

#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/security/authorize.h"
#include "core/server/request/request.h"

typedef struct kp_incremental_alter_configs_request_alter_configs_resource altered_resource;

// Checks the operation on the topic or group, and for other resources on the cluster.
enum kafka_error config_resource_authorize(const struct request *rq, enum acl_operation operation,
                                           int8_t type, struct slice name);

// Loggers belong to the process: a node handles only its own and does not store their levels.
void config_loggers_describe(struct request *rq,
                             struct kp_describe_configs_response_describe_configs_result *out);
// Applies all changes or none. *message is set on an error.
enum kafka_error config_loggers_alter(struct request *rq, const altered_resource *r, bool validate_only,
                                      struct slice *message);

#endif
