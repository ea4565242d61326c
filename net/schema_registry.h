// SPDX-License-Identifier: Apache-2.0
// Requests to a schema registry, with its login and its TLS stores.
#ifndef KRAFT_NET_SCHEMA_REGISTRY_H
#define KRAFT_NET_SCHEMA_REGISTRY_H

#include "core/decode/registry.h"

extern const struct registry_system registry_over_http;

#endif
