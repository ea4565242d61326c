// SPDX-License-Identifier: Apache-2.0
// Lays out help pages for a terminal.
#include "tools/cli/help.h"

#include <string.h>

#define PAGE_COLUMNS 100
#define TEXT_COLUMN 32 // where descriptions start

const struct args_option help_options[] = {
    {"help,h", NULL, "show this help"},
    {"version", NULL, "show the version"},
    {0},
};

// Prints text between `indent` and the page's edge. The cursor is at `column`.
static void print_wrapped(FILE *out, int column, int indent, const char *text)
{
    while (*text) {
        int len = (int)strcspn(text, " \n");
        if (column > indent && column + 1 + len > PAGE_COLUMNS) {
            fputc('\n', out);
            column = 0;
        }
        column += fprintf(out, "%*s%.*s", column <= indent ? indent - column : 1, "", len, text);
        text += len;
        if (*text == '\n') {
            fputc('\n', out);
            column = 0;
        }
        text += *text != 0;
    }
    fputc('\n', out);
}

static void print_description(FILE *out, int column, const char *text)
{
    if (column + 2 > TEXT_COLUMN) {
        fputc('\n', out);
        column = 0;
    }
    print_wrapped(out, column, TEXT_COLUMN, text);
}

static void print_options(FILE *out, const struct args_program *p, const struct args_option *table)
{
    for (const struct args_option *o = table; o && o->name; o++) {
        int len = (int)strcspn(o->name, ",");
        char letter = args_letter(p, o);
        int column = letter ? fprintf(out, "  -%c, ", letter) : fprintf(out, "  ");
        column += fprintf(out, "--%.*s", len, o->name);
        if (o->value)
            column += fprintf(out, " %s", o->value);
        print_description(out, column, o->help);
    }
}

static void print_common(FILE *out, const struct args_program *p)
{
    fputs("\nCommon options:\n", out);
    print_options(out, p, p->options);
    print_options(out, p, help_options);
    fputc('\n', out);
    print_wrapped(out, 0, 0, p->footer);
}

bool help_print_commands(FILE *out, const struct args_program *p, const char *prefix)
{
    bool found = false;
    for (const struct args_command *const *c = p->commands; *c; c++) {
        if (strncmp((*c)->name, prefix, strlen(prefix)) != 0)
            continue;
        if (!found)
            fprintf(out, "%s: %s\n\nUsage: %s COMMAND [OPTION]...\n\nCommands:\n", p->name, p->purpose,
                    p->name);
        found = true;
        print_description(out, fprintf(out, "  %s", (*c)->name), (*c)->purpose);
    }
    if (found)
        fprintf(out, "\nRun '%s COMMAND --help' for a command's options.\n", p->name);
    if (*prefix)
        return found;
    if (p->implied) {
        fprintf(out, "\nOptions of %s, the default command:\n", p->implied->name);
        print_options(out, p, p->implied->options);
    }
    print_common(out, p);
    return found;
}

void help_print_command(FILE *out, const struct args_program *p, const struct args_command *c)
{
    const char *space = *c->name ? " " : "";
    fprintf(out, "%s%s%s: %s\n\n", p->name, space, c->name, c->purpose);
    const char *operands = c->positional ? c->positional : c->operands;
    fprintf(out, "Usage: %s%s%s [OPTION]...%s%s\n", p->name, space, c->name, operands ? " " : "",
            operands ? operands : "");
    if (c->positional)
        fputs("An operand stands for the option of the same name.\n", out);
    if (c->options)
        fputs("\nOptions:\n", out);
    print_options(out, p, c->options);
    if (c->details) {
        fputc('\n', out);
        print_wrapped(out, 0, 0, c->details);
    }
    if (c->example)
        fputs("\nExample:\n", out);
    for (const char *at = c->example; at && *at;) {
        int len = (int)strcspn(at, "\n");
        fprintf(out, "  %.*s\n", len, at);
        at += len + (at[len] == '\n');
    }
    print_common(out, p);
}
