// SPDX-License-Identifier: Apache-2.0
// Gathers cells and prints them in columns.
#include "tools/kraft-admin/text/table.h"

#include <limits.h>
#include <string.h>

#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "tools/kraft-admin/text/table_layout.h"
#include "tools/kraft-admin/text/width.h"

static struct table_screen screen;

void table_set_screen(struct table_screen to)
{
    screen = to;
}

bool table_is_fitted(void)
{
    return screen.width > 0;
}

int table_screen_width(void)
{
    return screen.width;
}

const char *table_head_text(const char *head)
{
    return head + (*head == *TABLE_MINOR || *head == *TABLE_VITAL);
}

void table_add(struct table *t, const char *text)
{
    if (t->filled == t->room) {
        t->room = t->room ? 2 * t->room : 64;
        t->cells = mem_realloc(t->cells, (size_t)t->room * sizeof(*t->cells));
    }
    t->cells[t->filled++] = mem_strdup(text);
}

int table_text_width(const char *text)
{
    return text_width(slice_str(text));
}

// The bytes of the text's first line, which ends between words or behind a comma. It is wider than `width`
// only if its one word is.
static size_t line_length(const char *text, int width)
{
    size_t len = 0;
    for (size_t at = strspn(text, " ");; at++) {
        if (text[at] && (at == 0 || (text[at] != ' ' && text[at - 1] != ',')))
            continue;
        width -= text_width(slice_of(text + len, at - len));
        if (width < 0 && len > 0)
            return len;
        if (!text[at])
            return at;
        len = at;
    }
}

// Moves the first line of `*text` into `line`.
static void take_line(struct strbuf *line, const char **text, int width)
{
    size_t len = line_length(*text, width);
    strbuf_clear(line);
    strbuf_add(line, *text, len);
    *text += len + ((*text)[len] == ' ');
}

// Prints the text at position `start` of a line that is filled up to `filled`, and returns where it ends.
// A text that would collide with its neighbour or cross the screen's edge goes whole onto the next line.
static int print_at(const char *text, int start, int filled, FILE *out)
{
    int width = table_text_width(text);
    if (screen.width > 0 && start + width > screen.width)
        start = width < screen.width ? screen.width - width : 0;
    if (filled > 0 && start < filled + TABLE_GAP) {
        if (width == 0)
            return filled;
        (void)fputc('\n', out);
        filled = 0;
    }
    (void)fprintf(out, "%*s%s", start - filled, "", text);
    return start + width;
}

// Sentences and lists continue on further lines. The first cell is a name, even if it has spaces.
static void print_row(const struct table_layout *l, const char *const *cells, int columns, FILE *out)
{
    const char *rest[TABLE_COLUMNS_MAX];
    struct strbuf part = {0};
    for (int c = 0; c < columns; c++)
        rest[c] = cells[c];
    for (bool more = true; more; (void)fputc('\n', out)) {
        more = false;
        for (int c = 0, start = 0, filled = 0; c < columns; c++) {
            if (l->places[c] != COLUMN_SHOWN)
                continue;
            if (*rest[c] || !*cells[c]) {
                take_line(&part, &rest[c], c == 0 ? INT_MAX : l->widths[c]);
                filled = print_at(strbuf_text(&part), start, filled, out);
            }
            more |= *rest[c] != '\0';
            start += l->widths[c] + TABLE_GAP;
        }
    }
    strbuf_fini(&part);
}

// Names the columns that have this place, if there are any.
static void print_note(const struct table *t, const struct table_layout *l, enum column_place place,
                       FILE *out)
{
    const char *title = place == COLUMN_BELOW ? "In every row:" : "With --wide:";
    struct strbuf note = {0}, line = {0};
    for (int c = 0; c < t->columns; c++) {
        if (l->places[c] != place)
            continue;
        strbuf_printf(&note, "%s %s", note.len > 0 ? "," : title, table_head_text(t->heads[c]));
        if (place == COLUMN_BELOW)
            strbuf_printf(&note, " %s", t->cells[c]);
    }
    for (const char *text = strbuf_text(&note); *text;) {
        take_line(&line, &text, screen.width);
        (void)fprintf(out, "%s\n", strbuf_text(&line));
    }
    strbuf_fini(&line);
    strbuf_fini(&note);
}

void table_print(const struct table *t, FILE *out)
{
    struct table_layout l = {0};
    const char *heads[TABLE_COLUMNS_MAX] = {0};
    for (int c = 0; c < t->columns; c++) {
        heads[c] = table_head_text(t->heads[c]);
        l.widths[c] = table_text_width(heads[c]);
        for (int i = c; i < t->filled; i += t->columns)
            if (table_text_width(t->cells[i]) > l.widths[c])
                l.widths[c] = table_text_width(t->cells[i]);
    }
    if (table_is_fitted())
        table_layout_fit(&l, t, screen);
    print_row(&l, heads, t->columns, out);
    for (int i = 0; i < t->filled; i += t->columns)
        print_row(&l, (const char *const *)t->cells + i, t->columns, out);
    print_note(t, &l, COLUMN_BELOW, out);
    print_note(t, &l, COLUMN_HIDDEN, out);
}

void table_fini(struct table *t)
{
    for (int i = 0; i < t->filled; i++)
        mem_free(t->cells[i]);
    mem_free(t->cells);
    memset(t, 0, sizeof(*t));
}
