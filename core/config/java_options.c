// SPDX-License-Identifier: Apache-2.0
// Finds -D options in the environment.
#include "core/config/java_options.h"

#define SPACES " \t\r\n"

static struct slice unquoted(struct slice text)
{
    bool quoted = text.len >= 2 && (text.data[0] == '"' || text.data[0] == '\'') &&
                  text.data[0] == text.data[text.len - 1];
    return quoted ? slice_of(text.data + 1, text.len - 2) : text;
}

static void find_last(const char *options, struct slice name, struct slice *value)
{
    for (size_t len; (len = strcspn(options += strspn(options, SPACES), SPACES)) > 0; options += len) {
        struct slice word = unquoted(slice_of(options, len));
        size_t head = strlen("-D=") + name.len;
        if (word.len >= head && memcmp(word.data, "-D", 2) == 0 &&
            memcmp(word.data + 2, name.data, name.len) == 0 && word.data[head - 1] == '=')
            *value = unquoted(slice_of(word.data + head, word.len - head));
    }
}

struct slice java_option(char *const *environment, struct slice name)
{
    static const char *const variables[] = {"JAVA_TOOL_OPTIONS=", "JDK_JAVA_OPTIONS=",
                                            "KAFKA_JVM_PERFORMANCE_OPTS=", "KAFKA_OPTS="}; // later ones win
    struct slice value = SLICE_NULL;
    for (size_t v = 0; v < sizeof variables / sizeof *variables; v++)
        for (size_t i = 0; environment && environment[i]; i++)
            if (strncmp(environment[i], variables[v], strlen(variables[v])) == 0)
                find_last(environment[i] + strlen(variables[v]), name, &value);
    return value;
}
