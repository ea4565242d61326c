// SPDX-License-Identifier: Apache-2.0
// Prints a filter's report to standard error.
#include "tools/kraft-admin/records/filter_warnings.h"

static void warn_of_obstacle(struct admin *a, const char *when, const struct condition_report *r)
{
    (void)admin_refused(a, "warning: %s" SLICE_FMT " could not be tested on %lld record%s: %s", when,
                        SLICE_ARG(r->text), (long long)r->uncompared, r->uncompared == 1 ? "" : "s",
                        r->obstacle.text);
}

void filter_warnings_so_far(struct filter_warnings *said, struct admin *a, const struct field_filter *filter)
{
    struct condition_report r;
    for (size_t i = 0; filter && i < FILTER_CONDITIONS_MAX && field_filter_report(filter, i, &r); i++) {
        if (r.uncompared > 0 && !said->of_obstacle[i]) {
            said->of_obstacle[i] = true;
            warn_of_obstacle(a, "so far, ", &r);
        }
        if (r.missing.text[0] && !said->of_missing[i]) {
            said->of_missing[i] = true;
            (void)admin_refused(a, "warning: so far, %s", r.missing.text);
        }
    }
}

void filter_warnings_at_end(struct admin *a, const struct field_filter *filter)
{
    struct condition_report r;
    for (size_t i = 0; filter && field_filter_report(filter, i, &r); i++) {
        if (r.uncompared > 0)
            warn_of_obstacle(a, "", &r);
        if (r.missing.text[0])
            (void)admin_refused(a, "warning: %s", r.missing.text);
    }
}
