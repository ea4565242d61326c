// SPDX-License-Identifier: Apache-2.0
// Explains why a request for the active controller gets no answer: which voters run, and what to do.
#ifndef KRAFT_TOOLS_ADMIN_NO_QUORUM_H
#define KRAFT_TOOLS_ADMIN_NO_QUORUM_H

#include "core/protocol/gen/describe_voters_response.h"
#include "tools/kraft-admin/session/admin.h"

// Whether brokers forward this API, and this server can describe the voters.
bool no_quorum_applies(const struct kclient_conn *conn, int api_key);
// kclient_call that looks at the voters while the answer is late. If no majority runs, it says so at once and
// waits a few seconds: not at all if it or the command is impatient, and until --timeout if a->patient. A
// failure for want of a leader sets a->no_quorum.
int no_quorum_call(struct admin *a, struct admin_patience patience, struct kclient_conn *conn, int api_key,
                   const void *request, void *response);
// Asks the server for the voters. True if none is active: a->no_quorum and a->err are set then.
bool no_quorum_find(struct admin *a, const struct kclient_conn *conn);
// Whether this voter of the survey is kept out of the quorum by a mistake in the set-up.
bool no_quorum_is_refused(const struct kp_describe_voters_response *r,
                          const struct kp_describe_voters_response_voter *v);
bool no_quorum_is_lost(const struct admin *a); // the last request has failed for want of a majority
// For a loop that has retried since `since_ms`: true if no majority of the voters runs, so that no leader can
// change, and the command is not patient. It then gives notice of a->err, and replaces it with that reason.
bool no_quorum_ends_retries(struct admin *a, struct admin_patience patience, int64_t since_ms);

#endif
