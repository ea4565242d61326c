// SPDX-License-Identifier: Apache-2.0
// The election penalty of a replica, and the hand-over to one with a lower penalty.
#include "core/controller/election_penalty.h"

#include "core/base/hash.h"
#include "core/controller/controller_priv.h"
#include "core/controller/demotion/demotions.h"
#include "core/controller/election.h"
#include "core/controller/silent_brokers.h"
#include "core/metadata/min_isr.h"
#include "core/protocol/kraft_tags.h"

#define COMMITTERS_MIN 2 // a leader that no follower reaches stalls until it is the whole ISR

static const enum election_penalty of_demotion[DEMOTION_STATES] = {[DEMOTION_REJOINED] = PENALTY_FIRST_STEP,
                                                                   [DEMOTION_PROBATION] = PENALTY_PROBATION,
                                                                   [DEMOTION_MAINTENANCE] =
                                                                       PENALTY_MAINTENANCE,
                                                                   [DEMOTION_SLOW] = PENALTY_SLOW,
                                                                   [DEMOTION_HUNG] = PENALTY_CANNOT_COMMIT};

void election_penalty_note_heartbeat(struct controller_session *session, const struct kp_unknown_tags *tags)
{
    session->full_dirs_count = kp_tag_get_full_dirs(tags, session->full_dirs, SESSION_FULL_DIRS_MAX);
}

static struct controller_session *session_of(const struct controller *c, const struct image_broker *b)
{
    return controller_session_of(c->sessions, b->id, b->epoch);
}

// A replica whose directory the metadata does not name may be in any of them.
static bool is_on_full_disk(const struct controller_session *session, const struct image_broker *b,
                            const struct image_partition *p)
{
    for (uint32_t i = 0; i < session->full_dirs_count; i++)
        if (uuid_equal(session->full_dirs[i], partition_directory_of(p, b->id)))
            return true;
    return session->full_dirs_count > 0 && (int32_t)session->full_dirs_count >= b->log_dirs_count;
}

static enum election_penalty penalty_of(const struct controller *c, const struct image_topic *t,
                                        const struct image_partition *p, broker_id id, broker_id leaving)
{
    const struct image_broker *self = image_broker(c->image, id);
    if (!self) // an inherited partition may have a leader that is not registered
        return PENALTY_CANNOT_COMMIT;
    const struct controller_session *session = session_of(c, self);
    enum demotion_state demotion = demotion_of_replica(c->image, p, id);
    if (of_demotion[demotion] == PENALTY_CANNOT_COMMIT || is_on_full_disk(session, self, p))
        return PENALTY_CANNOT_COMMIT;
    int32_t peers = 0, inbound = 0, outbound = 0;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const struct image_broker *b = image_broker(c->image, partition_replicas(p)[i]);
        if (!b || b == self || b->id == leaving || b->fenced ||
            session_of(c, b)->liveness == NODE_LIVENESS_MISSING)
            continue; // it would follow no other leader either
        peers++;
        inbound += !silent_brokers_misses(session, b->id);
        outbound += !silent_brokers_misses(session_of(c, b), id);
    }
    if (inbound < peers && (1 + inbound < COMMITTERS_MIN ||
                            1 + inbound < min_isr_effective_of(c->image, p, controller__min_isr(c, t))))
        return PENALTY_CANNOT_COMMIT;
    return peers > 0 && outbound == 0 ? PENALTY_CANNOT_DIAL : of_demotion[demotion];
}

enum election_penalty election_penalty_of(const struct partition_change *change, broker_id id)
{
    return penalty_of(change->c, change->topic, change->p, id, change->removed);
}

static bool may_succeed(struct controller *c, const struct image_walk *w, const struct image_broker *b)
{
    const struct partition_change view = partition_change__view(c, w, LEADER_NONE);
    return election_may_lead(&view, b->id) && silent_brokers_is_responsive(c, b);
}

// A leader with a fault is replaced at once, and a demoted one takes part (core/replica_rules/hand_over.h). A
// slow one may learn of that request late, so it is not asked if it has lately acknowledged nothing early.
// Before release 0.7.0 that holds for every demoted leader, and the others give way unasked.
static bool is_replaced_at_once(struct controller *c, broker_id leader, enum election_penalty penalty)
{
    if (penalty >= PENALTY_CANNOT_DIAL)
        return true;
    return demotion_may_hand_over(&session_of(c, image_broker(c->image, leader))->latency) &&
           (penalty == PENALTY_SLOW || cluster_runs_kafka(c->image));
}

static broker_id find_successor(struct controller *c, const struct image_walk *w)
{
    const struct image_partition *p = w->partition;
    enum election_penalty least = penalty_of(c, w->topic, p, p->leader, LEADER_NONE);
    if (least > PENALTY_NONE && !is_replaced_at_once(c, p->leader, least) &&
        (partition_successor(p) != LEADER_NONE || cluster_runs_kafka(c->image)))
        return LEADER_NONE;
    broker_id successor = LEADER_NONE;
    for (int32_t i = 0; i < p->replicas_count && least > PENALTY_NONE; i++) {
        const struct image_broker *b = image_broker(c->image, partition_replicas(p)[i]);
        enum election_penalty penalty = b ? penalty_of(c, w->topic, p, b->id, LEADER_NONE) : least;
        if (penalty < least && may_succeed(c, w, b)) {
            least = penalty;
            successor = b->id;
        }
    }
    return successor;
}

bool election_penalty_is_in_question(struct controller *c)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;)
        if (!b->fenced && session_of(c, b)->full_dirs_count + session_of(c, b)->missed_count > 0)
            return true;
    return false;
}

// NULL for a broker that may be down: its silence says nothing about a link. The liveness check forgets such
// a broker after a while, and then only recent heartbeats show that it runs.
static struct controller_session *link_end(struct controller *c, broker_id id)
{
    const struct image_broker *b = image_broker(c->image, id);
    struct controller_session *s = b && !b->fenced ? session_of(c, b) : NULL;
    if (!s || s->liveness == NODE_LIVENESS_ALIVE)
        return s;
    bool beats = s->contacted && c->now < s->heartbeat + (mono_us)c->opts->session_timeout_ms * 1000 / 2;
    return s->liveness == NODE_LIVENESS_UNKNOWN && beats ? s : NULL;
}

// Covers everything that find_successor reads.
static uint64_t digest_inputs(struct controller *c)
{
    uint64_t digest = hash_u64((uint64_t)image_offset(c->image));
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        const struct controller_session *s = session_of(c, b);
        const int32_t standing[] = {(int32_t)s->liveness, link_end(c, b->id) != NULL};
        digest = hash_bytes_seeded(standing, sizeof standing, digest);
        digest = hash_bytes_seeded(s->missed, s->missed_count * sizeof *s->missed, digest);
        digest = hash_bytes_seeded(s->full_dirs, s->full_dirs_count * sizeof *s->full_dirs, digest);
    }
    return digest;
}

static void each_broken_link(struct controller *c,
                             void (*visit)(struct controller_session *from, struct controller_session *to))
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        struct controller_session *to = link_end(c, b->id);
        for (uint32_t i = 0; to && i < to->missed_count; i++) {
            struct controller_session *from = link_end(c, to->missed[i]);
            if (from)
                visit(from, to);
        }
    }
}

static void count_link(struct controller_session *from, struct controller_session *to)
{
    from->broken_links++;
    to->broken_links++;
}

// A link matters only to partitions that both ends hold, so those of one end are enough.
static void blame_link(struct controller_session *from, struct controller_session *to)
{
    (to->broken_links > from->broken_links ? to : from)->blamed = true;
}

static void find_successors(struct controller *c, enum image_set set, broker_id id)
{
    for (struct image_walk w = {0}; image_walk_next(c->image, set, id, &w);) {
        const struct image_broker *leader = image_broker(c->image, w.partition->leader);
        struct controller_session *s = leader ? session_of(c, leader) : NULL;
        if (s && !s->has_successor)
            s->has_successor = find_successor(c, &w) != LEADER_NONE;
    }
}

// False: nothing has changed since the last survey began.
static bool begin_survey(struct controller *c)
{
    uint64_t digest = digest_inputs(c);
    if (digest == c->sessions->penalties_digest)
        return false;
    c->sessions->penalties_digest = digest;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        struct controller_session *s = session_of(c, b);
        s->broken_links = 0;
        s->blamed = s->has_successor = false;
    }
    each_broken_link(c, count_link);
    each_broken_link(c, blame_link);
    return true;
}

// The brokers of a lost zone are named before the liveness check misses them, so all of them are blamed for a
// moment. Their partitions are a whole cluster's, and one walk over those would outlast the election timeout.
// So the survey pauses between brokers, and leaves out those that have meanwhile turned out to be down.
int64_t election_penalty_survey(struct controller *c, int64_t *from)
{
    if (*from == 0 && !begin_survey(c))
        return 0;
    int64_t visited = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        const struct controller_session *s = session_of(c, b);
        bool blamed = s->blamed && link_end(c, b->id);
        if (b->id < *from || (!blamed && s->full_dirs_count == 0))
            continue;
        if (visited >= PENALTY_SURVEY_VISITS) {
            *from = b->id;
            return visited;
        }
        enum image_set set = blamed ? IMAGE_SET_REPLICA : IMAGE_SET_LEADER;
        find_successors(c, set, b->id);
        visited += image_set_count(c->image, set, b->id);
    }
    *from = 0;
    return visited;
}

bool election_penalty_review(struct controller *c, const struct image_broker *b, uint32_t patience_ms)
{
    struct controller_session *session = session_of(c, b);
    // A broker that does not answer is left to the rules of fencing.
    bool found = session->has_successor && silent_brokers_is_responsive(c, b);
    if (!found || session->outranked_since == 0)
        session->outranked_since = found ? c->now : 0;
    return found &&
           (session->full_dirs_count > 0 || c->now >= session->outranked_since + (mono_us)patience_ms * 1000);
}

void election_penalty_hand_over(struct controller *c, broker_id id, struct record_list *records)
{
    struct image_walk w = {0};
    while (records->count < CONTROLLER_RECORDS_MAX && image_walk_next(c->image, IMAGE_SET_LEADER, id, &w)) {
        broker_id successor = find_successor(c, &w);
        if (successor == LEADER_NONE)
            continue;
        struct partition_change b;
        partition_change__init(&b, c, w.topic, w.index, w.partition);
        if (is_replaced_at_once(c, id, election_penalty_of(&b, id)))
            b.takes_over = successor;
        else
            b.successor = successor;
        (void)partition_change__finish(&b, records);
    }
}
