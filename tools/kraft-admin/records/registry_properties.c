// SPDX-License-Identifier: Apache-2.0
// Reads a registry's address, login, TLS stores and retries from the keys of Confluent's clients.
#include "tools/kraft-admin/records/registry_properties.h"

#include <stdlib.h>

#include "core/config/check.h"
#include "core/security/jaas.h"
#include "net/schema_registry.h"
#include "tools/cli/client_properties.h"

#define PREFIX "schema.registry."
#define RETRIES_MAX 1000
#define PAUSE_MS_MAX 3600000

// Eight seconds of pauses, well within the session timeout of a group.
static const struct registry_retries default_retries = {.count = 5, .first_ms = 250, .limit_ms = 20000};

// Those with the prefix, and the keys that Confluent's clients also take without it. The prefix wins.
static void collect_settings(const struct config_values *properties, struct config_values *out)
{
    static const char *const bare_keys[] = {"basic.auth.*", "bearer.auth.*", "max.retries", "retries.*",
                                            NULL};
    const size_t len = strlen(PREFIX);
    for (size_t i = 0; i < properties->count; i++) {
        const struct config_entry *e = properties->items[i];
        const char *key = (const char *)e->key.data;
        if (strncmp(key, PREFIX, len) == 0)
            config_values_set(out, slice_str(key + len), config_trim(e->value), e->origin, e->line);
        else if (client_properties_match(key, bare_keys) && config_values_get(out, key).len == 0)
            config_values_set(out, e->key, config_trim(e->value), e->origin, e->line);
    }
}

static int inherit_sasl_login(struct admin *a, struct config_values *settings)
{
    struct slice text = config_values_get(admin_properties(a), "sasl.jaas.config");
    struct jaas_entry *entry = NULL;
    if (text.len == 0 || jaas_parse(text, &a->arena, &entry, &a->err) != 0 ||
        !jaas_option(entry, "username") || !jaas_option(entry, "password"))
        return admin_usage(a,
                           "basic.auth.credentials.source=SASL_INHERIT needs a SASL user name and password");
    const char *login =
        arena_printf(&a->arena, "%s:%s", jaas_option(entry, "username"), jaas_option(entry, "password"));
    config_values_set(settings, SLICE_LIT("basic.auth.user.info"), slice_str(login), CONFIG_FROM_FILE, 0);
    return ADMIN_OK;
}

static int choose_login(struct admin *a, struct config_values *settings)
{
    struct slice basic = config_values_get(settings, "basic.auth.credentials.source");
    struct slice bearer = config_values_get(settings, "bearer.auth.credentials.source");
    if (bearer.len > 0 && !text_equal_fold(bearer, "STATIC_TOKEN"))
        (void)admin_refused(a, "warning: the client property bearer.auth.credentials.source has no effect: "
                               "only STATIC_TOKEN is supported, with bearer.auth.token");
    if (text_equal_fold(basic, "SASL_INHERIT"))
        return inherit_sasl_login(a, settings);
    if (basic.len > 0 && !text_equal_fold(basic, "USER_INFO") && !text_equal_fold(basic, "URL"))
        (void)admin_refused(a, "warning: the client property basic.auth.credentials.source has no effect: "
                               "only USER_INFO, URL and SASL_INHERIT are supported");
    return ADMIN_OK;
}

// Leaves *out alone if the key is not set.
static bool read_number(struct admin *a, const struct config_values *settings, const char *key, uint32_t max,
                        uint32_t *out)
{
    struct slice text = config_values_get(settings, key);
    if (text.len == 0)
        return true;
    char *end = NULL;
    long long number = strtoll((const char *)text.data, &end, 10);
    if (*end || number < 0 || number > max) {
        (void)admin_usage(a, "the client property %s must be a number from 0 to %u", key, max);
        return false;
    }
    *out = (uint32_t)number;
    return true;
}

static int create(struct admin *a, struct slice urls, struct config_values *settings, struct registry **out)
{
    struct registry_retries retries = default_retries;
    if (!read_number(a, settings, "max.retries", RETRIES_MAX, &retries.count) ||
        !read_number(a, settings, "retries.wait.ms", PAUSE_MS_MAX, &retries.first_ms) ||
        !read_number(a, settings, "retries.max.wait.ms", PAUSE_MS_MAX, &retries.limit_ms))
        return ADMIN_USAGE;
    int status = choose_login(a, settings);
    if (status)
        return status;
    if (client_properties_translate(settings, NULL, &a->err) != 0)
        return admin_usage(a, PREFIX "%s", a->err.text);
    if (registry_create(&registry_over_http, urls, settings, "", out, &a->err) != 0)
        return admin_usage(a, "%s: %s",
                           args_flag(&a->args, "schema-registry") ? "--schema-registry" : PREFIX "url",
                           a->err.text);
    registry_set_retries(*out, retries);
    return ADMIN_OK;
}

int registry_properties_open(struct admin *a, bool decodes, struct registry **out)
{
    const char *option = args_value(&a->args, "schema-registry");
    struct slice urls =
        option ? slice_str(option) : config_trim(config_values_get(admin_properties(a), PREFIX "url"));
    if (option ? strcmp(option, "none") == 0 : urls.len == 0)
        return ADMIN_OK;
    if (!option && !decodes) {
        (void)admin_refused(
            a, "warning: the client property " PREFIX
               "url has no effect without --decode or --filter; --schema-registry none silences this");
        return ADMIN_OK;
    }
    struct config_values settings;
    config_values_init(&settings);
    collect_settings(admin_properties(a), &settings);
    int status = create(a, urls, &settings, out);
    config_values_fini(&settings);
    return status;
}
