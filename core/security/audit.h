// SPDX-License-Identifier: Apache-2.0
// Audit lines: who changed what, and who was denied what.
#ifndef KRAFT_SECURITY_AUDIT_H
#define KRAFT_SECURITY_AUDIT_H

#include "core/security/authorizer.h"

#define AUDIT_TEXT_BYTES 264 // holds the longest topic name

// A user's text as one field value: quoted if it could pass for several, and cut if it is too long.
struct audit_text {
    char text[AUDIT_TEXT_BYTES];
};
struct audit_text audit_quote(struct slice text);
#define AUDIT_TEXT(slice) (audit_quote(slice).text) // valid until the end of the statement

// Logs a change with the principal and host that asked for it, and the forwarding node's login if it has one.
void audit_change(struct log_sink *log, const struct request_context *ctx, const char *change,
                  const char *fields_fmt, ...) __attribute__((format(printf, 4, 5)));

// Logs a denial at INFO, within the rate limit, or an allowed operation at DEBUG.
void audit_decision(const struct request_context *ctx, enum acl_operation operation,
                    enum acl_resource resource, struct slice name, const struct acl_decision *decision);

#endif
