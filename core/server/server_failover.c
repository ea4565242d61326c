// SPDX-License-Identifier: Apache-2.0
// Connects the failure detector to the parts of a broker that act on its verdicts.
#include "core/server/liveness/failure_detector.h"
#include "core/server/server_priv.h"

#define HOLD_AHEAD_MS 150 // of the grace's end, so that the hold covers a client's timeout of two seconds

// Metadata responses avoid a broker that is about to be fenced, because it is silent or its process has died.
static void note_connection(void *server, broker_id id, bool present)
{
    struct server *s = server;
    struct watched_broker p = {.id = id,
                               .state = present ? CONNECTION_REACHED : CONNECTION_BROKEN,
                               .since = node_now(s->broker_loop)};
    suspects_note(&s->suspects, &p);
}

static void note_silence(struct server *s, broker_id id)
{
    uint32_t grace_ms = s->config->pause_grace_ms;
    suspects_note_silence(&s->suspects, id, grace_ms > HOLD_AHEAD_MS ? grace_ms - HOLD_AHEAD_MS : 0,
                          node_now(s->broker_loop));
}

static enum broker_link link_of(enum peer_state state)
{
    if (state == PEER_ONE_WAY)
        return BROKER_LINK_BROKEN;
    return state == PEER_SILENT || state == PEER_DEAD ? BROKER_LINK_SILENT : BROKER_LINK_FINE;
}

// A working controller fences a broker that has failed within its session, which ends the verdict. One that
// stays silent for longer reaches the controller, but not this broker.
void server_failover_served(void *server, mono_us since)
{
    struct server *s = server;
    mono_us now = node_now(s->broker_loop), patience = (mono_us)s->config->broker_session_ms * 1250;
    if (now - since >= patience)
        reach_blame_silent_links(s->reach, now - patience);
    if (s->isolation)
        server_isolation_answered(s->isolation);
}

static void peers_changed(void *data, broker_id id, enum peer_state state)
{
    struct server *s = data;
    reach_note_broker_link(s->reach, id, link_of(state), node_now(s->broker_loop));
    // This broker is the controller's witness. Its verdicts also change when it learns that it was fenced
    // itself, and then the heartbeat unfences it.
    if (s->lifecycle)
        broker_lifecycle_hurry(s->lifecycle);
    if (s->config->quick_isr_ms > 0)
        isr_proposals_review(s->proposals);
    if (s->config->quick_fencing_ms > 0) {
        if (state == PEER_SILENT)
            note_silence(s, id);
        else if (state == PEER_ALIVE)
            note_connection(s, id, true);
        server_isolation_note(s->isolation, state);
    }
}

static void peer_returned(void *data, broker_id id)
{
    const struct server *s = data;
    replica_fetchers_peer_is_back(s->fetchers, id);
}

void server_failover_start(struct server *s)
{
    if (s->config->silence_ms == 0)
        return;
    s->isolation = server_isolation_start(s);
    s->broker.detector =
        failure_detector_start(&(struct failure_detector_opts){.loop = s->broker_loop,
                                                               .accept_loop = s->data_loops[0],
                                                               .log = s->log,
                                                               .self = s->config->id,
                                                               .cluster_id = slice_str(s->cluster_id),
                                                               .period_ms = s->config->silence_ms,
                                                               .session_ms = s->config->broker_session_ms,
                                                               .security = &s->to_brokers,
                                                               .changed = peers_changed,
                                                               .returned = peer_returned,
                                                               .connected = note_connection,
                                                               .bounds_moved = &s->broker.env.bounds_moved,
                                                               .data = s});
}

void server_failover_image(struct server *s, const struct image *image)
{
    if (s->broker.detector)
        failure_detector_update(s->broker.detector, image);
}

uint32_t server_failover_missed(void *server, broker_id *ids, uint32_t max)
{
    struct server *s = server;
    uint32_t count = 0;
    if (s->config->quick_fencing_ms == 0 || !s->published)
        return 0;
    for (const struct image_broker *b = NULL;
         count < max && (b = image_broker_next(s->published, b)) != NULL;)
        if (failure_detector_misses(s->broker.detector, b->id))
            ids[count++] = b->id;
    return count;
}

struct follower_standing server_failover_standing(struct broker *b, broker_id id)
{
    struct follower_standing standing = failure_detector_standing(b->detector, id);
    return b->config->quick_isr_ms > 0
               ? standing
               : (struct follower_standing){.suspected = standing.suspected, .absent = standing.absent};
}

void server_failover_stop(struct server *s)
{
    if (!s->broker.detector)
        return;
    failure_detector_stop(s->broker.detector);
    server_isolation_stop(s->isolation);
}

void server_failover_free(struct server *s)
{
    failure_detector_free(s->broker.detector);
    server_isolation_free(s->isolation);
}
