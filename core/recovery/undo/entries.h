// SPDX-License-Identifier: Apache-2.0
// The entries of the history, as kraft-admin and the console show them: one for each event.
//
// The controller stores only some events as such (core/controller/undo/history.h). The others are put
// together here from its losses and restores, and from what the brokers have set aside.
//
// The id of such an entry is NAME-LETTERS. The name lasts as long as the entry. The letters are a digest of
// its losses, restores and files, so an id that is still the entry's proves that nothing has joined it.
#ifndef KRAFT_RECOVERY_UNDO_ENTRIES_H
#define KRAFT_RECOVERY_UNDO_ENTRIES_H

#include "core/protocol/gen/describe_history_response.h"
#include "core/protocol/gen/describe_losses_response.h"
#include "core/protocol/gen/describe_restores_response.h"
#include "core/protocol/gen/manage_set_aside_response.h"
#include "storage/aside/cutoff.h"

#define ENTRY_GAP_MS 300000 // a longer pause between two losses or cuts separates two events

typedef struct kp_describe_history_response_entry listed_event;
typedef struct kp_describe_losses_response_loss listed_loss;
typedef struct kp_describe_restores_response_restore listed_restore;
typedef struct kp_manage_set_aside_response_set_aside_dir aside_dir;
typedef struct kp_manage_set_aside_response_set_aside_item aside_item;

struct broker_listing {
    broker_id broker;
    bool is_missing; // it is down, or did not answer
    struct kp_manage_set_aside_response aside;
};

// What the cluster has answered. A response that did not come is all zeros.
struct entry_facts {
    struct kp_describe_history_response events;
    struct kp_describe_losses_response losses;
    struct kp_describe_restores_response restores;
    struct broker_listing *brokers; // all that are registered
    int32_t brokers_count;
};

enum entry_type {
    ENTRY_EVENT, // stored by the controller
    ENTRY_LOSS,
    ENTRY_GIVEN_UP,
    ENTRY_RESTORE,
    ENTRY_TAIL,
    ENTRY_RECOPIED,
    ENTRY_CUT,      // files of partitions that have no listed loss
    ENTRY_REPLACED, // old logs whose offsets the leader has
    ENTRY_UNUSED,   // files that were found in a log, or set aside for a reason of a later release
    ENTRY_STRAY,
    ENTRY_NEW_DISK,
};

struct entry_file {
    broker_id broker;
    const aside_dir *dir;
    const aside_item *item;
    enum aside_reason reason; // ASIDE_REASONS: one of a later release
};

// What an event did to one partition.
struct entry_part {
    enum entry_type type;
    struct slice topic;
    partition_id index;
    time_ms time, last_time;
    const char *name; // stands for the entry if that has only files
    const listed_loss *losses;
    const listed_restore *restores;
    const struct entry_file *files; // by broker, directory and name
    int32_t losses_count, restores_count, files_count;
};

struct entry {
    const char *id;
    enum entry_type type;
    time_ms time;
    const listed_event *event;      // of ENTRY_EVENT
    const struct entry_part *parts; // by topic and partition
    int32_t parts_count;
    broker_id broker;     // of ENTRY_NEW_DISK and ENTRY_STRAY
    const aside_dir *dir; // of ENTRY_NEW_DISK
    int64_t files, bytes; // of all parts. An event has the bytes that all brokers keep; -1: not known
};

// The newest first. They borrow from the facts.
struct entry *entries_of(const struct entry_facts *facts, struct arena *arena, int32_t *count);
// The entry with this name, whatever letters follow it; NULL if there is none.
const struct entry *entries_find(const struct entry *entries, int32_t count, const char *id);

bool entry_part_has_loss(const struct entry_part *p); // and not only a possible one
// The offsets that the partition is known to lack, without *to. Each is -1 if it is not known.
void entry_part_offsets(const struct entry_part *p, log_offset *from, log_offset *to);
// Whether an undo could send records of this file.
bool entry_file_can_return(const struct entry_part *p, const struct entry_file *f);
// For a stored event, whether it is still kept. Otherwise, whether any file can return.
bool entry_can_be_undone(const struct entry *e);

#endif
