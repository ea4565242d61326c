// SPDX-License-Identifier: Apache-2.0
// The planner's working copy of the cluster, with counters that say in constant time which moves exist.
//
// Brokers and racks are dense indexes here, not ids.
#ifndef KRAFT_CONTROLLER_PLANNER_LAYOUT_H
#define KRAFT_CONTROLLER_PLANNER_LAYOUT_H

#include "core/planner/planner.h"

#define LAYOUT_NONE (-1) // no broker
#define LAYOUT_WEIGHT_MAX 16
#define LAYOUT_SCALE 720720 // every weight divides it

enum layout_measure { LAYOUT_REPLICAS, LAYOUT_LEADERS, LAYOUT_MEASURES };
// A planned replica does not exist yet, so sending it elsewhere costs nothing. A held one exists and stays.
enum layout_origin { LAYOUT_PLANNED, LAYOUT_EXISTING, LAYOUT_HELD, LAYOUT_ORIGINS };

struct layout_replica {
    int32_t broker;            // where it is
    int32_t rack;              // of that broker
    int32_t position;          // in the broker's holding
    enum layout_origin origin; // which holding
};

struct layout_topic {
    struct layout_partition *partitions; // adjacent
    int32_t count;                       // of them
    int32_t *load[LAYOUT_MEASURES];      // by broker; NULL for a small topic, which is counted on demand
};

struct layout_partition {
    struct layout_replica *replicas; // as planned so far
    int32_t count;                   // of them
    int32_t leader;                  // preferred; LAYOUT_NONE until all replicas are placed
    int32_t successor;               // leads if that one dies; LAYOUT_NONE: the replicas keep their order
    int64_t size;                    // bytes of one replica
    enum planner_freedom freedom;    // PLANNER_FIXED after an obstacle
    struct layout_topic *topic;      // whose
    struct planner_partition *input; // as it is now
};

// The replicas of one origin on a broker.
struct layout_holding {
    struct layout_partition **items; // in no order
    int32_t count, capacity;         // used, allocated
    int32_t cursor;                  // where the next search begins
    int32_t *barred_from_rack;       // by rack: items whose spread would suffer from a move there
    int32_t *barred_from_broker;     // by broker: other items that have a replica there already
};

struct layout_broker {
    bool open;                     // PLANNER_OPEN
    int32_t rack;                  // index
    int32_t load[LAYOUT_MEASURES]; // replicas and preferred leaders
    int64_t bytes;                 // of its replicas
    int32_t weight;                // its share of replicas, from 1 to LAYOUT_WEIGHT_MAX
    int64_t own_room;              // less the planned replicas
    int64_t *room;                 // that of the first broker on its disk
    int64_t traffic;               // of the partitions led here
    int32_t *followers;            // by broker: partitions led here that may be led there
    int32_t *shared;               // by broker: partitions with a replica here and there
    int32_t *successors;           // by broker: partitions led here that have it as their second replica
    struct layout_holding holdings[LAYOUT_ORIGINS]; // its replicas
};

struct layout {
    const struct planner_input *in;      // brokers and partitions have the same indexes there
    struct arena *arena;                 // all memory
    struct layout_broker *brokers;       // in->brokers_count of them
    struct layout_partition *partitions; // in->partitions_count of them
    int32_t racks_count;                 // distinct racks
    int64_t traffic_ceiling;             // evening out leader counts takes no broker above it
};

void layout_init(struct layout *l, const struct planner_input *in, struct arena *arena);
int32_t layout_broker_index(const struct layout *l, broker_id id);
// Moves a replica. `from` LAYOUT_NONE adds one, `to` LAYOUT_NONE removes one. Only before a leader is set.
void layout_move(struct layout *l, struct layout_partition *p, int32_t from, int32_t to);
void layout_set_leader(struct layout *l, struct layout_partition *p, int32_t broker);
int32_t layout_topic_load(const struct layout_topic *t, enum layout_measure measure, int32_t broker);

static inline bool layout_holds(const struct layout_partition *p, int32_t broker)
{
    for (int32_t i = 0; i < p->count; i++)
        if (p->replicas[i].broker == broker)
            return true;
    return false;
}

static inline int32_t layout_in_rack(const struct layout_partition *p, int32_t rack)
{
    int32_t count = 0;
    for (int32_t i = 0; i < p->count; i++)
        count += p->replicas[i].rack == rack;
    return count;
}

static inline bool layout_first_in_rack(const struct layout_partition *p, int32_t index)
{
    for (int32_t i = 0; i < index; i++)
        if (p->replicas[i].rack == p->replicas[index].rack)
            return false;
    return true;
}

// Whether `to` is neither a broker that the partition is leaving nor one that it avoids.
static inline bool layout_admits(const struct layout *l, const struct layout_partition *p, int32_t to)
{
    broker_id id = l->in->brokers[to].id;
    return !broker_list_has(p->input->leaving, id) && !broker_list_has(p->input->avoided, id);
}

static inline bool layout_is_reluctant(const struct layout *l, const struct layout_partition *p, int32_t to)
{
    return l->in->brokers[to].reluctant || broker_list_has(p->input->disliked, l->in->brokers[to].id);
}

static inline bool layout_takes_leaders(const struct layout *l, int32_t to)
{
    return l->brokers[to].open && !l->in->brokers[to].reluctant;
}

static inline bool layout_has_room(const struct layout *l, const struct layout_partition *p, int32_t to,
                                   int64_t reserve)
{
    int64_t most = l->in->brokers[to].copy_max;
    return p->size <= *l->brokers[to].room + reserve && (most == 0 || p->size <= most);
}

// How many partitions a broker shares with the brokers of this one, apart from `except`.
static inline int64_t layout_sharing(const struct layout *l, const struct layout_partition *p, int32_t broker,
                                     int32_t except)
{
    int64_t sum = 0;
    for (int32_t i = 0; i < p->count; i++)
        sum += p->replicas[i].broker == except ? 0 : l->brokers[broker].shared[p->replicas[i].broker];
    return sum;
}

// Whether a copy that is not required may go to `to`.
static inline bool layout_fits(const struct layout *l, const struct layout_partition *p, int32_t to)
{
    return layout_has_room(l, p, to, 0) && layout_admits(l, p, to) && !layout_is_reluctant(l, p, to);
}

// The replicas of a broker, with `more` of them, relative to its weight.
static inline int64_t layout_fill(const struct layout *l, int32_t broker, int32_t more)
{
    const struct layout_broker *b = &l->brokers[broker];
    return (int64_t)(b->load[LAYOUT_REPLICAS] + more) * (LAYOUT_SCALE / b->weight);
}

// Whether the replica on `from` can go to `to` without making the partition's spread over racks worse.
static inline bool layout_may_move(const struct layout *l, const struct layout_partition *p, int32_t from,
                                   int32_t to)
{
    int32_t old_rack = l->brokers[from].rack, new_rack = l->brokers[to].rack;
    return !layout_holds(p, to) &&
           (old_rack == new_rack || layout_in_rack(p, new_rack) < layout_in_rack(p, old_rack));
}

// Whether layout_may_move holds for any replica of this origin on `from`, which differs from `to`.
static inline bool layout_any_may_move(const struct layout *l, enum layout_origin origin, int32_t from,
                                       int32_t to)
{
    const struct layout_holding *h = &l->brokers[from].holdings[origin];
    return h->count > h->barred_from_rack[l->brokers[to].rack] + h->barred_from_broker[to];
}

// planner_counts.c: evens out a measure between open brokers. Existing replicas move only if `may_copy`.
void layout_level_counts(struct layout *l, enum layout_measure measure, bool may_copy);
// planner_bytes.c: swaps large replicas for small ones; counts stay as they are.
void layout_level_bytes(struct layout *l);
// planner_traffic.c: the first sets `traffic_ceiling`; the second takes leaders from busy brokers.
void layout_bound_traffic(struct layout *l);
void layout_level_traffic(struct layout *l);
// planner_successors.c: spreads the second replicas of each broker's partitions over the other brokers.
void layout_choose_successors(struct layout *l);

#endif
