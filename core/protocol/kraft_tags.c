// SPDX-License-Identifier: Apache-2.0
// The layouts of Kraft's tagged fields, each with its writer and its reader.
//
// Integers are big-endian. A list has no count: its entries fill the value, the reader ignores an incomplete
// last one, and an empty list is not written unless its layout says so.
#include "core/protocol/kraft_tags.h"

#include <assert.h>

#include "core/base/bytes.h"
#include "core/base/disk_room.h"
#include "core/protocol/gen/pace_report.h"

static_assert(sizeof(struct uuid) == 16, "ids are copied as they are");

// Adds a tag and returns its value for the caller to fill.
static uint8_t *add_value(struct kp_unknown_tags *tags, uint32_t tag, size_t size, struct arena *arena)
{
    struct kp_unknown_tag *added = arena_alloc(arena, sizeof *added + size);
    uint8_t *value = (uint8_t *)(added + 1);
    *added = (struct kp_unknown_tag){tags->first, tag, slice_of(value, size)};
    tags->first = added;
    return value;
}

// Takes the next entry off a list. NULL: no complete one is left.
static const uint8_t *take_entry(struct slice *rest, size_t size)
{
    if (rest->len < size)
        return NULL;
    const uint8_t *entry = rest->data;
    *rest = slice_of(entry + size, rest->len - size);
    return entry;
}

void kp_tag_add(struct kp_unknown_tags *tags, uint32_t tag, struct slice value, struct arena *arena)
{
    struct kp_unknown_tag added = {tags->first, tag, arena_dup_slice(arena, value)};
    tags->first = arena_dup(arena, &added, sizeof added);
}

void kp_tag_add_flag(struct kp_unknown_tags *tags, uint32_t tag, struct arena *arena)
{
    kp_tag_add(tags, tag, SLICE_LIT(""), arena);
}

// KP_TAG_FIRST_USE. A shorter value counts as absent.
//   0  int64  milliseconds since 1970; 0 if not known
//   8  int8   1 if it has been used again
#define FIRST_USE_BYTES 9

void kp_tag_add_first_use(struct kp_unknown_tags *tags, time_ms at, bool reused, struct arena *arena)
{
    uint8_t *value = add_value(tags, KP_TAG_FIRST_USE, FIRST_USE_BYTES, arena);
    bytes_store_be64(value, (uint64_t)at);
    value[8] = reused;
}

bool kp_tag_get_first_use(const struct kp_unknown_tags *tags, time_ms *at, bool *reused)
{
    struct slice value = kp_tag_get(tags, KP_TAG_FIRST_USE);
    if (value.len < FIRST_USE_BYTES)
        return false;
    *at = (time_ms)bytes_load_be64(value.data);
    *reused = value.data[8] != 0;
    return true;
}

// KP_TAG_USER. A shorter value counts as absent.
//   0  uint64  the hash
void kp_tag_add_user(struct kp_unknown_tags *tags, uint64_t user, struct arena *arena)
{
    if (user != 0)
        bytes_store_be64(add_value(tags, KP_TAG_USER, sizeof user, arena), user);
}

uint64_t kp_tag_get_user(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_USER);
    return value.len < sizeof(uint64_t) ? 0 : bytes_load_be64(value.data);
}

// KP_TAG_WALL_CLOCK. A value of another length counts as absent.
//   0  int64  milliseconds since 1970
#define WALL_CLOCK_BYTES 8

void kp_tag_add_wall_clock(struct kp_unknown_tags *tags, time_ms now, struct arena *arena)
{
    bytes_store_be64(add_value(tags, KP_TAG_WALL_CLOCK, WALL_CLOCK_BYTES, arena), (uint64_t)now);
}

bool kp_tag_get_wall_clock(const struct kp_unknown_tags *tags, time_ms *now)
{
    struct slice value = kp_tag_get(tags, KP_TAG_WALL_CLOCK);
    if (value.len != WALL_CLOCK_BYTES)
        return false;
    *now = (time_ms)bytes_load_be64(value.data);
    return true;
}

// KP_TAG_FULL_PARTITIONS, a list of:
//   0  uuid   topic id
//   16 int32  partition index
#define FULL_PARTITION_BYTES 20

void kp_tag_add_full_partitions(struct kp_unknown_tags *tags, const struct kp_full_partition *partitions,
                                size_t count, struct arena *arena)
{
    if (count == 0)
        return;
    uint8_t *entry = add_value(tags, KP_TAG_FULL_PARTITIONS, count * FULL_PARTITION_BYTES, arena);
    for (size_t i = 0; i < count; i++, entry += FULL_PARTITION_BYTES) {
        memcpy(entry, &partitions[i].topic_id, sizeof(struct uuid));
        bytes_store_be32(entry + 16, (uint32_t)partitions[i].index);
    }
}

bool kp_tag_next_full_partition(struct slice *rest, struct kp_full_partition *out)
{
    const uint8_t *entry = take_entry(rest, FULL_PARTITION_BYTES);
    if (entry == NULL)
        return false;
    memcpy(&out->topic_id, entry, sizeof(struct uuid));
    out->index = (partition_id)bytes_load_be32(entry + 16);
    return true;
}

// KP_TAG_REPAIR. Any other value, of any length, asks for verified batches.
//   0  int8  1 verified, 2 unverified
#define REPAIR_VERIFIED SLICE_LIT("\1")
#define REPAIR_UNVERIFIED SLICE_LIT("\2")

void kp_tag_add_repair(struct kp_unknown_tags *tags, enum kp_repair repair, struct arena *arena)
{
    if (repair != KP_REPAIR_NONE)
        kp_tag_add(tags, KP_TAG_REPAIR, repair == KP_REPAIR_UNVERIFIED ? REPAIR_UNVERIFIED : REPAIR_VERIFIED,
                   arena);
}

enum kp_repair kp_tag_get_repair(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_REPAIR);
    if (slice_is_null(value))
        return KP_REPAIR_NONE;
    return slice_equal(value, REPAIR_UNVERIFIED) ? KP_REPAIR_UNVERIFIED : KP_REPAIR_VERIFIED;
}

// KP_TAG_PURGED. A shorter value counts as absent, and later releases may append fields.
//   0  int64   below
//   8  uint32  count
//   12 int64   delete.retention.ms; only in the response to KP_TAG_MIRROR
#define PURGED_BYTES 12
#define PURGED_WITH_RETENTION_BYTES 20

void kp_tag_add_purged(struct kp_unknown_tags *tags, struct kp_purged purged, struct arena *arena)
{
    size_t size = purged.has_retention ? PURGED_WITH_RETENTION_BYTES : PURGED_BYTES;
    uint8_t *value = add_value(tags, KP_TAG_PURGED, size, arena);
    bytes_store_be64(value, (uint64_t)purged.below);
    bytes_store_be32(value + 8, purged.count);
    if (purged.has_retention)
        bytes_store_be64(value + 12, (uint64_t)purged.delete_retention_ms);
}

struct kp_purged kp_tag_get_purged(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_PURGED);
    if (value.len < PURGED_BYTES)
        return (struct kp_purged){.below = -1};
    bool has_retention = value.len >= PURGED_WITH_RETENTION_BYTES;
    return (struct kp_purged){.below = (log_offset)bytes_load_be64(value.data),
                              .count = bytes_load_be32(value.data + 8),
                              .has_retention = has_retention,
                              .delete_retention_ms =
                                  has_retention ? (int64_t)bytes_load_be64(value.data + 12) : 0};
}

// KP_TAG_REACH. A shorter value counts as absent, and later releases may append fields.
//   0  int64  below
//   8  int64  purge_below
//   16 int64  clean_offset
#define REACH_BYTES 24

void kp_tag_add_reach(struct kp_unknown_tags *tags, struct kp_reach reach, struct arena *arena)
{
    if (!reach.is_told)
        return;
    uint8_t *value = add_value(tags, KP_TAG_REACH, REACH_BYTES, arena);
    bytes_store_be64(value, (uint64_t)reach.below);
    bytes_store_be64(value + 8, (uint64_t)reach.purge_below);
    bytes_store_be64(value + 16, (uint64_t)reach.clean_offset);
}

struct kp_reach kp_tag_get_reach(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_REACH);
    if (value.len < REACH_BYTES)
        return (struct kp_reach){.is_told = false};
    return (struct kp_reach){.is_told = true,
                             .below = (log_offset)bytes_load_be64(value.data),
                             .purge_below = (log_offset)bytes_load_be64(value.data + 8),
                             .clean_offset = (log_offset)bytes_load_be64(value.data + 16)};
}

// KP_TAG_PIPELINE in a request. A shorter value counts as absent, and later releases may append fields.
//   0  uint64  serial
//   8  uint64  sent_at
//   16 int64   read_bytes
//   24 uint32  depth
//   28 uint32  interval_us
//   32 uint32  window_bytes
#define PIPELINE_REQUEST_BYTES 36

void kp_tag_add_pipeline_request(struct kp_unknown_tags *tags, const struct kp_pipeline_request *r,
                                 struct arena *arena)
{
    uint8_t *value = add_value(tags, KP_TAG_PIPELINE, PIPELINE_REQUEST_BYTES, arena);
    bytes_store_be64(value, r->serial);
    bytes_store_be64(value + 8, r->sent_at);
    bytes_store_be64(value + 16, (uint64_t)r->read_bytes);
    bytes_store_be32(value + 24, r->depth);
    bytes_store_be32(value + 28, r->interval_us);
    bytes_store_be32(value + 32, r->window_bytes);
}

bool kp_tag_get_pipeline_request(const struct kp_unknown_tags *tags, struct kp_pipeline_request *out)
{
    struct slice value = kp_tag_get(tags, KP_TAG_PIPELINE);
    if (value.len < PIPELINE_REQUEST_BYTES)
        return false;
    *out = (struct kp_pipeline_request){.serial = bytes_load_be64(value.data),
                                        .sent_at = bytes_load_be64(value.data + 8),
                                        .read_bytes = (int64_t)bytes_load_be64(value.data + 16),
                                        .depth = bytes_load_be32(value.data + 24),
                                        .interval_us = bytes_load_be32(value.data + 28),
                                        .window_bytes = bytes_load_be32(value.data + 32)};
    return true;
}

// KP_TAG_PIPELINE in a response, with the same rules.
//   0  uint64  serial
//   8  uint64  sent_at
//   16 uint64  held_us
//   24 int64   sent_bytes
//   32 int64   unread_bytes
#define PIPELINE_RESPONSE_BYTES 40

void kp_tag_add_pipeline_response(struct kp_unknown_tags *tags, const struct kp_pipeline_response *r,
                                  struct arena *arena)
{
    uint8_t *value = add_value(tags, KP_TAG_PIPELINE, PIPELINE_RESPONSE_BYTES, arena);
    bytes_store_be64(value, r->serial);
    bytes_store_be64(value + 8, r->sent_at);
    bytes_store_be64(value + 16, r->held_us);
    bytes_store_be64(value + 24, (uint64_t)r->sent_bytes);
    bytes_store_be64(value + 32, (uint64_t)r->unread_bytes);
}

bool kp_tag_get_pipeline_response(const struct kp_unknown_tags *tags, struct kp_pipeline_response *out)
{
    struct slice value = kp_tag_get(tags, KP_TAG_PIPELINE);
    if (value.len < PIPELINE_RESPONSE_BYTES)
        return false;
    *out = (struct kp_pipeline_response){.serial = bytes_load_be64(value.data),
                                         .sent_at = bytes_load_be64(value.data + 8),
                                         .held_us = bytes_load_be64(value.data + 16),
                                         .sent_bytes = (int64_t)bytes_load_be64(value.data + 24),
                                         .unread_bytes = (int64_t)bytes_load_be64(value.data + 32)};
    return true;
}

// KP_TAG_SPAN. A shorter value counts as absent.
//   0  int64  from
//   8  int64  to
#define SPAN_BYTES 16

void kp_tag_add_span(struct kp_unknown_tags *tags, struct kp_span span, struct arena *arena)
{
    uint8_t *value = add_value(tags, KP_TAG_SPAN, SPAN_BYTES, arena);
    bytes_store_be64(value, (uint64_t)span.from);
    bytes_store_be64(value + 8, (uint64_t)span.to);
}

struct kp_span kp_tag_get_span(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_SPAN);
    if (value.len < SPAN_BYTES)
        return (struct kp_span){-1, -1};
    return (struct kp_span){(log_offset)bytes_load_be64(value.data),
                            (log_offset)bytes_load_be64(value.data + 8)};
}

// KP_TAG_EPOCH_LIMIT.
//   0  int64  offset
void kp_tag_add_epoch_limit(struct kp_unknown_tags *tags, log_offset limit, struct arena *arena)
{
    bytes_store_be64(add_value(tags, KP_TAG_EPOCH_LIMIT, sizeof limit, arena), (uint64_t)limit);
}

log_offset kp_tag_get_epoch_limit(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_EPOCH_LIMIT);
    return value.len < sizeof(log_offset) ? 0 : (log_offset)bytes_load_be64(value.data);
}

// KP_TAG_KNOWN_PARTITIONS is an int32, and KP_TAG_SEGMENT_AGE an int64. A shorter value counts as absent.
void kp_tag_add_known_partitions(struct kp_unknown_tags *tags, int32_t count, struct arena *arena)
{
    bytes_store_be32(add_value(tags, KP_TAG_KNOWN_PARTITIONS, sizeof count, arena), (uint32_t)count);
}

int32_t kp_tag_get_known_partitions(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_KNOWN_PARTITIONS);
    return value.len < sizeof(int32_t) ? 0 : (int32_t)bytes_load_be32(value.data);
}

void kp_tag_add_segment_age(struct kp_unknown_tags *tags, int64_t ms, struct arena *arena)
{
    bytes_store_be64(add_value(tags, KP_TAG_SEGMENT_AGE, sizeof ms, arena), (uint64_t)ms);
}

int64_t kp_tag_get_segment_age(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_SEGMENT_AGE);
    return value.len < sizeof(int64_t) ? 0 : (int64_t)bytes_load_be64(value.data);
}

// KP_TAG_DISQUALIFIES, KP_TAG_INTACT, KP_TAG_HAND_OVER and KP_TAG_REPEATED_PROPOSAL. Each is set whatever its
// value.
//   0  int8  1
#define PROPOSAL_FLAG SLICE_LIT("\1")

void kp_tag_add_proposal_flags(struct kp_unknown_tags *tags, struct kp_proposal_flags flags,
                               struct arena *arena)
{
    if (flags.disqualifies)
        kp_tag_add(tags, KP_TAG_DISQUALIFIES, PROPOSAL_FLAG, arena);
    if (flags.intact)
        kp_tag_add(tags, KP_TAG_INTACT, PROPOSAL_FLAG, arena);
    if (flags.hand_over)
        kp_tag_add(tags, KP_TAG_HAND_OVER, PROPOSAL_FLAG, arena);
    if (flags.repeated)
        kp_tag_add(tags, KP_TAG_REPEATED_PROPOSAL, PROPOSAL_FLAG, arena);
}

struct kp_proposal_flags kp_tag_get_proposal_flags(const struct kp_unknown_tags *tags)
{
    return (struct kp_proposal_flags){.repeated = kp_tag_has(tags, KP_TAG_REPEATED_PROPOSAL),
                                      .hand_over = kp_tag_has(tags, KP_TAG_HAND_OVER),
                                      .intact = kp_tag_has(tags, KP_TAG_INTACT),
                                      .disqualifies = kp_tag_has(tags, KP_TAG_DISQUALIFIES)};
}

// KP_TAG_CLEAN_MARKS, a list that is written even if it is empty:
//   0  uuid   directory id
//   16 int64  broker epoch
#define CLEAN_MARK_BYTES 24

void kp_tag_add_clean_marks(struct kp_unknown_tags *tags, const struct uuid *dirs, const broker_epoch *epochs,
                            size_t count, struct arena *arena)
{
    uint8_t *entry = add_value(tags, KP_TAG_CLEAN_MARKS, count * CLEAN_MARK_BYTES, arena);
    for (size_t i = 0; i < count; i++, entry += CLEAN_MARK_BYTES) {
        memcpy(entry, &dirs[i], sizeof(struct uuid));
        bytes_store_be64(entry + 16, (uint64_t)epochs[i]);
    }
}

bool kp_tag_next_clean_mark(struct slice *rest, struct uuid *dir, broker_epoch *epoch)
{
    const uint8_t *entry = take_entry(rest, CLEAN_MARK_BYTES);
    if (entry == NULL)
        return false;
    memcpy(dir, entry, sizeof(struct uuid));
    *epoch = (broker_epoch)bytes_load_be64(entry + 16);
    return true;
}

// KP_TAG_SYNCED_LOGS, a list:
//   0  uuid   topic id
//   16 int32  partition
//   20 int64  broker epoch
#define SYNCED_LOG_BYTES 28

void kp_tag_add_synced_logs(struct kp_unknown_tags *tags, const struct kp_synced_log *logs, size_t count,
                            struct arena *arena)
{
    if (count == 0)
        return;
    uint8_t *entry = add_value(tags, KP_TAG_SYNCED_LOGS, count * SYNCED_LOG_BYTES, arena);
    for (size_t i = 0; i < count; i++, entry += SYNCED_LOG_BYTES) {
        memcpy(entry, &logs[i].topic_id, sizeof(struct uuid));
        bytes_store_be32(entry + 16, (uint32_t)logs[i].partition);
        bytes_store_be64(entry + 20, (uint64_t)logs[i].flag_epoch);
    }
}

bool kp_tag_next_synced_log(struct slice *rest, struct kp_synced_log *out)
{
    const uint8_t *entry = take_entry(rest, SYNCED_LOG_BYTES);
    if (entry == NULL)
        return false;
    memcpy(&out->topic_id, entry, sizeof(struct uuid));
    out->partition = (partition_id)bytes_load_be32(entry + 16);
    out->flag_epoch = (broker_epoch)bytes_load_be64(entry + 20);
    return true;
}

// KP_TAG_TOPIC_DEFAULTS. A value of another length counts as absent.
//   0  int32  num.partitions
//   4  int32  default.replication.factor
#define TOPIC_DEFAULTS_BYTES 8

void kp_tag_add_topic_defaults(struct kp_unknown_tags *tags, struct kp_topic_defaults defaults,
                               struct arena *arena)
{
    uint8_t *value = add_value(tags, KP_TAG_TOPIC_DEFAULTS, TOPIC_DEFAULTS_BYTES, arena);
    bytes_store_be32(value, (uint32_t)defaults.num_partitions);
    bytes_store_be32(value + 4, (uint32_t)defaults.replication_factor);
}

bool kp_tag_get_topic_defaults(const struct kp_unknown_tags *tags, struct kp_topic_defaults *out)
{
    struct slice value = kp_tag_get(tags, KP_TAG_TOPIC_DEFAULTS);
    if (value.len != TOPIC_DEFAULTS_BYTES)
        return false;
    out->num_partitions = (int32_t)bytes_load_be32(value.data);
    out->replication_factor = (int32_t)bytes_load_be32(value.data + 4);
    return true;
}

// KP_TAG_SILENT_BROKERS, a list of:
//   0  int32  broker id
#define SILENT_BROKER_BYTES 4

void kp_tag_add_silent_brokers(struct kp_unknown_tags *tags, const broker_id *ids, uint32_t count,
                               struct arena *arena)
{
    if (count == 0)
        return;
    uint8_t *entry = add_value(tags, KP_TAG_SILENT_BROKERS, (size_t)count * SILENT_BROKER_BYTES, arena);
    for (uint32_t i = 0; i < count; i++, entry += SILENT_BROKER_BYTES)
        bytes_store_be32(entry, (uint32_t)ids[i]);
}

uint32_t kp_tag_get_silent_brokers(const struct kp_unknown_tags *tags, broker_id *ids, uint32_t max)
{
    struct slice rest = kp_tag_get(tags, KP_TAG_SILENT_BROKERS);
    uint32_t count = 0;
    for (const uint8_t *entry; count < max && (entry = take_entry(&rest, SILENT_BROKER_BYTES)) != NULL;)
        ids[count++] = (broker_id)bytes_load_be32(entry);
    return count;
}

// KP_TAG_FULL_DIRS, a list of:
//   0  uuid  directory id

void kp_tag_add_full_dirs(struct kp_unknown_tags *tags, const struct uuid *ids, uint32_t count,
                          struct arena *arena)
{
    if (count > 0)
        kp_tag_add(tags, KP_TAG_FULL_DIRS, slice_of(ids, count * sizeof *ids), arena);
}

uint32_t kp_tag_get_full_dirs(const struct kp_unknown_tags *tags, struct uuid *ids, uint32_t max)
{
    struct slice rest = kp_tag_get(tags, KP_TAG_FULL_DIRS);
    uint32_t count = 0;
    for (const uint8_t *entry; count < max && (entry = take_entry(&rest, sizeof *ids)) != NULL;)
        memcpy(&ids[count++], entry, sizeof *ids);
    return count;
}

void kp_tag_add_pace(struct kp_unknown_tags *tags, const struct kp_pace_report *report, struct arena *arena)
{
    struct rope rope;
    rope_init(&rope);
    if (kp_pace_report_encode(report, &rope, 0) == 0) {
        uint8_t *bytes = arena_alloc(arena, rope.len);
        (void)rope_flatten(&rope, bytes);
        kp_tag_add(tags, KP_TAG_PACE, slice_of(bytes, rope.len), arena);
    }
    rope_clear(&rope);
}

bool kp_tag_get_pace(const struct kp_unknown_tags *tags, struct kp_pace_report *out, struct arena *arena)
{
    struct slice value = kp_tag_get(tags, KP_TAG_PACE);
    struct kp_reader reader;
    kp_pace_report_init(out);
    if (value.len == 0)
        return false;
    kp_reader_init(&reader, value, arena, NULL);
    return kp_pace_report_decode(out, &reader, 0) == 0;
}

// int8: 1 if it is demoted, else 0.
void kp_tag_add_demotion(struct kp_unknown_tags *tags, enum kp_demotion demotion, struct arena *arena)
{
    uint8_t value = demotion == KP_DEMOTION_YES;
    if (demotion != KP_DEMOTION_OFF)
        kp_tag_add(tags, KP_TAG_DEMOTION, slice_of(&value, 1), arena);
}

enum kp_demotion kp_tag_get_demotion(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_DEMOTION);
    if (value.len == 0)
        return KP_DEMOTION_OFF;
    return value.data[0] ? KP_DEMOTION_YES : KP_DEMOTION_NO;
}

// KP_TAG_SAME_FILE_SYSTEM. A value of another length counts as absent.
//   0  uint32  index of the directory in the response
#define SAME_FILE_SYSTEM_BYTES 4

void kp_tag_add_same_file_system(struct kp_unknown_tags *tags, uint32_t index, struct arena *arena)
{
    bytes_store_be32(add_value(tags, KP_TAG_SAME_FILE_SYSTEM, SAME_FILE_SYSTEM_BYTES, arena), index);
}

int64_t kp_tag_get_same_file_system(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_SAME_FILE_SYSTEM);
    return value.len == SAME_FILE_SYSTEM_BYTES ? (int64_t)bytes_load_be32(value.data) : -1;
}

void kp_tag_add_fill_percent(struct kp_unknown_tags *tags, int32_t percent, struct arena *arena)
{
    if (percent != MOVE_FILL_PERCENT)
        *add_value(tags, KP_TAG_FILL_PERCENT, 1, arena) = (uint8_t)percent;
}

int32_t kp_tag_get_fill_percent(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_FILL_PERCENT);
    return value.len == 1 && value.data[0] <= MOVE_FILL_PERCENT_MAX ? value.data[0] : MOVE_FILL_PERCENT;
}

void kp_tag_add_kept_bytes(struct kp_unknown_tags *tags, struct kp_kept_bytes kept, struct arena *arena)
{
    if (kept.own == 0 && kept.evictable == 0)
        return;
    uint8_t *value = add_value(tags, KP_TAG_KEPT_BYTES, 2 * sizeof(uint64_t), arena);
    bytes_store_be64(value, (uint64_t)kept.own);
    bytes_store_be64(value + sizeof(uint64_t), (uint64_t)kept.evictable);
}

struct kp_kept_bytes kp_tag_get_kept_bytes(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_KEPT_BYTES);
    if (value.len < 2 * sizeof(uint64_t))
        return (struct kp_kept_bytes){0};
    return (struct kp_kept_bytes){
        (int64_t)(bytes_load_be64(value.data) & (INT64_MAX / 2)),
        (int64_t)(bytes_load_be64(value.data + sizeof(uint64_t)) & (INT64_MAX / 2))};
}

// KP_TAG_JOURNAL_BYTES: two int64, in the order of the struct.
void kp_tag_add_journal_bytes(struct kp_unknown_tags *tags, struct kp_journal_bytes journal,
                              struct arena *arena)
{
    uint8_t *value = add_value(tags, KP_TAG_JOURNAL_BYTES, 2 * sizeof(uint64_t), arena);
    bytes_store_be64(value, (uint64_t)journal.taken);
    bytes_store_be64(value + sizeof(uint64_t), (uint64_t)journal.due);
}

struct kp_journal_bytes kp_tag_get_journal_bytes(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_JOURNAL_BYTES);
    if (value.len < 2 * sizeof(uint64_t))
        return (struct kp_journal_bytes){.taken = -1};
    return (struct kp_journal_bytes){(int64_t)(bytes_load_be64(value.data) & INT64_MAX),
                                     (int64_t)(bytes_load_be64(value.data + sizeof(uint64_t)) & UINT32_MAX)};
}

// KP_TAG_RELEASES, a list of:
//   0  int32     node id
//   4  16 bytes  the name of its release, padded with zeros
#define RELEASE_NAME_BYTES 16
#define NODE_RELEASE_BYTES (4 + RELEASE_NAME_BYTES)

void kp_tag_add_releases(struct kp_unknown_tags *tags, const struct kp_node_release *nodes, size_t count,
                         struct arena *arena)
{
    if (count == 0)
        return;
    uint8_t *entry = add_value(tags, KP_TAG_RELEASES, count * NODE_RELEASE_BYTES, arena);
    memset(entry, 0, count * NODE_RELEASE_BYTES);
    for (size_t i = 0; i < count; i++, entry += NODE_RELEASE_BYTES) {
        bytes_store_be32(entry, (uint32_t)nodes[i].id);
        memcpy(entry + 4, nodes[i].name, strnlen(nodes[i].name, RELEASE_NAME_BYTES));
    }
}

static struct slice release_in(const uint8_t *entry)
{
    return slice_of(entry + 4, strnlen((const char *)entry + 4, RELEASE_NAME_BYTES));
}

struct slice kp_tag_find_release(struct slice value, node_id id)
{
    for (const uint8_t *entry; (entry = take_entry(&value, NODE_RELEASE_BYTES)) != NULL;)
        if ((node_id)bytes_load_be32(entry) == id)
            return release_in(entry);
    return SLICE_NULL;
}

node_id kp_tag_find_node_of_release(struct slice value, const char *name)
{
    for (const uint8_t *entry; (entry = take_entry(&value, NODE_RELEASE_BYTES)) != NULL;)
        if (slice_equal_str(release_in(entry), name))
            return (node_id)bytes_load_be32(entry);
    return -1;
}

// KP_TAG_SEARCH_FROM_OFFSET. A value of another length counts as absent.
//   0  int64  offset
#define SEARCH_FROM_OFFSET_BYTES 8

void kp_tag_add_search_from_offset(struct kp_unknown_tags *tags, log_offset from, struct arena *arena)
{
    uint8_t *value = add_value(tags, KP_TAG_SEARCH_FROM_OFFSET, SEARCH_FROM_OFFSET_BYTES, arena);
    bytes_store_be64(value, (uint64_t)from);
}

log_offset kp_tag_get_search_from_offset(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_SEARCH_FROM_OFFSET);
    return value.len == SEARCH_FROM_OFFSET_BYTES ? (log_offset)bytes_load_be64(value.data) : 0;
}

// KP_TAG_SCRAM_CHECK. An empty value counts as absent.
//   0  int8   1 if the key matches, else 0
//   1  bytes  the salt, to the end

void kp_tag_add_scram_check(struct kp_unknown_tags *tags, struct kp_scram_check check, struct arena *arena)
{
    uint8_t *value = add_value(tags, KP_TAG_SCRAM_CHECK, 1 + check.salt.len, arena);
    value[0] = check.matches;
    if (check.salt.len > 0)
        memcpy(value + 1, check.salt.data, check.salt.len);
}

struct kp_scram_check kp_tag_get_scram_check(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_SCRAM_CHECK);
    if (value.len == 0)
        return (struct kp_scram_check){.salt = SLICE_NULL};
    return (struct kp_scram_check){.matches = value.data[0] == 1,
                                   .salt = slice_of(value.data + 1, value.len - 1)};
}
