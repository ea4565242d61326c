// SPDX-License-Identifier: Apache-2.0
// AlterMirror, and the writers that wait for a promotion.
#include "core/metadata/mirror/mirrors.h"
#include "core/protocol/gen/alter_mirror_request.h"
#include "core/protocol/gen/alter_mirror_response.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/load/operator.h"
#include "tests/sim/mirror.h"

#define SETTINGS_MAX 8
#define QUIET_MS 400 // before a planned promotion

static void set(struct kp_alter_mirror_request *m, const char *name, const char *value)
{
    MUST(m->settings_count < SETTINGS_MAX);
    m->settings[m->settings_count++] =
        (struct kp_alter_mirror_request_setting){.name = slice_str(name), .value = slice_str(value)};
}

static int altered(struct operation *op, const void *answer)
{
    return ((const struct kp_alter_mirror_response *)answer)->error_code;
}

void operation_send_mirror(struct operation *op)
{
    const struct sim *s = op->client->load->sim;
    const struct plan *p = s->plan;
    struct kp_alter_mirror_request_setting settings[SETTINGS_MAX];
    struct kp_alter_mirror_request m = {.name = slice_str(op->admin.topic),
                                        .action = op->admin.action,
                                        .settings = settings,
                                        .quiet_ms = QUIET_MS};
    bool gives = op->admin.action == MIRROR_GIVE;
    struct slice first_wave = SLICE_LIT(SIM_FIRST_WAVE);
    if (gives || op->admin.action == MIRROR_TAKE) {
        m.limit_ms = s->mirror->deadline_ms;
        m.topics = &first_wave;
        m.topics_count = s->mirror->by_topic;
    }
    if (gives) {
        m.switch_id = s->mirror->switch_id;
        m.source_cluster_id = slice_str(sim_cluster_id(s->peer));
    }
    char source[64], replicas[16], throttle[16];
    unsigned last = plan_nodes(p) - 1;
    (void)snprintf(source, sizeof source, "%c%u:%d,%c%u:%d", sim_host_letter(s->peer), last, SIM_BROKER_PORT,
                   sim_host_letter(s->peer), last - 1, SIM_BROKER_PORT);
    (void)snprintf(replicas, sizeof replicas, "%u", p->replicas);
    (void)snprintf(throttle, sizeof throttle, "%u", p->throttle);
    if (op->admin.action == MIRROR_CREATE || gives) {
        set(&m, MIRROR_SOURCE, source);
        set(&m, MIRROR_TOPICS, SIM_MIRRORED_TOPICS);
        set(&m, MIRROR_REPLICATION_FACTOR, replicas);
        set(&m, MIRROR_THROTTLE, throttle);
        set(&m, MIRROR_KEEP, p->keeps ? "true" : "false");
        if (!gives)
            set(&m, MIRROR_FAILBACK, op->admin.failback ? "true" : "false");
        if (p->tiered)
            set(&m, MIRROR_CONFIG_PREFIX "remote.storage.enable", "true");
    }
    if (op->admin.action == MIRROR_CHANGE)
        set(&m, MIRROR_EXCLUDE, op->admin.value);
    operation_ask(op, topics_any_broker(&op->client->topics), KP_API_ALTER_MIRROR, 0, &m, altered);
}

// NULL if one is under way.
static struct operation *add_alteration(struct sim_load *l, int action)
{
    const struct admin_state *state = l->operator_client->state;
    for (const struct operation *op = state->first; op; op = op->next)
        if (op->admin.kind == ADMIN_MIRROR)
            return NULL;
    struct operation *op =
        operation_add(l->operator_client, ADMIN_MIRROR, l->sim->mirror->name[l->sim->site]);
    op->admin.action = (int8_t)action;
    return op;
}

void sim_load_alter_mirror(struct sim_load *l, int action, bool failback)
{
    struct operation *op = add_alteration(l, action);
    if (op)
        op->admin.failback = failback;
}

void sim_load_exclude_from_mirror(struct sim_load *l, struct slice mirror, const char *pattern)
{
    struct operation *op = add_alteration(l, MIRROR_CHANGE);
    if (!op)
        return;
    (void)snprintf(op->admin.topic, sizeof op->admin.topic, SLICE_FMT, SLICE_ARG(mirror));
    (void)snprintf(op->admin.value, sizeof op->admin.value, "%s", pattern);
}

bool client_rests(const struct client *c)
{
    const struct sim *s = c->load->sim;
    enum sim_writers writers = s->mirror && !c->stopped ? s->mirror->writers[s->site] : WRITERS_ALL;
    return writers == WRITERS_NONE || (writers == WRITERS_SOME && c->plan.kind == PLAN_IDEMPOTENT_PRODUCER);
}
