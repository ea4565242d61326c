// SPDX-License-Identifier: Apache-2.0
// The store's operations as PutObject, GetObject, DeleteObject and ListObjectsV2. It needs neither multipart
// uploads nor conditional writes, on which S3 servers differ.
#include "net/s3/s3_store.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "core/base/base64.h"
#include "core/base/hex.h"
#include "core/base/lock_rank.h"
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/base/url.h"
#include "core/config/check.h"
#include "net/s3/aws_settings.h"
#include "net/s3/s3_request.h"
#include "net/s3/sigv4.h"
#include "net/s3/xml.h"
#include "net/tls/openssl.h"

#define HASH_STEP_BYTES ((size_t)32 << 10) // an upload gives way to the data loops between two reads
#define REPLY_BYTES_MAX ((size_t)64 << 10) // to a put or a delete
#define PAGE_BYTES_MAX ((size_t)16 << 20)  // of a listing; 1,000 entries need far less
#define MD5_BYTES 16
#define PROBE_KEY "kraft-check/encryption"
#define NOT_S3 "the response is not that of an S3 server: check rsm.config.storage.s3.endpoint.url"

static struct s3_store *from_store(struct object_store *s)
{
    return (struct s3_store *)s;
}

static int hash_body(const struct s3_request *r, EVP_MD_CTX *context, uint8_t *digest, struct errmsg *msg)
{
    uint8_t *buf = mem_alloc(r->body->len < HASH_STEP_BYTES ? r->body->len : HASH_STEP_BYTES);
    int err = 0;
    bool hashed = true;
    for (uint64_t pos = 0; err == 0 && hashed && pos < r->body->len; pos += HASH_STEP_BYTES) {
        size_t len = r->body->len - pos < HASH_STEP_BYTES ? r->body->len - pos : HASH_STEP_BYTES;
        if (store_is_canceled(&r->s3->store, r->call))
            err = ERR_CANCELED;
        else if (store_read_body(r->body, pos, buf, len) != 0)
            err = err_set(msg, ERR_IO, "cannot read the local file");
        else
            hashed = EVP_DigestUpdate(context, buf, len) == 1;
    }
    mem_free(buf);
    if (err == 0 && (!hashed || EVP_DigestFinal_ex(context, digest, NULL) != 1))
        err = err_set(msg, ERR_UNSUPPORTED, "OpenSSL failed to compute a checksum");
    return err;
}

// Content-MD5 is the one checksum that every server verifies. In FIPS mode OpenSSL lacks it, and the
// payload's SHA-256 is signed instead. `text` receives the checksum.
static int add_checksum(struct s3_request *r, char text[SIGV4_HASH_BYTES], struct errmsg *msg)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool md5 = context && EVP_DigestInit_ex(context, EVP_md5(), NULL) == 1;
    int err = md5 || (context && EVP_DigestInit_ex(context, EVP_sha256(), NULL) == 1)
                  ? hash_body(r, context, digest, msg)
                  : err_set(msg, ERR_UNSUPPORTED, "OpenSSL offers neither MD5 nor SHA-256");
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    if (err != 0)
        return err;
    if (md5)
        (void)base64_encode(BASE64_STANDARD, slice_of(digest, MD5_BYTES), text);
    else
        (void)hex_encode(slice_of(digest, SIGV4_HASH_BYTES / 2), text);
    r->content_md5 = md5 ? text : NULL;
    r->payload_hash = md5 ? "UNSIGNED-PAYLOAD" : text;
    return 0;
}

// Whether the response to a put names the encryption that was asked for. KMS also serves for AES256.
static bool confirms_encryption(const char *asked, const char *answer)
{
    return strcmp(asked, "AES256") == 0 ? *answer != '\0' : strncmp(answer, asked, strlen(asked)) == 0;
}

static int send_object(struct object_store *s, const char *key, const struct rope *body,
                       const struct store_call *call, struct errmsg *msg)
{
    struct s3_request r = {
        .s3 = from_store(s), .call = call, .operation = STORE_PUT, .key = key, .body = body};
    char checksum[SIGV4_HASH_BYTES];
    int err = add_checksum(&r, checksum, msg);
    if (err != 0)
        return err;
    struct strbuf text = {0};
    struct http_response response = {.text = &text, .bytes_max = REPLY_BYTES_MAX};
    err = s3_request_run(&r, &response, msg);
    strbuf_fini(&text);
    // Some web servers say 200 to anything, and the caller would go on to delete its own copy.
    if (err == ERR_NOTFOUND || (err == 0 && (response.etag[0] == '\0' || response.len > 0)))
        return err_set(msg, ERR_STATE, NOT_S3);
    const char *algorithm = r.s3->config.sse_algorithm;
    if (err != 0 || !algorithm)
        return err;
    bool confirmed = confirms_encryption(algorithm, response.encryption);
    r.s3->encrypts = confirmed;
    return confirmed ? 0
                     : err_set(msg, ERR_STATE,
                               "the store ignores kraft.store.sse.algorithm: its response confirms no "
                               "encryption with %s",
                               algorithm);
}

static int get_range(struct object_store *s, const char *key, uint64_t pos, size_t len, void *buf,
                     const struct store_call *call, struct errmsg *msg)
{
    char range[64], expected[64];
    (void)snprintf(range, sizeof range, "bytes=%" PRIu64 "-%" PRIu64, pos, pos + len - 1);
    (void)snprintf(expected, sizeof expected, "bytes %" PRIu64 "-", pos);
    struct s3_request r = {
        .s3 = from_store(s), .call = call, .operation = STORE_GET, .key = key, .range = range};
    struct strbuf text = {0};
    struct http_response response = {.buf = buf, .text = &text, .bytes_max = len};
    int err = s3_request_run(&r, &response, msg);
    strbuf_fini(&text);
    if (err != 0 && err != ERR_TOO_LARGE)
        return err;
    // A range that covers the whole object may be answered with 200.
    bool starts_right =
        response.status == 206 ? strncmp(response.content_range, expected, strlen(expected)) == 0 : pos == 0;
    if (err != 0 || !starts_right)
        return err_set(msg, ERR_STATE, "the server or a proxy ignores the Range header, which Kraft needs");
    return response.len == len ? 0 : err_set(msg, ERR_RANGE, "the object is shorter than expected");
}

static int get(struct object_store *s, const char *key, size_t bytes_max, struct strbuf *out,
               const struct store_call *call, struct errmsg *msg)
{
    struct s3_request r = {.s3 = from_store(s), .call = call, .operation = STORE_GET, .key = key};
    int err = s3_request_run(&r, &(struct http_response){.text = out, .bytes_max = bytes_max}, msg);
    if (err != 0)
        strbuf_clear(out);
    return err;
}

static int remove_object(struct object_store *s, const char *key, const struct store_call *call,
                         struct errmsg *msg)
{
    struct s3_request r = {.s3 = from_store(s), .call = call, .operation = STORE_DELETE, .key = key};
    struct strbuf text = {0};
    int err = s3_request_run(&r, &(struct http_response){.text = &text, .bytes_max = REPLY_BYTES_MAX}, msg);
    strbuf_fini(&text);
    return err == ERR_NOTFOUND ? 0 : err;
}

// A store that ignores the request for encryption keeps the object all the same, so it first gets one without
// data. Deleting the real one afterwards would be too late, and might take away an earlier version.
static int probe_encryption(struct object_store *s, const struct store_call *call, struct errmsg *msg)
{
    struct rope body;
    struct errmsg ignored;
    rope_init(&body);
    rope_add_static(&body, SLICE_LIT("probe"));
    int err = send_object(s, PROBE_KEY, &body, call, msg);
    rope_clear(&body);
    if (err == 0 || err == ERR_STATE)
        (void)remove_object(s, PROBE_KEY, call, &ignored);
    return err;
}

static int put(struct object_store *s, const char *key, const struct rope *body,
               const struct store_call *call, struct errmsg *msg)
{
    const struct s3_store *s3 = from_store(s);
    int err = s3->config.sse_algorithm && !s3->encrypts ? probe_encryption(s, call, msg) : 0;
    return err != 0 ? err : send_object(s, key, body, call, msg);
}

// One page of a listing. It is read whole before the caller sees any of it.
struct page {
    const char *prefix;         // the store's
    const char *directory;      // that is listed
    struct arena arena;         // holds the keys and the token
    struct strbuf entries;      // an array of struct store_entry
    struct store_entry reading; // the entry whose elements are arriving
    const char *token;          // for the next page; NULL: none
    bool is_listing, truncated;
};

static void add_entry(struct page *p, bool is_directory)
{
    struct store_entry entry = p->reading;
    p->reading = (struct store_entry){0};
    if (!entry.key || strncmp(entry.key, p->prefix, strlen(p->prefix)) != 0)
        return;
    entry.key += strlen(p->prefix);
    entry.is_directory = is_directory;
    size_t len = strlen(entry.key), directory_len = strlen(p->directory);
    if (len > directory_len && strncmp(entry.key, p->directory, directory_len) == 0 &&
        (entry.key[len - 1] == '/') == is_directory &&
        store_key_is_valid(slice_of(entry.key, len - is_directory)))
        strbuf_add(&p->entries, &entry, sizeof entry);
}

// Servers encode a space in either way or ignore encoding-type, and some say so only after the entries.
// Kraft's own part of a key is the same in each reading, so the right one is that which gives the prefix.
static const char *decode_key(struct page *p, const char *text)
{
    struct strbuf key = {0};
    const char *found = NULL;
    for (const char *plus = " +"; *plus && !found; plus++) {
        strbuf_clear(&key);
        url_decode(&key, slice_str(text), *plus);
        const char *decoded = strbuf_text(&key);
        if (strlen(decoded) == key.len && strncmp(decoded, p->prefix, strlen(p->prefix)) == 0)
            found = decoded;
    }
    found = arena_printf(&p->arena, "%s", found ? found : text);
    strbuf_fini(&key);
    return found;
}

static enum store_class class_of(const char *name)
{
    static const char *const instant[] = {"",
                                          "STANDARD",
                                          "STANDARD_IA",
                                          "ONEZONE_IA",
                                          "GLACIER_IR",
                                          "REDUCED_REDUNDANCY",
                                          "EXPRESS_ONEZONE",
                                          "OUTPOSTS",
                                          "REGIONAL",
                                          "MULTI_REGIONAL",
                                          "DURABLE_REDUCED_AVAILABILITY",
                                          "NEARLINE",
                                          "COLDLINE"};
    for (size_t i = 0; i < sizeof instant / sizeof *instant; i++)
        if (strcasecmp(name, instant[i]) == 0)
            return STORE_CLASS_INSTANT;
    if (strcasecmp(name, "GLACIER") == 0 || strcasecmp(name, "DEEP_ARCHIVE") == 0)
        return STORE_CLASS_ARCHIVE;
    return strcasecmp(name, "INTELLIGENT_TIERING") == 0 ? STORE_CLASS_TIERING : STORE_CLASS_UNKNOWN;
}

static void page_element_cb(void *data, const char *path, const char *text)
{
    static const char root[] = "ListBucketResult";
    struct page *p = data;
    if (strncmp(path, root, sizeof root - 1) != 0)
        return;
    path += sizeof root - 1;
    int64_t size;
    if (*path == '\0')
        p->is_listing = true;
    else if (strcmp(path, "/Contents/Key") == 0 || strcmp(path, "/CommonPrefixes/Prefix") == 0)
        p->reading.key = decode_key(p, text);
    else if (strcmp(path, "/Contents/Size") == 0 && config_read_long(slice_str(text), &size) && size >= 0)
        p->reading.bytes = (uint64_t)size;
    else if (strcmp(path, "/Contents/LastModified") == 0)
        p->reading.modified = xml_read_time(text);
    else if (strcmp(path, "/Contents/StorageClass") == 0)
        p->reading.storage_class = class_of(text);
    else if (strcmp(path, "/Contents") == 0 || strcmp(path, "/CommonPrefixes") == 0)
        add_entry(p, strcmp(path, "/CommonPrefixes") == 0);
    else if (strcmp(path, "/IsTruncated") == 0)
        p->truncated = strcmp(text, "true") == 0;
    else if (strcmp(path, "/NextContinuationToken") == 0 && *text)
        p->token = arena_printf(&p->arena, "%s", text);
}

static int read_page(struct s3_store *s3, enum store_depth depth, const struct strbuf *token,
                     const struct store_call *call, struct page *page, struct errmsg *msg)
{
    struct strbuf query = {0}, text = {0};
    if (token->len > 0) {
        strbuf_add_str(&query, "continuation-token=");
        url_encode(&query, slice_str(token->data), "");
        strbuf_add_char(&query, '&');
    }
    // Without the encoding, another program's key with a control character would make the XML invalid.
    strbuf_printf(&query,
                  "%sencoding-type=url&list-type=2&prefix=", depth == STORE_CHILDREN ? "delimiter=%2F&" : "");
    url_encode(&query, slice_str(page->prefix), "");
    url_encode(&query, slice_str(page->directory), "");
    struct s3_request r = {.s3 = s3, .call = call, .operation = STORE_LIST, .query = query.data};
    int err = s3_request_run(&r, &(struct http_response){.text = &text, .bytes_max = PAGE_BYTES_MAX}, msg);
    if (err == ERR_NOTFOUND ||
        (err == 0 && (xml_parse(strbuf_slice(&text), page_element_cb, page, msg) != 0 || !page->is_listing)))
        err = err_set(msg, ERR_STATE, NOT_S3);
    if (err == 0 && page->truncated && (!page->token || strcmp(page->token, strbuf_text(token)) == 0))
        err = err_set(msg, ERR_STATE, "the server cuts a listing short and offers no way to continue it");
    strbuf_fini(&query);
    strbuf_fini(&text);
    return err;
}

static int list(struct object_store *s, const char *directory, enum store_depth depth, store_entry_cb *each,
                void *data, const struct store_call *call, struct errmsg *msg)
{
    struct strbuf token = {0};
    int err;
    do {
        struct page page = {.prefix = from_store(s)->prefix, .directory = directory};
        arena_init(&page.arena);
        err = store_is_canceled(s, call) ? ERR_CANCELED
                                         : read_page(from_store(s), depth, &token, call, &page, msg);
        const struct store_entry *entries = (const void *)page.entries.data;
        for (size_t i = 0; err == 0 && i < page.entries.len / sizeof *entries; i++)
            err = each(data, &entries[i]);
        strbuf_clear(&token);
        if (err == 0 && page.truncated)
            strbuf_add_str(&token, page.token);
        strbuf_fini(&page.entries);
        arena_fini(&page.arena);
    } while (token.len > 0);
    strbuf_fini(&token);
    return err;
}

static void close_store(struct object_store *s)
{
    struct s3_store *s3 = from_store(s);
    s3_sessions_fini(&s3->sessions);
    credentials_cache_free(s3->credentials);
    http_authorities_free(s3->authorities);
    arena_fini(&s3->arena);
    mem_free(s3);
}

static const struct store_ops s3_ops = {.name = "s3",
                                        .put = put,
                                        .get_range = get_range,
                                        .get = get,
                                        .remove = remove_object,
                                        .list = list,
                                        .close = close_store};

static void choose_address(struct s3_store *s3)
{
    struct store_config *c = &s3->config;
    struct arena *arena = &s3->arena;
    const char *endpoint = c->endpoint ? c->endpoint
                                       : arena_printf(arena, "https://s3.%s.amazonaws.com%s", c->region,
                                                      strncmp(c->region, "cn-", 3) == 0 ? ".cn" : "");
    const char *host = strstr(endpoint, "://") + 3, *path = host + strcspn(host, "/");
    s3->host = arena_printf(arena, "%s%s%.*s", c->path_style ? "" : c->bucket, c->path_style ? "" : ".",
                            (int)(path - host), host);
    s3->origin = arena_printf(arena, "%.*s%s", (int)(host - endpoint), endpoint, s3->host);
    s3->bucket_path = c->path_style ? arena_printf(arena, "%s/%s", path, c->bucket) : path;
}

struct object_store *s3_store_open(const struct store_config *config, struct arena *arena)
{
    struct s3_store *s3 = mem_zalloc(sizeof *s3);
    s3->arena = *arena;
    arena_init(arena);
    struct store_config *c = &s3->config;
    *c = *config;
    if (!c->region)
        c->region = credentials__variable("AWS_REGION");
    if (!c->region)
        c->region = "us-east-1";
    choose_address(s3);
    s3->prefix = c->prefix ? arena_printf(&s3->arena, "%s/", c->prefix) : "";
    s3->credentials = credentials_cache_new(c);
    s3->description = arena_printf(&s3->arena, "%s, region %s, credentials from %s", s3->origin, c->region,
                                   credentials_source(s3->credentials));
    s3->ignored = aws_settings_name_ignored(c, s3->credentials, &s3->arena);
    s3_sessions_init(&s3->sessions);
    object_store_init(
        &s3->store, &s3_ops,
        arena_printf(&s3->arena, "s3://%s%s%s", c->bucket, c->prefix ? "/" : "", c->prefix ? c->prefix : ""));
    return &s3->store;
}

void s3_store_share_authorities(struct object_store *store)
{
    MUST(store->ops == &s3_ops);
    from_store(store)->authorities = http_authorities_new();
}

const char *s3_store_description(const struct object_store *store)
{
    return store->ops == &s3_ops ? ((const struct s3_store *)store)->description : NULL;
}

const char *s3_store_ignored(const struct object_store *store)
{
    return store->ops == &s3_ops ? ((const struct s3_store *)store)->ignored : NULL;
}

int64_t s3_store_clock_offset(const struct object_store *store)
{
    return store->ops == &s3_ops ? ((const struct s3_store *)store)->clock_offset : 0;
}
