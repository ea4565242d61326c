// SPDX-License-Identifier: Apache-2.0
// The round in which a mirror follows its source, as the files of its stages share it.
#ifndef KRAFT_SERVER_MIRROR_SYNC_PRIV_H
#define KRAFT_SERVER_MIRROR_SYNC_PRIV_H

#include "core/base/broker_list.h"
#include "core/base/hmap.h"
#include "core/metadata/mirror/mirror_switches.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/commit_mirror_request.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/mirror_report.h"
#include "core/server/mirror/cluster_client.h"
#include "core/server/mirror/mirror_sync_copied.h"
#include "core/server/mirror/mirror_sync_rules.h"

#define SYNC_STAGES 17
#define SYNC_LINES_MAX 8 // problems that one stage lists
#define SYNC_USERS_MAX 100

#define SYNC_ARRAY(arena, pointer, count) arena_zalloc((arena), (size_t)(count) * sizeof *(pointer))

struct sync_task;
typedef void sync_step(struct sync_task *t);

// Owned, bounded and printable copies. Zeroed, it is empty.
struct sync_texts {
    char **items;
    size_t count;
    size_t unlisted; // further lines of a stage, beyond SYNC_LINES_MAX
};
void sync_texts_add(struct sync_texts *texts, struct slice text);
void sync_texts_clear(struct sync_texts *texts);
// Copies them to the arena, and returns their count.
int32_t sync_texts_list(const struct sync_texts *texts, struct arena *arena, struct slice **out);

// What the source says of its own mirrors.
struct sync_peer {
    bool answered;
    bool silent;             // the call has failed, unlike with a source that refuses it or is not Kraft
    int64_t version;         // of its mirror of this cluster that has this one's name; -1 none
    bool in_switch;          // that one has the other half of this one's switch
    enum switch_phase phase; // of its last switch
    bool forced;             // its last switch is a forced promotion
    int32_t uncut_topics;    // that are promoted here, and wait there for their cut
    bool drills;             // one of its mirrors is in a drill
    bool may_lift_fence;     // some switch there has made topics read-only, but not for this one
};

// Topics that are not writable in exactly one cluster.
struct sync_alarm {
    struct sync_texts topics;
    mono_us since; // every round has found some
    bool sounds;   // that is long enough
};

// Lasts for one round.
struct sync_round {
    struct arena arena;
    const struct image *image; // one reference; NULL between rounds
    struct mirror mirror;      // in it
    struct mirror_switch sw;   // the mirror's last one
    struct sync_peer peer;
    mono_us started;
    struct slice cluster; // the source's id
    broker_id *brokers;   // of the source
    size_t brokers_count;
    // The source's leader of each partition of __consumer_offsets, if the source tells.
    struct broker_list coordinators;
    struct sync_topic **topics; // sorted by name
    size_t topics_count;
    struct hmap by_name;
    size_t cursor;                        // of a stage that works in batches
    struct hmap copied;                   // struct sync_row of mirror_sync_copied.c
    bool knows_copied;                    // it has them all, so configs and ACLs can be compared
    struct sync_names unmatched;          // topics of the source
    struct offset_snapshot *snapshot;     // that is being read or written
    struct configured_groups *configured; // of mirror_sync_group_configs.c
    struct known_acl **acl_changes;       // of mirror_sync_access.c; ends with NULL
    struct log_comparison *comparison;    // of mirror_sync_switch.c
    bool thorough;                        // also does configs, groups and ACLs
    bool only_revokes;                    // of ACLs, since this cluster is in a drill
    bool local;                           // it only rewinds the groups of a discard, and needs no source
    bool waiting;                         // a partition waits for its cut
    bool switching;                       // the source fences the topics that are being promoted
    bool mutual;                          // a failback of the source would adopt what this mirror creates
    bool changed;                         // topics have changed since `image`, so the next round comes soon
    bool failed;                          // something is not copied that must be
    bool refused;         // a config or an ACL is not taken here, which holds up a switch but no offsets
    bool aborted;         // the remaining stages are skipped
    bool lowering_failed; // so no records may be cut off
};

// Follows one mirror.
struct sync_task {
    struct list_node link;
    struct broker_loop *home;
    char *name;
    int64_t mirror_id, version;
    enum mirror_state state;
    struct cluster_client *source, *local;     // NULL while it has no rounds
    struct pattern *topics, *exclude, *groups; // NULL: none
    struct node_timer timer;

    struct sync_round round;
    struct arena batch; // for one batch of a stage
    unsigned stage;
    unsigned pending; // calls
    sync_step *next;  // runs once they are done; without one the stage is over

    mono_us thorough_due, urgent_until;
    mono_us completed; // when the last complete round began; 0: none
    unsigned level;    // rounds in a row in which a draining mirror had the same, equal ends
    uint64_t level_sum;
    mono_us level_since;      // the source's ends have had that sum
    struct hmap transactions; // that were open when the checks of a switch began
    bool knows_transactions;
    mono_us peer_seen;      // when the source last had its half of the open switch; 0: never
    mono_us cuts_due_since; // every round has had a cut to make; 0: the last one had none
    struct sync_alarm twice, nowhere;
    struct sync_texts promoted_later;
    enum writers_check writers_check;
    int32_t uncut_topics; // as the source last told,
    int64_t uncut_after;  // after the end of this switch
    int64_t source_ahead;
    struct sync_texts found, problems[SYNC_STAGES]; // of the running stage, and of each one's last run
    struct log_limit warnings;
    struct sync_texts omitted, omissions[SYNC_STAGES]; // what is not copied, in the same way
    struct hmap unstored;                              // rows of mirror_sync_copied.c
    struct offset_snapshot *offsets, *own;             // that waits to be written; of this cluster's groups
    mono_us offsets_taken;                             // of the last one that was written; 0: none
    int64_t offsets_recopies;                          // sum of the cut epochs of new copies at that time
    mono_us copied_refused_until, group_configs_refused_until;
    struct sync_texts missing_users;
    bool has_seen_source;  // a round has found out which topics it takes writes to
    bool only_lists;       // it is paused and has promoted nothing, so it needs no answer from its source
    bool was_local;        // the last round
    bool users_refused;    // by the source, so it is not asked again
    bool asked_for_groups; // a coordinator was looked up here
};

// A request and what becomes of its response.
struct sync_api {
    const char *what; // "cannot WHAT: REASON"; NULL if the source need not answer
    int16_t key, version_min, version_max;
    bool optional; // nothing happens if the source does not serve it
    void (*take)(struct sync_task *t, void *data, const void *response, int16_t version);
    void (*fail)(struct sync_task *t, const char *why); // NULL: the round fails
};
// The request is copied; what it points to must last until the answer, as `batch` does. NULL: its defaults.
void sync__send(struct sync_task *t, struct cluster_client *to, broker_id broker, const struct sync_api *api,
                const void *request, void *data);
void sync__forward(struct sync_task *t, const struct sync_api *api, const void *request, void *data);

// Fails the round, or only `own` while there is that snapshot.
void sync__mark_failed(struct sync_task *t);
// Lists a problem. The two macros also keep the round from counting, and so from promoting.
void sync__note(struct sync_task *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
#define sync__fail(t, ...) (sync__mark_failed(t), sync__note((t), __VA_ARGS__))
#define sync__refuse(t, ...) ((t)->round.refused = true, sync__note((t), __VA_ARGS__))
// Lists something that the source has and that is not copied, which is no problem.
void sync__omit(struct sync_task *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
const char *sync__error(struct sync_task *t, int16_t code, struct slice message);
bool sync__matches(struct pattern *p, struct slice name);

// NULL unless the topic is this mirror's and has that partition.
struct sync_partition *sync__partition(const struct sync_topic *topic, int32_t index);
// The same for a topic that it has promoted too.
struct sync_partition *sync__watched_partition(const struct sync_topic *topic, int32_t index);
bool sync__follows(const struct sync_task *t, const struct sync_topic *topic);
// Asks the source where these watched partitions end, for their `source_end`. That of the others is unknown.
typedef bool sync_choice(const struct sync_task *t, const struct sync_topic *topic, int32_t index);
void sync__read_ends(struct sync_task *t, sync_choice *is_wanted);
// Fills in what names the mirror, and sends it.
void sync__commit(struct sync_task *t, struct kp_commit_mirror_request *request);

// The stages, in their order.
sync_step sync__list_topics, sync__read_source_mirrors, sync__copy_topics, sync__read_status;
sync_step sync__compare_logs, sync__lower_groups, sync__cut, sync__copy_groups, sync__copy_acls,
    sync__list_users, sync__compare_ends, sync__list_new_topics, sync__store_writers;
sync_step sync__read_copied, sync__store_copied, sync__copy_group_configs; // between those

// ---- mirror_sync_configs.c
typedef struct kp_describe_configs_response_describe_configs_result described_configs;

// Adds the configs that must change to `out`.
void sync__compare_configs(struct sync_task *t, struct sync_topic *topic, const described_configs *in,
                           struct kp_commit_mirror_request_topic *out);

// ---- switches

// mirror_sync_peer.c. False: the rules of a mirror without a switch decide about the topic.
bool sync__plan_for_switch(struct sync_task *t, const struct sync_topic *topic, enum sync_action *action);
// The mirror runs only for a switch that may be undone, so it must copy nothing yet.
bool sync__exists_for_switch(const struct sync_round *r);
bool sync__has_reversed_topic(const struct sync_round *r); // one whose original was here
// What a drill changes must stay where it is. If the answer is true, both list `what` as not copied.
bool sync__drills_here(struct sync_task *t, const char *what);
bool sync__source_may_drill(struct sync_task *t, const char *what);

// mirror_sync_steps.c
bool sync__is_promoting(const struct sync_task *t, const struct sync_topic *topic); // it is being drained
void sync__note_progress(struct sync_task *t, const struct sync_topic *topic,
                         const mirror_partition_report *in);
void sync__mark_discarded(struct sync_task *t); // their partitions then wait, so that groups are lowered
sync_step sync__step_give, sync__step;

// mirror_sync_writers.c
sync_step sync__note_unshared;                 // the matching topics that a promotion has left without a copy
void sync__judge_writers(struct sync_task *t); // at the end of every round
void sync__describe_writers(const struct sync_task *t, mirror_report *out, struct arena *arena);
// Takes up the findings that earlier rounds have stored, on any broker.
void sync__recall_writers(struct sync_task *t, const struct image *image);
void sync__forget_writers(struct sync_task *t);

void sync__free_offsets(struct sync_task *t);

#endif
