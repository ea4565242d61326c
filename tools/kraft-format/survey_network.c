// SPDX-License-Identifier: Apache-2.0
// The survey's options and logins, and its requests to running nodes.
#include <stdio.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "tools/cli/client_properties.h"
#include "tools/cli/load_config.h"
#include "tools/kraft-format/survey.h"
#include "core/metadata/controller_listeners.h"

#define DIAL_MS 3000 // for each address, since dead machines are expected
#define AGAIN_PAUSE_US 250000

// ---- opening --------------------------------------------------------------------------------------------
static int load_logins(struct survey *s, struct errmsg *msg)
{
    const struct server_config *c = s->local->config;
    int err = 0;
    if (s->client_file) {
        struct settings_review review = {.arena = &s->client.arena};
        err = client_properties_load(s->client_file, &s->client, &review, msg);
        err = err ? err : kclient_security_of_client(&s->logins[s->logins_count], &s->client, &review, msg);
        for (const struct review_note *w = review.warnings; w; w = w->next)
            fprintf(stderr, "kraft-format: warning: %s\n", w->text);
        s->logins_count += err == 0;
    }
    if (err == 0 && c->is_broker) {
        const struct config_endpoint *listener = server_config_listener(c, c->inter_broker_listener);
        err = kclient_security_of_peer(&s->logins[s->logins_count], c, listener, msg);
        s->logins_count += err == 0;
    }
    if (err == 0) {
        s->controller_login = &s->logins[s->logins_count];
        err = kclient_security_of_node(&s->logins[s->logins_count], c, NULL, msg);
        s->logins_count += err == 0;
    }
    if (err == 0)
        s->logins[s->logins_count++] = (struct kclient_security){.protocol = SECURITY_PLAINTEXT};
    return err;
}

void survey_init(struct survey *s, struct local_node *local)
{
    *s = (struct survey){
        .local = local, .with_records = true, .nodes = mem_calloc(SURVEY_NODES_MAX, sizeof *s->nodes)};
    arena_init(&s->arena);
    config_values_init(&s->client);
}

int survey_open(struct survey *s, struct local_node *local, struct args *args)
{
    survey_init(s, local);
    s->cluster_id = args_value(args, "cluster-id");
    s->bootstrap = args_value(args, "bootstrap-server");
    int64_t seconds = 0;
    if (!args_number(args, "timeout", 1, 3600, 30, &seconds))
        return args_usage(args, "%s", args->error);
    s->timeout_ms = (int)seconds * 1000;
    if (s->cluster_id && (!s->cluster_id[0] || strlen(s->cluster_id) >= META_CLUSTER_ID_BYTES))
        return args_usage(args, "--cluster-id must have 1 to %d bytes", META_CLUSTER_ID_BYTES - 1);
    s->client_file = args_value(args, "command-config");
    return FORMAT_OK;
}

static void forget_nodes(struct survey *s)
{
    for (size_t i = 0; i < s->count; i++)
        survey__free_copy(s->nodes[i].copy);
    s->count = 0;
}

void survey_close(struct survey *s)
{
    forget_nodes(s);
    for (unsigned i = 0; i < s->logins_count; i++)
        kclient_security_fini(&s->logins[i]);
    config_values_fini(&s->client);
    arena_fini(&s->arena);
    mem_free(s->nodes);
}

// ---- one node -------------------------------------------------------------------------------------------
struct address {
    struct slice host;                    // name or number
    uint16_t port;                        // of a broker or controller listener
    const struct kclient_security *login; // for that listener
    bool is_controller;                   // which of the two it is
    bool named;                           // by the user
};

static int fetch(const struct survey *s, const struct surveyed *node, struct kp_copy_metadata_request request,
                 struct metadata_copy **out, struct errmsg *msg)
{
    struct kclient_options options = {.client_id = "kraft-format",
                                      .timeout_ms = s->timeout_ms < DIAL_MS ? s->timeout_ms : DIAL_MS,
                                      .security = node->login};
    struct kclient_conn *conn = NULL;
    struct metadata_copy *copy = survey__new_copy();
    request.cluster_id = slice_str(s->cluster_id);
    request.with_uncommitted = true;
    int err = kclient_dial(&conn, node->host, node->port, &options, msg);
    if (err == ERR_REFUSED || err == ERR_TIMEOUT) // expected here, so without advice
        (void)err_set(msg, err, "%s", err_text(err));
    if (err == 0) {
        conn->opts.timeout_ms = s->timeout_ms;
        err = copy_fetch(conn, &request, copy, NULL, msg);
    }
    kclient_hangup(conn);
    if (err)
        survey__free_copy(copy);
    *out = err ? NULL : copy;
    return err;
}

static struct surveyed *at_address(const struct survey *s, const char *where)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->nodes[i].host && strcmp(s->nodes[i].where, where) == 0)
            return &s->nodes[i];
    return NULL;
}

static bool has_answered(const struct survey *s, node_id id)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->nodes[i].id == id && s->nodes[i].host && s->nodes[i].copy)
            return true;
    return false;
}

// Asks whoever listens at the address; `id` is who is expected there, or -1. A node has one entry, which
// shows the address that answered or else the last one that did not.
static void ask(struct survey *s, node_id id, struct address at)
{
    struct surveyed *known = survey_find(s, id);
    if (known && known->copy && !known->may_run)
        return;
    if (known)
        known->may_run = false;
    struct surveyed asked = {.id = id,
                             .named = at.named,
                             .where = arena_printf(&s->arena, SLICE_FMT ":%u", SLICE_ARG(at.host), at.port),
                             .host = arena_printf(&s->arena, SLICE_FMT, SLICE_ARG(at.host)),
                             .port = at.port,
                             .login = at.login};
    struct surveyed *before = at_address(s, asked.where);
    if (before && before->id < 0 && id >= 0)
        before->named = false; // from here on it is known by its id
    if (before && before->id < 0 && !known)
        before->id = id;
    if (before && (before->id == id || id < 0))
        return;
    struct errmsg why = {""};
    struct metadata_copy *copy = NULL;
    struct kp_copy_metadata_request request = {.with_records = s->with_records, .with_logs = s->with_logs};
    if (fetch(s, &asked, request, &copy, &why) == 0 && survey__take(s, &asked, copy, &why) == 0)
        asked.id = copy->header.node_id;
    else
        asked.remark = arena_printf(&s->arena, "%s", why.text);
    if (asked.copy && !s->listener && asked.copy->header.is_broker && !at.is_controller)
        s->listener = arena_printf(&s->arena, SLICE_FMT, SLICE_ARG(copy->header.listener));
    struct surveyed *entry = survey_find(s, asked.id);
    if (entry && entry->copy && !entry->host && asked.copy && !has_answered(s, asked.id))
        entry = NULL; // it runs, and must be fenced, although a file of it was given
    if (!entry)
        entry = survey__add(s, asked.id, asked.where);
    if (entry && !entry->copy)
        *entry = asked;
    else
        survey__free_copy(asked.copy);
}

// ---- all nodes ------------------------------------------------------------------------------------------
static const struct kclient_security *login_for(const struct survey *s, int16_t protocol)
{
    for (unsigned i = 0; i < s->logins_count; i++)
        if ((int16_t)s->logins[i].protocol == protocol)
            return &s->logins[i];
    return NULL;
}

// The listener that has worked on another broker, else the one between brokers, else that of the best login.
static const struct image_endpoint *best_endpoint(const struct survey *s, const struct image_broker *b)
{
    struct slice between = config_values_get(&s->local->config->values, "inter.broker.listener.name");
    const struct image_endpoint *best = NULL;
    ptrdiff_t best_rank = 0;
    for (const struct image_endpoint *e = b->endpoints; e < b->endpoints + b->endpoints_count; e++) {
        const struct kclient_security *login = login_for(s, e->security_protocol);
        if (!login)
            continue;
        ptrdiff_t rank = 2 + (login - s->logins);
        if (s->listener && slice_equal_str(e->name, s->listener))
            rank = 0;
        else if (!s->client_file && slice_equal(e->name, between))
            rank = 1;
        if (!best || rank < best_rank) {
            best = e;
            best_rank = rank;
        }
    }
    return best;
}

static void ask_broker(struct survey *s, const struct image_broker *b)
{
    const struct image_endpoint *e = best_endpoint(s, b);
    if (e)
        ask(s, b->id, (struct address){e->host, e->port, login_for(s, e->security_protocol), false, false});
    struct surveyed *entry = survey_find(s, b->id);
    if (!entry && (entry = survey__add(s, b->id, "-")) != NULL)
        entry->remark = e ? "another node answers at its address" : "its listeners need --command-config";
    if (entry)
        entry->is_broker = true;
}

static void ask_controller(struct survey *s, node_id id, struct slice host, uint16_t port)
{
    ask(s, id, (struct address){host, port, s->controller_login, true, false});
    struct surveyed *entry = survey_find(s, id);
    if (!entry && id >= 0 && (entry = survey__add(s, id, "-")) != NULL)
        entry->remark = "another node answers at its address";
}

static void ask_nodes_of(struct survey *s, const struct image *image)
{
    for (const struct image_controller *c = NULL; (c = image_controller_next(image, c)) != NULL;) {
        const struct image_endpoint *e =
            controller_listener_to_dial(c, s->local->config->controller_listener_names[0]);
        if (e)
            ask_controller(s, c->id, e->host, e->port);
    }
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        ask_broker(s, b);
}

static int ask_bootstrap(struct survey *s, struct errmsg *msg)
{
    for (const char *at = s->bootstrap; at && *(at += strspn(at, ", ")); at += strcspn(at, ", ")) {
        char host[KCLIENT_HOST_BYTES];
        uint16_t port = 0;
        if (!kclient_parse_address(at, strcspn(at, ", "), host, &port))
            return err_set(msg, ERR_INVALID, "--bootstrap-server takes HOST:PORT, not %.*s",
                           (int)strcspn(at, ", "), at);
        ask(s, -1, (struct address){slice_str(host), port, &s->logins[0], false, true});
    }
    return 0;
}

static void ask_configured(struct survey *s)
{
    const struct server_config *c = s->local->config;
    for (uint32_t i = 0; i < c->voters_count; i++)
        ask_controller(s, c->voters[i].id, c->voters[i].host, c->voters[i].port);
    for (uint32_t i = 0; i < c->bootstrap_count; i++) {
        const struct config_voter *v = &c->bootstrap[i];
        bool own =
            v->port == c->controller_advertised->port && slice_equal(v->host, c->controller_advertised->host);
        if (!own || s->local->running)
            ask_controller(s, -1, v->host, v->port);
    }
}

static void note_roles(struct survey *s, const struct image *image)
{
    for (struct surveyed *node = s->nodes; node < s->nodes + s->count; node++) {
        node->is_broker = node->is_broker || (node->id >= 0 && image_broker(image, node->id));
        node->is_controller = node->is_controller || (node->id >= 0 && image_controller(image, node->id));
    }
}

int survey_ask_network(struct survey *s, struct errmsg *msg)
{
    int err = s->logins_count > 0 ? 0 : load_logins(s, msg);
    err = err ? err : ask_bootstrap(s, msg);
    if (err)
        return err;
    ask_configured(s);
    // An entry that has been passed can get its copy later, from another address.
    bool *visited = arena_zalloc(&s->arena, SURVEY_NODES_MAX * sizeof *visited);
    for (bool more = true; more;) {
        more = false;
        for (size_t i = 0; i < s->count; i++) {
            if (visited[i] || !s->nodes[i].copy)
                continue;
            visited[i] = more = true;
            ask_nodes_of(s, s->nodes[i].copy->image);
        }
    }
    for (size_t i = 0; i < s->count; i++)
        if (s->nodes[i].copy)
            note_roles(s, s->nodes[i].copy->image);
    return s->count < SURVEY_NODES_MAX ? 0 : err_set(msg, ERR_TOO_LARGE, "the copies name too many nodes");
}

bool survey_try_again(struct survey *s, const char *awaited)
{
    if (s->waiting_since_ms == 0) {
        s->waiting_since_ms = kclient_now_ms();
        fprintf(stderr, "kraft-format: waiting for %s\n", awaited);
    }
    if (kclient_now_ms() - s->waiting_since_ms >= s->timeout_ms)
        return false;
    (void)usleep(AGAIN_PAUSE_US);
    forget_nodes(s);
    return true;
}

struct image *survey_fetch_image(const struct survey *s, const struct surveyed *node)
{
    struct metadata_copy *copy = NULL;
    struct errmsg ignored;
    if (fetch(s, node, (struct kp_copy_metadata_request){.with_records = true}, &copy, &ignored) != 0)
        return NULL;
    struct image *image = image_ref(copy->image);
    survey__free_copy(copy);
    return image;
}

int survey_fence_brokers(struct survey *s, leader_epoch term, struct errmsg *msg)
{
    int err = 0;
    for (const struct surveyed *node = s->nodes; err == 0 && node < s->nodes + s->count; node++) {
        if (!node->host || !node->copy || !node->copy->header.is_broker)
            continue;
        struct metadata_copy *now = NULL;
        err = fetch(s, node, (struct kp_copy_metadata_request){.fence_below = term}, &now, msg);
        if (err == 0 && history_is_ahead(metadata_copy_position(now), metadata_copy_position(node->copy)))
            err = err_set(msg, ERR_STATE, "its metadata has changed meanwhile");
        if (err)
            err_prefix(
                msg,
                "no quorum was founded, but some brokers may already refuse the old one. Run the command "
                "again, or see docs/repair/recovery.md for how to abandon a recovery. Broker %d",
                node->id);
        survey__free_copy(now);
    }
    return err;
}
