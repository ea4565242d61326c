// SPDX-License-Identifier: Apache-2.0
// Keeps the history of the transactions, and finds the excuse that covers one.
#include "tests/sim/check/transactions.h"

#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/mirror_pair.h"

struct sim_transactions *sim_transactions_new(struct sim *s)
{
    struct sim_transactions *all = calloc(1, sizeof *all);
    MUST(all != NULL);
    all->sim = s;
    return all;
}

void sim_transactions_free(struct sim_transactions *all)
{
    free(all->list);
    free(all);
}

struct ledger_partition *sim_transactions_partition(struct sim *s, int32_t index)
{
    const struct image_topic *t = image_topic_named(sim_committed(s), SLICE_LIT(PLAN_TXN_TOPIC_NAME));
    return t ? sim_ledger_find(sim_checks_ledger(s->checks), topic_id(t), index) : NULL;
}

bool sim_transactions_have_copied_offsets(struct sim *s, int32_t partition)
{
    return s->mirror && mirror_pair_named(s, PLAN_TXN_TOPIC_NAME, partition, &(struct mirror_pair){0});
}

struct transaction *sim_transaction_of(const struct sim_transactions *all, const struct sim_txn *e)
{
    if (e->number == 0 ||
        (e->kind == TXN_OFFSET_READ && sim_transactions_have_copied_offsets(all->sim, e->partition)))
        return NULL;
    if (e->number > all->count)
        sim_fail(all->sim, "committed-reads-are-exact", "transaction %u was read but never begun", e->number);
    return &all->list[e->number - 1];
}

// ---- excuses ----------------------------------------------------------------------------------------------
// A coordinator that has lost its state gives out epochs again which the partitions have seen. A marker may
// have the epoch after its producer's.
static bool may_reuse_an_epoch(const struct sim_transactions *all, const struct transaction *t)
{
    struct sim_ledger *ledger = sim_checks_ledger(t->home->checks);
    if (!sim_ledger_topic_loss_during(ledger, SIM_TXN_STATE_TOPIC, 0, t->begun_ms))
        return false;
    for (const struct transaction *earlier = all->list; earlier < t; earlier++)
        if (earlier->home == t->home && earlier->producer_id == t->producer_id &&
            earlier->producer_epoch + 1 >= t->producer_epoch)
            return sim_ledger_topic_loss_during(ledger, SIM_TXN_STATE_TOPIC, earlier->begun_ms,
                                                t->begun_ms) != NULL;
    return false;
}

static bool is_under_way(const struct transaction *t, uint64_t from_ms, uint64_t to_ms)
{
    return t->begun_ms <= to_ms && t->settled_ms >= from_ms;
}

// The markers of one that has settled are in its partitions, so it needs its state no more.
static bool takes_its_state(const struct ledger_loss *loss, const struct transaction *t)
{
    return is_under_way(t, loss->at_ms, loss->until_ms);
}

// Its offset may have stayed without its marker, or its marker may come without its offset.
static bool parts_its_offset(const struct ledger_loss *loss, const struct transaction *t)
{
    return is_under_way(t, loss->since_ms, loss->since_ms) || is_under_way(t, loss->at_ms, loss->until_ms);
}

static bool takes_its_offset(const struct ledger_loss *loss, const struct transaction *t)
{
    return is_under_way(t, loss->since_ms, loss->until_ms);
}

static bool has_loss(const struct transaction *t, const char *topic,
                     bool (*touches)(const struct ledger_loss *loss, const struct transaction *t))
{
    struct sim_ledger *ledger = sim_checks_ledger(t->home->checks);
    for (size_t i = 0; i < sim_ledger_count(ledger); i++) {
        const struct ledger_partition *p = sim_ledger_at(ledger, i);
        for (const struct ledger_loss *loss = p->losses; loss; loss = loss->next)
            if (ledger_loss_took_records(loss) && strcmp(p->topic, topic) == 0 && touches(loss, t))
                return true;
    }
    return false;
}

bool sim_transaction_has_lost_state(const struct sim_transactions *all, const struct transaction *t)
{
    bool may_have_offset = t->offset_partition >= 0 || !t->commit_sent; // it may have had no answer
    return has_loss(t, SIM_TXN_STATE_TOPIC, takes_its_state) ||
           (may_have_offset && has_loss(t, SIM_OFFSETS_TOPIC, parts_its_offset)) ||
           may_reuse_an_epoch(all, t);
}

// A batch that has taken the offset of a lost record is not on the other site, if that has the lost one,
// until one of the two is cut. So a later loss at its home takes the only copy, whatever that site's end is.
static bool is_hidden_by_lost_record(const struct ledger_loss *loss, struct sim *reader,
                                     const struct transaction *t, const struct stored_batch *w)
{
    if (t->settled_ms < loss->at_ms || t->ends[w->partition] <= loss->from || w->offset >= loss->to)
        return false;
    for (const struct ledger_loss *later = loss->next; later; later = later->next)
        if (ledger_loss_took_records(later) && later->until_ms >= w->stored_ms && later->from <= w->offset)
            return true;
    log_offset cut = sim_ledger_cut_from(sim_transactions_partition(reader, w->partition), loss->at_ms);
    return reader == t->home ? t->ends[w->partition] > cut : w->offset < cut;
}

static bool is_power_cut_that_takes_its_decision(const struct ledger_loss *loss, const struct transaction *t)
{
    return (loss->why == EXCUSE_ONLY_REPLICA_UNSYNCED || loss->why == EXCUSE_REPLICAS_UNSYNCED) &&
           is_under_way(t, loss->since_ms, loss->until_ms);
}

// Whether a lost marker can change the outcome of this batch. At level 0 a coordinator stores no past
// outcomes, and a mirror's two sites have a coordinator each. A power cut may leave no evidence that the
// coordinator has lost its decision.
static bool needs_its_marker(struct sim *reader, const struct transaction *t, const struct stored_batch *w)
{
    return reader->plan->transaction_version == 0 || reader->mirror ||
           sim_checks_transactions(reader->checks)->unknown_ms[w->partition] >= t->begun_ms ||
           has_loss(t, SIM_TXN_STATE_TOPIC, is_power_cut_that_takes_its_decision);
}

// Whether a loss on `site` keeps `reader` from showing this batch or its marker.
static bool has_lost_records(struct sim *site, struct sim *reader, const struct transaction *t,
                             const struct stored_batch *w)
{
    const struct ledger_partition *p = sim_transactions_partition(site, w->partition);
    for (const struct ledger_loss *loss = p ? p->losses : NULL; loss; loss = loss->next) {
        if (!ledger_loss_took_records(loss))
            continue;
        log_offset from = site == reader ? loss->missing_from : loss->kept_to;
        log_offset needed_end = needs_its_marker(reader, t, w) ? t->ends[w->partition] : w->offset + 1;
        if (t->begun_ms <= loss->until_ms && from < loss->to && needed_end > from)
            return true;
        if (t->home == site && is_hidden_by_lost_record(loss, reader, t, w))
            return true;
    }
    return false;
}

static bool was_written_while_promoted(const struct mirror_split *split, const struct transaction *t,
                                       const struct stored_batch *w, unsigned site)
{
    return t->home->site == site && split->promoted_ms[site] > 0 && w->stored_ms >= split->promoted_ms[site];
}

// Until the cut, each site keeps a history of its own. Afterwards both have that of the site which was not
// cut.
static bool is_parted(const struct mirror_split *split, const struct sim *reader, const struct transaction *t,
                      const struct stored_batch *w, uint64_t asked_ms)
{
    if (t->ends[w->partition] <= split->from || t->committed_ms < split->promised_until_ms ||
        (split->cut && t->begun_ms > split->cut->until_ms))
        return false;
    unsigned keeper = split->cut && asked_ms > split->cut->served_until_ms ? !split->cut_site : reader->site;
    return split->promoted_ms[keeper] > 0 ? !was_written_while_promoted(split, t, w, keeper)
                                          : was_written_while_promoted(split, t, w, !keeper);
}

static enum excuse excuse_of_mirror(struct sim *s, const struct transaction *t, const struct stored_batch *w,
                                    uint64_t asked_ms)
{
    for (const struct mirror_split *split = s->mirror->splits; split; split = split->next)
        if (mirror_split_is_of(split, PLAN_TXN_TOPIC_NAME, w->partition) &&
            is_parted(split, s, t, w, asked_ms))
            return split->why;
    struct mirror_pair p;
    if (!mirror_pair_named(s, PLAN_TXN_TOPIC_NAME, w->partition, &p) || !mirror_pair_has_stopped(&p))
        return EXCUSE_NONE;
    return t->ends[w->partition] > p.copy->committed ? EXCUSE_COPY_STOPPED : EXCUSE_NONE;
}

static bool is_lost(struct sim *reader, const struct transaction *t, const struct stored_batch *w)
{
    return has_lost_records(reader, reader, t, w) ||
           (reader->peer && has_lost_records(reader->peer, reader, t, w));
}

bool sim_transaction_is_torn(const struct sim_transactions *all, const struct transaction *t)
{
    for (const struct stored_batch *w = t->writes; w < t->writes + SIM_TXN_WRITES_MAX; w++)
        if (w->stored && is_lost(all->sim, t, w))
            return true;
    return sim_transaction_has_lost_state(all, t);
}

enum excuse sim_transaction_excuse(const struct sim_transactions *all, const struct transaction *t,
                                   uint64_t asked_ms)
{
    for (const struct stored_batch *w = t->writes; all->sim->mirror && w < t->writes + SIM_TXN_WRITES_MAX;
         w++) {
        enum excuse why = w->stored ? excuse_of_mirror(all->sim, t, w, asked_ms) : EXCUSE_NONE;
        if (why != EXCUSE_NONE)
            return why;
    }
    return sim_transaction_is_torn(all, t) ? EXCUSE_TORN_TRANSACTION : EXCUSE_NONE;
}

enum excuse sim_transaction_batch_excuse(const struct sim_transactions *all, const struct transaction *t,
                                         const struct stored_batch *w, uint64_t asked_ms)
{
    enum excuse why = all->sim->mirror ? excuse_of_mirror(all->sim, t, w, asked_ms) : EXCUSE_NONE;
    if (why != EXCUSE_NONE)
        return why;
    return is_lost(all->sim, t, w) || sim_transaction_has_lost_state(all, t) ? EXCUSE_TORN_TRANSACTION
                                                                             : EXCUSE_NONE;
}

enum excuse sim_transaction_event_excuse(const struct sim_transactions *all, const struct transaction *t,
                                         const struct sim_txn *e)
{
    if (e->kind == TXN_WRITTEN || e->kind == TXN_READ || e->kind == TXN_SKIPPED)
        return sim_transaction_batch_excuse(all, t, &t->writes[e->write], e->asked_us / 1000);
    return sim_transaction_excuse(all, t, e->asked_us / 1000);
}

const struct mirror_split *sim_transaction_cut_by(const struct transaction *t, const struct stored_batch *w)
{
    const struct mirror_split *first = NULL;
    for (const struct mirror_split *split = t->home->mirror->splits; split; split = split->next)
        if (mirror_split_is_of(split, PLAN_TXN_TOPIC_NAME, w->partition) && split->cut &&
            split->cut_site == t->home->site && split->cut->until_ms >= t->begun_ms &&
            split->cut->from <= w->offset)
            first = split;
    if (!first || first->why == EXCUSE_DRILL || first->cut_made_ms == 0 || first->cut->at_ms < w->stored_ms)
        return NULL;
    const struct ledger_partition *p = sim_transactions_partition(t->home, w->partition);
    const struct ledger_loss *loss = sim_ledger_loss_since(p, t->ends[w->partition] - 1, t->begun_ms);
    return loss && loss->at_ms <= first->cut->at_ms ? NULL : first;
}

static bool was_never_copied(const struct mirror_split *split, const struct transaction *t,
                             const struct stored_batch *w)
{
    const struct ledger_partition *p = sim_transactions_partition(t->home, w->partition);
    for (const struct ledger_loss *loss = p ? p->losses : NULL; loss && loss != split->cut; loss = loss->next)
        if (ledger_loss_took_records(loss) && loss->from <= w->offset && w->offset < loss->kept_to &&
            w->offset < loss->to)
            return true; // the other site has the lost record in its place
    log_offset fork = split->forks[!split->cut_site];
    return was_written_while_promoted(split, t, w, split->cut_site) || (fork >= 0 && w->offset >= fork);
}

const struct mirror_split *sim_transaction_set_aside_by(const struct transaction *t,
                                                        const struct stored_batch *w)
{
    const struct mirror_split *split = t->home->mirror ? sim_transaction_cut_by(t, w) : NULL;
    return split && was_never_copied(split, t, w) ? split : NULL;
}

bool sim_transaction_may_be_compacted(const struct sim_transactions *all, const struct stored_batch *w)
{
    if (!all->sim->plan->purge_ms || w->tombstone)
        return w->tombstone;
    for (const struct transaction *t = all->list; t < all->list + all->count; t++)
        for (const struct stored_batch *later = t->writes; later < t->writes + SIM_TXN_WRITES_MAX; later++)
            if (later->stored && later->partition == w->partition && later->key == w->key &&
                later->offset > w->offset &&
                (t->commit_sent ||
                 sim_transaction_batch_excuse(all, t, later, TRANSACTION_NOW) != EXCUSE_NONE))
                return true;
    return false;
}

bool sim_transaction_has_lost_offset(const struct sim_transactions *all, const struct transaction *t)
{
    if (!t->committed || t->offset_partition < 0 || !has_loss(t, SIM_OFFSETS_TOPIC, takes_its_offset))
        return false;
    for (const struct transaction *later = all->list + all->count - 1; later > t; later--)
        if (later->committed && later->home == t->home && later->offset_partition == t->offset_partition &&
            !has_loss(later, SIM_OFFSETS_TOPIC, takes_its_offset) &&
            sim_transaction_excuse(all, later, TRANSACTION_NOW) == EXCUSE_NONE)
            return false;
    return true;
}

// ---- what happens -----------------------------------------------------------------------------------------
static void begin(struct sim_transactions *all, struct sim *home, const struct sim_note *n)
{
    if (all->count == all->cap) {
        all->cap = all->cap * 2 + 256;
        all->list = realloc(all->list, all->cap * sizeof *all->list);
        MUST(all->list != NULL);
    }
    struct transaction *t = &all->list[all->count++];
    *t = (struct transaction){.offset_partition = -1,
                              .home = home,
                              .client = n->client,
                              .producer_id = n->txn->producer_id,
                              .producer_epoch = n->txn->producer_epoch,
                              .begun_ms = world_now(home->world) / 1000,
                              .committed_ms = UINT64_MAX,
                              .settled_ms = UINT64_MAX};
    for (int32_t i = 0; i < PLAN_TXN_PARTITIONS; i++)
        t->ends[i] = INT64_MAX;
}

static void settle_those_before(struct sim_transactions *all, const struct transaction *later)
{
    for (size_t *at = &all->unsettled[later->client]; all->list + *at < later; ++*at) {
        struct transaction *t = &all->list[*at];
        if (t->client != later->client)
            continue;
        t->settled_ms = world_now(t->home->world) / 1000;
        for (int32_t i = 0; i < PLAN_TXN_PARTITIONS; i++) {
            const struct ledger_partition *p = sim_transactions_partition(t->home, i);
            // A loss or a cut may have taken the marker since.
            for (const struct ledger_loss *loss = p ? p->losses : NULL; loss; loss = loss->next)
                p = loss->from < loss->to && loss->until_ms >= t->begun_ms ? NULL : p;
            t->ends[i] = p ? p->committed : INT64_MAX;
        }
    }
}

static void store(struct transaction *t, const struct sim_txn *e, uint64_t now_ms)
{
    MUST(e->write < SIM_TXN_WRITES_MAX);
    if (!t->writes[e->write].stored)
        t->writes[e->write] = (struct stored_batch){.stored = true,
                                                    .partition = e->partition,
                                                    .offset = e->offset,
                                                    .stored_ms = now_ms,
                                                    .key = e->key,
                                                    .tombstone = e->tombstone};
}

static void note_logged(struct sim_transactions *all, const char *line)
{
    static const char name[] = "no coordinator knows log=" PLAN_TXN_TOPIC_NAME "-";
    const char *at = strstr(line, name);
    long partition = at ? strtol(at + strlen(name), NULL, 10) : -1;
    if (partition >= 0 && partition < PLAN_TXN_PARTITIONS)
        all->unknown_ms[partition] = world_now(all->sim->world) / 1000;
}

// A producer's view counts for both sites, a reader's only for its own.
void sim_transactions_note(struct sim_transactions *all, struct sim *from, const struct sim_note *n)
{
    static const char *const commits[TXN_KINDS] = {[TXN_COMMITTED] = "its commit was acknowledged",
                                                   [TXN_READ] = "a record was delivered",
                                                   [TXN_OFFSET_READ] = "its offset is visible"};
    static const char *const aborts[TXN_KINDS] = {
        [TXN_ABORTED] = "its abort was acknowledged", [TXN_SKIPPED] = "a record is listed as aborted"};
    if (n->kind == NOTE_LOG && from == all->sim)
        note_logged(all, n->text);
    const struct sim_txn *e = n->txn;
    bool of_reader = n->kind == NOTE_TXN && e->kind > TXN_ABORTED;
    if (n->kind != NOTE_TXN || (of_reader && from != all->sim))
        return;
    if (e->kind == TXN_BEGUN)
        begin(all, from, n);
    struct transaction *t = sim_transaction_of(all, e);
    if (!t)
        return;
    uint64_t now_ms = world_now(from->world) / 1000;
    if (e->kind == TXN_WRITTEN || e->kind == TXN_READ || e->kind == TXN_SKIPPED)
        store(t, e, now_ms);
    if (e->kind == TXN_WRITTEN)
        settle_those_before(all, t);
    if (e->kind == TXN_OFFSET_WRITTEN)
        t->offset_partition = e->partition;
    if (e->kind == TXN_COMMITTED)
        t->committed_ms = now_ms;
    t->commit_sent |= e->kind == TXN_COMMIT_SENT;
    t->was_read |= of_reader;
    if (e->kind == TXN_READ || e->kind == TXN_SKIPPED)
        t->writes[e->write].was_read = true;
    if (e->kind == TXN_READ && e->last_pass)
        t->writes[e->write].in_last_pass = true;
    bool is_news = (commits[e->kind] && !t->committed) || (aborts[e->kind] && !t->aborted);
    if (!is_news || (of_reader && sim_excused(all->sim, sim_transaction_event_excuse(all, t, e))))
        return;
    t->committed = t->committed ? t->committed : commits[e->kind];
    t->aborted = t->aborted ? t->aborted : aborts[e->kind];
}
