// SPDX-License-Identifier: Apache-2.0
// Narrows a table, in the order of what that costs the reader: columns with one value, the length of long
// cells, minor columns, and then the columns on the right. The first column names the row, and stays.
#include "tools/kraft-admin/text/table_layout.h"

#include <string.h>

#define CELL_AMPLE 40 // a width that is worth moving or hiding lesser columns for
#define CELL_TIGHT 20 // holds every number and time
#define CELL_MIN 6

struct fitting {
    struct table_layout *l;
    const struct table *t;
    int room;
};

static int limited(const struct fitting *f, int column, int limit)
{
    if (column == 0 && limit >= CELL_TIGHT && limit < f->room / 2)
        limit = f->room / 2;
    return f->l->widths[column] < limit ? f->l->widths[column] : limit;
}

static bool fits(const struct fitting *f, int limit)
{
    int width = -TABLE_GAP;
    for (int c = 0; c < f->t->columns; c++)
        if (f->l->places[c] == COLUMN_SHOWN)
            width += limited(f, c, limit) + TABLE_GAP;
    return width <= f->room;
}

static bool is_uniform(const struct table *t, int column)
{
    for (int i = column; i < t->filled; i += t->columns)
        if (strcmp(t->cells[i], t->cells[column]) != 0)
            return false;
    return column < t->filled;
}

static bool is_blank(const struct table *t, int column)
{
    return is_uniform(t, column) && strcmp(t->cells[column], "-") == 0;
}

static bool is_minor(const struct table *t, int column)
{
    return *t->heads[column] == *TABLE_MINOR;
}

static bool is_minor_and_uniform(const struct table *t, int column)
{
    return is_minor(t, column) && is_uniform(t, column);
}

static const struct step {
    bool (*applies)(const struct table *t, int column); // NULL: to all
    enum column_place place;                            // where those columns go
    int limit;                                          // until the table fits with cells of this width
} steps[] = {
    {is_blank, COLUMN_BELOW, CELL_AMPLE},   {is_minor_and_uniform, COLUMN_BELOW, CELL_AMPLE},
    {is_uniform, COLUMN_BELOW, CELL_TIGHT}, {is_minor, COLUMN_HIDDEN, CELL_TIGHT},
    {NULL, COLUMN_HIDDEN, CELL_TIGHT},
};

// The widest column of the step's kind, so that few have to go, or else the last. 0 if there is none.
static int choose(const struct fitting *f, const struct step *s)
{
    int chosen = 0;
    for (int c = f->t->columns - 1; c > 0; c--) {
        if (f->l->places[c] != COLUMN_SHOWN || f->t->heads[c] == f->t->sorted_by)
            continue;
        if (s->place == COLUMN_HIDDEN && *f->t->heads[c] == *TABLE_VITAL)
            continue;
        if (!s->applies)
            return c;
        if (s->applies(f->t, c) && (chosen == 0 || f->l->widths[c] > f->l->widths[chosen]))
            chosen = c;
    }
    return chosen;
}

void table_layout_fit(struct table_layout *l, const struct table *t, struct table_screen screen)
{
    const struct fitting f = {l, t, screen.width};
    for (const struct step *s = steps; s < steps + sizeof steps / sizeof *steps; s++) {
        if (screen.keeps_all && s->place == COLUMN_HIDDEN)
            break;
        for (int c; !fits(&f, s->limit) && (c = choose(&f, s)) > 0;)
            l->places[c] = s->place;
    }
    int limit = screen.width > CELL_MIN ? screen.width : CELL_MIN;
    while (limit > CELL_MIN && !fits(&f, limit))
        limit--;
    for (int c = 0; c < t->columns; c++)
        l->widths[c] = limited(&f, c, limit);
}
