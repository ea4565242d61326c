// SPDX-License-Identifier: Apache-2.0
// kraft-format adopt: checks a stopped Apache Kafka node's configuration and directories, and converts what
// Kraft cannot read.
#include "tools/kraft-format/adopt.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "core/base/shell_word.h"
#include "core/base/unit_text.h"
#include "storage/format/checkpoint.h"
#include "storage/format/meta_properties.h"
#include "tools/cli/load_config.h"
#include "tools/kraft-format/command.h"
#include "tools/migration/config_review.h"

#define SEGMENT_BYTES (1U << 30) // Kafka's default
#define INDEX_INTERVAL_BYTES 4096
#define PROGRESS_SECONDS 2
#define SERVER_NAME "kraft-server"

static const struct finding_kind refused = {FINDING_BLOCKER, "invalid-config", NULL};
static const struct finding_kind unchecked = {
    FINDING_WARNING, "unchecked", "Run kraft-server --check-config on the file before you stop Kafka."};
static const struct finding_kind wrong_user = {
    FINDING_BLOCKER, "wrong-user",
    "Run this command as that user, or the server could not write the new files."};

// ---- progress
struct progress {
    const char *purpose; // "reading"
    uint64_t bytes, total;
    time_t due; // of the next line
};

static time_t now_seconds(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return now.tv_sec;
}

static void begin_cb(void *data, const char *purpose, uint64_t bytes)
{
    *(struct progress *)data = (struct progress){purpose, 0, bytes, now_seconds() + PROGRESS_SECONDS};
}

static void progress_cb(void *data, uint64_t bytes)
{
    struct progress *p = data;
    p->bytes += bytes;
    p->total = p->total < p->bytes ? p->bytes : p->total;
    if (p->total == 0 || now_seconds() < p->due)
        return;
    p->due = now_seconds() + PROGRESS_SECONDS;
    (void)fprintf(stderr, "%s: %s of %s (%.0f%%)\n", p->purpose, units_bytes((int64_t)p->bytes).text,
                  units_bytes((int64_t)p->total).text, 100.0 * (double)p->bytes / (double)p->total);
}

// ---- files
static int inherit(const char *segment, const char *path)
{
    struct stat st;
    if (stat(segment, &st) != 0)
        return err_from_errno(errno);
    (void)chmod(path, st.st_mode & (S_IRWXU | S_IRWXG)); // some file systems have no modes
    struct timespec times[2] = {st.st_atim, st.st_mtim};
    return utimensat(AT_FDCWD, path, times, 0) == 0 ? 0 : err_from_errno(errno);
}

// Root may have formatted the directory, but the checkpoint belongs to whoever ran the node last.
static uid_t owner_of(const char *dir, struct arena *arena)
{
    static const char *const names[] = {CHECKPOINT_RECOVERY_POINT, META_PROPERTIES_NAME};
    struct stat st;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (stat(arena_printf(arena, "%s/%s", dir, names[i]), &st) == 0)
            return st.st_uid;
    return 0;
}

// Returns false if files that root creates would be of no use to the node.
static bool check_user(const struct server_config *c, struct findings *f)
{
    bool usable = true;
    for (uint32_t i = 0; geteuid() == 0 && i <= c->log_dirs_count; i++) {
        const char *dir = i < c->log_dirs_count ? c->log_dirs[i] : c->metadata_log_dir;
        uid_t owner = owner_of(dir, &f->arena);
        if (owner != 0)
            findings_add(f, &wrong_user, dir, "The files belong to user %u, not to root", (unsigned)owner);
        usable = usable && owner == 0;
    }
    return usable;
}

// ---- the configuration
static int read_values(const struct format_options *o, struct config_values *values, struct errmsg *msg)
{
    int rc = load_properties(o->config_path, values, msg);
    for (unsigned i = 0; rc == 0 && i < o->overrides_count; i++)
        rc = config_values_add_override(values, o->overrides[i], msg);
    config_values_add_environment(values, environ);
    return rc ? rc : config_providers_resolve(values, msg);
}

// Runs a program and keeps the last line of its standard error. Returns its wait status, or -1.
static int run_program(char *const *argv, struct errmsg *last_line)
{
    int fds[2], status = -1;
    pid_t pid;
    posix_spawn_file_actions_t actions;
    if (pipe2(fds, O_CLOEXEC) != 0)
        return -1;
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    (void)posix_spawn_file_actions_adddup2(&actions, fds[1], STDERR_FILENO);
    bool started = posix_spawn(&pid, argv[0], &actions, NULL, argv, environ) == 0;
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)close(fds[1]);
    FILE *errors = fdopen(fds[0], "r");
    char line[ERRMSG_BYTES];
    while (errors && fgets(line, sizeof line, errors))
        (void)err_set(last_line, ERR_INVALID, "%.*s", (int)strcspn(line, "\n"), line);
    (void)(errors ? fclose(errors) : close(fds[0]));
    return started && waitpid(pid, &status, 0) == pid ? status : -1;
}

// Key stores and JAAS entries are judged by the server that was installed with this program.
static void ask_server(const struct format_options *o, struct findings *f)
{
    char self[PATH_MAX] = "";
    const char *slash = readlink("/proc/self/exe", self, sizeof self - 1) > 0 ? strrchr(self, '/') : NULL;
    char *argv[4 + 2 * FORMAT_LIST_MAX] = {
        arena_printf(&f->arena, "%.*s/" SERVER_NAME, slash ? (int)(slash - self) : 0, self),
        arena_printf(&f->arena, "%s", o->config_path), arena_printf(&f->arena, "--check-config")};
    for (unsigned i = 0; i < o->overrides_count; i++) {
        argv[3 + 2 * i] = arena_printf(&f->arena, "--override");
        argv[4 + 2 * i] = arena_printf(&f->arena, "%s", o->overrides[i]);
    }
    struct errmsg said = {SERVER_NAME " refuses the configuration"};
    int status = slash ? run_program(argv, &said) : -1;
    if (status < 0)
        findings_add(f, &unchecked, NULL, "Key stores and JAAS entries were not checked: %s cannot be run",
                     argv[0]);
    else if (status != 0)
        findings_add(f, &refused, NULL, "%s", said.text);
}

// ---- the command
static void print_verdict(const struct format_options *o, const struct adopt_options *adopt,
                          const struct findings *f, const struct adopt_result *result)
{
    unsigned blockers = f->totals[FINDING_BLOCKER];
    const char *plural = result->partitions == 1 ? "" : "s";
    const char *scope = adopt->topics_count > 0 ? " Other topics were not read." : "";
    if (blockers > 0)
        printf("Not ready: %u blocker%s. Kafka can still run on this node.\n", blockers,
               blockers == 1 ? "" : "s");
    else if (adopt->dry_run && result->partitions > 0)
        printf("%u partition%s must be converted: %srun this command without --dry-run.%s\n",
               result->partitions, plural, result->in_use ? "stop the node and " : "", scope);
    else if (result->partitions > 0)
        printf("Converted %u partition%s.%s Start the node with: kraft-server %s\n", result->partitions,
               plural, scope, SHELL_WORD(o->config_path));
    else
        printf("Nothing needs converting.%s %s the node with: kraft-server %s\n", scope,
               result->in_use ? "Stop Kafka, then start" : "Start", SHELL_WORD(o->config_path));
}

static int check_and_convert(const struct format_options *o, const struct adopt_options *adopt,
                             const struct config_values *values, struct findings *f, struct errmsg *msg)
{
    struct adopt_result result = {0};
    struct server_config *c = config_review_node(values, NULL, f);
    if (c && f->totals[FINDING_BLOCKER] == 0)
        ask_server(o, f);
    int rc = c && (adopt->dry_run || check_user(c, f)) ? adopt_directories(adopt, c, f, &result, msg) : 0;
    findings_print(f, stdout);
    if (rc == 0)
        print_verdict(o, adopt, f, &result);
    server_config_free(c);
    return rc;
}

static int run_adopt(struct args *args)
{
    struct format_options o = {0};
    int status = format_config_options(args, &o);
    if (status)
        return status;
    struct progress progress = {0};
    const char *topics[ARGS_OPTIONS_MAX];
    struct adopt_options adopt = {
        .convert = {vfs_posix(), SEGMENT_BYTES, INDEX_INTERVAL_BYTES, progress_cb, inherit, &progress},
        .dry_run = args_flag(args, "dry-run"),
        .topics = topics,
        .begin = begin_cb,
        .out = stdout};
    int next = 0;
    for (const char *topic; (topic = args_each(args, "topic", &next));)
        topics[adopt.topics_count++] = topic;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    struct errmsg msg = {""};
    struct config_values values;
    struct findings *f = mem_alloc(sizeof *f);
    config_values_init(&values);
    findings_init(f);
    int rc = read_values(&o, &values, &msg);
    status = rc == ERR_IO ? FORMAT_FAILED : FORMAT_REFUSED;
    if (rc == 0) {
        rc = check_and_convert(&o, &adopt, &values, f, &msg);
        status = rc ? FORMAT_FAILED : f->totals[FINDING_BLOCKER] > 0 ? FORMAT_REFUSED : FORMAT_OK;
    }
    if (rc)
        (void)fprintf(stderr, "kraft-format: %s\n", msg.text);
    findings_fini(f);
    mem_free(f);
    config_values_fini(&values);
    return status;
}

static const struct args_option options[] = {
    {"config,c", "FILE", "the Kafka node's server.properties (required)"},
    {"override", "KEY=VALUE", "override a key of that file; repeatable"},
    {"topic", "TOPIC", "read and convert only this topic's logs; repeatable"},
    {"dry-run", NULL, "report what is in the way and change nothing; the node may be running"},
    {0},
};

const struct format_command adopt_command = {
    .args = {.name = "adopt",
             .purpose = "check a stopped Apache Kafka node and convert its old segments",
             .options = options,
             .example = "kraft-format adopt --config server.properties --dry-run",
             .details = "Reads every segment. Messages in the formats v0 and v1 become v2 batches with the "
                        "same offsets, and segments that span more than 2^31 offsets are split. Kafka can "
                        "still run on the result, even if the command is interrupted."},
    .run = run_adopt};
