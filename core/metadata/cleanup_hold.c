// SPDX-License-Identifier: Apache-2.0
// Reads and writes the sections hold and held/TOPIC-ID.
#include "core/metadata/cleanup_hold.h"

#include <inttypes.h>

#include "core/metadata/private_state.h"
#include "core/metadata/topic_copy.h"

#define HOLD SLICE_LIT("hold")

static struct private_section section_of(struct uuid topic)
{
    return partition_section(PRIVATE_HELD, topic, -1);
}

static bool names_current_hold(const struct image *image, struct uuid topic)
{
    struct slice hold = private_state_get(image, PRIVATE_HOLD, HOLD);
    return hold.len > 0 && slice_equal(hold, private_section_get(image, section_of(topic), HOLD));
}

bool cleanup_hold_covers(const struct image *image, struct uuid topic)
{
    return names_current_hold(image, topic) || (private_section_get(image, section_of(topic), HOLD).len > 0 &&
                                                topic_follows_source(image, topic));
}

bool cleanup_hold_awaits_resume(const struct image *image, struct uuid topic)
{
    return names_current_hold(image, topic) && !topic_follows_source(image, topic);
}

bool cleanup_hold_any_awaits_resume(const struct image *image)
{
    for (struct private_walk w = {0}; private_state_next(image, PRIVATE_HELD, &w);)
        if (image_topic(image, w.at.section.topic) && cleanup_hold_awaits_resume(image, w.at.section.topic))
            return true;
    return false;
}

void cleanup_hold_add(struct record_list *records, const struct image *image, struct uuid topic)
{
    if (names_current_hold(image, topic))
        return;
    struct slice hold = arena_dup_slice(records->arena, private_state_get(image, PRIVATE_HOLD, HOLD));
    if (hold.len == 0) {
        hold = slice_str(arena_printf(records->arena, "%" PRId64, image_offset(image)));
        private_state_set(records, PRIVATE_HOLD, HOLD, hold);
    }
    private_section_set(records, section_of(topic), HOLD, hold);
}

void cleanup_hold_remove(struct record_list *records, const struct image *image, struct uuid topic)
{
    private_section_clear(records, image, section_of(topic));
}

void cleanup_hold_lift(struct record_list *records, const struct image *image)
{
    private_state_clear(records, image, PRIVATE_HOLD);
}
