// SPDX-License-Identifier: Apache-2.0
// Walks folders with their subfolders and links. It passes over only what is known to declare nothing.
#include "tools/kraft-admin/apply/files.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "net/whole_file.h"
#include "tools/cli/named_file.h"
#include "tools/kraft-admin/apply/kustomization.h"

#define PATHS_MAX 100000 // so that a wrong folder, such as /, fails soon
#define FOLDER_DEPTH_MAX 32

static const char *const yaml_names[] = {"*.yaml", "*.yml", "*.json", "Kustomization", NULL};
static const char *const kustomization_names[] = {"kustomization.yaml", "kustomization.yml", "Kustomization",
                                                  NULL};
// Kubernetes keeps a mounted ConfigMap in ..data and a folder named by the time, and links to each file.
static const char *const harmless_names[] = {".",
                                             "..",
                                             "..data",
                                             "..[0-9][0-9][0-9][0-9]_*",
                                             ".git",
                                             ".gitattributes",
                                             ".github",
                                             ".gitignore",
                                             ".gitkeep",
                                             ".gitlab-ci.yml",
                                             ".editorconfig",
                                             ".DS_Store",
                                             "Thumbs.db",
                                             "*.md",
                                             "README",
                                             "README.txt",
                                             "LICENSE",
                                             "CODEOWNERS",
                                             "Makefile",
                                             NULL};

static const char not_listed[] =
    "the kustomization does not list it among its resources; to go by the lists alone, " KUSTOMIZATION_ADVICE;

// In a folder with a kustomization, the files that it does not list are left for read_unlisted.
enum listing { ALL_FILES, ONLY_LISTED };

struct walk {
    struct apply *p;
    json_t *visited; // a set of apply_file_id
    json_t *patches; // the same
    json_t *lists;   // the same, of the kustomizations
    json_t *named;   // the same, of what is not read
    size_t paths;
    size_t bytes; // that were read
    struct document_size expanded;
    bool stopped; // at a limit
    struct apply_file **end;
};

static bool matches(const char *name, const char *const *patterns)
{
    while (*patterns && fnmatch(*patterns, name, FNM_CASEFOLD) != 0)
        patterns++;
    return *patterns != NULL;
}

static struct apply_file *add_file(struct walk *w, struct apply_file file)
{
    struct apply_file *added = arena_dup(&w->p->a->arena, &file, sizeof file);
    *w->end = added;
    w->end = &added->next;
    return added;
}

static void visit(struct walk *w, const char *path, int depth);

static bool goes_on(const struct walk *w)
{
    return !w->stopped && apply_reads_on(w->p);
}

static void visit_resource(struct walk *w, const struct node *resource, int depth)
{
    const char *path = apply_path_beside(w->p->a, resource->place.file, resource->text);
    if (kustomization_is_remote(resource->text))
        add_file(w, (struct apply_file){.path = resource->text,
                                        .unread = "only Kustomize fetches it; " KUSTOMIZATION_ADVICE});
    else if (depth > FOLDER_DEPTH_MAX)
        apply_error(w->p, resource->place, "the resources have more than %d levels", FOLDER_DEPTH_MAX);
    else if (!apply_file_id(w->p->a, path))
        apply_error(w->p, resource->place, "%s: %s", path, strerror(errno));
    else
        visit(w, path, depth);
}

// The files of a generated ConfigMap or Secret may be for apply. An entry is PATH or KEY=PATH.
static void list_generator_files(struct walk *w, const struct node *generators)
{
    for (const struct node *g = generators ? generators->first : NULL; g; g = g->next) {
        const struct node *files = document_get(g, "files");
        for (const struct node *n = files ? files->first : NULL; n; n = n->next) {
            if (!n->text)
                continue;
            const char *equals = strchr(n->text, '=');
            const char *path = apply_path_beside(w->p->a, n->place.file, equals ? equals + 1 : n->text);
            add_file(w, (struct apply_file){path, apply_file_id(w->p->a, path),
                                            .unread = "it is only the content of a ConfigMap or Secret"});
        }
    }
}

// A patch that kustomization_check accepts is for another kind, and its file is no resource.
static void note_patch_files(struct walk *w, const struct node *patches)
{
    for (const struct node *patch = patches ? patches->first : NULL; patch; patch = patch->next) {
        const char *name = document_text(patch, "path");
        const char *id =
            name ? apply_file_id(w->p->a, apply_path_beside(w->p->a, patch->place.file, name)) : NULL;
        if (id)
            json_object_set_new(w->patches, id, json_true());
    }
}

static void follow_kustomization(struct walk *w, const struct node *document, const char *id, int depth)
{
    if (id)
        json_object_set_new(w->lists, id, json_true());
    kustomization_check(w->p, document);
    list_generator_files(w, document_get(document, "configMapGenerator"));
    list_generator_files(w, document_get(document, "secretGenerator"));
    note_patch_files(w, document_get(document, "patches"));
    note_patch_files(w, document_get(document, "patchesJson6902"));
    for (const struct node *list = document->first; list; list = list->next) {
        if (list->type == NODE_NULL || !kustomization_lists_resources(list->key))
            continue;
        for (const struct node *n = NULL; goes_on(w) && (n = apply_next(w->p, list, n)) != NULL;)
            visit_resource(w, n, depth + 1);
    }
}

static void read_file(struct walk *w, const char *path, const char *id, int depth)
{
    struct admin *a = w->p->a;
    const size_t bytes_max = (size_t)DOCUMENT_MIB_MAX << 20;
    const struct place place = {.file = strcmp(path, "-") == 0 ? "standard input" : path};
    struct strbuf text = {0};
    struct node *documents = NULL;
    int error = whole_file_read_text(named_file_stream(path), bytes_max - w->bytes, &text);
    w->bytes = error == EFBIG ? bytes_max + 1 : w->bytes + text.len;
    if (w->bytes > bytes_max) {
        apply_error(w->p, place, "the files have more than %d MiB", DOCUMENT_MIB_MAX);
    } else if (error) {
        apply_error(w->p, place, "%s", strerror(error));
    } else if (document_read(place.file, strbuf_slice(&text), &a->arena, &w->expanded, &documents, &a->err)) {
        (void)admin_refused(a, "%s:%s", place.file, a->err.text);
        (void)apply_check(w->p, ADMIN_USAGE);
        documents = NULL;
    } else {
        add_file(w, (struct apply_file){place.file, id, .documents = documents});
    }
    w->stopped =
        w->bytes > bytes_max || w->expanded.bytes > bytes_max || w->expanded.nodes > DOCUMENT_NODES_MAX;
    strbuf_fini(&text);
    for (const struct node *n = documents; n; n = n->next)
        if (kustomization_is(n))
            follow_kustomization(w, n, id, depth);
}

static void read_folder(struct walk *w, const char *path, enum listing listing, int depth);

static const char *path_in(struct walk *w, const char *folder, const char *name)
{
    return arena_printf(&w->p->a->arena, "%s%s%s", folder, folder[strlen(folder) - 1] == '/' ? "" : "/",
                        name);
}

static void name_unlisted(struct walk *w, const char *path, bool is_folder, int depth)
{
    const char *id = apply_file_id(w->p->a, path);
    if (id && (json_object_get(w->visited, id) || json_object_get(w->named, id)))
        return;
    if (id)
        json_object_set_new(w->named, id, json_true());
    if (is_folder)
        read_folder(w, path, ONLY_LISTED, depth);
    else
        add_file(w, (struct apply_file){path, id, .unread = not_listed});
}

// A hidden entry, or one with another ending, is listed as not read.
static void visit_entry(struct walk *w, const char *folder, const char *name, enum listing listing, int depth)
{
    struct admin *a = w->p->a;
    const char *path = path_in(w, folder, name);
    struct stat st;
    bool exists = stat(path, &st) == 0;
    bool is_folder = exists && S_ISDIR(st.st_mode);
    bool is_yaml = matches(name, yaml_names) && (!exists || S_ISREG(st.st_mode));
    if (++w->paths > PATHS_MAX || depth > FOLDER_DEPTH_MAX) {
        apply_error(w->p, (struct place){.file = folder}, "the folders have more than %d files or %d levels",
                    PATHS_MAX, FOLDER_DEPTH_MAX);
        w->stopped = true;
    } else if (*name != '.' && (is_folder || is_yaml)) {
        if (listing == ALL_FILES)
            visit(w, path, depth);
        else
            name_unlisted(w, path, is_folder, depth);
    } else if (!matches(name, harmless_names)) {
        add_file(w, (struct apply_file){path, apply_file_id(a, path),
                                        .unread =
                                            "it is hidden, or not a file that ends in .yaml, .yml or .json"});
    }
}

static void read_folder(struct walk *w, const char *path, enum listing listing, int depth)
{
    struct dirent **names;
    int count = scandir(path, &names, NULL, alphasort);
    if (count < 0) {
        apply_error(w->p, (struct place){.file = path}, "%s", strerror(errno));
        return;
    }
    for (int i = 0; i < count && listing == ALL_FILES && goes_on(w); i++) {
        const char *name = names[i]->d_name;
        const char *id =
            matches(name, kustomization_names) ? apply_file_id(w->p->a, path_in(w, path, name)) : NULL;
        if (!id)
            continue;
        visit_entry(w, path, name, ALL_FILES, depth + 1);
        if (json_object_get(w->lists, id))
            listing = ONLY_LISTED;
    }
    for (int i = 0; i < count; i++) {
        if (goes_on(w))
            visit_entry(w, path, names[i]->d_name, listing, depth + 1);
        free(names[i]);
    }
    free((void *)names);
}

static void visit(struct walk *w, const char *path, int depth)
{
    const char *id = apply_file_id(w->p->a, path);
    if (!id) {
        apply_error(w->p, (struct place){.file = path}, "%s", strerror(errno));
        return;
    }
    if (json_object_get(w->visited, id))
        return;
    json_object_set_new(w->visited, id, json_true());
    struct stat st;
    if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
        read_folder(w, path, ALL_FILES, depth);
    else
        read_file(w, path, id, depth);
}

// Whether it has sections of apply or Kubernetes resources.
static bool is_manifest(struct walk *w, const char *path)
{
    struct strbuf text = {0};
    struct arena arena;
    struct node *documents = NULL;
    bool found = false;
    arena_init(&arena);
    if (whole_file_read_text(named_file_stream(path), (size_t)DOCUMENT_MIB_MAX << 20, &text) != 0 ||
        document_read(path, strbuf_slice(&text), &arena, &(struct document_size){0}, &documents,
                      &w->p->a->err) != 0)
        documents = NULL;
    for (const struct node *n = documents; n && !found; n = n->next) {
        found = document_text(n, "kind") || kustomization_is(n);
        for (int kind = 0; kind < APPLY_SECTIONS; kind++)
            found |= document_get(n, apply_sections[kind]->name) != NULL;
    }
    arena_fini(&arena);
    strbuf_fini(&text);
    return found;
}

// Pipelines rely on a folder standing for all its manifests, so those are only warned of.
static void read_unlisted(struct walk *w, const struct apply_file *files)
{
    for (const struct apply_file *f = files; f && goes_on(w); f = f->next) {
        if (f->unread != not_listed || !f->id || json_object_get(w->visited, f->id) ||
            json_object_get(w->patches, f->id) || !is_manifest(w, f->path))
            continue;
        apply_warn(w->p, (struct place){.file = f->path}, "read although %s", not_listed);
        visit(w, f->path, 0);
    }
}

const struct apply_file *files_read(struct apply *p)
{
    struct apply_file *first = NULL;
    struct walk w = {.p = p,
                     .visited = json_object(),
                     .patches = json_object(),
                     .lists = json_object(),
                     .named = json_object(),
                     .end = &first};
    int next = 0;
    for (const char *path; goes_on(&w) && (path = args_each(&p->a->args, "file", &next)) != NULL;) {
        if (strcmp(path, "-") == 0)
            read_file(&w, path, NULL, 0);
        else
            visit(&w, path, 0);
    }
    read_unlisted(&w, first);
    for (struct apply_file **at = &first; *at;) { // a file is skipped once, unless another path has read it
        const char *id = (*at)->id;
        if (id && (json_object_get(w.patches, id) || ((*at)->unread && json_object_get(w.visited, id))))
            *at = (*at)->next;
        else
            at = &(*at)->next;
        if (id)
            json_object_set_new(w.visited, id, json_true());
    }
    json_decref(w.visited);
    json_decref(w.patches);
    json_decref(w.lists);
    json_decref(w.named);
    return first;
}
