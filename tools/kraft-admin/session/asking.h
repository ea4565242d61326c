// SPDX-License-Identifier: Apache-2.0
// How a command asks many brokers at once. The calls are in the command's arena.
#ifndef KRAFT_TOOLS_ADMIN_ASKING_H
#define KRAFT_TOOLS_ADMIN_ASKING_H

#include "tools/client/ask.h"
#include "tools/client/calls.h"
#include "tools/kraft-admin/session/admin.h"

// Both send one request to several brokers, and return the first call. They keep the order of the brokers.
struct kclient_node_call *admin_ask_all(struct admin *a, struct admin_patience patience, int api_key,
                                        const void *request); // of the last refresh
struct kclient_node_call *admin_ask_listed(struct admin *a, struct admin_patience patience,
                                           const struct kp_metadata_response *m, int api_key,
                                           const void *request);
// Copies the call's response, or returns its error with a->err.
int admin_answer(struct admin *a, const struct kclient_node_call *call, void *response);
// For core/protocol/activity.h. The figures of a broker that fails or is too old stay unknown.
struct activity;
void admin_ask_activity(struct kclient_calls *calls, broker_id broker);
void admin_take_activity(struct admin *a, const struct kclient_node_call *call, struct activity *into);
// The metadata of an array of topic names, in one request: an array in that order, with NULL for what the
// response lacks. Returns 0 or an ERR_ code.
typedef struct kp_metadata_response_metadata_response_topic named_topic;
int admin_find_topics(struct admin *a, struct admin_patience patience, const json_t *names,
                      const named_topic ***out);
// For the answer to a change, where `done` is the refusal which says that the cluster is as the change would
// leave it. After a repeated request that becomes KE_NONE, with a warning.
void admin_settle_repeated(struct admin *a, int16_t *error, int16_t done);
// Long retries end early when the quorum is lost, because then no leader changes.
struct kclient_retries admin_retries(struct admin *a, struct admin_patience patience,
                                     enum kclient_patience kind);

#endif
