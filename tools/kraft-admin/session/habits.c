// SPDX-License-Identifier: Apache-2.0
// Defines the shared options, and gives them to the commands.
#include "tools/kraft-admin/session/habits.h"

static const struct {
    unsigned flag;
    struct args_option option;
} shared[] = {
    {ADMIN_CHANGES, {"dry-run", NULL, "say what would happen, and change nothing"}},
    {ADMIN_CHANGES, {"yes", NULL, "do not ask at a terminal"}},
    {ADMIN_CHANGES, {"execute", NULL, NULL}}, // Kafka's tools need it
    {ADMIN_TABLES, {"sort", "COLUMN", "sort the rows; -COLUMN puts the largest first"}},
    {ADMIN_TABLES, {"wide", NULL, "do not fit tables to the terminal"}},
    {ADMIN_TABLES, {"watch", NULL, "repeat until interrupted; JSON output has one document per line"}},
    {ADMIN_TABLES, {"interval", "SECONDS", "pause between two rounds of --watch (default: 2)"}},
};
#define SHARED (sizeof shared / sizeof *shared)

const struct args_command *habits_add(const struct admin_verb *v, struct arena *arena)
{
    size_t count = 0;
    while (v->command.options && v->command.options[count].name)
        count++;
    struct args_option *options = arena_zalloc(arena, (count + SHARED + 1) * sizeof *options);
    for (size_t i = 0; i < count; i++)
        options[i] = v->command.options[i];
    for (size_t i = 0; i < SHARED; i++)
        if (v->command.flags & shared[i].flag)
            options[count++] = shared[i].option;
    struct admin_verb *copy = arena_dup(arena, v, sizeof *v);
    copy->command.options = count > 0 ? options : NULL;
    return &copy->command;
}

bool habits_changes(const struct args *args)
{
    static const char *const only_looking[] = {"dry-run", "plan", "status", "check", "export"};
    for (size_t i = 0; i < sizeof only_looking / sizeof *only_looking; i++)
        if (args_flag(args, only_looking[i]))
            return false;
    return (args->command->flags & ADMIN_CHANGES) != 0;
}

static int check_doubtful_operand(struct admin *a)
{
    const char *word = a->args.doubtful_operand;
    if (!word)
        return ADMIN_OK;
    const char *operands = a->args.command->positional;
    const char *doubt =
        arena_printf(&a->arena, "the %s after --wait names one more %.*s. For a time limit, write --wait=%s.",
                     word, (int)strcspn(operands, "."), operands, word);
    if (admin_may_ask(a) && !admin_is_dry(a))
        return admin_confirm(a, "%s", doubt) ? ADMIN_OK : admin_refused(a, "nothing was changed");
    (void)admin_refused(a, "warning: %s", doubt);
    return ADMIN_OK;
}

int habits_check(struct admin *a)
{
    int64_t seconds;
    if (!args_number(&a->args, "wait", 0, INT32_MAX, 0, &seconds))
        return admin_usage(a, "%s", a->args.error);
    if (args_flag(&a->args, "watch") && habits_changes(&a->args))
        return admin_usage(a, "--watch would repeat the change; it goes with --dry-run");
    if (args_flag(&a->args, "watch") && args_flag(&a->args, "wait"))
        return admin_usage(a, "give either --watch or --wait");
    return check_doubtful_operand(a);
}
