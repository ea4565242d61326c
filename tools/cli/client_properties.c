// SPDX-License-Identifier: Apache-2.0
// Translates librdkafka's connection and security keys to those of Java clients.
#include "tools/cli/client_properties.h"

#include <fnmatch.h>
#include <strings.h>

#include "core/base/line.h"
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
                                              "sasl.kerberos.principal",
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

// A value of these that is misread fails the login. Any other may cost at most a warning.
static const char *const exact_keys[] = {"ssl.*", "sasl.oauthbearer.*", NULL};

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

// A file is read in two ways, and each key has one of them. librdkafka's own keys have its rules: UTF-8, no
// escapes, and no blanks around a value. All other keys have Java's, and so does a PEM value, which needs
// them for its lines.
struct reading {
    struct config_values *values;
    struct strbuf for_java; // the lines that are left to Java's parser, with their numbers unchanged
    struct errmsg doubt;    // about the first of those that librdkafka would read differently; empty if none
};

// \uXXXX does not count, because nobody writes that for librdkafka.
static bool depends_on_rules(struct slice value)
{
    for (size_t i = 0; i < value.len; i++)
        if (value.data[i] >= 0x80 ||
            (value.data[i] == '\\' && unicode_read_escape(value, i, &(uint32_t){0}) == 0))
            return true;
    return false;
}

// Sets *taken if the line has one of librdkafka's own keys. Messages leave out the value, which may be a
// secret.
static int read_entry(struct reading *r, struct slice line, unsigned number, bool *taken, struct errmsg *msg)
{
    const uint8_t *equals = memchr(line.data, '=', line.len);
    if (!equals)
        return 0;
    size_t at = (size_t)(equals - line.data);
    char *key = slice_dup_str(config_trim(slice_of(line.data, at)));
    struct slice value = config_trim(slice_of(equals + 1, line.len - at - 1));
    int rc = 0;
    *taken = client_properties_match(key, librdkafka_keys);
    if (*taken && !slice_is_utf8(value))
        rc = err_set(msg, ERR_INVALID, "line %u: the value of %s is not UTF-8; save the file as UTF-8",
                     number, key);
    else if (*taken)
        set(r->values, key, value);
    else if (!r->doubt.text[0] && client_properties_match(key, exact_keys) && !strpbrk(key, " \t:") &&
             fnmatch("*.pem", key, 0) != 0 && depends_on_rules(value))
        (void)err_set(&r->doubt, ERR_INVALID,
                      "line %u: Java and librdkafka read the value of %s differently. Write a backslash as "
                      "\\u005c, and a character outside ASCII as \\uXXXX",
                      number, AUDIT_TEXT(slice_str(key)));
    mem_free(key);
    return rc;
}

static int read_lines(struct reading *r, struct slice text, struct errmsg *msg)
{
    bool continued = false;
    for (unsigned number = 1; text.len > 0; number++) {
        struct slice line = line_take(&text), bare = config_trim(line);
        bool taken = false;
        int rc = continued ? 0 : read_entry(r, line, number, &taken, msg);
        if (rc != 0)
            return rc;
        if (!taken) {
            strbuf_add_slice(&r->for_java, line);
            continued = bare.len > 0 && bare.data[0] != '#' && bare.data[bare.len - 1] == '\\';
        }
        strbuf_add_char(&r->for_java, '\n');
    }
    return config_values_add_file(r->values, strbuf_slice(&r->for_java), msg);
}

// Both libraries know keys such as ssl.key.password. Java's rules would drop the backslash of a password that
// was written for librdkafka. So such a value is refused beside librdkafka's keys, unless the file has Java's
// too.
static int read_file(const char *path, struct config_values *values, struct errmsg *msg)
{
    struct strbuf text = {0};
    struct reading r = {.values = values};
    int rc = load_text_file(path, &text, msg);
    if (rc == 0) {
        rc = read_lines(&r, strbuf_slice(&text), msg);
        if (r.doubt.text[0] && has_any(values, librdkafka_keys) && !has_any(values, java_keys))
            rc = err_set(msg, ERR_INVALID, "%s", r.doubt.text);
        if (rc != 0)
            err_prefix(msg, "%s", path);
    }
    strbuf_fini(&r.for_java);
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

// A provider may have read the value from a file of its own. As in a password file, the first line counts.
static void add_quoted(struct strbuf *entry, const char *option, struct slice text)
{
    struct slice value = line_take(&text);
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
    struct slice secret = config_values_get(values, "sasl.password");
    struct slice password = has_password ? line_take(&secret) : SLICE_LIT("");
    if (config_trim(password).len < password.len)
        settings_review_warn(review,
                             "the client property sasl.password includes the space at its start or end");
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
    for (size_t i = 0; i < values->count; i++) {
        const char *advice = config_value_advice(values->items[i]->value);
        if (advice)
            settings_review_warn(review, "the client property %s %s", AUDIT_TEXT(values->items[i]->key),
                                 advice);
    }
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
