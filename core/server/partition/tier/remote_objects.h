// SPDX-License-Identifier: Apache-2.0
// Makes sure that the store has a committed segment, by uploading it again from this replica if need be.
//
// The new object has the key and the length of the lost one. So nothing is committed, and any replica can do
// it.
#ifndef KRAFT_SERVER_REMOTE_OBJECTS_H
#define KRAFT_SERVER_REMOTE_OBJECTS_H

#include "core/server/partition/partition.h"
#include "storage/tier/manifest.h"

// `segment` is one of `head`. Reads its footer, which shows that the object is there at its full length.
// ERR_NOTFOUND: it is lost or cut off, and this replica cannot replace it. Other errors are the store's.
// Blocks; call it with no lock held.
int remote_object_ensure(struct partition *p, const struct remote_head *head,
                         const struct remote_entry *segment, const struct store_call *call,
                         struct errmsg *msg);

#endif
