// SPDX-License-Identifier: Apache-2.0
// The handicap of a replica, and the hand-over to one with less.
#include "core/controller/leader_fitness.h"

#include "core/controller/controller_priv.h"
#include "core/controller/loss/lost_logs.h"
#include "core/controller/silent_brokers.h"
#include "core/metadata/min_isr.h"
#include "core/protocol/kraft_tags.h"

#define COMMITTERS_MIN 2 // a leader that no follower reaches stalls until it is the whole ISR

void leader_fitness_note_heartbeat(struct controller_session *session, const struct kp_unknown_tags *tags)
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

// A list that is at its limit stands for all brokers.
static bool misses(const struct controller_session *session, broker_id id)
{
    for (uint32_t i = 0; i < session->missed_count; i++)
        if (session->missed[i] == id)
            return true;
    return session->missed_count == SESSION_MISSED_MAX;
}

static enum handicap handicap_of(const struct controller *c, const struct image_topic *t,
                                 const struct image_partition *p, broker_id id, broker_id leaving)
{
    const struct image_broker *self = image_broker(c->image, id);
    if (!self) // an inherited partition may have a leader that is not registered
        return HANDICAP_CANNOT_COMMIT;
    const struct controller_session *session = session_of(c, self);
    if (is_on_full_disk(session, self, p))
        return HANDICAP_CANNOT_COMMIT;
    int32_t peers = 0, inbound = 0, outbound = 0;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const struct image_broker *b = image_broker(c->image, partition_replicas(p)[i]);
        if (!b || b == self || b->id == leaving || b->fenced ||
            session_of(c, b)->attendance == ATTENDANCE_MISSING)
            continue; // it would follow no other leader either
        peers++;
        inbound += !misses(session, b->id);
        outbound += !misses(session_of(c, b), id);
    }
    if (inbound < peers && (1 + inbound < COMMITTERS_MIN ||
                            1 + inbound < min_isr_effective_of(c->image, p, controller__min_isr(c, t))))
        return HANDICAP_CANNOT_COMMIT;
    return peers > 0 && outbound == 0 ? HANDICAP_CANNOT_DIAL : HANDICAP_NONE;
}

enum handicap leader_fitness_handicap(const struct partition_change *change, broker_id id)
{
    return handicap_of(change->c, change->topic, change->p, id, change->removed);
}

static bool may_succeed(struct controller *c, const struct image_walk *w, const struct image_broker *b)
{
    return image_broker_active(b) && partition_in_isr(w->partition, b->id) &&
           image_broker_dir_online(b, partition_directory_of(w->partition, b->id)) &&
           log_mark_of(c->image, w->topic, w->index, b->id) == LOG_MARK_NONE &&
           silent_brokers_is_responsive(c, b);
}

static broker_id find_successor(struct controller *c, const struct image_walk *w)
{
    const struct image_partition *p = w->partition;
    enum handicap least = handicap_of(c, w->topic, p, p->leader, LEADER_NONE);
    broker_id successor = LEADER_NONE;
    for (int32_t i = 0; i < p->replicas_count && least > HANDICAP_NONE; i++) {
        const struct image_broker *b = image_broker(c->image, partition_replicas(p)[i]);
        enum handicap handicap = b ? handicap_of(c, w->topic, p, b->id, LEADER_NONE) : least;
        if (handicap < least && may_succeed(c, w, b)) {
            least = handicap;
            successor = b->id;
        }
    }
    return successor;
}

bool leader_fitness_is_in_question(struct controller *c)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;)
        if (!b->fenced && session_of(c, b)->full_dirs_count + session_of(c, b)->missed_count > 0)
            return true;
    return false;
}

// A broker that does not answer is left to the rules of fencing.
static bool may_be_unfit(struct controller *c, const struct image_broker *b)
{
    const struct controller_session *session = session_of(c, b);
    return silent_brokers_is_responsive(c, b) &&
           (session->full_dirs_count > 0 || session->missed_count > 0 || silent_brokers_is_named(c, b->id));
}

bool leader_fitness_review(struct controller *c, const struct image_broker *b, uint32_t patience_ms)
{
    struct controller_session *session = session_of(c, b);
    bool unfit = may_be_unfit(c, b), found = false;
    for (struct image_walk w = {0};
         unfit && !found && image_walk_next(c->image, IMAGE_SET_LEADER, b->id, &w);)
        found = find_successor(c, &w) != LEADER_NONE;
    if (!found || session->unfit_since == 0)
        session->unfit_since = found ? c->now : 0;
    return found &&
           (session->full_dirs_count > 0 || c->now >= session->unfit_since + (mono_us)patience_ms * 1000);
}

void leader_fitness_hand_over(struct controller *c, broker_id id, struct record_list *records)
{
    struct image_walk w = {0};
    while (records->count < CONTROLLER_RECORDS_MAX && image_walk_next(c->image, IMAGE_SET_LEADER, id, &w)) {
        broker_id successor = find_successor(c, &w);
        if (successor != LEADER_NONE)
            partition_change__set_leader(c, partition_change__add_record(c, w.topic, w.index, records),
                                         successor);
    }
}
