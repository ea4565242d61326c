// SPDX-License-Identifier: Apache-2.0
// A store for commands, which cannot come back later as a broker does.
#ifndef KRAFT_TOOLS_ADMIN_PATIENT_STORE_H
#define KRAFT_TOOLS_ADMIN_PATIENT_STORE_H

#include "storage/store/store.h"

// Takes over `inner`, and repeats each call that may yet succeed until it has failed for `timeout_ms`. After
// that all calls fail at once. A listing may report an entry twice. No key may be put with different bodies.
// The get of an archived object fails with LOCATION_ARCHIVED.
struct object_store *patient_store_open(struct object_store *inner, int timeout_ms);

#endif
