// SPDX-License-Identifier: Apache-2.0
// The envelope of Kafka Connect's JsonConverter: {"schema": ..., "payload": ...}.
//
// The schema tells which of the payload's integers are times, and which of its strings are decimals.
#ifndef KRAFT_DECODE_CONNECT_JSON_H
#define KRAFT_DECODE_CONNECT_JSON_H

#include "core/decode/datum.h"

bool connect_json_begins(struct slice text); // as an envelope does; nothing is parsed
// Gives the payload's nodes their types. False, with nothing changed, unless the tree is an envelope.
bool connect_json_apply(struct tree_builder *b, struct datum *tree);
// A copy of such an envelope for people: without its schema, and with times in ISO 8601.
const struct datum *connect_json_preview(struct tree_builder *b, const struct datum *envelope);

#endif
