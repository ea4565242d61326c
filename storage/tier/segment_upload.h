// SPDX-License-Identifier: Apache-2.0
// Copies an exported segment to the store as one object.
#ifndef KRAFT_STORAGE_TIER_SEGMENT_UPLOAD_H
#define KRAFT_STORAGE_TIER_SEGMENT_UPLOAD_H

#include "storage/log/tier/log_export.h"
#include "storage/tier/footer.h"

// The caller has set entry->ref and entry->uploaded; the rest is filled in. Every byte that is sent has
// passed a checksum after it was read. Blocks. ERR_CORRUPT: the local segment is damaged.
int remote_segment_upload(struct object_store *s, struct plog_export *x, partition_id partition,
                          struct remote_entry *entry, const struct store_call *call, struct errmsg *msg);

// Puts the object of a committed `entry` again, from consecutive exports that begin at its base and reach its
// end. The footer gets the length that the entry names. ERR_RANGE: these segments cannot give that object.
//
// A new replica starts from the footer of the tier's last object, so that one needs the epochs and the
// producer state at its end. Any other does without them if they are not at hand.
int remote_segment_restore(struct object_store *s, struct plog_export *x, unsigned count,
                           partition_id partition, const struct remote_entry *entry, bool is_last,
                           const struct store_call *call, struct errmsg *msg);

#endif
