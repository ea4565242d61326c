// SPDX-License-Identifier: Apache-2.0
// The operator who resets or deletes a group's offsets by mistake and undoes that, and offsets-come-back.
//
// Each round has a group of its own, without members. It commits, makes the mistake, finds the event and has
// it undone. As soon as it reads the former offsets it commits further ones, which must stay.
#include <stdio.h>
#include <stdlib.h>
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/history.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/delete_groups_request.h"
#include "core/protocol/gen/delete_groups_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/offset_commit_request.h"
#include "core/protocol/gen/offset_commit_response.h"
#include "core/protocol/gen/offset_delete_request.h"
#include "core/protocol/gen/offset_delete_response.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/load/load_priv.h"

#define CHECKER "offsets-come-back"
#define ANSWER_MS 8000
#define GROUPS_MAX 40  // of a run
#define WATCH_MS 1500  // for which the later offsets are read again after the undo has ended
#define NOTE "by hand" // the metadata of the former offsets
#define USED (PLAN_GROUP_PARTITIONS - 1) // partitions with an offset; only a reset gives the last one any

// These offsets are made up. With an epoch that the partition has had, they would claim records beyond that
// epoch's end, and after a loss OffsetFetch would rightly answer with the end. So their epoch is one that no
// partition reaches, and they must always come back exactly as they were committed.
enum { FORMER = 100, MISTAKEN = 900, LATER = 200, FORMER_EPOCH = 1000000 };
enum mistake { RESET, DELETE_OFFSETS, DELETE_GROUP };
enum stage { RESTING, COMMITTING, ERRING, FINDING, UNDOING, GOING_ON, WATCHING };

struct offsets_user {
    struct client *client;
    struct sim *sim;
    unsigned groups; // used so far
    char group[16];
    enum mistake mistake;
    enum stage stage;
    uint64_t begun_ms, stage_ms; // of the round, and of its stage
    bool asking;
    log_offset event;

    // As of the request under way, or the mistake while its event is looked for.
    leader_epoch epoch; // of the coordinator; -1: it may be deposed
    leader_epoch term;  // of the metadata
    bool was_undone;
};

static void enter(struct offsets_user *u, enum stage stage)
{
    sim_trace(u->sim, u->client->wire.client_id, "group %s stage %d", u->group, stage);
    u->stage = stage;
    u->stage_ms = client_now_ms(u->client);
}

// ---- what the active controller knows

static const struct image *active_image(const struct offsets_user *u)
{
    struct sim_node *active = sim_cluster_active(u->sim->cluster);
    return active ? sim_node_image(active) : NULL;
}

static const struct image_partition *offsets_partition(const struct image *image)
{
    const struct image_topic *t = image_topic_named(image, SLICE_LIT(SIM_OFFSETS_TOPIC));
    return t ? topic_partition(t, 0) : NULL;
}

static bool find_event(const struct offsets_user *u, const struct image *image, struct event *e)
{
    for (struct private_walk w = {0}; private_state_next(image, PRIVATE_EVENT, &w);) {
        log_offset id;
        if (event_of_resource(w.at.config->type, w.at.config->name, &id) && event_find(image, id, e) &&
            e->type == EVENT_OFFSETS_CHANGED && slice_equal_str(e->subject, u->group))
            return true;
    }
    return false;
}

// ---- requests

// A write without an answer may arrive at any later time, so its group is given up.
static void on_written(void *data, enum wire_outcome outcome, const void *answer)
{
    struct offsets_user *u = data;
    int error = KE_NOT_COORDINATOR;
    u->asking = false;
    if (outcome == WIRE_ANSWERED && u->client->wire.answered_api == KP_API_OFFSET_COMMIT)
        error = ((const struct kp_offset_commit_response *)answer)->topics->partitions->error_code;
    else if (outcome == WIRE_ANSWERED && u->mistake == DELETE_GROUP)
        error = ((const struct kp_delete_groups_response *)answer)->results->error_code;
    else if (outcome == WIRE_ANSWERED)
        error = ((const struct kp_offset_delete_response *)answer)->error_code;
    if (error == KE_NONE)
        enter(u, u->stage + 1);
    else if (outcome != WIRE_NOT_SENT && u->stage != GOING_ON)
        enter(u, RESTING);
}

static void ask(struct offsets_user *u, unsigned node, int16_t api, int16_t version, const void *body,
                void (*done)(void *data, enum wire_outcome outcome, const void *answer))
{
    u->asking = true;
    wire_send(&u->client->wire, &(struct wire_request){.node = node,
                                                       .api = api,
                                                       .version = version,
                                                       .body = body,
                                                       .timeout_ms = ANSWER_MS,
                                                       .done = done,
                                                       .data = u});
}

static void commit(struct offsets_user *u, unsigned node, log_offset offset)
{
    struct kp_offset_commit_request_offset_commit_request_partition p[PLAN_GROUP_PARTITIONS] = {0};
    for (int i = 0; i < PLAN_GROUP_PARTITIONS; i++) {
        p[i].partition_index = i;
        p[i].committed_offset = offset + i;
        p[i].committed_leader_epoch = offset == MISTAKEN ? -1 : FORMER_EPOCH;
        p[i].committed_metadata = slice_str(offset == FORMER ? NOTE : "");
    }
    struct kp_offset_commit_request_offset_commit_request_topic t = {
        .name = slice_str(PLAN_GROUP_TOPIC_NAME),
        .partitions = p,
        .partitions_count = offset == MISTAKEN ? PLAN_GROUP_PARTITIONS : USED};
    struct kp_offset_commit_request q = {.group_id = slice_str(u->group),
                                         .generation_id_or_member_epoch = -1,
                                         .member_id = SLICE_LIT(""),
                                         .retention_time_ms = -1,
                                         .topics = &t,
                                         .topics_count = 1};
    ask(u, node, KP_API_OFFSET_COMMIT, 8, &q, on_written);
}

static void make_mistake(struct offsets_user *u, unsigned node)
{
    struct slice group = slice_str(u->group);
    struct kp_offset_delete_request_offset_delete_request_partition first = {0};
    struct kp_offset_delete_request_offset_delete_request_topic t = {
        .name = slice_str(PLAN_GROUP_TOPIC_NAME), .partitions = &first, .partitions_count = 1};
    if (u->mistake == RESET)
        commit(u, node, MISTAKEN);
    else if (u->mistake == DELETE_OFFSETS)
        ask(u, node, KP_API_OFFSET_DELETE, 0,
            &(struct kp_offset_delete_request){.group_id = group, .topics = &t, .topics_count = 1},
            on_written);
    else
        ask(u, node, KP_API_DELETE_GROUPS, 2,
            &(struct kp_delete_groups_request){.groups_names = &group, .groups_names_count = 1}, on_written);
}

// The event's state tells the outcome.
static void on_undo(void *data, enum wire_outcome outcome, const void *answer)
{
    ((struct offsets_user *)data)->asking = false;
}

// ---- the checks

static bool has_offsets(const struct kp_offset_fetch_response_offset_fetch_response_topic *t,
                        log_offset first)
{
    for (const struct kp_offset_fetch_response_offset_fetch_response_partition *p = t->partitions;
         p < t->partitions + USED; p++)
        if (p->committed_offset != first + p->partition_index || p->committed_leader_epoch != FORMER_EPOCH ||
            !slice_equal_str(p->metadata, first == FORMER ? NOTE : ""))
            return false;
    return t->partitions[USED].committed_offset == -1;
}

static bool is_excused(const struct offsets_user *u)
{
    return sim_ledger_topic_loss_during(sim_checks_ledger(u->sim->checks), SIM_OFFSETS_TOPIC, u->begun_ms,
                                        UINT64_MAX) &&
           sim_excused(u->sim, EXCUSE_GROUP_FORGETS);
}

// As in Kafka, a deposed coordinator answers with what it has; that is not checked.
static void on_fetched(void *data, enum wire_outcome outcome, const void *answer)
{
    struct offsets_user *u = data;
    const struct kp_offset_fetch_response *a = answer;
    u->asking = false;
    if (outcome != WIRE_ANSWERED || a->error_code != KE_NONE || u->epoch < 0)
        return;
    MUST(a->topics_count == 1 && a->topics->partitions_count == PLAN_GROUP_PARTITIONS);
    bool is_right = has_offsets(a->topics, u->stage == UNDOING ? FORMER : LATER);
    if (!is_right && (u->was_undone || u->stage == WATCHING)) {
        if (!is_excused(u))
            sim_fail(u->sim, CHECKER, "group %s has offset %lld in partition 0, but not all its %s offsets",
                     u->group, (long long)a->topics->partitions->committed_offset,
                     u->stage == UNDOING ? "former" : "later");
        enter(u, RESTING);
    } else if (is_right && u->stage == UNDOING) {
        enter(u, GOING_ON);
    } else if (u->was_undone && client_now_ms(u->client) > u->stage_ms + WATCH_MS) {
        enter(u, RESTING);
    }
}

static void fetch(struct offsets_user *u, unsigned node)
{
    int32_t all[PLAN_GROUP_PARTITIONS];
    for (int i = 0; i < PLAN_GROUP_PARTITIONS; i++)
        all[i] = i;
    struct kp_offset_fetch_request_offset_fetch_request_topic t = {.name = slice_str(PLAN_GROUP_TOPIC_NAME),
                                                                   .partition_indexes = all,
                                                                   .partition_indexes_count =
                                                                       PLAN_GROUP_PARTITIONS};
    struct kp_offset_fetch_request q = {.group_id = slice_str(u->group), .topics = &t, .topics_count = 1};
    ask(u, node, KP_API_OFFSET_FETCH, 7, &q, on_fetched);
}

// ---- a round

static void begin_round(struct offsets_user *u, const struct image *image)
{
    if (u->client->stopped || u->groups == GROUPS_MAX || !client_chance(u->client, 5) ||
        !image_topic_named(image, SLICE_LIT(PLAN_GROUP_TOPIC_NAME)))
        return;
    (void)snprintf(u->group, sizeof u->group, "u%u", ++u->groups);
    u->mistake = (enum mistake)client_between(u->client, RESET, DELETE_GROUP);
    u->begun_ms = client_now_ms(u->client);
    enter(u, COMMITTING);
}

// The event must come unless the coordinator has changed. A new controller may have expired it unseen.
static void look_for_event(struct offsets_user *u, const struct image *image)
{
    struct event e;
    if (find_event(u, image, &e)) {
        u->event = e.id;
        enter(u, UNDOING);
    } else if (offsets_partition(image)->epoch != u->epoch || image_epoch(image) != u->term) {
        if (client_now_ms(u->client) > u->stage_ms + WATCH_MS)
            enter(u, RESTING);
    }
}

static void follow_undo(struct offsets_user *u, const struct image *image, unsigned coordinator)
{
    struct event e;
    bool exists = event_find(image, u->event, &e);
    u->was_undone = exists && e.state == EVENT_UNDONE;
    if (!exists) // its time is over
        enter(u, RESTING);
    else if (e.state == EVENT_KEPT)
        ask(u, topics_any_broker(&u->client->topics), KP_API_ALTER_HISTORY, 0,
            &(struct kp_alter_history_request){.id = e.id, .action = HISTORY_UNDO}, on_undo);
    else
        fetch(u, coordinator);
}

static void step(struct offsets_user *u, const struct image *image, const struct image_partition *p)
{
    unsigned node = (unsigned)p->leader - 1;
    const struct partition *replica =
        sim_node_replica(sim_cluster_node(u->sim->cluster, node),
                         topic_id(image_topic_named(image, SLICE_LIT(SIM_OFFSETS_TOPIC))), 0);
    bool leads = replica && replica->state.role == REPLICA_LEADER && replica->state.epoch == p->epoch;
    u->epoch = leads ? p->epoch : -1;
    u->term = image_epoch(image);
    if (u->stage == RESTING)
        begin_round(u, image);
    else if (u->stage == COMMITTING)
        commit(u, node, FORMER);
    else if (u->stage == ERRING)
        make_mistake(u, node);
    else if (u->stage == GOING_ON)
        commit(u, node, LATER);
    else
        follow_undo(u, image, node);
}

static uint64_t tick(struct client *c)
{
    struct offsets_user *u = c->state;
    const struct image *image = u->asking ? NULL : active_image(u);
    const struct image_partition *p = image ? offsets_partition(image) : NULL;
    if (!u->asking && u->sim->quiet)
        u->stage = RESTING;
    else if (p && u->stage == FINDING)
        look_for_event(u, image);
    else if (p && p->leader != LEADER_NONE)
        step(u, image, p);
    return client_pause(c);
}

static bool idle(const struct client *c)
{
    return ((const struct offsets_user *)c->state)->stage == RESTING;
}

static void *make(struct client *c)
{
    struct offsets_user *u = calloc(1, sizeof *u);
    MUST(u != NULL);
    *u = (struct offsets_user){.client = c, .sim = c->load->sim};
    return u;
}

static void drop(struct client *c)
{
    free(c->state);
}

const struct client_type offsets_user_type = {.name = "operator who undoes a change of offsets",
                                              .make = make,
                                              .tick = tick,
                                              .idle = idle,
                                              .drop = drop};
