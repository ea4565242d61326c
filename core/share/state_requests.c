// SPDX-License-Identifier: Apache-2.0
// The share coordinator's five operations, with their checks and fencing.
#include "core/metadata/image.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/protocol/gen/errors.h"
#include "core/share/state_table.h"

#define GROUP_BYTES_MAX INT16_MAX // the length field of a record's key

static int16_t refuse_growth(struct shard_call *call)
{
    return shard_refuse(call, KE_COORDINATOR_NOT_AVAILABLE,
                        "The broker's memory for groups is used up; raise kraft.memory.budget.bytes.");
}

static int16_t refuse_state_epoch(struct shard_call *call)
{
    return shard_refuse(call, KE_FENCED_STATE_EPOCH, "The share partition has been initialized again.");
}

// A mirror's copy that was cut or emptied can be promoted below a start offset that was copied earlier, or
// below records that members have acknowledged out of order. The group would skip the records that take those
// offsets. So such a state loses its batches, and starts at the fork at the latest.
static bool may_be_beyond_fork(struct history_entry fork, const struct share_state *state)
{
    log_offset last =
        state->batches_count > 0 ? state->batches[state->batches_count - 1].last : state->start - 1;
    return state->leader_epoch < fork.epoch && last >= 0 && last >= fork.offset;
}

static log_offset start_within(struct history_entry fork, const struct share_state *state)
{
    return state->start < fork.offset ? state->start : fork.offset;
}

// The promotion that made this site the writer. Its epoch is -1 if there is none.
static struct history_entry promotion_of(const struct mirrored_partition *p)
{
    struct history_entry last = mirror_history_last(&p->history);
    return last.site == SITE_HERE && last.epoch > 0 ? last
                                                    : (struct history_entry){.epoch = -1, .offset = -1};
}

// Whether the state was last written before a cut that gave its offsets to other records.
static bool predates_cut(const struct mirrored_partition *p, const struct share_state *state)
{
    return p->cut_kind != CUT_OF_RECOPY && state->leader_epoch < p->cut_epoch;
}

// What the mirror lowers a group's start to after a cut. A drill does no real work, and aborts transactions
// that the source may commit, so its progress below the cut is void too. Without a copied start, a group that
// has been read here goes back to the beginning, unless it may date from real writes here.
static log_offset limit_after_cut(const struct shard *s, const struct share_key *key,
                                  const struct mirrored_partition *p, const struct share_entry *e)
{
    struct mirrored_topic origin;
    if (p->cut_kind != CUT_OF_DRILL || !mirrored_topic_of(s->image, key->topic_id, &origin))
        return p->cut_offset;
    if (e->copied_start >= 0)
        return e->copied_start < p->cut_offset ? e->copied_start : p->cut_offset;
    return origin.adopted == 0 && e->state.leader_epoch > 0 ? 0 : p->cut_offset;
}

// Whether the state still has what members did in a drill that has been discarded.
static bool is_of_discarded_drill(const struct mirrored_partition *p, const struct share_state *state)
{
    return p->mode == MIRROR_MODE_COPY && p->cut_kind == CUT_OF_DRILL && predates_cut(p, state);
}

// The promotion, unless the copy is known never to have been cut. The mirror lowers a group's start after a
// cut, but a promotion may come first. The group would then skip records, so the mirror's limit counts here.
//
// A discard counts like a promotion. The workers of a drill may outlast it, and their read would make the
// state look newer than the cut. The mirror, too, must read the start from before the drill, since it writes
// that start back.
static struct history_entry fork_of(const struct shard *s, const struct share_key *key,
                                    const struct share_entry *e)
{
    struct mirrored_partition p = mirrored_partition_in(s->image, key->topic_id, key->partition);
    if (p.mode == MIRROR_MODE_PROMOTED && p.fork_kind != FORK_OF_ORIGINAL && p.cut_epoch < 0)
        return (struct history_entry){.epoch = -1, .offset = -1};
    if (is_of_discarded_drill(&p, &e->state))
        return (struct history_entry){.epoch = p.cut_epoch, .offset = limit_after_cut(s, key, &p, e)};
    struct history_entry fork = promotion_of(&p);
    log_offset limit = predates_cut(&p, &e->state) ? limit_after_cut(s, key, &p, e) : fork.offset;
    fork.offset = limit < fork.offset ? limit : fork.offset;
    return fork;
}

static bool is_in_drill(const struct mirrored_partition *p)
{
    return p->mode == MIRROR_MODE_PROMOTED && p->fork_kind == FORK_OF_DRILL;
}

// After a failback, the mirror may have copied no start: the group may have its start from real work here, or
// none at all. The drill's progress below the cut would then outlast the drill. So the first change in a
// drill keeps the start to go back to, which is the beginning for a group without one. Returns whether it
// did.
static bool keep_start_for_discard(const struct shard *s, const struct share_key *key,
                                   const struct mirrored_partition *p, struct share_entry *e)
{
    struct mirrored_topic origin;
    if (!is_in_drill(p) || e->state.leader_epoch >= p->fork_epoch ||
        !mirrored_topic_of(s->image, key->topic_id, &origin) || origin.adopted == 0)
        return false;
    log_offset start = e->state.start > 0 ? e->state.start : 0;
    log_offset limit = predates_cut(p, &e->state) ? limit_after_cut(s, key, p, e) : start;
    e->copied_start = limit < start ? limit : start;
    return true;
}

// Real work outdates the copied start. A discard after a later failback would make the group repeat that
// work.
static bool drop_copied_start(const struct shard *s, const struct share_key *key, struct share_entry *e)
{
    if (e->copied_start < 0)
        return false;
    struct mirrored_partition p = mirrored_partition_in(s->image, key->topic_id, key->partition);
    if (p.mode != MIRROR_MODE_PROMOTED || is_in_drill(&p) || predates_cut(&p, &e->state))
        return false;
    e->copied_start = SHARE_UNSET;
    return true;
}

static int16_t initialize(struct shard *s, struct shard_call *call, const struct share_key *key,
                          struct share_entry *e, const struct share_state *in)
{
    if (in->start < SHARE_UNSET)
        return shard_refuse(call, KE_INVALID_REQUEST, "The start offset must be -1 or an offset.");
    if (e && in->state_epoch < e->state.state_epoch)
        return refuse_state_epoch(call);
    // A request that was repeated and arrives late must not undo what members have done since. Kafka's group
    // coordinator can reset a partition twice in one epoch, but only if no member has joined in between.
    if (e && in->state_epoch == e->state.state_epoch &&
        (in->start == SHARE_UNSET || in->start == e->initial_start))
        return KE_NONE;
    if (!e && !shard_may_grow(s, 0, share_entry__bytes(key->group.len, 0)))
        return refuse_growth(call);
    e = e ? e : share_table__add(s, key);
    struct mirrored_partition p = mirrored_partition_in(s->image, key->topic_id, key->partition);
    if (keep_start_for_discard(s, key, &p, e)) // the first read must not take the new start for that one
        e->state.leader_epoch = p.fork_epoch;
    share_entry__set(s, e,
                     &(struct share_state){.state_epoch = in->state_epoch,
                                           .leader_epoch = e->state.leader_epoch,
                                           .start = in->start,
                                           .complete = in->start == SHARE_UNSET ? SHARE_UNSET : 0});
    struct history_entry fork = promotion_of(&p);
    if (predates_cut(&p, &e->state)) // but this start was chosen after the cut
        e->state.leader_epoch = p.cut_epoch;
    if (may_be_beyond_fork(fork, &e->state)) // but this start was chosen after the promotion
        e->state.leader_epoch = fork.epoch;
    e->initial_start = in->start;
    if (in->start >= 0 && (p.mode == MIRROR_MODE_COPY || p.mode == MIRROR_MODE_WAITING))
        e->copied_start = in->start;
    e->changed = s->wall;
    share_records__snapshot(s, e);
    return KE_NONE;
}

static void record_change(struct shard *s, struct share_entry *e, struct share_batches changed)
{
    if (e->updates < share_table_of(s)->updates_per_snapshot) {
        share_records__update(s, e, changed);
    } else {
        e->changed = s->wall;
        share_records__snapshot(s, e);
    }
}

static int16_t check_leader(struct shard_call *call, const struct share_entry *e, leader_epoch epoch)
{
    if (!e)
        return shard_refuse(call, KE_INVALID_REQUEST, "The share partition has not been initialized.");
    if (epoch < e->state.leader_epoch)
        return shard_refuse(call, KE_FENCED_LEADER_EPOCH, "The partition has a newer leader.");
    return KE_NONE;
}

static int16_t limit_to_fork(struct shard *s, struct shard_call *call, const struct share_key *key,
                             struct share_entry *e, leader_epoch reader)
{
    struct mirrored_partition p = mirrored_partition_in(s->image, key->topic_id, key->partition);
    // The reader's epoch may be that of a cut or a promotion, and the state would then look newer than those.
    if (p.mode != MIRROR_MODE_NONE &&
        reader > image_partition(s->image, key->topic_id, key->partition)->epoch)
        return shard_refuse(call, KE_COORDINATOR_LOAD_IN_PROGRESS,
                            "The partition may have been cut or promoted.");
    struct history_entry fork = fork_of(s, key, e);
    if (reader < fork.epoch || !may_be_beyond_fork(fork, &e->state))
        return KE_NONE;
    if (fork.offset < 0)
        return shard_refuse(call, KE_COORDINATOR_LOAD_IN_PROGRESS, "The partition is being promoted.");
    share_entry__set(s, e,
                     &(struct share_state){.state_epoch = e->state.state_epoch,
                                           .leader_epoch = reader,
                                           .start = start_within(fork, &e->state)});
    e->changed = s->wall;
    share_records__snapshot(s, e);
    return KE_NONE;
}

static int16_t read_state(struct shard *s, struct shard_call *call, const struct share_key *key,
                          struct share_entry *e, struct share_state *state)
{
    int16_t error = check_leader(call, e, state->leader_epoch);
    if (error != KE_NONE)
        return error;
    struct mirrored_partition p = mirrored_partition_in(s->image, key->topic_id, key->partition);
    if (state->leader_epoch >= p.fork_epoch && keep_start_for_discard(s, key, &p, e))
        share_records__snapshot(s, e);
    error = limit_to_fork(s, call, key, e, state->leader_epoch);
    if (error != KE_NONE)
        return error;
    if (state->leader_epoch > e->state.leader_epoch) {
        e->state.leader_epoch = state->leader_epoch;
        record_change(s, e, (struct share_batches){0});
    }
    *state = e->state;
    if (state->batches_count > 0)
        state->batches =
            arena_dup(call->arena, state->batches, (size_t)state->batches_count * sizeof *state->batches);
    return KE_NONE;
}

static bool has_valid_batches(const struct share_state *in)
{
    for (int32_t i = 0; i < in->batches_count; i++) {
        const struct share_batch *b = &in->batches[i];
        if (!share_batch_is_range(b) || b->state < SHARE_AVAILABLE || b->state > SHARE_ARCHIVED)
            return false;
    }
    return in->batches_count <= SHARE_STATE_BATCHES_MAX;
}

// A write that timed out may arrive after a newer one, so neither number goes back.
static struct share_state update_for(struct shard *s, const struct share_state *stored,
                                     const struct share_state *in)
{
    struct share_state update = *in;
    if (in->start < stored->start || (in->start == stored->start && in->complete < stored->complete)) {
        update.start = stored->start;
        update.complete = stored->complete;
    }
    struct share_batches sorted = share_batches_sort(share_state_batches(in), &s->scratch);
    struct share_batches kept =
        share_batches_merge(sorted, (struct share_batches){0}, update.start, &s->scratch);
    update.batches = kept.items;
    update.batches_count = kept.count;
    return update;
}

static int16_t write_state(struct shard *s, struct shard_call *call, const struct share_key *key,
                           struct share_entry *e, const struct share_state *in)
{
    int16_t error = check_leader(call, e, in->leader_epoch);
    if (error != KE_NONE)
        return error;
    if (in->state_epoch != e->state.state_epoch) // a higher one is from a deleted group of the same name
        return refuse_state_epoch(call);
    if (!has_valid_batches(in))
        return shard_refuse(call, KE_INVALID_REQUEST, "The state batches are malformed or too many.");
    struct share_state update = update_for(s, &e->state, in);
    struct share_state next = share_entry__updated(s, e, &update);
    if (next.batches_count > SHARE_STATE_BATCHES_MAX && next.batches_count > e->state.batches_count)
        return shard_refuse(call, KE_INVALID_REQUEST, "The share partition has too many state batches.");
    int64_t bytes = share_entry__bytes(key->group.len, e->state.batches_count);
    if (!shard_may_grow(s, bytes, share_entry__bytes(key->group.len, next.batches_count) - bytes))
        return refuse_growth(call);
    share_entry__set(s, e, &next);
    if (drop_copied_start(s, key, e)) // only a snapshot record has it
        share_records__snapshot(s, e);
    else
        record_change(s, e, share_state_batches(&update));
    return KE_NONE;
}

// Release 0.6.0 has stored a copied start only in the mirror's own rows. The group must not go back to the
// beginning for lack of one, so after a discard its summary has the drill's start.
static bool is_left_to_mirror(const struct share_entry *e)
{
    return e->copied_start < 0;
}

static struct share_state limited_state(const struct shard *s, const struct share_key *key,
                                        const struct share_entry *e)
{
    struct share_state state = e->state;
    struct mirrored_partition p = mirrored_partition_in(s->image, key->topic_id, key->partition);
    bool is_discarded = is_of_discarded_drill(&p, &state);
    struct history_entry fork = fork_of(s, key, e);
    if (may_be_beyond_fork(fork, &state) && fork.offset >= 0 && !(is_discarded && is_left_to_mirror(e))) {
        state.start = start_within(fork, &state);
        state.complete = 0;
    }
    if (is_discarded) // tells the mirror that this coordinator has heard of the discard
        state.leader_epoch = p.cut_epoch;
    return state;
}

static void summarize(const struct shard *s, struct shard_call *call, const struct share_key *key,
                      const struct share_entry *e, struct share_state *out)
{
    *out = e ? limited_state(s, key, e) : (struct share_state){.start = SHARE_UNSET, .complete = SHARE_UNSET};
    out->batches = NULL;
    out->batches_count = 0;
    call->position = s->journal.position;
}

static int16_t check_request(struct shard *s, struct shard_call *call, enum share_state_op op,
                             const struct share_key *key, const struct share_state *in)
{
    if (key->group.len == 0 || key->group.len > GROUP_BYTES_MAX)
        return shard_refuse(call, KE_INVALID_REQUEST, "The group id must have 1 to 32767 bytes.");
    if (key->partition < 0)
        return shard_refuse(call, KE_INVALID_REQUEST, "The partition must not be negative.");
    if ((op == SHARE_STATE_READ || op == SHARE_STATE_WRITE) && in->leader_epoch < 0)
        return shard_refuse(call, KE_INVALID_REQUEST, "The leader epoch must not be negative.");
    if ((op == SHARE_STATE_INITIALIZE || op == SHARE_STATE_WRITE) && in->state_epoch < 0)
        return shard_refuse(call, KE_INVALID_REQUEST, "The state epoch must not be negative.");
    if (!image_partition(s->image, key->topic_id, key->partition) &&
        !(op == SHARE_STATE_SUMMARIZE && share_table__find(s, key)))
        return shard_refuse(call, KE_UNKNOWN_TOPIC_OR_PARTITION, "The coordinator knows no such partition.");
    return KE_NONE;
}

int16_t share_state_run(struct shard *s, struct shard_call *call, enum share_state_op op,
                        const struct share_key *key, struct share_state *state)
{
    int16_t error = check_request(s, call, op, key, state);
    if (error != KE_NONE)
        return error;
    struct share_entry *e = share_table__find(s, key);
    if (op == SHARE_STATE_WRITE)
        error = write_state(s, call, key, e, state);
    else if (op == SHARE_STATE_READ)
        error = read_state(s, call, key, e, state);
    else if (op == SHARE_STATE_INITIALIZE)
        error = initialize(s, call, key, e, state);
    else if (op == SHARE_STATE_SUMMARIZE)
        summarize(s, call, key, e, state);
    else if (e)
        share_records__delete(s, e);
    if (op == SHARE_STATE_WRITE)
        *state = (struct share_state){.batches_count = e ? e->state.batches_count : 0};
    share_upkeep__schedule(s);
    return error;
}
