// SPDX-License-Identifier: Apache-2.0
// Reads memory limits along a cgroup's path.
#include "net/cgroup.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void apply_limit(const char *path, uint64_t *lowest)
{
    char text[32];
    FILE *f = fopen(path, "re");
    if (!f)
        return;
    uint64_t limit = fgets(text, sizeof text, f) ? strtoull(text, NULL, 10) : 0; // "max" reads as 0
    (void)fclose(f);
    if (limit > 0 && limit < *lowest)
        *lowest = limit;
}

static void apply_path(const char *mount, const char *controller, const char *group, const char *file,
                       uint64_t *lowest)
{
    char path[PATH_MAX];
    int len = (int)strcspn(group, "\n");
    for (int end = 0; end <= len; end++)
        if ((end == len || group[end] == '/') &&
            snprintf(path, sizeof path, "%s%s%.*s/%s", mount, controller, end, group, file) < PATH_MAX)
            apply_limit(path, lowest);
}

uint64_t cgroup_memory_limit(const char *membership, const char *mount)
{
    uint64_t lowest = UINT64_MAX;
    FILE *f = fopen(membership, "re");
    if (!f)
        return lowest;
    for (char line[PATH_MAX]; fgets(line, sizeof line, f);) {
        const char *v1 = strstr(line, ":memory:");
        if (strncmp(line, "0::", 3) == 0)
            apply_path(mount, "", line + 3, "memory.max", &lowest);
        else if (v1)
            apply_path(mount, "/memory", v1 + strlen(":memory:"), "memory.limit_in_bytes", &lowest);
    }
    (void)fclose(f);
    return lowest;
}
