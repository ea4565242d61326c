// SPDX-License-Identifier: Apache-2.0
// Chooses between the directory store and S3, and gives the store a clock.
#include "net/store_open.h"

#include <sys/random.h>

#include "net/http_session.h"
#include "net/s3/s3_store.h"
#include "storage/store/directory_store.h"
#include "storage/store/store_impl.h"
#include "storage/vfs.h"

static struct object_store *open_directory(const struct store_config *c, node_id owner, struct arena *arena)
{
    uint64_t nonce = http_clock();
    (void)!getrandom(&nonce, sizeof nonce, 0);
    const char *root = c->prefix ? arena_printf(arena, "%s/%s", c->root, c->prefix) : c->root;
    return directory_store_open(vfs_posix(), root, owner, nonce);
}

int store_open(const struct config_values *values, node_id owner, struct object_store **out,
               struct errmsg *msg)
{
    struct arena arena;
    arena_init(&arena);
    struct store_config config;
    int err = store_config_read(values, &arena, &config, msg);
    if (err == 0 && config.kind == STORE_KIND_NONE)
        err = err_set(msg, ERR_NOTFOUND, "%s", config.why_none);
    if (err == 0) {
        *out = config.kind == STORE_KIND_S3 ? s3_store_open(&config, &arena)
                                            : open_directory(&config, owner, &arena);
        (*out)->clock = http_clock;
    }
    arena_fini(&arena);
    return err;
}
