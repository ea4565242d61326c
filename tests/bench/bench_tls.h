// SPDX-License-Identifier: Apache-2.0
// TLS 1.3 with AES-128-GCM for the load generator and the null broker, on plain OpenSSL.
#ifndef KRAFT_TESTS_BENCH_BENCH_TLS_H
#define KRAFT_TESTS_BENCH_BENCH_TLS_H

#include <sys/types.h>

#include "tests/bench/bench.h"

// Routes bench_io through TLS. `pem` holds a server's key and certificate; NULL makes a client.
void bench_tls_enable(const char *pem);
bool bench_tls_pending(int fd); // bytes can be received although the socket is not readable
void bench_tls_close(int fd);   // closes plain sockets too
int bench_handshakes(
    const struct bench_opts *o); // full handshakes in turn, each with one ApiVersions request

#endif
