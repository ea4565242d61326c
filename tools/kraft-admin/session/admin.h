// SPDX-License-Identifier: Apache-2.0
// What the verbs of kraft-admin share: the open cluster, the way of output, exit codes.
#ifndef KRAFT_TOOLS_ADMIN_H
#define KRAFT_TOOLS_ADMIN_H

#include <jansson.h>

#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/metadata_response.h"
#include "tools/client/kclient.h"
#include "tools/cli/args.h"
#include "tools/kraft-admin/session/result.h"
#include "tools/kraft-admin/text/view.h"

#define ADMIN_OK 0          // done
#define ADMIN_REFUSED 1     // the cluster refused it, or part of it; the reason is on standard error
#define ADMIN_USAGE 2       // the command line cannot be understood; nothing was sent
#define ADMIN_UNREACHABLE 3 // no server answers

// The flags of a command. habits.c has the options that come with them.
#define ADMIN_OFFLINE 1U // it runs without a connection, or calls admin_connect itself
#define ADMIN_DELETES 2U // at a terminal, it runs with --dry-run first, and asks if that destroys something
#define ADMIN_CHANGES 4U // it changes something, unless admin_is_dry
#define ADMIN_TABLES 8U  // it prints tables, and can run many times in one process

// clang-format off
#define ADMIN_WAIT_OPTION(event, limit) {"wait", "[SECONDS]", "wait " event ", at most this long (default: " limit ")"}
// clang-format on
#define ADMIN_OPTIONAL_DIAL_MS 1000 // for kclient_limits.dial_ms

// How long one call waits, where that is less than the command's --timeout.
struct admin_patience {
    struct kclient_limits limits;
    bool impatient;   // as in struct admin, for this call alone
    bool is_optional; // the command can do without the answer or asks again, so the wait is not announced
};
#define ADMIN_NEEDED ((struct admin_patience){0})
#define ADMIN_OPTIONAL ((struct admin_patience){.is_optional = true})
#define ADMIN_OPTIONAL_WITHIN(ms) ((struct admin_patience){.limits.timeout_ms = (ms), .is_optional = true})

// Of --watch. A command may make its round the last.
enum admin_round { ADMIN_FIRST_ROUND, ADMIN_LATER_ROUND, ADMIN_LAST_ROUND };

struct admin {
    struct args args;       // command line after the verb
    struct kclient *client; // the cluster
    bool json;              // --output json
    struct arena arena;     // responses; freed at the end
    struct errmsg err;      // message of the last failure
    const char *verb;       // for messages
    int timeout_ms;         // --timeout; admin_connect gives it to the client
    bool impatient;    // a request for the active controller fails as soon as no majority of voters answers
    bool patient;      // requests outlast a lost quorum until --timeout, unless `impatient` is set
    bool was_repeated; // the last request reached the cluster twice, so a refusal may be of its own effect
    int64_t voters_seen_ms;         // private to no_quorum.c
    bool majority_lost;             // the same
    json_t *destroys;               // private to impact_report.c
    const struct trial_step *trial; // private to trial.c
    json_t *names;                  // private to names.c
    const struct kp_describe_voters_response
        *no_quorum;                // the voters, if the last such request failed for that
    struct admin_session *session; // private to session.c
    enum admin_round round;
};

// A verb: name of one or two words, options, help text, and what it does with the open cluster.
struct admin_verb {
    struct args_command command; // must come first
    int (*run)(struct admin *a); // gives the exit code
};

// session.c: runs the parsed command and returns its exit status.
int admin_run(const struct args *args);
// Opens a->client unless it is open. Only a needed connection warns of the client's settings.
struct admin_result admin_connect(struct admin *a, struct admin_patience patience);
void admin_disconnect(struct admin *a);
const struct config_values *admin_properties(const struct admin *a); // empty until admin_connect

// denial.c: for a refusal by the authorizer, "; " and who lacks which operation. Otherwise empty.
const char *admin_denial(struct admin *a, struct slice subject, int error_code);

// At a terminal, prints the warning and asks whether to go on. Returns true at once for a script, or if the
// command has --yes.
bool admin_confirm(struct admin *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

bool admin_may_ask(const struct admin *a); // whether admin_confirm would
bool admin_is_dry(const struct admin *a);  // --dry-run

// Tells the user what a call is waiting for or leaves out, unless the call is optional.
void admin_notice(struct admin *a, struct admin_patience patience, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

// The next five are for a command's own failures. A call that commands share returns those of result.h.
// Prints "kraft-admin VERB: ..." to standard error; gives ADMIN_USAGE or ADMIN_REFUSED.
int admin_usage(struct admin *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
int admin_refused(struct admin *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
// Prints a->err and gives the exit code of `err`: unreachable for connection troubles, else refused.
int admin_failed(struct admin *a, int err);
// Prints "SUBJECT: ERROR_NAME: message" and gives ADMIN_REFUSED. The server's message, where it has one, else
// ours.
int admin_refusal(struct admin *a, struct slice subject, int error_code, struct slice message);
// Value of an option that must be there; prints and gives NULL where it is not.
const char *admin_need(struct admin *a, const char *option);

// Sends to any broker (which forwards to the active controller where that is needed).
int admin_call(struct admin *a, int api_key, const void *request, void *response);
int admin_call_within(struct admin *a, struct admin_patience patience, int api_key, const void *request,
                      void *response);
int admin_call_node(struct admin *a, node_id node, int api_key, int version, const void *request,
                    void *response);

// Metadata of one topic (NULL: of all). An error of that one topic is a failure.
struct admin_result admin_metadata(struct admin *a, struct admin_patience patience, const char *topic,
                                   struct kp_metadata_response *out);

// Refreshes a topic's metadata and the broker addresses without printing. Returns 0, or an error code with
// a->err set: ERR_NOTFOUND if the topic does not exist, ERR_INVALID for another refusal that lasts.
int admin_find_leaders(struct admin *a, const char *topic, struct kp_metadata_response *out);
// Pauses before a retry. Returns false once failures have lasted for --timeout. Zero *since_ms on progress.
bool admin_retry(struct admin *a, int64_t *since_ms);
bool admin_retry_within(struct admin *a, struct admin_patience patience, int64_t *since_ms);
// Waits out the throttle time of a THROTTLING_QUOTA_EXCEEDED. Fails if that would
// pass --timeout. *since_ms starts at 0.
struct admin_result admin_wait_for_quota(struct admin *a, int32_t throttle_ms, int64_t *since_ms);

// Writes out what was printed. ADMIN_OK, or ADMIN_REFUSED where some of it could not be written; says so.
int admin_flush(struct admin *a);
// Prints an answer as JSON or through the view, as --output says, and frees it. Returns ADMIN_OK.
int admin_print(struct admin *a, json_t *answer, const struct view *view);
// Prints and frees the document of --output json.
int admin_print_json(json_t *document);
// Orders an array by a field of its objects, or by its values if `key` is NULL. Equal ones keep their order.
void admin_sort(json_t *rows, const char *key);
json_t *admin_text(struct slice s); // JSON text; null stays null
// "1,2,3" of an array of numbers, from the arena.
const char *admin_numbers(struct admin *a, const int32_t *numbers, int32_t count);
json_t *admin_numbers_json(const int32_t *numbers, int32_t count);

#endif
