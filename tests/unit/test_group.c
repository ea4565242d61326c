// SPDX-License-Identifier: Apache-2.0
// The main function of every unit test program: runs the group that the first argument names.
#include "tests/unit/test_group.h"

#include <stdio.h>
#include <string.h>

static struct test_group *groups; // sorted by name

void test_group_add(struct test_group *group)
{
    struct test_group **at = &groups;
    while (*at && strcmp((*at)->name, group->name) < 0)
        at = &(*at)->next;
    group->next = *at;
    *at = group;
}

int main(int argc, char **argv)
{
    for (const struct test_group *g = groups; g && argc > 1; g = g->next)
        if (strcmp(g->name, argv[1]) == 0)
            return g->run(argc - 1, argv + 1);
    fprintf(stderr, "usage: %s GROUP [ARGUMENT]...\ngroups:", argv[0]);
    for (const struct test_group *g = groups; g; g = g->next)
        fprintf(stderr, " %s", g->name);
    fprintf(stderr, "\n");
    return 2;
}
