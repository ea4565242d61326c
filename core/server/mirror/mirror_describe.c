// SPDX-License-Identifier: Apache-2.0
// Makes a broker's answer to DescribeMirrors from the image and the partitions that it leads.
#include "core/server/mirror/mirror_priv.h"

#include "core/metadata/mirror/copied.h"
#include "core/metadata/mirror/mirror_old_rows.h"
#include "core/metadata/mirror/mirror_switches.h"
#include "core/protocol/mirror_report.h"
#include "core/server/mirror/mirror_sync.h"
#include "core/server/partition/partition_query.h"
#include "core/server/replica_manager/replica_manager.h"

static void add_progress(const struct mirror_status *status, struct arena *arena,
                         mirror_partition_report *out)
{
    if (status->reason[0])
        out->reason = arena_dup_slice(arena, slice_str(status->reason));
    out->log_start = status->log_start;
    out->high_watermark = status->high_watermark;
    out->log_end = status->log_end;
    out->source_start = status->source_start;
    out->source_end = status->source_end;
    out->lag_records = status->lag_records;
    out->lag_ms = status->lag_ms;
    out->copied_bytes = status->copied_bytes;
    out->transactions = arena_alloc(arena, status->transactions_count * sizeof *out->transactions);
    for (unsigned i = 0; i < status->transactions_count; i++)
        out->transactions[out->transactions_count++] = (struct kp_describe_mirrors_response_transaction){
            .producer_id = status->transactions[i].producer_id,
            .first_offset = status->transactions[i].first_offset};
}

static void name_full_follower(struct partition *p, struct arena *arena, mirror_partition_report *out)
{
    struct follower_snapshot *followers;
    int32_t count;
    (void)partition_followers(p, arena, &followers, &count);
    for (int32_t i = 0; i < count; i++)
        if (followers[i].progress.disk_full)
            out->reason = slice_str(arena_printf(
                arena, "the disk of broker %d is nearly full, so its replica waits; add space or move it",
                followers[i].progress.id));
}

static void describe_partition(struct mirror_service *s, struct uuid topic,
                               const struct mirrored_partition *state, struct arena *arena,
                               mirror_partition_report *out)
{
    struct mirror_status status = {.phase = MIRROR_PHASE_UNKNOWN};
    struct partition *p = out->leader_id == s->broker->settings.id
                              ? replica_manager_find(s->broker->replicas, &topic, out->partition_index)
                              : NULL;
    const struct copy *c = p ? mirror__find(s, topic, out->partition_index) : NULL;
    if (p && partition_mirror_status(p, mirror__now(s), &status)) {
        if (c && c->source)
            bounds__correct(c, &status);
        // The phase is that of the epoch before, until the next review.
        if (c && state->mode == MIRROR_MODE_COPY && c->epoch != partition_snapshot(p).epoch) {
            status.phase = MIRROR_PHASE_CHECKING;
            status.reason[0] = '\0';
        }
        add_progress(&status, arena, out);
        if (c && c->source && !c->stop && (c->state == COPY_HELD || !status.reason[0]))
            name_full_follower(p, arena, out);
        out->under_min_isr = status.phase == MIRROR_PHASE_PROMOTED && partition_snapshot(p).under_min_isr;
        if (out->under_min_isr && !status.reason[0])
            out->reason = SLICE_LIT("it has too few replicas in sync for acks=all; start the others, or "
                                    "lower min.insync.replicas");
    }
    partition_unref(p);
    mirror_history_report(state, arena, out);
    out->cut_epoch = state->cut_epoch;
    if (state->stop.len > 0) {
        status.phase = MIRROR_PHASE_STOPPED;
        out->reason = state->stop;
    } else if (state->mode == MIRROR_MODE_PROMOTED && state->fork_offset < 0) {
        status.phase = MIRROR_PHASE_PROMOTING;
    } else if (status.phase == MIRROR_PHASE_UNKNOWN &&
               (state->mode == MIRROR_MODE_PROMOTED || state->mode == MIRROR_MODE_NONE)) {
        status.phase = MIRROR_PHASE_PROMOTED;
    }
    out->state = slice_str(mirror_phase_name(status.phase));
}

static void describe_topic(struct mirror_service *s, const struct image *image, const struct image_topic *t,
                           const struct mirrored_topic *origin, struct arena *arena, mirror_topic_report *out)
{
    *out = (mirror_topic_report){
        .name = topic_name(t),
        .topic_id = topic_id(t),
        .source_cluster_id = origin->source_cluster,
        .source_topic_id = origin->source_id,
        .promotion = slice_str(origin->promotion != PROMOTION_NONE ? promotion_name(origin->promotion) : ""),
        .partitions = arena_alloc(arena, (size_t)topic_partition_count(t) * sizeof *out->partitions),
        .partitions_count = topic_partition_count(t)};
    for (partition_id i = 0; i < out->partitions_count; i++) {
        struct mirrored_partition state = mirrored_partition_of(image, out->topic_id, origin, i);
        out->waits |= state.mode == MIRROR_MODE_WAITING;
        kp_describe_mirrors_response_partition_init(&out->partitions[i]);
        out->partitions[i].partition_index = i;
        out->partitions[i].leader_id = topic_partition(t, i)->leader;
        out->partitions[i].skipped_records = copied_skips_of(image, out->topic_id, i).offsets;
        describe_partition(s, out->topic_id, &state, arena, &out->partitions[i]);
        if (origin->promotion != PROMOTION_PLANNED) // that has compared the logs itself
            out->partitions[i].copied_epoch = state.copied;
    }
}

static void add_switch(struct mirror_switch sw, time_ms now, struct arena *arena, mirror_report *out)
{
    if (sw.id < 0)
        return;
    out->switch_id = sw.id;
    out->switch_kind = slice_str(switch_kind_name(sw.kind));
    out->switch_phase = slice_str(switch_phase_name(sw.phase));
    out->switch_left_ms = mirror_switch_can_be_undone(&sw) ? mirror_switch_left_ms(&sw, now) : -1;
    out->switch_reason = sw.reason;
    out->switch_topics = arena_alloc(arena, (size_t)sw.topics_count * sizeof *out->switch_topics);
    for (int32_t i = 0; i < sw.topics_count; i++)
        out->switch_topics[out->switch_topics_count++] = sw.topics[i].key;
}

static void describe_mirror(struct mirror_service *s, const struct image *image, const struct mirror *m,
                            struct arena *arena, mirror_report *out)
{
    kp_describe_mirrors_response_mirror_init(out);
    out->name = m->name;
    out->state = slice_str(mirror_state_name(m->state));
    out->version = m->version;
    out->source_cluster_id = m->source_cluster.len > 0 ? m->source_cluster : SLICE_NULL;
    out->settings = arena_alloc(arena, (size_t)m->settings->entries_count * sizeof *out->settings);
    for (int32_t i = 0; i < m->settings->entries_count; i++)
        out->settings[out->settings_count++] = (struct kp_describe_mirrors_response_setting){
            .name = m->settings->entries[i].key, .value = m->settings->entries[i].value};
    struct mirrored_topic origin;
    size_t count = 0;
    for (const struct image_topic *t = NULL; (t = mirrored_topic_next(image, m->name, t, &origin)) != NULL;)
        count++;
    out->topics = arena_alloc(arena, count * sizeof *out->topics);
    for (const struct image_topic *t = NULL; (t = mirrored_topic_next(image, m->name, t, &origin)) != NULL;)
        describe_topic(s, image, t, &origin, arena, &out->topics[out->topics_count++]);
    add_switch(mirror_switch_of(image, m), mirror__now(s), arena, out);
    out->sync_broker = mirror_sync_broker(image);
    out->writers_check = WRITERS_PENDING;
    if (out->sync_broker == s->broker->settings.id)
        mirror_sync_describe(&s->tasks, out, arena);
}

void mirror_service_describe(struct mirror_service *s, const struct image *image, struct slice name,
                             struct arena *arena, mirrors_report *out)
{
    kp_describe_mirrors_response_init(out);
    out->stores_switches = true; // the previous release asks
    out->mirrors = arena_alloc(arena, (size_t)mirror_count(image) * sizeof *out->mirrors);
    for (int32_t i = 0; i < mirror_count(image); i++) {
        struct mirror m = mirror_at(image, i);
        if (slice_is_null(name) || slice_equal(name, m.name))
            describe_mirror(s, image, &m, arena, &out->mirrors[out->mirrors_count++]);
    }
    if (!slice_is_null(name) && out->mirrors_count == 0) {
        out->error_code = KE_RESOURCE_NOT_FOUND;
        out->error_message = SLICE_LIT("There is no mirror of that name.");
    }
}
