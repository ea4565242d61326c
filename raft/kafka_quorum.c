// SPDX-License-Identifier: Apache-2.0
// Decides from the snapshots whether a metadata log that Kafka wrote last can be loaded.
//
// Kafka's snapshots have no Raft index, so a voter can only count its way through the log, from the start or
// from a snapshot of Kraft. A static quorum does that and ignores them. A dynamic one would load the newest
// for its voters, and then discard the log as contradicting it.
#include "raft/kafka_quorum.h"

#include "core/base/mem.h"
#include "core/base/path.h"
#include "raft/checkpoint.h"
#include "raft/quorum_state.h"
#include "storage/format/foreign.h"
#include "storage/layout.h"

#define BOOTSTRAP_INDEX 2 // what checkpoint_read gives a snapshot that has voters but no index

struct survey {
    struct vfs *fs;
    const char *dir;
    log_offset log_start; // base of the first segment; INT64_MAX: there is none
    log_offset ours;      // end of the newest snapshot with a Raft index; 0: none
    log_offset theirs;    // end of the newest without one; 0: none
    bool ignored;         // the loader passes over that one
};

static int survey_cb(void *data, const char *name, bool is_dir)
{
    struct survey *s = data;
    struct layout_name file = layout_parse(name);
    if (file.kind == LAYOUT_LOG && file.state == LAYOUT_PLAIN && file.offset < s->log_start)
        s->log_start = file.offset;
    log_offset end;
    leader_epoch epoch;
    if (is_dir || !checkpoint_parse_name(name, &end, &epoch) || end == 0)
        return 0;
    char *path = path_join(s->dir, name);
    struct checkpoint_info info;
    int err = checkpoint_read(s->fs, path, &info, NULL, NULL, NULL);
    mem_free(path);
    if (err && !checkpoint_is_damage(err))
        return err;
    if (!err && info.index > BOOTSTRAP_INDEX) {
        s->ours = end > s->ours ? end : s->ours;
    } else if (end > s->theirs) {
        s->theirs = end;
        s->ignored = !err && !info.voters;
    }
    voter_set_unref(info.voters);
    return 0;
}

int kafka_quorum_check(struct vfs *fs, const char *metadata_dir, struct errmsg *msg)
{
    char *dir = path_join(metadata_dir, "__cluster_metadata-0");
    struct survey s = {.fs = fs, .dir = dir, .log_start = INT64_MAX};
    int err = quorum_state_is_kafkas(fs, dir) ? fs->ops->list(fs, dir, survey_cb, &s) : 0;
    if (err == ERR_NOTFOUND)
        err = 0;
    else if (err)
        err = err_set(msg, err, "cannot read %s: %s", dir, err_text(err));
    else if (s.theirs > s.ours && (!s.ignored || s.log_start > s.ours))
        err = foreign_error(msg, FOREIGN_QUORUM, dir);
    mem_free(dir);
    return err;
}
