// SPDX-License-Identifier: Apache-2.0
// The settings of AWS's tools that are present but that Kraft does not follow.
#ifndef KRAFT_NET_S3_AWS_SETTINGS_H
#define KRAFT_NET_S3_AWS_SETTINGS_H

#include "net/s3/credentials.h"

// Names the AWS_ variables, and the keys of the profile in use, that have no effect and are not harmless. It
// quotes no value. NULL if there are none. `config` has a region. Reads the profile's files.
const char *aws_settings_name_ignored(const struct store_config *config,
                                      const struct credentials_cache *cache, struct arena *arena);

#endif
