// SPDX-License-Identifier: Apache-2.0
// Which replicas count towards min.insync.replicas.
#include "core/metadata/min_isr.h"

#include "core/metadata/release.h"

int32_t min_isr_uncounted(const struct image *image, int32_t leader, int32_t adding_count, int32_t elr_count)
{
    if (adding_count == 0 || elr_count > 0)
        return 0;
    const struct image_broker *broker = image_broker(image, leader);
    return broker && release_broker_can(broker, CAPABILITY_STEADY_MIN_ISR) ? adding_count : 0;
}

int32_t min_isr_uncounted_of(const struct image *image, const struct image_partition *p)
{
    return min_isr_uncounted(image, p->leader, p->adding_count, p->elr_count);
}

int32_t min_isr_effective_of(const struct image *image, const struct image_partition *p, int32_t configured)
{
    return min_isr_effective(configured, p->replicas_count, min_isr_uncounted_of(image, p));
}
