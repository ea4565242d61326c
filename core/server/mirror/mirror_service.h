// SPDX-License-Identifier: Apache-2.0
// A broker's part in mirroring, all on one data loop. It does nothing until an image has a mirror.
#ifndef KRAFT_SERVER_MIRROR_SERVICE_H
#define KRAFT_SERVER_MIRROR_SERVICE_H

#include "core/server/broker/broker.h"

struct kp_describe_mirrors_response;
struct mirror_service;

struct mirror_service *mirror_service_start(struct broker *b); // before the first image
void mirror_service_stop(struct mirror_service *s);            // any thread
void mirror_service_free(struct mirror_service *s);            // after the loops have ended; NULL is allowed

struct node_loop *mirror_service_loop(const struct mirror_service *s);
// On that loop: the answer to DescribeMirrors. `name` may be null. Texts point into the image or the arena.
void mirror_service_describe(struct mirror_service *s, const struct image *image, struct slice name,
                             struct arena *arena, struct kp_describe_mirrors_response *out);

#endif
