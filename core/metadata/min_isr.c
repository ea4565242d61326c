// SPDX-License-Identifier: Apache-2.0
// Which min.insync.replicas applies to a topic, and which replicas count towards it.
#include "core/metadata/min_isr.h"

#include "core/config/check.h"
#include "core/metadata/private_state.h"
#include "core/metadata/release.h"

#define MIN_ISR SLICE_LIT("min.insync.replicas")

bool min_isr_goes_by_factor(const struct image *image)
{
    return slice_equal_str(private_state_get(image, PRIVATE_DERIVED_CONFIGS, MIN_ISR),
                           MIN_ISR_BY_FACTOR_TEXT) &&
           slice_is_null(image_config_value(image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), MIN_ISR));
}

static bool read_value(const struct image *image, int8_t type, struct slice name, int32_t *out)
{
    struct slice text = image_config_value(image, type, name, MIN_ISR);
    int64_t value;
    if (text.len == 0 || !config_read_long(text, &value) || value < 1 || value > INT32_MAX)
        return false;
    *out = (int32_t)value;
    return true;
}

int32_t min_isr_configured(const struct image *image, const struct image_topic *t, int32_t file)
{
    int32_t value;
    if (read_value(image, CONFIG_RESOURCE_TOPIC, topic_name(t), &value) ||
        read_value(image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), &value))
        return value;
    if (min_isr_goes_by_factor(image))
        return MIN_ISR_BY_FACTOR;
    return file > 0 ? file : 1;
}

int32_t min_isr_uncounted(const struct image *image, int32_t leader, int32_t adding_count, int32_t elr_count)
{
    if (adding_count == 0 || elr_count > 0)
        return 0;
    const struct image_broker *broker = image_broker(image, leader);
    return broker && !broker_runs_kafka(broker) ? adding_count : 0;
}

int32_t min_isr_uncounted_of(const struct image *image, const struct image_partition *p)
{
    return min_isr_uncounted(image, p->leader, p->adding_count, p->elr_count);
}

int32_t min_isr_effective_of(const struct image *image, const struct image_partition *p, int32_t configured)
{
    return min_isr_effective(configured, p->replicas_count, min_isr_uncounted_of(image, p));
}
