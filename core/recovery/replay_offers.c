// SPDX-License-Identifier: Apache-2.0
// Finds what the leader lacks of each source, and then picks sources that cover those offsets once.
#include "core/recovery/replay_offers.h"

#include "core/base/mem.h"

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

static struct lost sum_up(const struct record_loss *losses, size_t count, log_offset log_start)
{
    struct lost lost = {.from = -1, .last_from = -1, .since = INT64_MAX};
    for (const struct record_loss *l = losses; l < losses + count; l++) {
        if (slice_equal_str(l->cause, LOSS_GIVEN_UP)) {
            lost.has_given_up = true;
            continue;
        }
        if (loss_is_doubt(l->cause, l->to))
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

static bool is_truncation(const struct replay_source *s)
{
    return s->reason == ASIDE_UNCONFIRMED || s->reason == ASIDE_COMMITTED;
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
    // If the leader never had the last epoch, its answer only bounds the fork. A truncation begins there.
    log_offset fork = s->fork;
    if (fork < 0 || (is_truncation(s) && s->fork_epoch != s->last_epoch))
        fork = is_truncation(s) ? s->first : lost->from;
    if (fork >= 0 && fork < s->end && is_of_these_losses(lost, s, fork))
        return (struct lack){fork, higher(fork, s->first), s->end};
    return (struct lack){lost->front, higher(lost->front, s->first), lower(lost->start, s->end)};
}

// For sources with the same fork. Only a truncation is known to begin there.
static bool may_be_copies(const struct replay_source *a, const struct replay_source *b)
{
    return !is_truncation(a) || !is_truncation(b) || a->first != b->first || a->first_epoch < 0 ||
           b->first_epoch < 0 || a->first_epoch == b->first_epoch;
}

// One leader wrote the last batches of both, so they agree at every offset that both have.
static bool are_copies(const struct replay_source *a, const struct replay_source *b)
{
    return is_truncation(a) && is_truncation(b) && a->last_epoch >= 0 && a->last_epoch == b->last_epoch;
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
        for (size_t i = 0; i < count; i++)
            if (are_copies(&sources[i], &sources[next]) ||
                (lacks[i].fork == offer.fork && may_be_copies(&sources[i], &sources[next])))
                lacks[i].from = higher(lacks[i].from, offer.to);
    }
    mem_free(lacks);
}
