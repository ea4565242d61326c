// SPDX-License-Identifier: Apache-2.0
// kraft-admin undo: reads the options, and undoes a single entry.
#include "tools/kraft-admin/undo/history.h"

static int undo_event(struct admin *a, const struct entry *e)
{
    static const struct view repeated = {.line = "{outcome}"};
    struct event_undo u = {.entry = e, .name = args_value(&a->args, "as")};
    bool dry_run = args_flag(&a->args, "dry-run");
    const struct view view = {
        .line = dry_run ? "Would undo entry {id}. Nothing has changed yet. After the undo: {outcome}"
                        : "Undid entry {id}. {outcome}"};
    bool has_begun = !entry_can_be_undone(e) && !entry_is_in_state(e, EVENT_GONE);
    if (has_begun && (dry_run || (u.name && !slice_equal_str(e->event->new_topic, u.name))))
        return admin_refused(a, "the undo of entry %s has begun already%s" SLICE_FMT, e->id,
                             e->event->new_topic.len > 0 ? ", as the topic " : "",
                             SLICE_ARG(e->event->new_topic.len > 0 ? e->event->new_topic : SLICE_LIT("")));
    int status = dry_run ? admin_report(a, event_undo_try(a, ADMIN_NEEDED, &u))
                         : admin_report(a, event_undo_begin(a, &u));
    if (status == ADMIN_OK && !dry_run) {
        event_undos_wait(a, (struct event_undo *[]){&u}, 1);
        status = admin_report(a, u.waited);
    }
    if (status != ADMIN_OK)
        return status;
    if (dry_run && slice_equal_str(e->event->type, event_type_name(EVENT_RECORDS_REMOVED)))
        u.outcome = slice_str(arena_printf(
            &a->arena,
            SLICE_FMT " Only the undo itself shows whether the running brokers still have them all.",
            SLICE_ARG(u.outcome)));
    status = admin_print(a,
                         json_pack("{s:s, s:b, s:o, s:o}", "id", e->id, "dry_run", dry_run, "topic",
                                   admin_text(u.topic), "outcome", admin_text(u.outcome)),
                         entry_is_in_state(e, EVENT_UNDONE) ? &repeated : &view);
    if (status != ADMIN_OK || dry_run)
        return status;
    struct event_undo *undone = &u;
    event_undos_name_drained_dirs(a, &undone, 1);
    return event_undos_check_namesakes(a, &undone, 1);
}

static int count_given(struct admin *a, const char *option)
{
    int count = 0;
    for (int next = 0; args_each(&a->args, option, &next);)
        count++;
    return count;
}

int history_undo(struct admin *a)
{
    int ids = count_given(a, "id"), times = count_given(a, "since");
    if ((ids > 0) + times != 1)
        return admin_usage(a, "give the ID of each entry, or one --since TIME");
    if (count_given(a, "until") > times)
        return admin_usage(a, "give --until once, and with --since");
    if (count_given(a, "as") > (ids == 1))
        return admin_usage(a, "give --as once, and for one entry");
    if (ids != 1)
        return history_undo_many(a);
    const char *id = args_value(&a->args, "id");
    struct history h;
    const struct entry *e;
    int status = admin_report(a, history_read(a, ADMIN_NEEDED, id, false, &h));
    if (status != ADMIN_OK || (status = history_find(a, &h, id, &e)) != ADMIN_OK)
        return status;
    return e->event ? undo_event(a, e) : history_undo_files(a, &h, e);
}
