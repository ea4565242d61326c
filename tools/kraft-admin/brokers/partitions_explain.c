// SPDX-License-Identifier: Apache-2.0
// kraft-admin partitions explain: why a replica is out of sync, since when, and what brings it back.
//
// The controller knows the brokers and directories; the partition's leader knows how its followers fetch.
#include "core/protocol/gen/describe_followers_request.h"
#include "core/protocol/gen/describe_followers_response.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/moves/move_advice.h"
#include "tools/kraft-admin/brokers/verify.h"

#define SILENT_MS 5000 // a healthy follower that is behind fetches far more often

typedef struct kp_describe_followers_response_follower follower_info;

struct finding {
    const char *cause;  // stable name for scripts
    const char *reason; // for people
    const char *remedy; // NULL: nothing to do
};

// What the controller's view explains; no cause if it shows nothing wrong.
static struct finding diagnose_broker(struct admin *a, const partition_info *p,
                                      const struct inventory_broker *b)
{
    struct arena *arena = &a->arena;
    broker_id id = b->info.broker_id;
    if (b->info.fenced)
        return (struct finding){
            b->registered ? "broker_down" : "broker_unregistered",
            b->registered ? "the broker is down or still starting" : "the broker is not registered",
            p->leader < 0 ? "start the broker"
                          : arena_printf(arena, "start the broker. If it will not return, %s",
                                         move_advice_drain(a, NULL, id))};
    if (b->info.stopping)
        return (struct finding){"broker_stopping", "the broker is shutting down", "start it again"};
    if (broker_list_has(BROKER_LIST(p, lost), id))
        return (struct finding){"log_lost", "it has lost records, and leads only if no replica has more",
                                NULL};
    if (broker_list_has(BROKER_LIST(p, offline), id))
        return (struct finding){
            "log_dir_offline", "its log directory has failed",
            arena_printf(arena, "repair the disk, then run 'kraft-admin log-dirs retry --broker %d'", id)};
    if (p->leader < 0)
        return (struct finding){"no_leader", "there is no leader to fetch from", NULL};
    if (slice_equal_str(b->info.demotion, "maintenance"))
        return (struct finding){
            "demoted", "the broker is demoted for maintenance",
            arena_printf(arena, "when the work is done, run 'kraft-admin brokers demote %d --end'", id)};
    if (b->info.demotion.len > 0 && !slice_equal_str(b->info.demotion, "rejoined"))
        return (struct finding){
            "demoted", "the broker is demoted because it is or was slow",
            "it returns by itself once it keeps pace; 'kraft-admin health' says what is slow"};
    return (struct finding){0};
}

static struct finding diagnose_follower(struct arena *arena, const partition_info *p, const follower_info *f,
                                        int64_t lag)
{
    if (!f)
        return (struct finding){"unknown", "the leader gives no details", "look at the log of this broker"};
    if (f->stale_epoch)
        return (struct finding){"restarted", "it has not fetched since it restarted",
                                "wait; if this lasts, look at its log"};
    if (f->fetch_age_ms < 0 || f->fetch_age_ms > SILENT_MS)
        return (struct finding){"not_fetching",
                                f->fetch_age_ms < 0 ? "it has not fetched from this leader"
                                                    : arena_printf(arena, "it last fetched %s ago",
                                                                   units_duration(f->fetch_age_ms).text),
                                arena_printf(arena,
                                             "check its log, its free disk space, the replication throttle, "
                                             "and that it can reach broker %d",
                                             p->leader)};
    if (lag == 0)
        return (struct finding){"joining", "it has caught up and is about to join the ISR",
                                "wait; if this lasts, check 'kraft-admin quorum describe'"};
    if (broker_list_has(BROKER_LIST(p, adding), f->broker_id))
        return (struct finding){
            "copying", arena_printf(arena, "it is a new replica, %s behind", units_count(lag, "record").text),
            "wait; 'kraft-admin rebalance --status' shows progress and throttle"};
    return (struct finding){
        "lagging", arena_printf(arena, "it is %s behind", units_count(lag, "record").text),
        "wait; if the lag grows, check its disk, its network and the replication throttle"};
}

static const char *since_text(struct arena *arena, const struct inventory_broker *b, const follower_info *f)
{
    if (b->registered && b->info.fenced)
        return arena_printf(arena, "no heartbeat for at least %s",
                            units_duration(b->info.heartbeat_age_ms).text);
    if (f && f->caught_up_age_ms >= 0)
        return arena_printf(arena, "last caught up %s ago", units_duration(f->caught_up_age_ms).text);
    return f ? "never caught up with this leader" : NULL;
}

static struct kp_describe_replicas_response_removal forced_removal(const partition_info *p,
                                                                   const struct inventory_broker *b)
{
    for (int32_t i = 0; i < p->removals_count; i++)
        if (p->removals[i].broker_id == b->info.broker_id)
            return p->removals[i];
    return (struct kp_describe_replicas_response_removal){0};
}

// Adds why the replica left the ISR. The leader and the controller know that of their own removals, and a new
// controller only why a broker is fenced.
static void add_removal(json_t *replica, const partition_info *p, const struct inventory_broker *b,
                        const follower_info *f)
{
    bool left = !broker_list_has(BROKER_LIST(p, isr), b->info.broker_id) &&
                !broker_list_has(BROKER_LIST(p, adding), b->info.broker_id);
    struct kp_describe_replicas_response_removal forced = forced_removal(p, b);
    struct slice reason = SLICE_NULL;
    json_int_t age_ms = -1;
    if (left && f && f->removal_reason.len > 0) {
        reason = f->removal_reason;
        age_ms = f->removal_age_ms;
    } else if (left && forced.reason.len > 0) {
        reason = forced.reason;
        age_ms = forced.age_ms;
    } else if (left && b->info.fence_reason.len > 0) {
        reason =
            slice_equal_str(b->info.fence_reason, "shutdown") ? SLICE_LIT("shutdown") : SLICE_LIT("fenced");
    }
    bool fenced = b->info.fenced || slice_equal_str(reason, "fenced");
    json_object_set_new(replica, "removal_reason", admin_text(reason));
    json_object_set_new(replica, "removal_age_ms", json_integer(age_ms));
    json_object_set_new(replica, "fence_reason", admin_text(fenced ? b->info.fence_reason : SLICE_NULL));
}

static json_t *explain_replica(struct admin *a, const struct inventory_partition *partition,
                               const struct inventory_broker *b,
                               const struct kp_describe_followers_response *leader)
{
    const partition_info *p = partition->info;
    struct arena *arena = &a->arena;
    broker_id id = b->info.broker_id;
    const follower_info *f = NULL;
    for (int32_t i = 0; i < leader->followers_count; i++)
        if (leader->followers[i].broker_id == id)
            f = &leader->followers[i];
    bool in_sync = p->leader >= 0 && broker_list_has(BROKER_LIST(p, isr), id);
    json_int_t lag = f && f->log_end_offset >= 0 ? leader->log_end_offset - f->log_end_offset : -1;
    struct finding found = in_sync ? (struct finding){0} : diagnose_broker(a, p, b);
    if (broker_list_has(BROKER_LIST(p, adding), id) && broker_list_has(BROKER_LIST(p, removing), id) &&
        !in_sync)
        found =
            (struct finding){"cancelled", "its move was cancelled, and it goes once another copy is verified",
                             "wait; if this lasts, look for damaged logs with 'kraft-admin health'"};
    if (!in_sync && !found.cause) {
        found = diagnose_follower(arena, p, f, lag);
        const char *stuck = broker_list_has(BROKER_LIST(p, adding), id)
                                ? move_advice_stuck(a, partition->topic->name, p->partition_index)
                                : NULL;
        found.remedy = stuck ? stuck : found.remedy;
    }
    const char *move = broker_list_has(BROKER_LIST(p, adding), id) ? "adding" : NULL;
    json_t *replica = json_pack(
        "{s:i, s:b, s:b, s:s?, s:I, s:I, s:s?, s:s?, s:s?, s:s?}", "broker", id, "leader", id == p->leader,
        "in_sync", in_sync, "move", broker_list_has(BROKER_LIST(p, removing), id) ? "removing" : move, "lag",
        id == p->leader ? 0 : lag, "caught_up_age_ms", (json_int_t)(f && !in_sync ? f->caught_up_age_ms : -1),
        "cause", found.cause, "reason", found.reason, "since", in_sync ? NULL : since_text(arena, b, f),
        "remedy", found.remedy);
    add_removal(replica, p, b, f);
    return replica;
}

// An unclean election needs a replica on a running broker and a working disk.
static bool has_candidate(const struct inventory *inv, const partition_info *p)
{
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const broker_info *b = &inventory_broker(inv, p->replicas[i])->info;
        if (!b->fenced && !b->stopping && !broker_list_has(BROKER_LIST(p, offline), b->broker_id))
            return true;
    }
    return false;
}

static const char *offline_remedy(struct admin *a, const struct inventory *inv,
                                  const struct inventory_partition *partition)
{
    const partition_info *p = partition->info;
    struct broker_list eligible = broker_list_minus(
        &a->arena, p->isr_count > 0 ? BROKER_LIST(p, isr) : BROKER_LIST(p, eligible), BROKER_LIST(p, lost));
    const char *clean = eligible.count == 0
                            ? "no replica is known to have every record"
                            : arena_printf(&a->arena, "it gets a leader when broker %s returns with its log",
                                           admin_numbers(a, eligible.ids, eligible.count));
    if (p->waits_for.len > 0)
        clean = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(p->waits_for));
    if (!has_candidate(inv, p))
        return clean;
    return arena_printf(
        &a->arena,
        "%s. To continue at the risk of losing records, 'kraft-admin topics elect --unclean' elects in all "
        "offline "
        "partitions. For this one alone: kraft-admin topics elect --unclean --topic " SLICE_FMT
        " --partition %d",
        clean, SLICE_ARG(partition->topic->name), p->partition_index);
}

static struct finding diagnose_partition(struct admin *a, const struct inventory *inv,
                                         const struct inventory_partition *partition)
{
    const partition_info *p = partition->info;
    if (p->leader < 0)
        return (struct finding){"offline", "offline", offline_remedy(a, inv, partition)};
    if (p->isr_count < inventory_min_isr(partition))
        return (struct finding){"under_min_isr", "below min.insync.replicas and rejects acks=all", NULL};
    if (broker_list_missing(BROKER_LIST(p, isr), BROKER_LIST(p, adding)) <
        p->replicas_count - p->adding_count)
        return (struct finding){"under_replicated", "under-replicated", NULL};
    if (p->adding_count + p->removing_count > 0)
        return (struct finding){"moving", "being moved", NULL};
    return (struct finding){"healthy", "healthy", NULL};
}

// Adds "damage" to each replica, and returns whether any has some.
static bool add_damage(struct admin *a, const struct inventory_partition *p, json_t *replicas)
{
    bool any = false, known = kclient_refresh(a->client, &a->err) == 0;
    for (int32_t i = 0; i < p->info->replicas_count; i++) {
        const char *damage =
            known ? verify_known_damage(a, p->info->replicas[i], p->topic->topic_id, p->info->partition_index)
                  : NULL;
        json_object_set_new(json_array_get(replicas, (size_t)i), "damage", admin_text(slice_str(damage)));
        any |= damage != NULL;
    }
    return any;
}

static void print_removal(json_t *replica)
{
    static const struct view removal = {.line = "  left the ISR: {removal_reason}"};
    static const struct view fencing = {.line = "  broker down: {fence_reason}"};
    if (json_is_string(json_object_get(replica, "removal_reason")))
        view_print(&removal, replica, stdout);
    if (json_is_string(json_object_get(replica, "fence_reason")))
        view_print(&fencing, replica, stdout);
}

static void print_findings(json_t *replicas, const char *remedy)
{
    static const struct view view = {.line = "\nreplica {broker}: {reason}\n  since: {since|not known}\n  to "
                                             "do: {remedy|nothing on this broker}"};
    for (size_t i = 0; i < json_array_size(replicas); i++)
        if (json_is_false(json_object_get(json_array_get(replicas, i), "in_sync"))) {
            view_print(&view, json_array_get(replicas, i), stdout);
            print_removal(json_array_get(replicas, i));
        }
    static const struct view damage = {.line = "\nreplica {broker}: damaged at offsets {damage}"};
    for (size_t i = 0; i < json_array_size(replicas); i++)
        if (json_is_string(json_object_get(json_array_get(replicas, i), "damage")))
            view_print(&damage, json_array_get(replicas, i), stdout);
    if (remedy)
        printf("\npartition: %s\n", remedy);
}

static int explain(struct admin *a)
{
    static const struct view view = {
        .line = "{topic}-{partition} is {summary} (min.insync.replicas {min_insync_replicas})",
        .rows = "replicas",
        .columns = {{"BROKER", "{broker}"},
                    {"ROLE", "{leader?leader:follower}"},
                    {"IN SYNC", "{in_sync?yes:no}"},
                    {"LAG", "{lag|-}"},
                    {"MOVE", "{move|-}"}}};
    const char *topic = admin_need(a, "topic");
    struct kp_describe_followers_request q = {.topic = slice_str(topic)};
    struct kp_describe_followers_response leader;
    struct inventory inv;
    int status = topic && admin_need_id(a, "partition", &q.partition_index)
                     ? admin_report(a, inventory_read(a, ADMIN_NEEDED, topic, INVENTORY_ALL, &inv))
                     : ADMIN_USAGE;
    if (status != ADMIN_OK)
        return status;
    const struct inventory_partition *p = inventory_partition(&inv, q.topic, q.partition_index);
    if (!p)
        return admin_refused(a, "%s has the partitions 0 to %d", topic, inv.partitions_count - 1);
    if (p->info->leader < 0 ||
        admin_call_node(a, p->info->leader, KP_API_DESCRIBE_FOLLOWERS, -1, &q, &leader) != 0)
        kp_describe_followers_response_init(&leader);
    json_t *replicas = json_array();
    for (int32_t i = 0; i < p->info->replicas_count; i++)
        json_array_append_new(replicas,
                              explain_replica(a, p, inventory_broker(&inv, p->info->replicas[i]), &leader));
    struct finding found = diagnose_partition(a, &inv, p);
    if (add_damage(a, p, replicas) && strcmp(found.cause, "healthy") == 0)
        found = (struct finding){
            "damaged", "damaged",
            "repair is automatic if a running replica has the range intact. If no replica has, "
            "'kraft-admin partitions give-up' makes a gap of it"};
    status = admin_print(a,
                         json_pack("{s:s, s:i, s:s, s:s, s:s?, s:i, s:i, s:O}", "topic", topic, "partition",
                                   q.partition_index, "state", found.cause, "summary", found.reason, "remedy",
                                   found.remedy, "leader", p->info->leader, "min_insync_replicas",
                                   inventory_min_isr(p), "replicas", replicas),
                         &view);
    if (!a->json)
        print_findings(replicas, found.remedy);
    json_decref(replicas);
    return status;
}

static const struct args_option explain_options[] = {
    {"topic", "NAME", "the topic (required)"},
    {"partition", "N", "the partition (required)"},
    {0},
};

const struct admin_verb explain_verbs[] = {
    {{.name = "partitions explain",
      .flags = ADMIN_TABLES,
      .positional = "TOPIC PARTITION",
      .purpose = "show why replicas are out of sync and what brings them back",
      .options = explain_options,
      .example = "kraft-admin partitions explain orders 3"},
     explain},
    {.run = NULL},
};
