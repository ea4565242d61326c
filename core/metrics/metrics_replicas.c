// SPDX-License-Identifier: Apache-2.0
// Metrics about topics and partitions.
//
// Dashboards sum kafka_exporter's series over all nodes, so each has one source: the partition's leader, or
// the active controller if there is none.
#include "core/group/pattern.h"
#include "core/metadata/min_isr.h"
#include "core/metrics/exposition.h"
#include "core/server/broker/replica_sample.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/replica_manager/replica_retention.h"
#include "storage/journal/log_journal.h"

#define TOPIC_METRICS "kafka_server_brokertopicmetrics_"
#define MANAGER "kafka_server_replicamanager_"
#define ABSENT INT64_MIN

enum figure {
    // Of every local replica.
    SIZE,
    LOG_START,
    LOG_END,
    SEGMENTS,
    // Only at the partition's source.
    CURRENT_OFFSET,
    OLDEST_OFFSET,
    UNSTABLE,
    LEADER,
    PREFERRED,
    REPLICAS,
    IN_SYNC,
    UNDER_REPLICATED,
    UNDER_MIN_ISR,
    AT_MIN_ISR,
    REASSIGNING,
    FIGURES
};

static const struct {
    const char *name;
    enum figure figure;
    const char *help;
} partition_families[] = {
    {"kafka_log_log_size", SIZE, "Bytes of the replica."},
    {"kafka_log_log_logstartoffset", LOG_START, "First offset of the replica."},
    {"kafka_log_log_logendoffset", LOG_END, "Next offset of the replica."},
    {"kafka_log_log_numlogsegments", SEGMENTS, "Segments of the replica, once it has been used."},
    {"kafka_cluster_partition_replicascount", REPLICAS, "Assigned replicas."},
    {"kafka_cluster_partition_insyncreplicascount", IN_SYNC, "In-sync replicas."},
    {"kafka_cluster_partition_underreplicated", UNDER_REPLICATED, "1 if a replica is out of sync."},
    {"kafka_cluster_partition_underminisr", UNDER_MIN_ISR, "1 if the ISR is below its minimum."},
    {"kafka_cluster_partition_atminisr", AT_MIN_ISR, "1 if the ISR is at its minimum."},
    {"kafka_cluster_partition_laststableoffsetlag", UNSTABLE, "Offsets that open transactions hold back."},
    {"kafka_topic_partition_current_offset", CURRENT_OFFSET, "The high watermark."},
    {"kafka_topic_partition_oldest_offset", OLDEST_OFFSET, "The log start offset."},
    {"kafka_topic_partition_leader", LEADER, "The leader's id, or -1."},
    {"kafka_topic_partition_leader_is_preferred", PREFERRED, "1 if the preferred replica leads."},
    {"kafka_topic_partition_replicas", REPLICAS, "Assigned replicas."},
    {"kafka_topic_partition_in_sync_replica", IN_SYNC, "In-sync replicas."},
    {"kafka_topic_partition_under_replicated_partition", UNDER_REPLICATED, "1 if a replica is out of sync."},
};

static const struct {
    const char *name;
    enum traffic_counter counter;
    bool by_topic; // besides the total, which has no label
    const char *help;
} traffic_families[] = {
    {TOPIC_METRICS "bytesin_total", TRAFFIC_BYTES_IN, true, "Bytes appended as leader."},
    {TOPIC_METRICS "bytesout_total", TRAFFIC_BYTES_OUT, true, "Bytes sent to consumers."},
    {TOPIC_METRICS "messagesin_total", TRAFFIC_RECORDS_IN, true, "Records appended as leader."},
    {TOPIC_METRICS "bytesrejected_total", TRAFFIC_BYTES_REJECTED, true, "Bytes of invalid batches."},
    {TOPIC_METRICS "totalproducerequests_total", TRAFFIC_APPENDS, true, "Batches appended as leader."},
    {TOPIC_METRICS "failedproducerequests_total", TRAFFIC_FAILED_APPENDS, true, "Batches that got an error."},
    {TOPIC_METRICS "totalfetchrequests_total", TRAFFIC_FETCHES, true, "Partitions in fetch responses."},
    {TOPIC_METRICS "failedfetchrequests_total", TRAFFIC_FAILED_FETCHES, true,
     "Partitions in fetch responses with an error."},
    {TOPIC_METRICS "replicationbytesin_total", TRAFFIC_REPLICATION_IN, false, "Bytes fetched from leaders."},
    {TOPIC_METRICS "replicationbytesout_total", TRAFFIC_REPLICATION_OUT, false, "Bytes sent to followers."},
    {MANAGER "isrexpands_total", TRAFFIC_ISR_EXPANDS, false, "Followers that joined an ISR."},
    {MANAGER "isrshrinks_total", TRAFFIC_ISR_SHRINKS, false,
     "Followers that this leader removed from an ISR."},
};

struct row {
    struct slice labels;
    int64_t figures[FIGURES];
};

struct scan {
    struct exposition *e;
    const struct image_topic *topic; // that the next three describe
    struct slice topic_label;
    int32_t min_isr;
    bool listed; // it gets series per partition
    struct row *rows;
    size_t count;
    int64_t led[FIGURES]; // sums over the partitions that this broker leads
    int64_t leaders, replicas, offline, lag_max;
};

static void enter_topic(struct scan *s, const struct image_topic *t)
{
    if (s->topic == t)
        return;
    s->topic = t;
    s->topic_label = exposition_label(s->e, NO_LABELS, "topic", topic_name(t));
    s->min_isr = monitor_min_isr(s->e->monitor, t);
    s->listed = pattern_match(s->e->monitor->partition_topics, topic_name(t)) == PATTERN_MATCH;
}

// The row of a partition that is not listed is reused for the next one.
static int64_t *add_row(struct scan *s, partition_id index)
{
    struct row *r = &s->rows[s->count];
    for (int i = 0; i < FIGURES; i++)
        r->figures[i] = ABSENT;
    if (s->listed)
        r->labels = exposition_number_label(s->e, s->topic_label, "partition", index);
    s->count += s->listed;
    s->e->partitions_left_out += !s->listed;
    return r->figures;
}

// Also writes the topic's sample of kafka_topic_partitions, which must be the current family.
static void describe_as_source(struct scan *s, partition_id index, int64_t *figures)
{
    const struct image_partition *p = topic_partition(s->topic, index);
    int32_t required = min_isr_effective_of(s->e->monitor->image, p, s->min_isr);
    figures[LEADER] = p->leader;
    figures[PREFERRED] = p->leader == partition_preferred(p);
    figures[REPLICAS] = p->replicas_count;
    figures[IN_SYNC] = p->isr_count;
    figures[UNDER_REPLICATED] = is_under_replicated(p);
    figures[UNDER_MIN_ISR] = p->isr_count < required;
    figures[AT_MIN_ISR] = p->isr_count == required;
    figures[REASSIGNING] = partition_reassigning(p);
    if (index == 0)
        exposition_sample(s->e, s->topic_label, topic_partition_count(s->topic));
}

static void add_replica(struct scan *s, const struct replica_sample *r)
{
    int64_t *figures = add_row(s, r->index);
    s->replicas++;
    s->offline += r->dir == NULL;
    s->lag_max = r->lag > s->lag_max ? r->lag : s->lag_max;
    if (r->measured) {
        figures[SIZE] = r->size;
        figures[LOG_START] = r->log_start;
        figures[LOG_END] = r->log_end;
        figures[SEGMENTS] = r->segments > 0 || r->size == 0 ? r->segments : ABSENT;
    }
    if (topic_partition(s->topic, r->index)->leader != s->e->monitor->config->id)
        return;
    figures[CURRENT_OFFSET] = r->measured ? r->high_watermark : ABSENT;
    figures[UNSTABLE] = r->measured ? r->unstable : ABSENT;
    figures[OLDEST_OFFSET] = figures[LOG_START];
    describe_as_source(s, r->index, figures);
    s->leaders++;
    for (int i = UNDER_REPLICATED; i < FIGURES; i++)
        s->led[i] += figures[i];
}

static void write_backlogs(struct exposition *e, struct replica_manager *manager)
{
    exposition_family(e, "kraft_log_dir_backlog_bytes",
                      "Appended bytes that wait to be written to the disk.");
    for (unsigned i = 0; i < replica_manager_dirs(manager); i++)
        exposition_sample(e, LABEL(e, "dir", replica_manager_dir_path(manager, i)),
                          (int64_t)replica_manager_dir_backlog(manager, i));
}

static void write_journals(struct exposition *e, struct replica_manager *manager)
{
    for (int of_size = 0; of_size <= 1; of_size++) {
        if (of_size)
            exposition_family(e, "kraft_log_dir_journal_size_bytes", "Size of the journal; 0 without one.");
        else
            exposition_family(e, "kraft_log_dir_journal_used_bytes",
                              "Bytes of the journal that are not freed yet.");
        for (unsigned i = 0; i < replica_manager_dirs(manager); i++) {
            uint64_t used = 0, size = 0;
            if (replica_manager_dir_is_online(manager, i))
                log_journal_fill(replica_manager_dir(manager, i), &used, &size);
            exposition_sample(e, LABEL(e, "dir", replica_manager_dir_path(manager, i)),
                              (int64_t)(of_size ? size : used));
        }
    }
}

static void write_set_aside(struct exposition *e, struct replica_manager *manager)
{
    exposition_family(e, "kraft_log_dir_set_aside_bytes", "Size of cutoff files and stray directories.");
    for (unsigned i = 0; i < replica_manager_dirs(manager); i++) {
        struct slice dir = LABEL(e, "dir", replica_manager_dir_path(manager, i));
        for (enum aside_reason reason = 0; reason < ASIDE_REASONS; reason++)
            exposition_sample(e, exposition_label(e, dir, "reason", slice_str(aside_reason_name(reason))),
                              replica_aside_bytes(manager, i, reason));
    }
    exposition_single(e, "kraft_cutoff_dropped_bytes_total", replica_aside_dropped_bytes(manager),
                      "Truncated records that were deleted or not kept for lack of space.");
    exposition_single(
        e, "kraft_clock_ahead_seconds", replica_retention_clock_lead_ms(manager) / 1000,
        "How far this node's clock is ahead of every other one that it knows; 0 within a minute.");
}

static void write_totals(const struct scan *s, struct broker_sample sample)
{
    struct exposition *e = s->e;
    const struct replica_manager *manager = e->monitor->broker->replicas;
    exposition_single(e, MANAGER "leadercount", s->leaders, "Partitions that this broker leads.");
    exposition_single(e, MANAGER "partitioncount", s->replicas, "Replicas on this broker.");
    exposition_single(e, MANAGER "offlinereplicacount", s->offline, "Replicas in failed log directories.");
    exposition_single(e, MANAGER "underreplicatedpartitions", s->led[UNDER_REPLICATED],
                      "Led here with a replica out of sync.");
    exposition_single(e, MANAGER "underminisrpartitioncount", s->led[UNDER_MIN_ISR],
                      "Led here and below min.insync.replicas.");
    exposition_single(e, MANAGER "atminisrpartitioncount", s->led[AT_MIN_ISR],
                      "Led here and at min.insync.replicas.");
    exposition_single(e, MANAGER "reassigningpartitions", s->led[REASSIGNING], "Led here and being moved.");
    exposition_family(e, "kafka_server_replicafetchermanager_maxlag",
                      "Largest lag of a follower on this broker, in records.");
    exposition_sample(e, LABEL(e, "clientid", "Replica"), s->lag_max);
    exposition_family(e, "kraft_log_dir_used_bytes", "Size of the replicas in the directory.");
    for (unsigned i = 0; i < replica_manager_dirs(manager); i++)
        exposition_sample(e, LABEL(e, "dir", replica_manager_dir_path(manager, i)),
                          replica_sample_dir_bytes(sample, replica_manager_dir(manager, i)));
    write_backlogs(e, e->monitor->broker->replicas);
    write_journals(e, e->monitor->broker->replicas);
    write_set_aside(e, e->monitor->broker->replicas);
}

static void write_traffic(struct exposition *e, struct broker_sample sample, const struct slice *labels)
{
    struct traffic_counts total = traffic_total(e->monitor->broker->env.traffic);
    for (size_t f = 0; f < COUNT_OF(traffic_families); f++) {
        enum traffic_counter counter = traffic_families[f].counter;
        exposition_family(e, traffic_families[f].name, traffic_families[f].help);
        exposition_sample(e, NO_LABELS, total.of[counter]);
        for (int32_t t = 0; traffic_families[f].by_topic && t < sample.count; t++)
            exposition_sample(e, labels[t], sample.topics[t].traffic.of[counter]);
    }
    exposition_single(e, TOPIC_METRICS "producemessageconversions_total", 0,
                      "Always 0: there is one record format.");
    exposition_single(e, TOPIC_METRICS "fetchmessageconversions_total", 0,
                      "Always 0: there is one record format.");
    exposition_family(
        e, "kraft_replica_out_of_sync_total",
        "Replicas that left an ISR, because they lagged or because the controller fenced or moved them.");
    exposition_sample(e, LABEL(e, "reason", "lagging"), total.of[TRAFFIC_ISR_SHRINKS]);
    exposition_sample(e, LABEL(e, "reason", "controller"), total.of[TRAFFIC_ISR_REMOVALS]);
}

static void scan_broker(struct scan *s)
{
    struct exposition *e = s->e;
    struct broker_sample sample = replica_sample_all(e->monitor->broker, e->monitor->image, &e->arena);
    struct slice *labels = arena_alloc(&e->arena, (size_t)sample.count * sizeof *labels);
    for (int32_t t = 0; t < sample.count; t++) {
        enter_topic(s, sample.topics[t].topic);
        labels[t] = s->topic_label;
        for (int32_t i = 0; i < sample.topics[t].count; i++)
            add_replica(s, &sample.topics[t].replicas[i]);
    }
    write_totals(s, sample);
    write_traffic(e, sample, labels);
}

void metrics_replicas(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    bool active = m->controller_watch && m->controller_watch->latest.active;
    int64_t rows = image_set_count(m->image, IMAGE_SET_REPLICA, m->config->id) +
                   image_set_count(m->image, IMAGE_SET_LEADER, LEADER_NONE);
    struct scan s = {.e = e, .rows = arena_alloc(&e->arena, (size_t)rows * sizeof *s.rows)};
    exposition_family(e, "kafka_topic_partitions", "Partitions of the topic.");
    for (struct image_walk w = {0}; active && image_walk_next(m->image, IMAGE_SET_LEADER, LEADER_NONE, &w);) {
        enter_topic(&s, w.topic);
        describe_as_source(&s, w.index, add_row(&s, w.index));
    }
    if (m->broker)
        scan_broker(&s);
    for (size_t f = 0; f < COUNT_OF(partition_families); f++) {
        enum figure figure = partition_families[f].figure;
        exposition_family(e, partition_families[f].name, partition_families[f].help);
        for (size_t i = 0; i < s.count; i++)
            if (s.rows[i].figures[figure] != ABSENT)
                exposition_sample(e, s.rows[i].labels, s.rows[i].figures[figure]);
    }
}
