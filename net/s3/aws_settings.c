// SPDX-License-Identifier: Apache-2.0
// Names what AWS's variables and profiles ask for in vain. Following them would move an existing cluster's
// objects or change who signs its requests.
#include "net/s3/aws_settings.h"

#include <ctype.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAMED_MAX 8 // fit into one line of the log
#define KEY_BYTES_MAX 64
#define LOOKUP "kraft.store.credentials.lookup"

// A profile's key is the variable's name without AWS_, so the patterns of this file fit both.
#define HARMLESS                                                                                             \
    "output,default_output,pager,cli_*,parameter_validation,retry_mode,max_attempts,tcp_keepalive,"          \
    "defaults_mode,sdk_*,execution_env,account_id,*expir*,sts_regional_endpoints,ec2_metadata_disabled,"     \
    "*_checksum_calculation,*_checksum_validation,container_metadata_*"
#define KEYS "access_key*,secret_*key,session_token,security_token"
#define PROFILE "profile,default_profile"
#define PROFILE_FILES "shared_credentials_file,config_file"
#define WEB_IDENTITY "role_arn,role_session_name,web_identity_token_file"
#define CONTAINER "container_credentials_*,container_authorization_token*"

struct survey {
    const struct store_config *config;
    const struct credentials_cache *cache;
    struct arena *arena;
    const char *path; // of the file that is being read
    struct strbuf text;
    unsigned count;
};

static bool is_among(const char *name, const char *patterns, struct arena *arena)
{
    name += strncasecmp(name, "AWS_", strlen("AWS_")) == 0 ? strlen("AWS_") : 0;
    for (char *rest = arena_printf(arena, "%s", patterns); rest;)
        if (fnmatch(strsep(&rest, ","), name, FNM_CASEFOLD) == 0)
            return true;
    return false;
}

// NULL if the setting is harmless or asks for what is in use anyway. Otherwise advice, which may be empty.
static const char *why_ignored(const struct survey *s, const char *name, struct slice value)
{
    const struct store_config *c = s->config;
    const struct {
        const char *names, *in_use, *advice;
    } rows[] = {
        {"endpoint_url,endpoint_url_s3", c->endpoint, ": only rsm.config.storage.s3.endpoint.url counts"},
        {"region,default_region", c->region, ": only rsm.config.storage.s3.region counts"},
        {"ca_bundle", c->ca_file, ": only kraft.store.ca.file counts"},
        {WEB_IDENTITY, NULL, ": a role is assumed only with " LOOKUP "=web-identity and its variables"},
        {CONTAINER, NULL, " without " LOOKUP "=container"},
        {KEYS "," PROFILE "," PROFILE_FILES, NULL, ": the credentials come from another source"}};
    if (is_among(name, HARMLESS, s->arena))
        return NULL;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (is_among(name, rows[i].names, s->arena))
            return rows[i].in_use && slice_equal_str(value, rows[i].in_use) ? NULL : rows[i].advice;
    return "";
}

static void name_setting(struct survey *s, const char *what, const char *advice)
{
    if (++s->count <= NAMED_MAX)
        strbuf_printf(&s->text, "%s%s has no effect%s", s->count > 1 ? "; " : "", what, advice);
}

static const char *variables_in_use(const struct survey *s)
{
    switch (credentials__kind(s->cache)) {
    case SOURCE_ENVIRONMENT:
        return KEYS;
    case SOURCE_FILE:
        return PROFILE;
    case SOURCE_PROFILE:
        return PROFILE "," PROFILE_FILES;
    case SOURCE_LOOKUP:
        if (s->config->lookup == LOOKUP_WEB_IDENTITY)
            return WEB_IDENTITY;
        return s->config->lookup == LOOKUP_CONTAINER ? CONTAINER : "";
    default:
        return "";
    }
}

static void survey_variables(struct survey *s)
{
    for (char **at = environ; at && *at; at++) {
        const char *equals = strchr(*at, '=');
        if (strncmp(*at, "AWS_", strlen("AWS_")) != 0 || !equals || !equals[1])
            continue;
        const char *name = arena_printf(s->arena, "%.*s", (int)(equals - *at), *at);
        const char *advice = why_ignored(s, name, slice_str(equals + 1));
        if (advice && !is_among(name, variables_in_use(s), s->arena))
            name_setting(s, name, advice);
    }
}

// What stands before an equals sign or a colon may be part of a secret. Names have one case, and those in
// upper case have an underscore.
static bool looks_like_name(struct slice key)
{
    bool upper = false, lower = false;
    for (size_t i = 0; i < key.len; i++) {
        if (!isalnum(key.data[i]) && key.data[i] != '_' && key.data[i] != '.')
            return false;
        upper = upper || isupper(key.data[i]);
        lower = lower || islower(key.data[i]);
    }
    return key.len <= KEY_BYTES_MAX && upper != lower && (lower || memchr(key.data, '_', key.len));
}

static void unread_cb(void *data, struct slice key, struct slice value)
{
    struct survey *s = data;
    if (s->count > NAMED_MAX)
        return;
    const char *name = looks_like_name(key) ? arena_printf(s->arena, SLICE_FMT, SLICE_ARG(key)) : "line";
    const char *advice = why_ignored(s, name, value);
    if (advice)
        name_setting(s, arena_printf(s->arena, "a profile's %s in %s", name, s->path), advice);
}

const char *aws_settings_name_ignored(const struct store_config *config,
                                      const struct credentials_cache *cache, struct arena *arena)
{
    struct arena scratch;
    arena_init(&scratch);
    struct survey s = {.config = config, .cache = cache, .arena = &scratch};
    for (unsigned i = 0; (s.path = credentials__file(cache, i)); i++) {
        struct stat file;
        if (stat(s.path, &file) == 0 &&
            S_ISREG(file.st_mode)) // a pipe would block, and can be read only once
            credentials__each_unread(s.path, &s, unread_cb);
    }
    survey_variables(&s);
    const char *text = s.count > 0
                           ? arena_printf(arena, "%s%s", s.text.data, s.count > NAMED_MAX ? "; and more" : "")
                           : NULL;
    strbuf_fini(&s.text);
    arena_fini(&scratch);
    return text;
}
