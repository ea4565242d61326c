// SPDX-License-Identifier: Apache-2.0
// The decider's validator made from core/config.
#include "core/server/api/config/config_view.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/config/server_config.h"
#include "core/server/partition/image_configs.h"

// ---- the decider's validator ----------------------------------------------------------------------------
static bool has_kind(int8_t type)
{
    return type == CONFIG_RESOURCE_TOPIC || type == CONFIG_RESOURCE_BROKER || type == CONFIG_RESOURCE_GROUP ||
           type == CONFIG_RESOURCE_CLIENT_METRICS;
}

struct own_entries {
    const struct image_config_entry *entries; // in any order
    int32_t count;
};

static struct slice get_own(const void *data, struct slice key)
{
    const struct own_entries *own = data;
    for (int32_t i = 0; i < own->count; i++)
        if (slice_equal(own->entries[i].key, key))
            return own->entries[i].value;
    return SLICE_NULL;
}

static void info(void *data, const struct image *img, int8_t type, struct slice key,
                 const struct image_config_entry *entries, int32_t count, struct arena *arena,
                 struct controller_config_info *out)
{
    const struct server_config *config = data;
    const struct config_key *k = has_kind(type) ? config_find((enum config_kind)type, key) : NULL;
    *out = (struct controller_config_info){.known = k != NULL, .source = CONFIG_SOURCE_DEFAULT};
    if (!k)
        return;
    struct config_chain chain;
    struct config_answer answer;
    // As the controllers see it: no broker of its own, so the cluster's defaults, the file and what is built
    // in.
    chain = image_configs(img, &config->values, -1, type, SLICE_NULL);
    const struct own_entries own = {entries, count};
    chain.broker = (struct config_layer){NULL, NULL};
    chain.resource = (struct config_layer){get_own, &own};
    config_resolve(&chain, k, key, &answer);
    out->list = k->type == CONFIG_LIST;
    out->read_only = config_is_read_only(k);
    out->at_start = k->flags & CONFIG_AT_START;
    out->needs_listener = config_needs_listener(key);
    out->sensitive = config_is_sensitive(k);
    out->source = (int8_t)answer.source;
    out->value = arena_dup_slice(arena, answer.value);
}

static int validate(void *data, const struct image *img, int8_t type, struct slice name,
                    const struct image_config_entry *entries, int32_t count, struct errmsg *msg)
{
    const struct server_config *config = data;
    if (!has_kind(type))
        return err_set(msg, ERR_INVALID, "resources of type %d have no configuration that can be altered",
                       type);
    struct config_pair *pairs = mem_calloc((size_t)count + 1, sizeof *pairs);
    for (int32_t i = 0; i < count; i++)
        pairs[i] = (struct config_pair){entries[i].key, entries[i].value};
    struct config_chain chain = {.file = &config->values};
    bool cluster_default = type == CONFIG_RESOURCE_BROKER && name.len == 0;
    int err =
        config_check_resource((enum config_kind)type, cluster_default, pairs, (size_t)count, &chain, msg);
    // A topic inherits the stored defaults, which overrule this controller's file. What fits the file passes
    // too: topics were created with it, and a refusal would keep an undo or a restore from bringing them
    // back.
    if (err != 0 && type == CONFIG_RESOURCE_TOPIC) {
        chain.stored = image_configs(img, &config->values, -1, type, SLICE_NULL).stored;
        err = config_check_resource(CONFIG_KIND_TOPIC, false, pairs, (size_t)count, &chain, msg);
    }
    mem_free(pairs);
    return err;
}

static void each_key(void *data, int8_t type, void (*each)(void *to, struct slice key), void *to)
{
    if (!has_kind(type))
        return;
    for (const struct config_key *k = NULL; (k = config_key_next((enum config_kind)type, k));) {
        if (!(k->flags & CONFIG_INTERNAL))
            each(to, slice_str(k->name));
    }
}

struct config_validator *config_view_validator(const struct server_config *config)
{
    struct config_validator *v = mem_zalloc(sizeof *v);
    *v = (struct config_validator){
        .data = (void *)(uintptr_t)config, .info = info, .validate = validate, .each_key = each_key};
    return v;
}
