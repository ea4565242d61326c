// SPDX-License-Identifier: Apache-2.0
// Keeps the controller informed of how this node logs in, and whether its passwords match the credentials.
//
// A report is sent at the first image and whenever one of the node's credentials changes, and is repeated
// until a controller takes it. A node without SCRAM and without `names_matter` has nothing to report.
// Certificates, tickets and tokens become a principal only on the accepting side, so a broker with
// `names_matter` asks its own inter-broker listener once who it is there. Everything happens on one loop.
#ifndef KRAFT_SERVER_LOGIN_REPORTS_H
#define KRAFT_SERVER_LOGIN_REPORTS_H

#include "core/base/node.h"
#include "core/controller/controller.h"

struct controller_channel;
struct login_reports;

// What the pointers refer to must last until login_reports_free.
struct login_reports_opts {
    struct node_loop *loop;
    struct controller_channel *channel; // on that loop
    node_id id;
    bool names_matter;                      // report the principals even without SCRAM
    const struct scram_login *logins;       // one for each enum node_listener_kind
    const struct dial_security *to_brokers; // NULL: the node is no broker
    _Atomic(const struct scram_login *)
        *failing; // set to one of `logins` that matches no credential, or NULL
};

struct login_reports *login_reports_create(const struct login_reports_opts *opts);
// Takes a newer image. `r` may be NULL in both functions.
void login_reports_image(struct login_reports *r, const struct image *image);
void login_reports_free(struct login_reports *r); // before the channel is closed

#endif
