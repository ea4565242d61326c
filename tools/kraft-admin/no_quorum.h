// SPDX-License-Identifier: Apache-2.0
// Explains why a request for the active controller gets no answer: which voters run, and what to do.
#ifndef KRAFT_TOOLS_ADMIN_NO_QUORUM_H
#define KRAFT_TOOLS_ADMIN_NO_QUORUM_H

#include "core/protocol/gen/describe_voters_response.h"
#include "tools/kraft-admin/admin.h"

// Whether brokers forward this API, and this server can describe the voters.
bool no_quorum_applies(const struct kclient_conn *conn, int api_key);
// kclient_call that looks at the voters while the answer is late. If no majority runs, it says so at once and
// keeps waiting, or gives up if a->impatient. A failure for want of a leader sets a->no_quorum.
int no_quorum_call(struct admin *a, struct kclient_conn *conn, int api_key, const void *request,
                   void *response);
// Asks the server for the voters. True if none is active: a->no_quorum and a->err are set then.
bool no_quorum_find(struct admin *a, const struct kclient_conn *conn);

#endif
