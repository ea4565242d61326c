// SPDX-License-Identifier: Apache-2.0
// Chooses the source of credentials, and keeps what it gave in a cache.
#include "net/s3/credentials.h"

#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/config/check.h"
#include "net/s3/xml.h"

#define SECOND_US ((uint64_t)1000000)
#define REREAD_US (10 * SECOND_US)     // for credentials without an expiry
#define RETRY_US (2 * SECOND_US)       // after a source has failed, or its credentials were rejected twice
#define EXPIRED_US (60 * SECOND_US)    // for credentials that the source hands out after their expiry
#define EARLY_US (15 * 60 * SECOND_US) // before the expiry
#define LIFETIME_MS_MAX ((time_ms)24 * 3600 * 1000)
#define WAIT_US 20000 // between looks at another thread's refresh
#define NO_BREAK_SPACE "\xc2\xa0"

struct credentials_cache {
    const struct store_config *config;
    enum credentials_kind source;
    struct strbuf path;         // of SOURCE_FILE and SOURCE_PROFILE
    struct strbuf second_path;  // of SOURCE_PROFILE
    struct strbuf description;  // of the source
    struct mutex lock;          // guards the rest
    struct credentials current; // none while its access key is empty
    struct errmsg why;          // the last refresh failed
    int err;                    // of the last refresh
    mono_us refresh_at;
    mono_us rejected_at; // when a rejection last caused a refresh; 0: never
    bool refreshing;     // some thread is at it
};

const char *credentials__variable(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

// The values go into HTTP headers. A Secret that was made with echo ends in a line break.
static bool copy_word(char *out, size_t size, struct slice value)
{
    value = config_trim(value);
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
    if (memmem(access_key.data, access_key.len, NO_BREAK_SPACE, 2) ||
        memmem(secret_key.data, secret_key.len, NO_BREAK_SPACE, 2))
        return err_set(msg, ERR_LOGIN, "a key has a no-break space, as text from a web page may; remove it");
    out->expires = 0;
    if (!copy_word(out->access_key, sizeof out->access_key, access_key) ||
        !copy_word(out->secret_key, sizeof out->secret_key, secret_key) ||
        !copy_word(out->token, sizeof out->token, token))
        return err_set(msg, ERR_LOGIN, "a key or token is too long or contains a control character");
    return 0;
}

int credentials__set_expiry(struct credentials *out, const char *text, struct errmsg *msg)
{
    if (text && (out->expires = xml_read_time(text)) <= 0)
        return err_set(msg, ERR_LOGIN, "the expiration is not a time");
    return 0;
}

// The second name is an older one that some of AWS's tools still take.
static struct slice variable_or(const char *name, const char *older)
{
    const char *value = credentials__variable(name);
    return slice_str(value ? value : credentials__variable(older));
}

// A profile that the credentials file lacks may be in AWS's configuration file.
static int read_profile(const struct credentials_cache *cache, struct credentials *out, struct errmsg *msg)
{
    struct errmsg second;
    int err = credentials__from_file(cache->path.data, out, msg);
    if (err == 0 || cache->second_path.len == 0 || access(cache->second_path.data, F_OK) != 0)
        return err;
    err = credentials__from_file(cache->second_path.data, out, &second);
    if (err != 0) {
        struct errmsg first = *msg;
        (void)err_set(msg, err, "%s; %s: %s", first.text, cache->second_path.data, second.text);
    }
    return err;
}

static int consult(const struct credentials_cache *cache, struct http_cancel cancel, struct credentials *out,
                   struct errmsg *msg)
{
    const struct store_config *c = cache->config;
    switch (cache->source) {
    case SOURCE_CONFIG:
        return credentials__set(out, slice_str(c->access_key), slice_str(c->secret_key),
                                slice_str(c->session_token), msg);
    case SOURCE_LOOKUP:
        return credentials__lookup(c, cancel, out, msg);
    case SOURCE_ENVIRONMENT:
        return credentials__set(out, variable_or("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY"),
                                variable_or("AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY"),
                                variable_or("AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN"), msg);
    default:
        return read_profile(cache, out, msg);
    }
}

static void add_path(struct strbuf *out, const char *variable, const char *otherwise)
{
    const char *path = credentials__variable(variable), *home = credentials__variable("HOME");
    path = path ? path : otherwise;
    bool in_home = strncmp(path, "~/", 2) == 0;
    strbuf_printf(out, "%s%s", in_home && home ? home : "", path + in_home);
}

static void choose_source(struct credentials_cache *cache)
{
    static const char *const lookups[] = {[LOOKUP_WEB_IDENTITY] = "the web identity lookup",
                                          [LOOKUP_CONTAINER] = "the container lookup",
                                          [LOOKUP_INSTANCE] = "the instance lookup"};
    const struct store_config *c = cache->config;
    if (c->access_key) {
        cache->source = SOURCE_CONFIG;
        strbuf_add_str(&cache->description, "the configuration");
    } else if (c->lookup != LOOKUP_NONE) {
        cache->source = SOURCE_LOOKUP;
        strbuf_add_str(&cache->description, lookups[c->lookup]);
    } else if (!c->credentials_file && variable_or("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY").len > 0) {
        cache->source = SOURCE_ENVIRONMENT;
        strbuf_add_str(&cache->description, "the environment");
    } else {
        cache->source = c->credentials_file ? SOURCE_FILE : SOURCE_PROFILE;
        if (c->credentials_file) {
            strbuf_add_str(&cache->path, c->credentials_file);
        } else {
            add_path(&cache->path, "AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
            add_path(&cache->second_path, "AWS_CONFIG_FILE", "~/.aws/config");
        }
        strbuf_printf(&cache->description, "the file %s", cache->path.data);
        if (cache->second_path.len > 0 && access(cache->second_path.data, F_OK) == 0)
            strbuf_printf(&cache->description, " or %s", cache->second_path.data);
    }
}

struct credentials_cache *credentials_cache_new(const struct store_config *config)
{
    struct credentials_cache *cache = mem_zalloc(sizeof *cache);
    cache->config = config;
    mutex_init(&cache->lock, LOCK_S3_CREDENTIALS);
    choose_source(cache);
    return cache;
}

void credentials_cache_free(struct credentials_cache *cache)
{
    mutex_fini(&cache->lock);
    strbuf_fini(&cache->path);
    strbuf_fini(&cache->second_path);
    strbuf_fini(&cache->description);
    mem_free(cache);
}

enum credentials_kind credentials__kind(const struct credentials_cache *cache)
{
    return cache->source;
}

const char *credentials__file(const struct credentials_cache *cache, unsigned index)
{
    if (index > 1)
        return NULL;
    return index == 0 ? cache->path.data : cache->second_path.data;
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
    if (left_ms <= 0)
        return EXPIRED_US;
    uint64_t left_us = (uint64_t)(left_ms < LIFETIME_MS_MAX ? left_ms : LIFETIME_MS_MAX) * 1000;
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
    mutex_lock(&cache->lock);
    cache->refreshing = false;
    if (err == ERR_CANCELED)
        return err;
    if (err == 0)
        cache->current = *scratch;
    cache->why = why;
    cache->err = err;
    cache->refresh_at = http_clock() + (err == 0 ? fresh_for_us(scratch) : RETRY_US);
    return 0;
}

static bool is_current(const struct credentials *c)
{
    return c->access_key[0] && (c->expires == 0 || c->expires > wall_clock());
}

static int error_of_lack(const struct credentials_cache *cache)
{
    return cache->err == ERR_AGAIN ? ERR_AGAIN : ERR_LOGIN;
}

static int explain_lack(const struct credentials_cache *cache, struct errmsg *msg)
{
    const char *why = cache->why.text;
    if (cache->source != SOURCE_PROFILE)
        return err_set(msg, error_of_lack(cache), "no credentials from %s: %s", cache->description.data, why);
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
    while (err == 0 && cache->refreshing && !is_current(&cache->current)) {
        mutex_unlock(&cache->lock);
        err = http_pause(WAIT_US, cancel) ? 0 : ERR_CANCELED;
        mutex_lock(&cache->lock);
    }
    if (err == 0 && !cache->refreshing && http_clock() >= cache->refresh_at)
        err = refresh(cache, cancel, out);
    if (err == 0 && !cache->current.access_key[0])
        err = explain_lack(cache, msg);
    *out = cache->current;
    mutex_unlock(&cache->lock);
    return err;
}

int credentials_reject(struct credentials_cache *cache, const struct credentials *used, struct errmsg *msg)
{
    mutex_lock(&cache->lock);
    if (cache->why.text[0])
        err_prefix(msg, "the credentials could not be renewed (%s)", cache->why.text);
    mono_us now = http_clock();
    if (strcmp(cache->current.access_key, used->access_key) == 0 &&
        (cache->rejected_at == 0 || now - cache->rejected_at >= RETRY_US)) {
        cache->rejected_at = now;
        cache->refresh_at = now;
    }
    int err = error_of_lack(cache);
    mutex_unlock(&cache->lock);
    return err;
}
