// SPDX-License-Identifier: Apache-2.0
// A path or name as one word of a command that a person pastes into a shell.
#ifndef KRAFT_BASE_SHELL_WORD_H
#define KRAFT_BASE_SHELL_WORD_H

#include "core/base/slice.h"

#define SHELL_WORD_BYTES 4096 // with the NUL

struct shell_word {
    char text[SHELL_WORD_BYTES];
};

// Quotes the text if a shell would not take it as it is. The word is printable UTF-8 on one line. A text that
// does not fit becomes a placeholder, because a part of a path is another path.
struct shell_word shell_word(struct slice text);
// The same for an operand of kraft-admin. One with a leading dash is given as --OPTION=TEXT.
struct shell_word shell_operand(const char *option, struct slice text);

// For the arguments of a printf.
#define SHELL_WORD(string) (shell_word(slice_str(string)).text)
#define SHELL_OPERAND(option, string) (shell_operand(option, slice_str(string)).text)

#endif
