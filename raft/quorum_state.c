// SPDX-License-Identifier: Apache-2.0
// Reads and writes the quorum-state file.
#include "raft/quorum_state.h"

#include <stdlib.h>
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/base/strbuf.h"
#include "core/record/crc32c.h"

#define STATE_NAME "quorum-state"
#define SPARE_NAME "quorum-state.spare"
#define SPARE_BYTES 4096    // more than the text ever has, but for a static quorum of hundreds of voters
#define SPARE_BYTES_MIN 512 // enough for the text of most
#define STATE_BYTES_MAX 65536
#define IMPORTED_KEY ",\"imported\":true"
#define LOST_KEY ",\"lost\":"
#define CHECKSUM_KEY ",\"crc32c\":" // its value is the checksum of all the text but this key and its value

static int write_and_sync(struct vfs *fs, const char *path, struct slice text, struct errmsg *msg)
{
    struct vfs_file *f;
    int err = fs->ops->open(fs, path, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &f, msg);
    if (err)
        return err;
    struct iovec iov = {(void *)(uintptr_t)text.data, text.len};
    err = text.len ? fs->ops->pwritev(f, &iov, 1, 0) : 0;
    if (!err)
        err = fs->ops->sync(f);
    vfs_file_unref(f);
    return err ? err_set(msg, err, "%s: %s", path, err_text(err)) : 0;
}

static char *tmp_path(const char *dir, const char *name)
{
    struct strbuf tmp_name;
    strbuf_init(&tmp_name);
    strbuf_printf(&tmp_name, "%s.tmp", name);
    char *tmp = path_join(dir, strbuf_text(&tmp_name));
    strbuf_fini(&tmp_name);
    return tmp;
}

static int prepare_file(struct vfs *fs, const char *dir, const char *name, struct slice text,
                        struct errmsg *msg)
{
    char *tmp = tmp_path(dir, name);
    int err = write_and_sync(fs, tmp, text, msg);
    mem_free(tmp);
    return err;
}

static int commit_file(struct vfs *fs, const char *dir, const char *name, struct errmsg *msg)
{
    char *tmp = tmp_path(dir, name), *path = path_join(dir, name);
    int err = fs->ops->rename(fs, tmp, path);
    if (!err)
        err = fs->ops->sync_dir(fs, dir);
    if (err)
        err = err_set(msg, err, "%s: %s", path, err_text(err));
    mem_free(tmp);
    mem_free(path);
    return err;
}

int quorum_file_replace(struct vfs *fs, const char *dir, const char *name, struct slice text,
                        struct errmsg *msg)
{
    int err = prepare_file(fs, dir, name, text, msg);
    return err ? err : commit_file(fs, dir, name, msg);
}

int quorum_state_keep_spare(struct vfs *fs, const char *dir)
{
    struct vfs_stat st;
    char blank[SPARE_BYTES];
    char *path = path_join(dir, SPARE_NAME);
    int err = 0;
    if (fs->ops->stat(fs, path, &st) != 0 || st.size < SPARE_BYTES_MIN) {
        memset(blank, ' ', sizeof blank);
        err = ERR_NOSPACE;
        for (size_t n = sizeof blank; err == ERR_NOSPACE && n >= SPARE_BYTES_MIN; n /= 2)
            err = write_and_sync(fs, path, slice_of((uint8_t *)blank, n), NULL);
        if (err)
            (void)fs->ops->unlink(fs, path);
    }
    mem_free(path);
    return err;
}

// The spare becomes the file: its blocks are there already. What the old file had makes the next spare.
static int replace_with_spare(struct vfs *fs, const char *dir, struct slice text, struct errmsg *msg)
{
    char *spare = path_join(dir, SPARE_NAME);
    char *path = path_join(dir, STATE_NAME);
    struct vfs_file *f;
    int err = fs->ops->open(fs, spare, VFS_WRITE, &f, NULL);
    if (!err) {
        struct iovec iov = {(void *)(uintptr_t)text.data, text.len};
        err = fs->ops->pwritev(f, &iov, 1, 0);
        if (!err)
            err = fs->ops->truncate(f, text.len);
        if (!err)
            err = fs->ops->sync(f);
        vfs_file_unref(f);
    }
    if (!err)
        err = fs->ops->rename(fs, spare, path);
    if (!err)
        err = fs->ops->sync_dir(fs, dir);
    if (!err)
        (void)quorum_state_keep_spare(fs, dir);
    else
        err = err_set(msg, ERR_NOSPACE, "%s: %s, and the spare file cannot be used: %s", path,
                      err_text(ERR_NOSPACE), err_text(err));
    mem_free(spare);
    mem_free(path);
    return err;
}

int quorum_file_read(struct vfs *fs, const char *dir, const char *name, size_t bytes_max, char **out,
                     struct errmsg *msg)
{
    char *path = path_join(dir, name);
    struct vfs_file *f;
    int err = fs->ops->open(fs, path, VFS_READ, &f, NULL);
    if (err) {
        err = err == ERR_NOTFOUND ? err : err_set(msg, err, "%s: %s", path, err_text(err));
        mem_free(path);
        return err;
    }
    uint64_t size = 0;
    size_t got = 0;
    char *text = NULL;
    err = fs->ops->size(f, &size);
    if (!err && size > bytes_max) {
        err = ERR_TOO_LARGE;
    } else if (!err) {
        text = mem_alloc((size_t)size + 1);
        err = fs->ops->pread(f, text, (size_t)size, 0, &got);
        text[got] = 0;
    }
    vfs_file_unref(f);
    if (err) {
        mem_free(text);
        text = NULL;
        (void)err_set(msg, err, "%s: %s", path, err_text(err));
    }
    mem_free(path);
    *out = text;
    return err;
}

// Value of a top-level key: what follows `"key":`. NULL: not there.
static const char *find_value(const char *text, const char *key)
{
    size_t n = strlen(key);
    for (const char *p = strchr(text, '"'); p; p = strchr(p + 1, '"')) {
        if (strncmp(p + 1, key, n) != 0 || p[1 + n] != '"')
            continue;
        const char *v = p + n + 2;
        while (*v == ' ')
            v++;
        if (*v != ':')
            continue;
        v++;
        while (*v == ' ')
            v++;
        return v;
    }
    return NULL;
}

static bool find_int(const char *text, const char *key, int32_t *out)
{
    const char *v = find_value(text, key);
    char *end;
    if (!v)
        return false;
    long long n = strtoll(v, &end, 10);
    if (end == v || n < INT32_MIN || n > INT32_MAX)
        return false;
    *out = (int32_t)n;
    return true;
}

// Releases that do not know this key would trust the Raft indexes on disk and discard the log. They refuse to
// start instead, because the checksum of such a file is inverted.
static bool says_imported(const char *text)
{
    return strstr(text, IMPORTED_KEY) != NULL;
}

static uint32_t checksum(const char *before, size_t before_len, const char *after)
{
    uint32_t crc = crc32c_extend(crc32c(before, before_len), after, strlen(after));
    if (strstr(before, LOST_KEY)) // a release that would ignore the key, and vote, must not start either
        crc++;
    return says_imported(before) ? ~crc : crc;
}

static bool is_kafkas_key(struct slice name)
{
    static const char *const keys[] = {"clusterId",     "leaderId",         "leaderEpoch",
                                       "votedId",       "votedDirectoryId", "appliedOffset",
                                       "currentVoters", "voterId",          "data_version"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (slice_equal_str(name, keys[i]))
            return true;
    }
    return false;
}

// Kafka's files have no checksum. One of ours that is cut short or whose checksum key is damaged must not
// pass for one, so the object has to be whole, and every string a key of Kafka's or a value.
static bool is_kafkas(const char *text)
{
    bool is_value = false;
    for (const char *at = text; *at; at++) {
        const char *end = *at == '"' ? strchr(at + 1, '"') : at;
        if (!end || (end > at && !is_value && !is_kafkas_key(slice_of(at + 1, (size_t)(end - at - 1)))))
            return false;
        is_value = *at == ':' || (is_value && *at == ' ');
        at = end;
    }
    const char *version = strstr(text, "\"data_version\"");
    return version && strchr(version, '}') && !strstr(text, CHECKSUM_KEY);
}

static bool checksum_fits(const char *text)
{
    const char *key = strstr(text, CHECKSUM_KEY);
    if (!key)
        return is_kafkas(text);
    char *after;
    unsigned long long said = strtoull(key + strlen(CHECKSUM_KEY), &after, 10);
    return said == checksum(text, (size_t)(key - text), after);
}

static int parse(const char *text, struct quorum_state *out, struct errmsg *msg)
{
    int32_t version, voted = -1, leader = -1, lost = 0;
    const char *start = text + strspn(text, " \n\r\t");
    const char *end = strrchr(text, '}');
    if (*start != '{' || !end || !find_int(text, "data_version", &version))
        return err_set(msg, ERR_CORRUPT, "not a JSON object with a data_version");
    if (!checksum_fits(text))
        return err_set(msg, ERR_CORRUPT, "the checksum does not match: term and vote may be wrong");
    if (version != 0 && version != 1)
        return err_set(msg, ERR_UNSUPPORTED, "data_version %d is not known", (int)version);
    if (!find_int(text, "leaderEpoch", &out->term) || out->term < 0 || !find_int(text, "votedId", &voted))
        return err_set(msg, ERR_CORRUPT, "leaderEpoch or votedId is missing");
    // Kafka may drop the vote once it knows the leader. Nobody else can win that term.
    (void)find_int(text, "leaderId", &leader);
    out->voted = voted < 0 ? leader : voted;
    out->elected = leader >= 0 && leader == out->voted;
    out->kafkas = is_kafkas(text);
    out->imported = out->kafkas || says_imported(text);
    (void)find_int(text, "lost", &lost);
    out->lost = lost == LOST_NOTHING || lost == LOST_LOG ? (enum quorum_loss)lost : LOST_VOTE;
    if (version == 0)
        return 0;
    const char *dir = find_value(text, "votedDirectoryId");
    if (!dir || *dir != '"' || strlen(dir) < UUID_TEXT_BYTES ||
        !uuid_parse(slice_of(dir + 1, UUID_TEXT_BYTES - 1), &out->voted_directory))
        return err_set(msg, ERR_CORRUPT, "votedDirectoryId is missing");
    return 0;
}

static struct voter_set *parse_voters(const char *text)
{
    uint32_t count = 0;
    for (const char *at = text; (at = find_value(at, "voterId"));)
        count++;
    struct voter_set *set = count > 0 ? voter_set_new(count) : NULL;
    const char *at = text;
    for (uint32_t i = 0; i < count; i++, at = find_value(at, "voterId"))
        (void)find_int(at, "voterId", &set->servers[i].voter.id);
    return set;
}

int quorum_state_read(struct vfs *fs, const char *dir, struct quorum_state *out, struct voter_set **voters,
                      struct errmsg *msg)
{
    char *text = NULL;
    *out = (struct quorum_state){.voted = -1};
    int err = quorum_file_read(fs, dir, STATE_NAME, STATE_BYTES_MAX, &text, msg);
    if (err)
        return err;
    err = parse(text, out, msg);
    if (err)
        err_prefix(msg, "%s/" STATE_NAME, dir);
    else if (voters)
        *voters = parse_voters(text);
    mem_free(text);
    return err;
}

bool quorum_state_is_kafkas(struct vfs *fs, const char *dir)
{
    char *text = NULL, *mark = path_join(dir, "raft-mark");
    struct vfs_stat st;
    int err = quorum_file_read(fs, dir, STATE_NAME, STATE_BYTES_MAX, &text, NULL);
    bool kafkas =
        err == 0 ? is_kafkas(text) : err == ERR_NOTFOUND && fs->ops->stat(fs, mark, &st) == ERR_NOTFOUND;
    mem_free(mark);
    mem_free(text);
    return kafkas;
}

static struct strbuf text_of(bool dynamic, const char *cluster_id, const struct voter_set *voters,
                             const struct quorum_state *state)
{
    struct strbuf b;
    int leader = state->elected ? state->voted : -1;
    strbuf_init(&b);
    if (dynamic) {
        char directory[UUID_TEXT_BYTES];
        uuid_format(state->voted_directory, directory);
        strbuf_printf(&b, "{\"leaderId\":%d,\"leaderEpoch\":%d,\"votedId\":%d,\"votedDirectoryId\":\"%s\"",
                      leader, (int)state->term, (int)state->voted, directory);
    } else {
        strbuf_add_str(&b, "{\"clusterId\":\"");
        for (const unsigned char *c = (const unsigned char *)cluster_id; *c; c++)
            strbuf_printf(&b, *c < ' ' || *c == '"' || *c == '\\' ? "\\u%04x" : "%c", *c);
        strbuf_printf(&b,
                      "\",\"leaderId\":%d,\"leaderEpoch\":%d,\"votedId\":%d,"
                      "\"appliedOffset\":0,\"currentVoters\":[",
                      leader, (int)state->term, (int)state->voted);
        for (uint32_t i = 0; voters && i < voters->count; i++)
            strbuf_printf(&b, "%s{\"voterId\":%d}", i ? "," : "", (int)voters->servers[i].voter.id);
        strbuf_add_str(&b, "]");
    }
    if (state->imported)
        strbuf_add_str(&b, IMPORTED_KEY);
    if (state->lost)
        strbuf_printf(&b, LOST_KEY "%d", (int)state->lost);
    const char *end = dynamic ? ",\"data_version\":1}" : ",\"data_version\":0}";
    uint32_t crc = checksum(strbuf_text(&b), strlen(strbuf_text(&b)), end);
    strbuf_printf(&b, CHECKSUM_KEY "%u%s", (unsigned)crc, end);
    return b;
}

int quorum_state_write(struct vfs *fs, const char *dir, bool dynamic, const char *cluster_id,
                       const struct voter_set *voters, const struct quorum_state *state, struct errmsg *msg)
{
    struct strbuf b = text_of(dynamic, cluster_id, voters, state);
    int err = quorum_file_replace(fs, dir, STATE_NAME, strbuf_slice(&b), msg);
    if (err == ERR_NOSPACE)
        err = replace_with_spare(fs, dir, strbuf_slice(&b), msg);
    strbuf_fini(&b);
    return err;
}

int quorum_state_prepare(struct vfs *fs, const char *dir, bool dynamic, const char *cluster_id,
                         const struct voter_set *voters, const struct quorum_state *state, struct errmsg *msg)
{
    struct strbuf b = text_of(dynamic, cluster_id, voters, state);
    int err = prepare_file(fs, dir, STATE_NAME, strbuf_slice(&b), msg);
    strbuf_fini(&b);
    return err;
}

int quorum_state_commit(struct vfs *fs, const char *dir, struct errmsg *msg)
{
    return commit_file(fs, dir, STATE_NAME, msg);
}
