// SPDX-License-Identifier: Apache-2.0
// kraft-admin backup: its commands, and the store that their location names.
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/base/time_text.h"
#include "core/config/key.h"
#include "net/s3/s3_store.h"
#include "net/store_open.h"
#include "tools/cli/load_config.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/backup/patient_store.h"
#include "tools/kraft-admin/session/group_client.h"

#define S3_SCHEME "s3://"
#define STORE_KEYS "rsm.config."

void backup_random(void *bytes, size_t len)
{
    ssize_t got = getrandom(bytes, len, 0);
    MUST(got == (ssize_t)len);
}

static void override(struct config_values *values, const char *key, struct slice value)
{
    config_values_set(values, slice_str(key), value, CONFIG_FROM_OVERRIDE, 0);
}

// The key of the store that is probably meant, with a slip or without its beginning. NULL: none.
static const char *store_key_like(struct slice typed)
{
    const char *nearest = config_nearest(CONFIG_KIND_BROKER, typed);
    for (const struct config_key *k = NULL; (k = config_key_next(CONFIG_KIND_BROKER, k));) {
        size_t len = strlen(k->name);
        if (strncmp(k->name, STORE_KEYS, strlen(STORE_KEYS)) == 0 &&
            ((nearest && strcmp(nearest, k->name) == 0) ||
             (typed.len < len && slice_equal_str(typed, k->name + len - typed.len))))
            return k->name;
    }
    return NULL;
}

// Without its endpoint, the backup would go to AWS. Other keys may belong to a plug-in of a broker with that
// file.
static int check_keys(struct admin *a, const char *file, const struct config_values *values)
{
    for (size_t i = 0; i < values->count; i++) {
        struct slice key = values->items[i]->key;
        const char *name = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(key));
        if (config_find(CONFIG_KIND_BROKER, key) || config_is_provider_setting(key) ||
            strstr(name, "listener.name.") == name)
            continue;
        const char *meant = store_key_like(key);
        if (meant)
            return err_set(&a->err, ERR_INVALID, "unknown key %s; did you mean %s? (%s, line %u)", name,
                           meant, file, values->items[i]->line);
        (void)admin_refused(a, "warning: the key %s is ignored (%s, line %u)", name, file,
                            values->items[i]->line);
    }
    return 0;
}

// The location replaces that of the file, which may be a broker's.
static int read_s3_settings(struct admin *a, const char *path, struct config_values *values)
{
    const char *file = args_value(&a->args, "store-config");
    size_t len = strcspn(path, "/");
    int err = file ? load_properties(file, values, &a->err) : 0;
    err = err != 0 ? err : check_keys(a, file, values);
    override(values, "rsm.config.storage.root", SLICE_LIT(""));
    override(values, "rsm.config.storage.s3.bucket.name", slice_of(path, len));
    override(values, "rsm.config.key.prefix", slice_str(path + len));
    config_values_add_environment(values, environ);
    return err != 0 ? err : config_providers_resolve(values, &a->err);
}

bool backup_is_in_s3(struct admin *a)
{
    return strncmp(args_value(&a->args, "location"), S3_SCHEME, strlen(S3_SCHEME)) == 0;
}

int backup_open_location(struct admin *a, struct object_store **out)
{
    const char *location = admin_need(a, "location");
    if (!location)
        return ADMIN_USAGE;
    bool is_s3 = backup_is_in_s3(a);
    if (is_s3 ? strcspn(location + strlen(S3_SCHEME), "/") == 0 : strstr(location, "://") != NULL)
        return admin_usage(a, "the location must be a directory or " S3_SCHEME "BUCKET/PREFIX");
    if (!is_s3 && args_flag(&a->args, "store-config"))
        return admin_usage(a, "--store-config is for a location in S3");
    struct config_values values;
    config_values_init(&values);
    int err = 0;
    if (is_s3)
        err = read_s3_settings(a, location + strlen(S3_SCHEME), &values);
    else
        override(&values, "rsm.config.storage.root", slice_str(location));
    if (err == 0)
        err = store_open(&values, STORE_OWNER_TOOL, out, &a->err);
    config_values_fini(&values);
    if (err == 0 && s3_store_ignored(*out))
        (void)admin_refused(a, "warning: %s", s3_store_ignored(*out));
    if (err == 0 && is_s3) {
        s3_store_share_authorities(*out);
        *out = patient_store_open(*out, a->timeout_ms);
    }
    return err == 0 ? ADMIN_OK : admin_usage(a, "%s", a->err.text);
}

enum fit { FITS_NOT, FITS_PARTLY, FITS };

// One that is unreadable or incomplete is not passed over for that: its restore fails, and says why.
// But one that a bucket has archived must not displace a newer one, as it would for ever after.
// One that fits stays open in `kept`, which may be NULL.
static enum fit fit_of(struct admin *a, struct object_store *store, const struct snapshot_name *name,
                       bool is_newest, const json_t *topics, struct snapshot *kept)
{
    struct snapshot s;
    int err = snapshot_open(&s, store, name, &a->err);
    enum fit fit = err == LOCATION_ARCHIVED && !is_newest ? FITS_NOT : FITS;
    for (size_t i = 0; err == 0 && i < json_array_size(topics); i++)
        if (!json_object_get(s.topics, json_string_value(json_array_get(topics, i))))
            fit = FITS_NOT;
    if (json_array_size(topics) == 0 && json_array_size(json_object_get(s.head, "selection")) > 0)
        fit = FITS_NOT;
    else if (json_array_size(topics) == 0 && snapshot_is_limited(&s))
        fit = FITS_PARTLY;
    if (err == 0 && fit == FITS && kept)
        *kept = s;
    else
        snapshot_close(&s);
    return fit;
}

// The first of those that fit best.
static const struct snapshot_name *choose_snapshot(struct admin *a, struct object_store *store,
                                                   const json_t *topics, const struct snapshot_name *names,
                                                   size_t count, struct snapshot *kept)
{
    const struct snapshot_name *chosen = names;
    enum fit best = FITS_NOT;
    for (size_t i = 0; i < count && best != FITS; i++) {
        enum fit fit = fit_of(a, store, &names[i], i == 0, topics, kept);
        chosen = fit > best ? &names[i] : chosen;
        best = fit > best ? fit : best;
    }
    if (chosen != names)
        (void)admin_refused(a, "warning: this takes the snapshot %s, since those up to %s %s",
                            snapshot_label(chosen).text, snapshot_label(names).text,
                            json_array_size(topics) > 0 ? "lack a named topic"
                                                        : "have only a part of the cluster");
    return chosen;
}

static int compare_times(const void *a, const void *b)
{
    const struct snapshot_name *x = a, *y = b;
    return (x->taken < y->taken) - (x->taken > y->taken);
}

static int find_snapshots(struct admin *a, struct object_store *store, const json_t *topics,
                          struct snapshot_list *out, struct snapshot *kept)
{
    const char *at = args_value(&a->args, "at");
    time_ms limit = INT64_MAX;
    if (at && strcmp(at, "newest") != 0 && !time_text_moment(at, group_wall_ms(), &limit))
        return admin_usage(a, "--at is 'newest', " TIME_TEXT_EXAMPLES);
    int status = backup_status(a, snapshot_list(store, out, &a->err));
    if (status == ADMIN_OK && out->count == 0)
        return admin_refused(a,
                             "%s has no snapshot. If it has backups of Kraft 0.5, 'backup restore --dry-run' "
                             "without --at lists them",
                             store_location(store));
    if (status != ADMIN_OK || !at)
        return status;
    if (limit < INT64_MAX)
        qsort(out->names, out->count, sizeof *out->names, compare_times);
    const struct snapshot_name *best = out->names, *end = out->names + out->count;
    while (best < end && best->taken > limit)
        best++;
    if (best == end)
        return admin_refused(a, "no snapshot is as old as %s; the first is %s", at,
                             snapshot_label(&out->names[out->count - 1]).text);
    if (best->taken != limit)
        best = choose_snapshot(a, store, topics, best, (size_t)(end - best), kept);
    out->names[0] = *best;
    out->count = 1;
    return ADMIN_OK;
}

int backup_find_snapshots(struct admin *a, struct object_store *store, const json_t *topics,
                          struct snapshot_list *out)
{
    return find_snapshots(a, store, topics, out, NULL);
}

int backup_open_snapshot(struct admin *a, struct object_store *store, const json_t *topics,
                         struct snapshot *out)
{
    struct snapshot_list chosen = {0};
    int status = find_snapshots(a, store, topics, &chosen, out);
    if (status == ADMIN_OK && !out->head)
        status = backup_status(a, snapshot_open(out, store, chosen.names, &a->err));
    mem_free(chosen.names);
    return status;
}

#define LOCATION_OPTION                                                                                      \
    {                                                                                                        \
        "location", "PLACE", "a directory, or s3://BUCKET/PREFIX (required)"                                 \
    }
#define STORE_OPTION                                                                                         \
    {                                                                                                        \
        "store-config", "FILE",                                                                              \
            "properties with the endpoint, region and credentials of S3, as a broker has them"               \
    }

static const struct args_option create_options[] = {
    LOCATION_OPTION,
    {"topic", "NAME",
     "a topic, or a pattern such as 'orders-*'; repeatable (default: all but the internal ones)"},
    STORE_OPTION,
    {0},
};

static const struct args_option restore_options[] = {
    LOCATION_OPTION,
    {"topic", "NAME", "a topic in the backup; repeatable (default: all)"},
    {"at", "TIME",
     "the snapshot: 'newest', or the last one up to a time such as 2027-01-31T14:00Z or an age such as 2h"},
    {"as", "NAME", "name of the new topic (default: the same)"},
    {"series", "N",
     "without --at: which series of the topic, if the backup has several; 'newest' for that of each topic"},
    {"skip-snapshots", NULL, "without --at: read only the backups of Kraft 0.5"},
    {"replication-factor", "N", "replicas of each partition (default: as in the backup)"},
    {"config", "KEY=VALUE", "replaces a config of the backup; repeatable"},
    {"skip-group", "NAME", "a group whose offsets are not restored, or a pattern such as '*'; repeatable"},
    STORE_OPTION,
    {0},
};

static const struct args_option list_options[] = {LOCATION_OPTION, STORE_OPTION, {0}};

static const struct args_option verify_options[] = {
    LOCATION_OPTION,
    {"at", "TIME", "one snapshot, as for a restore (default: all)"},
    STORE_OPTION,
    {0},
};

static const struct args_option expire_options[] = {
    LOCATION_OPTION,
    {"keep-last", "N", "keep this many snapshots"},
    {"keep-within", "SECONDS", "keep those up to this age, with a unit: 36h, 30d"},
    STORE_OPTION,
    {0},
};

const struct admin_verb backup_verbs[] = {
    {{.name = "backup create",
      .positional = "LOCATION [TOPIC]...",
      .purpose = "back up the cluster as a snapshot in a directory or in S3",
      .options = create_options,
      .flags = ADMIN_CHANGES | ADMIN_TABLES | ADMIN_OFFLINE,
      .details = "It reads like a consumer, and adds only the records that the location lacks. Commits of "
                 "transactions wait for a moment, so that each is wholly inside or outside the snapshot. If "
                 "the command is interrupted, the next run goes on from its files.",
      .example =
          "kraft-admin backup create /backup\n"
          "kraft-admin backup create s3://backups/prod orders 'billing-*' --store-config s3.properties"},
     backup_create},
    {{.name = "backup restore",
      .positional = "LOCATION [TOPIC]...",
      .purpose = "restore the cluster or single topics from a backup",
      .options = restore_options,
      .flags = ADMIN_CHANGES | ADMIN_TABLES | ADMIN_OFFLINE,
      .details = "With --at, it restores that snapshot, and pauses the retention of its topics until "
                 "'kraft-admin cleanup resume'. Users, ACLs and quotas come with it unless topics are named. "
                 "Without --at, it restores all records that the location has, also deleted ones. A topic is "
                 "read-only until it is complete. If the command is interrupted, run it again. It first "
                 "checks that the files are there and fit on the disks, also in a dry run.",
      .example =
          "kraft-admin backup restore /backup --at newest\n"
          "kraft-admin backup restore /backup orders --at 2h --as orders-old --config retention.ms=-1"},
     backup_restore},
    {{.name = "backup list",
      .positional = "LOCATION",
      .purpose = "list the snapshots of a backup",
      .options = list_options,
      .flags = ADMIN_TABLES | ADMIN_OFFLINE,
      .details = "It needs no cluster. --output json also says what a snapshot lacks.",
      .example = "kraft-admin backup list /backup"},
     backup_list},
    {{.name = "backup verify",
      .positional = "LOCATION",
      .purpose = "read the files of a backup, and name any corrupt records",
      .options = verify_options,
      .flags = ADMIN_TABLES | ADMIN_OFFLINE,
      .details = "It needs no cluster, and reads a shared file once. It exits with 1 if a file is damaged or "
                 "missing.",
      .example = "kraft-admin backup verify /backup --at newest"},
     backup_verify},
    {{.name = "backup expire",
      .positional = "LOCATION",
      .purpose = "delete a backup's old snapshots, and the files that only they use",
      .options = expire_options,
      .flags = ADMIN_CHANGES | ADMIN_OFFLINE,
      .details = "It needs no cluster. A snapshot stays if either option keeps it, and so do each cluster's "
                 "newest whole one and its newest one whose run succeeded. Runs that named different topics "
                 "are counted apart. Files younger than six hours stay, and so does what a lock holds.",
      .example = "kraft-admin backup expire /backup --keep-last 168\n"
                 "kraft-admin backup expire /backup --keep-within 30d --dry-run"},
     backup_expire},
    {.run = NULL},
};
