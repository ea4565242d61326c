// SPDX-License-Identifier: Apache-2.0
// Blocking OpenSSL sessions with large buffers in both directions, so that one system call moves many
// records.
#include "tests/bench/bench_tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#define SOCKETS_MAX 1024
#define BUFFER_BYTES (256 << 10)
#define SLICE_BYTES (128u << 10) // a server works on this much at a time, which stays in the cache

static SSL_CTX *context;
static bool is_server;
static SSL *sessions[SOCKETS_MAX]; // by descriptor; NULL: plaintext

static SSL *session_of(int fd)
{
    return fd < SOCKETS_MAX ? sessions[fd] : NULL;
}

// A server also takes plaintext, which the harness uses between the runs.
static void tls_open(int fd)
{
    uint8_t first = 0;
    if (is_server && (recv(fd, &first, 1, MSG_PEEK) != 1 || first != SSL3_RT_HANDSHAKE))
        return;
    if (fd >= SOCKETS_MAX)
        bench_die("too many TLS connections");
    BIO *bio = BIO_push(BIO_new(BIO_f_buffer()), BIO_new_socket(fd, BIO_NOCLOSE));
    BIO_set_buffer_size(bio, BUFFER_BYTES);
    SSL *session = sessions[fd] = SSL_new(context);
    SSL_set_bio(session, bio, bio);
    if ((is_server ? SSL_accept(session) : SSL_connect(session)) != 1)
        bench_die("TLS handshake: %s", ERR_error_string(ERR_get_error(), NULL));
}

static ssize_t tls_send(int fd, const void *data, size_t len, int flags)
{
    SSL *session = session_of(fd);
    if (!session)
        return send(fd, data, len, flags);
    bool sent = SSL_write(session, data, (int)len) > 0 &&
                ((flags & MSG_MORE) || BIO_flush(SSL_get_wbio(session)) > 0);
    return sent ? (ssize_t)len : -1;
}

static ssize_t tls_send_file(int fd, int file, off_t *pos, size_t len)
{
    static uint8_t slice[SLICE_BYTES];
    ssize_t n = pread(file, slice, len < sizeof slice ? len : sizeof slice, *pos);
    if (n <= 0)
        return n;
    *pos += n;
    return tls_send(fd, slice, (size_t)n, (size_t)n < len ? MSG_MORE : 0);
}

bool bench_tls_pending(int fd)
{
    SSL *session = session_of(fd);
    return session && (SSL_pending(session) > 0 || BIO_pending(SSL_get_rbio(session)) > 0);
}

static ssize_t tls_recv(int fd, void *data, size_t len, int flags)
{
    SSL *session = session_of(fd);
    if (!session)
        return recv(fd, data, len, flags);
    size_t done = 0, n;
    while (SSL_read_ex(session, (uint8_t *)data + done, len - done, &n)) {
        done += n;
        if (done == len || !bench_tls_pending(fd) || (is_server && done >= SLICE_BYTES))
            break;
    }
    return (ssize_t)done;
}

void bench_tls_close(int fd)
{
    if (session_of(fd)) {
        SSL_free(sessions[fd]);
        sessions[fd] = NULL;
    }
    close(fd);
}

void bench_tls_enable(const char *pem)
{
    is_server = pem != NULL;
    context = SSL_CTX_new(TLS_method());
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set1_groups_list(context, "X25519:P-256");
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF);
    if (pem && !(SSL_CTX_use_certificate_chain_file(context, pem) &&
                 SSL_CTX_use_PrivateKey_file(context, pem, SSL_FILETYPE_PEM)))
        bench_die("%s: %s", pem, ERR_error_string(ERR_get_error(), NULL));
    bench_io = (struct bench_io){tls_open, tls_send, tls_recv, tls_send_file};
}

int bench_handshakes(const struct bench_opts *o)
{
    static const uint8_t api_versions[] = {0, 0, 0, 11, 0, API_API_VERSIONS, 0, 0, 0, 0, 0, 7, 0, 1, 'b'};
    uint8_t *answer = NULL;
    size_t cap = 0, bytes = 0;
    uint64_t count = o->requests ? o->requests : 1000, start = bench_now_ns();
    for (uint64_t i = 0; i < count; i++) {
        int fd = bench_connect(o->host, o->port);
        bench_send_all(fd, api_versions, sizeof api_versions);
        bytes += bench_recv_frame(fd, &answer, &cap);
        bench_tls_close(fd);
    }
    printf("{\"seconds\":%.4f,\"requests\":%llu,\"bytes\":%zu}\n", (double)(bench_now_ns() - start) / 1e9,
           (unsigned long long)count, bytes);
    free(answer);
    return 0;
}
