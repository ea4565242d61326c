// SPDX-License-Identifier: Apache-2.0
// The SASL mechanisms, and the settings of one of them in a node's or a client's properties.
#ifndef KRAFT_SECURITY_SASL_CONFIG_H
#define KRAFT_SECURITY_SASL_CONFIG_H

#include "core/config/values.h"
#include "core/security/jaas.h"
#include "core/security/sasl_system.h"
#include "core/security/scram.h"
#include "core/security/settings_review.h"

enum sasl_mechanism {
    SASL_PLAIN,
    SASL_SCRAM_SHA_256 = SCRAM_SHA_256,
    SASL_SCRAM_SHA_512 = SCRAM_SHA_512,
    SASL_OAUTHBEARER,
    SASL_GSSAPI,
    SASL_MECHANISMS
};
#define SASL_NONCE_BYTES 24 // random bytes that each side contributes to a login

const char *sasl_mechanism_name(enum sasl_mechanism mechanism);
bool sasl_mechanism_find(struct slice name, enum sasl_mechanism *out); // case matters
static inline bool sasl_is_scram(enum sasl_mechanism mechanism)
{
    return mechanism == SASL_SCRAM_SHA_256 || mechanism == SASL_SCRAM_SHA_512;
}
bool sasl_is_required(int security_protocol); // enum security_protocol
// Whether `key` takes a SASL plug-in, and `name` is not one of the classes whose behavior is built in.
bool sasl_lacks_class(const char *key, const char *name);

// The caller sets the first six fields, and sasl_config_select the others.
struct sasl_config {
    const struct config_values *values; // the properties
    const char *listener;               // NULL in a client's properties
    const struct sasl_system *system;   // outlives everything that is made from this
    struct arena *arena;                // takes the results
    struct settings_review *review;     // takes the warnings; may be NULL
    bool of_tool;                       // the JVM's options and kinit stand in for a missing login
    enum sasl_mechanism mechanism;      // the selected one
    const char *prefix;                 // "listener.name.LISTENER.MECHANISM.", or "" for a client
    const struct jaas_entry *jaas;      // its entry, which has no options if none is configured
};

// Selects the mechanism that `key` names and reads its JAAS entry. ERR_INVALID, also if the mechanism would
// depend on a Java plug-in.
int sasl_config_select(struct sasl_config *c, const char *key, struct slice name, struct errmsg *msg);
// Warns of the entries of the JAAS file that no selection has used. Call it after the last one.
void sasl_config_review_file(const struct sasl_config *c);
// The value for the mechanism, else for the listener, else for the node, else the default. NULL if empty.
const char *sasl_config_text(const struct sasl_config *c, const char *key);
int64_t sasl_config_number(const struct sasl_config *c, const char *key, int64_t otherwise);
bool sasl_config_flag(const struct sasl_config *c, const char *key);
// Refuses the JAAS entry with an example that has these options. Returns ERR_INVALID.
int sasl_config_lacks(const struct sasl_config *c, const char *what, const char *options, struct errmsg *msg);

#endif
