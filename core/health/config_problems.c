// SPDX-License-Identifier: Apache-2.0
// Finds files that differ from the cluster's defaults, and internal topics whose cleanup loses state.
#include "core/health/config_problems.h"

#include "core/config/check.h"
#include "core/metadata/cluster_defaults.h"
#include "core/metadata/topic_name.h"

// An edit applies once every registered broker has started with it. So if all that run have it, the operator
// sees equal files and no change, and needs to hear of the broker that is down. Empty if that is not the
// case.
static const char *tell_holdout(const struct image *image, const struct topic_default *d,
                                struct default_line wanted, struct arena *arena)
{
    const struct image_broker *holdout = NULL;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;) {
        if (broker_tells_default(b, d) && default_lines_agree(d, broker_file_default(b, d), wanted))
            continue;
        if (!b->fenced)
            return "";
        holdout = holdout ? holdout : b;
    }
    return holdout
               ? arena_printf(arena, "; broker %d is down, and has not started with that value", holdout->id)
               : "";
}

// One finding for a default, however many brokers differ. It names one that applies another value, if any
// does.
static void examine_default(struct problems *list, const struct image *image, const struct topic_default *d)
{
    struct default_line stored = cluster_default(image, d);
    const struct image_broker *named = NULL;
    bool applies = false;
    int32_t count = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;) {
        if (!broker_tells_default(b, d))
            continue;
        bool has_own = !default_lines_agree(d, broker_applied_default(image, b, d), stored);
        if ((!has_own && default_lines_agree(d, broker_file_default(b, d), stored)) ||
            broker_default_is_hidden(image, b->id, d))
            continue;
        count++;
        if (!named || (has_own && !applies)) {
            named = b;
            applies = has_own;
        }
    }
    if (!named)
        return;
    struct default_line own =
        applies ? broker_applied_default(image, named, d) : broker_file_default(named, d);
    problems_add(list, PROBLEM_DEFAULTS_DIFFER, OF_NODE(named->id),
                 "the cluster applies %s but %sbroker %d %s %s%s%s",
                 default_line_text(d, stored, list->arena), applies ? "" : "the file of ", named->id,
                 applies ? "still applies" : "means", default_line_text(d, own, list->arena),
                 count > 1 ? arena_printf(list->arena, " (%d brokers differ)", count) : "",
                 applies ? "" : tell_holdout(image, d, own, list->arena));
}

// The topic's value, or the default of all brokers.
static struct default_line line_of(const struct image *image, struct slice topic,
                                   const struct topic_default *d)
{
    struct default_line line = {
        slice_str(d->name), image_config_value(image, CONFIG_RESOURCE_TOPIC, topic, slice_str(d->topic_key))};
    if (slice_is_null(line.value))
        line.value = image_config_value(image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), line.key);
    return slice_is_null(line.value) ? cluster_default(image, d) : line;
}

static bool is_limited(const struct image *image, struct slice topic, const char *name)
{
    const struct topic_default *d = topic_default_named(slice_str(name));
    return default_line_rank(d, line_of(image, topic, d)) < INT64_MAX - 1;
}

// Groups and transactions need the last record of each key. The share coordinator needs all, and trims them
// itself.
static void examine_internal_topic(struct problems *list, const struct image *image, const char *name,
                                   bool is_keyed)
{
    struct problem_subject subject = {.node = -1, .topic = slice_str(name)};
    if (!image_topic_named(image, subject.topic))
        return;
    struct slice policy =
        line_of(image, subject.topic, topic_default_named(SLICE_LIT("log.cleanup.policy"))).value;
    policy = slice_is_null(policy) ? SLICE_LIT("delete") : policy;
    bool expires =
        config_list_has(policy, "delete") && (is_limited(image, subject.topic, "log.retention.ms") ||
                                              is_limited(image, subject.topic, "log.retention.bytes"));
    if (expires || (!is_keyed && config_list_has(policy, "compact")))
        problems_add(list, PROBLEM_INTERNAL_TOPIC_POLICY, subject, "%s needs %s", name,
                     is_keyed ? "cleanup.policy=compact"
                              : "cleanup.policy=delete with retention.ms=-1 and retention.bytes=-1");
}

void problems_of_configs(struct problems *list, const struct image *image)
{
    for (int i = 0; i < TOPIC_DEFAULTS && cluster_defaults_exist(image); i++)
        examine_default(list, image, &topic_defaults[i]);
    examine_internal_topic(list, image, TOPIC_CONSUMER_OFFSETS, true);
    examine_internal_topic(list, image, TOPIC_TRANSACTION_STATE, true);
    examine_internal_topic(list, image, TOPIC_SHARE_GROUP_STATE, false);
}
