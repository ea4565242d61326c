// SPDX-License-Identifier: Apache-2.0
// Compares the histories that two sites have of a partition, and writes and reads their text.
#include "core/metadata/mirror/mirror_history.h"

#include <inttypes.h>

#include "core/metadata/private_state.h"

static const char *const site_names[] = {"here", "peer"};

struct mirror_history mirror_history_created_by(enum mirror_site site)
{
    return (struct mirror_history){.count = 1, .entries = {{.site = site, .epoch = 0, .offset = 0}}};
}

void mirror_history_append(struct mirror_history *h, struct history_entry entry)
{
    if (h->count == MIRROR_HISTORY_MAX) {
        h->count--;
        memmove(h->entries, h->entries + 1, (size_t)h->count * sizeof entry);
    }
    h->entries[h->count++] = entry;
}

// The entries are from the histories of different sites. A restored site can repeat an epoch.
static bool is_same_entry(struct history_entry a, struct history_entry b)
{
    if (a.site == b.site || (a.newest > 0 && b.newest > 0 && a.newest != b.newest))
        return false;
    if (a.epoch >= 0 && b.epoch >= 0)
        return a.epoch == b.epoch;
    return a.offset >= 0 && a.offset == b.offset;
}

bool mirror_history_continues(const struct mirror_history *h, const struct mirror_history *other)
{
    if (mirror_history_last(h).site != SITE_HERE)
        return false;
    for (int32_t i = 0; i < h->count - 1; i++)
        if (mirror_history_last(other).epoch == 0 || is_same_entry(h->entries[i], mirror_history_last(other)))
            return true;
    return false;
}

log_offset mirror_history_cut(const struct mirror_history *own, const struct mirror_history *other)
{
    log_offset here = mirror_history_last(own).offset, there = mirror_history_last(other).offset;
    bool is_own_later = mirror_history_continues(own, other),
         is_other_later = mirror_history_continues(other, own);
    if (is_own_later && is_other_later) // by offsets alone, so the later one had emptied its copy
        return here < there ? here : there;
    if (is_own_later)
        return here;
    if (is_other_later)
        return there;
    if (here < 0 || there < 0 || mirror_history_last(other).site != SITE_HERE)
        return -1;
    return here > there ? here : there;
}

struct slice mirror_history_text(const struct mirror_history *h, struct arena *arena)
{
    const char *text = arena_printf(arena, "%d", h->count);
    for (const struct history_entry *e = h->entries; e < h->entries + h->count; e++)
        text = arena_printf(arena, "%s %s %d %" PRId64 " %" PRId64 " %" PRId64, text, site_names[e->site],
                            e->epoch, e->offset, e->fork, e->newest);
    return slice_str(text);
}

bool mirror_history_take(struct slice *text, struct mirror_history *out)
{
    int64_t count = private_state_take_number(text);
    out->count = 0;
    while (out->count < count && out->count < MIRROR_HISTORY_MAX) {
        struct slice site = private_state_take_word(text);
        int64_t epoch = private_state_take_number(text), offset = private_state_take_number(text);
        log_offset fork = private_state_take_number(text);
        time_ms newest = private_state_take_number(text);
        bool is_here = slice_equal_str(site, site_names[SITE_HERE]);
        if (!is_here && !slice_equal_str(site, site_names[SITE_PEER]))
            return false;
        if (epoch < -1 || epoch > INT32_MAX || offset < -1 || fork < -1 || newest < 0)
            return false;
        out->entries[out->count++] = (struct history_entry){.site = is_here ? SITE_HERE : SITE_PEER,
                                                            .epoch = (leader_epoch)epoch,
                                                            .offset = offset,
                                                            .fork = fork,
                                                            .newest = newest};
    }
    return count > 0 && out->count == count;
}
