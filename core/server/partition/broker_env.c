// SPDX-License-Identifier: Apache-2.0
// Finds the writers of a log directory.
#include "core/server/partition/broker_env.h"

#include "core/base/assert.h"

struct replica_dir *replica_dir_of(const struct broker_env *env, const struct log_dir *dir)
{
    for (unsigned i = 0; i < env->settings->log_dirs_count; i++) {
        if (env->dirs[i].dir == dir) {
            return &env->dirs[i];
        }
    }
    UNREACHABLE("every log is in one of the broker's directories");
}
