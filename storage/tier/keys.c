// SPDX-License-Identifier: Apache-2.0
// Writes and reads the keys of a tiered topic's objects.
#include "storage/tier/keys.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "storage/format/text_scan.h"

#define SEQUENCE_DIGITS 20
#define HEX_DIGITS 16
#define ID_BYTES (SEQUENCE_DIGITS + 1 + HEX_DIGITS)
#define ID_FORMAT "%020" PRId64 "-%016" PRIx64
#define SHARED_PREFIX "shared-"

static const char *const suffixes[REMOTE_HEAD_COPY] = {
    [REMOTE_SEGMENT] = ".segment", [REMOTE_PAGE] = ".page", [REMOTE_MANIFEST] = ".manifest"};

__attribute__((format(printf, 3, 4))) static const char *
below_topic(const struct remote_place *at, char out[REMOTE_KEY_BYTES], const char *format, ...)
{
    char topic[UUID_TEXT_BYTES];
    uuid_format(at->topic, topic);
    int n = snprintf(out, REMOTE_KEY_BYTES, "%s/%s/", at->cluster, topic);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(out + n, REMOTE_KEY_BYTES - (size_t)n, format, args);
    va_end(args);
    return out;
}

const char *remote_key(const struct remote_ref *ref, partition_id partition, enum remote_kind kind,
                       char out[REMOTE_KEY_BYTES])
{
    if (kind == REMOTE_HEAD_COPY)
        return below_topic(&ref->place, out, "%d/head/" ID_FORMAT "-%016" PRIx64, partition, ref->id.sequence,
                           ref->id.nonce, ref->place.branch);
    return below_topic(&ref->place, out, "%d/%016" PRIx64 "/" ID_FORMAT "%s", partition, ref->place.branch,
                       ref->id.sequence, ref->id.nonce, suffixes[kind]);
}

const char *remote_shared_key(const struct remote_place *at, partition_id partition,
                              char out[REMOTE_KEY_BYTES])
{
    return below_topic(at, out, "%d/head/" SHARED_PREFIX "%016" PRIx64, partition, at->branch);
}

const char *remote_branch_directory(const struct remote_place *at, partition_id partition,
                                    char out[REMOTE_KEY_BYTES])
{
    return below_topic(at, out, "%d/%016" PRIx64 "/", partition, at->branch);
}

const char *remote_head_copy_directory(const struct remote_place *at, partition_id partition,
                                       char out[REMOTE_KEY_BYTES])
{
    return below_topic(at, out, "%d/head/", partition);
}

const char *remote_topic_key(const struct remote_place *at, char out[REMOTE_KEY_BYTES])
{
    return below_topic(at, out, "topic");
}

const char *store_lease_directory(const char *cluster, char out[REMOTE_KEY_BYTES])
{
    (void)snprintf(out, REMOTE_KEY_BYTES, "%s/presence/", cluster);
    return out;
}

const char *store_lease_key(const char *cluster, const struct remote_process *process,
                            char out[REMOTE_KEY_BYTES])
{
    char incarnation[UUID_TEXT_BYTES];
    uuid_format(process->incarnation, incarnation);
    size_t n = strlen(store_lease_directory(cluster, out));
    (void)snprintf(out + n, REMOTE_KEY_BYTES - n, "%d-%s", process->broker, incarnation);
    return out;
}

static const char *last_name(const char *key)
{
    const char *slash = strrchr(key, '/');
    return slash ? slash + 1 : key;
}

// What follows the id; NULL if the name does not begin with one.
static const char *after_id(const char *name, struct remote_id *id)
{
    bool good = strlen(name) >= ID_BYTES && text_number(slice_of(name, SEQUENCE_DIGITS), &id->sequence) &&
                id->sequence > 0 && id->sequence <= REMOTE_NUMBER_MAX && name[SEQUENCE_DIGITS] == '-' &&
                remote_hex_parse(slice_of(name + SEQUENCE_DIGITS + 1, HEX_DIGITS), &id->nonce);
    return good ? name + ID_BYTES : NULL;
}

bool remote_object_name_parse(const char *key, struct remote_id *id, enum remote_kind *kind)
{
    const char *rest = after_id(last_name(key), id);
    for (*kind = 0; rest && *kind < REMOTE_HEAD_COPY; (*kind)++)
        if (strcmp(rest, suffixes[*kind]) == 0)
            return true;
    return false;
}

bool remote_head_copy_name_parse(const char *key, struct remote_id *id, uint64_t *branch)
{
    const char *rest = after_id(last_name(key), id);
    return rest && rest[0] == '-' && remote_hex_parse(slice_str(rest + 1), branch);
}

bool remote_shared_name_parse(const char *key, uint64_t *branch)
{
    const char *name = last_name(key);
    return strncmp(name, SHARED_PREFIX, strlen(SHARED_PREFIX)) == 0 &&
           remote_hex_parse(slice_str(name + strlen(SHARED_PREFIX)), branch);
}

bool store_lease_name_parse(const char *key, struct remote_process *process)
{
    const char *name = last_name(key), *hyphen = strchr(name, '-');
    int64_t id;
    if (!hyphen || !text_number(slice_of(name, (size_t)(hyphen - name)), &id) || id > INT32_MAX)
        return false;
    process->broker = (broker_id)id;
    return uuid_parse(slice_str(hyphen + 1), &process->incarnation);
}

const char *remote_identity_directory(const char *cluster, char out[REMOTE_KEY_BYTES])
{
    (void)snprintf(out, REMOTE_KEY_BYTES, "%s/store/", cluster);
    return out;
}

const char *remote_identity_key(const char *cluster, uint64_t id, char out[REMOTE_KEY_BYTES])
{
    (void)snprintf(out, REMOTE_KEY_BYTES, "%s/store/%016" PRIx64, cluster, id);
    return out;
}

bool remote_identity_name_parse(const char *key, uint64_t *id)
{
    return remote_hex_parse(slice_str(last_name(key)), id) && *id != 0;
}
