// SPDX-License-Identifier: Apache-2.0
// Prints the table of restrictions in docs/internals/replication.md.
#include <stdio.h>

#include "core/protocol/gen/errors.h"
#include "core/replica_rules/restrictions.h"

static const char *const work_names[WORK_KINDS] = {"load",   "use",    "lead",    "follow",
                                                   "write",  "mark",   "produce", "consume",
                                                   "mirror", "repair", "trim",    "clean"};

static void print_work(unsigned work)
{
    if (work & WORK_USE) {
        printf("%s", work & WORK_LOAD ? "everything" : "everything but load");
        return;
    }
    for (const char *separator = ""; work != 0; work &= work - 1, separator = ", ")
        printf("%s%s", separator, work_names[__builtin_ctz(work)]);
}

int main(void)
{
    printf("<!-- Generated from core/replica_rules/restrictions.c by build/tools/restrictions-manual -->\n"
           "| The replica is restricted while | Forbidden | Error | Outage |\n|---|---|---|---|\n");
    for (const struct restriction *r = restrictions; r < restrictions + RESTRICTION_COUNT; r++) {
        printf("| %s | ", r->sentence);
        print_work(r->forbids);
        printf(" | `%s` | %s|\n", kafka_error_name(r->error), r->is_outage ? "yes " : "");
    }
    printf("\n");
    return 0;
}
