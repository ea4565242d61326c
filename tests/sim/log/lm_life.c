// SPDX-License-Identifier: Apache-2.0
// A life of two logs: what it is drawn from, its steps, and what a step that fails asks for.
#include "tests/sim/log/lm_life.h"
#include <stdlib.h>
#include <string.h>

#define STEPS_MIN 40u
#define STEPS_SPAN 260u

// ---- beginning and end ------------------------------------------------------------------------------------
void lm_life_draw(struct lm_life *f)
{
    struct lm_run *r = f->run;
    struct lm_habits *h = &f->habits;
    unsigned *const weights[] = {&h->flush,  &h->truncate,   &h->empty,     &h->start,  &h->retain,
                                 &h->roll,   &h->checkpoint, &h->watermark, &h->config, &h->expire,
                                 &h->assign, &h->look,       &h->stop,      &h->clock,  &h->remove};
    for (size_t i = 0; i < sizeof(weights) / sizeof(weights[0]); i++) // each seed leaves some out
        *weights[i] = lm_one_in(r, 4) ? 0 : 1 + (unsigned)lm_random(r, 6);
    h->append = 12 + (unsigned)lm_random(r, 30);
    h->empty = h->empty ? 1 : 0;
    h->remove = h->remove ? 1 : 0;
    h->stop = h->stop ? h->stop : 1;
    h->look = h->look ? h->look : 2;
    h->faults = lm_one_in(r, 2);
    h->crashes = !lm_one_in(r, 3);
    h->full = lm_one_in(r, 4);
    h->flush_each = lm_one_in(r, 4);
    h->compressed = lm_one_in(r, 3);
    h->large = lm_one_in(r, 3);
    struct log_config *c = &f->config;
    log_config_defaults(c);
    c->segment_bytes = 600 + (int64_t)lm_random(r, 6000);
    c->segment_ms = lm_one_in(r, 2) ? 300 + (int64_t)lm_random(r, 5000) : c->segment_ms;
    c->segment_jitter_ms = lm_one_in(r, 3) ? (int64_t)lm_random(r, 200) : 0;
    c->index_interval_bytes = lm_one_in(r, 4) ? 4096 : 50 + (int64_t)lm_random(r, 700);
    c->index_bytes_max = lm_one_in(r, 4) ? 36 + 12 * (int64_t)lm_random(r, 5) : c->index_bytes_max;
    c->retention_bytes = lm_one_in(r, 2) ? -1 : 3000 + (int64_t)lm_random(r, 20000);
    c->retention_ms = lm_one_in(r, 2) ? -1 : 1000 + (int64_t)lm_random(r, 50000);
    c->flush_messages = h->flush_each ? 1 : lm_one_in(r, 5) ? 2 + (int64_t)lm_random(r, 30) : INT64_MAX;
    c->producer_expiration_ms = lm_one_in(r, 4) ? 2000 + (int64_t)lm_random(r, 9000) : 86400000;
    c->preallocate = lm_one_in(r, 6);
    c->cleanup_delete = true;
    lm_note(
        r,
        "segments of %lld bytes %lld ms, index every %lld, retention %lld bytes %lld ms, flush %lld, faults "
        "%d crashes %d full %d",
        (long long)c->segment_bytes, (long long)c->segment_ms, (long long)c->index_interval_bytes,
        (long long)c->retention_bytes, (long long)c->retention_ms, (long long)c->flush_messages, h->faults,
        h->crashes, h->full);
}

void lm_life_init(struct lm_life *f, struct lm_run *run)
{
    *f = (struct lm_life){.run = run, .now = 1700000000000};
    f->disk = vfs_faulty_new(lm_random(run, UINT64_MAX));
    vfs_faulty_set_time(f->disk, f->now);
    for (int k = 0; k < LM_LOGS; k++)
        lm_book_init(&f->books[k]);
}

void lm_life_note_faults(struct lm_life *f)
{
    f->run->told->faults += vfs_faulty_failed(f->disk);
}

void lm_life_fini(struct lm_life *f)
{
    lm_life_drop(f);
    LM_CHECK(f->run, "descriptors-and-memory-bounded", vfs_faulty_open_files(f->disk) == 0,
             "%u files are still open at the end", vfs_faulty_open_files(f->disk));
    lm_life_note_faults(f);
    vfs_faulty_free(f->disk);
    for (int k = 0; k < LM_LOGS; k++)
        lm_book_fini(&f->books[k]);
    for (unsigned i = 0; i < f->all_count; i++) {
        free(f->all[i]->bytes);
        free(f->all[i]);
    }
    free(f->all);
    LM_CHECK(f->run, "descriptors-and-memory-bounded", lm_blocks() == 0, "%ld blocks of memory are lost",
             lm_blocks());
}

void lm_life_check(struct lm_life *f)
{
    for (int k = 0; k < LM_LOGS; k++)
        lm_check_log(f, k);
}

// ---- faults -----------------------------------------------------------------------------------------------
bool lm_excused(struct lm_life *f)
{
    return f->limited || vfs_faulty_failed(f->disk) > f->failed_before;
}

bool lm_ends(struct lm_life *f)
{
    return f->fatal && vfs_faulty_failed(f->disk) > f->failed_before;
}

static void arm(struct lm_life *f)
{
    static const int errs[] = {ERR_IO, ERR_IO, ERR_NOSPACE};
    struct lm_run *r = f->run;
    f->failed_before = vfs_faulty_failed(f->disk);
    if (f->turn)
        return; // one call fails, and is waited for
    if (!f->habits.faults || !lm_one_in(r, 10))
        return;
    bool read = lm_one_in(r, 8);
    uint64_t n = 1 + lm_random(r, 7);
    int err = read ? ERR_IO : errs[lm_random(r, 3)];
    bool partial = lm_one_in(r, 2);
    f->fatal = lm_one_in(r, 2); // from this call on nothing reaches the disk: the process is at its end
    if (f->fatal && !read)
        err = LM_ERR_END;
    vfs_faulty_fail(f->disk, read ? VFS_CALL_READ : VFS_CALL_ANY, n, err, f->fatal, partial);
}

static void fill_up(struct lm_life *f)
{
    struct lm_run *r = f->run;
    if (!f->habits.full || !lm_one_in(r, 8))
        return;
    f->limited = !f->limited;
    uint64_t room = lm_random(r, 3000);
    vfs_faulty_set_capacity(f->disk, f->limited ? vfs_faulty_used(f->disk) + room : 0);
    lm_note(r, "the disk %s", f->limited ? "is nearly full" : "has room again");
}

static enum lm_stop draw_stop(struct lm_life *f)
{
    return (enum lm_stop)lm_random(f->run, f->habits.crashes ? LM_STOPS : LM_STOP_KILL + 1);
}

static enum lm_stop draw_end(struct lm_life *f)
{
    return f->habits.crashes && lm_one_in(f->run, 2)
               ? (lm_one_in(f->run, 3) ? LM_STOP_CRASH_HARD : LM_STOP_CRASH)
               : LM_STOP_KILL;
}

// ---- steps ------------------------------------------------------------------------------------------------
static int one_operation(struct lm_life *f, int k, bool *stopped, struct errmsg *msg)
{
    const struct lm_habits *h = &f->habits;
    const unsigned weights[] = {h->append, h->flush,      h->truncate,  h->empty,  h->start,  h->retain,
                                h->roll,   h->checkpoint, h->watermark, h->config, h->expire, h->assign,
                                h->look,   h->stop,       h->clock,     h->remove};
    unsigned sum = 0, what = 0;
    for (size_t i = 0; i < sizeof(weights) / sizeof(weights[0]); i++)
        sum += weights[i];
    unsigned draw = (unsigned)lm_random(f->run, sum);
    while (draw >= weights[what])
        draw -= weights[what++];
    switch (what) {
    case 0:
        return lm_op_append(f, k, msg);
    case 1:
        return lm_op_flush(f, k, msg);
    case 2:
        return lm_op_truncate(f, k, msg);
    case 3:
        f->recovered_count[k] = 0; // its new segment may have the old name
        return lm_op_empty(f, k, msg);
    case 4:
        return lm_op_start(f, k, msg);
    case 5:
        return lm_op_retain(f, k, msg);
    case 6:
        return lm_op_roll(f, k, msg);
    case 7:
        return lm_op_checkpoint(f, msg);
    case 8:
        return lm_op_watermark(f, k, msg);
    case 9:
        return lm_op_config(f, k, msg);
    case 10:
        return lm_op_expire(f, k, msg);
    case 11:
        return lm_op_assign(f, k, msg);
    case 13:
        *stopped = true;
        lm_life_stop(f, draw_stop(f));
        return 0;
    case 14:
        f->now += (time_ms)lm_random(f->run, lm_one_in(f->run, 8) ? 20000 : 400);
        vfs_faulty_set_time(f->disk, f->now);
        return 0;
    case 15:
        return lm_op_delete(f, k, msg);
    default:
        return 0; // the look comes behind every step
    }
}

void lm_life_step(struct lm_life *f)
{
    struct lm_run *r = f->run;
    int k = (int)lm_random(r, LM_LOGS);
    struct errmsg msg = {""};
    bool stopped = false;
    r->told->step++;
    f->now += (time_ms)lm_random(r, 30);
    vfs_faulty_set_time(f->disk, f->now);
    fill_up(f);
    arm(f);
    int rc = one_operation(f, k, &stopped, &msg);
    if (stopped)
        return;
    bool failed = vfs_faulty_failed(f->disk) > f->failed_before, offline = log_dir_is_offline(f->dir);
    if (rc || failed)
        lm_outcome(r, " %s%s%s %s", rc ? err_text(rc) : "ok", failed ? ", a call failed" : "",
                   f->fatal && failed ? " and the process ends" : "", msg.text);
    LM_CHECK(r, "no-error-without-a-cause", (rc == 0 && !offline) || lm_excused(f), "%s: %s", err_text(rc),
             msg.text);
    LM_CHECK(r, "no-error-without-a-cause", !offline || rc || failed, "the directory is offline: %s",
             log_dir_offline_reason(f->dir));
    if (lm_ends(f)) {
        lm_life_stop(f, draw_end(f));
        return;
    }
    if (!f->turn || failed)
        vfs_faulty_heal(f->disk);
    if (failed)
        f->turn = 0;
    f->fatal = f->fatal && f->turn;
    if (offline) { // a failed write is a state: nothing is written any more until the next start
        if (f->logs[k])
            lm_op_refused(f, k);
        lm_life_stop(f, draw_end(f));
        return;
    }
    lm_note_segments(f, k);
    lm_check_offsets(f, k);
    if (lm_one_in(r, 3))
        lm_look(f, k);
    if (lm_one_in(r, 12))
        lm_check_log(f, k);
}

// ---- the models -------------------------------------------------------------------------------------------
static void live(struct lm_run *r, bool old_markers, bool cut_in, bool journal)
{
    struct lm_life f;
    lm_life_init(&f, r);
    lm_life_draw(&f);
    f.habits.old_markers = old_markers;
    f.habits.cut_in = cut_in;
    if (cut_in) {
        f.habits.flush += 8;
        f.habits.append /= 2;
    }
    f.habits.journal = journal;
    if (journal) {
        f.habits.flush += 8;
        f.config.segment_bytes *= 1 + (int64_t)lm_random(r, 8); // a roll bypasses the journal
    }
    lm_life_start(&f);
    unsigned steps = STEPS_MIN + (unsigned)lm_random(r, STEPS_SPAN);
    for (unsigned i = 0; i < steps; i++)
        lm_life_step(&f);
    vfs_faulty_heal(f.disk);
    lm_life_check(&f);
    if (lm_one_in(r, 2))
        lm_life_stop(&f, draw_stop(&f));
    lm_life_fini(&f);
}

static void run_life(struct lm_run *r)
{
    live(r, false, false, false);
}
const struct lm_model lm_log = {"log", run_life};

// Whoever ends transactions may have been asleep: its markers come when the producer has a newer epoch, and
// maybe another transaction open.
static void run_markers(struct lm_run *r)
{
    live(r, true, false, false);
}
const struct lm_model lm_log_markers = {"log-markers", run_markers};

// Flushes take long: the log is cut, rolled or left alone by its process while one is under way.
static void run_flushes(struct lm_run *r)
{
    live(r, false, true, false);
}
const struct lm_model lm_log_flushes = {"log-flushes", run_flushes};

// Appends become durable through the journal, and a start replays it.
static void run_journal(struct lm_run *r)
{
    live(r, false, lm_one_in(r, 4), true);
}
const struct lm_model lm_log_journal = {"log-journal", run_journal};

// One life again and again; each time the next call that changes something fails, or ends the process or the
// machine.
#define TURN_STEPS 45u
static void run_turns(struct lm_run *r)
{
    uint64_t script = r->rng;
    static const int errs[] = {ERR_IO, ERR_NOSPACE, LM_ERR_END, LM_ERR_END};
    unsigned mode = (unsigned)(r->seed % 4); // an error, a full disk, the process ends, the machine ends
    for (uint64_t n = 1;; n++) {
        struct lm_life f;
        r->rng = script;
        r->told->lines = 0;
        lm_life_init(&f, r);
        lm_life_draw(&f);
        f.habits.faults = f.habits.full = false;
        f.habits.crashes = mode == 3;
        lm_life_start(&f);
        f.turn = n;
        f.fatal = mode >= 2;
        vfs_faulty_fail(f.disk, VFS_CALL_ANY, n, errs[mode], f.fatal, n & 1);
        r->told->step = n * 1000;
        for (unsigned i = 0; i < TURN_STEPS; i++)
            lm_life_step(&f);
        bool reached = vfs_faulty_failed(f.disk) > 0;
        vfs_faulty_heal(f.disk);
        lm_life_check(&f);
        lm_life_fini(&f);
        if (!reached)
            break;
    }
}
const struct lm_model lm_log_turns = {"log-turns", run_turns};
