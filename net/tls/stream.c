// SPDX-License-Identifier: Apache-2.0
// OpenSSL would make a system call for each record it writes and two for each it reads. Here it works on
// buffers instead, through a BIO whose writes always succeed.
#include "net/tls/stream.h"

#include <errno.h>
#include <sys/socket.h>

#include "net/limits.h"
#include "net/tls/context.h"

#define RECORD_BYTES ((size_t)SSL3_RT_MAX_PLAIN_LENGTH)
#define BATCH_BYTES (15 * RECORD_BYTES) // per system call: fits a 256 KiB chunk and stays in the L2 cache
#define RECEIVE_BYTES_MIN 8000          // holds a usual flight of the handshake
#define UNSENT_BYTES_MAX (1u << 20)     // only a peer that provokes alerts and never reads gets there

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

static size_t with_overhead(size_t plain)
{
    return plain + plain / 128 + 128;
}

static size_t total_len(const struct iovec *iov, int count)
{
    size_t total = 0;
    for (int i = 0; i < count; i++)
        total += iov[i].iov_len;
    return total;
}

// ---- buffers

static uint8_t *buffer_reserve(struct tls_buffer *b, size_t len)
{
    if (!b->chunk) {
        b->chunk = chunk_alloc(len);
    } else if (b->chunk->cap - b->to < len) {
        struct chunk *larger = chunk_alloc(b->to - b->from + len);
        memcpy(larger->data, b->chunk->data + b->from, b->to - b->from);
        chunk_unref(b->chunk);
        *b = (struct tls_buffer){larger, 0, b->to - b->from};
    }
    return b->chunk->data + b->to;
}

static void buffer_append(struct tls_buffer *b, const void *data, size_t len)
{
    memcpy(buffer_reserve(b, len), data, len);
    b->to += len;
}

static void buffer_consume(struct tls_buffer *b, size_t len)
{
    b->from += len;
    if (b->from < b->to)
        return;
    chunk_unref(b->chunk);
    *b = (struct tls_buffer){0};
}

// ---- the BIO

static int bio_read(BIO *bio, char *data, size_t len, size_t *done)
{
    struct tls_stream *s = BIO_get_data(bio);
    *done = smaller(len, s->in.to - s->in.from);
    if (*done == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    BIO_clear_retry_flags(bio);
    memcpy(data, s->in.chunk->data + s->in.from, *done);
    buffer_consume(&s->in, *done);
    return 1;
}

static int bio_write(BIO *bio, const char *data, size_t len, size_t *done)
{
    struct tls_stream *s = BIO_get_data(bio);
    buffer_append(&s->out, data, len);
    *done = len;
    return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *bio_method;

static void make_bio_method(void)
{
    bio_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "tls_stream");
    if (!bio_method)
        return;
    BIO_meth_set_read_ex(bio_method, bio_read);
    BIO_meth_set_write_ex(bio_method, bio_write);
    BIO_meth_set_ctrl(bio_method, bio_control);
}

// ---- the socket

static int fail(struct tls_stream *s, const char *reason)
{
    s->failure = reason;
    return s->error = -EPROTO;
}

static int send_output(struct tls_stream *s, bool more)
{
    if (!s->out.chunk)
        return 0;
    ssize_t n = send(s->fd, s->out.chunk->data + s->out.from, s->out.to - s->out.from,
                     MSG_NOSIGNAL | (more ? MSG_MORE : 0));
    if (n < 0 && errno != EINTR)
        return -errno;
    buffer_consume(&s->out, n > 0 ? (size_t)n : 0);
    return s->out.chunk ? -EAGAIN : 0;
}

int tls_stream_flush(struct tls_stream *s)
{
    return send_output(s, false);
}

// Plaintext clients recognize this alert and tell their user to turn TLS on.
static void check_greeting(struct tls_stream *s, uint8_t first)
{
    static const uint8_t alert[] = {SSL3_RT_ALERT, 3, 3, 0, 2, SSL3_AL_FATAL, SSL_AD_INTERNAL_ERROR};
    s->greeted = true;
    if (first == SSL3_RT_HANDSHAKE || first == SSL3_RT_ALERT)
        return;
    buffer_append(&s->out, alert, sizeof alert);
    (void)fail(s, "the peer does not use TLS; check its security protocol");
}

// Receives up to `len` bytes. True: the socket may have more.
static bool receive(struct tls_stream *s, size_t len)
{
    uint8_t *data = buffer_reserve(&s->in, len);
    ssize_t n = recv(s->fd, data, len, 0);
    if (n > 0) {
        s->in.to += (size_t)n;
        if (!s->greeted)
            check_greeting(s, data[0]);
        return (size_t)n == len;
    }
    if (n == 0 || (errno != EAGAIN && errno != EINTR))
        s->error = n == 0 ? -ESHUTDOWN : -errno;
    buffer_consume(&s->in, 0);
    return false;
}

// ---- the session

// SSL_get_error would mistake an error that other code left on this thread for the session's.
static void forget_errors(void)
{
    if (ERR_peek_error())
        ERR_clear_error();
}

static void note_result(struct tls_stream *s, int result)
{
    int why = SSL_get_error(s->session, result);
    if (why == SSL_ERROR_ZERO_RETURN)
        s->error = -ESHUTDOWN;
    else if (why != SSL_ERROR_WANT_READ && why != SSL_ERROR_NONE)
        (void)fail(s, tls_failure(s->session));
}

void tls_stream_init(struct tls_stream *s, SSL *session, int fd)
{
    static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
    *s = (struct tls_stream){.session = session, .fd = fd};
    BIO *bio =
        session && CRYPTO_THREAD_run_once(&once, make_bio_method) && bio_method ? BIO_new(bio_method) : NULL;
    if (!bio) {
        (void)fail(s, "invalid host name, or out of memory");
        return;
    }
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    SSL_set_bio(session, bio, bio);
}

void tls_stream_fini(struct tls_stream *s)
{
    if (!s->error && SSL_is_init_finished(s->session) && SSL_shutdown(s->session) >= 0)
        (void)tls_stream_flush(s);
    SSL_free(s->session);
    chunk_unref(s->in.chunk);
    chunk_unref(s->out.chunk);
}

int tls_stream_handshake(struct tls_stream *s)
{
    forget_errors();
    if (!s->error)
        (void)receive(s, RECEIVE_BYTES_MIN);
    if (!s->error)
        note_result(s, SSL_do_handshake(s->session));
    (void)tls_stream_flush(s);
    return s->error ? s->error : SSL_is_init_finished(s->session) ? 0 : -EAGAIN;
}

bool tls_stream_has_input(const struct tls_stream *s)
{
    return s->error || s->in.chunk || s->has_plaintext;
}

// Receives little more than the caller has room for, so that back-pressure reaches the peer.
ssize_t tls_stream_read(struct tls_stream *s, const struct iovec *iov, int count)
{
    size_t budget = with_overhead(total_len(iov, count)), done = 0, at = 0, n;
    budget = budget < RECEIVE_BYTES_MIN ? RECEIVE_BYTES_MIN : budget;
    forget_errors();
    for (int i = 0; i < count && !s->error;) {
        if (at == iov[i].iov_len) {
            i++;
            at = 0;
        } else if (!tls_stream_has_input(s)) {
            size_t len = smaller(budget, BATCH_BYTES);
            if (len == 0)
                break;
            budget = receive(s, len) ? budget - len : 0;
        } else if (SSL_read_ex(s->session, (uint8_t *)iov[i].iov_base + at, iov[i].iov_len - at, &n)) {
            at += n;
            done += n;
            s->has_plaintext = at == iov[i].iov_len && SSL_pending(s->session) > 0;
        } else {
            s->has_plaintext = false;
            note_result(s, 0);
        }
    }
    if (s->out.to - s->out.from > UNSENT_BYTES_MAX)
        (void)fail(s, "the peer does not read");
    if (s->error == -EPROTO)
        (void)tls_stream_flush(s); // the alert
    return done || s->error == -ESHUTDOWN ? (ssize_t)done : s->error ? s->error : -EAGAIN;
}

// A position in the pieces to be written.
struct cursor {
    const struct iovec *piece; // the current one
    size_t at;                 // bytes of it that are taken
};

// Returns the next `len` bytes, in place if they lie in one piece, or else copied to `spare`.
static const uint8_t *take(struct cursor *c, size_t len, uint8_t *spare)
{
    for (size_t done = 0, n; done < len; done += n) {
        while (c->at == c->piece->iov_len)
            *c = (struct cursor){c->piece + 1, 0};
        const uint8_t *data = (const uint8_t *)c->piece->iov_base + c->at;
        n = smaller(len - done, c->piece->iov_len - c->at);
        c->at += n;
        if (n == len)
            return data;
        memcpy(spare + done, data, n);
    }
    return spare;
}

// How much of `len` to write with one call: all records that lie in the current piece, or else one.
// OpenSSL allocates and frees its buffer once for each call.
static size_t next_run(const struct cursor *c, size_t len)
{
    size_t in_place = c->piece->iov_len - c->at;
    if (in_place >= len)
        return len;
    return in_place >= RECORD_BYTES ? in_place - in_place % RECORD_BYTES : smaller(len, RECORD_BYTES);
}

static int encrypt_batch(struct tls_stream *s, struct cursor *from, size_t len)
{
    uint8_t spare[RECORD_BYTES];
    (void)buffer_reserve(&s->out, with_overhead(len));
    for (size_t n; len > 0; len -= n) {
        n = next_run(from, len);
        if (SSL_write(s->session, take(from, n, spare), (int)n) <= 0)
            return fail(s, tls_failure(NULL));
    }
    return 0;
}

ssize_t tls_stream_write(struct tls_stream *s, const struct iovec *iov, int count, bool more)
{
    struct cursor from = {iov, 0};
    size_t total = smaller(total_len(iov, count), NET_FLUSH_BYTES_MAX), done = 0;
    int err = s->error == -EPROTO ? s->error : tls_stream_flush(s);
    while (!err && done < total) {
        size_t len = smaller(total - done, BATCH_BYTES);
        done += len;
        err = encrypt_batch(s, &from, len);
        err = err ? err : send_output(s, more || done < total);
    }
    return !err || (err == -EAGAIN && done) ? (ssize_t)done : err;
}
