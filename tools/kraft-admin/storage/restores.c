// SPDX-License-Identifier: Apache-2.0
// kraft-admin restores: lists the partitions that were restored from a copy, and lets their cleanup run
// again.
#include "core/controller/loss/restores.h"
#include "core/protocol/gen/confirm_restores_request.h"
#include "core/protocol/gen/confirm_restores_response.h"
#include "core/protocol/gen/describe_restores_request.h"
#include "core/protocol/gen/describe_restores_response.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/topics/impact_facts.h"

typedef struct kp_describe_restores_response listing;

static const char *const meanings[RESTORE_STATES] = {
    [RESTORE_HELD] = "the copy is in use, and nothing expires from its topic until\n"
                     "  'kraft-admin restores confirm TOPIC'",
    [RESTORE_WAITING] = "the copy is in use only if no other replica keeps the partition's log;\n"
                        "  start all of them",
    [RESTORE_REPLACED] = "the broker has yet to set its log aside and fetch the restored one; start it",
    [RESTORE_SET_ASIDE] = "the partition went on with another replica's log, and 'kraft-admin log-dirs'\n"
                          "  lists the copy's files. To restore it, stop all its brokers and put the same\n"
                          "  copy on each. Otherwise run 'kraft-admin restores confirm TOPIC'",
};

static const struct view table = {.empty = "no partition has an unconfirmed restore",
                                  .columns = {{"TOPIC", "{topic}"},
                                              {"PARTITION", "{partition}"},
                                              {"STATE", "{state}"},
                                              {"BROKER", "{broker}"},
                                              {"OFFSETS", "{offsets|-}"},
                                              {"IN PLACE OF", "{former_offsets|-}"}}};

static int find_restores(struct admin *a, struct slice topic, listing *out)
{
    const struct kp_describe_restores_request request = {.topic = topic};
    int status =
        admin_report(a, admin_call_controller(a, ADMIN_NEEDED, KP_API_DESCRIBE_RESTORES, &request, out));
    if (status == ADMIN_OK && out->error_code)
        return admin_refusal(a, slice_is_null(topic) ? SLICE_LIT("cluster") : topic, out->error_code,
                             out->error_message);
    return status;
}

static json_t *range_json(int64_t start, int64_t end)
{
    return start < end ? json_sprintf("%lld to %lld", (long long)start, (long long)end - 1) : json_null();
}

static json_t *rows_json(const listing *l)
{
    json_t *rows = json_array();
    for (int32_t i = 0; i < l->restores_count; i++) {
        const struct kp_describe_restores_response_restore *r = &l->restores[i];
        json_array_append_new(
            rows, json_pack("{s:o, s:i, s:o, s:i, s:I, s:I, s:I, s:o, s:o}", "topic", admin_text(r->topic),
                            "partition", r->partition_index, "state", admin_text(r->state), "broker",
                            r->broker_id, "time_ms", (json_int_t)r->time_ms, "start_offset",
                            (json_int_t)r->start_offset, "end_offset", (json_int_t)r->end_offset, "offsets",
                            range_json(r->start_offset, r->end_offset), "former_offsets",
                            range_json(r->former_start, r->former_end)));
    }
    return rows;
}

static bool has_state(const listing *l, enum restore_state state)
{
    for (int32_t i = 0; i < l->restores_count; i++)
        if (slice_equal_str(l->restores[i].state, restore_state_name(state)))
            return true;
    return false;
}

static int list(struct admin *a)
{
    const char *topic = args_value(&a->args, "topic");
    listing l;
    int status = find_restores(a, topic ? slice_str(topic) : SLICE_NULL, &l);
    if (status != ADMIN_OK)
        return status;
    status = admin_print(a, rows_json(&l), &table);
    if (a->json || l.restores_count == 0)
        return status;
    (void)putchar('\n');
    for (enum restore_state state = RESTORE_HELD; state < RESTORE_STATES; state++)
        if (has_state(&l, state))
            (void)printf("%s: %s\n", restore_state_name(state), meanings[state]);
    return status;
}

// Confirms no entry that is newer than the listing, which the impact was assessed for.
static int send_confirmation(struct admin *a, struct slice topic, const listing *l, int32_t *confirmed)
{
    struct kp_confirm_restores_request request = {.topic = topic};
    for (int32_t i = 0; i < l->restores_count; i++)
        if (l->restores[i].id > request.up_to_id)
            request.up_to_id = l->restores[i].id;
    struct kp_confirm_restores_response response;
    do {
        int status = admin_report(
            a, admin_call_controller(a, ADMIN_NEEDED, KP_API_CONFIRM_RESTORES, &request, &response));
        if (status != ADMIN_OK)
            return status;
        if (response.error_code)
            return admin_refusal(a, topic, response.error_code, response.error_message);
        *confirmed += response.confirmed;
    } while (response.more && response.confirmed > 0 && *confirmed < l->restores_count);
    if (response.remaining > 0)
        return admin_refused(a,
                             "some entries are newer, or wait for their broker; see 'kraft-admin restores'");
    return ADMIN_OK;
}

static int confirm(struct admin *a)
{
    static const struct view outcome = {.line = "confirmed: {confirmed}"};
    static const struct view preview = {.line = "would confirm: {confirmed}"};
    const char *topic = args_value(&a->args, "topic");
    if (!topic)
        return admin_usage(a, "give a topic");
    listing l;
    int status = find_restores(a, slice_str(topic), &l);
    if (status != ADMIN_OK)
        return status;
    if (has_state(&l, RESTORE_HELD) && impact_report_is_wanted(a))
        impact_of_resuming(a, topic);
    if (!impact_report_confirm(a))
        return admin_refused(a, "nothing was confirmed");
    bool dry_run = args_flag(&a->args, "dry-run");
    int32_t confirmed = dry_run ? l.restores_count : 0;
    status = dry_run ? ADMIN_OK : send_confirmation(a, slice_str(topic), &l, &confirmed);
    if (status != ADMIN_OK)
        return status;
    return admin_print(a, impact_report_attach(a, json_pack("{s:i}", "confirmed", confirmed)),
                       dry_run ? &preview : &outcome);
}

static const struct args_option list_options[] = {{"topic", "NAME", "only this topic"}, {0}};
static const struct args_option confirm_options[] = {{"topic", "NAME", "the restored topic"}, {0}};

const struct admin_verb restores_verbs[] = {
    {{.name = "restores",
      .flags = ADMIN_TABLES,
      .positional = "[TOPIC]",
      .purpose = "list the partitions that were restored from a copy",
      .options = list_options,
      .example = "kraft-admin restores"},
     list},
    {{.name = "restores confirm",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "TOPIC",
      .purpose = "let retention and compaction run again on a restored topic",
      .options = confirm_options,
      .details = "Restored records keep their times, so they may expire at once. Look at --dry-run first.",
      .example = "kraft-admin restores confirm orders --dry-run"},
     confirm},
    {.run = NULL},
};
