// SPDX-License-Identifier: Apache-2.0
// The command identify: gives directories that have lost meta.properties their file back, and changes no log.
//
// The cluster knows each directory by its id, so the ids are taken from the node's own metadata log.
#include <stdio.h>
#include <string.h>

#include "core/metadata/image.h"
#include "raft/format.h"
#include "raft/inspect.h"
#include "storage/dir/log_dir.h"
#include "tools/kraft-format/local_node.h"

struct search {
    struct local_node *node;
    const struct image *image;
    const struct image_broker *broker; // this node's registration; NULL none
    struct uuid found;                 // by find_assignment
};

static bool is_free(const struct search *s, struct uuid id)
{
    for (uint32_t i = 0; i < s->node->dirs.count; i++)
        if (uuid_equal(s->node->dirs.dirs[i].props.directory_id, id))
            return false;
    return !uuid_is_zero(id) && !uuid_is_reserved(id);
}

static bool lacks_id(const struct meta_dir *m)
{
    return m->state == META_DIR_EMPTY && uuid_is_zero(m->props.directory_id);
}

// Ends the walk at a partition whose directory the metadata names.
static int find_assignment(void *data, const char *name, bool is_dir)
{
    struct search *s = data;
    struct log_dir_entry e;
    if (!is_dir || !log_dir_parse_name(name, e.topic, &e.partition, &e.kind) || e.kind != LOG_DIR_PARTITION)
        return 0;
    const struct image_topic *t = image_topic_named(s->image, slice_str(e.topic));
    const struct image_partition *p = t ? image_partition(s->image, topic_id(t), e.partition) : NULL;
    s->found = p ? partition_directory_of(p, s->node->config->id) : UUID_ZERO;
    return is_free(s, s->found) ? ERR_EXISTS : 0;
}

// The broker's log directories come first in the list. A last one gets the last id; with more,
// a guess could take that of a disk that is not mounted.
static void take_ids_of_broker(struct search *s)
{
    struct local_node *n = s->node;
    struct meta_dir *end = n->dirs.dirs + n->config->log_dirs_count;
    for (struct meta_dir *m = n->dirs.dirs; m < end; m++)
        if (lacks_id(m) && n->fs->ops->list(n->fs, m->path, find_assignment, s) == ERR_EXISTS)
            m->props.directory_id = s->found;
    struct meta_dir *last = NULL;
    struct uuid last_id = UUID_ZERO;
    int dirs_left = 0;
    int ids_left = 0;
    for (struct meta_dir *m = n->dirs.dirs; m < end; m++) {
        if (lacks_id(m)) {
            last = m;
            dirs_left++;
        }
    }
    for (int32_t i = 0; i < s->broker->log_dirs_count; i++) {
        if (is_free(s, s->broker->log_dirs[i])) {
            last_id = s->broker->log_dirs[i];
            ids_left++;
        }
    }
    if (dirs_left == 1 && ids_left == 1)
        last->props.directory_id = last_id;
}

static int find_ids(struct local_node *n, struct errmsg *msg)
{
    struct raft_copy copy;
    struct image *image;
    int err = raft_inspect(n->fs, n->log_path, &copy, &image, msg);
    if (err)
        return err;
    node_id id = n->config->id;
    struct search s = {.node = n, .image = image, .broker = image_broker(image, id)};
    const struct quorum_server *voter = voter_set_find_node(copy.voters, id);
    if (voter && is_free(&s, voter->voter.directory_id))
        n->metadata->props.directory_id = voter->voter.directory_id;
    if (s.broker && n->config->is_broker)
        take_ids_of_broker(&s);
    if (!voter && !s.broker && !image_controller(image, id))
        err = err_set(msg, ERR_INVALID, "the metadata log in %s does not know node %d: correct node.id",
                      n->log_path, id);
    image_unref(image);
    raft_copy_fini(&copy);
    return err;
}

static int write_file(struct local_node *n, struct meta_dir *m, const char *cluster_id, struct errmsg *msg)
{
    char text[UUID_TEXT_BYTES];
    bool is_new = lacks_id(m);
    struct uuid id = is_new ? format_random_uuid(NULL) : m->props.directory_id;
    int err = meta_dir_format(n->fs, m, cluster_id, n->config->id, id, msg);
    if (err)
        return err;
    uuid_format(id, text);
    (void)printf("Wrote %s/" META_PROPERTIES_NAME " with %s directory id, %s.\n", m->path,
                 is_new ? "a new" : "its old", text);
    if (is_new && m == n->metadata && n->config->is_controller && n->config->voters_count > 1)
        (void)printf("The other voters remember the old id, so start this node once with --disk-replaced.\n");
    return 0;
}

static int identify(struct local_node *n, const char *cluster_id, struct errmsg *msg)
{
    const char *known = n->dirs.cluster_id;
    if (n->metadata->state == META_DIR_FORMATTED) {
        (void)printf("%s has its " META_PROPERTIES_NAME "; nothing was changed.\n", n->metadata->path);
        return 0;
    }
    if (!raft_format_has_log(n->fs, n->metadata->path))
        return err_set(msg, ERR_NOTFOUND, "%s holds no metadata log: mount its disk", n->metadata->path);
    if (known[0] && strcmp(known, cluster_id) != 0)
        return err_set(msg, ERR_INVALID, "the node's other directories belong to cluster %s", known);
    int err = find_ids(n, msg);
    // A directory that no server has locked may be the mount point of a missing disk.
    for (uint32_t i = 0; err == 0 && i < n->dirs.count; i++) {
        struct meta_dir *m = &n->dirs.dirs[i];
        if (m->state == META_DIR_EMPTY && m != n->metadata && n->locks[i])
            err = write_file(n, m, cluster_id, msg);
    }
    return err ? err : write_file(n, n->metadata, cluster_id, msg);
}

static int run(struct args *args)
{
    const char *cluster_id = args_value(args, "cluster-id");
    if (!cluster_id || !cluster_id[0] || strlen(cluster_id) >= META_CLUSTER_ID_BYTES)
        return args_usage(args, "give --cluster-id ID, as 'kraft-admin cluster' and the node's log show it");
    struct local_node *local = NULL;
    struct errmsg msg = {""};
    int status = local_node_open(args, false, &local);
    if (status == FORMAT_OK)
        status = local_node_exit(identify(local, cluster_id, &msg), &msg);
    local_node_close(local);
    return status;
}

static const struct args_option options[] = {
    {"config,c", "FILE", "the node's server.properties (required)"},
    {"override", "KEY=VALUE", "override a key of that file; repeatable"},
    {"cluster-id,t", "ID", "the cluster id, as 'kraft-admin cluster' and the node's log show it (required)"},
    {0},
};

const struct format_command format_identify_command = {
    .args = {.name = "identify",
             .purpose = "write a lost meta.properties again, and keep the node's logs",
             .options = options,
             .example = "kraft-format identify -c server.properties -t 4L6g3nShT-eMCtK--X86sw",
             .details = "The directories get the ids that the node's metadata log has for them."},
    .run = run};
