// SPDX-License-Identifier: Apache-2.0
// Mirrors of other clusters in an image, and the records that change them.
//
// They are private state (private_state.h) in these sections:
//
//   mirrors                  for each mirror: its state, version and source cluster
//   mirror/NAME              its settings. The site's own ones outlast a reversal
//   switch/NAME              its last switch (mirror_switches.h)
//   mirrored/TOPIC-ID        where a topic comes from. It stays after a promotion, and goes with the topic
//   mirrored/TOPIC-ID/INDEX  a partition's mode, history, cut and fork (mirrored_partition.h)
//
// Slices point into the image.
#ifndef KRAFT_METADATA_MIRROR_MIRRORS_H
#define KRAFT_METADATA_MIRROR_MIRRORS_H

#include "core/base/err.h"
#include "core/metadata/mirror/mirrored_partition.h"
#include "core/metadata/private_state.h"

struct image_delta;

#define MIRRORS_MAX 32
#define MIRROR_NAME_BYTES_MAX 64 // of letters, digits, '.', '_' and '-'
#define MIRROR_CLUSTER_ID_BYTES_MAX 255
#define MIRROR_REASON_BYTES_MAX 240 // of a stop
// Ends the reason for which a copy cannot follow its source, which may have lost what the copy still has.
#define MIRROR_ADVICE_ANEW                                                                                   \
    "; this may be the last copy of its records: save them before you delete the topic here to copy it anew"

// The settings. Patterns have RE2 syntax and match whole names.
#define MIRROR_SOURCE "source"                         // HOST:PORT,...; required
#define MIRROR_TOPICS "topics"                         // a pattern; required
#define MIRROR_EXCLUDE "exclude"                       // a pattern of topics to leave out
#define MIRROR_GROUPS "groups"                         // a pattern; all by default, none if empty
#define MIRROR_ACLS "acls"                             // true: copy ACLs
#define MIRROR_CREDENTIALS "credentials"               // names keys in the brokers' files (mirror_config.h)
#define MIRROR_THROTTLE "throttle"                     // bytes per second for each broker; 0: no limit
#define MIRROR_KEEP "keep"                             // true: the longer retention, not the source's start
#define MIRROR_FAILBACK "failback"                     // true: adopt topics that the source has mirrored
#define MIRROR_REPLICATION_FACTOR "replication.factor" // of new topics; by default the cluster's
#define MIRROR_CONFIG_PREFIX "config."                 // and a topic config, which overrides the source's
#define MIRROR_FOREIGN_PREFIX "foreign." // and an override of the source's, which is not followed

enum mirror_action { // of AlterMirror
    MIRROR_CREATE,
    MIRROR_CHANGE,
    MIRROR_PAUSE,
    MIRROR_RESUME, // also undoes a switch, and lets stopped partitions try again
    MIRROR_PROMOTE,
    MIRROR_FORCE,
    MIRROR_DELETE,
    MIRROR_PROMOTE_TOPICS,
    MIRROR_FORCE_TOPICS,
    MIRROR_DRILL,
    MIRROR_DISCARD,
    MIRROR_TAKE,   // the standby's half of a reversal
    MIRROR_GIVE,   // the source's half, which creates the mirror if there is none
    MIRROR_RETIRE, // deletes it, but for the site's own settings
    MIRROR_ACTIONS
};

enum mirror_state {
    MIRROR_MIRRORING,
    MIRROR_PAUSED,
    MIRROR_DRAINING,  // copies on, and is promoted once it has caught up
    MIRROR_PROMOTING, // has more partitions than one batch of records can promote
    MIRROR_PROMOTED,
};
const char *mirror_state_name(enum mirror_state state);

struct mirror {
    struct slice name;
    enum mirror_state state;
    int64_t version;                                           // metadata offset of the last AlterMirror
    int64_t id;                                                // the version at its creation
    struct slice source_cluster;                               // its id; empty until it has answered
    struct slice source, topics, exclude, groups, credentials; // null if not set
    int64_t throttle;
    int16_t replication_factor; // -1 if not set
    bool acls, failback;
    bool keep;                           // also if the source cleans up by an override of its own
    const struct image_config *settings; // all that are set, as text; never NULL
};

static inline bool mirror_is_copying(const struct mirror *m)
{
    return m->state == MIRROR_MIRRORING || m->state == MIRROR_DRAINING;
}

int32_t mirror_count(const struct image *image);
struct mirror mirror_at(const struct image *image, int32_t index); // by name
bool mirror_find(const struct image *image, struct slice name, struct mirror *out);
// The broker that follows the topics and groups of all sources: the lowest active one. -1 none.
broker_id mirror_sync_broker(const struct image *image);
bool mirror_name_is_valid(struct slice name);
struct slice mirror_config_key(struct slice setting);  // what follows MIRROR_CONFIG_PREFIX; else null
struct slice mirror_foreign_key(struct slice setting); // the same for MIRROR_FOREIGN_PREFIX
const struct image_config *mirror_settings_of(const struct image *image, struct slice name); // never NULL
// Checks a setting, except the syntax of a pattern and the value of a topic config. ERR_INVALID.
int mirror_check_setting(struct slice key, struct slice value, struct errmsg *why);

enum promotion {
    PROMOTION_NONE, // or one of 0.3.0
    PROMOTION_PLANNED,
    PROMOTION_FORCED,
    PROMOTION_DRILL,
};
const char *promotion_name(enum promotion promotion); // NULL for none

struct mirrored_topic {
    struct slice mirror; // its name; empty once that mirror is deleted
    int64_t mirror_id;
    struct slice source_cluster; // its id
    struct uuid source_id;       // of the topic there; zero if the source has no topic ids
    bool promoted;               // all partitions are, and new ones are ordinary
    int32_t round;            // rises with every fence; a partition that was stored in an earlier one waits
    int32_t adopted;          // partitions that it had at the failback; else 0
    time_ms created;          // as an empty copy; 0 after a failback
    enum promotion promotion; // set before the first partition is promoted
};
// -1 unless the old source was last seen to take writes to this promoted topic too. Otherwise it had at least
// so many records beyond the fork.
int64_t mirrored_topic_source_ahead(const struct image *image, struct uuid topic);
// False: the topic has never been mirrored.
bool mirrored_topic_of(const struct image *image, struct uuid topic, struct mirrored_topic *out);
// Walks the topics of a mirror, promoted ones too: NULL first, then the last answer. Costs all topics.
const struct image_topic *mirrored_topic_next(const struct image *image, struct slice mirror,
                                              const struct image_topic *after, struct mirrored_topic *out);

struct mirrored_partition mirrored_partition_of(const struct image *image, struct uuid topic,
                                                const struct mirrored_topic *t, partition_id index);
// The same for any topic. One that has never been mirrored has MIRROR_MODE_NONE.
struct mirrored_partition mirrored_partition_in(const struct image *image, struct uuid topic,
                                                partition_id index);

// The section of a partition, or for the index -1 of its topic.
struct private_section mirrored_section(struct uuid topic, partition_id index);
// Whether a config resource is one of the sections above, and which.
bool mirror_section_parse(int8_t type, struct slice name, struct private_section *out);
bool mirror_delta_matters(const struct image_delta *delta);       // it changes such a section
bool mirror_delta_changes_roles(const struct image_delta *delta); // and not only the progress of copies
bool mirror_in_use(const struct image *image);                    // there is one; costs all configs

// ---- records
void mirror_write(struct record_list *records, const struct mirror *m); // state, version and source cluster
// A null value deletes the setting.
void mirror_write_setting(struct record_list *records, struct slice name, struct slice key,
                          struct slice value);
// `retires`: the site's own settings stay, for the mirror that a later reversal creates.
void mirror_write_removal(struct record_list *records, const struct mirror *m, bool retires);
void mirrored_topic_write(struct record_list *records, struct uuid topic, const struct mirrored_topic *t);
// Up to four records.
void mirrored_partition_write(struct record_list *records, const struct image *image, struct uuid topic,
                              const struct mirrored_topic *t, partition_id index,
                              const struct mirrored_partition *p);
void mirrored_topic_write_promotion(struct record_list *records, struct uuid topic,
                                    const struct mirrored_topic *t);
// It holds for the promotion that gave the first partition this epoch.
void mirrored_topic_write_source_ahead(struct record_list *records, struct uuid topic,
                                       leader_epoch fork_epoch, int64_t ahead);
// Notes what the topic is before a switch adopts it, and makes it that again. False: that switch has not.
void mirrored_topic_save(struct record_list *records, const struct image *image, struct uuid topic,
                         int64_t switch_id);
bool mirrored_topic_restore(struct record_list *records, const struct image *image, struct uuid topic,
                            int64_t switch_id);

#endif
