// SPDX-License-Identifier: Apache-2.0
// Lays out help pages for a terminal.
#include "tools/cli/help.h"

#include <string.h>

#include "tools/cli/terminal.h"

#define PAGE_COLUMNS 100
#define TEXT_COLUMN 32 // where descriptions start

const struct args_option help_options[] = {
    {"help,h", NULL, "show this help; --help=bash, --help=zsh and --help=fish print a completion script"},
    {"version", NULL, "show the version"},
    {0},
};

// Prints text between `indent` and the page's edge. The cursor is at `column`.
static void print_wrapped(FILE *out, int column, int indent, const char *text)
{
    int edge = terminal_size().columns;
    edge = edge > 0 && edge < PAGE_COLUMNS ? edge : PAGE_COLUMNS;
    while (*text) {
        int len = (int)strcspn(text, " \n");
        if (column > indent && column + 1 + len > edge) {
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
        if (!o->help)
            continue;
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

// Where a command is listed: the index of its section, and its position in that section's text.
struct place {
    size_t section, position;
};

static struct place place_of(const struct args_program *p, const char *name)
{
    struct place found = {HELP_OTHER_COMMANDS, 0};
    for (size_t i = 0; p->sections && p->sections[i].title; i++) {
        const char *list = p->sections[i].commands;
        for (size_t at = 0, len = 0; list[at]; at += len + (list[at + len] == ',')) {
            len = strcspn(list + at, ",");
            if (strncmp(list + at, name, len) == 0 && name[len] == '\0')
                return (struct place){i, at};
            if (strncmp(list + at, name, len) == 0 && name[len] == ' ')
                found = (struct place){i, at};
        }
    }
    return found;
}

const char *help_section_title(const struct args_program *p, size_t section)
{
    if (section != HELP_OTHER_COMMANDS)
        return p->sections[section].title;
    return p->sections ? "Other commands" : "Commands";
}

const struct args_command *help_section_command(const struct args_program *p, size_t section, size_t index)
{
    size_t last = section == HELP_OTHER_COMMANDS ? 0 : strlen(p->sections[section].commands);
    for (size_t at = 0; at <= last; at++) {
        if (at > 0 && p->sections[section].commands[at - 1] != ',')
            continue;
        for (const struct args_command *const *c = p->commands; *c; c++) {
            struct place place = place_of(p, (*c)->name);
            if (place.section == section && place.position == at && index-- == 0)
                return *c;
        }
    }
    return NULL;
}

static void print_section(FILE *out, const struct args_program *p, const char *prefix, size_t section)
{
    const char *title = help_section_title(p, section);
    const struct args_command *c;
    for (size_t i = 0; (c = help_section_command(p, section, i)) != NULL; i++) {
        if (strncmp(c->name, prefix, strlen(prefix)) != 0)
            continue;
        if (title)
            fprintf(out, "\n%s:\n", title);
        title = NULL;
        print_description(out, fprintf(out, "  %s", c->name), c->purpose);
    }
}

// Appends "topics list, create; produce".
static void add_overview(struct strbuf *text, const struct args_program *p, size_t section)
{
    const char *previous = "";
    const struct args_command *c;
    for (size_t i = 0; (c = help_section_command(p, section, i)) != NULL; i++, previous = c->name) {
        size_t noun = strcspn(c->name, " ");
        if (c->name[noun] && strncmp(previous, c->name, noun + 1) == 0)
            strbuf_printf(text, ",%s", c->name + noun);
        else
            strbuf_printf(text, "%s%s", i > 0 ? "; " : "", c->name);
    }
}

static void print_overview(FILE *out, const struct args_program *p)
{
    (void)fputc('\n', out);
    for (size_t i = 0; p->sections[i].title; i++) {
        struct strbuf text = {0};
        add_overview(&text, p, i);
        (void)fprintf(out, "%s:\n", p->sections[i].title);
        print_wrapped(out, 0, 2, strbuf_text(&text));
        strbuf_fini(&text);
    }
    (void)fprintf(out, "\nAdd --help to a noun or a command. '%s --help | less' explains all.\n", p->name);
}

bool help_print_commands(FILE *out, const struct args_program *p, const char *prefix)
{
    bool found = false;
    for (const struct args_command *const *c = p->commands; *c; c++)
        found |= strncmp((*c)->name, prefix, strlen(prefix)) == 0;
    if (found)
        fprintf(out, "%s: %s\n\nUsage: %s COMMAND [OPTION]...\n", p->name, p->purpose, p->name);
    if (!*prefix && p->sections && terminal_size().lines > 0) {
        print_overview(out, p);
        return found;
    }
    for (size_t i = 0; p->sections && p->sections[i].title; i++)
        print_section(out, p, prefix, i);
    print_section(out, p, prefix, HELP_OTHER_COMMANDS);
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
