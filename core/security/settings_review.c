// SPDX-License-Identifier: Apache-2.0
// Words the warnings about JAAS options, entries and sections.
#include "core/security/settings_review.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "core/base/spelling.h"
#include "core/config/check.h"
#include "core/security/audit.h"

#define WARNINGS_MAX 100 // the last one says that there are more
#define WARNING_BYTES 800
#define FLAG_OPTIONS "tokenauth,useKeyTab,useTicketCache"

// Those of ZooKeeper, of Java's own GSS-API, and of programs that often share a file with Kafka.
#define FOREIGN_SECTIONS                                                                                     \
    "Client,Server,QuorumServer,QuorumLearner,com.sun.security.jgss.*,RegistryClient,SchemaRegistry*,"       \
    "KafkaRest*,KafkaConnect*,KsqlServer*"

static bool is_listed(const char *name, const char *list)
{
    for (struct slice rest = slice_str(list), item; config_list_next(&rest, &item);) {
        bool is_prefix = item.data[item.len - 1] == '*';
        if (is_prefix ? strncmp(name, (const char *)item.data, item.len - 1) == 0
                      : slice_equal_str(item, name))
            return true;
    }
    return false;
}

// The link to the note with that text, or else the end of the list.
static struct review_note **find_note(struct review_note **link, const char *text, size_t *before)
{
    for (*before = 0; *link && strcmp((*link)->text, text) != 0; link = &(*link)->next)
        ++*before;
    return link;
}

static struct review_note *new_note(struct settings_review *r, const char *text)
{
    const struct review_note note = {.text = arena_printf(r->arena, "%s", text)};
    return arena_dup(r->arena, &note, sizeof note);
}

void settings_review_warn(struct settings_review *r, const char *fmt, ...)
{
    if (!r)
        return;
    char text[WARNING_BYTES];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    size_t before = 0;
    struct review_note **link = find_note(&r->warnings, text, &before);
    if (!*link && before < WARNINGS_MAX)
        *link = new_note(r, before + 1 < WARNINGS_MAX ? text : "more settings have no effect");
}

static const char *suggestion(struct settings_review *r, const char *typed, const char *known)
{
    struct spelling nearest = {.typed = slice_str(typed)};
    for (struct slice rest = slice_str(known), item; config_list_next(&rest, &item);)
        (void)spelling_offer(&nearest, arena_printf(r->arena, SLICE_FMT, SLICE_ARG(item)));
    return nearest.best ? arena_printf(r->arena, "; did you mean %s?", nearest.best) : "";
}

void settings_review_options(struct settings_review *r, const struct jaas_entry *entry, const char *known,
                             const char *place)
{
    size_t count = 0;
    for (const struct jaas_option *o = entry->options; r && o && count < WARNINGS_MAX; o = o->next) {
        if (o->replaces)
            settings_review_warn(
                r, "the JAAS option %s in %s is repeated, and only its last value has an effect",
                AUDIT_TEXT(slice_str(o->key)), place);
        if (is_listed(o->key, FLAG_OPTIONS) && !config_read_bool(slice_str(o->value), &(bool){false}))
            settings_review_warn(r, "the JAAS option %s in %s is neither true nor false, and has no effect",
                                 o->key, place);
        if (is_listed(o->key, known))
            continue;
        settings_review_warn(r, "the JAAS option %s in %s has no effect%s", AUDIT_TEXT(slice_str(o->key)),
                             place, suggestion(r, o->key, known));
        count++;
    }
}

// Sections that differ only in case are one section.
static struct review_note **find_use(struct settings_review *r, const char *path,
                                     const struct jaas_entry *entry, const char **text)
{
    *text = arena_printf(r->arena, "%s\n%s\n%s", path, entry->section, entry->module);
    struct review_note **link = &r->used;
    while (*link && strcasecmp((*link)->text, *text) != 0)
        link = &(*link)->next;
    return link;
}

void settings_review_mark_used(struct settings_review *r, const char *path, const struct jaas_entry *entry,
                               const char *only)
{
    const char *text = NULL;
    struct review_note **link = r ? find_use(r, path, entry, &text) : NULL;
    if (!link)
        return;
    if (!*link) {
        *link = new_note(r, text);
        (*link)->only = only;
    } else if ((*link)->only) {
        (*link)->only = only ? arena_printf(r->arena, "%s,%s", (*link)->only, only) : NULL;
    }
}

// NULL if the section is for another program.
static const char *why_unused(const char *section, bool of_node)
{
    const char *dot = strrchr(section, '.');
    bool for_nodes = strcasecmp(dot ? dot + 1 : section, "KafkaServer") == 0;
    bool for_tools = strcasecmp(section, "KafkaClient") == 0;
    if (is_listed(section, FOREIGN_SECTIONS) || (of_node ? for_tools : for_nodes))
        return NULL;
    if (!of_node)
        return for_tools ? "the client properties choose another login"
                         : "tools read the section KafkaClient";
    return for_nodes ? "no SASL listener of this node takes its settings from it; check the listeners, "
                       "sasl.enabled.mechanisms and sasl.jaas.config"
                     : "a node reads the sections KafkaServer and LISTENER.KafkaServer";
}

void settings_review_unused(struct settings_review *r, const char *path, const struct jaas_entry *entries,
                            bool of_node)
{
    for (const struct jaas_entry *e = entries; r && e; e = e->next) {
        const char *text = NULL, *why = why_unused(e->section, of_node), *dot = strrchr(e->module, '.');
        const struct review_note *use = *find_use(r, path, e, &text);
        if (use && use->only)
            settings_review_options(
                r, e, use->only,
                arena_printf(r->arena, "the section %s of %s", AUDIT_TEXT(slice_str(e->section)), path));
        if (why && !use)
            settings_review_warn(r, "the entry %s in the section %s of %s has no effect: %s",
                                 AUDIT_TEXT(slice_str(dot ? dot + 1 : e->module)),
                                 AUDIT_TEXT(slice_str(e->section)), path, why);
    }
}
