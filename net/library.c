// SPDX-License-Identifier: Apache-2.0
// dlopen and dlsym over a table of functions.
#include "net/library.h"

#include <dlfcn.h>
#include <string.h>

int library_load(const char *file, const char *package, const struct library_symbol *symbols,
                 struct errmsg *msg)
{
    void *handle = dlopen(file, RTLD_NOW | RTLD_LOCAL), *found = handle;
    for (const struct library_symbol *s = symbols; found && s->name; s++) {
        found = dlsym(handle, s->name);
        memcpy(s->pointer, &found, sizeof found);
    }
    return found ? 0 : err_set(msg, ERR_UNSUPPORTED, "%s; install the package %s", dlerror(), package);
}
