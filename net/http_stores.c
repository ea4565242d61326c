// SPDX-License-Identifier: Apache-2.0
// libcurl reads these stores anew for each connection, so they are only looked at. One that is unusable has
// no dates and stops no start: the requests that fail report it.
#include "net/http_stores.h"

#include "core/config/check.h"
#include "net/tls/context.h"

#define TRUST_STORE "ssl.truststore.location"

static const struct server {
    const char *name;
    const char *in_use;     // a key without which the node does not connect
    const char *keys[5][2]; // the node's, and its name for a client
} servers[HTTP_STORES_MAX] = {
    {"schema-registry",
     "kraft.schema.registry.url",
     {{"kraft.schema.registry.ssl.keystore.location", "ssl.keystore.location"},
      {"kraft.schema.registry.ssl.keystore.password", "ssl.keystore.password"},
      {"kraft.schema.registry.ssl.key.password", "ssl.key.password"},
      {"kraft.schema.registry.ssl.truststore.location", TRUST_STORE},
      {"kraft.schema.registry.ssl.truststore.password", "ssl.truststore.password"}}},
    {"object-store", "rsm.config.storage.s3.bucket.name", {{"kraft.store.ca.file", TRUST_STORE}}},
};

unsigned http_stores_find(const struct config_values *values, struct http_stores out[HTTP_STORES_MAX])
{
    unsigned count = 0;
    for (const struct server *s = servers; s < servers + HTTP_STORES_MAX; s++) {
        if (config_trim(config_values_get(values, s->in_use)).len == 0)
            continue;
        struct http_stores *h = &out[count];
        *h = (struct http_stores){.name = s->name};
        config_values_init(&h->values);
        for (size_t i = 0; i < sizeof s->keys / sizeof *s->keys && s->keys[i][0]; i++) {
            struct slice value = config_trim(config_values_get(values, s->keys[i][0]));
            if (value.len > 0)
                config_values_set(&h->values, slice_str(s->keys[i][1]), value, CONFIG_FROM_FILE, 0);
        }
        if (h->values.count > 0)
            count++;
        else
            http_stores_fini(h);
    }
    return count;
}

void http_stores_fini(struct http_stores *h)
{
    config_values_fini(&h->values);
}

// Unlike a listener, libcurl refuses an expired authority. Which one the server needs is unknown, but with
// the last of them every connection fails.
static void note_last_anchor(const struct tls_context *context, struct tls_authority *first)
{
    STACK_OF(X509) *anchors = tls_context_anchors(context);
    const X509 *last = NULL;
    for (int i = 0; i < sk_X509_num(anchors); i++)
        if (chain_expiry(sk_X509_value(anchors, i)) > chain_expiry(last))
            last = sk_X509_value(anchors, i);
    if (last && (first->expires == 0 || chain_expiry(last) < first->expires))
        chain_name_authority(last, CHAIN_TRUST_STORE, first);
    sk_X509_pop_free(anchors, X509_free);
}

bool http_stores_look(struct http_stores *h, struct tls_status *out)
{
    struct tls_settings s;
    struct tls_context *context = NULL;
    struct errmsg ignored;
    tls_settings_init(&s, &(struct tls_use){&h->values, .protocol = SECURITY_SSL, .dials = true}, NULL);
    int err = tls_settings_read_stores(&s, &ignored);
    uint64_t before = h->seen;
    h->seen = tls_settings_fingerprint(&s);
    *out = (struct tls_status){.listener = h->name};
    if (h->seen != before && !err && tls_context_create(&s, &context, &ignored) == 0) {
        out->expires = chain_expiry(tls_context_certificate(context));
        tls_context_find_authority(context, &out->authority);
        if (s.trust.location)
            note_last_anchor(context, &out->authority);
    }
    tls_context_unref(context);
    tls_settings_fini(&s);
    return h->seen != before;
}
