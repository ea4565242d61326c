// SPDX-License-Identifier: Apache-2.0
// A shard's queue of reports. One is sent at a time, and they are lost with the shard.
#include "core/base/backoff.h"
#include "core/base/limits.h"
#include "core/base/mem.h"
#include "core/group/state.h"

#define RETRY_MS_MIN 50
#define RETRY_MS_MAX 1600
#define QUEUED_BYTES_MAX (2U << 20)

static size_t bytes_of(const struct history_report *r)
{
    return ARENA_BLOCK_BYTES_FIRST + r->arena.used;
}

static bool is_of_change(const struct history_report *r)
{
    return r->request.id < 0;
}

// No undo waits for these, if the controller is of a release that does not know them.
static bool may_be_refused(const struct history_report *r)
{
    struct slice key = r->request.details[0].key;
    return is_of_change(r) || slice_equal_str(key, REPORT_SHARE_POSITIONS) ||
           slice_equal_str(key, REPORT_PENDING);
}

static void free_report(struct history_report *r)
{
    arena_fini(&r->arena);
    mem_free(r);
}

static void enqueue(struct offset_history *h, struct history_report *r, bool first)
{
    h->reports_bytes += bytes_of(r);
    if (first)
        list_add_head(&h->reports, &r->base.link);
    else
        list_add_tail(&h->reports, &r->base.link);
}

static void send_next(struct shard *s)
{
    struct offset_history *h = &group_shard_of(s)->history;
    if (h->sending || shard_timer_running(&h->retry) || list_is_empty(&h->reports))
        return;
    struct history_report *r = LIST_ENTRY(list_pop(&h->reports), struct history_report, base.link);
    h->reports_bytes -= bytes_of(r);
    h->sending = true;
    shard_act(s, &r->base);
}

static void retry_due(struct shard *s, struct shard_timer *t)
{
    send_next(s);
}

static void finish(struct shard *s, struct shard_action *action)
{
    struct history_report *r = LIST_ENTRY(action, struct history_report, base);
    if (!s) {
        free_report(r);
        return;
    }
    struct offset_history *h = &group_shard_of(s)->history;
    bool is_refused = r->error == KE_INVALID_REQUEST || r->error == KE_UNSUPPORTED_VERSION;
    h->sending = false;
    if (r->error == KE_NONE || (is_refused && may_be_refused(r))) {
        h->failures = 0;
        free_report(r);
        send_next(s);
        return;
    }
    enqueue(h, r, true);
    shard_timer_start(s, &h->retry, (int64_t)backoff_ms(RETRY_MS_MIN, RETRY_MS_MAX, ++h->failures),
                      retry_due);
}

struct history_report *history_report_of(struct shard_action *action)
{
    return action->finish == finish ? LIST_ENTRY(action, struct history_report, base) : NULL;
}

struct history_report *history_report_create(log_offset id, const char *key, struct slice head,
                                             const struct slice *texts, int32_t count)
{
    struct history_report *r = mem_zalloc(sizeof *r);
    struct kp_report_history_request *q = &r->request;
    r->base.finish = finish;
    arena_init(&r->arena);
    kp_report_history_request_init(q);
    q->id = id;
    q->type = slice_str(event_type_name(EVENT_OFFSETS_CHANGED));
    q->details = ARENA_ARRAY(&r->arena, q->details, count + 1);
    q->details_count = count + 1;
    for (int32_t i = 0; i <= count; i++) {
        q->details[i].key = slice_str(i == 0 ? key : "");
        q->details[i].value = arena_dup_slice(&r->arena, i == 0 ? head : texts[i - 1]);
    }
    return r;
}

void history_report_send(struct shard *s, struct history_report *r)
{
    enqueue(&group_shard_of(s)->history, r, !is_of_change(r));
    send_next(s);
}

bool history_reports_are_backed_up(const struct offset_history *h)
{
    return h->reports_bytes >= QUEUED_BYTES_MAX;
}

void history_reports_free(struct offset_history *h)
{
    for (struct list_node *n; (n = list_pop(&h->reports));)
        free_report(LIST_ENTRY(n, struct history_report, base.link));
}
