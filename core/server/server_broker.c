// SPDX-License-Identifier: Apache-2.0
// The broker half's place in the assembly: its start and end on the broker loop, images into the data path,
// broker_ops.
//
// The first image that reaches the data path is one that holds this process's own registration: whatever was
// in the metadata log before it is known then, so that no partition on disk is taken for stray and none is
// missed.
#include "core/protocol/kraft_tags.h"
#include "core/server/coordinator/txn_resolver.h"
#include "core/server/controller_client/undo/history_reports.h"
#include "core/server/liveness/failure_detector.h"
#include "core/server/upkeep/upkeep.h"
#include "core/server/server_priv.h"

#include <stdlib.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/controller/loss/restores.h"
#include "core/metadata/delta.h"
#include "core/server/controller_client/auto_topics.h"
#include "core/server/controller_client/metadata_history.h"
#include "core/server/mirror/mirror_service.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/replica_manager/replica_retention.h"
#include "core/server/share/group_service.h"
#include "core/server/share/share_leader.h"
#include "core/server/share/state_service.h"
#include "core/server/tier/tier.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/dir/log_synced.h"
#include "storage/dir/shm_checkpoint.h"
#include "core/server/controller_client/listener_check.h"
#include "core/metadata/controller_listeners.h"

#define METADATA_FILES_MAX 16    // descriptors kept open for a metadata directory of its own
#define REQUEST_TIMEOUT_MS 30000 // request.timeout.ms

// ---- what the data path asks for (broker_ops) -----------------------------------------------------------
static void op_auto_create(struct broker *b, struct request *rq, const struct slice *names, unsigned count,
                           void (*done)(struct request *rq, const int16_t *errors, unsigned count))
{
    struct server *s = b->ops_data;
    auto_topics_create(s->forwarder, s->config, rq, names, count, done);
}

static void op_create_own_topic(struct broker *b, struct node_loop *loop,
                                const struct kp_create_topics_request_creatable_topic *topic, void *data,
                                void (*done)(void *data, int16_t error))
{
    struct server *s = b->ops_data;
    auto_topics_create_own(s->forwarder, loop, topic, data, done);
}

static void op_producer_id(struct broker *b, struct node_loop *loop, void *data,
                           void (*done)(void *data, int16_t error, int64_t producer_id))
{
    struct server *s = b->ops_data;
    producer_ids_next(s->producer_ids, loop, data, done);
}

static void op_report_history(struct broker *b, struct node_loop *loop,
                              const struct kp_report_history_request *report, void *data,
                              void (*done)(void *data, int16_t error))
{
    struct server *s = b->ops_data;
    history_report(b, s->broker_loop, s->forwards, loop, report, data, done);
}

struct offline_notice {
    struct node_task task;
    struct server *server;
    struct uuid dir;
};

// Counts the directories that were opened at the start. The others are never reported as offline.
static uint32_t opened_dirs(const struct server *s)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->config->log_dirs_count; i++)
        count += s->broker.replicas == NULL || replica_manager_dir(s->broker.replicas, i) != NULL;
    return count;
}

static void dir_offline_task(struct node_task *t)
{
    struct offline_notice *n = (struct offline_notice *)t;
    struct server *s = n->server;
    uint32_t room = sizeof s->offline_dirs / sizeof *s->offline_dirs;
    if (s->lifecycle)
        broker_lifecycle_dir_offline(s->lifecycle, n->dir);
    if (s->offline_dirs_count < room)
        s->offline_dirs[s->offline_dirs_count++] = n->dir;
    if (s->offline_dirs_count >= opened_dirs(s))
        node_stop(s->node, "every log directory is offline");
    mem_free(n);
}

static void op_dir_offline(struct broker *b, const struct uuid *dir)
{
    struct server *s = b->ops_data;
    struct offline_notice *n = mem_zalloc(sizeof *n);
    n->task.run = dir_offline_task;
    n->server = s;
    n->dir = *dir;
    node_loop_post(s->broker_loop, &n->task);
}

static void space_changed_task(struct node_task *t)
{
    struct server *s = LIST_ENTRY(t, struct server, space_task);
    atomic_store(&s->space_task_posted, false);
    if (s->lifecycle)
        broker_lifecycle_hurry(s->lifecycle);
}

// The checkpoints of a closing directory are written after the loops have ended.
static void op_space_changed(struct broker *b)
{
    struct server *s = b->ops_data;
    if (!atomic_load(&s->broker_accepts) || atomic_exchange(&s->space_task_posted, true))
        return;
    s->space_task.run = space_changed_task;
    node_loop_post(s->broker_loop, &s->space_task);
}

static uint32_t list_full_dirs(void *data, struct uuid *ids, uint32_t max)
{
    struct server *s = data;
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->config->log_dirs_count && count < max; i++)
        if (replica_manager_dir_is_online(s->broker.replicas, i) &&
            log_dir_is_full(replica_manager_dir(s->broker.replicas, i)))
            ids[count++] = s->log_dir_ids[i];
    return count;
}

static void op_assign_dir(struct broker *b, const struct uuid *topic_id, partition_id partition,
                          const struct uuid *dir)
{
    struct server *s = b->ops_data;
    dir_assignments_add(s->dirs, *topic_id, partition, *dir);
}

static void op_report_log(struct broker *b, struct partition *p)
{
    struct server *s = b->ops_data;
    log_reports_add(s->log_reports, p);
}

static void op_propose_isr(struct broker *b, struct partition *p)
{
    struct server *s = b->ops_data;
    isr_proposals_add(s->proposals, p);
}

static void op_report_intact(struct broker *b, struct partition *p)
{
    struct server *s = b->ops_data;
    isr_proposals_report_intact(s->proposals, p);
}

static void op_time_copies(struct broker *b, struct partition *p)
{
    struct server *s = b->ops_data;
    latency_meter_add(s->latency_meter, p);
}

static bool op_restart(struct broker *b)
{
    struct server *s = b->ops_data;
    if (s->opts.restart)
        s->opts.restart(s->opts.data);
    return s->opts.restart != NULL;
}

static node_id op_controller(struct broker *b)
{
    struct server *s = b->ops_data;
    return atomic_load(&s->active_controller);
}

static const struct broker_ops ops = {.auto_create_topics = op_auto_create,
                                      .create_own_topic = op_create_own_topic,
                                      .next_producer_id = op_producer_id,
                                      .report_history = op_report_history,
                                      .log_dir_offline = op_dir_offline,
                                      .log_dir_space_changed = op_space_changed,
                                      .assign_replica_dir = op_assign_dir,
                                      .report_log = op_report_log,
                                      .resolve_txns = txn_resolver_add,
                                      .propose_isr = op_propose_isr,
                                      .report_intact = op_report_intact,
                                      .time_copies = op_time_copies,
                                      .follower_standing = server_failover_standing,
                                      .restart = op_restart,
                                      .controller_id = op_controller};

const struct broker_ops *server_broker_ops(void)
{
    return &ops;
}

// ---- which controller ------------------------------------------------------------------------------------
void server_broker_follow(struct server *s, node_id active)
{
    if (!s->lifecycle) // not started, or stopped
        return;
    atomic_store(&s->active_controller, active);
    controller_channel_follow(s->heartbeats, active);
    controller_channel_follow(s->forwards, active);
    controller_channel_follow(s->isr_changes, active);
    if (s->metadata)
        controller_channel_follow(s->metadata, active);
}

// Sends all lines to the active controller that one line has found, also those that wait for a hung one.
static void on_found(void *data, node_id active)
{
    if (active >= 0)
        server_broker_follow(data, active);
}

// A broken heartbeat connection is replaced at once: the controller takes its absence as a sign of death.
static void on_heartbeat_line(void *data, node_id active)
{
    struct server *s = data;
    if (active >= 0)
        forwarder_learn_versions(s->forwarder, s->heartbeats);
    on_found(s, active);
    server_note_kafka(s, controller_channel_is_kafka(s->heartbeats));
    if (active < 0 && s->lifecycle)
        broker_lifecycle_hurry(s->lifecycle);
}

// ---- images ---------------------------------------------------------------------------------------------
static bool holds_own_registration(struct server *s, const struct image *image)
{
    const struct image_broker *b = image_broker(image, s->config->id);
    return b && s->lifecycle && uuid_equal(b->incarnation, broker_lifecycle_incarnation(s->lifecycle));
}

// The assignments of such an image are meant for that other process.
static bool holds_later_registration(struct server *s, const struct image *image)
{
    const struct image_broker *b = image_broker(image, s->config->id);
    return b && !holds_own_registration(s, image) && b->epoch > broker_lifecycle_epoch(s->lifecycle);
}

static bool somebody_stops(const struct image *image, broker_id self)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        if (b->id != self && b->in_controlled_shutdown && !b->fenced)
            return true;
    return false;
}

// Accepts clients once the broker is unfenced. Earlier, they would be shown a cluster without this broker.
static void accept_once_unfenced(struct server *s, const struct image *image)
{
    if (s->leaving || atomic_load(&s->broker_accepts) || !holds_own_registration(s, image) ||
        image_broker(image, s->config->id)->fenced)
        return;
    atomic_store(&s->broker_accepts, true);
    server_copies_end_waiting(s->copies);
    if (s->opts.running)
        s->opts.running(s->opts.data);
}

static void warn_of_lower_min_isr(struct server *s, const struct image *image)
{
    char *text = slice_dup_str(
        image_config_value(image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), SLICE_LIT("min.insync.replicas")));
    int64_t value = text ? strtol(text, NULL, 10) : 0;
    mem_free(text);
    if (value != s->min_isr_seen && value > 0 && value < s->config->min_insync_replicas)
        log_warn(s->log, "config",
                 "the cluster's dynamic min.insync.replicas overrides the higher value in this broker's file",
                 "cluster=%lld file=%d", (long long)value, s->config->min_insync_replicas);
    s->min_isr_seen = value;
}

// Whether the delta puts a hold on a restored copy, whose producer ids only later blocks avoid.
static bool holds_a_new_restore(const struct image *image, const struct image_delta *delta)
{
    struct private_section s;
    for (int64_t i = 0; i < delta->configs_count; i++)
        if (private_section_parse(PRIVATE_RESTORE, delta->configs[i].type, delta->configs[i].name, &s) &&
            restores_hold_topic(image, s.topic))
            return true;
    return false;
}

// The data path has this image now.
static void react_to_image(struct server *s, const struct image *image)
{
    accept_once_unfenced(s, image);
    if (atomic_load(&s->broker_accepts)) {
        warn_of_lower_min_isr(s, image);
        producer_ids_prefetch(s->producer_ids);
    }
    if (s->connection_watch)
        connection_watch_update(s->connection_watch, image);
    if (somebody_stops(image, s->config->id))
        broker_lifecycle_hurry(s->lifecycle);
}

void server_teach_controllers(struct controller_channel *channel, const struct image *image)
{
    for (const struct image_controller *c = image_controller_next(image, NULL); c;
         c = image_controller_next(image, c)) {
        struct controller_endpoint e = {.id = c->id};
        const struct image_endpoint *at =
            controller_listener_to_dial(c, controller_channel_listener(channel));
        if (!at || at->host.len >= sizeof e.host)
            continue;
        memcpy(e.host, at->host.data, at->host.len);
        e.port = at->port;
        controller_channel_learn(channel, &e);
    }
}

static void learn_controllers(struct server *s, const struct image *image)
{
    server_teach_controllers(s->heartbeats, image);
    server_teach_controllers(s->forwards, image);
    server_teach_controllers(s->isr_changes, image);
    if (s->metadata)
        server_teach_controllers(s->metadata, image);
}

static void report_cordoned(struct server *s)
{
    struct uuid *ids = mem_calloc(s->config->log_dirs_count, sizeof *ids);
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->config->log_dirs_count; i++)
        if (replica_manager_dir_is_cordoned(s->broker.replicas, i) && !uuid_is_zero(s->log_dir_ids[i]))
            ids[count++] = s->log_dir_ids[i];
    broker_lifecycle_cordon(s->lifecycle, ids, count);
}

static void on_applied(void *data, struct image *image, const struct image_delta *delta)
{
    struct server *s = data;
    tls_config_follow(s->opts.tls, s->config->id, image, &s->tls_image);
    if (delta->controllers_count > 0)
        learn_controllers(s, image);
    if (!s->published || delta->configs_count > 0 || delta->features_changed)
        report_cordoned(s);
    if (!s->published || delta->configs_count > 0 || delta->quotas_changed)
        server_quotas_update(s, image);
    if (!s->published) {
        upkeep_start(&s->broker);
        problem_watch_broker(&s->broker_watch, s->broker_loop, &s->broker);
    }
    if (!s->published || delta->brokers_count > 0)
        server_failover_image(s, image);
    image_unref(s->published);
    s->published = image_ref(image);
    metadata_history_applied(s->history, delta);
    broker_lifecycle_replayed(s->lifecycle, image_offset(image));
    if (delta->partitions_count > 0 || delta->brokers_count > 0)
        log_reports_wake(s->log_reports);
    tier_follow(s->broker.tier, delta);
    if (holds_a_new_restore(image, delta))
        producer_ids_discard(s->producer_ids);
    producer_ids_follow(s->producer_ids, image_next_producer_id(image));
    react_to_image(s, image);
}

void server_broker_image(struct server *s, struct image *newest)
{
    struct image *image = (struct image *)(uintptr_t)image_visible(newest);
    if (!metadata_history_admits(s->history, image))
        return;
    liveness_check_client_update(s->liveness_check, image);
    listener_check_image(s->listener_check, image);
    login_reports_image(s->login_reports, image);
    if (s->lifecycle &&
        (s->published ? !holds_later_registration(s, image) : holds_own_registration(s, image))) {
        metadata_history_check_start(s->history, image);
        image_applier_submit(s->applier, image);
    }
}

static void follower_image(void *data, struct image *image, log_offset offset)
{
    struct server *s = data;
    server_voters_from_follower(s, s->follower, image);
    server_broker_image(s, image);
}

static bool follower_admits(void *data, const struct image *image)
{
    return metadata_history_admits(((struct server *)data)->history, image);
}

static void follower_compared(void *data, const char *difference)
{
    metadata_history_compared(((struct server *)data)->history, difference);
}

static void follower_clock(void *data, time_ms wall)
{
    struct server *s = data;
    replica_retention_witness(s->broker.replicas, RETENTION_WITNESS_CONTROLLER, wall);
}

// ---- the metadata log of a node without the controller role ---------------------------------------------
struct metadata_entry {
    bool found, clean;
    bool set_aside; // a copy that the broker itself has given up
    bool has_replicas;
};

static int find_metadata(void *data, const struct log_dir_entry *e)
{
    struct metadata_entry *m = data;
    if (e->kind == LOG_DIR_PARTITION && strcmp(e->topic, "__cluster_metadata") == 0) {
        m->found = true;
        m->clean = e->clean && e->from_manifest; // a start that failed early has not recovered it
    } else if (e->kind == LOG_DIR_PARTITION) {
        m->has_replicas = true;
    }
    if (e->kind == LOG_DIR_STRAY && strcmp(e->topic, "__cluster_metadata") == 0)
        m->set_aside = true;
    return 0;
}

static struct log_dir *find_log_dir(struct server *s)
{
    for (uint32_t i = 0; i < s->config->log_dirs_count; i++)
        if (strcmp(s->config->log_dirs[i], s->config->metadata_log_dir) == 0)
            return replica_manager_dir(s->broker.replicas, i);
    return NULL;
}

static void open_metadata_dir(struct server *s)
{
    struct errmsg msg = {.text = ""};
    s->metadata_dir = find_log_dir(s);
    if (s->metadata_dir)
        return;
    s->metadata_files = file_cache_new(METADATA_FILES_MAX);
    struct log_dir_options o = {.fs = s->opts.fs,
                                .path = s->config->metadata_log_dir,
                                .id = s->opts.metadata_dir_id,
                                .files = s->metadata_files,
                                .metadata_only = true};
    if (log_dir_open(&o, &s->metadata_dir, &msg) != 0)
        node_stop(s->node, "metadata.log.dir cannot be used: %s", msg.text);
    s->metadata_dir_owned = true;
}

struct metadata_follower_opts server_follower_opts(struct server *s)
{
    if (!s->metadata)
        s->metadata =
            server_open_channel(s, s->broker_loop, "metadata", s->config->fetch_timeout_ms, on_found);
    controller_channel_allow_standby(s->metadata);
    return (struct metadata_follower_opts){.node = s->node,
                                           .loop = s->broker_loop,
                                           .log = s->log,
                                           .fs = s->opts.fs,
                                           .channel = s->metadata,
                                           .id = s->config->id,
                                           .directory_id = s->opts.metadata_dir_id,
                                           .cluster_id = s->cluster_id,
                                           .segment_bytes = s->config->metadata_segment_bytes,
                                           .snapshot_bytes = s->config->snapshot_bytes,
                                           .pool = s->pool_short,
                                           .on_image = follower_image,
                                           .on_clock = follower_clock,
                                           .on_compared = follower_compared,
                                           .admits = follower_admits,
                                           .data = s};
}

static void start_follower(struct server *s)
{
    struct errmsg msg = {.text = ""};
    struct metadata_entry m = {0};
    open_metadata_dir(s);
    if (log_dir_list(s->metadata_dir, find_metadata, &m, &msg) != 0)
        node_stop(s->node, "the metadata directory cannot be listed: %s", msg.text);
    // Replicas that are left from its time in log.dirs stay unopened, so no manifest may claim to list all
    // logs.
    if (s->metadata_dir_owned && !m.has_replicas)
        log_dir_loaded(s->metadata_dir);
    struct metadata_follower_opts o = server_follower_opts(s);
    if (!m.found && !m.set_aside)
        metadata_history_note_no_copy(s->history);
    o.dir = s->metadata_dir;
    o.existing = m.found;
    o.clean = m.clean;
    int err = metadata_follower_start(&o, &s->follower, &msg);
    if (err != 0)
        node_stop(s->node, "the metadata log cannot be opened: %s", msg.text[0] ? msg.text : err_text(err));
    replica_manager_set_stored_end(s->broker.replicas, metadata_follower_end(s->follower));
}

// ---- lifecycle ------------------------------------------------------------------------------------------
static void on_registered(void *data, broker_epoch epoch)
{
    struct server *s = data;
    atomic_store(&s->broker.epoch, epoch);
    for (uint32_t i = 0; i < s->config->log_dirs_count; i++) {
        struct log_dir *d = replica_manager_dir(s->broker.replicas, i);
        if (d)
            shm_checkpoint_set_epoch(d, epoch);
    }
    for (uint32_t i = 0; i < s->config->log_dirs_count; i++) {
        struct log_dir *d = replica_manager_dir(s->broker.replicas, i);
        if (d)
            log_synced_set_epoch(d, epoch);
    }
}

// Gives up a broker id that is taken. Only a new machine with empty directories waits for the holder's stop.
static void on_id_taken(void *data, const char *reason, bool for_good)
{
    struct server *s = data;
    bool waits = !for_good && broker_lifecycle_epoch(s->lifecycle) < 0;
    for (uint32_t i = 0; i < s->config->log_dirs_count; i++) {
        struct log_dir *d = replica_manager_dir(s->broker.replicas, i);
        waits = waits && (!d || log_dir_is_blank(d));
    }
    if (!waits)
        server_identity_give_up(s, reason);
}

// Whether the broker may be unfenced, and so become a leader. The controller must first know its lost logs,
// and the durability flags need their new epoch on disk, since unfencing ends those of earlier registrations.
static bool may_unfence(void *data)
{
    struct server *s = data;
    for (uint32_t i = 0; i < s->config->log_dirs_count; i++)
        if (replica_manager_dir_is_online(s->broker.replicas, i) &&
            log_synced_lacks_epoch(replica_manager_dir(s->broker.replicas, i)))
            return false;
    return !log_reports_are_due(s->log_reports);
}

static void close_lines(struct server *s)
{
    struct errmsg msg = {.text = ""};
    if (s->follower && metadata_follower_stop(s->follower, &msg) != 0)
        log_error(s->log, "metadata", "the metadata log could not be closed cleanly", "reason=%s", msg.text);
    s->follower = NULL;
    if (s->metadata_dir_owned) {
        if (log_dir_close(s->metadata_dir, atomic_load(&s->broker.epoch), &msg) != 0)
            log_error(s->log, "metadata", "the metadata directory could not be closed cleanly", "reason=%s",
                      msg.text);
        s->metadata_dir = NULL;
    }
    metadata_history_stop(s->history);
    server_failover_stop(s);
    if (!s->controller_loop)
        liveness_check_client_stop(s->liveness_check);
    connection_watch_free(s->connection_watch);
    s->connection_watch = NULL;
    s->registration_in_doubt = broker_lifecycle_in_doubt(s->lifecycle);
    broker_lifecycle_free(s->lifecycle);
    s->lifecycle = NULL;
    if (s->metadata)
        controller_channel_close(s->metadata);
    replica_fetchers_stop(s->fetchers);
    mirror_service_stop(s->broker.mirrors);
    latency_meter_stop(s->latency_meter);
    isr_proposals_stop(s->proposals);
    log_reports_stop(s->log_reports);
    load_reports_stop(s->load_reports);
    login_reports_free(s->login_reports);
    s->login_reports = NULL;
    tier_stop(s->broker.tier);
    controller_channel_close(s->isr_changes);
    controller_channel_close(s->forwards);
    controller_channel_close(s->heartbeats);
}

// The controller has let this broker go (or nobody answers): no more clients, then the rest.
static void on_left(void *data)
{
    struct server *s = data;
    atomic_store(&s->broker_accepts, false);
    for (uint32_t i = 0; i < s->listeners_count; i++)
        if (!s->listeners[i].request.controller && s->listeners[i].socket)
            node_listener_close(s->listeners[i].socket);
    image_applier_stop(s->applier);
    share_leader_stop(&s->broker);
    group_service_stop(&s->broker);
    txn_service_stop(&s->broker);
    share_state_service_stop(&s->broker);
    upkeep_stop(&s->broker);
    node_loop_post(s->broker_loop, &s->stop_broker); // second step, outside the lifecycle's call
}

// Fills `lifecycle_dirs` and `lifecycle_epochs`, and returns their length.
static uint32_t list_online_dirs(struct server *s)
{
    s->lifecycle_dirs = mem_calloc(s->config->log_dirs_count + 1, sizeof *s->lifecycle_dirs);
    s->lifecycle_epochs = mem_calloc(s->config->log_dirs_count + 1, sizeof *s->lifecycle_epochs);
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->config->log_dirs_count; i++) {
        if (!replica_manager_dir_is_online(s->broker.replicas, i))
            continue;
        s->lifecycle_dirs[count] = s->log_dir_ids[i];
        s->lifecycle_epochs[count++] = log_dir_previous_epoch(replica_manager_dir(s->broker.replicas, i));
    }
    return count;
}

// Epoch of the last process, if every directory is known to hold all that it wrote.
broker_epoch server_previous_epoch(struct server *s)
{
    broker_epoch epoch = -1;
    for (uint32_t i = 0; i < s->config->log_dirs_count; i++) {
        const struct log_dir *d = replica_manager_dir(s->broker.replicas, i);
        if (!d || (i > 0 && shm_checkpoint_intact_epoch(d) != epoch))
            return -1;
        epoch = shm_checkpoint_intact_epoch(d);
    }
    return epoch;
}

struct synced_logs {
    struct kp_synced_log *items;
    size_t count, cap;
    broker_epoch flag_epoch; // of the directory that is being listed
};

static void add_synced_log(void *data, struct uuid topic, partition_id index)
{
    struct synced_logs *list = data;
    if (list->count == list->cap) {
        list->cap = list->cap ? 2 * list->cap : 64;
        list->items = mem_realloc(list->items, list->cap * sizeof *list->items);
    }
    list->items[list->count++] = (struct kp_synced_log){topic, index, list->flag_epoch};
}

// Tells the controller which logs had synced all that they acknowledged.
static void tag_synced_logs(void *data, struct kp_unknown_tags *tags, struct arena *arena)
{
    struct server *s = data;
    if (server_previous_epoch(s) >= 0) // that proves as much for all logs
        return;
    struct synced_logs list = {0};
    bool had_begun_stop = true;
    for (uint32_t i = 0; i < s->config->log_dirs_count; i++) {
        if (!replica_manager_dir_is_online(s->broker.replicas, i))
            continue;
        struct log_dir *d = replica_manager_dir(s->broker.replicas, i);
        list.flag_epoch = log_synced_flag_epoch(d);
        log_synced_each_kept(d, add_synced_log, &list);
        had_begun_stop &= list.flag_epoch < 0 || log_synced_had_begun_stop(d);
    }
    if (had_begun_stop && list.count > 0)
        kp_tag_add_flag(tags, KP_TAG_HAD_BEGUN_STOP, arena);
    kp_tag_add_synced_logs(tags, list.items, list.count, arena);
    mem_free(list.items);
}

static void watch_other_brokers(struct server *s)
{
    struct connection_watch_opts o = {.loop = s->broker_loop,
                                      .security = &s->to_brokers,
                                      .self = s->config->id,
                                      .cluster_id = slice_str(s->cluster_id),
                                      .skips = s->config->silence_ms > 0 ? failure_detector_watches : NULL,
                                      .changed = suspects_note,
                                      .data = &s->suspects};
    if (s->config->failover_hold_ms > 0 || s->config->failover_linger_ms > 0)
        s->connection_watch = connection_watch_create(&o);
}

void server_broker_start(struct server *s)
{
    const struct server_config *c = s->config;
    server_identity_check(s);
    bool reclaims = server_identity_reclaim(s);
    s->heartbeats =
        server_open_channel(s, s->broker_loop, "heartbeat", c->broker_session_ms / 2, on_heartbeat_line);
    s->forwards = server_open_channel(s, s->broker_loop, "forward", REQUEST_TIMEOUT_MS, on_found);
    s->applier = image_applier_create(&s->broker, s->broker_loop, s, on_applied);
    s->forwarder =
        forwarder_create(s->broker_loop, s->forwards, s->applier, REQUEST_TIMEOUT_MS, c->request_bytes_max);
    s->broker.forwarder = s->forwarder;
    s->producer_ids = producer_ids_create(&s->broker, s->broker_loop, s->forwards);
    s->dirs = dir_assignments_create(&s->broker, s->broker_loop, s->forwards);
    s->broker.tier = tier_create(&s->broker, s->incarnation, s->broker_loop, s->forwards);
    s->isr_changes = server_open_channel(s, s->broker_loop, "isr", c->broker_session_ms / 2, on_found);
    s->proposals = isr_proposals_start(&s->broker, s->broker_loop, s->isr_changes);
    s->broker.latency_meter = s->latency_meter =
        latency_meter_start(&s->broker, s->broker_loop, server_latency_measured, s);
    s->log_reports = log_reports_start(&s->broker, s->broker_loop, s->isr_changes, s->dirs);
    s->load_reports = load_reports_start(&s->broker, s->broker_loop, s->forwards);
    server_report_logins(s, s->broker_loop, s->forwards);
    s->fetchers = replica_fetchers_start(&s->broker);
    s->broker.mirrors = mirror_service_start(&s->broker);
    if (!c->is_controller)
        start_follower(s);
    watch_other_brokers(s);
    server_failover_start(s);
    uint32_t dirs_count = list_online_dirs(s);
    struct broker_lifecycle_opts o = {.node = s->node,
                                      .loop = s->broker_loop,
                                      .log = s->log,
                                      .channel = s->heartbeats,
                                      .id = c->id,
                                      .cluster_id = s->cluster_id,
                                      .rack = c->rack,
                                      .listeners = s->advertised,
                                      .listeners_count = c->advertised_count,
                                      .log_dirs = s->lifecycle_dirs,
                                      .log_dirs_count = dirs_count,
                                      .previous_epoch = server_previous_epoch(s),
                                      .dir_epochs = s->lifecycle_epochs,
                                      .reclaims = reclaims,
                                      .tag_synced_logs = tag_synced_logs,
                                      .heartbeat_ms = c->broker_heartbeat_ms,
                                      .registration_timeout_ms = c->registration_timeout_ms,
                                      .denied = &s->broker.heartbeats_denied,
                                      .registered = on_registered,
                                      .incarnation = s->incarnation,
                                      .file = &c->values,
                                      .boot_id = vfs_boot_id(s->opts.fs),
                                      .num_partitions = server_config_if_set(c, "num.partitions"),
                                      .replication_factor =
                                          server_config_if_set(c, "default.replication.factor"),
                                      .controlled_shutdown = c->controlled_shutdown,
                                      .may_unfence = may_unfence,
                                      .list_missed = server_failover_missed,
                                      .served = server_failover_served,
                                      .id_taken = on_id_taken,
                                      .list_full_dirs = list_full_dirs,
                                      .tag_latency = server_latency_tag,
                                      .answered = server_latency_answered,
                                      .review_leaders = server_review_leaders,
                                      .stopped = on_left,
                                      .data = s};
    s->lifecycle = broker_lifecycle_start(&o);
    server_copies_begin_waiting(s->copies);
}

void server_broker_stop(struct server *s)
{
    problem_watch_stop(&s->broker_watch);
    listener_check_stop(s->listener_check);
    if (!s->leaving) {
        s->leaving = true;
        server_copies_end_waiting(s->copies);
        if (s->lifecycle) {
            replica_manager_note_stop(s->broker.replicas);
            broker_lifecycle_shut_down(s->lifecycle);
        }
        return;
    }
    close_lines(s);
    // The rest of the stop waits for the disk. If that hangs, a client that stayed would get only timeouts
    // and outdated metadata from a broker that leads nothing.
    admission_shut_down_all(s->broker_quotas.admission);
    if (s->controller_loop)
        node_loop_post(s->controller_loop, &s->stop_controller);
    else
        s->opts.stopped(s->opts.data);
}
