// SPDX-License-Identifier: Apache-2.0
// Finds S3 credentials and keeps them fresh.
//
// The first of these that is set is the source: the access key in the configuration, the credentials file or
// the network lookup that the configuration names, AWS_ACCESS_KEY_ID, and the user's AWS profile files.
#ifndef KRAFT_NET_S3_CREDENTIALS_H
#define KRAFT_NET_S3_CREDENTIALS_H

#include "core/config/store_config.h"
#include "net/http_session.h"

#define CREDENTIALS_KEY_BYTES 256
#define CREDENTIALS_TOKEN_BYTES 8192

struct credentials {
    char access_key[CREDENTIALS_KEY_BYTES];
    char secret_key[CREDENTIALS_KEY_BYTES];
    char token[CREDENTIALS_TOKEN_BYTES]; // of temporary credentials; else empty
    time_ms expires;                     // 0: unknown
};

enum credentials_kind { SOURCE_CONFIG, SOURCE_FILE, SOURCE_LOOKUP, SOURCE_ENVIRONMENT, SOURCE_PROFILE };

struct credentials_cache;

// Reads nothing yet. `config` has a region and outlives the cache.
struct credentials_cache *credentials_cache_new(const struct store_config *config);
void credentials_cache_free(struct credentials_cache *cache);
const char *credentials_source(const struct credentials_cache *cache); // for messages

// Any thread; may block. If a refresh fails, the old credentials serve. Only S3 decides that they have
// expired: this machine's clock may be wrong, and AWS extends an instance's credentials while it cannot renew
// them. ERR_LOGIN, ERR_CANCELED, or ERR_AGAIN if a lookup has failed in a way that may pass.
int credentials_get(struct credentials_cache *cache, struct http_cancel cancel, struct credentials *out,
                    struct errmsg *msg);
// S3 has rejected `used`, so the next call consults the source again. Adds to `msg` why a refresh failed.
// Returns ERR_AGAIN if that failure may pass, and else ERR_LOGIN.
int credentials_reject(struct credentials_cache *cache, const struct credentials *used, struct errmsg *msg);

// For this folder. Errors are ERR_LOGIN and, from a lookup, ERR_CANCELED and ERR_AGAIN.
int credentials__set(struct credentials *out, struct slice access_key, struct slice secret_key,
                     struct slice token, struct errmsg *msg);
int credentials__set_expiry(struct credentials *out, const char *text, struct errmsg *msg); // NULL: none
int credentials__read_file(const char *path, struct strbuf *out, struct errmsg *msg);       // as UTF-8
int credentials__from_file(const char *path, struct credentials *out, struct errmsg *msg);
// Calls `unread` for each setting of the profile in use that is no key or token. Errors are left to the
// reader.
void credentials__each_unread(const char *path, void *data,
                              void (*unread)(void *data, struct slice key, struct slice value));
enum credentials_kind credentials__kind(const struct credentials_cache *cache);
const char *credentials__file(const struct credentials_cache *cache, unsigned index); // NULL after the last
int credentials__from_json(struct slice text, struct credentials *out, struct errmsg *msg);
const char *credentials__variable(const char *name); // NULL if empty
int credentials__lookup(const struct store_config *config, struct http_cancel cancel, struct credentials *out,
                        struct errmsg *msg);

#endif
