// SPDX-License-Identifier: Apache-2.0
// Looks for problems in the quorum, and in a broker's disks, share windows, transactions, tiers and mirrors.
#include "core/health/report_problems.h"

#include "core/protocol/gen/errors.h"
#include "core/protocol/kraft_tags.h"

static const char *duration_text(struct arena *arena, int64_t ms)
{
    long long seconds = ms / 1000;
    if (seconds < 120)
        return arena_printf(arena, "%lld s", seconds);
    return arena_printf(arena, "%lld min", seconds / 60);
}

static bool has_voter(const struct kp_describe_quorum_response_partition_data *q, node_id id)
{
    for (int32_t i = 0; i < q->current_voters_count; i++)
        if (q->current_voters[i].replica_id == id)
            return true;
    return false;
}

struct broker_list voters_of_quorum(const struct kp_describe_quorum_response_partition_data *q,
                                    struct arena *arena)
{
    int32_t count = q && q->current_voters_count > 0 ? q->current_voters_count : 0;
    struct broker_list voters = broker_list_create(arena, count);
    for (int32_t i = 0; i < count; i++)
        voters.ids[voters.count++] = q->current_voters[i].replica_id;
    return voters;
}

// A leader whose own link or loop is slow gets every answer late, when its log has grown again. A person
// would be sent to repair sound voters, so one that answers gets longer than one that does not.
static void examine_voters(struct problems *list, const struct kp_describe_quorum_response_partition_data *q,
                           time_ms now)
{
    int32_t lagging = 0;
    for (int32_t i = 0; i < q->current_voters_count; i++)
        lagging += q->current_voters[i].last_caught_up_timestamp < now - VOTER_BEHIND_MS;
    for (int32_t i = 0; i < q->current_voters_count; i++) {
        const struct kp_describe_quorum_response_replica_state *v = &q->current_voters[i];
        bool answers = v->last_fetch_timestamp >= now - VOTER_BEHIND_MS;
        if (v->last_caught_up_timestamp >= now - (answers ? VOTER_LAG_MS : VOTER_BEHIND_MS))
            continue;
        if (answers && 2 * lagging > q->current_voters_count)
            problems_add(list, PROBLEM_VOTER_BEHIND, OF_NODE(v->replica_id),
                         "so are most voters, so check the active controller %d first", q->leader_id);
        else
            problems_add(list, PROBLEM_VOTER_BEHIND, OF_NODE(v->replica_id), NULL);
    }
}

void problems_of_quorum(struct problems *list, const struct kp_describe_quorum_response_partition_data *q,
                        time_ms now, bool recovered)
{
    examine_voters(list, q, now);
    if (q->current_voters_count >= VOTERS_FOR_A_FAILURE)
        return;
    // After a recovery this is an unfinished step. Otherwise it may be meant.
    for (int32_t i = 0; i < q->observers_count; i++) {
        const struct kp_describe_quorum_response_replica_state *o = &q->observers[i];
        if (kp_tag_has(&o->unknown_tags, KP_TAG_CONTROLLER_LISTENER) &&
            o->last_fetch_timestamp >= now - VOTER_BEHIND_MS && !has_voter(q, o->replica_id))
            problems_add(list, recovered ? PROBLEM_TOO_FEW_VOTERS : PROBLEM_CONTROLLER_WITHOUT_VOTE,
                         OF_NODE(o->replica_id), NULL);
    }
}

void problems_of_stats(struct problems *list, const struct kp_describe_broker_stats_response *stats,
                       int64_t blocking_ms)
{
    struct problem_subject broker = OF_NODE(stats->broker_id);
    for (int32_t i = 0; i < stats->dirs_count; i++) {
        const struct kp_describe_broker_stats_response_dir *d = &stats->dirs[i];
        if (d->state == DISK_OFFLINE)
            problems_add(list, PROBLEM_LOG_DIR_OFFLINE, broker, SLICE_FMT, SLICE_ARG(d->path));
        else if (d->state == DISK_FULL && d->lacks_inodes)
            problems_add(list, PROBLEM_LOG_DIR_FULL, broker, SLICE_FMT " (no inodes are left; see df -i)",
                         SLICE_ARG(d->path));
        else if (d->state == DISK_FULL && d->largest_topics.len > 0)
            problems_add(list, PROBLEM_LOG_DIR_FULL, broker, SLICE_FMT " (largest topics: " SLICE_FMT ")",
                         SLICE_ARG(d->path), SLICE_ARG(d->largest_topics));
        else if (d->state == DISK_FULL)
            problems_add(list, PROBLEM_LOG_DIR_FULL, broker, SLICE_FMT, SLICE_ARG(d->path));
        else if (d->state == DISK_LOW)
            problems_add(list, PROBLEM_LOG_DIR_LOW, broker, SLICE_FMT, SLICE_ARG(d->path));
    }
    for (int32_t i = 0; i < stats->share_windows_count; i++) {
        const struct kp_describe_broker_stats_response_share_window *w = &stats->share_windows[i];
        if (has_blocked_dead_letters(w))
            problems_add(list, PROBLEM_DEAD_LETTERS_BLOCKED, broker, "group " SLICE_FMT " gets %s",
                         SLICE_ARG(w->group), kafka_error_name(w->dead_letter_error_code));
    }
    // Readers of committed records cannot pass the first record of an open transaction.
    for (int32_t i = 0; i < stats->transactions_count; i++) {
        const struct kp_describe_broker_stats_response_transaction *t = &stats->transactions[i];
        if (t->open_ms >= blocking_ms && t->partitions > 0)
            problems_add(list, PROBLEM_TRANSACTION_BLOCKING, broker,
                         SLICE_FMT " has blocked readers of " SLICE_FMT " for %s", SLICE_ARG(t->name),
                         SLICE_ARG(t->topics), duration_text(list->arena, t->open_ms));
    }
}

static void examine_tiered_topic(struct problems *list, broker_id broker,
                                 const struct kp_describe_tier_response_topic *t, bool store_is_usable)
{
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kp_describe_tier_response_partition *p = &t->partitions[i];
        struct problem_subject subject = {.node = broker, .topic = t->name, .partition = p->partition_index};
        if (store_is_usable && !slice_is_null(p->error))
            problems_add(list, PROBLEM_TIER_FAILING, subject, SLICE_FMT "-%d: " SLICE_FMT, SLICE_ARG(t->name),
                         p->partition_index, SLICE_ARG(p->error));
        if (p->missing_segments > 0)
            problems_add_partition(list, PROBLEM_REMOTE_SEGMENTS_MISSING, broker, t->name,
                                   p->partition_index);
        if (p->lag_ms > UPLOAD_LATE_MS)
            problems_add_partition(list, PROBLEM_TIER_LATE, broker, t->name, p->partition_index);
    }
}

void problems_of_tier(struct problems *list, broker_id broker, const struct kp_describe_tier_response *tier)
{
    bool store_is_usable = slice_is_null(tier->problem);
    if (tier->cleanup_paused)
        problems_add(list, PROBLEM_CLEANUP_PAUSED, OF_NODE(broker), NULL);
    if (tier->unmet_topics > 0)
        problems_add(list, PROBLEM_UNMET_NEED, OF_NODE(broker), SLICE_FMT "%s", SLICE_ARG(tier->unmet_need),
                     tier->unmet_topics > 1 ? ", ..." : "");
    if (!store_is_usable)
        problems_add(list, PROBLEM_STORE_FAILING, OF_NODE(broker), SLICE_FMT ": " SLICE_FMT,
                     SLICE_ARG(tier->location), SLICE_ARG(tier->problem));
    else if (tier->failing)
        problems_add(list, PROBLEM_STORE_ERRORS, OF_NODE(broker), SLICE_FMT, SLICE_ARG(tier->last_error));
    for (int32_t i = 0; i < tier->topics_count; i++)
        examine_tiered_topic(list, broker, &tier->topics[i], store_is_usable);
}

static void examine_mirrored_partition(struct problems *list, struct problem_subject subject,
                                       const mirror_partition_report *p, bool merged)
{
    enum problem problem;
    struct slice state = p->state;
    if (slice_equal_str(state, "stopped")) {
        problem = PROBLEM_MIRROR_STOPPED;
    } else if (slice_equal_str(state, "retrying")) {
        problem = PROBLEM_MIRROR_RETRYING;
    } else if (merged && slice_equal_str(state, "unknown")) {
        problem = PROBLEM_MIRROR_UNREPORTED;
        state = p->leader_id < 0 ? SLICE_LIT("offline") : SLICE_LIT("not reported by its leader");
    } else {
        return;
    }
    problems_add(list, problem, subject, SLICE_FMT "-%d is " SLICE_FMT "%s" SLICE_FMT,
                 SLICE_ARG(subject.topic), p->partition_index, SLICE_ARG(state),
                 p->reason.len > 0 ? ": " : "", SLICE_ARG(p->reason));
}

static void add_topics(struct problems *list, enum problem problem, const mirror_report *m,
                       const struct slice *topics, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        problems_add(list, problem,
                     (struct problem_subject){.node = -1, .mirror = m->name, .topic = topics[i]}, SLICE_FMT,
                     SLICE_ARG(topics[i]));
}

// The rounds of a paused mirror look only at its promoted topics.
static void examine_writers(struct problems *list, const mirror_report *m)
{
    add_topics(list, PROBLEM_MIRROR_WRITABLE_TWICE, m, m->writable_twice, m->writable_twice_count);
    add_topics(list, PROBLEM_MIRROR_WRITABLE_NOWHERE, m, m->writable_nowhere, m->writable_nowhere_count);
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++) {
        if (slice_equal_str(t->promotion, "drill"))
            add_topics(list, PROBLEM_MIRROR_DRILL, m, &t->name, 1);
        else if (slice_equal_str(m->state, "paused") && mirror_sum_of_topic(t).waiting > 0)
            add_topics(list, PROBLEM_MIRROR_WRITABLE_NOWHERE, m, &t->name, 1);
    }
}

void problems_of_mirror(struct problems *list, const mirror_report *m, bool merged)
{
    struct problem_subject mirror = {.node = -1, .mirror = m->name};
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++) {
        for (const mirror_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++)
            examine_mirrored_partition(
                list,
                (struct problem_subject){
                    .node = -1, .mirror = m->name, .topic = t->name, .partition = p->partition_index},
                p, merged);
    }
    for (int32_t i = 0; i < m->problems_count; i++)
        problems_add(list, PROBLEM_MIRROR_SYNC, mirror, SLICE_FMT, SLICE_ARG(m->problems[i]));
    if (merged && m->problems_count == 0 && mirror_report_writers_check(m) != WRITERS_CHECKED)
        problems_add(list, PROBLEM_MIRROR_SYNC, mirror, "the other cluster has not been checked for writes");
    examine_writers(list, m);
    if (m->source_ahead > 0)
        problems_add(list, PROBLEM_MIRROR_SOURCE_AHEAD, mirror, "%lld record%s", (long long)m->source_ahead,
                     m->source_ahead == 1 ? "" : "s");
    struct mirror_sum sum = mirror_sum_of(m);
    if (sum.late > 0)
        problems_add(list, PROBLEM_MIRROR_LAGGING, mirror, "%s", duration_text(list->arena, sum.lag_ms));
}
