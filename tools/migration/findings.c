// SPDX-License-Identifier: Apache-2.0
// Collects findings and prints them as text.
#include "tools/migration/findings.h"

#include <stdarg.h>
#include <string.h>

#define TEXT_BYTES 1024 // of a problem or a subject
#define SUBJECTS_PRINTED 5

void findings_init(struct findings *f)
{
    memset(f, 0, sizeof *f);
    arena_init(&f->arena);
}

void findings_fini(struct findings *f)
{
    arena_fini(&f->arena);
}

static char *mask_controls(char *text)
{
    for (char *p = text; *p; p++)
        if ((unsigned char)*p < ' ' || *p == '\x7f')
            *p = '?';
    return text;
}

// NULL if there is no room for another.
static struct finding *obtain(struct findings *f, const struct finding_kind *kind, const char *problem)
{
    for (unsigned i = 0; i < f->count; i++)
        if (f->items[i]->kind == kind && strcmp(f->items[i]->problem, problem) == 0)
            return f->items[i];
    f->totals[kind->severity]++;
    if (f->count == FINDINGS_MAX)
        return NULL;
    struct finding *added = arena_zalloc(&f->arena, sizeof *added);
    added->kind = kind;
    added->problem = arena_printf(&f->arena, "%s", problem);
    f->items[f->count++] = added;
    return added;
}

void findings_add(struct findings *f, const struct finding_kind *kind, const char *subject, const char *fmt,
                  ...)
{
    char text[TEXT_BYTES];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    struct finding *item = obtain(f, kind, mask_controls(text));
    if (!item || !subject)
        return;
    (void)snprintf(text, sizeof text, "%s", subject);
    (void)mask_controls(text);
    for (unsigned i = 0; i < item->count && i < FINDING_SUBJECTS_MAX; i++)
        if (strcmp(item->subjects[i], text) == 0)
            return;
    if (item->count < FINDING_SUBJECTS_MAX)
        item->subjects[item->count] = arena_printf(&f->arena, "%s", text);
    item->count++;
}

const char *finding_severity_name(enum finding_severity severity)
{
    static const char *const names[FINDING_SEVERITIES] = {"blocker", "warning", "note"};
    return names[severity];
}

static void print_one(const struct finding *item, FILE *out)
{
    (void)fprintf(out, "%s: %s", finding_severity_name(item->kind->severity), item->problem);
    for (unsigned i = 0; i < item->count && i < SUBJECTS_PRINTED; i++)
        (void)fprintf(out, "%s%s", i == 0 ? " (" : ", ", item->subjects[i]);
    if (item->count > SUBJECTS_PRINTED)
        (void)fprintf(out, " and %u more", item->count - SUBJECTS_PRINTED);
    (void)fputs(item->count > 0 ? ").\n" : ".\n", out);
    if (item->kind->remedy)
        (void)fprintf(out, "  %s\n", item->kind->remedy);
}

void findings_print(const struct findings *f, FILE *out)
{
    for (enum finding_severity severity = 0; severity < FINDING_SEVERITIES; severity++) {
        unsigned left = f->totals[severity];
        for (unsigned i = 0; i < f->count; i++) {
            if (f->items[i]->kind->severity == severity) {
                print_one(f->items[i], out);
                left--;
            }
        }
        if (left > 0)
            (void)fprintf(out, "%s: %u more are not shown.\n", finding_severity_name(severity), left);
    }
}
