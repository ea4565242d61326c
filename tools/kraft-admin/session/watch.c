// SPDX-License-Identifier: Apache-2.0
// Runs the rounds of --watch on the same connections, and shows each one when it is complete.
#include "tools/kraft-admin/session/watch.h"

#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "tools/cli/terminal.h"
#include "tools/kraft-admin/text/capture.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/text/width.h"

#define CLEAR_SCREEN "\033[H\033[2J"
#define INTERVAL_SECONDS_MAX 86400
#define FRAME_LINES 4 // the title, a blank line, the count of further lines, and the cursor

// Lets the client retry again, and finds the brokers that have come or gone.
static int renew_client(struct admin *a)
{
    struct kclient *c = a->client;
    struct kclient_conn *conn;
    if (!c)
        return ADMIN_OK;
    c->gave_up_ms = 0;
    (void)kclient_refresh(c, &a->err); // a controller cannot tell
    int rc = kclient_any(c, &conn, &a->err);
    return rc == 0 ? ADMIN_OK : admin_failed(a, rc);
}

// Only the connections outlive a round.
static int run_round(struct admin *a, int (*run)(struct admin *a))
{
    struct admin fresh = *a;
    arena_init(&fresh.arena);
    int status = renew_client(&fresh);
    if (status == ADMIN_OK)
        status = run(&fresh);
    a->client = fresh.client;
    a->round = fresh.round;
    arena_fini(&fresh.arena);
    return status;
}

// The screen's lines for the first line of `*text`, which moves on to the next.
static int pass_line(const char **text, int columns)
{
    size_t len = strcspn(*text, "\n");
    int width = text_width(slice_of(*text, len));
    *text += len + ((*text)[len] == '\n');
    return columns > 0 && width > 0 ? (width + columns - 1) / columns : 1;
}

static int count_lines(const char *text, int columns)
{
    int lines = 0;
    while (*text)
        lines += pass_line(&text, columns);
    return lines;
}

// Prints the lines that fit, and says how many do not.
static void print_top(const char *text, int lines, int columns)
{
    const char *end = text;
    for (const char *next = text; *next && (lines -= pass_line(&next, columns)) >= 0;)
        end = next;
    (void)fwrite(text, 1, (size_t)(end - text), stdout);
    if (*end)
        (void)printf("and %s\n", units_count(count_lines(end, 0), "more line").text);
}

static void draw(const struct admin *a, const char *output, const char *messages)
{
    struct terminal_size size = terminal_size();
    char now[16] = "";
    struct tm parts;
    if (localtime_r(&(time_t){time(NULL)}, &parts))
        (void)strftime(now, sizeof now, "%T", &parts);
    terminal_control(STDOUT_FILENO, CLEAR_SCREEN);
    (void)printf("%s at %s; Ctrl-C ends it\n\n", a->verb, now);
    int room =
        size.lines > FRAME_LINES && !args_flag(&a->args, "wide") ? size.lines - FRAME_LINES : INT32_MAX;
    int below = count_lines(messages, size.columns);
    if (below > room / 2)
        below = --room / 2;
    print_top(output, room - below, size.columns);
    print_top(messages, below, size.columns);
}

static void append(const struct admin *a, const char *output)
{
    json_t *document = a->json ? json_loads(output, JSON_ALLOW_NUL, NULL) : NULL;
    if (document)
        (void)json_dumpf(document, stdout, JSON_COMPACT);
    else
        (void)fputs(output, stdout);
    if (*output)
        (void)putchar('\n');
    json_decref(document);
}

int watch_run(struct admin *a, int (*run)(struct admin *a))
{
    int64_t seconds;
    if (!args_number(&a->args, "interval", 1, INTERVAL_SECONDS_MAX, 2, &seconds))
        return admin_usage(a, "%s", a->args.error);
    bool draws = !a->json && isatty(STDOUT_FILENO);
    for (;; a->round = ADMIN_LATER_ROUND) {
        struct capture output, messages = {.original = stderr};
        capture_begin(&output, &stdout);
        if (draws && isatty(STDERR_FILENO))
            capture_begin(&messages, &stderr);
        int status = run_round(a, run);
        capture_end(&messages, &stderr);
        capture_end(&output, &stdout);
        bool ends = status == ADMIN_USAGE || a->round == ADMIN_LAST_ROUND ||
                    (a->round == ADMIN_FIRST_ROUND && status != ADMIN_OK && output.len == 0);
        const char *answer = output.text ? output.text : "", *said = messages.text ? messages.text : "";
        if (draws && !ends) {
            draw(a, answer, said);
        } else {
            append(a, answer);
            (void)fputs(said, stderr);
        }
        free(output.text);
        free(messages.text);
        if (ends || (status = admin_flush(a)) != ADMIN_OK)
            return status;
        sleep_ms((int)seconds * 1000);
    }
}
