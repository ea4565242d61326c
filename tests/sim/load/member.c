// SPDX-License-Identifier: Apache-2.0
// A group member's main loop: finding the coordinator, committing and fetching offsets.
#include "tests/sim/load/member.h"

#include <stdlib.h>
#include "core/metadata/image.h"
#include "core/protocol/gen/find_coordinator_request.h"
#include "core/protocol/gen/find_coordinator_response.h"
#include "core/protocol/gen/offset_commit_request.h"
#include "core/protocol/gen/offset_commit_response.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "tests/sim/cluster/replica.h"

#define ANSWER_MS 8000

static struct sim *sim_of(const struct member *m)
{
    return m->client->load->sim;
}

static void note(struct member *m, enum sim_note_kind kind, int32_t partition, log_offset offset, int error)
{
    struct sim_note n = {.kind = kind,
                         .topic = PLAN_GROUP_TOPIC_NAME,
                         .partition = partition,
                         .offset = offset,
                         .error = error,
                         .group = &m->request};
    client_note(m->client, &n);
}

void member_assign(struct member *m, uint32_t partitions)
{
    for (int i = 0; i < PLAN_GROUP_PARTITIONS; i++)
        if (partitions & ~m->owned & (1u << i))
            m->owned_us[i] = world_now(sim_of(m)->world);
    if (partitions != m->owned)
        sim_trace(sim_of(m), m->client->wire.client_id, "owns %#x in epoch %d", partitions, m->epoch);
    m->owned = partitions;
    m->joined = true;
}

void member_revoke(struct member *m)
{
    member_assign(m, 0);
    m->joined = false;
}

bool member_succeeded(struct member *m, int error)
{
    if (error == KE_NONE && m->joined)
        m->effort = (struct effort){0};
    if (error == KE_NONE)
        return true;
    sim_trace(sim_of(m), m->client->wire.client_id, "group error %d from n%d", error, m->coordinator);
    if (!m->leaving)
        client_note_error(m->client, error);
    if (error == KE_NOT_COORDINATOR || error == KE_COORDINATOR_NOT_AVAILABLE)
        m->coordinator = -1;
    if (error == KE_UNKNOWN_MEMBER_ID)
        m->id[0] = 0;
    if (error == KE_UNKNOWN_MEMBER_ID || error == KE_ILLEGAL_GENERATION || error == KE_FENCED_MEMBER_EPOCH ||
        error == KE_REBALANCE_IN_PROGRESS || error == KE_GROUP_ID_NOT_FOUND)
        member_revoke(m);
    return false;
}

static void on_answer(void *data, enum wire_outcome outcome, const void *answer)
{
    struct member *m = data;
    member_answered answered = m->answered;
    m->answered = NULL;
    if (outcome == WIRE_ANSWERED)
        answered(m, answer);
    else
        m->coordinator = -1;
    m->leaving = false;
}

void member_ask(struct member *m, int16_t api, int16_t version, const void *body, member_answered answered)
{
    struct wire_request q = {
        .node = m->coordinator < 0 ? topics_any_broker(&m->client->topics) : (unsigned)m->coordinator,
        .api = api,
        .version = version,
        .body = body,
        .timeout_ms = ANSWER_MS,
        .wait_ms = api == KP_API_JOIN_GROUP || api == KP_API_SYNC_GROUP ? SIM_GROUP_SESSION_MS : 0,
        .done = on_answer,
        .data = m};
    m->answered = answered;
    wire_send(&m->client->wire, &q);
}

static void on_coordinator(struct member *m, const void *answer)
{
    const struct kp_find_coordinator_response *a = answer;
    client_note_error(m->client, a->error_code);
    if (a->error_code == KE_NONE)
        m->coordinator = a->node_id - 1;
}

static void find_coordinator(struct member *m)
{
    struct kp_find_coordinator_request q = {.key = slice_str(MEMBER_GROUP)};
    member_ask(m, KP_API_FIND_COORDINATOR, 3, &q, on_coordinator);
}

static void on_committed(struct member *m, const void *answer)
{
    const struct kp_offset_commit_response *a = answer;
    MUST(a->topics_count == 1 && a->topics[0].partitions_count == 1);
    int error = a->topics[0].partitions[0].error_code;
    note(m, NOTE_COMMIT_ANSWER, m->partition, m->offset, error);
    (void)member_succeeded(m, error);
}

// Partitions fall silent one after the other, so that their last commits must survive compaction.
static bool commit(struct member *m)
{
    struct client *c = m->client;
    m->partition = (int32_t)client_between(c, 0, PLAN_GROUP_PARTITIONS - 1);
    uint64_t silent_ms = sim_of(m)->plan->faults_ms * (uint64_t)(m->partition + 1) / 3;
    if (!(m->owned & (1u << m->partition)) || client_now_ms(c) > silent_ms)
        return false;
    m->offset = ++c->load->commits;
    m->request = (struct sim_group_request){world_now(sim_of(m)->world), m->owned_us[m->partition]};
    struct kp_offset_commit_request_offset_commit_request_partition p = {
        .partition_index = m->partition, .committed_offset = m->offset, .committed_leader_epoch = -1};
    struct kp_offset_commit_request_offset_commit_request_topic t = {
        .name = slice_str(PLAN_GROUP_TOPIC_NAME), .partitions = &p, .partitions_count = 1};
    struct kp_offset_commit_request q = {.group_id = slice_str(MEMBER_GROUP),
                                         .generation_id_or_member_epoch = m->epoch,
                                         .member_id = slice_str(m->id),
                                         .retention_time_ms = -1,
                                         .topics = &t,
                                         .topics_count = 1};
    note(m, NOTE_COMMIT_SENT, m->partition, m->offset, 0);
    member_ask(m, KP_API_OFFSET_COMMIT, 9, &q, on_committed);
    return true;
}

// The leader epoch in which the member's coordinator leads the offsets partition; -1: it may be deposed.
static leader_epoch coordinator_epoch(const struct member *m)
{
    struct sim_cluster *cluster = sim_of(m)->cluster;
    struct sim_node *n = sim_cluster_node(cluster, (unsigned)m->coordinator),
                    *active = sim_cluster_active(cluster);
    const struct image_topic *t =
        active ? image_topic_named(sim_node_image(active), slice_str(SIM_OFFSETS_TOPIC)) : NULL;
    const struct partition *p = t ? sim_node_replica(n, topic_id(t), 0) : NULL;
    return p && p->state.role == REPLICA_LEADER && p->state.epoch == topic_partition(t, 0)->epoch
               ? p->state.epoch
               : -1;
}

// As in Kafka, a deposed coordinator that does not know it yet answers with what it has; that is not checked.
static void on_fetched(struct member *m, const void *answer)
{
    const struct kp_offset_fetch_response *a = answer;
    if (!member_succeeded(m, a->error_code) || m->coordinator_epoch < 0)
        return;
    MUST(a->topics_count == 1 && a->topics[0].partitions_count == PLAN_GROUP_PARTITIONS);
    for (int i = 0; i < PLAN_GROUP_PARTITIONS; i++) {
        const struct kp_offset_fetch_response_offset_fetch_response_partition *p =
            &a->topics[0].partitions[i];
        note(m, NOTE_OFFSET_FETCHED, p->partition_index, p->committed_offset, p->error_code);
    }
    m->read_back = m->client->stopped;
}

static void fetch_offsets(struct member *m)
{
    int32_t all[PLAN_GROUP_PARTITIONS];
    for (int i = 0; i < PLAN_GROUP_PARTITIONS; i++)
        all[i] = i;
    struct kp_offset_fetch_request_offset_fetch_request_topic t = {.name = slice_str(PLAN_GROUP_TOPIC_NAME),
                                                                   .partition_indexes = all,
                                                                   .partition_indexes_count =
                                                                       PLAN_GROUP_PARTITIONS};
    struct kp_offset_fetch_request q = {.group_id = slice_str(MEMBER_GROUP), .topics = &t, .topics_count = 1};
    m->request = (struct sim_group_request){.sent_us = world_now(sim_of(m)->world)};
    m->coordinator_epoch = coordinator_epoch(m);
    member_ask(m, KP_API_OFFSET_FETCH, 7, &q, on_fetched);
}

static void heartbeat_or_misbehave(struct member *m, uint64_t now)
{
    bool may_misbehave = m->joined && !sim_of(m)->calm;
    m->heartbeat_ms = now + SIM_GROUP_HEARTBEAT_MS;
    if (may_misbehave && client_chance(m->client, 3)) {
        m->stalled_ms =
            now + client_between(m->client, SIM_GROUP_SESSION_MS / 2, 2ull * SIM_GROUP_SESSION_MS);
        m->heartbeat_ms = m->stalled_ms + SIM_GROUP_HEARTBEAT_MS;
    } else if (may_misbehave && client_chance(m->client, 3)) {
        member_revoke(m);
        m->leaving = true;
        m->protocol->leave(m);
        m->id[0] = 0;
    } else {
        m->protocol->heartbeat(m);
    }
}

// A member waits until the operator has created its topic, which is no problem of the cluster.
static bool lacks_its_topic(const struct member *m)
{
    struct sim_node *active = sim_cluster_active(sim_of(m)->cluster);
    return !m->joined && active &&
           !image_topic_named(sim_node_image(active), SLICE_LIT(PLAN_GROUP_TOPIC_NAME));
}

static uint64_t tick(struct client *c)
{
    struct member *m = c->state;
    uint64_t now = client_now_ms(c);
    if (now >= m->stalled_ms && !sim_of(m)->quiet && !lacks_its_topic(m))
        client_tries(c, &m->effort, "take part in its group", NULL, -1);
    if (m->answered || now < m->stalled_ms || sim_of(m)->quiet)
        return client_pause(c);
    if (m->coordinator < 0)
        find_coordinator(m);
    else if (!m->joined || (now >= m->heartbeat_ms && client_chance(c, 80)))
        heartbeat_or_misbehave(m, now);
    else if (c->stopped ? !m->read_back : !commit(m) && client_chance(c, 30))
        fetch_offsets(m);
    return client_pause(c);
}

// The group has settled: each partition of its topic has exactly one owner.
static bool idle(const struct client *c)
{
    const struct member *m = c->state;
    uint32_t owned = 0, twice = 0;
    for (unsigned i = 0; i < c->load->count; i++) {
        if (c->load->clients[i]->type != &member_type)
            continue;
        const struct member *other = c->load->clients[i]->state;
        twice |= owned & other->owned;
        owned |= other->owned;
    }
    bool covered =
        owned == (1u << PLAN_GROUP_PARTITIONS) - 1 || !topics_named(&c->topics, PLAN_GROUP_TOPIC_NAME);
    return sim_of(m)->quiet || (m->joined && m->read_back && covered && !twice);
}

static void *make(struct client *c)
{
    struct member *m = calloc(1, sizeof *m);
    MUST(m != NULL);
    m->client = c;
    m->protocol = c->plan.kind == PLAN_CLASSIC_MEMBER   ? &classic_protocol
                  : c->plan.kind == PLAN_STREAMS_MEMBER ? &streams_protocol
                                                        : &consumer_protocol;
    m->coordinator = -1;
    return m;
}

static void drop(struct client *c)
{
    free(c->state);
}

const struct client_type member_type = {
    .name = "group member", .make = make, .tick = tick, .idle = idle, .drop = drop};
