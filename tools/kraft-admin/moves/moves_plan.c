// SPDX-License-Identifier: Apache-2.0
// Runs the planner on the cluster's inventory and describes the result.
#include <stdlib.h>

#include "core/base/disk_room.h"
#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/planner/openness.h"
#include "tools/kraft-admin/moves/disk_forecast.h"
#include "tools/kraft-admin/moves/moves.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/topics/impact_facts.h"
#include "tools/kraft-admin/topics/min_isr_order.h"

#define REBALANCE_MOVES_MAX                                                                                  \
    50000 // a larger rebalance might not fit in the metadata log's batch; it takes several runs
// A plan fills a broker's disks to the first mark, or to a little above the cluster's mean if that is higher.
// Only a required copy that fits nowhere else goes beyond, as far as the rule of room allows.
#define FILL_PERCENT 75
#define FILL_ABOVE_MEAN 5
#define PLANNER_RUNS_MAX 8

struct totals {
    int32_t replicas, leaders;
    int64_t bytes;
};

struct draft {
    struct admin *a;                          // the command
    const struct move_goal *goal;             // what is wanted
    struct inventory inventory;               // the whole cluster
    const struct inventory_partition *chosen; // the partitions of `input`, in the same order
    struct planner_input input;               // brokers are in the order of the inventory
    struct totals *before, *after;            // by broker, for the chosen partitions
    struct disk_forecast *forecasts;          // by broker
};

static void set_role(const struct move_goal *goal, const broker_info *b, struct planner_broker *out)
{
    openness_tell_planner(openness_of((struct openness_facts){.closed = !b->accepts_replicas,
                                                              .down = b->fenced || b->stopping,
                                                              .keeps_less = b->keeps_less,
                                                              .demoted = b->demotion.len > 0}),
                          out);
    if (broker_list_has(goal->drain, b->broker_id) || (b->drained && goal->scope == PLANNER_REBALANCE))
        out->role = PLANNER_DRAINING;
}

static void add_disk(struct planner_broker *b, const struct forecast_disk *disk, int64_t percent)
{
    int64_t most = disk->room > 0 ? disk->room : 0;
    int64_t room = disk->capacity / 100 * percent - disk->used_after;
    if (room < 0)
        room = 0;
    if (room > most)
        room = most;
    b->capacity += disk->capacity;
    b->room += room;
    b->reserve += most - room;
    b->copy_max = most > b->copy_max ? most : b->copy_max;
}

static void set_room(struct draft *d, struct planner_broker *brokers)
{
    const struct inventory *inv = &d->inventory;
    double capacity = 1, used = 0;
    d->forecasts = arena_alloc(&d->a->arena, (size_t)inv->brokers_count * sizeof *d->forecasts + 1);
    for (int32_t i = 0; i < inv->brokers_count; i++) {
        struct disk_forecast *f = &d->forecasts[i];
        disk_forecast_init(f, inv, &inv->brokers[i], &d->a->arena);
        for (int32_t k = 0; brokers[i].role == PLANNER_OPEN && k < f->count; k++) {
            capacity += f->disks[k].takes_replicas ? (double)f->disks[k].capacity : 0;
            used += f->disks[k].takes_replicas ? (double)f->disks[k].used : 0;
        }
    }
    int64_t percent = (int64_t)(100 * used / capacity) + FILL_ABOVE_MEAN;
    for (int32_t i = 0; i < inv->brokers_count; i++) {
        for (int32_t k = 0; k < d->forecasts[i].count; k++)
            if (d->forecasts[i].disks[k].takes_replicas)
                add_disk(&brokers[i], &d->forecasts[i].disks[k],
                         percent > FILL_PERCENT ? percent : FILL_PERCENT);
        if (brokers[i].room == 0) { // even an empty replica goes there only if it must
            brokers[i].room--;
            brokers[i].reserve++;
        }
    }
}

// The partitions of each topic stay together, and the topics keep their order.
static struct admin_result choose_topics(struct draft *d, struct move_topic *topics, int32_t count,
                                         int32_t *partitions)
{
    const struct inventory *inv = &d->inventory;
    struct inventory_partition *chosen =
        arena_alloc(&d->a->arena, ((size_t)inv->partitions_count + 1) * sizeof *chosen);
    d->chosen = chosen;
    *partitions = 0;
    for (struct move_topic *t = topics; t < topics + count; t++) {
        const struct inventory_partition *first = inventory_partition(inv, t->name, 0);
        if (!first)
            return admin_failure_of_refusal(d->a, t->name, KE_UNKNOWN_TOPIC_OR_PARTITION, SLICE_NULL);
        *t = (struct move_topic){.name = t->name, .id = first->topic->topic_id};
        memcpy(chosen + *partitions, first, (size_t)first->topic->partitions_count * sizeof *first);
        *partitions += first->topic->partitions_count;
    }
    return ADMIN_SUCCESS;
}

static struct admin_result choose_partitions(struct draft *d, int32_t *count)
{
    const struct move_goal *goal = d->goal;
    if (goal->topic)
        return choose_topics(d, &(struct move_topic){.name = slice_str(goal->topic)}, 1, count);
    if (goal->topics)
        return choose_topics(d, goal->topics, goal->topics_count, count);
    d->chosen = d->inventory.partitions;
    *count = d->inventory.partitions_count;
    return ADMIN_SUCCESS;
}

// A partition that is being reassigned counts as having arrived.
static struct admin_result make_input(struct draft *d)
{
    const struct inventory *inv = &d->inventory;
    const struct move_goal *goal = d->goal;
    struct arena *arena = &d->a->arena;
    for (int32_t i = 0; i < goal->drain.count; i++)
        if (!inventory_broker(inv, goal->drain.ids[i]))
            return admin_failure(d->a,
                                 "broker %d is not registered and holds no replicas; 'kraft-admin brokers "
                                 "list' shows the brokers",
                                 goal->drain.ids[i]);
    int32_t count;
    struct admin_result result = choose_partitions(d, &count);
    if (result.failed)
        return result;
    struct planner_broker *brokers = arena_alloc(arena, (size_t)inv->brokers_count * sizeof *brokers + 1);
    struct planner_partition *partitions = arena_alloc(arena, (size_t)count * sizeof *partitions + 1);
    for (int32_t i = 0; i < inv->brokers_count; i++) {
        const struct inventory_broker *b = &inv->brokers[i];
        brokers[i] = (struct planner_broker){
            .id = b->info.broker_id, .rack = b->info.rack, .other_replicas = b->replicas};
        set_role(goal, &b->info, &brokers[i]);
    }
    set_room(d, brokers);
    for (int32_t i = 0; i < count; i++) {
        const struct inventory_partition *p = &d->chosen[i];
        partitions[i] =
            (struct planner_partition){.topic = (int32_t)(p->topic - d->chosen->topic),
                                       .factor = goal->factor,
                                       .size = p->size,
                                       .traffic = p->info->traffic,
                                       .replicas = broker_list_minus(arena, BROKER_LIST(p->info, replicas),
                                                                     BROKER_LIST(p->info, removing)),
                                       .isr = BROKER_LIST(p->info, isr)};
        for (int32_t k = 0; k < p->info->replicas_count; k++)
            brokers[inventory_broker(inv, p->info->replicas[k]) - inv->brokers].other_replicas--;
        if (partitions[i].replicas.count == 0)
            return admin_failure(d->a, SLICE_FMT "-%d is being reassigned to no replicas; cancel that first",
                                 SLICE_ARG(p->topic->name), p->info->partition_index);
    }
    d->input = (struct planner_input){brokers, inv->brokers_count, partitions,
                                      count,   goal->scope,        goal->allow_fewer_racks};
    return ADMIN_SUCCESS;
}

// Fills in the targets without the planner.
static int take_target(struct draft *d)
{
    const struct move_goal *goal = d->goal;
    for (int32_t i = 0; i < goal->target.count; i++)
        if (!inventory_broker(&d->inventory, goal->target.ids[i]))
            return admin_refused(d->a, "broker %d is not registered", goal->target.ids[i]);
    for (int32_t i = 0; i < d->input.partitions_count; i++) {
        struct planner_partition *p = &d->input.partitions[i];
        p->target = d->chosen[i].info->partition_index == goal->partition ? goal->target : p->replicas;
    }
    return ADMIN_OK;
}

static void report_obstacle(const struct draft *d, enum planner_obstacle obstacle, const char *problem,
                            const char *outcome, const char *remedy)
{
    struct strbuf names = {0};
    const topic_info *last = NULL;
    for (int32_t i = 0; i < d->input.partitions_count; i++) {
        if (d->input.partitions[i].obstacle != obstacle || d->chosen[i].topic == last)
            continue;
        last = d->chosen[i].topic;
        strbuf_printf(&names, "%s" SLICE_FMT, names.len ? ", " : "", SLICE_ARG(last->name));
    }
    if (last)
        (void)admin_refused(d->a, "%s for the replicas of: %s\n%s %s", problem, strbuf_text(&names), outcome,
                            remedy);
    strbuf_fini(&names);
}

static const char *room_remedy(const struct draft *d)
{
    int32_t percent = MOVE_FILL_PERCENT;
    for (int32_t i = 0; i < d->inventory.brokers_count; i++)
        percent = d->forecasts[i].count > 0 ? d->forecasts[i].disks[0].fill_percent : percent;
    return arena_printf(&d->a->arena,
                        "Moves fill a disk to %d %%, and leave the rest to producers. Free some space, or "
                        "add a disk or a broker.",
                        percent);
}

// The part of such a plan that fits would leave every disk at its limit.
static bool lacks_room(const struct draft *d)
{
    for (int32_t i = 0; i < d->input.partitions_count; i++)
        if (d->input.partitions[i].obstacle == PLANNER_NO_ROOM)
            return true;
    return false;
}

static void report_obstacles(const struct draft *d, bool others_move)
{
    const char *outcome = others_move ? "These stay where they are." : "Nothing was moved.";
    struct broker_list draining = broker_list_create(&d->a->arena, d->input.brokers_count);
    int32_t open = 0;
    for (const struct planner_broker *b = d->input.brokers; b < d->input.brokers + d->input.brokers_count;
         b++) {
        open += b->role == PLANNER_OPEN;
        if (b->role == PLANNER_DRAINING)
            draining.ids[draining.count++] = b->id;
    }
    report_obstacle(
        d, PLANNER_TOO_FEW_BROKERS, arena_printf(&d->a->arena, "too few brokers (%d usable)", open), outcome,
        open == 0 ? "Add a broker."
                  : arena_printf(&d->a->arena,
                                 "Add a broker, or choose a lower factor with 'kraft-admin topics "
                                 "alter --topic NAME --replication-factor %d'.",
                                 open));
    report_obstacle(
        d, PLANNER_TOO_FEW_RACKS, "too few racks would remain", outcome,
        arena_printf(&d->a->arena,
                     "Add a broker in the same rack, or use 'kraft-admin brokers drain --broker %s "
                     "--allow-fewer-racks'.",
                     admin_numbers(d->a, draining.ids, draining.count)));
    report_obstacle(d, PLANNER_NO_ROOM, "no disk has room", outcome, room_remedy(d));
}

static void count_replicas(const struct draft *d, struct totals *totals, struct broker_list replicas,
                           broker_id leader, int64_t size)
{
    for (int32_t i = 0; i < replicas.count; i++) {
        struct totals *t = &totals[inventory_broker(&d->inventory, replicas.ids[i]) - d->inventory.brokers];
        t->replicas++;
        t->leaders += replicas.ids[i] == leader;
        t->bytes += size;
    }
}

// A demoted broker leads only what no other can, even if it is preferred.
static broker_id leader_after(const struct draft *d, struct broker_list target)
{
    for (int32_t i = 0; i < target.count; i++)
        if (inventory_broker(&d->inventory, target.ids[i])->info.demotion.len == 0)
            return target.ids[i];
    return target.ids[0];
}

// A move that changes no replica still elects the preferred leader.
static bool needs_move(const struct draft *d, const struct planner_partition *p, const partition_info *now)
{
    if (p->obstacle != PLANNER_FEASIBLE)
        return false;
    if (!broker_list_equal(p->replicas, p->target))
        return true;
    return d->goal->scope != PLANNER_REQUIRED && now->leader >= 0 && now->leader != p->target.ids[0] &&
           leader_after(d, p->target) == p->target.ids[0] && broker_list_has(p->isr, p->target.ids[0]) &&
           now->adding_count + now->removing_count == 0;
}

// A drain or a change of factor that has nothing left to do must not shuffle leaders.
static bool already_reached(const struct draft *d, int32_t first, int32_t count)
{
    for (const struct planner_partition *p = d->input.partitions + first; count-- > 0; p++)
        if (p->replicas.count != p->target.count || broker_list_missing(p->replicas, p->target) > 0)
            return false;
    return d->goal->scope != PLANNER_REBALANCE && d->goal->target.count == 0;
}

static json_t *move_json(const struct inventory_partition *p, const struct kp_alter_move_plan_request_move *m,
                         int64_t bytes)
{
    return json_pack("{s:o, s:i, s:o, s:o, s:I}", "topic", admin_text(p->topic->name), "partition",
                     m->partition_index, "from", admin_numbers_json(m->from, m->from_count), "to",
                     admin_numbers_json(m->to, m->to_count), "bytes", (json_int_t)bytes);
}

static void collect_moves(struct draft *d, struct kp_alter_move_plan_request *request, json_t *report)
{
    json_t *moves = json_array();
    json_int_t copies = 0, bytes = 0, deferred = 0;
    bool reached = already_reached(d, 0, d->input.partitions_count), partial = false;
    struct move_topic *topic = NULL;
    request->moves =
        arena_alloc(&d->a->arena, (size_t)d->input.partitions_count * sizeof *request->moves + 1);
    request->moves_count = 0;
    for (int32_t i = 0; i < d->input.partitions_count; i++) {
        struct planner_partition *p = &d->input.partitions[i];
        const partition_info *now = d->chosen[i].info;
        if (d->goal->topics && now->partition_index == 0) {
            topic = topic ? topic + 1 : d->goal->topics;
            reached = already_reached(d, i, d->chosen[i].topic->partitions_count);
        }
        bool needed = !reached && needs_move(d, p, now);
        bool taken =
            needed && (d->goal->scope != PLANNER_REBALANCE || request->moves_count < REBALANCE_MOVES_MAX);
        count_replicas(d, d->before, p->replicas, now->leader, p->size);
        count_replicas(d, d->after, taken ? p->target : p->replicas,
                       taken ? leader_after(d, p->target) : now->leader, p->size);
        deferred += needed && !taken;
        if (!taken) {
            p->target = p->replicas;
            continue;
        }
        if (topic)
            topic->moves++;
        struct kp_alter_move_plan_request_move *m = &request->moves[request->moves_count++];
        *m = (struct kp_alter_move_plan_request_move){.topic_id = d->chosen[i].topic->topic_id,
                                                      .partition_index = now->partition_index,
                                                      .size = p->size};
        BROKER_LIST_STORE(m, from, p->replicas);
        BROKER_LIST_STORE(m, to, p->target);
        int32_t added = broker_list_missing(p->target, p->replicas);
        copies += added;
        bytes += added * p->size;
        partial |= added > 0 && !d->chosen[i].measured;
        json_array_append_new(moves, move_json(&d->chosen[i], m, added * p->size));
    }
    json_object_update_new(report, json_pack("{s:i, s:I, s:I, s:b, s:I, s:o}", "partitions",
                                             request->moves_count, "copies", copies, "bytes", bytes,
                                             "bytes_partial", partial, "deferred", deferred, "moves", moves));
}

static int larger_first(const void *a, const void *b)
{
    int64_t x = ((const struct planner_partition *)a)->size, y = ((const struct planner_partition *)b)->size;
    return (x < y) - (x > y);
}

// Puts the planned copies on the disks, from the largest down. Returns a broker where some do not fit; NULL
// if all fit.
static struct disk_forecast *place_copies(struct draft *d, struct disk_forecast *forecasts)
{
    const struct inventory *inv = &d->inventory;
    size_t count = (size_t)d->input.partitions_count;
    struct planner_partition *sorted = mem_dup(d->input.partitions, count * sizeof *sorted + 1);
    struct disk_forecast *overfull = NULL;
    qsort(sorted, count, sizeof *sorted, larger_first);
    for (const struct planner_partition *p = sorted; p < sorted + count; p++) {
        for (int32_t i = 0; i < p->target.count; i++) {
            if (broker_list_has(p->replicas, p->target.ids[i]))
                continue;
            struct disk_forecast *f = &forecasts[inventory_broker(inv, p->target.ids[i]) - inv->brokers];
            disk_forecast_add(f, p->size);
            overfull = f->is_overfull ? f : overfull;
        }
    }
    mem_free(sorted);
    return overfull;
}

// The planner adds up a broker's disks, although a replica needs one. Where that has misled it, it runs again
// with the bytes that did fit.
static bool run_planner(struct draft *d)
{
    struct arena *arena = &d->a->arena;
    size_t count = (size_t)d->input.brokers_count;
    struct planner_broker *brokers = arena_dup(arena, d->input.brokers, count * sizeof *brokers + 1);
    struct disk_forecast *trial = arena_alloc(arena, count * sizeof *trial + 1);
    d->input.brokers = brokers;
    for (int run = 1;; run++) {
        bool feasible = planner_run(&d->input, arena);
        for (size_t i = 0; i < count; i++)
            disk_forecast_init(&trial[i], &d->inventory, &d->inventory.brokers[i], arena);
        if (run == PLANNER_RUNS_MAX || !place_copies(d, trial))
            return feasible;
        for (size_t i = 0; i < count; i++) {
            if (!trial[i].is_overfull)
                continue;
            brokers[i].room = brokers[i].room < trial[i].placed ? brokers[i].room : trial[i].placed;
            brokers[i].reserve = trial[i].placed - brokers[i].room;
        }
    }
}

static int larger_move_first(const void *a, const void *b)
{
    const struct kp_alter_move_plan_request_move *x = a, *y = b;
    return (x->size < y->size) - (x->size > y->size);
}

// On a broker with several disks, the copies may fit only in the order of the forecast.
static void order_moves(const struct draft *d, struct kp_alter_move_plan_request *request)
{
    bool matters = false;
    for (int32_t i = 0; i < d->inventory.brokers_count; i++)
        matters |= d->forecasts[i].count > 1;
    if (matters)
        qsort(request->moves, (size_t)request->moves_count, sizeof *request->moves, larger_move_first);
}

// Refuses if a copy fits on no disk of its broker.
static int forecast_disks(struct draft *d)
{
    const struct inventory *inv = &d->inventory;
    struct arena *arena = &d->a->arena;
    size_t count = (size_t)d->input.partitions_count;
    const struct disk_forecast *overfull = place_copies(d, d->forecasts);
    if (overfull)
        return admin_refused(d->a, "broker %d has no room for its copies (%s)\nNothing was moved. %s",
                             overfull->broker->info.broker_id, disk_forecast_text(overfull, arena),
                             room_remedy(d));
    struct broker_list *targets = arena_alloc(arena, (size_t)inv->partitions_count * sizeof *targets + 1);
    for (int32_t i = 0; i < inv->partitions_count; i++)
        targets[i] = BROKER_LIST(inv->partitions[i].info, replicas);
    for (size_t i = 0; i < count; i++) {
        const struct inventory_partition *p = &d->chosen[i];
        if (d->chosen != inv->partitions)
            p = inventory_partition(inv, p->topic->name, p->info->partition_index);
        targets[p - inv->partitions] = d->input.partitions[i].target;
    }
    for (int32_t i = 0; i < inv->brokers_count; i++)
        disk_forecast_release(&d->forecasts[i], targets);
    return ADMIN_OK;
}

static void report_brokers(const struct draft *d, json_t *report)
{
    json_t *rows = json_array();
    json_object_set_new(report, "brokers", rows);
    for (int32_t i = 0; i < d->inventory.brokers_count; i++) {
        const struct inventory_broker *b = &d->inventory.brokers[i];
        const struct totals *before = &d->before[i], *after = &d->after[i];
        json_array_append_new(
            rows,
            json_pack("{s:i, s:s, s:s, s:i, s:i, s:i, s:i, s:I, s:I, s:o, s:s}", "broker", b->info.broker_id,
                      "state", inventory_broker_state(b), "status", inventory_broker_status(b), "replicas",
                      before->replicas, "replicas_after", after->replicas, "leaders", before->leaders,
                      "leaders_after", after->leaders, "bytes", (json_int_t)before->bytes, "bytes_after",
                      (json_int_t)after->bytes, "disks", disk_forecast_json(&d->forecasts[i]), "disk_use",
                      disk_forecast_text(&d->forecasts[i], &d->a->arena)));
    }
}

// Under Kafka, min.insync.replicas is capped by the number of all replicas, which a move raises before the
// ISR grows. Returns whether it has warned.
static bool warn_of_write_pauses(const struct draft *d)
{
    if (inventory_has_steady_min_isr(&d->inventory))
        return false;
    const topic_info *last = NULL;
    for (int32_t i = 0; i < d->input.partitions_count; i++) {
        const struct planner_partition *p = &d->input.partitions[i];
        const topic_info *topic = d->chosen[i].topic;
        if (topic == last || p->replicas.count >= topic->min_insync_replicas ||
            broker_list_missing(p->target, p->replicas) == 0)
            continue;
        last = topic;
        min_isr_warn(d->a, arena_printf(&d->a->arena, SLICE_FMT, SLICE_ARG(topic->name)),
                     topic->min_insync_replicas, p->replicas.count);
    }
    return last != NULL;
}

static void warn_of_demoted_takers(const struct draft *d)
{
    for (int32_t i = 0; d->goal->target.count == 0 && i < d->inventory.brokers_count; i++) {
        const broker_info *b = &d->inventory.brokers[i].info;
        int64_t copies = 0;
        for (int32_t k = 0; b->demotion.len > 0 && k < d->input.partitions_count; k++)
            copies += broker_list_has(d->input.partitions[k].target, b->broker_id) &&
                      !broker_list_has(d->input.partitions[k].replicas, b->broker_id);
        if (copies > 0)
            (void)admin_refused(d->a,
                                "warning: broker %d is demoted, but gets %s, since the others lack the rack "
                                "or the room, or are too few",
                                b->broker_id, units_count(copies, "replica").text);
    }
}

// A topic for which nobody has named a factor gives up the replicas for which a drain leaves no broker. One
// that is only down is waited for. Returns 0 if the partition keeps its factor.
static int32_t factor_after_drain(const struct inventory *inv, const struct planner_broker *brokers,
                                  struct broker_list replicas)
{
    int32_t remaining = 0;
    bool is_drained = false;
    for (int32_t i = 0; i < inv->brokers_count && remaining < replicas.count; i++) {
        bool holds = broker_list_has(replicas, brokers[i].id), drains = brokers[i].role == PLANNER_DRAINING;
        is_drained |= holds && drains;
        remaining += !drains && (holds || inv->brokers[i].info.accepts_replicas);
    }
    return is_drained && remaining < replicas.count ? remaining : 0;
}

static void lower_factors(struct draft *d)
{
    for (int32_t i = 0; d->goal->factor == 0 && i < d->input.partitions_count; i++) {
        struct planner_partition *p = &d->input.partitions[i];
        if (d->chosen[i].topic->follows_cluster)
            p->factor = factor_after_drain(&d->inventory, d->input.brokers, p->replicas);
    }
}

// Returns whether it has warned.
static bool warn_of_fewer_replicas(const struct draft *d)
{
    const topic_info *last = NULL;
    int32_t topics = 0, fewest = INT32_MAX;
    for (int32_t i = 0; d->goal->factor == 0 && d->goal->target.count == 0 && i < d->input.partitions_count;
         i++) {
        const struct planner_partition *p = &d->input.partitions[i];
        if (p->target.count >= p->replicas.count)
            continue;
        topics += d->chosen[i].topic != last;
        last = d->chosen[i].topic;
        fewest = p->target.count < fewest ? p->target.count : fewest;
    }
    if (topics > 0)
        (void)admin_refused(
            d->a, "warning: too few brokers remain, so %s will have only %s until more brokers join",
            units_count(topics, "topic").text, units_count(fewest, "replica").text);
    return topics > 0;
}

int moves_plan(struct admin *a, const struct move_goal *goal, struct kp_alter_move_plan_request *request,
               json_t *report)
{
    struct draft d = {.a = a, .goal = goal};
    int status = admin_report(a, inventory_read(a, ADMIN_NEEDED, NULL, INVENTORY_ALL, &d.inventory));
    if (status != ADMIN_OK)
        return status;
    inventory_measure(a, ADMIN_NEEDED, &d.inventory);
    status = admin_report(d.a, make_input(&d));
    if (status == ADMIN_OK && goal->target.count > 0)
        status = take_target(&d);
    if (status != ADMIN_OK)
        return status;
    lower_factors(&d);
    request->partial = goal->target.count == 0 && !run_planner(&d);
    d.before = arena_zalloc(&a->arena, 2 * (size_t)d.inventory.brokers_count * sizeof *d.before + 1);
    d.after = d.before + d.inventory.brokers_count;
    collect_moves(&d, request, report);
    order_moves(&d, request);
    json_object_set_new(report, "complete", json_boolean(!request->partial));
    bool others_move = request->moves_count > 0 && !lacks_room(&d);
    if (request->partial)
        report_obstacles(&d, others_move);
    if (request->partial && !others_move)
        return ADMIN_REFUSED;
    if (!goal->min_isr_ordered && warn_of_write_pauses(&d) && !goal->dry_run && !min_isr_confirm_pause(a))
        return admin_refused(a, "no replica was moved");
    warn_of_demoted_takers(&d);
    if (warn_of_fewer_replicas(&d) && !goal->dry_run &&
        !admin_confirm(a, "the other copies will be deleted."))
        return admin_refused(a, "no replica was moved");
    status = forecast_disks(&d);
    report_brokers(&d, report);
    // A change of the factor is one step of a command that has asked already.
    bool assesses = status == ADMIN_OK && goal->factor == 0 && (goal->dry_run || admin_may_ask(a));
    if (assesses && impact_of_moves(a, json_object_get(report, "moves")) && !goal->dry_run &&
        !impact_report_confirm(a))
        return admin_refused(a, "no replica was moved");
    return status;
}

bool moves_can_plan(struct admin *a, const struct move_goal *goal)
{
    struct draft d = {.a = a, .goal = goal};
    if (inventory_read(a, ADMIN_OPTIONAL, NULL, INVENTORY_ALL, &d.inventory).failed)
        return false;
    inventory_measure(a, ADMIN_OPTIONAL, &d.inventory);
    return !make_input(&d).failed && run_planner(&d) && !place_copies(&d, d.forecasts);
}

const struct planner_input *moves_try(struct admin *a, const struct inventory *inv,
                                      const struct move_goal *goal)
{
    struct draft d = {.a = a, .goal = goal, .inventory = *inv};
    struct admin_result result = make_input(&d);
    if (result.failed)
        return NULL;
    (void)run_planner(&d);
    return arena_dup(&a->arena, &d.input, sizeof d.input);
}

// The moves that change a partition's replicas or their order. The others only elect the preferred leader.
static json_t *changes_of(const json_t *moves)
{
    json_t *changes = json_array(), *move;
    for (size_t i = 0; (move = json_array_get(moves, i)); i++)
        if (!json_equal(json_object_get(move, "from"), json_object_get(move, "to")))
            json_array_append(changes, move);
    return changes;
}

void moves_print_plan(json_t *report, bool with_moves)
{
    static const struct view nothing = {.line = "{goal}: nothing to move"};
    static const struct view moves = {.columns = {{"TOPIC", "{topic}"},
                                                  {"PARTITION", "{partition}"},
                                                  {"FROM", "{from}"},
                                                  {"TO", "{to}"},
                                                  {"COPY", "{bytes/size}"}}};
    static const struct view summary = {
        .line = "{goal}: {partitions} partition{partitions#} to change, "
                "{copies} replica{copies#} to copy ({bytes_partial?at least :}{bytes/size}){elections}",
        .rows = "brokers",
        .columns = {{"BROKER", "{broker}"},
                    {"STATE", "{status}"},
                    {"REPLICAS", "{replicas} -> {replicas_after}"},
                    {"LEADERS", "{leaders} -> {leaders_after}"},
                    {"SIZE", "{bytes/size} -> {bytes_after/size}"},
                    {"DISKS", "{disk_use}"}}};
    static const struct view deferred = {
        .line = "One plan has no room for {deferred} more partition{deferred#}: run the "
                "command again when this one is done."};
    json_t *changes = changes_of(json_object_get(report, "moves")), *shown = json_copy(report);
    size_t all = json_array_size(json_object_get(report, "moves")),
           elections = all - json_array_size(changes);
    if (with_moves && json_array_size(changes) > 0) {
        view_print(&moves, changes, stdout);
        putchar('\n');
    }
    json_object_set_new(shown, "partitions", json_integer((json_int_t)json_array_size(changes)));
    json_object_set_new(shown, "elections",
                        elections > 0 ? json_sprintf(", %s to elect",
                                                     units_count((int64_t)elections, "preferred leader").text)
                                      : json_string(""));
    view_print(all == 0 ? &nothing : &summary, shown, stdout);
    json_decref(shown);
    json_decref(changes);
    if (json_integer_value(json_object_get(report, "deferred")) > 0)
        view_print(&deferred, report, stdout);
}
