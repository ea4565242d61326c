// SPDX-License-Identifier: Apache-2.0
// The settings of the object store. They need no other key, so tools can read them from a partial file.
#ifndef KRAFT_CONFIG_STORE_CONFIG_H
#define KRAFT_CONFIG_STORE_CONFIG_H

#include "core/config/values.h"

enum store_kind { STORE_KIND_NONE, STORE_KIND_DIRECTORY, STORE_KIND_S3 };
enum credentials_lookup { LOOKUP_NONE, LOOKUP_WEB_IDENTITY, LOOKUP_CONTAINER, LOOKUP_INSTANCE };

// A text is NULL if its key is missing or empty.
struct store_config {
    enum store_kind kind;
    const char *why_none;           // with STORE_KIND_NONE: what to set
    const char *prefix;             // rsm.config.key.prefix, without slashes at its ends
    const char *root;               // rsm.config.storage.root
    const char *bucket;             // rsm.config.storage.s3.bucket.name
    const char *region;             // rsm.config.storage.s3.region
    const char *endpoint;           // rsm.config.storage.s3.endpoint.url, without a slash at its end
    const char *storage_class;      // rsm.config.storage.s3.storage.class
    bool path_style;                // rsm.config.storage.s3.path.style.access.enabled
    const char *access_key;         // rsm.config.storage.aws.access.key.id
    const char *secret_key;         // rsm.config.storage.aws.secret.access.key
    const char *session_token;      // rsm.config.storage.aws.session.token
    const char *sse_algorithm;      // kraft.store.sse.algorithm, or what the next implies
    const char *sse_kms_key;        // kraft.store.sse.kms.key.id
    const char *credentials_file;   // rsm.config.storage.aws.credentials.file
    enum credentials_lookup lookup; // kraft.store.credentials.lookup
    const char *lookup_endpoint;    // kraft.store.credentials.endpoint.url, without a slash at its end
    const char *ca_file;            // kraft.store.ca.file
    uint32_t timeout_ms;            // kraft.store.timeout.ms
};

bool store_config_is_enabled(const struct config_values *values); // remote.log.storage.system.enable

// Whether the name is one for the object store or for Kafka's plug-ins of tiered storage, known or not.
bool store_config_covers(struct slice key);
// Why a known setting of the store has no effect beside the others; NULL if it has one, or is no such
// setting.
const char *store_config_why_unused(const struct config_values *values, const struct config_entry *e);

struct config_warn;
// server_config.c: names each setting of the store that is unknown or has no effect, with its origin.
void server_config_warn_of_store(const struct config_values *values, const struct config_warn *w);

// The texts are copied to `arena`. ERR_INVALID: the message names the key and what to write.
int store_config_read(const struct config_values *values, struct arena *arena, struct store_config *out,
                      struct errmsg *msg);

#endif
