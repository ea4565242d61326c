// SPDX-License-Identifier: Apache-2.0
// Frames of the requests that this node sends as a client, and of their responses.
#include "core/server/link/outbound.h"

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/protocol/header.h"

void outbound_request_frame(struct rope *out, int16_t api, int16_t version, int32_t correlation,
                            const char *client_id, struct rope *body)
{
    struct kp_request_header h = {.request_api_key = api,
                                  .request_api_version = version,
                                  .correlation_id = correlation,
                                  .client_id = slice_str(client_id)};
    uint8_t *length = rope_reserve(out, 4);
    size_t start = out->len;
    int err = kp_header_write_request(out, &h);
    MUST(err == 0); // our client ids are short
    bytes_store_be32(length, (uint32_t)(out->len - start + body->len));
    rope_move(out, body);
}

int outbound_response_correlation(struct slice frame, int32_t *out)
{
    if (frame.len < 4)
        return ERR_MALFORMED;
    *out = (int32_t)bytes_load_be32(frame.data);
    return 0;
}

int outbound_response_body(struct slice frame, int16_t api, int16_t version, struct slice *body)
{
    struct arena tags; // stays empty unless the header has tagged fields
    struct kp_reader r;
    struct kp_response_header h;
    arena_init(&tags);
    kp_reader_init(&r, frame, &tags, NULL);
    int err = kp_header_read_response(&r, kp_api_find(api), version, &h);
    arena_fini(&tags);
    *body = slice_of(r.pos, kp_reader_left(&r));
    return err == 0 ? 0 : ERR_MALFORMED;
}

const void *outbound_decode(struct slice body, int16_t api, int16_t version, struct arena *arena)
{
    const struct kp_message_type *type = kp_message_of_api(api, KP_RESPONSE);
    void *response = arena_alloc(arena, type->size);
    struct kp_reader reader;
    kp_message_init(type, response);
    kp_reader_init(&reader, body, arena, NULL);
    return kp_message_decode(type, response, &reader, version) == 0 ? response : NULL;
}
