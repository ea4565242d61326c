// SPDX-License-Identifier: Apache-2.0
// Has the latency reports observed once a second, and queues and logs what core/controller/demotion/ decides.
#include "core/config/check.h"
#include "core/config/key.h"
#include "core/config/server_config.h"
#include "core/controller/demotion/demotions.h"
#include "core/metadata/release.h"
#include "core/server/active/controller_node_priv.h"

#define MODE_KEY "kraft.demotion.mode"
#define OBSERVE_US (1000000 - (CONTROLLER_TICK_MS * 500)) // a second, to the nearest tick

struct demotion_op {
    struct controller_op op; // first member
    struct image *before;    // one reference; NULL until it is decided
};

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    struct demotion_op *d = (struct demotion_op *)op;
    image_unref(d->before);
    d->before = image_ref(c->image);
    demotions_decide(c, records);
}

static void log_change(struct log_sink *log, const struct image_broker *b, struct demotion before,
                       struct demotion after)
{
    static const char *const stages[] = {[DEMOTION_RETURNED] = "a demotion has ended",
                                         [DEMOTION_REJOINED] = "a demoted broker may rejoin the ISRs",
                                         [DEMOTION_PROBATION] =
                                             "a demoted broker keeps pace, and is on probation"};
    char dir[UUID_TEXT_BYTES] = "all";
    bool widens = !uuid_equal(before.cause.dir, after.cause.dir);
    if (after.state == DEMOTION_MAINTENANCE || (after.state == before.state && !widens))
        return;
    if (!uuid_is_zero(after.cause.dir))
        uuid_format(after.cause.dir, dir);
    bool begins = demotion_moves_leaders(after.state) &&
                  (!demotion_moves_leaders(before.state) || after.relapses > before.relapses || widens);
    const char *worse = before.state == DEMOTION_REJOINED ? "a demoted broker leaves the ISRs"
                                                          : "a demoted broker is slow again";
    if (begins || demotion_has_fault(after.state))
        log_warn(log, "controller", begins ? "broker demoted" : worse,
                 "broker=%d step=%d reason=%s resource=%s log_dir=%s took_ms=%d usual_ms=%d relapses=%d",
                 b->id, demotion_has_fault(after.state) ? 2 : 1,
                 after.state == DEMOTION_HUNG ? "hung" : "slow", slow_resource_name(after.cause.resource),
                 dir, after.cause.took_ms, after.cause.usual_ms, after.relapses);
    else if (demotion_moves_leaders(after.state))
        log_info(log, "controller", stages[after.state], "broker=%d next_stage_in_s=%d", b->id,
                 demotion_stage_s(&after, b));
    else if (demotion_moves_leaders(before.state))
        log_info(log, "controller", stages[DEMOTION_RETURNED], "broker=%d", b->id);
}

static void reply(struct controller_op *op)
{
    struct demotion_op *d = (struct demotion_op *)op;
    struct controller_node *cn = op->node;
    const struct image *after = op->committed && d->before ? cn->latest : NULL;
    for (const struct image_broker *b = NULL; after && (b = image_broker_next(after, b)) != NULL;)
        log_change(cn->opts.log, b, demotion_of(d->before, b->id), demotion_of(after, b->id));
    cn->demoting = false;
    image_unref(d->before);
    controller_op_free(op);
}

static enum demotion_mode mode_of(const struct controller_node *cn)
{
    const struct server_config *config = cn->opts.config;
    if (!config || !cn->committed || cluster_runs_kafka(cn->committed))
        return DEMOTION_MODE_ADVISE;
    struct slice mode =
        image_config_value(cn->committed, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), SLICE_LIT(MODE_KEY));
    if (mode.len == 0)
        mode = config_values_get(&config->values, MODE_KEY);
    if (mode.len > 0 ? slice_equal_str(config_trim(mode), "demote") : config->quick_isr_ms > 0)
        return DEMOTION_MODE_DEMOTE;
    return slice_equal_str(config_trim(mode), "leaders") ? DEMOTION_MODE_LEADERS : DEMOTION_MODE_ADVISE;
}

static void publish_backlogs(const struct controller *c, struct controller_stats *stats)
{
    int32_t count = 0;
    broker_id id;
    for (int32_t at = 0; count < DEMOTED_STATS_MAX && demotion_next(c->image, &at, &id);) {
        const struct image_broker *b = image_broker(c->image, id);
        if (!image_broker_active(b) || !broker_is_demoted(c->image, id))
            continue;
        const struct broker_backlog *backlog = &latency_seen(c->sessions, b)->backlog;
        struct demoted_stats *row = &stats->demoted[count++];
        row->broker = id;
        row->behind_bytes = backlog->bytes;
        row->stop_ms = !backlog->is_whole && backlog->stop_ms == 0 ? -1 : backlog->stop_ms;
    }
    stats->demoted_count = count;
}

void controller_node_review_latency(struct controller_node *cn)
{
    static const struct controller_op_type type = {
        .name = "demote brokers", .decide = decide, .reply = reply, .unconfirmed = true};
    if (node_now(cn->opts.loop) < cn->sessions.latency.due)
        return;
    cn->sessions.latency.due = node_now(cn->opts.loop) + OBSERVE_US;
    cn->sessions.latency.mode = mode_of(cn);
    if (cn->state != CONTROLLER_SERVING)
        return;
    struct arena arena;
    struct controller c;
    arena_init(&arena);
    controller_node_context(cn, &arena, &c);
    c.image = cn->latest;
    bool has_work = demotions_observe(&c);
    if (cn->stats)
        publish_backlogs(&c, cn->stats);
    arena_fini(&arena);
    if (!has_work || cn->demoting)
        return;
    cn->demoting = true;
    controller_node_submit(cn, controller_op_new(cn, &type, sizeof(struct demotion_op)));
}
