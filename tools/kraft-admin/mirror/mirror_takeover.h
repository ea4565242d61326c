// SPDX-License-Identifier: Apache-2.0
// The parts of a reversal's plan that are not about the mirror's topics, and changes of ACLs as a table.
#ifndef KRAFT_TOOLS_ADMIN_MIRROR_TAKEOVER_H
#define KRAFT_TOOLS_ADMIN_MIRROR_TAKEOVER_H

#include "core/base/hmap.h"
#include "core/metadata/mirror/copied.h"
#include "core/protocol/gen/metadata_response.h"
#include "tools/kraft-admin/security/acls.h"
#include "tools/kraft-admin/mirror/mirror.h"
#include "tools/kraft-admin/session/inventory.h"

typedef struct kp_metadata_response_metadata_response_topic listed_topic;

// What the mirrors have last seen of a topic, a group or an ACL: the newer of both clusters' rows, by which
// the source's mirror will decide.
struct seen_row {
    int64_t version;
    struct slice value;
    bool theirs; // the source has written it
};

struct planner {
    struct admin *here, *source;
    const mirror_report *ours, *theirs; // as for mirror_plan
    bool keeps;
    json_t *plan;
    struct kp_metadata_response own, all; // this cluster's brokers and topics, and the source's
    mirrors_report mirrors_here, mirrors_there;
    struct hmap seen[COPIED_KINDS]; // struct seen_row by name
    struct inventory sizes;         // of the source
    bool measured;
};

// ---- mirror_plan.c

void plan_say(struct planner *p, const char *list, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
const listed_topic *plan_find_listed(const struct kp_metadata_response *all, struct slice name); // NULL: none
// The site's mirror that has made the topic, and in *copy what it reports of it; NULL if there is none.
const mirror_report *plan_find_maker(const mirrors_report *site, const listed_topic *listed,
                                     const mirror_topic_report **copy);

// ---- mirror_takeover.c

void mirror_plan_takeover(struct planner *p); // fills in `new_topics`, `acls` and `groups`

bool mirror_read_acls(struct admin *a, struct acl_list *out); // all of them, sorted; prints nothing
// The rows of acls_row for those that only one list has, with the "change" added or removed.
json_t *mirror_acl_changes(const struct acl_list *before, const struct acl_list *after);
void mirror_print_acl_changes(json_t *rows, const char *heading, FILE *out); // nothing if there are none

#endif
