// SPDX-License-Identifier: Apache-2.0
// The list of surveyed nodes, and the copies that are read from disks and files.
#include "tools/kraft-format/survey.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/base/unit_text.h"
#include "core/recovery/log_inventory.h"
#include "raft/inspect.h"
#include "raft/limits.h"
#include "storage/small_file.h"

// ---- the list -------------------------------------------------------------------------------------------
struct metadata_copy *survey__new_copy(void)
{
    struct metadata_copy *copy = mem_alloc(sizeof *copy);
    metadata_copy_init(copy);
    return copy;
}

void survey__free_copy(struct metadata_copy *copy)
{
    if (copy)
        metadata_copy_fini(copy);
    mem_free(copy);
}

struct surveyed *survey_find(const struct survey *s, node_id id)
{
    for (size_t i = 0; id >= 0 && i < s->count; i++)
        if (s->nodes[i].id == id)
            return &s->nodes[i];
    return NULL;
}

struct surveyed *survey__add(struct survey *s, node_id id, const char *where)
{
    if (s->count == SURVEY_NODES_MAX)
        return NULL;
    s->nodes[s->count] = (struct surveyed){.id = id, .where = arena_printf(&s->arena, "%s", where)};
    return &s->nodes[s->count++];
}

int survey__take(struct survey *s, struct surveyed *node, struct metadata_copy *copy, struct errmsg *msg)
{
    struct slice cluster = copy->header.cluster_id;
    if (cluster.len >= META_CLUSTER_ID_BYTES ||
        (cluster.len > 0 && s->cluster_id && !slice_equal_str(cluster, s->cluster_id))) {
        (void)err_set(msg, ERR_INVALID, "%s belongs to cluster " SLICE_FMT ", not to %s", node->where,
                      SLICE_ARG(cluster), s->cluster_id ? s->cluster_id : "this one");
        survey__free_copy(copy);
        return ERR_INVALID;
    }
    if (cluster.len > 0 && !s->cluster_id)
        s->cluster_id = arena_printf(&s->arena, SLICE_FMT, SLICE_ARG(cluster));
    node->copy = copy;
    node->is_broker = node->is_broker || copy->header.is_broker;
    return 0;
}

// ---- disks and files ------------------------------------------------------------------------------------
static int inspect(struct survey *s, const char *path, struct surveyed *node, struct metadata_copy *copy,
                   struct errmsg *msg)
{
    struct raft_copy found;
    struct image *image = NULL;
    int err = raft_inspect(s->local->fs, path, &found, &image, msg);
    if (err)
        return err;
    metadata_copy_set_image(copy, image);
    image_unref(image);
    copy->header.term = found.term;
    copy->header.generation =
        found.generation > copy->header.generation ? found.generation : copy->header.generation;
    copy->header.dynamic = found.dynamic;
    if (found.damage.text[0])
        node->remark = arena_printf(&s->arena, "read up to damage: %s", found.damage.text);
    if (found.unread.text[0])
        node->unread = arena_printf(&s->arena, "%s", found.unread.text);
    raft_copy_fini(&found);
    return 0;
}

// The newest log that `rejoin` has set aside in `log_path` and that is older than `generation`; NULL none.
static struct image *read_replaced(struct survey *s, const char *log_path, leader_epoch generation,
                                   const char **path)
{
    struct vfs *fs = s->local->fs;
    struct vfs_stat st;
    unsigned count = 0;
    while (count < RAFT_REPLACED_LOGS_MAX &&
           fs->ops->stat(fs, arena_printf(&s->arena, "%s/replaced-%u", log_path, count + 1), &st) == 0)
        count++;
    for (; count > 0; count--) {
        struct raft_copy found;
        struct image *image = NULL;
        struct errmsg ignored;
        *path = arena_printf(&s->arena, "%s/replaced-%u", log_path, count);
        if (raft_inspect(fs, *path, &found, &image, &ignored) != 0)
            continue;
        raft_copy_fini(&found);
        if (image_metadata_version(image) > 0 && generation_of(image) < generation)
            return image;
        image_unref(image);
    }
    return NULL;
}

// A combined node has one metadata log, and `rejoin` sets it aside. If the recovery lacked what the broker
// had acted on, that broker refuses the new quorum, and the old log is the only copy of its metadata. So the
// old log stands for the node until its broker has followed the new quorum. Call it once the copy has its
// marks.
static void prefer_replaced(struct survey *s, const char *log_path, struct surveyed *node,
                            struct metadata_copy *copy)
{
    struct kp_metadata_copy_header *h = &copy->header;
    struct history_position applied = {h->applied_epoch, h->applied_end_offset};
    leader_epoch generation = h->generation;
    if (applied.end == 0 || applied.epoch >= generation ||
        (generation_of(copy->image) > 0 && generation_covers(copy->image, applied, NULL)))
        return;
    const char *path = NULL;
    struct image *image = read_replaced(s, log_path, applied.epoch + 1, &path);
    if (!image)
        return;
    metadata_copy_set_image(copy, image);
    image_unref(image);
    h->generation = generation; // the controller still belongs to the new quorum
    node->where = path;
    node->remark = node->unread = NULL;
}

static int inspect_local(struct survey *s, struct surveyed *node, struct metadata_copy *copy,
                         struct errmsg *msg)
{
    int err = inspect(s, s->local->log_path, node, copy, msg);
    if (err == ERR_AGAIN) { // completing it changes nothing that a start would not
        err = raft_found_finish(s->local->fs, s->local->log_path, msg);
        err = err ? err : inspect(s, s->local->log_path, node, copy, msg);
    }
    if (err == ERR_IO || err == ERR_NOSPACE || err == ERR_UNSUPPORTED)
        return err;
    if (err != 0 && err != ERR_NOTFOUND)
        node->remark = arena_printf(&s->arena, "unusable: %s", msg->text);
    return 0;
}

int survey_read_local(struct survey *s, struct errmsg *msg)
{
    const struct local_node *local = s->local;
    const struct server_config *c = local->config;
    struct surveyed *node = survey__add(s, c->id, c->metadata_log_dir);
    struct metadata_copy *copy = survey__new_copy();
    struct history_marks marks = HISTORY_MARKS_NONE;
    node->is_controller = c->is_controller;
    copy->header.node_id = c->id;
    copy->header.is_broker = c->is_broker;
    copy->header.cluster_id = slice_str(local->dirs.cluster_id);
    copy->header.time_ms = local_node_now();
    int err = inspect_local(s, node, copy, msg);
    for (uint32_t i = 0; i < local->dirs.count; i++)
        (void)history_marks_read(local->fs, local->dirs.dirs[i].path, &marks, NULL); // a disk may be failing
    metadata_copy_set_marks(copy, &marks);
    if (err == 0 && c->is_broker)
        prefer_replaced(s, local->log_path, node, copy);
    if (err == 0 && s->with_logs && c->is_broker)
        err = log_inventory_take(local->fs, c, copy, msg);
    if (err)
        survey__free_copy(copy);
    return err ? err : survey__take(s, node, copy, msg);
}

// `path` is a log directory, the metadata log in one, or an old log that is kept in that.
static int read_directory(struct survey *s, const char *path, bool as_backup, struct surveyed *node,
                          struct metadata_copy *copy, struct errmsg *msg)
{
    struct vfs *fs = s->local->fs;
    struct vfs_stat st;
    const char *inner = arena_printf(&s->arena, "%s/__cluster_metadata-0", path);
    bool is_log_dir = fs->ops->stat(fs, inner, &st) == 0;
    const char *log_dir = is_log_dir ? path : arena_printf(&s->arena, "%s/..", path);
    if (!is_log_dir &&
        fs->ops->stat(fs, arena_printf(&s->arena, "%s/../../__cluster_metadata-0", path), &st) == 0 &&
        strstr(path, "replaced-"))
        log_dir = arena_printf(&s->arena, "%s/../..", path);
    int err = inspect(s, is_log_dir ? inner : path, node, copy, msg);
    struct meta_properties props;
    if (err == 0 && meta_properties_read(fs, log_dir, &props, NULL) == 0) {
        struct history_marks marks = HISTORY_MARKS_NONE;
        (void)history_marks_read(fs, log_dir, &marks, NULL);
        metadata_copy_set_marks(copy, &marks);
        if (!as_backup)
            prefer_replaced(s, is_log_dir ? inner : path, node, copy);
        copy->header.node_id = props.id;
        copy->header.is_broker = image_broker(copy->image, props.id) != NULL;
        copy->header.cluster_id = arena_dup_slice(&copy->arena, slice_str(props.cluster_id));
    }
    return err;
}

static int read_file(struct survey *s, const char *path, struct surveyed *node, struct metadata_copy *copy,
                     struct errmsg *msg)
{
    char *bytes = NULL;
    size_t len = 0;
    int err = small_file_read(s->local->fs, path, &bytes, &len, msg);
    if (err)
        return err;
    err = metadata_copy_decode(copy, slice_of(bytes, len), msg);
    mem_free(bytes);
    if (err == ERR_NOTFOUND)
        return inspect(s, path, node, copy, msg);
    if (err)
        err_prefix(msg, "%s cannot be used", path);
    return err;
}

int survey_read_path(struct survey *s, const char *path, bool as_backup, struct surveyed **out,
                     struct errmsg *msg)
{
    struct vfs_stat st;
    if (strcmp(path, "-") == 0)
        return err_set(msg, ERR_IO, "a copy cannot be read from standard input; save it in a file");
    int err = s->local->fs->ops->stat(s->local->fs, path, &st);
    if (err)
        return err_set(msg, ERR_IO, "%s cannot be read: %s", path, err_text(err));
    struct surveyed *node = *out = survey__add(s, -1, path);
    if (!node)
        return err_set(msg, ERR_TOO_LARGE, "more than %d copies", SURVEY_NODES_MAX);
    struct metadata_copy *copy = survey__new_copy();
    struct kp_metadata_copy_header *h = &copy->header;
    err =
        st.is_dir ? read_directory(s, path, as_backup, node, copy, msg) : read_file(s, path, node, copy, msg);
    if (err == 0 && as_backup && image_metadata_version(copy->image) == 0)
        err = err_set(msg, ERR_INVALID, "%s holds no metadata", path);
    if (err == 0 && !as_backup && h->node_id < 0)
        err =
            err_set(msg, ERR_INVALID,
                    "%s is neither a node's directory nor a file of 'kraft-format export'. For a backup, use "
                    "'kraft-format restore --backup'",
                    path);
    if (err) {
        survey__free_copy(copy);
        return err;
    }
    if (as_backup) {
        h->node_id = -1;
        h->is_broker = h->logs_listed = false;
    }
    node->id = h->node_id;
    node->may_run = true;
    return survey__take(s, node, copy, msg);
}

// ---- the table ------------------------------------------------------------------------------------------
static const char *roles_of(const struct surveyed *node)
{
    if (node->is_broker)
        return node->is_controller ? "both" : "broker";
    return node->id >= 0 ? "controller" : "-";
}

static const char *state_of(const struct surveyed *node, const struct surveyed *chosen)
{
    if (!node->copy)
        return "not reached";
    if (node == chosen)
        return "chosen";
    if (node->copy->header.end_offset == 0)
        return "no metadata";
    if (!chosen)
        return "read";
    struct history_position own = metadata_copy_position(node->copy),
                            best = metadata_copy_position(chosen->copy);
    return history_is_ahead(own, best) ? "newer" : history_is_ahead(best, own) ? "older" : "as new";
}

void survey_print(const struct survey *s, const struct surveyed *chosen)
{
    printf("%-6s %-10s %-10s %-12s %-7s %-12s %s\n", "NODE", "ROLE", "EPOCH", "END OFFSET", "TOPICS", "COPY",
           "FROM");
    for (const struct surveyed *node = s->nodes; node < s->nodes + s->count; node++) {
        if (node->id >= 0)
            printf("%-6d ", node->id);
        else
            printf("%-6s ", "-");
        printf("%-10s ", roles_of(node));
        if (node->copy && node->copy->header.end_offset > 0)
            printf("%-10d %-12lld %-7lld ", node->copy->header.epoch,
                   (long long)node->copy->header.end_offset, (long long)image_topic_count(node->copy->image));
        else
            printf("%-10s %-12s %-7s ", "-", "-", "-");
        printf("%-12s %s", state_of(node, chosen), node->where);
        if (node->copy && node->copy->header.logs_listed)
            printf(", %s", units_count(node->copy->header.logs_count, "log").text);
        printf("%s%s%s\n", node->remark ? " (" : "", node->remark ? node->remark : "",
               node->remark ? ")" : "");
    }
    printf("\n");
    if (chosen && chosen->unread)
        printf("Intact changes behind the damage in %s are dropped, because they may build on the lost ones: "
               "%s. "
               "Make them again afterwards.\n\n",
               chosen->where, chosen->unread);
}
