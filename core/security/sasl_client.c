// SPDX-License-Identifier: Apache-2.0
// SaslHandshake, then SaslAuthenticate until the mechanism is done.
#include "core/security/sasl_client.h"

#include "core/base/assert.h"
#include "core/base/base64.h"
#include "core/base/lock_rank.h"
#include "core/config/check.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/sasl_authenticate_request.h"
#include "core/protocol/gen/sasl_authenticate_response.h"
#include "core/protocol/gen/sasl_handshake_request.h"
#include "core/protocol/gen/sasl_handshake_response.h"
#include "core/protocol/header.h"
#include "core/security/oauth_client.h"

#define VERSION 1                // of both APIs; every server with session lifetimes has it
#define RENEW_PERCENT 80         // of a session's lifetime
#define RENEW_MS_MIN 1050        // servers allow one re-authentication per second
#define RESPONSE_BYTES_MAX 16384 // far more than any mechanism needs

int sasl_credentials_init(struct sasl_credentials *c, struct sasl_config config, const char *key,
                          struct errmsg *msg)
{
    *c = (struct sasl_credentials){0};
    mutex_init(&c->lock, LOCK_SASL_CLIENT);
    int err = sasl_config_select(&config, key, slice_str(sasl_config_text(&config, key)), msg);
    if (err != 0)
        return err;
    c->mechanism = config.mechanism;
    c->jaas = config.jaas;
    if (c->mechanism == SASL_OAUTHBEARER)
        return oauth_client_open(&config, &c->tokens, msg);
    if (c->mechanism == SASL_GSSAPI)
        return kerberos_tickets_open(&config, &c->tickets, msg);
    c->delegated =
        sasl_is_scram(c->mechanism) && text_equal_fold(slice_str(jaas_option(c->jaas, "tokenauth")), "true");
    if (c->delegated && config.listener)
        return err_set(msg, ERR_INVALID,
                       "a node cannot log in with a delegation token: remove the JAAS option tokenauth");
    c->user = jaas_option(c->jaas, "username");
    c->password = jaas_option(c->jaas, "password");
    if (!c->user || !c->password)
        return sasl_config_lacks(&config, "a user to log in as", "username=\"NAME\" password=\"PASSWORD\"",
                                 msg);
    return 0;
}

void sasl_credentials_fini(struct sasl_credentials *c)
{
    oauth_source_close(c->tokens);
    kerberos_tickets_close(c->tickets);
    strbuf_fini(&c->salt);
    mutex_fini(&c->lock);
}

static void write_request(struct sasl_client *c, int16_t api, const void *body)
{
    struct kp_request_header header = {.request_api_key = api,
                                       .request_api_version = VERSION,
                                       .correlation_id = SASL_CORRELATION,
                                       .client_id = slice_of(c->client_id, strnlen(c->client_id, INT16_MAX))};
    struct rope frame;
    rope_init(&frame);
    int err = kp_header_write_request(&frame, &header);
    err = err ? err : kp_message_encode(kp_message_of_api(api, KP_REQUEST), body, &frame, VERSION);
    uint8_t *bytes = arena_alloc(&c->arena, frame.len);
    err = err ? err : rope_flatten(&frame, bytes);
    MUST(err == 0);
    c->request = slice_of(bytes, frame.len);
    rope_clear(&frame);
}

static int authenticate(struct sasl_client *c, struct slice message)
{
    write_request(c, KP_API_SASL_AUTHENTICATE, &(struct kp_sasl_authenticate_request){.auth_bytes = message});
    return 0;
}

static int read_response(struct sasl_client *c, int16_t api, struct slice frame, void *body,
                         struct errmsg *msg)
{
    struct kp_reader reader;
    struct kp_response_header header;
    kp_reader_init(&reader, frame, &c->arena, NULL);
    if (frame.len > RESPONSE_BYTES_MAX ||
        kp_header_read_response(&reader, kp_api_find(api), VERSION, &header) != 0 ||
        header.correlation_id != SASL_CORRELATION ||
        kp_message_decode(kp_message_of_api(api, KP_RESPONSE), body, &reader, VERSION) != 0)
        return err_set(msg, ERR_MALFORMED, "the %s response is malformed", kp_api_find(api)->name);
    return 0;
}

void sasl_client_begin(struct sasl_client *c)
{
    struct slice name = slice_str(sasl_mechanism_name(c->credentials->mechanism));
    write_request(c, KP_API_SASL_HANDSHAKE, &(struct kp_sasl_handshake_request){.mechanism = name});
}

void sasl_client_fini(struct sasl_client *c)
{
    kerberos_exchange_fini(&c->kerberos);
    arena_fini(&c->arena);
    *c = (struct sasl_client){.credentials = c->credentials, .client_id = c->client_id, .host = c->host};
}

static int step_kerberos(struct sasl_client *c, struct slice message, struct errmsg *msg)
{
    if (c->kerberos.stage == KERBEROS_DONE)
        return 0;
    struct slice reply;
    int err =
        kerberos_client_step(&c->kerberos, c->credentials->tickets->system, message, &c->arena, &reply, msg);
    return err ? err : authenticate(c, reply);
}

static struct slice first_message(struct sasl_client *c, time_ms now)
{
    const struct sasl_credentials *own = c->credentials;
    if (own->mechanism == SASL_OAUTHBEARER)
        return oauth_client_message(own->tokens, own->jaas, now, &c->arena);
    if (own->mechanism == SASL_PLAIN)
        return slice_of(arena_printf(&c->arena, "%c%s%c%s", 0, own->user, 0, own->password),
                        strlen(own->user) + strlen(own->password) + 2);
    char nonce[BASE64_ENCODED_BYTES(SASL_NONCE_BYTES)];
    (void)base64_encode(BASE64_URL, slice_of(c->random, sizeof c->random), nonce);
    c->scram = (struct scram_exchange){
        .arena = &c->arena, .mechanism = (enum scram_mechanism)own->mechanism, .token = own->delegated};
    return scram_write_client_first(&c->scram, slice_str(own->user), slice_str(nonce));
}

static int refused_handshake(struct sasl_client *c, const struct kp_sasl_handshake_response *response,
                             struct errmsg *msg)
{
    if (response->error_code != KE_UNSUPPORTED_SASL_MECHANISM)
        return err_set(msg, ERR_LOGIN,
                       "the listener does not expect a SASL login (%s): check the security protocol",
                       kafka_error_name(response->error_code));
    struct strbuf names = {0};
    for (int32_t i = 0; i < response->mechanisms_count; i++)
        strbuf_printf(&names, "%s" SLICE_FMT, i > 0 ? ", " : "", SLICE_ARG(response->mechanisms[i]));
    int err = err_set(msg, ERR_LOGIN, "the listener does not offer %s, only %s",
                      sasl_mechanism_name(c->credentials->mechanism), strbuf_text(&names));
    strbuf_fini(&names);
    return err;
}

static int step_handshake(struct sasl_client *c, struct slice frame, time_ms now, struct errmsg *msg)
{
    struct kp_sasl_handshake_response response = {0};
    int err = read_response(c, KP_API_SASL_HANDSHAKE, frame, &response, msg);
    if (err != 0 || response.error_code != KE_NONE)
        return err ? err : refused_handshake(c, &response, msg);
    struct slice message;
    if (c->credentials->tickets) {
        err = kerberos_tickets_get(c->credentials->tickets, c->host, now, &c->arena, &message, msg);
        return err ? err : step_kerberos(c, message, msg);
    }
    message = first_message(c, now);
    return slice_is_null(message) ? err_set(msg, ERR_LOGIN, "no access token has been obtained yet")
                                  : authenticate(c, message);
}

static bool prove_password(struct sasl_credentials *own, struct scram_exchange *x, struct slice *message)
{
    mutex_lock(&own->lock);
    if (own->iterations != x->iterations || !slice_equal(strbuf_slice(&own->salt), x->salt)) {
        bool salted =
            scram_salt_password(x->mechanism, slice_str(own->password), x->salt, x->iterations, own->salted);
        own->iterations = salted ? x->iterations : 0;
        strbuf_clear(&own->salt);
        strbuf_add_slice(&own->salt, x->salt);
    }
    bool written = own->iterations > 0 && scram_write_client_final(x, own->salted, message);
    mutex_unlock(&own->lock);
    return written;
}

static int answer_challenge(struct sasl_client *c, struct slice challenge, struct errmsg *msg)
{
    bool first = c->responses == 2;
    struct slice proof;
    if (c->credentials->tickets)
        return step_kerberos(c, challenge, msg);
    if (!sasl_is_scram(c->credentials->mechanism)) {
        if (challenge.len == 0)
            return 0;
        return err_set(msg, ERR_LOGIN, "Authentication failed: " SLICE_FMT, SLICE_ARG(challenge));
    }
    if (!first)
        return scram_verify_server_final(&c->scram, challenge)
                   ? 0
                   : err_set(msg, ERR_LOGIN, "the server's SCRAM signature is wrong");
    if (!scram_read_server_first(&c->scram, challenge) || !prove_password(c->credentials, &c->scram, &proof))
        return err_set(msg, ERR_LOGIN, "the server's SCRAM challenge is not acceptable");
    return authenticate(c, proof);
}

int sasl_client_step(struct sasl_client *c, struct slice frame, time_ms now, struct errmsg *msg)
{
    c->request = SLICE_NULL;
    if (++c->responses == 1)
        return step_handshake(c, frame, now, msg);
    struct kp_sasl_authenticate_response response = {0};
    int err = read_response(c, KP_API_SASL_AUTHENTICATE, frame, &response, msg);
    if (err != 0)
        return err;
    if (response.error_code != KE_NONE && c->credentials->tickets)
        kerberos_tickets_doubt(c->credentials->tickets, c->host);
    if (response.error_code != KE_NONE)
        return err_set(msg, ERR_LOGIN, "%s: " SLICE_FMT, kafka_error_name(response.error_code),
                       SLICE_ARG(response.error_message));
    if (response.session_lifetime_ms > 0) {
        int64_t share = response.session_lifetime_ms / 100 * RENEW_PERCENT;
        c->renew_ms = share > RENEW_MS_MIN ? share : RENEW_MS_MIN;
    }
    return answer_challenge(c, response.auth_bytes, msg);
}
