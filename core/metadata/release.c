// SPDX-License-Identifier: Apache-2.0
// Reads the release levels of registered nodes, and answers the gate's questions.
#include "core/metadata/release.h"

#include "core/metadata/metadata_version.h"

// What the first release registers, in its order. Frozen: it does not follow feature_ranges().
static const struct feature_range first_release[] = {
    {"eligible.leader.replicas.version", 0, 1},
    {"group.version", 0, 1},
    {"kraft.version", 0, 1},
    {"metadata.version", 7, 33},
    {"share.version", 0, 2},
    {"streams.version", 0, 1},
    {"transaction.version", 0, 2},
};
#define FIRST_RELEASE_FEATURES ((int32_t)(sizeof first_release / sizeof *first_release))

static bool same_range(const struct image_feature_range *a, const struct feature_range *b)
{
    return slice_equal_str(a->name, b->name) && a->min == b->min && a->max == b->max;
}

static bool has_first_release_ranges(const struct image_feature_range *features, int32_t count)
{
    if (count != FIRST_RELEASE_FEATURES)
        return false;
    for (int32_t i = 0; i < count; i++) {
        bool found = false;
        for (int32_t k = 0; k < count && !found; k++)
            found = same_range(&features[k], &first_release[i]);
        if (!found)
            return false;
    }
    return true;
}

int16_t release_of(const struct image_feature_range *features, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        if (slice_equal_str(features[i].name, FEATURE_RELEASE))
            return features[i].max;
    return has_first_release_ranges(features, count) ? RELEASE_FIRST : RELEASE_STOCK;
}

bool release_needs_stock_mark(const struct image_feature_range *features, int32_t count,
                              struct slice client_id)
{
    if (!has_first_release_ranges(features, count))
        return false;
    for (int32_t i = 0; i < count; i++)
        if (!same_range(&features[i], &first_release[i]))
            return true;
    for (size_t i = 0; i < client_id.len; i++) // the first release sends its node id
        if (client_id.data[i] < '0' || client_id.data[i] > '9')
            return true;
    return false;
}

struct slice controller_rack(const struct image_controller *c)
{
    size_t len = sizeof FEATURE_SEPARATE - 1;
    for (const struct image_feature_range *f = c->features; f < c->features + c->features_count; f++)
        if (f->name.len >= len && memcmp(f->name.data, FEATURE_SEPARATE, len) == 0)
            return slice_of(f->name.data + len, f->name.len - len);
    return SLICE_NULL;
}

bool controller_is_separate(const struct image_controller *c)
{
    return !slice_is_null(controller_rack(c));
}

bool feature_is_default(struct slice name, struct slice *key, struct slice *value)
{
    size_t len = sizeof FEATURE_DEFAULT - 1;
    const uint8_t *equals = name.len > len && memcmp(name.data, FEATURE_DEFAULT, len) == 0
                                ? memchr(name.data, '=', name.len)
                                : NULL;
    if (!equals)
        return false;
    *key = slice_of(name.data + len, (size_t)(equals - name.data) - len);
    *value = slice_of(equals + 1, name.len - len - key->len - 1);
    return true;
}

const char *release_name(int16_t level)
{
    static const char *const names[RELEASE_CURRENT + 1] = {"0.1.0", "0.1.0", "0.1.0", "0.2.0", "0.3.0",
                                                           "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"};
    if (level == RELEASE_STOCK)
        return "Apache Kafka";
    if (level < RELEASE_FIRST)
        return "unknown";
    return level > RELEASE_CURRENT ? "newer" : names[level];
}

int16_t release_of_broker(const struct image_broker *b)
{
    return release_of(b->features, b->features_count);
}

int16_t release_of_controller(const struct image_controller *c)
{
    return release_of(c->features, c->features_count);
}

// A fenced broker's registration may be left over from before the node became only a controller.
const char *release_name_of_node(const struct image *image, node_id id)
{
    const struct image_broker *b = image_broker(image, id);
    const struct image_controller *c = image_controller(image, id);
    if (b && !(b->fenced && c))
        return release_name(release_of_broker(b));
    return c ? release_name(release_of_controller(c)) : NULL;
}

static const struct image_broker *find_broker(const struct image *image, int16_t level)
{
    const struct image_broker *b = image_broker_next(image, NULL);
    while (b && release_of_broker(b) != level)
        b = image_broker_next(image, b);
    return b;
}

static const struct image_controller *find_controller(const struct image *image, int16_t level)
{
    const struct image_controller *c = image_controller_next(image, NULL);
    while (c && release_of_controller(c) != level)
        c = image_controller_next(image, c);
    return c;
}

bool cluster_runs_kafka(const struct image *image)
{
    return find_broker(image, RELEASE_STOCK) || find_controller(image, RELEASE_STOCK);
}

int cluster_require_kraft(const struct image *image, const char *action, struct errmsg *why)
{
    const struct image_broker *b = find_broker(image, RELEASE_STOCK);
    const struct image_controller *c = b ? NULL : find_controller(image, RELEASE_STOCK);
    if (!b && !c)
        return 0;
    node_id id = b ? b->id : c->id;
    return err_set(why, ERR_UNSUPPORTED,
                   "%s %d runs Apache Kafka, which cannot %s. Replace it, or if it is gone for good, use "
                   "kraft-admin %s %d.",
                   b ? "Broker" : "Controller", id, action, b ? "brokers unregister" : "quorum remove", id);
}

bool cluster_is_upgraded(const struct image *image)
{
    return !cluster_runs_kafka(image) && !find_broker(image, RELEASE_PREVIOUS) &&
           !find_controller(image, RELEASE_PREVIOUS);
}
