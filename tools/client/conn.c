// SPDX-License-Identifier: Apache-2.0
// Connections of the blocking client: connect, send a frame, receive a frame, each with a deadline.
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/base/version.h"
#include "core/protocol/gen/api_versions_request.h"
#include "core/protocol/gen/api_versions_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/sent_versions.h"
#include "core/protocol/header.h"
#include "core/protocol/kraft_tags.h"
#include "core/protocol/repeats.h"
#include "net/tls/context.h"
#include "net/tls/stream.h"
#include "net/tls/subject.h"
#include "tools/client/kclient.h"
#include "tools/client/rejection.h"

#define CONNECT_MS_MAX 2000        // for one address while others are untried
#define CANCEL_CHECK_MS 100        // between calls of is_cancelled
#define LARGE_REQUEST_BYTES 100000 // hardly any server has a lower limit
#define TLS_ALERT_START 0x1503     // record type and major version

int64_t kclient_now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

int64_t kclient_now_ms(void)
{
    return kclient_now_ns() / 1000000;
}

static void drop(struct kclient_conn *c)
{
    if (c->tls)
        tls_stream_fini(c->tls);
    mem_free(c->tls);
    c->tls = NULL;
    if (c->fd >= 0)
        close(c->fd);
    c->fd = -1;
}

// Waits until the socket is ready; false: the deadline has passed, or the wait is cancelled.
static bool wait_ready(const struct kclient_options *opts, int fd, short events, int64_t deadline)
{
    for (;;) {
        int64_t left = deadline - kclient_now_ms();
        struct pollfd p = {.fd = fd, .events = events};
        bool sliced = opts->is_cancelled && left > CANCEL_CHECK_MS;
        int n = poll(&p, 1, sliced ? CANCEL_CHECK_MS : left > 0 ? (int)left : 0);
        if (n > 0)
            return true;
        if (n == 0 ? !sliced || opts->is_cancelled(opts->context) : errno != EINTR)
            return false;
    }
}

bool kclient_wait_response(struct kclient_conn *c, int64_t deadline_ns)
{
    if (c->fd < 0 || (c->tls && tls_stream_has_input(c->tls)))
        return true;
    int64_t now = kclient_now_ns(), left = deadline_ns > now ? deadline_ns - now : 0;
    struct pollfd p = {.fd = c->fd, .events = POLLIN};
    return ppoll(&p, 1, &(struct timespec){left / 1000000000, left % 1000000000}, NULL) > 0;
}

static int connect_one(const struct kclient_options *opts, const struct addrinfo *a, int64_t deadline,
                       int *out)
{
    int one = 1, status = 0;
    socklen_t len = sizeof(status);
    int fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    if (connect(fd, a->ai_addr, a->ai_addrlen) != 0) {
        status = errno;
        if (status == EINPROGRESS) {
            if (!wait_ready(opts, fd, POLLOUT, deadline))
                status = ETIMEDOUT;
            else if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &status, &len) != 0)
                status = errno;
        }
    }
    if (status) {
        close(fd);
        return status;
    }
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    *out = fd;
    return 0;
}

static int connect_any(struct kclient_conn *c, struct errmsg *err)
{
    char port[8];
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list;
    int64_t deadline = kclient_now_ms() + c->opts.timeout_ms;
    int status = 0;
    snprintf(port, sizeof(port), "%u", c->port);
    int rc = getaddrinfo(c->host, port, &hints, &list);
    if (rc)
        return err_set(err, ERR_RESOLVE, "%s: %s", c->host, gai_strerror(rc));
    int untried = 0;
    for (const struct addrinfo *a = list; a; a = a->ai_next)
        untried++;
    for (const struct addrinfo *a = list; a; a = a->ai_next) {
        int64_t now = kclient_now_ms(), share = (deadline - now) / untried--;
        if (a->ai_next && share > CONNECT_MS_MAX)
            share = CONNECT_MS_MAX;
        if ((status = connect_one(&c->opts, a, now + share, &c->fd)) == 0)
            break;
    }
    freeaddrinfo(list);
    if (status == 0)
        return 0;
    int code = status == ECONNREFUSED ? ERR_REFUSED : status == ETIMEDOUT ? ERR_TIMEOUT : ERR_IO;
    return err_set(err, code, "%s:%u: %s", c->host, c->port,
                   status == ECONNREFUSED
                       ? "nobody listens there: is the server running, and is this the port of its listener?"
                       : strerror(status));
}

static bool has_met_expired(const struct kclient_conn *c)
{
    return c->tls && c->tls->session && SSL_get_verify_result(c->tls->session) == X509_V_ERR_CERT_HAS_EXPIRED;
}

static void name_expired(const SSL *session, struct errmsg *err)
{
    STACK_OF(X509) *chain = SSL_get0_verified_chain(session);
    struct strbuf subject = {0};
    int at = 0;
    while (at + 1 < sk_X509_num(chain) &&
           ASN1_TIME_cmp_time_t(X509_get0_notAfter(sk_X509_value(chain, at)), time(NULL)) == 1)
        at++;
    if (at < sk_X509_num(chain))
        subject_format(X509_get_subject_name(sk_X509_value(chain, at)), &subject);
    (void)err_set(err, ERR_RESET, "TLS failed: certificate has expired: %s\"%s\" in the server's key store",
                  at > 0 ? "the authority " : "", strbuf_text(&subject));
    strbuf_fini(&subject);
}

static int lost(struct kclient_conn *c, int code, struct errmsg *err)
{
    uint8_t byte;
    if (c->tls) // an alert that says why may wait behind a failed write
        (void)tls_stream_read(c->tls, &(struct iovec){&byte, 1}, 1);
    if (has_met_expired(c))
        name_expired(c->tls->session, err);
    else if (c->tls && c->tls->failure)
        (void)err_set(err, code, "TLS failed: %s; check the ssl.* settings", c->tls->failure);
    else if (code == ERR_TIMEOUT)
        (void)err_set(err, code, "no answer in time");
    else if (c->request_bytes > LARGE_REQUEST_BYTES)
        (void)err_set(err, code,
                      "the server closed the connection after a request of %zu bytes, which may exceed its "
                      "socket.request.max.bytes",
                      c->request_bytes);
    else if (c->awaited == 1 && !(c->opts.security && c->opts.security->identity)) // just after ApiVersions
        (void)err_set(err, code,
                      "the server closed the connection; if this listener uses SASL, pass --command-config "
                      "with the credentials");
    else
        (void)err_set(err, code, "the server closed the connection%s",
                      c->tls && !c->tls->greeted ? "; it is still starting, or this listener has no TLS"
                                                 : "");
    err_prefix(err, "%s:%u", c->host, c->port);
    c->reset_at_api_key = code == ERR_RESET ? c->api_key : 0;
    drop(c);
    return code;
}

// Handles a transfer that moved nothing: waits if that can help, or else gives the connection up.
static int await(struct kclient_conn *c, ssize_t result, short events, int64_t deadline, struct errmsg *err)
{
    if (result != -EAGAIN && result != -EINTR)
        return lost(c, ERR_RESET, err);
    return wait_ready(&c->opts, c->fd, events, deadline) ? 0 : lost(c, ERR_TIMEOUT, err);
}

static int start_tls(struct kclient_conn *c, struct errmsg *err)
{
    int64_t deadline = kclient_now_ms() + c->opts.timeout_ms;
    c->tls = mem_alloc(sizeof *c->tls);
    tls_stream_init(c->tls, tls_context_connect(c->opts.security->tls, c->host), c->fd);
    int rc = 0;
    for (int result; rc == 0 && (result = tls_stream_handshake(c->tls)) != 0;)
        rc = await(c, result, tls_stream_has_output(c->tls) ? POLLOUT : POLLIN, deadline, err);
    return rc;
}

// Sends (POLLOUT) or receives (POLLIN) some bytes. Returns their number or -errno.
static ssize_t transfer(struct kclient_conn *c, short direction, struct iovec bytes)
{
    if (c->tls)
        return direction == POLLIN ? tls_stream_read(c->tls, &bytes, 1)
                                   : tls_stream_write(c->tls, &bytes, 1, false);
    ssize_t n = direction == POLLIN ? recv(c->fd, bytes.iov_base, bytes.iov_len, 0)
                                    : send(c->fd, bytes.iov_base, bytes.iov_len, MSG_NOSIGNAL);
    return n < 0 ? -errno : n;
}

static int transfer_all(struct kclient_conn *c, short direction, uint8_t *data, size_t len, int64_t deadline,
                        struct errmsg *err)
{
    int rc = 0;
    for (size_t done = 0; rc == 0 && done < len;) {
        ssize_t n = transfer(c, direction, (struct iovec){data + done, len - done});
        if (n > 0)
            done += (size_t)n;
        else
            rc = await(c, n, direction, deadline, err);
    }
    return rc;
}

static int send_all(struct kclient_conn *c, const uint8_t *data, size_t len, struct errmsg *err)
{
    if (c->fd < 0)
        return err_set(err, ERR_RESET, "%s:%u: the connection is closed", c->host, c->port);
    int64_t deadline = kclient_now_ms() + c->opts.timeout_ms;
    int rc = transfer_all(c, POLLOUT, (uint8_t *)(uintptr_t)data, len, deadline, err);
    for (int result; rc == 0 && c->tls && (result = tls_stream_flush(c->tls)) != 0;)
        rc = await(c, result, POLLOUT, deadline, err);
    return rc;
}

int kclient_send_raw(struct kclient_conn *c, struct slice frame, struct errmsg *err)
{
    uint8_t prefix[4];
    bytes_store_be32(prefix, (uint32_t)frame.len);
    int rc = send_all(c, prefix, sizeof(prefix), err);
    return rc ? rc : send_all(c, frame.data, frame.len, err);
}

bool kclient_is_login_due(const struct kclient_conn *c)
{
    return c->login_due_ms != 0 && kclient_now_ms() >= c->login_due_ms;
}

static int renew_session(struct kclient_conn *c, struct errmsg *err)
{
    int rc = c->in_flight == 0 && kclient_is_login_due(c) ? kclient_login(c, err) : 0;
    if (rc)
        drop(c);
    return rc;
}

int kclient_send(struct kclient_conn *c, int api_key, int version, const void *request, struct errmsg *err)
{
    MUST(version <= kp_api_max_sent(api_key)); // raise `sent` in the API's schema first
    struct kp_request_header h;
    struct rope rope;
    int rc = renew_session(c, err);
    if (rc)
        return rc;
    c->in_flight += api_key != KP_API_PRODUCE || ((const struct kp_produce_request *)request)->acks != 0;
    kp_request_header_init(&h);
    h.request_api_key = (int16_t)api_key;
    h.request_api_version = (int16_t)version;
    h.correlation_id = c->next_correlation++;
    h.client_id = slice_str(c->opts.client_id);
    rope_init(&rope);
    rc = kp_header_write_request(&rope, &h);
    if (rc == 0)
        rc = kp_message_encode(kp_message_of_api(api_key, KP_REQUEST), request, &rope, version);
    size_t len = 4 + rope.len; // with its length in front, a small request is one packet
    c->request_bytes = rope.len;
    c->api_key = api_key;
    uint8_t *flat = mem_alloc(len);
    bytes_store_be32(flat, (uint32_t)rope.len);
    if (rc == 0)
        rc = rope_flatten(&rope, flat + 4);
    if (rc)
        err_set(err, rc, "the request cannot be encoded: %s", err_text(rc));
    else
        rc = send_all(c, flat, len, err);
    rope_clear(&rope);
    mem_free(flat);
    return rc;
}

int kclient_receive_raw(struct kclient_conn *c, struct arena *arena, struct slice *out, struct errmsg *err)
{
    uint8_t prefix[4];
    int64_t deadline = kclient_now_ms() + c->opts.timeout_ms;
    if (c->fd < 0)
        return err_set(err, ERR_RESET, "%s:%u: the connection is closed", c->host, c->port);
    int rc = transfer_all(c, POLLIN, prefix, sizeof(prefix), deadline, err);
    if (rc)
        return rc;
    uint32_t len = bytes_load_be32(prefix);
    if (len > KCLIENT_FRAME_BYTES_MAX) {
        drop(c);
        if (len >> 16 == TLS_ALERT_START)
            return err_set(err, ERR_RESET,
                           "%s:%u uses TLS: pass --command-config with a file that sets security.protocol to "
                           "SSL or SASL_SSL",
                           c->host, c->port);
        return err_set(err, ERR_MALFORMED, "%s:%u: a response of %u bytes", c->host, c->port, len);
    }
    uint8_t *data = arena_alloc(arena, len ? len : 1);
    *out = slice_of(data, len);
    return transfer_all(c, POLLIN, data, len, deadline, err);
}

static int receive_frame(struct kclient_conn *c, struct arena *arena, struct slice *frame, struct errmsg *err)
{
    int rc = kclient_receive_raw(c, arena, frame, err);
    c->in_flight -= rc == 0;
    return rc;
}

int kclient_receive(struct kclient_conn *c, int api_key, int version, void *response, struct arena *arena,
                    struct errmsg *err)
{
    struct slice frame = SLICE_NULL;
    int rc = receive_frame(c, arena, &frame, err);
    return rc ? rc : kclient_decode(c, api_key, version, frame, response, arena, err);
}

int kclient_decode(struct kclient_conn *c, int api_key, int version, struct slice frame, void *response,
                   struct arena *arena, struct errmsg *err)
{
    const struct kp_api_info *api = kp_api_find(api_key);
    struct kp_response_header h;
    struct kp_reader r;
    int rc;
    kp_reader_init(&r, frame, arena, err);
    if ((rc = kp_header_read_response(&r, api, version, &h)) == 0) {
        if (h.correlation_id < c->awaited)
            rc = err_set(err, ERR_MALFORMED, "%s: a response has correlation id %d, but %d was expected",
                         api->name, h.correlation_id, c->awaited);
        c->awaited = h.correlation_id + 1;
        c->was_repeated = kp_tag_has(&h.unknown_tags, KP_TAG_REPEATED);
    }
    if (rc == 0)
        rc = kp_message_decode(kp_message_of_api(api_key, KP_RESPONSE), response, &r, version);
    if (rc) {
        err_prefix(err, "%s:%u", c->host, c->port);
        drop(c);
    }
    return rc;
}

int kclient_version(const struct kclient_conn *c, int api_key, int limit)
{
    const struct kp_api_info *api = kp_api_find(api_key);
    int slot = KP_API_SLOT(api_key);
    int sent = kp_api_max_sent(api_key);
    int high = sent < c->max_version[slot] ? sent : c->max_version[slot];
    int low = api->min_version > c->min_version[slot] ? api->min_version : c->min_version[slot];
    if (limit >= 0 && high > limit)
        high = limit;
    return high >= low ? high : -1;
}

int kclient_exchange(struct kclient_conn *c, int api_key, int *version, const void *request,
                     struct slice *frame, struct arena *arena, struct errmsg *err)
{
    int usable = kclient_version(c, api_key, *version);
    if (usable < 0 || (*version >= 0 && usable != *version))
        return err_set(err, ERR_UNSUPPORTED,
                       "%s:%u does not support %s%s (a controller's port, or another release?): name a "
                       "broker's listener in --bootstrap-server",
                       c->host, c->port, kp_api_find(api_key)->name,
                       *version >= 0 ? " at the required version" : "");
    *version = usable;
    int rc = kclient_send(c, api_key, usable, request, err);
    return rc ? rc : receive_frame(c, arena, frame, err);
}

int kclient_call(struct kclient_conn *c, int api_key, int version, const void *request, void *response,
                 struct arena *arena, struct errmsg *err)
{
    struct slice frame = SLICE_NULL;
    int rc = kclient_exchange(c, api_key, &version, request, &frame, arena, err);
    return rc ? rc : kclient_decode(c, api_key, version, frame, response, arena, err);
}

static void learn_versions(struct kclient_conn *c, const struct kp_api_versions_response *r)
{
    for (int i = 0; i < KP_API_SLOTS; i++) {
        c->min_version[i] = 0;
        c->max_version[i] = -1;
    }
    for (int32_t i = 0; i < r->api_keys_count; i++) {
        const struct kp_api_versions_response_api_version *a = &r->api_keys[i];
        if (kp_api_find(a->api_key)) {
            c->min_version[KP_API_SLOT(a->api_key)] = a->min_version;
            c->max_version[KP_API_SLOT(a->api_key)] = a->max_version;
        }
    }
}

// A server that lacks our version answers at version 0; the question is then asked again at the highest that
// it has.
static int ask_versions(struct kclient_conn *c, struct slice cluster_id, node_id id, struct errmsg *err)
{
    struct kp_api_versions_request q;
    struct kp_api_versions_response r;
    struct arena arena;
    int version = slice_is_null(cluster_id) ? 4 : 5, rc; // version 5 names the node that is meant
    arena_init(&arena);
    kp_api_versions_request_init(&q);
    q.client_software_name = SLICE_LIT(KP_TOOLS_SOFTWARE);
    q.client_software_version = SLICE_LIT(KRAFT_VERSION);
    do {
        q.cluster_id = version < 5 ? SLICE_NULL : cluster_id;
        q.node_id = version < 5 ? -1 : id;
        if ((rc = kclient_send(c, KP_API_API_VERSIONS, version, &q, err)))
            break;
        // The answer to an unknown version is version 0: no tagged fields, no throttle time. Its error code
        // stands first in all versions.
        struct slice frame = SLICE_NULL;
        if ((rc = kclient_receive_raw(c, &arena, &frame, err)))
            break;
        c->awaited++;
        c->in_flight--;
        int answered =
            frame.len >= 6 && bytes_load_be16(frame.data + 4) == KE_UNSUPPORTED_VERSION ? 0 : version;
        struct kp_reader reader;
        kp_reader_init(&reader, frame.len >= 4 ? slice_of(frame.data + 4, frame.len - 4) : frame, &arena,
                       err);
        if ((rc = kp_api_versions_response_decode(&r, &reader, (int16_t)answered)))
            break;
        learn_versions(c, &r);
        if (r.error_code == KE_NONE)
            break;
        int next = kclient_version(c, KP_API_API_VERSIONS, version - 1);
        if (r.error_code == KE_REBOOTSTRAP_REQUIRED)
            rc = err_set(err, ERR_STATE,
                         "another node answers there; check advertised.listeners and the published ports");
        else if (r.error_code != KE_UNSUPPORTED_VERSION || next < 0)
            rc = err_set(err, ERR_UNSUPPORTED, "%s:%u: ApiVersions: %s", c->host, c->port,
                         kafka_error_name(r.error_code));
        version = next;
    } while (rc == 0);
    arena_fini(&arena);
    return rc;
}

int kclient_dial(struct kclient_conn **out, const char *host, uint16_t port,
                 const struct kclient_options *opts, struct errmsg *err)
{
    return kclient_dial_broker(out, host, port, SLICE_NULL, -1, opts, err);
}

int kclient_dial_broker(struct kclient_conn **out, const char *host, uint16_t port, struct slice cluster_id,
                        node_id id, const struct kclient_options *opts, struct errmsg *err)
{
    struct kclient_conn *c = mem_zalloc(sizeof(*c));
    c->opts = *opts;
    c->fd = -1;
    c->port = port;
    snprintf(c->host, sizeof(c->host), "%s", host);
    int rc = connect_any(c, err);
    if (rc == 0 && opts->security && opts->security->tls)
        rc = start_tls(c, err);
    if (rc == 0)
        rc = ask_versions(c, cluster_id, id, err);
    if (rc == 0)
        rc = kclient_login(c, err);
    if (rc) {
        kclient_hangup(c);
        return rc;
    }
    *out = c;
    return 0;
}

// A server of TLS 1.3 judges the client's certificate after the client's handshake has ended. So the client
// closes its side, and reads until the server sends an alert or closes too.
enum kclient_rejection kclient_try_tls(const char *host, uint16_t port, const struct kclient_options *opts)
{
    struct kclient_conn c = {.opts = *opts, .fd = -1, .port = port};
    int64_t deadline = kclient_now_ms() + opts->timeout_ms;
    snprintf(c.host, sizeof(c.host), "%s", host);
    if (!opts->security || !opts->security->tls || connect_any(&c, NULL) != 0)
        return KCLIENT_NOT_REJECTED;
    c.tls = mem_alloc(sizeof *c.tls);
    tls_stream_init(c.tls, tls_context_connect(opts->security->tls, host), c.fd);
    int result;
    while ((result = tls_stream_handshake(c.tls)) == -EAGAIN &&
           wait_ready(opts, c.fd, tls_stream_has_output(c.tls) ? POLLOUT : POLLIN, deadline))
        continue;
    if (result == 0 && tls_stream_flush(c.tls) == 0)
        (void)shutdown(c.fd, SHUT_WR);
    uint8_t byte;
    while (tls_stream_read(c.tls, &(struct iovec){&byte, 1}, 1) == -EAGAIN &&
           wait_ready(opts, c.fd, POLLIN, deadline))
        continue;
    enum kclient_rejection found = has_met_expired(&c) ? KCLIENT_EXPIRED
                                   : c.tls->failure    ? KCLIENT_REJECTED
                                                       : KCLIENT_NOT_REJECTED;
    drop(&c);
    return found;
}

void kclient_hangup(struct kclient_conn *c)
{
    if (!c)
        return;
    drop(c);
    mem_free(c);
}
