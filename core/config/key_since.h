// SPDX-License-Identifier: Apache-2.0
// The config keys whose rows say `since VERSION`, because earlier releases ignore them.
#ifndef KRAFT_CONFIG_KEY_SINCE_H
#define KRAFT_CONFIG_KEY_SINCE_H

#include "core/config/key.h"

struct config_since {
    const struct config_key *key; // NULL ends the table
    const char *version;          // the first that obeys it, such as "0.5.0"
};
extern const struct config_since config_since_table[];

#endif
