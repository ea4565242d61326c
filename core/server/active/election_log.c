// SPDX-License-Identifier: Apache-2.0
// Warnings about decisions that may lose records or need an operator.
#include "core/base/broker_list.h"
#include "core/base/strbuf.h"
#include "core/controller/loss/losses.h"
#include "core/controller/loss/lost_logs.h"
#include "core/server/active/controller_node_priv.h"

#define LINES_MAX 100 // per operation; a broker may affect thousands of partitions

// The answers that this election compared; NULL none.
static const struct log_survey *survey_of(const struct controller_node *cn,
                                          const struct kp_partition_change_record *r)
{
    const struct image_partition *p = image_partition(cn->latest, r->topic_id, r->partition_id);
    const struct log_survey *s =
        p && r->leader >= 0 ? log_survey_find(&cn->sessions.surveys, r->topic_id, r->partition_id, p->epoch)
                            : NULL;
    return s && log_survey_answer(s, r->leader) ? s : NULL;
}

static void log_comparison(struct controller_node *cn, const struct image_topic *t,
                           const struct log_survey *s)
{
    const struct image_partition *p = topic_partition(t, s->index);
    struct strbuf text;
    strbuf_init(&text);
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const struct log_answer *a = log_survey_answer(s, partition_replicas(p)[i]);
        strbuf_printf(&text, "%s%d:", i > 0 ? "," : "", partition_replicas(p)[i]);
        if (!a || a->unreadable)
            strbuf_add_str(&text, a ? "unreadable" : "absent");
        else
            strbuf_printf(&text, "epoch:%d/end:%lld/committed:%lld/damaged:%lld", log_answer_last_epoch(a),
                          (long long)a->end, (long long)a->high_watermark, (long long)a->damaged);
    }
    log_info(cn->opts.log, "controller", "compared the replicas' logs",
             "topic=" SLICE_FMT " partition=%d leader=%d logs=%s", SLICE_ARG(topic_name(t)), s->index,
             p->leader, strbuf_text(&text));
    strbuf_fini(&text);
}

static bool lists_a_loss(const struct image *before, const struct image *after,
                         const struct kp_partition_change_record *r)
{
    static const char *const causes[] = {LOSS_UNCLEAN_ELECTION, LOSS_UNCLEAN_SHUTDOWN, LOSS_LOG_LOST};
    struct record_loss loss;
    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++)
        if (loss_find(after, r->topic_id, r->partition_id, slice_str(causes[i]), &loss) &&
            loss.id > image_offset(before) && !loss_is_only_possible(loss.cause, loss.to))
            return true;
    return false;
}

static const char *warning_for(const struct image *before, const struct image *after, bool compared,
                               const struct kp_partition_change_record *r)
{
    const struct image_partition *p = image_partition(before, r->topic_id, r->partition_id);
    const struct image_topic *t = image_topic(after, r->topic_id);
    if (!p || !t || p->replicas_count == 1)
        return NULL;
    if (r->leader < 0 || topic_partition(t, r->partition_id)->recovery != RECOVERY_RECOVERING ||
        partition_in_isr(p, r->leader) ||
        broker_list_has(broker_list_of(partition_elr(p), p->elr_count), r->leader) ||
        !lists_a_loss(before, after, r))
        return NULL;
    return broker_list_has(broker_list_of(partition_last_elr(p), p->last_elr_count), r->leader)
               ? "unclean election of the last known leader; records it had not flushed may be lost"
           : compared ? "unclean election of the replica with the best log; records that it lacks are lost"
                      : "unclean election of an out-of-sync replica; records may be lost";
}

static void log_mark(struct controller_node *cn, const struct image *after, const struct kp_config_record *r,
                     unsigned *count)
{
    struct uuid topic;
    partition_id index;
    if (!lost_log_is_marked_by(after, r, &topic, &index) || (*count)++ >= LINES_MAX)
        return;
    log_warn(cn->opts.log, "controller",
             "a replica lost its log, or part of it, while the partition has no leader; see "
             "'kraft-admin partitions explain'",
             "topic=" SLICE_FMT " partition=%d broker=" SLICE_FMT,
             SLICE_ARG(topic_name(image_topic(after, topic))), index, SLICE_ARG(r->name));
}

static void log_loss(struct controller_node *cn, const struct image *after, const struct kp_config_record *r,
                     unsigned *count, unsigned *possible)
{
    struct record_loss loss;
    if (slice_is_null(r->value) || !loss_of_record(r, &loss))
        return;
    if (loss_is_only_possible(loss.cause, loss.to)) {
        ++*possible;
        return;
    }
    if ((*count)++ >= LINES_MAX)
        return;
    log_warn(cn->opts.log, "controller", "a partition may have lost records; see 'kraft-admin history'",
             "topic=" SLICE_FMT " partition=%d cause=" SLICE_FMT " broker=%d from=%lld to=%lld",
             SLICE_ARG(topic_name(image_topic(after, loss.topic_id))), loss.partition, SLICE_ARG(loss.cause),
             loss.broker, (long long)loss.from, (long long)loss.to);
}

void controller_node_log_elections(struct controller_node *cn, const struct image *after,
                                   const struct record_list *records)
{
    unsigned count = 0, losses = 0, possible = 0;
    for (uint32_t i = 0; i < records->count; i++) {
        if (records->items[i].type == METADATA_CONFIG) {
            log_mark(cn, after, &records->items[i].body.config, &count);
            log_loss(cn, after, &records->items[i].body.config, &losses, &possible);
        }
        if (records->items[i].type != METADATA_PARTITION_CHANGE)
            continue;
        const struct kp_partition_change_record *r = &records->items[i].body.partition_change;
        const struct log_survey *survey = survey_of(cn, r);
        const char *warning = warning_for(cn->latest, after, survey != NULL, r);
        if (warning && r->leader >= 0 && cn->stats)
            metric_add_owned(&cn->stats->unclean_elections, 1);
        if ((!warning && !survey) || count++ >= LINES_MAX)
            continue;
        const struct image_topic *t = image_topic(after, r->topic_id);
        if (survey)
            log_comparison(cn, t, survey);
        if (warning)
            log_warn(cn->opts.log, "controller", warning, "topic=" SLICE_FMT " partition=%d leader=%d",
                     SLICE_ARG(topic_name(t)), r->partition_id, topic_partition(t, r->partition_id)->leader);
    }
    if (possible > 0)
        log_warn(cn->opts.log, "controller",
                 "a crash may have cost unsynced records; none is known to be missing", "partitions=%u",
                 possible);
    count = losses > count ? losses : count;
    if (count > LINES_MAX)
        log_warn(cn->opts.log, "controller", "more partitions are affected", "partitions=%u",
                 count - LINES_MAX);
}
