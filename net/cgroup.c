// SPDX-License-Identifier: Apache-2.0
// Reads memory and CPU limits along a cgroup's path.
#include "net/cgroup.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct controller {
    const char *name;                     // in the membership file, and its directory under cgroup v1
    uint64_t (*read_v1)(const char *dir); // the limit of one group; 0 none
    uint64_t (*read_v2)(const char *dir); // the same
};

// The number in a field of a one-line file; 0 for "max", -1 and what cannot be read.
static uint64_t read_number(const char *dir, const char *file, unsigned field)
{
    char path[PATH_MAX], text[64];
    FILE *f = snprintf(path, sizeof path, "%s/%s", dir, file) < PATH_MAX ? fopen(path, "re") : NULL;
    if (!f)
        return 0;
    const char *at = fgets(text, sizeof text, f);
    (void)fclose(f);
    for (; at && field > 0; field--)
        at = strchr(at + 1, ' ');
    long long number = at ? strtoll(at, NULL, 10) : 0;
    return number > 0 ? (uint64_t)number : 0;
}

static uint64_t memory_v1(const char *dir)
{
    return read_number(dir, "memory.limit_in_bytes", 0);
}

// Above memory.high, the kernel slows the process down instead of killing it.
static uint64_t memory_v2(const char *dir)
{
    uint64_t max = read_number(dir, "memory.max", 0), high = read_number(dir, "memory.high", 0);
    return high > 0 && (max == 0 || high < max) ? high : max;
}

static uint64_t cores_of(uint64_t quota, uint64_t period)
{
    return period > 0 ? (quota + period - 1) / period : 0;
}

static uint64_t cpu_v1(const char *dir)
{
    return cores_of(read_number(dir, "cpu.cfs_quota_us", 0), read_number(dir, "cpu.cfs_period_us", 0));
}

static uint64_t cpu_v2(const char *dir)
{
    return cores_of(read_number(dir, "cpu.max", 0), read_number(dir, "cpu.max", 1));
}

static void apply_path(const char *mount, const char *controller, const char *group,
                       uint64_t (*read_limit)(const char *dir), uint64_t *lowest)
{
    char dir[PATH_MAX];
    int len = (int)strcspn(group, "\n");
    for (int end = 0; end <= len; end++) {
        if ((end < len && group[end] != '/') ||
            snprintf(dir, sizeof dir, "%s/%s%.*s", mount, controller, end, group) >= PATH_MAX)
            continue;
        uint64_t limit = read_limit(dir);
        if (limit > 0 && limit < *lowest)
            *lowest = limit;
    }
}

// The group of a line such as "3:cpu,cpuacct:/group", or NULL if it does not list the controller.
static const char *v1_group(const char *line, const char *controller)
{
    const char *at = strchr(line, ':');
    const char *end = at ? strchr(at + 1, ':') : NULL;
    while (end && at < end) {
        size_t len = strcspn(++at, ",:");
        if (len == strlen(controller) && strncmp(at, controller, len) == 0)
            return end + 1;
        at += len;
    }
    return NULL;
}

static uint64_t lowest_limit(const char *membership, const char *mount, struct controller c)
{
    uint64_t lowest = UINT64_MAX;
    FILE *f = fopen(membership, "re");
    if (!f)
        return lowest;
    for (char line[PATH_MAX]; fgets(line, sizeof line, f);) {
        const char *group = v1_group(line, c.name);
        if (strncmp(line, "0::", 3) == 0)
            apply_path(mount, "", line + 3, c.read_v2, &lowest);
        else if (group)
            apply_path(mount, c.name, group, c.read_v1, &lowest);
    }
    (void)fclose(f);
    return lowest;
}

uint64_t cgroup_memory_limit(const char *membership, const char *mount)
{
    return lowest_limit(membership, mount, (struct controller){"memory", memory_v1, memory_v2});
}

uint64_t cgroup_cpu_limit(const char *membership, const char *mount)
{
    return lowest_limit(membership, mount, (struct controller){"cpu", cpu_v1, cpu_v2});
}
