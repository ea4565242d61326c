// SPDX-License-Identifier: Apache-2.0
// The switch of a mirror: the one stored operation that changes where its topics can be written.
//
// A reversal is a `take` on the standby and a `give` on the source, with the same id:
//
//   take  checking --> draining --------> ready -----------------> applying --> done
//                         |     source is   |      source has                    |
//                         v     read-only   v      released                      v
//   give  fencing ...... adopts ......... released ........................... done, and cuts
//
// Until it has released, the source undoes its half at the deadline, whether or not it reaches the standby.
// Afterwards it waits for the standby's outcome. So the two never take writes at once, whatever their clocks
// say. docs/internals/mirroring.md has the other kinds.
#ifndef KRAFT_METADATA_MIRROR_MIRROR_SWITCHES_H
#define KRAFT_METADATA_MIRROR_MIRROR_SWITCHES_H

#include "core/metadata/mirror/mirrors.h"

#define SWITCH_TOPICS_MAX 2000
#define SWITCH_LIMIT_MS 600000 // by default
#define SWITCH_QUIET_MS 5000   // by default
#define SWITCH_MS_MAX (7 * 86400000)
#define SWITCH_NO_MIRROR (-1) // as `before`

// Why a partition's promotion cannot be discarded: the end of a sentence about it.
#define DISCARD_OF_ORIGINAL "is no copy of the source. Reverse the mirror of the other cluster instead"
#define DISCARD_OF_ADDED                                                                                     \
    "was added after the promotion. Make the source follow with 'kraft-admin mirror reverse', or save the "  \
    "topic's records and delete it here"

enum switch_kind {
    SWITCH_PROMOTE, // once the source is silent
    SWITCH_FORCE,
    SWITCH_DRILL,
    SWITCH_DISCARD,
    SWITCH_TAKE,
    SWITCH_GIVE,
};

// CommitMirror carries these numbers.
enum switch_phase {
    SWITCH_CHECKING,  // take: nothing is read-only yet
    SWITCH_DRAINING,  // take, promote: copies the last records
    SWITCH_READY,     // take: has them all
    SWITCH_FENCING,   // give: makes the topics read-only once the standby drains
    SWITCH_RELEASED,  // give: only the standby can end it
    SWITCH_APPLYING,  // its records take more than one batch
    SWITCH_REWINDING, // discard: groups go back to the cuts
    SWITCH_UNDOING,   // give: the same as applying, backwards
    SWITCH_DONE,
    SWITCH_UNDONE,
};
const char *switch_kind_name(enum switch_kind kind);
const char *switch_phase_name(enum switch_phase phase);

struct mirror_switch {
    int64_t id; // the version of the mirror that took or began it; -1 if it is not stored
    enum switch_kind kind;
    enum switch_phase phase;
    time_ms began;                           // by this cluster's controller
    int64_t limit_ms, quiet_ms;              // until the deadline; of silence that a promotion needs
    int before;                              // the mirror's state
    struct slice reason;                     // why it was undone
    const struct image_config_entry *topics; // their keys are the names, sorted
    int32_t topics_count;                    // 0: all of the mirror's
};

// The last one. Without any it is done, unless 0.3.0 or a cluster with such nodes has begun a promotion,
// which then has no id and no deadline.
struct mirror_switch mirror_switch_of(const struct image *image, const struct mirror *m);
static inline bool mirror_switch_is_open(const struct mirror_switch *s)
{
    return s->phase < SWITCH_DONE;
}
static inline bool mirror_switch_promotes_all(const struct mirror_switch *s) // and so the mirror
{
    return s->topics_count == 0 && (s->kind <= SWITCH_FORCE || s->kind == SWITCH_TAKE);
}
bool mirror_switch_covers(const struct mirror_switch *s, struct slice topic);
// Stands for the topics that the switch covers, with their ids and partition counts. Costs all topics.
int64_t mirror_switch_digest(const struct image *image, const struct mirror *m,
                             const struct mirror_switch *s);
// Until the deadline; 0 after it. A clock that was set back as far counts as beyond it too.
int64_t mirror_switch_left_ms(const struct mirror_switch *s, time_ms now);
bool mirror_switch_can_be_undone(const struct mirror_switch *s); // by this cluster alone
bool mirror_switch_is_overdue(const struct mirror_switch *s, time_ms now);

// ---- records
void mirror_switch_write(struct record_list *records, struct slice mirror, const struct mirror_switch *s);
void mirror_switch_write_topics(struct record_list *records, struct slice mirror,
                                const struct mirror_switch *s);
void mirror_switch_write_removal(struct record_list *records, const struct image *image, struct slice mirror);

#endif
