// SPDX-License-Identifier: Apache-2.0
// Finds ACLs and quotas that are valid, but match nothing or not what their author meant.
//
// Kafka stores such rules, and a group or a user may have any name, so the findings are warnings.
// kraft-admin and the console show them for each rule that they are given.
#ifndef KRAFT_SECURITY_VOID_RULES_H
#define KRAFT_SECURITY_VOID_RULES_H

#include "core/base/slice.h"

#define VOID_FINDINGS_MAX 16   // of one rule; more show once these are mended
#define VOID_FINDING_BYTES 384 // a name is cut so that the advice fits

struct image_acl;

// Starts as {0}. Each sentence names a field and says what to write instead. No two are equal.
struct void_findings {
    int count;
    char sentences[VOID_FINDINGS_MAX][VOID_FINDING_BYTES];
};

// `acls` are the combinations of one command or entry. An operation that does not exist for one of their
// resources is harmless if it exists for another, and that resource has another operation.
void void_rules_check_acls(const struct image_acl *acls, size_t count, struct void_findings *out);
void void_rules_check_super_users(struct slice list, struct void_findings *out); // the text of super.users
// One part of a quota's entity. `type` is a QUOTA_ENTITY_*, and a null `name` is the default.
void void_rules_check_quota(struct slice type, struct slice name, struct void_findings *out);
// A name, without the type, that is to log in or stand for a login. `field` is its noun, such as "renewer".
void void_rules_check_user(const char *field, struct slice name, struct void_findings *out);

#endif
