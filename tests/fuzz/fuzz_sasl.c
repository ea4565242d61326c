// SPDX-License-Identifier: Apache-2.0
// Fuzz target: one SASL message, as the first of each mechanism and at every later step of SCRAM.
#include "core/base/assert.h"
#include "core/security/sasl_server.h"
#include "tests/fuzz/fuzz.h"

static void as_first_message(enum sasl_mechanism mechanism, struct slice message)
{
    static const struct sasl_policy policy = {
        .oauth = {.subject_claim = "sub", .scope_claim = "scope", .scopes = "kafka"}};
    struct sasl_server server = {.policy = &policy, .mechanism = mechanism};
    enum sasl_step step = sasl_server_step(&server, message, NULL, 1000);
    MUST(step == SASL_ACCEPTED ? mechanism == SASL_OAUTHBEARER && server.user.len > 0
                               : server.refusal != NULL);
    arena_fini(&server.arena);
}

static void as_later_scram_message(struct slice message)
{
    static const uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct arena arena = {0};
    struct scram_exchange client = {.arena = &arena, .mechanism = SCRAM_SHA_256, .keys.len = 32},
                          server = client;
    struct slice reply;
    bool read = scram_read_client_first(
        &server, scram_write_client_first(&client, SLICE_LIT("user"), SLICE_LIT("one")));
    MUST(read);
    (void)scram_write_server_first(&server, SLICE_LIT("two"));
    bool proven = scram_verify_client_final(&server, message, &reply);
    MUST(!proven); // no key hashes to zero
    if (scram_read_server_first(&client, message) && scram_write_client_final(&client, salted, &reply))
        (void)scram_verify_server_final(&client, message);
    arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (enum sasl_mechanism m = 0; m < SASL_GSSAPI; m++) // MIT's library parses the messages of GSSAPI
        as_first_message(m, slice_of(data, size));
    as_later_scram_message(slice_of(data, size));
    return 0;
}
