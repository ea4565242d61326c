// SPDX-License-Identifier: Apache-2.0
// The text form of the move plan.
#include "core/controller/moves/plan_store.h"

#define CHUNK_BYTES 2048           // a chunk is closed when it has this much
#define CHUNKS_MAX 3000            // one batch can write them all, or delete them all
#define APPEND_BYTES_MAX (6 << 20) // with other operations this stays below the size limit of a batch
#define UNTHROTTLED "unthrottled"  // ends the status if its throttle is only that of the autopilot
#define PLAN_FIELDS (sizeof(struct plan) / sizeof(int64_t))

struct slice plan_take_field(struct slice *text, char separator)
{
    if (text->len == 0)
        return SLICE_LIT("");
    const uint8_t *end = memchr(text->data, separator, text->len);
    struct slice field = slice_of(text->data, end ? (size_t)(end - text->data) : text->len);
    size_t used = field.len + (end != NULL);
    *text = slice_of(text->data + used, text->len - used);
    return field;
}

static int64_t take_number(struct slice *text, char separator)
{
    struct slice digits = plan_take_field(text, separator);
    uint64_t number = 0;
    for (size_t i = 0; i < digits.len; i++)
        number = number * 10 + (uint64_t)(digits.data[i] - '0');
    return (int64_t)(number & INT64_MAX);
}

struct broker_list plan_take_brokers(struct slice *text, struct arena *arena)
{
    struct slice ids = plan_take_field(text, ' ');
    struct broker_list list = broker_list_create(arena, (int32_t)ids.len);
    while (ids.len > 0)
        list.ids[list.count++] = (broker_id)take_number(&ids, ',');
    return list;
}

void plan_print_brokers(struct strbuf *text, struct broker_list brokers)
{
    for (int32_t i = 0; i < brokers.count; i++)
        strbuf_printf(text, i ? ",%d" : " %d", brokers.ids[i]);
}

struct broker_list plan_move_receivers(const struct plan_move *m, struct arena *arena)
{
    if (plan_move_renews(m))
        return broker_list_copy(arena, broker_list_of(&m->renewed, 1));
    return broker_list_minus(arena, m->to, m->from);
}

enum move_trouble move_trouble_of(int64_t number)
{
    return number > 0 && number < TROUBLES ? (enum move_trouble)number : TROUBLE_NONE;
}

const char *move_trouble_text(enum move_trouble trouble)
{
    static const char *const texts[TROUBLES] = {
        [TROUBLE_NO_GAIN] = "the copy does not gain on its leader; see 'kraft-admin partitions explain'",
        [TROUBLE_TIER] = "the copy of a tiered partition does not advance; check the object store",
        [TROUBLE_THROTTLE] = "the throttle is below the partition's writes; raise it",
        [TROUBLE_DISK_FILLING] = "its target disk is filling; add a disk or delete data",
        [TROUBLE_DIR_FAILED] = "its target directory has failed",
        [TROUBLE_TARGET_DOWN] = "its target is down"};
    return texts[trouble];
}

// A line that cannot be read yields a move of an unknown topic, which the runner skips. One without a goal
// has `sole_goal`, since release 0.3.0 has written it.
static struct plan_move take_move(struct slice *text, enum autopilot_goal sole_goal, struct arena *arena)
{
    struct slice line = plan_take_field(text, '\n');
    struct slice topic = plan_take_field(&line, ' ');
    struct plan_move m = {.index = (partition_id)take_number(&line, ' ')};
    m.size = take_number(&line, ' ');
    m.from = plan_take_brokers(&line, arena);
    m.to = plan_take_brokers(&line, arena);
    int64_t goal = take_number(&line, ' ');
    m.goal = goal > 0 && goal < AUTOPILOT_GOALS ? (enum autopilot_goal)goal : sole_goal;
    m.trouble = move_trouble_of(take_number(&line, ' '));
    m.renewed = (broker_id)take_number(&line, ' ');
    if (line.len > 0 && !(broker_list_has(m.to, m.renewed) && uuid_parse(line, &m.dir)))
        m.dir = UUID_ZERO;
    if (plan_move_renews(&m))
        m.from = m.to;
    if (m.from.count > 0 && m.to.count > 0)
        (void)uuid_parse(topic, &m.topic);
    return m;
}

static void print_move(struct strbuf *text, const struct plan_move *m, struct arena *arena)
{
    char topic[UUID_TEXT_BYTES];
    uuid_format(m->topic, topic);
    strbuf_printf(text, "%s %d %lld", topic, m->index, (long long)m->size);
    plan_print_brokers(text, plan_move_renews(m)
                                 ? broker_list_minus(arena, m->from, plan_move_receivers(m, arena))
                                 : m->from);
    plan_print_brokers(text, m->to);
    if (m->goal)
        strbuf_printf(text, " %d %d", m->goal, m->trouble);
    if (plan_move_renews(m)) {
        char dir[UUID_TEXT_BYTES];
        uuid_format(m->dir, dir);
        strbuf_printf(text, " %d %s", m->renewed, dir);
    }
    strbuf_add_char(text, '\n');
}

static struct private_section chunk_section(int64_t chunk)
{
    return (struct private_section){.kind = PRIVATE_PLAN_PENDING, .index = (int32_t)chunk};
}

struct plan plan_read(const struct image *img)
{
    struct slice text = private_state_get(img, PRIVATE_PLAN, SLICE_LIT("status"));
    int64_t fields[PLAN_FIELDS];
    for (size_t i = 0; i < PLAN_FIELDS; i++)
        fields[i] = take_number(&text, ' ');
    struct plan plan;
    memcpy(&plan, fields, sizeof plan);
    if (slice_equal_str(text, UNTHROTTLED))
        plan.throttle = 0;
    return plan;
}

struct plan_moves plan_read_chunk(const struct image *img, int64_t chunk, struct arena *arena)
{
    struct slice text = private_section_get(img, chunk_section(chunk), SLICE_LIT("moves"));
    size_t lines = 0;
    for (struct slice rest = text; rest.len > 0; lines++)
        (void)plan_take_field(&rest, '\n');
    struct plan_moves moves = {arena_alloc(arena, lines * sizeof *moves.items + 1), 0};
    enum autopilot_goal sole_goal = lines > 0 ? autopilot_sole_goal(img) : AUTOPILOT_NO_GOAL;
    while (text.len > 0)
        moves.items[moves.count++] = take_move(&text, sole_goal, arena);
    return moves;
}

enum autopilot_goal plan_chunk_goal(const struct image *img, int64_t chunk, struct arena *arena)
{
    struct slice text = private_section_get(img, chunk_section(chunk), SLICE_LIT("moves"));
    return text.len > 0 ? take_move(&text, autopilot_sole_goal(img), arena).goal : AUTOPILOT_NO_GOAL;
}

struct plan_moves plan_read_running(const struct image *img, struct arena *arena)
{
    const struct image_config *running = private_state_section(img, PRIVATE_PLAN_RUNNING);
    struct plan_moves moves = {arena_alloc(arena, (size_t)running->entries_count * sizeof *moves.items + 1),
                               0};
    enum autopilot_goal sole_goal = autopilot_sole_goal(img);
    for (; moves.count < running->entries_count; moves.count++) {
        struct slice line = running->entries[moves.count].value;
        moves.items[moves.count] = take_move(&line, sole_goal, arena);
    }
    return moves;
}

static const char *running_key(struct uuid topic, partition_id index, struct arena *arena)
{
    char text[UUID_TEXT_BYTES];
    uuid_format(topic, text);
    return arena_printf(arena, "%s:%d", text, index);
}

bool plan_find_running(const struct image *img, struct uuid topic, partition_id index, struct arena *arena,
                       struct plan_move *out)
{
    if (private_state_section(img, PRIVATE_PLAN_RUNNING)->entries_count == 0)
        return false;
    struct slice line =
        private_state_get(img, PRIVATE_PLAN_RUNNING, slice_str(running_key(topic, index, arena)));
    if (line.len == 0)
        return false;
    *out = take_move(&line, autopilot_sole_goal(img), arena);
    return true;
}

// Stores the text, or deletes the key if it is empty, and frees the text.
static void write_text(struct private_section section, const char *key, struct strbuf *text,
                       struct record_list *records)
{
    private_section_set(records, section, slice_str(key), text->len > 0 ? strbuf_slice(text) : SLICE_NULL);
    strbuf_fini(text);
}

void plan_write(const struct image *img, const struct plan *plan, struct record_list *records)
{
    struct plan stored = plan_read(img);
    if (memcmp(&stored, plan, sizeof stored) == 0)
        return;
    stored = *plan;
    stored.throttle = plan->throttle > 0 ? plan->throttle : plan->own_throttle;
    int64_t fields[PLAN_FIELDS];
    memcpy(fields, &stored, sizeof fields);
    struct strbuf text = {0};
    for (size_t i = 0; i < PLAN_FIELDS; i++)
        strbuf_printf(&text, i ? " %lld" : "%lld", (long long)fields[i]);
    if (stored.throttle != plan->throttle)
        strbuf_printf(&text, " " UNTHROTTLED);
    write_text(cluster_section(PRIVATE_PLAN), "status", &text, records);
}

void plan_write_chunk(int64_t chunk, struct plan_moves moves, struct record_list *records)
{
    struct strbuf text = {0};
    for (int32_t i = 0; i < moves.count; i++)
        print_move(&text, &moves.items[i], records->arena);
    write_text(chunk_section(chunk), "moves", &text, records);
}

void plan_write_running(const struct plan_move *m, bool running, struct record_list *records)
{
    struct strbuf text = {0};
    if (running)
        print_move(&text, m, records->arena);
    write_text(cluster_section(PRIVATE_PLAN_RUNNING), running_key(m->topic, m->index, records->arena), &text,
               records);
}

bool plan_append(struct plan *plan, struct plan_moves moves, struct record_list *records)
{
    size_t written = 0;
    for (const struct plan_move *m = moves.items, *end = m + moves.count; m < end;) {
        struct strbuf text = {0};
        bool overflow = false;
        for (; m < end && text.len < CHUNK_BYTES; m++) {
            print_move(&text, m, records->arena);
            overflow |=
                __builtin_add_overflow(plan->bytes_total, m->size * plan_move_copies(m), &plan->bytes_total);
        }
        written += text.len;
        write_text(chunk_section(plan->chunks++), "moves", &text, records);
        if (overflow || written > APPEND_BYTES_MAX || plan->chunks > CHUNKS_MAX)
            return false;
    }
    plan->moves_total += moves.count;
    return true;
}
