// SPDX-License-Identifier: Apache-2.0
// kraft-admin undo: has the cluster undo a stored event, and waits for that.
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/history.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"
#include "core/protocol/gen/describe_history_request.h"
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/undo/history.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/session/waiting.h"

struct watch {
    int64_t id;
    bool is_over;    // waiting cannot help
    char topic[250]; // that the undo has created
};

static enum waiting_outcome is_undone(struct admin *a, void *data, int *status)
{
    struct watch *w = data;
    const struct kp_describe_history_request q = {.id = w->id};
    struct kp_describe_history_response r;
    if ((*status = admin_call_controller(a, KP_API_DESCRIBE_HISTORY, &q, &r)) != ADMIN_OK)
        return WAITING_AGAIN;
    if (r.error_code != KE_NONE || r.entries_count != 1) {
        *status = admin_refusal(a, SLICE_LIT("cluster"), r.error_code, r.error_message);
        w->is_over = r.error_code == KE_RESOURCE_NOT_FOUND || r.error_code == KE_CLUSTER_AUTHORIZATION_FAILED;
        return w->is_over ? WAITING_FAILED : WAITING_AGAIN;
    }
    if (r.entries->new_topic.len > 0)
        (void)snprintf(w->topic, sizeof w->topic, SLICE_FMT, SLICE_ARG(r.entries->new_topic));
    if (r.entries->is_deleted) {
        w->is_over = true;
        *status = admin_refused(
            a,
            "its topic %s has been deleted again; 'kraft-admin history' lists that deletion while it is kept",
            w->topic);
        return WAITING_FAILED;
    }
    if (slice_equal_str(r.entries->state, event_state_name(EVENT_UNDONE)))
        return WAITING_DONE;
    w->is_over = !slice_equal_str(r.entries->state, event_state_name(EVENT_UNDOING));
    *status = w->is_over
                  ? admin_refused(a, SLICE_FMT, SLICE_ARG(r.entries->what))
                  : admin_refused(a, SLICE_FMT ". 'kraft-admin health' names any broker that is missing",
                                  SLICE_ARG(r.entries->what));
    return w->is_over ? WAITING_FAILED : WAITING_AGAIN;
}

// A request that was sent twice finds the undo begun.
static int ask(struct admin *a, const struct entry *e, bool validate_only,
               struct kp_alter_history_response *out)
{
    const char *name = args_value(&a->args, "as");
    const struct kp_alter_history_request q = {.id = e->event->id,
                                               .action = HISTORY_UNDO,
                                               .name = name ? slice_str(name) : SLICE_NULL,
                                               .validate_only = validate_only};
    int status = admin_call_controller(a, KP_API_ALTER_HISTORY, &q, out);
    if (status == ADMIN_OK && out->error_code != KE_NONE && out->error_code != KE_DUPLICATE_RESOURCE)
        return admin_refusal(a, slice_str(arena_printf(&a->arena, "entry %s", e->id)), out->error_code,
                             out->error_message);
    return status;
}

static int check_idle(struct admin *a, const struct entry *e, struct slice id, struct slice advice)
{
    struct group_client g;
    json_t *group = NULL;
    int status = group_open(&g, a);
    g.id = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(id));
    if (status == ADMIN_OK && slice_is_utf8(id))
        status = group_lookup(&g, &group);
    if (status == ADMIN_OK && field_at(group, "members", 0))
        status =
            admin_refused(a, "entry %s: group %s has members; " SLICE_FMT, e->id, g.id, SLICE_ARG(advice));
    group_close(&g);
    return status;
}

static int begin(struct admin *a, const struct entry *e, bool dry_run, struct kp_alter_history_response *out)
{
    int status = ask(a, e, true, out);
    for (int32_t i = 0; status == ADMIN_OK && i < out->idle_groups_count; i++)
        status = check_idle(a, e, out->idle_groups[i], out->advice);
    return status != ADMIN_OK || dry_run ? status : ask(a, e, false, out);
}

// What an undo has done that is over. Only the request that began it gets the controller's words.
static const char *tell_outcome(struct admin *a, const struct entry *e, const char *topic,
                                struct slice promised)
{
    const char *text = promised.len > 0 ? arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(promised)) : "";
    const char *records = strstr(text, OUTCOME_OF_RECORDS);
    if (!topic[0] && slice_equal_str(e->event->type, event_type_name(EVENT_RECORDS_REMOVED)))
        return arena_printf(&a->arena, "%.*sNo record had been removed, so there is no new topic.",
                            records ? (int)(records - text) : 0, text);
    if (text[0])
        return text;
    if (topic[0])
        return arena_printf(&a->arena, "The records are in topic %s.", topic);
    return arena_printf(&a->arena, "Group " SLICE_FMT " has its former offsets.",
                        SLICE_ARG(e->event->subject));
}

static int undo_event(struct admin *a, const struct entry *e)
{
    static const struct view view = {.line = "{dry_run?Would undo:Undid} entry {id}. {outcome}"};
    static const struct view repeated = {.line = "{outcome}"};
    struct kp_alter_history_response begun = {0};
    struct watch w = {.id = e->event->id};
    const char *name = args_value(&a->args, "as");
    bool dry_run = args_flag(&a->args, "dry-run");
    if (slice_equal_str(e->event->state, event_state_name(EVENT_GONE)))
        return admin_refused(a, "entry %s is not undone: " SLICE_FMT, e->id, SLICE_ARG(e->event->what));
    if (!entry_can_be_undone(e) && (dry_run || (name && !slice_equal_str(e->event->new_topic, name))))
        return admin_refused(a, "the undo of entry %s has begun already%s" SLICE_FMT, e->id,
                             e->event->new_topic.len > 0 ? ", as the topic " : "",
                             SLICE_ARG(e->event->new_topic.len > 0 ? e->event->new_topic : SLICE_LIT("")));
    int status = entry_can_be_undone(e) ? begin(a, e, dry_run, &begun) : ADMIN_OK;
    if (status != ADMIN_OK)
        return status;
    if (!dry_run && (status = waiting_poll(a, a->timeout_ms, is_undone, &w)) != ADMIN_OK) {
        (void)admin_refused(a,
                            w.is_over ? "entry %s is not undone: %s"
                                      : "entry %s is not undone yet: %s. Run this again to go on waiting",
                            e->id, a->said.text);
        return status;
    }
    bool was_undone = slice_equal_str(e->event->state, event_state_name(EVENT_UNDONE));
    struct slice topic = dry_run ? begun.topic : SLICE_NULL, outcome = begun.outcome;
    if (w.topic[0])
        topic = slice_str(w.topic);
    if (was_undone)
        outcome = slice_str(
            arena_printf(&a->arena, "Entry %s was undone earlier, and nothing was done now.", e->id));
    else if (!dry_run)
        outcome = slice_str(tell_outcome(a, e, w.topic, begun.outcome));
    return admin_print(a,
                       json_pack("{s:s, s:b, s:o, s:o}", "id", e->id, "dry_run", dry_run, "topic",
                                 admin_text(topic), "outcome", admin_text(outcome)),
                       was_undone ? &repeated : &view);
}

int history_undo(struct admin *a)
{
    const char *id = admin_need(a, "id");
    struct history h;
    const struct entry *e;
    int status = id ? history_read(a, id, &h) : ADMIN_USAGE;
    if (status != ADMIN_OK || (status = history_find(a, &h, id, &e)) != ADMIN_OK)
        return status;
    return e->event ? undo_event(a, e) : history_undo_files(a, &h, e);
}
