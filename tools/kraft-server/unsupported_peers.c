// SPDX-License-Identifier: Apache-2.0
// Asks other nodes, in parallel, which APIs they serve, and infers their release from that.
#include "tools/kraft-server/unsupported_peers.h"

#include <malloc.h>
#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/metadata/release.h"
#include "net/tls/context.h"
#include "raft/inspect.h"
#include "storage/format/meta_properties.h"
#include "tools/client/copy_file.h"

#define ANSWER_MS 2000 // a machine that is switched off delays the start by this long
#define THREADS_MAX 32

struct peer {
    node_id id; // -1: an address of controller.quorum.bootstrap.servers
    bool is_controller;
    const struct image_endpoint *endpoints; // the first that answers counts
    int32_t endpoints_count;
    const struct image_endpoint *unsupported_at; // where an old release has answered; NULL none
    struct image *image;                         // of a controller that had to be asked for it; NULL none
};

struct unsupported_peers {
    const struct server_config *config;
    struct arena arena;      // of the peers
    struct slice cluster_id; // null if this node is not formatted
    struct peer *items;
    size_t count;
    atomic_size_t next;  // to ask
    atomic_bool is_over; // an old node was found, or this one stops
    struct node *node;   // set once `again` runs
    pthread_t again;
};

// ---- one peer

static bool is_over(void *data)
{
    struct unsupported_peers *all = data;
    return atomic_load(&all->is_over);
}

static void *look_up(void *host)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
    bool is_known = getaddrinfo(host, NULL, &hints, &found) == 0;
    if (is_known)
        freeaddrinfo(found);
    mem_free(host);
    return is_known ? (void *)"known" : NULL;
}

// A lookup has no timeout, so a silent name server would hold up the start for minutes. The lookup is
// therefore tried on a thread that can be left behind.
static bool resolves_in_time(const char *host)
{
    pthread_t thread;
    char *copy = mem_strdup(host);
    if (pthread_create(&thread, NULL, look_up, copy) != 0) {
        mem_free(copy);
        return false;
    }
    struct timespec end;
    void *is_known = NULL;
    (void)clock_gettime(CLOCK_REALTIME, &end);
    end.tv_sec += ANSWER_MS / 1000;
    if (pthread_timedjoin_np(thread, &is_known, &end) != 0)
        (void)pthread_detach(thread);
    return is_known != NULL;
}

// ApiVersions needs no login, which a controller lacks for the listeners of brokers.
static struct kclient_conn *dial(struct unsupported_peers *all, const struct peer *p,
                                 const struct image_endpoint *e, bool logs_in,
                                 struct kclient_security *security)
{
    const struct server_config *c = all->config;
    const char *name = (const char *)e->name.data;
    struct config_endpoint listener = {
        .name = server_config_listener(c, name) ? e->name : slice_str(c->controller_listener_names[0]),
        .security = (enum security_protocol)e->security_protocol};
    if (!logs_in)
        listener.security = tls_is_used(listener.security) ? SECURITY_SSL : SECURITY_PLAINTEXT;
    const struct kclient_options options = {.client_id = "kraft-release-check",
                                            .timeout_ms = ANSWER_MS,
                                            .security = security,
                                            .is_cancelled = is_over,
                                            .context = all};
    struct kclient_conn *conn = NULL;
    struct errmsg ignored;
    if (kclient_security_of_peer(security, c, &listener, &ignored) == 0)
        (void)kclient_dial_broker(&conn, (const char *)e->host.data, e->port,
                                  p->id < 0 ? SLICE_NULL : all->cluster_id, p->id, &options, &ignored);
    return conn;
}

static bool serves(const struct kclient_conn *conn, int api)
{
    return kclient_version(conn, api, -1) >= 0;
}

// The controllers of 0.6.0 and 0.7.0 serve the same APIs, so the controller's own registration decides.
static bool is_registered_as_unsupported(struct unsupported_peers *all, struct peer *p,
                                         const struct image_endpoint *e)
{
    struct kclient_security security;
    struct kclient_conn *conn = dial(all, p, e, true, &security);
    const struct kp_copy_metadata_request request = {.cluster_id = all->cluster_id, .with_records = true};
    struct metadata_copy copy;
    struct errmsg ignored;
    const struct image_controller *own = NULL;
    metadata_copy_init(&copy);
    if (conn && copy_fetch(conn, &request, &copy, NULL, &ignored) == 0) {
        image_unref(p->image);
        p->image = image_ref(copy.image);
        own = image_controller(p->image, copy.header.node_id);
    }
    metadata_copy_fini(&copy);
    kclient_hangup(conn);
    kclient_security_fini(&security);
    return own && release_is_unsupported(release_of_controller(own));
}

static bool is_unsupported(struct unsupported_peers *all, struct peer *p, const struct image_endpoint *e,
                           const struct kclient_conn *conn)
{
    if (!serves(conn, KP_API_DESCRIBE_REPLICAS)) // Apache Kafka, or the first release, which had no logins
        return !serves(conn, KP_API_SASL_HANDSHAKE);
    if (!p->is_controller)
        return !serves(conn, KP_API_RESOLVE_TRANSACTIONS); // new in 0.7.0
    if (serves(conn, KP_API_DESCRIBE_LOST_RIGHTS))         // new in 0.8.0
        return false;
    return !serves(conn, KP_API_ALTER_DEMOTION) || is_registered_as_unsupported(all, p, e); // new in 0.6.0
}

static void ask(struct unsupported_peers *all, struct peer *p)
{
    bool has_answered = false;
    for (int32_t i = 0; i < p->endpoints_count && !has_answered && !is_over(all); i++) {
        if (!resolves_in_time((const char *)p->endpoints[i].host.data))
            continue;
        struct kclient_security security;
        struct kclient_conn *conn = dial(all, p, &p->endpoints[i], false, &security);
        has_answered = conn != NULL;
        if (conn && is_unsupported(all, p, &p->endpoints[i], conn)) {
            p->unsupported_at = &p->endpoints[i];
            atomic_store(&all->is_over, true);
        }
        kclient_hangup(conn);
        kclient_security_fini(&security);
    }
}

// ---- all of them

static void *ask_in_turn(void *data)
{
    struct unsupported_peers *all = data;
    for (size_t i; (i = atomic_fetch_add(&all->next, 1)) < all->count;)
        ask(all, &all->items[i]);
    return NULL;
}

static int ask_from(struct unsupported_peers *all, size_t first, struct errmsg *msg)
{
    pthread_t threads[THREADS_MAX];
    size_t started = 0;
    atomic_store(&all->next, first);
    while (started < THREADS_MAX && first + started + 1 < all->count &&
           pthread_create(&threads[started], NULL, ask_in_turn, all) == 0)
        started++;
    (void)ask_in_turn(all);
    while (started > 0)
        (void)pthread_join(threads[--started], NULL);
    for (size_t i = first; i < all->count; i++) {
        const struct peer *p = &all->items[i];
        if (p->unsupported_at)
            return err_set(msg, ERR_UNSUPPORTED,
                           "the %s at " SLICE_FMT
                           ":%u runs a release of Kraft before %s, and this one cannot "
                           "run beside it: " RELEASE_UPGRADE_ADVICE,
                           p->is_controller ? "controller" : "broker", SLICE_ARG(p->unsupported_at->host),
                           (unsigned)p->unsupported_at->port, release_name(RELEASE_PREVIOUS));
    }
    return 0;
}

static void add(struct unsupported_peers *all, node_id id, bool is_controller,
                const struct image_endpoint *endpoints, int32_t count)
{
    if (id == all->config->id)
        return;
    struct image_endpoint *copies = arena_alloc(&all->arena, ((size_t)count + 1) * sizeof *copies);
    for (int32_t i = 0; i < count; i++) {
        copies[i] = endpoints[i];
        copies[i].name = slice_str(arena_printf(&all->arena, SLICE_FMT, SLICE_ARG(endpoints[i].name)));
        copies[i].host = slice_str(arena_printf(&all->arena, SLICE_FMT, SLICE_ARG(endpoints[i].host)));
    }
    all->items = mem_realloc(all->items, (all->count + 1) * sizeof *all->items);
    all->items[all->count++] = (struct peer){
        .id = id, .is_controller = is_controller, .endpoints = copies, .endpoints_count = count};
}

static bool has_upgraded_quorum(const struct image *image)
{
    int lead = 0;
    for (const struct image_controller *c = NULL; (c = image_controller_next(image, c)) != NULL;)
        lead += release_is_current(release_of_controller(c)) ? 1 : -1;
    return lead > 0;
}

// Returns whether the image may be that of a running old cluster. Once most controllers are upgraded, an old
// program that returns is the newcomer, and they refuse it. If it could keep this node from starting, it
// would turn the next crash into an outage. So only a broker that still leads is asked then.
static bool add_registered(struct unsupported_peers *all, const struct image *image)
{
    bool is_upgraded = has_upgraded_quorum(image), found = false;
    for (const struct image_controller *c = NULL; (c = image_controller_next(image, c)) != NULL;) {
        if (is_upgraded || !release_is_unsupported(release_of_controller(c)))
            continue;
        add(all, c->id, true, c->endpoints, c->endpoints_count);
        found = true;
    }
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;) {
        if ((is_upgraded && b->fenced) || !release_is_unsupported(release_of_broker(b)))
            continue;
        add(all, b->id, false, b->endpoints, b->endpoints_count);
        found = true;
    }
    return found && !is_upgraded;
}

static void add_configured(struct unsupported_peers *all)
{
    const struct server_config *c = all->config;
    const struct config_voter *voters = c->voters_count > 0 ? c->voters : c->bootstrap;
    uint32_t count = c->voters_count > 0 ? c->voters_count : c->bootstrap_count;
    for (uint32_t i = 0; i < count; i++) {
        const struct image_endpoint e = {slice_str(c->controller_listener_names[0]), voters[i].host,
                                         voters[i].port, (int16_t)c->controller_security};
        add(all, c->voters_count > 0 ? voters[i].id : -1, true, &e, 1);
    }
}

// Returns whether the configured controllers must be asked too. What cannot be read is for the start itself
// to report.
static bool read_stored(struct unsupported_peers *all)
{
    const char *dir = all->config->metadata_log_dir;
    struct meta_properties props;
    if (meta_properties_read(vfs_posix(), dir, &props, NULL) == 0)
        all->cluster_id = arena_dup_slice(&all->arena, slice_str(props.cluster_id));
    char *path = path_join(dir, "__cluster_metadata-0");
    struct raft_copy copy;
    struct image *image = NULL;
    struct errmsg ignored;
    bool is_in_doubt = true;
    if (raft_inspect(vfs_posix(), path, &copy, &image, &ignored) == 0) {
        if (image_broker_next(image, NULL) || image_controller_next(image, NULL))
            is_in_doubt = add_registered(all, image);
        raft_copy_fini(&copy);
        image_unref(image);
        (void)malloc_trim(0);
    }
    mem_free(path);
    return is_in_doubt;
}

// Controllers of 0.7.0 may have old brokers that this node has not heard of, so those are asked next.
static int ask_all(struct unsupported_peers *all, struct errmsg *msg)
{
    size_t asked = all->count;
    int err = ask_from(all, 0, msg);
    const struct image *newest = NULL;
    for (size_t i = 0; i < asked; i++)
        if (all->items[i].image && (!newest || image_offset(all->items[i].image) > image_offset(newest)))
            newest = all->items[i].image;
    if (err == 0 && newest) {
        (void)add_registered(all, newest);
        err = ask_from(all, asked, msg);
    }
    for (size_t i = 0; i < all->count; i++) {
        image_unref(all->items[i].image);
        all->items[i].image = NULL;
    }
    all->count = asked;
    return err;
}

int unsupported_peers_check(const struct server_config *config, struct unsupported_peers **out,
                            struct errmsg *msg)
{
    struct unsupported_peers *all = mem_zalloc(sizeof *all);
    all->config = config;
    all->cluster_id = SLICE_NULL;
    arena_init(&all->arena);
    bool is_in_doubt = read_stored(all);
    if (is_in_doubt)
        add_configured(all);
    int err = ask_all(all, msg);
    *out = err == 0 && is_in_doubt ? all : NULL;
    if (!*out)
        unsupported_peers_free(all);
    return err;
}

static void *ask_again(void *data)
{
    struct unsupported_peers *all = data;
    struct errmsg msg;
    if (ask_all(all, &msg) != 0)
        node_stop(all->node, "%s", msg.text);
    return NULL;
}

void unsupported_peers_ask_again(struct unsupported_peers *all, struct node *node)
{
    if (!all || all->node)
        return;
    all->node = node;
    if (pthread_create(&all->again, NULL, ask_again, all) != 0)
        node_stop(node, "cannot start a thread");
}

void unsupported_peers_free(struct unsupported_peers *all)
{
    if (!all)
        return;
    atomic_store(&all->is_over, true);
    if (all->node)
        (void)pthread_join(all->again, NULL);
    mem_free(all->items);
    arena_fini(&all->arena);
    mem_free(all);
}
