// SPDX-License-Identifier: Apache-2.0
// Liveness, startup and readiness. Each is about this node only, so one failure never spreads to the others.
#include "core/monitor/monitor_priv.h"
#include "core/monitor/reply.h"

#define STUCK_US (10 * SECOND_US)  // a loop that takes no task for this long is not live
#define BEHIND_US (10 * SECOND_US) // a broker that lacks metadata committed this long ago is not ready

struct readiness {
    const char *state;
    const char *reason; // NULL: ready
};

enum broker_state probe_broker_state(const struct monitor *m)
{
    if (!m->server)
        return BROKER_RECOVERY;
    bool accepts = atomic_load(m->broker ? &m->server->broker_accepts : &m->server->controller_accepts);
    if (m->broker && m->broker_watch->latest.leaving)
        return accepts ? BROKER_LEAVING : BROKER_STOPPING;
    return accepts ? BROKER_RUNNING : BROKER_STARTING;
}

static struct readiness readiness_of(const struct monitor *m)
{
    enum broker_state state = probe_broker_state(m);
    const struct image_broker *self = image_broker(m->image, m->config->id);
    if (state == BROKER_RECOVERY)
        return (struct readiness){"recovery", "the node is loading its logs; see /startupz"};
    if (state == BROKER_STARTING)
        return (struct readiness){
            "starting",
            m->broker
                ? "the broker is not registered and unfenced yet; check that it can reach the controllers"
                : "the metadata log is not open"};
    if (!m->broker)
        return (struct readiness){"running", NULL};
    if (state != BROKER_RUNNING || (self && self->in_controlled_shutdown))
        return (struct readiness){"stopping", "the broker is shutting down"};
    if (!self || self->fenced)
        return (struct readiness){"fenced", "the controller has fenced or unregistered this broker"};
    if (image_offset(m->image) < m->committed && monitor_now(m) - m->committed_seen > BEHIND_US)
        return (struct readiness){"behind",
                                  "the broker's metadata is more than 10 seconds behind the quorum"};
    return (struct readiness){"running", NULL};
}

static bool is_stuck(const struct monitor *m, const struct loop_watch *w)
{
    return w && w->latest.taken && w->away_since && monitor_now(m) - w->away_since > STUCK_US;
}

// Data loops are left out: they stop when a disk stalls, and a restart does not cure that.
void probe_live(struct monitor *m, struct http_call *call)
{
    bool live = !is_stuck(m, m->broker_watch) && !is_stuck(m, m->controller_watch);
    reply_json(call, live ? 200 : 503, json_pack("{s:b}", "live", live));
}

static struct log_extent left_to_recover(const struct monitor *m, int64_t *bytes_done)
{
    struct log_extent left = {0};
    *bytes_done = 0;
    for (uint32_t i = 0; !m->server && i < m->config->log_dirs_count; i++) {
        left.logs += m->disks[i].logs_left;
        left.segments += m->disks[i].segments_left;
        left.bytes += m->disks[i].bytes_left;
        *bytes_done += m->disks[i].bytes_recovered;
    }
    return left;
}

void probe_startup(struct monitor *m, struct http_call *call)
{
    bool started = m->server != NULL;
    for (unsigned i = 0; i < m->watches_count; i++) // a loop takes its first task after it has loaded its log
        started = started && m->watches[i].latest.taken;
    if (started) {
        reply_json(call, 200, json_pack("{s:b}", "started", true));
        return;
    }
    int64_t done;
    struct log_extent left = left_to_recover(m, &done);
    double elapsed_ms = (double)(node_wall(m->opts.node) - m->started);
    int64_t estimate = done > 0 ? (int64_t)(elapsed_ms * (double)left.bytes / (double)done) : -1;
    reply_json(call, 503,
               json_pack("{s:b, s:o, s:o, s:o}", "started", false, "remaining_logs", reply_number(left.logs),
                         "remaining_bytes", reply_number(left.bytes), "estimated_ms",
                         reply_number(estimate)));
}

void probe_ready(struct monitor *m, struct http_call *call)
{
    struct readiness r = readiness_of(m);
    reply_json(call, r.reason ? 503 : 200,
               json_pack("{s:b, s:s, s:s*}", "ready", !r.reason, "state", r.state, "reason", r.reason));
}

void probe_strimzi_ready(struct monitor *m, struct http_call *call)
{
    if (probe_broker_state(m) >= BROKER_RUNNING)
        reply_text(call, 204, "");
    else
        reply_json(call, 503, json_pack("{s:i}", "brokerState", probe_broker_state(m)));
}

void probe_strimzi_state(struct monitor *m, struct http_call *call)
{
    int64_t done;
    struct log_extent left = left_to_recover(m, &done);
    json_t *recovery = m->server ? NULL
                                 : json_pack("{s:o, s:o}", "remainingLogsToRecover", reply_number(left.logs),
                                             "remainingSegmentsToRecover", reply_number(left.segments));
    reply_json(call, 200,
               json_pack("{s:i, s:o*}", "brokerState", probe_broker_state(m), "recoveryState", recovery));
}
