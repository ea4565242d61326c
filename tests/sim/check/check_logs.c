// SPDX-License-Identifier: Apache-2.0
// logs-match-metadata: when all is calm, a broker's directories hold the logs of its partitions and no
// others: what was deleted is gone or set aside, and what is there is of the topic that bears the name now
// and goes by its configs.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/metadata/image.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/server_priv.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/format.h"

#define NAME "logs-match-metadata"

struct logs {
    struct sim *sim;
    const struct sim_node *node; // that is looked at
    const char *dir;             // and which of its directories
};

static void *make(struct sim *s)
{
    struct logs *l = calloc(1, sizeof *l);
    MUST(l != NULL);
    l->sim = s;
    return l;
}

// The topic id in partition.metadata; false: there is none that can be trusted. That file has no checksum: a
// bit of the id may rot after the node has read it.
static bool read_id(const struct logs *l, const char *name, struct uuid *out)
{
    static const char key[] = "topic_id: ";
    char path[400];
    (void)snprintf(path, sizeof path, "%s/%s/partition.metadata", l->dir, name);
    struct slice text = vfs_faulty_peek(world_host_disk(l->node->host), path, false);
    if (vfs_faulty_is_rotten(world_host_disk(l->node->host), path))
        return false;
    for (size_t i = 0; i + sizeof key - 1 + UUID_TEXT_BYTES - 1 <= text.len; i++)
        if (memcmp(text.data + i, key, sizeof key - 1) == 0)
            return uuid_parse(slice_of(text.data + i + sizeof key - 1, UUID_TEXT_BYTES - 1), out);
    return false;
}

static void check_name(void *data, const char *name)
{
    struct logs *l = data;
    const struct image *img = sim_reference_image(sim_checks_reference(l->sim->checks));
    const char *dash = strrchr(name, '-');
    char *end = NULL;
    if (name[0] == '.' || strchr(name, '.') || !dash || dash == name || strncmp(name, "__", 2) == 0)
        return; // a file, or set aside: TOPIC-N.UUID-delete, TOPIC-N.UUID-stray
    long index = strtol(dash + 1, &end, 10);
    if (*end || end == dash + 1)
        return;
    const struct image_topic *t = image_topic_named(img, slice_of(name, (size_t)(dash - name)));
    const struct image_partition *p = t ? topic_partition(t, (partition_id)index) : NULL;
    if (!p || !partition_has_replica(p, l->node->id))
        sim_fail(l->sim, NAME, "node %d has a log %s/%s, but %s", l->node->id, l->dir, name,
                 t ? "is no replica of it" : "there is no such topic");
    struct uuid id;
    if (read_id(l, name, &id) && !uuid_equal(id, topic_id(t)))
        sim_fail(l->sim, NAME, "the log %s/%s of node %d is of an older topic of that name", l->dir, name,
                 l->node->id);
}

// In a directory that is offline nothing can be set aside before the next start.
static bool is_offline(const struct sim_node *n, const char *dir)
{
    const struct broker *b = &n->server->broker;
    for (unsigned i = 0; b->replicas && i < b->settings.log_dirs_count; i++)
        if (strcmp(b->settings.log_dirs[i], dir) == 0)
            return !replica_manager_dir_is_online(b->replicas, i);
    return false;
}

// What is in force at a partition is what the image says, and its log knows since when its leader leads.
static void check_partition(struct logs *l, const struct partition *p, const struct topic_rules *r,
                            const char *topic)
{
    const struct log_config *is = p->rules->log, *said = r->log;
    if (is->retention_ms != said->retention_ms || is->segment_ms != said->segment_ms ||
        is->index_interval_bytes != said->index_interval_bytes || is->flush_ms != said->flush_ms ||
        is->file_delete_delay_ms != said->file_delete_delay_ms ||
        p->rules->batches.batch_bytes_max != r->batches.batch_bytes_max)
        sim_fail(l->sim, NAME, "%s-%d at node %d goes by configs that are no more", topic, p->index,
                 l->node->id);
    bool leads = p->state.role == REPLICA_LEADER && p->log && !log_dir_is_offline(plog_dir(p->log));
    if (leads && plog_is_loaded(p->log) && plog_last_epoch(p->log) != p->state.epoch)
        sim_fail(l->sim, NAME, "node %d leads %s-%d in epoch %d, its log knows of epoch %d", l->node->id,
                 topic, p->index, p->state.epoch, plog_last_epoch(p->log));
}

static void check_partitions(struct logs *l)
{
    const struct image *img = sim_reference_image(sim_checks_reference(l->sim->checks));
    const struct broker *b = &l->node->server->broker;
    for (const struct image_topic *t = image_topic_next(img, NULL); t; t = image_topic_next(img, t)) {
        const struct topic_replicas *here = hmap_get_uuid(&b->replicas->topics, topic_id(t));
        struct topic_rules *r = topic_rules_make(img, &b->settings, topic_name(t));
        char name[64];
        (void)snprintf(name, sizeof name, SLICE_FMT, SLICE_ARG(topic_name(t)));
        for (int32_t i = 0; here && i < here->slots_count; i++)
            if (here->slots[i])
                check_partition(l, here->slots[i], r, name);
        topic_rules_unref(r);
    }
}

static void at_end(void *state)
{
    struct logs *l = state;
    for (unsigned i = 0; i < sim_cluster_count(l->sim->cluster); i++) {
        struct sim_node *n = sim_cluster_node(l->sim->cluster, i);
        if (!(n->roles & SIM_BROKER) || !n->server || n->stopped || !n->running)
            continue;
        l->node = n;
        for (unsigned k = 0; k < n->dirs_count; k++) {
            l->dir = format_dir_path(k);
            if (!is_offline(n, l->dir))
                vfs_faulty_peek_names(world_host_disk(n->host), l->dir, false, check_name, l);
        }
        if (n->server->broker_ready && n->server->broker.replicas)
            check_partitions(l);
    }
}

const struct sim_checker check_logs = {
    .name = NAME,
    .what =
        "when all is calm, a broker holds the logs of its partitions and no others, by the configs of now",
    .make = make,
    .at_end = at_end,
    .drop = free,
};
