// SPDX-License-Identifier: Apache-2.0
// One connection to each voter: ApiVersions shows that it runs, and DescribeVoters who it is.
#include "core/server/controller_client/voter_survey.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/arena.h"
#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_voters_request.h"
#include "core/protocol/gen/describe_voters_response.h"
#include "core/server/link/peer_line.h"
#include "raft/quorum.h"

#define RESPONSE_BYTES_MAX (64u << 10) // ApiVersions, or a step of the login

struct probe {
    struct voter_survey *survey; // whose
    struct voter_state *state;   // what it has found
    struct peer_line line;       // closed once it has ended
};

struct voter_survey {
    struct voter_directory *directory; // counts it
    struct node_loop *loop;            // where everything happens
    struct voter_question question;    // without `take`: the voters are asked who they are
    voter_survey_cb done;              // gets the report
    void *data;                        // its argument
    struct node_timer timer;           // ends the survey
    struct known_voter *known;         // holds the host names
    struct voter_state *states;        // report.voters
    struct probe *probes;              // one for each
    unsigned pending;                  // probes that have not ended
    struct voter_report report;        // so far
};

void voter_survey_cancel(struct voter_survey *s)
{
    node_timer_stop(s->loop, &s->timer);
    for (unsigned i = 0; i < s->report.count; i++)
        peer_line_close(&s->probes[i].line);
    atomic_fetch_sub(&s->directory->surveys, 1);
    mem_free(s->probes);
    mem_free(s->states);
    mem_free(s->known);
    mem_free(s);
}

static void finish(struct voter_survey *s)
{
    for (unsigned i = 0; i < s->report.count; i++) {
        s->states[i].answers = s->states[i].error == NULL;
        s->report.answering += s->states[i].answers;
    }
    s->done(s->data, &s->report);
    voter_survey_cancel(s);
}

static void timer_cb(struct node_timer *t)
{
    finish(LIST_ENTRY(t, struct voter_survey, timer));
}

static void end_probe(struct probe *p)
{
    peer_line_close(&p->line);
    if (--p->survey->pending == 0)
        finish(p->survey);
}

static int take_response(struct peer_line *l, const void *message);

static void line_ready(struct peer_line *l)
{
    struct probe *p = LIST_ENTRY(l, struct probe, line);
    p->state->error = NULL;
    const struct voter_question *q = &p->survey->question;
    if (peer_line_version(l, q->api, 0, 0) < 0)
        end_probe(p);
    else
        peer_line_call(l, q->api, 0, q->request, take_response);
}

static void take_answer(struct probe *p, const struct kp_describe_voters_response *answer)
{
    struct voter_state *state = p->state;
    struct voter_report *report = &p->survey->report;
    const struct kp_describe_voters_response_voter *self = answer->voters;
    if (self->node_id != state->id) {
        state->error = "another controller listens there";
        (void)snprintf(state->refusal, sizeof state->refusal, "controller %d listens at its address",
                       self->node_id);
    } else if (!uuid_is_zero(state->directory_id) && !uuid_equal(self->directory_id, state->directory_id)) {
        state->error = "it runs on a new directory, which has no vote";
    } else {
        state->log_end_offset = self->log_end_offset;
        (void)snprintf(state->refusal, sizeof state->refusal, SLICE_FMT, SLICE_ARG(self->refusal));
        if (answer->leader_epoch > report->epoch) {
            report->epoch = answer->leader_epoch;
            report->leader = -1;
        }
        if (answer->leader_epoch == report->epoch && answer->leader_id >= 0)
            report->leader = answer->leader_id;
    }
}

static int take_response(struct peer_line *l, const void *message)
{
    struct probe *p = LIST_ENTRY(l, struct probe, line);
    const struct kp_describe_voters_response *answer = message;
    if (p->survey->question.take)
        p->survey->question.take(p->survey->data, p->state->id, message);
    else if (answer->voters_count == 1)
        take_answer(p, answer);
    end_probe(p);
    return 0;
}

// A controller that has not loaded its ACLs closes the connection on the question, but it does run.
static void line_lost(struct peer_line *l, int err, bool was_ready)
{
    struct probe *p = LIST_ENTRY(l, struct probe, line);
    if (!was_ready)
        p->state->error = err_text(err);
    if (!was_ready && quorum_refusal_of(err))
        (void)snprintf(p->state->refusal, sizeof p->state->refusal, "%s", quorum_refusal_of(err));
    end_probe(p);
}

static int by_node_id(const void *a, const void *b)
{
    node_id x = ((const struct known_voter *)a)->at.id, y = ((const struct known_voter *)b)->at.id;
    return (x > y) - (x < y);
}

struct voter_survey *voter_survey_start(struct voter_directory *directory, struct node_loop *loop,
                                        voter_survey_cb done, void *data)
{
    static const struct kp_describe_voters_request request = {.self_only = true};
    const struct voter_question who = {
        .api = KP_API_DESCRIBE_VOTERS, .request = &request, .response_bytes_max = RESPONSE_BYTES_MAX};
    return voter_survey_ask(directory, loop, &who, done, data);
}

struct voter_survey *voter_survey_ask(struct voter_directory *directory, struct node_loop *loop,
                                      const struct voter_question *question, voter_survey_cb done, void *data)
{
    static const struct peer_line_ops ops = {.ready = line_ready, .lost = line_lost};
    struct voter_survey *s = mem_alloc(sizeof *s);
    *s = (struct voter_survey){.directory = directory,
                               .loop = loop,
                               .question = *question,
                               .done = done,
                               .data = data,
                               .timer.fire = timer_cb};
    atomic_fetch_add(&directory->surveys, 1);
    unsigned count;
    s->known = voter_directory_get(directory, &count);
    for (unsigned i = 0; i < count; i++)
        if (!question->wants || question->wants(data, s->known[i].at.id))
            s->known[s->pending++] = s->known[i];
    qsort(s->known, s->pending, sizeof *s->known, by_node_id);
    s->states = mem_calloc(s->pending + 1, sizeof *s->states);
    s->probes = mem_calloc(s->pending + 1, sizeof *s->probes);
    s->report = (struct voter_report){.leader = -1, .epoch = -1, .count = s->pending, .voters = s->states};
    for (unsigned i = 0; i < s->pending; i++) {
        const struct known_voter *v = &s->known[i];
        s->states[i] = (struct voter_state){.id = v->at.id,
                                            .directory_id = v->directory_id,
                                            .host = v->at.host,
                                            .port = v->at.port,
                                            .error = "no answer in time",
                                            .log_end_offset = -1};
        s->probes[i] = (struct probe){.survey = s, .state = &s->states[i]};
        peer_line_init(&s->probes[i].line,
                       &(struct peer_line_opts){.loop = loop,
                                                .ops = &ops,
                                                .client_id = "kraft-voter-survey",
                                                .connect_timeout_ms = VOTER_SURVEY_MS,
                                                .frame_bytes_max = question->response_bytes_max,
                                                .security = directory->security});
        peer_line_dial(&s->probes[i].line, v->at.host, v->at.port);
    }
    node_timer_start(loop, &s->timer, s->pending > 0 ? VOTER_SURVEY_MS : 0);
    return s;
}
