// SPDX-License-Identifier: Apache-2.0
// Gathers cells and prints them in columns.
#include "tools/kraft-admin/text/table.h"

#include <string.h>

#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "tools/kraft-admin/text/table_layout.h"

#define ELLIPSIS "..."

static struct table_screen screen;

void table_set_screen(struct table_screen to)
{
    screen = to;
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

// The first byte of a character has its whole width. On a screen, East Asian scripts and emoji are double.
static int width_of_byte(char c)
{
    unsigned char byte = (unsigned char)c;
    if (screen.width > 0 && ((byte >= 0xe3 && byte <= 0xed) || byte == 0xf0))
        return 2;
    return (byte & 0xc0) != 0x80;
}

static int width_of(const char *text)
{
    int width = 0;
    for (; *text; text++)
        width += width_of_byte(*text);
    return width;
}

// The bytes of the longest beginning that fits, and at least one character.
static size_t prefix_within(const char *text, int width)
{
    size_t len = 0;
    for (; text[len]; len++) {
        width -= width_of_byte(text[len]);
        if (width < 0 && len > 0 && width_of_byte(text[len]) > 0)
            break;
    }
    return len;
}

// Appends one line of the text, broken between words if possible, and returns the rest.
static const char *add_wrapped(struct strbuf *line, const char *text, int width)
{
    size_t len = prefix_within(text, width), at = len;
    while (at > 0 && text[at] && text[at] != ' ' && text[at - 1] != ',')
        at--;
    len = at > 0 ? at : len;
    strbuf_add(line, text, len);
    return text + len + (text[len] == ' ');
}

// Names tend to differ at one of their ends.
static void add_shortened(struct strbuf *line, const char *text, int width)
{
    int kept = width - (int)strlen(ELLIPSIS);
    strbuf_add(line, text, prefix_within(text, kept - kept / 2));
    strbuf_add_str(line, ELLIPSIS);
    for (int left = width_of(text); left > kept / 2 || width_of_byte(*text) == 0; text++)
        left -= width_of_byte(*text);
    strbuf_add_str(line, text);
}

// Sentences, lists and the first cell continue on further lines. Returns whether another cell was shortened.
static bool print_row(const struct table_layout *l, const char *const *cells, int columns, FILE *out)
{
    const char *rest[TABLE_COLUMNS_MAX];
    struct strbuf part = {0};
    bool shortened = false;
    for (int c = 0; c < columns; c++)
        rest[c] = cells[c];
    for (bool more = true; more; (void)fputc('\n', out)) {
        more = false;
        for (int c = 0, padding = 0; c < columns; c++) {
            if (l->places[c] != COLUMN_SHOWN)
                continue;
            strbuf_clear(&part);
            if (c > 0 && !screen.keeps_all && width_of(rest[c]) > l->widths[c] && !strpbrk(cells[c], " ,")) {
                add_shortened(&part, rest[c], l->widths[c]);
                rest[c] = "";
                shortened = true;
            }
            rest[c] = add_wrapped(&part, rest[c], l->widths[c]);
            more |= *rest[c] != '\0';
            (void)fprintf(out, "%*s%s", padding, "", strbuf_text(&part));
            padding = l->widths[c] + TABLE_GAP - width_of(strbuf_text(&part));
        }
    }
    strbuf_fini(&part);
    return shortened;
}

// Names the columns that have this place, if there are any.
static bool print_note(const struct table *t, const struct table_layout *l, enum column_place place,
                       FILE *out)
{
    const char *title = place == COLUMN_BELOW ? "In every row:" : "With --wide:";
    struct strbuf note = {0};
    for (int c = 0; c < t->columns; c++) {
        if (l->places[c] != place)
            continue;
        strbuf_printf(&note, "%s %s", note.len > 0 ? "," : title, table_head_text(t->heads[c]));
        if (place == COLUMN_BELOW)
            strbuf_printf(&note, " %s", t->cells[c]);
    }
    const char *text = strbuf_text(&note);
    bool printed = note.len > 0;
    if (printed)
        (void)print_row(&(struct table_layout){.widths = {screen.width}}, &text, 1, out);
    strbuf_fini(&note);
    return printed;
}

void table_print(const struct table *t, FILE *out)
{
    struct table_layout l = {0};
    const char *heads[TABLE_COLUMNS_MAX] = {0};
    for (int c = 0; c < t->columns; c++) {
        heads[c] = table_head_text(t->heads[c]);
        l.widths[c] = width_of(heads[c]);
        for (int i = c; i < t->filled; i += t->columns)
            if (width_of(t->cells[i]) > l.widths[c])
                l.widths[c] = width_of(t->cells[i]);
    }
    if (screen.width > 0)
        table_layout_fit(&l, t, screen);
    bool shortened = print_row(&l, heads, t->columns, out);
    for (int i = 0; i < t->filled; i += t->columns)
        shortened |= print_row(&l, (const char *const *)t->cells + i, t->columns, out);
    (void)print_note(t, &l, COLUMN_BELOW, out);
    if (!print_note(t, &l, COLUMN_HIDDEN, out) && shortened)
        (void)fputs("With --wide: the whole names\n", out);
}

void table_fini(struct table *t)
{
    for (int i = 0; i < t->filled; i++)
        mem_free(t->cells[i]);
    mem_free(t->cells);
    memset(t, 0, sizeof(*t));
}
