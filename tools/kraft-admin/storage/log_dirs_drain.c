// SPDX-License-Identifier: Apache-2.0
// kraft-admin log-dirs drain and undrain: cordons a log directory and moves its replicas to the broker's
// others.
#include <stdlib.h>

#include "core/config/check.h"
#include "tools/kraft-admin/moves/move_advice.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/storage/disk_moves.h"
#include "tools/kraft-admin/storage/kept_records.h"
#include "tools/kraft-admin/session/inventory.h"

#define CORDON_KEY "cordoned.log.dirs"

static const char *broker_name(struct admin *a, const struct disks *d)
{
    return arena_printf(&a->arena, "%d", d->broker);
}

// Rewrites the key from what the broker reports, which also drops directories that it no longer has. An
// offline directory reports no cordon, so it keeps the one that the key gives it.
static struct admin_result write_cordons(struct admin *a, struct admin_patience patience,
                                         const struct disks *d, const struct disk *changed, bool cordoned)
{
    struct slice before;
    const char *list = NULL;
    struct admin_result result =
        configs_value(a, patience, CONFIG_RESOURCE_BROKER, broker_name(a, d), CORDON_KEY, &before);
    for (const struct disk *disk = d->items; disk < d->items + d->count; disk++)
        if (disk == changed ? cordoned
                            : disk->cordoned || (before.len > 0 && config_list_has(before, disk->path)))
            list = list ? arena_printf(&a->arena, "%s,%s", list, disk->path) : disk->path;
    return result.failed
               ? result
               : configs_set(a, patience, CONFIG_RESOURCE_BROKER, broker_name(a, d), CORDON_KEY, list);
}

// Waits until the broker has applied the change, and leaves its directories in `d`.
static int await_cordon(struct admin *a, struct disks *d, const char *path, bool cordoned)
{
    int64_t since = 0;
    do {
        int status = admin_report(a, disks_read(a, d->broker, d));
        const struct disk *disk = disks_find(d, path);
        if (status != ADMIN_OK || !disk || disk->cordoned == cordoned)
            return status;
    } while (admin_retry(a, &since));
    return admin_refused(
        a, "broker %d has not applied the change; is " CORDON_KEY " set in its server.properties?",
        d->broker);
}

// Without a cordon, which older metadata versions lack, the replicas can still be moved.
static int cordon(struct admin *a, struct disks *d, const struct disk *disk)
{
    struct admin_result result = write_cordons(a, ADMIN_OPTIONAL, d, disk, true);
    if (!result.failed)
        return await_cordon(a, d, disk->path, true);
    (void)admin_refused(a, "warning: new replicas may still go to %s: %s", disk->path,
                        admin_reason(a, result));
    return ADMIN_OK;
}

// Sends copies on their way into the directory back to where they come from.
static void turn_back(struct disks *d, const struct disk *disk)
{
    for (struct disk_replica *r = d->replicas; r < d->replicas + d->replicas_count; r++)
        if (r->copy == disk)
            r->target = r->disk;
}

static struct disk *emptiest(const struct disks *d, const struct disk *except)
{
    struct disk *best = NULL;
    for (struct disk *disk = d->items; disk < d->items + d->count; disk++)
        if (disk != except && disk->online && !disk->cordoned &&
            (!best || disk->free_bytes > best->free_bytes))
            best = disk;
    return best;
}

static int largest_first(const void *a, const void *b)
{
    int64_t x = (*(struct disk_replica *const *)a)->bytes, y = (*(struct disk_replica *const *)b)->bytes;
    return (x < y) - (x > y);
}

// Gives each replica, from the largest down, to the directory with the most room. A running copy continues.
static int plan(struct admin *a, struct disks *d, const char *path, struct disk **source)
{
    const char *to = args_value(&a->args, "to");
    struct disk *only = NULL;
    if (!(*source = disks_need(a, d, path)) || (to && !(only = disks_need(a, d, to))))
        return ADMIN_REFUSED;
    if (only == *source)
        return admin_usage(a, "--to names the directory that is to be emptied");
    if (!emptiest(d, *source))
        return admin_refused(a, "broker %d has no other usable log directory; to empty the broker, %s",
                             d->broker, move_advice_drain(a, NULL, d->broker));
    struct disk_replica **order =
        arena_alloc(&a->arena, ((size_t)d->replicas_count + 1) * sizeof(struct disk_replica *));
    size_t count = 0;
    for (int32_t i = 0; i < d->replicas_count; i++)
        if (d->replicas[i].disk == *source)
            order[count++] = &d->replicas[i];
    qsort(order, count, sizeof(struct disk_replica *), largest_first);
    int status = ADMIN_OK;
    for (size_t i = 0; status == ADMIN_OK && i < count; i++) {
        struct disk *target = only ? only : order[i]->copy ? order[i]->copy : emptiest(d, *source);
        status = disks_assign(a, order[i], target);
        target->free_bytes--; // spreads empty replicas too
    }
    turn_back(d, *source);
    return status ? status : disks_check_cutoffs(a, d);
}

static void warn_of_metadata(struct admin *a, const struct disks *d, const struct disk *disk)
{
    struct slice path, dirs;
    (void)configs_value(a, ADMIN_OPTIONAL, CONFIG_RESOURCE_BROKER, broker_name(a, d), "metadata.log.dir",
                        &path);
    if (path.len == 0 &&
        !configs_value(a, ADMIN_OPTIONAL, CONFIG_RESOURCE_BROKER, broker_name(a, d), "log.dirs", &dirs)
             .failed &&
        dirs.len > 0)
        (void)config_list_next(&dirs, &path);
    const struct disk *holder = path.len > 0 && path.data[0] == '/'
                                    ? disks_find(d, arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(path)))
                                    : d->items;
    if (holder == disk)
        (void)admin_refused(
            a,
            "warning: %s also holds the metadata log, which stays there. Before you remove the disk, "
            "see docs/repair/disks.md.",
            disk->path);
}

// Success tells the operator that the disk can go. Without a cordon, it may have gained replicas meanwhile.
static int check_empty(struct admin *a, broker_id broker, const char *path)
{
    struct disks d;
    int status = admin_report(a, disks_read(a, broker, &d));
    const struct disk *disk = disks_find(&d, path);
    for (int32_t i = 0; disk && status == ADMIN_OK && i < d.replicas_count; i++)
        if (d.replicas[i].disk == disk || d.replicas[i].copy == disk)
            status = admin_refused(a, "%s is not empty: %s-%d has arrived meanwhile. Run the command again.",
                                   path, d.replicas[i].topic, d.replicas[i].partition);
    return status;
}

static int drain(struct admin *a)
{
    broker_id broker;
    struct disks d;
    struct disk *source;
    const char *path = admin_need_id(a, "broker", &broker) ? admin_need(a, "directory") : NULL;
    if (!path)
        return ADMIN_USAGE;
    int status = admin_report(a, disks_read(a, broker, &d));
    if (status != ADMIN_OK || (status = plan(a, &d, path, &source)) != ADMIN_OK)
        return status;
    warn_of_metadata(a, &d, source);
    struct kept_records kept = {
        .step = KEPT_BEFORE_DRAIN, .brokers = broker_list_of(&broker, 1), .directory = source->path};
    kept_records_find(a, &kept);
    if (!source->cordoned && !args_flag(&a->args, "dry-run")) {
        status = cordon(a, &d, source);
        status = status ? status
                        : admin_report(a, disks_read(a, broker, &d)); // replicas may have arrived meanwhile
        status = status ? status : plan(a, &d, path, &source);
    }
    status = status ? status : disks_run(a, &d);
    if (status == ADMIN_OK && args_flag(&a->args, "wait") && !admin_is_dry(a))
        status = check_empty(a, broker, path);
    return kept_records_conclude_drain(a, &kept, status);
}

static int undrain(struct admin *a)
{
    static const struct view view = {.line = "{directory} {known?takes replicas again:is not a log directory "
                                             "of the broker, and has no cordon now}"};
    broker_id broker;
    struct disks d;
    const char *path = admin_need_id(a, "broker", &broker) ? admin_need(a, "directory") : NULL;
    if (!path)
        return ADMIN_USAGE;
    int status = admin_report(a, disks_read(a, broker, &d));
    if (status == ADMIN_OK && admin_is_dry(a))
        return dry_run_would(a, "lift any cordon of %s, %s", path,
                             disks_find(&d, path) ? "and stop the moves out of it"
                                                  : "which is not a log directory of the broker");
    status =
        status ? status : admin_report(a, write_cordons(a, ADMIN_NEEDED, &d, disks_find(&d, path), false));
    if (status != ADMIN_OK || (status = await_cordon(a, &d, path, false)) != ADMIN_OK)
        return status;
    struct disk *disk = disks_find(&d, path);
    for (struct disk_replica *r = d.replicas; r < d.replicas + d.replicas_count; r++)
        if (r->disk == disk && r->copy)
            r->target = disk;
    if ((status = disks_start(a, &d)) != ADMIN_OK)
        return status;
    return admin_print(a,
                       json_pack("{s:i, s:o, s:b}", "broker", broker, "directory",
                                 admin_text(slice_str(path)), "known", disk != NULL),
                       &view);
}

static const struct args_option drain_options[] = {
    {"broker", "ID", "the broker (required)"},
    {"directory", "PATH", "the log directory to empty (required)"},
    {"to", "PATH", "the log directory that takes the replicas (default: those with the most free space)"},
    ADMIN_WAIT_OPTION("for the moves, which go on if you interrupt", "no limit"),
    {0},
};
static const struct args_option undrain_options[] = {
    {"broker", "ID", "the broker (required)"},
    {"directory", "PATH", "the log directory (required)"},
    {0},
};

const struct admin_verb log_dirs_drain_verbs[] = {
    {{.name = "log-dirs drain",
      .operands_first = true,
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "BROKER DIRECTORY",
      .refuses_repeats = true,
      .purpose = "move all replicas of a log directory to the broker's other disks",
      .options = drain_options,
      .details = "The broker config replica.alter.log.dirs.io.max.bytes.per.second limits the speed.",
      .example = "kraft-admin log-dirs drain 2 /disk2 --wait"},
     drain},
    {{.name = "log-dirs undrain",
      .flags = ADMIN_CHANGES,
      .positional = "BROKER DIRECTORY",
      .refuses_repeats = true,
      .purpose = "stop a drain and let the log directory take replicas again",
      .options = undrain_options,
      .example = "kraft-admin log-dirs undrain 2 /disk2"},
     undrain},
    {.run = NULL},
};
