// SPDX-License-Identifier: Apache-2.0
// The served APIs: each is defined in the file of its name, api_*.c in the folder of its subject.
#ifndef KRAFT_SERVER_API_H
#define KRAFT_SERVER_API_H

#include "core/server/request/request.h"

#define API(key, name, access) extern const struct request_api api_##name;
#include "core/server/api/api_list.h"
#undef API

#endif
