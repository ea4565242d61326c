// SPDX-License-Identifier: Apache-2.0
// Finds what the leader lacks of each source, and then picks sources that cover those offsets once.
#include "core/recovery/replay_offers.h"

#include "core/base/mem.h"
#include "core/recovery/founding.h"

// What the losses of a partition say together.
struct lost {
    log_offset from, last_from; // where the lowest and the highest loss begin; -1 not known
    time_ms since;              // of the oldest loss
    log_offset front, start;    // the offsets between these went with the log's oldest segments
    bool has_given_up;
};

static log_offset lower(log_offset a, log_offset b)
{
    return a < b ? a : b;
}

static log_offset higher(log_offset a, log_offset b)
{
    return a > b ? a : b;
}

static bool is_truncation(const struct replay_source *s)
{
    return s->reason == ASIDE_UNCONFIRMED || s->reason == ASIDE_COMMITTED;
}

// After a recovery of the quorum, a leader can take records before it finds other ones in the store. It then
// sets its own aside, and begins the same epoch again at the remote end. So in the first epoch after the
// jump, the leader has a source's records only if that epoch begins no later there. If it does begin later,
// *leader becomes the epoch before.
static void pass_restarted_epoch(const struct replay_source *s, size_t index, struct aside_epoch *leader,
                                 replay_ask_leader *ask, void *data)
{
    leader_epoch epoch = s->epochs[index].epoch;
    log_offset start = index > 0 ? s->epochs[index - 1].end : s->first;
    struct aside_epoch before;
    if (is_truncation(s) && epoch >= FOUNDING_EPOCH_JUMP && ask(data, epoch - 1, &before) &&
        before.epoch < epoch - FOUNDING_EPOCH_JUMP / 2 && before.end > start)
        *leader = before;
}

log_offset replay_find_fork(const struct replay_source *s, replay_ask_leader *ask, void *data)
{
    struct aside_epoch leader = {.epoch = INT32_MAX, .end = -1};
    for (size_t i = s->epochs_count; i > 0; i--) {
        const struct aside_epoch *own = &s->epochs[i - 1];
        if (own->epoch <= leader.epoch && !ask(data, own->epoch, &leader))
            return -1;
        if (own->epoch == leader.epoch)
            pass_restarted_epoch(s, i - 1, &leader, ask, data);
        if (own->epoch == leader.epoch)
            return lower(own->end, leader.end);
    }
    // A stray's earlier epochs are not known, so the leader may have those.
    return s->reason == ASIDE_STRAY ? leader.end : lower(leader.end, s->first);
}

static struct lost sum_up(const struct record_loss *losses, size_t count, log_offset log_start)
{
    struct lost lost = {.from = -1, .last_from = -1, .since = INT64_MAX};
    for (const struct record_loss *l = losses; l < losses + count; l++) {
        if (slice_equal_str(l->cause, LOSS_GIVEN_UP)) {
            lost.has_given_up = true;
            continue;
        }
        if (loss_is_only_possible(l->cause, l->to) || slice_equal_str(l->cause, LOSS_UNKNOWN_OUTCOME))
            continue;
        lost.since = l->time < lost.since ? l->time : lost.since;
        lost.last_from = higher(lost.last_from, l->from);
        if (l->from >= 0)
            lost.from = lost.from < 0 ? l->from : lower(lost.from, l->from);
        if (l->from >= 0 && slice_equal_str(l->cause, LOSS_LOG_LOST)) {
            lost.front = l->from;
            lost.start = lower(l->to, log_start);
        }
    }
    return lost;
}

// A log that went another way before these losses is left from an earlier one, and may have been replayed.
// Later ones are also left by any change of leader, and their records were not acknowledged.
static bool is_of_these_losses(const struct lost *lost, const struct replay_source *s, log_offset fork)
{
    if (lost->since == INT64_MAX)
        return false;
    if (s->reason == ASIDE_UNCONFIRMED && lost->from >= 0 && fork > lost->last_from)
        return false;
    if (is_truncation(s) && s->time >= lost->since)
        return true;
    return lost->from >= 0 ? fork >= lost->from : !is_truncation(s);
}

// Offsets that the leader lacks, of a log that leaves the leader's at `fork`.
struct lack {
    log_offset fork, from, to;
};

static struct lack lack_of(const struct lost *lost, const struct replay_source *s)
{
    if (s->reason == ASIDE_DAMAGED && lost->has_given_up)
        return (struct lack){-1, s->first, s->end};
    if (!is_truncation(s) && s->reason != ASIDE_RECOVERY && s->reason != ASIDE_REPLACED &&
        s->reason != ASIDE_STRAY)
        return (struct lack){0};
    log_offset fork = s->fork;
    if (fork < 0)
        fork = is_truncation(s) ? s->first : lost->from;
    if (fork >= 0 && fork < s->end && is_of_these_losses(lost, s, fork))
        return (struct lack){fork, higher(fork, s->first), s->end};
    return (struct lack){lost->front, higher(lost->front, s->first), lower(lost->start, s->end)};
}

static bool has_all_epochs(const struct replay_source *s)
{
    return s->reason != ASIDE_STRAY && s->epochs_count > 0;
}

// Up to which offset two sources have the same records. One leader wrote the batches of an epoch, so they
// agree as far as both have it. Without their epochs, the same fork must do.
static log_offset agree_until(const struct replay_source *a, const struct replay_source *b,
                              bool has_same_fork)
{
    if (has_same_fork && !(has_all_epochs(a) && has_all_epochs(b)))
        return INT64_MAX;
    log_offset until = 0;
    for (size_t i = 0; i < a->epochs_count; i++)
        for (size_t k = 0; k < b->epochs_count; k++)
            if (a->epochs[i].epoch == b->epochs[k].epoch)
                until = higher(until, lower(a->epochs[i].end, b->epochs[k].end));
    return until;
}

static bool is_before(const struct lack *a, const struct lack *b)
{
    return a->from != b->from ? a->from < b->from : a->to > b->to;
}

void replay_offers_make(const struct record_loss *losses, size_t losses_count, log_offset log_start,
                        struct replay_source *sources, size_t count)
{
    struct lost lost = sum_up(losses, losses_count, log_start);
    struct lack *lacks = mem_calloc(count + 1, sizeof *lacks);
    for (size_t i = 0; i < count; i++) {
        lacks[i] = lack_of(&lost, &sources[i]);
        sources[i].from = sources[i].to = 0;
    }
    for (;;) {
        size_t next = count;
        for (size_t i = 0; i < count; i++)
            if (lacks[i].from < lacks[i].to && (next == count || is_before(&lacks[i], &lacks[next])))
                next = i;
        if (next == count)
            break;
        struct lack offer = lacks[next];
        sources[next].from = offer.from;
        sources[next].to = offer.to;
        lacks[next].from = offer.to;
        for (size_t i = 0; i < count; i++) {
            log_offset same = agree_until(&sources[i], &sources[next], lacks[i].fork == offer.fork);
            lacks[i].from = higher(lacks[i].from, lower(same, offer.to));
        }
    }
    mem_free(lacks);
}
