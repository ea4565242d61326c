// SPDX-License-Identifier: Apache-2.0
// Chooses the cluster and the client properties; kraft-admin profiles list.
//
// A profile is a file of client properties in the user's configuration directory. Once one is chosen, the
// variables that name a cluster are ignored: its login must not go to whichever cluster they point at.
#include "tools/kraft-admin/profile.h"

#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/config/check.h"
#include "tools/cli/client_properties.h"

#define DEFAULT_PROFILE "default"
#define DEFAULT_SERVER "localhost:9092"

static const char *const extensions[] = {".conf", ".properties"};
#define EXTENSIONS (sizeof extensions / sizeof *extensions)

static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

static const char *directory(struct admin *a)
{
    const char *base = variable("XDG_CONFIG_HOME"), *home = variable("HOME");
    return base ? arena_printf(&a->arena, "%s/kraft", base)
                : arena_printf(&a->arena, "%s/.config/kraft", home ? home : "");
}

static const char *find_file(struct admin *a, const char *name)
{
    for (size_t i = 0; i < EXTENSIONS && *name && !strchr(name, '/'); i++) {
        const char *path = arena_printf(&a->arena, "%s/%s%s", directory(a), name, extensions[i]);
        if (access(path, F_OK) == 0)
            return path;
    }
    return NULL;
}

// NULL if no profile applies.
static const char *chosen_profile(struct admin *a)
{
    const struct args *args = &a->args;
    if (args_flag(args, "profile") || args_flag(args, "command-config"))
        return args_value(args, "profile");
    if (variable("KRAFT_PROFILE"))
        return variable("KRAFT_PROFILE");
    bool named = args_flag(args, "bootstrap-server") || getenv("KRAFT_BOOTSTRAP_SERVER") ||
                 variable("KRAFT_COMMAND_CONFIG");
    return !named && find_file(a, DEFAULT_PROFILE) ? DEFAULT_PROFILE : NULL;
}

static const char *servers_in(struct admin *a, const struct config_values *values)
{
    struct slice list = config_trim(config_values_get(values, "bootstrap.servers"));
    return list.len > 0 ? arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(list)) : NULL;
}

static const char *resolve_named(struct admin *a, const char *name, struct config_values *values)
{
    const char *path = find_file(a, name), *servers = args_value(&a->args, "bootstrap-server");
    if (args_flag(&a->args, "command-config"))
        (void)err_set(&a->err, ERR_INVALID, "give either --profile or --command-config");
    else if (!path)
        (void)err_set(&a->err, ERR_INVALID, "there is no profile %s: put client properties into %s/NAME.conf",
                      name, directory(a));
    else if (client_properties_load(path, values, &a->err) != 0)
        return NULL;
    else if (servers || (servers = servers_in(a, values)))
        return servers;
    else
        (void)err_set(&a->err, ERR_INVALID, "%s does not set bootstrap.servers", path);
    return NULL;
}

const char *profile_resolve(struct admin *a, struct config_values *values)
{
    const char *name = chosen_profile(a);
    if (name)
        return resolve_named(a, name, values);
    const char *path = args_value(&a->args, "command-config");
    path = path ? path : getenv("KRAFT_COMMAND_CONFIG");
    if (path && *path && client_properties_load(path, values, &a->err) != 0)
        return NULL;
    const char *servers = args_value(&a->args, "bootstrap-server");
    servers = servers ? servers : getenv("KRAFT_BOOTSTRAP_SERVER");
    servers = servers ? servers : servers_in(a, values);
    return servers ? servers : DEFAULT_SERVER;
}

// The profile that a directory entry holds; NULL if it is none, or if a file of the same name hides it.
static const char *profile_of(struct admin *a, const char *file)
{
    const char *dot = strrchr(file, '.');
    const char *name = arena_printf(&a->arena, "%.*s", dot ? (int)(dot - file) : 0, file);
    const char *path = find_file(a, name);
    return path && strcmp(strrchr(path, '/') + 1, file) == 0 ? name : NULL;
}

static json_t *profile_json(struct admin *a, const char *name)
{
    const char *path = find_file(a, name), *chosen = chosen_profile(a);
    struct config_values values;
    config_values_init(&values);
    if (path && client_properties_load(path, &values, &a->err) != 0)
        (void)admin_refused(a, "warning: %s", a->err.text);
    json_t *row = json_pack("{s:o, s:b, s:o, s:o, s:o}", "profile", admin_text(slice_str(name)), "current",
                            chosen && strcmp(chosen, name) == 0, "bootstrap_servers",
                            admin_text(slice_str(servers_in(a, &values))), "security_protocol",
                            admin_text(config_values_get(&values, "security.protocol")), "file",
                            admin_text(slice_str(path)));
    config_values_fini(&values);
    return row;
}

static int profiles_list(struct admin *a)
{
    const struct view view = {
        .empty = arena_printf(&a->arena,
                              "There are no profiles. To add one, put client properties into %s/NAME.conf.",
                              directory(a)),
        .columns = {{"PROFILE", "{profile}{current? *:}"},
                    {"SERVERS", "{bootstrap_servers|-}"},
                    {"PROTOCOL", "{security_protocol|PLAINTEXT}"},
                    {"FILE", "{file}"}}};
    struct dirent **entries = NULL;
    int count = scandir(directory(a), &entries, NULL, alphasort);
    json_t *rows = json_array();
    for (int i = 0; i < count; i++) {
        const char *name = profile_of(a, entries[i]->d_name);
        if (name)
            json_array_append_new(rows, profile_json(a, name));
        free(entries[i]);
    }
    free(entries);
    return admin_print(a, rows, &view);
}

const struct admin_verb profiles_verbs[] = {
    {{.name = "profiles list",
      .purpose = "list the clusters that --profile can name",
      .flags = ADMIN_OFFLINE,
      .details =
          "A profile is a file of Java or librdkafka client properties, ~/.config/kraft/NAME.conf. The "
          "profile named default applies when nothing else names a cluster.",
      .example = "kraft-admin profiles list"},
     profiles_list},
    {.run = NULL},
};
