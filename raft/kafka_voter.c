// SPDX-License-Identifier: Apache-2.0
// Asks a peer that may be Apache Kafka for its API versions, and sends BeginQuorumEpoch to one that is.
//
//   connected -> ApiVersions -> Kraft: closed, and the transport dials again with the magic number
//                            -> Kafka: stays open; while this member is active, BeginQuorumEpoch again and
//                            again
//
// A Kafka voter that was alone may have raised its epoch above our term, and ignores us then. The leader
// takes a higher term and is elected again at once.
#include "raft/kafka_voter.h"

#include "core/base/backoff.h"
#include "core/base/version.h"
#include "core/protocol/gen/api_versions_request.h"
#include "core/protocol/gen/api_versions_response.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/begin_quorum_epoch_request.h"
#include "core/protocol/gen/begin_quorum_epoch_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/header.h"
#include "raft/quorum_impl.h"

#define API_VERSIONS_VERSION 3 // Kraft lists its own APIs to a client that names itself
#define BEGIN_EPOCH_VERSION 0  // understood by every Kafka since 3.7
#define NO_API (-1)

void kafka_voter_close(struct peer *p)
{
    if (!p->kafka.conn || p->kafka.closing)
        return;
    p->kafka.closing = true;
    node_conn_close(p->kafka.conn, false);
}

static void timeout_cb(struct node_timer *t)
{
    kafka_voter_close(LIST_ENTRY(t, struct peer, kafka.timer));
}

static void send_request(struct peer *p, int16_t api, int16_t version, struct rope *body)
{
    struct kafka_voter *k = &p->kafka;
    k->correlation = k->correlation % INT16_MAX + 1;
    struct kp_request_header header = {.request_api_key = api,
                                       .request_api_version = version,
                                       .correlation_id = k->correlation,
                                       .client_id = SLICE_LIT("kraft-quorum")};
    struct rope frame;
    rope_init(&frame);
    uint8_t *length = rope_reserve(&frame, 4);
    int err = kp_header_write_request(&frame, &header);
    MUST(err == 0);
    rope_move(&frame, body);
    bytes_store_be32(length, (uint32_t)(frame.len - 4));
    node_conn_send(k->conn, &frame);
    rope_clear(&frame);
    k->awaited = api;
    k->timer.fire = timeout_cb;
    node_timer_start(p->q->opts.loop, &k->timer, RAFT_HELLO_TIMEOUT_MS);
}

// ---- who leads ----
static void announce(struct peer *p)
{
    struct quorum *q = p->q;
    struct kp_begin_quorum_epoch_request request;
    struct kp_begin_quorum_epoch_request_topic_data topic;
    struct kp_begin_quorum_epoch_request_partition_data partition;
    kp_begin_quorum_epoch_request_init(&request);
    kp_begin_quorum_epoch_request_topic_data_init(&topic);
    kp_begin_quorum_epoch_request_partition_data_init(&partition);
    request.cluster_id = slice_str(q->cluster_id);
    request.topics = &topic;
    request.topics_count = 1;
    topic.topic_name = SLICE_LIT("__cluster_metadata");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    partition.leader_id = q->opts.id;
    partition.leader_epoch = p->kafka.announced = (leader_epoch)q->raft.current_term;
    p->kafka.announce_at = node_clock(q->opts.node) + q->raft.election_timeout * 1000ULL / 2;
    struct rope body;
    rope_init(&body);
    int err = kp_begin_quorum_epoch_request_encode(&request, &body, BEGIN_EPOCH_VERSION);
    MUST(err == 0);
    send_request(p, KP_API_BEGIN_QUORUM_EPOCH, BEGIN_EPOCH_VERSION, &body);
}

void kafka_voters_announce(struct quorum *q)
{
    if (!q->active || q->closing)
        return;
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        struct peer *p = LIST_ENTRY(it, struct peer, node);
        const struct kafka_voter *k = &p->kafka;
        if (k->conn && !k->closing && k->awaited == NO_API &&
            (k->announced != (leader_epoch)q->raft.current_term ||
             node_clock(q->opts.node) >= k->announce_at))
            announce(p);
    }
}

// Each time costs an election, so a voter that keeps raising its epoch is followed less and less often.
static bool may_outbid(struct quorum *q)
{
    struct kafka_roll *roll = &q->roll;
    uint64_t since_ms = (node_clock(q->opts.node) - roll->outbid_at) / 1000;
    if (!q->active || since_ms < roll->outbid_pause_ms || !quorum__can_stand_again(q))
        return false;
    bool again = roll->outbid_pause_ms != 0 && since_ms < 2ULL * RAFT_OUTBID_PAUSE_MS_MAX;
    roll->outbid_pause_ms = (uint32_t)backoff_ms(again ? roll->outbid_pause_ms : q->raft.election_timeout,
                                                 RAFT_OUTBID_PAUSE_MS_MAX, again ? 2 : 1);
    roll->outbid_at = node_clock(q->opts.node);
    return true;
}

static void outbid(struct peer *p, leader_epoch epoch)
{
    struct quorum *q = p->q;
    if (epoch >= RAFT_TERM_MAX - RAFT_OUTBID_TERMS - 1 || !may_outbid(q))
        return;
    log_info(q->log, "raft", "a Kafka voter has a higher epoch, taking a new term",
             "node=%d epoch=%d term=%llu", (int)p->node_id, (int)epoch, q->raft.current_term);
    quorum__stand_again(q, p, (raft_term)epoch + RAFT_OUTBID_TERMS);
}

static int take_epoch_response(struct peer *p, struct kp_reader *reader)
{
    struct kp_begin_quorum_epoch_response r;
    kp_begin_quorum_epoch_response_init(&r);
    if (kp_begin_quorum_epoch_response_decode(&r, reader, BEGIN_EPOCH_VERSION) != 0)
        return ERR_MALFORMED;
    const struct kp_begin_quorum_epoch_response_partition_data *partition =
        r.topics_count == 1 && r.topics[0].partitions_count == 1 ? r.topics[0].partitions : NULL;
    int16_t error = r.error_code;
    if (error == KE_NONE && partition)
        error = partition->error_code;
    if (error != KE_NONE && error != KE_FENCED_LEADER_EPOCH && error != p->kafka.error)
        log_warn(p->q->log, "raft", "a Kafka voter does not accept this leader", "node=%d error=%s",
                 (int)p->node_id, kafka_error_name(error));
    p->kafka.error = error;
    // If it names a leader of that epoch, Kafka has the majority again.
    if (error == KE_FENCED_LEADER_EPOCH && partition && partition->leader_id < 0 &&
        partition->leader_epoch > quorum_term(p->q))
        outbid(p, partition->leader_epoch);
    return 0;
}

// ---- who answers ----
static bool lists(const struct kp_api_versions_response *r, int16_t api)
{
    for (int32_t i = 0; i < r->api_keys_count; i++) {
        if (r->api_keys[i].api_key == api)
            return true;
    }
    return false;
}

static int take_versions(struct peer *p, struct kp_reader *reader)
{
    struct kafka_voter *k = &p->kafka;
    struct kp_api_versions_response r;
    kp_api_versions_response_init(&r);
    if (kp_api_versions_response_decode(&r, reader, API_VERSIONS_VERSION) != 0 || r.error_code != KE_NONE)
        return ERR_MALFORMED;
    bool is_kafka = lists(&r, KP_API_BEGIN_QUORUM_EPOCH) && !lists(&r, KP_API_ROLL_CALL);
    bool is_the_voter = is_kafka && p->guess == 0; // ApiVersions does not say who is at a guessed address
    if (is_the_voter && !k->confirmed)
        log_info(p->q->log, "raft", "a voter runs Apache Kafka and does not count towards a majority",
                 "node=%d", (int)p->node_id);
    k->suspected = is_kafka;
    k->confirmed = is_the_voter;
    k->announce_at = 0;
    if (is_the_voter)
        p->retry_ms = 0;
    else
        kafka_voter_close(p);
    return 0;
}

static int frame_cb(struct node_conn *c, uint8_t *data, size_t len)
{
    struct peer *p = node_conn_data(c);
    struct kafka_voter *k = &p->kafka;
    int16_t api = k->awaited;
    if (k->closing || api == NO_API)
        return k->closing ? 0 : ERR_MALFORMED;
    struct arena arena;
    struct kp_reader reader;
    struct kp_response_header header;
    arena_init(&arena);
    arena.limit = RAFT_KAFKA_RESPONSE_BYTES_MAX;
    kp_reader_init(&reader, slice_of(data, len), &arena, NULL);
    bool versions = api == KP_API_API_VERSIONS;
    int err = kp_header_read_response(&reader, kp_api_find(api),
                                      versions ? API_VERSIONS_VERSION : BEGIN_EPOCH_VERSION, &header);
    if (!err && header.correlation_id != k->correlation)
        err = ERR_MALFORMED;
    if (!err)
        err = versions ? take_versions(p, &reader) : take_epoch_response(p, &reader);
    arena_fini(&arena);
    if (err)
        return err;
    node_timer_stop(p->q->opts.loop, &k->timer);
    k->awaited = NO_API;
    kafka_voters_announce(p->q);
    return 0;
}

static void closed_cb(struct node_conn *c, int reason)
{
    struct peer *p = node_conn_data(c);
    struct kafka_voter *k = &p->kafka;

    if (k->awaited == KP_API_API_VERSIONS && !k->closing) // Kafka would have answered
        k->suspected = false;
    node_timer_stop(p->q->opts.loop, &k->timer);
    k->conn = NULL;
    transport_asked(p);
}

void kafka_voter_connected(struct peer *p, struct node_conn *c)
{
    static const struct node_conn_ops ops = {.frame = frame_cb, .closed = closed_cb};
    struct kp_api_versions_request request;
    struct rope body;
    p->kafka.conn = c;
    p->kafka.closing = false;
    node_conn_set_data(c, p);
    node_conn_set_ops(c, &ops);
    node_conn_set_frame_limit(c, RAFT_KAFKA_RESPONSE_BYTES_MAX);
    kp_api_versions_request_init(&request);
    request.client_software_name = SLICE_LIT("kraft");
    request.client_software_version = SLICE_LIT(KRAFT_VERSION);
    rope_init(&body);
    int err = kp_api_versions_request_encode(&request, &body, API_VERSIONS_VERSION);
    MUST(err == 0);
    send_request(p, KP_API_API_VERSIONS, API_VERSIONS_VERSION, &body);
}

bool quorum_has_kafka_voter(const struct quorum *q)
{
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        const struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (p->member && p->kafka.confirmed)
            return true;
    }
    return false;
}

// ---- the first election ----
static bool reaches_majority(struct quorum *q)
{
    const struct voter_set *set = quorum__voters(q);
    uint32_t reached = 0;
    for (uint32_t i = 0; set && i < set->count; i++) {
        const struct quorum_server *s = &set->servers[i];
        const struct peer *p = transport_peer(q, s->id);
        reached += s->role == RAFT_VOTER && (s->id == q->self || (p && p->out && p->out->ready));
    }
    return reached > voter_set_voters(set) / 2;
}

// The voter whose arrival gives Kraft the majority has the longest log, and nobody leads until it stands. It
// waits one tick for a leader's heartbeat instead of an election timeout.
static void stand_early(struct quorum *q)
{
    struct kafka_roll *roll = &q->roll;
    bool had_majority = roll->had_majority;
    roll->had_majority = reaches_majority(q);
    if (q->heard_term != 0 || q->raft.state != RAFT_FOLLOWER || q->raft.current_term != roll->imported_term) {
        roll->imported_term = 0;
    } else if (had_majority && roll->had_majority) {
        roll->imported_term = 0;
        q->raft.follower_state.randomized_election_timeout = 0;
    }
}

void kafka_voters_tick(struct quorum *q)
{
    if (q->roll.imported_term != 0)
        stand_early(q);
    kafka_voters_announce(q);
}
