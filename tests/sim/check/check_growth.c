// SPDX-License-Identifier: Apache-2.0
// copies-follow-the-cluster: what a cluster without settings promises of its replicas and their minimum.
//
// In a plan that grows, nobody names a factor. So the checker asks neither which topics the controller has
// marked nor what minimum it has derived: it counts the brokers, and the disks that have a record.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/strbuf.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/disk_journal.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/growth.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/cluster/replica.h"

#define NAME "copies-follow-the-cluster"

struct growth {
    struct sim *sim;
    struct strbuf chosen; // " NAME " of each topic whose min.insync.replicas somebody has tried to change
};

static void *make(struct sim *s)
{
    struct growth *g = calloc(1, sizeof *g);
    MUST(g != NULL);
    g->sim = s;
    return g;
}

static void drop(void *state)
{
    struct growth *g = state;
    strbuf_fini(&g->chosen);
    free(g);
}

// ---- the factor ----
const char *growth_lacking(struct sim *s)
{
    static char text[160];
    const struct image *image = sim_committed(s);
    int32_t brokers = image_broker_count(image),
            factor = brokers < PLAN_FULL_FACTOR ? brokers : PLAN_FULL_FACTOR;
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t)) != NULL;) {
        for (partition_id i = 0; i < topic_partition_count(t); i++) {
            const struct image_partition *p = topic_partition(t, i);
            if (p->replicas_count - p->adding_count == factor)
                continue;
            (void)snprintf(text, sizeof text, SLICE_FMT "-%d has %d replicas in a cluster of %d brokers",
                           SLICE_ARG(topic_name(t)), i, p->replicas_count - p->adding_count, brokers);
            return text;
        }
    }
    return NULL;
}

static void at_end(void *state)
{
    struct growth *g = state;
    const char *lacking = g->sim->plan->grows ? growth_lacking(g->sim) : NULL;
    if (lacking)
        sim_fail(g->sim, NAME, "%s", lacking);
}

// ---- the minimum ----
bool growth_is_full(const struct image_partition *p)
{
    return p && p->replicas_count - p->adding_count >= PLAN_FULL_FACTOR &&
           p->replicas_count - p->removing_count >= PLAN_FULL_FACTOR;
}

// A replica that is moved away deletes its log, so the same brokers must have had the partition throughout.
static bool had_three_replicas(struct sim *s, const struct sim_note *n, const struct image_partition *now)
{
    const struct sim_reference *reference = sim_checks_reference(s->checks);
    for (size_t i = sim_reference_count(reference); i-- > 0;) {
        const struct reference_batch *b = sim_reference_batch(reference, i);
        const struct image_partition *p = image_partition(b->after, n->topic_id, n->partition);
        if (!p || p->replicas_count - p->adding_count < PLAN_FULL_FACTOR ||
            broker_list_missing(PARTITION_LIST(p, replicas), PARTITION_LIST(now, replicas)) > 0)
            return false;
        if (b->since_us <= n->asked_us)
            return true;
    }
    return false;
}

// A fault may have taken the record since, and a trim may have removed it.
static bool may_have_had(struct sim *s, const struct ledger_partition *p, broker_id id, log_offset offset)
{
    const struct sim_node *n = sim_broker(s, id);
    const struct partition *r = sim_node_replica(n, p->topic_id, p->partition);
    if (p->replicas.of[id].damage != DAMAGE_NONE || (r && plog_end_offset(r->log) > offset))
        return true;
    struct disk_journal_log log = {p->topic, p->partition, p->topic_id};
    for (unsigned i = 0; !r && i < n->dirs_count; i++) // after a power cut, only the journal has it
        if (!slice_is_null(
                disk_journal_find(world_host_disk(n->host), format_dir_path(i), log, offset).batch))
            return true;
    char dir[300];
    struct disk_log_cursor cursor = {0};
    return disk_log_dir(n, p, dir, sizeof dir) &&
           (disk_log_start(n, p) > offset ||
            !slice_is_null(disk_log_find(world_host_disk(n->host), dir, offset, false, &cursor)));
}

static void check_acknowledged(struct growth *g, const struct sim_note *n)
{
    struct sim *s = g->sim;
    const struct ledger_partition *p =
        sim_ledger_find(sim_checks_ledger(s->checks), n->topic_id, n->partition);
    const struct image_partition *now = image_partition(sim_committed(s), n->topic_id, n->partition);
    char word[sizeof p->topic + 2];
    (void)snprintf(word, sizeof word, " %s ", n->topic);
    if (!p || !now || strstr(strbuf_text(&g->chosen), word) || sim_ledger_outdated_by(p, n) ||
        !had_three_replicas(s, n, now))
        return;
    log_offset last = n->offset + n->count - 1;
    int32_t copies = 0;
    for (int32_t i = 0; i < now->replicas_count && copies < 2; i++)
        copies += may_have_had(s, p, partition_replicas(now)[i], last);
    if (copies < 2)
        sim_fail(s, NAME, "%s-%d has three replicas, but offset %lld was acknowledged while %d had it",
                 n->topic, n->partition, (long long)last, copies);
}

static void note(void *state, const struct sim_note *n)
{
    struct growth *g = state;
    if (!g->sim->plan->grows)
        return;
    if (n->kind == NOTE_ADMIN_SENT && strcmp(n->admin->key, "min.insync.replicas") == 0)
        strbuf_printf(&g->chosen, " %s ", n->admin->topic);
    if (n->kind == NOTE_PRODUCE_ANSWER && n->error == 0 && n->acks == -1 && n->offset >= 0)
        check_acknowledged(g, n);
}

const struct sim_checker check_growth = {
    .name = NAME,
    .what =
        "without settings, each partition ends with a replica on each broker, up to three, and with three no "
        "record is acknowledged that only one has",
    .make = make,
    .note = note,
    .at_end = at_end,
    .drop = drop,
};
