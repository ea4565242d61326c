// SPDX-License-Identifier: Apache-2.0
// RestoreBackup: creates a topic as a read-only copy, takes it up again, and promotes it.
#include "core/controller/backup/controller_backups.h"

#include "core/controller/mirror/controller_mirrors.h"
#include "core/controller/controller_priv.h"
#include "core/metadata/backup_restores.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/restore_backup_request.h"
#include "core/protocol/gen/restore_backup_response.h"

typedef struct kp_restore_backup_request request;
typedef struct kp_restore_backup_response response;

static struct refusal create(struct controller *c, const request *in, response *out,
                             struct record_list *records)
{
    struct kp_create_topics_request_creatable_topic topic = {
        .name = in->name,
        .num_partitions = in->partitions,
        .replication_factor = in->replication_factor,
        .configs = arena_zalloc(c->arena, ((size_t)in->configs_count + 1) * sizeof *topic.configs)};
    for (; topic.configs_count < in->configs_count; topic.configs_count++) {
        topic.configs[topic.configs_count].name = in->configs[topic.configs_count].name;
        topic.configs[topic.configs_count].value = in->configs[topic.configs_count].value;
    }
    struct kp_create_topics_response created;
    controller_create_topics(c, &(struct kp_create_topics_request){.topics = &topic, .topics_count = 1}, true,
                             &created, records);
    const struct kp_create_topics_response_creatable_topic_result *result = &created.topics[0];
    if (result->error_code != KE_NONE)
        return (struct refusal){(enum kafka_error)result->error_code, result->error_message};
    backup_restore_write(records, result->topic_id, in->series_id, c->wall);
    out->topic_id = in->validate_only ? UUID_ZERO : result->topic_id;
    out->phase = in->validate_only ? BACKUP_RESTORE_NONE : BACKUP_RESTORE_FILLING;
    for (int32_t i = 0; i < result->configs_count; i++) {
        if (i == 0)
            out->configs = arena_zalloc(c->arena, (size_t)result->configs_count * sizeof *out->configs);
        out->configs[i].name = result->configs[i].name;
        out->configs[out->configs_count++].value = result->configs[i].value;
    }
    return NO_REFUSAL;
}

static enum backup_restore_phase promote(struct controller *c, const struct image_topic *t,
                                         struct record_list *records)
{
    const struct image_config_entry only = {.key = topic_name(t)};
    const struct mirror none = {.name = SLICE_LIT("")};
    const struct mirror_switch s = {.kind = SWITCH_PROMOTE, .topics = &only, .topics_count = 1};
    return mirrors__promote(c, &none, &s, records) ? BACKUP_RESTORE_FINISHED : BACKUP_RESTORE_PROMOTING;
}

// The refusal is one that the client retries, since a leader reports its fork a moment after the promotion.
static struct refusal sum_forks(struct controller *c, const struct image_topic *t, response *out)
{
    uint64_t sum = 0;
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        struct mirrored_partition p = mirrored_partition_in(c->image, topic_id(t), i);
        if (p.mode == MIRROR_MODE_PROMOTED && p.fork_offset < 0)
            return controller__refuse(
                c, KE_LEADER_NOT_AVAILABLE,
                "The topic has been restored, but partition %d has yet to confirm that. "
                "Try again once it has a leader and enough in-sync replicas.",
                i);
        sum += p.mode == MIRROR_MODE_PROMOTED ? (uint64_t)p.fork_offset : 0;
    }
    out->forks_sum = (int64_t)sum;
    return NO_REFUSAL;
}

static struct refusal decide(struct controller *c, const request *in, response *out,
                             struct record_list *records)
{
    if (topic_name_is_internal(in->name) || in->partitions <= 0 || uuid_is_zero(in->series_id))
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "A restore needs a series, partitions and a topic that is not internal.");
    const struct image_topic *t = image_topic_named(c->image, in->name);
    bool finishes = !uuid_is_zero(in->finishes);
    if (finishes && !(t && uuid_equal(topic_id(t), in->finishes)))
        return controller__refuse(c, KE_UNKNOWN_TOPIC_ID, "The topic was deleted during its restore.");
    if (!t)
        return create(c, in, out, records);
    struct backup_restore found = backup_restore_of(c->image, topic_id(t));
    if (!uuid_equal(found.series, in->series_id))
        return controller__refuse(
            c, KE_TOPIC_ALREADY_EXISTS, "Topic '" SLICE_FMT "' already exists%s.", SLICE_ARG(in->name),
            backup_restore_is_unfinished(found) ? ", as the unfinished restore of another backup or series"
                                                : "");
    out->topic_id = topic_id(t);
    out->phase = (int8_t)found.phase;
    out->lacks_records = backup_restore_lacks_records(c->image, topic_id(t));
    if (found.phase == BACKUP_RESTORE_FINISHED && in->validate_only)
        return sum_forks(c, t, out);
    if (found.phase == BACKUP_RESTORE_FILLING && in->lacks_records && !out->lacks_records)
        backup_restore_write_lack(records, topic_id(t));
    if (found.phase == BACKUP_RESTORE_FILLING && finishes && in->needs_no_fork) {
        backup_restore_write_end(records, c->image, topic_id(t), found.series);
        out->phase = BACKUP_RESTORE_FINISHED;
        return NO_REFUSAL;
    }
    if (finishes && backup_restore_is_unfinished(found))
        out->phase = (int8_t)promote(c, t, records);
    else if (found.phase == BACKUP_RESTORE_FILLING && in->partitions > topic_partition_count(t))
        return controller__grow_topic(c, in->name, in->partitions, records); // the series has grown since
    return NO_REFUSAL;
}

void controller_restore_backup(struct controller *c, const request *in, response *out,
                               struct record_list *records)
{
    uint32_t first = records->count;
    if (in->validate_only)
        c->mutations = (struct mutation_budget){0};
    struct refusal no = controller__require_kraft(c, "restore a backup", KE_UNSUPPORTED_VERSION);
    if (no.code == KE_NONE)
        no = decide(c, in, out, records);
    if (no.code != KE_NONE || in->validate_only)
        record_list_cut(records, first);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
}
