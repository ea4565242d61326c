// SPDX-License-Identifier: Apache-2.0
// Counts a group's rebalances, and keeps the causes of the latest.
#include "core/group/rebalances.h"

#include "core/base/mem.h"
#include "core/group/classic.h"
#include "core/group/consumer.h"
#include "core/group/share/share_group.h"
#include "core/protocol/gen/describe_broker_stats_response.h"

#define PERIOD_MS (3600000 / REBALANCE_PERIODS)
#define CLIENT_BYTES_MAX 120
#define HOST_BYTES_MAX 48
#define REASON_BYTES_MAX 200

struct cause {
    struct list_node of_group, of_shard;
    struct group *group;
    time_ms time;
    int32_t generation;
    bool has_member;
    uint8_t client_bytes, host_bytes, reason_bytes;
    char text[]; // those three
};

static void forget(struct cause *c)
{
    list_remove(&c->of_group);
    list_remove(&c->of_shard);
    c->group->rebalances.causes.count--;
    group_shard_of(c->group->shard)->rebalance_causes.count--;
    mem_free(c);
}

// The start of a client's text, as far as it is UTF-8 without a NUL.
static struct slice cut(struct slice text, size_t bytes)
{
    if (text.len == 0)
        return SLICE_LIT("");
    text.len = strnlen((const char *)text.data, text.len < bytes ? text.len : bytes);
    while (!slice_is_utf8(text))
        text.len--;
    return text;
}

static void keep(struct group *g, const struct member *m, struct slice reason)
{
    struct rebalance_causes *own = &g->rebalances.causes;
    struct rebalance_causes *all = &group_shard_of(g->shard)->rebalance_causes;
    if (own->count == REBALANCE_CAUSES_MAX)
        forget(LIST_ENTRY(list_first(&own->items), struct cause, of_group));
    else if (all->count == SHARD_REBALANCE_CAUSES_MAX)
        forget(LIST_ENTRY(list_first(&all->items), struct cause, of_shard));
    struct slice client = cut(m ? m->client_id : SLICE_NULL, CLIENT_BYTES_MAX);
    struct slice host = cut(m ? m->client_host : SLICE_NULL, HOST_BYTES_MAX);
    struct cause *c = mem_alloc(sizeof *c + client.len + host.len + reason.len);
    *c = (struct cause){.group = g,
                        .time = g->shard->wall,
                        .generation = g->rebalances.generation,
                        .has_member = m != NULL,
                        .client_bytes = (uint8_t)client.len,
                        .host_bytes = (uint8_t)host.len,
                        .reason_bytes = (uint8_t)reason.len};
    memcpy(c->text, client.data, client.len);
    memcpy(c->text + client.len, host.data, host.len);
    memcpy(c->text + client.len + host.len, reason.data, reason.len);
    list_add_tail(&own->items, &c->of_group);
    list_add_tail(&all->items, &c->of_shard);
    own->count++;
    all->count++;
}

static void count(struct rebalances *r, time_ms now)
{
    int64_t period = now > 0 ? now / PERIOD_MS : 0;
    for (int64_t p = r->period + 1; p <= period && p <= r->period + REBALANCE_PERIODS; p++)
        r->counts[p % REBALANCE_PERIODS] = 0;
    r->period = period;
    if (r->counts[period % REBALANCE_PERIODS] < UINT16_MAX)
        r->counts[period % REBALANCE_PERIODS]++;
}

static int32_t generation_now(const struct group *g)
{
    if (g->classic)
        return g->classic->generation;
    return g->share ? g->share->epoch : group_reconciled(g)->epoch;
}

void rebalances_note(struct group *g, const struct member *m, const char *reason)
{
    int32_t next = (int32_t)((uint32_t)generation_now(g) + 1);
    bool is_first = next != g->rebalances.generation;
    g->rebalances.generation = next;
    if (is_first)
        count(&g->rebalances, g->shard->wall);
    if (is_first || m)
        keep(g, m, cut(slice_str(reason), REASON_BYTES_MAX));
}

// A consumer that polls too late leaves just as one that closes. Its rebalance timeout is that interval.
const char *rebalances_explain_leave(struct group *g, const struct member *m, struct slice stated)
{
    stated = cut(stated, REASON_BYTES_MAX);
    if (stated.len > 0)
        return arena_printf(&g->shard->scratch, "left: " SLICE_FMT, SLICE_ARG(stated));
    return arena_printf(&g->shard->scratch, "left: closed, or exceeded max.poll.interval.ms (%d)",
                        m->rebalance_timeout_ms);
}

void rebalances_free(struct group *g)
{
    LIST_FOR_EACH_SAFE(it, &g->rebalances.causes.items)
    {
        forget(LIST_ENTRY(it, struct cause, of_group));
    }
}

int32_t rebalances_last_hour(const struct group *g, time_ms now)
{
    const struct rebalances *r = &g->rebalances;
    int64_t newest = now / PERIOD_MS > r->period ? now / PERIOD_MS : r->period;
    int32_t sum = 0;
    for (int64_t p = r->period; p >= 0 && p > newest - REBALANCE_PERIODS; p--)
        sum += r->counts[p % REBALANCE_PERIODS];
    return sum;
}

void rebalances_list(struct group *g, struct arena *arena,
                     struct kp_describe_broker_stats_response_group *out)
{
    int32_t left = out->rebalances_count = g->rebalances.causes.count;
    out->rebalances = ARENA_ARRAY(arena, out->rebalances, left);
    LIST_FOR_EACH(it, &g->rebalances.causes.items)
    {
        const struct cause *c = LIST_ENTRY(it, struct cause, of_group);
        const char *text =
            arena_dup(arena, c->text, (size_t)c->client_bytes + c->host_bytes + c->reason_bytes);
        out->rebalances[--left] = (struct kp_describe_broker_stats_response_rebalance){
            .time_ms = c->time,
            .generation = c->generation,
            .client_id = c->has_member ? slice_of(text, c->client_bytes) : SLICE_NULL,
            .client_host = c->has_member ? slice_of(text + c->client_bytes, c->host_bytes) : SLICE_NULL,
            .reason = slice_of(text + c->client_bytes + c->host_bytes, c->reason_bytes)};
    }
}
