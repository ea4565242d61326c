// SPDX-License-Identifier: Apache-2.0
// kraft-admin history, and the options of undo and accept.
#include "core/controller/undo/history.h"
#include "core/metadata/formatted_defaults.h"
#include "tools/kraft-admin/undo/history.h"
#include "tools/kraft-admin/mirror/mirror.h"

#include <unistd.h>

static void print_next_step(const json_t *row)
{
    static const struct view view = {.line = "{text}"};
    const char *text = json_string_value(json_object_get(row, "next"));
    (void)putchar('\n');
    while (text && *text) { // a sentence on each line
        const char *end = strstr(text, ". ");
        size_t len = end ? (size_t)(end - text) + 1 : strlen(text);
        json_t *line = json_pack("{s:o}", "text", admin_text(slice_of(text, len)));
        view_print(&view, line, stdout);
        json_decref(line);
        text += len + (end != NULL);
    }
}

static int show_entry(struct admin *a, const struct history *h, const char *id)
{
    const struct entry *e;
    int status = history_find(a, h, id, &e);
    if (status != ADMIN_OK)
        return status;
    json_t *row = history_entry_json(a, e, true);
    if (h->gap && !e->event)
        (void)admin_refused(a, "warning: %s, so files may be missing", h->gap);
    if (a->json)
        return admin_print_json(json_pack("[o]", row));
    history_print_entry(row, stdout);
    print_next_step(row);
    json_decref(row);
    return ADMIN_OK;
}

static int list(struct admin *a)
{
    static const struct view table = {.empty = "the history is empty",
                                      .columns = {{"ID", "{id}"},
                                                  {"TIME", "{time|-}"},
                                                  {TABLE_VITAL "WHAT", "{what}"},
                                                  {"BY", "{by|-}"},
                                                  {"UNDO", "{undo}"},
                                                  {"KEPT", "{bytes/size}"}}};
    if (args_value(&a->args, "since") || args_value(&a->args, "until"))
        return history_timeline(a);
    const char *id = args_value(&a->args, "id");
    struct history h;
    int status = admin_report(a, history_read(a, ADMIN_NEEDED, id, true, &h));
    if (status != ADMIN_OK || id)
        return status == ADMIN_OK ? show_entry(a, &h, id) : status;
    json_t *rows = json_array();
    for (int32_t i = 0; i < h.count; i++)
        json_array_append_new(rows, history_entry_json(a, &h.entries[i], false));
    status = admin_print(a, rows, &table);
    if (h.gap)
        (void)admin_refused(a, "warning: %s, so files that were set aside may be missing", h.gap);
    if (h.facts.events.undo_ms == 0 && !a->json)
        (void)printf("Deletions, trims and resets are not kept: %s.\n",
                     h.has_events ? UNDO_TIME_KEY " is 0, or not every node knows it"
                                  : "the cluster's release keeps none");
    if (!a->json && isatty(STDOUT_FILENO))
        (void)puts("For all changes, such as configs, users and restarts: kraft-admin history --since 12h");
    return status;
}

static const struct args_option list_options[] = {
    {"id", "ID", "show this entry with its partitions, its files and its next step"},
    {"since", "TIME", "list all changes from this time on, such as 12h: configs, topics, access and nodes"},
    {"until", "TIME", "list all changes before this time"},
    {0}};
static const struct args_option undo_options[] = {
    {"id", "ID", "the entry; repeatable"},
    {"since", "TIME", "all deletions, trims, retentions and resets from this time on, such as 15m"},
    {"until", "TIME", "with --since: only those before this time"},
    {"as", "NAME", "the name of the topic that comes back, for one entry"},
    MIRROR_SOURCE_OPTIONS,
    {0}};
static const struct args_option accept_options[] = {{"id", "ID", "the entry; repeatable"}, {0}};

const struct admin_verb history_verbs[] = {
    {{.name = "history",
      .flags = ADMIN_TABLES,
      .positional = "[ID]",
      .purpose = "list the history of deletions and losses; with --since, all changes",
      .options = list_options,
      .example = "kraft-admin history\nkraft-admin history 412\nkraft-admin history --since 12h"},
     list},
    {{.name = "undo",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "[ID...]",
      .purpose = "bring back the topics, records or offsets that the history lists",
      .options = undo_options,
      .details =
          "It exits with 0 only when all is back. If --timeout passes first, the cluster goes on, and "
          "the same command waits again. "
          "A deleted topic replaces a namesake that never had a record. For several entries it shows a plan, "
          "and asks at a terminal. "
          "Records that were set aside pass through this machine and its $TMPDIR, and arrive behind "
          "newer ones; "
          "a second run sends none twice. The tails of a failback go to the source of the mirror here.",
      .example = "kraft-admin undo 412 --as orders-old\nkraft-admin undo --since 15m --dry-run"},
     history_undo},
    {{.name = "accept",
      .flags = ADMIN_CHANGES,
      .positional = "ID...",
      .purpose = "make events in the history final, and erase the data kept for undo",
      .options = accept_options,
      .details =
          "The letters at the end of an id change when its entry does, and the former id is then refused. "
          "Accepting a restore lets retention run again.",
      .example = "kraft-admin accept 412 --dry-run"},
     history_accept},
    {.run = NULL},
};
