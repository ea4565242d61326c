# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-consumer-groups: --list, --describe, --reset-offsets, --delete and --delete-offsets.
parse 'list describe delete delete-offsets reset-offsets all-groups all-topics members offsets verbose execute dry-run export
    to-earliest to-latest to-current new-consumer' 'group topic to-offset to-datetime by-duration shift-by from-file' 'state type' -- "$@"
ignore timeout # Kafka's is in milliseconds
arguments=()
CELLS='def row: map(. // "-" | tostring) | join("\t");'

list() {
    [ -z "${option[state]:-}" ] || pass state
    [ -z "${option[type]:-}" ] || pass type
    local groups='.[] | select(.type | ascii_downcase | IN("share", "streams") | not)' header='"GROUP"' cells=.group
    has state || has type || { show "$groups | .group" groups list; return; }
    ! has type || header+=', "TYPE"' cells+=', (.type | (.[:1] | ascii_upcase) + .[1:])'
    ! has state || header+=', "STATE"' cells+=', .state'
    show "$CELLS([$header] | row), ($groups | [$cells] | row)" groups list "${arguments[@]}" | columns
}

describe() {
    local filter header='' cells=''
    if has state; then
        export NODES
        NODES=$(query '[.nodes[] | {key: (.node | tostring), value: "\(.host):\(.port)"}] | from_entries' cluster)
        filter='"GROUP\tCOORDINATOR (ID)\tASSIGNMENT-STRATEGY\tSTATE\t#MEMBERS", ([.group,
            "\((env.NODES | fromjson)[.coordinator | tostring])  (\(.coordinator))", (.assignor | select(. != "") // null), .state, .member_count] | row)'
    elif has members; then
        ! has verbose || header='\tCURRENT-EPOCH\tCURRENT-ASSIGNMENT\tTARGET-EPOCH\tTARGET-ASSIGNMENT' \
            cells=', null, ([.assignment[]? | "\(.topic):\(.partitions | join(","))"] | join(";") | select(. != "") // null), null, null'
        filter='"GROUP\tCONSUMER-ID\tHOST\tCLIENT-ID\t#PARTITIONS'$header'",
            (.group as $g | .members[] | [$g, .member_id, .host, .client_id, ([.assignment[]?.partitions[]] | length)'$cells'] | row)'
    else
        ! has verbose || header='LEADER-EPOCH\t' cells='null, '
        filter='"GROUP\tTOPIC\tPARTITION\t'$header'CURRENT-OFFSET\tLOG-END-OFFSET\tLAG\tCONSUMER-ID\tHOST\tCLIENT-ID", (. as $g | .partitions[] | .member_id as $id
            | [$g.group, .topic, .partition, '$cells'.committed_offset, .end_offset, .lag, $id, .host, ($g.members | map(select(.member_id == $id))[0].client_id)] | row)'
    fi
    show "$CELLS\"\", $filter" groups describe --group="$1" | columns
}

reset_offsets() {
    arguments=()
    pass topic all-topics to-earliest to-latest to-current to-offset to-datetime by-duration shift-by from-file
    if has export; then admin groups reset-offsets --group="$1" "${arguments[@]}" --export; fi
    has execute || arguments+=(--dry-run)
    has execute || has dry-run || has export || say "this is a dry run; add --execute to move the offsets"
    if has export; then
        ! has execute || query empty groups reset-offsets --group="$1" "${arguments[@]}"
    else
        show "$CELLS"'"", "GROUP\tTOPIC\tPARTITION\tNEW-OFFSET", (.group as $g | .partitions[] | [$g, .topic, .partition, .new_offset] | row)' \
            groups reset-offsets --group="$1" "${arguments[@]}" | columns
    fi
}

delete() { show '.[] | "Deletion of requested consumer groups (\u0027\(.group)\u0027) was successful."' groups delete --group="$1" --yes; }

delete_offsets() {
    arguments=()
    pass topic
    show empty groups delete-offsets --group="$1" --yes "${arguments[@]}"
    echo "Request succeeded for deleting offsets from group $1."
}

for verb in list describe reset-offsets delete-offsets delete ''; do
    [ -n "$verb" ] || { say "give one of --list, --describe, --reset-offsets, --delete and --delete-offsets"; exit 2; }
    ! has "$verb" || break
done
for name in topic all-topics dry-run; do
    [[ $verb != delete* || $verb:$name == delete-offsets:topic ]] || ! has "$name" || { say "--$verb does not take --$name"; exit 2; }
done
! has execute || ! has dry-run || { say "--execute contradicts --dry-run"; exit 2; }
[ "$verb" = list ] || has all-groups || need group
connect
if [ "$verb" = list ]; then list; exit; fi
each group
if has all-groups; then
    all=$(query '.[].group' groups list)
    mapfile -t values < <(grep . <<<"$all")
fi
for group in "${values[@]}"; do "${verb/-/_}" "$group" </dev/null; done
