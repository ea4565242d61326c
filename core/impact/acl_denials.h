// SPDX-License-Identifier: Apache-2.0
// Who would be denied after a change of the ACLs or of the default: the sum of the nodes' answers.
#ifndef KRAFT_IMPACT_ACL_DENIALS_H
#define KRAFT_IMPACT_ACL_DENIALS_H

#include <jansson.h>

#include "core/base/strbuf.h"

struct kp_describe_lost_rights_response;

enum denials_outcome {
    DENIALS_IMPOSSIBLE, // the change takes no right from anybody
    DENIALS_NO_ACLS,    // the cluster has no authorizer
    DENIALS_JUDGED,     // by at least one node
    DENIALS_UNKNOWN,    // no node has judged it
};

// Zeroed, it denies nobody.
struct acl_denials {
    enum denials_outcome outcome;
    // One for each principal, host and right, in that order. Their keys are in preview-reference.md.
    json_t *rows;
    json_t *unasked;     // ids of the nodes without a report
    int64_t watched_ms;  // the shortest time of any node
    int32_t newest_node; // that node
    bool overflowed;     // it has dropped older uses
    bool truncated, screened;
    int16_t error; // of a node that has refused the question
};

// Takes the answers to one DescribeLostRights. Nodes that did not answer need no entry.
struct acl_denials acl_denials_of(const struct kp_describe_lost_rights_response *answers, size_t count);
void acl_denials_fini(struct acl_denials *d);
bool acl_denials_are_partial(const struct acl_denials *d); // others may be denied too

// Each appends its sentences, if it has any: who is cut off and why the answer is partial; only the latter;
// for how long the nodes have watched.
void acl_denials_describe(const struct acl_denials *d, struct strbuf *out);
void acl_denials_describe_gaps(const struct acl_denials *d, struct strbuf *out);
void acl_denials_describe_watch(const struct acl_denials *d, struct strbuf *out);

#endif
