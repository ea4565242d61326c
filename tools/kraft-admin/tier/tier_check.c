// SPDX-License-Identifier: Apache-2.0
// kraft-admin tier check: tries the object store of a broker's configuration. It needs no cluster.
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "core/base/unit_text.h"
#include "core/config/server_config.h"
#include "core/config/store_config.h"
#include "net/s3/s3_store.h"
#include "net/store_open.h"
#include "storage/tier/store_check.h"
#include "tools/cli/load_config.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/session/dry_run.h"

struct progress {
    json_t *steps;
    int64_t step_began_ms;
};

static int read_settings(struct admin *a, struct config_values *values)
{
    const char *file = args_value(&a->args, "config"), *override;
    int err = file ? load_properties(file, values, &a->err) : 0;
    if (args_flag(&a->args, "timeout"))
        config_values_set(values, SLICE_LIT("kraft.store.timeout.ms"),
                          slice_str(arena_printf(&a->arena, "%d", a->timeout_ms)), CONFIG_FROM_OVERRIDE, 0);
    for (int next = 0; err == 0 && (override = args_each(&a->args, "override", &next));)
        err = config_values_add_override(values, override, &a->err);
    config_values_add_environment(values, environ);
    return err != 0 ? err : config_providers_resolve(values, &a->err);
}

static void warn_cb(void *data, const char *text)
{
    (void)admin_refused(data, "warning: %s", text);
}

static int open_store(struct admin *a, struct object_store **out)
{
    struct config_values values;
    config_values_init(&values);
    int err = read_settings(a, &values);
    if (err == 0) {
        server_config_warn_of_store(&values, &(struct config_warn){.warn = warn_cb, .data = a});
        err = store_open(&values, STORE_OWNER_TOOL, out, &a->err);
    }
    if (err == 0 && s3_store_ignored(*out))
        warn_cb(a, s3_store_ignored(*out));
    if (err == 0 && args_flag(&a->args, "config") && !store_config_is_enabled(&values))
        (void)admin_refused(
            a, "warning: a broker uses the store only with remote.log.storage.system.enable=true");
    config_values_fini(&values);
    if (err == ERR_NOTFOUND && !args_flag(&a->args, "config"))
        return admin_usage(a, "%s, or name a broker's properties file with --config", a->err.text);
    return err == 0 ? ADMIN_OK : admin_usage(a, "%s", a->err.text);
}

static void step_cb(void *data, const char *step, const char *problem)
{
    struct progress *p = data;
    int64_t now_ms = kclient_now_ms();
    json_array_append_new(p->steps, json_pack("{s:s, s:b, s:I, s:o}", "step", step, "passed", !problem, "ms",
                                              (json_int_t)(now_ms - p->step_began_ms), "problem",
                                              admin_text(slice_str(problem))));
    p->step_began_ms = now_ms;
}

static int tier_check(struct admin *a)
{
    static const struct view view = {
        .line = "{location} ({access}) {usable?is usable:is not usable}",
        .rows = "steps",
        .columns = {{"STEP", "{step}"}, {"RESULT", "{passed?ok:FAILED}"}, {"MS", "{ms}"}}};
    struct object_store *store;
    int status = open_store(a, &store);
    if (status != ADMIN_OK)
        return status;
    if (admin_is_dry(a)) {
        status = dry_run_would(a, "write, read, list and delete objects below kraft-check/ in %s",
                               store_location(store));
        store_close(store);
        return status;
    }
    uint64_t nonce = (uint64_t)kclient_now_ns();
    (void)!getrandom(&nonce, sizeof nonce, 0);
    struct progress progress = {json_array(), kclient_now_ms()};
    bool usable = store_check(store, nonce, step_cb, &progress);
    const char *access = s3_store_description(store);
    json_t *report = json_pack(
        "{s:o, s:o, s:b, s:O}", "location", admin_text(slice_str(store_location(store))), "access",
        admin_text(slice_str(access ? access : "a directory")), "usable", usable, "steps", progress.steps);
    long long minutes = s3_store_clock_offset(store) / 60;
    if (minutes != 0)
        (void)admin_refused(a, "warning: this machine's clock is %s %s the store's",
                            units_count(llabs(minutes), "minute").text, minutes > 0 ? "behind" : "ahead of");
    store_close(store);
    (void)admin_print(a, report, &view);
    status = admin_flush(a);
    for (size_t i = 0; i < json_array_size(progress.steps); i++) {
        const json_t *step = json_array_get(progress.steps, i);
        const char *problem = json_string_value(json_object_get(step, "problem"));
        if (problem)
            status =
                admin_refused(a, "cannot %s: %s", json_string_value(json_object_get(step, "step")), problem);
    }
    json_decref(progress.steps);
    return status;
}

static const struct args_option options[] = {
    {"config", "FILE", "a broker's properties; KAFKA_ and KRAFT_ variables apply as in the broker"},
    {"override", "KEY=VALUE", "replaces a key of the file; repeatable"},
    {0},
};

const struct admin_verb tier_check_verbs[] = {
    {{.name = "tier check",
      .positional = "[CONFIG]",
      .purpose = "test the bucket or directory of tiered storage and name any fault",
      .options = options,
      .flags = ADMIN_CHANGES | ADMIN_TABLES | ADMIN_OFFLINE,
      .details =
          "Writes, reads, lists and deletes 2 MiB below kraft-check/. It contacts no broker, so run it "
          "on a broker's machine and as its user. Exits with 1 if a step fails.",
      .example = "kraft-admin tier check /etc/kraft/server.properties"},
     tier_check},
    {.run = NULL},
};
