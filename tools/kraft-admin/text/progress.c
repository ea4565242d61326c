// SPDX-License-Identifier: Apache-2.0
// Measures the rate of a long operation and draws its progress.
#include "tools/kraft-admin/text/progress.h"

#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "core/base/strbuf.h"
#include "tools/cli/terminal.h"
#include "tools/client/kclient.h"
#include "tools/kraft-admin/text/units.h"

#define PLAIN_LINE_MS 5000   // between lines when there is no terminal
#define RATE_WINDOW_MS 10000 // the rate is a moving average over about this long
#define BAR_CELLS 20

struct progress progress_begin(void)
{
    return (struct progress){.terminal = isatty(STDERR_FILENO)};
}

void progress_clear(const struct progress *p)
{
    if (p->terminal)
        terminal_control(STDERR_FILENO, "\r\033[K");
}

void progress_sample(struct progress *p, int64_t bytes)
{
    int64_t now = kclient_now_ms(), step = now - p->sampled_ms;
    if (p->started_ms == 0) {
        p->started_ms = now;
    } else if (step > 0) {
        int64_t past =
            p->sampled_ms - p->started_ms < RATE_WINDOW_MS ? p->sampled_ms - p->started_ms : RATE_WINDOW_MS;
        p->rate = (p->rate * (double)past + 1000.0 * (double)(bytes > p->bytes ? bytes - p->bytes : 0)) /
                  (double)(past + step);
    }
    p->sampled_ms = now;
    p->bytes = bytes > p->bytes ? bytes : p->bytes;
}

// A partition whose bytes are all copied still has to be switched over, so only the last one makes it 100.
static int percent_done(struct progress_counts counts)
{
    if (counts.partitions >= counts.partitions_total)
        return 100;
    double share = counts.bytes_total > 0 ? (double)counts.bytes / (double)counts.bytes_total
                                          : (double)counts.partitions / (double)counts.partitions_total;
    return share < 0.99 ? (int)(100 * share) : 99;
}

static void add_bar(struct strbuf *line, int percent)
{
    strbuf_add_str(line, "[");
    for (int cell = 0; cell < BAR_CELLS; cell++)
        strbuf_add_str(line, 100 * (cell + 1) <= percent * BAR_CELLS ? "#" : "-");
    strbuf_add_str(line, "] ");
}

void progress_draw(struct progress *p, struct progress_counts counts)
{
    int percent = percent_done(counts);
    struct strbuf line = {0};
    if (p->terminal)
        add_bar(&line, percent);
    strbuf_printf(&line, "%3d%%  %s of %s", percent, units_bytes(counts.bytes).text,
                  units_bytes(counts.bytes_total).text);
    if (p->rate >= 1)
        strbuf_printf(&line, "  %s/s", units_bytes((int64_t)p->rate).text);
    if (counts.paused)
        strbuf_add_str(&line, "  paused");
    else if (p->rate >= 1 && counts.bytes < counts.bytes_total)
        strbuf_printf(
            &line, "  %s left",
            units_duration((int64_t)(1000.0 * (double)(counts.bytes_total - counts.bytes) / p->rate)).text);
    strbuf_printf(&line, "  %lld/%lld partitions", (long long)counts.partitions,
                  (long long)counts.partitions_total);
    struct winsize size = {0};
    progress_clear(p);
    if (p->terminal) {
        (void)ioctl(STDERR_FILENO, TIOCGWINSZ, &size);
        (void)fprintf(stderr, "%.*s", size.ws_col - 1,
                      strbuf_text(&line)); // a wrapped line could not be redrawn
    } else if (p->printed_ms == 0 || p->sampled_ms - p->printed_ms >= PLAIN_LINE_MS) {
        (void)fprintf(stderr, "%s\n", strbuf_text(&line));
        p->printed_ms = p->sampled_ms;
    }
    strbuf_fini(&line);
}
