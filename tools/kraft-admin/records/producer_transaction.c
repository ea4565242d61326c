// SPDX-License-Identifier: Apache-2.0
// Begins and ends a producer's transaction at its coordinator, and explains what a failure has left.
#include "tools/kraft-admin/records/producer_transaction.h"

#include "core/base/shell_word.h"

#define INIT_PRODUCER_ID_VERSION 4
#define ADD_PARTITIONS_VERSION 3
#define END_TXN_VERSION 3

// The request has the producer's identity and one more field.
static struct admin_result call(struct producer_transaction *t, struct admin_patience patience, int api_key,
                                int version, const char *field, json_t *value, json_t **response)
{
    json_t *request = json_pack("{s:s, s:I, s:i, s:o}", "transactionalId", t->client.id, "producerId",
                                (json_int_t)t->producer_id, "producerEpoch", t->producer_epoch, field, value);
    t->client.patience = patience;
    struct admin_result result = group_call(&t->client, api_key, version, request, response);
    return result.failed ? result : group_check(&t->client, *response);
}

// The coordinator grants it once every partition has the marker of the last transaction.
static struct admin_result take_epoch(struct producer_transaction *t, struct admin_patience patience)
{
    json_t *r;
    struct admin_result result = call(t, patience, KP_API_INIT_PRODUCER_ID, INIT_PRODUCER_ID_VERSION,
                                      "transactionTimeoutMs", json_integer(t->timeout_ms), &r);
    t->producer_id = field_number(r, "producerId");
    t->producer_epoch = (int16_t)field_number(r, "producerEpoch");
    return result;
}

int producer_transaction_open(struct producer_transaction *t, struct admin *a, const char *id,
                              int32_t timeout_ms)
{
    *t = (struct producer_transaction){.timeout_ms = timeout_ms, .producer_id = -1, .producer_epoch = -1};
    int status = admin_report(a, group_open(&t->client, a));
    t->client.id = id;
    t->client.transactional = true;
    return status ? status : admin_report(t->client.a, take_epoch(t, ADMIN_NEEDED));
}

int producer_transaction_add(struct producer_transaction *t, const char *topic, int32_t partition)
{
    if (t->begun_ms == 0)
        t->begun_ms = kclient_now_ms();
    json_t *r, *q = json_pack("{s:s, s:I, s:i, s:[{s:s, s:[i]}]}", "v3AndBelowTransactionalId", t->client.id,
                              "v3AndBelowProducerId", (json_int_t)t->producer_id, "v3AndBelowProducerEpoch",
                              t->producer_epoch, "v3AndBelowTopics", "name", topic, "partitions", partition);
    group_hold(&t->client, q);
    int64_t since = 0;
    for (;;) {
        int status = admin_report(t->client.a, group_call(&t->client, KP_API_ADD_PARTITIONS_TO_TXN,
                                                          ADD_PARTITIONS_VERSION, json_incref(q), &r));
        if (status || (status = admin_report(t->client.a, group_check(&t->client, r))))
            return status;
        // group_call and group_check see only fields named errorCode.
        json_t *row = field_at(field_at(r, "resultsByTopicV3AndBelow", 0), "resultsByPartition", 0);
        int error = (int)field_number(row, "partitionErrorCode");
        if (error == KE_NONE)
            return ADMIN_OK;
        bool may_pass = kafka_error_is_retriable(error) || error == KE_CONCURRENT_TRANSACTIONS;
        if (!may_pass || !group_retry(&t->client, &since))
            return admin_refusal(t->client.a, slice_str(topic), error, SLICE_NULL);
        t->client.coordinator = -1;
    }
}

// `response` is that of EndTxn, or NULL if none came.
static void explain_failure(const struct producer_transaction *t, bool commit, json_t *response)
{
    struct admin *a = t->client.a;
    const char *id = t->client.id;
    if (commit)
        (void)admin_refused(a,
                            "the commit is not confirmed: read_committed consumers get all of the records or "
                            "none. Before you send them again, run: kraft-admin txn describe %s",
                            SHELL_OPERAND("transactional-id", id));
    else
        (void)admin_refused(
            a, "transaction %s is not committed, so read_committed consumers get none of the records", id);
    if (kclient_now_ms() - t->begun_ms >= t->timeout_ms)
        (void)admin_refused(a, "it has taken longer than %d s; --timeout raises that limit, up to 900",
                            t->timeout_ms / 1000);
    else if (!commit && !response)
        (void)admin_refused(
            a, "it may hold them up until its timeout, or until you run: kraft-admin txn abort %s",
            SHELL_OPERAND("transactional-id", id));
}

int producer_transaction_end(struct producer_transaction *t, int status)
{
    if (t->begun_ms == 0)
        return status;
    bool commit = status == ADMIN_OK; // otherwise the failure that causes the abort has been reported
    json_t *r;
    struct admin_result ended = call(t, commit ? ADMIN_NEEDED : ADMIN_OPTIONAL, KP_API_END_TXN,
                                     END_TXN_VERSION, "committed", json_boolean(commit), &r);
    if (commit)
        status = admin_report(t->client.a, ended);
    if (!ended.failed)
        (void)take_epoch(t, ADMIN_OPTIONAL); // so that the next reader sees the outcome
    if (status != ADMIN_OK)
        explain_failure(t, commit, r);
    return status;
}

void producer_transaction_close(struct producer_transaction *t)
{
    group_close(&t->client);
}
