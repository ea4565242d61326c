// SPDX-License-Identifier: Apache-2.0
// Answers the HTTP listener's requests: metrics, health probes, the console and its API.
//
// The monitor has a loop of its own, which never waits for a disk or a peer. It learns about the other loops
// through loop_watch.h and about the other nodes through survey.h. The server does not depend on it.
#ifndef KRAFT_MONITOR_MONITOR_H
#define KRAFT_MONITOR_MONITOR_H

#include "core/base/http_call.h"
#include "core/base/log_throttle.h"
#include "core/base/loggers.h"
#include "core/base/metrics.h"
#include "core/config/server_config.h"
#include "core/server/server.h"

struct monitor;
struct registry_system;

struct process_usage {
    int64_t cpu_us;
    int64_t resident_bytes, anonymous_bytes, virtual_bytes;
    int64_t read_bytes, written_bytes; // from and to storage
    int64_t open_files, open_files_max;
};

struct monitor_opts {
    struct node *node;
    const struct server_config *config;
    struct loggers *loggers;
    const struct log_losses *log_losses;
    struct metrics *registry; // its counters and gauges are exported as kraft_NAME
    const struct registry_system *schema_registry;
    struct process_usage (*process_usage)(void);
    uint64_t (*thread_cpu_us)(void); // of the calling thread
};

int monitor_create(const struct monitor_opts *opts, struct monitor **out, struct errmsg *msg);
// Both on any thread. The first needs only the request's head, and has replied if it returns false. The
// second takes an admitted call and always replies, within seconds.
bool monitor_admit(void *monitor, struct http_call *call);
void monitor_handle(void *monitor, struct http_call *call);

// These accept NULL.
struct disk_stats *monitor_disk_stats(struct monitor *m); // for server_opts
void monitor_attach(struct monitor *m, struct server *s); // after server_start
void monitor_stop(struct monitor *m);                     // before node_shutdown
void monitor_free(struct monitor *m);                     // after server_free

#endif
