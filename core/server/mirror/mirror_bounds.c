// SPDX-License-Identifier: Apache-2.0
// Polls where the source's partitions start and end, for the copies that do not fetch.
//
// A poll is a refresh of the source's Metadata, and then two questions to the partition's leader. With the
// answers, the lag of a stopped, paused or held copy stays true, and a held one deletes what its source has
// deleted. Nothing is retried: the next poll comes soon.
#include "core/server/mirror/mirror_priv.h"

#include "core/server/partition/partition_query.h"

#define LEVEL_MS 3000 // for which a poll that has found a copy level holds; polls are closer together

bool bounds__is_polled(const struct copy *c)
{
    return c->source && (c->state == COPY_IDLE || c->state == COPY_DELAYED || c->state == COPY_LOCATING ||
                         (c->state == COPY_HELD && !c->brief) || (c->fetcher && c->fetcher->held_back));
}

void bounds__poll(struct copy *c, broker_id leader, leader_epoch epoch, bool recreated)
{
    if (!bounds__is_polled(c) || list_is_linked(&c->question.link))
        return;
    c->polled =
        (struct source_bounds){.known = true, .recreated = recreated, .level_at = mirror__now(c->service)};
    source__ask(source_fetcher__obtain(c->source, leader, 1), c, MIRROR_STEP_ASK_START, epoch);
}

static void learn(struct copy *c, struct source_bounds found)
{
    log_offset log_end = partition_snapshot(c->partition).log_end;
    bool continues = !found.recreated && !c->stop && found.end >= log_end;
    if (!continues || found.end != log_end)
        found.level_at = c->bounds.level_at;
    c->bounds = found;
    if (continues && c->state == COPY_HELD && !c->source->keep && found.start > c->start)
        c->start = found.start;
}

void bounds__take(struct source_fetcher *f, struct copy *c, log_offset offset)
{
    if (!bounds__is_polled(c) || offset < 0)
        return;
    if (c->question.asks == MIRROR_STEP_ASK_START) {
        c->polled.start = offset;
        source__ask(f, c, MIRROR_STEP_ASK_END, c->question.epoch);
    } else if (offset >= c->polled.start) {
        c->polled.end = offset;
        learn(c, c->polled);
    }
}

// ---- status

void bounds__correct(const struct copy *c, struct mirror_status *status)
{
    const struct source_bounds *b = &c->bounds;
    if (b->known && (c->stop || b->end > status->source_end)) {
        status->source_end = b->end;
        status->lag_records = b->end > status->high_watermark ? b->end - status->high_watermark : 0;
    }
    time_ms since_level = mirror__now(c->service) - b->level_at;
    if (b->level_at > 0 && since_level >= 0 && (status->lag_ms < 0 || since_level < status->lag_ms))
        status->lag_ms = since_level;
    bool hears_nothing = status->phase == MIRROR_PHASE_RETRYING || status->phase == MIRROR_PHASE_PAUSED;
    if (hears_nothing && status->lag_records == 0 && (b->level_at == 0 || since_level > LEVEL_MS))
        status->lag_records = -1;
    if (c->stop && b->known && b->recreated)
        status->lag_records = b->end - b->start;
    else if (c->stop && (!b->known || status->lag_records == 0 || mirror_has_diverged(c->stop)))
        status->lag_records = -1;
}
