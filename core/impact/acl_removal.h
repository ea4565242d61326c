// SPDX-License-Identifier: Apache-2.0
// Which resources a removal of ACLs leaves to allow.everyone.if.no.acl.found.
#ifndef KRAFT_IMPACT_ACL_REMOVAL_H
#define KRAFT_IMPACT_ACL_REMOVAL_H

#include "core/base/strbuf.h"

struct image_acl;

enum acl_default { ACL_DEFAULT_DENIES, ACL_DEFAULT_ALLOWS, ACL_DEFAULT_UNKNOWN };

struct acl_removal {
    enum acl_default fallback;
    const struct image_acl *removed; // those of one resource follow each other
    const struct image_acl *kept;    // all that the cluster has afterwards
    int32_t removed_count, kept_count;
};

// Appends a sentence that names the resources which become open to everyone, if there are any.
void acl_removal_describe(const struct acl_removal *removal, struct strbuf *out);

#endif
