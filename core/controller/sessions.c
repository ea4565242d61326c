// SPDX-License-Identifier: Apache-2.0
// The table of heartbeat sessions.
#include "core/controller/sessions.h"

#include "core/base/mem.h"
#include "core/controller/broker_load.h"

void controller_sessions_init(struct controller_sessions *s, mono_us now)
{
    hmap_init(&s->by_id, HMAP_U64);
    hmap_init(&s->removals, HMAP_U64);
    s->latency = (struct cluster_latency){0};
    hmap_init(&s->loads, HMAP_U64);
    log_surveys_init(&s->surveys);
    s->penalties_digest = 0;
    s->started = now;
}

void controller_sessions_reset(struct controller_sessions *s, mono_us now)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->by_id, &at)) != NULL;)
        mem_free(slot->value);
    hmap_clear(&s->by_id);
    at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->loads, &at)) != NULL;)
        broker_load_unref(slot->value);
    hmap_clear(&s->loads);
    hmap_clear(&s->removals);
    s->latency.late_s = 0;
    log_surveys_clear(&s->surveys);
    s->penalties_digest = 0;
    s->repair = true; // the previous controller may have left elections undone
    s->started = now;
}

void controller_sessions_fini(struct controller_sessions *s)
{
    controller_sessions_reset(s, 0);
    hmap_fini(&s->by_id);
    hmap_fini(&s->removals);
    hmap_fini(&s->loads);
    log_surveys_fini(&s->surveys);
}

struct controller_session *controller_session_of(struct controller_sessions *s, broker_id id,
                                                 broker_epoch epoch)
{
    struct controller_session *session = hmap_get_u64(&s->by_id, (uint32_t)id);
    if (!session) {
        session = mem_zalloc(sizeof *session);
        session->epoch = -1;
        (void)hmap_put_u64(&s->by_id, (uint32_t)id, session);
    }
    if (session->epoch != epoch)
        *session = (struct controller_session){.id = id,
                                               .epoch = epoch,
                                               .heard = s->started,
                                               .unfenced = s->started,
                                               .metadata_offset = -1,
                                               .shutdown_offset = -1};
    return session;
}

bool controller_session_valid(struct controller_sessions *s, broker_id id, broker_epoch epoch, mono_us now,
                              uint32_t timeout_ms)
{
    const struct controller_session *session = controller_session_of(s, id, epoch);
    return !session->gone && (now < session->heard || now - session->heard < (mono_us)timeout_ms * 1000);
}

void controller_session_touch(struct controller_sessions *s, broker_id id, broker_epoch epoch, mono_us now)
{
    struct controller_session *session = hmap_get_u64(&s->by_id, (uint32_t)id);
    if (session && session->epoch == epoch)
        session->heard = now;
}

static mono_us postponed(mono_us time, mono_us pause, mono_us now)
{
    return time + pause < now ? time + pause : now;
}

void controller_sessions_extend(struct controller_sessions *s, mono_us pause, mono_us now)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->by_id, &at)) != NULL;) {
        struct controller_session *session = slot->value;
        session->heard = postponed(session->heard, pause, now);
    }
    s->started = postponed(s->started, pause, now);
}

void controller_session_forget(struct controller_sessions *s, broker_id id)
{
    mem_free(hmap_remove_u64(&s->by_id, (uint32_t)id));
    broker_load_unref(hmap_remove_u64(&s->loads, (uint32_t)id));
}
