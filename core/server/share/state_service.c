// SPDX-License-Identifier: Apache-2.0
// Starts and stops the share coordinator together with its users' side on each loop.
#include "core/server/share/state_service.h"

#include "core/server/coordinator/coordinator.h"
#include "core/share/state_shard.h"

void share_state_service_create(struct broker *b)
{
    b->share_states =
        coordinator_create(b, &share_shard_type, POOL_SHARE, "share.coordinator.write.timeout.ms", NULL);
    for (struct broker_loop *loop = b->loops; loop < b->loops + b->loops_count; loop++) {
        loop->share_client = share_client__create(loop);
        loop->dead_letters = letter_queue__create(loop);
    }
}

void share_state_service_stop(struct broker *b)
{
    for (unsigned i = 0; i < b->loops_count; i++) {
        share_client__stop(b->loops[i].share_client);
        letter_queue__stop(b->loops[i].dead_letters);
    }
    coordinator_stop(b->share_states);
}

void share_state_service_free(struct broker *b)
{
    for (unsigned i = 0; b->share_states && i < b->loops_count; i++) {
        share_client__free(b->loops[i].share_client);
        letter_queue__free(b->loops[i].dead_letters);
    }
    coordinator_free(b->share_states);
}
