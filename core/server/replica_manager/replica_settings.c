// SPDX-License-Identifier: Apache-2.0
// The replica manager's dynamic broker settings: throttle rates and cordoned directories.
#include "core/config/check.h"
#include "core/config/server_config.h"
#include "core/controller/moves/plan_throttle.h"
#include "core/metadata/metadata_version.h"
#include "core/recovery/generation.h"
#include "core/server/partition/image_configs.h"
#include "core/server/tier/cache/remote_cache.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_internal.h"

static const char *const rate_keys[] = {
    [THROTTLE_LEADER] = "leader.replication.throttled.rate",
    [THROTTLE_FOLLOWER] = "follower.replication.throttled.rate",
    [THROTTLE_LOG_DIRS] = "replica.alter.log.dirs.io.max.bytes.per.second",
};

static struct slice without_trailing_slashes(struct slice path)
{
    while (path.len > 1 && path.data[path.len - 1] == '/')
        path.len--;
    return path;
}

const char *replica_manager_dir_path(const struct replica_manager *m, unsigned index)
{
    const struct server_config *c = m->env->config;
    return c && c->absolute_log_dirs ? c->absolute_log_dirs[index] : m->env->settings->log_dirs[index];
}

int replica_manager_dir_named(const struct replica_manager *m, struct slice path)
{
    path = without_trailing_slashes(path);
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (slice_equal_str(path, m->env->settings->log_dirs[i]) ||
            slice_equal_str(path, replica_manager_dir_path(m, i)))
            return (int)i;
    return -1;
}

static bool lists_dir(const struct replica_manager *m, struct slice list, unsigned index)
{
    for (struct slice path; list.len > 0 && config_list_next(&list, &path);)
        if (slice_equal_str(path, "*") || replica_manager_dir_named(m, path) == (int)index)
            return true;
    return false;
}

// The autopilot's rate hides no lower one of the cluster or of the broker's file.
static int64_t resolve_rate(const struct image *image, broker_id id, struct config_chain chain,
                            const char *key)
{
    int64_t rate = config_resolve_long(&chain, CONFIG_KIND_BROKER, key);
    if (!throttle_rate_is_autopilots(image, id, key))
        return rate;
    chain.broker = (struct config_layer){0};
    int64_t standing = config_resolve_long(&chain, CONFIG_KIND_BROKER, key);
    return standing < rate ? standing : rate;
}

static void warn_of_unused_defaults(struct replica_manager *m, const struct config_chain *chain)
{
    struct arena arena;
    arena_init(&arena);
    for (const struct topic_default *d = topic_defaults; d < topic_defaults + TOPIC_DEFAULTS; d++) {
        struct config_answer a;
        config_resolve(chain, config_find(CONFIG_KIND_TOPIC, slice_str(d->topic_key)),
                       slice_str(d->topic_key), &a);
        struct default_line file = default_line_of_file(d, chain->file), applied = {0};
        if (a.source != CONFIG_SOURCE_DEFAULT)
            applied = (struct default_line){a.synonyms[0].name, a.synonyms[0].value};
        bool is_dynamic = a.source < CONFIG_SOURCE_FILE;
        if (default_lines_agree(d, file, applied) || (is_dynamic && slice_is_null(file.key)))
            continue;
        log_warn(m->env->log, "config",
                 is_dynamic ? "a dynamic config hides a default of this broker's file"
                            : "the cluster's default applies until the files of all brokers are changed",
                 "applies=\"%s\" file=\"%s\"", default_line_text(d, applied, &arena),
                 default_line_text(d, file, &arena));
    }
    arena_fini(&arena);
}

void replica_read_settings(struct replica_manager *m, const struct image *image)
{
    const struct broker_settings *s = m->env->settings;
    struct config_chain chain = image_configs(image, s->config, s->id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    if (!m->seen_image)
        warn_of_unused_defaults(m, &chain);
    for (unsigned i = 0; i < sizeof rate_keys / sizeof *rate_keys; i++)
        throttle_set_rate(&m->env->throttles[i], resolve_rate(image, s->id, chain, rate_keys[i]));
    struct plan plan = plan_read(image);
    throttle_set_rate(&m->env->throttles[THROTTLE_PLAN_LEADER], throttle_rate_of_plan(&plan));
    throttle_set_rate(&m->env->throttles[THROTTLE_PLAN_FOLLOWER], throttle_rate_of_plan(&plan));
    replica_aside_set_limit(m, config_resolve_long(&chain, CONFIG_KIND_BROKER, "kraft.log.cutoff.max.bytes"));
    remote_cache_configure(m->env->remote, &chain);
    atomic_store(&m->env->generation, generation_of(image));
    bool supported = image_metadata_version(image) >= METADATA_VERSION_CORDONED;
    struct slice cordoned = config_resolve_text(&chain, CONFIG_KIND_BROKER, "cordoned.log.dirs");
    for (unsigned i = 0; i < m->dirs_count; i++)
        atomic_store(&m->dirs[i].cordoned, supported && lists_dir(m, cordoned, i));
}

bool replica_manager_dir_is_cordoned(const struct replica_manager *m, unsigned index)
{
    return atomic_load(&m->dirs[index].cordoned);
}
