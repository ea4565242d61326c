// SPDX-License-Identifier: Apache-2.0
// The facts that survival.c finds, and that survival_sentence.c puts into words.
#ifndef KRAFT_HEALTH_SURVIVAL_PRIV_H
#define KRAFT_HEALTH_SURVIVAL_PRIV_H

#include "core/health/machines.h"
#include "core/health/survival.h"

#define SURVIVAL_NAMES_MAX 3 // of topics or nodes in one list; the others are counted

struct topic_tally {
    int64_t count;
    struct slice names[SURVIVAL_NAMES_MAX]; // of the first ones
};

// Why a partition would not survive a loss. A *unit* is what is lost at once: a node, or a machine.
enum topic_risk {
    RISK_LAST_COPY,   // no in-sync replica would be left
    RISK_WRITES_STOP, // too few would be left, because some are missing already
    RISK_ONE_REPLICA,
    RISK_NO_SPARE_REPLICA, // its minimum needs them all
    RISK_SHARED_MACHINE,
    RISK_GROWING, // one of the three above, until the autopilot has added replicas
    RISKS
};

// Whether the voters, or the brokers, can do without any one unit.
enum margin { MARGIN_LEFT, MARGIN_USED_UP, MARGIN_NEVER };

struct loss_facts {
    enum survival_state state;
    enum margin quorum, brokers;
    struct topic_tally topics[RISKS];
    int64_t topics_at_risk; // for any reason
};

struct survival_facts {
    struct machines machines;
    struct survival_voters voters;
    struct full_dirs full;
    int32_t staying_brokers; // not drained and empty
    int64_t topics_count;
    enum survival_state power_cut;
    struct topic_tally unsynced;
    bool has_unknown_files; // a broker does not register the flush keys of its file
    struct loss_facts node_loss, machine_loss;
    struct topic_tally refusing; // writes with acks=all, in ...
    int64_t refusing_partitions;
    struct topic_tally acknowledged_alone; // their minimum is 1, though their factor allows more
};

const char *survival__sentence(const struct survival_facts *f, struct arena *arena);

#endif
