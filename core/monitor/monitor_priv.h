// SPDX-License-Identifier: Apache-2.0
// The monitor's state and the entry points of its parts. All but `probed` belongs to the monitor's loop.
#ifndef KRAFT_MONITOR_MONITOR_PRIV_H
#define KRAFT_MONITOR_MONITOR_PRIV_H

#include "core/health/image_problems.h"
#include "core/monitor/loop_watch.h"
#include "core/monitor/monitor.h"
#include "core/monitor/survey.h"
#include "core/server/link/broker_client.h"
#include "core/server/replica_manager/disk_stats.h"
#include "core/server/server_priv.h"

#define SECOND_US 1000000ull
#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

// What the probes need of the monitor's state. They run on the HTTP thread, so that they never wait for the
// monitor's loop.
struct probe_state {
    struct server *server;     // NULL during recovery
    const struct image *image; // one reference
    log_offset committed;      // as in struct monitor
    mono_us committed_seen;    // the same
    bool started, live;        // every loop has run; none is stuck
    bool leaving, stopped;     // the broker is shutting down; the monitor has
    bool knows_leader;         // this controller knows the leader of the quorum
    bool caught_up;            // see struct monitor; set only for a probe's handler
};

struct monitor {
    struct monitor_opts opts;
    const struct server_config *config;
    struct node_loop *loop;
    struct server *server; // NULL during recovery
    struct broker *broker; // NULL then, and without the role
    time_ms started;
    atomic_bool caught_up; // a probe has seen the running broker in all its ISRs; never cleared
    bool stopped;
    struct node_timer tick;

    struct disk_stats *disks;   // for each log directory
    struct loop_watch *watches; // the data loops, then the two below
    unsigned watches_count;
    struct loop_watch *broker_watch, *controller_watch; // NULL without the role
    struct controller_stats controller_stats;

    const struct image *image; // the newest; one reference
    mono_us image_changed;
    int32_t min_isr;        // of topics that do not set their own; may be MIN_ISR_BY_FACTOR
    log_offset committed;   // an offset that the quorum is known to have committed ...
    mono_us committed_seen; // ... since then. It moves on when `image` reaches it

    struct controller_channel *controllers;
    node_id leader; // that the rest of the node knew at the last tick
    struct survey survey;
    struct view *view;          // cached for the console; may be NULL
    struct list waiting;        // API calls that wait for a detailed survey
    struct list restart_checks; // in progress
    struct list scrapes;        // calls that the next rendering answers
    struct node_timer render;   // runs while there are any

    struct viewers *viewers;   // NULL before the first
    struct node_pool *pool;    // checks logins and unpacks records
    struct list readings;      // that wait for their turn
    unsigned readings_running; // the others
    unsigned actions_running;
    struct list actions;          // those that are running
    struct broker_client brokers; // asks as this node; set up with `server`
    struct schemas *schemas;      // NULL without a schema registry

    struct mutex probed_lock;  // guards `probed`
    struct probe_state probed; // see probe_publish

    struct pattern *partition_topics; // kraft.metrics.partition.topics
    struct hmap windows;              // see exposition_recent
};

extern const char build_commit[], console_page[], console_policy[];

static inline mono_us monitor_now(const struct monitor *m)
{
    return node_now(m->loop);
}

// monitor.c
void monitor_refresh_image(struct monitor *m);
void monitor_surveyed(struct monitor *m); // a round has ended
// The topic's min.insync.replicas, and what that demands of one partition.
int32_t monitor_min_isr(const struct monitor *m, const struct image_topic *t);
const char *monitor_address(const struct image_broker *b, struct arena *arena); // of its first listener

// access.c: false if the call was refused and answered.
enum audience { PROBE, SCRAPER, CONSOLE, CONSOLE_API }; // only the last waits for a survey
bool access_check(const struct server_config *config, struct http_call *call, enum audience audience);
// Whether the answer to a scraper may name topics, groups, users and clients.
bool access_shows_names(const struct server_config *config, const struct http_call *call);

// probes.c. The values are those of Kafka's BrokerState.
enum broker_state {
    BROKER_STARTING = 1,
    BROKER_RECOVERY = 2,
    BROKER_RUNNING = 3,
    BROKER_LEAVING = 6,
    BROKER_STOPPING = 7
};
enum broker_state probe_broker_state(const struct monitor *m);
void probe_publish(struct monitor *m); // after a change of what struct probe_state holds
typedef void probe_handler(const struct monitor *m, const struct probe_state *s, struct http_call *call);
probe_handler probe_live, probe_startup, probe_ready, probe_strimzi_ready, probe_strimzi_state;
void probe_serve(struct monitor *m, probe_handler *probe, struct http_call *call); // any thread

// Each replies to the call, now or later.
typedef void route_handler(struct monitor *m, struct http_call *call);
route_handler restart_check_start, overview_serve, acls_serve, users_serve, quotas_serve;
route_handler action_serve, history_serve, clients_serve, readers_serve, broker_configs_serve;
void action_stop_all(struct monitor *m); // their requests end with ERR_CANCELED
void metrics_render(struct monitor *m, bool shows_names, struct strbuf *out);

#endif
