// SPDX-License-Identifier: Apache-2.0
// The logs that a start has found on the disks: a replica claims its own, and the rest become strays.
#include <stdio.h>
#include "core/base/hex.h"
#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/server/replica_manager/replica_applying.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/undo/replica_removed.h"
#include "storage/aside/log_aside.h"

void replica_random_hex(struct replica_manager *m, char out[33])
{
    uint8_t bytes[16];
    node_random(m->env->node, bytes, sizeof bytes);
    (void)hex_encode(slice_of(bytes, sizeof bytes), out);
}

bool replica_accepts_older_metadata(const struct replica_manager *m)
{
    return config_resolve_bool(&(struct config_chain){.file = m->env->settings->config}, CONFIG_KIND_BROKER,
                               "kraft.metadata.accept.older");
}

// Puts a log that nobody claims aside.
static void keep_aside(struct replica_manager *m, struct stored_log *s)
{
    char hex[33];
    replica_removed_keep_stored(m->env, s->log);
    replica_random_hex(m, hex);
    if (plog_adoption(s->log).kind == PLOG_COPIED_IN || replica_accepts_older_metadata(m)) {
        memcpy(hex, STRAY_KEPT_PREFIX, sizeof STRAY_KEPT_PREFIX - 1);
    }
    (void)atomic_fetch_sub(&m->dirs[s->dir].partitions, 1);
    (void)plog_set_stray(s->log, hex, NULL);
    replica_aside_changed(m);
    mem_free(s->name);
    mem_free(s);
}

// Moves the log in the directory that the image names to the front of the logs of one name.
static struct stored_log *wanted_first(struct replica_manager *m, struct stored_log *list, struct uuid wanted)
{
    for (struct stored_log **at = &list; *at != NULL; at = &(*at)->twin) {
        struct stored_log *s = *at;
        if (uuid_equal(m->dirs[s->dir].id, wanted)) {
            *at = s->twin;
            s->twin = list;
            return s;
        }
    }
    return list;
}

static bool is_of_topic(struct replica_manager *m, struct stored_log *s, struct uuid topic)
{
    struct errmsg why = {""};
    // What a crash left without partition.metadata was never flushed, and may be of a topic that is no more.
    bool copied = plog_adoption(s->log).kind == PLOG_COPIED_IN;
    bool unknown = uuid_is_zero(plog_topic_id(s->log)) && plog_end_offset(s->log) > 0 && !copied;
    if (unknown)
        (void)err_set(&why, ERR_NOTFOUND, "partition.metadata is missing, so its topic is not known");
    if (!unknown && plog_set_topic_id(s->log, topic, &why) == 0) {
        if (!copied && plog_adoption(s->log).kind == PLOG_COPIED_IN) {
            plog_adoption_save(s->log);
            partition_log_adoption(m->env->log, s->log);
        }
        return true;
    }
    log_write(m->env->log, copied ? LOG_LEVEL_ERROR : LOG_LEVEL_WARN, "log",
              "log belongs to an older topic of this name and was set aside",
              "log=%s reason=%s. " RESTORE_ADVICE, s->name, why.text);
    return false;
}

bool replica_is_stored(const struct replica_manager *m, const struct delta_partition *d)
{
    char key[300];
    (void)snprintf(key, sizeof key, SLICE_FMT "-%d", SLICE_ARG(topic_name(d->topic)), d->index);
    const struct stored_log *s = hmap_get(&m->stored, slice_str(key));
    while (s != NULL && !uuid_equal(plog_topic_id(s->log), topic_id(d->topic)))
        s = s->twin;
    return s != NULL;
}

// A topic may have been deleted and created again while the broker was away, so a directory's name does not
// prove that its records are this topic's. Only the topic id does; a log without one is taken only if it is
// empty or was copied in. A crash during a move between directories can also leave two logs, of which the one
// in `wanted` counts. Nothing is deleted: the others become strays.
struct partition_log *replica_claim_stored(struct replica_manager *m, const struct delta_partition *d,
                                           const char *name, struct uuid wanted, struct topic_rules *rules)
{
    char key[300];
    (void)snprintf(key, sizeof key, "%s-%d", name, d->index);
    struct stored_log *first = wanted_first(m, hmap_remove(&m->stored, slice_str(key)), wanted);
    struct partition_log *log = NULL;
    for (struct stored_log *s = first, *next; s != NULL; s = next) {
        next = s->twin;
        if (log != NULL) {
            log_warn(m->env->log, "log", "log also exists in another directory; this copy was set aside",
                     "log=%s dir=%s", key, log_dir_path(m->dirs[s->dir].dir));
            keep_aside(m, s);
        } else if (is_of_topic(m, s, topic_id(d->topic))) {
            log = s->log;
            plog_set_config(log, rules->log);
            mem_free(s->name);
            mem_free(s);
        } else {
            keep_aside(m, s);
        }
    }
    return log;
}

void replica_retire_strays(struct replica_manager *m)
{
    size_t at = 0;
    const struct hmap_slot *slot;
    while ((slot = hmap_next(&m->stored, &at)) != NULL) {
        for (struct stored_log *s = slot->value, *next; s != NULL; s = next) {
            next = s->twin;
            log_warn(m->env->log, "log", "log is not in the cluster's metadata and was set aside as stray",
                     "log=%s dir=%s", s->name, log_dir_path(m->dirs[s->dir].dir));
            keep_aside(m, s);
        }
    }
    hmap_clear(&m->stored);
}
