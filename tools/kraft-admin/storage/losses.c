// SPDX-License-Identifier: Apache-2.0
// kraft-admin losses: lists the partitions that have, or may have, lost records, and confirms those losses.

#include "core/controller/loss/losses.h"
#include "core/protocol/gen/confirm_losses_request.h"
#include "core/protocol/gen/confirm_losses_response.h"
#include "core/protocol/gen/describe_losses_request.h"
#include "core/protocol/gen/describe_losses_response.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/storage/loss_sources.h"
#include "tools/kraft-admin/text/time_json.h"

typedef struct kp_describe_losses_response_loss listed_loss;

static const struct {
    const char *name;
    const char *meaning;
} causes[] = {
    {LOSS_UNCLEAN_ELECTION, "the broker became the leader without being in sync; what it lacked is lost"},
    {LOSS_UNCLEAN_SHUTDOWN,
     "a crash took records that the broker had not synced, and no other replica has them"},
    {LOSS_LOG_LOST, "the broker's log is gone or shorter, and no other replica has all of its records"},
    {LOSS_TRUNCATED, "the broker has set aside committed records that its leader lacks"},
    {LOSS_UNKNOWN_OUTCOME,
     "a transaction was aborted because no coordinator knows its outcome; read_uncommitted still shows it"},
    {LOSS_GIVEN_UP, "damaged records were given up; the replicas keep what was left of them in cutoff files"},
};

static const struct view table = {.empty = "no partition has an unconfirmed loss",
                                  .columns = {{"TOPIC", "{topic}"},
                                              {"PARTITION", "{partition}"},
                                              {"TIME", "{time|-}"},
                                              {"CAUSE", "{cause}"},
                                              {"BROKER", "{broker|-}"},
                                              {"OFFSETS", "{offsets|unknown}"},
                                              {"ID", "{id}"}}};

// What the command line asks for, and the losses that it finds.
struct listing {
    struct kp_describe_losses_request request;
    struct kp_describe_losses_response response;
};

static struct slice subject_of(const struct listing *l)
{
    return slice_is_null(l->request.topic) ? SLICE_LIT("cluster") : l->request.topic;
}

static int find_losses(struct admin *a, struct listing *l)
{
    const char *topic = args_value(&a->args, "topic");
    int64_t partition = -1;
    if (!args_number(&a->args, "partition", 0, INT32_MAX, -1, &partition))
        return admin_usage(a, "%s", a->args.error);
    if (!topic && partition >= 0)
        return admin_usage(a, "--partition needs a topic");
    l->request = (struct kp_describe_losses_request){.topic = topic ? slice_str(topic) : SLICE_NULL,
                                                     .partition_index = (int32_t)partition};
    int status = admin_report(
        a, admin_call_controller(a, ADMIN_NEEDED, KP_API_DESCRIBE_LOSSES, &l->request, &l->response));
    if (status == ADMIN_OK && l->response.error_code)
        return admin_refusal(a, subject_of(l), l->response.error_code, l->response.error_message);
    return status;
}

static int64_t highest_id(const struct listing *l)
{
    int64_t id = 0;
    for (int32_t i = 0; i < l->response.losses_count; i++)
        if (l->response.losses[i].id > id)
            id = l->response.losses[i].id;
    return id;
}

static json_t *offset_json(int64_t offset)
{
    return offset >= 0 ? json_integer(offset) : json_null();
}

static json_t *offsets_json(const listed_loss *loss)
{
    long long first = loss->from_offset;
    if (loss->to_offset > 0 && first >= 0)
        return json_sprintf("%lld to %lld", first, (long long)loss->to_offset - 1);
    if (loss->to_offset > 0)
        return json_sprintf("up to %lld", (long long)loss->to_offset - 1);
    return first >= 0 ? json_sprintf("from %lld", first) : json_null();
}

static json_t *rows_json(const struct listing *l)
{
    json_t *rows = json_array();
    for (int32_t i = 0; i < l->response.losses_count; i++) {
        const listed_loss *loss = &l->response.losses[i];
        json_array_append_new(rows, json_pack("{s:o, s:i, s:I, s:o, s:I, s:o, s:i, s:o, s:o, s:o}", "topic",
                                              admin_text(loss->topic), "partition", loss->partition_index,
                                              "id", (json_int_t)loss->id, "time", time_json(loss->time_ms),
                                              "time_ms", (json_int_t)loss->time_ms, "cause",
                                              admin_text(loss->cause), "broker", loss->broker_id,
                                              "from_offset", offset_json(loss->from_offset), "to_offset",
                                              offset_json(loss->to_offset), "offsets", offsets_json(loss)));
    }
    return rows;
}

static bool has_cause(const struct listing *l, const char *cause)
{
    for (int32_t i = 0; i < l->response.losses_count; i++)
        if (slice_equal_str(l->response.losses[i].cause, cause))
            return true;
    return false;
}

// The controller has found the topic, so its name needs no quotes. Only the option's `=` protects a dash.
static const char *scope_of(struct admin *a, const struct listing *l)
{
    if (slice_is_null(l->request.topic))
        return "--all";
    const char *topic = arena_printf(&a->arena, "--topic=" SLICE_FMT, SLICE_ARG(l->request.topic));
    if (l->request.partition_index < 0)
        return topic;
    return arena_printf(&a->arena, "%s --partition %d", topic, l->request.partition_index);
}

static void print_next_steps(struct admin *a, const struct listing *l, const json_t *rows)
{
    (void)putchar('\n');
    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++)
        if (has_cause(l, causes[i].name))
            (void)printf("%s: %s\n", causes[i].name, causes[i].meaning);
    loss_sources_print(rows);
    (void)printf("Afterwards, to take these losses off the list:\n"
                 "  kraft-admin losses confirm %s --up-to %lld\n",
                 scope_of(a, l), (long long)highest_id(l));
}

// Takes the possible losses out of the listing, and returns a summary of them; NULL if there is none.
static json_t *take_possible_losses(struct listing *l)
{
    int32_t kept = 0, possible = 0;
    int64_t last_ms = 0;
    for (int32_t i = 0; i < l->response.losses_count; i++) {
        const listed_loss *loss = &l->response.losses[i];
        if (!loss_is_only_possible(loss->cause, loss->to_offset)) {
            l->response.losses[kept++] = *loss;
        } else {
            possible++;
            last_ms = loss->time_ms > last_ms ? loss->time_ms : last_ms;
        }
    }
    l->response.losses_count = kept;
    return possible > 0 ? json_pack("{s:i, s:o}", "partitions", possible, "time", time_json(last_ms)) : NULL;
}

static void print_possible_losses(struct admin *a, json_t *possible)
{
    static const struct view view = {
        .line = "A crash before {time|now} may have cost unsynced records of {partitions} "
                "partition{partitions#}.\n"
                "The crash left no evidence of that. The warning ends by itself after a day."};
    if (possible && !a->json) {
        (void)putchar('\n');
        view_print(&view, possible, stdout);
    }
    json_decref(possible);
}

static int list(struct admin *a)
{
    struct listing l = {0};
    int status = find_losses(a, &l);
    if (status != ADMIN_OK)
        return status;
    json_t *possible = take_possible_losses(&l);
    json_t *rows = rows_json(&l);
    loss_sources_add(a, rows, NULL);
    status = admin_print(a, json_incref(rows), &table);
    if (!a->json && l.response.losses_count > 0)
        print_next_steps(a, &l, rows);
    print_possible_losses(a, possible);
    json_decref(rows);
    return status;
}

static void keep_up_to(struct listing *l, int64_t id)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < l->response.losses_count; i++)
        if (l->response.losses[i].id <= id)
            l->response.losses[kept++] = l->response.losses[i];
    l->response.losses_count = kept;
}

// *newer becomes the number of losses that stay.
static int send_confirmation(struct admin *a, const struct listing *l, int32_t *newer)
{
    struct kp_confirm_losses_request request = {
        .topic = l->request.topic, .partition_index = l->request.partition_index, .up_to_id = highest_id(l)};
    struct kp_confirm_losses_response response;
    int64_t confirmed = 0;
    do {
        int status = admin_report(
            a, admin_call_controller(a, ADMIN_NEEDED, KP_API_CONFIRM_LOSSES, &request, &response));
        if (status != ADMIN_OK)
            return status;
        if (response.error_code)
            return admin_refusal(a, subject_of(l), response.error_code, response.error_message);
        confirmed += response.confirmed;
    } while (response.more && response.confirmed > 0 && confirmed < l->response.losses_count);
    *newer = response.newer;
    return ADMIN_OK;
}

static int confirm(struct admin *a)
{
    static const struct view outcome = {.line = "confirmed: {confirmed}, newer and still listed: {newer}"};
    static const struct view preview = {.line = "would confirm: {confirmed}, newer: {newer}"};
    int64_t up_to = INT64_MAX;
    if (!args_number(&a->args, "up-to", 0, INT64_MAX, INT64_MAX, &up_to))
        return admin_usage(a, "%s", a->args.error);
    if (args_flag(&a->args, "all") == (args_value(&a->args, "topic") != NULL))
        return admin_usage(a, "give either a topic or --all");
    struct listing l = {0};
    int status = find_losses(a, &l);
    if (status != ADMIN_OK)
        return status;
    int32_t found = l.response.losses_count;
    keep_up_to(&l, up_to);
    int32_t count = l.response.losses_count;
    int32_t newer = found - count;
    if (count > 0 && !a->json)
        (void)admin_print(a, rows_json(&l), &table);
    bool sends = count > 0 && !admin_is_dry(a);
    if (sends &&
        !admin_confirm(
            a, "These losses will no longer be listed, and their cutoff files may be deleted for space."))
        return ADMIN_REFUSED;
    status = sends ? send_confirmation(a, &l, &newer) : ADMIN_OK;
    if (status != ADMIN_OK)
        return status;
    return admin_print(
        a, json_pack("{s:i, s:i, s:o}", "confirmed", count, "newer", newer, "losses", rows_json(&l)),
        admin_is_dry(a) ? &preview : &outcome);
}

static const struct args_option list_options[] = {
    {"topic", "NAME", "only this topic"}, {"partition", "N", "only this partition of it"}, {0}};
static const struct args_option confirm_options[] = {
    {"topic", "NAME", "the losses of this topic"},
    {"partition", "N", "only this partition of it"},
    {"all", NULL, "the losses of all topics"},
    {"up-to", "ID", "leave the losses with a higher id, which are newer"},
    {0}};

const struct admin_verb losses_verbs[] = {
    {{.name = "losses",
      .flags = ADMIN_TABLES,
      .positional = "[TOPIC]",
      .purpose = "list the partitions that have, or may have, lost records",
      .options = list_options,
      .example = "kraft-admin losses"},
     list},
    {{.name = "losses confirm",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "[TOPIC]",
      .purpose = "take losses off that list, so that health passes again",
      .options = confirm_options,
      .details = "It prints the losses that it confirms; one that happens meanwhile stays listed. It changes "
                 "no records, and deletes nothing that was set aside.",
      .example = "kraft-admin losses confirm orders"},
     confirm},
    {.run = NULL},
};
