// SPDX-License-Identifier: Apache-2.0
// What each step of a switch does to a mirrored partition and its history.
#include "core/metadata/mirror/mirrored_partition.h"

struct mirrored_partition mirrored_partition_new(enum mirror_mode mode)
{
    return (struct mirrored_partition){
        .mode = mode,
        .history = mirror_history_created_by(mode == MIRROR_MODE_COPY ? SITE_PEER : SITE_HERE),
        .copied = -1,
        .stop = SLICE_LIT(""),
        .cut_epoch = -1,
        .cut_offset = -1,
        .fork_epoch = -1,
        .fork_offset = -1};
}

void mirrored_partition_fence(struct mirrored_partition *p)
{
    struct mirrored_partition fenced = mirrored_partition_new(MIRROR_MODE_WAITING);
    fenced.history = p->history;
    fenced.copied = p->copied;
    *p = fenced;
}

static void cut(struct mirrored_partition *p, enum cut_kind kind, leader_epoch epoch, log_offset offset)
{
    struct mirrored_partition copy = mirrored_partition_new(MIRROR_MODE_COPY);
    copy.history = p->history;
    copy.cut_kind = kind;
    copy.cut_epoch = epoch;
    copy.cut_offset = offset;
    *p = copy;
}

void mirrored_partition_follow(struct mirrored_partition *p, const struct mirror_history *source,
                               leader_epoch epoch, log_offset offset)
{
    cut(p, CUT_OF_TAIL, epoch, offset);
    p->history = *source;
    for (int32_t i = 0; i < source->count; i++)
        p->history.entries[i].site = source->entries[i].site == SITE_HERE ? SITE_PEER : SITE_HERE;
}

void mirrored_partition_promote(struct mirrored_partition *p, leader_epoch epoch, bool for_drill)
{
    if (p->mode == MIRROR_MODE_WAITING) {
        p->fork_kind = FORK_OF_ORIGINAL; // the writer stays the same
    } else {
        p->fork_kind = for_drill ? FORK_OF_DRILL : FORK_OF_COPY;
        mirror_history_append(&p->history,
                              (struct history_entry){.site = SITE_HERE, .epoch = epoch, .offset = -1});
    }
    p->mode = MIRROR_MODE_PROMOTED;
    p->fork_epoch = epoch;
    p->stop.len = 0;
}

// A log whose cut no leader has confirmed may still have this site's older records from the cut on.
void mirrored_partition_fork_at(struct mirrored_partition *p, log_offset offset, time_ms newest)
{
    bool may_have_tail = p->cut_epoch >= 0 && !p->cut_done && p->cut_offset < offset;
    p->fork_offset = offset;
    if (p->fork_kind == FORK_OF_ORIGINAL)
        return;
    struct history_entry *last = &p->history.entries[p->history.count - 1];
    last->offset = may_have_tail ? p->cut_offset : offset;
    last->fork = offset;
    if (last->newest == 0 && newest > 0) // a later leader would also count the records beyond the fork
        last->newest = newest;
}

void mirrored_partition_discard(struct mirrored_partition *p, leader_epoch epoch)
{
    log_offset offset = mirror_history_last(&p->history).offset;
    leader_epoch copied = p->copied;
    bool takes_tail = offset < p->fork_offset && p->cut_kind != CUT_OF_DRILL;
    cut(p, p->fork_kind == FORK_OF_DRILL && !takes_tail ? CUT_OF_DRILL : CUT_OF_TAIL, epoch, offset);
    if (p->history.count > 1)
        p->history.count--;
    p->copied = copied;
}

// It forgets `copied`, since the source may have been restored to lower epochs.
void mirrored_partition_recopy(struct mirrored_partition *p, leader_epoch epoch)
{
    cut(p, CUT_OF_RECOPY, epoch, 0);
}
