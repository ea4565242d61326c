// SPDX-License-Identifier: Apache-2.0
// A document has sections, or is a Kubernetes resource: a KafkaTopic, a list of resources, or one to skip.
#include "tools/kraft-admin/apply/sources.h"

#include "core/config/check.h"
#include "tools/kraft-admin/apply/files.h"
#include "tools/kraft-admin/apply/strimzi.h"

static void skip(struct apply *p, struct sources *s, struct place place, const char *why)
{
    apply_warn(p, place, "skipped, because %s", why);
    if (!s->skipped.file)
        s->skipped = place;
}

static void read_entry(struct apply *p, struct sources *s, int kind, const struct node *map)
{
    const struct apply_section *section = apply_sections[kind];
    if (!apply_check_keys(p, map, section->keys) || !apply_check_values(p, map))
        return;
    void *entry = arena_zalloc(&p->a->arena, section->entry_size);
    section->read(p, map, entry);
    strbuf_add(&s->entries[kind].items, entry, section->entry_size);
    s->entries[kind].count++;
}

static void read_sections(struct apply *p, struct sources *s, const struct node *document)
{
    (void)apply_check_keys(p, document, (const char *[]){"topics", "users", "acls", "quotas", NULL});
    for (int kind = 0; kind < APPLY_SECTIONS; kind++) {
        for (const struct node *n = document->type == NODE_MAP ? document->first : NULL; n; n = n->next)
            if (n->type == NODE_NULL && strcmp(n->key, apply_sections[kind]->name) == 0)
                s->blank[kind] = n->place;
        const struct node *list = document_get(document, apply_sections[kind]->name);
        if (!list)
            continue;
        s->entries[kind].present = true;
        if (list->type != NODE_LIST) {
            apply_error(p, list->place, "%s takes a list: start each entry with '- '", list->key);
            continue;
        }
        for (const struct node *n = list->first; n && apply_reads_on(p); n = n->next)
            read_entry(p, s, kind, n);
    }
}

// Keys without any value, as a failed template leaves them. {} is not blank.
static bool is_blank(const struct node *document)
{
    if (document->type != NODE_MAP || !document->first)
        return false;
    for (const struct node *n = document->first; n; n = n->next)
        if (n->type != NODE_NULL)
            return false;
    return true;
}

// With a section, it is ours, and its other keys are mistakes.
static bool is_resource(const struct node *document)
{
    for (int kind = 0; kind < APPLY_SECTIONS; kind++)
        if (document_get(document, apply_sections[kind]->name))
            return false;
    const struct node *kind = document_get(document, "kind");
    return kind && kind->type == NODE_SCALAR;
}

static void read_kafka_topic(struct apply *p, struct sources *s, const struct node *resource)
{
    const char *cluster = strimzi_cluster(resource);
    if (cluster && s->strimzi_cluster && strcmp(cluster, s->strimzi_cluster) != 0)
        apply_warn(p, resource->place, "this topic is labelled for the cluster %s and an earlier one for %s",
                   cluster, s->strimzi_cluster);
    if (cluster)
        s->strimzi_cluster = cluster;
    const struct node *entry = strimzi_topic(p, resource);
    s->entries[APPLY_TOPICS].present = true;
    if (entry)
        read_entry(p, s, APPLY_TOPICS, entry);
}

static void read_document(struct apply *p, struct sources *s, const struct node *document, bool is_item)
{
    if (!is_resource(document)) {
        read_sections(p, s, document);
        return;
    }
    const char *kind = document_get(document, "kind")->text;
    const struct node *items = document_get(document, "items");
    bool is_list = strcmp(kind, "List") == 0 || strcmp(kind, "KafkaTopicList") == 0;
    if (text_equal_fold(slice_str(kind), "KafkaTopic"))
        read_kafka_topic(p, s, document);
    else if (is_list && !is_item && items && items->type == NODE_LIST)
        for (const struct node *n = items->first; n && apply_reads_on(p); n = n->next)
            read_document(p, s, n, true);
    else
        skip(p, s, document->place, arena_printf(&p->a->arena, "its kind is '%.80s', not KafkaTopic", kind));
}

void sources_read(struct apply *p, struct sources *out)
{
    const struct apply_file *files = files_read(p);
    bool has_file = false;
    bool has_document = false;
    for (const struct apply_file *f = files; f; f = f->next) {
        has_file |= f->is_read;
        for (const struct node *n = f->documents; n && apply_reads_on(p); n = n->next) {
            read_document(p, out, n, false);
            if (is_blank(n))
                skip(p, out, n->place, "its sections have no value; [] stands for none");
            else
                has_document = true;
        }
    }
    if (p->status != ADMIN_OK) // which files hold passwords is not known
        return;
    for (const struct apply_file *f = files; f; f = f->next) {
        const struct place place = {.file = f->path};
        if (f->is_read && !f->documents)
            skip(p, out, place, "it is empty");
        else if (!f->is_read && !(f->id && json_object_get(p->password_files, f->id)))
            skip(p, out, place, "it is hidden, or not a file that ends in .yaml, .yml or .json");
    }
    bool has_section = false;
    for (int kind = 0; kind < APPLY_SECTIONS; kind++)
        has_section |= out->entries[kind].present;
    bool needs_section = (has_document && out->skipped.file) || args_flag(&p->a->args, "check");
    if (!has_file)
        apply_error(p, NOWHERE, "found no file that ends in .yaml, .yml or .json");
    else if (needs_section && !has_section)
        apply_error(p, NOWHERE, "found no topics, users, acls or quotas, and no KafkaTopic");
}

void sources_fini(struct sources *s)
{
    for (int kind = 0; kind < APPLY_SECTIONS; kind++)
        strbuf_fini(&s->entries[kind].items);
}
