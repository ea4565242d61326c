// SPDX-License-Identifier: Apache-2.0
// kraft-admin migrate check: whether an Apache Kafka cluster can move to Kraft, and how.
#include "tools/kraft-admin/controllers/migrate.h"

#include "core/base/mem.h"
#include "core/metadata/metadata_version.h"

#define TEXT_COLUMNS 100

static json_t *nodes_json(const struct migrate_cluster *c)
{
    json_t *rows = json_array();
    for (const struct migrate_node *n = c->nodes; n < c->nodes + c->count; n++) {
        json_t *roles = json_array();
        if (n->broker)
            json_array_append_new(roles, json_string("broker"));
        if (n->voter || !n->broker)
            json_array_append_new(roles, json_string("controller"));
        const char *software = n->kraft ? "kraft" : n->release || n->config_read ? "kafka" : NULL;
        json_array_append_new(rows, json_pack("{s:i, s:o, s:s?, s:s?, s:b}", "node", n->id, "roles", roles,
                                              "software", software, "release", n->release,
                                              "active_controller", n->id == c->leader));
    }
    return rows;
}

static json_t *findings_json(const struct findings *f)
{
    json_t *rows = json_array();
    for (enum finding_severity severity = 0; severity < FINDING_SEVERITIES; severity++) {
        for (unsigned i = 0; i < f->count; i++) {
            const struct finding *item = f->items[i];
            if (item->kind->severity != severity)
                continue;
            json_t *subjects = json_array();
            for (unsigned k = 0; k < item->count && k < FINDING_SUBJECTS_MAX; k++)
                json_array_append_new(subjects, admin_text(slice_str(item->subjects[k])));
            json_array_append_new(rows, json_pack("{s:s, s:s, s:o, s:s?, s:o, s:I}", "severity",
                                                  finding_severity_name(severity), "code", item->kind->code,
                                                  "problem", admin_text(slice_str(item->problem)), "remedy",
                                                  item->kind->remedy, "subjects", subjects, "count",
                                                  (json_int_t)item->count));
        }
    }
    return rows;
}

static void print_step(size_t number, const char *text)
{
    int indent = printf("%2zu.", number), column = indent;
    while (*text) {
        int word = (int)strcspn(text, " ");
        if (column + 1 + word > TEXT_COLUMNS)
            column = printf("\n%*s", indent, "") - 1;
        column += printf(" %.*s", word, text);
        text += word + (text[word] == ' ');
    }
    putchar('\n');
}

static void print_text(const struct migrate_cluster *c, json_t *answer)
{
    static const struct view view = {.line = "Cluster {cluster_id}: layout {layout}, quorum {quorum|none}, "
                                             "metadata.version {metadata_version|none}",
                                     .rows = "nodes",
                                     .columns = {{"NODE", "{node}"},
                                                 {"ROLES", "{roles}"},
                                                 {"SOFTWARE", "{software|?} {release}"},
                                                 {"ACTIVE", "{active_controller?yes:-}"}}};
    view_print(&view, answer, stdout);
    if (c->findings.count > 0)
        putchar('\n');
    findings_print(&c->findings, stdout);
    json_t *steps = json_object_get(answer, "steps");
    if (json_array_size(steps) > 0)
        puts("\nSteps:");
    for (size_t i = 0; i < json_array_size(steps); i++)
        print_step(i + 1, json_string_value(json_array_get(steps, i)));
    unsigned blockers = c->findings.totals[FINDING_BLOCKER];
    if (blockers > 0)
        printf("\nNot ready: %u blocker%s.\n", blockers, blockers == 1 ? "" : "s");
    else
        puts(json_array_size(steps) > 0 ? "\nThe cluster is ready to move." : "\nAll nodes run Kraft.");
}

static int print_report(struct admin *a, const struct migrate_cluster *c)
{
    bool ready = c->findings.totals[FINDING_BLOCKER] == 0;
    const struct metadata_version *version = metadata_version_of(c->metadata_version);
    const char *quorum = c->leader < 0 ? NULL : c->dynamic ? "dynamic" : "static";
    json_t *answer = json_pack("{s:o, s:b, s:s, s:s?, s:s?, s:o, s:o, s:o}", "cluster_id", admin_text(c->id),
                               "ready", ready, "layout", migrate_layout(c), "quorum", quorum,
                               "metadata_version", version ? version->name : NULL, "nodes", nodes_json(c),
                               "findings", findings_json(&c->findings), "steps", migrate_steps(c));
    if (a->json) {
        (void)admin_print_json(answer);
    } else {
        print_text(c, answer);
        json_decref(answer);
    }
    return ready ? ADMIN_OK : ADMIN_REFUSED;
}

static int migrate_check(struct admin *a)
{
    int next = 0;
    for (const char *address; (address = args_each(&a->args, "controller", &next));) {
        char host[KCLIENT_HOST_BYTES];
        uint16_t port;
        if (!kclient_parse_address(address, strlen(address), host, &port))
            return admin_usage(a, "--controller must be HOST:PORT, not '%s'", address);
    }
    struct migrate_cluster *c = mem_zalloc(sizeof *c);
    findings_init(&c->findings);
    int status = migrate_survey(a, c);
    status = status ? status : print_report(a, c);
    findings_fini(&c->findings);
    mem_free(c);
    return status;
}

static const struct args_option options[] = {
    {"controller", "HOST:PORT",
     "also read the settings of this separate controller, with the same TLS and SASL settings; repeatable"},
    {0},
};

const struct admin_verb migrate_verbs[] = {
    {{.name = "migrate check",
      .flags = ADMIN_TABLES,
      .purpose = "check whether a running Apache Kafka cluster can move to Kraft",
      .options = options,
      .example = "kraft-admin migrate check --bootstrap-server kafka-1:9092",
      .details =
          "Changes nothing. Prints what is in the way and the steps for the cluster's layout. The exit "
          "status is 1 if there is a blocker."},
     migrate_check},
    {.run = NULL},
};
