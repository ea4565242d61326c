// SPDX-License-Identifier: Apache-2.0
// The blocking client's view of a cluster: bootstrap addresses, brokers, a connection to each.
#include <stdio.h>
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "tools/client/kclient.h"

#define DEFAULT_PORT 9092
#define FIRST_TRY_MS 1000  // for each address of a list, before the next one gets its turn
#define SECOND_TRY_MS 4000 // the third try gets the rest of the timeout

struct address {
    char host[KCLIENT_HOST_BYTES];
    uint16_t port;
    bool failed; // otherwise than by silence, so another try is pointless
};

bool kclient_parse_address(const char *text, size_t len, char host[KCLIENT_HOST_BYTES], uint16_t *port)
{
    size_t colon = len, from = 0;
    while (colon > 0 && text[colon - 1] != ':')
        colon--;
    if (colon < 2 || colon == len || len - colon > 5)
        return false;
    unsigned value = 0;
    for (size_t i = colon; i < len; i++) {
        if (text[i] < '0' || text[i] > '9')
            return false;
        value = value * 10 + (unsigned)(text[i] - '0');
    }
    size_t end = colon - 1;
    if (text[0] == '[' && end > 2 && text[end - 1] == ']') {
        from = 1;
        end--;
    }
    if (value == 0 || value > UINT16_MAX || end - from >= KCLIENT_HOST_BYTES || end == from)
        return false;
    memcpy(host, text + from, end - from);
    host[end - from] = 0;
    *port = (uint16_t)value;
    return true;
}

// Like kclient_parse_address, but the port may be missing.
static bool parse_server(const char *text, size_t len, struct address *out)
{
    if (len == 0 || (memchr(text, ':', len) && text[len - 1] != ']'))
        return kclient_parse_address(text, len, out->host, &out->port);
    char whole[KCLIENT_HOST_BYTES + 8];
    int whole_len = snprintf(whole, sizeof whole, "%.*s:%d", (int)len, text, DEFAULT_PORT);
    // The resolver would take a lone port for an IPv4 address.
    return strspn(text, "0123456789") < len && (size_t)whole_len < sizeof whole &&
           kclient_parse_address(whole, (size_t)whole_len, out->host, &out->port);
}

// Fills `list` with the bootstrap addresses, then with the known brokers.
static int list_addresses(const struct kclient *c, struct address *list, size_t *count, struct errmsg *err)
{
    for (const char *at = c->bootstrap; *(at += strspn(at, ", "));) {
        size_t scheme = strcspn(at, ":, "); // Kafka's clients also ignore a listener name: PLAINTEXT://
        if (strncmp(at + scheme, "://", 3) == 0)
            at += scheme + 3;
        size_t len = strcspn(at, ", ");
        if (parse_server(at, len, &list[*count]))
            ++*count;
        else if (*count == 0) // later ones are skipped, like those that do not resolve
            return err_set(err, ERR_INVALID, "%.*s is not an address; write HOST:PORT", (int)len, at);
        at += len;
    }
    for (size_t i = 0; i < c->brokers_count; i++) {
        memcpy(list[*count].host, c->brokers[i].host, KCLIENT_HOST_BYTES);
        list[(*count)++].port = c->brokers[i].port;
    }
    return *count > 0 ? 0 : err_set(err, ERR_INVALID, "the list of servers is empty");
}

// `id`: the broker that must answer; -1 any node.
static int dial_within(const struct kclient *c, const char *host, uint16_t port, node_id id, int ms,
                       struct kclient_conn **out, struct errmsg *err)
{
    struct kclient_options brief = c->opts;
    brief.timeout_ms = ms;
    int rc = kclient_dial_broker(out, host, port, slice_str(id < 0 ? NULL : c->cluster_id), id, &brief, err);
    if (rc == 0)
        (*out)->opts = c->opts;
    return rc;
}

// Tries the addresses in rounds of growing patience, until each has had the whole timeout.
static int dial_any(struct kclient *c, int timeout_ms, struct address *list, size_t count, struct errmsg *err)
{
    int rc = ERR_TIMEOUT;
    for (int round = 0, left = timeout_ms, ms; left > 0; round++, left -= ms) {
        ms = count == 1 || round == 2 ? left : round == 0 ? FIRST_TRY_MS : SECOND_TRY_MS;
        ms = ms < left ? ms : left;
        for (struct address *a = list; a < list + count; a++) {
            if (a->failed)
                continue;
            if ((rc = dial_within(c, a->host, a->port, -1, ms, &c->first, err)) == 0 || rc == ERR_LOGIN)
                return rc;
            a->failed = rc != ERR_TIMEOUT;
        }
    }
    if (strchr(c->bootstrap, ','))
        err_prefix(err, "none of %s answers; the last", c->bootstrap);
    return rc;
}

static int dial_bootstrap(struct kclient *c, int timeout_ms, struct errmsg *err)
{
    size_t count = 0;
    struct address *list = mem_calloc(strlen(c->bootstrap) / 2 + 1 + c->brokers_count, sizeof *list);
    int rc = list_addresses(c, list, &count, err);
    rc = rc ? rc : dial_any(c, timeout_ms, list, count, err);
    mem_free(list);
    return rc;
}

int kclient_open(struct kclient **out, const char *bootstrap, const struct kclient_options *opts,
                 struct errmsg *err)
{
    struct kclient *c = mem_zalloc(sizeof(*c));
    c->opts = *opts;
    c->bootstrap = mem_strdup(bootstrap);
    c->controller = -1;
    int rc = dial_bootstrap(c, opts->timeout_ms, err);
    if (rc) {
        kclient_close(c);
        return rc;
    }
    *out = c;
    return 0;
}

static void forget_brokers(struct kclient *c)
{
    for (size_t i = 0; i < c->brokers_count; i++)
        kclient_hangup(c->brokers[i].conn);
    mem_free(c->brokers);
    c->brokers = NULL;
    c->brokers_count = 0;
}

void kclient_close(struct kclient *c)
{
    if (!c)
        return;
    forget_brokers(c);
    kclient_hangup(c->first);
    mem_free(c->bootstrap);
    mem_free(c->cluster_id);
    mem_free(c);
}

void kclient_set_timeout(struct kclient *c, int timeout_ms)
{
    c->opts.timeout_ms = timeout_ms;
    if (c->first)
        c->first->opts.timeout_ms = timeout_ms;
    for (size_t i = 0; i < c->brokers_count; i++)
        if (c->brokers[i].conn)
            c->brokers[i].conn->opts.timeout_ms = timeout_ms;
}

int kclient_timeout_ms(const struct kclient_options *opts, struct kclient_limits limits)
{
    return limits.timeout_ms > 0 && limits.timeout_ms < opts->timeout_ms ? limits.timeout_ms
                                                                         : opts->timeout_ms;
}

int kclient_call_within(struct kclient_conn *c, struct kclient_limits limits, int api_key, int version,
                        const void *request, void *response, struct arena *arena, struct errmsg *err)
{
    int usual_ms = c->opts.timeout_ms;
    c->opts.timeout_ms = kclient_timeout_ms(&c->opts, limits);
    int rc = kclient_call(c, api_key, version, request, response, arena, err);
    c->opts.timeout_ms = usual_ms;
    return rc;
}

int kclient_any(struct kclient *c, struct kclient_conn **out, struct errmsg *err)
{
    return kclient_any_within(c, KCLIENT_NO_LIMITS, out, err);
}

int kclient_any_within(struct kclient *c, struct kclient_limits limits, struct kclient_conn **out,
                       struct errmsg *err)
{
    if (!c->first || c->first->fd < 0) {
        kclient_hangup(c->first);
        c->first = NULL;
        int rc = dial_bootstrap(c, kclient_timeout_ms(&c->opts, limits), err);
        if (rc)
            return rc;
    }
    *out = c->first;
    return 0;
}

struct kclient_broker *kclient_find_broker(struct kclient *c, node_id id)
{
    for (size_t i = 0; i < c->brokers_count; i++)
        if (c->brokers[i].id == id)
            return &c->brokers[i];
    return NULL;
}

// Takes over the list of brokers; connections to those whose address did not change live on.
static void take_brokers(struct kclient *c, const struct kp_metadata_response *r)
{
    size_t count = (size_t)(r->brokers_count > 0 ? r->brokers_count : 0);
    struct kclient_broker *fresh = mem_calloc(count ? count : 1, sizeof(*fresh));
    for (size_t i = 0; i < count; i++) {
        const struct kp_metadata_response_metadata_response_broker *b = &r->brokers[i];
        fresh[i].id = b->node_id;
        fresh[i].port = (uint16_t)b->port;
        snprintf(fresh[i].host, sizeof(fresh[i].host), SLICE_FMT, SLICE_ARG(b->host));
        struct kclient_broker *old = kclient_find_broker(c, b->node_id);
        if (old && old->port == fresh[i].port && strcmp(old->host, fresh[i].host) == 0) {
            fresh[i].conn = old->conn;
            fresh[i].silent = old->silent;
            old->conn = NULL;
        }
    }
    forget_brokers(c);
    c->brokers = fresh;
    c->brokers_count = count;
    c->controller = r->controller_id;
    mem_free(c->cluster_id);
    c->cluster_id = r->cluster_id.len > 0 ? slice_dup_str(r->cluster_id) : NULL;
}

int kclient_refresh_addresses(struct kclient *c, struct kclient_limits limits, struct errmsg *err)
{
    struct kp_metadata_request q;
    struct kp_metadata_response r;
    struct kclient_conn *conn;
    struct arena arena;
    int rc = kclient_any_within(c, limits, &conn, err);
    if (rc)
        return rc;
    kp_metadata_request_init(&q); // no topics
    arena_init(&arena);
    rc = kclient_call_within(conn, limits, KP_API_METADATA, -1, &q, &r, &arena, err);
    if (rc == 0)
        take_brokers(c, &r);
    arena_fini(&arena);
    return rc;
}

int kclient_refresh(struct kclient *c, struct errmsg *err)
{
    return kclient_refresh_within(c, KCLIENT_NO_LIMITS, err);
}

int kclient_refresh_within(struct kclient *c, struct kclient_limits limits, struct errmsg *err)
{
    for (size_t i = 0; i < c->brokers_count; i++)
        c->brokers[i].silent = false;
    return kclient_refresh_addresses(c, limits, err);
}

int kclient_node(struct kclient *c, node_id id, struct kclient_conn **out, struct errmsg *err)
{
    return kclient_node_within(c, KCLIENT_NO_LIMITS, id, out, err);
}

int kclient_node_within(struct kclient *c, struct kclient_limits limits, node_id id,
                        struct kclient_conn **out, struct errmsg *err)
{
    int rc;
    if (!kclient_find_broker(c, id) && (rc = kclient_refresh_within(c, limits, err)))
        return rc;
    struct kclient_broker *b = kclient_find_broker(c, id);
    if (!b)
        return err_set(err, ERR_NOTFOUND, "the cluster has no live broker %d", id);
    if ((rc = kclient_reach(c, limits, b, err)) == 0)
        *out = b->conn;
    return rc;
}

int kclient_reach(const struct kclient *c, struct kclient_limits limits, struct kclient_broker *b,
                  struct errmsg *err)
{
    node_id id = b->id;
    int rc;
    if (b->conn && b->conn->fd < 0) {
        kclient_hangup(b->conn);
        b->conn = NULL;
    }
    int dial_ms = limits.dial_ms ? limits.dial_ms : c->opts.dial_ms;
    if (!b->conn && dial_ms && b->silent)
        return err_set(err, ERR_TIMEOUT, "broker %d does not answer", id);
    dial_ms = dial_ms ? dial_ms : kclient_timeout_ms(&c->opts, limits);
    if (!b->conn && (rc = dial_within(c, b->host, b->port, id, dial_ms, &b->conn, err))) {
        b->silent = rc == ERR_TIMEOUT;
        err_prefix(err, "broker %d advertises %s:%u", id, b->host, b->port);
        return rc;
    }
    return 0;
}
