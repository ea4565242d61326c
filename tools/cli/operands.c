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

// Without this check, a command would act on the last of two topics and report success.
static bool has_one_value(struct args *a, const struct args_option *o)
{
    const char *first = first_value(a, o);
    for (int i = 0; first && i < a->options_count; i++) {
        if (a->options[i].option == o && strcmp(a->options[i].value, first) != 0) {
            (void)snprintf(a->error, sizeof a->error, "give only one --%.*s", (int)strcspn(o->name, ","),
                           o->name);
            return false;
        }
    }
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

bool operands_assign(struct args *a)
{
    const struct args_option *repeating = NULL;
    for (const char *at = a->command->positional; at && *(at += strspn(at, "[]. "));) {
        size_t len = strcspn(at, "[]. ");
        const struct args_option *o = find_option(a->command, at, len);
        MUST(o && o->value);
        at += len;
        bool repeats = at[strspn(at, "]")] == '.';
        while (a->words_count > 0 && (repeats || !first_value(a, o)))
            if (!take_word(a, o))
                return false;
        if (repeats)
            repeating = o;
        else if (!has_one_value(a, o))
            return false;
    }
    for (const char *const *name = a->program->single; name && *name; name++) {
        const struct args_option *o = find_option(a->command, *name, strlen(*name));
        if (o != repeating && !has_one_value(a, o))
            return false;
    }
    return true;
}
