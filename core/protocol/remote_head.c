// SPDX-License-Identifier: Apache-2.0
// A head as one line of words. A later release may append words, which are ignored.
//
//   1 SEQUENCE NONCE BRANCH PARENT GENERATION LAST-EPOCH START END BYTES OBJECTS [MANIFEST]
//   MANIFEST = CLUSTER TOPIC-ID BRANCH SEQUENCE NONCE, present if OBJECTS is not 0
#include "core/protocol/remote_head.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/hash.h"

#define VERSION 1
#define HEX_DIGITS 16

bool remote_cluster_name_is_valid(struct slice name)
{
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i], lower = c | 0x20;
        if ((c < '0' || c > '9') && (lower < 'a' || lower > 'z') && c != '-' && c != '_')
            return false;
    }
    return name.len > 0 && name.len < REMOTE_CLUSTER_BYTES;
}

void remote_cluster_name(const char *cluster_id, char out[REMOTE_CLUSTER_BYTES])
{
    struct slice id = slice_str(cluster_id);
    memset(out, 0, REMOTE_CLUSTER_BYTES);
    if (remote_cluster_name_is_valid(id))
        memcpy(out, id.data, id.len);
    else
        (void)snprintf(out, REMOTE_CLUSTER_BYTES, "%016" PRIx64, hash_bytes(id.data, id.len));
}

bool remote_hex_parse(struct slice text, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if ((c < '0' || c > '9') && (c < 'a' || c > 'f'))
            return false;
        *out = *out << 4 | (uint64_t)(c <= '9' ? c - '0' : c - 'a' + 10);
    }
    return text.len == HEX_DIGITS;
}

struct slice remote_head_format(const struct remote_head *h, char out[REMOTE_HEAD_TEXT_BYTES])
{
    int n = snprintf(out, REMOTE_HEAD_TEXT_BYTES,
                     "%d %" PRId64 " %016" PRIx64 " %016" PRIx64 " %016" PRIx64 " %d %d %" PRId64 " %" PRId64
                     " %" PRId64 " %" PRId64,
                     VERSION, h->id.sequence, h->id.nonce, h->branch, h->parent, h->generation, h->last_epoch,
                     h->start, h->end, h->bytes, h->objects);
    if (h->objects > 0) {
        const struct remote_ref *m = &h->manifest;
        char topic[UUID_TEXT_BYTES];
        uuid_format(m->place.topic, topic);
        (void)snprintf(out + n, REMOTE_HEAD_TEXT_BYTES - (size_t)n,
                       " %s %s %016" PRIx64 " %" PRId64 " %016" PRIx64, m->place.cluster, topic,
                       m->place.branch, m->id.sequence, m->id.nonce);
    }
    return slice_str(out);
}

// Each read that fails sets `bad` and returns zero.
struct words {
    struct slice rest; // not read yet
    bool bad;
};

static struct slice word(struct words *w)
{
    size_t n = 0;
    while (n < w->rest.len && w->rest.data[n] != ' ')
        n++;
    struct slice found = slice_of(w->rest.data, n);
    size_t taken = n < w->rest.len ? n + 1 : n;
    if (n == 0)
        w->bad = true;
    else
        w->rest = slice_of(w->rest.data + taken, w->rest.len - taken);
    return found;
}

static int64_t number(struct words *w, int64_t min, int64_t max)
{
    struct slice text = word(w);
    if (min < 0 && slice_equal_str(text, "-1"))
        return -1;
    int64_t value = 0;
    for (size_t i = 0; i < text.len && !w->bad; i++) {
        int digit = text.data[i] - '0';
        w->bad = digit < 0 || digit > 9 || value > (max - digit) / 10;
        value = w->bad ? 0 : value * 10 + digit;
    }
    w->bad = w->bad || value < min || value > max;
    return w->bad ? 0 : value;
}

static uint64_t hex(struct words *w)
{
    uint64_t value;
    w->bad = !remote_hex_parse(word(w), &value) || w->bad;
    return w->bad ? 0 : value;
}

static void read_manifest(struct words *w, struct remote_ref *m)
{
    struct slice cluster = word(w);
    if (!remote_cluster_name_is_valid(cluster) || !uuid_parse(word(w), &m->place.topic)) {
        w->bad = true;
        return;
    }
    memcpy(m->place.cluster, cluster.data, cluster.len);
    m->place.branch = hex(w);
    m->id.sequence = number(w, 1, REMOTE_NUMBER_MAX);
    m->id.nonce = hex(w);
}

static bool is_consistent(const struct remote_head *h)
{
    if (h->objects == 0)
        return h->start == h->end && h->bytes == 0 && h->last_epoch == -1;
    return h->branch != 0 && h->start < h->end && h->manifest.place.branch != 0;
}

bool remote_head_parse(struct slice text, struct remote_head *out)
{
    struct words w = {text, false};
    struct remote_head h = {0};
    (void)number(&w, VERSION, VERSION);
    h.id.sequence = number(&w, 1, REMOTE_NUMBER_MAX);
    h.id.nonce = hex(&w);
    h.branch = hex(&w);
    h.parent = hex(&w);
    h.generation = (leader_epoch)number(&w, 0, INT32_MAX);
    h.last_epoch = (leader_epoch)number(&w, -1, INT32_MAX);
    h.start = number(&w, 0, REMOTE_NUMBER_MAX);
    h.end = number(&w, 0, REMOTE_NUMBER_MAX);
    h.bytes = number(&w, 0, REMOTE_NUMBER_MAX);
    h.objects = number(&w, 0, REMOTE_NUMBER_MAX);
    if (h.objects > 0)
        read_manifest(&w, &h.manifest);
    bool good = !w.bad && is_consistent(&h);
    *out = good ? h : (struct remote_head){0};
    return good;
}
