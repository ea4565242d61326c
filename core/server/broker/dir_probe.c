// SPDX-License-Identifier: Apache-2.0
// Checks the identity of a log directory, and writes and syncs a file there.
#include "core/server/broker/dir_probe.h"

#include "core/base/strbuf.h"
#include "storage/format/meta_properties.h"
#include "storage/small_file.h"

#define PROBE_NAME ".kraft-probe"

// An empty directory is refused because it may be the mount point of a disk that is still missing.
static int check_identity(const struct broker *b, unsigned index, struct errmsg *why)
{
    const struct broker_settings *s = &b->settings;
    struct meta_properties found;
    int err = meta_properties_read(b->vfs, s->log_dirs[index], &found, why);
    if (err == ERR_NOTFOUND)
        return err_set(
            why, ERR_INVALID,
            "it has no meta.properties: mount its disk, or restart the broker to format a new one");
    if (err != 0)
        return err == ERR_CORRUPT || err == ERR_UNSUPPORTED ? ERR_INVALID : err;
    if (found.id != s->id || strcmp(found.cluster_id, s->cluster_id) != 0)
        return err_set(why, ERR_INVALID, "it belongs to node %d of cluster %s", found.id, found.cluster_id);
    for (unsigned i = 0; i < s->log_dirs_count; i++)
        if (i != index && uuid_equal(found.directory_id, s->log_dir_ids[i]))
            return err_set(why, ERR_INVALID, "it has the directory.id of %s", s->log_dirs[i]);
    return 0;
}

int dir_probe(const struct broker *b, unsigned index, struct errmsg *why)
{
    struct strbuf file = {0};
    strbuf_printf(&file, "%s/" PROBE_NAME, b->settings.log_dirs[index]);
    int err = check_identity(b, index, why);
    if (err == 0)
        err = small_file_replace(b->vfs, file.data, SLICE_LIT("probe\n"), true, why);
    if (err == 0)
        err = small_file_remove(b->vfs, file.data, why);
    strbuf_fini(&file);
    return err;
}
