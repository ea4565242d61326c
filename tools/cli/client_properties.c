// SPDX-License-Identifier: Apache-2.0
// Translates librdkafka's connection and security keys to those of Java clients.
#include "tools/cli/client_properties.h"

#include <strings.h>

#include "core/config/check.h"
#include "tools/cli/load_config.h"

static bool has(const struct config_values *values, const char *key)
{
    return config_values_get(values, key).len > 0;
}

static void set(struct config_values *values, const char *key, struct slice value)
{
    config_values_set(values, slice_str(key), value, CONFIG_FROM_FILE, 0);
}

// librdkafka's files have no escapes, so a backslash in one of its own credentials is part of the value.
static bool is_literal(const char *line)
{
    static const char *const keys[] = {"sasl.username=", "sasl.password=", "sasl.oauthbearer.client.secret="};
    line += strspn(line, " \t");
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (strncmp(line, keys[i], strlen(keys[i])) == 0)
            return true;
    return false;
}

static int read_file(const char *path, struct config_values *values, struct errmsg *msg)
{
    struct strbuf text = {0}, escaped = {0};
    int rc = load_text_file(path, &text, msg);
    bool literal = false;
    for (size_t i = 0; rc == 0 && i < text.len; i++) {
        if (i == 0 || text.data[i - 1] == '\n')
            literal = is_literal(text.data + i);
        if (literal && text.data[i] == '\\')
            strbuf_add_char(&escaped, '\\');
        strbuf_add_char(&escaped, text.data[i]);
    }
    if (rc == 0 && (rc = config_values_add_file(values, strbuf_slice(&escaped), msg)) != 0)
        err_prefix(msg, "%s", path);
    strbuf_fini(&text);
    strbuf_fini(&escaped);
    return rc;
}

static void rename_keys(struct config_values *values)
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
        if (has(values, keys[i].librdkafka) && !has(values, keys[i].java) &&
            !(keys[i].alternative && has(values, keys[i].alternative)))
            set(values, keys[i].java, config_values_get(values, keys[i].librdkafka));
}

// librdkafka names the key and its certificate in two files; Java takes that pair only as text.
static int inline_file(struct config_values *values, const char *from, const char *into, struct errmsg *msg)
{
    if (!has(values, from) || has(values, into) || has(values, "ssl.keystore.location"))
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

static void make_login(struct config_values *values)
{
    if (!has(values, "sasl.username") || !has(values, "sasl.password") || has(values, "sasl.jaas.config") ||
        has(values, "kraft.sasl.jaas.file"))
        return;
    bool plain = slice_equal_str(config_trim(config_values_get(values, "sasl.mechanism")), "PLAIN");
    struct strbuf entry = {0};
    strbuf_printf(&entry, "org.apache.kafka.common.security.%s required",
                  plain ? "plain.PlainLoginModule" : "scram.ScramLoginModule");
    add_quoted(&entry, "username", config_values_get(values, "sasl.username"));
    add_quoted(&entry, "password", config_values_get(values, "sasl.password"));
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

int client_properties_load(const char *path, struct config_values *values, struct errmsg *msg)
{
    int rc = read_file(path, values, msg);
    if (rc != 0 || (rc = config_providers_resolve(values, msg)) != 0)
        return rc;
    clear_if(values, "ssl.ca.location", "probe");
    clear_if(values, "ssl.endpoint.identification.algorithm", "none");
    rename_keys(values);
    make_login(values);
    rc = inline_file(values, "ssl.key.location", "ssl.keystore.key", msg);
    return rc ? rc : inline_file(values, "ssl.certificate.location", "ssl.keystore.certificate.chain", msg);
}
