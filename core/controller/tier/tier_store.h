// SPDX-License-Identifier: Apache-2.0
// The controller's part of tiered storage: commits of heads, and the rules that protect remote records.
#ifndef KRAFT_CONTROLLER_TIER_TIER_STORE_H
#define KRAFT_CONTROLLER_TIER_TIER_STORE_H

#include "core/controller/controller.h"
#include "core/metadata/tier_heads.h"

#define TIER_COMMITS_MAX 500 // of one request

struct refusal;
struct kp_adopt_store_request;
struct kp_adopt_store_response;
struct kp_commit_remote_heads_request;
struct kp_commit_remote_heads_response;

void controller_commit_remote_heads(struct controller *c, const struct kp_commit_remote_heads_request *in,
                                    struct kp_commit_remote_heads_response *out, struct record_list *records);
void controller_adopt_store(struct controller *c, const struct kp_adopt_store_request *in,
                            struct kp_adopt_store_response *out, struct record_list *records);

// Appends the record that sets the partition's head, or removes it if `head` is NULL.
void tier_head_set(struct record_list *records, struct uuid topic, partition_id index,
                   const struct remote_head *head);

// For core/controller. Judges the configs that a topic will have; it may not exist yet.
struct refusal tier_store__check_configs(struct controller *c, struct slice topic,
                                         const struct image_config_entry *entries, int32_t count);
// Refuses a broker of that release level if it would take a tiered log's local start for its start.
struct refusal tier_store__check_broker(struct controller *c, broker_id id, int16_t release_level);

#endif
