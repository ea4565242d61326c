// SPDX-License-Identifier: Apache-2.0
// What the mirror commands share. Unless noted, a function returns ADMIN_OK, or an exit code after printing
// the error. Reports are in the arena of the command.
#ifndef KRAFT_TOOLS_ADMIN_MIRROR_H
#define KRAFT_TOOLS_ADMIN_MIRROR_H

#include "core/health/problems.h"
#include "core/metadata/mirrors.h"
#include "core/protocol/gen/alter_mirror_request.h"
#include "core/protocol/mirror_report.h"
#include "tools/kraft-admin/session/waiting.h"

#define MIRROR_NAME_OPTION                                                                                   \
    {                                                                                                        \
        "mirror", "NAME", "the mirror (required)"                                                            \
    }
#define MIRROR_WAIT_OPTION                                                                                   \
    {                                                                                                        \
        "wait", "SECONDS", "how long to wait for each step (default: 60)"                                    \
    }

typedef struct kp_alter_mirror_request_setting mirror_setting;

// ---- mirror_survey.c

// Joins the answers of all brokers about one mirror, or all for NULL. The partitions of a broker that does
// not answer have the state "unknown".
int mirror_survey(struct admin *a, const char *name, mirrors_report *out);
int mirror_survey_one(struct admin *a, const char *name, const mirror_report **out); // it must exist
json_t *mirror_names(struct admin *a);                                               // prints nothing
// Sends AlterMirror, and gives the brokers a few seconds to learn of the change.
int mirror_alter(struct admin *a, const char *name, enum mirror_action action, mirror_setting *settings,
                 int32_t count);
// "TOPIC-N is STATE: REASON" of the first partition that does not pass, and how many others do not. NULL if
// all pass.
const char *mirror_first_failing(struct admin *a, const mirror_report *m,
                                 bool (*passes)(const mirror_partition_report *p));

// Says what is still missing, or NULL. It sets *hopeless if waiting cannot help.
typedef const char *mirror_obstacle(struct admin *a, const mirror_report *m, void *data, bool *hopeless);
// Polls until there is no obstacle. On failure, a->said has the reason, which is not printed.
int mirror_wait(struct admin *a, const char *name, int64_t limit_ms, mirror_obstacle *obstacle, void *data);
bool mirror_wait_limit(struct admin *a, int64_t *limit_ms); // of --wait. False: a usage error was printed

static inline bool mirror_is(const mirror_report *m, enum mirror_state state)
{
    return slice_equal_str(m->state, mirror_state_name(state));
}

// ---- mirror_status.c

json_t *mirror_number(int64_t number); // null if negative
json_t *mirror_not_copied(const mirror_report *m);
void mirror_print_not_copied(const json_t *outcome); // that list, which it has under the key not_copied
// Adds the problems of all mirrors to the list. Returns their summaries, or NULL if there are none.
json_t *mirror_check_health(struct admin *a, struct problems *list);

// ---- mirror_promote.c

mirror_obstacle mirror_until_promoted;

#endif
