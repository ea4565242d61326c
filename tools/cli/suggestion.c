// SPDX-License-Identifier: Apache-2.0
// Compares typed words with the names of a program's commands and with their aliases.
#include "tools/cli/suggestion.h"

#include <stdio.h>
#include <string.h>

#include "core/base/spelling.h"

#define NAME_BYTES 100

// Verbs that other tools use for the same thing, the likeliest first.
static const char *const synonyms[][10] = {
    {"describe", "list", "status", "get", "show", "info", "ls", "view"},
    {"create", "add", "set", "new"},
    {"alter", "set", "update", "edit", "modify", "change"},
    {"delete", "remove", "rm", "del", "drop"}};

// Whether the name begins with this noun, which may be typed in the singular.
static bool has_noun(const char *name, const char *noun)
{
    size_t len = strcspn(name, " "), given = strlen(noun);
    return given > 0 && strncmp(name, noun, given) == 0 &&
           (given == len || (given + 1 == len && name[given] == 's'));
}

static const char *find_command(const struct args_program *p, const char *noun, const char *verb)
{
    for (const struct args_command *const *c = p->commands; *c; c++) {
        const char *space = strchr((*c)->name, ' ');
        if (has_noun((*c)->name, noun) && (!verb || (space && strcmp(space + 1, verb) == 0)))
            return (*c)->name;
    }
    return NULL;
}

static const char *synonymous_command(const struct args_program *p, const char *noun, const char *verb)
{
    const char *meant = find_command(p, noun, verb);
    for (size_t i = 0; i < sizeof synonyms / sizeof *synonyms; i++) {
        bool applies = false;
        for (const char *const *word = synonyms[i]; *word; word++)
            applies |= strcmp(*word, verb) == 0;
        for (const char *const *word = synonyms[i]; applies && !meant && *word; word++)
            meant = find_command(p, noun, *word);
    }
    return meant;
}

// A noun that exists was not mistyped, so only its own commands are candidates.
static const char *nearest_command(const struct args_program *p, const char *first, const char *second)
{
    bool noun_exists = find_command(p, first, NULL) != NULL;
    const char *meant = synonymous_command(p, first, second);
    if (meant)
        return meant;
    char typed[NAME_BYTES];
    (void)snprintf(typed, sizeof typed, "%s%s%s", first, *second ? " " : "", second);
    struct spelling nearest = {.typed = slice_str(typed)};
    for (const struct args_command *const *c = p->commands; *c; c++)
        if ((!noun_exists || has_noun((*c)->name, first)) && spelling_offer(&nearest, (*c)->name))
            meant = (*c)->name;
    for (const struct args_alias *alias = p->aliases; alias && alias->typed; alias++)
        if (!alias->option && (!noun_exists || has_noun(alias->typed, first)) &&
            spelling_offer(&nearest, alias->typed))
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
