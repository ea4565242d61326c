// SPDX-License-Identifier: Apache-2.0
// What a share partition's home loop does for it: state reads and writes, dead letters, expiry and unloading.
//
// Happy path: load the log; read the stored state, which fences the previous leader; if it has no start
// offset, choose one and store it. From then on one write is in flight at most, and takes all that has become
// pending.
//
// Failures:
//   - a read fails: it is repeated, and fetches wait;
//   - a write fails: its acknowledgements fail and are rolled back, and the next write comes a little later;
//   - the state was reset or deleted, or another broker leads: the share partition is retired;
//   - dead letters fail: their records stay in the window, and the attempt is repeated.
//
// A write carries the start offset that results, so acknowledgements in order store no ranges; after a
// failure the next one repeats the whole window. A session that adds the partition has the stored state read
// again, to notice a reset, and so does a dead letter that fails. Locks are kept if the leader epoch rises by
// one and the broker still leads. A window that no session has used for 30 s, with nothing unfinished, is
// unloaded.
//
// Offsets that are missing from a log that was never compacted, or before the only batch of a read, wait
// until that range is verified, because a damaged batch header looks the same.
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/security/audit.h"
#include "core/server/broker/data_plane.h"
#include "core/server/partition/partition_outages.h"
#include "core/server/share/dead_letters.h"
#include "core/server/share/share_partition_priv.h"
#include "core/server/share/undo/trim_hold.h"

#define LINGER_US 30000000        // a share partition without sessions is unloaded after this long
#define STUCK_LINGER_US 900000000 // health must still name a job that has crashed its worker
#define LETTER_RANGES_MAX 256     // of one attempt
#define WARNING_PERIOD_US 10000000

struct share_letters {
    struct dead_letter_write write;
    struct share_partition *owner;
    struct dead_letter_range ranges[];
};

static mono_us now_of(const struct share_partition *sp)
{
    return node_now(share_partition__loop(sp));
}

// ---- the stored state

static void warn_of_failure(struct share_partition *sp, const char *message)
{
    if (!log_limit_allow(&sp->home->warnings, now_of(sp), WARNING_PERIOD_US, 1, NULL))
        return;
    const struct image_topic *t = image_topic(sp->home->data->image, sp->key.topic_id);
    struct slice topic = t ? topic_name(t) : SLICE_LIT("");
    log_warn(sp->leader->broker->log, "share", message,
             "group=%s topic=" SLICE_FMT " partition=%d request=%s error=%s", AUDIT_TEXT(sp->key.group),
             SLICE_ARG(topic), sp->key.partition, sp->call.op == SHARE_STATE_READ ? "read" : "write",
             kafka_error_name(sp->call.error));
}

static void note_failure(struct share_partition *sp, struct wake_list *wl)
{
    if (sp->call.error == KE_FENCED_LEADER_EPOCH) {
        share_partition__retire(sp, KE_NOT_LEADER_OR_FOLLOWER, "The partition has a newer leader.", wl);
    } else if (sp->call.error == KE_INVALID_REQUEST && sp->call.op == SHARE_STATE_READ) {
        if (sp->phase == SHARE_READING) { // clients retry without reporting it, even if the state was lost
            warn_of_failure(sp, "a share partition has no state; if this lasts, reset the group's offsets");
            partition_note_share_state(sp->partition, sp->key.group, true);
        }
        share_partition__retire(
            sp, KE_UNKNOWN_TOPIC_OR_PARTITION,
            "The group has no state for the partition. Join the group and subscribe first.", wl);
    } else if (sp->call.error == KE_FENCED_STATE_EPOCH || sp->call.error == KE_INVALID_REQUEST) {
        share_partition__retire(sp, KE_NONE, "The group's offsets were reset or deleted.", wl);
    } else if (!sp->retired) {
        sp->retry_at = now_of(sp) + SHARE_RETRY_US;
        warn_of_failure(sp, "the share coordinator failed a request; it will be repeated");
    }
}

// A group that is deleted and created again may reach the same state epoch, so the start offset is compared
// too. A write that has failed may have been stored all the same, and a stored start offset never falls. So
// any start up to the highest that was ever written is this window's own, also after later writes of a lower
// one. To take it for a reset would release the records that members hold.
static bool was_reset(const struct share_partition *sp, const struct share_state *stored)
{
    return stored->state_epoch != sp->state_epoch || stored->start < sp->stored_start ||
           (stored->start > sp->stored_start && stored->start > sp->highest_written_start);
}

static void finish_read(struct share_partition *sp, struct wake_list *wl)
{
    const struct share_state *stored = &sp->call.state;
    if (sp->call.error != KE_NONE)
        return;
    if (sp->phase == SHARE_READING) {
        partition_note_share_state(sp->partition, sp->key.group, false);
        sp->state_epoch = stored->state_epoch;
        sp->phase = stored->start < 0 ? SHARE_STARTING : SHARE_RUNNING;
        sp->stored_start = stored->start < 0 ? SHARE_UNSET : stored->start;
        if (stored->start >= 0)
            window_load(&sp->window, stored->start, stored->batches, stored->batches_count, &sp->rules);
    } else if (was_reset(sp, stored)) {
        share_partition__retire(sp, KE_NONE, "The group's offsets were reset or deleted.", wl);
    }
    sp->reads_done = sp->reads_begun;
    share_partition__wake_loading(sp, wl);
}

static void finish_write(struct share_partition *sp, struct wake_list *wl)
{
    bool was_ready = share_partition__is_ready(sp);
    // Only a new leader epoch keeps the next window from reading the state before this write has arrived.
    bool stored = sp->call.error == KE_NONE && (!sp->retired || sp->superseded);
    mem_free(sp->written);
    sp->written = NULL;
    window_write_end(&sp->window, stored, &sp->rules, now_of(sp));
    if (stored) {
        sp->stored_start = sp->written_start;
        share_partition__settle(&sp->sent, KE_NONE, NULL, wl);
    } else if (sp->retired) {
        share_partition__settle(&sp->sent, KE_NOT_LEADER_OR_FOLLOWER, sp->message, wl);
    } else {
        share_partition__settle(&sp->sent, KE_COORDINATOR_NOT_AVAILABLE,
                                "The share coordinator did not confirm that it stored the acknowledgement.",
                                wl);
    }
    sp->window.unwritten |= sp->stored_start == SHARE_UNSET;
    sp->dry_until = 0;
    sp->changes++;
    if (!was_ready && stored)
        share_partition__wake_loading(sp, wl);
}

static void call_done(struct share_state_call *call)
{
    struct share_partition *sp = LIST_ENTRY(call, struct share_partition, call);
    struct wake_list wl = {.count = 0};
    mutex_lock(&sp->lock);
    sp->calling = false;
    if (call->error != KE_NONE)
        note_failure(sp, &wl);
    (call->op == SHARE_STATE_READ ? finish_read : finish_write)(sp, &wl);
    share_partition__kick(sp);
    share_partition__unlock(sp, &wl);
}

// Reads and writes take turns, so that neither starves. Returns whether there is a call to send.
static bool prepare_call(struct share_partition *sp)
{
    bool reads =
        sp->phase == SHARE_READING || (share_partition__is_ready(sp) && sp->reads_wanted > sp->reads_done);
    bool writes = sp->window.unwritten && (!reads || sp->call.op == SHARE_STATE_READ);
    if (sp->calling || sp->retry_at != 0 || (!reads && !writes))
        return false;
    if (writes && trim_holds_write(sp, sp->home->data->image)) {
        sp->retry_at = now_of(sp) + SHARE_RETRY_US;
        return false;
    }
    sp->calling = true;
    sp->call = (struct share_state_call){.op = writes ? SHARE_STATE_WRITE : SHARE_STATE_READ,
                                         .key = sp->key,
                                         .state = {.state_epoch = sp->state_epoch, .leader_epoch = sp->epoch},
                                         .done = call_done};
    if (!writes) {
        sp->reads_begun++;
        return true;
    }
    struct window_write write = window_write_begin(&sp->window);
    sp->call.state.start = sp->written_start = write.start;
    if (write.start > sp->highest_written_start)
        sp->highest_written_start = write.start;
    sp->call.state.complete = write.complete;
    sp->call.state.batches = sp->written = write.batches;
    sp->call.state.batches_count = write.batches_count;
    list_splice_tail(&sp->sent, &sp->unsent);
    return true;
}

static void choose_start(struct share_partition *sp, const struct share_settings *settings)
{
    if (settings->offset_reset == SHARE_RESET_EARLIEST) {
        share_partition__start_at(sp, sp->log_start);
    } else if (!sp->knows_end) {
        sp->retry_at = now_of(sp) + SHARE_RETRY_US;
    } else if (settings->offset_reset != SHARE_RESET_BY_DURATION) {
        share_partition__start_at(sp, sp->readable_end); // not in the middle of an open transaction
    } else {
        time_ms wall = node_wall(sp->leader->broker->node);
        share_partition__search(sp,
                                wall > settings->reset_duration_ms ? wall - settings->reset_duration_ms : 0);
    }
}

// ---- dead letters

static void letters_done(struct dead_letter_write *write)
{
    struct share_letters *letters = LIST_ENTRY(write, struct share_letters, write);
    struct share_partition *sp = letters->owner;
    struct wake_list wl = {.count = 0};
    mutex_lock(&sp->lock);
    sp->letters = NULL;
    sp->letter_error = write->error;
    sp->letter_failures = write->error == KE_NONE ? 0 : sp->letter_failures + 1;
    if (write->error != KE_NONE) {
        sp->letters_at = now_of(sp) + (mono_us)dead_letters_backoff_ms(sp->letter_failures) * 1000;
        sp->reads_wanted = sp->reads_begun + 1; // the group may have been reset or deleted meanwhile
    }
    for (int32_t i = 0; i < write->ranges_count && write->error == KE_NONE; i++) {
        const struct dead_letter_range *r = &write->ranges[i];
        if (r->first <= write->written_last)
            window_letters_done(&sp->window, r->first,
                                r->last < write->written_last ? r->last : write->written_last, true);
    }
    share_partition__kick(sp);
    share_partition__unlock(sp, &wl);
    mem_free(letters);
}

// Returns whether there are letters to write.
static bool prepare_letters(struct share_partition *sp)
{
    const struct window_run *r = sp->letters ? NULL : window_next_letters(&sp->window, 0);
    for (; r && !sp->rules.dead_letters; r = window_next_letters(&sp->window, 0)) {
        window_letters_done(&sp->window, r->first, r->last, false);
        sp->letter_error = KE_NONE;
    }
    if (!r || sp->letters_at != 0)
        return false;
    uint32_t room = sp->window.runs_count < LETTER_RANGES_MAX ? sp->window.runs_count : LETTER_RANGES_MAX;
    struct share_letters *letters = mem_alloc(sizeof *letters + room * sizeof *letters->ranges);
    letters->owner = sp;
    letters->write =
        (struct dead_letter_write){.key = sp->key, .ranges = letters->ranges, .done = letters_done};
    for (; r && (uint32_t)letters->write.ranges_count < room;
         r = window_next_letters(&sp->window, r->last + 1))
        letters->ranges[letters->write.ranges_count++] = (struct dead_letter_range){
            .first = r->first, .last = r->last, .count = r->count, .exhausted = r->exhausted};
    sp->letters = letters;
    return true;
}

// ---- the timer

// A time of 0 is none.
static mono_us earlier(mono_us due, mono_us other)
{
    return other != 0 && other < due ? other : due;
}

static bool is_unused(const struct share_partition *sp)
{
    return atomic_load(&sp->waiters) == 0 && !sp->calling && !sp->job && !sp->letters &&
           window_is_settled(&sp->window) && !window_next_letters(&sp->window, 0);
}

static mono_us unload_time(const struct share_partition *sp)
{
    bool is_idle = sp->used_at + LINGER_US <= now_of(sp);
    return sp->used_at + (is_idle && window_summarize(&sp->window).stuck ? STUCK_LINGER_US : LINGER_US);
}

static void end_waits(struct share_partition *sp, struct wake_list *wl)
{
    mono_us now = now_of(sp);
    sp->retry_at = sp->retry_at > now ? sp->retry_at : 0;
    sp->letters_at = sp->letters_at > now ? sp->letters_at : 0;
    if (sp->dry_until != 0 && sp->dry_until <= now) {
        sp->dry_until = 0;
        sp->changes++;
    }
    if (sp->used_at + SHARE_READER_KEEP_US <= now)
        share_partition__close_reader(sp);
    if (unload_time(sp) <= now && is_unused(sp))
        share_partition__retire(sp, KE_NONE, NULL, wl);
}

// Returns the window's next deadline. A fetch that has found too few bytes looks again after a delay's end.
static mono_us expire(struct share_partition *sp)
{
    log_offset offered = window_next(&sp->window, 0, &sp->rules);
    mono_us deadline = window_expire(&sp->window, &sp->rules, now_of(sp));
    sp->changes += window_next(&sp->window, 0, &sp->rules) != offered;
    return deadline;
}

// The timer is never put off: when it fires too early, it is set again.
static void set_timer(struct share_partition *sp, mono_us window_deadline)
{
    mono_us due = earlier(earlier(earlier(window_deadline, sp->retry_at), sp->letters_at), sp->dry_until);
    if (sp->reader)
        due = earlier(due, sp->used_at + SHARE_READER_KEEP_US);
    if (is_unused(sp))
        due = earlier(due, unload_time(sp));
    if (due >= sp->timer_due)
        return;
    sp->timer_due = due;
    node_timer_start(share_partition__loop(sp), &sp->timer,
                     due > now_of(sp) ? (due - now_of(sp) + 999) / 1000 : 1);
}

// ---- running

// Once it has left the table and its watch is removed, only its waiters and this loop can reach it.
static void wind_up(struct share_partition *sp)
{
    node_timer_stop(share_partition__loop(sp), &sp->timer);
    if (!sp->counted) {
        if (sp->phase >= SHARE_READING)
            partition_watch_remove(sp->partition, &sp->watch);
        share_partition__leave_table(sp);
    }
    mutex_lock(&sp->lock);
    bool done = atomic_load(&sp->waiters) == 0 && !sp->kicked && !sp->calling && !sp->job && !sp->letters &&
                !atomic_load(&sp->waiter.pushed);
    mutex_unlock(&sp->lock);
    if (done) {
        list_remove(&sp->link);
        share_partition__free(sp);
    }
}

void share_partition__run(struct share_partition *sp)
{
    struct broker_loop *data = sp->home->data;
    struct share_settings settings =
        share_settings_for(&share_leader_loop(data)->settings, data->image, sp->key.group);
    struct wake_list wl = {.count = 0};
    bool call = false;
    bool letters = false;
    mutex_lock(&sp->lock);
    if (sp->home->stopped)
        share_partition__retire(sp, KE_NOT_LEADER_OR_FOLLOWER, "The broker is stopping.", &wl);
    share_partition__set_rules(sp, &settings);
    share_partition__look(sp, !list_is_empty(&sp->queue), &wl);
    end_waits(sp, &wl);
    bool retired = sp->retired;
    if (!retired && sp->phase < SHARE_READING && !sp->job) {
        share_partition__load_log(sp);
    } else if (!retired && sp->phase >= SHARE_READING) {
        if (sp->phase == SHARE_STARTING && !sp->job && sp->retry_at == 0)
            choose_start(sp, &settings);
        mono_us window_deadline = expire(sp);
        letters = prepare_letters(sp);
        call = prepare_call(sp);
        set_timer(sp, window_deadline);
    }
    share_partition__unlock(sp, &wl);
    if (call)
        share_state_send(data, &sp->call);
    if (letters)
        dead_letters_write(data, &sp->letters->write);
    if (retired)
        wind_up(sp);
}

static void kick_cb(struct node_task *t)
{
    struct share_partition *sp = LIST_ENTRY(t, struct share_partition, kick);
    mutex_lock(&sp->lock);
    sp->kicked = false;
    mutex_unlock(&sp->lock);
    share_partition__run(sp);
}

static void timer_cb(struct node_timer *t)
{
    struct share_partition *sp = LIST_ENTRY(t, struct share_partition, timer);
    mutex_lock(&sp->lock);
    sp->timer_due = WINDOW_NO_DEADLINE;
    mutex_unlock(&sp->lock);
    share_partition__run(sp);
}

static void partition_changed(struct waiter *w)
{
    struct share_partition *sp = LIST_ENTRY(w, struct share_partition, waiter);
    mutex_lock(&sp->lock);
    sp->dry_until = 0;
    sp->changes++;
    mutex_unlock(&sp->lock);
    share_partition__run(sp);
}

void share_partition__init_home(struct share_partition *sp)
{
    sp->kick.run = kick_cb;
    sp->timer.fire = timer_cb;
    sp->timer_due = WINDOW_NO_DEADLINE;
    sp->waiter = (struct waiter){.home = &sp->home->data->data->woken, .wake = partition_changed};
    list_add_tail(&sp->home->partitions, &sp->link);
}
