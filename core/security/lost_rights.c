// SPDX-License-Identifier: Apache-2.0
// Replays the change on a copy of the ACLs, and asks the authorizer about each use before and after.
#include "core/security/lost_rights.h"

#include <stdlib.h>

#include "core/base/hash.h"
#include "core/metadata/acl_index.h"
#include "core/metadata/replay.h"
#include "core/protocol/metadata_record.h"
#include "core/security/authorize.h"
#include "core/security/used_rights.h"

// A question may bring thousands of ACLs that each use must be compared with, and the loop has other work.
// An ordinary one takes a few milliseconds.
#define JUDGING_US_MAX 200000

acl_change lost_rights_change(const struct image_acl *acl, bool removes)
{
    return (acl_change){.removes = removes,
                        .resource_type = acl->resource_type,
                        .resource_name = acl->resource,
                        .pattern_type = acl->pattern_type,
                        .principal = acl->principal,
                        .host = acl->host,
                        .operation = acl->operation,
                        .permission = acl->permission};
}

static struct image_acl acl_of(const acl_change *c)
{
    return (struct image_acl){.resource_type = c->resource_type,
                              .resource = c->resource_name,
                              .pattern_type = c->pattern_type,
                              .principal = c->principal,
                              .host = c->host,
                              .operation = c->operation,
                              .permission = c->permission};
}

// Whatever is stored can be removed, also if Kraft does not know its codes.
bool lost_rights_is_valid(const lost_rights_question *q)
{
    for (const acl_change *c = q->changes; c < q->changes + q->changes_count; c++) {
        const struct image_acl acl = acl_of(c);
        if (!c->removes && (!acl_codes_are_known(&acl) || acl.resource_type == ACL_RESOURCE_ANY ||
                            acl.pattern_type < ACL_LITERAL || acl.permission == ACL_PERMISSION_ANY ||
                            acl.resource.len == 0 || slice_is_null(acl_principal_parse(acl.principal).name)))
            return false;
    }
    return true;
}

// ---- the ACLs afterwards

struct removal {
    struct image_builder *builder;
    struct image_acl *acls; // sorted
    size_t count;
};

static int compare(const void *a, const void *b)
{
    return acl_compare(a, b);
}

static void replay(struct image_builder *builder, const struct metadata_record *r)
{
    struct errmsg unused; // any ACL with an id replays
    (void)image_replay(builder, r, image_offset(image_builder_peek(builder)) + 1, 0, &unused);
}

static int remove_if_listed(const struct image_acl *acl, void *data)
{
    struct removal *r = data;
    if (bsearch(acl, r->acls, r->count, sizeof *acl, compare))
        replay(r->builder, &(struct metadata_record){.type = METADATA_REMOVE_ACCESS_CONTROL_ENTRY,
                                                     .body.remove_access_control_entry.id = acl->id});
    return 0;
}

static struct image *apply_changes(const struct image *acls, const lost_rights_question *q,
                                   struct arena *scratch)
{
    struct removal removal = {
        image_builder_create(acls),
        .acls = arena_alloc(scratch, ((size_t)q->changes_count + 1) * sizeof *removal.acls)};
    for (int32_t i = 0; i < q->changes_count; i++) {
        const struct image_acl acl = acl_of(&q->changes[i]);
        if (q->changes[i].removes) {
            removal.acls[removal.count++] = acl;
            continue;
        }
        struct metadata_record r = {.type = METADATA_ACCESS_CONTROL_ENTRY,
                                    .body.access_control_entry = acl_record_of(&acl)};
        const uint64_t id = hash_u64((uint64_t)i + 1); // half of a random id is never zero
        memcpy(r.body.access_control_entry.id.b, &id, sizeof id);
        replay(removal.builder, &r);
    }
    qsort(removal.acls, removal.count, sizeof *removal.acls, compare);
    if (removal.count > 0)
        (void)image_acl_each(acls, remove_if_listed, &removal);
    return image_builder_finish(removal.builder);
}

// ---- judging

static bool names_one_resource(const acl_change *c)
{
    return c->pattern_type == ACL_LITERAL && !slice_equal_str(c->resource_name, "*");
}

// Whether the default decides about some resource of the pattern. For a pattern of many, a name that nobody
// would give to a resource stands for them.
static bool is_open(struct authorizer *authorizer, const struct image *acls, const acl_change *c,
                    struct arena *scratch)
{
    struct slice name = c->resource_name;
    if (c->resource_type == ACL_CLUSTER)
        name = ACL_CLUSTER_NAME;
    else if (c->pattern_type == ACL_PREFIXED)
        name = slice_str(arena_printf(scratch, SLICE_FMT "\xff", SLICE_ARG(name)));
    else if (!names_one_resource(c))
        name = SLICE_LIT("\xff");
    const struct request_context anybody = {.principal_type = SLICE_LIT("User"),
                                            .principal_name = SLICE_LIT("*"),
                                            .standing = STANDING_NODE,
                                            .authorizer = authorizer,
                                            .acls = acls};
    return authorizer_decide(&anybody, ACL_READ, (enum acl_resource)c->resource_type, name).rule ==
           RULE_DEFAULT_ALLOW;
}

static bool is_harmless(struct authorizer *authorizer, const struct image *acls,
                        const lost_rights_question *q, struct arena *scratch)
{
    for (const acl_change *c = q->changes; c < q->changes + q->changes_count; c++) {
        bool allows = c->permission == ACL_ALLOW;
        if (c->removes ? allows : !allows || is_open(authorizer, acls, c, scratch))
            return false;
    }
    return !q->without_default || !authorizer->allow_if_no_acl;
}

// Super users are not written down.
static bool is_allowed(struct authorizer *authorizer, const struct image *acls, const struct right_use *use)
{
    const struct request_context ctx = {.principal_type = use->principal_type,
                                        .principal_name = use->principal_name,
                                        .client_host = use->host,
                                        .standing = use->standing,
                                        .authorizer = authorizer,
                                        .acls = acls};
    return authorizer_allows_alternative(&ctx, &use->need) ||
           authorizer_decide_need(&ctx, &use->need).allowed;
}

static lost_right right_of(const struct right_use *use, mono_us now, struct arena *arena)
{
    bool any = use->need.scope == NEED_ANY || use->need.scope == NEED_LISTING;
    lost_right right = {
        .principal = slice_str(arena_printf(arena, SLICE_FMT ":" SLICE_FMT, SLICE_ARG(use->principal_type),
                                            SLICE_ARG(use->principal_name))),
        .host = arena_dup_slice(arena, use->host),
        .client_ids = arena_alloc(arena, ((size_t)use->clients_count + 1) * sizeof *right.client_ids),
        .client_ids_count = use->clients_count,
        .more_clients = use->more_clients,
        .operation = (int8_t)use->need.operation,
        .alternative = (int8_t)use->need.alternative,
        .resource_type = (int8_t)use->need.resource,
        .resource_name = any ? SLICE_NULL : arena_dup_slice(arena, use->need.name),
        .any_resource = any,
        .api = slice_str(use->api_name ? use->api_name : ""),
        .idle_ms = now > use->time ? (int64_t)(now - use->time) / 1000 : 0};
    for (int i = 0; i < use->clients_count; i++)
        right.client_ids[i] = arena_dup_slice(arena, use->client_ids[i]);
    return right;
}

static void find_lost(struct authorizer *authorizer, const struct image *acls, const lost_rights_question *q,
                      lost_rights_report *report, struct arena *arena, struct arena *scratch)
{
    const struct used_rights_copy used = used_rights_copy(authorizer->used, scratch);
    mono_us now = authorizer->clock(authorizer->node);
    struct authorizer *after = arena_zalloc(scratch, sizeof *after);
    after->allow_if_no_acl = authorizer->allow_if_no_acl && !q->without_default;
    struct image *acls_after = apply_changes(acls, q, scratch);
    size_t room = used.count < LOST_RIGHTS_MAX ? used.count : LOST_RIGHTS_MAX;
    report->rights = arena_alloc(arena, (room + 1) * sizeof *report->rights);
    report->watched_ms = now > used.since ? (int64_t)(now - used.since) / 1000 : 0;
    report->overflowed = used.overflowed;
    for (const struct right_use *use = used.uses; use < used.uses + used.count && !report->truncated; use++) {
        report->truncated = authorizer->clock(authorizer->node) > now + JUDGING_US_MAX;
        if (report->truncated || is_allowed(after, acls_after, use) || !is_allowed(authorizer, acls, use))
            continue;
        report->truncated = report->rights_count == LOST_RIGHTS_MAX;
        if (!report->truncated)
            report->rights[report->rights_count++] = right_of(use, now, arena);
    }
    image_unref(acls_after);
}

lost_rights_report lost_rights_judge(struct authorizer *authorizer, const struct image *acls,
                                     const lost_rights_question *q, struct arena *arena)
{
    struct arena scratch;
    arena_init(&scratch);
    lost_rights_report report = {.harmless = is_harmless(authorizer, acls, q, &scratch)};
    if (!report.harmless)
        find_lost(authorizer, acls, q, &report, arena, &scratch);
    arena_fini(&scratch);
    return report;
}

// ---- screening

// DESCRIBE on the cluster, which every caller has, already lists all groups and users.
static bool has_secret_names(int8_t type)
{
    return type == ACL_TOPIC || type == ACL_TRANSACTIONAL_ID || type == ACL_DELEGATION_TOKEN;
}

static bool may_know(const struct request_context *caller, int8_t type, struct slice name)
{
    return !has_secret_names(type) || authorize_quiet(caller, ACL_DESCRIBE, (enum acl_resource)type, name);
}

static bool knows_all_that_changes(const struct request_context *caller, const lost_rights_question *q)
{
    for (const acl_change *c = q->changes; c < q->changes + q->changes_count; c++)
        if (has_secret_names(c->resource_type) &&
            (!names_one_resource(c) || !may_know(caller, c->resource_type, c->resource_name)))
            return false;
    return true;
}

// A row without its name still tells that the change has hit something. By trying a denial of one prefix
// after another, a caller could so spell out the name. Such rows therefore go only to callers who could grant
// themselves the right to describe it, and nothing that the others get depends on those rows.
void lost_rights_screen(lost_rights_report *report, const lost_rights_question *q,
                        const struct request_context *caller)
{
    report->screened = !report->harmless && !knows_all_that_changes(caller, q) &&
                       !authorize_quiet(caller, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME);
    report->truncated &= !report->screened;
    int32_t kept = 0;
    for (int32_t i = 0; i < report->rights_count; i++) {
        lost_right right = report->rights[i];
        right.hidden |= !slice_is_null(right.resource_name) &&
                        !may_know(caller, right.resource_type, right.resource_name);
        if (right.hidden)
            right.resource_name = SLICE_NULL;
        if (!report->screened || !slice_is_null(right.resource_name))
            report->rights[kept++] = right;
    }
    report->rights_count = kept;
}
