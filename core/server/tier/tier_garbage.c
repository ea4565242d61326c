// SPDX-License-Identifier: Apache-2.0
// Deletes objects: those that a commit has replaced, orphans, and the whole branch of a deleted head.
//
// An object that the head does not name, with a sequence at or below the head's, can never be committed. A
// sweep finds those that a crash, a lost leadership or a late put has left. Nothing is deleted because a read
// has failed, nothing outside the head's own branch, and nothing while the branch is held (tier_lease.c).
//
// The same listing shows the segments that the store has lost. The leader uploads them again or reports them.
#include "core/server/tier/tier_priv.h"

#include <stdlib.h>

#include "core/base/mem.h"
#include "core/server/partition/tier/remote_objects.h"

#define SWEEP_GAP_GROWTH 4   // sweeps come soon after a claim or a failure, and then ever more rarely
#define UPLOADS_PER_SWEEP 32 // of lost segments, so that new ones are not held up
#define DELETION_STAND_IN_MS (10 * 60000) // after this long, every broker helps with a deleted head

void tier_objects_add(struct tier_objects *o, struct remote_id id, enum remote_kind kind, mono_us due)
{
    if (o->count == o->cap) {
        o->cap = o->cap ? 2 * o->cap : 4;
        o->list = mem_realloc(o->list, o->cap * sizeof *o->list);
    }
    o->list[o->count++] = (struct tier_object){.id = id, .kind = kind, .due = due};
}

void tier_objects_clear(struct tier_objects *o)
{
    mem_free(o->list);
    *o = (struct tier_objects){0};
}

// Deletes from the front of the list while objects are due.
static int delete_due(struct tier_step *step, uint64_t branch, struct tier_objects *o)
{
    struct remote_ref ref = {.place = step->place};
    char key[REMOTE_KEY_BYTES];
    mono_us now = tier_now(step->tier);
    uint32_t done = 0;
    int rc = 0;
    ref.place.branch = branch;
    while (rc == 0 && done < o->count && done < TIER_DELETES_PER_STEP && o->list[done].due <= now) {
        ref.id = o->list[done].id;
        rc = store_delete(step->store, remote_key(&ref, step->task->key.index, o->list[done].kind, key),
                          &step->call, &step->msg);
        done += rc == 0;
    }
    atomic_fetch_add(&step->tier->deleted_objects, done);
    o->count -= done;
    if (o->count == 0)
        tier_objects_clear(o);
    else
        memmove(o->list, o->list + done, o->count * sizeof *o->list);
    return rc;
}

// One attempt; a sweep finds what it leaves.
void tier__discard_fresh(struct tier_step *step)
{
    struct tier_proposal *proposal = &step->task->proposal;
    (void)delete_due(step, proposal->branch, &proposal->fresh);
    tier_objects_clear(&proposal->fresh);
}

// ---- sweeps ---------------------------------------------------------------------------------------------
static void plan_sweep(struct tier_task *task, int64_t gap_ms)
{
    task->sweep_gap_ms = gap_ms < task->tier->sweep_interval_ms ? gap_ms : task->tier->sweep_interval_ms;
    task->sweep_at = tier_after(task->tier, task->sweep_gap_ms);
}

void tier__sweep_soon(struct tier_task *task)
{
    mono_us planned = task->sweep_at;
    plan_sweep(task, task->delete_delay_ms > TIER_TICK_MS ? task->delete_delay_ms : TIER_TICK_MS);
    if (task->claim != TIER_UNCLAIMED &&
        planned < task->sweep_at) // steady failures must not put it off for ever
        task->sweep_at = planned;
}

struct sweep {
    struct tier_step *step;
    struct tier_objects known; // in use, or waiting for deletion; sorted before the listing
    int64_t highest;           // sequence of any object
    bool overflowed;           // there are more orphans than the queue takes
    uint32_t uploads;          // of segments that the listing has not shown
    struct tier_loss loss;     // those that are still missing
};

static int by_id(const void *a, const void *b)
{
    const struct tier_object *x = a, *y = b;
    if (x->id.sequence != y->id.sequence)
        return x->id.sequence < y->id.sequence ? -1 : 1;
    return (x->id.nonce > y->id.nonce) - (x->id.nonce < y->id.nonce);
}

static struct tier_object *find_known(const struct sweep *s, struct remote_id id)
{
    return bsearch(&(struct tier_object){.id = id}, s->known.list, s->known.count, sizeof *s->known.list,
                   by_id);
}

static void know(struct sweep *s, const struct remote_entry *entries, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        tier_objects_add(&s->known, entries[i].ref.id, REMOTE_SEGMENT, 0);
}

static int collect_known(struct sweep *s)
{
    struct tier_step *step = s->step;
    const struct tier_task *task = step->task;
    struct remote_manifest m;
    int rc = tier__load_manifest(step, &m);
    know(s, m.pages, m.pages_count);
    know(s, m.segments, m.segments_count);
    for (uint32_t i = 0; rc == 0 && i < m.pages_count; i++) {
        struct remote_manifest page = {0};
        if (remote_place_equal(&m.pages[i].ref.place, &step->place)) // a borrowed page lists nothing of ours
            rc = remote_page_load(step->store, &m.pages[i], task->key.index, &page, &step->call, &step->msg);
        know(s, page.segments, page.segments_count);
        remote_manifest_fini(&page);
    }
    remote_manifest_fini(&m);
    tier_objects_add(&s->known, task->head.id, REMOTE_HEAD_COPY, 0);
    tier_objects_add(&s->known, task->head.manifest.id, REMOTE_MANIFEST, 0);
    for (uint32_t i = 0; i < task->garbage.count; i++)
        tier_objects_add(&s->known, task->garbage.list[i].id, task->garbage.list[i].kind, 0);
    qsort(s->known.list, s->known.count, sizeof *s->known.list, by_id);
    return rc;
}

// An orphan waits like any other garbage: it may be a manifest that a reader still uses.
static void judge(struct sweep *s, struct remote_id id, enum remote_kind kind)
{
    struct tier_task *task = s->step->task;
    s->highest = id.sequence > s->highest ? id.sequence : s->highest;
    struct tier_object *known = find_known(s, id);
    if (known)
        known->listed = true;
    if (known || id.sequence > task->head.id.sequence)
        return;
    s->overflowed = task->garbage.count >= TIER_GARBAGE_MAX;
    if (s->overflowed)
        return;
    tier_objects_add(&task->garbage, id, kind, tier_after(task->tier, task->delete_delay_ms));
    atomic_fetch_add(&task->tier->orphans, 1);
}

static int judge_cb(void *data, const struct store_entry *entry)
{
    struct remote_id id;
    enum remote_kind kind;
    if (remote_object_name_parse(entry->key, &id, &kind))
        judge(data, id, kind);
    return 0;
}

void tier__set_loss(struct tier_task *task, struct tier_loss loss)
{
    mutex_lock(&task->tier->lock);
    task->loss = loss;
    mutex_unlock(&task->tier->lock);
}

static int audit_cb(void *data, const struct remote_entry *segment)
{
    struct sweep *s = data;
    struct tier_step *step = s->step;
    const struct tier_object *known = find_known(s, segment->ref.id);
    if (!remote_place_equal(&segment->ref.place, &step->place) || !known || known->listed)
        return 0;
    int rc = ERR_NOTFOUND;
    if (segment->end > step->view.local_start && s->uploads < UPLOADS_PER_SWEEP)
        rc = remote_object_ensure(step->p, &step->task->head, segment, &step->call, &step->msg);
    s->uploads += rc == 0;
    if (rc != ERR_NOTFOUND)
        return rc;
    if (s->loss.segments++ == 0)
        s->loss.base = segment->base;
    s->loss.end = segment->end;
    return 0;
}

// Reads the manifest again only if the listing lacks one of its entries.
static int audit(struct sweep *s)
{
    struct tier_step *step = s->step;
    struct tier_task *task = step->task;
    bool lacks = false;
    for (uint32_t i = 0; i < s->known.count; i++)
        lacks = lacks || (s->known.list[i].kind == REMOTE_SEGMENT && !s->known.list[i].listed);
    int rc = lacks ? remote_segments_each(step->store, &task->head, task->key.index, step->view.log_start,
                                          audit_cb, s, &step->call, &step->msg)
                   : 0;
    if (rc)
        return rc;
    if (s->loss.segments > task->loss.segments)
        tier__log(step, LOG_LEVEL_ERROR, "the store has lost segments; see 'kraft-admin tier status'");
    tier__set_loss(task, s->loss);
    return 0;
}

static int sweep(struct tier_step *step)
{
    struct tier_task *task = step->task;
    struct sweep s = {.step = step};
    struct tier_objects head_copies = {0};
    char directory[REMOTE_KEY_BYTES];
    int rc = tier__check_branch(step, &head_copies);
    rc = rc ? rc : collect_known(&s);
    for (uint32_t i = 0; rc == 0 && i < head_copies.count; i++)
        judge(&s, head_copies.list[i].id, REMOTE_HEAD_COPY);
    if (rc == 0)
        rc = store_list(step->store, remote_branch_directory(&step->place, task->key.index, directory),
                        STORE_ALL, judge_cb, &s, &step->call, &step->msg);
    rc = rc ? rc : audit(&s);
    tier_objects_clear(&head_copies);
    tier_objects_clear(&s.known);
    if (rc)
        return rc;
    task->topic_hash = 0; // the deletion of an earlier tier may have removed it
    plan_sweep(task, s.overflowed ? task->sweep_gap_ms
                     : task->sweep_gap_ms > INT64_MAX / SWEEP_GAP_GROWTH
                         ? INT64_MAX
                         : task->sweep_gap_ms * SWEEP_GAP_GROWTH);
    if (s.uploads == UPLOADS_PER_SWEEP)
        task->sweep_at = tier_after(step->tier, TIER_TICK_MS);
    else if (s.loss.segments > 0) // a follower or the operator may put them back
        tier__sweep_soon(task);
    if (s.highest > task->head.id.sequence + 1) // no leader of this history can have written that
        return tier__leave_branch(step, s.highest);
    if (s.highest > task->head.id.sequence) { // an attempt that was given up: a commit makes it an orphan
        struct remote_head next = tier__next_head(step);
        tier__sweep_soon(task);
        tier__propose(step, &next);
    }
    return 0;
}

// A contested branch is checked even without garbage, so that the two copies part while both run.
static int delete_garbage(struct tier_step *step, mono_us now)
{
    struct tier_task *task = step->task;
    bool is_due = task->garbage.count > 0 && task->garbage.list[0].due <= now;
    enum tier_hold hold = tier__known_hold(step);
    int rc = is_due ? tier__hold(step, &hold) : 0;
    bool deletes = is_due && hold == TIER_FREE;
    if (rc == 0 && (deletes || hold == TIER_CONTESTED))
        rc = tier__check_branch(step, NULL);
    rc = rc ? rc : tier__note_hold(step, is_due && !deletes);
    if (rc == 0 && hold != TIER_FREE)
        task->held_until = tier_after(step->tier, step->tier->lease_interval_ms);
    return rc == 0 && deletes ? delete_due(step, task->head.branch, &task->garbage) : rc;
}

int tier__clean(struct tier_step *step)
{
    struct tier_task *task = step->task;
    mono_us now = tier_now(step->tier);
    int rc = now >= task->held_until ? delete_garbage(step, now) : 0;
    return rc == 0 && task->sweep_at <= now ? sweep(step) : rc;
}

// ---- deleted heads ----------------------------------------------------------------------------------------
static bool is_responsible(const struct tier_step *step)
{
    const struct tier_task *task = step->task;
    uint64_t active = 0, position = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(step->image, b)) != NULL;) {
        if (b->id == step->tier->broker->settings.id)
            position = active;
        active += image_broker_active(b);
    }
    return (active > 0 && (uuid_hash(task->key.topic) + (uint64_t)task->key.index) % active == position) ||
           tier_now(step->tier) > task->created + (mono_us)DELETION_STAND_IN_MS * 1000;
}

static int collect_cb(void *data, const struct store_entry *entry)
{
    struct tier_objects *found = data;
    struct remote_id id;
    enum remote_kind kind;
    if (remote_object_name_parse(entry->key, &id, &kind))
        tier_objects_add(found, id, kind, 0);
    return found->count >= TIER_DELETES_PER_STEP ? ERR_EXISTS : 0;
}

// One pass, head copies first, so that a restore never finds half a tier. *empty: there is nothing to delete.
static int empty_branch(struct tier_step *step, const struct remote_head *last, bool *empty)
{
    struct tier_task *task = step->task;
    struct tier_objects found = {0};
    struct tier_listing listing = {.head_copies = &found};
    char key[REMOTE_KEY_BYTES];
    enum tier_hold hold;
    int rc = tier__hold(step, &hold);
    if (rc == 0 && hold != TIER_UNDECIDED)
        rc = tier__list_head_copies(step, last, &listing);
    if (rc == 0 && hold != TIER_FREE && !listing.shared) {
        tier_objects_clear(&found);
        task->sweep_at = tier_after(step->tier, step->tier->lease_interval_ms);
        rc = hold == TIER_CONTESTED ? tier__claim_deleted_head(step, last) : 0;
        return rc ? rc : tier__note_hold(step, true);
    }
    rc = rc ? rc : tier__note_hold(step, false);
    if (rc == 0 && listing.shared) {
        tier__log(step, LOG_LEVEL_WARN,
                  "another copy of this cluster uses the deleted remote records; keeping them");
        found.count = 0;
    } else if (rc == 0 && last->branch != 0) {
        rc = store_list(step->store, remote_branch_directory(&step->place, task->key.index, key), STORE_ALL,
                        collect_cb, &found, &step->call, &step->msg);
        rc = rc == ERR_EXISTS ? 0 : rc;
    }
    *empty = found.count == 0;
    if (found.count >= TIER_DELETES_PER_STEP)
        task->sweep_at = 0;
    rc = rc ? rc : delete_due(step, last->branch, &found);
    tier_objects_clear(&found);
    if (rc == 0 && *empty && task->key.index == 0 && !listing.shared && listing.others == 0)
        rc = store_delete(step->store, remote_topic_key(&step->place, key), &step->call, &step->msg);
    return rc;
}

// Passes are log.segment.delete.delay.ms apart, for readers before the first and for late puts after it. The
// deleted head is released when one finds nothing.
int tier__delete(struct tier_step *step)
{
    struct tier_task *task = step->task;
    struct remote_head last;
    if (!tier_deleted_head_of(step->image, task->key.topic, task->key.index, &last)) {
        task->state = TIER_FINISHED;
        return 0;
    }
    mono_us later = tier_after(step->tier, step->tier->deletion_delay_ms);
    if (!remote_id_equal(task->head.id, last.id)) {
        task->head = last;
        task->sweep_at = later;
    }
    int rc = 0;
    if (tier_now(step->tier) >= task->sweep_at) {
        bool empty = false;
        task->sweep_at = tier_after(step->tier, TIER_TICK_MS);
        if (is_responsible(step)) {
            step->place.branch = last.branch;
            task->sweep_at = later > task->sweep_at ? later : task->sweep_at;
            rc = empty_branch(step, &last, &empty);
        }
        if (rc)
            task->sweep_at = 0;
        else if (empty)
            tier__propose(step, &last);
    }
    task->wake_at = task->sweep_at;
    return rc;
}
