// SPDX-License-Identifier: Apache-2.0
// Reads the counts of replicas from the nodes' registrations.
#include "core/controller/file_counts.h"

#include "core/metadata/release.h"

static int32_t count_in(const struct image_feature_range *features, int32_t count, const char *feature)
{
    for (int32_t i = 0; i < count; i++)
        if (slice_equal_str(features[i].name, feature) && features[i].max > 0)
            return features[i].max;
    return 0;
}

static void add(struct file_counts *counts, int32_t count)
{
    counts->highest = count > counts->highest ? count : counts->highest;
    counts->has_silent |= count == 0;
}

// A registration that an unsupported release has left closes no gate. That release did not tell all keys, so
// its silence must not pass for a file without the key.
static void add_node(struct file_counts *counts, int32_t count, int16_t release)
{
    if (count > 0 || !release_is_unsupported(release))
        add(counts, count);
}

int32_t file_count_of(const struct image_broker *b, const char *feature)
{
    return count_in(b->features, b->features_count, feature);
}

struct file_counts file_counts_of_brokers(const struct image *img, const char *feature)
{
    struct file_counts counts = {0};
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;)
        add_node(&counts, file_count_of(b, feature), release_of_broker(b));
    return counts;
}

struct file_counts file_counts_of_controllers(const struct image *img, const char *feature, int32_t own)
{
    struct file_counts counts = {0};
    add(&counts, own);
    for (const struct image_controller *n = NULL; (n = image_controller_next(img, n)) != NULL;)
        add_node(&counts, count_in(n->features, n->features_count, feature), release_of_controller(n));
    return counts;
}

static bool is_in_all(struct file_counts counts)
{
    return counts.highest > 0 && !counts.has_silent;
}

int32_t file_counts_choice(struct file_counts brokers, struct file_counts controllers, int32_t weak)
{
    int32_t highest = brokers.highest > controllers.highest ? brokers.highest : controllers.highest;
    return highest > weak || is_in_all(brokers) || is_in_all(controllers) ? highest : 0;
}
