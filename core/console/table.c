// SPDX-License-Identifier: Apache-2.0
// Selects one page of a table: ?search=TEXT&sort=[-]COLUMN&offset=N&limit=N.
#include "core/console/table.h"

#include <stdlib.h>
#include <strings.h>

#include "core/base/assert.h"

#define PAGE_ROWS 50
#define PAGE_ROWS_MAX 500

struct table_row {
    struct table_row *previous;
    int64_t urgency;
    struct cell cells[];
};

struct order {
    int column; // -1: urgency
    bool falling;
    size_t columns;
};

void table_add(struct table *t, int64_t urgency, const struct cell *cells, size_t count)
{
    MUST(count == t->columns);
    struct table_row *row = arena_alloc(t->arena, sizeof *row + count * sizeof *cells);
    row->previous = t->last;
    row->urgency = urgency;
    memcpy(row->cells, cells, count * sizeof *cells);
    t->last = row;
    t->count++;
}

static struct slice text_of(struct cell c)
{
    return slice_of(c.data, (size_t)c.number);
}

static int compare_cells(struct cell a, struct cell b)
{
    if (a.kind == CELL_TEXT && a.data && b.data)
        return slice_compare(text_of(a), text_of(b));
    return (a.number > b.number) - (a.number < b.number);
}

static int compare_rows(const void *x, const void *y, void *data)
{
    const struct table_row *a = *(struct table_row *const *)x, *b = *(struct table_row *const *)y;
    const struct order *by = data;
    int result = by->column < 0 ? compare_cells(cell_number(b->urgency), cell_number(a->urgency))
                                : compare_cells(a->cells[by->column], b->cells[by->column]);
    result = by->falling ? -result : result;
    for (size_t i = 0; result == 0 && i < by->columns; i++)
        result = compare_cells(a->cells[i], b->cells[i]);
    return result;
}

static bool matches(const struct table *t, const struct table_row *row, struct slice search)
{
    for (const struct cell *c = row->cells; search.len > 0 && c < row->cells + t->columns; c++)
        for (size_t at = 0; c->kind == CELL_TEXT && at + search.len <= (size_t)c->number; at++)
            if (strncasecmp((const char *)c->data + at, (const char *)search.data, search.len) == 0)
                return true;
    return search.len == 0;
}

static json_t *cell_json(struct cell c)
{
    if (c.kind == CELL_REAL && c.number >= 0) {
        double value;
        memcpy(&value, &c.number, sizeof value);
        return json_real(value);
    }
    if (c.kind == CELL_TEXT)
        return reply_string(text_of(c));
    if (c.kind == CELL_LIMIT)
        return json_integer(c.number == INT64_MAX ? -1 : c.number);
    if (c.kind == CELL_THOUSANDTHS)
        return activity_json((double)c.number / 1000);
    if (c.kind != CELL_IDS && c.kind != CELL_NUMBERS)
        return c.kind == CELL_BOOL ? json_boolean(c.number) : reply_number(c.number);
    json_t *ids = json_array();
    for (int64_t i = 0; i < c.number; i++)
        json_array_append_new(ids, c.kind == CELL_IDS ? json_integer(((const broker_id *)c.data)[i])
                                                      : reply_number(((const int64_t *)c.data)[i]));
    return ids;
}

static json_t *row_json(const struct table_type *type, const struct table_row *row)
{
    json_t *object = json_object();
    for (size_t i = 0; type->columns[i]; i++)
        json_object_set_new(object, type->columns[i], cell_json(row->cells[i]));
    return object;
}

static bool read_order(const struct table_type *type, struct http_call *call, struct order *by)
{
    const char *sort = http_parameter(call, "sort", "");
    *by = (struct order){.column = -1, .falling = *sort == '-'};
    for (; type->columns[by->columns]; by->columns++)
        if (strcmp(type->columns[by->columns], sort + by->falling) == 0)
            by->column = (int)by->columns;
    if (!*sort || by->column >= 0)
        return true;
    for (size_t i = 0; i < by->columns; i++)
        strbuf_printf(&call->body, "%s%s", i ? ", " : "sort must be one of ", type->columns[i]);
    reply_text(call, 400, ".\n");
    return false;
}

// Rows without a filter are kept with the view.
static const struct table *fill(const struct table_type *type, struct table *asked)
{
    struct view *v = asked->view;
    if (!slice_is_null(asked->topic) || !slice_is_null(asked->group) || asked->broker >= 0 || asked->data) {
        type->fill(asked);
        return asked;
    }
    struct table *kept = hmap_get_u64(&v->tables, (uintptr_t)type);
    if (!kept) {
        kept = arena_dup(&v->arena, asked, sizeof *asked);
        kept->arena = &v->arena;
        type->fill(kept);
        (void)hmap_put_u64(&v->tables, (uintptr_t)type, kept);
    }
    return kept;
}

static bool is_complete(const struct table *t, enum view_source source)
{
    const struct round *round = t->view->round;
    for (const struct report *r = round->reports; r < round->reports + round->reports_count; r++)
        if ((source == SOURCE_GROUPS && r->stats.groups_left_out_count > 0) ||
            (source == SOURCE_TRANSACTIONS && r->stats.transactions_left_out > 0))
            return false;
    return t->view->complete[source] && !t->lacks_rows;
}

void table_serve(const struct table_type *type, struct view *v, struct http_call *call)
{
    table_serve_data(type, v, call, NULL);
}

void table_serve_data(const struct table_type *type, struct view *v, struct http_call *call, const void *data)
{
    int64_t offset = 0, limit = PAGE_ROWS, count = 0, broker = -1;
    struct order by;
    if (!reply_read_number(call, "broker", INT32_MAX, &broker) ||
        !reply_read_number(call, "offset", INT32_MAX, &offset) ||
        !reply_read_number(call, "limit", PAGE_ROWS_MAX, &limit) || !read_order(type, call, &by))
        return;
    struct arena arena;
    arena_init(&arena);
    struct table asked = {.view = v,
                          .arena = &arena,
                          .topic = slice_str(http_parameter(call, "topic", NULL)),
                          .group = slice_str(http_parameter(call, "group", NULL)),
                          .broker = broker,
                          .data = data,
                          .columns = by.columns};
    const struct table *t = fill(type, &asked);
    struct slice search = slice_str(http_parameter(call, "search", ""));
    struct table_row **found = arena_alloc(&arena, t->count * sizeof *found);
    for (struct table_row *row = t->last; row; row = row->previous)
        if (matches(t, row, search))
            found[count++] = row;
    qsort_r(found, (size_t)count, sizeof *found, compare_rows, &by);
    json_t *rows = json_array();
    for (int64_t i = offset; i < count && i < offset + limit; i++)
        json_array_append_new(rows, row_json(type, found[i]));
    arena_fini(&arena);
    reply_json(call, 200,
               json_pack("{s:I, s:b, s:I, s:o}", "total", (json_int_t)count, "complete",
                         is_complete(t, type->source), "collected", (json_int_t)v->round->time, "rows",
                         rows));
}
