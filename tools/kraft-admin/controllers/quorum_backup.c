// SPDX-License-Identifier: Apache-2.0
// kraft-admin quorum backup: stores the committed cluster metadata in a file.
#include "tools/client/copy_file.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/kraft-admin/session/dry_run.h"

// A broker that has lost the controller may be far behind, and its copy must not replace a good backup.
static int fetch_current(struct admin *a, struct kclient_conn *conn, struct metadata_copy *copy,
                         int16_t *refusal)
{
    struct kp_copy_metadata_request request;
    kp_copy_metadata_request_init(&request);
    request.with_records = true;
    metadata_copy_fini(copy);
    metadata_copy_init(copy);
    int err = copy_fetch(conn, &request, copy, refusal, &a->err);
    if (err == 0 && (copy->header.active_controller < 0 || image_metadata_version(copy->image) == 0))
        err = err_set(&a->err, ERR_NOTLEADER,
                      "it is not in touch with an active controller, so its metadata may be out of date");
    if (err)
        err_prefix(&a->err, "%s:%u", conn->host, conn->port);
    return err;
}

int quorum_fetch_copy(struct admin *a, struct metadata_copy *copy, int16_t *refusal)
{
    struct kclient_conn *conn = NULL;
    int err = kclient_any(a->client, &conn, &a->err);
    if (err == 0)
        err = fetch_current(a, conn, copy, refusal);
    bool another_may_do = err == ERR_NOTLEADER || err == ERR_UNSUPPORTED;
    if (!another_may_do || kclient_refresh(a->client, NULL) != 0)
        return err;
    const struct kclient_limits limits = {.dial_ms = ADMIN_OPTIONAL_DIAL_MS};
    for (size_t i = 0; err != 0 && i < a->client->brokers_count; i++)
        if (kclient_node_within(a->client, limits, a->client->brokers[i].id, &conn, NULL) == 0)
            err = fetch_current(a, conn, copy, refusal);
    return err;
}

static int store(struct admin *a, const char *file, struct metadata_copy *copy)
{
    static const struct view view = {
        .line = "wrote {file}: {topics} topic{topics#} of cluster {cluster_id}, up to "
                "offset {end_offset} in epoch {epoch}"};
    if (admin_is_dry(a))
        return dry_run_would(a, "write the metadata up to offset %lld to %s",
                             (long long)copy->header.end_offset, file);
    // A backup ages, so it must not pass for the present state of the node that it came from.
    struct kp_metadata_copy_header *h = &copy->header;
    h->node_id = h->active_controller = -1;
    h->is_broker = h->serving = false;
    if (copy_file_write(file, copy, &a->err) != 0)
        return admin_refused(a, "%s", a->err.text);
    return admin_print(a,
                       json_pack("{s:o, s:o, s:I, s:i, s:I}", "file", admin_text(slice_str(file)),
                                 "cluster_id", admin_text(h->cluster_id), "end_offset",
                                 (json_int_t)h->end_offset, "epoch", h->epoch, "topics",
                                 (json_int_t)image_topic_count(copy->image)),
                       &view);
}

static int backup(struct admin *a)
{
    const char *file = admin_need(a, "file");
    if (!file)
        return ADMIN_USAGE;
    struct metadata_copy copy;
    metadata_copy_init(&copy);
    int err = quorum_fetch_copy(a, &copy, NULL);
    int status = err ? admin_failed(a, err) : store(a, file, &copy);
    metadata_copy_fini(&copy);
    return status;
}

static const struct args_option options[] = {
    {"file", "FILE",
     "where to store the backup, or - for standard output; an earlier backup is replaced (required)"},
    {0},
};

const struct admin_verb quorum_backup_verbs[] = {
    {{.name = "quorum backup",
      .flags = ADMIN_CHANGES,
      .purpose = "store the cluster metadata in a file",
      .options = options,
      .positional = "FILE",
      .example = "kraft-admin quorum backup metadata.backup",
      .details =
          "The file holds topics, configs, ACLs, quotas and SCRAM keys, but no records or group offsets. "
          "Keep it as secret as a password. 'kraft-format restore' reads it."},
     backup},
    {{0}, NULL},
};
