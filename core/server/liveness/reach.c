// SPDX-License-Identifier: Apache-2.0
// The table of the other nodes: their answers, their reports and the verdicts on their connections.
#include "core/server/liveness/reach.h"

#include "core/base/assert.h"
#include "core/base/hmap.h"
#include "core/base/lock_rank.h"
#include "core/base/logline.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/controller/liveness_check.h"
#include "core/protocol/gen/reach_report.h"
#include "raft/quorum.h"

#define WAIT_US ((mono_us)LIVENESS_CHECK_WAIT_MS * 1000)
#define REPORT_LIFE_US (WAIT_US + 1000000)   // the next one is due before this
#define SIGN_LIFE_US (2 * WAIT_US + 1000000) // a sign of life may be held twice on its way here
#define RETURN_US 5000000                    // for a node that was away to dial all controllers again
#define ABSENCE_PERIODS 4   // without any sign of life, after which a node was away; also the longest delay
#define RECONNECT_PERIODS 2 // more patience for a node that has to connect and log in
#define SUSPICION_PERIODS 8 // for which an overdue answer speeds up the liveness check
#define DELAY_DECAY 256     // each review forgets this part of the longest delay
#define IDLE_REVIEW_MS 1000 // while no other node is known
#define REPORT_BYTES_MAX (1u << 20) // decoded

// A link counts at both ends, and more at the end that suffers more from it as the leader.
#define HEAVY_END 3
#define LIGHT_END 2

typedef struct kp_reach_report_link report_link;

struct contact {
    node_id id; // which node

    // Its connection to this controller.
    uint64_t answer;    // number of its last answer; 0: there was none
    mono_us answered;   // when that came
    mono_us asked;      // since when it owes the next one; 0: its request is held
    mono_us listened;   // by this controller since then
    mono_us delay;      // the longest that an answer has recently taken
    bool closed;        // the connection has ended
    mono_us first_sign; // of life elsewhere since `asked`; 0 none
    mono_us last_sign;  // the same
    bool cut;           // the verdict: it cannot connect

    // Its connection to this node's broker listener.
    mono_us silent_since; // 0: it is fine
    bool unlinked;        // the verdict: it cannot connect
    bool has_bad_network; // see reach_note_networks

    // Its last report.
    mono_us reported;    // when it came; 0 never
    int32_t penalty;     // -1: it is no controller
    bool suspects;       // see the schema
    report_link *links;  // NULL if there are none
    int32_t links_count; // of them
    bool undialable;     // it says that this node cannot connect to it
    bool told;           // a review has returned that
};

struct reach {
    node_id self;         // this node
    bool is_controller;   // it has that role
    bool must_dial;       // see reach_create
    mono_us period;       // kraft.failover.silence.ms
    struct mutex lock;    // guards the rest; taken last
    struct hmap contacts; // node id -> struct contact
    uint64_t answers;     // so far
    mono_us reviewed;     // time of the last review
    bool disk_hangs;      // see reach_note_disk
    bool suspects;        // an answer to this controller is overdue
    bool hurried;         // that, or another controller suspects a node
    bool calm;            // no contact adds a link or a penalty, so a report need not visit them
};

static mono_us age(mono_us since, mono_us now)
{
    return now > since ? now - since : 0;
}

static struct contact *next_contact(const struct reach *r, size_t *at)
{
    const struct hmap_slot *slot = hmap_next(&r->contacts, at);
    return slot ? slot->value : NULL;
}

static struct contact *next_to_report(const struct reach *r, size_t *at)
{
    return r->calm ? NULL : next_contact(r, at);
}

static struct contact *find_contact(const struct reach *r, node_id id)
{
    return hmap_get_u64(&r->contacts, (uint32_t)id);
}

// NULL for this node, and when the table is full.
static struct contact *get_contact(struct reach *r, node_id id, mono_us now)
{
    struct contact *c = find_contact(r, id);
    if (c || id == r->self || hmap_count(&r->contacts) >= LIVENESS_CHECK_NODES_MAX)
        return c;
    c = mem_alloc(sizeof *c);
    *c = (struct contact){.id = id, .asked = now, .penalty = -1};
    (void)hmap_put_u64(&r->contacts, (uint32_t)id, c);
    return c;
}

static bool has_report(const struct contact *c, mono_us now)
{
    return c && c->reported != 0 && age(c->reported, now) < REPORT_LIFE_US;
}

static bool is_overdue(const struct reach *r, const struct contact *c)
{
    return c->asked != 0 && c->answer != 0 && !c->cut && c->listened > r->period / 4 + c->delay &&
           c->listened < SUSPICION_PERIODS * r->period + c->delay;
}

// `at_worst` is for the others, which should not choose this controller while a verdict is pending.
static uint32_t own_penalty(const struct reach *r, bool at_worst, mono_us now)
{
    uint32_t penalty = r->disk_hangs ? QUORUM_PENALTY_DISK : 0;
    size_t at = 0;
    for (const struct contact *c; (c = next_to_report(r, &at)) != NULL;) {
        if (c->has_bad_network)
            continue;
        if (c->cut || (at_worst && is_overdue(r, c)))
            penalty += r->must_dial ? LIGHT_END : HEAVY_END;
        if (c->undialable && has_report(c, now))
            penalty += r->must_dial ? HEAVY_END : LIGHT_END;
    }
    return penalty;
}

// ---- reports ----
static void add_link(struct kp_reach_report *out, node_id from, node_id to, bool to_controller, bool relayed)
{
    for (int32_t i = 0; i < out->links_count; i++)
        if (out->links[i].from_id == from && out->links[i].to_id == to &&
            out->links[i].to_controller == to_controller)
            return;
    if (out->links_count < REACH_LINKS_MAX)
        out->links[out->links_count++] =
            (report_link){.from_id = from, .to_id = to, .to_controller = to_controller, .relayed = relayed};
}

// How far a link has travelled from the node that found it. A limit ends its way round the controllers.
enum hops { HOPS_NONE, HOPS_ONE, HOPS_ANY };

static void begin_report(const struct reach *r, enum hops hops, mono_us now, struct kp_reach_report *out,
                         struct arena *arena)
{
    kp_reach_report_init(out);
    out->links = arena_alloc(arena, REACH_LINKS_MAX * sizeof *out->links);
    size_t at = 0;
    for (const struct contact *c; (c = next_to_report(r, &at)) != NULL;) {
        if (c->cut)
            add_link(out, c->id, r->self, true, false);
        if (c->unlinked)
            add_link(out, c->id, r->self, false, false);
    }
    at = 0;
    for (const struct contact *c; hops != HOPS_NONE && (c = next_to_report(r, &at)) != NULL;)
        for (int32_t i = 0; has_report(c, now) && i < c->links_count; i++)
            if (hops == HOPS_ANY || !c->links[i].relayed)
                add_link(out, c->links[i].from_id, c->links[i].to_id, c->links[i].to_controller, true);
}

static struct slice encode(const struct kp_reach_report *report, struct arena *arena)
{
    struct rope rope;
    rope_init(&rope);
    int err = kp_reach_report_encode(report, &rope, 0);
    MUST(err == 0);
    uint8_t *bytes = arena_alloc(arena, rope.len);
    (void)rope_flatten(&rope, bytes);
    struct slice encoded = slice_of(bytes, rope.len);
    rope_clear(&rope);
    return encoded;
}

static void list_heard(const struct reach *r, mono_us now, struct kp_reach_report *out, struct arena *arena)
{
    out->heard = arena_alloc(arena, hmap_count(&r->contacts) * sizeof *out->heard);
    size_t at = 0;
    for (const struct contact *c; (c = next_contact(r, &at)) != NULL;)
        if (c->answer != 0 && age(c->answered, now) < REPORT_LIFE_US)
            out->heard[out->heard_count++] = (struct kp_reach_report_heard){
                .node_id = c->id, .age_ms = (int32_t)(age(c->answered, now) / 1000)};
}

struct slice reach_report(struct reach *r, node_id to, mono_us now, struct arena *arena)
{
    struct kp_reach_report out;
    mutex_lock(&r->lock);
    const struct contact *receiver = find_contact(r, to);
    begin_report(r, r->is_controller ? HOPS_ONE : HOPS_NONE, now, &out, arena);
    if (r->is_controller) {
        out.handicap = (int32_t)own_penalty(r, true, now);
        out.doubts = r->suspects;
        if (receiver && receiver->penalty >= 0)
            list_heard(r, now, &out, arena);
    }
    mutex_unlock(&r->lock);
    return encode(&out, arena);
}

static void note_sign(struct contact *c, mono_us when)
{
    if (!c || c->asked == 0 || when < c->asked || when <= c->last_sign)
        return;
    if (c->first_sign == 0 || when - c->last_sign > SIGN_LIFE_US)
        c->first_sign = when;
    c->last_sign = when;
}

static void store_report(struct reach *r, struct contact *c, const struct kp_reach_report *in, mono_us now)
{
    c->reported = now;
    c->penalty = in->handicap;
    c->suspects = in->doubts;
    c->links_count = in->links_count < REACH_LINKS_MAX ? in->links_count : REACH_LINKS_MAX;
    mem_free(c->links);
    c->links = c->links_count > 0 ? mem_dup(in->links, (size_t)c->links_count * sizeof *c->links) : NULL;
    r->calm &= c->links_count <= 0;
    c->undialable = false;
    for (int32_t i = 0; i < c->links_count; i++)
        c->undialable |= c->links[i].from_id == r->self && c->links[i].to_controller && !c->links[i].relayed;
    c->told &= c->undialable;
    if (!r->is_controller)
        return;
    note_sign(c, now);
    for (int32_t i = 0; i < in->heard_count; i++)
        if (in->heard[i].age_ms >= 0)
            note_sign(get_contact(r, in->heard[i].node_id, now),
                      age((mono_us)in->heard[i].age_ms * 1000, now));
}

void reach_take_report(struct reach *r, node_id from, struct slice report, mono_us now)
{
    struct arena arena;
    struct kp_reader reader;
    struct kp_reach_report in;
    if (report.len == 0)
        return;
    arena_init(&arena);
    arena.limit = REPORT_BYTES_MAX;
    kp_reader_init(&reader, report, &arena, NULL);
    kp_reach_report_init(&in);
    if (kp_reach_report_decode(&in, &reader, 0) == 0) {
        mutex_lock(&r->lock);
        struct contact *c = get_contact(r, from, now);
        if (c)
            store_report(r, c, &in, now);
        mutex_unlock(&r->lock);
    }
    arena_fini(&arena);
}

static void gather_links(struct reach *r, mono_us now, struct kp_reach_report *out, struct arena *arena)
{
    mutex_lock(&r->lock);
    begin_report(r, HOPS_ANY, now, out, arena);
    mutex_unlock(&r->lock);
}

uint32_t reach_links(struct reach *r, mono_us now, struct broken_link links[REACH_LINKS_MAX])
{
    struct arena arena;
    struct kp_reach_report all;
    arena_init(&arena);
    gather_links(r, now, &all, &arena);
    for (int32_t i = 0; i < all.links_count; i++)
        links[i] = (struct broken_link){all.links[i].from_id, all.links[i].to_id, all.links[i].to_controller};
    arena_fini(&arena);
    return (uint32_t)all.links_count;
}

struct slice reach_links_report(struct reach *r, mono_us now, struct arena *arena)
{
    struct kp_reach_report all;
    gather_links(r, now, &all, arena);
    return all.links_count > 0 ? encode(&all, arena) : SLICE_NULL;
}

// ---- findings of other parts ----
void reach_note_broker_link(struct reach *r, node_id from, enum broker_link link, mono_us now)
{
    mutex_lock(&r->lock);
    struct contact *c = link == BROKER_LINK_FINE ? find_contact(r, from) : get_contact(r, from, r->reviewed);
    if (c && link == BROKER_LINK_FINE) {
        c->silent_since = 0;
        c->unlinked = false;
    } else if (c) {
        c->silent_since = c->silent_since ? c->silent_since : now;
        c->unlinked |= link == BROKER_LINK_BROKEN;
        r->calm = false;
    }
    mutex_unlock(&r->lock);
}

void reach_blame_silent_links(struct reach *r, mono_us since)
{
    mutex_lock(&r->lock);
    size_t at = 0;
    for (struct contact *c; (c = next_contact(r, &at)) != NULL;)
        c->unlinked |= c->silent_since != 0 && c->silent_since <= since;
    mutex_unlock(&r->lock);
}

void reach_note_networks(struct reach *r, bool (*is_bad)(void *data, node_id id), void *data)
{
    mutex_lock(&r->lock);
    size_t at = 0;
    for (struct contact *c; !r->calm && (c = next_contact(r, &at)) != NULL;)
        c->has_bad_network = is_bad(data, c->id);
    mutex_unlock(&r->lock);
}

void reach_note_disk(struct reach *r, bool hangs)
{
    mutex_lock(&r->lock);
    r->disk_hangs = hangs;
    mutex_unlock(&r->lock);
}

// ---- the liveness check ----
static void restart_wait(struct contact *c, mono_us asked)
{
    c->asked = asked;
    c->listened = c->first_sign = c->last_sign = 0;
}

uint64_t reach_answered(struct reach *r, node_id id, mono_us now)
{
    mutex_lock(&r->lock);
    uint64_t answer = ++r->answers;
    struct contact *c = get_contact(r, id, now);
    if (c) {
        mono_us delay = c->answer != 0 && c->asked != 0 ? age(c->asked, now) : 0;
        if (delay > c->delay && delay <= ABSENCE_PERIODS * r->period)
            c->delay = delay;
        c->answer = answer;
        c->answered = now;
        c->cut = c->closed = false;
        restart_wait(c, 0);
    }
    mutex_unlock(&r->lock);
    return answer;
}

void reach_asked(struct reach *r, node_id id, uint64_t answer, bool closed, mono_us now)
{
    mutex_lock(&r->lock);
    struct contact *c = find_contact(r, id);
    if (c && c->answer == answer) {
        c->asked = now;
        c->closed = closed;
    }
    mutex_unlock(&r->lock);
}

uint32_t reach_hold_ms(struct reach *r, node_id id, node_id leader)
{
    mutex_lock(&r->lock);
    mono_us hold = r->hurried ? r->period / 3 : leader == id || leader == r->self ? r->period : WAIT_US;
    mutex_unlock(&r->lock);
    return hold < WAIT_US ? (uint32_t)(hold / 1000) : LIVENESS_CHECK_WAIT_MS;
}

// For how long a node must have been alive elsewhere without answering here.
static mono_us patience(const struct reach *r, const struct contact *c)
{
    mono_us usual = r->period * 3 / 4 + 2 * c->delay;
    if (c->answer == 0 || c->first_sign - c->asked > ABSENCE_PERIODS * r->period)
        return usual + RETURN_US;
    return usual + (c->closed ? RECONNECT_PERIODS * r->period : 0);
}

static void judge(const struct reach *r, struct contact *c, mono_us gap, mono_us now, struct log_sink *log)
{
    c->delay -= c->delay / DELAY_DECAY;
    if (c->asked == 0)
        return;
    if (gap > r->period && !c->cut) // this controller was paused, and the answer may be unread
        restart_wait(c, now);
    c->listened += gap < age(c->asked, now) ? gap : age(c->asked, now);
    bool was_cut = c->cut;
    c->cut = c->first_sign != 0 && age(c->last_sign, now) < SIGN_LIFE_US &&
             (was_cut || (c->listened >= r->period && c->last_sign - c->first_sign >= patience(r, c)));
    if (c->cut && !was_cut)
        log_warn(log, "controller", "a running node cannot connect to this controller", "node=%d", c->id);
}

static bool is_forgotten(const struct contact *c, mono_us now)
{
    return c->asked != 0 && age(c->asked, now) > SIGN_LIFE_US && age(c->last_sign, now) > SIGN_LIFE_US &&
           c->silent_since == 0;
}

static void free_contact(struct contact *c)
{
    mem_free(c->links);
    mem_free(c);
}

struct reach_review reach_review(struct reach *r, struct log_sink *log, mono_us now)
{
    struct reach_review review = {.undialable = -1};
    mutex_lock(&r->lock);
    mono_us gap = age(r->reviewed, now);
    bool was_hurried = r->hurried;
    r->reviewed = now;
    r->suspects = r->hurried = false;
    r->calm = true;
    size_t at = 0;
    for (struct contact *c; (c = next_contact(r, &at)) != NULL;) {
        judge(r, c, gap, now, log);
        r->suspects |= is_overdue(r, c);
        r->calm &= !r->suspects && !c->cut && !c->unlinked && c->silent_since == 0 && c->links_count <= 0;
        r->hurried |= r->suspects || (c->suspects && age(c->reported, now) < ABSENCE_PERIODS * r->period);
        if (c->undialable && !c->told && review.undialable < 0) {
            review.undialable = c->id;
            c->told = true;
        }
        if (is_forgotten(c, now))
            free_contact(hmap_remove_u64(&r->contacts, (uint32_t)c->id));
    }
    review.call_all = r->hurried && !was_hurried;
    review.next_ms = hmap_count(&r->contacts) > 0 ? (uint32_t)(r->period * 2 / 5 / 1000) : IDLE_REVIEW_MS;
    mutex_unlock(&r->lock);
    return review;
}

uint32_t reach_penalty(struct reach *r, node_id id, mono_us now)
{
    mutex_lock(&r->lock);
    const struct contact *c = find_contact(r, id);
    uint32_t reported = has_report(c, now) && c->penalty > 0 ? (uint32_t)c->penalty : 0;
    // The other end of a broken link may notice it a moment later. If it took over because it still reports
    // nothing, it would have to hand over again at once. So the link counts there as soon as it counts here.
    if (c && c->cut && !c->has_bad_network && reported < LIGHT_END)
        reported = LIGHT_END;
    uint32_t penalty = id == r->self ? own_penalty(r, false, now) : reported;
    mutex_unlock(&r->lock);
    return penalty;
}

bool reach_has_lived_since(struct reach *r, node_id id, mono_us since)
{
    mutex_lock(&r->lock);
    const struct contact *c = find_contact(r, id);
    bool has_lived = c && (c->answered >= since || c->last_sign >= since);
    mutex_unlock(&r->lock);
    return has_lived;
}

bool reach_is_shut_out(struct reach *r, node_id id)
{
    mutex_lock(&r->lock);
    const struct contact *node = find_contact(r, id);
    int balance = 0;
    size_t at = 0;
    for (const struct contact *c; node && node->cut && (c = next_contact(r, &at)) != NULL;)
        balance += c->cut ? 1 : c->listened < r->period ? -1 : 0;
    mutex_unlock(&r->lock);
    return balance > 0;
}

// ---- life ----
struct reach *reach_create(node_id self, bool is_controller, bool must_dial, uint32_t period_ms)
{
    struct reach *r = mem_alloc(sizeof *r);
    *r = (struct reach){.self = self,
                        .is_controller = is_controller,
                        .must_dial = must_dial,
                        .period = (mono_us)period_ms * 1000};
    mutex_init(&r->lock, LOCK_REACH);
    hmap_init_for_peers(&r->contacts, HMAP_U64);
    return r;
}

void reach_free(struct reach *r)
{
    if (!r)
        return;
    size_t at = 0;
    for (struct contact *c; (c = next_contact(r, &at)) != NULL;)
        free_contact(c);
    hmap_fini(&r->contacts);
    mutex_fini(&r->lock);
    mem_free(r);
}
