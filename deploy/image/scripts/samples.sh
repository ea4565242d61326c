# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# The sample configurations of Kafka's distribution, which commands name but this image does not have.
in_kafka_home() { if [[ $1 == /* || -e $1 ]]; then echo "$1"; else echo "/opt/kafka/$1"; fi; }

is_sample() {
    [[ $1 == ?(*/)@(config?(/kraft)|etc/kafka?(/kraft))/@(server|kafka|reconfig-server).properties && ! -e $(in_kafka_home "$1") ]]
}
