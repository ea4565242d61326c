// SPDX-License-Identifier: Apache-2.0
// Completes the values of options, with names from the cluster that the unfinished command line selects.
#include "tools/kraft-admin/completion.h"

#include "tools/cli/completion.h"

#include <signal.h>
#include <unistd.h>

#include "core/config/key.h"
#include "core/protocol/gen/describe_user_scram_credentials_request.h"
#include "core/protocol/gen/describe_user_scram_credentials_response.h"
#include "tools/kraft-admin/mirror/mirror.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/session/profile.h"

#define LIMIT_SECONDS 4 // the shell hangs meanwhile

static void offer_all(json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        completion_offer(names_at(names, i), "");
    json_decref(names);
}

static json_t *topics(struct admin *a)
{
    return names_known(a, NAMES_TOPIC);
}

static json_t *groups(struct admin *a)
{
    return names_known(a, NAMES_GROUP);
}

static json_t *brokers(struct admin *a)
{
    json_t *ids = json_array();
    (void)kclient_refresh(a->client, &a->err);
    for (size_t i = 0; i < a->client->brokers_count; i++)
        json_array_append_new(ids, json_sprintf("%d", a->client->brokers[i].id));
    return ids;
}

static json_t *users(struct admin *a)
{
    json_t *names = json_array();
    const struct kp_describe_user_scram_credentials_request all = {0};
    struct kp_describe_user_scram_credentials_response r;
    if (admin_call(a, KP_API_DESCRIBE_USER_SCRAM_CREDENTIALS, &all, &r) == 0)
        for (int32_t i = 0; i < r.results_count; i++)
            json_array_append_new(names, admin_text(r.results[i].user));
    return names;
}

static const struct source {
    const char *option;
    json_t *(*list)(struct admin *a);
    bool connects;
} sources[] = {{"topic", topics, true},        {"group", groups, true},
               {"share-group", groups, true},  {"broker", brokers, true},
               {"user", users, true},          {"profile", profile_names, false},
               {"mirror", mirror_names, true}, {"source-profile", profile_names, false}};

// A command that offers the names of one source.
struct listing {
    struct admin_verb verb; // must come first
    const struct source *source;
};

static int run_listing(struct admin *a)
{
    const struct source *source = ((const struct listing *)a->args.command)->source;
    if (!source->connects || !admin_connect(a, ADMIN_OPTIONAL).failed)
        offer_all(source->list(a));
    return ADMIN_OK;
}

// The kind of config whose keys an option takes; 0 if it takes none.
static enum config_kind config_kind_of(const struct args *args, const char *option)
{
    const char *command = args->command ? args->command->name : "";
    if (strncmp(command, "quotas ", strlen("quotas ")) == 0 && strcmp(option, "quota") == 0)
        return args_flag(args, "ip") || args_flag(args, "default-ip") ? CONFIG_KIND_QUOTA_IP
                                                                      : CONFIG_KIND_QUOTA_CLIENT;
    if (strncmp(command, "configs ", strlen("configs ")) != 0) {
        if (strcmp(option, "config") != 0 && strcmp(option, "delete-config") != 0)
            return 0;
        return strcmp(command, "groups alter") == 0 ? CONFIG_KIND_GROUP : CONFIG_KIND_TOPIC;
    }
    if (strcmp(option, "set") != 0 && strcmp(option, "delete") != 0 && strcmp(option, "key") != 0)
        return 0;
    if (args_flag(args, "broker") || args_flag(args, "all-brokers"))
        return CONFIG_KIND_BROKER;
    return args_flag(args, "group") ? CONFIG_KIND_GROUP : CONFIG_KIND_TOPIC;
}

static void give_up(int signal_number)
{
    _exit(0); // any other status would make the shell offer files
}

void admin_complete(const struct args *args, const struct args_option *option, const char *name)
{
    enum config_kind kind = config_kind_of(args, name);
    for (const struct config_key *k = NULL; kind && (k = config_key_next(kind, k));)
        if ((k->flags & CONFIG_OURS) || !(k->flags & CONFIG_INTERNAL))
            completion_offer(k->name, strchr(option->value, '=') ? "=" : "");
    if (strcmp(name, "compression") == 0)
        offer_all(json_pack("[sssss]", "none", "gzip", "snappy", "lz4", "zstd"));
    if (strcmp(name, "format") == 0)
        offer_all(json_pack("[sss]", "value", "key-value", "json"));
    for (const struct source *s = sources; s < sources + sizeof sources / sizeof *sources; s++) {
        if (strcmp(name, s->option) != 0)
            continue;
        struct listing listing = {{{.name = "completion", .flags = ADMIN_OFFLINE}, run_listing}, s};
        struct args line = *args;
        line.command = &listing.verb.command;
        (void)alarm(LIMIT_SECONDS);
        (void)signal(SIGALRM, give_up);
        (void)admin_run(&line);
    }
}
