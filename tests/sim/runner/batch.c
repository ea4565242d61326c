// SPDX-License-Identifier: Apache-2.0
// Runs plans in a few children at a time; reports, repeats and shrinks those that fail.
#include "tests/sim/runner/batch.h"

#include <inttypes.h>
#include <sys/resource.h>
#include "tests/sim/plan/plan_features.h"
#include "tests/sim/runner/shrink.h"

struct slot {
    struct child *child; // NULL: free
    char name[256];      // of its plan
};

// A recovery or a copy that did not fit has met nothing.
static void count_features(struct batch *b, const struct child *c)
{
    plan_features set = plan_features_of(&c->plan);
    if (c->report->result.counts[PLAN_RECOVER] == 0)
        set &= ~plan_feature_bit(PLAN_RECOVERS);
    if (c->report->result.counts[PLAN_COPY] == 0)
        set &= ~plan_feature_bit(PLAN_COPIES);
    for (enum plan_feature one = 0; one < PLAN_FEATURES_COUNT; one++)
        for (enum plan_feature other = 0; other < PLAN_FEATURES_COUNT; other++)
            b->met[one][other] += plan_features_have(set, one) && plan_features_have(set, other);
}

static void add_up(struct batch *b, const struct child *c)
{
    const struct run_report *r = c->report;
    b->runs++;
    count_features(b, c);
    b->steps += r->steps;
    sim_tally_add(&b->tally, &r->result.tally);
    b->runs_unexcused += r->done && !sim_tally_excuses_data(&r->result.tally);
    b->virtual_ms += r->virtual_us / 1000;
    for (int k = 0; k < PLAN_KINDS_COUNT; k++) {
        b->counts[k] += r->result.counts[k];
        b->skipped[k] += r->skipped[k];
        b->events += r->result.counts[k];
    }
}

static void print_run(const struct batch *b, const struct slot *s)
{
    const struct run_report *r = s->child->report;
    if (b->hashes)
        printf("%s steps %" PRIu64 " trace %016" PRIx64 "\n", s->name, r->steps, r->result.trace_hash);
    else if (!b->quiet && s->child->plan.pause_ms)
        printf("%s: the longest pause took %" PRIu64 " of %u ms\n", s->name, r->result.pause_ms,
               s->child->plan.pause_ms);
    else if (!b->quiet)
        printf("%s: %zu events, %" PRIu64 " s of the world, %" PRIu64 " steps, %" PRIu64
               " ms, trace %016" PRIx64 "\n",
               s->name, s->child->plan.events_count, r->virtual_us / 1000000, r->steps, s->child->took_ms,
               r->result.trace_hash);
    (void)fflush(stdout);
}

static void how_to_repeat(const struct batch *b, const struct slot *s, char *out, size_t size)
{
    if (strncmp(s->name, "seed ", 5) == 0)
        (void)snprintf(out, size, "--seed %" PRIu64 "%s", s->child->plan.seed, b->how);
    else
        (void)snprintf(out, size, "--plan %s%s", s->name, b->how);
}

static void shrink(struct batch *b, const struct child *failed)
{
    struct shrink_result small;
    printf("shrinking for at most %" PRIu64 " s\n", b->shrink_ms / 1000);
    shrink_plan(failed, &b->opts, b->shrink_ms, stdout, &small);
    char path[512];
    (void)snprintf(path, sizeof path, "%s/sim-%" PRIu64 ".plan", b->out, failed->plan.seed);
    FILE *f = fopen(path, "we");
    if (f == NULL) {
        printf("%s cannot be written: its text follows\n", path);
    } else {
        fprintf(f, "# seed %" PRIu64 ", %s: %.200s\n", failed->plan.seed, child_failure(failed),
                child_reason(failed));
        plan_print(&small.plan, f);
        fclose(f);
    }
    char how[600];
    (void)snprintf(how, sizeof how, "--plan %s", path);
    printf("the smallest plan that fails in this way (%u tries%s), in %s:\n", small.tries,
           small.out_of_time ? ", out of time" : "", path);
    plan_print(&small.plan, stdout);
    if (child_failure(small.last))
        child_print_failure(small.last, how, stdout);
    child_free(small.last);
    plan_free(&small.plan);
}

static void count_failure(struct batch *b, const struct slot *s, const char *checker)
{
    if (b->failures++ > 0)
        return;
    (void)snprintf(b->first_checker, sizeof b->first_checker, "%s", checker);
    b->first_seed = s->child->plan.seed;
}

static void print_other_run(const struct child *first, const struct child *again, const char *how)
{
    printf("NOT DETERMINISTIC: the same plan, run again, took %" PRIu64 " steps, not %" PRIu64 ", and %s%s\n",
           again->report->steps, first->report->steps, child_failure(again) ? "failed with " : "did not fail",
           child_failure(again) ? child_failure(again) : "");
    if (child_failure(again))
        child_print_failure(again, how, stdout);
}

static void failed(struct batch *b, const struct slot *s)
{
    char how[1024];
    count_failure(b, s, child_failure(s->child));
    how_to_repeat(b, s, how, sizeof how);
    struct child *again = child_again(s->child, &b->opts);
    if (!child_same_run(s->child, again)) {
        child_print_failure(s->child, how, stdout);
        print_other_run(s->child, again, how);
    } else {
        child_print_failure(again, how, stdout);
        if (b->shrink_ms)
            shrink(b, again);
    }
    child_free(again);
    (void)fflush(stdout);
}

// A run that was well, once more: it must be the same.
static void repeat(struct batch *b, const struct slot *s)
{
    char how[1024];
    struct child_opts opts = b->opts;
    opts.trace_to_stdout = false;
    struct child *again = child_again(s->child, &opts);
    if (!child_same_run(s->child, again)) {
        count_failure(b, s, "same-run");
        how_to_repeat(b, s, how, sizeof how);
        size_t len = strlen(how);
        (void)snprintf(how + len, sizeof how - len, " --repeat 1");
        printf("FAILED seed %" PRIu64 " checker same-run\n", s->child->plan.seed);
        print_other_run(s->child, again, how);
    }
    child_free(again);
    (void)fflush(stdout);
}

static bool fill(struct batch *b, struct slot *s)
{
    struct plan p;
    if (b->until_ms && child_clock_ms() >= b->until_ms)
        return false;
    if ((b->failures && !b->go_on) || !b->next(b->data, &p, s->name, sizeof s->name))
        return false;
    s->child = child_start(&p, &b->opts);
    plan_free(&p);
    return true;
}

static uint64_t processor_ms_of_children(void)
{
    struct rusage used;
    if (getrusage(RUSAGE_CHILDREN, &used) != 0)
        return 0;
    return (uint64_t)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1000 +
           (uint64_t)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1000;
}

void batch_run(struct batch *b)
{
    struct slot slots[BATCH_JOBS_MAX] = {0};
    unsigned jobs = b->jobs < BATCH_JOBS_MAX ? b->jobs : BATCH_JOBS_MAX, busy = 0;
    uint64_t began = child_clock_ms(), well = 0;
    bool more = true;
    while (more || busy > 0) {
        struct child *running[BATCH_JOBS_MAX] = {NULL};
        for (unsigned i = 0; i < jobs; i++) {
            if (!slots[i].child && more) {
                more = fill(b, &slots[i]);
                busy += slots[i].child != NULL;
            }
            running[i] = slots[i].child;
        }
        if (busy == 0 || !child_poll(running, jobs, 1000))
            continue;
        for (unsigned i = 0; i < jobs; i++) {
            if (!slots[i].child || slots[i].child->pid)
                continue;
            add_up(b, slots[i].child);
            if (child_failure(slots[i].child))
                failed(b, &slots[i]);
            else {
                print_run(b, &slots[i]);
                if (b->repeat_every && ++well % b->repeat_every == 0)
                    repeat(b, &slots[i]);
            }
            child_free(slots[i].child);
            slots[i].child = NULL;
            busy--;
        }
    }
    b->took_ms = child_clock_ms() - began;
    b->processor_ms = processor_ms_of_children();
}

static void print_pairs(const struct batch *b, FILE *to)
{
    uint64_t any = 0;
    for (enum plan_feature one = 0; one < PLAN_FEATURES_COUNT; one++)
        any += b->met[one][one];
    if (any == 0)
        return;
    fprintf(to, "runs in which two features met:\n  %-9s", "");
    for (enum plan_feature other = 0; other < PLAN_FEATURES_COUNT; other++)
        fprintf(to, " %9s", plan_feature_word(other));
    for (enum plan_feature one = 0; one < PLAN_FEATURES_COUNT; one++) {
        fprintf(to, "\n  %-9s", plan_feature_word(one));
        for (enum plan_feature other = 0; other <= one; other++)
            fprintf(to, " %9" PRIu64, b->met[one][other]);
    }
    fputc('\n', to);
}

void batch_print(const struct batch *b, FILE *to)
{
    uint64_t ms = b->took_ms ? b->took_ms : 1;
    fprintf(to,
            "%" PRIu64 " runs, %" PRIu64 " failed; %" PRIu64 ".%02" PRIu64 " hours of the world in %" PRIu64
            " s, %" PRIu64 ".%02" PRIu64 " runs a second\n",
            b->runs, b->failures, b->virtual_ms / 3600000, b->virtual_ms / 36000 % 100, ms / 1000,
            b->runs * 1000 / ms, b->runs * 100000 / ms % 100);
    for (int k = 0; k < PLAN_KINDS_COUNT; k++)
        if (b->counts[k] || b->skipped[k])
            fprintf(to, "  %-16s %8" PRIu64 "  (%" PRIu64 " did not fit)\n",
                    plan_kind_word((enum plan_kind)k), b->counts[k], b->skipped[k]);
    print_pairs(b, to);
    sim_tally_print(&b->tally, to);
    fprintf(to, "%" PRIu64 " of %" PRIu64 " runs passed with no record, transaction or commit excused\n",
            b->runs_unexcused, b->runs);
}

void batch_json(const struct batch *b, FILE *to)
{
    fprintf(to,
            "{\"runs\": %" PRIu64 ", \"failures\": %" PRIu64 ", \"virtual_ms\": %" PRIu64
            ", \"took_ms\": %" PRIu64 ", \"processor_ms\": %" PRIu64 ", \"steps\": %" PRIu64
            ", \"events\": %" PRIu64 ", ",
            b->runs, b->failures, b->virtual_ms, b->took_ms, b->processor_ms, b->steps, b->events);
    if (b->failures)
        fprintf(to, "\"first_seed\": %" PRIu64 ", \"first_checker\": \"%s\", ", b->first_seed,
                b->first_checker);
    fprintf(to, "\"kinds\": {");
    for (int k = 0; k < PLAN_KINDS_COUNT; k++)
        fprintf(to, "%s\"%s\": %" PRIu64, k ? ", " : "", plan_kind_word((enum plan_kind)k), b->counts[k]);
    fprintf(to, "}}\n");
}
