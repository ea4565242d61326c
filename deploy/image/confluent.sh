# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# The steps of Confluent's image before the start. They are empty here, and compose files append their own commands to them.
CONFLUENT_STEPS=${CONFLUENT_STEPS:-/etc/confluent/docker}

# As in Confluent's image, `launch` starts the node without them.
run_confluent_steps() {
    local step
    [ "${0##*/}" != launch ] || return 0
    # shellcheck source=/dev/null
    [ ! -f "$CONFLUENT_STEPS/bash-config" ] || . "$CONFLUENT_STEPS/bash-config"
    for step in "$CONFLUENT_STEPS"/{configure,ensure}; do
        [ -f "$step" ] || continue
        if grep -qE '^[[:space:]]*(dub|ub (ensure|path|render-[a-z]*)) ' "$step"; then
            warn "ignoring $step: it calls Confluent's dub or ub, whose work this image does itself. Mount a file with only your own commands."
        else
            bash -e "$step" || die "$step failed"
        fi
    done
}
