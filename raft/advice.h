// SPDX-License-Identifier: Apache-2.0
// What messages advise when a controller, or a majority of them, has lost its metadata log.
//
// Formatting is safe only while the other voters are a majority, so no message suggests it without that
// condition.
#ifndef KRAFT_RAFT_ADVICE_H
#define KRAFT_RAFT_ADVICE_H

#define ADVICE_RECOVER "run kraft-format recover --config FILE --dry-run (recovery.md)"
#define ADVICE_REPLACE                                                                                       \
    "If the other voters are a majority, follow 'Replace a controller' (operations.md); if "                 \
    "not, " ADVICE_RECOVER

#define ADVICE_ALONE "This is the only voter, so no other can send the log: " ADVICE_RECOVER

#endif
