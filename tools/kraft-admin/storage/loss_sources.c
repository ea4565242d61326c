// SPDX-License-Identifier: Apache-2.0
// Matches what the brokers have set aside with the losses, and makes the command that replays each item.
#include "tools/kraft-admin/storage/loss_sources.h"

#include "core/base/strbuf.h"
#include "core/controller/losses.h"
#include "core/controller/restores.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/describe_restores_request.h"
#include "core/protocol/gen/describe_restores_response.h"
#include "core/protocol/gen/manage_set_aside_request.h"
#include "core/protocol/gen/manage_set_aside_response.h"

typedef struct kp_manage_set_aside_response_set_aside_dir aside_dir;
typedef struct kp_manage_set_aside_response_set_aside_item aside_item;
typedef struct kp_describe_restores_response restore_list;

// "TOPIC-N" of "TOPIC-N/FILE" or "TOPIC-N.ID-stray".
static struct slice partition_of(const aside_item *item, bool is_stray)
{
    size_t len = item->name.len;
    while (len > 0 && item->name.data[len - 1] != (is_stray ? '.' : '/'))
        len--;
    return slice_of(item->name.data, len > 0 ? len - 1 : 0);
}

static void add_quoted(struct strbuf *out, struct slice text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '\'')
            strbuf_add_str(out, "'\\''");
        else
            strbuf_add_char(out, text.data[i] < ' ' || text.data[i] == 0x7f ? '?' : (char)text.data[i]);
    }
}

// The offset below which the partition still has its records, or 0. After an election they may be others.
// What a follower has truncated shows that they are; the end that a power cut has torn off does not.
static json_int_t intact_below(const json_t *losses, const aside_item *item)
{
    json_int_t lowest = INT64_MAX;
    for (size_t i = 0; i < json_array_size(losses); i++) {
        const json_t *loss = json_array_get(losses, i);
        const char *cause = json_string_value(json_object_get(loss, "cause"));
        bool is_shorter = strcmp(cause, LOSS_LOG_LOST) == 0 || (strcmp(cause, LOSS_UNCLEAN_SHUTDOWN) == 0 &&
                                                                slice_equal_str(item->reason, "recovery"));
        json_int_t from = is_shorter ? json_integer_value(json_object_get(loss, "from_offset")) : 0;
        lowest = from < lowest ? from : lowest;
    }
    return lowest;
}

// ".REASON-TIME.cutoff", which the files of one truncation have in common; empty for any other item.
static struct slice truncation_of(const aside_item *item)
{
    if (!slice_equal_str(item->reason, "committed") && !slice_equal_str(item->reason, "unconfirmed"))
        return SLICE_LIT("");
    size_t at = partition_of(item, false).len;
    while (at < item->name.len && item->name.data[at] != '.')
        at++;
    return slice_of(item->name.data + at, item->name.len - at);
}

// The file that follows `after` in its truncation, or the first one if `after` is NULL; NULL: none.
static const aside_item *next_file(const aside_dir *d, const aside_item *of, const aside_item *after)
{
    struct slice truncation = truncation_of(of);
    if (truncation.len == 0)
        return after ? NULL : of;
    const aside_item *next = NULL;
    for (const aside_item *it = d->items; it < d->items + d->items_count; it++)
        if ((!after || it->offset > after->offset) && (!next || it->offset < next->offset) &&
            slice_equal(truncation_of(it), truncation) &&
            slice_equal(partition_of(it, false), partition_of(of, false)))
            next = it;
    return next;
}

// One command takes all files of a truncation, because a transaction may end in a later one.
static json_t *source_json(const json_t *losses, broker_id broker, const aside_dir *d,
                           const aside_item *first)
{
    const json_t *loss = json_array_get(losses, 0);
    struct strbuf command = {0};
    strbuf_printf(&command, "kraft-admin replay --topic=%s --partition %lld",
                  json_string_value(json_object_get(loss, "topic")),
                  (long long)json_integer_value(json_object_get(loss, "partition")));
    if (first->offset >= 0 && first->offset < intact_below(losses, first))
        strbuf_printf(&command, " --from %lld --whole-transactions", (long long)intact_below(losses, first));
    json_int_t bytes = 0;
    for (const aside_item *item = first; item; item = next_file(d, first, item)) {
        strbuf_add_str(&command, " '");
        add_quoted(&command, d->path);
        strbuf_add_char(&command, '/');
        add_quoted(&command, item->name);
        strbuf_add_str(&command, slice_equal_str(item->reason, "stray") ? "'/*.log" : "'");
        bytes += item->bytes;
    }
    json_t *row =
        json_pack("{s:i, s:o, s:o, s:o, s:I, s:o}", "broker", broker, "directory", admin_text(d->path),
                  "name", admin_text(first->name), "reason", admin_text(first->reason), "bytes", bytes,
                  "replay", admin_text(strbuf_slice(&command)));
    strbuf_fini(&command);
    return row;
}

// Whether the item is from a restored copy that was set aside, and that ends in front of the losses.
static bool is_short_copy(const restore_list *restores, const json_t *losses, broker_id broker,
                          const aside_item *item)
{
    const json_t *loss = json_array_get(losses, 0);
    for (int32_t i = 0; i < restores->restores_count; i++) {
        const struct kp_describe_restores_response_restore *r = &restores->restores[i];
        if (r->broker_id == broker && slice_equal_str(r->state, restore_state_name(RESTORE_SET_ASIDE)) &&
            r->partition_index == json_integer_value(json_object_get(loss, "partition")) &&
            slice_equal_str(r->topic, json_string_value(json_object_get(loss, "topic"))))
            return item->offset >= 0 && item->offset < r->end_offset &&
                   r->end_offset <= intact_below(losses, item);
    }
    return false;
}

// A `found` file never was in the log. A `replaced` one is older than the end that a power cut takes, or has
// a drill's records.
static bool may_have_lost_records(const json_t *losses, const aside_item *item)
{
    bool only_power_cuts = true;
    for (size_t i = 0; i < json_array_size(losses); i++) {
        const char *cause = json_string_value(json_object_get(json_array_get(losses, i), "cause"));
        only_power_cuts &= strcmp(cause, LOSS_UNCLEAN_SHUTDOWN) == 0;
    }
    return item->bytes > 0 && !slice_equal_str(item->reason, "found") &&
           !(only_power_cuts && slice_equal_str(item->reason, "replaced"));
}

// `by_name` has the losses of each partition. The first one lists the items.
static void add_directory(json_t *by_name, const restore_list *restores, broker_id broker, const aside_dir *d)
{
    for (int32_t i = 0; i < d->items_count; i++) {
        const aside_item *item = &d->items[i];
        struct slice name = partition_of(item, slice_equal_str(item->reason, "stray"));
        const json_t *losses =
            name.len > 0 ? json_object_getn(by_name, (const char *)name.data, name.len) : NULL;
        if (losses && may_have_lost_records(losses, item) && next_file(d, item, NULL) == item &&
            !is_short_copy(restores, losses, broker, item))
            (void)json_array_append_new(json_object_get(json_array_get(losses, 0), "set_aside"),
                                        source_json(losses, broker, d, item));
    }
}

static void mark_restored(struct admin *a, json_t *by_name, const restore_list *restores)
{
    for (int32_t i = 0; i < restores->restores_count; i++) {
        const struct kp_describe_restores_response_restore *r = &restores->restores[i];
        if (!slice_equal_str(r->state, restore_state_name(RESTORE_HELD)))
            continue;
        const json_t *losses = json_object_get(
            by_name, arena_printf(&a->arena, SLICE_FMT "-%d", SLICE_ARG(r->topic), r->partition_index));
        for (size_t k = 0; k < json_array_size(losses); k++)
            (void)json_object_set_new(json_array_get(losses, k), "restored_end", json_integer(r->end_offset));
    }
}

static void ask_brokers(struct admin *a, json_t *by_name)
{
    const struct kp_describe_cluster_request q = {.endpoint_type = 1};
    const struct kp_manage_set_aside_request all = {0};
    struct kp_describe_cluster_response cluster;
    if (kclient_refresh(a->client, &a->err) != 0 || admin_call(a, KP_API_DESCRIBE_CLUSTER, &q, &cluster) != 0)
        return;
    const struct kp_describe_restores_request of_all = {.topic = SLICE_NULL};
    restore_list restores;
    if (admin_call(a, KP_API_DESCRIBE_RESTORES, &of_all, &restores) != 0)
        restores.restores_count = 0;
    mark_restored(a, by_name, &restores);
    for (int32_t i = 0; i < cluster.brokers_count; i++) {
        broker_id id = cluster.brokers[i].broker_id;
        struct kp_manage_set_aside_response r;
        if (admin_call_node(a, id, KP_API_MANAGE_SET_ASIDE, -1, &all, &r) != 0)
            continue;
        for (int32_t k = 0; k < r.dirs_count; k++)
            add_directory(by_name, &restores, id, &r.dirs[k]);
    }
}

void loss_sources_add(struct admin *a, json_t *losses)
{
    json_t *by_name = json_object();
    for (size_t i = 0; i < json_array_size(losses); i++) {
        json_t *loss = json_array_get(losses, i);
        const char *name =
            arena_printf(&a->arena, "%s-%lld", json_string_value(json_object_get(loss, "topic")),
                         (long long)json_integer_value(json_object_get(loss, "partition")));
        (void)json_object_set_new(loss, "set_aside", json_array());
        (void)json_object_set_new(loss, "restored_end", json_null());
        if (!json_object_get(by_name, name))
            (void)json_object_set_new(by_name, name, json_array());
        (void)json_array_append(json_object_get(by_name, name), loss);
    }
    if (json_object_size(by_name) > 0)
        ask_brokers(a, by_name);
    json_decref(by_name);
}

// A restore that was confirmed has left no entry, so any log that is shorter may be a restored one.
// Returns whether restores are known to explain all losses.
static bool print_restores(const json_t *losses)
{
    static const struct view restored = {
        .line = "{topic}-{partition} was restored from a copy that ends before offset {restored_end}."};
    size_t explained = 0, shorter = 0;
    for (size_t i = 0; i < json_array_size(losses); i++) {
        json_t *loss = json_array_get(losses, i);
        if (strcmp(json_string_value(json_object_get(loss, "cause")), LOSS_LOG_LOST) != 0)
            continue;
        if (shorter++ == 0)
            (void)putchar('\n');
        if (json_is_integer(json_object_get(loss, "restored_end"))) {
            view_print(&restored, loss, stdout);
            explained++;
        }
    }
    if (shorter > 0)
        (void)printf(
            "If you have restored a backup, these are the records that it lacks. If the directory that you\n"
            "moved away has them, put them back with 'kraft-admin replay', as backup.md shows. First\n"
            "move back the groups that 'kraft-admin health' lists, or they can skip records.\n");
    return explained == json_array_size(losses);
}

void loss_sources_print(const json_t *losses)
{
    bool are_restored = print_restores(losses);
    static const struct view view = {.line = "  # broker {broker}: {reason}, {bytes/size}\n  {replay}"};
    json_t *all = json_array();
    for (size_t i = 0; i < json_array_size(losses); i++)
        (void)json_array_extend(all, json_object_get(json_array_get(losses, i), "set_aside"));
    if (json_array_size(all) > 0) {
        (void)printf(
            "\nThese files may still have the records, so do not delete them. To put the records back,\n"
            "run the command on that broker's machine, for one copy only (--dry-run counts them):\n");
        view_print(&view, all, stdout);
    } else if (!are_restored) {
        (void)printf(
            "\nNo running broker has set aside records of these partitions. If a broker is down, or a\n"
            "disk was unmounted, swapped or left out of log.dirs, bring it back as it is. This command\n"
            "then prints the 'kraft-admin replay' that puts its records back. A broker that refuses an\n"
            "old disk says how to reclaim its id.\n");
    }
    json_decref(all);
}
