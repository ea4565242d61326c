// SPDX-License-Identifier: Apache-2.0
// The share coordinator on one broker, and each data loop's state client and dead-letter queue.
#ifndef KRAFT_SERVER_SHARE_STATE_SERVICE_H
#define KRAFT_SERVER_SHARE_STATE_SERVICE_H

struct broker;
struct broker_loop;

// Sets b->share_states and each loop's `share_client` and `dead_letters`. The rules of coordinator_create,
// _stop and _free apply.
void share_state_service_create(struct broker *b);
void share_state_service_stop(struct broker *b);
void share_state_service_free(struct broker *b);

// The parts of one loop, for the three above. Any thread.
struct share_client *share_client__create(struct broker_loop *loop);
void share_client__stop(struct share_client *c);
void share_client__free(struct share_client *c);
struct letter_queue *letter_queue__create(struct broker_loop *loop);
void letter_queue__stop(struct letter_queue *q);
void letter_queue__free(struct letter_queue *q);

#endif
