// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics elect --dry-run: what an election would do, predicted from a broker's metadata.
#include "tools/kraft-admin/topics/impact_facts.h"

typedef struct kp_metadata_response_metadata_response_partition partition_row;

static bool has(const int32_t *ids, int32_t count, int32_t id)
{
    for (int32_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

// In an unclean election the controller chooses among the live replicas; it alone knows which lost their log.
static json_t *candidates_of(const partition_row *p, bool unclean)
{
    json_t *ids = json_array();
    for (int32_t i = 0; i < p->replica_nodes_count; i++) {
        int32_t id = p->replica_nodes[i];
        if (!has(p->offline_replicas, p->offline_replicas_count, id) &&
            (unclean || (i == 0 && has(p->isr_nodes, p->isr_nodes_count, id))))
            json_array_append_new(ids, json_integer(id));
    }
    return ids;
}

static json_t *preview(struct slice topic, const partition_row *p, bool unclean)
{
    json_t *candidates = candidates_of(p, unclean);
    const char *outcome = unclean ? "would elect one candidate; may lose records" : "would elect";
    if (json_array_size(candidates) == 0)
        outcome = unclean ? "no replica is online" : "the preferred replica is not in sync";
    return json_pack("{s:o, s:i, s:i, s:o, s:s}", "topic", admin_text(topic), "partition", p->partition_index,
                     "leader", p->leader_id, "candidates", candidates, "outcome", outcome);
}

int topics_elect_preview(struct admin *a, const char *topic, int32_t only, bool unclean)
{
    static const struct view view = {.empty = "no election is needed",
                                     .columns = {{"TOPIC", "{topic}"},
                                                 {"PARTITION", "{partition}"},
                                                 {"LEADER", "{leader|none}"},
                                                 {"CANDIDATES", "{candidates|none}"},
                                                 {"OUTCOME", "{outcome}"}}};
    struct kp_metadata_response m;
    int status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, topic, &m));
    if (status)
        return status;
    json_t *rows = json_array();
    for (int32_t t = 0; t < m.topics_count; t++)
        for (int32_t i = 0; i < m.topics[t].partitions_count; i++) {
            const partition_row *p = &m.topics[t].partitions[i];
            bool needed = unclean ? p->leader_id < 0
                                  : p->replica_nodes_count > 0 && p->leader_id != p->replica_nodes[0];
            if (!needed || (only >= 0 && p->partition_index != only))
                continue;
            json_t *row = preview(m.topics[t].name, p, unclean);
            if (unclean)
                impact_of_election(a, &m.topics[t], i, row);
            json_array_append_new(rows, row);
        }
    return admin_print(a, rows, &view);
}
