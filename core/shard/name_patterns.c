// SPDX-License-Identifier: Apache-2.0
// Sorts patterns into shared patterns, ranks those, and keeps their notices.
#include "core/shard/name_patterns.h"

#include <stdio.h>

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"

#define BRANCH_BYTES 160  // with the allocator's overhead and the slot of the table
#define PATTERN_BYTES 96  // likewise, without its steps
#define NAMES_ALLOWED 4   // so few are no flood, however large they are
#define NOTICE_MS 3600000 // spans the pauses of an application that takes its names in bursts
#define USER_NAMES 64     // a busy user soon takes its place back from one that hashes alike
#define LENGTHS 64        // bins of a shared pattern
// A trait counts from this part of the share on, and until it has half as much. That also bounds the patterns
// that move at once. Users need more, because an application may have a login for each pod.
#define WORD_DIVISOR 256
#define USER_DIVISOR 32

enum branch_kind { BRANCH_USER, BRANCH_WORD, BRANCH_SHARED, BRANCH_BIN };

struct tally {
    int64_t names, bytes; // of leftovers
    int64_t weight;       // their bytes, and about what their patterns cost
};

// The patterns that are alike up to one step. It lives while it has a pattern or a shard.
struct branch {
    uint64_t key;
    enum branch_kind kind;
    int depth;   // of that step
    int shards;  // of a bin
    bool counts; // a trait; for a shared pattern, all its words do
    struct tally tally;
    int64_t largest; // of an owner: the weight of its largest shared pattern, while a payer is sought
    struct list steps;
    struct list bins;      // of a shared pattern
    struct list_node link; // a trait among the unsettled, a shared pattern among all, a bin in its `bins`
};

struct step {
    uint64_t trait;
    struct branch *branch;
    struct list_node link;
};

struct pattern {
    uint64_t key;
    _Atomic uint64_t bin; // the lock guards all else
    struct tally tally;
    int step_count;
    struct step steps[]; // the user, each word, the shared pattern, the bin
};

struct pattern_table {
    struct budget_share *share;
    _Atomic uint64_t moves;
    struct mutex lock;
    struct hmap patterns, branches; // by key
    struct list shared_patterns;
    struct list unsettled; // traits that may have to start or stop counting
    struct pattern_notice notices[PATTERN_NOTICES_MAX];
    struct {
        _Atomic uint64_t hash;
        char name[PATTERN_USER_BYTES];
    } users[USER_NAMES];
};

struct pattern_table *pattern_table_create(struct budget_share *share)
{
    if (!share)
        return NULL;
    struct pattern_table *all = mem_zalloc(sizeof *all);
    all->share = share;
    mutex_init(&all->lock, LOCK_PATTERN_TABLE);
    hmap_init_for_peers(&all->branches, HMAP_U64);
    hmap_init_for_peers(&all->patterns, HMAP_U64);
    list_init(&all->shared_patterns);
    list_init(&all->unsettled);
    return all;
}

void pattern_table_free(struct pattern_table *all)
{
    if (!all)
        return;
    MUST(hmap_count(&all->branches) == 0);
    hmap_fini(&all->branches);
    hmap_fini(&all->patterns);
    mutex_fini(&all->lock);
    mem_free(all);
}

// ---- branches

static void charge(struct pattern_table *all, int64_t bytes)
{
    budget_add(all->share, bytes);
    all->share->surplus += bytes;
}

static struct branch *find_or_add_branch(struct pattern_table *all, uint64_t key, enum branch_kind kind)
{
    struct branch *b = hmap_get_u64(&all->branches, key);
    if (b)
        return b;
    b = mem_alloc(sizeof *b);
    *b = (struct branch){.key = key, .kind = kind};
    list_init(&b->steps);
    list_init(&b->bins);
    hmap_put_u64(&all->branches, key, b);
    charge(all, BRANCH_BYTES);
    return b;
}

static void free_if_unused(struct pattern_table *all, struct branch *b)
{
    if (!list_is_empty(&b->steps))
        return;
    list_remove(&b->link);
    if (b->shards > 0)
        return;
    hmap_remove_u64(&all->branches, b->key);
    charge(all, -BRANCH_BYTES);
    mem_free(b);
}

static bool should_count(const struct pattern_table *all, const struct branch *trait)
{
    int64_t least = all->share->limit / (trait->kind == BRANCH_USER ? USER_DIVISOR : WORD_DIVISOR);
    int64_t factor = trait->counts ? 2 : 1;
    return trait->tally.names * factor > NAMES_ALLOWED && trait->tally.weight * factor > least;
}

static void add_tally(struct tally *sum, struct tally change, int sign)
{
    sum->names += sign * change.names;
    sum->bytes += sign * change.bytes;
    sum->weight += sign * change.weight;
}

static void count_in(struct pattern_table *all, struct branch *b, struct tally change, int sign)
{
    add_tally(&b->tally, change, sign);
    if (b->kind >= BRANCH_SHARED || b->counts == should_count(all, b))
        return;
    list_remove(&b->link);
    list_add_tail(&all->unsettled, &b->link);
}

void pattern_table_count_shard(struct pattern_table *all, uint64_t bin, int change)
{
    mutex_lock(&all->lock);
    struct branch *b = find_or_add_branch(all, bin, BRANCH_BIN);
    b->shards += change;
    free_if_unused(all, b);
    mutex_unlock(&all->lock);
}

// ---- patterns

static struct pattern *pattern_at(const struct branch *b, struct list_node *link)
{
    return (void *)((char *)(LIST_ENTRY(link, struct step, link) - b->depth) -
                    offsetof(struct pattern, steps));
}

static struct branch *take_step(struct pattern_table *all, struct pattern *p, int depth, uint64_t key,
                                enum branch_kind kind)
{
    struct step *step = &p->steps[depth];
    if (!step->branch) {
        step->branch = find_or_add_branch(all, key, kind);
        step->branch->depth = depth;
        list_add_tail(&step->branch->steps, &step->link);
        count_in(all, step->branch, p->tally, 1);
    }
    return step->branch;
}

// Takes the steps that the pattern lacks. The table's secret keeps a client from choosing colliding keys.
static void take_steps(struct pattern_table *all, struct pattern *p)
{
    int traits = p->step_count - 2;
    uint64_t path = hash_u64(~all->branches.seed);
    bool has_all_words = true;
    for (int i = 0; i < traits; i++) {
        uint64_t key = hash_u64(hash_u64(path) + p->steps[i].trait);
        bool counts = take_step(all, p, i, key, i == 0 ? BRANCH_USER : BRANCH_WORD)->counts;
        path = hash_u64((counts ? key : path) + (uint64_t)traits);
        has_all_words &= counts || i == 0;
    }
    uint64_t length = has_all_words ? 0 : p->steps[traits + 1].trait;
    struct branch *shared = take_step(all, p, traits, path, BRANCH_SHARED);
    struct branch *bin = take_step(all, p, traits + 1, hash_u64(~path + length), BRANCH_BIN);
    shared->counts = has_all_words;
    list_remove(&shared->link);
    list_add_tail(&all->shared_patterns, &shared->link);
    list_remove(&bin->link);
    list_add_tail(&shared->bins, &bin->link);
    p->bin = bin->key;
}

static void take_back_steps(struct pattern_table *all, struct pattern *p, int first)
{
    for (int i = p->step_count - 1; i >= first; i--) {
        struct step *step = &p->steps[i];
        list_remove(&step->link);
        count_in(all, step->branch, p->tally, -1);
        free_if_unused(all, step->branch);
        step->branch = NULL;
    }
}

// It ends, because a trait unsettles only those behind it.
static void settle(struct pattern_table *all)
{
    for (struct list_node *n; (n = list_pop(&all->unsettled));) {
        struct branch *trait = LIST_ENTRY(n, struct branch, link);
        if (trait->counts == should_count(all, trait))
            continue;
        trait->counts = !trait->counts;
        LIST_FOR_EACH(it, &trait->steps)
        {
            take_back_steps(all, pattern_at(trait, it), trait->depth + 1);
            take_steps(all, pattern_at(trait, it));
        }
        all->moves++;
    }
}

static int64_t pattern_bytes(const struct pattern *p)
{
    return PATTERN_BYTES + (p->step_count * (int64_t)sizeof(struct step));
}

static struct pattern *add_pattern(struct pattern_table *all, uint64_t key, uint64_t user,
                                   const struct name_pattern *name)
{
    int step_count = name->word_count + 3;
    struct pattern *p = mem_zalloc(sizeof *p + ((size_t)step_count * sizeof *p->steps));
    p->key = key;
    p->step_count = step_count;
    p->tally.weight = pattern_bytes(p) + BRANCH_BYTES;
    p->steps[0].trait = user;
    for (int i = 0; i < name->word_count; i++)
        p->steps[i + 1].trait =
            hash_bytes_seeded(name->words[i].data, name->words[i].len, all->branches.seed);
    p->steps[step_count - 1].trait = name->length % LENGTHS;
    hmap_put_u64(&all->patterns, key, p);
    charge(all, pattern_bytes(p));
    take_steps(all, p);
    return p;
}

static void count_name(struct pattern_table *all, struct pattern *p, int64_t bytes, int sign)
{
    struct tally one = {1, bytes, bytes};
    add_tally(&p->tally, one, sign);
    for (int i = 0; i < p->step_count; i++)
        count_in(all, p->steps[i].branch, one, sign);
    all->share->surplus += sign * bytes;
}

struct pattern *pattern_table_add(struct pattern_table *all, uint64_t user, struct name_pattern name,
                                  int64_t bytes)
{
    uint64_t key = hash_bytes_seeded(name.text.data, name.text.len, hash_u64(user ^ all->patterns.seed));
    mutex_lock(&all->lock);
    struct pattern *p = hmap_get_u64(&all->patterns, key);
    if (!p)
        p = add_pattern(all, key, user, &name);
    count_name(all, p, bytes, 1);
    settle(all);
    mutex_unlock(&all->lock);
    return p;
}

void pattern_table_remove(struct pattern_table *all, struct pattern *p, int64_t bytes)
{
    mutex_lock(&all->lock);
    count_name(all, p, bytes, -1);
    if (p->tally.names == 0) {
        take_back_steps(all, p, 0);
        hmap_remove_u64(&all->patterns, p->key);
        charge(all, -pattern_bytes(p));
        mem_free(p);
    }
    settle(all);
    mutex_unlock(&all->lock);
}

uint64_t pattern_table_bin_of(const struct pattern *p)
{
    return p->bin;
}

uint64_t pattern_table_moves(const struct pattern_table *all)
{
    return all->moves;
}

// ---- who pays

static const struct step *user_step_of(struct branch *shared)
{
    return pattern_at(shared, list_first(&shared->steps))->steps;
}

// Its user, or the shared pattern itself if it is of several.
static struct branch *owner_of(struct branch *shared)
{
    struct branch *user = user_step_of(shared)->branch;
    return user->counts ? user : shared;
}

// Sets each owner's `largest`, and returns the weight of the largest owner. Shared patterns with fewer than
// `names_min` names are left out.
static int64_t rank_owners(struct pattern_table *all, int64_t names_min)
{
    int64_t most = 0;
    LIST_FOR_EACH(it, &all->shared_patterns)
    {
        owner_of(LIST_ENTRY(it, struct branch, link))->largest = 0;
    }
    LIST_FOR_EACH(it, &all->shared_patterns)
    {
        struct branch *shared = LIST_ENTRY(it, struct branch, link), *owner = owner_of(shared);
        if (shared->tally.names < names_min)
            continue;
        if (shared->tally.weight > owner->largest)
            owner->largest = shared->tally.weight;
        if (owner->tally.weight > most)
            most = owner->tally.weight;
    }
    return most;
}

// The largest must shrink at least to the part that the whole keeps. Whatever is above that level pays
// together with it, so that a shard need not wait for the others.
static bool is_above_level(const struct branch *b, int64_t largest, double kept)
{
    return (double)b->tally.weight > (double)largest * kept;
}

static const struct branch *find_bin(struct branch *shared, struct pattern_claim claim, double kept)
{
    int64_t largest = 0;
    LIST_FOR_EACH(it, &shared->bins)
    {
        const struct branch *bin = LIST_ENTRY(it, struct branch, link);
        if (bin->tally.weight > largest)
            largest = bin->tally.weight;
    }
    LIST_FOR_EACH(it, &shared->bins)
    {
        const struct branch *bin = LIST_ENTRY(it, struct branch, link);
        if (is_above_level(bin, largest, kept) &&
            (double)claim.bytes_in(claim.shard, bin->key) * bin->shards > (double)bin->tally.bytes * kept)
            return bin;
    }
    return NULL;
}

bool pattern_table_find_debt(struct pattern_table *all, struct pattern_claim claim, struct pattern_debt *out)
{
    mutex_lock(&all->lock);
    int64_t held = all->share->surplus, names_min = NAMES_ALLOWED + 1;
    double kept = claim.bytes < held ? 1 - ((double)claim.bytes / (double)held) : 0;
    int64_t most = rank_owners(all, names_min);
    if (most == 0) {
        names_min = 1;
        most = rank_owners(all, names_min);
    }
    const struct branch *bin = NULL;
    LIST_FOR_EACH(it, &all->shared_patterns)
    {
        struct branch *shared = LIST_ENTRY(it, struct branch, link), *owner = owner_of(shared);
        if (shared->tally.names >= names_min && is_above_level(owner, most, kept) &&
            is_above_level(shared, owner->largest, kept))
            bin = find_bin(shared, claim, kept);
        if (bin) {
            *out = (struct pattern_debt){bin->key, shared->key,
                                         owner == shared ? 0 : user_step_of(shared)->trait, shared->counts};
            break;
        }
    }
    mutex_unlock(&all->lock);
    return bin != NULL;
}

// ---- notices

void pattern_table_learn_user(struct pattern_table *all, uint64_t user, struct slice name)
{
    if (!all || all->users[user % USER_NAMES].hash == user)
        return;
    mutex_lock(&all->lock);
    all->users[user % USER_NAMES].hash = user;
    (void)snprintf(all->users[user % USER_NAMES].name, PATTERN_USER_BYTES, SLICE_FMT, SLICE_ARG(name));
    mutex_unlock(&all->lock);
}

static bool is_recent(const struct pattern_notice *notice, time_ms now)
{
    return notice->at != 0 && notice->at > now - NOTICE_MS && notice->at < now + NOTICE_MS;
}

bool pattern_table_post_notice(struct pattern_table *all, const struct pattern_notice *notice)
{
    mutex_lock(&all->lock);
    struct pattern_notice *place = all->notices;
    for (int i = 1; i < PATTERN_NOTICES_MAX && place->key != notice->key; i++)
        if (all->notices[i].key == notice->key || all->notices[i].at < place->at)
            place = &all->notices[i];
    bool was_free = !is_recent(place, notice->at);
    *place = *notice;
    if (all->users[notice->user % USER_NAMES].hash == notice->user)
        memcpy(place->user_name, all->users[notice->user % USER_NAMES].name, PATTERN_USER_BYTES);
    mutex_unlock(&all->lock);
    return was_free;
}

int pattern_table_notices(struct pattern_table *all, time_ms now,
                          struct pattern_notice out[PATTERN_NOTICES_MAX])
{
    if (!all)
        return 0;
    int found = 0;
    mutex_lock(&all->lock);
    for (int i = 0; i < PATTERN_NOTICES_MAX; i++)
        if (is_recent(&all->notices[i], now))
            out[found++] = all->notices[i];
    mutex_unlock(&all->lock);
    return found;
}
