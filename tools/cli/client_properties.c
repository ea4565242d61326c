// SPDX-License-Identifier: Apache-2.0
// Translates librdkafka's connection and security keys to those of Java clients.
#include "tools/cli/client_properties.h"

#include <fnmatch.h>
#include <strings.h>

#include "core/base/mem.h"
#include "core/base/unicode.h"
#include "core/config/check.h"
#include "core/security/audit.h"
#include "tools/cli/client_keys.h"
#include "tools/cli/load_config.h"

static bool has(const struct config_values *values, const char *key)
{
    return config_values_get(values, key).len > 0;
}

static void set(struct config_values *values, const char *key, struct slice value)
{
    config_values_set(values, slice_str(key), value, CONFIG_FROM_FILE, 0);
}

static const char *const librdkafka_keys[] = {"sasl.username",
                                              "sasl.password",
                                              "sasl.mechanisms",
                                              "sasl.kerberos.keytab",
                                              "metadata.broker.list",
                                              "sasl.oauthbearer.client.id",
                                              "sasl.oauthbearer.client.secret",
                                              "sasl.oauthbearer.method",
                                              "ssl.ca.location",
                                              "ssl.key.location",
                                              "ssl.certificate.location",
                                              NULL};
static const char *const java_keys[] = {"sasl.jaas.config", "ssl.truststore.*", "ssl.keystore.type",
                                        "config.providers*", NULL};

bool client_properties_match(const char *key, const char *const *patterns)
{
    while (*patterns && fnmatch(*patterns, key, 0) != 0)
        patterns++;
    return *patterns != NULL;
}

static bool has_any(const struct config_values *values, const char *const *patterns)
{
    for (size_t i = 0; i < values->count; i++)
        if (client_properties_match((const char *)values->items[i]->key.data, patterns))
            return true;
    return false;
}

// librdkafka's files have no escapes and no encoding, and blanks around a value do not count. That applies to
// its own keys, and to all keys of a file that is for it alone. A PEM value needs Java's rules for its lines.
static bool take_literal(struct slice line, bool all_keys, struct config_values *values)
{
    const uint8_t *equals = memchr(line.data, '=', line.len);
    if (!equals)
        return false;
    size_t at = (size_t)(equals - line.data);
    char *key = slice_dup_str(config_trim(slice_of(line.data, at)));
    bool literal = *key && !strpbrk(key, "#! \t:") && fnmatch("*.pem", key, 0) != 0 &&
                   (all_keys || client_properties_match(key, librdkafka_keys));
    struct slice value = config_trim(slice_of(equals + 1, line.len - at - 1));
    struct strbuf latin1 = {0};
    for (size_t i = 0; i < value.len; i++)
        unicode_add(&latin1, value.data[i]);
    if (literal)
        set(values, key, slice_is_utf8(value) ? value : strbuf_slice(&latin1));
    strbuf_fini(&latin1);
    mem_free(key);
    return literal;
}

// The lines that are not literal go to Java's parser, with their numbers unchanged.
static int parse(struct slice text, bool all_keys, struct config_values *values, struct errmsg *msg)
{
    struct strbuf rest = {0};
    bool continued = false;
    for (size_t at = 0; at < text.len; at++) {
        const uint8_t *end = memchr(text.data + at, '\n', text.len - at);
        struct slice line = slice_of(text.data + at, end ? (size_t)(end - text.data) - at : text.len - at);
        struct slice bare = config_trim(line);
        if (continued || !take_literal(line, all_keys, values)) {
            strbuf_add_slice(&rest, line);
            continued = bare.len > 0 && bare.data[0] != '#' && bare.data[bare.len - 1] == '\\';
        }
        strbuf_add_char(&rest, '\n');
        at += line.len;
    }
    int rc = config_values_add_file(values, strbuf_slice(&rest), msg);
    strbuf_fini(&rest);
    return rc;
}

static int read_file(const char *path, struct config_values *values, struct errmsg *msg)
{
    struct strbuf text = {0};
    struct config_values keys;
    config_values_init(&keys);
    int rc = load_text_file(path, &text, msg);
    if (rc == 0) {
        unicode_decode_file(&text);
        (void)parse(strbuf_slice(&text), true, &keys, msg);
        bool all_keys = has_any(&keys, librdkafka_keys) && !has_any(&keys, java_keys);
        if ((rc = parse(strbuf_slice(&text), all_keys, values, msg)) != 0)
            err_prefix(msg, "%s", path);
    }
    config_values_fini(&keys);
    strbuf_fini(&text);
    return rc;
}

// Whether `key` is set, and not overridden by Java's key `winner`, which may be NULL.
static bool counts(const struct config_values *values, const char *key, const char *winner,
                   struct settings_review *review)
{
    if (!has(values, key) || !winner || !has(values, winner))
        return has(values, key);
    if (!slice_equal(config_values_get(values, key), config_values_get(values, winner)))
        settings_review_warn(review, "the client property %s has no effect beside %s", key, winner);
    return false;
}

static void rename_keys(struct config_values *values, struct settings_review *review)
{
    static const struct {
        const char *librdkafka, *java;
        const char *alternative; // a Java key that gives the same setting in another form; may be NULL
    } keys[] = {
        {"metadata.broker.list", "bootstrap.servers", NULL},
        {"sasl.mechanisms", "sasl.mechanism", NULL},
        {"sasl.oauthbearer.client.id", "sasl.oauthbearer.client.credentials.client.id", NULL},
        {"sasl.oauthbearer.client.secret", "sasl.oauthbearer.client.credentials.client.secret", NULL},
        {"ssl.ca.pem", "ssl.truststore.certificates", "ssl.truststore.location"},
        {"ssl.ca.location", "ssl.truststore.location", "ssl.truststore.certificates"},
        {"ssl.certificate.pem", "ssl.keystore.certificate.chain", "ssl.keystore.location"},
        {"ssl.key.pem", "ssl.keystore.key", "ssl.keystore.location"},
    };
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (counts(values, keys[i].librdkafka, keys[i].java, review) &&
            counts(values, keys[i].librdkafka, keys[i].alternative, review))
            set(values, keys[i].java, config_values_get(values, keys[i].librdkafka));
}

// librdkafka names the key and its certificate in two files; Java takes that pair only as text.
static int inline_file(struct config_values *values, const char *from, const char *into,
                       struct settings_review *review, struct errmsg *msg)
{
    if (!counts(values, from, into, review) || !counts(values, from, "ssl.keystore.location", review))
        return 0;
    struct strbuf text = {0};
    int rc = load_text_file((const char *)config_values_get(values, from).data, &text, msg);
    if (rc == 0)
        set(values, into, strbuf_slice(&text));
    else
        err_prefix(msg, "%s", from);
    strbuf_fini(&text);
    return rc;
}

static void add_quoted(struct strbuf *entry, const char *option, struct slice value)
{
    strbuf_printf(entry, " %s=\"", option);
    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] < ' ' || value.data[i] == '"' || value.data[i] == '\\')
            strbuf_printf(entry, "\\%03o", value.data[i]);
        else
            strbuf_add_char(entry, (char)value.data[i]);
    }
    strbuf_add_char(entry, '"');
}

static bool has_login_key(const struct config_values *values, const char *key, struct settings_review *review)
{
    return counts(values, key, "sasl.jaas.config", review) &&
           counts(values, key, "kraft.sasl.jaas.file", review);
}

// The Kerberos login reads sasl.kerberos.principal itself, because it applies to any entry.
static void make_login(struct config_values *values, struct settings_review *review)
{
    bool has_keytab = has_login_key(values, "sasl.kerberos.keytab", review);
    bool has_user = has_login_key(values, "sasl.username", review);
    bool has_password = has_login_key(values, "sasl.password", review);
    struct slice mechanism = config_trim(config_values_get(values, "sasl.mechanism"));
    bool kerberos = mechanism.len == 0 || slice_equal_str(mechanism, "GSSAPI");
    struct strbuf entry = {0};
    if (kerberos && has_keytab) {
        strbuf_add_str(&entry, "com.sun.security.auth.module.Krb5LoginModule required");
        add_quoted(&entry, "keyTab", config_values_get(values, "sasl.kerberos.keytab"));
    } else if (!kerberos && !slice_equal_str(mechanism, "OAUTHBEARER") && (has_user || has_password)) {
        strbuf_printf(&entry, "org.apache.kafka.common.security.%s required",
                      slice_equal_str(mechanism, "PLAIN") ? "plain.PlainLoginModule"
                                                          : "scram.ScramLoginModule");
        if (has_user)
            add_quoted(&entry, "username", config_values_get(values, "sasl.username"));
        if (has_password)
            add_quoted(&entry, "password", config_values_get(values, "sasl.password"));
    } else {
        return;
    }
    strbuf_add_char(&entry, ';');
    set(values, "sasl.jaas.config", strbuf_slice(&entry));
    strbuf_fini(&entry);
}

// Empties a key whose value is librdkafka's word for "not set".
static void clear_if(struct config_values *values, const char *key, const char *word)
{
    if (text_equal_fold(config_trim(config_values_get(values, key)), word))
        set(values, key, SLICE_LIT(""));
}

int client_properties_load(const char *path, struct config_values *values, struct settings_review *review,
                           struct errmsg *msg)
{
    int rc = read_file(path, values, msg);
    if (rc != 0 || (rc = config_providers_resolve(values, msg)) != 0)
        return rc;
    for (size_t i = 0; i < values->count; i++)
        if (config_has_reference(values->items[i]->value))
            settings_review_warn(review, "the client property %s " CONFIG_REFERENCE_ADVICE,
                                 AUDIT_TEXT(values->items[i]->key));
    client_keys_review(values, review);
    return client_properties_translate(values, review, msg);
}

int client_properties_translate(struct config_values *values, struct settings_review *review,
                                struct errmsg *msg)
{
    clear_if(values, "ssl.ca.location", "probe");
    clear_if(values, "ssl.endpoint.identification.algorithm", "none");
    rename_keys(values, review);
    make_login(values, review);
    int rc = inline_file(values, "ssl.key.location", "ssl.keystore.key", review, msg);
    return rc ? rc
              : inline_file(values, "ssl.certificate.location", "ssl.keystore.certificate.chain", review,
                            msg);
}
