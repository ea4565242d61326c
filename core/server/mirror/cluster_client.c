// SPDX-License-Identifier: Apache-2.0
// The addresses and credentials of a mirror's source, and the wording of failed calls.
#include "core/server/mirror/cluster_client.h"

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/mirror_config.h"
#include "core/config/server_config.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/server/controller_client/forward.h"
#include "core/server/link/outbound.h"

#define CONNECT_TIMEOUT_MS 5000
#define ANSWER_TIMEOUT_MS 15000
#define THROTTLE_MS_MAX 60000
#define FRAME_BYTES_MAX (256U << 20) // the largest fetch, and a first batch that exceeds it
#define ADDRESSES_MAX 4096
#define ERR_OTHER_CLUSTER ERR_FENCED // no connection fails with it by itself

struct address {
    broker_id id; // CLUSTER_ANY_BROKER for a bootstrap address
    struct broker_address at;
};

struct forwarded_call {
    struct list_node link; // in the client's `forwarded`; unlinked once the client is closed
    struct own_request type;
    void *data;
    void (*done)(void *data, const void *response, const char *failure);
};

struct cluster_client {
    struct broker_loop *home;
    struct broker_client brokers;
    const char *lack;          // why no call can succeed, in the arena; NULL none
    struct slice cluster_id;   // empty until it is known
    struct address *addresses; // the bootstrap ones first
    size_t addresses_count;
    struct list forwarded;
    struct arena arena;
};

// ---- addresses

static struct address *find_address(const struct cluster_client *c, broker_id id)
{
    for (size_t i = 0; i < c->addresses_count; i++)
        if (c->addresses[i].id == id)
            return &c->addresses[i];
    return NULL;
}

static void learn(struct cluster_client *c, broker_id id, struct slice host, int32_t port)
{
    struct address new = {.id = id}, *known = id >= 0 ? find_address(c, id) : NULL;
    if (host.len == 0 || port <= 0 || port > UINT16_MAX ||
        !broker_address_set(&new.at, host, (uint16_t)port) || (!known && c->addresses_count == ADDRESSES_MAX))
        return;
    if (!known) {
        c->addresses = mem_realloc(c->addresses, ++c->addresses_count * sizeof *c->addresses);
        known = &c->addresses[c->addresses_count - 1];
    }
    *known = new;
}

// False: the response is from another cluster.
static bool learn_from(struct cluster_client *c, const struct kp_metadata_response *r)
{
    if (c->cluster_id.len == 0)
        c->cluster_id = arena_dup_slice(&c->arena, r->cluster_id);
    if (!slice_equal(c->cluster_id, r->cluster_id))
        return false;
    for (int32_t i = 0; i < r->brokers_count; i++)
        if (r->brokers[i].node_id >= 0)
            learn(c, r->brokers[i].node_id, r->brokers[i].host, r->brokers[i].port);
    return true;
}

static bool locate_in_source(struct broker_client *brokers, broker_id broker, uint32_t *cursor,
                             struct broker_address *out)
{
    const struct cluster_client *c = brokers->opts.data;
    if (c->lack || c->addresses_count == 0)
        return false;
    const struct address *a =
        broker >= 0 ? find_address(c, broker) : &c->addresses[*cursor % c->addresses_count];
    if (a)
        *out = a->at;
    return a != NULL;
}

static bool locate_here(struct broker_client *brokers, broker_id broker, uint32_t *cursor,
                        struct broker_address *out)
{
    const struct cluster_client *c = brokers->opts.data;
    broker_id id = broker >= 0 ? broker : c->home->broker->settings.id;
    if (!broker_client_find_listener(brokers, image_broker(c->home->image, id), NULL, out))
        return false;
    return out->host[0] != '\0' && out->port != 0;
}

// ---- calls

static int inspect(struct broker_client *brokers, int16_t api, const void *message, uint32_t *pause_ms)
{
    if (api == KP_API_METADATA && !learn_from(brokers->opts.data, message))
        return ERR_OTHER_CLUSTER;
    const int32_t *throttle_ms =
        kp_message_field(kp_message_of_api(api, KP_RESPONSE), (void *)(uintptr_t)message, "throttleTimeMs");
    if (throttle_ms && *throttle_ms > 0)
        *pause_ms = *throttle_ms < THROTTLE_MS_MAX ? (uint32_t)*throttle_ms : THROTTLE_MS_MAX;
    return 0;
}

void cluster_client_send(struct cluster_client *c, struct broker_request *call)
{
    (void)broker_client_send(&c->brokers, call); // it is never stopped
}

const char *cluster_client_explain(const struct broker_request *call, const struct broker_response *response,
                                   struct errmsg *buffer)
{
    const struct cluster_client *c = response->client->opts.data;
    const struct broker_address *at = &response->address;
    int err = response->err;
    if (err == 0)
        return NULL;
    if (err == ERR_NOTFOUND)
        return c->lack ? c->lack : "the broker's address is not known";
    if (err == ERR_UNSUPPORTED) {
        (void)err_set(buffer, 0, "%s:%u does not serve %s in a version that a mirror can use", at->host,
                      at->port, kp_api_find(call->api)->name);
        return buffer->text;
    }
    const char *what = err_text(err);
    if (err == ERR_OTHER_CLUSTER)
        what = "another cluster answers at this address";
    else if (response->in_handshake && (err == ERR_RESET || err == ERR_MALFORMED))
        what = "the connection failed before the first answer; check the mirror's credentials, and that the "
               "source runs";
    (void)err_set(buffer, 0, "%s:%u: %s", at->host, at->port, what);
    return buffer->text;
}

// ---- the active controller

// Other APIs have no error code at a fixed place. Their caller retries, and the channel follows the
// heartbeats.
static bool commit_not_controller(struct slice body)
{
    return body.len >= 2 && bytes_load_be16(body.data) == KE_NOT_CONTROLLER;
}

static bool never(struct slice body)
{
    return false;
}

static void forwarded_cb(struct request *rq, int16_t error, struct slice answer, void *data)
{
    struct forwarded_call *f = data;
    if (list_is_linked(&f->link)) {
        list_remove(&f->link);
        struct arena arena;
        arena_init(&arena);
        const void *response = error ? NULL : outbound_decode(answer, f->type.api, f->type.version, &arena);
        f->done(f->data, response, response ? NULL : "the active controller has not answered");
        arena_fini(&arena);
    }
    mem_free(f);
}

void cluster_client_forward(struct cluster_client *c, int16_t api, int16_t version, const void *request,
                            void *data, void (*done)(void *data, const void *response, const char *failure))
{
    struct forwarded_call *f = mem_alloc(sizeof *f);
    bool is_commit = api == KP_API_COMMIT_MIRROR || api == KP_API_COMMIT_COPIED;
    *f = (struct forwarded_call){
        .type = {api, version, is_commit ? commit_not_controller : never}, .data = data, .done = done};
    list_add_tail(&c->forwarded, &f->link);
    const struct kp_message_type *type = kp_message_of_api(api, KP_REQUEST);
    size_t size = kp_message_size(type, request, version);
    uint8_t *body = mem_alloc(size + 1);
    if (kp_message_encode_into(type, request, body, version) != 0)
        size = 0; // the controller refuses it
    forward_as_broker(c->home->broker->forwarder, c->home->requests.loop, NULL, &f->type,
                      slice_of(body, size), forwarded_cb, f);
    mem_free(body);
}

// ---- life

struct cluster_client *cluster_client_open_local(struct broker_loop *home)
{
    struct cluster_client *c = mem_alloc(sizeof *c);
    *c = (struct cluster_client){.home = home};
    broker_client_init(&c->brokers, &(struct broker_client_opts){.loop = home->requests.loop,
                                                                 .client_id = "kraft-mirror",
                                                                 .security = home->broker->peer_security,
                                                                 .connect_timeout_ms = CONNECT_TIMEOUT_MS,
                                                                 .handshake_timeout_ms = CONNECT_TIMEOUT_MS,
                                                                 .response_timeout_ms = ANSWER_TIMEOUT_MS,
                                                                 .frame_bytes_max = FRAME_BYTES_MAX,
                                                                 .decoded_bytes_max = FRAME_BYTES_MAX,
                                                                 .locate = locate_here,
                                                                 .inspect = inspect,
                                                                 .data = c});
    list_init(&c->forwarded);
    arena_init(&c->arena);
    return c;
}

// Returns why they cannot be used, or NULL. The listed hosts are trusted to name the source's other brokers.
static const char *take_credentials(struct cluster_client *c, struct slice name)
{
    const struct broker *b = c->home->broker;
    const struct mirror_credentials *k = b->config->mirror_credentials;
    size_t index = 0;
    for (; k && !slice_equal_str(name, k->name); k = k->next)
        index++;
    if (!k)
        return arena_printf(&c->arena,
                            "broker %d lacks the credentials: set " MIRROR_KEY_PREFIX SLICE_FMT
                            ".security.protocol in its file and restart it",
                            b->settings.id, SLICE_ARG(name));
    for (size_t i = 0; i < c->addresses_count; i++)
        if (!mirror_credentials_allow(k, slice_str(c->addresses[i].at.host), c->addresses[i].at.port))
            return arena_printf(&c->arena,
                                "broker %d does not list %s in " MIRROR_KEY_PREFIX
                                "%s.hosts, alone or with the port %u",
                                b->settings.id, c->addresses[i].at.host, k->name, c->addresses[i].at.port);
    c->brokers.opts.security = &b->mirror_security[index];
    return NULL;
}

struct cluster_client *cluster_client_open(struct broker_loop *home, const struct mirror *m)
{
    struct cluster_client *c = cluster_client_open_local(home);
    c->brokers.opts.locate = locate_in_source;
    c->brokers.opts.security = NULL;
    c->brokers.opts.client_id = arena_printf(&c->arena, "kraft-mirror-" SLICE_FMT, SLICE_ARG(m->name));
    c->cluster_id = arena_dup_slice(&c->arena, m->source_cluster);
    struct slice host;
    uint16_t port;
    for (struct slice list = m->source, one; config_list_next(&list, &one);)
        if (endpoint_parse_host_port(one, &host, &port, NULL) == 0)
            learn(c, CLUSTER_ANY_BROKER, host, port);
    if (m->credentials.len > 0)
        c->lack = take_credentials(c, m->credentials);
    return c;
}

void cluster_client_close(struct cluster_client *c)
{
    if (!c)
        return;
    while (!list_is_empty(&c->forwarded))
        (void)list_pop(&c->forwarded);
    broker_client_close(&c->brokers);
    arena_fini(&c->arena);
    mem_free(c->addresses);
    mem_free(c);
}
