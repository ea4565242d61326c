// SPDX-License-Identifier: Apache-2.0
// Narrows a table, in the order of what that costs the reader: columns with one value, the length of
// sentences, minor columns, and then the columns on the right. The first column and the vital ones stay.
//
// A name is a cell of the first column, or any cell of one word. People copy it into their next command, so
// a column is as wide as its names. But one long name would then push out all other columns. In a column
// that stays, such a name therefore does not count for the width, and table.c gives it a line of its own.
#include "tools/kraft-admin/text/table_layout.h"

#include <limits.h>
#include <string.h>

#define CELL_AMPLE 40 // a width that is worth moving or hiding lesser columns for
#define CELL_TIGHT 20 // holds every number and time
#define CELL_MIN 6
#define NAME_PERCENT_MAX 60 // of the screen; a longer name does not widen a column that stays

struct fitting {
    struct table_layout *l;
    const struct table *t;
    struct table_screen screen;
    int longest_name[TABLE_COLUMNS_MAX]; // of those that count
    int longest_text[TABLE_COLUMNS_MAX]; // of the other cells and the head
};

static int larger(int a, int b)
{
    return a > b ? a : b;
}

static bool is_vital(const struct table *t, int column)
{
    const char *head = t->heads[column];
    return column == 0 || *head == *TABLE_VITAL || head == t->sorted_by || strcmp(head, "STATE") == 0 ||
           strcmp(head, "ADDRESS") == 0;
}

static bool stays(const struct fitting *f, int column)
{
    return f->screen.keeps_all || is_vital(f->t, column);
}

// Starts again with all columns shown.
static void measure(struct fitting *f, int name_max)
{
    const struct table *t = f->t;
    for (int c = 0; c < t->columns; c++) {
        f->l->places[c] = COLUMN_SHOWN;
        f->longest_name[c] = 0;
        f->longest_text[c] = table_text_width(table_head_text(t->heads[c]));
        for (int i = c; i < t->filled; i += t->columns) {
            int width = table_text_width(t->cells[i]);
            if (c > 0 && strpbrk(t->cells[i], " ,"))
                f->longest_text[c] = larger(f->longest_text[c], width);
            else if (width <= name_max || !stays(f, c))
                f->longest_name[c] = larger(f->longest_name[c], width);
        }
    }
}

// The column's width if its texts wrap at `limit`.
static int limited(const struct fitting *f, int column, int limit)
{
    return larger(f->longest_name[column], f->longest_text[column] < limit ? f->longest_text[column] : limit);
}

static bool fits(const struct fitting *f, int limit)
{
    int width = -TABLE_GAP;
    for (int c = 0; c < f->t->columns; c++)
        if (f->l->places[c] == COLUMN_SHOWN)
            width += limited(f, c, limit) + TABLE_GAP;
    return width <= f->screen.width;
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
    int limit;                                          // until the table fits with texts of this width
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
        if (f->l->places[c] != COLUMN_SHOWN || is_vital(f->t, c))
            continue;
        if (!s->applies)
            return c;
        if (s->applies(f->t, c) && (chosen == 0 || f->l->widths[c] > f->l->widths[chosen]))
            chosen = c;
    }
    return chosen;
}

// Returns whether the rest fits.
static bool remove_columns(const struct fitting *f)
{
    for (const struct step *s = steps; s < steps + sizeof steps / sizeof *steps; s++) {
        if (f->screen.keeps_all && s->place == COLUMN_HIDDEN)
            break;
        for (int c; !fits(f, s->limit) && (c = choose(f, s)) > 0;)
            f->l->places[c] = s->place;
    }
    return fits(f, CELL_TIGHT);
}

// A column of long names may have left room for those that went before it.
static void return_columns(const struct fitting *f)
{
    for (int c = 1; c < f->t->columns; c++) {
        if (f->l->places[c] != COLUMN_HIDDEN || is_minor(f->t, c))
            continue;
        f->l->places[c] = COLUMN_SHOWN;
        if (!fits(f, CELL_AMPLE))
            f->l->places[c] = COLUMN_HIDDEN;
    }
}

static int longest_name_shown(const struct fitting *f)
{
    int longest = 0;
    for (int c = 0; c < f->t->columns; c++)
        if (f->l->places[c] == COLUMN_SHOWN)
            longest = larger(longest, f->longest_name[c]);
    return longest;
}

void table_layout_fit(struct table_layout *l, const struct table *t, struct table_screen screen)
{
    struct fitting f = {.l = l, .t = t, .screen = screen};
    measure(&f, INT_MAX);
    if (!fits(&f, CELL_AMPLE))
        measure(&f, larger(CELL_TIGHT, screen.width * NAME_PERCENT_MAX / 100));
    for (int longest; !remove_columns(&f) && (longest = longest_name_shown(&f)) > CELL_TIGHT;)
        measure(&f, longest - 1);
    return_columns(&f);
    int limit = larger(screen.width, CELL_MIN);
    while (limit > CELL_MIN && !fits(&f, limit))
        limit--;
    for (int c = 0; c < t->columns; c++)
        l->widths[c] = limited(&f, c, limit);
}
