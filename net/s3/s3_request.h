// SPDX-License-Identifier: Apache-2.0
// One signed request to a bucket, with retries; for this folder only.
#ifndef KRAFT_NET_S3_S3_REQUEST_H
#define KRAFT_NET_S3_S3_REQUEST_H

#include "net/s3/credentials.h"
#include "storage/store/store_impl.h"
#include "net/s3/s3_sessions.h"

struct s3_store {
    struct object_store store;
    struct arena arena;         // holds the texts
    struct store_config config; // with a region in any case
    const char *origin;         // "https://host:port"
    const char *host;           // for the Host header
    const char *bucket_path;    // "/bucket" in path style, after any path of the endpoint; may be empty
    const char *prefix;         // empty, or ends with '/'
    const char *description;    // see s3_store_description
    const char *ignored;        // see s3_store_ignored
    struct credentials_cache *credentials;
    struct http_authorities *authorities; // NULL unless they are shared
    atomic_bool encrypts;                 // the last put was encrypted as configured
    _Atomic int64_t clock_offset; // seconds by which the store's clock is ahead, once a refusal has shown it
    struct s3_sessions sessions;
};

struct s3_request {
    struct s3_store *s3;
    const struct store_call *call;
    enum store_operation operation;
    const char *key;          // NULL: the bucket
    const char *query;        // encoded and sorted; may be NULL
    const char *range;        // value of the Range header; may be NULL
    const struct rope *body;  // of a put
    const char *content_md5;  // of a put, in Base64; may be NULL
    const char *payload_hash; // of a put
};

// Succeeds on a 2xx response. Returns the errors of store.h.
int s3_request_run(const struct s3_request *request, struct http_response *response, struct errmsg *msg);

#endif
