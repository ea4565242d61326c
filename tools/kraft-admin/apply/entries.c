// SPDX-License-Identifier: Apache-2.0
// Reads the values of the file's entries, reports mistakes by line, and collects the plan.
#include <stdarg.h>
#include <sys/stat.h>

#include "core/config/check.h"
#include "tools/cli/terminal.h"
#include "tools/kraft-admin/apply/apply.h"
#include "tools/kraft-admin/apply/scalars.h"

#define ERRORS_SHOWN_MAX 50

const struct apply_section *const apply_sections[APPLY_SECTIONS] = {&apply_topics, &apply_quotas,
                                                                    &apply_users, &apply_acls};

const char *apply_file_id(struct admin *a, const char *path)
{
    struct stat st;
    if (stat(path, &st) != 0)
        return NULL;
    return arena_printf(&a->arena, "%llu %llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
}

const char *apply_path_beside(struct admin *a, const char *file, const char *name)
{
    const char *slash = strrchr(file, '/');
    if (*name == '/')
        return name;
    return slash ? arena_printf(&a->arena, "%.*s/%s", (int)(slash - file), file, name)
                 : arena_printf(&a->arena, "./%s", name);
}

const char *apply_string(struct admin *a, struct slice text)
{
    return arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(text));
}

void apply_locate(struct apply *p, struct place place)
{
    strbuf_clear(&p->verb);
    strbuf_add_str(&p->verb, "apply: ");
    terminal_escape(&p->verb, slice_str(place.file), "");
    if (place.line > 0)
        strbuf_printf(&p->verb, ":%d", place.line);
    p->a->verb = place.file ? p->verb.data : "apply";
}

struct admin_patience apply_patience(const struct apply *p)
{
    return p->assesses ? ADMIN_NEEDED : ADMIN_OPTIONAL;
}

bool apply_check_result(struct apply *p, struct admin_result result)
{
    return apply_check(p, p->assesses ? admin_report(p->a, result) : admin_status_unreported(result));
}

bool apply_check(struct apply *p, int status)
{
    apply_locate(p, NOWHERE);
    p->failures += status != ADMIN_OK;
    p->status = status > p->status ? status : p->status;
    return status == ADMIN_OK;
}

bool apply_reads_on(const struct apply *p)
{
    return p->failures < ERRORS_SHOWN_MAX;
}

void apply_error(struct apply *p, struct place place, const char *fmt, ...)
{
    struct errmsg error;
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(error.text, sizeof error.text, fmt, args);
    va_end(args);
    if (p->assesses && apply_reads_on(p)) {
        apply_locate(p, place);
        (void)admin_refused(p->a, "%s", error.text);
    }
    (void)apply_check(p, ADMIN_USAGE);
}

void apply_warn(struct apply *p, struct place place, const char *fmt, ...)
{
    struct errmsg warning;
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(warning.text, sizeof warning.text, fmt, args);
    va_end(args);
    apply_locate(p, place);
    if (p->assesses)
        (void)admin_refused(p->a, "warning: %s", warning.text);
    apply_locate(p, NOWHERE);
}

static bool is_extension(const char *key)
{
    return strncmp(key, "x-", 2) == 0;
}

bool apply_check_keys(struct apply *p, const struct node *map, const char *const *keys)
{
    struct strbuf known = {0};
    int failures = p->failures;
    for (const char *const *k = keys; *k; k++)
        strbuf_printf(&known, "%s%s", k == keys ? "" : ", ", *k);
    if (map->type != NODE_MAP)
        apply_error(p, map->place, "expected KEY: VALUE, with keys such as %s", known.data);
    for (const struct node *n = map->type == NODE_MAP ? map->first : NULL; n; n = n->next) {
        const char *const *k = keys;
        while (*k && strcmp(*k, n->key) != 0)
            k++;
        if (!*k && !is_extension(n->key))
            apply_error(p, n->place,
                        "unknown key '%s'; the keys here are %s, and x-NAME for anchors and notes", n->key,
                        known.data);
    }
    strbuf_fini(&known);
    return p->failures == failures;
}

bool apply_check_values(struct apply *p, const struct node *map)
{
    int failures = p->failures;
    for (const struct node *n = map->first; n; n = n->next) {
        bool may_be_blank = strcmp(n->key, "configs") == 0 || strcmp(n->key, "config") == 0;
        if (n->type == NODE_NULL && !may_be_blank && !is_extension(n->key))
            apply_error(p, n->place, "%s needs a value; leave the key out for the default", n->key);
    }
    return p->failures == failures;
}

const char *apply_scalar(struct apply *p, const struct node *value)
{
    if (value && value->type != NODE_SCALAR)
        apply_error(p, value->place, "%s needs %s", value->key ? value->key : "an item of this list",
                    value->type == NODE_NULL ? "a value" : "a single value, not a list or map");
    return value ? value->text : NULL;
}

const char *apply_text(struct apply *p, const struct node *map, const char *key)
{
    return apply_scalar(p, document_get(map, key));
}

const char *apply_number_text(struct apply *p, struct place place, const char *text)
{
    const char *number = scalar_number(text, &p->a->arena);
    if (number && scalar_may_be_octal(text))
        apply_warn(p, place, "%s is read as %s, but is octal in YAML 1.1; remove the leading zero", text,
                   number);
    return number ? number : text;
}

int64_t apply_number(struct apply *p, const struct node *map, const char *key, int64_t low, int64_t high)
{
    const char *text = apply_text(p, map, key);
    int64_t number;
    if (!text)
        return 0;
    struct place place = document_get(map, key)->place;
    if (config_read_long(slice_str(apply_number_text(p, place, text)), &number) && number >= low &&
        number <= high)
        return number;
    apply_error(p, place, "%s takes a whole number from %lld to %lld, not '%s'", key, (long long)low,
                (long long)high, text);
    return 0;
}

const struct node *apply_pairs(struct apply *p, const struct node *map, const char *key)
{
    const struct node *value = document_get(map, key);
    if (value && value->type != NODE_MAP)
        apply_error(p, value->place, "%s takes lines of the form KEY: VALUE", key);
    return value && value->type == NODE_MAP ? value->first : NULL;
}

const struct node *apply_next(struct apply *p, const struct node *value, const struct node *previous)
{
    if (!value || previous == value)
        return NULL;
    const struct node *n = previous ? previous->next : value->type == NODE_LIST ? value->first : value;
    return apply_scalar(p, n) ? n : NULL;
}

void apply_declare(struct apply *p, struct place place, const char *kind, const char *name)
{
    const char *key = arena_printf(&p->a->arena, "%s %s", kind, name);
    const json_t *earlier = json_object_get(p->seen, key);
    if (!earlier) {
        json_object_set_new(p->seen, key, json_integer((json_int_t)p->places.len));
        strbuf_add(&p->places, &place, sizeof place);
        return;
    }
    struct place first;
    memcpy(&first, p->places.data + json_integer_value(earlier), sizeof first);
    bool elsewhere = first.file != place.file;
    apply_error(p, place, "%s is already on line %d%s%s", key, first.line, elsewhere ? " of " : "",
                elsewhere ? first.file : "");
}

bool apply_is_declared(struct apply *p, const char *kind, const char *name)
{
    return json_object_get(p->seen, arena_printf(&p->a->arena, "%s %s", kind, name)) != NULL;
}

void apply_add_change(struct apply *p, const char *action, const char *kind, const char *name,
                      const char *detail)
{
    json_array_append_new(p->changes, json_pack("{s:s, s:s, s:o, s:o, s:b}", "action", action, "kind", kind,
                                                "name", admin_text(slice_str(name)), "detail",
                                                admin_text(slice_str(detail)), "applied", false));
}

void apply_add_step(struct apply *p, struct apply_step step)
{
    step.changes = json_array_size(p->changes);
    strbuf_add(&p->steps, &step, sizeof step);
}

void apply_order_steps(struct apply *p)
{
    json_t *changes = p->changes;
    struct strbuf unordered = p->steps;
    const struct apply_step *steps = (const struct apply_step *)(void *)unordered.data;
    p->changes = json_array();
    strbuf_init(&p->steps);
    for (enum apply_phase phase = APPLY_FIRST; phase < APPLY_PHASES; phase++) {
        for (size_t i = 0; i < unordered.len / sizeof *steps; i++) {
            if (steps[i].phase != phase)
                continue;
            for (size_t k = i > 0 ? steps[i - 1].changes : 0; k < steps[i].changes; k++)
                json_array_append(p->changes, json_array_get(changes, k));
            apply_add_step(p, steps[i]);
        }
    }
    json_decref(changes);
    strbuf_fini(&unordered);
}
