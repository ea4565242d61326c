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

static size_t word_length(const char *text, bool quotes)
{
    size_t len = 0;
    for (char quote = 0; text[len] && (quote || !strchr(SPACES, text[len])); len++)
        if (quotes && (quote ? text[len] == quote : text[len] == '"' || text[len] == '\''))
            quote = (char)(quote ? 0 : text[len]);
    return len;
}

static void find_last(const char *options, bool quotes, struct slice name, struct slice *value)
{
    for (size_t len; (len = word_length(options += strspn(options, SPACES), quotes)) > 0; options += len) {
        struct slice word = quotes ? unquoted(slice_of(options, len)) : slice_of(options, len);
        size_t head = strlen("-D=") + name.len;
        if (word.len < head || memcmp(word.data, "-D", 2) != 0 ||
            memcmp(word.data + 2, name.data, name.len) != 0 || word.data[head - 1] != '=')
            continue;
        *value = slice_of(word.data + head, word.len - head);
        *value = quotes ? unquoted(*value) : *value;
    }
}

// The JVM honors quotes in its own variables. Kafka's scripts only split theirs at spaces.
struct slice java_option(char *const *environment, struct slice name)
{
    static const char *const variables[] = {"JAVA_TOOL_OPTIONS=", "JDK_JAVA_OPTIONS=",
                                            "KAFKA_JVM_PERFORMANCE_OPTS=", "KAFKA_OPTS="}; // later ones win
    struct slice value = SLICE_NULL;
    for (size_t v = 0; v < sizeof variables / sizeof *variables; v++)
        for (size_t i = 0; environment && environment[i]; i++)
            if (strncmp(environment[i], variables[v], strlen(variables[v])) == 0)
                find_last(environment[i] + strlen(variables[v]), variables[v][0] == 'J', name, &value);
    return value;
}
