// SPDX-License-Identifier: Apache-2.0
// Chooses the cluster and the client properties; kraft-admin profiles list and create.
//
// A profile is a file of client properties in the user's configuration directory. Once one is chosen, the
// variables that name a cluster are ignored: its login must not go to whichever cluster they point at.
#include "tools/kraft-admin/session/profile.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/spelling.h"
#include "core/config/check.h"
#include "tools/cli/client_properties.h"
#include "tools/cli/load_config.h"
#include "tools/kraft-admin/session/dry_run.h"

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

static const char *advice_for(struct admin *a, const char *missing)
{
    json_t *names = profile_names(a);
    struct spelling nearest = {.typed = slice_str(missing)};
    for (size_t i = 0; i < json_array_size(names); i++)
        (void)spelling_offer(&nearest, json_string_value(json_array_get(names, i)));
    const char *advice =
        nearest.best
            ? arena_printf(&a->arena, "; did you mean %s?", nearest.best)
            : arena_printf(&a->arena, ": 'kraft-admin profiles create' adds one to %s", directory(a));
    json_decref(names);
    return advice;
}

static const char *resolve_named(struct admin *a, const char *name, struct config_values *values,
                                 struct settings_review *review)
{
    const char *path = find_file(a, name), *servers = args_value(&a->args, "bootstrap-server");
    if (args_flag(&a->args, "command-config"))
        (void)err_set(&a->err, ERR_INVALID, "give either --profile or --command-config");
    else if (!path)
        (void)err_set(&a->err, ERR_INVALID, "there is no profile %s%s", name, advice_for(a, name));
    else if (client_properties_load(path, values, review, &a->err) != 0)
        return NULL;
    else if (servers || (servers = servers_in(a, values)))
        return servers;
    else
        (void)err_set(&a->err, ERR_INVALID, "%s does not set bootstrap.servers", path);
    return NULL;
}

const char *profile_resolve(struct admin *a, struct config_values *values, struct settings_review *review)
{
    const char *name = chosen_profile(a);
    if (name)
        return resolve_named(a, name, values, review);
    const char *path = args_value(&a->args, "command-config");
    path = path ? path : getenv("KRAFT_COMMAND_CONFIG");
    if (path && *path && client_properties_load(path, values, review, &a->err) != 0)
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

json_t *profile_names(struct admin *a)
{
    struct dirent **entries = NULL;
    int count = scandir(directory(a), &entries, NULL, alphasort);
    json_t *names = json_array();
    for (int i = 0; i < count; i++) {
        const char *name = profile_of(a, entries[i]->d_name);
        if (name)
            json_array_append_new(names, admin_text(slice_str(name)));
        free(entries[i]);
    }
    free(entries);
    return names;
}

static json_t *profile_json(struct admin *a, const char *name)
{
    const char *path = find_file(a, name), *chosen = chosen_profile(a);
    struct config_values values;
    config_values_init(&values);
    if (path && client_properties_load(path, &values, NULL, &a->err) != 0)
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
                    {TABLE_VITAL "SERVERS", "{bootstrap_servers|-}"},
                    {"PROTOCOL", "{security_protocol|PLAINTEXT}"},
                    {"FILE", "{file}"}}};
    json_t *names = profile_names(a), *rows = json_array();
    for (size_t i = 0; i < json_array_size(names); i++)
        json_array_append_new(rows, profile_json(a, json_string_value(json_array_get(names, i))));
    json_decref(names);
    return admin_print(a, rows, &view);
}

// ---- create

// The file of --command-config, then a line for each --set and for --bootstrap-server.
static int compose(struct admin *a, struct strbuf *text)
{
    const char *file = args_value(&a->args, "command-config"),
               *servers = args_value(&a->args, "bootstrap-server");
    if (file && load_text_file(file, text, &a->err) != 0)
        return admin_usage(a, "%s", a->err.text);
    if (text->len > 0 && text->data[text->len - 1] != '\n')
        strbuf_add_char(text, '\n');
    int next = 0;
    for (const char *line; (line = args_each(&a->args, "set", &next));) {
        if (!strchr(line, '=') || strpbrk(line, "\r\n"))
            return admin_usage(a, "--set is KEY=VALUE, on one line");
        strbuf_printf(text, "%s\n", line);
    }
    if (servers)
        strbuf_printf(text, "bootstrap.servers=%s\n", servers);
    return ADMIN_OK;
}

static int check_file(struct admin *a, const char *path)
{
    struct config_values values;
    config_values_init(&values);
    struct settings_review review = {.arena = &a->arena};
    int status = client_properties_load(path, &values, &review, &a->err) == 0
                     ? ADMIN_OK
                     : admin_usage(a, "%s", a->err.text);
    profile_warn(a, &review);
    if (status == ADMIN_OK && !servers_in(a, &values))
        status = admin_usage(a, "name the cluster with --bootstrap-server");
    config_values_fini(&values);
    return status;
}

static int check_in_memory(struct admin *a, const struct strbuf *text)
{
    int fd = memfd_create("profile", MFD_CLOEXEC);
    int status = fd >= 0 && pwrite(fd, strbuf_text(text), text->len, 0) == (ssize_t)text->len
                     ? check_file(a, arena_printf(&a->arena, "/proc/self/fd/%d", fd))
                     : admin_refused(a, "the profile cannot be checked: %s", strerror(errno));
    if (fd >= 0)
        (void)close(fd);
    return status;
}

static int store(struct admin *a, const char *path, const struct strbuf *text)
{
    char *folder = arena_printf(&a->arena, "%s", path);
    for (char *slash = folder; (slash = strchr(slash + 1, '/')); *slash = '/') {
        *slash = '\0';
        (void)mkdir(folder, 0700);
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return admin_refused(a, "%s cannot be created: %s", path, strerror(errno));
    errno = ENOSPC; // for a short write
    int status = write(fd, strbuf_text(text), text->len) == (ssize_t)text->len && fsync(fd) == 0
                     ? ADMIN_OK
                     : admin_refused(a, "%s cannot be written: %s", path, strerror(errno));
    (void)close(fd);
    if (status == ADMIN_OK)
        status = check_file(a, path);
    if (status != ADMIN_OK)
        (void)unlink(path);
    return status;
}

static int profiles_create(struct admin *a)
{
    static const struct view view = {.line = "created profile {profile} in {file}"};
    const char *name = admin_need(a, "name");
    if (!name)
        return ADMIN_USAGE;
    if (strchr(name, '/') || *name == '.')
        return admin_usage(a, "a profile's name cannot contain a slash or begin with a dot");
    if (find_file(a, name))
        return admin_refused(a, "profile %s exists; edit or remove %s", name, find_file(a, name));
    struct strbuf text = {0};
    int status = compose(a, &text);
    const char *path = arena_printf(&a->arena, "%s/%s%s", directory(a), name, extensions[0]);
    if (status == ADMIN_OK)
        status = admin_is_dry(a) ? check_in_memory(a, &text) : store(a, path, &text);
    strbuf_fini(&text);
    if (status == ADMIN_OK && admin_is_dry(a))
        return dry_run_would(a, "create profile %s in %s", name, path);
    return status ? status : admin_print(a, profile_json(a, name), &view);
}

static const struct args_option create_options[] = {
    {"name", "NAME",
     "the profile (required); the one named default applies when nothing else names a cluster"},
    {"set", "KEY=VALUE", "a line of client properties; repeatable"},
    {0},
};

const struct admin_verb profiles_verbs[] = {
    {{.name = "profiles create",
      .positional = "NAME",
      .purpose = "save a cluster's address and login under a name",
      .options = create_options,
      .flags = ADMIN_CHANGES | ADMIN_OFFLINE,
      .details =
          "The profile gets the lines of --command-config, then those of --set and --bootstrap-server. "
          "Only its owner can read it. Pass passwords in the file, because others can see a command line.",
      .example = "kraft-admin profiles create prod -b kafka-1:9093 -F client.properties"},
     profiles_create},
    {{.name = "profiles list",
      .purpose = "list the clusters that --profile can name",
      .flags = ADMIN_TABLES | ADMIN_OFFLINE,
      .details =
          "A profile is a file of Java or librdkafka client properties, ~/.config/kraft/NAME.conf. The "
          "profile named default applies when nothing else names a cluster.",
      .example = "kraft-admin profiles list"},
     profiles_list},
    {.run = NULL},
};
