// SPDX-License-Identifier: Apache-2.0
// The parts of a JSON Web Token in compact form (RFC 7519). Nothing here checks a signature.
#ifndef KRAFT_SECURITY_JWT_H
#define KRAFT_SECURITY_JWT_H

#include <jansson.h>

#include "core/base/strbuf.h"
#include "core/base/types.h"

struct jwt {
    json_t *header, *claims;  // objects
    struct slice payload;     // the claims, still encoded
    struct slice signed_part; // header and payload
    struct slice signature;   // still encoded; empty in an unsecured token
};

// Call jwt_fini whatever the result. The claims can be large, so decode a stranger's only after the signature
// has been checked.
bool jwt_decode_header(struct slice text, struct jwt *out);
bool jwt_decode_claims(struct jwt *token);
void jwt_fini(struct jwt *token);
// A claim in seconds, as milliseconds. False if it is absent or no plausible time.
bool jwt_time(const struct jwt *token, const char *claim, time_ms *out);
struct slice jwt_text(const json_t *object, const char *member); // null unless it is a string
void jwt_add_json(struct strbuf *out, const json_t *value);      // on one line
void jwt_add_unsecured(struct strbuf *out, const json_t *claims);

#endif
