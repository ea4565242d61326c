// SPDX-License-Identifier: Apache-2.0
// An object store in an S3 bucket.
#ifndef KRAFT_NET_S3_S3_STORE_H
#define KRAFT_NET_S3_S3_STORE_H

#include "core/config/store_config.h"
#include "storage/store/store.h"

// Sends nothing and loads no library. Takes over `arena`, which holds the texts of `config`.
struct object_store *s3_store_open(const struct store_config *config, struct arena *arena);
// For a command that opens many connections: the certificate authorities are loaded only once, so a later
// change of their file goes unnoticed. Call it once, before the first request.
void s3_store_share_authorities(struct object_store *store);

// "http://minio:9000, region us-east-1, credentials from the environment"; NULL for another kind of store.
const char *s3_store_description(const struct object_store *store);
// Names the settings of AWS's tools that are present but not followed; NULL if there are none.
const char *s3_store_ignored(const struct object_store *store);
// Seconds by which the store's clock is ahead of this machine's; 0 unless that made it refuse a request.
int64_t s3_store_clock_offset(const struct object_store *store);

#endif
