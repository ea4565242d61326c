// SPDX-License-Identifier: Apache-2.0
// The configs and the replication factor that a restored topic gets.
#include "core/config/check.h"
#include "core/config/tier_config.h"
#include "core/controller/default_factor.h"
#include "core/metadata/min_isr.h"
#include "tools/kraft-admin/backup/restore_job.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/text/units.h"
#include "core/config/normalize.h"

static bool needs_store(const char *key)
{
    return strncmp(key, "remote.", strlen("remote.")) == 0 || strncmp(key, "local.", strlen("local.")) == 0;
}

static bool is_inherited_for_tier(const struct restore_job *j, const char *key)
{
    return needs_store(key) && !json_object_get(j->r->given, key);
}

bool restore_configs_inherit_tier(const struct restore_job *j)
{
    for (void *it = json_object_iter(j->configs); it; it = json_object_iter_next(j->configs, it))
        if (is_inherited_for_tier(j, json_object_iter_key(it)))
            return true;
    return false;
}

void restore_configs_leave_out_tier(struct restore_job *j)
{
    json_t *others = json_object();
    for (void *it = json_object_iter(j->configs); it; it = json_object_iter_next(j->configs, it))
        if (!is_inherited_for_tier(j, json_object_iter_key(it)))
            json_object_set(others, json_object_iter_key(it), json_object_iter_value(it));
    json_decref(j->configs);
    j->configs = others;
}

json_t *restore_configs_for(const struct restore *r, const struct series *s)
{
    json_t *configs = json_object();
    for (void *it = json_object_iter(s->configs); it; it = json_object_iter_next(s->configs, it)) {
        const char *key = json_object_iter_key(it);
        if (json_object_get(r->given, key))
            continue;
        if (config_find(CONFIG_KIND_TOPIC, slice_str(key)) && (r->has_tier || !needs_store(key)))
            json_object_set(configs, key, json_object_iter_value(it));
        else if (r->pass != RESTORE_SNAPSHOT) // its check has warned
            (void)admin_refused(r->a, "warning: %s: the config %s=%s is left out, since %s", s->topic, key,
                                field_text(s->configs, key),
                                needs_store(key) && !r->has_tier ? "this cluster has no tiered storage"
                                                                 : "Kraft does not know it");
    }
    json_object_update(configs, r->given);
    return configs;
}

bool restore_configs_follow_cluster(const struct restore_job *j)
{
    return j->r->replication_factor <= 0 && j->run.series->follows_cluster;
}

int16_t restore_configs_factor(const struct restore_job *j)
{
    int32_t brokers = restore_room_brokers(j->r->room);
    if (restore_configs_follow_cluster(j))
        return (int16_t)(brokers > 0 && brokers < FULL_FACTOR ? brokers : FULL_FACTOR);
    return (int16_t)(j->r->replication_factor > 0 ? j->r->replication_factor
                                                  : j->run.series->replication_factor);
}

// A minimum that went by the former factor must not be frozen. A lone node's 1 would let one of three
// replicas acknowledge alone, and a 2 would stop two replicas whenever one is down.
static bool keeps_min_isr(const struct restore_job *j, int64_t former)
{
    int32_t was = min_isr_asked(MIN_ISR_BY_FACTOR, j->run.series->replication_factor);
    int32_t now = min_isr_asked(MIN_ISR_BY_FACTOR, restore_configs_factor(j));
    bool is_outdated = former == was && (was != now || (restore_configs_follow_cluster(j) && was == 1));
    return former <= restore_configs_factor(j) && !is_outdated;
}

json_t *restore_configs_all(const struct restore_job *j, json_t *defaults)
{
    json_t *all = json_copy(j->configs);
    json_object_update_missing(all, defaults);
    return all;
}

void restore_configs_keep_defaults(const struct restore_job *j)
{
    json_t *defaults = j->run.series->defaults, *former = restore_configs_all(j, defaults);
    bool is_tiered =
        j->r->has_tier && !j->tier_refusal.text[0] && live_topic_has_flag(former, TIER_ENABLE_KEY);
    json_decref(former);
    for (void *it = json_object_iter(defaults); it; it = json_object_iter_next(defaults, it)) {
        const char *name = json_object_iter_key(it);
        const struct config_key *key = config_find(CONFIG_KIND_TOPIC, slice_str(name));
        json_t *value = json_object_iter_value(it);
        if (!key || (needs_store(name) && !is_tiered) || json_object_get(j->configs, name) ||
            json_equal(value, json_object_get(j->effective, name)))
            continue;
        bool blocks =
            strcmp(name, "min.insync.replicas") == 0 && !keeps_min_isr(j, live_topic_limit(defaults, name));
        struct errmsg why;
        if (!blocks && config_check(key, slice_str(json_string_value(value)), &why) == 0)
            json_object_set(j->configs, name, value);
    }
}

bool restore_configs_have_retention(const struct restore_job *j)
{
    json_t *all = restore_configs_all(j, j->run.series->defaults);
    bool has = live_topic_has_policy(all, "delete") &&
               (live_topic_limit(all, "retention.ms") >= 0 || live_topic_limit(all, "retention.bytes") >= 0);
    json_decref(all);
    return has;
}

// A limit that the command line sets is taken as meant.
static int refuse_limit(const struct restore_job *j, const char *key, int64_t limit, const char *fact)
{
    if (!json_object_get(j->r->given, key))
        return admin_refused(
            j->a,
            "%s: %s, so %s=%lld would delete records at once. Add -c %s=-1 to keep them all, or "
            "name the limit that you want",
            j->run.series->topic, fact, key, (long long)limit, key);
    if (j->phase != BACKUP_RESTORE_NONE || args_flag(&j->a->args, "dry-run"))
        (void)admin_refused(j->a, "warning: %s: %s, so %s=%lld deletes records at once", j->run.series->topic,
                            fact, key, (long long)limit);
    return ADMIN_OK;
}

int restore_configs_check_retention(const struct restore_job *j, const json_t *configs)
{
    const struct series *s = j->run.series;
    int64_t ms = live_topic_limit(configs, "retention.ms"),
            bytes = live_topic_limit(configs, "retention.bytes");
    int64_t age = 0, largest = 0, now = group_wall_ms();
    if (j->run.is_snapshot || !live_topic_has_policy(configs, "delete"))
        return ADMIN_OK;
    for (const struct series_partition *p = s->partitions; p < s->partitions + s->partitions_count; p++) {
        int64_t size = series_partition_bytes(p);
        age = p->oldest >= 0 && now - p->oldest > age ? now - p->oldest : age;
        largest = size > largest ? size : largest;
    }
    int by_time = ADMIN_OK, by_size = ADMIN_OK;
    if (ms >= 0 && age > ms)
        by_time =
            refuse_limit(j, "retention.ms", ms,
                         arena_printf(&j->a->arena, "its oldest record is %s old", units_period(age).text));
    if (bytes >= 0 && largest > bytes)
        by_size = refuse_limit(j, "retention.bytes", bytes,
                               arena_printf(&j->a->arena, "a partition has %s", units_bytes(largest).text));
    return by_time != ADMIN_OK ? by_time : by_size;
}

// ---- options that come too late

// The topic may have been in use since, with a retention that somebody has raised. An old command line that
// is repeated would lower it again and delete records. So a restore changes no topic that has all its
// records.
static int name_ignored_configs(struct restore_job *j)
{
    struct admin *a = j->a;
    json_t *given = j->r->given, *all = json_object();
    int status = live_topic_configs(a, &j->run.topic, NULL, all);
    for (void *it = json_object_iter(given); it && status == ADMIN_OK;
         it = json_object_iter_next(given, it)) {
        const char *name = json_object_iter_key(it), *wanted = field_text(given, name);
        const struct config_key *key = config_find(CONFIG_KIND_TOPIC, slice_str(name));
        if (key &&
            slice_equal_str(config_normalize(key, slice_str(wanted), &a->arena), field_text(all, name)))
            continue;
        (void)admin_refused(a,
                            "%s has its records already, and keeps %s=%s. To change that, run: kraft-admin "
                            "configs alter --topic %s --set '%s=%s'",
                            j->run.topic.name, name, field_text(all, name), j->run.topic.name, name, wanted);
        j->r->ignores_options = true;
    }
    json_decref(all);
    return status;
}

static int name_ignored_factor(const struct restore_job *j)
{
    struct live_topic t = {.name = j->run.topic.name};
    int err = live_topic_find(j->a, &t);
    if (err == 0 && t.replication_factor != j->r->replication_factor) {
        (void)admin_refused(j->a,
                            "%s exists already, and keeps the replication factor %d. To change that, run: "
                            "kraft-admin topics alter %s -r %lld",
                            t.name, t.replication_factor, t.name, (long long)j->r->replication_factor);
        j->r->ignores_options = true;
    }
    live_topic_fini(&t);
    return err == 0 ? ADMIN_OK : admin_failed(j->a, err);
}

void restore_configs_name_ignored(struct restore_job *j)
{
    if (j->status != ADMIN_OK || j->phase == BACKUP_RESTORE_NONE)
        return;
    arena_reset(&j->a->arena);
    if (j->phase != BACKUP_RESTORE_FILLING && json_object_size(j->r->given) > 0)
        j->status = name_ignored_configs(j);
    if (j->status == ADMIN_OK && j->r->replication_factor > 0)
        j->status = name_ignored_factor(j);
}
