// SPDX-License-Identifier: Apache-2.0
// tail-is-kept: what a failback cuts from the old source is still in the files of a tail at the end.
//
// The ledger learns from here that the other cluster's records will take these offsets, and the other
// checkers when the sites may differ (struct mirror_split).
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/metadata/tier_heads.h"
#include "core/record/builder.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/records.h"
#include "tests/sim/check/remote_log.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/check/transactions.h"
#include "tests/sim/cluster/format.h"

#define NAME "tail-is-kept"

enum tail_content { TAIL_NOTHING, TAIL_RECORD, TAIL_COMMIT, TAIL_ABORT };
struct tail_batch {
    enum tail_content content;
    log_offset offset;
    leader_epoch epoch;
    int64_t producer_id;
};

struct tail {
    struct tail *next;
    struct ledger_partition *partition;
    const struct ledger_loss *cut;
    leader_epoch epoch;        // of it
    log_offset from;           // its offset
    struct ledger_slot *slots; // from there on; the flags of one that was found are cleared
    size_t count;
    bool of_drill;              // so it need not be kept
    uint32_t holders;           // the brokers that have had the partition since, as bits by id
    bool disk_lost;             // one of them has had its disk changed
    bool stays;                 // in the log and its tier, since a promotion has overtaken the tier's cut
    struct tail_batch *batches; // of transactions, that the search has found
    size_t batches_count;
};

struct failbacks {
    struct sim *sim;
    struct tail *tails;

    const struct vfs_faulty *disk; // what follows is of a search
    const char *log_dir;
    char dir[300];
    struct tail *wanted;
    struct sim_records records;
};

static void *make(struct sim *s)
{
    struct failbacks *f = calloc(1, sizeof *f);
    MUST(f != NULL);
    f->sim = s;
    return f;
}

static void drop(void *state)
{
    struct failbacks *f = state;
    while (f->tails) {
        struct tail *t = f->tails;
        f->tails = t->next;
        free(t->slots);
        free(t->batches);
        free(t);
    }
    free(f->records.list);
    free(f);
}

static enum excuse kind_of_promotion(const struct mirror_pair *pair)
{
    if (pair->origin.promotion == PROMOTION_DRILL)
        return EXCUSE_DRILL;
    if (pair->origin.promotion == PROMOTION_FORCED)
        return EXCUSE_FORCED_PROMOTION;
    return pair->sim->mirror->fenced ? EXCUSE_NONE : EXCUSE_UNFENCED_PROMOTION;
}

static struct mirror_split *open_split(const struct mirror_pair *pair)
{
    struct sim_mirror *m = pair->sim->mirror;
    struct mirror_split *split = malloc(sizeof *split);
    MUST(split != NULL);
    *split = (struct mirror_split){.next = m->splits,
                                   .partition = pair->copy->partition,
                                   .why = kind_of_promotion(pair),
                                   .forks = {INT64_MAX, INT64_MAX},
                                   .tails = {INT64_MAX, INT64_MAX}};
    memcpy(split->topic, pair->copy->topic, sizeof split->topic);
    split->promised_until_ms = split->why == EXCUSE_UNFENCED_PROMOTION ? m->planned_ms : 0;
    return m->splits = split;
}

// A cut that runs into damage or into the tier ends the log below the fork. A promotion by force may come
// before the mirror has copied the rest again, and then gives those offsets to other records.
static void forget_uncopied(const struct mirror_pair *pair)
{
    struct sim *s = pair->sim;
    struct ledger_partition *p = pair->copy;
    broker_id id = topic_partition(pair->topic, p->partition)->leader; // it has yet to hear of the new epoch
    const struct partition *leader =
        id >= 0 ? sim_node_replica(sim_broker(s, id), p->topic_id, p->partition) : NULL;
    bool may_be_short = s->plan->tiered || plan_has_event(s->plan, PLAN_DAMAGE);
    if (!leader || !may_be_short || pair->state.cut_epoch < 0 ||
        (log_offset)p->count > pair->state.cut_offset)
        return;
    while ((log_offset)p->count > leader->state.log_end) {
        if (p->slots[--p->count].flags & SLOT_ACKED)
            sim_count(s, SUBJECT_RECORDS, EXCUSE_FORCED_PROMOTION, 1);
        p->slots[p->count] = (struct ledger_slot){0};
    }
}

static void promoted(const struct mirror_pair *pair)
{
    struct sim *s = pair->sim;
    struct mirror_split *split = mirror_split_open(s, pair->copy->topic, pair->copy->partition);
    bool is_new = pair->state.fork_epoch != pair->copy->fork_epoch;
    pair->copy->fork_epoch = pair->state.fork_epoch;
    if (is_new && kind_of_promotion(pair) == EXCUSE_FORCED_PROMOTION)
        forget_uncopied(pair);
    if (is_new && !split && kind_of_promotion(pair) != EXCUSE_NONE)
        split = open_split(pair);
    if (!split)
        return;
    if (is_new && split->promoted_ms[s->site] == 0)
        split->promoted_ms[s->site] = world_now(s->world) / 1000;
    if (is_new || split->forks[s->site] < 0)
        split->forks[s->site] = pair->state.fork_offset;
    bool keeps_tail = pair->state.cut_epoch >= 0 && !pair->state.cut_done;
    split->tails[s->site] = keeps_tail ? pair->state.cut_offset : INT64_MAX;
    log_offset lowest = INT64_MAX;
    for (unsigned site = 0; site < 2; site++) {
        lowest = split->forks[site] < lowest ? split->forks[site] : lowest;
        lowest = split->tails[site] < lowest ? split->tails[site] : lowest;
    }
    split->from = lowest < 0 ? 0 : lowest;
}

// Returns why the cut may take acknowledged records.
static enum excuse end_split(const struct mirror_pair *pair, const struct ledger_loss *cut)
{
    struct mirror_split *split = mirror_split_open(pair->sim, pair->copy->topic, pair->copy->partition);
    if (!split)
        return EXCUSE_NONE;
    split->cut = cut;
    split->cut_site = pair->sim->site;
    split->from = cut->from;
    for (unsigned site = 0; site < 2; site++)
        if (split->forks[site] >= 0 && split->forks[site] < split->from)
            split->from = split->forks[site];
    return split->why;
}

// A drill's records are deleted on request. Those that a loss had taken before are not looked for.
static void count_tail(struct failbacks *f, struct tail *t, enum excuse of_split)
{
    for (size_t i = 0; i < t->count && !t->of_drill; i++) {
        enum excuse lost = sim_ledger_excuse(t->partition, t->from + (log_offset)i, &t->slots[i]);
        if (t->slots[i].flags & SLOT_ACKED)
            sim_count(f->sim, SUBJECT_RECORDS, lost != EXCUSE_NONE ? lost : of_split, 1);
        if (lost != EXCUSE_NONE)
            t->slots[i].flags = 0;
    }
}

static void cut(struct failbacks *f, const struct mirror_pair *pair)
{
    struct ledger_partition *p = pair->copy;
    leader_epoch epoch = pair->state.cut_epoch;
    log_offset from = pair->state.cut_offset;
    bool of_drill = pair->state.cut_kind == CUT_OF_DRILL;
    for (const struct tail *t = f->tails; t; t = t->next)
        if (t->partition == p && t->epoch == epoch)
            return;
    size_t count = p->count > (size_t)from ? p->count - (size_t)from : 0;
    struct tail *t = malloc(sizeof *t);
    MUST(t != NULL);
    *t = (struct tail){.next = f->tails,
                       .partition = p,
                       .epoch = epoch,
                       .from = from,
                       .slots = calloc(count + 1, sizeof *t->slots),
                       .count = count,
                       .of_drill = of_drill};
    MUST(t->slots != NULL);
    f->tails = t;
    for (; count > 0; count--) {
        t->slots[count - 1] = p->slots[--p->count];
        p->slots[p->count] = (struct ledger_slot){0};
    }
    struct ledger_slot next = t->slots[0];
    t->cut = sim_ledger_cut(sim_checks_ledger(f->sim->checks), p, epoch, from);
    count_tail(f, t, end_split(pair, t->cut));
    // After an election that lost records on either site, a batch may span the fork. It is cut whole.
    for (; t->count > 0 && p->count > 0 && mirror_pair_may_differ(pair, from - 1); from--) {
        struct ledger_slot *last = &p->slots[p->count - 1];
        if (last->client != next.client || last->number + 1 != next.number)
            break;
        next = *last;
        p->slots[--p->count] = (struct ledger_slot){0};
    }
    // The log is copied anew, in later epochs, also if the cut runs into damage or into the tier.
    bool is_copied_anew =
        p->trimmed > from || plan_has_event(f->sim->plan, PLAN_DAMAGE) || f->sim->plan->tiered;
    for (size_t i = 0; is_copied_anew && i < p->count; i++)
        p->slots[i].epoch = -1;
    // These were deleted here, and a promotion by force gives their offsets to others if it comes first.
    // A log that is cut at its start, inside a batch, copies that batch again.
    while (p->trimmed >= from && p->count > 0)
        p->slots[--p->count] = (struct ledger_slot){0};

    if (!of_drill)
        p->failed_back_ms = t->cut->at_ms;
    p->surely_deleted = 0;
    log_offset kept = is_copied_anew || sim_topic_is_compacted(f->sim, p->topic) ? 0 : from;
    p->promised = p->promised < kept ? p->promised : kept;

    sim_trace(f->sim, "failback", "%s-%d is cut at %lld in epoch %d", p->topic, p->partition, (long long)from,
              epoch);
}

static void note_cut_made(const struct mirror_pair *p)
{
    for (struct mirror_split *split = p->sim->mirror->splits; split && p->state.cut_done; split = split->next)
        if (mirror_split_is_of(split, p->copy->topic, p->copy->partition) && split->cut &&
            split->cut_site == p->sim->site && split->cut->epoch == p->state.cut_epoch &&
            split->cut_made_ms == 0)
            split->cut_made_ms = world_now(p->sim->world) / 1000;
}

static bool has_overtaken_tier_cut(const struct mirror_pair *p)
{
    struct remote_head head;
    return p->state.mode == MIRROR_MODE_PROMOTED && !p->state.cut_done &&
           tier_head_of(sim_committed(p->sim), p->copy->topic_id, p->copy->partition, &head) == 0 &&
           head.end > p->state.cut_offset && head.last_epoch < p->state.cut_epoch;
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct failbacks *f = state;
    if (!(what & CHANGED_IMAGE))
        return;
    for (struct mirror_pair p = {.sim = f->sim}; mirror_pair_next(&p);) {
        if (p.state.cut_epoch >= 0)
            cut(f, &p);
        if (p.state.mode == MIRROR_MODE_PROMOTED)
            promoted(&p);
        note_cut_made(&p);
        const struct image_partition *ip = topic_partition(p.topic, p.copy->partition);
        for (struct tail *t = f->tails; t; t = t->next) {
            t->stays |= t->partition == p.copy && t->epoch == p.state.cut_epoch && has_overtaken_tier_cut(&p);
            for (int32_t i = 0; t->partition == p.copy && i < ip->replicas_count; i++)
                t->holders |= 1U << partition_replicas(ip)[i];
        }
    }
}

static void note(void *state, const struct sim_note *n)
{
    struct failbacks *f = state;
    for (struct tail *t = f->tails; t && n->kind == NOTE_DISK_CHANGED; t = t->next)
        t->disk_lost |= (t->holders >> n->node->id & 1U) != 0;
    if (f->sim->mirror && n->kind == NOTE_LOG &&
        strstr(n->text, "because a mirror has discarded its records"))
        f->sim->mirror->aborted_ms[f->sim->site] = world_now(f->sim->world) / 1000;
}

static enum tail_content content_of(const uint8_t *batch)
{
    if (!batch_is_control(batch))
        return TAIL_RECORD;
    struct record_iter it;
    struct record r;
    record_iter_init(&it, batch, NULL, NULL);
    bool commits = record_iter_next(&it, &r, NULL) == 0 && control_type_of(r.key) == CONTROL_COMMIT;
    record_iter_fini(&it);
    return commits ? TAIL_COMMIT : TAIL_ABORT;
}

static void note_batch(struct tail *t, const uint8_t *batch)
{
    if (batch_count(batch) == 0 || batch_leader_epoch(batch) >= t->epoch || batch_check_crc(batch, NULL) != 0)
        return;
    t->batches = realloc(t->batches, (t->batches_count + 1) * sizeof *t->batches);
    MUST(t->batches != NULL);
    t->batches[t->batches_count++] = (struct tail_batch){.content = content_of(batch),
                                                         .offset = batch_base_offset(batch),
                                                         .epoch = batch_leader_epoch(batch),
                                                         .producer_id = batch_producer_id(batch)};
}

static void search_batches(struct failbacks *f, struct slice batches)
{
    struct tail *t = f->wanted;
    for (struct batch_iter it = batch_iter_of(batches); batch_iter_next(&it);) {
        if (batch_is_transactional(it.batch))
            note_batch(t, it.batch);
        if (sim_records_read(&f->records, slice_of(it.batch, it.size)) != 0)
            continue;
        for (const struct sim_record *r = f->records.list; r < f->records.list + f->records.count; r++) {
            size_t i = (size_t)(r->offset - t->from);
            if (i < t->count && t->slots[i].client == r->client && t->slots[i].number == r->number)
                t->slots[i].flags = 0;
        }
    }
}

static void search_file(void *data, const char *name)
{
    struct failbacks *f = data;
    char path[400];
    const char *suffix = strchr(name, '.');
    (void)snprintf(path, sizeof path, "%s/%s", f->dir, name);
    if (!strstr(name, "-fork-") && !(f->wanted->stays && suffix && strcmp(suffix, ".log") == 0))
        return;
    // A block that the disk has misdirected holds intact batches of another log, which the tail never had.
    struct slice file = vfs_faulty_peek(f->disk, path, false);
    for (struct batch_iter it = batch_iter_of(file); batch_iter_next(&it);)
        if (!vfs_faulty_is_misdirected(f->disk, path, (uint64_t)(it.batch - file.data)))
            search_batches(f, slice_of(it.batch, it.size));
}

static void search_tier(struct failbacks *f, const struct ledger_partition *p)
{
    struct remote_log log;
    remote_log_open(&log, f->sim, p->topic_id, p->partition);
    for (log_offset at = log.head.start; at < log.head.end;) {
        struct slice batch = remote_log_find(&log, at);
        search_batches(f, batch);
        at = slice_is_null(batch) ? at + 1 : batch_next_offset(batch.data);
    }
    remote_log_close(&log);
}

// The partition's directory, or a stray that it has become.
static void search_folder(void *data, const char *name)
{
    struct failbacks *f = data;
    char own[64];
    size_t len = (size_t)snprintf(own, sizeof own, "%s-%d", f->wanted->partition->topic,
                                  f->wanted->partition->partition);
    if (strncmp(name, own, len) != 0 || (name[len] != '\0' && !strstr(name + len, "-stray")))
        return;
    (void)snprintf(f->dir, sizeof f->dir, "%s/%s", f->log_dir, name);
    vfs_faulty_peek_names(f->disk, f->dir, false, search_file, f);
}

// A replica that had lost the tail may have been elected before any other has set it aside.
static enum excuse excuse_of(const struct tail *t, log_offset offset)
{
    for (const struct ledger_loss *loss = t->partition->losses; loss; loss = loss->next)
        if (loss->why != EXCUSE_NONE && loss->epoch >= t->epoch && loss->from <= offset)
            return loss->why;
    return t->disk_lost ? EXCUSE_TAIL_LOST : EXCUSE_NONE;
}

static bool is_kept(const struct failbacks *f, const struct tail *t)
{
    return !t->of_drill && image_topic(sim_committed(f->sim), t->partition->topic_id);
}

static void check_tail(struct failbacks *f, struct tail *t)
{
    const struct ledger_partition *p = t->partition;
    f->wanted = t;
    if (t->stays)
        search_tier(f, p);
    for (unsigned i = 0; i < sim_cluster_count(f->sim->cluster); i++) {
        const struct sim_node *n = sim_cluster_node(f->sim->cluster, i);
        f->disk = world_host_disk(n->host);
        for (unsigned k = 0; k < n->dirs_count; k++) {
            f->log_dir = format_dir_path(k);
            vfs_faulty_peek_names(f->disk, f->log_dir, false, search_folder, f);
        }
    }
    for (size_t i = 0; i < t->count; i++)
        if ((t->slots[i].flags & SLOT_ACKED) && t->from + (log_offset)i >= p->trimmed &&
            !sim_excused(f->sim, excuse_of(t, t->from + (log_offset)i)))
            sim_fail(f->sim, NAME,
                     "%s-%d was cut at %lld, and no cutoff file has the acknowledged offset %lld", p->topic,
                     p->partition, (long long)t->from, (long long)t->from + (long long)i);
}

// ---- transactions
// What the files say about one batch: nothing, that they have it, or which marker follows it.
static enum tail_content outcome_in(const struct tail *t, int64_t producer_id, log_offset offset)
{
    const struct tail_batch *record = NULL, *marker = NULL, *end = t->batches + t->batches_count;
    for (const struct tail_batch *b = t->batches; b < end; b++)
        if (b->content == TAIL_RECORD && b->producer_id == producer_id && b->offset == offset &&
            (!record || b->epoch > record->epoch))
            record = b;
    if (!record)
        return TAIL_NOTHING;
    for (const struct tail_batch *b = t->batches; b < end; b++)
        if (b->content != TAIL_RECORD && b->producer_id == producer_id && b->offset > offset &&
            b->epoch >= record->epoch && (!marker || b->offset < marker->offset))
            marker = b;
    return marker ? marker->content : TAIL_RECORD;
}

// Returns why it could not demand anything.
static enum excuse check_write(struct failbacks *f, const struct transaction *txn,
                               const struct stored_batch *w, const struct mirror_split *split)
{
    static const char *const words[] = {"does not have it", "has no marker for it", "commits it",
                                        "aborts it"};
    const struct sim_transactions *all = sim_checks_transactions(f->sim->checks);
    const struct tail *t = f->tails;
    while (t && (t->cut != split->cut))
        t = t->next;
    MUST(t != NULL);
    if (!is_kept(f, t))
        return split->why;
    enum excuse why = sim_transaction_has_lost_state(all, txn) ? EXCUSE_TORN_TRANSACTION
                                                               : excuse_of(t, txn->ends[w->partition]);
    if (sim_excuse_is_allowed(f->sim, why))
        return why;
    enum tail_content found = outcome_in(t, txn->producer_id, w->offset);
    bool is_compacted = found == TAIL_NOTHING && sim_transaction_may_be_compacted(all, w);
    bool must_commit = txn->committed && !is_compacted, may_commit = txn->commit_sent && !txn->aborted;
    if (found == TAIL_COMMIT ? !may_commit : must_commit)
        sim_fail(f->sim, NAME,
                 "transaction %td %s committed, but the tail with offset %lld of partition %d %s",
                 txn - all->list + 1, txn->committed ? "was" : "was not", (long long)w->offset, w->partition,
                 words[found]);
    return EXCUSE_NONE;
}

// A replay goes by the markers in the files.
static void check_transaction(struct failbacks *f, struct transaction *txn)
{
    for (struct stored_batch *w = txn->writes; w < txn->writes + SIM_TXN_WRITES_MAX; w++) {
        const struct mirror_split *split = w->stored ? sim_transaction_cut_by(txn, w) : NULL;
        if (split)
            w->tail_excuse = check_write(f, txn, w, split);
    }
}

static void at_end(void *state)
{
    struct failbacks *f = state;
    for (struct tail *t = f->tails; t; t = t->next)
        if (is_kept(f, t))
            check_tail(f, t);
    const struct sim_transactions *all = sim_checks_transactions(f->sim->checks);
    for (struct transaction *txn = all->list; f->tails && txn < all->list + all->count; txn++)
        if (txn->home == f->sim)
            check_transaction(f, txn);
}

const struct sim_checker check_failback = {
    .name = NAME,
    .what = "the acknowledged records that a failback cuts off stay in cutoff files, with their "
            "transactions' markers",
    .make = make,
    .note = note,
    .changed = changed,
    .at_end = at_end,
    .drop = drop,
};
