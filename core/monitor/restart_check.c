// SPDX-License-Identifier: Apache-2.0
// /can-restart, with the rules and the JSON of `kraft-admin brokers can-restart`.
//
// The check polls the active controller until a majority of the voters has answered it since the request
// arrived, and this node has applied what was committed then. So it never says yes from stale state.
#include "core/monitor/restart_check.h"

#include "core/base/broker_list.h"
#include "core/base/mem.h"
#include "core/metadata/demotion.h"
#include "core/metadata/min_isr.h"
#include "core/monitor/reply.h"

#define POLL_MS 50

struct restart_check {
    struct list_node link;
    struct monitor *monitor;
    struct http_call *call;
    int64_t margin, strict;
    struct arena arena;
    struct quorum_query query;
    struct node_timer poll;
    mono_us deadline;     // 0 before the first answer, which also sets the next two
    time_ms since;        // on the leader's clock
    log_offset committed; // last committed offset
    json_t *reasons;
    bool blocked;
};

// The partitions that have one risk.
struct risk_details {
    json_t *names;
    struct missing_brokers missing;
};

static int32_t count_spares(const struct image *img, const struct image_partition *p)
{
    int32_t count = 0;
    for (int32_t i = 0; p->isr_count < p->replicas_count && i < p->replicas_count; i++)
        count += restart_replica_is_spare(img, p, partition_replicas(p)[i]);
    return count;
}

// A fenced broker may not have left its ISRs yet (core/controller/departures.h).
static bool is_in_sync(const struct image *img, const struct image_partition *p, broker_id id)
{
    const struct image_broker *b = image_broker(img, id);
    return b && !b->fenced && partition_in_isr(p, id);
}

static int32_t count_staying(const struct image *img, const struct image_partition *p, node_id stopping)
{
    int32_t count = 0;
    for (const broker_id *id = partition_isr(p); id < partition_isr(p) + p->isr_count; id++)
        count += *id != stopping && is_in_sync(img, p, *id);
    return count;
}

static void note_missing(const struct image *img, const struct image_partition *p, bool takes_spares,
                         struct missing_brokers *out)
{
    for (const broker_id *id = partition_replicas(p); id < partition_replicas(p) + p->replicas_count; id++) {
        bool spare = restart_replica_is_spare(img, p, *id);
        if (is_in_sync(img, p, *id) || (spare && takes_spares))
            continue;
        const struct image_broker *b = image_broker(img, *id);
        struct missing_facts facts = {.down = !image_broker_active(b),
                                      .dir_offline =
                                          b && !image_broker_dir_online(b, partition_directory_of(p, *id)),
                                      .copying = broker_list_has(PARTITION_LIST(p, adding), *id),
                                      .demoted = broker_is_demoted(img, *id),
                                      .spare = spare};
        missing_brokers_add(out, *id, missing_cause_of(facts));
    }
}

// `details` is NULL, or has an entry for each risk.
static void count_risks(const struct monitor *m, node_id node, int32_t margin, int64_t counts[RISK_NONE],
                        struct risk_details *details)
{
    const struct image_topic *topic = NULL;
    int32_t min_isr = 1;
    for (struct image_walk w = {0}; image_walk_next(m->image, IMAGE_SET_ISR, node, &w);) {
        const struct image_partition *p = w.partition;
        if (w.topic != topic && p->replicas_count > 1) {
            topic = w.topic;
            min_isr = monitor_min_isr(m, topic);
        }
        int32_t minimum = min_isr_effective_of(m->image, p, min_isr), spares = count_spares(m->image, p);
        int32_t staying = count_staying(m->image, p, node),
                taken = restart_spares_taken(spares, staying, minimum);
        enum restart_risk risk = restart_risk_of(p->replicas_count, staying + taken + 1, minimum, margin);
        if (p->leader == LEADER_NONE || risk == RISK_NONE)
            continue;
        counts[risk]++;
        if (details)
            note_missing(m->image, p, taken == spares, &details[risk].missing);
        if (details && counts[risk] <= RISK_PARTITIONS_LISTED)
            json_array_append_new(details[risk].names,
                                  json_sprintf(SLICE_FMT "-%d", SLICE_ARG(topic_name(w.topic)), w.index));
    }
}

// A quorum without a spare voter cannot do better than to be complete now.
static bool quorum_blocks(struct quorum_count q)
{
    return (q.voters == q.needed ? q.caught_up : q.others) < q.needed;
}

struct restart_blockers restart_check_estimate(const struct monitor *m, node_id node)
{
    const struct quorum_query *q = &m->survey.latest->quorum;
    struct restart_blockers b = {0};
    b.blocked = b.quorum =
        !q->state || quorum_blocks(quorum_query_count(q->state, q->leader_time - VOTER_BEHIND_MS, node));
    count_risks(m, node, 0, b.partitions, NULL);
    for (int risk = 0; risk < RISK_NONE; risk++)
        b.blocked = b.blocked || (b.partitions[risk] > 0 && restart_risks[risk].avoidable);
    return b;
}

static json_t *add_reason(struct restart_check *c, const char *risk, bool avoidable, const char *message)
{
    bool blocking = avoidable || c->strict;
    json_t *reason = json_pack("{s:s, s:b, s:s}", "risk", risk, "blocking", blocking, "message", message);
    c->blocked = c->blocked || blocking;
    json_array_append_new(c->reasons, reason);
    return reason;
}

static json_t *missing_json(const struct missing_brokers *list)
{
    json_t *rows = json_array();
    for (const struct missing_broker *b = list->items; b < list->items + list->count; b++)
        json_array_append_new(
            rows, json_pack("{s:i, s:s}", "broker", b->id, "cause", missing_cause_name(b->cause)));
    return rows;
}

static void judge_partitions(struct restart_check *c)
{
    int64_t counts[RISK_NONE] = {0};
    struct risk_details details[RISK_NONE];
    for (int risk = 0; risk < RISK_NONE; risk++)
        details[risk] = (struct risk_details){.names = json_array()};
    count_risks(c->monitor, c->monitor->config->id, (int32_t)c->margin, counts, details);
    for (int risk = 0; risk < RISK_NONE; risk++) {
        const struct restart_risk_info *info = &restart_risks[risk];
        json_int_t count = counts[risk];
        if (!access_shows_names(c->monitor->config, c->call))
            (void)json_array_clear(details[risk].names);
        const char *message =
            arena_printf(&c->arena, "%lld %s %s%s", count, plural(count, "partition", "partitions"),
                         info->effect, missing_brokers_text(&details[risk].missing, &c->arena));
        if (count > 0)
            json_object_update_new(add_reason(c, info->name, info->avoidable, message),
                                   json_pack("{s:I, s:O, s:o}", "count", count, "partitions",
                                             details[risk].names, "missing",
                                             missing_json(&details[risk].missing)));
        json_decref(details[risk].names);
    }
}

static const char *name_missing_voters(struct restart_check *c)
{
    const quorum_report *state = c->query.state;
    const char *text = "the quorum would have no majority", *joint = ":";
    for (int32_t i = 0; i < state->current_voters_count; i++) {
        if (state->current_voters[i].last_caught_up_timestamp >= c->since)
            continue;
        text = arena_printf(&c->arena, "%s%s voter %d is down or behind", text, joint,
                            state->current_voters[i].replica_id);
        joint = ",";
    }
    return text;
}

static json_t *judge_quorum(struct restart_check *c, struct quorum_count count)
{
    const quorum_report *state = c->query.state;
    if (quorum_blocks(count))
        (void)add_reason(c, "quorum", true, name_missing_voters(c));
    else if (count.is_voter && count.voters == count.needed)
        (void)add_reason(c, "no_spare_voter", false,
                         "there will be no active controller meanwhile: the quorum needs every voter");
    json_t *voters = json_array(), *caught_up = json_array();
    for (int32_t i = 0; i < count.voters; i++) {
        json_array_append_new(voters, json_integer(state->current_voters[i].replica_id));
        if (state->current_voters[i].last_caught_up_timestamp >= c->since)
            json_array_append_new(caught_up, json_integer(state->current_voters[i].replica_id));
    }
    return json_pack("{s:i, s:o, s:o, s:i}", "leader", state->leader_id, "voters", voters, "caught_up",
                     caught_up, "needed", count.needed);
}

static void finish(struct restart_check *c, json_t *quorum)
{
    reply_json(c->call, c->blocked ? 409 : 200,
               json_pack("{s:i, s:b, s:o, s:o?}", "broker", c->monitor->config->id, "can_restart",
                         !c->blocked, "reasons", c->reasons, "quorum", quorum));
    node_timer_stop(c->monitor->loop, &c->poll);
    list_remove(&c->link);
    arena_fini(&c->arena);
    mem_free(c);
}

static void give_up(struct restart_check *c, const char *why)
{
    (void)add_reason(c, "unknown", true, why);
    finish(c, NULL);
}

static void answered_cb(struct quorum_query *q)
{
    struct restart_check *c = LIST_ENTRY(q, struct restart_check, query);
    struct monitor *m = c->monitor;
    if (!q->state) {
        give_up(c, "no active controller answers");
        return;
    }
    if (!c->deadline) {
        c->deadline = monitor_now(m) + VOTER_BEHIND_MS * 1000ull;
        c->since = q->leader_time;
        c->committed = q->state->high_watermark - 1;
    }
    monitor_refresh_image(m);
    struct quorum_count count = quorum_query_count(q->state, c->since, m->config->id);
    bool behind = image_offset(m->image) < c->committed;
    if ((behind || quorum_blocks(count)) && monitor_now(m) < c->deadline) {
        node_timer_start(m->loop, &c->poll, POLL_MS);
    } else if (behind) {
        give_up(c, "this node's metadata is behind the active controller");
    } else {
        json_t *quorum = judge_quorum(c, count);
        judge_partitions(c);
        finish(c, quorum);
    }
}

static void poll_cb(struct node_timer *t)
{
    struct restart_check *c = LIST_ENTRY(t, struct restart_check, poll);
    loop_watch_sample_all(c->monitor);
    quorum_query_send(&c->query, c->monitor->controllers);
}

void restart_check_start(struct monitor *m, struct http_call *call)
{
    struct restart_check asked = {.monitor = m, .call = call, .poll.fire = poll_cb};
    if (!reply_read_number(call, "margin", INT16_MAX, &asked.margin) ||
        !reply_read_number(call, "strict", 1, &asked.strict))
        return;
    struct restart_check *c = mem_dup(&asked, sizeof asked);
    arena_init(&c->arena);
    c->query = (struct quorum_query){.arena = &c->arena, .done = answered_cb};
    c->reasons = json_array();
    list_add_tail(&m->restart_checks, &c->link);
    if (m->server)
        poll_cb(&c->poll);
    else
        give_up(c, "the node is still loading its logs");
}

void restart_check_cancel_all(struct monitor *m)
{
    for (struct list_node *n; (n = list_pop(&m->restart_checks));) {
        struct restart_check *c = LIST_ENTRY(n, struct restart_check, link);
        controller_channel_cancel(m->controllers, &c->query.request);
        give_up(c, "the node is stopping");
    }
}
