// SPDX-License-Identifier: Apache-2.0
// OpenSSL builds and checks the chain. These callbacks change its verdict where Java's trust manager differs:
//
// - An issuer is told by its signature, not only by its name.
// - A certificate in the trust store is trusted whatever its dates and purposes are.
// - Only the peer's own extended key usage counts, and anyExtendedKeyUsage allows everything.
// - A wildcard may stand in any label but the last.
#include "net/tls/verify.h"

#include <ctype.h>

#include "core/base/slice.h"

#define SIGNATURE_BITS_MIN 112 // what OpenSSL's security level 2 demands within a chain

#if OPENSSL_VERSION_MAJOR >= 4
typedef const X509 checked_certificate;
#else
typedef X509 checked_certificate;
#endif

bool verify_is_in_trust_store(X509_STORE_CTX *check, const X509 *certificate)
{
    STACK_OF(X509) *same = X509_STORE_CTX_get1_certs(check, X509_get_subject_name(certificate));
    bool found = false;
    for (int i = 0; i < sk_X509_num(same); i++)
        found |= X509_cmp(sk_X509_value(same, i), certificate) == 0;
    sk_X509_pop_free(same, X509_free);
    return found;
}

static bool has_signed(const X509 *issuer, checked_certificate *certificate)
{
    (void)ERR_set_mark();
    bool valid = X509_verify(certificate, X509_get0_pubkey(issuer)) > 0;
    (void)ERR_pop_to_mark();
    return valid;
}

// Only trusted keys are tried, so that a peer cannot make the search expensive. OpenSSL checks the key usage
// and all signatures of the chain afterwards. It calls this with the trust store locked.
static int is_issuer_cb(X509_STORE_CTX *check, checked_certificate *certificate, checked_certificate *issuer)
{
    int verdict = X509_check_issued(issuer, certificate);
    if (verdict != X509_V_OK && verdict != X509_V_ERR_KEYUSAGE_NO_CERTSIGN)
        return false;
    const STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(check);
    for (int i = 0; i < sk_X509_num(sent); i++)
        if (sk_X509_value(sent, i) == issuer)
            return true;
    return X509_cmp(certificate, issuer) == 0 || has_signed(issuer, certificate);
}

// OpenSSL takes a certificate with its authority's subject and no key identifiers for a self-signed one.
static bool is_signed_by_namesake(X509_STORE_CTX *check, X509 *peer)
{
    int bits = 0;
    if (X509_self_signed(peer, 0) != 1 || !X509_get_signature_info(peer, NULL, NULL, &bits, NULL) ||
        bits < SIGNATURE_BITS_MIN)
        return false;
    STACK_OF(X509) *same = X509_STORE_CTX_get1_certs(check, X509_get_issuer_name(peer));
    bool found = false;
    for (int i = 0; !found && i < sk_X509_num(same); i++) {
        X509 *authority = sk_X509_value(same, i);
        bool is_ca = X509_check_ca(authority) == 1 || X509_get_version(authority) == X509_VERSION_1;
        found = is_ca && EVP_PKEY_get_security_bits(X509_get0_pubkey(authority)) >= SIGNATURE_BITS_MIN &&
                !(X509_get_extension_flags(authority) & EXFLAG_CRITICAL) &&
                X509_get_ext_by_NID(authority, NID_name_constraints, -1) < 0 && has_signed(authority, peer);
    }
    sk_X509_pop_free(same, X509_free);
    return found;
}

// A star stands for any characters within one label.
static bool matches(struct slice pattern, const char *host)
{
    const char *resume = NULL; // where the last star's match ends
    size_t at = 0, after_star = 0;
    while (*host || at < pattern.len) {
        if (at < pattern.len && pattern.data[at] == '*') {
            after_star = ++at;
            resume = host;
        } else if (at < pattern.len && *host && tolower(pattern.data[at]) == tolower((uint8_t)*host)) {
            at++;
            host++;
        } else if (resume && *resume && *resume != '.') {
            at = after_star;
            host = ++resume;
        } else {
            return false;
        }
    }
    return true;
}

static bool is_wildcard_for(const ASN1_STRING *name, const char *host)
{
    struct slice pattern = slice_of(ASN1_STRING_get0_data(name), (size_t)ASN1_STRING_length(name));
    const uint8_t *star = pattern.len ? memrchr(pattern.data, '*', pattern.len) : NULL;
    return star && memchr(star, '.', pattern.len - (size_t)(star - pattern.data)) && matches(pattern, host);
}

// The most specific common name counts only if there is no DNS name.
static bool has_wildcard_for(const X509 *peer, const char *host)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(peer, NID_subject_alt_name, NULL, NULL);
    bool has_dns = false, found = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        has_dns |= name->type == GEN_DNS;
        found |= name->type == GEN_DNS && is_wildcard_for(name->d.dNSName, host);
    }
    GENERAL_NAMES_free(names);
    const X509_NAME *subject = X509_get_subject_name(peer);
    int last = -1;
    for (int at; !has_dns && (at = X509_NAME_get_index_by_NID(subject, NID_commonName, last)) >= 0;)
        last = at;
    return last < 0 ? found
                    : is_wildcard_for(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)), host);
}

static bool has_any_purpose(X509 *peer)
{
    uint32_t flags = X509_get_extension_flags(peer);
    return (flags & EXFLAG_XKUSAGE) && !(flags & EXFLAG_NSCERT) &&
           (X509_get_extended_key_usage(peer) & XKU_ANYEKU) &&
           (X509_get_key_usage(peer) & KU_DIGITAL_SIGNATURE);
}

static bool java_accepts(X509_STORE_CTX *check)
{
    X509 *certificate = X509_STORE_CTX_get_current_cert(check);
    // In OpenSSL 4.0.1, the check's own copy of the name lacks its NUL.
    SSL *session = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
    const char *host = session ? X509_VERIFY_PARAM_get0_host(SSL_get0_param(session), 0) : NULL;
    switch (X509_STORE_CTX_get_error(check)) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return verify_is_in_trust_store(check, certificate);
    case X509_V_ERR_INVALID_PURPOSE: // whether an issuer is an authority has an error of its own
        return X509_STORE_CTX_get_error_depth(check) > 0 || verify_is_in_trust_store(check, certificate) ||
               has_any_purpose(certificate);
    case X509_V_ERR_HOSTNAME_MISMATCH:
        return host && has_wildcard_for(X509_STORE_CTX_get0_cert(check), host);
    default:
        return false;
    }
}

static int verdict_cb(int valid, X509_STORE_CTX *check)
{
    if (valid || !java_accepts(check))
        return valid;
    X509_STORE_CTX_set_error(check, X509_V_OK);
    return true;
}

// A certificate that needs no chain is verified against itself alone.
static int verify_cb(X509_STORE_CTX *check, void *unused)
{
    X509 *peer = X509_STORE_CTX_get0_cert(check);
    STACK_OF(X509) *itself = sk_X509_new_null();
    if ((verify_is_in_trust_store(check, peer) || is_signed_by_namesake(check, peer)) &&
        sk_X509_push(itself, peer) > 0)
        X509_STORE_CTX_set0_trusted_stack(check, itself);
    X509_STORE_CTX_set_verify_cb(check, verdict_cb);
    bool trusted = X509_verify_cert(check) > 0;
    sk_X509_free(itself);
    return trusted;
}

void verify_like_java(SSL_CTX *ssl)
{
    X509_STORE_set_check_issued(SSL_CTX_get_cert_store(ssl), is_issuer_cb);
    SSL_CTX_set_cert_verify_callback(ssl, verify_cb, NULL);
}
