// SPDX-License-Identifier: Apache-2.0
// The monitor's life cycle and the routing of requests.
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/pools.h"
#include "core/group/pattern.h"
#include "core/console/autopilot_view.h"
#include "core/console/tables_timeline.h"
#include "core/console/undo/entries_query.h"
#include "core/metadata/min_isr.h"
#include "core/metrics/exposition.h"
#include "core/console/console_client.h"
#include "core/console/day_query.h"
#include "core/console/reading.h"
#include "core/monitor/restart_check.h"
#include "core/console/schemas.h"
#include "core/console/table.h"
#include "core/console/view_mirrors.h"
#include "core/console/view_tier.h"
#include "core/console/viewer.h"
#include "core/server/partition/image_configs.h"

#define TICK_MS 500
#define MIN_ISR "min.insync.replicas"
#define CALLS_MAX 48 // in progress; the listener's other connections are left to the probes

// Carries an event from another thread to the monitor's loop.
struct message {
    struct node_task task;
    struct list_node link; // in monitor->waiting or monitor->scrapes
    struct monitor *monitor;
    struct server *server;
    struct http_call *call;
    const struct route *route;
};

static void page_serve(struct monitor *m, struct http_call *call)
{
    call->content_type = "text/html; charset=utf-8";
    call->policy = console_policy;
    reply_text(call, 200, console_page);
}

static const struct route {
    const char *path;
    enum audience audience;
    route_handler *handle;
    const struct table_type *table; // instead of a handler
    probe_handler *probe;           // the same
    bool scrape;                    // the same
} routes[] = {
    {"/metrics", SCRAPER, .scrape = true},
    {"/livez", PROBE, .probe = probe_live},
    {"/startupz", PROBE, .probe = probe_startup},
    {"/readyz", PROBE, .probe = probe_ready},
    {"/can-restart", SCRAPER, .handle = restart_check_start},
    {"/v1/ready", PROBE, .probe = probe_strimzi_ready},
    {"/v1/broker-state", PROBE, .probe = probe_strimzi_state},
    {"/", CONSOLE, .handle = page_serve},
    {"/api/v1/overview", CONSOLE_API, .handle = overview_serve},
    {"/api/v1/brokers", CONSOLE_API, .table = &table_brokers},
    {"/api/v1/quorum", CONSOLE_API, .table = &table_quorum},
    {"/api/v1/disks", CONSOLE_API, .table = &table_disks},
    {"/api/v1/topics", CONSOLE_API, .table = &table_topics},
    {"/api/v1/partitions", CONSOLE_API, .table = &table_partitions},
    {"/api/v1/moves", CONSOLE_API, .table = &table_moves},
    {"/api/v1/autopilot", CONSOLE_API, .handle = autopilot_view_serve},
    {"/api/v1/tiers", CONSOLE_API, .table = &table_tiers},
    {"/api/v1/mirrors", CONSOLE_API, .table = &table_mirrors},
    {"/api/v1/mirrored", CONSOLE_API, .table = &table_mirrored},
    {"/api/v1/uncopied", CONSOLE_API, .table = &table_uncopied},
    {"/api/v1/groups", CONSOLE_API, .table = &table_groups},
    {"/api/v1/group-topics", CONSOLE_API, .table = &table_group_topics},
    {"/api/v1/members", CONSOLE_API, .table = &table_members},
    {"/api/v1/rebalances", CONSOLE_API, .table = &table_rebalances},
    {"/api/v1/offsets", CONSOLE_API, .table = &table_offsets},
    {"/api/v1/shares", CONSOLE_API, .table = &table_shares},
    {"/api/v1/configs", CONSOLE_API, .table = &table_configs},
    {"/api/v1/transactions", CONSOLE_API, .table = &table_transactions},
    {"/api/v1/users", CONSOLE, .handle = users_serve},
    {"/api/v1/quotas", CONSOLE, .handle = quotas_serve},
    {"/api/v1/acls", CONSOLE, .handle = acls_serve},
    {"/api/v1/entries", CONSOLE, .handle = entries_serve},
    {"/api/v1/timeline", CONSOLE, .handle = timeline_serve},
    {"/api/v1/clients", CONSOLE_API, .handle = clients_serve},
    {"/api/v1/readers", CONSOLE_API, .handle = readers_serve},
    {"/api/v1/broker-configs", CONSOLE, .handle = broker_configs_serve},
    {"/api/v1/history", CONSOLE_API, .handle = history_serve},
    {"/api/v1/day", CONSOLE_API, .handle = day_serve},
    {"/api/v1/actions", CONSOLE, .handle = action_serve},
    {"/api/v1/viewer", CONSOLE, .handle = viewer_describe},
    {"/api/v1/login", CONSOLE, .handle = viewer_log_in},
    {"/api/v1/logout", CONSOLE, .handle = viewer_log_out},
    {"/api/v1/positions", CONSOLE, .handle = positions_serve},
    {"/api/v1/records", CONSOLE, .handle = records_serve},
    {"/api/v1/record", CONSOLE, .handle = record_serve},
};

static void post(struct message message, void (*run)(struct node_task *t))
{
    struct message *copy = mem_dup(&message, sizeof message);
    copy->task.run = run;
    node_loop_post(message.monitor->loop, &copy->task);
}

static int32_t default_min_isr(const struct monitor *m)
{
    struct config_chain chain =
        image_configs(m->image, &m->config->values, m->config->id, CONFIG_RESOURCE_TOPIC, SLICE_NULL);
    if (chain.min_isr_by_factor && !config_is_set(&chain, CONFIG_KIND_TOPIC, MIN_ISR))
        return MIN_ISR_BY_FACTOR;
    return (int32_t)config_resolve_long(&chain, CONFIG_KIND_TOPIC, MIN_ISR);
}

int32_t monitor_min_isr(const struct monitor *m, const struct image_topic *t)
{
    struct slice own = image_config_value(m->image, CONFIG_RESOURCE_TOPIC, topic_name(t), SLICE_LIT(MIN_ISR));
    int64_t value;
    return own.len > 0 && config_read_long(own, &value) ? (int32_t)value : m->min_isr;
}

const char *monitor_address(const struct image_broker *b, struct arena *arena)
{
    if (b->endpoints_count == 0)
        return "";
    struct slice host = b->endpoints->host;
    bool ipv6 = host.len > 0 && memchr(host.data, ':', host.len);
    return arena_printf(arena, ipv6 ? "[" SLICE_FMT "]:%u" : SLICE_FMT ":%u", SLICE_ARG(host),
                        b->endpoints->port);
}

static void take_if_newer(struct monitor *m, const struct image *image)
{
    if (!image || image_offset(image) <= image_offset(m->image))
        return;
    image_unref(m->image);
    m->image = image_ref(image);
    m->image_changed = monitor_now(m);
    m->min_isr = default_min_isr(m);
}

void monitor_refresh_image(struct monitor *m)
{
    const struct image *applied = m->broker ? broker_image(m->broker) : NULL;
    take_if_newer(m, applied);
    image_unref(applied);
    take_if_newer(m, m->controller_watch ? m->controller_watch->latest.image : NULL);
}

static void answer(struct message *message)
{
    struct monitor *m = message->monitor;
    monitor_refresh_image(m);
    if (m->stopped)
        reply_text(message->call, 503, "The node is stopping.\n");
    else if (message->route->table)
        table_serve(message->route->table, view_of(m), message->call);
    else
        message->route->handle(m, message->call);
    mem_free(message);
}

static void answer_scrapes(struct monitor *m, struct list *scrapes, bool shows_names)
{
    struct strbuf text = {0};
    if (!list_is_empty(scrapes))
        metrics_render(m, shows_names, &text);
    for (struct list_node *n; (n = list_pop(scrapes));) {
        struct message *message = LIST_ENTRY(n, struct message, link);
        if (list_is_empty(scrapes))
            message->call->body = text;
        else
            strbuf_add_slice(&message->call->body, strbuf_slice(&text));
        message->call->content_type = "text/plain; version=0.0.4; charset=utf-8";
        reply_text(message->call, 200, "");
        mem_free(message);
    }
}

// Scrapes that arrive during one rendering share the next, if they may know the same.
static void render_cb(struct node_timer *t)
{
    struct monitor *m = LIST_ENTRY(t, struct monitor, render);
    struct list with_names, without_names;
    list_init(&with_names);
    list_init(&without_names);
    for (struct list_node *n; (n = list_pop(&m->scrapes));) {
        const struct http_call *call = LIST_ENTRY(n, struct message, link)->call;
        list_add_tail(access_shows_names(m->config, call) ? &with_names : &without_names, n);
    }
    monitor_refresh_image(m);
    answer_scrapes(m, &with_names, true);
    answer_scrapes(m, &without_names, false);
}

static void queue_scrape(struct monitor *m, struct message *message)
{
    if (list_is_empty(&m->scrapes))
        node_timer_start(m->loop, &m->render, 0);
    list_add_tail(&m->scrapes, &message->link);
}

static void answer_waiting(struct monitor *m)
{
    for (struct list_node *n; (n = list_pop(&m->waiting));)
        answer(LIST_ENTRY(n, struct message, link));
}

void monitor_surveyed(struct monitor *m)
{
    const struct round *r = m->survey.latest;
    view_drop(m);
    if (r->quorum.state && image_offset(m->image) >= m->committed) {
        m->committed = r->quorum.state->high_watermark - 1;
        m->committed_seen = monitor_now(m);
        probe_publish(m);
    }
    if (r->detailed)
        answer_waiting(m);
}

static void handle_cb(struct node_task *t)
{
    struct message *message = LIST_ENTRY(t, struct message, task);
    struct monitor *m = message->monitor;
    if (message->route->audience == CONSOLE_API && m->server && !m->stopped && !survey_want_details(m))
        list_add_tail(&m->waiting, &message->link);
    else if (message->route->scrape && !m->stopped)
        queue_scrape(m, message);
    else
        answer(message);
}

// A path may end in a slash.
static const struct route *find_route(const char *path)
{
    size_t len = strlen(path);
    struct slice name = slice_of(path, len > 1 && path[len - 1] == '/' ? len - 1 : len);
    for (size_t i = 0; i < COUNT_OF(routes); i++)
        if (slice_equal_str(name, routes[i].path))
            return &routes[i];
    return NULL;
}

bool monitor_admit(void *monitor, struct http_call *call)
{
    const struct monitor *m = monitor;
    const struct route *route = find_route(call->path);
    if (!route)
        reply_text(call, 404, "Not found. Try /, /metrics, /livez, /readyz, /startupz or /can-restart.\n");
    else if (!access_check(m->config, call, route->audience))
        return false;
    else if (call->post && route->handle != action_serve)
        reply_text(call, 405, "Only /api/v1/actions takes POST. Use GET.\n");
    else
        return true;
    return false;
}

void monitor_handle(void *monitor, struct http_call *call)
{
    struct monitor *m = monitor;
    const struct route *route = find_route(call->path);
    if (route->probe)
        probe_serve(m, route->probe, call);
    else if (call->others >= CALLS_MAX)
        reply_text(call, 503, "Too many requests are in progress. Try again later.\n");
    else
        post((struct message){.monitor = m, .call = call, .route = route}, handle_cb);
}

// A frozen controller keeps its connections open, so the channel would wait for it.
static void follow_leader(struct monitor *m)
{
    const struct loop_sample *own = m->controller_watch ? &m->controller_watch->latest : NULL;
    node_id leader = own && own->image ? own->leader : atomic_load(&m->server->active_controller);
    if (leader >= 0 && leader != m->leader)
        controller_channel_follow(m->controllers, leader);
    m->leader = leader;
}

static void tick_cb(struct node_timer *t)
{
    struct monitor *m = LIST_ENTRY(t, struct monitor, tick);
    monitor_refresh_image(m);
    follow_leader(m);
    probe_publish(m);
    loop_watch_sample_all(m);
    node_timer_start(m->loop, t, TICK_MS);
}

int monitor_create(const struct monitor_opts *opts, struct monitor **out, struct errmsg *msg)
{
    struct pattern *topics = pattern_compile(opts->config->http.partition_topics, msg);
    if (!topics) {
        err_prefix(msg, "kraft.metrics.partition.topics is not a regular expression");
        return ERR_INVALID;
    }
    struct schemas *schemas;
    if (schemas_create(opts, &schemas, msg) != 0) {
        pattern_free(topics);
        return ERR_INVALID;
    }
    struct monitor *m = mem_zalloc(sizeof *m);
    m->schemas = schemas;
    m->opts = *opts;
    m->config = opts->config;
    m->partition_topics = topics;
    m->started = node_wall(opts->node);
    m->tick.fire = tick_cb;
    m->pool = pool_create(opts->node, POOL_CONSOLE);
    m->image = image_empty();
    m->image_changed = node_clock(opts->node);
    m->committed = -1;
    m->leader = -1;
    m->disks = mem_calloc(m->config->log_dirs_count, sizeof *m->disks);
    for (uint32_t i = 0; i < m->config->log_dirs_count; i++)
        mutex_init(&m->disks[i].lock, LOCK_DISK_STATS);
    list_init(&m->waiting);
    list_init(&m->restart_checks);
    list_init(&m->scrapes);
    list_init(&m->readings);
    list_init(&m->actions);
    m->render.fire = render_cb;
    mutex_init(&m->probed_lock, LOCK_PROBES);
    probe_publish(m);
    hmap_init(&m->windows, HMAP_U64);
    survey_init(m);
    m->loop = node_loop_create(opts->node, "monitor");
    *out = m;
    return 0;
}

struct disk_stats *monitor_disk_stats(struct monitor *m)
{
    return m ? m->disks : NULL;
}

static void attach_cb(struct node_task *t)
{
    struct message *message = LIST_ENTRY(t, struct message, task);
    struct monitor *m = message->monitor;
    m->server = message->server;
    m->broker = m->config->is_broker ? &m->server->broker : NULL;
    m->controllers = server_open_channel(m->server, m->loop, "monitor", QUORUM_QUERY_MS, NULL);
    console_client_init(&m->brokers, m, NULL);
    loop_watch_create_all(m);
    tick_cb(&m->tick);
    survey_start(m);
    mem_free(message);
}

void monitor_attach(struct monitor *m, struct server *s)
{
    if (m)
        post((struct message){.monitor = m, .server = s}, attach_cb);
}

static void stop_cb(struct node_task *t)
{
    struct message *message = LIST_ENTRY(t, struct message, task);
    struct monitor *m = message->monitor;
    m->stopped = true;
    node_timer_stop(m->loop, &m->tick);
    node_timer_stop(m->loop, &m->render);
    probe_publish(m);
    answer_waiting(m);
    for (struct list_node *n; (n = list_pop(&m->scrapes));)
        answer(LIST_ENTRY(n, struct message, link));
    restart_check_cancel_all(m);
    action_stop_all(m);
    if (m->server)
        broker_client_stop(&m->brokers);
    schemas_stop(m->schemas);
    view_drop(m);
    survey_stop(m);
    if (m->controllers)
        controller_channel_close(m->controllers);
    mem_free(message);
}

void monitor_stop(struct monitor *m)
{
    if (m)
        post((struct message){.monitor = m}, stop_cb);
}

void monitor_free(struct monitor *m)
{
    if (!m)
        return;
    controller_channel_free(m->controllers);
    loop_watch_free_all(m);
    exposition_free_windows(&m->windows);
    pattern_free(m->partition_topics);
    viewers_free(m->viewers);
    schemas_free(m->schemas);
    image_unref(m->probed.image);
    mutex_fini(&m->probed_lock);
    image_unref(m->image);
    for (uint32_t i = 0; i < m->config->log_dirs_count; i++)
        mutex_fini(&m->disks[i].lock);
    mem_free(m->disks);
    mem_free(m);
}
