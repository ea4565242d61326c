// SPDX-License-Identifier: Apache-2.0
// Looks for problems in the quorum, the links between nodes, the autopilot and the metadata.
#include "core/controller/demotion/demotions.h"
#include "core/server/health/node_problems.h"

#include "core/base/mem.h"
#include "core/controller/backup/backup_log.h"
#include "core/controller/file_counts.h"
#include "core/controller/moves/move_stalls.h"
#include "core/controller/security/lockout.h"
#include "core/controller/security/node_authorizers.h"
#include "core/health/image_problems.h"
#include "core/health/report_problems.h"
#include "core/health/survival.h"
#include "core/protocol/kraft_tags.h"
#include "core/recovery/founding.h"
#include "core/security/audit.h"
#include "core/security/scram.h"
#include "core/server/active/autopilot_host.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/quorum_replicas.h"
#include "core/server/active/quorum_size.h"
#include "core/server/health/latency_problems.h"
#include "core/server/liveness/reach.h"

void problems_of_links(struct problems *list, struct reach *reach, mono_us now)
{
    struct broken_link links[REACH_LINKS_MAX];
    uint32_t count = reach_links(reach, now, links);
    for (uint32_t i = 0; i < count; i++)
        problems_add(list, PROBLEM_BROKEN_LINK, OF_NODE(links[i].from), "the %s listener of node %d",
                     links[i].to_controller ? "controller" : "broker", links[i].to);
}

static bool is_slow_itself(struct controller_node *cn)
{
    const struct image_broker *b =
        controller_node_is_serving(cn) ? image_broker(cn->latest, cn->opts.controller->id) : NULL;
    const struct broker_latency *latency = b ? latency_seen(&cn->sessions, b) : NULL;
    return latency &&
           (latency_track_is_slow(&latency->tracks[LATENCY_SERVING]) ||
            latency_track_is_slow(&latency->tracks[LATENCY_DEMOTED]) || demotion_has_fault(latency->state));
}

// A voter whose port is closed is not reported as behind at once, but the quorum cannot count on it.
static struct broker_list missing_voters(const struct problems *list,
                                         const struct kp_describe_quorum_response_partition_data *q)
{
    struct broker_list missing = broker_list_create(list->arena, q->current_voters_count);
    for (int32_t i = 0; i < q->current_voters_count; i++) {
        const struct kp_describe_quorum_response_replica_state *v = &q->current_voters[i];
        bool is_missing = v->replica_id != q->leader_id && kp_tag_has(&v->unknown_tags, KP_TAG_VOTER_AWAY);
        for (const struct finding *f = list->first; f; f = f->next)
            is_missing |= f->type == &problem_types[PROBLEM_VOTER_BEHIND] && f->subject.node == v->replica_id;
        if (is_missing)
            missing.ids[missing.count++] = v->replica_id;
    }
    return missing;
}

static struct survival_voters examine_quorum(struct problems *list, struct controller_node *cn)
{
    struct quorum_description *d = arena_alloc(list->arena, sizeof *d);
    quorum_describe(controller_node_quorum(cn), d);
    struct kp_describe_quorum_response_partition_data state = {0};
    quorum_list_replicas(cn, d, list->arena, &state);
    state.leader_id = d->leader;
    time_ms now = node_wall(cn->opts.node);
    time_ms elected = now - (time_ms)((node_clock(cn->opts.node) - cn->sessions.started) / 1000);
    mono_us lately = node_clock(cn->opts.node) - (VOTER_BEHIND_MS * 1000ULL);
    // A voter is behind through no fault of its own if it answers a slow leader, or has yet to answer a new
    // one. And one that lives may well be answering a leader whose link loses packets.
    for (int32_t i = 0; i < state.current_voters_count; i++) {
        struct kp_describe_quorum_response_replica_state *v = &state.current_voters[i];
        if (cn->opts.reach && !kp_tag_has(&v->unknown_tags, KP_TAG_VOTER_AWAY) &&
            reach_has_lived_since(cn->opts.reach, v->replica_id, lately))
            v->last_fetch_timestamp = now;
        if (is_slow_itself(cn))
            v->last_caught_up_timestamp = v->last_fetch_timestamp;
        if (v->last_caught_up_timestamp < elected && !kp_tag_has(&v->unknown_tags, KP_TAG_VOTER_AWAY))
            v->last_caught_up_timestamp = elected;
    }
    problems_of_quorum(list, &state, now, d->term >= FOUNDING_TERM_JUMP);
    return (struct survival_voters){voters_of_quorum(&state, list->arena), missing_voters(list, &state)};
}

static void examine_membership(struct problems *list, struct controller_node *cn)
{
    struct quorum_description *d = arena_alloc(list->arena, sizeof *d);
    quorum_describe(controller_node_quorum(cn), d);
    for (const struct quorum_member *m = d->members; m < d->members + d->members_count; m++)
        if (m->has_twin || (m->voter.id == cn->opts.controller->id && controller_node_has_twin(cn)))
            problems_add(list, PROBLEM_CLONED_CONTROLLER, OF_NODE(m->voter.id), NULL);
    if (!controller_node_is_serving(cn))
        return;
    const struct image *image = controller_node_image(cn);
    node_id id;
    for (int32_t at = 0; autopilot_next_replaced(image, &at, &id);)
        if (quorum_misses_voter(d, image, id))
            problems_add(list, PROBLEM_QUORUM_SHRUNK, OF_NODE(id), "it has %d of %d voters",
                         quorum_voters_count(d), quorum_intended_count(d, image));
}

void problem_of_login(struct problems *list, const struct image *image, node_id node, int8_t mechanism,
                      struct slice user)
{
    problems_add(list, PROBLEM_NODE_LOGIN_LOST, OF_NODE(node), "the %s credential of %s %s",
                 scram_mechanism_name((enum scram_mechanism)mechanism), AUDIT_TEXT(user),
                 image_scram(image, mechanism, user) ? "is not known to match its password"
                                                     : "does not exist");
}

// The next step of these problems is to grant the right, which here would grant it to everybody.
static const char *unnamed_advice(const struct node_login *login)
{
    return slice_equal_str(login->user, "ANONYMOUS") ? " (that is everybody without a login, so rather give "
                                                       "the listener between the nodes SASL, or "
                                                       "ssl.client.auth=required)"
                                                     : "";
}

// A node with one principal on both listeners is listed once.
static void examine_logins(struct problems *list, const struct controller *c)
{
    struct node_login login, previous = {.node = -1};
    bool was_lost = false, was_denied = false;
    for (int32_t at = 0; node_login_next(c, &at, &login); previous = login) {
        bool same_user = login.node == previous.node && slice_equal(login.user, previous.user);
        bool lost = !lockout_can_log_in(c->image, &login);
        if (lost && !(was_lost && same_user && login.mechanism == previous.mechanism))
            problem_of_login(list, c->image, login.node, login.mechanism, login.user);
        was_lost = lost;
        if (lockout_bars_voter(c, &login))
            problems_add(list, PROBLEM_VOTER_NOT_SUPER_USER, OF_NODE(login.node), "User:%s%s",
                         AUDIT_TEXT(login.user), unnamed_advice(&login));
        struct node_right right;
        bool lacks = lockout_missing_right(c, &login, &right);
        bool denied = lacks && right.operation == ACL_CLUSTER_ACTION;
        if (lacks && !(denied && was_denied && same_user))
            problems_add(list, denied ? PROBLEM_NODE_RIGHT_LOST : PROBLEM_BROKER_RIGHT_MISSING,
                         OF_NODE(login.node), "User:%s lacks %s%s", AUDIT_TEXT(login.user),
                         node_right_text(&right, list->arena), unnamed_advice(&login));
        was_denied = denied;
    }
}

// Only brokers are compared, since controllers with a plaintext listener need that super user.
static void examine_anonymous_super_users(struct problems *list, const struct image *image)
{
    bool any_lacks_it = false;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        any_lacks_it |= !b->fenced &&
                        node_authorizer_of(b->features, b->features_count) >= AUTHORIZER_ALLOWS &&
                        file_count_of(b, FEATURE_ANONYMOUS_SUPER) == 0;
    for (const struct image_broker *b = NULL; any_lacks_it && (b = image_broker_next(image, b)) != NULL;)
        if (!b->fenced && file_count_of(b, FEATURE_ANONYMOUS_SUPER) > 0)
            problems_add(list, PROBLEM_NODE_ALLOWS_MORE, OF_NODE(b->id), "User:ANONYMOUS in super.users");
}

// An empty value is admitted, but it may come from a variable that nobody has set.
static void examine_authorizers(struct problems *list, const struct controller *c)
{
    examine_anonymous_super_users(list, c->image);
    if (!node_authorizers_restrict(c))
        return;
    for (enum node_authorizer without = AUTHORIZER_UNSET; without <= AUTHORIZER_OFF; without++)
        for (node_id id = -1; (id = node_authorizer_next(c, without, id)) >= 0;)
            problems_add(list, PROBLEM_AUTHORIZER_MISSING, OF_NODE(id), NULL);
    bool any_denies = node_authorizer_next(c, AUTHORIZER_DENIES, -1) >= 0;
    for (node_id id = -1; any_denies && (id = node_authorizer_next(c, AUTHORIZER_ALLOWS, id)) >= 0;)
        problems_add(list, PROBLEM_NODE_ALLOWS_MORE, OF_NODE(id), "allow.everyone.if.no.acl.found=true");
}

static void examine_latency(struct problems *list, struct controller_node *cn)
{
    struct controller c;
    controller_node_context(cn, list->arena, &c);
    problems_of_latency(list, &c);
}

static void examine_moves(struct problems *list, struct controller_node *cn)
{
    struct controller c;
    controller_node_context(cn, list->arena, &c);
    for (struct image_walk w = {0}; image_walk_reassigning(c.image, &w);)
        if (move_is_stalled(&c, topic_id(w.topic), w.index))
            problems_add_partition(list, PROBLEM_MOVE_STALLED, -1, topic_name(w.topic), w.index);
}

// The last decision may be older than a voter's return, so examine_membership judges the voters.
static void examine_autopilot(struct problems *list, struct controller_node *cn)
{
    const struct autopilot_decision *last = autopilot_host_of(cn)->last;
    for (int32_t i = 0; last && i < last->waits_count; i++)
        if (last->waits[i].blocked && !slice_equal_str(last->waits[i].reason, "voter"))
            problems_add(list, PROBLEM_AUTOPILOT_BLOCKED, OF_CLUSTER, SLICE_FMT,
                         SLICE_ARG(last->waits[i].message));
}

void problems_of_controller_itself(struct problems *list, struct controller_node *cn)
{
    node_id self = cn->opts.controller->id;
    problems_of_setup(list, cn->opts.tls, cn->opts.start_check, self, node_wall(cn->opts.node));
    problems_of_memory(list, cn->opts.requests_budget, BUDGET_REQUESTS, self, node_clock(cn->opts.node));
    other_quorums_list(cn, list);
    if (quorum_files_are_damaged(cn->quorum))
        problems_add(list, PROBLEM_METADATA_FILES_DAMAGED, OF_NODE(self), NULL);
    if (quorum_is_active(cn->quorum) && !quorum_has_space(cn->quorum))
        problems_add(list, PROBLEM_METADATA_DISK_FULL, OF_NODE(self), NULL);
    else if (quorum_disk_is_full(cn->quorum))
        problems_add(list, PROBLEM_STANDBY_DISK_FULL, OF_NODE(self), NULL);
}

// What is left to examine once the loop has done its part.
struct cluster_state {
    const struct controller_opts *opts;
    const struct image *image; // one reference; NULL unless this is the active controller
    struct survival_voters voters;
    struct full_dirs full;
    time_ms now;
    bool serving;
};

static struct full_dirs list_full_dirs(const struct controller_sessions *sessions, struct arena *arena)
{
    size_t room = 1, at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&sessions->by_id, &at));)
        room += ((const struct controller_session *)slot->value)->full_dirs_count;
    struct full_dirs full = {.ids = arena_alloc(arena, room * sizeof *full.ids)};
    at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&sessions->by_id, &at));) {
        const struct controller_session *s = slot->value;
        for (uint32_t i = 0; i < s->full_dirs_count; i++)
            full.ids[full.count++] = s->full_dirs[i];
    }
    return full;
}

static struct cluster_state examine_on_loop(struct problems *list, struct controller_node *cn)
{
    if (cn->opts.reach)
        problems_of_links(list, cn->opts.reach, node_now(cn->opts.loop));
    examine_membership(list, cn);
    problems_of_controller_itself(list, cn);
    if (!quorum_is_active(cn->quorum))
        return (struct cluster_state){0};
    struct cluster_state state = {.opts = cn->opts.controller,
                                  .image = image_ref(controller_node_image(cn)),
                                  .voters = examine_quorum(list, cn),
                                  .now = node_wall(cn->opts.node),
                                  .serving = controller_node_is_serving(cn)};
    if (state.serving) {
        state.full = list_full_dirs(&cn->sessions, list->arena);
        examine_autopilot(list, cn);
        examine_moves(list, cn);
        examine_latency(list, cn);
    }
    return state;
}

static bool is_voter(void *voters, node_id id)
{
    return broker_list_has(*(const struct broker_list *)voters, id);
}

static void examine_backups(struct problems *list, const struct image *image, time_ms now)
{
    struct backup_state state = backup_state_of(image, now, list->arena);
    list->backup = arena_dup(list->arena, &state.last, sizeof state.last);
    for (int32_t i = 0; i < state.stopped_count; i++)
        problems_add(list, PROBLEM_BACKUPS_STOPPED, OF_CLUSTER, SLICE_FMT " (%s)",
                     SLICE_ARG(state.stopped[i].location), state.stopped[i].evidence);
}

// Any thread. Releases the image.
static void examine_metadata(struct problems *list, struct cluster_state state)
{
    if (!state.image)
        return;
    struct controller c = {.opts = state.opts,
                           .image = state.image,
                           .voters = {is_voter, &state.voters.all},
                           .arena = list->arena};
    problems_of_image(list, image_visible(state.image), state.opts->min_insync_replicas, state.voters.all);
    if (state.serving)
        list->survival = survival_of(image_visible(state.image), state.voters, state.full,
                                     state.opts->min_insync_replicas, list->arena);
    examine_backups(list, image_visible(state.image), state.now);
    examine_logins(list, &c);
    examine_authorizers(list, &c);
    if (state.serving && lockout_nobody_can_grant(&c))
        problems_add(list, PROBLEM_NO_ADMINISTRATOR, OF_CLUSTER, NULL);
    image_unref(state.image);
}

void problems_of_controller(struct problems *list, struct controller_node *cn)
{
    examine_metadata(list, examine_on_loop(list, cn));
}

struct examination {
    struct controller_node *node;
    struct node_job job;
    struct arena arena;
    struct problems list;
    struct cluster_state state;
    bool of_cluster;
    struct list requests, later; // that came before and after its start
};

static void start_examination(struct controller_node *cn, struct list *requests);

static void examine_job(struct node_job *j)
{
    struct examination *e = LIST_ENTRY(j, struct examination, job);
    examine_metadata(&e->list, e->state);
}

static void answer_requests(struct examination *e, bool with_standbys)
{
    LIST_FOR_EACH_SAFE(n, &e->requests)
    {
        struct examination_request *r = LIST_ENTRY(n, struct examination_request, link);
        if (r->with_standbys != with_standbys)
            continue;
        list_remove(n);
        r->done(r, e->node->stopping ? NULL : &e->list, e->of_cluster);
    }
}

static void examine_job_cb(struct node_job *j)
{
    struct examination *e = LIST_ENTRY(j, struct examination, job);
    struct controller_node *cn = e->node;
    answer_requests(e, false);
    if (e->of_cluster)
        standby_reports_list(&cn->standby_reports, cn->opts.controller->id, node_now(cn->opts.loop),
                             &e->list);
    answer_requests(e, true);
    cn->examination = NULL;
    start_examination(cn, &e->later);
    arena_fini(&e->arena);
    mem_free(e);
}

static void start_examination(struct controller_node *cn, struct list *requests)
{
    for (struct list_node *n; cn->stopping && (n = list_pop(requests)) != NULL;) {
        struct examination_request *r = LIST_ENTRY(n, struct examination_request, link);
        r->done(r, NULL, false);
    }
    if (list_is_empty(requests))
        return;
    struct examination *e = cn->examination = mem_alloc(sizeof *e);
    *e = (struct examination){.node = cn,
                              .job = {.work = examine_job, .done = examine_job_cb, .loop = cn->opts.loop},
                              .list.arena = &e->arena};
    arena_init(&e->arena);
    list_init(&e->requests);
    list_init(&e->later);
    list_splice_tail(&e->requests, requests);
    e->state = examine_on_loop(&e->list, cn);
    e->of_cluster = e->state.image != NULL;
    node_pool_run(cn->health_pool, &e->job);
}

void controller_examine(struct controller_node *cn, struct examination_request *r)
{
    if (cn->examination) {
        list_add_tail(&cn->examination->later, &r->link);
        return;
    }
    struct list requests;
    list_init(&requests);
    list_add_tail(&requests, &r->link);
    start_examination(cn, &requests);
}
