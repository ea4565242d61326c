// SPDX-License-Identifier: Apache-2.0
// The lease for acks=1.
#include "core/replica_rules/ack_lease.h"

#include "core/replica_rules/partition_state.h"

#define OVERDUE_PERIODS 2 // by then the failure detector suspects a follower that is cut off
#define RESTS_PER_TERM 25 // 2 ms by default

log_offset ack_lease_replicated(const struct partition_state *s)
{
    log_offset end = s->log_end;
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++)
        if (o->log_end < end &&
            ((!o->standing.absent && partition_state_in_maximal_isr(s, o->id)) || hand_over_waits_for(s, o)))
            end = o->log_end;
    return end;
}

void ack_lease_acknowledged(struct partition_state *s, log_offset end)
{
    if (end > s->high_watermark && end > s->lease.early_end)
        s->lease.early_end = end;
}

bool ack_lease_covers(struct partition_state *s, struct ack_lease_times times, time_ms now)
{
    struct ack_lease *l = &s->lease;
    log_offset replicated = ack_lease_replicated(s);
    if (replicated == s->log_end)
        return true;
    bool rested =
        replicated >= l->last_end && now - l->last_append > ack_lease_term_ms(times) / RESTS_PER_TERM;
    if (l->sample_end == 0 || replicated >= l->sample_end) {
        l->granted = rested ? 0 : l->sampled;
        l->sample_end = s->log_end;
        l->sampled = now;
    }
    if (l->last_end != s->log_end) {
        l->last_end = s->log_end;
        l->last_append = now;
    }
    if (l->sampled > now)
        l->sampled = now;
    return now >= l->granted && now - l->granted <= ack_lease_term_ms(times);
}

static time_ms overdue_ms(struct ack_lease_times times)
{
    time_ms periods = (time_ms)times.period_ms * OVERDUE_PERIODS;
    return periods < times.session_ms ? periods : times.session_ms;
}

bool ack_lease_excuse(struct partition_state *s, struct ack_lease_times times, time_ms now)
{
    if (s->lease.sample_end == 0 || now - s->lease.sampled < overdue_ms(times))
        return false;
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++)
        if (o->standing.suspected && partition_state_in_maximal_isr(s, o->id))
            return false;
    s->lease.granted = now;
    return true;
}
