// SPDX-License-Identifier: Apache-2.0
// kraft-admin backup: its commands, and the store that their location names.
#include <sys/random.h>
#include <unistd.h>

#include "core/base/assert.h"
#include "net/s3/s3_store.h"
#include "net/store_open.h"
#include "tools/cli/load_config.h"
#include "tools/kraft-admin/backup/backup.h"

#define S3_SCHEME "s3://"

void backup_random(void *bytes, size_t len)
{
    ssize_t got = getrandom(bytes, len, 0);
    MUST(got == (ssize_t)len);
}

static void override(struct config_values *values, const char *key, struct slice value)
{
    config_values_set(values, slice_str(key), value, CONFIG_FROM_OVERRIDE, 0);
}

// The location replaces that of the file, which may be a broker's.
static int read_s3_settings(struct admin *a, const char *path, struct config_values *values)
{
    const char *file = args_value(&a->args, "store-config");
    size_t len = strcspn(path, "/");
    int err = file ? load_properties(file, values, &a->err) : 0;
    override(values, "rsm.config.storage.root", SLICE_LIT(""));
    override(values, "rsm.config.storage.s3.bucket.name", slice_of(path, len));
    override(values, "rsm.config.key.prefix", slice_str(path + len));
    config_values_add_environment(values, environ);
    return err != 0 ? err : config_providers_resolve(values, &a->err);
}

int backup_open_location(struct admin *a, struct object_store **out)
{
    const char *location = admin_need(a, "location");
    if (!location)
        return ADMIN_USAGE;
    bool is_s3 = strncmp(location, S3_SCHEME, strlen(S3_SCHEME)) == 0;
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
    uint32_t owner; // of its own, since a directory store deletes the staged files of its owner's other runs
    backup_random(&owner, sizeof owner);
    if (err == 0)
        err = store_open(&values, STORE_OWNER_TOOL - 1 - (node_id)(owner >> 2), out, &a->err);
    config_values_fini(&values);
    if (err == 0 && s3_store_ignored(*out))
        (void)admin_refused(a, "warning: %s", s3_store_ignored(*out));
    return err == 0 ? ADMIN_OK : admin_usage(a, "%s", a->err.text);
}

int backup_refusal(struct admin *a, const char *subject, int error, struct slice message)
{
    if (error != KE_TOPIC_AUTHORIZATION_FAILED && error != KE_GROUP_AUTHORIZATION_FAILED &&
        error != KE_CLUSTER_AUTHORIZATION_FAILED)
        return admin_refusal(a, slice_str(subject), error, message);
    return admin_refused(
        a, "%s: %s: %s", subject, kafka_error_name(error),
        strcmp(a->verb, "backup create") == 0
            ? "a backup needs read and describe-configs on the topic"
            : "a restore needs alter on the cluster; create, write, read and describe-configs "
              "on the topic; and read on its groups");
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
    {"as", "NAME", "name of the new topic (default: the same)"},
    {"series", "N", "which series of the topic, if the backup has several"},
    {"replication-factor", "N", "replicas of each partition (default: as in the backup)"},
    {"config", "KEY=VALUE", "replaces a config of the backup; repeatable"},
    {"skip-group", "NAME", "a group whose offsets are not restored, or a pattern such as '*'; repeatable"},
    {"dry-run", NULL, "only show what the backup has, and whether it can be restored"},
    STORE_OPTION,
    {0},
};

const struct admin_verb backup_verbs[] = {
    {{.name = "backup create",
      .positional = "LOCATION [TOPIC]...",
      .purpose = "copy records, configs and groups' offsets to a directory or S3",
      .options = create_options,
      .flags = ADMIN_OFFLINE,
      .details = "It reads like a consumer, and adds only what the location lacks. It never deletes records "
                 "there: a topic that no longer continues its backup begins a new series beside the old one.",
      .example =
          "kraft-admin backup create /backup\n"
          "kraft-admin backup create s3://backups/prod orders 'billing-*' --store-config s3.properties"},
     backup_create},
    {{.name = "backup restore",
      .positional = "LOCATION [TOPIC]...",
      .purpose = "create topics from a backup, with their offsets, configs and groups' offsets",
      .options = restore_options,
      .flags = ADMIN_OFFLINE,
      .details = "A topic is read-only until it is complete. If the command is interrupted, run it again.",
      .example = "kraft-admin backup restore /backup --dry-run\n"
                 "kraft-admin backup restore /backup orders --as orders-old --config retention.ms=-1"},
     backup_restore},
    {.run = NULL},
};
