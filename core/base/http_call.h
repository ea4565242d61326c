// SPDX-License-Identifier: Apache-2.0
// One HTTP request and its response, as passed from the listener (net/) to whoever answers it.
#ifndef KRAFT_BASE_HTTP_CALL_H
#define KRAFT_BASE_HTTP_CALL_H

#include "core/base/strbuf.h"

#define HTTP_PARAMETERS_MAX 16

struct budget_share;

struct http_call {
    // The request, decoded. Missing headers are NULL.
    const char *path, *host, *origin, *authorization;
    const char *viewer;    // the header Kraft-Viewer
    const char *client;    // its IP address
    bool post;             // else GET or HEAD
    struct strbuf content; // of a POST
    struct {
        const char *name, *value;
    } parameters[HTTP_PARAMETERS_MAX];
    unsigned parameters_count;
    unsigned others; // calls that were in progress when this one arrived

    // The response. The two texts must be constants.
    unsigned status;
    const char *content_type; // NULL: plain text
    const char *policy;       // Content-Security-Policy; NULL allows nothing
    struct strbuf body;
    struct budget_share *budget;           // is charged for the body until it is sent; may be NULL
    void (*reply)(struct http_call *call); // sends it; once, on any thread. The call is gone afterwards
};

static inline const char *http_parameter(const struct http_call *call, const char *name,
                                         const char *otherwise)
{
    for (unsigned i = 0; i < call->parameters_count; i++)
        if (strcmp(call->parameters[i].name, name) == 0)
            return call->parameters[i].value;
    return otherwise;
}

#endif
