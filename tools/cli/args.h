// SPDX-License-Identifier: Apache-2.0
// The command-line parser of all programs. One table per command drives both parsing and --help.
#ifndef KRAFT_TOOLS_CLI_ARGS_H
#define KRAFT_TOOLS_CLI_ARGS_H

#include <stdbool.h>
#include <stdint.h>

#define ARGS_OPTIONS_MAX 512 // options on one command line
#define ARGS_RUN (-1)        // result of args_parse: run the command
#define ARGS_USAGE 2         // exit status for a bad command line

// A table of options ends with {0}. The placeholders SECONDS, MS and BYTES let args_number take units. One in
// brackets, as in "[SECONDS]", marks a number that may be left out.
struct args_option {
    const char *name;  // without dashes; "config,c" also accepts -c
    const char *value; // placeholder such as "FILE", or the allowed values as "a|b"; NULL for a flag
    const char *help;  // wrapped when printed; without the word "repeatable", the option takes one value.
                       // NULL: it is still accepted for old scripts, and listed nowhere
};

struct args_command {
    const char *name;                   // one or two words; "" in a program without commands
    const char *purpose;                // one line for the list of commands
    const struct args_option *options;  // may be NULL
    const char *example;                // one command per line; may be NULL
    const char *details;                // text printed after the options; may be NULL
    const char *operands;               // for the usage line, such as "FILE..."; NULL if none are accepted
    const struct args_option *unlisted; // accepted for compatibility but not in --help; may be NULL
    // Options that may be given as operands, in upper case as the usage line shows them: "TOPIC PARTITION",
    // "[GROUP]", "TOPIC...". Only one with dots takes several values. May be NULL.
    const char *positional;
    bool refuses_repeats; // two values for a positional or decisive option are an error, not a warning
    bool operands_repeat; // dots in `positional` apply only to operands; of the options, the last counts
    bool operands_first;  // the word after an option whose number may be left out is an operand, if it can be
                          // one
    unsigned flags;       // for the program's own use
};

// A heading of --help. Commands that no section names come last.
struct args_section {
    const char *title;
    const char *commands; // in order, between commas; a noun stands for its commands that are not named
};

// Another spelling of a command or an option, which --help does not list.
struct args_alias {
    const char *command; // its name; for an option, NULL means every command
    const char *typed;   // such as "topics ls" or "--set"
    const char *option;  // the option that is meant, or a flag that the words imply; may be NULL
};

struct args;

struct args_program {
    const char *name;                           // of the executable
    const char *purpose;                        // one line
    const struct args_command *const *commands; // ends with NULL
    const struct args_command *const *unlisted; // the same, of those that only run; may be NULL
    const struct args_command *implied;         // runs when no command is named; may be NULL
    const struct args_option *options;          // accepted before and after any command; may be NULL
    const char *footer;                         // ends every help page
    const char *const
        *letters; // "topic,t": -t in every command that has --topic; ends with NULL; may be NULL
    const char *const *decisive;         // options for `refuses_repeats`; ends with NULL; may be NULL
    const struct args_section *sections; // ends with {0}; may be NULL
    const struct args_alias *aliases;    // ends with {0}; may be NULL
    // Passes the possible values of an option to completion_offer. May be NULL.
    void (*complete)(const struct args *a, const struct args_option *option, const char *name);
};

struct args_given {
    const struct args_option *option; // its row in the table
    const char *value;                // NULL for a flag, or if it was left out
};

struct args {
    const struct args_program *program;          // the tables
    const struct args_command *command;          // the selected command
    struct args_given options[ARGS_OPTIONS_MAX]; // in command-line order
    int options_count;                           // of them
    char **words;                                // operands; points into argv
    int words_count;                             // of them
    const char *doubtful_operand; // by `operands_first`, although the command needs no more; may be NULL
    char error[200];              // set when args_number fails
};

// Parses main's arguments. Returns ARGS_RUN, or an exit status after printing help, the version or an error.
int args_parse(struct args *a, const struct args_program *program, int argc, char **argv);
// Prints a usage error with a pointer to --help and returns ARGS_USAGE.
int args_usage(const struct args *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

// The short form of an option; 0 if it has none.
char args_letter(const struct args_program *program, const struct args_option *o);

// Adds an option of the command as if it had been typed last. False if the command lacks it or there is no
// room.
bool args_add(struct args *a, const char *name, const char *value);

bool args_flag(const struct args *a, const char *name);
const char *args_value(const struct args *a, const char *name);           // the last one; NULL if absent
bool args_is(const struct args *a, const char *name, const char *value);  // compares args_value
const char *args_each(const struct args *a, const char *name, int *next); // all, in order; *next starts at 0
// Reads an integer option in the unit of its placeholder, or `otherwise` if it is absent. Sets `error` and
// returns false for a bad value.
bool args_number(struct args *a, const char *name, int64_t low, int64_t high, int64_t otherwise,
                 int64_t *out);

#endif
