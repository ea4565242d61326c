// SPDX-License-Identifier: Apache-2.0
// Reads the values of the file's entries, reports mistakes by line, and collects the plan.
#include <stdarg.h>

#include "core/config/check.h"
#include "tools/kraft-admin/apply/apply.h"

#define ERRORS_SHOWN_MAX 50
#define EXACT_DOUBLE_MAX 9007199254740992.0 // 2^53

const char *apply_string(struct admin *a, struct slice text)
{
    return arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(text));
}

void apply_locate(struct apply *p, int line)
{
    p->a->verb = line ? arena_printf(&p->a->arena, "apply: %s:%d", p->file, line) : "apply";
}

bool apply_check(struct apply *p, int status)
{
    apply_locate(p, 0);
    p->failures += status != ADMIN_OK;
    p->status = status > p->status ? status : p->status;
    return status == ADMIN_OK;
}

void apply_error(struct apply *p, int line, const char *fmt, ...)
{
    struct errmsg error;
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(error.text, sizeof error.text, fmt, args);
    va_end(args);
    if (p->failures < ERRORS_SHOWN_MAX) {
        apply_locate(p, line);
        (void)admin_refused(p->a, "%s", error.text);
    }
    (void)apply_check(p, ADMIN_USAGE);
}

const char *apply_scalar(struct apply *p, const struct node *value)
{
    if (value && value->type != NODE_SCALAR)
        apply_error(p, value->line, "%s needs %s", value->key ? value->key : "an item of this list",
                    value->type == NODE_NULL ? "a value" : "a single value, not a list or map");
    return value ? value->text : NULL;
}

const char *apply_text(struct apply *p, const struct node *map, const char *key)
{
    return apply_scalar(p, document_get(map, key));
}

const char *apply_integer_text(struct apply *p, const char *text)
{
    double number;
    if (!strstr(text, "e+") || !config_read_double(slice_str(text), &number) || number <= -EXACT_DOUBLE_MAX ||
        number >= EXACT_DOUBLE_MAX || number != (double)(int64_t)number)
        return text;
    return arena_printf(&p->a->arena, "%lld", (long long)number);
}

int64_t apply_number(struct apply *p, const struct node *map, const char *key, int64_t low, int64_t high)
{
    const char *text = apply_text(p, map, key);
    int64_t number;
    if (!text)
        return 0;
    if (config_read_long(slice_str(apply_integer_text(p, text)), &number) && number >= low && number <= high)
        return number;
    apply_error(p, document_get(map, key)->line, "%s takes a whole number from %lld to %lld, not '%s'", key,
                (long long)low, (long long)high, text);
    return 0;
}

const struct node *apply_pairs(struct apply *p, const struct node *map, const char *key)
{
    const struct node *value = document_get(map, key);
    if (value && value->type != NODE_MAP)
        apply_error(p, value->line, "%s takes lines of the form KEY: VALUE", key);
    return value && value->type == NODE_MAP ? value->first : NULL;
}

const struct node *apply_next(struct apply *p, const struct node *value, const struct node *previous)
{
    if (!value || previous == value)
        return NULL;
    const struct node *n = previous ? previous->next : value->type == NODE_LIST ? value->first : value;
    return apply_scalar(p, n) ? n : NULL;
}

void apply_declare(struct apply *p, int line, const char *kind, const char *name)
{
    const char *key = arena_printf(&p->a->arena, "%s %s", kind, name);
    const json_t *earlier = json_object_get(p->seen, key);
    if (earlier)
        apply_error(p, line, "%s is already on line %d", key, (int)json_integer_value(earlier));
    else
        json_object_set_new(p->seen, key, json_integer(line));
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
