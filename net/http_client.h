// SPDX-License-Identifier: Apache-2.0
// Blocking HTTP and HTTPS requests through libcurl, which is loaded when it is first needed.
#ifndef KRAFT_NET_HTTP_CLIENT_H
#define KRAFT_NET_HTTP_CLIENT_H

#include <stdatomic.h>

#include "core/base/err.h"
#include "core/base/strbuf.h"

struct http_client_request {
    const char *url;             // http: or https:
    const char *form;            // body of a POST; NULL for a GET
    const char *user, *password; // for basic authentication; may be NULL
    const char *ca_file;         // trusted certificates as PEM; NULL: those of the system
    int64_t connect_ms, read_ms; // time limits
    size_t response_bytes_max;   // a longer body fails the request
    const atomic_bool *canceled; // ends the transfer once it is true; may be NULL
};

// Appends the body of the response to `out`. Blocks, so call it on a pool. Redirects are not followed: they
// could carry credentials elsewhere.
// ERR_IO: the transfer failed or the status is 400 or above. ERR_UNSUPPORTED: libcurl is not installed.
int http_client_fetch(const struct http_client_request *request, struct strbuf *out, struct errmsg *msg);

#endif
