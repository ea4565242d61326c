// SPDX-License-Identifier: Apache-2.0
// Topics that are made because somebody asked for them (auto.create.topics.enable, internal topics).
#ifndef KRAFT_SERVER_AUTO_TOPICS_H
#define KRAFT_SERVER_AUTO_TOPICS_H

#include "core/server/broker/broker.h"

struct forwarder;
struct server_config;

// broker_ops.auto_create_topics: CreateTopics with this broker's defaults.
void auto_topics_create(struct forwarder *fw, const struct server_config *config, struct request *rq,
                        const struct slice *names, unsigned count,
                        void (*done)(struct request *rq, const int16_t *errors, unsigned count));
// Creates these topics with the rights of `rq`'s client. `done` gets the first failure, valid during the
// call, or NULL. A topic that exists is no failure.
void auto_topics_create_for(struct forwarder *fw, struct request *rq,
                            struct kp_create_topics_request_creatable_topic *topics, int32_t count,
                            void (*done)(struct request *rq, const char *failure));
// broker_ops.create_own_topic.
void auto_topics_create_own(struct forwarder *fw, struct node_loop *loop,
                            const struct kp_create_topics_request_creatable_topic *topic, void *data,
                            void (*done)(void *data, int16_t error));

#endif
