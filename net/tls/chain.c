// SPDX-License-Identifier: Apache-2.0
// A peer needs one path from a certificate to an authority that it trusts, and every certificate on that
// path.
//
// The earliest date in the stores would call for a person without need: a bundle holds unrelated authorities,
// a renewed authority stands beside its expired twin, and a key store may go on past a trusted root to an
// older one that has cross-signed it. So all paths are followed, and the one that lasts longest counts.
//
// What peers trust is unknown, and the node's own trust store stands in for it. A path that ends there beats
// one that does not. It goes on within the trust store, because librdkafka demands the root.
#include "net/tls/chain.h"

#include <stdio.h>
#include <time.h>

#include "net/tls/subject.h"
#include "net/tls/verify.h"

#define DEPTH_MAX 10    // certificates on a path, as in Java's handshakes
#define VISITS_MAX 1000 // authorities that have cross-signed each other make very many paths

static time_ms time_of(const ASN1_TIME *date)
{
    struct tm parts;
    return ASN1_TIME_to_tm(date, &parts) ? (time_ms)timegm(&parts) * 1000 : 0;
}

time_ms chain_start(const X509 *certificate)
{
    return time_of(X509_get0_notBefore(certificate));
}

time_ms chain_expiry(const X509 *certificate)
{
    return certificate ? time_of(X509_get0_notAfter(certificate)) : 0;
}

void chain_narrow_period(struct chain_period *period, const X509 *certificate, time_ms now)
{
    // Releases of OpenSSL differ in whether the last second still counts.
    time_ms end = chain_expiry(certificate);
    const time_ms dates[] = {chain_start(certificate), end, end + 1000};
    for (size_t i = 0; i < sizeof dates / sizeof *dates; i++) {
        if (dates[i] <= now && dates[i] > period->from)
            period->from = dates[i];
        if (dates[i] > now && dates[i] < period->until)
            period->until = dates[i];
    }
}

void chain_name_authority(const X509 *authority, const char *store, struct tls_authority *out)
{
    struct strbuf subject = {0};
    subject_format(X509_get_subject_name(authority), &subject);
    const char *text = strbuf_text(&subject);
    int len = subject.len < sizeof out->subject ? (int)subject.len : (int)sizeof out->subject - 1;
    while (len > 0 && (text[len] & 0xc0) == 0x80) // not within a character
        len--;
    *out = (struct tls_authority){.expires = chain_expiry(authority), .store = store};
    (void)snprintf(out->subject, sizeof out->subject, "%.*s", len, text);
    strbuf_fini(&subject);
}

// ---- the search

struct path {
    X509 *links[DEPTH_MAX];     // from the node's own certificate upwards
    bool is_trusted[DEPTH_MAX]; // the link stands in the trust store
    int len;
};

struct search {
    STACK_OF(X509) * sent;
    X509_STORE_CTX *lookup; // in the trust store
    const char *trusted_name;
    unsigned visits;
    struct path path; // that is being followed

    // the best path so far
    bool found, ends_trusted;
    struct tls_authority first;
};

static bool holds(X509 *const *list, int len, const X509 *certificate)
{
    for (int i = 0; i < len; i++)
        if (X509_cmp(list[i], certificate) == 0)
            return true;
    return false;
}

static void rate_path(struct search *s)
{
    const struct path *p = &s->path;
    struct tls_authority first = {0};
    for (int i = 1; i < p->len; i++)
        if (i == 1 || chain_expiry(p->links[i]) < first.expires)
            chain_name_authority(p->links[i], p->is_trusted[i] ? s->trusted_name : CHAIN_KEY_STORE, &first);
    bool ends_trusted = p->is_trusted[p->len - 1], lasts_longer = first.expires > s->first.expires;
    if (s->found && (ends_trusted == s->ends_trusted ? !lasts_longer : !ends_trusted))
        return;
    s->found = true;
    s->ends_trusted = ends_trusted;
    s->first = first;
}

static void follow(struct search *s, X509 *link, bool is_trusted);

// Returns whether the path could go on with one of the candidates.
// NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it
static bool follow_issuers(struct search *s, STACK_OF(X509) * candidates, bool are_trusted)
{
    X509 *child = s->path.links[s->path.len - 1];
    bool any = false;
    for (int i = 0; i < sk_X509_num(candidates) && s->visits < VISITS_MAX; i++) {
        X509 *issuer = sk_X509_value(candidates, i);
        if (holds(s->path.links, s->path.len, issuer) || X509_check_issued(issuer, child) != X509_V_OK ||
            X509_verify(child, X509_get0_pubkey(issuer)) <= 0)
            continue;
        follow(s, issuer, are_trusted);
        any = true;
    }
    return any;
}

// NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it
static void follow(struct search *s, X509 *link, bool is_trusted)
{
    struct path *p = &s->path;
    s->visits++;
    p->links[p->len] = link;
    p->is_trusted[p->len++] = is_trusted;
    bool goes_on = false;
    if (p->len < DEPTH_MAX && X509_self_signed(link, 1) != 1) {
        STACK_OF(X509) *trusted = X509_STORE_CTX_get1_certs(s->lookup, X509_get_issuer_name(link));
        goes_on = follow_issuers(s, trusted, true);
        sk_X509_pop_free(trusted, X509_free);
        if (!is_trusted)
            goes_on |= follow_issuers(s, s->sent, false);
    }
    if (!goes_on)
        rate_path(s);
    p->len--;
}

bool chain_find_authority(X509 *own, STACK_OF(X509) * sent, X509_STORE *trusted, const char *trusted_name,
                          struct tls_authority *out)
{
    struct search s = {.sent = sent, .lookup = X509_STORE_CTX_new(), .trusted_name = trusted_name};
    if (s.lookup && X509_STORE_CTX_init(s.lookup, trusted, NULL, NULL))
        follow(&s, own, verify_is_in_trust_store(s.lookup, own));
    X509_STORE_CTX_free(s.lookup);
    ERR_clear_error();
    *out = s.first;
    return s.ends_trusted;
}
