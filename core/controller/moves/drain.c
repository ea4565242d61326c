// SPDX-License-Identifier: Apache-2.0
// Which brokers take new replicas.
#include "core/controller/moves/drain.h"

#include <stdio.h>

#include "core/controller/controller_defaults.h"
#include "core/metadata/demotion.h"
#include "core/metadata/private_state.h"

bool drain__marked(const struct image *img, broker_id id)
{
    if (private_state_section(img, PRIVATE_DRAINED)->entries_count == 0)
        return false;
    char key[12];
    (void)snprintf(key, sizeof key, "%d", id);
    return !slice_is_null(private_state_get(img, PRIVATE_DRAINED, slice_str(key)));
}

void drain__set_mark(const struct image *img, broker_id id, bool drained, struct record_list *records)
{
    if (drain__marked(img, id) != drained)
        private_state_set(records, PRIVATE_DRAINED, slice_str(arena_printf(records->arena, "%d", id)),
                          drained ? SLICE_LIT("true") : SLICE_NULL);
}

// A broker reports its cordons by heartbeat. "All" and "none" need no report and hold once they are set.
static bool fully_cordoned(const struct image *img, const struct image_broker *b)
{
    char name[16];
    (void)snprintf(name, sizeof name, "%d", b->id);
    struct slice setting =
        image_config_value(img, CONFIG_RESOURCE_BROKER, slice_str(name), SLICE_LIT("cordoned.log.dirs"));
    if (!slice_is_null(setting) && (setting.len == 0 || slice_equal_str(setting, "*")))
        return setting.len > 0;
    for (int32_t i = 0; i < b->log_dirs_count; i++) {
        bool cordoned = false;
        for (int32_t k = 0; k < b->cordoned_dirs_count && !cordoned; k++)
            cordoned = uuid_equal(b->log_dirs[i], b->cordoned_dirs[k]);
        if (!cordoned)
            return false;
    }
    return b->log_dirs_count > 0;
}

const char *drain__why_closed(const struct image *img, broker_id id)
{
    const struct image_broker *b = image_broker(img, id);
    if (!b)
        return "is not registered";
    if (drain__marked(img, id))
        return "is drained (see kraft-admin brokers undrain)";
    return fully_cordoned(img, b) ? "has all its log directories cordoned" : NULL;
}

enum openness drain__openness(const struct image *img, broker_id id)
{
    const struct image_broker *b = image_broker(img, id);
    return openness_of((struct openness_facts){.closed = drain__why_closed(img, id) != NULL,
                                               .down = !image_broker_active(b),
                                               .keeps_less = b && controller_defaults_keep_less(img, b),
                                               .demoted = broker_is_demoted(img, id)});
}

struct refusal drain__check_open(struct controller *c, struct broker_list brokers)
{
    for (int32_t i = 0; i < brokers.count; i++) {
        const char *why = drain__why_closed(c->image, brokers.ids[i]);
        if (why)
            return controller__refuse(c, KE_INVALID_REPLICA_ASSIGNMENT,
                                      "Broker %d takes no new replicas: it %s.", brokers.ids[i], why);
    }
    return NO_REFUSAL;
}

static bool all_cordoned(const struct image *img, struct broker_list brokers)
{
    for (int32_t i = 0; i < brokers.count; i++) {
        const struct image_broker *b = image_broker(img, brokers.ids[i]);
        if (!b || !fully_cordoned(img, b))
            return false;
    }
    return true;
}

struct refusal drain__check_target(struct controller *c, struct broker_list now, struct broker_list target)
{
    struct refusal no = drain__check_open(c, broker_list_minus(c->arena, target, now));
    if (no.code == KE_NONE && all_cordoned(c->image, target) && !all_cordoned(c->image, now))
        return controller__refuse(c, KE_INVALID_REPLICA_ASSIGNMENT,
                                  "The partition would be left only on brokers whose log directories are all "
                                  "cordoned. Keep a replica elsewhere, or lift the cordon.");
    return no;
}
