// SPDX-License-Identifier: Apache-2.0
// Prints a program's pages of the manual's command reference from its option tables.
#include "tools/cli/help.h"

#include <ctype.h>
#include <string.h>

#define MARKUP "\\`*_[]<>|&$~#" // characters that Markdown could take for something else

// Prints text with its options as code.
static void print_text(FILE *out, const char *text)
{
    while (*text) {
        if (strncmp(text, "--", 2) == 0 && islower((unsigned char)text[2])) {
            int len = (int)strspn(text, "-=abcdefghijklmnopqrstuvwxyz");
            fprintf(out, "`%.*s`", len, text);
            text += len;
        } else {
            fprintf(out, "%s%c", strchr(MARKUP, *text) ? "\\" : "", *text);
            text++;
        }
    }
}

static void print_paragraphs(FILE *out, const char *text)
{
    if (!text)
        return;
    fputc('\n', out);
    print_text(out, text);
    fputc('\n', out);
}

static void print_sentence(FILE *out, const char *purpose)
{
    fprintf(out, "\n%c", toupper((unsigned char)purpose[0]));
    print_text(out, purpose + 1);
    fputs(".\n", out);
}

// Prints a heading as the name of a file or an anchor.
static void print_slug(FILE *out, const char *heading)
{
    for (const char *at = heading; *at; at++)
        fputc(*at == ' ' ? '-' : tolower((unsigned char)*at), out);
}

static void print_option_rows(FILE *out, const struct args_program *p, const struct args_option *table)
{
    for (const struct args_option *o = table; o && o->name; o++) {
        if (!o->help)
            continue;
        char letter = args_letter(p, o);
        fputs("| ", out);
        if (letter)
            fprintf(out, "`-%c`, ", letter);
        fprintf(out, "`--%.*s%s", (int)strcspn(o->name, ","), o->name, o->value ? " " : "");
        for (const char *at = o->value; at && *at; at++)
            fprintf(out, "%s%c", *at == '|' ? "\\" : "", *at);
        fputs("` | ", out);
        print_text(out, o->help);
        fputs(" |\n", out);
    }
}

static void print_option_heads(FILE *out)
{
    fputs("\n| Option | Meaning |\n|---|---|\n", out);
}

static void print_command(FILE *out, const struct args_program *p, const struct args_command *c)
{
    const char *operands = c->positional ? c->positional : c->operands;
    if (*c->name)
        fprintf(out, "\n## %s\n", c->name);
    print_sentence(out, c->purpose);
    fprintf(out, "\n```text\n%s%s%s [OPTION]...%s%s\n```\n", p->name, *c->name ? " " : "", c->name,
            operands ? " " : "", operands ? operands : "");
    if (*c->name && c == p->implied)
        fputs("\nThis command also runs when none is named.\n", out);
    if (c->options && c->options->name)
        print_option_heads(out);
    print_option_rows(out, p, c->options);
    print_paragraphs(out, c->details);
    if (c->example)
        fprintf(out, "\n```sh\n%s\n```\n", c->example);
}

static void print_commands(FILE *out, const struct args_program *p, size_t section)
{
    const struct args_command *c;
    for (size_t i = 0; (c = help_section_command(p, section, i)) != NULL; i++)
        print_command(out, p, c);
}

// Links to the commands of a section, which has a page of its own.
static void print_contents(FILE *out, const struct args_program *p, size_t section)
{
    const char *title = help_section_title(p, section);
    fprintf(out, "\n## %s\n\n| Command | Purpose |\n|---|---|\n", title);
    const struct args_command *c;
    for (size_t i = 0; (c = help_section_command(p, section, i)) != NULL; i++) {
        fprintf(out, "| [`%s`](", c->name);
        print_slug(out, title);
        fputs(".md#", out);
        print_slug(out, c->name);
        fputs(") | ", out);
        print_text(out, c->purpose);
        fputs(" |\n", out);
    }
}

static void begin_page(FILE *out, const char *title)
{
    fputs("<!-- ", out);
    print_slug(out, title);
    fprintf(out, ".md -->\n# %s\n", title);
}

void help_print_reference(FILE *out, const struct args_program *p)
{
    begin_page(out, p->name);
    if (p->commands[0])
        print_sentence(out, p->purpose);
    else
        print_command(out, p, p->implied);
    for (size_t i = 0; p->sections && p->sections[i].title; i++)
        print_contents(out, p, i);
    print_commands(out, p, HELP_OTHER_COMMANDS);
    fputs("\n## Common options\n", out);
    print_option_heads(out);
    print_option_rows(out, p, p->options);
    print_option_rows(out, p, help_options);
    print_paragraphs(out, p->footer);
    fputs("\n[Tools](../tools.md) describes what all of Kraft's programs have in common, and gives details "
          "of some commands.\n",
          out);

    for (size_t i = 0; p->sections && p->sections[i].title; i++) {
        begin_page(out, p->sections[i].title);
        fprintf(out, "\nThese commands of `%s` also take its [common options](%s.md#common-options).\n",
                p->name, p->name);
        fputs("If a command has both an operand such as `TOPIC` and an option such as `--topic`, you can use "
              "either.\n",
              out);
        print_commands(out, p, i);
    }
}
