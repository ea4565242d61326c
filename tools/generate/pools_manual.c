// SPDX-License-Identifier: Apache-2.0
// Prints the table of pools in docs/internals/threads.md.
#include <stdio.h>

#include "core/config/pools.h"

int main(void)
{
    printf("<!-- Generated from core/config/pools.c by build/tools/pools-manual -->\n"
           "| Pool | Threads, at most | Work |\n|---|---|---|\n");
    for (const struct pool_spec *p = pool_specs; p < pool_specs + POOL_KINDS; p++) {
        printf("| `%s` | ", p->name);
        if (p->threads > 0)
            printf("%u%s", p->threads, p->size[0] ? " " : "");
        printf("%s | %s |\n", p->size, p->reason);
    }
    printf("\n");
    return 0;
}
