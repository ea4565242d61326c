// SPDX-License-Identifier: Apache-2.0
// SaslHandshake (17) and SaslAuthenticate (36), which the connection's login state answers.
#include "core/server/api/api.h"
#include "core/server/request/login.h"

const struct request_api api_sasl_handshake = {.key = KP_API_SASL_HANDSHAKE,
                                               .version_max = 1,
                                               .on_broker = login_handshake,
                                               .on_controller = login_handshake};

const struct request_api api_sasl_authenticate = {.key = KP_API_SASL_AUTHENTICATE,
                                                  .version_max = 2,
                                                  .on_broker = login_authenticate,
                                                  .on_controller = login_authenticate};
