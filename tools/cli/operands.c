// SPDX-License-Identifier: Apache-2.0
// Turns operands into options, so that a command reads `describe orders` like `describe --topic orders`.
#include "tools/cli/operands.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "core/base/assert.h"

static const struct args_option *find_option(const struct args_command *c, const char *name, size_t len)
{
    for (const struct args_option *o = c->options; o && o->name; o++)
        if (strcspn(o->name, ",") == len && strncasecmp(o->name, name, len) == 0)
            return o;
    return NULL;
}

static const char *first_value(const struct args *a, const struct args_option *o)
{
    for (int i = 0; i < a->options_count; i++)
        if (a->options[i].option == o)
            return a->options[i].value;
    return NULL;
}

// By its help, so that the parser and --help cannot disagree.
static bool is_repeatable(const struct args_option *o)
{
    return o->help && strstr(o->help, "repeatable") != NULL;
}

static bool is_decisive(const struct args *a, const struct args_option *o)
{
    for (const char *const *name = a->program->decisive; name && *name; name++)
        if (find_option(a->command, *name, strlen(*name)) == o)
            return true;
    return false;
}

// Drops all values but the last. Scripts rely on a later value overriding an earlier one, but a user may have
// meant both, so values that differ get a warning, or an error if `refuses`.
static bool reduce_to_one(struct args *a, const struct args_option *o, bool refuses)
{
    int last = -1;
    for (int i = 0; i < a->options_count; i++)
        if (a->options[i].option == o)
            last = i;
    if (last < 0)
        return true;
    const char *value = a->options[last].value ? a->options[last].value : "";
    bool differs = false;
    int kept = 0;
    for (int i = 0; i < a->options_count; i++) {
        const struct args_given given = a->options[i];
        if (given.option != o || i == last)
            a->options[kept++] = given;
        else
            differs |= strcmp(given.value ? given.value : "", value) != 0;
    }
    a->options_count = kept;
    int name_len = (int)strcspn(o->name, ",");
    if (differs && refuses) {
        (void)snprintf(a->error, sizeof a->error, "give only one --%.*s; it applies to the whole command",
                       name_len, o->name);
        return false;
    }
    bool shown = *value && !strchr(value, '@'); // a URL may have a password
    if (differs)
        (void)fprintf(stderr, "%s%s%s: warning: --%.*s takes one value; using only the last%s%s\n",
                      a->program->name, *a->command->name ? " " : "", a->command->name, name_len, o->name,
                      shown ? ", " : "", shown ? value : "");
    return true;
}

// `repeating` has dots in the command's `positional`, and may be NULL.
static bool reduce_table(struct args *a, const struct args_option *table, const struct args_option *repeating)
{
    for (const struct args_option *o = table; o && o->name; o++)
        if (o->value && o != repeating && !is_repeatable(o) &&
            !reduce_to_one(a, o, a->command->refuses_repeats && is_decisive(a, o)))
            return false;
    return true;
}

bool args_add(struct args *a, const char *name, const char *value)
{
    const struct args_option *o = find_option(a->command, name, strlen(name));
    if (!o || a->options_count == ARGS_OPTIONS_MAX)
        return false;
    a->options[a->options_count++] = (struct args_given){o, value};
    return true;
}

static bool take_word(struct args *a, const struct args_option *o)
{
    if (a->options_count == ARGS_OPTIONS_MAX) {
        (void)snprintf(a->error, sizeof a->error, "more than %d names and options", ARGS_OPTIONS_MAX);
        return false;
    }
    a->options[a->options_count++] = (struct args_given){o, a->words[0]};
    memmove(a->words, a->words + 1, (size_t)--a->words_count * sizeof *a->words);
    return true;
}

int operands_missing(const struct args *a)
{
    int missing = 0;
    for (const char *at = a->command->positional; at && *(at += strspn(at, "[]. "));) {
        size_t len = strcspn(at, "[]. ");
        missing += !first_value(a, find_option(a->command, at, len));
        at += len;
    }
    return missing;
}

bool operands_assign(struct args *a)
{
    const struct args_option *repeating = NULL;
    for (const char *at = a->command->positional; at && *(at += strspn(at, "[]. "));) {
        size_t len = strcspn(at, "[]. ");
        const struct args_option *o = find_option(a->command, at, len);
        MUST(o && o->value);
        at += len;
        bool repeats = at[strspn(at, "]")] == '.';
        if (repeats && a->command->operands_repeat)
            (void)reduce_to_one(a, o, false);
        while (a->words_count > 0 && (repeats || !first_value(a, o)))
            if (!take_word(a, o))
                return false;
        if (repeats)
            repeating = o;
        else if (!reduce_to_one(a, o, a->command->refuses_repeats))
            return false;
    }
    return reduce_table(a, a->command->options, repeating) && reduce_table(a, a->command->unlisted, NULL) &&
           reduce_table(a, a->program->options, NULL);
}
