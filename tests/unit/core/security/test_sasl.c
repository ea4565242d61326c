// SPDX-License-Identifier: Apache-2.0
// The JAAS parser and the SCRAM exchange, also against Apache Kafka's results in $KRAFT_SHARED/vectors.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/security/jaas.h"
#include "core/security/jwt.h"
#include "core/security/kerberos.h"
#include "core/security/scan.h"
#include "core/security/scram_exchange.h"
#include "tests/unit/test_group.h"

static struct arena arena;

static void jaas_reads_quotes_escapes_and_comments(void **state)
{
    struct jaas_entry *e;
    assert_int_equal(jaas_parse(SLICE_LIT("a.B Optional /* ; */ k=old k='\\t\\344;' // x\n \"x y\"=z-1;"),
                                &arena, &e, NULL),
                     0);
    assert_string_equal(e->module, "a.B");
    assert_string_equal(e->flag, "optional");
    assert_string_equal(jaas_option(e, "k"), "\tä;");
    assert_string_equal(jaas_option(e, "x y"), "z-1");
    assert_null(jaas_option(e, "x"));
}

static void jaas_errors_do_not_quote_the_text(void **state)
{
    const char *const texts[] = {"M hunter;", "M required p=my hunter;", "M required p='hunter\\0';",
                                 "M required p=\"hunter", "M required; hunter"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct jaas_entry *e;
        struct errmsg msg;
        assert_int_equal(jaas_parse(slice_str(texts[i]), &arena, &e, &msg), ERR_INVALID);
        assert_null(strstr(msg.text, "hunter"));
    }
}

static void scram_client_distrusts_the_server(void **state)
{
    struct scram_exchange x = {.arena = &arena, .mechanism = SCRAM_SHA_256};
    struct slice message = scram_write_client_first(&x, SLICE_LIT("a=,"), SLICE_LIT("mine"));
    assert_true(slice_equal_str(message, "n,,n=a=3D=2C,r=mine"));
    assert_false(scram_read_server_first(&x, SLICE_LIT("r=other,s=AAAA,i=4096")));
    assert_false(scram_read_server_first(&x, SLICE_LIT("r=mine,s=AAAA,i=4096")));
    assert_false(scram_read_server_first(&x, SLICE_LIT("r=mine2,s=AAAA,i=1")));
    assert_false(scram_read_server_first(&x, SLICE_LIT("r=mine2,s=AAAA,i=2000000000")));
    assert_true(scram_read_server_first(&x, SLICE_LIT("r=mine2,s=AAAA,i=4096")));
    assert_true(scram_write_client_final(&x, (uint8_t[SCRAM_KEY_BYTES_MAX]){0}, &message));
    assert_false(scram_verify_server_final(&x, SLICE_LIT("")));
    assert_false(scram_verify_server_final(&x, SLICE_LIT("v=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=")));
}

static bool is(const json_t *vector, const char *key, struct slice value)
{
    return slice_equal(jwt_text(vector, key), value);
}

static struct slice unhex(const json_t *vector, const char *key)
{
    const char *hex = json_string_value(json_object_get(vector, key));
    uint8_t *bytes = arena_alloc(&arena, strlen(hex) + 1);
    for (size_t i = 0; hex[2 * i]; i++)
        bytes[i] = (uint8_t)strtoul((char[]){hex[2 * i], hex[2 * i + 1], 0}, NULL, 16);
    return slice_of(bytes, strlen(hex) / 2);
}

static bool jaas_agrees(const json_t *v)
{
    struct jaas_entry *e;
    if (jaas_parse(jwt_text(v, "jaas"), &arena, &e, NULL) != 0)
        return json_object_get(v, "refused") != NULL;
    if (json_object_get(v, "refused")) // for its module: sasl_config_select refuses all that are not built in
        return strstr(e->module, "JndiLoginModule") != NULL;
    const json_t *options = json_object_get(v, "options");
    size_t count = 0;
    for (const struct jaas_option *o = e->options; o; o = o->next, count++)
        if (!is(options, o->key, slice_str(o->value)))
            return false;
    return count == json_object_size(options) && is(v, "module", slice_str(e->module)) &&
           is(v, "flag", slice_str(e->flag));
}

static bool parsing_agrees(const json_t *v)
{
    bool valid = json_is_true(json_object_get(v, "ok"));
    struct scram_exchange x = {.arena = &arena};
    struct scram_client_final final;
    if (is(v, "parse", SLICE_LIT("client_final")))
        return scram_parse_client_final(jwt_text(v, "message"), &arena, &final)
                   ? valid && is(v, "nonce", final.nonce) && slice_equal(unhex(v, "proof"), final.proof)
                   : !valid;
    if (!scram_read_client_first(&x, jwt_text(v, "message")))
        return !valid;
    struct slice token = jwt_text(json_object_get(v, "extensions"), "tokenauth");
    return valid && is(v, "user", x.user) && is(v, "nonce", x.nonce) &&
           x.token == (token.len == strlen("true"));
}

static bool client_agrees(const json_t *v, enum scram_mechanism mechanism, struct slice nonce,
                          const uint8_t *salted)
{
    struct scram_exchange x = {.arena = &arena, .mechanism = mechanism};
    struct slice final;
    return is(v, "client_first", scram_write_client_first(&x, jwt_text(v, "user"), nonce)) &&
           scram_read_server_first(&x, jwt_text(v, "server_first")) &&
           scram_write_client_final(&x, salted, &final) && is(v, "client_final", final) &&
           scram_verify_server_final(&x, jwt_text(v, "server_final"));
}

static bool scram_agrees(const json_t *v)
{
    if (json_object_get(v, "parse"))
        return parsing_agrees(v);
    struct scram_exchange x = {.arena = &arena,
                               .salt = unhex(v, "salt"),
                               .iterations = (int32_t)json_integer_value(json_object_get(v, "iterations"))};
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    if (!scram_mechanism_parse(jwt_text(v, "mechanism"), &x.mechanism) ||
        !scram_salt_password(x.mechanism, jwt_text(v, "password"), x.salt, x.iterations, salted) ||
        !scram_derive_keys(x.mechanism, salted, &x.keys) ||
        !slice_equal(unhex(v, "stored_key"), slice_of(x.keys.stored_key, x.keys.len)))
        return false;
    if (!scram_read_client_first(&x, jwt_text(v, "client_first")) || x.iterations < SCRAM_ITERATIONS_MIN)
        return is(v, "refused_at", SLICE_LIT("client_first"));
    struct slice client_nonce = x.nonce, rest = jwt_text(v, "server_first"), final;
    if (slice_is_null(rest))
        return false;
    (void)scan_bytes(&rest, strlen("r=") + client_nonce.len);
    if (!is(v, "server_first", scram_write_server_first(&x, scan_until(&rest, ','))))
        return false;
    if (!scram_verify_client_final(&x, jwt_text(v, "client_final"), &final))
        return is(v, "refused_at", SLICE_LIT("client_final"));
    const char *last_field = strrchr((const char *)jwt_text(v, "client_first").data, ',');
    bool has_extensions = strncmp(last_field, ",r=", 3) != 0; // which Kraft's client never sends
    return is(v, "server_final", final) &&
           (has_extensions || client_agrees(v, x.mechanism, client_nonce, salted));
}

static void check_vectors(const char *name, bool (*agrees)(const json_t *vector))
{
    const char *shared = getenv("KRAFT_SHARED");
    FILE *file = shared ? fopen(arena_printf(&arena, "%s/vectors/%s.jsonl", shared, name), "r") : NULL;
    if (!file) {
        print_message("%s.jsonl is missing; set KRAFT_SHARED\n", name);
        skip();
        return;
    }
    int line = 0, wrong = 0;
    for (json_t *v; (v = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL)) != NULL; json_decref(v)) {
        line++;
        if (!agrees(v)) {
            print_message("%s.jsonl:%d differs\n", name, line);
            wrong++;
        }
    }
    assert_true(line > 0 && feof(file));
    (void)fclose(file);
    assert_int_equal(wrong, 0);
}

static void jaas_matches_kafka(void **state)
{
    check_vectors("jaas", jaas_agrees);
}

static void scram_matches_kafka(void **state)
{
    check_vectors("scram", scram_agrees);
}

static struct slice unwrap_unsigned(struct kerberos_context *context, struct slice in, struct arena *into)
{
    return in;
}

// kafka-python and aiokafka send SERVICE@HOST. No id may fail the login or change the user.
static void kerberos_ignores_the_authorization_id(void **state)
{
    const struct kerberos_system system = {.unwrap = unwrap_unsigned};
    const struct kerberos_acceptor acceptor = {.system = &system};
    const struct slice messages[] = {SLICE_LIT("\1\0\0\0"), SLICE_LIT("\1\0\0\0kafka@broker"),
                                     SLICE_LIT("\1\0\0\0root")};
    for (size_t i = 0; i < sizeof messages / sizeof *messages; i++) {
        struct kerberos_exchange x = {.system = &system,
                                      .stage = KERBEROS_NEGOTIATING,
                                      .principal = "alice@REALM",
                                      .user = SLICE_LIT("alice")};
        struct slice reply;
        assert_int_equal(kerberos_server_step(&x, &acceptor, messages[i], &arena, &reply, NULL), 0);
        assert_int_equal(x.stage, KERBEROS_DONE);
        assert_true(slice_equal_str(x.user, "alice"));
    }
}

TEST_GROUP("sasl")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(jaas_reads_quotes_escapes_and_comments),
        cmocka_unit_test(jaas_errors_do_not_quote_the_text),
        cmocka_unit_test(scram_client_distrusts_the_server),
        cmocka_unit_test(kerberos_ignores_the_authorization_id),
        cmocka_unit_test(jaas_matches_kafka),
        cmocka_unit_test(scram_matches_kafka),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_fini(&arena);
    return failed;
}
