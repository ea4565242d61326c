// SPDX-License-Identifier: Apache-2.0
// Making the cluster that a plan describes: hosts, roles, properties, formatted disks.
#include "tests/sim/cluster/cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include "core/base/assert.h"
#include "storage/format/meta_properties.h"
#include "storage/journal/log_journal.h"
#include "tests/sim/cluster/cluster_priv.h"
#include "tests/sim/cluster/store.h"
#include "tests/sim/cluster/uneven.h"
#include "tests/sim/share.h"

// ---- properties -----------------------------------------------------------------------------------------
static void add_number(struct strbuf *b, const char *key, uint64_t value)
{
    if (value)
        strbuf_printf(b, "%s=%llu\n", key, (unsigned long long)value);
}

bool cluster_is_first_voter(const struct sim_node *n)
{
    return n->index < n->sim->plan->controllers;
}

static void add_quorum(struct strbuf *b, const struct sim *s)
{
    const struct plan *p = s->plan;
    strbuf_add_str(b, p->dynamic ? "controller.quorum.bootstrap.servers=" : "controller.quorum.voters=");
    for (unsigned i = 0; i < p->controllers; i++) {
        strbuf_add_str(b, i ? "," : "");
        if (!p->dynamic)
            strbuf_printf(b, "%u@", i + 1);
        strbuf_printf(b, "%c%u:%d", sim_host_letter(s), i, SIM_CONTROLLER_PORT);
    }
    strbuf_add_char(b, '\n');
}

// Short timeouts, and one offsets partition that rolls and is compacted every few seconds.
static void add_groups(struct strbuf *b, const struct plan *p)
{
    add_number(b, "group.min.session.timeout.ms", SIM_GROUP_SESSION_MS);
    add_number(b, "group.consumer.min.session.timeout.ms", SIM_GROUP_SESSION_MS);
    add_number(b, "group.consumer.session.timeout.ms", SIM_GROUP_SESSION_MS);
    add_number(b, "group.consumer.min.heartbeat.interval.ms", SIM_GROUP_HEARTBEAT_MS);
    add_number(b, "group.consumer.heartbeat.interval.ms", SIM_GROUP_HEARTBEAT_MS);
    add_number(b, "group.streams.min.session.timeout.ms", SIM_GROUP_SESSION_MS);
    add_number(b, "group.streams.session.timeout.ms", SIM_GROUP_SESSION_MS);
    add_number(b, "group.streams.num.standby.replicas", 1);
    strbuf_add_str(b,
                   "group.initial.rebalance.delay.ms=200\noffsets.topic.num.partitions=1\nlog.roll.ms=3000\n"
                   "log.cleaner.backoff.ms=1000\nlog.cleaner.min.cleanable.ratio=0.1\n");
}

static void add_transactions(struct strbuf *b, const struct plan *p)
{
    add_number(b, "transaction.max.timeout.ms", SIM_TXN_TIMEOUT_MS);
    add_number(b, "transaction.state.log.num.partitions", SIM_TXN_STATE_PARTITIONS);
    add_number(b, "transaction.state.log.min.isr", plan_stated_min_isr(p));
    add_number(b, "transaction.abort.timed.out.transaction.cleanup.interval.ms", 500);
}

// Short locks, a small window in every other run, and a state topic that is pruned every few seconds.
static void add_share_groups(struct strbuf *b, const struct plan *p)
{
    add_number(b, "group.share.min.session.timeout.ms", SIM_GROUP_SESSION_MS);
    add_number(b, "group.share.session.timeout.ms", SIM_GROUP_SESSION_MS);
    add_number(b, "group.share.min.heartbeat.interval.ms", SIM_GROUP_HEARTBEAT_MS);
    add_number(b, "group.share.heartbeat.interval.ms", SIM_GROUP_HEARTBEAT_MS);
    add_number(b, "group.share.min.record.lock.duration.ms", SIM_SHARE_LOCK_MS);
    add_number(b, "group.share.record.lock.duration.ms", SIM_SHARE_LOCK_MS);
    if (!p->retries_jobs)
        add_number(b, "group.share.delivery.count.limit", SIM_SHARE_DELIVERY_LIMIT);
    add_number(b, "group.share.partition.max.record.locks", p->seed % 2 ? 100 : 2000);
    add_number(b, "share.coordinator.state.topic.min.isr", plan_stated_min_isr(p));
    strbuf_add_str(b, "errors.deadletterqueue.topic.name.prefix=" SIM_SHARE_DEAD_LETTERS "\n"
                      "share.coordinator.state.topic.num.partitions=2\n"
                      "share.coordinator.snapshot.update.records.per.snapshot=20\n"
                      "share.coordinator.cold.partition.snapshot.interval.ms=3000\n"
                      "share.coordinator.state.topic.prune.interval.ms=3000\n");
}

// Short pauses, and in every other run the smallest cache.
static void add_tiering(struct strbuf *b, const struct plan *p)
{
    strbuf_printf(b, "log.local.retention.ms=%u\n", p->local_ms);
    add_number(b, "kraft.remote.cache.bytes", p->seed % 2 ? 1 << 20 : 0);
    strbuf_add_str(b,
                   "remote.log.storage.system.enable=true\nrsm.config.storage.root=" SIM_STORE_ROOT "\n"
                   "remote.log.manager.task.interval.ms=500\nkraft.remote.log.sweep.interval.ms=5000\n"
                   "remote.log.manager.task.retry.backoff.ms=100\nkraft.remote.log.presence.interval.ms=500\n"
                   "remote.log.manager.task.retry.backoff.max.ms=1000\nremote.fetch.max.wait.ms=10\n");
}

void cluster_write_properties(struct sim_node *n)
{
    const struct plan *p = n->sim->plan;
    struct node_listeners l = {.id = n->id,
                               .host = world_host_name(n->host),
                               .broker = (n->roles & SIM_BROKER) != 0,
                               .controller = (n->roles & SIM_CONTROLLER) != 0,
                               .broker_port = SIM_BROKER_PORT,
                               .controller_port = SIM_CONTROLLER_PORT,
                               .dirs_count = n->dirs_count};
    struct strbuf *b = &n->properties;
    strbuf_clear(b);
    format_properties(b, &l);
    add_quorum(b, n->sim);
    if (p->lone_broker)
        strbuf_printf(b, "broker.rack=%s\n", n->id == (node_id)p->lone_broker ? "b" : "a");
    add_number(b, "controller.quorum.election.timeout.ms", p->election_ms);
    add_number(b, "metadata.log.max.record.bytes.between.snapshots", p->snapshot_bytes);
    add_number(b, "metadata.log.max.snapshot.interval.ms", p->snapshot_ms);
    add_number(b, "broker.session.timeout.ms", p->session_ms);
    add_number(b, "broker.heartbeat.interval.ms", p->heartbeat_ms);
    add_number(b, "replica.lag.time.max.ms", p->lag_ms);
    // Beside a raised timeout, the key would also turn a quick path back on.
    if (!p->has_grace && p->election_ms <= 1000 && p->session_ms <= 9000 && p->lag_ms <= 30000)
        add_number(b, "kraft.failover.silence.ms", 250);
    add_number(b, "leader.imbalance.check.interval.seconds", p->balance_s);
    add_number(b, "kraft.autopilot.interval.ms", p->autopilot_ms);
    add_number(b, "kraft.autopilot.dead.after.ms", p->dead_after_ms);
    if (!plan_syncs_by_default(p))
        strbuf_add_str(b, "log.flush.interval.messages=9223372036854775807\n");
    // Without the key, a plan with `min-isr 1` and three replicas would have a minimum of 2.
    if (!p->grows)
        add_number(b, "min.insync.replicas", plan_has_group(p) || plan_has_transactions(p) ? p->min_isr : 1);
    if (plan_has_transactions(p))
        add_transactions(b, p);
    if (plan_has_group(p) || plan_has_transactions(p))
        add_groups(b, p);
    if (plan_has_share_group(p))
        add_share_groups(b, p);
    if (p->snapshot_bytes) // what snapshots made superfluous goes soon, so that those who lag load one
        strbuf_add_str(b, "metadata.max.retention.ms=1000\n");
    add_number(b, "kraft.log.sync.point.interval.ms", 6000);
    add_number(b, "kraft.log.journal.bytes", JOURNAL_BYTES_MIN << p->seed % 3); // so that it wraps and fills
    add_number(b, "kraft.log.scrub.interval.ms", 7000);                         // several passes in a run
    add_number(b, "log.retention.check.interval.ms", p->tiered ? 1000 : 5000);
    if (p->backfills) // a sweep comes between most batches and their retries
        strbuf_add_str(b,
                       "producer.id.expiration.ms=21600000\nproducer.id.expiration.check.interval.ms=500\n");
    static const unsigned undo_ms[] = {3600000, 0, 3000};
    strbuf_printf(b, "kraft.undo.ms=%u\n", undo_ms[p->mistakes ? 0 : p->seed / 3 % 3]);
    if (p->tiered)
        add_tiering(b, p);
    strbuf_add_str(b, "auto.create.topics.enable=false\nlog.index.interval.bytes=512\n"
                      "log.segment.delete.delay.ms=2000\n");
}

// ---- disks ----------------------------------------------------------------------------------------------
void cluster_draw_dirs(struct sim_node *n)
{
    for (unsigned i = 0; i < n->dirs_count; i++) {
        memset(&n->dirs[i], 0, sizeof n->dirs[i]);
        n->dirs[i].b[0] = 7;
        n->dirs[i].b[6] = 0x40; // a random id of version 4 in form
        n->dirs[i].b[8] = 0x80;
        n->dirs[i].b[12] = (uint8_t)n->disk_number;
        n->dirs[i].b[13] = (uint8_t)(i + 1);
        n->dirs[i].b[15] = (uint8_t)n->id;
    }
}

struct format_call {
    struct sim_node *node;
    const struct quorum_voter *voters;
    uint32_t count;
};

#define SHARE_CONFIGS_MAX 3

// Keys and values in turn. A group that retries its jobs sets no key that has the default.
static void list_share_configs(const struct plan *p, const char **out)
{
    *out++ = "share.auto.offset.reset";
    *out++ = "earliest";
    if (!p->retries_jobs) {
        *out++ = "errors.deadletterqueue.topic.name";
        *out++ = SIM_SHARE_DEAD_LETTERS;
    }
    if (!p->retries_jobs || !sim_share_reads_committed(p)) {
        *out++ = "share.isolation.level";
        *out = sim_share_reads_committed(p) ? "read_committed" : "read_uncommitted";
    }
}

static void format_disk(void *data)
{
    struct format_call *c = data;
    struct sim_node *n = c->node;
    struct errmsg msg = {.text = ""};
    const char *share_configs[2 * SHARE_CONFIGS_MAX + 1] = {0};
    list_share_configs(n->sim->plan, share_configs);
    struct node_format f = {.id = n->id,
                            .cluster_id = sim_cluster_id(n->sim),
                            .dirs_count = n->dirs_count,
                            .controller = (n->roles & SIM_CONTROLLER) != 0,
                            .dynamic = n->sim->plan->dynamic,
                            .elr = n->sim->plan->elr,
                            .consumer_protocol = plan_is_replicated(n->sim->plan),
                            .streams = plan_has_streams_group(n->sim->plan),
                            .transaction_version = (int16_t)n->sim->plan->transaction_version,
                            .share_group = plan_has_share_group(n->sim->plan) ? SIM_SHARE_GROUP : NULL,
                            .share_configs = share_configs,
                            .autopilot = n->sim->plan->balances ? "balance" : "heal",
                            .voters = c->voters,
                            .voters_count = c->count};
    memcpy(f.dirs, n->dirs, sizeof f.dirs);
    int err = format_node_dirs(world_host_fs(n->host), &f, &msg);
    MUST(err == 0);
}

void cluster_format_node(struct sim_node *n)
{
    struct sim_cluster *c = n->sim->cluster;
    const struct plan *p = n->sim->plan;
    struct format_call f = {.node = n};
    struct quorum_voter *voters = calloc(p->controllers + 1u, sizeof *voters);
    MUST(voters != NULL);
    if (p->dynamic && !n->joins_later) {
        for (unsigned i = 0; i < p->controllers; i++)
            voters[i] = format_voter(c->nodes[i]->id, c->nodes[i]->dirs[0],
                                     world_host_name(c->nodes[i]->host), SIM_CONTROLLER_PORT);
        f.voters = voters;
        f.count = p->controllers;
    }
    struct node *node = world_boot(n->host);
    bool alive = world_call(node, format_disk, &f);
    MUST(alive);
    world_crash(n->host, false);
    free(voters);
}

static void rename_dirs(void *data)
{
    struct sim_node *n = data;
    struct errmsg msg = {.text = ""};
    struct vfs *fs = world_host_fs(n->host);
    for (unsigned i = 0; i < n->dirs_count; i++) {
        struct meta_properties props;
        if (meta_properties_read(fs, format_dir_path(i), &props, &msg) != 0)
            continue; // it was lost with the rest of that directory
        props.id = n->id;
        (void)meta_properties_write(fs, format_dir_path(i), &props, &msg);
    }
}

void cluster_rename_disk(struct sim_node *n)
{
    (void)world_call(world_boot(n->host), rename_dirs, n);
    world_crash(n->host, false);
}

// ---- nodes ----------------------------------------------------------------------------------------------
struct sim_node *cluster_add_node(struct sim_cluster *c, int roles)
{
    if (c->count == CLUSTER_NODES_MAX)
        return NULL;
    struct sim_node *n = calloc(1, sizeof *n);
    MUST(n != NULL);
    char name[16];
    n->sim = c->sim;
    n->index = c->count;
    n->id = (node_id)c->count + 1;
    n->roles = roles;
    (void)snprintf(name, sizeof name, "%c%u", sim_host_letter(c->sim), n->index);
    n->host = world_host_new(c->sim->world, name);
    world_host_set_zone(n->host, 1 + (n->index % PLAN_ZONES));
    n->dirs_count = roles & SIM_BROKER ? c->sim->plan->log_dirs : 1;
    MUST(n->dirs_count >= 1 && n->dirs_count <= FORMAT_DIRS_MAX);
    c->nodes[c->count++] = n;
    return n;
}

struct sim_cluster *sim_cluster_new(struct sim *s)
{
    const struct plan *p = s->plan;
    struct sim_cluster *c = calloc(1, sizeof *c);
    MUST(c != NULL && p->controllers >= 1 && (p->dynamic || p->observers == 0));
    c->sim = s;
    s->cluster = c;
    for (unsigned i = 0; i < p->controllers + p->observers; i++) {
        struct sim_node *n = cluster_add_node(c, SIM_CONTROLLER | (p->combined ? SIM_BROKER : 0));
        n->joins_later = !cluster_is_first_voter(n);
    }
    for (unsigned i = 0; i < p->brokers; i++)
        (void)cluster_add_node(c, SIM_BROKER);
    c->planned = c->count;
    s->store = p->tiered ? sim_store_new(s) : NULL;
    for (unsigned i = 0; i < c->count; i++) {
        c->nodes[i]->wanted = true;
        cluster_draw_dirs(c->nodes[i]);
        cluster_write_properties(c->nodes[i]);
        sim_uneven_disk(c->nodes[i], true);
    }
    for (unsigned i = 0; i < c->count; i++)
        cluster_format_node(c->nodes[i]);
    world_set_death(s->world, cluster_on_death, c);
    return c;
}

void sim_cluster_free(struct sim_cluster *c)
{
    world_set_death(c->sim->world, NULL, NULL);
    for (unsigned i = 0; i < c->count; i++) {
        struct sim_node *n = c->nodes[i];
        if (n->booted)
            world_crash(n->host, false);
        if (n->saved)
            world_disk_free(c->sim->world, n->saved);
        strbuf_fini(&n->properties);
        free(n);
    }
    sim_store_free(c->sim->store);
    c->sim->store = NULL;
    c->sim->cluster = NULL;
    free(c);
}

unsigned sim_cluster_count(const struct sim_cluster *c)
{
    return c->count;
}

struct sim_node *sim_cluster_node(struct sim_cluster *c, unsigned i)
{
    return i < c->count ? c->nodes[i] : NULL;
}

struct sim_node *sim_cluster_host_node(struct sim_cluster *c, const struct world_host *h)
{
    for (unsigned i = 0; i < c->count; i++)
        if (c->nodes[i]->host == h)
            return c->nodes[i];
    return NULL;
}
