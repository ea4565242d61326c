// SPDX-License-Identifier: Apache-2.0
// Turns client properties into the options of consume and produce, and names those that have no effect.
#include "core/config/check.h"
#include "tools/cli/client_properties.h"
#include "tools/kraft-admin/session/profile.h"

static const char *const security_keys[] = {"ssl.*",         "sasl.*",     "enable.ssl.*",
                                            "enable.sasl.*", "security.*", NULL};

// Those that are read, or that only describe what is detected anyway.
static const char *const security_keys_in_use[] = {"security.protocol",
                                                   "sasl.mechanism",
                                                   "sasl.mechanisms",
                                                   "sasl.jaas.config",
                                                   "sasl.username",
                                                   "sasl.password",
                                                   "sasl.login.*",
                                                   "sasl.client.callback.handler.class",
                                                   "sasl.kerberos.*",
                                                   "sasl.oauthbearer.client.*",
                                                   "sasl.oauthbearer.method",
                                                   "sasl.oauthbearer.scope",
                                                   "sasl.oauthbearer.token.endpoint.url",
                                                   "sasl.oauthbearer.jwt.retriever.class",
                                                   "ssl.keystore.*",
                                                   "ssl.truststore.*",
                                                   "ssl.key.*",
                                                   "ssl.ca.location",
                                                   "ssl.ca.pem",
                                                   "ssl.certificate.*",
                                                   "ssl.protocol",
                                                   "ssl.enabled.protocols",
                                                   "ssl.cipher.suites",
                                                   "ssl.endpoint.identification.algorithm",
                                                   "ssl.*manager.algorithm",
                                                   NULL};

// Those that are read elsewhere, and those that cannot change which records are printed or stored.
static const char *const harmless_keys[] = {"bootstrap.servers",
                                            "metadata.broker.list",
                                            "client.*",
                                            "config.providers*",
                                            "kraft.*",
                                            "*.ms",
                                            "*.bytes",
                                            "*.kbytes",
                                            "*.size",
                                            "*retries",
                                            "api.version.*",
                                            "broker.*",
                                            "buffer.memory",
                                            "debug",
                                            "log*",
                                            "max.in.flight*",
                                            "max.poll.records",
                                            "metric*",
                                            "queue*",
                                            "socket.*",
                                            "batch.*",
                                            NULL};

static void warn(struct admin *a, const struct config_entry *e)
{
    (void)admin_refused(a, "warning: the client property " SLICE_FMT " has no effect", SLICE_ARG(e->key));
}

void profile_warn_of_security_keys(struct admin *a)
{
    const struct config_values *properties = admin_properties(a);
    for (size_t i = 0; i < properties->count; i++) {
        const struct config_entry *e = properties->items[i];
        const char *key = (const char *)e->key.data;
        bool is_default = strcmp(key, "enable.ssl.certificate.verification") == 0 &&
                          text_equal_fold(config_trim(e->value), "true");
        if (e->value.len > 0 && !is_default && client_properties_match(key, security_keys) &&
            !client_properties_match(key, security_keys_in_use))
            warn(a, e);
    }
}

// Takes the next word of a list such as "a|b". NULL after the last.
static const char *next_choice(struct admin *a, const char **list)
{
    if (!*list || !**list)
        return NULL;
    size_t len = strcspn(*list, "|");
    const char *word = arena_printf(&a->arena, "%.*s", (int)len, *list);
    *list += len + ((*list)[len] == '|');
    return word;
}

// False if the row does not account for the property.
static bool apply_row(struct admin *a, const struct profile_option *row, const struct config_entry *e)
{
    if (!slice_equal_str(e->key, row->key))
        return false;
    for (const char *list = row->unless, *option = NULL; (option = next_choice(a, &list));)
        if (args_flag(&a->args, option))
            return true;
    for (const char *list = row->values, *value = NULL; (value = next_choice(a, &list));)
        if (text_equal_fold(config_trim(e->value), value))
            return !row->option || args_add(&a->args, row->option, row->value);
    return false;
}

void profile_apply(struct admin *a, const struct profile_option *table, const char *const *foreign)
{
    const struct config_values *properties = admin_properties(a);
    for (size_t i = 0; i < properties->count; i++) {
        const struct config_entry *e = properties->items[i];
        const char *key = (const char *)e->key.data;
        bool known = e->value.len == 0 || client_properties_match(key, security_keys) ||
                     client_properties_match(key, harmless_keys) || client_properties_match(key, foreign);
        for (const struct profile_option *row = table; !known && row->key; row++)
            known = apply_row(a, row, e);
        if (!known)
            warn(a, e);
    }
}
