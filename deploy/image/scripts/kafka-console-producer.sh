# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-console-producer: sends lines, and lets the broker create the topic.
. "$here/scripts/formatter.sh"
parse 'sync' 'topic property reader-property reader-config socket-buffer-size producer-property producer.config request-required-acks batch-size
    message-send-max-retries retry-backoff-ms request-timeout-ms metadata-expiry-ms max-block-ms max-memory-bytes max-partition-memory-bytes' \
    'compression-codec' -- "$@"
ignore timeout # Kafka's is the time to fill a batch
need topic
arguments=(--auto-create --quiet)
read_properties reader-config property reader-property
name_unknown_properties '@(parse.@(key|headers)|key.separator|headers.@(delimiter|separator|key.separator)|null.marker|ignore.error)'

# kraft-admin splits off a key by itself. The other forms of a line go through JSON, so they must be UTF-8.
LINES_TO_JSON='def nullable: if . == $p["null.marker"] then null else . end;
    def cut($mark; $what): split($mark) as $parts
        | if ($parts | length) > 1 then [$parts[0], ($parts[1:] | join($mark))] elif $p["ignore.error"] then [null, .]
          else "No \($what) found on line \(input_line_number): \(.)\n" | halt_error(1) end;
    rtrimstr("\r") | (if $p["parse.headers"] then cut($p["headers.delimiter"] // "\t"; "headers delimiter") else [null, .] end) as [$headers, $rest]
    | ($rest | if $p["parse.key"] then cut($p["key.separator"] // "\t"; "key separator") else [null, .] end) as [$key, $value]
    | {key: ($key | nullable), value: ($value | nullable), headers: [$headers | nullable | strings | split($p["headers.separator"] // ",")[]
        | cut($p["headers.key.separator"] // ":"; "header key separator") | if .[0] then {key: .[0], value: (.[1] | nullable)} else {key: .[1], value: null} end]}'
as_json=()
if is_on parse.headers || is_on ignore.error || [ -n "${property[null.marker]+set}" ]; then
    for name in "${!property[@]}"; do
        [[ $name == @(parse.*|ignore.error) ]] && ! is_on "$name" || as_json+=(--arg "$name" "${property[$name]}")
    done
    arguments+=(--format=json)
elif is_on parse.key; then
    arguments+=("--key-separator=${property[key.separator]:-$'\t'}")
fi

connect
codec=$(client_property compression.type) acks=$(client_property acks)
! has compression-codec || codec=${option[compression-codec]:-gzip}
acks=${option[request-required-acks]:-$acks}
pass topic
arguments+=(${codec:+"--compression=$codec"} ${acks:+"--acks=$acks"})
[ ${#as_json[@]} -gt 0 ] || become_admin produce "${arguments[@]}"
jq --raw-input --compact-output --unbuffered "${as_json[@]}" '$ARGS.named as $p | '"$LINES_TO_JSON" | admin produce "${arguments[@]}" "${extra[@]}"
