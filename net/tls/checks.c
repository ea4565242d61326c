// SPDX-License-Identifier: Apache-2.0
// Trial handshakes in memory, and the comparison of a renewed certificate with the one in use.
#include "net/tls/checks.h"

#define HANDSHAKE_STEPS_MAX 64

// Returns NULL, or why the two cannot connect.
static const char *try_handshake(const struct tls_context *client, const struct tls_context *server)
{
    SSL *ends[2] = {tls_context_connect(client, NULL), tls_context_accept(server)};
    BIO *pipes[2];
    const char *failure =
        ends[0] && ends[1] && BIO_new_bio_pair(&pipes[0], 0, &pipes[1], 0) ? NULL : "out of memory";
    for (int i = 0; i < 2 && !failure; i++)
        SSL_set_bio(ends[i], pipes[i], pipes[i]);
    ERR_clear_error();
    for (int step = 0; !failure && !(SSL_is_init_finished(ends[0]) && SSL_is_init_finished(ends[1]));
         step++) {
        SSL *end = ends[step % 2];
        if (SSL_get_error(end, SSL_do_handshake(end)) == SSL_ERROR_SSL || step == HANDSHAKE_STEPS_MAX)
            failure = tls_failure(end);
    }
    SSL_free(ends[0]);
    SSL_free(ends[1]);
    return failure;
}

bool tls_connects_to_itself(const struct tls_context *context)
{
    return !try_handshake(context, context);
}

static bool keeps_alternative_names(const X509 *previous, const X509 *next)
{
    GENERAL_NAMES *before = X509_get_ext_d2i(previous, NID_subject_alt_name, NULL, NULL);
    GENERAL_NAMES *after = X509_get_ext_d2i(next, NID_subject_alt_name, NULL, NULL);
    bool kept = true;
    for (int i = 0; kept && i < sk_GENERAL_NAME_num(before); i++) {
        kept = false;
        for (int k = 0; !kept && k < sk_GENERAL_NAME_num(after); k++)
            kept = GENERAL_NAME_cmp(sk_GENERAL_NAME_value(before, i), sk_GENERAL_NAME_value(after, k)) == 0;
    }
    GENERAL_NAMES_free(before);
    GENERAL_NAMES_free(after);
    return kept;
}

// Returns NULL, or why `next` cannot replace `previous`.
static const char *compare(const struct tls_settings *s, const X509 *previous, const X509 *next)
{
    if (!previous != !next)
        return "adding or removing a key store needs a restart";
    if (!next || X509_cmp(previous, next) == 0)
        return NULL;
    if (ASN1_TIME_cmp_time_t(X509_get0_notAfter(next), time(NULL)) == -1)
        return "the new certificate has expired";
    if (ASN1_TIME_cmp_time_t(X509_get0_notBefore(next), time(NULL)) == 1)
        return "the new certificate is not valid yet";
    if (!s->allow_dn_changes &&
        X509_NAME_cmp(X509_get_subject_name(previous), X509_get_subject_name(next)) != 0)
        return "the new certificate has another subject, which needs a restart or ssl.allow.dn.changes";
    if (!s->allow_san_changes && !keeps_alternative_names(previous, next))
        return "the new certificate lacks a subjectAltName of the old one, which needs a restart or "
               "ssl.allow.san.changes";
    return NULL;
}

// Only what comes with a new certificate is judged. A change of the trust store alone must never wait, since
// it may take an authority's rights away.
static int check_new_chain(const struct tls_context *previous, const struct tls_context *next,
                           struct errmsg *msg)
{
    const X509 *own = tls_context_certificate(next);
    if (!own || X509_cmp(tls_context_certificate(previous), own) == 0)
        return 0;
    struct tls_authority before, after;
    time_ms now = (time_ms)time(NULL) * 1000;
    tls_context_find_authority(next, &after);
    if (after.expires == 0 || after.expires > now)
        return 0;
    tls_context_find_authority(previous, &before);
    if (before.expires != 0 && before.expires <= now) // it is no worse than the one in use
        return 0;
    return err_set(msg, ERR_INVALID,
                   "the new certificate depends on the authority %s in %s, which has expired", after.subject,
                   after.store);
}

int tls_check(const struct tls_settings *s, const struct tls_context *previous,
              const struct tls_context *next, struct errmsg *msg)
{
    const char *reason =
        previous ? compare(s, tls_context_certificate(previous), tls_context_certificate(next)) : NULL;
    if (reason)
        return err_set(msg, ERR_INVALID, "%s", reason);
    int err = previous ? check_new_chain(previous, next, msg) : 0;
    if (err || !s->use.accepts || !s->use.dials)
        return err;
    if ((reason = try_handshake(next, next)))
        return err_set(msg, ERR_INVALID,
                       "nodes could not connect to each other (%s): the certificate and its chain must be "
                       "valid, and the trust store must hold its authority",
                       reason);
    // Other nodes may still use the old stores, unless those have stopped working, as after expiry.
    if (previous && tls_connects_to_itself(previous) &&
        ((reason = try_handshake(previous, next)) || (reason = try_handshake(next, previous))))
        return err_set(msg, ERR_INVALID,
                       "nodes with the old and the new stores could not connect (%s): first make all nodes "
                       "trust both authorities",
                       reason);
    return 0;
}
