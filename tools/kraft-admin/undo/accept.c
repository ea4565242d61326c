// SPDX-License-Identifier: Apache-2.0
// kraft-admin accept: shows what entries of the history keep, asks, and erases it.
#include "core/protocol/gen/alter_history_response.h"
#include "core/protocol/gen/confirm_losses_response.h"
#include "core/protocol/gen/confirm_restores_response.h"
#include "core/recovery/undo/entry_accept.h"
#include "tools/kraft-admin/undo/history.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/topics/impact_facts.h"

struct selection {
    struct history history;
    const struct entry *entries[ARGS_OPTIONS_MAX];
    size_t count;
};

// An entry that has changed since its id was printed is taken only where somebody sees it first.
static int select_entries(struct admin *a, struct selection *s)
{
    int next = 0, given = 0;
    while (args_each(&a->args, "id", &next))
        given++;
    int status = admin_report(
        a, history_read(a, ADMIN_NEEDED, given == 1 ? args_value(&a->args, "id") : NULL, true, &s->history));
    next = 0;
    for (const char *id; status == ADMIN_OK && (id = args_each(&a->args, "id", &next)) != NULL;) {
        const struct entry *e;
        if ((status = history_find(a, &s->history, id, &e)) != ADMIN_OK)
            break;
        if (strcmp(e->id, id) != 0 && !impact_report_is_wanted(a))
            return admin_refused(a,
                                 "nothing was accepted: entry %s is %s now, and may have more than you have "
                                 "seen; 'kraft-admin history %s' shows it",
                                 id, e->id, e->id);
        size_t at = 0;
        while (at < s->count && s->entries[at] != e)
            at++;
        s->entries[at] = e;
        s->count += at == s->count;
    }
    return status;
}

static json_t *assess(struct admin *a, const struct entry *e)
{
    json_t *row = history_entry_json(a, e, true);
    bool is_kept = e->event && entry_can_be_undone(e);
    if (!impact_report_is_wanted(a))
        return row;
    impact_report_add(a,
                      &(struct impact_change){is_kept ? IMPACT_ACCEPT_KEPT : IMPACT_ACCEPT, slice_str(e->id),
                                              .amount = e->bytes},
                      NULL);
    if (entry_holds_cleanup(e))
        impact_of_resuming(a, arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(e->parts->topic)));
    return row;
}

static int send_step(struct admin *a, const struct entry *e, const struct accept_step *step)
{
    union {
        struct kp_alter_history_response history;
        struct kp_confirm_losses_response losses;
        struct kp_confirm_restores_response restores;
        struct kp_manage_set_aside_response aside;
    } response;
    struct accept_failure failure;
    for (enum accept_outcome outcome = ACCEPT_AGAIN; outcome == ACCEPT_AGAIN;) {
        int rc =
            step->broker < 0 ? 0 : admin_call_node(a, step->broker, step->api, -1, step->request, &response);
        int status =
            step->broker < 0
                ? admin_report(a, admin_call_controller(a, ADMIN_NEEDED, step->api, step->request, &response))
                : ADMIN_OK;
        if (rc != 0 || status != ADMIN_OK)
            return rc ? admin_failed(a, rc) : status;
        outcome = entry_accept_judge(step, &response, &failure);
    }
    if (failure.error == KE_NONE)
        return ADMIN_OK;
    return admin_report(a, history_refusal(a, e, failure.error, failure.message));
}

static int accept_entry(struct admin *a, const struct history *h, const struct entry *e, bool dry_run)
{
    int32_t count = 0;
    if (dry_run)
        return e->event ? send_step(a, e, entry_accept_trial(e, &a->arena)) : ADMIN_OK;
    const struct accept_step *steps = entry_accept_steps(e, &h->facts, &a->arena, &count);
    int status = ADMIN_OK;
    for (int32_t i = 0; status == ADMIN_OK && i < count; i++)
        status = send_step(a, e, &steps[i]);
    return status;
}

static void warn_of_gap(struct admin *a, const struct selection *s)
{
    bool has_event = false, has_other = false;
    for (size_t i = 0; s->history.gap && i < s->count; i++) {
        has_event |= s->entries[i]->event != NULL;
        has_other |= s->entries[i]->parts_count > 0;
    }
    if (has_other)
        (void)admin_refused(a,
                            "warning: %s. What it has set aside is not erased, and may have lost records; "
                            "the history will list that",
                            s->history.gap);
    else if (has_event)
        (void)admin_refused(a, "warning: %s. It erases its part when it is back", s->history.gap);
}

static bool agrees(struct admin *a, const json_t *rows)
{
    if (!admin_may_ask(a))
        return true;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        history_print_entry(json_array_get(rows, i), stderr);
        (void)fputc('\n', stderr);
    }
    impact_report_print(a, stderr);
    return admin_confirm(a, "this is final.");
}

int history_accept(struct admin *a)
{
    static const struct view view = {.line = "{dry_run?would accept:accepted} entry {id}: {what}"};
    struct selection s = {0};
    bool dry_run = args_flag(&a->args, "dry-run");
    int status = admin_need(a, "id") ? select_entries(a, &s) : ADMIN_USAGE;
    if (status != ADMIN_OK)
        return status;
    json_t *rows = json_array(), *done = json_array();
    for (size_t i = 0; i < s.count; i++)
        json_array_append_new(rows, assess(a, s.entries[i]));
    warn_of_gap(a, &s);
    if (!dry_run && !agrees(a, rows))
        status = admin_refused(a, "nothing was accepted");
    for (size_t i = 0; status == ADMIN_OK && i < s.count; i++) {
        json_t *row = json_array_get(rows, i);
        (void)json_object_del(row, "next");
        (void)json_object_set_new(row, "dry_run", json_boolean(dry_run));
        if ((status = accept_entry(a, &s.history, s.entries[i], dry_run)) == ADMIN_OK)
            json_array_append(done, row);
    }
    json_t *answer =
        json_pack("{s:O, s:o}", "entries", done, "missing", admin_text(slice_str(s.history.gap)));
    if (a->json)
        (void)admin_print_json(json_incref(impact_report_attach(a, answer)));
    else
        view_print(&view, done, stdout);
    json_decref(answer);
    json_decref(rows);
    json_decref(done);
    return status;
}
