// SPDX-License-Identifier: Apache-2.0
// ReportLogs, and what a registration says about a broker's logs.
#include "core/controller/controller_logs.h"

#include "core/base/log_digest.h"
#include "core/base/broker_list.h"
#include "core/controller/best_log.h"
#include "core/controller/controller_adoptions.h"
#include "core/controller/controller_losses.h"
#include "core/controller/controller_producer_ids.h"
#include "core/controller/lost_logs.h"
#include "core/metadata/fence_reason.h"
#include "core/metadata/mirrors.h"
#include "core/protocol/gen/broker_registration_request.h"
#include "core/protocol/gen/report_logs_request.h"
#include "core/protocol/gen/report_logs_response.h"
#include "core/protocol/kraft_tags.h"

// ---- losses ---------------------------------------------------------------------------------------------
broker_id controller__retire_log(struct controller *c, const struct image_topic *t, partition_id index,
                                 broker_id id, struct record_list *records)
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
        log_mark_set(records, t, index, id, LOG_MARK_LOST, p->epoch + (elected != LEADER_NO_CHANGE));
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
    (void)controller__retire_log(c, t, loss->partition_index, id, records);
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
    struct record_loss loss = controller__loss(image_topic(c->image, in->topic_id), in->partition_index,
                                               in->truncated ? LOSS_TRUNCATED : LOSS_LOG_LOST, id);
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
    bool promises_hold = controller_session_of(c->sessions, broker->id, broker->epoch)->promises_hold;
    struct log_answer answer = {.broker = broker->id,
                                .registration = broker->epoch,
                                .received = c->now,
                                .unreadable = in->error_code != KE_NONE,
                                .end = in->end_offset,
                                .high_watermark = in->high_watermark,
                                .former_end = in->former_end,
                                .exact_former_end = in->exact_former_end,
                                .all_synced = in->all_synced && promises_hold,
                                .damaged = in->damaged_offsets};
    read_epochs(in, &answer);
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

static struct slice partition_key(struct controller *c, struct uuid topic, partition_id index)
{
    uint8_t *key = arena_alloc(c->arena, sizeof topic + sizeof index);
    memcpy(key, &topic, sizeof topic);
    memcpy(key + sizeof topic, &index, sizeof index);
    return slice_of(key, sizeof topic + sizeof index);
}

// Each decision starts from the same image, so a request may change a partition only once.
static bool is_repeated(struct controller *c, struct hmap *seen, struct uuid topic, partition_id index)
{
    return controller__seen(seen, partition_key(c, topic, index));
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

// ---- registration ---------------------------------------------------------------------------------------
// Whether the directory's clean mark is from before the broker's previous registration. A replica whose
// directory is not known may be in any of them.
static bool is_old_copy(struct slice marks, struct uuid dir, broker_epoch previous)
{
    struct uuid marked;
    broker_epoch epoch;
    while (kp_tag_next_clean_mark(&marks, &marked, &epoch)) {
        if (epoch >= 0 && epoch < previous && (uuid_is_reserved(dir) || uuid_equal(marked, dir)))
            return true;
    }
    return false;
}

void controller__mark_returned_logs(struct controller *c, const struct kp_broker_registration_request *in,
                                    broker_epoch previous, struct record_list *records)
{
    struct slice marks = kp_tag_get(&in->unknown_tags, KP_TAG_CLEAN_MARKS);
    if (slice_is_null(marks))
        return;
    broker_id id = in->broker_id;
    struct image_walk w = {0};
    while (records->count + 1 < CONTROLLER_RECORDS_MAX &&
           image_walk_next(c->image, IMAGE_SET_LEADER, LEADER_NONE, &w)) {
        const struct image_partition *p = w.partition;
        bool in_isr = partition_in_isr(p, id);
        if (p->replicas_count == 1 || !(in_isr || broker_list_has(PARTITION_LIST(p, last_elr), id)))
            continue;
        enum log_mark mark = in_isr ? LOG_MARK_UNCLEAN : LOG_MARK_NONE;
        if (is_old_copy(marks, partition_directory_of(p, id), previous))
            mark = LOG_MARK_LOST;
        if (mark > log_mark_of(c->image, w.topic, w.index, id))
            log_mark_set(records, w.topic, w.index, id, mark, p->epoch);
    }
}

// Whether the directory is online, but not known to hold all that registration `previous` wrote. A replica
// whose directory is not known is in doubt if all of them are.
static bool is_in_doubt(struct slice marks, struct uuid dir, broker_epoch previous)
{
    struct uuid marked;
    broker_epoch epoch;
    bool online = false;
    while (kp_tag_next_clean_mark(&marks, &marked, &epoch)) {
        if (!uuid_is_reserved(dir) && !uuid_equal(marked, dir))
            continue;
        if (epoch >= 0 && epoch >= previous)
            return false;
        online = true;
    }
    return online;
}

static bool was_never_unfenced(const struct image_broker *b)
{
    return b->fenced && (b->fence_reason == FENCE_NONE || b->fence_reason == FENCE_RESTARTED);
}

// The oldest registration that can vouch for a directory. One that was never unfenced has acknowledged
// nothing, but what the one before it had not flushed may have gone with it.
static broker_epoch last_writer_of(const struct image_broker *old)
{
    return old && !was_never_unfenced(old) ? old->epoch : 0;
}

// A process that was stopped while it registered may not have learned its epoch, and hands on the one before.
bool controller__kept_all_records(const struct kp_broker_registration_request *in,
                                  const struct image_broker *old)
{
    if (in->previous_broker_epoch == old->epoch)
        return true;
    struct slice marks = kp_tag_get(&in->unknown_tags, KP_TAG_CLEAN_MARKS);
    return in->previous_broker_epoch >= 0 && in->previous_broker_epoch < old->epoch &&
           was_never_unfenced(old) && !slice_is_null(marks) && !is_old_copy(marks, UUID_ZERO, old->epoch);
}

// A broker that has stopped in order leaves a clean mark and no promises, so these are from an older copy.
bool controller__promises_hold(const struct kp_broker_registration_request *in,
                               const struct image_broker *old)
{
    struct slice rest = kp_tag_get(&in->unknown_tags, KP_TAG_SYNCED_LOGS);
    bool hold = rest.len > 0 && !(old && old->fence_reason == FENCE_SHUTDOWN);
    for (struct kp_synced_log log; hold && kp_tag_next_synced_log(&rest, &log);)
        hold = log.promised_by >= last_writer_of(old);
    return hold;
}

// Adds the partitions whose logs had synced all that they acknowledged.
static void list_synced(struct controller *c, const struct kp_broker_registration_request *in,
                        struct hmap *synced)
{
    struct slice rest = kp_tag_get(&in->unknown_tags, KP_TAG_SYNCED_LOGS);
    struct kp_synced_log log;
    for (unsigned n = 0; n < KP_SYNCED_LOGS_MAX && kp_tag_next_synced_log(&rest, &log); n++)
        (void)controller__seen(synced, partition_key(c, log.topic_id, log.partition));
}

void controller__note_only_logs(struct controller *c, const struct kp_broker_registration_request *in,
                                const struct image_broker *old, struct record_list *records)
{
    broker_epoch previous = old ? old->epoch : 0;
    if (in->previous_broker_epoch >= previous)
        return;
    broker_epoch last_writer = last_writer_of(old);
    struct hmap synced;
    hmap_init_for_peers(&synced, HMAP_SLICE);
    if (controller__promises_hold(in, old))
        list_synced(c, in, &synced);
    struct slice marks = kp_tag_get(&in->unknown_tags, KP_TAG_CLEAN_MARKS);
    struct image_walk w = {0};
    while (records->count + 1 < CONTROLLER_RECORDS_MAX &&
           image_walk_next(c->image, IMAGE_SET_REPLICA, in->broker_id, &w)) {
        struct uuid dir = partition_directory_of(w.partition, in->broker_id);
        if (w.partition->replicas_count > 1 || !is_in_doubt(marks, dir, last_writer))
            continue;
        struct uuid digest = log_digest(topic_id(w.topic), w.index, topic_name(w.topic));
        if (hmap_get(&synced, partition_key(c, topic_id(w.topic), w.index)) ||
            hmap_get(&synced, partition_key(c, digest, LOG_DIGEST_PARTITION)))
            continue;
        bool is_copy = is_old_copy(marks, dir, previous);
        struct record_loss loss = controller__loss(
            w.topic, w.index, is_copy ? LOSS_LOG_LOST : LOSS_UNCLEAN_SHUTDOWN, in->broker_id);
        struct record_loss noted; // by an earlier attempt, whose batch was full
        if (!loss_find(c->image, loss.topic_id, loss.partition, loss.cause, &noted) || noted.id < previous)
            controller__note_loss(c, loss, records);
    }
    hmap_fini(&synced);
}
