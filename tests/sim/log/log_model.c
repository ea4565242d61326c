// SPDX-License-Identifier: Apache-2.0
// Runs code against simple models in memory, by seeds: the main program of log_model (storage/), raft_model
// (tests/unit/raft) and core_model (tests/unit/core/model), which differ in their models.
//
//   log_model [--model NAME|all] [--first SEED] [--seeds N] [--minutes M] [--trace] [--list]
//
// Every seed runs in a child process. The first finding ends it: seed, step, checker and the last steps are
// printed, one line each, and the exit status is 1.
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "tests/sim/log/lm_run.h"

#define SEED_SECONDS 60u // a run that takes longer hangs

static const char *program = "log_model"; // as it was called

struct options {
    const char *model;
    uint64_t first, seeds;
    unsigned minutes;
    bool trace;
};
struct totals {
    uint64_t seeds, steps, faults, stops;
};

static double now_seconds(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void run_child(const struct lm_model *m, uint64_t seed, bool trace, struct lm_told *told)
{
    struct lm_run r = {.seed = seed, .verbose = trace, .told = told};
    r.rng = seed * 0x2545f4914f6cdd1du + (uint64_t)(unsigned char)m->name[0];
    (void)alarm(SEED_SECONDS);
    lm_count_memory();
    m->run(&r);
    (void)fflush(stdout);
    _exit(0);
}

static void print_finding(const struct lm_model *m, uint64_t seed, const struct lm_told *told, int status)
{
    const char *checker = told->checker;
    char text[64] = "";
    if (!*checker && WIFSIGNALED(status)) {
        checker = WTERMSIG(status) == SIGALRM ? "liveness" : "assertions-hold";
        (void)snprintf(text, sizeof(text), "signal %d", WTERMSIG(status));
    } else if (!*checker) {
        checker = "sanitizers-are-silent";
        (void)snprintf(text, sizeof(text), "exit status %d", WEXITSTATUS(status));
    }
    printf("model: %s\nseed: %llu\nstep: %llu\nchecker: %s\n%s%s\ntrace:\n", m->name,
           (unsigned long long)seed, (unsigned long long)told->step, checker, told->text, text);
    uint64_t from = told->lines > LM_TRACE_LINES ? told->lines - LM_TRACE_LINES : 0;
    for (uint64_t i = from; i < told->lines; i++)
        printf("%s\n", told->trace[i % LM_TRACE_LINES]);
    printf("again: %s --model %s --first %llu --seeds 1 --trace\n", program, m->name,
           (unsigned long long)seed);
}

// Returns whether the seed is all right.
static bool run_seed(const struct lm_model *m, uint64_t seed, bool trace, struct lm_told *told,
                     struct totals *sum)
{
    memset(told, 0, sizeof(*told));
    (void)fflush(stdout);
    pid_t child = fork();
    if (child < 0) {
        perror("fork");
        exit(2);
    }
    if (child == 0)
        run_child(m, seed, trace, told);
    int status = 0;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    sum->seeds++;
    sum->steps += told->step;
    sum->faults += told->faults;
    sum->stops += told->stops;
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return true;
    print_finding(m, seed, told, status);
    return false;
}

static void usage(void)
{
    fprintf(stderr,
            "usage: %s [--model NAME|all] [--first SEED] [--seeds N] [--minutes M] "
            "[--trace] [--list]\n",
            program);
    exit(2);
}

static uint64_t number(const char *text)
{
    char *end = NULL;
    uint64_t n = *text >= '0' && *text <= '9' ? strtoull(text, &end, 10) : 0;
    if (end == NULL || *end != '\0')
        usage();
    return n;
}

static void parse(int argc, char **argv, struct options *o)
{
    for (int i = 1; i < argc; i++) {
        const char *word = argv[i], *value = i + 1 < argc ? argv[i + 1] : NULL;
        if (strcmp(word, "--trace") == 0) {
            o->trace = true;
            continue;
        }
        if (strcmp(word, "--list") == 0) {
            for (size_t k = 0; lm_models[k]; k++)
                printf("%s\n", lm_models[k]->name);
            exit(0);
        }
        if (!value)
            usage();
        i++;
        if (strcmp(word, "--model") == 0)
            o->model = value;
        else if (strcmp(word, "--first") == 0)
            o->first = number(value);
        else if (strcmp(word, "--seeds") == 0)
            o->seeds = number(value);
        else if (strcmp(word, "--minutes") == 0)
            o->minutes = (unsigned)number(value);
        else
            usage();
    }
}

int main(int argc, char **argv)
{
    struct options o = {.model = "all", .first = 1, .seeds = 100};
    const char *slash = strrchr(argv[0], '/');
    program = slash ? slash + 1 : argv[0];
    parse(argc, argv, &o);
    if (o.minutes)
        o.seeds = UINT64_MAX;
    if (o.seeds == 0)
        usage();
    struct lm_told *told =
        mmap(NULL, sizeof(*told), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (told == MAP_FAILED) {
        perror("mmap");
        return 2;
    }
    struct totals sum = {0};
    double begin = now_seconds();
    bool good = true, any = false;
    for (uint64_t n = 0; n < o.seeds && good; n++) {
        for (size_t k = 0; lm_models[k] && good; k++) {
            if (strcmp(o.model, "all") != 0 && strcmp(o.model, lm_models[k]->name) != 0)
                continue;
            any = true;
            good = run_seed(lm_models[k], o.first + n, o.trace, told, &sum);
        }
        if (!any)
            usage();
        if (o.minutes && now_seconds() - begin > o.minutes * 60.0)
            break;
    }
    double took = now_seconds() - begin;
    printf("%s: seeds from %llu, %llu runs, %llu steps, %llu failed calls, %llu stops, %.1f s", o.model,
           (unsigned long long)o.first, (unsigned long long)sum.seeds, (unsigned long long)sum.steps,
           (unsigned long long)sum.faults, (unsigned long long)sum.stops, took);
    printf("\n");
    return good ? 0 : 1;
}
