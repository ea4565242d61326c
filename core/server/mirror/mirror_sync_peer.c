// SPDX-License-Identifier: Apache-2.0
// Reads the source's own mirrors: which of its topics are copies, their forks, and its half of a switch.
//
// Any broker of the source may answer, from an image that is not the newest. So nothing here proves that the
// source has not gone further.
#include "core/group/pattern.h"
#include "core/metadata/mirror/mirror_old_rows.h"
#include "core/protocol/gen/describe_mirrors_response.h"
#include "core/protocol/mirror_report.h"
#include "core/server/mirror/mirror_sync_priv.h"

static bool is_of_this_cluster(const struct sync_task *t, struct slice cluster)
{
    return slice_equal_str(cluster, t->home->broker->settings.cluster_id);
}

static bool is_giving(const struct sync_round *r)
{
    return r->sw.kind == SWITCH_GIVE && mirror_switch_is_open(&r->sw);
}

bool sync__exists_for_switch(const struct sync_round *r)
{
    return is_giving(r) && r->sw.before != MIRROR_MIRRORING;
}

static enum switch_phase phase_of(const mirror_report *m)
{
    enum switch_phase phase = 0;
    while (phase < SWITCH_UNDONE && !slice_equal_str(m->switch_phase, switch_phase_name(phase)))
        phase++;
    return phase;
}

// A standby that was promoted before it ever reached this cluster names it only once its checks have passed.
static bool is_counterpart(const struct sync_task *t, const mirror_report *m)
{
    return slice_equal(m->name, t->round.mirror.name) &&
           (is_of_this_cluster(t, m->source_cluster_id) ||
            (is_giving(&t->round) && m->source_cluster_id.len == 0));
}

static bool has_other_half(const struct sync_task *t, const mirror_report *m)
{
    const struct mirror_switch *own = &t->round.sw;
    return (own->kind == SWITCH_TAKE || own->kind == SWITCH_GIVE) && m->switch_id == own->id &&
           is_counterpart(t, m) &&
           slice_equal_str(m->switch_kind,
                           switch_kind_name(own->kind == SWITCH_TAKE ? SWITCH_GIVE : SWITCH_TAKE));
}

// ---- the topics

static void take_fork(struct sync_task *t, struct sync_topic *topic, const mirror_partition_report *in)
{
    const struct sync_round *r = &t->round;
    struct sync_partition *p = sync__partition(topic, in->partition_index);
    if (!p || !p->waiting || (in->fork_offset < 0 && !in->waited) ||
        (is_giving(r) && mirror_switch_covers(&r->sw, topic->name)))
        return;
    struct mirror_history own = mirrored_partition_in(r->image, topic->local.id, in->partition_index).history;
    struct mirror_history other = mirror_history_reported(in);
    p->source_history = arena_dup(&t->round.arena, &other, sizeof other);
    p->source_fork = mirror_history_cut(&own, &other);
    p->copied_epoch = in->copied_epoch;
}

// A source that has followed this cluster before its own promotion shares all that it copied. Its marker
// there is no record.
static void take_later_fork(struct sync_task *t, struct sync_topic *topic, const mirror_partition_report *in)
{
    struct sync_partition *p = sync__watched_partition(topic, in->partition_index);
    if (!p)
        return;
    struct mirrored_partition own =
        mirrored_partition_in(t->round.image, topic->local.id, in->partition_index);
    struct mirror_history other = mirror_history_reported(in);
    topic->source.promoted_later |= mirror_history_continues(&other, &own.history);
    log_offset fork = mirror_history_cut(&other, &own.history);
    if (fork > 0 && fork > own.fork_offset && fork < INT64_MAX)
        p->source_fork = fork + (fork == in->fork_offset && !in->waited);
}

static void take_topic(struct sync_task *t, const mirror_report *m, const mirror_topic_report *in)
{
    const struct sync_round *r = &t->round;
    struct sync_topic *topic = hmap_get(&r->by_name, in->name);
    if (!topic || !uuid_equal(in->topic_id, topic->source.id))
        return;
    bool is_of_here = is_of_this_cluster(t, in->source_cluster_id);
    topic->source.from_here =
        is_of_here && topic->local.partitions > 0 && uuid_equal(in->source_topic_id, topic->local.id);
    topic->source.drill = mirror_report_is_drill(in);
    topic->source.mirrors = topic->source.drill || !mirror_report_is_promoted(m, in);
    topic->source.relays = topic->source.mirrors && !topic->source.drill && !is_of_here;
    topic->source.copies_us = is_of_here && topic->source.mirrors && !in->waits;
    topic->source.offered = topic->source.from_here && is_giving(r) && slice_equal(m->name, r->mirror.name) &&
                            mirror_switch_covers(&r->sw, topic->name);
    t->round.peer.uncut_topics += topic->local.promoted && topic->source.from_here && in->waits;
    for (int32_t i = 0; topic->source.from_here && !topic->source.drill && i < in->partitions_count; i++) {
        const mirror_partition_report *p = &in->partitions[i];
        topic->source.taken_back |= p->waited || (!topic->source.mirrors && p->fork_offset < 0);
        if (topic->local.promoted)
            take_later_fork(t, topic, p);
        else
            take_fork(t, topic, p);
    }
}

// ---- the mirrors

static void fail_mirrors(struct sync_task *t, const char *why)
{
    const struct sync_round *r = &t->round;
    bool reverses = r->sw.kind >= SWITCH_TAKE && mirror_switch_is_open(&r->sw);
    if (!reverses && (t->state == MIRROR_PROMOTED || !(r->mirror.failback || r->waiting)))
        return; // it need not be Kraft
    sync__fail(t, "a failback needs the source's list of mirrors: %s", why);
    t->round.aborted = true;
}

// A mirror with the setting `failback`. One that has not reached its source does not know which that is.
static bool may_adopt_from_here(const struct sync_task *t, const mirror_report *m)
{
    return slice_equal_str(mirror_report_setting(m, MIRROR_FAILBACK), "true") &&
           !slice_equal_str(m->state, mirror_state_name(MIRROR_PROMOTED)) &&
           slice_equal(mirror_report_setting(m, MIRROR_TOPICS), t->round.mirror.topics) &&
           (m->source_cluster_id.len == 0 || is_of_this_cluster(t, m->source_cluster_id));
}

static bool excludes_all_promoting(const struct sync_task *t, const mirror_report *m)
{
    struct slice text = mirror_report_setting(m, MIRROR_EXCLUDE);
    struct pattern *exclude = text.len > 0 ? pattern_compile_utf8(text, &(struct errmsg){""}) : NULL;
    bool all = exclude != NULL;
    for (size_t i = 0; all && i < t->round.topics_count; i++)
        all = !sync__is_promoting(t, t->round.topics[i]) || sync__matches(exclude, t->round.topics[i]->name);
    pattern_free(exclude);
    return all;
}

// Even if it has not found any of the topics yet.
static bool will_fence(const struct sync_task *t, const mirror_report *m)
{
    return may_adopt_from_here(t, m) && m->source_cluster_id.len > 0 &&
           slice_equal_str(m->state, mirror_state_name(MIRROR_MIRRORING)) && !excludes_all_promoting(t, m);
}

static void take_mirrors(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const mirrors_report *in = response;
    struct sync_round *r = &t->round;
    if (in->error_code != KE_NONE) {
        fail_mirrors(t, sync__error(t, in->error_code, in->error_message));
        return;
    }
    if (!mirror_reports_have_histories(in)) { // a guess could cut records that only this cluster has
        fail_mirrors(t, "it runs a release of Kraft before 0.7.0; upgrade it");
        return;
    }
    r->peer.answered = true;
    for (const mirror_report *m = in->mirrors; m < in->mirrors + in->mirrors_count; m++) {
        r->mutual |= r->mirror.failback && may_adopt_from_here(t, m);
        r->switching |= t->state == MIRROR_DRAINING && will_fence(t, m);
        if (is_counterpart(t, m)) {
            r->peer.version = m->version;
            r->peer.in_switch = has_other_half(t, m);
            r->peer.phase = phase_of(m);
            r->peer.forced = slice_equal_str(m->switch_kind, switch_kind_name(SWITCH_FORCE));
        }
        for (int32_t i = 0; i < m->topics_count; i++) {
            r->peer.drills |= mirror_report_is_drill(&m->topics[i]);
            take_topic(t, m, &m->topics[i]);
        }
    }
}

// ---- the fence

// Only a partition's leader knows that it has stopped taking writes, and has committed those that it took.
static void take_fence(struct sync_task *t, broker_id broker, const mirror_report *m,
                       const mirror_topic_report *in)
{
    struct sync_round *r = &t->round;
    const struct sync_topic *topic = hmap_get(&r->by_name, in->name);
    if (!topic || !sync__is_promoting(t, topic))
        return;
    bool is_open = m->switch_id >= 0 && phase_of(m) < SWITCH_DONE;
    bool holds =
        r->sw.kind == SWITCH_TAKE ? has_other_half(t, m) && phase_of(m) <= SWITCH_RELEASED : !is_open;
    for (const mirror_partition_report *from = in->partitions; from < in->partitions + in->partitions_count;
         from++) {
        struct sync_partition *p = sync__partition(topic, from->partition_index);
        if (!p || p->source_leader != broker || !slice_equal_str(from->state, "waiting"))
            continue;
        r->switching = true;
        r->peer.may_lift_fence |= !holds;
        p->source_fenced = holds && from->high_watermark == from->log_end;
    }
}

static void take_fences(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const mirrors_report *in = response;
    for (const mirror_report *m = in->mirrors; m < in->mirrors + in->mirrors_count; m++)
        for (int32_t i = 0; is_of_this_cluster(t, m->source_cluster_id) && i < m->topics_count; i++)
            take_fence(t, *(const broker_id *)data, m, &m->topics[i]);
}

static void miss_mirrors(struct sync_task *t, const char *why)
{
    t->round.peer.silent = true;
    fail_mirrors(t, why);
}

static void mirrors_read(struct sync_task *t)
{
    if (!t->round.peer.answered)
        fail_mirrors(t, "it does not serve DescribeMirrors");
    else if (is_giving(&t->round))
        sync__step_give(t);
}

void sync__read_source_mirrors(struct sync_task *t)
{
    static const struct sync_api fences = {.key = KP_API_DESCRIBE_MIRRORS, .take = take_fences};
    static const struct sync_api mirrors = {
        .key = KP_API_DESCRIBE_MIRRORS, .optional = true, .take = take_mirrors, .fail = miss_mirrors};
    t->round.peer.version = -1;
    for (size_t i = 0; t->state == MIRROR_DRAINING && i < t->round.brokers_count; i++)
        sync__send(t, t->source, t->round.brokers[i], &fences, NULL, &t->round.brokers[i]);
    sync__send(t, t->source, CLUSTER_ANY_BROKER, &mirrors, NULL, NULL);
    t->next = mirrors_read;
}

// ---- drills

bool sync__has_reversed_topic(const struct sync_round *r)
{
    for (size_t i = 0; i < r->topics_count; i++)
        if (r->topics[i]->local.ours && r->topics[i]->local.origin.adopted > 0)
            return true;
    return false;
}

// Its discard would take back what was copied meanwhile, too.
bool sync__drills_here(struct sync_task *t, const char *what)
{
    const struct image *image = t->round.image;
    struct mirrored_topic copy;
    for (const struct image_topic *topic = NULL; (topic = image_topic_next(image, topic));) {
        if (mirrored_topic_of(image, topic_id(topic), &copy) && copy.promotion == PROMOTION_DRILL) {
            sync__omit(t, "%s, because of a drill", what);
            return true;
        }
    }
    return false;
}

bool sync__source_may_drill(struct sync_task *t, const char *what)
{
    const struct sync_round *r = &t->round;
    if (r->peer.drills)
        sync__omit(t, "%s" MIRROR_SOURCE_DRILLS, what);
    else if (!r->peer.answered && sync__has_reversed_topic(r))
        sync__fail(t, "%s are not copied, since the source does not say whether it is in a drill", what);
    else
        return false;
    return true;
}

// ---- what follows from it for a topic

// The standby has passed its checks, and has not given up.
static bool may_fence(const struct sync_round *r)
{
    return r->sw.phase <= SWITCH_RELEASED && r->peer.in_switch &&
           (r->peer.phase == SWITCH_DRAINING || r->peer.phase == SWITCH_READY);
}

bool sync__plan_for_switch(struct sync_task *t, const struct sync_topic *topic, enum sync_action *action)
{
    const struct sync_round *r = &t->round;
    *action = SYNC_IGNORE;
    if (topic->local.ours)
        return false;
    if (topic->source.offered && !topic->source.drill) {
        if (may_fence(r) && !topic->local.read_only)
            *action = SYNC_ADOPT;
        return true;
    }
    if (topic->local.promoted || !topic->source.matches)
        return true;
    if (sync__exists_for_switch(r))
        return true;
    if (topic->source.from_here)
        return !r->mirror.failback || topic->source.drill; // the source's mirror looks after it
    return topic->source.copies_us;                        // the original was deleted here
}
