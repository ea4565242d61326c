# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# The properties of Kafka's DefaultMessageFormatter and LineMessageReader.
declare -A property=()

read_properties() { # read_properties FILE-OPTION OPTION...
    local entry values
    each "${@:2}"
    if has "$1"; then
        [ -r "${option[$1]}" ] || fail "cannot read ${option[$1]}"
        mapfile -t values < <(. "$here/settings.sh" && properties "${option[$1]}" | sed 's/\\t/\t/g' && printf '%s\n' "${values[@]}")
    fi
    for entry in "${values[@]}"; do [[ $entry != ?*=* ]] || property[${entry%%=*}]=${entry#*=}; done
}

is_on() { [[ ${property[$1]:-} == [tT][rR][uU][eE] ]]; }

name_unknown_properties() { # name_unknown_properties PATTERN-OF-THE-KNOWN
    local name
    # shellcheck disable=SC2053
    for name in "${!property[@]}"; do [[ $name == $1 ]] || say "ignoring $name"; done
}

add_format() { # to `arguments`
    local name field separator template='' values
    [[ ${option[formatter]:-DefaultMessageFormatter} == *DefaultMessageFormatter ]] || unsupported --formatter 'kraft-admin consume --format, or kraft-dump log'
    property[print.value]=true
    read_properties formatter-config property formatter-property
    each key-deserializer value-deserializer
    for name in "${values[@]}" "${property[key.deserializer]:-}" "${property[value.deserializer]:-}" "${property[headers.deserializer]:-}"; do
        [[ $name == ?(*@(String|ByteArray)Deserializer) ]] || unsupported "$name" 'kraft-admin consume --format json'
    done
    name_unknown_properties '@(print.@(timestamp|partition|offset|delivery|epoch|headers|key|value)|@(key|line|headers).separator|null.literal|*.deserializer)'
    separator=${property[key.separator]-$'\t'} separator=${separator//\\/\\\\} separator=${separator//%/%%}
    for field in timestamp=%Y partition=Partition:%p offset=Offset:%o delivery=Delivery:NOT_PRESENT epoch=Epoch:NOT_PRESENT headers=%H key=%k value=%v; do
        ! is_on "print.${field%%=*}" || template+=${template:+$separator}${field#*=}
    done
    [[ $template == *%* ]] || unsupported 'Printing no part of a record' 'kafka-get-offsets to count records'
    [ "$template" = %v ] || arguments+=("--format=$template")
    for field in line.separator=record-separator headers.separator=header-separator null.literal=null-text; do
        [ -z "${property[${field%=*}]+set}" ] || arguments+=("--${field#*=}=${property[${field%=*}]}")
    done
}
