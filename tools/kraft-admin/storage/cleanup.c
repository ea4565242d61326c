// SPDX-License-Identifier: Apache-2.0
// kraft-admin cleanup pause and cleanup resume: one dynamic config of all brokers.
#include "tools/kraft-admin/session/admin.h"

#include "core/config/cleanup_pause.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/impact_facts.h"

static int set_paused(struct admin *a, bool paused)
{
    static const struct view view = {.line = "retention and compaction {paused?are paused:run again}"};
    static const struct view preview = {.line =
                                            "retention and compaction would {paused?be paused:run again}"};
    struct kp_incremental_alter_configs_request_alterable_config config = {
        .name = SLICE_LIT(CLEANUP_PAUSED_KEY),
        .config_operation = paused ? CONFIGS_OP_SET : CONFIGS_OP_DELETE,
        .value = slice_str(paused ? "true" : NULL)};
    struct kp_incremental_alter_configs_request_alter_configs_resource changes = {
        .resource_type = CONFIG_RESOURCE_BROKER,
        .resource_name = SLICE_LIT(""),
        .configs = &config,
        .configs_count = 1};
    bool dry_run = args_flag(&a->args, "dry-run");
    int status = paused ? ADMIN_OK : configs_assess(a, &changes);
    if (status == ADMIN_OK && !impact_report_confirm(a))
        return admin_refused(a, "cleanup stays paused");
    if (status == ADMIN_OK && (paused || !dry_run))
        status = configs_send(a, &changes, dry_run);
    if (status != ADMIN_OK)
        return status;
    return admin_print(a, impact_report_attach(a, json_pack("{s:b}", "paused", paused)),
                       dry_run ? &preview : &view);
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
      .flags = ADMIN_CHANGES,
      .purpose = "suspend retention and compaction on all brokers",
      .details = "The disks fill up meanwhile, and 'kraft-admin health' fails.",
      .example = "kraft-admin cleanup pause"},
     cleanup_pause},
    {{.name = "cleanup resume",
      .flags = ADMIN_CHANGES,
      .purpose = "let retention and compaction run again, as after a restore",
      .details = "Records are deleted by the configs that the topics have now, so look at --dry-run first.",
      .example = "kraft-admin cleanup resume"},
     cleanup_resume},
    {.run = NULL},
};
