// SPDX-License-Identifier: Apache-2.0
// How the handler of CopyMetadata reaches the node's metadata, which lives on other loops.
#ifndef KRAFT_SERVER_COPY_SOURCE_H
#define KRAFT_SERVER_COPY_SOURCE_H

struct kp_copy_metadata_request;
struct request;

struct copy_source {
    // Called on the request's loop. Answers the request, at once or later.
    void (*answer)(struct copy_source *source, struct request *rq, const struct kp_copy_metadata_request *in);
};

#endif
