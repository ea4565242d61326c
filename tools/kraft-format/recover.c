// SPDX-License-Identifier: Apache-2.0
// The commands recover and restore: found a new quorum on this controller, from the best copy or a backup.
//
// Everything is compared and checked first. Then the running brokers are fenced against the old controllers,
// and last the local metadata log is replaced in one atomic step. After a crash the command is run again.
#include <stdio.h>
#include <stdlib.h>

#include "core/base/hmap.h"
#include "core/base/shell_word.h"
#include "core/base/unit_text.h"
#include "core/recovery/founding.h"
#include "tools/kraft-format/survey.h"

#define DROPPED_TOPICS_SHOWN 50

struct recovery {
    struct args *args;                   // command line
    struct local_node *local;            // the controller that founds the quorum
    struct survey survey;                // what was compared
    bool restore;                        // which command
    struct surveyed *source;             // whose metadata is used
    const struct metadata_copy **copies; // of the survey
    size_t copies_count;                 // of them
    node_id *without;                    // --without
    size_t without_count;                // of them
    node_id wanted_source;               // --source; -1 none
    bool brokers_missing;                // a broker is among the nodes that it goes without
};

// ---- the command line -----------------------------------------------------------------------------------
static int read_without(struct recovery *r)
{
    r->without = arena_alloc(&r->survey.arena, SURVEY_NODES_MAX * sizeof *r->without);
    int next = 0;
    for (const char *list; (list = args_each(r->args, "without", &next)) != NULL;) {
        for (const char *at = list; *(at += strspn(at, ", "));) {
            char *end = NULL;
            long long id = strtoll(at, &end, 10);
            if (end == at || (*end && *end != ',' && *end != ' ') || id < 0 || id > INT32_MAX ||
                r->without_count == SURVEY_NODES_MAX)
                return args_usage(r->args, "--without takes node ids separated by commas, not %s", list);
            r->without[r->without_count++] = (node_id)id;
            at = end;
        }
    }
    return FORMAT_OK;
}

static int read_options(struct recovery *r)
{
    int64_t source = -1;
    if (!r->restore && !args_number(r->args, "source", 0, INT32_MAX, -1, &source))
        return args_usage(r->args, "%s", r->args->error);
    r->wanted_source = (node_id)source;
    if (r->restore && !args_value(r->args, "backup"))
        return args_usage(r->args, "--backup PATH is missing");
    return read_without(r);
}

static int check_config(const struct recovery *r, struct errmsg *msg)
{
    const struct server_config *c = r->local->config;
    if (!c->is_controller)
        return err_set(msg, ERR_INVALID, "node %d is not a controller: run this on the one that is to lead",
                       c->id);
    if (c->controller_advertised->port == 0 || c->controller_advertised->host.len == 0)
        return err_set(msg, ERR_INVALID, "the controller listener needs a fixed port and a host name");
    if (r->restore && c->recovery_wait_ms == 0)
        return err_set(
            msg, ERR_INVALID,
            "a restore chooses leaders by their logs: kraft.election.recovery.wait.ms must not be 0");
    return 0;
}

// ---- comparing ------------------------------------------------------------------------------------------
static int collect(struct recovery *r, struct errmsg *msg)
{
    struct survey *s = &r->survey;
    struct surveyed *node = NULL;
    s->with_logs = r->restore;
    int err = r->local->running ? 0 : survey_read_local(s, msg), next = 0;
    if (err == 0 && r->restore)
        err = survey_read_path(s, args_value(r->args, "backup"), true, &r->source, msg);
    for (const char *path; err == 0 && (path = args_each(r->args, "from", &next)) != NULL;)
        err = survey_read_path(s, path, false, &node, msg);
    err = err ? err : survey_ask_network(s, msg);
    r->copies = arena_alloc(&s->arena, (s->count + 1) * sizeof(const struct metadata_copy *));
    r->copies_count = 0;
    for (size_t i = 0; i < s->count; i++)
        if (s->nodes[i].copy)
            r->copies[r->copies_count++] = s->nodes[i].copy;
    return err;
}

static void choose_source(struct recovery *r)
{
    const struct metadata_copy **eligible =
        arena_alloc(&r->survey.arena, (r->copies_count + 1) * sizeof(const struct metadata_copy *));
    size_t count = 0;
    for (size_t i = 0; i < r->copies_count; i++)
        if (r->wanted_source < 0 || r->copies[i]->header.node_id == r->wanted_source)
            eligible[count++] = r->copies[i];
    const struct metadata_copy *best = founding_best(eligible, count);
    for (size_t i = 0; best && i < r->survey.count; i++)
        if (r->survey.nodes[i].copy == best)
            r->source = &r->survey.nodes[i];
}

static int check_source(const struct recovery *r, struct errmsg *msg)
{
    if (!r->source && r->wanted_source >= 0)
        return err_set(msg, ERR_NOTFOUND, "no metadata of node %d was read", r->wanted_source);
    if (!r->source)
        return err_set(
            msg, ERR_NOTFOUND,
            "no copy of the metadata was found. Name running brokers with --bootstrap-server and stopped "
            "nodes with --from. If no node has a copy, use 'kraft-format restore'");
    if (!r->survey.cluster_id)
        return err_set(msg, ERR_INVALID, "no copy names its cluster: add --cluster-id");
    return 0;
}

// A broker names its controller until a request to it fails, so also for a while after the controller's end.
// True if some node names an active controller, but no controller says so of itself.
static bool may_notice_loss(const struct survey *s)
{
    bool is_named = false;
    for (const struct surveyed *n = s->nodes; n < s->nodes + s->count; n++) {
        if (!n->host || !n->copy || n->copy->header.active_controller < 0)
            continue;
        if (n->copy->header.active_controller == n->id)
            return false;
        is_named = true;
    }
    return is_named;
}

static int check_quorum_is_gone(const struct recovery *r, struct errmsg *msg)
{
    for (const struct surveyed *n = r->survey.nodes; n < r->survey.nodes + r->survey.count; n++) {
        if (!n->host || !n->copy)
            continue;
        if (n->copy->header.active_controller >= 0)
            return err_set(
                msg, ERR_STATE,
                "node %d says that controller %d is active. To add this node to a recovered quorum, run "
                "'kraft-format rejoin'. To replace that quorum, stop its controllers first",
                n->id, n->copy->header.active_controller);
        if (r->restore && n->copy->header.serving)
            return err_set(
                msg, ERR_STATE,
                "broker %d is serving clients, so it has metadata: use 'kraft-format recover'. To go "
                "back to the backup anyway, restart the brokers first",
                n->id);
    }
    return 0;
}

static int check_other_copies(const struct recovery *r, struct errmsg *msg)
{
    const struct metadata_copy *source = r->source->copy;
    if (r->wanted_source >= 0 || (r->restore && args_flag(r->args, "ignore-newer")))
        return 0;
    for (size_t i = 0; i < r->copies_count; i++) {
        const struct metadata_copy *other = r->copies[i];
        struct errmsg why;
        if (r->restore && history_is_ahead(metadata_copy_position(other), metadata_copy_position(source)))
            return err_set(
                msg, ERR_STATE,
                "node %d has newer metadata than the backup: use 'kraft-format recover', or give it "
                "up with --ignore-newer",
                other->header.node_id);
        if (r->restore || !founding_conflicts(source, other, &why))
            continue;
        if (other == source || other->header.end_offset == 0 || other->header.older_than_logs)
            return err_set(
                msg, ERR_STATE,
                "every copy is older than the logs of broker %d: %.150s. Use 'kraft-format restore', "
                "which also takes a metadata log as its --backup",
                other->header.node_id, why.text);
        return err_set(
            msg, ERR_STATE,
            "the copy of node %d reaches furthest, but broker %d disagrees: %.200s. If the broker is merely "
            "behind, for example it missed a deletion, use --source %d. If the controllers lost changes, use "
            "--source %d. With --dry-run, each lists the topics that it drops",
            r->source->id, other->header.node_id, why.text, r->source->id, other->header.node_id);
    }
    return 0;
}

static bool was_compared(const struct recovery *r, node_id id, bool is_broker)
{
    for (size_t i = 0; i < r->copies_count; i++)
        if (r->copies[i]->header.node_id == id &&
            (!r->restore || !is_broker || r->copies[i]->header.logs_listed))
            return true;
    return false;
}

// A node that only an outdated copy names has left the cluster.
static bool is_member(const struct recovery *r, node_id id)
{
    const struct server_config *c = r->local->config;
    const struct image *image = r->source->copy->image;
    bool member = r->restore || image_broker(image, id) || image_controller(image, id);
    for (uint32_t i = 0; i < c->voters_count; i++)
        member = member || c->voters[i].id == id;
    return member;
}

// No copy names the broker at such an address, so --without cannot.
static int check_named_brokers(const struct recovery *r, struct errmsg *msg)
{
    for (const struct surveyed *n = r->survey.nodes; n < r->survey.nodes + r->survey.count; n++)
        if (n->named && !n->copy)
            return err_set(msg, ERR_STATE,
                           "%s was not compared, and what only that broker holds would be lost. To go on "
                           "without it, leave it out of --bootstrap-server",
                           n->where);
    return 0;
}

static int check_consent(struct recovery *r, struct errmsg *msg)
{
    struct strbuf ids;
    strbuf_init(&ids);
    bool lacking = false;
    for (const struct surveyed *n = r->survey.nodes; n < r->survey.nodes + r->survey.count; n++) {
        if (n->id < 0 || was_compared(r, n->id, n->is_broker) || !is_member(r, n->id))
            continue;
        bool given = false;
        for (size_t i = 0; i < r->without_count; i++)
            given = given || r->without[i] == n->id;
        lacking = lacking || !given;
        r->brokers_missing = r->brokers_missing || n->is_broker;
        strbuf_printf(&ids, "%s%d", ids.len ? "," : "", n->id);
    }
    if (lacking)
        (void)err_set(
            msg, ERR_STATE,
            "some nodes were not compared, and what only they hold would be lost. Start them, or pass "
            "--from with a file of 'kraft-format export'. To go on without them, add --without %s",
            strbuf_text(&ids));
    strbuf_fini(&ids);
    return lacking ? ERR_STATE : 0;
}

// ---- founding -------------------------------------------------------------------------------------------
static int set_voter(const struct recovery *r, struct quorum_voter *v, node_id id, struct slice host,
                     uint16_t port, struct errmsg *msg)
{
    struct quorum_endpoint *e = &v->endpoints[0];
    const char *listener = r->local->config->controller_listener_names[0];
    *v = (struct quorum_voter){.id = id, .endpoints_count = 1};
    if (host.len >= sizeof e->host || strlen(listener) >= sizeof e->name)
        return err_set(msg, ERR_INVALID, "the host or listener name of voter %d is too long", id);
    memcpy(e->host, host.data, host.len);
    memcpy(e->name, listener, strlen(listener));
    e->port = port;
    return 0;
}

// A dynamic quorum begins with this node alone. A static one has the configured voters.
static int choose_voters(struct recovery *r, struct raft_founding *f, struct errmsg *msg)
{
    const struct server_config *c = r->local->config;
    f->dynamic = c->voters_count == 0 || r->source->copy->header.dynamic;
    f->voters_count = f->dynamic ? 1 : c->voters_count;
    struct quorum_voter *voters = arena_alloc(&r->survey.arena, f->voters_count * sizeof *voters);
    f->voters = voters;
    int err = 0;
    for (uint32_t i = 0; !f->dynamic && err == 0 && i < c->voters_count; i++)
        err = set_voter(r, &voters[i], c->voters[i].id, c->voters[i].host, c->voters[i].port, msg);
    if (!f->dynamic)
        return err;
    err = set_voter(r, voters, c->id, c->controller_advertised->host, c->controller_advertised->port, msg);
    voters->directory_id = r->local->directory_id;
    voters->kraft_version_max = 1;
    return err;
}

static void note_dropped_topics(const struct recovery *r, const struct image *kept, struct strbuf *notes)
{
    struct hmap noted;
    size_t count = 0;
    hmap_init(&noted, HMAP_UUID);
    for (size_t i = 0; i < r->copies_count; i++) {
        for (const struct image_topic *t = NULL; (t = image_topic_next(r->copies[i]->image, t)) != NULL;) {
            if (image_topic(kept, topic_id(t)) || r->copies[i] == r->source->copy ||
                hmap_get_uuid(&noted, topic_id(t)))
                continue;
            (void)hmap_put_uuid(&noted, topic_id(t), &noted);
            if (++count <= DROPPED_TOPICS_SHOWN)
                strbuf_printf(notes,
                              SLICE_FMT ": dropped; node %d has this topic, but the chosen copy does not\n",
                              SLICE_ARG(topic_name(t)), r->copies[i]->header.node_id);
        }
    }
    if (count > DROPPED_TOPICS_SHOWN)
        strbuf_printf(notes, "%s %s dropped\n",
                      units_count((int64_t)(count - DROPPED_TOPICS_SHOWN), "more topic").text,
                      count == DROPPED_TOPICS_SHOWN + 1 ? "is" : "are");
    hmap_fini(&noted);
}

static void print_plan(const struct recovery *r, const struct raft_founding *f, const struct strbuf *notes)
{
    printf("%s%s", strbuf_text(notes), notes->len ? "\n" : "");
    printf("Cluster %s, from %s: %s with %s.\n", f->cluster_id, r->source->where,
           units_count((int64_t)image_topic_count(f->image), "topic").text,
           units_count((int64_t)image_partition_count(f->image), "partition").text);
    printf("The new quorum is %s and begins in term %d at offset %lld. Voters:",
           f->dynamic ? "dynamic" : "static", f->term, (long long)f->end_offset);
    for (uint32_t i = 0; i < f->voters_count; i++)
        printf(" %d", f->voters[i].id);
    printf("\n");
}

static void print_next_steps(const struct recovery *r, const struct raft_founding *f)
{
    printf("Done. Start this controller: kraft-server %s\n", SHELL_WORD(r->local->options.config_path));
    if (f->dynamic || f->voters_count > 1)
        printf("Then, on each other controller: kraft-format rejoin --config FILE\n");
    if (!f->dynamic && f->voters_count > 1)
        printf("The quorum becomes active once %u of its %u voters run.\n", f->voters_count / 2 + 1,
               f->voters_count);
    if (r->restore)
        printf("Start all brokers. A partition gets its leader once all its replicas are back.\n");
}

static int found(struct recovery *r, struct errmsg *msg)
{
    struct strbuf notes;
    strbuf_init(&notes);
    struct founding plan = {.copies = r->copies,
                            .count = r->copies_count,
                            .source = r->source->copy,
                            .brokers_missing = r->brokers_missing,
                            .restore = r->restore,
                            .notes = &notes};
    struct raft_founding f = {.cluster_id = r->survey.cluster_id};
    struct image *image = NULL;
    int err = founding_generation(r->copies, r->copies_count, &plan.generation, msg);
    err = err ? err : choose_voters(r, &f, msg);
    err = err ? err : founding_image(&plan, &image, msg);
    if (err == 0) {
        f.image = image;
        f.end_offset = image_offset(image) + 1;
        f.term = plan.generation;
        note_dropped_topics(r, image, &notes);
        print_plan(r, &f, &notes);
        if (founding_pauses_cleanup(&plan))
            printf("Configs may have changed since this copy, so retention and compaction will be paused.\n"
                   "Check the configs, then run: kraft-admin cleanup resume\n");
        if (r->brokers_missing && !r->restore)
            printf("If a broker that was left out can return, start it before you resume the cleanup or trim "
                   "a topic.\n"
                   "Once a leader's log starts beyond that broker's, nothing reports the records that only "
                   "it had.\n");
    }
    if (err == 0 && args_flag(r->args, "dry-run")) {
        printf("This was a dry run; nothing was changed.\n");
    } else if (err == 0) {
        err = local_node_prepare(r->local, msg);
        err = err ? err : survey_fence_brokers(&r->survey, f.term, msg);
        err = err ? err : local_node_found(r->local, &f, msg);
        if (err == 0)
            print_next_steps(r, &f);
    }
    image_unref(image);
    strbuf_fini(&notes);
    return err;
}

static int recover(struct recovery *r, struct errmsg *msg)
{
    int err = check_config(r, msg);
    if (err)
        return err;
    do
        err = collect(r, msg);
    while (err == 0 && may_notice_loss(&r->survey) &&
           survey_try_again(&r->survey, "the brokers to notice that their controller is gone"));
    if (err)
        return err;
    if (!r->restore)
        choose_source(r);
    survey_print(&r->survey, r->source);
    err = check_quorum_is_gone(r, msg);
    err = err ? err : check_source(r, msg);
    err = err ? err : check_other_copies(r, msg);
    err = err ? err : check_named_brokers(r, msg);
    err = err ? err : check_consent(r, msg);
    return err ? err : found(r, msg);
}

static int run(struct args *args, bool restore)
{
    struct recovery r = {.args = args, .restore = restore};
    struct errmsg msg = {""};
    int status = local_node_open(args, args_flag(args, "dry-run"), &r.local);
    if (status != FORMAT_OK)
        return status;
    status = survey_open(&r.survey, r.local, args);
    status = status ? status : read_options(&r);
    status = status ? status : local_node_exit(recover(&r, &msg), &msg);
    survey_close(&r.survey);
    local_node_close(r.local);
    return status;
}

static int run_recover(struct args *args)
{
    return run(args, false);
}

static int run_restore(struct args *args)
{
    return run(args, true);
}

static const struct args_option recover_options[] = {
    SURVEY_OPTIONS,
    {"from", "PATH", "a stopped node's directory, or its file from 'kraft-format export'; repeatable"},
    {"without", "IDS", "go on although these nodes cannot be compared; repeatable"},
    {"source", "ID", "use this node's copy, where the copies disagree"},
    {0},
};

static const struct args_option restore_options[] = {
    {"backup", "PATH", "a file of 'kraft-admin quorum backup', a snapshot, or a metadata log (required)"},
    SURVEY_OPTIONS,
    {"from", "FILE", "a stopped broker's file from 'kraft-format export'; repeatable"},
    {"without", "IDS", "go on although these nodes cannot be compared; repeatable"},
    {"ignore-newer", NULL, "use the backup although a node has newer metadata"},
    {0},
};

const struct format_command format_recover_command = {
    .args = {.name = "recover",
             .purpose = "rebuild a lost quorum from the best copy of the metadata on any node",
             .options = recover_options,
             .example = "kraft-format recover -c controller.properties -b broker1:9092 --dry-run\n"
                        "kraft-format recover -c controller.properties -b broker1:9092 --without 2,3",
             .details =
                 "Run it on one stopped controller, whose disk may be empty, and leave the brokers running."},
    .run = run_recover};

const struct format_command format_restore_command = {
    .args =
        {.name = "restore",
         .purpose = "rebuild a lost quorum from a backup and the logs on the brokers' disks",
         .options = restore_options,
         .example = "kraft-format restore -c controller.properties --backup metadata.backup --dry-run",
         .details =
             "The last resort, when no node has the metadata any more; try 'recover' first. Run it on one "
             "stopped controller while the brokers wait for a quorum."},
    .run = run_restore};
