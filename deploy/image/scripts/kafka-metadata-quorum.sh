# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-metadata-quorum: describe.
parse 'status replication human-readable' '' '' -- "$@"
[ "${extra[0]:-}" = describe ] || unsupported "'${extra[*]}'" 'kraft-admin quorum add, or kraft-admin quorum remove'
extra=("${extra[@]:1}")
connect
if has replication; then
    show '"NodeId\tDirectoryId\tLogEndOffset\tLag\tLastFetchTimestamp\tLastCaughtUpTimestamp\tStatus", (.replicas[]
        | [.node, .directory_id, .log_end_offset, .lag, .last_fetch_timestamp, .last_caught_up_timestamp,
           ({leader: "Leader", observer: "Observer"}[.role] // "Follower")] | map(tostring) | join("\t"))' quorum describe | columns
else
    has output || query '"ClusterId:              \(.cluster_id)"' cluster ${option[bootstrap-controller]+--controllers}
    show 'def nodes(f): [.replicas[] | select(f) | "{\"id\": \(.node), \"directoryId\": \"\(.directory_id)\"}"] | "[\(join(", "))]";
        "LeaderId:               \(.leader)", "LeaderEpoch:            \(.epoch)", "HighWatermark:          \(.high_watermark)",
        "MaxFollowerLag:         \([.replicas[] | select(.role != "observer") | .lag] | max)",
        "CurrentVoters:          \(nodes(.role != "observer"))", "CurrentObservers:       \(nodes(.role == "observer"))"' quorum describe
fi
