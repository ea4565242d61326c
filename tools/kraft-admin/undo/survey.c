// SPDX-License-Identifier: Apache-2.0
// Asks the controller and the brokers for the facts of the history, and shows an entry.
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/text/time_json.h"
#include "tools/kraft-admin/undo/history.h"

#include "core/config/check.h"
#include "core/controller/undo/history.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/describe_history_request.h"
#include "core/protocol/gen/describe_losses_request.h"
#include "core/protocol/gen/describe_restores_request.h"
#include "core/protocol/gen/manage_set_aside_request.h"
#include "tools/kraft-admin/session/inventory.h"

// Under a controller of Apache Kafka there are none.
static struct admin_result read_events(struct admin *a, struct admin_patience patience, int64_t id,
                                       struct history *h)
{
    const struct kp_describe_history_request q = {.id = id};
    struct kp_describe_history_response r;
    int rc = admin_call_within(a, patience, KP_API_DESCRIBE_HISTORY, &q, &r);
    if (rc == ERR_RESET)
        rc = admin_call_within(a, patience, KP_API_DESCRIBE_HISTORY, &q, &r);
    if (rc == ERR_UNSUPPORTED || (rc == 0 && r.error_code == KE_UNSUPPORTED_VERSION))
        return ADMIN_SUCCESS;
    if (rc)
        return admin_failure_of_call(a, rc);
    if (r.error_code != KE_NONE && r.error_code != KE_RESOURCE_NOT_FOUND)
        return admin_failure_of_refusal(a, SLICE_LIT("cluster"), r.error_code, r.error_message);
    h->facts.events = r;
    h->has_events = true;
    return ADMIN_SUCCESS;
}

// *may_see: the user has the right to describe the cluster.
static struct admin_result read_losses(struct admin *a, struct admin_patience patience,
                                       struct entry_facts *facts, bool *may_see)
{
    const struct kp_describe_losses_request losses = {.topic = SLICE_NULL, .partition_index = -1};
    const struct kp_describe_restores_request restores = {.topic = SLICE_NULL};
    struct admin_result result =
        admin_call_controller(a, patience, KP_API_DESCRIBE_LOSSES, &losses, &facts->losses);
    *may_see = !result.failed && facts->losses.error_code != KE_CLUSTER_AUTHORIZATION_FAILED;
    if (!result.failed && !*may_see)
        admin_notice(a, patience,
                     "warning: losses and files that were set aside need Describe on the cluster");
    if (!*may_see)
        return result;
    if (facts->losses.error_code != KE_NONE)
        return admin_failure_of_refusal(a, SLICE_LIT("cluster"), facts->losses.error_code,
                                        facts->losses.error_message);
    result = admin_call_controller(a, patience, KP_API_DESCRIBE_RESTORES, &restores, &facts->restores);
    if (!result.failed && facts->restores.error_code != KE_NONE)
        return admin_failure_of_refusal(a, SLICE_LIT("cluster"), facts->restores.error_code,
                                        facts->restores.error_message);
    return result;
}

// A broker of Apache Kafka sets nothing aside.
static struct admin_result read_brokers(struct admin *a, struct entry_facts *facts, bool with_files,
                                        bool with_sizes)
{
    const struct kp_describe_cluster_request q = {.endpoint_type = 1, .include_fenced_brokers = true};
    const struct kp_manage_set_aside_request all = {0};
    struct kp_describe_cluster_response cluster;
    int rc = kclient_refresh(a->client, &a->err);
    if (rc == ERR_UNSUPPORTED)
        return with_files ? admin_failure(a, "this is a controller's listener; the history needs a broker's")
                          : ADMIN_SUCCESS;
    if (rc || (rc = admin_call(a, KP_API_DESCRIBE_CLUSTER, &q, &cluster)) != 0)
        return admin_failure_of_call(a, rc);
    if (cluster.error_code != KE_NONE)
        return admin_failure_of_refusal(a, SLICE_LIT("cluster"), cluster.error_code, cluster.error_message);
    facts->brokers = arena_zalloc(&a->arena, ((size_t)cluster.brokers_count + 1) * sizeof *facts->brokers);
    struct kclient_calls calls = {.arena = &a->arena};
    for (int32_t i = 0; i < cluster.brokers_count; i++) {
        struct broker_listing *l = &facts->brokers[facts->brokers_count++];
        l->broker = cluster.brokers[i].broker_id;
        l->is_missing = cluster.brokers[i].is_fenced;
        if (!l->is_missing && (with_files || with_sizes))
            kclient_calls_add(&calls, l->broker, KP_API_MANAGE_SET_ASIDE, &all)->data = l;
    }
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call;
         call = call->next) {
        struct broker_listing *l = call->data;
        struct kp_manage_set_aside_response r;
        rc = admin_answer(a, call, &r);
        if (rc == 0 && r.error_code == KE_NONE)
            l->aside = r;
        else
            l->is_missing = rc != ERR_UNSUPPORTED && (with_files || rc != 0);
        l->aside.dirs_count = with_files ? l->aside.dirs_count : 0;
    }
    return ADMIN_SUCCESS;
}

struct admin_result history_read(struct admin *a, struct admin_patience patience, const char *only,
                                 bool with_sizes, struct history *out)
{
    int64_t id = -1;
    bool is_number = only && config_read_long(slice_str(only), &id) && id >= 0, with_files = false;
    *out = (struct history){0};
    struct admin_result result = read_events(a, patience, is_number ? id : -1, out);
    if (!result.failed && !(is_number && out->facts.events.entries_count > 0))
        result = read_losses(a, patience, &out->facts, &with_files);
    if (!result.failed)
        result = read_brokers(a, &out->facts, with_files, with_sizes);
    if (!result.failed) {
        out->entries = entries_of(&out->facts, &a->arena, &out->count);
        out->gap = entry_facts_gap(&out->facts, &a->arena);
    }
    return result;
}

int history_find(struct admin *a, const struct history *h, const char *id, const struct entry **out)
{
    *out = entries_find(h->entries, h->count, id);
    if (*out)
        return ADMIN_OK;
    return admin_refused(a, "the history has no entry %s%s%s; 'kraft-admin history' lists them", id,
                         h->gap ? ", but " : "", h->gap ? h->gap : "");
}

struct admin_result history_refusal(struct admin *a, const struct entry *e, int error, struct slice message)
{
    struct slice text = message.len > 0 ? message : slice_str(kafka_error_text(error));
    return admin_failure(a, "entry %s: %s: " SLICE_FMT, e->id, kafka_error_name(error), SLICE_ARG(text));
}

// ---- showing

static json_t *number_json(int64_t number)
{
    return number >= 0 ? json_integer(number) : json_null();
}

static json_t *range_json(log_offset from, log_offset to)
{
    if (from >= 0 && to > 0)
        return json_sprintf("%lld to %lld", (long long)from, (long long)to - 1);
    if (to > 0)
        return json_sprintf("up to %lld", (long long)to - 1);
    return from >= 0 ? json_sprintf("from %lld", (long long)from) : json_null();
}

static json_t *part_json(struct admin *a, const struct entry_part *p)
{
    log_offset from, to;
    entry_part_offsets(p, &from, &to);
    return json_pack("{s:o, s:i, s:o, s:o, s:o, s:o}", "topic", admin_text(p->topic), "partition", p->index,
                     "from_offset", number_json(from), "to_offset", number_json(to), "offsets",
                     range_json(from, to), "what", admin_text(slice_str(entry_part_text(p, &a->arena))));
}

static void add_parts(struct admin *a, const struct entry *e, json_t *row)
{
    json_t *partitions = json_array(), *files = json_array();
    for (int32_t i = 0; e->event && i < e->event->parts_count; i++)
        json_array_append_new(partitions, json_pack("{s:o}", "what", admin_text(e->event->parts[i])));
    for (int32_t i = 0; i < e->parts_count; i++) {
        const struct entry_part *p = &e->parts[i];
        if (p->losses_count > 0 || p->restores_count > 0)
            json_array_append_new(partitions, part_json(a, p));
        for (int32_t k = 0; k < p->files_count; k++) {
            const struct entry_file *f = &p->files[k];
            json_array_append_new(files,
                                  json_pack("{s:i, s:o, s:o, s:I}", "broker", f->broker, "directory",
                                            admin_text(f->dir->path), "name", admin_text(f->item->name),
                                            "bytes", (json_int_t)f->item->bytes));
        }
    }
    json_object_set_new(row, "partitions", partitions);
    json_object_set_new(row, "files", files);
}

static json_t *tell_undo(const struct entry *e, const struct entry_text *text)
{
    if (!entry_can_be_undone(e))
        return e->event && !slice_equal_str(text->state, event_state_name(EVENT_GONE))
                   ? admin_text(text->state)
                   : json_string("no");
    json_t *time = time_json(text->until),
           *told = json_sprintf("until %s", json_is_string(time) ? json_string_value(time) : "accepted");
    json_decref(time);
    return told;
}

json_t *history_entry_json(struct admin *a, const struct entry *e, bool in_full)
{
    struct entry_text text = entry_text_of(e, &a->arena);
    json_t *row = json_pack("{s:s, s:o, s:o, s:o, s:I, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "id", e->id,
                            "type", admin_text(text.type), "state", admin_text(text.state), "time",
                            time_json(e->time), "time_ms", (json_int_t)e->time, "until",
                            time_json(text.until), "subject", admin_text(text.subject), "by",
                            admin_text(text.by), "what", admin_text(text.what), "undo", tell_undo(e, &text),
                            "bytes", number_json(e->bytes), "next", admin_text(slice_str(text.next)));
    if (in_full)
        add_parts(a, e, row);
    return row;
}

void history_print_entry(json_t *in_full, FILE *out)
{
    static const struct view head = {
        .line = "entry {id}: {what}\n  time  {time|-}\n  by    {by|-}\n  undo  {undo}\n  kept  {bytes/size}"};
    static const struct view lines = {.line = "{what}"};
    static const struct view partitions = {.columns = {{"PARTITION", "{topic}-{partition}"},
                                                       {"LOST OFFSETS", "{offsets|unknown}"},
                                                       {"WHAT", "{what}"}}};
    static const struct view files = {
        .columns = {{"BROKER", "{broker}"}, {"FILE", "{directory}/{name}"}, {"SIZE", "{bytes/size}"}}};
    json_t *parts = json_object_get(in_full, "partitions");
    view_print(&head, in_full, out);
    if (json_array_size(parts) > 0) {
        (void)fputc('\n', out);
        view_print(json_object_get(json_array_get(parts, 0), "topic") ? &partitions : &lines, parts, out);
    }
    if (json_array_size(json_object_get(in_full, "files")) > 0) {
        (void)fputc('\n', out);
        view_print(&files, json_object_get(in_full, "files"), out);
    }
}
