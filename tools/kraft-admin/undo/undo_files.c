// SPDX-License-Identifier: Apache-2.0
// kraft-admin undo for records that were set aside: fetches the best copy, and replays what the log lacks.
//
// Nothing stores that this has happened. A second run finds the records in the log, and sends none again.
#include "core/base/shell_word.h"
#include "core/base/strbuf.h"
#include "core/config/resolve.h"
#include "core/controller/loss/losses.h"
#include "core/protocol/gen/manage_set_aside_request.h"
#include "tools/kraft-admin/undo/history.h"
#include "tools/kraft-admin/mirror/mirror.h"
#include "tools/kraft-admin/storage/loss_sources.h"
#include "tools/kraft-admin/storage/replay.h"
#include "tools/kraft-admin/topics/configs.h"

#define SHORTFALLS_MAX 10 // that are printed

struct undoing {
    struct admin *a;
    bool dry_run;
    struct replay_sum sum;
    int32_t sources;    // that were replayed
    json_t *shortfalls; // sentences about what has not come back
    int status;         // of the last replay that has failed
    bool is_over;       // the other partitions would fail too
};

// One replay, as a command at the cluster that takes its records.
struct delivery {
    struct admin_verb verb; // must come first
    struct undoing *undoing;
    struct replay_order order;
    struct fetched fetched;
    const json_t *items; // their names
    const char *by_hand; // the command that does the same on their broker's machine
    bool is_tail;
    struct slice cluster_id; // of the cluster that a mirror follows
    bool was_reached;        // that cluster
};

static const char *text_at(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

// A partition that refuses its records does not keep the others from getting theirs.
static void note_failure(struct undoing *u, struct slice topic, partition_id index, int status)
{
    u->status = status;
    u->is_over |= status != ADMIN_REFUSED || u->sum.was_interrupted;
    json_array_append_new(u->shortfalls, json_sprintf("the records of " SLICE_FMT "-%d could not all be sent",
                                                      SLICE_ARG(topic), index));
}

// `to` takes the records.
static int deliver(struct admin *to, struct delivery *d)
{
    struct admin *a = d->undoing->a;
    struct slice policy, stamps;
    int status = admin_report(to, configs_value(to, ADMIN_NEEDED, CONFIG_RESOURCE_TOPIC, d->order.topic,
                                                "cleanup.policy", &policy));
    if (status != ADMIN_OK ||
        (status = admin_report(to, configs_value(to, ADMIN_NEEDED, CONFIG_RESOURCE_TOPIC, d->order.topic,
                                                 "message.timestamp.type", &stamps))) != ADMIN_OK)
        return status;
    if (slice_equal_str(stamps, "LogAppendTime"))
        status = admin_refused(a, "%s has LogAppendTime, so nothing shows which records were sent already",
                               d->order.topic);
    else
        status = aside_fetch(a, d->items, &d->fetched);
    if (status != ADMIN_OK) {
        (void)admin_refused(a, "on the machine of broker %d, this sends them%s; run it only once:\n  %s",
                            d->fetched.broker, to != a ? ", with the address of the writable cluster" : "",
                            d->by_hand);
    } else {
        d->order.files = &d->fetched.files;
        d->order.names = d->fetched.names;
        d->order.dry_run = d->undoing->dry_run;
        d->order.spares_newer =
            !d->is_tail && policy.len > 0 && memmem(policy.data, policy.len, "compact", strlen("compact"));
        status = replay_carry_out(to, &d->order, &d->undoing->sum);
        d->undoing->sources++;
    }
    batch_files_close(&d->fetched.files);
    return status;
}

// ---- after a loss

static void add_row(json_t *rows, const struct entry_part *p, struct slice cause, int64_t time,
                    log_offset from, log_offset to)
{
    json_array_append_new(rows, json_pack("{s:o, s:i, s:o, s:I, s:I, s:I}", "topic", admin_text(p->topic),
                                          "partition", p->index, "cause", admin_text(cause), "time_ms",
                                          (json_int_t)time, "from_offset", (json_int_t)from, "to_offset",
                                          (json_int_t)to));
}

// The losses as loss_sources_add takes them. Without a listed one, all that the files have beyond the log
// counts as lost.
static json_t *list_losses(struct admin *a, const struct entry *e, json_t *among)
{
    json_t *rows = json_array();
    for (const struct entry_part *p = e->parts; p < e->parts + e->parts_count; p++) {
        size_t before = json_object_size(among);
        for (int32_t i = 0; i < p->files_count; i++)
            if (entry_file_can_return(p, &p->files[i]))
                json_object_set_new_nocheck(
                    among,
                    loss_sources_key(a, p->files[i].broker, p->files[i].dir->path, p->files[i].item->name),
                    json_true());
        if (json_object_size(among) == before)
            continue;
        for (int32_t i = 0; i < p->losses_count; i++)
            add_row(rows, p, p->losses[i].cause, p->losses[i].time_ms, p->losses[i].from_offset,
                    p->losses[i].to_offset);
        if (!entry_part_has_loss(p)) {
            add_row(rows, p, SLICE_LIT(LOSS_TRUNCATED), 0, -1, -1);
            add_row(rows, p, SLICE_LIT(LOSS_GIVEN_UP), 0, -1, -1);
        }
    }
    return rows;
}

static int send_offer(struct undoing *u, const json_t *loss, const json_t *offer)
{
    const json_t *from = json_object_get(offer, "from_offset"), *to = json_object_get(offer, "to_offset");
    struct delivery d = {
        .undoing = u,
        .order = {.topic = text_at(loss, "topic"),
                  .partition = (partition_id)json_integer_value(json_object_get(loss, "partition")),
                  .from = json_integer_value(from),
                  .to = json_is_integer(to) ? json_integer_value(to) - 1 : INT64_MAX,
                  .whole_transactions = json_is_integer(from) && !json_is_integer(to)},
        .fetched = {.broker = (broker_id)json_integer_value(json_object_get(offer, "broker")),
                    .directory = slice_str(text_at(offer, "directory"))},
        .items = json_object_get(offer, "names"),
        .by_hand = text_at(offer, "replay")};
    d.order.fork = json_integer_value(json_array_get(json_object_get(offer, "offsets"), 0));
    return deliver(u->a, &d);
}

// An unclean election that has left no file and no offsets may have cost nothing.
static void check_covered(struct undoing *u, const struct entry_part *p, const json_t *offers)
{
    log_offset from, to;
    bool is_gone = false;
    entry_part_offsets(p, &from, &to);
    for (int32_t i = 0; i < p->losses_count; i++)
        is_gone |= slice_equal_str(p->losses[i].cause, LOSS_LOG_LOST);
    log_offset first = INT64_MAX, end = -1;
    for (size_t i = 0; i < json_array_size(offers); i++) {
        const json_t *range = json_object_get(json_array_get(offers, i), "offsets");
        log_offset low = json_integer_value(json_array_get(range, 0)),
                   high = json_integer_value(json_array_get(range, 1));
        first = low < first ? low : first;
        end = high > end ? high : end;
    }
    if (end < 0 ? is_gone || to > 0 : end < to || (from >= 0 && first > from))
        json_array_append_new(u->shortfalls,
                              json_sprintf("no file brings back all that " SLICE_FMT "-%d has lost",
                                           SLICE_ARG(p->topic), p->index));
}

static void undo_losses(struct undoing *u, const struct entry *e)
{
    json_t *among = json_object(), *rows = list_losses(u->a, e, among), *offers_by_name = json_object();
    loss_sources_add(u->a, rows, among);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *loss = json_array_get(rows, i);
        json_t *offers = json_object_get(loss, "set_aside");
        if (json_array_size(offers) > 0)
            json_object_set(offers_by_name,
                            arena_printf(&u->a->arena, "%s-%lld", text_at(loss, "topic"),
                                         (long long)json_integer_value(json_object_get(loss, "partition"))),
                            offers);
        int status = ADMIN_OK;
        for (size_t k = 0; status == ADMIN_OK && !u->is_over && k < json_array_size(offers); k++)
            status = send_offer(u, loss, json_array_get(offers, k));
        if (status != ADMIN_OK)
            note_failure(u, slice_str(text_at(loss, "topic")),
                         (partition_id)json_integer_value(json_object_get(loss, "partition")), status);
    }
    for (const struct entry_part *p = e->parts; p < e->parts + e->parts_count; p++)
        check_covered(u, p,
                      json_object_get(offers_by_name, arena_printf(&u->a->arena, SLICE_FMT "-%d",
                                                                   SLICE_ARG(p->topic), p->index)));
    json_decref(offers_by_name);
    json_decref(among);
    json_decref(rows);
}

// ---- after a failback

// The files that one replica has of a tail.
struct tail_copy {
    const struct entry_file *first;
    json_t *names;
    log_offset end; // -1 not known
};

// *at is the index of a file of the part, and moves behind those of the same directory.
static struct tail_copy read_copy(struct admin *a, const struct entry_part *p, int32_t *at)
{
    struct tail_copy copy = {.names = json_array(), .end = -1};
    const struct entry_file *f = &p->files[*at];
    struct kp_manage_set_aside_request q = {.directory = f->dir->path, .with_extents = true};
    struct kp_manage_set_aside_response r;
    q.names = arena_alloc(&a->arena, (size_t)p->files_count * sizeof *q.names);
    for (; *at < p->files_count && p->files[*at].dir == f->dir; ++*at) {
        if (!entry_file_can_return(p, &p->files[*at]))
            continue;
        copy.first = copy.first ? copy.first : &p->files[*at];
        q.names[q.names_count++] = p->files[*at].item->name;
        json_array_append_new(copy.names, admin_text(p->files[*at].item->name));
    }
    if (copy.first && admin_call_node(a, f->broker, KP_API_MANAGE_SET_ASIDE, -1, &q, &r) == 0 &&
        r.dirs_count == 1)
        for (int32_t i = 0; i < r.dirs->items_count; i++)
            copy.end = r.dirs->items[i].end_offset > copy.end ? r.dirs->items[i].end_offset : copy.end;
    return copy;
}

// The one that ends last, and of those the one that begins first. `first` is NULL if there is none.
static struct tail_copy best_copy(struct admin *a, const struct entry_part *p)
{
    struct tail_copy best = {0};
    for (int32_t at = 0; at < p->files_count;) {
        struct tail_copy copy = read_copy(a, p, &at);
        bool is_better =
            copy.first && (!best.first || copy.end > best.end ||
                           (copy.end == best.end && copy.first->item->offset < best.first->item->offset));
        json_decref(is_better ? best.names : copy.names);
        best = is_better ? copy : best;
    }
    return best;
}

static int deliver_there(struct admin *there)
{
    struct delivery *d = (struct delivery *)(uintptr_t)there->args.command;
    struct kp_metadata_response metadata;
    int status = admin_report(there, admin_metadata(there, ADMIN_NEEDED, d->order.topic, &metadata));
    if (status != ADMIN_OK)
        return status;
    d->was_reached = true;
    if (!slice_equal(metadata.cluster_id, d->cluster_id))
        return admin_refused(there, "that is not the cluster from which %s is mirrored", d->order.topic);
    return deliver(there, d);
}

static int deliver_to_source(struct admin *a, const mirror_report *m, struct delivery *d)
{
    int status = mirror_run_at_source(a, m, &d->verb);
    if (status == ADMIN_OK || status == ADMIN_USAGE || d->was_reached)
        return status;
    d->undoing->is_over = true;
    return admin_refused(a,
                         "the records belong into %s at the source of mirror " SLICE_FMT
                         ", and this command could not reach it or log in there. "
                         "Give --source-profile or --source-config, and --source-server for another address",
                         d->order.topic, SLICE_ARG(m->name));
}

// The records go where the topic is written now. What a drill writes is discarded.
static int send_tail(struct undoing *u, const mirrors_report *mirrors, const struct entry_part *p,
                     const struct tail_copy *copy)
{
    struct admin *a = u->a;
    struct strbuf command = {0};
    struct delivery d = {.verb = {{.name = a->verb}, deliver_there},
                         .undoing = u,
                         .order = {.topic = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(p->topic)),
                                   .partition = p->index,
                                   .to = INT64_MAX},
                         .fetched = {.broker = copy->first->broker, .directory = copy->first->dir->path},
                         .items = copy->names,
                         .is_tail = true};
    strbuf_printf(&command, "kraft-admin replay --topic=%s --partition %d", d.order.topic, p->index);
    for (size_t i = 0; i < json_array_size(copy->names); i++)
        strbuf_printf(&command, " %s",
                      SHELL_WORD(arena_printf(&a->arena, SLICE_FMT "/%s", SLICE_ARG(d.fetched.directory),
                                              json_string_value(json_array_get(copy->names, i)))));
    d.by_hand = arena_printf(&a->arena, "%s", strbuf_text(&command));
    strbuf_fini(&command);
    for (int32_t i = 0; i < mirrors->mirrors_count; i++) {
        const mirror_report *m = &mirrors->mirrors[i];
        for (int32_t k = 0; k < m->topics_count; k++) {
            const mirror_topic_report *t = &m->topics[k];
            d.cluster_id = t->source_cluster_id;
            if (slice_equal(t->name, p->topic) &&
                (!mirror_report_is_promoted(m, t) || slice_equal_str(t->promotion, "drill")))
                return deliver_to_source(a, m, &d);
        }
    }
    return deliver(a, &d);
}

// A partition's newest tail goes first, and the older ones only after it.
static void undo_tails(struct undoing *u, const struct entry *e)
{
    mirrors_report mirrors;
    const struct entry_part *failed = NULL;
    u->status = admin_report(u->a, mirror_survey(u->a, NULL, &mirrors));
    u->is_over = u->status != ADMIN_OK;
    for (int32_t i = e->parts_count - 1; !u->is_over && i >= 0; i--) {
        const struct entry_part *p = &e->parts[i];
        if (failed && failed->index == p->index && slice_equal(failed->topic, p->topic))
            continue;
        struct tail_copy copy = best_copy(u->a, p);
        int status = copy.first ? send_tail(u, &mirrors, p, &copy) : ADMIN_OK;
        json_decref(copy.names);
        if (status != ADMIN_OK) {
            failed = p;
            note_failure(u, p->topic, p->index, status);
        }
    }
}

// ---- the outcome

static void report(struct undoing *u, const struct entry *e)
{
    static const struct view view = {
        .line = "{dry_run?Would bring:Brought} back {records} record{records#} of entry {id}."};
    const struct replay_sum *sum = &u->sum;
    (void)admin_print(u->a,
                      json_pack("{s:s, s:b, s:I, s:I, s:I, s:I, s:I, s:O}", "id", e->id, "dry_run",
                                u->dry_run, "records", (json_int_t)sum->records, "present",
                                (json_int_t)sum->present, "replaced", (json_int_t)sum->replaced, "undecided",
                                (json_int_t)sum->undecided, "damaged_bytes", (json_int_t)sum->damaged_bytes,
                                "shortfalls", u->shortfalls),
                      &view);
    if (sum->present > 0 && !u->a->json)
        (void)printf("Left out: %lld that the log has already.\n", (long long)sum->present);
    if (sum->replaced > 0 && !u->a->json)
        (void)printf("Left out: %lld whose key has been written again.\n", (long long)sum->replaced);
}

int history_undo_files(struct admin *a, const struct history *h, const struct entry *e)
{
    const char *but = h->gap ? arena_printf(&a->arena, ", but %s", h->gap) : "";
    if (!entry_can_be_undone(e))
        return admin_refused(
            a, "entry %s has nothing to bring back%s; 'kraft-admin history %s' has the next step", e->id, but,
            e->id);
    if (args_flag(&a->args, "as"))
        return admin_usage(a, "the records of entry %s go back into their own partitions; leave out --as",
                           e->id);
    struct undoing u = {.a = a, .dry_run = args_flag(&a->args, "dry-run"), .shortfalls = json_array()};
    if (e->type == ENTRY_TAIL)
        undo_tails(&u, e);
    else
        undo_losses(&u, e);
    int status = u.status;
    if (u.sum.undecided > 0)
        json_array_append_new(u.shortfalls,
                              json_sprintf("the files do not show how the transactions of %lld records ended",
                                           (long long)u.sum.undecided));
    if (u.sum.damaged_bytes > 0)
        json_array_append_new(u.shortfalls, json_sprintf("%lld bytes of the files are damaged",
                                                         (long long)u.sum.damaged_bytes));
    if (h->gap)
        json_array_append_new(u.shortfalls, json_sprintf("%s, and may have more", h->gap));
    if (status == ADMIN_OK && u.sources == 0)
        status = admin_refused(
            a,
            "entry %s has nothing to bring back: its files have no records that the logs are known to lack%s",
            e->id, but);
    if (u.sources > 0)
        report(&u, e);
    size_t count = u.sources > 0 && !u.is_over ? json_array_size(u.shortfalls) : 0;
    for (size_t i = 0; i < count && i < SHORTFALLS_MAX; i++)
        status = admin_refused(a, "not all is back: %s", json_string_value(json_array_get(u.shortfalls, i)));
    if (count > SHORTFALLS_MAX)
        (void)admin_refused(a, "and %zu more; --output json has all", count - SHORTFALLS_MAX);
    if (count > 0)
        (void)admin_refused(
            a, "'kraft-admin history %s' lists the files, and 'kraft-dump log --records' reads them", e->id);
    if (status == ADMIN_OK && !u.dry_run && !a->json)
        (void)printf("'kraft-admin accept %s' closes the entry, and erases its files.\n", e->id);
    json_decref(u.shortfalls);
    return status;
}
