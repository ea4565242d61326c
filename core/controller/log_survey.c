// SPDX-License-Identifier: Apache-2.0
// The table of log surveys.
#include "core/controller/log_survey.h"

#include "core/base/mem.h"
#include "core/metadata/image.h"

static struct slice key_of(const struct log_survey *s)
{
    return slice_of(s, offsetof(struct log_survey, index) + sizeof s->index);
}

static void survey_free(struct log_survey *s)
{
    mem_free(s->answers);
    mem_free(s);
}

void log_surveys_init(struct log_surveys *all)
{
    *all = (struct log_surveys){0};
    hmap_init(&all->by_partition, HMAP_SLICE);
}

void log_surveys_fini(struct log_surveys *all)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&all->by_partition, &at)) != NULL;)
        survey_free(slot->value);
    hmap_fini(&all->by_partition);
}

void log_surveys_clear(struct log_surveys *all)
{
    log_surveys_fini(all);
    log_surveys_init(all);
}

static void sweep(struct log_surveys *all, const struct image *img, mono_us now)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&all->by_partition, &at)) != NULL;) {
        struct log_survey *s = slot->value;
        const struct image_partition *p = image_partition(img, s->topic_id, s->index);
        if (!p || p->epoch != s->epoch) {
            if (p && p->leader == LEADER_NONE) // a change of its replicas has raised the epoch: ask again
                log_surveys_wake_at(all, now);
            (void)hmap_remove(&all->by_partition, key_of(s));
            survey_free(s);
        }
    }
    if (hmap_count(&all->by_partition) == 0) { // gives the table back
        hmap_fini(&all->by_partition);
        hmap_init(&all->by_partition, HMAP_SLICE);
    }
}

bool log_surveys_tick(struct log_surveys *all, const struct image *img, mono_us now)
{
    if (now >= all->swept + (mono_us)LOG_SURVEY_SWEEP_MS * 1000) {
        sweep(all, img, now);
        all->swept = now;
    }
    if (all->due == 0 || now < all->due)
        return false;
    all->due = 0;
    return true;
}

void log_surveys_wake_at(struct log_surveys *all, mono_us when)
{
    if (all->due == 0 || when < all->due)
        all->due = when;
}

struct log_survey *log_survey_find(const struct log_surveys *all, struct uuid topic_id, partition_id index,
                                   leader_epoch epoch)
{
    struct log_survey key = {.topic_id = topic_id, .index = index};
    struct log_survey *s = hmap_get(&all->by_partition, key_of(&key));
    return s && s->epoch == epoch ? s : NULL;
}

struct log_survey *log_survey_start(struct log_surveys *all, struct uuid topic_id, partition_id index,
                                    leader_epoch epoch, mono_us now)
{
    struct log_survey fresh = {.topic_id = topic_id, .index = index, .epoch = epoch, .started = now};
    struct log_survey *s = hmap_get(&all->by_partition, key_of(&fresh));
    if (!s) {
        s = mem_alloc(sizeof *s);
        *s = fresh;
        (void)hmap_put(&all->by_partition, key_of(s), s);
    } else if (s->epoch != epoch) {
        mem_free(s->answers);
        *s = fresh;
    }
    return s;
}

const struct log_answer *log_survey_answer(const struct log_survey *s, broker_id broker)
{
    for (int32_t i = 0; i < s->answers_count; i++)
        if (s->answers[i].broker == broker)
            return &s->answers[i];
    return NULL;
}

void log_survey_forget(struct log_survey *s, broker_id broker)
{
    const struct log_answer *old = log_survey_answer(s, broker);
    if (old)
        s->answers[old - s->answers] = s->answers[--s->answers_count];
}

void log_survey_put(struct log_survey *s, const struct log_answer *answer)
{
    log_survey_forget(s, answer->broker);
    s->answers = mem_realloc(s->answers, ((size_t)s->answers_count + 1) * sizeof *s->answers);
    s->answers[s->answers_count++] = *answer;
}
