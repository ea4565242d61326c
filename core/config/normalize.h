// SPDX-License-Identifier: Apache-2.0
// The canonical text of a config value, as Kafka's DescribeConfigs prints it.
#ifndef KRAFT_CONFIG_NORMALIZE_H
#define KRAFT_CONFIG_NORMALIZE_H

#include "core/base/arena.h"
#include "core/config/key.h"

// "False" becomes "false", "+03" becomes "3", ".5" becomes "0.5" and "a, b,a" becomes "a,b". A value that
// does not parse is only trimmed, and null stays null. The result lives in `arena`.
struct slice config_normalize(const struct config_key *key, struct slice value, struct arena *arena);

// The list without repeated elements. *repeated receives one of those, or null.
struct slice config_list_unique(struct slice list, struct slice *repeated, struct arena *arena);

// What the controller stores for a value: the text as given, but a valid list without its repeats. Older
// brokers would ignore "compact,compact" as invalid and delete the topic's records by age.
struct slice config_stored_value(enum config_kind kind, struct slice name, struct slice value,
                                 struct arena *arena);

#endif
