// SPDX-License-Identifier: Apache-2.0
// core_search: visits every state of one partition within a bound, on the real deciders.
//
// Read state.h, steps*.c, properties.c and search.c first. The files real_*, request and decisions connect
// the steps to the product's code.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/core/search/decisions.h"
#include "tests/unit/core/search/search.h"
#include "tests/unit/core/search/trace.h"

static int usage(void)
{
    fprintf(stderr,
            "usage: core_search BOUND [STEPS]\n\n"
            "STEPS replaces the bound's limit on the length of a way; 0 is no limit. The bounds are:\n");
    for (size_t i = 0; i < bounds_count; i++)
        fprintf(stderr, "  %-20s %s\n", bounds[i].name, bounds[i].description);
    return 2;
}

static bool choose_bound(const char *name, const char *steps)
{
    for (size_t i = 0; i < bounds_count; i++)
        if (strcmp(bounds[i].name, name) == 0)
            bound = bounds[i];
    if (bound.name == NULL || steps == NULL)
        return bound.name != NULL;
    char *end;
    long limit = strtol(steps, &end, 10);
    bound.steps = (int)limit;
    return end != steps && *end == '\0' && limit >= 0 && limit == bound.steps;
}

static int report(const struct search_result *r)
{
    if (r->end == SEARCH_VIOLATION) {
        printf("%s: %s\nThis is a shortest way there, found among %zu states.\n\n", bound.name, r->violation,
               r->states);
        trace_print(r->last);
        return 1;
    }
    if (r->end == SEARCH_TOO_LARGE) {
        printf("%s: There are more than %d states within %d steps. Narrow the bound.\n", bound.name,
               SEARCH_STATES_MAX, r->steps);
        return 1;
    }
    printf(
        "%s: No violation in %s %zu states, which take up to %d steps. %zu of them have an excused loss.\n",
        bound.name, r->end == SEARCH_COMPLETE ? "all" : "the first", r->states, r->steps, r->excused_losses);
    return 0;
}

int main(int argc, char **argv)
{
    if (argc < 2 || argc > 3 || !choose_bound(argv[1], argv[2]))
        return usage();
    decisions_start();
    struct search_result result = search_run();
    return report(&result);
}
