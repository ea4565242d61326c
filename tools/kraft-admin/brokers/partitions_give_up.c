// SPDX-License-Identifier: Apache-2.0
// kraft-admin partitions give-up: makes a gap of the damaged records that have no good copy.
//
//   1. have the replicas read their logs, and wait until their repairs have failed
//   2. show what would be lost, and ask
//   3. have the controller store the ranges; from here on, the replicas go on without this command
//   4. wait until every replica has the gaps, and have the controller forget the ranges
//
// A run that finds stored ranges takes them along, so the command can be repeated after an interruption.
#include "core/protocol/gen/give_up_ranges_response.h"
#include "tools/kraft-admin/brokers/damage_survey.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/text/units.h"

#define POLL_MS 200

typedef struct kp_give_up_ranges_request_range new_range;
typedef struct kp_give_up_ranges_response_stored_range stored_range;

struct give_up {
    struct admin *a;
    struct damage_survey survey;
    const char *name;      // "TOPIC-N"
    broker_id whole_of;    // --broker; -1 none
    bool force;            // --force
    stored_range *stored;  // what the controller has
    int32_t stored_count;  // of them
    new_range *planned;    // what this run adds
    int32_t planned_count; // of them
};

static const char *offsets_text(const struct give_up *g, log_offset from, log_offset to)
{
    return arena_printf(&g->a->arena, "offsets %lld-%lld of %s", (long long)from, (long long)to - 1, g->name);
}

// Leaves in g->stored what the controller had before.
static int call_controller(struct give_up *g, struct kp_give_up_ranges_request request)
{
    struct kp_give_up_ranges_response response;
    request.topic_id = g->survey.topic_id;
    request.partition_index = g->survey.index;
    int status = admin_report(
        g->a, admin_call_controller(g->a, ADMIN_NEEDED, KP_API_GIVE_UP_RANGES, &request, &response));
    if (status != ADMIN_OK)
        return status;
    if (response.error_code == KE_CLUSTER_AUTHORIZATION_FAILED)
        return admin_refusal(g->a, SLICE_LIT("cluster"), response.error_code,
                             SLICE_LIT("giving up records needs Alter on the cluster"));
    if (response.error_code != KE_NONE)
        return admin_refusal(g->a, slice_str(g->name), response.error_code, response.error_message);
    g->stored = response.ranges;
    g->stored_count = response.ranges_count;
    return ADMIN_OK;
}

static int list_stored(struct give_up *g)
{
    return call_controller(g, (struct kp_give_up_ranges_request){0});
}

// ---- what to give up ------------------------------------------------------------------------------------

static const struct surveyed_replica *first_silent(const struct damage_survey *s)
{
    for (const struct surveyed_replica *r = s->replicas; r < s->replicas + s->count; r++)
        if (r->checked->problem)
            return r;
    return NULL;
}

static const struct surveyed_replica *first_damaged(const struct damage_survey *s, bool repairing)
{
    for (const struct surveyed_replica *r = s->replicas; r < s->replicas + s->count; r++)
        if (r->answer.damage_count > 0 && (r->answer.repairing || !repairing))
            return r;
    return NULL;
}

// A repair can put a range together from replicas that are all damaged in it.
static int await_repairs(struct give_up *g)
{
    int64_t deadline = kclient_now_ms() + g->a->timeout_ms;
    int status = ADMIN_OK;
    damage_survey_retry_repairs(&g->survey);
    while (status == ADMIN_OK && first_damaged(&g->survey, true) && kclient_now_ms() < deadline) {
        sleep_ms(POLL_MS);
        status = damage_survey_take(&g->survey);
    }
    return status;
}

static bool is_stored(const struct give_up *g, struct offset_range range)
{
    for (int32_t i = 0; i < g->stored_count; i++)
        if (g->stored[i].start_offset <= range.from && range.to <= g->stored[i].end_offset)
            return true;
    return false;
}

// The ranges that the last survey calls for, without those that are stored.
static struct offset_ranges wanted_ranges(const struct give_up *g)
{
    const struct damage_survey *s = &g->survey;
    const struct surveyed_replica *damaged =
        damage_survey_find(s, g->whole_of >= 0 ? g->whole_of : s->leader);
    struct offset_ranges wanted = {0};
    struct offset_ranges all = damaged ? damage_survey_lost(s, damaged, g->whole_of >= 0) : wanted;
    for (int32_t i = 0; i < all.count; i++)
        if (!is_stored(g, all.items[i]))
            wanted.items[wanted.count++] = all.items[i];
    return wanted;
}

// On the replica that has the most; a part of a damaged range counts by its offsets.
static int64_t bytes_of(const struct damage_survey *s, struct offset_range range)
{
    double most = 0;
    for (const struct surveyed_replica *r = s->replicas; r < s->replicas + s->count; r++) {
        double sum = 0;
        for (int32_t i = 0; i < r->answer.damage_count; i++) {
            const struct kp_describe_damage_response_damage *d = &r->answer.damage[i];
            log_offset from = d->start_offset > range.from ? d->start_offset : range.from;
            log_offset to = d->end_offset < range.to ? d->end_offset : range.to;
            if (from < to)
                sum += (double)d->bytes * ((double)to - (double)from) /
                       ((double)d->end_offset - (double)d->start_offset);
        }
        most = sum > most ? sum : most;
    }
    return most < (double)INT64_MAX ? (int64_t)most : INT64_MAX;
}

static const char *replicas_text(const struct give_up *g)
{
    int32_t *ids = arena_alloc(&g->a->arena, ((size_t)g->survey.count + 1) * sizeof *ids);
    for (int32_t i = 0; i < g->survey.count; i++)
        ids[i] = g->survey.replicas[i].id;
    return admin_numbers(g->a, ids, g->survey.count);
}

static void plan(struct give_up *g, const struct offset_ranges *wanted, bool compacted)
{
    g->planned = arena_zalloc(&g->a->arena, ((size_t)wanted->count + 1) * sizeof *g->planned);
    for (; g->planned_count < wanted->count; g->planned_count++) {
        struct offset_range range = wanted->items[g->planned_count];
        new_range *planned = &g->planned[g->planned_count];
        *planned = (new_range){.start_offset = range.from, .end_offset = range.to};
        struct impact_change change = {.kind = IMPACT_GIVE_UP,
                                       .subject = slice_str(g->survey.topic),
                                       .gap = {.partition = g->survey.index,
                                               .from = range.from,
                                               .to = range.to,
                                               .bytes = bytes_of(&g->survey, range),
                                               .brokers = replicas_text(g),
                                               .compacted = compacted}};
        change.gap.undecided = damage_survey_markers(&g->survey, planned);
        impact_report_add(g->a, &change, NULL);
    }
}

// ---- refusals -------------------------------------------------------------------------------------------

static int check_answers(struct give_up *g)
{
    if (!damage_survey_find(&g->survey, g->survey.leader))
        return admin_refused(g->a, "%s has no leader that answers; 'kraft-admin partitions explain' says why",
                             g->name);
    if (g->whole_of >= 0 && !damage_survey_find(&g->survey, g->whole_of))
        return admin_refused(g->a, "broker %d has no replica of %s that answers", g->whole_of, g->name);
    return ADMIN_OK;
}

static int check_range(struct give_up *g, const new_range *range)
{
    const struct damage_survey *s = &g->survey;
    const char *offsets = offsets_text(g, range->start_offset, range->end_offset);
    if (range->end_offset > damage_survey_find(s, s->leader)->answer.log_end_offset)
        return admin_refused(g->a, "the leader's log ends before %s", offsets);
    if (g->force)
        return ADMIN_OK;
    const char *holder =
        damage_survey_holder(s, (struct offset_range){range->start_offset, range->end_offset});
    const struct surveyed_replica *silent = first_silent(s);
    const struct surveyed_replica *repairing = first_damaged(s, true);
    if (holder)
        return admin_refused(g->a, "%s has a good copy of some of %s. Pass --force to give that up too",
                             holder, offsets);
    if (silent)
        return admin_refused(
            g->a,
            "broker %d may have a good copy of %s, but cannot be asked: %s. Bring it back, or "
            "pass --force to give its copy up too",
            silent->id, offsets, silent->checked->problem);
    if (repairing)
        return admin_refused(g->a,
                             "broker %d is still looking for a good copy of %s. Try again, or pass --force",
                             repairing->id, offsets);
    return ADMIN_OK;
}

static int check_plan(struct give_up *g)
{
    int status = check_answers(g);
    for (int32_t i = 0; i < g->planned_count && status == ADMIN_OK; i++)
        status = check_range(g, &g->planned[i]);
    return status;
}

// There is nothing to give up, so any damage has a good copy.
static int refuse_repairable(struct give_up *g, const struct surveyed_replica *damaged)
{
    struct offset_range range = {damaged->answer.damage[0].start_offset,
                                 damaged->answer.damage[0].end_offset};
    const char *holder = damage_survey_holder(&g->survey, range);
    return admin_refused(
        g->a,
        "broker %d is damaged at %s, but %s. Its log says why the repair waits. If that "
        "cannot be helped, move that replica. With --broker %d --force, the good copy is given up too",
        damaged->id, offsets_text(g, range.from, range.to),
        holder ? arena_printf(&g->a->arena, "%s has a good copy", holder) : "the leader is not", damaged->id);
}

// The answer may have taken long, and a replica may have come back meanwhile.
static int confirm(struct give_up *g)
{
    if (!admin_may_ask(g->a)) {
        if (!g->a->json)
            impact_report_print(g->a, stdout);
        return admin_flush(g->a);
    }
    if (!impact_report_confirm(g->a))
        return admin_refused(g->a, "nothing was given up");
    int status = damage_survey_take(&g->survey);
    if (status != ADMIN_OK)
        return status;
    struct offset_ranges wanted = wanted_ranges(g);
    bool same = wanted.count == g->planned_count;
    for (int32_t i = 0; same && i < wanted.count; i++)
        same = wanted.items[i].from == g->planned[i].start_offset &&
               wanted.items[i].to == g->planned[i].end_offset;
    return same ? check_plan(g)
                : admin_refused(g->a, "the damage has changed meanwhile; nothing was given up");
}

// ---- the gaps -------------------------------------------------------------------------------------------

// NULL once the gaps are on all replicas, or with --force on all that answer.
static const char *what_is_missing(struct give_up *g)
{
    for (const stored_range *r = g->stored; r < g->stored + g->stored_count; r++) {
        broker_id lacking = damage_survey_lacks_gap(
            &g->survey, (struct offset_range){r->start_offset, r->end_offset}, r->leader_epoch);
        if (lacking >= 0)
            return arena_printf(
                &g->a->arena,
                "broker %d has not yet made a gap of %s. It needs room for one more segment, and "
                "its log has the reason",
                lacking, offsets_text(g, r->start_offset, r->end_offset));
    }
    const struct surveyed_replica *silent = first_silent(&g->survey);
    if (silent && !g->force)
        return arena_printf(&g->a->arena, "broker %d cannot be asked: %s. It makes the gaps when it is back",
                            silent->id, silent->checked->problem);
    return damage_survey_find(&g->survey, g->survey.leader) ? NULL
                                                            : "the partition has no leader that answers";
}

static int await_gaps(struct give_up *g)
{
    int64_t deadline = kclient_now_ms() + g->a->timeout_ms;
    for (;;) {
        int status = damage_survey_take(&g->survey);
        const char *missing = status == ADMIN_OK ? what_is_missing(g) : NULL;
        if (!missing)
            return status;
        if (kclient_now_ms() >= deadline)
            return admin_refused(
                g->a, "the decision is stored, but %s. Run this command again to wait for it", missing);
        sleep_ms(POLL_MS);
    }
}

static int forget_stored(struct give_up *g)
{
    struct kp_give_up_ranges_request request = {
        .finished = true,
        .ranges = arena_zalloc(&g->a->arena, (size_t)g->stored_count * sizeof *request.ranges),
        .ranges_count = g->stored_count};
    for (int32_t i = 0; i < g->stored_count; i++)
        request.ranges[i] =
            (new_range){.start_offset = g->stored[i].start_offset, .end_offset = g->stored[i].end_offset};
    return call_controller(g, request);
}

// ---- output ---------------------------------------------------------------------------------------------

static void add_row(json_t *rows, log_offset from, log_offset to)
{
    json_array_append_new(
        rows, json_pack("{s:I, s:I}", "start_offset", (json_int_t)from, "end_offset", (json_int_t)to));
}

static int print_json(struct give_up *g)
{
    json_t *ranges = json_array();
    json_t *absent = json_array();
    for (int32_t i = 0; i < g->stored_count; i++)
        add_row(ranges, g->stored[i].start_offset, g->stored[i].end_offset);
    for (int32_t i = 0; i < g->planned_count; i++)
        add_row(ranges, g->planned[i].start_offset, g->planned[i].end_offset);
    for (int32_t i = 0; i < g->survey.count; i++)
        if (g->survey.replicas[i].checked->problem)
            json_array_append_new(absent, json_integer(g->survey.replicas[i].id));
    json_t *answer = json_pack("{s:s, s:i, s:o, s:o}", "topic", g->survey.topic, "partition", g->survey.index,
                               "ranges", ranges, "absent_brokers", absent);
    return admin_print_json(impact_report_attach(g->a, answer));
}

static int report(struct give_up *g, bool dry_run)
{
    if (g->a->json)
        return print_json(g);
    if (g->stored_count + g->planned_count == 0)
        (void)printf("No running replica of %s is damaged; there is nothing to give up.\n", g->name);
    for (const stored_range *r = g->stored; r < g->stored + g->stored_count; r++)
        (void)printf(dry_run ? "Would wait for the gap at %s, which are given up already.\n"
                             : "Gave up %s.\n",
                     offsets_text(g, r->start_offset, r->end_offset));
    for (const new_range *r = g->planned; r < g->planned + g->planned_count; r++)
        (void)printf("Would give up %s.\n", offsets_text(g, r->start_offset, r->end_offset));
    if (dry_run || g->stored_count == 0)
        return ADMIN_OK;
    for (const struct surveyed_replica *r = g->survey.replicas; r < g->survey.replicas + g->survey.count; r++)
        if (r->checked->problem)
            (void)printf("Broker %d makes the gap when it is back; then run this command once more.\n",
                         r->id);
    (void)printf("'kraft-admin history' lists the loss and its files until you accept it.\n");
    return ADMIN_OK;
}

// ---- the command ----------------------------------------------------------------------------------------

static int examine(struct give_up *g)
{
    int status = damage_survey_take(&g->survey);
    if (status == ADMIN_OK)
        status = list_stored(g);
    if (status == ADMIN_OK && g->stored_count == 0)
        status = damage_survey_verify(&g->survey);
    if (status == ADMIN_OK)
        status = await_repairs(g);
    if (status == ADMIN_OK)
        status = check_answers(g);
    if (status != ADMIN_OK)
        return status;
    struct offset_ranges wanted = wanted_ranges(g);
    const struct surveyed_replica *damaged = first_damaged(&g->survey, false);
    if (wanted.count + g->stored_count == 0 && damaged)
        return refuse_repairable(g, damaged);
    plan(g, &wanted, damage_survey_find(&g->survey, g->survey.leader)->answer.compacted);
    return check_plan(g);
}

static int store_plan(struct give_up *g)
{
    int status = confirm(g);
    if (status != ADMIN_OK)
        return status;
    leader_epoch epoch = damage_survey_find(&g->survey, g->survey.leader)->answer.leader_epoch;
    status = call_controller(g, (struct kp_give_up_ranges_request){.leader_epoch = epoch,
                                                                   .ranges = g->planned,
                                                                   .ranges_count = g->planned_count});
    if (status != ADMIN_OK)
        return status;
    stored_range *all = arena_alloc(&g->a->arena, (size_t)(g->stored_count + g->planned_count) * sizeof *all);
    int32_t count = 0;
    for (; count < g->stored_count; count++)
        all[count] = g->stored[count];
    for (const new_range *r = g->planned; r < g->planned + g->planned_count; r++)
        all[count++] = (stored_range){
            .start_offset = r->start_offset, .end_offset = r->end_offset, .leader_epoch = epoch};
    g->stored = all;
    g->stored_count = count;
    g->planned_count = 0;
    return ADMIN_OK;
}

static int run(struct give_up *g)
{
    bool dry_run = args_flag(&g->a->args, "dry-run");
    int status = examine(g);
    if (status != ADMIN_OK || dry_run || g->stored_count + g->planned_count == 0)
        return status == ADMIN_OK ? report(g, dry_run) : status;
    if (g->planned_count > 0)
        status = store_plan(g);
    if (status == ADMIN_OK)
        status = await_gaps(g);
    struct give_up done = *g; // the next call replaces the list
    if (status == ADMIN_OK && !first_silent(&g->survey))
        status = forget_stored(g);
    if (status == ADMIN_OK)
        status = report(&done, false);
    done.stored_count = 0; // a stored range does not cover what a later leader has written at its offsets
    if (status == ADMIN_OK && wanted_ranges(&done).count > 0)
        return admin_refused(g->a, "%s has more damage; run this command again", g->name);
    return status;
}

static int partitions_give_up(struct admin *a)
{
    struct give_up g = {.a = a,
                        .survey = {.admin = a, .topic = admin_need(a, "topic")},
                        .force = args_flag(&a->args, "force")};
    int64_t broker = -1;
    if (!g.survey.topic || !admin_need_id(a, "partition", &g.survey.index))
        return ADMIN_USAGE;
    if (!args_number(&a->args, "broker", 0, INT32_MAX, -1, &broker))
        return admin_usage(a, "%s", a->args.error);
    g.whole_of = (broker_id)broker;
    g.name = arena_printf(&a->arena, "%s-%d", g.survey.topic, g.survey.index);
    int status = run(&g);
    damage_survey_close(&g.survey);
    return status;
}

static const struct args_option options[] = {
    {"topic", "NAME", "the topic"},
    {"partition", "N", "the partition"},
    {"force", NULL, "go ahead even if a replica has, or may have, a good copy; that copy is given up too"},
    {"broker", "ID", "all damage of this replica, also the parts that others have intact"},
    {0},
};

const struct admin_verb give_up_verbs[] = {
    {{.name = "partitions give-up",
      .flags = ADMIN_CHANGES,
      .positional = "[TOPIC] [PARTITION]",
      .purpose = "discard corrupt records of which no replica has a good copy",
      .options = options,
      .example = "kraft-admin partitions give-up orders 0 --dry-run",
      .details =
          "Every replica moves the damaged bytes to a cutoff file. The records on both sides stay, and\n"
          "readers skip the offsets. The exit status is 0 only once every replica has the gap, or with\n"
          "--force every replica that runs. After an interruption, run it again."},
     partitions_give_up},
    {.run = NULL},
};
