// SPDX-License-Identifier: Apache-2.0
// Credentials from the configuration, the environment and files, and the cache in front of every source.
#include "net/s3/credentials.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/config/check.h"

#define FILE_BYTES_MAX ((size_t)1 << 20)
#define SECOND_US ((uint64_t)1000000)
#define REREAD_US (10 * SECOND_US)     // for credentials without an expiry
#define RETRY_US (2 * SECOND_US)       // after a source has failed, or its credentials were rejected twice
#define EARLY_US (15 * 60 * SECOND_US) // before the expiry
#define LIFETIME_MS_MAX ((time_ms)24 * 3600 * 1000)
#define WAIT_US 20000 // between looks at another thread's refresh

enum source { SOURCE_CONFIG, SOURCE_FILE, SOURCE_LOOKUP, SOURCE_ENVIRONMENT, SOURCE_PROFILE };

struct credentials_cache {
    const struct store_config *config;
    enum source source;
    struct strbuf path;         // of SOURCE_FILE and SOURCE_PROFILE
    struct strbuf description;  // of the source
    struct mutex lock;          // guards the rest
    struct credentials current; // none while its access key is empty
    struct errmsg why;          // the last refresh failed
    mono_us refresh_at;
    mono_us rejected_at; // when a rejection last caused a refresh; 0: never
    bool refreshing;     // some thread is at it
};

const char *credentials__variable(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

// The values go into HTTP headers.
static bool copy_word(char *out, size_t size, struct slice value)
{
    if (value.len >= size)
        return false;
    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] < ' ' || value.data[i] == 0x7f)
            return false;
        out[i] = (char)value.data[i];
    }
    out[value.len] = '\0';
    return true;
}

int credentials__set(struct credentials *out, struct slice access_key, struct slice secret_key,
                     struct slice token, struct errmsg *msg)
{
    if (access_key.len == 0 || secret_key.len == 0)
        return err_set(msg, ERR_LOGIN, "the %s is missing",
                       access_key.len == 0 ? "access key" : "secret key");
    out->expires = 0;
    if (!copy_word(out->access_key, sizeof out->access_key, access_key) ||
        !copy_word(out->secret_key, sizeof out->secret_key, secret_key) ||
        !copy_word(out->token, sizeof out->token, token))
        return err_set(msg, ERR_LOGIN, "a key or token is too long or contains a control character");
    return 0;
}

int credentials__read_file(const char *path, struct strbuf *out, struct errmsg *msg)
{
    FILE *f = fopen(path, "rbe");
    if (!f)
        return err_set(msg, ERR_LOGIN, "%s cannot be read: %s", path, strerror(errno));
    char piece[4096];
    while (!feof(f) && !ferror(f) && out->len <= FILE_BYTES_MAX)
        strbuf_add(out, piece, fread(piece, 1, sizeof piece, f));
    int error = ferror(f) ? errno : feof(f) ? 0 : EFBIG;
    (void)fclose(f);
    return error ? err_set(msg, ERR_LOGIN, "%s cannot be read: %s", path, strerror(error)) : 0;
}

static struct slice next_line(struct slice *rest)
{
    const uint8_t *end = memchr(rest->data, '\n', rest->len);
    struct slice line = slice_of(rest->data, end ? (size_t)(end - rest->data) : rest->len);
    *rest = slice_of(rest->data + line.len + (end != NULL), rest->len - line.len - (end != NULL));
    return config_trim(line);
}

// Looks in the profile's section, and above the first section, where a properties file has its keys.
static struct slice find_value(struct slice file, const char *profile, const char *name, const char *property)
{
    struct slice found = SLICE_NULL;
    for (bool inside = true; file.len > 0;) {
        struct slice line = next_line(&file);
        const uint8_t *equals = memchr(line.data, '=', line.len);
        if (line.len >= 2 && line.data[0] == '[') {
            inside = slice_equal_str(config_trim(slice_of(line.data + 1, line.len - 2)), profile);
        } else if (inside && equals) {
            size_t key_len = (size_t)(equals - line.data);
            struct slice key = config_trim(slice_of(line.data, key_len));
            if (text_equal_fold(key, name) || slice_equal_str(key, property))
                found = config_trim(slice_of(equals + 1, line.len - key_len - 1));
        }
    }
    return found;
}

static int read_profile(const char *path, struct credentials *out, struct errmsg *msg)
{
    const char *profile = credentials__variable("AWS_PROFILE");
    profile = profile ? profile : "default";
    struct strbuf text = {0};
    int err = credentials__read_file(path, &text, msg);
    if (err == 0) {
        struct slice file = strbuf_slice(&text);
        err = credentials__set(
            out, find_value(file, profile, "aws_access_key_id", "rsm.config.storage.aws.access.key.id"),
            find_value(file, profile, "aws_secret_access_key", "rsm.config.storage.aws.secret.access.key"),
            find_value(file, profile, "aws_session_token", "rsm.config.storage.aws.session.token"), msg);
        if (err != 0)
            err_prefix(msg, "profile %s", profile);
    }
    strbuf_fini(&text);
    return err;
}

static int consult(const struct credentials_cache *cache, struct http_cancel cancel, struct credentials *out,
                   struct errmsg *msg)
{
    const struct store_config *c = cache->config;
    switch (cache->source) {
    case SOURCE_CONFIG:
        return credentials__set(out, slice_str(c->access_key), slice_str(c->secret_key), SLICE_NULL, msg);
    case SOURCE_LOOKUP:
        return credentials__lookup(c, cancel, out, msg);
    case SOURCE_ENVIRONMENT:
        return credentials__set(out, slice_str(getenv("AWS_ACCESS_KEY_ID")),
                                slice_str(getenv("AWS_SECRET_ACCESS_KEY")),
                                slice_str(getenv("AWS_SESSION_TOKEN")), msg);
    default:
        return read_profile(strbuf_text(&cache->path), out, msg);
    }
}

static void choose_source(struct credentials_cache *cache)
{
    static const char *const lookups[] = {[LOOKUP_WEB_IDENTITY] = "the web identity lookup",
                                          [LOOKUP_CONTAINER] = "the container lookup",
                                          [LOOKUP_INSTANCE] = "the instance lookup"};
    const struct store_config *c = cache->config;
    const char *shared = credentials__variable("AWS_SHARED_CREDENTIALS_FILE");
    const char *home = credentials__variable("HOME");
    if (c->access_key) {
        cache->source = SOURCE_CONFIG;
        strbuf_add_str(&cache->description, "the configuration");
    } else if (c->lookup != LOOKUP_NONE) {
        cache->source = SOURCE_LOOKUP;
        strbuf_add_str(&cache->description, lookups[c->lookup]);
    } else if (!c->credentials_file && credentials__variable("AWS_ACCESS_KEY_ID")) {
        cache->source = SOURCE_ENVIRONMENT;
        strbuf_add_str(&cache->description, "the environment");
    } else {
        cache->source = c->credentials_file ? SOURCE_FILE : SOURCE_PROFILE;
        if (c->credentials_file || shared)
            strbuf_add_str(&cache->path, c->credentials_file ? c->credentials_file : shared);
        else
            strbuf_printf(&cache->path, "%s/.aws/credentials", home ? home : "");
        strbuf_printf(&cache->description, "the file %s", cache->path.data);
    }
}

struct credentials_cache *credentials_cache_new(const struct store_config *config)
{
    struct credentials_cache *cache = mem_zalloc(sizeof *cache);
    cache->config = config;
    mutex_init(&cache->lock);
    choose_source(cache);
    return cache;
}

void credentials_cache_free(struct credentials_cache *cache)
{
    mutex_fini(&cache->lock);
    strbuf_fini(&cache->path);
    strbuf_fini(&cache->description);
    mem_free(cache);
}

const char *credentials_source(const struct credentials_cache *cache)
{
    return cache->description.data;
}

static time_ms wall_clock(void)
{
    return (time_ms)time(NULL) * 1000;
}

// Short-lived credentials are refreshed halfway.
static uint64_t fresh_for_us(const struct credentials *c)
{
    if (c->expires == 0)
        return REREAD_US;
    time_ms left_ms = c->expires - wall_clock();
    uint64_t left_us =
        left_ms < 0 ? 0 : (uint64_t)(left_ms < LIFETIME_MS_MAX ? left_ms : LIFETIME_MS_MAX) * 1000;
    uint64_t fresh_us = left_us > 2 * EARLY_US ? left_us - EARLY_US : left_us / 2;
    return fresh_us > RETRY_US ? fresh_us : RETRY_US;
}

// Called with the lock, which it releases while it consults the source. Uses `scratch`.
static int refresh(struct credentials_cache *cache, struct http_cancel cancel, struct credentials *scratch)
{
    struct errmsg why = {""};
    cache->refreshing = true;
    mutex_unlock(&cache->lock);
    int err = consult(cache, cancel, scratch, &why);
    if (err == 0 && scratch->expires != 0 && scratch->expires <= wall_clock())
        err = err_set(&why, ERR_LOGIN, "they have expired: check this machine's clock");
    mutex_lock(&cache->lock);
    cache->refreshing = false;
    if (err == ERR_CANCELED)
        return err;
    if (err == 0)
        cache->current = *scratch;
    cache->why = why;
    cache->refresh_at = http_clock() + (err == 0 ? fresh_for_us(scratch) : RETRY_US);
    return 0;
}

static bool is_usable(const struct credentials *c)
{
    return c->access_key[0] && (c->expires == 0 || c->expires > wall_clock());
}

static int explain_lack(const struct credentials_cache *cache, struct errmsg *msg)
{
    const char *why = cache->why.text[0] ? cache->why.text : "they have expired";
    if (cache->source != SOURCE_PROFILE)
        return err_set(msg, ERR_LOGIN, "no credentials from %s: %s", cache->description.data, why);
    return err_set(msg, ERR_LOGIN,
                   "no credentials: set rsm.config.storage.aws.access.key.id, AWS_ACCESS_KEY_ID or "
                   "kraft.store.credentials.lookup; %s",
                   why);
}

int credentials_get(struct credentials_cache *cache, struct http_cancel cancel, struct credentials *out,
                    struct errmsg *msg)
{
    int err = 0;
    mutex_lock(&cache->lock);
    while (err == 0 && cache->refreshing && !is_usable(&cache->current)) {
        mutex_unlock(&cache->lock);
        err = http_pause(WAIT_US, cancel) ? 0 : ERR_CANCELED;
        mutex_lock(&cache->lock);
    }
    if (err == 0 && !cache->refreshing && http_clock() >= cache->refresh_at)
        err = refresh(cache, cancel, out);
    if (err == 0 && !is_usable(&cache->current))
        err = explain_lack(cache, msg);
    *out = cache->current;
    mutex_unlock(&cache->lock);
    return err;
}

void credentials_reject(struct credentials_cache *cache, const struct credentials *used)
{
    mutex_lock(&cache->lock);
    mono_us now = http_clock();
    if (strcmp(cache->current.access_key, used->access_key) == 0 &&
        (cache->rejected_at == 0 || now - cache->rejected_at >= RETRY_US)) {
        cache->rejected_at = now;
        cache->refresh_at = now;
    }
    mutex_unlock(&cache->lock);
}
