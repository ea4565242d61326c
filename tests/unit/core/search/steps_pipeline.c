// SPDX-License-Identifier: Apache-2.0
// The steps of a distant follower, which has several fetches and responses on their way.
//
// These are the only messages that stay in flight between two steps. A leader has one such follower at a
// time, and the pipeline ends with either process or with the leader's epoch.
#include "tests/unit/core/search/real_replica.h"
#include "tests/unit/core/search/steps_priv.h"

void steps__end_pipelines_of(struct state *s, broker_id follower)
{
    FOR_EACH_BROKER (leader)
        if (set_has(s->replicas[leader].leadership.pipeline.follower, follower))
            s->replicas[leader].leadership.pipeline = (struct pipeline){0};
}

void steps__begin_pipeline(const struct taker *t, struct state s, broker_id id, broker_id leader)
{
    if (s.replicas[leader].leadership.pipeline.follower != 0)
        return;
    steps__end_pipelines_of(&s, id);
    follower_begin_pipeline(&s, id, leader);
    steps__offer(t, &s, "Broker %d sends the first fetch of a pipeline to %d.", id, leader);
}

static void act_as_follower(const struct taker *t, const struct state *s, broker_id id, broker_id leader)
{
    const struct pipeline *p = &s->replicas[leader].leadership.pipeline;
    if (p->fetches_count < IN_FLIGHT_MAX) {
        struct state next = *s;
        follower_send_fetch(&next, id, leader);
        steps__offer(t, &next, "Broker %d sends a further fetch to %d.", id, leader);
    }
    if (p->responses_count == 0)
        return;
    struct state next = *s;
    follower_read_response(&next, id, leader, RESPONSE_IS_USED);
    steps__offer(t, &next, "Broker %d reads the oldest response of %d.", id, leader);
    next = *s;
    follower_read_response(&next, id, leader, RESPONSE_IS_DROPPED);
    steps__offer(t, &next, "Broker %d drops the oldest response of %d.", id, leader);
}

// The fetches of a follower that has moved on to a later epoch still arrive.
void steps__run_pipeline(const struct taker *t, const struct state *s, broker_id leader)
{
    const struct replica *r = &s->replicas[leader];
    const struct pipeline *p = &r->leadership.pipeline;
    broker_id id = set_only(p->follower);
    if (id == NOBODY)
        return;
    if (p->fetches_count > 0) {
        struct state next = *s;
        leader_take_fetch(&next, leader);
        steps__offer(t, &next, "Broker %d takes in the oldest fetch of %d.", leader, id);
    }
    if (s->replicas[id].epoch != r->epoch || s->replicas[id].leadership.leads)
        return;
    for (int records = 0; p->has_position && p->responses_count < IN_FLIGHT_MAX && records <= r->log.end;
         records++) {
        struct state next = *s;
        leader_send_response(&next, leader, records);
        steps__offer(t, &next, "Broker %d sends %d a response with up to %d records.", leader, id, records);
    }
    act_as_follower(t, s, id, leader);
}
