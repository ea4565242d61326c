// SPDX-License-Identifier: Apache-2.0
// Directory assignments: gathered for a moment, sent together, one request at a time, sent again on failure.
#include "core/server/controller_client/dir_assignments.h"

#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/metadata/metadata_version.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/assign_replicas_to_dirs_request.h"
#include "core/protocol/gen/assign_replicas_to_dirs_response.h"
#include "core/protocol/gen/errors.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/link/partition_key.h"

#define GATHER_MS 50  // topics are made in groups: one request for many
#define RETRY_MS 1000 // after a refusal (the broker is not registered yet, ...)
#define REQUEST_TIMEOUT_MS 10000
#define REQUEST_REPLICAS_MAX 2250 // of one request, as Kafka's brokers

typedef struct kp_assign_replicas_to_dirs_request_directory_data directory_data;
typedef struct kp_assign_replicas_to_dirs_request_topic_data topic_data;
typedef struct kp_assign_replicas_to_dirs_request_partition_data partition_data;

struct assignment {
    struct list_node link; // waiting or sent
    struct node_task hop;  // to the broker loop
    struct dir_assignments *owner;
    struct partition_key key; // which replica
    struct uuid dir;          // where it is
};

struct dir_assignments {
    struct broker *broker;          // whose
    struct node_loop *loop;         // broker loop
    struct controller_channel *ch;  // to the active controller
    struct list waiting, sent;      // struct assignment
    struct channel_request request; // carries `sent`
    atomic_uint losses;             // assignments to UUID_DIR_LOST that the controller has not taken yet
    struct node_timer timer;        // gathers, and waits after a failure
};

static directory_data *find_dir(struct kp_assign_replicas_to_dirs_request *q, struct uuid id)
{
    for (int32_t i = 0; i < q->directories_count; i++)
        if (uuid_equal(q->directories[i].id, id))
            return &q->directories[i];
    directory_data *d = &q->directories[q->directories_count++];
    kp_assign_replicas_to_dirs_request_directory_data_init(d);
    d->id = id;
    return d;
}

// `count`: assignments in all, so room for the worst case.
static void add(struct kp_assign_replicas_to_dirs_request *q, const struct assignment *a, struct arena *arena,
                size_t count)
{
    directory_data *d = find_dir(q, a->dir);
    if (!d->topics)
        d->topics = arena_alloc(arena, count * sizeof *d->topics);
    topic_data *t = NULL;
    if (d->topics_count > 0 && uuid_equal(d->topics[d->topics_count - 1].topic_id, a->key.topic_id))
        t = &d->topics[d->topics_count - 1]; // partitions of a topic come one after the other
    if (!t) {
        t = &d->topics[d->topics_count++];
        kp_assign_replicas_to_dirs_request_topic_data_init(t);
        t->topic_id = a->key.topic_id;
        t->partitions = arena_alloc(arena, count * sizeof *t->partitions);
    }
    partition_data *p = &t->partitions[t->partitions_count++];
    kp_assign_replicas_to_dirs_request_partition_data_init(p);
    p->partition_index = a->key.index;
}

static int encode(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    struct dir_assignments *d = LIST_ENTRY(r, struct dir_assignments, request);
    struct kp_assign_replicas_to_dirs_request q;
    size_t count = 0;
    LIST_FOR_EACH(n, &d->sent)
    count++;
    kp_assign_replicas_to_dirs_request_init(&q);
    q.broker_id = d->broker->settings.id;
    q.broker_epoch = atomic_load(&d->broker->epoch);
    q.directories = arena_alloc(arena, (d->broker->settings.log_dirs_count + 1) * sizeof *q.directories);
    if (dir_assignments_reporting_loss(d)) // first, because the same replica may get a new directory next
        (void)find_dir(&q, UUID_DIR_LOST);
    LIST_FOR_EACH(n, &d->sent)
    add(&q, LIST_ENTRY(n, struct assignment, link), arena, count);
    return kp_assign_replicas_to_dirs_request_encode(&q, out, version);
}

static void drop_all(struct list *l)
{
    for (struct list_node *n = list_pop(l); n; n = list_pop(l)) {
        struct assignment *a = LIST_ENTRY(n, struct assignment, link);
        if (uuid_equal(a->dir, UUID_DIR_LOST))
            (void)atomic_fetch_sub(&a->owner->losses, 1);
        mem_free(a);
    }
}

static enum channel_verdict answer(struct channel_request *r, int err, const void *response,
                                   struct slice body)
{
    struct dir_assignments *d = LIST_ENTRY(r, struct dir_assignments, request);
    const struct kp_assign_replicas_to_dirs_response *a = response;
    if (a && a->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    if (err == ERR_CANCELED)
        return CHANNEL_DONE;
    if (a && a->error_code == KE_NONE) {
        // A replica that was refused alone (its topic is gone meanwhile) is not said again either.
        drop_all(&d->sent);
        if (!list_is_empty(&d->waiting))
            node_timer_start(d->loop, &d->timer, 0);
        return CHANNEL_DONE;
    }
    list_splice_tail(&d->sent, &d->waiting);
    list_splice_tail(&d->waiting, &d->sent);
    node_timer_start(d->loop, &d->timer, RETRY_MS);
    return CHANNEL_DONE;
}

// A request is ordered by directory, so of a replica that moved twice it must name only the last one.
// A loss is never outdated: the controller must see it before the new directory.
static void take_batch(struct dir_assignments *d)
{
    struct hmap taken;
    hmap_init(&taken, HMAP_SLICE);
    for (unsigned i = 0; i < REQUEST_REPLICAS_MAX && !list_is_empty(&d->waiting); i++) {
        struct assignment *a = LIST_ENTRY(list_pop(&d->waiting), struct assignment, link);
        struct assignment *outdated =
            uuid_equal(a->dir, UUID_DIR_LOST) ? NULL : hmap_put(&taken, partition_key_bytes(&a->key), a);
        list_add_tail(&d->sent, &a->link);
        if (outdated) {
            list_remove(&outdated->link);
            mem_free(outdated);
        }
    }
    hmap_fini(&taken);
}

// Below this level every controller refuses the request, and Kafka's log an error each time.
static bool cluster_knows_directories(struct broker *b)
{
    const struct image *image = broker_image(b);
    bool knows = !image || image_metadata_version(image) >= METADATA_VERSION_DIRECTORIES;
    image_unref(image);
    return knows;
}

static void timer_cb(struct node_timer *t)
{
    struct dir_assignments *d = LIST_ENTRY(t, struct dir_assignments, timer);
    if (!list_is_empty(&d->sent) || list_is_empty(&d->waiting))
        return;
    if (!cluster_knows_directories(d->broker)) {
        node_timer_start(d->loop, &d->timer, RETRY_MS);
        return;
    }
    take_batch(d);
    memset(&d->request, 0, sizeof d->request);
    d->request.api = KP_API_ASSIGN_REPLICAS_TO_DIRS;
    d->request.timeout_ms = REQUEST_TIMEOUT_MS;
    d->request.encode = encode;
    d->request.answer = answer;
    controller_channel_send(d->ch, &d->request);
}

static void arrive(struct node_task *t)
{
    struct assignment *a = LIST_ENTRY(t, struct assignment, hop);
    struct dir_assignments *d = a->owner;
    list_add_tail(&d->waiting, &a->link);
    bool lost = uuid_equal(a->dir, UUID_DIR_LOST); // must arrive before the replica has caught up again
    if (list_is_empty(&d->sent) && (lost || !node_timer_running(&d->timer)))
        node_timer_start(d->loop, &d->timer, lost ? 0 : GATHER_MS);
}

struct dir_assignments *dir_assignments_create(struct broker *b, struct node_loop *loop,
                                               struct controller_channel *ch)
{
    struct dir_assignments *d = mem_zalloc(sizeof *d);
    d->broker = b;
    d->loop = loop;
    d->ch = ch;
    d->timer.fire = timer_cb;
    list_init(&d->waiting);
    list_init(&d->sent);
    return d;
}

void dir_assignments_free(struct dir_assignments *d)
{
    drop_all(&d->waiting);
    drop_all(&d->sent);
    mem_free(d);
}

void dir_assignments_add(struct dir_assignments *d, struct uuid topic_id, partition_id partition,
                         struct uuid dir)
{
    struct assignment *a = mem_zalloc(sizeof *a);
    a->owner = d;
    a->key.topic_id = topic_id;
    a->key.index = partition;
    a->dir = dir;
    a->hop.run = arrive;
    if (uuid_equal(dir, UUID_DIR_LOST))
        (void)atomic_fetch_add(&d->losses, 1);
    node_loop_post(d->loop, &a->hop);
}

bool dir_assignments_reporting_loss(const struct dir_assignments *d)
{
    return atomic_load(&d->losses) > 0;
}
