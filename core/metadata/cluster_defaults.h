// SPDX-License-Identifier: Apache-2.0
// The defaults of topics that the cluster stores, so that no broker's file changes a topic by joining.
//
// They are lines (core/config/topic_defaults.h) by the name of their default, in these private sections:
//
//   topic.defaults                what applies in place of every file; no entry means the built-in value
//   topic.defaults.edited/BROKER  what that broker's file was changed to, until all files have it
//   topic.defaults/BROKER         what applied on that broker before an upgrade, where the files differed
//
// A broker obeys them only if the controller has marked its registration with FEATURE_STORED_DEFAULTS. An
// older controller neither does that nor keeps them current. core/controller/controller_defaults.c changes
// them. Since 0.8.0, the mark's maximum is the release level of the controller that has made it.
#ifndef KRAFT_METADATA_CLUSTER_DEFAULTS_H
#define KRAFT_METADATA_CLUSTER_DEFAULTS_H

#include "core/config/topic_defaults.h"
#include "core/metadata/private_state.h"

bool cluster_defaults_bind(const struct image_broker *b);
bool cluster_defaults_bound_before_0_8(const struct image_broker *b); // see default_lines_agreed_before_0_8
bool cluster_defaults_exist(const struct image *img);                 // they bind some broker

static inline struct private_section retained_defaults_section(broker_id id)
{
    return (struct private_section){.kind = PRIVATE_RETAINED_DEFAULTS, .index = id};
}

// The lines point into the image.
struct default_line cluster_default(const struct image *img, const struct topic_default *d);
// Whether the broker's release registers this default of its file.
bool broker_tells_default(const struct image_broker *b, const struct topic_default *d);
struct default_line broker_file_default(const struct image_broker *b, const struct topic_default *d);
// What applies on the broker where no dynamic config does.
struct default_line broker_applied_default(const struct image *img, const struct image_broker *b,
                                           const struct topic_default *d);
// Whether a dynamic config of this broker or of all outranks that.
bool broker_default_is_hidden(const struct image *img, broker_id id, const struct topic_default *d);

#endif
