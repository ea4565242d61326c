// SPDX-License-Identifier: Apache-2.0
// /metrics, and its part about the process, the disks and the state of the node.
#include "core/base/chunk.h"
#include "core/base/version.h"
#include "core/metrics/exposition.h"
#include "core/monitor/restart_check.h"
#include "core/security/tls_provider.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/server_priv.h"

static void write_process(struct exposition *e)
{
    static const char *const levels[] = {"error", "warn", "info", "debug"};
    const struct monitor *m = e->monitor;
    struct process_usage u = m->opts.process_usage();
    struct chunk_stats buffers;
    chunk_stats(&buffers);
    exposition_family(e, "kraft_build_info", "The running version.");
    exposition_sample(
        e, exposition_label(e, LABEL(e, "version", KRAFT_VERSION), "commit", slice_str(build_commit)), 1);
    exposition_single_real(e, "process_start_time_seconds", (double)m->started / 1000,
                           "When the node started.");
    exposition_single_real(e, "process_cpu_seconds_total", (double)u.cpu_us / SECOND_US,
                           "User and system time.");
    exposition_single(e, "process_resident_memory_bytes", u.resident_bytes, "Resident memory.");
    exposition_single(e, "process_virtual_memory_bytes", u.virtual_bytes, "Virtual memory.");
    exposition_single(e, "process_open_fds", u.open_files, "Open file descriptors.");
    exposition_single(e, "process_max_fds", u.open_files_max, "Limit of file descriptors.");
    exposition_single(e, "kafka_server_kafkaserver_linux_disk_read_bytes", u.read_bytes,
                      "Bytes read from storage.");
    exposition_single(e, "kafka_server_kafkaserver_linux_disk_write_bytes", u.written_bytes,
                      "Bytes written to storage.");
    exposition_family(e, "kraft_memory_bytes",
                      "Resident memory for code and data, and the I/O buffers among the data.");
    exposition_sample(e, LABEL(e, "use", "code"), u.resident_bytes - u.anonymous_bytes);
    exposition_sample(e, LABEL(e, "use", "data"), u.anonymous_bytes);
    exposition_sample(e, LABEL(e, "use", "buffers"), (int64_t)buffers.used_bytes);
    exposition_family(e, "kraft_log_lines_total", "Lines for the node's log, including lost ones.");
    for (size_t i = 0; i < COUNT_OF(levels); i++)
        exposition_sample(e, LABEL(e, "level", levels[i]), m->opts.loggers->lines[i]);
    exposition_family(e, "kraft_log_lines_lost_total",
                      "Lines that were rate-limited, or that the log did not take.");
    exposition_sample(e, LABEL(e, "reason", "suppressed"), m->opts.log_losses->suppressed);
    exposition_sample(e, LABEL(e, "reason", "dropped"), m->opts.log_losses->dropped);
    exposition_sample(e, LABEL(e, "reason", "dropped_audit"), m->opts.log_losses->dropped_audit);
}

static void registered_cb(void *data, const struct metric_def *def, const char *labels, int64_t number)
{
    struct exposition *e = data;
    const char *name = arena_printf(&e->arena, "kraft_%s", def->name);
    if (strcmp(def->name, "net_connections_refused_total") == 0) {
        e->refused_for_descriptors = number;
        return;
    }
    if (!slice_equal_str(e->name, name))
        exposition_family(e, name, def->help);
    exposition_sample(e, *labels ? slice_str(arena_printf(&e->arena, "{%s}", labels)) : NO_LABELS, number);
}

static void write_network(struct exposition *e)
{
    metrics_each(e->monitor->opts.registry, registered_cb, e);
    exposition_family(e, "kraft_connections_refused_total",
                      "Connections that were closed right after the accept.");
    exposition_sample(e, LABEL(e, "reason", "descriptors"), e->refused_for_descriptors);
    const struct server *s = e->monitor->server;
    for (int by_rate = 0; s && by_rate < 2; by_rate++)
        exposition_sample(e, LABEL(e, "reason", by_rate ? "ip_rate" : "ip_limit"),
                          admission_refused(s->broker_quotas.admission, by_rate) +
                              admission_refused(s->controller_quotas.admission, by_rate));
}

static void write_recovery(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    int64_t bytes = 0;
    for (int segments = 0; segments < 2; segments++) {
        exposition_family(e,
                          segments ? "kafka_log_logmanager_remainingsegmentstorecover"
                                   : "kafka_log_logmanager_remaininglogstorecover",
                          "Left to check after an unclean stop.");
        for (uint32_t i = 0; i < m->config->log_dirs_count; i++) {
            struct slice dir = LABEL(e, "dir", m->config->log_dirs[i]);
            int64_t left = segments ? m->disks[i].segments_left : m->disks[i].logs_left;
            exposition_sample(e, segments ? exposition_number_label(e, dir, "threadnum", 0) : dir,
                              m->server ? 0 : left);
        }
    }
    for (uint32_t i = 0; !m->server && i < m->config->log_dirs_count; i++)
        bytes += m->disks[i].bytes_left;
    exposition_single(e, "kraft_recovery_remaining_bytes", bytes, "Size of the logs that are left to check.");
    exposition_single(e, "kafka_server_kafkaserver_brokerstate", probe_broker_state(m),
                      "1 starting, 2 recovery, 3 running, 6 controlled shutdown, 7 shutting down.");
}

static void write_disk_space(struct exposition *e, const stats_response *own)
{
    exposition_family(e, "kraft_disk_state",
                      "0 fine, 1 less than a tenth is free, 2 refusing writes, 3 offline.");
    for (int32_t i = 0; i < own->dirs_count; i++)
        exposition_sample(e, exposition_label(e, NO_LABELS, "dir", own->dirs[i].path), own->dirs[i].state);
    for (int total = 0; total < 2; total++) {
        exposition_family(e, total ? "kraft_log_dir_total_bytes" : "kraft_log_dir_free_bytes",
                          "Space on the directory's file system.");
        for (const dir_stats *d = own->dirs; d < own->dirs + own->dirs_count; d++)
            if (d->total_bytes >= 0)
                exposition_sample(e, exposition_label(e, NO_LABELS, "dir", d->path),
                                  total ? d->total_bytes : d->free_bytes);
    }
    exposition_family(e, "kraft_log_dir_kept_bytes",
                      "Kept for an undo, and erased when the disk runs short.");
    for (const dir_stats *d = own->dirs; d < own->dirs + own->dirs_count; d++)
        if (d->kept_bytes >= 0)
            exposition_sample(e, exposition_label(e, NO_LABELS, "dir", d->path), d->kept_bytes);
}

static void write_disks(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    const struct replica_manager *replicas = m->broker->replicas;
    const struct report *own = round_report(m->survey.latest, m->config->id);
    struct durations all = {0};
    int64_t offline = 0;
    exposition_histogram_family(e, "kraft_fsync_duration_seconds", "Time to flush logs to disk.");
    for (unsigned i = 0; i < replica_manager_dirs(replicas); i++) {
        struct durations one = {0};
        durations_add(&one, &m->disks[i].syncs);
        durations_add(&all, &m->disks[i].syncs);
        exposition_histogram(e, LABEL(e, "dir", replica_manager_dir_path(replicas, i)), &one, 1);
        offline += !replica_manager_dir_is_online(replicas, i);
    }
    exposition_timer(e, "kafka_log_logflushstats_logflushrateandtimems", m->disks, &all,
                     "Time to flush logs to disk.");
    exposition_single(e, "kafka_log_logmanager_offlinelogdirectorycount", offline, "Failed log directories.");
    if (own && own->answered)
        write_disk_space(e, &own->stats);
}

static void write_restart_blockers(struct exposition *e)
{
    struct restart_blockers b = restart_check_estimate(e->monitor, e->monitor->config->id);
    exposition_family(e, "kraft_restart_blockers",
                      "Partitions (or 1 for the quorum) that keep this node from restarting safely.");
    exposition_sample(e, LABEL(e, "risk", "quorum"), b.quorum);
    for (int risk = RISK_OFFLINE; risk <= RISK_UNDER_MIN_ISR; risk++)
        exposition_sample(e, LABEL(e, "risk", restart_risks[risk].name), b.partitions[risk]);
}

static void write_certificates(struct exposition *e, struct tls_provider *tls)
{
    struct tls_status s;
    exposition_family(e, "kraft_tls_certificate_expiry_timestamp_seconds",
                      "When the listener's certificate expires.");
    for (unsigned i = 0; tls->status(tls, i, &s); i++)
        if (s.expires > 0)
            exposition_sample(e, LABEL(e, "listener", s.listener), s.expires / 1000);
    exposition_family(
        e, "kraft_tls_authority_expiry_timestamp_seconds",
        "When the first of the authorities expires that the listener's certificate depends on.");
    for (unsigned i = 0; tls->status(tls, i, &s); i++)
        if (s.authority.expires > 0)
            exposition_sample(e,
                              exposition_label(e, LABEL(e, "listener", s.listener), "subject",
                                               slice_str(s.authority.subject)),
                              s.authority.expires / 1000);
    exposition_family(e, "kraft_tls_reload_failed",
                      "1 if the latest key store was refused and an older one is in use.");
    for (unsigned i = 0; tls->status(tls, i, &s); i++)
        exposition_sample(e, LABEL(e, "listener", s.listener), s.refused);
}

static void write_key_sets(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    for (int age = 0; age < 2; age++) {
        exposition_family(e, age ? "kraft_oauth_keys_age_seconds" : "kraft_oauth_keys",
                          age ? "Time since the listener's key set was last fetched."
                              : "Usable signing keys in the listener's key set.");
        for (uint32_t i = 0; i < m->config->listeners_count; i++) {
            struct oauth_source *keys = server_key_set(m->server, i);
            if (!keys || (age && !keys->loaded))
                continue;
            struct slice lines = age ? SLICE_NULL : oauth_source_value(keys, &e->arena);
            int64_t value = age ? ((int64_t)(monitor_now(m) / 1000) - keys->loaded_ms) / 1000 : 0;
            for (size_t at = 0; at < lines.len; at++)
                value += lines.data[at] == '\n';
            exposition_sample(e, exposition_label(e, NO_LABELS, "listener", m->config->listeners[i].name),
                              value);
        }
    }
}

void metrics_render(struct monitor *m, bool shows_names, struct strbuf *out)
{
    struct exposition e = {.monitor = m, .out = out, .shows_names = shows_names};
    arena_init(&e.arena);
    write_process(&e);
    write_network(&e);
    if (m->config->is_broker)
        write_recovery(&e);
    if (m->server) {
        write_restart_blockers(&e);
        metrics_requests(&e);
        metrics_quotas(&e);
        metrics_quorum(&e);
        metrics_replicas(&e);
        write_key_sets(&e);
        metrics_damage(&e);
        metrics_problems(&e);
        metrics_failover(&e);
        metrics_autopilot(&e);
        metrics_backup(&e);
    }
    if (m->server && m->server->opts.tls)
        write_certificates(&e, m->server->opts.tls);
    if (m->broker) {
        write_disks(&e);
        metrics_tier(&e);
        metrics_mirrors(&e);
        metrics_groups(&e);
        metrics_shares(&e);
    }
    exposition_family(
        &e, "kraft_metrics_series_left_out",
        "Partitions, groups, committed offsets and quota entities that are beyond their limits.");
    exposition_sample(&e, LABEL(&e, "kind", "partition"), e.partitions_left_out);
    exposition_sample(&e, LABEL(&e, "kind", "group_offset"), e.offsets_left_out);
    exposition_sample(&e, LABEL(&e, "kind", "group"), e.groups_left_out);
    exposition_sample(&e, LABEL(&e, "kind", "quota"), e.quotas_left_out);
    exposition_single(&e, "kraft_metrics_series_withheld", e.withheld,
                      "Series that name topics, groups, users or clients, which this scraper may not know.");
    exposition_end(&e);
    arena_fini(&e.arena);
}
