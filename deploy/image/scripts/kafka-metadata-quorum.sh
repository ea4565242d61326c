# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-metadata-quorum: describe, add-controller and remove-controller.
parse 'status replication human-readable' 'controller-id controller-directory-id' '' -- "$@"
verb=${extra[0]:-} extra=("${extra[@]:1}") arguments=()
[[ $verb == @(describe|add-controller|remove-controller) ]] || unsupported "'$verb'" 'describe, add-controller or remove-controller'
connect
if [ "$verb" = add-controller ]; then # the client properties are the new controller's own
    node=${option[controller-id]:-$(client_property node.id)}
    client_properties=$(sed -E '/^[[:space:]]*node\.id[[:space:]]*[=:]/d' <<<"$client_properties") connection=("${connection[@]/#--command-config=*/--command-config=/dev/fd/3}")
    if has output; then show . quorum add --node="$node"; else admin quorum add --node="$node" "${extra[@]}" | sed -E 's/^node (.*) is now a voter$/Added controller \1/'; fi
elif [ "$verb" = remove-controller ]; then
    pass controller-id:node controller-directory-id:directory-id
    show '"Removed KRaft controller \(.node)"' quorum remove "${arguments[@]}"
elif has replication; then
    AGES=${option[human-readable]+yes} show 'def time: if env.AGES == "" or . < 0 then . else "\([now * 1000 - ., 0] | max | floor) ms ago" end;
        "NodeId\tDirectoryId\tLogEndOffset\tLag\tLastFetchTimestamp\tLastCaughtUpTimestamp\tStatus", (.replicas[]
        | [.node, .directory_id, .log_end_offset, .lag, (.last_fetch_timestamp, .last_caught_up_timestamp | time),
           ({leader: "Leader", observer: "Observer"}[.role] // "Follower")] | map(tostring) | join("\t"))' quorum describe | columns $'\t'
else
    has output || query '"ClusterId:              \(.cluster_id)"' cluster ${option[bootstrap-controller]+--controllers}
    show 'def nodes(f): [.replicas[] | select(f) | "{\"id\": \(.node), \"directoryId\": \"\(.directory_id)\""
            + (if .role == "observer" or .address == null then "}" else ", \"endpoints\": [\(.address | split(",") | map(tojson) | join(", "))]}" end)] | "[\(join(", "))]";
        "LeaderId:               \(.leader)", "LeaderEpoch:            \(.epoch)", "HighWatermark:          \(.high_watermark)",
        "MaxFollowerLag:         \([.replicas[] | select(.role != "observer") | .lag] | max)",
        "MaxFollowerLagTimeMs:   \([.replicas[] | select(.role != "observer")] | if all(.lag == 0) then 0
            elif any(.last_caught_up_timestamp < 0) then -1 else map(.last_caught_up_timestamp) | max - min end)",
        "CurrentVoters:          \(nodes(.role != "observer"))", "CurrentObservers:       \(nodes(.role == "observer"))"' quorum describe
fi
