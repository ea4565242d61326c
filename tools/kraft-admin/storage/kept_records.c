// SPDX-License-Identifier: Apache-2.0
// Compares the partitions of the history's entries with the copies that the brokers have of them.
//
// A running broker lists its copies. For one that does not, the controller knows the holders of a deleted
// topic, but not their directories, and nobody knows whether it has removed records.
#include "tools/kraft-admin/storage/kept_records.h"

#include <stdlib.h>

#include "core/base/undo/removed_ranges.h"
#include "core/controller/undo/history.h"
#include "core/protocol/gen/describe_history_request.h"
#include "core/protocol/gen/describe_history_response.h"
#include "core/protocol/gen/manage_set_aside_request.h"
#include "core/protocol/gen/manage_set_aside_response.h"
#include "core/recovery/undo/entry_text.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/text/units.h"

#define NAMED_MAX 20 // entries in one report
#define RETRY_MS 250
#define RETRIES_MAX 12

typedef struct kp_describe_history_response_entry listed_entry;
typedef struct kp_describe_history_response_kept_partition kept_partition;
typedef struct kp_manage_set_aside_response_kept_copy kept_copy;

// What a broker means for one partition of an entry. Of all brokers, the highest counts.
enum copy { COPY_NONE, COPY_MAY_LEAVE, COPY_LEAVES, COPY_STAYS };

struct keeper {
    const struct inventory_broker *broker;
    struct kp_manage_set_aside_response *listing; // its copies are sorted; NULL: it has not listed them
};

struct survey {
    struct kept_records *k;
    struct keeper *keepers; // the registered brokers
    int32_t count;
};

static int by_partition(const void *a, const void *b)
{
    const kept_copy *x = a, *y = b;
    if (x->id != y->id)
        return x->id < y->id ? -1 : 1;
    return (x->partition_index > y->partition_index) - (x->partition_index < y->partition_index);
}

static bool is_leaving(const struct kept_records *k, broker_id broker, struct slice directory)
{
    return broker_list_has(k->brokers, broker) && (!k->directory || slice_equal_str(directory, k->directory));
}

// Returns how many copies the broker has listed of this partition. They begin at *first.
static int32_t find_copies(const struct keeper *b, int64_t id, partition_id index, const kept_copy **first)
{
    int32_t count = b->listing ? b->listing->copies_count : 0, found = 0;
    if (count <= 0)
        return 0;
    const kept_copy key = {.id = id, .partition_index = index}, *all = b->listing->copies;
    const kept_copy *c = bsearch(&key, all, (size_t)count, sizeof key, by_partition);
    while (c && c > all && by_partition(c - 1, &key) == 0)
        c--;
    while (c && c + found < all + count && by_partition(c + found, &key) == 0)
        found++;
    *first = c;
    return found;
}

static enum copy fate_of(const struct kept_records *k, const struct keeper *b, const kept_copy *c)
{
    if (is_leaving(k, b->broker->info.broker_id, c->directory))
        return COPY_LEAVES;
    return c->is_cordoned || b->broker->info.drained ? COPY_NONE : COPY_STAYS;
}

static enum copy listed_copy(const struct kept_records *k, const struct keeper *b, int64_t id,
                             partition_id index)
{
    const kept_copy *copies = NULL;
    enum copy best = COPY_NONE;
    for (int32_t i = 0, count = find_copies(b, id, index, &copies); i < count; i++) {
        enum copy own = fate_of(k, b, &copies[i]);
        best = own > best ? own : best;
    }
    return best;
}

static struct removed_ranges offsets_of(const kept_copy *c)
{
    struct removed_ranges held = {0};
    for (int32_t i = 0; i + 1 < c->ranges_count; i += 2)
        removed_ranges_add(&held, c->ranges[i], c->ranges[i + 1]);
    return held;
}

static bool stays_elsewhere(const struct survey *s, const kept_copy *leaving)
{
    struct removed_ranges rest = offsets_of(leaving);
    for (const struct keeper *b = s->keepers; b < s->keepers + s->count; b++) {
        const kept_copy *copies = NULL;
        for (int32_t i = 0, count = find_copies(b, leaving->id, leaving->partition_index, &copies); i < count;
             i++) {
            struct removed_ranges held = offsets_of(&copies[i]);
            if (fate_of(s->k, b, &copies[i]) == COPY_STAYS)
                rest = removed_ranges_without(&rest, &held);
        }
    }
    return rest.count == 0;
}

// A replica may have moved between two trims of an entry. The copy that stays then has only the later
// records.
static bool does_a_part_leave(const struct survey *s, int64_t id, partition_id index)
{
    for (const struct keeper *b = s->keepers; b < s->keepers + s->count; b++) {
        const kept_copy *copies = NULL;
        for (int32_t i = 0, count = find_copies(b, id, index, &copies); i < count; i++)
            if (fate_of(s->k, b, &copies[i]) == COPY_LEAVES && !stays_elsewhere(s, &copies[i]))
                return true;
    }
    return false;
}

// By what the controller knows. The drain of a broker that is down is a repair, which no undo can precede, so
// only its unregistration counts the copy.
static enum copy presumed_copy(const struct kept_records *k, const struct keeper *b, const kept_partition *p)
{
    broker_id id = b->broker->info.broker_id;
    bool holds = broker_list_has(BROKER_LIST(p, holders), id);
    if (!broker_list_has(k->brokers, id))
        return holds && !b->broker->info.drained ? COPY_STAYS : COPY_NONE;
    if (holds && !k->directory && (!b->broker->info.fenced || k->step == KEPT_BEFORE_UNREGISTRATION))
        return COPY_LEAVES;
    return holds || p->holders_count == 0 ? COPY_MAY_LEAVE : COPY_NONE;
}

static enum copy copy_at(const struct kept_records *k, const struct keeper *b, const listed_entry *e,
                         const kept_partition *p)
{
    enum copy listed = b->listing ? listed_copy(k, b, e->id, p->partition_index) : COPY_NONE;
    bool is_complete = b->listing && e->id <= b->listing->kept_up_to;
    return is_complete || listed != COPY_NONE ? listed : presumed_copy(k, b, p);
}

// Of the partition that is worst off.
static enum copy judge_entry(const struct survey *s, const listed_entry *e)
{
    enum copy worst = COPY_NONE;
    bool is_removal = slice_equal_str(e->type, event_type_name(EVENT_RECORDS_REMOVED));
    for (int32_t i = 0; i < e->kept_partitions_count; i++) {
        enum copy best = COPY_NONE;
        for (const struct keeper *b = s->keepers; b < s->keepers + s->count && best != COPY_STAYS; b++) {
            enum copy own = copy_at(s->k, b, e, &e->kept_partitions[i]);
            best = own > best ? own : best;
        }
        if (is_removal && does_a_part_leave(s, e->id, e->kept_partitions[i].partition_index))
            best = COPY_LEAVES;
        if (best != COPY_STAYS && best > worst)
            worst = best;
    }
    return worst;
}

static void ask_brokers(struct admin *a, const struct inventory *inv, struct survey *s)
{
    static const struct kp_manage_set_aside_request q = {.with_copies = true};
    struct kclient_calls calls = {.arena = &a->arena};
    s->count = 0;
    s->k->bytes = 0;
    s->keepers = arena_zalloc(&a->arena, ((size_t)inv->brokers_count + 1) * sizeof *s->keepers);
    for (const struct inventory_broker *b = inv->brokers; b < inv->brokers + inv->brokers_count; b++) {
        if (!b->registered)
            continue;
        s->keepers[s->count].broker = b;
        if (!b->info.fenced)
            kclient_calls_add(&calls, b->info.broker_id, KP_API_MANAGE_SET_ASIDE, &q)->data =
                &s->keepers[s->count];
        s->count++;
    }
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call;
         call = call->next) {
        struct keeper *b = call->data;
        struct kp_manage_set_aside_response r;
        if (admin_answer(a, call, &r) != 0 || r.error_code != KE_NONE)
            continue;
        if (r.copies_count > 0)
            qsort(r.copies, (size_t)r.copies_count, sizeof *r.copies, by_partition);
        b->listing = arena_dup(&a->arena, &r, sizeof r);
        for (int32_t i = 0; i < r.copies_count; i++)
            if (is_leaving(s->k, b->broker->info.broker_id, r.copies[i].directory) && r.copies[i].bytes > 0 &&
                r.copies[i].bytes < INT64_MAX - s->k->bytes)
                s->k->bytes += r.copies[i].bytes;
    }
}

// A broker lists the copies of a new entry a moment later. With an offline directory, its list is never
// complete.
static bool lags_behind(const struct survey *s, int64_t id)
{
    for (const struct keeper *b = s->keepers; b < s->keepers + s->count; b++)
        if (b->listing && b->listing->kept_up_to >= 0 && b->listing->kept_up_to < id)
            return true;
    return false;
}

// The id of the newest entry that keeps records; -1 none.
static int64_t newest_kept(const struct kp_describe_history_response *history)
{
    for (int32_t i = history->entries_count; i-- > 0;)
        if (history->entries[i].kept_partitions_count > 0)
            return history->entries[i].id;
    return -1;
}

static void take_entries(struct admin *a, const struct survey *s,
                         const struct kp_describe_history_response *history, const json_t *earlier)
{
    for (int32_t i = 0; i < history->entries_count; i++) {
        const listed_entry *e = &history->entries[i];
        if (e->is_routine || e->kept_partitions_count == 0)
            continue;
        const char *id = arena_printf(&a->arena, "%lld", (long long)e->id);
        enum copy copy = judge_entry(s, e);
        bool is_certain =
            copy == COPY_LEAVES || json_is_true(json_object_get(json_object_get(earlier, id), "certain"));
        s->k->last_copies += is_certain;
        if (is_certain || copy == COPY_MAY_LEAVE)
            json_object_set_new(s->k->entries, id,
                                json_pack("{s:o, s:b}", "what", admin_text(e->what), "certain", is_certain));
    }
}

// ---- the tails of failbacks

static bool is_drained(const struct inventory *inv, const struct entry_file *f)
{
    const struct inventory_broker *b = inventory_broker(inv, f->broker);
    for (int32_t i = 0; b && i < b->dirs.results_count; i++)
        if (b->dirs.results[i].is_cordoned && slice_equal(b->dirs.results[i].log_dir, f->dir->path))
            return true;
    return b && b->info.drained;
}

// Only the leader has downloaded what was in the tier, so another replica's copy may begin later.
static bool has_last_tail(const struct kept_records *k, const struct inventory *inv,
                          const struct entry_part *p)
{
    log_offset leaves_from = INT64_MAX, stays_from = INT64_MAX;
    for (const struct entry_file *f = p->files; f < p->files + p->files_count; f++) {
        if (!entry_file_can_return(p, f))
            continue;
        if (is_leaving(k, f->broker, f->dir->path))
            leaves_from = f->item->offset < leaves_from ? f->item->offset : leaves_from;
        else if (!is_drained(inv, f))
            stays_from = f->item->offset < stays_from ? f->item->offset : stays_from;
    }
    return leaves_from < stays_from;
}

// The entries of the files that running brokers have set aside.
static const struct entry *list_file_entries(struct admin *a, int32_t *count)
{
    static const struct kp_manage_set_aside_request all = {0};
    const struct kclient_node_call *calls =
        kclient_refresh(a->client, &a->err) == 0
            ? admin_ask_all(a, ADMIN_NEEDED, KP_API_MANAGE_SET_ASIDE, &all)
            : NULL;
    struct entry_facts facts = {0};
    size_t asked = 0;
    for (const struct kclient_node_call *call = calls; call; call = call->next)
        asked++;
    facts.brokers = arena_zalloc(&a->arena, (asked + 1) * sizeof *facts.brokers);
    for (const struct kclient_node_call *call = calls; call; call = call->next) {
        struct broker_listing l = {.broker = call->node};
        if (admin_answer(a, call, &l.aside) == 0 && l.aside.error_code == KE_NONE)
            facts.brokers[facts.brokers_count++] = l;
    }
    return entries_of(&facts, &a->arena, count);
}

// The controller does not know of tails, so only those of running brokers count.
static void take_tails(struct admin *a, struct kept_records *k)
{
    int32_t count = 0;
    const struct entry *entries = list_file_entries(a, &count);
    struct inventory inv = {0};
    bool has_tails = false;
    for (int32_t i = 0; i < count; i++)
        has_tails |= entries[i].type == ENTRY_TAIL;
    if (has_tails && !inventory_read_overview(a, ADMIN_OPTIONAL, &inv).failed)
        inventory_measure(a, ADMIN_OPTIONAL, &inv);
    for (int32_t i = 0; i < count; i++) {
        const struct entry *e = &entries[i];
        bool is_last = false;
        for (int32_t at = 0; e->type == ENTRY_TAIL && at < e->parts_count; at++)
            is_last |= has_last_tail(k, &inv, &e->parts[at]);
        if (!is_last)
            continue;
        k->last_copies++;
        json_object_set_new(
            k->entries, e->id,
            json_pack("{s:o, s:b}", "what", admin_text(entry_text_of(e, &a->arena).what), "certain", true));
    }
}

// ---- all entries

// The controllers of Apache Kafka have no history.
void kept_records_find(struct admin *a, struct kept_records *k)
{
    const struct kp_describe_history_request q = {.id = -1, .with_kept_partitions = true};
    struct kp_describe_history_response history;
    struct inventory inv = {0};
    struct survey s = {.k = k};
    json_t *earlier = k->entries;
    k->entries = json_object();
    k->bytes = 0;
    k->last_copies = 0;
    int rc = admin_call(a, KP_API_DESCRIBE_HISTORY, &q, &history);
    if (rc == ERR_RESET)
        rc = admin_call(a, KP_API_DESCRIBE_HISTORY, &q, &history);
    bool is_known =
        rc == ERR_UNSUPPORTED ||
        (rc == 0 && (history.error_code == KE_NONE || history.error_code == KE_UNSUPPORTED_VERSION));
    if (rc == 0 && newest_kept(&history) >= 0) {
        is_known = !inventory_read_overview(a, ADMIN_OPTIONAL, &inv).failed;
        (void)kclient_refresh(a->client, &a->err);
        ask_brokers(a, &inv, &s);
        for (int i = 0; i < RETRIES_MAX && lags_behind(&s, newest_kept(&history)); i++) {
            sleep_ms(RETRY_MS);
            ask_brokers(a, &inv, &s);
        }
        take_entries(a, &s, &history, earlier);
    }
    if (rc == 0)
        take_tails(a, k);
    if (!is_known)
        (void)admin_refused(
            a, "warning: the cluster does not tell what is kept for an undo; see 'kraft-admin history'");
    json_decref(earlier);
}

static const char *name_place(struct admin *a, const struct kept_records *k)
{
    const char *ids = admin_numbers(a, k->brokers.ids, k->brokers.count);
    return k->directory ? arena_printf(&a->arena, "%s of broker %s", k->directory, ids)
                        : arena_printf(&a->arena, "broker %s", ids);
}

void kept_records_warn(struct admin *a, const struct kept_records *k)
{
    const char *place = name_place(a, k);
    size_t named = 0;
    if (k->bytes > 0)
        (void)admin_refused(a, "note: %s keeps %s for an undo, which no drain moves", place,
                            units_bytes(k->bytes).text);
    for (void *it = json_object_iter(k->entries); it; it = json_object_iter_next(k->entries, it)) {
        const json_t *row = json_object_iter_value(it);
        bool is_certain = json_is_true(json_object_get(row, "certain"));
        if (named++ < NAMED_MAX)
            (void)admin_refused(a, "warning: %s %s the last copy of records of entry %s: %s", place,
                                is_certain ? "has" : "may have", json_object_iter_key(it),
                                json_string_value(json_object_get(row, "what")));
    }
    if (named > NAMED_MAX)
        (void)admin_refused(a, "warning: the same holds for %zu more entries", named - NAMED_MAX);
    if (k->last_copies > 0)
        (void)admin_refused(
            a,
            "warning: without %s, %s of the history cannot be undone. If that matters, run "
            "'kraft-admin undo ID' while the broker runs, and drain again afterwards",
            place, k->last_copies == 1 ? "1 entry" : arena_printf(&a->arena, "%zu entries", k->last_copies));
}

int kept_records_conclude_drain(struct admin *a, struct kept_records *k, int status)
{
    if (status == ADMIN_OK && args_flag(&a->args, "wait") && !admin_is_dry(a))
        kept_records_find(a, k);
    if (status == ADMIN_OK)
        kept_records_warn(a, k);
    kept_records_fini(k);
    return status;
}

void kept_records_fini(struct kept_records *k)
{
    json_decref(k->entries);
    k->entries = NULL;
}
