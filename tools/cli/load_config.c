// SPDX-License-Identifier: Apache-2.0
// The system calls behind a node's configuration: files, environment and host name.
#include "tools/cli/load_config.h"

#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <unistd.h>

#include "core/base/unicode.h"
#include "core/security/audit.h"
#include "core/security/void_rules.h"
#include "net/whole_file.h"
#include "tools/cli/named_file.h"

#define FILE_BYTES_MAX (8u << 20)

int load_text_file(const char *path, struct strbuf *out, struct errmsg *msg)
{
    int error = whole_file_read_text(named_file_stream(path), FILE_BYTES_MAX, out);
    return error ? err_set(msg, ERR_IO, "%s cannot be read: %s", path, strerror(error)) : 0;
}

int load_properties(const char *path, struct config_values *values, struct errmsg *msg)
{
    struct strbuf text;
    strbuf_init(&text);
    int rc = load_text_file(path, &text, msg);
    if (rc == 0 && (rc = config_values_add_file(values, strbuf_slice(&text), msg)))
        err_prefix(msg, "%s", path);
    strbuf_fini(&text);
    return rc;
}

static bool needs_host_name(const struct server_config *c)
{
    bool needed = false;
    for (uint32_t i = 0; i < c->controller_advertised_count; i++)
        needed |= c->controller_advertised[i].host.len == 0;
    for (uint32_t i = 0; i < c->advertised_count; i++)
        needed |= c->advertised[i].host.len == 0;
    return needed;
}

// Listeners without a host advertise the machine's fully qualified name, as in Kafka.
static void set_host_name(struct server_config *c, const struct config_warn *w)
{
    char name[HOST_NAME_MAX + 1];
    struct addrinfo hints = {.ai_flags = AI_CANONNAME, .ai_socktype = SOCK_STREAM}, *found;
    if (gethostname(name, sizeof name) != 0)
        return;
    int error = getaddrinfo(name, NULL, &hints, &found);
    if (error) {
        struct errmsg text;
        (void)err_set(
            &text, ERR_RESOLVE,
            "this machine's name %s is advertised but does not resolve (%s): set advertised.listeners", name,
            gai_strerror(error));
        w->warn(w->data, text.text);
        server_config_set_host(c, name);
        return;
    }
    // An /etc/hosts line such as "127.0.0.1 localhost node1" makes localhost the canonical name.
    bool usable = found->ai_canonname && strncmp(found->ai_canonname, "localhost", strlen("localhost")) != 0;
    server_config_set_host(c, usable ? found->ai_canonname : name);
    freeaddrinfo(found);
}

// Whether the characters, taken as bytes of ISO-8859-1, spell other characters in UTF-8.
static bool was_saved_as_utf8(struct slice value)
{
    struct strbuf bytes = {0};
    uint32_t c = 0;
    for (size_t at = 0; at < value.len && (c = unicode_next(value, &at)) <= UINT8_MAX;)
        strbuf_add_char(&bytes, (char)c);
    bool was = c <= UINT8_MAX && bytes.len < value.len && slice_is_utf8(strbuf_slice(&bytes));
    strbuf_fini(&bytes);
    return was;
}

const char *config_value_advice(struct slice value)
{
    if (config_has_reference(value))
        return "has an unresolved reference, which is taken as plain text: write ${PROVIDER:NAME} and list "
               "the "
               "provider in config.providers";
    if (was_saved_as_utf8(value))
        return "seems to be UTF-8, but is read as ISO-8859-1, as Kafka reads it: if you mean other "
               "characters, "
               "write them as \\uXXXX";
    return NULL;
}

static void warn_of_values(const struct config_values *values, const struct config_warn *w)
{
    for (size_t i = 0; i < values->count; i++) {
        struct errmsg text;
        const char *advice = config_value_advice(values->items[i]->value);
        if (!advice)
            continue;
        (void)err_set(&text, ERR_INVALID, "%s %s", AUDIT_TEXT(values->items[i]->key), advice);
        w->warn(w->data, text.text);
    }
}

static void warn_of_super_users(const struct server_config *c, const struct config_warn *w)
{
    struct void_findings found = {0};
    void_rules_check_super_users(c->super_users, &found);
    for (int i = 0; i < found.count; i++) {
        struct strbuf text = {0};
        strbuf_printf(&text, "check super.users, whose entries are separated by semicolons. %s",
                      found.sentences[i]);
        w->warn(w->data, strbuf_text(&text));
        strbuf_fini(&text);
    }
}

int load_config(const char *path, const char *const *overrides, unsigned overrides_count,
                const struct config_warn *warn, struct server_config **out, struct errmsg *msg)
{
    struct config_values values;
    config_values_init(&values);
    int rc = load_properties(path, &values, msg);
    for (unsigned i = 0; rc == 0 && i < overrides_count; i++)
        rc = config_values_add_override(&values, overrides[i], msg);
    config_values_add_environment(&values, environ);
    rc = rc ? rc : config_providers_resolve(&values, msg);
    if (rc == 0)
        warn_of_values(&values, warn);
    rc = rc ? rc : server_config_make(&values, warn, out, msg);
    config_values_fini(&values);
    if (rc == 0)
        warn_of_super_users(*out, warn);
    if (rc == 0 && needs_host_name(*out))
        set_host_name(*out, warn);
    char working_dir[PATH_MAX];
    if (rc == 0 && getcwd(working_dir, sizeof working_dir))
        server_config_set_working_dir(*out, working_dir);
    return rc;
}
