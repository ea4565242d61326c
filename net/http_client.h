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
    const char *bearer;          // a token to send instead; may be NULL
    struct slice identity;       // a client certificate with its key as PEM; empty: none
    bool no_redirects;
    long *status;                // gets the status of the response, or 0; may be NULL
    bool *transient;             // gets whether the same request may succeed a little later; may be NULL
    struct slice authorities;    // trusted certificates as PEM; empty: those of the system
    int64_t connect_ms, read_ms; // time limits
    size_t response_bytes_max;   // a longer body fails the request
    const atomic_bool *canceled; // ends the transfer once it is true; may be NULL
};

// Appends the body of the response to `out`, after an error status too. Blocks, so call it on a pool. Only a
// GET without credentials follows redirects, and never from https to http.
// ERR_IO: the transfer failed or the status is not 2xx. ERR_UNSUPPORTED: libcurl is not installed.
int http_client_fetch(const struct http_client_request *request, struct strbuf *out, struct errmsg *msg);

#endif
