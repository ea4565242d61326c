// SPDX-License-Identifier: Apache-2.0
// Collects the traffic, disks, replicas, groups and transactions of this broker, and the problems in them.
//
// A collection visits the time series and the mirror service, then the coordinators' shards on their loops,
// one per turn, then the loops for their clients, and does the rest on a pool.
#include "core/base/disk_room.h"
#include "core/base/mem.h"
#include "core/config/server_config.h"
#include "core/group/group.h"
#include "core/group/summary.h"
#include "core/metadata/held_topics.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/protocol/gen/describe_mirrors_response.h"
#include "core/health/largest_topics.h"
#include "core/health/problems_wire.h"
#include "core/protocol/gen/apis.h"
#include "core/server/health/node_problems.h"
#include "core/server/health/broker_stats.h"
#include "core/server/health/client_census.h"
#include "core/server/health/stats_limit.h"
#include "core/server/health/tier_report.h"
#include "core/server/coordinator/coordinator.h"
#include "core/server/mirror/mirror_service.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_usage.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/request/request_stats.h"
#include "core/server/broker/replica_sample.h"
#include "core/server/upkeep/scrubber.h"
#include "core/server/upkeep/upkeep.h"
#include "core/server/share/share_figures.h"
#include "core/shard/printable.h"
#include "core/share/state_shard.h"
#include "core/share/state_summary.h"
#include "core/txn/summary.h"
#include "core/txn/txn.h"
#include "storage/journal/log_journal.h"

#define COLLECTIONS_MAX 64 // in progress

enum stage { STAGE_GROUPS, STAGE_SHARES, STAGE_TRANSACTIONS, STAGES };

struct collection {
    struct broker *broker;
    const struct image *image; // one reference
    struct arena arena;        // of `in` and `out`
    struct kp_describe_broker_stats_request in;
    struct kp_describe_broker_stats_response out;
    struct group_summary groups;
    struct txn_summary transactions;
    struct share_state_summary shares;
    struct client_census clients;
    enum stage stage;          // whose shards are being visited
    bool transactions_loading; // one of their shards could not be visited
    partition_id shard;        // being visited
    struct node_task visit;
    struct node_job job;
    struct rope body; // `out`, encoded
    void *data;
    void (*done)(void *data, struct rope *body);
    void (*examined)(void *data, struct problems *list); // instead of `done`, if only problems are wanted
    struct problems problems;
    mirrors_report mirrors;
};

static struct slice name_largest_topics(struct collection *c, struct broker_sample sample,
                                        const struct log_dir *dir)
{
    if (!c->in.details)
        sample = replica_sample_all(c->broker, c->image, &c->arena);
    struct largest_topics top = {0};
    for (int32_t i = 0; i < sample.count; i++)
        largest_topics_add(&top, topic_name(sample.topics[i].topic),
                           replica_sample_dir_bytes((struct broker_sample){&sample.topics[i], 1}, dir));
    return slice_str(largest_topics_text(&top, &c->arena));
}

static void list_dirs(struct collection *c, struct broker_sample sample)
{
    struct replica_manager *m = c->broker->replicas;
    c->out.dirs = arena_zalloc(&c->arena, replica_manager_dirs(m) * sizeof *c->out.dirs);
    for (unsigned i = 0; i < replica_manager_dirs(m); i++) {
        struct kp_describe_broker_stats_response_dir *d = &c->out.dirs[c->out.dirs_count++];
        struct log_dir *dir = replica_manager_dir(m, i);
        uint64_t available, total, journal_used, journal_bytes;
        d->path = slice_str(replica_manager_dir_path(m, i));
        d->free_bytes = d->total_bytes = d->kept_bytes = d->journal_bytes = -1;
        if (!replica_manager_dir_is_online(m, i)) {
            d->state = DISK_OFFLINE;
            continue;
        }
        d->kept_bytes = (int64_t)log_dir_kept_bytes(dir);
        log_journal_fill(dir, &journal_used, &journal_bytes);
        d->journal_bytes = (int64_t)journal_bytes;
        d->used_bytes = replica_sample_dir_bytes(sample, dir);
        if (log_dir_space(dir, &available, &total) == 0) {
            d->free_bytes = (int64_t)available;
            d->total_bytes = (int64_t)total;
            d->state = available < total / 100 * LOW_DISK_PERCENT ? DISK_LOW : DISK_FINE;
        }
        if (log_dir_is_full(dir)) {
            d->state = DISK_FULL;
            struct vfs *fs = log_dir_fs(dir);
            d->lacks_inodes = fs->ops->lacks_inodes && fs->ops->lacks_inodes(fs, log_dir_path(dir));
            d->largest_topics = name_largest_topics(c, sample, dir);
        }
    }
}

static void list_replicas(struct collection *c, struct broker_sample sample)
{
    c->out.topics = arena_zalloc(&c->arena, (size_t)sample.count * sizeof *c->out.topics);
    for (int32_t i = 0; i < sample.count; i++) {
        const struct topic_sample *from = &sample.topics[i];
        struct kp_describe_broker_stats_response_topic *t = &c->out.topics[c->out.topics_count++];
        t->topic_id = topic_id(from->topic);
        t->bytes_in = from->traffic.of[TRAFFIC_BYTES_IN];
        t->bytes_out = from->traffic.of[TRAFFIC_BYTES_OUT];
        t->records_in = from->traffic.of[TRAFFIC_RECORDS_IN];
        t->replicas = arena_alloc(&c->arena, (size_t)from->count * sizeof *t->replicas);
        for (const struct replica_sample *r = from->replicas; r < from->replicas + from->count; r++)
            if (r->measured)
                t->replicas[t->replicas_count++] =
                    (struct kp_describe_broker_stats_response_replica){.partition_index = r->index,
                                                                       .size = r->size,
                                                                       .log_start = r->log_start,
                                                                       .high_watermark = r->high_watermark,
                                                                       .moved_bytes = r->moved_bytes};
    }
}

static void list_traffic(struct collection *c)
{
    struct held_topics held = held_topics_of(c->image, IMAGE_SET_REPLICA, c->broker->settings.id, &c->arena);
    c->out.topics = arena_alloc(&c->arena, (size_t)held.count * sizeof *c->out.topics);
    for (int32_t i = 0; i < held.count; i++) {
        const struct image_topic *t = held.items[i].topic;
        struct traffic_counts counts = traffic_of_id(c->broker->env.traffic, topic_id(t));
        if (counts.of[TRAFFIC_BYTES_IN] > 0 || counts.of[TRAFFIC_BYTES_OUT] > 0)
            c->out.topics[c->out.topics_count++] =
                (struct kp_describe_broker_stats_response_topic){.topic_id = topic_id(t),
                                                                 .bytes_in = counts.of[TRAFFIC_BYTES_IN],
                                                                 .bytes_out = counts.of[TRAFFIC_BYTES_OUT],
                                                                 .records_in = counts.of[TRAFFIC_RECORDS_IN]};
    }
}

// Sums a histogram over the loops, up to its last bucket in use. Only nodes with an HTTP listener have any.
static int64_t *list_latency(struct collection *c, int kind, enum request_stage stage, int32_t *count)
{
    int64_t *sums = arena_zalloc(&c->arena, METRIC_HISTOGRAM_BUCKETS * sizeof *sums);
    for (unsigned i = 0; i < c->broker->loops_count; i++) {
        const struct request_stats *stats = c->broker->loops[i].requests.shared_stats;
        const struct kind_stats *k = stats ? stats->kinds[kind] : NULL;
        for (int32_t bucket = 0; k && bucket < METRIC_HISTOGRAM_BUCKETS; bucket++) {
            sums[bucket] += (int64_t)k->stages[stage].buckets[bucket];
            *count = sums[bucket] > 0 && bucket >= *count ? bucket + 1 : *count;
        }
    }
    return sums;
}

static void list_backlogs(struct collection *c)
{
    struct backlog_walks walks = {0};
    c->out.backlogs = arena_zalloc(&c->arena, (size_t)c->in.positions_count * sizeof *c->out.backlogs);
    for (int32_t i = 0; i < c->in.positions_count; i++) {
        const struct kp_describe_broker_stats_request_position *at = &c->in.positions[i];
        struct kp_describe_broker_stats_response_backlog *to = &c->out.backlogs[c->out.backlogs_count++];
        struct partition *p = replica_manager_find(c->broker->replicas, &at->topic_id, at->partition_index);
        log_offset first = at->offset;
        to->age_ms = -1;
        to->end_offset =
            p ? replica_sample_backlog(c->broker, p, &walks, &first, &to->age_ms, &to->no_records) : -1;
        to->written_per_hour = to->end_offset >= 0 ? partition_usage_offsets_per_hour(p) : -1;
        to->waited_ms = to->end_offset >= 0 ? partition_usage_waited_ms(p, first) : -1;
        partition_unref(p);
    }
    backlog_walks_fini(&walks);
}

static void add_stuck_record(struct collection *c, const struct share_partition_figures *f)
{
    const struct image_topic *t = image_topic(c->image, f->topic_id);
    if (!t)
        return;
    struct problem_subject subject = {
        .node = c->broker->settings.id, .topic = topic_name(t), .partition = f->partition};
    problems_add(&c->problems, PROBLEM_SHARE_RECORD_STUCK, subject,
                 SLICE_FMT "-%d at offset %lld (group " SLICE_FMT ", %d deliveries%s)",
                 SLICE_ARG(subject.topic), f->partition, (long long)f->stuck_offset, SLICE_ARG(f->group),
                 f->stuck_delivery_count, f->window >= f->window_max ? ", new records wait" : "");
}

static void list_share_windows(struct collection *c)
{
    struct share_figures all = share_figures_collect(c->broker, &c->arena);
    c->out.share_windows = arena_alloc(&c->arena, all.partitions_count * sizeof *c->out.share_windows);
    for (const struct share_partition_figures *f = all.partitions; f < all.partitions + all.partitions_count;
         f++) {
        if (f->stuck_offset >= 0)
            add_stuck_record(c, f);
        if (c->out.share_windows_count >= c->in.rows_limit && !f->dead_letter_error) {
            c->out.share_windows_partial = true;
            continue;
        }
        c->out.share_windows[c->out.share_windows_count++] =
            (struct kp_describe_broker_stats_response_share_window){
                .group = printable(&c->arena, f->group),
                .topic_id = f->topic_id,
                .partition_index = f->partition,
                .acquired = f->acquired,
                .read_per_hour = f->read_per_hour,
                .redelivered = f->counters.redelivered,
                .dead_letters_pending = f->archiving,
                .dead_letter_error_code = f->dead_letter_error,
                .oldest_offset = f->oldest_offset,
                .oldest_member =
                    f->oldest_member.len ? printable(&c->arena, f->oldest_member) : SLICE_LIT("")};
    }
}

static void describe_damage(struct collection *c)
{
    struct damage_stats damage = damage_stats(&c->broker->env);
    struct scrubber_stats scrub = scrubber_stats(c->broker->upkeep->scrubber);
    c->out.damaged_replicas = (int32_t)damage.damaged_replicas;
    c->out.unrepairable_replicas = (int32_t)damage.unrepairable;
    c->out.repairs = (int64_t)damage.repairs;
    c->out.scrub_completed_ms = scrub.completed;
    c->out.scrub_percent = (int8_t)(scrub.progress < 1 ? scrub.progress * 100 : -1);
}

static void describe_console(struct collection *c)
{
    const struct http_config *http = &c->broker->config->http;
    if (!http->host || http->console == CONSOLE_OFF)
        return;
    c->out.console_port = http->port;
    c->out.console_host = slice_str(endpoint_is_wildcard(slice_str(http->host)) ? "" : http->host);
    c->out.console_tls = http->tls;
}

// Version 0 of another API's response; null if it cannot be encoded.
static struct slice embed(struct collection *c, const struct kp_message_type *type, const void *response)
{
    size_t size = kp_message_size(type, response, 0);
    uint8_t *bytes = arena_alloc(&c->arena, size);
    return kp_message_encode_into(type, response, bytes, 0) == 0 ? slice_of(bytes, size) : SLICE_NULL;
}

// After the directories and the share windows are listed. Returns the state of the tiers.
static tier_report find_problems(struct collection *c)
{
    struct broker *b = c->broker;
    tier_report tier = tier_report_make(b, c->image, SLICE_NULL, &c->arena);
    problems_of_stats(&c->problems, &c->out, b->config->http.blocking_ms);
    problems_of_tier(&c->problems, b->settings.id, &tier);
    for (int32_t i = 0; i < c->mirrors.mirrors_count; i++)
        problems_of_mirror(&c->problems, &c->mirrors.mirrors[i], false);
    problems_of_broker(&c->problems, b, c->image);
    return tier;
}

static void describe_tier_and_problems(struct collection *c)
{
    tier_report tier = find_problems(c);
    if (!tier_report_is_empty(&tier) || tier.cleanup_paused || tier.unmet_topics > 0)
        c->out.tier = embed(c, &kp_describe_tier_response_type, &tier);
    struct kp_describe_problems_response problems = problems_to_response(&c->problems);
    c->out.problems = embed(c, &kp_describe_problems_response_type, &problems);
}

static void examine(struct node_job *j)
{
    struct collection *c = LIST_ENTRY(j, struct collection, job);
    list_dirs(c, (struct broker_sample){0});
    list_share_windows(c);
    (void)find_problems(c);
}

static void examine_cb(struct node_job *j)
{
    struct collection *c = LIST_ENTRY(j, struct collection, job);
    broker_stats_end(c->broker);
    c->examined(c->data, &c->problems);
    arena_fini(&c->arena);
    image_unref(c->image);
    mem_free(c);
}

static void read_replicas(struct node_job *j)
{
    struct collection *c = LIST_ENTRY(j, struct collection, job);
    struct traffic_counts total = traffic_total(c->broker->env.traffic);
    struct broker_sample sample = {0};
    c->out.bytes_in = total.of[TRAFFIC_BYTES_IN];
    c->out.bytes_out = total.of[TRAFFIC_BYTES_OUT];
    c->out.records_in = total.of[TRAFFIC_RECORDS_IN];
    if (c->in.details)
        sample = replica_sample_all(c->broker, c->image, &c->arena);
    if (c->in.summary)
        list_dirs(c, sample);
    if (c->in.details)
        list_replicas(c, sample);
    else if (c->in.traffic)
        list_traffic(c);
    c->out.topics_listed = c->in.details || c->in.traffic;
    if (c->out.topics_listed) {
        c->out.produce_latency = list_latency(c, KP_API_PRODUCE, STAGE_TOTAL, &c->out.produce_latency_count);
        c->out.fetch_latency = list_latency(c, KIND_FETCH_CONSUMER, STAGE_LOCAL, &c->out.fetch_latency_count);
    }
    if (c->in.details)
        list_share_windows(c);
    list_backlogs(c);
    describe_damage(c);
    if (c->in.details) {
        describe_tier_and_problems(c);
        describe_console(c);
        client_census_add_activity(&c->clients);
        c->out.clients = embed(c, &kp_describe_clients_response_type, &c->clients.report);
    }
    if (c->transactions_loading)
        c->out.transactions_left_out = -1;
    if (kp_describe_broker_stats_response_encode(&c->out, &c->body, 0) != 0)
        rope_clear(&c->body);
    arena_fini(&c->arena);
    image_unref(c->image);
}

static void read_replicas_cb(struct node_job *j)
{
    struct collection *c = LIST_ENTRY(j, struct collection, job);
    broker_stats_end(c->broker);
    c->done(c->data, &c->body);
    rope_clear(&c->body);
    mem_free(c);
}

static struct coordinator *coordinator_of(const struct collection *c)
{
    const struct broker *b = c->broker;
    return c->stage == STAGE_GROUPS   ? b->groups
           : c->stage == STAGE_SHARES ? b->share_states
                                      : b->transactions;
}

// False: this broker leads no further shard.
static bool visit_next(struct collection *c)
{
    static const struct shard_type *const types[STAGES] = {&group_shard_type, &share_shard_type,
                                                           &txn_shard_type};
    const struct shard_type *type = types[c->stage];
    const struct image_topic *t = image_topic_named(c->image, slice_str(type->topic));
    while (t && ++c->shard < topic_partition_count(t)) {
        const struct image_partition *p = topic_partition(t, c->shard);
        if (p && p->leader == c->broker->settings.id) {
            node_loop_post(coordinator_loop_of(coordinator_of(c), c->shard), &c->visit);
            return true;
        }
    }
    c->shard = -1;
    return false;
}

static void counted_cb(struct client_census *census)
{
    struct collection *c = LIST_ENTRY(census, struct collection, clients);
    node_pool_run(c->broker->pool_stats, &c->job);
}

static bool wants_stage(const struct collection *c)
{
    return c->stage == STAGE_TRANSACTIONS ? c->in.details || c->examined : c->in.summary;
}

static void advance(struct collection *c)
{
    for (; c->stage < STAGES; c->stage++)
        if (wants_stage(c) && visit_next(c))
            return;
    if (c->in.details)
        client_census_start(&c->clients);
    else
        node_pool_run(c->broker->pool_stats, &c->job);
}

static void visit_cb(struct node_task *t)
{
    struct collection *c = LIST_ENTRY(t, struct collection, visit);
    struct shard *s = coordinator_peek(coordinator_of(c), c->shard);
    bool *loading[STAGES] = {&c->out.groups_loading, &c->out.share_states_loading, &c->transactions_loading};
    if (!s)
        *loading[c->stage] = true;
    else if (c->stage == STAGE_SHARES)
        share_state_summarize(s, &c->shares);
    else if (c->stage == STAGE_TRANSACTIONS)
        txn_summarize(s, node_wall(c->broker->node), &c->transactions);
    else
        group_summarize(s, &c->groups);
    advance(c);
}

static void visit_mirrors_cb(struct node_task *t)
{
    struct collection *c = LIST_ENTRY(t, struct collection, visit);
    mirror_service_describe(c->broker->mirrors, c->image, SLICE_NULL, &c->arena, &c->mirrors);
    if (!c->examined)
        c->out.mirrors = embed(c, &kp_describe_mirrors_response_type, &c->mirrors);
    c->visit.run = visit_cb;
    advance(c);
}

static struct collection *create(struct broker *b, const struct kp_describe_broker_stats_request *in,
                                 void *data)
{
    struct collection *c = mem_alloc(sizeof *c);
    *c = (struct collection){.broker = b,
                             .image = broker_image(b),
                             .in = *in,
                             .out.broker_id = b->settings.id,
                             .groups = {.out = &c->out,
                                        .arena = &c->arena,
                                        .now = node_wall(b->node),
                                        .detailed = in->details,
                                        .offsets_left = in->rows_limit,
                                        .groups_max = in->rows_limit > GROUP_SUMMARY_ROWS_MIN
                                                          ? in->rows_limit
                                                          : GROUP_SUMMARY_ROWS_MIN,
                                        .members_left = in->rows_limit},
                             .transactions = {.out = &c->out, .arena = &c->arena},
                             .shares = {.out = &c->out, .arena = &c->arena, .limit = in->rows_limit},
                             .clients = {.broker = b, .arena = &c->arena, .done = counted_cb},
                             .shard = -1,
                             .visit.run = visit_cb,
                             .data = data,
                             .problems.arena = &c->arena};
    arena_init(&c->arena);
    rope_init(&c->body);
    if (in->days_count > 0)
        c->in.days = arena_dup(&c->arena, in->days, (size_t)in->days_count * sizeof *in->days);
    if (in->positions_count > 0)
        c->in.positions =
            arena_dup(&c->arena, in->positions, (size_t)in->positions_count * sizeof *in->positions);
    return c;
}

static void start(struct collection *c)
{
    if (c->in.mirrors && mirror_count(c->image) > 0) {
        c->visit.run = visit_mirrors_cb;
        node_loop_post(mirror_service_loop(c->broker->mirrors), &c->visit);
    } else {
        advance(c);
    }
}

static void visit_time_series_cb(struct node_task *t)
{
    struct collection *c = LIST_ENTRY(t, struct collection, visit);
    struct time_series_source *source = c->broker->time_series;
    source->describe(source, &c->in, &c->arena, &c->out);
    c->visit.run = visit_cb;
    start(c);
}

bool broker_stats_collect(struct broker *b, const struct kp_describe_broker_stats_request *in,
                          struct node_loop *loop, void *data, void (*done)(void *data, struct rope *body))
{
    if (!broker_stats_begin(b, COLLECTIONS_MAX))
        return false;
    struct collection *c = create(b, in, data);
    c->job = (struct node_job){.work = read_replicas, .done = read_replicas_cb, .loop = loop};
    c->done = done;
    const struct time_series_source *source = b->time_series;
    if (source && (in->plots_limit > 0 || in->days_count > 0)) {
        c->visit.run = visit_time_series_cb;
        node_loop_post(source->loop, &c->visit);
    } else {
        start(c);
    }
    return true;
}

bool broker_stats_examine(struct broker *b, struct node_loop *loop, void *data,
                          void (*examined)(void *data, struct problems *list))
{
    if (!broker_stats_begin(b, COLLECTIONS_MAX))
        return false;
    struct collection *c = create(b, &(struct kp_describe_broker_stats_request){.mirrors = true}, data);
    c->job = (struct node_job){.work = examine, .done = examine_cb, .loop = loop};
    c->examined = examined;
    c->transactions.only_open = true;
    start(c);
    return true;
}
