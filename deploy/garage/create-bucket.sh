#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# create-bucket.sh ADMIN-URL: gives a new Garage node its layout, and the brokers their key and bucket. Safe to run again.
set -euo pipefail
admin=$1 bucket=$KAFKA_RSM_CONFIG_STORAGE_S3_BUCKET_NAME key=$AWS_ACCESS_KEY_ID

call() { busybox wget -q -O - --header 'Authorization: Bearer trial' ${2:+--post-data "$2"} "$admin/v2/$1"; } # call OPERATION [JSON]

until status=$(call GetClusterStatus 2>/dev/null); do
    [ $SECONDS -lt 60 ] || { echo "Garage does not answer at $admin" >&2; exit 1; }
    sleep 0.2
done
if [ "$(jq .layoutVersion <<<"$status")" = 0 ]; then
    call UpdateClusterLayout "$(jq -c '{roles: [{id: .nodes[0].id, zone: "trial", capacity: 100000000000, tags: []}]}' <<<"$status")" >/dev/null
    call ApplyClusterLayout '{"version": 1}' >/dev/null
fi
call "GetKeyInfo?id=$key" &>/dev/null ||
    call ImportKey "{\"accessKeyId\": \"$key\", \"secretAccessKey\": \"$AWS_SECRET_ACCESS_KEY\"}" >/dev/null
info=$(call "GetBucketInfo?globalAlias=$bucket" 2>/dev/null || call CreateBucket "{\"globalAlias\": \"$bucket\"}")
call AllowBucketKey "$(jq -c --arg key "$key" '{bucketId: .id, accessKeyId: $key, permissions: {read: true, write: true}}' <<<"$info")" >/dev/null
echo "The bucket $bucket is ready."
