// SPDX-License-Identifier: Apache-2.0
// Leases ("KRPR") as bytes, in an envelope.
//
//   8 round, 8 interval in ms, 4 number of incarnations; each: 16,
//   4 number of used branches; each: 8, 4 number of deleted branches; each: 8
#include "storage/tier/store_lease.h"

#include <stdlib.h>

#include "core/base/mem.h"
#include "storage/tier/envelope.h"

#define LEASE_MAGIC "KRPR"

static int by_value(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

void remote_branches_add(struct remote_branches *b, uint64_t id)
{
    if (id == 0)
        return;
    if (b->count == b->cap) {
        b->cap = b->cap ? 2 * b->cap : 4;
        b->ids = mem_realloc(b->ids, b->cap * sizeof *b->ids);
    }
    b->ids[b->count++] = id;
}

bool remote_branches_has(const struct remote_branches *b, uint64_t id)
{
    return b->count > 0 && bsearch(&id, b->ids, b->count, sizeof id, by_value) != NULL;
}

static void put_branches(struct strbuf *out, const struct remote_branches *b)
{
    envelope_put32(out, b->count);
    for (uint32_t i = 0; i < b->count; i++)
        envelope_put64(out, (int64_t)b->ids[i]);
}

static void get_branches(struct envelope *in, struct remote_branches *b)
{
    for (uint32_t left = envelope_get_count(in, sizeof *b->ids); left > 0; left--)
        remote_branches_add(b, envelope_get_bits(in));
    if (b->count > 0)
        qsort(b->ids, b->count, sizeof *b->ids, by_value);
}

void store_lease_encode(const struct store_lease *p, struct strbuf *out)
{
    envelope_begin(out, LEASE_MAGIC);
    envelope_put64(out, p->round);
    envelope_put64(out, p->interval_ms);
    envelope_put32(out, p->incarnations_count);
    for (uint32_t i = 0; i < p->incarnations_count; i++)
        strbuf_add(out, p->incarnations[i].b, sizeof p->incarnations[i].b);
    put_branches(out, &p->used);
    put_branches(out, &p->deleted);
    envelope_end(out);
}

int store_lease_decode(struct slice bytes, struct store_lease *out, struct errmsg *msg)
{
    struct envelope in;
    *out = (struct store_lease){0};
    int rc = envelope_open(&in, bytes, LEASE_MAGIC, msg);
    if (rc)
        return rc;
    out->round = envelope_get64(&in, 0, INT64_MAX);
    out->interval_ms = envelope_get64(&in, 1, INT32_MAX);
    out->incarnations_count = envelope_get_count(&in, sizeof(struct uuid));
    out->incarnations = mem_calloc(out->incarnations_count + 1, sizeof *out->incarnations);
    for (uint32_t i = 0; i < out->incarnations_count; i++)
        memcpy(out->incarnations[i].b, envelope_take(&in, sizeof(struct uuid)), sizeof(struct uuid));
    get_branches(&in, &out->used);
    get_branches(&in, &out->deleted);
    rc = envelope_close(&in, msg);
    if (rc)
        store_lease_fini(out);
    return rc;
}

void store_lease_fini(struct store_lease *p)
{
    mem_free(p->incarnations);
    mem_free(p->used.ids);
    mem_free(p->deleted.ids);
    *p = (struct store_lease){0};
}
