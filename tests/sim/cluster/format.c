// SPDX-License-Identifier: Apache-2.0
// Directories and properties of a simulated node.
#include "tests/sim/cluster/format.h"

#include <stdio.h>
#include "core/base/assert.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/metadata/image.h"
#include "core/metadata/private_state.h"
#include "core/protocol/metadata_record.h"
#include "raft/format.h"
#include "storage/format/meta_properties.h"

#define RECORD_BYTES 96
#define RECORDS_MAX 15

const char *format_dir_path(unsigned i)
{
    static const char *const paths[FORMAT_DIRS_MAX] = {"/data", "/data1", "/data2", "/data3"};
    MUST(i < FORMAT_DIRS_MAX);
    return paths[i];
}

struct quorum_voter format_voter(node_id id, struct uuid dir, const char *host, uint16_t port)
{
    struct quorum_voter v;
    memset(&v, 0, sizeof v);
    v.id = id;
    v.directory_id = dir;
    v.endpoints_count = 1;
    v.kraft_version_max = 1;
    (void)snprintf(v.endpoints[0].name, sizeof v.endpoints[0].name, "CONTROLLER");
    (void)snprintf(v.endpoints[0].host, sizeof v.endpoints[0].host, "%s", host);
    v.endpoints[0].port = port;
    return v;
}

static struct slice encode(const struct metadata_record *r, uint8_t out[RECORD_BYTES])
{
    MUST(metadata_record_size(r) <= RECORD_BYTES);
    int err = metadata_record_encode_into(r, out);
    MUST(err == 0);
    return slice_of(out, metadata_record_size(r));
}

static struct slice config_record(int8_t type, const char *name, const char *const *pair,
                                  uint8_t out[RECORD_BYTES])
{
    struct metadata_record r;
    metadata_record_init(&r, METADATA_CONFIG, 0);
    r.body.config.resource_type = type;
    r.body.config.resource_name = slice_str(name);
    r.body.config.name = slice_str(pair[0]);
    r.body.config.value = slice_str(pair[1]);
    return encode(&r, out);
}

static struct slice feature_record(const char *name, int16_t level, uint8_t out[RECORD_BYTES])
{
    struct metadata_record r;
    metadata_record_init(&r, METADATA_FEATURE_LEVEL, 0);
    r.body.feature_level.name = slice_str(name);
    r.body.feature_level.feature_level = level;
    return encode(&r, out);
}

int format_node_dirs(struct vfs *fs, const struct node_format *f, struct errmsg *msg)
{
    uint8_t bytes[RECORDS_MAX][RECORD_BYTES];
    struct slice features[RECORDS_MAX];
    uint32_t count = 0;
    if (f->elr)
        features[count++] = feature_record("eligible.leader.replicas.version", 1, bytes[0]);
    if (f->consumer_protocol)
        features[count++] = feature_record("group.version", 1, bytes[1]);
    if (f->transaction_version)
        features[count++] = feature_record("transaction.version", f->transaction_version, bytes[2]);
    if (f->share_group)
        features[count++] = feature_record("share.version", 2, bytes[3]);
    for (size_t i = 0; f->share_group && f->share_configs[2 * i]; i++) {
        MUST(4 + i < RECORDS_MAX - 3);
        features[count++] =
            config_record(CONFIG_RESOURCE_GROUP, f->share_group, &f->share_configs[2 * i], bytes[4 + i]);
    }
    if (f->streams)
        features[count++] = feature_record("streams.version", 1, bytes[RECORDS_MAX - 3]);
    const char *const autopilot[] = {"mode", f->autopilot, "since", "0"};
    for (size_t i = 0; f->autopilot && i < 2; i++)
        features[count++] =
            config_record(PRIVATE_STATE_RESOURCE, "autopilot", &autopilot[2 * i], bytes[RECORDS_MAX - 2 + i]);
    int err = 0;
    // The directory of the metadata log gets its meta.properties last, as kraft-format does.
    for (unsigned i = f->dirs_count; i-- > 0 && err == 0;) {
        const char *path = format_dir_path(i);
        char log[64];
        (void)snprintf(log, sizeof log, "%s/__cluster_metadata-0", path);
        struct raft_format r = {.dynamic = f->dynamic,
                                .voters = f->voters,
                                .voters_count = f->voters_count,
                                .values = features,
                                .values_count = count,
                                .now = 1};
        struct meta_properties props = {.id = f->id, .directory_id = f->dirs[i]};
        (void)snprintf(props.cluster_id, sizeof props.cluster_id, "%s", f->cluster_id);
        err = fs->ops->mkdir(fs, path);
        if (err == 0 && i == 0 && f->controller)
            err = raft_format_write(fs, log, &r, msg);
        if (err == 0)
            err = meta_properties_write(fs, path, &props, msg);
        if (err == 0)
            err = fs->ops->sync_dir(fs, path);
    }
    return err == 0 ? fs->ops->sync_dir(fs, "/") : err;
}

void format_properties(struct strbuf *out, const struct node_listeners *l)
{
    strbuf_printf(out, "process.roles=%s%s%s\nnode.id=%d\n", l->broker ? "broker" : "",
                  l->broker && l->controller ? "," : "", l->controller ? "controller" : "", l->id);
    strbuf_add_str(out, "controller.listener.names=CONTROLLER\nlog.dirs=");
    for (unsigned i = 0; i < l->dirs_count; i++)
        strbuf_printf(out, "%s%s", i ? "," : "", format_dir_path(i));
    strbuf_add_str(out, "\nlisteners=");
    if (l->broker)
        strbuf_printf(out, "PLAINTEXT://%s:%d", l->host, l->broker_port);
    if (l->controller)
        strbuf_printf(out, "%sCONTROLLER://%s:%d", l->broker ? "," : "", l->host, l->controller_port);
    strbuf_add_char(out, '\n');
}
