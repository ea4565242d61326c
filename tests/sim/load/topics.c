// SPDX-License-Identifier: Apache-2.0
// Asking for metadata and keeping what was answered.
#include "tests/sim/load/topics.h"

#include <stdio.h>
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "tests/sim/load/load_priv.h"

#define ASK_MS 5000 // patience with one broker

static void ask_later(struct topics *t, uint64_t ms, bool soon)
{
    t->soon = soon;
    node_timer_start(t->client->loop, &t->timer, ms);
}

// ---- answers --------------------------------------------------------------------------------------------
static void take_partition(struct topics_partition *p, const struct topics_topic *known,
                           const struct kp_metadata_response_metadata_response_partition *m)
{
    *p = (struct topics_partition){.leader = m->leader_id, .epoch = m->leader_epoch};
    if (known && m->partition_index < known->count && known->p[m->partition_index].epoch > m->leader_epoch)
        *p = known->p[m->partition_index];
}

static void take_topic(struct topics *t, struct topics_topic *to,
                       const struct kp_metadata_response_metadata_response_topic *m)
{
    const struct topics_topic *known = topics_of_id(t, m->topic_id);
    memset(to, 0, sizeof *to);
    memcpy(to->name, m->name.data, m->name.len);
    to->id = m->topic_id;
    to->reserved = sim_topic_is_reserved(to->name);
    to->count = m->partitions_count < TOPICS_PARTITIONS_MAX ? m->partitions_count : TOPICS_PARTITIONS_MAX;
    if (known && known->count > to->count)
        to->count = known->count; // partitions never go
    for (int32_t i = 0; i < to->count; i++)
        to->p[i] = known && i < known->count ? known->p[i] : (struct topics_partition){-1, -1};
    for (int32_t i = 0; i < m->partitions_count; i++)
        if (m->partitions[i].partition_index >= 0 && m->partitions[i].partition_index < to->count)
            take_partition(&to->p[m->partitions[i].partition_index], known, &m->partitions[i]);
}

static void take_answer(struct topics *t, const struct kp_metadata_response *m)
{
    unsigned count = 0;
    for (int32_t i = 0; i < m->topics_count && count < TOPICS_MAX; i++) {
        const struct kp_metadata_response_metadata_response_topic *x = &m->topics[i];
        if (x->error_code == KE_NONE && x->name.data && x->name.len < sizeof t->spare[0].name)
            take_topic(t, &t->spare[count++], x);
    }
    struct topics_topic *was = t->list;
    t->list = t->spare;
    t->spare = was;
    t->count = count;
    t->brokers_count = 0;
    for (int32_t i = 0; i < m->brokers_count && t->brokers_count < TOPICS_BROKERS_MAX; i++)
        if (m->brokers[i].node_id > 0 && m->brokers[i].node_id <= TOPICS_BROKERS_MAX)
            t->brokers[t->brokers_count++] = m->brokers[i].node_id;
    t->answers++;
    t->answered_ms = client_now_ms(t->client);
}

static void on_answer(void *data, enum wire_outcome outcome, const void *answer)
{
    struct topics *t = data;
    const struct kp_metadata_response *m = answer;
    t->asking = false;
    if (outcome != WIRE_ANSWERED || m->error_code != KE_NONE) {
        t->brokers_count = 0; // the bootstrap brokers
        ask_later(t, t->client->plan.library ? LIBRARY_RECONNECT_MS : client_between(t->client, 100, 400),
                  true);
        return;
    }
    take_answer(t, m);
    bool rests = t->client->plan.library && t->count > 0;
    ask_later(t, rests ? LIBRARY_METADATA_AGE_MS : client_between(t->client, 2000, 6000), false);
    if (t->client->type->metadata)
        t->client->type->metadata(t->client);
}

// ---- asking ---------------------------------------------------------------------------------------------
// Real clients ask a broker to which they have a working connection, and not one that has just timed out.
unsigned topics_any_broker(const struct topics *t)
{
    const struct plan *p = t->client->load->sim->plan;
    unsigned count = t->brokers_count > 0 ? t->brokers_count : plan_brokers(p);
    unsigned drawn = (unsigned)client_between(t->client, 0, count - 1), node = 0;
    for (unsigned i = drawn; i <= drawn + count; i++) {
        node =
            t->brokers_count > 0 ? (unsigned)t->brokers[i % count] - 1 : plan_nodes(p) - count + (i % count);
        // The bootstrap list names the brokers that the cluster has now, as a name in DNS would.
        bool is_listed =
            t->brokers_count > 0 || sim_cluster_node(t->client->load->sim->cluster, node)->wanted;
        if (is_listed && !t->client->wire.conns[node][0].has_timed_out)
            break;
    }
    return node;
}

static void ask(struct node_timer *timer)
{
    struct topics *t = (struct topics *)(void *)((char *)timer - offsetof(struct topics, timer));
    struct kp_metadata_request m;
    kp_metadata_request_init(&m);
    m.topics = NULL; // all
    m.topics_count = -1;
    m.allow_auto_topic_creation = false;
    enum plan_library library = t->client->plan.library;
    struct wire_request q = {.node = library ? library_metadata_node(t->client) : topics_any_broker(t),
                             .api = KP_API_METADATA,
                             .version = 12,
                             .body = &m,
                             .timeout_ms = library ? plan_request_timeout_ms(library) : ASK_MS,
                             .done = on_answer,
                             .data = t};
    t->soon = false;
    t->asking = true;
    wire_send(&t->client->wire, &q);
}

void topics_refresh_soon(struct topics *t)
{
    if (!t->asking && !(t->soon && node_timer_running(&t->timer)))
        ask_later(
            t, t->client->plan.library ? library_refresh_ms(t->client) : client_between(t->client, 50, 200),
            true);
}

void topics_init(struct topics *t, struct client *c)
{
    memset(t, 0, sizeof *t);
    t->client = c;
    t->list = calloc(TOPICS_MAX, sizeof *t->list);
    t->spare = calloc(TOPICS_MAX, sizeof *t->spare);
    MUST(t->list && t->spare);
    t->timer.fire = ask;
}

void topics_fini(struct topics *t)
{
    free(t->list);
    free(t->spare);
}

void topics_take_hint(struct topics *t, struct uuid id, int32_t partition, struct topics_partition hint)
{
    for (struct topics_topic *x = t->list; x < t->list + t->count; x++)
        if (uuid_equal(x->id, id) && partition < x->count && hint.leader > 0 &&
            hint.epoch > x->p[partition].epoch)
            x->p[partition] = hint;
}

// ---- looking --------------------------------------------------------------------------------------------
const struct topics_topic *topics_of_id(const struct topics *t, struct uuid id)
{
    for (unsigned i = 0; i < t->count; i++)
        if (uuid_equal(t->list[i].id, id))
            return &t->list[i];
    return NULL;
}

const struct topics_topic *topics_named(const struct topics *t, const char *name)
{
    for (unsigned i = 0; i < t->count; i++)
        if (strcmp(t->list[i].name, name) == 0)
            return &t->list[i];
    return NULL;
}

int topics_leader(const struct topics *t, struct uuid id, int32_t partition, leader_epoch *epoch)
{
    const struct topics_topic *x = topics_of_id(t, id);
    if (!x || partition >= x->count || x->p[partition].leader <= 0 ||
        x->p[partition].leader > TOPICS_BROKERS_MAX)
        return -1;
    if (epoch)
        *epoch = x->p[partition].epoch;
    return x->p[partition].leader - 1;
}
