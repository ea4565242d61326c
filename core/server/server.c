// SPDX-License-Identifier: Apache-2.0
// A node, assembled: loops, pools, listeners, and the order in which its halves start and stop.
//
// Start: directories and logs (main thread), listeners (closed to clients until there is something to serve),
// then each half on its loop. Stop: the broker half hands over its leaderships and leaves while everything
// still works; then its lines are closed, then the quorum; the owner ends the loops; last the logs are closed
// and marked clean.
#include "core/base/lock_rank.h"
#include "core/config/pools.h"
#include "core/server/upkeep/upkeep.h"
#include "core/server/request/login.h"
#include "core/server/server_priv.h"

#include <stdio.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/security/tls_provider.h"
#include "core/server/api/config/config_view.h"
#include "core/server/broker/tier/store_identity.h"
#include "core/server/partition/write_behind.h"
#include "core/server/request/limits.h"
#include "core/server/controller_client/metadata_history.h"
#include "core/server/share/group_service.h"
#include "core/server/share/share_leader.h"
#include "core/server/share/state_service.h"
#include "core/server/mirror/mirror_service.h"
#include "core/server/tier/tier.h"
#include "raft/broker_copy.h"
#include "raft/kafka_quorum.h"
#include "storage/dir/log_dir.h"
#include "storage/dir/log_foreign.h"
#include "core/security/used_rights.h"
#include "core/server/controller_client/listener_check.h"
#include "storage/store/store.h"

#define BALANCE_GRACE_SECONDS 30 // a broker that crashes again and again gets no leaders back

#define FROM(ptr, field) ((struct server *)(void *)((char *)(ptr)-offsetof(struct server, field)))

// ---- small things for the parts -------------------------------------------------------------------------
struct node_loop *server_signal_loop(const struct server *s)
{
    return s->broker_loop ? s->broker_loop : s->controller_loop;
}

uint16_t server_listener_port(const struct server *s, const char *name)
{
    for (uint32_t i = 0; i < s->listeners_count; i++)
        if (slice_equal_str(s->listeners[i].config->name, name) && s->listeners[i].socket)
            return node_listener_port(s->listeners[i].socket);
    return 0;
}

struct controller_channel *server_open_channel(struct server *s, struct node_loop *loop, const char *name,
                                               uint32_t answer_ms, void (*found)(void *data, node_id active))
{
    char client[16];
    (void)snprintf(client, sizeof client, "%d", s->config->id);
    struct controller_channel_opts o = {.loop = loop,
                                        .log = s->log,
                                        .name = name,
                                        .client_id = client,
                                        .security = &s->to_controllers,
                                        .bootstrap = s->places,
                                        .bootstrap_count = s->places_count,
                                        .voters = s->voters,
                                        .cluster_id = s->cluster_id,
                                        .connect_timeout_ms = s->config->quorum_request_timeout_ms,
                                        .answer_timeout_ms = answer_ms,
                                        .frame_bytes_max = FORWARDED_ANSWER_BYTES_MAX,
                                        .found = found,
                                        .known_epoch = server_known_epoch,
                                        .data = s};
    struct controller_channel *channel = controller_channel_open(&o);
    if (loop == s->broker_loop)
        metadata_history_guard(s->history, channel);
    return channel;
}

// ---- listeners ------------------------------------------------------------------------------------------
static int accept_broker(struct node_conn *c, void *data)
{
    struct server_listener *l = data;
    if (atomic_load(&l->server->turns_away))
        return ERR_STATE;
    if (watchdog_turns_away(l->server->watchdog)) // its metadata may be stuck and still name it as leader
        return ERR_STATE;
    if (!atomic_load(&l->server->broker_accepts))
        return server_copies_accept(l->server->copies, l, c);
    return request_accept(c, &l->request);
}

static int accept_controller(struct node_conn *c, void *data)
{
    struct server_listener *l = data;
    return atomic_load(&l->server->controller_accepts) ? request_accept(c, &l->request) : ERR_STATE;
}

static int accept_quorum(struct node_conn *c, void *data)
{
    struct server_listener *l = data;
    bool admitted = server_admits_peer(l->server, request_conn_context(c));
    request_hand_on(c);
    if (!admitted)
        return ERR_STATE;
    return quorum_accept(controller_node_quorum(l->server->controller), c);
}

static const struct image *controller_image(const struct request *rq)
{
    return controller_node_image(rq->listener->controller_node);
}

// While Apache Kafka has the majority, only the broker half of a combined node knows the leader.
static node_id active_controller(const struct request *rq)
{
    const struct server *s = ((const struct server_listener *)rq->listener)->server;
    node_id leader = controller_node_followed_leader(rq->listener->controller_node);
    if (leader < 0)
        leader = quorum_leader(controller_node_quorum(rq->listener->controller_node));
    return leader < 0 && atomic_load(&s->under_kafka) ? atomic_load(&s->active_controller) : leader;
}

static void prepare_listener(struct server *s, struct server_listener *l, const struct config_endpoint *e)
{
    bool controller = server_config_is_controller_listener(s->config, e->name);
    l->server = s;
    l->config = e;
    l->request = (struct request_listener){.name = (const char *)e->name.data,
                                           .controller = controller,
                                           .security_protocol = (int16_t)e->security,
                                           .login = server_sasl_listener(s, e),
                                           .broker = controller ? NULL : &s->broker,
                                           .cluster_id = s->cluster_id,
                                           .node_id = s->config->id,
                                           .kraft_version = s->config->voters_count > 0 ? 0 : 1,
                                           .tls = s->opts.tls,
                                           .reach = s->reach,
                                           .copies = server_copies_source(s->copies),
                                           .image = controller ? controller_image : NULL,
                                           .controller_id = controller ? active_controller : NULL};
    server_guard_listener(s, &l->request);
    if (controller) {
        l->request.loops = s->controller_requests_list;
        l->request.loops_count = 1;
        return;
    }
    l->loops = mem_calloc(s->data_loops_count, sizeof *l->loops);
    for (unsigned i = 0; i < s->data_loops_count; i++)
        l->loops[i] = &s->broker.loops[i].requests;
    l->request.loops = l->loops;
    l->request.loops_count = s->data_loops_count;
}

// Controllers talk to each other over the same listener, and what they send is no request.
static uint32_t frame_limit(const struct server *s, bool controller)
{
    uint32_t limit = s->config->request_bytes_max;
    return controller && limit < QUORUM_FRAME_BYTES_MAX ? QUORUM_FRAME_BYTES_MAX : limit;
}

static struct node_tls *tls_of(const struct server *s, const char *listener)
{
    return s->opts.tls ? s->opts.tls->find(s->opts.tls, listener) : NULL;
}

static void secure_outgoing(struct server *s)
{
    const struct server_config *c = s->config;
    s->to_controllers.listener = c->controller_listener_names[0];
    s->to_controllers.protocol = (int16_t)c->controller_security;
    s->to_controllers.tls = tls_of(s, s->to_controllers.listener);
    if (!c->is_broker) { // a controller probes brokers with the only credentials that it has
        s->to_brokers = s->to_controllers;
        s->to_brokers.listener =
            (const char *)config_values_get(&c->values, "inter.broker.listener.name").data;
        return;
    }
    s->to_brokers.listener = c->inter_broker_listener;
    s->to_brokers.protocol = (int16_t)server_config_listener(c, c->inter_broker_listener)->security;
    s->to_brokers.tls = tls_of(s, c->inter_broker_listener);
}

static int open_listener(struct server *s, struct server_listener *l, struct errmsg *msg)
{
    bool controller = l->request.controller;
    struct node_listen_opts o = {
        .host = (const char *)l->config->host.data,
        .port = l->config->port,
        .backlog = s->config->listen_backlog,
        .tls = tls_of(s, l->request.name),
        .open_to = server_config_open_to(s->config, l->config),
        .loops = controller ? &s->controller_loop : s->data_loops,
        .loops_count = controller ? 1 : s->data_loops_count,
        .limits = {.frame_bytes_max = frame_limit(s, controller),
                   .idle_ms = s->config->connection_idle_ms > 0 && s->config->connection_idle_ms < UINT32_MAX
                                  ? (uint32_t)s->config->connection_idle_ms
                                  : 0},
        .magic = controller ? QUORUM_MAGIC : 0,
        .accept_delay = server_quotas_accept_delay,
        .accept = controller ? accept_controller : accept_broker,
        .accept_magic = controller ? accept_quorum : NULL,
        .data = l};
    if (l->request.login)
        l->request.login->frame_bytes = o.limits.frame_bytes_max;
    int err = node_listen(s->node, &o, &l->socket, msg);
    if (err != 0)
        err_prefix(msg, "listener " SLICE_FMT, SLICE_ARG(l->config->name));
    return err;
}

// Ports that were left to the system become known when the listeners are open.
static void note_ports(struct server *s)
{
    for (uint32_t i = 0; i < s->config->advertised_count; i++) {
        s->advertised[i] = s->config->advertised[i];
        if (s->advertised[i].port == 0)
            s->advertised[i].port = server_listener_port(s, (const char *)s->advertised[i].name.data);
    }
    uint32_t count = s->config->controller_advertised_count;
    s->controller_endpoints =
        mem_dup(s->config->controller_advertised, (count + 1) * sizeof *s->controller_endpoints);
    for (struct config_endpoint *e = s->controller_endpoints; e < s->controller_endpoints + count; e++)
        if (e->port == 0)
            e->port = server_listener_port(s, (const char *)e->name.data);
}

// ---- where controllers may be ---------------------------------------------------------------------------
static void add_place(struct server *s, node_id id, struct slice host, uint16_t port)
{
    struct controller_endpoint *p = &s->places[s->places_count];
    if (s->places_count == SERVER_ENDPOINTS_MAX || host.len == 0 || host.len >= sizeof p->host || port == 0)
        return;
    *p =
        (struct controller_endpoint){.id = id, .port = port, .fixed = id >= 0 && s->config->voters_count > 0};
    memcpy(p->host, host.data, host.len);
    s->places_count++;
}

static void gather_places(struct server *s)
{
    // A static voter reaches itself through the list too, provided that it listens at that address.
    for (uint32_t i = 0; i < s->config->voters_count; i++)
        if (s->config->voters[i].id == s->config->id &&
            s->config->voters[i].port == s->controller_endpoints->port &&
            endpoint_is_wildcard(s->config->controller_listener->host))
            add_place(s, s->config->id, s->config->voters[i].host, s->config->voters[i].port);
    if (s->config->is_controller && s->places_count == 0)
        add_place(s, s->config->id, s->controller_endpoints->host, s->controller_endpoints->port);
    for (uint32_t i = 0; i < s->config->voters_count; i++)
        if (!s->config->is_controller || s->config->voters[i].id != s->config->id)
            add_place(s, s->config->voters[i].id, s->config->voters[i].host, s->config->voters[i].port);
    for (uint32_t i = 0; i < s->config->bootstrap_count; i++)
        add_place(s, -1, s->config->bootstrap[i].host, s->config->bootstrap[i].port);
}

// ---- create ---------------------------------------------------------------------------------------------
void server_size_budget(const struct server_config *config, uint64_t machine_bytes, struct budget *out)
{
    budget_init(out, &(struct budget_opts){.machine_bytes = machine_bytes,
                                           .total_bytes = config->memory_budget_bytes,
                                           .frames_bytes = config->frame_memory_bytes});
}

void server_budget_loop(struct server *s, struct request_loop *loop)
{
    request_loop_set_budget(loop, &s->budget.shares[BUDGET_REQUESTS],
                            s->data_loops_count + s->config->is_controller);
}

static void fill_broker(struct server *s, uint64_t machine_bytes)
{
    const struct server_config *c = s->config;
    uint64_t backlog_bytes = c->dir_backlog_bytes > 0
                                 ? c->dir_backlog_bytes
                                 : write_behind_default_limit(machine_bytes, (unsigned)c->log_dirs_count);
    struct broker *b = &s->broker;
    b->node = s->node;
    b->vfs = s->opts.fs;
    b->log = s->log;
    b->config = c;
    b->suspects = &s->suspects;
    for (int use = 0; use < BUDGET_USES; use++)
        b->budget[use] = &s->budget.shares[use];
    b->tls = s->opts.tls;
    b->start_check = s->opts.start_check;
    b->peer_security = &s->to_brokers;
    b->env.ops = server_broker_ops();
    b->ops_data = s;
    b->pool_short = s->pool_short;
    b->pool_read = pool_create_sized(s->node, POOL_READ, b->threads.read_threads);
    b->pool_unpack = pool_create_sized(s->node, POOL_UNPACK, b->threads.cores);
    b->pool_failover = pool_create_sized(s->node, POOL_FAILOVER, b->threads.failover_threads);
    b->pool_load = pool_create_sized(s->node, POOL_LOAD, b->threads.load_threads);
    b->pool_long = s->pool_long;
    b->env.disk_stats = s->opts.disk_stats;
    store_identity_open(b, s->opts.store);
    b->settings = (struct broker_settings){.config = &c->values,
                                           .id = c->id,
                                           .cluster_id = s->cluster_id,
                                           .rack = c->rack,
                                           .open_files_max = s->opts.open_files_max,
                                           .file_lender = {s->opts.lend_files, s->opts.data},
                                           .log_dirs = c->log_dirs,
                                           .log_dir_ids = s->log_dir_ids,
                                           .log_dirs_count = c->log_dirs_count,
                                           .metadata_log_dir = c->metadata_log_dir,
                                           .is_controller = c->is_controller,
                                           .auto_create_topics = c->auto_create_topics,
                                           .num_partitions = c->num_partitions,
                                           .fetch_max_bytes = c->fetch_max_bytes,
                                           .fetch_sessions_max = c->fetch_sessions_max,
                                           .request_partitions_max = c->request_partitions_max,
                                           .replica_lag_time_ms_max = c->replica_lag_time_ms_max,
                                           .ack_lease = {c->quick_fencing_ms, c->broker_session_ms},
                                           .log_retention_check_ms = c->log_retention_check_ms,
                                           .high_watermark_checkpoint_ms = c->high_watermark_checkpoint_ms,
                                           .recovery_point_checkpoint_ms = c->recovery_point_checkpoint_ms,
                                           .log_start_checkpoint_ms = c->log_start_checkpoint_ms,
                                           .flush_scheduler_ms = c->flush_scheduler_ms,
                                           .file_delete_delay_ms = c->file_delete_delay_ms,
                                           .dir_stall_ms = c->dir_stall_ms,
                                           .dir_backlog_bytes = backlog_bytes,
                                           .sync_point_ms = c->sync_point_ms,
                                           .journal_bytes = c->journal_bytes,
                                           .rack_aware_reads = c->rack_aware_reads,
                                           .unstable_api_versions = c->unstable_api_versions};
}

static void fill_controller(struct server *s)
{
    const struct server_config *c = s->config;
    uint32_t grace_seconds = c->rebalance_check_seconds < BALANCE_GRACE_SECONDS ? c->rebalance_check_seconds
                                                                                : BALANCE_GRACE_SECONDS;
    s->validator = config_view_validator(c);
    s->controller_opts = (struct controller_opts){
        .id = c->id,
        .cluster_id = slice_str(s->cluster_id),
        .num_partitions = c->num_partitions,
        .replication_factor = (int16_t)server_config_if_set(c, "default.replication.factor"),
        .min_insync_replicas = server_config_if_set(c, "min.insync.replicas"),
        .unclean_election = c->unclean_election,
        .delete_topics = c->delete_topics,
        .has_object_store = s->opts.store != NULL,
        .session_timeout_ms = c->broker_session_ms,
        .balance_grace_ms = grace_seconds * 1000,
        .recovery_wait_ms = c->recovery_wait_ms,
        .local_broker = s->incarnation,
        .imbalance_limit = c->imbalance_percent / 100.0,
        .configs = s->validator,
        .authorizer = c->authorizer ? &s->authorizer : NULL,
        .own_logins = s->own_logins};
}

static bool is_log_dir(const struct server_config *c, const char *dir)
{
    for (uint32_t i = 0; i < c->log_dirs_count; i++)
        if (strcmp(c->log_dirs[i], dir) == 0)
            return true;
    return false;
}

// All directories are inspected before any is opened, so that a refusal leaves the whole node as it was.
static int refuse_foreign_data(struct server *s, struct errmsg *msg)
{
    const struct server_config *c = s->config;
    char *log = path_join(c->metadata_log_dir, "__cluster_metadata-0");
    bool may_be_kafkas = c->is_controller && !broker_copy_exists(s->opts.fs, log, s->opts.metadata_dir_id);
    mem_free(log);
    int err = may_be_kafkas ? kafka_quorum_check(s->opts.fs, c->metadata_log_dir, msg) : 0;
    for (uint32_t i = 0; err == 0 && c->is_broker && i < c->log_dirs_count; i++)
        err = log_foreign_check(s->opts.fs, c->log_dirs[i], msg);
    return err;
}

// A metadata directory that no log_dir locks is locked here.
static int lock_metadata_dir(struct server *s, struct errmsg *msg)
{
    if (!s->config->is_controller ||
        (s->config->is_broker && is_log_dir(s->config, s->config->metadata_log_dir)))
        return 0;
    char *path = path_join(s->config->metadata_log_dir, ".lock");
    int err = s->opts.fs->ops->lock(s->opts.fs, path, &s->metadata_lock);
    if (err != 0)
        err = err_set(msg, err,
                      err == ERR_LOCKED ? "%s is held by another process: is this node already running?"
                                        : "%s: cannot be locked",
                      path);
    mem_free(path);
    return err;
}

int server_create(const struct server_opts *opts, struct server **out, struct errmsg *msg)
{
    struct server *s = mem_zalloc(sizeof *s);
    const struct server_config *c = opts->config;
    s->opts = *opts;
    s->config = c;
    s->node = opts->node;
    s->log = opts->log;
    s->cluster_id = mem_strdup(opts->cluster_id);
    s->log_dir_ids = mem_dup(opts->log_dir_ids, c->log_dirs_count * sizeof *s->log_dir_ids);
    s->advertised = mem_calloc(c->advertised_count + 1, sizeof *s->advertised);
    atomic_store(&s->active_controller, -1);
    server_size_budget(c, opts->machine_bytes, &s->budget);
    mutex_init(&s->mail_lock, LOCK_IMAGE_MAIL);
    s->reach = server_create_reach(s);
    s->watchdog = watchdog_create(s);
    s->opts.fs = watchdog_fs(s->watchdog);
    server_init_authorizer(s);
    s->broker.threads = thread_plan_make(c, opts->cores, opts->machine_bytes);
    if (opts->data_loops > 0)
        s->broker.threads.data_loops = opts->data_loops;
    s->pool_short = pool_create_sized(s->node, POOL_SHORT, s->broker.threads.short_threads);
    suspects_init(&s->suspects, c->failover_hold_ms, c->failover_linger_ms);
    s->incarnation = c->is_broker ? uuid_random(s->node) : UUID_ZERO;
    int err = server_sasl_create(s, msg);
    err = err ? err : refuse_foreign_data(s, msg);
    err = err ? err : lock_metadata_dir(s, msg);
    if (err == 0 && c->is_broker) {
        s->pool_long = pool_create(s->node, POOL_LONG);
        s->broker_loop = node_loop_create(s->node, "broker");
        s->data_loops_count = s->broker.threads.data_loops;
        s->data_loops = mem_calloc(s->data_loops_count, sizeof *s->data_loops);
        for (unsigned i = 0; i < s->data_loops_count; i++) {
            char name[16] = "data-0";
            if (i > 0)
                (void)snprintf(name, sizeof name, "data-%02u", i);
            s->data_loops[i] = node_loop_create(s->node, name);
        }
        fill_broker(s, opts->machine_bytes);
        err = broker_init(&s->broker, s->data_loops, s->data_loops_count, msg);
        s->broker_ready = err == 0;
        if (s->broker_ready) {
            upkeep_create(&s->broker);
            for (unsigned i = 0; i < s->data_loops_count; i++)
                server_budget_loop(s, &s->broker.loops[i].requests);
            group_service_create(&s->broker);
            txn_service_create(&s->broker);
            share_state_service_create(&s->broker);
            share_leader_create(&s->broker);
        }
    }
    if (err == 0 && c->is_controller) {
        s->pool_raft = pool_create(s->node, POOL_RAFT_LOG);
        s->controller_loop = node_loop_create(s->node, "controller");
        fill_controller(s);
        s->controller_requests_list[0] = &s->controller_requests;
    }
    if (err != 0) {
        server_free(s);
        return err;
    }
    *out = s;
    return 0;
}

// ---- start and stop -------------------------------------------------------------------------------------
static void start_broker_task(struct node_task *t)
{
    server_broker_start(FROM(t, start_broker));
}

static void start_controller_task(struct node_task *t)
{
    server_controller_start(FROM(t, start_controller));
}

static void stop_broker_task(struct node_task *t)
{
    server_broker_stop(FROM(t, stop_broker));
}

static void stop_controller_task(struct node_task *t)
{
    server_controller_stop(FROM(t, stop_controller));
}

static int open_history(struct server *s, struct errmsg *msg)
{
    const struct metadata_history_opts opts = {.config = s->config,
                                               .node = s->node,
                                               .loop = s->broker_loop,
                                               .pool = s->pool_short,
                                               .fs = s->opts.fs,
                                               .log = s->log,
                                               .replicas = s->broker.replicas,
                                               .heartbeats = &s->heartbeats,
                                               .forwards = &s->forwards,
                                               .isr_changes = &s->isr_changes,
                                               .metadata = &s->metadata};
    return metadata_history_open(&opts, &s->history, msg);
}

int server_start(struct server *s, struct errmsg *msg)
{
    secure_outgoing(s);
    s->copies = server_copies_create(s);
    int err = s->broker_loop ? open_history(s, msg) : 0;
    if (err != 0)
        return err;
    s->listeners_count = s->config->listeners_count;
    s->listeners = mem_calloc(s->listeners_count + 1, sizeof *s->listeners);
    for (uint32_t i = 0; i < s->listeners_count; i++) {
        struct server_listener *l = &s->listeners[i];
        prepare_listener(s, l, &s->config->listeners[i]);
        server_quotas_add_listener(s, l);
        err = open_listener(s, l, msg);
        if (err != 0)
            return err;
    }
    note_ports(s);
    gather_places(s);
    server_voters_init(s);
    server_sasl_start(s);
    server_metadata_init(s);
    s->start_broker.run = start_broker_task;
    s->start_controller.run = start_controller_task;
    s->stop_broker.run = stop_broker_task;
    s->stop_controller.run = stop_controller_task;
    if (s->controller_loop)
        node_loop_post(s->controller_loop, &s->start_controller);
    if (s->broker_loop)
        node_loop_post(s->broker_loop, &s->start_broker);
    watchdog_start(s->watchdog);
    return 0;
}

void server_stop(struct server *s)
{
    server_sasl_stop(s);
    store_cancel(s->broker.store);
    watchdog_stop(s->watchdog);
    if (s->broker_loop)
        node_loop_post(s->broker_loop, &s->stop_broker);
    else
        node_loop_post(s->controller_loop, &s->stop_controller);
}

void server_free(struct server *s)
{
    watchdog_end_timing(s->watchdog);
    share_leader_free(&s->broker);
    share_state_service_free(&s->broker);
    txn_service_free(&s->broker);
    group_service_free(&s->broker);
    replica_fetchers_free(s->fetchers);
    mirror_service_free(s->broker.mirrors);
    tier_free(s->broker.tier);
    // After a registration that may have succeeded, the old epoch would pass for an old copy of the disk.
    if (s->broker_ready && s->registration_in_doubt)
        atomic_store(&s->broker.epoch, -1);
    else if (s->broker_ready && atomic_load(&s->broker.epoch) < 0)
        atomic_store(&s->broker.epoch, LOG_DIR_SAME_EPOCH); // never registered
    if (s->broker_ready) {
        upkeep_destroy(&s->broker);
        broker_fini(&s->broker);
    }
    store_identity_close(&s->broker);
    if (s->controller)
        controller_node_free(s->controller);
    if (s->metadata_lock)
        vfs_file_unref(s->metadata_lock);
    if (s->metadata_dir_owned && s->metadata_dir)
        log_dir_drop(s->metadata_dir);
    if (s->metadata_files)
        file_cache_free(s->metadata_files);
    controller_channel_free(s->heartbeats);
    controller_channel_free(s->forwards);
    controller_channel_free(s->isr_changes);
    latency_meter_free(s->latency_meter);
    isr_proposals_free(s->proposals);
    mem_free(s->stop_review);
    server_failover_free(s);
    log_reports_free(s->log_reports);
    load_reports_free(s->load_reports);
    controller_channel_free(s->metadata);
    controller_channel_free(s->registrations);
    server_observer_free(s);
    listener_check_free(s->listener_check);
    voter_directory_free(s->voters);
    if (s->producer_ids)
        producer_ids_free(s->producer_ids);
    if (s->dirs)
        dir_assignments_free(s->dirs);
    if (s->forwarder)
        forwarder_free(s->forwarder);
    if (s->controller)
        request_loop_fini(&s->controller_requests);
    for (uint32_t i = 0; i < s->listeners_count; i++)
        mem_free(s->listeners[i].loops);
    server_quotas_fini(&s->broker_quotas);
    server_quotas_fini(&s->controller_quotas);
    mem_free(s->lifecycle_dirs);
    mem_free(s->lifecycle_epochs);
    server_copies_free(s->copies);
    metadata_history_free(s->history);
    image_applier_free(s->applier);
    image_unref(s->published);
    image_unref(s->tls_image);
    image_unref(s->mail);
    image_unref(s->newest);
    liveness_check_client_free(s->liveness_check);
    server_forget_peers(s);
    mutex_fini(&s->mail_lock);
    suspects_fini(&s->suspects);
    server_sasl_free(s);
    watchdog_free(s->watchdog);
    reach_free(s->reach);
    mem_free(s->listeners);
    mem_free(s->data_loops);
    mem_free(s->validator);
    mem_free(s->advertised);
    mem_free(s->controller_endpoints);
    mem_free(s->log_dir_ids);
    mem_free(s->cluster_id);
    used_rights_free(s->authorizer.used);
    mem_free(s);
}
