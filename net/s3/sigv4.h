// SPDX-License-Identifier: Apache-2.0
// Signs S3 requests with AWS Signature Version 4.
#ifndef KRAFT_NET_S3_SIGV4_H
#define KRAFT_NET_S3_SIGV4_H

#include "core/base/strbuf.h"

#define SIGV4_TIME_BYTES 17 // "20260131T120000Z", with its NUL
#define SIGV4_HASH_BYTES 65 // a SHA-256 in hexadecimal, with its NUL
#define SIGV4_EMPTY_HASH "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

struct sigv4_header {
    const char *name; // in lower case
    const char *value;
};

struct sigv4_request {
    const char *method;
    const char *path;                   // encoded
    const char *query;                  // encoded, and sorted by name; may be empty
    const struct sigv4_header *headers; // sorted by name
    unsigned headers_count;
    const char *payload_hash; // the value of x-amz-content-sha256
    const char *time;         // the value of x-amz-date
    const char *region;
    const char *access_key, *secret_key;
};

// Appends the value of the Authorization header. False: OpenSSL offers no SHA-256.
bool sigv4_sign(const struct sigv4_request *request, struct strbuf *out);

#endif
