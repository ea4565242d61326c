// SPDX-License-Identifier: Apache-2.0
// Resolves the ssl.* keys and reads the files of the stores.
#include "net/tls/settings.h"

#include <errno.h>
#include <fcntl.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/hash.h"
#include "core/config/check.h"
#include "core/config/listener_config.h"

#define STORE_BYTES_MAX (8 << 20) // far above a bundle of all public authorities

static const char *setting(struct tls_settings *s, const struct config_values *dynamic, const char *key)
{
    struct slice value = dynamic ? config_listener_own(dynamic, s->use.listener, key) : SLICE_NULL;
    if (slice_is_null(value))
        value = config_listener_get(s->use.values, s->use.listener, key);
    if (slice_is_null(value))
        value = slice_str(config_find(CONFIG_KIND_BROKER, slice_str(key))->value);
    value = config_trim(value);
    return value.len ? arena_printf(&s->arena, SLICE_FMT, SLICE_ARG(value)) : NULL;
}

static bool is_set_to(struct tls_settings *s, const char *key, const char *word)
{
    const char *value = setting(s, NULL, key);
    return value && strcasecmp(value, word) == 0;
}

// As in Kafka, a SASL listener asks for certificates only if the key has its prefix.
static enum tls_client_auth client_auth(struct tls_settings *s)
{
    const char *key = "ssl.client.auth";
    if (s->use.protocol == SECURITY_SASL_SSL &&
        slice_is_null(config_listener_own(s->use.values, s->use.listener, key)))
        return TLS_AUTH_NONE;
    return is_set_to(s, key, "none")        ? TLS_AUTH_NONE
           : is_set_to(s, key, "requested") ? TLS_AUTH_REQUESTED
                                            : TLS_AUTH_REQUIRED;
}

void tls_settings_init(struct tls_settings *s, const struct tls_use *use, const struct config_values *dynamic)
{
    *s = (struct tls_settings){.use = *use};
    arena_init(&s->arena);
    const char *key = setting(s, dynamic, "ssl.keystore.key");
    const char *chain = setting(s, dynamic, "ssl.keystore.certificate.chain");
    if (key || chain)
        s->keys.text = arena_printf(&s->arena, "%s\n%s", key ? key : "", chain ? chain : "");
    s->keys.location = setting(s, dynamic, "ssl.keystore.location");
    s->keys.password = setting(s, dynamic, "ssl.keystore.password");
    s->key_password = setting(s, dynamic, "ssl.key.password");
    if (!s->key_password)
        s->key_password = s->keys.password;
    s->trust.text = setting(s, dynamic, "ssl.truststore.certificates");
    s->trust.location = setting(s, dynamic, "ssl.truststore.location");
    s->trust.password = setting(s, dynamic, "ssl.truststore.password");
    s->protocols = setting(s, NULL, "ssl.enabled.protocols");
    s->client_protocol = setting(s, NULL, "ssl.protocol");
    s->ciphers = setting(s, NULL, "ssl.cipher.suites");
    s->mapping_rules = setting(s, NULL, "ssl.principal.mapping.rules");
    s->engine_class = setting(s, NULL, "ssl.engine.factory.class");
    s->client_auth = client_auth(s);
    s->check_host = setting(s, NULL, "ssl.endpoint.identification.algorithm") != NULL;
    s->allow_dn_changes = is_set_to(s, "ssl.allow.dn.changes", "true");
    s->allow_san_changes = is_set_to(s, "ssl.allow.san.changes", "true");
}

void tls_settings_fini(struct tls_settings *s)
{
    arena_fini(&s->arena);
}

// Without a trust store, Java takes the system's authorities, which certify anybody. An optional certificate
// matters only where it names the user, which on a SASL listener it does not.
bool tls_settings_lack_trust_store(const struct tls_settings *s)
{
    bool grants = s->client_auth == TLS_AUTH_REQUIRED ||
                  (s->client_auth == TLS_AUTH_REQUESTED && s->use.protocol == SECURITY_SSL);
    return s->use.accepts && grants && !s->trust.location && !s->trust.text;
}

// Returns NULL, or why the file cannot be read.
static const char *read_whole(int fd, struct arena *arena, struct slice *out)
{
    struct stat status;
    if (fd < 0 || fstat(fd, &status) != 0)
        return strerror(errno);
    if (!S_ISREG(status.st_mode) || status.st_size > STORE_BYTES_MAX)
        return "it is not a regular file of at most 8 MiB";
    uint8_t *data = arena_alloc(arena, (size_t)status.st_size + 1);
    ssize_t len = read(fd, data, (size_t)status.st_size);
    if (len < 0)
        return strerror(errno);
    *out = slice_of(data, (size_t)len);
    return NULL;
}

static int read_store(struct tls_store *store, const char *key, struct arena *arena, struct errmsg *msg)
{
    store->bytes = slice_str(store->text);
    if (!store->location)
        return 0;
    if (store->text)
        return err_set(msg, ERR_INVALID, "%s and inline PEM text are both set: remove one of them", key);
    int fd = open(store->location, O_RDONLY | O_CLOEXEC | O_NONBLOCK); // a named pipe must not block
    const char *reason = read_whole(fd, arena, &store->bytes);
    if (fd >= 0)
        (void)close(fd);
    return reason ? err_set(msg, ERR_INVALID, "%s: %s cannot be read: %s", key, store->location, reason) : 0;
}

int tls_settings_read_stores(struct tls_settings *s, struct errmsg *msg)
{
    int err = read_store(&s->keys, "ssl.keystore.location", &s->arena, msg);
    return err ? err : read_store(&s->trust, "ssl.truststore.location", &s->arena, msg);
}

uint64_t tls_settings_fingerprint(const struct tls_settings *s)
{
    const struct slice parts[] = {
        slice_str(s->keys.location),  slice_str(s->keys.text),  slice_str(s->keys.password),  s->keys.bytes,
        slice_str(s->trust.location), slice_str(s->trust.text), slice_str(s->trust.password), s->trust.bytes,
        slice_str(s->key_password)};
    uint64_t hash = 0;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        hash = hash_bytes_seeded(parts[i].data, parts[i].len, hash);
    return hash;
}
