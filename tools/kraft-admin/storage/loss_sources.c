// SPDX-License-Identifier: Apache-2.0
// Matches what the brokers have set aside with the losses, and makes the command that replays each item.
#include "tools/kraft-admin/storage/loss_sources.h"

#include "core/base/mem.h"
#include "core/base/shell_word.h"
#include "core/base/strbuf.h"
#include "core/controller/loss/losses.h"
#include "core/controller/loss/restores.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/describe_restores_request.h"
#include "core/protocol/gen/describe_restores_response.h"
#include "core/protocol/gen/manage_set_aside_request.h"
#include "core/protocol/gen/manage_set_aside_response.h"
#include "core/protocol/gen/offset_for_leader_epoch_request.h"
#include "core/protocol/gen/offset_for_leader_epoch_response.h"
#include "core/recovery/replay_offers.h"
#include "tools/kraft-admin/session/asking.h"

typedef struct kp_manage_set_aside_response_set_aside_dir aside_dir;
typedef struct kp_manage_set_aside_response_set_aside_item aside_item;

#define EARLIEST_TIMESTAMP (-2) // of ListOffsets

typedef struct kp_describe_restores_response restore_list;

// ASIDE_REASONS for one of a later release.
static enum aside_reason reason_of(const aside_item *item)
{
    enum aside_reason reason = 0;
    while (reason < ASIDE_REASONS && !slice_equal_str(item->reason, aside_reason_name(reason)))
        reason++;
    return reason;
}

// "TOPIC-N" of "TOPIC-N/FILE" or "TOPIC-N.ID-stray".
static struct slice partition_of(const aside_item *item)
{
    bool is_stray = reason_of(item) == ASIDE_STRAY;
    size_t len = item->name.len;
    while (len > 0 && item->name.data[len - 1] != (is_stray ? '.' : '/'))
        len--;
    return slice_of(item->name.data, len > 0 ? len - 1 : 0);
}

// ".REASON-TIME.cutoff", which the files of one truncation have in common; empty for any other item.
static struct slice truncation_of(const aside_item *item)
{
    if (!aside_reason_is_evictable(reason_of(item)))
        return SLICE_LIT("");
    size_t at = partition_of(item).len;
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
            slice_equal(truncation_of(it), truncation) && slice_equal(partition_of(it), partition_of(of)))
            next = it;
    return next;
}

// A partition with losses, and what the brokers have set aside of it.
struct lossy {
    struct admin *a;
    json_t *losses;
    const char *topic;
    partition_id index;
    broker_id leader;     // -1 none
    struct uuid topic_id; // zero: not known
    const json_t *among;  // see loss_sources_add
    struct replay_source *sources;
    size_t count;
};

// Where a replay_source is.
struct place {
    broker_id broker;
    const aside_dir *dir;
    const aside_item *first;
};

// One command takes all files of a truncation, because a transaction may end in a later one.
static json_t *offer_json(const struct lossy *p, const struct replay_source *s)
{
    const struct place *at = s->data;
    struct strbuf command = {0};
    strbuf_printf(&command, "kraft-admin replay --topic=%s --partition %d --missing-only", p->topic,
                  p->index);
    if (s->from > s->first)
        strbuf_printf(&command, " --from %lld", (long long)s->from);
    if (s->to < s->end)
        strbuf_printf(&command, " --to %lld", (long long)s->to - 1);
    else if (s->from > s->first) // the log has no more than the beginning of those, and never shows it
        strbuf_add_str(&command, " --whole-transactions");
    json_int_t bytes = 0;
    json_t *names = json_array();
    const aside_item *item = at->first;
    do {
        const char *path = arena_printf(&p->a->arena, SLICE_FMT "/" SLICE_FMT, SLICE_ARG(at->dir->path),
                                        SLICE_ARG(item->name));
        strbuf_printf(&command, " %s%s", SHELL_WORD(path), s->reason == ASIDE_STRAY ? "/*.log" : "");
        bytes += item->bytes;
        json_array_append_new(names, admin_text(item->name));
    } while ((item = next_file(at->dir, at->first, item)) != NULL);
    json_t *row = json_pack("{s:i, s:o, s:o, s:o, s:I, s:o}", "broker", at->broker, "directory",
                            admin_text(at->dir->path), "name", admin_text(at->first->name), "reason",
                            admin_text(at->first->reason), "bytes", bytes, "replay",
                            admin_text(strbuf_slice(&command)));
    json_object_update_new(row, json_pack("{s:o, s:o, s:o}", "names", names, "from_offset",
                                          s->from > s->first ? json_integer(s->from) : json_null(),
                                          "to_offset", s->to < s->end ? json_integer(s->to) : json_null()));
    json_object_set_new(row, "offsets", json_pack("[II]", (json_int_t)s->from, (json_int_t)s->to));
    strbuf_fini(&command);
    return row;
}

// ---- questions to the leader ------------------------------------------------------------------------------
static broker_id find_leader(struct lossy *p)
{
    struct kp_metadata_response r;
    if (admin_find_leaders(p->a, p->topic, &r) != 0 || r.topics_count != 1)
        return -1;
    p->topic_id = r.topics->topic_id;
    for (int32_t i = 0; i < r.topics->partitions_count; i++)
        if (r.topics->partitions[i].partition_index == p->index)
            return r.topics->partitions[i].leader_id;
    return -1;
}

static log_offset ask_log_start(const struct lossy *p)
{
    struct kclient_offset row = {
        .item = {.name = slice_str(p->topic), .partition = p->index, .node = p->leader}};
    (void)kclient_list_offsets(p->a->client, (struct kclient_offset_query){.timestamp = EARLIEST_TIMESTAMP},
                               &row, 1, admin_retries(p->a, ADMIN_NEEDED, KCLIENT_BRIEF), &p->a->err);
    return row.offset;
}

static bool ask_end_of_epoch(void *data, leader_epoch epoch, struct aside_epoch *answer)
{
    const struct lossy *p = data;
    struct kp_offset_for_leader_epoch_request_offset_for_leader_partition partition = {
        .partition = p->index, .current_leader_epoch = -1, .leader_epoch = epoch};
    struct kp_offset_for_leader_epoch_request_offset_for_leader_topic topic = {
        .topic = slice_str(p->topic), .partitions = &partition, .partitions_count = 1};
    const struct kp_offset_for_leader_epoch_request q = {
        .replica_id = -1, .topics = &topic, .topics_count = 1};
    struct kp_offset_for_leader_epoch_response r;
    if (p->leader < 0 || admin_call_node(p->a, p->leader, KP_API_OFFSET_FOR_LEADER_EPOCH, -1, &q, &r) != 0 ||
        r.topics_count != 1 || r.topics->partitions_count != 1 || r.topics->partitions->error_code != KE_NONE)
        return false;
    *answer = (struct aside_epoch){r.topics->partitions->leader_epoch, r.topics->partitions->end_offset};
    return answer->end >= 0;
}

// ---- the offers -------------------------------------------------------------------------------------------
// The epochs of all its files.
static void list_epochs(struct arena *arena, struct place at, struct replay_source *s)
{
    size_t count = 0;
    for (const aside_item *item = at.first; item; item = next_file(at.dir, at.first, item))
        count += (size_t)item->epochs_count;
    struct aside_epoch *epochs = arena_alloc(arena, (count + 1) * sizeof *epochs);
    for (const aside_item *item = at.first; item; item = next_file(at.dir, at.first, item))
        for (int32_t i = 0; i < item->epochs_count; i++)
            epochs[s->epochs_count++] =
                (struct aside_epoch){item->epochs[i].epoch, item->epochs[i].end_offset};
    s->epochs = epochs;
}

// A stray may be of an earlier topic of the same name.
static void add_source(struct lossy *p, struct place at)
{
    const char *key = loss_sources_key(p->a, at.broker, at.dir->path, at.first->name);
    if (p->among && !json_object_get(p->among, key))
        return;
    if (p->count == 0)
        p->leader = find_leader(p);
    if (!uuid_equal(at.first->topic_id, UUID_ZERO) && !uuid_equal(at.first->topic_id, p->topic_id))
        return;
    const aside_item *last = at.first;
    for (const aside_item *item = at.first; (item = next_file(at.dir, at.first, item)) != NULL;)
        last = item->end_offset != 0 ? item : last;
    p->sources = mem_realloc(p->sources, (p->count + 1) * sizeof *p->sources);
    struct replay_source *s = &p->sources[p->count++];
    *s = (struct replay_source){.reason = reason_of(at.first),
                                .time = at.first->time_ms,
                                .first = at.first->offset > 0 ? at.first->offset : 0,
                                .end = last->end_offset >= 0 ? last->end_offset : INT64_MAX,
                                .data = arena_dup(&p->a->arena, &at, sizeof at)};
    list_epochs(&p->a->arena, at, s);
    s->fork = replay_find_fork(s, ask_end_of_epoch, p);
}

static void add_sources(struct lossy *p, const char *name, broker_id broker, const aside_dir *d)
{
    for (const aside_item *item = d->items; item < d->items + d->items_count; item++)
        if (item->bytes > 0 && slice_equal_str(partition_of(item), name) && next_file(d, item, NULL) == item)
            add_source(p, (struct place){broker, d, item});
}

// Has the broker read the items of the partitions in `by_name`. After an error the listing stays as it is.
static void read_items(struct admin *a, const json_t *by_name, broker_id broker, aside_dir *listed)
{
    if (listed->omitted > 0)
        (void)fprintf(stderr,
                      "kraft-admin %s: warning: broker %d has %d more items set aside than it lists, and "
                      "none of them is offered; erase others with 'kraft-admin accept'\n",
                      a->verb, broker, listed->omitted);
    struct kp_manage_set_aside_request q = {.directory = listed->path, .with_extents = true};
    q.names = arena_alloc(&a->arena, ((size_t)listed->items_count + 1) * sizeof *q.names);
    for (const aside_item *item = listed->items; item < listed->items + listed->items_count; item++) {
        struct slice name = partition_of(item);
        if (name.len > 0 && json_object_getn(by_name, (const char *)name.data, name.len))
            q.names[q.names_count++] = item->name;
    }
    struct kp_manage_set_aside_response r;
    if (q.names_count > 0 && admin_call_node(a, broker, KP_API_MANAGE_SET_ASIDE, -1, &q, &r) == 0 &&
        r.dirs_count == 1)
        *listed = r.dirs[0];
}

static log_offset offset_in(const json_t *loss, const char *key)
{
    const json_t *offset = json_object_get(loss, key);
    return json_is_integer(offset) ? json_integer_value(offset) : -1;
}

// The partition's first loss lists them.
static void make_offers(const struct lossy *p)
{
    size_t count = json_array_size(p->losses);
    struct record_loss *losses = arena_alloc(&p->a->arena, count * sizeof *losses);
    for (size_t i = 0; i < count; i++) {
        const json_t *loss = json_array_get(p->losses, i);
        losses[i] =
            (struct record_loss){.cause = slice_str(json_string_value(json_object_get(loss, "cause"))),
                                 .time = offset_in(loss, "time_ms"),
                                 .from = offset_in(loss, "from_offset"),
                                 .to = offset_in(loss, "to_offset")};
    }
    replay_offers_make(losses, count, ask_log_start(p), p->sources, p->count);
    for (const struct replay_source *s = p->sources; s < p->sources + p->count; s++)
        if (s->from < s->to)
            (void)json_array_append_new(json_object_get(json_array_get(p->losses, 0), "set_aside"),
                                        offer_json(p, s));
}

// What one broker has set aside.
struct listing {
    broker_id broker;
    struct kp_manage_set_aside_response all;
};

static void add_offers(struct admin *a, const char *name, json_t *losses, const json_t *among,
                       const struct listing *listings, int32_t count)
{
    const json_t *loss = json_array_get(losses, 0);
    struct lossy p = {.a = a,
                      .losses = losses,
                      .among = among,
                      .topic = json_string_value(json_object_get(loss, "topic")),
                      .index = (partition_id)offset_in(loss, "partition")};
    if (topic_name_is_internal(slice_str(p.topic))) // it refuses a replay
        return;
    for (const struct listing *l = listings; l < listings + count; l++)
        for (int32_t i = 0; i < l->all.dirs_count; i++)
            add_sources(&p, name, l->broker, &l->all.dirs[i]);
    if (p.count > 0)
        make_offers(&p);
    mem_free(p.sources);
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

static void ask_brokers(struct admin *a, json_t *by_name, const json_t *among)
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
    struct listing *listings = arena_alloc(&a->arena, ((size_t)cluster.brokers_count + 1) * sizeof *listings);
    int32_t count = 0;
    struct kclient_calls calls = {.arena = &a->arena};
    for (int32_t i = 0; i < cluster.brokers_count; i++)
        (void)kclient_calls_add(&calls, cluster.brokers[i].broker_id, KP_API_MANAGE_SET_ASIDE, &all);
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call;
         call = call->next) {
        struct listing *l = &listings[count];
        l->broker = call->node;
        if (admin_answer(a, call, &l->all) != 0)
            continue;
        for (int32_t k = 0; k < l->all.dirs_count; k++)
            read_items(a, by_name, l->broker, &l->all.dirs[k]);
        count++;
    }
    for (void *it = json_object_iter(by_name); it; it = json_object_iter_next(by_name, it))
        add_offers(a, json_object_iter_key(it), json_object_iter_value(it), among, listings, count);
}

const char *loss_sources_key(struct admin *a, broker_id broker, struct slice directory, struct slice name)
{
    return arena_printf(&a->arena, "%d " SLICE_FMT "/" SLICE_FMT, broker, SLICE_ARG(directory),
                        SLICE_ARG(name));
}

void loss_sources_add(struct admin *a, json_t *losses, const json_t *among)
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
        ask_brokers(a, by_name, among);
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
            "moved away has them, put them back with 'kraft-admin replay', as directory-restore.md\n"
            "shows. First move back the groups that 'kraft-admin health' lists, or they can skip records.\n");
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
            "\nThese files may have records that the partitions lack. To put those back, run each command\n"
            "once, on that broker's machine (--dry-run counts them). In a compacted topic they overwrite\n"
            "newer values.\n");
        view_print(&view, all, stdout);
    } else if (!are_restored) {
        (void)printf(
            "\nNo running broker has set aside records that can be replayed. If one is down, or a disk was\n"
            "unmounted, swapped or left out of log.dirs, bring it back with its files and with room on the\n"
            "disk. If it has those records, this command then prints their 'kraft-admin replay'. A broker\n"
            "that refuses an old disk says how to reclaim its id.\n");
    }
    json_decref(all);
}
