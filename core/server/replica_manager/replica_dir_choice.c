// SPDX-License-Identifier: Apache-2.0
// Chooses the log directory of a replica that begins with an empty log.
#include "core/base/broker_list.h"
#include "core/server/replica_manager/replica_applying.h"
#include "core/server/replica_manager/replica_internal.h"

unsigned replica_find_dir(const struct replica_manager *m, struct uuid id)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (uuid_equal(m->dirs[i].id, id)) {
            return i;
        }
    }
    return m->dirs_count;
}

// Finds a directory that was unreadable at the start, and so is offline and without a known id. A replica
// that the image has in no other directory may be there, and must not begin anew elsewhere.
static unsigned find_unread_dir(const struct replica_manager *m)
{
    unsigned i = replica_find_dir(m, UUID_ZERO);
    return i < m->dirs_count && replica_manager_dir_is_online(m, i) ? m->dirs_count : i;
}

static unsigned find_offline_dir(const struct replica_manager *m)
{
    unsigned i = 0;
    while (i < m->dirs_count && replica_manager_dir_is_online(m, i)) {
        i++;
    }
    return i;
}

// Copies that begin together share the disks by their room.
static int64_t room_for_next_copy(const struct replica_dir *d)
{
    int64_t room = d->room;
    return room > 0 ? room / (d->arrivals + 1) : room;
}

static bool is_better_dir(const struct replica_dir *a, const struct replica_dir *b, bool by_room)
{
    int64_t own = room_for_next_copy(a), other = room_for_next_copy(b);
    if (a->cordoned != b->cordoned) {
        return b->cordoned;
    }
    return own != other && (by_room || (own < 0) != (other < 0)) ? own > other
                                                                 : a->partitions < b->partitions;
}

// The directory that the image names comes first, even if it is offline: the replica's records may be there,
// and an empty log elsewhere would pass for them. Next is the one that AlterReplicaLogDirs has asked for, and
// then the one with the fewest partitions. A crowded or cordoned directory is the last resort.
//
// The copy of a move has no records yet. It goes by the disks' room, and the directory that the controller
// has chosen for it yields to a request or a cordon.
unsigned replica_choose_dir(struct replica_manager *m, const struct delta_partition *d, struct uuid wanted)
{
    bool by_room = broker_list_has(PARTITION_LIST(d->after, adding), m->env->settings->id);
    unsigned best = uuid_is_reserved(wanted) ? m->dirs_count : replica_find_dir(m, wanted);
    if (best == m->dirs_count && !uuid_is_reserved(wanted)) {
        best = find_unread_dir(m);
    } else if (best == m->dirs_count && !m->seen_image) {
        // The replica may have been written before this start without the controller learning where.
        best = find_offline_dir(m);
    }
    if (best < m->dirs_count && !(by_room && m->seen_image)) {
        return best;
    }
    int asked = replica_take_preferred_dir(m, topic_name(d->topic), d->index);
    if (asked >= 0 && replica_manager_dir_is_online(m, (unsigned)asked) && !m->dirs[asked].cordoned) {
        return (unsigned)asked;
    }
    if (best < m->dirs_count && !(m->dirs[best].cordoned && replica_manager_dir_is_online(m, best))) {
        return best;
    }
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (replica_manager_dir_is_online(m, i) &&
            (best == m->dirs_count || is_better_dir(&m->dirs[i], &m->dirs[best], by_room))) {
            best = i;
        }
    }
    if (by_room && best < m->dirs_count) {
        (void)atomic_fetch_add(&m->dirs[best].arrivals, 1);
    }
    return best;
}

unsigned replica_choose_move_dir(struct replica_manager *m)
{
    unsigned best = m->dirs_count;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (replica_manager_dir_is_online(m, i) && !m->dirs[i].cordoned &&
            (best == m->dirs_count || is_better_dir(&m->dirs[i], &m->dirs[best], true))) {
            best = i;
        }
    }
    if (best < m->dirs_count) {
        (void)atomic_fetch_add(&m->dirs[best].arrivals, 1);
    }
    return best;
}
