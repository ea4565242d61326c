// SPDX-License-Identifier: Apache-2.0
// Whole nodes in the simulated world, and their client.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/base/bytes.h"
#include "core/base/strbuf.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/update_raft_voter_request.h"
#include "core/protocol/gen/update_raft_voter_response.h"
#include "core/protocol/header.h"
#include "tests/sim/cluster/format.h"
#include "tests/unit/core/server/node_fixture.h"

#define DIAL_MS 1000 // the client's patience with a dial

// ---- formatting -----------------------------------------------------------------------------------------
static void write_properties(struct nodes *n, struct sim_node *s)
{
    struct strbuf b;
    char host[16];
    (void)snprintf(host, sizeof host, "n%d", s->id);
    struct node_listeners l = {.id = s->id,
                               .host = host,
                               .broker = (s->roles & ROLE_BROKER) != 0,
                               .controller = (s->roles & ROLE_CONTROLLER) != 0,
                               .broker_port = BROKER_PORT,
                               .controller_port = CONTROLLER_PORT,
                               .dirs_count = n->dirs_count};
    strbuf_init(&b);
    format_properties(&b, &l);
    strbuf_add_str(&b, "controller.quorum.bootstrap.servers=");
    for (unsigned i = 0, k = 0; i < n->count; i++)
        if (n->node[i].roles & ROLE_CONTROLLER)
            strbuf_printf(&b, "%sn%d:%d", k++ ? "," : "", n->node[i].id, CONTROLLER_PORT);
    if (!n->extra ||
        !strstr(n->extra, "kraft.log.journal.bytes")) // the simulated disk copies it at each crash
        strbuf_add_str(&b, "\nkraft.log.journal.bytes=1048576");
    strbuf_printf(&b, "\n%s\n", n->extra ? n->extra : "");
    (void)snprintf(s->properties, sizeof s->properties, "%s", strbuf_text(&b));
    strbuf_fini(&b);
}

struct format_call {
    struct nodes *n;
    struct sim_node *s;
};

static void format_node(void *data)
{
    struct format_call *c = data;
    struct errmsg msg = {.text = ""};
    struct quorum_voter *voters = calloc(NODES_MAX, sizeof *voters);
    struct node_format f = {.id = c->s->id,
                            .cluster_id = CLUSTER_ID,
                            .dirs_count = c->n->dirs_count,
                            .dirs = {c->s->dirs[0], c->s->dirs[1]},
                            .controller = (c->s->roles & ROLE_CONTROLLER) != 0,
                            .dynamic = true,
                            .voters = voters};
    for (unsigned i = 0; i < c->n->count; i++) {
        const struct sim_node *v = &c->n->node[i];
        char host[16];
        (void)snprintf(host, sizeof host, "n%d", v->id);
        if (v->roles & ROLE_CONTROLLER)
            voters[f.voters_count++] = format_voter(v->id, v->dirs[0], host, CONTROLLER_PORT);
    }
    int err = format_node_dirs(world_host_fs(c->s->host), &f, &msg);
    free(voters);
    if (err != 0)
        fail_msg("format of node %d: %s %s", c->s->id, err_text(err), msg.text);
}

static void add_node(struct nodes *n, node_id id, int roles)
{
    struct sim_node *s = &n->node[n->count++];
    char name[16];
    (void)snprintf(name, sizeof name, "n%d", id);
    *s = (struct sim_node){.all = n, .id = id, .roles = roles, .host = world_host_new(n->world, name)};
    for (uint8_t i = 0; i < 2; i++) {
        s->dirs[i].b[0] = (uint8_t)(7 + i);
        s->dirs[i].b[15] = (uint8_t)id;
    }
}

static void make_client(void *data)
{
    struct nodes *n = data;
    n->client_loop = node_loop_create(world_host_node(n->client_host), "client");
}

void nodes_init(struct nodes *n, uint64_t seed, unsigned controllers, unsigned brokers, bool combined,
                const char *extra)
{
    nodes_init_dirs(n, seed, controllers, brokers, combined, extra, 1);
}

void nodes_init_dirs(struct nodes *n, uint64_t seed, unsigned controllers, unsigned brokers, bool combined,
                     const char *extra, unsigned dirs_count)
{
    memset(n, 0, sizeof *n);
    n->dirs_count = dirs_count;
    n->world = world_new(seed);
    n->extra = extra;
    arena_init(&n->arena);
    for (unsigned i = 0; i < controllers; i++)
        add_node(n, (node_id)i + 1, ROLE_CONTROLLER | (combined ? ROLE_BROKER : 0));
    for (unsigned i = 0; i < brokers; i++)
        add_node(n, (node_id)i + 11, ROLE_BROKER);
    for (unsigned i = 0; i < n->count; i++) {
        write_properties(n, &n->node[i]);
        struct format_call c = {n, &n->node[i]};
        struct node *node = world_boot(n->node[i].host);
        assert_true(world_call(node, format_node, &c));
        world_crash(n->node[i].host, false);
    }
    n->client_host = world_host_new(n->world, "client");
    assert_true(world_call(world_boot(n->client_host), make_client, n));
}

void nodes_free(struct nodes *n)
{
    free((void *)(uintptr_t)n->reply.data);
    arena_fini(&n->arena);
    world_free(n->world);
}

struct sim_node *nodes_get(struct nodes *n, node_id id)
{
    for (unsigned i = 0; i < n->count; i++)
        if (n->node[i].id == id)
            return &n->node[i];
    fail_msg("there is no node %d", id);
    return NULL;
}

// ---- life -----------------------------------------------------------------------------------------------
static void on_running(void *data)
{
    ((struct sim_node *)data)->running = true;
}

static void on_stopped(void *data)
{
    ((struct sim_node *)data)->stopped = true;
}

static void start_server(void *data)
{
    struct sim_node *s = data;
    struct errmsg msg = {.text = ""};
    struct config_values values;
    config_values_init(&values);
    int err = config_values_add_file(&values, slice_str(s->properties), &msg);
    if (err == 0)
        err = server_config_make(&values, NULL, &s->config, &msg);
    if (err != 0)
        fail_msg("configuration of node %d: %s", s->id, msg.text);
    config_values_fini(&values);
    if (s->all->metadata_segment_bytes)
        s->config->metadata_segment_bytes = s->all->metadata_segment_bytes;
    struct server_opts o = {.node = world_host_node(s->host),
                            .fs = world_host_fs(s->host),
                            .config = s->config,
                            .data_loops = 1,
                            .store = s->all->store,
                            .cluster_id = CLUSTER_ID,
                            .log_dir_ids = s->dirs,
                            .metadata_dir_id = s->dirs[0],
                            .running = on_running,
                            .stopped = on_stopped,
                            .data = s};
    s->create_error = server_create(&o, &s->server, &msg);
    if (s->create_error == 0)
        s->create_error = server_start(s->server, &msg);
    if (s->create_error != 0)
        fail_msg("node %d does not start: %s", s->id, msg.text);
}

void node_start(struct sim_node *s)
{
    s->running = s->stopped = false;
    s->server = NULL;
    world_host_forget_stop(s->host);
    struct node *node = world_boot(s->host);
    if (!world_call(node, start_server, s))
        fail_msg("node %d stopped itself: %s", s->id, world_host_stopped(s->host));
}

void node_crash(struct sim_node *s, bool machine)
{
    world_crash(s->host, machine);
    s->server = NULL;
    s->running = false;
}

static void stop_server(void *data)
{
    server_stop(((struct sim_node *)data)->server);
}

static bool has_stopped(void *data)
{
    return ((struct sim_node *)data)->stopped;
}

static void close_server(void *data)
{
    struct sim_node *s = data;
    server_free(s->server);
    server_config_free(s->config);
}

void node_end(struct sim_node *s)
{
    assert_true(world_call(world_host_node(s->host), stop_server, s));
    if (!world_run_until(s->all->world, 120000, has_stopped, s))
        fail_msg("node %d does not stop", s->id);
    assert_true(world_call_bare(world_host_node(s->host), close_server, s));
    node_crash(s, false);
}

void nodes_start_all(struct nodes *n)
{
    for (unsigned i = 0; i < n->count; i++)
        node_start(&n->node[i]);
}

static void check_alive(struct nodes *n)
{
    for (unsigned i = 0; i < n->count; i++)
        if (n->node[i].server && world_host_stopped(n->node[i].host))
            fail_msg("node %d stopped itself: %s", n->node[i].id, world_host_stopped(n->node[i].host));
}

static bool all_running(void *data)
{
    struct nodes *n = data;
    check_alive(n);
    for (unsigned i = 0; i < n->count; i++)
        if (n->node[i].server && (n->node[i].roles & ROLE_BROKER) && !n->node[i].running)
            return false;
    return true;
}

bool nodes_wait_running(struct nodes *n, uint64_t ms)
{
    return world_run_until(n->world, ms, all_running, n);
}

struct sim_node *nodes_active(struct nodes *n)
{
    for (unsigned i = 0; i < n->count; i++) {
        struct sim_node *s = &n->node[i];
        if (s->server && s->server->controller && controller_node_is_serving(s->server->controller))
            return s;
    }
    return NULL;
}

static bool has_active(void *data)
{
    check_alive(data);
    return nodes_active(data) != NULL;
}

bool nodes_wait_active(struct nodes *n, uint64_t ms)
{
    return world_run_until(n->world, ms, has_active, n);
}

// ---- images ---------------------------------------------------------------------------------------------
static const struct image *image_of(struct sim_node *s)
{
    if (!s->server)
        return NULL;
    if (s->roles & ROLE_CONTROLLER)
        return s->server->controller ? controller_node_image(s->server->controller) : NULL;
    return s->server->published;
}

struct hash_call {
    struct sim_node *s;
    struct image_hash hash;
};

static void hash_image(void *data)
{
    struct hash_call *c = data;
    c->hash = image_hash_of(image_of(c->s));
}

struct image_hash node_hash(struct sim_node *s)
{
    struct hash_call c = {.s = s};
    assert_true(world_call(world_host_node(s->host), hash_image, &c));
    return c.hash;
}

log_offset node_offset(struct sim_node *s)
{
    return image_of(s) ? image_offset(image_of(s)) : -1;
}

bool node_has_topic(struct sim_node *s, const char *name)
{
    return image_of(s) && image_topic_named(image_of(s), slice_str(name)) != NULL;
}

// ---- the client -----------------------------------------------------------------------------------------
static int client_frame(struct node_conn *c, uint8_t *data, size_t len)
{
    struct nodes *n = node_conn_data(c);
    uint8_t *copy = malloc(len);
    memcpy(copy, data, len);
    free((void *)(uintptr_t)n->reply.data);
    n->reply = slice_of(copy, len);
    n->answered = true;
    return 0;
}

static void client_closed(struct node_conn *c, int reason)
{
    struct nodes *n = node_conn_data(c);
    if (n->conn == c)
        n->conn = NULL;
}

static const struct node_conn_ops client_ops = {.frame = client_frame, .closed = client_closed};

static void client_dialed(struct node_conn *c, int err, void *data)
{
    struct nodes *n = data;
    n->dialed = true;
    n->conn = c;
    if (c) {
        node_conn_set_data(c, n);
        node_conn_set_ops(c, &client_ops);
    }
}

struct ask_call {
    struct nodes *n;
    uint16_t port;
    struct rope bytes;
    int16_t api, version;
    const void *body;
};

static void client_dial(void *data)
{
    struct ask_call *a = data;
    struct node_dial d = {.host = a->n->target,
                          .port = a->port,
                          .timeout_ms = DIAL_MS,
                          .limits = {.frame_bytes_max = 100 << 20},
                          .done = client_dialed,
                          .data = a->n};
    node_dial(a->n->client_loop, &d);
}

static void client_send(void *data)
{
    struct ask_call *a = data;
    struct kp_request_header h;
    struct rope body, frame;
    rope_init(&body);
    rope_init(&frame);
    kp_request_header_init(&h);
    h.request_api_key = a->api;
    h.request_api_version = a->version;
    h.correlation_id = 5;
    h.client_id = SLICE_LIT("test");
    assert_int_equal(kp_header_write_request(&body, &h), 0);
    assert_int_equal(kp_message_encode(kp_message_of_api(a->api, KP_REQUEST), a->body, &body, a->version), 0);
    uint8_t size[4];
    bytes_store_be32(size, (uint32_t)body.len);
    rope_write(&frame, size, 4);
    rope_move(&frame, &body);
    node_conn_send(a->n->conn, &frame);
    rope_clear(&frame);
}

static void client_close(void *data)
{
    struct nodes *n = data;
    if (n->conn)
        node_conn_close(n->conn, false);
    n->conn = NULL;
}

static bool is_dialed(void *data)
{
    return ((struct nodes *)data)->dialed;
}

static bool is_answered(void *data)
{
    struct nodes *n = data;
    if (n->watch)
        n->watch(n->watch_data);
    return n->answered || !n->conn;
}

void *nodes_ask(struct nodes *n, struct sim_node *to, int16_t api, int16_t version, const void *body,
                uint64_t ms)
{
    struct ask_call a = {.n = n,
                         .port = to->roles & ROLE_BROKER ? BROKER_PORT : CONTROLLER_PORT,
                         .api = api,
                         .version = version,
                         .body = body};
    struct node *client = world_host_node(n->client_host);
    (void)snprintf(n->target, sizeof n->target, "n%d", to->id);
    n->dialed = n->answered = false;
    assert_true(world_call(client, client_dial, &a));
    if (!world_run_until(n->world, ms, is_dialed, n)) {
        (void)world_run_until(n->world, DIAL_MS, is_dialed,
                              n); // else it would come in the midst of the next one
        assert_true(world_call(client, client_close, n));
    }
    if (!n->conn)
        return NULL;
    assert_true(world_call(client, client_send, &a));
    (void)world_run_until(n->world, ms, is_answered, n);
    assert_true(world_call(client, client_close, n));
    if (!n->answered)
        return NULL;
    const struct kp_message_type *type = kp_message_of_api(api, KP_RESPONSE);
    struct kp_response_header h;
    struct kp_reader r;
    uint8_t *copy = arena_dup(&n->arena, n->reply.data, n->reply.len);
    kp_reader_init(&r, slice_of(copy, n->reply.len), &n->arena, NULL);
    void *out = arena_zalloc(&n->arena, type->size);
    kp_message_init(type, out);
    assert_int_equal(kp_header_read_response(&r, kp_api_find(api), version, &h), 0);
    assert_int_equal(kp_message_decode(type, out, &r, version), 0);
    return out;
}

int nodes_create_topic(struct nodes *n, struct sim_node *to, const char *name, int32_t partitions,
                       uint64_t ms)
{
    struct kp_create_topics_request q;
    struct kp_create_topics_request_creatable_topic t;
    kp_create_topics_request_init(&q);
    kp_create_topics_request_creatable_topic_init(&t);
    t.name = slice_str(name);
    t.num_partitions = partitions;
    t.replication_factor = 1;
    q.topics = &t;
    q.topics_count = 1;
    struct kp_create_topics_response *a = nodes_ask(n, to, KP_API_CREATE_TOPICS, 7, &q, ms);
    if (!a)
        return -100;
    assert_int_equal(a->topics_count, 1);
    return a->topics[0].error_code;
}

int nodes_update_voter(struct nodes *n, struct sim_node *s, leader_epoch epoch)
{
    struct kp_update_raft_voter_request q;
    struct kp_update_raft_voter_request_listener l;
    char host[16];
    (void)snprintf(host, sizeof host, "n%d", s->id);
    kp_update_raft_voter_request_init(&q);
    kp_update_raft_voter_request_listener_init(&l);
    l.name = SLICE_LIT("CONTROLLER");
    l.host = slice_str(host);
    l.port = CONTROLLER_PORT;
    q.cluster_id = slice_str(CLUSTER_ID);
    q.current_leader_epoch = epoch;
    q.voter_id = s->id;
    q.voter_directory_id = s->dirs[0];
    q.listeners = &l;
    q.listeners_count = 1;
    q.kraft_version_feature.max_supported_version = 1;
    struct kp_update_raft_voter_response *a = nodes_ask(n, s, KP_API_UPDATE_RAFT_VOTER, 0, &q, 10000);
    return a ? a->error_code : -100;
}

struct kp_fetch_response *nodes_fetch_metadata(struct nodes *n, struct sim_node *from,
                                               struct slice cluster_id, log_offset offset, leader_epoch epoch,
                                               int32_t last_epoch, int32_t wait_ms)
{
    struct kp_fetch_request q;
    struct kp_fetch_request_fetch_topic t;
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_init(&q);
    kp_fetch_request_fetch_topic_init(&t);
    kp_fetch_request_fetch_partition_init(&p);
    q.cluster_id = cluster_id;
    q.max_wait_ms = wait_ms;
    q.topics = &t;
    q.topics_count = 1;
    t.topic_id = UUID_METADATA_TOPIC;
    t.partitions = &p;
    t.partitions_count = 1;
    p.fetch_offset = offset;
    p.current_leader_epoch = epoch;
    p.last_fetched_epoch = last_epoch;
    p.high_watermark = INT64_MAX;
    return nodes_ask(n, from, KP_API_FETCH, 17, &q, 10000);
}
