// SPDX-License-Identifier: Apache-2.0
// Translates between a mirrored partition and the rows that 0.3.0 and 0.4.0 have stored. The rows are:
//
//   state    ROUND CUT-EPOCH CUT-OFFSET CUT-DONE FORK-EPOCH FORK-OFFSET STOP
//   epochs   ROUND FOLLOWED COPIED SHARED-EPOCH     (0.4.0)
//   discard  CUT-EPOCH of a cut that takes a drill  (0.4.0); `recopy` is the same for an old copy
//
// They hold the last two entries of the history. A partition that was promoted while it waited has CUT-DONE
// without a CUT-EPOCH, and its last entry in SHARED-EPOCH and CUT-OFFSET. If it got no fork, FORK-EPOCH is 0.
#include "core/metadata/mirror/mirror_old_rows.h"

#include <inttypes.h>

#include "core/base/hash.h"
#include "core/protocol/gen/commit_mirror_request.h"
#include "core/protocol/gen/describe_mirrors_response.h"

#define STATE SLICE_LIT("state")
#define EPOCHS SLICE_LIT("epochs")
#define DISCARD SLICE_LIT("discard")
#define RECOPY SLICE_LIT("recopy")

// What those releases know of a history, in the fields of their report. Each number is -1 if they do not.
typedef struct kp_describe_mirrors_response_partition old_fork;

static struct mirror_history history_of(const old_fork *f)
{
    if (f->shared_epoch == 0 || (f->waited && f->shared_offset < 0))
        return mirror_history_created_by(SITE_HERE);
    struct mirror_history h = mirror_history_created_by(SITE_PEER);
    if (f->followed_epoch > 0)
        h.entries[0] = (struct history_entry){.site = SITE_PEER, .epoch = f->followed_epoch, .offset = -1};
    else if (f->followed_epoch < 0 && f->cut_offset >= 0) // 0.3.0 took part in the cut
        h.entries[0] = (struct history_entry){.site = SITE_PEER, .epoch = -1, .offset = f->cut_offset};
    if (f->shared_epoch > 0 || f->shared_offset >= 0)
        mirror_history_append(&h, (struct history_entry){.site = SITE_HERE,
                                                         .epoch = f->shared_epoch,
                                                         .offset = f->shared_offset,
                                                         .fork = f->fork_offset});
    return h;
}

static old_fork old_fork_of(const struct mirrored_partition *p, old_fork f)
{
    const struct history_entry *last = &p->history.entries[p->history.count - 1];
    bool has_promotion = last->site == SITE_HERE && p->history.count > 1 && p->mode != MIRROR_MODE_WAITING;
    const struct history_entry *followed = has_promotion ? last - 1 : last;
    f.waited = p->fork_kind == FORK_OF_ORIGINAL;
    f.cut_offset = p->cut_offset;
    f.shared_epoch = has_promotion ? last->epoch : -1;
    f.shared_offset = has_promotion ? last->offset : -1;
    f.followed_epoch = followed->site == SITE_PEER ? followed->epoch : -1;
    return f;
}

// ---- reports

bool mirror_reports_have_histories(const struct kp_describe_mirrors_response *in)
{
    for (int32_t i = 0; i < in->mirrors_count; i++)
        for (int32_t k = 0; k < in->mirrors[i].topics_count; k++)
            if (in->mirrors[i].topics[k].partitions_count > 0 &&
                in->mirrors[i].topics[k].partitions[0].history.len == 0)
                return false;
    return true;
}

struct mirror_history mirror_history_reported(const struct kp_describe_mirrors_response_partition *in)
{
    struct mirror_history h;
    struct slice text = in->history;
    return mirror_history_take(&text, &h) ? h : mirror_history_created_by(SITE_PEER);
}

struct mirror_history mirror_history_of_cut(const struct kp_commit_mirror_request_cut *in)
{
    struct mirror_history h;
    struct slice text = in->history;
    if (mirror_history_take(&text, &h) && mirror_history_last(&h).site == SITE_HERE)
        return h;
    h = history_of(&(old_fork){.followed_epoch = in->followed_epoch,
                               .cut_offset = in->offset,
                               .shared_epoch = -1,
                               .shared_offset = -1});
    h.entries[0].site = SITE_HERE; // as the source sees it
    return h;
}

// A drill tells no fork, so that no failback cuts the source's records there.
void mirror_history_report(const struct mirrored_partition *p, struct arena *arena,
                           struct kp_describe_mirrors_response_partition *out)
{
    *out = old_fork_of(p, *out);
    out->history = mirror_history_text(&p->history, arena);
    out->fork_offset = p->fork_kind == FORK_OF_DRILL ? -1 : p->fork_offset;
    if (p->mode == MIRROR_MODE_NONE && !out->waited) // it was added after the promotion
        out->fork_offset = out->shared_offset = out->shared_epoch = 0;
}

// ---- rows

// Those releases take the row of the round before for a fork of the same source topic.
int32_t mirror_old_rows_next_round(const struct mirrored_topic *t, struct uuid source_id)
{
    return t->round + (uuid_equal(t->source_id, source_id) ? 1 : 2);
}

// Whether the row begins with this number. *row gets the rest.
static bool find_row(const struct image *image, struct private_section section, struct slice key,
                     int32_t first, struct slice *row)
{
    *row = private_section_get(image, section, key);
    return first >= 0 && private_state_take_number(row) == first;
}

static void read_state(struct slice row, old_fork *f, struct mirrored_partition *p)
{
    *p = mirrored_partition_new(MIRROR_MODE_COPY);
    p->cut_epoch = (leader_epoch)private_state_take_number(&row);
    p->cut_offset = private_state_take_number(&row);
    p->cut_done = private_state_take_number(&row) > 0;
    leader_epoch fork_epoch = (leader_epoch)private_state_take_number(&row);
    f->fork_offset = private_state_take_number(&row);
    p->stop = row;
    f->waited = fork_epoch == 0 || (p->cut_epoch < 0 && p->cut_done);
    if (f->waited) {
        f->shared_offset = p->cut_offset;
        *p = mirrored_partition_new(MIRROR_MODE_WAITING);
    }
    f->cut_offset = p->cut_offset;
    if (fork_epoch >= 0) {
        mirrored_partition_promote(p, fork_epoch, false);
        mirrored_partition_fork_at(p, f->fork_offset, 0);
    }
    if (fork_epoch == 0) {
        p->mode = MIRROR_MODE_NONE;
        p->fork_epoch = -1;
    } else if (fork_epoch > 0 && !f->waited) {
        f->shared_epoch = fork_epoch;
        f->shared_offset = mirror_history_last(&p->history).offset;
    }
}

void mirror_old_rows_read(const struct image *image, struct private_section section,
                          const struct mirrored_topic *t, struct mirrored_partition *p)
{
    struct slice row = private_section_get(image, section, STATE);
    int64_t round = private_state_take_number(&row);
    bool is_fenced = p->mode == MIRROR_MODE_WAITING && round >= 0 && round == t->round - 1;
    bool has_state = round == t->round || is_fenced;
    old_fork f = {.cut_offset = -1, .shared_offset = -1, .shared_epoch = -1, .followed_epoch = -1};
    if (has_state)
        read_state(row, &f, p);
    if (find_row(image, section, EPOCHS, is_fenced ? t->round - 1 : t->round, &row)) {
        f.followed_epoch = (leader_epoch)private_state_take_number(&row);
        p->copied = (leader_epoch)private_state_take_number(&row);
        if (f.waited)
            f.shared_epoch = (leader_epoch)private_state_take_number(&row);
    }
    if (has_state)
        p->history = history_of(&f);
    if (p->mode == MIRROR_MODE_PROMOTED && !f.waited && t->promotion == PROMOTION_DRILL)
        p->fork_kind = FORK_OF_DRILL;
    if (find_row(image, section, DISCARD, p->cut_epoch, &row))
        p->cut_kind = CUT_OF_DRILL;
    if (find_row(image, section, RECOPY, p->cut_epoch, &row))
        p->cut_kind = CUT_OF_RECOPY;
    if (is_fenced)
        mirrored_partition_fence(p);
}

static int64_t stamp_of(struct slice state, struct slice epochs)
{
    return (int64_t)(hash_pair(state.data, state.len, hash_bytes(epochs.data, epochs.len)) >> 1);
}

int64_t mirror_old_rows_stamp(const struct image *image, struct private_section section)
{
    return stamp_of(private_section_get(image, section, STATE), private_section_get(image, section, EPOCHS));
}

int64_t mirror_old_rows_write(struct record_list *records, const struct image *image,
                              struct private_section section, int32_t round,
                              const struct mirrored_partition *p)
{
    struct arena *arena = records->arena;
    old_fork f = old_fork_of(p, (old_fork){0});
    struct slice state = slice_str(
        arena_printf(arena, "%d %d %" PRId64 " %d %d %" PRId64 " " SLICE_FMT, round, p->cut_epoch,
                     f.waited ? f.shared_offset : p->cut_offset, f.waited || p->cut_done,
                     p->mode == MIRROR_MODE_NONE ? 0 : p->fork_epoch, p->fork_offset, SLICE_ARG(p->stop)));
    struct slice epochs = slice_str(arena_printf(arena, "%d %d %d %d", round, f.followed_epoch, p->copied,
                                                 f.waited ? f.shared_epoch : -1));
    private_section_set(records, section, STATE, state);
    if (!slice_equal(epochs, private_section_get(image, section, EPOCHS)))
        private_section_set(records, section, EPOCHS, epochs);
    struct slice kind = p->cut_kind == CUT_OF_DRILL ? DISCARD : RECOPY, row;
    if (p->cut_kind != CUT_OF_TAIL && !find_row(image, section, kind, p->cut_epoch, &row))
        private_section_set(records, section, kind, slice_str(arena_printf(arena, "%d", p->cut_epoch)));
    return stamp_of(state, epochs);
}
