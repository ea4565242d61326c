// SPDX-License-Identifier: Apache-2.0
// PLAIN (RFC 4616), SCRAM (RFC 5802), OAUTHBEARER (RFC 7628) and GSSAPI (RFC 4752) as a server.
//
// The error texts for wrong credentials are those of Kafka, because clients show them and people search for
// them.
#include "core/security/sasl_server.h"

#include <strings.h>

#include "core/base/base64.h"
#include "core/config/check.h"
#include "core/metadata/image.h"
#include "core/security/delegation_token.h"
#include "core/security/scan.h"

#define PLAIN_HASH SCRAM_SHA_512 // passwords are compared as digests, so that their length does not show
#define CHALLENGE_MS 30000       // how long a SCRAM login may rely on the credential that it began with
#define USER_BYTES_MAX 4096      // a principal must fit into an Envelope

struct plain_user {
    struct slice name;                   // from the option user_NAME
    uint8_t digest[SCRAM_KEY_BYTES_MAX]; // of the password
    struct plain_user *next;
};

static int read_plain_users(struct sasl_policy *p, const struct sasl_config *c, struct errmsg *msg)
{
    for (const struct jaas_option *o = c->jaas->options; o; o = o->next) {
        struct plain_user user = {.name = slice_str(o->key), .next = p->users};
        if (!scan_prefix(&user.name, "user_"))
            continue;
        if (!scram_hash(PLAIN_HASH, slice_str(o->value), user.digest))
            return err_set(msg, ERR_INVALID, "PLAIN needs SHA-512, which OpenSSL does not provide");
        p->users = arena_dup(c->arena, &user, sizeof user);
    }
    return c->jaas->module[0] ? 0 : sasl_config_lacks(c, "its users", "user_NAME=\"PASSWORD\"", msg);
}

int sasl_policy_init(struct sasl_policy *p, const struct sasl_config *listener, struct errmsg *msg)
{
    static const char key[] = "sasl.enabled.mechanisms";
    *p = (struct sasl_policy){.token_secret = token_settings_of(listener->values).secret};
    struct slice rest = slice_str(sasl_config_text(listener, key)), name;
    if (rest.len == 0)
        return err_set(msg, ERR_INVALID, "%s is empty: name a mechanism, such as SCRAM-SHA-512", key);
    while (config_list_next(&rest, &name)) {
        struct sasl_config c = *listener;
        int err = sasl_config_select(&c, key, name, msg);
        if (err == 0 && c.mechanism == SASL_PLAIN)
            err = read_plain_users(p, &c, msg);
        if (err == 0 && c.mechanism == SASL_OAUTHBEARER)
            err = oauth_validator_init(&p->oauth, &c, msg);
        if (err == 0 && c.mechanism == SASL_GSSAPI)
            err = kerberos_acceptor_init(&p->kerberos, &c, msg);
        if (err != 0)
            return err;
        p->enabled[c.mechanism] = true;
        p->session_ms[c.mechanism] = sasl_config_number(&c, "connections.max.reauth.ms", 0);
    }
    return 0;
}

void sasl_policy_fini(struct sasl_policy *p)
{
    oauth_source_close(p->oauth.keys);
}

void sasl_server_fini(struct sasl_server *s)
{
    kerberos_exchange_fini(&s->kerberos);
    arena_fini(&s->arena);
}

// The client gets the same text whatever the reason.
static enum sasl_step refuse(struct sasl_server *s, const char *reason)
{
    s->refusal = reason;
    if (s->mechanism == SASL_PLAIN)
        s->reply = SLICE_LIT("Authentication failed: Invalid username or password");
    else
        s->reply = slice_str(arena_printf(
            &s->arena,
            "Authentication failed during authentication due to invalid credentials with SASL mechanism %s",
            sasl_mechanism_name(s->mechanism)));
    return SASL_REFUSED;
}

// For a reason that reveals nothing about users or passwords.
static enum sasl_step refuse_openly(struct sasl_server *s, const char *reason)
{
    s->refusal = reason;
    s->reply = slice_str(arena_printf(&s->arena, "Authentication failed: %s", reason));
    return SASL_REFUSED;
}

static enum sasl_step check_authzid(struct sasl_server *s, struct slice authzid, struct slice user)
{
    if (authzid.len > 0 && !slice_equal(authzid, user))
        return refuse_openly(s, "the authorization id differs from the user name");
    return SASL_ACCEPTED;
}

static enum sasl_step step_plain(struct sasl_server *s, struct slice message)
{
    struct slice fields[3] = {scan_until(&message, '\0')}; // authzid, user, password
    for (int i = 1; i < 3 && message.len > 0; i++) {
        (void)scan_bytes(&message, 1);
        fields[i] = scan_until(&message, '\0');
    }
    if (message.len > 0 || fields[1].len == 0 || fields[2].len == 0)
        return refuse_openly(s, "PLAIN needs one user name and one password");
    uint8_t digest[SCRAM_KEY_BYTES_MAX];
    if (!scram_hash(PLAIN_HASH, fields[2], digest))
        return refuse(s, "SHA-512 failed");
    bool valid = false;
    for (const struct plain_user *u = s->policy->users; u; u = u->next) { // the same work for every name
        bool same_name = scram_equal(u->name, fields[1]);
        bool same_password = scram_equal(slice_of(u->digest, sizeof digest), slice_of(digest, sizeof digest));
        valid |= same_name & same_password;
        s->user = same_name ? u->name : s->user;
    }
    if (!valid)
        return refuse(s, s->user.len > 0 ? "wrong password" : "unknown user");
    return check_authzid(s, fields[0], s->user);
}

static bool load_credential(struct scram_exchange *x, const struct image *image)
{
    const struct image_scram *stored = image ? image_scram(image, (int8_t)x->mechanism, x->user) : NULL;
    x->keys.len = scram_key_bytes(x->mechanism);
    if (!stored || stored->iterations < SCRAM_ITERATIONS_MIN || stored->stored_key.len != x->keys.len ||
        stored->server_key.len != x->keys.len)
        return false;
    memcpy(x->keys.stored_key, stored->stored_key.data, x->keys.len);
    memcpy(x->keys.server_key, stored->server_key.data, x->keys.len);
    x->salt = arena_dup_slice(x->arena, stored->salt);
    x->iterations = stored->iterations;
    return true;
}

static const struct image_token *find_token(const struct sasl_server *s, const struct image *image)
{
    return image && s->policy->token_secret.len > 0 ? image_token(image, s->scram.user) : NULL;
}

static enum sasl_step load_token(struct sasl_server *s, const struct image *image)
{
    struct scram_exchange *x = &s->scram;
    const struct image_token *token = find_token(s, image);
    if (!token)
        return refuse(s, s->policy->token_secret.len > 0 ? "unknown delegation token"
                                                         : "delegation.token.secret.key is not set");
    const struct scram_keys *keys =
        token_scram_keys(token, s->policy->token_secret, x->mechanism, s->may_block);
    if (!keys)
        return s->may_block ? refuse(s, "the token's keys could not be derived") : SASL_BLOCKS;
    x->keys = *keys;
    x->salt = x->user;
    x->iterations = SCRAM_ITERATIONS_MIN;
    struct slice type;
    s->user = arena_dup_slice(&s->arena, token_split_principal(token->owner, &type));
    return SASL_CONTINUE;
}

// Only the holder of a token learns that it has expired.
static enum sasl_step finish_token(struct sasl_server *s, struct slice message, const struct image *image,
                                   time_ms now)
{
    if (!scram_verify_client_final(&s->scram, message, &s->reply))
        return refuse(s, "wrong HMAC, or the nodes' delegation.token.secret.key differs");
    const struct image_token *token = find_token(s, image);
    if (!token || token_end(token) <= now)
        return refuse_openly(s, "the delegation token has expired");
    s->expires = token_end(token);
    return SASL_ACCEPTED;
}

// A login survives a new salt for the same password, but cannot outlast a revocation by pausing halfway.
static enum sasl_step finish_scram(struct sasl_server *s, struct slice message, const struct image *image,
                                   time_ms now)
{
    if (now - s->started > CHALLENGE_MS && !load_credential(&s->scram, image))
        return refuse(s, "the credential was deleted");
    return scram_verify_client_final(&s->scram, message, &s->reply) ? SASL_ACCEPTED
                                                                    : refuse(s, "wrong password");
}

static enum sasl_step step_scram(struct sasl_server *s, struct slice message, const struct image *image,
                                 time_ms now)
{
    if (s->challenged)
        return (s->scram.token ? finish_token : finish_scram)(s, message, image, now);
    struct scram_exchange *x = &s->scram;
    *x = (struct scram_exchange){.arena = &s->arena, .mechanism = (enum scram_mechanism)s->mechanism};
    if (!scram_read_client_first(x, message))
        return refuse(s, "malformed message");
    if (check_authzid(s, x->authzid, x->user) == SASL_REFUSED)
        return SASL_REFUSED;
    if (x->token) {
        enum sasl_step step = load_token(s, image);
        if (step != SASL_CONTINUE)
            return step;
    } else if (load_credential(x, image)) {
        s->user = x->user;
    } else {
        return refuse(s, "the user has no credential for this mechanism");
    }
    char nonce[BASE64_ENCODED_BYTES(SASL_NONCE_BYTES)];
    (void)base64_encode(BASE64_URL, slice_of(s->random, sizeof s->random), nonce);
    s->reply = scram_write_server_first(x, slice_str(nonce));
    s->started = now;
    return SASL_CONTINUE;
}

// Finds the token among the pairs "\1key=value...\1\1". Null if they are malformed.
static struct slice find_bearer_token(struct slice pairs)
{
    static const char scheme[] = "Bearer ";
    struct slice auth = SLICE_NULL;
    while (!slice_equal_str(pairs, "\001\001")) {
        struct slice key = scan_prefix(&pairs, "\001") ? scan_while(&pairs, scan_is_letter) : SLICE_NULL;
        if (key.len == 0 || !scan_prefix(&pairs, "="))
            return SLICE_NULL;
        struct slice value = scan_until(&pairs, '\001');
        if (slice_equal_str(key, "auth"))
            auth = value;
    }
    if (auth.len < sizeof scheme || strncasecmp((const char *)auth.data, scheme, strlen(scheme)) != 0)
        return SLICE_NULL;
    (void)scan_bytes(&auth, strlen(scheme));
    return config_trim(auth);
}

// A bad token is first answered with a status. The refusal follows when the client has acknowledged that.
static enum sasl_step step_oauth(struct sasl_server *s, struct slice message, time_ms now)
{
    if (s->challenged)
        return SASL_REFUSED;
    struct slice authzid;
    struct slice token =
        scram_scan_gs2_header(&message, &s->arena, &authzid) ? find_bearer_token(message) : SLICE_NULL;
    if (slice_is_null(token))
        return refuse(s, "malformed message");
    struct oauth_verdict verdict = oauth_validate(&s->policy->oauth, token, now, &s->arena);
    if (verdict.refusal) {
        s->refusal = verdict.refusal;
        s->reply = slice_str(verdict.status);
        return SASL_CONTINUE;
    }
    if (verdict.subject.len > USER_BYTES_MAX)
        return refuse_openly(s, "the token's subject is too long");
    s->user = verdict.subject;
    s->expires = verdict.expires;
    return check_authzid(s, authzid, s->user);
}

static enum sasl_step step_kerberos(struct sasl_server *s, struct slice message)
{
    if (!s->challenged && !s->may_block)
        return SASL_BLOCKS;
    struct errmsg why = {""};
    int err = kerberos_server_step(&s->kerberos, &s->policy->kerberos, message, &s->arena, &s->reply, &why);
    s->user = s->kerberos.user;
    if (err == 0)
        return s->kerberos.stage == KERBEROS_DONE ? SASL_ACCEPTED : SASL_CONTINUE;
    for (char *at = why.text; *at; at++) // it may quote a name from the client's message
        if (*at == '"' || *at == '\\' || (unsigned char)*at < ' ')
            *at = '?';
    (void)refuse(s, arena_printf(&s->arena, "%s", why.text));
    return err == ERR_AGAIN ? SASL_DROPPED : SASL_REFUSED;
}

enum sasl_step sasl_server_step(struct sasl_server *s, struct slice message, const struct image *image,
                                time_ms now)
{
    if (!s->challenged)
        s->reply = SLICE_LIT("");
    enum sasl_step step = sasl_is_scram(s->mechanism)   ? step_scram(s, message, image, now)
                          : s->mechanism == SASL_PLAIN  ? step_plain(s, message)
                          : s->mechanism == SASL_GSSAPI ? step_kerberos(s, message)
                                                        : step_oauth(s, message, now);
    s->challenged = step != SASL_BLOCKS;
    return step;
}
