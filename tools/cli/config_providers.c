// SPDX-License-Identifier: Apache-2.0
// Kafka's built-in config providers: ${env:NAME}, ${file:PATH:KEY} and ${dir:PATH:FILE}.
//
// A provider is chosen by config.providers.ALIAS.class or, without that key, by its alias. A reference that
// cannot be resolved is an error. Substituted text is not expanded again.
#include <ctype.h>
#include <limits.h>
#include <regex.h>
#include <stdlib.h>

#include "core/config/check.h"
#include "core/config/key.h"
#include "core/config/mirror_config.h"
#include "tools/cli/load_config.h"

#define CLASS_PREFIX "org.apache.kafka.common.config.provider."

struct reference {
    const struct config_values *values; // holds the provider's parameters
    struct arena *arena;                // for temporary text
    const char *alias, *path, *key;     // `path` is "" if absent
};

static struct slice setting(const struct reference *r, const char *name)
{
    return config_trim(
        config_values_get(r->values, arena_printf(r->arena, "config.providers.%s.%s", r->alias, name)));
}

static int from_environment(const struct reference *r, struct strbuf *out, struct errmsg *msg)
{
    struct slice pattern = setting(r, "param.allowlist.pattern");
    if (!slice_is_null(pattern)) {
        regex_t regex;
        if (regcomp(&regex, arena_printf(r->arena, "^(" SLICE_FMT ")$", SLICE_ARG(pattern)),
                    REG_EXTENDED | REG_NOSUB))
            return err_set(msg, ERR_INVALID, "allowlist.pattern is not a POSIX extended regular expression");
        int mismatch = regexec(&regex, r->key, 0, NULL, 0);
        regfree(&regex);
        if (mismatch)
            return err_set(msg, ERR_INVALID, "%s does not match allowlist.pattern", r->key);
    }
    const char *value = getenv(r->key);
    if (!value)
        return err_set(msg, ERR_INVALID, "the environment variable %s is not set", r->key);
    strbuf_add_str(out, value);
    return 0;
}

static bool is_inside(const char *real_path, const char *directory)
{
    char root[PATH_MAX];
    if (!realpath(directory, root))
        return false;
    size_t len = strlen(root);
    return strncmp(real_path, root, len) == 0 && (len == 1 || real_path[len] == '/' || !real_path[len]);
}

static int read_allowed(const struct reference *r, const char *path, struct strbuf *out, struct errmsg *msg)
{
    char real[PATH_MAX];
    struct slice roots = setting(r, "param.allowed.paths"), root;
    bool allowed = roots.len == 0;
    while (!allowed && config_list_next(&roots, &root) && realpath(path, real))
        allowed = is_inside(real, arena_printf(r->arena, SLICE_FMT, SLICE_ARG(root)));
    return allowed ? load_text_file(path, out, msg)
                   : err_set(msg, ERR_INVALID, "%s is not a file within allowed.paths", path);
}

static int from_directory(const struct reference *r, struct strbuf *out, struct errmsg *msg)
{
    struct strbuf text = {0};
    int rc = read_allowed(r, arena_printf(r->arena, "%s/%s", r->path, r->key), &text, msg);
    strbuf_add_slice(out, strbuf_slice(&text));
    strbuf_fini(&text);
    return rc;
}

static int from_file(const struct reference *r, struct strbuf *out, struct errmsg *msg)
{
    struct strbuf text;
    struct config_values file;
    strbuf_init(&text);
    config_values_init(&file);
    int rc = read_allowed(r, r->path, &text, msg);
    rc = rc ? rc : config_values_add_file(&file, strbuf_slice(&text), msg);
    struct slice value = config_values_get(&file, r->key);
    if (rc == 0 && slice_is_null(value))
        rc = err_set(msg, ERR_INVALID, "%s has no key %s", r->path, r->key);
    if (rc == 0)
        strbuf_add_slice(out, value);
    config_values_fini(&file);
    strbuf_fini(&text);
    return rc;
}

static const struct provider {
    const char *alias, *class; // either selects it
    bool has_path;             // references have three parts
    int (*read)(const struct reference *r, struct strbuf *out, struct errmsg *msg); // appends the value
} providers[] = {
    {"env", CLASS_PREFIX "EnvVarConfigProvider", false, from_environment},
    {"file", CLASS_PREFIX "FileConfigProvider", true, from_file},
    {"dir", CLASS_PREFIX "DirectoryConfigProvider", true, from_directory},
    {0},
};

static int substitute(const struct reference *r, struct strbuf *out, struct errmsg *msg)
{
    struct slice class = setting(r, "class");
    for (const struct provider *p = providers; p->alias; p++) {
        if (class.len ? !slice_equal_str(class, p->class) : strcmp(r->alias, p->alias) != 0)
            continue;
        if (p->has_path != (*r->path != 0))
            return err_set(msg, ERR_INVALID, "write ${%s:%s}", r->alias, p->has_path ? "PATH:KEY" : "NAME");
        return p->read(r, out, msg);
    }
    return err_set(msg, ERR_INVALID,
                   "config.providers.%s.class must be Kafka's EnvVarConfigProvider, FileConfigProvider or "
                   "DirectoryConfigProvider",
                   r->alias);
}

// Parses a reference to a listed provider at `text`. Returns its length, or 0 if there is none.
static size_t parse_reference(const char *text, struct reference *r)
{
    const char *end = strncmp(text, "${", 2) == 0 ? strchr(text, '}') : NULL;
    if (!end)
        return 0;
    char *rest = arena_printf(r->arena, "%.*s", (int)(end - text - 2), text + 2);
    r->alias = strsep(&rest, ":");
    if (!rest || !config_list_has(config_values_get(r->values, "config.providers"), r->alias))
        return 0;
    r->path = strchr(rest, ':') ? strsep(&rest, ":") : "";
    r->key = rest;
    return (size_t)(end + 1 - text);
}

static int resolve_entry(struct config_values *values, const struct config_entry *e, struct errmsg *msg)
{
    struct strbuf out;
    struct arena arena;
    struct reference r = {.values = values, .arena = &arena};
    int rc = 0;
    strbuf_init(&out);
    arena_init(&arena);
    for (const char *at = (const char *)e->value.data; rc == 0 && *at; arena_reset(&arena)) {
        size_t len = parse_reference(at, &r);
        if (len == 0)
            strbuf_add_char(&out, *at++);
        else if ((rc = substitute(&r, &out, msg)))
            err_prefix(msg, SLICE_FMT ": cannot resolve %.*s", SLICE_ARG(e->key), (int)len, at);
        at += len;
    }
    config_values_set(values, e->key, strbuf_slice(&out), e->origin, e->line);
    arena_fini(&arena);
    strbuf_fini(&out);
    return rc;
}

// Of the keys that no broker has, those of a mirror's login and of librdkafka's.
static bool takes_references(struct slice key)
{
    return config_find(CONFIG_KIND_BROKER, key) || mirror_config_covers(key) ||
           slice_equal_str(key, "sasl.username") || slice_equal_str(key, "sasl.password");
}

int config_providers_resolve(struct config_values *values, struct errmsg *msg)
{
    for (size_t i = 0; i < values->count; i++) {
        const struct config_entry *e = values->items[i];
        if (strstr((const char *)e->value.data, "${") && takes_references(e->key) &&
            resolve_entry(values, e, msg))
            return ERR_INVALID;
    }
    return 0;
}

// The rules that map principals may have ${1}.
bool config_has_reference(struct slice value)
{
    bool open = false;
    for (size_t i = 2; i < value.len; i++) {
        if (open && value.data[i] == '}')
            return true;
        open |= value.data[i - 2] == '$' && value.data[i - 1] == '{' && !isdigit(value.data[i]);
    }
    return false;
}
