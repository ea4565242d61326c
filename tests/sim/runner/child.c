// SPDX-License-Identifier: Apache-2.0
// Children: fork, limits, what they say and how they end.
#include "tests/sim/runner/child.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "tests/sim/runner/trace.h"

#define CPU_SECONDS_MAX 240             // of a run; past it, it turns in circles
#define MEMORY_BYTES_MAX (6ull << 30)   // of its address space
#define WALL_MS_MAX (10ull * 60 * 1000) // of a run on a busy machine
#define STORY_LINES 60                  // of the report of a failure: faults and notes
#define EVENT_LINES 60                  // and the last events of the world

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SANITIZED 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SANITIZED 1
#endif
#endif
#ifndef SANITIZED
#define SANITIZED 0
#endif

uint64_t child_clock_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static void limit(int what, uint64_t value)
{
    struct rlimit l = {.rlim_cur = value, .rlim_max = value};
    (void)setrlimit((__rlimit_resource_t)what, &l);
}

// Other addresses, in another order, and other rests in fresh memory than the first run had.
static void rearrange_memory(void)
{
    enum { BLOCKS = 4096, STRIDE = 2741 };
    static void *blocks[BLOCKS]; // every other one stays, so that the others do not grow together
    (void)mallopt(M_PERTURB, 0x5a);
    for (unsigned i = 0; i < BLOCKS; i++)
        blocks[i] = malloc(16 + hash_u64(i) % 2000);
    for (unsigned i = 0; i < BLOCKS; i++) {
        unsigned k = i * STRIDE % BLOCKS;
        if (k % 2 == 0)
            free(blocks[k]);
    }
}

__attribute__((noreturn)) static void be_child(struct child *c, const struct child_opts *o, int err_fd)
{
    (void)dup2(err_fd, STDERR_FILENO);
    limit(RLIMIT_CPU, CPU_SECONDS_MAX);
    limit(RLIMIT_CORE, 0);
    if (!SANITIZED) // which reserve address space without end
        limit(RLIMIT_AS, MEMORY_BYTES_MAX);
    if (o->same_as)
        rearrange_memory();
    if (o->trace_to_stdout)
        (void)setvbuf(stdout, NULL, _IOLBF, 0); // what was said stays said when it crashes
    FILE *trace = o->trace_to_stdout ? stdout : NULL;
    if (o->run)
        o->run(&c->plan, trace, c->report);
    else
        run_plan(&c->plan, trace, c->report);
    plan_free(&c->plan);
    exit(0);
}

struct child *child_start(const struct plan *p, const struct child_opts *o)
{
    struct child *c = calloc(1, sizeof *c);
    int fds[2];
    MUST(c != NULL);
    plan_copy(&c->plan, p);
    c->report = mmap(NULL, sizeof *c->report, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    MUST(c->report != MAP_FAILED && pipe2(fds, O_CLOEXEC) == 0);
    c->report->keep_lines = o->keep_lines;
    c->report->same_as = o->same_as;
    c->started_ms = child_clock_ms();
    (void)fflush(stdout);
    (void)fflush(stderr);
    c->pid = fork();
    MUST(c->pid >= 0);
    if (c->pid == 0) {
        (void)close(fds[0]);
        be_child(c, o, fds[1]);
    }
    (void)close(fds[1]);
    (void)fcntl(fds[0], F_SETFL, O_NONBLOCK);
    c->fd = fds[0];
    return c;
}

// Keeps the end of what a child says.
static void keep_errors(struct child *c, const char *bytes, size_t len)
{
    size_t room = sizeof c->errors - 1;
    if (len > room) {
        bytes += len - room;
        len = room;
    }
    if (c->errors_len + len > room) {
        size_t drop = c->errors_len + len - room;
        memmove(c->errors, c->errors + drop, c->errors_len - drop);
        c->errors_len -= drop;
    }
    memcpy(c->errors + c->errors_len, bytes, len);
    c->errors_len += len;
    c->errors[c->errors_len] = '\0';
}

static void take_output(struct child *c)
{
    char bytes[4096];
    while (c->fd >= 0) {
        ssize_t n = read(c->fd, bytes, sizeof bytes);
        if (n > 0)
            keep_errors(c, bytes, (size_t)n);
        else if (n < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        else {
            (void)close(c->fd);
            c->fd = -1;
        }
    }
}

static bool reap(struct child *c)
{
    take_output(c);
    if (c->fd >= 0 && child_clock_ms() - c->started_ms > WALL_MS_MAX && !c->killed) {
        c->killed = true;
        (void)kill(c->pid, SIGKILL);
    }
    if (c->fd >= 0)
        return false;
    (void)waitpid(c->pid, &c->status, 0);
    c->took_ms = child_clock_ms() - c->started_ms;
    c->pid = 0;
    return true;
}

bool child_poll(struct child *const *children, unsigned count, int wait_ms)
{
    struct pollfd polls[64];
    unsigned used = 0;
    for (unsigned i = 0; i < count; i++)
        if (children[i] && children[i]->pid && used < 64)
            polls[used++] = (struct pollfd){.fd = children[i]->fd, .events = POLLIN};
    (void)poll(polls, used, wait_ms);
    bool ended = false;
    for (unsigned i = 0; i < count; i++)
        if (children[i] && children[i]->pid)
            ended |= reap(children[i]);
    return ended;
}

void child_wait(struct child *c)
{
    while (c->pid)
        (void)child_poll(&c, 1, 1000);
}

void child_free(struct child *c)
{
    if (c == NULL)
        return;
    if (c->pid) {
        (void)kill(c->pid, SIGKILL);
        child_wait(c);
    }
    plan_free(&c->plan);
    (void)munmap(c->report, sizeof *c->report);
    free(c);
}

// ---- outcomes -------------------------------------------------------------------------------------------
const char *child_failure(const struct child *c)
{
    if (c->report->failed)
        return c->report->checker;
    if (WIFEXITED(c->status) && WEXITSTATUS(c->status) == 0 && c->report->done)
        return NULL;
    if (strstr(c->errors, "Sanitizer") || strstr(c->errors, "runtime error:"))
        return "sanitizer";
    if (c->killed || (WIFSIGNALED(c->status) && WTERMSIG(c->status) == SIGXCPU) ||
        (WIFSIGNALED(c->status) && WTERMSIG(c->status) == SIGKILL))
        return "no-endless-loop";
    return "no-crash";
}

// The first line that says something.
static const char *first_line(const struct child *c)
{
    static const char *const marks[] = {"runtime error:", "ERROR: ", "must not happen", "unreachable"};
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
        const char *at = strstr(c->errors, marks[i]);
        while (at && at > c->errors && at[-1] != '\n')
            at--;
        if (at)
            return at;
    }
    return c->errors;
}

const char *child_reason(const struct child *c)
{
    if (c->report->failed)
        return c->report->reason;
    return c->errors_len ? first_line(c) : c->killed ? "it was killed after minutes" : "";
}

bool child_same_failure(const struct child *a, const struct child *b)
{
    const char *x = child_failure(a), *y = child_failure(b);
    if (x == NULL || y == NULL || strcmp(x, y) != 0)
        return false;
    if (a->report->failed || strcmp(x, "sanitizer") == 0)
        return true;
    const char *s = child_reason(a), *t = child_reason(b);
    return strncmp(s, t, strcspn(s, "\n")) == 0;
}

static void print_lines(char lines[][RUN_TRACE_BYTES], uint64_t count, uint64_t last, FILE *to)
{
    uint64_t first = count > last ? count - last : 0;
    for (uint64_t i = first; i < count; i++)
        fprintf(to, "    %s\n", lines[i % RUN_TRACE_LINES]);
}

void child_print_failure(const struct child *c, const char *how, FILE *to)
{
    struct run_report *r = c->report;
    const char *reason = child_reason(c);
    fprintf(to, "FAILED seed %" PRIu64 " step %" PRIu64 " time %" PRIu64 ".%06" PRIu64 " s checker %s\n",
            c->plan.seed, r->steps, r->virtual_us / 1000000, r->virtual_us % 1000000, child_failure(c));
    fprintf(to, "  reason: %.*s\n", (int)(c->report->failed ? strlen(reason) : strcspn(reason, "\n")),
            reason);
    if (!r->failed && WIFSIGNALED(c->status))
        fprintf(to, "  ended by signal %d\n", WTERMSIG(c->status));
    if (r->stories) {
        fprintf(to, "  what happened last:\n");
        print_lines(r->story, r->stories, STORY_LINES, to);
        fprintf(to, "  the last events of the world:\n");
        print_lines(r->line, r->lines, EVENT_LINES, to);
    }
    if (!r->failed && c->errors_len)
        fprintf(to, "  what it said:\n%s\n", c->errors);
    fprintf(to, "  repeat: tests/sim/run %s\n", how);
    (void)fflush(to);
}

struct child *child_again(const struct child *c, const struct child_opts *o)
{
    struct child_opts with_lines = *o;
    with_lines.keep_lines = true;
    with_lines.same_as = c->report;
    struct child *again = child_start(&c->plan, &with_lines);
    child_wait(again);
    return again;
}

bool child_same_run(const struct child *first, const struct child *again)
{
    const char *failure = child_failure(first);
    if (failure ? !child_same_failure(first, again) : child_failure(again) != NULL)
        return false;
    if (failure && strcmp(failure, "no-endless-loop") == 0) // how far it came is the machine's affair
        return true;
    return first->report->steps == again->report->steps &&
           first->report->result.trace_hash == again->report->result.trace_hash;
}
