// SPDX-License-Identifier: Apache-2.0
// Parses a command line with getopt_long: a first pass finds the command, a second reads its options.
#include "tools/cli/args.h"

#include <errno.h>
#include <getopt.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "tools/cli/help.h"

#define KNOWN_MAX 64  // options that one command accepts
#define NAME_BYTES 48 // longest option name, with its NUL
#define OPERAND 1     // what getopt_long returns for an operand
#define LONG_ONLY 256 // first code for options without a letter

// The accepted options in getopt_long's form.
struct grammar {
    const struct args_option *rows[KNOWN_MAX]; // parallel to `longs`
    char names[KNOWN_MAX][NAME_BYTES];         // without the letter
    struct option longs[KNOWN_MAX + 1];        // ends with zeros
    char letters[2 * KNOWN_MAX + 3];           // the optstring
    int count;                                 // of options
};

static void grammar_add(struct grammar *g, const struct args_option *table)
{
    for (const struct args_option *o = table; o && o->name; o++) {
        MUST(g->count < KNOWN_MAX);
        int i = g->count++;
        size_t len = strcspn(o->name, ","), used = strlen(g->letters);
        int code = o->name[len] ? (unsigned char)o->name[len + 1] : LONG_ONLY + i;
        snprintf(g->names[i], NAME_BYTES, "%.*s", (int)len, o->name);
        g->rows[i] = o;
        g->longs[i] = (struct option){g->names[i], o->value ? required_argument : no_argument, NULL, code};
        if (code < LONG_ONLY)
            snprintf(g->letters + used, sizeof g->letters - used, "%c%s", code, o->value ? ":" : "");
    }
}

static const struct args_option *grammar_find(const struct grammar *g, int code)
{
    for (int i = 0; i < g->count; i++)
        if (g->longs[i].val == code)
            return g->rows[i];
    return NULL;
}

static bool grammar_has(const struct grammar *g, const char *argument)
{
    for (int i = 0; i < g->count; i++)
        if (strncmp(argument, "--", 2) == 0 && strcmp(argument + 2, g->names[i]) == 0)
            return true;
    return false;
}

static bool reject(struct args *a, const char *problem, const char *argument)
{
    snprintf(a->error, sizeof a->error, "%s: %.100s", problem, argument);
    return false;
}

static bool is_allowed(const char *choices, const char *value)
{
    if (!strchr(choices, '|'))
        return true;
    for (const char *at = choices; *at;) {
        size_t len = strcspn(at, "|");
        if (strlen(value) == len && strncmp(at, value, len) == 0)
            return true;
        at += len + (at[len] == '|');
    }
    return false;
}

static bool add_option(struct args *a, const struct grammar *g, int code, const char *argument)
{
    const struct args_option *o = grammar_find(g, code == ':' || code == '?' ? optopt : code);
    // Abbreviations are refused: `--all` must not silently mean `--all-brokers`.
    if (!o || (argument[1] == '-' && strcspn(argument + 2, "=") != strcspn(o->name, ",")))
        return reject(a, "unknown option", argument);
    if (code == ':' || code == '?')
        return reject(a, o->value ? "option needs a value" : "option takes no value", argument);
    // `--topic $unset --dry-run` must not take the second option as a name; `--topic=--dry-run` does.
    if (o->value && !strchr(argument, '=') && grammar_has(g, optarg))
        return reject(a, "option needs a value", argument);
    if (o->value && !is_allowed(o->value, optarg)) {
        snprintf(a->error, sizeof a->error, "%.*s must be one of %s", (int)strcspn(argument, "="), argument,
                 o->value);
        return false;
    }
    if (a->options_count == ARGS_OPTIONS_MAX)
        return reject(a, "too many options", argument);
    a->options[a->options_count++] = (struct args_given){o, o->value ? optarg : NULL};
    return true;
}

// Collects options and words up to the first error. Without a->command it knows only the common options.
static bool scan(struct args *a, int argc, char **argv)
{
    struct grammar g = {.letters = "-:"};
    if (a->command) {
        grammar_add(&g, a->command->options);
        grammar_add(&g, a->command->unlisted);
    }
    grammar_add(&g, a->program->options);
    grammar_add(&g, help_options);
    a->options_count = a->words_count = 0;
    optind = 0; // restarts getopt_long
    for (int at = 1, code; (code = getopt_long(argc, argv, g.letters, g.longs, NULL)) != -1; at = optind) {
        if (code == OPERAND)
            a->words[a->words_count++] = optarg;
        else if (!add_option(a, &g, code, argv[at]))
            return false;
    }
    for (int i = optind; i < argc; i++) // after "--"
        a->words[a->words_count++] = argv[i];
    return true;
}

// The number of leading words that spell the command's name, or 0.
static int match(const struct args_command *c, const struct args *a)
{
    size_t first = strcspn(c->name, " ");
    if (first == 0 || a->words_count < 1 || strlen(a->words[0]) != first ||
        strncmp(a->words[0], c->name, first) != 0)
        return 0;
    if (!c->name[first])
        return 1;
    return a->words_count > 1 && strcmp(a->words[1], c->name + first + 1) == 0 ? 2 : 0;
}

static const struct args_command *longest_match(const struct args *a)
{
    const struct args_command *best = NULL;
    for (const struct args_command *const *c = a->program->commands; *c; c++)
        if (match(*c, a) > (best ? match(best, a) : 0))
            best = *c;
    return best;
}

static void drop_words(struct args *a, int count)
{
    a->words_count -= count;
    for (int i = 0; i < a->words_count; i++)
        a->words[i] = a->words[i + count];
}

static int print_version(const struct args *a)
{
    printf("%s %s\n", a->program->name, KRAFT_VERSION);
    return 0;
}

static int without_command(const struct args *a, bool scanned, bool help)
{
    if (args_flag(a, "version"))
        return print_version(a);
    if (a->words_count == 0 && !scanned && !help)
        return args_usage(a, "%s (a command's own options come after the command)", a->error);
    const char *first = a->words_count ? a->words[0] : "";
    bool listed = help_print_commands(help ? stdout : stderr, a->program, first);
    bool group = a->words_count == 0 || (a->words_count == 1 && listed) ||
                 (listed && strcmp(a->words[1], "help") == 0);
    if (group && !scanned && !help)
        return args_usage(a, "%s (choose one of the commands above first)", a->error);
    if (group)
        return help ? 0 : ARGS_USAGE;
    return args_usage(a, "there is no command %s%s%s", first, a->words_count > 1 ? " " : "",
                      a->words_count > 1 ? a->words[1] : "");
}

static int parse(struct args *a, int argc, char **argv)
{
    const struct args_program *program = a->program;
    if (argc == 2 && strcmp(argv[1], "--help=man") == 0) {
        help_print_man_page(stdout, program);
        return 0;
    }
    if (argc == 2 && strcmp(argv[1], "--help=bash") == 0) {
        help_print_completion(stdout, program);
        return 0;
    }
    bool scanned = scan(a, argc, argv), has_commands = program->commands[0] != NULL;
    bool help = has_commands && a->words_count > 0 && strcmp(a->words[0], "help") == 0;
    drop_words(a, help);
    a->command = longest_match(a);
    int name_words = a->command ? match(a->command, a) : 0;
    if (!has_commands || (a->words_count == 0 && !scanned))
        a->command = program->implied;
    if (!a->command) {
        help |= args_flag(a, "help") || (a->words_count == 2 && strcmp(a->words[1], "help") == 0);
        return without_command(a, scanned, help);
    }
    scanned = scan(a, argc, argv);
    if (help || args_flag(a, "help")) {
        help_print_command(stdout, program, a->command);
        return 0;
    }
    if (args_flag(a, "version"))
        return print_version(a);
    if (!scanned)
        return args_usage(a, "%s", a->error);
    drop_words(a, name_words);
    if (a->words_count > 0 && !a->command->operands)
        return args_usage(a, "unexpected argument %s: values follow an option, as in --option VALUE",
                          a->words[0]);
    return ARGS_RUN;
}

int args_parse(struct args *a, const struct args_program *program, int argc, char **argv)
{
    *a = (struct args){.program = program, .words = mem_calloc((size_t)argc + 1, sizeof(char *))};
    int status = parse(a, argc, argv);
    // The operands move into argv, so that the caller has nothing to free.
    for (int i = 0; i < a->words_count; i++)
        argv[1 + i] = a->words[i];
    mem_free(a->words);
    a->words = argv + 1;
    return status;
}

int args_usage(const struct args *a, const char *fmt, ...)
{
    const char *command = a->command ? a->command->name : "", *space = *command ? " " : "";
    va_list args;
    fflush(stdout);
    fprintf(stderr, "%s%s%s: ", a->program->name, space, command);
    va_start(args, fmt);
    vfprintf(stderr, fmt, args);
    va_end(args);
    fprintf(stderr, "\nRun '%s%s%s --help' for usage.\n", a->program->name, space, command);
    return ARGS_USAGE;
}

static bool is_named(const struct args_given *given, const char *name)
{
    size_t len = strcspn(given->option->name, ",");
    return strlen(name) == len && strncmp(given->option->name, name, len) == 0;
}

bool args_is(const struct args *a, const char *name, const char *value)
{
    const char *given = args_value(a, name);
    return given && strcmp(given, value) == 0;
}

bool args_flag(const struct args *a, const char *name)
{
    for (int i = 0; i < a->options_count; i++)
        if (is_named(&a->options[i], name))
            return true;
    return false;
}

const char *args_value(const struct args *a, const char *name)
{
    const char *found = NULL;
    for (int i = 0; i < a->options_count; i++)
        if (is_named(&a->options[i], name))
            found = a->options[i].value;
    return found;
}

const char *args_each(const struct args *a, const char *name, int *next)
{
    while (*next < a->options_count) {
        const struct args_given *o = &a->options[(*next)++];
        if (is_named(o, name))
            return o->value;
    }
    return NULL;
}

bool args_number(struct args *a, const char *name, int64_t low, int64_t high, int64_t otherwise, int64_t *out)
{
    const char *text = args_value(a, name);
    char *end;
    if (!text) {
        *out = otherwise;
        return true;
    }
    errno = 0;
    long long value = strtoll(text, &end, 10);
    if (errno || *text == 0 || *end || value < low || value > high) {
        snprintf(a->error, sizeof(a->error), "--%s must be a whole number from %lld to %lld", name,
                 (long long)low, (long long)high);
        return false;
    }
    *out = value;
    return true;
}
