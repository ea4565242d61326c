// SPDX-License-Identifier: Apache-2.0
// Names of ACL codes, and matching of hosts and filters.
#include "core/security/acl.h"

#include <ctype.h>

#include "core/base/address_block.h"
#include "core/metadata/acl_index.h"

#define CODES_MAX 16
#define CODE_ANY 1 // in every field

static const char *const names[][CODES_MAX] = {
    [ACL_FIELD_RESOURCE] = {NULL, "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN",
                            "USER"},
    [ACL_FIELD_PATTERN] = {NULL, "ANY", "MATCH", "LITERAL", "PREFIXED"},
    [ACL_FIELD_OPERATION] = {NULL, "ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE",
                             "CLUSTER_ACTION", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE",
                             "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT"},
    [ACL_FIELD_PERMISSION] = {NULL, "ANY", "DENY", "ALLOW"},
};

static bool is_known(enum acl_field field, int code)
{
    return code > 0 && code < CODES_MAX && names[field][code];
}

const char *acl_code_name(enum acl_field field, int code)
{
    return is_known(field, code) ? names[field][code] : "UNKNOWN";
}

static bool same_name(const char *known, const char *given)
{
    for (;; known++, given++) {
        known += strspn(known, "_");
        given += strspn(given, "_-");
        if (*known != toupper((unsigned char)*given))
            return false;
        if (*known == '\0')
            return true;
    }
}

int8_t acl_code_parse(enum acl_field field, const char *name)
{
    for (int8_t code = 1; is_known(field, code); code++)
        if (same_name(names[field][code], name))
            return code;
    return 0;
}

bool acl_codes_are_known(const struct image_acl *acl)
{
    return is_known(ACL_FIELD_RESOURCE, acl->resource_type) &&
           is_known(ACL_FIELD_PATTERN, acl->pattern_type) && is_known(ACL_FIELD_OPERATION, acl->operation) &&
           is_known(ACL_FIELD_PERMISSION, acl->permission);
}

// ---- hosts

bool acl_host_is_address_or_block(struct slice host)
{
    struct address_block block;
    return address_block_parse(host, &block);
}

bool acl_host_matches(struct slice host, struct slice client)
{
    if (slice_equal(host, SLICE_LIT("*")) || slice_equal(host, client))
        return true;
    struct address_block block, address;
    return address_block_parse(host, &block) && address_block_parse(client, &address) &&
           address_block_contains(&block, &address);
}

// ---- filters

static bool code_matches(int8_t filter, int8_t code)
{
    return filter == CODE_ANY || filter == code;
}

static bool text_matches(struct slice filter, struct slice text)
{
    return slice_is_null(filter) || slice_equal(filter, text);
}

static bool pattern_matches(const struct image_acl *filter, const struct image_acl *acl)
{
    struct slice name = filter->resource;
    if (filter->pattern_type != ACL_PATTERN_MATCH)
        return code_matches(filter->pattern_type, acl->pattern_type) && text_matches(name, acl->resource);
    if (acl->pattern_type == ACL_LITERAL && slice_equal(acl->resource, SLICE_LIT("*")))
        return true;
    if (acl->pattern_type == ACL_PREFIXED && name.len > acl->resource.len)
        name.len = acl->resource.len;
    return text_matches(name, acl->resource);
}

bool acl_filter_matches(const struct image_acl *filter, const struct image_acl *acl)
{
    return code_matches(filter->resource_type, acl->resource_type) &&
           code_matches(filter->operation, acl->operation) &&
           code_matches(filter->permission, acl->permission) &&
           text_matches(filter->principal, acl->principal) && text_matches(filter->host, acl->host) &&
           pattern_matches(filter, acl);
}

int acl_compare(const struct image_acl *a, const struct image_acl *b)
{
    int order = a->resource_type - b->resource_type;
    order = order ? order : slice_compare(a->resource, b->resource);
    order = order ? order : a->pattern_type - b->pattern_type;
    order = order ? order : slice_compare(a->principal, b->principal);
    order = order ? order : slice_compare(a->host, b->host);
    order = order ? order : a->operation - b->operation;
    return order ? order : a->permission - b->permission;
}
