// SPDX-License-Identifier: Apache-2.0
// CommitCopied and RecopyMirror, the changes that mirrors copy, and the replicas and skipped ranges of
// copies.
#include "core/controller/mirror/controller_copies.h"

#include "core/controller/default_factor.h"
#include "core/controller/mirror/controller_mirrors.h"
#include "core/controller/controller_priv.h"
#include "core/controller/moves/drain.h"
#include "core/metadata/tier_heads.h"
#include "core/metadata/mirror/copied.h"
#include "core/protocol/copied_change.h"
#include "core/protocol/gen/commit_copied_request.h"
#include "core/protocol/gen/commit_copied_response.h"
#include "core/protocol/gen/commit_mirror_request.h"
#include "core/protocol/gen/recopy_mirror_request.h"
#include "core/protocol/gen/recopy_mirror_response.h"
#include "core/security/authorize.h"

#define CLUSTER_ID_BYTES_MAX 255
#define RECOPIES_MAX (CONTROLLER_RECORDS_MAX / 5) // partitions of one request

int16_t copies__replication_factor(const struct controller *c, int16_t setting, int16_t source)
{
    if (setting != -1)
        return setting;
    int16_t factor = 0;
    for (const struct image_broker *b = NULL; factor < source && (b = image_broker_next(c->image, b));)
        if (!drain__why_closed(c->image, b->id))
            factor++;
    return (int16_t)(factor > default_factor_of(c, SLICE_LIT("")) ? factor : -1);
}

void copies__count_skip(struct controller *c, const struct kp_commit_mirror_request_report *report,
                        struct record_list *records)
{
    if (report->skipped_end <= 0)
        return;
    struct copied_skips known = copied_skips_of(c->image, report->topic_id, report->partition_index);
    struct copied_skips all = copied_skips_with(known, report->skipped_from, report->skipped_end);
    if (all.end != known.end)
        copied_skips_write(records, report->topic_id, report->partition_index, all);
}

// ---- CommitCopied

static struct copied_row row_in(const struct kp_commit_copied_request_row *r)
{
    return (struct copied_row){(enum copied_kind)r->kind, r->name, r->part, r->version, r->value};
}

static bool is_valid_row(struct copied_row row)
{
    return (unsigned)row.kind < COPIED_KINDS && row.version >= 0 && row.name.len <= COPIED_TEXT_BYTES_MAX &&
           row.part.len <= COPIED_TEXT_BYTES_MAX && row.value.len <= COPIED_TEXT_BYTES_MAX;
}

static bool is_valid(const struct kp_commit_copied_request *in)
{
    bool valid = in->cluster_id.len > 0 && in->cluster_id.len <= CLUSTER_ID_BYTES_MAX &&
                 in->rows_count <= CONTROLLER_RECORDS_MAX;
    for (int32_t i = 0; valid && i < in->rows_count; i++)
        valid = is_valid_row(row_in(&in->rows[i]));
    return valid;
}

void controller_commit_copied(struct controller *c, const struct kp_commit_copied_request *in,
                              struct kp_commit_copied_response *out, struct record_list *records)
{
    struct refusal no =
        is_valid(in) ? NO_REFUSAL : controller__refuse(c, KE_INVALID_REQUEST, "The rows are not valid.");
    for (int32_t i = 0; no.code == KE_NONE && i < in->rows_count; i++) {
        struct copied_row row = row_in(&in->rows[i]);
        if (row.kind != COPIED_TOPIC || image_topic_named(c->image, row.name))
            copied_write(records, c->image, in->cluster_id, &row);
    }
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
}

// ---- changes of configs and ACLs

static struct copied_row row_of(const struct copied_change *change)
{
    return (struct copied_row){(enum copied_kind)change->kind, change->name, SLICE_LIT(""), change->version,
                               change->value};
}

struct refusal copies__check_change(struct controller *c, const struct kp_unknown_tags *tags)
{
    struct copied_change change;
    struct mirror m;
    if (!kp_tag_get_copied_change(tags, &change))
        return NO_REFUSAL;
    if (c->caller && !authorize(c->caller, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return controller__refuse(c, KE_CLUSTER_AUTHORIZATION_FAILED, "Only a broker can act for a mirror.");
    struct copied_row row = row_of(&change);
    if (!is_valid_row(row))
        return controller__refuse(c, KE_INVALID_REQUEST, "The row is not valid.");
    if (!mirror_find(c->image, change.mirror, &m) || m.version != change.mirror_version ||
        !mirror_is_copying(&m) || m.source_cluster.len == 0)
        return controller__refuse(c, KE_INVALID_UPDATE_VERSION, "The mirror has changed.");
    if (row.version > 0 && copied_version(c->image, m.source_cluster, &row, c->arena) >= row.version)
        return controller__refuse(c, KE_INVALID_UPDATE_VERSION, "It has been copied since.");
    return NO_REFUSAL;
}

void copies__store_change(struct controller *c, const struct kp_unknown_tags *tags,
                          struct record_list *records)
{
    struct copied_change change;
    struct mirror m;
    if (!kp_tag_get_copied_change(tags, &change) || change.version == 0 ||
        !mirror_find(c->image, change.mirror, &m))
        return;
    struct copied_row row = row_of(&change);
    copied_write(records, c->image, m.source_cluster, &row);
}

// ---- RecopyMirror

// It is a cut at offset 0, whose files are no tail: the source has most of their records.
static struct refusal recopy_partition(struct controller *c, const struct image_topic *t,
                                       const struct mirrored_topic *origin, partition_id index,
                                       struct record_list *records)
{
    struct mirrored_partition p = mirrored_partition_of(c->image, topic_id(t), origin, index);
    struct remote_head head;
    if (p.mode != MIRROR_MODE_COPY)
        return controller__refuse(c, KE_POLICY_VIOLATION, "Partition %d is %s, so it is not copied anew.",
                                  index, p.mode == MIRROR_MODE_WAITING ? "the original" : "promoted");
    if (tier_head_of(c->image, topic_id(t), index, &head) == 0 && head.end > 0)
        return controller__refuse(
            c, KE_POLICY_VIOLATION,
            "Partition %d has uploaded records to its tier, which cannot be set aside. Save "
            "them, and delete the topic here to copy it anew.",
            index);
    mirrored_partition_recopy(&p, mirrors__next_epoch(c, t, index, records));
    mirrored_partition_write(records, c->image, topic_id(t), origin, index, &p);
    if (index == 0)
        copied_era_keep(records, c->image, topic_id(t), p.cut_epoch);
    return NO_REFUSAL;
}

static struct refusal recopy(struct controller *c, const struct kp_recopy_mirror_request *in,
                             struct record_list *records)
{
    struct mirror m;
    struct mirrored_topic origin;
    const struct image_topic *t = image_topic(c->image, in->topic_id);
    if (!mirror_find(c->image, in->name, &m) || !t || !mirrored_topic_of(c->image, in->topic_id, &origin) ||
        !slice_equal(origin.mirror, m.name))
        return controller__refuse(c, KE_RESOURCE_NOT_FOUND, "The mirror has no such topic.");
    if (m.state != MIRROR_MIRRORING)
        return controller__refuse(c, KE_POLICY_VIOLATION, "The mirror is %s, so it would copy nothing anew.",
                                  mirror_state_name(m.state));
    if (in->partitions_count == 0 || in->partitions_count > RECOPIES_MAX)
        return controller__refuse(c, KE_INVALID_REQUEST, "Name 1 to %d partitions.", RECOPIES_MAX);
    bool *seen = arena_zalloc(c->arena, (size_t)topic_partition_count(t) + 1);
    struct refusal no = NO_REFUSAL;
    for (int32_t i = 0; no.code == KE_NONE && i < in->partitions_count; i++) {
        partition_id index = in->partitions[i];
        if (index < 0 || index >= topic_partition_count(t))
            return controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION, "The topic has no partition %d.",
                                      index);
        if (!seen[index])
            no = recopy_partition(c, t, &origin, index, records);
        seen[index] = true;
    }
    return no;
}

void controller_recopy_mirror(struct controller *c, const struct kp_recopy_mirror_request *in,
                              struct kp_recopy_mirror_response *out, struct record_list *records)
{
    uint32_t before = records->count;
    struct refusal no = recopy(c, in, records);
    if (no.code != KE_NONE)
        record_list_cut(records, before);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
}
