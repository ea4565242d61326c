// SPDX-License-Identifier: Apache-2.0
// One node's copy of the cluster metadata, as it is sent to a tool and stored in a backup.
//
// The bytes are a snapshot file (KIP-630). Tagged field 10001 of its header record holds a
// MetadataCopyHeader, so the file needs no particular name.
#ifndef KRAFT_RECOVERY_METADATA_COPY_H
#define KRAFT_RECOVERY_METADATA_COPY_H

#include "core/base/strbuf.h"
#include "core/protocol/gen/metadata_copy_header.h"
#include "core/recovery/history_marks.h"

typedef struct kp_metadata_copy_header_log copy_log;
typedef struct kp_metadata_copy_header_kept_log copy_kept_log;

struct metadata_copy {
    struct kp_metadata_copy_header header; // its texts and logs are in `arena`
    struct image *image;                   // one reference; empty if the node has none or it was left out
    struct arena arena;                    // see above
};

void metadata_copy_init(struct metadata_copy *copy); // of no node, without metadata
void metadata_copy_fini(struct metadata_copy *copy);

// Takes a reference to what readers may see of `image`, and puts its position into the header.
void metadata_copy_set_image(struct metadata_copy *copy, const struct image *image);
void metadata_copy_set_marks(struct metadata_copy *copy, const struct history_marks *marks);

static inline struct history_position metadata_copy_position(const struct metadata_copy *copy)
{
    return (struct history_position){copy->header.epoch, copy->header.end_offset};
}

// Appends the bytes to `out`. ERR_TOO_LARGE, ERR_UNSUPPORTED: a record cannot be encoded.
int metadata_copy_encode(const struct metadata_copy *copy, bool with_records, struct strbuf *out,
                         struct errmsg *msg);
// Checks and reads all of `bytes` into an initialized copy. ERR_NOTFOUND: a snapshot without the tagged
// field. ERR_CORRUPT, ERR_UNSUPPORTED.
int metadata_copy_decode(struct metadata_copy *copy, struct slice bytes, struct errmsg *msg);
// Whether the bytes start like a copy, whatever follows its header.
bool metadata_copy_has_header(struct slice bytes);

#endif
