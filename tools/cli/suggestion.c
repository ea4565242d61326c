// SPDX-License-Identifier: Apache-2.0
// Compares typed words with the names of a program's commands and with their aliases.
#include "tools/cli/suggestion.h"

#include <stdio.h>

#include "core/base/spelling.h"

#define NAME_BYTES 100

static const char *nearest_command(const struct args_program *p, const char *first, const char *second)
{
    char typed[NAME_BYTES];
    (void)snprintf(typed, sizeof typed, "%s%s%s", first, *second ? " " : "", second);
    struct spelling nearest = {.typed = slice_str(typed)};
    const char *meant = NULL;
    for (const struct args_command *const *c = p->commands; *c; c++)
        if (spelling_offer(&nearest, (*c)->name))
            meant = (*c)->name;
    for (const struct args_alias *alias = p->aliases; alias && alias->typed; alias++)
        if (!alias->option && spelling_offer(&nearest, alias->typed))
            meant = alias->command;
    return meant;
}

// Returns the name of a command whose first word is close to `typed`.
static const char *nearest_noun(const struct args_program *p, const char *typed)
{
    struct spelling nearest = {.typed = slice_str(typed)};
    const char *meant = NULL;
    for (const struct args_command *const *c = p->commands; *c; c++) {
        char noun[NAME_BYTES];
        (void)snprintf(noun, sizeof noun, "%.*s", (int)strcspn((*c)->name, " "), (*c)->name);
        if (spelling_offer(&nearest, noun))
            meant = (*c)->name;
    }
    return meant && nearest.edits > 0 && strncmp(meant, typed, strlen(typed)) != 0 ? meant : NULL;
}

struct suggestion suggest_command(const struct args_program *p, const char *first, const char *second)
{
    struct suggestion out = {0};
    const char *meant = nearest_command(p, first, second);
    if (!meant && *second)
        meant =
            nearest_command(p, second, first); // NOLINT(readability-suspicious-call-argument): `list topics`
    size_t len = meant ? strlen(meant) : 0;
    if (!meant && (meant = nearest_noun(p, first)))
        len = strcspn(meant, " ");
    if (meant) {
        (void)snprintf(out.text, sizeof out.text, "; did you mean '%.*s'?", (int)len, meant);
        out.command = meant;
    }
    return out;
}
