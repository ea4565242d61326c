// SPDX-License-Identifier: Apache-2.0
// Reads Kustomize's kustomization.yaml as a list of further files. Nothing is built, fetched or patched.
#ifndef KRAFT_TOOLS_ADMIN_APPLY_KUSTOMIZATION_H
#define KRAFT_TOOLS_ADMIN_APPLY_KUSTOMIZATION_H

#include "tools/kraft-admin/apply/apply.h"

#define KUSTOMIZATION_ADVICE "run: kubectl kustomize FOLDER | kraft-admin apply -"

// By its kind, or without one by the name of its file.
bool kustomization_is(const struct node *document);
// Reports each key that could make a topic differ from its file.
void kustomization_check(struct apply *p, const struct node *document);
// Whether a key's values name files, folders or URLs with resources.
bool kustomization_lists_resources(const char *key);
bool kustomization_has_blank_list(const struct node *document); // as a failed template leaves it
bool kustomization_is_remote(const char *resource);

#endif
