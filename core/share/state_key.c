// SPDX-License-Identifier: Apache-2.0
// Parses and hashes the keys of share partitions.
#include "core/share/state_key.h"

#include <stdio.h>

#include "core/base/hash.h"
#include "core/base/mem.h"

#define SUFFIX_BYTES_MAX (UUID_TEXT_BYTES + sizeof "::-2147483648")
#define SHORT_TEXT_BYTES 256 // built on the stack

// Takes the last colon and what follows it off the text, and returns the latter. Null without a colon.
static struct slice take_last_field(struct slice *text)
{
    for (size_t i = text->len; i > 0; i--) {
        if (text->data[i - 1] == ':') {
            struct slice field = slice_of(text->data + i, text->len - i);
            text->len = i - 1;
            return field;
        }
    }
    return SLICE_NULL;
}

static bool parse_partition(struct slice digits, partition_id *out)
{
    int64_t value = 0;
    for (size_t i = 0; i < digits.len; i++) {
        value = 10 * value + (digits.data[i] - '0');
        if (digits.data[i] < '0' || digits.data[i] > '9' || value > INT32_MAX)
            return false;
    }
    *out = (partition_id)value;
    return digits.len > 0;
}

bool share_key_parse(struct slice text, struct share_key *out)
{
    struct slice partition = take_last_field(&text);
    struct slice topic = take_last_field(&text);
    out->group = text;
    return text.len > 0 && topic.len > 0 && uuid_parse(topic, &out->topic_id) &&
           parse_partition(partition, &out->partition);
}

partition_id share_key_partition(const struct share_key *key, int32_t partitions)
{
    char id[UUID_TEXT_BYTES];
    char short_text[SHORT_TEXT_BYTES];
    size_t len = key->group.len;
    char *text = len + SUFFIX_BYTES_MAX <= sizeof short_text ? short_text : mem_alloc(len + SUFFIX_BYTES_MAX);
    uuid_format(key->topic_id, id);
    if (len > 0)
        memcpy(text, key->group.data, len);
    len += (size_t)snprintf(text + len, SUFFIX_BYTES_MAX, ":%s:%d", id, key->partition);
    partition_id partition = hash_coordinator_partition(slice_of(text, len), partitions);
    if (text != short_text)
        mem_free(text);
    return partition;
}
