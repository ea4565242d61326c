// SPDX-License-Identifier: Apache-2.0
// Configures OpenSSL to behave as Java does with the same keys.
#include "net/tls/context.h"

#include <stdatomic.h>

#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "net/tls/keystore.h"
#include "net/tls/verify.h"

// Forward secrecy and authenticated encryption only, the fastest first.
#define DEFAULT_SUITES_1_3 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define DEFAULT_SUITES_1_2 "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20"
#define DEFAULT_ENGINE "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"
#define AUTHORITY_HINTS_MAX 100 // more names could exceed Java's limit for a handshake message

struct tls_context {
    atomic_uint refs;   // owners
    SSL_CTX *ssl;       // for both ends
    time_ms outdated;   // see tls_context_is_outdated; INT64_MAX: never
    bool trusts_system; // its authorities are loaded, for want of a trust store
    bool check_host;    // of servers
    bool dials_1_2;     // ssl.protocol caps outgoing connections
};

const char *tls_failure(const SSL *session)
{
    long verdict = session ? SSL_get_verify_result(session) : X509_V_OK;
    const char *reason = verdict != X509_V_OK ? X509_verify_cert_error_string(verdict)
                                              : ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason ? reason : "protocol error";
}

// ---- protocols and ciphers

// Translates IANA names. Those that OpenSSL lacks are skipped, which can only narrow the list.
static void split_suites(const char *names, struct strbuf *for_1_2, struct strbuf *for_1_3)
{
    for (struct slice rest = slice_str(names), one; config_list_next(&rest, &one);) {
        char *name = slice_dup_str(one);
        const char *known = OPENSSL_cipher_name(name);
        struct strbuf *list = strstr(name, "_WITH_") ? for_1_2 : for_1_3;
        if (strcmp(known, "(NONE)") != 0 && !strstr(name, "_SCSV"))
            strbuf_printf(list, "%s%s", list->len ? ":" : "", known);
        mem_free(name);
    }
}

static int set_protocols(SSL_CTX *ssl, const struct tls_settings *s, struct errmsg *msg)
{
    bool v1_2 = !s->protocols || config_list_has(slice_str(s->protocols), "TLSv1.2");
    bool v1_3 = !s->protocols || config_list_has(slice_str(s->protocols), "TLSv1.3");
    if (!v1_2 && !v1_3)
        return err_set(msg, ERR_INVALID, "ssl.enabled.protocols must include TLSv1.2 or TLSv1.3");
    struct strbuf for_1_2 = {0}, for_1_3 = {0};
    if (s->ciphers) {
        split_suites(s->ciphers, &for_1_2, &for_1_3);
    } else {
        strbuf_add_str(&for_1_2, DEFAULT_SUITES_1_2);
        strbuf_add_str(&for_1_3, DEFAULT_SUITES_1_3);
    }
    v1_2 = v1_2 && for_1_2.len && SSL_CTX_set_cipher_list(ssl, for_1_2.data);
    v1_3 = v1_3 && for_1_3.len && SSL_CTX_set_ciphersuites(ssl, for_1_3.data);
    strbuf_fini(&for_1_2);
    strbuf_fini(&for_1_3);
    if (!v1_2 && !v1_3)
        return err_set(msg, ERR_INVALID,
                       "ssl.cipher.suites has no known suite for the enabled protocols; use the names in the "
                       "first column of openssl ciphers -stdname");
    SSL_CTX_set_min_proto_version(ssl, v1_2 ? TLS1_2_VERSION : TLS1_3_VERSION);
    SSL_CTX_set_max_proto_version(ssl, v1_3 ? TLS1_3_VERSION : TLS1_2_VERSION);
    return 0;
}

// Sessions are never resumed, so every connection is verified against the current trust store.
static void set_options(SSL_CTX *ssl, enum tls_client_auth auth)
{
    SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_num_tickets(ssl, 0);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_dh_auto(ssl, 1);
    // Any certificate in the trust store ends a chain, not only a self-signed one.
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ssl), X509_V_FLAG_PARTIAL_CHAIN);
    if (auth != TLS_AUTH_NONE)
        SSL_CTX_set_verify(
            ssl, SSL_VERIFY_PEER | (auth == TLS_AUTH_REQUIRED ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0), NULL);
}

// ---- stores

// Whether `next` is the same authority, certified by the same issuer for longer.
static bool renews(const X509 *next, const X509 *old)
{
    return X509_NAME_cmp(X509_get_subject_name(next), X509_get_subject_name(old)) == 0 &&
           X509_issuer_name_cmp(next, old) == 0 &&
           EVP_PKEY_eq(X509_get0_pubkey(next), X509_get0_pubkey(old)) == 1 &&
           chain_expiry(next) > chain_expiry(old);
}

// Removes the issuer of `child` from the list and returns it; NULL at the end of the chain. A renewed issuer
// is preferred, but one that is not valid yet only brings `outdated` forward.
static X509 *take_issuer(STACK_OF(X509) * list, X509 *child, time_ms *outdated)
{
    int best = -1;
    for (int i = 0; i < sk_X509_num(list) && X509_self_signed(child, 0) != 1; i++) {
        X509 *issuer = sk_X509_value(list, i);
        if (X509_check_issued(issuer, child) != X509_V_OK ||
            (best >= 0 && !renews(issuer, sk_X509_value(list, best))))
            continue;
        if (best < 0 || chain_start(issuer) / 1000 <= time(NULL))
            best = i;
        else if (chain_start(issuer) < *outdated)
            *outdated = chain_start(issuer);
    }
    return best < 0 ? NULL : sk_X509_delete(list, best);
}

static int use_identity(struct tls_context *c, const struct keystore *store, struct errmsg *msg)
{
    SSL_CTX *ssl = c->ssl;
    X509 *link = NULL;
    for (int i = 0; !link && i < sk_X509_num(store->certificates); i++)
        if (X509_check_private_key(sk_X509_value(store->certificates, i), store->key))
            link = sk_X509_value(store->certificates, i);
    ERR_clear_error();
    if (!link)
        return err_set(msg, ERR_INVALID, "no certificate matches the private key");
    STACK_OF(X509) *unused = sk_X509_dup(store->certificates);
    bool ok = SSL_CTX_use_certificate(ssl, link) && SSL_CTX_use_PrivateKey(ssl, store->key);
    while (ok && (link = take_issuer(unused, link, &c->outdated)))
        ok = SSL_CTX_add1_chain_cert(ssl, link);
    sk_X509_free(unused);
    return ok ? 0 : err_set(msg, ERR_INVALID, "OpenSSL refuses the certificate: %s", tls_failure(NULL));
}

static int use_anchors(SSL_CTX *ssl, const struct keystore *store, struct errmsg *msg)
{
    verify_like_java(ssl);
    for (int i = 0, count = sk_X509_num(store->anchors); i < count; i++) {
        X509 *anchor = sk_X509_value(store->anchors, i);
        if (!X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), anchor) ||
            (count <= AUTHORITY_HINTS_MAX && !SSL_CTX_add_client_CA(ssl, anchor)))
            return err_set(msg, ERR_INVALID, "OpenSSL refuses a certificate: %s", tls_failure(NULL));
    }
    return 0;
}

static int use_store(struct tls_context *c, const struct tls_settings *s, const struct tls_store *from,
                     struct errmsg *msg)
{
    if (slice_is_null(from->bytes))
        return 0;
    const struct keystore_input in = {from->bytes, from->password, s->key_password, from == &s->keys};
    struct keystore store;
    int err = keystore_parse(&in, &store, msg);
    if (!err)
        err = in.wants_key ? use_identity(c, &store, msg) : use_anchors(c->ssl, &store, msg);
    if (err)
        err_prefix(msg, "%s store %s", in.wants_key ? "key" : "trust",
                   from->location ? from->location : "given inline");
    keystore_fini(&store);
    return err;
}

static int configure(struct tls_context *c, const struct tls_settings *s, struct errmsg *msg)
{
    if (s->engine_class && strcmp(s->engine_class, DEFAULT_ENGINE) != 0)
        return err_set(msg, ERR_INVALID,
                       "ssl.engine.factory.class names a Java class, which Kraft cannot load: remove it and "
                       "set ssl.keystore.location");
    if (s->use.accepts && slice_is_null(s->keys.bytes))
        return err_set(msg, ERR_INVALID,
                       "TLS needs a certificate: set ssl.keystore.location to a PEM, PKCS12 or JKS file");
    if (tls_settings_lack_trust_store(s))
        return err_set(msg, ERR_INVALID,
                       "ssl.client.auth needs a trust store: set ssl.truststore.location to the authority of "
                       "your clients. To accept the certificates of all public authorities, set it to the "
                       "system's bundle, such as /etc/ssl/certs/ca-certificates.crt");
    set_options(c->ssl, s->client_auth);
    c->trusts_system = slice_is_null(s->trust.bytes) && (s->use.dials || s->client_auth != TLS_AUTH_NONE);
    if (c->trusts_system)
        (void)SSL_CTX_set_default_verify_paths(c->ssl);
    int err = set_protocols(c->ssl, s, msg);
    c->dials_1_2 = slice_equal_str(slice_str(s->client_protocol), "TLSv1.2") &&
                   SSL_CTX_get_min_proto_version(c->ssl) == TLS1_2_VERSION;
    err = err ? err : use_store(c, s, &s->keys, msg);
    return err ? err : use_store(c, s, &s->trust, msg);
}

int tls_context_create(const struct tls_settings *s, struct tls_context **out, struct errmsg *msg)
{
    struct tls_context *c = mem_alloc(sizeof *c);
    *c = (struct tls_context){
        .refs = 1, .ssl = SSL_CTX_new(TLS_method()), .outdated = INT64_MAX, .check_host = s->check_host};
    int err = c->ssl ? configure(c, s, msg)
                     : err_set(msg, ERR_INVALID, "OpenSSL cannot start: %s", tls_failure(NULL));
    if (err)
        tls_context_unref(c);
    else
        *out = c;
    return err;
}

struct tls_context *tls_context_ref(struct tls_context *c)
{
    atomic_fetch_add(&c->refs, 1);
    return c;
}

void tls_context_unref(struct tls_context *c)
{
    if (!c || atomic_fetch_sub(&c->refs, 1) > 1)
        return;
    SSL_CTX_free(c->ssl);
    mem_free(c);
}

X509 *tls_context_certificate(const struct tls_context *c)
{
    return SSL_CTX_get0_certificate(c->ssl);
}

STACK_OF(X509) * tls_context_anchors(const struct tls_context *c)
{
    return X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(c->ssl));
}

bool tls_context_is_outdated(const struct tls_context *c)
{
    return c->outdated / 1000 <= time(NULL);
}

static STACK_OF(X509) * sent_chain(const struct tls_context *c)
{
    STACK_OF(X509) *sent = NULL;
    (void)SSL_CTX_get0_chain_certs(c->ssl, &sent);
    return sent;
}

// A trust store may be only for the certificates of clients, who find the node's root in their system.
void tls_context_find_authority(const struct tls_context *c, struct tls_authority *out)
{
    X509 *own = tls_context_certificate(c);
    *out = (struct tls_authority){0};
    if (!own || X509_self_signed(own, 1) == 1 ||
        chain_find_authority(own, sent_chain(c), SSL_CTX_get_cert_store(c->ssl),
                             c->trusts_system ? CHAIN_SYSTEM_STORE : CHAIN_TRUST_STORE, out) ||
        c->trusts_system)
        return;
    X509_STORE *system = X509_STORE_new();
    if (system && X509_STORE_set_default_paths(system))
        (void)chain_find_authority(own, sent_chain(c), system, CHAIN_SYSTEM_STORE, out);
    X509_STORE_free(system);
}

void tls_context_narrow_period(const struct tls_context *c, struct chain_period *period, time_ms now)
{
    STACK_OF(X509) *sent = sent_chain(c), *anchors = tls_context_anchors(c);
    if (tls_context_certificate(c))
        chain_narrow_period(period, tls_context_certificate(c), now);
    for (int i = 0; i < sk_X509_num(sent); i++)
        chain_narrow_period(period, sk_X509_value(sent, i), now);
    for (int i = 0; i < sk_X509_num(anchors); i++)
        chain_narrow_period(period, sk_X509_value(anchors, i), now);
    sk_X509_pop_free(anchors, X509_free);
}

// ---- sessions

SSL *tls_context_accept(const struct tls_context *c)
{
    SSL *session = SSL_new(c->ssl);
    if (session)
        SSL_set_accept_state(session);
    return session;
}

static bool name_server(SSL *session, const char *host, bool check)
{
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(host);
    if (address) {
        ASN1_OCTET_STRING_free(address);
        return !check || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), host);
    }
    size_t len = strlen(host); // certificates and SNI omit the final dot of an absolute name
    char *name = slice_dup_str(slice_of(host, len - (len > 0 && host[len - 1] == '.')));
    // To OpenSSL an empty name means any host, and one that starts with a dot any subdomain.
    bool ok = name[0] && name[0] != '.' && SSL_set_tlsext_host_name(session, name) &&
              (!check || X509_VERIFY_PARAM_set1_host(SSL_get0_param(session), name, 0));
    mem_free(name);
    return ok;
}

SSL *tls_context_connect(const struct tls_context *c, const char *host)
{
    SSL *session = SSL_new(c->ssl);
    if (!session || (host && !name_server(session, host, c->check_host))) {
        SSL_free(session);
        return NULL;
    }
    SSL_set_connect_state(session);
    SSL_set_verify(session, SSL_VERIFY_PEER, NULL);
    if (c->dials_1_2)
        SSL_set_max_proto_version(session, TLS1_2_VERSION);
    return session;
}
