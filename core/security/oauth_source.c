// SPDX-License-Identifier: Apache-2.0
// Fetches a key set or an access token and schedules the next attempt.
#include "core/security/oauth_source.h"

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

int oauth_source_open(const struct sasl_config *c, const char *key, const char *retry_prefix,
                      oauth_extract *extract, struct oauth_source **out, struct errmsg *msg)
{
    const char *url = sasl_config_text(c, key);
    struct slice rest = slice_str(url);
    bool is_file = scan_prefix(&rest, "file:");
    if (!is_file && !scan_prefix(&rest, "https://") && !scan_prefix(&rest, "http://"))
        return err_set(msg, ERR_INVALID, "%s must begin with https://, http:// or file:", key);
    struct oauth_source *s = *out = arena_alloc(c->arena, sizeof *s);
    *s = (struct oauth_source){.key = key,
                               .system = c->system,
                               .request = {.url = url,
                                           .ca_file = jaas_option(c->jaas, "ssl.truststore.location"),
                                           .connect_ms = duration(c, "sasl.login", "connect.timeout.ms"),
                                           .read_ms = duration(c, "sasl.login", "read.timeout.ms")},
                               .is_file = is_file,
                               .extract = extract,
                               .retry_ms_min = duration(c, retry_prefix, "retry.backoff.ms"),
                               .retry_ms_max = duration(c, retry_prefix, "retry.backoff.max.ms")};
    mutex_init(&s->lock);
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

int oauth_source_refresh(struct oauth_source *s, int64_t now_ms, time_ms wall, struct errmsg *msg)
{
    struct strbuf document = {0}, value = {0};
    int64_t period_ms = s->period_ms;
    s->outdated = false;
    s->fetched_ms = now_ms;
    int err = s->system->fetch(&s->request, &document, msg);
    if (err == 0)
        err = s->extract(s, strbuf_slice(&document), wall, &value, &period_ms, msg);
    strbuf_fini(&document);
    if (err != 0) {
        strbuf_fini(&value);
        s->retry_ms = clamp(2 * s->retry_ms, s->retry_ms_min, s->retry_ms_max);
        s->due_ms = now_ms + s->retry_ms;
        err_prefix(msg, "%s", s->key);
        return err;
    }
    s->retry_ms = 0;
    s->due_ms = now_ms + clamp(period_ms, s->retry_ms_min, s->is_file ? FILE_PERIOD_MS : INT32_MAX);
    mutex_lock(&s->lock);
    strbuf_fini(&s->value);
    s->value = value;
    mutex_unlock(&s->lock);
    return 0;
}

struct slice oauth_source_value(struct oauth_source *s, struct arena *arena)
{
    mutex_lock(&s->lock);
    struct slice copy = arena_dup_slice(arena, strbuf_slice(&s->value));
    mutex_unlock(&s->lock);
    return copy;
}
