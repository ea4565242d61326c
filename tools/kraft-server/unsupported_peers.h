// SPDX-License-Identifier: Apache-2.0
// Keeps this node from running beside a release that is too old for it (core/metadata/release.h).
//
// A cluster that was stopped whole has the same registrations as one whose old nodes still run, so only a
// live answer can tell them apart. It is the newcomer that must stop: a new controller that fenced the old
// brokers would take every partition offline. And it must stop before it writes, so that the old programs
// can take its directories back.
//
// The node therefore reads its stored metadata, and asks each node that is registered with such a release.
// It also asks the configured controllers then, and if it has no metadata yet. Otherwise it asks nobody.
//
// An old node that does not answer is met later, in one of these ways:
//  - it has started while this node waited for a quorum: this node asks again when it begins to serve;
//  - it is a broker that still leads: the controller stops at its heartbeat (api_broker_heartbeat.c);
//  - it returns to a cluster that runs without it: the controller refuses its registration.
#ifndef KRAFT_TOOLS_SERVER_UNSUPPORTED_PEERS_H
#define KRAFT_TOOLS_SERVER_UNSUPPORTED_PEERS_H

#include "core/base/err.h"
#include "core/base/node.h"
#include "core/config/server_config.h"

struct unsupported_peers;

// Changes no file. ERR_UNSUPPORTED: such a node runs. *out is NULL unless there is somebody to ask again.
int unsupported_peers_check(const struct server_config *config, struct unsupported_peers **out,
                            struct errmsg *msg);

// Both take NULL. The first asks on a thread of its own, and stops `node` if an old one answers.
void unsupported_peers_ask_again(struct unsupported_peers *peers, struct node *node);
void unsupported_peers_free(struct unsupported_peers *peers);

#endif
