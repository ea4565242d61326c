// SPDX-License-Identifier: Apache-2.0
// The messages of a SCRAM login (RFC 5802, without channel binding), for both sides. Pure; any thread.
//
//   client-first  n,[a=AUTHZID],n=USER,r=NONCE[,EXTENSIONS]
//   server-first  r=NONCE+MORE,s=SALT,i=ITERATIONS
//   client-final  c=biws,r=NONCE+MORE,p=PROOF
//   server-final  v=SIGNATURE
#ifndef KRAFT_SECURITY_SCRAM_EXCHANGE_H
#define KRAFT_SECURITY_SCRAM_EXCHANGE_H

#include "core/base/arena.h"
#include "core/security/scram.h"

// Set the first two fields and zero the rest. Everything that is kept or returned is in the arena.
struct scram_exchange {
    struct arena *arena;            // outlives the exchange
    enum scram_mechanism mechanism; // which hash
    struct slice user;              // unescaped
    struct slice authzid;           // unescaped; empty if the client sent none
    bool token;                     // the client claims a delegation token
    struct slice nonce;             // the client's; from server-first on, both parts
    struct slice salt;              // from server-first on
    int32_t iterations;             // from server-first on
    struct scram_keys keys;         // of the user
    struct slice transcript;        // the AuthMessage so far
};

// Takes the header "n,[a=AUTHZID]," off a first message. OAUTHBEARER has it too.
bool scram_scan_gs2_header(struct slice *text, struct arena *arena, struct slice *authzid);

// The server's steps, in order. False: a malformed message or a wrong proof.
bool scram_read_client_first(struct scram_exchange *x, struct slice message);
struct slice scram_write_server_first(struct scram_exchange *x,
                                      struct slice nonce); // set salt, iterations, keys
struct scram_client_final {
    struct slice nonce;         // as sent
    struct slice proof;         // decoded
    struct slice without_proof; // the part that is signed
};
bool scram_parse_client_final(struct slice message, struct arena *arena, struct scram_client_final *out);
bool scram_verify_client_final(struct scram_exchange *x, struct slice message, struct slice *server_final);

// The client's steps, in order.
struct slice scram_write_client_first(struct scram_exchange *x, struct slice user, struct slice nonce);
bool scram_read_server_first(struct scram_exchange *x, struct slice message);
bool scram_write_client_final(struct scram_exchange *x, const uint8_t *salted_password, struct slice *out);
bool scram_verify_server_final(struct scram_exchange *x, struct slice message);

#endif
