// SPDX-License-Identifier: Apache-2.0
// Connects to every voter at once and reports which of them answer. It needs no active controller.
#ifndef KRAFT_SERVER_VOTER_SURVEY_H
#define KRAFT_SERVER_VOTER_SURVEY_H

#include "core/server/controller_client/voter_directory.h"

#include "core/base/err.h"

#define VOTER_SURVEY_MS 2000 // a voter that has not answered by then is reported as silent
#define VOTER_SURVEYS_MAX 16 // at once for clients: each opens a connection to every voter

struct voter_state {
    node_id id;                 // node.id
    struct uuid directory_id;   // zero in a static quorum
    const char *host;           // where it was dialled
    uint16_t port;              // the same
    bool answers;               // it runs, on the directory that has the vote
    const char *error;          // why not; NULL if it answers
    char refusal[ERRMSG_BYTES]; // see describe_voters.schema; may be empty
    log_offset log_end_offset;  // -1 if it did not say, as Apache Kafka does not
};

struct voter_report {
    node_id leader;                   // the voter that says it is active; -1 none
    leader_epoch epoch;               // the highest that a voter has named; -1 none
    unsigned count;                   // voters
    unsigned answering;               // of them
    const struct voter_state *voters; // in order of node id
};

// Called once, on `loop`, in a later turn. The report is valid during the call, and the survey is gone after
// it.
typedef void (*voter_survey_cb)(void *data, const struct voter_report *report);

struct voter_survey *voter_survey_start(struct voter_directory *directory, struct node_loop *loop,
                                        voter_survey_cb done, void *data);

// A request of version 0 that a survey sends instead of its own. The functions get the survey's `data`.
struct voter_question {
    int16_t api;
    const void *request; // kept until the survey ends
    uint32_t response_bytes_max;
    bool (*wants)(void *data, node_id voter);                      // the others are left out
    void (*take)(void *data, node_id voter, const void *response); // which is valid during the call
};
struct voter_survey *voter_survey_ask(struct voter_directory *directory, struct node_loop *loop,
                                      const struct voter_question *question, voter_survey_cb done,
                                      void *data);
void voter_survey_cancel(struct voter_survey *s); // before `done`, which is then not called

#endif
