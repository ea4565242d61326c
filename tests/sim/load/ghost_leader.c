// SPDX-License-Identifier: Apache-2.0
// What ghosts ask of leaders of partitions: epochs that are over or never were, offsets that are gone,
// sessions out of turn.
#include <stdio.h>
#include "core/metadata/image.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/gen/offset_for_leader_epoch_request.h"
#include "core/protocol/gen/offset_for_leader_epoch_response.h"
#include "core/server/partition/partition.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/replica_manager.h"
#include "tests/sim/load/ghost.h"

#define NEVER_WAS INT32_MAX // a flipped bit in a log can raise the leader epoch to half of this
#define WRONG_TURN 77       // of a fetch session that has just begun

int haunt_knowing_leader(struct client *c, struct uuid id, int32_t partition, leader_epoch epoch)
{
    struct sim_cluster *cluster = c->load->sim->cluster;
    for (unsigned i = 0; i < sim_cluster_count(cluster); i++) {
        struct sim_node *n = sim_cluster_node(cluster, i);
        const struct image *img = n->server && (n->roles & SIM_BROKER) ? n->server->published : NULL;
        const struct image_partition *p = img ? image_partition(img, id, partition) : NULL;
        if (p && p->leader == n->id && p->epoch > epoch)
            return (int)i;
    }
    return -1;
}

// ---- Fetch ----------------------------------------------------------------------------------------------
static const struct kp_fetch_response_partition_data *fetched(const void *answer)
{
    const struct kp_fetch_response *m = answer;
    return m->responses_count == 1 && m->responses[0].partitions_count == 1 ? &m->responses[0].partitions[0]
                                                                            : NULL;
}

static int fetch_error(const struct haunt *h, const void *answer)
{
    const struct kp_fetch_response *m = answer;
    const struct kp_fetch_response_partition_data *p = fetched(answer);
    return m->error_code != KE_NONE || !p ? m->error_code : p->error_code;
}

const struct haunt_fetch haunt_fetch_plain = {
    .version = 13, .epoch = -1, .last_epoch = -1, .session_epoch = -1};

void haunt_fetch(struct haunt *h, bool controller, const struct haunt_fetch *f)
{
    struct kp_fetch_request m;
    struct kp_fetch_request_fetch_topic t;
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_init(&m);
    kp_fetch_request_fetch_topic_init(&t);
    kp_fetch_request_fetch_partition_init(&p);
    p.partition = h->partition;
    p.current_leader_epoch = f->epoch;
    p.last_fetched_epoch = f->last_epoch;
    p.fetch_offset = f->offset;
    p.partition_max_bytes = 1000;
    t.topic_id = h->topic_id;
    t.partitions = &p;
    t.partitions_count = 1;
    m.max_wait_ms = 10;
    m.max_bytes = 1000;
    m.session_id = f->session_id;
    m.session_epoch = f->session_epoch;
    m.topics = &t;
    m.topics_count = 1;
    m.rack_id = slice_str("");
    m.cluster_id = f->cluster_id;
    if (!h->error_of)
        h->error_of = fetch_error;
    haunt_ask(h, controller, KP_API_FETCH, f->version, &m);
}

// ---- questions without records --------------------------------------------------------------------------
static int list_error(const struct haunt *h, const void *answer)
{
    const struct kp_list_offsets_response *m = answer;
    return m->topics_count == 1 && m->topics[0].partitions_count == 1 ? m->topics[0].partitions[0].error_code
                                                                      : KE_UNKNOWN_SERVER_ERROR;
}

static void list_offsets(struct haunt *h, leader_epoch epoch)
{
    struct kp_list_offsets_request m;
    struct kp_list_offsets_request_list_offsets_topic t;
    struct kp_list_offsets_request_list_offsets_partition p;
    kp_list_offsets_request_init(&m);
    kp_list_offsets_request_list_offsets_topic_init(&t);
    kp_list_offsets_request_list_offsets_partition_init(&p);
    p.partition_index = h->partition;
    p.current_leader_epoch = epoch;
    p.timestamp = -1;
    t.name = slice_str(h->topic);
    t.partitions = &p;
    t.partitions_count = 1;
    m.replica_id = -1;
    m.topics = &t;
    m.topics_count = 1;
    h->error_of = list_error;
    haunt_ask(h, false, KP_API_LIST_OFFSETS, 7, &m);
}

static int epoch_error(const struct haunt *h, const void *answer)
{
    const struct kp_offset_for_leader_epoch_response *m = answer;
    return m->topics_count == 1 && m->topics[0].partitions_count == 1 ? m->topics[0].partitions[0].error_code
                                                                      : KE_UNKNOWN_SERVER_ERROR;
}

static void offset_for_epoch(struct haunt *h, leader_epoch epoch)
{
    struct kp_offset_for_leader_epoch_request m;
    struct kp_offset_for_leader_epoch_request_offset_for_leader_topic t;
    struct kp_offset_for_leader_epoch_request_offset_for_leader_partition p;
    kp_offset_for_leader_epoch_request_init(&m);
    kp_offset_for_leader_epoch_request_offset_for_leader_topic_init(&t);
    kp_offset_for_leader_epoch_request_offset_for_leader_partition_init(&p);
    p.partition = h->partition;
    p.current_leader_epoch = epoch;
    p.leader_epoch = epoch;
    t.topic = slice_str(h->topic);
    t.partitions = &p;
    t.partitions_count = 1;
    m.replica_id = -1;
    m.topics = &t;
    m.topics_count = 1;
    h->error_of = epoch_error;
    haunt_ask(h, false, KP_API_OFFSET_FOR_LEADER_EPOCH, 4, &m);
}

static void ask_with_epoch(struct client *c, struct haunt *h, leader_epoch epoch)
{
    struct haunt_fetch f = haunt_fetch_plain;
    switch (client_between(c, 0, 2)) {
    case 0:
        f.epoch = epoch;
        haunt_fetch(h, false, &f);
        break;
    case 1:
        list_offsets(h, epoch);
        break;
    default:
        offset_for_epoch(h, epoch);
        break;
    }
}

// ---- a partition of any leader --------------------------------------------------------------------------
// Where its log begins, as its leader has it; -1: it is not there.
static log_offset log_start(struct client *c, unsigned leader, struct uuid id, int32_t partition)
{
    const struct sim_node *n = sim_cluster_node(c->load->sim->cluster, leader);
    struct replica_manager *m = n->server && n->server->broker_ready ? n->server->broker.replicas : NULL;
    if (!m)
        return -1;
    const struct topic_replicas *t = hmap_get_uuid(&m->topics, id);
    const struct partition *p = t && partition < t->slots_count ? t->slots[partition] : NULL;
    return p ? p->state.log_start : -1;
}

// An offset that was deleted. After a loss of power a log may begin further down again.
static int gone_error(const struct haunt *h, const void *answer)
{
    const struct kp_fetch_response_partition_data *p = fetched(answer);
    bool there = p && p->error_code == KE_NONE && p->log_start_offset <= h->number;
    return there ? KE_OFFSET_OUT_OF_RANGE : fetch_error(h, answer);
}

// A session that has begun goes on with an epoch that is not its next one.
static bool go_on_wrongly(struct haunt *h, const void *answer)
{
    const struct kp_fetch_response *m = answer;
    struct haunt_fetch f = haunt_fetch_plain;
    if (m->error_code != KE_NONE || m->session_id == 0)
        return false;
    f.session_id = m->session_id;
    f.session_epoch = WRONG_TURN;
    haunt_fetch(h, false, &f);
    return true;
}

static void ask_wrongly(struct client *c, const struct live_partition *p, unsigned leader)
{
    static const char *const what[] = {"a leader epoch that never was",
                                       "Fetch behind an epoch that never was", "Fetch of deleted records",
                                       "Fetch session out of turn"};
    uint64_t how = client_between(c, 0, 3);
    struct haunt_fetch f = haunt_fetch_plain;
    log_offset start = log_start(c, leader, p->topic_id, p->partition);
    if (how == 2 && start <= 0)
        how = 1;
    struct haunt *h = haunt_new(c, what[how], leader, NEVER_WAS, NULL);
    memcpy(h->topic, p->topic, sizeof h->topic);
    h->topic_id = p->topic_id;
    h->partition = p->partition;
    if (how == 0) {
        ask_with_epoch(c, h, NEVER_WAS);
    } else if (how == 1) {
        f.last_epoch = NEVER_WAS;
        f.offset = start > 0 ? start : 0;
        haunt_fetch(h, false, &f);
    } else if (how == 2) {
        h->number = f.offset = start - 1;
        if (p->epoch > 0) // that the log is another one matters less
            f.last_epoch = (leader_epoch)client_between(c, 0, (uint64_t)p->epoch - 1);
        h->error_of = gone_error;
        haunt_fetch(h, false, &f);
    } else {
        f.session_epoch = 0;
        h->then = go_on_wrongly;
        haunt_fetch(h, false, &f);
    }
}

void haunt_leader(struct client *c)
{
    struct ghost *g = c->state;
    unsigned kept = g->leaders_count < GHOST_MEMORY ? g->leaders_count : GHOST_MEMORY;
    if (client_chance(c, 50) && g->partitions_count > 0) {
        const struct live_partition *p = &g->partitions[client_between(c, 0, g->partitions_count - 1)];
        int leader = haunt_knowing_leader(c, p->topic_id, p->partition, -1);
        if (leader >= 0)
            ask_wrongly(c, p, (unsigned)leader);
        return;
    }
    if (kept == 0)
        return;
    const struct dead_leader *d = &g->leaders[client_between(c, 0, kept - 1)];
    int leader = haunt_knowing_leader(c, d->topic_id, d->partition, d->epoch);
    if (leader < 0)
        return;
    struct haunt *h = haunt_new(c, "an old leader epoch", (unsigned)leader, d->epoch, NULL);
    memcpy(h->topic, d->topic, sizeof h->topic);
    h->topic_id = d->topic_id;
    h->partition = d->partition;
    ask_with_epoch(c, h, d->epoch);
}
