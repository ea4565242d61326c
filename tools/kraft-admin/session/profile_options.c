// SPDX-License-Identifier: Apache-2.0
// Turns client properties into the options of consume and produce, and names those that have no effect.
#include "core/config/check.h"
#include "tools/cli/client_keys.h"
#include "tools/cli/client_properties.h"
#include "tools/kraft-admin/session/profile.h"

void profile_warn(struct admin *a, const struct settings_review *review)
{
    for (const struct review_note *w = review->warnings; w; w = w->next)
        (void)admin_refused(a, "warning: %s", w->text);
}

// Takes the next word of a list such as "a|b". NULL after the last.
static const char *next_choice(struct admin *a, const char **list)
{
    if (!*list || !**list)
        return NULL;
    size_t len = strcspn(*list, "|");
    const char *word = arena_printf(&a->arena, "%.*s", (int)len, *list);
    *list += len + ((*list)[len] == '|');
    return word;
}

// False if the row does not account for the property.
static bool apply_row(struct admin *a, const struct profile_option *row, const struct config_entry *e)
{
    if (!slice_equal_str(e->key, row->key))
        return false;
    for (const char *list = row->unless, *option = NULL; (option = next_choice(a, &list));)
        if (args_flag(&a->args, option))
            return true;
    for (const char *list = row->values, *value = NULL; (value = next_choice(a, &list));)
        if (text_equal_fold(config_trim(e->value), value))
            return !row->option || args_add(&a->args, row->option, row->value);
    return false;
}

void profile_apply(struct admin *a, const struct profile_option *table, const char *const *foreign)
{
    const struct config_values *properties = admin_properties(a);
    for (size_t i = 0; i < properties->count; i++) {
        const struct config_entry *e = properties->items[i];
        const char *key = (const char *)e->key.data;
        bool known =
            e->value.len == 0 || !client_key_is_for_records(key) || client_properties_match(key, foreign);
        for (const struct profile_option *row = table; !known && row->key; row++)
            known = apply_row(a, row, e);
        if (!known)
            (void)admin_refused(a, "warning: the client property " SLICE_FMT " has no effect",
                                SLICE_ARG(e->key));
    }
}
