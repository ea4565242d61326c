// SPDX-License-Identifier: Apache-2.0
// Has the cluster undo a stored event, and waits for that.
#include "core/base/hmap.h"
#include "core/base/shell_word.h"
#include "core/base/unit_text.h"
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/history.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"
#include "core/protocol/gen/describe_history_request.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/topics/topics.h"
#include "tools/kraft-admin/undo/history.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/session/waiting.h"

#define TIMESTAMP_LATEST (-1) // of ListOffsets
#define SIZES_WAIT_MS 10000

struct watch {
    int64_t id;
    enum waiting_outcome outcome;
    struct admin_result why; // it is not done
    bool has_expired;
    char topic[250]; // that the undo has created
};

struct watches {
    struct watch *items;
    size_t count;
    int64_t progress_ms; // when the last one ended
    struct arena kept;   // the reasons of those that are not waited for any longer
};

static enum waiting_outcome judge(struct admin *a, struct watch *w, const listed_event *e)
{
    if (e->new_topic.len > 0)
        (void)snprintf(w->topic, sizeof w->topic, SLICE_FMT, SLICE_ARG(e->new_topic));
    w->has_expired = e->has_expired;
    if (e->is_deleted) {
        w->why = admin_failure(
            a,
            "its topic %s has been deleted again; 'kraft-admin history' lists that deletion while it is kept",
            w->topic);
        return WAITING_FAILED;
    }
    if (slice_equal_str(e->state, event_state_name(EVENT_UNDONE))) {
        w->why = ADMIN_SUCCESS;
        return WAITING_DONE;
    }
    if (!slice_equal_str(e->state, event_state_name(EVENT_UNDOING))) {
        w->why = admin_failure(a, SLICE_FMT, SLICE_ARG(e->what));
        return WAITING_FAILED;
    }
    w->why =
        admin_failure(a, SLICE_FMT ". 'kraft-admin health' names any broker that is missing or lacks room",
                      SLICE_ARG(e->what));
    return WAITING_AGAIN;
}

// `id` -1: all entries.
static struct admin_result describe(struct admin *a, int64_t id, struct kp_describe_history_response *r)
{
    const struct kp_describe_history_request q = {.id = id};
    struct admin_result result = admin_call_controller(a, ADMIN_OPTIONAL, KP_API_DESCRIBE_HISTORY, &q, r);
    if (result.failed || (r->error_code == KE_NONE && (id < 0 || r->entries_count == 1)))
        return result;
    return admin_failure_of_refusal(a, SLICE_LIT("cluster"), r->error_code, r->error_message);
}

static enum waiting_outcome look_alone(struct admin *a, struct watch *w)
{
    struct kp_describe_history_response r;
    w->why = describe(a, w->id, &r);
    if (!w->why.failed)
        return judge(a, w, r.entries);
    return w->why.error == KE_RESOURCE_NOT_FOUND || w->why.error == KE_CLUSTER_AUTHORIZATION_FAILED
               ? WAITING_FAILED
               : WAITING_AGAIN;
}

// One list tells of all entries. An entry that it lacks is asked for alone, for the reason.
static void look_at_all(struct admin *a, struct watches *all)
{
    struct kp_describe_history_response r = {0};
    struct admin_result listed = all->count > 1 ? describe(a, -1, &r) : ADMIN_SUCCESS;
    struct hmap events;
    hmap_init(&events, HMAP_U64);
    for (int32_t i = 0; !listed.failed && i < r.entries_count; i++)
        (void)hmap_put_u64(&events, (uint64_t)r.entries[i].id, &r.entries[i]);
    for (struct watch *w = all->items; w < all->items + all->count; w++) {
        if (w->outcome != WAITING_AGAIN)
            continue;
        const listed_event *e = hmap_get_u64(&events, (uint64_t)w->id);
        w->why = listed;
        if (!listed.failed)
            w->outcome = e ? judge(a, w, e) : look_alone(a, w);
        if (w->outcome != WAITING_AGAIN) {
            w->why = admin_result_keep(a, w->why, &all->kept);
            all->progress_ms = kclient_now_ms();
        }
    }
    hmap_fini(&events);
}

static enum waiting_outcome have_ended(struct admin *a, void *data, struct admin_result *result)
{
    struct watches *all = data;
    look_at_all(a, all);
    bool gives_up = kclient_now_ms() - all->progress_ms >= a->timeout_ms;
    for (struct watch *w = all->items; w < all->items + all->count; w++) {
        if (w->outcome != WAITING_AGAIN)
            continue;
        if (!gives_up) {
            *result = w->why;
            return WAITING_AGAIN;
        }
        w->why = admin_result_keep(a, w->why, &all->kept);
    }
    return WAITING_DONE;
}

bool entry_is_in_state(const struct entry *e, enum event_state state)
{
    return slice_equal_str(e->event->state, event_state_name(state));
}

static struct admin_result ask(struct admin *a, struct admin_patience patience, const struct event_undo *u,
                               bool validate_only, struct kp_alter_history_response *out)
{
    const struct kp_alter_history_request q = {.id = u->entry->event->id,
                                               .action = HISTORY_UNDO,
                                               .name = slice_str(u->name),
                                               .validate_only = validate_only,
                                               .replaces = u->replaces};
    return admin_call_controller(a, patience, KP_API_ALTER_HISTORY, &q, out);
}

// A request that was sent twice finds the undo begun.
static struct admin_result take_answer(struct admin *a, struct event_undo *u,
                                       const struct kp_alter_history_response *r)
{
    u->lacks_topics = r->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION;
    if (r->error_code != KE_NONE && r->error_code != KE_DUPLICATE_RESOURCE)
        return history_refusal(a, u->entry, r->error_code, r->error_message);
    u->topic = r->topic;
    u->outcome = r->outcome;
    return ADMIN_SUCCESS;
}

// The id of the topic if each of its partitions ends at offset 0; else zero.
static struct uuid find_unused(struct admin *a, struct slice name)
{
    struct kp_metadata_response r;
    struct partition_offset *ends = NULL;
    if (admin_find_leaders(a, arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(name)), &r) != 0 ||
        r.topics_count != 1 || offsets_try(a, r.topics, TIMESTAMP_LATEST, false, &ends) != 0)
        return UUID_ZERO;
    for (int32_t i = 0; i < r.topics->partitions_count; i++)
        if (ends[i].error != KE_NONE || ends[i].offset != 0)
            return UUID_ZERO;
    return r.topics->topic_id;
}

static struct admin_result check_idle(struct admin *a, struct admin_patience patience, const struct entry *e,
                                      struct slice id, struct slice advice)
{
    struct group_client g;
    json_t *group = NULL;
    struct admin_result result = group_open(&g, a);
    g.patience = patience;
    g.id = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(id));
    if (!result.failed && slice_is_utf8(id))
        result = group_lookup(&g, &group);
    if (!result.failed && field_at(group, "members", 0))
        result =
            admin_failure(a, "entry %s: group %s has members; " SLICE_FMT, e->id, g.id, SLICE_ARG(advice));
    group_close(&g);
    return result;
}

struct admin_result event_undo_try(struct admin *a, struct admin_patience patience, struct event_undo *u)
{
    const struct entry *e = u->entry;
    struct kp_alter_history_response r;
    if (entry_is_in_state(e, EVENT_GONE))
        return admin_failure(a, "entry %s is not undone: " SLICE_FMT, e->id, SLICE_ARG(e->event->what));
    if (!entry_can_be_undone(e))
        return ADMIN_SUCCESS;
    u->replaces = UUID_ZERO;
    struct admin_result result = ask(a, patience, u, true, &r);
    if (!result.failed && r.error_code == KE_TOPIC_ALREADY_EXISTS && slice_equal(r.topic, e->event->subject))
        u->replaces = find_unused(a, r.topic);
    if (!uuid_is_zero(u->replaces))
        result = ask(a, patience, u, true, &r);
    result = !result.failed ? take_answer(a, u, &r) : result;
    for (int32_t i = 0; !result.failed && i < r.idle_groups_count; i++)
        result = check_idle(a, patience, e, r.idle_groups[i], r.advice);
    return result;
}

struct admin_result event_undo_begin(struct admin *a, struct event_undo *u)
{
    struct kp_alter_history_response r;
    struct admin_result result = event_undo_try(a, ADMIN_NEEDED, u);
    if (result.failed || !entry_can_be_undone(u->entry))
        return result;
    result = ask(a, ADMIN_NEEDED, u, false, &r);
    return !result.failed ? take_answer(a, u, &r) : result;
}

// What an undo has done that is over. Only the request that began it gets the controller's words.
static const char *tell_outcome(struct admin *a, const struct entry *e, const struct watch *w,
                                struct slice promised)
{
    const char *text = promised.len > 0 ? arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(promised)) : "";
    const char *topic = w->topic, *records = strstr(text, OUTCOME_OF_RECORDS);
    if (!topic[0] && slice_equal_str(e->event->type, event_type_name(EVENT_RECORDS_REMOVED)))
        return arena_printf(&a->arena, "%.*sNo record %s, so there is no new topic.",
                            records ? (int)(records - text) : 0, text,
                            w->has_expired ? "is left" : "had been removed");
    if (text[0])
        return text;
    if (topic[0])
        return arena_printf(&a->arena, "The records are in topic %s.", topic);
    return arena_printf(&a->arena, "Group " SLICE_FMT " has its former offsets.",
                        SLICE_ARG(e->event->subject));
}

static const char *tell_expiry(const struct entry *e, const struct watch *w)
{
    if (!w->has_expired)
        return "";
    return e->event->is_routine ? " Of routine trims, only the latest were kept."
                                : " Older records have expired by the former retention.";
}

static struct admin_result conclude(struct admin *a, struct event_undo *u, const struct watch *w)
{
    const struct entry *e = u->entry;
    if (w->why.failed)
        return admin_reword(a, w->why,
                            w->outcome == WAITING_FAILED
                                ? "entry %s is not undone: %s"
                                : "entry %s is not undone yet: %s. Run this again to go on waiting",
                            e->id, admin_reason(a, w->why));
    u->topic = w->topic[0] ? arena_dup_slice(&a->arena, slice_str(w->topic)) : SLICE_NULL;
    u->outcome = slice_str(
        entry_is_in_state(e, EVENT_UNDONE)
            ? arena_printf(&a->arena, "Entry %s was undone earlier, and nothing was done now.", e->id)
            : arena_printf(&a->arena, "%s%s", tell_outcome(a, e, w, u->outcome), tell_expiry(e, w)));
    return ADMIN_SUCCESS;
}

void event_undos_wait(struct admin *a, struct event_undo *const *all, size_t count)
{
    struct watches watches = {.items = arena_alloc(&a->arena, (count + 1) * sizeof *watches.items),
                              .count = count,
                              .progress_ms = kclient_now_ms()};
    for (size_t i = 0; i < count; i++)
        watches.items[i] = (struct watch){.id = all[i]->entry->event->id, .outcome = WAITING_AGAIN};
    arena_init(&watches.kept);
    (void)waiting_poll(a, WAITING_FOREVER, have_ended, &watches);
    for (size_t i = 0; i < count; i++)
        all[i]->waited = conclude(a, all[i], &watches.items[i]);
    arena_fini(&watches.kept);
}

struct replacements {
    struct event_undo *const *all;
    size_t count;
};

// NULL: it has none.
static const struct entry *entry_of_namesake(const struct history *h, const struct event_undo *u)
{
    const listed_event *undone = u->entry->event;
    for (const struct entry *e = h->entries; !uuid_is_zero(u->replaces) && e < h->entries + h->count; e++)
        if (e->event && e->event->id > undone->id && slice_equal(e->event->type, undone->type) &&
            slice_equal(e->event->subject, undone->subject))
            return e;
    return NULL;
}

static enum waiting_outcome have_sizes(struct admin *a, void *data, struct admin_result *result)
{
    const struct replacements *r = data;
    struct history h = {0};
    if ((*result = history_read(a, ADMIN_OPTIONAL, NULL, true, &h)).failed)
        return WAITING_FAILED;
    for (size_t i = 0; i < r->count; i++) {
        const struct entry *e = entry_of_namesake(&h, r->all[i]);
        if (e && e->bytes < 0)
            return WAITING_AGAIN;
    }
    return WAITING_DONE;
}

int event_undos_check_namesakes(struct admin *a, struct event_undo *const *all, size_t count)
{
    struct history h = {0};
    size_t replaced = 0, unknown = 0;
    for (size_t i = 0; i < count; i++)
        replaced += !uuid_is_zero(all[i]->replaces);
    if (replaced == 0)
        return ADMIN_OK;
    (void)waiting_poll(a, SIZES_WAIT_MS, have_sizes, &(struct replacements){all, count});
    int status = admin_report(a, history_read(a, ADMIN_NEEDED, NULL, true, &h));
    for (size_t i = 0; i < count; i++) {
        const struct entry *e = entry_of_namesake(&h, all[i]);
        unknown += e && e->bytes < 0;
        if (e && e->bytes > 0)
            status =
                admin_refused(a,
                              "the topic " SLICE_FMT " that was replaced got records at the last moment; "
                              "'kraft-admin undo %s --as NAME' brings those back",
                              SLICE_ARG(e->event->subject), e->id);
    }
    if (unknown > 0)
        (void)admin_refused(
            a, "warning: not all brokers tell whether a replaced topic got records at the last moment; if it "
               "did, its entry in 'kraft-admin history' has them");
    return status;
}

static int64_t count_replicas(const struct kp_describe_log_dirs_response_describe_log_dirs_result *dir,
                              struct event_undo *const *all, size_t count)
{
    int64_t replicas = 0;
    for (int32_t i = 0; dir->is_cordoned && i < dir->topics_count; i++)
        for (size_t k = 0; k < count; k++)
            replicas += slice_equal(dir->topics[i].name, all[k]->topic) ? dir->topics[i].partitions_count : 0;
    return replicas;
}

// A user who may not describe the cluster is told nothing.
void event_undos_name_drained_dirs(struct admin *a, struct event_undo *const *all, size_t count)
{
    const struct kp_describe_log_dirs_request q = {.topics_count = -1};
    bool has_topic = false;
    for (size_t i = 0; i < count; i++)
        has_topic |= all[i]->topic.len > 0;
    if (!has_topic || kclient_refresh(a->client, &a->err) != 0)
        return;
    for (const struct kclient_node_call *call = admin_ask_all(a, ADMIN_NEEDED, KP_API_DESCRIBE_LOG_DIRS, &q);
         call; call = call->next) {
        struct kp_describe_log_dirs_response r;
        if (admin_answer(a, call, &r) != 0)
            continue;
        for (int32_t i = 0; i < r.results_count; i++) {
            int64_t replicas = count_replicas(&r.results[i], all, count);
            const char *path = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(r.results[i].log_dir));
            if (replicas > 0)
                (void)admin_refused(
                    a,
                    "warning: the undo has put %s into the drained directory %s of broker %d. Remove "
                    "that disk only after: kraft-admin log-dirs drain %d %s --wait",
                    units_count(replicas, "replica").text, path, call->node, call->node, SHELL_WORD(path));
        }
    }
}
