// SPDX-License-Identifier: Apache-2.0
// The tables of brokers, quorum members and disks.
#include "core/controller/moves/drain.h"
#include "core/metadata/demotion.h"
#include "core/metadata/release.h"
#include "core/monitor/restart_check.h"
#include "core/console/table.h"

static const char *state_of(const struct view *v, const struct image_broker *b)
{
    if (b->fenced)
        return "down";
    if (b->in_controlled_shutdown)
        return "stopping";
    if (view_is_unreachable(v, b))
        return "unreachable";
    if (drain__marked(v->image, b->id))
        return image_set_count(v->image, IMAGE_SET_REPLICA, b->id) > 0 ? "draining" : "drained";
    return broker_is_demoted(v->image, b->id) ? "demoted" : "up";
}

static const char *restart_advice(const struct view *v, const struct image_broker *b, bool blocked)
{
    if (b->fenced || view_is_unreachable(v, b))
        return "start";
    return blocked ? "wait" : "safe";
}

static void fill_brokers(struct table *t)
{
    const struct view *v = t->view;
    for (const struct image_broker *b = NULL; (b = image_broker_next(v->image, b));) {
        const struct report *r = b->fenced ? NULL : round_report(v->round, b->id);
        int64_t size = UNKNOWN, least_free = UNKNOWN;
        bool whole = true;
        for (int32_t i = 0; r && i < r->stats.dirs_count; i++) {
            const dir_stats *d = &r->stats.dirs[i];
            size = add_known(size, d->used_bytes);
            whole &= d->state != DISK_OFFLINE;
            if (d->free_bytes >= 0 && (least_free < 0 || d->free_bytes < least_free))
                least_free = d->free_bytes;
        }
        struct broker_activity activity = activity_of_broker(&v->activity, b->id);
        bool scrubs = r && r->answered;
        struct restart_blockers restart = restart_check_estimate(v->monitor, b->id);
        struct cell row[] = {
            cell_number(b->id),
            cell_text(state_of(v, b)),
            cell_text(monitor_address(b, t->arena)),
            cell_slice(b->rack),
            cell_number(image_set_count(v->image, IMAGE_SET_LEADER, b->id)),
            cell_number(image_set_count(v->image, IMAGE_SET_REPLICA, b->id)),
            cell_number(r ? r->rates.bytes_in : UNKNOWN),
            cell_number(r ? r->rates.bytes_out : UNKNOWN),
            cell_number(whole ? size : UNKNOWN),
            cell_number(least_free),
            cell_bool(!restart.blocked),
            cell_number(scrubs ? r->stats.damaged_replicas : UNKNOWN),
            cell_number(scrubs ? r->stats.repairs : UNKNOWN),
            cell_number(scrubs ? r->stats.scrub_percent : UNKNOWN),
            cell_number(scrubs && r->stats.scrub_completed_ms > 0 ? r->stats.scrub_completed_ms : UNKNOWN),
            cell_text(restart_advice(v, b, restart.blocked)),
            cell_number(restart.partitions[RISK_SINGLE_REPLICA] + restart.partitions[RISK_OFFLINE]),
            cell_number(restart.partitions[RISK_NO_SPARE_REPLICA] + restart.partitions[RISK_UNDER_MIN_ISR]),
            cell_number(size),
            cell_text(release_name_of_node(v->image, b->id)),
            cell_number(activity.uptime_ms),
            cell_number(activity.load_percent),
            cell_number(b->fenced ? UNKNOWN : activity.wait_ms),
            cell_number(b->id)};
        if (table_wants_broker(t, b->id))
            TABLE_ADD(t, b->fenced || view_is_unreachable(v, b), row);
    }
}

const struct table_type table_brokers = {fill_brokers,
                                         {"id",
                                          "state",
                                          "address",
                                          "rack",
                                          "leaders",
                                          "replicas",
                                          "bytes_in",
                                          "bytes_out",
                                          "size",
                                          "free",
                                          "can_restart",
                                          "damaged_replicas",
                                          "repairs",
                                          "scrub_percent",
                                          "scrub_completed",
                                          "restart",
                                          "restart_offline",
                                          "restart_under_min_isr",
                                          "size_reported",
                                          "release",
                                          "uptime_ms",
                                          "load_percent",
                                          "wait_ms",
                                          "broker"},
                                         SOURCE_METADATA};

static int64_t distance(int64_t from, int64_t to)
{
    if (from < 0)
        return UNKNOWN;
    return from < to ? to - from : 0;
}

static void add_member(struct table *t, const quorum_replica *r, bool votes)
{
    const struct quorum_query *q = &t->view->round->quorum;
    int64_t lag_ms = distance(r->last_caught_up_timestamp, q->leader_time);
    int64_t silence_ms = distance(r->last_fetch_timestamp, q->leader_time);
    bool leads = r->replica_id == q->state->leader_id;
    const char *role = leads ? "leader" : "follower";
    struct cell row[] = {cell_number(r->replica_id),
                         cell_text(votes ? role : "observer"),
                         cell_bool(lag_ms >= 0 && lag_ms <= VOTER_BEHIND_MS),
                         cell_number(r->log_end_offset),
                         cell_number(distance(r->log_end_offset, q->state->high_watermark)),
                         cell_number(lag_ms),
                         cell_number(UNKNOWN),
                         cell_text(NULL),
                         cell_text(release_name_of_node(t->view->image, r->replica_id)),
                         cell_number(r->replica_id),
                         cell_bool(leads || (silence_ms >= 0 && silence_ms <= VOTER_BEHIND_MS))};
    TABLE_ADD(t, votes, row);
}

// Without a leader, nobody knows how far behind a voter is.
static void add_voter(struct table *t, const struct voter_state *v)
{
    struct cell row[] = {cell_number(v->id),
                         cell_text("voter"),
                         cell_bool(false),
                         cell_number(v->log_end_offset),
                         cell_number(UNKNOWN),
                         cell_number(UNKNOWN),
                         cell_bool(v->answers),
                         cell_text(v->error),
                         cell_text(release_name_of_node(t->view->image, v->id)),
                         cell_number(v->id),
                         cell_bool(v->answers)};
    TABLE_ADD(t, 0, row);
}

static void fill_quorum(struct table *t)
{
    const struct voter_report *voters = &t->view->round->voters;
    for (unsigned i = 0; i < voters->count; i++)
        add_voter(t, &voters->voters[i]);
    const quorum_report *state = t->view->round->quorum.state;
    for (int32_t i = 0; state && i < state->current_voters_count; i++)
        add_member(t, &state->current_voters[i], true);
    for (int32_t i = 0; state && i < state->observers_count; i++) {
        node_id id = state->observers[i].replica_id; // the leader remembers an unregistered node for a while
        if (image_broker(t->view->image, id) || image_controller(t->view->image, id))
            add_member(t, &state->observers[i], false);
    }
}

const struct table_type table_quorum = {fill_quorum,
                                        {"id", "role", "caught_up", "log_end_offset", "lag", "lag_ms",
                                         "answers", "error", "release", "node", "online"},
                                        SOURCE_METADATA};

static void fill_disks(struct table *t)
{
    static const char *const states[] = {"online", "low", "full", "offline"};
    const struct round *round = t->view->round;
    for (const struct report *r = round->reports; r < round->reports + round->reports_count; r++) {
        for (int32_t i = 0; table_wants_broker(t, r->broker->id) && i < r->stats.dirs_count; i++) {
            const dir_stats *d = &r->stats.dirs[i];
            struct cell row[] = {cell_number(r->broker->id),
                                 cell_slice(d->path),
                                 cell_text((size_t)d->state < COUNT_OF(states) ? states[d->state] : NULL),
                                 cell_number(d->used_bytes),
                                 cell_number(d->free_bytes),
                                 cell_number(d->total_bytes),
                                 cell_number(d->kept_bytes),
                                 cell_number(d->free_bytes),
                                 cell_number(d->journal_bytes)};
            TABLE_ADD(t, d->state, row);
        }
    }
}

const struct table_type table_disks = {
    fill_disks,
    {"broker", "path", "state", "size", "free", "capacity", "kept", "free_bytes", "journal"},
    SOURCE_DISKS};
