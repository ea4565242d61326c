// SPDX-License-Identifier: Apache-2.0
// What ghosts ask of controllers: in the name of brokers that are over, with epochs that are over, from
// another cluster.
#include <stdlib.h>
#include "core/metadata/image.h"
#include "core/metadata/metadata_version.h"
#include "core/protocol/gen/add_raft_voter_request.h"
#include "core/protocol/gen/add_raft_voter_response.h"
#include "core/protocol/gen/allocate_producer_ids_request.h"
#include "core/protocol/gen/allocate_producer_ids_response.h"
#include "core/protocol/gen/alter_partition_request.h"
#include "core/protocol/gen/alter_partition_response.h"
#include "core/protocol/gen/assign_replicas_to_dirs_request.h"
#include "core/protocol/gen/assign_replicas_to_dirs_response.h"
#include "core/protocol/gen/broker_heartbeat_request.h"
#include "core/protocol/gen/broker_heartbeat_response.h"
#include "core/protocol/gen/broker_registration_request.h"
#include "core/protocol/gen/broker_registration_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_response.h"
#include "raft/quorum_impl.h"
#include "tests/sim/load/ghost.h"

#define OTHER_CLUSTER_ID "AAAAAAAAAAAAAAAAAAAAQQ"
#define FEATURES_MAX 16

// The active controller more often than another one.
static unsigned some_controller(struct client *c)
{
    const struct plan *p = c->load->sim->plan;
    struct sim_node *active = sim_cluster_active(c->load->sim->cluster);
    bool that = client_chance(c, 80);
    unsigned other = (unsigned)client_between(c, 0, p->controllers + p->observers - 1);
    return active && that ? active->index : other;
}

// ---- dead incarnations of brokers -----------------------------------------------------------------------
// Whether a later leader has committed metadata. That one may have resigned since.
static bool has_had_a_successor(struct sim *s, struct sim_node *n)
{
    for (unsigned i = 0; i < s->plan->controllers + s->plan->observers; i++) {
        const struct image *img = sim_node_image(sim_cluster_node(s->cluster, i));
        if (img && image_epoch(img) > quorum_term(sim_node_quorum(n)))
            return true;
    }
    return false;
}

// A controller that was deposed while it hung answers what has waited from what it knew then: no answer to a
// heartbeat is confirmed by a majority, and nothing follows from it.
static int heartbeat_error(const struct haunt *h, const void *answer)
{
    struct sim_cluster *cluster = h->client->load->sim->cluster;
    struct sim_node *n = sim_cluster_node(cluster, h->node);
    if (sim_cluster_active(cluster) != n || sim_node_quorum(n)->raft.state != RAFT_LEADER ||
        has_had_a_successor(h->client->load->sim, n))
        return KE_NOT_CONTROLLER;
    return ((const struct kp_broker_heartbeat_response *)answer)->error_code;
}

static void heartbeat(struct client *c, const struct dead_broker *b, bool leave)
{
    struct kp_broker_heartbeat_request m;
    kp_broker_heartbeat_request_init(&m);
    m.broker_id = b->id;
    m.broker_epoch = b->epoch;
    m.current_metadata_offset = INT64_MAX;
    m.want_shut_down = leave;
    struct haunt *h =
        haunt_new(c, leave ? "controlled shutdown of a dead incarnation" : "heartbeat of a dead incarnation",
                  some_controller(c), b->epoch, heartbeat_error);
    haunt_ask(h, true, KP_API_BROKER_HEARTBEAT, 1, &m);
}

static int ids_error(const struct haunt *h, const void *answer)
{
    return ((const struct kp_allocate_producer_ids_response *)answer)->error_code;
}

static void producer_ids(struct client *c, const struct dead_broker *b)
{
    struct kp_allocate_producer_ids_request m;
    kp_allocate_producer_ids_request_init(&m);
    m.broker_id = b->id;
    m.broker_epoch = b->epoch;
    haunt_ask(
        haunt_new(c, "AllocateProducerIds of a dead incarnation", some_controller(c), b->epoch, ids_error),
        true, KP_API_ALLOCATE_PRODUCER_IDS, 0, &m);
}

static int assign_error(const struct haunt *h, const void *answer)
{
    const struct kp_assign_replicas_to_dirs_response *m = answer;
    if (m->error_code != KE_NONE || m->directories_count != 1 || m->directories[0].topics_count != 1 ||
        m->directories[0].topics[0].partitions_count != 1)
        return m->error_code;
    return m->directories[0].topics[0].partitions[0].error_code;
}

static void assign_dirs(struct client *c, const struct dead_broker *b)
{
    struct sim_node *active = sim_cluster_active(c->load->sim->cluster);
    const struct image *img = active ? sim_node_image(active) : NULL;
    struct image_walk walk = {0};
    if (!img || !image_walk_next(img, IMAGE_SET_REPLICA, b->id, &walk))
        return;
    struct kp_assign_replicas_to_dirs_request m;
    struct kp_assign_replicas_to_dirs_request_directory_data d;
    struct kp_assign_replicas_to_dirs_request_topic_data t;
    struct kp_assign_replicas_to_dirs_request_partition_data p;
    kp_assign_replicas_to_dirs_request_init(&m);
    kp_assign_replicas_to_dirs_request_directory_data_init(&d);
    kp_assign_replicas_to_dirs_request_topic_data_init(&t);
    kp_assign_replicas_to_dirs_request_partition_data_init(&p);
    p.partition_index = walk.index;
    t.topic_id = topic_id(walk.topic);
    t.partitions = &p;
    t.partitions_count = 1;
    d.id = b->dir;
    d.topics = &t;
    d.topics_count = 1;
    m.broker_id = b->id;
    m.broker_epoch = b->epoch;
    m.directories = &d;
    m.directories_count = 1;
    struct haunt *h =
        haunt_new(c, "AssignReplicasToDirs of a dead incarnation", active->index, b->epoch, assign_error);
    h->topic_id = topic_id(walk.topic);
    h->partition = walk.index;
    haunt_ask(h, true, KP_API_ASSIGN_REPLICAS_TO_DIRS, 0, &m);
}

// ---- AlterPartition: everything is right but for one epoch ------------------------------------------------
struct alteration {
    const char *what;                   // for the note
    int64_t wrong;                      // the epoch that is over
    broker_id leader;                   // who asks, and is the ISR
    broker_epoch asker, member;         // its epoch as the asker and as a member of the ISR
    struct uuid topic_id;               // partition
    int32_t partition, partition_epoch; // "
    leader_epoch epoch;                 // "
};

static int alter_error(const struct haunt *h, const void *answer)
{
    const struct kp_alter_partition_response *m = answer;
    if (m->error_code != KE_NONE || m->topics_count != 1 || m->topics[0].partitions_count != 1)
        return m->error_code;
    return m->topics[0].partitions[0].error_code;
}

static void alter_partition(struct client *c, const struct alteration *a)
{
    struct sim_node *active = sim_cluster_active(c->load->sim->cluster);
    struct kp_alter_partition_request m;
    struct kp_alter_partition_request_topic_data t;
    struct kp_alter_partition_request_partition_data p;
    struct kp_alter_partition_request_broker_state isr;
    kp_alter_partition_request_init(&m);
    kp_alter_partition_request_topic_data_init(&t);
    kp_alter_partition_request_partition_data_init(&p);
    kp_alter_partition_request_broker_state_init(&isr);
    isr.broker_id = a->leader;
    isr.broker_epoch = a->member;
    p.partition_index = a->partition;
    p.leader_epoch = a->epoch;
    p.partition_epoch = a->partition_epoch;
    p.new_isr_with_epochs = &isr;
    p.new_isr_with_epochs_count = 1;
    t.topic_id = a->topic_id;
    t.partitions = &p;
    t.partitions_count = 1;
    m.broker_id = a->leader;
    m.broker_epoch = a->asker;
    m.topics = &t;
    m.topics_count = 1;
    struct haunt *h = haunt_new(c, a->what, active->index, a->wrong, alter_error);
    h->topic_id = a->topic_id;
    h->partition = a->partition;
    haunt_ask(h, true, KP_API_ALTER_PARTITION, 3, &m);
}

// What its leader may rightly ask for.
static bool right_alteration(const struct image *img, struct uuid id, int32_t partition,
                             struct alteration *out)
{
    const struct image_partition *p = image_partition(img, id, partition);
    const struct image_broker *b = p && p->leader >= 0 ? image_broker(img, p->leader) : NULL;
    if (!b)
        return false;
    *out = (struct alteration){.leader = b->id,
                               .asker = b->epoch,
                               .member = b->epoch,
                               .topic_id = id,
                               .partition = partition,
                               .partition_epoch = p->partition_epoch,
                               .epoch = p->epoch};
    return true;
}

static void of_dead_broker(struct client *c, const struct image *img, const struct dead_broker *b)
{
    struct image_walk walk = {0};
    struct alteration a;
    if (!image_walk_next(img, IMAGE_SET_LEADER, b->id, &walk) ||
        !right_alteration(img, topic_id(walk.topic), walk.index, &a))
        return;
    a.wrong = b->epoch;
    if (client_chance(c, 50)) {
        a.what = "AlterPartition of a dead incarnation";
        a.asker = b->epoch;
        a.member = -1;
    } else {
        a.what = "AlterPartition with a dead incarnation in the ISR";
        a.member = b->epoch;
    }
    alter_partition(c, &a);
}

static void with_old_epoch(struct client *c, const struct image *img)
{
    const struct ghost *g = c->state;
    unsigned kept = g->leaders_count < GHOST_MEMORY ? g->leaders_count : GHOST_MEMORY;
    struct alteration a;
    if (kept == 0)
        return;
    const struct dead_leader *d = &g->leaders[client_between(c, 0, kept - 1)];
    bool of_leader = client_chance(c, 50);
    if (!right_alteration(img, d->topic_id, d->partition, &a) || a.epoch <= d->epoch ||
        a.partition_epoch == 0)
        return;
    if (of_leader) {
        a.what = "AlterPartition with an old leader epoch";
        a.wrong = a.epoch = d->epoch;
    } else {
        a.what = "AlterPartition with an old partition epoch";
        a.wrong = --a.partition_epoch;
    }
    alter_partition(c, &a);
}

void haunt_brokers(struct client *c)
{
    struct ghost *g = c->state;
    struct sim_node *active = sim_cluster_active(c->load->sim->cluster);
    const struct image *img = active ? sim_node_image(active) : NULL;
    unsigned kept = g->brokers_count < GHOST_MEMORY ? g->brokers_count : GHOST_MEMORY;
    uint64_t how = client_between(c, 0, 7);
    if (how >= 6 && img)
        with_old_epoch(c, img);
    if (how >= 6 || kept == 0)
        return;
    const struct dead_broker *b = &g->brokers[client_between(c, 0, kept - 1)];
    if (how < 2)
        heartbeat(c, b, how == 1);
    else if (how == 2)
        producer_ids(c, b);
    else if (how == 3)
        assign_dirs(c, b);
    else if (img)
        of_dead_broker(c, img, b);
}

// ---- the metadata log -----------------------------------------------------------------------------------
// Served from there, without a word that the log of the asker is another one.
static int divergence_error(const struct haunt *h, const void *answer)
{
    const struct kp_fetch_response *m = answer;
    if (m->error_code != KE_NONE || m->responses_count != 1 || m->responses[0].partitions_count != 1)
        return m->error_code != KE_NONE ? m->error_code : KE_UNKNOWN_SERVER_ERROR;
    const struct kp_fetch_response_partition_data *p = &m->responses[0].partitions[0];
    bool told = p->diverging_epoch.end_offset >= 0 || p->snapshot_id.end_offset >= 0;
    return p->error_code != KE_NONE || !told ? p->error_code : KE_OFFSET_OUT_OF_RANGE;
}

// Terms are those of the node that is asked, in this life: on another disk it may have older ones.
void haunt_quorum(struct client *c)
{
    struct sim_node *n = sim_cluster_node(c->load->sim->cluster, some_controller(c));
    const struct quorum *q = n && n->server && !n->stopped ? sim_node_quorum(n) : NULL;
    uint64_t how = client_between(c, 0, 2);
    struct haunt_fetch f = haunt_fetch_plain;
    f.version = 17;
    if (!q || q->raft.current_term < 2 || q->high_watermark < 2)
        return;
    static const char *const what[] = {"a metadata fetch of another cluster",
                                       "a metadata fetch of an old leader epoch",
                                       "a metadata fetch behind an epoch that never was"};
    struct haunt *h = haunt_new(c, what[how], n->index, 0, how == 2 ? divergence_error : NULL);
    h->life = n->life;
    h->topic_id = UUID_METADATA_TOPIC;
    h->partition = 0;
    if (how == 0) {
        f.cluster_id = slice_str(OTHER_CLUSTER_ID);
    } else if (how == 1) {
        h->number = f.epoch = (leader_epoch)q->raft.current_term - 1;
    } else {
        f.offset = 1;
        f.last_epoch = 0; // terms begin at 1
    }
    haunt_fetch(h, true, &f);
}

// ---- nodes of another cluster ---------------------------------------------------------------------------
static int registration_error(const struct haunt *h, const void *answer)
{
    return ((const struct kp_broker_registration_response *)answer)->error_code;
}

static void registration(struct client *c, unsigned node)
{
    struct kp_broker_registration_request m;
    struct kp_broker_registration_request_listener l;
    struct kp_broker_registration_request_feature features[FEATURES_MAX];
    struct uuid dir = {{[3] = 9}};
    int32_t count;
    const struct feature_range *ranges = feature_ranges(&count);
    MUST(count <= FEATURES_MAX);
    kp_broker_registration_request_init(&m);
    kp_broker_registration_request_listener_init(&l);
    for (int32_t i = 0; i < count; i++) {
        kp_broker_registration_request_feature_init(&features[i]);
        features[i].name = slice_str(ranges[i].name);
        features[i].min_supported_version = ranges[i].min;
        features[i].max_supported_version = ranges[i].max;
    }
    l.name = slice_str("PLAINTEXT");
    l.host = slice_str("nowhere");
    l.port = 9092;
    m.broker_id = 900;
    m.cluster_id = slice_str(OTHER_CLUSTER_ID);
    m.incarnation_id.b[3] = 9;
    m.listeners = &l;
    m.listeners_count = 1;
    m.features = features;
    m.features_count = count;
    m.log_dirs = &dir;
    m.log_dirs_count = 1;
    haunt_ask(haunt_new(c, "registration of a broker of another cluster", node, 0, registration_error), true,
              KP_API_BROKER_REGISTRATION, 3, &m);
}

static int voter_error(const struct haunt *h, const void *answer)
{
    return ((const struct kp_add_raft_voter_response *)answer)->error_code;
}

static void add_voter(struct client *c, unsigned node)
{
    struct kp_add_raft_voter_request m;
    struct kp_add_raft_voter_request_listener l;
    kp_add_raft_voter_request_init(&m);
    kp_add_raft_voter_request_listener_init(&l);
    l.name = slice_str("CONTROLLER");
    l.host = slice_str("nowhere");
    l.port = SIM_CONTROLLER_PORT;
    m.cluster_id = slice_str(OTHER_CLUSTER_ID);
    m.timeout_ms = 1000;
    m.voter_id = 901;
    m.voter_directory_id.b[3] = 9;
    m.listeners = &l;
    m.listeners_count = 1;
    haunt_ask(haunt_new(c, "a voter of another cluster", node, 0, voter_error), true, KP_API_ADD_RAFT_VOTER,
              0, &m);
}

void haunt_membership(struct client *c)
{
    unsigned node = some_controller(c);
    if (client_chance(c, 50))
        registration(c, node);
    else
        add_voter(c, node);
}
