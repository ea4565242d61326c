// SPDX-License-Identifier: Apache-2.0
// Only keys that are known to leave a KafkaTopic's name and spec alone are accepted.
#include "tools/kraft-admin/apply/kustomization.h"

#include <strings.h>

#define API_GROUP "kustomize.config.k8s.io/" // Flux has a Kustomization of another group

static bool starts_with(const char *text, const char *start)
{
    return text && strncmp(text, start, strlen(start)) == 0;
}

bool kustomization_is(const struct node *document)
{
    static const char *const names[] = {"kustomization.yaml", "kustomization.yml", "kustomization", NULL};
    const char *version = document_text(document, "apiVersion"), *kind = document_text(document, "kind");
    if (version || kind)
        return version ? starts_with(version, API_GROUP)
                       : document_is_one_of(kind, (const char *[]){"Kustomization", "Component", NULL});
    for (int k = 0; k < APPLY_SECTIONS; k++)
        if (document_get(document, apply_sections[k]->name))
            return false;
    const char *slash = strrchr(document->place.file, '/');
    return document->type == NODE_MAP && document_is_one_of(slash ? slash + 1 : document->place.file, names);
}

bool kustomization_lists_resources(const char *key)
{
    return document_is_one_of(key, (const char *[]){"resources", "bases", "components", NULL});
}

bool kustomization_has_blank_list(const struct node *document)
{
    for (const struct node *n = document->first; n; n = n->next)
        if (n->type == NODE_NULL && kustomization_lists_resources(n->key))
            return true;
    return false;
}

bool kustomization_is_remote(const char *resource)
{
    return strstr(resource, "://") || starts_with(resource, "git@") || starts_with(resource, "github.com/");
}

// A target's kind is a regular expression, so only a plain word is understood.
static bool patches_other_kinds(const struct node *patches)
{
    for (const struct node *patch = patches->first; patch; patch = patch->next) {
        const struct node *target = document_get(patch, "target");
        const char *kind = target ? document_text(target, "kind") : NULL;
        if (!kind || !*kind || strpbrk(kind, ".*+?|[({^$\\") || strcasecmp(kind, "KafkaTopic") == 0)
            return false;
    }
    return patches->type == NODE_LIST;
}

static bool leaves_topics_alone(const struct node *n)
{
    static const char *const harmless[] = {"apiVersion",
                                           "kind",
                                           "metadata",
                                           "namespace",
                                           "labels",
                                           "commonLabels",
                                           "images",
                                           "replicas", // of workloads
                                           "configMapGenerator",
                                           "secretGenerator",
                                           "generatorOptions",
                                           "buildMetadata",
                                           "sortOptions",
                                           NULL};
    bool is_empty = n->type == NODE_SCALAR ? !*n->text : !n->first;
    if (is_empty || kustomization_lists_resources(n->key) || document_is_one_of(n->key, harmless))
        return true;
    if (strcmp(n->key, "commonAnnotations") == 0)
        return !document_get(n, "strimzi.io/managed") && !document_get(n, "strimzi.io/pause-reconciliation");
    return starts_with(n->key, "patches") && patches_other_kinds(n);
}

void kustomization_check(struct apply *p, const struct node *document)
{
    for (const struct node *n = document->first; n; n = n->next)
        if (!leaves_topics_alone(n))
            apply_error(p, n->place,
                        "%.80s could add or change topics, and only Kustomize carries it out; %s", n->key,
                        KUSTOMIZATION_ADVICE);
}
