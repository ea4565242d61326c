// SPDX-License-Identifier: Apache-2.0
// The metrics registry and its histograms.
#include "core/base/metrics.h"

#include <string.h>

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/thread_slot.h"

#define LINEAR 16     // values below stand alone
#define SUB_BITS 3    // eight buckets to a power of two
#define FIRST_POWER 4 // 2^4 is the first value that shares a bucket
#define LAST_POWER 39 // 2^40 and above: the last bucket

void metrics_init(struct metrics *m)
{
    mutex_init(&m->mutex, LOCK_METRICS);
    list_init(&m->sets);
}

static void set_free(struct metric_set *s)
{
    for (struct metric_part *p = atomic_load(&s->parts), *next; p; p = next) {
        next = p->next;
        mem_free(p);
    }
    mem_free(s->labels);
    mem_free(s);
}

void metrics_fini(struct metrics *m)
{
    struct list_node *n;
    while ((n = list_pop(&m->sets)) != NULL)
        set_free(LIST_ENTRY(n, struct metric_set, link));
    mutex_fini(&m->mutex);
}

struct metric_set *metrics_register(struct metrics *m, const struct metric_def *defs, unsigned count,
                                    const char *labels)
{
    struct metric_set *s = mem_zalloc(sizeof *s + count * sizeof s->values[0]);
    s->defs = defs;
    s->count = count;
    s->labels = mem_strdup(labels ? labels : "");
    mutex_lock(&m->mutex);
    list_add_tail(&m->sets, &s->link);
    mutex_unlock(&m->mutex);
    return s;
}

void metrics_unregister(struct metrics *m, struct metric_set *s)
{
    mutex_lock(&m->mutex);
    list_remove(&s->link);
    mutex_unlock(&m->mutex);
    set_free(s);
}

struct metric_part *metric_add_part(struct metric_set *s)
{
    size_t lines = (sizeof(struct metric_part) + s->count * sizeof(uint64_t)) / CACHE_LINE_BYTES + 1;
    struct metric_part *p = mem_aligned(CACHE_LINE_BYTES, lines * CACHE_LINE_BYTES);
    memset(p, 0, lines * CACHE_LINE_BYTES);
    p->next = atomic_load(&s->parts);
    while (!atomic_compare_exchange_weak(&s->parts, &p->next, p))
        ;
    return p;
}

int64_t metric_get(const struct metric_set *s, unsigned index)
{
    uint64_t sum = (uint64_t)atomic_load_explicit(&s->values[index], memory_order_relaxed);
    for (const struct metric_part *p = atomic_load(&s->parts); p; p = p->next)
        sum += atomic_load_explicit(&p->values[index], memory_order_relaxed);
    return (int64_t)sum;
}

static unsigned bucket_of(uint64_t v)
{
    if (v < LINEAR)
        return (unsigned)v;
    unsigned power = 63u - (unsigned)__builtin_clzll(v);
    if (power > LAST_POWER)
        return METRIC_HISTOGRAM_BUCKETS - 1;
    unsigned sub = (unsigned)(v >> (power - SUB_BITS)) & ((1u << SUB_BITS) - 1);
    return LINEAR + ((power - FIRST_POWER) << SUB_BITS) + sub;
}
_Static_assert(LINEAR + ((LAST_POWER - FIRST_POWER + 1) << SUB_BITS) + 1 == METRIC_HISTOGRAM_BUCKETS,
               "all buckets");

uint64_t metric_bucket_limit(unsigned bucket)
{
    if (bucket < LINEAR)
        return bucket;
    if (bucket >= METRIC_HISTOGRAM_BUCKETS - 1)
        return UINT64_MAX;
    unsigned power = FIRST_POWER + ((bucket - LINEAR) >> SUB_BITS),
             sub = (bucket - LINEAR) & ((1u << SUB_BITS) - 1);
    return (1ull << power) + ((uint64_t)(sub + 1) << (power - SUB_BITS)) - 1;
}

void metric_record_owned(struct metric_histogram *h, uint64_t value, uint64_t times)
{
    metric_add_owned(&h->count, times);
    metric_add_owned(&h->sum, value * times);
    metric_add_owned(&h->buckets[bucket_of(value)], times);
    if (value > atomic_load_explicit(&h->max, memory_order_relaxed))
        atomic_store_explicit(&h->max, value, memory_order_relaxed);
}

void metrics_each(struct metrics *m,
                  void (*each)(void *data, const struct metric_def *def, const char *labels, int64_t number),
                  void *data)
{
    mutex_lock(&m->mutex);
    LIST_FOR_EACH(it, &m->sets)
    {
        struct metric_set *s = LIST_ENTRY(it, struct metric_set, link);
        for (unsigned i = 0; i < s->count; i++)
            each(data, &s->defs[i], s->labels, metric_get(s, i));
    }
    mutex_unlock(&m->mutex);
}
