// SPDX-License-Identifier: Apache-2.0
// The history's stored events: requests that removed something which can still be brought back.
//
// An event is a section of the private state (private_state.h). Brokers keep the bytes that it describes for
// as long as their metadata has it, so deleting the section erases them. Its *details* are the further keys
// of the section, whose meaning belongs to its kind (event_kind.h).
#ifndef KRAFT_CONTROLLER_HISTORY_H
#define KRAFT_CONTROLLER_HISTORY_H

#include "core/metadata/private_state.h"

enum event_type {
    EVENT_TOPIC_DELETED,
    EVENT_RECORDS_REMOVED, // by DeleteRecords, a lowered retention, or a premature expiry
    EVENT_OFFSETS_CHANGED, // a group's offsets were reset or deleted, or have expired
    EVENT_TYPES
};
// As it is stored and sent.
const char *event_type_name(enum event_type type);
bool event_type_parse(struct slice name, enum event_type *out);

enum event_state {
    EVENT_KEPT,    // it can be undone
    EVENT_UNDOING, // brokers are bringing it back
    EVENT_UNDONE,
    EVENT_GONE, // its bytes are not kept, or not all of them came back
    EVENT_STATES
};
const char *event_state_name(enum event_state state);

struct event {
    log_offset id; // metadata offset of its first record
    enum event_type type;
    enum event_state state;
    time_ms time;         // by the controller's clock
    struct uuid topic_id; // zero for a group
    struct slice subject; // name of the topic or the group
    struct slice by;      // principal, as TYPE:NAME
};

#define EVENT_BY_RETENTION SLICE_LIT("retention") // in place of a principal, if time has removed something

// Appends the two records that store an event, or change its state or time.
void event_store(struct record_list *records, const struct event *e);
// Appends the records that delete an event, with as many of its details as the batch has room for.
void event_delete(struct record_list *records, const struct image *image, log_offset id);
// The same for the details that have found no room. It costs all configs.
void events_delete_remains(struct record_list *records, const struct image *image);
// False: there is no such event, or it is of a later release. *out points into the image.
bool event_find(const struct image *image, log_offset id, struct event *out);
// All events, oldest first. They point into the image. It costs all configs.
struct event *events_list(const struct image *image, struct arena *arena, int32_t *count);
// The same for one topic or group, at a fraction of the cost.
struct event *events_about(const struct image *image, struct slice subject, struct arena *arena,
                           int32_t *count);
// The size of the details whose keys have this prefix, in all events of a type. It costs all configs.
size_t events_detail_bytes(const struct image *image, enum event_type type, struct slice prefix);
// Whether a config resource holds an event, and which.
bool event_of_resource(int8_t type, struct slice name, log_offset *id);

// Appends the record that sets a detail, or deletes it if `value` is null. Keys begin with a letter or a
// digit.
void event_set_detail(struct record_list *records, log_offset id, struct slice key, struct slice value);
// Null if it is not set.
struct slice event_detail(const struct image *image, log_offset id, struct slice key);
// All details of an event, sorted by key.
const struct image_config_entry *event_details(const struct image *image, log_offset id, int32_t *count);

#endif
