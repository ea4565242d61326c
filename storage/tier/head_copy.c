// SPDX-License-Identifier: Apache-2.0
// Head copies ("KRHD") and topic objects ("KRTP") as bytes, in an envelope. A text is its length in 4 bytes,
// followed by its bytes.
//
//   head copy: 8 time written, 8 next producer id, text: the head (core/protocol/remote_head.c)
//   topic:  16 topic id, 8 time written, 4 partitions, 4 replication factor, text: name,
//           4 number of configs; each: text: key, text: value
#include "storage/tier/head_copy.h"

#include "storage/tier/envelope.h"

#define HEAD_COPY_MAGIC "KRHD"
#define TOPIC_MAGIC "KRTP"
#define MARKER_BYTES_MAX 4096
#define TOPIC_BYTES_MAX ((size_t)4 << 20) // a hundred configs of the longest kind
#define LOAD_TRIES 3                      // a running leader removes the head copies that it has replaced

void remote_head_copy_encode(const struct remote_head_copy *head_copy, struct strbuf *out)
{
    char text[REMOTE_HEAD_TEXT_BYTES];
    envelope_begin(out, HEAD_COPY_MAGIC);
    envelope_put64(out, head_copy->written);
    envelope_put64(out, head_copy->next_producer_id);
    envelope_put_bytes(out, remote_head_format(&head_copy->head, text));
    envelope_end(out);
}

int remote_head_copy_decode(struct slice bytes, struct remote_head_copy *out, struct errmsg *msg)
{
    struct envelope in;
    int rc = envelope_open(&in, bytes, HEAD_COPY_MAGIC, msg);
    if (rc)
        return rc;
    out->written = envelope_get64(&in, 0, INT64_MAX);
    out->next_producer_id = envelope_get64(&in, 0, INT64_MAX);
    envelope_require(&in, remote_head_parse(envelope_get_bytes(&in), &out->head));
    return envelope_close(&in, msg);
}

int remote_head_copy_put(struct object_store *s, const struct remote_place *at, partition_id partition,
                         const struct remote_head_copy *head_copy, const struct store_call *call,
                         struct errmsg *msg)
{
    char key[REMOTE_KEY_BYTES];
    struct remote_ref ref = {*at, head_copy->head.id};
    ref.place.branch = head_copy->head.branch;
    struct strbuf bytes;
    strbuf_init(&bytes);
    remote_head_copy_encode(head_copy, &bytes);
    int rc = store_put_bytes(s, remote_key(&ref, partition, REMOTE_HEAD_COPY, key), strbuf_slice(&bytes),
                             call, msg);
    strbuf_fini(&bytes);
    return rc;
}

struct latest {
    uint64_t branch;       // wanted; 0 any
    struct remote_ref ref; // the highest so far
};

static int note_latest_cb(void *data, const struct store_entry *entry)
{
    struct latest *l = data;
    struct remote_id id;
    uint64_t branch;
    if (!remote_head_copy_name_parse(entry->key, &id, &branch) || (l->branch != 0 && branch != l->branch))
        return 0;
    if (id.sequence > l->ref.id.sequence ||
        (id.sequence == l->ref.id.sequence && id.nonce > l->ref.id.nonce)) {
        l->ref.id = id;
        l->ref.place.branch = branch;
    }
    return 0;
}

static int load_head_copy(struct object_store *s, const struct remote_ref *ref, partition_id partition,
                          struct remote_head_copy *out, const struct store_call *call, struct errmsg *msg)
{
    char key[REMOTE_KEY_BYTES];
    struct strbuf bytes;
    strbuf_init(&bytes);
    int rc =
        store_get(s, remote_key(ref, partition, REMOTE_HEAD_COPY, key), MARKER_BYTES_MAX, &bytes, call, msg);
    if (rc == 0) {
        rc = remote_head_copy_decode(strbuf_slice(&bytes), out, msg);
        if (rc == 0 && (!remote_id_equal(out->head.id, ref->id) || out->head.branch != ref->place.branch))
            rc = err_set(msg, ERR_CORRUPT, "the marker holds another head");
        if (rc)
            err_prefix(msg, "%s", key);
    }
    strbuf_fini(&bytes);
    return rc;
}

int remote_head_copy_load_latest(struct object_store *s, const struct remote_place *at,
                                 partition_id partition, struct remote_head_copy *out,
                                 const struct store_call *call, struct errmsg *msg)
{
    char directory[REMOTE_KEY_BYTES];
    (void)remote_head_copy_directory(at, partition, directory);
    for (int i = 0; i < LOAD_TRIES; i++) {
        struct latest l = {at->branch, {.place = *at}};
        int rc = store_list(s, directory, STORE_ALL, note_latest_cb, &l, call, msg);
        if (rc)
            return rc;
        if (l.ref.id.sequence == 0)
            return err_set(msg, ERR_NOTFOUND, "there is no marker in %s", directory);
        rc = load_head_copy(s, &l.ref, partition, out, call, msg);
        if (rc != ERR_NOTFOUND)
            return rc;
    }
    return err_set(msg, ERR_AGAIN, "the markers in %s keep changing", directory);
}

void remote_topic_encode(const struct remote_topic *topic, struct strbuf *out)
{
    envelope_begin(out, TOPIC_MAGIC);
    strbuf_add(out, topic->id.b, sizeof topic->id.b);
    envelope_put64(out, topic->written);
    envelope_put32(out, (uint32_t)topic->partitions);
    envelope_put32(out, (uint32_t)topic->replication_factor);
    envelope_put_bytes(out, topic->name);
    envelope_put32(out, topic->configs_count);
    for (uint32_t i = 0; i < topic->configs_count; i++) {
        envelope_put_bytes(out, topic->configs[i].key);
        envelope_put_bytes(out, topic->configs[i].value);
    }
    envelope_end(out);
}

int remote_topic_decode(struct slice bytes, struct arena *arena, struct remote_topic *out, struct errmsg *msg)
{
    struct envelope in;
    *out = (struct remote_topic){0};
    int rc = envelope_open(&in, bytes, TOPIC_MAGIC, msg);
    if (rc)
        return rc;
    const uint8_t *id = envelope_take(&in, sizeof out->id.b);
    if (id)
        memcpy(out->id.b, id, sizeof out->id.b);
    out->written = envelope_get64(&in, 0, INT64_MAX);
    out->partitions = (int32_t)envelope_get32(&in);
    out->replication_factor = (int32_t)envelope_get32(&in);
    envelope_require(&in, out->partitions > 0 && out->replication_factor > 0);
    out->name = arena_dup_slice(arena, envelope_get_bytes(&in));
    out->configs_count = envelope_get_count(&in, 2 * sizeof(uint32_t));
    struct remote_config *configs = arena_alloc(arena, out->configs_count * sizeof *configs + 1);
    for (uint32_t i = 0; i < out->configs_count; i++) {
        configs[i].key = arena_dup_slice(arena, envelope_get_bytes(&in));
        configs[i].value = arena_dup_slice(arena, envelope_get_bytes(&in));
    }
    out->configs = configs;
    return envelope_close(&in, msg);
}

int remote_topic_put(struct object_store *s, const struct remote_place *at, const struct remote_topic *topic,
                     const struct store_call *call, struct errmsg *msg)
{
    char key[REMOTE_KEY_BYTES];
    struct strbuf bytes;
    strbuf_init(&bytes);
    remote_topic_encode(topic, &bytes);
    int rc = store_put_bytes(s, remote_topic_key(at, key), strbuf_slice(&bytes), call, msg);
    strbuf_fini(&bytes);
    return rc;
}

int remote_topic_load(struct object_store *s, const struct remote_place *at, struct arena *arena,
                      struct remote_topic *out, const struct store_call *call, struct errmsg *msg)
{
    char key[REMOTE_KEY_BYTES];
    struct strbuf bytes;
    strbuf_init(&bytes);
    int rc = store_get(s, remote_topic_key(at, key), TOPIC_BYTES_MAX, &bytes, call, msg);
    if (rc == 0) {
        rc = remote_topic_decode(strbuf_slice(&bytes), arena, out, msg);
        if (rc == 0 && !uuid_equal(out->id, at->topic))
            rc = err_set(msg, ERR_CORRUPT, "the object describes another topic");
        if (rc)
            err_prefix(msg, "%s", key);
    }
    strbuf_fini(&bytes);
    return rc;
}
