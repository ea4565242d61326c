// SPDX-License-Identifier: Apache-2.0
// The plan of a reversal: what the old source cuts off, which of its log starts rise, and which configs
// change.
//
// Records are counted by their offsets, and their bytes are estimated from the size of the replica.
#include "core/config/check.h"
#include "core/config/resolve.h"
#include "core/metadata/mirror/mirror_configs.h"
#include "core/metadata/mirror/mirror_old_rows.h"
#include "core/metadata/mirror/seen_configs.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/gen/describe_copied_request.h"
#include "core/protocol/gen/describe_copied_response.h"
#include "core/replica_rules/mirror/log_comparison.h"
#include "tools/kraft-admin/mirror/mirror_takeover.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/topics.h"

#define OFFSET_LOCAL_START (-4) // timestamps of ListOffsets
#define OFFSET_LAST_UPLOADED (-5)
#define BATCH_TOPICS 200 // whose offsets and configs are read together

typedef struct kp_describe_configs_response_describe_configs_result topic_configs;
typedef struct kp_describe_configs_response_describe_configs_resource_result topic_config;

// One topic, as the source has it.
struct original {
    const mirror_topic_report *copy;
    const listed_topic *listed;
    struct partition_offset *starts, *ends, *stable; // the last where its open transactions begin
    struct log_search *searches;                     // in the order of `listed`
    topic_configs configs, copy_configs;
};

void plan_say(struct planner *p, const char *list, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    json_array_append_new(json_object_get(p->plan, list), json_vsprintf(fmt, args));
    va_end(args);
}

static json_t *add_row(struct planner *p, const char *list, struct slice topic, json_t *row)
{
    json_object_set_new(row, "topic", admin_text(topic));
    json_array_append_new(json_object_get(p->plan, list), row);
    return row;
}

// ---- configs

static int read_configs(struct admin *a, const struct kp_describe_configs_response *batch, struct slice topic,
                        topic_configs *out)
{
    const topic_configs *known = configs_find_topic(batch, topic);
    if (known) {
        *out = *known;
        return ADMIN_OK;
    }
    struct kp_describe_configs_response r;
    int status = admin_report(a, configs_fetch(a, ADMIN_NEEDED, CONFIG_RESOURCE_TOPIC, topic, false, &r));
    if (status == ADMIN_OK)
        *out = r.results[0];
    return status;
}

static const topic_config *find_config(const topic_configs *all, struct slice name)
{
    for (int32_t i = 0; i < all->configs_count; i++)
        if (slice_equal(all->configs[i].name, name))
            return &all->configs[i];
    return NULL;
}

static struct slice override_of(const mirror_report *m, struct slice name)
{
    for (int32_t i = 0; m && i < m->settings_count; i++)
        if (slice_equal(mirror_config_key(m->settings[i].name), name))
            return m->settings[i].value;
    return SLICE_NULL;
}

// What the source's topic will have of a config that differs here; null if it keeps its own.
static struct slice next_value(const struct planner *p, const topic_config *there, const topic_config *here)
{
    if (!slice_is_null(override_of(p->theirs, here->name)) ||
        slice_equal(override_of(p->ours, here->name), here->value) || mirror_config_is_sites_own(here->name))
        return SLICE_NULL;
    bool on_topic = here->config_source == CONFIG_SOURCE_TOPIC || there->config_source == CONFIG_SOURCE_TOPIC;
    if (!on_topic && !mirror_config_is_always_copied(here->name))
        return SLICE_NULL;
    if (p->keeps && mirror_config_retains_as_much(here->name, there->value, here->value))
        return SLICE_NULL;
    return here->value;
}

// False: the cluster does not tell. The source's mirror prefers its own row to one of the same version.
static bool read_seen(struct planner *p, struct admin *site, struct slice other_id)
{
    const struct kp_describe_copied_request q = {.cluster_id = other_id};
    struct kp_describe_copied_response r;
    if (admin_call(site, KP_API_DESCRIBE_COPIED, &q, &r) != 0 || r.error_code != KE_NONE)
        return false;
    for (const struct kp_describe_copied_response_row *in = r.rows; in < r.rows + r.rows_count; in++) {
        if (in->kind < 0 || in->kind >= COPIED_KINDS || in->part.len > 0)
            continue;
        struct seen_row row = {in->version, in->value, site == p->source};
        const struct seen_row *known = hmap_get(&p->seen[in->kind], in->name);
        if (!known || row.version > known->version || (row.version == known->version && row.theirs))
            (void)hmap_put(&p->seen[in->kind], in->name, arena_dup(&site->arena, &row, sizeof row));
    }
    return true;
}

// What was last seen of a config, with this cluster as the local one.
static struct seen_config find_seen(const struct seen_row *r, struct slice name)
{
    struct slice text = r->value;
    const uint8_t *space = text.len > 0 ? memchr(text.data, ' ', text.len) : NULL; // behind the era
    if (!space)
        return (struct seen_config){0};
    return sync_seen_find(slice_of(space + 1, text.len - (size_t)(space + 1 - text.data)), r->theirs, name);
}

static bool is_as_seen(const topic_config *c, struct seen_value seen)
{
    bool counts = c->config_source == CONFIG_SOURCE_TOPIC || mirror_config_is_always_copied(c->name);
    return slice_equal(seen.text, counts ? c->value : SLICE_NULL);
}

static bool has_config(const topic_configs *all, const char *name, const char *word)
{
    const topic_config *c = find_config(all, slice_str(name));
    return c && c->value.len > 0 && memmem(c->value.data, c->value.len, word, strlen(word));
}

// Each site keeps its value. But the source follows this cluster's log starts, and so its retention.
static void plan_difference(struct planner *p, const struct original *o, const topic_configs *own,
                            const topic_config *here, const topic_config *there)
{
    bool deletes_more = mirror_config_is_retention(here->name)
                            ? !mirror_config_retains_as_much(here->name, here->value, there->value)
                            : !has_config(&o->configs, "cleanup.policy", "delete");
    bool reaches_source = deletes_more && has_config(own, "cleanup.policy", "delete") && !p->keeps;
    plan_say(p, reaches_source ? "obstacles" : "notes",
             SLICE_FMT " has " SLICE_FMT "=" SLICE_FMT " here, but " SLICE_FMT " at the source%s",
             SLICE_ARG(o->copy->name), SLICE_ARG(here->name), SLICE_ARG(here->value), SLICE_ARG(there->value),
             reaches_source
                 ? ", which would lose what this cluster deletes. Set that value here, or pass --keep"
                 : ". Each site keeps its own.");
}

// The source takes what has changed here while the topic was writable. Without a row, it takes whatever
// differs, and a mirror that keeps records takes every longer retention.
static bool is_taken_over(const struct planner *p, const struct seen_row *row, const topic_config *here,
                          const topic_config *there, bool promoted)
{
    if (!row || (p->keeps && mirror_config_is_retention(here->name)))
        return true;
    struct seen_config seen = find_seen(row, here->name);
    if (is_as_seen(here, seen.local))
        return seen.local.unsent;
    return promoted || (row->theirs && is_as_seen(there, seen.source));
}

// Until the promotion, this cluster still takes what has changed there.
static void plan_configs(struct planner *p, const struct original *o, bool promoted)
{
    const struct seen_row *row = hmap_get(&p->seen[COPIED_TOPIC], o->copy->name);
    const topic_configs own = o->copy_configs;
    for (int32_t i = 0; i < own.configs_count; i++) {
        const topic_config *here = &own.configs[i], *there = find_config(&o->configs, here->name);
        struct slice next =
            there && !slice_equal(there->value, here->value) ? next_value(p, there, here) : SLICE_NULL;
        if (slice_is_null(next))
            continue;
        struct seen_config seen = row ? find_seen(row, here->name) : (struct seen_config){0};
        bool is_taken = is_taken_over(p, row, here, there, promoted);
        if (is_taken && has_config(&own, "cleanup.policy", "delete") &&
            mirror_config_is_retention(here->name) &&
            !mirror_config_retains_as_much(here->name, next, there->value))
            plan_say(p, "notes",
                     SLICE_FMT
                     " then retains less at the source, which deletes what exceeds the new " SLICE_FMT
                     ". To prevent that, raise it here first.",
                     SLICE_ARG(o->copy->name), SLICE_ARG(here->name));
        if (is_taken)
            (void)add_row(p, "configs", o->copy->name,
                          json_pack("{s:o, s:o, s:o}", "config", admin_text(here->name), "now",
                                    admin_text(there->value), "then", admin_text(next)));
        else if (mirror_config_cleans_up(here->name) &&
                 (promoted || is_as_seen(there, seen.source) || !is_as_seen(here, seen.local)))
            plan_difference(p, o, &own, here, there);
    }
}

// ---- records

// Of one partition at a timestamp. False: the site does not tell.
static bool try_offset(struct admin *site, const listed_topic *topic, partition_id index, int64_t timestamp,
                       log_offset *out)
{
    listed_topic one = *topic;
    one.partitions_count = 1;
    struct partition_offset *found = NULL;
    for (; one.partitions < topic->partitions + topic->partitions_count; one.partitions++)
        if (one.partitions->partition_index == index)
            (void)offsets_try(site, &one, timestamp, false, &found);
    *out = found && found->error == KE_NONE ? found->offset : -1;
    return found && found->error == KE_NONE;
}

static int64_t estimate_bytes(struct planner *p, const struct original *o, int32_t at, int64_t records)
{
    if (!p->measured) {
        if (!inventory_read(p->source, ADMIN_OPTIONAL, NULL, INVENTORY_ALL, &p->sizes).failed)
            inventory_measure(p->source, ADMIN_OPTIONAL, &p->sizes);
        p->measured = true;
    }
    const struct inventory_partition *replica =
        inventory_partition(&p->sizes, o->copy->name, o->ends[at].partition);
    log_offset start = o->starts[at].offset;
    if (has_config(&o->configs, "remote.storage.enable", "true"))
        (void)try_offset(p->source, o->listed, o->ends[at].partition, OFFSET_LOCAL_START, &start);
    if (!replica || !replica->measured || start < 0 || start >= o->ends[at].offset)
        return -1;
    return (int64_t)((double)replica->size * (double)records / (double)(o->ends[at].offset - start));
}

static struct mirror_history history_of(const mirror_report *m, const struct original *o, partition_id index)
{
    const mirror_topic_report *t = mirror_find_topic(m, o->copy->name);
    if (!t || index >= t->partitions_count)
        return mirror_history_created_by(SITE_HERE);
    return mirror_history_reported(&t->partitions[index]);
}

const listed_topic *plan_find_listed(const struct kp_metadata_response *all, struct slice name)
{
    for (int32_t i = 0; i < all->topics_count; i++)
        if (slice_equal(all->topics[i].name, name))
            return &all->topics[i];
    return NULL;
}

static void fetch_headers(struct admin *a, struct log_comparison *c)
{
    struct arena scratch;
    struct kp_fetch_request q;
    struct kp_fetch_response r;
    struct kclient_conn *conn;
    arena_init(&scratch);
    kp_fetch_request_init(&q);
    log_comparison_build(c, &q, &scratch);
    if (kclient_node(a->client, c->leader, &conn, &a->err) == 0 &&
        kclient_call(conn, KP_API_FETCH, LOG_COMPARISON_FETCH_VERSION, &q, &r, &scratch, &a->err) == 0)
        log_comparison_take(c, &r);
    else
        log_comparison_fail(c, a->err.text);
    arena_fini(&scratch);
}

// The same comparison as the source makes before it cuts.
static void compare_logs(struct planner *p, struct original *o)
{
    size_t count = (size_t)o->listed->partitions_count, failed = 0;
    o->searches = arena_zalloc(&p->source->arena, count * sizeof *o->searches + 1);
    for (size_t at = 0; at < count; at++) {
        partition_id index = o->ends[at].partition;
        log_offset start = o->starts[at].offset, end = o->ends[at].offset;
        if (index < 0 || index >= o->copy->partitions_count || start < 0 || end < 0)
            continue;
        const mirror_partition_report *own = &o->copy->partitions[index];
        struct mirror_history theirs = history_of(p->theirs, o, index), ours = history_of(p->ours, o, index);
        o->searches[at] = (struct log_search){.topic = {o->listed->topic_id, o->copy->topic_id},
                                              .leader = {o->listed->partitions[at].leader_id, own->leader_id},
                                              .index = index,
                                              .copied = copied_range_of(&theirs, &ours, own->copied_epoch),
                                              .start = start,
                                              .end = end};
    }
    struct log_comparison *c = log_comparison_new(o->searches, count, &p->source->arena);
    while (log_comparison_next(c))
        fetch_headers(c->side == OLD_SOURCE ? p->source : p->here, c);
    for (const struct log_search *s = o->searches; s < o->searches + count; s++)
        if (s->failure && failed++ == 0)
            plan_say(p, "notes",
                     SLICE_FMT " may have longer tails, since partition %d could not be compared: %s.",
                     SLICE_ARG(o->copy->name), s->index, s->failure);
}

// Returns where the source's log will end.
static log_offset plan_cut(struct planner *p, const struct original *o, int32_t at)
{
    struct slice name = o->copy->name;
    partition_id index = o->ends[at].partition;
    log_offset end = o->ends[at].offset, start = o->starts[at].offset;
    const struct log_search *search = &o->searches[at];
    log_offset cut = search->cut, fork = search->copied.end;
    if (cut < 0)
        plan_say(p, "obstacles",
                 SLICE_FMT "-%d has not stored its fork yet; it needs a leader and enough in-sync replicas",
                 SLICE_ARG(name), index);
    bool compacted = has_config(&o->configs, "cleanup.policy", "compact");
    if (cut < 0 || cut >= end)
        return end;
    if (cut < fork)
        plan_say(p, "notes",
                 SLICE_FMT
                 "-%d was copied up to offset %lld, but the source may have lost records and reused "
                 "their offsets. So its tail begins at %lld.",
                 SLICE_ARG(name), index, (long long)fork, (long long)cut);
    int64_t records = end - (cut > start ? cut : start);
    bool anew = compacted || cut < start;
    log_offset last;
    bool tiered = has_config(&o->configs, "remote.storage.enable", "true");
    bool uploaded =
        tiered && try_offset(p->source, o->listed, index, OFFSET_LAST_UPLOADED, &last) && last >= cut;
    (void)add_row(p, "cuts", name,
                  json_pack("{s:i, s:I, s:I, s:o, s:b, s:b}", "partition", index, "fork_offset",
                            (json_int_t)cut, "records", (json_int_t)records, "bytes",
                            mirror_number(estimate_bytes(p, o, at, records)), "copied_anew", anew, "uploaded",
                            uploaded));
    return cut;
}

static void plan_start(struct planner *p, const struct original *o, int32_t at, log_offset end)
{
    partition_id index = o->ends[at].partition;
    log_offset from = o->starts[at].offset, to = o->copy->partitions[index].log_start;
    bool anew = end < o->ends[at].offset && has_config(&o->configs, "cleanup.policy", "compact");
    if (p->keeps && !anew && to > end)
        plan_say(p, "notes",
                 SLICE_FMT
                 "-%d starts at %lld here, but ends at %lld there. It keeps its records, and stops.",
                 SLICE_ARG(o->copy->name), index, (long long)to, (long long)end);
    if ((p->keeps && !anew) || to <= from || end <= from)
        return;
    (void)add_row(p, "starts", o->copy->name,
                  json_pack("{s:i, s:I, s:I, s:I}", "partition", index, "now", (json_int_t)from, "then",
                            (json_int_t)to, "records", (json_int_t)((to < end ? to : end) - from)));
}

// Whether this cluster has written something behind the marker at `fork` longer ago than tombstones stay.
static bool may_have_purged(struct planner *p, const struct original *o, partition_id index, log_offset fork)
{
    const listed_topic *own = plan_find_listed(&p->own, o->copy->name);
    const topic_config *retention = find_config(&o->configs, SLICE_LIT("delete.retention.ms"));
    int64_t retention_ms;
    log_offset young;
    if (!own || !retention || !config_read_long(retention->value, &retention_ms) ||
        retention_ms >= group_wall_ms() || o->copy->partitions[index].high_watermark <= fork + 1)
        return false;
    return try_offset(p->here, own, index, group_wall_ms() - retention_ms, &young) &&
           (young < 0 || young > fork + 1);
}

// What may keep a partition that was promoted here from following at once.
static void plan_delays(struct planner *p, const struct original *o, int32_t at, log_offset cut)
{
    partition_id index = o->ends[at].partition;
    log_offset end = o->ends[at].offset;
    if (o->stable[at].error == KE_NONE && o->stable[at].offset < end)
        plan_say(p, "notes",
                 SLICE_FMT
                 "-%d has an open transaction there. It is cut once that has ended, so that its tail "
                 "has the outcome.",
                 SLICE_ARG(o->copy->name), index);
    if (cut == end && end > o->starts[at].offset && has_config(&o->configs, "cleanup.policy", "compact") &&
        may_have_purged(p, o, index, cut))
        plan_say(p, "notes",
                 SLICE_FMT
                 "-%d is compacted, and was promoted longer ago than delete.retention.ms. If tombstones "
                 "were purged since, it stops there; then run 'mirror recopy' there.",
                 SLICE_ARG(o->copy->name), index);
}

static void plan_partition(struct planner *p, const struct original *o, int32_t at, bool promoted)
{
    log_offset end = promoted ? plan_cut(p, o, at) : o->ends[at].offset;
    plan_start(p, o, at, end);
    if (promoted)
        plan_delays(p, o, at, end);
}

// ---- topics

// Whether the source's topic has been cut already.
static bool follows(const struct planner *p, const mirror_topic_report *copy)
{
    const mirror_topic_report *back = mirror_find_topic(p->theirs, copy->name);
    return back && mirror_report_is_promoted(p->ours, copy) && !mirror_report_is_promoted(p->theirs, back) &&
           mirror_sum_of_topic(back).waiting == 0;
}

static void plan_topic(struct planner *p, struct original o)
{
    const mirror_topic_report *copy = o.copy;
    const listed_topic *listed = o.listed;
    bool promoted = mirror_report_is_promoted(p->ours, copy);
    if (promoted && listed->partitions_count > copy->partitions_count) {
        plan_say(p, "obstacles",
                 SLICE_FMT " has %d partitions at the source; add as many here with 'topics alter'",
                 SLICE_ARG(copy->name), listed->partitions_count);
        return;
    }
    if (promoted)
        compare_logs(p, &o);
    for (int32_t at = 0; at < listed->partitions_count; at++) {
        partition_id index = o.ends[at].partition;
        if (o.starts[at].error != KE_NONE || o.ends[at].error != KE_NONE)
            plan_say(p, "obstacles", SLICE_FMT "-%d has no leader at the source", SLICE_ARG(copy->name),
                     index);
        else if (index >= 0 && index < copy->partitions_count)
            plan_partition(p, &o, at, promoted);
    }
    plan_configs(p, &o, promoted);
}

static int plan_topics(struct planner *p, const listed_topic *topics, size_t count)
{
    struct partition_offset *starts, *ends, *stable;
    struct kp_describe_configs_response there, here;
    int status = offsets_of_all(p->source, topics, count, OFFSET_EARLIEST, false, &starts);
    if (status != ADMIN_OK ||
        (status = offsets_of_all(p->source, topics, count, OFFSET_LATEST, false, &ends)) != ADMIN_OK ||
        (status = offsets_of_all(p->source, topics, count, OFFSET_LATEST, true, &stable)) != ADMIN_OK)
        return status;
    configs_fetch_topics(p->source, ADMIN_NEEDED, topics, count, &there);
    configs_fetch_topics(p->here, ADMIN_NEEDED, topics, count, &here);
    for (size_t i = 0, at = 0; i < count; at += (size_t)topics[i++].partitions_count) {
        struct original o = {.copy = mirror_find_topic(p->ours, topics[i].name),
                             .listed = &topics[i],
                             .starts = starts + at,
                             .ends = ends + at,
                             .stable = stable + at};
        if ((status = read_configs(p->source, &there, topics[i].name, &o.configs)) != ADMIN_OK ||
            (status = read_configs(p->here, &here, topics[i].name, &o.copy_configs)) != ADMIN_OK)
            break;
        plan_topic(p, o);
    }
    return status;
}

static bool has_copy(const mirrors_report *here, const listed_topic *listed)
{
    for (const mirror_report *m = here->mirrors; m < here->mirrors + here->mirrors_count; m++)
        for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
            if (slice_equal(t->name, listed->name) &&
                (uuid_equal(t->source_topic_id, listed->topic_id) || !mirror_report_is_promoted(m, t)))
                return true;
    return false;
}

const mirror_report *plan_find_maker(const mirrors_report *site, const listed_topic *listed,
                                     const mirror_topic_report **copy)
{
    for (const mirror_report *m = site->mirrors; m < site->mirrors + site->mirrors_count; m++)
        for (*copy = m->topics; *copy < m->topics + m->topics_count; ++*copy)
            if (uuid_equal((*copy)->topic_id, listed->topic_id))
                return m;
    return NULL;
}

// A matching topic that has no copy here would stay writable at the source.
static void plan_unshared(struct planner *p)
{
    for (const listed_topic *t = p->all.topics; t < p->all.topics + p->all.topics_count; t++) {
        const listed_topic *own = plan_find_listed(&p->own, t->name);
        const mirror_topic_report *back = NULL;
        const mirror_report *maker = plan_find_maker(&p->mirrors_there, t, &back);
        bool is_copy = maker && (!mirror_report_is_promoted(maker, back) || mirror_report_is_drill(back));
        bool is_chosen = !args_flag(&p->here->args, "topics") || mirror_find_topic(p->ours, t->name);
        if (t->is_internal || !is_chosen || is_copy || has_copy(&p->mirrors_here, t) ||
            !mirror_takes_topic(p->ours, t->name))
            continue;
        const char *way = "or leave it out with 'kraft-admin mirror alter --exclude'";
        if (own && maker && uuid_equal(back->source_topic_id, own->topic_id))
            plan_say(p, "obstacles",
                     "the source has copied topic " SLICE_FMT
                     " from here, and promoted it. Run 'kraft-admin mirror discard " SLICE_FMT
                     " --force --topics " SLICE_FMT "' there, %s",
                     SLICE_ARG(t->name), SLICE_ARG(maker->name), SLICE_ARG(t->name), way);
        else if (own)
            plan_say(p, "obstacles",
                     "each cluster has its own topic " SLICE_FMT
                     ". Save the source's records and delete it there, %s",
                     SLICE_ARG(t->name), way);
        else if (mirror_is(p->ours, MIRROR_PROMOTED))
            plan_say(p, "obstacles",
                     "only the source has topic " SLICE_FMT
                     ". Delete it there, %s. To keep it, leave it out, "
                     "copy it with another mirror and reverse that one",
                     SLICE_ARG(t->name), way);
    }
}

static int read_sites(struct planner *p)
{
    int status = admin_report(p->source, admin_metadata(p->source, ADMIN_NEEDED, NULL, &p->all));
    if (status != ADMIN_OK ||
        (status = admin_report(p->here, admin_metadata(p->here, ADMIN_NEEDED, NULL, &p->own))) != ADMIN_OK)
        return status;
    bool has_ours = read_seen(p, p->here, p->all.cluster_id);
    if (!read_seen(p, p->source, p->own.cluster_id) || !has_ours)
        plan_say(p, "notes",
                 "A cluster has not told what it has copied, so other configs and ACLs may change.");
    status = admin_report(p->here, mirror_survey(p->here, NULL, &p->mirrors_here));
    return status == ADMIN_OK ? admin_report(p->source, mirror_survey(p->source, NULL, &p->mirrors_there))
                              : status;
}

int mirror_plan(struct admin *here, struct admin *source, const mirror_report *ours,
                const mirror_report *theirs, bool keeps, json_t **plan)
{
    struct planner p = {.here = here, .source = source, .ours = ours, .theirs = theirs, .keeps = keeps};
    *plan = p.plan =
        json_pack("{s:[], s:[], s:[], s:[], s:[], s:[], s:[], s:[], s:[], s:[]}", "topics", "cuts",
                  "diverged", "starts", "configs", "notes", "obstacles", "new_topics", "acls", "groups");
    for (int i = 0; i < COPIED_KINDS; i++)
        hmap_init_for_peers(&p.seen[i], HMAP_SLICE);
    int status = read_sites(&p);
    if (status == ADMIN_OK)
        plan_unshared(&p);
    listed_topic batch[BATCH_TOPICS];
    size_t count = 0;
    for (int32_t i = 0; status == ADMIN_OK && i < p.all.topics_count; i++) {
        const mirror_topic_report *copy = mirror_find_topic(ours, p.all.topics[i].name);
        if (!copy || !uuid_equal(copy->source_topic_id, p.all.topics[i].topic_id) || follows(&p, copy))
            continue;
        const mirror_topic_report *back = mirror_find_topic(theirs, copy->name);
        if (back && mirror_report_is_drill(back)) {
            plan_say(&p, "obstacles",
                     SLICE_FMT
                     " is in a drill at the source. Run 'kraft-admin mirror discard' there, or leave it "
                     "out with --topics",
                     SLICE_ARG(copy->name));
            continue;
        }
        json_array_append_new(json_object_get(p.plan, "topics"), admin_text(copy->name));
        batch[count++] = p.all.topics[i];
        if (count == BATCH_TOPICS) {
            status = plan_topics(&p, batch, count);
            count = 0;
        }
    }
    if (count > 0)
        status = plan_topics(&p, batch, count);
    admin_sort(json_object_get(p.plan, "topics"), NULL);
    admin_sort(json_object_get(p.plan, "cuts"), "topic");
    admin_sort(json_object_get(p.plan, "starts"), "topic");
    admin_sort(json_object_get(p.plan, "configs"), "topic");
    if (status == ADMIN_OK)
        mirror_plan_takeover(&p);
    for (int i = 0; i < COPIED_KINDS; i++)
        hmap_fini(&p.seen[i]);
    return status;
}
