// SPDX-License-Identifier: Apache-2.0
// Finds out whether this member runs on a copy of the disk of another one that runs too.
#ifndef KRAFT_RAFT_CLONE_CHECK_H
#define KRAFT_RAFT_CLONE_CHECK_H

#include "raft/message.h"

struct link;
struct peer;
struct quorum;

enum clone_check_step { CLONE_CHECK_IDLE, CLONE_CHECK_DUE, CLONE_CHECK_DIALING, CLONE_CHECK_ASKING };

struct clone_check {
    enum clone_check_step step;
    struct quorum_endpoint address;  // of the present or last check
    struct quorum_endpoint recorded; // this member's address in the configuration, at the last tick
    mono_us due_at;                  // while DUE
    struct link *link;               // while ASKING
};

void clone_check_tick(struct quorum *q);
void clone_check_link_closed(struct quorum *q, const struct link *l);
// How to refuse a hello under this member's own identity.
enum refuse_reason clone_check_answer(const struct quorum *q);
// Sees every refusal. True: it was part of a check, and the link is only to be closed.
bool clone_check_refused(struct link *l, const struct wire_refused *r);
// The new link `l` of a peer is about to displace its working one. True: both were refused instead.
bool clone_check_displaces(struct link *l, struct peer *p);

#endif
