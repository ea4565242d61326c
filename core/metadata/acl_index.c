// SPDX-License-Identifier: Apache-2.0
// Keeps the ACL index in step with replay. A group is immutable: a change replaces it.
#include "core/metadata/acl_index.h"

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/metadata/image_priv.h"

struct acl_group {
    atomic_uint refs;
    struct acl_key key;
    struct image_acl *key_owner; // holds the key's strings; one reference
    struct pmap acls;            // by id; never empty
};

static const void *group_key(const void *group)
{
    return &((const struct acl_group *)group)->key;
}

static uint64_t key_hash(const void *key)
{
    const struct acl_key *k = key;
    uint64_t hash = (uint64_t)(uint8_t)k->resource_type << 8 | (uint8_t)k->pattern_type;
    hash = hash_bytes_seeded(k->name.data, k->name.len, hash);
    struct slice user = k->principal.name;
    return user.len > 0 ? hash_bytes_seeded(user.data, user.len, hash) : hash;
}

static bool key_equal(const void *left, const void *right)
{
    const struct acl_key *a = left;
    const struct acl_key *b = right;
    return a->resource_type == b->resource_type && a->pattern_type == b->pattern_type &&
           slice_equal(a->name, b->name) && slice_equal(a->principal.name, b->principal.name) &&
           slice_equal(a->principal.type, b->principal.type);
}

static void group_ref(void *group)
{
    (void)image__ref(group);
}

static void group_unref(void *group)
{
    struct acl_group *g = group;
    if (!image__unref(g))
        return;
    acl__map.unref(g->key_owner);
    pmap_drop(&g->acls);
    mem_free(g);
}

const struct pmap_type acl_index__map = {group_key, key_hash, key_equal, group_ref, group_unref};

struct acl_principal acl_principal_parse(struct slice text)
{
    const uint8_t *colon = text.len > 0 ? memchr(text.data, ':', text.len) : NULL;
    if (!colon)
        return (struct acl_principal){.type = text};
    size_t at = (size_t)(colon - text.data);
    return (struct acl_principal){slice_of(text.data, at), slice_of(colon + 1, text.len - at - 1)};
}

struct acl_key acl_key_of(const struct image_acl *acl)
{
    return (struct acl_key){acl->resource_type, acl->pattern_type, acl->resource,
                            acl_principal_parse(acl->principal)};
}

struct kp_access_control_entry_record acl_record_of(const struct image_acl *acl)
{
    return (struct kp_access_control_entry_record){.id = acl->id,
                                                   .resource_type = acl->resource_type,
                                                   .resource_name = acl->resource,
                                                   .pattern_type = acl->pattern_type,
                                                   .principal = acl->principal,
                                                   .host = acl->host,
                                                   .operation = acl->operation,
                                                   .permission_type = acl->permission};
}

static void update_group(struct image *img, struct acl_key key, const struct image_acl *acl, bool present)
{
    const struct pmap *old = acl_index_find(img, &key);
    struct pmap acls;
    if (old)
        acls = pmap_copy(old);
    else
        pmap_init(&acls, &acl__map);
    if (present)
        pmap_put(&acls, image__ref(acl));
    else
        (void)pmap_remove(&acls, &acl->id);
    if (pmap_count(&acls) == 0) {
        (void)pmap_remove(&img->acl_index, &key);
        return;
    }
    struct acl_group *g = mem_alloc(sizeof *g);
    *g = (struct acl_group){.refs = 1, .key = key, .key_owner = image__ref(acl), .acls = acls};
    pmap_put(&img->acl_index, g);
}

static uint64_t length_bit(size_t length)
{
    return UINT64_C(1) << (length % 64);
}

void acl_index__update(struct image *img, struct uuid id, bool present)
{
    const struct image_acl *acl = image_acl(img, id);
    if (!acl)
        return;
    struct acl_key key = acl_key_of(acl);
    update_group(img, key, acl, present);
    update_group(img, (struct acl_key){.resource_type = key.resource_type, .principal = key.principal}, acl,
                 present);
    key.principal = (struct acl_principal){0};
    update_group(img, key, acl, present);
    if (acl->pattern_type != ACL_PREFIXED)
        return;
    img->acl_prefix_lengths |= length_bit(key.name.len);
    if (key.name.len > img->acl_prefix_max)
        img->acl_prefix_max = key.name.len;
}

const struct pmap *acl_index_find(const struct image *img, const struct acl_key *key)
{
    const struct acl_group *g = pmap_get(&img->acl_index, key);
    return g ? &g->acls : NULL;
}

size_t acl_index_next_prefix(const struct image *img, size_t after)
{
    for (size_t length = after + 1; length <= img->acl_prefix_max; length++)
        if (img->acl_prefix_lengths & length_bit(length))
            return length;
    return SIZE_MAX;
}

bool acl_index_unchanged(const struct image *before, const struct image *after)
{
    return before->acls.root == after->acls.root;
}
