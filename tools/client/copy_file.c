// SPDX-License-Identifier: Apache-2.0
// Fetches and stores copies of the cluster metadata.
#include "tools/client/copy_file.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "core/protocol/gen/copy_metadata_response.h"
#include "core/protocol/gen/errors.h"
#include "storage/small_file.h"

#define BUSY_PAUSE_US 100000        // a node makes one copy at a time
#define HEADER_BYTES_MAX (64 << 20) // the header of an export lists every log of its node

static int fetch_once(struct kclient_conn *conn, const struct kp_copy_metadata_request *request,
                      struct metadata_copy *copy, int16_t *refusal, struct errmsg *msg)
{
    struct kp_copy_metadata_response response;
    struct arena arena;
    arena_init(&arena);
    int err = kclient_call(conn, KP_API_COPY_METADATA, -1, request, &response, &arena, msg);
    if (refusal)
        *refusal = err == 0 ? response.error_code : KE_NONE;
    if (err == 0 && response.error_code != KE_NONE)
        err =
            err_set(msg, response.error_code == KE_REQUEST_TIMED_OUT ? ERR_BUSY : ERR_STATE, "%s: " SLICE_FMT,
                    kafka_error_name(response.error_code), SLICE_ARG(response.error_message));
    if (err == 0)
        err = metadata_copy_decode(copy, response.copy, msg);
    arena_fini(&arena);
    return err;
}

int copy_fetch(struct kclient_conn *conn, const struct kp_copy_metadata_request *request,
               struct metadata_copy *copy, int16_t *refusal, struct errmsg *msg)
{
    if (kclient_version(conn, KP_API_COPY_METADATA, -1) < 0)
        return err_set(msg, ERR_UNSUPPORTED,
                       "it runs Apache Kafka or an older Kraft, which cannot send a copy");
    int64_t deadline = kclient_now_ms() + conn->opts.timeout_ms;
    int err;
    while ((err = fetch_once(conn, request, copy, refusal, msg)) == ERR_BUSY && kclient_now_ms() < deadline)
        (void)usleep(BUSY_PAUSE_US);
    return err;
}

static int write_to_output(const struct metadata_copy *copy, struct errmsg *msg)
{
    if (isatty(STDOUT_FILENO))
        return err_set(msg, ERR_INVALID,
                       "the copy is binary and secret; redirect standard output, or name a file");
    struct strbuf bytes = {0};
    int err = metadata_copy_encode(copy, true, &bytes, msg);
    if (err == 0 &&
        (fwrite(bytes.data, 1, bytes.len, stdout) != bytes.len || fflush(stdout) != 0 ||
         (fsync(STDOUT_FILENO) != 0 && errno != EINVAL) || dup2(STDERR_FILENO, STDOUT_FILENO) < 0))
        err = err_set(msg, ERR_IO, "standard output cannot be written: %s", strerror(errno));
    strbuf_fini(&bytes);
    return err;
}

// An earlier copy may be replaced even if it is damaged behind its header, and so may an empty file.
static int check_replaceable(const char *path, struct errmsg *msg)
{
    struct stat st;
    if (lstat(path, &st) != 0 || (S_ISREG(st.st_mode) && st.st_size == 0))
        return 0;
    if (!S_ISREG(st.st_mode))
        return err_set(msg, ERR_INVALID, "%s is not a regular file", path);
    FILE *file = fopen(path, "re");
    if (!file)
        return err_set(msg, ERR_IO, "%s exists, and cannot be read to see whether it is an earlier copy: %s",
                       path, strerror(errno));
    size_t size = st.st_size < HEADER_BYTES_MAX ? (size_t)st.st_size : HEADER_BYTES_MAX;
    uint8_t *start = mem_alloc(size);
    bool is_copy = metadata_copy_has_header(slice_of(start, fread(start, 1, size, file)));
    mem_free(start);
    (void)fclose(file);
    return is_copy ? 0
                   : err_set(msg, ERR_INVALID,
                             "%s exists and is no copy of the metadata, so it is not replaced; name another "
                             "file, or remove it first",
                             path);
}

int copy_file_write(const char *path, const struct metadata_copy *copy, struct errmsg *msg)
{
    if (strcmp(path, "-") == 0)
        return write_to_output(copy, msg);
    int err = check_replaceable(path, msg);
    if (err)
        return err;
    struct strbuf bytes, name;
    strbuf_init(&bytes);
    strbuf_init(&name);
    strbuf_printf(&name, "%s%s.tmp", strchr(path, '/') ? "" : "./", path);
    (void)unlink(name.data); // a leftover would keep its mode
    name.data[name.len - strlen(".tmp")] = 0;
    err = metadata_copy_encode(copy, true, &bytes, msg);
    mode_t mask = umask(077);
    if (err == 0 && small_file_replace(vfs_posix(), name.data, strbuf_slice(&bytes), true, msg) != 0)
        err = ERR_IO;
    (void)umask(mask);
    strbuf_fini(&name);
    strbuf_fini(&bytes);
    return err;
}
