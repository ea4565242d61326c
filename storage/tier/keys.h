// SPDX-License-Identifier: Apache-2.0
// The keys of a tiered topic's objects.
//
//   CLUSTER/TOPIC-ID/topic                                    name, partitions and configs
//   CLUSTER/TOPIC-ID/PARTITION/head/SEQUENCE-NONCE-BRANCH     head copy, after each commit
//   CLUSTER/TOPIC-ID/PARTITION/head/shared-BRANCH             two histories use the branch: delete nothing
//   CLUSTER/TOPIC-ID/PARTITION/BRANCH/SEQUENCE-NONCE.KIND     segment, page or manifest
//   CLUSTER/presence/BROKER-INCARNATION                       the lease of a broker's process that may run
//   CLUSTER/store/ID                                          an identity of the store
//
// SEQUENCE has 20 decimal digits; NONCE, BRANCH and ID have 16 hex digits.
#ifndef KRAFT_STORAGE_TIER_KEYS_H
#define KRAFT_STORAGE_TIER_KEYS_H

#include "core/protocol/remote_head.h"

#define REMOTE_KEY_BYTES 160 // longest key, with its NUL

enum remote_kind { REMOTE_SEGMENT, REMOTE_PAGE, REMOTE_MANIFEST, REMOTE_HEAD_COPY, REMOTE_KINDS };

struct remote_process {
    broker_id broker;        // node.id
    struct uuid incarnation; // new at every start
};

// Each of these writes to `out` and returns it.
const char *remote_key(const struct remote_ref *ref, partition_id partition, enum remote_kind kind,
                       char out[REMOTE_KEY_BYTES]);
const char *remote_shared_key(const struct remote_place *at, partition_id partition,
                              char out[REMOTE_KEY_BYTES]);
const char *remote_branch_directory(const struct remote_place *at, partition_id partition,
                                    char out[REMOTE_KEY_BYTES]);
// These two ignore the branch.
const char *remote_head_copy_directory(const struct remote_place *at, partition_id partition,
                                       char out[REMOTE_KEY_BYTES]);
const char *remote_topic_key(const struct remote_place *at, char out[REMOTE_KEY_BYTES]);
// `cluster` is from remote_cluster_name.
const char *store_lease_directory(const char *cluster, char out[REMOTE_KEY_BYTES]);
const char *store_lease_key(const char *cluster, const struct remote_process *process,
                            char out[REMOTE_KEY_BYTES]);
const char *remote_identity_directory(const char *cluster, char out[REMOTE_KEY_BYTES]);
const char *remote_identity_key(const char *cluster, uint64_t id, char out[REMOTE_KEY_BYTES]);

// The parsers read the last name of a listed key. False: Kraft does not write such a name.
bool remote_object_name_parse(const char *key, struct remote_id *id, enum remote_kind *kind);
bool remote_head_copy_name_parse(const char *key, struct remote_id *id, uint64_t *branch);
bool remote_shared_name_parse(const char *key, uint64_t *branch);
bool store_lease_name_parse(const char *key, struct remote_process *process);
bool remote_identity_name_parse(const char *key, uint64_t *id);

#endif
