// SPDX-License-Identifier: Apache-2.0
// The names of the files that say whether a node's id belongs to these directories
// (docs/internals/identity.md).
#ifndef KRAFT_STORAGE_IDENTITY_MARKS_H
#define KRAFT_STORAGE_IDENTITY_MARKS_H

#define REPLACED_NAME ".kraft-replaced" // another machine has the id; holds the reason
#define RECLAIM_NAME ".kraft-reclaim"   // the next start takes the id back; empty

#endif
