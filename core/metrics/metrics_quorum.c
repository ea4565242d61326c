// SPDX-License-Identifier: Apache-2.0
// Metrics about the metadata log and the controller.
#include "core/metrics/exposition.h"

#define RAFT "kafka_server_raftmetrics_"
#define CHANNEL "kafka_server_raftchannelmetrics_"
#define CONTROLLER "kafka_controller_kafkacontroller_"
#define EVENTS "kafka_controller_controllereventmanager_"
#define METADATA "kafka_server_brokermetadatametrics_"

static int64_t image_age_ms(const struct monitor *m)
{
    return (int64_t)(monitor_now(m) - m->image_changed) / 1000;
}

static void write_raft(struct exposition *e, const struct loop_watch *w, const struct loop_sample *s)
{
    exposition_family(e, RAFT "current_state", "This node's role in the quorum.");
    exposition_sample(e, LABEL(e, "current_state", s->activity.role), 1);
    exposition_family(e, RAFT "current_state_info", "This node's role in the quorum.");
    exposition_sample(e, LABEL(e, "state", s->activity.role), 1);
    exposition_single(e, RAFT "current_leader", s->leader, "The leader's node id, or -1.");
    exposition_single(e, RAFT "current_vote", s->activity.vote,
                      "This node's vote in the current epoch, or -1.");
    exposition_single(e, RAFT "current_epoch", s->epoch, "The leader epoch.");
    exposition_single(e, RAFT "high_watermark", s->high_watermark, "End of the committed metadata.");
    exposition_single(e, RAFT "log_end_offset", s->log_end, "End of this node's metadata log.");
    exposition_single_real(e, RAFT "append_records_rate", s->active ? w->records_per_second : 0,
                           "Records appended per second as leader.");
    exposition_single_real(e, RAFT "fetch_records_rate", s->active ? 0 : w->records_per_second,
                           "Records copied per second from the leader.");
    exposition_single_real(e, RAFT "poll_idle_ratio_avg", w->busy < 1 ? 1 - w->busy : 0,
                           "Idle share of the loop that keeps the metadata log.");
}

static const struct durations *copy_of(struct exposition *e, const struct metric_histogram *h)
{
    struct durations *all = arena_zalloc(&e->arena, sizeof *all);
    durations_add(all, h);
    return all;
}

static void write_latency(struct exposition *e, const char *name, const struct metric_histogram *h,
                          const char *help)
{
    const struct durations *d = exposition_recent(e, h, copy_of(e, h));
    exposition_single_real(e, arena_printf(&e->arena, "%s_avg", name),
                           d->count ? (double)d->sum / (double)d->count / 1000 : 0, help);
    exposition_single_real(e, arena_printf(&e->arena, "%s_max", name), durations_quantile_ms(d, 1), help);
}

static void write_controller(struct exposition *e, const struct loop_sample *s)
{
    const struct controller_stats *stats = &e->monitor->controller_stats;
    const struct quorum_traffic *t = &s->activity.traffic;
    write_latency(e, RAFT "commit_latency", &stats->commit_time, "Milliseconds to commit a batch.");
    write_latency(e, RAFT "election_latency", &stats->election_time, "Milliseconds without a known leader.");
    exposition_single(e, CHANNEL "incoming_byte_total", (int64_t)t->bytes_in, "Bytes from other voters.");
    exposition_single(e, CHANNEL "outgoing_byte_total", (int64_t)t->bytes_out, "Bytes to other voters.");
    exposition_single(e, CHANNEL "request_total", (int64_t)t->messages_out, "Messages to other voters.");
    exposition_single(e, CHANNEL "response_total", (int64_t)t->messages_in, "Messages from other voters.");
    exposition_single(e, CONTROLLER "activecontrollercount", s->active, "1 on the active controller.");
    exposition_single(e, CONTROLLER "metadataerrorcount", 0,
                      "Always 0: a controller stops if a record does not apply.");
    exposition_single(e, CONTROLLER "lastappliedrecordlagms", image_age_ms(e->monitor),
                      "Time since the last metadata record was applied.");
    exposition_single(e, "kafka_controller_controllerstats_uncleanleaderelections_total",
                      (int64_t)stats->unclean_elections, "Elections that may have lost records.");
    exposition_timer(e, EVENTS "eventqueuetimems", &stats->queue_time, copy_of(e, &stats->queue_time),
                     "Time that operations wait for the controller.");
    exposition_timer(e, EVENTS "eventqueueprocessingtimems", &stats->decide_time,
                     copy_of(e, &stats->decide_time), "Time to decide an operation.");
}

static void write_cluster(struct exposition *e, const struct image *image, bool active)
{
    int64_t fenced = 0, imbalance = 0;
    exposition_family(e, "kafka_broker_info", "1 for each unfenced broker.");
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b));) {
        fenced += b->fenced;
        imbalance += image_set_count(image, IMAGE_SET_NOT_PREFERRED, b->id);
        if (active && !b->fenced)
            exposition_sample(
                e,
                exposition_number_label(e, LABEL(e, "address", monitor_address(b, &e->arena)), "id", b->id),
                1);
    }
    if (active)
        exposition_single(e, "kafka_brokers", image_broker_count(image) - fenced, "Unfenced brokers.");
    exposition_single(e, CONTROLLER "activebrokercount", image_broker_count(image) - fenced,
                      "Unfenced brokers.");
    exposition_single(e, CONTROLLER "fencedbrokercount", fenced, "Registered brokers that are down.");
    exposition_single(e, CONTROLLER "globaltopiccount", image_topic_count(image), "Topics.");
    exposition_single(e, CONTROLLER "globalpartitioncount", image_partition_count(image), "Partitions.");
    exposition_single(e, CONTROLLER "offlinepartitionscount",
                      image_set_count(image, IMAGE_SET_LEADER, LEADER_NONE), "Partitions without a leader.");
    exposition_single(e, CONTROLLER "preferredreplicaimbalancecount", imbalance,
                      "Partitions that their preferred replica does not lead.");
}

static void write_broker(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    const quorum_report *quorum = m->survey.latest->quorum.state;
    struct loop_sample s = m->broker_watch->latest;
    exposition_single(e, METADATA "last_applied_record_offset", s.log_end - 1,
                      "The last metadata record that the broker has applied.");
    exposition_single(e, METADATA "last_applied_record_lag_ms", image_age_ms(m),
                      "Time since the last metadata record was applied.");
    exposition_single(e, METADATA "metadata_apply_error_count", (int64_t)s.metadata_errors,
                      "Metadata records that were skipped.");
    exposition_single(e, METADATA "metadata_load_error_count", 0,
                      "Always 0: damaged metadata is fetched again.");
    if (m->controller_watch)
        return;
    s.activity = (struct quorum_activity){.role = "observer", .vote = -1};
    s.leader = quorum ? quorum->leader_id : -1;
    s.epoch = image_epoch(m->image);
    s.high_watermark = s.log_end; // an observer stores only what is committed
    write_raft(e, m->broker_watch, &s);
}

void metrics_quorum(struct exposition *e)
{
    const struct loop_watch *w = e->monitor->controller_watch;
    if (e->monitor->broker)
        write_broker(e);
    if (w && w->latest.image) {
        write_raft(e, w, &w->latest);
        write_controller(e, &w->latest);
        write_cluster(e, e->monitor->image, w->latest.active);
    }
}
