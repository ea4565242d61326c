// SPDX-License-Identifier: Apache-2.0
// ReportLogs: the losses, adoptions and answers of a broker.
#include "core/controller/controller_logs.h"

#include "core/controller/best_log.h"
#include "core/controller/loss/controller_adoptions.h"
#include "core/controller/loss/controller_losses.h"
#include "core/controller/controller_producer_ids.h"
#include "core/controller/loss/lost_logs.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/protocol/gen/report_logs_request.h"
#include "core/protocol/gen/report_logs_response.h"

// ---- losses ---------------------------------------------------------------------------------------------
broker_id controller__retire_log(struct controller *c, const struct image_topic *t, partition_id index,
                                 broker_id id, struct log_loss loss, struct record_list *records)
{
    const struct image_partition *p = topic_partition(t, index);
    struct log_survey *survey = log_survey_find(&c->sessions->surveys, topic_id(t), index, p->epoch);
    if (survey)
        log_survey_forget(survey, id);
    struct partition_change b;
    partition_change__init(&b, c, t, index, p);
    partition_change__retire(&b, id, true);
    b.election = ELECTION_ONLINE; // an unclean election must compare this log too: the next tick does
    if (!partition_change__finish(&b, records))
        (void)partition_change__add_record(c, t, index, records);
    broker_id elected = records->items[records->count - 1].body.partition_change.leader;
    broker_id leader = elected == LEADER_NO_CHANGE ? p->leader : elected;
    if (leader == LEADER_NONE) {
        leader_epoch epoch = p->epoch + (elected != LEADER_NO_CHANGE);
        log_mark_set(records, t, index, id, LOG_MARK_LOST, epoch);
        if (log_loss_encode(loss) != log_loss_encode(lost_log_reported(c->image, t, index, id)))
            lost_log_set_reported(records, t, index, id, loss, epoch);
        c->sessions->repair = true; // the mark may start a survey
    }
    return leader;
}

// The report holds for one partition epoch and ends it. So no copy of the report, and no ISR proposal from
// before the loss, can apply afterwards.
static enum kafka_error take_loss(struct controller *c, broker_id id,
                                  const struct kp_report_logs_request_loss *loss, struct record_list *records)
{
    const struct image_partition *p = image_partition(c->image, loss->topic_id, loss->partition_index);
    if (!p || !partition_has_replica(p, id))
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    if (loss->partition_epoch != p->partition_epoch)
        return KE_INVALID_UPDATE_VERSION;
    const struct image_topic *t = image_topic(c->image, loss->topic_id);
    if (p->replicas_count == 1) {
        controller__note_loss(c, controller__loss(t, loss->partition_index, LOSS_LOG_LOST, id), records);
        return KE_NONE;
    }
    struct log_loss earlier = lost_log_reported(c->image, t, loss->partition_index, id);
    (void)controller__retire_log(c, t, loss->partition_index, id,
                                 log_loss_merge(earlier, log_loss_decode(loss->former_end)), records);
    return KE_NONE;
}

// The followers of a mirror truncate on purpose, when its leader goes back to where the source has forked.
static void take_removal(struct controller *c, broker_id id, const struct kp_report_logs_request_removal *in,
                         struct record_list *records)
{
    struct mirrored_topic origin;
    if (!image_partition(c->image, in->topic_id, in->partition_index) ||
        (in->truncated && mirrored_topic_of(c->image, in->topic_id, &origin)))
        return;
    const char *cause = in->truncated ? LOSS_TRUNCATED : LOSS_LOG_LOST;
    if (!in->truncated && in->from_offset >= 0 &&
        in->to_offset == in->from_offset) // none is known to be gone
        cause = LOSS_UNCLEAN_SHUTDOWN;
    if (in->unknown_outcome)
        cause = LOSS_UNKNOWN_OUTCOME;
    struct record_loss loss =
        controller__loss(image_topic(c->image, in->topic_id), in->partition_index, cause, id);
    loss.from = in->from_offset >= 0 ? in->from_offset : -1;
    loss.to = in->to_offset > loss.from ? in->to_offset : -1;
    controller__note_loss(c, loss, records);
}

// ---- answers --------------------------------------------------------------------------------------------
// No checksum covers a batch's leader epoch. Epochs that the partition has not reached count as damage.
static void read_epochs(const struct kp_report_logs_request_log *in, struct log_answer *out)
{
    leader_epoch above = in->leader_epoch;
    for (int32_t i = 0; i < in->epochs_count && out->epochs_count < LOG_SURVEY_EPOCHS_MAX; i++) {
        if (in->epochs[i].epoch < 0 || in->epochs[i].epoch >= above) {
            out->damaged += out->damaged < INT64_MAX;
            continue;
        }
        out->epochs[out->epochs_count].epoch = above = in->epochs[i].epoch;
        out->epochs[out->epochs_count++].start = in->epochs[i].start_offset;
    }
}

// A replica that has missed a mirror's cut still counts the records beyond it as committed.
static void apply_mirror_cut(const struct controller *c, const struct log_survey *survey,
                             struct log_answer *a)
{
    struct mirrored_partition p = mirrored_partition_in(c->image, survey->topic_id, survey->index);
    if (log_answer_last_epoch(a) < p.cut_epoch && a->high_watermark > p.cut_offset)
        a->high_watermark = p.cut_offset;
}

// A broker knows only of the last loss that its current process has found.
static void apply_earlier_losses(const struct controller *c, const struct log_survey *survey,
                                 struct log_answer *a)
{
    const struct image_topic *t = image_topic(c->image, survey->topic_id);
    struct log_loss earlier = lost_log_reported(c->image, t, survey->index, a->broker);
    if (log_loss_is_wider(earlier, a->loss)) {
        a->loss = earlier;
        a->is_loss_exact = false;
    }
}

static void take_answer(struct controller *c, const struct image_broker *broker,
                        const struct kp_report_logs_request_log *in, struct record_list *records)
{
    const struct image_partition *p = image_partition(c->image, in->topic_id, in->partition_index);
    struct log_survey *survey =
        log_survey_find(&c->sessions->surveys, in->topic_id, in->partition_index, in->leader_epoch);
    if (!survey || !p || p->epoch != in->leader_epoch || p->leader != LEADER_NONE ||
        !partition_has_replica(p, broker->id))
        return;
    const struct log_answer *old = log_survey_answer(survey, broker->id);
    if (!old || old->registration != broker->epoch)
        controller_session_of(c->sessions, broker->id, broker->epoch)->answered = c->now;
    struct log_answer answer = {.broker = broker->id,
                                .registration = broker->epoch,
                                .received = c->now,
                                .unreadable = in->error_code != KE_NONE,
                                .end = in->end_offset,
                                .high_watermark = in->high_watermark,
                                .loss = log_loss_decode(in->former_end),
                                .is_loss_exact = in->exact_former_end,
                                .damaged = in->damaged_offsets};
    read_epochs(in, &answer);
    apply_earlier_losses(c, survey, &answer);
    apply_mirror_cut(c, survey, &answer);
    log_survey_put(survey, &answer);
    struct partition_change b;
    partition_change__init(&b, c, image_topic(c->image, in->topic_id), in->partition_index, p);
    (void)partition_change__finish(&b, records);
}

static bool is_wanted(const struct controller *c, const struct log_survey *s,
                      const struct image_broker *broker)
{
    const struct log_answer *a = log_survey_answer(s, broker->id);
    if (a && a->registration == broker->epoch &&
        (!a->unreadable || c->now < a->received + (mono_us)LOG_SURVEY_RETRY_MS * 1000))
        return false;
    const struct image_partition *p = image_partition(c->image, s->topic_id, s->index);
    return p && p->epoch == s->epoch && p->leader == LEADER_NONE && partition_has_replica(p, broker->id) &&
           image_broker_dir_online(broker, partition_directory_of(p, broker->id));
}

static void list_wanted(struct controller *c, const struct image_broker *broker,
                        struct kp_report_logs_response *out)
{
    const struct hmap *surveys = &c->sessions->surveys.by_partition;
    size_t room = hmap_count(surveys) < LOG_SURVEY_BATCH_MAX ? hmap_count(surveys) : LOG_SURVEY_BATCH_MAX;
    out->wanted = arena_alloc(c->arena, room * sizeof *out->wanted + 1);
    size_t at = 0;
    for (const struct hmap_slot *slot;
         (size_t)out->wanted_count < room && (slot = hmap_next(surveys, &at)) != NULL;) {
        const struct log_survey *s = slot->value;
        if (is_wanted(c, s, broker))
            out->wanted[out->wanted_count++] = (struct kp_report_logs_response_wanted){
                .topic_id = s->topic_id, .partition_index = s->index, .leader_epoch = s->epoch};
    }
}

// Each decision starts from the same image, so a request may change a partition only once.
static bool is_repeated(struct controller *c, struct hmap *seen, struct uuid topic, partition_id index)
{
    uint8_t *key = arena_alloc(c->arena, sizeof topic + sizeof index);
    memcpy(key, &topic, sizeof topic);
    memcpy(key + sizeof topic, &index, sizeof index);
    return controller__seen(seen, slice_of(key, sizeof topic + sizeof index));
}

// A new producer with an id from a copy would have its first batches taken for repeats, or refused.
static void take_adoptions(struct controller *c, const struct kp_report_logs_request *in, struct hmap *seen,
                           struct kp_report_logs_response *out, struct record_list *records)
{
    int64_t next_producer_id = 0;
    out->adoption_errors = arena_alloc(c->arena, LOG_SURVEY_BATCH_MAX * sizeof *out->adoption_errors);
    for (int32_t i = 0; i < in->adoptions_count; i++) {
        const struct kp_report_logs_request_adoption *a = &in->adoptions[i];
        enum kafka_error error = is_repeated(c, seen, a->topic_id, a->partition_index)
                                     ? KE_INVALID_UPDATE_VERSION
                                     : controller__take_adoption(c, in->broker_id, a, records);
        out->adoption_errors[out->adoption_errors_count++] = (int16_t)error;
        if (error == KE_NONE && a->next_producer_id > next_producer_id &&
            a->next_producer_id <= ADOPTED_PRODUCER_ID_MAX)
            next_producer_id = a->next_producer_id;
    }
    controller__skip_producer_ids(c, next_producer_id, records);
}

void controller_report_logs(struct controller *c, const struct kp_report_logs_request *in,
                            struct kp_report_logs_response *out, struct record_list *records)
{
    kp_report_logs_response_init(out);
    out->error_code = (int16_t)controller__check_epoch(c, in->broker_id, in->broker_epoch);
    if (in->losses_count > LOG_SURVEY_BATCH_MAX || in->logs_count > LOG_SURVEY_BATCH_MAX ||
        in->removals_count > LOG_SURVEY_BATCH_MAX || in->adoptions_count > LOG_SURVEY_BATCH_MAX)
        out->error_code = KE_INVALID_REQUEST;
    if (out->error_code != KE_NONE)
        return;
    const struct image_broker *broker = image_broker(c->image, in->broker_id);
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    take_adoptions(c, in, &seen, out, records);
    out->loss_errors = arena_alloc(c->arena, LOG_SURVEY_BATCH_MAX * sizeof *out->loss_errors);
    for (int32_t i = 0; i < in->losses_count; i++) {
        const struct kp_report_logs_request_loss *loss = &in->losses[i];
        enum kafka_error error = is_repeated(c, &seen, loss->topic_id, loss->partition_index)
                                     ? KE_INVALID_UPDATE_VERSION
                                     : take_loss(c, broker->id, loss, records);
        out->loss_errors[out->loss_errors_count++] = (int16_t)error;
    }
    for (int32_t i = 0; i < in->logs_count; i++)
        if (!is_repeated(c, &seen, in->logs[i].topic_id, in->logs[i].partition_index))
            take_answer(c, broker, &in->logs[i], records);
    hmap_fini(&seen);
    for (int32_t i = 0; i < in->removals_count; i++)
        take_removal(c, broker->id, &in->removals[i], records);
    list_wanted(c, broker, out);
}
