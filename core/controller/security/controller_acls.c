// SPDX-License-Identifier: Apache-2.0
// Validates new ACLs and finds those to delete.
#include "core/controller/security/controller_acls.h"

#include "core/controller/mirror/controller_copies.h"
#include "core/controller/mirror/controller_drills.h"
#include "core/controller/controller_priv.h"
#include "core/controller/security/lockout.h"
#include "core/controller/security/node_authorizers.h"
#include "core/metadata/acl_index.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/authorize.h"
#include "core/security/authorizer.h"

#define COMPARISONS_MAX 5000000 // per DeleteAcls request, which runs on the quorum's loop

typedef struct kp_delete_acls_response_delete_acls_filter_result filter_result;

// Visits a superset of the ACLs that match the filter, until `visit` returns non-zero.
static int each_candidate(const struct image *img, const struct image_acl *filter,
                          int (*visit)(const struct image_acl *acl, void *data), void *data)
{
    if (filter->resource_type == ACL_RESOURCE_ANY || filter->pattern_type < ACL_LITERAL ||
        slice_is_null(filter->resource))
        return image_acl_each(img, visit, data);
    struct acl_key key = acl_key_of(filter);
    const struct pmap *acls = acl_index_find(img, &key);
    if (!acls)
        return 0;
    struct pmap_iter it;
    pmap_iter_init(&it, acls);
    for (const struct image_acl *acl; (acl = pmap_iter_next(&it)) != NULL;)
        if (visit(acl, data))
            return 1;
    return 0;
}

// A new DENY hands out nothing.
static bool guards_secrets(const struct controller *c, const struct metadata_record *record)
{
    if (record->type == METADATA_REMOVE_ACCESS_CONTROL_ENTRY)
        return authorizer_acl_guards_secrets(
            image_acl(c->image, record->body.remove_access_control_entry.id));
    const struct kp_access_control_entry_record *r = &record->body.access_control_entry;
    return r->permission_type == ACL_ALLOW &&
           authorizer_acl_guards_secrets(
               &(struct image_acl){.resource_type = r->resource_type, .operation = r->operation});
}

// The first ACL would tell the operator that a topic is closed, while that node goes on serving it to all.
static struct refusal check_all_nodes_enforce(struct controller *c, struct record_list *records)
{
    bool adds = records->count > 0 && records->items[0].type == METADATA_ACCESS_CONTROL_ENTRY;
    node_id open = adds ? node_authorizer_next(c, AUTHORIZER_UNSET, -1) : -1;
    if (open < 0)
        return NO_REFUSAL;
    record_list_cut(records, 0);
    return controller__refuse(c, KE_POLICY_VIOLATION,
                              "Node %d would ignore this ACL, because its file lacks authorizer.class.name. "
                              "Add that key and restart the node, or remove the node from the cluster.",
                              open);
}

// Judges the records of a request. A refusal takes all of them back.
static struct refusal check_changes(struct controller *c, bool forced, struct record_list *records)
{
    bool guarded = false;
    for (uint32_t i = 0; i < records->count && !guarded; i++)
        guarded = guards_secrets(c, &records->items[i]);
    if (guarded && !authorize_explicit(c->caller, ACL_ALTER)) {
        record_list_cut(records, 0);
        return (struct refusal){
            KE_CLUSTER_AUTHORIZATION_FAILED,
            authorize_explicit_advice("Changing who may administer the cluster, its users or their tokens",
                                      ACL_ALTER, c->arena)};
    }
    struct refusal no = forced ? NO_REFUSAL : check_all_nodes_enforce(c, records);
    if (!forced && no.code == KE_NONE)
        no = lockout__change_acls(c, records);
    return no.code != KE_NONE ? no : drills__note_changes(c, 0, records);
}

// ---- create

static const char *find_defect(const struct image_acl *acl)
{
    if (!acl_codes_are_known(acl) || acl->resource_type == ACL_RESOURCE_ANY ||
        acl->operation == ACL_OPERATION_ANY || acl->permission == ACL_PERMISSION_ANY)
        return "An ACL needs a specific resource type, pattern type, operation and permission.";
    if (acl->pattern_type < ACL_LITERAL)
        return "The pattern type must be LITERAL or PREFIXED.";
    if (acl->resource.len == 0)
        return "The resource name must not be empty.";
    if (acl->resource_type == ACL_CLUSTER && !slice_equal(acl->resource, ACL_CLUSTER_NAME))
        return "The name of the cluster resource must be kafka-cluster.";
    if (slice_is_null(acl_principal_parse(acl->principal).name))
        return "The principal needs a type and a name, such as User:alice.";
    if (acl->host.len == 0)
        return "The host must not be empty. Use * for all hosts.";
    if (acl->resource.len > INT16_MAX || acl->principal.len > INT16_MAX || acl->host.len > INT16_MAX)
        return "A name, principal or host can have at most 32767 bytes.";
    return NULL;
}

static struct refusal validate(struct controller *c, const struct image_acl *acl)
{
    const char *defect = find_defect(acl);
    if (defect)
        return (struct refusal){KE_INVALID_REQUEST, slice_str(defect)};
    if (!memchr(acl->host.data, '/', acl->host.len))
        return NO_REFUSAL;
    if (image_metadata_version(c->image) < ACL_CIDR_METADATA_VERSION)
        return controller__refuse(
            c, KE_UNSUPPORTED_VERSION,
            "CIDR hosts need metadata.version 4.4-IV1 or later. Upgrade that feature first.");
    if (!acl_host_is_address_or_block(acl->host))
        return controller__refuse(c, KE_INVALID_REQUEST, "Invalid CIDR notation. Write it like 10.0.0.0/8.");
    return NO_REFUSAL;
}

static int is_same(const struct image_acl *acl, void *wanted)
{
    return acl_filter_matches(wanted, acl);
}

static struct uuid new_id(struct controller *c)
{
    struct uuid id;
    uint64_t bits[2];
    do {
        bits[0] = c->random.next(c->random.data);
        bits[1] = c->random.next(c->random.data);
    } while (!uuid_from_random((const uint8_t *)bits, &id) || image_acl(c->image, id));
    return id;
}

// Whether the request has named this ACL before.
static bool is_repeated(struct controller *c, struct hmap *seen,
                        const struct kp_access_control_entry_record *r)
{
    size_t size = kp_access_control_entry_record_size(r, 0);
    uint8_t *bytes = arena_alloc(c->arena, size);
    return kp_message_encode_into(&kp_access_control_entry_record_type, r, bytes, 0) == 0 &&
           controller__seen(seen, slice_of(bytes, size));
}

static struct refusal create_acl(struct controller *c, const struct kp_create_acls_request_acl_creation *in,
                                 struct hmap *seen, struct record_list *records)
{
    struct image_acl acl = {.resource_type = in->resource_type,
                            .resource = in->resource_name,
                            .pattern_type = in->resource_pattern_type,
                            .principal = in->principal,
                            .host = in->host,
                            .operation = in->operation,
                            .permission = in->permission_type};
    struct kp_access_control_entry_record r = acl_record_of(&acl);
    struct refusal no = validate(c, &acl);
    if (no.code == KE_NONE)
        no = copies__check_change(c, &in->unknown_tags);
    if (no.code != KE_NONE || each_candidate(c->image, &acl, is_same, &acl) || is_repeated(c, seen, &r))
        return no;
    r.id = new_id(c);
    record_list_add(records, METADATA_ACCESS_CONTROL_ENTRY, 0)->body.access_control_entry = r;
    return NO_REFUSAL;
}

void controller_create_acls(struct controller *c, const struct kp_create_acls_request *in,
                            struct kp_create_acls_response *out, struct record_list *records)
{
    struct refusal all = NO_REFUSAL;
    if (in->creations_count > CONTROLLER_RECORDS_MAX)
        all = controller__refuse(c, KE_POLICY_VIOLATION, "Create at most %d ACLs per request.",
                                 CONTROLLER_RECORDS_MAX);
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    out->results_count = in->creations_count;
    out->results = arena_zalloc(c->arena, (size_t)in->creations_count * sizeof *out->results);
    for (int32_t i = 0; i < in->creations_count; i++) {
        struct refusal no = all.code != KE_NONE ? all : create_acl(c, &in->creations[i], &seen, records);
        out->results[i].error_code = (int16_t)no.code;
        out->results[i].error_message = no.text;
    }
    hmap_fini(&seen);
    all = check_changes(c, kp_tag_has(&in->unknown_tags, KP_TAG_FORCE), records);
    for (int32_t i = 0; all.code != KE_NONE && i < in->creations_count; i++) {
        if (out->results[i].error_code != KE_NONE)
            continue;
        out->results[i].error_code = (int16_t)all.code;
        out->results[i].error_message = all.text;
    }
    for (int32_t i = 0; i < in->creations_count; i++)
        if (out->results[i].error_code == KE_NONE)
            copies__store_change(c, &in->creations[i].unknown_tags, records);
}

// ---- delete

struct deletion {
    struct arena *arena;
    struct record_list *records;
    struct hmap removed;     // ids that have their record; several filters may match one ACL
    int32_t comparisons;     // so far in the request
    int32_t room;            // matches that the request may still have
    struct image_acl filter; // the current one
    int32_t matches;         // of it
    filter_result *result;   // of it
};

static int count_match(const struct image_acl *acl, void *data)
{
    struct deletion *d = data;
    d->matches += acl_filter_matches(&d->filter, acl);
    return ++d->comparisons > COMPARISONS_MAX || d->matches > d->room;
}

static int remove_match(const struct image_acl *acl, void *data)
{
    struct deletion *d = data;
    if (!acl_filter_matches(&d->filter, acl))
        return 0;
    if (!hmap_put_uuid(&d->removed, acl->id, d))
        record_list_add(d->records, METADATA_REMOVE_ACCESS_CONTROL_ENTRY, 0)
            ->body.remove_access_control_entry.id = acl->id;
    // The strings are copied because the response outlives the ACL.
    d->result->matching_acls[d->result->matching_acls_count++] =
        (struct kp_delete_acls_response_delete_acls_matching_acl){
            .resource_type = acl->resource_type,
            .resource_name = arena_dup_slice(d->arena, acl->resource),
            .pattern_type = acl->pattern_type,
            .principal = arena_dup_slice(d->arena, acl->principal),
            .host = arena_dup_slice(d->arena, acl->host),
            .operation = acl->operation,
            .permission_type = acl->permission};
    return d->result->matching_acls_count == d->matches;
}

static struct refusal delete_matches(struct controller *c, struct deletion *d)
{
    if (!acl_codes_are_known(&d->filter))
        return (struct refusal){KE_INVALID_REQUEST, SLICE_LIT("The filter has an unknown code.")};
    d->matches = 0;
    if (each_candidate(c->image, &d->filter, count_match, d))
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "One request can delete at most %d ACLs. Use fewer or narrower filters.",
                                  CONTROLLER_RECORDS_MAX);
    d->room -= d->matches;
    d->result->matching_acls = arena_alloc(c->arena, (size_t)d->matches * sizeof *d->result->matching_acls);
    if (d->matches > 0)
        (void)each_candidate(c->image, &d->filter, remove_match, d);
    return NO_REFUSAL;
}

void controller_delete_acls(struct controller *c, const struct kp_delete_acls_request *in,
                            struct kp_delete_acls_response *out, struct record_list *records)
{
    struct deletion d = {.arena = c->arena, .records = records, .room = CONTROLLER_RECORDS_MAX};
    hmap_init(&d.removed, HMAP_UUID);
    out->filter_results_count = in->filters_count;
    out->filter_results = arena_zalloc(c->arena, (size_t)in->filters_count * sizeof *out->filter_results);
    for (int32_t i = 0; i < in->filters_count; i++) {
        d.filter = ACL_FILTER_OF(&in->filters[i]);
        d.result = &out->filter_results[i];
        struct refusal no = copies__check_change(c, &in->filters[i].unknown_tags);
        if (no.code == KE_NONE)
            no = delete_matches(c, &d);
        d.result->error_code = (int16_t)no.code;
        d.result->error_message = no.text;
    }
    hmap_fini(&d.removed);
    struct refusal all = check_changes(c, kp_tag_has(&in->unknown_tags, KP_TAG_FORCE), records);
    for (int32_t i = 0; all.code != KE_NONE && i < in->filters_count; i++)
        if (out->filter_results[i].matching_acls_count > 0)
            out->filter_results[i] =
                (filter_result){.error_code = (int16_t)all.code, .error_message = all.text};
    for (int32_t i = 0; i < in->filters_count; i++)
        if (out->filter_results[i].error_code == KE_NONE)
            copies__store_change(c, &in->filters[i].unknown_tags, records);
}
