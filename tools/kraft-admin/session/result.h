// SPDX-License-Identifier: Apache-2.0
// The result of a call that commands share: success, or failures that nobody has printed yet.
//
// Only the caller knows what a failure means. One command must end with it, another shows a dash in a column,
// and a third asks again in a second. So a shared call prints no failure, and its caller chooses:
//
//     int status = admin_report(a, acls_fetch(a, &any, &acls)); // prints the failure; the exit status
//     bool known = !acls_fetch(a, &any, &acls).failed;          // does without the answer
//
// A result is no exit status, and the compiler refuses a call whose result is unused. A report can therefore
// be left out on purpose, but not forgotten.
#ifndef KRAFT_TOOLS_ADMIN_RESULT_H
#define KRAFT_TOOLS_ADMIN_RESULT_H

#include "core/base/arena.h"

#ifdef __clang__
#define ADMIN_NODISCARD __attribute__((warn_unused_result))
#else
#define ADMIN_NODISCARD [[nodiscard]]
#endif

struct admin;

// A call about many groups goes on after a failure, so there may be several. They are in the command's arena.
struct ADMIN_NODISCARD admin_result {
    bool failed;
    int err;   // the ERR_ code, if the last failure is that of a connection or a request; else 0
    int error; // Kafka's error code, if the last failure is the cluster's refusal; else KE_NONE
    struct admin_failure *first, *last; // private
};
#define ADMIN_SUCCESS ((struct admin_result){0})

// These make a failure. Once reported, it reads as that of admin_refused, admin_usage, admin_failed or
// admin_refusal.
struct admin_result admin_failure(struct admin *a, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
struct admin_result admin_failure_of_usage(struct admin *a, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
struct admin_result admin_failure_of_call(struct admin *a, int err);
struct admin_result admin_failure_of_refusal(struct admin *a, struct slice subject, int error_code,
                                             struct slice message);

// Appends the failures of `more`, which must not be used afterwards. Returns whether it had none.
bool admin_result_add(struct admin_result *all, struct admin_result more);
// One failure in other words, with the exit status and the codes of the result, which must have failed.
struct admin_result admin_reword(struct admin *a, struct admin_result result, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
// The last failure alone, in another arena. For a caller that is about to reset the command's.
struct admin_result admin_result_keep(struct admin *a, struct admin_result result, struct arena *arena);

// Prints each failure to standard error. Returns the exit status of the last one, or ADMIN_OK.
int admin_report(struct admin *a, struct admin_result result);
// The message of the last failure, or "". Its advice may take requests.
const char *admin_reason(struct admin *a, struct admin_result result);
// What admin_report would return. The caller, or its own caller, must tell the user in another way.
int admin_status_unreported(struct admin_result result);

#endif
