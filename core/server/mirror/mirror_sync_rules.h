// SPDX-License-Identifier: Apache-2.0
// What a mirror takes over from its source, and when it has caught up. Pure decisions.
#ifndef KRAFT_SERVER_MIRROR_SYNC_RULES_H
#define KRAFT_SERVER_MIRROR_SYNC_RULES_H

#include "core/config/resolve.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/server/mirror/mirror_sync_owners.h"

struct sync_partition {
    broker_id source_leader;
    log_offset source_end;                       // -1 unknown, as are the other offsets
    log_offset source_fork;                      // failback: where the source stopped copying this partition
    const struct mirror_history *source_history; // as the source has it, once `source_fork` is known
    leader_epoch copied_epoch;          // this cluster's last one that the source has copied; known with that
    log_offset high_watermark, log_end; // here
    log_offset log_start;               // here, if its leader has answered
    struct slice state;                 // that its leader here gave; null if it did not answer
    bool open_transaction;
    bool source_fenced;   // its leader there refuses writes and has committed all that it took
    bool waiting;         // for a failback's cut
    bool compared;        // its batches below `source_fork` are the source's, so it may be cut there
    bool lags;            // before a fence: by seconds
    bool old_transaction; // the same: one is open since the checks began
};

// A topic of the source that matches, or one that the mirror has here.
struct sync_topic {
    struct slice name;
    struct {
        int32_t partitions; // 0: it has no such topic, or gave an error
        struct uuid id;     // zero if it has no topic ids
        int16_t error;
        int16_t replicas; // the fewest that a partition has
        bool matches;
        bool mirrors;        // the topic is a copy there, and not promoted
        bool relays;         // it is a copy of a third cluster, whose writes reach it
        bool from_here;      // it is or was a copy of the local topic
        bool copies_us;      // it has been filled from a topic of this cluster, and is not promoted
        bool drill;          // it is promoted there for a drill, and counts as a copy
        bool taken_back;     // it was promoted there while it waited for this cluster's promotion
        bool promoted_later; // it has followed the local promotion, and was then promoted itself
        bool offered;        // the switch that makes this cluster follow covers it
    } source;
    struct {
        int32_t partitions; // 0: there is none
        struct uuid id;
        bool read_only;               // a copy of any mirror, and not promoted
        bool ours;                    // a topic of this mirror
        bool promoted;                // this mirror has promoted it, so it is not ours any more
        struct uuid source_id;        // if it is either
        int32_t waiting;              // partitions, also those of a discard
        bool fenced;                  // one of them waits for a failback
        bool mirrored;                // by any mirror, now or earlier,
        struct mirrored_topic origin; // as this row says
    } local;
    struct sync_partition *partitions; // if it is ours or promoted
    int32_t watched;   // of them: local.partitions, and for a promoted topic those that only the source has
    struct slice seen; // its configs, to remember once they are copied; null: as before
};

enum sync_action {
    SYNC_IGNORE,
    SYNC_REFUSE,
    SYNC_CREATE,
    SYNC_ADOPT,  // failback: make it read-only
    SYNC_HOLD,   // failback: until its partitions are cut
    SYNC_FOLLOW, // its partition count, configs, group offsets and ACLs
};
// Sets *why for SYNC_REFUSE.
enum sync_action sync_topic_action(const struct sync_topic *t, bool failback, const char **why);
bool sync_topic_is_internal(struct slice name);
bool sync_topic_is_recreated(const struct sync_topic *t); // at the source

// One config of a source's topic.
struct sync_config {
    struct slice name, value;
    bool on_topic; // not inherited from the broker
};
#define SYNC_MIN_ISR "min.insync.replicas"

enum sync_change {
    SYNC_KEEP,       // it agrees, or a setting of the mirror decides
    SYNC_UNFOLLOWED, // it is each cluster's own, or unknown here
    SYNC_SET,        // unless the local value is newer
    SYNC_RAISE,      // in any case: the copy would lose what `keep` has promised
    SYNC_INVALID,
};
struct sync_config_plan {
    enum sync_change change;
    struct seen_config now;
    struct seen_value after; // the local value once it follows
    bool retains_more;       // the local value stays because of `keep`
};
// `local` is the topic's chain here, where it has `replicas`. The texts are in the arena.
struct sync_config_plan sync_config_plan(const struct mirror *m, const struct config_chain *local,
                                         const struct sync_config *source, int32_t replicas,
                                         struct arena *arena);

// The highest offset that a group may be given in this partition; -1 if its offsets are left alone.
log_offset sync_offset_limit(const struct sync_partition *p);
// Whether a failback is about to cut records off, or may be.
bool sync_partition_has_tail(const struct sync_partition *p);
// What a planned promotion waits for, as the end of a sentence; NULL if the partition has caught up.
const char *sync_partition_wait(const struct sync_partition *p, bool switching, struct arena *arena);

// Whether ACLs of this kind are copied at all. The caller checks the name of a topic or group.
bool sync_acl_is_copied(const struct image_acl *acl);

#endif
