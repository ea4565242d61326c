// SPDX-License-Identifier: Apache-2.0
// What the operator is told about data that Kraft does not understand.
#include "storage/format/foreign.h"

#include "core/base/mem.h"
#include "core/record/legacy_message.h"

static const struct {
    const char *what, *remedy;
} texts[] = {
    [FOREIGN_OLD_MESSAGES] = {"holds messages in the format v0 or v1, which Kraft cannot read",
                              "With the node stopped, convert them with kraft-format adopt --config FILE"},
    [FOREIGN_NEWER_FORMAT] = {"has a format version that this release does not know",
                              "Run the software that wrote it. If it is damaged instead, move it away"},
    [FOREIGN_WIDE_SEGMENT] = {"spans more than 2^31 offsets or bytes, which Kraft cannot index",
                              "With the node stopped, split it with kraft-format adopt --config FILE"},
    [FOREIGN_TIERED] = {"has its oldest records in Apache Kafka's remote storage, which Kraft cannot read",
                        "Serve it with Kafka, or turn tiering off there first. If the topic is not tiered, "
                        "delete its leader-epoch-checkpoint and restart"},
};

int foreign_error(struct errmsg *msg, enum foreign_kind kind, const char *path)
{
    return err_set(msg, ERR_UNSUPPORTED, "%s %s. It is left untouched. %s", path, texts[kind].what,
                   texts[kind].remedy);
}

static bool read_exactly(struct vfs_file *file, uint8_t *out, size_t len, uint64_t pos)
{
    size_t got = 0;
    return file->fs->ops->pread(file, out, len, pos, &got) == 0 && got == len;
}

size_t foreign_old_message_at(struct vfs_file *file, uint64_t pos, uint64_t end)
{
    uint8_t head[LEGACY_HEAD_BYTES];
    size_t size = read_exactly(file, head, sizeof head, pos) ? legacy_message_size(head) : 0;
    if (size == 0 || pos + size > end)
        return 0;
    uint8_t *message = mem_alloc(size);
    bool valid = read_exactly(file, message, size, pos) && legacy_message_is_valid(message, size);
    mem_free(message);
    return valid ? size : 0;
}
