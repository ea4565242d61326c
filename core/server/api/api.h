// SPDX-License-Identifier: Apache-2.0
// Declares the handlers that the rows of api_list.h name.
#ifndef KRAFT_SERVER_API_H
#define KRAFT_SERVER_API_H

#include "core/server/request/request.h"

#define API(key, on_broker, on_controller, access, ...)                                                      \
    request_handler on_broker, on_controller;                                                                \
    __VA_ARGS__
#define NONE api_none // a name to declare; nothing defines or calls it
#define DENY(handler) request_handler handler;
#define FLAGS(bits)
#include "core/server/api/api_list.h"
#undef API
#undef NONE
#undef DENY
#undef FLAGS

#endif
