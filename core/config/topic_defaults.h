// SPDX-License-Identifier: Apache-2.0
// The broker keys that give topics a default which must not depend on who leads.
//
// The cluster stores them (core/metadata/cluster_defaults.h). A *line* is what one file says of such a
// default: its strongest KEY=VALUE, such as "log.retention.hours=720", or the empty text if it says nothing.
#ifndef KRAFT_CONFIG_TOPIC_DEFAULTS_H
#define KRAFT_CONFIG_TOPIC_DEFAULTS_H

#include "core/config/values.h"

#define TOPIC_DEFAULTS 18

enum default_order {
    ORDER_HIGHER, // a higher number keeps or accepts more, and a negative one is no limit
    ORDER_FLUSH,  // a lower number syncs more, and no number means the same as an unset key
    ORDER_POLICY,
    ORDER_NONE,
};

struct topic_default {
    const char *name; // the strongest of its broker keys
    const char *topic_key;
    enum default_order order;
};
extern const struct topic_default topic_defaults[TOPIC_DEFAULTS];

const struct topic_default *topic_default_named(struct slice name); // NULL: none
// The place of a broker key among those of the default, from 0 for the strongest; -1 if it is none of them.
int topic_default_place(const struct topic_default *d, struct slice broker_key);
bool topic_defaults_depend_on(struct slice broker_key);

struct default_line {
    struct slice key, value; // both null: the built-in default
};

static inline bool default_line_equal(struct default_line a, struct default_line b)
{
    return slice_equal(a.key, b.key) && slice_equal(a.value, b.value);
}

struct default_line default_line_parse(struct slice text);
struct default_line default_line_of_file(const struct topic_default *d, const struct config_values *file);
// Equal for lines that mean the same, and higher for one that keeps more.
int64_t default_line_rank(const struct topic_default *d, struct default_line line);
bool default_lines_agree(const struct topic_default *d, struct default_line a, struct default_line b);
// A controller before 0.8.0 takes an unset flush key and FLUSH_NEVER for the same line. It stores neither an
// operator's FLUSH_NEVER nor its removal, so its stored line would turn syncing on or off against the files.
// Between two lines of which this holds, the file of a broker that such a controller has registered decides.
bool default_lines_agreed_before_0_8(const struct topic_default *d, struct default_line a,
                                     struct default_line b);
// For people: "log.retention.hours=720", "the built-in log.retention.hours=168", or "an unset
// log.flush.interval.ms".
const char *default_line_text(const struct topic_default *d, struct default_line line, struct arena *arena);

#endif
