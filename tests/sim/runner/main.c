// SPDX-License-Identifier: Apache-2.0
// The simulator's program: seeds or plans, run in children, with what they found.
#include <dirent.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include "tests/sim/plan/plan_features.h"
#include "tests/sim/runner/batch.h"

static const char usage[] =
    "usage: tests/sim/run [option]...\n"
    "\n"
    "Runs whole clusters in a simulated world under faults that a seed decides. Without options: seed 1.\n"
    "Without --fault or a mode, --plain to --slow, each seed draws which features it combines.\n"
    "\n"
    "  --seed S          run this seed\n"
    "  --seeds N         run N seeds, from --first on\n"
    "  --first S         the first of them (1)\n"
    "  --minutes M       run seeds from --first on for M minutes (0.5: half a minute)\n"
    "  --jobs J          runs at a time (2)\n"
    "  --fault LIST      only these kinds of faults, all of them in every run: words with commas between\n"
    "                    them, `all`, `none`; where an operation is named, only these operations, too\n"
    "  --plain           none of the features below\n"
    "  --replicated      replicated topics in every run, instead of every other one\n"
    "  --share           a share group with workers and dead letters in every run\n"
    "  --tiered          tiered topics in every run, and faults of the store\n"
    "  --autopilot       replicated topics, and times so short that the autopilot acts\n"
    "  --mirror          two clusters, a mirror, promotions and failbacks (not with --share)\n"
    "  --mistakes        an operator who errs and follows only health (not with --mirror)\n"
    "  --blackouts       power cuts of all nodes, every few seconds\n"
    "  --growth          no settings for copies; one broker becomes three or more, and fewer again\n"
    "                    (with no other mode)\n"
    "  --break           faults beyond what a cluster must survive: loss must be reported, never silent\n"
    "                    (with no other mode)\n"
    "  --pauses          the pauses that docs/prepare/failover.md promises, a scenario for each seed\n"
    "                    (with no other mode, --fault or --faults-ms)\n"
    "  --slow            a node stays slow or faulty, and writes must stay quick (with no other mode or\n"
    "                    --fault)\n"
    "  --unsynced        syncing is turned off, so a power cut may lose records (with any mode, or none)\n"
    "  --faults-ms N     length of the part with faults\n"
    "  --trace           one line for each event on stdout\n"
    "  --plan FILE       run this plan\n"
    "  --corpus DIR      run every *.plan in this directory\n"
    "  --write-plan      print the plan of the seed and do not run it\n"
    "  --shrink[=SEC]    cut a plan that fails down to a small one that fails in the same way (120 seconds)\n"
    "  --out DIR         where shrunk plans go (.)\n"
    "  --go-on           do not end at the first failure\n"
    "  --repeat N        make every N-th run that is well twice: it must be the same (50; 0: none)\n"
    "  --hashes          print only what two builds must agree on: seeds, steps, hash of the trace\n"
    "  --quiet           no line for a run that is well\n"
    "  --json FILE       write a summary\n"
    "  --kinds           list the kinds of faults and operations\n"
    "  --checkers        list the checkers, and the excuses that they may accept\n"
    "  --help            this\n"
    "\n"
    "Exit status: 0 all is well, 1 a run failed, 2 usage.\n";

struct options {
    struct batch batch;           // what is run
    struct plan_filter filter;    // of seeds
    bool named[PLAN_KINDS_COUNT]; // by --fault, one by one
    uint64_t first, count;        // seeds; count 0: no end
    const char *plan, *corpus;    // files instead of seeds
    const char *json;             // file of the summary
    bool write_plan;              // only that
    DIR *dir;                     // of the corpus, open
};

__attribute__((noreturn, format(printf, 1, 2))) static void refuse(const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    fprintf(stderr, "tests/sim/run: ");
    vfprintf(stderr, fmt, args);
    fprintf(stderr, "; see tests/sim/run --help\n");
    va_end(args);
    exit(2);
}

// ---- options --------------------------------------------------------------------------------------------
static uint64_t number(const char *name, const char *text)
{
    char *end = NULL;
    uint64_t n = text && *text >= '0' && *text <= '9' ? strtoull(text, &end, 10) : 0;
    if (end == NULL || *end != '\0')
        refuse("%s wants a number", name);
    return n;
}

// "5", "0.5": in milliseconds.
static uint64_t minutes(const char *text)
{
    char *end = NULL;
    double n = text ? strtod(text, &end) : 0;
    if (end == NULL || end == text || *end != '\0' || !(n > 0 && n < 100000))
        refuse("--minutes wants a number of minutes");
    return (uint64_t)(n * 60000);
}

static void read_faults(struct options *o, const char *list)
{
    struct plan_filter *f = &o->filter;
    f->only = true;
    f->draws_features = false;
    while (list && *list) {
        size_t len = strcspn(list, ",");
        struct slice word = slice_of(list, len);
        int kind = plan_kind_of(word);
        if (kind >= 0)
            f->kinds[kind] = o->named[kind] = true;
        else if (slice_equal_str(word, "all"))
            for (int k = 0; k < PLAN_KINDS_COUNT; k++)
                f->kinds[k] = true;
        else if (!slice_equal_str(word, "none"))
            refuse("unknown fault '%.*s' (--kinds lists them)", (int)len, list);
        list += len + (list[len] == ',');
    }
}

static void add_how(struct options *o, const char *name, const char *value)
{
    size_t len = strlen(o->batch.how);
    (void)snprintf(o->batch.how + len, sizeof o->batch.how - len, " %s%s%s", name, value ? " " : "",
                   value ? value : "");
}

static void print_kinds(void)
{
    for (int k = 0; k < PLAN_KINDS_COUNT; k++)
        printf("%-16s %s\n", plan_kind_word((enum plan_kind)k), plan_kind_what((enum plan_kind)k));
}

static bool read_mode(struct options *o, const char *name)
{
    struct plan_filter *f = &o->filter;
    if (strcmp(name, "--unsynced") == 0) { // it leaves the features to the other options
        f->unsynced = true;
        return true;
    }
    enum plan_feature feature = 0;
    while (feature < PLAN_RECOVERS &&
           (strncmp(name, "--", 2) != 0 || strcmp(name + 2, plan_feature_word(feature)) != 0))
        feature++;
    if (feature < PLAN_RECOVERS)
        f->features |= plan_feature_bit(feature);
    else if (strcmp(name, "--break") == 0)
        f->break_limits = true;
    else if (strcmp(name, "--growth") == 0)
        f->grows = true;
    else if (strcmp(name, "--slow") == 0)
        f->slow = true;
    else if (strcmp(name, "--pauses") == 0)
        f->pauses = true;
    else if (strcmp(name, "--replicated") == 0)
        f->replicated = true;
    else if (strcmp(name, "--plain") != 0)
        return false;
    f->draws_features = false;
    return true;
}

// Options without a value. false: it is none of them.
static bool read_flag(struct options *o, const char *name)
{
    struct batch *b = &o->batch;
    if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0) {
        fputs(usage, stdout);
        exit(0);
    }
    if (strcmp(name, "--kinds") == 0) {
        print_kinds();
        exit(0);
    }
    if (strcmp(name, "--checkers") == 0) {
        for (size_t i = 0; sim_checker_table[i] != NULL; i++)
            printf("%-32s %s\n", sim_checker_table[i]->name, sim_checker_table[i]->what);
        excuse_table_print(stdout);
        exit(0);
    }
    if (strcmp(name, "--trace") == 0)
        b->opts.trace_to_stdout = true;
    else if (strcmp(name, "--write-plan") == 0)
        o->write_plan = true;
    else if (strcmp(name, "--go-on") == 0)
        b->go_on = true;
    else if (strcmp(name, "--hashes") == 0)
        b->hashes = true;
    else if (strcmp(name, "--quiet") == 0)
        b->quiet = true;
    else if (strcmp(name, "--shrink") == 0)
        b->shrink_ms = 120000;
    else if (strncmp(name, "--shrink=", 9) == 0)
        b->shrink_ms = 1000 * number("--shrink", name + 9);
    else if (read_mode(o, name))
        add_how(o, name, NULL);
    else
        return false;
    return true;
}

static void read_option(struct options *o, const char *name, const char *value)
{
    struct batch *b = &o->batch;
    if (strcmp(name, "--seed") == 0) {
        o->first = number(name, value);
        o->count = 1;
    } else if (strcmp(name, "--seeds") == 0) {
        o->count = number(name, value);
        if (o->count == 0)
            refuse("--seeds wants a number from 1 on");
    } else if (strcmp(name, "--first") == 0)
        o->first = number(name, value);
    else if (strcmp(name, "--minutes") == 0) {
        o->count = 0;
        b->until_ms = child_clock_ms() + minutes(value);
    } else if (strcmp(name, "--jobs") == 0)
        b->jobs = (unsigned)number(name, value);
    else if (strcmp(name, "--fault") == 0) {
        read_faults(o, value);
        add_how(o, name, value);
    } else if (strcmp(name, "--faults-ms") == 0) {
        o->filter.faults_ms = number(name, value);
        add_how(o, name, value);
    } else if (strcmp(name, "--repeat") == 0)
        b->repeat_every = number(name, value);
    else if (strcmp(name, "--plan") == 0)
        o->plan = value;
    else if (strcmp(name, "--corpus") == 0)
        o->corpus = value;
    else if (strcmp(name, "--out") == 0)
        b->out = value;
    else if (strcmp(name, "--json") == 0)
        o->json = value;
    else
        refuse("unknown option '%s'", name);
}

// ---- options that would be dropped
#define FEATURES "--share --tiered --autopilot --mirror --mistakes --blackouts "
#define MODES FEATURES "--plain --replicated --growth --break --pauses --slow "
#define SEEDS "--seed --seeds --first --minutes "

static const struct {
    const char *option;
    const char *others; // that cannot go with it, each followed by a space
} conflicts[] = {
    {"--plain", FEATURES},
    {"--growth", MODES},
    {"--break", MODES},
    {"--slow", MODES "--fault "},
    {"--pauses", MODES "--fault --faults-ms "},
    {"--plan", MODES SEEDS "--unsynced --fault --faults-ms --corpus "},
    {"--corpus", MODES SEEDS "--unsynced --fault --faults-ms "},
    {"--seed", SEEDS},
    {"--minutes", "--seeds "},
    {"--write-plan", "--seeds --minutes --corpus --trace --json "},
};

static void refuse_conflict(const char *option, const char *other)
{
    char word[32];
    (void)snprintf(word, sizeof word, "%s ", other);
    for (size_t i = 0; i < sizeof conflicts / sizeof *conflicts; i++)
        if (strcmp(option, conflicts[i].option) == 0 && strcmp(option, other) != 0 &&
            strncmp(other, "--", 2) == 0 && strstr(conflicts[i].others, word))
            refuse("%s cannot go with %s", option, other);
}

static void refuse_dropped(const struct options *o, int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        for (int k = 1; k < argc; k++)
            refuse_conflict(argv[i], argv[k]);
    struct plan_filter f = o->filter;
    memcpy(f.kinds, o->named, sizeof f.kinds);
    int kind = plan_filter_dropped_kind(&f);
    if (kind >= 0)
        refuse("no plan with these options has the fault '%s'", plan_kind_word((enum plan_kind)kind));
}

static void read_options(struct options *o, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (read_flag(o, argv[i]))
            continue;
        const char *value = i + 1 < argc ? argv[i + 1] : NULL;
        if (value == NULL && strncmp(argv[i], "--", 2) == 0)
            refuse("%s wants a value, or is unknown", argv[i]);
        read_option(o, argv[i], value);
        i++;
    }
    if (o->batch.jobs == 0 || o->batch.jobs > BATCH_JOBS_MAX)
        refuse("--jobs wants a number from 1 to %d", BATCH_JOBS_MAX);
    refuse_dropped(o, argc, argv);
}

// ---- plans ----------------------------------------------------------------------------------------------
static bool next_seed(void *data, struct plan *p, char *name, size_t size)
{
    struct options *o = data;
    static const char format[] = "seed %" PRIu64;
    if (o->count == 0 && o->batch.until_ms == 0)
        return false;
    plan_make(p, o->first, &o->filter);
    (void)snprintf(name, size, format, o->first++);
    if (o->count > 0 && --o->count == 0)
        o->batch.until_ms = 1; // the last one
    return true;
}

static void read_plan_or_refuse(struct plan *p, const char *path)
{
    struct errmsg msg = {.text = ""};
    if (plan_load(p, path, &msg) != 0)
        refuse("%s", msg.text);
}

static bool next_file(void *data, struct plan *p, char *name, size_t size)
{
    struct options *o = data;
    if (o->plan == NULL)
        return false;
    read_plan_or_refuse(p, o->plan);
    (void)snprintf(name, size, "%s", o->plan);
    o->plan = NULL;
    return true;
}

static bool next_of_corpus(void *data, struct plan *p, char *name, size_t size)
{
    struct options *o = data;
    for (struct dirent *e = readdir(o->dir); e != NULL; e = readdir(o->dir)) {
        size_t len = strlen(e->d_name);
        if (len < 6 || strcmp(e->d_name + len - 5, ".plan") != 0)
            continue;
        (void)snprintf(name, size, "%s/%s", o->corpus, e->d_name);
        read_plan_or_refuse(p, name);
        return true;
    }
    return false;
}

static int write_plan(struct options *o)
{
    struct plan p;
    if (o->plan)
        read_plan_or_refuse(&p, o->plan);
    else
        plan_make(&p, o->first, &o->filter);
    plan_print(&p, stdout);
    plan_free(&p);
    return 0;
}

static void choose_source(struct options *o)
{
    o->batch.data = o;
    o->batch.next = next_seed;
    if (o->plan)
        o->batch.next = next_file;
    if (o->corpus == NULL)
        return;
    o->dir = opendir(o->corpus);
    if (o->dir == NULL)
        refuse("the directory %s cannot be read", o->corpus);
    o->batch.next = next_of_corpus;
    o->batch.go_on = true;
}

int main(int argc, char **argv)
{
    static struct options o = {.first = 1,
                               .count = 1,
                               .filter.draws_features = true,
                               .batch = {.jobs = 2, .out = ".", .repeat_every = 50}};
    read_options(&o, argc, argv);
    if (o.write_plan)
        return write_plan(&o);
    choose_source(&o);
    batch_run(&o.batch);
    if (!o.batch.hashes)
        batch_print(&o.batch, stdout);
    if (o.dir)
        closedir(o.dir);
    if (o.batch.runs == 0)
        refuse("nothing was run: there is no plan in %s", o.corpus ? o.corpus : "what was named");
    if (o.json) {
        FILE *f = fopen(o.json, "we");
        if (f == NULL)
            refuse("%s cannot be written", o.json);
        batch_json(&o.batch, f);
        fclose(f);
    }
    return o.batch.failures > 0;
}
