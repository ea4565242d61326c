// SPDX-License-Identifier: Apache-2.0
// The image's ACLs grouped by resource pattern and principal, so that a decision reads only those that apply.
#ifndef KRAFT_METADATA_ACL_INDEX_H
#define KRAFT_METADATA_ACL_INDEX_H

#include "core/base/pmap.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/access_control_entry_record.h"

// Codes of the wire protocol. ANY and MATCH occur only in filters.
enum acl_pattern { ACL_PATTERN_ANY = 1, ACL_PATTERN_MATCH, ACL_LITERAL, ACL_PREFIXED };

struct acl_principal {
    struct slice type, name; // "User", "alice"
};
// Splits at the first colon. Without one, the name is null.
struct acl_principal acl_principal_parse(struct slice text);

// Leave either the pattern and name or the principal zero to select the ACLs of all of them.
struct acl_key {
    int8_t resource_type;
    int8_t pattern_type;
    struct slice name;
    struct acl_principal principal;
};
struct acl_key acl_key_of(const struct image_acl *acl);
struct kp_access_control_entry_record acl_record_of(const struct image_acl *acl); // borrows the strings

// A map of struct image_acl that lives as long as the image; NULL if there are none.
const struct pmap *acl_index_find(const struct image *img, const struct acl_key *key);
// The next length above `after` that a prefixed ACL may have; SIZE_MAX if there is none.
size_t acl_index_next_prefix(const struct image *img, size_t after);
// True only if both images have the same ACLs. Takes constant time.
bool acl_index_unchanged(const struct image *before, const struct image *after);

#endif
