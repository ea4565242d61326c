// SPDX-License-Identifier: Apache-2.0
// Metrics about tiered storage and the cleanup of logs. A broker with neither a store nor a tiered partition
// has only the latter.
#include "core/metrics/exposition.h"
#include "core/server/health/tier_report.h"
#include "core/server/tier/cache/remote_cache.h"
#include "core/server/tier/tier_figures.h"
#include "storage/store/store_stats.h"
#include "core/metadata/cleanup_hold.h"

#define REMOTE "kafka_server_brokertopicmetrics_remote"

enum figure {
    REMOTE_BYTES,
    REMOTE_SEGMENTS,
    PENDING_BYTES,
    PENDING_SEGMENTS,
    LOCAL_BYTES,
    LAG,
    FAILING,
    MISSING,
    FIGURES
};

// Each has a series for every topic with a partition that this broker leads.
static const struct {
    const char *name;
    bool has_total; // also a series without a label, as in Kafka
    const char *help;
} topic_families[FIGURES] = {
    [REMOTE_BYTES] = {REMOTE "logsizebytes", true, "Size of the remote segments."},
    [REMOTE_SEGMENTS] = {REMOTE "logmetadatacount", true, "Remote segments."},
    [PENDING_BYTES] = {REMOTE "copylagbytes", true, "Size of the closed segments that are not uploaded."},
    [PENDING_SEGMENTS] = {REMOTE "copylagsegments", true, "Closed segments that are not uploaded."},
    [LOCAL_BYTES] = {"kraft_tier_local_bytes", false, "Size of the leaders' local segments."},
    [LAG] = {"kraft_tier_upload_lag_seconds", false, "Longest time for which an upload has been due."},
    [FAILING] = {"kraft_tier_failing_partitions", false, "Partitions whose last attempt at tiering failed."},
    [MISSING] = {"kraft_tier_missing_segments", false, "Remote segments that the store has lost."},
};

static void sum_topic(const tier_topic_report *t, int64_t figures[FIGURES])
{
    for (const tier_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++) {
        figures[REMOTE_BYTES] = add_known(figures[REMOTE_BYTES], p->remote_bytes);
        figures[REMOTE_SEGMENTS] = add_known(figures[REMOTE_SEGMENTS], p->remote_segments);
        figures[PENDING_BYTES] += p->pending_bytes;
        figures[PENDING_SEGMENTS] += p->pending_segments;
        figures[LOCAL_BYTES] = add_known(figures[LOCAL_BYTES], p->local_bytes);
        figures[LAG] = p->lag_ms / 1000 > figures[LAG] ? p->lag_ms / 1000 : figures[LAG];
        figures[FAILING] += !slice_is_null(p->error);
        figures[MISSING] += p->missing_segments;
    }
}

static void write_topics(struct exposition *e, const tier_report *report)
{
    int64_t(*sums)[FIGURES] = arena_zalloc(&e->arena, (size_t)report->topics_count * sizeof *sums);
    for (int32_t t = 0; t < report->topics_count; t++)
        sum_topic(&report->topics[t], sums[t]);
    for (int f = 0; f < FIGURES; f++) {
        int64_t total = 0;
        exposition_family(e, topic_families[f].name, topic_families[f].help);
        for (int32_t t = 0; t < report->topics_count; t++) {
            exposition_sample(e, exposition_label(e, NO_LABELS, "topic", report->topics[t].name), sums[t][f]);
            total = add_known(total, sums[t][f]);
        }
        if (topic_families[f].has_total)
            exposition_sample(e, NO_LABELS, total);
    }
}

static void write_store(struct exposition *e, struct object_store *store)
{
    static const struct {
        const char *name;
        size_t offset;
        bool in_microseconds;
        const char *help;
    } families[] = {
        {"kraft_tier_store_calls_total", offsetof(struct store_counters, calls), false,
         "Calls of the object store."},
        {"kraft_tier_store_errors_total", offsetof(struct store_counters, errors), false,
         "Calls that failed in spite of retries."},
        {"kraft_tier_store_retries_total", offsetof(struct store_counters, retries), false,
         "Requests that were repeated within a call."},
        {"kraft_tier_store_bytes_total", offsetof(struct store_counters, bytes), false,
         "Bytes of successful calls."},
        {"kraft_tier_store_seconds_total", offsetof(struct store_counters, time_us), true,
         "Time spent in calls."},
    };
    struct store_stats stats;
    store_read_stats(store, &stats);
    for (size_t f = 0; f < COUNT_OF(families); f++) {
        exposition_family(e, families[f].name, families[f].help);
        for (enum store_operation op = 0; op < STORE_OPERATIONS; op++) {
            uint64_t value;
            memcpy(&value, (const char *)&stats.operations[op] + families[f].offset, sizeof value);
            struct slice label = LABEL(e, "operation", store_operation_name(op));
            if (families[f].in_microseconds)
                exposition_real(e, label, (double)value / SECOND_US);
            else
                exposition_sample(e, label, (int64_t)value);
        }
    }
}

static void write_uploads(struct exposition *e, struct broker *b)
{
    struct tier_counters c;
    tier_counters_of(b, &c);
    exposition_single(e, REMOTE "copybytes_total", (int64_t)c.copied_bytes, "Bytes uploaded and committed.");
    exposition_single(e, REMOTE "copyrequests_total", (int64_t)(c.copied_segments + c.copy_errors),
                      "Attempts to upload and commit a segment.");
    exposition_single(e, REMOTE "copyerrors_total", (int64_t)c.copy_errors, "Failed uploads and commits.");
    exposition_single(e, REMOTE "deleterequests_total", (int64_t)(c.deleted_objects + c.delete_errors),
                      "Attempts to delete an object.");
    exposition_single(e, REMOTE "deleteerrors_total", (int64_t)c.delete_errors,
                      "Failed deletions and sweeps.");
    exposition_single(e, "kraft_tier_delete_backlog", (int64_t)c.delete_backlog,
                      "Objects and deleted partitions that wait to be removed from the store.");
    exposition_single(e, "kraft_tier_orphans_total", (int64_t)c.orphans,
                      "Unused objects that a sweep found.");
}

static void write_reads(struct exposition *e, struct broker *b)
{
    struct remote_cache_figures c = remote_cache_figures(b->env.remote);
    exposition_single(e, REMOTE "fetchbytes_total", c.served_bytes,
                      "Bytes of remote records sent to consumers.");
    exposition_single(e, REMOTE "fetchrequests_total", c.hits, "Reads that returned remote records.");
    exposition_single(e, REMOTE "fetcherrors_total", c.errors, "Failed downloads.");
    exposition_single(e, "kraft_tier_cache_bytes", c.bytes, "Disk space of the cache of remote records.");
    exposition_single(e, "kraft_tier_cache_limit_bytes", c.limit_bytes, "Limit of that space.");
    exposition_single(e, "kraft_tier_cache_misses_total", c.misses,
                      "Downloads that a reader had to wait for.");
}

void metrics_tier(struct exposition *e)
{
    struct broker *b = e->monitor->broker;
    tier_report report = tier_report_make(b, e->monitor->image, SLICE_NULL, &e->arena);
    exposition_single(e, "kraft_log_cleanup_paused",
                      report.cleanup_paused || cleanup_hold_any_awaits_resume(e->monitor->image),
                      "1 while retention and compaction are paused.");
    exposition_single(e, "kraft_log_unmet_topics", report.unmet_topics,
                      "Topics whose configs ask for something that this broker cannot do.");
    if (!tier_report_is_empty(&report))
        write_topics(e, &report);
    if (!b->store)
        return;
    exposition_single(e, "kraft_tier_blocked_replicas", report.blocked_replicas,
                      "Replicas that keep segments or cannot serve because objects cannot be read.");
    write_store(e, b->store);
    write_uploads(e, b);
    write_reads(e, b);
}
