// SPDX-License-Identifier: Apache-2.0
// What checkers and executor may see of the nodes from outside.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/metadata/image.h"
#include "core/server/controller_client/metadata_follower_priv.h"
#include "core/server/broker/fetch_session.h"
#include "core/server/tier/cache/remote_cache_priv.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/request/request_conn.h"
#include "raft/quorum_impl.h"
#include "storage/log/log_impl.h"
#include "tests/sim/cluster/cluster_priv.h"

const struct image *sim_node_image(struct sim_node *n)
{
    if (!n->server || n->superseded)
        return NULL;
    if (n->roles & SIM_CONTROLLER)
        return sim_node_quorum(n) ? controller_node_image(n->server->controller) : NULL;
    return n->server->published;
}

log_offset sim_node_answers_from(const struct sim_node *n)
{
    log_offset lowest = INT64_MAX;
    if (!n->server || !n->server->broker_ready)
        return -1;
    for (unsigned i = 0; i < n->server->data_loops_count; i++) {
        const struct image *image = n->server->broker.loops[i].image;
        log_offset has = image ? image_offset(image) : -1;
        lowest = has < lowest ? has : lowest;
    }
    return lowest;
}

struct quorum *sim_node_quorum(struct sim_node *n)
{
    return n->server && n->server->controller && !n->superseded
               ? controller_node_quorum(n->server->controller)
               : NULL;
}

struct sim_node *sim_cluster_active(struct sim_cluster *c)
{
    struct sim_node *best = NULL;
    for (unsigned i = 0; i < c->count; i++) {
        struct sim_node *n = c->nodes[i];
        if (!sim_node_quorum(n) || !controller_node_is_serving(n->server->controller))
            continue;
        // A deposed one whose disk hangs has the new term, and has not stopped serving.
        const struct quorum *q = sim_node_quorum(n);
        if (!best || quorum_term(q) + (quorum_leader(q) == n->id) > quorum_term(sim_node_quorum(best)))
            best = n;
    }
    return best;
}

static unsigned segments_of(const struct partition_log *log)
{
    return log && log->loaded ? log->loaded->count : 1;
}

// Chunks and tables of remote reads, which go after minutes without a reader. A chunk holds a file.
static unsigned cached_spans(const struct sim_node *n)
{
    const struct remote_cache *c = n->server && n->server->broker_ready ? n->server->broker.env.remote : NULL;
    return c ? (unsigned)hmap_count(&c->entries) : 0;
}

// The directories also list the logs of replicas that wait for their retirement.
unsigned sim_node_segments(const struct sim_node *n)
{
    if (!n->server || !n->server->broker_ready || !n->server->broker.replicas)
        return 0;
    unsigned count = cached_spans(n);
    const struct replica_manager *m = n->server->broker.replicas;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (!m->dirs[i].dir)
            continue;
        LIST_FOR_EACH(it, &m->dirs[i].dir->logs)
        {
            count += segments_of(LIST_ENTRY(it, struct partition_log, link));
        }
    }
    return count;
}

static void drop_pools(void *data)
{
    struct server *s = data;
    for (unsigned i = 0; s->broker_ready && i < s->data_loops_count; i++)
        request_loop_fini(&s->broker.loops[i].requests);
    if (s->controller)
        request_loop_fini(&s->controller_requests);
}

// Logs that were used since the start: each segment and producer in memory.
static unsigned used_logs(const struct server *s)
{
    const struct hmap *topics = &s->broker.replicas->topics;
    unsigned count = 0;
    for (size_t i = 0; i < topics->cap; i++) {
        const struct topic_replicas *t = topics->slots[i].value;
        for (int32_t k = 0; t && k < t->slots_count; k++) {
            const struct partition_log *log = t->slots[k] ? t->slots[k]->log : NULL;
            const struct log_loaded *l = log ? log->loaded : NULL;
            count += l ? 2 + l->count + (l->producers ? producer_states_count(l->producers) : 0) : 0;
        }
    }
    return count;
}

// Deleted logs that the checkpoints of the start, or the present ones, still name.
static unsigned deleted_logs(const struct replica_manager *m)
{
    size_t count = 0;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        const struct log_dir *d = m->dirs[i].dir;
        size_t present = (size_t)m->dirs[i].partitions;
        count += d ? d->gone.count + (d->saved.count > present ? d->saved.count - present : 0) : 0;
    }
    return (unsigned)count;
}

static void count_cutoff_file(void *count, const char *name)
{
    *(unsigned *)count += strstr(name, ".cutoff") != NULL;
}

static unsigned cutoff_files(struct sim_node *n)
{
    if (!n->server || !n->server->broker_ready)
        return 0;
    const struct hmap *topics = &n->server->broker.replicas->topics;
    unsigned count = 0;
    for (size_t i = 0; i < topics->cap; i++) {
        const struct topic_replicas *t = topics->slots[i].value;
        for (int32_t k = 0; t && k < t->slots_count; k++) {
            char dir[LAYOUT_PATH_BYTES];
            if (!t->slots[k] || !t->slots[k]->log)
                continue;
            plog__dir(t->slots[k]->log, dir);
            vfs_faulty_peek_names(world_host_disk(n->host), dir, false, count_cutoff_file, &count);
        }
    }
    return count;
}

static unsigned kept(struct sim_node *n)
{
    const struct quorum *q = sim_node_quorum(n);
    const struct mlog *m = q ? q->log_store : NULL;
    unsigned count = m ? (unsigned)(mlog_last_index(m) + 1 - mlog_first_index(m)) : 0;
    if (!n->server || !n->server->broker_ready)
        return count;
    for (const struct pending_deletion *d = n->server->broker.replicas->pending_deletions; d; d = d->next)
        count++;
    count += used_logs(n->server) + deleted_logs(n->server->broker.replicas) + cached_spans(n);
    // Each session has an entry for each partition that was asked for, be it gone meanwhile.
    return count + (unsigned)fetch_sessions_count(n->server->broker.sessions) +
           (unsigned)fetch_sessions_partitions(n->server->broker.sessions);
}

static unsigned busy_sessions(const struct sim_node *n)
{
    return n->server && n->server->broker_ready ? (unsigned)fetch_sessions_busy(n->server->broker.sessions)
                                                : 0;
}

// Segments of the metadata log, with those that were removed while their last entries are still in memory.
static unsigned metadata_segments(struct sim_node *n)
{
    const struct quorum *q = sim_node_quorum(n);
    const struct mlog *m = q ? q->log_store : NULL;
    const struct mlog_segment *last = NULL;
    unsigned count = m ? m->segments_count : 0;
    if (n->server && n->server->follower && n->server->follower->plog)
        count += segments_of(n->server->follower->plog);
    for (raft_index i = m ? mlog_first_index(m) : 1; m && i <= mlog_last_index(m); i++) {
        const struct mlog_segment *s = mlog_entry_at(m, i)->segment;
        count += s != last && (m->segments_count == 0 || s->base < m->segments[0]->base);
        last = s;
    }
    return count;
}

void sim_node_held(struct sim_node *n, struct sim_held *out)
{
    if (n->server)
        (void)world_call_bare(world_host_node(n->host), drop_pools, n->server);
    *out = (struct sim_held){.bytes = world_host_memory(n->host),
                             .blocks = world_host_blocks(n->host),
                             .files = world_open_files(n->host),
                             .conns = world_conns(n->host),
                             .lost = world_conns_lost(n->host),
                             .segments = sim_node_segments(n) + metadata_segments(n),
                             .sessions = busy_sessions(n),
                             .cutoff_files = cutoff_files(n),
                             .kept = kept(n)};
}

bool sim_node_has_tails(const struct sim_node *n)
{
    for (unsigned i = 0; n->server && n->server->broker_ready && i < THREAD_SLOTS; i++)
        if (atomic_load(&n->server->broker.env.tails.of[i].value) != 0)
            return true;
    return false;
}

bool sim_node_serves_pipelines(const struct sim_node *n)
{
    for (unsigned i = 0; n->server && n->server->broker_ready && i < n->server->broker.loops_count; i++) {
        LIST_FOR_EACH(link, &n->server->broker.loops[i].requests.clients.connected)
        {
            const struct request_conn *c = LIST_ENTRY(link, struct request_conn, usage.link);
            if (c->first != NULL && c->first->shares_wait)
                return true;
        }
    }
    return false;
}

unsigned sim_node_dirs_offline(struct sim_node *n)
{
    unsigned count = 0;
    for (unsigned i = 0; n->server && n->server->broker_ready && i < n->dirs_count; i++)
        count += !replica_manager_dir_is_online(n->server->broker.replicas, i);
    return count;
}

bool sim_node_failures_are_known(struct sim_node *n)
{
    struct sim_node *active = sim_cluster_active(n->sim->cluster);
    const struct image *image = active ? sim_node_image(active) : NULL;
    const struct image_broker *b = image ? image_broker(image, n->id) : NULL;
    for (unsigned i = 0; b && n->server && n->server->broker_ready && i < n->dirs_count; i++)
        if (!replica_manager_dir_is_online(n->server->broker.replicas, i) &&
            image_broker_dir_online(b, n->dirs[i]))
            return false;
    return b != NULL;
}

bool sim_cluster_member_dir(struct sim_cluster *c, node_id id, struct uuid *dir)
{
    struct sim_node *active = sim_cluster_active(c);
    struct quorum_description *d = calloc(1, sizeof *d);
    bool found = false;
    MUST(d != NULL);
    if (active)
        quorum_describe(sim_node_quorum(active), d);
    for (uint32_t i = 0; i < d->members_count && !found; i++) {
        found = d->members[i].voter.id == id;
        *dir = d->members[i].voter.directory_id;
    }
    free(d);
    return found;
}

static bool is_member(const struct sim_node *n)
{
    struct uuid dir;
    return sim_cluster_member_dir(n->sim->cluster, n->id, &dir) &&
           (!n->sim->plan->dynamic || uuid_equal(dir, n->dirs[0]));
}

// Does the metadata say of each log in which directory it is? What fails there takes its leadership away.
static bool logs_are_known(const struct sim_node *n, const struct image *truth)
{
    const struct hmap *topics = &n->server->broker.replicas->topics;
    for (size_t i = 0; i < topics->cap; i++) {
        const struct topic_replicas *t = topics->slots[i].value;
        for (int32_t k = 0; t && k < t->slots_count; k++) {
            const struct partition *p = t->slots[k];
            const struct image_partition *ip = p ? image_partition(truth, p->topic_id, p->index) : NULL;
            if (ip && p->log && !log_dir_is_offline(plog_dir(p->log)) &&
                !uuid_equal(partition_directory_of(ip, n->id), log_dir_id(plog_dir(p->log))))
                return false;
        }
    }
    return true;
}

static const char *unwell(struct sim_node *n, const struct image *truth)
{
    const struct image *mine = sim_node_image(n);
    if (!n->running)
        return "a node is not serving";
    if (!mine || image_offset(mine) != image_offset(truth))
        return "a node is at another offset";
    if ((n->roles & SIM_BROKER) && !image_broker_active(image_broker(truth, n->id)))
        return "a broker is fenced";
    if ((n->roles & SIM_BROKER) && n->server->broker_ready && !logs_are_known(n, truth))
        return "a log is in another directory than the metadata says";
    return NULL;
}

static const char *unwell_or_down(struct sim_node *n, struct sim_node *active)
{
    if (!n->server)
        return "a node is down";
    if (n->stopping)
        return "a node is stopping";
    const char *why = unwell(n, sim_node_image(active));
    return why && !(n->roles & SIM_BROKER) && !is_member(n) ? NULL : why;
}

bool sim_cluster_nodes_are_well(struct sim_cluster *c, const char **why_not)
{
    struct sim_node *active = sim_cluster_active(c);
    const char *why = active ? NULL : "there is no active controller";
    for (unsigned i = 0; i < c->count && !why; i++)
        if (c->nodes[i]->wanted)
            why = unwell_or_down(c->nodes[i], active);
    if (why_not)
        *why_not = why;
    return why == NULL;
}

bool sim_cluster_is_well(struct sim_cluster *c, const char **why_not)
{
    const char *why = NULL;
    if (sim_cluster_nodes_are_well(c, &why) && plan_is_replicated(c->sim->plan))
        why = cluster_partitions_unwell(c, sim_node_image(sim_cluster_active(c)));
    if (why_not)
        *why_not = why;
    return why == NULL;
}
