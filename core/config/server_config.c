// SPDX-License-Identifier: Apache-2.0
// Makes a node's configuration: every key alone, then the typed fields, then what must hold between keys.
#include "core/config/server_config.h"

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/config/classes.h"
#include "core/config/key.h"
#include "core/config/normalize.h"
#include "core/config/listener_keys.h"
#include "core/config/mirror_config.h"
#include "core/config/server_internal.h"
#include "core/config/store_config.h"
#include "core/config/variables.h"

#define SILENCE_MS_MIN 50 // below it, ordinary scheduling delays look like failures
#define PAUSE_GRACE_MS                                                                                       \
    1650 // after an unanswered probe and a liveness check, that makes just over two seconds

struct slice config__text(const struct server_config *c, const char *name)
{
    const struct config_entry *e = config_values_find(&c->values, slice_str(name));
    if (e) {
        return config_trim(e->value);
    }
    const struct config_key *k = config_find(CONFIG_KIND_BROKER, slice_str(name));
    MUST(k != NULL);
    return slice_str(k->value);
}

bool config__given(const struct server_config *c, const char *name)
{
    return config_values_find(&c->values, slice_str(name)) != NULL;
}

int64_t config__long(const struct server_config *c, const char *name)
{
    int64_t n = -1;
    struct slice text = config__text(c, name);
    MUST(slice_is_null(text) || config_read_long(text, &n));
    return n;
}

bool config__bool(const struct server_config *c, const char *name)
{
    bool b = false;
    MUST(config_read_bool(config__text(c, name), &b));
    return b;
}

const char *config__keep(struct server_config *c, struct slice text)
{
    char *copy = arena_alloc(&c->arena, text.len + 1);
    if (text.len > 0) {
        memcpy(copy, text.data, text.len);
    }
    copy[text.len] = '\0';
    return copy;
}

// ---- every key alone

static void warn(const struct config_warn *w, const struct strbuf *text)
{
    if (w && w->warn) {
        w->warn(w->data, strbuf_text(text));
    }
}

static void name_origin(struct strbuf *out, const struct config_entry *e)
{
    if (e->origin == CONFIG_FROM_FILE) {
        strbuf_printf(out, " (line %u of the file)", e->line);
    } else if (e->origin == CONFIG_FROM_OVERRIDE) {
        strbuf_add_str(out, " (from --override)");
    } else {
        strbuf_printf(out, " (from %s)", e->variable ? e->variable : "the environment");
    }
}

// For a variable, the advice is another variable.
static const char *name_meant(const struct config_values *values, const struct config_entry *e,
                              struct arena *arena)
{
    if (e->origin == CONFIG_FROM_ENVIRONMENT && e->variable) {
        return variable_nearest(e, arena);
    }
    const char *of_listener = listener_key_meant(values, e->key, arena);
    return of_listener ? of_listener : config_nearest(CONFIG_KIND_BROKER, e->key);
}

static void warn_unknown(const struct config_values *values, const struct config_warn *w,
                         const struct config_entry *e)
{
    struct strbuf text;
    struct arena arena;
    strbuf_init(&text);
    arena_init(&arena);
    const char *advice = config_removed(e->key), *near = name_meant(values, e, &arena);
    if (advice) {
        strbuf_printf(&text, "key " SLICE_FMT " was removed in Kafka 4.0 and has no effect",
                      SLICE_ARG(e->key));
    } else {
        strbuf_printf(&text, "unknown key " SLICE_FMT, SLICE_ARG(e->key));
    }
    name_origin(&text, e);
    if (advice) {
        strbuf_printf(&text, ": %s", advice);
    } else if (near) {
        strbuf_printf(&text, "; did you mean %s?", near);
    }
    warn(w, &text);
    arena_fini(&arena);
    strbuf_fini(&text);
}

static void warn_unused(const struct config_warn *w, const struct config_entry *e, const char *why)
{
    struct strbuf text = {0};
    strbuf_printf(&text, "key " SLICE_FMT " has no effect", SLICE_ARG(e->key));
    name_origin(&text, e);
    strbuf_printf(&text, ": %s", why);
    warn(w, &text);
    strbuf_fini(&text);
}

void server_config_warn_of_store(const struct config_values *values, const struct config_warn *w)
{
    for (size_t i = 0; i < values->count; i++) {
        const struct config_entry *e = values->items[i];
        const struct config_key *key = config_find(CONFIG_KIND_BROKER, e->key);
        const char *why = store_config_why_unused(values, e);
        if (!store_config_covers(e->key)) {
            continue;
        }
        if (!key) {
            warn_unknown(values, w, e);
        } else if (why || !(key->flags & CONFIG_OBEYED)) {
            warn_unused(w, e, why ? why : "Kraft loads no Java plug-in");
        }
    }
}

static void drop_repeats(struct server_config *c, const struct config_warn *w, const struct config_entry *e)
{
    struct slice repeated, unique = config_list_unique(e->value, &repeated, &c->arena);
    if (slice_is_null(repeated)) {
        return;
    }
    struct strbuf text;
    strbuf_init(&text);
    strbuf_printf(&text, SLICE_FMT " lists " SLICE_FMT " more than once; repeats are ignored",
                  SLICE_ARG(e->key), SLICE_ARG(repeated));
    name_origin(&text, e);
    warn(w, &text);
    strbuf_fini(&text);
    config_values_set(&c->values, e->key, unique, e->origin, e->line);
}

static bool names_key(const char *text, const struct config_entry *e)
{
    size_t n = e->key.len;
    return strncmp(text, (const char *)e->key.data, n) == 0 && strlen(text) > n && strchr(": ", text[n]);
}

static void prefix_origin(struct errmsg *msg, const struct config_entry *e)
{
    if (e->origin == CONFIG_FROM_FILE) {
        err_prefix(msg, "line %u", e->line);
    } else if (e->origin == CONFIG_FROM_OVERRIDE) {
        err_prefix(msg, "--override");
    } else if (e->variable) {
        err_prefix(msg, "environment variable %s", e->variable);
    }
}

// Errors of the checks across keys begin with a key. This adds where that key was set.
static void locate_error(const struct server_config *c, struct errmsg *msg)
{
    for (size_t i = 0; msg && i < c->values.count; i++) {
        if (names_key(msg->text, c->values.items[i])) {
            prefix_origin(msg, c->values.items[i]);
            return;
        }
    }
}

// Who changes the first of two lines must learn why nothing happens.
static void warn_twice(const struct config_warn *w, const struct config_entry *e)
{
    struct strbuf text;
    strbuf_init(&text);
    strbuf_printf(&text, SLICE_FMT " appears twice in the file: line %u is used and line %u is ignored",
                  SLICE_ARG(e->key), e->line, e->replaced_line);
    warn(w, &text);
    strbuf_fini(&text);
}

static int check_keys(struct server_config *c, const struct config_warn *w, struct errmsg *msg)
{
    struct strbuf idle;
    strbuf_init(&idle);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < c->values.count; i++) {
        const struct config_entry *e = c->values.items[i];
        const struct config_key *key = config_find(CONFIG_KIND_BROKER, e->key);
        if (e->origin == CONFIG_FROM_FILE && e->replaced_line > 0) {
            warn_twice(w, e);
        }
        if (!key) {
            if (!config_is_provider_setting(e->key) && !mirror_config_covers(e->key) &&
                !store_config_covers(e->key)) {
                warn_unknown(&c->values, w, e);
            }
            continue;
        }
        const char *unused = listener_key_why_unused(&c->values, e->key);
        if (unused) {
            warn_unused(w, e, unused);
        }
        rc = config_check(key, e->value, msg);
        if (rc) {
            prefix_origin(msg, e);
        } else if (key->type == CONFIG_LIST) {
            drop_repeats(c, w, e);
        }
        if (!(key->flags & CONFIG_OBEYED) && !store_config_covers(e->key)) {
            strbuf_printf(&idle, "%s" SLICE_FMT,
                          idle.len ? ", " : "known keys without effect in this release: ", SLICE_ARG(e->key));
        }
    }
    if (rc == 0 && idle.len > 0) {
        warn(w, &idle);
    }
    strbuf_fini(&idle);
    server_config_warn_of_store(&c->values, w);
    return rc;
}

// ---- fields

static int make_identity(struct server_config *c, struct errmsg *msg)
{
    struct slice roles = config__text(c, "process.roles");
    c->is_broker = config_list_has(roles, "broker");
    c->is_controller = config_list_has(roles, "controller");
    if (!c->is_broker && !c->is_controller) {
        return err_set(msg, ERR_INVALID,
                       "process.roles is missing: write process.roles=broker,controller for a node that is "
                       "both, or one of the "
                       "two");
    }
    bool has_id = config__given(c, "node.id"), has_broker_id = config__given(c, "broker.id");
    int64_t id = has_id ? config__long(c, "node.id") : config__long(c, "broker.id");
    if (!has_id && !has_broker_id) {
        return err_set(msg, ERR_INVALID,
                       "node.id is missing: give every node of the cluster a unique, non-negative number");
    }
    if (has_id && has_broker_id && id != config__long(c, "broker.id")) {
        return err_set(msg, ERR_INVALID, "node.id is %lld and broker.id is %lld: remove broker.id",
                       (long long)id, (long long)config__long(c, "broker.id"));
    }
    if (id < 0) {
        return err_set(msg, ERR_INVALID, "node.id is %lld: it must be 0 or more", (long long)id);
    }
    c->id = (node_id)id;
    // Either key stands for both, so that tools that look for the old one find it.
    const struct config_entry *given =
        config_values_find(&c->values, has_id ? SLICE_LIT("node.id") : SLICE_LIT("broker.id"));
    config_values_set(&c->values, has_id ? SLICE_LIT("broker.id") : SLICE_LIT("node.id"), given->value,
                      given->origin, given->line);
    struct slice rack = config__text(c, "broker.rack");
    c->rack = slice_is_null(rack) || rack.len == 0 ? NULL : config__keep(c, rack);
    return 0;
}

// A directory is written in one way, so that names can be compared: no slash doubled, none at the end.
static const char *keep_directory(struct server_config *c, struct slice text)
{
    char *copy = arena_alloc(&c->arena, text.len + 1);
    size_t len = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] != '/' || len == 0 || copy[len - 1] != '/') {
            copy[len++] = (char)text.data[i];
        }
    }
    len -= len > 1 && copy[len - 1] == '/';
    copy[len] = '\0';
    return copy;
}

void server_config_set_working_dir(struct server_config *c, const char *working_dir)
{
    c->absolute_log_dirs = arena_alloc(&c->arena, c->log_dirs_count * sizeof *c->absolute_log_dirs);
    for (uint32_t i = 0; i < c->log_dirs_count; i++) {
        const char *path = c->log_dirs[i];
        c->absolute_log_dirs[i] =
            path[0] == '/'
                ? path
                : keep_directory(c, slice_str(arena_printf(&c->arena, "%s/%s", working_dir, path)));
    }
}

static int make_directories(struct server_config *c, struct errmsg *msg)
{
    struct slice dirs = config__text(c, "log.dirs"), rest, one;
    if (slice_is_null(dirs)) { // an empty one is a mistake: log.dir's default is below /tmp
        dirs = config__text(c, "log.dir");
    }
    rest = dirs;
    while (config_list_next(&rest, &one)) {
        c->log_dirs_count++;
    }
    if (c->log_dirs_count == 0) {
        return err_set(msg, ERR_INVALID, "log.dirs is empty: name at least one directory for the logs");
    }
    c->log_dirs = arena_alloc(&c->arena, c->log_dirs_count * sizeof *c->log_dirs);
    rest = dirs;
    for (uint32_t i = 0; i < c->log_dirs_count && config_list_next(&rest, &one); i++) {
        c->log_dirs[i] = keep_directory(c, one);
        for (uint32_t k = 0; k < i; k++) {
            if (strcmp(c->log_dirs[k], c->log_dirs[i]) == 0) {
                return err_set(msg, ERR_INVALID, "log.dirs names %s twice", c->log_dirs[i]);
            }
        }
    }
    struct slice metadata = config__text(c, "metadata.log.dir");
    c->metadata_log_dir =
        slice_is_null(metadata) || metadata.len == 0 ? c->log_dirs[0] : keep_directory(c, metadata);
    return 0;
}

static int parse_bootstrap(struct server_config *c, struct slice text, struct errmsg *msg)
{
    struct slice rest = text, one;
    while (config_list_next(&rest, &one)) {
        c->bootstrap_count++;
    }
    c->bootstrap = arena_zalloc(&c->arena, (c->bootstrap_count + 1) * sizeof *c->bootstrap);
    rest = text;
    for (uint32_t i = 0; i < c->bootstrap_count && config_list_next(&rest, &one); i++) {
        struct slice host;
        int rc = endpoint_parse_host_port(one, &host, &c->bootstrap[i].port, msg);
        if (rc) {
            err_prefix(msg, "controller.quorum.bootstrap.servers");
            return rc;
        }
        c->bootstrap[i].id = -1;
        c->bootstrap[i].host = slice_of(config__keep(c, host), host.len);
    }
    return 0;
}

static int make_quorum(struct server_config *c, struct errmsg *msg)
{
    int32_t count;
    int rc = endpoint_parse_voters(config__text(c, "controller.quorum.voters"), false, &c->arena, &c->voters,
                                   &count, msg);
    if (rc) {
        err_prefix(msg, "controller.quorum.voters");
        return rc;
    }
    c->voters_count = (uint32_t)count;
    rc = parse_bootstrap(c, config__text(c, "controller.quorum.bootstrap.servers"), msg);
    if (rc) {
        return rc;
    }
    if (c->voters_count == 0 && c->bootstrap_count == 0) {
        return err_set(
            msg, ERR_INVALID,
            "no controllers are configured: write controller.quorum.bootstrap.servers=HOST:PORT[,...] with "
            "the controller listeners of the cluster (for a single node its own)");
    }
    bool listed = false;
    for (uint32_t i = 0; i < c->voters_count; i++) {
        listed = listed || c->voters[i].id == c->id;
        if (c->voters[i].id == c->id) {
            config__set_controller_host(c, c->voters[i].host);
        }
    }
    if (c->voters_count > 0 && c->is_controller && !listed) {
        return err_set(
            msg, ERR_INVALID,
            "this node is a controller with node.id %d, but controller.quorum.voters does not list it: add "
            "%d@HOST:PORT",
            c->id, c->id);
    }
    if (c->voters_count > 0 && !c->is_controller && listed) {
        return err_set(
            msg, ERR_INVALID,
            "this node is only a broker, but controller.quorum.voters lists its node.id %d: give it another "
            "node.id, or add controller to process.roles",
            c->id);
    }
    c->auto_join = config__bool(c, "controller.quorum.auto.join.enable");
    c->election_timeout_ms = (uint32_t)config__long(c, "controller.quorum.election.timeout.ms");
    c->fetch_timeout_ms = (uint32_t)config__long(c, "controller.quorum.fetch.timeout.ms");
    c->quorum_request_timeout_ms = (uint32_t)config__long(c, "controller.quorum.request.timeout.ms");
    c->snapshot_bytes =
        (uint32_t)(config__long(c, "metadata.log.max.record.bytes.between.snapshots") > INT32_MAX
                       ? INT32_MAX
                       : config__long(c, "metadata.log.max.record.bytes.between.snapshots"));
    c->snapshot_interval_ms = (uint64_t)config__long(c, "metadata.log.max.snapshot.interval.ms");
    c->metadata_segment_bytes = (uint32_t)config__long(c, "metadata.log.segment.bytes");
    c->metadata_retention_bytes = config__long(c, "metadata.max.retention.bytes");
    c->metadata_retention_ms = config__long(c, "metadata.max.retention.ms");
    c->metadata_idle_ms = (uint32_t)config__long(c, "metadata.max.idle.interval.ms");
    return 0;
}

static bool is_raised(const struct server_config *c, const char *name)
{
    int64_t standard = 0;
    MUST(config_read_long(slice_str(config_find(CONFIG_KIND_BROKER, slice_str(name))->value), &standard));
    return config__long(c, name) > standard;
}

// An operator who has raised a timeout expects long pauses, so the quick path must not undercut it unasked.
static uint32_t quick_path_ms(const struct server_config *c, const char *timeout)
{
    return is_raised(c, timeout) && !config__given(c, "kraft.failover.silence.ms") ? 0 : c->silence_ms;
}

static void make_quick_paths(struct server_config *c)
{
    c->silence_ms = (uint32_t)config__long(c, "kraft.failover.silence.ms");
    c->quick_isr_ms = quick_path_ms(c, "replica.lag.time.max.ms");
    c->quick_fencing_ms = quick_path_ms(c, "broker.session.timeout.ms");
    // Whoever sets the key has chosen how soon leaders move.
    c->pause_grace_ms = config__given(c, "kraft.failover.silence.ms") ? 0 : PAUSE_GRACE_MS;
    if (quick_path_ms(c, "controller.quorum.fetch.timeout.ms") > 0) {
        c->quick_election_ms = quick_path_ms(c, "controller.quorum.election.timeout.ms");
    }
}

static int32_t given_or_most(const struct server_config *c, const char *key)
{
    return config__given(c, key) ? (int32_t)config__long(c, key) : INT32_MAX;
}

static void make_rest(struct server_config *c)
{
    make_quick_paths(c);
    c->broker_heartbeat_ms = (uint32_t)config__long(c, "broker.heartbeat.interval.ms");
    c->broker_session_ms = (uint32_t)config__long(c, "broker.session.timeout.ms");
    c->registration_timeout_ms = (uint32_t)config__long(c, "initial.broker.registration.timeout.ms");
    c->controlled_shutdown = config__bool(c, "controlled.shutdown.enable");
    c->auto_rebalance = config__bool(c, "auto.leader.rebalance.enable");
    c->initial_autopilot_mode = config__keep(c, config__text(c, "kraft.autopilot.initial.mode"));
    c->recovery_wait_ms = (uint32_t)config__long(c, "kraft.election.recovery.wait.ms");
    c->failover_hold_ms = (uint32_t)config__long(c, "kraft.failover.metadata.hold.ms");
    c->failover_linger_ms = (uint32_t)config__long(c, "kraft.failover.broker.linger.ms");
    int64_t seconds = config__long(c, "leader.imbalance.check.interval.seconds");
    c->rebalance_check_seconds = (uint32_t)(seconds < UINT32_MAX / 1000 ? seconds : UINT32_MAX / 1000);
    c->imbalance_percent = (uint32_t)config__long(c, "leader.imbalance.per.broker.percentage");

    c->auto_create_topics = config__bool(c, "auto.create.topics.enable");
    c->delete_topics = config__bool(c, "delete.topic.enable");
    c->num_partitions = (int32_t)config__long(c, "num.partitions");
    c->replication_factor = (int16_t)config__long(c, "default.replication.factor");
    c->min_insync_replicas = (int32_t)config__long(c, "min.insync.replicas");
    c->unclean_election = config__bool(c, "unclean.leader.election.enable");

    c->memory_budget_bytes = (uint64_t)config__long(c, "kraft.memory.budget.bytes");
    c->frame_memory_bytes = (uint64_t)config__long(c, "kraft.memory.frames.bytes");
    c->request_bytes_max = (uint32_t)config__long(c, "socket.request.max.bytes");
    // The reference's default would switch off the system's own fitting of buffers, which serves large
    // requests twice as well: only a value that somebody chose is obeyed.
    c->send_buffer_bytes = config__given(c, "socket.send.buffer.bytes")
                               ? (int32_t)config__long(c, "socket.send.buffer.bytes")
                               : -1;
    c->receive_buffer_bytes = config__given(c, "socket.receive.buffer.bytes")
                                  ? (int32_t)config__long(c, "socket.receive.buffer.bytes")
                                  : -1;
    c->listen_backlog = given_or_most(c, "socket.listen.backlog.size"); // the kernel lowers it to somaxconn
    c->connection_idle_ms = config__long(c, "connections.max.idle.ms");
    c->rack_aware_reads =
        slice_equal_str(config__text(c, "replica.selector.class"), CLASS_RACK_AWARE_SELECTOR);
    c->sync_point_ms = config__long(c, "kraft.log.sync.point.interval.ms");
    c->journal_bytes = (uint64_t)config__long(c, "kraft.log.journal.bytes");
    c->dir_backlog_bytes = (uint64_t)config__long(c, "kraft.log.dir.backlog.bytes");
    c->dir_stall_ms = config__long(c, "kraft.log.dir.stall.timeout.ms");
    c->fetch_max_bytes = (int32_t)config__long(c, "fetch.max.bytes");
    c->fetch_sessions_max = given_or_most(c, "max.incremental.fetch.session.cache.slots");
    c->request_partitions_max = (int32_t)config__long(c, "max.request.partition.size.limit");

    c->log_retention_check_ms = config__long(c, "log.retention.check.interval.ms");
    c->high_watermark_checkpoint_ms = config__long(c, "replica.high.watermark.checkpoint.interval.ms");
    c->recovery_point_checkpoint_ms = config__long(c, "log.flush.offset.checkpoint.interval.ms");
    c->log_start_checkpoint_ms = config__long(c, "log.flush.start.offset.checkpoint.interval.ms");
    c->flush_scheduler_ms = config__long(c, "log.flush.scheduler.interval.ms");
    c->file_delete_delay_ms = config__long(c, "log.segment.delete.delay.ms");

    c->replica_lag_time_ms_max = (int32_t)config__long(c, "replica.lag.time.max.ms");
    c->replica_fetch_max_bytes = (int32_t)config__long(c, "replica.fetch.max.bytes");
    c->replica_fetch_response_max_bytes = (int32_t)config__long(c, "replica.fetch.response.max.bytes");
    c->replica_fetch_wait_ms_max = (int32_t)config__long(c, "replica.fetch.wait.max.ms");
    c->replica_fetch_min_bytes = (int32_t)config__long(c, "replica.fetch.min.bytes");
    c->replica_fetch_backoff_ms = (int32_t)config__long(c, "replica.fetch.backoff.ms");
    c->replica_socket_timeout_ms = (int32_t)config__long(c, "replica.socket.timeout.ms");
    c->unstable_api_versions = config__bool(c, "unstable.api.versions.enable");
}

// ---- what must hold between keys

static int check_times(const struct server_config *c, struct errmsg *msg)
{
    static const char *const retention[] = {"log.retention.ms", "log.retention.minutes",
                                            "log.retention.hours"};
    for (size_t i = 0; i < sizeof retention / sizeof *retention; i++) {
        int64_t n = config__given(c, retention[i]) ? config__long(c, retention[i]) : -1;
        if (n == 0 || n < -1) {
            return err_set(msg, ERR_INVALID, "%s is %lld: write -1 for no limit, or at least 1", retention[i],
                           (long long)n);
        }
    }
    if (config__given(c, "log.roll.ms") && config__long(c, "log.roll.ms") < 1) {
        return err_set(msg, ERR_INVALID, "log.roll.ms is %lld: it must be 1 or more",
                       (long long)config__long(c, "log.roll.ms"));
    }
    if (config__given(c, "log.roll.jitter.ms") && config__long(c, "log.roll.jitter.ms") < 0) {
        return err_set(msg, ERR_INVALID, "log.roll.jitter.ms is %lld: it must be 0 or more",
                       (long long)config__long(c, "log.roll.jitter.ms"));
    }
    if (c->silence_ms > 0 && c->silence_ms < SILENCE_MS_MIN) {
        return err_set(msg, ERR_INVALID,
                       "kraft.failover.silence.ms is %u: write %d or more, or 0 to turn quick failover off",
                       c->silence_ms, SILENCE_MS_MIN);
    }
    if (c->broker_heartbeat_ms == 0 || (int32_t)c->broker_heartbeat_ms < 0 ||
        c->broker_session_ms <= c->broker_heartbeat_ms) {
        return err_set(msg, ERR_INVALID,
                       "broker.session.timeout.ms (%d) must be above broker.heartbeat.interval.ms (%d): "
                       "three heartbeats or more "
                       "should fit into a session",
                       (int)c->broker_session_ms, (int)c->broker_heartbeat_ms);
    }
    if (c->replication_factor < 1) {
        return err_set(msg, ERR_INVALID, "default.replication.factor is %d: it must be 1 or more",
                       c->replication_factor);
    }
    return 0;
}

#define STANDARD_AUTHORIZER "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

static int make_authorizer(struct server_config *c, struct errmsg *msg)
{
    struct slice name = config__text(c, "authorizer.class.name");
    c->authorizer = name.len > 0;
    c->super_users = config__text(c, "super.users");
    (void)config_read_bool(config__text(c, "allow.everyone.if.no.acl.found"), &c->allow_if_no_acl);
    if (c->authorizer && !slice_equal_str(name, STANDARD_AUTHORIZER)) {
        return err_set(
            msg, ERR_INVALID,
            "authorizer.class.name names a Java plug-in, which Kraft cannot load: use " STANDARD_AUTHORIZER);
    }
    return 0;
}

static void warn_if_set(const struct server_config *c, const struct config_warn *w, const char *key,
                        const char *consequence)
{
    if (!config__given(c, key) || config__text(c, key).len == 0) {
        return;
    }
    struct strbuf text;
    strbuf_init(&text);
    strbuf_printf(&text, "%s %s", key, consequence);
    warn(w, &text);
    strbuf_fini(&text);
}

// A misspelt class cannot be told from a plug-in, with which the node must start.
static void warn_of_class(const struct server_config *c, const struct config_warn *w, const char *key,
                          struct slice name, const char *built_in, const char *consequence)
{
    for (struct slice list = slice_str(built_in), known; config_list_next(&list, &known);) {
        if (name.len == 0 || slice_equal(name, known)) {
            return;
        }
    }
    struct strbuf text = {0};
    strbuf_add_str(&text, key);
    name_origin(&text, config_values_find(&c->values, slice_str(key)));
    strbuf_printf(&text,
                  " names " SLICE_FMT ", which is misspelt or a Java plug-in that Kraft cannot load: %s",
                  SLICE_ARG(name), consequence);
    warn(w, &text);
    strbuf_fini(&text);
}

// Every other key that names a class stops the node, or is reported as having no effect.
static void warn_of_classes(const struct server_config *c, const struct config_warn *w)
{
    static const char selector[] = "replica.selector.class", assignors[] = "group.consumer.assignors";
    warn_of_class(
        c, w, selector, config__text(c, selector), CLASSES_OF_SELECTORS,
        "consumers read from the leader. For reads from their own rack, write " CLASS_RACK_AWARE_SELECTOR);
    for (struct slice list = config__text(c, assignors), name; config_list_next(&list, &name);) {
        warn_of_class(c, w, assignors, name, CLASSES_OF_ASSIGNORS,
                      "groups cannot use it. Write uniform, range or both");
    }
}

// Settings that do less than their author expects.
static void warn_of_weak_settings(const struct server_config *c, const struct config_warn *w)
{
    static const char policy[] = "names a Java plug-in, which Kraft cannot load: the policy is NOT enforced. "
                                 "Restrict these requests with ACLs instead";
    warn_if_set(c, w, "create.topic.policy.class.name", policy);
    warn_if_set(c, w, "alter.config.policy.class.name", policy);
    warn_if_set(c, w, "client.quota.callback.class",
                "names a Java plug-in, which Kraft cannot load: its quotas are NOT enforced. Set them with "
                "'kraft-admin quotas set' instead");
    bool allows = false;
    if (!c->authorizer) {
        static const char open[] =
            "has no effect without authorizer.class.name: every client may do everything";
        warn_if_set(c, w, "super.users", open);
        warn_if_set(c, w, "allow.everyone.if.no.acl.found", open);
    } else if (!config_read_bool(config__text(c, "allow.everyone.if.no.acl.found"), &allows)) {
        warn_if_set(c, w, "allow.everyone.if.no.acl.found", "is neither true nor false, and counts as false");
    }
    if (c->is_broker && !store_config_is_enabled(&c->values)) {
        static const char off[] =
            "and the other keys of the store have no effect without remote.log.storage.system.enable=true";
        warn_if_set(c, w, "rsm.config.storage.s3.bucket.name", off);
        warn_if_set(c, w, "rsm.config.storage.root", off);
    }
}

// The other voters may still be a majority, so this does not stop the node.
static void warn_of_shared_voter_address(const struct server_config *c, const struct config_warn *w)
{
    for (uint32_t i = 0; i < c->voters_count; i++) {
        for (uint32_t k = 0; k < i; k++) {
            const struct config_voter *a = &c->voters[k], *b = &c->voters[i];
            if (a->port != b->port || !slice_equal(a->host, b->host)) {
                continue;
            }
            struct strbuf text = {0};
            strbuf_printf(
                &text,
                "controller.quorum.voters has the address " SLICE_FMT
                ":%u for both %d and %d, so only one of them can be reached: give each voter its own",
                SLICE_ARG(a->host), a->port, a->id, b->id);
            warn(w, &text);
            strbuf_fini(&text);
            return;
        }
    }
}

static bool is_for_other_role(const struct server_config *c, struct slice name)
{
    const struct config_key *key = config_find(CONFIG_KIND_BROKER, name);
    if (key) {
        return config_is_for_other_role(key, c->is_broker, c->is_controller);
    }
    return !c->is_broker && mirror_config_covers(name);
}

// One line for all, because a file that is shared by both roles can have dozens.
static void warn_of_other_role(const struct server_config *c, const struct config_warn *w)
{
    struct strbuf text = {0};
    for (size_t i = 0; i < c->values.count; i++) {
        struct slice name = c->values.items[i]->key;
        if (!is_for_other_role(c, name)) {
            continue;
        }
        if (text.len == 0) {
            strbuf_printf(&text, "these keys have no effect on a %s, and belong in the files of the %ss: ",
                          c->is_broker ? "broker" : "controller", c->is_broker ? "controller" : "broker");
        } else {
            strbuf_add_str(&text, ", ");
        }
        strbuf_printf(&text, SLICE_FMT, SLICE_ARG(name));
    }
    if (text.len > 0) {
        warn(w, &text);
    }
    strbuf_fini(&text);
}

int server_config_make(struct config_values *values, const struct config_warn *w, struct server_config **out,
                       struct errmsg *msg)
{
    struct server_config *c = mem_zalloc(sizeof *c);
    c->values = *values;
    config_values_init(values);
    arena_init(&c->arena);
    int rc = check_keys(c, w, msg);
    rc = rc ? rc : make_identity(c, msg);
    rc = rc ? rc : make_directories(c, msg);
    rc = rc ? rc : config__make_listeners(c, msg);
    rc = rc ? rc : make_quorum(c, msg);
    rc = rc ? rc : make_authorizer(c, msg);
    rc = rc ? rc : config__make_open_networks(c, msg);
    rc = rc ? rc : config__make_http(c, msg);
    rc = rc || !c->is_broker ? rc : mirror_config_read(&c->values, &c->mirror_credentials, msg);
    if (rc == 0) {
        make_rest(c);
        rc = check_times(c, msg);
    }
    if (rc) {
        locate_error(c, msg);
        server_config_free(c);
        return rc;
    }
    warn_of_weak_settings(c, w);
    warn_of_classes(c, w);
    warn_of_other_role(c, w);
    warn_of_shared_voter_address(c, w);
    *out = c;
    return 0;
}

int32_t server_config_if_set(const struct server_config *c, const char *key)
{
    return config_values_get(&c->values, key).len > 0 ? (int32_t)config__long(c, key) : 0;
}

void server_config_free(struct server_config *c)
{
    if (c) {
        mirror_config_free(c->mirror_credentials);
        config_values_fini(&c->values);
        arena_fini(&c->arena);
        mem_free(c);
    }
}
