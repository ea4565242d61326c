# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-cluster: cluster-id, list-endpoints and unregister.
words=()
for word; do
    case $word in
    -c) words+=(--config) ;;
    -C) words+=(--bootstrap-controller) ;;
    -i) words+=(--id) ;;
    *) words+=("$word") ;;
    esac
done
parse 'include-fenced-brokers' 'config id' '' -- "${words[@]}"
verb=${extra[0]:-} extra=("${extra[@]:1}") given=("${given[@]/#config=/command-config=}")
[[ $verb == @(cluster-id|list-endpoints|unregister) ]] || unsupported "'$verb'" 'cluster-id, list-endpoints or unregister'
connect
if [ "$verb" = unregister ]; then
    need id
    show '"Broker \(.broker) is no longer registered."' brokers unregister --broker="${option[id]}"
elif [ "$verb" = cluster-id ]; then
    show '"Cluster ID: \(.cluster_id)"' cluster ${option[bootstrap-controller]+--controllers}
elif has bootstrap-controller; then
    show '"ID\tHOST\tPORT\tRACK\tENDPOINT_TYPE", (.nodes[] | "\(.node)\t\(.host)\t\(.port)\t\(.rack)\tcontroller")' cluster --controllers | columns
else
    FENCED=${option[include-fenced-brokers]+yes} show '"ID\tHOST\tPORT\tRACK\tSTATE\tENDPOINT_TYPE", (.nodes[] | select(env.FENCED != "" or (.fenced | not))
        | "\(.node)\t\(.host)\t\(.port)\t\(.rack)\t\(if .fenced then "fenced" else "unfenced" end)\tbroker")' cluster | columns
fi
