// SPDX-License-Identifier: Apache-2.0
// Two TLS streams on a socket pair with small buffers.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/base/chunk.h"
#include "net/tls/stream.h"
#include "tests/unit/test_group.h"

#define TOTAL (3u << 20)

static struct tls_stream ends[2];

// An anonymous suite needs no certificate.
static void connect_ends(void)
{
    int fds[2];
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    SSL_CTX_set_max_proto_version(context, TLS1_2_VERSION);
    assert_true(SSL_CTX_set_cipher_list(context, "AECDH-AES128-SHA:@SECLEVEL=0"));
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    assert_int_equal(setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &(int){20000}, sizeof(int)), 0);
    for (int i = 0; i < 2; i++)
        tls_stream_init(&ends[i], SSL_new(context), fds[i]);
    SSL_CTX_free(context);
    SSL_set_connect_state(ends[0].session);
    SSL_set_accept_state(ends[1].session);
    for (int step = 0; step < 5; step++)
        assert_int_equal(tls_stream_handshake(&ends[step % 2]), step < 3 ? -EAGAIN : 0);
}

static void close_end(int i)
{
    tls_stream_fini(&ends[i]);
    close(ends[i].fd);
}

// Three pieces of 0 bytes to 256 KiB, from `at` on.
static void cut(uint8_t *data, size_t at, unsigned *seed, struct iovec iov[3])
{
    for (int i = 0; i < 3; i++) {
        size_t limit = (size_t)1 << rand_r(seed) % 19, len = (size_t)rand_r(seed) % limit;
        iov[i] = (struct iovec){data + at, len < TOTAL - at ? len : TOTAL - at};
        at += iov[i].iov_len;
    }
}

static size_t moved(ssize_t result)
{
    assert_true(result >= 0 || result == -EAGAIN);
    return result > 0 ? (size_t)result : 0;
}

static void pieces_of_any_size_arrive_in_order_and_leave_no_buffer(void **state)
{
    static uint8_t sent[TOTAL], received[TOTAL];
    unsigned seed = 1;
    struct iovec iov[3];
    for (size_t i = 0; i < TOTAL; i++)
        sent[i] = (uint8_t)rand_r(&seed);
    connect_ends();
    for (size_t out = 0, in = 0; in < TOTAL;) {
        cut(sent, out, &seed, iov);
        out += moved(tls_stream_write(&ends[0], iov, 3, false));
        cut(received, in, &seed, iov);
        in += moved(tls_stream_read(&ends[1], iov, 3));
    }
    assert_int_equal(memcmp(sent, received, TOTAL), 0);
    struct chunk_stats stats;
    chunk_stats(&stats);
    assert_int_equal(stats.chunks_used, 0);
    close_end(0);
    close_end(1);
}

static void buffered_bytes_are_reported_and_come_before_the_end(void **state)
{
    char text[] = "abc";
    connect_ends();
    assert_int_equal(tls_stream_write(&ends[0], &(struct iovec){text, 3}, 1, false), 3);
    close_end(0);
    for (ssize_t expected = 2; expected >= 0; expected--) {
        assert_int_equal(tls_stream_read(&ends[1], &(struct iovec){text, 2}, 1), expected);
        assert_true(tls_stream_has_input(&ends[1]));
    }
    close_end(1);
}

static void a_damaged_record_fails_both_ends(void **state)
{
    uint8_t record[5 + 52] = {SSL3_RT_APPLICATION_DATA, 3, 3, 0, 52};
    connect_ends();
    assert_int_equal(write(ends[0].fd, record, sizeof record), sizeof record);
    for (int i = 1; i >= 0; i--) {
        assert_int_equal(tls_stream_read(&ends[i], &(struct iovec){record, 1}, 1), -EPROTO);
        assert_non_null(strstr(ends[i].failure, "bad record mac"));
        close_end(i);
    }
}

TEST_GROUP("tls_stream")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_of_any_size_arrive_in_order_and_leave_no_buffer),
        cmocka_unit_test(buffered_bytes_are_reported_and_come_before_the_end),
        cmocka_unit_test(a_damaged_record_fails_both_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
