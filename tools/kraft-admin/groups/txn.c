// SPDX-License-Identifier: Apache-2.0
// kraft-admin txn: the table of its commands, and those that talk to coordinators only.
#include "tools/kraft-admin/groups/txn.h"

#include "core/protocol/gen/describe_transactions_request.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/group_batch.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/text/units.h"

#define INIT_PRODUCER_ID_VERSION 4
#define END_TXN_VERSION 5 // raises the epoch, so the producer cannot write on

static bool is_open(const char *state)
{
    return strcmp(state, "Ongoing") == 0 || strncmp(state, "Prepare", strlen("Prepare")) == 0;
}

void txn_set_age(json_t *row, int64_t since)
{
    int64_t now = group_wall_ms();
    int64_t ms = since >= 0 && since < now ? now - since : 0;
    json_object_set_new(row, "open_ms", since < 0 ? json_null() : json_integer(ms));
    json_object_set_new(row, "open_for", since < 0 ? json_null() : json_string(units_duration(ms).text));
}

static json_t *document_of(struct group_client *g, const char *id, node_id coordinator, const json_t *t)
{
    const char *state = field_text(t, "transactionState");
    json_t *txn = group_hold(g, json_pack("{s:s, s:s, s:I, s:I, s:i, s:I, s:O?}", "transactional_id", id,
                                          "state", state, "producer_id", field_number(t, "producerId"),
                                          "producer_epoch", field_number(t, "producerEpoch"), "coordinator",
                                          coordinator, "timeout_ms", field_number(t, "transactionTimeoutMs"),
                                          "topics", json_object_get(t, "topics")));
    txn_set_age(txn, is_open(state) ? field_number(t, "transactionStartTimeMs") : -1);
    return txn;
}

static const void *ask_states(struct slice *ids, int32_t count, struct arena *arena)
{
    const struct kp_describe_transactions_request q = {.transactional_ids = ids,
                                                       .transactional_ids_count = count};
    return arena_dup(arena, &q, sizeof q);
}

struct admin_result txn_lookup_all(struct group_client *g, const json_t *ids, json_t **out)
{
    static const struct group_api api = {KP_API_DESCRIBE_TRANSACTIONS, 0, "transactionStates", ask_states,
                                         false};
    struct admin_result all = ADMIN_SUCCESS;
    json_t *found = *out = group_hold(g, json_object());
    for (size_t next = 0; next < json_array_size(ids);) {
        struct group_batch batch = group_batch_next(g, ids, &next);
        (void)admin_result_add(&all, group_batch_call(g, batch, &api));
        for (size_t i = 0; i < batch.count; i++) {
            struct group_entry *e = batch.at[i];
            if (e->status == ADMIN_OK && e->error != KE_NONE && e->error != KE_TRANSACTIONAL_ID_NOT_FOUND) {
                (void)admin_result_add(
                    &all, admin_failure_of_refusal(g->a, slice_str(e->id), e->error, SLICE_NULL));
                e->status = admin_status_unreported(all);
            }
            if (e->status != ADMIN_OK)
                json_object_set_new(found, e->id, json_integer(e->status));
            else if (e->error == KE_NONE)
                json_object_set(found, e->id, document_of(g, e->id, e->coordinator, e->answer));
        }
    }
    return all;
}

int txn_lookup(struct group_client *g, const char *id, json_t **txn)
{
    json_t *r;
    *txn = NULL;
    g->id = id;
    g->coordinator = -1;
    int status = admin_report(g->a, group_call(g, KP_API_DESCRIBE_TRANSACTIONS, 0,
                                               json_pack("{s:[s]}", "transactionalIds", id), &r));
    if (status || group_error(r) == KE_TRANSACTIONAL_ID_NOT_FOUND ||
        (status = admin_report(g->a, group_check(g, r))))
        return status;
    const json_t *t = field_at(r, "transactionStates", 0);
    *txn = document_of(g, id, g->coordinator, t);
    return ADMIN_OK;
}

static void take_listed(node_id broker, const json_t *r, json_t *found)
{
    const json_t *t;
    for (size_t i = 0; (t = field_at(r, "transactionStates", i)); i++)
        json_object_set_new(found, field_text(t, "transactionalId"),
                            json_pack("{s:s, s:s, s:I, s:i}", "transactional_id",
                                      field_text(t, "transactionalId"), "state",
                                      field_text(t, "transactionState"), "producer_id",
                                      field_number(t, "producerId"), "coordinator", broker));
}

struct admin_result txn_find_all(struct group_client *g, json_t **found)
{
    *found = NULL;
    int rc = kclient_refresh(g->a->client, &g->a->err);
    if (rc)
        return admin_failure_of_call(g->a, rc);
    json_t *q = json_pack("{s:[s*]}", "stateFilters", args_value(&g->a->args, "state"));
    return group_list_cluster(g, KP_API_LIST_TRANSACTIONS, 0, q, take_listed, found);
}

static int list(struct group_client *g)
{
    static const char *const states[] = {"Empty",        "Ongoing",        "PrepareCommit",
                                         "PrepareAbort", "CompleteCommit", "CompleteAbort"};
    bool valid = !args_flag(&g->a->args, "state");
    for (size_t i = 0; i < sizeof states / sizeof *states; i++)
        valid |= args_is(&g->a->args, "state", states[i]);
    if (!valid)
        return admin_usage(
            g->a,
            "--state must be Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or CompleteAbort");
    json_t *found;
    int status = admin_report(g->a, txn_find_all(g, &found));
    const struct view view = {.empty = status ? NULL : "no transactional ids",
                              .columns = {{"TRANSACTIONAL ID", "{transactional_id}"},
                                          {"STATE", "{state}"},
                                          {"PRODUCER", "{producer_id}"},
                                          {"COORDINATOR", "{coordinator}"}}};
    (void)admin_print(g->a, json_incref(group_sorted(g, found, "transactional_id")), &view);
    return status;
}

static int lookup_named(struct group_client *g, json_t **txn)
{
    const char *id = admin_need(g->a, "transactional-id");
    int status = id ? txn_lookup(g, id, txn) : ADMIN_USAGE;
    return status || *txn ? status : admin_refused(g->a, "transactional id %s does not exist", id);
}

static int describe(struct group_client *g)
{
    json_t *txn = NULL;
    int status = lookup_named(g, &txn);
    const struct view view = {.line = "{transactional_id}: {state}, open for {open_for|-}, timeout "
                                      "{timeout_ms} ms, producer {producer_id}, "
                                      "epoch {producer_epoch}, coordinator {coordinator}",
                              .rows = field_at(txn, "topics", 0) ? "topics" : NULL,
                              .columns = {{"TOPIC", "{topic}"}, {"PARTITIONS", "{partitions}"}}};
    return status ? status : admin_print(g->a, json_incref(txn), &view);
}

// Takes over the id as a new producer would.
static int abort_open(struct group_client *g)
{
    static const struct view view = {
        .line = "fenced the producer of {transactional_id}; what it had not committed is aborted"};
    static const struct view preview = {.line = "would abort the open transaction of {transactional_id}"};
    json_t *txn = NULL, *r;
    int status = lookup_named(g, &txn);
    if (status)
        return status;
    if (strcmp(field_text(txn, "state"), "Ongoing") != 0)
        return admin_refused(g->a, "%s has no undecided transaction (state %s); nothing was changed", g->id,
                             field_text(txn, "state"));
    if (args_flag(&g->a->args, "dry-run")) {
        txn_preview_abort(g, txn);
        json_t *shown = json_pack("{s:O}", "transactional_id", json_object_get(txn, "transactional_id"));
        return admin_print(g->a, impact_report_attach(g->a, shown), &preview);
    }
    // The next producer sets its own timeout, and no broker's limit refuses this one.
    status = admin_report(
        g->a, group_call(g, KP_API_INIT_PRODUCER_ID, INIT_PRODUCER_ID_VERSION,
                         json_pack("{s:s, s:i}", "transactionalId", g->id, "transactionTimeoutMs", 1), &r));
    if (status || (status = admin_report(g->a, group_check(g, r))))
        return status;
    return admin_print(g->a, json_pack("{s:s}", "transactional_id", g->id), &view);
}

static void ask_to_confirm(void *request, struct arena *arena)
{
    struct kp_describe_transactions_request *q = request;
    kp_tag_add_flag(&q->unknown_tags, KP_TAG_CONFIRM, arena);
}

// Ends the transaction in its producer's name. It can be repeated, and reports how the last one ended.
static int commit_open(struct group_client *g)
{
    static const struct view view = {.line = "the last transaction of {transactional_id} is {outcome}"};
    json_t *txn = NULL, *r;
    g->add_tags = ask_to_confirm; // a deposed coordinator would tell an earlier outcome
    int status = lookup_named(g, &txn);
    g->add_tags = NULL;
    if (status)
        return status;
    const char *state = field_text(txn, "state");
    bool ongoing = strcmp(state, "Ongoing") == 0, committed = ongoing || strstr(state, "Commit");
    if (!committed && !strstr(state, "Abort"))
        return admin_refused(
            g->a, "%s has no transaction, and no record of how its last one ended (state %s)", g->id, state);
    if (ongoing && admin_is_dry(g->a))
        return dry_run_would(g->a, "commit what %s has written so far, whether it is complete or not", g->id);
    if (ongoing &&
        !admin_confirm(g->a, "This commits what %s has written so far, whether it is complete or not.",
                       g->id))
        return ADMIN_REFUSED;
    if (ongoing) {
        json_t *q = json_pack("{s:s, s:I, s:I, s:b}", "transactionalId", g->id, "producerId",
                              field_number(txn, "producer_id"), "producerEpoch",
                              field_number(txn, "producer_epoch"), "committed", true);
        if ((status = admin_report(g->a, group_call(g, KP_API_END_TXN, END_TXN_VERSION, q, &r))) ||
            (status = admin_report(g->a, group_check(g, r))))
            return status;
    }
    status = admin_print(
        g->a,
        json_pack("{s:s, s:s}", "transactional_id", g->id, "outcome", committed ? "committed" : "aborted"),
        &view);
    return committed ? status : ADMIN_REFUSED;
}

// ---- commands

static int run(struct admin *a, int (*command)(struct group_client *g))
{
    struct group_client g;
    int status = admin_report(a, group_open(&g, a));
    g.transactional = true;
    if (status == ADMIN_OK)
        status = command(&g);
    group_close(&g);
    return status;
}

static int run_list(struct admin *a)
{
    return run(a, list);
}

static int run_describe(struct admin *a)
{
    return run(a, describe);
}

static int run_blockers(struct admin *a)
{
    return run(a, txn_blockers);
}

static int run_commit(struct admin *a)
{
    return run(a, commit_open);
}

static int run_abort(struct admin *a)
{
    bool by_id = args_flag(&a->args, "transactional-id");
    if (by_id == args_flag(&a->args, "topic") || by_id == args_flag(&a->args, "producer-id"))
        return admin_usage(a, "give either --transactional-id, or --topic and --producer-id");
    return run(a, by_id ? abort_open : txn_abort_hanging);
}

static const struct args_option list_options[] = {
    {"state", "STATE", "only ids in this state, such as Ongoing"},
    {0},
};
static const struct args_option describe_options[] = {
    {"transactional-id", "ID", "the transactional id (required)"},
    {0},
};
static const struct args_option blockers_options[] = {
    {"topic", "NAME[:P,P]", "a topic, or some of its partitions; repeatable (default: all)"},
    {"older-than", "DURATION", "only transactions that have been open for 30s, 5m, 1h..."},
    {0},
};
static const struct args_option commit_options[] = {
    {"transactional-id", "ID", "the transactional id (required)"},
    {0},
};
static const struct args_option abort_options[] = {
    {"transactional-id", "ID", "abort this id's open transaction and fence its producer"},
    {"topic", "NAME[:P,P]", "where to abort a hanging transaction; repeatable"},
    {"producer-id", "N", "the producer of the hanging transaction, from txn blockers"},
    {0},
};

const struct admin_verb txn_verbs[] = {
    {{.name = "txn list",
      .flags = ADMIN_TABLES,
      .purpose = "list transactional ids",
      .options = list_options,
      .example = "kraft-admin txn list --state Ongoing"},
     run_list},
    {{.name = "txn describe",
      .flags = ADMIN_TABLES,
      .positional = "TRANSACTIONAL-ID",
      .purpose = "show a transaction's state, age and partitions",
      .options = describe_options,
      .example = "kraft-admin txn describe payments-1"},
     run_describe},
    {{.name = "txn blockers",
      .flags = ADMIN_TABLES,
      .positional = "[TOPIC]...",
      .purpose = "show the open transactions that block read_committed consumers",
      .options = blockers_options,
      .example = "kraft-admin txn blockers --older-than 1m",
      .details = "The first row of a partition holds its last stable offset. Hanging means that no "
                 "coordinator will end it."},
     run_blockers},
    {{.name = "txn commit",
      .flags = ADMIN_CHANGES,
      .positional = "TRANSACTIONAL-ID",
      .purpose = "commit the prepared transaction of a producer that has stopped",
      .options = commit_options,
      .example = "kraft-admin txn commit shop-1",
      .details = "It can be repeated. If the transaction was aborted already, it says so and exits with 1."},
     run_commit},
    {{.name = "txn abort",
      .positional = "[TRANSACTIONAL-ID]",
      .purpose = "abort an open or hanging transaction",
      .options = abort_options,
      .example = "kraft-admin txn abort payments-1 --dry-run\nkraft-admin txn abort --topic "
                 "orders:3 --producer-id 4012",
      .flags = ADMIN_CHANGES | ADMIN_DELETES},
     run_abort},
    {.run = NULL},
};
