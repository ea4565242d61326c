// SPDX-License-Identifier: Apache-2.0
// The vocabulary of ACLs: codes, their names, and how hosts and filters match.
#ifndef KRAFT_SECURITY_ACL_H
#define KRAFT_SECURITY_ACL_H

#include "core/base/slice.h"

struct image_acl;

// Codes of the wire protocol and of AccessControlEntryRecord.
enum acl_operation {
    ACL_OPERATION_UNKNOWN = 0,
    ACL_OPERATION_ANY = 1,
    ACL_ALL = 2,
    ACL_READ = 3,
    ACL_WRITE = 4,
    ACL_CREATE = 5,
    ACL_DELETE = 6,
    ACL_ALTER = 7,
    ACL_DESCRIBE = 8,
    ACL_CLUSTER_ACTION = 9,
    ACL_DESCRIBE_CONFIGS = 10,
    ACL_ALTER_CONFIGS = 11,
    ACL_IDEMPOTENT_WRITE = 12,
    ACL_CREATE_TOKENS = 13,
    ACL_DESCRIBE_TOKENS = 14,
    ACL_TWO_PHASE_COMMIT = 15
};
#define ACL_NO_ALTERNATIVE ACL_OPERATION_UNKNOWN
// Whether an ACL that allows `granted` also allows another operation.
static inline bool acl_operation_implies(int granted, enum acl_operation operation)
{
    if (operation == ACL_DESCRIBE)
        return granted == ACL_READ || granted == ACL_WRITE || granted == ACL_DELETE || granted == ACL_ALTER;
    return operation == ACL_DESCRIBE_CONFIGS && granted == ACL_ALTER_CONFIGS;
}

enum acl_resource {
    ACL_RESOURCE_UNKNOWN = 0,
    ACL_RESOURCE_ANY = 1,
    ACL_TOPIC = 2,
    ACL_GROUP = 3,
    ACL_CLUSTER = 4,
    ACL_TRANSACTIONAL_ID = 5,
    ACL_DELEGATION_TOKEN = 6,
    ACL_USER = 7
};
#define ACL_CLUSTER_NAME SLICE_LIT("kafka-cluster") // name of the one cluster resource
enum acl_permission { ACL_PERMISSION_ANY = 1, ACL_DENY, ACL_ALLOW };

enum acl_field { ACL_FIELD_RESOURCE, ACL_FIELD_PATTERN, ACL_FIELD_OPERATION, ACL_FIELD_PERMISSION };
// Kafka's name, such as "DESCRIBE_CONFIGS", or "UNKNOWN".
const char *acl_code_name(enum acl_field field, int code);
// Ignores case, dashes and underscores. Returns 0 for an unknown name.
int8_t acl_code_parse(enum acl_field field, const char *name);
bool acl_codes_are_known(const struct image_acl *acl);

// `host` is "*", an address or a CIDR block. Addresses are compared by value, and host names never match.
bool acl_host_matches(struct slice host, struct slice client);
bool acl_host_is_address_or_block(struct slice host);

// In a filter, null strings and the ANY codes match everything.
bool acl_filter_matches(const struct image_acl *filter, const struct image_acl *acl);
// The filter of a DescribeAcls request or of an entry of DeleteAcls.
#define ACL_FILTER_OF(message)                                                                               \
    ((struct image_acl){.resource_type = (message)->resource_type_filter,                                    \
                        .resource = (message)->resource_name_filter,                                         \
                        .pattern_type = (message)->pattern_type_filter,                                      \
                        .principal = (message)->principal_filter,                                            \
                        .host = (message)->host_filter,                                                      \
                        .operation = (message)->operation,                                                   \
                        .permission = (message)->permission_type})
// Orders by resource pattern, then by the other fields except the id.
int acl_compare(const struct image_acl *a, const struct image_acl *b);

#endif
