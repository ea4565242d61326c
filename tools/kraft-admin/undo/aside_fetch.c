// SPDX-License-Identifier: Apache-2.0
// Copies what a broker has set aside into temporary files without names, and maps those.
#include "tools/kraft-admin/undo/history.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/protocol/gen/manage_set_aside_request.h"

static const char *temporary_folder(void)
{
    const char *folder = getenv("TMPDIR");
    return folder && *folder ? folder : "/tmp";
}

static int refuse_room(struct admin *a)
{
    return admin_refused(a, "cannot write a copy into %s: %s; set TMPDIR to a directory with room",
                         temporary_folder(), strerror(errno));
}

static int keep(struct admin *a, int fd, struct slice data)
{
    for (size_t done = 0; done < data.len;) {
        ssize_t written = write(fd, data.data + done, data.len - done);
        if (written < 0 && errno != EINTR)
            return refuse_room(a);
        done += written > 0 ? (size_t)written : 0;
    }
    return ADMIN_OK;
}

// The response is in `arena`.
static int ask(struct admin *a, broker_id broker, const struct kp_manage_set_aside_request *q,
               struct kp_manage_set_aside_response *r, struct arena *arena)
{
    struct kclient_conn *conn;
    int rc = kclient_node(a->client, broker, &conn, &a->err);
    if (rc || (rc = kclient_call(conn, KP_API_MANAGE_SET_ASIDE, -1, q, r, arena, &a->err)) != 0)
        return admin_failed(a, rc);
    if (r->error_code != KE_NONE)
        return admin_refusal(a, q->names[0], r->error_code, r->error_message);
    if (r->files >= 0)
        return ADMIN_OK;
    return admin_refused(a, "broker %d no longer has " SLICE_FMT, broker, SLICE_ARG(q->names[0]));
}

// *files becomes the number of files that the item has.
static int fetch_file(struct admin *a, struct slice name, int32_t index, struct fetched *out, int32_t *files)
{
    struct kp_manage_set_aside_request q = {
        .directory = out->directory, .names = &name, .names_count = 1, .read = true, .read_file = index};
    char *path = arena_printf(&a->arena, "%s/kraft-undo-XXXXXX", temporary_folder());
    int fd = mkstemp(path);
    if (fd < 0)
        return refuse_room(a);
    (void)unlink(path);
    struct arena arena;
    struct kp_manage_set_aside_response r;
    int status;
    arena_init(&arena);
    while ((status = ask(a, out->broker, &q, &r, &arena)) == ADMIN_OK) {
        *files = r.files;
        if (r.data.len == 0 || (status = keep(a, fd, r.data)) != ADMIN_OK)
            break;
        q.read_position += (int64_t)r.data.len;
        arena_reset(&arena);
    }
    arena_fini(&arena);
    int rc = batch_files_add(&out->files, fd, path, &a->err);
    return status == ADMIN_OK && rc != 0 ? admin_refused(a, "%s", a->err.text) : status;
}

int aside_fetch(struct admin *a, const json_t *items, struct fetched *out)
{
    json_t *names = json_array();
    int status = ADMIN_OK;
    for (size_t i = 0; status == ADMIN_OK && i < json_array_size(items); i++) {
        json_t *name = json_array_get(items, i);
        for (int32_t index = 0, files = 1; status == ADMIN_OK && index < files; index++) {
            status = fetch_file(a, slice_str(json_string_value(name)), index, out, &files);
            json_array_append(names, name);
        }
    }
    out->names = arena_alloc(&a->arena, (json_array_size(names) + 1) * sizeof *out->names);
    for (size_t i = 0; i < json_array_size(names); i++)
        out->names[i] = arena_printf(&a->arena, "%s", json_string_value(json_array_get(names, i)));
    json_decref(names);
    if (status == ADMIN_OK && batch_files_index(&out->files, out->names, &a->err) != 0)
        return admin_refused(a, "%s", a->err.text);
    return status;
}
