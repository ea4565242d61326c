// SPDX-License-Identifier: Apache-2.0
// Answers the questions about copies from the state of mirrors and restores.
#include "core/metadata/topic_copy.h"

#include "core/metadata/backup_restores.h"
#include "core/metadata/mirror/mirror_switches.h"
#include "core/metadata/mirror/mirrors.h"

bool topic_is_or_was_copy(const struct image *image, struct uuid topic)
{
    struct mirrored_topic origin;
    return mirrored_topic_of(image, topic, &origin);
}

bool topic_is_in_drill(const struct image *image, struct uuid topic)
{
    struct mirrored_topic origin;
    return mirrored_topic_of(image, topic, &origin) && origin.promotion == PROMOTION_DRILL;
}

bool topic_follows_source(const struct image *image, struct uuid topic)
{
    struct mirrored_topic origin;
    return mirrored_topic_of(image, topic, &origin) &&
           (!origin.promoted || origin.promotion == PROMOTION_DRILL);
}

bool topic_explain_read_only(const struct image *image, const struct image_topic *t, partition_id index,
                             struct errmsg *why)
{
    struct mirrored_topic origin;
    struct mirror m = {.state = MIRROR_MIRRORING};
    if (!t || !mirrored_topic_of(image, topic_id(t), &origin) || origin.promoted)
        return false;
    if (backup_restore_is_unfinished(backup_restore_of(image, topic_id(t)))) {
        (void)err_set(why, ERR_STATE,
                      "The topic is read-only until 'kraft-admin backup restore' has finished.");
        return true;
    }
    (void)mirror_find(image, origin.mirror, &m);
    struct mirrored_partition p = mirrored_partition_of(image, topic_id(t), &origin, index);
    const char *step = "To write here, stop the source's producers and run 'kraft-admin mirror promote";
    bool gave = m.name.len > 0 && mirror_switch_of(image, &m).kind == SWITCH_GIVE;
    if (m.state < MIRROR_DRAINING && (gave || (origin.adopted > 0 && p.mode == MIRROR_MODE_COPY)))
        step = "A switch moves its writes to the other cluster: send this client there, and see "
               "'kraft-admin mirror status";
    else if (p.mode == MIRROR_MODE_WAITING || p.stop.len > 0)
        step = "A plain 'mirror promote' is refused while it cannot catch up; see 'kraft-admin mirror status";
    else if (m.state >= MIRROR_DRAINING)
        step = "A 'mirror promote' is under way; see 'kraft-admin mirror status";
    const char *option = origin.mirror.len > 0 && origin.mirror.data[0] == '-' ? "--mirror=" : "";
    (void)err_set(why, ERR_STATE,
                  "The topic is read-only until mirror '" SLICE_FMT "' is promoted. %s %s" SLICE_FMT "'.",
                  SLICE_ARG(origin.mirror), step, option, SLICE_ARG(origin.mirror));
    return true;
}

bool topic_explain_fixed(const struct image *image, const struct image_topic *t, partition_id index,
                         struct errmsg *why)
{
    struct mirrored_topic origin;
    if (!t || !mirrored_topic_of(image, topic_id(t), &origin) || origin.promotion != PROMOTION_DRILL)
        return topic_explain_read_only(image, t, index, why);
    (void)err_set(why, ERR_STATE,
                  "The topic is in a drill of mirror '" SLICE_FMT "', and 'kraft-admin mirror discard' "
                  "could not undo this.",
                  SLICE_ARG(origin.mirror));
    return true;
}
