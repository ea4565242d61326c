// SPDX-License-Identifier: Apache-2.0
// Loads a shared library on first use, so that a node that does not need it does not pay for its memory.
#ifndef KRAFT_NET_LIBRARY_H
#define KRAFT_NET_LIBRARY_H

#include <stddef.h>

#include "core/base/err.h"

// A table of these ends with {0}.
struct library_symbol {
    const char *name; // of a function
    void *pointer;    // address of the function pointer that takes it
};

// For a struct of function pointers that is named after the prefix of the library's functions: declares a
// member, and gives the table entry that fills it.
#define LIBRARY_FUNCTION(library, name) __typeof__(library##_##name) *name
#define LIBRARY_SYMBOL(library, name) ((struct library_symbol){#library "_" #name, &(library).name})

// The library stays loaded. ERR_UNSUPPORTED, with a message that names the package to install.
int library_load(const char *file, const char *package, const struct library_symbol *symbols,
                 struct errmsg *msg);

#endif
