// SPDX-License-Identifier: Apache-2.0
// Proves that no producer has relied on the records of an `unconfirmed` cutoff file.
//
// A leader that crashes under load has a tail that its successor lacks, and saves it when it returns. If
// each such file waited for an operator, the history would teach people to accept entries unread. But after
// an unclean election, a file of the same name is the last copy of acknowledged records. So a file expires
// only if all of this holds:
//
//  - Every leader after the file's epochs had all committed records, and no loss or restore is listed.
//  - This replica is in the ISR and undamaged, so it has all committed records, and its log parts from the
//    file before the first batch. A follower that copies its log again saves committed records too.
//  - Every batch was written with acks=all. A write with acks=1 can be acknowledged before it is committed.
//    A batch does not store its acks, but idempotent producers and the coordinators use no other.
#include "core/server/replica_manager/replica_uncommitted.h"

#include "core/controller/loss/restores.h"
#include "core/metadata/topic_name.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_priv.h"
#include "storage/log/log_damage.h"

struct cut_batches {
    struct partition *partition;
    bool is_internal; // its topic
    uint64_t bytes;   // of the intact ones
    log_offset from, to;
    leader_epoch first_epoch, last_epoch;
};

static bool has_loss_or_restore(const struct image *image, const struct partition *p)
{
    struct private_section losses = partition_section(PRIVATE_LOSS, p->topic_id, p->index);
    return private_section_entries(image, losses)->entries_count > 0 ||
           restores_hold_topic(image, p->topic_id);
}

// The epochs of a mirror's copy are those of another cluster, whose elections are not known here.
static bool has_all_committed_locked(const struct partition *p, const struct cut_batches *c)
{
    MUST_HOLD(&p->lock);
    return p->log != NULL && !p->deleted && p->mirror == NULL && !plog_is_damaged(p->log) &&
           partition_state_in_isr(&p->state, p->state.self) && c->first_epoch >= 0 &&
           c->first_epoch >= p->whole_since && c->last_epoch < p->state.epoch;
}

// Below its start, a log knows no epochs. The partition has given up whatever was committed there.
static bool log_lacks_locked(struct partition *p, const struct cut_batches *c)
{
    MUST_HOLD(&p->lock);
    if (c->from < p->state.log_start)
        return c->to <= p->state.log_start;
    leader_epoch found;
    log_offset end;
    return plog_is_loaded(p->log) &&
           (!plog_end_of_epoch(p->log, c->first_epoch, &found, &end) || end <= c->from);
}

// A file can hold a whole log and stay for good, and each listing of the history asks about it. To read all
// of it each time would keep the disk busy, so ERR_RANGE ends the walk at the first batch that is in doubt.
static int add_batch(void *data, struct slice batch)
{
    struct cut_batches *c = data;
    struct partition *p = c->partition;
    if (!c->is_internal && batch_producer_id(batch.data) < 0)
        return ERR_RANGE;
    if (c->bytes == 0) {
        c->from = batch_base_offset(batch.data);
        c->first_epoch = batch_leader_epoch(batch.data);
    }
    c->bytes += batch.len;
    c->to = batch_next_offset(batch.data);
    c->last_epoch = batch_leader_epoch(batch.data);
    if (partition_needs_load(p))
        (void)partition_load(p);
    mutex_lock(&p->lock);
    bool is_proven = has_all_committed_locked(p, c) && log_lacks_locked(p, c);
    mutex_unlock(&p->lock);
    return is_proven ? 0 : ERR_RANGE;
}

bool replica_never_acknowledged(struct partition *p, const struct image *image, struct log_dir *dir,
                                const struct aside_item *cutoff)
{
    const struct image_topic *t = image_topic(image, p->topic_id);
    if (cutoff->reason != ASIDE_UNCONFIRMED || !t || has_loss_or_restore(image, p))
        return false;
    struct cut_batches c = {.partition = p, .is_internal = topic_name_is_internal(topic_name(t))};
    return log_aside_each_batch(dir, cutoff, add_batch, &c) == 0 && c.bytes > 0 && c.bytes == cutoff->bytes;
}
