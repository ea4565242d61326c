// SPDX-License-Identifier: Apache-2.0
// Life of the nodes: start, crash, orderly stop, deaths of their own, disks that are wiped and restored.
#include <stdio.h>
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "storage/format/meta_properties.h"
#include "tests/sim/cluster/cluster_priv.h"
#include "tests/sim/cluster/store.h"
#include "tests/sim/cluster/uneven.h"

#define CLOSE_US 50000 // between the end of the server's work and its files' being closed

static uint64_t now_ms(const struct sim_node *n)
{
    return world_now(n->sim->world) / 1000;
}

// ---- start ----------------------------------------------------------------------------------------------
static void on_running(void *data)
{
    struct sim_node *n = data;
    n->running = true;
}

static void close_server(void *data)
{
    struct sim_node *n = data;
    server_free(n->server);
    store_close(n->store);
    server_config_free(n->config);
    n->server = NULL;
    n->config = NULL;
}

static void finish_stop(void *data)
{
    struct sim_node *n = data;
    if (!n->server || !n->stopped)
        return;                         // it died on the way
    if (world_host_jobs(n->host) > 0) { // node_shutdown joins the pools
        world_at(n->sim->world, world_now(n->sim->world) + CLOSE_US, finish_stop, n);
        return;
    }
    if (!world_call_bare(world_host_node(n->host), close_server, n))
        return; // died in it
    sim_node_held(n, &n->left);
    n->dying = true;
    world_crash(n->host, false);
    n->dying = false;
    sim_node_gone(n, CAUSE_ORDERLY);
}

static void on_stopped(void *data)
{
    struct sim_node *n = data;
    n->stopped = true;
    world_at(n->sim->world, world_now(n->sim->world) + CLOSE_US, finish_stop, n);
}

static void stop_for_restart(void *data)
{
    struct sim_node *n = data;
    if (n->running)
        sim_node_stop(n);
}

// Whoever keeps the node running starts it again.
static void on_restart(void *data)
{
    struct sim_node *n = data;
    world_at(n->sim->world, world_now(n->sim->world) + CLOSE_US, stop_for_restart, n);
}

static void disk_changed(struct sim_node *n, enum sim_cause cause)
{
    struct sim_note note = {.kind = NOTE_DISK_CHANGED, .node = n, .client = -1, .cause = cause};
    sim_note(n->sim, &note);
}

static void write_line(struct log_sink *sink, const struct log_line *line)
{
    struct sim_node *n = (struct sim_node *)(void *)((char *)sink - offsetof(struct sim_node, log));
    char text[LOG_FIELDS_BYTES + 256];
    (void)snprintf(text, sizeof text, "%s: %s %s", line->component, line->message, line->fields);
    struct sim_note note = {
        .kind = NOTE_LOG, .node = n, .client = -1, .error = (int)line->level, .text = text};
    sim_note(n->sim, &note);
}

static int make_config(struct sim_node *n, struct errmsg *msg)
{
    struct config_values values;
    config_values_init(&values);
    int err = config_values_add_file(&values, strbuf_slice(&n->properties), msg);
    sim_uneven_file(n, &values);
    if (err == 0)
        err = server_config_make(&values, NULL, &n->config, msg);
    config_values_fini(&values);
    // Below what the key allows, so that logs of a few minutes have many segments.
    if (err == 0 && n->sim->plan->metadata_segment_bytes)
        n->config->metadata_segment_bytes = n->sim->plan->metadata_segment_bytes;
    return err;
}

static struct uuid make_id(void *data)
{
    return uuid_random(data);
}

static int check_dirs(struct sim_node *n, struct meta_dirs *dirs, struct errmsg *msg)
{
    struct vfs *fs = world_host_fs(n->host);
    const struct server_config *c = n->config;
    int err = meta_dirs_read(fs, c->log_dirs, c->log_dirs_count, c->metadata_log_dir, dirs, msg);
    if (err == 0)
        err = meta_dirs_check(dirs, c->metadata_log_dir, c->id, NULL, msg);
    return err == 0 ? meta_dirs_complete(fs, dirs, c->id, make_id, world_host_node(n->host), msg) : err;
}

static void start_server(void *data)
{
    struct sim_node *n = data;
    struct errmsg *msg = &n->create_message;
    struct meta_dirs *dirs = mem_zalloc(sizeof *dirs);
    struct uuid ids[FORMAT_DIRS_MAX] = {UUID_ZERO};
    struct server *server = NULL;
    int err = make_config(n, msg);
    MUST(err == 0);
    err = check_dirs(n, dirs, msg);
    for (unsigned i = 0; i < n->dirs_count && i < dirs->count; i++)
        ids[i] = dirs->dirs[i].props.directory_id;
    n->store = sim_store_open(n);
    struct server_opts o = {.node = world_host_node(n->host),
                            .fs = world_host_fs(n->host),
                            .log = &n->log,
                            .config = n->config,
                            .store = n->store,
                            .data_loops = n->sim->plan->data_loops,
                            .cluster_id = dirs->cluster_id,
                            .log_dir_ids = ids,
                            .metadata_dir_id = ids[0],
                            .disk_replaced = n->disk_replaced,
                            .running = on_running,
                            .stopped = on_stopped,
                            .restart = on_restart,
                            .data = n};
    if (err == 0)
        err = server_create(&o, &server, msg);
    if (err == 0 &&
        n->sim->plan->forgets) { // the smallest budget of a real node takes thousands of names to fill
        server->budget.shares[BUDGET_TRANSACTIONS].limit = 96 << 10;
        server->budget.shares[BUDGET_GROUPS].limit = 192 << 10;
    }
    if (err == 0)
        err = server_start(server, msg);
    mem_free(dirs);
    n->create_error = err;
    n->server = server;
}

void sim_node_start(struct sim_node *n)
{
    if (n->booted)
        return;
    n->running = n->stopped = n->stopping = false;
    n->server = NULL;
    n->config = NULL;
    n->create_error = 0;
    n->create_message.text[0] = 0;
    n->life++;
    n->log.write = write_line;
    atomic_store(&n->log.level, LOG_LEVEL_INFO);
    world_host_forget_stop(n->host);
    n->booted = true;
    struct node *node = world_boot(n->host);
    if (!world_call_bare(node, start_server, n))
        return; // it died: told by the world
    struct sim_note note = {.kind = NOTE_NODE_UP,
                            .node = n,
                            .client = -1,
                            .error = n->create_error,
                            .text = n->create_message.text};
    if (n->create_error != 0) {
        n->server = NULL;
        n->config = NULL;
        n->booted = false;
        n->down_since_ms = now_ms(n);
        n->dying = true;
        world_crash(n->host, false);
        n->dying = false;
    }
    n->lost_power &= n->create_error != 0;
    sim_note(n->sim, &note);
}

// ---- end ------------------------------------------------------------------------------------------------
void sim_node_gone(struct sim_node *n, enum sim_cause cause)
{
    if (!n->booted && cause != CAUSE_MACHINE)
        return;
    const char *why = world_host_stopped(n->host);
    n->server = NULL;
    n->config = NULL;
    n->booted = n->running = n->stopping = false;
    n->lost_power |= cause == CAUSE_MACHINE;
    n->down_since_ms = now_ms(n);
    if (cause == CAUSE_MACHINE && n->unpowered_until_ms <= n->down_since_ms) // not every cut is an event
        n->unpowered_until_ms = n->down_since_ms + 1;
    struct sim_note note = {.kind = NOTE_NODE_DOWN,
                            .node = n,
                            .client = -1,
                            .cause = cause,
                            .text = why ? why : "",
                            .held = cause == CAUSE_ORDERLY ? &n->left : NULL};
    sim_note(n->sim, &note);
}

void cluster_on_death(void *data, struct world_host *h, enum world_death how)
{
    struct sim_cluster *c = data;
    struct sim_node *n = sim_cluster_host_node(c, h);
    if (!n && c->sim->peer && c->sim->peer->cluster)
        n = sim_cluster_host_node(c->sim->peer->cluster, h);
    if (!n || n->dying)
        return;
    if (how == WORLD_STOPPED)
        sim_node_gone(n, CAUSE_STOPPED_ITSELF);
    else if (how == WORLD_CRASHED_AT_CALL && n->at_call_machine)
        sim_node_gone(n, CAUSE_MACHINE);
    else
        sim_node_gone(n, CAUSE_PROCESS);
}

void sim_node_crash(struct sim_node *n, bool machine)
{
    n->dying = true;
    world_crash(n->host, machine);
    n->dying = false;
    sim_node_gone(n, machine ? CAUSE_MACHINE : CAUSE_PROCESS);
}

void sim_node_power_off(struct sim_node *n)
{
    n->dying = true;
    world_power_off(n->host);
    n->dying = false;
    sim_node_gone(n, CAUSE_MACHINE);
}

void sim_node_crash_at_call(struct sim_node *n, uint64_t calls, bool machine)
{
    n->at_call_machine = machine;
    world_crash_at_call(n->host, calls, machine);
}

static void stop_server(void *data)
{
    server_stop(((struct sim_node *)data)->server);
}

void sim_node_stop(struct sim_node *n)
{
    if (!n->server || n->stopping)
        return;
    n->stopping = true;
    (void)world_call(world_host_node(n->host), stop_server, n);
}

bool sim_node_is_up(const struct sim_node *n)
{
    return n->server != NULL;
}

bool sim_node_is_registered(const struct sim_node *n, const struct image_broker *b)
{
    return b && n->server && n->server->lifecycle &&
           uuid_equal(broker_lifecycle_incarnation(n->server->lifecycle), b->incarnation);
}

// ---- disks ----------------------------------------------------------------------------------------------
void sim_node_wipe(struct sim_node *n)
{
    MUST(!n->booted);
    struct vfs_faulty *disk = world_host_disk(n->host);
    world_disk_wipe(n->host);
    vfs_faulty_heal(disk); // another disk: it has no faults yet, and room
    vfs_faulty_set_capacity(disk, 0);
    vfs_faulty_set_open_max(disk, 0);
    n->disk_number++;
    n->joins_later = (n->roles & SIM_CONTROLLER) && n->sim->plan->dynamic;
    n->disk_replaced = (n->roles & SIM_CONTROLLER) && !n->sim->plan->dynamic;
    cluster_draw_dirs(n);
    cluster_format_node(n);
    disk_changed(n, CAUSE_WIPED);
}

void sim_node_save(struct sim_node *n)
{
    if (n->saved)
        world_disk_free(n->sim->world, n->saved);
    n->saved = world_disk_save(n->host);
    memcpy(n->saved_dirs, n->dirs, sizeof n->saved_dirs);
    n->saved_dirs_count = n->dirs_count;
}

bool sim_node_restore_old(struct sim_node *n)
{
    MUST(!n->booted);
    if (!n->saved)
        return false;
    world_disk_restore(n->host, n->saved);
    n->disk_number++;
    memcpy(n->dirs, n->saved_dirs, sizeof n->dirs);
    disk_changed(n, CAUSE_RESTORED);
    return true;
}

struct sim_node *sim_node_restore_as_new(struct sim_node *n, bool renamed)
{
    struct sim_node *copy = n->saved ? cluster_add_node(n->sim->cluster, n->roles) : NULL;
    if (!copy)
        return NULL;
    memcpy(copy->dirs, n->saved_dirs, sizeof copy->dirs);
    copy->joins_later = true;
    cluster_write_properties(copy);
    world_disk_restore(copy->host, n->saved);
    copy->foreign = !renamed;
    if (renamed)
        cluster_rename_disk(copy);
    disk_changed(copy, CAUSE_RESTORED);
    return copy;
}
