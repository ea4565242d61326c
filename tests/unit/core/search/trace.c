// SPDX-License-Identifier: Apache-2.0
// Finds the steps of a way again by their fingerprints, and prints them.
#include "tests/unit/core/search/trace.h"

#include <stdio.h>
#include <string.h>

#include "core/base/assert.h"
#include "core/base/strbuf.h"
#include "core/metadata/min_isr.h"
#include "tests/unit/core/search/reduction.h"
#include "tests/unit/core/search/steps.h"

// ---- a state in words -------------------------------------------------------------------------------------
static void add_set(struct strbuf *line, const char *name, broker_set set)
{
    if (set != 0)
        strbuf_printf(line, ", %s %s", name, set_name(set));
}

static void describe_controller(const struct state *s, struct strbuf *line)
{
    const struct metadata *m = &s->metadata;
    if (m->leader == NOBODY)
        strbuf_add_str(line, "controller: no leader");
    else
        strbuf_printf(line, "controller: leader %d", m->leader);
    strbuf_printf(line, ", ISR %s, minimum %d%s", set_name(m->isr),
                  min_isr_asked(m->min_isr, set_count(m->replicas) - m->uncounted),
                  m->min_isr == MIN_ISR_BY_FACTOR ? " by the factor" : "");
    add_set(line, "ELR", m->elr);
    add_set(line, "fenced", m->fenced);
    add_set(line, "replicas", bound.moves > 0 ? m->replicas : 0);
    add_set(line, "successor", m->successor);
    add_set(line, "adding", m->adding);
    add_set(line, "removing", m->removing);
    strbuf_add_str(line, m->has_survey ? ", compares logs" : "");
    strbuf_add_str(line, s->history.loss_is_listed ? ", lists a loss or a doubt" : "");
}

static void describe_broker(const struct state *s, broker_id id, struct strbuf *line)
{
    const struct replica *r = &s->replicas[id];
    strbuf_printf(line, "broker %d: log %s, high watermark %d", id, log_copy_name(r->log), r->high_watermark);
    strbuf_add_str(line, r->phase != PHASE_RUNNING ? ", stops" : "");
    if (state_is_deposed(s, id)) {
        strbuf_add_str(line, ", still leads in an old epoch");
    } else {
        add_set(line, "leads with the ISR", r->leadership.isr);
        add_set(line, "proposes", r->leadership.proposed);
    }
}

// The lines are one for each broker, one for the controller and one for the committed records.
static void describe(const struct state *s, int number, struct strbuf *line)
{
    if (number < bound.brokers)
        describe_broker(s, number, line);
    else if (number == bound.brokers)
        describe_controller(s, line);
    else
        strbuf_printf(line, "committed: %s", log_copy_name(s->history.committed));
}

// `before` may be NULL.
static void print_changes(const struct state *before, const struct state *after)
{
    for (int number = 0; number < bound.brokers + 2; number++) {
        struct strbuf old = {0}, new = {0};
        if (before != NULL)
            describe(before, number, &old);
        describe(after, number, &new);
        if (strcmp(strbuf_text(&old), strbuf_text(&new)) != 0)
            printf("        %s\n", strbuf_text(&new));
        strbuf_fini(&old);
        strbuf_fini(&new);
    }
}

// ---- the way ----------------------------------------------------------------------------------------------
struct tracer {
    struct state state;         // reached so far
    int steps;                  // printed so far
    const struct visit *wanted; // next; NULL once its step is printed
};

static void print_if_wanted(void *data, const struct state *next, const char *format, va_list args)
{
    struct tracer *t = data;
    struct state reduced = *next;
    reduction_apply(&reduced);
    if (t->wanted == NULL || reduction_fingerprint(&reduced) != t->wanted->fingerprint)
        return;
    printf("%3d. ", ++t->steps);
    vprintf(format, args);
    printf("\n");
    print_changes(&t->state, &reduced);
    t->state = reduced;
    t->wanted = NULL;
}

static void print_way_to(struct tracer *t, const struct visit *visit)
{
    if (visit->from == NULL)
        return;
    print_way_to(t, visit->from);
    struct state from = t->state;
    t->wanted = visit;
    steps_each(&from, print_if_wanted, t);
    MUST(t->wanted == NULL);
}

void trace_print(const struct visit *last)
{
    struct tracer t = {.state = state_initial()};
    printf("At the start:\n");
    print_changes(NULL, &t.state);
    print_way_to(&t, last);
    printf("In the end:\n");
    print_changes(NULL, &t.state);
}
