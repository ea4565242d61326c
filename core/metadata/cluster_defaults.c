// SPDX-License-Identifier: Apache-2.0
// Reads the stored defaults, and those that brokers have registered.
#include "core/metadata/cluster_defaults.h"

#include <stdio.h>

#include "core/config/cleanup_change.h"
#include "core/metadata/release.h"

static const struct image_feature_range *mark_of(const struct image_broker *b)
{
    for (int32_t i = 0; i < b->features_count; i++)
        if (slice_equal(b->features[i].name, SLICE_LIT(FEATURE_STORED_DEFAULTS)))
            return &b->features[i];
    return NULL;
}

bool cluster_defaults_bind(const struct image_broker *b)
{
    return mark_of(b) != NULL;
}

bool cluster_defaults_bound_before_0_8(const struct image_broker *b)
{
    const struct image_feature_range *mark = mark_of(b);
    return mark && mark->max < RELEASE_CURRENT;
}

bool cluster_defaults_exist(const struct image *img)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;)
        if (cluster_defaults_bind(b))
            return true;
    return false;
}

struct default_line cluster_default(const struct image *img, const struct topic_default *d)
{
    return default_line_parse(private_state_get(img, PRIVATE_TOPIC_DEFAULTS, slice_str(d->name)));
}

// A stored registration of 0.5.0 names only the keys of the cleanup, and an earlier one names none.
bool broker_tells_default(const struct image_broker *b, const struct topic_default *d)
{
    enum { RELEASE_0_5 = 6 };
    int16_t release = release_of_broker(b);
    return release == RELEASE_0_5 ? cleanup_change_depends_on(slice_str(d->name))
                                  : release > RELEASE_0_5 && release != RELEASE_STOCK;
}

struct default_line broker_file_default(const struct image_broker *b, const struct topic_default *d)
{
    struct default_line strongest = {0}, line;
    int first = CONFIG_BROKER_KEYS_MAX;
    for (int32_t i = 0; i < b->features_count; i++) {
        int place = feature_is_default(b->features[i].name, &line.key, &line.value)
                        ? topic_default_place(d, line.key)
                        : -1;
        if (place >= 0 && place < first) {
            first = place;
            strongest = line;
        }
    }
    return strongest;
}

struct default_line broker_applied_default(const struct image *img, const struct image_broker *b,
                                           const struct topic_default *d)
{
    if (!cluster_defaults_bind(b))
        return broker_file_default(b, d);
    struct slice retained = private_section_get(img, retained_defaults_section(b->id), slice_str(d->name));
    struct default_line line =
        slice_is_null(retained) ? cluster_default(img, d) : default_line_parse(retained);
    if (!cluster_defaults_bound_before_0_8(b))
        return line;
    struct default_line file = broker_file_default(b, d);
    return default_lines_agreed_before_0_8(d, line, file) ? file : line;
}

bool broker_default_is_hidden(const struct image *img, broker_id id, const struct topic_default *d)
{
    char name[12];
    (void)snprintf(name, sizeof name, "%d", id);
    return !slice_is_null(
               image_config_value(img, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), slice_str(d->name))) ||
           !slice_is_null(
               image_config_value(img, CONFIG_RESOURCE_BROKER, slice_str(name), slice_str(d->name)));
}
