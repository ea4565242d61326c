// SPDX-License-Identifier: Apache-2.0
// high-watermark-monotonic: what a node or a reader has seen as committed never becomes less.
//
// Of the metadata log in each life of a node: high watermark, commit index, image. Of a partition with one
// replica in each life of a broker: high watermark, log end and log start, one partition an event in turn. Of
// a reader: what Fetch tells, but for the unflushed tail that a machine crash may take.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/server/replica_manager/replica_internal.h"
#include "raft/quorum_impl.h"
#include "storage/log/log_impl.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/mirror_pair.h"

#define NAME "high-watermark-monotonic"

struct replica_seen {
    uint64_t life;                             // of the broker
    log_offset high_watermark, log_end, start; // as seen last
    leader_epoch epoch;                        // "
    uint64_t generation;                       // of its log, which a truncation raises
};
struct node_seen {
    uint64_t life;                    // of the node
    log_offset high_watermark, image; // of the metadata log
    raft_index commit;                // "
    size_t topic;                     // where the turn over its partitions stands: slot of the table
    int32_t partition;                // and index
    struct hmap replicas;             // replica_seen by topic id and partition
    bool ready;                       // the map is
};
struct reader_seen {
    log_offset high_watermark; // as told last
    leader_epoch epoch;        // by the leader of this epoch
    uint64_t at_ms;            // when
};
struct marks {
    struct sim *sim;
    struct node_seen of[SIM_NODES_MAX];
    struct hmap readers; // reader_seen by topic id, partition and client
};

static void *make(struct sim *s)
{
    struct marks *m = calloc(1, sizeof *m);
    MUST(m != NULL);
    m->sim = s;
    hmap_init(&m->readers, HMAP_UUID);
    return m;
}

static void drop_all(struct hmap *map)
{
    const struct hmap_slot *slot;
    size_t at = 0;
    while ((slot = hmap_next(map, &at)) != NULL)
        mem_free(slot->value);
    hmap_fini(map);
}

static void drop(void *state)
{
    struct marks *m = state;
    drop_all(&m->readers);
    for (unsigned i = 0; i < SIM_NODES_MAX; i++)
        if (m->of[i].ready)
            drop_all(&m->of[i].replicas);
    free(m);
}

// The value of a key, zeroed where it is new.
static void *get(struct hmap *map, struct uuid id, int32_t a, int32_t b, size_t size)
{
    for (int i = 0; i < 4; i++) {
        id.b[i] ^= (uint8_t)((uint32_t)a >> (8 * i));
        id.b[4 + i] ^= (uint8_t)((uint32_t)b >> (8 * i));
    }
    void *value = hmap_get_uuid(map, id);
    if (!value) {
        value = mem_zalloc(size);
        (void)hmap_put_uuid(map, id, value);
    }
    return value;
}

// ---- the metadata log -----------------------------------------------------------------------------------
static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct marks *m = state;
    struct node_seen *seen = &m->of[n->index];
    const struct quorum *q = sim_node_quorum(n);
    const struct image *image = sim_node_image(n);
    if (seen->life != n->life) {
        seen->life = n->life;
        seen->high_watermark = seen->image = -1;
        seen->commit = 0;
    }
    if (image && image_offset(image) < seen->image)
        sim_fail(m->sim, NAME, "the image of node %d went back from offset %lld to %lld", n->id,
                 (long long)seen->image, (long long)image_offset(image));
    if (image)
        seen->image = image_offset(image);
    if (!q)
        return;
    if (q->high_watermark < seen->high_watermark)
        sim_fail(m->sim, NAME, "the metadata log's high watermark at node %d went back from %lld to %lld",
                 n->id, (long long)seen->high_watermark, (long long)q->high_watermark);
    if (q->raft.commit_index < seen->commit)
        sim_fail(m->sim, NAME, "the commit index of node %d went back from %llu to %llu", n->id,
                 (unsigned long long)seen->commit, (unsigned long long)q->raft.commit_index);
    seen->high_watermark = q->high_watermark;
    seen->commit = q->raft.commit_index;
}

// ---- partitions of brokers ------------------------------------------------------------------------------
static void compare(struct marks *m, struct sim_node *n, struct node_seen *seen, const struct partition *p)
{
    const struct partition_state *s = &p->state;
    if (p->log && sim_topic_is_restored(plog_topic(p->log)) && p->hot.unloaded)
        return; // it has the offsets of the manifest until it has seen its files
    struct replica_seen *r = get(&seen->replicas, p->topic_id, p->index, 0, sizeof *r);
    const struct ledger_partition *l =
        sim_ledger_find(sim_checks_ledger(m->sim->checks), p->topic_id, p->index);

    // A follower truncates, and a replica that moves away and back starts empty. The autopilot also moves
    // single replicas.
    bool same_log = (!plan_is_replicated(m->sim->plan) && s->replicas_count == 1) ||
                    (s->role == REPLICA_LEADER && s->epoch == r->epoch);
    struct mirror_pair copy;
    // A failback cuts the log, which may have grown again before its turn comes. A copy without a record
    // begins anew where the source's first batch does.
    uint64_t generation = p->log && p->log->loaded ? p->log->loaded->generation : 0;
    if (same_log && l && m->sim->mirror && generation != r->generation &&
        mirror_pair_named(m->sim, l->topic, p->index, &copy))
        same_log = r->start < r->log_end && (copy.state.cut_epoch < 0 || r->log_end <= copy.state.cut_offset);
    if (m->sim->mirror && generation != r->generation && !image_topic(sim_committed(m->sim), p->topic_id))
        same_log = false; // the cut may have gone with its deleted topic
    if (p->report.states[REPORT_COPY] != REPORT_NONE || p->loss.has_resigned)
        same_log = false; // it serves nothing until its copy is decided, or its damage is cut off
    if (r->life == n->life && same_log &&
        (s->high_watermark < r->high_watermark || s->log_end < r->log_end || s->log_start < r->start ||
         s->epoch < r->epoch) &&
        !(l && ledger_has_rotted(l) && sim_excused(m->sim, EXCUSE_ONLY_DISK_ROTS)))
        sim_fail(m->sim, NAME,
                 "partition %d of a topic at node %d went back: high watermark %lld to %lld, log end %lld to "
                 "%lld, "
                 "log start %lld to %lld, leader epoch %d to %d",
                 p->index, n->id, (long long)r->high_watermark, (long long)s->high_watermark,
                 (long long)r->log_end, (long long)s->log_end, (long long)r->start, (long long)s->log_start,
                 r->epoch, s->epoch);
    // A run that a roll has split and that fails in its second part is cut off, but not in a directory that
    // went offline by it.
    bool dead = p->log && log_dir_is_offline(plog_dir(p->log));
    if (s->high_watermark > s->log_end || (p->log && !dead && s->log_end != plog_end_offset(p->log)))
        sim_fail(
            m->sim, NAME,
            "partition %d of a topic at node %d: high watermark %lld, log end %lld, of the log itself %lld",
            p->index, n->id, (long long)s->high_watermark, (long long)s->log_end,
            p->log ? (long long)plog_end_offset(p->log) : -1);
    *r = (struct replica_seen){n->life, s->high_watermark, s->log_end, s->log_start, s->epoch, generation};
}

// The next partition in turn.
static void after_event(void *state, struct sim_node *n)
{
    struct marks *m = state;
    struct node_seen *seen = &m->of[n->index];
    if (!n->server->broker_ready || !n->server->broker.replicas)
        return;
    const struct hmap *topics = &n->server->broker.replicas->topics;
    if (topics->cap == 0)
        return;
    if (!seen->ready)
        hmap_init(&seen->replicas, HMAP_UUID);
    seen->ready = true;
    for (unsigned tries = 0; tries < 8; tries++) {
        if (seen->topic >= topics->cap)
            seen->topic = 0;
        const struct topic_replicas *t = topics->slots[seen->topic].value;
        if (!t || seen->partition >= t->slots_count) {
            seen->topic++;
            seen->partition = 0;
            continue;
        }
        const struct partition *p = t->slots[seen->partition++];
        if (p && !p->deleted) {
            compare(m, n, seen, p);
            return;
        }
    }
}

// ---- readers --------------------------------------------------------------------------------------------
static void note(void *state, const struct sim_note *n)
{
    struct marks *m = state;
    if (n->kind != NOTE_READ || n->client < 0)
        return;
    struct reader_seen *r = get(&m->readers, n->topic_id, n->partition, n->client + 1, sizeof *r);
    const struct ledger_partition *p =
        sim_ledger_find(sim_checks_ledger(m->sim->checks), n->topic_id, n->partition);
    uint64_t since = r->at_ms > LEDGER_DOUBT_MS ? r->at_ms - LEDGER_DOUBT_MS : 0;
    // A new leader may name an end that its successor lacks. readers-reach-the-end judges across leaders.
    bool same_leader = !plan_is_replicated(m->sim->plan) || n->asked_epoch == r->epoch;
    r->epoch = n->asked_epoch;
    const struct ledger_loss *loss = sim_ledger_loss_since(p, n->high_watermark, since);
    if (same_leader && n->high_watermark < r->high_watermark && !(loss && sim_excused(m->sim, loss->why)))
        sim_fail(m->sim, NAME, "%s-%d: client %d was told a high watermark of %lld, and of %lld before",
                 n->topic, n->partition, n->client, (long long)n->high_watermark,
                 (long long)r->high_watermark);
    r->high_watermark = n->high_watermark;
    r->at_ms = world_now(m->sim->world) / 1000;
}

const struct sim_checker check_high_watermark = {
    .name = NAME,
    .what = "what a node or a reader has seen as committed never becomes less",
    .make = make,
    .note = note,
    .changed = changed,
    .after_event = after_event,
    .drop = drop,
};
