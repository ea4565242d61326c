// SPDX-License-Identifier: Apache-2.0
// The sentences of the history: what has happened, and the next step.
#include "core/recovery/undo/entry_text.h"

#include "core/base/strbuf.h"
#include "core/base/unit_text.h"
#include "core/controller/backup/controller_schedules.h"
#include "core/controller/undo/history.h"
#include "core/controller/loss/losses.h"
#include "core/controller/loss/restores.h"

static const char *const type_names[] = {
    [ENTRY_LOSS] = "records_lost",  [ENTRY_GIVEN_UP] = "records_lost", [ENTRY_RESTORE] = "restore",
    [ENTRY_TAIL] = "failback",      [ENTRY_RECOPIED] = "set_aside",    [ENTRY_CUT] = "set_aside",
    [ENTRY_REPLACED] = "set_aside", [ENTRY_UNUSED] = "set_aside",      [ENTRY_STRAY] = "set_aside",
    [ENTRY_NEW_DISK] = "new_disk"};

static const struct cause_text {
    const char *cause;
    const char *circumstance; // of the whole entry
    const char *of_broker;    // follows "broker N"
} causes[] = {
    {LOSS_UNCLEAN_ELECTION, "in an unclean election", "became the leader without being in sync"},
    {LOSS_UNCLEAN_SHUTDOWN, "in a crash", "crashed before it was known to have synced all"},
    {LOSS_LOG_LOST, "with a log that is gone or shorter", "came back with less of the log"},
    {LOSS_TRUNCATED, "at a change of leader", "had committed records that the leader lacks"},
    {LOSS_UNKNOWN_OUTCOME, "with the outcome of a transaction",
     "has aborted a transaction whose outcome no coordinator knows"},
    {LOSS_GIVEN_UP, "to damage that was given up", "led when damaged records were given up"},
    {NULL, "for a cause that this release does not know", "has reported a loss"},
};

static const char *const of_restoring_broker[RESTORE_STATES] = {
    [RESTORE_HELD] = "has brought the copy that is in use",
    [RESTORE_WAITING] = "has a copy that is used only if no other replica keeps the log",
    [RESTORE_REPLACED] = "has yet to fetch the restored log",
    [RESTORE_SET_ASIDE] = "has set its copy aside, because another replica kept the log",
};

static const struct cause_text *text_of(const listed_loss *loss)
{
    const struct cause_text *t = causes;
    while (t->cause && !slice_equal_str(loss->cause, t->cause))
        t++;
    return t;
}

static const char *take(struct strbuf *text, struct arena *arena)
{
    const char *copy = arena_printf(arena, "%s", strbuf_text(text));
    strbuf_fini(text);
    return copy;
}

static bool has_restore(const struct entry *e, enum restore_state state)
{
    for (int32_t i = 0; i < e->parts_count; i++)
        for (int32_t k = 0; k < e->parts[i].restores_count; k++)
            if (slice_equal_str(e->parts[i].restores[k].state, restore_state_name(state)))
                return true;
    return false;
}

bool entry_holds_cleanup(const struct entry *e)
{
    return has_restore(e, RESTORE_HELD);
}

static bool has_committed_files(const struct entry *e)
{
    for (int32_t i = 0; i < e->parts_count; i++)
        for (int32_t k = 0; k < e->parts[i].files_count; k++)
            if (e->parts[i].files[k].reason == ASIDE_COMMITTED ||
                e->parts[i].files[k].reason == ASIDE_DAMAGED)
                return true;
    return false;
}

// When the last of its files expires; -1 if one of them stays, or if there is none.
static time_ms end_of_files(const struct entry *e)
{
    time_ms last = -1;
    for (int32_t i = 0; i < e->parts_count; i++) {
        for (int32_t k = 0; k < e->parts[i].files_count; k++) {
            time_ms until = e->parts[i].files[k].item->until_ms;
            if (until <= 0)
                return -1;
            last = until > last ? until : last;
        }
    }
    return last;
}

static bool was_never_acknowledged(const struct entry *e)
{
    return e->type == ENTRY_CUT && end_of_files(e) >= 0;
}

// The first loss that is certain; NULL if there is none.
static const listed_loss *first_loss(const struct entry *e)
{
    const listed_loss *first = NULL;
    for (int32_t i = 0; i < e->parts_count; i++) {
        for (int32_t k = 0; k < e->parts[i].losses_count; k++) {
            const listed_loss *loss = &e->parts[i].losses[k];
            if (!loss_is_only_possible(loss->cause, loss->to_offset) && (!first || loss->id < first->id))
                first = loss;
        }
    }
    return first;
}

// "orders-0", "3 partitions of orders" or "58 partitions of 4 topics".
static const char *name_partitions(const struct entry *e, bool only_lossy, struct arena *arena)
{
    const struct entry_part *last = NULL;
    int64_t partitions = 0, topics = 0;
    for (int32_t i = 0; i < e->parts_count; i++) {
        const struct entry_part *p = &e->parts[i];
        if (only_lossy && !entry_part_has_loss(p))
            continue;
        bool is_new_topic = !last || !slice_equal(last->topic, p->topic);
        topics += is_new_topic;
        partitions += is_new_topic || last->index != p->index;
        last = p;
    }
    if (partitions == 1)
        return arena_printf(arena, SLICE_FMT "-%d", SLICE_ARG(last->topic), last->index);
    if (topics == 1)
        return arena_printf(arena, "%lld partitions of " SLICE_FMT, (long long)partitions,
                            SLICE_ARG(last->topic));
    return arena_printf(arena, "%lld partitions of %lld topics", (long long)partitions, (long long)topics);
}

// Records are counted by their offsets.
static const char *tell_amount(const struct entry *e, struct arena *arena)
{
    int64_t records = 0;
    for (int32_t i = 0; i < e->parts_count; i++) {
        log_offset from, to;
        entry_part_offsets(&e->parts[i], &from, &to);
        if (from >= 0 && to > from && to - from < INT64_MAX - records)
            records += to - from;
    }
    return records > 0 ? arena_printf(arena, "lost at least %s", units_count(records, "record").text)
                       : "may have lost records";
}

static const char *tell_restore(const struct entry *e, struct arena *arena)
{
    struct slice topic = e->parts->topic;
    if (!entry_holds_cleanup(e))
        return arena_printf(arena, "a copy of " SLICE_FMT " was put back, but %s", SLICE_ARG(topic),
                            has_restore(e, RESTORE_SET_ASIDE) ? "was not used" : "waits for a broker");
    if (!first_loss(e))
        return arena_printf(arena, SLICE_FMT " was restored from a copy", SLICE_ARG(topic));
    return arena_printf(arena, SLICE_FMT " was restored from a copy, and %s", SLICE_ARG(topic),
                        tell_amount(e, arena));
}

static const char *tell(const struct entry *e, struct arena *arena)
{
    const listed_loss *loss = first_loss(e);
    const char *where = name_partitions(e, loss != NULL, arena);
    switch (e->type) {
    case ENTRY_LOSS:
    case ENTRY_GIVEN_UP:
        if (!loss)
            return arena_printf(arena, "%s may have lost unsynced records in a crash", where);
        return arena_printf(arena, "%s %s %s", where, tell_amount(e, arena), text_of(loss)->circumstance);
    case ENTRY_RESTORE:
        return tell_restore(e, arena);
    case ENTRY_TAIL:
        return arena_printf(arena, "a failback cut records off %s", where);
    case ENTRY_RECOPIED:
        return arena_printf(arena, "a mirror copied %s anew", where);
    case ENTRY_CUT:
        if (was_never_acknowledged(e))
            return arena_printf(arena, "no loss: unacknowledged writes were cut off %s", where);
        return arena_printf(arena, "%s were cut off %s",
                            has_committed_files(e) ? "committed records" : "unfinished writes", where);
    case ENTRY_REPLACED:
        return arena_printf(arena, "a replica of %s copied its log anew", where);
    case ENTRY_STRAY:
        return arena_printf(arena, "broker %d keeps former replicas of %s", e->broker, where);
    case ENTRY_NEW_DISK:
        return arena_printf(arena, "broker %d found a new disk at " SLICE_FMT, e->broker,
                            SLICE_ARG(e->dir->path));
    default:
        return arena_printf(arena, "files that were put into %s were not used", where);
    }
}

// ---- the next step

// What comes before undo and accept. It ends with a space.
static const char *first_advice(const struct entry *e)
{
    switch (e->type) {
    case ENTRY_LOSS:
        if (!first_loss(e))
            return "Nothing shows that a record is missing, and the warning ends by itself after a day. ";
        if (!entry_can_be_undone(e))
            return "No running broker can bring the records back, but a replica that is down or a disk that "
                   "was "
                   "unmounted or swapped may have them: start it or put it back. Tell the owners of the "
                   "topics. ";
        return "Start every replica, and bring back any disk that was unmounted or swapped: it may have more "
               "of the records. Tell the owners of the topics. ";
    case ENTRY_RESTORE:
        if (has_restore(e, RESTORE_WAITING) || has_restore(e, RESTORE_REPLACED))
            return "Start every replica of the topic. ";
        if (has_restore(e, RESTORE_SET_ASIDE))
            return "To use the copy, stop all brokers of the partition and put the same copy on each. ";
        return "Nothing expires from the topic for now. Move back the groups that 'kraft-admin health' "
               "lists. ";
    case ENTRY_CUT:
        return has_committed_files(e)
                   ? ""
                   : "Nothing shows that a producer had an acknowledgement for them, so you need not act. "
                     "The "
                     "files stay because that cannot be ruled out, for example with acks=1. ";
    case ENTRY_REPLACED:
        return "The leader has these offsets, and the files go first when room is short, so you need not "
               "act. ";
    case ENTRY_RECOPIED:
        return "The old files may have records that the source has lost; see "
               "docs/reference/mirror-reference.md. ";
    case ENTRY_UNUSED:
        return "To restore a backup, stop all brokers of the partition and copy it in again. ";
    case ENTRY_STRAY:
        return "One goes by itself once it is known to be no last copy. ";
    case ENTRY_NEW_DISK:
        return "If the former disk is only unmounted, stop the broker, move the new files away, mount the "
               "disk and start the broker. ";
    default:
        return "";
    }
}

// New records take the lost offsets, so a group is beyond the log's end only for a moment.
static void advise_on_groups(const struct entry *e, struct strbuf *text)
{
    log_offset from, to;
    entry_part_offsets(e->parts, &from, &to);
    if (e->parts_count == 1 && from >= 0)
        strbuf_printf(text,
                      "A share group that had read offset %lld, or a stopped group that commits no leader "
                      "epochs, skips "
                      "the records that reuse the offsets: run 'kraft-admin groups reset-offsets GROUP "
                      "--topic=" SLICE_FMT ":%d --to-offset %lld' for it. ",
                      (long long)from, SLICE_ARG(e->parts->topic), e->parts->index, (long long)from);
    else
        strbuf_add_str(
            text, "A share group that had read lost records, or a stopped group that commits no leader "
                  "epochs, skips those that reuse their offsets: run 'kraft-admin groups reset-offsets GROUP "
                  "--topic=TOPIC:PARTITION --to-offset FIRST' for it, with the first lost offset. ");
}

// Whether it has lost a transaction's outcome, whose records are still in the log, or else records.
static bool has_loss(const struct entry *e, bool of_outcome)
{
    for (int32_t i = 0; i < e->parts_count; i++)
        for (int32_t k = 0; k < e->parts[i].losses_count; k++)
            if (slice_equal_str(e->parts[i].losses[k].cause, LOSS_UNKNOWN_OUTCOME) == of_outcome)
                return true;
    return false;
}

static const char *advise(const struct entry *e, struct arena *arena)
{
    if (was_never_acknowledged(e))
        return "These writes were never committed or acknowledged, so you need not act. The entry and its "
               "files "
               "go by themselves.";
    struct strbuf text = {0};
    strbuf_add_str(&text, first_advice(e));
    bool is_loss = e->type == ENTRY_LOSS && first_loss(e);
    if (is_loss && has_loss(e, false))
        advise_on_groups(e, &text);
    if (is_loss && has_loss(e, true))
        strbuf_add_str(
            &text, "A transaction was aborted, although it may have been committed: read its offsets with "
                   "isolation.level=read_uncommitted, and send the records again if so. ");
    if (entry_can_be_undone(e))
        strbuf_printf(&text, "'kraft-admin undo %s' sends the records that the %s behind newer ones. ", e->id,
                      e->type == ENTRY_TAIL ? "writable cluster lacks," : "logs lack,");
    else if (entry_holds_cleanup(e) && first_loss(e))
        strbuf_add_str(&text, "The directories that you moved away may have the lost records; see "
                              "docs/reference/directory-restore.md. ");
    else if (is_loss && !has_loss(e, false))
        strbuf_add_str(&text, "After that, ");
    else if (is_loss)
        strbuf_add_str(&text, "If no replica and no disk has the records, ");
    else if (e->type != ENTRY_NEW_DISK)
        strbuf_add_str(&text, "There is nothing to bring back. ");
    strbuf_printf(&text, "'kraft-admin accept %s' closes the entry%s%s.", e->id,
                  entry_holds_cleanup(e) ? " and lets retention run again" : "",
                  e->files > 0 ? ", and erases its files" : "");
    return take(&text, arena);
}

static const char *advise_on_event(const struct entry *e, struct arena *arena)
{
    if (slice_equal_str(e->event->type, SCHEDULE_ENTRY_TYPE))
        return arena_printf(
            arena,
            "The next backup that succeeds ends the entry. If you have stopped the backups on "
            "purpose, 'kraft-admin accept %s' closes it.",
            e->id);
    if (entry_can_be_undone(e))
        return arena_printf(arena,
                            "'kraft-admin undo %s' brings it back. 'kraft-admin accept %s' erases what is "
                            "kept, which otherwise goes by itself.",
                            e->id, e->id);
    if (slice_equal_str(e->event->state, event_state_name(EVENT_UNDOING)))
        return arena_printf(arena, "'kraft-admin undo %s' waits until it is back.", e->id);
    return "There is nothing more to bring back, and the entry goes by itself.";
}

static time_ms end_of_possible_losses(const struct entry *e)
{
    time_ms last = 0;
    for (int32_t i = 0; i < e->parts_count; i++)
        last = e->parts[i].time > last ? e->parts[i].time : last;
    return last < INT64_MAX - POSSIBLE_LOSS_MS ? last + POSSIBLE_LOSS_MS : -1;
}

// When an entry that is no stored event goes by itself; -1 never.
static time_ms end_of(const struct entry *e)
{
    if (e->type == ENTRY_LOSS && !first_loss(e) && e->files == 0)
        return end_of_possible_losses(e);
    return was_never_acknowledged(e) ? end_of_files(e) : -1;
}

struct entry_text entry_text_of(const struct entry *e, struct arena *arena)
{
    const listed_event *event = e->event;
    if (event)
        return (struct entry_text){event->type,      event->state, event->subject,
                                   event->principal, event->what,  advise_on_event(e, arena),
                                   event->until_ms};
    bool is_only_possible = e->type == ENTRY_LOSS && !first_loss(e);
    bool has_one_topic =
        e->parts_count > 0 && slice_equal(e->parts->topic, e->parts[e->parts_count - 1].topic);
    return (struct entry_text){.type = slice_str(is_only_possible ? "crash" : type_names[e->type]),
                               .state =
                                   slice_str(entry_can_be_undone(e) ? event_state_name(EVENT_KEPT) : "final"),
                               .subject = has_one_topic ? e->parts->topic : SLICE_NULL,
                               .by = SLICE_LIT(""),
                               .what = slice_str(tell(e, arena)),
                               .next = advise(e, arena),
                               .until = end_of(e)};
}

const char *entry_part_text(const struct entry_part *p, struct arena *arena)
{
    struct strbuf text = {0};
    for (int32_t i = 0; i < p->restores_count; i++)
        for (enum restore_state state = 0; state < RESTORE_STATES; state++)
            if (slice_equal_str(p->restores[i].state, restore_state_name(state)))
                strbuf_printf(&text, "%sbroker %d %s", text.len > 0 ? "; " : "", p->restores[i].broker_id,
                              of_restoring_broker[state]);
    for (int32_t i = 0; i < p->losses_count; i++) {
        const listed_loss *loss = &p->losses[i];
        strbuf_add_str(&text, text.len > 0 ? "; " : "");
        if (loss->broker_id >= 0)
            strbuf_printf(&text, "broker %d %s", loss->broker_id, text_of(loss)->of_broker);
        else
            strbuf_printf(&text, "records went %s", text_of(loss)->circumstance);
    }
    return take(&text, arena);
}

const char *entry_facts_gap(const struct entry_facts *facts, struct arena *arena)
{
    struct strbuf text = {0};
    for (int32_t b = 0; b < facts->brokers_count; b++) {
        const struct broker_listing *l = &facts->brokers[b];
        const char *fault = l->is_missing ? "is down or does not answer" : NULL;
        for (int32_t d = 0; d < l->aside.dirs_count; d++)
            if (l->aside.dirs[d].omitted > 0 || !slice_is_null(l->aside.dirs[d].problem))
                fault = "could not list all of its files";
        if (fault)
            strbuf_printf(&text, "%sbroker %d %s", text.len > 0 ? ", " : "", l->broker, fault);
    }
    return text.len > 0 ? take(&text, arena) : NULL;
}
