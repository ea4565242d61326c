// SPDX-License-Identifier: Apache-2.0
// A group member that speaks the consumer protocol (KIP-848).
#include "core/protocol/gen/consumer_group_heartbeat_request.h"
#include "core/protocol/gen/consumer_group_heartbeat_response.h"
#include "tests/sim/load/member.h"

static void on_heartbeat(struct member *m, const void *answer)
{
    const struct kp_consumer_group_heartbeat_response *a = answer;
    if (!member_succeeded(m, a->error_code) || a->member_epoch < 0)
        return;
    uint32_t partitions = a->assignment ? 0 : m->owned;
    for (int32_t i = 0; a->assignment && i < a->assignment->topic_partitions_count; i++) {
        const struct kp_consumer_group_heartbeat_response_topic_partitions *t =
            &a->assignment->topic_partitions[i];
        m->topic_id = t->topic_id;
        for (int32_t k = 0; k < t->partitions_count; k++)
            partitions |= 1u << t->partitions[k];
    }
    m->epoch = a->member_epoch;
    member_assign(m, partitions);
}

// Every heartbeat is a full one, so a lost answer needs no special care.
static void send_heartbeat(struct member *m, int32_t epoch)
{
    int32_t partitions[PLAN_GROUP_PARTITIONS];
    struct kp_consumer_group_heartbeat_request_topic_partitions owned = {.topic_id = m->topic_id,
                                                                         .partitions = partitions};
    for (int i = 0; i < PLAN_GROUP_PARTITIONS; i++)
        if (m->owned & (1u << i))
            partitions[owned.partitions_count++] = i;
    struct slice topic = slice_str(PLAN_GROUP_TOPIC_NAME);
    // Until the faults end, every other member id names a pattern and no assignor, which leaves the epoch
    // alone.
    bool by_pattern = !m->client->load->sim->calm && m->id[1] % 2 == 1;
    struct kp_consumer_group_heartbeat_request q = {
        .group_id = slice_str(MEMBER_GROUP),
        .member_id = slice_str(m->id),
        .member_epoch = epoch,
        .rebalance_timeout_ms = SIM_GROUP_SESSION_MS,
        .subscribed_topic_names = &topic,
        .subscribed_topic_names_count = by_pattern ? 0 : 1,
        .subscribed_topic_regex = by_pattern ? topic : slice_str(""),
        .server_assignor = by_pattern ? SLICE_NULL : slice_str(m->client->number % 2 ? "range" : "uniform"),
        .topic_partitions = &owned,
        .topic_partitions_count = m->owned ? 1 : 0};
    member_ask(m, KP_API_CONSUMER_GROUP_HEARTBEAT, 1, &q, on_heartbeat);
}

static void heartbeat(struct member *m)
{
    if (m->id[0] == 0)
        (void)snprintf(m->id, sizeof m->id, "m%llx", (unsigned long long)client_random(m->client));
    send_heartbeat(m, m->joined ? m->epoch : 0);
}

static void leave(struct member *m)
{
    send_heartbeat(m, -1);
}

const struct member_protocol consumer_protocol = {.heartbeat = heartbeat, .leave = leave};
