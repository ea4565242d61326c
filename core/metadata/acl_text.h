// SPDX-License-Identifier: Apache-2.0
// An ACL as one text, as private state stores it: four codes and two lengths, each with a space, and then the
// three strings.
#ifndef KRAFT_METADATA_ACL_TEXT_H
#define KRAFT_METADATA_ACL_TEXT_H

#include "core/base/strbuf.h"
#include "core/metadata/image.h"

#define ACL_TEXT_BYTES_MAX 2048 // of the strings of one ACL

struct slice acl_text_of(const struct image_acl *a, struct strbuf *out); // replaces what `out` had
// The strings point into the text. False if it is none, or too long.
bool acl_text_parse(struct slice text, struct image_acl *out);

#endif
