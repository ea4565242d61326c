// SPDX-License-Identifier: Apache-2.0
// /api/v1/overview: problems, totals, the move plan and recent traffic.
#include "core/base/version.h"
#include "core/controller/moves/plan_store.h"
#include "core/console/view_retention.h"
#include "core/console/view_tier.h"

#define HISTORY_MS 600000

static void set_number(json_t *object, const char *key, int64_t number)
{
    json_object_set_new(object, key, reply_number(number));
}

static json_t *traffic_since(const struct survey *s, time_ms since)
{
    json_t *points = json_array();
    for (uint64_t i = s->history_count > HISTORY_POINTS ? s->history_count - HISTORY_POINTS : 0;
         i < s->history_count; i++) {
        const struct traffic_point *p = &s->history[i % HISTORY_POINTS];
        if (p->time > since)
            json_array_append_new(points,
                                  json_pack("{s:I, s:I, s:I, s:I, s:o, s:b, s:o, s:o, s:o}", "time",
                                            (json_int_t)p->time, "bytes_in", (json_int_t)p->rates.bytes_in,
                                            "bytes_out", (json_int_t)p->rates.bytes_out, "records_in",
                                            (json_int_t)p->rates.records_in, "record_rate",
                                            activity_json(p->rates.records_in), "partial", p->partial,
                                            "produce_p50_us", reply_number(p->latency.produce_p50),
                                            "produce_p99_us", reply_number(p->latency.produce_p99),
                                            "fetch_p99_us", reply_number(p->latency.fetch_p99)));
    }
    return points;
}

static json_t *totals_of(const struct view *v)
{
    int64_t up = 0, size = UNKNOWN, repairs = UNKNOWN;
    bool whole = v->complete[SOURCE_DISKS];
    for (const struct image_broker *b = NULL; (b = image_broker_next(v->image, b));) {
        const struct report *r = round_report(v->round, b->id);
        up += !b->fenced && !view_is_unreachable(v, b);
        repairs = add_known(repairs, r && r->answered ? r->stats.repairs : UNKNOWN);
        for (int32_t i = 0; r && i < r->stats.dirs_count; i++) {
            size = add_known(size, r->stats.dirs[i].used_bytes);
            whole &= r->stats.dirs[i].state != DISK_OFFLINE;
        }
    }
    int64_t groups = v->round->groups_count;
    for (int32_t i = 0; i < v->round->reports_count; i++)
        groups += count_groups_left_out(&v->round->reports[i].stats);
    json_t *totals = json_object();
    set_number(totals, "brokers", image_broker_count(v->image));
    set_number(totals, "brokers_up", up);
    const struct voter_report *voters = &v->round->voters;
    set_number(totals, "voters", voters->count > 0 ? (int64_t)voters->count : UNKNOWN);
    set_number(totals, "voters_answering", voters->count > 0 ? (int64_t)voters->answering : UNKNOWN);
    set_number(totals, "topics", image_topic_count(v->image));
    set_number(totals, "partitions", image_partition_count(v->image));
    set_number(totals, "groups", v->complete[SOURCE_GROUPS] ? groups : UNKNOWN);
    set_number(totals, "groups_reported", groups);
    set_number(totals, "size", whole ? size : UNKNOWN);
    set_number(totals, "size_reported", size);
    set_number(totals, "repairs", repairs);
    set_number(totals, "mirrors", v->round->mirrors.mirrors_count);
    struct tier_totals tier = view_tier_totals(v);
    set_number(totals, "remote_size", tier.in_use && v->complete[SOURCE_DISKS] ? tier.remote_bytes : UNKNOWN);
    set_number(totals, "remote_size_reported", tier.in_use ? tier.remote_bytes : UNKNOWN);
    return totals;
}

// The page keeps them for the time when this node no longer answers.
static json_t *other_consoles(const struct view *v)
{
    json_t *consoles = json_array();
    for (const struct report *r = v->round->reports; r < v->round->reports + v->round->reports_count; r++) {
        if (!r->answered || r->stats.console_port <= 0 || r->broker->id == v->monitor->config->id ||
            r->broker->endpoints_count == 0)
            continue;
        struct slice machine = r->broker->endpoints->host;
        json_array_append_new(
            consoles,
            json_pack("{s:i, s:o, s:i, s:b, s:o}", "node", r->broker->id, "host",
                      reply_string(r->stats.console_host.len > 0 ? r->stats.console_host : machine), "port",
                      r->stats.console_port, "tls", r->stats.console_tls, "machine", reply_string(machine)));
    }
    return consoles;
}

static json_t *quorum_of(const struct quorum_query *q)
{
    if (!q->state)
        return json_null();
    struct quorum_count count = quorum_query_count(q->state, q->leader_time - VOTER_BEHIND_MS, -1);
    return json_pack("{s:i, s:i, s:i, s:i}", "leader", q->state->leader_id, "epoch", q->state->leader_epoch,
                     "voters", count.voters, "caught_up", count.caught_up);
}

static json_t *plan_of(const struct image *image)
{
    struct plan plan = plan_read(image);
    if (!plan_active(&plan))
        return json_null();
    json_t *out = json_pack("{s:s}", "state", plan.state == MOVE_PLAN_PAUSED ? "paused" : "running");
    set_number(out, "moves", plan.moves_total - plan.moves_skipped);
    set_number(out, "moves_done", plan.moves_done);
    set_number(out, "throttle", plan.throttle);
    return out;
}

static json_t *topic_defaults_of(const struct view *v)
{
    struct arena arena;
    arena_init(&arena);
    struct topic_retention r = view_default_retention(v, &arena);
    json_t *out = json_pack("{s:o, s:I, s:I}", "cleanup_policy", reply_string(r.cleanup_policy),
                            "retention_ms", (json_int_t)r.ms, "retention_bytes", (json_int_t)r.bytes);
    arena_fini(&arena);
    return out;
}

void overview_serve(struct monitor *m, struct http_call *call)
{
    time_ms now = node_wall(m->opts.node), since = now - HISTORY_MS;
    if (!reply_read_number(call, "since", INT64_MAX, &since))
        return;
    const struct view *v = view_of(m);
    json_t *out = json_pack("{s:i, s:s}", "node", m->config->id, "version", KRAFT_VERSION);
    set_number(out, "time", now);
    json_object_set_new(out, "cluster_id", reply_string(slice_str(m->server ? m->server->cluster_id : NULL)));
    json_object_update_new(out, health_problems(v));
    json_object_set_new(out, "survival", health_survival(v));
    json_object_set_new(out, "backup", health_backup(v));
    json_object_set_new(out, "totals", totals_of(v));
    json_object_set_new(out, "quorum", quorum_of(&v->round->quorum));
    json_object_set_new(out, "other_consoles", other_consoles(v));
    json_object_set_new(out, "plan", plan_of(v->image));
    json_object_set_new(out, "topic_defaults", topic_defaults_of(v));
    json_object_set_new(out, "traffic", traffic_since(&m->survey, since));
    set_number(out, "traffic_joined", m->survey.join.time);
    reply_json(call, 200, out);
}
