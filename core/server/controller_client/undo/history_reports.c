// SPDX-License-Identifier: Apache-2.0
// One ReportHistory request: to the channel's loop, to the controller, and back.
#include "core/server/controller_client/undo/history_reports.h"

#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/protocol/gen/report_history_response.h"
#include "core/server/controller_client/controller_channel.h"

struct sending {
    struct node_task hop;
    struct channel_request request;
    struct broker *broker;
    struct controller_channel *ch;
    struct node_loop *loop; // the caller's
    const struct kp_report_history_request *report;
    void *data;
    void (*done)(void *data, int16_t error);
    int16_t error;
};

static int encode(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    const struct sending *s = LIST_ENTRY(r, struct sending, request);
    struct kp_report_history_request q = *s->report;
    q.broker_id = s->broker->settings.id;
    q.broker_epoch = atomic_load(&s->broker->epoch);
    return kp_report_history_request_encode(&q, out, version);
}

static void come_back(struct node_task *t)
{
    struct sending *s = LIST_ENTRY(t, struct sending, hop);
    s->done(s->data, s->error);
    mem_free(s);
}

static enum channel_verdict answer(struct channel_request *r, int err, const void *response,
                                   struct slice body)
{
    struct sending *s = LIST_ENTRY(r, struct sending, request);
    const struct kp_report_history_response *a = response;
    if (a && a->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    s->error = channel_failure(err);
    if (a)
        s->error = a->error_code;
    s->hop.run = come_back;
    node_loop_post(s->loop, &s->hop);
    return CHANNEL_DONE;
}

static void arrive(struct node_task *t)
{
    struct sending *s = LIST_ENTRY(t, struct sending, hop);
    controller_channel_send(s->ch, &s->request);
}

void history_report(struct broker *b, struct node_loop *ch_loop, struct controller_channel *ch,
                    struct node_loop *loop, const struct kp_report_history_request *report, void *data,
                    void (*done)(void *data, int16_t error))
{
    struct sending *s = mem_alloc(sizeof *s);
    *s = (struct sending){.hop.run = arrive,
                          .request = {.api = KP_API_REPORT_HISTORY,
                                      .timeout_ms = HISTORY_REPORT_MS,
                                      .encode = encode,
                                      .answer = answer},
                          .broker = b,
                          .ch = ch,
                          .loop = loop,
                          .report = report,
                          .data = data,
                          .done = done};
    node_loop_post(ch_loop, &s->hop);
}
