# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# Some files start ZooKeeper from the Kafka image. This keeps that service up, so that the others start.
advice=''
[ $$ != 1 ] || advice=' You can remove its service.' # Testcontainers runs it beside the broker
say "Kraft needs no ZooKeeper, so this only opens its port.$advice"
trap 'kill $(jobs -p) 2>/dev/null; exit 0' TERM INT
# Testcontainers for Node waits until this port accepts a connection. Each is closed at once.
port=$(sed -n 's/^clientPort=\([0-9]*\).*/\1/p' "${1:-}" 2>/dev/null | tail -1) || true
nc -lkN "${port:-2181}" </dev/null >/dev/null &
sleep 2147483647 &
wait
