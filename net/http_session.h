// SPDX-License-Identifier: Apache-2.0
// Blocking HTTP requests with large bodies, over connections that stay open between requests.
#ifndef KRAFT_NET_HTTP_SESSION_H
#define KRAFT_NET_HTTP_SESSION_H

#include "core/base/err.h"
#include "core/base/strbuf.h"
#include "core/base/types.h"
#include "net/http_authorities.h"

#define HTTP_HEADERS_MAX 12
#define HTTP_HEADER_BYTES 128 // of a response header's value that is kept

struct http_session; // for one thread at a time

// Says whether the caller has lost interest. Asked at least ten times a second.
struct http_cancel {
    bool (*is_set)(const void *data);
    const void *data;
};

struct http_request {
    const char *method;                        // "GET", "PUT", "POST" or "DELETE"
    const char *url;                           // encoded; redirects are not followed
    const char *headers[HTTP_HEADERS_MAX + 1]; // "Name: value", up to the first NULL
    uint64_t body_len;                         // of a PUT or POST
    int (*read_body)(const void *body, uint64_t pos, void *buf, size_t len); // 0 or an ERR_ code
    const void *body;                                                        // for `read_body`
    uint64_t bytes_per_second;                                               // of the body; 0 = no limit
    const char *ca_file; // NULL: the system's certificates
    bool direct;         // ignores the proxy variables, as a request to loopback always does
    uint32_t stall_ms;   // fails a request that neither ends nor moves 64 KiB within this time
    struct http_cancel cancel;
    struct http_authorities *authorities; // NULL: each connection loads them
};

struct http_response {
    // Set by the caller. The body of a 2xx response goes to `buf` if there is one. Any other goes to `text`.
    void *buf;
    struct strbuf *text;
    size_t bytes_max; // of a 2xx response

    long status; // 0: no response arrived
    size_t len;  // of the body of a 2xx response
    // Headers that the S3 client needs; empty if they are missing.
    char content_range[HTTP_HEADER_BYTES], etag[HTTP_HEADER_BYTES], bucket_region[HTTP_HEADER_BYTES];
    char date[HTTP_HEADER_BYTES], encryption[HTTP_HEADER_BYTES];
    char delete_marker[HTTP_HEADER_BYTES], retain_until[HTTP_HEADER_BYTES];
};

int http_session_open(struct http_session **out, struct errmsg *msg); // ERR_UNSUPPORTED: no libcurl
void http_session_close(struct http_session *session);

// Succeeds if a whole response has arrived, whatever its status.
// ERR_REFUSED, ERR_RESOLVE, ERR_RESET, ERR_TIMEOUT: the connection failed. ERR_STATE: the server's
// certificate or the URL was rejected. ERR_IO: `read_body` failed. ERR_TOO_LARGE: over bytes_max.
// ERR_CANCELED.
int http_session_exchange(struct http_session *session, const struct http_request *request,
                          struct http_response *response, struct errmsg *msg);

mono_us http_clock(void);
bool http_pause(uint64_t duration_us, struct http_cancel cancel); // sleeps; false: canceled

#endif
