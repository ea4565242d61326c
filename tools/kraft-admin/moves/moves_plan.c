// SPDX-License-Identifier: Apache-2.0
// Runs the planner on the cluster's inventory and describes the result.
#include "core/base/strbuf.h"
#include "tools/kraft-admin/moves/moves.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/topics/impact_facts.h"
#include "tools/kraft-admin/topics/min_isr_order.h"

#define REBALANCE_MOVES_MAX                                                                                  \
    50000 // a larger rebalance might not fit in the metadata log's batch; it takes several runs
// A plan fills a broker's disks to the first mark, or to a little above the cluster's mean if that is higher.
// Only a required copy that fits nowhere else goes beyond.
#define FILL_PERCENT 75
#define FILL_ABOVE_MEAN 5
#define FILL_PERCENT_MAX 95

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
};

static enum planner_role role_of(const struct move_goal *goal, const broker_info *b)
{
    if (broker_list_has(goal->drain, b->broker_id) || (b->drained && goal->scope == PLANNER_REBALANCE))
        return PLANNER_DRAINING;
    return b->accepts_replicas && !b->fenced && !b->stopping ? PLANNER_OPEN : PLANNER_FROZEN;
}

static void set_room(const struct inventory *inv, struct planner_broker *brokers)
{
    double capacity = 1, used = 0;
    for (int32_t i = 0; i < inv->brokers_count; i++) {
        const struct inventory_broker *b = &inv->brokers[i];
        brokers[i].capacity = b->free_bytes >= 0 && b->info.capacity > 0 ? b->info.capacity : 0;
        if (brokers[i].role == PLANNER_OPEN && brokers[i].capacity > 0) {
            capacity += (double)b->info.capacity;
            used += (double)(b->info.capacity - b->free_bytes);
        }
    }
    int64_t percent = (int64_t)(100 * used / capacity) + FILL_ABOVE_MEAN;
    percent = percent < FILL_PERCENT ? FILL_PERCENT : percent > FILL_PERCENT_MAX ? FILL_PERCENT_MAX : percent;
    for (int32_t i = 0; i < inv->brokers_count; i++) {
        brokers[i].reserve = brokers[i].capacity / 100 * (100 - percent);
        brokers[i].room = inv->brokers[i].free_bytes - brokers[i].reserve;
    }
}

// A partition that is being reassigned counts as having arrived.
static int make_input(struct draft *d)
{
    const struct inventory *inv = &d->inventory;
    const struct move_goal *goal = d->goal;
    struct arena *arena = &d->a->arena;
    for (int32_t i = 0; i < goal->drain.count; i++)
        if (!inventory_broker(inv, goal->drain.ids[i]))
            return admin_refused(d->a,
                                 "broker %d is not registered and holds no replicas; 'kraft-admin brokers "
                                 "list' shows the brokers",
                                 goal->drain.ids[i]);
    d->chosen = goal->topic ? inventory_partition(inv, slice_str(goal->topic), 0) : inv->partitions;
    if (!d->chosen)
        return admin_refusal(d->a, slice_str(goal->topic), KE_UNKNOWN_TOPIC_OR_PARTITION, SLICE_NULL);
    int32_t count = goal->topic ? d->chosen->topic->partitions_count : inv->partitions_count;
    struct planner_broker *brokers = arena_alloc(arena, (size_t)inv->brokers_count * sizeof *brokers + 1);
    struct planner_partition *partitions = arena_alloc(arena, (size_t)count * sizeof *partitions + 1);
    for (int32_t i = 0; i < inv->brokers_count; i++) {
        const struct inventory_broker *b = &inv->brokers[i];
        brokers[i] = (struct planner_broker){.id = b->info.broker_id,
                                             .rack = b->info.rack,
                                             .role = role_of(goal, &b->info),
                                             .other_replicas = goal->topic ? b->replicas : 0};
    }
    set_room(inv, brokers);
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
        if (partitions[i].replicas.count == 0)
            return admin_refused(d->a, SLICE_FMT "-%d is being reassigned to no replicas; cancel that first",
                                 SLICE_ARG(p->topic->name), p->info->partition_index);
    }
    d->input = (struct planner_input){brokers, inv->brokers_count, partitions,
                                      count,   goal->scope,        goal->allow_fewer_racks};
    return ADMIN_OK;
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
    report_obstacle(d, PLANNER_NO_ROOM, "no disk has room", outcome,
                    "Free some space, or add a disk or a broker.");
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

// A move that changes no replica still elects the preferred leader.
static bool needs_move(const struct draft *d, const struct planner_partition *p, const partition_info *now)
{
    if (p->obstacle != PLANNER_FEASIBLE)
        return false;
    if (!broker_list_equal(p->replicas, p->target))
        return true;
    return d->goal->scope != PLANNER_REQUIRED && now->leader >= 0 && now->leader != p->target.ids[0] &&
           broker_list_has(p->isr, p->target.ids[0]) && now->adding_count + now->removing_count == 0;
}

// A drain or a change of factor that has nothing left to do must not shuffle leaders.
static bool already_reached(const struct draft *d)
{
    for (const struct planner_partition *p = d->input.partitions;
         p < d->input.partitions + d->input.partitions_count; p++)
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
    bool reached = already_reached(d), partial = false;
    request->moves =
        arena_alloc(&d->a->arena, (size_t)d->input.partitions_count * sizeof *request->moves + 1);
    request->moves_count = 0;
    for (int32_t i = 0; i < d->input.partitions_count; i++) {
        const struct planner_partition *p = &d->input.partitions[i];
        const partition_info *now = d->chosen[i].info;
        bool needed = !reached && needs_move(d, p, now);
        bool taken =
            needed && (d->goal->scope != PLANNER_REBALANCE || request->moves_count < REBALANCE_MOVES_MAX);
        count_replicas(d, d->before, p->replicas, now->leader, p->size);
        count_replicas(d, d->after, taken ? p->target : p->replicas, taken ? p->target.ids[0] : now->leader,
                       p->size);
        deferred += needed && !taken;
        if (!taken)
            continue;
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

static int report_brokers(const struct draft *d, json_t *report)
{
    json_t *rows = json_array();
    json_object_set_new(report, "brokers", rows);
    for (int32_t i = 0; i < d->inventory.brokers_count; i++) {
        const struct inventory_broker *b = &d->inventory.brokers[i];
        const struct totals *before = &d->before[i], *after = &d->after[i];
        if (b->free_bytes >= 0 && after->bytes - before->bytes > b->free_bytes)
            return admin_refused(d->a,
                                 "broker %d would grow by %s but has %s free\nNothing was moved. Free some "
                                 "space, or add a disk or a broker.",
                                 b->info.broker_id, units_bytes(after->bytes - before->bytes).text,
                                 units_bytes(b->free_bytes).text);
        json_array_append_new(
            rows, json_pack("{s:i, s:s, s:s, s:i, s:i, s:i, s:i, s:I, s:I}", "broker", b->info.broker_id,
                            "state", inventory_broker_state(b), "status", inventory_broker_status(b),
                            "replicas", before->replicas, "replicas_after", after->replicas, "leaders",
                            before->leaders, "leaders_after", after->leaders, "bytes",
                            (json_int_t)before->bytes, "bytes_after", (json_int_t)after->bytes));
    }
    return ADMIN_OK;
}

// Before 0.4.0, min.insync.replicas is capped by the number of all replicas, which a move raises before the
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

int moves_plan(struct admin *a, const struct move_goal *goal, struct kp_alter_move_plan_request *request,
               json_t *report)
{
    struct draft d = {.a = a, .goal = goal};
    int status = inventory_read(a, NULL, INVENTORY_ALL, &d.inventory);
    if (status != ADMIN_OK)
        return status;
    inventory_measure(a, &d.inventory);
    status = make_input(&d);
    if (status == ADMIN_OK && goal->target.count > 0)
        status = take_target(&d);
    if (status != ADMIN_OK)
        return status;
    request->partial = goal->target.count == 0 && !planner_run(&d.input, &a->arena);
    d.before = arena_zalloc(&a->arena, 2 * (size_t)d.inventory.brokers_count * sizeof *d.before + 1);
    d.after = d.before + d.inventory.brokers_count;
    collect_moves(&d, request, report);
    json_object_set_new(report, "complete", json_boolean(!request->partial));
    if (request->partial)
        report_obstacles(&d, request->moves_count > 0);
    if (request->partial && request->moves_count == 0)
        return ADMIN_REFUSED;
    if (!goal->min_isr_ordered && warn_of_write_pauses(&d) && !goal->dry_run && !min_isr_confirm_pause(a))
        return admin_refused(a, "no replica was moved");
    status = report_brokers(&d, report);
    // A change of the factor is one step of a command that has asked already.
    bool assesses = status == ADMIN_OK && goal->factor == 0 && (goal->dry_run || admin_may_ask(a));
    if (assesses && impact_of_moves(a, json_object_get(report, "moves")) && !goal->dry_run &&
        !impact_report_confirm(a))
        return admin_refused(a, "no replica was moved");
    return status;
}

const struct planner_input *moves_try(struct admin *a, const struct inventory *inv,
                                      const struct move_goal *goal)
{
    struct draft d = {.a = a, .goal = goal, .inventory = *inv};
    bool muted = a->muted;
    a->muted = true;
    int status = make_input(&d);
    a->muted = muted;
    if (status != ADMIN_OK)
        return NULL;
    (void)planner_run(&d.input, &a->arena);
    return arena_dup(&a->arena, &d.input, sizeof d.input);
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
                "{copies} replica{copies#} to copy ({bytes_partial?at least :}{bytes/size})",
        .rows = "brokers",
        .columns = {{"BROKER", "{broker}"},
                    {"STATE", "{status}"},
                    {"REPLICAS", "{replicas} -> {replicas_after}"},
                    {"LEADERS", "{leaders} -> {leaders_after}"},
                    {"SIZE", "{bytes/size} -> {bytes_after/size}"}}};
    static const struct view deferred = {
        .line = "One plan has no room for {deferred} more partition{deferred#}: run the "
                "command again when this one is done."};
    bool empty = json_array_size(json_object_get(report, "moves")) == 0;
    if (with_moves && !empty) {
        view_print(&moves, json_object_get(report, "moves"), stdout);
        putchar('\n');
    }
    view_print(empty ? &nothing : &summary, report, stdout);
    if (json_integer_value(json_object_get(report, "deferred")) > 0)
        view_print(&deferred, report, stdout);
}
