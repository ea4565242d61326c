// SPDX-License-Identifier: Apache-2.0
// Holds back deletions while a process of another copy of the cluster may need the objects.
//
// While the image has a head or a deleted head, the broker makes a round at every interval: it puts its lease
// in the store (store_lease.h), and reads those of strangers. A process is a peer only if each has the
// other's incarnation in its metadata. A copy's processes are all new, so no broker of the original has them.
//
//   - A stranger that is new holds every branch, because its object may be older than the copy.
//   - A stranger that keeps writing holds the branches that it lists.
//   - The object of a stranger that has stopped writing is removed, which ends its hold.
//
// A former peer, or a process that registered here after this one, is known to be no copy's. It holds nothing
// unless it keeps writing after it was replaced, so the restarts of other brokers delay nothing.
//
// This broker's own earlier process is a stranger. That only delays deletions: a partition leaves its branch
// for head copies alone (tier_branch.c), and a hold makes it look at them.
#include "core/server/tier/tier_priv.h"

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/broker/tier/store_identity.h"
#include "storage/tier/store_lease.h"

#define SILENT_INTERVALS 5   // after which a process counts as stopped
#define CHANGES_TO_TRUST 2   // the object after the first change may have been composed before the first look
#define JUNIORS_MAX 256      // registrations between two rounds; further ones may pass for new strangers
#define LASTING_INTERVALS 10 // longer than a restart explains
#define LASTING_MS_MIN 60000
#define RECHECK_MS 2000 // of a store that has not shown the cluster's identity

// Another process that has a lease in the store.
struct other {
    struct remote_process process;
    struct store_lease lease; // as last read; zero if unreadable, and for a peer
    uint64_t hash;            // of the bytes last read; 0 none
    bool knows_us;            // it has listed our incarnation
    bool is_kin;              // it has been a peer, or is a junior
    uint32_t changes;         // of its round, up to CHANGES_TO_TRUST
    int64_t silent_ms;        // the intervals of our successful rounds in a row that saw no change
    int64_t listed;           // our last round that found it
};

struct tier_lease {
    struct tier *tier;          // constant
    struct remote_process self; // constant
    struct node_job job;        // a round
    atomic_bool canceled;       // ends the round's calls to the store

    // The loop's own.
    struct node_pool *pool;
    bool needed;             // a partition has been tiered
    struct node_timer timer; // until the next round
    bool running;            // a round is under way
    bool woken;              // there is news since it began
    bool store_changed;      // the store's identity is among that news

    // The round's while it runs.
    int64_t round;  // counts them
    bool unchecked; // the store has yet to show the identity that the metadata names
    bool present;   // our object may be in the store

    struct hmap others; // by incarnation. Only a round changes them, under the service's lock

    // The latest processes that registered after this one, in a ring. Under the service's lock.
    struct uuid juniors[JUNIORS_MAX];
    uint64_t juniors_count; // so far
};

static struct other *find_other(const struct tier_lease *w, const struct remote_process *process)
{
    return hmap_get_uuid(&w->others, process->incarnation);
}

static bool is_registered(const struct image *image, const struct remote_process *process)
{
    const struct image_broker *b = image_broker(image, process->broker);
    return b && uuid_equal(b->incarnation, process->incarnation);
}

static bool is_peer(const struct image *image, const struct other *o)
{
    return (o->knows_us || o->is_kin) && is_registered(image, &o->process);
}

static bool is_junior_locked(const struct tier_lease *w, const struct remote_process *process)
{
    MUST_HOLD(&w->tier->lock);
    for (uint64_t i = 0; i < w->juniors_count && i < JUNIORS_MAX; i++)
        if (uuid_equal(w->juniors[i], process->incarnation))
            return true;
    return false;
}

static bool is_other(const struct tier_lease *w, const struct store_entry *entry,
                     struct remote_process *process)
{
    return store_lease_name_parse(entry->key, process) &&
           !uuid_equal(process->incarnation, w->self.incarnation);
}

// ---- holds ----------------------------------------------------------------------------------------------
// A leader has to answer the claim of a deleted head, but two deleted heads must not wait for each other.
static bool claims(const struct store_lease *p, const struct tier_step *step)
{
    return remote_branches_has(&p->used, step->place.branch) ||
           (!step->task->key.deletion && remote_branches_has(&p->deleted, step->place.branch));
}

enum tier_hold tier__known_hold(struct tier_step *step)
{
    struct tier *t = step->tier;
    enum tier_hold hold = TIER_FREE;
    size_t at = 0;
    mutex_lock(&t->lock);
    for (const struct hmap_slot *slot;
         hold != TIER_CONTESTED && (slot = hmap_next(&t->lease->others, &at)) != NULL;) {
        const struct other *o = slot->value;
        bool is_trusted = o->changes == CHANGES_TO_TRUST;
        if (is_peer(step->image, o) || (is_trusted ? !claims(&o->lease, step) : o->is_kin))
            continue;
        hold = is_trusted ? TIER_CONTESTED : TIER_UNDECIDED;
        step->holder = o->process;
    }
    mutex_unlock(&t->lock);
    return hold;
}

static int find_newcomer_cb(void *data, const struct store_entry *entry)
{
    struct tier_step *step = data;
    const struct tier_lease *w = step->tier->lease;
    mutex_lock(&step->tier->lock);
    bool is_new = is_other(w, entry, &step->holder) && !find_other(w, &step->holder) &&
                  !is_junior_locked(w, &step->holder);
    mutex_unlock(&step->tier->lock);
    return is_new ? ERR_EXISTS : 0;
}

int tier__hold(struct tier_step *step, enum tier_hold *hold)
{
    char directory[REMOTE_KEY_BYTES];
    *hold = tier__known_hold(step);
    if (*hold != TIER_FREE)
        return 0;
    int rc = store_list(step->store, store_lease_directory(step->tier->cluster, directory), STORE_ALL,
                        find_newcomer_cb, step, &step->call, &step->msg);
    *hold = rc ? TIER_UNDECIDED : tier__known_hold(step); // a round may have met a newcomer meanwhile
    return rc == ERR_EXISTS ? 0 : rc;
}

int tier__note_hold(struct tier_step *step, bool held)
{
    struct tier_task *task = step->task;
    char key[REMOTE_KEY_BYTES];
    int64_t patience_ms = LASTING_INTERVALS * step->tier->lease_interval_ms;
    if (!held)
        task->hold_lasts_at = 0;
    else if (task->hold_lasts_at == 0)
        task->hold_lasts_at =
            tier_after(step->tier, patience_ms > LASTING_MS_MIN ? patience_ms : LASTING_MS_MIN);
    if (!held || tier_now(step->tier) < task->hold_lasts_at)
        return 0;
    return err_set(&step->msg, ERR_AGAIN,
                   "deletions wait for broker %d, which may be cut off from the controllers or belong to a "
                   "copy of this cluster (%s)",
                   step->holder.broker, store_lease_key(step->tier->cluster, &step->holder, key));
}

// ---- a round --------------------------------------------------------------------------------------------
struct round {
    struct tier_lease *watch;
    struct tier *tier;
    struct object_store *store;
    struct store_call call;
    const struct image *image; // one reference
    struct store_lease own;    // to put
    bool has_tier;             // the image has a head that is not off, or a deleted head
    struct strbuf bytes;       // of the object at hand
    struct errmsg msg;         // of the last error
};

static void add_branches(struct round *r, struct uuid topic, partition_id index)
{
    struct remote_head head;
    if (tier_deleted_head_of(r->image, topic, index, &head)) {
        r->has_tier = true;
        remote_branches_add(&r->own.deleted, head.branch);
    }
    if (image_topic(r->image, topic) && tier_head_of(r->image, topic, index, &head) == 0 &&
        !remote_head_is_off(&head)) {
        r->has_tier = true;
        remote_branches_add(&r->own.used, head.branch);
        remote_branches_add(&r->own.used, head.parent); // which may have no note yet
    }
}

static int put_own(struct round *r, const char *key)
{
    struct store_lease *own = &r->own;
    own->round = ++r->watch->round;
    own->interval_ms = r->tier->lease_interval_ms;
    own->incarnations = mem_calloc((size_t)image_broker_count(r->image), sizeof *own->incarnations);
    for (const struct image_broker *b = NULL; (b = image_broker_next(r->image, b)) != NULL;)
        own->incarnations[own->incarnations_count++] = b->incarnation;
    store_lease_encode(own, &r->bytes);
    r->watch->present = true;
    return store_put_bytes(r->store, key, strbuf_slice(&r->bytes), &r->call, &r->msg);
}

// Takes over `now`. An unreadable object is round 0 and lists nothing, so it is never trusted.
static void note_lease(struct round *r, struct other *o, struct store_lease now)
{
    struct store_lease before = o->lease;
    bool changed = before.round != 0 && now.round != 0 && now.round != before.round;
    if (changed && o->changes == CHANGES_TO_TRUST - 1 && !is_registered(r->image, &o->process))
        log_write(r->tier->broker->log, LOG_LEVEL_WARN, "tier",
                  "another copy of this cluster or a replaced broker uses the store; keeping what it needs",
                  "broker=%d", o->process.broker);
    mutex_lock(&r->tier->lock);
    for (uint32_t i = 0; i < now.incarnations_count; i++)
        o->knows_us = o->knows_us || uuid_equal(now.incarnations[i], r->watch->self.incarnation);
    o->changes = now.round == 0 ? 0 : o->changes + (changed && o->changes < CHANGES_TO_TRUST);
    o->is_kin = o->is_kin || is_peer(r->image, o);
    o->lease = now;
    mutex_unlock(&r->tier->lock);
    store_lease_fini(&before);
}

static int watch_stranger(struct round *r, struct other *o, const char *key)
{
    struct store_lease now = {0};
    int rc = store_get(r->store, key, STORE_LEASE_BYTES_MAX, &r->bytes, &r->call, &r->msg);
    if (rc && rc != ERR_NOTFOUND && rc != ERR_TOO_LARGE)
        return rc;
    if (rc == 0)
        (void)store_lease_decode(strbuf_slice(&r->bytes), &now, NULL);
    note_lease(r, o, now);
    uint64_t hash = rc == 0 ? hash_bytes(r->bytes.data, r->bytes.len) : 0; // an unreadable one may change too
    o->silent_ms = hash == o->hash ? o->silent_ms + r->tier->lease_interval_ms : 0;
    o->hash = hash;
    int64_t interval_ms = now.interval_ms > r->own.interval_ms ? now.interval_ms : r->own.interval_ms;
    if (o->silent_ms < SILENT_INTERVALS * interval_ms)
        return 0;
    rc = store_delete(r->store, key, &r->call, &r->msg);
    o->listed = rc ? o->listed : 0;
    return rc;
}

static int visit_cb(void *data, const struct store_entry *entry)
{
    struct round *r = data;
    struct remote_process process;
    if (!is_other(r->watch, entry, &process))
        return 0;
    mutex_lock(&r->tier->lock);
    struct other *o = find_other(r->watch, &process);
    if (!o) {
        o = mem_zalloc(sizeof *o);
        o->process = process;
        (void)hmap_put_uuid(&r->watch->others, process.incarnation, o);
    }
    o->is_kin = o->is_kin || is_junior_locked(r->watch, &process);
    mutex_unlock(&r->tier->lock);
    o->listed = r->watch->round;
    if (!is_peer(r->image, o))
        return watch_stranger(r, o, entry->key);
    note_lease(r, o, (struct store_lease){0});
    o->hash = 0;
    o->silent_ms = 0;
    return 0;
}

// Forgets the processes that have no object any more. After a failure the store may have been down for the
// others too, so their silence starts again.
static void conclude(struct tier_lease *w, bool failed)
{
    size_t at = 0;
    mutex_lock(&w->tier->lock);
    for (const struct hmap_slot *slot; (slot = hmap_next(&w->others, &at)) != NULL;) {
        struct other *o = slot->value;
        if (failed) {
            o->silent_ms = 0;
        } else if (o->listed != w->round) {
            (void)hmap_remove_uuid(&w->others, o->process.incarnation);
            store_lease_fini(&o->lease);
            mem_free(o);
        }
    }
    mutex_unlock(&w->tier->lock);
}

static void forget_all(struct tier_lease *w)
{
    w->round++;
    conclude(w, false);
}

static int make_round(struct round *r)
{
    struct tier_lease *w = r->watch;
    char key[REMOTE_KEY_BYTES];
    int rc = 0;
    (void)store_lease_key(r->tier->cluster, &w->self, key);
    if (is_registered(r->image, &w->self))
        for (struct private_walk walk = {0}; private_state_next(r->image, PRIVATE_TIER, &walk);)
            add_branches(r, walk.at.section.topic, walk.at.section.index);
    if (r->has_tier) {
        rc = put_own(r, key);
        rc = rc ? rc
                : store_list(r->store, store_lease_directory(r->tier->cluster, key), STORE_ALL, visit_cb, r,
                             &r->call, &r->msg);
        conclude(w, rc != 0);
    } else if (w->present) {
        forget_all(w);
        rc = store_delete(r->store, key, &r->call, &r->msg);
        w->present = rc != 0;
    }
    return rc;
}

static void round_work(struct node_job *j)
{
    struct tier_lease *w = LIST_ENTRY(j, struct tier_lease, job);
    struct tier *t = w->tier;
    struct round r = {.watch = w,
                      .tier = t,
                      .store = t->broker->store,
                      .call = {.canceled = &w->canceled},
                      .image = broker_image(t->broker)};
    strbuf_init(&r.bytes);
    int rc = w->unchecked ? store_identity_check(t->broker->store_identity, &r.call, &r.msg) : 0;
    w->unchecked = rc != 0;
    rc = rc ? rc : make_round(&r);
    w->unchecked = w->unchecked || store_identity_is_wrong(t->broker->store_identity, NULL);
    if (rc && rc != ERR_CANCELED && tier__may_warn(t))
        log_write(t->broker->log, LOG_LEVEL_WARN, "tier",
                  w->unchecked ? "cannot use the store; trying again"
                               : "cannot look for other copies of this cluster in the store; trying again",
                  "reason=%s", r.msg.text);
    strbuf_fini(&r.bytes);
    store_lease_fini(&r.own);
    image_unref(r.image);
}

// ---- on the loop ----------------------------------------------------------------------------------------
static void start_round(struct node_timer *timer)
{
    struct tier_lease *w = LIST_ENTRY(timer, struct tier_lease, timer);
    w->running = true;
    w->unchecked = w->unchecked || w->store_changed;
    w->woken = w->store_changed = false;
    node_pool_run(w->pool, &w->job);
}

static void round_done(struct node_job *j)
{
    struct tier_lease *w = LIST_ENTRY(j, struct tier_lease, job);
    struct tier *t = w->tier;
    w->running = false;
    int64_t pause_ms = w->unchecked && RECHECK_MS < t->lease_interval_ms ? RECHECK_MS : t->lease_interval_ms;
    bool repeats = w->present || w->unchecked;
    if (!scheduler_is_stopped(&t->scheduler) && (repeats || w->woken))
        node_timer_start(t->loop, &w->timer, repeats && !w->store_changed ? (uint64_t)pause_ms : 0);
}

void tier__lease_wake(struct tier_lease *w, bool has_section)
{
    w->needed |= has_section;
    w->woken = true;
    if (w->needed && !w->running && !node_timer_running(&w->timer))
        start_round(&w->timer);
}

void tier__lease_check_store(struct tier_lease *w)
{
    w->store_changed = true;
    node_timer_stop(w->tier->loop, &w->timer);
    tier__lease_wake(w, true);
}

void tier__lease_follow(struct tier_lease *w, const struct image_delta *delta)
{
    if (delta->brokers_count == 0)
        return;
    bool is_senior = is_registered(delta->from, &w->self) && is_registered(delta->to, &w->self);
    mutex_lock(&w->tier->lock);
    for (int64_t i = 0; is_senior && i < delta->brokers_count; i++) {
        const struct delta_broker *b = &delta->brokers[i];
        if (b->after && !(b->before && uuid_equal(b->before->incarnation, b->after->incarnation)))
            w->juniors[w->juniors_count++ % JUNIORS_MAX] = b->after->incarnation;
    }
    mutex_unlock(&w->tier->lock);
    tier__lease_wake(w, false);
}

struct tier_lease *tier__lease_create(struct tier *t, struct uuid incarnation)
{
    struct tier_lease *w = mem_zalloc(sizeof *w);
    w->tier = t;
    w->pool = pool_create(t->broker->node, POOL_TIER_LEASE);
    w->self = (struct remote_process){t->broker->settings.id, incarnation};
    w->job = (struct node_job){.work = round_work, .done = round_done, .loop = t->loop};
    w->timer.fire = start_round;
    hmap_init(&w->others, HMAP_UUID);
    return w;
}

void tier__lease_stop(struct tier_lease *w)
{
    node_timer_stop(w->tier->loop, &w->timer);
    atomic_store(&w->canceled, true);
}

void tier__lease_free(struct tier_lease *w)
{
    forget_all(w);
    hmap_fini(&w->others);
    mem_free(w);
}
