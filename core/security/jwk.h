// SPDX-License-Identifier: Apache-2.0
// The public keys of a JSON Web Key Set (RFC 7517), in the forms that providers publish them in.
#ifndef KRAFT_SECURITY_JWK_H
#define KRAFT_SECURITY_JWK_H

#include "core/security/jwt.h"

// The key type that a signature algorithm needs: "RSA", "EC" or "OKP". NULL for any other algorithm.
// `algorithm` is null or ends with a NUL.
const char *jwk_type_for(struct slice algorithm);
bool jwk_is_for_signatures(const json_t *key); // by its "use" and "key_ops"
// Appends the members that verify a signature, in their strict form, as one line of JSON. Returns NULL, or
// why the key cannot be used.
const char *jwk_normalize(const json_t *key, struct strbuf *out);
// For a normalized key of type OKP (RFC 8037), which cjose does not know.
bool jwk_verify_eddsa(const json_t *key, const struct jwt *token);

#endif
