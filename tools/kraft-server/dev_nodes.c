// SPDX-License-Identifier: Apache-2.0
// Chooses the ports and settings of the nodes, and formats them.
//
// The quorum is a static one, so that a kept cluster can come back on other ports.
#include "tools/kraft-server/dev_nodes.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "core/config/check.h"
#include "core/config/resolve.h"
#include "tools/cli/load_config.h"
#include "tools/kraft-format/format.h"

#define SETTINGS_MAX 32 // that --dev adds to the overrides of a node

// ---- the environment

char **dev_nodes_environment(struct arena *arena)
{
    struct config_values values;
    config_values_init(&values);
    config_values_add_environment(&values, environ);
    for (size_t i = 0; i < values.count; i++) {
        const struct config_entry *e = values.items[i];
        if (e->variable && config_find(CONFIG_KIND_BROKER, e->key))
            fprintf(stderr, "kraft-server: warning: --dev ignores the variable %s; --override sets a key\n",
                    e->variable);
    }
    config_values_fini(&values);
    size_t count = 0;
    while (environ && environ[count])
        count++;
    char **kept = (char **)arena_zalloc(arena, (count + 1) * sizeof *kept);
    for (size_t i = 0, next = 0; i < count; i++)
        if (strncmp(environ[i], "KAFKA_", 6) != 0 && strncmp(environ[i], "KRAFT_", 6) != 0)
            kept[next++] = environ[i];
    return kept;
}

// ---- ports

// The socket stays bound but never listens. So the node can listen there, while the kernel gives the port to
// nobody who asks for a free one. `first` is 0 for a free port.
static int reserve(int first, int index, const char *option, int *out, struct errmsg *msg)
{
    int wanted = first == 0 ? 0 : first + index, one = 1;
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)wanted), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof address;
    if (wanted > UINT16_MAX)
        return err_set(msg, ERR_INVALID, "%s %d leaves no room for a port for each node", option, first);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) != 0 ||
        bind(fd, (struct sockaddr *)&address, len) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &len) != 0)
        return err_set(msg, ERR_IO,
                       "port %d cannot be used (%s): choose another with %s, or 0 for a free one", wanted,
                       strerror(errno), option);
    *out = ntohs(address.sin_port);
    return 0;
}

static int reserve_ports(const struct dev_options *o, struct dev_node *nodes, int count, struct errmsg *msg)
{
    if (o->port != 0 && o->console_port != 0 && o->port < o->console_port + count &&
        o->console_port < o->port + count)
        return err_set(msg, ERR_INVALID,
                       "--port and --console-port overlap: each takes a port for each node");
    int err = 0;
    for (int i = 0; err == 0 && i < count; i++) {
        err = reserve(o->port, i, "--port", &nodes[i].port, msg);
        err = err ? err : reserve(o->console_port, i, "--console-port", &nodes[i].console_port, msg);
    }
    for (int i = 0; err == 0 && i < count; i++)
        err = reserve(0, i, "--port", &nodes[i].controller_port, msg);
    return err;
}

// ---- settings

static int check_overrides(const struct options *o, struct errmsg *msg)
{
    static const char *const fixed[] = {"node.id",
                                        "broker.id",
                                        "process.roles",
                                        "listeners",
                                        "advertised.listeners",
                                        "http.listener",
                                        "log.dir",
                                        "log.dirs",
                                        "metadata.log.dir",
                                        "controller.listener.names",
                                        "controller.quorum.voters",
                                        "controller.quorum.bootstrap.servers"};
    if (o->overrides_count > ARGS_OPTIONS_MAX - SETTINGS_MAX)
        return err_set(msg, ERR_INVALID, "--dev takes at most %d overrides", ARGS_OPTIONS_MAX - SETTINGS_MAX);
    struct config_values values;
    config_values_init(&values);
    int err = 0;
    for (unsigned i = 0; err == 0 && i < o->overrides_count; i++)
        err = config_values_add_override(&values, o->overrides[i], msg);
    for (size_t i = 0; err == 0 && i < sizeof fixed / sizeof *fixed; i++)
        if (config_values_find(&values, slice_str(fixed[i])))
            err = err_set(msg, ERR_INVALID,
                          "--dev chooses %s itself: use --port, --console-port and --data, or a "
                          "server.properties without --dev",
                          fixed[i]);
    config_values_fini(&values);
    return err;
}

static const char *voters_of(const struct dev_node *nodes, int count, struct arena *arena)
{
    const char *list = "";
    for (int i = 0; i < count; i++)
        list = arena_printf(arena, "%s%s%d@" DEV_HOST ":%d", list, i ? "," : "", i + 1,
                            nodes[i].controller_port);
    return list;
}

// The user's overrides come last, and so win.
static void configure(const struct options *given, const char *path, struct dev_node *nodes, int count,
                      int index, struct arena *arena)
{
    struct dev_node *n = &nodes[index];
    int min_isr = count / 2 + 1;
    const char *const settings[] = {
        "process.roles=broker,controller",
        arena_printf(arena, "node.id=%d", index + 1),
        arena_printf(arena, "log.dirs=%s/node-%d", path, index + 1),
        arena_printf(arena, "listeners=PLAINTEXT://" DEV_HOST ":%d,CONTROLLER://" DEV_HOST ":%d", n->port,
                     n->controller_port),
        "controller.listener.names=CONTROLLER",
        arena_printf(arena, "controller.quorum.voters=%s", voters_of(nodes, count, arena)),
        arena_printf(arena, "http.listener=" DEV_HOST ":%d", n->console_port),
        "kraft.http.records=true",
        "kraft.http.actions=true",
        "group.initial.rebalance.delay.ms=0",
        "group.streams.initial.rebalance.delay.ms=0",
        arena_printf(arena, "default.replication.factor=%d", count),
        arena_printf(arena, "min.insync.replicas=%d", min_isr),
        arena_printf(arena, "offsets.topic.num.partitions=%d", count),
        arena_printf(arena, "offsets.topic.replication.factor=%d", count),
        arena_printf(arena, "transaction.state.log.num.partitions=%d", count),
        arena_printf(arena, "transaction.state.log.replication.factor=%d", count),
        arena_printf(arena, "transaction.state.log.min.isr=%d", min_isr),
        arena_printf(arena, "share.coordinator.state.topic.num.partitions=%d", count),
        arena_printf(arena, "share.coordinator.state.topic.replication.factor=%d", count),
        arena_printf(arena, "share.coordinator.state.topic.min.isr=%d", min_isr)};
    _Static_assert(sizeof settings / sizeof *settings + 1 <= SETTINGS_MAX,
                   "the overrides have room for them");
    struct options *o = &n->options;
    *o = *given;
    o->properties = "/dev/null";
    o->overrides_count = 0;
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        o->overrides[o->overrides_count++] = settings[i];
    if (!given->dev.data) // a temporary directory does not outlive a power cut
        o->overrides[o->overrides_count++] = "log.flush.interval.messages=" FLUSH_NEVER;
    for (unsigned i = 0; i < given->overrides_count; i++)
        o->overrides[o->overrides_count++] = given->overrides[i];
}

// ---- the format

static void ignore_warning(void *data, const char *text) {} // the node logs it

static int format(const struct options *o, struct dev_data *data, int count, struct errmsg *msg)
{
    struct server_config *config;
    if (load_config(o->properties, o->overrides, o->overrides_count,
                    &(struct config_warn){ignore_warning, NULL}, &config, msg) != 0)
        return ERR_INVALID;
    int err = data->nodes == 0 ? dev_data_claim(data, count, msg) : 0;
    const struct format_options how = {
        .cluster_id = data->cluster_id, .ignore_formatted = true, .quiet = true};
    err = err ? err : format_node(&how, config, vfs_posix(), msg);
    server_config_free(config);
    return err;
}

int dev_nodes_prepare(const struct options *given, struct dev_data *data, struct arena *arena,
                      struct dev_node nodes[DEV_NODES_MAX], struct errmsg *msg)
{
    int count = data->nodes ? data->nodes : given->dev.nodes;
    if (given->dev.nodes != 0 && given->dev.nodes != count)
        return err_set(msg, ERR_INVALID, "%s was made with --nodes %d: use that, or another directory",
                       data->path, count);
    count = count ? count : 1;
    int err = check_overrides(given, msg);
    err = err ? err : reserve_ports(&given->dev, nodes, count, msg);
    for (int i = 0; err == 0 && i < count; i++) {
        configure(given, data->path, nodes, count, i, arena);
        err = format(&nodes[i].options, data, count, msg);
    }
    return err;
}
