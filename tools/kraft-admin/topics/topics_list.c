// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics list. A topic's size is that of one copy: the largest replica of each partition.
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/topics/topic_figures.h"
#include "tools/kraft-admin/topics/topic_moves.h"
#include "tools/kraft-admin/topics/topics.h"

#define ID_COLUMN 4

typedef struct kp_metadata_response_metadata_response_topic topic_metadata;

// Leaves in the response the topics that the command line selects.
static int select_topics(struct admin *a, struct kp_metadata_response *m)
{
    json_t *names, *missing = json_object();
    int status = names_select(a, NAMES_TOPIC, false, &names);
    for (size_t i = 0; i < json_array_size(names); i++)
        json_object_set_new(missing, names_at(names, i), json_null());
    int32_t kept = 0;
    for (const topic_metadata *t = m->topics; t < m->topics + m->topics_count; t++)
        if (args_flag(&a->args, "topic")
                ? json_object_deln(missing, (const char *)t->name.data, t->name.len) == 0
                : !t->is_internal || args_flag(&a->args, "internal"))
            m->topics[kept++] = *t;
    m->topics_count = kept;
    for (void *it = json_object_iter(missing); it; it = json_object_iter_next(missing, it))
        status =
            admin_refusal(a, slice_str(json_object_iter_key(it)), KE_UNKNOWN_TOPIC_OR_PARTITION, SLICE_NULL);
    json_decref(missing);
    return status;
}

int topics_list(struct admin *a)
{
    struct view view = {.columns = {{"TOPIC", "{topic}"},
                                    {"PARTITIONS", "{partitions}"},
                                    {"REPLICAS", "{replication_factor}"},
                                    {"SIZE", "{bytes/size}"},
                                    {"IN/S", "{bytes_in/size}"},
                                    {"OUT/S", "{bytes_out/size}"},
                                    {"RECORDS/S", "{record_rate|-}"}}};
    if (args_flag(&a->args, "ids")) { // scripts count its place from either end
        view.columns[ID_COLUMN].head = "ID";
        view.columns[ID_COLUMN].cell = "{topic_id}";
        view.columns[ID_COLUMN + 1].head = NULL;
    }
    struct kp_metadata_response m;
    int status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, NULL, &m));
    if (status || ((status = select_topics(a, &m)) && m.topics_count == 0))
        return status;
    struct topic_figures figures;
    topic_figures_read(a, &m, &figures);
    json_t *rows = json_array(), *moves = topic_moves_read_for(a, &m);
    for (const topic_metadata *topic = m.topics; topic < m.topics + m.topics_count; topic++) {
        char id[UUID_TEXT_BYTES];
        int replicas = topic->partitions_count > 0 ? topic->partitions[0].replica_nodes_count : 0;
        replicas = topic_moves_limit_factor(moves, topic->name, topic->partitions_count, replicas);
        uuid_format(topic->topic_id, id);
        json_t *row = json_pack("{s:o, s:s, s:i, s:i, s:b}", "topic", admin_text(topic->name), "topic_id", id,
                                "partitions", topic->partitions_count, "replication_factor", replicas,
                                "internal", topic->is_internal);
        topic_figures_show(&figures, topic, 0, topic->partitions_count, row);
        json_array_append_new(rows, row);
    }
    json_decref(moves);
    topic_figures_fini(&figures);
    admin_sort(rows, "topic");
    (void)admin_print(a, rows, &view);
    return status;
}
