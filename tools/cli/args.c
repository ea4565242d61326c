// SPDX-License-Identifier: Apache-2.0
// Parses a command line with getopt_long: a first pass finds the command, a second reads its options.
#include "tools/cli/args.h"

#include <ctype.h>
#include <errno.h>
#include <getopt.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/base/quantity.h"
#include "core/base/spelling.h"
#include "core/base/strbuf.h"
#include "core/base/version.h"
#include "tools/cli/completion.h"
#include "tools/cli/help.h"
#include "tools/cli/operands.h"
#include "tools/cli/suggestion.h"

#define KNOWN_MAX 64  // options that one command accepts
#define NAME_BYTES 48 // longest option name, with its NUL
#define OPERAND 1     // what getopt_long returns for an operand
#define LONG_ONLY 256 // first code for options without a letter

// The accepted options in getopt_long's form.
struct grammar {
    const struct args_option *rows[KNOWN_MAX]; // parallel to `longs`
    char names[KNOWN_MAX][NAME_BYTES];         // without the letter
    struct option longs[KNOWN_MAX + 1];        // ends with zeros
    char letters[3 * KNOWN_MAX + 3];           // the optstring
    int count;                                 // of options
    const char *doubtful;    // an option whose value is spelled like a short option; NULL if none
    bool operands_first;     // of the command
    struct args_given *bare; // by that, an option without the number that follows it; may be NULL
    int number;              // the index of that word
    bool lenient;            // the line is being completed, so values are not checked and errors are skipped
};

char args_letter(const struct args_program *program, const struct args_option *o)
{
    size_t len = strcspn(o->name, ",");
    if (o->name[len])
        return o->name[len + 1];
    for (const char *const *shared = program->letters; shared && *shared; shared++)
        if (strncmp(*shared, o->name, len) == 0 && (*shared)[len] == ',')
            return (*shared)[len + 1];
    return 0;
}

static bool has_optional_value(const struct args_option *o)
{
    return o->value && o->value[0] == '[';
}

// The index of the option with this code, or -1.
static int grammar_find(const struct grammar *g, int code)
{
    for (int i = 0; i < g->count; i++)
        if (g->longs[i].val == code)
            return i;
    return -1;
}

static void grammar_add_name(struct grammar *g, const struct args_option *o, const char *name, int letter)
{
    MUST(g->count < KNOWN_MAX);
    int code = letter && grammar_find(g, letter) < 0 ? letter : LONG_ONLY + g->count;
    int i = g->count++, has_arg = has_optional_value(o) ? optional_argument
                                  : o->value            ? required_argument
                                                        : no_argument;
    size_t used = strlen(g->letters);
    snprintf(g->names[i], NAME_BYTES, "%.*s", (int)strcspn(name, ","), name);
    g->rows[i] = o;
    g->longs[i] = (struct option){g->names[i], has_arg, NULL, code};
    if (code < LONG_ONLY)
        snprintf(g->letters + used, sizeof g->letters - used, "%c%.*s", code,
                 has_optional_value(o) && g->operands_first ? 0 : has_arg, "::");
}

static void grammar_add(struct grammar *g, const struct args_program *p, const struct args_option *table)
{
    for (const struct args_option *o = table; o && o->name; o++)
        grammar_add_name(g, o, o->name, (unsigned char)args_letter(p, o));
}

static bool spells_option(const struct args_alias *alias)
{
    return alias->typed[0] == '-';
}

// They come last, so that a command's own option of the same name wins.
static void grammar_add_aliases(struct grammar *g, const struct args *a)
{
    for (const struct args_alias *alias = a->program->aliases; alias && alias->typed; alias++) {
        bool applies = !alias->command || (a->command && strcmp(alias->command, a->command->name) == 0);
        for (int i = 0, count = g->count; spells_option(alias) && applies && i < count; i++)
            if (strcmp(g->names[i], alias->option) == 0)
                grammar_add_name(g, g->rows[i], alias->typed + strlen("--"), 0);
    }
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

// Suggests an option with a similar name, or else the first one that the argument abbreviates.
static bool reject_unknown(struct args *a, const struct grammar *g, const char *argument)
{
    const char *name = argument + strspn(argument, "-");
    struct spelling nearest = {.typed = slice_of(name, strcspn(name, "="))};
    for (int i = 0; i < g->count; i++)
        (void)spelling_offer(&nearest, g->names[i]);
    for (int i = 0; !nearest.best && nearest.typed.len > 2 && i < g->count; i++)
        if (strncmp(g->names[i], name, nearest.typed.len) == 0)
            nearest.best = g->names[i];
    if (!nearest.best)
        return reject(a, "unknown option", argument);
    snprintf(a->error, sizeof a->error, "unknown option: %.100s; did you mean --%s?", argument, nearest.best);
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

// In another tool, the letter may stand for another option that begins with it: rpk's `-o start`.
static bool reject_choice(struct args *a, const struct grammar *g, const struct args_option *o,
                          const char *argument, const char *value)
{
    bool is_short = argument[1] != '-';
    int len = is_short ? 2 : (int)strcspn(argument, "=");
    for (int i = 0; is_short && i < g->count; i++)
        if (g->rows[i] != o && g->names[i][0] == argument[1] && g->rows[i]->value &&
            is_allowed(g->rows[i]->value, value)) {
            (void)snprintf(a->error, sizeof a->error, "%.*s must be one of %s; did you mean --%s %.40s?", len,
                           argument, o->value, g->names[i], value);
            return false;
        }
    (void)snprintf(a->error, sizeof a->error, "%.*s must be one of %s", len, argument, o->value);
    return false;
}

static bool is_quantity(const char *word)
{
    int64_t ms;
    return word && (isdigit((unsigned char)word[0]) || quantity_duration(word, &ms));
}

// The value of the option that getopt_long has just returned.
static const char *take_value(struct args *a, struct grammar *g, const struct args_option *o,
                              const char *argument, char **argv)
{
    if (has_optional_value(o) && !optarg && is_quantity(argv[optind])) {
        if (!g->operands_first)
            return argv[optind++];
        g->bare = &a->options[a->options_count];
        g->number = a->words_count;
    }
    bool short_with_equals = optarg == argument + 2 && *optarg == '='; // -o=json
    return short_with_equals ? optarg + 1 : o->value ? optarg : NULL;
}

static bool add_option(struct args *a, struct grammar *g, int code, const char *argument, char **argv)
{
    int index = grammar_find(g, code == ':' || code == '?' ? optopt : code);
    // Abbreviations are refused: `--all` must not silently mean `--all-brokers`.
    if (index < 0 || (argument[1] == '-' && strcspn(argument + 2, "=") != strlen(g->names[index])))
        return reject_unknown(a, g, argument);
    const struct args_option *o = g->rows[index];
    if (code == ':' || code == '?')
        return reject(a, o->value ? "option needs a value" : "option takes no value", argument);
    // `--topic $unset --dry-run` must not take the second option as a name; `--topic=--dry-run` does.
    const char *value = take_value(a, g, o, argument, argv);
    bool separate = value && !strchr(argument, '=');
    bool like_short =
        separate && value[0] == '-' && value[1] && !value[2] && grammar_find(g, (unsigned char)value[1]) >= 0;
    if ((separate && grammar_has(g, value)) || (like_short && argument[1] != '-'))
        return reject(a, "option needs a value", argument);
    if (like_short)
        g->doubtful = argument;
    if (value && !g->lenient && !is_allowed(o->value, value))
        return reject_choice(a, g, o, argument, value);
    // Only the key is repeated, because the value may be a secret.
    if (value && !g->lenient && strcmp(o->value, "KEY=VALUE") == 0 && !strchr(value, '=') &&
        strchr(value, ':')) {
        (void)snprintf(a->error, sizeof a->error,
                       "--%s is KEY=VALUE; write = instead of the colon after %.*s", g->names[index],
                       (int)strcspn(value, ":"), value);
        return false;
    }
    if (a->options_count == ARGS_OPTIONS_MAX)
        return reject(a, "too many options", argument);
    a->options[a->options_count++] = (struct args_given){o, value};
    return true;
}

// `drain --wait 3` names a broker and `drain 3 --wait 2m` a time, but `drain 3 --wait 2` could mean either.
static void place_number(struct args *a, const struct grammar *g, int name_words)
{
    if (g->number >= a->words_count || a->words_count - name_words <= operands_missing(a))
        return;
    const char *word = a->words[g->number], *positional = a->command->positional;
    if (positional && strchr(positional, '.') && !word[strspn(word, "0123456789,")]) {
        a->doubtful_operand = strchr(word, ',') ? NULL : word;
        return;
    }
    g->bare->value = word;
    a->words_count--;
    for (int i = g->number; i < a->words_count; i++)
        a->words[i] = a->words[i + 1];
}

// Collects options and words up to the first error. Without a->command it knows only the common options.
static bool scan(struct args *a, int name_words, bool lenient, int argc, char **argv)
{
    struct grammar g = {.letters = "-:", .lenient = lenient};
    if (a->command) {
        g.operands_first = a->command->operands_first;
        grammar_add(&g, a->program, a->command->options);
        grammar_add(&g, a->program, a->command->unlisted);
    }
    grammar_add(&g, a->program, a->program->options);
    grammar_add(&g, a->program, help_options);
    grammar_add_aliases(&g, a);
    a->options_count = a->words_count = 0;
    optind = 0; // restarts getopt_long
    for (int at = 1, code; (code = getopt_long(argc, argv, g.letters, g.longs, NULL)) != -1; at = optind) {
        if (code == OPERAND)
            a->words[a->words_count++] = optarg;
        else if (!add_option(a, &g, code, argv[at], argv) && !lenient)
            return false;
    }
    for (int i = optind; i < argc; i++) // after "--"
        a->words[a->words_count++] = argv[i];
    if (a->command && g.bare && !lenient)
        place_number(a, &g, name_words);
    // `--topic -p` names a topic, but `--topic $unset -p 3` must not name the topics "-p" and "3".
    if (g.doubtful && a->command && a->command->positional && a->words_count > name_words)
        return reject(a, "option needs a value", g.doubtful);
    return true;
}

// The number of leading words that spell the name, or 0. Its nouns may be singular.
static int match(const char *name, const struct args *a)
{
    int count = 0;
    for (; *name; count++) {
        size_t len = strcspn(name, " "), given = count < a->words_count ? strlen(a->words[count]) : 0;
        bool singular = given + 1 == len && name[given] == 's' && (count == 0 || name[len]);
        if (given == 0 || (given != len && !singular) || strncmp(a->words[count], name, given) != 0)
            return 0;
        name += len + (name[len] != 0);
    }
    return count;
}

// Sets a->command to the longest match, and returns the number of words that name it.
static int find_command(struct args *a)
{
    int longest = 0;
    a->command = NULL;
    for (const struct args_command *const *c = a->program->commands; *c; c++) {
        int words = match((*c)->name, a);
        for (const struct args_alias *alias = a->program->aliases; alias && alias->typed; alias++)
            if (!spells_option(alias) && strcmp(alias->command, (*c)->name) == 0 &&
                match(alias->typed, a) > words)
                words = match(alias->typed, a);
        if (words > longest) {
            longest = words;
            a->command = *c;
        }
    }
    for (const struct args_command *const *c = a->program->unlisted; c && *c; c++) {
        if (match((*c)->name, a) > longest) {
            longest = match((*c)->name, a);
            a->command = *c;
        }
    }
    return longest;
}

// `rebalance pause` is `rebalance --pause`.
static bool add_implied_flag(struct args *a)
{
    for (const struct args_alias *alias = a->program->aliases; alias && alias->typed; alias++)
        if (alias->option && !spells_option(alias) && match(alias->typed, a) > 0)
            return args_add(a, alias->option, NULL) || reject(a, "too many options", alias->typed);
    return true;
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
    const char *first = a->words_count ? a->words[0] : "", *second = a->words_count > 1 ? a->words[1] : "";
    if (args_flag(a, "version") || (a->words_count == 1 && strcmp(first, "version") == 0))
        return print_version(a);
    if (a->words_count == 0 && !scanned && !help)
        return args_usage(a, "%s (a command's own options come after the command)", a->error);
    bool alone = a->words_count < 2 || strcmp(second, "help") == 0;
    struct suggestion meant = suggest_command(a->program, first, alone ? "" : second);
    bool listed = (alone || !meant.text[0]) && help_print_commands(help ? stdout : stderr, a->program, first);
    if (a->words_count > 0 && !(alone && listed))
        return args_usage(a, "there is no command %s%s%s%s", first, *second ? " " : "", second, meant.text);
    if (!scanned && !help)
        return args_usage(a, "%s (choose one of the commands above first)", a->error);
    return help ? 0 : ARGS_USAGE;
}

static int refuse_operand(const struct args *a)
{
    const struct args_command *c = a->command;
    struct suggestion meant = {0};
    if (!strchr(c->name, ' ')) // `log-dirs drian`
        meant = suggest_command(a->program, c->name, a->words[0]);
    if ((!meant.command || meant.command == c->name) && !c->positional &&
        a->words_count > 1) // `cluster config get`
        meant = suggest_command(a->program, a->words[0], a->words[1]);
    if (meant.command && meant.command != c->name)
        return args_usage(a, "unexpected argument %s%s", a->words[0], meant.text);
    if (c->positional)
        return args_usage(a, "unexpected argument %s: the command takes only %s", a->words[0], c->positional);
    return args_usage(a, "unexpected argument %s: the command takes only options", a->words[0]);
}

// Reads an unfinished line, whose last word is the one to complete.
static int complete(struct args *a, int argc, char **argv)
{
    (void)scan(a, 0, true, argc - 1, argv);
    drop_words(a, a->words_count > 0 && strcmp(a->words[0], "help") == 0);
    struct strbuf before = {0};
    for (int i = 0; i < a->words_count; i++)
        strbuf_printf(&before, "%s ", a->words[i]);
    int name_words = find_command(a);
    if (a->words_count == 0 || !a->program->commands[0])
        a->command = a->program->implied;
    (void)scan(a, name_words, true, argc, argv);
    if (a->command && a->words_count >= name_words) {
        drop_words(a, name_words);
        (void)operands_assign(a);
    }
    int status = completion_answer(a, strbuf_text(&before), argv[argc - 1]);
    strbuf_fini(&before);
    a->words_count = 0;
    return status;
}

static int parse(struct args *a, int argc, char **argv)
{
    const struct args_program *program = a->program;
    const char *form = argc > 1 && strncmp(argv[1], "--help=", 7) == 0 ? argv[1] + 7 : "";
    if (argc > 2 && strcmp(form, "complete") == 0)
        return complete(a, argc - 1, argv + 1);
    if (argc == 2 && strcmp(form, "man") == 0) {
        help_print_man_page(stdout, program);
        return 0;
    }
    if (argc == 2 && strcmp(form, "markdown") == 0) {
        help_print_reference(stdout, program);
        return 0;
    }
    if (argc == 2 && completion_print_script(program, form))
        return 0;
    bool scanned = scan(a, 0, false, argc, argv), has_commands = program->commands[0] != NULL;
    bool help = has_commands && a->words_count > 0 && strcmp(a->words[0], "help") == 0;
    drop_words(a, help);
    if (has_commands && a->words_count == 2 && strcmp(a->words[0], "completion") == 0 &&
        completion_print_script(program, a->words[1]))
        return 0;
    int name_words = find_command(a);
    if (!has_commands || (a->words_count == 0 && !scanned))
        a->command = program->implied;
    if (!a->command) {
        help |= args_flag(a, "help") || (a->words_count == 2 && strcmp(a->words[1], "help") == 0);
        return without_command(a, scanned, help);
    }
    scanned = scan(a, name_words, false, argc, argv);
    if (help || args_flag(a, "help")) {
        help_print_command(stdout, program, a->command);
        return 0;
    }
    if (args_flag(a, "version"))
        return print_version(a);
    if (!scanned || !add_implied_flag(a))
        return args_usage(a, "%s", a->error);
    drop_words(a, name_words);
    if (!operands_assign(a))
        return args_usage(a, "%s", a->error);
    return a->words_count > 0 && !a->command->operands ? refuse_operand(a) : ARGS_RUN;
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

static const char *placeholder_of(const struct args *a, const char *name)
{
    for (int i = 0; i < a->options_count; i++)
        if (is_named(&a->options[i], name))
            return a->options[i].option->value + has_optional_value(a->options[i].option);
    return "";
}

static bool is_unit(const char *placeholder, const char *unit)
{
    size_t len = strcspn(placeholder, "]");
    return strlen(unit) == len && strncmp(placeholder, unit, len) == 0;
}

static bool read_number(const char *text, const char *placeholder, int64_t *out)
{
    char *end;
    errno = 0;
    *out = strtoll(text, &end, 10);
    if (errno == 0 && *text && !*end)
        return true;
    if (is_unit(placeholder, "BYTES"))
        return quantity_bytes(text, "", out);
    int64_t ms = 0, unit_ms = is_unit(placeholder, "SECONDS") ? 1000 : 1;
    if ((unit_ms == 1 && !is_unit(placeholder, "MS")) || !quantity_duration(text, &ms))
        return false;
    *out = ms / unit_ms;
    return ms % unit_ms == 0;
}

bool args_number(struct args *a, const char *name, int64_t low, int64_t high, int64_t otherwise, int64_t *out)
{
    const char *text = args_value(a, name);
    int64_t value = otherwise;
    const char *placeholder = text ? placeholder_of(a, name) : "";
    if (!text || (read_number(text, placeholder, &value) && value >= low && value <= high)) {
        *out = value;
        return true;
    }
    const char *units = is_unit(placeholder, "BYTES")     ? " (bytes, or a size such as 64KiB)"
                        : is_unit(placeholder, "SECONDS") ? " (seconds, or a duration such as 2m)"
                        : is_unit(placeholder, "MS")      ? " (milliseconds, or a duration such as 2s)"
                                                          : "";
    snprintf(a->error, sizeof(a->error), "--%s must be a whole number from %lld to %lld%s", name,
             (long long)low, (long long)high, units);
    return false;
}
