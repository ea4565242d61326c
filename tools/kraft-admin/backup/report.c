// SPDX-License-Identifier: Apache-2.0
// Tells the cluster that a backup has succeeded, so that it knows the age of its last one.
#include <limits.h>
#include <stdlib.h>

#include "core/controller/backup/backup_log.h"
#include "core/protocol/gen/report_backup_request.h"
#include "core/protocol/gen/report_backup_response.h"
#include "tools/kraft-admin/backup/create.h"

#define REPORT_MS 30000 // an election may take some of it

// The cluster tells locations apart by their names, so a directory has one name however it was typed.
// A path may have any bytes, and the cluster takes plain text.
static struct slice name_of(struct admin *a, const char *location)
{
    char path[PATH_MAX];
    if (!backup_is_in_s3(a) && realpath(location, path))
        location = path;
    char *name = arena_printf(&a->arena, "%.*s", BACKUP_LOCATION_BYTES_MAX, location);
    bool is_utf8 = slice_is_utf8(slice_str(name));
    for (char *c = name; *c; c++)
        if ((uint8_t)*c < ' ' || *c == 0x7f || ((uint8_t)*c > 0x7f && !is_utf8))
            *c = '?';
    return slice_str(name);
}

// The snapshot is stored, so nothing here fails the run. Only a node of this release knows the request, and a
// user without cluster-action has been told of that lack already.
void backup_report(const struct backup *b, bool is_whole)
{
    struct admin *a = b->a;
    const struct admin_patience patience =
        ADMIN_OPTIONAL_WITHIN(a->timeout_ms < REPORT_MS ? a->timeout_ms : REPORT_MS);
    struct kp_report_backup_request q = {.location = name_of(a, store_location(b->store)),
                                         .is_whole = is_whole};
    struct kp_report_backup_response r;
    int64_t since_ms = 0;
    int err;
    do {
        q.took_ms = kclient_now_ms() - b->moment.began_ms;
        err = admin_call_within(a, patience, KP_API_REPORT_BACKUP, &q, &r);
    } while ((err != 0 ? backup_may_pass(err) : kafka_error_is_retriable(r.error_code)) &&
             admin_retry_within(a, patience, &since_ms));
    if (err == 0 && r.error_code == KE_UNSUPPORTED_VERSION) {
        (void)admin_refused(
            a, "note: the cluster does not notice when backups stop while a node of Apache Kafka "
               "or of Kraft before 0.8.0 is registered, even one that is down. Upgrade each "
               "such node, or remove it from the cluster");
        return;
    }
    if (err == ERR_UNSUPPORTED ||
        (err == 0 && (r.error_code == KE_NONE || r.error_code == KE_CLUSTER_AUTHORIZATION_FAILED)))
        return;
    (void)admin_refused(a, "warning: the snapshot is stored, but 'kraft-admin health' may not know of it: %s",
                        err != 0 ? a->err.text : kafka_error_name(r.error_code));
}
