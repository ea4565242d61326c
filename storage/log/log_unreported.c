// SPDX-License-Identifier: Apache-2.0
// Writes, reads and removes the file that says that a copy is yet to be reported.
#include "storage/log/log_unreported.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "storage/format/partition_metadata.h"
#include "storage/format/text_scan.h"
#include "storage/log/log_files.h"
#include "storage/log/log_impl.h"

#define TEXT_BYTES 48

static void set_replaced(struct partition_log *log, log_offset start, log_offset end)
{
    log->adoption.replaced_start = start > 0 ? start : 0;
    log->adoption.replaced_end = end > 0 ? end : 0;
}

// `checksums` names the copy's topic since 0.4. LOG_RESTORED_NAME may be its former partition.metadata.
static bool is_of_other_topic(const struct partition_log *log)
{
    char *text = NULL;
    size_t len = 0;
    struct uuid origin = log->loaded->checksums.recorded.topic_id;
    if (uuid_is_zero(origin) && plog__read_file(log, LOG_RESTORED_NAME, &text, &len, NULL) == 0) {
        if (partition_metadata_parse(slice_of(text, len), &origin, NULL) != 0)
            origin = UUID_ZERO;
        mem_free(text);
    }
    return !uuid_is_zero(origin) && !uuid_is_zero(log->topic_id) && !uuid_equal(origin, log->topic_id);
}

int plog__unreported_note(struct partition_log *log, log_offset replaced_start, log_offset replaced_end,
                          struct errmsg *msg)
{
    char text[TEXT_BYTES];
    set_replaced(log, replaced_start, replaced_end);
    log->adoption.other_topic = is_of_other_topic(log);
    (void)snprintf(text, sizeof text, "%lld %lld %d\n", (long long)log->adoption.replaced_start,
                   (long long)log->adoption.replaced_end, log->adoption.other_topic);
    int rc = plog__replace_file(log, LOG_UNREPORTED_NAME, slice_str(text), true, msg);
    return rc == ERR_NOSPACE ? 0 : rc;
}

// A file that makes no sense still says that the log is a copy.
int plog__unreported_load(struct partition_log *log, struct errmsg *msg)
{
    char *text = NULL;
    size_t len = 0;
    if (log->adoption.kind == PLOG_COPIED_IN)
        return 0;
    int rc = plog__read_file(log, LOG_UNREPORTED_NAME, &text, &len, msg);
    if (rc)
        return rc;
    log->adoption = (struct plog_adoption){.kind = PLOG_COPIED_IN, .highest_epoch = -1};
    struct slice rest = slice_of(text, len);
    struct slice line = SLICE_NULL;
    int64_t start = 0;
    int64_t end = 0;
    int64_t other_topic = 0;
    if (text_line(&rest, &line) && text_word_number(&line, &start) && text_word_number(&line, &end))
        set_replaced(log, start, end);
    log->adoption.other_topic = text_word_number(&line, &other_topic) && other_topic > 0;
    mem_free(text);
    return 0;
}

void plog_copy_reported(struct partition_log *log)
{
    if (log->adoption.kind != PLOG_COPIED_IN || !log->loaded)
        return;
    if (plog__remove_file(log, LOG_RESTORED_NAME, NULL) == 0 &&
        plog__remove_file(log, LOG_UNREPORTED_NAME, NULL) == 0) // else the next start reports it again
        log->loaded->names_changed++;
}
