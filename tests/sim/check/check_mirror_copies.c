// SPDX-License-Identifier: Apache-2.0
// copies-are-equal, cut-is-exact and mirror-stops-for-a-reason: what a mirror holds, where a failback cuts,
// and when a copy may give up.
//
// At the end the leaders' files are compared; replicas-are-equal covers the followers. Each side compacts by
// itself, so of a compacted topic the batches that both still have must agree, and the value of every key.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/metadata/mirror/copied.h"
#include "core/record/builder.h"
#include "core/metadata/tier_heads.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/remote_log.h"
#include "tests/sim/cluster/replica.h"

#define EQUAL "copies-are-equal"
#define EXACT "cut-is-exact"
#define STOPS "mirror-stops-for-a-reason"

static void *make(struct sim *s)
{
    return s;
}

// ---- a leader's files
struct leader_log {
    const struct partition *replica;
    const struct vfs_faulty *disk;
    char dir[300];
    bool compacted;
    struct disk_log_cursor cursor;
    struct remote_log remote;
};

static void open_log(struct leader_log *l, struct sim *s, const struct ledger_partition *p)
{
    *l =
        (struct leader_log){.replica = sim_leader_of(s, p), .compacted = sim_topic_is_compacted(s, p->topic)};
    if (!l->replica)
        sim_fail(s, EQUAL, "%s-%d has no leader at the end", p->topic, p->partition);
    l->disk = world_host_disk(sim_broker(s, l->replica->state.self)->host);
    (void)snprintf(l->dir, sizeof l->dir, "%s/%s-%d", log_dir_path(plog_dir(l->replica->log)), p->topic,
                   p->partition);
    remote_log_open(&l->remote, s, p->topic_id, p->partition);
}

static struct slice batch_at(struct leader_log *l, log_offset offset)
{
    if (offset < plog_start_offset(l->replica->log))
        return remote_log_find(&l->remote, offset);
    struct slice batch = disk_log_find(l->disk, l->dir, offset, false, &l->cursor);
    return slice_is_null(batch) && !l->compacted ? disk_log_search(l->disk, l->dir, offset, &l->cursor)
                                                 : batch;
}

// ---- batches
static bool is_compacted_away(struct slice batch)
{
    return slice_is_null(batch) || batch_count(batch.data) == 0 || batch_has_delete_horizon(batch.data);
}

static bool are_equal(struct slice a, struct slice b)
{
    return a.len > 0 && a.len == b.len && batch_base_offset(a.data) == batch_base_offset(b.data) &&
           memcmp(a.data + BATCH_CRC_START, b.data + BATCH_CRC_START, a.len - BATCH_CRC_START) == 0;
}

static void compare_batches(const struct mirror_pair *p, struct leader_log *copy, struct leader_log *source,
                            log_offset end)
{
    log_offset at = copy->replica->state.log_start;
    if (source->replica->state.log_start > at)
        at = source->replica->state.log_start;
    while (at < end) {
        struct slice have = batch_at(copy, at), want = batch_at(source, at);
        if (copy->compacted && (is_compacted_away(have) || is_compacted_away(want)))
            at++;
        else if (are_equal(have, want))
            at = batch_next_offset(have.data);
        else
            sim_fail(p->sim, EQUAL,
                     "%s-%d differs from its source at offset %lld (batches of %zu and %zu bytes)",
                     p->copy->topic, p->copy->partition, (long long)at, have.len, want.len);
    }
}

// ---- keys
struct key_state {
    bool written;
    log_offset offset; // of its committed value, plus one; 0 none
};

// Goes backwards, so that each marker comes before its records. Every batch has one record.
static void read_keys(struct leader_log *l, struct key_state keys[SIM_KEYS])
{
    struct hmap commits; // the producers whose next marker is a commit
    hmap_init(&commits, HMAP_U64);
    for (log_offset at = l->replica->state.log_end; at-- > l->replica->state.log_start;) {
        struct slice batch = batch_at(l, at);
        if (slice_is_null(batch) || batch_count(batch.data) == 0)
            continue;
        struct record_iter it;
        struct record r;
        record_iter_init(&it, batch.data, NULL, NULL);
        int err = record_iter_next(&it, &r, NULL);
        MUST(err == 0 && r.key.len > 0);
        uint64_t producer = (uint64_t)batch_producer_id(batch.data) + 1;
        struct key_state *key = &keys[r.key.data[0] % SIM_KEYS];
        if (batch_is_control(batch.data) && control_type_of(r.key) == CONTROL_ABORT)
            (void)hmap_remove_u64(&commits, producer);
        else if (batch_is_control(batch.data))
            (void)hmap_put_u64(&commits, producer, l);
        else if (!key->written && hmap_get_u64(&commits, producer))
            *key = (struct key_state){true, slice_is_null(r.value) ? 0 : at + 1};
        record_iter_fini(&it);
    }
    hmap_fini(&commits);
}

static void compare_keys(const struct mirror_pair *p, struct leader_log *copy, struct leader_log *source)
{
    struct key_state have[SIM_KEYS] = {0}, want[SIM_KEYS] = {0};
    read_keys(copy, have);
    read_keys(source, want);
    for (unsigned k = 0; k < SIM_KEYS; k++)
        if (have[k].offset != want[k].offset)
            sim_fail(p->sim, EQUAL, "%s-%d: key %u has the value of offset %lld, and of %lld at the source",
                     p->copy->topic, p->copy->partition, k, (long long)have[k].offset - 1,
                     (long long)want[k].offset - 1);
}

// A copy that follows a source must equal it whatever was lost. One that has stopped or forked cannot notice
// a later loss.
static void compare(const struct mirror_pair *p)
{
    bool follows = p->state.mode == MIRROR_MODE_COPY && p->state.stop.len == 0;

    struct leader_log copy, source;
    open_log(&copy, p->sim, p->copy);
    open_log(&source, p->sim->peer, p->source);
    log_offset end = p->state.mode == MIRROR_MODE_COPY ? copy.replica->state.log_end : p->state.fork_offset;
    bool may_keep_tail = (copy.compacted || copy.remote.head.id.sequence > 0) &&
                         p->state.mode == MIRROR_MODE_PROMOTED && p->state.cut_epoch >= 0 &&
                         !p->state.cut_done && p->state.cut_offset < end;
    if (may_keep_tail)
        end = p->state.cut_offset;
    bool may_differ = (!follows || copy.compacted) && mirror_pair_may_differ(p, end);
    compare_batches(p, &copy, &source, may_differ ? mirror_pair_lost_from(p) : end);
    if (follows && copy.compacted && !may_differ)
        compare_keys(p, &copy, &source);
    if (follows && !p->sim->plan->keeps && copy.replica->state.log_start < source.replica->state.log_start)
        sim_fail(p->sim, EQUAL, "%s-%d starts at %lld, and its source at %lld", p->copy->topic,
                 p->copy->partition, (long long)copy.replica->state.log_start,
                 (long long)source.replica->state.log_start);
    remote_log_close(&copy.remote);
    remote_log_close(&source.remote);
}

static void check_skips(const struct mirror_pair *p)
{
    struct copied_skips skips = copied_skips_of(sim_committed(p->sim), p->copy->topic_id, p->copy->partition);
    if (skips.offsets > 0 && (p->sim->plan->keeps || skips.end > p->copy->trimmed))
        sim_fail(p->sim, EQUAL, "%s-%d has skipped to %lld, but its source was trimmed to %lld%s",
                 p->copy->topic, p->copy->partition, (long long)skips.end, (long long)p->copy->trimmed,
                 p->sim->plan->keeps ? ", and the mirror keeps" : "");
}

static void at_end(void *state)
{
    struct sim *s = state;
    for (struct mirror_pair p = {.sim = s}; mirror_pair_next(&p);) {
        p.copy->deleted_to = p.copy->trimmed > p.copy->deleted_to ? p.copy->trimmed : p.copy->deleted_to;
        check_skips(&p);
        if (p.source && p.newest && s->mirror->copy == (int)s->site)
            compare(&p);
    }
}

// A start that was set on one site holds for the other too.
static void trim(struct sim *s, const char *topic, int32_t partition, log_offset start)
{
    struct sim_ledger *l = sim_checks_ledger(s->checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        struct ledger_partition *p = sim_ledger_at(l, i);
        if (p->partition == partition && strcmp(p->topic, topic) == 0 && start > p->trimmed)
            p->trimmed = start;
    }
}

static void note(void *state, const struct sim_note *n)
{
    struct sim *s = state;
    if (!s->mirror || n->kind != NOTE_LOG || !strstr(n->text, "audit: records deleted"))
        return;
    const char *topic = strstr(n->text, " topic="), *partition = strstr(n->text, " partition="),
               *before = strstr(n->text, " before=");
    MUST(topic && partition && before);
    char name[32];
    (void)snprintf(name, sizeof name, "%.*s", (int)(partition - topic) - 7, topic + 7);
    trim(s, name, (int32_t)strtol(partition + 11, NULL, 10), strtoll(before + 8, NULL, 10));
}

// A copy that skips gives up its records, and stores the source's first batch whole. If the source has lost
// records meanwhile, that batch can reach back over their offsets.
static void forget_skipped(void *state, struct sim_node *n, unsigned what)
{
    struct sim *s = state;
    if (!s->mirror || !(what & CHANGED_IMAGE))
        return;
    for (struct mirror_pair p = {.sim = s}; mirror_pair_next(&p);) {
        if (p.state.mode != MIRROR_MODE_COPY || !p.source || sim_ledger_lost_from(p.source, 0) == INT64_MAX)
            continue;
        log_offset end = copied_skips_of(sim_committed(s), p.copy->topic_id, p.copy->partition).end;
        while (p.copy->count > 0 && (log_offset)p.copy->count < end)
            p.copy->slots[--p.copy->count] = (struct ledger_slot){0};
    }
}

const struct sim_checker check_copies_are_equal = {
    .name = EQUAL,
    .what = "a mirror has its source's batches at the same offsets, up to its end or its fork",
    .make = make,
    .note = note,
    .peer_note = note,
    .changed = forget_skipped,
    .at_end = at_end,
};

// ---- cuts
// The files of a leader, which need not run.
struct leader_files {
    const struct vfs_faulty *disk;
    char dir[300];
    struct disk_log_cursor cursor;
};

static bool open_files(struct leader_files *l, const struct sim *s, const struct ledger_partition *p)
{
    const struct image_partition *ip = image_partition(sim_committed(s), p->topic_id, p->partition);
    if (ip->leader < 0)
        return false;
    const struct sim_node *n = sim_broker(s, ip->leader);
    *l = (struct leader_files){.disk = world_host_disk(n->host)};
    return disk_log_dir(n, p, l->dir, sizeof l->dir);
}

// SLICE_NULL: it is deleted, damaged or changed by compaction, and cannot be compared.
static struct slice whole_batch_at(struct leader_files *l, log_offset offset)
{
    struct slice batch = disk_log_find(l->disk, l->dir, offset, false, &l->cursor);
    return is_compacted_away(batch) ? SLICE_NULL : batch;
}

// A producer's retry can put the same batch in the place of a lost one.
static bool was_written_again(const struct ledger_partition *p, log_offset offset)
{
    const struct ledger_loss *loss = sim_ledger_loss_since(p, offset, 0);
    while (loss && !(loss->why != EXCUSE_NONE && loss->from <= offset && offset < loss->to))
        loss = loss->next;
    return loss != NULL;
}

// The fork that the new source has stored can be that of an earlier leader, which had copied less. Returns
// where the present leader's copied batches end in that case, and otherwise the cut.
static log_offset find_later_fork(const struct mirror_pair *p, struct leader_files *files)
{
    log_offset fork = p->state.cut_offset;
    struct mirror_pair source;
    if (!p->source->was_leaderless ||
        !mirror_pair_named(p->sim->peer, p->source->topic, p->source->partition, &source) ||
        source.state.fork_offset != fork)
        return fork;
    struct slice batch = whole_batch_at(files, fork);
    while (!slice_is_null(batch) && batch_leader_epoch(batch.data) < source.state.fork_epoch)
        batch = whole_batch_at(files, ++fork);
    return fork;
}

// The batches up to the later fork are cut off here, and then copied back.
static bool excuse_outdated_fork(const struct mirror_pair *p, struct leader_files *files)
{
    log_offset fork = find_later_fork(p, files);
    struct mirror_split *split = p->sim->mirror->splits;
    while (split && !mirror_split_is_of(split, p->copy->topic, p->copy->partition))
        split = split->next;
    if (!split || fork == p->state.cut_offset)
        return false;
    split->forks[p->sim->peer->site] = fork;
    return sim_excused(p->sim, EXCUSE_OUTDATED_FORK);
}

static void check_cut(const struct mirror_pair *p)
{
    struct leader_files old, new;
    if (!open_files(&old, p->sim, p->copy) || !open_files(&new, p->sim->peer, p->source))
        return;
    log_offset cut = p->state.cut_offset;
    log_offset start = p->copy->committed_start > p->source->committed_start ? p->copy->committed_start
                                                                             : p->source->committed_start;
    uint64_t now_ms = world_now(p->sim->world) / 1000;
    uint64_t compared_ms = now_ms > MIRROR_COMPARISON_MS ? now_ms - MIRROR_COMPARISON_MS : 0;
    for (log_offset at = start; at <= cut && at < p->copy->committed && at < p->source->committed; at++) {
        struct slice own = whole_batch_at(&old, at), other = whole_batch_at(&new, at);
        if (slice_is_null(own) || slice_is_null(other) || are_equal(own, other) == (at < cut))
            continue;
        if (at < cut && sim_ledger_lost_from(p->source, compared_ms) <= at &&
            sim_excused(p->sim, EXCUSE_SITES_DIFFER))
            return;
        if (at < cut)
            sim_fail(p->sim, EXACT, "%s-%d is cut at %lld, but the sites differ at %lld", p->copy->topic,
                     p->copy->partition, (long long)cut, (long long)at);
        if (!was_written_again(p->copy, at) && !excuse_outdated_fork(p, &new))
            sim_fail(p->sim, EXACT, "%s-%d is cut at %lld, but both sites have that batch", p->copy->topic,
                     p->copy->partition, (long long)cut);
    }
}

// The controller has just stored the cut, so no replica has made it.
static void check_new_cuts(void *state, struct sim_node *n, unsigned what)
{
    struct sim *s = state;
    if (!s->mirror || !(what & CHANGED_IMAGE))
        return;
    for (struct mirror_pair p = {.sim = s}; mirror_pair_next(&p);) {
        if (p.state.cut_epoch <= p.copy->compared_cut)
            continue;
        p.copy->compared_cut = p.state.cut_epoch;
        if (p.source && p.state.cut_kind == CUT_OF_TAIL)
            check_cut(&p);
    }
}

const struct sim_checker check_cut_is_exact = {
    .name = EXACT,
    .what = "a failback cuts the old source at the first batch in which the sites differ",
    .make = make,
    .changed = check_new_cuts,
};

// ---- stops
static bool says(const struct mirror_pair *p, const char *words)
{
    return memmem(p->state.stop.data, p->state.stop.len, words, strlen(words)) != NULL;
}

// A failback removes a remote segment whole, so the copy has to fetch the part below the fork again.
static bool is_trimmed_before_refetch(const struct mirror_pair *p)
{
    struct remote_head head;
    return tier_head_of(sim_committed(p->sim), p->copy->topic_id, p->copy->partition, &head) == 0 &&
           p->state.cut_epoch >= 0 && head.end < p->state.cut_offset && head.end < p->source->trimmed &&
           sim_excused(p->sim, EXCUSE_TRIM_BEFORE_REFETCH);
}

static bool stop_is_true(const struct mirror_pair *p)
{
    if (!p->source || (!says(p, "created again") && mirror_pair_may_differ(p, INT64_MAX)))
        return true;
    if (says(p, "has deleted records")) // `count` is where readers of the copy have come to
        return p->sim->plan->keeps &&
               (p->source->trimmed > (log_offset)p->copy->count || is_trimmed_before_refetch(p));
    return says(p, "purged") && sim_topic_is_compacted(p->sim, p->copy->topic);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct sim *s = state;
    if (!s->mirror || !(what & CHANGED_IMAGE) || !(n->roles & SIM_CONTROLLER))
        return;

    for (struct mirror_pair p = {.sim = s}; mirror_pair_next(&p);) {
        if (p.source && p.source->trimmed > p.copy->trimmed) // before there was a copy
            p.copy->trimmed = p.source->trimmed;
        if (strcmp(p.copy->topic, PLAN_TXN_TOPIC_NAME) == 0)
            s->mirror->stopped[s->site][p.copy->partition] = mirror_pair_has_stopped(&p);
        if (mirror_pair_has_stopped(&p) && !stop_is_true(&p))
            sim_fail(s, STOPS, "%s-%d: " SLICE_FMT, p.copy->topic, p.copy->partition,
                     SLICE_ARG(p.state.stop));
    }
}

const struct sim_checker check_mirror_stops = {
    .name = STOPS,
    .what = "a mirrored partition stops only if its source has lost, deleted or purged what it needs",
    .make = make,
    .changed = changed,
};
