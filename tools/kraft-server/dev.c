// SPDX-License-Identifier: Apache-2.0
// Supervises the processes of kraft-server --dev.
//
// It prepares the nodes, forks them, waits until each has announced itself, runs kraft-admin apply, prints
// the addresses and waits for a signal. All that it waits for are signals.
//   - A node ends before the cluster is ready, or apply fails: everything stops.
//   - A node ends later: the others go on, so that a test can kill one.
//   - The supervisor is killed: the kernel signals its children.
// Nodes have sessions of their own, since Ctrl-C would otherwise reach them twice, which kills.
#include "tools/kraft-server/dev.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tools/client/kclient.h"
#include "tools/kraft-server/dev_nodes.h"

#define START_MS 120000 // for all nodes, which may have logs to recover
#define STOP_MS 30000   // then they are killed
#define NO_DEADLINE INT64_MAX
#define SIGNAL_READY SIGRTMIN // unlike the classic signals, those of several nodes do not merge
#define APPLY DEV_NODES_MAX   // its place among the children

struct child {
    pid_t pid; // 0: it does not run
    bool ready;
};

struct supervisor {
    struct options *options;
    struct arena arena;
    struct dev_data data;
    struct dev_node nodes[DEV_NODES_MAX];
    struct child children[DEV_NODES_MAX + 1];
    char **environment;        // as the user gave it
    sigset_t awaited, initial; // the signals that are blocked now, and were at the start
    int stop_requests;
    int stop_signal; // that the children were sent; 0: none yet
    int status;      // to exit with
};

static void fail(struct supervisor *s, int status, const char *text)
{
    fprintf(stderr, "kraft-server: %s\n", text);
    s->status = s->status ? s->status : status;
}

// ---- children

static int count_running(const struct supervisor *s)
{
    int count = 0;
    for (int i = 0; i <= APPLY; i++)
        count += s->children[i].pid != 0;
    return count;
}

static bool all_ready(const struct supervisor *s)
{
    for (int i = 0; i < s->data.nodes; i++)
        if (!s->children[i].ready)
            return false;
    return true;
}

// Data that is about to be deleted needs no orderly stop.
static int ending_signal(const struct supervisor *s)
{
    return s->data.is_temporary ? SIGKILL : SIGTERM;
}

// True in the child.
static bool fork_child(struct supervisor *s, struct child *c)
{
    pid_t parent = getpid(), pid = fork();
    if (pid < 0)
        fail(s, EXIT_FAILED, arena_printf(&s->arena, "no process can be started: %s", strerror(errno)));
    c->pid = pid > 0 ? pid : 0;
    if (pid != 0)
        return false;
    if (prctl(PR_SET_PDEATHSIG, ending_signal(s)) != 0 || getppid() != parent)
        _exit(EXIT_FAILED);
    (void)dup2(STDERR_FILENO, STDOUT_FILENO); // that has only the line with the addresses
    return true;
}

static void note_end(struct supervisor *s, int index, int status)
{
    s->children[index].pid = 0;
    int number = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    if (s->stop_signal != 0 && (status == 0 || number == s->stop_signal || index == APPLY))
        return;
    int own = WIFEXITED(status) && WEXITSTATUS(status) == EXIT_USAGE ? EXIT_USAGE : EXIT_FAILED;
    if (index == APPLY) {
        if (status != 0)
            fail(s, own, "--apply has failed");
    } else if (number != 0) {
        fail(s, own, arena_printf(&s->arena, "node %d has ended: %s", index + 1, strsignal(number)));
    } else if (status != 0 || !all_ready(s)) {
        fail(s, own, arena_printf(&s->arena, "node %d has failed", index + 1));
    } else {
        fprintf(stderr, "kraft-server: node %d has stopped\n", index + 1);
    }
}

// Handles one signal. False: the deadline has passed.
static bool wait_for_event(struct supervisor *s, int64_t deadline_ms)
{
    int64_t left_ms = deadline_ms - kclient_now_ms();
    if (left_ms <= 0)
        return false;
    siginfo_t info;
    struct timespec left = {.tv_sec = left_ms / 1000, .tv_nsec = left_ms % 1000 * 1000000};
    int number = sigtimedwait(&s->awaited, &info, deadline_ms == NO_DEADLINE ? NULL : &left);
    s->stop_requests += number > 0 && number != SIGCHLD && number != SIGNAL_READY;
    for (int i = 0; i <= APPLY; i++) {
        struct child *c = &s->children[i];
        int status;
        c->ready |= number == SIGNAL_READY && c->pid == info.si_pid;
        if (number == SIGCHLD && c->pid != 0 && waitpid(c->pid, &status, WNOHANG) == c->pid)
            note_end(s, i, status);
    }
    return true;
}

static bool goes_on(const struct supervisor *s)
{
    return s->stop_requests == 0 && s->status == EXIT_OK;
}

// ---- starting

static void start_nodes(struct supervisor *s, int (*serve)(void))
{
    pid_t self = getpid();
    for (int i = 0; i < s->data.nodes && goes_on(s); i++) {
        if (!fork_child(s, &s->children[i]))
            continue;
        (void)setsid();
        (void)sigprocmask(SIG_SETMASK, &s->initial, NULL);
        *s->options = s->nodes[i].options;
        s->options->dev.supervisor = self;
        exit(serve());
    }
    int64_t deadline_ms = kclient_now_ms() + START_MS;
    while (goes_on(s) && !all_ready(s))
        if (!wait_for_event(s, deadline_ms))
            fail(s, EXIT_FAILED, "the cluster is not ready after two minutes; --debug shows its whole log");
}

void dev_announce(const struct options *options)
{
    if (options->dev.enabled && getppid() == options->dev.supervisor)
        (void)kill(options->dev.supervisor, SIGNAL_READY);
}

static const char *bootstrap_servers(struct supervisor *s)
{
    const char *list = "";
    for (int i = 0; i < s->data.nodes; i++)
        list = arena_printf(&s->arena, "%s%s" DEV_HOST ":%d", list, i ? "," : "", s->nodes[i].port);
    return list;
}

// The one of this installation. A tarball's programs are in libexec, and their launchers in bin.
static char *find_admin(struct supervisor *s)
{
    const char *self = s->options->dev.program;
    char folder[PATH_MAX];
    if (realpath(strchr(self, '/') ? self : "/proc/self/exe", folder)) {
        *strrchr(folder, '/') = 0;
        const char *name = strrchr(folder, '/');
        bool in_tarball = name && strcmp(name, "/libexec") == 0;
        char *path = arena_printf(&s->arena, "%s/%skraft-admin", folder, in_tarball ? "../bin/" : "");
        if (access(path, X_OK) == 0)
            return path;
    }
    return arena_printf(&s->arena, "kraft-admin");
}

// The files may take passwords from the environment, but a profile would be that of another cluster.
static _Noreturn void exec_apply(struct supervisor *s)
{
    const struct dev_options *o = &s->options->dev;
    char *words[ARGS_OPTIONS_MAX + 5] = {
        find_admin(s), arena_printf(&s->arena, "apply"), arena_printf(&s->arena, "--fit=dev"),
        arena_printf(&s->arena, "--bootstrap-server=%s", bootstrap_servers(s))};
    for (unsigned i = 0; i < o->apply_count; i++) {
        bool looks_like_option = o->apply[i][0] == '-' && o->apply[i][1] != 0;
        words[4 + i] = arena_printf(&s->arena, "%s%s", looks_like_option ? "./" : "", o->apply[i]);
    }
    environ = s->environment;
    (void)unsetenv("KRAFT_PROFILE");
    (void)unsetenv("KRAFT_COMMAND_CONFIG");
    (void)sigprocmask(SIG_SETMASK, &s->initial, NULL);
    (void)execvp(words[0], words);
    fprintf(stderr, "kraft-server: --apply needs %s: %s\n", words[0], strerror(errno));
    _exit(EXIT_FAILED);
}

static void apply(struct supervisor *s)
{
    if (fork_child(s, &s->children[APPLY]))
        exec_apply(s);
    while (goes_on(s) && s->children[APPLY].pid != 0)
        (void)wait_for_event(s, NO_DEADLINE);
    if (s->stop_requests > 0)
        fail(s, EXIT_FAILED, "--apply was interrupted, and may have made only some of its changes");
}

static void print_addresses(struct supervisor *s)
{
    json_t *pids = json_array();
    for (int i = 0; i < s->data.nodes; i++)
        json_array_append_new(pids, json_integer(s->children[i].pid));
    json_t *line = json_pack("{s:s, s:s, s:o?, s:o}", "bootstrap_servers", bootstrap_servers(s), "console",
                             arena_printf(&s->arena, "http://" DEV_HOST ":%d", s->nodes[0].console_port),
                             "data", json_string(s->data.path), "pids", pids);
    if (json_dumpf(line, stdout, 0) != 0 || puts("") < 0 || fflush(stdout) != 0)
        fail(s, EXIT_FAILED, arena_printf(&s->arena, "the addresses cannot be printed: %s", strerror(errno)));
    else
        fprintf(stderr, "Kraft is ready. Ctrl-C stops it and %s its data.\n",
                s->data.is_temporary ? "deletes" : "keeps");
    json_decref(line);
}

// ---- stopping

static void signal_children(struct supervisor *s, int number)
{
    s->stop_signal = number;
    for (int i = 0; i <= APPLY; i++) {
        if (s->children[i].pid == 0)
            continue;
        (void)kill(s->children[i].pid, number);
        (void)kill(s->children[i].pid, SIGCONT); // a test may have frozen it
    }
}

static void stop_children(struct supervisor *s)
{
    int requests = s->stop_requests;
    int64_t deadline_ms = kclient_now_ms() + STOP_MS;
    signal_children(s, ending_signal(s));
    while (count_running(s) > 0) {
        bool is_patient = wait_for_event(s, deadline_ms) && s->stop_requests == requests;
        if (is_patient || count_running(s) == 0)
            continue;
        if (s->stop_signal != SIGKILL)
            fail(s, EXIT_FAILED, "killing the nodes; the next start recovers their logs");
        signal_children(s, SIGKILL);
        deadline_ms = NO_DEADLINE;
    }
}

static void block_signals(struct supervisor *s)
{
    struct sigaction hangup;
    (void)sigemptyset(&s->awaited);
    (void)sigaddset(&s->awaited, SIGINT);
    (void)sigaddset(&s->awaited, SIGTERM);
    (void)sigaddset(&s->awaited, SIGCHLD);
    (void)sigaddset(&s->awaited, SIGNAL_READY);
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) // not under nohup
        (void)sigaddset(&s->awaited, SIGHUP);
    (void)sigprocmask(SIG_BLOCK, &s->awaited, &s->initial);
    (void)signal(SIGCHLD, SIG_DFL); // if it were ignored, no child could be waited for
    (void)signal(SIGPIPE, SIG_IGN);
}

// Otherwise a file could get the number of a closed one, and what is printed with it.
static void open_standard_streams(void)
{
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0)
            (void)open("/dev/null", O_RDWR);
}

int dev_run(struct options *options, int (*serve)(void))
{
    static struct supervisor supervisor; // the nodes' settings point into it
    struct supervisor *s = &supervisor;
    struct errmsg msg = {""};
    s->options = options;
    open_standard_streams();
    block_signals(s);
    if (dev_data_open(&s->data, options->dev.data, &msg) != 0) {
        fail(s, EXIT_FAILED, msg.text);
        return s->status;
    }
    s->environment = environ;
    environ = dev_nodes_environment(&s->arena);
    int err = dev_nodes_prepare(options, &s->data, &s->arena, s->nodes, &msg);
    if (err != 0)
        fail(s, err == ERR_INVALID ? EXIT_USAGE : EXIT_FAILED, msg.text);
    start_nodes(s, serve);
    if (goes_on(s) && options->dev.apply_count > 0)
        apply(s);
    if (goes_on(s))
        print_addresses(s);
    bool serves = goes_on(s);
    while (serves && s->stop_requests == 0 && count_running(s) > 0)
        (void)wait_for_event(s, NO_DEADLINE);
    stop_children(s);
    return dev_data_close(&s->data) ? s->status : EXIT_FAILED;
}
