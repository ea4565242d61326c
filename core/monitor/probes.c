// SPDX-License-Identifier: Apache-2.0
// Liveness, startup and readiness. Each is about this node only, so one failure never spreads to the others.
#include "core/controller/restart_risk.h"
#include "core/monitor/monitor_priv.h"
#include "core/monitor/reply.h"
#include "core/server/server_priv.h"

#define STUCK_US (10 * SECOND_US)  // a loop that takes no task for this long is not live
#define BEHIND_US (10 * SECOND_US) // a broker that lacks metadata committed this long ago is not ready

struct readiness {
    const char *state;
    const char *reason; // NULL: ready
};

static enum broker_state state_of(const struct monitor *m, const struct probe_state *s)
{
    if (!s->server)
        return BROKER_RECOVERY;
    bool accepts =
        atomic_load(m->config->is_broker ? &s->server->broker_accepts : &s->server->controller_accepts);
    if (s->leaving)
        return accepts ? BROKER_LEAVING : BROKER_STOPPING;
    return accepts ? BROKER_RUNNING : BROKER_STARTING;
}

enum broker_state probe_broker_state(const struct monitor *m)
{
    return state_of(m, &m->probed); // only this thread changes it
}

static bool has_key_sets(const struct monitor *m, const struct server *server)
{
    for (uint32_t i = 0; i < m->config->listeners_count; i++)
        if (server_key_set(server, i) && !server_key_set(server, i)->loaded)
            return false;
    return true;
}

static struct readiness readiness_of(const struct monitor *m, const struct probe_state *s, bool needs_leader)
{
    enum broker_state state = state_of(m, s);
    const struct image_broker *self = image_broker(s->image, m->config->id);
    if (state == BROKER_RECOVERY)
        return (struct readiness){"recovery", "the node is loading its logs; see /startupz"};
    if (watchdog_level(s->server->watchdog) != STALL_NONE)
        return (struct readiness){"stalled",
                                  "a disk or an event loop does not respond; the node's log says which"};
    if (!has_key_sets(m, s->server))
        return (struct readiness){"starting", "the node has no OAuth key set yet; its log says why"};
    if (needs_leader && m->config->is_controller && !s->knows_leader && !atomic_load(&s->server->under_kafka))
        return (struct readiness){"leaderless", "the quorum has no leader; check that a majority of the "
                                                "controllers is running and that this one is a voter"};
    if (state == BROKER_STARTING)
        return (struct readiness){
            "starting",
            m->config->is_broker
                ? "the broker is not registered and unfenced yet; check that it can reach the controllers"
                : "the metadata log is not open"};
    if (!m->config->is_broker)
        return (struct readiness){"running", NULL};
    if (state != BROKER_RUNNING || (self && self->in_controlled_shutdown))
        return (struct readiness){"stopping", "the broker is shutting down"};
    if (!self || self->fenced)
        return (struct readiness){"fenced", "the controller has fenced or unregistered this broker"};
    if (image_offset(s->image) < s->committed && node_clock(m->opts.node) > s->committed_seen + BEHIND_US)
        return (struct readiness){"behind",
                                  "the broker's metadata is more than 10 seconds behind the quorum"};
    return (struct readiness){"running", NULL};
}

// A partition without a leader cannot be followed, and a replica that is being added is not missed yet. A
// demoted broker stays outside the ISRs however well it has caught up, and would stop the rollout of a
// StatefulSet.
static bool is_in_sync(const struct image *image, broker_id id)
{
    for (struct image_walk w = {0}; image_walk_next(image, IMAGE_SET_REPLICA, id, &w);) {
        const struct image_partition *p = w.partition;
        bool excused = p->leader == LEADER_NONE || restart_replica_is_spare(image, p, id);
        for (uint16_t i = 0; i < p->adding_count; i++)
            excused = excused || partition_adding(p)[i] == id;
        if (!excused && !partition_in_isr(p, id))
            return false;
    }
    return true;
}

static bool is_stuck(const struct monitor *m, const struct loop_watch *w)
{
    return w && w->latest.taken && w->away_since && monitor_now(m) - w->away_since > STUCK_US;
}

void probe_publish(struct monitor *m)
{
    struct probe_state next = {
        .server = m->server,
        .image = image_ref(m->image),
        .committed = m->committed,
        .committed_seen = m->committed_seen,
        .started = m->server != NULL,
        // The watchdog covers the data loops, and gives them longer since they may wait for a disk.
        .live = !is_stuck(m, m->broker_watch) && !is_stuck(m, m->controller_watch),
        .leaving = m->broker && m->broker_watch->latest.leaving,
        .stopped = m->stopped,
        .knows_leader = m->controller_watch && m->controller_watch->latest.image &&
                        m->controller_watch->latest.leader >= 0};
    for (unsigned i = 0; i < m->watches_count; i++) // a loop takes its first task after it has loaded its log
        next.started = next.started && m->watches[i].latest.taken;
    const struct image *old = m->probed.image;
    mutex_lock(&m->probed_lock);
    m->probed = next;
    mutex_unlock(&m->probed_lock);
    image_unref(old);
}

// The server outlives the HTTP thread.
void probe_serve(struct monitor *m, probe_handler *probe, struct http_call *call)
{
    mutex_lock(&m->probed_lock);
    struct probe_state s = m->probed;
    const struct image *published = image_ref(s.image);
    mutex_unlock(&m->probed_lock);
    const struct image *applied =
        s.server && m->config->is_broker && !s.stopped ? broker_image(&s.server->broker) : NULL;
    if (applied && image_offset(applied) > image_offset(published))
        s.image = applied;
    if (applied && !m->caught_up && !readiness_of(m, &s, false).reason && is_in_sync(s.image, m->config->id))
        m->caught_up = true;
    s.caught_up = m->caught_up;
    if (s.stopped)
        reply_text(call, 503, "The node is stopping.\n");
    else
        probe(m, &s, call);
    image_unref(applied);
    image_unref(published);
}

void probe_live(const struct monitor *m, const struct probe_state *s, struct http_call *call)
{
    bool live = s->live && !(s->server && watchdog_level(s->server->watchdog) == STALL_HUNG);
    reply_json(call, live ? 200 : 503, json_pack("{s:b}", "live", live));
}

static struct log_extent left_to_recover(const struct monitor *m, const struct probe_state *s,
                                         int64_t *bytes_done)
{
    struct log_extent left = {0};
    *bytes_done = 0;
    for (uint32_t i = 0; !s->server && i < m->config->log_dirs_count; i++) {
        left.logs += m->disks[i].logs_left;
        left.segments += m->disks[i].segments_left;
        left.bytes += m->disks[i].bytes_left;
        *bytes_done += m->disks[i].bytes_recovered;
    }
    return left;
}

void probe_startup(const struct monitor *m, const struct probe_state *s, struct http_call *call)
{
    if (s->started) {
        reply_json(call, 200, json_pack("{s:b}", "started", true));
        return;
    }
    int64_t done;
    struct log_extent left = left_to_recover(m, s, &done);
    double elapsed_ms = (double)(node_wall(m->opts.node) - m->started);
    int64_t estimate = done > 0 ? (int64_t)(elapsed_ms * (double)left.bytes / (double)done) : -1;
    reply_json(call, 503,
               json_pack("{s:b, s:o, s:o, s:o}", "started", false, "remaining_logs", reply_number(left.logs),
                         "remaining_bytes", reply_number(left.bytes), "estimated_ms",
                         reply_number(estimate)));
}

void probe_ready(const struct monitor *m, const struct probe_state *s, struct http_call *call)
{
    struct readiness r = readiness_of(m, s, strcmp(http_parameter(call, "quorum", "0"), "1") == 0);
    if (!r.reason && m->config->is_broker && !s->caught_up &&
        strcmp(http_parameter(call, "replicas", "0"), "1") == 0)
        r = (struct readiness){"catching_up", "the broker's replicas have not all been in sync since it "
                                              "started; see kraft-admin topics describe --unhealthy"};
    reply_json(call, r.reason ? 503 : 200,
               json_pack("{s:b, s:s, s:s*}", "ready", !r.reason, "state", r.state, "reason", r.reason));
}

void probe_strimzi_ready(const struct monitor *m, const struct probe_state *s, struct http_call *call)
{
    if (state_of(m, s) >= BROKER_RUNNING && watchdog_level(s->server->watchdog) == STALL_NONE)
        reply_text(call, 204, "");
    else
        reply_json(call, 503, json_pack("{s:i}", "brokerState", state_of(m, s)));
}

void probe_strimzi_state(const struct monitor *m, const struct probe_state *s, struct http_call *call)
{
    int64_t done;
    struct log_extent left = left_to_recover(m, s, &done);
    json_t *recovery = s->server ? NULL
                                 : json_pack("{s:o, s:o}", "remainingLogsToRecover", reply_number(left.logs),
                                             "remainingSegmentsToRecover", reply_number(left.segments));
    reply_json(call, 200, json_pack("{s:i, s:o*}", "brokerState", state_of(m, s), "recoveryState", recovery));
}
