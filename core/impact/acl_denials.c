// SPDX-License-Identifier: Apache-2.0
// Merges the nodes' reports into one row for each right that an operator would have to grant.
#include "core/impact/acl_denials.h"

#include <stdlib.h>

#include "core/base/mem.h"
#include "core/base/unit_text.h"
#include "core/protocol/gen/errors.h"
#include "core/security/lost_rights.h"

#define NAMED_MAX 10 // principals in a sentence

// ---- rows

static int compare_clients(const lost_right *a, const lost_right *b)
{
    int order = slice_compare(a->principal, b->principal);
    return order ? order : slice_compare(a->host, b->host);
}

static int compare_resources(const lost_right *a, const lost_right *b)
{
    int order = a->resource_type - b->resource_type;
    order = order ? order : a->any_resource - b->any_resource;
    order = order ? order : a->hidden - b->hidden;
    return order ? order : slice_compare(a->resource_name, b->resource_name);
}

static int compare_rights(const lost_right *a, const lost_right *b)
{
    int order = compare_resources(a, b);
    return order ? order : a->operation - b->operation;
}

// The rights of a client, and among them those of a resource, follow each other.
static int compare(const void *left, const void *right)
{
    const lost_right *a = left, *b = right;
    int order = compare_clients(a, b);
    order = order ? order : compare_rights(a, b);
    return order ? order : a->alternative - b->alternative;
}

// Whether an ACL that gives `granted` back also allows what `right` was needed for.
static bool settles(const lost_right *granted, const lost_right *right)
{
    if (granted->resource_type != right->resource_type || granted->any_resource)
        return false;
    if (!right->any_resource && (right->hidden || compare_resources(granted, right) != 0))
        return false;
    return granted->operation == right->operation
               ? right->any_resource
               : acl_operation_implies(granted->operation, (enum acl_operation)right->operation);
}

// A name that is not UTF-8 comes only from a faulty node.
static json_t *text_json(struct slice text)
{
    json_t *json = slice_is_null(text) ? json_null() : json_stringn((const char *)text.data, text.len);
    return json ? json : json_string("?");
}

static json_t *row_of(const lost_right *r)
{
    return json_pack("{s:o, s:o, s:[], s:b, s:s, s:s, s:o, s:b, s:o, s:I}", "principal",
                     text_json(r->principal), "host", text_json(r->host), "client_ids", "more_clients", false,
                     "operation", acl_code_name(ACL_FIELD_OPERATION, r->operation), "resource_type",
                     acl_code_name(ACL_FIELD_RESOURCE, r->resource_type), "name", text_json(r->resource_name),
                     "hidden", r->hidden, "request", text_json(r->api), "idle_ms", (json_int_t)r->idle_ms);
}

// Takes the value.
static void insert_sorted(json_t *texts, json_t *text)
{
    size_t at = 0;
    int order = 1;
    while (at < json_array_size(texts) &&
           (order = strcmp(json_string_value(text), json_string_value(json_array_get(texts, at)))) > 0)
        at++;
    if (order == 0)
        json_decref(text);
    else
        json_array_insert_new(texts, at, text);
}

static void add_use(json_t *row, const lost_right *r)
{
    for (int32_t i = 0; i < r->client_ids_count; i++)
        insert_sorted(json_object_get(row, "client_ids"), text_json(r->client_ids[i]));
    if (r->more_clients)
        json_object_set_new(row, "more_clients", json_true());
    if (r->idle_ms < json_integer_value(json_object_get(row, "idle_ms")))
        json_object_set_new(row, "idle_ms", json_integer(r->idle_ms));
}

// The rights of one principal at one host, sorted.
struct client_rights {
    const lost_right *items;
    size_t count;
    size_t *shown_by; // the index of the right whose row stands for each; at first its own
    bool *needless;   // its alternative has a row
};

static void follow_alternative(struct client_rights *c, size_t index)
{
    for (size_t i = 0; c->items[index].alternative && i < c->count && !c->needless[index]; i++) {
        const lost_right *r = &c->items[i];
        if (r->resource_type == ACL_CLUSTER && !r->alternative &&
            r->operation == c->items[index].alternative) {
            c->shown_by[index] = i;
            c->needless[index] = true;
        }
    }
}

// A needless right will not be granted, so it cannot stand for another.
static void follow_wider_right(struct client_rights *c, size_t index)
{
    const lost_right *r = &c->items[index];
    size_t i = r->any_resource ? 0 : index;
    while (i > 0 && compare_resources(&c->items[i - 1], r) == 0)
        i--;
    for (; i < c->count && (r->any_resource || compare_resources(&c->items[i], r) == 0); i++) {
        bool repeats = i < index && compare_rights(&c->items[i], r) == 0;
        if (!c->needless[i] && (repeats || settles(&c->items[i], r))) {
            c->shown_by[index] = i;
            return;
        }
    }
}

// A reader also describes its topic. That gets no row of its own, but it shows that the reader still runs.
static void add_rows_of_client(json_t *rows, const lost_right *rights, size_t count)
{
    struct client_rights c = {rights, count, mem_calloc(count, sizeof(size_t)),
                              mem_calloc(count, sizeof(bool))};
    json_t **own = (json_t **)mem_calloc(count, sizeof(json_t *));
    for (size_t i = 0; i < count; i++) {
        c.shown_by[i] = i;
        follow_alternative(&c, i);
    }
    for (size_t i = 0; i < count; i++) {
        if (!c.needless[i])
            follow_wider_right(&c, i);
        if (c.shown_by[i] == i)
            json_array_append_new(rows, own[i] = row_of(&rights[i]));
    }
    for (size_t i = 0; i < count; i++) {
        size_t shown = i;
        while (!own[shown]) // each step leads to a wider right, or to an earlier one
            shown = c.shown_by[shown];
        if (compare_resources(&rights[i], &rights[shown]) == 0)
            add_use(own[shown], &rights[i]);
    }
    mem_free((void *)own);
    mem_free(c.needless);
    mem_free(c.shown_by);
}

static json_t *rows_of(lost_right *rights, size_t count)
{
    json_t *rows = json_array();
    if (count > 0)
        qsort(rights, count, sizeof *rights, compare);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && compare_clients(&rights[first], &rights[end]) == 0)
            end++;
        add_rows_of_client(rows, rights + first, end - first);
    }
    return rows;
}

// ---- nodes

static bool has_report(const lost_rights_answer *answers, size_t count, int32_t node)
{
    for (const lost_rights_answer *a = answers; a < answers + count; a++)
        for (int32_t i = 0; i < a->reports_count; i++)
            if (a->reports[i].node_id == node)
                return true;
    return false;
}

static json_t *unasked_of(const lost_rights_answer *answers, size_t count)
{
    json_t *ids = json_array();
    const lost_rights_answer *a = answers;
    while (a < answers + count && a->reports_count <= 0)
        a++;
    for (int32_t i = 0; a < answers + count && i < a->node_ids_count; i++)
        if (!has_report(answers, count, a->node_ids[i]))
            json_array_append_new(ids, json_integer(a->node_ids[i]));
    return ids;
}

static void add_report(struct acl_denials *d, const lost_rights_report *r, struct strbuf *rights)
{
    if (r->harmless)
        return;
    if (d->outcome != DENIALS_JUDGED || r->watched_ms < d->watched_ms) {
        d->watched_ms = r->watched_ms;
        d->newest_node = r->node_id;
        d->overflowed = r->overflowed;
    }
    d->outcome = DENIALS_JUDGED;
    d->truncated |= r->truncated;
    d->screened |= r->screened;
    if (r->rights_count > 0)
        strbuf_add(rights, r->rights, (size_t)r->rights_count * sizeof *r->rights);
}

struct acl_denials acl_denials_of(const lost_rights_answer *answers, size_t count)
{
    struct acl_denials d = {.outcome = DENIALS_IMPOSSIBLE, .unasked = unasked_of(answers, count)};
    struct strbuf rights = {0};
    bool reported = false;
    for (const lost_rights_answer *a = answers; a < answers + count; a++) {
        if (a->error_code != KE_NONE && (d.error == KE_NONE || d.error == KE_SECURITY_DISABLED))
            d.error = a->error_code;
        reported |= a->reports_count > 0;
        for (int32_t i = 0; i < a->reports_count; i++)
            add_report(&d, &a->reports[i], &rights);
    }
    if (!reported)
        d.outcome = d.error == KE_SECURITY_DISABLED ? DENIALS_NO_ACLS : DENIALS_UNKNOWN;
    d.rows = rows_of((lost_right *)(void *)rights.data, rights.len / sizeof(lost_right));
    strbuf_fini(&rights);
    return d;
}

void acl_denials_fini(struct acl_denials *d)
{
    json_decref(d->rows);
    json_decref(d->unasked);
    *d = (struct acl_denials){0};
}

bool acl_denials_are_partial(const struct acl_denials *d)
{
    return d->outcome == DENIALS_UNKNOWN ||
           (d->outcome == DENIALS_JUDGED && (json_array_size(d->unasked) > 0 || d->truncated || d->screened));
}

// ---- sentences

static void begin_sentence(struct strbuf *out, const char *words)
{
    strbuf_printf(out, "%s%s", out->len > 0 ? " " : "", words);
}

void acl_denials_describe_watch(const struct acl_denials *d, struct strbuf *out)
{
    if (d->outcome != DENIALS_JUDGED)
        return;
    begin_sentence(out, "The nodes know all requests of the last ");
    strbuf_printf(out,
                  d->overflowed ? "%s; node %d had no room for older ones." : "%s, since node %d started.",
                  units_period(d->watched_ms / 1000 * 1000).text, d->newest_node);
}

static const char *obstacle(int16_t error)
{
    switch (error) {
    case KE_CLUSTER_AUTHORIZATION_FAILED:
        return "asking needs DESCRIBE on the cluster";
    case KE_MESSAGE_TOO_LARGE:
        return "the changes are too many";
    case KE_INVALID_REQUEST:
        return "an ACL is not valid";
    default:
        return "no node could be asked";
    }
}

void acl_denials_describe_gaps(const struct acl_denials *d, struct strbuf *out)
{
    size_t unasked = json_array_size(d->unasked);
    if (d->outcome == DENIALS_UNKNOWN) {
        begin_sentence(out, "Which clients this cuts off is not known: ");
        strbuf_printf(out, "%s.", obstacle(d->error));
    } else if (unasked > 0) {
        begin_sentence(out, unasked > 1 ? "Nodes " : "Node ");
        for (size_t i = 0; i < unasked; i++)
            strbuf_printf(out, "%s%lld", i > 0 ? ", " : "",
                          json_integer_value(json_array_get(d->unasked, i)));
        strbuf_printf(out, " could not be asked, and %s clients may be cut off.",
                      unasked > 1 ? "their" : "its");
    }
    if (d->truncated)
        begin_sentence(out, "A node has more of these rights than it can list.");
    if (d->screened)
        begin_sentence(out,
                       "Without ALTER on the cluster, you see only the clients of what you may describe.");
}

static void name_principals(const json_t *rows, struct strbuf *out)
{
    const json_t *last = NULL;
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *principal = json_object_get(json_array_get(rows, i), "principal");
        if (!json_equal(principal, last) && ++count <= NAMED_MAX)
            strbuf_printf(out, "%s%s", last ? ", " : "", json_string_value(principal));
        last = principal;
    }
    if (count > NAMED_MAX)
        strbuf_printf(out, " and %zu more", count - NAMED_MAX);
}

void acl_denials_describe(const struct acl_denials *d, struct strbuf *out)
{
    if (json_array_size(d->rows) > 0) {
        begin_sentence(out, "This cuts off clients of ");
        name_principals(d->rows, out);
        strbuf_add_char(out, '.');
        acl_denials_describe_watch(d, out);
    }
    if (acl_denials_are_partial(d))
        acl_denials_describe_gaps(d, out);
}
