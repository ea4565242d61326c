// SPDX-License-Identifier: Apache-2.0
// Joins the answers of two clusters to DescribeCopied.
#include "tools/kraft-admin/mirror/mirror_seen.h"

#include <stdlib.h>
#include "core/protocol/gen/describe_copied_request.h"
#include "core/protocol/gen/describe_copied_response.h"

static bool describe(struct admin *a, struct slice other_id, struct kp_describe_copied_response *out)
{
    const struct kp_describe_copied_request q = {.cluster_id = other_id};
    if (admin_call(a, KP_API_DESCRIBE_COPIED, &q, out) == 0 && out->error_code == KE_NONE)
        return true;
    out->rows_count = 0;
    return false;
}

static void add_rows(struct seen_rows *all, const struct kp_describe_copied_response *in, bool theirs)
{
    for (int32_t i = 0; i < in->rows_count; i++) {
        const struct kp_describe_copied_response_row *r = &in->rows[i];
        if (r->kind >= 0 && r->kind < COPIED_KINDS && r->part.len == 0)
            all->items[all->count++] = (struct seen_row){
                {(enum copied_kind)r->kind, r->name, r->part, r->version, r->value}, theirs};
    }
}

static int compare_keys(const void *left, const void *right)
{
    const struct seen_row *a = left, *b = right;
    return a->row.kind != b->row.kind ? (int)a->row.kind - (int)b->row.kind
                                      : slice_compare(a->row.name, b->row.name);
}

// A mirror prefers its own cluster's row to one of the same version.
static bool outweighs(const struct seen_row *a, const struct seen_row *b)
{
    return a->row.version == b->row.version ? a->theirs : a->row.version > b->row.version;
}

bool mirror_seen_read(struct admin *here, struct slice here_id, struct admin *source, struct slice source_id,
                      struct seen_rows *out)
{
    struct kp_describe_copied_response ours, theirs;
    bool has_ours = describe(here, source_id, &ours), has_theirs = describe(source, here_id, &theirs);
    size_t count = (size_t)ours.rows_count + (size_t)theirs.rows_count;
    struct seen_rows all = {.items = arena_alloc(&here->arena, count * sizeof *all.items + 1)};
    add_rows(&all, &ours, false);
    add_rows(&all, &theirs, true);
    qsort(all.items, all.count, sizeof *all.items, compare_keys);
    *out = (struct seen_rows){.items = all.items};
    for (const struct seen_row *r = all.items; r < all.items + all.count; r++) {
        if (out->count == 0 || compare_keys(r, &out->items[out->count - 1]) != 0)
            out->items[out->count++] = *r;
        else if (outweighs(r, &out->items[out->count - 1]))
            out->items[out->count - 1] = *r;
    }
    return has_ours && has_theirs;
}

const struct seen_row *mirror_seen_topic(const struct seen_rows *all, struct slice name)
{
    const struct seen_row key = {.row = {.kind = COPIED_TOPIC, .name = name}};
    return bsearch(&key, all->items, all->count, sizeof key, compare_keys);
}
