// SPDX-License-Identifier: Apache-2.0
// The trace of a run and its end by failure: notes as lines, the last lines kept, names instead of pointers.
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "core/protocol/gen/errors.h"
#include "tests/sim/runner/trace.h"
#include "tests/sim/share.h"

// ---- lines ----------------------------------------------------------------------------------------------
static void keep(char lines[][RUN_TRACE_BYTES], uint64_t *count, const char *text)
{
    (void)snprintf(lines[*count % RUN_TRACE_LINES], RUN_TRACE_BYTES, "%s", text);
    ++*count;
}

void run_trace_line(void *data, mono_us now, const char *host, const char *text)
{
    struct run *r = data;
    char line[RUN_TRACE_BYTES];
    (void)snprintf(line, sizeof line, "%5" PRIu64 ".%06" PRIu64 " %-8s %s", now / 1000000, now % 1000000,
                   host ? host : "-", text);
    if (r->report && r->report->keep_lines) {
        keep(r->report->line, &r->report->lines, line);
        if (text[0] == '#')
            keep(r->report->story, &r->report->stories, line);
    }
    if (r->sim.trace)
        fprintf(r->sim.trace, "%s\n", line);
}

// "#" marks what is no event of the world: faults, notes, failures; "~" what clients send and read.
void sim_trace(struct sim *s, const char *who, const char *fmt, ...)
{
    char text[RUN_TRACE_BYTES];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    world_note(s->world, NULL, "# %s%s: %s", s->site ? "site 1 " : "", who, text);
}

void sim_fail(struct sim *s, const char *checker, const char *fmt, ...)
{
    struct run *r = run_of(s);
    char reason[RUN_REASON_BYTES];
    va_list args;
    size_t len = s->mirror ? (size_t)snprintf(reason, sizeof reason, "site %u: ", s->site) : 0;
    va_start(args, fmt);
    (void)vsnprintf(reason + len, sizeof reason - len, fmt, args);
    va_end(args);
    if (run_loss_explains(r, checker, reason)) {
        if (r->reports > 0 && sim_excused(s, EXCUSE_QUORUM_FORGOT))
            run_end_as_reported(r, checker, reason);
        checker = "loss-is-reported";
    }
    sim_trace(s, "FAIL", "%s: %s", checker, reason);
    if (r->report) {
        r->report->failed = true;
        (void)snprintf(r->report->checker, sizeof r->report->checker, "%s", checker);
        (void)snprintf(r->report->reason, sizeof r->report->reason, "%s", reason);
    } else {
        fprintf(stderr, "seed %" PRIu64 " step %" PRIu64 " checker %s: %s\n", s->plan->seed, s->step, checker,
                reason);
    }
    if (s->trace)
        (void)fflush(s->trace);
    (void)fflush(stderr);
    _exit(RUN_EXIT_FAILED);
}

// A line that is built piece by piece; not in a node's memory, since notes come from inside of nodes.
struct line {
    char text[RUN_TRACE_BYTES]; // NUL-terminated; what is too long is cut
    size_t len;                 // of it
};

__attribute__((format(printf, 2, 3))) static void add(struct line *l, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    int n = vsnprintf(l->text + l->len, sizeof l->text - l->len, fmt, args);
    va_end(args);
    l->len += n > 0 ? (size_t)n : 0;
    if (l->len >= sizeof l->text)
        l->len = sizeof l->text - 1;
}

// ---- notes ----------------------------------------------------------------------------------------------
static const char *const note_words[] = {
    [NOTE_NODE_UP] = "up",
    [NOTE_NODE_DOWN] = "down",
    [NOTE_DISK_CHANGED] = "disk changed",
    [NOTE_WRONG_READ] = "wrong read",
    [NOTE_PRODUCE_SENT] = "produce",
    [NOTE_PRODUCE_ANSWER] = "produce answer",
    [NOTE_READ] = "read",
    [NOTE_READ_END] = "end",
    [NOTE_READ_ERROR] = "read error",
    [NOTE_COMMIT_SENT] = "commit",
    [NOTE_COMMIT_ANSWER] = "commit answer",
    [NOTE_OFFSET_FETCHED] = "committed offset",
    [NOTE_SHARE] = "share",
    [NOTE_TXN] = "transaction",
    [NOTE_ADMIN_SENT] = "admin",
    [NOTE_ADMIN_ANSWER] = "admin answer",
    [NOTE_VOTERS] = "voters",
    [NOTE_ADDRESSES] = "addresses",
    [NOTE_GHOST] = "ghost",
    [NOTE_CALM] = "calm",
    [NOTE_WELL] = "well",
    [NOTE_IDLE] = "idle",
    [NOTE_REFUSED] = "refused",
    [NOTE_REST] = "rest",
    [NOTE_LOG] = "log",
    [NOTE_FAULT] = "fault",
};
static const char *const cause_words[] = {
    [CAUSE_PROCESS] = "process died", [CAUSE_MACHINE] = "machine died",
    [CAUSE_ORDERLY] = "orderly",      [CAUSE_STOPPED_ITSELF] = "stopped itself",
    [CAUSE_WIPED] = "wiped",          [CAUSE_RESTORED] = "restored",
    [CAUSE_ROTTED] = "rots",
};
static const char *const admin_words[] = {
    [ADMIN_CREATE] = "create",
    [ADMIN_DELETE] = "delete",
    [ADMIN_PARTITIONS] = "partitions",
    [ADMIN_CONFIG] = "config",
    [ADMIN_RECORDS] = "records",
    [ADMIN_UNREGISTER] = "unregister",
    [ADMIN_VOTER_ADD] = "voter-add",
    [ADMIN_VOTER_REMOVE] = "voter-remove",
    [ADMIN_ELECT_PREFERRED] = "elect-preferred",
    [ADMIN_ELECT_UNCLEAN] = "elect-unclean",
    [ADMIN_REASSIGN] = "reassign",
    [ADMIN_DRAIN] = "drain",
    [ADMIN_UNDRAIN] = "undrain",
    [ADMIN_REBALANCE] = "rebalance",
    [ADMIN_PLAN_CANCEL] = "plan-cancel",
    [ADMIN_LOG_DIR] = "log-dir",
    [ADMIN_MIRROR] = "mirror",
    [ADMIN_AUTOPILOT] = "autopilot",
    [ADMIN_CONFIRM_LOSSES] = "confirm-losses",
    [ADMIN_CONFIRM_RESTORES] = "confirm-restores",
    [ADMIN_RETRY_LOG_DIRS] = "retry-log-dirs",
    [ADMIN_DEMOTE] = "demote",
};

static void add_partition(struct line *b, const struct sim_note *n)
{
    if (n->topic)
        add(b, " %s-%d", n->topic, n->partition);
}

static void add_records(struct line *b, const struct sim_note *n)
{
    add_partition(b, n);
    add(b, " n%" PRIu64 "+%u acks=%d", n->first, n->count, n->acks);
    if (n->producer_id >= 0)
        add(b, " pid=%" PRId64 "/%d seq=%d", n->producer_id, n->producer_epoch, n->sequence);
}

static void add_txn(struct line *b, const struct sim_txn *e)
{
    static const char *const words[TXN_KINDS] = {"begun",       "written", "offset written", "commit sent",
                                                 "committed",   "aborted", "read",           "skipped",
                                                 "offset read", "stable"};
    add(b, " %u.%u %s", e->number, e->write, words[e->kind]);
    if (e->partition >= 0)
        add(b, " " PLAN_TXN_TOPIC_NAME "-%d at %" PRId64 " of %" PRId64, e->partition, e->offset, e->limit);
}

static void add_share(struct line *b, const struct sim_share *e)
{
    static const char *const words[SHARE_KINDS] = {"delivered", "sent",    "confirmed",   "refused",
                                                   "in log",    "log end", "dead letter", "finished"};
    static const char *const acks[] = {"", " accept", " release", " reject", " renew"};
    add(b, " " PLAN_TXN_TOPIC_NAME "-%d@%" PRId64 "%s %s", e->partition, e->offset, acks[e->ack],
        words[e->kind]);
    if (e->count > 0)
        add(b, " count %d", e->count);
    if (e->exchange.sent_us > 0)
        add(b, " epoch %d..%d", e->exchange.epoch_min, e->exchange.epoch_max);
}

static void add_admin(struct line *b, const struct sim_admin *a)
{
    add(b, " %" PRIu64 " %s %s", a->number, admin_words[a->kind], a->topic);
    if (a->kind == ADMIN_CREATE || a->kind == ADMIN_PARTITIONS)
        add(b, " %d%s", a->partitions, a->flushed ? " flushed" : "");
    if (a->kind == ADMIN_RECORDS)
        add(b, "-%d to %" PRId64, a->partition, a->offset);
    if (a->kind == ADMIN_CONFIG)
        add(b, " %s=%s", a->key, a->remove ? "(removed)" : a->value);
    if (a->kind == ADMIN_MIRROR || a->kind == ADMIN_AUTOPILOT)
        add(b, " action %d", a->action);
    if (a->broker >= 0 && a->kind >= ADMIN_CONFIG)
        add(b, " node %d", a->broker);
}

static void add_voters(struct line *b, const struct sim_voters *v)
{
    add(b, " of epoch %d:", v->epoch);
    for (uint32_t i = 0; i < v->count; i++)
        add(b, " %d", v->list[i].id);
}

static void add_event(struct line *b, const struct plan_event *e)
{
    add(b, " %u %s a=%" PRId64 " b=%" PRId64 " for %" PRIu64 " ms", e->id, plan_kind_word(e->kind), e->a,
        e->b, e->for_ms);
    if (e->other >= 0)
        add(b, " other n%d", e->other);
}

void run_trace_note(struct run *r, const struct sim_note *n)
{
    struct line b = {.len = 0};
    if (r->sim.site && !n->node)
        add(&b, "site 1 ");
    if (n->client >= 0)
        add(&b, "client%d ", n->client);
    add(&b, "%s", note_words[n->kind]);
    switch (n->kind) {
    case NOTE_NODE_UP:
        add(&b, " error %d %s", n->error, n->text ? n->text : "");
        break;
    case NOTE_NODE_DOWN:
    case NOTE_DISK_CHANGED:
        add(&b, " %s %s", cause_words[n->cause], n->text ? n->text : "");
        break;
    case NOTE_WRONG_READ:
        add(&b, " %s", n->text);
        break;
    case NOTE_PRODUCE_SENT:
        add_records(&b, n);
        break;
    case NOTE_PRODUCE_ANSWER:
        add_records(&b, n);
        add(&b, " error %d at %" PRId64, n->error, n->offset);
        break;
    case NOTE_READ:
        add_partition(&b, n);
        add(&b, " at %" PRId64 " of %" PRId64 "..%" PRId64 ", %zu bytes", n->offset, n->log_start,
            n->high_watermark, n->bytes.len);
        break;
    case NOTE_READ_END:
        add_partition(&b, n);
        add(&b, " at %" PRId64, n->high_watermark);
        break;
    case NOTE_READ_ERROR:
        add_partition(&b, n);
        add(&b, " error %d", n->error);
        break;
    case NOTE_COMMIT_SENT:
    case NOTE_COMMIT_ANSWER:
    case NOTE_OFFSET_FETCHED:
        add_partition(&b, n);
        add(&b, " %" PRId64 " error %d", n->offset, n->error);
        break;
    case NOTE_REFUSED:
        add(&b, " api %d error %d", n->refusal->api, n->error);
        break;
    case NOTE_SHARE:
        add_share(&b, n->share);
        break;
    case NOTE_TXN:
        add_txn(&b, n->txn);
        break;
    case NOTE_ADMIN_SENT:
        add_admin(&b, n->admin);
        break;
    case NOTE_ADMIN_ANSWER:
        add_admin(&b, n->admin);
        add(&b, " error %d", n->error);
        break;
    case NOTE_VOTERS:
        add_voters(&b, n->voters);
        break;
    case NOTE_ADDRESSES:
        add(&b, " of %d %s, active %d", n->addresses->count,
            n->addresses->controllers ? "controllers" : "brokers", n->addresses->active);
        break;
    case NOTE_GHOST:
        add(&b, " %s %s error %d", n->text ? n->text : "", n->obeyed ? "obeyed" : "refused", n->error);
        break;
    case NOTE_LOG:
        add(&b, " %s %s", log_level_name((enum log_level)n->error), n->text);
        break;
    case NOTE_FAULT:
        add_event(&b, n->event);
        break;
    case NOTE_REST: // without the heap, or a new field in a struct would count as another behaviour
        add(&b, " files %u connections %u segments %u kept %u", n->held->files, n->held->conns,
            n->held->segments, n->held->kept);
        break;
    case NOTE_IDLE:
    case NOTE_CALM:
    case NOTE_WELL:
    case NOTE_OUTCOME:
    case NOTE_TOLD:
    case NOTE_ASKED:
    case NOTE_WAITING:
    case NOTE_WRITE_MADE:
        break;
    }
    bool traffic = n->kind >= NOTE_PRODUCE_SENT && n->kind <= NOTE_TXN;
    world_note(r->sim.world, n->node ? n->node->host : NULL, "%c %s", traffic ? '~' : '#', b.text);
}

void sim_note(struct sim *s, const struct sim_note *n)
{
    struct run *r = run_of(s);
    if (n->kind == NOTE_WAITING) {
        run_service_waiting(r, n);
        run_truth_waiting(r, n);
        return;
    }
    run_slow_note(r, n);
    run_mild_note(r, n);
    run_second_failure_note(r, n);
    if (n->kind == NOTE_WRITE_MADE)
        return;
    if (n->kind != NOTE_OUTCOME && n->kind != NOTE_TOLD && n->kind != NOTE_ASKED) // the trace has the frames
        run_trace_note(r, n);
    if (r->over || run_clone_note(r, n))
        return;
    run_truth_note(r, n);
    run_service_note(r, n);
    run_loss_note(r, n);
    run_pauses_note(r, n);
    run_recovery_note(r, n);
    run_copies_note(r, n);
    if (s->checks)
        sim_checks_note(s->checks, n);
    run_life_note(r, n);
}
