// SPDX-License-Identifier: Apache-2.0
// What can happen to a broker unplanned: an expired session, a restart, a power cut, a lost log.
#include "tests/unit/core/search/steps_priv.h"

static struct request registration(broker_id id, enum stop_kind stop)
{
    return (struct request){.kind = REQUEST_REGISTER, .broker = (int8_t)id, .stop = (uint8_t)stop};
}

// The broker notices a loss only if its log ends below the checkpointed high watermark.
static void return_with(const struct taker *t, struct state s, broker_id id, struct log_copy log)
{
    struct replica *r = &s.replicas[id];
    uint8_t checkpoint = r->high_watermark;
    r->log = log;
    r->untruncated = (struct log_copy){0};
    r->synced_end = bound.synced ? log.end : 0;
    if (checkpoint > log.end) {
        r->high_watermark = log.end;
        r->must_report_loss = true;
        r->former_end = checkpoint > r->former_end ? checkpoint : r->former_end;
    }
    bool has_flag = bound.synced && !r->must_report_loss;
    steps__ask(t, &s, registration(id, has_flag ? STOP_POWER_CUT_SYNCED : STOP_POWER_CUT),
               "Broker %d returns from a power cut with the log %s and a checkpointed high watermark of %d.",
               id, log_copy_name(log), checkpoint);
}

// Where a truncation is undone, the storage layer keeps the high watermark out of the records that return.
static void cut_power(const struct taker *t, struct state s, broker_id id)
{
    const struct replica *r = &s.replicas[id];
    if (!steps__spend(&s.history.power_cuts, bound.power_cuts))
        return;
    for (int end = r->synced_end; end <= r->log.end; end++)
        return_with(t, s, id, log_copy_prefix(r->log, end));
    if (r->untruncated.end > 0 && r->high_watermark <= log_copy_common_end(r->log, r->untruncated))
        return_with(t, s, id, r->untruncated);
}

static void lose_log(const struct taker *t, struct state s, broker_id id)
{
    if (!steps__spend(&s.history.lost_logs, bound.lost_logs))
        return;
    s.replicas[id] = (struct replica){.must_report_loss = true, .former_end = END_UNKNOWN};
    steps__ask(t, &s, registration(id, STOP_LOSSLESS),
               "Broker %d returns from an orderly stop without its log.", id);
    steps__ask(t, &s, registration(id, STOP_POWER_CUT), "Broker %d returns from a crash without its log.",
               id);
}

// Nobody can tell a broker that is down from a slow one, so a process ends only when the next one registers.
// Its checkpoint can have any age.
static void restart(const struct taker *t, struct state s, broker_id id)
{
    struct replica *r = &s.replicas[id];
    r->leadership = (struct leadership){0};
    steps__end_pipelines_of(&s, id);
    if (!r->must_report_loss)
        r->former_end = 0;
    for (int checkpoint = r->high_watermark; checkpoint >= 0; checkpoint--) {
        r->high_watermark = (uint8_t)checkpoint;
        steps__ask(t, &s, registration(id, STOP_LOSSLESS),
                   "Broker %d restarts with its whole log and a checkpointed high watermark of %d.", id,
                   checkpoint);
        cut_power(t, s, id);
    }
    lose_log(t, s, id);
}

// A broker that has registered anew is fenced, but may have kept its place in the ISR.
void steps__fail(const struct taker *t, const struct state *s, broker_id id)
{
    if (!set_has(s->metadata.fenced, id) || set_has(s->metadata.isr, id))
        steps__ask(t, s, request_of(REQUEST_EXPIRE_SESSION, id), "The session of broker %d expires.", id);
    if (s->replicas[id].untruncated.end > 0) {
        struct state next = *s;
        next.replicas[id].untruncated = (struct log_copy){0};
        steps__offer(t, &next, "Broker %d flushes its truncation.", id);
    }
    restart(t, *s, id);
}
