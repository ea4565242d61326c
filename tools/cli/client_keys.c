// SPDX-License-Identifier: Apache-2.0
// The tables of client properties. A key that is in none of them has no effect.
#include "tools/cli/client_keys.h"

#include "core/base/spelling.h"
#include "core/config/check.h"
#include "core/config/endpoint.h"
#include "core/security/audit.h"
#include "tools/cli/client_properties.h"

#define KEYS(...) ((const char *const[]){__VA_ARGS__, NULL})

// What the connection must use, so that a key counts.
enum need { ANYTHING, TLS, SASL, PASSWORD, OAUTH, KERBEROS };

// The keys that are read, and those that only tune or describe what the tools do anyway.
static const struct {
    enum need need;
    const char *const *keys;
} groups[] = {
    {ANYTHING, KEYS("bootstrap.servers", "metadata.broker.list", "security.protocol", "client.id",
                    "config.providers", "config.providers.*")},
    {TLS,
     KEYS("ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.type", "ssl.keystore.key",
          "ssl.keystore.certificate.chain", "ssl.truststore.location", "ssl.truststore.password",
          "ssl.truststore.type", "ssl.truststore.certificates", "ssl.key.password", "ssl.key.location",
          "ssl.key.pem", "ssl.ca.location", "ssl.ca.pem", "ssl.certificate.location", "ssl.certificate.pem",
          "ssl.protocol", "ssl.enabled.protocols", "ssl.cipher.suites",
          "ssl.endpoint.identification.algorithm", "ssl.keymanager.algorithm", "ssl.trustmanager.algorithm")},
    {SASL, KEYS("sasl.mechanism", "sasl.mechanisms", "sasl.jaas.config", "kraft.sasl.jaas.file",
                "kraft.sasl.jaas.listener", "sasl.login.class", "sasl.login.callback.handler.class",
                "sasl.client.callback.handler.class", "sasl.kerberos.service.name")},
    {PASSWORD, KEYS("sasl.username", "sasl.password")},
    {OAUTH, KEYS("sasl.oauthbearer.token.endpoint.url", "sasl.oauthbearer.client.credentials.client.id",
                 "sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.id",
                 "sasl.oauthbearer.client.secret", "sasl.oauthbearer.method", "sasl.oauthbearer.scope",
                 "sasl.oauthbearer.header.urlencode", "sasl.oauthbearer.jwt.retriever.class",
                 "sasl.oauthbearer.jwt.validator.class")},
    {KERBEROS, KEYS("sasl.kerberos.principal", "sasl.kerberos.keytab")},
    // Tuning, which cannot change who logs in, or which records are printed or stored.
    {ANYTHING,
     KEYS("*.ms", "*.bytes", "*.kbytes", "*.size", "*retries", "api.version.*", "batch.*", "broker.address.*",
          "broker.version.fallback", "buffer.memory", "client.dns.lookup", "client.rack", "client.software.*",
          "debug", "enable.metrics.push", "log.*", "log_level", "max.in.flight*", "max.poll.records",
          "metadata.recovery.strategy", "metric.reporters", "metrics.*", "queue.*", "queued.*", "socket.*",
          "sasl.login.refresh.*", "sasl.kerberos.min.time.before.relogin", "sasl.kerberos.ticket.renew.*")},
};
#define GROUPS (sizeof groups / sizeof *groups)

// GROUPS if the key is in none.
static size_t group_of(const char *key)
{
    size_t i = 0;
    while (i < GROUPS && !client_properties_match(key, groups[i].keys))
        i++;
    return i;
}

bool client_key_is_for_records(const char *key)
{
    static const char *const keys[] = {"acks",
                                       "request.required.acks",
                                       "compression.*",
                                       "enable.idempotence",
                                       "partitioner*",
                                       "transactional.id",
                                       "*.serializer",
                                       "*.deserializer",
                                       "allow.auto.create.topics",
                                       "auto.offset.reset",
                                       "check.crcs",
                                       "enable.auto.*",
                                       "enable.partition.eof",
                                       "exclude.internal.topics",
                                       "group.*",
                                       "interceptor.classes",
                                       "isolation.level",
                                       "partition.assignment.*",
                                       "schema.registry.*",
                                       "*basic.auth.*",
                                       "*bearer.auth.*",
                                       NULL};
    return client_properties_match(key, keys) && group_of(key) == GROUPS;
}

static struct slice value_of(const struct config_values *values, const char *key)
{
    return config_trim(config_values_get(values, key));
}

static const char *unmet(const struct config_values *values, enum need need)
{
    enum security_protocol protocol = SECURITY_PLAINTEXT;
    (void)security_protocol_parse(value_of(values, "security.protocol"), &protocol);
    if (need == ANYTHING)
        return NULL;
    if (need == TLS)
        return protocol == SECURITY_SSL || protocol == SECURITY_SASL_SSL
                   ? NULL
                   : " unless security.protocol is SSL or SASL_SSL";
    if (protocol != SECURITY_SASL_PLAINTEXT && protocol != SECURITY_SASL_SSL)
        return " unless security.protocol is SASL_SSL or SASL_PLAINTEXT";
    struct slice mechanism = value_of(values, "sasl.mechanism");
    if (mechanism.len == 0)
        mechanism = value_of(values, "sasl.mechanisms");
    bool kerberos = mechanism.len == 0 || slice_equal_str(mechanism, "GSSAPI");
    bool oauth = slice_equal_str(mechanism, "OAUTHBEARER");
    bool fits = need == SASL || (need == KERBEROS && kerberos) || (need == OAUTH && oauth) ||
                (need == PASSWORD && !kerberos && !oauth);
    return fits ? NULL : " with this sasl.mechanism";
}

static const char *suggestion(struct slice typed, struct arena *arena)
{
    struct spelling nearest = {.typed = typed};
    for (size_t i = 0; i < GROUPS; i++)
        for (const char *const *key = groups[i].keys; *key; key++)
            if (!strchr(*key, '*'))
                (void)spelling_offer(&nearest, *key);
    return nearest.best ? arena_printf(arena, "; did you mean %s?", nearest.best) : "";
}

// NULL if the property is read, harmless or for records. Else the end of the warning, which may be empty.
static const char *why_without_effect(const struct config_values *values, const struct config_entry *e,
                                      struct arena *arena)
{
    const char *key = (const char *)e->key.data;
    bool is_default = strcmp(key, "enable.ssl.certificate.verification") == 0 &&
                      text_equal_fold(config_trim(e->value), "true");
    if (e->value.len == 0 || is_default || client_key_is_for_records(key))
        return NULL;
    size_t group = group_of(key);
    return group < GROUPS ? unmet(values, groups[group].need) : suggestion(e->key, arena);
}

void client_keys_review(const struct config_values *values, struct settings_review *review)
{
    for (size_t i = 0; review && i < values->count; i++) {
        const struct config_entry *e = values->items[i];
        const char *why = why_without_effect(values, e, review->arena);
        if (why)
            settings_review_warn(review, "the client property %s has no effect%s", AUDIT_TEXT(e->key), why);
    }
}
