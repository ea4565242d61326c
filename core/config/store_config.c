// SPDX-License-Identifier: Apache-2.0
// Reads and checks the settings of the object store.
#include "core/config/store_config.h"

#include "core/config/check.h"

#define STORAGE "rsm.config.storage."
#define SSE_ALGORITHM "kraft.store.sse.algorithm"
#define SSE_KMS_KEY "kraft.store.sse.kms.key.id"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define NAME_BYTES_MAX 255
#define PREFIX_BYTES_MAX 500 // with the longest key of Kraft, within S3's 1,024

struct reader {
    const struct config_values *values;
    struct arena *arena;
    int err; // the first one
    struct errmsg *msg;
};

static void refuse(struct reader *r, const char *key, const char *advice)
{
    if (r->err == 0)
        r->err = err_set(r->msg, ERR_INVALID, "%s %s", key, advice);
}

static struct slice value_of(struct reader *r, const char *key)
{
    const struct config_key *k = config_find(CONFIG_KIND_BROKER, slice_str(key));
    struct slice value = config_values_get(r->values, key);
    if (slice_is_null(value))
        return slice_str(k->value);
    if (r->err == 0)
        r->err = config_check(k, value, r->msg);
    return config_trim(value);
}

static const char *keep(struct reader *r, struct slice text)
{
    return text.len > 0 ? arena_printf(r->arena, SLICE_FMT, SLICE_ARG(text)) : NULL;
}

static const char *read_text(struct reader *r, const char *key)
{
    return keep(r, value_of(r, key));
}

static const char *read_name(struct reader *r, const char *key)
{
    const char *name = read_text(r, key);
    if (name && (name[strspn(name, NAME_CHARACTERS)] != '\0' || strlen(name) > NAME_BYTES_MAX))
        refuse(r, key, "must be a plain name of letters, digits, dots, dashes and underscores");
    return name;
}

static struct slice without_last_slashes(struct slice text)
{
    while (text.len > 0 && text.data[text.len - 1] == '/')
        text.len--;
    return text;
}

// The message does not quote the value, which may hold a password.
static const char *read_url(struct reader *r, const char *key)
{
    const char *url = keep(r, without_last_slashes(value_of(r, key)));
    if (!url)
        return NULL;
    size_t scheme = strncmp(url, "https://", 8) == 0 ? 8 : strncmp(url, "http://", 7) == 0 ? 7 : 0;
    const char *host = url + scheme;
    if (scheme == 0 || *host == '/' || host[strspn(host, NAME_CHARACTERS ":[]/")] != '\0')
        refuse(r, key, "must be http://HOST[:PORT] or https://HOST[:PORT], without a user name or a query");
    return url;
}

static const char *read_prefix(struct reader *r)
{
    static const char key[] = "rsm.config.key.prefix";
    struct slice prefix = without_last_slashes(value_of(r, key));
    while (prefix.len > 0 && prefix.data[0] == '/')
        prefix = slice_of(prefix.data + 1, prefix.len - 1);
    const char *path = arena_printf(r->arena, "/" SLICE_FMT "/", SLICE_ARG(prefix));
    if (prefix.len > PREFIX_BYTES_MAX || (prefix.len > 0 && strstr(path, "//")) || strstr(path, "/./") ||
        strstr(path, "/../"))
        refuse(r, key, "must be a path of at most 500 bytes without empty, \".\" or \"..\" parts");
    return keep(r, prefix);
}

static enum credentials_lookup read_lookup(struct reader *r)
{
    static const char key[] = "kraft.store.credentials.lookup";
    static const char *const names[] = {"none", "web-identity", "container", "instance"};
    struct slice value = value_of(r, key);
    for (enum credentials_lookup lookup = LOOKUP_NONE; lookup <= LOOKUP_INSTANCE; lookup++)
        if (text_equal_fold(value, names[lookup]))
            return lookup;
    refuse(r, key, "must be none, web-identity, container or instance");
    return LOOKUP_NONE;
}

static void read_encryption(struct reader *r, struct store_config *c)
{
    static const char *const algorithms[] = {"AES256", "aws:kms", "aws:kms:dsse"};
    struct slice given = value_of(r, SSE_ALGORITHM);
    c->sse_kms_key = read_text(r, SSE_KMS_KEY);
    if (given.len == 0 && c->sse_kms_key)
        given = SLICE_LIT("aws:kms");
    for (size_t i = 0; i < sizeof algorithms / sizeof *algorithms; i++)
        if (text_equal_fold(given, algorithms[i]))
            c->sse_algorithm = algorithms[i];
    if (given.len > 0 && !c->sse_algorithm)
        refuse(r, SSE_ALGORITHM, "must be AES256, aws:kms or aws:kms:dsse");
    if (c->sse_kms_key && c->sse_algorithm == algorithms[0])
        refuse(r, SSE_KMS_KEY, "needs " SSE_ALGORITHM "=aws:kms");
    if (c->sse_kms_key && c->sse_kms_key[strspn(c->sse_kms_key, NAME_CHARACTERS ":/")] != '\0')
        refuse(r, SSE_KMS_KEY, "must be the id, alias or ARN of a key");
    if (c->sse_algorithm && !c->bucket)
        refuse(r, c->sse_kms_key ? SSE_KMS_KEY : SSE_ALGORITHM,
               "needs S3: Kraft does not encrypt a directory");
}

static void read_s3(struct reader *r, struct store_config *c)
{
    c->region = read_name(r, STORAGE "s3.region");
    c->endpoint = read_url(r, STORAGE "s3.endpoint.url");
    c->storage_class = read_name(r, STORAGE "s3.storage.class");
    if (!config_read_bool(value_of(r, STORAGE "s3.path.style.access.enabled"), &c->path_style))
        c->path_style = c->endpoint || strchr(c->bucket, '.');
    c->access_key = read_text(r, STORAGE "aws.access.key.id");
    c->secret_key = read_text(r, STORAGE "aws.secret.access.key");
    c->session_token = read_text(r, STORAGE "aws.session.token");
    c->credentials_file = read_text(r, STORAGE "aws.credentials.file");
    c->lookup = read_lookup(r);
    c->lookup_endpoint = read_url(r, "kraft.store.credentials.endpoint.url");
    c->ca_file = read_text(r, "kraft.store.ca.file");
    int64_t timeout_ms = 0;
    (void)config_read_long(value_of(r, "kraft.store.timeout.ms"), &timeout_ms);
    c->timeout_ms = (uint32_t)timeout_ms;

    if (c->storage_class &&
        (strcmp(c->storage_class, "GLACIER") == 0 || strcmp(c->storage_class, "DEEP_ARCHIVE") == 0))
        refuse(r, STORAGE "s3.storage.class", "names an archive, from which consumers could not read");
    if (!c->access_key != !c->secret_key)
        refuse(r, STORAGE "aws.access.key.id", "and " STORAGE "aws.secret.access.key must be set together");
    if (c->lookup != LOOKUP_NONE && (c->access_key || c->credentials_file))
        refuse(r, "kraft.store.credentials.lookup", "conflicts with an access key or a credentials file");
}

static bool is_true(const struct config_values *values, const char *key)
{
    bool value = false;
    return config_read_bool(config_values_get(values, key), &value) && value;
}

bool store_config_is_enabled(const struct config_values *values)
{
    return is_true(values, "remote.log.storage.system.enable");
}

static bool starts_with(struct slice text, const char *prefix)
{
    return text.len >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

bool store_config_covers(struct slice key)
{
    return starts_with(key, "rsm.") || starts_with(key, "rlmm.") || starts_with(key, "kraft.store.");
}

static bool is_set(const struct config_values *values, const char *key)
{
    return config_trim(config_values_get(values, key)).len > 0;
}

const char *store_config_why_unused(const struct config_values *values, const struct config_entry *e)
{
    const struct config_key *key = config_find(CONFIG_KIND_BROKER, e->key);
    if (!store_config_covers(e->key) || !key || !(key->flags & CONFIG_OBEYED) ||
        config_trim(e->value).len == 0)
        return NULL;
    bool for_s3 = starts_with(e->key, STORAGE "s3.") || starts_with(e->key, STORAGE "aws.") ||
                  starts_with(e->key, "kraft.store.");
    bool has_access_key = is_set(values, STORAGE "aws.access.key.id");
    if (for_s3 && !is_set(values, STORAGE "s3.bucket.name"))
        return STORAGE "s3.bucket.name is not set";
    if (slice_equal_str(e->key, STORAGE "aws.credentials.file") && has_access_key)
        return STORAGE "aws.access.key.id takes precedence";
    if (slice_equal_str(e->key, STORAGE "aws.session.token") && !has_access_key)
        return STORAGE "aws.access.key.id is not set";
    return NULL;
}

int store_config_read(const struct config_values *values, struct arena *arena, struct store_config *out,
                      struct errmsg *msg)
{
    struct reader r = {.values = values, .arena = arena, .msg = msg};
    *out = (struct store_config){.root = read_text(&r, STORAGE "root")};
    out->bucket = read_name(&r, STORAGE "s3.bucket.name");
    if (!out->root && !out->bucket) {
        out->why_none = "no store is configured: set " STORAGE "s3.bucket.name or " STORAGE "root";
        return r.err;
    }
    struct slice encryption = value_of(&r, "rsm.config.encryption.enabled");
    if (encryption.len > 0 && !text_equal_fold(encryption, "false")) {
        out->why_none =
            "rsm.config.encryption.enabled is set, but Kraft does not encrypt objects: remove the "
            "key, and let S3 encrypt them with " SSE_ALGORITHM;
        return r.err;
    }
    if (out->root && out->bucket)
        refuse(&r, STORAGE "root", "and " STORAGE "s3.bucket.name are both set: keep one");
    out->kind = out->bucket ? STORE_KIND_S3 : STORE_KIND_DIRECTORY;
    out->prefix = read_prefix(&r);
    read_encryption(&r, out);
    if (out->bucket)
        read_s3(&r, out);
    return r.err;
}
