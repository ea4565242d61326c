// SPDX-License-Identifier: Apache-2.0
// The credentials with which brokers connect to the sources of mirrors.
//
// A mirror only names them. They are a Kafka client's keys behind the prefix kraft.mirror.NAME., for example
// kraft.mirror.dr.security.protocol, kraft.mirror.dr.sasl.jaas.config and
// kraft.mirror.dr.ssl.truststore.location. None of the node's own keys applies to these connections.
// kraft.mirror.NAME.hosts lists where they may be used, or whoever may create a mirror could collect them.
#ifndef KRAFT_CONFIG_MIRROR_CONFIG_H
#define KRAFT_CONFIG_MIRROR_CONFIG_H

#include "core/config/endpoint.h"
#include "core/config/values.h"

#define MIRROR_KEY_PREFIX "kraft.mirror."

struct mirror_credentials {
    struct mirror_credentials *next;
    const char *name;                // NAME, which has no dot
    const char *label;               // "mirror:NAME", in place of a listener's name
    enum security_protocol protocol; // security.protocol
    struct config_values values;     // without the prefix
};

bool mirror_config_covers(struct slice key);
// Collects and checks them. ERR_INVALID. Free the list in either case.
int mirror_config_read(const struct config_values *values, struct mirror_credentials **out,
                       struct errmsg *msg);
bool mirror_credentials_allow(const struct mirror_credentials *c, struct slice host, uint16_t port);
void mirror_config_free(struct mirror_credentials *list);

#endif
