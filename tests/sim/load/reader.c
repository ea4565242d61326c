// SPDX-License-Identifier: Apache-2.0
// The reader of the end: every partition of the newest image, from its start to where it ends now.
#include <stdio.h>
#include <stdlib.h>
#include "core/metadata/image.h"
#include "core/protocol/gen/errors.h"
#include "tests/sim/load/reading.h"

#define CORRUPT_MAX 8 // damaged answers in a row after which damage is no accident

struct reader {
    struct reading reading; // positions and sessions
    bool listed;            // what is to be read is known
};

static struct reader *reader_of(const struct client *c)
{
    return c->state;
}

static void *make(struct client *c)
{
    struct reader *x = calloc(1, sizeof *x);
    MUST(x != NULL);
    reading_init(&x->reading, c);
    x->reading.isolation = 0;
    return x;
}

static void drop(struct client *c)
{
    reading_fini(&reader_of(c)->reading);
    free(c->state);
}

static const struct image *newest_image(const struct client *c)
{
    struct sim_node *active = sim_cluster_active(c->load->sim->cluster);
    return active ? sim_node_image(active) : NULL;
}

static void list(struct client *c)
{
    struct reader *x = reader_of(c);
    const struct image *img = newest_image(c);
    if (!img)
        return;
    x->listed = true;
    for (const struct image_topic *t = image_topic_next(img, NULL); t; t = image_topic_next(img, t)) {
        char name[32];
        (void)snprintf(name, sizeof name, SLICE_FMT, SLICE_ARG(topic_name(t)));
        if (sim_topic_is_reserved(name))
            continue;
        for (int32_t i = 0; i < topic_partition_count(t); i++) {
            struct position *p = reading_add(&x->reading, name, topic_id(t), i, -2);
            p->wants_end = true;
        }
    }
}

static void new_metadata(struct client *c)
{
    reading_step(&reader_of(c)->reading);
}

// What has rotted on the disk of the only replica can be read by nobody: it was reported again and again.
static bool is_rotten(const struct client *c, const struct position *p)
{
    int leader = topics_leader(&c->topics, p->topic_id, p->partition, NULL);
    struct sim_node *n = leader < 0 ? NULL : sim_cluster_node(c->load->sim->cluster, (unsigned)leader);
    // Or the log was kept aside after its end was asked for, and the one that is there now ends before that.
    bool shorter = p->high_watermark >= 0 && p->offset >= p->high_watermark && p->until > p->high_watermark;
    return (p->corrupt >= CORRUPT_MAX || shorter) && n && vfs_faulty_rotten(world_host_disk(n->host)) > 0;
}

// The node that holds the only replica of it was taken out for good (a copy of another one's disk); else
// NULL.
static struct sim_node *holder_that_is_gone(const struct client *c, const struct position *p)
{
    const struct image *img = newest_image(c);
    const struct image_partition *x = img ? image_partition(img, p->topic_id, p->partition) : NULL;
    struct sim_node *n =
        x ? sim_cluster_node(c->load->sim->cluster, (unsigned)partition_replicas(x)[0] - 1) : NULL;
    return n && !n->wanted && !sim_node_is_up(n) ? n : NULL;
}

static void give_up(struct client *c, struct position *p, struct sim_node *holder, enum sim_cause cause)
{
    struct sim_note n = {.kind = NOTE_DISK_CHANGED,
                         .node = holder,
                         .cause = cause,
                         .topic = p->topic,
                         .topic_id = p->topic_id,
                         .partition = p->partition,
                         .offset = p->offset < 0 ? 0 : p->offset};
    p->given_up = true;
    client_note(c, &n);
    // And that the reader knows it: nobody leads the partition, or the answers say that it is damaged.
    struct sim_note told = {.kind = NOTE_READ_ERROR,
                            .topic = p->topic,
                            .topic_id = p->topic_id,
                            .partition = p->partition,
                            .producer_id = -1,
                            .offset = p->offset,
                            .error = KE_KAFKA_STORAGE_ERROR};
    client_note(c, &told);
}

// The checkers are told that what the disk held may be gone, the records that came after the fault as well. A
// topic may still go: a broker carries out what its client has given up.
static void look_for_lost(struct client *c)
{
    const struct image *img = newest_image(c);
    for (struct position *p = reader_of(c)->reading.first; p; p = p->next) {
        p->given_up = p->given_up || (img && !image_topic(img, p->topic_id));
        if (p->given_up)
            continue;
        int leader = topics_leader(&c->topics, p->topic_id, p->partition, NULL);
        struct sim_node *gone = leader < 0 ? holder_that_is_gone(c, p) : NULL;
        if (gone)
            give_up(c, p, gone, CAUSE_WIPED);
        else if (is_rotten(c, p))
            give_up(c, p, sim_cluster_node(c->load->sim->cluster, (unsigned)leader), CAUSE_ROTTED);
    }
}

static uint64_t tick(struct client *c)
{
    if (!reader_of(c)->listed)
        list(c);
    look_for_lost(c);
    if (!reader_is_done(c))
        reading_step(&reader_of(c)->reading);
    return client_pause(c);
}

static const struct position *unread(const struct client *c)
{
    for (const struct position *p = reader_of(c)->reading.first; p; p = p->next)
        if ((p->offset < 0 || p->until < 0 || p->offset < p->until) && !p->given_up)
            return p;
    return NULL;
}

bool reader_is_done(const struct client *c)
{
    return reader_of(c)->listed && !unread(c);
}

// Who should serve it, by the newest image.
static void say_leader(const struct client *c, const struct position *p, char *out, size_t size)
{
    const struct image *img = newest_image(c);
    const struct image_partition *x = img ? image_partition(img, p->topic_id, p->partition) : NULL;
    char dir[UUID_TEXT_BYTES];
    if (!x) {
        (void)snprintf(out, size, "which is no more");
        return;
    }
    uuid_format(partition_directory(x, 0), dir);
    const struct image_broker *b = image_broker(img, partition_replicas(x)[0]);
    (void)snprintf(out, size, "leader %d, replica %d in %s, %s", x->leader, partition_replicas(x)[0], dir,
                   image_broker_active(b) ? "which is there" : "which is not there");
}

void reader_waiting_for(const struct client *c, char *out, size_t size)
{
    const struct position *p = unread(c);
    char leader[100];
    if (!p) {
        (void)snprintf(out, size, "the last reader, for an active controller");
        return;
    }
    say_leader(c, p, leader, sizeof leader);
    (void)snprintf(out, size, "the last reader is at %lld of %s-%d, which ends at %lld (%s)",
                   (long long)p->offset, p->topic, p->partition, (long long)p->until, leader);
}

const struct client_type reader_type = {
    .name = "reader", .make = make, .tick = tick, .metadata = new_metadata, .drop = drop};
