// SPDX-License-Identifier: Apache-2.0
// The table of a controller's liveness check.
#include "core/controller/liveness_check.h"

#include "core/base/mem.h"

// By then another process may run on the node, and the ordinary timeouts have dealt with this one.
#define FORGET_US (4 * (mono_us)LIVENESS_CHECK_WAIT_MS * 1000)
#define VERDICT_TIMEOUTS 4 // "missing" survives a break in the polls of this length, such as an election's

struct checked_node {
    struct uuid incarnation; // of its broker
    mono_us answered;        // when it last did
    mono_us asked;           // start of the wait for an answer, if `waiting`
    mono_us owed;            // the same, but no heartbeat restarts it
    mono_us polled;          // time of the last poll
    bool waiting;            // a question is open
    bool missing;            // and has been for a whole timeout
    bool heard;              // in another way since its last answer
    bool hung_up;            // since then
};

void liveness_check_init(struct liveness_check *r)
{
    hmap_init_for_peers(&r->nodes, HMAP_U64);
}

void liveness_check_fini(struct liveness_check *r)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&r->nodes, &at)) != NULL;)
        mem_free(slot->value);
    hmap_fini(&r->nodes);
}

static void forget(struct liveness_check *r, node_id id)
{
    mem_free(hmap_remove_u64(&r->nodes, (uint32_t)id));
}

static void forget_departed(struct liveness_check *r, mono_us now)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&r->nodes, &at)) != NULL;)
        if (now - ((const struct checked_node *)slot->value)->answered > FORGET_US)
            forget(r, (node_id)slot->key.u64);
}

void liveness_check_answered(struct liveness_check *r, node_id id, struct uuid incarnation, mono_us now)
{
    struct checked_node *a = hmap_get_u64(&r->nodes, (uint32_t)id);
    if (!a) {
        forget_departed(r, now);
        if (hmap_count(&r->nodes) >= LIVENESS_CHECK_NODES_MAX)
            return;
        a = mem_alloc(sizeof *a);
        (void)hmap_put_u64(&r->nodes, (uint32_t)id, a);
    }
    *a = (struct checked_node){.incarnation = incarnation, .answered = now};
}

void liveness_check_heard(struct liveness_check *r, node_id id, mono_us now)
{
    struct checked_node *a = hmap_get_u64(&r->nodes, (uint32_t)id);
    if (a && a->heard) {
        forget(r, id);
    } else if (a) {
        a->heard = true;
        a->missing = false;
        a->asked = now;
    }
}

void liveness_check_hung_up(struct liveness_check *r, node_id id)
{
    struct checked_node *a = hmap_get_u64(&r->nodes, (uint32_t)id);
    if (a)
        a->hung_up = true;
}

bool liveness_check_may_be_paused(const struct liveness_check *r, node_id id, uint32_t pause_ms, mono_us now)
{
    const struct checked_node *a = hmap_get_u64(&r->nodes, (uint32_t)id);
    return a && !a->hung_up && now - a->owed < (mono_us)pause_ms * 1000;
}

struct liveness_check_result liveness_check_poll(struct liveness_check *r, node_id id,
                                                 const struct uuid *incarnation, uint32_t timeout_ms,
                                                 mono_us now)
{
    mono_us timeout = (mono_us)timeout_ms * 1000;
    struct checked_node *a = hmap_get_u64(&r->nodes, (uint32_t)id);
    if (!a || (incarnation && !uuid_equal(*incarnation, a->incarnation)) ||
        now - a->answered > FORGET_US + 2 * timeout)
        return (struct liveness_check_result){NODE_LIVENESS_UNKNOWN, false};
    mono_us pause = now - a->polled;
    bool paused = pause > timeout / 2;
    bool ask = !a->waiting && now - a->answered >= timeout / 3;
    a->polled = now;
    if (pause > VERDICT_TIMEOUTS * timeout)
        a->missing = false;
    if (ask || (paused && !a->missing))
        a->asked = a->owed = now;
    a->waiting |= ask;
    a->missing |= a->waiting && now - a->asked >= timeout;
    if (a->missing && !paused) // after a pause, its answer may still be unread
        return (struct liveness_check_result){NODE_LIVENESS_MISSING, false};
    return (struct liveness_check_result){
        now - a->answered < timeout ? NODE_LIVENESS_ALIVE : NODE_LIVENESS_ASKED, ask};
}
