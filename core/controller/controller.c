// SPDX-License-Identifier: Apache-2.0
// What all operations share: refusals, epochs, random choice, effective settings, staged decisions.
#include <stdarg.h>
#include <stdio.h>

#include "core/base/assert.h"
#include "core/controller/controller_priv.h"
#include "core/metadata/min_isr.h"

struct refusal controller__refuse(struct controller *c, enum kafka_error code, const char *fmt, ...)
{
    char text[ERRMSG_BYTES];
    va_list args;
    va_start(args, fmt);
    int len = vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    size_t bytes = len < 0 ? 0 : (size_t)len < sizeof text ? (size_t)len : sizeof text - 1;
    return (struct refusal){code, arena_dup_slice(c->arena, slice_of(text, bytes))};
}

struct refusal controller__require_kraft(struct controller *c, const char *action, enum kafka_error code)
{
    struct errmsg why;
    return cluster_require_kraft(c->image, action, &why) == 0 ? NO_REFUSAL
                                                              : controller__refuse(c, code, "%s", why.text);
}

enum kafka_error controller__check_epoch(const struct controller *c, broker_id id, broker_epoch epoch)
{
    const struct image_broker *b = image_broker(c->image, id);
    return b && b->epoch == epoch ? KE_NONE : KE_STALE_BROKER_EPOCH;
}

uint64_t controller__random(struct controller *c, uint64_t below)
{
    uint64_t limit = UINT64_MAX - UINT64_MAX % below, n;
    do
        n = c->random.next(c->random.data);
    while (n >= limit);
    return n % below;
}

bool controller__elr_enabled(const struct image *img)
{
    return image_feature_level(img, SLICE_LIT(FEATURE_ELR)) >= 1;
}

// Value of a key as it holds for a topic: its own, else the default of all brokers; null where the file
// decides.
static struct slice topic_setting(const struct image *img, const struct image_topic *t, const char *key)
{
    struct slice value = image_config_value(img, CONFIG_RESOURCE_TOPIC, topic_name(t), slice_str(key));
    if (slice_is_null(value))
        value = image_config_value(img, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), slice_str(key));
    return value;
}

// Configs are stored as they were typed.
static struct slice trimmed(struct slice text)
{
    while (text.len > 0 && (text.data[0] <= ' ' || text.data[0] == '+'))
        text = slice_of(text.data + 1, text.len - 1);
    while (text.len > 0 && text.data[text.len - 1] <= ' ')
        text.len--;
    return text;
}

bool controller__unclean_allowed(const struct controller *c, const struct image_topic *t)
{
    struct slice value = trimmed(topic_setting(c->image, t, "unclean.leader.election.enable"));
    return value.len == 0 ? c->opts->unclean_election : value.data[0] == 't' || value.data[0] == 'T';
}

int32_t controller__parse_count(struct slice text, int32_t otherwise)
{
    text = trimmed(text);
    int64_t n = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || n > INT32_MAX / 10)
            return otherwise;
        n = n * 10 + (text.data[i] - '0');
    }
    return text.len == 0 || n > INT32_MAX ? otherwise : (int32_t)n;
}

int32_t controller__min_isr(const struct controller *c, const struct image_topic *t)
{
    return min_isr_configured(c->image, t, c->opts->min_insync_replicas);
}

bool controller__seen(struct hmap *set, struct slice name)
{
    if (hmap_get(set, name))
        return true;
    static const char there[] = "there";
    (void)hmap_put(set, name, (void *)(uintptr_t)there);
    return false;
}

void controller__stage_begin(struct controller *c, struct stage *s, const struct record_list *records)
{
    *s = (struct stage){.original = c->image, .replayed = records->count};
}

void controller__staged(struct controller *c, struct stage *s, const struct record_list *records)
{
    if (s->replayed == records->count)
        return;
    struct image_builder *b = image_builder_create(c->image);
    for (; s->replayed < records->count; s->replayed++) {
        struct errmsg msg;
        int err = image_replay(b, &records->items[s->replayed], c->next_offset + s->replayed,
                               image_epoch(c->image), &msg);
        MUST(err == 0);
    }
    struct image *next = image_builder_finish(b);
    image_unref(s->staged);
    s->staged = next;
    c->image = next;
}

void controller__stage_end(struct controller *c, struct stage *s)
{
    c->image = s->original;
    image_unref(s->staged);
    s->staged = NULL;
}
