// SPDX-License-Identifier: Apache-2.0
// Prints a program's man page from its option tables.
#include "tools/cli/help.h"

#include <ctype.h>
#include <string.h>

#include "core/base/version.h"

static void print_escaped(FILE *out, const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (text[i] == '.' && (i == 0 || text[i - 1] == '\n'))
            fputs("\\&.", out);
        else if (text[i] == '\\')
            fputs("\\e", out);
        else if (text[i] == '-')
            fputs("\\-", out);
        else if (text[i] == '\'')
            fputs("\\(aq", out);
        else
            fputc(text[i], out);
    }
}

// Prints text between two pieces of markup, or nothing if there is no text.
static void print_marked(FILE *out, const char *before, const char *text, const char *after)
{
    if (!text || !*text)
        return;
    fputs(before, out);
    print_escaped(out, text, strlen(text));
    fputs(after, out);
}

static void print_paragraphs(FILE *out, const char *text)
{
    while (text && *text) {
        size_t len = strcspn(text, "\n");
        fputs(".PP\n", out);
        print_escaped(out, text, len);
        fputc('\n', out);
        text += len + strspn(text + len, "\n");
    }
}

static void print_options(FILE *out, const struct args_program *p, const struct args_option *table)
{
    for (const struct args_option *o = table; o && o->name; o++) {
        if (!o->help)
            continue;
        size_t len = strcspn(o->name, ",");
        fputs(".TP\n", out);
        print_marked(out, "\\fB\\-", (char[]){args_letter(p, o), 0}, "\\fR, ");
        fputs("\\fB\\-\\-", out);
        print_escaped(out, o->name, len);
        print_marked(out, " \\fI", o->value, "");
        print_marked(out, "\\fR\n", o->help, "\n");
    }
}

static void print_command(FILE *out, const struct args_program *p, const struct args_command *c)
{
    print_marked(out, ".SS \"", c->name, "");
    if (*c->name) {
        print_marked(out, " ", c->positional ? c->positional : c->operands, "");
        fputs(c == p->implied ? " (default)\"\n" : "\"\n", out);
    }
    fputc(toupper((unsigned char)c->purpose[0]), out);
    print_marked(out, "", c->purpose + 1, ".\n");
    print_paragraphs(out, c->details);
    print_options(out, p, c->options);
    print_marked(out, ".PP\nExample:\n.RS 4\n.EX\n", c->example, "\n.EE\n.RE\n");
}

void help_print_man_page(FILE *out, const struct args_program *p)
{
    static const char *const programs[] = {"kraft-admin", "kraft-dump", "kraft-format", "kraft-server"};
    bool has_commands = p->commands[0] != NULL;
    print_marked(out, ".TH ", p->name, " 1 \"\" \"Kraft " KRAFT_VERSION "\" \"Kraft Manual\"\n.nh\n.ad l\n");
    print_marked(out, ".SH NAME\n", p->name, " \\- ");
    print_marked(out, "", has_commands ? p->purpose : p->implied->purpose, "\n");
    print_marked(out, ".SH SYNOPSIS\n.B ", p->name, "\n");
    if (has_commands) {
        fputs("\\fICOMMAND\\fR [\\fIOPTION\\fR]...\n.SH COMMANDS\n", out);
    } else {
        print_marked(out, "[\\fIOPTION\\fR]... \\fI", p->implied->operands, "\\fR\n");
        fputs(".SH DESCRIPTION\n", out);
        print_command(out, p, p->implied);
    }
    for (const struct args_command *const *c = p->commands; *c; c++)
        print_command(out, p, *c);
    fputs(".SH \"COMMON OPTIONS\"\n", out);
    print_options(out, p, p->options);
    print_options(out, p, help_options);
    print_paragraphs(out, p->footer);
    fputs(".SH \"SEE ALSO\"\n", out);
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++)
        if (strcmp(programs[i], p->name) != 0)
            print_marked(out, ".BR ", programs[i], " (1),\n");
    fputs("and the manual in Kraft's \\fIdocs\\fR directory.\n", out);
}
