// SPDX-License-Identifier: Apache-2.0
// kraft-admin log-dirs and log-dirs remove: cutoff files and stray directories.
#include "tools/kraft-admin/storage/log_dirs_aside.h"

#include "core/protocol/gen/manage_set_aside_request.h"
#include "core/protocol/gen/manage_set_aside_response.h"
#include "tools/kraft-admin/session/impact_report.h"

typedef struct kp_manage_set_aside_response_set_aside_dir aside_dir;
typedef struct kp_manage_set_aside_response_set_aside_item aside_item;

static json_t *item_json(node_id broker, const aside_dir *d, const aside_item *item)
{
    return json_pack("{s:i, s:o, s:o, s:o, s:I, s:I, s:I}", "broker", broker, "directory",
                     admin_text(d->path), "name", admin_text(item->name), "reason", admin_text(item->reason),
                     "bytes", (json_int_t)item->bytes, "offset", (json_int_t)item->offset, "time_ms",
                     (json_int_t)item->time_ms);
}

static void fill_row(json_t *row, node_id broker, const aside_dir *d)
{
    json_t *items = d ? json_array() : json_null();
    for (int32_t i = 0; d && i < d->items_count; i++)
        json_array_append_new(items, item_json(broker, d, &d->items[i]));
    json_object_set_new(row, "set_aside", items);
    json_object_set_new(row, "set_aside_bytes", d ? json_integer(d->bytes) : json_null());
    json_object_set_new(row, "set_aside_omitted", d ? json_integer(d->omitted) : json_null());
    json_object_set_new(row, "cutoff_limit_bytes", d ? json_integer(d->limit_bytes) : json_null());
}

static const aside_dir *find_dir(const struct kp_manage_set_aside_response *r, const char *path)
{
    for (int32_t i = 0; path && i < r->dirs_count; i++)
        if (slice_equal_str(r->dirs[i].path, path) && slice_is_null(r->dirs[i].problem))
            return &r->dirs[i];
    return NULL;
}

static struct admin_result dir_problems(struct admin *a, const struct kp_manage_set_aside_response *r)
{
    struct admin_result all = ADMIN_SUCCESS;
    for (int32_t i = 0; i < r->dirs_count; i++)
        if (!slice_is_null(r->dirs[i].problem))
            (void)admin_result_add(&all, admin_failure_of_refusal(a, r->dirs[i].path, KE_KAFKA_STORAGE_ERROR,
                                                                  r->dirs[i].problem));
    return all;
}

struct kclient_node_call *log_dirs_ask_aside(struct kclient_calls *calls, node_id broker)
{
    static const struct kp_manage_set_aside_request all = {0};
    return kclient_calls_add(calls, broker, KP_API_MANAGE_SET_ASIDE, &all);
}

struct admin_result log_dirs_add_aside(struct admin *a, const struct kclient_node_call *asked, json_t *rows)
{
    node_id broker = asked->node;
    struct kp_manage_set_aside_response response;
    int err = admin_answer(a, asked, &response);
    if (err != 0)
        response = (struct kp_manage_set_aside_response){0};
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        if (json_integer_value(json_object_get(row, "broker")) == broker)
            fill_row(row, broker, find_dir(&response, json_string_value(json_object_get(row, "directory"))));
    }
    if (err != 0 && err != ERR_UNSUPPORTED) // Apache Kafka does not have the API
        return admin_failure(a, "broker %d did not list what is set aside: %s", broker, a->err.text);
    return dir_problems(a, &response);
}

void log_dirs_print_aside(json_t *rows)
{
    static const struct view view = {.columns = {{"BROKER", "{broker}"},
                                                 {"DIRECTORY", "{directory}"},
                                                 {TABLE_VITAL "SET ASIDE", "{name}"},
                                                 {"REASON", "{reason}"},
                                                 {"SIZE", "{bytes/size}"}}};
    json_t *items = json_array();
    json_int_t omitted = 0, kept = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        (void)json_array_extend(items, json_object_get(json_array_get(rows, i), "set_aside"));
        kept += json_integer_value(json_object_get(json_array_get(rows, i), "kept_bytes"));
        omitted += json_integer_value(json_object_get(json_array_get(rows, i), "set_aside_omitted"));
    }
    if (kept > 0)
        printf(
            "\nKEPT is for an undo: 'kraft-admin history' lists it, and 'kraft-admin accept ID' frees it.\n");
    if (json_array_size(items) > 0) {
        printf("\n");
        view_print(&view, items, stdout);
    }
    if (omitted > 0)
        printf("and %lld more\n", (long long)omitted);
    json_decref(items);
}

static bool lists(const struct kp_manage_set_aside_response *r, struct slice name)
{
    for (const aside_dir *d = r->dirs; d && d < r->dirs + r->dirs_count; d++)
        for (int32_t i = 0; i < d->items_count; i++)
            if (slice_equal(d->items[i].name, name))
                return true;
    return false;
}

static int report_removal(struct admin *a, node_id broker, const struct kp_manage_set_aside_request *q,
                          const struct kp_manage_set_aside_response *r)
{
    static const struct view view = {.empty = "Nothing was selected.",
                                     .columns = {{"DIRECTORY", "{directory}"},
                                                 {"NAME", "{name}"},
                                                 {"REASON", "{reason}"},
                                                 {"SIZE", "{bytes/size}"},
                                                 {"RESULT", "{result}"}}};
    const char *success = q->validate_only ? "would be removed" : "removed";
    int status = admin_report(a, dir_problems(a, r));
    json_t *rows = json_array();
    for (const aside_dir *d = r->dirs; d && d < r->dirs + r->dirs_count; d++) {
        for (int32_t i = 0; i < d->items_count; i++) {
            bool failed = !slice_is_null(d->items[i].problem);
            json_t *row = item_json(broker, d, &d->items[i]);
            json_object_set_new(row, "result", json_string(failed ? "failed" : success));
            if (q->validate_only && !failed)
                impact_report_add(
                    a,
                    &(struct impact_change){IMPACT_SET_ASIDE, d->items[i].name, .amount = d->items[i].bytes},
                    row);
            json_array_append_new(rows, row);
            if (failed)
                status = admin_refusal(a, d->items[i].name, KE_KAFKA_STORAGE_ERROR, d->items[i].problem);
        }
        if (d->omitted > 0)
            status = admin_refused(a, SLICE_FMT " has %d more; run the command again", SLICE_ARG(d->path),
                                   d->omitted);
    }
    for (int32_t i = 0; i < q->names_count; i++)
        if (!lists(r, q->names[i]))
            status = admin_refused(
                a, SLICE_FMT " is not set aside on broker %d; kraft-admin log-dirs lists the names",
                SLICE_ARG(q->names[i]), broker);
    (void)admin_print(a, rows, &view);
    return status;
}

static struct slice optional_text(const struct admin *a, const char *option)
{
    const char *value = args_value(&a->args, option);
    return value ? slice_str(value) : SLICE_NULL;
}

static int log_dirs_remove(struct admin *a)
{
    int64_t broker = -1;
    if (!admin_need(a, "broker"))
        return ADMIN_USAGE;
    if (!args_number(&a->args, "broker", 0, INT32_MAX, -1, &broker))
        return admin_usage(a, "%s", a->args.error);
    struct slice names[ARGS_OPTIONS_MAX];
    struct kp_manage_set_aside_request request = {.remove = true,
                                                  .validate_only = args_flag(&a->args, "dry-run"),
                                                  .directory = optional_text(a, "directory"),
                                                  .reason = optional_text(a, "reason"),
                                                  .names = names};
    int next = 0;
    for (const char *name; (name = args_each(&a->args, "name", &next)) != NULL;)
        names[request.names_count++] = slice_str(name);
    if ((request.names_count > 0) + !slice_is_null(request.reason) + args_flag(&a->args, "all") != 1)
        return admin_usage(a, "give exactly one of --name, --reason and --all");
    struct kp_manage_set_aside_response response;
    int err = kclient_refresh(a->client, &a->err);
    if (err == 0)
        err = admin_call_node(a, (node_id)broker, KP_API_MANAGE_SET_ASIDE, -1, &request, &response);
    if (err != 0)
        return admin_failed(a, err);
    if (response.error_code != KE_NONE)
        return admin_refusal(a, SLICE_LIT("the broker"), response.error_code, response.error_message);
    return report_removal(a, (node_id)broker, &request, &response);
}

static const struct args_option options[] = {
    {"broker", "ID", "the broker (required)"},
    {"name", "NAME", "an item as log-dirs lists it; repeatable"},
    {"reason", "REASON",
     "all items with this reason: replaced, unconfirmed, committed, recovery, damaged, found, tail, "
     "recopied or stray"},
    {"all", NULL, "everything that is set aside"},
    {"directory", "PATH", "only in this log directory (default: all)"},
    {0},
};

const struct admin_verb log_dirs_remove_verbs[] = {
    {{.name = "log-dirs remove",
      .purpose = "delete cutoff files and stray directories",
      .options = options,
      .flags = ADMIN_CHANGES | ADMIN_TABLES | ADMIN_DELETES,
      .example = "kraft-admin log-dirs remove --broker 2 --reason stray --dry-run"},
     log_dirs_remove},
    {.run = NULL},
};
