// SPDX-License-Identifier: Apache-2.0
// The system properties that Kafka's start scripts pass to the JVM as -Dname=value.
#ifndef KRAFT_CONFIG_JAVA_OPTIONS_H
#define KRAFT_CONFIG_JAVA_OPTIONS_H

#include "core/base/slice.h"

// The value of the last option that sets `name`. Null if there is none.
// `environment` ends with NULL, and may be NULL.
struct slice java_option(char *const *environment, struct slice name);

#endif
