// SPDX-License-Identifier: Apache-2.0
// The config changes of one operation. Later changes see earlier ones, and each key gets one record.
#ifndef KRAFT_CONTROLLER_CONFIG_EDIT_H
#define KRAFT_CONTROLLER_CONFIG_EDIT_H

#include "core/base/hmap.h"
#include "core/metadata/private_state.h"

struct config_edit {
    const struct image *image;   // before the operation
    struct record_list *records; // of the operation; must not be cut below a record of the edit
    struct hmap written;         // "TYPE/RESOURCE/KEY" -> number of its record, plus one
};

struct config_setting {
    int8_t type;           // of the resource
    struct slice resource; // its name
    struct slice key;
};

void config_edit_init(struct config_edit *e, const struct image *image, struct record_list *records);
void config_edit_fini(struct config_edit *e);
// A key of the private state. The name of its section is put into the arena of the records.
struct config_setting config_edit_private(struct config_edit *e, struct private_section s, struct slice key);
// A null value stands for a key that is not set.
struct slice config_edit_get(struct config_edit *e, struct config_setting s);
void config_edit_set(struct config_edit *e, struct config_setting s, struct slice value);

#endif
