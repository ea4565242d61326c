// SPDX-License-Identifier: Apache-2.0
// What becomes of the delegation tokens of a user that kraft-admin deletes.
#ifndef KRAFT_TOOLS_ADMIN_TOKENS_H
#define KRAFT_TOOLS_ADMIN_TOKENS_H

#include "core/protocol/gen/describe_delegation_token_response.h"
#include "tools/kraft-admin/session/admin.h"

// For each of the users, the tokens that it owns or has requested, as far as the caller may see them. Never
// fails. The array is in the command's arena.
struct kp_describe_delegation_token_response *tokens_of_users(struct admin *a, const struct slice *users,
                                                              size_t count);
// After the user's deletion, says of each whether it has ended. The controllers of Apache Kafka keep
// them, so it tries to expire them first.
void tokens_report_end(struct admin *a, const struct kp_describe_delegation_token_response *tokens);

#endif
