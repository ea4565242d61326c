// SPDX-License-Identifier: Apache-2.0
// Tagged fields that Kraft adds to Kafka's messages. Other clients and brokers skip them.
//
// A tag whose value has a layout has one writer and one reader, and nothing else packs or unpacks it.
// kraft_tags.c gives each layout to the byte. A reader accepts any bytes. A writer copies the value into the
// arena and puts the tag first, so add the tags of a struct in descending order.
#ifndef KRAFT_PROTOCOL_KRAFT_TAGS_H
#define KRAFT_PROTOCOL_KRAFT_TAGS_H

#include "core/base/types.h"
#include "core/protocol/codec.h"

// ---- text and other plain bytes ----

// DescribeLogDirs response, per partition: why its last compaction failed, as UTF-8.
#define KP_TAG_UNCLEANABLE_REASON 10000
// BrokerRegistration response that refuses: waiting will not free the id. Says who holds it, as UTF-8.
#define KP_TAG_ID_TAKEN 10000
// The same: why it is refused for any other reason, as UTF-8. In a ControllerRegistration response: the
// controller's release is unsupported.
#define KP_TAG_NOT_REGISTERED 10003
// DescribeQuorum response, per observer that is a controller: its listener as text, NAME://HOST:PORT.
#define KP_TAG_CONTROLLER_LISTENER 10000
// DescribeQuorum response, per voter: the leader does not expect to hear from it soon.
#define KP_TAG_VOTER_AWAY 10001
// DescribeCluster response: a ReachReport with the broken links between the nodes, if there are any.
#define KP_TAG_BROKEN_LINKS 10011
// WriteShareGroupState request and response, per topic: its group id, in a request for several groups.
#define KP_TAG_SHARE_GROUP 10000
// DescribeUserScramCredentials request of a user who may alter the cluster: a StoredKey to compare, or empty.
// AlterUserScramCredentials request, per upsertion: the StoredKey of its password with the present salt.
#define KP_TAG_SCRAM_KEY 10000
// DeleteRecords response, per partition: why it is refused, where the error code does not tell, as UTF-8.
#define KP_TAG_REFUSAL 10000
// DescribeConfigs response, per key of a node: why the value that is set for this node has no effect, as
// UTF-8.
#define KP_TAG_NO_EFFECT 10000
// The same, per key: why the value is not that of the broker's file, as UTF-8.
#define KP_TAG_STORED_DEFAULT 10001
// DescribeRemoteTopics response to a list: the folders of the store that were left out, and why, as UTF-8.
#define KP_TAG_SKIPPED_FOLDERS 10000
// ListGroups response: a byte for each partition of __consumer_offsets, which is 1 if its groups are listed.
#define KP_TAG_LISTED_PARTITIONS 10037

void kp_tag_add(struct kp_unknown_tags *tags, uint32_t tag, struct slice value, struct arena *arena);

// The value of a tag; null if it is absent.
static inline struct slice kp_tag_get(const struct kp_unknown_tags *tags, uint32_t tag)
{
    for (const struct kp_unknown_tag *t = tags->first; t; t = t->next)
        if (t->tag == tag)
            return t->bytes;
    return SLICE_NULL;
}

// AlterUserScramCredentials request, per upsertion without a salted password: the StoredKey and then the
// ServerKey, from a backup. They replace no credential.
#define KP_TAG_SCRAM_RESTORED 10080

// ---- flags: written empty, and set whatever their value ----

// DescribeQuorum request: leave out the observers.
#define KP_TAG_VOTERS_ONLY 10000
// DescribeLogDirs response, per directory: it is full.
#define KP_TAG_DIR_FULL 10010
// The same: it is gone or not mounted, although no write has failed yet.
#define KP_TAG_DIR_MISSING 10011
// The same: it is in place of a former directory, and the operator has not accepted that.
#define KP_TAG_DIR_REPLACED 10012
// The same: a move waits for room there.
#define KP_TAG_DIR_LACKS_ROOM 10013
// BrokerRegistration request: this process has had the id before, under `previous_broker_epoch`.
#define KP_TAG_REGISTERS_AGAIN 10001
// BrokerRegistration request: the operator wants this machine to have the id, although it was superseded.
#define KP_TAG_RECLAIM 10070
// BrokerRegistration response with KP_TAG_ID_TAKEN: the id stays refused when its holder stops.
#define KP_TAG_SUPERSEDED 10002
// Fetch request of a mirror or a backup: it wants KP_TAG_PURGED too, with delete.retention.ms. ListGroups
// request of a mirror or a backup: it wants KP_TAG_LISTED_PARTITIONS.
#define KP_TAG_MIRROR 10030
// DescribeCluster response of a controller that follows the quorum without being a voter.
#define KP_TAG_OBSERVER 10010
// DescribeTransactions request for one id: a coordinator that may have been deposed must not answer.
#define KP_TAG_CONFIRM 10000
// AlterUserScramCredentials, CreateAcls, DeleteAcls and IncrementalAlterConfigs requests: do it even if it
// locks somebody out.
#define KP_TAG_FORCE 10000
// RemoveRaftVoter request: another voter is to take the place, so the intended number of voters stays.
#define KP_TAG_KEEPS_PLACE 10000
// TransactionLogValue in state Empty: the producer of the epoch before has asked for this one.
#define KP_TAG_SAME_PRODUCER 10000
// WriteTxnMarkers request: the coordinator wants KP_TAG_TXN_SPAN.
#define KP_TAG_WANTS_SPANS 10100
// WriteTxnMarkers request, per marker, and TransactionLogValue in state PrepareAbort: core/txn/doubt.h.
#define KP_TAG_PRESUMED_ABORT 10103
// CreateTopics request: a broker sends it because a client has used these topics.
#define KP_TAG_AUTOMATIC 10000

void kp_tag_add_flag(struct kp_unknown_tags *tags, uint32_t tag, struct arena *arena);

static inline bool kp_tag_has(const struct kp_unknown_tags *tags, uint32_t tag)
{
    return !slice_is_null(kp_tag_get(tags, tag));
}

// ---- records of coordinators ----

// OffsetCommitValue of a young group, and TransactionLogValue of an id that is reused or has a complete
// transaction: when it was first used, and whether it has been used again. The reader returns false, and
// stores nothing, if the tag is absent.
#define KP_TAG_FIRST_USE 10080
void kp_tag_add_first_use(struct kp_unknown_tags *tags, time_ms at, bool reused, struct arena *arena);
bool kp_tag_get_first_use(const struct kp_unknown_tags *tags, time_ms *at, bool *reused);

// OffsetCommitValue of a young group, and TransactionLogValue: hash_bytes of the name of the user who has
// logged in. 0 stands for none, and is not written.
#define KP_TAG_USER 10081
void kp_tag_add_user(struct kp_unknown_tags *tags, uint64_t user, struct arena *arena);
uint64_t kp_tag_get_user(const struct kp_unknown_tags *tags);

// OffsetCommitValue: the topic's partitions from this one on are new to the group
// (core/group/new_partitions.h).
#define KP_TAG_KNOWN_PARTITIONS 10150
void kp_tag_add_known_partitions(struct kp_unknown_tags *tags, int32_t count, struct arena *arena);
int32_t kp_tag_get_known_partitions(const struct kp_unknown_tags *tags); // 0 if it is absent

// ---- Fetch ----

// Response to a follower, per partition: for how long the segment of these records has not been written.
#define KP_TAG_SEGMENT_AGE 10151
void kp_tag_add_segment_age(struct kp_unknown_tags *tags, int64_t ms, struct arena *arena);
int64_t kp_tag_get_segment_age(const struct kp_unknown_tags *tags); // 0 if it is absent

// Request of a follower: its wall clock. Response to a mirror, per partition that has been purged: the
// leader's. The reader returns false if it is not told.
#define KP_TAG_WALL_CLOCK 10001
void kp_tag_add_wall_clock(struct kp_unknown_tags *tags, time_ms now, struct arena *arena);
bool kp_tag_get_wall_clock(const struct kp_unknown_tags *tags, time_ms *now);

// Request of a follower: the partitions that its disk had no room for. The reader takes the next one off
// `rest`, which begins as the tag's value, and returns false at the end.
#define KP_TAG_FULL_PARTITIONS 10010
struct kp_full_partition {
    struct uuid topic_id;
    partition_id index;
};
void kp_tag_add_full_partitions(struct kp_unknown_tags *tags, const struct kp_full_partition *partitions,
                                size_t count, struct arena *arena);
bool kp_tag_next_full_partition(struct slice *rest, struct kp_full_partition *out);

// Request of a replica that repairs itself.
#define KP_TAG_REPAIR 10002
enum kp_repair {
    KP_REPAIR_NONE,      // the tag is absent
    KP_REPAIR_VERIFIED,  // it wants intact batches
    KP_REPAIR_UNVERIFIED // it also wants the bytes of a damaged range as they are
};
void kp_tag_add_repair(struct kp_unknown_tags *tags, enum kp_repair repair, struct arena *arena);
enum kp_repair kp_tag_get_repair(const struct kp_unknown_tags *tags);

// Response to a follower or a mirror, per partition with records: what compaction has purged (log_purge.h).
#define KP_TAG_PURGED 10000
struct kp_purged {
    log_offset below;            // -1 if it is not told
    uint32_t count;              // of purges
    bool has_retention;          // only a mirror is told the next field
    int64_t delete_retention_ms; // of the topic
};
void kp_tag_add_purged(struct kp_unknown_tags *tags, struct kp_purged purged, struct arena *arena);
struct kp_purged kp_tag_get_purged(const struct kp_unknown_tags *tags);

// Response to a follower, beside KP_TAG_PURGED: the leader's struct log_reach, unless that is partial.
#define KP_TAG_REACH 10130
struct kp_reach {
    bool is_told; // else the rest is zero
    log_offset below, purge_below, clean_offset;
};
void kp_tag_add_reach(struct kp_unknown_tags *tags, struct kp_reach reach, struct arena *arena);
struct kp_reach kp_tag_get_reach(const struct kp_unknown_tags *tags);

// Response to a follower, per partition with records below that offset: the leader's plog_epoch_limit().
#define KP_TAG_EPOCH_LIMIT 10003
void kp_tag_add_epoch_limit(struct kp_unknown_tags *tags, log_offset limit, struct arena *arena);
log_offset kp_tag_get_epoch_limit(const struct kp_unknown_tags *tags); // 0 if it is absent

// Request of a follower, and the response to it: core/replica_rules/fetch_pipeline.h. A leader that sends no
// such response gets one fetch at a time. The readers return false, and store nothing, if the tag is absent.
#define KP_TAG_PIPELINE 10140
struct kp_pipeline_request {
    uint64_t serial;       // counts the fetcher's fetches
    mono_us sent_at;       // by the follower's clock
    int64_t read_bytes;    // `sent_bytes` of the last response that it has read
    uint32_t depth;        // fetches that may wait at the leader
    uint32_t interval_us;  // between responses, in the mean
    uint32_t window_bytes; // no records are sent while so many are unread
};
struct kp_pipeline_response {
    uint64_t serial;      // of the newest fetch that the leader has taken in
    mono_us sent_at;      // of that fetch
    mono_us held_us;      // since it arrived
    int64_t sent_bytes;   // of records so far, with this response
    int64_t unread_bytes; // of those, as far as the leader knows
};
void kp_tag_add_pipeline_request(struct kp_unknown_tags *tags, const struct kp_pipeline_request *r,
                                 struct arena *arena);
bool kp_tag_get_pipeline_request(const struct kp_unknown_tags *tags, struct kp_pipeline_request *out);
void kp_tag_add_pipeline_response(struct kp_unknown_tags *tags, const struct kp_pipeline_response *r,
                                  struct arena *arena);
bool kp_tag_get_pipeline_response(const struct kp_unknown_tags *tags, struct kp_pipeline_response *out);

// Request with a depth above one, per partition, a flag: the follower has taken all responses so far, so the
// leader reads on from where they ended.
#define KP_TAG_READ_ON 10140
// The response to such a request, per partition. Both offsets are -1 if the tag is absent.
#define KP_TAG_SPAN 10140
struct kp_span {
    log_offset from; // the log end of a follower to which the answer applies
    log_offset to;   // where the leader reads on
};
void kp_tag_add_span(struct kp_unknown_tags *tags, struct kp_span span, struct arena *arena);
struct kp_span kp_tag_get_span(const struct kp_unknown_tags *tags);

// ---- AlterPartition request, per partition ----

#define KP_TAG_REPEATED_PROPOSAL 10000
#define KP_TAG_HAND_OVER 10002
#define KP_TAG_INTACT 10020
#define KP_TAG_DISQUALIFIES 10110
struct kp_proposal_flags {
    bool repeated;  // an earlier copy of this proposal may still arrive
    bool hand_over; // the one member of the proposed ISR is to lead, and the ISR stays as it is
    bool intact; // from any replica, with an empty ISR: it has verified its log, so a move may remove others
    bool disqualifies; // replicas outside the new ISR lack acknowledged records, and must not be eligible
};
void kp_tag_add_proposal_flags(struct kp_unknown_tags *tags, struct kp_proposal_flags flags,
                               struct arena *arena);
struct kp_proposal_flags kp_tag_get_proposal_flags(const struct kp_unknown_tags *tags);

// ---- BrokerRegistration and BrokerHeartbeat ----

// Registration request: the broker epoch in the clean mark of each log directory; -1 if it had none. The
// reader works like that of KP_TAG_FULL_PARTITIONS.
#define KP_TAG_CLEAN_MARKS 10000
void kp_tag_add_clean_marks(struct kp_unknown_tags *tags, const struct uuid *dirs, const broker_epoch *epochs,
                            size_t count, struct arena *arena);
bool kp_tag_next_clean_mark(struct slice *rest, struct uuid *dir, broker_epoch *epoch);

// Registration request: the logs that had synced all that they acknowledged under registration `flag_epoch`
// (storage/dir/log_synced.h). The reader works in the same way.
#define KP_TAG_SYNCED_LOGS 10060
struct kp_synced_log {
    struct uuid topic_id;
    partition_id partition;
    broker_epoch flag_epoch;
};
void kp_tag_add_synced_logs(struct kp_unknown_tags *tags, const struct kp_synced_log *logs, size_t count,
                            struct arena *arena);
bool kp_tag_next_synced_log(struct slice *rest, struct kp_synced_log *out);

// Registration request, without a value: the disks of those logs had seen the beginning of an orderly stop.
#define KP_TAG_HAD_BEGUN_STOP 10061

// Registration response: the controller's defaults for topics. The reader returns false if they are not told.
#define KP_TAG_TOPIC_DEFAULTS 10001
struct kp_topic_defaults {
    int32_t num_partitions;
    int32_t replication_factor;
};
void kp_tag_add_topic_defaults(struct kp_unknown_tags *tags, struct kp_topic_defaults defaults,
                               struct arena *arena);
bool kp_tag_get_topic_defaults(const struct kp_unknown_tags *tags, struct kp_topic_defaults *out);

// Heartbeat request: the brokers that are silent towards the sender, and its log directories that are full.
// The readers store up to `max` ids and return how many.
#define KP_TAG_SILENT_BROKERS 10000
void kp_tag_add_silent_brokers(struct kp_unknown_tags *tags, const broker_id *ids, uint32_t count,
                               struct arena *arena);
uint32_t kp_tag_get_silent_brokers(const struct kp_unknown_tags *tags, broker_id *ids, uint32_t max);
#define KP_TAG_FULL_DIRS 10010
void kp_tag_add_full_dirs(struct kp_unknown_tags *tags, const struct uuid *ids, uint32_t count,
                          struct arena *arena);
uint32_t kp_tag_get_full_dirs(const struct kp_unknown_tags *tags, struct uuid *ids, uint32_t max);

// Heartbeat request: an encoded PaceReport. The reader returns false if there is none.
#define KP_TAG_PACE 10020
struct kp_pace_report;
void kp_tag_add_pace(struct kp_unknown_tags *tags, const struct kp_pace_report *report, struct arena *arena);
bool kp_tag_get_pace(const struct kp_unknown_tags *tags, struct kp_pace_report *out, struct arena *arena);

// Heartbeat response: a broker whose disk hangs cannot learn this from the metadata.
#define KP_TAG_DEMOTION 10020
enum kp_demotion {
    KP_DEMOTION_OFF, // the tag is absent: this controller does not demote
    KP_DEMOTION_NO,
    KP_DEMOTION_YES, // the broker or one of its log directories is demoted
};
void kp_tag_add_demotion(struct kp_unknown_tags *tags, enum kp_demotion demotion, struct arena *arena);
enum kp_demotion kp_tag_get_demotion(const struct kp_unknown_tags *tags);

// ---- requests of the tools ----

// DescribeLogDirs response, per directory: the index of an earlier one on the same file system; -1 if absent.
#define KP_TAG_SAME_FILE_SYSTEM 10000
void kp_tag_add_same_file_system(struct kp_unknown_tags *tags, uint32_t index, struct arena *arena);
int64_t kp_tag_get_same_file_system(const struct kp_unknown_tags *tags);

// DescribeCluster: a flag in the request, and in the response the release of each broker and controller. The
// reader returns null for a node that is not listed in `value`.
#define KP_TAG_RELEASES 10020
struct kp_node_release {
    node_id id;
    const char *name;
};
void kp_tag_add_releases(struct kp_unknown_tags *tags, const struct kp_node_release *nodes, size_t count,
                         struct arena *arena);
struct slice kp_tag_find_release(struct slice value, node_id id);
node_id kp_tag_find_node_of_release(struct slice value, const char *name); // the first; -1 if there is none

// ListOffsets request, per partition: a search by time ignores records below this offset; 0 if absent.
// If only transaction markers are left from there, the answer is the log's end without a timestamp.
#define KP_TAG_SEARCH_FROM_OFFSET 10000
void kp_tag_add_search_from_offset(struct kp_unknown_tags *tags, log_offset from, struct arena *arena);
log_offset kp_tag_get_search_from_offset(const struct kp_unknown_tags *tags);

// DescribeUserScramCredentials response to KP_TAG_SCRAM_KEY, per credential.
#define KP_TAG_SCRAM_CHECK 10000
struct kp_scram_check {
    bool matches;      // the key of the request is the credential's
    struct slice salt; // of the credential; null if the broker does not compare keys
};
void kp_tag_add_scram_check(struct kp_unknown_tags *tags, struct kp_scram_check check, struct arena *arena);
struct kp_scram_check kp_tag_get_scram_check(const struct kp_unknown_tags *tags);

// ---- values of higher layers, whose writer, reader and layout are in the named file ----

// Fetch response to KP_TAG_REPAIR, per partition: core/replica_rules/repair_rules.c.
#define KP_TAG_REPAIR_SOURCE 10002
// WriteTxnMarkers response to KP_TAG_WANTS_SPANS, per partition: core/txn/span.c.
#define KP_TAG_TXN_SPAN 10101
// TransactionLogValue of a complete transaction: core/txn/outcomes.c.
#define KP_TAG_TXN_RUNS 10102
// WriteTxnMarkers request, per marker: core/txn/attempt.c.
#define KP_TAG_MARKER_ATTEMPTS 10104
// RegisterBrokerRecord and BrokerRegistrationChangeRecord that fence: core/metadata/fence_reason.c.
#define KP_TAG_FENCE_REASON 10000
// PartitionRecord and PartitionChangeRecord: core/metadata/unclean_epoch.h.
#define KP_TAG_UNCLEAN_EPOCH 10000
#define KP_TAG_CLEAN_ELECTION 10001
// The same records: core/metadata/successor.h.
#define KP_TAG_SUCCESSOR 10111
// TopicRecord: a flag, if nobody has named the replication factor (core/controller/default_factor.h).
// A topic's result of DescribeConfigs has it while that holds, but only for Kraft's tools.
#define KP_TAG_DEFAULT_FACTOR 10000
// See core/metadata/cleanup_hold.h. A flag, except in CommitMirror.
// A topic's result of DescribeConfigs: for Kraft's tools, a resume would release it. For a mirror, which puts
// the tag on its request, the topic's cleanup rests.
// IncrementalAlterConfigs request: the sender knows that a resume releases the held topics.
// CommitMirror request, per topic: "true" holds the copy, and "false" releases it.
#define KP_TAG_CLEANUP_HELD 10167

// DescribeLogDirs response, per directory: one byte, the percentage to which moves fill its disk.
#define KP_TAG_FILL_PERCENT 10014
void kp_tag_add_fill_percent(struct kp_unknown_tags *tags, int32_t percent, struct arena *arena);
int32_t kp_tag_get_fill_percent(const struct kp_unknown_tags *tags); // MOVE_FILL_PERCENT without the tag

// DescribeLogDirs response, per directory: what is kept for an undo. It is not among the usable bytes.
#define KP_TAG_KEPT_BYTES 10015
struct kp_kept_bytes {
    int64_t own;       // in this directory
    int64_t evictable; // on its file system, and erased when a copy needs the room
};
void kp_tag_add_kept_bytes(struct kp_unknown_tags *tags, struct kp_kept_bytes kept, struct arena *arena);
struct kp_kept_bytes kp_tag_get_kept_bytes(const struct kp_unknown_tags *tags); // zeros without the tag

// DescribeLogDirs response, per directory: the room of its journal.
#define KP_TAG_JOURNAL_BYTES 10016
struct kp_journal_bytes {
    int64_t taken; // 0 without a journal; not among the usable bytes
    int64_t due;   // of the usable bytes, once the directory gets its first replica
};
void kp_tag_add_journal_bytes(struct kp_unknown_tags *tags, struct kp_journal_bytes journal,
                              struct arena *arena);
struct kp_journal_bytes
kp_tag_get_journal_bytes(const struct kp_unknown_tags *tags); // -1 and 0 without the tag

#endif
