// SPDX-License-Identifier: Apache-2.0
// Turns expat's events into paths and texts.
#include "net/s3/xml.h"

#include <expat.h>
#include <limits.h>
#include <pthread.h>
#include <time.h>

#include "core/base/strbuf.h"
#include "net/library.h"

#define PATH_BYTES_MAX 512

static struct {
    pthread_once_t once;
    int err;           // of loading
    struct errmsg why; // of `err`
    LIBRARY_FUNCTION(XML, ParserCreate);
    LIBRARY_FUNCTION(XML, SetUserData);
    LIBRARY_FUNCTION(XML, SetElementHandler);
    LIBRARY_FUNCTION(XML, SetCharacterDataHandler);
    LIBRARY_FUNCTION(XML, SetStartDoctypeDeclHandler);
    LIBRARY_FUNCTION(XML, Parse);
    LIBRARY_FUNCTION(XML, StopParser);
    LIBRARY_FUNCTION(XML, ParserFree);
} XML = {.once = PTHREAD_ONCE_INIT};

struct reader {
    XML_Parser parser;
    struct strbuf path; // "/A/B" within element B of the root A
    struct strbuf text; // since the last tag
    xml_element_cb *each;
    void *data;
};

static void load_expat(void)
{
    const struct library_symbol symbols[] = {LIBRARY_SYMBOL(XML, ParserCreate),
                                             LIBRARY_SYMBOL(XML, SetUserData),
                                             LIBRARY_SYMBOL(XML, SetElementHandler),
                                             LIBRARY_SYMBOL(XML, SetCharacterDataHandler),
                                             LIBRARY_SYMBOL(XML, SetStartDoctypeDeclHandler),
                                             LIBRARY_SYMBOL(XML, Parse),
                                             LIBRARY_SYMBOL(XML, StopParser),
                                             LIBRARY_SYMBOL(XML, ParserFree),
                                             {0}};
    XML.err = library_load("libexpat.so.1", "libexpat1", symbols, &XML.why);
}

int xml_load(struct errmsg *msg)
{
    (void)pthread_once(&XML.once, load_expat);
    return XML.err == 0 ? 0 : err_set(msg, XML.err, "%s", XML.why.text);
}

static void start_cb(void *data, const char *name, const char **attributes)
{
    struct reader *r = data;
    strbuf_printf(&r->path, "/%s", name);
    strbuf_clear(&r->text);
    if (r->path.len > PATH_BYTES_MAX)
        (void)XML.StopParser(r->parser, XML_FALSE);
}

static void end_cb(void *data, const char *name)
{
    struct reader *r = data;
    r->each(r->data, r->path.data + 1, strbuf_text(&r->text));
    strbuf_clear(&r->text);
    r->path.len -= strlen(name) + 1;
    r->path.data[r->path.len] = '\0';
}

static void text_cb(void *data, const char *text, int len)
{
    strbuf_add(&((struct reader *)data)->text, text, (size_t)len);
}

static void doctype_cb(void *data, const char *name, const char *system_id, const char *public_id, int inner)
{
    (void)XML.StopParser(((struct reader *)data)->parser, XML_FALSE);
}

int xml_parse(struct slice document, xml_element_cb *each, void *data, struct errmsg *msg)
{
    int err = xml_load(msg);
    if (err != 0)
        return err;
    struct reader r = {.parser = XML.ParserCreate(NULL), .each = each, .data = data};
    if (!r.parser)
        return err_set(msg, ERR_NOMEM, "expat is out of memory");
    XML.SetUserData(r.parser, &r);
    XML.SetElementHandler(r.parser, start_cb, end_cb);
    XML.SetCharacterDataHandler(r.parser, text_cb);
    XML.SetStartDoctypeDeclHandler(r.parser, doctype_cb);
    if (document.len > INT_MAX ||
        XML.Parse(r.parser, (const char *)document.data, (int)document.len, XML_TRUE) != XML_STATUS_OK)
        err = err_set(msg, ERR_MALFORMED, "the response is not valid XML");
    XML.ParserFree(r.parser);
    strbuf_fini(&r.path);
    strbuf_fini(&r.text);
    return err;
}

static void copy_printable(char *out, size_t size, const char *text)
{
    size_t len = 0;
    for (; text[len] && len + 1 < size; len++)
        out[len] = text[len] >= ' ' && text[len] <= '~' ? text[len] : ' ';
    out[len] = '\0';
}

static void error_cb(void *data, const char *path, const char *text)
{
    static const char wrapper[] = "ErrorResponse/"; // of STS
    struct xml_error *e = data;
    if (strncmp(path, wrapper, sizeof wrapper - 1) == 0)
        path += sizeof wrapper - 1;
    if (strcmp(path, "Error/Code") == 0)
        copy_printable(e->code, sizeof e->code, text);
    else if (strcmp(path, "Error/Message") == 0)
        copy_printable(e->message, sizeof e->message, text);
    else if (strcmp(path, "Error/Region") == 0)
        copy_printable(e->region, sizeof e->region, text);
}

void xml_read_error(struct slice document, struct xml_error *out)
{
    *out = (struct xml_error){0};
    (void)xml_parse(document, error_cb, out, NULL); // what precedes a fault is still of use
}

time_ms xml_read_time(const char *text)
{
    struct tm parts = {0};
    const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &parts);
    if (!rest)
        return -1;
    struct tm zone = {0}; // UTC unless an offset follows the fraction
    (void)strptime(rest + strspn(rest, ".0123456789"), "%z", &zone);
    return ((time_ms)timegm(&parts) - zone.tm_gmtoff) * 1000;
}
