// SPDX-License-Identifier: Apache-2.0
// A TLS session on a non-blocking socket that moves many records per system call.
//
// Results are as those of recv and send, with -errno for errors. -EPROTO is a TLS failure; see `failure`. An
// idle stream holds no buffer.
#ifndef KRAFT_NET_TLS_STREAM_H
#define KRAFT_NET_TLS_STREAM_H

#include <sys/types.h>
#include <sys/uio.h>

#include "core/base/rope.h"
#include "net/tls/openssl.h"

struct tls_buffer {
    struct chunk *chunk; // NULL when empty
    size_t from, to;     // the bytes in it
};

struct tls_stream {
    SSL *session;          // owned
    int fd;                // borrowed
    struct tls_buffer in;  // received, not yet decrypted
    struct tls_buffer out; // encrypted, not yet sent
    bool has_plaintext;    // the session holds the rest of a record
    bool greeted;          // the peer's first byte has arrived
    int error;             // ends reading for good; -ESHUTDOWN at the peer's end
    const char *failure;   // constant text, with -EPROTO
};

// Takes `session`; with NULL, the handshake fails. The stream must not move afterwards.
void tls_stream_init(struct tls_stream *s, SSL *session, int fd);
void tls_stream_fini(struct tls_stream *s); // sends close_notify if the socket takes it

int tls_stream_handshake(struct tls_stream *s); // 0 once it is complete; only then read or write
ssize_t tls_stream_read(struct tls_stream *s, const struct iovec *iov, int count);
// Bytes count as written once they are encrypted; tls_stream_has_output tells whether some still wait.
ssize_t tls_stream_write(struct tls_stream *s, const struct iovec *iov, int count, bool more);
int tls_stream_flush(struct tls_stream *s); // 0: nothing waits any more

bool tls_stream_has_input(const struct tls_stream *s); // read again even if the socket is not readable
static inline bool tls_stream_has_output(const struct tls_stream *s)
{
    return s->out.chunk != NULL;
}

#endif
