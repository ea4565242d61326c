// SPDX-License-Identifier: Apache-2.0
// Shrinking a plan that fails: events in halves, quarters, ... single ones, then clients, nodes and settings.
//
// A smaller plan is kept when its run, in a child, fails in the same way as the first one (same checker).
// Taking something out changes everything that is drawn after it, so each round may find what an earlier one
// could not; rounds go on until one takes nothing out, or time is up.
#include "tests/sim/runner/shrink.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include "core/base/assert.h"

struct shrinker {
    const struct child *failed; // what it must look like
    struct child_opts opts;     // of each run
    struct plan best;           // smallest so far
    uint64_t until_ms;          // then it ends
    unsigned tries;             // runs so far
    FILE *log;                  // may be NULL
    bool smaller;               // this round took something out
};

static bool in_time(const struct shrinker *s)
{
    return child_clock_ms() < s->until_ms;
}

// Keeps `p` when it fails as the first one did; frees it otherwise.
static bool try_plan(struct shrinker *s, struct plan *p)
{
    if (!in_time(s) || p->replicas > plan_brokers(p)) {
        plan_free(p);
        return false;
    }
    s->tries++;
    struct child *c = child_start(p, &s->opts);
    child_wait(c);
    bool same = child_same_failure(s->failed, c);
    child_free(c);
    if (!same) {
        plan_free(p);
        return false;
    }
    plan_free(&s->best);
    s->best = *p;
    s->smaller = true;
    return true;
}

static void say(struct shrinker *s)
{
    if (s->log) {
        fprintf(s->log, "shrunk to %zu events, %u clients, %u nodes (%u tries)\n", s->best.events_count,
                s->best.clients_count, plan_nodes(&s->best), s->tries);
        (void)fflush(s->log);
    }
}

// ---- events ---------------------------------------------------------------------------------------------
static void without_events(const struct plan *p, size_t from, size_t count, struct plan *out)
{
    plan_copy(out, p);
    for (size_t i = 0; i < count; i++)
        plan_remove_event(out, from);
}

static void shrink_events(struct shrinker *s)
{
    for (size_t part = s->best.events_count; part >= 1; part /= 2) {
        for (size_t at = 0; at < s->best.events_count && in_time(s);) {
            size_t left = s->best.events_count - at;
            struct plan p;
            without_events(&s->best, at, part < left ? part : left, &p);
            if (!try_plan(s, &p))
                at += part;
        }
    }
    say(s);
}

static void shrink_clients(struct shrinker *s)
{
    for (uint32_t i = s->best.clients_count; i-- > 0;) {
        struct plan p;
        plan_copy(&p, &s->best);
        memmove(&p.clients[i], &p.clients[i + 1], (p.clients_count - i - 1) * sizeof *p.clients);
        p.clients_count--;
        (void)try_plan(s, &p);
    }
}

// ---- nodes ----------------------------------------------------------------------------------------------
// Takes nodes [from, from + count) out: events of them go, those of later ones are renumbered.
static void drop_nodes(struct plan *p, int from, int count)
{
    for (size_t i = 0; i < p->events_count;) {
        struct plan_event *e = &p->events[i];
        bool gone =
            (e->node >= from && e->node < from + count) || (e->other >= from && e->other < from + count);
        if (gone) {
            plan_remove_event(p, i);
            continue;
        }
        e->node -= e->node >= from + count ? count : 0;
        e->other -= e->other >= from + count ? count : 0;
        i++;
    }
}

static void shrink_nodes(struct shrinker *s)
{
    while (s->best.brokers > (s->best.combined ? 0u : 1u)) {
        struct plan p;
        plan_copy(&p, &s->best);
        p.brokers--;
        drop_nodes(&p, (int)plan_nodes(&p), 1);
        if (!try_plan(s, &p))
            break;
    }
    while (s->best.observers > 0) {
        struct plan p;
        plan_copy(&p, &s->best);
        p.observers--;
        drop_nodes(&p, (int)(p.controllers + p.observers), 1);
        if (!try_plan(s, &p))
            break;
    }
    while (s->best.controllers > 1) {
        struct plan p;
        plan_copy(&p, &s->best);
        p.controllers -= 2;
        drop_nodes(&p, (int)p.controllers, 2);
        bool too_far = p.mode == PLAN_SURVIVE && plan_limits_broken(&p, NULL);
        if (too_far)
            plan_free(&p);
        if (too_far || !try_plan(s, &p))
            break;
    }
}

// ---- settings -------------------------------------------------------------------------------------------
static void try_setting(struct shrinker *s, size_t offset, uint32_t value)
{
    uint32_t now;
    memcpy(&now, (const char *)&s->best + offset, sizeof now);
    if (now == value)
        return;
    struct plan p;
    plan_copy(&p, &s->best);
    memcpy((char *)&p + offset, &value, sizeof value);
    if (p.flushed_topics > p.topics || p.net_us_min > p.net_us_max || p.disk_us_min > p.disk_us_max)
        plan_free(&p);
    else
        (void)try_plan(s, &p);
}

static uint64_t end_of_events(const struct plan *p)
{
    uint64_t end = 1000;
    for (size_t i = 0; i < p->events_count; i++) {
        uint64_t e = p->events[i].at_ms + p->events[i].for_ms + 1000;
        end = e > end ? e : end;
    }
    return end;
}

static void shrink_settings(struct shrinker *s)
{
    struct plan small;
    plan_init(&small);
    uint64_t end = end_of_events(&s->best);
    if (end < s->best.faults_ms) {
        struct plan p;
        plan_copy(&p, &s->best);
        p.faults_ms = end;
        (void)try_plan(s, &p);
    }
    try_setting(s, offsetof(struct plan, balance_s), 0);
    try_setting(s, offsetof(struct plan, log_dirs), 1);
    try_setting(s, offsetof(struct plan, data_loops), 1);
    try_setting(s, offsetof(struct plan, flushed_topics), 0);
    try_setting(s, offsetof(struct plan, topics), 1);
    try_setting(s, offsetof(struct plan, election_ms), 0);
    try_setting(s, offsetof(struct plan, session_ms), 0);
    try_setting(s, offsetof(struct plan, heartbeat_ms), 0);
    try_setting(s, offsetof(struct plan, snapshot_bytes), 0);
    try_setting(s, offsetof(struct plan, snapshot_ms), 0);
    try_setting(s, offsetof(struct plan, segment_bytes), 0);
    try_setting(s, offsetof(struct plan, metadata_segment_bytes), 0);
    try_setting(s, offsetof(struct plan, zone_us), 0);
    try_setting(s, offsetof(struct plan, net_us_min), small.net_us_min);
    try_setting(s, offsetof(struct plan, net_us_max), small.net_us_max);
    try_setting(s, offsetof(struct plan, disk_us_min), small.disk_us_min);
    try_setting(s, offsetof(struct plan, disk_us_max), small.disk_us_max);
    if (s->best.combined && s->best.brokers > 0) {
        struct plan p;
        plan_copy(&p, &s->best);
        p.combined = false;
        (void)try_plan(s, &p);
    }
    say(s);
}

// Shorter faults: what lasts a tenth as long says more.
static void shrink_lengths(struct shrinker *s)
{
    for (size_t i = 0; i < s->best.events_count && in_time(s); i++) {
        if (s->best.events[i].for_ms < 20)
            continue;
        struct plan p;
        plan_copy(&p, &s->best);
        p.events[i].for_ms = p.events[i].for_ms / 10;
        (void)try_plan(s, &p);
    }
}

void shrink_plan(const struct child *failed, const struct child_opts *o, uint64_t ms, FILE *log,
                 struct shrink_result *out)
{
    struct shrinker s = {.failed = failed, .opts = *o, .until_ms = child_clock_ms() + ms, .log = log};
    s.opts.keep_lines = s.opts.trace_to_stdout = false;
    plan_copy(&s.best, &failed->plan);
    do {
        s.smaller = false;
        shrink_events(&s);
        shrink_clients(&s);
        shrink_nodes(&s);
        shrink_settings(&s);
    } while (s.smaller && in_time(&s));
    if (in_time(&s))
        shrink_lengths(&s);
    memset(out, 0, sizeof *out);
    out->plan = s.best;
    out->tries = s.tries;
    out->out_of_time = !in_time(&s);
    struct child *c = child_start(&out->plan, &s.opts);
    child_wait(c);
    out->last = child_again(c, &s.opts);
    child_free(c);
}
