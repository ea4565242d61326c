#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Installed under the names of Kafka's scripts. The files in scripts/ map the common ones to kraft-admin and print Kafka's
# formats. For the others, scripts/others.txt names the command to use.
set -euo pipefail
shopt -s extglob
here=$(dirname "$(realpath "$0")") tool=$(basename "$0" .sh)
WAIT_MS=60000 # for a broker, as default.api.timeout.ms of Kafka's admin client
declare -A option=()
given=() extra=() connection=() client_properties=''

say() { printf '%s: %s\n' "$tool" "$*" >&2; }
fail() { say "$*"; exit 1; }
unsupported() { say "$1 is not supported in this image. Use ${2:-kraft-admin}."; exit 2; }

# parse FLAGS VALUED [OPTIONAL] -- ARGUMENT...: as Kafka's parser, it takes one dash or two, NAME=VALUE and abbreviations.
# Anything else is left in `extra`, for kraft-admin to take or refuse.
parse() {
    local flags=" $1 help version " optional=" ${3:-} " name value all known matches
    local valued=" $2 bootstrap-server bootstrap-controller broker-list zookeeper command-config command-property timeout output client-id "
    flags=${flags//$'\n'/ } valued=${valued//$'\n'/ }
    all=$flags$valued$optional
    while [ "$1" != -- ]; do shift; done
    shift
    while [ $# -gt 0 ]; do
        name=${1#-} name=${name#-} name=${name%%=*} value='' matches=()
        [[ $name != @(b|bo|boo|boot|boots*(t|r|a|p)?(-)) ]] || name=bootstrap-server
        if [[ $1 == -?* && $all != *" $name "* ]]; then
            for known in $all; do [[ $known != "$name"* ]] || matches+=("$known"); done
            [ ${#matches[@]} != 1 ] || name=${matches[0]}
        fi
        if [[ $1 != -?* || $all != *" $name "* ]]; then
            extra+=("$1") && shift && continue
        elif [[ $1 == *=* ]]; then
            value=${1#*=}
        elif [[ $valued == *" $name "* || ($optional == *" $name "* && ${2:--} != -*) ]]; then
            value=${2:-}
            [ $# = 1 ] || shift
        fi
        # An unset variable in the caller's script must not turn one topic into all of them.
        [[ -n $value || $valued != *" $name "* ]] || { say "--$name needs a value"; exit 2; }
        option[$name]=$value given+=("$name=$value")
        shift
    done
    ! has version || exec kraft-server --version
    ! has help || { usage "$flags" "$valued" "$optional"; exit 0; }
}

usage() {
    echo "$tool: Kraft's stand-in for the script of Apache Kafka. kraft-admin --help lists everything else."
    for name in $1 $3; do echo "  --$name"; done
    for name in $2; do echo "  --$name VALUE"; done
}

has() { [ -n "${option[$1]+set}" ]; }
need() { has "$1" || { say "--$1 is needed"; exit 2; }; }

each() { # each NAME...: sets `values` to all values of these options
    local pair name
    values=()
    for pair in "${given[@]}"; do
        for name; do [[ $pair != "$name="* ]] || values+=("${pair#*=}"); done
    done
}

pass() { # pass NAME[:OUR-NAME]...: appends these options to `arguments`, for kraft-admin
    local name value values
    for name; do
        each "${name%:*}"
        for value in "${values[@]}"; do arguments+=("--${name#*:}${value:+=$value}"); done
    done
}

ignore() { given=("${given[@]/#$1=*/ignored=}"); } # an option that means something else to kraft-admin
client_property() { sed -n "s/^[[:space:]]*${1//./\\.}[[:space:]]*[=:][[:space:]]*//p" <<<"$client_properties" | tail -1; }

# The broker that names this ZooKeeper: the one in this container, or one on its network.
broker_of_zookeeper() {
    local address
    while ((SECONDS * 1000 < WAIT_MS)); do
        if [ -r "${KRAFT_HEALTH_PROPERTIES:-}.address" ]; then cat "$KRAFT_HEALTH_PROPERTIES.address" && return; fi
        address=$(kraft-peers find "$1" || true)
        if [ -n "$address" ]; then echo "$address" && return; fi
        sleep 0.25
    done
    fail "no broker with zookeeper.connect=$1 was found. Kraft has no ZooKeeper; use --bootstrap-server."
}

connect() {
    local file='' values wait broker
    each command-config consumer.config producer.config
    [ ${#values[@]} = 0 ] || file=${values[-1]}
    file=${file:-${KRAFT_COMMAND_CONFIG:-}}
    [ -z "$file" ] || client_properties=$(tr -d '\r' <"$file") || fail "cannot read $file"
    each command-property consumer-property producer-property
    if [ ${#values[@]} -gt 0 ]; then
        client_properties+=$'\n'$(printf '%s\n' "${values[@]//\\/\\\\}") file=/dev/fd/3
    fi
    wait=$(client_property default.api.timeout.ms)
    [[ ! $wait =~ ^[0-9]{1,9}$ ]] || WAIT_MS=$((10#$wait))
    connection=(${file:+"--command-config=$file"} "--retry-connect=$(((WAIT_MS + 999) / 1000))")
    local arguments=()
    pass bootstrap-server bootstrap-controller:bootstrap-server broker-list:bootstrap-server timeout client-id
    connection+=("${arguments[@]}")
    has zookeeper || return 0
    broker=$(broker_of_zookeeper "${option[zookeeper]}")
    connection+=("--bootstrap-server=$broker")
}

admin() { kraft-admin "$@" "${connection[@]}" 3<<<"$client_properties"; }
become_admin() { exec kraft-admin "$@" "${connection[@]}" "${extra[@]}" 3<<<"$client_properties"; }
query() { admin "${@:2}" --output json | jq -r "$1"; } # query FILTER COMMAND...

show() { # show FILTER COMMAND...: the script's result, unless --output asks for kraft-admin's own
    if has output; then admin "${@:2}" "${extra[@]}" --output "${option[output]}"; else query "$@" "${extra[@]}"; fi
}

columns() { # columns [GAP]: aligns tab-separated lines
    awk -F '\t' -v gap="${1:- }" '{ rows[NR] = $0; for (i = 1; i <= NF; i++) if (length($i) > width[i]) width[i] = length($i) }
        END { for (r = 1; r <= NR; r++) { n = split(rows[r], cell, "\t"); line = ""
              for (i = 1; i < n; i++) line = line sprintf("%-" (width[i] > 15 ? width[i] : 15) "s", cell[i]) gap; print line cell[n] } }'
}

if [ "$tool" = kafka-run-class ] && [[ ${1:-} == *.GetOffsetShell ]]; then tool=kafka-get-offsets && shift; fi
[ "$tool" != ub ] || tool=cub # its name in Confluent's newer images
if [ -f "$here/scripts/$tool.sh" ]; then
    # shellcheck source=/dev/null
    . "$here/scripts/$tool.sh"
else
    say "this script is not in the image. $(sed -n "s/^$tool  *//p" "$here/scripts/others.txt" | grep . || echo See kraft-admin --help.)"
    exit 2
fi
