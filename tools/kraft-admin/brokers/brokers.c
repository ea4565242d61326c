// SPDX-License-Identifier: Apache-2.0
// kraft-admin brokers: list, describe, drain and undrain.
#include "tools/kraft-admin/brokers/brokers.h"

#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "core/health/lost_racks.h"
#include "core/protocol/activity.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "tools/kraft-admin/moves/move_advice.h"
#include "tools/kraft-admin/moves/moves.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/releases.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/storage/kept_records.h"

#define DRAIN_BROKERS_MAX 1000 // in one command
#define DISPLACED_MIN 2        // leaderships that a broker must lack for a hint,
#define DISPLACED_PERCENT 25   // and their share of the partitions that prefer it
#define AUTO_ELECT "auto.leader.rebalance.enable"

// What the rows of all brokers need.
struct listing {
    struct inventory inv;
    bool last_known; // there is no active controller, which every hint needs
    struct kp_describe_cluster_response addresses;
    struct releases releases;
    struct broker_activity *activity; // in the order of the inventory
    struct broker_list fillable;      // a rebalance would give them replicas
};

static bool is_empty(const struct inventory_broker *b)
{
    return b->replicas == 0 && b->info.accepts_replicas && !b->info.fenced;
}

static const char *why_fenced(struct admin *a, const struct inventory_broker *b)
{
    struct slice reason = b->info.fence_reason;
    return reason.len > 0 ? arena_printf(&a->arena, " (" SLICE_FMT ")", SLICE_ARG(reason)) : "";
}

// What an operator most likely wants to do next with this broker; NULL if nothing.
static const char *hint_for(struct admin *a, const struct listing *l, const struct inventory_broker *b)
{
    broker_id id = b->info.broker_id;
    if (l->last_known)
        return NULL;
    if (b->info.drained && b->replicas == 0)
        return arena_printf(&a->arena, "Broker %d is drained. To remove it, %s", id,
                            move_advice_removal(a, b));
    if (b->info.fenced && b->replicas > 0)
        return arena_printf(&a->arena, "Broker %d is down%s. If it will not return, %s", id, why_fenced(a, b),
                            move_advice_drain(a, &l->inv, id));
    if (b->info.fenced)
        return arena_printf(&a->arena, "Broker %d is down%s, and has no replicas. If it will not return, %s",
                            id, why_fenced(a, b), move_advice_removal(a, b));
    if (slice_equal_str(b->info.demotion, "rejoined"))
        return arena_printf(&a->arena, "Broker %d is demoted from leading; 'kraft-admin health' says more",
                            id);
    if (b->info.demotion.len > 0)
        return arena_printf(&a->arena, "Broker %d is demoted (" SLICE_FMT "); 'kraft-admin health' says more",
                            id, SLICE_ARG(b->info.demotion));
    if (is_empty(b) && broker_list_has(l->fillable, id))
        return arena_printf(&a->arena, "Broker %d is empty. To fill it: " ADVICE_REBALANCE, id);
    return NULL;
}

// Metadata leaves fenced brokers out. The list is empty if the server does not answer.
static struct kp_describe_cluster_response read_addresses(struct admin *a)
{
    const struct kp_describe_cluster_request q = {.endpoint_type = 1, .include_fenced_brokers = true};
    struct kp_describe_cluster_response r;
    return admin_call(a, KP_API_DESCRIBE_CLUSTER, &q, &r) == 0 ? r : (struct kp_describe_cluster_response){0};
}

// Does not wait again for a broker that has not told its sizes.
static void read_activity(struct admin *a, struct listing *l)
{
    struct kclient_calls calls = {.arena = &a->arena};
    for (int32_t i = 0; i < l->inv.brokers_count; i++)
        if (l->inv.brokers[i].bytes >= 0)
            admin_ask_activity(&calls, l->inv.brokers[i].info.broker_id);
    struct activity all;
    activity_init(&all, &a->arena);
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call; call = call->next)
        admin_take_activity(a, call, &all);
    l->activity = arena_alloc(&a->arena, (size_t)l->inv.brokers_count * sizeof *l->activity);
    for (int32_t i = 0; i < l->inv.brokers_count; i++)
        l->activity[i] = activity_of_broker(&all, l->inv.brokers[i].info.broker_id);
    activity_fini(&all);
}

static void show_activity(const struct admin *a, struct broker_activity b, json_t *row)
{
    json_object_update_new(row, json_pack("{s:o, s:o, s:o}", "uptime_ms", activity_json((double)b.uptime_ms),
                                          "load_percent", activity_json((double)b.load_percent), "wait_ms",
                                          activity_json((double)b.wait_ms)));
    if (!a->json && b.uptime_ms >= 0) {
        json_object_set_new(row, "uptime", json_string(units_period(b.uptime_ms / 1000 * 1000).text));
        json_object_set_new(row, "load", json_sprintf("%d%%", (int)b.load_percent));
    }
    if (!a->json && b.wait_ms >= 0)
        json_object_set_new(row, "wait", json_sprintf("%d ms", (int)b.wait_ms));
}

static void complete_listing(struct admin *a, struct admin_patience patience, struct listing *l)
{
    inventory_measure(a, patience, &l->inv);
    read_activity(a, l);
    l->addresses = read_addresses(a);
    l->releases = releases_read(a);
    bool any_empty = false;
    for (int32_t i = 0; i < l->inv.brokers_count; i++)
        any_empty = any_empty || is_empty(&l->inv.brokers[i]);
    if (any_empty && l->inv.partitions_count > 0 && !l->last_known)
        l->fillable = move_advice_rebalance(a, &l->inv);
}

static json_t *broker_json(struct admin *a, const struct listing *l, const struct inventory_broker *b)
{
    const struct kp_describe_cluster_response *addresses = &l->addresses;
    const char *address = NULL;
    for (int32_t i = 0; i < addresses->brokers_count; i++)
        if (addresses->brokers[i].broker_id == b->info.broker_id)
            address = arena_printf(&a->arena, SLICE_FMT ":%d", SLICE_ARG(addresses->brokers[i].host),
                                   addresses->brokers[i].port);
    json_t *row = json_pack(
        "{s:i, s:o, s:s, s:s, s:b, s:o, s:i, s:i, s:i, s:I, s:b, s:I, s:s?, s:o, s:o}", "broker",
        b->info.broker_id, "address", admin_text(slice_str(address)), "state", inventory_broker_state(b),
        "status", inventory_broker_status(b), "drained", b->info.drained, "rack", admin_text(b->info.rack),
        "replicas", b->replicas, "in_sync", b->in_sync, "leaders", b->leaders, "bytes", (json_int_t)b->bytes,
        "bytes_partial", b->bytes_partial, "free_bytes", (json_int_t)b->free_bytes, "hint", hint_for(a, l, b),
        "release", releases_json(l->releases, b->info.broker_id), "demotion", admin_text(b->info.demotion));
    show_activity(a, l->activity[b - l->inv.brokers], row);
    return row;
}

static void print_hint(const struct admin *a, const json_t *broker)
{
    const char *hint = json_string_value(json_object_get(broker, "hint"));
    if (hint && !a->json)
        puts(hint);
}

// The brokers of a lost rack share one hint.
static void print_hints(struct admin *a, const struct listing *l, const json_t *rows)
{
    static const struct view view = {.line = "The {message}. Next: {next}."};
    struct problems found = {.arena = &a->arena};
    struct racked_broker *all = arena_alloc(&a->arena, (json_array_size(rows) + 1) * sizeof *all);
    size_t count = 0;
    for (const struct inventory_broker *b = l->inv.brokers; b < l->inv.brokers + l->inv.brokers_count; b++)
        if (!l->last_known && !(b->info.fenced && b->info.drained))
            all[count++] = (struct racked_broker){b->info.broker_id, b->info.rack,
                                                  b->info.fenced ? RACK_STATE_DOWN : RACK_STATE_UP};
    problems_fold_racks(&found, all, count);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        broker_id id = l->inv.brokers[i].info.broker_id;
        const struct finding *f = found.first;
        while (f && !(finding_lost_rack(f) && broker_list_has(finding_lost_rack(f)->brokers, id)))
            f = f->next;
        if (!f)
            print_hint(a, json_array_get(rows, i));
        else if (f->subject.node == id && !a->json)
            (void)admin_print(a,
                              json_pack("{s:s, s:s}", "message", finding_message(f, &a->arena), "next",
                                        finding_next_step(f, &a->arena)),
                              &view);
    }
}

// Only the controller's value counts, and a dedicated controller cannot be asked through a broker.
static void print_auto_elect(struct admin *a, broker_id id)
{
    struct slice value;
    (void)configs_value(a, ADMIN_OPTIONAL, CONFIG_RESOURCE_BROKER, arena_printf(&a->arena, "%d", id),
                        AUTO_ELECT, &value);
    if (value.len > 0 && strcasecmp(arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(value)), "false") == 0)
        printf(AUTO_ELECT " is off on node %d. A controller without it moves no leader back.\n", id);
    else
        puts("The controller moves leaders back in time, if it has " AUTO_ELECT ".");
}

// Leaves out what an election would not change.
static void print_displaced_leaders(struct admin *a, const struct inventory *inv)
{
    struct {
        int64_t preferred, led, electable;
    } *counts = arena_alloc(&a->arena, ((size_t)inv->brokers_count + 1) * sizeof *counts);
    memset(counts, 0, (size_t)inv->brokers_count * sizeof *counts);
    for (int32_t i = 0; i < inv->partitions_count; i++) {
        const struct inventory_partition *p = &inv->partitions[i];
        const struct inventory_broker *b =
            p->info->replicas_count > 0 ? inventory_broker(inv, p->info->replicas[0]) : NULL;
        if (!b || b->info.fenced || b->info.drained || b->info.demotion.len > 0)
            continue;
        counts[b - inv->brokers].preferred++;
        if (p->info->leader == b->info.broker_id)
            counts[b - inv->brokers].led++;
        else if (broker_list_has(BROKER_LIST(p->info, isr), b->info.broker_id))
            counts[b - inv->brokers].electable++;
    }
    struct broker_list few = broker_list_create(&a->arena, inv->brokers_count);
    long long led = 0;
    long long preferred = 0;
    for (int32_t i = 0; i < inv->brokers_count; i++) {
        if (counts[i].electable < DISPLACED_MIN || inv->brokers[i].bytes < 0 ||
            counts[i].electable * 100 < counts[i].preferred * DISPLACED_PERCENT)
            continue;
        few.ids[few.count++] = inv->brokers[i].info.broker_id;
        led += counts[i].led;
        preferred += counts[i].preferred;
    }
    if (few.count == 0)
        return;
    bool one = few.count == 1;
    printf("%s %s %s %lld of the %lld partitions that prefer %s. To mend that: kraft-admin topics elect\n",
           one ? "Broker" : "Brokers", admin_numbers(a, few.ids, few.count), one ? "leads" : "lead", led,
           preferred, one ? "it" : "them");
    print_auto_elect(a, few.ids[0]);
}

static int list(struct admin *a)
{
    static const struct view view = {
        .empty = "no broker is registered",
        .columns = {{"BROKER", "{broker}"},
                    {"ADDRESS", "{address|-}"},
                    {"STATE", "{status}"},
                    {TABLE_MINOR "RACK", "{rack|-}"},
                    {"REPLICAS", "{replicas}"},
                    {TABLE_MINOR "IN SYNC", "{in_sync}"},
                    {"LEADERS", "{leaders}"},
                    {TABLE_MINOR "SIZE", "{bytes_partial?at least :}{bytes/size}"},
                    {"FREE", "{free_bytes/size}"},
                    {TABLE_MINOR "RELEASE", "{release|-}"},
                    {"UPTIME", "{uptime|-}"},
                    {"LOAD", "{load|-}"},
                    {"WAITED-FOR", "{wait|-}"}}};
    struct listing l = {0};
    a->impatient = true;
    int status = admin_report(a, inventory_read_overview(a, ADMIN_NEEDED, &l.inv));
    l.last_known = status != ADMIN_OK && a->no_quorum &&
                   admin_report(a, inventory_read_last_known(a, ADMIN_NEEDED, &l.inv)) == ADMIN_OK;
    if (status != ADMIN_OK && !l.last_known)
        return status;
    // Without a controller, nobody has fenced the brokers that are down.
    const struct admin_patience patience = {.limits.dial_ms = l.last_known ? ADMIN_OPTIONAL_DIAL_MS : 0};
    complete_listing(a, patience, &l);
    json_t *rows = json_array();
    for (const struct inventory_broker *b = l.inv.brokers; b < l.inv.brokers + l.inv.brokers_count; b++) {
        json_t *row = broker_json(a, &l, b);
        json_object_set_new(row, "last_known", json_boolean(l.last_known));
        struct kclient_conn *conn;
        if (l.last_known && !b->info.fenced &&
            kclient_node_within(a->client, patience.limits, b->info.broker_id, &conn, &a->err) != 0) {
            json_object_set_new(row, "state", json_string("unreachable"));
            json_object_set_new(row, "status", json_string("unreachable"));
        }
        json_array_append_new(rows, row);
    }
    if (l.last_known && !a->json)
        puts("This is the last known state: there is no active controller.");
    (void)admin_print(a, json_incref(rows), &view);
    print_hints(a, &l, rows);
    if (!a->json && !l.last_known && isatty(STDOUT_FILENO))
        print_displaced_leaders(a, &l.inv);
    json_decref(rows);
    return status;
}

static json_t *topics_json(const struct inventory *inv, broker_id id)
{
    json_t *rows = json_array();
    for (const struct inventory_partition *p = inv->partitions, *end = p + inv->partitions_count; p < end;) {
        const topic_info *topic = p->topic;
        json_int_t replicas = 0, in_sync = 0, leaders = 0, bytes = 0;
        bool partial = false;
        for (; p < end && p->topic == topic; p++) {
            bool held = broker_list_has(BROKER_LIST(p->info, replicas), id);
            replicas += held;
            in_sync += broker_list_has(BROKER_LIST(p->info, isr), id);
            leaders += p->info->leader == id;
            bytes += held ? p->size : 0;
            partial |= held && !p->measured;
        }
        if (replicas > 0)
            json_array_append_new(rows,
                                  json_pack("{s:o, s:I, s:I, s:I, s:I, s:b}", "topic",
                                            admin_text(topic->name), "replicas", replicas, "in_sync", in_sync,
                                            "leaders", leaders, "bytes", bytes, "bytes_partial", partial));
    }
    return rows;
}

static json_t *log_dirs_json(const struct inventory_broker *b)
{
    json_t *dirs = json_object();
    for (int32_t i = 0; i < b->dirs.results_count; i++) {
        const struct kp_describe_log_dirs_response_describe_log_dirs_result *dir = &b->dirs.results[i];
        json_object_setn_new(dirs, (const char *)dir->log_dir.data, dir->log_dir.len,
                             json_string(dir->error_code ? "offline" : inventory_dir_state(dir)));
    }
    return dirs;
}

static int describe(struct admin *a)
{
    static const struct view view = {
        .line = "broker {broker}  {address|-}  {status}  rack {rack|-}  release {release|-}\n"
                "{replicas} replica{replicas#}, "
                "{in_sync} in sync, {leaders} leader{leaders#}, {bytes_partial?at least :}{bytes/size} used, "
                "{free_bytes/size} free, "
                "uptime {uptime|-}, load {load|-}, waited for {wait|-}",
        .pairs = "log_dirs",
        .rows = "topics",
        .columns = {{"TOPIC", "{topic}"},
                    {"REPLICAS", "{replicas}"},
                    {"IN SYNC", "{in_sync}"},
                    {"LEADERS", "{leaders}"},
                    {"SIZE", "{bytes_partial?at least :}{bytes/size}"}}};
    broker_id id;
    struct listing l = {0};
    int status = admin_need_id(a, "broker", &id)
                     ? admin_report(a, inventory_read_overview(a, ADMIN_NEEDED, &l.inv))
                     : ADMIN_USAGE;
    if (status != ADMIN_OK)
        return status;
    const struct inventory_broker *b = inventory_broker(&l.inv, id);
    if (!b)
        return admin_refused(a, "broker %d is not registered; 'kraft-admin brokers list' shows the brokers",
                             id);
    complete_listing(a, ADMIN_NEEDED, &l);
    json_t *answer = broker_json(a, &l, b);
    json_object_set_new(answer, "log_dirs", log_dirs_json(b));
    json_object_set_new(answer, "topics", topics_json(&l.inv, id));
    status = admin_print(a, json_incref(answer), &view);
    print_hint(a, answer);
    json_decref(answer);
    return status;
}

int brokers_read_ids(struct admin *a, const char *option, struct broker_list *out)
{
    *out = broker_list_create(&a->arena, DRAIN_BROKERS_MAX);
    int next = 0;
    for (const char *text; (text = args_each(&a->args, option, &next)) != NULL;) {
        char *end;
        do {
            long long id = strtoll(text, &end, 10);
            if (end == text || id < 0 || id > INT32_MAX || (*end && *end != ',') ||
                out->count == DRAIN_BROKERS_MAX)
                return admin_usage(a, "--%s takes up to %d broker ids, such as 4 or 4,5", option,
                                   DRAIN_BROKERS_MAX);
            if (!broker_list_has(*out, (broker_id)id))
                out->ids[out->count++] = (broker_id)id;
            text = end + 1;
        } while (*end);
    }
    return ADMIN_OK;
}

static int read_brokers(struct admin *a, struct broker_list *out)
{
    return brokers_read_ids(a, "broker", out) == ADMIN_OK && admin_need(a, "broker") ? ADMIN_OK : ADMIN_USAGE;
}

static int drain(struct admin *a)
{
    struct move_goal goal = {.scope = PLANNER_KEEP_BALANCE,
                             .allow_fewer_racks = args_flag(&a->args, "allow-fewer-racks"),
                             .dry_run = args_flag(&a->args, "dry-run")};
    int status = read_brokers(a, &goal.drain);
    if (status != ADMIN_OK)
        return status;
    goal.name =
        arena_printf(&a->arena, "drain broker %s", admin_numbers(a, goal.drain.ids, goal.drain.count));
    struct kept_records kept = {.step = KEPT_BEFORE_DRAIN, .brokers = goal.drain};
    kept_records_find(a, &kept);
    goal.keeps_last_copy = kept.last_copies > 0;
    return kept_records_conclude_drain(a, &kept, moves_run(a, &goal));
}

static int preview_undrain(struct admin *a, struct broker_list brokers)
{
    struct inventory inv = {0};
    struct broker_list drained = broker_list_create(&a->arena, brokers.count);
    int status = admin_report(a, inventory_read_overview(a, ADMIN_NEEDED, &inv));
    if (status != ADMIN_OK)
        return status;
    for (int32_t i = 0; i < brokers.count; i++) {
        const struct inventory_broker *b = inventory_broker(&inv, brokers.ids[i]);
        if (!b || !b->registered)
            return admin_refused(a, "broker %d is not registered", brokers.ids[i]);
        if (b->info.drained)
            drained.ids[drained.count++] = brokers.ids[i];
    }
    if (drained.count == 0)
        return dry_run_would(a, "change nothing: broker %s is not drained",
                             admin_numbers(a, brokers.ids, brokers.count));
    return dry_run_would(a, "let broker %s take replicas again",
                         admin_numbers(a, drained.ids, drained.count));
}

static int undrain(struct admin *a)
{
    static const struct view view = {.line =
                                         "broker {brokers} {changed?takes replicas again:was not drained}"};
    struct kp_alter_move_plan_request request;
    struct broker_list brokers;
    bool changed = false;
    int status = read_brokers(a, &brokers);
    if (status == ADMIN_OK && admin_is_dry(a))
        return preview_undrain(a, brokers);
    if (status == ADMIN_OK)
        status = moves_request(a, MOVE_PLAN_UNDRAIN, &request);
    BROKER_LIST_STORE(&request, brokers, brokers);
    if (status == ADMIN_OK)
        status = moves_send(a, &request, &changed);
    if (status != ADMIN_OK)
        return status;
    status = admin_print(a,
                         json_pack("{s:o, s:b}", "brokers", admin_numbers_json(brokers.ids, brokers.count),
                                   "changed", changed),
                         &view);
    if (!a->json && move_advice_rebalance(a, NULL).count > 0)
        puts("To even out the brokers: " ADVICE_REBALANCE);
    return status;
}

// Uses Metadata and stays silent on errors: unregistering works with any server, this warning or not.
int32_t brokers_warn_of_replicas(struct admin *a, broker_id id)
{
    const struct kp_metadata_request all = {.topics_count = -1};
    struct kp_metadata_response r;
    if (admin_call(a, KP_API_METADATA, &all, &r) != 0)
        return -1;
    int32_t held = 0;
    for (int32_t i = 0; i < r.topics_count; i++)
        for (int32_t k = 0; k < r.topics[i].partitions_count; k++)
            held += broker_list_has(BROKER_LIST(&r.topics[i].partitions[k], replica_nodes), id);
    if (held > 0)
        (void)admin_refused(
            a, "warning: broker %d still holds %d replica%s. To rebuild them on other brokers, %s", id, held,
            held == 1 ? "" : "s", move_advice_drain(a, NULL, id));
    return held;
}

static const struct args_option describe_options[] = {
    {"broker", "ID", "the broker (required)"},
    {0},
};
static const struct args_option drain_options[] = {
    {"broker", "ID", "the broker, running or not (required); repeatable"},
    {"allow-fewer-racks", NULL, "proceed even if partitions will span fewer racks"},
    MOVE_OPTIONS,
    {0},
};
static const struct args_option undrain_options[] = {
    {"broker", "ID", "the broker (required); repeatable"},
    {0},
};
static const struct args_option demote_options[] = {
    {"broker", "ID", "the broker (required)"},
    {"end", NULL, "end its demotion, also an automatic one"},
    {0},
};
static const struct args_option can_restart_options[] = {
    {"broker", "ID", "node id of a broker or a controller (required without --rack)"},
    {"rack", "NAME", "check all brokers of this rack together, and the node if one is named; repeatable"},
    RESTART_OPTIONS,
    {0},
};

const struct admin_verb brokers_verbs[] = {
    {{.name = "brokers list",
      .flags = ADMIN_TABLES,
      .purpose = "show the state, replicas, leaders and bytes of each broker",
      .example = "kraft-admin brokers list"},
     list},
    {{.name = "brokers describe",
      .flags = ADMIN_TABLES,
      .positional = "BROKER",
      .purpose = "show the log directories and topics of a broker",
      .options = describe_options,
      .example = "kraft-admin brokers describe 4"},
     describe},
    {{.name = "brokers drain",
      .operands_first = true,
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "BROKER...",
      .purpose = "move all replicas off a broker and place no new ones there",
      .options = drain_options,
      .example = "kraft-admin brokers drain 4 --wait"},
     drain},
    {{.name = "brokers undrain",
      .flags = ADMIN_CHANGES,
      .positional = "BROKER...",
      .purpose = "stop a drain and let the broker take replicas again",
      .details = "The autopilot also fills a broker again that replicas were taken from with other tools.",
      .options = undrain_options,
      .example = "kraft-admin brokers undrain 4"},
     undrain},
    {{.name = "brokers demote",
      .flags = ADMIN_CHANGES,
      .positional = "BROKER",
      .purpose = "demote a running broker, so that writes do not wait for it",
      .details = "The broker gives up its leaderships, leaves the ISRs that can do without it, and goes on "
                 "copying. The "
                 "command waits for that. The demotion outlasts restarts, until --end.",
      .options = demote_options,
      .example = "kraft-admin brokers demote 4"},
     brokers_demote},
    {{.name = "brokers can-restart",
      .flags = ADMIN_TABLES,
      .positional = "[BROKER]",
      .purpose = "check whether a broker, a controller or a rack can be stopped now",
      .options = can_restart_options,
      .details = "Exits with 0 for yes. Treat every other status as no.",
      .example = "kraft-admin brokers can-restart 2"},
     brokers_can_restart},
    {.run = NULL},
};
