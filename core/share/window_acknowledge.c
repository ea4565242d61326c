// SPDX-License-Identifier: Apache-2.0
// The ways in which a member loses its records: acknowledgements, the end of its session and expired locks.
#include "core/protocol/gen/errors.h"
#include "core/share/window_runs.h"

static struct window_verdict refuse(int16_t error, const char *message)
{
    return (struct window_verdict){.error = error, .message = message};
}

static const char *malformation(const struct window_ack *a, log_offset previous_last, bool renewing)
{
    if (a->first > a->last || a->first < previous_last)
        return "Acknowledged ranges must be in ascending order.";
    if (a->types_count != 1 &&
        (a->types_count < 1 || (uint64_t)a->last - (uint64_t)a->first != (uint64_t)a->types_count - 1))
        return "A range needs one acknowledge type, or one for each offset.";
    for (int32_t i = 0; i < a->types_count; i++) {
        if (a->types[i] < WINDOW_ACK_GAP || a->types[i] > WINDOW_ACK_RENEW)
            return "The acknowledge type is unknown.";
        if (a->types[i] == WINDOW_ACK_RENEW && !renewing)
            return "Renewing a lock needs request version 2 with IsRenewAck set.";
    }
    return NULL;
}

struct window_verdict window_check_acks(const struct window_ack *acks, int32_t count, bool renewing)
{
    for (int32_t i = 0; i < count; i++) {
        const char *message = malformation(&acks[i], i > 0 ? acks[i - 1].last : -1, renewing);
        if (message)
            return refuse(KE_INVALID_REQUEST, message);
    }
    return (struct window_verdict){0};
}

// Acknowledgements below it have no effect: those offsets are finished or trimmed.
static log_offset floor_of(const struct window *w)
{
    return w->log_start > w->start ? w->log_start : w->start;
}

static enum window_ack_type type_at(const struct window_ack *a, log_offset offset)
{
    return (enum window_ack_type)a->types[a->types_count == 1 ? 0 : offset - a->first];
}

static bool renews(const struct window_ack *a)
{
    for (int32_t i = 0; i < a->types_count; i++)
        if (a->types[i] == WINDOW_ACK_RENEW)
            return true;
    return false;
}

static struct window_verdict judge(const struct window *w, window_holder holder, const struct window_ack *a,
                                   const struct window_rules *rules)
{
    if (w->runs_count == 0)
        return refuse(KE_INVALID_RECORD_STATE, "No record of the partition is acquired.");
    if (a->last >= w->end)
        return refuse(KE_INVALID_REQUEST, "The range ends after the last offset that has been acquired.");
    uint32_t i = window__find(w, a->first > floor_of(w) ? a->first : floor_of(w));
    for (; i < w->runs_count && w->runs[i].first <= a->last; i++) {
        if (!run_rests_in(&w->runs[i], SHARE_ACQUIRED))
            return refuse(KE_INVALID_RECORD_STATE,
                          "A record is not acquired. Its lock has expired, or it was acknowledged before.");
        if (w->runs[i].holder != holder)
            return refuse(KE_INVALID_RECORD_STATE, "Another member holds a record of the range.");
    }
    if (!rules->renewable && renews(a))
        return refuse(KE_INVALID_RECORD_STATE, "The group has share.renew.acknowledge.enable=false.");
    return (struct window_verdict){0};
}

static enum share_delivery_state given_up(const struct window_rules *rules)
{
    return rules->dead_letters ? SHARE_ARCHIVING : SHARE_ARCHIVED;
}

static void release(struct window *w, struct window_run *r, enum window_change change,
                    const struct window_rules *rules)
{
    r->exhausted = run_is_at_limit(r, rules);
    window__pend(w, r, change, r->exhausted ? given_up(rules) : SHARE_AVAILABLE);
}

static void apply_to_run(struct window *w, struct window_run *r, enum window_ack_type type,
                         const struct window_rules *rules, mono_us now)
{
    switch (type) {
    case WINDOW_ACK_GAP:
        window__pend(w, r, CHANGE_GAP, SHARE_ARCHIVED);
        break;
    case WINDOW_ACK_ACCEPT:
        window__pend(w, r, CHANGE_ACCEPT, SHARE_ACKNOWLEDGED);
        break;
    case WINDOW_ACK_RELEASE:
        release(w, r, CHANGE_RELEASE, rules);
        break;
    case WINDOW_ACK_REJECT:
        window__pend(w, r, CHANGE_REJECT, given_up(rules));
        break;
    case WINDOW_ACK_RENEW:
        r->deadline = now + (mono_us)rules->lock_ms * 1000;
        w->counters.renewed += run_length(r);
        break;
    }
}

// Returns whether anything became pending.
static bool apply(struct window *w, const struct window_ack *a, const struct window_rules *rules, mono_us now)
{
    bool pending = false;
    for (log_offset first = a->first > floor_of(w) ? a->first : floor_of(w); first <= a->last;) {
        enum window_ack_type type = type_at(a, first);
        log_offset last = a->types_count == 1 ? a->last : first;
        while (last < a->last && type_at(a, last + 1) == type)
            last++;
        uint32_t i = window__split(w, first);
        for (uint32_t end = window__split(w, last + 1); i < end; i++)
            apply_to_run(w, &w->runs[i], type, rules, now);
        pending |= type != WINDOW_ACK_RENEW;
        first = last + 1;
    }
    return pending;
}

struct window_verdict window_acknowledge(struct window *w, window_holder holder,
                                         const struct window_ack *acks, int32_t count,
                                         const struct window_rules *rules, mono_us now)
{
    struct window_verdict verdict = {0};
    for (int32_t i = 0; i < count && verdict.error == KE_NONE; i++) {
        if (acks[i].last < floor_of(w))
            continue;
        verdict = judge(w, holder, &acks[i], rules);
        if (verdict.error == KE_NONE && i > 0 && acks[i].first == acks[i - 1].last &&
            acks[i].first >= floor_of(w))
            verdict = refuse(KE_INVALID_RECORD_STATE, "A record is acknowledged twice.");
    }
    if (verdict.error != KE_NONE || count == 0)
        return verdict;
    for (int32_t i = 0; i < count; i++) {
        // Until a trim is stored, a leader with an older log start could deliver those records again.
        verdict.pending |=
            acks[i].last >= w->start && acks[i].first < w->log_start && w->start < w->log_start;
        verdict.pending |= apply(w, &acks[i], rules, now);
    }
    w->unwritten |= verdict.pending;
    window__join(w, 0);
    return verdict;
}

bool window_abandon(struct window *w, window_holder holder, const struct window_rules *rules)
{
    bool any = false;
    for (uint32_t i = 0; i < w->runs_count; i++) {
        struct window_run *r = &w->runs[i];
        if (r->state != SHARE_ACQUIRED || r->holder != holder)
            continue;
        r->deadline = 0; // if a pending acknowledgement is rolled back, the lock expires at once
        if (r->change == CHANGE_NONE) {
            release(w, r, CHANGE_ABANDON, rules);
            any = true;
        }
    }
    return any;
}

mono_us window_expire(struct window *w, const struct window_rules *rules, mono_us now)
{
    mono_us next = WINDOW_NO_DEADLINE;
    for (uint32_t i = 0; i < w->runs_count; i++) {
        struct window_run *r = &w->runs[i];
        if (!run_rests_in(r, SHARE_ACQUIRED) && !run_is_delayed(r))
            continue;
        if (r->deadline > now)
            next = r->deadline < next ? r->deadline : next;
        else if (r->state == SHARE_ACQUIRED)
            release(w, r, CHANGE_EXPIRE, rules);
        else
            r->deadline = 0;
    }
    return next;
}
