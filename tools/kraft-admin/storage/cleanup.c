// SPDX-License-Identifier: Apache-2.0
// kraft-admin cleanup pause and cleanup resume: one dynamic config of all brokers.
#include "tools/kraft-admin/session/admin.h"

#include "core/config/tier_config.h"
#include "tools/kraft-admin/topics/configs.h"

static int set_paused(struct admin *a, bool paused)
{
    static const struct view view = {.line = "retention and compaction {paused?are paused:run again}"};
    int status = configs_set(a, CONFIG_RESOURCE_BROKER, "", CLEANUP_PAUSED_KEY, paused ? "true" : NULL);
    return status != ADMIN_OK ? status : admin_print(a, json_pack("{s:b}", "paused", paused), &view);
}

static int cleanup_pause(struct admin *a)
{
    return set_paused(a, true);
}

static int cleanup_resume(struct admin *a)
{
    return set_paused(a, false);
}

const struct admin_verb cleanup_verbs[] = {
    {{.name = "cleanup pause",
      .purpose = "suspend retention and compaction on all brokers",
      .details = "The disks fill up meanwhile, and 'kraft-admin health' fails.",
      .example = "kraft-admin cleanup pause"},
     cleanup_pause},
    {{.name = "cleanup resume",
      .purpose = "let retention and compaction run again, as after a restore",
      .details = "Records are deleted by the configs that the topics have now, so check those first.",
      .example = "kraft-admin cleanup resume"},
     cleanup_resume},
    {.run = NULL},
};
