// SPDX-License-Identifier: Apache-2.0
// The voter memory: a synced file of the directory id that each node id of a static quorum first shook hands
// with.
//
// `raft-voter-memory`, text, one line a node: "NODE DIRECTORY\n". A wiped disk comes back with another
// directory id, and with it a voter that has forgotten its vote: it is refused until its operator says that
// the disk was replaced. A last line "crc32c N" covers the others; older releases neither write nor update
// it.
#include <stdlib.h>
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "raft/advice.h"
#include "raft/quorum_impl.h"

#define MEMORY_NAME "raft-voter-memory"
#define CHECKSUM_KEY "crc32c "
#define MEMORY_BYTES_MAX 65536

int voter_memory_load(struct quorum *q, struct errmsg *msg)
{
    int err = quorum_file_read(q->opts.fs, q->dir, MEMORY_NAME, MEMORY_BYTES_MAX, &q->transport.memory, msg);
    char *text = q->transport.memory, *key = err ? NULL : strstr(text, CHECKSUM_KEY);
    if (key && strtoull(key + strlen(CHECKSUM_KEY), NULL, 10) != crc32c(text, (size_t)(key - text))) {
        log_warn(q->log, "raft", "the directory ids of the voters are damaged, and are learned again",
                 "file=%s/" MEMORY_NAME, q->dir);
        key = text; // a wrong id would stop a sound voter
    }
    if (!key && !err) { // in a file that was cut short, the next line must not continue a part of one
        key = strrchr(text, '\n');
        key = key ? key + 1 : text;
    }
    if (key)
        *key = 0;
    return err == ERR_NOTFOUND ? 0 : err;
}

// Line of a node: start of its directory id, or NULL.
static char *find_line(char *text, node_id node)
{
    for (char *line = text; line && *line;) {
        char *end;
        long n = strtol(line, &end, 10);
        if (end != line && *end == ' ' && n == node && strlen(end + 1) >= UUID_TEXT_BYTES - 1)
            return end + 1;
        char *next = strchr(line, '\n');
        line = next ? next + 1 : NULL;
    }
    return NULL;
}

int voter_memory_check(struct quorum *q, node_id node, struct uuid directory, bool replaced,
                       struct errmsg *msg)
{
    char text[UUID_TEXT_BYTES];
    if (q->dynamic)
        return 0; // the configuration holds the directory ids
    if (!voter_set_find_node(quorum__voters(q), node))
        return 0; // it has no vote that it could forget
    uuid_format(directory, text);
    char *line = find_line(q->transport.memory, node);
    if (line && strncmp(line, text, UUID_TEXT_BYTES - 1) == 0)
        return 0;
    if (line && !replaced)
        return err_set(msg, ERR_FENCED,
                       "node %d has directory id %s, but %.22s is on record: a voter whose disk was wiped "
                       "has forgotten its "
                       "vote. If the disk was replaced on purpose and the other voters are a majority, start "
                       "it once with "
                       "kraft-server --disk-replaced (in a container: KRAFT_DISK_REPLACED=true). If they are "
                       "not, " ADVICE_RECOVER,
                       (int)node, text, line);
    struct strbuf b;
    strbuf_init(&b);
    strbuf_add_str(&b, q->transport.memory ? q->transport.memory : "");
    if (line)
        memcpy(b.data + (line - q->transport.memory), text, UUID_TEXT_BYTES - 1);
    else
        strbuf_printf(&b, "%d %s\n", (int)node, text);
    size_t lines_bytes = b.len;
    strbuf_printf(&b, CHECKSUM_KEY "%u\n", (unsigned)crc32c(b.data, b.len));
    int err = quorum_file_replace(q->opts.fs, q->dir, MEMORY_NAME, strbuf_slice(&b), msg);
    if (err) {
        strbuf_fini(&b);
        return err;
    }
    mem_free(q->transport.memory);
    q->transport.memory = strbuf_take(&b);
    q->transport.memory[lines_bytes] = 0;
    return 0;
}
