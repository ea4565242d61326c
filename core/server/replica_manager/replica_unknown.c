// SPDX-License-Identifier: Apache-2.0
// Finds the stored logs that an image would leave without a topic.
#include "core/server/replica_manager/replica_unknown.h"

#include "core/metadata/image.h"
#include "core/server/replica_manager/replica_internal.h"

size_t replica_count_unknown(const struct replica_manager *m, const struct image *image, const char **example)
{
    size_t at = 0, count = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&m->stored, &at)) != NULL;) {
        for (const struct stored_log *s = slot->value; s; s = s->twin) {
            struct uuid topic = plog_topic_id(s->log);
            if (uuid_is_zero(topic) || image_topic(image, topic) || plog_end_offset(s->log) == 0)
                continue;
            *example = s->name;
            count++;
        }
    }
    return count;
}
