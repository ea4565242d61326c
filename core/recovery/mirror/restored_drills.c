// SPDX-License-Identifier: Apache-2.0
// Rewrites the rows of a drill as those of a forced promotion at the same forks.
#include "core/recovery/mirror/restored_drills.h"

#include "core/metadata/mirror/mirrors.h"

void restored_drills_promote(const struct image *backup, const struct image_topic *t,
                             struct record_list *records, struct strbuf *notes)
{
    struct mirrored_topic origin;
    if (!mirrored_topic_of(backup, topic_id(t), &origin) || origin.promotion != PROMOTION_DRILL)
        return;
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        struct mirrored_partition p = mirrored_partition_of(backup, topic_id(t), &origin, i);
        if (p.fork_kind != FORK_OF_DRILL)
            continue;
        p.fork_kind = FORK_OF_COPY;
        mirrored_partition_write(records, backup, topic_id(t), &origin, i, &p);
    }
    origin.promotion = PROMOTION_FORCED;
    mirrored_topic_write_promotion(records, topic_id(t), &origin);
    strbuf_printf(notes,
                  SLICE_FMT
                  ": was in a drill, but may have real records by now; restored as promoted. Unless this "
                  "cluster is the primary, run: kraft-admin mirror discard " SLICE_FMT
                  " --force --topics " SLICE_FMT "\n",
                  SLICE_ARG(topic_name(t)), SLICE_ARG(origin.mirror), SLICE_ARG(topic_name(t)));
}
