// SPDX-License-Identifier: Apache-2.0
// The command rejoin: makes a controller an empty member of the recovered quorum.
#include <stdio.h>

#include "tools/kraft-format/survey.h"

#include "core/base/shell_word.h"
#include "core/config/check.h"
#include "core/metadata/image.h"
#include "core/security/sasl_config.h"

// The running node that knows the newest generation; NULL if none knows of a recovery.
static const struct surveyed *find_recovered(const struct survey *s)
{
    const struct surveyed *newest = NULL;
    for (const struct surveyed *n = s->nodes; n < s->nodes + s->count; n++)
        if (n->host && n->copy && n->copy->header.generation > (newest ? newest->copy->header.generation : 0))
            newest = n;
    return newest;
}

// Whether this node's broker will refuse the quorum, by the test that it makes when it starts.
static bool is_left_out(const struct survey *s, const struct surveyed *recovered)
{
    const struct kp_metadata_copy_header *own = &s->nodes[0].copy->header;
    struct history_position applied = {own->applied_epoch, own->applied_end_offset};
    struct image *image = own->is_broker && applied.end > 0 ? survey_fetch_image(s, recovered) : NULL;
    bool left_out = image && !generation_covers(image, applied, NULL);
    image_unref(image);
    return left_out;
}

static int add_credential_cb(const struct image_scram *c, void *data)
{
    record_list_add(data, METADATA_USER_SCRAM_CREDENTIAL, 0)->body.user_scram_credential =
        (struct kp_user_scram_credential_record){.name = c->user,
                                                 .mechanism = c->mechanism,
                                                 .salt = c->salt,
                                                 .stored_key = c->stored_key,
                                                 .server_key = c->server_key,
                                                 .iterations = c->iterations};
    return 0;
}

// The leader must log in to this controller to send it the log, and SCRAM credentials are in that log. An
// empty member would refuse the leader for ever. So it starts with the recovered quorum's credentials, as a
// new controller does with those of --add-scram.
static int copy_credentials(const struct survey *s, const struct surveyed *recovered, struct arena *arena,
                            struct raft_founding *f, struct errmsg *msg)
{
    const struct server_config *c = s->local->config;
    if (!sasl_is_required(c->controller_security))
        return 0;
    struct image *image = survey_fetch_image(s, recovered);
    if (!image) {
        enum sasl_mechanism own;
        struct slice name = config_trim(config_values_get(&c->values, "sasl.mechanism.controller.protocol"));
        if (!sasl_mechanism_find(name, &own) || !sasl_is_scram(own))
            return 0;
        return err_set(msg, ERR_IO,
                       "node %d did not send its metadata, whose SCRAM credentials this controller needs to "
                       "admit the leader. Nothing was changed; run the command again",
                       recovered->id);
    }
    struct record_list records;
    record_list_init(&records, arena);
    (void)image_scram_each(image, add_credential_cb, &records);
    int err = format_encode_records(&records, arena, &f->values, msg);
    f->values_count = records.count;
    image_unref(image);
    return err;
}

static void print_choice(node_id id)
{
    printf("The broker of node %d has acted on metadata that the recovery lacks, so the node will exit "
           "unless you choose.\n"
           "To keep that metadata, stop all controllers and run 'kraft-format recover --source %d'.\n"
           "To keep the topics of both, see 'A broker is ahead of its controller' in "
           "docs/reference/recovery-reference.md.\n",
           id, id);
}

static void print_next_steps(const struct local_node *local, bool dynamic, bool left_out)
{
    const struct server_config *c = local->config;
    if (left_out)
        printf("To give that metadata up, start this node once with: kraft-server %s --override "
               "kraft.metadata.accept.older=true\n",
               SHELL_WORD(local->options.config_path));
    else
        printf("Start this controller: kraft-server %s\n", SHELL_WORD(local->options.config_path));
    if (dynamic && !c->auto_join)
        printf("Then make it a voter: kraft-admin quorum add %d\n", c->id);
}

static int rejoin(struct survey *s, bool dry_run, struct errmsg *msg)
{
    struct local_node *local = s->local;
    if (!local->config->is_controller)
        return err_set(msg, ERR_INVALID,
                       "node %d is not a controller; a broker follows the new quorum by itself",
                       local->config->id);
    s->with_records = false;
    int err;
    do { // the controller on which `recover` ran may be starting
        err = survey_read_local(s, msg);
        err = err ? err : survey_ask_network(s, msg);
    } while (err == 0 && !find_recovered(s) && survey_try_again(s, "a node of the recovered quorum"));
    if (err)
        return err;
    const struct surveyed *own = &s->nodes[0], *recovered = find_recovered(s);
    if (!recovered) {
        survey_print(s, NULL);
        return err_set(msg, ERR_NOTFOUND,
                       "no running node knows of a recovered quorum. Start the controller on which "
                       "'kraft-format recover' ran, or name a broker with --bootstrap-server");
    }
    const struct kp_metadata_copy_header *theirs = &recovered->copy->header;
    // A member must never forget its log or its vote.
    if (own->copy->header.generation >= theirs->generation && local->metadata->state == META_DIR_FORMATTED) {
        printf("Node %d already belongs to the quorum founded in term %d; nothing was changed.\n", own->id,
               own->copy->header.generation);
        return 0;
    }
    if (theirs->dynamic && local->config->voters_count > 0)
        return err_set(msg, ERR_INVALID,
                       "the recovered quorum is dynamic: in this node's configuration, replace "
                       "controller.quorum.voters by controller.quorum.bootstrap.servers");
    printf("Node %d joins the quorum of cluster %s that was founded in term %d, according to node %d.\n",
           own->id, s->cluster_id, theirs->generation, recovered->id);
    bool left_out = is_left_out(s, recovered);
    if (left_out)
        print_choice(own->id);
    if (dry_run) {
        printf("This was a dry run; nothing was changed.\n");
        return 0;
    }
    struct raft_founding f = {
        .term = theirs->generation, .dynamic = theirs->dynamic, .cluster_id = s->cluster_id};
    struct arena arena;
    arena_init(&arena);
    err = copy_credentials(s, recovered, &arena, &f, msg);
    err = err ? err : local_node_prepare(local, msg);
    err = err ? err : local_node_found(local, &f, msg);
    arena_fini(&arena);
    if (err == 0)
        print_next_steps(local, f.dynamic, left_out);
    return err;
}

static int run(struct args *args)
{
    struct local_node *local = NULL;
    struct survey survey;
    struct errmsg msg = {""};
    int status = local_node_open(args, false, &local);
    if (status != FORMAT_OK)
        return status;
    status = survey_open(&survey, local, args);
    status = status ? status : local_node_exit(rejoin(&survey, args_flag(args, "dry-run"), &msg), &msg);
    survey_close(&survey);
    local_node_close(local);
    return status;
}

static const struct args_option options[] = {SURVEY_OPTIONS, {0}};

const struct format_command format_rejoin_command = {
    .args =
        {.name = "rejoin",
         .purpose = "prepare a controller to join a recovered quorum",
         .options = options,
         .example = "kraft-format rejoin -c controller.properties",
         .details =
             "Formats an empty disk, or sets the old metadata log aside. A broker's logs are not touched."},
    .run = run};
