// SPDX-License-Identifier: Apache-2.0
// kraft-server: reads the configuration, checks the directories, wires net/ to the assembly, runs until a
// signal.
//
// Reading order: main, serve, run, then core/server/server.h.
#include <errno.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "core/base/budget.h"
#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/loggers.h"
#include "core/base/mem.h"
#include "core/base/version.h"
#include "core/config/server_config.h"
#include "core/config/thread_plan.h"
#include "core/server/server.h"
#include "net/certificates.h"
#include "net/net.h"
#include "net/sasl/posix.h"
#include "storage/dir/old_errors.h"
#include "storage/format/known_dirs.h"
#include "storage/format/meta_properties.h"
#include "tools/cli/load_config.h"
#include "tools/kraft-server/address_checks.h"
#include "tools/kraft-server/dev.h"
#include "tools/kraft-server/health.h"
#include "tools/kraft-server/http.h"
#include "tools/kraft-server/join.h"
#include "tools/kraft-server/listener_names.h"
#include "tools/kraft-server/log_lines.h"
#include "tools/kraft-server/next_start.h"
#include "tools/kraft-server/options.h"
#include "tools/kraft-server/permissions.h"
#include "tools/kraft-server/start_checks.h"
#include "tools/kraft-server/systemd.h"
#include "tools/kraft-server/tiering.h"
#include "tools/kraft-server/unformatted.h"
#include "tools/kraft-server/unsupported_peers.h"

#define FLUSH_MS 1000                               // what is queued for clients gets this long at the end
#define OPEN_FILES_MAX 8192                         // descriptors that connections always leave to the logs
#define THREAD_STACK_BYTES ((2 << 20) - (64 << 10)) // too small for a huge page, which would all be resident
#define MALLOC_MAP_BYTES (4 << 20) // larger allocations go back to the kernel when they are freed
#define FILES_SHARE 8              // ... and at most this part of the limit of open files
#define OTHER_FILES 40 // descriptors of loops, pools, logs, the metadata log, files written now and then
#define STORE_FILES 96 // descriptors of the connections to an object store
#define LOOP_FILES 5   // descriptors of each further data loop
// A connection to another node whose bytes nobody takes for this long is closed and dialled again: left to
// the kernel, a link stays dead for as long again as a cut lasted.
#define LINK_DEAD_MS 3000
// systemd holds up the boot until a service is ready. A recovered node that still has no quorum after this
// long reports that it is.
#define QUORUM_WAIT_MS 10000
#define PEER_NAMES_MS 1000 // between looks for new peers, whose names are resolved before they are needed
#define LOOPBACK_CHECKS 60 // of those looks also check the listeners

struct program {
    struct options options;                // command line
    struct log_lines log;                  // where lines go
    struct loggers loggers;                // filters them
    struct server_config *config;          // configuration
    struct meta_dirs *dirs;                // what the directories say
    struct tls_provider *tls;              // certificates; NULL without TLS
    struct object_store *store;            // of tiered storage; may be NULL
    struct node *node;                     // the world
    struct server *server;                 // the assembly
    struct http http;                      // metrics, probes and console
    struct next_start next_start;          // whether it would fail
    struct unsupported_peers *unsupported; // to ask again; may be NULL
    struct node_task reopen;               // of SIGHUP
    struct node_task recovered;            // starts the two timers
    struct node_timer quorum_wait;         // of QUORUM_WAIT_MS
    struct node_timer peer_names;          // of PEER_NAMES_MS
    unsigned loopback_checks;              // so far
    atomic_bool announced;                 // systemd waits for no READY any more
    atomic_bool stopped;                   // the server has stopped its work
    bool restart;                          // it asked to be started again
};

static struct program program; // one a process

static int fail(int status, const struct errmsg *msg)
{
    if (program.log.sink.write)
        log_lines_flush(&program.log);
    fprintf(stderr, "%skraft-server: %s\n",
            systemd_priority(systemd_is_journal(STDERR_FILENO), LOG_LEVEL_ERROR), msg->text);
    return status;
}

// ---- configuration
// ---------------------------------------------------------------------------------------------
static void warn(void *data, const char *text)
{
    struct program *p = data;
    if (p->options.check_config)
        printf("warning: %s\n", text);
    else if (!p->options.health)
        log_warn(&p->loggers.sink, "config", text, "%s", "");
}

static void print_warning(struct log_sink *sink, const struct log_line *line)
{
    printf("warning: %s%s%s\n", line->message, line->fields[0] ? ": " : "", line->fields);
}

// Opens the stores and files that the configuration names.
static int check_config(struct program *p, struct errmsg *msg)
{
    struct log_sink warnings = {.write = print_warning, .level = LOG_LEVEL_WARN};
    (void)address_warn_of_loopback(p->config, NULL, &warnings);
    int err = address_check_voters(p->config, msg);
    if (err == 0)
        err = start_check_secrets(p->config, &warnings, msg);
    if (err == 0)
        err = tiering_open_store(p->config, &warnings, &p->store, msg);
    store_close(p->store);
    return err;
}

static int read_config(struct program *p, struct errmsg *msg)
{
    const struct options *o = &p->options;
    return load_config(o->properties, o->overrides, o->overrides_count, &(struct config_warn){warn, p},
                       &p->config, msg);
}

// ---- directories
// -----------------------------------------------------------------------------------------------
static struct uuid make_id(void *data)
{
    return uuid_random(data);
}

static int check_dirs(struct program *p, struct errmsg *msg)
{
    const struct server_config *c = p->config;
    p->dirs = mem_zalloc(sizeof *p->dirs);
    int err = meta_dirs_read(vfs_posix(), c->log_dirs, c->log_dirs_count, c->metadata_log_dir, p->dirs, msg);
    if (err == 0 && join_applies(c, p->dirs))
        return join_cluster(c, p->dirs, msg);
    if (err == 0)
        err = start_check_directories(c, p->dirs, msg);
    return err == ERR_NOTFOUND ? unformatted_explain(c, p->dirs, msg) : err;
}

static struct uuid directory_id(const struct meta_dirs *d, const char *path)
{
    for (uint32_t i = 0; i < d->count; i++)
        if (strcmp(d->dirs[i].path, path) == 0)
            return d->dirs[i].props.directory_id;
    return UUID_ZERO;
}

// ---- running
// ---------------------------------------------------------------------------------------------------
static void log_threads(struct program *p, const struct thread_plan *t)
{
    log_info(&p->loggers.sink, "server", "thread plan",
             "cores=%u data_loops=%u limited_by=%s fetchers_per_leader=%u read_threads=%u short_threads=%u "
             "failover_threads=%u load_threads=%u",
             t->cores, t->data_loops, t->loops_reason, t->fetchers, t->read_threads, t->short_threads,
             t->failover_threads, t->load_threads);
}

static void on_running(void *data)
{
    struct program *p = data;
    log_info(&p->loggers.sink, "server", "serving", "node=%d", p->config->id);
    if (p->config->is_broker) // Testcontainers and many scripts wait for one of these three messages of Kafka
        log_info(&p->loggers.sink, "server", "Transitioning from RECOVERY to RUNNING: Kafka Server started",
                 "alias=\"[KafkaServer id=%d] started\"", p->config->id);
    atomic_store(&p->announced, true);
    systemd_notify("READY=1\nSTATUS=Serving");
    dev_announce(&p->options);
    unsupported_peers_ask_again(p->unsupported, p->node);
}

static void quorum_wait_cb(struct node_timer *t)
{
    struct program *p = LIST_ENTRY(t, struct program, quorum_wait);
    if (!atomic_exchange(&p->announced, true))
        systemd_notify("READY=1"); // the status still says what the node waits for
}

static void keep_peer_names(struct node_timer *t)
{
    server_each_peer_host(program.server, net_keep_name);
    if (program.loopback_checks < LOOPBACK_CHECKS) {
        bool warned = address_warn_of_loopback(program.config, server_signal_loop(program.server),
                                               &program.loggers.sink);
        program.loopback_checks = warned ? LOOPBACK_CHECKS : program.loopback_checks + 1;
    }
    node_timer_start(server_signal_loop(program.server), t, PEER_NAMES_MS);
}

static void recovered_task(struct node_task *t)
{
    struct program *p = LIST_ENTRY(t, struct program, recovered);
    p->quorum_wait = (struct node_timer){.fire = quorum_wait_cb};
    node_timer_start(server_signal_loop(p->server), &p->quorum_wait, QUORUM_WAIT_MS);
    program.peer_names = (struct node_timer){.fire = keep_peer_names};
    keep_peer_names(&program.peer_names);
}

static void on_stopped(void *data)
{
    struct program *p = data;
    atomic_store(&p->stopped, true);
    node_request_stop(p->node);
}

static void on_restart(void *data)
{
    struct program *p = data;
    log_info(&p->log.sink, "server", "restarting to reopen log directories", "node=%d", p->config->id);
    node_request_stop(p->node);
}

static void reopen_task(struct node_task *t)
{
    struct program *p = (struct program *)(void *)((char *)t - offsetof(struct program, reopen));
    log_lines_reopen(&p->log);
    log_info(&p->loggers.sink, "server", "reopened the log file", "%s", "");
}

static unsigned lend_files(void *data, unsigned wanted)
{
    struct program *p = data;
    return p->node ? node_lend_descriptors(p->node, wanted) : wanted;
}

// A start that is refused must leave the directories untouched, so only a successful one remembers them.
static void compare_dirs(struct program *p, bool has_started)
{
    struct errmsg why;
    if (known_dirs_update(vfs_posix(), p->dirs, p->config->metadata_log_dir, has_started, &why) != 0)
        log_warn(&p->loggers.sink, "server",
                 "cannot compare the log directories with those of the last start", "reason=\"%s\"",
                 why.text);
}

static void log_old_kernel(struct program *p)
{
    struct utsname kernel;
    if (p->config->is_broker && uname(&kernel) == 0 && strverscmp(kernel.release, "5.17") < 0)
        log_info(&p->loggers.sink, "server",
                 "before Linux 5.17, the files of each written partition are synced one by one, which loads "
                 "the disk if there are many",
                 "kernel=%s", kernel.release);
}

static int prepare_dirs(struct program *p, struct errmsg *msg)
{
    const struct server_config *c = p->config;
    struct errmsg why;
    log_old_kernel(p);
    if (old_errors_clear(vfs_posix(), p->dirs, c->is_broker ? c->log_dirs_count : 0, &why) != 0)
        log_warn(
            &p->loggers.sink, "server",
            "a write failed before this start, while the node had nothing unsynced there; check the disk",
            "reason=\"%s\"", why.text);
    return meta_dirs_complete(vfs_posix(), p->dirs, c->id, make_id, p->node, msg);
}

static int create(struct program *p, struct errmsg *msg)
{
    const struct server_config *c = p->config;
    // Files first, so that no crowd of clients can stop the node from writing; most descriptors are for
    // clients, and the logs borrow those that are unused.
    unsigned files = net_descriptors_max() / FILES_SHARE;
    files = files < OPEN_FILES_MAX ? files : OPEN_FILES_MAX;
    uint64_t machine_bytes = net_memory_bytes();
    struct thread_plan threads = thread_plan_make(c, net_cores(), machine_bytes);
    if (c->is_broker)
        log_threads(p, &threads);
    unsigned loop_files = c->is_broker ? LOOP_FILES * (threads.data_loops - 1) : 0;
    struct budget budget;
    server_size_budget(c, machine_bytes, &budget);
    struct net_options net = {
        .descriptors_kept = files + OTHER_FILES + loop_files + http_files(&c->http),
        .metrics = http_init(&p->http, &p->log.losses),
        .log = &p->loggers.sink,
        .frame_memory_bytes = (uint64_t)budget.shares[BUDGET_FRAMES].limit,
        .user_timeout_ms = LINK_DEAD_MS,
        .receive_buffer_bytes = c->receive_buffer_bytes > 0 ? (uint32_t)c->receive_buffer_bytes : 0,
        .send_buffer_bytes = c->send_buffer_bytes > 0 ? (uint32_t)c->send_buffer_bytes : 0};
    int err = certificates_load(c, &p->loggers.sink, &p->tls, msg);
    if (err == 0)
        p->store = tiering_start(c, &p->loggers.sink);
    if (p->store)
        net.descriptors_kept += STORE_FILES;
    if (err == 0)
        err = node_create(&net, &p->node, msg);
    if (err == 0)
        err = prepare_dirs(p, msg);
    if (err == 0)
        err = http_start(&p->http, p->node, c, &p->loggers, p->tls, msg);
    if (err != 0)
        return err;
    compare_dirs(p, false);
    next_start_init(&p->next_start, &p->options, c, p->dirs, certificates_period(p->tls));
    struct uuid *ids = mem_calloc(c->log_dirs_count + 1, sizeof *ids);
    for (uint32_t i = 0; i < c->log_dirs_count; i++)
        ids[i] = directory_id(p->dirs, c->log_dirs[i]);
    struct server_opts o = {.node = p->node,
                            .fs = vfs_posix(),
                            .sasl = sasl_posix(),
                            .tls = p->tls,
                            .start_check = &p->next_start.check,
                            .log = &p->loggers.sink,
                            .config = c,
                            .cores = threads.cores,
                            .open_files_max = files,
                            .machine_bytes = machine_bytes,
                            .cluster_id = p->dirs->cluster_id,
                            .log_dir_ids = ids,
                            .metadata_dir_id = directory_id(p->dirs, c->metadata_log_dir),
                            .disk_replaced = p->options.disk_replaced,
                            .lookup = net_lookup,
                            .disk_stats = monitor_disk_stats(p->http.monitor),
                            .store = p->store,
                            .running = on_running,
                            .stopped = on_stopped,
                            .restart = on_restart,
                            .lend_files = lend_files,
                            .data = p};
    hmap_set_secret(node_random_u64(p->node));
    systemd_notify("STATUS=Recovering logs");
    err = server_create(&o, &p->server, msg);
    mem_free(ids);
    systemd_notify("STATUS=Waiting for the controller quorum");
    return err == 0 ? server_start(p->server, msg) : err;
}

static int run(struct program *p)
{
    struct errmsg msg = {.text = ""};
    log_info(&p->loggers.sink, "server", "starting", "version=%s node=%d roles=%s%s%s cluster=%s",
             KRAFT_VERSION, p->config->id, p->config->is_broker ? "broker" : "",
             p->config->is_broker && p->config->is_controller ? "," : "",
             p->config->is_controller ? "controller" : "", p->dirs->cluster_id);
    if (create(p, &msg) != 0) {
        log_error(&p->loggers.sink, "server", "cannot start", "reason=%s", msg.text);
        http_stop(&p->http);
        if (p->server) { // what was opened is closed in order, so that the next start finds a clean stop
            node_shutdown(p->node, 0);
            p->node = NULL;
            server_free(p->server);
        }
        return fail(EXIT_FAILED, &msg);
    }
    monitor_attach(p->http.monitor, p->server);
    compare_dirs(p, true);
    mem_free(p->dirs);
    p->dirs = NULL;
    certificates_watch(p->tls, server_signal_loop(p->server));
    next_start_watch(&p->next_start, server_signal_loop(p->server));
    p->reopen.run = reopen_task;
    node_on_signal(p->node, SIGHUP, server_signal_loop(p->server), &p->reopen);
    p->recovered = (struct node_task){.run = recovered_task};
    node_loop_post(server_signal_loop(p->server), &p->recovered);
    int sig = node_run_until_signal(p->node);
    if (sig != 0)
        atomic_store(&p->announced, true);
    log_info(&p->loggers.sink, "server", "stopping", "signal=%d", sig);
    certificates_stop(p->tls);
    systemd_notify(sig == 0 ? "STATUS=Restarting" : "STOPPING=1\nSTATUS=Shutting down");
    server_stop(p->server);
    p->restart = sig == 0;
    while (node_run_until_signal(p->node) == 0 && !atomic_exchange(&p->stopped, false))
        continue; // a restart was asked for meanwhile
    http_stop(&p->http);
    unsupported_peers_free(p->unsupported);
    p->unsupported = NULL;
    node_shutdown(p->node, FLUSH_MS);
    p->node = NULL;
    server_free(p->server);
    next_start_fini(&p->next_start);
    store_close(p->store);
    certificates_free(p->tls);
    http_fini(&p->http);
    log_info(&p->loggers.sink, "server", "stopped", "node=%d", p->config->id);
    return EXIT_OK;
}

static void flush_log(void)
{
    log_lines_flush(&program.log);
}

// `ulimit -d` counts whole stacks, and the usual 8 MiB each would take a quarter of a small node.
static void limit_thread_stacks(void)
{
    pthread_attr_t attr;
    if (pthread_attr_init(&attr) != 0)
        return;
    if (pthread_attr_setstacksize(&attr, THREAD_STACK_BYTES) == 0)
        (void)pthread_setattr_default_np(&attr);
    (void)pthread_attr_destroy(&attr);
}

static int serve(void)
{
    struct program *p = &program;
    struct errmsg msg = {.text = ""};
    int err = log_lines_open(&p->log, p->options.log_file, p->options.debug);
    if (err != 0) {
        (void)err_set(&msg, ERR_IO, "%s cannot be opened: %s",
                      p->options.log_file ? p->options.log_file : "the log", strerror(err));
        return fail(EXIT_USAGE, &msg);
    }
    (void)atexit(flush_log);
    (void)at_quick_exit(flush_log); // see node_stop
    if (p->options.dev.enabled && !p->options.debug && !p->options.log_file)
        atomic_store(&p->log.sink.level, LOG_LEVEL_WARN);
    loggers_init(&p->loggers, &p->log.sink);
    if (read_config(p, &msg) != 0)
        return fail(EXIT_USAGE, &msg);
    if (p->options.check_config) {
        if (check_config(p, &msg) != 0)
            return fail(EXIT_USAGE, &msg);
        printf("%s: the configuration is good\n", p->options.properties);
        return EXIT_OK;
    }
    if (p->options.health) {
        bool ready = health_check(p->config, &msg) == 0 &&
                     (!p->options.of_container || health_check_container(p->options.properties, &msg) == 0);
        return ready ? EXIT_OK : fail(EXIT_FAILED, &msg);
    }
    systemd_check_directories(p->config);
    if (unsupported_peers_check(p->config, &p->unsupported, &msg) != 0 ||
        permissions_check(p->config, &p->loggers.sink, &msg) != 0 || check_dirs(p, &msg) != 0)
        return fail(EXIT_FAILED, &msg);
    listener_names_await(p->config, &p->loggers.sink);
    int status = run(p);
    while (status == EXIT_OK && p->restart)
        status = check_dirs(p, &msg) == 0 ? run(p) : fail(EXIT_FAILED, &msg);
    server_config_free(p->config);
    mem_free(p->dirs);
    return status;
}

int main(int argc, char **argv)
{
    struct program *p = &program;
    // Each arena has a lock and costs idle memory, so there is one for each core but no more.
    unsigned cores = net_cores();
    (void)mallopt(M_ARENA_MAX, cores > 2 ? (int)cores : 2);
    // Left alone, glibc raises both after each large request and keeps its memory.
    (void)mallopt(M_MMAP_THRESHOLD, MALLOC_MAP_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, 2 * MALLOC_MAP_BYTES);
    limit_thread_stacks();
    enum options_verdict v = options_parse(argc, argv, &p->options);
    if (v != OPTIONS_RUN)
        return v == OPTIONS_DONE ? EXIT_OK : EXIT_USAGE;
    return p->options.dev.enabled ? dev_run(&p->options, serve) : serve();
}
