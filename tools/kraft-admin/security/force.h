// SPDX-License-Identifier: Apache-2.0
// The option --force of the commands that change credentials, ACLs and configs.
#ifndef KRAFT_TOOLS_ADMIN_FORCE_H
#define KRAFT_TOOLS_ADMIN_FORCE_H

#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/admin.h"

#define FORCE_OPTION                                                                                         \
    {                                                                                                        \
        "force", NULL, "go ahead even if it locks out the nodes, or you"                                     \
    }

static inline void force_if_asked(struct admin *a, struct kp_unknown_tags *tags)
{
    if (args_flag(&a->args, "force"))
        kp_tag_add_flag(tags, KP_TAG_FORCE, &a->arena);
}

#endif
