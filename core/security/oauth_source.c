// SPDX-License-Identifier: Apache-2.0
// Fetches a key set or an access token and schedules the next attempt.
#include "core/security/oauth_source.h"

#include "core/base/backoff.h"
#include "core/base/hash.h"
#include "core/base/lock_rank.h"
#include "core/security/audit.h"
#include "core/security/jwt.h"
#include "core/security/scan.h"

#define FILE_PERIOD_MS 1000 // a replaced file takes effect within this time
#define TIMEOUT_MS 10000    // to connect, and to read, unless configured

static int64_t clamp(int64_t value, int64_t low, int64_t high)
{
    return value < low ? low : value > high ? high : value;
}

static int64_t duration(const struct sasl_config *c, const char *prefix, const char *name)
{
    return clamp(sasl_config_number(c, arena_printf(c->arena, "%s.%s", prefix, name), TIMEOUT_MS), 1,
                 INT32_MAX);
}

static const char *option(const struct sasl_config *c, const char *key)
{
    const char *value = jaas_option(c->jaas, key);
    return value && *value ? value : NULL;
}

int oauth_source_open(const struct sasl_config *c, const char *key, const char *retry_prefix,
                      oauth_extract *extract, struct oauth_source **out, struct errmsg *msg)
{
    const char *url = sasl_config_text(c, key);
    struct slice rest = slice_str(url);
    bool is_file = scan_prefix(&rest, "file:");
    if (!is_file && !scan_prefix(&rest, "https://") && !scan_prefix(&rest, "http://"))
        return err_set(msg, ERR_INVALID, "%s must begin with https://, http:// or file:", key);
    struct sasl_trust trust = {option(c, "ssl.truststore.location"), option(c, "ssl.truststore.password"),
                               option(c, "ssl.truststore.certificates")};
    if (strncmp(url, "https:", 6) != 0)
        trust = (struct sasl_trust){0};
    struct oauth_source *s = *out = arena_alloc(c->arena, sizeof *s);
    *s = (struct oauth_source){.key = key,
                               .system = c->system,
                               .request = {.url = url,
                                           .trust = trust,
                                           .connect_ms = duration(c, "sasl.login", "connect.timeout.ms"),
                                           .read_ms = duration(c, "sasl.login", "read.timeout.ms")},
                               .is_file = is_file,
                               .extract = extract,
                               .retry_ms_min = duration(c, retry_prefix, "retry.backoff.ms"),
                               .retry_ms_max = duration(c, retry_prefix, "retry.backoff.max.ms")};
    mutex_init(&s->lock, LOCK_OAUTH_SOURCE);
    return 0;
}

void oauth_source_close(struct oauth_source *s)
{
    if (!s)
        return;
    strbuf_fini(&s->value);
    mutex_fini(&s->lock);
}

bool oauth_source_is_due(const struct oauth_source *s, int64_t now_ms)
{
    return now_ms >= s->due_ms || (s->outdated && now_ms >= s->fetched_ms + s->retry_ms_max);
}

// Adds the fields of an OAuth error response (RFC 6749, section 5.2) to the message.
static void add_provider_reason(struct slice body, struct errmsg *msg)
{
    json_t *response = json_loadb((const char *)body.data, body.len, 0, NULL);
    struct slice code = jwt_text(response, "error"), description = jwt_text(response, "error_description");
    if (msg && code.len > 0) {
        struct errmsg status = *msg;
        (void)err_set(msg, ERR_IO, "%s: %s %s", status.text, AUDIT_TEXT(code),
                      description.len > 0 ? AUDIT_TEXT(description) : "(no description)");
    }
    json_decref(response);
}

int oauth_source_refresh(struct oauth_source *s, int64_t now_ms, time_ms wall, struct errmsg *msg)
{
    struct strbuf document = {0}, value = {0};
    int64_t period_ms = s->period_ms;
    s->outdated = false;
    s->fetched_ms = now_ms;
    int err = s->system->fetch(&s->request, &document, msg);
    if (err == 0) {
        uint64_t hash = hash_bytes(strbuf_text(&document), document.len);
        s->repeated = hash == s->document_hash;
        s->document_hash = hash;
        err = s->extract(s, strbuf_slice(&document), wall, &value, &period_ms, msg);
    } else {
        add_provider_reason(strbuf_slice(&document), msg);
    }
    strbuf_fini(&document);
    if (err != 0) {
        strbuf_fini(&value);
        s->due_ms = now_ms + (int64_t)backoff_ms(s->retry_ms_min, s->retry_ms_max, ++s->failures);
        err_prefix(msg, "%s", s->key);
        return err;
    }
    s->failures = 0;
    s->due_ms = now_ms + clamp(period_ms, s->retry_ms_min, s->is_file ? FILE_PERIOD_MS : INT32_MAX);
    mutex_lock(&s->lock);
    strbuf_fini(&s->value);
    s->value = value;
    mutex_unlock(&s->lock);
    s->loaded_ms = now_ms;
    s->loaded = true;
    return 0;
}

struct slice oauth_source_value(struct oauth_source *s, struct arena *arena)
{
    mutex_lock(&s->lock);
    struct slice copy = arena_dup_slice(arena, strbuf_slice(&s->value));
    mutex_unlock(&s->lock);
    return copy;
}
