// SPDX-License-Identifier: Apache-2.0
// Which authorities libcurl is told to trust. Its options are only noted, so no transfer has a URL.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <dirent.h>
#include <errno.h>

#include "net/curl_library.h"
#include "net/http_client.h"
#include "net/http_session.h"
#include "tests/unit/test_group.h"

static struct noted {
    const char *file, *directory; // NULL: libcurl's default, as some of its releases have it
    size_t pem_bytes;
    CURLcode answer; // to the option for the directory
} noted;

static CURLcode note_option(CURL *easy, CURLoption option, ...)
{
    va_list args;
    va_start(args, option);
    if (option == CURLOPT_CAINFO)
        noted.file = va_arg(args, const char *);
    else if (option == CURLOPT_CAPATH)
        noted.directory = va_arg(args, const char *);
    else if (option == CURLOPT_CAINFO_BLOB)
        noted.pem_bytes = va_arg(args, const struct curl_blob *)->len;
    va_end(args);
    return option == CURLOPT_CAPATH ? noted.answer : CURLE_OK;
}

static int note_options(void **state)
{
    int err = curl_library_load(&(struct errmsg){""});
    curl.easy_setopt = note_option;
    noted = (struct noted){0};
    return err;
}

static bool never(const void *data)
{
    return false;
}

static int exchange(const char *ca_file)
{
    struct http_session *session;
    struct strbuf text = {0};
    struct errmsg msg;
    const struct http_request request = {
        .method = "GET", .url = "", .ca_file = ca_file, .stall_ms = 60000, .cancel.is_set = never};
    assert_int_equal(http_session_open(&session, &msg), 0);
    int err = http_session_exchange(session, &request, &(struct http_response){.text = &text}, &msg);
    http_session_close(session);
    strbuf_fini(&text);
    return err;
}

static void fetch(struct slice authorities)
{
    const struct http_client_request request = {.url = "", .authorities = authorities};
    assert_int_equal(http_client_fetch(&request, &(struct strbuf){0}, &(struct errmsg){""}), ERR_IO);
}

static void assert_no_directory_is_trusted(void)
{
    assert_non_null(noted.directory);
    assert_null(opendir(noted.directory));
    assert_int_equal(errno, ENOTDIR);
}

static void a_private_file_replaces_the_systems_directory(void **state)
{
    assert_int_equal(exchange("private.crt"), ERR_STATE);
    assert_string_equal(noted.file, "private.crt");
    assert_no_directory_is_trusted();
}

static void private_text_replaces_the_systems_directory(void **state)
{
    fetch(SLICE_LIT("PEM"));
    assert_int_equal(noted.pem_bytes, 3);
    assert_no_directory_is_trusted();
}

static void without_a_trust_store_the_systems_directory_stays(void **state)
{
    fetch(SLICE_NULL);
    assert_int_equal(exchange(NULL), ERR_STATE);
    assert_null(noted.directory);
}

// ERR_STATE is the missing URL, which only a transfer that starts finds.
static void no_transfer_starts_while_the_systems_directory_may_be_trusted(void **state)
{
    noted.answer = CURLE_OUT_OF_MEMORY;
    assert_int_equal(exchange("private.crt"), ERR_RESET);
    noted.answer = CURLE_NOT_BUILT_IN;
    assert_int_equal(exchange("private.crt"), ERR_STATE);
}

TEST_GROUP("http_trust")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_private_file_replaces_the_systems_directory, note_options),
        cmocka_unit_test_setup(private_text_replaces_the_systems_directory, note_options),
        cmocka_unit_test_setup(without_a_trust_store_the_systems_directory_stays, note_options),
        cmocka_unit_test_setup(no_transfer_starts_while_the_systems_directory_may_be_trusted, note_options),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
