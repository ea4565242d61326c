// SPDX-License-Identifier: Apache-2.0
// The text format, label escaping, second spellings, and quantiles over a moving window.
#include "core/metrics/exposition.h"

#include <math.h>

#include "core/base/mem.h"

#define NUMBER_BYTES 24 // an int64 and a few separators
#define WINDOW_US (30 * SECOND_US)
#define FIRST_BOUND_US 64
#define LAST_BOUND_US (1u << 25)

static bool ends_with(struct slice s, const char *suffix)
{
    size_t len = strlen(suffix);
    return s.len >= len && memcmp(s.data + s.len - len, suffix, len) == 0;
}

// Every line has the name at its start or after "# HELP " or "# TYPE ".
static void repeat_as_alias(struct exposition *e)
{
    size_t size = e->out->len - e->family_start;
    const char *line = arena_dup(&e->arena, e->out->data + e->family_start, size);
    for (const char *end = line + size, *next; line < end; line = next) {
        size_t prefix = *line == '#' ? strlen("# HELP ") : 0;
        const char *rest = line + prefix + e->name.len;
        next = (const char *)memchr(rest, '\n', (size_t)(end - rest)) + 1;
        strbuf_add(e->out, line, prefix);
        strbuf_add_str(e->out, e->alias);
        strbuf_add(e->out, rest, (size_t)(next - rest));
    }
}

void exposition_end(struct exposition *e)
{
    if (e->out->len == e->samples_start)
        e->out->len = e->family_start;
    else if (e->alias)
        repeat_as_alias(e);
}

static const char *alias_of(struct exposition *e, const char *name)
{
    static const char raft[] = "kafka_server_raftmetrics_";
    const char *suffix = strrchr(name, '_');
    if (strncmp(name, raft, strlen(raft)) == 0)
        return arena_printf(&e->arena, "kafka_server_raft_metrics_%s", name + strlen(raft));
    if (!e->monitor->config->http.confluent_names || strncmp(name, "kafka_", 6) != 0 ||
        strstr(name, "_raftchannelmetrics_"))
        return NULL;
    if (strcmp(suffix, "_total") == 0)
        return arena_printf(&e->arena, "%.*spersec", (int)(suffix - name), name);
    return strcmp(suffix, "_percent") == 0
               ? arena_printf(&e->arena, "%.*spercent", (int)(suffix - name), name)
               : NULL;
}

static void begin(struct exposition *e, const char *name, const char *type, const char *help)
{
    exposition_end(e);
    e->name = slice_str(name);
    e->alias = alias_of(e, name);
    e->family_start = e->out->len;
    strbuf_printf(e->out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
    e->samples_start = e->out->len;
}

void exposition_family(struct exposition *e, const char *name, const char *help)
{
    begin(e, name, ends_with(slice_str(name), "_total") ? "counter" : "gauge", help);
}

void exposition_histogram_family(struct exposition *e, const char *name, const char *help)
{
    begin(e, name, "histogram", help);
}

// Writes backwards from `end`. A large scrape would spend most of its time in printf.
static char *format_number(char *end, int64_t value)
{
    uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
    do
        *--end = (char)('0' + rest % 10);
    while ((rest /= 10) > 0);
    if (value < 0)
        *--end = '-';
    return end;
}

// Stands for any set of labels that the scraper may not see. The whole series is then left out, and so are
// all others of its family but a total. Series without that label would collide, and a sum over some of them
// would be wrong.
static const char withheld_labels[] = "{}";

static bool is_withheld(struct slice labels)
{
    return labels.data == (const uint8_t *)withheld_labels;
}

static bool is_name(const char *label)
{
    static const char *const names[] = {"topic", "group", "consumergroup", "user", "client_id"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (strcmp(label, names[i]) == 0)
            return true;
    return false;
}

// Counts the series if it is withheld.
static bool withhold(struct exposition *e, struct slice labels)
{
    e->withheld += is_withheld(labels);
    return is_withheld(labels);
}

// A set of labels is kept with its braces.
struct slice exposition_label(struct exposition *e, struct slice labels, const char *name, struct slice value)
{
    if (is_withheld(labels) || (!e->shows_names && is_name(name)))
        return slice_str(withheld_labels);
    char *start = arena_alloc(&e->arena, labels.len + strlen(name) + 2 * value.len + strlen("{=\"\"}"));
    char *at = mempcpy(start, labels.data, labels.len > 0 ? labels.len - 1 : 0);
    bool utf8 = slice_is_utf8(value);
    *at++ = labels.len > 0 ? ',' : '{';
    at = mempcpy(mempcpy(at, name, strlen(name)), "=\"", 2);
    for (size_t i = 0; i < value.len; i++) {
        uint8_t c = value.data[i];
        if (c == '\\' || c == '"' || c == '\n')
            *at++ = '\\';
        if (c == 0 || (c >= 0x80 && !utf8))
            c = '?';
        *at++ = (char)(c == '\n' ? 'n' : c);
    }
    at = mempcpy(at, "\"}", 2);
    return slice_of(start, (size_t)(at - start));
}

struct slice exposition_number_label(struct exposition *e, struct slice labels, const char *name,
                                     int64_t value)
{
    char text[NUMBER_BYTES], *end = text + sizeof text, *start = format_number(end, value);
    return exposition_label(e, labels, name, slice_of(start, (size_t)(end - start)));
}

static void add_sample(struct exposition *e, struct slice name, struct slice labels, int64_t value)
{
    if (withhold(e, labels))
        return;
    char text[NUMBER_BYTES], *end = text + sizeof text, *start = format_number(end - 1, value) - 1;
    *start = ' ';
    end[-1] = '\n';
    strbuf_add(e->out, name.data, name.len);
    strbuf_add(e->out, labels.data, labels.len);
    strbuf_add(e->out, start, (size_t)(end - start));
}

void exposition_sample(struct exposition *e, struct slice labels, int64_t value)
{
    add_sample(e, e->name, labels, value);
}

void exposition_real(struct exposition *e, struct slice labels, double value)
{
    if (withhold(e, labels))
        return;
    if (value == 0)
        exposition_sample(e, labels, 0);
    else if (isnan(value))
        strbuf_printf(e->out, SLICE_FMT SLICE_FMT " NaN\n", SLICE_ARG(e->name), SLICE_ARG(labels));
    else
        strbuf_printf(e->out, SLICE_FMT SLICE_FMT " %.3f\n", SLICE_ARG(e->name), SLICE_ARG(labels), value);
}

void exposition_single(struct exposition *e, const char *name, int64_t value, const char *help)
{
    exposition_family(e, name, help);
    exposition_sample(e, NO_LABELS, value);
}

void exposition_single_real(struct exposition *e, const char *name, double value, const char *help)
{
    exposition_family(e, name, help);
    exposition_real(e, NO_LABELS, value);
}

// The count is taken from the buckets, so the two agree although the histogram changes meanwhile.
void durations_add(struct durations *d, const struct metric_histogram *h)
{
    d->sum += h->sum;
    for (unsigned i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++) {
        uint64_t count = atomic_load_explicit(&h->buckets[i], memory_order_relaxed);
        d->buckets[i] += count;
        d->count += count;
    }
}

double durations_quantile_ms(const struct durations *d, double q)
{
    unsigned bucket = 0;
    for (uint64_t seen = d->buckets[0];
         (double)seen < q * (double)d->count && bucket < METRIC_HISTOGRAM_BUCKETS - 2;)
        seen += d->buckets[++bucket];
    return (double)metric_bucket_limit(bucket) / 1000;
}

// Two earlier readings of a series. Differences over a window fit in 32 bits, which halves the memory.
struct window {
    mono_us rotated;
    struct reading {
        uint64_t sum;
        uint32_t buckets[METRIC_HISTOGRAM_BUCKETS];
    } older, newer;
};

const struct durations *exposition_recent(struct exposition *e, const void *key, const struct durations *all)
{
    struct monitor *m = e->monitor;
    if (all->sum == 0)
        return all;
    struct window *w = hmap_get_u64(&m->windows, (uintptr_t)key);
    if (!w) {
        w = mem_zalloc(sizeof *w);
        (void)hmap_put_u64(&m->windows, (uintptr_t)key, w);
    }
    if (monitor_now(m) - w->rotated >= WINDOW_US) {
        w->rotated = monitor_now(m);
        w->older = w->newer;
        w->newer.sum = all->sum;
        for (unsigned i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++)
            w->newer.buckets[i] = (uint32_t)all->buckets[i];
    }
    struct durations *recent = arena_zalloc(&e->arena, sizeof *recent);
    recent->sum = all->sum - w->older.sum;
    for (unsigned i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++) {
        recent->buckets[i] = (uint32_t)all->buckets[i] - w->older.buckets[i];
        recent->count += recent->buckets[i];
    }
    return recent;
}

void exposition_free_windows(struct hmap *windows)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(windows, &at));)
        mem_free(slot->value);
    hmap_fini(windows);
}

static struct slice suffixed(struct exposition *e, const char *suffix)
{
    return slice_str(arena_printf(&e->arena, SLICE_FMT "%s", SLICE_ARG(e->name), suffix));
}

void exposition_histogram(struct exposition *e, struct slice labels, const struct durations *all,
                          unsigned step)
{
    if (withhold(e, labels))
        return;
    struct slice name = suffixed(e, "_bucket");
    uint64_t below = 0;
    for (unsigned bound = FIRST_BOUND_US, bucket = 0; bound <= LAST_BOUND_US; bound <<= step) {
        while (metric_bucket_limit(bucket) < bound)
            below += all->buckets[bucket++];
        const char *seconds = arena_printf(&e->arena, "%u.%06u", bound / 1000000, bound % 1000000);
        add_sample(e, name, exposition_label(e, labels, "le", slice_str(seconds)), (int64_t)below);
    }
    add_sample(e, name, exposition_label(e, labels, "le", SLICE_LIT("+Inf")), (int64_t)all->count);
    strbuf_printf(e->out, SLICE_FMT "_sum" SLICE_FMT " %.6f\n", SLICE_ARG(e->name), SLICE_ARG(labels),
                  (double)all->sum / SECOND_US);
    add_sample(e, suffixed(e, "_count"), labels, (int64_t)all->count);
}

void exposition_quantiles(struct exposition *e, struct slice labels, const struct durations *recent)
{
    static const struct {
        const char *label;
        double value;
    } quantiles[] = {{"0.50", .5},  {"0.75", .75}, {"0.95", .95},
                     {"0.98", .98}, {"0.99", .99}, {"0.999", .999}};
    for (size_t i = 0; i < COUNT_OF(quantiles); i++)
        exposition_real(e, exposition_label(e, labels, "quantile", slice_str(quantiles[i].label)),
                        durations_quantile_ms(recent, quantiles[i].value));
}

void exposition_timer(struct exposition *e, const char *name, const void *key, const struct durations *all,
                      const char *help)
{
    exposition_family(e, name, help);
    exposition_quantiles(e, NO_LABELS, exposition_recent(e, key, all));
    exposition_single(e, arena_printf(&e->arena, "%s_count", name), (int64_t)all->count,
                      "Number of measurements.");
}
