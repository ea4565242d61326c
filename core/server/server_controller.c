// SPDX-License-Identifier: Apache-2.0
// The controller half's place in the assembly: its start and end on the controller loop, and where its images
// go.
#include "core/server/request/limits.h"
#include "core/server/server_priv.h"

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/server/active/quorum_search.h"
#include "core/server/controller_client/listener_check.h"
#include "core/server/replica_manager/replica_manager.h"

#define UNCLEAN_INTERVAL_MS 300000 // how often leaderless partitions are looked at, as in Kafka
#define ANSWER_MS 5000             // a silent active controller is given up after this

// ---- images ---------------------------------------------------------------------------------------------
static void mail_task(struct node_task *t)
{
    struct server *s = (struct server *)(void *)((char *)t - offsetof(struct server, mail_task));
    atomic_store(&s->mail_posted, false);
    mutex_lock(&s->mail_lock);
    struct image *image = s->mail;
    s->mail = NULL;
    mutex_unlock(&s->mail_lock);
    if (image)
        server_take_quorum_image(s, image);
    image_unref(image);
}

// To the broker half of a combined node: the newest image, once per turn.
static void mail_image(struct server *s, struct image *image)
{
    mutex_lock(&s->mail_lock);
    image_unref(s->mail);
    s->mail = image_ref(image);
    mutex_unlock(&s->mail_lock);
    if (!atomic_exchange(&s->mail_posted, true))
        node_loop_post(s->broker_loop, &s->mail_task);
}

static void on_image(void *data, struct image *image)
{
    struct server *s = data;
    server_set_kraft_version(s, quorum_kraft_version(controller_node_quorum(s->controller)));
    server_recheck_peers(s, image);
    if (s->broker_loop)
        mail_image(s, image);
    else
        tls_config_follow(s->opts.tls, s->config->id, image, &s->tls_image);
    if (!s->broker_loop) {
        liveness_check_client_update(s->liveness_check, image);
        listener_check_image(s->listener_check, image);
        login_reports_image(s->login_reports, image);
    }
    if (s->registration)
        controller_registration_image(s->registration, image);
    if (!s->broker_loop && !s->controller_announced && image_metadata_version(image) > 0) {
        s->controller_announced = true;
        if (s->opts.running)
            s->opts.running(s->opts.data);
    }
}

static void on_leader(void *data, node_id leader, leader_epoch epoch)
{
    struct server *s = data;
    if (s->registrations)
        controller_channel_follow(s->registrations, leader);
    server_note_leader(s, leader, epoch);
    problem_watch_note_leader(&s->controller_watch);
    if (s->search)
        quorum_search_note_leader(s->search);
}

// ---- the end --------------------------------------------------------------------------------------------
// Connections live until the loops end: what still comes in on them finds no controller and is refused.
static void on_stopped(void *data)
{
    struct server *s = data;
    for (uint32_t i = 0; i < s->listeners_count; i++)
        s->listeners[i].request.controller_node = NULL;
    controller_node_destroy(s->controller);
    s->opts.stopped(s->opts.data);
}

void server_controller_stop(struct server *s)
{
    atomic_store(&s->controller_accepts, false);
    problem_watch_stop(&s->controller_watch);
    liveness_check_client_stop(s->liveness_check);
    server_observer_stop(s);
    quorum_search_free(s->search);
    s->search = NULL;
    if (s->membership)
        controller_membership_free(s->membership);
    s->membership = NULL;
    if (s->registration)
        controller_registration_free(s->registration);
    if (!s->broker_loop) {
        listener_check_stop(s->listener_check);
        login_reports_free(s->login_reports);
        s->login_reports = NULL;
    }
    if (s->registrations)
        controller_channel_close(s->registrations);
    s->registration = NULL;
    for (uint32_t i = 0; i < s->listeners_count; i++)
        if (s->listeners[i].request.controller && s->listeners[i].socket)
            node_listener_close(s->listeners[i].socket);
    if (s->controller)
        controller_node_shutdown(s->controller);
    else
        s->opts.stopped(s->opts.data);
}

// ---- the start ------------------------------------------------------------------------------------------
static void copy_text(char *to, size_t size, struct slice from)
{
    size_t n = from.len < size ? from.len : size - 1;
    memcpy(to, from.data, n);
    to[n] = 0;
}

static struct quorum_voter *static_voters(struct server *s)
{
    const struct server_config *c = s->config;
    struct quorum_voter *v = mem_calloc(c->voters_count + 1, sizeof *v);
    for (uint32_t i = 0; i < c->voters_count; i++) {
        v[i].id = c->voters[i].id;
        v[i].endpoints_count = 1;
        copy_text(v[i].endpoints[0].name, sizeof v[i].endpoints[0].name,
                  slice_str(c->controller_listener_names[0]));
        copy_text(v[i].endpoints[0].host, sizeof v[i].endpoints[0].host, c->voters[i].host);
        v[i].endpoints[0].port = c->voters[i].port;
    }
    return v;
}

static struct quorum_endpoint *configured_addresses(const struct server *s)
{
    struct quorum_endpoint *addresses = mem_calloc(s->places_count + 1, sizeof *addresses);
    for (unsigned i = 0; i < s->places_count; i++) {
        copy_text(addresses[i].host, sizeof addresses[i].host, slice_str(s->places[i].host));
        addresses[i].port = s->places[i].port;
    }
    return addresses;
}

static void set_own_endpoints(const struct server *s, struct quorum_opts *q)
{
    for (uint32_t i = 0; i < s->config->controller_advertised_count && i < QUORUM_ENDPOINTS_MAX; i++) {
        struct quorum_endpoint *e = &q->endpoints[q->endpoints_count++];
        copy_text(e->name, sizeof e->name, s->controller_endpoints[i].name);
        copy_text(e->host, sizeof e->host, s->controller_endpoints[i].host);
        e->port = s->controller_endpoints[i].port;
    }
}

static void register_controller(struct server *s, const struct quorum_opts *q)
{
    s->registrations = server_open_channel(s, s->controller_loop, "registration", ANSWER_MS, NULL);
    struct controller_registration_opts o = {.node = s->node,
                                             .loop = s->controller_loop,
                                             .log = s->log,
                                             .channel = s->registrations,
                                             .id = s->config->id,
                                             .file = &s->config->values,
                                             .boot_id = vfs_boot_id(s->opts.fs),
                                             .is_separate = !s->config->is_broker,
                                             .rack = s->config->rack,
                                             .endpoints = s->controller_endpoints,
                                             .endpoints_count = s->config->controller_advertised_count};
    s->registration = controller_registration_create(&o);
    if (!s->broker_loop)
        server_report_logins(s, s->controller_loop, s->registrations);
    struct controller_membership_opts m = {.loop = s->controller_loop,
                                           .log = s->log,
                                           .quorum = controller_node_quorum(s->controller),
                                           .channel = s->registrations,
                                           .id = s->config->id,
                                           .directory_id = s->opts.metadata_dir_id,
                                           .cluster_id = s->cluster_id,
                                           .endpoints = q->endpoints,
                                           .endpoints_count = q->endpoints_count,
                                           .may_join = server_observer_may_join,
                                           .data = s,
                                           .auto_join = s->config->auto_join};
    s->membership = controller_membership_create(&m);
}

void server_controller_start(struct server *s)
{
    s->mail_task.run = mail_task;
    const struct server_config *c = s->config;
    struct errmsg msg = {.text = ""};
    server_identity_check(s);
    if (!c->is_broker)
        (void)server_identity_reclaim(s);
    char *dir = path_join(c->metadata_log_dir, "__cluster_metadata-0");
    struct quorum_voter *voters = c->voters_count > 0 ? static_voters(s) : NULL;
    struct quorum_endpoint *addresses = configured_addresses(s);
    struct quorum_opts q = {.node = s->node,
                            .loop = s->controller_loop,
                            .raft_log = s->pool_raft,
                            .security = &s->to_controllers,
                            .short_pool = s->pool_short,
                            .fs = s->opts.fs,
                            .dir = dir,
                            .cluster_id = s->cluster_id,
                            .id = c->id,
                            .directory_id = s->opts.metadata_dir_id,
                            .static_voters = voters,
                            .static_voters_count = c->voters_count,
                            .addresses = addresses,
                            .addresses_count = s->places_count,
                            .disk_replaced = s->opts.disk_replaced,
                            .peers_are_authorized = c->authorizer,
                            .election_timeout_ms = c->election_timeout_ms,
                            .silence_ms = c->quick_election_ms,
                            .snapshot_bytes = c->snapshot_bytes,
                            .snapshot_interval_ms = c->snapshot_interval_ms,
                            .segment_bytes = c->metadata_segment_bytes,
                            .retention_bytes = c->metadata_retention_bytes,
                            .retention_ms = c->metadata_retention_ms,
                            .reserve_bytes = METADATA_RESERVE_BYTES,
                            .log = s->log};
    set_own_endpoints(s, &q);
    q.has_broker = c->is_broker;
    struct controller_node_opts o = {
        .node = s->node,
        .loop = s->controller_loop,
        .log = s->log,
        .quorum = &q,
        .to_brokers = &s->to_brokers,
        .reach = s->reach,
        .controller = &s->controller_opts,
        .config = c,
        .idle_noop_ms = c->metadata_idle_ms,
        .balance_interval_ms = c->auto_rebalance ? c->rebalance_check_seconds * 1000 : 0,
        .unclean_interval_ms = UNCLEAN_INTERVAL_MS,
        .tls = c->is_broker ? NULL : s->opts.tls,
        .start_check = c->is_broker ? NULL : s->opts.start_check,
        .requests_budget = c->is_broker ? NULL : &s->budget.shares[BUDGET_REQUESTS],
        .on_image = on_image,
        .quick_fencing_ms = c->quick_fencing_ms,
        .on_leader = on_leader,
        .on_cut_off = server_note_cut_off,
        .on_clone = server_identity_give_up,
        .on_voters = server_voters_from_quorum,
        .stopped = on_stopped,
        .data = s};
    int err = controller_node_create(&o, &s->controller, &msg);
    mem_free(dir);
    mem_free(voters);
    mem_free(addresses);
    if (err != 0)
        node_stop(s->node, "the controller cannot start: %s", msg.text[0] ? msg.text : err_text(err));
    if (s->broker_ready)
        replica_manager_set_stored_end(s->broker.replicas,
                                       quorum_log_end(controller_node_quorum(s->controller)));
    request_loop_init(&s->controller_requests, s->controller_loop, NULL, s->log);
    server_budget_loop(s, &s->controller_requests);
    for (uint32_t i = 0; i < s->listeners_count; i++)
        if (s->listeners[i].request.controller)
            s->listeners[i].request.controller_node = s->controller;
    server_sasl_load_credentials(s);
    server_set_kraft_version(s, quorum_kraft_version(controller_node_quorum(s->controller)));
    register_controller(s, &q);
    server_observer_start(s);
    server_voters_from_quorum(s);
    s->search = quorum_search_start(s->controller, s->voters);
    problem_watch_controller(&s->controller_watch, s->controller_loop, s->controller, s->registrations,
                             s->log);
    atomic_store(&s->controller_accepts, true);
}
