// SPDX-License-Identifier: Apache-2.0
// What the mirror commands share. Unless noted, an int that is returned is ADMIN_OK, or an exit code after
// printing the error. Reports are in the arena of the command.
#ifndef KRAFT_TOOLS_ADMIN_MIRROR_H
#define KRAFT_TOOLS_ADMIN_MIRROR_H

#include "core/health/problems.h"
#include "core/metadata/mirror/mirror_switches.h"
#include "core/protocol/gen/alter_mirror_request.h"
#include "core/protocol/mirror_report.h"
#include "tools/kraft-admin/session/waiting.h"

#define MIRROR_NAME_OPTION                                                                                   \
    {                                                                                                        \
        "mirror", "NAME", "the mirror (required)"                                                            \
    }
#define MIRROR_WAIT_OPTION ADMIN_WAIT_OPTION("for each step", "60")

#define MIRROR_TOPICS_OPTION                                                                                 \
    {                                                                                                        \
        "topics", "PATTERN", "only these topics of the mirror: a regular expression; repeatable"             \
    }

#define MIRROR_SOURCE_OPTIONS                                                                                \
    {"source-profile", "NAME", "reach the mirror's source with this profile"},                               \
        {"source-config", "FILE", "or with these client properties (default: no login)"},                    \
    {                                                                                                        \
        "source-server", "HOST:PORT", "and at this address (default: the profile's, else the mirror's)"      \
    }

typedef struct kp_alter_mirror_request_setting mirror_setting;

// ---- mirror_survey.c

// Joins the answers of all brokers about one mirror, or all for NULL. The partitions of a broker that does
// not answer have the state "unknown".
struct admin_result mirror_survey(struct admin *a, const char *name, mirrors_report *out);
// The same, but it waits a few seconds for mirrors that are still finding out which cluster takes writes.
struct admin_result mirror_survey_checked(struct admin *a, const char *name, mirrors_report *out);
// Finds a mirror in a report. It must exist.
struct admin_result mirror_require(struct admin *a, const mirrors_report *r, const char *name,
                                   const mirror_report **out);
struct admin_result mirror_survey_one(struct admin *a, const char *name,
                                      const mirror_report **out); // it must exist
json_t *mirror_names(struct admin *a);                            // prints nothing
// Sends AlterMirror, and gives the brokers a few seconds to learn of the change.
int mirror_alter(struct admin *a, const char *name, enum mirror_action action, mirror_setting *settings,
                 int32_t count);
// The same for any request. *switch_id is that of the response.
int mirror_send(struct admin *a, const struct kp_alter_mirror_request *q, int64_t *switch_id);
// "TOPIC-N is STATE: REASON" of the first partition that does not pass, and how many others do not. NULL if
// all pass.
const char *mirror_first_failing(struct admin *a, const mirror_report *m,
                                 bool (*passes)(const mirror_partition_report *p));

// Says what is still missing, or NULL. It sets *hopeless if waiting cannot help.
typedef const char *mirror_obstacle(struct admin *a, const mirror_report *m, void *data, bool *hopeless);
// Polls until there is no obstacle.
struct admin_result mirror_wait(struct admin *a, const char *name, int64_t limit_ms,
                                mirror_obstacle *obstacle, void *data);
// Waits until the mirror has completed a round that began after this call, and so has its source's configs,
// offsets and ACLs. It fails as mirror_wait does.
struct admin_result mirror_wait_for_round(struct admin *a, const char *name, int64_t limit_ms);

// Runs a command in a session with the mirror's source, as MIRROR_SOURCE_OPTIONS say.
int mirror_run_at_source(struct admin *a, const mirror_report *m, const struct admin_verb *verb);

static inline bool mirror_is(const mirror_report *m, enum mirror_state state)
{
    return slice_equal_str(m->state, mirror_state_name(state));
}

static inline bool mirror_partition_is_copying(const mirror_partition_report *p)
{
    return slice_equal_str(p->state, "copying");
}

// ---- mirror_status.c

json_t *mirror_number(int64_t number); // null if negative
json_t *mirror_texts(const struct slice *texts, int32_t count);
void mirror_print_lines(const json_t *lines, const char *heading, FILE *out); // nothing if there are none
json_t *mirror_not_copied(const mirror_report *m);
// Adds the problems of all mirrors to the list. Returns their summaries, or NULL if there are none.
json_t *mirror_check_health(struct admin *a, struct problems *list);

// ---- mirror_switch.c

// The topics of a switch.
struct mirror_selection {
    struct slice *names; // sorted
    int32_t count;       // 0: all of the mirror's
};
int mirror_select(struct admin *a, const mirror_report *m, struct mirror_selection *out); // by --topics
// The report with only these topics, or all for NULL. It is in the arena, and has them sorted by name.
mirror_report *mirror_narrow(struct admin *a, const mirror_report *m, const struct mirror_selection *s);
const mirror_topic_report *mirror_find_topic(const mirror_report *narrowed, struct slice name); // NULL: none
bool mirror_matches(struct slice pattern, struct slice name);       // an empty or bad pattern matches nothing
bool mirror_takes_topic(const mirror_report *m, struct slice name); // by its patterns

#define MIRROR_WAIT_MS 60000 // the default of --wait

// Reads an option in seconds. False: a usage error was printed.
bool mirror_read_ms(struct admin *a, const char *option, int64_t least_ms, int64_t otherwise_ms,
                    int32_t *out);
// No ACL is copied while a site is in a drill. The text says so if one of its mirrors is; else NULL.
const char *mirror_find_drill(struct admin *a, const mirrors_report *site);
// Begins a switch of the selection. The caller has filled in the action and what else that needs.
int mirror_begin(struct admin *a, const char *name, const struct mirror_selection *s,
                 struct kp_alter_mirror_request *q, int64_t *switch_id);
// Set `id`, and zero the rest.
struct mirror_ending {
    int64_t id;
    bool undone;
    struct errmsg obstacle; // the last one, which the report of an undone switch no longer has
};
mirror_obstacle mirror_until_switched; // its data is a mirror_ending

// ---- mirror_promote.c

mirror_obstacle mirror_until_writable; // its data is a mirror_selection

// ---- mirror_plan.c

// What a reversal does to the source. `theirs` is the source's mirror of this cluster, or NULL. Both reports
// are narrowed. The plan has the arrays `topics`, `cuts`, `starts`, `configs`, `notes` and `obstacles`, and
// for old scripts an empty `diverged`.
int mirror_plan(struct admin *here, struct admin *source, const mirror_report *ours,
                const mirror_report *theirs, bool keeps, json_t **plan);

// ---- mirror_plan_shown.c

bool mirror_plan_covers(const json_t *shown, const json_t *plan); // it names nothing new
void mirror_print_plan(json_t *plan, FILE *out);

#endif
