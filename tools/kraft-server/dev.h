// SPDX-License-Identifier: Apache-2.0
// kraft-server --dev: a cluster on loopback that needs no file and no format.
#ifndef KRAFT_TOOLS_SERVER_DEV_H
#define KRAFT_TOOLS_SERVER_DEV_H

#include "tools/kraft-server/options.h"

// Runs the cluster until a signal, and returns the exit status. Each node is a child process that fills in
// `options` and calls `serve`. The caller must not have started a thread.
int dev_run(struct options *options, int (*serve)(void));
void dev_announce(const struct options *options); // in a node: it is ready. Does nothing without --dev

#endif
