// SPDX-License-Identifier: Apache-2.0
// Expands the templates of a view.
#include "tools/kraft-admin/text/view.h"

#include "core/base/strbuf.h"
#include "tools/cli/terminal.h"
#include "tools/kraft-admin/text/row_order.h"
#include "tools/kraft-admin/text/units.h"

static void add_scalar(struct strbuf *b, const json_t *value)
{
    if (json_is_string(value))
        terminal_escape(b, slice_of(json_string_value(value), json_string_length(value)), "");
    else if (json_is_integer(value))
        strbuf_printf(b, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    else if (json_is_real(value))
        strbuf_printf(b, "%.1f", json_real_value(value));
    else if (json_is_boolean(value))
        strbuf_add_str(b, json_is_true(value) ? "true" : "false");
}

static void add_value(struct strbuf *b, const json_t *value)
{
    add_scalar(b, value);
    for (size_t i = 0; i < json_array_size(value); i++) {
        strbuf_add_str(b, i ? "," : "");
        add_scalar(b, json_array_get(value, i));
    }
}

static void add_address(struct strbuf *b, const json_t *value)
{
    const char *address = json_is_string(value) ? json_string_value(value) : "-";
    const char *separator = table_is_fitted() ? strstr(address, "://") : NULL;
    terminal_escape(b, slice_str(separator ? separator + strlen("://") : address), "");
}

// `field` points behind the opening brace.
static void add_field(struct strbuf *b, const json_t *object, const char *field)
{
    size_t len = strcspn(field, "|?#/}"), before = b->len;
    const json_t *value = json_object_getn(object, field, len);
    const char *text = field + len + 1;
    switch (field[len]) {
    case '|':
        if (json_number_value(value) >= 0)
            add_value(b, value);
        if (b->len == before)
            strbuf_add(b, text, strcspn(text, "}"));
        break;
    case '?':
        text += json_is_true(value) ? 0 : strcspn(text, ":") + 1;
        strbuf_add(b, text, strcspn(text, ":}"));
        break;
    case '#':
        strbuf_add_str(b, json_integer_value(value) == 1 ? "" : "s");
        break;
    case '/':
        if (*text == 's')
            strbuf_add_str(b, units_bytes(json_is_null(value) ? -1 : json_integer_value(value)).text);
        else if (*text == 'a')
            add_address(b, value);
        else
            strbuf_printf(b, "%.15g", json_number_value(value));
        break;
    default:
        add_value(b, value);
    }
}

static const char *expand(struct strbuf *b, const char *template, const json_t *object)
{
    strbuf_clear(b);
    for (const char *at = template; *at; at++) {
        const char *end = *at == '{' ? strchr(at, '}') : NULL;
        if (end) {
            add_field(b, object, at + 1);
            at = end;
        } else {
            strbuf_add_char(b, *at);
        }
    }
    return strbuf_text(b);
}

static void print_table(const struct view *v, json_t *unsorted, struct strbuf *b, FILE *out)
{
    json_t *rows = json_copy(unsorted);
    struct table t = {.sorted_by = row_order_apply(v, rows)};
    for (; t.columns < TABLE_COLUMNS_MAX && v->columns[t.columns].head; t.columns++)
        t.heads[t.columns] = v->columns[t.columns].head;
    for (size_t i = 0; i < json_array_size(rows); i++)
        for (int c = 0; c < t.columns; c++)
            table_add(&t, expand(b, v->columns[c].cell, json_array_get(rows, i)));
    table_print(&t, out);
    table_fini(&t);
    json_decref(rows);
}

static void print_object(const struct view *v, json_t *object, struct strbuf *b, FILE *out)
{
    fprintf(out, "%s\n", expand(b, v->line, object));
    json_t *pairs = v->pairs ? json_object_get(object, v->pairs) : NULL;
    for (void *it = json_object_iter(pairs); it; it = json_object_iter_next(pairs, it)) {
        strbuf_clear(b);
        terminal_escape(b, slice_of(json_object_iter_key(it), json_object_iter_key_len(it)), "");
        strbuf_add_char(b, '=');
        add_value(b, json_object_iter_value(it));
        fprintf(out, "  %s\n", strbuf_text(b));
    }
    if (v->rows)
        print_table(v, json_object_get(object, v->rows), b, out);
}

void view_sort(const struct view *v, json_t *answer)
{
    (void)row_order_apply(v, v->rows ? json_object_get(answer, v->rows) : answer);
    for (size_t i = 0; v->rows && i < json_array_size(answer); i++)
        (void)row_order_apply(v, json_object_get(json_array_get(answer, i), v->rows));
}

void view_print(const struct view *v, json_t *answer, FILE *out)
{
    struct strbuf b;
    strbuf_init(&b);
    if (json_is_object(answer))
        print_object(v, answer, &b, out);
    else if (v->empty && json_array_size(answer) == 0)
        fprintf(out, "%s\n", v->empty);
    else if (!v->line)
        print_table(v, answer, &b, out);
    else
        for (size_t i = 0; i < json_array_size(answer); i++)
            print_object(v, json_array_get(answer, i), &b, out);
    strbuf_fini(&b);
}
