// SPDX-License-Identifier: Apache-2.0
// The tables of SCRAM users and of quotas. A viewer needs the rights that Kafka's APIs ask for them.
#include "core/console/table.h"
#include "core/console/viewer.h"
#include "core/security/quota.h"
#include "core/security/scram.h"
#include "core/shard/printable.h"

static int add_user(const struct image_scram *s, void *table)
{
    const struct table *t = table;
    bool known = s->mechanism == SCRAM_SHA_256 || s->mechanism == SCRAM_SHA_512;
    struct cell row[] = {cell_slice(printable(t->arena, s->user)),
                         cell_text(known ? scram_mechanism_name((enum scram_mechanism)s->mechanism) : NULL),
                         cell_number(s->iterations)};
    TABLE_ADD(table, 0, row);
    return 0;
}

static void fill_users(struct table *t)
{
    (void)image_scram_each(t->view->image, add_user, t);
}

void users_serve(struct monitor *m, struct http_call *call)
{
    static const struct table_type users = {fill_users, {"user", "mechanism", "iterations"}, SOURCE_METADATA};
    if (viewer_may_describe(m, call, false))
        table_serve(&users, view_of(m), call);
}

static struct cell entity_name(const struct table *t, const struct image_quota *q, const char *type)
{
    for (const struct image_quota_part *p = q->parts; p < q->parts + q->parts_count; p++)
        if (slice_equal_str(p->type, type))
            return slice_is_null(p->name) ? cell_text("<default>") : cell_slice(printable(t->arena, p->name));
    return cell_text(NULL);
}

static int add_quota(const struct image_quota *q, void *table)
{
    for (int32_t i = 0; i < q->values_count; i++) {
        struct cell row[] = {entity_name(table, q, QUOTA_ENTITY_USER),
                             entity_name(table, q, QUOTA_ENTITY_CLIENT),
                             entity_name(table, q, QUOTA_ENTITY_IP), cell_slice(q->values[i].key),
                             cell_real(q->values[i].value)};
        TABLE_ADD(table, 0, row);
    }
    return 0;
}

static void fill_quotas(struct table *t)
{
    (void)image_quota_each(t->view->image, add_quota, t);
}

void quotas_serve(struct monitor *m, struct http_call *call)
{
    static const struct table_type quotas = {
        fill_quotas, {"user", "client_id", "ip", "quota", "value"}, SOURCE_METADATA};
    if (viewer_may_describe(m, call, true))
        table_serve(&quotas, view_of(m), call);
}
