// SPDX-License-Identifier: Apache-2.0
// Paces the autopilot: observes on every tick, decides on a pool, and applies the result in the queue.
//
// One decision is under way at a time. One that ends in another term is dropped.
#include "core/server/active/autopilot_host.h"

#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/config/server_config.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/partition/image_configs.h"

#define EARLY_RETRY_MS 2000 // at most, while reports are due
#define STEP_MS_MAX 1000    // several ticks
#define LOOKS_PER_TIMEOUT 4 // at least, so that a short timeout is kept without a short interval

struct pilot_op {
    struct controller_op op; // first member
    const char *line;        // that it has added to the history
};

// A controller of Apache Kafka stores any value for these keys.
static int64_t read_number(const struct config_chain *chain, const char *name)
{
    const struct config_key *key = config_find(CONFIG_KIND_BROKER, slice_str(name));
    struct config_answer answer;
    struct errmsg why;
    config_resolve(chain, key, slice_str(name), &answer);
    bool valid = config_check_entry(CONFIG_KIND_BROKER, true, slice_str(name), answer.value, &why) == 0;
    return config_resolve_long(valid ? chain : &(struct config_chain){.file = chain->file},
                               CONFIG_KIND_BROKER, name);
}

static struct autopilot_settings read_settings(struct controller_node *cn)
{
    const struct server_config *config = cn->opts.config;
    struct config_chain chain =
        image_configs(cn->committed, &config->values, config->id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    return (struct autopilot_settings){
        .interval_ms = read_number(&chain, "kraft.autopilot.interval.ms"),
        .dead_after_ms = read_number(&chain, "kraft.autopilot.dead.after.ms"),
        .throttle = read_number(&chain, "kraft.autopilot.throttled.rate"),
        .high_percent = (int32_t)read_number(&chain, "kraft.autopilot.disk.high.percent"),
        .step_ms_max = STEP_MS_MAX,
        .returns_leaders =
            config->auto_rebalance &&
            config_values_get(&config->values, "leader.imbalance.check.interval.seconds").len == 0};
}

static void free_decision(struct autopilot_decision **d)
{
    if (*d)
        autopilot_decision_fini(*d);
    mem_free(*d);
    *d = NULL;
}

static void publish(const struct autopilot_host *h)
{
    struct controller_stats *stats = h->node->stats;
    if (!stats)
        return;
    const struct autopilot_decision *d = h->last;
    int64_t blocked = 0;
    for (int32_t i = 0; d && i < d->waits_count; i++)
        blocked += d->waits[i].blocked;
    stats->autopilot_blocked = blocked;
    stats->autopilot_proposed = d && !d->acts ? d->moves.count + d->transfers_count : 0;
}

static void forget(struct autopilot_host *h)
{
    autopilot_watch_clear(&h->watch);
    free_decision(&h->last);
    h->next_decision = 0;
    h->voter = (struct voter_replacement){.busy = h->voter.busy};
    publish(h);
}

struct autopilot_host *autopilot_host_of(struct controller_node *cn)
{
    struct autopilot_host *h = cn->autopilot;
    if (h->term != quorum_term(cn->quorum)) {
        h->term = quorum_term(cn->quorum);
        h->settings = read_settings(cn);
        forget(h);
    }
    return h;
}

// ---- operations ----

static void apply(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct autopilot_decision *d = op->node->autopilot->last;
    ((struct pilot_op *)op)->line = d ? autopilot_apply(c, d, records) : NULL;
}

static void applied(struct controller_op *op)
{
    struct controller_node *cn = op->node;
    struct autopilot_host *h = cn->autopilot;
    const char *line = ((struct pilot_op *)op)->line;
    if (op->committed && line) {
        log_info(cn->opts.log, "autopilot", "made a decision", "decision=%s", line);
        if (cn->stats && h->last && h->last->acts)
            metric_add_owned(&cn->stats->autopilot_moves,
                             (uint64_t)h->last->moves.count + (uint64_t)h->last->transfers_count);
    }
    if (h->last && h->last->acts && h->last->transfers_count > 0) { // they go out with the next responses
        h->watch.settled_since = h->watch.clock_ms;
        h->next_decision = h->watch.clock_ms + AUTOPILOT_STALE * h->settings.interval_ms;
    }
    h->applying = false;
    controller_op_free(op);
}

static void return_leaders(struct controller_op *op, struct controller *c, struct record_list *records)
{
    struct autopilot_host *h = op->node->autopilot;
    (void)autopilot_return_leaders(c, &h->watch, &h->settings, records);
}

// ---- decisions ----

static void decide_work(struct node_job *job)
{
    struct autopilot_host *h = LIST_ENTRY(job, struct autopilot_host, job);
    mono_us began = node_clock(h->node->opts.node);
    autopilot_decide(h->running);
    h->running->took_ms = (int32_t)((node_clock(h->node->opts.node) - began) / 1000);
}

static void dispose_work(struct node_job *job)
{
    free_decision(&LIST_ENTRY(job, struct autopilot_host, disposal)->retired);
}

// A decision holds its image. After the loss of a zone it is the last to hold a million former partitions,
// and freeing those would pause the loop. The pool has one thread, so this job ends before the next decision
// does.
static void retire_last(struct autopilot_host *h)
{
    h->retired = h->last;
    h->disposal = (struct node_job){.work = dispose_work};
    node_pool_run(h->pool, &h->disposal);
}

static void decide_done(struct node_job *job)
{
    static const struct controller_op_type type = {.name = "autopilot", .decide = apply, .reply = applied};
    struct autopilot_host *h = LIST_ENTRY(job, struct autopilot_host, job);
    struct controller_node *cn = h->node;
    if (cn->stopping || cn->state != CONTROLLER_SERVING || autopilot_host_of(cn)->term != h->running_term) {
        free_decision(&h->running);
        return;
    }
    retire_last(h);
    h->last = h->running;
    h->running = NULL;
    autopilot_learn(&h->watch, h->last);
    if (h->last->early && h->next_decision > h->watch.clock_ms + EARLY_RETRY_MS)
        h->next_decision = h->watch.clock_ms + EARLY_RETRY_MS;
    publish(h);
    h->applying = true;
    controller_node_submit(cn, controller_op_new(cn, &type, sizeof(struct pilot_op)));
}

static void start_decision(struct autopilot_host *h)
{
    struct controller c;
    int64_t pause = h->settings.dead_after_ms / LOOKS_PER_TIMEOUT;
    controller_node_context(h->node, NULL, &c);
    h->next_decision =
        h->watch.clock_ms + (pause < h->settings.interval_ms ? pause : h->settings.interval_ms);
    h->running = mem_alloc(sizeof *h->running);
    h->running_term = h->term;
    autopilot_prepare(h->running, &c, &h->watch, &h->settings);
    h->job = (struct node_job){.work = decide_work, .done = decide_done, .loop = h->node->opts.loop};
    node_pool_run(h->pool, &h->job);
}

static bool has_displaced_leaders(const struct autopilot_host *h)
{
    for (int32_t i = 0; i < h->watch.brokers_count; i++)
        if (h->watch.clock_ms - h->watch.brokers[i].displaced_since >=
            AUTOPILOT_LEADERS * h->settings.interval_ms)
            return true;
    return false;
}

void autopilot_host_tick(struct controller_node *cn)
{
    static const struct controller_op_type leaders = {
        .name = "return leaders", .decide = return_leaders, .reply = controller_op_free};
    struct autopilot_host *h = autopilot_host_of(cn);
    if (cn->state != CONTROLLER_SERVING) {
        forget(h);
        return;
    }
    h->settings = read_settings(cn);
    autopilot_observe(&h->watch, cn->committed, &h->settings, node_now(cn->opts.loop));
    bool outdated = h->last && !autopilot_settings_hold(h->last, cn->committed);
    if (!h->running && !h->applying && (outdated || h->watch.clock_ms >= h->next_decision))
        start_decision(h);
    if (h->settings.returns_leaders && has_displaced_leaders(h) && list_is_empty(&cn->batches))
        controller_node_submit(cn, controller_op_new(cn, &leaders, sizeof(struct pilot_op)));
    voter_replacement_step(h);
}

struct autopilot_host *autopilot_host_create(struct controller_node *cn)
{
    struct autopilot_host *h = mem_alloc(sizeof *h);
    *h = (struct autopilot_host){.node = cn, .pool = pool_create(cn->opts.node, POOL_AUTOPILOT), .term = -1};
    return h;
}

void autopilot_host_free(struct autopilot_host *h)
{
    free_decision(&h->running);
    free_decision(&h->last);
    free_decision(&h->retired);
    autopilot_watch_clear(&h->watch);
    mem_free(h);
}
