// SPDX-License-Identifier: Apache-2.0
// Which of a broker's listeners another node dials.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/config/endpoint.h"
#include "core/server/link/broker_endpoint.h"
#include "tests/unit/test_group.h"

#define ENDPOINT(text, number, protocol)                                                                     \
    {                                                                                                        \
        .name = SLICE_LIT(text), .port = (number), .security_protocol = (protocol)                           \
    }

// The port chosen among the first `count` listeners, or 0.
static int choose(int32_t count, const char *listener, int16_t protocol, enum endpoint_use use,
                  uint32_t *cursor)
{
    struct image_endpoint endpoints[] = {
        ENDPOINT("LOGIN", 1, SECURITY_SASL_PLAINTEXT), ENDPOINT("CLIENT", 2, SECURITY_SSL),
        ENDPOINT("OPEN", 3, SECURITY_PLAINTEXT), ENDPOINT("INTERNAL", 4, SECURITY_SSL)};
    struct image_broker broker = {.endpoints = endpoints, .endpoints_count = count};
    struct dial_security security = {.listener = listener, .protocol = protocol};
    const struct image_endpoint *e = broker_endpoint(&broker, &security, use, cursor);
    return e ? e->port : 0;
}

static void requests_go_only_to_the_named_listener(void **state)
{
    assert_int_equal(choose(4, "internal", SECURITY_SSL, ENDPOINT_FOR_REQUESTS, NULL), 4);
    assert_int_equal(choose(3, "INTERNAL", SECURITY_SSL, ENDPOINT_FOR_REQUESTS, NULL), 0);
    assert_int_equal(choose(4, "OPEN", SECURITY_SSL, ENDPOINT_FOR_REQUESTS, NULL), 0);
    assert_int_equal(choose(0, "INTERNAL", SECURITY_SSL, ENDPOINT_FOR_REQUESTS, NULL), 0);
}

static void a_probe_may_use_any_plaintext_listener(void **state)
{
    assert_int_equal(choose(4, "INTERNAL", SECURITY_SSL, ENDPOINT_FOR_PROBE, NULL), 3);
}

static void a_guess_tries_each_listener_of_the_protocol_in_turn(void **state)
{
    uint32_t cursor = 0;
    for (int i = 0; i < 4; i++, cursor++)
        assert_int_equal(choose(4, NULL, SECURITY_SSL, ENDPOINT_FOR_REQUESTS, &cursor), i % 2 ? 4 : 2);
}

static void a_password_in_clear_is_never_sent_on_a_guess(void **state)
{
    assert_int_equal(choose(2, NULL, SECURITY_SASL_PLAINTEXT, ENDPOINT_FOR_PROBE, NULL), 0);
    assert_int_equal(choose(1, NULL, SECURITY_SASL_PLAINTEXT, ENDPOINT_FOR_PROBE, NULL), 1);
}

TEST_GROUP("broker_endpoint")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_go_only_to_the_named_listener),
        cmocka_unit_test(a_probe_may_use_any_plaintext_listener),
        cmocka_unit_test(a_guess_tries_each_listener_of_the_protocol_in_turn),
        cmocka_unit_test(a_password_in_clear_is_never_sent_on_a_guess),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
