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

static int count_values(const struct args *a, const struct args_option *o)
{
    int count = 0;
    for (int i = 0; i < a->options_count; i++)
        count += a->options[i].option == o;
    return count;
}

static void keep_last(struct args *a, const struct args_option *o)
{
    const char *first = first_value(a, o), *last = first;
    bool differs = false;
    int left = count_values(a, o), kept = 0;
    for (int i = 0; i < a->options_count; i++) {
        bool ours = a->options[i].option == o;
        if (first && ours) {
            last = a->options[i].value;
            differs |= strcmp(first, last) != 0;
        }
        if (!ours || --left == 0)
            a->options[kept++] = a->options[i];
    }
    a->options_count = kept;
    if (differs)
        (void)fprintf(stderr, "%s %s: warning: --%.*s takes one value; using only the last, %s\n",
                      a->program->name, a->command->name, (int)strcspn(o->name, ","), o->name, last);
}

void args_keep_last(struct args *a, const char *name)
{
    keep_last(a, find_option(a->command, name, strlen(name)));
}

bool args_add(struct args *a, const char *name, const char *value)
{
    const struct args_option *o = find_option(a->command, name, strlen(name));
    if (!o || a->options_count == ARGS_OPTIONS_MAX)
        return false;
    a->options[a->options_count++] = (struct args_given){o, value};
    return true;
}

// Scripts rely on a later value overriding an earlier one, but a user may have meant both.
static bool reduce_to_one(struct args *a, const struct args_option *o)
{
    if (!a->command->refuses_repeats || count_values(a, o) < 2) {
        keep_last(a, o);
        return true;
    }
    (void)snprintf(a->error, sizeof a->error, "give only one --%.*s", (int)strcspn(o->name, ","), o->name);
    return false;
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
        if (repeats && a->command->operands_repeat)
            keep_last(a, o);
        while (a->words_count > 0 && (repeats || !first_value(a, o)))
            if (!take_word(a, o))
                return false;
        if (repeats)
            repeating = o;
        else if (!reduce_to_one(a, o))
            return false;
    }
    for (const char *const *name = a->program->single; name && *name; name++) {
        const struct args_option *o = find_option(a->command, *name, strlen(*name));
        if (o && o != repeating && !reduce_to_one(a, o))
            return false;
    }
    return true;
}
