// SPDX-License-Identifier: Apache-2.0
// The lists of /api/v1, with searching, sorting and paging. Only the rows of one page become JSON.
#ifndef KRAFT_CONSOLE_TABLE_H
#define KRAFT_CONSOLE_TABLE_H

#include <float.h>

#include "core/console/view.h"

#define TABLE_COLUMNS_MAX 32

enum cell_kind {
    CELL_NUMBER,
    CELL_THOUSANDTHS,
    CELL_BOOL,
    CELL_TEXT,
    CELL_IDS,
    CELL_NUMBERS,
    CELL_REAL,
    CELL_LIMIT
};

// Borrows from the view or from the table's arena.
struct cell {
    enum cell_kind kind;
    int64_t number;   // the value, or the length of `data`
    const void *data; // text, broker ids or numbers
};

static inline struct cell cell_number(int64_t number) // null if negative
{
    return (struct cell){CELL_NUMBER, number, NULL};
}
static inline struct cell cell_fraction(double figure) // the same
{
    return (struct cell){CELL_THOUSANDTHS, figure >= 0 && figure < 1e15 ? (int64_t)(figure * 1000) : UNKNOWN,
                         NULL};
}
// For a config in which -1 means no limit. That sorts above every limit.
static inline struct cell cell_limit(int64_t limit)
{
    return (struct cell){CELL_LIMIT, limit < 0 ? INT64_MAX : limit, NULL};
}
static inline struct cell cell_bool(bool value)
{
    return (struct cell){CELL_BOOL, value, NULL};
}
// For a setting, which must not be rounded. Null if negative. The bits of the others have the order of their
// values.
static inline struct cell cell_real(double value)
{
    struct cell c = {CELL_REAL, UNKNOWN, NULL};
    if (value >= 0 && value <= DBL_MAX)
        memcpy(&c.number, &value, sizeof value);
    return c;
}
static inline struct cell cell_slice(struct slice text)
{
    return (struct cell){CELL_TEXT, (int64_t)text.len, text.data};
}
static inline struct cell cell_text(const char *text)
{
    return cell_slice(slice_str(text));
}
static inline struct cell cell_ids(const broker_id *ids, int32_t count)
{
    return (struct cell){CELL_IDS, count, ids};
}
static inline struct cell cell_numbers(const int64_t *numbers, size_t count)
{
    return (struct cell){CELL_NUMBERS, (int64_t)count, numbers};
}

struct table {
    struct view *view;
    struct arena *arena;
    struct slice topic, group; // filters from the query; null: none
    int64_t broker;            // another; -1: none
    const void *data;          // of table_serve_data
    struct table_row *last;    // the rows, linked backwards
    size_t count, columns;
    bool lacks_rows; // a report has left out some that belong here
};

struct table_type {
    void (*fill)(struct table *t);
    const char *columns[TABLE_COLUMNS_MAX + 1];
    enum view_source source;
};

// Rows are ordered by falling `urgency`, then by their first columns, unless the query asks otherwise.
#define TABLE_ADD(table, urgency, cells) table_add((table), (urgency), (cells), COUNT_OF(cells))
void table_add(struct table *t, int64_t urgency, const struct cell *cells, size_t count);
void table_serve(const struct table_type *type, struct view *v, struct http_call *call);
// For rows that do not come from the view.
void table_serve_data(const struct table_type *type, struct view *v, struct http_call *call,
                      const void *data);

static inline bool table_wants_broker(const struct table *t, broker_id id)
{
    return t->broker < 0 || t->broker == id;
}

extern const struct table_type table_brokers, table_quorum, table_disks, table_topics, table_partitions,
    table_moves, table_groups, table_group_topics, table_members, table_rebalances, table_offsets,
    table_shares, table_configs, table_transactions;

#endif
