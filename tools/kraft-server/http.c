// SPDX-License-Identifier: Apache-2.0
// Starts and stops HTTP, and reads the process's own figures for it.
#include "tools/kraft-server/http.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "net/http_tls.h"
#include "net/net.h"
#include "net/schema_registry.h"

static uint64_t clock_us(clockid_t clock)
{
    struct timespec t = {0};
    (void)clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static uint64_t thread_cpu_us(void)
{
    return clock_us(CLOCK_THREAD_CPUTIME_ID);
}

// The number after `key` at the start of a line; 0 if there is none.
static int64_t proc_field(const char *path, const char *key)
{
    FILE *f = fopen(path, "re");
    char line[256];
    int64_t value = 0;
    while (f && fgets(line, sizeof line, f))
        if (strncmp(line, key, strlen(key)) == 0)
            value = strtoll(line + strlen(key), NULL, 10);
    if (f)
        (void)fclose(f);
    return value;
}

static int64_t open_files(void)
{
    DIR *dir = opendir("/proc/self/fd");
    if (!dir)
        return 0;
    int64_t count = -3; // ".", ".." and `dir` itself
    while (readdir(dir))
        count++;
    (void)closedir(dir);
    return count;
}

static struct process_usage process_usage(void)
{
    return (struct process_usage){.cpu_us = (int64_t)clock_us(CLOCK_PROCESS_CPUTIME_ID),
                                  .resident_bytes = proc_field("/proc/self/status", "VmRSS:") * 1024,
                                  .anonymous_bytes = proc_field("/proc/self/status", "RssAnon:") * 1024,
                                  .virtual_bytes = proc_field("/proc/self/status", "VmSize:") * 1024,
                                  .read_bytes = proc_field("/proc/self/io", "read_bytes:"),
                                  .written_bytes = proc_field("/proc/self/io", "write_bytes:"),
                                  .open_files = open_files(),
                                  .open_files_max = net_descriptors_max()};
}

unsigned http_files(const struct http_config *c)
{
    return c->host ? HTTP_CONNECTIONS_MAX + 32 + (c->tls ? 2 * HTTP_TLS_RELAYS_MAX : 0) : 0;
}

struct metrics *http_init(struct http *h, const struct log_losses *log_losses)
{
    *h = (struct http){.log_losses = log_losses};
    metrics_init(&h->registry);
    return &h->registry;
}

int http_start(struct http *h, struct node *node, const struct server_config *config, struct loggers *loggers,
               struct tls_provider *tls, struct errmsg *msg)
{
    const struct http_config *c = &config->http;
    if (!c->host)
        return 0;
    struct monitor_opts opts = {.node = node,
                                .config = config,
                                .loggers = loggers,
                                .log_losses = h->log_losses,
                                .registry = &h->registry,
                                .schema_registry = &registry_over_http,
                                .process_usage = process_usage,
                                .thread_cpu_us = thread_cpu_us};
    int err = monitor_create(&opts, &h->monitor, msg);
    if (err != 0)
        return err;
    const struct http_server_opts server = {.node = node,
                                            .host = c->host,
                                            .port = c->port,
                                            .admit = monitor_admit,
                                            .handle = monitor_handle,
                                            .data = h->monitor,
                                            .tls = c->tls ? tls->find(tls, HTTP_LISTENER_NAME) : NULL,
                                            .open_to = server_config_http_open_to(config),
                                            .posts = c->actions};
    err = http_server_start(&server, &h->server, msg);
    if (err != 0)
        err_prefix(msg, "http.listener");
    else
        log_info(&loggers->sink, "server", "serving HTTP", "host=%s port=%u%s",
                 *c->host ? c->host : "0.0.0.0", c->port, c->tls ? " tls=true" : "");
    return err;
}

void http_stop(struct http *h)
{
    monitor_stop(h->monitor);
    http_server_stop(h->server);
}

void http_fini(struct http *h)
{
    monitor_free(h->monitor);
    metrics_fini(&h->registry);
}
