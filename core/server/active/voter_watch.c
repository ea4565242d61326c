// SPDX-License-Identifier: Apache-2.0
// Adds to the timeline what no metadata record says: who is the active controller, and which voters answer.
//
// What it has seen is stored, so that the next controller repeats nothing. It writes nothing at the start of
// a term, when the elections of a failover would wait for its sync.
#include "core/base/mem.h"
#include "core/config/server_config.h"
#include "core/controller/timeline/timeline.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/quorum_size.h"

#define LOOK_US 1000000
#define SILENCE_MS 3000 // beyond the election timeout
#define SEEN named_section(PRIVATE_TIMELINE, SLICE_LIT("quorum"))
#define EPOCH SLICE_LIT("epoch")

_Static_assert(QUORUM_SERVERS_MAX <= 32, "struct voter_watch has a bit for each");

struct look {
    struct controller_node *node;
    struct controller *c;
    struct record_list *records;
    struct timeline_draft draft;
    time_ms term_began;
    bool is_first; // in the life of the cluster
};

static void note(struct look *l, node_id id, const char *deed, time_ms time)
{
    timeline_add_of_node(&l->draft, TIMELINE_NODE, "controller", id, deed)->time = time;
}

static struct slice directory_key(struct look *l, node_id id)
{
    return slice_str(arena_printf(l->c->arena, "directory.%d", id));
}

// A voter may be removed and its successor added between two looks, so only the directory shows the change.
// The voters of a static quorum have none.
static bool has_new_directory(struct look *l, const struct quorum_voter *voter)
{
    struct slice key = directory_key(l, voter->id);
    struct uuid seen = UUID_ZERO;
    (void)uuid_parse(private_section_get(l->c->image, SEEN, key), &seen);
    if (uuid_is_zero(voter->directory_id) || uuid_equal(seen, voter->directory_id))
        return false;
    char *text = arena_alloc(l->c->arena, UUID_TEXT_BYTES);
    uuid_format(voter->directory_id, text);
    private_section_set(l->records, SEEN, key, slice_str(text));
    return !uuid_is_zero(seen);
}

// It must be silent at two looks, since the clock may jump and a connection may be renewed.
static bool look_at_voter(struct look *l, const struct quorum_member *m, bool was_silent)
{
    node_id id = m->voter.id;
    struct slice key = slice_str(arena_printf(l->c->arena, "%d", id));
    struct slice seen = private_section_get(l->c->image, SEEN, key);
    bool has_answered = m->last_fetch_ms >= l->term_began, is_away = slice_equal_str(seen, "away");
    time_ms heard = has_answered ? m->last_fetch_ms : l->term_began;
    bool is_silent = id != quorum_leader(l->node->quorum) &&
                     (quorum_link_to(l->node->quorum, id) == QUORUM_LINK_DOWN ||
                      l->c->wall - heard > SILENCE_MS + (int64_t)l->node->opts.config->election_timeout_ms);
    bool is_replaced = has_new_directory(l, &m->voter);
    if (slice_is_null(seen)) {
        if (!l->is_first)
            note(l, id, "joined the quorum", l->c->wall);
        private_section_set(l->records, SEEN, key, SLICE_LIT("up"));
    } else if (is_replaced) {
        note(l, id, "was replaced in the quorum by one with a new disk", l->c->wall);
        private_section_set(l->records, SEEN, key, SLICE_LIT("up"));
    } else if (!is_away && is_silent && was_silent) {
        note(l, id, "stopped answering", heard);
        private_section_set(l->records, SEEN, key, SLICE_LIT("away"));
    } else if (is_away && !is_silent && has_answered) {
        note(l, id, "answers again", l->c->wall);
        private_section_set(l->records, SEEN, key, SLICE_LIT("up"));
    }
    return is_silent;
}

static void look_at_quorum(struct look *l, const struct quorum_description *q)
{
    struct slice epoch = private_section_get(l->c->image, SEEN, EPOCH);
    l->is_first = slice_is_null(epoch);
    if (private_state_take_number(&epoch) != q->term) {
        note(l, q->leader, "became the active controller", l->term_began);
        private_section_set(l->records, SEEN, EPOCH, slice_str(arena_printf(l->c->arena, "%d", q->term)));
        l->node->voter_watch.silent = 0;
    }
    uint32_t silent = 0;
    for (uint32_t i = 0; i < q->members_count; i++)
        if (q->members[i].is_voter && look_at_voter(l, &q->members[i], l->node->voter_watch.silent >> i & 1))
            silent |= 1U << i;
    l->node->voter_watch.silent = silent;
    const struct image_config *seen = private_section_entries(l->c->image, SEEN);
    for (int32_t i = 0; i < seen->entries_count; i++) {
        struct slice key = seen->entries[i].key;
        node_id id = (node_id)private_state_take_number(&key);
        if (id >= 0 && !quorum_has_voter(q, id)) {
            note(l, id, "was removed from the quorum", l->c->wall);
            private_section_set(l->records, SEEN, seen->entries[i].key, SLICE_NULL);
            private_section_set(l->records, SEEN, directory_key(l, id), SLICE_NULL);
        }
    }
}

// On a full disk, its records would fail the heartbeats that share their batch.
void controller_node_watch_voters(struct controller_node *cn, struct controller *c,
                                  struct record_list *records)
{
    if (c->now < cn->voter_watch.due || c->now < cn->sessions.started + LOOK_US)
        return;
    cn->voter_watch.due = c->now + LOOK_US;
    struct look l = {.node = cn,
                     .c = c,
                     .records = records,
                     .draft = {.arena = c->arena, .time = c->wall},
                     .term_began = c->wall - (time_ms)((c->now - cn->sessions.started) / 1000)};
    uint32_t first = records->count;
    struct quorum_description *q = mem_alloc(sizeof *q);
    quorum_describe(cn->quorum, q);
    look_at_quorum(&l, q);
    mem_free(q);
    if (records->count > first && timeline_is_written(c->image) && quorum_has_space(cn->quorum))
        timeline_write(&l.draft, c->image, c->next_offset + records->count, TIMELINE_RECORDS_MAX, records);
    else
        record_list_cut(records, first);
}
