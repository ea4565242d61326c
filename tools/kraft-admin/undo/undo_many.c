// SPDX-License-Identifier: Apache-2.0
// kraft-admin undo of several entries: chooses and orders them, shows that plan, and carries it out.
//
// The plan has rounds, whose undos run together. Deleted topics come back first, since the other entries may
// concern them. The entries of one topic or group then follow from the newest to the oldest.
#include "core/base/hmap.h"
#include "core/base/time_text.h"
#include "core/metadata/topic_name.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/undo/history.h"
#include "core/controller/backup/controller_schedules.h"

#define SUFFIX_BYTES 30 // of "-undone-ID"

enum step_state { STEP_PLANNED, STEP_SKIPPED, STEP_REFUSED, STEP_BEGUN, STEP_FAILED, STEP_UNDONE };

struct step {
    struct event_undo undo;
    enum step_state state;
    int32_t round;
    const struct step *after; // the newer entry of its topic or group; NULL none
    const char *text;         // what the plan says, and later what has happened
};

struct plan {
    struct history history;
    struct step *steps; // newest first
    size_t count;
    int32_t rounds;
    bool is_by_time;
};

static bool is_of_type(const struct entry *e, enum event_type type)
{
    return e->event && slice_equal_str(e->event->type, event_type_name(type));
}

// ---- choosing

// Routine trims go on without a record of each, so any time after the entry's first may have had one.
static time_ms last_time_of(const struct entry *e)
{
    if (is_of_type(e, EVENT_RECORDS_REMOVED) && e->event->is_routine && entry_is_in_state(e, EVENT_KEPT))
        return INT64_MAX;
    return e->event && e->event->joined_ms > e->time ? e->event->joined_ms : e->time;
}

static bool has_removed_something(const struct entry *e)
{
    bool has_loss = false;
    for (int32_t i = 0; i < e->parts_count; i++)
        has_loss |= entry_part_has_loss(&e->parts[i]);
    return (e->event && !slice_equal_str(e->event->type, SCHEDULE_ENTRY_TYPE)) || has_loss ||
           entry_can_be_undone(e);
}

static int choose_by_time(struct admin *a, const struct history *h, bool *chosen)
{
    const char *until = args_value(&a->args, "until");
    int64_t since_ms = 0, until_ms = INT64_MAX, now = group_wall_ms();
    if (!time_text_moment(args_value(&a->args, "since"), now, &since_ms) ||
        (until && !time_text_moment(until, now, &until_ms)))
        return admin_usage(a, "--since and --until take " TIME_TEXT_EXAMPLES);
    for (int32_t i = 0; i < h->count; i++) {
        const struct entry *e = &h->entries[i];
        chosen[i] = last_time_of(e) >= since_ms && e->time < until_ms && has_removed_something(e);
    }
    return ADMIN_OK;
}

static int choose_by_id(struct admin *a, const struct history *h, bool *chosen)
{
    int next = 0;
    for (const char *id; (id = args_each(&a->args, "id", &next)) != NULL;) {
        const struct entry *e;
        int status = history_find(a, h, id, &e);
        if (status != ADMIN_OK)
            return status;
        if (!e->event)
            return admin_refused(a, "nothing was undone: entry %s sends records again, so undo it alone", id);
        chosen[e - h->entries] = true;
    }
    return ADMIN_OK;
}

static void skip(struct step *s, const char *why)
{
    s->state = STEP_SKIPPED;
    s->text = why;
}

static int choose(struct admin *a, struct plan *p)
{
    const struct history *h = &p->history;
    bool *chosen = arena_zalloc(&a->arena, (size_t)h->count + 1);
    int status = (p->is_by_time ? choose_by_time : choose_by_id)(a, h, chosen);
    p->steps = arena_zalloc(&a->arena, ((size_t)h->count + 1) * sizeof *p->steps);
    for (const struct entry *e = h->entries; e < h->entries + h->count; e++) {
        if (!chosen[e - h->entries])
            continue;
        struct step *s = &p->steps[p->count++];
        s->undo.entry = e;
        if (!e->event && !entry_can_be_undone(e))
            skip(s, "skipped: no broker has its records");
        else if (!e->event)
            skip(s, "skipped: it sends records again, so undo it alone");
        else if (p->is_by_time && entry_is_in_state(e, EVENT_UNDONE))
            skip(s, "skipped: it was undone earlier");
        else if (p->is_by_time && e->event->is_routine && is_of_type(e, EVENT_OFFSETS_CHANGED))
            skip(s, "skipped: the records at these offsets are gone");
        else if (p->is_by_time && e->event->is_routine)
            skip(s, "skipped: routine trims are undone only by their ID, with any mistake among them");
    }
    if (status == ADMIN_OK && p->count == 0)
        return admin_refused(a, "the history has no entry of that time; 'kraft-admin history' lists them");
    return status;
}

// ---- planning

static bool has_its_name(const struct entry *e)
{
    return slice_equal(e->event->new_topic, e->event->subject) && !e->event->is_deleted;
}

// Of several deletions of a name, the oldest with records gets it back, unless another has it already.
static int claim_of(const struct entry *e)
{
    if (has_its_name(e))
        return 3;
    return entry_can_be_undone(e) ? 1 + (e->bytes != 0) : 0;
}

static void share_names(struct admin *a, struct plan *p)
{
    struct hmap owners;
    hmap_init_for_peers(&owners, HMAP_SLICE);
    for (struct step *s = p->steps; s < p->steps + p->count; s++) {
        const struct entry *e = s->undo.entry;
        if (!is_of_type(e, EVENT_TOPIC_DELETED))
            continue;
        const struct step *newer = hmap_get(&owners, e->event->subject);
        if (!newer || claim_of(e) >= claim_of(newer->undo.entry))
            (void)hmap_put(&owners, e->event->subject, s);
    }
    for (struct step *s = p->steps; s < p->steps + p->count; s++) {
        const struct entry *e = s->undo.entry;
        if (!is_of_type(e, EVENT_TOPIC_DELETED) || !entry_can_be_undone(e) ||
            hmap_get(&owners, e->event->subject) == s)
            continue;
        struct slice stem = e->event->subject;
        stem.len =
            stem.len < TOPIC_NAME_BYTES_MAX - SUFFIX_BYTES ? stem.len : TOPIC_NAME_BYTES_MAX - SUFFIX_BYTES;
        if (e->bytes == 0)
            skip(s, "skipped: it had no record, and another entry gets its name");
        else
            s->undo.name = arena_printf(&a->arena, SLICE_FMT "-undone-%s", SLICE_ARG(stem), e->id);
    }
    hmap_fini(&owners);
}

static void assign_rounds(struct admin *a, struct plan *p)
{
    struct hmap newer;
    hmap_init_for_peers(&newer, HMAP_SLICE);
    p->rounds = 1;
    for (struct step *s = p->steps; s < p->steps + p->count; s++) {
        const listed_event *event = s->undo.entry->event;
        if (s->state == STEP_SKIPPED || is_of_type(s->undo.entry, EVENT_TOPIC_DELETED))
            continue;
        const char *key = arena_printf(&a->arena, SLICE_FMT " " SLICE_FMT, SLICE_ARG(event->type),
                                       SLICE_ARG(event->subject));
        s->after = hmap_put(&newer, slice_str(key), s);
        s->round = s->after ? s->after->round + 1 : 1;
        p->rounds = s->round < p->rounds ? p->rounds : s->round + 1;
    }
    hmap_fini(&newer);
}

static bool is_standing_deletion(const struct entry *e)
{
    return is_of_type(e, EVENT_TOPIC_DELETED) && !entry_is_in_state(e, EVENT_UNDONE);
}

// Whether topics were deleted after this step's entry, and the plan brings all of them back first. The steps
// before this one are newer, and have been tried.
static bool follows_its_topics(const struct plan *p, const struct step *s)
{
    int32_t deleted = 0, planned = 0;
    for (const struct entry *e = p->history.entries; e < s->undo.entry; e++)
        deleted += is_standing_deletion(e);
    for (const struct step *newer = p->steps; newer < s; newer++)
        planned += is_standing_deletion(newer->undo.entry) && newer->state != STEP_REFUSED;
    return planned > 0 && planned >= deleted;
}

static void try_step(struct admin *a, const struct plan *p, struct step *s)
{
    const struct event_undo *u = &s->undo;
    struct admin_result result = s->after ? ADMIN_SUCCESS : event_undo_try(a, ADMIN_OPTIONAL, &s->undo);
    if (result.failed && u->lacks_topics && follows_its_topics(p, s)) {
        s->text = "is undone once its topics are back";
    } else if (result.failed) {
        s->state = STEP_REFUSED;
        s->text = arena_printf(&a->arena, "refused: %s", admin_reason(a, result));
    } else if (s->after) {
        s->text = arena_printf(&a->arena, "is undone after entry %s", s->after->undo.entry->id);
    } else if (!entry_can_be_undone(u->entry)) {
        s->text = "has begun already";
    } else if (u->topic.len == 0) {
        s->text = "gets its former offsets";
    } else {
        s->text = arena_printf(&a->arena, "comes back as " SLICE_FMT "%s", SLICE_ARG(u->topic),
                               uuid_is_zero(u->replaces) ? "" : ", in place of an empty topic");
    }
}

// ---- carrying it out

static size_t count_in(const struct plan *p, enum step_state state)
{
    size_t count = 0;
    for (size_t i = 0; i < p->count; i++)
        count += p->steps[i].state == state;
    return count;
}

static bool has_earlier_undo(const struct plan *p)
{
    for (const struct step *s = p->steps; s < p->steps + p->count; s++)
        if (s->undo.entry->event && entry_is_in_state(s->undo.entry, EVENT_UNDONE))
            return true;
    return false;
}

static void conclude(struct admin *a, struct step *s, struct admin_result result, enum step_state next)
{
    s->state = admin_report(a, result) == ADMIN_OK ? next : STEP_FAILED;
    struct slice text = result.failed ? slice_str(admin_reason(a, result)) : s->undo.outcome;
    s->text = text.len > 0 ? arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(text)) : "";
}

// A refused step is asked for again, since an earlier round may have cleared its way. The oldest offsets of a
// group must be written last, so they wait for the newer ones.
static void run_round(struct admin *a, struct plan *p, int32_t round)
{
    for (struct step *s = p->steps; s < p->steps + p->count; s++) {
        if (s->round != round || s->state == STEP_SKIPPED)
            continue;
        bool must_wait =
            s->after && s->after->state != STEP_UNDONE && is_of_type(s->undo.entry, EVENT_OFFSETS_CHANGED);
        struct admin_result result = must_wait
                                         ? admin_failure(a, "entry %s is not undone: it comes after entry %s",
                                                         s->undo.entry->id, s->after->undo.entry->id)
                                         : event_undo_begin(a, &s->undo);
        conclude(a, s, result, STEP_BEGUN);
    }
    struct event_undo **begun = arena_alloc(&a->arena, p->count * sizeof(struct event_undo *));
    size_t count = 0;
    for (struct step *s = p->steps; s < p->steps + p->count; s++)
        if (s->state == STEP_BEGUN)
            begun[count++] = &s->undo;
    event_undos_wait(a, begun, count);
    for (struct step *s = p->steps; s < p->steps + p->count; s++)
        if (s->state == STEP_BEGUN)
            conclude(a, s, s->undo.waited, STEP_UNDONE);
}

static int run(struct admin *a, struct plan *p)
{
    struct event_undo **undone = arena_alloc(&a->arena, p->count * sizeof(struct event_undo *));
    size_t count = 0;
    for (int32_t round = 0; round < p->rounds; round++)
        run_round(a, p, round);
    for (struct step *s = p->steps; s < p->steps + p->count; s++)
        if (s->state == STEP_UNDONE)
            undone[count++] = &s->undo;
    event_undos_name_drained_dirs(a, undone, count);
    return event_undos_check_namesakes(a, undone, count);
}

// With `only_undone`, the others are left out.
static json_t *rows_of(struct admin *a, const struct plan *p, bool only_undone)
{
    static const char *const names[] = {"planned", "skipped", "refused", "begun", "failed", "undone"};
    json_t *rows = json_array();
    for (const struct step *s = p->steps; s < p->steps + p->count; s++)
        if (!only_undone || s->state == STEP_UNDONE)
            json_array_append_new(rows,
                                  json_pack("{s:s, s:o, s:s, s:o, s:o}", "id", s->undo.entry->id, "what",
                                            admin_text(entry_text_of(s->undo.entry, &a->arena).what),
                                            "result", names[s->state], "topic", admin_text(s->undo.topic),
                                            "outcome", admin_text(slice_str(s->text))));
    return rows;
}

static void print_rows(const struct view *view, json_t *rows, FILE *out)
{
    view_print(view, rows, out);
    (void)fflush(out);
    json_decref(rows);
}

int history_undo_many(struct admin *a)
{
    static const struct view table = {.columns = {{"ID", "{id}"}, {"WHAT", "{what}"}, {"PLAN", "{outcome}"}}};
    static const struct view line = {.line = "Undid entry {id}. {outcome}"};
    struct plan p = {.is_by_time = args_value(&a->args, "since") != NULL};
    bool dry_run = args_flag(&a->args, "dry-run");
    int status = admin_report(a, history_read(a, ADMIN_NEEDED, NULL, true, &p.history));
    if (status != ADMIN_OK || (status = choose(a, &p)) != ADMIN_OK)
        return status;
    share_names(a, &p);
    assign_rounds(a, &p);
    for (struct step *s = p.steps; s < p.steps + p.count; s++)
        if (s->state == STEP_PLANNED)
            try_step(a, &p, s);
    size_t wanted = p.count - count_in(&p, STEP_SKIPPED);
    bool asks = !dry_run && wanted > 0 && admin_may_ask(a);
    if (asks || !a->json)
        print_rows(&table, rows_of(a, &p, false), asks ? stderr : stdout);
    if (asks &&
        !admin_confirm(a, "this undoes %zu of these %zu entries%s.", count_in(&p, STEP_PLANNED), p.count,
                       count_in(&p, STEP_REFUSED) > 0 ? ", and each refused one whose way that clears" : ""))
        return admin_refused(a, "nothing was undone");
    if (!dry_run)
        status = run(a, &p);
    if (a->json)
        (void)admin_print_json(json_pack("{s:b, s:o}", "dry_run", dry_run, "entries", rows_of(a, &p, false)));
    else
        print_rows(&line, rows_of(a, &p, true), stdout);
    size_t failed = count_in(&p, dry_run ? STEP_REFUSED : STEP_FAILED);
    if (failed > 0)
        return admin_refused(a, "%zu of %zu entries %s undone", failed, wanted,
                             dry_run ? "would not be" : "are not");
    if (wanted == 0 && !has_earlier_undo(&p))
        return admin_refused(a, "nothing was undone: each entry of that time is skipped");
    return status;
}
