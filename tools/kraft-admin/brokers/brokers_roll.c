// SPDX-License-Identifier: Apache-2.0
// kraft-admin brokers rolling-restart: restarts nodes in steps with the user's command.
//
// A step has one node. With --by-rack, it has as many brokers of one rack as every partition can spare, but a
// voter still goes alone. For the nodes of a step:
//   1. Wait until every node of the plan is up and can-restart allows these together.
//   2. Open a connection to each, and run their commands at once.
//   3. Wait until that connection breaks. A command may return before the node has stopped, and the cluster
//      looks healthy until then.
//   4. Wait until the node answers again, has caught up as a voter, and is back in every ISR that it was in.
//      A demoted broker has only to catch up.
//      A broker answers only once its new registration is unfenced, so the ISRs are those of the new process.
//      A connection also breaks when it idles or the network fails, so a broker must have a new epoch too.
//
// A command that fails, or a wait that exceeds --step-timeout, ends the restart at that node.
#include <stdlib.h>

#include "core/base/hmap.h"
#include "core/health/problems.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/describe_problems_request.h"
#include "core/protocol/gen/describe_problems_response.h"
#include "tools/kraft-admin/brokers/brokers.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/brokers/node_command.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/session/waiting.h"
#include "tools/kraft-admin/session/releases.h"

#define STEP_SECONDS_DEFAULT 1800
#define STEP_SECONDS_MAX (7 * 86400)
#define ANSWER_MS 10000 // for each request while waiting, unless --timeout is given

enum endpoint_type { ENDPOINT_BROKER = 1, ENDPOINT_CONTROLLER = 2 }; // of DescribeCluster

struct roll_node {
    struct node_facts facts;      // for the command
    bool broker, voter;           // its roles
    bool active;                  // the active controller when the plan was made
    bool demoted;                 // a demoted broker, unless it is that controller
    const char *command;          // expanded
    int32_t step;                 // from 1
    pid_t pid;                    // of its command
    struct kclient_conn *witness; // to its old process; NULL if that cannot be reached
    broker_epoch epoch;           // of that process; -1 if it is no broker or the controller does not tell
    json_t *behind;               // table of the partitions in which it was behind before
};

struct roll {
    struct roll_node *nodes; // in order; in the arena
    int32_t count;           // of them
    int32_t done;            // how many are restarted; the index of the current one
    int32_t step_end;        // the index after the current step
    int32_t margin;          // --margin
    int64_t step_ms;         // --step-timeout
    json_t *verdict;         // the last one of can-restart
};

// ---- the plan

static struct roll_node *find_node(const struct roll *r, node_id id)
{
    for (int32_t i = 0; i < r->count; i++)
        if (r->nodes[i].facts.id == id)
            return &r->nodes[i];
    return NULL;
}

static const char *text_of(struct admin *a, struct slice s)
{
    return s.len > 0 ? arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(s)) : "";
}

static void add_voter(struct admin *a, struct roll *r, const struct kp_describe_quorum_response *quorum,
                      node_id id, bool active)
{
    struct roll_node *node = find_node(r, id);
    if (!node) {
        node = &r->nodes[r->count++];
        *node = (struct roll_node){.facts = {id, "", 0, ""}};
    }
    node->voter = true;
    node->active = active;
    for (int32_t i = 0; !node->broker && i < quorum->nodes_count; i++) {
        if (quorum->nodes[i].node_id == id && quorum->nodes[i].listeners_count > 0) {
            node->facts.host = text_of(a, quorum->nodes[i].listeners[0].host);
            node->facts.port = quorum->nodes[i].listeners[0].port;
        }
    }
}

// The order of an upgrade: standby controllers, the active one, and then the nodes that are only brokers. A
// demoted broker goes before all others. The restart may be its cure, and while it lags, no other can stop.
static int by_turn(const void *a, const void *b)
{
    const struct roll_node *x = a, *y = b;
    if (x->demoted != y->demoted)
        return y->demoted - x->demoted;
    int x_turn = x->voter ? x->active : 2;
    int y_turn = y->voter ? y->active : 2;
    if (x_turn != y_turn)
        return x_turn - y_turn;
    return (x->facts.id > y->facts.id) - (x->facts.id < y->facts.id);
}

// The id that a broker and a separate controller share; -1 if there is none. Kafka's controllers do not
// list that. But a combined node takes the metadata from its own voter, so a broker that fetches it beside a
// running voter of its id is another process.
static node_id find_shared_id(struct admin *a, const quorum_state *s)
{
    struct kp_describe_problems_response r = {0};
    int rc =
        admin_call(a, KP_API_DESCRIBE_PROBLEMS, &(struct kp_describe_problems_request){.cluster = true}, &r);
    for (int32_t i = 0; rc == 0 && i < r.problems_count; i++)
        if (slice_equal_str(r.problems[i].code, problem_types[PROBLEM_SHARED_NODE_ID].code))
            return r.problems[i].node_id;
    for (const replica_state *v = s->current_voters; v < s->current_voters + s->current_voters_count; v++) {
        const replica_state *o = quorum_find_observer(s, v->replica_id);
        if (o && !quorum_listener_of(a, o) && quorum_is_online(s, o) && quorum_is_online(s, v))
            return v->replica_id;
    }
    return -1;
}

static int list_nodes(struct admin *a, struct roll *r)
{
    const struct kp_describe_cluster_request q = {.endpoint_type = ENDPOINT_BROKER,
                                                  .include_fenced_brokers = true};
    struct kp_describe_cluster_response cluster;
    struct kp_describe_quorum_response quorum;
    const struct kp_describe_quorum_response_partition_data *state;
    int rc = kclient_refresh(a->client, &a->err); // learns other brokers, for when this one restarts
    if (rc != 0 || (rc = admin_call(a, KP_API_DESCRIBE_CLUSTER, &q, &cluster)) != 0)
        return admin_failed(a, rc);
    if (cluster.error_code)
        return admin_refusal(a, SLICE_LIT("cluster"), cluster.error_code, cluster.error_message);
    int status = admin_report(a, quorum_ask(a, ADMIN_NEEDED, &quorum, &state));
    if (status != ADMIN_OK)
        return status;
    node_id shared = find_shared_id(a, state);
    if (shared >= 0)
        return admin_refused(
            a,
            "a broker and a separate controller both have the id %d, so one of them would be left out. "
            "Restart the nodes by hand, or first give that broker another node.id",
            shared);
    r->nodes =
        arena_alloc(&a->arena, ((size_t)cluster.brokers_count + (size_t)state->current_voters_count + 1) *
                                   sizeof *r->nodes);
    for (int32_t i = 0; i < cluster.brokers_count; i++) {
        const struct kp_describe_cluster_response_describe_cluster_broker *b = &cluster.brokers[i];
        r->nodes[r->count++] = (struct roll_node){
            .facts = {b->broker_id, text_of(a, b->host), (uint16_t)b->port, text_of(a, b->rack)},
            .broker = true};
    }
    for (int32_t i = 0; i < state->current_voters_count; i++)
        add_voter(a, r, &quorum, state->current_voters[i].replica_id,
                  state->current_voters[i].replica_id == state->leader_id);
    struct inventory inv;
    if ((status = admin_report(a, inventory_read(a, ADMIN_NEEDED, NULL, INVENTORY_NONE, &inv))) != ADMIN_OK)
        return status;
    for (struct roll_node *node = r->nodes; node < r->nodes + r->count; node++) {
        const struct inventory_broker *b = inventory_broker(&inv, node->facts.id);
        node->demoted = b && b->info.demotion.len > 0 && !node->active;
    }
    qsort(r->nodes, (size_t)r->count, sizeof *r->nodes, by_turn);
    return ADMIN_OK;
}

// Takes those brokers out of `together` that a partition could not spare even with all its replicas in sync.
// It keeps at least one.
static void keep_spared(const struct roll *r, const struct inventory *inv, struct hmap *together)
{
    for (int32_t i = 0; i < inv->partitions_count && hmap_count(together) > 1; i++) {
        const partition_info *p = inv->partitions[i].info;
        int32_t spare =
            p->replicas_count - p->adding_count - inventory_min_isr(&inv->partitions[i]) - r->margin;
        for (int32_t k = 0, stopping = 0; k < p->replicas_count && hmap_count(together) > 1; k++)
            if (hmap_get_u64(together, (uint64_t)p->replicas[k]) && ++stopping > 1 && stopping > spare)
                (void)hmap_remove_u64(together, (uint64_t)p->replicas[k]);
    }
}

// Moves the brokers of the next step, from the rack of the node at `first`, to that place. Returns the step's
// end.
static int32_t gather_rack(struct roll *r, const struct inventory *inv, int32_t first)
{
    struct hmap together;
    hmap_init(&together, HMAP_U64);
    for (int32_t i = first; i < r->count; i++)
        if (!r->nodes[i].voter && strcmp(r->nodes[i].facts.rack, r->nodes[first].facts.rack) == 0)
            (void)hmap_put_u64(&together, (uint64_t)r->nodes[i].facts.id, r);
    keep_spared(r, inv, &together);
    int32_t end = first;
    for (int32_t i = first; i < r->count; i++) {
        struct roll_node node = r->nodes[i];
        if (!hmap_get_u64(&together, (uint64_t)node.facts.id))
            continue;
        memmove(&r->nodes[end + 1], &r->nodes[end], (size_t)(i - end) * sizeof node);
        r->nodes[end++] = node;
    }
    hmap_fini(&together);
    return end;
}

static int plan_steps(struct admin *a, struct roll *r)
{
    bool by_rack = args_flag(&a->args, "by-rack");
    struct inventory inv = {0};
    int status =
        by_rack ? admin_report(a, inventory_read(a, ADMIN_NEEDED, NULL, INVENTORY_ALL, &inv)) : ADMIN_OK;
    for (int32_t at = 0, step = 1; status == ADMIN_OK && at < r->count; step++) {
        int32_t end =
            by_rack && !r->nodes[at].voter && *r->nodes[at].facts.rack ? gather_rack(r, &inv, at) : at + 1;
        while (at < end)
            r->nodes[at++].step = step;
    }
    return status;
}

static int make_plan(struct admin *a, struct roll *r, const char *template)
{
    struct broker_list named;
    int status = brokers_read_ids(a, "broker", &named);
    if (status != ADMIN_OK || (status = list_nodes(a, r)) != ADMIN_OK)
        return status;
    for (int32_t i = 0; i < named.count; i++) {
        struct roll_node *node = find_node(r, named.ids[i]);
        if (!node)
            return admin_refused(a, "node %d is neither a broker nor a voter of this cluster", named.ids[i]);
        struct roll_node displaced = r->nodes[i];
        r->nodes[i] = *node;
        *node = displaced;
    }
    r->count = named.count > 0 ? named.count : r->count;
    for (int32_t i = 0; i < r->count; i++)
        if (!(r->nodes[i].command = node_command_expand(a, template, &r->nodes[i].facts)))
            return ADMIN_REFUSED;
    return plan_steps(a, r);
}

// ---- the checks of a step

static int ping(struct admin *a, struct kclient_conn *conn, const struct roll_node *node)
{
    const struct kp_describe_cluster_request q = {.endpoint_type =
                                                      node->broker ? ENDPOINT_BROKER : ENDPOINT_CONTROLLER};
    struct kp_describe_cluster_response r;
    return kclient_call(conn, KP_API_DESCRIBE_CLUSTER, -1, &q, &r, &a->arena, &a->err);
}

static int dial(struct admin *a, const struct roll_node *node, const struct kclient_options *options,
                struct kclient_conn **out)
{
    kclient_hangup(*out);
    *out = NULL;
    struct slice cluster_id = slice_str(node->broker ? a->client->cluster_id : NULL);
    int rc = kclient_dial_broker(out, node->facts.host, node->facts.port, cluster_id, node->facts.id, options,
                                 &a->err);
    if (rc == 0 && (rc = ping(a, *out, node)) != 0) {
        kclient_hangup(*out);
        *out = NULL;
    }
    return rc;
}

// A controller's listener may be closed to this client, so only a broker has to answer.
static struct admin_result open_witness(struct admin *a, struct roll_node *node)
{
    struct kclient_options options = a->client->opts;
    if (dial(a, node, &options, &node->witness) == 0)
        return ADMIN_SUCCESS;
    if (node->broker)
        return admin_failure(a, "node %d does not answer: %s", node->facts.id, a->err.text);
    options.security = NULL;
    if (a->client->opts.security->protocol != SECURITY_PLAINTEXT)
        (void)dial(a, node, &options, &node->witness);
    return ADMIN_SUCCESS;
}

static struct admin_result check_up(struct admin *a, const struct roll_node *node,
                                    const struct inventory *inv, const struct quorum_health *quorum)
{
    const struct inventory_broker *b = inventory_broker(inv, node->facts.id);
    if (node->broker && (!b || b->info.fenced || b->info.stopping))
        return admin_failure(a, "broker %d is down", node->facts.id);
    if (node->voter && !broker_list_has(quorum->caught_up, node->facts.id))
        return admin_failure(a, "voter %d is down or behind", node->facts.id);
    return ADMIN_SUCCESS;
}

// Reads the replicas of `holder`, and checks that the nodes from `first` to `last` are up.
static struct admin_result survey(struct admin *a, const struct roll *r, int32_t first, int32_t last,
                                  broker_id holder, struct inventory *inv)
{
    struct quorum_health quorum = {0};
    bool voters = false;
    for (int32_t i = first; i <= last; i++)
        voters |= r->nodes[i].voter;
    struct admin_result result = voters ? quorum_check_health(a, -1, &quorum) : ADMIN_SUCCESS;
    result = result.failed ? result : inventory_read(a, ADMIN_OPTIONAL, NULL, holder, inv);
    for (int32_t i = first; !result.failed && i <= last; i++)
        result = check_up(a, &r->nodes[i], inv, &quorum);
    return result;
}

static bool is_behind(const struct inventory_partition *p, broker_id id)
{
    return !brokers_replica_counts(p->info, id) && !broker_list_has(BROKER_LIST(p->info, adding), id);
}

static broker_epoch epoch_of(const struct inventory *inv, broker_id id)
{
    const struct inventory_broker *b = inventory_broker(inv, id);
    return b && b->registered ? b->info.broker_epoch : -1;
}

static void note_behind(struct admin *a, const struct roll *r, const struct inventory_partition *p)
{
    for (int32_t i = 0; i < p->info->replicas_count; i++) {
        const struct roll_node *node =
            is_behind(p, p->info->replicas[i]) ? find_node(r, p->info->replicas[i]) : NULL;
        if (node && node->step == r->nodes[r->done].step)
            (void)group_row(node->behind, text_of(a, p->topic->name), p->info->partition_index);
    }
}

static struct admin_result check_safe(struct admin *a, struct roll *r)
{
    const struct node_facts *first = &r->nodes[r->done].facts;
    bool alone = r->step_end == r->done + 1;
    struct broker_list ids = broker_list_create(&a->arena, r->step_end - r->done);
    struct inventory inv;
    struct admin_result result = survey(a, r, 0, r->count - 1, alone ? first->id : INVENTORY_ALL, &inv);
    for (struct roll_node *node = &r->nodes[r->done]; !result.failed && node < &r->nodes[r->step_end];
         node++) {
        result = open_witness(a, node);
        node->epoch = epoch_of(&inv, node->facts.id);
        json_decref(node->behind);
        node->behind = json_object();
        ids.ids[ids.count++] = node->facts.id;
    }
    if (result.failed)
        return result;
    for (int32_t i = 0; i < inv.partitions_count; i++)
        note_behind(a, r, &inv.partitions[i]);
    json_decref(r->verdict);
    const char *who = alone ? arena_printf(&a->arena, "node %d", first->id)
                            : arena_printf(&a->arena, "%d brokers of rack %s", ids.count, first->rack);
    if ((result = brokers_restart_verdict(a, ADMIN_OPTIONAL, ids, &r->verdict)).failed)
        return result;
    const json_t *reason;
    for (size_t i = 0; (reason = field_at(r->verdict, "reasons", i)); i++)
        if (json_is_true(json_object_get(reason, "blocking")))
            return admin_failure(a, "without %s, %s", who, field_text(reason, "message"));
    return ADMIN_SUCCESS;
}

static struct admin_result check_stopped(struct admin *a, struct roll *r)
{
    const struct roll_node *node = &r->nodes[r->done];
    return ping(a, node->witness, node) != 0 ? ADMIN_SUCCESS
                                             : admin_failure(a, "node %d has not stopped", node->facts.id);
}

static struct admin_result check_back(struct admin *a, struct roll *r)
{
    struct roll_node *node = &r->nodes[r->done];
    broker_id id = node->facts.id;
    struct inventory inv;
    struct missing_brokers why = {0};
    struct admin_result result = open_witness(a, node);
    int missing = 0;
    if (result.failed || (result = survey(a, r, r->done, r->done, id, &inv)).failed)
        return result;
    if (node->epoch >= 0 && epoch_of(&inv, id) == node->epoch)
        return admin_failure(a, "broker %d has not restarted", id);
    for (const struct inventory_partition *p = inv.partitions; p < inv.partitions + inv.partitions_count;
         p++) {
        if (!is_behind(p, id) ||
            group_find_row(node->behind, text_of(a, p->topic->name), p->info->partition_index))
            continue;
        missing++;
        brokers_note_missing(&inv, p->info, id, &why);
    }
    return missing == 0 ? ADMIN_SUCCESS
                        : admin_failure(a, "%d replica%s of broker %d %s not in sync%s", missing,
                                        missing == 1 ? "" : "s", id, missing == 1 ? "is" : "are",
                                        missing_brokers_text(&why, &a->arena));
}

// ---- the steps

struct step {
    struct roll *roll;                                             // whose
    struct admin_result (*check)(struct admin *a, struct roll *r); // every failure may pass
};

static enum waiting_outcome try_step(struct admin *a, void *data, struct admin_result *result)
{
    const struct step *step = data;
    *result = step->check(a, step->roll);
    return !result->failed ? WAITING_DONE : WAITING_AGAIN;
}

static int await(struct admin *a, struct roll *r,
                 struct admin_result (*check)(struct admin *a, struct roll *r))
{
    struct admin_result waited = waiting_poll(a, r->step_ms, try_step, &(struct step){r, check});
    if (!waited.failed)
        return ADMIN_OK;
    return admin_report(a, admin_reword(a, waited, "gave up after %s: %s", units_duration(r->step_ms).text,
                                        admin_reason(a, waited)));
}

// Those that have started are awaited, whatever becomes of the others. The nodes whose command succeeds move
// to the front of the step, and `end` past them.
static int run_commands(struct admin *a, struct roll *r, int32_t *end)
{
    static const struct view warning = {.line = "  warning: {message}"};
    for (int32_t i = r->done; i < r->step_end; i++)
        (void)fprintf(stderr, "restarting node %d (%d of %d): %s\n", r->nodes[i].facts.id, i + 1, r->count,
                      r->nodes[i].command);
    view_print(&warning, json_object_get(r->verdict, "reasons"), stderr);
    struct roll_node *node = &r->nodes[r->done];
    if (!node->witness)
        (void)fputs("  warning: its listener cannot be reached from here, so the command must not return "
                    "before the node has stopped\n",
                    stderr);
    int status = ADMIN_OK;
    while (node < &r->nodes[r->step_end] &&
           (status = node_command_start(a, node->command, &node->facts, &node->pid)) == ADMIN_OK)
        node++;
    for (struct roll_node *started = &r->nodes[r->done]; started < node; started++) {
        if (node_command_wait(a, started->pid, &started->facts) != ADMIN_OK) {
            status = ADMIN_REFUSED;
            continue;
        }
        struct roll_node displaced = r->nodes[*end];
        r->nodes[(*end)++] = *started;
        *started = displaced;
    }
    return status;
}

static int restart_step(struct admin *a, struct roll *r)
{
    int32_t first = r->done;
    while (r->step_end < r->count && r->nodes[r->step_end].step == r->nodes[first].step)
        r->step_end++;
    int status = await(a, r, check_safe);
    int32_t end = first;
    int commands = status == ADMIN_OK ? run_commands(a, r, &end) : status;
    while (status == ADMIN_OK && r->done < end) {
        status = r->nodes[r->done].witness ? await(a, r, check_stopped) : ADMIN_OK;
        if (status == ADMIN_OK && (status = await(a, r, check_back)) == ADMIN_OK)
            r->done++;
    }
    for (int32_t i = first; i < r->step_end; i++) {
        kclient_hangup(r->nodes[i].witness);
        json_decref(r->nodes[i].behind);
    }
    return status == ADMIN_OK ? commands : status;
}

// The ids of the nodes that are not done, separated by blanks.
static const char *remaining(struct admin *a, const struct roll *r)
{
    const char *ids = "";
    for (int32_t i = r->done; i < r->count; i++)
        ids = arena_printf(&a->arena, "%s%s%d", ids, *ids ? " " : "", r->nodes[i].facts.id);
    return ids;
}

static int restart_all(struct admin *a, struct roll *r)
{
    if (!admin_confirm(a, "This restarts, in this order, the nodes %s%s.", remaining(a, r),
                       args_flag(&a->args, "by-rack") ? ", up to a rack at a time" : ""))
        return admin_refused(a, "nothing was restarted");
    if (!args_flag(&a->args, "timeout"))
        kclient_set_timeout(a->client, ANSWER_MS);
    int status = ADMIN_OK;
    while (status == ADMIN_OK && r->done < r->count)
        status = restart_step(a, r);
    json_decref(r->verdict);
    if (status != ADMIN_OK)
        (void)admin_refused(a, "to continue, repeat the command with the nodes that are left: %s",
                            remaining(a, r));
    return status;
}

static int rolling_restart(struct admin *a)
{
    static const struct view view = {
        .columns = {{"NODE", "{node}"}, {"STATE", "{state}"}, {"COMMAND", "{command}"}}};
    static const struct view rack_view = {.columns = {{"STEP", "{step}"},
                                                      {"RACK", "{rack|-}"},
                                                      {"NODE", "{node}"},
                                                      {"STATE", "{state}"},
                                                      {"COMMAND", "{command}"}}};
    bool by_rack = args_flag(&a->args, "by-rack");
    struct roll r = {0};
    const char *template = admin_need(a, "exec");
    bool dry_run = args_flag(&a->args, "dry-run");
    int64_t seconds, margin;
    if (!template)
        return ADMIN_USAGE;
    if (!args_number(&a->args, "step-timeout", 1, STEP_SECONDS_MAX, STEP_SECONDS_DEFAULT, &seconds) ||
        !args_number(&a->args, "margin", 0, INT16_MAX, 0, &margin))
        return admin_usage(a, "%s", a->args.error);
    r.step_ms = 1000 * seconds;
    r.margin = (int32_t)margin;
    int status = make_plan(a, &r, template);
    if (status != ADMIN_OK)
        return status;
    releases_warn_of_outdated(a);
    status = dry_run ? ADMIN_OK : restart_all(a, &r);
    json_t *rows = json_array();
    for (int32_t i = 0; i < r.count; i++)
        json_array_append_new(rows, json_pack("{s:i, s:s, s:o}", "node", r.nodes[i].facts.id, "state",
                                              dry_run      ? "planned"
                                              : i < r.done ? "restarted"
                                                           : "left",
                                              "command", admin_text(slice_str(r.nodes[i].command))));
    for (int32_t i = 0; by_rack && i < r.count; i++) {
        const char *rack = r.nodes[i].facts.rack;
        json_object_update_new(json_array_get(rows, (size_t)i),
                               json_pack("{s:i, s:o}", "step", r.nodes[i].step, "rack",
                                         admin_text(slice_str(*rack ? rack : NULL))));
    }
    (void)admin_print(a, rows, by_rack ? &rack_view : &view);
    return status;
}

static const struct args_option options[] = {
    {"exec", "COMMAND", "the shell command that restarts one node (required)"},
    {"broker", "ID", "restart only these brokers or controllers, in this order; repeatable (default: all)"},
    {"by-rack", NULL, "restart the brokers of a rack together, as far as every partition can spare them"},
    RESTART_OPTIONS,
    {"step-timeout", "SECONDS",
     "how long to wait for a node to be safe, to stop, or to be back (default: 30m)"},
    {0},
};

const struct admin_verb roll_verbs[] = {
    {{.name = "brokers rolling-restart",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "[BROKER]...",
      .purpose = "restart one node or rack at a time, as soon as it is safe to stop",
      .options = options,
      .details = "{id}, {host} and {port} in the command are replaced. The command also gets $NODE_ID, "
                 "$NODE_HOST, $NODE_PORT and $NODE_RACK. It has no time limit. No step begins while a node "
                 "of the plan is down; to go on without it, name the others.",
      .example = "kraft-admin brokers rolling-restart --exec 'ssh {host} sudo systemctl restart kraft'"},
     rolling_restart},
    {.run = NULL},
};
