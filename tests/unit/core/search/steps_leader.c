// SPDX-License-Identifier: Apache-2.0
// The steps of a leader and its followers: appends, fetches and changes of the ISR.
#include "tests/unit/core/search/real_replica.h"
#include "tests/unit/core/search/steps_priv.h"

static void fetch(const struct taker *t, struct state s, broker_id id, broker_id leader)
{
    if (bound.pipelined)
        steps__begin_pipeline(t, s, id, leader);
    if (set_has(s.replicas[leader].leadership.pipeline.follower, id)) // it gets a new connection
        steps__end_pipelines_of(&s, id);
    if (follower_fetch(&s, id, leader) == FETCH_TRUNCATED) {
        steps__offer(t, &s, "Broker %d fetches from %d and truncates its log.", id, leader);
        return;
    }
    steps__offer(t, &s, "Broker %d fetches from %d, and the response is lost.", id, leader);
    int from = s.replicas[id].log.end, to = s.replicas[leader].log.end;
    for (int end = from < to ? from + 1 : to; end <= to; end++) {
        struct state next = s;
        follower_take_response(&next, id, leader, end);
        steps__offer(t, &next, "Broker %d fetches from %d.", id, leader);
    }
}

static void send_proposal(const struct taker *t, const struct state *s, broker_id id, bool repeated)
{
    const struct leadership *l = &s->replicas[id].leadership;
    struct request r = request_of(REQUEST_ALTER_ISR, id);
    r.brokers = l->proposed;
    r.restarted = l->restarted;
    r.repeated = repeated;
    r.disqualifies = l->disqualifies;
    steps__ask(t, s, r, "Broker %d asks%s %s %s%s.", id, repeated ? " once more" : "",
               set_has(l->proposed, id) ? "for the ISR" : "to hand over to", set_name(l->proposed),
               l->disqualifies ? ", and disqualifies those outside the ISR" : "");
}

// A leader may remove any followers, which covers each choice of isr_removal.c. It proposes the same ISR to
// say that it has recovered. One with a damaged log hands over at once, which is no planned change.
static void shrink_isr(const struct taker *t, const struct state *s, broker_id id)
{
    const struct leadership *l = &s->replicas[id].leadership;
    for (broker_set kept = l->isr; kept != 0; kept = (broker_set)(kept - 1) & l->isr) {
        bool stays = set_has(kept, id);
        if (stays ? kept == l->isr && !l->recovering : set_count(kept) > 1 || bound.planned)
            continue;
        struct state next = *s;
        leader_propose_shrink(&next, id, kept);
        send_proposal(t, &next, id, false);
    }
}

void steps__lead(const struct taker *t, const struct state *s, broker_id id)
{
    const struct replica *r = &s->replicas[id];
    const struct leadership *l = &r->leadership;
    if (s->history.records < bound.records) {
        struct state next = *s;
        leader_append(&next, id);
        steps__offer(t, &next, "Broker %d appends the record %c.", id, 'a' + s->history.records);
    }
    if (bound.synced && r->synced_end < r->log.end) {
        struct state next = *s;
        leader_sync(&next, id);
        steps__offer(t, &next, "Broker %d syncs its log.", id);
    }
    if (l->is_current && l->proposed == 0)
        shrink_isr(t, s, id);
    if (l->is_current && l->proposed != 0) {
        send_proposal(t, s, id, false);
        send_proposal(t, s, id, true);
    }
    steps__run_pipeline(t, s, id);
    FOR_EACH_BROKER (other) {
        const struct replica *follower = &s->replicas[other];
        if (set_has(l->replicas, other) && !follower->leadership.leads && follower->epoch <= r->epoch)
            fetch(t, *s, other, id);
    }
}
