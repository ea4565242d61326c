// SPDX-License-Identifier: Apache-2.0
// What messages advise when a controller, or a majority of them, has lost its metadata log.
//
// Formatting is safe only while the other voters are a majority, so no message suggests it without that
// condition.
#ifndef KRAFT_RAFT_ADVICE_H
#define KRAFT_RAFT_ADVICE_H

#define ADVICE_RECOVER "run kraft-format recover --config FILE --dry-run (recovery.md)"
#define ADVICE_REPLACE                                                                                       \
    "If the other voters are a majority, follow 'Replace a controller' (controllers.md); if "                \
    "not, " ADVICE_RECOVER

// For a controller that has lost its vote, and cannot ask the voters that it knew last.
#define ADVICE_NEW_IDENTITY                                                                                  \
    "stop this controller, move __cluster_metadata-0 and meta.properties to another place, format it with "  \
    "--no-initial-controllers --ignore-formatted, start it, and run kraft-admin quorum add, or quorum "      \
    "replace if it is still listed"

// For a format with the metadata directory and the cluster id.
#define ADVICE_IDENTIFY                                                                                      \
    "%s holds a metadata log but has no meta.properties, and formatting would lose it. Put that file back, " \
    "or run kraft-format identify --config FILE --cluster-id %s, which keeps all records"

#define ADVICE_ALONE "This is the only voter, so no other can send the log: " ADVICE_RECOVER

#endif
