// SPDX-License-Identifier: Apache-2.0
// Finds the words and commands of a line, and fills the screen's lines with them.
#include "tools/kraft-admin/text/wrap.h"

#include <stdlib.h>
#include <string.h>

#include "tools/kraft-admin/text/capture.h"
#include "tools/kraft-admin/text/width.h"

#define PROGRAM_PREFIX "kraft-"
#define VERB_WORDS 2  // as in "brokers drain"
#define REST_INDENT 6 // deeper than any line that begins
#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"
#define PUNCTUATION ",.;:"

static bool begins_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static const char *end_of_word(const char *at)
{
    return at + strcspn(at, " \n");
}

static bool is_prose(const char *word)
{
    const char *behind = word + strspn(word, LOWER_CASE);
    return behind + strspn(behind, PUNCTUATION) == end_of_word(word);
}

// A command without quotes has no visible end. It takes its verb, and then what is an option, follows one, or
// is no plain word. If that is a word too many, a line only ends a little early.
static const char *end_of_bare_command(const char *word)
{
    const char *end = end_of_word(word);
    for (int taken = 0; *end == ' ' && !strchr(PUNCTUATION, end[-1]); taken++) {
        if (taken >= VERB_WORDS && *word != '-' && is_prose(end + 1))
            break;
        word = end + 1;
        end = end_of_word(word);
    }
    return end;
}

// The end of the word or the command that begins here.
static const char *end_of_unit(const char *at)
{
    if (begins_with(at, "'" PROGRAM_PREFIX))
        return end_of_word(at + 1 + strcspn(at + 1, "'\n"));
    return begins_with(at, PROGRAM_PREFIX) ? end_of_bare_command(at) : end_of_word(at);
}

static int width_between(const char *from, const char *to)
{
    return text_width(slice_of(from, (size_t)(to - from)));
}

// Returns the start of the next line.
static const char *print_line(const char *at, int columns, FILE *out)
{
    for (int column = 0; *at && *at != '\n';) {
        int gap = (int)strspn(at, " ");
        const char *unit = at + gap;
        at = end_of_unit(unit);
        int width = width_between(unit, at);
        if (column > 0 && column + gap + width > columns) {
            (void)fputc('\n', out);
            column = 0;
            gap = REST_INDENT;
        }
        (void)fprintf(out, "%*s%.*s", gap, "", (int)(at - unit), unit);
        column += gap + width;
    }
    (void)fputc('\n', out);
    return *at ? at + 1 : at;
}

void wrap_print(const struct view *v, json_t *answer, int columns, FILE *out)
{
    if (columns <= 0) {
        view_print(v, answer, out);
        return;
    }
    struct capture whole;
    capture_begin(&whole, &out);
    view_print(v, answer, out);
    capture_end(&whole, &out);
    for (const char *line = whole.text; line && *line;)
        line = print_line(line, columns, out);
    free(whole.text);
}
