// SPDX-License-Identifier: Apache-2.0
// AlterUserScramCredentials (51): sets and deletes SCRAM credentials.
#include "core/server/api/controller_api.h"

#include "core/controller/security/controller_scram.h"
#include "core/controller/security/node_logins.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/scram.h"
#include "core/server/broker/broker.h"

static void fail(struct controller_op *op, enum kafka_error error)
{
    controller_fail_scram(op->in, (int16_t)error, op->arena, op->out);
}

CONTROLLER_API_DECIDE(alter_user_scram_credentials, controller_alter_scram)
CONTROLLER_API(alter_user_scram_credentials)
CONTROLLER_API_DENY(alter_user_scram_credentials)

// The controller may not know this broker's password, and Kafka's tools send no proof that it stays the same.
// Hashing takes milliseconds, so only the first change of the login is looked at. True: it has got the proof.
static bool add_proof(struct request *rq, const struct scram_login *own,
                      struct kp_alter_user_scram_credentials_request *in)
{
    for (int32_t i = 0; own->password && i < in->upsertions_count; i++) {
        struct kp_alter_user_scram_credentials_request_scram_credential_upsertion *u = &in->upsertions[i];
        if (u->mechanism != own->mechanism || !slice_equal_str(u->name, own->user))
            continue;
        enum scram_mechanism mechanism = (enum scram_mechanism)own->mechanism;
        const struct image_scram *now = image_scram(request_image(rq), u->mechanism, u->name);
        uint8_t salted[SCRAM_KEY_BYTES_MAX];
        if (kp_tag_has(&u->unknown_tags, KP_TAG_SCRAM_KEY) || u->iterations < SCRAM_ITERATIONS_MIN ||
            u->iterations > SCRAM_ITERATIONS_MAX ||
            !scram_salt_password(mechanism, slice_str(own->password), u->salt, u->iterations, salted) ||
            !scram_equal(slice_of(salted, scram_key_bytes(mechanism)), u->salted_password) ||
            !credential_matches(now, own->password))
            return false;
        kp_tag_add(&u->unknown_tags, KP_TAG_SCRAM_KEY, now->stored_key, &rq->arena);
        return true;
    }
    return false;
}

void api_alter_user_scram_credentials_on_broker(struct request *rq)
{
    size_t header = rq->frame.len - kp_reader_left(&rq->reader);
    struct kp_alter_user_scram_credentials_request *in =
        REQUEST_DECODE(rq, alter_user_scram_credentials_request);
    if (!in)
        return;
    const struct scram_login *logins = request_broker(rq)->own_logins;
    bool proven = false;
    for (enum node_listener_kind k = 0; logins && k < NODE_LISTENER_KINDS; k++)
        proven |= add_proof(rq, &logins[k], in);
    if (!proven) {
        forward_decoded(rq);
        return;
    }
    size_t size = header + kp_alter_user_scram_credentials_request_size(in, rq->version);
    uint8_t *frame = memcpy(arena_alloc(&rq->arena, size), rq->frame.data, header);
    int err = kp_message_encode_into(&kp_alter_user_scram_credentials_request_type, in, frame + header,
                                     rq->version);
    forward_changed(rq, err == 0 ? slice_of(frame, size) : rq->frame);
}
