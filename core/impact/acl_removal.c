// SPDX-License-Identifier: Apache-2.0
// Compares the resource patterns of the ACLs that go with those of the ACLs that stay.
#include "core/impact/acl_removal.h"

#include "core/metadata/acl_index.h"
#include "core/metadata/image.h"

#define NAMED_MAX 10

// By the protocol's resource type. The default opens no user and no delegation token.
static const char *const nouns[] = {[2] = "topic", [3] = "group", [4] = "cluster", [5] = "transactional id"};

static const char *noun_of(const struct image_acl *acl)
{
    size_t type = (uint8_t)acl->resource_type;
    return type < sizeof nouns / sizeof *nouns ? nouns[type] : NULL;
}

static bool is_wildcard(const struct image_acl *acl)
{
    return acl->pattern_type == ACL_LITERAL && slice_equal_str(acl->resource, "*");
}

static bool has_same_pattern(const struct image_acl *a, const struct image_acl *b)
{
    return a->resource_type == b->resource_type && a->pattern_type == b->pattern_type &&
           slice_equal(a->resource, b->resource);
}

// Whether `wide` applies to every resource that `acl` applies to.
static bool covers(const struct image_acl *wide, const struct image_acl *acl)
{
    if (wide->resource_type != acl->resource_type)
        return false;
    if (wide->pattern_type != ACL_PREFIXED)
        return is_wildcard(wide) || has_same_pattern(wide, acl);
    return !is_wildcard(acl) && wide->resource.len <= acl->resource.len &&
           slice_equal(wide->resource, slice_of(acl->resource.data, wide->resource.len));
}

static bool stays_covered(const struct acl_removal *removal, const struct image_acl *acl)
{
    for (int32_t i = 0; i < removal->kept_count; i++)
        if (covers(&removal->kept[i], acl))
            return true;
    return false;
}

static void add_resource(const struct image_acl *acl, struct strbuf *out)
{
    const char *noun = noun_of(acl);
    if (strcmp(noun, "cluster") == 0)
        strbuf_add_str(out, "the cluster");
    else if (is_wildcard(acl))
        strbuf_printf(out, "every %s without another ACL", noun);
    else if (acl->pattern_type == ACL_PREFIXED)
        strbuf_printf(out, "every %s that starts with " SLICE_FMT " and has no other ACL", noun,
                      SLICE_ARG(acl->resource));
    else
        strbuf_printf(out, "the %s " SLICE_FMT, noun, SLICE_ARG(acl->resource));
}

void acl_removal_describe(const struct acl_removal *removal, struct strbuf *out)
{
    int32_t opened = 0;
    for (int32_t i = 0; removal->fallback != ACL_DEFAULT_DENIES && i < removal->removed_count; i++) {
        const struct image_acl *acl = &removal->removed[i];
        if (!noun_of(acl) || (i > 0 && has_same_pattern(acl - 1, acl)) || stays_covered(removal, acl))
            continue;
        if (++opened > NAMED_MAX)
            continue;
        if (opened == 1)
            strbuf_printf(out, "%s%s allow.everyone.if.no.acl.found is true, this opens to everyone: ",
                          out->len > 0 ? " " : "",
                          removal->fallback == ACL_DEFAULT_ALLOWS ? "Because" : "If");
        else
            strbuf_add_str(out, ", ");
        add_resource(acl, out);
    }
    if (opened > NAMED_MAX)
        strbuf_printf(out, " and %d more", opened - NAMED_MAX);
    if (opened > 0)
        strbuf_add_str(out, ". Any ACL on a resource closes it to all others.");
}
