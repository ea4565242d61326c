# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# Some files start ZooKeeper from the Kafka image. This keeps that service up, so that the others start.
say "Kraft needs no ZooKeeper, so this container does nothing. You can remove its service."
trap 'kill $!; exit 0' TERM INT
sleep 2147483647 &
wait
