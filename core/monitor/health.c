// SPDX-License-Identifier: Apache-2.0
// The cluster's problems in words, each with the table that shows it and the command to run next.
#include "core/monitor/view_tier.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/server_priv.h"

#define LINKS_NAMED 4 // the others are counted

enum problem {
    LOADING,
    NO_CONTROLLER,
    PARTITIONS_OFFLINE,
    PARTITIONS_UNDER_MIN,
    REPLICAS_UNREPAIRABLE,
    DISKS_OFFLINE,
    DISKS_FULL,
    BROKERS_DOWN,
    BROKERS_SILENT,
    VOTERS_BEHIND,
    VOTERS_FEW,
    REPLICAS_DAMAGED,
    PARTITIONS_UNDER,
    DEAD_LETTERS_BLOCKED,
    STORES_FAILING,
    TIERS_FAILING,
    TIERS_LATE,
    MIRRORS_STOPPED,
    MIRRORS_AHEAD,
    MIRRORS_FAILING,
    MIRRORS_LATE,
    NEEDS_UNMET,
    CLEANUP_PAUSED,
    DISKS_LOW,
    PROBLEMS
};
#define LAST_CRITICAL DISKS_FULL

static const struct {
    const char *one;  // may have %lld for a node's id
    const char *many; // has %lld for the count
    const char *table, *command;
} problems[PROBLEMS] = {
    [LOADING] = {"This node is loading its logs", NULL, "brokers", NULL},
    [NO_CONTROLLER] = {"No active controller: this is the last known state", NULL, "quorum",
                       "kraft-admin quorum describe"},
    [PARTITIONS_OFFLINE] = {"1 partition is offline", "%lld partitions are offline", "partitions",
                            "kraft-admin topics describe --unhealthy"},
    [PARTITIONS_UNDER_MIN] = {"1 partition has too few in-sync replicas for acks=all",
                              "%lld partitions have too few in-sync replicas for acks=all", "partitions",
                              "kraft-admin topics describe --unhealthy"},
    [REPLICAS_UNREPAIRABLE] = {"A replica on broker %lld is damaged and has no good copy",
                               "%lld replicas are damaged and have no good copy", "brokers",
                               "kraft-admin partitions verify"},
    [DISKS_OFFLINE] = {"A disk of broker %lld has failed", "%lld disks have failed", "disks",
                       "kraft-admin log-dirs"},
    [DISKS_FULL] = {"A disk of broker %lld is full", "%lld disks are full", "disks", "kraft-admin log-dirs"},
    [BROKERS_DOWN] = {"Broker %lld is down", "%lld brokers are down", "brokers", "kraft-admin brokers list"},
    [BROKERS_SILENT] = {"Broker %lld does not answer", "%lld brokers do not answer", "brokers",
                        "kraft-admin brokers list"},
    [VOTERS_BEHIND] = {"Controller %lld is down or behind", "%lld controllers are down or behind", "quorum",
                       "kraft-admin quorum describe"},
    [VOTERS_FEW] = {"Controller %lld has no vote, and the quorum survives no failure",
                    "%lld controllers have no vote, and the quorum survives no failure", "quorum",
                    "kraft-admin quorum add NODE"},
    [REPLICAS_DAMAGED] = {"A replica on broker %lld is damaged and awaits repair",
                          "%lld replicas are damaged and await repair", "brokers",
                          "kraft-admin partitions verify"},
    [PARTITIONS_UNDER] = {"1 partition is under-replicated", "%lld partitions are under-replicated",
                          "partitions", "kraft-admin topics describe --unhealthy"},
    [DEAD_LETTERS_BLOCKED] = {"The dead letters of a share partition cannot be written",
                              "The dead letters of %lld share partitions cannot be written", "shares",
                              "kraft-admin groups describe GROUP"},
    [STORES_FAILING] = {"Broker %lld gets errors from the object store",
                        "%lld brokers get errors from the object store", "tiers", "kraft-admin tier status"},
    [TIERS_FAILING] = {"Tiered storage fails for 1 partition", "Tiered storage fails for %lld partitions",
                       "tiers", "kraft-admin tier status"},
    [TIERS_LATE] = {"1 partition is behind with its uploads", "%lld partitions are behind with their uploads",
                    "tiers", "kraft-admin tier status"},
    [MIRRORS_STOPPED] = {"The mirror of 1 partition has stopped",
                         "The mirrors of %lld partitions have stopped", "mirrors",
                         "kraft-admin mirror status"},
    [MIRRORS_AHEAD] = {"The old source of a promoted mirror has records that this cluster lacks",
                       "The old sources of %lld promoted mirrors have records that this cluster lacks",
                       "mirrors", "kraft-admin mirror status"},
    [MIRRORS_FAILING] = {"1 mirror has errors in following its source",
                         "%lld mirrors have errors in following their sources", "mirrors",
                         "kraft-admin mirror status"},
    [MIRRORS_LATE] = {"1 mirror is over a minute behind", "%lld mirrors are over a minute behind", "mirrors",
                      "kraft-admin mirror status"},
    [NEEDS_UNMET] = {"Broker %lld cannot do what a topic's configs ask for",
                     "%lld brokers cannot do what a topic's configs ask for", "brokers",
                     "kraft-admin health"},
    [CLEANUP_PAUSED] = {"Retention and compaction are paused on broker %lld",
                        "Retention and compaction are paused on %lld brokers", "brokers",
                        "kraft-admin cleanup resume"},
    [DISKS_LOW] = {"A disk of broker %lld is almost full", "%lld disks are almost full", "disks",
                   "kraft-admin log-dirs"},
};

struct finding {
    long long count, node;
};

static void note(struct finding *f, long long count, node_id node)
{
    if (count > 0)
        *f = (struct finding){f->count + count, node};
}

static void examine_nodes(const struct view *v, struct finding found[PROBLEMS])
{
    const struct quorum_query *q = &v->round->quorum;
    note(&found[v->monitor->server ? NO_CONTROLLER : LOADING], !q->state, -1);
    for (int32_t i = 0; q->state && i < q->state->current_voters_count; i++) {
        const quorum_replica *voter = &q->state->current_voters[i];
        note(&found[VOTERS_BEHIND], voter->last_caught_up_timestamp < q->leader_time - VOTER_BEHIND_MS,
             voter->replica_id);
    }
    for (int32_t i = 0; q->state && q->state->current_voters_count < 3 && i < q->state->observers_count;
         i++) {
        const quorum_replica *o = &q->state->observers[i];
        note(&found[VOTERS_FEW],
             kp_tag_get(&o->unknown_tags, KP_TAG_CONTROLLER_LISTENER).len > 0 &&
                 o->last_fetch_timestamp >= q->leader_time - VOTER_BEHIND_MS,
             o->replica_id);
    }
    for (const struct image_broker *b = NULL; (b = image_broker_next(v->image, b));) {
        const struct report *r = round_report(v->round, b->id);
        note(&found[BROKERS_DOWN], b->fenced, b->id);
        note(&found[BROKERS_SILENT], view_is_unreachable(v, b), b->id);
        if (r) {
            note(&found[NEEDS_UNMET], r->tier.unmet_topics > 0, b->id);
            note(&found[CLEANUP_PAUSED], r->tier.cleanup_paused, b->id);
            note(&found[REPLICAS_UNREPAIRABLE], r->stats.unrepairable_replicas, b->id);
            note(&found[REPLICAS_DAMAGED],
                 (long long)r->stats.damaged_replicas - r->stats.unrepairable_replicas, b->id);
        }
        for (int32_t i = 0; r && i < r->stats.share_windows_count; i++)
            note(&found[DEAD_LETTERS_BLOCKED], has_blocked_dead_letters(&r->stats.share_windows[i]), b->id);
        for (int32_t i = 0; r && i < r->stats.dirs_count; i++) {
            note(&found[DISKS_OFFLINE], r->stats.dirs[i].state == DISK_OFFLINE, b->id);
            note(&found[DISKS_FULL], r->stats.dirs[i].state == DISK_FULL, b->id);
            note(&found[DISKS_LOW], r->stats.dirs[i].state == DISK_LOW, b->id);
        }
    }
}

static void examine_mirrors(const mirrors_report *all, struct finding found[PROBLEMS])
{
    for (const mirror_report *m = all->mirrors; m < all->mirrors + all->mirrors_count; m++) {
        struct mirror_sum sum = mirror_sum_of(m);
        bool sync_fails = m->problems_count > 0 && slice_equal_str(m->state, "mirroring");
        note(&found[MIRRORS_STOPPED], sum.stopped, -1);
        note(&found[MIRRORS_AHEAD], m->source_ahead > 0, -1);
        note(&found[MIRRORS_FAILING], sync_fails || sum.retrying > 0, -1);
        note(&found[MIRRORS_LATE], sum.late > 0, -1);
    }
}

static void append_link_problem(json_t *list, json_t *message)
{
    json_array_append_new(list, json_pack("{s:s, s:o, s:s, s:s}", "severity", "warning", "message", message,
                                          "table", "brokers", "command", "kraft-admin health"));
}

static void name_broken_links(const struct view *v, json_t *list)
{
    struct broken_link links[REACH_LINKS_MAX];
    struct server *s = v->monitor->server;
    uint32_t count = s ? reach_links(s->reach, node_clock(s->node), links) : 0;
    for (uint32_t i = 0; i < count && i < LINKS_NAMED; i++)
        append_link_problem(
            list, json_sprintf("Node %d cannot connect to the %s listener of node %d", links[i].from,
                               links[i].to_controller ? "controller" : "broker", links[i].to));
    if (count > LINKS_NAMED)
        append_link_problem(list, json_sprintf("%u links between nodes are broken in all", count));
}

// Readers of committed records cannot pass the first record of an open transaction.
static void name_blocking_transaction(const struct view *v, json_t *list)
{
    const struct kp_describe_broker_stats_response_transaction *oldest = NULL;
    long long count = 0;
    for (const struct report *r = v->round->reports; r < v->round->reports + v->round->reports_count; r++) {
        for (int32_t i = 0; i < r->stats.transactions_count; i++) {
            const struct kp_describe_broker_stats_response_transaction *t = &r->stats.transactions[i];
            if (t->open_ms < v->monitor->config->http.blocking_ms || t->partitions == 0)
                continue;
            oldest = count++ == 0 || t->open_ms > oldest->open_ms ? t : oldest;
        }
    }
    if (!oldest)
        return;
    struct strbuf text = {0};
    long long seconds = oldest->open_ms / 1000;
    strbuf_printf(&text, "Transaction " SLICE_FMT " has blocked readers of " SLICE_FMT " for %lld %s",
                  SLICE_ARG(oldest->name), SLICE_ARG(oldest->topics), seconds < 120 ? seconds : seconds / 60,
                  seconds < 120 ? "s" : "min");
    if (count > 1)
        strbuf_printf(&text, ", and %lld more %s open too long", count - 1, plural(count - 1, "is", "are"));
    json_array_append_new(list, json_pack("{s:s, s:o, s:s, s:s}", "severity", "warning", "message",
                                          reply_string(strbuf_slice(&text)), "table", "transactions",
                                          "command", "kraft-admin txn blockers"));
    strbuf_fini(&text);
}

json_t *health_problems(const struct view *v)
{
    struct finding found[PROBLEMS] = {[PARTITIONS_OFFLINE].count = v->partitions[OFFLINE],
                                      [PARTITIONS_UNDER_MIN].count = v->partitions[UNDER_MIN_ISR],
                                      [PARTITIONS_UNDER].count = v->partitions[UNDER_REPLICATED]};
    examine_nodes(v, found);
    examine_mirrors(&v->round->mirrors, found);
    struct tier_totals tier = view_tier_totals(v);
    note(&found[STORES_FAILING], tier.failing_stores, tier.failing_store);
    note(&found[TIERS_FAILING], tier.failing, -1);
    note(&found[TIERS_LATE], tier.late, -1);
    json_t *list = json_array();
    for (int i = 0; i < PROBLEMS; i++) {
        if (found[i].count == 0)
            continue;
        json_t *message = found[i].count == 1 ? json_sprintf(problems[i].one, found[i].node)
                                              : json_sprintf(problems[i].many, found[i].count);
        json_array_append_new(list, json_pack("{s:s, s:o, s:s, s:s?}", "severity",
                                              i <= LAST_CRITICAL ? "critical" : "warning", "message", message,
                                              "table", problems[i].table, "command", problems[i].command));
    }
    name_broken_links(v, list);
    name_blocking_transaction(v, list);
    return list;
}
