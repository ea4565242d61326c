// SPDX-License-Identifier: Apache-2.0
// The controller's decisions about delegation tokens.
#include "core/controller/security/controller_tokens.h"

#include "core/controller/controller_priv.h"

// The shorter of the two periods from now, but no later than `latest`. A period of 0 or less is not a limit.
static time_ms deadline(time_ms now, int64_t period_ms, int64_t asked_ms, time_ms latest)
{
    time_ms end;
    if (asked_ms > 0 && asked_ms < period_ms)
        period_ms = asked_ms;
    return __builtin_add_overflow(now, period_ms, &end) || end > latest ? latest : end;
}

static enum kafka_error check_enabled(const struct controller *c, const struct token_settings *settings)
{
    if (settings->secret.len == 0)
        return KE_DELEGATION_TOKEN_AUTH_DISABLED;
    return image_metadata_version(c->image) < METADATA_VERSION_TOKENS ? KE_UNSUPPORTED_VERSION : KE_NONE;
}

struct census {
    struct slice requester;
    int32_t all, own;
};

static int count_token(const struct image_token *t, void *data)
{
    struct census *census = data;
    census->own += slice_equal(t->requester, census->requester);
    return ++census->all >= TOKENS_MAX || census->own >= TOKENS_PER_REQUESTER_MAX;
}

static struct refusal check_room(struct controller *c, struct slice requester)
{
    struct census census = {.requester = requester};
    if (image_token_each(c->image, count_token, &census) != 0)
        return controller__refuse(c, KE_POLICY_VIOLATION,
                                  "A cluster holds at most %d delegation tokens, and %d of one requester",
                                  TOKENS_MAX, TOKENS_PER_REQUESTER_MAX);
    return NO_REFUSAL;
}

static struct slice new_id(struct controller *c)
{
    char *text = arena_alloc(c->arena, UUID_TEXT_BYTES);
    for (;;) {
        uint64_t bits[2] = {c->random.next(c->random.data), c->random.next(c->random.data)};
        struct uuid id;
        if (!uuid_from_random((const uint8_t *)bits, &id))
            continue;
        uuid_format(id, text);
        if (!image_token(c->image, slice_str(text)))
            return slice_str(text);
    }
}

enum kafka_error controller_create_token(struct controller *c, const struct token_settings *settings,
                                         int64_t max_lifetime_ms, struct kp_delegation_token_record *token,
                                         struct record_list *records)
{
    enum kafka_error error = check_enabled(c, settings);
    if (error != KE_NONE)
        return error;
    struct refusal refusal = check_room(c, token->requester);
    if (refusal.code != KE_NONE) {
        c->why = refusal.text;
        return refusal.code;
    }
    token->token_id = new_id(c);
    token->issue_timestamp = c->wall;
    token->max_timestamp = deadline(c->wall, settings->max_lifetime_ms, max_lifetime_ms, INT64_MAX);
    token->expiration_timestamp = deadline(c->wall, settings->renewal_ms, 0, token->max_timestamp);
    record_list_add(records, METADATA_DELEGATION_TOKEN, 0)->body.delegation_token = *token;
    return KE_NONE;
}

struct search {
    struct slice secret, hmac;
    const struct image_token *found;
};

static int compare_hmac(const struct image_token *t, void *data)
{
    struct search *search = data;
    if (scram_equal(token_hmac(t, search->secret), search->hmac))
        search->found = t;
    return search->found != NULL;
}

static void remove_token(const struct image_token *t, struct record_list *records)
{
    record_list_add(records, METADATA_REMOVE_DELEGATION_TOKEN, 0)->body.remove_delegation_token =
        (struct kp_remove_delegation_token_record){.token_id = t->id};
}

static void set_expiry(struct controller *c, const struct image_token *t, time_ms expires,
                       struct record_list *records)
{
    record_list_add(records, METADATA_DELEGATION_TOKEN, 0)->body.delegation_token =
        (struct kp_delegation_token_record){
            .token_id = t->id,
            .owner = t->owner,
            .requester = t->requester,
            .renewers = arena_dup(c->arena, t->renewers, (size_t)t->renewers_count * sizeof *t->renewers),
            .renewers_count = t->renewers_count,
            .issue_timestamp = t->issued,
            .max_timestamp = t->max,
            .expiration_timestamp = expires};
}

enum kafka_error controller_change_token(struct controller *c, const struct token_settings *settings,
                                         const struct token_change *change, time_ms *expires,
                                         struct record_list *records)
{
    enum kafka_error error = check_enabled(c, settings);
    if (error != KE_NONE)
        return error;
    struct search search = {.secret = settings->secret, .hmac = change->hmac};
    if (change->hmac.len != TOKEN_HMAC_BYTES || image_token_each(c->image, compare_hmac, &search) == 0)
        return KE_DELEGATION_TOKEN_NOT_FOUND;
    const struct image_token *t = search.found;
    if (!change->any_token && !token_is_renewer(t, change->principal))
        return KE_DELEGATION_TOKEN_OWNER_MISMATCH;
    if (!change->renew && change->period_ms < 0) {
        *expires = c->wall;
        remove_token(t, records);
        return KE_NONE;
    }
    if (token_end(t) < c->wall)
        return KE_DELEGATION_TOKEN_EXPIRED;
    *expires = deadline(c->wall, change->renew ? settings->renewal_ms : change->period_ms, change->period_ms,
                        t->max);
    set_expiry(c, t, *expires, records);
    return KE_NONE;
}

struct departure {
    const struct hmap *users;
    struct record_list *records;
};

static bool is_among(const struct hmap *users, struct slice principal)
{
    struct slice type;
    return hmap_get(users, token_split_principal(principal, &type)) != NULL;
}

static int end_token(const struct image_token *t, void *data)
{
    const struct departure *d = data;
    if (!is_among(d->users, t->owner) && !is_among(d->users, t->requester))
        return 0;
    remove_token(t, d->records);
    return d->records->count > CONTROLLER_RECORDS_MAX;
}

bool controller_end_tokens_of(struct controller *c, const struct hmap *users, struct record_list *records)
{
    return image_token_each(c->image, end_token, &(struct departure){users, records}) == 0;
}

struct sweep {
    time_ms now;
    struct record_list *records;
};

static int sweep_token(const struct image_token *t, void *data)
{
    struct sweep *sweep = data;
    if (token_end(t) < sweep->now)
        remove_token(t, sweep->records);
    return sweep->records->count >= CONTROLLER_RECORDS_MAX;
}

bool controller_sweep_tokens(struct controller *c, struct record_list *records)
{
    return image_token_each(c->image, sweep_token, &(struct sweep){c->wall, records}) != 0;
}
