// SPDX-License-Identifier: Apache-2.0
// One blocking request for /readyz. It carries no secret, so the listener's certificate is not verified.
#include "tools/kraft-server/health_http.h"

#include <errno.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "net/tls/context.h"

#define REQUEST "GET /readyz?quorum=1 HTTP/1.0\r\n\r\n"
#define RESPONSE_BYTES_MAX 2048

static int dial(const char *host, uint16_t port, int timeout_ms)
{
    char service[8];
    struct addrinfo *address;
    const struct timeval limit = {timeout_ms / 1000, timeout_ms % 1000 * 1000L};
    (void)snprintf(service, sizeof service, "%u", port);
    if (getaddrinfo(host, service, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &address) != 0)
        return -EHOSTUNREACH;
    int result = -EHOSTUNREACH;
    for (const struct addrinfo *a = address; a && result < 0; a = a->ai_next) {
        int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        bool connected = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0 &&
                         setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) == 0 &&
                         connect(fd, a->ai_addr, a->ai_addrlen) == 0;
        result = connected ? fd : -errno;
        if (!connected && fd >= 0)
            (void)close(fd);
    }
    freeaddrinfo(address);
    return result;
}

// The key store is read only if the listener asks for certificates.
static int open_session(const struct server_config *config, SSL **out, struct errmsg *msg)
{
    struct tls_settings settings;
    struct tls_context *context = NULL;
    tls_settings_init(
        &settings, &(struct tls_use){.values = &config->values, HTTP_LISTENER_NAME, SECURITY_SASL_SSL}, NULL);
    settings.trust = (struct tls_store){0};
    if (settings.client_auth != TLS_AUTH_REQUIRED)
        settings.keys = (struct tls_store){0};
    settings.client_auth = TLS_AUTH_NONE;
    int err = tls_settings_read_stores(&settings, msg);
    err = err ? err : tls_context_create(&settings, &context, msg);
    if (err == 0 && !(*out = tls_context_connect(context, NULL)))
        err = err_set(msg, ERR_NOMEM, "OpenSSL is out of memory");
    if (err == 0)
        SSL_set_verify(*out, SSL_VERIFY_NONE, NULL);
    tls_context_unref(context);
    tls_settings_fini(&settings);
    return err;
}

static void exchange(int fd, SSL *session, char response[RESPONSE_BYTES_MAX])
{
    const int size = (int)strlen(REQUEST);
    int len = 0;
    bool open = session ? SSL_set_fd(session, fd) && SSL_write(session, REQUEST, size) == size
                        : write(fd, REQUEST, (size_t)size) == size;
    while (open && len < RESPONSE_BYTES_MAX - 1) {
        int room = RESPONSE_BYTES_MAX - 1 - len;
        int got =
            session ? SSL_read(session, response + len, room) : (int)read(fd, response + len, (size_t)room);
        open = got > 0;
        len += open ? got : 0;
    }
    response[len] = '\0';
}

static int judge(const char *response, struct errmsg *msg)
{
    static const char field[] = "\"reason\":\"";
    const char *status = strchr(response, ' '), *reason = strstr(response, field);
    if (status && strncmp(status, " 200 ", 5) == 0)
        return 0;
    if (!reason)
        return err_set(msg, ERR_IO, "http.listener did not answer /readyz");
    reason += strlen(field);
    return err_set(msg, ERR_NOTFOUND, "%.*s", (int)strcspn(reason, "\""), reason);
}

int health_http_check(const struct server_config *config, const char *host, int timeout_ms,
                      struct errmsg *msg)
{
    char response[RESPONSE_BYTES_MAX];
    SSL *session = NULL;
    (void)signal(SIGPIPE, SIG_IGN);
    int fd = dial(host, config->http.port, timeout_ms);
    if (fd < 0)
        return err_set(msg, ERR_REFUSED, "%s:%u: %s", host, config->http.port, strerror(-fd));
    int err = config->http.tls ? open_session(config, &session, msg) : 0;
    if (err == 0) {
        exchange(fd, session, response);
        err = judge(response, msg);
    }
    SSL_free(session);
    (void)close(fd);
    return err;
}
