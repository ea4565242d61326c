// SPDX-License-Identifier: Apache-2.0
// kraft-admin apply and export: topics, quotas, users and ACLs from and to YAML files.
#include "core/base/backoff.h"
#include "core/config/check.h"
#include "tools/kraft-admin/security/force.h"
#include "tools/kraft-admin/apply/apply.h"
#include "tools/kraft-admin/apply/sources.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/topics/min_isr_order.h"

#define EXIT_DIFFERS 4 // of --check and --fit brokers
#define SETTLE_MS 5000 // how long the broker may take to show the changes
#define SETTLE_PAUSE_MS 50

static const char *const kinds[APPLY_KINDS + 1] = {"topics", "quotas", "users", "acls", "configs", NULL};

static bool read_kinds(struct admin *a, const char *option, int count, bool *out)
{
    int next = 0;
    for (const char *text; (text = args_each(&a->args, option, &next));) {
        struct slice list = slice_str(text), word;
        while (config_list_next(&list, &word)) {
            int k = 0;
            while (k < count && !text_equal_fold(word, kinds[k]))
                k++;
            if (k == count && !text_equal_fold(word, "all")) {
                (void)admin_usage(a,
                                  "--%s takes all, or a list of topics, %susers, acls and quotas, not '%s'",
                                  option, count > APPLY_CONFIGS ? "configs, " : "", text);
                return false;
            }
            out[k] = true; // all: one past the kinds
        }
    }
    return true;
}

// A section that is left out is never pruned, so that an empty or cut file deletes nothing. Nor is one while
// something was skipped that may declare what would be deleted.
static void choose_pruning(struct apply *p, const bool *asked, const struct sources *read)
{
    struct place skipped = NOWHERE;
    for (int k = 0; k < APPLY_KINDS; k++) {
        int section = k == APPLY_CONFIGS ? APPLY_TOPICS : k;
        bool present = read->entries[section].present;
        p->prune[k] = present && (asked[k] || asked[APPLY_KINDS]);
        bool deletes = p->prune[k] && k != APPLY_CONFIGS;
        if (deletes && read->skipped[k].file)
            skipped = read->skipped[k];
        else if (deletes && read->blank[k].file)
            apply_error(
                p, read->blank[k],
                "--prune could delete what belongs here, because %s has no value; '%s: []' stands for none",
                kinds[k], kinds[k]);
        if (!present && asked[k])
            apply_error(p, NOWHERE, "--prune %s needs the section %s in the file; '%s: []' stands for none",
                        kinds[k], kinds[section], kinds[section]);
    }
    if (skipped.file)
        apply_error(p, skipped,
                    "--prune could delete what is declared here, because it was skipped; remove it, or name "
                    "only the files to apply");
}

// ---- changing

// Returns the number of steps that a comparison can verify.
static size_t compare(struct apply *p, const struct apply_entries *entries)
{
    for (int k = 0; k < APPLY_SECTIONS && p->status != ADMIN_UNREACHABLE; k++)
        if (entries[k].count > 0 || p->prune[k])
            apply_sections[k]->plan(p, entries[k].items.data, entries[k].count);
    size_t count, verifiable = 0;
    const struct apply_step *steps = apply_steps(p, &count);
    for (size_t i = 0; i < count; i++)
        verifiable += !steps[i].unverifiable;
    return verifiable;
}

// A broker learns of a change a moment after the controller has confirmed it. The next command must see it.
static void settle(const struct apply *applied, const struct apply_entries *entries)
{
    bool settled = false;
    int64_t end = kclient_now_ms() + SETTLE_MS;
    for (uint32_t tries = 1; !settled; tries++) {
        int64_t pause = (int64_t)backoff_ms(SETTLE_PAUSE_MS, SETTLE_MS, tries);
        struct apply p = *applied;
        p.assesses = false;
        p.changes = json_array();
        strbuf_init(&p.steps);
        strbuf_init(&p.verb);
        settled = compare(&p, entries) == 0 || kclient_now_ms() + pause > end;
        json_decref(p.changes);
        strbuf_fini(&p.steps);
        apply_locate(&p, NOWHERE);
        strbuf_fini(&p.verb);
        if (!settled)
            sleep_ms((int)pause);
    }
}

static int carry_out(struct apply *p, const struct apply_entries *entries)
{
    static const struct view view = {.columns = {{"ACTION", "{action}"},
                                                 {"KIND", "{kind}"},
                                                 {TABLE_VITAL "NAME", "{name}"},
                                                 {"DETAIL", "{detail}"}}};
    struct admin *a = p->a;
    bool dry_run = args_flag(&a->args, "dry-run");
    size_t total = json_array_size(p->changes), done = 0;
    if (!a->json && total > 0)
        view_print(&view, p->changes, stdout);
    if ((p->pauses_writes && !min_isr_confirm_pause(a)) || !impact_report_confirm(a))
        return admin_refused(a, "nothing was changed");
    if (!a->json)
        impact_report_print(a, stdout);
    if (!dry_run)
        done = apply_execute_steps(p);
    if (done > 0 && done == total)
        settle(p, entries);
    if (a->json)
        (void)admin_print_json(
            impact_report_attach(a, json_pack("{s:O, s:b}", "changes", p->changes, "dry_run", dry_run)));
    else if (total == 0)
        puts("no changes");
    else if (p->status == ADMIN_OK)
        printf("%s %zu change%s\n", dry_run ? "would apply" : "applied", total, total == 1 ? "" : "s");
    if (p->status != ADMIN_OK)
        (void)admin_refused(a, "stopped after %zu of %s; another run makes the rest", done,
                            units_count((int64_t)total, "change").text);
    bool differs = p->puts_off || (total > 0 && args_flag(&a->args, "check"));
    return p->status == ADMIN_OK && differs ? EXIT_DIFFERS : p->status;
}

static int run_apply(struct admin *a)
{
    struct apply p = {.a = a, .assesses = true};
    struct sources read = {0};
    bool prune[APPLY_KINDS + 1] = {0};
    if (!read_kinds(a, "prune", APPLY_KINDS, prune))
        return ADMIN_USAGE;
    if (!args_value(&a->args, "file"))
        return admin_usage(a, "name a file or a folder, or - for standard input");
    if (args_flag(&a->args, "check") && !args_add(&a->args, "dry-run", NULL))
        return admin_usage(a, "too many files; name their folder");
    if (args_value(&a->args, "fit"))
        p.fit = args_is(&a->args, "fit", "dev") ? APPLY_FIT_DEV : APPLY_FIT_BROKERS;
    p.seen = json_object();
    p.password_files = json_object();
    p.changes = json_array();
    sources_read(&p, &read);
    if (p.status == ADMIN_OK)
        choose_pruning(&p, prune, &read);
    if (p.status == ADMIN_OK && apply_check(&p, admin_report(a, admin_connect(a, ADMIN_NEEDED)))) {
        (void)compare(&p, read.entries);
        apply_order_steps(&p);
        apply_validate_steps(&p);
    }
    if (p.status != ADMIN_OK)
        (void)admin_refused(a, "nothing was changed");
    int status = p.status != ADMIN_OK ? p.status : carry_out(&p, read.entries);
    apply_locate(&p, NOWHERE);
    sources_fini(&read);
    strbuf_fini(&p.verb);
    strbuf_fini(&p.places);
    json_decref(p.password_files);
    json_decref(p.seen);
    json_decref(p.changes);
    strbuf_fini(&p.steps);
    return status;
}

// An empty section is left out, so that it is not pruned in another cluster.
static int run_export(struct admin *a)
{
    bool only[APPLY_SECTIONS + 1] = {[APPLY_SECTIONS] = !args_value(&a->args, "only")};
    if (!read_kinds(a, "only", APPLY_SECTIONS, only))
        return ADMIN_USAGE;
    json_t *document = json_object();
    int status = ADMIN_OK;
    for (int k = 0; k < APPLY_SECTIONS && status == ADMIN_OK; k++) {
        json_t *entries = json_array();
        if (only[k] || only[APPLY_SECTIONS])
            status = apply_sections[k]->export(a, entries);
        if (json_array_size(entries) > 0)
            json_object_set(document, apply_sections[k]->name, entries);
        json_decref(entries);
    }
    if (status == ADMIN_OK && a->json)
        return admin_print_json(document);
    if (status == ADMIN_OK && !document_write(document, stdout))
        status = admin_refused(a, "the output cannot be written");
    json_decref(document);
    return status;
}

static const struct args_option apply_options[] = {
    {"file,f", "FILE", "a YAML or JSON file, a folder of them, or - for standard input; repeatable"},
    {"check", NULL, "a dry run that exits with 4 if the cluster differs"},
    {"fit", "dev|brokers",
     "dev: lower replicas to the number of brokers, and skip what a cluster for development lacks; brokers: "
     "leave out what needs more brokers, and then exit with 4"},
    FORCE_OPTION,
    {"prune", "KINDS",
     "also delete what the file does not list: all, or a list of topics, configs, users, acls and quotas; "
     "repeatable"},
    {0},
};
static const struct args_option export_options[] = {
    {"only", "KINDS", "a list of topics, users, acls and quotas; repeatable (default: all)"},
    {0},
};

const struct admin_verb apply_verbs[] = {
    {{.name = "apply",
      .positional = "FILE...",
      .refuses_repeats = true,
      .flags = ADMIN_CHANGES | ADMIN_TABLES | ADMIN_OFFLINE,
      .purpose = "make topics, users, ACLs and quotas match a file",
      .options = apply_options,
      .details = "A document has up to four lists. Entries of topics have the keys name, partitions, "
                 "replicationFactor and configs. Those of users have name, passwordFile or passwordEnv, "
                 "mechanisms and iterations. Those of acls have principal, operations, pattern, permission, "
                 "host, and topic, group, transactionalId or cluster. Those of quotas have limits, and user, "
                 "client or ip. A document can also be a KafkaTopic of Strimzi, or a kustomization that "
                 "lists files. --prune skips lists that all "
                 "files lack, and topics that start with __.",
      .example = "kraft-admin apply cluster.yaml --dry-run\n"
                 "kraft-admin apply cluster.yaml --prune configs,acls\n"
                 "kraft-admin apply kafka/ --check"},
     run_apply},
    {{.name = "export",
      .purpose = "print topics, users, ACLs and quotas as a file that 'apply' reads",
      .options = export_options,
      .details = "Passwords and internal topics are left out.",
      .example = "kraft-admin export > cluster.yaml"},
     run_export},
    {.run = NULL},
};
