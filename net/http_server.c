// SPDX-License-Identifier: Apache-2.0
// The HTTP server, on libmicrohttpd.
//
// The library is loaded on first use, because it brings in GnuTLS, which a node without HTTP should not pay
// for. A connection is suspended while the handler has its call. The library only knows idle timeouts, so
// this file enforces the deadlines that stop a client from sending or reading byte by byte.
#include "net/http_server.h"

#include <arpa/inet.h>
#include <microhttpd.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/base/budget.h"
#include "core/base/mem.h"
#include "net/http_tls.h"
#include "net/library.h"
#include "net/socket_address.h"
#include "net/world.h"
#include "net/open_listener.h"

#define LIBRARY "libmicrohttpd.so.12"
#define HEAD_BYTES_MAX 8192             // request line and headers
#define CONNECTION_BYTES 32768          // the library's buffers; it refuses a head that does not fit
#define REQUEST_MS 5000                 // to send a request, from the connect or the previous response
#define RESPONSE_MS 10000               // to read a response
#define UNSENT_BYTES_MAX (64u << 20)    // with more than this waiting for slow readers ...
#define SMALL_BODY_BYTES (1u << 20)     // ... only smaller responses are sent
#define CONTENT_BYTES_MAX (2u << 20)    // of a POST: a record of the default maximum size, in base64
#define CONTENTS_BYTES_MAX (8u << 20)   // with more than this received for the requests in progress ...
#define SMALL_CONTENT_BYTES (64u << 10) // ... only smaller bodies are taken
#define CLOSING_CONNECTIONS_MAX 16      // allowance for connections that were cut but are not closed yet

// clang-format off
#define FUNCTIONS(F) \
    F(start_daemon) F(stop_daemon) F(run) F(get_timeout) F(get_daemon_info) F(get_connection_info) \
    F(get_connection_values) F(lookup_connection_value) F(suspend_connection) F(resume_connection) \
    F(create_response_from_buffer) F(add_response_header) F(queue_response) F(destroy_response) \
    F(add_connection)
// clang-format on

struct library {
#define DECLARE(name) __typeof__(MHD_##name) *name;
    FUNCTIONS(DECLARE)
};

struct http_server {
    struct http_server_opts opts;
    struct open_listener open;
    struct library mhd;
    struct MHD_Daemon *daemon;
    struct http_tls *tls; // accepts instead of the library; NULL without TLS
    pthread_t thread;
    int wake_fd;         // resuming a connection does not wake the thread
    struct list clients; // not cut yet
    unsigned clients_count;
    unsigned suspended;   // connections
    atomic_uint replying; // threads inside reply_cb
    _Atomic size_t unsent_bytes;
    size_t content_bytes; // received for the POST requests in progress
    atomic_bool stopping;
};

enum client_state { CLIENT_READING, CLIENT_HEAD_READ, CLIENT_SUSPENDED, CLIENT_WRITING };

struct client {
    struct list_node link;
    struct http_server *server;
    struct MHD_Connection *connection;
    enum client_state state;
    uint64_t deadline_ms; // does not apply while suspended
    size_t unsent_bytes;  // its share of the server's
    size_t content_bytes; // the same
    size_t awaited_bytes; // of the body
    char address[INET6_ADDRSTRLEN];
    struct http_call call;
};

static uint64_t now_ms(void)
{
    return uv_hrtime() / 1000000;
}

static void forget(struct client *c)
{
    c->server->clients_count -= list_is_linked(&c->link);
    list_remove(&c->link);
}

// The library notices the dead socket and closes the connection.
static void cut(struct client *c)
{
    (void)shutdown(
        c->server->mhd.get_connection_info(c->connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd,
        SHUT_RDWR);
    forget(c);
}

static struct client *next_due(struct http_server *s)
{
    struct client *first = NULL;
    LIST_FOR_EACH(it, &s->clients)
    {
        struct client *c = LIST_ENTRY(it, struct client, link);
        if (c->state != CLIENT_SUSPENDED && (!first || c->deadline_ms < first->deadline_ms))
            first = c;
    }
    return first;
}

static void drop_content(struct client *c)
{
    c->server->content_bytes -= c->content_bytes;
    c->content_bytes = 0;
    strbuf_fini(&c->call.content);
}

static void await_request(struct client *c)
{
    c->server->suspended -= c->state == CLIENT_SUSPENDED;
    c->server->unsent_bytes -= c->unsent_bytes;
    budget_add(c->call.budget, -(int64_t)c->unsent_bytes);
    c->unsent_bytes = 0;
    c->awaited_bytes = 0;
    drop_content(c);
    strbuf_fini(&c->call.body);
    c->call = (struct http_call){0};
    c->state = CLIENT_READING;
    c->deadline_ms = now_ms() + REQUEST_MS;
}

static void note_address(struct client *c)
{
    const void *peer =
        c->server->mhd.get_connection_info(c->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
    (void)socket_address_print(peer, c->address, sizeof c->address);
}

static void connection_cb(void *data, struct MHD_Connection *connection, void **context,
                          enum MHD_ConnectionNotificationCode code)
{
    struct http_server *s = data;
    struct client *c = *context;
    if (code == MHD_CONNECTION_NOTIFY_CLOSED) {
        await_request(c);
        forget(c);
        mem_free(c);
        (void)eventfd_write(s->wake_fd, 1); // a library that was at its limit listens again in the next run
        return;
    }
    struct client *oldest = s->clients_count >= HTTP_CONNECTIONS_MAX ? next_due(s) : NULL;
    if (oldest)
        cut(oldest);
    *context = c = mem_zalloc(sizeof *c);
    c->server = s;
    c->connection = connection;
    note_address(c);
    await_request(c);
    list_add_tail(&s->clients, &c->link);
    s->clients_count++;
}

static void completed_cb(void *data, struct MHD_Connection *connection, void **context,
                         enum MHD_RequestTerminationCode code)
{
    if (*context)
        await_request(*context);
}

static void set_refusal(struct http_call *call, unsigned status, const char *text)
{
    call->status = status;
    call->content_type = NULL;
    strbuf_fini(&call->body);
    strbuf_add_str(&call->body, text);
}

static void reply_cb(struct http_call *call)
{
    struct client *c = LIST_ENTRY(call, struct client, call);
    struct http_server *s = c->server;
    if (call->body.len > SMALL_BODY_BYTES && s->unsent_bytes > UNSENT_BYTES_MAX)
        set_refusal(call, 503, "Too many large responses are being sent. Try again later.\n");
    c->unsent_bytes = call->body.len;
    s->unsent_bytes += c->unsent_bytes;
    budget_add(call->budget, (int64_t)c->unsent_bytes);
    s->replying++;
    s->mhd.resume_connection(c->connection);
    (void)eventfd_write(s->wake_fd, 1);
    s->replying--;
}

static enum MHD_Result respond(struct client *c)
{
    const struct library *mhd = &c->server->mhd;
    const struct http_call *call = &c->call;
    const char *const headers[][2] = {
        {"Content-Type", call->content_type ? call->content_type : "text/plain; charset=utf-8"},
        {"Content-Security-Policy",
         call->policy ? call->policy : "default-src 'none'; frame-ancestors 'none'"},
        {"X-Content-Type-Options", "nosniff"},
        {"Cross-Origin-Resource-Policy", "same-origin"},
        {"Referrer-Policy", "no-referrer"},
        {"Cache-Control", "no-store"},
        {"WWW-Authenticate", call->status == 401 ? "Basic realm=\"Kraft\", charset=\"UTF-8\"" : NULL},
        {"Allow", call->status == 405 ? "GET, HEAD" : NULL},
    };
    c->state = CLIENT_WRITING;
    c->deadline_ms = now_ms() + RESPONSE_MS;
    struct MHD_Response *response =
        mhd->create_response_from_buffer(call->body.len, call->body.data, MHD_RESPMEM_PERSISTENT);
    if (!response)
        return MHD_NO;
    for (size_t i = 0; i < sizeof headers / sizeof *headers; i++)
        if (headers[i][1])
            (void)mhd->add_response_header(response, headers[i][0], headers[i][1]);
    enum MHD_Result result = mhd->queue_response(c->connection, call->status, response);
    mhd->destroy_response(response);
    return result;
}

static const char *header(const struct client *c, const char *name)
{
    return c->server->mhd.lookup_connection_value(c->connection, MHD_HEADER_KIND, name);
}

static enum MHD_Result parameter_cb(void *data, enum MHD_ValueKind kind, const char *name, const char *value)
{
    struct http_call *call = data;
    if (call->parameters_count == HTTP_PARAMETERS_MAX) {
        set_refusal(call, 400, "The query has too many parameters.\n");
        return MHD_NO;
    }
    call->parameters[call->parameters_count].name = name;
    call->parameters[call->parameters_count++].value = value ? value : "";
    return MHD_YES;
}

// The library has checked that `length` is a number.
static void expect_content(struct client *c, const char *length)
{
    unsigned long long bytes = length ? strtoull(length, NULL, 10) : 0;
    if (header(c, "Transfer-Encoding") || bytes > CONTENT_BYTES_MAX)
        set_refusal(&c->call, 413, "A body needs a Content-Length and may have 2 MiB.\n");
    else
        c->awaited_bytes = (size_t)bytes;
}

// The body of a refused call is read and dropped, because closing on unread bytes could lose the response.
static void take_content(struct client *c, const char *piece, size_t size)
{
    c->awaited_bytes -= size;
    if (c->call.status)
        return;
    if (c->content_bytes + size > SMALL_CONTENT_BYTES &&
        c->server->content_bytes + size > CONTENTS_BYTES_MAX) {
        drop_content(c);
        set_refusal(&c->call, 503, "Too many large requests are in progress. Try again later.\n");
        return;
    }
    strbuf_add(&c->call.content, piece, size);
    c->content_bytes += size;
    c->server->content_bytes += size;
}

// The refusal stays in the call until the request is read.
static void keep_refusal_cb(struct http_call *call) {}

// Fills the call from the head, or sets a refusal.
static void read_head(struct client *c, const char *path, const char *method)
{
    const struct library *mhd = &c->server->mhd;
    const char *length = header(c, "Content-Length");
    const union MHD_ConnectionInfo *head =
        mhd->get_connection_info(c->connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    c->call = (struct http_call){.path = path,
                                 .host = header(c, "Host"),
                                 .origin = header(c, "Origin"),
                                 .post = strcmp(method, "POST") == 0,
                                 .authorization = header(c, "Authorization"),
                                 .viewer = header(c, "Kraft-Viewer"),
                                 .client = c->address,
                                 .reply = keep_refusal_cb};
    if (head && head->header_size > HEAD_BYTES_MAX)
        set_refusal(&c->call, 431, "The request is larger than 8 KiB.\n");
    else if (c->call.post && c->server->opts.posts)
        expect_content(c, length);
    else if (c->call.post)
        set_refusal(&c->call, 405, "This listener is read-only. Use GET, or set kraft.http.actions=true.\n");
    else if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        set_refusal(&c->call, 405, "This method is not supported. Use GET.\n");
    else if ((length && strcmp(length, "0") != 0) || header(c, "Transfer-Encoding"))
        set_refusal(&c->call, 413, "A request must not have a body.\n");
    else
        (void)mhd->get_connection_values(c->connection, MHD_GET_ARGUMENT_KIND, parameter_cb, &c->call);
}

// Called after the head, for each piece of the body, after the body, and after the connection is resumed. A
// response to the first call closes the connection.
static enum MHD_Result request_cb(void *data, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *body,
                                  size_t *body_size, void **context)
{
    struct http_server *s = data;
    struct client *c =
        s->mhd.get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    *context = c;
    if (c->state == CLIENT_READING) {
        c->state = CLIENT_HEAD_READ;
        read_head(c, path, method);
        if (c->call.status)
            return respond(c);
        bool admitted = s->opts.admit(s->opts.data, &c->call);
        return admitted || c->awaited_bytes <= SMALL_CONTENT_BYTES ? MHD_YES : respond(c);
    }
    if (c->state == CLIENT_SUSPENDED) {
        s->suspended--;
        return respond(c);
    }
    if (c->state != CLIENT_HEAD_READ || *body_size > c->awaited_bytes || s->stopping)
        return MHD_NO;
    if (*body_size > 0) {
        take_content(c, body, *body_size);
        *body_size = 0;
        return MHD_YES;
    }
    if (c->call.status)
        return respond(c);
    c->state = CLIENT_SUSPENDED;
    c->call.reply = reply_cb;
    c->call.others = s->suspended++;
    s->mhd.suspend_connection(connection);
    s->opts.handle(s->opts.data, &c->call);
    return MHD_YES;
}

// Cuts the clients that are late, and returns how long the thread may sleep; -1: until something happens.
static int enforce_deadlines(struct http_server *s)
{
    MHD_UNSIGNED_LONG_LONG pending;
    uint64_t now = now_ms();
    struct client *c;
    while ((c = next_due(s)) && c->deadline_ms <= now)
        cut(c);
    if (s->mhd.get_timeout(s->daemon, &pending) == MHD_YES)
        return (int)pending;
    if (s->stopping)
        return 1;
    return c ? (int)(c->deadline_ms - now) : -1;
}

static void *serve(void *data)
{
    struct http_server *s = data;
    int epoll_fd = s->mhd.get_daemon_info(s->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    struct pollfd fds[] = {{.fd = epoll_fd, .events = POLLIN},
                           {.fd = s->wake_fd, .events = POLLIN},
                           {.fd = s->tls ? http_tls_fd(s->tls) : -1, .events = POLLIN}};
    eventfd_t wakeups;
    (void)pthread_setname_np(pthread_self(), "http");
    while (!s->stopping || s->suspended > 0 || s->replying > 0) {
        int tls_ms = s->tls ? http_tls_run(s->tls) : -1;
        (void)s->mhd.run(s->daemon);
        int wait_ms = enforce_deadlines(s);
        (void)poll(fds, 3, tls_ms >= 0 && (wait_ms < 0 || tls_ms < wait_ms) ? tls_ms : wait_ms);
        (void)eventfd_read(s->wake_fd, &wakeups);
    }
    return NULL;
}

static void accepted_cb(void *data, int fd, const struct sockaddr *peer, socklen_t peer_len)
{
    struct http_server *s = data;
    (void)s->mhd.add_connection(s->daemon, fd, peer, peer_len); // closes `fd` if it fails
}

// The library asks this of the connections that accepted_cb adds, too.
static enum MHD_Result accept_policy_cb(void *data, const struct sockaddr *peer, socklen_t peer_len)
{
    struct http_server *s = data;
    return open_listener_admits(&s->open, peer) ? MHD_YES : MHD_NO;
}

static int load_library(struct library *mhd, struct errmsg *msg)
{
#define SYMBOL(name) {"MHD_" #name, &mhd->name},
    const struct library_symbol symbols[] = {FUNCTIONS(SYMBOL){0}};
    return library_load(LIBRARY, "libmicrohttpd12", symbols, msg);
}

int http_server_start(const struct http_server_opts *opts, struct http_server **out, struct errmsg *msg)
{
    struct library mhd;
    int fds[NET_ADDRESSES_MAX], count = 0;
    struct node_listen_opts where = {.host = opts->host, .port = opts->port};
    int err = load_library(&mhd, msg);
    if (err == 0)
        err = listener_bind(opts->node, &where, fds, &count, msg);
    if (err != 0)
        return err;
    while (count > 1)
        (void)close(fds[--count]);
    struct http_server *s = mem_zalloc(sizeof *s);
    s->opts = *opts;
    s->open = (struct open_listener){.node = opts->node, .stated = opts->open_to, .port = opts->port};
    s->mhd = mhd;
    s->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    list_init(&s->clients);
    if (opts->tls)
        s->tls = http_tls_create(&(struct http_tls_opts){fds[0], opts->tls, accepted_cb, s});
    struct MHD_OptionItem options[] = {
        {MHD_OPTION_CONNECTION_LIMIT, HTTP_CONNECTIONS_MAX + CLOSING_CONNECTIONS_MAX, NULL},
        {MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_BYTES, NULL},
        {MHD_OPTION_NOTIFY_CONNECTION, (intptr_t)connection_cb, s},
        {MHD_OPTION_NOTIFY_COMPLETED, (intptr_t)completed_cb, s},
        {opts->tls ? MHD_OPTION_END : MHD_OPTION_LISTEN_SOCKET, fds[0], NULL},
        {MHD_OPTION_END, 0, NULL},
    };
    unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | (opts->tls ? MHD_USE_NO_LISTEN_SOCKET : 0);
    s->daemon = mhd.start_daemon(flags, 0, accept_policy_cb, s, request_cb, s, MHD_OPTION_ARRAY, options,
                                 MHD_OPTION_END);
    if (s->daemon && s->wake_fd >= 0 && (s->tls || !opts->tls) &&
        pthread_create(&s->thread, NULL, serve, s) == 0) {
        *out = s;
        return 0;
    }
    if (s->daemon)
        mhd.stop_daemon(s->daemon);
    http_tls_free(s->tls);
    (void)close(s->wake_fd);
    mem_free(s);
    return err_set(msg, ERR_IO, "cannot start the HTTP server; check the limits on open files and threads");
}

void http_server_stop(struct http_server *s)
{
    if (!s)
        return;
    s->stopping = true;
    (void)eventfd_write(s->wake_fd, 1);
    (void)pthread_join(s->thread, NULL);
    s->mhd.stop_daemon(s->daemon);
    http_tls_free(s->tls);
    (void)close(s->wake_fd);
    open_listener_fini(&s->open);
    mem_free(s);
}
