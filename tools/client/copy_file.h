// SPDX-License-Identifier: Apache-2.0
// Copies of the cluster metadata for the tools: fetched from a node, and stored in a file.
#ifndef KRAFT_TOOLS_COPY_FILE_H
#define KRAFT_TOOLS_COPY_FILE_H

#include "core/protocol/gen/copy_metadata_request.h"
#include "core/recovery/metadata_copy.h"
#include "tools/client/kclient.h"

// Fills an initialized copy. ERR_UNSUPPORTED: the node runs Kafka or an older release. ERR_STATE: it refuses.
// Otherwise the errors of kclient_call and metadata_copy_decode. `refusal` may be NULL; it gets the
// node's error code, or KE_NONE.
int copy_fetch(struct kclient_conn *conn, const struct kp_copy_metadata_request *request,
               struct metadata_copy *copy, int16_t *refusal, struct errmsg *msg);

// Replaces `path` atomically and durably. Only its owner can read the file, which holds secrets. ERR_IO,
// ERR_INVALID (it exists and is not a regular file), and the errors of metadata_copy_encode.
// "-" is standard output; whatever the program prints afterwards goes to standard error.
int copy_file_write(const char *path, const struct metadata_copy *copy, struct errmsg *msg);

#endif
