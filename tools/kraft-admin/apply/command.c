// SPDX-License-Identifier: Apache-2.0
// kraft-admin apply and export: topics, quotas, users and ACLs from and to a YAML file.
#include <errno.h>

#include "core/base/backoff.h"
#include "core/config/check.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/security/acl.h"
#include "tools/cli/named_file.h"
#include "tools/kraft-admin/access/force.h"
#include "tools/kraft-admin/access/trial.h"
#include "tools/kraft-admin/apply/apply.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/topics/min_isr_order.h"

#define FILE_BYTES_MAX ((size_t)16 << 20)
#define SETTLE_MS 5000 // how long the broker may take to show the changes
#define SETTLE_PAUSE_MS 50

static const struct apply_section *const sections[APPLY_SECTIONS] = {&apply_topics, &apply_quotas,
                                                                     &apply_users, &apply_acls};
static const char *const kinds[APPLY_KINDS + 1] = {"topics", "quotas", "users", "acls", "configs", NULL};

struct entries {
    void *items;
    size_t count;
};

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

// ---- reading

static int load(struct apply *p, const char *path, struct node **root)
{
    struct admin *a = p->a;
    bool is_stdin = strcmp(path, "-") == 0;
    const char *slash = strrchr(path, '/');
    p->file = is_stdin ? "standard input" : path;
    p->directory = arena_printf(&a->arena, "%.*s", slash ? (int)(slash + 1 - path) : 0, path);
    FILE *f = named_file_stream(path);
    if (!f)
        return admin_usage(a, "%s: %s", path, strerror(errno));
    struct strbuf text = {0};
    char piece[4096];
    while (!feof(f) && !ferror(f) && text.len <= FILE_BYTES_MAX)
        strbuf_add(&text, piece, fread(piece, 1, sizeof piece, f));
    int error = ferror(f) ? errno : feof(f) ? 0 : EFBIG;
    (void)fclose(f);
    int err = error ? err_set(&a->err, ERR_IO, " %s", strerror(error))
                    : document_read(strbuf_slice(&text), &a->arena, root, &a->err);
    strbuf_fini(&text);
    if (err)
        (void)admin_refused(a, "%s:%s", p->file, a->err.text);
    return err ? ADMIN_USAGE : ADMIN_OK;
}

static bool check_keys(struct apply *p, const struct node *map, const char *const *keys)
{
    struct strbuf known = {0};
    int failures = p->failures;
    for (const char *const *k = keys; *k; k++)
        strbuf_printf(&known, "%s%s", k == keys ? "" : ", ", *k);
    if (map->type != NODE_MAP)
        apply_error(p, map->line, "expected KEY: VALUE, with keys such as %s", known.data);
    for (const struct node *n = map->type == NODE_MAP ? map->first : NULL; n; n = n->next) {
        const char *const *k = keys;
        while (*k && strcmp(*k, n->key) != 0)
            k++;
        if (!*k)
            apply_error(p, n->line, "unknown key '%s'; the keys here are %s", n->key, known.data);
    }
    strbuf_fini(&known);
    return p->failures == failures;
}

// A blank that a template has left must not turn into the default, which for `host` is every host.
static bool check_values(struct apply *p, const struct node *map)
{
    int failures = p->failures;
    for (const struct node *n = map->first; n; n = n->next)
        if (n->type == NODE_NULL && strcmp(n->key, "configs") != 0)
            apply_error(p, n->line, "%s needs a value; leave the key out for the default", n->key);
    return p->failures == failures;
}

static struct entries read_section(struct apply *p, const struct apply_section *s, const struct node *list)
{
    struct entries e = {0};
    if (list->type != NODE_LIST) {
        apply_error(p, list->line, "%s takes a list: start each entry with '- '", s->name);
        return e;
    }
    for (const struct node *n = list->first; n; n = n->next)
        e.count++;
    char *entry = e.items = arena_zalloc(&p->a->arena, e.count * s->entry_size + 1);
    for (const struct node *n = list->first; n; n = n->next, entry += s->entry_size)
        if (check_keys(p, n, s->keys) && check_values(p, n))
            s->read(p, n, entry);
    return e;
}

// A section that is left out is never pruned, so that an empty or cut file deletes nothing.
static void read_file(struct apply *p, const struct node *root, const bool *prune, struct entries *out)
{
    if (root->type != NODE_NULL)
        (void)check_keys(p, root, (const char *[]){"topics", "users", "acls", "quotas", NULL});
    for (int k = 0; k < APPLY_KINDS; k++) {
        const char *name = kinds[k == APPLY_CONFIGS ? APPLY_TOPICS : k];
        const struct node *list = document_get(root, name);
        p->prune[k] = list && (prune[k] || prune[APPLY_KINDS]);
        if (!list && prune[k])
            apply_error(p, 0, "--prune %s needs the section %s in the file; '%s: []' stands for none",
                        kinds[k], name, name);
        if (list && k < APPLY_SECTIONS)
            out[k] = read_section(p, sections[k], list);
    }
}

// ---- changing

static struct apply_step *steps_of(const struct apply *p, size_t *count)
{
    *count = p->steps.len / sizeof(struct apply_step);
    return (struct apply_step *)(void *)p->steps.data;
}

// Requests for users and ACLs have no validate_only, and not every server has trials, so their right is
// checked.
static int check_right_to_alter(struct admin *a)
{
    struct kp_describe_cluster_request q;
    struct kp_describe_cluster_response r;
    kp_describe_cluster_request_init(&q);
    q.include_cluster_authorized_operations = true;
    int rc = admin_call(a, KP_API_DESCRIBE_CLUSTER, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    return r.error_code || r.cluster_authorized_operations & 1 << ACL_ALTER
               ? ADMIN_OK
               : admin_refused(a, "changing users or ACLs needs the operation Alter on the cluster");
}

// Returns the number of steps that a comparison can verify.
static size_t compare(struct apply *p, const struct entries *entries)
{
    for (int k = 0; k < APPLY_SECTIONS && p->status != ADMIN_UNREACHABLE; k++)
        if (entries[k].count > 0 || p->prune[k])
            sections[k]->plan(p, entries[k].items, entries[k].count);
    size_t count, verifiable = 0;
    const struct apply_step *steps = steps_of(p, &count);
    for (size_t i = 0; i < count; i++)
        verifiable += !steps[i].unverifiable;
    return verifiable;
}

static void validate(struct apply *p)
{
    size_t count;
    const struct apply_step *steps = steps_of(p, &count);
    bool checked_right = false;
    for (size_t i = 0; i < count && p->status != ADMIN_UNREACHABLE; i++) {
        apply_locate(p, steps[i].line);
        int status = steps[i].validates || checked_right ? ADMIN_OK : check_right_to_alter(p->a);
        (void)apply_check(p, status ? status : steps[i].send(p->a, steps[i].request, true));
        checked_right |= !steps[i].validates;
    }
    if (p->status != ADMIN_UNREACHABLE)
        (void)apply_check(p, trial_run(p->a));
}

// Stops at the first failure. Returns the number of changes that were made.
static size_t execute(struct apply *p)
{
    size_t count, done = 0;
    const struct apply_step *steps = steps_of(p, &count);
    for (size_t i = 0; i < count; i++) {
        apply_locate(p, steps[i].line);
        if (!apply_check(p, steps[i].send(p->a, steps[i].request, false)))
            break;
        while (done < steps[i].changes)
            json_object_set_new(json_array_get(p->changes, done++), "applied", json_true());
    }
    return done;
}

// A broker learns of a change a moment after the controller has confirmed it. The next command must see it.
static void settle(const struct apply *applied, const struct entries *entries)
{
    struct admin *a = applied->a;
    a->muted = true;
    bool settled = false;
    int64_t end = kclient_now_ms() + SETTLE_MS;
    for (uint32_t tries = 1; !settled; tries++) {
        int64_t pause = (int64_t)backoff_ms(SETTLE_PAUSE_MS, SETTLE_MS, tries);
        struct apply p = *applied;
        p.assesses = false;
        p.changes = json_array();
        strbuf_init(&p.steps);
        settled = compare(&p, entries) == 0 || kclient_now_ms() + pause > end;
        json_decref(p.changes);
        strbuf_fini(&p.steps);
        if (!settled)
            sleep_ms((int)pause);
    }
    a->muted = false;
}

static int carry_out(struct apply *p, const struct entries *entries)
{
    static const struct view view = {
        .columns = {{"ACTION", "{action}"}, {"KIND", "{kind}"}, {"NAME", "{name}"}, {"DETAIL", "{detail}"}}};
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
        done = execute(p);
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
        (void)admin_refused(a, "stopped after %zu of %zu changes; another run makes the rest", done, total);
    return p->status;
}

static int run_apply(struct admin *a)
{
    struct apply p = {.a = a, .assesses = true};
    struct entries entries[APPLY_SECTIONS] = {0};
    struct node *root = NULL;
    bool prune[APPLY_KINDS + 1] = {0};
    if (!read_kinds(a, "prune", APPLY_KINDS, prune))
        return ADMIN_USAGE;
    if (!args_value(&a->args, "file"))
        return admin_usage(a, "name the file, or - for standard input");
    int status = load(&p, args_value(&a->args, "file"), &root);
    if (status != ADMIN_OK)
        return status;
    p.seen = json_object();
    p.changes = json_array();
    read_file(&p, root, prune, entries);
    if (p.status == ADMIN_OK && apply_check(&p, admin_connect(a))) {
        (void)compare(&p, entries);
        apply_order_steps(&p);
        validate(&p);
    }
    if (p.status != ADMIN_OK)
        (void)admin_refused(a, "nothing was changed");
    status = p.status != ADMIN_OK ? p.status : carry_out(&p, entries);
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
            status = sections[k]->export(a, entries);
        if (json_array_size(entries) > 0)
            json_object_set(document, sections[k]->name, entries);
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
    {"file,f", "FILE", "a YAML or JSON file; - for standard input"},
    {"dry-run", NULL, "show and validate the changes without making them"},
    FORCE_OPTION,
    {"prune", "KINDS",
     "also delete what the file does not list: all, or a list of topics, configs, users, acls and quotas"},
    {"yes", NULL, "do not ask at a terminal"},
    {0},
};
static const struct args_option export_options[] = {
    {"only", "KINDS", "a list of topics, users, acls and quotas (default: all)"},
    {0},
};

const struct admin_verb apply_verbs[] = {
    {{.name = "apply",
      .positional = "FILE",
      .refuses_repeats = true,
      .flags = ADMIN_OFFLINE,
      .purpose = "make topics, users, ACLs and quotas match a file",
      .options = apply_options,
      .details = "The file has up to four lists. Entries of topics have the keys name, partitions, "
                 "replicationFactor and configs. Those of users have name, passwordFile or passwordEnv, "
                 "mechanisms and iterations. Those of acls have principal, operations, pattern, permission, "
                 "host, and topic, group, transactionalId or cluster. Those of quotas have limits, and user, "
                 "client or ip. --prune skips lists that the file lacks, and topics that start with __.",
      .example = "kraft-admin apply cluster.yaml --dry-run\n"
                 "kraft-admin apply cluster.yaml --prune configs,acls"},
     run_apply},
    {{.name = "export",
      .purpose = "print topics, users, ACLs and quotas as a file for apply",
      .options = export_options,
      .details = "Passwords and internal topics are left out.",
      .example = "kraft-admin export > cluster.yaml"},
     run_export},
    {.run = NULL},
};
