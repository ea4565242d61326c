// SPDX-License-Identifier: Apache-2.0
// Reads the XML documents of S3 and STS with expat, which is loaded when it is first needed.
#ifndef KRAFT_NET_S3_XML_H
#define KRAFT_NET_S3_XML_H

#include "core/base/err.h"
#include "core/base/slice.h"
#include "core/base/types.h"

// Called at the end of each element with its path, such as "Error/Code", and its unescaped text.
typedef void xml_element_cb(void *data, const char *path, const char *text);

int xml_load(struct errmsg *msg); // ERR_UNSUPPORTED: expat is not installed

// ERR_MALFORMED, also for a document with a DTD or very deep nesting. ERR_UNSUPPORTED.
int xml_parse(struct slice document, xml_element_cb *each, void *data, struct errmsg *msg);

// The error document of S3 or STS. The texts are cut to printable ASCII, and empty if they are missing.
struct xml_error {
    char code[64], message[200], region[64];
};
void xml_read_error(struct slice document, struct xml_error *out);

time_ms xml_read_time(const char *text); // "2026-01-31T12:00:00-05:00", to the second; -1 if it is none

#endif
