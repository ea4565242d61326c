// SPDX-License-Identifier: Apache-2.0
// Moves the log start past the records that a shard has replaced by newer ones (shard_drop_log).
//
// The newer records must be committed and on this broker's disk first. Otherwise a power failure could take
// them too, and with them state that is much older than the failure. A failed attempt is left to the next
// one.
#include "core/server/coordinator/host.h"
#include "core/server/broker/data_plane.h"

static void end_wait(struct host *h)
{
    if (h->trim.wait.active || h->trim.wait.ack.error != KE_NONE)
        return;
    struct wake_list wakes = {.count = 0};
    log_offset start;
    log_offset lowest;
    (void)partition_delete_records(h->partition, h->trim.offset, &start, &lowest, &wakes);
    wake_list_send(&wakes);
}

static void wake_cb(struct waiter *w)
{
    struct host *h = LIST_ENTRY(w, struct host, trim.waiter);
    if (!h->trim.wait.active)
        return;
    commit_wait_poll(&h->trim.wait);
    end_wait(h);
    host_trim(h);
}

void host_trim(struct host *h)
{
    struct shard *s = h->shard;
    if (s->obsolete.position == 0 || s->obsolete.replaced_at > h->committed || h->trim.wait.active)
        return;
    h->trim.offset = h->loaded_end + (log_offset)(s->obsolete.position - SHARD_POSITION_LOADED);
    s->obsolete.position = 0;
    h->trim.waiter.home = &h->loop->data->data->woken;
    h->trim.waiter.wake = wake_cb;
    h->trim.wait = (struct commit_wait){.ack = {.waiter = &h->trim.waiter,
                                                .partition = h->partition,
                                                .last_offset = h->log_end - 1,
                                                .epoch = h->epoch},
                                        .flush = true};
    commit_wait_start(&h->trim.wait);
    end_wait(h);
}
