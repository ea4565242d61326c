// SPDX-License-Identifier: Apache-2.0
// Explains a refusal by the authorizer: who lacks which operation, and how to find the rule.
#include "tools/kraft-admin/session/admin.h"

#include "core/base/shell_word.h"

// What a command needs on its topics and on its groups. Others need describe.
static const struct need {
    const char *verb, *topic, *group;
} needs[] = {
    {"consume", "read", "read"},
    {"produce", "write", NULL},
    {"replay", "write", NULL},
    {"topics create", "create", NULL},
    {"topics delete", "delete", NULL},
    {"topics trim", "delete", NULL},
    {"topics describe", "describe-configs", NULL},
    {"configs describe", "describe-configs", "describe-configs"},
    {"configs alter", "alter-configs", "alter-configs"},
    {"groups alter", NULL, "alter-configs"},
    {"groups reset-offsets", "read", "read"},
    {"groups delete", NULL, "delete"},
    {"groups delete-offsets", "read", "delete"},
    {"groups remove-members", NULL, "read"},
};

static const char *operation_of(const struct admin *a, bool topic)
{
    if (strcmp(a->verb, "topics alter") == 0)
        return args_flag(&a->args, "partitions") ? "alter" : "alter-configs";
    for (const struct need *n = needs; n < needs + sizeof needs / sizeof *needs; n++)
        if (strcmp(a->verb, n->verb) == 0 && (topic ? n->topic : n->group))
            return topic ? n->topic : n->group;
    return "describe";
}

// The subject of a message may go on after the name, as in "orders-0 at offset 7". Null if none was typed.
static struct slice resource_of(const struct admin *a, const char *option, struct slice subject)
{
    struct slice found = SLICE_NULL;
    int next = 0;
    for (const char *name; (name = args_each(&a->args, option, &next));) {
        size_t len = strcmp(option, "topic") == 0 ? strcspn(name, ":") : strlen(name);
        if (len <= subject.len && len >= found.len && memcmp(name, subject.data, len) == 0)
            found = slice_of(name, len);
    }
    return found;
}

// NULL if the brokers derive the user from a certificate or a token.
static const char *user_of(const struct kclient_security *s)
{
    bool has_key = config_values_get(s->values, "ssl.keystore.location").len > 0 ||
                   config_values_get(s->values, "ssl.keystore.key").len > 0;
    return s->identity || (s->tls && has_key) ? kclient_login_name(s) : "ANONYMOUS";
}

const char *admin_denial(struct admin *a, struct slice subject, int error_code)
{
    bool topic = error_code == KE_TOPIC_AUTHORIZATION_FAILED;
    if (!a->client || subject.len == 0 || (!topic && error_code != KE_GROUP_AUTHORIZATION_FAILED))
        return "";
    const char *kind = topic ? "topic" : "group", *operation = operation_of(a, topic);
    const char *user = user_of(a->client->opts.security);
    const char *who =
        user ? arena_printf(&a->arena, "User:%s", user) : "the user of this certificate or token";
    bool also_describe = strcmp(a->verb, "topics describe") == 0; // neither of the two implies the other
    return arena_printf(
        &a->arena,
        "; %s needs the operation%s %s on the %s. An administrator can see why with: kraft-admin "
        "acls explain --principal User:%s%s --operation %s --%s %s",
        who, also_describe ? "s describe and" : "", operation, kind, SHELL_WORD(user ? user : "NAME"),
        also_describe ? " --operation describe" : "", operation, kind,
        shell_word(resource_of(a, kind, subject)).text);
}
