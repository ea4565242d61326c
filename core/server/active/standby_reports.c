// SPDX-License-Identifier: Apache-2.0
// Keeps the last report of each standby controller as it came, and decodes it when somebody asks.
#include "core/server/active/standby_reports.h"

#include "core/base/mem.h"
#include "core/health/problems_wire.h"
#include "core/protocol/gen/apis.h"
#include "core/server/link/outbound.h"

static struct standby_report *place_of(struct standby_reports *r, node_id node)
{
    struct standby_report *oldest = r->of;
    for (struct standby_report *s = r->of; s < r->of + STANDBY_REPORTS_MAX; s++) {
        if (s->bytes && s->node == node)
            return s;
        if (s->received < oldest->received)
            oldest = s;
    }
    return oldest;
}

void standby_reports_put(struct standby_reports *r, node_id node, struct slice report, mono_us now)
{
    struct standby_report *s = place_of(r, node);
    mem_free(s->bytes);
    *s = (struct standby_report){node, now, mem_dup(report.data, report.len), report.len};
}

void standby_reports_list(const struct standby_reports *r, node_id self, mono_us now, struct problems *list)
{
    for (const struct standby_report *s = r->of; s < r->of + STANDBY_REPORTS_MAX; s++) {
        if (!s->bytes || s->node == self || now - s->received > STANDBY_REPORT_LIFE_MS * 1000ULL)
            continue;
        const struct kp_describe_problems_response *report =
            outbound_decode(slice_of(s->bytes, s->size), KP_API_DESCRIBE_PROBLEMS, 0, list->arena);
        if (report)
            problems_take_response(list, report);
    }
}

void standby_reports_fini(struct standby_reports *r)
{
    for (struct standby_report *s = r->of; s < r->of + STANDBY_REPORTS_MAX; s++)
        mem_free(s->bytes);
    *r = (struct standby_reports){0};
}
